//! `flush_all`: deletes the items, which are the strings that memcached's clients can read, and no other key.
//!
//! It walks the database in steps, each of which stands for a FLUSHDB. Between two steps a request stays unanswered, and
//! its session has the position. The position of a `flush_all` with a time is the server's.

use alloc::vec::Vec;

use super::call::{Call, Executor, Stop};
use crate::client::Session;
use crate::config::Config;
use crate::data::context::Data;
use crate::data::item;
use crate::executor::request::Request as Command;
use crate::executor::server_state::Conditions;
use crate::face::Now;
use crate::memcached::{Cursor, KEY_MAX};

/// A step looks at about this many keys.
const STEP_KEYS: usize = 1024;

const FLUSHDB: &[&[u8]] = &[b"flushdb", b"async"];

impl Call<'_> {
    /// Does a step of `flush_all`, or schedules it. True if the request is done; its reply is the caller's to write.
    pub(super) fn flush(&mut self, time: i64) -> Result<bool, Stop> {
        if self.executor.commands().find(FLUSHDB[0]).is_none() {
            return self.refuse("CLIENT_ERROR flush_all not allowed");
        }
        let later = item::deadline(self.now, time).filter(|at| *at > self.now.unix_ms());
        if later.is_some() {
            self.admit(FLUSHDB)?;
        } else if has_only_items(self.executor.config()) {
            self.as_redis(FLUSHDB)?;
        } else if !self.flush_step()? {
            return Ok(false);
        }
        self.executor.own_mut().flush_at_ms = later;
        self.executor.stats_mut().items.flushes += 1;
        Ok(true)
    }

    /// True after the last step.
    fn flush_step(&mut self) -> Result<bool, Stop> {
        let begun = self.session.memcached.cursor.and_then(|c| c.position);
        let mut position = None;
        let outcome = self.run(FLUSHDB, None, |d| {
            position = delete_items(d, begun.unwrap_or(0));
        });
        if outcome != Err(Stop::Later) {
            self.session.memcached.cursor = position.map(|_| Cursor { position, left: 0 });
        }
        self.goes_on = position.is_some();
        outcome.map(|()| position.is_none())
    }
}

/// Does a step of a `flush_all` whose time has come, if the data may be changed. A replica forgets it. True if the next
/// step is due at once.
pub(super) fn step_if_due(executor: &mut Executor<'_>, now: Now) -> bool {
    if executor.is(Conditions::PAUSED | Conditions::LOADING) {
        return false;
    }
    let own = executor.own_mut();
    let due = own.flush_at_ms.take_if(|at| *at <= now.unix_ms());
    let begun = own.flush_position.take();
    let Some(begun) = (due.map(|_| 0).or(begun)).filter(|_| !executor.is(Conditions::REPLICA))
    else {
        return false;
    };
    let command = Command::new(FLUSHDB, executor.commands().find_original(FLUSHDB[0]));
    let (mut session, mut position) = (Session::trusted(now), None);
    if has_only_items(executor.config()) {
        executor.process(&mut session, now, command);
    } else {
        executor.call_in_place(&mut session, now, &command, |d| {
            position = delete_items(d, begun);
        });
    }
    executor.own_mut().flush_position = position;
    position.is_some()
}

/// Whether no key can have come from a Redis client or a file. The database is then emptied at once, as memcached does.
fn has_only_items(config: &Config) -> bool {
    [config.port, config.tls_port, config.http_port] == [0; 3]
        && config.unixsocket.is_empty()
        && config.save.0.is_empty()
        && !config.appendonly
}

/// Deletes the items among the next keys from this position of the key table on. Returns where to go on.
fn delete_items(d: &mut Data<'_>, from: u64) -> Option<u64> {
    let store = &d.keyspace.store;
    let (table, hash_of) = (store.database(d.db).table(), |key: &[u8]| {
        store.hasher().hash(key)
    });
    let (mut items, mut seen, mut position) = (Vec::new(), 0, Some(from));
    while let Some(at) = position.filter(|_| seen < STEP_KEYS) {
        seen += 1;
        position = table.walk_once(at, hash_of, |_, entry| {
            seen += 1;
            if entry.type_name() == "string" && (1..=KEY_MAX).contains(&entry.key().len()) {
                items.push(entry.key().to_vec());
            }
        });
    }
    for name in &items {
        let key = d.key(name);
        if let Some(place) = d.lookup_no_stats(key) {
            item::delete(d, key, place);
        }
    }
    position
}
