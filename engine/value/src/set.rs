//! The set type. It is an [`IntSet`] while it has few members that are all integers, a [`Pack`] while it has few short
//! members, and otherwise a [`HashTable`] with empty values. It never converts back by itself.
//!
//! Members may have an expiry; such a set is no intset. The set does not know the current time, so it has its expired
//! members until they are removed.

mod expiry;

use super::element::Element;
use super::hashtable::{self, Ahead, HashTable, Position};
use super::intset::{self, IntSet};
use super::listpack::{Entry, Malformed};
use super::mover::Mover;
use super::number::{i64_text_len, parse_i64};
use super::pack::{self, Pack};
use super::sample;
use super::times::Times;
use alloc::boxed::Box;

/// Limits of the small encodings, and the secret key for hash tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of integers in an intset.
    pub max_intset: usize,
    /// Maximum number of members in a pack.
    pub max_listpack: usize,
    /// Maximum length of a member in a pack, in bytes.
    pub max_value: usize,
    /// The secret key of the table's hash function.
    pub hash_key: (u64, u64),
}

/// Maximum number of integers in an intset, whatever the configuration says.
const MAX_INTEGERS: usize = 1 << 30;

/// A set value.
#[derive(Clone, Debug)]
pub struct Set(Shape);

#[derive(Clone, Debug)]
enum Shape {
    Plain(Form),
    /// Some members have, or once had, an expiry.
    Timed(Box<Timed>),
}

#[derive(Clone, Debug)]
struct Timed {
    form: Form,
    times: Times,
}

#[derive(Clone, Debug)]
enum Form {
    IntSet(IntSet),
    Pack(Pack),
    Table(Box<HashTable>),
}

// This fits a key's entry, whose tag needs eight more bytes.
const _: () = assert!(size_of::<Set>() == 16);

impl Default for Set {
    fn default() -> Self {
        Self::new()
    }
}

impl Set {
    /// An empty set in the smallest encoding.
    pub fn new() -> Set {
        Set::of(Form::IntSet(IntSet::new()))
    }

    fn of(form: Form) -> Set {
        Set(Shape::Plain(form))
    }

    #[inline(always)]
    fn form(&self) -> &Form {
        match &self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &timed.form,
        }
    }

    #[inline(always)]
    fn form_mut(&mut self) -> &mut Form {
        match &mut self.0 {
            Shape::Plain(form) => form,
            Shape::Timed(timed) => &mut timed.form,
        }
    }

    /// An empty set as a pack.
    pub fn new_pack() -> Set {
        Set::of(Form::Pack(Pack::new()))
    }

    /// An empty set as a table, for more members than the small encodings can hold.
    pub fn new_table(hash_key: (u64, u64)) -> Set {
        Set::of(Form::Table(Box::new(HashTable::new(hash_key))))
    }

    /// An empty set in the encoding that suits `count` members, judging by the first one.
    pub fn for_members(first: &[u8], count: usize, limits: &Limits) -> Set {
        if count <= limits.max_intset && parse_i64(first).is_some() {
            Set::new()
        } else if count <= limits.max_listpack {
            Set::new_pack()
        } else {
            Set::new_table(limits.hash_key)
        }
    }

    /// Converts an intset, to a table if it exceeds the limits.
    pub fn from_intset(integers: IntSet, limits: &Limits) -> Set {
        let mut set = Set::of(Form::IntSet(integers));
        if set.len() > limits.max_intset {
            set.convert(limits.hash_key);
        }
        set
    }

    /// Converts an untrusted pack, to a table if it exceeds the limits.
    ///
    /// # Errors
    /// There are duplicate members.
    pub fn from_pack(pack: Pack, limits: &Limits) -> Result<Set, Malformed> {
        if !pack.all_differ(1) {
            return Err(Malformed);
        }
        let large = pack.len() > limits.max_listpack;
        let mut set = Set::of(Form::Pack(pack));
        if large {
            set.convert(limits.hash_key);
        }
        Ok(set)
    }

    /// Converts to an intset if all members are integers and not too many.
    pub fn prefer_intset(&mut self, limits: &Limits) {
        let is_large = self.len() > limits.max_intset.min(MAX_INTEGERS);
        if is_large || self.as_intset().is_some() || self.times().is_some() {
            return;
        }
        let mut integers = IntSet::new();
        for member in self.iter() {
            match parse_i64(&member.text()) {
                Some(n) => integers.insert(n),
                None => return,
            };
        }
        *self.form_mut() = Form::IntSet(integers);
    }

    /// The name of the encoding in OBJECT ENCODING.
    pub fn encoding(&self) -> &'static str {
        match self.form() {
            Form::IntSet(_) => "intset",
            Form::Pack(_) if self.times().is_some() => "listpackex",
            Form::Pack(_) => "listpack",
            Form::Table(_) => "hashtable",
        }
    }

    /// The intset, if it has that encoding.
    pub fn as_intset(&self) -> Option<&IntSet> {
        match self.form() {
            Form::IntSet(integers) => Some(integers),
            _ => None,
        }
    }

    /// The pack, if it has that encoding.
    pub fn as_pack(&self) -> Option<&Pack> {
        match self.form() {
            Form::Pack(pack) => Some(pack),
            _ => None,
        }
    }

    /// The table, if it has that encoding.
    pub fn as_table(&self) -> Option<&HashTable> {
        match self.form() {
            Form::Table(table) => Some(table),
            _ => None,
        }
    }

    /// Number of members.
    #[inline(always)]
    pub fn len(&self) -> usize {
        match self.form() {
            Form::IntSet(integers) => integers.len(),
            Form::Pack(pack) => pack.len(),
            Form::Table(table) => table.len(),
        }
    }

    /// Whether there are no members.
    pub fn is_empty(&self) -> bool {
        match self.form() {
            Form::IntSet(integers) => integers.is_empty(),
            Form::Pack(pack) => pack.is_empty(),
            Form::Table(table) => table.is_empty(),
        }
    }

    /// Heap memory.
    pub fn memory_bytes(&self) -> usize {
        let form = match self.form() {
            Form::IntSet(integers) => integers.memory_bytes(),
            Form::Pack(pack) => pack.memory_bytes(),
            Form::Table(table) => size_of::<HashTable>() + table.memory_bytes(),
        };
        form + (self.times()).map_or(0, |times| size_of::<Form>() + times.memory_bytes())
    }

    /// Prepares a prefetch for the lookup of a member, if that is worthwhile.
    #[inline]
    pub fn ahead(&self, member: &[u8]) -> Option<Ahead<'_>> {
        match self.form() {
            Form::Table(table) => table.ahead(member),
            Form::IntSet(_) | Form::Pack(_) => None,
        }
    }

    /// Whether a member exists.
    #[inline]
    pub fn contains(&self, member: &[u8]) -> bool {
        match self.form() {
            Form::IntSet(integers) => parse_i64(member).is_some_and(|n| integers.contains(n)),
            Form::Pack(pack) => pack.find(&Element::of_text(member), 1).is_some(),
            Form::Table(table) => table.contains(member),
        }
    }

    /// Whether the set contains this member of another set.
    #[inline]
    pub fn contains_entry(&self, member: Entry<'_>) -> bool {
        match (self.form(), member) {
            (Form::IntSet(integers), Entry::Int(n)) => integers.contains(n),
            _ => self.contains(&member.text()),
        }
    }

    /// Converts to a table if `count`, the number of members to add, exceeds the limit by itself, even if some of them
    /// exist already. This avoids intermediate encodings when many are added.
    pub fn make_room(&mut self, count: usize, limits: &Limits) {
        let large = match self.form() {
            Form::IntSet(_) => count > limits.max_intset,
            Form::Pack(_) => count > limits.max_listpack,
            Form::Table(_) => false,
        };
        if large {
            self.convert(limits.hash_key);
        }
    }

    /// Adds a member; returns whether it is new.
    #[inline]
    pub fn insert(&mut self, member: &[u8], limits: &Limits) -> bool {
        match self.form_mut() {
            Form::Table(table) => table.insert_new(member, b""),
            _ => self.insert_small(member, limits),
        }
    }

    /// Adds a member of another set; returns whether it is new.
    pub fn insert_entry(&mut self, member: Entry<'_>, limits: &Limits) -> bool {
        match (self.form_mut(), member) {
            (Form::IntSet(integers), Entry::Int(n)) if integers.len() < limits.max_intset => {
                integers.insert(n)
            }
            _ => self.insert(&member.text(), limits),
        }
    }

    fn insert_small(&mut self, member: &[u8], limits: &Limits) -> bool {
        match self.form_mut() {
            Form::IntSet(integers) => {
                if let Some(n) = parse_i64(member) {
                    let added = integers.insert(n);
                    if integers.len() > limits.max_intset.min(MAX_INTEGERS) {
                        self.convert(limits.hash_key);
                    }
                    return added;
                }
                let longest = integers
                    .bounds()
                    .map_or(0, |(min, max)| i64_text_len(min).max(i64_text_len(max)));
                if !fits(integers.len(), member.len().max(longest), limits) {
                    self.convert(limits.hash_key);
                    return self.insert(member, limits);
                }
                // An integer takes at most nine bytes in a pack.
                let room = integers.len() * 9 + member.len() + 5;
                let members = integers.iter().map(Element::of_int);
                let all = members.chain([Element::of_text(member)]);
                *self.form_mut() = Form::Pack(Pack::of(room, all));
                true
            }
            Form::Pack(pack) => {
                let element = Element::of_text(member);
                if pack.find(&element, 1).is_some() {
                    return false;
                }
                if fits(pack.len(), member.len(), limits) && pack.has_room(element.size()) {
                    pack.append(&[element]);
                    return true;
                }
                self.convert(limits.hash_key);
                self.insert(member, limits)
            }
            Form::Table(table) => table.insert_new(member, b""),
        }
    }

    /// Removes a member; returns whether it existed.
    #[inline]
    pub fn remove(&mut self, member: &[u8]) -> bool {
        if let Shape::Timed(timed) = &mut self.0 {
            timed.times.set(member, None);
        }
        match self.form_mut() {
            Form::IntSet(integers) => parse_i64(member).is_some_and(|n| integers.remove(n)),
            Form::Pack(pack) => match pack.find(&Element::of_text(member), 1) {
                Some((_, pos)) => {
                    pack.remove(pos, 1);
                    true
                }
                None => false,
            },
            Form::Table(table) => table.remove(member),
        }
    }

    /// All members.
    pub fn iter(&self) -> Members<'_> {
        match self.form() {
            Form::IntSet(integers) => Members::IntSet(integers.iter()),
            Form::Pack(pack) => Members::Pack(pack.iter()),
            Form::Table(table) => Members::Table(table.iter()),
        }
    }

    /// The `n`-th member in iteration order.
    pub fn nth(&self, n: usize) -> Option<Entry<'_>> {
        match self.form() {
            Form::IntSet(integers) => integers.nth(n).map(Entry::Int),
            Form::Pack(pack) => Some(pack.get(pack.nth(n)?)),
            Form::Table(table) => table.nth(n).map(|(member, _)| Entry::Str(member)),
        }
    }

    /// A random member, selected by one random word.
    pub fn random(&self, word: u64) -> Option<Entry<'_>> {
        self.nth(sample::below(self.len(), word))
    }

    /// Calls `emit` with `count` distinct random members, or all if there are fewer. All combinations are equally
    /// likely.
    pub fn sample<'a>(
        &'a self,
        count: usize,
        random: &mut dyn FnMut() -> u64,
        mut emit: impl FnMut(Entry<'a>),
    ) {
        let len = self.len();
        if count >= len {
            return self.iter().for_each(emit);
        }
        let chosen = sample::distinct(len, count, random);
        if matches!(self.form(), Form::Pack(_)) || count > len / 4 {
            let mut chosen = chosen.into_iter().peekable();
            for (i, member) in self.iter().enumerate() {
                if chosen.next_if_eq(&i).is_some() {
                    emit(member);
                }
            }
        } else {
            chosen
                .into_iter()
                .filter_map(|n| self.nth(n))
                .for_each(emit);
        }
    }

    /// Performs one step of SSCAN and returns the next cursor, 0 at the end. See `HashTable::scan`; the small
    /// encodings take only one step.
    pub fn scan(&self, cursor: u64, count: usize, mut emit: impl FnMut(Entry<'_>)) -> u64 {
        match self.form() {
            Form::Table(table) => table.scan(cursor, count, |member, _| emit(Entry::Str(member))),
            _ => {
                self.iter().for_each(emit);
                0
            }
        }
    }

    /// Moves the blocks of a part, which begins at member `from`; returns where the next begins. See [`Mover`].
    pub fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        match self.form_mut() {
            Form::IntSet(integers) => integers.defrag(mover),
            Form::Pack(pack) => pack.defrag(mover),
            Form::Table(table) => return table.defrag(from, mover),
        }
        None
    }

    /// Empties the set and frees about `budget` chunks; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        if let Shape::Timed(timed) = &mut self.0
            && !timed.times.free_step(budget)
        {
            return false;
        }
        match self.form_mut() {
            Form::Table(table) => table.free_step(budget),
            _ => {
                *self = Set::new();
                true
            }
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        if let Some(times) = self.times() {
            times.invariants(|member| self.contains(member));
            assert!(self.as_intset().is_none());
        }
        match self.form() {
            Form::IntSet(integers) => assert!(
                integers.is_empty()
                    || IntSet::from_bytes(integers.bytes().to_vec()).as_ref() == Ok(integers)
            ),
            Form::Pack(pack) => {
                pack.invariants();
                let any = Limits {
                    max_intset: usize::MAX,
                    max_listpack: usize::MAX,
                    max_value: usize::MAX,
                    hash_key: (0, 0),
                };
                assert!(Set::from_pack(pack.clone(), &any).is_ok());
            }
            Form::Table(table) => {
                table.invariants();
                assert!(table.iter().all(|(_, value)| value.is_empty()));
            }
        }
    }

    fn convert(&mut self, hash_key: (u64, u64)) {
        let mut table = HashTable::new(hash_key);
        for member in self.iter() {
            table.insert(&member.text(), b"");
        }
        *self.form_mut() = Form::Table(Box::new(table));
    }
}

/// Whether a pack with `len` members may get another one, if its longest member then has `longest` bytes.
fn fits(len: usize, longest: usize, limits: &Limits) -> bool {
    len < limits.max_listpack && longest <= limits.max_value
}

impl<'a> IntoIterator for &'a Set {
    type Item = Entry<'a>;
    type IntoIter = Members<'a>;

    fn into_iter(self) -> Members<'a> {
        self.iter()
    }
}

/// An iterator over members.
#[derive(Clone)]
pub enum Members<'a> {
    /// Over an intset.
    IntSet(intset::Iter<'a>),
    /// Over a pack.
    Pack(pack::Iter<'a>),
    /// Over a table.
    Table(hashtable::Iter<'a>),
}

impl<'a> Iterator for Members<'a> {
    type Item = Entry<'a>;

    #[inline]
    fn next(&mut self) -> Option<Entry<'a>> {
        match self {
            Members::IntSet(integers) => integers.next().map(Entry::Int),
            Members::Pack(entries) => entries.next(),
            Members::Table(entries) => entries.next().map(|(member, _)| Entry::Str(member)),
        }
    }
}

impl Set {
    /// Up to `count` members of a table from a position on, with the position after them, `None` at the end.
    pub fn part(
        &self,
        from: Position,
        count: usize,
        mut emit: impl FnMut(&[u8]),
    ) -> Option<Position> {
        let mut members = self.as_table()?.iter_from(from);
        for _ in 0..count {
            emit(members.next()?.0);
        }
        Some(members.position())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use alloc::format;
    use alloc::string::ToString;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    const LIMITS: Limits = Limits {
        max_intset: 8,
        max_listpack: 6,
        max_value: 10,
        hash_key: (1, 2),
    };

    fn of(members: &[&str]) -> Set {
        let mut set = Set::new();
        for member in members {
            set.insert(member.as_bytes(), &LIMITS);
        }
        set
    }

    fn contents(set: &Set) -> BTreeSet<Vec<u8>> {
        set.iter().map(|member| member.text().to_vec()).collect()
    }

    #[test]
    fn large_sets_are_converted_to_other_encodings() {
        let numbers: Vec<_> = (0..20).map(|n| n.to_string()).collect();
        let numbers: Vec<&str> = numbers.iter().map(|n| &n[..]).collect();
        let with = |count: usize, more: &str| {
            let mut set = of(&numbers[..count]);
            set.insert(more.as_bytes(), &LIMITS);
            set.invariants();
            assert_eq!(set.len(), count + 1);
            set.encoding()
        };
        assert_eq!(with(7, "7"), "intset");
        assert_eq!(with(8, "8"), "hashtable");
        assert_eq!(with(5, "a"), "listpack");
        assert_eq!(with(6, "a"), "hashtable");
        assert_eq!(with(2, "0123456789"), "listpack");
        assert_eq!(with(2, "long member"), "hashtable");
        let mut long = of(&["12345678901"]);
        long.insert(b"a", &LIMITS);
        assert_eq!(long.encoding(), "hashtable", "an integer is too long, too");
        let mut list = of(&["a", "b", "c", "d", "e", "f"]);
        assert!(!list.insert(b"f", &LIMITS));
        assert_eq!(list.encoding(), "listpack");
        assert!(list.insert(b"g", &LIMITS));
        assert_eq!(list.encoding(), "hashtable");
    }

    #[test]
    fn first_member_and_count_select_the_encoding() {
        for (first, count, encoding) in [
            ("1", 8, "intset"),
            ("1", 9, "hashtable"),
            ("a", 6, "listpack"),
            ("a", 7, "hashtable"),
            ("1", 7, "intset"),
        ] {
            let set = Set::for_members(first.as_bytes(), count, &LIMITS);
            assert_eq!(set.encoding(), encoding, "{first} {count}");
        }
        let mut set = of(&["1"]);
        set.make_room(8, &LIMITS);
        assert_eq!(set.encoding(), "intset");
        set.make_room(9, &LIMITS);
        assert_eq!((set.encoding(), set.len()), ("hashtable", 1));
    }

    #[test]
    fn untrusted_packs_must_have_distinct_members() {
        let list = |texts: &[&str]| {
            let members = texts.iter().map(|text| Element::of_text(text.as_bytes()));
            Set::from_pack(Pack::of(0, members), &LIMITS)
        };
        assert!(list(&["a", "b", "1"]).is_ok());
        assert!(list(&["a", "b", "a"]).is_err());
        assert!(list(&["1", "b", "1"]).is_err());
        let many = list(&["a", "b", "c", "d", "e", "f", "g"]).unwrap();
        assert_eq!((many.encoding(), many.len()), ("hashtable", 7));
    }

    #[test]
    fn samples_contain_distinct_members() {
        let mut state = 9u64;
        let mut random = || {
            state = state
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            state ^ state >> 29
        };
        let numbered = |prefix: &str, n: usize| {
            let mut set = Set::new();
            for i in 0..n {
                set.insert(format!("{prefix}{i}").as_bytes(), &LIMITS);
            }
            set
        };
        for set in [numbered("", 8), numbered("f", 6), numbered("f", 500)] {
            let len = set.len();
            for count in [0, 1, 5, len / 2, len - 1, len, len + 5] {
                let (mut seen, mut calls) = (BTreeSet::new(), 0);
                set.sample(count, &mut random, |member| {
                    seen.insert(member.text().to_vec());
                    calls += 1;
                });
                assert_eq!((seen.len(), calls), (count.min(len), count.min(len)));
            }
            let seen: BTreeSet<_> = (0..20 * len)
                .filter_map(|_| set.random(random()))
                .map(|member| member.text().to_vec())
                .collect();
            assert_eq!(seen.len(), len, "a member that is never chosen");
        }
        assert!(Set::new().random(7).is_none());
    }

    /// The goal is 26 bytes per member: 40 % of Redis 7.0.
    #[test]
    fn memory_per_member_is_bounded() {
        for count in [20_000u64, 26_000, 33_000, 41_000] {
            let mut set = Set::new_table((3, 4));
            for n in 0..count {
                let n = 1_000_000_000 + n.wrapping_mul(0x9E37_79B9_7F4A_7C15) % 9_000_000_000;
                set.insert(n.to_string().as_bytes(), &LIMITS);
            }
            let each = set.memory_bytes() as f64 / set.len() as f64;
            assert!(each < 22.0, "{count}: {each}");
        }
    }

    #[derive(Clone, Debug)]
    enum Op {
        Insert(Vec<u8>),
        Remove(Vec<u8>),
        Snapshot,
        Free,
    }

    fn member() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            8 => (0u8..12).prop_map(|i| i.to_string().into_bytes()),
            4 => (0u8..6).prop_map(|i| format!("f{i}").into_bytes()),
            1 => any::<i64>().prop_map(|i| (i >> 40).to_string().into_bytes()),
            1 => proptest::collection::vec(any::<u8>(), 0..12),
        ]
    }

    fn op() -> impl Strategy<Value = Op> {
        prop_oneof![
            12 => member().prop_map(Op::Insert),
            8 => member().prop_map(Op::Remove),
            2 => Just(Op::Snapshot),
            1 => Just(Op::Free),
        ]
    }

    proptest! {
        #[test]
        fn set_behaves_like_a_btree_set(ops in proptest::collection::vec(op(), 1..80)) {
            let (mut set, mut model) = (Set::new(), BTreeSet::new());
            let mut snapshots = Vec::new();
            for op in ops {
                match op {
                    Op::Insert(member) => {
                        prop_assert_eq!(set.insert(&member, &LIMITS), model.insert(member));
                    }
                    Op::Remove(member) => {
                        prop_assert_eq!(set.remove(&member), model.remove(&member));
                    }
                    Op::Snapshot => snapshots.push((set.clone(), model.clone())),
                    Op::Free => {
                        while !set.free_step(1) {}
                        model.clear();
                    }
                }
                set.invariants();
                prop_assert_eq!((set.len(), set.is_empty()), (model.len(), model.is_empty()));
            }
            snapshots.push((set, model));
            for (set, model) in snapshots {
                set.invariants();
                prop_assert_eq!(&contents(&set), &model);
                prop_assert!(model.iter().all(|member| set.contains(member)));
                prop_assert!(!set.contains(b"not there"));
                let other: BTreeSet<_> = (0..set.len())
                    .filter_map(|n| set.nth(n))
                    .map(|member| member.text().to_vec())
                    .collect();
                prop_assert_eq!(&other, &model);
                let (mut scanned, mut cursor) = (BTreeSet::new(), 0);
                loop {
                    cursor = set.scan(cursor, 3, |member| {
                        scanned.insert(member.text().to_vec());
                    });
                    if cursor == 0 {
                        break;
                    }
                }
                prop_assert_eq!(&scanned, &model);
                let (mut copied, mut from) = (BTreeSet::new(), Some(Position::default()));
                while let Some(position) = from {
                    from = set.part(position, 2, |member| {
                        copied.insert(member.to_vec());
                    });
                }
                prop_assert!(set.as_table().is_none() || copied == model);
            }
        }
    }
}
