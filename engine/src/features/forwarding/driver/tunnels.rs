//! The leader's ends of the tunnels: takes their frames, and sends what their [remote sessions](remote) have to say.

use alloc::vec::Vec;

use crate::client::alert;
use crate::engine::Engine;
use crate::executor::delivery::Delivery;
use crate::executor::execute::{self, Watching};
use crate::executor::server_state::Conditions;
use crate::executor::transaction;
use crate::face::{ConnId, Now};
use crate::features::forwarding::leader::tunnel::{self, silence_max_us};
use crate::features::forwarding::remote::{self, output, profile};
use crate::features::forwarding::state::frames::{self, Down, Refusal, Up};
use crate::features::forwarding::state::remotes::UNSENT_MAX;
use crate::features::forwarding::subscribers;
use crate::features::memory::evict::MemoryUse;
use crate::features::memory::unread_replies;
use crate::features::monitoring::monitor;
use crate::features::{pubsub, tracking};

impl Engine {
    /// Handles the bytes of a tunnel. The sessions that get requests go on in this turn.
    pub(crate) fn receive_tunnel(&mut self, now: Now, tunnel: ConnId, bytes: &[u8]) {
        let Some(inlet) = self.state.forwarding.remotes.tunnels.get_mut(&tunnel) else {
            return;
        };
        inlet.silent_since_us = None;
        let mut kept = core::mem::take(&mut inlet.received);
        let mut rest = bytes;
        if !kept.is_empty() {
            kept.extend_from_slice(bytes);
            rest = &kept;
        }
        loop {
            match frames::read(&mut rest) {
                Ok(Some((head, tail))) => _ = self.on_frame(now, tunnel, head, tail),
                Ok(None) => break,
                Err(frames::Malformed) => return self.state.sessions.clients.doom(tunnel),
            }
        }
        if let Some(inlet) = self.state.forwarding.remotes.tunnels.get_mut(&tunnel) {
            inlet.received = match rest.len() == kept.len() && !kept.is_empty() {
                true => kept,
                false => rest.into(),
            };
        }
    }

    /// `None` if the frame is for a tunnel or a session that has ended.
    fn on_frame(&mut self, now: Now, tunnel: ConnId, head: Up, tail: &[u8]) -> Option<()> {
        let state = &mut self.state;
        let (remotes, clients) = (&mut state.forwarding.remotes, &mut state.sessions.clients);
        let inlet = (remotes.tunnels.get_mut(&tunnel)).filter(|it| it.ending_us.is_none())?;
        match head {
            Up::Batch { handle, .. }
            | Up::Requests(handle)
            | Up::Profile(handle, _)
            | Up::Subscribed(handle, _)
            | Up::Tracks(handle, _)
            | Up::Monitors(handle)
            | Up::Watches(handle, _)
            | Up::Unwatch(handle) => {
                let conn = *inlet.by_handle.get(&handle)?;
                self.on_frame_for_session(now, conn, head, tail)?;
            }
            Up::Open(handle, _) if inlet.by_handle.contains_key(&handle) => {}
            Up::Open(handle, opening) => {
                let is_ready = inlet.ready_at.is_some();
                let conn = remotes.add(tunnel, handle, opening.is_late);
                (remotes.tunnels.get_mut(&tunnel)?.by_handle).insert(handle, conn);
                let earlier = clients.by_id(opening.id);
                if let Some(earlier) = earlier.filter(|conn| remotes.left.contains(conn)) {
                    self.remove_client(earlier);
                }
                let clients = &mut self.state.sessions.clients;
                profile::open(clients, conn, *opening, is_ready, now);
            }
            Up::Close(handle) => {
                let conn = inlet.by_handle.remove(&handle)?;
                match clients.get(conn)?.query.is_empty() {
                    true => self.remove_client(conn),
                    false => remotes.left.push(conn),
                }
            }
            Up::Ready(_) if !state.replication.group().leads() => {}
            Up::Ready(since) => {
                inlet.ready_at = Some(state.keyspace.journal.data_end());
                output::tell_history(inlet, state.replication.ids());
                let conns = Vec::from_iter(inlet.by_handle.values().copied());
                let with_lateness = |conn| Some((conn, remotes.get_mut(conn)?.is_late));
                let sessions = Vec::from_iter(conns.into_iter().filter_map(with_lateness));
                subscribers::catch_up(state, now, sessions, (tail, since));
            }
            Up::Ask(question) => {
                (inlet.question, inlet.history_of_question) = (Some((question, None)), tail.into())
            }
            Up::Leave => self.dismiss_tunnel(now, tunnel),
            Up::Heartbeat => {}
        }
        Some(())
    }

    fn on_frame_for_session(
        &mut self,
        now: Now,
        conn: ConnId,
        head: Up,
        tail: &[u8],
    ) -> Option<()> {
        let state = &mut self.state;
        let (remotes, clients) = (&mut state.forwarding.remotes, &mut state.sessions.clients);
        let remote = remotes.get_mut(conn)?;
        let session = (clients.get_mut(conn)).filter(|session| !session.is(alert::CLOSING))?;
        match head {
            Up::Batch {
                number,
                receipts,
                caching,
                left_us,
                asks_to_queue,
                ..
            } => {
                remote.asks_to_queue = asks_to_queue;
                session.earlier_deadline = None;
                session.keep_deadline(left_us.map(|us| now.mono_us.saturating_add(us)));
                (remote.number, remote.receipts_due) = (number, receipts);
                (session.tracking.iter_mut()).for_each(|mode| mode.caching = caching);
                session.reads += 1;
                if let Some(name) = remote.unknown_user.take() {
                    profile::log_in(&state.acl, remote, session, Some(name));
                }
            }
            Up::Requests(_) => {
                session.bytes_in += tail.len() as u64;
                session.query.append(tail);
                clients.resume(conn);
            }
            Up::Profile(_, profile) => {
                if !profile::apply((&state.acl, &mut state.keyspace), remote, session, *profile) {
                    clients.doom(conn);
                }
            }
            Up::Subscribed(_, scope) => {
                pubsub::restore(&mut state.sessions.channels, session, scope, tail);
            }
            Up::Tracks(_, mode) => tracking::restore(&mut state.keyspace, session, mode),
            Up::Monitors(_) => monitor::begin(&mut state.sessions.monitors, session),
            // (A suspended transaction may have changed the key, and is not in the journal yet.)
            Up::Watches(_, db)
                if state.suspended.owns_data() || db >= state.keyspace.store.databases().len() =>
            {
                state.forwarding.spoil_watch(conn);
            }
            Up::Watches(_, db) => transaction::watch_copy(&mut state.keyspace, session, db, tail),
            _ => {
                let mut session = clients.take(conn)?;
                execute::discard(&mut Watching!(state), &mut session);
                state.sessions.clients.put(session);
            }
        }
        Some(())
    }

    fn dismiss_tunnel(&mut self, now: Now, tunnel: ConnId) {
        let state = &mut self.state;
        let blocked = (&mut state.sessions, &mut state.keyspace.watches.waits);
        let remotes = &mut state.forwarding.remotes;
        let log = (&state.suspended, &state.keyspace.journal);
        output::dismiss(remotes, blocked, log, tunnel, now);
    }

    /// This server does not serve any more: the other members are to go elsewhere, once they have the replies that it owes.
    pub(crate) fn dismiss_tunnels(&mut self, now: Now) {
        for tunnel in self.tunnels() {
            self.dismiss_tunnel(now, tunnel);
        }
    }

    fn tunnels(&self) -> smallvec::SmallVec<ConnId, 4> {
        let tunnels = &self.state.forwarding.remotes.tunnels;
        tunnels.keys().copied().collect()
    }

    /// A tunnel's connection is being removed: so are its sessions.
    pub(crate) fn end_tunnel(&mut self, tunnel: ConnId) {
        let remotes = &mut self.state.forwarding.remotes;
        let Some(inlet) = remotes.tunnels.remove(&tunnel) else {
            return;
        };
        for conn in inlet.by_handle.into_values() {
            self.remove_client(conn);
        }
    }

    /// Before the writes of a turn are marked.
    pub(crate) fn journal_receipts(&mut self, now: Now) {
        while let Some(conn) = self.state.forwarding.remotes.left.pop() {
            self.remove_client(conn);
        }
        let state = &mut self.state;
        if !state.replication.group().leads() || state.cluster.is_some() {
            return state.forwarding.remotes.orphaned_receipts.clear();
        }
        // The events of expiry and eviction belong to this turn's batch.
        if !state.keyspace.events.is_empty() {
            pubsub::publish_events(&mut Delivery!(state), None, now);
        }
        let log = (&state.suspended, &mut state.keyspace.journal);
        remote::journal_receipts(&mut state.forwarding, &mut state.sessions, log, now);
    }

    /// Whether messages were published after the turn's writes were marked.
    pub(crate) fn has_messages_to_journal(&self) -> bool {
        let state = &self.state;
        !state.sessions.batches.are_journalled()
            && state.replication.group().leads()
            && !state.suspended.owns_data()
    }

    /// This server has been elected.
    pub(crate) fn begin_gathering(&mut self, now: Now) {
        let state = &mut self.state;
        let remotes = &mut state.forwarding.remotes;
        let timeout_us = state.replication.group().settings().timeout_us();
        remotes.gathers_until_us = Some(now.mono_us + timeout_us / 2);
        state.sessions.batches = Default::default();
    }

    /// Whether this new leader waits for the clients of a member that is present. Lists and counts of clients would lack them.
    pub(crate) fn is_gathering(&mut self, now: Now) -> bool {
        let (forwarding, group) = (&mut self.state.forwarding, self.state.replication.group());
        let remotes = &mut forwarding.remotes;
        remotes.gathers_until_us = remotes.gathers_until_us.filter(|until_us| {
            let members = group.view(now).members.into_iter();
            let others = members.filter(|member| member.is_present && !member.is_me);
            let inlets = remotes.tunnels.values();
            let ready = inlets.filter(|it| it.ready_at.is_some() && it.ending_us.is_none());
            let is_complete = ready.count() >= others.count() && forwarding.relays.tunnel.is_none();
            group.leads() && now.mono_us < *until_us && !is_complete
        });
        remotes.gathers_until_us.is_some()
    }

    /// After replies were released: sends what the turn has left for the other members and for the leader.
    pub(crate) fn end_turn_of_tunnels(&mut self, now: Now) {
        let (keyspace, batches) = (&self.state.keyspace, &mut self.state.sessions.batches);
        batches.end_turn(&keyspace.journal, !keyspace.events.is_empty());
        self.answer_tunnels(now);
        tunnel::flush(
            &mut self.state.forwarding.relays,
            &mut self.state.calls,
            now,
        );
        self.perform_wants();
    }

    /// Lets new clients have IDs that no client of another member of the group, or node of the cluster, has.
    pub(crate) fn take_client_ids_of_member(&mut self) {
        let state = &mut self.state;
        if state.config.declares_group() || state.cluster.is_some() {
            (state.sessions.clients).skip_ids_to(state.forwarding.relays.first_client_id());
        }
    }

    fn answer_tunnels(&mut self, now: Now) {
        let serves = !self.state.is(Conditions::NOT_SERVING);
        let remotes = &mut self.state.forwarding.remotes;
        if serves {
            remotes.served_us = now.mono_us;
        }
        if remotes.tunnels.is_empty() {
            return;
        }
        let served_us = remotes.served_us;
        let state = &mut self.state;
        let is_full = state.is(Conditions::MAXMEMORY) && MemoryUse!(state).is_full();
        let is_busy = state.suspended.busy().is_some();
        let may_refuse = (is_busy.then_some(Refusal::Busy)).or(is_full.then_some(Refusal::Full));
        // (Before the replies: a client may know by one of them that the leader is full.)
        for inlet in state.forwarding.remotes.tunnels.values_mut() {
            if core::mem::replace(&mut inlet.may_refuse, may_refuse) != may_refuse {
                frames::write(&mut inlet.unsent, &Down::MayRefuse(may_refuse), b"");
            }
        }
        for tunnel in self.tunnels() {
            let (state, inlet) = (&self.state, &self.state.forwarding.remotes.tunnels[&tunnel]);
            let group = state.replication.group();
            let is_overdue = now.mono_us >= served_us + group.settings().timeout_us();
            if !group.leads() || inlet.is_welcome && is_overdue {
                self.dismiss_tunnel(now, tunnel);
            }
            let remotes = &mut self.state.forwarding.remotes;
            let inlet = remotes.tunnels.get_mut(&tunnel);
            for conn in inlet
                .map(|it| core::mem::take(&mut it.stalled))
                .unwrap_or_default()
            {
                if let Some(remote) = remotes.get_mut(conn) {
                    remote.is_stalled = false;
                    self.state.sessions.clients.queue_output(conn);
                }
            }
        }
        while let Some(conn) = self.state.sessions.clients.next_remote() {
            self.send_remote(now, conn);
        }
        self.close_marked_clients(now);
        for tunnel in self.tunnels() {
            self.flush_tunnel(now, tunnel, serves);
        }
        self.close_marked_clients(now);
    }

    fn send_remote(&mut self, now: Now, conn: ConnId) -> Option<()> {
        let state = &mut self.state;
        let (remote, inlet) = state.forwarding.remotes.with_inlet(conn)?;
        let clients = &mut state.sessions.clients;
        let room = UNSENT_MAX.saturating_sub(clients.get(remote.tunnel)?.out.pending() as usize);
        let session = clients.get_mut(conn)?;
        if !output::send((remote, inlet), &state.suspended, session, now, room)
            && !core::mem::replace(&mut remote.is_stalled, true)
        {
            inlet.stalled.push_back(conn);
        }
        if session.is(alert::CLOSING) && output::is_done(remote, session) {
            clients.doom(conn);
        } else if unread_replies::has_read_enough(session) {
            state.sessions.unblock(conn);
        }
        state.sessions.clients.weigh(conn);
        Some(())
    }

    /// Adds what a tunnel has to say itself, and sends its frames.
    fn flush_tunnel(&mut self, now: Now, tunnel: ConnId, serves: bool) -> Option<()> {
        let state = &mut self.state;
        let inlet = state.forwarding.remotes.tunnels.get_mut(&tunnel)?;
        let (clients, settings) = (
            &mut state.sessions.clients,
            state.replication.group().settings(),
        );
        let is_late = |since_us| now.mono_us >= since_us + 2 * settings.timeout_us();
        if inlet.ending_us.is_some_and(is_late)
            || now.mono_us - *inlet.silent_since_us.get_or_insert(now.mono_us)
                >= silence_max_us(&state.config)
            || clients.get(tunnel)?.is(alert::LIMITED)
        {
            clients.doom(tunnel);
            return Some(());
        }
        let session = clients.get_mut(tunnel).filter(|_| !inlet.has_ended)?;
        let is_due = now.mono_us >= inlet.sent_us + settings.heartbeat_us();
        let batches = &state.sessions.batches;
        let committed = batches.released();
        if serves && inlet.ending_us.is_none() && inlet.ready_at.is_some_and(|at| at <= committed) {
            let (ids, receipts) = (state.replication.ids(), &state.forwarding.receipts);
            output::take_requests(inlet, (ids, receipts), committed);
        }
        let out = &mut inlet.unsent;
        let progress = inlet.hears_until.map_or(committed, |it| it.min(committed));
        let has_sent_all =
            inlet.ready_at.is_some() && inlet.stalled.is_empty() && batches.is_exact();
        if has_sent_all && progress > 0 && (is_due || !out.is_empty()) {
            frames::write(out, &Down::Progress(progress), b"");
        }
        if inlet.ending_us.is_some() && inlet.by_handle.is_empty() {
            // (If this end closed first, a frame that was still arriving would make the system drop the last replies.)
            let has_lost_reply = inlet.has_lost_reply;
            frames::write(out, &Down::Bye { has_lost_reply }, b"");
            inlet.has_ended = true;
        }
        if out.is_empty() && is_due && session.out.pending() == 0 {
            frames::write(out, &Down::Heartbeat, b"");
        }
        if !out.is_empty() {
            inlet.sent_us = now.mono_us;
            match out.len() < frames::TAIL_MAX / 16 {
                true => session.out.raw(out.drain(..).as_slice()),
                false => session.out.shared(core::mem::take::<Vec<u8>>(out).into()),
            }
        }
        clients.queue_output(tunnel);
        Some(())
    }
}
