//! What hashes whose fields expire share with sets whose members do. Both are called *elements* here.
//!
//! Commands do not see expired elements. A primary deletes them when a command names them, or soon after in the
//! background (`executor::field_upkeep`), and journals an HDEL or SREM; a replica waits for that.

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::collection::{self, Reading};
use super::context::Data;
use super::error::Outcome;
use super::field_options::{ExpireOptions, parse_only_fields, parse_time};
use super::string_options::TimeUnit;
use crate::changes::Cause;
use crate::config::NotifyEvents;
use crate::store::{Collection, Key, Place, Signal};
use crate::value::hash::Hash;
use crate::value::number::ItoaBuffer;
use crate::value::set::{self, Set};
use crate::value::times::Times;

/// A collection whose elements can expire. Times are Unix milliseconds.
pub trait Expiring: Collection {
    /// The words of its commands, errors and events.
    const WORDS: &'static Words;

    /// What it needs to know to store a time.
    type Limits;

    /// The limits that hold now.
    fn limits(d: &Data<'_>) -> Self::Limits;

    /// The times, if an element has or once had one.
    fn times(&self) -> Option<&Times>;

    /// Whether it has an element, expired or not.
    fn has(&self, name: &[u8]) -> bool;

    /// Called by a command that may set times, whether it does or not.
    fn before_expire(&mut self, _limits: &Self::Limits) {}

    /// Sets or removes the time of an element that exists.
    fn put_time(&mut self, name: &[u8], time: Option<u64>, limits: &Self::Limits);

    /// Removes an element.
    fn delete(&mut self, name: &[u8]);

    /// Removes up to `limit` elements that expire before `before`, and returns them.
    fn delete_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>>;

    /// The time of an element, if it has one; `None` if it does not exist, or expires before `before`.
    fn live_time(&self, name: &[u8], before: u64) -> Option<Option<u64>> {
        match self.times().and_then(|times| times.get(name)) {
            Some(time) => (time >= before).then_some(Some(time)),
            None => self.has(name).then_some(None),
        }
    }
}

/// The words in which the commands of two types differ.
pub struct Words {
    /// What precedes the list of elements.
    pub keyword: &'static str,
    /// What errors call an element, and the same with a capital.
    pub(super) noun: &'static str,
    pub(super) capitalised: &'static str,
    /// XX goes with GT and LT, as in Valkey, and a wrong count gets the error of Redis 8.0.
    pub(super) is_lenient: bool,
    /// The command that removes elements.
    pub delete: &'static [u8],
    /// The command that gives them an absolute time.
    pub expire_at: &'static [u8],
    pub(super) persist: &'static [u8],
    /// The class of its events.
    pub class: NotifyEvents,
    /// The event for elements that have expired.
    pub expired_event: &'static str,
    pub(super) deleted_event: &'static str,
    pub(super) timed_event: &'static str,
    pub(super) kept_event: &'static str,
}

impl Expiring for Hash {
    const WORDS: &'static Words = &Words {
        keyword: "FIELDS",
        noun: "field",
        capitalised: "Field",
        is_lenient: true,
        delete: b"HDEL",
        expire_at: b"HPEXPIREAT",
        persist: b"HPERSIST",
        class: NotifyEvents::HASH,
        expired_event: "hexpired",
        deleted_event: "hdel",
        timed_event: "hexpire",
        kept_event: "hpersist",
    };

    type Limits = (u64, u64);

    fn limits(d: &Data<'_>) -> (u64, u64) {
        d.keyspace.store.hasher().keys()
    }

    fn times(&self) -> Option<&Times> {
        Hash::times(self)
    }

    fn has(&self, name: &[u8]) -> bool {
        self.contains(name)
    }

    fn before_expire(&mut self, hash_key: &(u64, u64)) {
        self.expect_times(*hash_key);
    }

    fn put_time(&mut self, name: &[u8], time: Option<u64>, hash_key: &(u64, u64)) {
        self.set_time(name, time, *hash_key);
    }

    fn delete(&mut self, name: &[u8]) {
        self.remove(name);
    }

    fn delete_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        self.take_due(before, limit)
    }
}

impl Expiring for Set {
    const WORDS: &'static Words = &Words {
        keyword: "MEMBERS",
        noun: "member",
        capitalised: "Member",
        is_lenient: false,
        delete: b"SREM",
        expire_at: b"SPEXPIREAT",
        persist: b"SPERSIST",
        class: NotifyEvents::SET,
        expired_event: "sexpired",
        deleted_event: "srem",
        timed_event: "sexpire",
        kept_event: "spersist",
    };

    type Limits = set::Limits;

    fn limits(d: &Data<'_>) -> set::Limits {
        super::set::limits(d.config, &d.keyspace.store)
    }

    fn times(&self) -> Option<&Times> {
        Set::times(self)
    }

    fn has(&self, name: &[u8]) -> bool {
        self.contains(name)
    }

    fn put_time(&mut self, name: &[u8], time: Option<u64>, limits: &set::Limits) {
        self.set_time(name, time, limits);
    }

    fn delete(&mut self, name: &[u8]) {
        self.remove(name);
    }

    fn delete_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        self.take_due(before, limit)
    }
}

/// Reply codes for one element.
mod reply_code {
    pub(crate) const NO_ELEMENT: i64 = -2;
    pub(crate) const NO_TIME: i64 = -1;
    pub(crate) const REFUSED: i64 = 0;
    pub(crate) const DONE: i64 = 1;
    pub(crate) const DELETED: i64 = 2;
}

/// Whether an element with this new time is deleted at once. (On a replica, and while a file is loaded, only the primary's
/// command deletes it.)
pub(super) fn is_past(d: &Data<'_>, time: u64) -> bool {
    time <= d.now.unix_ms() && d.obeys_past_deadlines()
}

/// Elements or words. Most commands have few.
pub(super) type Names<'a> = SmallVec<&'a [u8], 8>;

/// The changes that a command made to the elements of one collection.
#[derive(Default)]
pub(super) struct Changes<'a> {
    /// Elements that got the new time.
    pub timed: Names<'a>,
    /// The condition (NX, XX, GT or LT) that these met.
    pub condition: Option<&'a [u8]>,
    /// Elements that no longer expire.
    pub kept: Names<'a>,
    /// Elements that were deleted.
    pub deleted: Names<'a>,
    /// HGETDEL: all fields that it names. It is journalled as one HDEL of them, as in Redis.
    pub named: Option<&'a [&'a [u8]]>,
}

impl Changes<'_> {
    /// Journals the changes, and publishes their keyspace events; `at` is the new time.
    pub(super) fn publish<C: Expiring>(
        &self,
        d: &mut Data<'_>,
        key: Key<'_>,
        place: Place,
        at: u64,
    ) {
        let words = C::WORDS;
        journal_expiry::<C>(d, key, at, self.condition, &self.timed);
        if !self.kept.is_empty() {
            journal_elements::<C>(d, &[words.persist, key.bytes], &self.kept);
            d.notify_elements(words.class, words.kept_event, key, &self.kept);
        }
        if !self.timed.is_empty() {
            d.notify_elements(words.class, words.timed_event, key, &self.timed);
        }
        if !self.deleted.is_empty() {
            match self.named {
                Some(named) => {
                    let command = [&[words.delete, key.bytes], named].concat();
                    d.keyspace.effects.instead(d.db, &command);
                }
                None => journal_deletions::<C>(d, key, &self.deleted),
            }
            d.notify_elements(words.class, words.deleted_event, key, &self.deleted);
            collection::delete_if_empty::<C>(d, key, place);
        }
    }
}

/// Journals a deletion for each element.
pub(super) fn journal_deletions<C: Expiring>(d: &mut Data<'_>, key: Key<'_>, names: &[&[u8]]) {
    for name in names {
        let words = [C::WORDS.delete, key.bytes, name];
        d.keyspace.effects.instead(d.db, &words);
    }
}

/// Journals a command that ends with `FIELDS n field …`, or with `MEMBERS`.
pub(super) fn journal_elements<C: Expiring>(d: &mut Data<'_>, start: &[&[u8]], names: &[&[u8]]) {
    if !d.keyspace.effects.are_read() {
        return d.keyspace.effects.nothing();
    }
    let count = ItoaBuffer::new(names.len() as i64);
    let mut words = Names::from(start);
    words.extend([C::WORDS.keyword.as_bytes(), &count]);
    words.extend(names);
    d.keyspace.effects.instead(d.db, &words);
}

/// Journals that elements expire at `at`. `condition` is an option that holds for all of them.
pub(super) fn journal_expiry<C: Expiring>(
    d: &mut Data<'_>,
    key: Key<'_>,
    at: u64,
    condition: Option<&[u8]>,
    names: &[&[u8]],
) {
    if !names.is_empty() {
        let at = ItoaBuffer::new(at as i64);
        let mut start = Names::from([C::WORDS.expire_at, key.bytes, &at]);
        start.extend(condition);
        journal_elements::<C>(d, &start, names);
    }
}

/// Calls `change` with the collection at `place`.
pub(super) fn edit<C: Expiring, R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    change: impl FnOnce(&mut C, &C::Limits) -> R,
) -> R {
    let limits = C::limits(d);
    collection::edit(d, key, Some(place), |value| change(value, &limits))
}

/// HEXPIRE, SEXPIRE and their relatives.
pub(super) fn expire<C: Expiring>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    unit: TimeUnit,
    command: &str,
) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<C>(d, key)?;
    let at = parse_time(d, args[2], unit, command)?;
    let o = ExpireOptions::parse(C::WORDS, &args[3..])?;
    let names = o.fields;
    d.out.array(names.len());
    let Some(place) = found else {
        names.iter().for_each(|_| d.out.int(reply_code::NO_ELEMENT));
        return Ok(());
    };
    let (past, before, limits) = (is_past(d, at), d.due_before(), C::limits(d));
    let mut changes = Changes {
        condition: o.condition_word,
        ..Changes::default()
    };
    let mut answers = SmallVec::<_, 8>::new();
    collection::edit_counted(d, key, found, |value: &mut C| {
        value.before_expire(&limits);
        for name in names {
            answers.push(match value.live_time(name, before) {
                None => reply_code::NO_ELEMENT,
                Some(old) if !o.condition.allows(old, at) => reply_code::REFUSED,
                Some(_) if past => {
                    value.delete(name);
                    changes.deleted.push(name);
                    reply_code::DELETED
                }
                Some(_) => {
                    value.put_time(name, Some(at), &limits);
                    changes.timed.push(name);
                    reply_code::DONE
                }
            });
        }
        changes.deleted.len() + changes.timed.len()
    });
    answers.into_iter().for_each(|code| d.out.int(code));
    changes.publish::<C>(d, key, place, at);
    Ok(())
}

/// HTTL, STTL and their relatives.
pub(super) fn reply_expiry<C: Expiring>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    unit: TimeUnit,
) -> Outcome {
    let (now, before) = (d.now.unix_ms(), d.due_before());
    let Reading { value, out, .. } = collection::read::<C>(d, args[1])?;
    let names = parse_only_fields(C::WORDS, &args[2..])?;
    out.array(names.len());
    for name in names {
        out.int(
            match value.and_then(|value| value.live_time(name, before)) {
                None => reply_code::NO_ELEMENT,
                Some(None) => reply_code::NO_TIME,
                Some(Some(at)) => {
                    let ms = at.saturating_sub(if unit.absolute { 0 } else { now });
                    (if unit.seconds { ms.div_ceil(1000) } else { ms }) as i64
                }
            },
        );
    }
    Ok(())
}

/// HPERSIST and SPERSIST.
pub(super) fn persist<C: Expiring>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<C>(d, key)?;
    let names = parse_only_fields(C::WORDS, &args[2..])?;
    d.out.array(names.len());
    let Some(place) = found else {
        names.iter().for_each(|_| d.out.int(reply_code::NO_ELEMENT));
        return Ok(());
    };
    let (before, mut changes) = (d.due_before(), Changes::default());
    for name in names {
        let reply_code = match collection::of::<C>(d.value(place))?.live_time(name, before) {
            None => reply_code::NO_ELEMENT,
            Some(None) => reply_code::NO_TIME,
            Some(Some(_)) => {
                changes.kept.push(name);
                edit(d, key, place, |value: &mut C, limits| {
                    value.put_time(name, None, limits)
                });
                reply_code::DONE
            }
        };
        d.out.int(reply_code);
    }
    changes.publish::<C>(d, key, place, 0);
    Ok(())
}

/// Most expired elements that a command deletes without naming them, unless its result depends on all being gone.
pub(super) const MAX_UNNAMED: usize = 1000;

/// Deletes up to `most` expired elements of a key, if it has the type `C`, and journals that.
#[inline]
pub(super) fn delete_expired_unnamed<C: Expiring>(d: &mut Data<'_>, key: Key<'_>, most: usize) {
    if !d.has_due_fields() {
        return;
    }
    let found = d.lookup_no_stats(key);
    let times = found.and_then(|place| collection::of::<C>(d.value(place)).ok()?.times());
    if let Some(due) = times.map(|times| times.due(d.due_before(), most)) {
        delete_expired::<C>(d, key, found, due.iter().map(|name| &name[..]));
    }
}

/// Deletes those of the named elements that have expired, before a command reads or writes them, and journals that.
/// Returns the place of the collection, or `None` if it was deleted because no element is left.
pub(super) fn delete_expired<'a, C: Expiring>(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    names: impl Iterator<Item = &'a [u8]>,
) -> Option<Place> {
    let (place, words) = (found?, C::WORDS);
    if !d.has_due_fields() {
        return found;
    }
    let is_due = |time: Option<u64>| time.is_some_and(|time| time < d.due_before());
    let times = collection::of::<C>(d.value(place)).ok()?.times();
    let Some(times) = times.filter(|times| is_due(times.next())) else {
        return found;
    };
    let due: Vec<&[u8]> = names.filter(|name| is_due(times.get(name))).collect();
    if due.is_empty() {
        return found;
    }
    d.write_as(|d| {
        edit(d, key, place, |value: &mut C, _| {
            due.iter().for_each(|name| value.delete(name))
        });
        d.notify_elements(words.class, words.expired_event, key, &due);
        collection::delete_if_empty::<C>(d, key, place);
        ((), 0, Signal::ByServer)
    });
    for name in &due {
        (d.keyspace.effects).also_because(Cause::Expiry, d.db, &[words.delete, key.bytes, name]);
    }
    d.stats.expired_fields += due.len() as u64;
    d.keyspace.store.find(d.db, key)
}
