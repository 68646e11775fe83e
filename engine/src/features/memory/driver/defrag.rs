//! Defragmentation. Only the runtime knows the allocator's pages and the time that it takes, so it decides when, how
//! long and what; the engine knows who points to a block. Nothing that a client can read changes, except statistics.

use crate::engine::Engine;
use crate::face::DefragReport;
use crate::value::mover::Mover;

/// Looking at a block takes as long as copying this many bytes.
const BLOCK_BYTES: usize = 256;

impl Engine {
    /// Goes on with a pass over the data for about `blocks` blocks, and copies those for whose address `is_sparse` returns
    /// true. Returns true at the end of the pass; the next call begins another. What it has done is only added to `report`,
    /// so that a recording need not know the allocator's addresses.
    pub fn defragment(
        &mut self,
        blocks: usize,
        is_sparse: &dyn Fn(*const u8) -> bool,
        report: &mut DefragReport,
    ) -> bool {
        let state = &mut self.state;
        let (mut mover, mut steps) = (Mover::new(is_sparse), 0);
        let is_over = loop {
            let is_over = (state.keyspace.store).defrag_step(&mut self.defrag, &mut mover);
            steps += 1;
            let done = steps + (mover.hits + mover.misses) as usize + mover.bytes / BLOCK_BYTES;
            if is_over || done >= blocks {
                break is_over;
            }
        };
        report.blocks.0 += mover.hits;
        report.blocks.1 += mover.misses;
        report.keys.0 += core::mem::take(&mut self.defrag.key_hits);
        report.keys.1 += core::mem::take(&mut self.defrag.key_misses);
        is_over
    }

    /// Adds a report on defragmentation to the statistics.
    pub(crate) fn count_defrag(&mut self, report: DefragReport) {
        let stats = &mut self.state.stats.defrag;
        stats.hits += report.blocks.0;
        stats.misses += report.blocks.1;
        stats.key_hits += report.keys.0;
        stats.key_misses += report.keys.1;
        stats.total_us += report.elapsed_us;
        stats.running_percent = report.running_percent;
        stats.current_us = match report.running_percent {
            0 => 0,
            _ => stats.current_us + report.elapsed_us,
        };
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Config, ProtectedAction};
    use crate::testing::{engine_with, run};
    use alloc::collections::BTreeSet;
    use alloc::format;
    use core::cell::RefCell;

    fn filled() -> crate::Engine {
        let mut e = engine_with(Config {
            enable_debug_command: ProtectedAction::Yes,
            ..Config::default()
        });
        let script = "for i = 1, 600 do \
            redis.call('set', 'k' .. i, i % 3 == 0 and string.rep('x', 3 * i) or i, 'ex', 1000 + i) \
            redis.call('hset', 'h' .. i % 50, 'f' .. i, i) redis.call('sadd', 'i' .. i % 50, i) \
            redis.call('sadd', 's' .. i % 50, 'm' .. i) redis.call('zadd', 'z' .. i % 50, i, i) \
            redis.call('rpush', 'l' .. i % 50, i) end \
            for i = 1, 9000 do redis.call('hset', 'h', i, i) redis.call('sadd', 's', 'm' .. i) \
            redis.call('zadd', 'z', i, i) redis.call('rpush', 'l', string.rep('y', 40) .. i) end";
        assert_eq!(run(&mut e, &format!("EVAL \"{script}\" 0")), "$-1");
        run(&mut e, "HEXPIRE h1 500 FIELDS 1 f1");
        run(&mut e, "COPY z shared");
        run(&mut e, "MOVE k1 5");
        e
    }

    #[test]
    fn a_pass_changes_nothing_but_addresses() {
        let mut e = filled();
        let views = [
            "DEBUG DIGEST",
            "KEYS h*",
            "SSCAN s 0",
            "TTL k3",
            "MEMORY USAGE l",
        ];
        let before = (
            views.map(|view| run(&mut e, view)),
            e.state.keyspace.store.bytes(),
        );
        let (mut steps, mut report) = (0, Default::default());
        while !e.defragment(1, &|_| true, &mut report) {
            steps += 1;
        }
        e.invariants();
        let after = (
            views.map(|view| run(&mut e, view)),
            e.state.keyspace.store.bytes(),
        );
        assert_eq!(before, after);
        e.count_defrag(report);
        let stats = e.state.stats.defrag;
        assert!(
            steps > 100 && stats.key_hits == 600 + 250 + 5,
            "{steps} {stats:?}"
        );
    }

    /// The indexes hold the hashes' own memory, and must still do so afterwards.
    #[test]
    fn vectors_move_although_indexes_share_them() {
        const VECTOR_BYTES: usize = 4000;
        let mut e = engine_with(Config::default());
        for (name, kind) in [("a", "HNSW"), ("b", "FLAT")] {
            let schema =
                format!("SCHEMA v VECTOR {kind} 6 TYPE FLOAT32 DIM 1000 DISTANCE_METRIC L2");
            assert_eq!(run(&mut e, &format!("FT.CREATE {name} {schema}")), "+OK");
        }
        let vector = |n: usize| format!("{n:02}AA").repeat(VECTOR_BYTES / 4);
        for n in 0..70 {
            run(&mut e, &format!("HSET k{n} v {}", vector(n)));
        }
        let nearest = |e: &mut crate::Engine| {
            let query = format!(
                "\"*=>[KNN 3 @v $q]\" PARAMS 2 q {} NOCONTENT DIALECT 2",
                vector(7)
            );
            ["a", "b"].map(|name| run(e, &format!("FT.SEARCH {name} {query}")))
        };
        let before = nearest(&mut e);
        assert!(
            before.iter().all(|reply| reply.contains("k7")),
            "{before:?}"
        );
        for _ in 0..2 {
            let (store, mut pass) = (&mut e.state.keyspace.store, Default::default());
            let (bytes, mut mover) = (store.bytes(), super::Mover::new(&|_| true));
            while !store.defrag_step(&mut pass, &mut mover) {}
            assert_eq!((mover.bytes / VECTOR_BYTES / 70, store.bytes()), (1, bytes));
            e.invariants();
            assert_eq!(nearest(&mut e), before);
        }
    }

    #[test]
    fn only_blocks_in_sparse_pages_move() {
        let mut e = filled();
        let mut addresses = |moves: bool| {
            let seen = RefCell::new(alloc::vec::Vec::new());
            let note = |address: *const u8| {
                seen.borrow_mut().push(address.addr());
                moves
            };
            while !e.defragment(100, &note, &mut Default::default()) {}
            seen.into_inner()
        };
        let first = addresses(false);
        // Most blocks of the large values, too.
        assert!(BTreeSet::from_iter(&first).len() > 1800, "{}", first.len());
        assert_eq!(addresses(false), first);
        addresses(true);
        let same = addresses(false)
            .into_iter()
            .zip(&first)
            .filter(|(a, b)| a == *b);
        assert!(same.count() < first.len() / 10);
    }
}
