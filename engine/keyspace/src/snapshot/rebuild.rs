//! Writes the dataset as commands: the base of the append-only file with `aof-use-rdb-preamble no`.
//!
//! ```text
//! FUNCTION LOAD code…
//! SELECT db, then the commands that make its definitions, such as FT.CREATE
//! SELECT db, then for each key:
//!   string   SET key value [APPEND key rest]… hash    HMSET key field value…  [HPEXPIREAT key ms FIELDS 1 field]…
//!   list     RPUSH key element…               set     SADD key member…  [SPEXPIREAT key ms MEMBERS 1 member]…
//!   zset     ZADD key score member…           stream  see `StreamJob`
//!   a registered type   RESTORE key 0 payload
//!   PEXPIREAT key ms                          if it expires
//!   BLESS SET key NO-EVICT                    if it is never evicted
//!   REPLCONF GETACK * ITEM …                  if memcached's protocol wrote it: see [`ItemMeta`]
//! ```
//!
//! As for a snapshot, the store is walked in steps, and a large value is written in many steps from a shared reference
//! to its state at the beginning. [`CommandWriter::take`] returns only whole commands. Redis has no commands for some
//! data, which is lost: times of last use, and when consumers were last seen.

pub mod stream;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;

use crate::data::expiring::Expiring;
use crate::data_type::{Purpose, Saving};
use crate::module::definitions;
use crate::rdb::dump::{Pieces, Shape};
use crate::resp::{write_command, write_header, write_word};
use crate::store::{ItemMeta, Object, SnapshotItem, SnapshotValue, Store, ValueRef};
use crate::value::hash::Hash;
use crate::value::hashtable::Position;
use crate::value::list::{End, List};
use crate::value::long_text::{Held, LongText};
use crate::value::number::{write_f64, write_i64};
use crate::value::set::Set;
use crate::value::zset::ZSet;
use stream::StreamJob;

/// Approximate number of bytes written in one step.
const STEP_BYTES: usize = 32 * 1024;

/// Approximate number of bytes in a part of a payload.
const PIECE_BYTES: usize = 512;

/// The most elements in one command, as in Redis.
const MAX_PER_COMMAND: usize = 64;

/// Writes a walk of the store as commands.
pub struct CommandWriter {
    out: Vec<u8>,
    db: Option<usize>,
    /// Values to write; the first is being written.
    jobs: VecDeque<Job>,
    walked: bool,
    /// The number of keys written or begun.
    pub keys: u64,
}

/// A value that is being written, in its state at the beginning.
struct Job {
    db: usize,
    key: Vec<u8>,
    deadline: Option<u64>,
    item: Option<ItemMeta>,
    is_blessed: bool,
    value: JobValue,
}

pub(super) enum JobValue {
    Hash(Hash, Position),
    /// With the index of the next element.
    List(Rc<List>, usize),
    Set(Set, Position),
    /// With whether it was begun.
    Held(Held, bool),
    /// With the index of the next byte.
    Str(LongText, usize),
    Stream(StreamJob),
    /// A value of a registered type, with its payload so far, until that is written.
    Registered(Saving, Option<Box<Pieces>>),
    /// With the rank of the next member.
    ZSet(ZSet, usize),
}

impl CommandWriter {
    /// `walks`: whether [`Store::begin_walk`] was called; otherwise the base has no keys.
    pub fn new(store: &Store, walks: bool) -> CommandWriter {
        let mut out = Vec::new();
        for code in store.functions() {
            write_command(&mut out, &[b"FUNCTION", b"LOAD", code]);
        }
        for db in (0..store.databases().len()).filter(|db| walks && store.has_indexes(*db)) {
            let commands = definitions::all(store).flat_map(|(_, it)| (it.commands)(store, db));
            for (at, command) in commands.enumerate() {
                if at == 0 {
                    write_select(&mut out, db);
                }
                write_command(&mut out, &Vec::from_iter(command.iter().map(Vec::as_slice)));
            }
        }
        CommandWriter {
            out,
            db: None,
            jobs: VecDeque::new(),
            walked: !walks,
            keys: 0,
        }
    }

    /// Writes a command before the keys.
    pub fn add(&mut self, command: &[&[u8]]) {
        write_command(&mut self.out, command);
    }

    /// Cancels the rewrite. Values that only it still holds are freed in steps.
    pub fn abandon(self, store: &mut Store) {
        for job in self.jobs {
            job.value.discard(store);
        }
    }

    /// Takes the commands written so far.
    pub fn take(&mut self) -> Bytes {
        mem::take(&mut self.out).into()
    }

    /// The number of bytes that were not taken.
    pub fn pending(&self) -> usize {
        self.out.len()
    }

    /// Writes up to `pieces` buckets, or parts of large values; returns true when all is written.
    pub fn step(&mut self, store: &mut Store, pieces: usize) -> bool {
        for _ in 0..pieces {
            if self.out.len() >= STEP_BYTES {
                return false;
            }
            if let Some(job) = self.jobs.front_mut() {
                if self.db != Some(job.db) {
                    self.db = Some(job.db);
                    write_select(&mut self.out, job.db);
                }
                if !job.value.step(&mut self.out, &job.key) {
                    continue;
                }
                write_pexpireat(&mut self.out, &job.key, job.deadline);
                write_blessing(&mut self.out, &job.key, job.is_blessed);
                write_item(&mut self.out, &job.key, job.item);
                if let Some(job) = self.jobs.pop_front() {
                    job.value.discard(store);
                }
            } else if self.walked {
                return true;
            } else {
                self.walked = store.walk_step(|item| self.item(item));
            }
        }
        false
    }

    fn item(&mut self, item: SnapshotItem<'_>) {
        self.keys += 1;
        let value = match item.value {
            SnapshotValue::Held(text) => JobValue::Held(text, false),
            SnapshotValue::Plain(value) => match self.plain(&item, value) {
                Some(value) => value,
                None => return,
            },
        };
        self.jobs.push_back(Job {
            db: item.db,
            key: item.key.to_vec(),
            deadline: item.deadline,
            item: item.item,
            is_blessed: item.is_blessed,
            value,
        });
    }

    /// Writes a string, unless it is long; returns other values, to be written in steps.
    fn plain(&mut self, item: &SnapshotItem<'_>, value: ValueRef<'_>) -> Option<JobValue> {
        Some(match value {
            ValueRef::Inline(bytes) => {
                self.string(item, bytes);
                return None;
            }
            ValueRef::Int(n) => {
                let mut text = Vec::new();
                write_i64(&mut text, n);
                self.string(item, &text);
                return None;
            }
            ValueRef::Object(Object::Str(bytes)) if bytes.len() <= STEP_BYTES => {
                self.string(item, bytes);
                return None;
            }
            ValueRef::Object(object) => JobValue::of(item.key, object),
        })
    }

    fn string(&mut self, item: &SnapshotItem<'_>, value: &[u8]) {
        if self.db != Some(item.db) {
            self.db = Some(item.db);
            write_select(&mut self.out, item.db);
        }
        write_command(&mut self.out, &[b"SET", item.key, value]);
        write_pexpireat(&mut self.out, item.key, item.deadline);
        write_blessing(&mut self.out, item.key, item.is_blessed);
        write_item(&mut self.out, item.key, item.item);
    }
}

impl JobValue {
    /// A value as it is now, shared with the store until that changes it.
    pub(super) fn of(key: &[u8], object: &Object) -> JobValue {
        match object {
            Object::Str(bytes) => JobValue::Str(bytes.clone(), 0),
            Object::Hash(hash) => JobValue::Hash(hash.clone(), Position::default()),
            Object::List(list) => JobValue::List(Rc::clone(list), 0),
            Object::Set(set) => JobValue::Set(set.clone(), Position::default()),
            Object::Stream(stream) => JobValue::Stream(StreamJob::new(Rc::clone(stream))),
            Object::Module(value) => JobValue::Registered(
                Saving::new(value.clone(), key, Purpose::Keep),
                Some(Box::new(Pieces::new(Shape::Registered(value.info()), true))),
            ),
            Object::ZSet(set) => JobValue::ZSet(set.clone(), 0),
        }
    }

    /// Frees a value that is no longer needed. It may hold the last reference to it, so the store frees it in steps.
    pub(super) fn discard(self, store: &mut Store) {
        store.discard_object(match self {
            JobValue::Hash(hash, _) => Object::Hash(hash),
            JobValue::List(list, _) => Object::List(list),
            JobValue::Set(set, _) => Object::Set(set),
            JobValue::Held(..) | JobValue::Str(..) => return,
            JobValue::Stream(job) => Object::Stream(job.stream),
            JobValue::Registered(saving, _) => Object::Module(saving.into_value()),
            JobValue::ZSet(set, _) => Object::ZSet(set),
        });
    }

    /// Writes the next commands, if any; returns true at the end.
    pub(super) fn step(&mut self, out: &mut Vec<u8>, key: &[u8]) -> bool {
        match self {
            JobValue::Hash(hash, at) => match hash.as_table() {
                None => {
                    let pairs: Vec<_> = hash.iter().map(|(f, v)| (f.text(), v.text())).collect();
                    for some in pairs.chunks(MAX_PER_COMMAND) {
                        let some = some.iter().map(|(field, value)| (&field[..], &value[..]));
                        write_pairs(out, key, hash, &some.collect::<Vec<_>>());
                    }
                    true
                }
                Some(table) => {
                    let mut pairs = table.iter_from(*at);
                    let some: Vec<_> = pairs.by_ref().take(MAX_PER_COMMAND).collect();
                    write_pairs(out, key, hash, &some);
                    *at = pairs.position();
                    some.len() < MAX_PER_COMMAND
                }
            },
            JobValue::List(list, at) => {
                let mut args = CommandBuilder::new(b"RPUSH", key);
                list.visit(*at, MAX_PER_COMMAND, End::Front, |element| {
                    args.push(&element.text());
                    true
                });
                *at += args.write(out);
                *at >= list.len()
            }
            JobValue::Set(set, at) => {
                let (mut args, mut times) = (CommandBuilder::new(b"SADD", key), Vec::new());
                let mut add = |member: &[u8]| {
                    args.push(member);
                    if args.count == MAX_PER_COMMAND {
                        args.write(out);
                    }
                    write_time::<Set>(&mut times, key, member, set.time(member));
                };
                let next = set.part(*at, MAX_PER_COMMAND, &mut add);
                if set.as_table().is_none() {
                    set.iter().for_each(|member| add(&member.text()));
                }
                args.write(out);
                out.append(&mut times);
                *at = next.unwrap_or_default();
                next.is_none()
            }
            JobValue::Held(text, begun) => {
                let verb: &[u8] = if *begun { b"APPEND" } else { b"SET" };
                text.read(|piece| write_command(out, &[verb, key, piece]));
                *begun = true;
                text.is_over()
            }
            JobValue::Str(text, at) => {
                let verb: &[u8] = if *at == 0 { b"SET" } else { b"APPEND" };
                let next = text.len().min(*at + STEP_BYTES);
                write_command(out, &[verb, key, &text[*at..next]]);
                *at = next;
                next == text.len()
            }
            JobValue::Stream(job) => job.step(out, key),
            JobValue::Registered(saving, payload) => {
                let step = |pieces: &mut Box<Pieces>| {
                    pieces.cut();
                    saving.step(&mut pieces.encoder, PIECE_BYTES)
                };
                if let Some(pieces) = payload.take_if(step) {
                    write_restore(out, key, &pieces.end());
                }
                payload.is_none()
            }
            JobValue::ZSet(set, at) => {
                let mut args = CommandBuilder::new(b"ZADD", key);
                let next = set.len().min(*at + MAX_PER_COMMAND);
                let mut score = Vec::new();
                for (member, value) in set.slice(*at..next, false) {
                    score.clear();
                    write_f64(&mut score, value);
                    args.push(&score);
                    args.push(&member.text());
                }
                args.write(out);
                *at = next;
                next == set.len()
            }
        }
    }
}

fn write_restore(out: &mut Vec<u8>, key: &[u8], payload: &[Bytes]) {
    write_header(out, 4);
    for word in [b"RESTORE", key, b"0"] {
        write_word(out, word);
    }
    let len: usize = payload.iter().map(Bytes::len).sum();
    out.extend_from_slice(format!("${len}\r\n").as_bytes());
    out.reserve(len + 2);
    payload
        .iter()
        .for_each(|piece| out.extend_from_slice(piece));
    out.extend_from_slice(b"\r\n");
}

fn write_item(out: &mut Vec<u8>, key: &[u8], item: Option<ItemMeta>) {
    if let Some(item) = item {
        write_command(out, &ItemMeta::command(&item.text(), key));
    }
}

fn write_pairs(out: &mut Vec<u8>, key: &[u8], hash: &Hash, pairs: &[(&[u8], &[u8])]) {
    let mut args = CommandBuilder::new(b"HMSET", key);
    for (field, value) in pairs {
        args.push(field);
        args.push(value);
    }
    args.write(out);
    if hash.next_time().is_none() {
        return;
    }
    for (field, _) in pairs {
        write_time::<Hash>(out, key, field, hash.time(field));
    }
}

/// Gives a field or member its expiry, if it has one.
fn write_time<C: Expiring>(out: &mut Vec<u8>, key: &[u8], name: &[u8], time: Option<u64>) {
    if let Some(time) = time {
        let (words, time) = (C::WORDS, format!("{time}"));
        let keyword = words.keyword.as_bytes();
        write_command(
            out,
            &[words.expire_at, key, time.as_bytes(), keyword, b"1", name],
        );
    }
}

/// A command under construction, whose number of arguments is not known yet.
struct CommandBuilder<'a> {
    name: &'a [u8],
    key: &'a [u8],
    body: Vec<u8>,
    count: usize,
}

impl<'a> CommandBuilder<'a> {
    fn new(name: &'a [u8], key: &'a [u8]) -> CommandBuilder<'a> {
        CommandBuilder {
            name,
            key,
            body: Vec::new(),
            count: 0,
        }
    }

    fn push(&mut self, arg: &[u8]) {
        self.count += 1;
        write_word(&mut self.body, arg);
    }

    /// Writes the command if it has arguments besides the key, and starts the next; returns the number of these
    /// arguments.
    fn write(&mut self, out: &mut Vec<u8>) -> usize {
        if self.count > 0 {
            write_header(out, self.count + 2);
            write_word(out, self.name);
            write_word(out, self.key);
            out.append(&mut self.body);
        }
        mem::take(&mut self.count)
    }
}

pub(super) fn write_select(out: &mut Vec<u8>, db: usize) {
    let mut text = Vec::new();
    write_i64(&mut text, db as i64);
    write_command(out, &[b"SELECT", &text]);
}

pub(super) fn write_blessing(out: &mut Vec<u8>, key: &[u8], is_blessed: bool) {
    if is_blessed {
        write_command(out, &[b"BLESS", b"SET", key, b"NO-EVICT"]);
    }
}

pub(super) fn write_pexpireat(out: &mut Vec<u8>, key: &[u8], deadline: Option<u64>) {
    if let Some(at) = deadline {
        write_command(out, &[b"PEXPIREAT", key, format!("{at}").as_bytes()]);
    }
}
