//! The small encoding of sorted sets: a pack of member and score pairs, in order.
//!
//! Integer scores within ±2^62 are stored as integers (−0 as 0), others as text, with enough digits to lose nothing.

use super::leaf::order;
use super::{LexRange, ScoreRange};
use crate::element::Element;
use crate::listpack::{Entry, Malformed};
use crate::number::{integer_of, parse_f64_bound, write_f64};
use crate::pack::{self, Pack, Pos};
use alloc::vec::Vec;
use core::ops::Range;

/// Upper limit of the space that a member and its score need besides the member's text.
pub(super) const MAX_OVERHEAD: usize = 40;

/// Decodes a score.
#[inline]
fn score_of(entry: Entry<'_>) -> f64 {
    match entry {
        Entry::Int(value) => value as f64,
        // Packs are checked to have valid scores when they are loaded.
        Entry::Str(text) => parse_f64_bound(text).unwrap_or_default(),
    }
}

/// Encodes a score and passes it to `write`.
#[inline]
fn stored<R>(score: f64, write: impl FnOnce(Element<'_>) -> R) -> R {
    match integer_of(score) {
        Some(value) => write(Element::of_int(value)),
        None => {
            let mut text = Vec::with_capacity(24);
            write_f64(&mut text, score);
            write(Element::of_text(&text))
        }
    }
}

/// The position of an existing member.
pub(super) struct LocatedMember {
    pub(super) rank: usize,
    pub(super) pos: Pos,
    pub(super) score: f64,
}

/// The position of the last pair, or the end of an empty pack.
pub(super) struct Last(Pos);

/// Finds a member.
#[inline]
pub(super) fn find(pack: &Pack, member: &[u8]) -> Result<LocatedMember, Last> {
    let (rank, pos) = pack.search(&Element::of_text(member), 2).map_err(Last)?;
    let score = score_at(pack, pos);
    Ok(LocatedMember { rank, pos, score })
}

/// The score of the pair at `pos`.
#[inline]
fn score_at(pack: &Pack, pos: Pos) -> f64 {
    score_of(pack.get(pack.next(pos)))
}

/// The position `pairs` pairs after `pos`.
#[inline]
fn skip(pack: &Pack, pos: Pos, pairs: usize) -> Pos {
    (0..pairs).fold(pos, |pos, _| pack.next(pack.next(pos)))
}

/// The rank and position of the first pair for which `is_before` is false, or the end; the search begins at `from`.
///
/// Skipping a pair costs far less than parsing its score. So the steps double until one goes too far, and then halve.
#[inline]
fn partition(pack: &Pack, from: (usize, Pos), is_before: impl Fn(Pos) -> bool) -> (usize, Pos) {
    let ((mut rank, mut pos), mut end, mut step) = (from, pack.len() / 2, 0);
    while rank < end {
        let ahead = step.min((end - rank) / 2);
        let probe = skip(pack, pos, ahead);
        if is_before(probe) {
            (rank, pos, step) = (rank + ahead + 1, skip(pack, probe, 1), 2 * ahead + 1);
        } else {
            end = rank + ahead;
        }
    }
    (rank, pos)
}

/// The position of the pair with this rank.
pub(super) fn nth(pack: &Pack, rank: usize) -> Option<Pos> {
    pack.nth(rank.checked_mul(2)?)
}

/// The ranks of the members with scores in a range.
pub(super) fn score_ranks(pack: &Pack, range: &ScoreRange) -> Range<usize> {
    let is_below = |pos| range.begins_above(score_at(pack, pos));
    let start = partition(pack, (0, pack.first()), is_below);
    if range.reaches(f64::INFINITY) {
        return start.0..pack.len() / 2;
    }
    start.0..partition(pack, start, |pos| range.reaches(score_at(pack, pos))).0
}

/// The ranks in a lexicographic range, found like in Redis by walking from one end: from the first member inside of the
/// near bound, without the next `skip`, to the first one outside of the far bound.
pub(super) fn lex_ranks(
    pack: &Pack,
    range: &LexRange<'_>,
    back: bool,
    skip: usize,
) -> Range<usize> {
    let len = pack.len() / 2;
    let end = |back| {
        let rank = if back { len.saturating_sub(1) } else { 0 };
        SmallIter::new(pack, rank, 1, back).next()
    };
    let (Some((first, _)), Some((last, _))) = (end(false), end(true)) else {
        return 0..0;
    };
    if range.begins_above(&last.text()) || !range.reaches(&first.text()) {
        return 0..0;
    }
    // Whether a member is outside of the near bound, and of the far bound.
    let (before, after) = (
        |member: Entry<'_>| range.begins_above(&member.text()),
        |member: Entry<'_>| !range.reaches(&member.text()),
    );
    let outside = |member, near: bool| {
        if near != back {
            before(member)
        } else {
            after(member)
        }
    };
    let from = if back { len - 1 } else { 0 };
    let mut members = SmallIter::new(pack, from, len, back)
        .map(|(member, _)| member)
        .enumerate()
        .skip_while(|(_, member)| outside(*member, true))
        .peekable();
    let Some(&(at, member)) = members.peek() else {
        return 0..0;
    };
    if outside(member, false) {
        return 0..0;
    }
    let count = members
        .skip(skip)
        .take_while(|(_, member)| !outside(*member, false))
        .count();
    let at = at.saturating_add(skip).min(len);
    if back {
        (len - at).saturating_sub(count)..len - at
    } else {
        at..at + count
    }
}

/// Appends a member that sorts after all others.
pub(super) fn append(pack: &mut Pack, member: &[u8], score: f64) {
    stored(score, |score| {
        pack.append(&[Element::of_text(member), score])
    });
}

/// Whether the pair at `pos` sorts after this score and member.
#[inline]
fn is_after(pack: &Pack, pos: Pos, member: &[u8], score: f64) -> bool {
    let there = score_at(pack, pos);
    there > score || (there == score && *pack.get(pos).text() > *member)
}

/// The position of the first pair that sorts after this score and member, or the end.
fn place(pack: &Pack, member: &[u8], score: f64) -> Pos {
    let is_before = |pos| !is_after(pack, pos, member, score);
    partition(pack, (0, pack.first()), is_before).1
}

/// Inserts a member that [`find`] did not find. Scores are often times, so the end is tried first.
pub(super) fn insert(pack: &mut Pack, Last(last): Last, member: &[u8], score: f64) {
    let pos = if last < pack.end() && is_after(pack, last, member, score) {
        place(pack, member, score)
    } else {
        pack.end()
    };
    stored(score, |score| {
        pack.insert(pos, &[Element::of_text(member), score]);
    });
}

/// Changes the score of the member at `pos`.
pub(super) fn rescore(pack: &mut Pack, pos: Pos, member: &[u8], score: f64) {
    let its_score = pack.next(pos);
    let to = place(pack, member, score);
    if to == pos || to == pack.next(its_score) {
        return stored(score, |score| pack.replace(its_score, &score));
    }
    // Change the later position first, since this moves everything after it.
    let behind = to > pos;
    if !behind {
        pack.remove(pos, 2);
    }
    stored(score, |score| {
        pack.insert(to, &[Element::of_text(member), score]);
    });
    if behind {
        pack.remove(pos, 2);
    }
}

/// Checks an untrusted pack.
pub(super) fn check(pack: &Pack) -> Result<(), Malformed> {
    if !pack.len().is_multiple_of(2) || !pack.all_differ(2) {
        return Err(Malformed);
    }
    let mut entries = pack.iter();
    let mut previous: Option<(f64, Entry<'_>)> = None;
    while let (Some(member), Some(score)) = (entries.next(), entries.next()) {
        let score = match score {
            Entry::Int(value) => value as f64,
            Entry::Str([]) => return Err(Malformed),
            Entry::Str(text) => parse_f64_bound(text).ok_or(Malformed)?,
        };
        if let Some((before, name)) = previous
            && order((before, &name.text()), (score, &member.text())).is_ge()
        {
            return Err(Malformed);
        }
        previous = Some((score, member));
    }
    Ok(())
}

/// Iterates over the members and scores of a pack in either direction.
#[derive(Clone)]
pub struct SmallIter<'a> {
    way: Way<'a>,
    left: usize,
}

#[derive(Clone)]
enum Way<'a> {
    Up(pack::Iter<'a>),
    /// Packs can only be read forwards, so the positions were collected first.
    Down(&'a Pack, Vec<Pos>),
}

impl<'a> SmallIter<'a> {
    pub(super) fn new(pack: &'a Pack, rank: usize, count: usize, back: bool) -> SmallIter<'a> {
        let len = pack.len() / 2;
        let left = match (rank < len, back) {
            (false, _) => 0,
            (true, false) => count.min(len - rank),
            (true, true) => count.min(rank + 1),
        };
        let lowest = if back { rank + 1 - left } else { rank };
        let mut pos = match left {
            0 => pack.end(),
            _ => nth(pack, lowest).unwrap_or(pack.end()),
        };
        if !back || left <= 1 {
            let way = Way::Up(pack.iter_from(pos));
            return SmallIter { way, left };
        }
        let mut places = Vec::with_capacity(left);
        for _ in 0..left {
            places.push(pos);
            pos = skip(pack, pos, 1);
        }
        let way = Way::Down(pack, places);
        SmallIter { way, left }
    }
}

impl<'a> Iterator for SmallIter<'a> {
    type Item = (Entry<'a>, f64);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        match &mut self.way {
            Way::Up(entries) => Some((entries.next()?, score_of(entries.next()?))),
            Way::Down(pack, places) => {
                let mut pair = pack.iter_from(places.pop()?);
                Some((pair.next()?, score_of(pair.next()?)))
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}
