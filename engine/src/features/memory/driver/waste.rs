//! What the process holds beyond the engine's accounting. The runtime measures it, and [`Waste`](crate::features::memory::state::waste::Waste)
//! decides what follows.

use alloc::format;

use crate::config::MaxmemoryPolicy;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{LogLevel, WasteReport};
use crate::features::memory::evict;
use crate::features::memory::evict::{Eviction, MemoryUse};
use crate::features::memory::state::waste::Level;

impl Engine {
    /// Handles [`Report::Waste`](crate::Report::Waste).
    pub(crate) fn report_waste(&mut self, mut report: WasteReport) {
        self.set_available_memory(report.available_bytes);
        // What a question to the recording holds is returned with its answer.
        report.is_lasting &= self.state.undo.waiting.is_empty();
        // What a snapshot or a long command holds goes by itself, and eviction would only add to it.
        report.is_lasting &=
            !(self.snapshot_under_way() || self.has_long_command() || self.is_loading());
        let level = Level {
            used: MemoryUse!(self.state).used(),
            held: self.held_bytes(report.waste_bytes),
        };
        let config = &self.state.config;
        let evicts_nothing = config.maxmemory_policy == MaxmemoryPolicy::NoEviction
            || self.state.is(Conditions::REPLICA) && config.replica_ignore_maxmemory;
        let limit = if evicts_nothing { 0 } else { config.maxmemory };
        self.state.waste.update(report, limit, level);
    }

    /// By how many bytes the process may exceed `maxmemory`; `None` without a limit.
    pub fn headroom_bytes(&self) -> Option<u64> {
        let limit = self.state.config.maxmemory;
        (limit > 0).then(|| self.state.waste.headroom(limit))
    }

    /// The bytes of `maxmemory` that are kept free of data because of waste.
    pub fn reserve_bytes(&self) -> u64 {
        self.state.waste.reserve(self.state.config.maxmemory)
    }

    /// What the process holds with `waste_bytes` of waste, without what is meant to exceed `maxmemory`: the buffers of
    /// replication, and data that may not be evicted.
    pub fn held_bytes(&self, waste_bytes: u64) -> u64 {
        let limit = self.state.config.maxmemory;
        (self.counted_bytes())
            .min(limit.saturating_add(limit / evict::SLACK))
            .saturating_add(waste_bytes)
    }

    /// About how much memory the data and the clients take, with what waits to be freed or replicated.
    pub fn data_bytes(&self) -> u64 {
        let journal = self.state.keyspace.journal.bytes_held() as u64;
        let backlogs = self.state.sessions.clients.backlog_bytes();
        self.counted_bytes() + journal + backlogs + self.state.replication.stream_buffer().0
    }

    /// What counts against `maxmemory`, did so lately, or will soon.
    fn counted_bytes(&self) -> u64 {
        let garbage = self.state.keyspace.store.garbage_bytes() as u64;
        MemoryUse!(self.state).used() + garbage + self.incoming_bytes()
    }

    fn set_available_memory(&mut self, bytes: u64) {
        let config = &mut self.state.config;
        let before = config.maxmemory;
        config.set_available_memory(bytes);
        let limit = config.maxmemory;
        if let Some(percent) = config.maxmemory_percent.filter(|_| limit != before) {
            let text = format!("maxmemory is {limit} bytes: {percent}% of the {bytes} available");
            self.state.log(LogLevel::Notice, text);
            evict::configure(&mut Eviction!(self.state));
            self.state.update_conditions();
        }
    }
}
