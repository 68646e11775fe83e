//! Requests that concern the server: authentication, `flush_all`, `cache_memlimit`, `stats`.

use alloc::format;
use alloc::string::String;
use core::fmt::{Display, Write as _};

use super::{Call, Command, Stop};
use crate::client::Session;
use crate::config::MaxmemoryPolicy;
use crate::data::item;
use crate::exec::execute;
use crate::exec::parts::{Parts, condition};
use crate::face::Now;
use crate::memcached::{self, Mode, Request};

/// The least `cache_memlimit`, as in memcached.
const LIMIT_MIN_MB: u32 = 8;

impl Call<'_> {
    /// Before anything else a client has to `set` any key to a user's name, a space and the password.
    pub(super) fn authenticate(&mut self, request: &Request<'_>, block: &[u8]) -> Result<(), Stop> {
        let Request::Store {
            mode: Mode::Set, ..
        } = request
        else {
            return self.refuse("CLIENT_ERROR unauthenticated");
        };
        let login = block.strip_suffix(b"\r\n").unwrap_or_default();
        let Some(space) = memchr::memchr(b' ', login) else {
            return self.refuse("CLIENT_ERROR bad authentication token format");
        };
        let start = self.session.out.position();
        let outcome = self.as_redis(&[b"auth", &login[..space], &login[space + 1..]]);
        if outcome == Err(Stop::Later) {
            return outcome;
        }
        self.session.out.truncate(start);
        self.parts.stats.items.auth.count(outcome.is_ok());
        match outcome {
            Ok(()) => self.answer("STORED"),
            Err(_) => self.refuse("CLIENT_ERROR authentication failure"),
        }
    }

    /// `flush_all`: empties the database, at once or at a time.
    pub(super) fn flush(&mut self, time: i32) -> Result<(), Stop> {
        if self.parts.index.find(b"flushdb").is_none() {
            return self.refuse("CLIENT_ERROR flush_all not allowed");
        }
        let later = item::deadline(self.now, time).filter(|at| *at > self.now.unix_ms());
        match later {
            Some(_) => _ = self.admit(&[b"flushdb"])?,
            None => self.as_redis(&[b"flushdb", b"async"])?,
        }
        self.parts.memcached.flush_at_ms = later;
        self.parts.stats.items.flushes += 1;
        self.answer("OK")
    }

    /// `cache_memlimit`.
    pub(super) fn limit_memory(&mut self, megabytes: u32) -> Result<(), Stop> {
        if megabytes < LIMIT_MIN_MB {
            return self.refuse("MEMLIMIT_TOO_SMALL cannot set maxbytes to less than 8m");
        }
        let limit = format!("{megabytes}mb");
        self.as_redis(&[b"config", b"set", b"maxmemory", limit.as_bytes()])?;
        self.answer("OK")
    }

    /// `stats`.
    pub(super) fn stats(&mut self, which: &[u8]) -> Result<(), Stop> {
        if which == b"reset" {
            self.as_redis(&[b"config", b"resetstat"])?;
            return self.answer("RESET");
        }
        self.admit(&[b"info"])?;
        let mut lines = Lines::default();
        match which {
            b"" => {
                lines.add_process(self.parts, self.now);
                lines.add_commands(self.parts);
            }
            b"settings" => lines.add_settings(self.parts),
            // Monitors ask for these; there are no slabs to tell of.
            b"items" | b"slabs" | b"sizes" => {}
            _ => return self.refuse("ERROR"),
        }
        self.session.out.raw(lines.0.as_bytes());
        self.answer("END")
    }

    /// Executes a Redis command that never blocks, and drops its reply unless that is an error.
    fn as_redis(&mut self, words: &[&[u8]]) -> Result<(), Stop> {
        let start = self.session.out.position();
        let command = Command {
            args: words,
            raw: None,
            command: self.parts.index.find(words[0]),
            first_hash: None,
        };
        execute::process(self.parts, self.session, self.now, command);
        match &self.session.out.take_back(start)[..] {
            [] => Err(Stop::Later),
            [b'-', error @ ..] => Err(self.translate_error(error.trim_ascii_end())),
            _ => Ok(()),
        }
    }
}

/// Carries out a `flush_all` whose time has come, as soon as the data may be changed. A replica forgets it.
pub(super) fn flush_if_due(parts: &mut Parts, now: Now) {
    if parts.is(condition::PAUSED | condition::LOADING) {
        return;
    }
    let due = parts
        .memcached
        .flush_at_ms
        .take_if(|at| *at <= now.unix_ms());
    if due.is_some() && !parts.is(condition::REPLICA) {
        let command = Command {
            args: &[b"flushdb", b"async"],
            raw: None,
            command: parts.index.find_original(b"flushdb"),
            first_hash: None,
        };
        execute::process(parts, &mut Session::trusted(now), now, command);
    }
}

/// The reply of `stats`, with memcached's names.
#[derive(Default)]
struct Lines(String);

impl Lines {
    fn add(&mut self, name: &str, value: impl Display) {
        let _ = write!(self.0, "STAT {name} {value}\r\n");
    }

    fn add_process(&mut self, parts: &Parts, now: Now) {
        let (process, stats) = (&parts.process, &parts.stats);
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
        self.add("threads", parts.process.threads_report.threads.len().max(1));
        self.add("max_connections", parts.config.maxclients);
        self.add("curr_connections", parts.sessions.clients.len());
        self.add("total_connections", stats.connections);
        self.add("rejected_connections", stats.rejected_connections);
        self.add("accepting_conns", 1);
        self.add("bytes_read", stats.bytes_in);
        self.add("bytes_written", stats.bytes_out);
        self.add("limit_maxbytes", parts.config.maxmemory);
        self.add("bytes", parts.keyspace.store.bytes());
        self.add("curr_items", parts.keyspace.store.database(0).len());
        self.add("evictions", stats.evicted);
        self.add("reclaimed", stats.expired);
        self.add("get_expired", stats.expired - stats.expired_in_background);
    }

    fn add_commands(&mut self, parts: &Parts) {
        let items = &parts.stats.items;
        self.add("total_items", items.stored);
        self.add("cmd_get", items.get.hits + items.get.misses);
        self.add("cmd_set", items.sets);
        self.add("cmd_flush", items.flushes);
        self.add("cmd_touch", items.touch.hits + items.touch.misses);
        self.add("cmd_meta", items.metas);
        for (name, outcomes) in [
            ("get", items.get),
            ("delete", items.delete),
            ("incr", items.incr),
            ("decr", items.decr),
            ("cas", items.cas),
            ("touch", items.touch),
        ] {
            self.add(&format!("{name}_hits"), outcomes.hits);
            self.add(&format!("{name}_misses"), outcomes.misses);
        }
        self.add("cas_badval", items.cas_mismatches);
        self.add("store_too_large", items.store_too_large);
        self.add("store_no_memory", items.store_no_memory);
        self.add("auth_cmds", items.auth.hits + items.auth.misses);
        self.add("auth_errors", items.auth.misses);
    }

    fn add_settings(&mut self, parts: &Parts) {
        let config = &parts.config;
        let yes = |is: bool| if is { "yes" } else { "no" };
        let socket = Some(&config.memcached_unixsocket[..]).filter(|path| !path.is_empty());
        let evicts = config.maxmemory_policy != MaxmemoryPolicy::NoEviction;
        self.add("maxbytes", config.maxmemory);
        self.add("maxconns", config.maxclients);
        self.add("tcpport", config.memcached_port);
        self.add("udpport", config.memcached_udp_port);
        self.add("domain_socket", socket.unwrap_or("NULL").escape_debug());
        self.add("evictions", if evicts { "on" } else { "off" });
        self.add("item_size_max", config.memcached_max_item_size);
        self.add("tcp_backlog", config.tcp_backlog);
        self.add("idle_timeout", config.timeout);
        self.add("binding_protocol", "ascii");
        self.add("cas_enabled", "yes");
        self.add("flush_enabled", yes(parts.index.find(b"flushdb").is_some()));
        self.add("auth_enabled_ascii", yes(parts.acl.wants_authentication()));
        self.add("auth_enabled_sasl", "no");
        self.add("shutdown_command", "no");
    }
}
