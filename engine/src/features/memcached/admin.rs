//! Requests that concern the server: authentication, `cache_memlimit`, `shutdown`.

use alloc::format;

use super::call::{Call, Stop};
use crate::executor::execute::Gated;
use crate::executor::request::Request as Command;
use crate::memcached::{Mode, Request};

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
        match self.log_in(&login[..space], &login[space + 1..])? {
            true => self.answer("STORED"),
            false => self.refuse("CLIENT_ERROR authentication failure"),
        }
    }

    /// Returns whether the session is now this user's. Adds nothing to the reply.
    pub(super) fn log_in(&mut self, user: &[u8], password: &[u8]) -> Result<bool, Stop> {
        let start = self.session.out.position();
        let outcome = self.as_redis(&[b"auth", user, password]);
        if outcome == Err(Stop::Later) {
            return Err(Stop::Later);
        }
        self.session.out.truncate(start);
        self.executor.stats_mut().items.auth.count(outcome.is_ok());
        Ok(outcome.is_ok())
    }

    /// Whether a login can make a difference.
    pub(super) fn has_logins(&self) -> bool {
        self.executor.acl().wants_authentication() || self.executor.acl().len() > 1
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

    /// `shutdown`.
    pub(super) fn shut_down(&mut self) -> Result<(), Stop> {
        if !self.executor.config().memcached_shutdown {
            return self.refuse("ERROR: shutdown not enabled");
        }
        self.as_redis(&[b"shutdown"])
    }

    /// Executes a Redis command, and drops its reply unless that is an error.
    pub(super) fn as_redis(&mut self, words: &[&[u8]]) -> Result<(), Stop> {
        let start = self.session.out.position();
        let command = Command::new(words, self.executor.commands().find(words[0]));
        let gated = self.executor.process(self.session, self.now, command);
        self.needs_leader |= matches!(gated, Gated::Forward(_));
        match &self.session.out.take_back(start)[..] {
            [] => Err(Stop::Later),
            [b'-', error @ ..] => Err(self.translate_error(error.trim_ascii_end())),
            _ => Ok(()),
        }
    }
}
