//! Logs for operators, and what they remember of a command when it has ended.

use alloc::boxed::Box;

use super::describe::address;
use super::hotkeys::Hotkeys;
use super::latency::Latency;
use super::redact::redacted;
use super::slowlog::{Limits, SlowLog};
use super::table::{Command, flag};
use crate::acl;
use crate::client::Session;
use crate::config::Config;
use crate::face::Now;

/// Logs for operators.
pub struct Logs {
    /// SLOWLOG.
    pub slow_log: SlowLog,
    /// COMMANDLOG: large requests.
    pub large_requests: SlowLog,
    /// COMMANDLOG: requests with large replies.
    pub large_replies: SlowLog,
    /// LATENCY.
    pub latency: Latency,
    /// HOTKEYS, from its start until its result is dropped.
    pub hotkeys: Option<Box<Hotkeys>>,
    /// HOTKEYS counts commands now.
    pub counts_keys: bool,
    /// ACL LOG.
    pub acl_log: acl::Log,
    /// How recording goes.
    pub(crate) recording: crate::face::RecordingReport,
    /// When the certificates expire.
    pub(crate) certificates: crate::CertificatesReport,
}

/// A command that has ended, or was suspended.
pub struct Ended<'a> {
    /// Its row in the table.
    pub command: &'static Command,
    /// Its words.
    pub words: &'a [&'a [u8]],
    /// How long it took; `None` if it was suspended, and will be recorded again.
    pub micros: Option<u64>,
    /// The size of its request.
    pub request_bytes: u64,
    /// The size of its reply.
    pub reply_bytes: u64,
    /// It had waited for a key, and ended during another command, which comes first in the slow log.
    pub waited: bool,
}

impl Logs {
    /// Whether [`Logs::record`] has to be called for a command that took this long, if its request and reply are not
    /// [large](is_large).
    #[inline]
    pub fn want(&self, config: &Config, micros: u64) -> bool {
        micros >= self.wanted_from_us(config)
    }

    /// The shortest time that [`Logs::want`] accepts.
    #[inline]
    pub(crate) fn wanted_from_us(&self, config: &Config) -> u64 {
        // (A negative limit is above any time as an unsigned number.)
        let slow = config.slowlog_log_slower_than.cast_unsigned();
        match config.latency_monitor_threshold {
            _ if self.counts_keys => 0,
            0 => slow,
            spike_ms => slow.min(spike_ms.saturating_mul(1000)),
        }
    }

    /// Adds a command to all logs that have to remember it.
    #[cold]
    pub fn record(
        &mut self,
        now: Now,
        config: &Config,
        client: Option<&Session>,
        ended: &Ended<'_>,
    ) {
        let command = ended.command;
        if let Some(micros) = ended.micros {
            if is_spike(config, micros) && !ended.waited {
                let fast = command.flags & flag::FAST != 0;
                let event = if fast { "fast-command" } else { "command" };
                self.latency.add(now, event, micros / 1000);
            }
            if let Some(hotkeys) = &mut self.hotkeys
                && self.counts_keys
            {
                let bytes = ended.request_bytes + ended.reply_bytes;
                self.counts_keys = hotkeys.record(now, command, ended.words, micros, bytes);
            }
        }
        if command.flags & flag::SKIP_SLOWLOG != 0 {
            return;
        }
        let slow = ended.micros.filter(|micros| is_slow(config, *micros));
        let request = Some(ended.request_bytes)
            .filter(|bytes| exceeds(config.commandlog_request_larger_than, *bytes));
        let reply = Some(ended.reply_bytes)
            .filter(|bytes| exceeds(config.commandlog_reply_larger_than, *bytes));
        if slow.or(request).or(reply).is_none() {
            return;
        }
        let words = redacted(command, ended.words);
        let peer = client.map(|session| address(&session.peer));
        let (peer, name) = (peer.unwrap_or_default(), client.map(|s| &s.name[..]));
        let add = |log: &mut SlowLog, value: Option<u64>, entries, later| {
            let Some(value) = value else { return };
            let limits = Limits::new(config, entries);
            let add = if later {
                SlowLog::add_later
            } else {
                SlowLog::add
            };
            add(
                log,
                now,
                value,
                &words,
                &peer,
                name.unwrap_or_default(),
                limits,
            );
        };
        let large_requests = config.commandlog_large_request_max_len;
        let large_replies = config.commandlog_large_reply_max_len;
        add(
            &mut self.slow_log,
            slow,
            config.slowlog_max_len,
            ended.waited,
        );
        add(&mut self.large_requests, request, large_requests, false);
        add(&mut self.large_replies, reply, large_replies, false);
    }

    /// Adds the commands to the slow log that had waited and ended during another one, after that.
    pub fn add_waiting(&mut self, config: &Config) {
        let max_len = usize::try_from(config.slowlog_max_len).unwrap_or(usize::MAX);
        self.slow_log.add_waiting(max_len);
    }
}

/// Whether a command belongs into the slow log.
#[inline]
fn is_slow(config: &Config, micros: u64) -> bool {
    u64::try_from(config.slowlog_log_slower_than).is_ok_and(|limit| micros >= limit)
}

/// Whether a command belongs into LATENCY.
#[inline]
fn is_spike(config: &Config, micros: u64) -> bool {
    let threshold = config.latency_monitor_threshold;
    threshold > 0 && micros / 1000 >= threshold
}

/// Whether a request or its reply belongs into COMMANDLOG.
#[inline]
pub fn is_large(config: &Config, request_bytes: u64, reply_bytes: u64) -> bool {
    exceeds(config.commandlog_request_larger_than, request_bytes)
        || exceeds(config.commandlog_reply_larger_than, reply_bytes)
}

/// Whether `bytes` exceed a limit; a negative limit means none, and is above any size as an unsigned number.
#[inline]
fn exceeds(limit: i64, bytes: u64) -> bool {
    bytes > limit.cast_unsigned()
}
