//! Faults that wait for a moment in the life of a group or in a full synchronisation, and strike a node by its part in it.

use crate::faults::Fault;
use crate::probe::GroupProbe;
use serde::{Deserialize, Serialize};

/// What happens at a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Moment {
    /// The member serves.
    Serving,
    /// The member stands for election.
    Candidacy,
    /// The member shows that it has promised the term of another member.
    Vote,
    /// The member takes office.
    Election,
    /// As the leader it begins a change of members.
    ChangeBegins,
    /// The member goes on to the new members alone.
    ChangeEnds,
    /// The member begins to hand over.
    Handover,
    /// The member stops leading.
    StepDown,
    /// The member has got the group's data, or caught up after a restart that may have lost some.
    Return,
}

/// What happens at a replica in a full synchronisation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SyncMoment {
    /// The snapshot begins to arrive.
    Transfer,
    /// The replica shows its link as up.
    LinkUp,
}

/// A fault, without its node and duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Blow {
    /// The node's process dies.
    Crash,
    /// The node's machine loses power.
    PowerFailure,
    /// The node gets SIGTERM.
    Shutdown,
    /// The node's process is paused.
    Pause,
    /// The node's machine is suspended.
    Suspension,
    /// The node is cut off from the other servers, but not from clients.
    Isolation,
    /// The other servers do not hear the node.
    Muting,
    /// The node does not hear the other servers.
    Deafness,
    /// The node's syncs are slow.
    SlowSync,
    /// The node loses its disk.
    Wipe,
    /// The node loses its data, and keeps `group.conf`.
    DataLoss,
}

impl Moment {
    /// Whether it has come in a turn that has changed a member like this.
    pub(crate) fn has_come(self, before: &GroupProbe, after: &GroupProbe) -> bool {
        let rosters = (before.rosters.len(), after.rosters.len());
        let is_whole = |probe: &GroupProbe| probe.is_intact && probe.group.is_some();
        match self {
            Moment::Serving => after.serves,
            Moment::Candidacy => after.stands && !before.stands,
            Moment::Vote => after.vote > before.vote && after.vote[1] != after.name,
            Moment::Election => after.leads && !before.leads,
            Moment::ChangeBegins => {
                after.leads && rosters.0 == 1 && after.rosters != before.rosters
            }
            Moment::ChangeEnds => after.leads && rosters == (2, 1),
            Moment::Handover => after.is_handing_over && !before.is_handing_over,
            Moment::StepDown => before.leads && !after.leads,
            Moment::Return => is_whole(after) && !is_whole(before),
        }
    }
}

impl Blow {
    /// The fault for the node that comes `victim` places after the one that serves.
    pub fn after_leader(self, victim: u16, for_us: u64) -> Fault {
        Fault::Aimed {
            moment: Moment::Serving,
            victim,
            blow: self,
            delay_us: 0,
            for_us,
        }
    }

    /// The fault for a node.
    pub fn on(self, node: u16, for_us: u64) -> Fault {
        match self {
            Blow::Crash | Blow::PowerFailure => Fault::Crash {
                node,
                power: self == Blow::PowerFailure,
                after: 0,
                for_us,
            },
            Blow::Shutdown => Fault::Shutdown { node, for_us },
            Blow::Pause => Fault::Pause { node, for_us },
            Blow::Suspension => Fault::Suspend { node, for_us },
            Blow::Isolation | Blow::Muting | Blow::Deafness => Fault::Isolate {
                node,
                inbound: self != Blow::Muting,
                outbound: self != Blow::Deafness,
                for_us,
            },
            Blow::SlowSync => Fault::SlowSync {
                node,
                mean_us: for_us,
                for_us,
            },
            Blow::Wipe => Fault::Wipe { node, for_us },
            Blow::DataLoss => Fault::LoseData { node, for_us },
        }
    }
}
