//! A request that is being executed: how it passes the gates of a Redis command, and its reply.

use alloc::format;
use alloc::string::String;

use crate::client::{Session, Until, alert};
use crate::data::context::Data;
use crate::data::item::Unchanged;
use crate::executor::gates::Verdict;
use crate::executor::request::Request as Command;
use crate::face::Now;
use crate::resp::Output;
use crate::value::number::ItoaBuffer;

pub(super) type Executor<'a> =
    crate::executor::handle::Executor<'a, crate::features::memcached::state::State>;

/// A request that is being executed.
pub(super) struct Call<'a> {
    pub executor: Executor<'a>,
    pub session: &'a mut Session,
    pub now: Now,
    /// The request has done a step, and is to be executed again in the next turn.
    pub goes_on: bool,
    /// The request has stopped because only the leader of our group can execute it.
    pub needs_leader: bool,
}

/// Why a request was not executed. Its reply is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// The session is blocked, or is about to be for the leader.
    Later,
    /// There is no memory for a value.
    Full,
    /// For any other reason.
    Refused,
}

impl Call<'_> {
    /// Passes the gates of the Redis command with these words, and runs `body` in its place.
    pub(super) fn run(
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
    pub(super) fn admit<'w>(&mut self, words: &'w [&'w [u8]]) -> Result<Command<'w>, Stop> {
        let Some(found) = self.executor.commands().find(words[0]) else {
            let name = words[0].escape_ascii();
            return self.refuse(&format!("CLIENT_ERROR not allowed: {name} is disabled"));
        };
        let command = Command::new(words, Some(found));
        let error = match self
            .executor
            .check_gates(self.session, self.now, found, &command)
        {
            Verdict::Pass => return Ok(command),
            Verdict::Later(until) => {
                self.executor.sessions_mut().postpone(self.session, until);
                return Err(Stop::Later);
            }
            Verdict::Refuse(error) | Verdict::Redirect(error) => error,
            // If the listing went on at the leader, items would be listed twice.
            Verdict::Forward if self.session.memcached.cursor.is_some() => {
                return self.refuse("SERVER_ERROR this server has ceased to serve its group");
            }
            Verdict::Forward => {
                self.needs_leader = true;
                return Err(Stop::Later);
            }
        };
        Err(self.reject(found.0, &error.0))
    }

    /// Counts that the command with this number was refused, and replies with the error.
    pub(super) fn reject(&mut self, number: usize, error: &[u8]) -> Stop {
        self.executor.stats_mut().commands[number].rejected += 1;
        self.executor.stats_mut().error(error);
        self.translate_error(error)
    }

    /// Leaves the request to be executed again after the next round of periodic work.
    pub(super) fn wait(&mut self) -> Result<(), Stop> {
        self.executor.own_mut().has_waiting = true;
        (self.executor.sessions_mut()).postpone(self.session, Until::StateChanges);
        Err(Stop::Later)
    }

    pub(super) fn run_admitted(&mut self, command: Command<'_>, body: impl FnOnce(&mut Data<'_>)) {
        self.executor
            .call_in_place(self.session, self.now, &command, body);
    }

    /// Replies with an error of Redis's.
    pub(super) fn translate_error(&mut self, error: &[u8]) -> Stop {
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

    pub(super) fn next_version(&mut self) -> u64 {
        self.executor.own_mut().versions.next(self.now)
    }

    pub(super) fn answer(&mut self, line: &str) -> Result<(), Stop> {
        reply(&mut self.session.out, line);
        Ok(())
    }

    pub(super) fn refuse<T>(&mut self, line: &str) -> Result<T, Stop> {
        reply(&mut self.session.out, line);
        Err(Stop::Refused)
    }

    pub(super) fn close(&mut self, line: &str) -> Result<(), Stop> {
        self.session.set(alert::CLOSING, true);
        self.refuse(line)
    }
}

pub(super) fn reply(out: &mut Output, line: &str) {
    out.raw(line.as_bytes());
    out.raw(b"\r\n");
}

/// Appends a prefix and a number.
pub(super) fn write_number(out: &mut Output, prefix: &str, number: u64) {
    out.raw(prefix.as_bytes());
    match i64::try_from(number) {
        Ok(number) => out.raw(&ItoaBuffer::new(number)),
        Err(_) => out.raw(format!("{number}").as_bytes()),
    }
}

/// The reply of the text protocol.
pub(super) fn reply_for(why: Unchanged) -> &'static str {
    match why {
        Unchanged::NotStored => "NOT_STORED",
        Unchanged::Exists => "EXISTS",
        Unchanged::NotFound => "NOT_FOUND",
        Unchanged::NotNumeric => "CLIENT_ERROR cannot increment or decrement non-numeric value",
        Unchanged::WrongType => "CLIENT_ERROR the key holds a value that is not a string",
    }
}
