//! The rights that a request needs besides that of the command it stands for, because a flag makes it read or write more.

use smallvec::SmallVec;

use super::call::{Call, Executor, Stop};
use crate::acl::Denied;
use crate::client::{Session, alert};
use crate::executor::table::Command;
use crate::features::acl::permission;
use crate::memcached::{Meta, MetaCommand, Mode, Operation, Packet, Request};

/// What a request does with its key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Right {
    /// Reads the value. So does a comparison of versions: one may be a hash of the value, by which guesses can be tested.
    Read,
    /// Stores a value, or chooses its version.
    Write,
    /// Sets a time to live.
    Expire,
    /// Removes a time to live.
    Persist,
    /// Reads the time to live.
    TimeToLive,
    /// Reads when or whether it was used.
    Usage,
    /// Reads the configuration, and has no key.
    Settings,
}

type Rights = SmallVec<Right, 4>;

impl Right {
    /// The commands that do the same: any of them will do. A refusal names the first.
    fn commands(self) -> &'static [&'static [&'static [u8]]] {
        match self {
            Right::Read => &[&[b"get"], &[b"mget"], &[b"getex"]],
            Right::Write => &[&[b"set"]],
            Right::Expire => &[&[b"expire"], &[b"getex"]],
            Right::Persist => &[&[b"persist"], &[b"getex"]],
            Right::TimeToLive => &[&[b"ttl"], &[b"pttl"]],
            Right::Usage => &[&[b"object", b"idletime"]],
            Right::Settings => &[&[b"config", b"get"]],
        }
    }

    /// Whether the session's user has it for a key.
    pub(super) fn verdict(
        self,
        executor: &Executor<'_>,
        session: &Session,
        key: &[u8],
    ) -> Result<(), Denied> {
        let mut denied = Denied::Command;
        for name in self.commands() {
            let Some(named) = find(executor, name) else {
                continue;
            };
            match executor.permits(session, named, &with_key(name, key)) {
                Ok(()) => return Ok(()),
                Err(other) => denied = denied.max(other),
            }
        }
        Err(denied)
    }
}

/// A command by its original name, which is that of the rules.
fn find(executor: &Executor<'_>, name: &[&[u8]]) -> Option<(usize, &'static Command)> {
    let found = executor.commands().find_original(name[0])?;
    let Some(word) = name.get(1) else {
        return Some(found);
    };
    executor.commands().subcommand(found.0, word)
}

fn with_key<'a>(name: &[&'a [u8]], key: &'a [u8]) -> SmallVec<&'a [u8], 3> {
    name.iter().copied().chain([key]).collect()
}

impl Call<'_> {
    /// Refuses a request of the text or meta protocol for which the user lacks a further right.
    #[inline]
    pub(super) fn check_rights(&mut self, request: &Request<'_>) -> Result<(), Stop> {
        if !self.session.is(alert::LIMITED) {
            return Ok(());
        }
        match request {
            Request::Store {
                key, cas: Some(_), ..
            } => self.require(Right::Read, key),
            Request::Meta(meta) => {
                (of_meta(meta).into_iter()).try_for_each(|right| self.require(right, &meta.key))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a request of the binary protocol for which the user lacks a further right.
    #[inline]
    pub(super) fn check_rights_of_packet(&mut self, packet: &Packet<'_>) -> Result<(), Stop> {
        if !self.session.is(alert::LIMITED) {
            return Ok(());
        }
        let expires = match packet.operation {
            Operation::Count { initial, .. } => initial.is_some_and(|(_, time)| time != 0),
            Operation::Store { .. } | Operation::Delete => false,
            _ => return Ok(()),
        };
        if packet.compare.is_some() {
            self.require(Right::Read, packet.key)?;
        }
        if expires {
            self.require(Right::Expire, packet.key)?;
        }
        Ok(())
    }

    /// Refuses the request like a command that is denied, unless the user has the right for this key.
    pub(super) fn require(&mut self, right: Right, key: &[u8]) -> Result<(), Stop> {
        let (executor, session) = (&mut self.executor, &*self.session);
        if !session.is(alert::LIMITED) || right.verdict(executor, session, key).is_ok() {
            return Ok(());
        }
        let name = right.commands()[0];
        let Some(named) = find(executor, name) else {
            return self.refuse("CLIENT_ERROR not allowed");
        };
        let logged = executor.check_permission(session, self.now, named, &with_key(name, key));
        let denied = logged.err().unwrap_or(Denied::Command);
        let error = permission::refusal(executor.acl(), session.user, denied, named.1);
        Err(self.reject(named.0, &error.0))
    }
}

fn of_meta(meta: &Meta<'_>) -> Rights {
    let has_any = |letters: &[u8]| letters.iter().any(|letter| meta.has(*letter));
    let sets_time = meta.number::<i32>(b'T').map(|time| match time {
        0 => Right::Persist,
        _ => Right::Expire,
    });
    let creates_with_time = meta.number::<i32>(b'N').is_some_and(|time| time != 0);
    let mut rights = Rights::new();
    let mut add = |is_needed: bool, right| rights.extend(is_needed.then_some(right));
    let changes_time = match meta.command {
        MetaCommand::Get => {
            add(has_any(b"tR"), Right::TimeToLive);
            add(has_any(b"hl"), Right::Usage);
            add(creates_with_time, Right::Expire);
            true
        }
        MetaCommand::Set => {
            let extends = matches!(meta.store_mode(), Mode::Append | Mode::Prepend);
            add(meta.has(b'C'), Right::Read);
            add(extends && creates_with_time, Right::Expire);
            add(extends && meta.has(b'E'), Right::Write);
            false
        }
        MetaCommand::Delete => {
            let (empties, invalidates) = (meta.has(b'x'), meta.has(b'I'));
            add(meta.has(b'C'), Right::Read);
            add(empties || invalidates && meta.has(b'E'), Right::Write);
            invalidates && !empties
        }
        MetaCommand::Count => {
            add(meta.has(b'C'), Right::Read);
            add(meta.has(b't'), Right::TimeToLive);
            add(creates_with_time, Right::Expire);
            add(meta.has(b'E'), Right::Write);
            true
        }
        MetaCommand::Debug => {
            add(true, Right::TimeToLive);
            add(true, Right::Usage);
            false
        }
    };
    rights.extend(sets_time.filter(|_| changes_time));
    rights
}
