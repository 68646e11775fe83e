//! An engine that is used as a cache, and a clock that its requests turn.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::face::{Input, Now};
use crate::features::memory::evict::MemoryUse;
use crate::random::Random;
use crate::resp::write_command;
use crate::testing::{after_ms, collect, conn, engine, run_at};

/// About the memory of one key.
pub(crate) const KEY_BYTES: u64 = 140;

/// This many keys are read at once.
const BATCH: usize = 10;

pub(crate) struct Cache {
    pub engine: Engine,
    /// Milliseconds since the start, and how many a batch takes.
    pub ms: u64,
    pub batch_ms: u64,
    /// Further arguments of SET.
    pub options: &'static str,
}

impl Cache {
    /// A cache for about `keys` keys.
    pub(crate) fn new(policy: &str, keys: u64) -> Cache {
        let limit = MemoryUse!(engine().state).used() + keys * KEY_BYTES;
        Cache::with_limit(policy, limit)
    }

    pub(crate) fn with_limit(policy: &str, limit: u64) -> Cache {
        let mut cache = Cache {
            engine: engine(),
            ms: 0,
            batch_ms: 20,
            options: "",
        };
        let setting = format!("CONFIG SET maxmemory-policy {policy} maxmemory {limit}");
        assert_eq!(cache.run(&setting), "+OK");
        cache
    }

    fn now(&self) -> Now {
        after_ms(self.ms)
    }

    pub(crate) fn run(&mut self, command: &str) -> String {
        let now = self.now();
        run_at(&mut self.engine, now, command)
    }

    pub(crate) fn wait(&mut self, ms: u64) {
        self.ms += ms;
        self.engine.handle(self.now(), Input::Tick);
    }

    /// Sends commands at once, and returns all replies.
    pub(crate) fn pipeline(&mut self, commands: impl Iterator<Item = String>) -> String {
        let (mut request, now) = (Vec::new(), self.now());
        for command in commands {
            let words = command.split_whitespace().map(str::as_bytes);
            write_command(&mut request, &Vec::from_iter(words));
        }
        let reads = [(conn(), &request[..])];
        let mut turn = self.engine.receive(&reads);
        while turn.step(now) {}
        drop(turn);
        collect(&mut self.engine, conn())
    }

    /// Reads keys, and sets those that are missing. Returns the hit ratio.
    pub(crate) fn read(&mut self, keys: impl IntoIterator<Item = u64>) -> f64 {
        let (keys, options, mut misses) = (Vec::from_iter(keys), self.options, 0);
        for batch in keys.chunks(BATCH) {
            let replies = self.pipeline(batch.iter().map(|key| format!("GET k{key:07}")));
            let lengths = replies.split(' ').filter(|word| word.starts_with('$'));
            let missed = batch.iter().zip(lengths).filter(|(_, len)| *len == "$-1");
            let sets = Vec::from_iter(
                missed.map(|(key, _)| format!("SET k{key:07} v{key:0100} {options}")),
            );
            misses += sets.len();
            let replies = self.pipeline(sets.into_iter());
            assert!(!replies.contains('-'), "{replies}");
            self.wait(self.batch_ms);
        }
        1.0 - misses as f64 / keys.len() as f64
    }

    /// How many of these keys are there.
    pub(crate) fn holds(&mut self, keys: impl Iterator<Item = u64>) -> usize {
        let replies = self.pipeline(keys.map(|key| format!("EXISTS k{key:07}")));
        replies.matches(":1").count()
    }

    /// A number of INFO.
    pub(crate) fn info(&mut self, field: &str) -> Option<f64> {
        let (info, start) = (self.run("INFO"), format!("{field}:"));
        let mut lines = info.split(' ');
        lines.find_map(|line| line.strip_prefix(&start)?.parse().ok())
    }
}

/// Keys below `universe`; each is about as popular as one over its number.
pub(crate) fn popular_keys(universe: u64, count: usize) -> Vec<u64> {
    let mut random = Random::new([1; 32], "popular keys");
    let mut draw = || {
        let unit = (random.word() >> 11) as f64 / (1u64 << 53) as f64;
        (10.0 * libm::pow(universe as f64 / 10.0 + 1.0, unit)) as u64 - 10
    };
    (0..count).map(|_| draw()).collect()
}
