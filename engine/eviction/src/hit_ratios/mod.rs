//! The estimate of the hit ratio with less or more memory.
//!
//! The store notes what happens to a sample of the keys, chosen by their hashes. A cache that gets only these keys, and has
//! the same share of the memory, misses about as often as a whole one. So one such miniature is simulated for each size
//! (`simulation`). The sample shrinks as far as the limits of memory and work (`budget`) demand.
//!
//! Whether a few hot keys are in the sample changes its hits greatly, but hardly its misses. So only misses are counted,
//! and set against the server's own hits and misses, which are exact (`counts`).
//!
//! The estimate only observes: nothing that the server does depends on it, and its memory does not count against
//! `maxmemory`.
//!
//! Source: Waldspurger et al., *Cache modeling and optimization using miniature simulations* (2017).

mod budget;
mod caches;
mod counts;
mod miniature;
mod queues;
mod sampling;
mod simulation;

use alloc::boxed::Box;
use alloc::vec::Vec;
use reprise_base::config::{DataConfig, MaxmemoryPolicy};
use reprise_base::face::Now;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;
use reprise_keyspace::data::stats::Stats;
use reprise_keyspace::store::{KeySample, Store, Use};

use caches::PERCENTS;
use counts::Counts;
use miniature::Order;
use queues::Queues;
use sampling::Sampling;
pub use simulation::Memory;
use simulation::{Rule, Simulation};

/// The estimate of the hit ratio with less or more memory; empty under `noeviction`.
#[derive(Debug, Default)]
pub struct HitRatios(Option<Box<Estimate>>);

#[derive(Debug)]
struct Estimate {
    rule: Rule,
    simulation: OfPolicy,
    counts: Counts,
    /// `maxmemory`, for which the counts hold.
    limit: u64,
    /// The memory in use.
    used: u64,
}

#[derive(Debug)]
enum OfPolicy {
    Adaptive(Box<Simulation<Queues>>),
    Sampling(Box<Simulation<Sampling>>),
}

fn rule(config: &DataConfig) -> Option<Rule> {
    use MaxmemoryPolicy::*;
    let (order, is_volatile) = match config.maxmemory_policy {
        NoEviction | AllkeysLrm | VolatileLrm => return None,
        AllkeysAdaptive => (Order::Adaptive, false),
        VolatileAdaptive => (Order::Adaptive, true),
        AllkeysLru => (Order::Lru, false),
        VolatileLru => (Order::Lru, true),
        AllkeysLfu => (Order::Lfu, false),
        VolatileLfu => (Order::Lfu, true),
        AllkeysRandom => (Order::Random, false),
        VolatileRandom => (Order::Random, true),
        VolatileTtl => (Order::Ttl, true),
    };
    Some(Rule { order, is_volatile })
}

impl HitRatios {
    /// Begins anew if the policy has changed, and begins the counts anew if `maxmemory` has.
    pub fn configure(&mut self, store: &mut Store, config: &DataConfig, stats: &Stats) {
        let rule = rule(config);
        if rule != self.0.as_ref().map(|estimate| estimate.rule) {
            self.0 = rule.map(|rule| Box::new(Estimate::new(rule, store, stats)));
            store.usage.events = Vec::new();
            store.usage.sample = rule.map_or(KeySample::default(), |_| KeySample::ALL);
        }
        if let Some(estimate) = &mut self.0
            && core::mem::replace(&mut estimate.limit, config.maxmemory) != config.maxmemory
        {
            self.reset_counts(store, stats);
        }
    }

    /// Simulates what the store has noted since the last step.
    pub fn step(
        &mut self,
        store: &mut Store,
        (config, stats): (&DataConfig, &Stats),
        memory: Memory,
        now: Now,
    ) {
        self.configure(store, config, stats);
        let Some(estimate) = &mut self.0 else {
            return;
        };
        let misses = match &mut estimate.simulation {
            OfPolicy::Adaptive(simulation) => simulation.step(store, (config, stats), memory, now),
            OfPolicy::Sampling(simulation) => simulation.step(store, (config, stats), memory, now),
        };
        estimate.counts.add(stats, misses, now);
        estimate.used = memory.used;
    }

    /// Begins the counts anew. The miniatures keep their keys.
    pub fn reset_counts(&mut self, store: &mut Store, stats: &Stats) {
        if let Some(estimate) = &mut self.0 {
            estimate.counts = Counts::new(stats);
            (store.usage.events).retain(|event| !matches!(event.kind, Use::Hit | Use::Miss));
        }
    }

    /// Checks the invariants of the simulation.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        match self.0.as_ref().map(|estimate| &estimate.simulation) {
            Some(OfPolicy::Adaptive(simulation)) => simulation.invariants(),
            Some(OfPolicy::Sampling(simulation)) => simulation.invariants(),
            None => {}
        }
    }

    /// Appends the fields of INFO's section `hitratios`: none until a key has been read.
    pub fn info(&self, out: &mut Fields) {
        let Some(estimate) = (self.0.as_ref()).filter(|estimate| estimate.counts.reads() > 0.0)
        else {
            return;
        };
        for (percent, ratio) in PERCENTS.iter().zip(estimate.counts.hit_ratios()) {
            out.add_about(
                "hit_ratio_at_{}pct_memory",
                *percent,
                Value::Fixed(ratio, 4),
            );
        }
        let extent = match &estimate.simulation {
            OfPolicy::Adaptive(simulation) => simulation.extent(),
            OfPolicy::Sampling(simulation) => simulation.extent(),
        };
        info_fields!(out;
            "hit_ratio_memory": if estimate.limit > 0 { estimate.limit } else { estimate.used };
            "hit_ratio_reads": Value::Fixed(estimate.counts.reads(), 0);
            "hit_ratio_sampled_keys": extent.keys;
            "hit_ratio_sample_rate": Value::Fixed(extent.rate, 6);
            "mem_hit_ratio_estimate": extent.bytes;
        );
    }
}

impl Estimate {
    fn new(rule: Rule, store: &Store, stats: &Stats) -> Estimate {
        Estimate {
            rule,
            simulation: match rule.order {
                Order::Adaptive => OfPolicy::Adaptive(Box::new(Simulation::new(rule, store))),
                _ => OfPolicy::Sampling(Box::new(Simulation::new(rule, store))),
            },
            counts: Counts::new(stats),
            limit: 0,
            used: 0,
        }
    }
}
