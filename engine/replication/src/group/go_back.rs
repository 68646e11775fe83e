//! A member whose data goes on beyond what it shares with its leader goes back to the last mark that both have.
//!
//! ```text
//! follower                                           leader
//! REPLCONF capa go-back, its report, PSYNC     ──▶   cannot continue, and has its own first mark on disk
//! lowers its floor, and saves that             ◀──   -NOMASTERLINK DIVERGED position
//! loads its files up to the mark, cuts them
//! PSYNC                                        ──▶   +CONTINUE
//! ```
//!
//! Marks decide what is dropped, and not offsets: a replication ID is known only up to where its owner had got, which may be before
//! a committed write. A member tries this once in a term. If anything stands in the way, it asks for all data.

use super::stamp::{Mark, Position, Stamp, mark_command, parse};
use super::{Group, NOT_NOW, Report};
use crate::Replication;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::journal::Journal;
use reprise_base::resp::write_command;

/// The capability of a follower that would go back.
pub(crate) const GO_BACK: &[u8] = b"go-back";

/// The leader's error, before its position.
pub(crate) const DIVERGED: &str = "NOMASTERLINK DIVERGED ";

/// Follows the marks of a member's files, while they are loaded up to the one to which it goes back.
#[derive(Debug)]
pub struct Retrace {
    target: Position,
    stamp: Option<Stamp>,
}

impl Retrace {
    /// Takes the text of a mark or a stamp. True if the data has reached the target with it.
    pub fn on_mark(&mut self, text: &[u8]) -> bool {
        match (parse(text), &mut self.stamp) {
            (Ok(Mark::Index(index)), Some(stamp)) => stamp.position.index = index,
            (Ok(Mark::Whole(new)), stamp) => *stamp = Some(new),
            (_, stamp) => *stamp = None,
        }
        (self.stamp.as_ref()).is_some_and(|stamp| stamp.position == self.target)
    }
}

/// Whether no write is known to follow the stamp's mark.
fn ends_with_mark(journal: &Journal, stamp: &Stamp) -> bool {
    let end = journal.data_end().min(journal.sealed());
    [stamp.position.index.to_string(), stamp.to_string()]
        .iter()
        .any(|text| {
            let mut mark = Vec::new();
            write_command(&mut mark, &mark_command(text));
            let len = mark.len() as u64;
            let from = end.checked_sub(len).filter(|from| *from >= journal.start());
            from.is_some_and(|from| journal.read(from, len).flatten().eq(mark))
        })
}

impl Group {
    /// As a leader: the error for a follower that cannot continue; `None` if it needs all data. `has_log`: we have complete files.
    pub(crate) fn send_back(&self, report: &Report, has_log: bool) -> Option<String> {
        let voter = &self.member.as_ref()?.voter;
        let is_earlier =
            report.group == voter.stamp()?.group && report.position.term < voter.term();
        let last = self
            .term_ends
            .last_up_to(report.position.term)
            .filter(|_| is_earlier)?;
        match voter.may_send_back() {
            true => Some(format!("{DIVERGED}{last}")),
            false => has_log.then(|| NOT_NOW.into()),
        }
    }

    /// As a follower: the leader has sent this text after [`DIVERGED`]. Returns the mark that we are going back to, if we are.
    pub(crate) fn on_sent_back(&mut self, text: &[u8], journal: &Journal) -> Option<Position> {
        let voter = &mut self.member.as_mut()?.voter;
        let stamp = voter.stamp()?;
        let target = self.term_ends.shared(stamp.position, parse(text).ok()?)?;
        if target == stamp.position && ends_with_mark(journal, stamp) {
            return None;
        }
        voter.prepare_going_back(target);
        Some(target)
    }

    /// Whether this member is to go back before it asks its leader for more.
    pub fn is_going_back(&self) -> bool {
        (self.member.as_ref()).is_some_and(|member| member.voter.back_to().is_some())
    }

    /// What the engine needs for that, once it may begin. The group must then stand still until it has ended.
    pub fn retrace(&self) -> Option<Retrace> {
        let voter = &self.member.as_ref()?.voter;
        // (A save that is under way may have a higher floor.)
        let target = voter
            .back_to()
            .filter(|_| voter.is_saved() && self.saving.is_none())?;
        let stamp = None;
        Some(Retrace { target, stamp })
    }

    /// The files cannot go back, and the data is as it was.
    pub fn give_up_going_back(&mut self) {
        if let Some(member) = &mut self.member {
            member.voter.give_up_going_back();
        }
        self.is_stirred = true;
    }
}

impl Replication {
    /// The data is that of the files up to the target. [`Replication::restored`] has to follow.
    pub fn went_back(&mut self, now: Now, journal: &mut Journal, retrace: Retrace) {
        self.synced = None;
        let (serving, following, cx) = &mut self.split(now, journal);
        if let Some(following) = following {
            following.discard_history(cx);
        }
        serving.disconnect_all(cx);
        serving.drop_backlog();
        cx.ids.renew();
        let group = &mut self.group;
        group.term_ends.go_back(retrace.target.term);
        (group.synced, group.is_stirred) = (Default::default(), true);
        let stamp = retrace.stamp.expect("it has reached the target");
        (group.member.as_mut().expect("it is a member").voter).on_went_back(stamp);
    }
}
