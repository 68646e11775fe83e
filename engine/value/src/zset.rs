//! The sorted set type: members with scores, ordered by (score, member). A small one is a [`Pack`] of member, score,
//! member, score, …; a larger one a [`Tree`].

mod ahead;
mod builder;
mod chunked;
mod edit;
mod index;
mod leaf;
mod small;
mod tree;

pub use builder::Builder;
pub use edit::Updated;
pub use tree::Tree;

use super::hash::Limits;
use super::listpack::{Entry, Malformed};
use super::mover::Mover;
use super::pack::Pack;
use super::sample;
pub use ahead::fetch;
use alloc::boxed::Box;
use core::ops::Range;
use small::SmallIter;
use tree::Bound;

/// A sorted set.
#[derive(Clone)]
pub struct ZSet(Form);

#[derive(Clone)]
enum Form {
    Pack(Pack),
    Tree(Box<Tree>),
}

// This fits a key's entry, whose tag needs eight more bytes.
const _: () = assert!(size_of::<ZSet>() == 16);

/// A range of scores (ZRANGEBYSCORE).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScoreRange {
    /// The minimum score.
    pub min: f64,
    /// The maximum score.
    pub max: f64,
    /// Whether the minimum itself is excluded.
    pub above_min: bool,
    /// Whether the maximum itself is excluded.
    pub below_max: bool,
}

/// A bound of a lexicographic range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LexBound<'a> {
    /// `-`: before all members.
    First,
    /// `[member`: inclusive.
    Including(&'a [u8]),
    /// `(member`: exclusive.
    Excluding(&'a [u8]),
    /// `+`: after all members.
    Last,
}

/// A lexicographic range (ZRANGEBYLEX), for sets in which all scores are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LexRange<'a> {
    /// The lower bound.
    pub min: LexBound<'a>,
    /// The upper bound.
    pub max: LexBound<'a>,
}

impl ScoreRange {
    /// Whether no score can match.
    fn is_empty(&self) -> bool {
        self.min > self.max || (self.min == self.max && (self.above_min || self.below_max))
    }

    fn begins_above(&self, score: f64) -> bool {
        score < self.min || (self.above_min && score == self.min)
    }

    fn reaches(&self, score: f64) -> bool {
        score < self.max || (!self.below_max && score == self.max)
    }
}

impl LexRange<'_> {
    /// Whether no member can match.
    fn is_empty(&self) -> bool {
        use LexBound::{Excluding, First, Including, Last};
        match (self.min, self.max) {
            (Last, Last) | (First, First) => false,
            (First, _) | (_, Last) => false,
            (Last, _) | (_, First) => true,
            (Including(min), Including(max)) => min > max,
            (Including(min) | Excluding(min), Including(max) | Excluding(max)) => min >= max,
        }
    }

    fn begins_above(&self, member: &[u8]) -> bool {
        match self.min {
            LexBound::First => false,
            LexBound::Including(min) => member < min,
            LexBound::Excluding(min) => member <= min,
            LexBound::Last => true,
        }
    }

    fn reaches(&self, member: &[u8]) -> bool {
        match self.max {
            LexBound::First => false,
            LexBound::Including(max) => member <= max,
            LexBound::Excluding(max) => member < max,
            LexBound::Last => true,
        }
    }
}

impl Default for ZSet {
    fn default() -> Self {
        Self::new()
    }
}

impl core::fmt::Debug for ZSet {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl ZSet {
    /// An empty sorted set in the small encoding.
    pub fn new() -> ZSet {
        ZSet(Form::Pack(Pack::new()))
    }

    /// Converts an untrusted pack.
    ///
    /// # Errors
    /// The content is not a valid sequence of distinct members with scores in order.
    pub fn from_pack(pack: Pack) -> Result<ZSet, Malformed> {
        small::check(&pack)?;
        Ok(ZSet(Form::Pack(pack)))
    }

    /// The name of the encoding in OBJECT ENCODING.
    pub fn encoding(&self) -> &'static str {
        match &self.0 {
            Form::Pack(_) => "listpack",
            Form::Tree(_) => "skiplist",
        }
    }

    /// The pack, if it has the small encoding.
    pub fn as_pack(&self) -> Option<&Pack> {
        match &self.0 {
            Form::Pack(pack) => Some(pack),
            Form::Tree(_) => None,
        }
    }

    /// Number of members.
    #[inline]
    pub fn len(&self) -> usize {
        match &self.0 {
            Form::Pack(pack) => pack.len() / 2,
            Form::Tree(tree) => tree.len(),
        }
    }

    /// Whether there are no members.
    pub fn is_empty(&self) -> bool {
        match &self.0 {
            Form::Pack(pack) => pack.is_empty(),
            Form::Tree(tree) => tree.len() == 0,
        }
    }

    /// Heap memory.
    #[inline]
    pub fn memory_bytes(&self) -> usize {
        match &self.0 {
            Form::Pack(pack) => pack.memory_bytes(),
            Form::Tree(tree) => size_of::<Tree>() + tree.memory_bytes(),
        }
    }

    /// A member's score.
    #[inline]
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.0 {
            Form::Pack(pack) => small::find(pack, member).ok().map(|found| found.score),
            Form::Tree(tree) => tree.score(member),
        }
    }

    /// A member's rank and score.
    pub fn rank(&self, member: &[u8]) -> Option<(usize, f64)> {
        match &self.0 {
            Form::Pack(pack) => small::find(pack, member)
                .ok()
                .map(|found| (found.rank, found.score)),
            Form::Tree(tree) => tree.rank(member),
        }
    }

    /// Converts to a tree if adding `more` members of up to `longest` bytes would exceed the limits.
    pub fn make_room(&mut self, more: usize, longest: usize, limits: &Limits) {
        if let Form::Pack(pack) = &self.0 {
            let bytes = (longest.saturating_add(small::MAX_OVERHEAD)).saturating_mul(more);
            if pack.len() / 2 + more > limits.max_entries
                || longest > limits.max_value
                || !pack.has_room(bytes)
            {
                self.enlarge(limits.hash_key);
            }
        }
    }

    /// Converts to a tree if `count`, the number of members to add, exceeds the limit by itself, even if some of them
    /// exist already.
    #[inline]
    pub fn expect(&mut self, count: usize, limits: &Limits) {
        if count > limits.max_entries && matches!(self.0, Form::Pack(_)) {
            self.enlarge(limits.hash_key);
        }
    }

    /// Looks up a member and passes its score to `decide`, which returns the new one, or `None` to change nothing. The
    /// new score must not be NaN.
    #[inline]
    pub fn update(
        &mut self,
        member: &[u8],
        limits: &Limits,
        decide: impl FnOnce(Option<f64>) -> Option<f64>,
    ) -> Updated {
        let pack = match &mut self.0 {
            Form::Pack(pack) => pack,
            Form::Tree(tree) => return tree.update(member, decide),
        };
        let last = match small::find(pack, member) {
            Err(last) => last,
            Ok(found) => {
                return match decide(Some(found.score)) {
                    Some(score) if score != found.score => {
                        small::rescore(pack, found.pos, member, score);
                        Updated::Changed
                    }
                    Some(_) => Updated::Same,
                    None => Updated::Left,
                };
            }
        };
        let Some(score) = decide(None) else {
            return Updated::Left;
        };
        self.make_room(1, member.len(), limits);
        match &mut self.0 {
            Form::Pack(pack) => small::insert(pack, last, member, score),
            Form::Tree(tree) => tree.add(tree.hash(member), member, score),
        }
        Updated::Added
    }

    /// Sets a member's score, adding it if it is new.
    pub fn set(&mut self, member: &[u8], score: f64, limits: &Limits) -> Updated {
        self.update(member, limits, |_| Some(score))
    }

    /// Removes a member; returns its score.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        match &mut self.0 {
            Form::Pack(pack) => {
                let found = small::find(pack, member).ok()?;
                pack.remove(found.pos, 2);
                Some(found.score)
            }
            Form::Tree(tree) => tree.remove(member),
        }
    }

    /// Removes `count` members, starting at `rank`.
    pub fn remove_range(&mut self, rank: usize, count: usize) {
        match &mut self.0 {
            Form::Pack(pack) => {
                if let Some(pos) = small::nth(pack, rank) {
                    pack.remove(pos, count.saturating_mul(2));
                }
            }
            Form::Tree(tree) => tree.remove_range(rank, count),
        }
    }

    /// The ranks of the members with scores in a range.
    pub fn score_ranks(&self, range: &ScoreRange) -> Range<usize> {
        if range.is_empty() {
            return 0..0;
        }
        let tree = match &self.0 {
            Form::Pack(pack) => return small::score_ranks(pack, range),
            Form::Tree(tree) => tree,
        };
        let start = tree.count_before(Bound::Score(range.min, range.above_min));
        let end = tree.count_before(Bound::Score(range.max, !range.below_max));
        start..end.max(start)
    }

    /// The ranks of the members in a lexicographic range, without the first `skip`; with `back`, searched from the end.
    /// If scores differ, members are not in lexicographic order. The small encoding then returns what Redis returns,
    /// which depends on the direction.
    pub fn lex_ranks(&self, range: &LexRange<'_>, back: bool, skip: usize) -> Range<usize> {
        if range.is_empty() {
            return 0..0;
        }
        let tree = match &self.0 {
            Form::Pack(pack) => return small::lex_ranks(pack, range, back, skip),
            Form::Tree(tree) => tree,
        };
        let start = match range.min {
            LexBound::First => 0,
            LexBound::Including(min) => tree.count_before(Bound::Member(min, false)),
            LexBound::Excluding(min) => tree.count_before(Bound::Member(min, true)),
            LexBound::Last => tree.len(),
        };
        let end = match range.max {
            LexBound::First => 0,
            LexBound::Including(max) => tree.count_before(Bound::Member(max, true)),
            LexBound::Excluding(max) => tree.count_before(Bound::Member(max, false)),
            LexBound::Last => tree.len(),
        };
        let skip = skip.min(end.saturating_sub(start));
        if back {
            start..(end - skip).max(start)
        } else {
            start + skip..end.max(start + skip)
        }
    }

    /// Up to `count` members, starting at `rank`, in ascending order, or descending if `back`.
    #[inline]
    pub fn range(&self, rank: usize, count: usize, back: bool) -> Members<'_> {
        match &self.0 {
            Form::Pack(pack) => Members::Pack(SmallIter::new(pack, rank, count, back)),
            Form::Tree(tree) => Members::Tree(tree.range(rank, count, back)),
        }
    }

    /// The members with these ranks, in descending order if `back`.
    #[inline]
    pub fn slice(&self, ranks: Range<usize>, back: bool) -> Members<'_> {
        let first = if back {
            ranks.end.saturating_sub(1)
        } else {
            ranks.start
        };
        self.range(first, ranks.len(), back)
    }

    /// All members and scores in order.
    pub fn iter(&self) -> Members<'_> {
        self.range(0, usize::MAX, false)
    }

    /// A random member, selected by one random word.
    pub fn random(&self, word: u64) -> Option<(Entry<'_>, f64)> {
        self.range(sample::below(self.len(), word), 1, false).next()
    }

    /// Selects `count` distinct random members, or all if there are fewer. All combinations are equally likely.
    pub fn sample<'a>(
        &'a self,
        count: usize,
        random: &mut dyn FnMut() -> u64,
        mut emit: impl FnMut(Entry<'a>, f64),
    ) {
        let chosen = sample::distinct(self.len(), count, random);
        if self.as_pack().is_some() || count > self.len() / 8 {
            let mut chosen = chosen.into_iter().peekable();
            for (i, (member, score)) in self.iter().enumerate() {
                if chosen.next_if_eq(&i).is_some() {
                    emit(member, score);
                }
            }
        } else {
            for rank in chosen {
                self.range(rank, 1, false)
                    .for_each(|(member, score)| emit(member, score));
            }
        }
    }

    /// Performs one step of ZSCAN and returns the next cursor, 0 at the end. A member that exists throughout is emitted
    /// at least once. The small encoding takes only one step.
    pub fn scan(&self, cursor: u64, count: usize, mut emit: impl FnMut(Entry<'_>, f64)) -> u64 {
        match &self.0 {
            Form::Pack(_) => {
                self.iter().for_each(|(member, score)| emit(member, score));
                0
            }
            Form::Tree(tree) => tree.scan(cursor, count, |member, score| {
                emit(Entry::Str(member), score)
            }),
        }
    }

    /// Whether one set is a clone of the other, and neither has changed since. Small sets are compared.
    pub fn is_clone_of(&self, other: &ZSet) -> bool {
        match (&self.0, &other.0) {
            (Form::Tree(a), Form::Tree(b)) => a.len == b.len && a.leaves.is_clone_of(&b.leaves),
            (Form::Pack(_), Form::Pack(_)) => self.as_pack() == other.as_pack(),
            _ => false,
        }
    }

    /// Moves the blocks of a part, which begins at chunk `from`; returns where the next begins. See [`Mover`].
    pub fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let tree = match &mut self.0 {
            Form::Tree(tree) => tree,
            Form::Pack(pack) => {
                pack.defrag(mover);
                return None;
            }
        };
        for slot in tree.leaves.own_chunk(from) {
            slot.leaf.defrag(mover);
        }
        (tree.index.defrag(from, mover) || from + 1 < tree.leaves.chunks()).then_some(from + 1)
    }

    /// Empties the set and frees about `budget` chunks; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        match &mut self.0 {
            Form::Pack(pack) => {
                *pack = Pack::new();
                true
            }
            Form::Tree(tree) => tree.free_step(budget),
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        match &self.0 {
            Form::Pack(pack) => {
                pack.invariants();
                assert!(small::check(pack).is_ok());
            }
            Form::Tree(tree) => tree.invariants(),
        }
    }

    #[cold]
    fn enlarge(&mut self, hash_key: (u64, u64)) {
        let mut builder = Builder::for_tree(self.len(), hash_key);
        (self.iter()).for_each(|(member, score)| builder.push(&member.text(), score));
        *self = builder.finish();
    }
}

impl<'a> IntoIterator for &'a ZSet {
    type Item = (Entry<'a>, f64);
    type IntoIter = Members<'a>;

    fn into_iter(self) -> Members<'a> {
        self.iter()
    }
}

/// An iterator over members and scores.
#[derive(Clone)]
pub enum Members<'a> {
    /// Over a pack.
    Pack(SmallIter<'a>),
    /// Over a tree.
    Tree(tree::Iter<'a>),
}

impl<'a> Iterator for Members<'a> {
    type Item = (Entry<'a>, f64);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Members::Pack(iter) => iter.next(),
            Members::Tree(iter) => {
                let (member, score) = iter.next()?;
                Some((Entry::Str(member), score))
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match self {
            Members::Pack(iter) => iter.size_hint(),
            Members::Tree(iter) => iter.size_hint(),
        }
    }
}

impl ExactSizeIterator for Members<'_> {}

#[cfg(test)]
mod tests;
