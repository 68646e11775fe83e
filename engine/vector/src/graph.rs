//! The graph that finds near elements without looking at all: a hierarchical navigable small world
//! (<https://arxiv.org/abs/1603.09320>).
//!
//! Every element is on level 0, one in sixteen also on level 1, and so on. On each level an element is linked to some
//! near ones. A search walks from the top level's entry towards the query, and at the bottom looks around widely.
//!
//! All links go both ways, so that a removed element leaves nothing behind. Elements are numbered without gaps: the last
//! one takes the number of a removed one. What happens depends only on the links, their order and the distances, never
//! on chance: a replica that carries out the same commands has the same graph, also if it began with a snapshot.
//!
//! Elements with equal vectors are *twins*. Only the first of them takes part in the graph as described; the others hang
//! from it in a chain on level 0. Linked like the rest, they would take up all of each other's links, and cut themselves
//! and their neighbours off. Graphs from snapshots need not have this form.

mod linking;
mod repair;

use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::metric::Metric;
use super::paged::Paged;
use reprise_value::copy_on_write::make_mut;
use reprise_value::hashtable::prefetch_lines;
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;

/// The highest level.
pub const MAX_LEVEL: usize = 15;

/// The sign bit of a float.
const SIGN: u32 = 1 << 31;

/// An element and its distance from the query; ordered by distance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NearElement(u64);

impl NearElement {
    #[inline]
    pub(crate) fn new(distance: f32, element: u32) -> NearElement {
        // With the sign inverted, and the other bits of negative numbers too, the bits are in the order of the numbers.
        let bits = distance.to_bits();
        let ordered = bits ^ ((bits as i32 >> 31) as u32 | SIGN);
        NearElement(u64::from(ordered) << 32 | u64::from(element))
    }

    /// An element whose distance is yet to be set.
    #[inline]
    pub(crate) fn unmeasured(element: u32) -> NearElement {
        NearElement::new(0.0, element)
    }

    /// Replaces the distance.
    #[inline]
    pub fn set_distance(&mut self, distance: f32) {
        *self = NearElement::new(distance, self.element());
    }

    /// The element's number.
    #[inline]
    pub fn element(self) -> u32 {
        self.0 as u32
    }

    /// The element's distance from the query.
    #[inline]
    pub fn distance(self) -> f32 {
        let ordered = (self.0 >> 32) as u32;
        f32::from_bits(ordered ^ ((!ordered as i32 >> 31) as u32 | SIGN))
    }
}

/// The links of an element on one level.
#[derive(Clone, Debug)]
pub struct Links {
    to: Rc<[u32]>,
    /// The index and the distance of the farthest link; the distance is NaN if neither is known.
    farthest: (u32, f32),
}

impl Default for Links {
    fn default() -> Self {
        Links::new(&[], (0, 0.0))
    }
}

impl Links {
    /// Links as they are in a snapshot; `farthest` is the index and the distance of the farthest.
    pub fn new(to: &[u32], farthest: (u32, f32)) -> Links {
        let known = (farthest.0 as usize) < to.len().max(1);
        Links {
            to: to.into(),
            farthest: if known { farthest } else { (0, f32::NAN) },
        }
    }

    fn add(&mut self, element: u32, distance: f32) {
        if self.to.is_empty() || distance > self.farthest.1 {
            self.farthest = (self.to.len() as u32, distance);
        }
        self.to = self
            .to
            .iter()
            .copied()
            .chain([element])
            .collect::<Vec<_>>()
            .into();
    }

    fn remove(&mut self, element: u32) -> bool {
        let Some(at) = self.to.iter().position(|to| *to == element) else {
            return false;
        };
        match self.farthest.0 as usize {
            farthest if farthest == at => self.farthest.1 = f32::NAN,
            farthest if farthest > at => self.farthest.0 -= 1,
            _ => {}
        }
        self.to = [&self.to[..at], &self.to[at + 1..]].concat().into();
        true
    }

    fn renumber(&mut self, old: u32, new: u32) {
        let renumbered = self.to.iter().map(|to| if *to == old { new } else { *to });
        self.to = renumbered.collect();
    }

    /// Index and distance of the first of the farthest, if these are the links of `element`.
    fn farthest(&self, element: u32, metric: &impl Metric) -> (u32, f32) {
        if !self.farthest.1.is_nan() {
            return self.farthest;
        }
        let others = metric.measured(element, self.to.iter().copied());
        let distances = (0..).zip(others.iter().map(|other| other.distance()));
        let farthest = distances.reduce(|far, next| if next.1 > far.1 { next } else { far });
        farthest.unwrap_or((0, 0.0))
    }
}

#[derive(Clone, Debug, Default)]
struct Node {
    /// Level 0.
    ground: Links,
    /// The levels above.
    above: Option<Rc<Vec<Links>>>,
}

/// The graph. Distances are arguments: `between` or a `metric` gives that of two elements; `measure` sets those of
/// several elements from the query.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    nodes: Paged<Node>,
    /// Elements with levels above 0, as `MAX_LEVEL - level` and number; the first is where searches begin.
    tops: OrderedMap<(u8, u32), ()>,
    /// Number of links, each way counted.
    links: usize,
}

/// The most links of an element on a level, for `m` links of a new one.
pub fn capacity(level: usize, m: usize) -> usize {
    if level == 0 { 2 * m } else { m }
}

/// An element's key in [`Graph::tops`].
fn top_key(level: usize, element: u32) -> (u8, u32) {
    ((MAX_LEVEL - level) as u8, element)
}

impl Graph {
    /// Number of elements.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether there are no elements.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The element's highest level.
    pub fn level(&self, element: u32) -> usize {
        self.nodes
            .at(element)
            .above
            .as_ref()
            .map_or(0, |above| above.len())
    }

    /// The highest level of all.
    pub fn top_level(&self) -> usize {
        self.tops
            .first()
            .map_or(0, |((below, _), ())| MAX_LEVEL - usize::from(*below))
    }

    #[inline]
    fn at(&self, element: u32, level: usize) -> Option<&Links> {
        let node = self.nodes.at(element);
        match level {
            0 => Some(&node.ground),
            _ => node.above.as_ref()?.get(level - 1),
        }
    }

    /// The elements that an element is linked to on a level.
    #[inline]
    pub fn links(&self, element: u32, level: usize) -> &[u32] {
        self.at(element, level).map_or(&[], |links| &links.to)
    }

    /// Index and distance of the farthest of [`Graph::links`].
    pub(crate) fn farthest(&self, element: u32, level: usize, metric: &impl Metric) -> (u32, f32) {
        let links = self.at(element, level);
        links.map_or((0, 0.0), |links| links.farthest(element, metric))
    }

    /// Prefetches where an element's links are.
    #[inline]
    pub(crate) fn prefetch_node(&self, element: u32) {
        self.nodes.prefetch(element);
    }

    /// Prefetches an element's links.
    #[inline]
    pub(crate) fn prefetch_links(&self, element: u32, level: usize) {
        let links = self.links(element, level);
        prefetch_lines(links.as_ptr(), size_of_val(links));
    }

    fn edit<R>(
        &mut self,
        element: u32,
        level: usize,
        change: impl FnOnce(&mut Links) -> R,
    ) -> Option<R> {
        let node = self.nodes.at_mut(element);
        match level {
            0 => Some(change(&mut node.ground)),
            _ => make_mut(node.above.as_mut()?)
                .get_mut(level - 1)
                .map(change),
        }
    }

    /// Adds an element as it is in a snapshot, with its links on each level. They must go both ways in the end.
    pub fn push(&mut self, ground: Links, above: Vec<Links>) {
        let new = self.nodes.len() as u32;
        self.links += ground.to.len() + above.iter().map(|links| links.to.len()).sum::<usize>();
        if !above.is_empty() {
            self.tops.insert(top_key(above.len(), new), ());
        }
        let above = (!above.is_empty()).then(|| Rc::new(above));
        self.nodes.push(Node { ground, above });
    }

    /// Replaces the numbers in all links; returns false if one has no new number.
    pub(crate) fn renumber(&mut self, renumber: &impl Fn(u32) -> Option<u32>) -> bool {
        let all = |links: &mut Links| {
            let new: Option<Rc<[u32]>> = links.to.iter().map(|to| renumber(*to)).collect();
            new.map(|new| links.to = new).is_some()
        };
        (0..self.nodes.len() as u32).all(|element| {
            (0..=self.level(element)).all(|level| self.edit(element, level, all) == Some(true))
        })
    }

    /// The number of links to elements before this one, and after it. `None` if an earlier one is not linked back, or
    /// the element to itself.
    pub fn count_links(&self, element: u32) -> Option<(usize, usize)> {
        self.count_links_by(element, |other, level| {
            self.links(other, level).contains(&element)
        })
    }

    /// Like [`Graph::count_links`]; `links_back` says whether another element is linked to this one on a level.
    pub fn count_links_by(
        &self,
        element: u32,
        links_back: impl Fn(u32, usize) -> bool,
    ) -> Option<(usize, usize)> {
        let (mut earlier, mut later) = (0, 0);
        for level in 0..=self.level(element) {
            for other in self.links(element, level) {
                match other.cmp(&element) {
                    Ordering::Less if links_back(*other, level) => earlier += 1,
                    Ordering::Greater => later += 1,
                    _ => return None,
                }
            }
        }
        Some((earlier, later))
    }

    /// Where searches begin.
    fn entry(&self) -> u32 {
        self.tops.first().map_or(0, |((_, entry), ())| *entry)
    }

    /// Walks from the entry towards the query, down to the level above `level`.
    pub(crate) fn approach(
        &self,
        level: usize,
        measure: &impl Fn(&mut [NearElement]),
    ) -> Option<NearElement> {
        if self.is_empty() {
            return None;
        }
        let mut around = vec![NearElement::unmeasured(self.entry())];
        measure(&mut around);
        let mut nearest = around[0];
        for level in (level + 1..=self.top_level()).rev() {
            loop {
                let links = self.links(nearest.element(), level);
                around.clear();
                around.extend(links.iter().copied().map(NearElement::unmeasured));
                measure(&mut around);
                match around.iter().copied().min() {
                    Some(next) if next < nearest => nearest = next,
                    _ => break,
                }
            }
        }
        Some(nearest)
    }

    fn link(&mut self, a: u32, b: u32, distance: f32, level: usize) {
        self.edit(a, level, |links| links.add(b, distance));
        self.edit(b, level, |links| links.add(a, distance));
        self.links += 2;
    }

    fn unlink(&mut self, a: u32, b: u32, level: usize) {
        for (a, b) in [(a, b), (b, a)] {
            let removed = self.edit(a, level, |links| links.remove(b));
            self.links -= usize::from(removed == Some(true));
        }
    }

    /// Gives an element levels up to `level`, without links, unless it has them.
    fn raise(&mut self, element: u32, level: usize) {
        let old = self.level(element);
        if level > old {
            self.tops.remove(&top_key(old, element));
            self.tops.insert(top_key(level, element), ());
            let above = self.nodes.at_mut(element).above.get_or_insert_default();
            make_mut(above).resize(level, Links::default());
        }
    }

    /// Drops an element that has no links and is not among the tops, and gives its number to the last element.
    fn swap_remove(&mut self, element: u32) {
        let last = self.nodes.len() as u32 - 1;
        if element != last {
            let level = self.level(last);
            for level in 0..=level {
                for other in self.links(last, level).to_vec() {
                    self.edit(other, level, |links| links.renumber(last, element));
                }
            }
            if level > 0 {
                self.tops.remove(&top_key(level, last));
                self.tops.insert(top_key(level, element), ());
            }
        }
        self.nodes.swap_remove(element);
    }

    /// Approximate heap memory.
    pub fn memory_bytes(&self) -> usize {
        const LIST: usize = 16;
        let above = LIST + size_of::<Vec<Links>>() + size_of::<Links>() + LIST;
        self.nodes.memory_bytes()
            + self.nodes.len() * LIST
            + self.links * size_of::<u32>()
            + self.tops.memory_bytes()
            + self.tops.len() * above
    }

    /// Frees about `count` elements; returns whether none is left. Only for graphs that are being deleted.
    pub fn free_step(&mut self, count: usize) -> bool {
        self.nodes.free_step(count) && self.tops.free_step(count)
    }

    /// Moves the links of an element.
    pub fn defrag(&mut self, element: usize, mover: &mut Mover<'_>) {
        let Some(Node { ground, above }) = self.nodes.defrag(element, mover) else {
            return;
        };
        let above = above.as_mut().and_then(|above| mover.move_counted(above));
        for links in above.into_iter().flatten().chain([ground]) {
            mover.move_slice(&mut links.to);
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        let (mut links, mut tops) = (0, 0);
        for element in 0..self.nodes.len() as u32 {
            tops += usize::from(self.level(element) > 0);
            for level in 0..=self.level(element) {
                for (at, other) in self.links(element, level).iter().enumerate() {
                    assert_ne!(*other, element);
                    assert!(!self.links(element, level)[..at].contains(other));
                    assert!(self.links(*other, level).contains(&element));
                    links += 1;
                }
            }
        }
        assert_eq!((links, tops), (self.links, self.tops.len()));
    }
}
