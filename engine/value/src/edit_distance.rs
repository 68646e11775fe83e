//! How many edits turn one word into another: insertions, deletions and substitutions of a letter (Levenshtein's distance),
//! and optionally swaps of two neighbours (optimal string alignment).

use smallvec::SmallVec;

/// The distances from each prefix of one word to a prefix of the other.
type Row = SmallVec<usize, 32>;

/// The edit distance of two words. With `SWAPS`, a swap is one edit.
///
/// Returns `None` as soon as every word that begins with the letters taken from `b` needs more than `most` edits. A distance that
/// is returned may be above `most`, too.
#[inline]
pub fn edits<const SWAPS: bool, Letter: Copy + PartialEq>(
    a: impl Iterator<Item = Letter> + Clone,
    b: impl Iterator<Item = Letter>,
    most: usize,
) -> Option<usize> {
    let mut row: Row = (0..=a.clone().count()).collect();
    let (mut above, mut two_above) = (Row::new(), Row::new());
    let mut last_letter = None;
    for letter in b {
        if SWAPS {
            two_above = core::mem::replace(&mut above, row.clone());
        }
        let (mut diagonal, mut last_other) = (row[0], None);
        row[0] += 1;
        for (at, other) in a.clone().enumerate() {
            let mut least = diagonal + usize::from(letter != other);
            if SWAPS && (last_letter, last_other) == (Some(other), Some(letter)) {
                least = least.min(two_above[at - 1] + 1);
            }
            (diagonal, last_other) = (row[at + 1], Some(other));
            row[at + 1] = least.min(diagonal + 1).min(row[at] + 1);
        }
        if row.iter().all(|distance| *distance > most) {
            return None;
        }
        last_letter = Some(letter);
    }
    row.last().copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_swap_is_one_edit_only_if_that_is_asked_for() {
        for (a, b, plain, with_swaps) in [
            ("", "ab", 2, 2),
            ("kitten", "sitting", 3, 3),
            ("bind", "bnid", 2, 1),
            ("abcd", "badc", 3, 2),
            ("ca", "abc", 3, 3),
        ] {
            assert_eq!(edits::<false, _>(a.bytes(), b.bytes(), 3), Some(plain));
            assert_eq!(edits::<true, _>(a.bytes(), b.bytes(), 3), Some(with_swaps));
        }
    }

    #[test]
    fn a_hopeless_word_is_not_read_to_its_end() {
        let mut letters = "xyzzy".chars();
        assert_eq!(edits::<false, _>("abc".chars(), &mut letters, 1), None);
        assert_eq!(letters.as_str(), "zzy");
    }
}
