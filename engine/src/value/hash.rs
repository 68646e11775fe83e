//! The hash type: fields with values. A small hash is a [`Pack`] of pairs; once it grows too large, it becomes a
//! [`HashTable`] for good.
//!
//! Fields may have an expiry. The hash does not know the current time: callers see its state at a given time with
//! [`Hash::at`].

mod times;

use super::element::Element;
use super::hashtable::{self, Ahead, HashTable};
use super::listpack::{Entry, Malformed};
use super::mover::Mover;
use super::pack::{self, Pack};
use super::sample;
use alloc::boxed::Box;
use alloc::vec::Vec;
use times::Times;

pub use times::MAX_TIME_MS;

/// Limits of the small encoding, and the secret key for hash tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of entries (for a hash: pairs) in the small encoding.
    pub max_entries: usize,
    /// Maximum length of an element in the small encoding, in bytes.
    pub max_value: usize,
    /// The secret key of the table's hash function.
    pub hash_key: (u64, u64),
}

/// A hash value.
#[derive(Clone, Debug)]
pub struct Hash(Shape);

#[derive(Clone, Debug)]
enum Shape {
    Plain(Form),
    /// Some fields have, or once had, an expiry.
    Timed(Box<Timed>),
}

#[derive(Clone, Debug)]
struct Timed {
    form: Form,
    times: Times,
}

#[derive(Clone, Debug)]
enum Form {
    Pack(Pack),
    Table(Box<HashTable>),
}

// This fits a key's entry, whose tag needs eight more bytes.
const _: () = assert!(size_of::<Hash>() == 16);

impl Default for Hash {
    fn default() -> Self {
        Self::new()
    }
}

impl Hash {
    /// An empty hash in the small encoding.
    pub fn new() -> Hash {
        Hash(Shape::Plain(Form::Pack(Pack::new())))
    }

    /// An empty hash as a table, for more fields than the small encoding can hold.
    pub fn new_table(hash_key: (u64, u64)) -> Hash {
        Hash(Shape::Plain(Form::Table(Box::new(HashTable::new(
            hash_key,
        )))))
    }

    /// Converts a pack, whose content is checked.
    ///
    /// # Errors
    /// The pack has an odd number of elements or duplicate fields.
    pub fn from_pack(pack: Pack) -> Result<Hash, Malformed> {
        if pack.len().is_multiple_of(2) && pack.all_differ(2) {
            Ok(Hash(Shape::Plain(Form::Pack(pack))))
        } else {
            Err(Malformed)
        }
    }

    #[inline]
    fn form(&self) -> &Form {
        match &self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &timed.form,
        }
    }

    #[inline]
    fn form_mut(&mut self) -> &mut Form {
        match &mut self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &mut timed.form,
        }
    }

    #[inline]
    fn times(&self) -> Option<&Times> {
        match &self.0 {
            Shape::Plain(_) => None,
            Shape::Timed(timed) => Some(&timed.times),
        }
    }

    /// Number of fields with an expiry.
    pub fn timed_len(&self) -> usize {
        self.times().map_or(0, Times::len)
    }

    /// The earliest expiry of a field, in Unix milliseconds.
    #[inline]
    pub fn next_time(&self) -> Option<u64> {
        self.times().and_then(Times::next)
    }

    /// A field's expiry in Unix milliseconds.
    pub fn time(&self, field: &[u8]) -> Option<u64> {
        self.times()?.get(field)
    }

    /// Prepares the hash for fields with expiry. OBJECT ENCODING of a small hash is `listpackex` from then on.
    pub fn expect_times(&mut self, hash_key: (u64, u64)) {
        if let Shape::Plain(form) = &mut self.0 {
            let form = core::mem::replace(form, Form::Pack(Pack::new()));
            let times = Times::new(hash_key);
            self.0 = Shape::Timed(Box::new(Timed { form, times }));
        }
    }

    /// Sets or removes the expiry of a field, which must exist. The maximum is [`MAX_TIME_MS`].
    pub fn set_time(&mut self, field: &[u8], time: Option<u64>, hash_key: (u64, u64)) {
        if time.is_some() {
            self.expect_times(hash_key);
        }
        if let Shape::Timed(timed) = &mut self.0 {
            timed.times.set(field, time);
        }
    }

    /// Up to `limit` fields that expire before a Unix time in milliseconds.
    pub fn due(&self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        self.times().map_or_else(Vec::new, |t| t.due(before, limit))
    }

    /// A view of the hash without the fields that expire before a Unix time in milliseconds.
    #[inline]
    pub fn at(&self, before: u64) -> Live<'_> {
        let due = self.next_time().is_some_and(|next| next < before);
        Live {
            hash: self,
            before: if due { before } else { 0 },
        }
    }

    /// Its name in OBJECT ENCODING.
    pub fn encoding(&self) -> &'static str {
        match self.form() {
            Form::Pack(_) if self.times().is_some() => "listpackex",
            Form::Pack(_) => "listpack",
            Form::Table(_) => "hashtable",
        }
    }

    /// The pack, if it has the small encoding.
    pub fn as_pack(&self) -> Option<&Pack> {
        match self.form() {
            Form::Pack(pack) => Some(pack),
            Form::Table(_) => None,
        }
    }

    /// The table, if it has the large encoding.
    pub fn as_table(&self) -> Option<&HashTable> {
        match self.form() {
            Form::Pack(_) => None,
            Form::Table(table) => Some(table),
        }
    }

    /// Number of fields.
    pub fn len(&self) -> usize {
        match self.form() {
            Form::Pack(pack) => pack.len() / 2,
            Form::Table(table) => table.len(),
        }
    }

    /// Whether there are no fields.
    pub fn is_empty(&self) -> bool {
        match self.form() {
            Form::Pack(pack) => pack.is_empty(),
            Form::Table(table) => table.is_empty(),
        }
    }

    /// Heap memory.
    pub fn memory_bytes(&self) -> usize {
        let form = match self.form() {
            Form::Pack(pack) => pack.memory_bytes(),
            Form::Table(table) => size_of::<HashTable>() + table.memory_bytes(),
        };
        form + self
            .times()
            .map_or(0, |times| size_of::<Form>() + times.memory_bytes())
    }

    /// The value of a field.
    pub fn get(&self, field: &[u8]) -> Option<Entry<'_>> {
        match self.form() {
            Form::Pack(pack) => value_of(pack, field).map(|pos| pack.get(pos)),
            Form::Table(table) => table.get(field).map(Entry::Str),
        }
    }

    /// Prepares a prefetch for the lookup of a field, if that is worthwhile.
    #[inline]
    pub fn ahead(&self, field: &[u8]) -> Option<Ahead<'_>> {
        match self.form() {
            Form::Table(table) => table.ahead(field),
            Form::Pack(_) => None,
        }
    }

    /// Whether a field exists.
    pub fn contains(&self, field: &[u8]) -> bool {
        match self.form() {
            Form::Pack(pack) => pack.find(&Element::of_text(field), 2).is_some(),
            Form::Table(table) => table.contains(field),
        }
    }

    /// Converts to a table if an element of this length is too long for the small encoding.
    pub fn make_room(&mut self, element_len: usize, limits: &Limits) {
        self.make_room_for(1, element_len, limits);
    }

    /// Converts to a table if so many pairs, or an element of this length, exceed the limits of the small encoding. HSET
    /// calls this for all arguments before it sets the first field; so a field that it names twice counts twice.
    pub fn make_room_for(&mut self, pairs: usize, element_len: usize, limits: &Limits) {
        if let Form::Pack(pack) = self.form() {
            // Space for a field and a value of this length with their headers.
            let bytes = element_len.saturating_add(5).saturating_mul(2);
            if pairs > limits.max_entries || element_len > limits.max_value || !pack.has_room(bytes)
            {
                self.convert(limits.hash_key);
            }
        }
    }

    /// Sets a field's value but not its expiry. Returns whether the field is new.
    pub fn set(&mut self, field: &[u8], value: &[u8], limits: &Limits) -> bool {
        self.make_room(field.len().max(value.len()), limits);
        let pack = match self.form_mut() {
            Form::Pack(pack) => pack,
            Form::Table(table) => return table.insert(field, value),
        };
        let (name, value) = (Element::of_text(field), Element::of_text(value));
        if let Some((_, pos)) = pack.find(&name, 2) {
            pack.replace(pack.next(pos), &value);
            return false;
        }
        pack.append(&[name, value]);
        if pack.len() / 2 > limits.max_entries {
            self.convert(limits.hash_key);
        }
        true
    }

    /// Removes a field; returns whether it existed.
    pub fn remove(&mut self, field: &[u8]) -> bool {
        if let Shape::Timed(timed) = &mut self.0 {
            timed.times.set(field, None);
        }
        self.remove_from_form(field)
    }

    /// Removes up to `limit` fields that expire before `before`, approximately the earliest first, and returns them.
    pub fn take_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        let Shape::Timed(timed) = &mut self.0 else {
            return Vec::new();
        };
        let due = timed.times.take_due(before, limit);
        for field in &due {
            self.remove_from_form(field);
        }
        due
    }

    fn remove_from_form(&mut self, field: &[u8]) -> bool {
        match self.form_mut() {
            Form::Pack(pack) => match pack.find(&Element::of_text(field), 2) {
                Some((_, pos)) => {
                    pack.remove(pos, 2);
                    true
                }
                None => false,
            },
            Form::Table(table) => table.remove(field),
        }
    }

    /// All fields and values.
    pub fn iter(&self) -> Pairs<'_> {
        match self.form() {
            Form::Pack(pack) => Pairs::Pack(pack.iter()),
            Form::Table(table) => Pairs::Table(table.iter()),
        }
    }

    /// The `n`-th pair in iteration order.
    pub fn nth(&self, n: usize) -> Option<(Entry<'_>, Entry<'_>)> {
        match self.form() {
            Form::Pack(pack) => {
                let field = pack.nth(n.checked_mul(2)?)?;
                Some((pack.get(field), pack.get(pack.next(field))))
            }
            Form::Table(table) => table
                .nth(n)
                .map(|(field, value)| (Entry::Str(field), Entry::Str(value))),
        }
    }

    /// A random pair, selected by one random word.
    pub fn random(&self, word: u64) -> Option<(Entry<'_>, Entry<'_>)> {
        self.nth(sample::below(self.len(), word))
    }

    /// Calls `emit` with `count` distinct random pairs, or all if there are fewer. All combinations are equally likely.
    pub fn sample<'a>(
        &'a self,
        count: usize,
        random: &mut dyn FnMut() -> u64,
        mut emit: impl FnMut(Entry<'a>, Entry<'a>),
    ) {
        let len = self.len();
        if count >= len {
            return self.iter().for_each(|(field, value)| emit(field, value));
        }
        let chosen = sample::distinct(len, count, random);
        if self.as_pack().is_some() || count > len / 4 {
            let mut chosen = chosen.into_iter().peekable();
            for (i, (field, value)) in self.iter().enumerate() {
                if chosen.next_if_eq(&i).is_some() {
                    emit(field, value);
                }
            }
        } else {
            for (field, value) in chosen.into_iter().filter_map(|n| self.nth(n)) {
                emit(field, value);
            }
        }
    }

    /// Performs one step of HSCAN and returns the next cursor, 0 at the end. See [`HashTable::scan`]; the small
    /// encoding takes only one step.
    pub fn scan(
        &self,
        cursor: u64,
        count: usize,
        mut emit: impl FnMut(Entry<'_>, Entry<'_>),
    ) -> u64 {
        match self.form() {
            Form::Pack(_) => {
                self.iter().for_each(|(field, value)| emit(field, value));
                0
            }
            Form::Table(table) => table.scan(cursor, count, |field, value| {
                emit(Entry::Str(field), Entry::Str(value))
            }),
        }
    }

    /// Moves the blocks of a part, which begins at field `from`; returns where the next begins. See [`Mover`].
    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let form = match &mut self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &mut timed.form,
        };
        match form {
            Form::Pack(pack) => pack.defrag(mover),
            Form::Table(table) => return table.defrag(from, mover),
        }
        None
    }

    /// Frees about `budget` chunks, those of expiry times first; returns whether everything is freed. The hash is not
    /// usable before that.
    pub fn free_step(&mut self, budget: usize) -> bool {
        if let Shape::Timed(timed) = &mut self.0
            && !timed.times.free_step(budget)
        {
            return false;
        }
        match self.form_mut() {
            Form::Pack(pack) => {
                *pack = Pack::new();
                true
            }
            Form::Table(table) => table.free_step(budget),
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        if let Some(times) = self.times() {
            times.invariants(|field| self.contains(field));
        }
        match self.form() {
            Form::Pack(pack) => {
                pack.invariants();
                assert!(Hash::from_pack(pack.clone()).is_ok());
            }
            Form::Table(table) => table.invariants(),
        }
    }

    fn convert(&mut self, hash_key: (u64, u64)) {
        let mut table = HashTable::new(hash_key);
        for (field, value) in self.iter() {
            table.insert(&field.text(), &value.text());
        }
        *self.form_mut() = Form::Table(Box::new(table));
    }
}

/// A hash at a point in time: expired fields are hidden.
#[derive(Clone, Copy, Debug)]
pub struct Live<'a> {
    hash: &'a Hash,
    /// 0 if no field has expired.
    before: u64,
}

impl<'a> Live<'a> {
    /// The underlying hash, including expired fields.
    pub fn whole(self) -> &'a Hash {
        self.hash
    }

    /// Whether any fields are hidden.
    pub fn hides_some(self) -> bool {
        self.before > 0
    }

    /// Whether a field of the hash is visible.
    #[inline]
    pub fn shows(self, field: &[u8]) -> bool {
        self.before == 0 || self.hash.time(field).is_none_or(|t| t >= self.before)
    }

    /// The value of a field.
    #[inline]
    pub fn get(self, field: &[u8]) -> Option<Entry<'a>> {
        self.hash.get(field).filter(|_| self.shows(field))
    }

    /// Number of fields.
    pub fn len(self) -> usize {
        match self.hash.times() {
            Some(times) if self.hides_some() => self.hash.len() - times.count_due(self.before),
            _ => self.hash.len(),
        }
    }

    /// Whether there are no visible fields.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// All visible fields and values.
    pub fn iter(self) -> impl Iterator<Item = (Entry<'a>, Entry<'a>)> {
        self.hash
            .iter()
            .filter(move |(field, _)| !self.hides_some() || self.shows(&field.text()))
    }
}

/// The position of a field's value.
#[inline]
fn value_of(pack: &Pack, field: &[u8]) -> Option<pack::Pos> {
    let (_, pos) = pack.find(&Element::of_text(field), 2)?;
    Some(pack.next(pos))
}

impl<'a> IntoIterator for &'a Hash {
    type Item = (Entry<'a>, Entry<'a>);
    type IntoIter = Pairs<'a>;

    fn into_iter(self) -> Pairs<'a> {
        self.iter()
    }
}

/// An iterator over fields and values.
#[derive(Clone)]
pub enum Pairs<'a> {
    /// Over a pack.
    Pack(pack::Iter<'a>),
    /// Over a table.
    Table(hashtable::Iter<'a>),
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (Entry<'a>, Entry<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Pairs::Pack(entries) => Some((entries.next()?, entries.next()?)),
            Pairs::Table(entries) => entries
                .next()
                .map(|(field, value)| (Entry::Str(field), Entry::Str(value))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::{BTreeMap, BTreeSet};
    use alloc::format;
    use alloc::string::ToString;
    use alloc::vec;
    use proptest::prelude::*;

    const LIMITS: Limits = Limits {
        max_entries: 8,
        max_value: 10,
        hash_key: (1, 2),
    };

    fn contents(hash: &Hash) -> BTreeMap<Vec<u8>, Vec<u8>> {
        hash.iter()
            .map(|(field, value)| (field.text().to_vec(), value.text().to_vec()))
            .collect()
    }

    fn of(n: usize) -> Hash {
        let mut hash = Hash::new();
        for i in 0..n {
            hash.set(i.to_string().as_bytes(), b"v", &LIMITS);
        }
        hash
    }

    /// The limits are inclusive, as in Redis 7.0.15.
    #[test]
    fn large_hashes_are_converted_to_a_table() {
        assert_eq!(of(8).encoding(), "listpack");
        assert_eq!(of(9).encoding(), "hashtable");
        let mut hash = of(9);
        assert!(hash.remove(b"1") && !hash.remove(b"1"));
        assert_eq!((hash.encoding(), hash.len()), ("hashtable", 8));
        for (field, value, encoding) in [
            (10, 10, "listpack"),
            (11, 1, "hashtable"),
            (1, 11, "hashtable"),
        ] {
            let mut hash = of(3);
            assert!(hash.set(&vec![b'f'; field], &vec![b'v'; value], &LIMITS));
            assert_eq!(hash.encoding(), encoding);
            assert_eq!(hash.len(), 4);
            hash.invariants();
        }
        for (pairs, element_len) in [(1, 11), (LIMITS.max_entries + 1, 1)] {
            let mut hash = of(3);
            hash.make_room_for(pairs, element_len, &LIMITS);
            assert_eq!(
                (hash.encoding(), contents(&hash)),
                ("hashtable", contents(&of(3)))
            );
        }
    }

    #[test]
    fn untrusted_packs_must_contain_pairs_with_distinct_fields() {
        let list = |texts: &[&str]| {
            Pack::of(
                0,
                texts.iter().map(|text| Element::of_text(text.as_bytes())),
            )
        };
        assert!(Hash::from_pack(list(&[])).is_ok());
        assert!(Hash::from_pack(list(&["a", "b", "b", "b"])).is_ok());
        assert!(Hash::from_pack(list(&["a", "b", "c"])).is_err());
        assert!(Hash::from_pack(list(&["a", "b", "a", "c"])).is_err());
        assert!(Hash::from_pack(list(&["1", "b", "1", "c"])).is_err());
    }

    #[test]
    fn samples_contain_distinct_pairs() {
        let mut state = 9u64;
        let mut random = || {
            state = state
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            state ^ state >> 29
        };
        for len in [8usize, 500] {
            let hash = of(len);
            for count in [0, 1, 5, len / 2, len - 1, len, len + 5] {
                let mut seen = BTreeSet::new();
                let mut calls = 0;
                hash.sample(count, &mut random, |field, value| {
                    assert_eq!(&*value.text(), b"v");
                    seen.insert(field.text().to_vec());
                    calls += 1;
                });
                assert_eq!((seen.len(), calls), (count.min(len), count.min(len)));
            }
            let seen: BTreeSet<_> = (0..20 * len)
                .filter_map(|_| hash.random(random()))
                .map(|(f, _)| f.text().to_vec())
                .collect();
            assert_eq!(seen.len(), len, "a pair that is never chosen");
        }
        assert!(Hash::new().random(7).is_none());
    }

    proptest! {
        #[test]
        fn field_expiry_behaves_like_a_map(
            ops in proptest::collection::vec((0u8..30, 0u8..8, prop_oneof![0u64..40, 1_700_000_000_000u64..1_700_000_000_200]), 1..150)
        ) {
            let (mut hash, mut model) = (Hash::new(), BTreeMap::new());
            let mut snapshots = Vec::new();
            for (i, what, time) in ops {
                let field = field(i);
                match what {
                    0 => {
                        hash.remove(&field);
                        model.remove(&field);
                    }
                    1 if model.contains_key(&field) => {
                        hash.set_time(&field, None, LIMITS.hash_key);
                        model.insert(field, None);
                    }
                    2 => snapshots.push((hash.clone(), model.clone())),
                    // A new value, even in another encoding, does not change the field's expiry.
                    4 => {
                        let value: &[u8] = if time % 2 == 0 { b"other" } else { b"beyond limits" };
                        hash.set(&field, value, &LIMITS);
                        model.entry(field).or_insert(None);
                    }
                    3 => {
                        let before = time;
                        let due = hash.due(before, 3);
                        prop_assert!(due.iter().all(|f| model[f].is_some_and(|t| t < before)));
                        let all = model.values().flatten().filter(|t| **t < before).count();
                        prop_assert_eq!(due.len(), all.min(3));
                        let live = hash.at(before);
                        prop_assert_eq!((live.len(), live.hides_some()), (hash.len() - all, all > 0));
                        prop_assert_eq!(live.iter().count(), live.len());
                        for field in due {
                            prop_assert!(live.get(&field).is_none() && hash.get(&field).is_some());
                        }
                    }
                    5 => {
                        let taken = hash.take_due(time, 3);
                        let all = model.values().flatten().filter(|t| **t < time).count();
                        prop_assert_eq!(taken.len(), all.min(3));
                        for field in taken {
                            prop_assert!(model.remove(&field).flatten().is_some_and(|t| t < time));
                        }
                    }
                    _ => {
                        hash.set(&field, b"v", &LIMITS);
                        hash.set_time(&field, Some(time), LIMITS.hash_key);
                        model.insert(field, Some(time));
                    }
                }
                hash.invariants();
                prop_assert_eq!(hash.next_time(), model.values().flatten().min().copied());
            }
            snapshots.push((hash, model));
            for (hash, model) in snapshots {
                hash.invariants();
                prop_assert_eq!(hash.timed_len(), model.values().flatten().count());
                prop_assert!(model.iter().all(|(field, time)| hash.time(field) == *time));
            }
        }
    }

    #[test]
    fn many_fields_may_expire_at_the_same_time() {
        let mut hash = Hash::new_table((1, 2));
        for i in 0..5000 {
            let field = i.to_string().into_bytes();
            hash.set(&field, b"", &LIMITS);
            hash.set_time(&field, Some(1_700_000_000_000), (1, 2));
        }
        hash.invariants();
        assert_eq!(hash.at(1_700_000_000_001).len(), 0);
        assert_eq!(hash.due(1_700_000_000_001, 100).len(), 100);
        assert_eq!(
            (hash.clone().encoding(), of(3).encoding()),
            ("hashtable", "listpack")
        );
        let mut small = of(3);
        small.set_time(b"1", Some(5), (1, 2));
        assert_eq!(small.encoding(), "listpackex");
        while !hash.free_step(10) {}
        assert!(hash.is_empty() && hash.next_time().is_none());
        hash.invariants();
    }

    #[derive(Clone, Debug)]
    enum Op {
        Set(u8, Vec<u8>),
        Remove(u8),
        Snapshot,
    }

    fn op() -> impl Strategy<Value = Op> {
        let value = prop_oneof![
            any::<i64>().prop_map(|i| (i >> 40).to_string().into_bytes()),
            proptest::collection::vec(any::<u8>(), 0..11),
            Just(b"beyond limits".to_vec()),
        ];
        prop_oneof![
            6 => (0u8..20, value).prop_map(|(field, value)| Op::Set(field, value)),
            4 => (0u8..20).prop_map(Op::Remove),
            1 => Just(Op::Snapshot),
        ]
    }

    fn field(i: u8) -> Vec<u8> {
        if i.is_multiple_of(2) {
            i.to_string().into_bytes()
        } else {
            format!("f{i}").into_bytes()
        }
    }

    proptest! {
            #[test]
            fn hash_behaves_like_a_map(ops in proptest::collection::vec(op(), 1..60)) {
                let (mut hash, mut model) = (Hash::new(), BTreeMap::new());
                let mut snapshots = Vec::new();
                let mut large = false;
                for op in ops {
                    match op {
                        Op::Set(i, value) => {
                            large |= value.len() > LIMITS.max_value;
                            let new = hash.set(&field(i), &value, &LIMITS);
                            prop_assert_eq!(new, model.insert(field(i), value).is_none());
                        }
                        Op::Remove(i) => prop_assert_eq!(hash.remove(&field(i)), model.remove(&field(i)).is_some()),
                        Op::Snapshot => snapshots.push((hash.clone(), model.clone())),
                    }
                    large |= model.len() > LIMITS.max_entries;
                    prop_assert_eq!(hash.encoding(), if large { "hashtable" } else { "listpack" });
                    prop_assert_eq!((hash.len(), hash.is_empty()), (model.len(), model.is_empty()));
                }
                snapshots.push((hash, model));
                for (hash, model) in snapshots {
                    hash.invariants();
                    prop_assert_eq!(&contents(&hash), &model);
                    for i in 0..25 {
                        let expected = model.get(&field(i));
                        let value = hash.get(&field(i)).map(|value| value.text().to_vec());
    prop_assert_eq!(value.as_ref(), expected);
                        prop_assert_eq!(hash.get(&field(i)).map(Entry::text_len), expected.map(Vec::len));
                        prop_assert_eq!(hash.contains(&field(i)), expected.is_some());
                    }
                    let mut scanned = BTreeMap::new();
                    let mut cursor = 0;
                    loop {
                        cursor = hash.scan(cursor, 3, |field, value| {
                            scanned.insert(field.text().to_vec(), value.text().to_vec());
                        });
                        if cursor == 0 {
                            break;
                        }
                    }
                    prop_assert_eq!(scanned, model);
                }
            }
        }
}
