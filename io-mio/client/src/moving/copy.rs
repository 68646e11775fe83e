//! Copies keys by DUMP and RESTORE, and compares them.

use super::feed::{Changes, Feed, Write};
use super::formats::Formats;
use super::large::{Copied, LARGE_BYTES, Large, Verdict};
use super::side::{Side, odd_reply, offset_in};
use super::{Failure, Outcome, definitions, quoted, series};
use crate::resp::Value;

/// The keys of one pipeline are at most so many, and their number is adapted to give about so many bytes.
const BATCH_KEYS: usize = 1000;
const BATCH_BYTES: usize = 4 << 20;

/// What expires so soon is not compared: it may be gone on one side only.
const EXPIRY_MARGIN_MS: i64 = 5000;

/// A payload ends with a version and a checksum. One of a module's type begins with this byte.
const FOOTER_BYTES: usize = 10;
const MODULE_TYPE: u8 = 7;

/// A key's value.
struct Dump {
    payload: Vec<u8>,
    deadline_ms: Option<i64>,
    /// Where the replication stream ended, if that was asked.
    offset: Option<u64>,
}

/// Why keys are copied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// For the first time. They will be compared with all others.
    Scan,
    /// They have changed. Their copies are compared at once.
    Change,
}

/// Makes the target's keys like the source's.
pub(super) struct Copier<'a> {
    pub source: &'a mut Side,
    pub target: &'a mut Side,
    pub feed: &'a Feed,
    /// How many keys and writes were sent because of changes.
    pub changes: u64,
    formats: Formats,
    large: Large,
    batch_keys: usize,
    /// The target takes no larger payload.
    most_bytes: u64,
    has_rules: bool,
    has_blessings: bool,
}

impl<'a> Copier<'a> {
    pub(super) fn new(
        source: &'a mut Side,
        target: &'a mut Side,
        feed: &'a Feed,
        formats: Formats,
    ) -> Outcome<Copier<'a>> {
        let mut most_bytes = u64::MAX;
        for node in &mut target.nodes {
            for limit in ["proto-max-bulk-len", "client-query-buffer-limit"] {
                most_bytes = most_bytes.min(node.setting(limit)?);
            }
        }
        Ok(Copier {
            has_blessings: has_blessings(source)?,
            large: Large::default(),
            changes: 0,
            batch_keys: 1,
            has_rules: false,
            most_bytes,
            source,
            target,
            feed,
            formats,
        })
    }

    pub(super) fn apply(&mut self, changes: Changes) -> Outcome {
        self.has_blessings |= changes.has_blessings;
        if changes.has_functions {
            definitions::copy_functions(self.source, self.target)?;
        }
        // First the keys: a write that follows another kind of change is then in the copy, and is skipped.
        for (db, keys) in changes.keys {
            self.copy(db, &Vec::from_iter(keys), Cause::Change)?;
        }
        for (db, keys) in self.repeat(&changes.writes)?.keys {
            self.copy(db, &Vec::from_iter(keys), Cause::Change)?;
        }
        Ok(())
    }

    /// Also deletes those that the source does not have.
    pub(super) fn copy(&mut self, db: u32, mut keys: &[Vec<u8>], cause: Cause) -> Outcome {
        while let Some(batch) = self.next_batch(db, &mut keys)? {
            // A write to a series changes others, which the source no longer names once the rule has ended.
            let mut linked = match self.has_rules && cause == Cause::Change {
                true => series::linked(self.target, batch)?,
                false => Vec::new(),
            };
            let of_modules = self.transfer(db, batch, cause)?;
            let series = series::among(self.source, of_modules)?;
            linked.extend(series::linked(self.source, &series)?);
            if !linked.is_empty() {
                self.has_rules = true;
                self.copy_with_rules(db, &linked, cause)?;
            }
        }
        Ok(())
    }

    /// Copies those that differ. Mostly they have just changed.
    pub(super) fn compare(&mut self, db: u32, mut keys: &[Vec<u8>]) -> Outcome {
        while let Some(batch) = self.next_batch(db, &mut keys)? {
            ask(self.target, batch, |_| false);
            self.target.flush()?;
            let originals = self.read_source(db, batch)?;
            let copies = receive(self.target, batch, |_| false)?;
            let different = Vec::from_iter(self.differing(batch, &originals, &copies).cloned());
            self.copy(db, &different, Cause::Change)?;
        }
        Ok(())
    }

    /// Deletes those of the target's keys that the source does not have.
    pub(super) fn drop_strays(&mut self, db: u32, keys: &[Vec<u8>]) -> Outcome {
        self.source.select(db)?;
        (keys.iter()).for_each(|key| self.source.send(key, &[b"EXISTS", &key[..]]));
        let found = keys.iter().zip(self.source.replies()?);
        let strays = found.filter(|(_, count)| *count == Value::Integer(0));
        let strays = Vec::from_iter(strays.map(|(key, _)| key.clone()));
        self.copy(db, &strays, Cause::Change)
    }

    fn next_batch<'k>(
        &mut self,
        db: u32,
        keys: &mut &'k [Vec<u8>],
    ) -> Outcome<Option<&'k [Vec<u8>]>> {
        self.source.select(db)?;
        self.target.select(db)?;
        let batch = keys.split_off(..self.batch_keys.min(keys.len()));
        Ok(batch.filter(|batch| !batch.is_empty()))
    }

    /// RESTORE ends the rules of a series, so a source and its destinations are copied together, and linked anew.
    fn copy_with_rules(&mut self, db: u32, linked: &[Vec<u8>], cause: Cause) -> Outcome {
        let families = series::Families::of(self.source, linked)?;
        families.check_slots(self.target).map_err(Failure::Fatal)?;
        let (mut keys, mut present) = (&families.keys[..], Vec::new());
        while let Some(batch) = self.next_batch(db, &mut keys)? {
            present.extend(self.transfer(db, batch, cause)?);
        }
        families.link(self.target, &present)
    }

    /// Copies one batch. Returns its keys that have a module's type.
    fn transfer(&mut self, db: u32, keys: &[Vec<u8>], cause: Cause) -> Outcome<Vec<Vec<u8>>> {
        let originals = self.read_source(db, keys)?;
        self.write(keys, &originals)?;
        if self.has_blessings {
            copy_blessings(self.source, self.target, keys)?;
        }
        if cause == Cause::Change {
            self.changes += keys.len() as u64;
            ask(self.target, keys, |_| false);
            let copies = receive(self.target, keys, |_| false)?;
            if let Some(key) = self.differing(keys, &originals, &copies).next() {
                return Err(Failure::Fatal(format!(
                    "The target has not kept {} as it was copied. Does it evict keys, or does somebody write to it?",
                    quoted(key)
                )));
            }
        }
        let mut of_modules = Vec::new();
        for (key, dump) in keys.iter().zip(&originals) {
            if cause == Cause::Change || self.large.contains(db, key) {
                let large = dump.as_ref().filter(|it| it.payload.len() >= LARGE_BYTES);
                let copied = large.map(|it| Copied {
                    offset: (it.offset).filter(|_| !(self.formats.has_timed_elements)(&it.payload)),
                    deadline_ms: it.deadline_ms,
                });
                self.large.on_copied(self.feed, db, key, copied);
            }
            if dump.as_ref().is_some_and(|it| it.payload[0] == MODULE_TYPE) {
                of_modules.push(key.clone());
            }
        }
        Ok(of_modules)
    }

    fn read_source(&mut self, db: u32, keys: &[Vec<u8>]) -> Outcome<Vec<Option<Dump>>> {
        let is_large = |key: &[u8]| self.large.contains(db, key);
        ask(self.source, keys, is_large);
        let dumps = receive(self.source, keys, is_large)?;
        let bytes: usize = dumps.iter().flatten().map(|it| it.payload.len()).sum();
        let fitting = keys.len() * BATCH_BYTES / bytes.max(1);
        self.batch_keys = fitting.clamp(1, BATCH_KEYS.min(2 * self.batch_keys));
        Ok(dumps)
    }

    fn write(&mut self, keys: &[Vec<u8>], dumps: &[Option<Dump>]) -> Outcome {
        for (key, dump) in keys.iter().zip(dumps) {
            let Some(dump) = dump else {
                self.target.send(key, &[b"UNLINK", &key[..]]);
                continue;
            };
            if dump.payload.len() as u64 > self.most_bytes {
                return Err(Failure::Fatal(format!(
                    "{} takes {} bytes. Set the target's proto-max-bulk-len and client-query-buffer-limit above that",
                    quoted(key),
                    dump.payload.len()
                )));
            }
            let deadline = dump.deadline_ms.unwrap_or(0).to_string();
            let words: [&[u8]; 6] = [
                b"RESTORE",
                key,
                deadline.as_bytes(),
                &dump.payload,
                b"REPLACE",
                b"ABSTTL",
            ];
            self.target.send(key, &words);
        }
        for (key, reply) in keys.iter().zip(self.target.attempts()?) {
            reply.map_err(|why| {
                Failure::Fatal(format!("The target refuses {}: {why}", quoted(key)))
            })?;
        }
        Ok(())
    }

    fn differing<'k>(
        &self,
        keys: &'k [Vec<u8>],
        originals: &[Option<Dump>],
        copies: &[Option<Dump>],
    ) -> impl Iterator<Item = &'k Vec<u8>> {
        let horizon_ms = self.source.now_ms().max(self.target.now_ms()) + EXPIRY_MARGIN_MS;
        let tolerance_ms = if tells_deadlines(self.source) {
            0
        } else {
            1000
        };
        let are_equal = move |both: [&Option<Dump>; 2]| {
            let lasts = |it: &&Dump| it.deadline_ms.is_none_or(|at| at > horizon_ms);
            let both = both.map(|it| it.as_ref().filter(lasts));
            if let [Some(one), Some(other)] = both {
                let [a, b] = [one, other].map(|it| it.deadline_ms.unwrap_or(0));
                if a.abs_diff(b) > tolerance_ms {
                    return false;
                }
            }
            let payloads = both.map(|it| it.map(|dump| &dump.payload[..]));
            let [one, other] = payloads.map(|it| it.map(|all| &all[..all.len() - FOOTER_BYTES]));
            one == other || (self.formats.are_equal)(payloads, horizon_ms.unsigned_abs())
        };
        let all = keys.iter().zip(originals.iter().zip(copies));
        all.filter_map(move |(key, (original, copy))| (!are_equal([original, copy])).then_some(key))
    }

    /// Repeats writes on large values. Returns the keys that have to be copied instead.
    fn repeat(&mut self, writes: &[Write]) -> Outcome<Changes> {
        let mut left = Changes::default();
        let runs = writes.chunk_by(|a, b| a.key.0 == b.key.0);
        for batch in runs.flat_map(|run| run.chunks(BATCH_KEYS)) {
            self.target.select(batch[0].key.0)?;
            let (mut sent, now_ms) = (Vec::new(), self.target.now_ms());
            for write in batch {
                let key = &write.key.1;
                match self.large.judge(write, self.source.owner(key), now_ms) {
                    Verdict::Skip => {}
                    Verdict::CopyAgain => left.add(write.key.clone()),
                    Verdict::Repeat => {
                        self.target.send(key, &write.words);
                        sent.push(write);
                    }
                }
            }
            self.changes += sent.len() as u64;
            for (write, reply) in sent.into_iter().zip(self.target.attempts()?) {
                if reply.is_err() {
                    left.add(write.key.clone());
                }
            }
        }
        Ok(left)
    }
}

/// Redis 6.2 tells only how long a key has left.
fn tells_deadlines(side: &Side) -> bool {
    side.nodes.iter().all(|node| node.version() >= vec![7])
}

/// Queues the commands that read these keys. A key that changes between the two is read again, as after any change.
fn ask(side: &mut Side, keys: &[Vec<u8>], with_offset: impl Fn(&[u8]) -> bool) {
    let expiry: &[u8] = if tells_deadlines(side) {
        b"PEXPIRETIME"
    } else {
        b"PTTL"
    };
    for key in keys {
        let is_transaction = with_offset(key);
        if is_transaction {
            side.send(key, &["MULTI"]);
            side.send(key, &["ROLE"]);
        }
        side.send(key, &[b"DUMP", &key[..]]);
        side.send(key, &[expiry, key]);
        if is_transaction {
            side.send(key, &["EXEC"]);
        }
    }
}

/// Takes the replies to [`ask`].
fn receive(
    side: &mut Side,
    keys: &[Vec<u8>],
    with_offset: impl Fn(&[u8]) -> bool,
) -> Outcome<Vec<Option<Dump>>> {
    let mut replies = side.replies()?.into_iter();
    let base_ms = if tells_deadlines(side) {
        0
    } else {
        side.now_ms()
    };
    let dump_of =
        |replies: &mut dyn Iterator<Item = Value>, offset| match (replies.next(), replies.next()) {
            (Some(Value::Null), _) | (_, Some(Value::Integer(-2))) => Ok(None),
            (Some(Value::Bulk(payload)), Some(Value::Integer(ms)))
                if payload.len() > FOOTER_BYTES =>
            {
                let deadline_ms = (ms >= 0).then(|| ms.saturating_add(base_ms));
                Ok(Some(Dump {
                    payload,
                    deadline_ms,
                    offset,
                }))
            }
            _ => Err(odd_reply("DUMP")),
        };
    let read = |key: &Vec<u8>| {
        if !with_offset(key) {
            return dump_of(&mut replies, None);
        }
        // After those to MULTI and the three that it has queued.
        let Some(Value::Array(results)) = replies.nth(4) else {
            return Err(odd_reply("EXEC"));
        };
        let offset = offset_in(results.first())?;
        dump_of(&mut results.into_iter().skip(1), Some(offset))
    };
    keys.iter().map(read).collect()
}

/// Whether any key is protected from eviction, which a payload does not tell.
fn has_blessings(source: &mut Side) -> Outcome<bool> {
    for db in source.databases() {
        source.select(db)?;
        for node in &mut source.nodes {
            let probe = node.attempt(&["BLESS", "SCAN", "0", "NO-EVICT"])?;
            let has_command = !probe.is_err_and(|why| why.starts_with("ERR unknown"));
            let mut cursor = has_command.then(|| String::from("0"));
            while let Some(at) = cursor {
                let keys;
                (cursor, keys) = node.scan(&["BLESS", "SCAN", &at, "NO-EVICT", "COUNT", "1000"])?;
                if !keys.is_empty() {
                    return Ok(true);
                }
            }
        }
    }
    Ok(false)
}

fn copy_blessings(source: &mut Side, target: &mut Side, keys: &[Vec<u8>]) -> Outcome {
    (keys.iter()).for_each(|key| source.send(key, &[&b"BLESS"[..], b"GET", key]));
    let originals = source.attempts()?;
    for (key, reply) in keys.iter().zip(&originals) {
        let is_blessed = matches!(reply, Ok(Value::Array(flags)) if !flags.is_empty());
        let action: &[u8] = if is_blessed { b"SET" } else { b"CLEAR" };
        target.send(key, &[b"BLESS", action, key, b"NO-EVICT"]);
    }
    let replies = originals.into_iter().chain(target.attempts()?);
    let mut errors = replies.filter_map(Result::err);
    match errors.find(|why| !why.contains("no such key")) {
        Some(why) => Err(Failure::Fatal(format!("BLESS has failed: {why}"))),
        None => Ok(()),
    }
}
