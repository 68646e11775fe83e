//! What a member's decisions mean for replication: which role the server has, whom it admits, and what it acknowledges.

use super::marks::Log;
use super::member::{Local, Member};
use super::message::{Answer, GROUP, NOT_NOW, Report};
use super::orders::Pending;
use super::retention::Policy;
use super::shard::Shard;
use super::stamp::{Id, Mark, parse};
use super::state_file::Done;
use super::voter::Voter;
use super::witnesses::{self, Witnesses};
use super::{Facts, Group, GroupEvent, GroupOrder};
use crate::Replication;
use crate::primary::LinkState;
use crate::replica::Following;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::info::Fields;
use reprise_base::info_fields;
use reprise_base::journal::Journal;
use reprise_base::random::Random;
use reprise_base::{ConnId, DiskError, DiskReply, DiskRequest, Now};

/// How long an obstacle lasts before it is logged, in microseconds.
const WARN_AFTER_US: u64 = 2_000_000;

impl Group {
    /// Up to which offset of the journal replies may leave.
    pub(crate) fn committed(&self) -> u64 {
        let marks = self.member.as_ref().and_then(|member| member.voter.marks());
        marks.map_or(u64::MAX, |marks| marks.committed)
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        self.member.as_ref().map(|member| member.next_us)
    }

    pub(crate) fn needs_cron(&self) -> bool {
        self.file.is_failing()
    }

    // ── The handshake: it only makes sure that both sides are in the same term ──────────────────

    /// As a follower: our report; `None` if our term is over.
    pub(crate) fn report(&self) -> Option<Report> {
        let voter = &self.member.as_ref()?.voter;
        Some(Report {
            position: voter.position(),
            member: voter.name(),
            group: voter.stamp().map(|stamp| stamp.group).unwrap_or_default(),
            term: voter.durable_term()?,
        })
    }

    /// Whether we lead the term of a follower's report, so that it may have our data.
    pub(crate) fn admits(&self, report: &Report) -> bool {
        let leader = self.member.as_ref().filter(|m| m.leadership.is_some());
        leader.is_some_and(|m| m.voter.term() == report.term)
    }

    /// As a leader: our answer to a follower.
    fn answer(&self, report: &Report) -> Option<Answer> {
        let stamp = self.stamp().filter(|_| self.admits(report))?;
        Some(Answer {
            group: stamp.group,
            position: stamp.position,
            term: stamp.position.term,
        })
    }

    /// As a follower: the server has replied to our report with this line. True if it leads our term.
    pub(crate) fn on_answer(&mut self, line: &[u8]) -> bool {
        let answer = line
            .strip_prefix(b"+")
            .and_then(|text| parse::<Answer>(text).ok());
        match (answer, &mut self.member) {
            (Some(answer), Some(Member { voter, .. }))
                if Some(answer.term) == voter.durable_term() =>
            {
                voter.on_admitted(answer.position);
                true
            }
            _ => false,
        }
    }

    // ── The disk ────────────────────────────────────────────────────────────────────────────────

    /// Follows how far our files have come. True if they have lagged behind for too long.
    fn note_sync(
        &mut self,
        now_us: u64,
        voter: &Voter,
        synced: Option<u64>,
        journal: &Journal,
    ) -> bool {
        (self.synced).update((voter.position(), journal.data_end()), synced);
        let awaited = self.synced.awaited().filter(|_| voter.syncs_first());
        self.lag.update(now_us, awaited, journal.data_end());
        let saving_since_us = self.saving.as_ref().map(|save| save.2);
        (self.lag).check(now_us, saving_since_us, self.settings.command_timeout_us)
    }

    fn advance_file(&mut self, now: Now) {
        let voter = self.member.as_ref().map(|member| &member.voter);
        let is_idle = (self.file.saver()).is_some_and(|saver| saver.version() == saver.durable());
        let is_saved = voter.is_none_or(Voter::is_saved) && self.witnesses.are_saved();
        if is_idle && !is_saved {
            self.file.touch();
        }
        self.file.advance(now.mono_ms(), &self.settings.path, || {
            let (own, others) = (
                voter.expect("it has asked for that").record(),
                self.witnesses.records(),
            );
            let text = witnesses::write_file(own, &others);
            self.saving = Some((own.clone(), others, now.mono_us));
            text
        });
    }
}

impl Replication {
    /// This server's group.
    #[inline]
    pub fn group(&self) -> &Group {
        &self.group
    }

    /// This server's group, to pass on directives and statuses.
    pub fn group_mut(&mut self) -> &mut Group {
        &mut self.group
    }

    /// At startup, before data is loaded: the configuration declares a group.
    pub fn start_in_group(&mut self, now: Now) {
        self.group.is_active = true;
        self.following = Some(Following::new(now, "", 0));
    }

    /// The status or error for `REPLCONF GROUP report`; `None` if that is not the command.
    pub fn group_report(
        &mut self,
        conn: ConnId,
        args: &[&[u8]],
    ) -> Option<Result<String, &'static str>> {
        let [_, option, text] = args else { return None };
        let is_report = option.eq_ignore_ascii_case(GROUP) && !self.serving.is_replica(conn);
        is_report.then(|| {
            let report = parse(text).map_err(|_| "ERR Invalid replication group report")?;
            let answer = self.group.answer(&report).ok_or(NOT_NOW)?;
            self.serving.replconf.entry(conn).or_default().report = Some(report);
            Ok(answer.to_string())
        })
    }

    /// Whether a member of the group is among the replicas that wait for a snapshot.
    pub fn member_awaits_snapshot(&self) -> bool {
        let mut links = self.serving.links.iter();
        links.any(|link| link.replconf.report.is_some() && link.state != LinkState::Online)
    }

    /// The stamp of the present data, for a snapshot.
    pub fn stamp(&self) -> Option<String> {
        self.group.stamp().map(ToString::to_string)
    }

    /// The data has reached a mark with this text, in the primary's stream or in our own files.
    pub fn apply_mark(&mut self, text: &[u8]) {
        let mark = parse(text).unwrap_or_else(|_| {
            self.out
                .warning("The data has an invalid mark of its group");
            Mark::End
        });
        self.group.apply(mark);
    }

    /// The data was replaced by the primary's snapshot, which has this stamp.
    pub fn replace_stamp(&mut self, text: Option<&[u8]>) {
        self.apply_mark(text.unwrap_or(b"-"));
        self.group.term_ends = Default::default();
    }

    /// Has an order carried out for the client with this ID. [`GroupEvent::Outcome`] answers it.
    pub fn order_group(&mut self, now: Now, client: u64, order: GroupOrder) {
        let group = &mut self.group;
        group.orders.push_back(Pending {
            order,
            client,
            has_begun: false,
            until_us: now.mono_us + group.settings.command_timeout_us,
        });
    }

    /// Whether this server leads, and could have a backup replace the data now.
    pub fn may_restore(&self, now: Now) -> bool {
        let group = &self.group;
        // A leader that was removed is about to hand over, and the others would wait for it.
        let stays = |member: &Member| {
            member.all_rosters(|roster| roster.voters().any(|id| id == member.voter.name()))
        };
        let is_free = |member: &Member| {
            member.serves_for_us(now) > 0 && !member.has_duties() && stays(member)
        };
        group.orders.is_empty() && group.member.as_ref().is_some_and(is_free)
    }

    /// A backup has replaced the data, for the client with this ID, and the group has stood still since [`Self::may_restore`].
    /// That counts as one write, which members get only by a full synchronisation. Its mark must not get into the old files.
    pub fn on_restored(&mut self, now: Now, journal: &mut Journal, client: u64, file: String) {
        let (serving, _, mut cx) = self.split(now, journal);
        serving.disconnect_all(&mut cx);
        serving.drop_backlog();
        let group = &mut cx.group;
        let member = group.member.as_mut().expect("it leads");
        let stamp = member.voter.stamp().cloned().expect("it leads");
        (member.voter).begin_change(stamp.roster, stamp.seats, cx.journal);
        group.orders.push_front(Pending {
            order: GroupOrder::Restore(file),
            client,
            has_begun: true,
            until_us: u64::MAX,
        });
        serving.create_first_backlog(&mut cx);
    }

    /// The next request for the disk, about the member's file. There is no other one until it has been answered.
    #[must_use]
    pub fn poll_group_disk(&mut self) -> Option<DiskRequest> {
        self.group.file.poll()
    }

    /// Handles the disk's answer about the member's file.
    pub fn on_group_disk(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let group = &mut self.group;
        match group.file.on_disk(now.mono_ms(), result, &mut self.out) {
            Some(Done::Read(text)) => {
                let (record, others) = witnesses::read_file(&text);
                if record.is_err() && !text.is_empty() {
                    let path = &group.settings.path;
                    (self.out).warning(format!(
                        "{path} is damaged: this server is a new member of its group"
                    ));
                }
                group.read = Some((record.ok(), others));
            }
            Some(Done::Saved) => {
                if let (Some((record, others, _)), Some(member)) =
                    (group.saving.take(), &mut group.member)
                {
                    member.voter.on_saved(record);
                    group.witnesses.on_saved(others);
                }
            }
            None => {}
        }
        group.is_stirred = true;
    }

    /// Does a group's work. Call it between commands, before the journal is written to the append-only file.
    pub fn update_group(&mut self, now: Now, journal: &mut Journal, facts: Facts) {
        if !self.group.settings.is_set() {
            return self.leave_group(journal);
        }
        let local = Local {
            facts,
            is_stuck: false,
            has_lagged: false,
            is_healthy: false,
            is_incomplete: self.has_unapplied(),
            is_void: self.group.is_void,
            is_primary: !self.following(),
            is_linked: self.link_up(),
            may_found: self.group.is_active || !self.following() && self.has_quorum(),
            history: self.ids.current(),
            offset: journal.end(),
        };
        if let Some(mut member) =
            (self.group.member.take()).or_else(|| self.begin_member(now, local))
        {
            self.update_member(&mut member, now, journal, local);
            self.group.member = Some(member);
        }
        self.group.advance_file(now);
        if let (_, Some(following), mut cx) = self.split(now, journal)
            && cx.group.is_active
        {
            following.acknowledge_data(&mut cx);
        }
    }

    /// The data is a backup of a group, or of a member that has left. As a primary it must not pass for a member later.
    /// A replica's data stays a true copy.
    fn leave_group(&mut self, journal: &mut Journal) {
        if !self.following() && self.group.stamp.take().is_some() {
            let text = "The data is of a group, but the directive is not set: this server is on its own from now on";
            self.out.warning(text);
            journal.append_mark(&Mark::End);
        }
    }

    /// `CLUSTER RESET`: this node has left its shard, and is a primary whose data is gone or about to go.
    pub fn reset_group(&mut self, now: Now, journal: &mut Journal) {
        if !self.group.is_active {
            return;
        }
        let group = &mut self.group;
        let committed = group.committed();
        if let Some(member) = &mut group.member {
            if member.leadership.is_some() {
                member.step_down(now.mono_us, None);
                (group.events).push_back(GroupEvent::Unconfirmed { committed });
            }
            member.give_up_data();
        }
        (group.stamp, group.role, group.is_stirred) = (None, None, true);
        self.unset_primary(now, journal);
        let (serving, _, mut cx) = self.split(now, journal);
        serving.disconnect_all(&mut cx);
        journal.append_mark(&Mark::End);
    }

    fn begin_member(&mut self, now: Now, local: Local) -> Option<Member> {
        let group = &mut self.group;
        let is_known = !group.settings.is_shard || group.shard.is_some();
        let (saved, others) = group.read.take_if(|_| is_known)?;
        let mut random = Random::new(group.seed, "declared group");
        let (settings, old) = (
            group.settings.clone(),
            saved.as_ref().map(|record| record.member),
        );
        let voter = Voter::start(
            saved,
            group.stamp.take(),
            settings.is_witness,
            Id(random.word()),
        );
        let name = voter.name();
        match old {
            Some(old) if old != name => self.out.warning(format!(
                "This server no longer has the data of the member {old}: it is the new member {name}"
            )),
            _ => self.out.notice(format!("This server is {name} in its group")),
        }
        let mut member = Member::new(now, voter, settings, local, random);
        member.shard = group.shard.take();
        group.witnesses = Witnesses::start(now, &mut member, others);
        // The cluster tells from the role whether our data is its shard's.
        group.role = Some(member.shard_role(now));
        group.is_stirred = true;
        Some(member)
    }

    fn update_member(
        &mut self,
        member: &mut Member,
        now: Now,
        journal: &mut Journal,
        mut local: Local,
    ) {
        let group = &mut self.group;
        let is_slow = group.note_sync(now.mono_us, &member.voter, self.synced, journal);
        let policy = Policy::of(self.settings.acks_when_durable, local.facts.is_stopping);
        member.voter.on_synced(group.synced.position, policy);
        let restores =
            (group.orders.front()).is_some_and(|p| matches!(p.order, GroupOrder::Restore(_)));
        let (has_log, disk_works) = (self.synced.is_some() || restores, local.facts.disk_works);
        local.is_stuck = is_slow || group.file.is_failing() || !has_log && !disk_works;
        local.has_lagged = group.lag.is_recent(now.mono_us);
        local.is_healthy = has_log && disk_works && !local.is_stuck;
        let gist = |l: &Local| {
            (
                l.is_stuck,
                l.is_healthy,
                l.facts.is_retiring,
                l.facts.is_stopping,
            )
        };
        // Most turns only move data.
        let decides = core::mem::take(&mut group.is_stirred)
            || now.mono_us >= member.next_us
            || gist(&local) != gist(&member.local)
            || member.has_duties()
            || !group.orders.is_empty();
        let has_outsiders = member.shard.as_ref().is_some_and(|s| s.has_outsiders);
        local.may_found &= !(has_outsiders && self.settings.min_replicas_to_ack > 0);
        member.local = local;
        let (serving, _, mut cx) = self.split(now, journal);
        member.commit(&mut cx, serving);
        if decides {
            self.decide(member, now, journal);
        }
    }

    fn decide(&mut self, member: &mut Member, now: Now, journal: &mut Journal) {
        let slack_us = member.slack_us(now.mono_us);
        member.settings.set_slack(slack_us);
        self.group.settings.set_slack(slack_us);
        let (now_us, settings) = (now.mono_us, &member.settings);
        member.clock.update(now);
        let next_absence = member.peers.expire(now_us, settings.timeout_us);
        member.next_us = (now_us + settings.heartbeat_us()).min(next_absence.unwrap_or(u64::MAX));
        member.note_own_address();
        let (serving, _, mut cx) = self.split(now, journal);
        if let Some(mut pending) = cx.group.orders.pop_front() {
            let outcome = pending.advance(member, &mut cx, serving);
            let group = &mut cx.group;
            match outcome {
                Some(outcome) => group
                    .events
                    .push_back(GroupEvent::Outcome(pending.client, outcome)),
                None => group.orders.push_front(pending),
            }
        }
        if let Some(resignation) = member.lead(&mut cx, serving) {
            let committed = resignation.committed;
            (cx.group.events).push_back(GroupEvent::Unconfirmed { committed });
            serving.disconnect_all(&mut cx);
        }
        if member.leadership.is_none() {
            member.update(now, cx.out);
        }
        if member.voter.is_elected() {
            self.take_office(member, now, journal);
        } else if member.leadership.is_some() {
        } else if member.shard.as_ref().is_some_and(Shard::follows_outsider) {
            self.deactivate(member);
        } else {
            self.follow_member(member, now, journal);
        }
        self.report_state(member, now);
    }

    fn take_office(&mut self, member: &mut Member, now: Now, journal: &mut Journal) {
        self.group.is_active = true;
        self.unset_primary(now, journal);
        let (serving, _, mut cx) = self.split(now, journal);
        // Only links that have reported this term may count.
        let reported = serving
            .links
            .iter()
            .filter(|link| link.replconf.report.is_some());
        for conn in reported.map(|link| link.conn).collect::<Vec<_>>() {
            serving.disconnect(&mut cx, conn);
        }
        serving.check_snapshot_replicas(&mut cx);
        serving.create_first_backlog(&mut cx);
        let inherited = member.voter.stamp().cloned();
        member.voter.take_office(journal);
        (self.group.term_ends).on_mark(inherited.as_ref(), member.voter.stamp());
        member.on_took_office(now.mono_us);
        let term = member.voter.term().number;
        self.out.notice(format!("Leading the group in term {term}"));
    }

    /// From now on the cluster decides our role again.
    fn deactivate(&mut self, member: &mut Member) {
        if core::mem::take(&mut self.group.is_active) {
            let text =
                "This node's primary has no group-shards: a failover can lose acknowledged writes";
            self.out.warning(text);
            member.give_up_data();
        }
    }

    /// Makes this server the replica of the member's leader, or of nobody.
    fn follow_member(&mut self, member: &Member, now: Now, journal: &mut Journal) {
        if member.voter.back_to().is_some() {
            // The link stays down until the data has gone back.
            return;
        }
        // A leader goes on without our acknowledgements, so nothing else limits what waits for a disk that fails.
        let leader = member.followed().filter(|_| !member.local.facts.is_clogged);
        let was_active = self.group.is_active;
        let leader = leader.and_then(|address| match &member.shard {
            Some(shard) => (shard.nodes.get(address)).map(|(host, port)| (host.as_str(), *port)),
            None => Some((address.host.as_str(), address.port)),
        });
        if !was_active
            && leader.is_none()
            && !member.voter.is_witness()
            && member.voter.stamp().is_none()
        {
            return;
        }
        self.group.is_active = true;
        let (host, port) = leader.unwrap_or(("", 0));
        let term = leader.map(|_| member.voter.term());
        let is_same = |f: &Following| was_active && f.primary() == (host, port) && f.term == term;
        let changes = !self.following.as_ref().is_some_and(is_same);
        if changes {
            self.set_primary(now, journal, host, port);
        }
        let (_, Some(following), mut cx) = self.split(now, journal) else {
            return;
        };
        following.term = term;
        // The leader's stream could go on without a whole mark, after which we would have no position.
        if changes && was_active && leader.is_some() && member.voter.stamp().is_none() {
            following.discard_history(&mut cx);
        }
        let status = member
            .other_leader()
            .filter(|status| Some(status.ballot.term) == term);
        if let Some(status) = status {
            let is_behind = status.ballot.position() > member.voter.position();
            let settings = &member.settings;
            let patience_us = is_behind.then_some(2 * settings.timeout_us);
            following.insist(&mut cx, settings.heartbeat_us(), patience_us);
        }
    }

    /// Tells the other members, waiting clients and the log what they have to know.
    fn report_state(&mut self, member: &mut Member, now: Now) {
        let (group, now_us) = (&mut self.group, now.mono_us);
        if let Some(status) = member.status(now) {
            group.addresses = member.addresses();
            member.peers.forget_addresses_except(&group.addresses);
            member.note_own_address();
            if (group.announced.as_ref()).is_none_or(|earlier| status.is_news_after(earlier)) {
                group.news += 1;
                group.announced = Some(status);
            }
        }
        if let Some(shard) = &member.shard {
            group.role = Some(member.shard_role(now));
            let is_needed = shard.is_primary() || member.leadership.is_some();
            let waits = is_needed && member.serves_for_us(now) == 0;
            group.unserved_us = waits.then(|| group.unserved_us.unwrap_or(now_us));
            let due_us = group
                .unserved_us
                .map(|us| us + member.settings.command_timeout_us);
            group.is_overdue = due_us.is_some_and(|due_us| now_us >= due_us);
        }
        let has_stalled = member.stalled_us(now_us) >= member.settings.command_timeout_us;
        let had_stalled = core::mem::replace(&mut group.has_stalled, has_stalled);
        if has_stalled && !had_stalled {
            let text = "No majority of the group acknowledges writes: commands fail until one has caught up";
            self.out.warning(text);
            let committed = member.voter.marks().map_or(0, |marks| marks.committed);
            (group.events).push_back(GroupEvent::Unconfirmed { committed });
        }
        if group.obstacle.as_ref().map(|(text, _)| text) != member.obstacle.as_ref() {
            group.obstacle =
                (member.obstacle.clone()).map(|text| (text, Some(now_us + WARN_AFTER_US)));
        }
        let is_outsider = member.shard.as_ref().is_some_and(Shard::follows_outsider);
        if let Some((text, due)) = &mut group.obstacle
            && !is_outsider
            && due.take_if(|due_us| now_us >= *due_us).is_some()
        {
            self.out.warning(format!("No leader to follow: {text}"));
        }
    }

    /// The group's fields of INFO.
    pub(crate) fn info_group(&self, now: Now, out: &mut Fields) {
        if !self.group.is_active {
            return;
        }
        let view = self.group.view(now);
        let voters = view.members.iter().filter(|member| member.votes);
        let names: Vec<&str> = voters.map(|member| member.name.as_str()).collect();
        let links = self.serving.online_servers();
        let is_there =
            |member: &&super::MemberView| member.votes && member.is_present && !member.is_behind;
        info_fields!(out;
            "group_state": view.state;
            "group_term": view.term;
            "group_myid": view.name;
            "group_members": names.join(",");
            "group_quorum": view.quorum;
            "group_spare_members": view.spare;
            "group_outsiders": links.filter(|link| link.replconf.report.is_none()).count();
            "group_leader": view.leader.as_ref().map(ToString::to_string).unwrap_or_default();
            "group_has_leader": view.leader.is_some();
            "group_absent_members": view.members.len() - view.members.iter().filter(is_there).count();
        );
    }
}
