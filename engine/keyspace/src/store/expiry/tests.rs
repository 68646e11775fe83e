use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{Expiry, ExpiryIndex};
use crate::random::Random;
use crate::value::mover::Mover;

/// An index beside its model.
#[derive(Default)]
struct Pair {
    index: ExpiryIndex,
    model: BTreeSet<Expiry>,
    members: Vec<Expiry>,
}

impl Pair {
    fn insert(&mut self, expiry: Expiry) {
        if self.model.insert(expiry) {
            self.index.insert(expiry);
            self.members.push(expiry);
        }
    }

    fn remove_any(&mut self, random: &mut Random) -> Option<Expiry> {
        let at = random.below(self.members.len() as u64) as usize;
        let expiry = (at < self.members.len()).then(|| self.members.swap_remove(at))?;
        self.model.remove(&expiry);
        self.index.remove(expiry);
        Some(expiry)
    }

    fn compare_from(&self, from: Expiry) {
        assert_eq!(self.index.len(), self.model.len());
        let expected = self.model.range(from..).copied();
        assert!(self.index.iter_from(from).take(50).eq(expected.take(50)));
        let first = self.model.first().copied();
        assert_eq!(self.index.first(), first);
        let second = first.and_then(|first| self.index.after(first));
        assert_eq!(second, self.model.iter().nth(1).copied());
    }

    fn compare(&self) {
        self.index.invariants();
        assert!(self.index.iter().eq(self.model.iter().copied()));
    }
}

#[test]
fn the_index_agrees_with_a_sorted_set() {
    let times: [fn(u64, u64) -> u64; 5] = [
        |_, word| word,
        |step, _| step / 7,
        |step, _| u64::MAX - step,
        |_, _| 5,
        |step, word| step + word % 300,
    ];
    let mut random = Random::new([3; 32], "test");
    for time in times {
        let (mut pair, mut step) = (Pair::default(), 0);
        // Of eight steps, `adding` add a key: the tree grows to three levels, and shrinks to nothing.
        for adding in [7, 4, 1, 0] {
            for _ in 0..2500 {
                step += 1;
                let new = (time(step, random.word()), random.word());
                if random.below(8) < adding {
                    pair.insert(new);
                } else if let Some(old) = pair.remove_any(&mut random) {
                    match random.below(8) {
                        0 => pair.insert(old),
                        1 => pair.insert((new.0, old.1)),
                        _ => {}
                    }
                }
                if random.below(100) == 0 {
                    pair.compare_from(new);
                }
            }
            pair.compare();
        }
        assert_eq!(pair.index.first(), None);
    }
}

fn filled(len: u64) -> Pair {
    let (mut pair, mut random) = (Pair::default(), Random::new([4; 32], "test"));
    (0..len).for_each(|_| pair.insert((random.below(100), random.word())));
    pair
}

#[test]
fn the_least_and_the_greatest_number_are_members_like_others() {
    let mut pair = filled(2000);
    let ends = [(0, 0), (u64::MAX, u64::MAX)];
    ends.into_iter().for_each(|end| pair.insert(end));
    pair.compare();
    ends.into_iter().for_each(|end| pair.index.remove(end));
    pair.index.invariants();
    assert!(!ends.iter().any(|&end| pair.index.contains(end)));
}

#[test]
fn defragmentation_moves_all_leaves_in_small_steps() {
    let mut pair = filled(2000);
    let mut mover = Mover::new(&|_| true);
    let mut from = Some((0, 0));
    while let Some(at) = from {
        let before = mover.hits;
        from = pair.index.defrag(at, &mut mover);
        assert!((1..=5).contains(&(mover.hits - before)));
    }
    assert!(mover.bytes > 2000 * size_of::<Expiry>());
    pair.compare();
}

#[test]
fn freeing_takes_one_unit_for_each_key() {
    let mut index = filled(2000).index;
    for _ in 0..285 {
        let mut budget = 7;
        assert!(!index.free_some(&mut budget));
        assert_eq!(budget, 0);
    }
    let mut budget = 7;
    assert!(index.free_some(&mut budget));
    assert_eq!(budget, 2);
}
