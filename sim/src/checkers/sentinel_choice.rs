//! S5: a Sentinel promotes no replica with a worse priority, or else older data, than another one that it knows to work.
//!
//! The checker reads the replies to `INFO` as the Sentinel gets them. In doubt it takes a replica for unfit.

use super::{Invariant, Violation};
use crate::client::node_of_address;
use crate::network::EndRef;
use crate::resp::{self, Reply};
use crate::time::{Micros, SEC};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A Sentinel trusts a report, and a replica without a link, for at least five seconds.
const RECENT_S: u64 = 3;

/// What one process of a Sentinel knows of the servers.
#[derive(Debug, Default)]
pub(crate) struct SentinelChoice {
    /// For each connection that has brought something: its server, and what is not parsed yet.
    connections: BTreeMap<EndRef, (u16, Vec<u8>)>,
    /// For each server: its last two reports, the latest first.
    reports: BTreeMap<u16, [Report; 2]>,
    down: BTreeSet<u16>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Report {
    at: Micros,
    /// `None` unless it is a replica.
    merit: Option<Merit>,
    has_recent_link: bool,
}

/// A replica's priority and offset. The greater one is to be promoted.
type Merit = (Reverse<i64>, u64);

impl SentinelChoice {
    /// Notes that the Sentinel has read these bytes from a server.
    pub(crate) fn on_read(&mut self, server: u16, at: Micros, end: EndRef, bytes: &[u8]) {
        let (_, unparsed) = self.connections.entry(end).or_insert((server, Vec::new()));
        unparsed.extend_from_slice(bytes);
        while let Ok(Some((reply, length))) = resp::parse(unparsed) {
            unparsed.drain(..length);
            if let Reply::Bulk(info) = reply {
                let [latest, earlier] = self.reports.entry(server).or_default();
                *earlier = std::mem::replace(latest, Report::of(&info, at));
            }
        }
    }

    /// Checks a line of its log. `is_open`: whether it still has a connection.
    pub(crate) fn on_log(
        &mut self,
        node: u16,
        at: Micros,
        line: &str,
        is_open: impl Fn(EndRef) -> bool,
    ) -> Option<Violation> {
        let server = |address: &str| node_of_address(address.as_bytes());
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["+sdown", "slave", address, ..] => self.down.extend(server(address)),
            ["-sdown", "slave", address, ..] => {
                self.down.retain(|down| Some(*down) != server(address))
            }
            // The Sentinel forgets what it knew of the old primary's replicas.
            ["+switch-master", ..] => self.reports.clear(),
            ["+selected-slave", "slave", address, .., host, port] => {
                let (chosen, primary) = (server(address)?, server(&format!("{host}:{port}"))?);
                let merit = self
                    .reports
                    .get(&chosen)?
                    .iter()
                    .map(|report| report.merit)
                    .max()??;
                let others = self.reports.keys().filter(|other| **other != primary);
                let mut fit = others
                    .filter_map(|other| Some((other, self.merit_if_fit(*other, at, &is_open)?)));
                let (better, (Reverse(its_priority), its_offset)) =
                    fit.find(|(_, other)| *other > merit)?;
                let (Reverse(priority), offset) = merit;
                let text = format!(
                    "n{node} promotes n{chosen} with priority {priority} at offset {offset}, although n{better} has told it of {its_priority} and {its_offset}"
                );
                return Some(Violation::new(Invariant::SentinelChoice, at, text));
            }
            _ => {}
        }
        None
    }

    /// The merit of a replica that could have been chosen in this turn, whichever of its reports was the last then.
    fn merit_if_fit(
        &self,
        server: u16,
        now: Micros,
        is_open: impl Fn(EndRef) -> bool,
    ) -> Option<Merit> {
        // One is for commands, the other for hello messages.
        let open =
            (self.connections.iter()).filter(|(end, (peer, _))| *peer == server && is_open(**end));
        if open.count() < 2 || self.down.contains(&server) {
            return None;
        }
        let reports = self.reports.get(&server)?;
        let possible = &reports[..1 + usize::from(reports[0].at == now)];
        let merit = |report: &Report| {
            report
                .merit
                .filter(|_| report.has_recent_link && report.at + RECENT_S * SEC > now)
        };
        possible.iter().map(merit).min()?
    }
}

impl Report {
    fn of(info: &[u8], at: Micros) -> Report {
        let number = |name: &str| {
            let start = memchr::memmem::find(info, name.as_bytes())? + name.len();
            let digits = info[start..].split(|byte| *byte == b'\r').next()?;
            std::str::from_utf8(digits).ok()?.parse::<i64>().ok()
        };
        let down_s = number("master_link_down_since_seconds:").unwrap_or(0);
        let priority = Reverse(number("slave_priority:").unwrap_or(100));
        Report {
            at,
            merit: number("slave_repl_offset:").map(|offset| (priority, offset.unsigned_abs())),
            has_recent_link: u64::try_from(down_s).is_ok_and(|s| s <= RECENT_S),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::ConnRef;

    /// Whether n1, at offset 50, may be chosen at a time after n2 has said this at the first second.
    fn may_choose(info: &str, event: &str, at_s: u64, is_open: bool) -> bool {
        let mut choice = SentinelChoice::default();
        let bulk = |info: &str| format!("${}\r\n{info}\r\n", info.len());
        let reads = [
            (1, bulk("slave_repl_offset:50")),
            (2, bulk(info)),
            (2, ":1\r\n".into()),
        ];
        for (index, (server, bytes)) in (0..).zip(reads) {
            let end = EndRef {
                conn: ConnRef::for_test(index),
                side: 0,
            };
            for piece in bytes.as_bytes().chunks(7) {
                choice.on_read(server, SEC, end, piece);
            }
        }
        choice.on_log(4, SEC, event, |_| true);
        let line = "+selected-slave slave 10.0.0.2:6379 10.0.0.2 6379 @ mymaster 10.0.0.1 6379";
        choice.on_log(4, at_s * SEC, line, |_| is_open).is_none()
    }

    #[test]
    fn the_priority_comes_before_the_data() {
        let info =
            |offset, priority| format!("slave_repl_offset:{offset}\r\nslave_priority:{priority}");
        assert!(may_choose(&info(60, 200), "", 2, true));
        assert!(!may_choose(&info(40, 50), "", 2, true));
    }

    #[test]
    fn newer_data_counts_only_on_a_replica_that_surely_works() {
        let newer = "slave_repl_offset:60";
        assert!(!may_choose(newer, "", 2, true));
        assert!(may_choose("slave_repl_offset:50", "", 2, true));
        assert!(may_choose(newer, "", 9, true));
        assert!(may_choose(newer, "", 2, false));
        assert!(may_choose(newer, "+sdown slave 10.0.0.3:6379", 2, true));
        assert!(may_choose(
            "slave_repl_offset:60\r\nmaster_link_down_since_seconds:20",
            "",
            2,
            true
        ));
    }
}
