//! MEMORY, and the section `memory` of INFO.
//!
//! All figures are the engine's own accounting ([`Overview`]), except the process's resident set size and the system's
//! total memory, which the operating system reports. <https://redis.io/docs/latest/commands/memory-stats/>

pub(crate) mod compression;
pub(crate) mod scan;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;

use super::evict::FIXED_BYTES;
use super::state::eviction::Pool;
use super::state::waste::Waste;
use crate::client::Session;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::data::string::integer;
use crate::executor::server_state::{Process, Server};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::view::view;
use crate::face::{Effect, Now};
use crate::features::memory::evict::MemoryUse;
use crate::features::scripting::state::Scripts;
use crate::persistence::Persistence;
use crate::replication::Replication;
use crate::resp::Output;
use crate::script::Kind;
use crate::store::Footprint;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;

view! {
    /// All that holds memory, or keeps figures on it.
    pub(crate) struct Accounts {
        reads {
            cluster: Option<Box<Cluster>>,
            config: Config,
            keyspace: Keyspace,
            persistence: Persistence,
            pool: Pool,
            process: Process,
            replication: Replication,
            scripts: Scripts,
            sessions: Sessions,
            stats: Stats,
            waste: Waste,
        }
    }
}

/// Memory use by purpose, in bytes.
pub(crate) struct Overview {
    /// The total.
    pub used: u64,
    /// The highest total so far.
    pub peak: u64,
    /// When that was, as a Unix time in seconds.
    pub peak_s: u64,
    /// The total of an empty server.
    pub startup: u64,
    /// The part that counts towards `maxmemory`.
    pub counted: u64,
    /// Clients other than replicas.
    pub clients: u64,
    /// Replicas, including the part of the journal that is kept only for them.
    pub replicas: u64,
    /// The replication backlog: the part of the journal that is kept for replicas that reconnect.
    pub backlog: u64,
    /// The journal, from which replicas and the append-only file read.
    pub journal: u64,
    /// The part of the journal that is not written to the append-only file yet.
    pub aof_buffer: u64,
    /// Cached scripts.
    pub scripts: u64,
    /// Functions.
    pub functions: u64,
    /// Links of the cluster bus.
    pub links: u64,
    /// The tracking table of client-side caching.
    pub tracking: u64,
    /// Everything except the data.
    pub overhead: u64,
    /// Resident set size of the process.
    pub resident: u64,
    /// Number of keys.
    pub keys: u64,
}

impl Overview {
    /// The present figures. `asking`: the session that runs the command, which is not in the table of clients
    /// meanwhile.
    pub(crate) fn new(cx: &Accounts<'_>, asking: Option<&Session>, now: Now) -> Overview {
        let census = cx.sessions.census(asking, now);
        let clients = census.bytes;
        let counted = MemoryUse!(cx).used();
        let journal = cx.keyspace.journal.bytes_held() as u64;
        let scripts = cx.scripts;
        let cached = (scripts.cache.bytes() + scripts.cache.len() * 64) as u64;
        let functions =
            (scripts.libraries.code_bytes() + scripts.libraries.functions() * 96) as u64;
        let tracking = cx.keyspace.watches.tracking.memory() as u64;
        let links = (cx.cluster.as_ref()).map_or(0, |cluster| cluster.link_bytes()) as u64;
        let backlog = journal.min(cx.config.repl_backlog_size);
        let others =
            clients + census.replica_bytes + journal + cached + functions + tracking + links;
        let others = others + cx.pool.adaptive.bytes() as u64;
        let used = FIXED_BYTES + cx.keyspace.store.bytes() as u64 + others;
        let databases = cx.keyspace.store.databases();
        let tables = databases
            .iter()
            .map(|d| (d.table().bytes() + d.deadline_bytes()) as u64);
        let tables: u64 = tables.sum();
        let startup = cx.process.startup_bytes;
        let report = &cx.process.memory_report;
        Overview {
            used,
            peak: cx.stats.peak_bytes.max(used),
            peak_s: match used > cx.stats.peak_bytes {
                true => now.unix_us / 1_000_000,
                false => cx.stats.peak_s,
            },
            startup,
            counted,
            clients,
            replicas: match census.replicas {
                0 => 0,
                _ => census.replica_bytes + journal - backlog,
            },
            backlog,
            journal,
            aof_buffer: {
                let info = cx.persistence.info(cx.process.started, cx.keyspace.changes);
                info.aof.map_or(0, |aof| aof.buffer_length)
            },
            scripts: cached,
            functions,
            links,
            tracking,
            overhead: (FIXED_BYTES + others + tables).min(used),
            resident: match report.rss_bytes {
                0 => used,
                resident => resident,
            },
            keys: databases.iter().map(|d| d.len() as u64).sum(),
        }
    }

    /// Bytes used by the data.
    pub(crate) fn dataset(&self) -> u64 {
        self.used - self.overhead
    }

    /// The data's share of the memory allocated since the start, in percent.
    fn dataset_percentage(&self) -> f64 {
        let added = self.used.saturating_sub(self.startup);
        percentage(self.dataset(), added)
    }

    /// The present total in percent of the highest.
    fn peak_percentage(&self) -> f64 {
        percentage(self.used, self.peak)
    }

    /// Resident bytes per used byte.
    fn fragmentation(&self) -> f64 {
        self.resident as f64 / self.used.max(1) as f64
    }

    /// Resident bytes that are not used.
    fn fragmentation_bytes(&self) -> i64 {
        self.resident as i64 - self.used as i64
    }
}

fn percentage(part: u64, whole: u64) -> f64 {
    if whole == 0 {
        0.0
    } else {
        part as f64 * 100.0 / whole as f64
    }
}

/// `MEMORY USAGE key [SAMPLES count]`. Each value's size is known, so SAMPLES has no effect.
/// <https://redis.io/commands/memory-usage/>
pub(crate) fn usage(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    for pair in args[3..].chunks(2) {
        match pair {
            [word, count] if word.eq_ignore_ascii_case(b"samples") => {
                if integer(count)? < 0 {
                    return Err(CommandError::SYNTAX);
                }
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let key = d.key(args[2]);
    match d.lookup_no_stats(key) {
        None => d.out.null(),
        Some(place) => {
            let entry = d.keyspace.store.entry(d.db, place);
            d.out.int(Footprint::of(entry).bytes as i64);
        }
    }
    Ok(())
}

/// A value of MEMORY STATS.
enum Figure {
    Bytes(u64),
    Signed(i64),
    Ratio(f64),
}

impl Figure {
    fn write(&self, out: &mut Output) {
        match *self {
            Figure::Bytes(n) => out.int(n as i64),
            Figure::Signed(n) => out.int(n),
            Figure::Ratio(x) => out.double(x),
        }
    }
}

/// `MEMORY STATS`. <https://redis.io/commands/memory-stats/>
pub(crate) fn stats(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    use Figure::{Bytes, Ratio, Signed};
    let o = Overview::new(&Accounts!(s.state), Some(&*s.session), s.now);
    let databases: Vec<(usize, usize, usize)> =
        (s.state.keyspace.store.databases().iter().enumerate())
            .filter(|(_, database)| !database.is_empty())
            .map(|(n, d)| (n, d.table().bytes(), d.deadline_bytes()))
            .collect();
    let tables: usize = databases.iter().map(|(_, main, due)| main + due).sum();
    let scripts = &s.state.scripts;
    let machines = scripts.vm_memory(Kind::Eval) + scripts.vm_memory(Kind::Functions);
    let before = [
        ("peak.allocated", Bytes(o.peak)),
        ("total.allocated", Bytes(o.used)),
        ("startup.allocated", Bytes(o.startup)),
        ("replication.backlog", Bytes(o.backlog)),
        ("replica.fullsync.buffer", Bytes(0)),
        ("clients.slaves", Bytes(o.replicas)),
        ("clients.normal", Bytes(o.clients)),
        ("clients.normal.shared", Bytes(0)),
        ("clients.normal.unshared", Bytes(o.clients)),
        ("cluster.links", Bytes(o.links)),
        ("aof.buffer", Bytes(o.aof_buffer)),
        ("lua.caches", Bytes(o.scripts)),
        ("functions.caches", Bytes(o.functions)),
        ("script.VMs", Bytes(machines as u64)),
    ];
    let per_key = o.used.saturating_sub(o.startup).checked_div(o.keys);
    let after = [
        ("overhead.db.hashtable.lut", Bytes(tables as u64)),
        ("overhead.db.hashtable.rehashing", Bytes(0)),
        ("overhead.total", Bytes(o.overhead)),
        ("db.dict.rehashing.count", Bytes(0)),
        ("keys.count", Bytes(o.keys)),
        ("keys.bytes-per-key", Bytes(per_key.unwrap_or(0))),
        ("dataset.bytes", Bytes(o.dataset())),
        ("dataset.percentage", Ratio(o.dataset_percentage())),
        ("peak.percentage", Ratio(o.peak_percentage())),
        ("allocator.allocated", Bytes(o.used)),
        ("allocator.active", Bytes(o.resident)),
        ("allocator.resident", Bytes(o.resident)),
        ("allocator.muzzy", Bytes(0)),
        ("allocator-fragmentation.ratio", Ratio(o.fragmentation())),
        (
            "allocator-fragmentation.bytes",
            Signed(o.fragmentation_bytes()),
        ),
        ("allocator-rss.ratio", Ratio(1.0)),
        ("allocator-rss.bytes", Signed(0)),
        ("rss-overhead.ratio", Ratio(1.0)),
        ("rss-overhead.bytes", Signed(0)),
        ("fragmentation", Ratio(o.fragmentation())),
        ("fragmentation.bytes", Signed(o.fragmentation_bytes())),
    ];
    let out = &mut s.session.out;
    out.map(before.len() + databases.len() + after.len());
    let write = |out: &mut Output, figures: &[(&str, Figure)]| {
        for (name, figure) in figures {
            out.bulk(name.as_bytes());
            figure.write(out);
        }
    };
    write(out, &before);
    for (n, table, deadlines) in databases {
        out.bulk(format!("db.{n}").as_bytes());
        out.map(2);
        write(
            out,
            &[
                ("overhead.hashtable.main", Bytes(table as u64)),
                ("overhead.hashtable.expires", Bytes(deadlines as u64)),
            ],
        );
    }
    write(out, &after);
    Ok(())
}

/// With less used memory than this, in bytes, MEMORY DOCTOR only replies that there is too little data.
const MIN_DIAGNOSED: u64 = 5 << 20;

/// `MEMORY DOCTOR`. <https://redis.io/commands/memory-doctor/>
pub(crate) fn doctor(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let o = Overview::new(&Accounts!(s.state), Some(&*s.session), s.now);
    let replicas = s.state.replication.replica_count() as u64;
    let clients = (s.state.sessions.clients.len() as u64 + 1).saturating_sub(replicas);
    let mut text = String::new();
    if o.used < MIN_DIAGNOSED {
        text += "There is too little data here to say anything about its memory.";
    } else {
        let findings: [(bool, String); 6] = [
            (
                o.peak as f64 > o.used as f64 * 1.5,
                format!(
                    "Peak: at some time {} bytes were used, more than one and a half times what is used now ({}). What \
                     the allocator got then it may keep: fragmentation looks worse than it is, and will until the data \
                     has grown again.",
                    o.peak, o.used
                ),
            ),
            (
                o.fragmentation() > 1.4 && o.fragmentation_bytes() > 10 << 20,
                format!(
                    "Fragmentation: the process holds {:.2} bytes of memory for each byte used. activedefrag gives \
                     most of that back. If it stays so, a restart or a failover to a fresh replica does.",
                    o.fragmentation()
                ),
            ),
            (
                o.clients / clients.max(1) > 200 * 1024,
                String::from(
                    "Clients: their buffers take more than 200 KiB each on average. Look for clients that read slowly \
                     or ask for too much at once (CLIENT LIST, omem), and think of client-output-buffer-limit and \
                     maxmemory-clients.",
                ),
            ),
            (
                replicas > 0 && o.replicas / replicas > 10 << 20,
                String::from(
                    "Replicas: more than 10 MiB on average wait to be sent to each. They, or the network to them, may \
                     be too slow for what is written here.",
                ),
            ),
            (
                s.state.scripts.cache.len() > 1000,
                String::from(
                    "Scripts: more than a thousand are cached. Scripts that are made up for each call, with their \
                     arguments in the text, are never used again; pass arguments in KEYS and ARGV.",
                ),
            ),
            (
                o.tracking > 100 << 20,
                String::from(
                    "Tracking: what clients may have cached takes more than 100 MiB to remember. Think of \
                     tracking-table-max-keys, or of broadcasting by prefixes.",
                ),
            ),
        ];
        for (_, finding) in findings.iter().filter(|(found, _)| *found) {
            let _ = write!(text, " * {finding}\n\n");
        }
        text = if text.is_empty() {
            String::from("All is well with this server's memory.")
        } else {
            format!("What stands out in this server's memory:\n\n{text}")
        };
    }
    text.push('\n');
    s.session.out.verbatim(text.as_bytes());
    Ok(())
}

/// `MEMORY PURGE`: asks the runtime to return the allocator's unused memory to the system.
/// <https://redis.io/commands/memory-purge/>
pub(crate) fn purge(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.state.pending.outbox.push_back(Effect::Purge);
    s.session.out.ok();
    Ok(())
}

/// `MEMORY MALLOC-STATS`. <https://redis.io/commands/memory-malloc-stats/>
pub(crate) fn malloc_stats(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session
        .out
        .bulk(b"Stats not supported for the current allocator");
    Ok(())
}

/// `MEMORY HELP`. <https://redis.io/commands/memory-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "MEMORY", HELP);
    Ok(())
}

/// Formats a number of bytes with a unit: `1.50M`.
fn human_bytes(bytes: u64) -> String {
    let units = [(40, 'T'), (30, 'G'), (20, 'M'), (10, 'K')];
    for (shift, unit) in units {
        if bytes >= 1 << shift {
            return format!("{:.2}{unit}", bytes as f64 / (1u64 << shift) as f64);
        }
    }
    format!("{bytes}B")
}

/// The section `memory` of INFO.
pub(crate) fn info(cx: &Accounts<'_>, asking: Option<&Session>, now: Now, out: &mut Fields) {
    let o = Overview::new(cx, asking, now);
    let report = &cx.process.memory_report;
    info_fields!(out;
        "used_memory": o.used;
        "used_memory_human": human_bytes(o.used);
        "used_memory_rss": o.resident;
        "used_memory_rss_human": human_bytes(o.resident);
        "used_memory_peak": o.peak;
        "used_memory_peak_human": human_bytes(o.peak);
        "used_memory_peak_time": o.peak_s;
        "used_memory_peak_perc": format!("{:.2}%", o.peak_percentage());
        "used_memory_overhead": o.overhead;
        "used_memory_startup": o.startup;
        "used_memory_dataset": o.dataset();
        "used_memory_dataset_perc": format!("{:.2}%", o.dataset_percentage());
        "allocator_allocated": o.used;
        "allocator_active": o.resident;
        "allocator_resident": o.resident;
        "allocator_muzzy": 0;
        "total_system_memory": report.system_bytes;
        "total_system_memory_human": human_bytes(report.system_bytes);
    );
    let scripts = cx.scripts;
    let eval = scripts.vm_memory(Kind::Eval) as u64;
    let functions = scripts.vm_memory(Kind::Functions) as u64;
    info_fields!(out;
        "used_memory_lua": eval;
        "used_memory_vm_eval": eval;
        "used_memory_lua_human": human_bytes(eval);
        "used_memory_scripts_eval": o.scripts;
        "number_of_cached_scripts": scripts.cache.len();
        "number_of_functions": scripts.libraries.functions();
        "number_of_libraries": scripts.libraries.all().len();
        "used_memory_vm_functions": functions;
        "used_memory_vm_total": eval + functions;
        "used_memory_vm_total_human": human_bytes(eval + functions);
        "used_memory_functions": o.functions;
        "used_memory_scripts": o.scripts + o.functions;
        "used_memory_scripts_human": human_bytes(o.scripts + o.functions);
        "maxmemory": cx.config.maxmemory;
        "maxmemory_human": human_bytes(cx.config.maxmemory);
        "maxmemory_policy": crate::features::monitoring::commands::info::directive_value(cx.config, b"maxmemory-policy");
        "maxmemory_percent": cx.config.maxmemory_percent.unwrap_or(0);
        "maxmemory_reserve": cx.waste.reserve(cx.config.maxmemory);
        "total_available_memory": cx.config.available_memory;
        "mem_waste": cx.waste.report().map_or(0, |report| report.waste_bytes);
    );
    info_fields!(out;
        "allocator_frag_ratio": Value::Fixed(o.fragmentation(), 2);
        "allocator_frag_bytes": o.fragmentation_bytes();
        "allocator_rss_ratio": Value::Fixed(1.0, 2);
        "allocator_rss_bytes": 0;
        "rss_overhead_ratio": Value::Fixed(1.0, 2);
        "rss_overhead_bytes": 0;
        "mem_fragmentation_ratio": Value::Fixed(o.fragmentation(), 2);
        "mem_fragmentation_bytes": o.fragmentation_bytes();
        // (What counts for clients is their last weight, which may be more than they have now.)
        "mem_not_counted_for_evict": o.used.saturating_sub(o.counted);
        "mem_replication_backlog": o.backlog;
        "mem_total_replication_buffers": o.journal;
        "mem_replica_full_sync_buffer": cx.replication.stream_buffer().0;
        "mem_clients_slaves": o.replicas;
        "mem_clients_normal": o.clients;
        "mem_clients_normal_shared": 0;
        "mem_clients_normal_unshared": o.clients;
        "mem_cluster_links": o.links;
        "mem_aof_buffer": o.aof_buffer;
        "mem_eviction": cx.pool.adaptive.bytes();
        "mem_allocator": if report.allocator.is_empty() { "libc" } else { report.allocator };
        "mem_overhead_db_hashtable_rehashing": 0;
        "active_defrag_running": cx.stats.defrag.running_percent;
        "lazyfree_pending_objects": cx.keyspace.store.garbage();
        "lazyfreed_objects": cx.keyspace.store.freed();
    );
}

const HELP: &[&str] = &[
    "DOCTOR",
    "    Return memory problems reports.",
    "MALLOC-STATS",
    "    Return internal statistics report from the memory allocator.",
    "PURGE",
    "    Attempt to purge dirty pages for reclamation by the allocator.",
    "SCAN <cursor> [PREFIX <prefix>] [DELIMITER <delimiter>] [COUNT <count>] [LARGEST <count>] [WITHNAMES]",
    "    Walk over the keys as SCAN does, and return their number and memory by prefix.",
    "STATS",
    "    Return information about the memory usage of the server.",
    "USAGE <key> [SAMPLES <count>]",
    "    Return memory in bytes used by <key> and its value. Nested values are",
    "    sampled up to <count> times (default: 5, 0 means sample all).",
];
