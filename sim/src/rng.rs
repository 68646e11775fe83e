//! One root seed, with a stream for each concern.
//!
//! Each concern (network, disk of node 2, workload, …) has a random stream of its own, so one more draw in one stream
//! does not change the others. The shrinker relies on this: a fault can be removed from a failing run while the rest of
//! the world stays the same.

use rand_xoshiro::rand_core::{Rng as _, SeedableRng};
use rand_xoshiro::{SplitMix64, Xoshiro256PlusPlus};

/// A stream of pseudo-random numbers: xoshiro256++, seeded through SplitMix64.
#[derive(Clone, Debug)]
pub struct Rng(Xoshiro256PlusPlus);

/// What a stream is for. A stream depends on this and the root seed, not on the order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concern {
    /// Latencies, splits, resets.
    Network,
    /// One node's disk: latencies and what a crash leaves behind.
    Disk(u16),
    /// The engine seed of a node.
    Engine(u16),
    /// One client's operations.
    Workload(u16),
    /// A client's choices at run time: the next node to try, back-off.
    Client(u16),
    /// Faults and their times.
    Faults,
    /// Settings of the world: sizes, policies, distributions.
    Settings,
    /// Execution times of commands.
    Cpu,
    /// Which replica follows which primary in a cluster.
    Layout,
    /// Which operations of a client are sent as scripts or as blocking commands.
    Manner(u16),
    /// Whether the world has an `acl_client`.
    HasAclClient,
    /// What the `acl_client` does.
    AclClient,
    /// Whether the world has a `script_debug_client`.
    HasScriptDebugClient,
    /// What the `script_debug_client` does.
    ScriptDebugClient,
    /// Requests of a world at full load.
    Load,
    /// The shape and settings of a group, or for how many replicas replies wait.
    Group,
    /// The shards, orders and faults of a world whose slots move.
    Resharding,
    /// Which nodes of a cluster are of an older version.
    Versions,
    /// What a world of a varied kind has beyond its base.
    Variety,
    /// What one application does.
    App(u16),
    /// A variation that has its own stream, by its number.
    Variation(u16),
    /// Which packets to a node are damaged, and where.
    BusDamage(u16),
    /// Whether and when the replicas are paused while Sentinels promote one.
    StalledPromotion,
    /// Whether and when the nodes of an older version are upgraded.
    Upgrade,
    /// Whether and when replicas of a cluster are reset.
    Resets,
    /// Whether and when nodes of a cluster get other addresses.
    Addresses,
    /// Whether and when Sentinels are told to fail over.
    OrderedFailovers,
    /// Whether a stranger comes to a cluster that is not of the varied kind.
    Strangers,
    /// Whether there are clients with random commands, and how fast they are.
    RandomCommands,
    /// Whether there are a publisher and subscribers.
    Messages,
    /// Volumes that are put back to an earlier state.
    Rollbacks,
    /// `SENTINEL RESET` and `SET`.
    SentinelOrders,
    /// A setting that operators tune, by its number.
    Tuning(u16),
    /// A variation that other kinds of worlds borrow from the varied ones, by its number.
    LentVariation(u16),
    /// A variation of worlds with a group, by its number.
    GroupVariation(u16),
    /// A setting that operators tune in worlds with a group, by its number.
    GroupTuning(u16),
    /// Which of its members stay away after the faults, and how.
    Absence,
    /// Whether there is a client that searches.
    Search,
    /// The members and faults of a group whose clients must notice nothing.
    CalmFailovers,
}

impl Concern {
    fn label(self) -> u64 {
        let (kind, index) = match self {
            Concern::Network => (1, 0),
            Concern::Disk(n) => (2, n),
            Concern::Engine(n) => (3, n),
            Concern::Workload(n) => (4, n),
            Concern::Client(n) => (5, n),
            Concern::Faults => (6, 0),
            Concern::Settings => (7, 0),
            Concern::Cpu => (8, 0),
            Concern::Layout => (9, 0),
            Concern::Manner(n) => (10, n),
            Concern::HasAclClient => (11, 0),
            Concern::AclClient => (12, 0),
            Concern::HasScriptDebugClient => (13, 0),
            Concern::ScriptDebugClient => (14, 0),
            Concern::Load => (15, 0),
            Concern::Group => (16, 0),
            Concern::Resharding => (17, 0),
            Concern::Versions => (18, 0),
            Concern::Variety => (20, 0),
            Concern::App(n) => (21, n),
            Concern::Variation(n) => (22, n),
            Concern::BusDamage(n) => (23, n),
            Concern::StalledPromotion => (24, 0),
            Concern::Upgrade => (25, 0),
            Concern::Resets => (26, 0),
            Concern::Addresses => (27, 0),
            Concern::OrderedFailovers => (28, 0),
            Concern::Strangers => (29, 0),
            Concern::RandomCommands => (30, 0),
            Concern::Messages => (31, 0),
            Concern::Rollbacks => (32, 0),
            Concern::SentinelOrders => (33, 0),
            Concern::Tuning(n) => (34, n),
            Concern::LentVariation(n) => (35, n),
            Concern::GroupVariation(n) => (36, n),
            Concern::GroupTuning(n) => (37, n),
            Concern::Absence => (38, 0),
            Concern::Search => (39, 0),
            Concern::CalmFailovers => (40, 0),
        };
        kind << 32 | u64::from(index)
    }
}

impl Rng {
    /// The stream of a concern.
    pub fn new(seed: u64, concern: Concern) -> Rng {
        let mixed = SplitMix64::seed_from_u64(seed).next_u64();
        Rng::from_state(mixed ^ concern.label().wrapping_mul(0xD6E8_FEB8_6659_FD93))
    }

    /// A stream from a plain number.
    pub fn from_state(seed: u64) -> Rng {
        Rng(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    /// The next 64 bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Uniform below `bound`; 0 when `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    /// Uniform in `low..=high`.
    pub fn range(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low) + 1)
    }

    /// Uniform in `low..=high`, signed.
    pub fn range_i64(&mut self, low: i64, high: i64) -> i64 {
        low + self.below((high - low) as u64 + 1) as i64
    }

    /// Log-uniform in `low..=high`: all orders of magnitude are equally likely. `low` ≥ 1.
    pub(crate) fn log_range(&mut self, low: u64, high: u64) -> u64 {
        let (l, h) = (libm::log(low as f64), libm::log(high as f64));
        (libm::exp(l + (h - l) * self.unit()) as u64).clamp(low, high)
    }

    /// Uniform in [0, 1).
    pub(crate) fn unit(&mut self) -> f64 {
        (self.next_u64() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// True with a probability of `per_mille` / 1000.
    pub fn chance(&mut self, per_mille: u64) -> bool {
        self.below(1000) < per_mille
    }

    /// Exponentially distributed with this mean, at most thirty times the mean.
    pub(crate) fn exponential(&mut self, mean: u64) -> u64 {
        if mean == 0 {
            return 0;
        }
        let draw = -libm::log(1.0 - self.unit()) * mean as f64;
        (draw as u64).min(mean.saturating_mul(30))
    }

    /// One element of a slice that is not empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }

    /// Shuffles in place.
    pub(crate) fn shuffle<T>(&mut self, items: &mut [T]) {
        for i in (1..items.len()).rev() {
            items.swap(i, self.below(i as u64 + 1) as usize);
        }
    }

    /// 32 bytes for the engine's seed.
    pub fn seed32(&mut self) -> [u8; 32] {
        let mut out = [0; 32];
        self.0.fill_bytes(&mut out);
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_of_concerns_are_independent() {
        let mut network = Rng::new(7, Concern::Network);
        let mut disk = Rng::new(7, Concern::Disk(0));
        let first: Vec<u64> = (0..4).map(|_| network.next_u64()).collect();
        assert_ne!(first, (0..4).map(|_| disk.next_u64()).collect::<Vec<_>>());
        let mut again = Rng::new(7, Concern::Network);
        Rng::new(7, Concern::Disk(0)).next_u64();
        assert_eq!(first, (0..4).map(|_| again.next_u64()).collect::<Vec<_>>());
        assert_ne!(first[0], Rng::new(8, Concern::Network).next_u64());
    }

    /// A seed must always stand for the same world, so that failures can be replayed.
    #[test]
    fn seeds_always_give_the_same_numbers() {
        for (seed, concern, expected) in [
            (
                0,
                Concern::Network,
                [0x704e_af52_5e1f_45c3, 0xdee3_88c7_b99a_615e],
            ),
            (
                7,
                Concern::Disk(3),
                [0x5b18_c3f9_cbc8_1e60, 0x1e18_97ae_5680_0616],
            ),
            (
                u64::MAX,
                Concern::Load,
                [0x2a9d_5bc4_d5a9_06c1, 0xb3a3_aef5_e1cf_7614],
            ),
        ] {
            let mut rng = Rng::new(seed, concern);
            let bytes = rng.clone().seed32();
            assert_eq!([rng.next_u64(), rng.next_u64()], expected);
            assert_eq!(bytes[..8], expected[0].to_le_bytes());
            assert_eq!(bytes[8..16], expected[1].to_le_bytes());
        }
    }

    #[test]
    fn draws_cover_their_ranges() {
        let mut rng = Rng::from_state(1);
        let mut seen = [false; 6];
        for _ in 0..200 {
            seen[rng.range(2, 5) as usize] = true;
            assert!((10..=1000).contains(&rng.log_range(10, 1000)));
            assert!((-3..=3).contains(&rng.range_i64(-3, 3)));
        }
        assert_eq!(seen, [false, false, true, true, true, true]);
        let mean = (0..10_000).map(|_| rng.exponential(1000)).sum::<u64>() / 10_000;
        assert!((900..1100).contains(&mean), "{mean}");
        assert_eq!(rng.below(0), 0);
    }
}
