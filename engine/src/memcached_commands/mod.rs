//! Executes the requests of memcached's clients.
//!
//! Each request stands for a Redis command on the same keys. It passes that command's gates, so rights, `maxmemory`,
//! replicas, pauses and held replies apply to both protocols alike, and statistics and MONITOR show it as that command.
//! What a flag reads or writes beyond that command needs further [`rights`].

mod admin;
mod binary;
mod dump;
mod meta;
mod rights;
mod stats;
#[cfg(test)]
mod tests;
mod text;

use alloc::format;
use alloc::string::String;

use crate::client::{Blocked, Session, alert};
use crate::data::context::Data;
use crate::data::item::Unchanged;
use crate::exec::gates::{self, Verdict};
use crate::exec::parts::{Parts, condition};
use crate::exec::request::Request as Command;
use crate::exec::{execute, replies};
use crate::face::Now;
use crate::memcached::{self, Dialect, Frame, MetaCommand, Mode, Packet, Request, Words};
use crate::resp::Output;
use crate::value::number::ItoaBuffer;

/// For so long after the start requests wait for the files instead of failing, in microseconds: memcached's clients
/// expect a server that listens to serve.
const START_US: u64 = 1_000_000;

/// Periodic work.
pub(crate) fn housekeeping(parts: &mut Parts, now: Now) {
    if core::mem::take(&mut parts.memcached.has_waiting) {
        parts.unblock_all(&Blocked::Paused, |_| {});
    }
    admin::flush_if_due(parts, now);
}

/// A request that is being executed.
struct Call<'a> {
    parts: &'a mut Parts,
    session: &'a mut Session,
    now: Now,
    /// It has done a step, and is to be executed again in the next turn.
    goes_on: bool,
}

/// Why a request was not executed. Its reply is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    /// The session is blocked.
    Later,
    /// There is no memory for a value.
    Full,
    /// For any other reason.
    Refused,
}

/// Executes or refuses the request in `bytes`. Like [`execute::process`], it may block the session instead.
///
/// Returns whether the request has only done a step. Then its session is blocked so that it is kept: unblock that.
pub(crate) fn process(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (frame, bytes): (Frame, &[u8]),
    first_hash: Option<u64>,
) -> bool {
    session.active_ms = now.mono_ms();
    session.last_command = None;
    let start = session.out.position();
    let mut call = Call {
        parts,
        session,
        now,
        goes_on: false,
    };
    if call.frame(frame, bytes, first_hash) == Err(Stop::Later) {
        session.out.truncate(start);
        return false;
    }
    let goes_on = call.goes_on;
    session.skip_bytes = frame.skip();
    execute::after_command(parts, session, now, start);
    if goes_on {
        replies::wait_for_pause(parts, session);
    }
    goes_on
}

/// Tells a new client why it is not served; `error` is the one for Redis's clients.
pub(crate) fn refuse_connection(out: &mut Output, error: &str) {
    match error.starts_with("ERR max number") {
        true => reply(out, "ERROR Too many open connections"),
        false => reply(out, &format!("SERVER_ERROR {error}")),
    }
}

impl Call<'_> {
    fn frame(&mut self, frame: Frame, bytes: &[u8], hash: Option<u64>) -> Result<(), Stop> {
        let started_us = self.parts.process.started.mono_us;
        if self.parts.is(condition::LOADING)
            && self.now.mono_us.saturating_sub(started_us) < START_US
        {
            return self.wait();
        }
        match frame {
            Frame::Whole { line } => {
                let (line, block) = bytes.split_at(line as usize);
                self.text(line, Some(block), hash)
            }
            Frame::Oversized { .. } => self.text(bytes, None, hash),
            Frame::LongLine => self.close("CLIENT_ERROR line too long"),
            Frame::Packet { skip } => match Packet::parse(bytes) {
                Some(packet) => self.binary(&packet, skip > 0, hash),
                None => unreachable!("such a frame has a header and a key"),
            },
            Frame::Foreign => self.close(match self.session.memcached.dialect {
                Some(Dialect::Binary) => "CLIENT_ERROR this connection speaks the binary protocol",
                _ => "CLIENT_ERROR this connection does not speak the binary protocol",
            }),
        }
    }

    /// Executes or refuses a request of the text protocol. `block` is `None` if it is too long.
    fn text(&mut self, line: &[u8], block: Option<&[u8]>, hash: Option<u64>) -> Result<(), Stop> {
        let start = self.session.out.position();
        let words: Words<'_> = memcached::words(line).collect();
        let outcome = match (memcached::parse(line, &words), block) {
            (Ok(Request::Http), _) => {
                crate::exec::http::close_http(self.parts, self.session, self.now);
                Ok(())
            }
            (Ok(request), _)
                if self.session.is(alert::UNAUTHENTICATED) && !matches!(request, Request::Quit) =>
            {
                self.authenticate(&request, block.unwrap_or_default())
            }
            (Ok(request), None) => self.refuse_oversized(&request),
            (Ok(request), Some(block)) => match block.strip_suffix(b"\r\n") {
                None if !block.is_empty() => self.refuse("CLIENT_ERROR bad data chunk"),
                value => self.execute(&request, value.unwrap_or_default(), hash),
            },
            (Err(error), _) => self.refuse(error),
        };
        if memcached::is_quiet(&words) {
            self.session.out.truncate(start);
        }
        outcome
    }

    fn execute(
        &mut self,
        request: &Request<'_>,
        value: &[u8],
        hash: Option<u64>,
    ) -> Result<(), Stop> {
        self.check_rights(request)?;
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
            Request::Flush { time } => self.flush((*time).into()).and_then(|()| self.answer("OK")),
            Request::Stats(which) => self.text_stats(which),
            Request::Dump { format, limit } => self.dump(*format, *limit),
            Request::Shutdown => self.shut_down(),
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
            self.forget_replaced(replaced_key(request))?;
        }
        outcome
    }

    fn refuse_oversized(&mut self, request: &Request<'_>) -> Result<(), Stop> {
        self.forget_replaced(replaced_key(request))?;
        self.parts.stats.items.store_too_large += 1;
        self.refuse("SERVER_ERROR object too large for cache")
    }

    /// A value that could not be stored was to replace another one, which is out of date therefore: deletes that, as
    /// memcached does. Adds nothing to the reply.
    fn forget_replaced(&mut self, key: Option<&[u8]>) -> Result<(), Stop> {
        let Some(key) = key else {
            return Ok(());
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
                replies::wait_for_pause(self.parts, self.session);
                return Err(Stop::Later);
            }
            Verdict::Refuse(error) | Verdict::Redirect(error) => error,
            Verdict::Forward => return self.refuse("SERVER_ERROR another node has the key"),
        };
        Err(self.reject(found.0, &error.0))
    }

    /// Counts that the command with this number was refused, and replies with the error.
    fn reject(&mut self, number: usize, error: &[u8]) -> Stop {
        self.parts.stats.commands[number].rejected += 1;
        self.parts.stats.error(error);
        self.translate_error(error)
    }

    /// Leaves the request to be executed again after the next round of periodic work.
    fn wait(&mut self) -> Result<(), Stop> {
        self.parts.memcached.has_waiting = true;
        replies::wait_for_pause(self.parts, self.session);
        Err(Stop::Later)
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

    fn close(&mut self, line: &str) -> Result<(), Stop> {
        self.session.set(alert::CLOSING, true);
        self.refuse(line)
    }
}

/// The key whose value a request replaces in any case.
fn replaced_key<'a>(request: &'a Request<'_>) -> Option<&'a [u8]> {
    match request {
        Request::Store {
            mode: Mode::Set,
            key,
            cas: None,
            ..
        } => Some(key),
        Request::Meta(meta)
            if (meta.command, meta.store_mode()) == (MetaCommand::Set, Mode::Set)
                && !meta.has(b'C') =>
        {
            Some(&meta.key)
        }
        _ => None,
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
