//! Executes the requests of memcached's clients.
//!
//! Each request stands for a Redis command on the same keys. It passes that command's gates, so rights, `maxmemory`,
//! replicas, pauses and held replies apply to both protocols alike, and statistics and MONITOR show it as that command.

mod admin;
mod meta;
#[cfg(test)]
mod tests;
mod text;

use alloc::format;
use alloc::string::String;

use super::execute::{self, Request as Command};
use super::gates::{self, Verdict};
use super::parts::{Parts, condition};
use crate::client::{Blocked, Session, alert};
use crate::data::context::Data;
use crate::data::item::{Unchanged, Versions};
use crate::face::Now;
use crate::memcached::{self, Frame, MetaCommand, Mode, Request, Words};
use crate::resp::Output;
use crate::value::number::ItoaBuffer;

/// What the server keeps for memcached's clients.
#[derive(Debug, Default)]
pub(crate) struct State {
    versions: Versions,
    /// When a `flush_all` with a time is due, in Unix milliseconds.
    flush_at_ms: Option<u64>,
    /// A request waits for the files to be loaded.
    waits_for_data: bool,
}

/// For so long after the start requests wait for the files instead of failing, in microseconds: memcached's clients
/// expect a server that listens to serve.
const START_US: u64 = 1_000_000;

/// Periodic work.
pub(crate) fn housekeeping(parts: &mut Parts, now: Now) {
    if core::mem::take(&mut parts.memcached.waits_for_data) {
        parts.unblock_all(&Blocked::Paused, |_| {});
    }
    admin::flush_if_due(parts, now);
}

/// A request that is being executed.
struct Call<'a> {
    parts: &'a mut Parts,
    session: &'a mut Session,
    now: Now,
}

/// Why a request was not executed. Its reply is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    /// The server is paused, and the session blocked.
    Later,
    /// There is no memory for a value.
    Full,
    /// For any other reason.
    Refused,
}

/// Executes or refuses the request in `bytes`. Like [`execute::process`], it may block the session instead.
pub(crate) fn process(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (frame, bytes): (Frame, &[u8]),
    first_hash: Option<u64>,
) {
    session.active_ms = now.mono_ms();
    session.last_command = None;
    let start = session.out.position();
    let mut call = Call {
        parts,
        session,
        now,
    };
    let (line, block) = match frame {
        Frame::Whole { line } => bytes.split_at(line as usize),
        Frame::Oversized { .. } => (bytes, &[][..]),
        Frame::LongLine => return call.close("CLIENT_ERROR line too long"),
        Frame::Binary => return call.close("SERVER_ERROR the binary protocol is not supported"),
    };
    let is_new = || {
        now.mono_us
            .saturating_sub(call.parts.process.started.mono_us)
            < START_US
    };
    if call.parts.is(condition::LOADING) && is_new() {
        parts.memcached.waits_for_data = true;
        return execute::wait_for_pause(parts, session);
    }
    let words: Words<'_> = memcached::words(line).collect();
    let outcome = match (memcached::parse(line, &words), frame) {
        (Ok(Request::Http), _) => return super::http::close_http(call.parts, call.session, now),
        (Ok(request), _) if call.session.is(alert::UNAUTHENTICATED) => {
            call.authenticate(&request, block)
        }
        (Ok(request), Frame::Oversized { .. }) => call.refuse_oversized(&request),
        (Ok(request), _) => match block.strip_suffix(b"\r\n") {
            None if !block.is_empty() => call.refuse("CLIENT_ERROR bad data chunk"),
            value => call.execute(&request, value.unwrap_or_default(), first_hash),
        },
        (Err(error), _) => call.refuse(error),
    };
    if outcome == Err(Stop::Later) {
        return session.out.truncate(start);
    }
    if let Frame::Oversized { skip } = frame {
        session.skip_bytes = skip;
    }
    if memcached::is_quiet(&words) {
        session.out.truncate(start);
    }
    execute::after_command(parts, session, now, start);
}

/// Tells a new client why it is not served; `error` is the one for Redis's clients.
pub(crate) fn refuse_connection(out: &mut Output, error: &str) {
    match error.starts_with("ERR max number") {
        true => reply(out, "ERROR Too many open connections"),
        false => reply(out, &format!("SERVER_ERROR {error}")),
    }
}

impl Call<'_> {
    fn execute(
        &mut self,
        request: &Request<'_>,
        value: &[u8],
        hash: Option<u64>,
    ) -> Result<(), Stop> {
        let outcome = match request {
            Request::Get {
                keys,
                with_cas,
                time: None,
            } => self.get(keys, *with_cas, hash),
            Request::Get {
                keys,
                with_cas,
                time: Some(time),
            } => self.get_and_touch(keys, *with_cas, *time),
            Request::Store {
                mode,
                key,
                flags,
                time,
                cas,
            } => self.store((*mode, *cas), (key, hash), value, (*flags, *time)),
            Request::Delete { key } => self.delete(key),
            Request::Count { key, delta, up } => self.count(key, *delta, *up),
            Request::Touch { key, time } => self.touch(key, *time),
            Request::Meta(meta) => self.meta(meta, value),
            Request::Flush { time } => self.flush(*time),
            Request::Stats(which) => self.stats(which),
            Request::MemoryLimit { megabytes } => self.limit_memory(*megabytes),
            Request::Nothing(text) => self.answer(text),
            Request::Version => self.answer(&format!("VERSION {}", memcached::VERSION)),
            Request::Quit | Request::Http => {
                self.session.set(alert::CLOSING, true);
                Ok(())
            }
        };
        if outcome == Err(Stop::Full) {
            self.parts.stats.items.store_no_memory += 1;
            self.forget_replaced(request)?;
        }
        outcome
    }

    fn refuse_oversized(&mut self, request: &Request<'_>) -> Result<(), Stop> {
        self.forget_replaced(request)?;
        self.parts.stats.items.store_too_large += 1;
        self.refuse("SERVER_ERROR object too large for cache")
    }

    /// A value that could not be stored was to replace another one, which is out of date therefore: deletes that, as
    /// memcached does. Adds nothing to the reply.
    fn forget_replaced(&mut self, request: &Request<'_>) -> Result<(), Stop> {
        let key = match request {
            Request::Store {
                mode: Mode::Set,
                key,
                cas: None,
                ..
            } => *key,
            Request::Meta(meta)
                if (meta.command, meta.store_mode()) == (MetaCommand::Set, Mode::Set)
                    && !meta.has(b'C') =>
            {
                &meta.key
            }
            _ => return Ok(()),
        };
        let end = self.session.out.position();
        let outcome = self.delete(key);
        self.session.out.truncate(end);
        outcome.or_else(|stop| {
            if stop == Stop::Later {
                Err(stop)
            } else {
                Ok(())
            }
        })
    }

    /// Passes the gates of the Redis command with these words, and runs `body` in its place.
    fn run(
        &mut self,
        words: &[&[u8]],
        first_hash: Option<u64>,
        body: impl FnOnce(&mut Data<'_>),
    ) -> Result<(), Stop> {
        let command = self.admit(words)?;
        self.run_admitted(
            Command {
                first_hash,
                ..command
            },
            body,
        );
        Ok(())
    }

    /// Passes the gates of the Redis command with these words.
    fn admit<'w>(&mut self, words: &'w [&'w [u8]]) -> Result<Command<'w>, Stop> {
        let Some(found) = self.parts.index.find(words[0]) else {
            let name = words[0].escape_ascii();
            return self.refuse(&format!("CLIENT_ERROR not allowed: {name} is disabled"));
        };
        let command = Command {
            args: words,
            raw: None,
            command: Some(found),
            first_hash: None,
        };
        let error = match gates::check(self.parts, self.session, self.now, found, &command) {
            Verdict::Pass => return Ok(command),
            Verdict::Later => {
                execute::wait_for_pause(self.parts, self.session);
                return Err(Stop::Later);
            }
            Verdict::Refuse(error) | Verdict::Redirect(error) => error,
            Verdict::Forward => return self.refuse("SERVER_ERROR another node has the key"),
        };
        self.parts.stats.commands[found.0].rejected += 1;
        self.parts.stats.error(&error.0);
        Err(self.translate_error(&error.0))
    }

    fn run_admitted(&mut self, command: Command<'_>, body: impl FnOnce(&mut Data<'_>)) {
        execute::call_in_place(self.parts, self.session, self.now, &command, body);
    }

    /// Replies with an error of Redis's.
    fn translate_error(&mut self, error: &[u8]) -> Stop {
        let out = &mut self.session.out;
        if error.starts_with(b"OOM") {
            reply(out, "SERVER_ERROR out of memory storing object");
            return Stop::Full;
        }
        let blame = if error.starts_with(b"NOPERM") {
            "CLIENT"
        } else {
            "SERVER"
        };
        let text = String::from_utf8_lossy(error);
        reply(
            out,
            &format!("{blame}_ERROR {}", text.replace(['\r', '\n'], " ")),
        );
        Stop::Refused
    }

    fn next_version(&mut self) -> u64 {
        self.parts.memcached.versions.next(self.now)
    }

    fn answer(&mut self, line: &str) -> Result<(), Stop> {
        reply(&mut self.session.out, line);
        Ok(())
    }

    fn refuse<T>(&mut self, line: &str) -> Result<T, Stop> {
        reply(&mut self.session.out, line);
        Err(Stop::Refused)
    }

    fn close(&mut self, line: &str) {
        reply(&mut self.session.out, line);
        self.session.set(alert::CLOSING, true);
    }
}

fn reply(out: &mut Output, line: &str) {
    out.raw(line.as_bytes());
    out.raw(b"\r\n");
}

/// Appends a prefix and a number.
fn write_number(out: &mut Output, prefix: &str, number: u64) {
    out.raw(prefix.as_bytes());
    match i64::try_from(number) {
        Ok(number) => out.raw(&ItoaBuffer::new(number)),
        Err(_) => out.raw(format!("{number}").as_bytes()),
    }
}

/// The reply of the text protocol.
fn reply_for(why: Unchanged) -> &'static str {
    match why {
        Unchanged::NotStored => "NOT_STORED",
        Unchanged::Exists => "EXISTS",
        Unchanged::NotFound => "NOT_FOUND",
        Unchanged::NotNumeric => "CLIENT_ERROR cannot increment or decrement non-numeric value",
        Unchanged::WrongType => "CLIENT_ERROR the key holds a value that is not a string",
    }
}
