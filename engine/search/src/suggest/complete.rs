//! Finds the best suggestions for a prefix.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::{Name, Suggestion, Suggestions};
use crate::expression::Value;

/// The score of the prefix itself.
const EXACT_SCORE: f32 = i32::MAX as f32;

/// Suggestions by their scores for a prefix, the best first.
pub(super) type Completions<'a> = BTreeMap<(Reverse<Value>, &'a Name), (f32, &'a Suggestion)>;

impl Suggestions {
    /// `prefix` is in lower case. With `is_fuzzy`, one of its letters may be wrong, missing or too many.
    pub(super) async fn complete(
        &self,
        prefix: &[u8],
        is_fuzzy: bool,
        most: usize,
        pace: &mut Pace,
    ) -> Completions<'_> {
        let mut starts = BTreeSet::from([prefix.to_vec()]);
        if is_fuzzy {
            self.add_near_starts(prefix, &mut starts, pace).await;
        }
        let (mut best, mut covered) = (Completions::new(), None);
        for start in &starts {
            if covered.is_some_and(|shorter| start.starts_with(shorter)) {
                continue;
            }
            covered = Some(&start[..]);
            for (name, suggestion) in self.with_start(start) {
                let score = score(prefix, &name.0, suggestion.score);
                let place = (Reverse(Value::Number(score.into())), name);
                if best.len() < most || best.last_key_value().is_some_and(|(last, _)| place < *last)
                {
                    best.insert(place, (score, suggestion));
                    pace.spend(LOOKUP).await;
                }
                if best.len() > most {
                    best.pop_last();
                }
                pace.spend_on(3, &name.0).await;
            }
        }
        best
    }

    /// The suggestions that are not below a text.
    fn from(&self, text: &[u8]) -> impl Iterator<Item = (&Name, &Suggestion)> + use<'_> {
        self.all.iter_from(&(text.into(), Rc::default()))
    }

    fn with_start<'a>(&'a self, start: &[u8]) -> impl Iterator<Item = (&'a Name, &'a Suggestion)> {
        (self.from(start)).take_while(move |(name, _)| name.0.starts_with(start))
    }

    /// Adds the texts that are one edit from the prefix, and with which a suggestion begins.
    async fn add_near_starts(
        &self,
        prefix: &[u8],
        starts: &mut BTreeSet<Vec<u8>>,
        pace: &mut Pace,
    ) {
        let mut add = |pieces: [&[u8]; 3]| {
            let start = pieces.concat();
            if self.with_start(&start).next().is_some() {
                starts.insert(start);
            }
        };
        let mut at = 0;
        for own in letters(prefix) {
            let (before, rest) = prefix.split_at(at);
            let after = &rest[own.len()..];
            add([before, b"", after]);
            // Each letter that follows `before` in a suggestion, by leaps.
            let mut from = Some([before, &[0]].concat());
            while let Some(((text, _), _)) = from.and_then(|from| self.from(&from).next())
                && let Some(letter) = text.strip_prefix(before).and_then(|it| letters(it).next())
            {
                add([before, letter, after]);
                add([before, letter, rest]);
                from = above_all_with(&text[..at + letter.len()]);
                pace.spend_on(6 * LOOKUP, prefix).await;
            }
            pace.spend_on(4 * LOOKUP, prefix).await;
            at += own.len();
        }
    }
}

fn letters(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.chunk_by(|_, next| next >> 6 == 2)
}

/// The least text that is above all which begin so.
fn above_all_with(start: &[u8]) -> Option<Vec<u8>> {
    let last = start.iter().rposition(|byte| *byte != u8::MAX)?;
    Some([&start[..last], &[start[last] + 1]].concat())
}

/// Redis's: a suggestion counts less the more letters it adds, and far less if it needs an edit.
fn score(prefix: &[u8], text: &[u8], own: f32) -> f32 {
    if text == prefix {
        return EXACT_SCORE;
    }
    let edited = match text.starts_with(prefix) {
        true => own,
        false => (f64::from(own) * libm::exp(-2.0)) as f32,
    };
    let added = letters(text).count().abs_diff(letters(prefix).count());
    (f64::from(edited) / libm::sqrt(1.0 + added as f64)) as f32
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use reprise_keyspace::data::pace::at_once;

    use super::*;
    use crate::suggest::name_of;
    use crate::text::{edit_distance, lower_case};

    proptest! {
        #[test]
        fn completions_are_the_best_of_a_scan(
            texts in prop::collection::btree_map("[abAäc]{1,5}", 1u8..5, 0..80),
            prefix in "[abäc]{0,4}",
            is_fuzzy: bool,
            most in 1usize..40,
        ) {
            let (mut all, prefix) = (Suggestions::default(), prefix.as_bytes());
            let mut expected = Vec::new();
            for (text, own) in &texts {
                let (name, own) = (name_of(text.as_bytes()), f32::from(*own));
                let folded = lower_case(text.as_bytes());
                let mut starts = (0..=folded.len()).map(|len| &folded[..len]).filter(|it| str::from_utf8(it).is_ok());
                if starts.any(|start| edit_distance(prefix, start, is_fuzzy.into()).is_some()) {
                    expected.push((Reverse(score(prefix, &folded, own).to_bits()), name.clone()));
                }
                all.put(name, Suggestion { score: own, payload: None });
            }
            expected.sort();
            let found = at_once(all.complete(prefix, is_fuzzy, most, &mut Pace::new(20)));
            prop_assert!(found.keys().map(|it| it.1).eq(expected.iter().take(most).map(|it| &it.1)));
        }
    }
}
