//! The life cycle of the nodes: they start, run, are inspected, die and exit.

use super::{Event, Phase, World, mix_bytes};
use crate::checkers::primary_terms::NO_TERM;
use crate::checkers::replication::Replication;
use crate::checkers::{Invariant, Violation, round_trip};
use crate::faults::Fault;
use crate::history::{Fork, Stamp};
use crate::network::{EndRef, Host};
use crate::node::{BUS_PORT, NodeContext, TurnResult};
use crate::plan::{Durability, Kind};
use crate::probe::Standing;
use crate::story::What;
use crate::time::{MS, Micros, SEC};
use smallvec::SmallVec;
use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The state of a node as the checkers have seen it. Most turns do not change it.
#[derive(Clone, Copy)]
pub(super) struct Observed {
    standing: Standing,
    /// The number of terms then: a new one may give the same state another meaning.
    terms: usize,
    stamp: u32,
}

impl World<'_> {
    pub(super) fn schedule_node(&mut self, id: u16) {
        let node = &mut self.nodes[usize::from(id)];
        if let Some(at) = node.next_wake(self.now)
            && node.wake_at.is_none_or(|wake| wake > at || wake < self.now)
        {
            self.wake_at(id, at);
        }
    }

    /// After most turns a node goes back to a deadline that is still in the queue.
    fn wake_at(&mut self, id: u16, at: Micros) {
        self.nodes[usize::from(id)].wake_at = Some(at);
        let queued = &mut self.queued_wakes[usize::from(id)];
        if !queued.contains(&at) {
            queued.insert(at);
            self.queue.push(at, Event::Wake { node: id });
        }
    }

    pub(super) fn wake(&mut self, id: u16) {
        let now = self.now;
        let (servers, nodes) = (self.plan.servers(), self.nodes.len() as u16);
        let is_sentinel = id >= servers;
        let node = &mut self.nodes[usize::from(id)];
        node.wake_at = None;
        let is_stranger = node.is_stranger();
        if node.paused_until > now {
            return self.schedule_node(id);
        }
        let (history, replication) = (&mut self.history, &mut self.replication);
        let terms = RefCell::new(&mut self.terms);
        let stream = RefCell::new(&mut self.stream);
        let standing_now = Cell::new(Standing::default());
        let was_promoted = Cell::new(false);
        let (bus, sentinels, trace) = (&mut self.cluster.bus, &mut self.sentinels, &mut self.trace);
        let (story, options) = (RefCell::new(&mut self.story), self.options);
        let observed = &mut self.observed[usize::from(id)];
        let copies = &mut self.copies;
        let mut packets = SmallVec::<_, 4>::new();
        let mut found = None;
        let mut disk_due = Vec::new();
        let mut stamp = |standing: Standing| {
            if is_sentinel || is_stranger {
                // The node has none of the data.
                return history.stamp(Stamp {
                    node: id,
                    term: NO_TERM,
                    offset: 0,
                });
            }
            standing_now.set(standing);
            if was_promoted.take() {
                (terms.borrow_mut()).note_unseen_term(history, id, now, &standing);
            }
            if let Some(last) = observed
                && last.terms == history.terms.len()
                && last.standing == standing
            {
                return last.stamp;
            }
            let term = terms.borrow_mut().observe(history, id, now, &standing);
            found = found.take().or(replication.observe(id, now, &standing));
            stream.borrow_mut().observe(&standing);
            if !standing.primary
                && let Some(term) = terms.borrow().with_id(&standing.replid)
                // A primary that was demoted is no copy of its own writes.
                && history.terms[term as usize].node != id
            {
                copies.observe(term, id, now, standing.offset);
            }
            let stamp = history.stamp(Stamp {
                node: id,
                term,
                offset: terms.borrow().certain_offset(term, standing.offset),
            });
            *observed = Some(Observed {
                standing,
                terms: history.terms.len(),
                stamp,
            });
            stamp
        };
        let mut seen = None;
        let mut sniff = |end: EndRef, peer: Host, bytes: &[u8]| {
            mix_bytes(trace, bytes);
            if options.messages && peer < nodes {
                story.borrow_mut().on_send(now, [id, peer], end, bytes);
            }
            if is_sentinel {
                if peer < nodes {
                    seen = seen.take().or(sentinels.sniff([id, peer], now, end, bytes));
                }
                return;
            }
            if peer < servers
                && !is_stranger
                && !bus.read(end, bytes, |packet| packets.push((peer, packet)))
            {
                let standing = standing_now.get();
                let mut stream = stream.borrow_mut();
                seen = seen.take().or(stream.sniff(id, now, end, bytes, &standing));
            }
        };
        let mut lines = Vec::new();
        let mut tell = |_, text: &str| {
            if text.starts_with("MASTER MODE enabled") {
                was_promoted.set(true);
            }
            if text.starts_with("MASTER MODE enabled (failover request") {
                // The old primary has become a replica already.
                terms.borrow_mut().on_promotion(id, Some(0..Micros::MAX));
            }
            if options.logs {
                story.borrow_mut().add(now, What::Log(id, text.into()));
            }
            lines.push(text.to_owned());
        };
        let mut watcher = is_sentinel.then(|| self.watchers.entry(id).or_default());
        let mut heard = SmallVec::<_, 4>::new();
        let mut read = |end: EndRef, peer: Host, bytes: &[u8]| {
            if options.messages {
                story.borrow_mut().on_read(now, end, bytes.len());
            }
            match &mut watcher {
                _ if peer >= servers => {}
                Some((_, choice)) => choice.on_read(peer, now, end, bytes),
                None => heard.push(end),
            }
        };
        let mut machine = NodeContext {
            now,
            net: &mut self.net,
            cpu: &mut self.cpu,
            stamp: &mut stamp,
            disk_due: &mut disk_due,
            sniff: &mut sniff,
            read: &mut read,
            story: &mut tell,
        };
        let turned = catch_unwind(AssertUnwindSafe(|| {
            let turned = node.wake(&mut machine);
            if matches!(turned, TurnResult::Alive) {
                node.quick_invariants();
            }
            turned
        }));
        if let Some((tilt, _)) = watcher {
            tilt.on_turn(node.last_turn(now));
        }
        if !heard.is_empty() && self.plan.kind.is_short() {
            self.group.on_heard(id, node.clock.now(now).mono_us);
        }
        for end in heard {
            if self.net.ports(end).0 != BUS_PORT && end.side == 1 {
                self.refusals.on_replica_heard(node, now, Some(end));
            }
        }
        if (node.recording.as_mut()).is_some_and(|recording| recording.take_compared()) {
            self.marks.hit("recording.compared");
        }
        if let Some(why) = node.wrong_recording.take() {
            let text = format!("the recording of n{id} is wrong: {why}");
            found = found.or(Some(Violation::new(Invariant::Recording, now, text)));
        }
        let boot = node.boots;
        lines.iter().for_each(|line| self.check_log(id, line));
        self.violations.extend(found.or(seen));
        for due in disk_due {
            self.queue.push(due, Event::Disk { node: id, boot });
        }
        for (peer, packet) in packets {
            self.check_packet(id, peer, &packet);
        }
        self.add_to_trace(1, u64::from(id));
        match turned {
            Ok(TurnResult::Alive) => {
                let node = &self.nodes[usize::from(id)];
                let spins = self.progress[usize::from(id)].on_turn(id, now, node.due_timer());
                self.violations.extend(spins);
                // (Until a new file has its base, writes are accepted whatever the disk does.)
                if node.log_is_switched {
                    self.write_errors.gone(id, now);
                }
                self.check_shutdown(id);
                self.check_view(id);
                self.observe_member(id);
                self.observe_sync(id);
                self.update_refusals(id);
                self.sample(id);
                self.tell_state(id);
                self.schedule_node(id);
            }
            Ok(TurnResult::Died) => {
                self.tell(|| What::Note(id, "dies in the middle of its turn".into()));
                let power = self.nodes[usize::from(id)]
                    .dies_after
                    .is_some_and(|(_, power)| power);
                let fork = self.fork_at_death(id);
                self.kill(id, power, fork);
            }
            Ok(TurnResult::Exited(code)) => self.exited(id, code),
            Err(panic) => self.panicked(id, panic.as_ref()),
        }
    }

    /// Shows the checkers a line that a node has logged in its last turn.
    fn check_log(&mut self, id: u16, line: &str) {
        if let Some(moment) = self.full_syncs.on_log(id, line) {
            self.strike_at_sync(id, moment);
        }
        let (node, now) = (&self.nodes[usize::from(id)], self.now);
        self.marks.log(line);
        self.stream.on_log(line);
        self.cluster.mandates.on_log(id, now, line);
        self.write_pauses.on_log(id, now, line);
        self.refusals.on_log(node, now, line);
        if line.ends_with("that another primary of this shard serves")
            && let Some(view) = node.cluster()
        {
            let own = Vec::from_iter(view.slots.iter().filter(|(.., id)| *id == view.my_id));
            if own.is_empty() {
                self.terms.on_data_deleted(&mut self.history, id);
            }
            let is_foreign = |group: &u16| {
                let slot = crate::workload::slot(*group);
                !(own.iter()).any(|(first, last, _)| (*first..=*last).contains(&slot))
            };
            let groups = Vec::from_iter((0..self.plan.groups).filter(is_foreign));
            (self.terms).on_copies_deleted(&mut self.history, id, &groups);
        }
        if line.ends_with("Setting it to importing state.") {
            // The importing node believes a client's ASKING now, as in Redis.
            (self.clients.iter_mut()).for_each(|client| client.stop_stray_asking());
        }
        if let Some(slots) = super::resharding::reported_slots(line) {
            self.reported_slots.extend(slots.iter());
        }
        self.violations
            .extend(self.aborted_syncs[usize::from(id)].on_log(id, now, line));
        if let Some((tilt, choice)) = self.watchers.get_mut(&id) {
            self.sentinels.on_log(id, line);
            let is_ordered = line.starts_with("+try-failover") && self.sentinels.obeys_order(id);
            self.violations
                .extend(tilt.on_log(id, now, line).filter(|_| !is_ordered));
            self.violations
                .extend(choice.on_log(id, now, line, |end| node.has_connection(end)));
        }
        // (A primary logs the same for a client that poses as a replica and sends garbage.)
        let failed = line
            .strip_prefix("== CRITICAL == This ")
            .is_some_and(|who| !who.starts_with("master"));
        // (Commands that a corrupted file makes up fail before its checksum does.)
        if failed && !node.disk.is_corrupted() {
            // The engine refused a command that its primary, or an earlier process, had executed.
            let text = format!("node {id}: {line}");
            self.violations
                .push(Violation::new(Invariant::EqualReplicas, now, text));
        }
        if line.starts_with("Could not sync the directory of the configuration")
            && let Some(file) = node.disk.visible_image().get("nodes.conf")
        {
            self.cluster.saved.on_unsynced_start(id, file);
        }
        let is_rolled_back =
            |(_, fault): &(_, Fault)| matches!(fault, Fault::RollBack { node, .. } if *node == id);
        if line.contains("nodes.conf is outdated") && !self.plan.faults.iter().any(is_rolled_back) {
            let text = format!(
                "n{id} takes slots without an election, although it has forgotten none: {line}"
            );
            self.violations
                .push(Violation::new(Invariant::ElectedByMajority, now, text));
        }
        if line.starts_with("Starting a failover election") {
            self.check_candidacy(id);
        }
    }

    /// A supervisor sends SIGTERM once, and then kills. So only a failing disk is a reason to go on or, as in Redis, an
    /// append-only file that an operator has just turned on.
    fn check_shutdown(&mut self, id: u16) {
        let node = &mut self.nodes[usize::from(id)];
        if std::mem::take(&mut node.shutdown_failed)
            && node.disk.failures == 0
            && !node.log_is_switched
            && !self.plan.has_careless_operator()
        {
            let why = node.log.iter().rfind(|line| line.contains("can't exit"));
            let why = why.map_or("", String::as_str);
            let text = format!("node {id} goes on after SIGTERM though its disk works: {why}");
            self.violations
                .push(Violation::new(Invariant::CleanRestart, self.now, text));
        }
    }

    /// Compares the node's whole data now and then: to do so in every turn would take too long.
    pub(super) fn sample(&mut self, id: u16) {
        self.wakes += 1;
        let node = &self.nodes[usize::from(id)];
        let is_loaded = || node.standing().is_some_and(|standing| !standing.loading);
        let waited_for = self.restarted.contains_key(&id) && is_loaded();
        if !waited_for && !self.wakes.is_multiple_of(16) {
            return;
        }
        if self.wakes.is_multiple_of(64) {
            let checked = catch_unwind(AssertUnwindSafe(|| node.invariants()));
            if let Err(panic) = checked {
                return self.panicked(id, panic.as_ref());
            }
        }
        let Some(standing) = node.standing() else {
            return;
        };
        // (A pause may have ended.)
        self.update_reachability(id);
        if !standing.primary && standing.link_up {
            self.followed.insert(id, (self.now, standing.replid));
        }
        let node = &self.nodes[usize::from(id)];
        let is_compared = waited_for || Replication::compares(&standing);
        let Some(dump) = is_compared.then(|| node.content()).flatten() else {
            return;
        };
        self.violations
            .extend(self.replication.sample(id, self.now, &standing, &dump));
        if waited_for && let Some(before) = self.restarted.remove(&id) {
            // While a replica shuts down, its primary may delete keys that have expired by another clock.
            let deciders = (self.nodes.iter()).filter(|other| other.id == id || !standing.primary);
            let times = deciders.map(|node| node.clock.now(self.now).unix_ms());
            let unix_ms = times.max().unwrap_or(0);
            let compare = |unix_ms| round_trip::compare(id, self.now, unix_ms, &before, &dump);
            match compare(unix_ms) {
                Some(violation) => self.violations.push(violation),
                None if compare(node.clock.now(self.now).unix_ms()).is_some() => {
                    self.marks.hit("shutdown.expired-by-primary");
                }
                None => {}
            }
        }
    }

    pub(super) fn panicked(&mut self, id: u16, panic: &(dyn std::any::Any + Send)) {
        let text = format!("node {id} panicked: {}", crate::panics::describe(panic));
        self.violations
            .push(Violation::new(Invariant::NoPanic, self.now, text));
        self.phase = Phase::Over;
    }

    pub(super) fn boot(&mut self, id: u16) {
        let now = self.now;
        let node = &mut self.nodes[usize::from(id)];
        if node.running() || self.kept_away.contains(&id) {
            return;
        }
        self.net.machine_up(now, id);
        let net = &mut self.net;
        let booted = catch_unwind(AssertUnwindSafe(|| node.boot(now, net)));
        if let Err(panic) = booted {
            return self.panicked(id, panic.as_ref());
        }
        self.refusals.on_boot(node, now);
        if self.upgraded.remove(&id) {
            self.marks.hit("cluster.upgraded");
            for node in &mut self.nodes {
                node.plain_nodes.retain(|plain| *plain != id);
            }
        }
        self.add_to_trace(2, u64::from(id));
        self.update_reachability_of_all();
        self.tell_state(id);
        self.schedule_node(id);
        // The node's first effects are waiting, so it runs at once, whatever its timers say.
        self.wake_at(id, self.nodes[usize::from(id)].ready_at(now));
    }

    /// Kills a process; with `power`, the machine loses power.
    pub(super) fn kill(&mut self, id: u16, power: bool, fork: Fork) {
        self.on_member_stopped(id, false);
        self.end_process(id, power, fork);
    }

    /// True if the process was loading stale files, which the operator has now taken back.
    fn end_process(&mut self, id: u16, power: bool, fork: Fork) -> bool {
        let now = self.now;
        let node = &mut self.nodes[usize::from(id)];
        // (What a stranger loses is not the node's.)
        if !node.is_stranger() {
            // Replies wait until the kernel has the write, unless the disk fails.
            let is_logged = matches!(self.plan.kind, Kind::EverySec | Kind::NoSync)
                && !node.log_is_switched
                && node.disk.first_failure.is_none();
            match is_logged && !power {
                true => self.terms.killed(&mut self.history, id, now, fork),
                false => self.terms.gone(&mut self.history, id, now, fork),
            }
        }
        self.observed[usize::from(id)] = None;
        self.progress[usize::from(id)].on_rest();
        self.aborted_syncs[usize::from(id)] = Default::default();
        self.replication.gone(id);
        self.full_syncs.gone(id);
        self.cluster.gone(id);
        self.sentinels.gone(id);
        self.watchers.remove(&id);
        self.refusals.gone(id, now);
        self.write_errors.gone(id, now);
        self.followed.remove(&id);
        self.shutting_down.remove(&id);
        self.restarted.remove(&id);
        let has_loaded = node.standing().is_some_and(|standing| !standing.loading);
        if has_loaded {
            node.disk.forget_corruption();
        }
        node.stop();
        let damaged = if power {
            node.disk.power_failed().damaged
        } else {
            node.disk.process_died()
        };
        for (path, len) in damaged.iter().filter(|(path, _)| path.ends_with(".aof")) {
            match node.disk.ends_in_zeros(path, *len) {
                true => self.marks.hit("disk.zeros"),
                // A hole in the unsynced part of a log may look like data: the operator truncates the log there.
                false => node.disk.repair(path, *len),
            }
        }
        if power {
            self.net.machine_died(now, id);
        } else {
            self.net.process_died(now, id);
        }
        self.add_to_trace(4, u64::from(id) << 1 | u64::from(power));
        self.tell_state(id);
        self.update_reachability_of_all();
        self.undo_mistake(id, !has_loaded)
    }

    /// Which acknowledged operations may be lost if the node loses its power now.
    pub(super) fn fork_at_death(&mut self, id: u16) -> Fork {
        let node = &self.nodes[usize::from(id)];
        if !node.persists() {
            // The operator may have saved a snapshot nevertheless, or have rewritten the append-only file.
            let saved = ["dump.rdb", "appendonlydir/appendonly.aof.manifest"]
                .iter()
                .any(|path| node.disk.has(path));
            return if saved {
                Fork::Anything
            } else {
                Fork::Everything
            };
        }
        let delay = self.nodes[usize::from(id)].disk.recent_delay(self.now);
        match self.plan.durability {
            Durability::All => Fork::Nothing,
            Durability::Nothing => Fork::Anything,
            // One second for the timer and one for the sync. (The network's delay only makes operations look younger.)
            // While the disk fails, or the process does not run, nothing can be synced: that time is added.
            Durability::TwoSeconds => {
                let node = &self.nodes[usize::from(id)];
                let sound_until = node.disk.first_failure.unwrap_or(self.now);
                let span = 2 * SEC + 200 * MS + delay;
                Fork::Time(node.ran.ran_since(sound_until, span))
            }
        }
    }

    pub(super) fn exited(&mut self, id: u16, code: i32) {
        let shutdown_requested = self.shutting_down.remove(&id);
        let standing = self.nodes[usize::from(id)].standing().unwrap_or_default();
        let last = self.nodes[usize::from(id)]
            .log
            .back()
            .cloned()
            .unwrap_or_default();
        self.tell(|| What::Note(id, format!("exits with {code}: {last}")));
        let orderly = self.nodes[usize::from(id)].shutdown_requested && code == 0;
        let node = &self.nodes[usize::from(id)];
        let persists = node.persists() && !node.has_log_off();
        let fork = if orderly && persists {
            Fork::Nothing
        } else {
            self.fork_at_death(id)
        };
        // The server refused a corrupted file: the operator restores it from a copy. (Once it has loaded, the file
        // of that name may be a newer one.)
        let found_corruption =
            !orderly && standing.loading && self.nodes[usize::from(id)].disk.restore_corrupted();
        if found_corruption {
            self.marks.hit("disk.rot-found");
        } else if !orderly && self.nodes[usize::from(id)].disk.has_corruption() {
            self.marks.hit("disk.rot-left");
        }
        if !orderly && self.nodes[usize::from(id)].disk.faults().read_eio > 0 {
            self.marks.hit("disk.read-failed");
        }
        self.on_member_stopped(id, orderly);
        let awaited = self.restarted.remove(&id);
        let found_stale_file = self.end_process(id, false, fork);
        // The next process must still come up with the data of the last one that ran.
        (self.restarted).extend(awaited.filter(|_| found_stale_file).map(|dump| (id, dump)));
        if orderly && persists && !standing.loading {
            self.make_mistake(id);
        }
        if let (true, Some(Some(dump))) =
            (orderly && persists && !standing.loading, shutdown_requested)
        {
            self.restarted.insert(id, dump);
        }
        let clean = *self.nodes[usize::from(id)].disk.faults() == Default::default();
        let is_ordered = code == 0 && self.plan.has_careless_operator();
        if !orderly
            && !is_ordered
            && !found_corruption
            && !found_stale_file
            && clean
            && self.nodes[usize::from(id)].disk.failures == 0
        {
            let log = self.nodes[usize::from(id)]
                .log
                .iter()
                .cloned()
                .collect::<Vec<_>>()
                .join("\n    ");
            let text =
                format!("node {id} ended itself with {code} though nobody asked:\n    {log}");
            self.violations
                .push(Violation::new(Invariant::CleanRestart, self.now, text));
        }
        // A supervisor or the operator restarts it (see also `end_fault`): not at once, if it cannot even load its files.
        let cannot_start = !orderly && standing.loading && !found_corruption;
        let wait = if self.phase == Phase::Chaos || cannot_start {
            SEC
        } else {
            10 * MS
        };
        self.queue.push(self.now + wait, Event::Boot { node: id });
    }

    pub(super) fn terminate(&mut self, id: u16) {
        let node = &mut self.nodes[usize::from(id)];
        if node.running() {
            node.shutdown();
            self.cluster.suspicion.on_absence(id);
            // The data at its exit counts. During chaos, writes may still arrive before it, so only the last phase
            // compares it.
            // (The next migration may begin at any time.)
            let evicts = node.program.directive("maxmemory").is_some();
            let is_unrepaired =
                self.plan.has_careless_operator() && self.plan.kind == Kind::Sentinel;
            let may_change = self.plan.kind.moves_slots() || evicts || is_unrepaired;
            let is_quiet = self.phase == Phase::Restart && !may_change;
            let dump = node.content().filter(|_| is_quiet);
            self.shutting_down.insert(id, dump);
            self.schedule_node(id);
        }
    }
}
