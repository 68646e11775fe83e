//! `cluster-slot-stats-enabled`: what CLUSTER SLOT-STATS reports besides the number of keys.

use super::choices::must_be_one_of;
use super::setting::{Origin, Reason, Rule, Setting};
use alloc::vec::Vec;

/// `no`, `yes` for everything, or some of `cpu`, `net` and `mem` (as Redis 8.8).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotStatsEnabled {
    /// Processor time.
    pub cpu: bool,
    /// Bytes of requests and replies.
    pub net: bool,
    /// Memory of the keys.
    pub mem: bool,
}

impl SlotStatsEnabled {
    /// Whether requests have to be measured.
    pub(crate) fn measures(self) -> bool {
        self.cpu || self.net
    }
}

impl Setting for SlotStatsEnabled {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let must = || must_be_one_of(["no", "yes", "cpu", "net", "mem"].into_iter());
        let mut chosen = SlotStatsEnabled::default();
        if args.is_empty() {
            return Err(must());
        }
        for word in args {
            match word.to_ascii_lowercase().as_slice() {
                b"no" => {}
                b"yes" => (chosen.cpu, chosen.net, chosen.mem) = (true, true, true),
                b"cpu" => chosen.cpu = true,
                b"net" => chosen.net = true,
                b"mem" => chosen.mem = true,
                _ => return Err(must()),
            }
        }
        *self = chosen;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        let chosen = [(self.cpu, "cpu"), (self.net, "net"), (self.mem, "mem")];
        let words: Vec<&str> = chosen.iter().filter(|(on, _)| *on).map(|c| c.1).collect();
        match words.len() {
            0 => b"no".to_vec(),
            3 => b"yes".to_vec(),
            _ => words.join(" ").into_bytes(),
        }
    }
}
