//! Members that come after the rest of their group has returned empty, and has begun a new one.
//!
//! Servers without files cannot know that they had a group, and N + 1 of them begin one. So such a group says in its name
//! that it began empty, and a replica with a group's data says how many members that has. If that is more than the new one
//! has, this may be what is left of it, and the replica's data the last copy. It is fetched if the new group has not been
//! written to, and else left alone. A replica that was sent away from a working group says nothing.

use super::leader::Source;
use super::message::{Member, Report};
use super::stamp::{Id, Position};
use super::{Group, Role};
use crate::actions::Outbox;
use crate::primary::ReplconfOptions;
use alloc::format;
use alloc::string::String;
use reprise_base::{Address, Now};

/// The first six digits in the name of a group that began without data.
const BEGAN_EMPTY: u64 = 0xe0e0e0;
const RANDOM_BITS: u32 = 40;

/// A latecomer asks each second. After so many microseconds it is taken to have stopped.
const FORGET_AFTER_US: u64 = 5_000_000;

const REFUSAL: &str = "ERR This group began empty, and the replica may have the last copy of an earlier one's data. \
                       GROUP JOIN on the replica gives that up";

/// The last replica that was turned away.
#[derive(Debug)]
pub struct Latecomer {
    source: Source,
    asked_us: u64,
    /// Its data is to become ours.
    is_wanted: bool,
}

/// A random name, changed to that of a group which begins without data.
pub fn name_of_empty_group(random: Id) -> Id {
    Id(BEGAN_EMPTY << RANDOM_BITS | random.0 >> (u64::BITS - RANDOM_BITS))
}

impl Latecomer {
    /// For the operator, while it keeps asking.
    pub fn problem(&self, now_us: u64) -> Option<String> {
        let Source { host, port, .. } = &self.source;
        (now_us < self.asked_us + FORGET_AFTER_US).then(|| {
            format!("{host}:{port} has the data of an earlier group, and is not synchronized")
        })
    }
}

impl Group {
    /// For a replica's handshake: how many members our group has, if they may all have lost the data that we have.
    pub fn size_to_claim(&self) -> Option<usize> {
        let stamp = self.me.stamp.as_ref();
        let stamp = stamp.filter(|_| !self.is_blank && !self.is_sent_away)?;
        Some(stamp.roster.members().len())
    }

    /// Refuses a replica with this report, if it is a latecomer.
    pub(super) fn check_latecomer(
        &mut self,
        now: Now,
        report: &Report,
        (options, peer): (&ReplconfOptions, &Address),
        out: &mut Outbox,
    ) -> Result<(), &'static str> {
        let (Report::Member(theirs), Some(stamp)) = (report, &self.me.stamp) else {
            return Ok(());
        };
        let Member {
            position, promise, ..
        } = *theirs;
        let is_late = stamp.group.0 >> RANDOM_BITS == BEGAN_EMPTY
            && promise.group != stamp.group
            && position != Position::default()
            && options.group_size > stamp.roster.members().len()
            && (!self.is_in_cluster || options.has_shard_data);
        if !is_late {
            return Ok(());
        }
        let (host, port) = options.address(peer);
        let is_wanted = self.is_unwritten();
        let earlier = self.latecomer.as_ref();
        if !is_wanted && earlier.is_none_or(|last| last.problem(now.mono_us).is_none()) {
            out.warning(format!(
                "Replica {host}:{port} is not synchronized: this replication group began empty, and that server may have \
                 the last copy of an earlier one's data. Promote it to keep that, or send it GROUP JOIN to give it up"
            ));
        }
        let source = Source {
            host,
            port,
            group: promise.group,
            position,
        };
        self.latecomer = Some(Latecomer {
            source,
            asked_us: now.mono_us,
            is_wanted,
        });
        Err(if is_wanted { super::NOT_NOW } else { REFUSAL })
    }

    /// Whether this process has begun its group, and that has nothing to lose yet.
    fn is_unwritten(&self) -> bool {
        matches!(&self.role, Role::Leader(leader) if leader.is_founder())
            && self.is_blank
            && !self.has_changes
    }

    /// The latecomer for whose data we give up our group, if any.
    pub(super) fn take_wanted_latecomer(&mut self) -> Option<Source> {
        let latecomer = self.latecomer.take_if(|latecomer| latecomer.is_wanted)?;
        self.is_unwritten().then_some(latecomer.source)
    }
}
