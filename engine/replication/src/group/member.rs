//! What every server of a group keeps: the stamp of its data and its promise. And what a replica decides with them
//! before it takes another server's data.

use super::message::{Answer, Member, Memory, Offer, Report};
use super::promise::{Files, Promise, PromiseFile};
use super::retention::{Policy, Retention, Synced};
use super::stamp::{Id, Mark, Position, Stamp, Term};
use crate::actions::Outbox;
use alloc::format;
use reprise_base::random::Random;

/// See the module's documentation.
#[derive(Debug)]
pub struct Membership {
    pub(super) stamp: Option<Stamp>,
    pub(super) file: PromiseFile,
    /// The stamp comes from our files, and has not been compared with the promise yet.
    restored: bool,
    /// The data from our files had a stamp, but there was no promise: it is a backup, or our port has changed.
    lost_name: bool,
    /// From when the file has been read.
    retention: Option<Retention>,
    pub(super) synced: Synced,
    /// The server is about to exit, and has written all that it is going to.
    pub(super) is_stopping: bool,
    /// The promise is to be withdrawn as soon as the file has been read.
    leaves: bool,
    /// A primary has offered a group, so the file is needed.
    invited: bool,
    random: Random,
}

/// What a replica's handshake does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send this report.
    Report(Report),
    /// Close the link for this reason, and try again later.
    Retry(&'static str),
    /// Send PSYNC.
    Synchronise,
    /// Send PSYNC to a server that is not of our group. We stay in that until its data is here.
    SynchroniseOutside(Departure),
    /// Ask again with this offer when the disk has answered.
    Wait(Offer),
}

/// What becomes of our membership when we take the data of a server that is not of our group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure {
    /// That server has no group.
    Leave,
    /// We join its group, and promise this term.
    Join(Id, Term),
}

impl Membership {
    pub fn new(seed: [u8; 32]) -> Membership {
        Membership {
            stamp: None,
            file: PromiseFile::default(),
            restored: false,
            lost_name: false,
            retention: None,
            synced: Synced::default(),
            is_stopping: false,
            leaves: false,
            invited: false,
            random: Random::new(seed, "group"),
        }
    }

    pub fn has_stamp(&self) -> bool {
        self.stamp.is_some()
    }

    pub(super) fn has_lost_its_name(&self) -> bool {
        self.lost_name
    }

    pub(super) fn position(&self) -> Position {
        let position = self.stamp.as_ref().map(|stamp| stamp.position);
        position.unwrap_or_default()
    }

    /// Whether we have all that we ever acknowledged under our name.
    pub(super) fn is_intact(&self) -> bool {
        self.retention.as_ref().is_some_and(Retention::is_intact)
    }

    /// Whether our file allows us to acknowledge only what is on our disk.
    pub(super) fn syncs_first(&self) -> bool {
        self.file.wanted().is_some() && self.retention.as_ref().is_some_and(Retention::syncs_first)
    }

    pub(super) fn memory(&self) -> Memory {
        match self.is_intact() {
            true => Memory::Intact,
            false => Memory::Restarted(self.file.roster().cloned()),
        }
    }

    /// We were elected, so we have all that was acknowledged by anybody.
    pub(super) fn on_elected(&mut self) {
        let first = self.position();
        if let Some(retention) = &mut self.retention {
            retention.on_elected(first);
        }
    }

    /// Whether this server has had to do with a group.
    pub(super) fn is_involved(&self) -> bool {
        self.stamp.is_some() || self.leaves || self.invited || self.file.is_read()
    }

    /// Whether the promise is known, and fits the stamp.
    pub(super) fn is_ready(&self) -> bool {
        let fits = |stamp: &Stamp| self.file.wanted().is_some_and(|p| p.group == stamp.group);
        self.file.is_read()
            && !self.restored
            && !self.leaves
            && self.stamp.as_ref().is_none_or(fits)
    }

    /// Applies a mark from the primary, or from our own files (`restored`).
    pub(super) fn apply(&mut self, mark: Mark, restored: bool) {
        self.lost_name = false;
        match mark {
            Mark::End => self.leaves |= self.stamp.take().is_some(),
            Mark::Index(index) => {
                if let Some(stamp) = &mut self.stamp {
                    stamp.position.index = index;
                }
            }
            Mark::Whole(stamp) => {
                (self.stamp, self.restored, self.leaves) = (Some(stamp), restored, false);
            }
        }
        let position = self.position();
        if let Some(retention) = &mut self.retention {
            retention.on_position(position);
        }
    }

    /// Makes the file fit the data, once it has been read. `durable`: we acknowledge only what is on our disk.
    pub(super) fn reconcile(&mut self, durable: bool, out: &mut Outbox) {
        if !self.file.is_read() {
            return;
        }
        if self.retention.is_none() {
            self.start_retention(durable);
        }
        self.reconcile_promise(out);
        self.update_files(Policy::of(durable, self.is_stopping));
    }

    /// Finds out whether the last process has left us all that it acknowledged.
    fn start_retention(&mut self, durable: bool) {
        let Some(promise) = self.file.wanted() else {
            self.retention = Some(Retention::start(false, false, Position::default()));
            return;
        };
        let Files { is_complete, floor } = self.file.files().unwrap_or(Files {
            is_complete: durable,
            floor: Position::default(),
        });
        let stamp = self.stamp.as_ref().filter(|_| self.restored);
        let position = stamp
            .filter(|s| s.group == promise.group)
            .map(|s| s.position);
        // An earlier release may have run since an orderly stop, and has left the file as it was.
        let has_all = |position| position == floor || position > floor && durable;
        let is_intact = is_complete && position.is_some_and(has_all);
        self.retention = Some(Retention::start(is_complete, is_intact, self.position()));
        self.file.set_files(Files {
            is_complete: is_intact,
            floor,
        });
    }

    /// Has the file say what the next process may believe.
    fn update_files(&mut self, policy: Policy) {
        let (position, mut files) = (self.position(), self.file.files().unwrap_or_default());
        let (Some(retention), Some(_)) = (&mut self.retention, self.file.wanted()) else {
            return;
        };
        if self.file.is_up_to_date() {
            retention.on_saved(files.is_complete);
        }
        // The data may be in a snapshot, or in no file. The next process finds that out by the floor.
        let synced = match policy {
            Policy::Stopping => position,
            Policy::Always | Policy::Lazy => self.synced.position,
        };
        retention.on_synced(&mut files.is_complete, Some(position), synced, policy);
        if policy == Policy::Stopping {
            files.floor = files.floor.max(position);
        }
        self.file.set_files(files);
    }

    fn reconcile_promise(&mut self, out: &mut Outbox) {
        if core::mem::take(&mut self.leaves) && self.file.wanted().is_some() {
            out.notice("This server has left its replication group");
            self.file.set(None);
        }
        let restored = core::mem::take(&mut self.restored);
        let Some(stamp) = &self.stamp else { return };
        let is_member = (self.file.wanted()).is_some_and(|promise| promise.group == stamp.group);
        match (is_member, restored) {
            (true, _) => {}
            // The data is a backup, or another server's.
            (false, true) => {
                self.lost_name = self.file.wanted().is_none();
                if self.lost_name {
                    out.warning(format!(
                        "The data is of a replication group, but {} names no member: it is taken for a backup. \
                         If this server's port has changed, its file should have been renamed",
                        self.file.path()
                    ));
                }
                self.stamp = None;
            }
            (false, false) => self.join(stamp.group, stamp.position.term, out),
        }
        self.remember_roster();
    }

    /// Notes the newest roster in the file, unless our data may be older than what is there.
    pub(super) fn remember_roster(&mut self) {
        if let Some(stamp) = self.stamp.as_ref().filter(|_| self.is_intact()) {
            self.file
                .set_roster(stamp.next.as_ref().unwrap_or(&stamp.roster));
        }
    }

    /// Takes a new name in a group. What we promised under an earlier one is void, because nobody will hear it again.
    pub(super) fn join(&mut self, group: Id, term: Term, out: &mut Outbox) {
        let member = self.new_id();
        out.notice(format!(
            "This server is {member} in the replication group {group}"
        ));
        self.stamp.take_if(|stamp| stamp.group != group);
        self.retention = Some(Retention::start(false, true, Position::default()));
        self.synced = Synced::default();
        self.file.set_files(Files::default());
        self.file.set(Some(Promise {
            member,
            group,
            term,
        }));
    }

    pub(super) fn new_id(&mut self) -> Id {
        Id(self.random.word())
    }

    /// Our data is going to be, or has become, that of a server without a group.
    pub(super) fn leave(&mut self) {
        self.lost_name = false;
        self.leaves |= self.stamp.take().is_some() || self.file.wanted().is_some();
        // A server that has come back without data may have a promise of which it does not know yet.
        self.leaves |= self.file.is_being_read();
        if !self.leaves {
            self.file.discard();
        }
    }

    /// The other server's data is here. It may replace or continue ours when this [is settled](Membership::is_settled).
    pub fn depart(&mut self, departure: Departure, out: &mut Outbox) {
        match departure {
            Departure::Leave => self.leave(),
            Departure::Join(group, term) => {
                self.join(group, term, out);
                self.file.add_leader(term.leader);
            }
        }
    }

    /// Whether the promise is known, and a crash would bring back no earlier one.
    pub fn is_settled(&self) -> bool {
        !self.is_involved() || self.is_ready() && !self.file.is_outdated()
    }

    /// Our report as a replica.
    pub fn report(&self) -> Report {
        self.file.durable().map_or(Report::Outsider, |promise| {
            Report::Member(Member {
                position: self.position(),
                memory: self.memory(),
                promise,
                leaders: self.file.leaders().cloned(),
            })
        })
    }

    /// The server that we want to follow has made its offer.
    pub(super) fn on_offer(&mut self, offer: Offer) -> Next {
        match offer {
            Offer::Group => self.invited = true,
            Offer::Unknown if self.has_stamp() => return Next::Retry("it has no data yet"),
            Offer::None | Offer::Unknown => {}
        }
        if !self.is_settled() {
            return Next::Wait(offer);
        }
        match offer {
            Offer::Group => Next::Report(self.report()),
            Offer::None => Next::SynchroniseOutside(Departure::Leave),
            Offer::Unknown => Next::Synchronise,
        }
    }

    /// It has answered our report, which was `sent`.
    pub(super) fn on_answer(&mut self, sent: &Report, answer: Answer, out: &mut Outbox) -> Next {
        let promise = self.file.wanted().filter(|p| p.group == answer.group);
        match (promise, answer.term) {
            // It may never have a quorum, for which we would not count.
            (None, _) if self.has_stamp() && answer.awaits_members() => {
                return Next::Retry("it has the data of another replication group, and no quorum");
            }
            // With our name in another group it would not give us its data.
            (None, _) if self.has_stamp() && *sent != Report::Outsider => {
                return Next::Report(Report::Outsider);
            }
            (None, term) if self.has_stamp() => {
                let term = term.unwrap_or(answer.position.term);
                return Next::SynchroniseOutside(Departure::Join(answer.group, term));
            }
            (None, term) => self.join(answer.group, term.unwrap_or(answer.position.term), out),
            (Some(promise), Some(term)) if term < promise.term => {
                return Next::Retry("its term is over");
            }
            (Some(promise), Some(term)) => self.file.set(Some(Promise { term, ..promise })),
            (Some(_), None) => {}
        }
        // It may acknowledge writes before any of its marks reaches us.
        if let Some(new) = self.file.wanted().filter(|new| Some(*new) != promise)
            && !self.has_stamp()
        {
            self.file.add_leader(new.term.leader);
        }
        if self.position() > answer.position {
            return Next::Retry("its data is older than ours");
        }
        if self.file.is_outdated() || self.report() != *sent {
            return self.on_offer(Offer::Group);
        }
        let position = self.position();
        if let (Some(retention), Some(term)) = (&mut self.retention, answer.term) {
            retention.on_admitted(answer.position.max(Position { term, index: 0 }), position);
        }
        self.log_given_up(&answer, out);
        Next::Synchronise
    }

    /// Says so if we have writes of an earlier term that the new leader has not inherited.
    fn log_given_up(&self, answer: &Answer, out: &mut Outbox) {
        let ours = self.position();
        let Some(from) = answer.inherited else { return };
        if ours > from && ours.term < answer.position.term {
            let kept = if from.term == ours.term {
                from.index
            } else {
                0
            };
            out.warning(format!(
                "Giving up {} batches of writes of term {} that were never acknowledged",
                ours.index - kept,
                ours.term.number
            ));
        }
    }
}
