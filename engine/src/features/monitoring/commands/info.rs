//! INFO: the server's state as typed fields, with one function for each section. Metrics and crash reports show the same fields.
//!
//! Fields, order and formats are those of Redis 8. Our own fields and Valkey's are at the end of their sections. Fields
//! about what does not exist here (forks) are constant. <https://redis.io/commands/info/>
//!
//! Text that a user has chosen passes [`one_line`], or [`list_value`] within a record `name=value,…`.

use alloc::format;
use alloc::string::String;

use super::metrics;
use crate::client::{Scope, Session};
use crate::config::{Config, Supervised};
use crate::data::error::Outcome;
use crate::executor::describe::ClientFacts;
use crate::executor::server_state::{Conditions, Server, ServerState};
use crate::face::Now;
use crate::features::group::gate::is_on_sentinel_port;
use crate::features::memory::commands as memory;
use crate::features::memory::commands::{Accounts, compression};
use crate::features::memory::compression::is_in_use;
use crate::features::modules::commands as module;
use crate::features::monitoring::stream_stats::StreamStats;
use crate::features::sentinel::commands as sentinel;
use crate::resp::{list_value, one_line, unmarked, user_data};
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;

/// What the sections report from.
struct Report<'a> {
    now: Now,
    state: &'a ServerState,
    /// The client that runs INFO; it is not in `state.sessions.clients` while its command runs.
    asking: Option<&'a Session>,
}

type Section = fn(&Report<'_>, &mut Fields);

/// Whether a section is shown by default, only with `all` or `everything`, or only by its name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Always,
    WithAll,
    /// By default while compression is on, or has left values behind.
    IfCompressing,
    Never,
}

/// The sections in order: name in the request, title, when it is shown, function.
const SECTIONS: &[(&str, &str, Shown, Section)] = &[
    ("server", "Server", Shown::Always, server),
    ("tls", "TLS", Shown::Always, |s, out| {
        s.state.logs.certificates.info(s.now, out)
    }),
    ("clients", "Clients", Shown::Always, clients),
    ("memory", "Memory", Shown::Always, |s, out| {
        memory::info(&Accounts!(s.state), s.asking, s.now, out);
        let buffered = s.state.replication.stream_buffer().0;
        out.add("mem_replicas_repl_buffer", buffered);
    }),
    (
        "compression",
        "Compression",
        Shown::IfCompressing,
        |s, out| compression::info(&s.state.keyspace, &s.state.config, out),
    ),
    ("persistence", "Persistence", Shown::Always, persistence),
    ("threads", "Threads", Shown::Always, threads),
    ("stats", "Stats", Shown::Always, stats),
    ("hitratios", "Hitratios", Shown::Always, |s, out| {
        s.state.pool.hit_ratios.info(out)
    }),
    ("replication", "Replication", Shown::Always, replication),
    ("cpu", "CPU", Shown::Always, cpu),
    ("hotkeys", "Hotkeys", Shown::Always, hotkeys),
    ("modules", "Modules", Shown::Always, |_, out| {
        module::info(out)
    }),
    ("commandstats", "Commandstats", Shown::WithAll, commandstats),
    ("errorstats", "Errorstats", Shown::Always, errorstats),
    ("latencystats", "Latencystats", Shown::WithAll, latencystats),
    ("waitstats", "Waitstats", Shown::Never, waitstats),
    ("recording", "Recording", Shown::Never, recording),
    ("search", "Search", Shown::Never, |s, out| {
        reprise_search::info(&s.state.keyspace.store, out)
    }),
    ("cluster", "Cluster", Shown::Always, cluster),
    ("keyspace", "Keyspace", Shown::Always, keyspace),
    ("keysizes", "Keysizes", Shown::Always, keysizes),
    ("streams", "Streams", Shown::WithAll, streams),
    ("keytypes", "Keytypes", Shown::Never, keytypes),
    ("debug", "Debug", Shown::Never, debug),
    ("sentinel", "Sentinel", Shown::Always, |s, out| {
        sentinel::info(s.state.sentinel.as_deref(), s.now, out)
    }),
];

/// The sections of a sentinel; a data server has all others.
const OF_SENTINELS: &[&str] = &[
    "server",
    "tls",
    "clients",
    "stats",
    "cpu",
    "recording",
    "sentinel",
];

/// `INFO [section …]`.
pub(crate) fn info(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let asked = |name: &str| {
        args[1..]
            .iter()
            .any(|arg| arg.eq_ignore_ascii_case(name.as_bytes()))
    };
    let everything = asked("all") || asked("everything");
    let default = args.len() == 1 || asked("default");
    let report = Report {
        now: s.now,
        state: s.state,
        asking: Some(s.session),
    };
    let text = report.text(|name, shown| {
        asked(name)
            || match shown {
                Shown::Always => everything || default,
                Shown::WithAll => everything,
                Shown::IfCompressing => {
                    (everything || default)
                        && is_in_use(&report.state.config, &report.state.keyspace.store)
                }
                Shown::Never => false,
            }
    });
    let text = unmarked(text, false);
    match s.state.sentinel {
        None => s.session.out.verbatim(text.as_bytes()),
        // (Redis's sentinels reply with a bulk string, also in RESP3.)
        Some(_) => s.session.out.bulk(text.as_bytes()),
    }
    Ok(())
}

/// The state of a crashing server for the crash report: INFO, the clients and the current or last command.
pub(crate) fn crash_report(state: &ServerState, now: Now) -> String {
    let mut text = String::from("\n------ INFO OUTPUT ------\n");
    let report = Report {
        now,
        state,
        asking: None,
    };
    text += &report.text(|_, _| true);
    text += "\n------ CLIENT LIST OUTPUT ------\n";
    for session in state.sessions.clients.iter() {
        text += &ClientFacts!(state).describe(session, now);
        text.push('\n');
    }
    if let Some((id, conn, command)) = state.process.current {
        text += "\n------ CURRENT CLIENT INFO ------\n";
        text += &alloc::format!("id={id} conn={conn:?} cmd={command}\n");
    }
    crate::resp::unmarked(text, state.config.hide_user_data_from_log)
}

/// The metrics, in Prometheus's format.
pub(crate) fn render_metrics(state: &ServerState, now: Now) -> String {
    let (report, mut fields) = (
        Report {
            now,
            state,
            asking: None,
        },
        Fields::default(),
    );
    for (.., section) in report.sections() {
        section(&report, &mut fields);
    }
    if let Some(cluster) = &state.cluster {
        cluster.info(now, &mut fields);
    }
    // (Exporters read these from SLOWLOG and CONFIG, not from INFO.)
    let (length, last_id, micros) = state.logs.slow_log.latest();
    info_fields!(fields;
        "slowlog_length": length;
        "slowlog_last_id": last_id;
        "slowlog_last_seconds": metrics::scaled(&micros.into(), 1e6);
        "config_maxmemory": state.config.maxmemory;
        "config_io_threads": state.config.io_threads;
        "latest_fork_seconds": 0;
    );
    metrics::render(&fields, state.process.started.unix_ms() / 1000)
}

impl Report<'_> {
    /// The sections that this server has.
    fn sections(&self) -> impl Iterator<Item = (&'static str, &'static str, Shown, Section)> {
        (SECTIONS.iter().copied()).filter(|&(name, ..)| match self.state.sentinel {
            _ if name == "tls" && self.state.logs.certificates.server.is_none() => false,
            _ if name == "streams" && !self.state.config.stream_stats => false,
            Some(_) => OF_SENTINELS.contains(&name),
            None => name != "sentinel",
        })
    }

    /// The text of the wanted sections, in which users' data is marked for the log.
    fn text(&self, wanted: impl Fn(&str, Shown) -> bool) -> String {
        let (mut text, mut fields) = (String::with_capacity(1024), Fields::default());
        for (name, title, shown, section) in self.sections() {
            if wanted(name, shown) {
                fields.clear();
                section(self, &mut fields);
                let gap = if text.is_empty() { "" } else { "\r\n" };
                text.extend([gap, "# ", title, "\r\n"]);
                fields.write(&mut text).expect("a string takes all");
            }
        }
        text
    }
}

/// `TIME`. <https://redis.io/commands/time/>
pub(crate) fn time(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now_us = s.now.unix_us;
    let out = &mut s.session.out;
    out.array(2);
    out.bulk_int((now_us / 1_000_000) as i64);
    out.bulk_int((now_us % 1_000_000) as i64);
    Ok(())
}

fn server(s: &Report<'_>, out: &mut Fields) {
    let config = &s.state.config;
    let up_s = s
        .now
        .mono_us
        .saturating_sub(s.state.process.started.mono_us)
        / 1_000_000;
    let is_sentinel =
        config.sentinel_mode || s.asking.is_some_and(|it| is_on_sentinel_port(config, it));
    let mode = match (is_sentinel, config.cluster_enabled) {
        (true, _) => "sentinel",
        (false, true) => "cluster",
        (false, false) => "standalone",
    };
    let os = match &*config.os {
        "" if cfg!(target_os = "macos") => "Darwin",
        "" => "Linux",
        os => os,
    };
    info_fields!(out;
        "redis_version": crate::REDIS_VERSION;
        "redis_git_sha1": "00000000";
        "redis_git_dirty": 0;
        "redis_build_id": "0000000000000000";
        "redis_mode": mode;
        "os": one_line(os);
        "arch_bits": usize::BITS;
        "monotonic_clock": "POSIX clock_gettime";
        "multiplexing_api": "epoll";
        "atomicvar_api": "c11-builtin";
        "gcc_version": "0.0.0";
        "process_id": s.state.process.memory_report.process_id;
        "process_supervised": match config.supervised {
            Supervised::Upstart => "upstart",
            Supervised::Systemd => "systemd",
            _ => "no",
        };
        "run_id": core::str::from_utf8(&s.state.process.run_id).unwrap_or_default();
        "tcp_port": if config.port > 0 { config.port } else { config.tls_port };
        "server_time_usec": s.now.unix_us;
        "uptime_in_seconds": up_s;
        "uptime_in_days": up_s / 86_400;
        "hz": config.hz;
        "configured_hz": config.hz;
        "lru_clock": (s.now.unix_us / 1_000_000) & 0xFF_FFFF;
        "executable": one_line(&config.executable);
        "config_file": one_line(&config.config_file);
        "io_threads_active": s.state.process.threads_report.active;
        "reprise_version": env!("CARGO_PKG_VERSION");
        "server_mode": mode;
        "availability_zone": &config.availability_zone;
    );
    let listeners = [
        ("tcp", config.port, &config.bind.0),
        ("tls", config.tls_port, &config.bind.0),
    ];
    let mut n = 0;
    for (name, port, addresses) in listeners.into_iter().filter(|(_, port, _)| *port > 0) {
        let mut listener = info_fields!("name": name);
        for address in addresses {
            listener.add("bind", list_value(address));
        }
        listener.add("port", port);
        out.add_about("listener{}", n, listener);
        n += 1;
    }
    if !config.unixsocket.is_empty() {
        let path = list_value(&config.unixsocket);
        out.add_about("listener{}", n, info_fields!("name": "unix"; "bind": path));
    }
    if let Some(due_us) = s.state.pauses.shutdown_deadline_us {
        let left_ms = due_us.saturating_sub(s.now.mono_us) / 1000;
        out.add("shutdown_in_milliseconds", left_ms);
    }
}

fn clients(s: &Report<'_>, out: &mut Fields) {
    let census = s.state.sessions.census(s.asking, s.now);
    let watches = &s.state.keyspace.watches;
    let (reason, actions, paused_ms) = match s.state.pauses.pause {
        None => ("none", "none", 0),
        Some(pause) => {
            let actions = if pause.all { "all" } else { "write" };
            let left_ms = pause.until_ms.saturating_sub(s.now.mono_ms());
            ("client_pause", actions, left_ms)
        }
    };
    info_fields!(out;
        "connected_clients": (s.state.sessions.clients.len() + usize::from(s.state.sessions.primary.is_some()))
            .saturating_sub(census.replicas + census.members);
        "cluster_connections": s.state.cluster.as_ref().map_or(0, |c| c.connections());
        "maxclients": s.state.config.maxclients;
        "client_recent_max_input_buffer": census.largest_query;
        "client_recent_max_output_buffer": census.largest_output;
        "blocked_clients": census.blocked;
        "tracking_clients": s.state.keyspace.watches.tracking.clients();
        "pubsub_clients": census.subscribed;
        "watching_clients": watches.watchers();
        "clients_in_timeout_table": census.timed;
        "active_clients": census.active;
        "total_watched_keys": watches.len();
        "total_blocking_keys": watches.waits.keys();
        "total_blocking_keys_on_nokey": watches.waits.keys_of_groups();
        "paused_reason": reason;
        "paused_actions": actions;
        "paused_timeout_milliseconds": paused_ms;
    );
}

/// The value of a directive.
pub(crate) fn directive_value(config: &Config, name: &[u8]) -> String {
    let found = config.get(&[name]).pop();
    found.map_or_else(String::new, |(_, value)| {
        String::from_utf8_lossy(&value).into_owned()
    })
}

fn persistence(s: &Report<'_>, out: &mut Fields) {
    let info = s.state.persistence.info(s.now, s.state.keyspace.changes);
    let other_history = s.state.replication.loads_other_history();
    let copied = s.state.keyspace.store.copied_bytes();
    let (rdb_copied, aof_copied) = (
        s.state.stats.rdb_copied_bytes,
        s.state.stats.aof_copied_bytes,
    );
    info_fields!(out;
        "loading": info.loading || s.state.is(Conditions::LOADING) || other_history;
        "async_loading": s.state.replication.synchronises() && !other_history;
        "current_cow_peak": copied;
        "current_cow_size": copied;
        "current_cow_size_age": 0;
        "current_fork_perc": Value::Fixed(info.walked.percent(), 2);
        "current_save_keys_processed": info.walked.keys;
        "current_save_keys_total": info.walked.total;
        "rdb_changes_since_last_save": info.rdb_changes_since_last_save;
        "rdb_bgsave_in_progress": info.rdb_bgsave_in_progress;
        "rdb_last_save_time": info.rdb_last_save_time;
        "rdb_last_bgsave_status": Value::ok_or_err(info.rdb_last_bgsave_ok);
        "rdb_last_bgsave_time_sec": info.rdb_last_bgsave_time_sec;
        "rdb_current_bgsave_time_sec": info.rdb_current_bgsave_time_sec;
        "rdb_saves": info.rdb_saves;
        "rdb_saves_consecutive_failures": info.rdb_saves_consecutive_failures;
        "rdb_last_cow_size": rdb_copied;
        "rdb_last_load_keys_expired": info.rdb_last_load_keys_expired;
        "rdb_last_load_keys_loaded": info.rdb_last_load_keys_loaded;
    );
    let (set_aside_files, last_file) = s.state.persistence.set_aside_files();
    out.add("set_aside_files", set_aside_files);
    if let Some(name) = last_file {
        out.add("set_aside_last_file", name);
    }
    info_fields!(out;
        "backup_in_progress": s.state.persistence.backup_is_in_progress();
        "aof_enabled": info.aof_enabled;
        "aof_rewrite_in_progress": info.aof_rewrite_in_progress;
        "aof_rewrite_scheduled": info.aof_rewrite_scheduled;
        "aof_last_rewrite_time_sec": info.aof_last_rewrite_time_sec;
        "aof_current_rewrite_time_sec": info.aof_current_rewrite_time_sec;
        "aof_last_bgrewrite_status": Value::ok_or_err(info.aof_last_bgrewrite_ok);
        "aof_rewrites": info.aof_rewrites;
        "aof_rewrites_consecutive_failures": info.aof_rewrites_consecutive_failures;
        "aof_last_write_status": Value::ok_or_err(info.aof_last_write_ok);
        "aof_last_cow_size": aof_copied;
        "module_fork_in_progress": 0;
        "module_fork_last_cow_size": 0;
    );
    if let Some(aof) = &info.aof {
        info_fields!(out;
            "aof_current_size": aof.current_size;
            "aof_base_size": aof.base_size;
            "aof_pending_rewrite": 0;
            "aof_buffer_length": aof.buffer_length;
            "aof_pending_bio_fsync": aof.pending_fsync;
            "aof_delayed_fsync": aof.delayed_fsync;
        );
    }
    if let Some(loading) = &info.while_loading {
        info_fields!(out;
            "loading_start_time": loading.start_time;
            "loading_total_bytes": loading.total_bytes;
            "loading_rdb_used_mem": loading.rdb_used_mem;
            "loading_loaded_bytes": loading.loaded_bytes;
            "loading_loaded_perc": Value::Fixed(loading.loaded_perc, 2);
            "loading_eta_seconds": loading.eta_seconds;
        );
    }
}

/// Redis 8's section on I/O threads, with the recent CPU use of each.
fn threads(s: &Report<'_>, out: &mut Fields) {
    for (n, thread) in s.state.process.threads_report.threads.iter().enumerate() {
        let record = info_fields!(
            "clients": thread.clients;
            "reads": thread.reads;
            "writes": thread.writes;
            "load": Value::Fixed(f64::from(thread.load_permille) / 1000.0, 3);
        );
        out.add_about("io_thread_{}", n, record);
    }
}

fn stats(s: &Report<'_>, out: &mut Fields) {
    let stats = &s.state.stats;
    let sync = s.state.replication.stats();
    let kilobytes = |rate: usize| stats.rates[rate].mean() as f64 / 1024.0;
    info_fields!(out;
        "total_connections_received": stats.connections;
        "total_commands_processed": stats.processed;
        "instantaneous_ops_per_sec": stats.rates[0].mean();
        "total_net_input_bytes": stats.bytes_in;
        "total_net_output_bytes": stats.bytes_out;
        "total_net_repl_input_bytes": stats.replication_in;
        "total_net_repl_output_bytes": stats.replication_out;
        "instantaneous_input_kbps": Value::Fixed(kilobytes(1), 2);
        "instantaneous_output_kbps": Value::Fixed(kilobytes(2), 2);
        "instantaneous_input_repl_kbps": Value::Fixed(kilobytes(3), 2);
        "instantaneous_output_repl_kbps": Value::Fixed(kilobytes(4), 2);
        "rejected_connections": stats.rejected_connections;
        "sync_full": sync.sync_full;
        "sync_partial_ok": sync.sync_partial_ok;
        "sync_partial_err": sync.sync_partial_err;
    );
    let subscribed = |scope| s.state.sessions.channels.all(scope).len();
    info_fields!(out;
        "expired_subkeys": stats.expired_fields;
        "expired_subkeys_active": stats.fields_expired_in_background;
        "expired_keys": stats.expired;
        "expired_keys_active": stats.expired_in_background;
        "expired_stale_perc": Value::Fixed(0.0, 2);
        "expired_time_cap_reached_count": 0;
        "expire_cycle_cpu_milliseconds": 0;
        "evicted_keys": stats.evicted;
        "blessed_keys": (s.state.keyspace.store.databases().iter()).map(|db| db.blessed()).sum::<usize>();
        "evicted_clients": stats.evicted_clients;
        "evicted_scripts": stats.evicted_scripts;
        "total_eviction_exceeded_time": 0;
        "current_eviction_exceeded_time": 0;
        "keyspace_hits": stats.hits;
        "keyspace_misses": stats.misses;
        "pubsub_channels": subscribed(Scope::Channel);
        "pubsub_patterns": subscribed(Scope::Pattern);
        "pubsubshard_channels": subscribed(Scope::Shard);
        "latest_fork_usec": 0;
        // (Snapshots are what Redis forks for.)
        "total_forks": stats.snapshots;
        "migrate_cached_sockets": s.state.suspended.transfers.connections();
        "slave_expires_tracked_keys": s.state.own_keys.len();
        "active_defrag_hits": stats.defrag.hits;
        "active_defrag_misses": stats.defrag.misses;
        "active_defrag_key_hits": stats.defrag.key_hits;
        "active_defrag_key_misses": stats.defrag.key_misses;
        "total_active_defrag_time": stats.defrag.total_us / 1000;
        "current_active_defrag_time": stats.defrag.current_us / 1000;
        "tracking_total_keys": s.state.keyspace.watches.tracking.keys();
        "tracking_total_items": s.state.keyspace.watches.tracking.items();
        "tracking_total_prefixes": s.state.keyspace.watches.tracking.prefixes();
    );
    let slow = s.state.logs.slow_log.totals();
    let threaded = || s.state.process.threads_report.threads.iter().skip(1);
    info_fields!(out;
        "unexpected_error_replies": stats.unexpected_errors;
        "total_error_replies": stats.error_replies;
        "dump_payload_sanitizations": 0;
        "total_reads_processed": stats.reads;
        "total_writes_processed": stats.writes;
        "io_threaded_reads_processed": threaded().map(|thread| thread.reads).sum::<u64>();
        "io_threaded_writes_processed": threaded().map(|thread| thread.writes).sum::<u64>();
        "io_threaded_total_prefetch_batches": 0;
        "io_threaded_total_prefetch_entries": 0;
        "client_query_buffer_limit_disconnections": stats.query_buffer_kills;
        "client_output_buffer_limit_disconnections": stats.output_buffer_kills;
        "reply_buffer_shrinks": 0;
        "reply_buffer_expands": 0;
        "acl_access_denied_auth": stats.auth_failures;
        "acl_access_denied_cmd": stats.denied_commands;
        "acl_access_denied_key": stats.denied_keys;
        "acl_access_denied_channel": stats.denied_channels;
        "acl_access_denied_tls_cert": stats.denied_certificates;
        "acl_access_denied_db": stats.denied_databases;
        "eventloop_cycles": stats.turns.count;
        "eventloop_duration_sum": stats.turns.total_us;
        "eventloop_duration_cmd_sum": stats.turns.requests_us;
        "instantaneous_eventloop_cycles_per_sec": stats.turn_rate.mean();
        "instantaneous_eventloop_duration_usec": stats.turn_time.mean();
        "eventloop_cycles_with_clients_processing": stats.turns_with_reads;
        "total_client_processing_events": stats.reads;
        "avg_pipeline_length_sum": stats.processed;
        "avg_pipeline_length_cnt": stats.reads;
        "avg_pipeline_length": Value::Fixed(stats.processed as f64 / stats.reads.max(1) as f64, 2);
        "slowlog_commands_count": slow.count;
        "slowlog_commands_time_ms_max": Value::Fixed(slow.max as f64 / 1000.0, 2);
        "slowlog_commands_time_ms_sum": Value::Fixed(slow.sum as f64 / 1000.0, 2);
        "longest_turn_cpu_us": stats.longest_turn_cpu_us;
        "expired_fields": stats.expired_fields;
    );
    if s.state.config.cluster_compatibility_sample_ratio > 0 {
        out.add("cluster_incompatible_ops", stats.cluster_incompatible);
    }
}

/// The time of the event loop. That for the append-only file is 0, since the engine does not write files.
fn debug(s: &Report<'_>, out: &mut Fields) {
    let stats = &s.state.stats;
    info_fields!(out;
        "eventloop_duration_aof_sum": 0;
        "eventloop_duration_cron_sum": stats.turns.ticks_us;
        "eventloop_duration_max": stats.turns.longest_us;
        "eventloop_cmd_per_cycle_max": stats.most_commands;
    );
}

fn replication(s: &Report<'_>, out: &mut Fields) {
    s.state
        .replication
        .info(s.now, &s.state.keyspace.journal, out);
}

fn cpu(s: &Report<'_>, out: &mut Fields) {
    let report = &s.state.process.memory_report;
    let (engine_user, engine_sys) = s.state.process.threads_report.engine_cpu;
    info_fields!(out;
        "used_cpu_sys": Value::Fixed(report.cpu_sys, 6);
        "used_cpu_user": Value::Fixed(report.cpu_user, 6);
        "used_cpu_sys_children": Value::Fixed(0.0, 6);
        "used_cpu_user_children": Value::Fixed(0.0, 6);
        "used_cpu_sys_main_thread": Value::Fixed(engine_sys, 6);
        "used_cpu_user_main_thread": Value::Fixed(engine_user, 6);
        "used_active_time_main_thread": Value::Fixed(s.state.stats.turns.total_us as f64 / 1e6, 6);
    );
}

/// The state of HOTKEYS. Its own CPU time is 0, since counting is a part of each command's time.
fn hotkeys(s: &Report<'_>, out: &mut Fields) {
    let Some(session) = &s.state.logs.hotkeys else {
        return;
    };
    info_fields!(out;
        "hotkeys-tracking-active": session.is_active(s.now);
        "hotkeys-used-memory": session.bytes();
        "hotkeys-cmd-cpu-time": 0;
    );
}

fn commandstats(s: &Report<'_>, out: &mut Fields) {
    let all = s.state.index.all().iter().zip(&s.state.stats.commands);
    for (command, stats) in all {
        if stats.calls + stats.rejected + stats.failed > 0 {
            let record = info_fields!(
                "calls": stats.calls;
                "usec": stats.micros;
                "usec_per_call": Value::Fixed(stats.micros as f64 / stats.calls.max(1) as f64, 2);
                "rejected_calls": stats.rejected;
                "failed_calls": stats.failed;
            );
            out.add_about("cmdstat_{}", command.name, record);
        }
    }
}

fn latencystats(s: &Report<'_>, out: &mut Fields) {
    let percentiles = &s.state.config.latency_tracking_info_percentiles.0;
    let all = s.state.index.all().iter().zip(&s.state.stats.commands);
    for (command, stats) in all {
        let Some(times) = stats.times.as_ref().filter(|_| !percentiles.is_empty()) else {
            continue;
        };
        let mut record = Fields::default();
        for &percent in percentiles {
            let micros = times.percentile(percent) as f64;
            record.add_about("p{}", Value::Float(percent), Value::Fixed(micros, 3));
        }
        out.add_about("latency_percentiles_usec_{}", command.name, record);
    }
}

/// For how long each command has made other clients wait, at most.
fn waitstats(s: &Report<'_>, out: &mut Fields) {
    let all = s.state.index.all().iter().zip(&s.state.stats.commands);
    for (command, stats) in all.filter(|(_, stats)| stats.calls > 0) {
        out.add_about("longest_wait_usec_{}", command.name, stats.longest_us);
    }
}

fn recording(s: &Report<'_>, out: &mut Fields) {
    let (report, extent) = (&s.state.logs.recording, s.state.logs.recording_extent);
    let reach_us = match extent.since_us {
        0 => 0,
        since_us => s.now.unix_us.saturating_sub(since_us),
    };
    let status = match report.file.is_empty() {
        false => "recording",
        true => match (report.is_starting, report.error.is_empty()) {
            (true, true) => "starting",
            (true, false) => "paused",
            (false, true) => "off",
            (false, false) => "failed",
        },
    };
    info_fields!(out;
        "record_enabled": s.state.config.record;
        "record_running": !report.file.is_empty();
        "record_status": status;
        "record_file": one_line(&report.file);
        "record_last_error": one_line(&report.error);
        "record_oldest_time": extent.since_us / 1_000_000;
        "record_reach_seconds": reach_us / 1_000_000;
        "record_files": extent.files;
        "record_bytes": extent.bytes;
    );
}

fn errorstats(s: &Report<'_>, out: &mut Fields) {
    for (code, count) in &s.state.stats.errors {
        out.add_about(
            "errorstat_{}",
            user_data(code),
            info_fields!("count": *count),
        );
    }
}

fn cluster(s: &Report<'_>, out: &mut Fields) {
    out.add("cluster_enabled", s.state.config.cluster_enabled);
    if let Some(cluster) = &s.state.cluster {
        let status = Value::ok_or_err(!cluster.has_save_failed());
        out.add("cluster_config_save_status", status);
    }
}

fn keyspace(s: &Report<'_>, out: &mut Fields) {
    for (db, database) in s.state.keyspace.store.databases().iter().enumerate() {
        if !database.is_empty() {
            let record = info_fields!(
                "keys": database.len();
                "expires": database.expires();
                "avg_ttl": database.mean_ttl_ms(s.now.unix_ms());
                "subexpiry": database.timed_hashes() + database.timed_sets();
            );
            out.add_about("db{}", db, record);
        }
    }
}

fn keysizes(s: &Report<'_>, out: &mut Fields) {
    for (db, database) in s.state.keyspace.store.databases().iter().enumerate() {
        for (name, bins) in database.sizes().by_type() {
            let mut record = Fields::default();
            bins.for_each(|(least, keys)| record.add(human_power(least), keys));
            out.add(format!("db{db}_distrib_{name}"), record);
        }
    }
}

fn streams(s: &Report<'_>, out: &mut Fields) {
    let stats = s.state.keyspace.reader::<StreamStats>();
    for (db, name, bins) in stats.into_iter().flat_map(StreamStats::histograms) {
        let mut record = Fields::default();
        (bins.into_iter()).for_each(|(least, count)| record.add(human_power(least), count));
        out.add(format!("db{db}_stream_distrib_{name}"), record);
    }
}

/// The keys of each type, and the sum of their MEMORY USAGE.
fn keytypes(s: &Report<'_>, out: &mut Fields) {
    for (db, database) in s.state.keyspace.store.databases().iter().enumerate() {
        for (name, sum) in database.footprints_by_type() {
            let record = info_fields!("keys": sum.keys; "bytes": sum.bytes);
            out.add(format!("db{db}_type_{name}"), record);
        }
    }
}

/// A power of two, or 0, with a unit: `512`, `1K`.
fn human_power(n: u64) -> String {
    const UNITS: [&str; 5] = ["", "K", "M", "G", "T"];
    let unit = n.checked_ilog2().map_or(0, |power| power as usize / 10);
    let unit = unit.min(UNITS.len() - 1);
    format!("{}{}", n >> (10 * unit), UNITS[unit])
}
