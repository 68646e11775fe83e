//! `stats`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Display;

use super::call::{Call, Executor, Stop, reply};
use super::rights::Right;
use crate::config::{MaxmemoryPolicy, MemcachedProtocol};
use crate::data::stats::{ItemStats, Outcomes};
use crate::face::Now;
use crate::memcached;

impl Call<'_> {
    /// `stats` in the text protocol.
    pub(super) fn text_stats(&mut self, which: &[u8]) -> Result<(), Stop> {
        let Some(stats) = self.stats(which)? else {
            return self.refuse("ERROR");
        };
        for (name, value) in stats.iter() {
            reply(&mut self.session.out, &format!("STAT {name} {value}"));
        }
        self.answer(if which == b"reset" { "RESET" } else { "END" })
    }

    /// The values that `which` asks for; `None` if it is unknown.
    pub(super) fn stats(&mut self, which: &[u8]) -> Result<Option<Stats>, Stop> {
        let mut stats = Stats::default();
        if which == b"reset" {
            self.as_redis(&[b"config", b"resetstat"])?;
            return Ok(Some(stats));
        }
        self.admit(&[b"info"])?;
        match which {
            b"" => {
                stats.add_process(&self.executor, self.now);
                stats.add_commands(&self.executor);
            }
            b"settings" => {
                self.require(Right::Settings, b"*")?;
                stats.add_settings(&self.executor);
            }
            b"items" => stats.add_items(&self.executor),
            b"slabs" => stats.add_slabs(&self.executor),
            b"sizes" => stats.add("sizes_status", "disabled"),
            _ => return Ok(None),
        }
        Ok(Some(stats))
    }
}

/// Values with memcached's names.
#[derive(Default)]
pub(super) struct Stats(Vec<(String, String)>);

impl Stats {
    pub(super) fn iter(&self) -> impl Iterator<Item = &(String, String)> {
        self.0.iter()
    }

    fn add(&mut self, name: &str, value: impl Display) {
        self.0.push((name.into(), value.to_string()));
    }

    fn add_process(&mut self, executor: &Executor<'_>, now: Now) {
        let (process, stats) = (executor.process_facts(), executor.stats());
        let report = &process.memory_report;
        self.add("pid", report.process_id);
        self.add(
            "uptime",
            now.mono_us.saturating_sub(process.started.mono_us) / 1_000_000,
        );
        self.add("time", now.unix_ms() / 1000);
        self.add("version", memcached::VERSION);
        self.add("pointer_size", usize::BITS);
        self.add("rusage_user", format_args!("{:.6}", report.cpu_user));
        self.add("rusage_system", format_args!("{:.6}", report.cpu_sys));
        self.add("threads", process.threads_report.threads.len().max(1));
        self.add("max_connections", executor.config().maxclients);
        self.add("curr_connections", executor.sessions().clients.len());
        self.add("total_connections", stats.connections);
        self.add("rejected_connections", stats.rejected_connections);
        self.add("accepting_conns", 1);
        self.add("bytes_read", stats.bytes_in);
        self.add("bytes_written", stats.bytes_out);
        self.add("limit_maxbytes", executor.config().maxmemory);
        self.add("bytes", executor.keyspace().store.bytes());
        self.add("curr_items", executor.keyspace().store.database(0).len());
        self.add("evictions", stats.evicted);
        self.add("reclaimed", stats.expired);
        self.add("get_expired", stats.expired - stats.expired_in_background);
    }

    fn add_commands(&mut self, executor: &Executor<'_>) {
        let items = &executor.stats().items;
        self.add("total_items", items.stored);
        self.add("cmd_get", items.get.hits + items.get.misses);
        self.add("cmd_set", items.sets);
        self.add("cmd_flush", items.flushes);
        self.add("cmd_touch", items.touch.hits + items.touch.misses);
        self.add("cmd_meta", items.metas);
        for (name, outcomes) in outcomes(items) {
            self.add(&format!("{name}_hits"), outcomes.hits);
            self.add(&format!("{name}_misses"), outcomes.misses);
        }
        self.add("cas_badval", items.cas_mismatches);
        self.add("store_too_large", items.store_too_large);
        self.add("store_no_memory", items.store_no_memory);
        self.add("auth_cmds", items.auth.hits + items.auth.misses);
        self.add("auth_errors", items.auth.misses);
    }

    /// There are no slabs. Tools that go through the classes find all items in the first.
    fn add_items(&mut self, executor: &Executor<'_>) {
        let count = executor.keyspace().store.database(0).len();
        if count == 0 {
            return;
        }
        self.add("items:1:number", count);
        self.add("items:1:age", 0);
        self.add("items:1:mem_requested", executor.keyspace().store.bytes());
        self.add("items:1:evicted", executor.stats().evicted);
        self.add("items:1:evicted_time", 0);
        self.add(
            "items:1:outofmemory",
            executor.stats().items.store_no_memory,
        );
        self.add("items:1:reclaimed", executor.stats().expired);
    }

    /// The only slab class has chunks of the average size of an item.
    fn add_slabs(&mut self, executor: &Executor<'_>) {
        const PAGE_BYTES: usize = 1 << 20;
        let store = &executor.keyspace().store;
        let (count, bytes) = (store.database(0).len(), store.bytes());
        if count > 0 {
            let chunk = bytes.div_ceil(count).max(1);
            let total = count.max(executor.config().maxmemory as usize / chunk);
            self.add("1:chunk_size", chunk);
            self.add("1:chunks_per_page", (PAGE_BYTES / chunk).max(1));
            self.add("1:total_pages", bytes.div_ceil(PAGE_BYTES));
            self.add("1:total_chunks", total);
            self.add("1:used_chunks", count);
            self.add("1:free_chunks", total - count);
            let items = &executor.stats().items;
            self.add("1:cmd_set", items.sets);
            self.add("1:cas_badval", items.cas_mismatches);
            for (name, outcomes) in outcomes(items) {
                self.add(&format!("1:{name}_hits"), outcomes.hits);
            }
        }
        self.add("active_slabs", count.min(1));
        self.add("total_malloced", bytes);
    }

    fn add_settings(&mut self, executor: &Executor<'_>) {
        let config = executor.config();
        let yes = |is: bool| if is { "yes" } else { "no" };
        let socket = Some(&config.memcached_unixsocket[..]).filter(|path| !path.is_empty());
        let evicts = config.maxmemory_policy != MaxmemoryPolicy::NoEviction;
        self.add("maxbytes", config.maxmemory);
        self.add("maxconns", config.maxclients);
        let port = Some(config.memcached_port).filter(|port| *port != 0);
        self.add("tcpport", port.unwrap_or(config.memcached_tls_port));
        self.add("udpport", config.memcached_udp_port);
        self.add("domain_socket", socket.unwrap_or("NULL").escape_debug());
        self.add("evictions", if evicts { "on" } else { "off" });
        self.add("item_size_max", config.memcached_max_item_size);
        self.add("tcp_backlog", config.tcp_backlog);
        self.add("idle_timeout", config.timeout);
        self.add(
            "binding_protocol",
            match config.memcached_protocol {
                MemcachedProtocol::Auto => "auto-negotiate",
                other => other.word(),
            },
        );
        self.add("cas_enabled", "yes");
        self.add(
            "flush_enabled",
            yes(executor.commands().find(b"flushdb").is_some()),
        );
        self.add(
            "auth_enabled_ascii",
            yes(executor.acl().wants_authentication()),
        );
        self.add(
            "auth_enabled_sasl",
            yes(executor.acl().wants_authentication()),
        );
        self.add("dump_enabled", yes(config.memcached_dump));
        self.add("lru_crawler", "yes");
        self.add("ssl_enabled", yes(config.memcached_tls_port != 0));
        self.add("shutdown_command", yes(config.memcached_shutdown));
    }
}

fn outcomes(items: &ItemStats) -> [(&'static str, Outcomes); 6] {
    [
        ("get", items.get),
        ("delete", items.delete),
        ("incr", items.incr),
        ("decr", items.decr),
        ("cas", items.cas),
        ("touch", items.touch),
    ]
}
