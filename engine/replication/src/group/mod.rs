//! Replication groups: with `min-replicas-to-ack`, no promotion loses an acknowledged write, whoever orders it.
//!
//! An operator, sentinels or a cluster decide who is the primary and whom replicas follow. They may be wrong, or
//! disagree. The servers themselves make that harmless, with an election inside of the replication handshake:
//!
//! 1. A server that becomes a primary, also by starting as one, is a *candidate* for a new term, and serves no data.
//! 2. A replica that connects [promises](promise) that term on its disk, and [reports](message) how new its data is:
//!    the position in its [`stamp`]. From then on it follows no primary of an earlier term.
//! 3. If that data is newer than the candidate's, the candidate *fetches* it, as that replica's replica, and stands again.
//! 4. With the promises of a quorum of the members it is the [`leader`]. Behind the writes of each turn it appends a
//!    mark with the next position, and replies leave when so many members have the mark that every quorum contains one.
//!
//! A [`declared`] group has the same terms, marks and rosters, but elects its leader itself.
//!
//! A [`member`] never takes data with an earlier position than its own. `docs/internals/replication.md` has the argument.

mod attendance;
pub(crate) mod declared;
#[cfg(feature = "verify")]
pub(crate) mod fuzz;
mod latecomer;
mod leader;
mod marks;
mod member;
mod message;
mod operator;
mod promise;
mod retention;
mod seats;
mod stamp;
mod state_file;

pub use attendance::Reads;
pub(super) use member::{Departure, Next};
pub use message::GROUP_QUESTION;
pub(super) use message::{GROUP, Offer, Report};
pub(super) use stamp::{Term, parse};
pub use stamp::{mark_command, mark_text};

use super::actions::Outbox;
use super::primary::ReplconfOptions;
use super::replica::Following;
use super::{Replication, Settings};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Ordering;
use declared::Declared;
use latecomer::Latecomer;
use leader::{Candidate, Leader, Source, member_of};
use marks::Log;
use member::Membership;
use message::{Answer, Member};
use reprise_base::journal::Journal;
use reprise_base::{Address, ConnId, DiskError, DiskReply, DiskRequest, Now};
use stamp::{Mark, Position, Roster};

/// The reply to a replica that has to ask again.
pub(super) const NOT_NOW: &str = "NOMASTERLINK The replication group is not ready";

/// This server in its group, if it has one.
#[derive(Debug)]
pub(super) struct Group {
    pub declared: Declared,
    pub me: Membership,
    role: Role,
    /// We have no data that another group's could not replace: see [`Replication::update_group`].
    is_blank: bool,
    /// A new replica may then come with another shard's data.
    is_in_cluster: bool,
    /// For a replica's handshake: our data is known to be our shard's.
    pub has_shard_data: bool,
    /// The data has changed since the start.
    has_changes: bool,
    /// We were ordered away from a group that was working, so ours is not the last copy of its data.
    is_sent_away: bool,
    latecomer: Option<Latecomer>,
    /// Names, marks and refusals are those of earlier releases, for the player of their recordings.
    has_earlier_rules: bool,
}

#[derive(Debug)]
enum Role {
    /// A replica, a primary without a group, or one that has yet to stand.
    None,
    Candidate(Candidate),
    /// A candidate that follows this server until it has its data.
    Fetching(Source),
    Leader(Leader),
}

impl Settings {
    /// Whether a primary leads a group. With a time-out, replies promise nothing that a group could keep.
    fn wants_group(&self) -> bool {
        self.min_replicas_to_ack > 0 && self.min_replicas_ack_timeout_ms == 0
    }
}

impl Group {
    pub fn new(seed: [u8; 32]) -> Group {
        Group {
            declared: Declared::new(seed),
            me: Membership::new(seed),
            role: Role::None,
            is_blank: false,
            is_in_cluster: false,
            has_shard_data: false,
            has_changes: false,
            is_sent_away: false,
            latecomer: None,
            has_earlier_rules: false,
        }
    }

    /// This server has become a primary or a replica.
    pub fn step_down(&mut self) {
        self.role = Role::None;
    }

    pub fn is_fetching(&self) -> bool {
        matches!(self.role, Role::Fetching(_))
    }

    /// For a replica's handshake, which may come before the file is read: whether we have keys from a group.
    pub fn has_group_data(&self) -> bool {
        !self.is_blank && (self.me.has_stamp() || self.me.has_lost_its_name())
    }

    /// Whether time matters: for the file, or for a candidate's warning.
    pub fn needs_cron(&self) -> bool {
        self.me.file.is_failing()
            || matches!(self.role, Role::Candidate(_))
            || self.declared.needs_cron()
    }

    /// When time alone changes something, other than by [`Group::needs_cron`].
    pub fn deadline(&self) -> Option<u64> {
        let own = match &self.role {
            Role::Leader(leader) => leader.attendance.deadline(),
            _ => None,
        };
        own.into_iter().chain(self.declared.deadline()).min()
    }

    /// Whether we acknowledge only what is on our disk.
    pub fn syncs_first(&self, settings: &Settings) -> bool {
        match self.declared.is_active() {
            true => self.declared.syncs_first(),
            false => settings.acks_when_durable || self.me.syncs_first(),
        }
    }

    /// As a primary: up to which offset of the journal every later leader will have the data.
    pub fn committed(&self, settings: &Settings) -> u64 {
        match &self.role {
            _ if !settings.wants_group() => u64::MAX,
            Role::Leader(leader) => leader.marks.committed,
            _ => 0,
        }
    }

    /// As a primary: whether writes may be executed. Those before a group's first term become a part of it.
    pub fn accepts_writes(&self, settings: &Settings) -> bool {
        let file = &self.me.file;
        let begins = !self.me.has_stamp() && !file.knows_others() && !file.is_failing();
        !settings.wants_group() || matches!(self.role, Role::Leader(_)) || begins
    }

    /// Whether a replica with this report may have our data. It was answered, but we may have changed since.
    pub fn admits(&self, report: Option<&Report>, following: bool) -> bool {
        match report {
            _ if self.declared.is_active() => self.declared.admits(report),
            None | Some(Report::Outsider) => true,
            Some(Report::Fetch) => self.me.has_stamp(),
            Some(Report::Member(member)) => {
                let ours = self.me.file.wanted();
                let same_group = ours.is_some_and(|ours| ours.group == member.promise.group);
                let not_newer = member.position <= self.me.position();
                same_group && (following || self.has_promised_us(member)) && not_newer
            }
        }
    }

    fn has_promised_us(&self, member: &Member) -> bool {
        let stands = matches!(self.role, Role::Candidate(_) | Role::Leader(_));
        let ours = self.me.file.wanted().filter(|_| stands);
        ours.is_some_and(|ours| {
            (ours.group, ours.term) == (member.promise.group, member.promise.term)
        })
    }

    /// As a replica: the server that we want to follow has made its offer.
    pub fn on_offer(&mut self, offer: Offer) -> Next {
        match (&self.role, offer) {
            _ if self.declared.is_active() => self.declared.report(),
            (Role::Fetching(_), Offer::Group) => Next::Report(Report::Fetch),
            (Role::Fetching(_), _) => Next::Retry("it has left the group"),
            _ => self.me.on_offer(offer),
        }
    }

    /// As a replica: it has replied with this line to our report, which was `sent`.
    pub fn on_answer(&mut self, sent: &Report, line: &[u8], out: &mut Outbox) -> Next {
        if self.declared.is_active() {
            return self.declared.on_answer(line);
        }
        let status = line.strip_prefix(b"+");
        if status == Some(message::NONE.as_bytes()) {
            return self.on_offer(Offer::None);
        }
        let Some(answer) = status.and_then(|text| parse::<Answer>(text).ok()) else {
            return Next::Retry("it is not ready");
        };
        match &self.role {
            Role::Fetching(source) => {
                match answer.group == source.group && answer.position >= source.position {
                    true => Next::Synchronise,
                    false => Next::Retry("it has other data now"),
                }
            }
            _ => {
                let next = self.me.on_answer(sent, answer, out);
                self.is_sent_away &= next != Next::Synchronise;
                next
            }
        }
    }

    /// Stands for the next term. A server without a group begins one.
    fn stand(&mut self, now: Now, out: &mut Outbox) -> Candidate {
        if self.me.file.wanted().is_none() {
            let group = match self.is_blank && !self.has_earlier_rules {
                true => latecomer::name_of_empty_group(self.me.new_id()),
                false => self.me.new_id(),
            };
            self.me.join(group, Term::default(), out);
        }
        Candidate::new(now.mono_us, &mut self.me, Term::default(), out)
    }

    /// A blank candidate that nobody knows yet stands in the group of its first replica, not in a new one: that may have
    /// members who wait for this replica's name, or data that only they have.
    fn adopt_group(&mut self, now: Now, first: &Member, out: &mut Outbox) {
        let (file, theirs) = (&self.me.file, first.promise);
        let is_unknown = matches!(self.role, Role::Candidate(_)) && file.leaders().is_none();
        let knows_nothing = !self.me.has_stamp() && !file.knows_others();
        let is_other = file.wanted().is_some_and(|ours| ours.group != theirs.group);
        if is_unknown && knows_nothing && is_other && first.position == Position::default() {
            self.me.join(theirs.group, theirs.term, out);
            self.me.file.add_leader(theirs.member);
            let candidate = Candidate::new(now.mono_us, &mut self.me, theirs.term, out);
            self.role = Role::Candidate(candidate);
        }
    }

    /// As a primary: answers a replica with these options and this address.
    fn on_report(
        &mut self,
        now: Now,
        report: Report,
        (options, peer): (&ReplconfOptions, &Address),
        out: &mut Outbox,
    ) -> Result<Answer, &'static str> {
        let (host, port) = options.address(peer);
        let takes_its_data = self.is_blank && (!self.is_in_cluster || options.has_shard_data);
        // Its data cannot be fetched without a position, and it may be the last copy.
        let has_position =
            matches!(&report, Report::Member(m) if m.position != Position::default());
        let would_be_emptied = takes_its_data && options.has_group_data && !has_position;
        if let Role::Candidate(candidate) = &mut self.role
            && would_be_emptied
            && !self.me.has_stamp()
        {
            let absent = format!("{host}:{port} has data, but not its replication-PORT.conf");
            candidate.warn(now.mono_us, &absent, out);
            return Err(NOT_NOW);
        }
        if let (Report::Member(member), true) = (&report, takes_its_data) {
            self.adopt_group(now, member, out);
        }
        let stands = matches!(self.role, Role::Candidate(_) | Role::Leader(_));
        let ours = self.me.file.wanted().filter(|_| stands).ok_or(NOT_NOW)?;
        if let Report::Member(member) = report {
            let Member {
                position, promise, ..
            } = member;
            if promise.member == ours.member {
                return Err("ERR The replica has a copy of this server's replication group file");
            }
            let same_group = promise.group == ours.group;
            let seen = promise.term.max(position.term);
            if same_group && seen > ours.term {
                self.role = Role::Candidate(Candidate::new(now.mono_us, &mut self.me, seen, out));
            }
            let votes = self.has_promised_us(&member);
            // A primary that comes back without its disk must not empty its replicas.
            let comparable = same_group || takes_its_data && !self.me.has_stamp();
            let newer = comparable && position > self.me.position();
            if let Role::Candidate(candidate) = &mut self.role {
                if newer {
                    candidate.newer = Some(Source {
                        host,
                        port,
                        group: promise.group,
                        position,
                    });
                    return Err(NOT_NOW);
                }
                // Nor may it begin a group with one whose own group may have data elsewhere.
                if comparable && !same_group && member.knows_others() {
                    let absent = format!("of the group {}", promise.group);
                    candidate.warn(now.mono_us, &absent, out);
                    return Err(NOT_NOW);
                }
                if votes {
                    candidate.add_vote(member);
                }
            }
        }
        if matches!(self.role, Role::Candidate(_)) && !self.me.has_stamp() {
            self.me.file.note_own_name();
        }
        let leader = match &self.role {
            Role::Leader(leader) => Some(leader),
            _ => None,
        };
        let ours = self.me.file.wanted().unwrap_or(ours);
        Ok(leader::answer(&self.me, ours, leader))
    }
}

impl Replication {
    /// Whether [`Replication::update_group`] has to be called.
    pub fn has_group(&self) -> bool {
        self.settings.wants_group() || self.group.me.is_involved()
    }

    /// The data has changed since the start. A primary that does so without a group has left the one that its file may still
    /// name: as a member it would later give up these writes for older data.
    pub fn note_changes(&mut self) {
        self.group.has_changes = true;
        if !self.following() && !self.has_group() {
            self.group.me.file.discard();
        }
    }

    /// The name of the group that our data is of.
    pub fn group_of_data(&self) -> Option<u64> {
        self.group.me.stamp.as_ref().map(|stamp| stamp.group.0)
    }

    /// This server is told to follow another one, or to lead.
    pub(super) fn note_new_role(&mut self, now: Now) {
        self.group.is_sent_away |= match &self.group.role {
            Role::Leader(leader) => leader.attendance.reads(now.mono_us) == Reads::Serve,
            Role::None => self.link_up(),
            Role::Candidate(_) | Role::Fetching(_) => false,
        };
        self.group.step_down();
    }

    /// Makes a new server decide as releases up to `0.1.0+3` did.
    #[doc(hidden)]
    pub fn keep_earlier_rules(&mut self) {
        self.group.has_earlier_rules = true;
    }

    /// The server is about to exit, and its data files are as they will stay. False until our own file says so.
    #[doc(hidden)]
    pub fn finish_group_file(&mut self) -> bool {
        let me = &mut self.group.me;
        if !me.has_stamp() || !me.is_ready() || me.file.is_failing() {
            return true;
        }
        me.is_stopping = true;
        me.reconcile(self.settings.acks_when_durable, &mut self.out);
        me.file.is_up_to_date()
    }

    /// The server does not exit after all.
    #[doc(hidden)]
    pub fn resume_group(&mut self) {
        self.group.me.is_stopping = false;
    }

    /// How many members our group can do without if all are there; 0 while we cannot vote.
    pub fn spare_members(&self) -> usize {
        let me = &self.group.me;
        let (Some(stamp), Some(promise)) = (&me.stamp, me.file.durable()) else {
            return 0;
        };
        let spare = |roster: &Roster| match roster.members().contains(&promise.member) {
            true if me.is_intact() => roster.members().len() - roster.quorum(),
            _ => 0,
        };
        stamp.rosters().map(spare).min().unwrap_or(0)
    }

    /// How new our data is beside that of a primary with this answer to [`GROUP_QUESTION`]; `None` unless it is of our group.
    pub fn compare_with_member(&self, answer: &[u8]) -> Option<Ordering> {
        let (ours, theirs) = (self.group.me.stamp.as_ref()?, parse::<Answer>(answer).ok()?);
        (ours.group == theirs.group).then(|| ours.position.cmp(&theirs.position))
    }

    /// Whether this server is to be a primary, but follows one of its replicas until it has that one's newer data.
    pub fn is_fetching(&self) -> bool {
        self.group.is_fetching()
    }

    /// In a cluster, before [`Replication::update_group`]: whether this replica's data is known to be its shard's. Only then
    /// does a blank primary take its data. It is asked only while a handshake is about to say so.
    pub fn set_shard_data(&mut self, is_ours: impl FnOnce() -> bool) {
        let is_needed = self.following.as_ref().is_some_and(Following::awaits_pong);
        self.group.is_in_cluster = true;
        self.group.has_shard_data = is_needed && is_ours();
    }

    /// Does the group's work. Call it between commands, before the journal is written to the append-only file.
    /// `is_blank`: this server has no data, and would take that of any group whose member follows it.
    pub fn update_group(&mut self, now: Now, journal: &mut Journal, is_blank: bool) {
        self.group.is_blank = is_blank;
        let durable = self.settings.acks_when_durable;
        let data = (self.group.me.position(), journal.data_end());
        self.group.me.synced.update(data, self.synced);
        self.group.me.reconcile(durable, &mut self.out);
        if self.group.me.is_ready() && !self.group.declared.is_active() {
            self.end_fetch(now, journal);
            let (_, following, mut cx) = self.split(now, journal);
            match following {
                Some(following) => following.continue_joining(&mut cx),
                None if cx.settings.wants_group() => self.lead(now, journal),
                None => self.end_group(journal),
            }
            self.group.me.reconcile(durable, &mut self.out);
        }
        if self.group.me.is_involved() || !self.following() {
            let (file, path) = (&mut self.group.me.file, &self.settings.group_file);
            file.advance(now.mono_ms(), path);
        }
    }

    fn lead(&mut self, now: Now, journal: &mut Journal) {
        if !self.serving.holds_stream()
            && let Some(source) = self.group.take_wanted_latecomer()
        {
            self.leave_group(journal);
            return self.begin_fetch(now, journal, source);
        }
        let (serving, _, mut cx) = self.split(now, journal);
        // They have to promise our term, which only a handshake can ask for.
        let late = serving
            .links
            .iter()
            .filter(|link| member_of(link).is_some_and(|member| !cx.group.has_promised_us(member)));
        for conn in late.map(|link| link.conn).collect::<Vec<_>>() {
            serving.disconnect(&mut cx, conn);
            serving.check_snapshot_replicas(&mut cx);
        }
        let mut role = core::mem::replace(&mut cx.group.role, Role::None);
        if let Role::None = role {
            role = Role::Candidate(cx.group.stand(now, cx.out));
        }
        if let Role::Candidate(candidate) = &mut role
            && !serving.holds_stream()
        {
            if candidate.is_elected(&mut cx, serving) {
                role = Role::Leader(Leader::new(&mut cx));
            } else if let Some(source) = candidate.newer.take() {
                return self.begin_fetch(now, journal, source);
            }
        }
        if let Role::Leader(leader) = &mut role {
            leader.advance(&mut cx, serving);
        }
        cx.group.role = role;
    }

    /// A primary that does not wait for replicas has no group.
    fn end_group(&mut self, journal: &mut Journal) {
        if self.group.me.has_stamp() {
            self.out.warning("This primary does not wait for replicas: from now on a failover can lose acknowledged writes");
        }
        self.leave_group(journal);
    }

    /// `CLUSTER RESET`: this server has left its shard, and its data is gone or about to go. With its stamp it would pass for
    /// a member that has the group's writes, and a new shard would wait for the members of the old one.
    pub fn reset_group(&mut self, now: Now, journal: &mut Journal) {
        if self.group.declared.is_active() {
            return self.leave_shard(now, journal);
        }
        if self.is_fetching() {
            self.unset_primary(now, journal);
        }
        self.leave_group(journal);
    }

    fn leave_group(&mut self, journal: &mut Journal) {
        if self.group.me.has_stamp() {
            journal.append_mark(&Mark::End);
        }
        self.group.me.leave();
        self.group.step_down();
        for link in &mut self.serving.links {
            link.counts = true;
            link.replconf
                .report
                .take_if(|report| *report != Report::Fetch);
        }
    }

    fn begin_fetch(&mut self, now: Now, journal: &mut Journal, source: Source) {
        self.out.notice(format!(
            "Replica {}:{} has newer data: fetching it first",
            source.host, source.port
        ));
        let inherited = self.inherited;
        self.set_primary(now, journal, &source.host, source.port);
        self.group.role = Role::Fetching(source);
        if let (_, Some(following), mut cx) = self.split(now, journal) {
            following.fetch(&mut cx, inherited);
        }
    }

    /// Becomes a primary again when the data is here, or cannot be had.
    fn end_fetch(&mut self, now: Now, journal: &mut Journal) {
        let (Role::Fetching(source), Some(following)) = (&self.group.role, &self.following) else {
            return;
        };
        let stamp = self.group.me.stamp.as_ref();
        if stamp.is_some_and(|s| s.group == source.group && s.position >= source.position) {
            self.out.notice("The newer data has been fetched");
        } else if following.has_failed() {
            self.out.warning("The newer data could not be fetched");
        } else {
            return;
        }
        self.unset_primary(now, journal);
    }

    /// What we say of our group in a replica's handshake.
    fn offer(&self) -> Offer {
        match &self.following {
            // Its members report without being asked, and others are not to.
            _ if self.group.declared.is_active() => Offer::None,
            None if self.settings.wants_group() => Offer::Group,
            Some(_) if self.group.me.has_stamp() => Offer::Group,
            Some(following) if !following.is_connected() => Offer::Unknown,
            // Our primary has yet to be elected. Who follows us must not take that for the group's end.
            Some(_) if self.group.me.file.wanted().is_some() => Offer::Unknown,
            _ => Offer::None,
        }
    }

    /// The status for a REPLCONF that has succeeded. Our own replicas learn from it whether we have a group.
    pub fn replconf_status(&self, args: &[&[u8]]) -> &'static str {
        match args.contains(&super::replconf::ALL_HASH_FORMATS) {
            true => self.offer().status(),
            false => Offer::None.status(),
        }
    }

    /// The status or error for `REPLCONF GROUP report`; `None` if that is not the command.
    pub fn group_report(
        &mut self,
        now: Now,
        (conn, peer): (ConnId, &Address),
        args: &[&[u8]],
    ) -> Option<Result<String, &'static str>> {
        let [_, option, text] = args else { return None };
        if !option.eq_ignore_ascii_case(GROUP) || self.serving.is_replica(conn) {
            return None;
        }
        let answer = self.answer_report(now, conn, peer, text);
        Some(answer.map(|answer| answer.map_or(message::NONE.into(), |a| a.to_string())))
    }

    fn answer_report(
        &mut self,
        now: Now,
        conn: ConnId,
        peer: &Address,
        text: &[u8],
    ) -> Result<Option<Answer>, &'static str> {
        let report: Report = parse(text).map_err(|_| "ERR Invalid replication group report")?;
        if self.group.declared.is_active() {
            let answer = self.group.declared.answer(&report).ok_or(NOT_NOW)?;
            self.serving.replconf.entry(conn).or_default().report = Some(report);
            return Ok(Some(answer));
        }
        let offer = self.offer();
        let options = self.serving.replconf.entry(conn).or_default();
        options.report = (offer != Offer::None).then(|| report.clone());
        let options = options.clone();
        match offer {
            Offer::None => Ok(None),
            Offer::Group if self.group.me.is_ready() => {
                (self.group).check_latecomer(now, &report, (&options, peer), &mut self.out)?;
                if report != Report::Fetch && !self.following() {
                    return (self
                        .group
                        .on_report(now, report, (&options, peer), &mut self.out))
                    .map(Some);
                }
                let serves = report == Report::Fetch || self.link_up() && !self.is_fetching();
                let stamp = self.group.me.stamp.as_ref().filter(|_| serves);
                let stamp = stamp.ok_or(NOT_NOW)?;
                Ok(Some(Answer {
                    group: stamp.group,
                    position: stamp.position,
                    term: None,
                    inherited: None,
                }))
            }
            Offer::Group | Offer::Unknown => Err(NOT_NOW),
        }
    }

    /// The next request for the disk. There is no other one until it has been answered.
    #[must_use]
    pub fn poll_disk(&mut self) -> Option<DiskRequest> {
        self.group.me.file.poll(&self.settings.group_file)
    }

    /// Handles the answer to that request.
    pub fn on_disk(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        (self.group.me.file).on_disk(now.mono_ms(), result, &mut self.out);
    }

    /// The stamp of the present data, for a snapshot.
    pub fn stamp(&self) -> Option<String> {
        let stamp = self.group.declared.stamp().or(self.group.me.stamp.as_ref());
        stamp.map(ToString::to_string)
    }

    /// The data has reached a mark with this text, in the primary's stream or in our own files (`restored`).
    pub fn apply_mark(&mut self, text: &[u8], restored: bool) {
        let mark = parse(text).unwrap_or_else(|_| {
            self.out
                .warning("The data has an invalid mark of its replication group");
            Mark::End
        });
        let mark = self.group.declared.apply(mark);
        self.group.me.apply(mark, restored);
    }

    /// The primary's snapshot has arrived whole. If that server is not of our group, we leave it now.
    pub fn on_snapshot_arrived(&mut self, now: Now, journal: &mut Journal) {
        if let (_, Some(following), mut cx) = self.split(now, journal) {
            following.depart(&mut cx);
        }
    }

    /// Whether our disk may still name us as a member of the group that we have left for that snapshot.
    pub fn is_leaving_group(&self) -> bool {
        (self.following.as_ref()).is_some_and(|following| following.is_leaving(&self.group))
    }

    /// The data was replaced by the primary's snapshot, which has this stamp.
    pub fn replace_stamp(&mut self, text: Option<&[u8]>) {
        self.apply_mark(text.unwrap_or(b"-"), false);
    }
}
