//! Faults in words.

use super::Span;
use crate::bus_damage::Damage;
use crate::faults::{CLIENTS_BIT, Fault};
use std::fmt;

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words())?;
        self.lasts()
            .map_or(Ok(()), |us| write!(f, " for {}", Span(us)))
    }
}

impl Fault {
    /// What happens, without for how long.
    pub(super) fn words(&self) -> String {
        match *self {
            Fault::Crash {
                node, power, after, ..
            } => {
                let how = if power { "loses power" } else { "is killed" };
                let when = if after > 0 {
                    " in one of its next turns"
                } else {
                    ""
                };
                format!("n{node} {how}{when} and is down")
            }
            Fault::CrashAll { .. } => "all nodes lose power and are down".into(),
            Fault::Wipe { node, .. } => format!("n{node} loses its disk and is down"),
            Fault::Shutdown { node, .. } => format!("n{node} gets SIGTERM and is down"),
            Fault::Upgrade { node, .. } => format!("n{node} is upgraded and is down"),
            Fault::Pause { node, .. } => format!("n{node} is paused"),
            Fault::Slow { node, factor, .. } => format!("n{node} is {factor} times slower"),
            Fault::Split { mask, one_way, .. } => {
                let hosts = (0..=CLIENTS_BIT).filter(|host| mask >> host & 1 == 1);
                let name = |host| {
                    if host == CLIENTS_BIT {
                        "the clients".into()
                    } else {
                        format!("n{host}")
                    }
                };
                let side = hosts.map(name).collect::<Vec<String>>().join(", ");
                let between = if one_way { "from" } else { "between" };
                let and = if one_way { "to" } else { "and" };
                format!("nothing passes {between} {{{side}}} {and} the rest")
            }
            Fault::Clog { from, to, .. } => format!("nothing passes from n{from} to n{to}"),
            Fault::Throttle {
                from,
                to,
                bandwidth,
                ..
            } => {
                format!("{bandwidth} bytes a second pass from n{from} to n{to}")
            }
            Fault::Refuse { node, .. } => format!("n{node} refuses connections"),
            Fault::Garble {
                node,
                damage,
                packets,
                ..
            } => {
                let how = if damage == Damage::Evident {
                    "evidently"
                } else {
                    "anywhere"
                };
                format!("{packets} of 1000 packets to n{node} are damaged {how}")
            }
            Fault::Stranger { node, .. } => {
                format!("n{node} loses power, and a new node has its address")
            }
            Fault::Reset { .. } => "a connection is reset".into(),
            Fault::Stall { .. } => "a connection stalls".into(),
            Fault::Jump { node, by_us } => {
                let direction = if by_us < 0 { "back" } else { "ahead" };
                format!(
                    "the clock of n{node} jumps {} {direction}",
                    Span(by_us.unsigned_abs())
                )
            }
            Fault::Freeze { node, .. } => format!("the clock of n{node} stands still"),
            Fault::DiskFull { node, bytes, .. } => {
                format!("the disk of n{node} has only {bytes} bytes left")
            }
            Fault::BadReads { node, reads, .. } => {
                format!("n{node} restarts, and {reads} of 1000 reads fail")
            }
            Fault::DiskErrors {
                node,
                writes,
                syncs,
                ..
            } => {
                format!("{writes} of 1000 writes and {syncs} of 1000 syncs fail on n{node}")
            }
            Fault::Rot { node, sector, .. } => {
                let part = if sector { "sector" } else { "bit" };
                format!("a {part} of its files changes while n{node} is down")
            }
            Fault::SlowSync { node, mean_us, .. } => {
                format!("syncs on n{node} take about {}", Span(mean_us))
            }
            Fault::NoRoom { node, pattern, .. } => {
                let refused = pattern.count_ones();
                format!("n{node} finds no room in its memory {refused} times of 64")
            }
            Fault::Reload { node } => format!("n{node} gets SIGHUP"),
            Fault::Command { node, line } => format!("the operator sends {line} to n{node}"),
            Fault::Reshard { group, .. } => {
                format!("the operator orders the slot of {{g{group}}} to move")
            }
            Fault::Readdress { node, address, .. } => {
                format!(
                    "n{node} gets the address {} and is down",
                    crate::node::ip(address)
                )
            }
            Fault::Mistake { node, mistake } => {
                let what = match mistake {
                    crate::blunders::Mistake::TogglesLog => "toggles appendonly",
                    crate::blunders::Mistake::LeavesStaleFile => "copies in a file of this moment",
                };
                format!("from now on the operator {what} at each restart of n{node}")
            }
            Fault::Backup { node } => format!("the operator makes a backup of n{node}"),
            Fault::RollBack { node, .. } => {
                format!("n{node} gets its backup back, with nodes.conf, and is down")
            }
            Fault::Restore { node, .. } => format!("n{node} gets its backup back and is down"),
            Fault::Forget { node, other, .. } => {
                format!("the operator has n{node} forget n{other}")
            }
            Fault::Dismiss { node, .. } => {
                format!("the operator resets n{node} and leaves it alone")
            }
            Fault::Replicate { node, primary } => {
                format!("the operator tells n{node} to replicate n{primary}")
            }
            Fault::Promote { node } => format!("the operator promotes n{node}"),
            Fault::Isolate {
                node,
                inbound,
                outbound,
                ..
            } => match (inbound, outbound) {
                (true, true) => format!("n{node} is cut off from the other servers"),
                (true, false) => format!("n{node} hears no other server"),
                (false, _) => format!("no other server hears n{node}"),
            },
            Fault::Suspend { node, .. } => format!("the machine of n{node} is suspended"),
            Fault::LoseData { node, .. } => {
                format!("n{node} loses all files but group.conf and is down")
            }
            Fault::Aimed {
                moment,
                victim,
                blow,
                for_us,
                ..
            } => {
                let whom = if victim == 0 { "that" } else { "another" };
                let time = Span(for_us);
                format!("at the next {moment:?}: {blow:?} of {whom} node for {time}")
            }
            Fault::AtSync {
                moment,
                strikes_primary,
                blow,
                for_us,
            } => {
                let whom = if strikes_primary {
                    "primary"
                } else {
                    "replica"
                };
                let time = Span(for_us);
                format!(
                    "at the next {moment:?} of a full synchronisation: {blow:?} of the {whom} for {time}"
                )
            }
            Fault::Order { order, node } => {
                format!("the operator orders GROUP {} for n{node}", order.name())
            }
            Fault::Declare { node, restarts } => {
                let how = if restarts { "a restart" } else { "CONFIG SET" };
                format!("n{node} gets its group directive by {how}")
            }
        }
    }
}
