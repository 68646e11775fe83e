//! Patterns that stand for many words or tags.

use reprise_value::edit_distance;

use super::{DERIVED, Word};

/// What a word has to be like.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    Exact(Word),
    Prefix(Word),
    Suffix(Word),
    Infix(Word),
    /// `?` stands for a letter and `*` for any number of them, unless a backslash precedes it.
    Wildcard(Word),
    /// A word, and how many letters may be inserted, deleted or replaced.
    Fuzzy(Word, u8),
}

impl Pattern {
    /// The longest pattern that is compared with every word, in bytes.
    pub(crate) const SCANNED_MAX: usize = 256;

    pub(crate) fn text(&self) -> &[u8] {
        let (Pattern::Exact(text)
        | Pattern::Prefix(text)
        | Pattern::Suffix(text)
        | Pattern::Infix(text)
        | Pattern::Wildcard(text)
        | Pattern::Fuzzy(text, _)) = self;
        text
    }

    /// What all of its words begin with.
    pub(crate) fn prefix(&self) -> &[u8] {
        match self {
            Pattern::Exact(text) | Pattern::Prefix(text) => text,
            Pattern::Wildcard(text) => {
                (text.split(|it| b"*?\\".contains(it)).next()).unwrap_or_default()
            }
            Pattern::Suffix(_) | Pattern::Infix(_) | Pattern::Fuzzy(..) => &[],
        }
    }

    /// A word above this one, such that none from here up to there matches. So a walk through sorted words can leap.
    pub(crate) fn leap(&self, word: &[u8]) -> Option<Word> {
        let Pattern::Fuzzy(text, most) = self else {
            return None;
        };
        let prefix = &word[..edits(text, word, usize::from(*most)).err()?];
        // Otherwise further bytes could complete its last letter.
        let is_text = str::from_utf8(text).is_ok() && str::from_utf8(prefix).is_ok();
        is_text.then(|| prefix.iter().copied().chain([DERIVED]).collect())
    }

    pub(crate) fn matches(&self, word: &[u8]) -> bool {
        match self {
            Pattern::Exact(text) => **text == *word,
            Pattern::Prefix(text) => word.starts_with(text),
            Pattern::Suffix(text) => word.ends_with(text),
            Pattern::Infix(text) => {
                text.is_empty() || word.windows(text.len()).any(|it| *it == **text)
            }
            Pattern::Wildcard(text) => matches_wildcard(text, word),
            Pattern::Fuzzy(text, most) => edit_distance(text, word, usize::from(*most)).is_some(),
        }
    }
}

/// The length of the letter with which a text begins: its first byte, and those that continue it.
fn letter_len(text: &[u8]) -> usize {
    1 + text[1..].iter().take_while(|it| **it >> 6 == 2).count()
}

fn letters(mut text: &[u8]) -> impl Iterator<Item = &[u8]> + Clone {
    core::iter::from_fn(move || {
        let len = (!text.is_empty()).then(|| letter_len(text))?;
        text.split_off(..len)
    })
}

/// After a mismatch only the last `*` takes a further letter, so the time is at most the product of the lengths.
fn matches_wildcard(mut pattern: &[u8], mut word: &[u8]) -> bool {
    let mut last_star: Option<(&[u8], &[u8])> = None;
    loop {
        (pattern, word) = match (pattern, word) {
            ([], []) => return true,
            ([b'*', rest @ ..], _) => *last_star.insert((rest, word)),
            ([b'?', rest @ ..], [_, ..]) => (rest, &word[letter_len(word)..]),
            ([b'\\', wanted, rest @ ..], [byte, after @ ..]) if wanted == byte => (rest, after),
            ([wanted, rest @ ..], [byte, after @ ..])
                if wanted == byte && (*wanted != b'\\' || rest.is_empty()) =>
            {
                (rest, after)
            }
            _ => match last_star {
                Some((rest, from @ [_, ..])) => {
                    *last_star.insert((rest, &from[letter_len(from)..]))
                }
                _ => return false,
            },
        };
    }
}

/// The Levenshtein distance of two words in letters, unless it is above `most`.
pub(crate) fn edit_distance(a: &[u8], b: &[u8], most: usize) -> Option<usize> {
    let is_possible = letters(a).count().abs_diff(letters(b).count()) <= most;
    let distance = is_possible.then(|| edits(a, b, most).ok())??;
    (distance <= most).then_some(distance)
}

/// The Levenshtein distance; or the length of a prefix of `b` with which every word needs more than `most` edits.
fn edits(a: &[u8], b: &[u8], most: usize) -> Result<usize, usize> {
    let mut prefix = 0;
    let counted = letters(b).inspect(|letter| prefix += letter.len());
    edit_distance::edits::<false, _>(letters(a), counted, most).ok_or(prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_stand_for_letters() {
        for (pattern, word, expected) in [
            ("a?c*", "aäcde", true),
            ("a?c", "ac", false),
            ("*b*b", "abcbb", true),
            (r"a\*", "a*", true),
            (r"a\*", "ab", false),
            (r"a\b", r"a\b", false),
            ("*??", "ä", false),
            ("*", "", true),
        ] {
            let found = matches_wildcard(pattern.as_bytes(), word.as_bytes());
            assert_eq!(found, expected, "{pattern} {word}");
        }
    }

    #[test]
    fn edits_are_counted_in_letters() {
        let distance = |a: &str, b: &str, most| edit_distance(a.as_bytes(), b.as_bytes(), most);
        assert_eq!(distance("kitten", "sitting", 3), Some(3));
        assert_eq!(distance("kitten", "sitting", 2), None);
        assert_eq!(distance("bär", "bar", 1), Some(1));
        assert_eq!(distance("", "ab", 2), Some(2));
    }
}
