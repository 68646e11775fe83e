//! The graph that finds near elements without looking at all: a hierarchical navigable small world
//! (<https://arxiv.org/abs/1603.09320>).
//!
//! Every element is on level 0, one in sixteen also on level 1, and so on. On each level an element is linked to some
//! near ones. A search walks from the top level's entry towards the query, and at the bottom looks around widely.
//!
//! All links go both ways, so that a removed element leaves nothing behind. Elements are numbered without gaps: the last
//! one takes the number of a removed one. What happens depends only on the links, their order and the distances, never
//! on chance: a replica that carries out the same commands has the same graph, also if it began with a snapshot.

use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::paged::Paged;
use super::search::{Best, Exploration};
use crate::value::copy_on_write::make_mut;
use crate::value::stream::tree::Tree;

/// The highest level.
pub const MAX_LEVEL: usize = 15;

/// An element and its distance from the query; ordered by distance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found(u64);

impl Found {
    #[inline]
    pub(super) fn new(distance: f32, element: u32) -> Found {
        // The bits of numbers that are not negative are in the order of the numbers.
        Found(u64::from(distance.to_bits()) << 32 | u64::from(element))
    }

    /// The element's number.
    #[inline]
    pub fn element(self) -> u32 {
        self.0 as u32
    }

    /// Its distance.
    #[inline]
    pub fn distance(self) -> f32 {
        f32::from_bits((self.0 >> 32) as u32)
    }
}

/// The links of an element on one level.
#[derive(Clone, Debug)]
pub struct Links {
    to: Rc<[u32]>,
    /// The farthest of them: its index, and its distance, which is NaN if neither is known.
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

    /// Index and distance of the first of the farthest; `distance` gives that of an element.
    fn farthest(&self, distance: impl Fn(u32) -> f32) -> (u32, f32) {
        if !self.farthest.1.is_nan() {
            return self.farthest;
        }
        let distances = (0..).zip(self.to.iter().map(|to| distance(*to)));
        distances.fold(
            (0, 0.0),
            |far, next| if next.1 > far.1 { next } else { far },
        )
    }
}

#[derive(Clone, Debug, Default)]
struct Node {
    /// Level 0.
    ground: Links,
    /// The levels above.
    above: Option<Rc<Vec<Links>>>,
}

/// The graph. Distances are arguments: `between` gives that of two elements, `to` that of one from the query.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    nodes: Paged<Node>,
    /// Elements with levels above 0, as `MAX_LEVEL - level` and number; the first is where searches begin.
    tops: Tree<(u8, u32), ()>,
    /// Number of links, each way counted.
    links: usize,
}

/// The most links of an element on a level, for `m` links of a new one.
fn capacity(level: usize, m: usize) -> usize {
    if level == 0 { 2 * m } else { m }
}

impl Graph {
    /// Number of elements.
    pub(super) fn len(&self) -> usize {
        self.nodes.len()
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
    pub fn farthest(
        &self,
        element: u32,
        level: usize,
        between: &impl Fn(u32, u32) -> f32,
    ) -> (u32, f32) {
        let links = self.at(element, level);
        links.map_or((0, 0.0), |links| links.farthest(|to| between(element, to)))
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
            self.tops.insert(((MAX_LEVEL - above.len()) as u8, new), ());
        }
        let above = (!above.is_empty()).then(|| Rc::new(above));
        self.nodes.push(Node { ground, above });
    }

    /// Replaces the numbers in all links; returns false if one has no new number.
    pub fn renumber(&mut self, renumber: &impl Fn(u32) -> Option<u32>) -> bool {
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
        let (mut earlier, mut later) = (0, 0);
        for level in 0..=self.level(element) {
            for other in self.links(element, level) {
                match other.cmp(&element) {
                    Ordering::Less if self.links(*other, level).contains(&element) => earlier += 1,
                    Ordering::Greater => later += 1,
                    _ => return None,
                }
            }
        }
        Some((earlier, later))
    }

    /// Walks from the entry towards the query, down to the level above `level`.
    pub(super) fn approach(&self, level: usize, to: &impl Fn(u32) -> f32) -> Option<Found> {
        if self.nodes.len() == 0 {
            return None;
        }
        let entry = self.tops.first().map_or(0, |((_, entry), ())| *entry);
        let mut nearest = Found::new(to(entry), entry);
        for level in (level + 1..=self.top_level()).rev() {
            loop {
                let links = self.links(nearest.element(), level).iter();
                match links.map(|next| Found::new(to(*next), *next)).min() {
                    Some(next) if next < nearest => nearest = next,
                    _ => break,
                }
            }
        }
        Some(nearest)
    }

    /// The `count` nearest elements that looking around on one level finds, nearest first.
    fn explore(
        &self,
        starts: &[Found],
        level: usize,
        count: usize,
        to: &impl Fn(u32) -> f32,
    ) -> Vec<Found> {
        let mut best = Best::new(count);
        let mut exploration = Exploration::new(self, level, usize::MAX);
        exploration.start_at(starts, &mut best, &|_| true);
        while exploration.advance(&mut best, to, &|_| true).is_some() {}
        best.into_sorted()
    }

    /// Adds an element, whose number is that of the elements so far. `m`: how many links it gets on each level;
    /// `effort`: among how many near elements they are chosen.
    pub fn insert(
        &mut self,
        level: usize,
        m: usize,
        effort: usize,
        between: &impl Fn(u32, u32) -> f32,
    ) {
        let new = self.nodes.len() as u32;
        let to = |id| between(new, id);
        let mut near: Vec<Found> = self.approach(level, &to).into_iter().collect();
        let mut chosen = Vec::new();
        for level in (0..=level.min(self.top_level())).rev() {
            near = self.explore(&near, level, effort, &to);
            chosen.push((level, choose(&near, m, between)));
        }
        self.push(Links::default(), vec![Links::default(); level]);
        for (level, chosen) in chosen {
            for found in &chosen {
                self.offer(new, *found, level, m, between);
            }
            let refused = self.links(new, level).is_empty();
            if let Some(nearest) = chosen.first().filter(|_| refused) {
                self.link(new, nearest.element(), nearest.distance(), level);
            }
        }
    }

    /// Links a new element to another, unless that has enough links to nearer ones.
    fn offer(
        &mut self,
        new: u32,
        found: Found,
        level: usize,
        m: usize,
        between: &impl Fn(u32, u32) -> f32,
    ) {
        let (other, distance) = (found.element(), found.distance());
        if self.links(other, level).len() >= capacity(level, m) {
            let farthest = self.farthest(other, level, between);
            self.edit(other, level, |links| links.farthest = farthest);
            let given_up = self.links(other, level)[farthest.0 as usize];
            // Whoever has few links keeps them, or searches would not find it.
            if farthest.1 <= distance || self.links(given_up, level).len() <= m / 2 {
                return;
            }
            self.unlink(other, given_up, level);
        }
        self.link(new, other, distance, level);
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

    /// Removes an element, links those around it with each other, and gives its number to the last element.
    pub fn remove(&mut self, element: u32, m: usize, between: &impl Fn(u32, u32) -> f32) {
        let level = self.level(element);
        for level in 0..=level {
            let around = self.links(element, level).to_vec();
            around
                .iter()
                .for_each(|other| self.unlink(element, *other, level));
            self.reconnect(&around, level, m, between);
        }
        if level > 0 {
            self.tops.remove(&((MAX_LEVEL - level) as u8, element));
        }
        let last = self.nodes.len() as u32 - 1;
        if element != last {
            let level = self.level(last);
            for level in 0..=level {
                for other in self.links(last, level).to_vec() {
                    self.edit(other, level, |links| links.renumber(last, element));
                }
            }
            if level > 0 {
                self.tops.remove(&((MAX_LEVEL - level) as u8, last));
                self.tops.insert(((MAX_LEVEL - level) as u8, element), ());
            }
        }
        self.nodes.swap_remove(element);
    }

    /// Gives each of some elements that have lost a link another one among them.
    fn reconnect(
        &mut self,
        around: &[u32],
        level: usize,
        m: usize,
        between: &impl Fn(u32, u32) -> f32,
    ) {
        let mut served = Vec::new();
        for a in around {
            if served.contains(a) {
                continue;
            }
            let alone = self.links(*a, level).is_empty();
            let others = around.iter().filter(|b| {
                let has_room = self.links(**b, level).len() < capacity(level, m);
                *b != a && (has_room || alone) && !self.links(*a, level).contains(b)
            });
            if let Some(nearest) = others.map(|b| Found::new(between(*a, *b), *b)).min() {
                self.link(*a, nearest.element(), nearest.distance(), level);
                served.push(nearest.element());
            }
        }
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

    /// Frees about `count` elements; returns whether none is left. Only for graphs that are given up.
    pub fn free_step(&mut self, count: usize) -> bool {
        self.nodes.free_step(count) && self.tops.free_step(count)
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

/// Chooses up to `count` of near elements: first those that are nearer to the new one than to each other, so that the
/// links lead into all directions, then the nearest of the rest.
fn choose(near: &[Found], count: usize, between: &impl Fn(u32, u32) -> f32) -> Vec<Found> {
    let (mut chosen, mut rest): (Vec<Found>, Vec<Found>) = (Vec::new(), Vec::new());
    for found in near {
        if chosen.len() == count {
            return chosen;
        }
        let apart = |other: &Found| between(found.element(), other.element()) > found.distance();
        if chosen.iter().all(apart) {
            chosen.push(*found);
        } else {
            rest.push(*found);
        }
    }
    rest.truncate(count - chosen.len());
    chosen.extend(rest);
    chosen
}
