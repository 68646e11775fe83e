//! The witnesses that a node of a cluster keeps for other shards: one [`Member`] without data for each group that calls.
//!
//! A witness speaks only when it is called, so it has no timers. Its record is in the node's own file, after a line
//! `shard` with the group's name. Dropping a witness is as safe as losing its disk: the next one has another name.

use super::member::Member;
use super::record::Record;
use super::stamp::{Id, Malformed};
use super::status::Status;
use super::voter::Voter;
use crate::actions::Outbox;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write;
use reprise_base::Now;
use reprise_config::Endpoint;

/// The most witnesses that a node keeps. Beyond that, the one that has not been called for the longest is dropped. A node is asked by about four shards.
const MAX_WITNESSES: usize = 64;

const SECTION: &str = "\nshard ";

/// The records of witnesses, each with its group.
pub(crate) type Records = Vec<(Id, Record)>;

/// The witnesses that this node keeps, by group, each with the time of its last call in monotonic microseconds.
#[derive(Debug, Default)]
pub(crate) struct Witnesses(BTreeMap<Id, (Member, u64)>);

impl Witnesses {
    /// The witnesses of a node that has started as this member, with these records.
    pub(crate) fn start(now: Now, host: &mut Member, records: Records) -> Witnesses {
        let mut witnesses = Witnesses::default();
        for (group, record) in records {
            witnesses.add(now, host, group, Some(record));
        }
        witnesses
    }

    fn add(&mut self, now: Now, host: &mut Member, group: Id, saved: Option<Record>) {
        let idlest = self.0.iter().min_by_key(|(_, (_, called_us))| *called_us);
        if let Some((&idlest, _)) = idlest.filter(|_| self.0.len() >= MAX_WITNESSES) {
            self.0.remove(&idlest);
        }
        let mut random = host.split_random();
        let voter = Voter::start(saved, None, true, Id(random.word()));
        let member = Member::new(now, voter, host.settings.of_witness(), host.local, random);
        self.0.insert(group, (member, now.mono_us));
    }

    /// A member of another shard has called this address of ours. Returns our status, once that is durable.
    ///
    /// # Errors
    /// The caller has no group.
    pub(crate) fn answer(
        &mut self,
        now: Now,
        host: &mut Member,
        (address, status): (&Endpoint, Status),
    ) -> Result<Option<Status>, &'static str> {
        let stamp = status.ballot.stamp.as_ref();
        let group = stamp.ok_or("ERR Only a group has witnesses")?.group;
        if !self.0.contains_key(&group) {
            self.add(now, host, group, None);
        }
        let (member, called_us) = self.0.get_mut(&group).expect("it was added");
        *called_us = now.mono_us;
        (member.settings, member.local.is_stuck) =
            (host.settings.of_witness(), host.local.is_stuck);
        member.peers.note_answer(address, Some(member.voter.name()));
        member.peers.expire(now.mono_us, member.settings.timeout_us);
        member.hear(now, None, status)?;
        member.update(now, &mut Outbox::default());
        Ok(member.next_status(now))
    }

    fn voters(&self) -> impl Iterator<Item = (Id, &Voter)> {
        (self.0.iter()).map(|(group, (member, _))| (*group, &member.voter))
    }

    pub(crate) fn are_saved(&self) -> bool {
        self.voters().all(|(_, voter)| voter.is_saved())
    }

    pub(crate) fn records(&self) -> Records {
        let records = self
            .voters()
            .map(|(id, voter)| (id, voter.record().clone()));
        records.collect()
    }

    /// Notes that this earlier result of [`Witnesses::records`] is durable.
    pub(crate) fn on_saved(&mut self, records: Records) {
        for (group, record) in records {
            if let Some((member, _)) = self.0.get_mut(&group) {
                member.voter.on_saved(record);
            }
        }
    }
}

/// The text of a member's file.
pub(crate) fn write_file(own: &Record, witnesses: &Records) -> String {
    let mut text = own.to_string();
    for (group, record) in witnesses {
        let _ = write!(text, "{SECTION}{group}\n{record}");
    }
    text
}

/// The member's own record in such a text, and those of witnesses that can be read.
pub(crate) fn read_file(text: &str) -> (Result<Record, Malformed>, Records) {
    let mut sections = text.split(SECTION);
    let own = sections.next().unwrap_or_default().parse();
    let witness = |section: &str| {
        let (group, record) = section.split_once('\n')?;
        Some((group.trim().parse().ok()?, record.parse().ok()?))
    };
    (own, sections.filter_map(witness).collect())
}
