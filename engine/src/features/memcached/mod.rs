//! Executes the requests of memcached's clients.
//!
//! Each request stands for a Redis command on the same keys. It passes that command's gates, so rights, `maxmemory`,
//! replicas, pauses and held replies apply to both protocols alike, and statistics and MONITOR show it as that command.
//! What a flag reads or writes beyond that command needs further [`rights`].

mod admin;
mod binary;
mod call;
mod dump;
mod flush;
mod meta;
mod rights;
pub(crate) mod state;
mod stats;
#[cfg(test)]
mod tests;
mod text;

use alloc::format;

use crate::client::{Session, Until, alert};
use crate::executor::server_state::Conditions;
use crate::face::Now;
use crate::memcached::{self, Dialect, Frame, MetaCommand, Mode, Packet, Request, Words};
use crate::resp::{Output, Partial};
use call::{Call, Executor, Stop, reply};

/// For so long after the start requests wait for the files instead of failing, in microseconds: memcached's clients
/// expect a server that listens to serve.
const START_US: u64 = 1_000_000;

/// Periodic work.
pub(crate) fn housekeeping(executor: &mut Executor<'_>) {
    if core::mem::take(&mut executor.own_mut().has_waiting) {
        executor.sessions_mut().wake(Until::StateChanges);
    }
}

/// Does a step of a `flush_all` whose time has come. True if the next step is due at once.
pub(crate) fn upkeep(executor: &mut Executor<'_>, now: Now) -> bool {
    flush::step_if_due(executor, now)
}

/// What is left to do for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rest {
    Nothing,
    /// The request has only done a step. Its session is blocked so that it is kept: unblock that.
    Steps,
    /// Nothing was done: only the leader of our group can execute it.
    All,
}

/// Executes or refuses the request in `bytes`. Like [`Executor::process`], it may block the session instead.
#[inline]
pub(crate) fn process(
    executor: Executor<'_>,
    session: &mut Session,
    now: Now,
    (frame, bytes): (Frame, &[u8]),
    first_hash: Option<u64>,
) -> Rest {
    session.active_ms = now.mono_ms();
    session.last_command = None;
    let start = session.out.position();
    let mut call = Call {
        executor,
        session,
        now,
        goes_on: false,
        needs_leader: false,
    };
    if call.frame(frame, bytes, first_hash) == Err(Stop::Later) {
        call.session.out.truncate(start);
        return if call.needs_leader {
            Rest::All
        } else {
            Rest::Nothing
        };
    }
    let Call {
        mut executor,
        session,
        goes_on,
        ..
    } = call;
    if !session.is(alert::FORWARDED) {
        session.skip_bytes = frame.skip();
    }
    executor.after_command(session, now, start);
    if !goes_on {
        return Rest::Nothing;
    }
    executor
        .sessions_mut()
        .postpone(session, Until::StateChanges);
    Rest::Steps
}

/// Processes a request that another member of our group has forwarded as the only word of a command.
#[cold]
pub(crate) fn process_forwarded(
    executor: Executor<'_>,
    session: &mut Session,
    now: Now,
    args: &[&[u8]],
) -> Rest {
    let limits = memcached::Limits {
        block: executor.config().memcached_max_item_size as usize,
        unauthenticated: false,
    };
    let framed = (args[0].first().filter(|_| args.len() == 1)).and_then(|first| {
        memcached::frame(
            Dialect::of(*first),
            args[0],
            &mut Partial::default(),
            &limits,
        )
    });
    let Some((len, frame)) = framed else {
        (session.out).raw(b"SERVER_ERROR the forwarded request is not complete\r\n");
        return Rest::Nothing;
    };
    process(executor, session, now, (frame, &args[0][..len]), None)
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
        let started_us = self.executor.process_facts().started.mono_us;
        if self.executor.is(Conditions::LOADING)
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
                self.executor.close_http(self.session, self.now);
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
            Request::Flush { time } => match self.flush((*time).into())? {
                true => self.answer("OK"),
                false => Ok(()),
            },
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
            self.executor.stats_mut().items.store_no_memory += 1;
            self.forget_replaced(replaced_key(request))?;
        }
        outcome
    }

    fn refuse_oversized(&mut self, request: &Request<'_>) -> Result<(), Stop> {
        self.forget_replaced(replaced_key(request))?;
        self.executor.stats_mut().items.store_too_large += 1;
        self.refuse("SERVER_ERROR object too large for cache")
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
