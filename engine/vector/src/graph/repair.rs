//! Mends a graph from a snapshot in which some elements, the *hubs*, have far too many links. Earlier releases built such
//! graphs of equal vectors. They are slow to change, and Redis refuses more than 16,384 links.
//!
//! The hubs, their neighbours and all that is reached only through them are taken out and linked anew. That costs what
//! adding them did. The rest of the graph stays as it is.

use alloc::vec;
use alloc::vec::Vec;

use super::{Graph, Links, Node, capacity, top_key};
use crate::metric::Metric;

/// A hub has more than this many times its capacity. Redis exceeds the capacity, too, but not by more.
const HUB_FACTOR: usize = 2;

/// The number of candidates for an element's new links.
const EFFORT: usize = 200;

impl Graph {
    /// Relinks the hubs and the elements that depend on them. All links must go both ways.
    pub(crate) fn repair(&mut self, m: usize, metric: &impl Metric) {
        let around_hubs = self.around_hubs(m);
        if !around_hubs.contains(&true) {
            return;
        }
        let rest = self.largest_part_without(around_hubs);
        let mut stays = vec![false; self.len()];
        rest.iter().for_each(|it| stays[*it as usize] = true);
        let taken_out = self.take_out(&stays);
        // Searches must begin in the part that stays.
        if let Some(first) = rest.first().filter(|_| !stays[self.entry() as usize]) {
            self.raise(*first, 1);
        }
        for (element, level) in taken_out {
            self.connect(element, level, m, EFFORT.max(m), metric);
        }
    }

    /// For each element, whether it is a hub or linked to one.
    fn around_hubs(&self, m: usize) -> Vec<bool> {
        let mut around = vec![false; self.len()];
        for element in 0..self.len() as u32 {
            for level in 0..=self.level(element) {
                let links = self.links(element, level);
                if links.len() > HUB_FACTOR * capacity(level, m) {
                    for other in links.iter().chain([&element]) {
                        around[*other as usize] = true;
                    }
                }
            }
        }
        around
    }

    /// The largest part of level 0 that is connected without the elements marked in `seen`.
    fn largest_part_without(&self, mut seen: Vec<bool>) -> Vec<u32> {
        let mut is_new = |element: &u32| !core::mem::replace(&mut seen[*element as usize], true);
        let mut largest = Vec::new();
        for start in 0..self.len() as u32 {
            if !is_new(&start) {
                continue;
            }
            let (mut part, mut followed) = (vec![start], 0);
            while let Some(&element) = part.get(followed) {
                part.extend(self.links(element, 0).iter().copied().filter(&mut is_new));
                followed += 1;
            }
            if part.len() > largest.len() {
                largest = part;
            }
        }
        largest
    }

    /// Takes all levels and links from the elements that do not stay; returns them with the levels that they had.
    fn take_out(&mut self, stays: &[bool]) -> Vec<(u32, usize)> {
        let mut taken_out = Vec::new();
        self.links = 0;
        for (element, element_stays) in (0..).zip(stays) {
            let top = self.level(element);
            if !element_stays {
                self.tops.remove(&top_key(top, element));
                *self.nodes.at_mut(element) = Node::default();
                taken_out.push((element, top));
                continue;
            }
            for level in 0..=top {
                let mut kept = self.links(element, level).to_vec();
                kept.retain(|other| stays[*other as usize]);
                self.links += kept.len();
                if kept.len() < self.links(element, level).len() {
                    let kept = Links::new(&kept, (0, f32::NAN));
                    self.edit(element, level, |links| *links = kept);
                }
            }
        }
        taken_out
    }
}
