//! What a leader does: it commits, keeps the roster, and hands over or steps down.

use super::member::Member;
use super::seating::Attendance;
use super::seats::{Seat, Seats};
use super::stamp::{Id, Roster, Stamp};
use super::status::{Fitness, Status};
use crate::Context;
use crate::primary::Serving;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_config::{Endpoint, MAX_GROUP_MEMBERS};

/// How many timeouts the leader waits after a failed handover before it begins another by itself.
const HANDOVER_PAUSE: u64 = 10;

/// The state of a term of office. Times are monotonic microseconds.
#[derive(Debug)]
pub(crate) struct Leadership {
    since_us: u64,
    /// When a mark was last committed, or none was waiting.
    progress_us: u64,
    /// A server has caught up if it has this offset, which was the last mark one or two heartbeats ago.
    recent: u64,
    /// The next such offset, and when it was the last mark.
    sampled: (u64, u64),
    /// The first mark that was not committed at the last look, and how far the data before it had been sent.
    sending: (u64, u64),
    /// Commands wait until this member has all data and can take over, at most until then.
    handover: Option<(Id, u64)>,
    next_handover_us: u64,
    /// The member that `GROUP REMOVE` takes out by the present change. It counts until that ends, so it keeps its seat so long.
    leaving: Option<Id>,
    pub for_witness: Option<Stamp>,
}

/// A leader has stepped down.
#[derive(Debug)]
pub(crate) struct Resignation {
    /// Up to where its journal is committed.
    pub committed: u64,
}

impl Leadership {
    pub(crate) fn new(now_us: u64, first_mark: u64) -> Leadership {
        Leadership {
            since_us: now_us,
            progress_us: now_us,
            recent: first_mark,
            sampled: (first_mark, now_us),
            sending: (0, 0),
            handover: None,
            next_handover_us: 0,
            leaving: None,
            for_witness: None,
        }
    }

    pub(crate) fn is_handing_over(&self) -> bool {
        self.handover.is_some()
    }
}

impl Member {
    fn office(&mut self) -> &mut Leadership {
        self.leadership.as_mut().expect("it leads")
    }

    /// For how long marks have waited without any being committed.
    pub(crate) fn stalled_us(&self, now_us: u64) -> u64 {
        (self.leadership.as_ref()).map_or(0, |office| now_us.saturating_sub(office.progress_us))
    }

    /// For how much longer we may execute commands without hearing from anybody, in microseconds.
    pub(crate) fn serves_for_us(&self, now: Now) -> u64 {
        let may = self
            .leadership
            .as_ref()
            .is_some_and(|o| !o.is_handing_over())
            && self.voter.is_established()
            && self.stalled_us(now.mono_us) < self.settings.command_timeout_us;
        if !may {
            return 0;
        }
        let granted = |id: Id| {
            let status = self.peers.known(id).map(|peer| &peer.status);
            let ours = status.filter(|status| status.ballot.term == self.voter.term());
            ours.map_or(0, |status| status.lease_us)
        };
        let rosters = self.voter.stamp().into_iter().flat_map(Stamp::rosters);
        let ends = rosters.flat_map(Roster::voters).map(granted);
        let held =
            (ends.chain([u64::MAX])).filter(|end| self.voter.has_lease(|id| granted(id) >= *end));
        held.max().unwrap_or(0).saturating_sub(self.clock.read(now))
    }

    /// The status of a server that is present and follows us.
    pub(crate) fn follower(&self, member: Id) -> Option<&Status> {
        let status = self.peers.get(member)?;
        let follows =
            status.supports == Some(self.voter.name()) && status.ballot.term == self.voter.term();
        follows.then_some(status)
    }

    /// Whether a server follows us and has caught up.
    pub(crate) fn is_ready(&self, member: Id, serving: &Serving) -> bool {
        let recent = self.leadership.as_ref().map_or(u64::MAX, |o| o.recent);
        let is_kin =
            |status: &Status| status.ballot.stamp.is_some() && self.voter.is_kin(&status.ballot);
        member == self.voter.name()
            || self
                .follower(member)
                .is_some_and(|status| match status.ballot.is_witness {
                    true => is_kin(status),
                    false => serving.acknowledged_by(member) >= recent,
                })
    }

    /// Marks the writes of the last turn, and commits what enough members have.
    pub(crate) fn commit(&mut self, cx: &mut Context<'_>, serving: &Serving) {
        let now_us = cx.now.mono_us;
        let Some(marks) = self.voter.marks() else {
            return;
        };
        let (before, was_idle) = (marks.committed, marks.first_pending().is_none());
        if cx.journal.data_end() != marks.last {
            self.voter.mark_writes(cx.journal);
        }
        let own = match self.voter.syncs_first() {
            true => cx.synced.unwrap_or(0),
            false => cx.journal.end(),
        };
        let witnesses = self.peers.present().filter(|s| s.ballot.is_witness);
        let witnesses: Vec<(Id, u64)> = witnesses
            .map(|s| (s.member(), self.voter.held_by_witness(&s.ballot)))
            .collect();
        let name = self.voter.name();
        self.voter.commit(
            |id| match witnesses.iter().find(|(witness, _)| *witness == id) {
                Some((_, held)) => *held,
                None if id == name => own,
                None => serving.acknowledged_by(id),
            },
        );
        if was_idle
            || self
                .voter
                .marks()
                .is_some_and(|marks| marks.committed > before)
        {
            self.office().progress_us = now_us;
        }
    }

    /// Whether a leader has more to do than [`Member::commit`], even if no status has come.
    pub(crate) fn has_duties(&self) -> bool {
        (self.leadership.as_ref()).is_some_and(|o| o.is_handing_over() || !self.voter.is_settled())
    }

    /// Whether a new leader still waits for members that are there to follow it. Until then it would take them for unfit.
    pub(crate) fn is_gathering(&self, now_us: u64, serving: &Serving) -> bool {
        let is_new = |office: &Leadership| now_us < office.since_us + self.settings.timeout_us;
        self.leadership.as_ref().is_some_and(is_new)
            && (self.peers.present().map(Status::member)).any(|id| {
                self.all_rosters(|roster| roster.contains(id)) && !self.is_ready(id, serving)
            })
    }

    /// A leader's work besides committing.
    pub(crate) fn lead(&mut self, cx: &mut Context<'_>, serving: &Serving) -> Option<Resignation> {
        let now_us = cx.now.mono_us;
        let marks = self.voter.marks()?;
        let (last, committed) = (marks.last, marks.committed);
        let heartbeat_us = self.settings.heartbeat_us();
        let office = self.office();
        if now_us >= office.sampled.1 + heartbeat_us {
            (office.recent, office.sampled) = (office.sampled.0, (last, now_us));
        }
        self.note_sending(now_us, serving);
        if let Some(reason) = self.reason_to_step_down(now_us) {
            cx.out
                .warning(format!("No longer leading the group: {reason}"));
            self.step_down(now_us, None);
            return Some(Resignation { committed });
        }
        if let Some(successor) = self.advance_handover(cx, serving) {
            self.step_down(now_us, Some(successor));
            return Some(Resignation { committed });
        }
        self.keep_roster(cx, serving);
        None
    }

    /// While a very large request is still flowing to the members, its commit has not stalled, however slow the network is.
    fn note_sending(&mut self, now_us: u64, serving: &Serving) {
        let Some(mark) = self.voter.marks().and_then(|marks| marks.first_pending()) else {
            return;
        };
        let sent = serving.sent_to_members_far_from(mark);
        let earlier = core::mem::replace(&mut self.office().sending, (mark, sent));
        if earlier.0 == mark && earlier.1 < sent && self.slack.renew(now_us) {
            self.office().progress_us = now_us;
        }
    }

    fn reason_to_step_down(&self, now_us: u64) -> Option<String> {
        let (name, stamp) = (self.voter.name(), self.voter.stamp()?);
        let is_later = |other: &Status| {
            let lineage = other.ballot.stamp.as_ref().map(Stamp::lineage);
            (lineage, other.ballot.term) > (Some(stamp.lineage()), self.voter.term())
        };
        // Members with a later term are about to elect us again.
        let is_with_us =
            |id| id == name || self.peers.get(id).is_some_and(|s| s.supports == Some(name));
        let has_stalled = self.stalled_us(now_us) >= self.settings.command_timeout_us;
        let helps = |id| is_with_us(id) && !self.is_stuck(id);
        // A handover waits for commits, which may need this server's disk.
        let holds_up_commits = (self.local.is_stuck || !self.local.facts.disk_works)
            && self.stalled_us(now_us) >= self.settings.timeout_us;
        let sees_better = |worse| self.peers.present().any(|other| other.fitness > worse);
        if self.other_leader().is_some_and(is_later) {
            Some("it has a later leader".into())
        } else if self.local.is_void {
            Some("a script that has written does not end".into())
        } else if self.has_left_shard() {
            Some("this node has left its shard".into())
        } else if !self.all_rosters(|roster| roster.has_quorum(is_with_us)) {
            Some("a majority of the members does not follow this server".into())
        } else if has_stalled && !self.all_rosters(|roster| roster.has_quorum(helps)) {
            Some("too few of the members that follow this server have a working disk".into())
        } else if holds_up_commits && sees_better(Fitness::Lagging)
            || !self.local.is_healthy && has_stalled && sees_better(Fitness::Unfit)
        {
            Some("this server's disk does not work".into())
        } else {
            None
        }
    }

    // ── Handing over ────────────────────────────────────────────────────────────────────────────

    /// The member that could take over best, or this one if it could. It has to be fitter than `worse`.
    pub(crate) fn successor(
        &self,
        wanted: Option<&Endpoint>,
        worse: Fitness,
        serving: &Serving,
    ) -> Option<Id> {
        let seats = self.seats()?.all.iter();
        let seats = seats.filter(|seat| wanted.is_none_or(|address| seat.address == *address));
        let can = |id: &Id| {
            self.follower(*id).is_some_and(|s| s.fitness > worse)
                && self.is_ready(*id, serving)
                && self.all_rosters(|roster| roster.contains(*id))
        };
        let holders = seats.filter_map(|seat| seat.holder).filter(can);
        let fitness = |id| self.follower(id).map(|status| status.fitness);
        let is_reached = |id| !self.is_unreached(id);
        holders.max_by_key(|id| (fitness(*id), is_reached(*id), serving.acknowledged_by(*id)))
    }

    pub(crate) fn begin_handover(&mut self, cx: &mut Context<'_>, successor: Id) {
        if let Some(address) = self
            .address_of(successor)
            .filter(|_| successor != self.voter.name())
        {
            cx.out
                .notice(format!("Handing the group over to {address}"));
        }
        let until_us = cx.now.mono_us + self.settings.timeout_us;
        self.office().handover = Some((successor, until_us));
    }

    /// Advances a handover. Returns the successor when it has all data.
    fn advance_handover(&mut self, cx: &mut Context<'_>, serving: &Serving) -> Option<Id> {
        let (now_us, name, term) = (cx.now.mono_us, self.voter.name(), self.voter.term());
        let office = self.office();
        if office.handover.is_none() && now_us >= office.next_handover_us {
            // A server that has promised a later term can follow us only in a term after that.
            let is_ahead = |s: &Status| s.supports == Some(name) && s.ballot.term > term;
            let worse = match self.fitness() {
                // Members whose disks are all slow would pass the office around.
                Fitness::Stuck if self.local.facts.disk_works => Fitness::Lagging,
                own => own.max(Fitness::Unfit),
            };
            let successor = self.successor(None, worse, serving);
            let successor = successor.or(self.peers.present().any(is_ahead).then_some(name))?;
            self.begin_handover(cx, successor);
        }
        let (successor, until_us) = self.office().handover?;
        let marks = self.voter.marks()?;
        let has_all = successor == name || serving.acknowledged_by(successor) >= marks.last;
        if marks.first_pending().is_none() && has_all && self.local.facts.is_quiet {
            return Some(successor);
        }
        if now_us < until_us {
            self.next_us = self.next_us.min(until_us);
            return None;
        }
        if successor == name && self.local.facts.is_quiet {
            // Commits may need those who are ahead.
            return Some(name);
        }
        cx.out
            .warning("The handover has failed: the successor has not caught up in time");
        let pause_us = HANDOVER_PAUSE * self.settings.timeout_us;
        let office = self.office();
        (office.handover, office.next_handover_us) = (None, now_us + pause_us);
        None
    }

    // ── The members ─────────────────────────────────────────────────────────────────────────────

    /// Whether a member follows us, and has not held up a commit for a whole timeout.
    fn is_in_step(&self, member: Id, now_us: u64, serving: &Serving) -> bool {
        member == self.voter.name()
            || (self.follower(member)).is_some_and(|status| self.keeps_up(status, now_us, serving))
    }

    fn keeps_up(&self, status: &Status, now_us: u64, serving: &Serving) -> bool {
        let waiting = self.voter.marks().and_then(|marks| marks.first_pending());
        let overdue = waiting.filter(|_| self.stalled_us(now_us) >= self.settings.timeout_us);
        let has = |mark| serving.acknowledged_by(status.member()) >= mark;
        status.ballot.is_witness || overdue.is_none_or(has)
    }

    /// The roster for these seats, after they have been brought up to date.
    fn plan(&self, seats: &mut Seats, now_us: u64, serving: &Serving) -> Option<Roster> {
        // A shard also drops members whom its commits do not need: not those who have yet to hear of our election.
        let stays_in_shard = |id| {
            let status = self.peers.get(id).filter(|status| !status.is_stopping);
            id == self.voter.name() || status.is_some_and(|s| self.keeps_up(s, now_us, serving))
        };
        let attendance = Attendance {
            leader: self.voter.name(),
            peers: &self.peers,
            is_ready: &|id| self.is_ready(id, serving),
            is_in_step: &|id| match self.shard {
                Some(_) => stays_in_shard(id),
                None => self.is_in_step(id, now_us, serving),
            },
        };
        if let Some(shard) = &self.shard {
            return Some(attendance.plan_shard(shard, self.voter.stamp()?, seats));
        }
        attendance.update_seats(seats);
        attendance.roster(seats, &self.voter.stamp()?.roster)
    }

    fn keep_roster(&mut self, cx: &mut Context<'_>, serving: &Serving) {
        let now_us = cx.now.mono_us;
        let leaving = self.office().leaving;
        if self.voter.end_change(leaving, cx.journal) {
            self.office().leaving = None;
            self.log_roster(cx);
        } else if self.voter.is_settled()
            && !self.office().is_handing_over()
            && let Some(mut seats) = self.seats().cloned()
            && let Some(roster) = self.plan(&mut seats, now_us, serving)
            && (self.voter.stamp()).is_some_and(|s| s.roster != roster || s.seats != seats)
        {
            self.voter.begin_change(roster, seats, cx.journal);
        }
        // A witness refuses its vote to all who lack what it keeps. So it gets a change early only if that needs it.
        let is_witness = |id| self.peers.get(id).is_some_and(|s| s.ballot.is_witness);
        if self.peers.present().any(|status| status.ballot.is_witness) {
            let is_stopping = |id| self.peers.get(id).is_some_and(|s| s.is_stopping);
            let has_data =
                |id| !is_witness(id) && !is_stopping(id) && self.is_in_step(id, now_us, serving);
            let is_due = self.voter.marks().is_some_and(|marks| marks.allow_change())
                || !self.all_rosters(|roster| roster.has_quorum(has_data));
            if let Some(change) = self.voter.synced_change().filter(|_| is_due) {
                self.office().for_witness = Some(change);
            }
        }
    }

    fn log_roster(&self, cx: &mut Context<'_>) {
        let (Some(stamp), Some(seats)) = (self.voter.stamp(), self.seats()) else {
            return;
        };
        let is_member = |id| stamp.roster.members().contains(&id);
        let counts = |seat: &&Seat| seat.holder.is_some_and(is_member);
        let addresses = seats
            .all
            .iter()
            .filter(counts)
            .map(|seat| seat.address.to_string());
        let (addresses, quorum) = (
            addresses.collect::<Vec<_>>().join(", "),
            stamp.roster.quorum(),
        );
        let panel = match stamp.roster.voters().all(is_member) {
            true => "",
            false => ", a majority of the primaries",
        };
        cx.out.notice(format!(
            "The group's writes and elections now need {quorum} of: {addresses}{panel}"
        ));
    }

    /// `GROUP ADD`, and with `removes` `GROUP REMOVE`. The leader has to be settled.
    pub(crate) fn change_seats(
        &mut self,
        cx: &mut Context<'_>,
        serving: &Serving,
        (address, removes): (&Endpoint, bool),
    ) -> Result<(), String> {
        if self.shard.is_some() {
            return Err(
                "ERR The members of a shard are changed by CLUSTER REPLICATE and CLUSTER FORGET"
                    .into(),
            );
        }
        if address.node().is_some() {
            return Err("ERR Invalid address: it has no port".into());
        }
        let mut seats = self.seats().cloned().expect("a leader has seats");
        let mut removed = None;
        match (seats.index_of(address), removes) {
            (None, true) => return Err(format!("ERR The group has no member at {address}")),
            (Some(index), true) => removed = Some(seats.all.remove(index)),
            (Some(_), false) => return Ok(()),
            (None, false) if seats.all.len() == MAX_GROUP_MEMBERS => {
                return Err(format!(
                    "ERR A group has at most {MAX_GROUP_MEMBERS} members"
                ));
            }
            (None, false) => seats.all.push(Seat::vacant(address.clone())),
        }
        let roster = (self.plan(&mut seats, cx.now.mono_us, serving))
            .ok_or("ERR The group would have no member with data")?;
        if !roster.has_quorum(|id| self.is_ready(id, serving)) {
            return Err("ERR Too few of the other members are there and have caught up".into());
        }
        // (The plan may have given the seat's address or its holder to another seat.)
        if let Some(seat) = removed.filter(|seat| seats.index_of(&seat.address).is_none())
            && let Some(holder) = seat.holder.filter(|holder| seats.of(*holder).is_none())
            && self.all_rosters(|current| current.contains(holder))
        {
            seats.all.push(seat);
            self.office().leaving = Some(holder);
        }
        self.voter.begin_change(roster, seats, cx.journal);
        Ok(())
    }
}
