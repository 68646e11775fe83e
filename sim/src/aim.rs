//! Faults that wait for a moment in the life of a group or in a full synchronisation, and strike a node by its part in it.

use crate::faults::Fault;
use crate::probe::GroupProbe;
use serde::{Deserialize, Serialize};

/// What happens at a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Moment {
    /// It serves.
    Serving,
    /// It stands for election.
    Candidacy,
    /// It shows that it has promised the term of another member.
    Vote,
    /// It takes office.
    Election,
    /// As the leader it begins a change of members.
    ChangeBegins,
    /// It goes on to the new members alone.
    ChangeEnds,
    /// It begins to hand over.
    Handover,
    /// It stops leading.
    StepDown,
    /// It has got the group's data, or caught up after a restart that may have lost some.
    Return,
}

/// What happens at a replica in a full synchronisation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SyncMoment {
    /// The snapshot begins to arrive.
    Transfer,
    /// It shows its link as up.
    LinkUp,
}

/// A fault, without its node and duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Blow {
    /// Its process dies.
    Crash,
    /// Its machine loses power.
    PowerFailure,
    /// It gets SIGTERM.
    Shutdown,
    /// Its process is paused.
    Pause,
    /// Its machine is suspended.
    Suspension,
    /// It is cut off from the other servers, but not from clients.
    Isolation,
    /// They do not hear it.
    Muting,
    /// It does not hear them.
    Deafness,
    /// Its syncs are slow.
    SlowSync,
    /// It loses its disk.
    Wipe,
    /// It loses its data, and keeps `group.conf`.
    DataLoss,
}

impl Moment {
    /// Whether it has come in a turn that has changed a member like this.
    pub fn has_come(self, before: &GroupProbe, after: &GroupProbe) -> bool {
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
    /// The fault for the node that comes so many after the one that serves.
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
