//! Random selection based on random words from the caller.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

/// Maps a random word to a number below `len` (0 if `len` is 0). The distribution is uniform except for a bias of at
/// most `len` / 2^64.
pub fn below(len: usize, word: u64) -> usize {
    ((u128::from(word) * len as u128) >> 64) as usize
}

/// `count` distinct random numbers below `len`, in ascending order; all of them if `count` is at least `len`. All
/// combinations are equally likely.
pub fn distinct(len: usize, count: usize, random: &mut dyn FnMut() -> u64) -> Vec<usize> {
    if count >= len {
        return (0..len).collect();
    }
    if is_dense(len, count) {
        let taken = (0..len).zip(selection(len, count, random));
        return taken
            .filter_map(|(n, is_taken)| is_taken.then_some(n))
            .collect();
    }
    let mut chosen = BTreeSet::new();
    (len - count..len).for_each(|top| choose_up_to(&mut chosen, top, random()));
    chosen.into_iter().collect()
}

/// Whether `count` of `len` numbers are so large a share that [`selection`] is quicker than [`choose_up_to`].
pub fn is_dense(len: usize, count: usize) -> bool {
    count > len / 4
}

/// Whether each of `len` numbers is among `count` chosen ones: it is with the probability that is left (Knuth, 3.4.2 S).
pub fn selection(
    len: usize,
    mut count: usize,
    mut random: impl FnMut() -> u64,
) -> impl Iterator<Item = bool> {
    (0..len).map(move |n| {
        let is_taken = below(len - n, random()) < count;
        count -= usize::from(is_taken);
        is_taken
    })
}

/// A step of Floyd's algorithm, which chooses `count` numbers below `len` by one for each `top` in `len - count..len`.
pub fn choose_up_to(chosen: &mut BTreeSet<usize>, top: usize, word: u64) {
    if !chosen.insert(below(top + 1, word)) {
        chosen.insert(top);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// For any random words, the result has the requested length, is in bounds, and ascends.
        #[test]
        fn any_random_words_give_a_valid_selection(len in 0usize..400, count in 0usize..500, words in prop::collection::vec(any::<u64>(), 1..9)) {
            let mut words = words.into_iter().cycle();
            let chosen = distinct(len, count, &mut || words.next().unwrap_or(0));
            prop_assert_eq!(chosen.len(), count.min(len));
            prop_assert!(chosen.windows(2).all(|pair| pair[0] < pair[1]));
            prop_assert!(chosen.last().is_none_or(|last| *last < len));
        }
    }

    #[test]
    fn selections_are_distinct_and_uniform() {
        let mut state = 1u64;
        let mut random = || {
            state = state
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            state ^ state >> 29
        };
        for (len, count) in [(40, 3), (40, 20), (40, 39), (5, 9), (0, 3)] {
            let mut hits = alloc::vec![0u32; len];
            for _ in 0..20_000 {
                let chosen = distinct(len, count, &mut random);
                assert_eq!(chosen.len(), count.min(len));
                assert!(chosen.windows(2).all(|pair| pair[0] < pair[1]));
                chosen.iter().for_each(|i| hits[*i] += 1);
            }
            let expected = 20_000.0 * count.min(len) as f64 / len.max(1) as f64;
            // Six standard deviations of a count whose variance is at most binomial.
            assert!(
                hits.iter()
                    .all(|hits| (f64::from(*hits) - expected).abs() <= 6.0 * libm::sqrt(expected)),
                "{hits:?}"
            );
        }
    }
}
