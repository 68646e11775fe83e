//! `CLUSTER IMPORT-FROM`: copies the keys of this node's slots from a server that is no member of the cluster.
//!
//! It reads them as any client could, with SCAN, DUMP and PTTL, so the other server may be any Redis and is not changed.
//! Without `REPLACE`, a key that exists here is kept, and the import ends with an error unless it has the same value.

pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;

use crate::client::{Pending, Session};
use crate::cluster::{Cluster, Offer, slot_of};
use crate::data::error::{CommandError, Outcome};
use crate::executor::request::Request;
use crate::executor::server_state::{Conditions, Server};
use crate::face::{LogLevel, Now};
use crate::features::peers::state::caller::Caller;
use crate::features::peers::state::calls::{Calls, Greeting, Peer, reply_timeout_us};
use crate::rdb;
use crate::resp::{RawReply, is_host, write_command};
use crate::snapshot::dataset::{Limits, decode_value};
use crate::snapshot::digest;
use crate::store::ValueRef;
use crate::value::number::parse_i64;
use state::KeyImport;

type Executor<'a> = crate::executor::handle::Executor<'a, Vec<KeyImport>>;

/// How many keys the other server is asked for at a time.
const COUNT: &[u8] = b"256";

/// How much of a key's name an error shows.
const SHOWN_KEY_BYTES: usize = 128;

/// `CLUSTER IMPORT-FROM host port [DB db] [AUTH password | AUTH2 user password] [REPLACE]`, of Reprise.
pub(crate) fn begin(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let port = parse_i64(args[3]).and_then(|port| u16::try_from(port).ok());
    let port = port.filter(|port| *port != 0 && !args[2].is_empty() && is_host(args[2]));
    let port = port.ok_or(CommandError::fixed("ERR Invalid host or port"))?;
    let (mut greeting, mut db, mut replaces) = (Greeting::default(), None, false);
    let mut words = &args[4..];
    while let [word, rest @ ..] = words {
        words = match (word.to_ascii_lowercase().as_slice(), rest) {
            (b"replace", _) => {
                replaces = true;
                rest
            }
            (b"db", [number, rest @ ..]) => {
                db = Some(*number);
                rest
            }
            (b"auth", [password, rest @ ..]) => {
                greeting.demand(&[b"AUTH", password]);
                rest
            }
            (b"auth2", [user, password, rest @ ..]) => {
                greeting.demand(&[b"AUTH", user, password]);
                rest
            }
            _ => return Err(CommandError::SYNTAX),
        };
    }
    if let Some(db) = db {
        greeting.demand(&[b"SELECT", db]);
    }
    let host = String::from_utf8_lossy(args[2]).into_owned();
    let executor = &mut Executor::of(s.state);
    executor.log(
        LogLevel::Notice,
        format!("Importing the keys of my slots from {host}:{port}"),
    );
    let call = executor.calls().open(Peer { host, port }, greeting);
    executor
        .calls()
        .send(call, &[b"SCAN", b"0", b"COUNT", COUNT]);
    let mut session = Session::trusted(s.now);
    session.db = s.session.db;
    let slots = cluster(executor).shard_slots().clone();
    executor.own_mut().push(KeyImport {
        caller: Caller::of(s.session),
        call,
        session,
        replaces,
        slots,
        keys: Vec::new(),
        scans: true,
        ttl_ms: None,
        imported: 0,
        conflicts: 0,
        first_conflict: String::new(),
        heard_us: s.now.mono_us,
    });
    s.session.begin_pending(Pending::Cluster);
    Ok(())
}

/// Handles what the servers have sent.
pub(crate) fn advance(executor: &mut Executor<'_>, now: Now) {
    if executor.is_data_frozen() {
        return;
    }
    for mut import in core::mem::take(executor.own_mut()) {
        let result = import.advance(executor, now);
        if result.is_ok() && (import.scans || !import.keys.is_empty()) {
            executor.own_mut().push(import);
            continue;
        }
        executor.calls().close(import.call);
        let count = import.imported;
        match result {
            Ok(()) if import.conflicts > 0 => {
                let text = format!(
                    "{count} keys were imported, but not {} that exist here with other values",
                    import.conflicts
                );
                let key = &import.first_conflict;
                let error = format!("{text}, such as '{key}'. REPLACE overwrites them");
                executor.fail(import.caller, &error);
                executor.log(LogLevel::Warning, text);
            }
            Ok(()) => {
                executor.log(LogLevel::Notice, format!("{count} keys were imported"));
                acknowledge_writes(executor, import.caller, count);
            }
            Err(why) => {
                let text = format!("The import has stopped after {count} keys");
                executor.fail(import.caller, &format!("{text}: {why}"));
                let why = crate::resp::user_data(why);
                executor.log(LogLevel::Warning, format!("{text}: {why}"));
            }
        }
    }
}

/// Answers with the number of keys that were written for it.
fn acknowledge_writes(executor: &mut Executor<'_>, caller: Caller, count: u64) {
    let clients = &mut executor.sessions_mut().clients;
    if (clients.get(caller.conn)).is_some_and(|session| caller.waits_in(session))
        && let Some(session) = clients.take(caller.conn)
    {
        executor.answer_write(session, |session| session.out.int(count as i64));
    }
}

fn cluster<'a>(executor: &'a Executor<'_>) -> &'a Cluster {
    executor
        .cluster()
        .expect("keys are imported in cluster mode")
}

impl KeyImport {
    fn advance(&mut self, executor: &mut Executor<'_>, now: Now) -> Result<(), String> {
        const INVALID: &str = "the server's reply is not valid";
        if !self.caller.is_connected(&executor.sessions().clients) {
            return Err("its client has left".into());
        }
        // The keys of a slot that changes hands could be passed over by both of its owners.
        if executor.is(Conditions::REPLICA) || cluster(executor).nodes().me().slots != self.slots {
            return Err("this node's slots have changed".into());
        }
        while self.scans || !self.keys.is_empty() {
            let Some(reply) = executor.calls().success(self.call)? else {
                let is_silent = now.mono_us - self.heard_us > reply_timeout_us(executor.config());
                return if is_silent {
                    Err("the server does not answer".into())
                } else {
                    Ok(())
                };
            };
            self.heard_us = now.mono_us;
            if self.keys.is_empty() {
                self.on_scan(executor.calls(), &reply).ok_or(INVALID)?;
            } else if let Some(ttl_ms) = self.ttl_ms.take() {
                let key = self.keys.pop().unwrap_or_default();
                // (Otherwise it was deleted meanwhile.)
                if let Some(payload) = RawReply(&reply)
                    .text()
                    .filter(|_| ttl_ms == -1 || ttl_ms > 0)
                {
                    self.restore(executor, now, &key, ttl_ms.max(0), payload)?;
                }
            } else {
                self.ttl_ms = Some(RawReply(&reply).integer().ok_or(INVALID)?);
            }
        }
        Ok(())
    }

    fn on_scan(&mut self, calls: &mut Calls, reply: &Bytes) -> Option<()> {
        let [cursor, keys] = RawReply(reply).elements()[..] else {
            return None;
        };
        let mut commands = Vec::new();
        for key in keys.elements() {
            let key = key.text()?;
            if self.slots.contains(slot_of(key)) {
                write_command(&mut commands, &[b"PTTL", key]);
                write_command(&mut commands, &[b"DUMP", key]);
                self.keys.push(key.to_vec());
            }
        }
        self.keys.reverse();
        self.scans = cursor.text()? != b"0";
        if self.scans {
            write_command(&mut commands, &[b"SCAN", cursor.text()?, b"COUNT", COUNT]);
        }
        if !commands.is_empty() {
            calls.send_encoded(self.call, commands.into());
        }
        Some(())
    }

    fn restore(
        &mut self,
        executor: &mut Executor<'_>,
        now: Now,
        key: &[u8],
        ttl_ms: i64,
        payload: &[u8],
    ) -> Result<(), String> {
        let (cluster, slot) = (cluster(executor), slot_of(key));
        if cluster.is_open(slot) || cluster.offer_of(slot) != Offer::Open {
            return Err(format!("slot {slot} is moving"));
        }
        if let Some(why) = executor.disk_refusal() {
            return Err(why);
        }
        if !executor.has_enough_replicas(now) {
            return Err("there are not enough replicas".into());
        }
        if !executor.make_room(now) {
            return Err("this node has reached its maxmemory".into());
        }
        let ttl = ttl_ms.to_string();
        let words: [&[u8]; 5] = [b"RESTORE", key, ttl.as_bytes(), payload, b"REPLACE"];
        let command = executor
            .commands()
            .find_original(words[0])
            .expect("a command");
        let mut request = Request::new(&words[..4 + usize::from(self.replaces)], Some(command));
        let store = &executor.keyspace().store;
        let found = store.find_entry(self.session.db, store.hasher().key(key));
        let deadline = found.as_ref().and_then(|(_, entry)| entry.deadline());
        if deadline.is_some_and(|at| at < now.unix_ms()) {
            request.args = &words;
        } else if let Some((_, entry)) = found.filter(|_| !self.replaces) {
            // (SCAN may name a key twice, and an import may be repeated.)
            let is_same = deadline.is_some() == (ttl_ms > 0)
                && entry
                    .read(|value| holds(&Limits::new(executor.config(), store), value, payload));
            if !is_same && self.conflicts == 0 {
                let shown = &key[..key.len().min(SHOWN_KEY_BYTES)];
                self.first_conflict = shown.escape_ascii().to_string();
            }
            self.conflicts += u64::from(!is_same);
            return Ok(());
        }
        executor.execute(&mut self.session, now, command, &request);
        let out = &mut self.session.out;
        let error = out.whole().and_then(|reply| RawReply(reply).error());
        let error = error.map(|error| format!("{}: {}", key.escape_ascii(), error.escape_ascii()));
        out.advance(out.pending() as usize);
        self.imported += u64::from(error.is_none());
        error.map_or(Ok(()), Err)
    }
}

/// Whether a value is the one in a payload of DUMP.
fn holds(limits: &Limits, value: ValueRef<'_>, payload: &[u8]) -> bool {
    let dumped = rdb::dump::restore(payload, crate::registry::TYPES).ok();
    let dumped = dumped.and_then(|dumped| decode_value(dumped, limits).ok());
    dumped.is_some_and(|dumped| digest::are_equal([value, dumped.view()]))
}
