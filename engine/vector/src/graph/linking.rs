//! Links a new element, and relinks the neighbours of a removed one. No element ever gets a link beyond its
//! [`capacity`].

use alloc::borrow::ToOwned;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::Cell;
use core::cmp::Reverse;

use super::{Graph, Links, NearElement, capacity, top_key};
use crate::metric::Metric;
use crate::search::{Best, Exploration};

impl Graph {
    /// Adds an element, whose number is that of the elements so far. `m`: how many links it gets on each level;
    /// `effort`: among how many near elements they are chosen.
    /// An element that finds a twin stays on level 0.
    pub fn insert(&mut self, level: usize, m: usize, effort: usize, metric: &impl Metric) {
        let new = self.len() as u32;
        self.push(Links::default(), Vec::new());
        self.connect(new, level, m, effort, metric);
    }

    /// Gives levels and links to an element that has none.
    pub(super) fn connect(
        &mut self,
        new: u32,
        level: usize,
        m: usize,
        effort: usize,
        metric: &impl Metric,
    ) {
        if self.entry() == new {
            return self.raise(new, level);
        }
        // An element's distance from itself is not always 0: quantisation rounds, and a vector of zeros is equally far from all.
        let own_distance = metric.between(new, new);
        let twin = Cell::new(None);
        let is_twin = |other: &NearElement| {
            other.distance() == own_distance && metric.are_twins(new, other.element())
        };
        let measure = |others: &mut [NearElement]| {
            metric.measure(new, others);
            if twin.get().is_none() {
                twin.set(others.iter().copied().find(is_twin));
            }
        };
        let entry: Vec<NearElement> = self.approach(level, &measure).into_iter().collect();
        let mut levels: Vec<(usize, Vec<NearElement>)> = Vec::new();
        for level in (0..=level.min(self.top_level())).rev() {
            if twin.get().is_some() {
                break;
            }
            let starts = levels.last().map_or(&entry, |(_, near)| near);
            let (mut best, mut exploration) = (
                Best::new(effort),
                Exploration::new(self, level, usize::MAX, m),
            );
            exploration.start_at(starts, &mut best, &|_| true);
            while (exploration.advance(&mut best, &measure, metric, &|_| true)).is_some() {}
            levels.push((level, best.into_sorted()));
        }
        if let Some(twin) = twin.get() {
            return self.join_twin(new, twin, m, metric);
        }
        self.raise(new, level);
        for (level, near) in levels {
            for found in metric.choose(&near, level, m) {
                self.offer(new, found, level, m, metric);
            }
            if self.links(new, level).is_empty() {
                let with_room = (near.iter()).find(|near| self.has_room(near.element(), level, m));
                if let Some(found) = with_room.or(near.first()) {
                    self.attach(new, *found, level, m, metric);
                }
            }
        }
    }

    fn has_room(&self, element: u32, level: usize, m: usize) -> bool {
        self.links(element, level).len() < capacity(level, m)
    }

    /// A twin that an element is linked to.
    fn linked_twin(&self, element: u32, metric: &impl Metric) -> Option<u32> {
        let mut links = self.links(element, 0).iter().copied();
        links.find(|other| metric.are_twins(element, *other))
    }

    /// Puts a new element into the chain of its twin.
    fn join_twin(&mut self, new: u32, twin: NearElement, m: usize, metric: &impl Metric) {
        if let Some(next) = self.linked_twin(twin.element(), metric) {
            return self.splice(new, twin, NearElement::new(twin.distance(), next), 0);
        }
        self.offer(new, twin, 0, m, metric);
        if self.links(new, 0).is_empty() {
            self.attach(new, twin, 0, m, metric);
        }
    }

    /// Links a new element to another, unless that has enough links to nearer ones.
    fn offer(
        &mut self,
        new: u32,
        found: NearElement,
        level: usize,
        m: usize,
        metric: &impl Metric,
    ) {
        let (other, distance) = (found.element(), found.distance());
        if !self.has_room(other, level, m) {
            let farthest = self.farthest(other, level, metric);
            self.edit(other, level, |links| links.farthest = farthest);
            let given_up = self.links(other, level)[farthest.0 as usize];
            // An element with few links keeps them, or searches would not find it.
            if farthest.1 <= distance || self.links(given_up, level).len() <= m / 2 {
                return;
            }
            self.unlink(other, given_up, level);
        }
        self.link(new, other, distance, level);
    }

    /// Links an isolated element to another one. If the other is full, the element is spliced into one of its links: the
    /// one whose far end is nearest, so that the detour is shortest.
    fn attach(
        &mut self,
        alone: u32,
        found: NearElement,
        level: usize,
        m: usize,
        metric: &impl Metric,
    ) {
        let ends = self.links(found.element(), level);
        match metric.nearest(alone, ends.iter().copied()) {
            Some(end) if !self.has_room(found.element(), level, m) => {
                self.splice(alone, found, end, level);
            }
            _ => self.link(alone, found.element(), found.distance(), level),
        }
    }

    /// Puts an element between two that are linked.
    fn splice(&mut self, middle: u32, a: NearElement, b: NearElement, level: usize) {
        self.unlink(a.element(), b.element(), level);
        for end in [a, b] {
            self.link(middle, end.element(), end.distance(), level);
        }
    }

    /// Removes an element, links those around it with each other, and gives its number to the last element.
    /// A twin takes over the element's levels and links.
    pub fn remove(&mut self, element: u32, m: usize, metric: &impl Metric) {
        let (top, was_entry) = (self.level(element), self.entry() == element);
        let heir = self.linked_twin(element, metric);
        let neighbour = heir.or(self.links(element, 0).first().copied());
        if let Some(heir) = heir {
            self.raise(heir, top);
        }
        for level in 0..=top {
            let mut around = self.links(element, level).to_vec();
            for other in &around {
                self.unlink(element, *other, level);
            }
            if let Some(heir) = heir {
                around.retain(|other| !self.inherit(heir, *other, level, m, metric));
            }
            self.reconnect(&around, level, m, metric);
        }
        self.tops.remove(&top_key(top, element));
        // Without tops, searches begin at number 0. From the middle of a chain of twins they would not get out.
        let first = if element == 0 {
            self.len() as u32 - 1
        } else {
            0
        };
        if let Some(neighbour) = neighbour
            && was_entry
            && self.top_level() == 0
            && self.linked_twin(first, metric).is_some()
        {
            self.raise(neighbour, 1);
        }
        self.swap_remove(element);
    }

    /// Links the twin of a removed element to one of its neighbours, if it can; returns whether they are linked.
    fn inherit(
        &mut self,
        heir: u32,
        other: u32,
        level: usize,
        m: usize,
        metric: &impl Metric,
    ) -> bool {
        if self.links(heir, level).contains(&other) {
            return true;
        }
        let possible = other != heir && self.has_room(heir, level, m);
        if possible {
            self.link(heir, other, metric.between(heir, other), level);
        }
        possible
    }

    /// Divides some elements into parts whose members are linked with each other or have neighbours in common.
    fn parts(&self, elements: &[u32], level: usize) -> Vec<Vec<u32>> {
        let mut touched = Vec::new();
        for (index, element) in elements.iter().enumerate() {
            let reached = self.links(*element, level).iter().chain([element]);
            touched.extend(reached.map(|other| (*other, index as u32)));
        }
        touched.sort_unstable();
        let mut part_of: Vec<usize> = (0..elements.len()).collect();
        for pair in touched.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
            let (kept, merged) = (part_of[pair[0].1 as usize], part_of[pair[1].1 as usize]);
            if kept != merged {
                (part_of.iter_mut().filter(|part| **part == merged)).for_each(|part| *part = kept);
            }
        }
        let mut parts = vec![Vec::new(); elements.len()];
        for (element, part) in elements.iter().zip(part_of) {
            parts[part].push(*element);
        }
        parts.retain(|part| !part.is_empty());
        parts
    }

    /// Links the parts of a removed element's neighbours, which it may have been the only way between. Returns the
    /// elements that got a link.
    fn bridge(&mut self, around: &[u32], level: usize, m: usize, metric: &impl Metric) -> Vec<u32> {
        let mut parts = self.parts(around, level);
        // The elements with most free links come first, since the others are linked to them.
        let room = |it: &u32| capacity(level, m).saturating_sub(self.links(*it, level).len());
        parts.sort_by_cached_key(|part| Reverse(part.iter().map(room).sum::<usize>()));
        let (mut joined, mut served) = (Vec::new(), Vec::new());
        for mut part in parts {
            joined.retain(|it| self.has_room(*it, level, m));
            part.retain(|it| self.has_room(*it, level, m));
            let with_nearest = |a: &u32| Some((metric.nearest(*a, joined.iter().copied())?, *a));
            if let Some((b, a)) = part.iter().filter_map(with_nearest).min() {
                self.link(a, b.element(), b.distance(), level);
                served.extend([a, b.element()]);
            }
            joined.append(&mut part);
        }
        served
    }

    /// Gives each of some elements that have lost a link another one among them.
    fn reconnect(&mut self, around: &[u32], level: usize, m: usize, metric: &impl Metric) {
        let (mut served, mut linked) = (self.bridge(around, level, m, metric), Vec::new());
        for a in around {
            if served.contains(a) || !self.has_room(*a, level, m) {
                continue;
            }
            self.links(*a, level).clone_into(&mut linked);
            linked.sort_unstable();
            let alone = linked.is_empty();
            let others = around.iter().filter(|b| {
                *b != a
                    && (alone || self.has_room(**b, level, m))
                    && linked.binary_search(b).is_err()
            });
            let Some(nearest) = metric.nearest(*a, others.copied()) else {
                continue;
            };
            match alone {
                true => self.attach(*a, nearest, level, m, metric),
                false => self.link(*a, nearest.element(), nearest.distance(), level),
            }
            served.push(nearest.element());
        }
    }
}
