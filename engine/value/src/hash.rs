//! The hash type: fields with values. A small hash is a [`Pack`] of pairs; once it grows too large, it becomes a
//! [`HashTable`] for good. Small hashes with the same field names may share them, as a template.
//!
//! Fields may have an expiry. The hash does not know the current time: callers see its state at a given time with
//! [`Hash::at`].

mod templates;

use super::element::Element;
use super::hashtable::{self, Ahead, HashTable};
use super::listpack::{Entry, Malformed};
use super::mover::Mover;
use super::pack::{self, Pack};
use super::sample;
use super::times::Times;
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

pub use templates::Templates;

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
    /// A small hash whose names are a template. Never a hash with expiring fields.
    Templated {
        names: Rc<Pack>,
        values: Pack,
    },
    Table(Box<HashTable>),
}

// This fits a key's entry, whose tag uses spare values of the form's.
const _: () = assert!(size_of::<Hash>() == 24);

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
    #[cfg(test)]
    pub(crate) fn new_table(hash_key: (u64, u64)) -> Hash {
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

    /// The expiry times, if a field has or once had one.
    #[inline]
    pub fn times(&self) -> Option<&Times> {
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

    /// The latest one.
    pub fn last_time(&self) -> Option<u64> {
        self.times().and_then(Times::last)
    }

    /// A field's expiry in Unix milliseconds.
    pub fn time(&self, field: &[u8]) -> Option<u64> {
        self.times()?.get(field)
    }

    /// Prepares the hash for fields with expiry. OBJECT ENCODING of a small hash is `listpackex` from then on.
    pub fn expect_times(&mut self, hash_key: (u64, u64)) {
        self.own_names();
        if let Shape::Plain(form) = &mut self.0 {
            let form = core::mem::replace(form, Form::Pack(Pack::new()));
            let times = Times::new(hash_key);
            self.0 = Shape::Timed(Box::new(Timed { form, times }));
        }
    }

    /// Sets or removes the expiry of a field, which must exist. The maximum is [`MAX_TIME_MS`](super::times::MAX_TIME_MS).
    #[inline]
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

    /// The name of the encoding in OBJECT ENCODING.
    pub fn encoding(&self) -> &'static str {
        match self.form() {
            Form::Pack(_) if self.times().is_some() => "listpackex",
            Form::Pack(_) | Form::Templated { .. } => "listpack",
            Form::Table(_) => "hashtable",
        }
    }

    /// The pack, if it has the small encoding and its own names, as all small hashes with expiring fields do.
    pub fn as_pack(&self) -> Option<&Pack> {
        match self.form() {
            Form::Pack(pack) => Some(pack),
            Form::Templated { .. } | Form::Table(_) => None,
        }
    }

    /// The fields and values as a pack, if it has the small encoding.
    pub fn to_pack(&self) -> Option<Cow<'_, Pack>> {
        match self.form() {
            Form::Pack(pack) => Some(Cow::Borrowed(pack)),
            Form::Templated { names, values } => Some(Cow::Owned(names.interleaved(values))),
            Form::Table(_) => None,
        }
    }

    /// Gives up its own names if they are common enough to be a template.
    #[inline]
    pub fn share_names(&mut self, templates: &mut Templates) {
        if let Shape::Plain(Form::Pack(pack)) = &self.0
            && let Some(names) = templates.of(pack)
        {
            let values = pack.every_other(1);
            self.0 = Shape::Plain(Form::Templated { names, values });
        }
    }

    /// Takes a copy of its template, so that the names can change.
    #[inline]
    fn own_names(&mut self) {
        if let Form::Templated { names, values } = self.form() {
            *self.form_mut() = Form::Pack(names.interleaved(values));
        }
    }

    /// The table, if it has the large encoding.
    pub fn as_table(&self) -> Option<&HashTable> {
        match self.form() {
            Form::Pack(_) | Form::Templated { .. } => None,
            Form::Table(table) => Some(table),
        }
    }

    /// Number of fields.
    #[inline]
    pub fn len(&self) -> usize {
        match self.form() {
            Form::Pack(pack) => pack.len() / 2,
            Form::Templated { values, .. } => values.len(),
            Form::Table(table) => table.len(),
        }
    }

    /// Whether there are no fields.
    pub fn is_empty(&self) -> bool {
        match self.form() {
            Form::Pack(pack) | Form::Templated { values: pack, .. } => pack.is_empty(),
            Form::Table(table) => table.is_empty(),
        }
    }

    /// Heap memory, without that of a template.
    #[inline]
    pub fn memory_bytes(&self) -> usize {
        let form = match self.form() {
            Form::Pack(pack) | Form::Templated { values: pack, .. } => pack.memory_bytes(),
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
            Form::Templated { names, values } => {
                templated_value_of(names, values, field).map(|pos| values.get(pos))
            }
            Form::Table(table) => table.get(field).map(Entry::Str),
        }
    }

    /// Prefetches the values of a small hash.
    #[inline]
    pub fn prefetch(&self) {
        if let Shape::Plain(Form::Pack(values) | Form::Templated { values, .. }) = &self.0 {
            values.prefetch();
        }
    }

    /// Prepares a prefetch for the lookup of a field, if that is worthwhile.
    #[inline]
    pub fn ahead(&self, field: &[u8]) -> Option<Ahead<'_>> {
        self.as_table()?.ahead(field)
    }

    /// Whether a field exists.
    pub fn contains(&self, field: &[u8]) -> bool {
        match self.form() {
            Form::Pack(pack) => pack.find(&Element::of_text(field), 2).is_some(),
            Form::Templated { names, .. } => names.find(&Element::of_text(field), 1).is_some(),
            Form::Table(table) => table.contains(field),
        }
    }

    /// Converts to a table if an element of this length is too long for the small encoding.
    #[inline]
    pub fn make_room(&mut self, element_len: usize, limits: &Limits) {
        self.make_room_for(1, element_len, limits);
    }

    /// Converts to a table if `pairs` pairs, or an element of this length, exceed the limits of the small encoding. HSET
    /// calls this for all arguments before it sets the first field; so a field that it names twice counts twice.
    #[inline]
    pub fn make_room_for(&mut self, pairs: usize, element_len: usize, limits: &Limits) {
        if let Form::Pack(pack) | Form::Templated { values: pack, .. } = self.form() {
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
            Form::Templated { names, values } => {
                let Some(pos) = templated_value_of(names, values, field) else {
                    self.own_names();
                    return self.set(field, value, limits);
                };
                values.replace(pos, &Element::of_text(value));
                return false;
            }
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
            Form::Templated { .. } => {
                self.contains(field) && {
                    self.own_names();
                    self.remove_from_form(field)
                }
            }
            Form::Table(table) => table.remove(field),
        }
    }

    /// All fields and values.
    #[inline]
    pub fn iter(&self) -> Pairs<'_> {
        match self.form() {
            Form::Pack(pack) => Pairs::Pack(pack.iter()),
            Form::Templated { names, values } => Pairs::Templated(names.iter(), values.iter()),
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
            Form::Templated { names, values } => {
                Some((names.get(names.nth(n)?), values.get(values.nth(n)?)))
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
        if self.as_table().is_none() || count > len / 4 {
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

    /// Performs one step of HSCAN and returns the next cursor, 0 at the end. See `HashTable::scan`; the small
    /// encoding takes only one step.
    pub fn scan(
        &self,
        cursor: u64,
        count: usize,
        mut emit: impl FnMut(Entry<'_>, Entry<'_>),
    ) -> u64 {
        match self.form() {
            Form::Pack(_) | Form::Templated { .. } => {
                self.iter().for_each(|(field, value)| emit(field, value));
                0
            }
            Form::Table(table) => table.scan(cursor, count, |field, value| {
                emit(Entry::Str(field), Entry::Str(value))
            }),
        }
    }

    /// Moves the blocks of a part, which begins at field `from`; returns where the next begins. See [`Mover`].
    pub fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let form = match &mut self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &mut timed.form,
        };
        match form {
            Form::Pack(pack) | Form::Templated { values: pack, .. } => pack.defrag(mover),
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
            Form::Table(table) => table.free_step(budget),
            small => {
                *small = Form::Pack(Pack::new());
                true
            }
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
            Form::Templated { names, values } => {
                names.invariants();
                values.invariants();
                assert!(names.len() == values.len() && names.all_differ(1));
                assert!(self.times().is_none());
            }
            Form::Table(table) => table.invariants(),
        }
    }

    #[cold]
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
    #[inline]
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

/// The position of a field's value among the values for a template.
#[inline]
fn templated_value_of(names: &Pack, values: &Pack, field: &[u8]) -> Option<pack::Pos> {
    let (index, _) = names.find(&Element::of_text(field), 1)?;
    values.nth(index)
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
    /// Over a template's names, and the values for them.
    Templated(pack::Iter<'a>, pack::Iter<'a>),
    /// Over a table.
    Table(hashtable::Iter<'a>),
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (Entry<'a>, Entry<'a>);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Pairs::Pack(entries) => Some((entries.next()?, entries.next()?)),
            Pairs::Templated(names, values) => Some((names.next()?, values.next()?)),
            Pairs::Table(entries) => entries
                .next()
                .map(|(field, value)| (Entry::Str(field), Entry::Str(value))),
        }
    }
}

#[cfg(test)]
mod tests;
