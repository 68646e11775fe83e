//! What the [logs for operators](Logs) remember of a command when it has ended.

use alloc::vec::Vec;

use super::state::logs::Logs;
use super::state::slowlog::{Limits, SlowLog};
use crate::client::{Session, alert};
use crate::config::Config;
use crate::executor::describe::address_of_author;
use crate::executor::redact::redacted;
use crate::executor::table::{Command, flag, key};
use crate::face::Now;

/// A command that has ended, or was suspended.
pub(crate) struct Ended<'a> {
    /// The command's row in the table.
    pub command: &'static Command,
    /// The words of the request.
    pub words: &'a [&'a [u8]],
    /// How long it took; `None` if it was suspended, and will be recorded again.
    pub micros: Option<u64>,
    /// The size of its request.
    pub request_bytes: u64,
    /// The size of its reply.
    pub reply_bytes: u64,
    /// The command had waited for a key, and ended during another command, which comes first in the slow log.
    pub waited: bool,
}

impl Ended<'_> {
    /// Adds it to all logs that have to remember it.
    #[cold]
    pub(crate) fn record(
        &self,
        logs: &mut Logs,
        now: Now,
        config: &Config,
        client: Option<&Session>,
    ) {
        let command = self.command;
        if let Some(micros) = self.micros {
            if is_spike(config, micros) && !self.waited {
                let fast = command.flags & flag::FAST != 0;
                let event = if fast { "fast-command" } else { "command" };
                logs.latency.add(now, event, micros / 1000);
            }
            if let Some(hotkeys) = &mut logs.hotkeys
                && logs.counts_keys
            {
                let bytes = self.request_bytes + self.reply_bytes;
                logs.counts_keys = hotkeys.record(now, &self.keys(), micros, bytes);
            }
            if config.hotkeys_top_k > 0 {
                let db = client.map_or(0, |session| session.db);
                logs.hot_windows.record((config, now), db, || self.keys());
            }
        }
        let is_between_members = |session: &Session| {
            session.is(alert::MEMBER) || session.is(alert::REPLICA) && config.declares_group()
        };
        if command.flags & flag::SKIP_SLOWLOG != 0 || client.is_some_and(is_between_members) {
            return;
        }
        let slow = self.micros.filter(|micros| is_slow(config, *micros));
        let request = Some(self.request_bytes)
            .filter(|bytes| exceeds(config.commandlog_request_larger_than, *bytes));
        let reply = Some(self.reply_bytes)
            .filter(|bytes| exceeds(config.commandlog_reply_larger_than, *bytes));
        if slow.or(request).or(reply).is_none() {
            return;
        }
        let words = redacted(command, self.words);
        let peer = client.map(address_of_author).unwrap_or_default();
        let name = client.map(|it| it.author.as_ref().map_or(&it.name[..], |it| &it.name));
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
            &mut logs.slow_log,
            slow,
            config.slowlog_max_len,
            self.waited,
        );
        add(&mut logs.large_requests, request, large_requests, false);
        add(&mut logs.large_replies, reply, large_replies, false);
    }

    /// The command's keys; none if its arguments are contradictory.
    fn keys(&self) -> Vec<&[u8]> {
        let (mut keys, words) = (Vec::new(), self.words);
        let emit =
            |at: usize, flags: u16| keys.extend((flags & key::NOT_KEY == 0).then_some(words[at]));
        let found = self.command.each_key(words.len(), |i| words[i], emit);
        found.map_or(Vec::new(), |()| keys)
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
pub(crate) fn is_large(config: &Config, request_bytes: u64, reply_bytes: u64) -> bool {
    exceeds(config.commandlog_request_larger_than, request_bytes)
        || exceeds(config.commandlog_reply_larger_than, reply_bytes)
}

/// Whether `bytes` exceed a limit; a negative limit means none, and is above any size as an unsigned number.
#[inline]
fn exceeds(limit: i64, bytes: u64) -> bool {
    bytes > limit.cast_unsigned()
}
