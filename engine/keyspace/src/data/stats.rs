//! Counters for INFO.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use super::histogram::Histogram;
use crate::face::TurnReport;
use crate::resp::{field_name_byte, is_plain_name};

/// Most error codes with a counter of their own, since scripts can invent any number of codes.
const MAX_ERROR_CODES: usize = 128;

/// The longest error code. An error whose first word is longer counts as `ERR`.
const MAX_CODE_LEN: usize = 30;

/// The counters of one command, for INFO's `commandstats` and `latencystats`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandStats {
    /// Times that the command was executed.
    pub calls: u64,
    /// Total execution time, in microseconds.
    pub micros: u64,
    /// The fraction of a microsecond in the total time, in nanoseconds. It comes from several commands sharing one
    /// measured step.
    pub nanos: u16,
    /// The longest time for which a call has made other clients wait, in microseconds.
    pub longest_us: u64,
    /// Calls by scripts whose time was estimated, not measured.
    pub guessed_calls: u64,
    /// The estimated time of these calls.
    pub guessed_micros: u64,
    /// The histogram of execution times, if `latency-tracking` was ever on.
    pub times: Option<Histogram>,
    /// Calls rejected before execution.
    pub rejected: u64,
    /// Calls that replied an error.
    pub failed: u64,
}

impl CommandStats {
    /// Counts the time of a call.
    #[inline]
    pub fn add_time(&mut self, micros: u64, latency_tracking: bool) {
        self.micros += micros;
        self.longest_us = self.longest_us.max(micros);
        if latency_tracking {
            self.times.get_or_insert_default().add(micros);
        }
    }
}

/// How often a kind of request found its key.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outcomes {
    /// How many found it.
    pub hits: u64,
    /// How many did not.
    pub misses: u64,
}

impl Outcomes {
    /// Counts a hit or a miss.
    pub fn count(&mut self, hit: bool) {
        *if hit {
            &mut self.hits
        } else {
            &mut self.misses
        } += 1;
    }
}

/// The requests of memcached's clients, for its `stats`.
#[derive(Clone, Debug, Default)]
pub struct ItemStats {
    /// Reads.
    pub get: Outcomes,
    /// Changes of the time to live.
    pub touch: Outcomes,
    /// Deletions.
    pub delete: Outcomes,
    /// Increments.
    pub incr: Outcomes,
    /// Decrements.
    pub decr: Outcomes,
    /// Writes that name a version.
    pub cas: Outcomes,
    /// Logins.
    pub auth: Outcomes,
    /// Writes that named another version than the item's.
    pub cas_mismatches: u64,
    /// Requests to store a value.
    pub sets: u64,
    /// Items that were stored.
    pub stored: u64,
    /// Meta commands.
    pub metas: u64,
    /// `flush_all`.
    pub flushes: u64,
    /// Writes refused for their size.
    pub store_too_large: u64,
    /// Writes refused for lack of memory.
    pub store_no_memory: u64,
}

/// What defragmentation has done.
#[derive(Clone, Copy, Debug, Default)]
pub struct DefragStats {
    /// Blocks that were moved, and others.
    pub hits: u64,
    /// How many did not.
    pub misses: u64,
    /// Keys of which something was moved, and others.
    pub key_hits: u64,
    /// Keys of which no block was moved.
    pub key_misses: u64,
    /// For how long all passes have run, and the present one.
    pub total_us: u64,
    /// How long the present run has taken.
    pub current_us: u64,
    /// The share of the thread that the present pass may take.
    pub running_percent: u32,
}

/// Counters since the server started, or since CONFIG RESETSTAT.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// By the command's number in the command table.
    pub commands: Vec<CommandStats>,
    /// Snapshots that were begun: for files, rewrites and replicas.
    pub snapshots: u64,
    /// Bytes that were copied on write for the last snapshot file or full synchronisation.
    pub rdb_copied_bytes: u64,
    /// Bytes that were copied on write for the last rewrite of the append-only file.
    pub aof_copied_bytes: u64,
    /// The requests of memcached's clients.
    pub items: ItemStats,
    /// What defragmentation has done.
    pub defrag: DefragStats,
    /// Error replies by code.
    pub errors: BTreeMap<Vec<u8>, u64>,
    /// All error replies.
    pub error_replies: u64,
    /// Errors of commands from our primary or from the append-only file: see `executor::propagated`.
    pub unexpected_errors: u64,
    /// Commands executed.
    pub processed: u64,
    /// The longest turn of the event loop, in microseconds of CPU time.
    pub longest_turn_cpu_us: u64,
    /// Durations of the event loop's turns.
    pub turns: TurnReport,
    /// The most commands executed in one turn.
    pub most_commands: u64,
    /// Accepted connections.
    pub connections: u64,
    /// Connections refused because of `maxclients`.
    pub rejected_connections: u64,
    /// Expired keys.
    pub expired: u64,
    /// Keys that expired in the background, not when a command came upon them.
    pub expired_in_background: u64,
    /// Expired hash fields.
    pub expired_fields: u64,
    /// Hash fields that expired in the background.
    pub fields_expired_in_background: u64,
    /// Evicted keys.
    pub evicted: u64,
    /// Reading lookups that found their key.
    pub hits: u64,
    /// Reading lookups that did not.
    pub misses: u64,
    /// Bytes received from clients.
    pub bytes_in: u64,
    /// Bytes sent to clients.
    pub bytes_out: u64,
    /// Bytes received from the primary.
    pub replication_in: u64,
    /// Bytes sent to replicas.
    pub replication_out: u64,
    /// The highest memory use of the data, in bytes.
    pub peak_bytes: u64,
    /// When the peak was, as a Unix time in seconds.
    pub peak_s: u64,
    /// Reads from connections.
    pub reads: u64,
    /// Turns of the event loop with such reads.
    pub turns_with_reads: u64,
    /// See `Engine::pipelines`.
    pub pipelines: u64,
    /// Writes to the network.
    pub writes: u64,
    /// Failed authentications.
    pub auth_failures: u64,
    /// ACL denials because of the command.
    pub denied_commands: u64,
    /// ACL denials because of a key.
    pub denied_keys: u64,
    /// ACL denials because of a channel.
    pub denied_channels: u64,
    /// Sampled commands that a cluster could not execute.
    pub cluster_incompatible: u64,
    /// Certificates of clients that name no enabled user.
    pub denied_certificates: u64,
    /// ACL denials because of a database.
    pub denied_databases: u64,
    /// By cluster slot: what requests have used (`cluster-slot-stats-enabled`). Empty until something is counted.
    pub slots: Vec<SlotUsage>,
    /// Clients disconnected because of their query buffer.
    pub query_buffer_kills: u64,
    /// EVAL scripts evicted from the script cache.
    pub evicted_scripts: u64,
    /// Clients disconnected because of `maxmemory-clients`.
    pub evicted_clients: u64,
    /// Clients disconnected because of their output buffer.
    pub output_buffer_kills: u64,
    /// Rates for INFO: commands, bytes from clients, bytes to clients, bytes from the primary, bytes to replicas.
    pub rates: [Rate; 5],
    /// Rate of turns.
    pub turn_rate: Rate,
    /// Microseconds spent in turns, per turn.
    pub turn_time: Rate,
}

/// What requests on the keys of a cluster slot have used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotUsage {
    /// Processor time in microseconds.
    pub cpu_us: u64,
    /// Bytes of requests.
    pub bytes_in: u64,
    /// Bytes of replies.
    pub bytes_out: u64,
}

/// A mean rate over the last 16 samples, taken about every 100 ms: INFO's `instantaneous_…`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rate {
    samples: [u64; 16],
    at: usize,
    last: Option<(u64, u64)>,
}

impl Rate {
    /// Adds a sample: the counter was `count` at `now_us`.
    pub fn sample(&mut self, now_us: u64, count: u64) {
        if let Some((then_us, before)) = self.last {
            let span = now_us.saturating_sub(then_us).max(1);
            self.samples[self.at] = count.saturating_sub(before).saturating_mul(1_000_000) / span;
            self.at = (self.at + 1) % self.samples.len();
        }
        self.last = Some((now_us, count));
    }

    /// The mean rate per second.
    pub fn mean(&self) -> u64 {
        self.samples.iter().sum::<u64>() / self.samples.len() as u64
    }
}

impl Stats {
    /// What requests have used of a cluster slot.
    pub fn of_slot(&mut self, slot: u16) -> &mut SlotUsage {
        let slots = usize::from(crate::value::slot::SLOTS);
        self.slots.resize(slots, SlotUsage::default());
        &mut self.slots[usize::from(slot)]
    }

    /// Counters for a table of `commands` commands.
    pub fn new(commands: usize) -> Stats {
        Stats {
            commands: vec![CommandStats::default(); commands],
            ..Stats::default()
        }
    }

    /// Counts an error reply by its first word, the code, as INFO can show it.
    pub fn error(&mut self, text: impl AsRef<[u8]>) {
        self.error_replies += 1;
        let text = text.as_ref();
        let end = text.iter().take(MAX_CODE_LEN + 1).position(|&b| b == b' ');
        let code = end.map(|end| &text[..end]);
        let code = code.filter(|code| is_plain_name(code)).unwrap_or(b"ERR");
        let mut shown = [0; MAX_CODE_LEN];
        for (to, from) in shown.iter_mut().zip(code) {
            *to = field_name_byte(*from);
        }
        let code = &shown[..code.len()];
        if let Some(n) = self.errors.get_mut(code) {
            *n += 1;
        } else if self.errors.len() < MAX_ERROR_CODES {
            self.errors.insert(code.to_vec(), 1);
        }
    }

    /// Resets all counters that CONFIG RESETSTAT resets.
    pub fn reset(&mut self) {
        *self = Stats::new(self.commands.len());
    }
}
