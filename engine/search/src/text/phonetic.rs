//! How a word sounds: the primary code of Double Metaphone (Lawrence Philips, *C/C++ Users Journal*, June 2000).
//!
//! The published crate for it would bring regular expressions with the standard library into the engine.

use super::Word;

/// Shorter words have no code.
const WORD_MIN: usize = 3;

const CODE_MAX: usize = 4;

/// What a group of letters adds to the code, and their number.
type Sound = (&'static str, usize);

/// The code of a word in lower case: up to four capitals, with `Q` for `th`. `None` if it has none.
pub(crate) fn sound(word: &[u8]) -> Option<Word> {
    let has = |letters: &[u8]| word.windows(letters.len()).any(|it| it == letters);
    let is_slavic_or_german = has(b"w") || has(b"k") || has(b"cz");
    let (mut place, mut code) = (
        LetterCursor {
            word,
            at: 0,
            is_slavic_or_german,
        },
        Word::new(),
    );
    place.at += usize::from(place.has(0, "gn|kn|pn|wr|ps"));
    while place.at < word.len() && code.len() < CODE_MAX {
        let (sound, letters) = place.sound();
        code.extend_from_slice_copy(sound.as_bytes());
        place.at += letters;
    }
    code.truncate(CODE_MAX);
    (word.len() >= WORD_MIN && !code.is_empty()).then_some(code)
}

/// A letter of a word. Offsets count from there.
struct LetterCursor<'a> {
    word: &'a [u8],
    at: usize,
    is_slavic_or_german: bool,
}

impl LetterCursor<'_> {
    /// Whether one of these groups of letters begins at an offset.
    fn has(&self, offset: isize, groups: &str) -> bool {
        let rest = (self.at.checked_add_signed(offset)).and_then(|at| self.word.get(at..));
        rest.is_some_and(|rest| groups.split('|').any(|it| rest.starts_with(it.as_bytes())))
    }

    fn begins(&self, groups: &str) -> bool {
        self.has(-(self.at as isize), groups)
    }

    fn ends(&self, groups: &str) -> bool {
        groups
            .split('|')
            .any(|it| self.word.ends_with(it.as_bytes()))
    }

    fn is_vowel(&self, offset: isize) -> bool {
        self.has(offset, "a|e|i|o|u|y")
    }

    /// The number of letters from here on.
    fn left(&self) -> usize {
        self.word.len() - self.at
    }

    /// This letter, and the next if it is one of `silent`.
    fn single(&self, sound: &'static str, silent: &str) -> Sound {
        (sound, 1 + usize::from(self.has(1, silent)))
    }

    fn sound(&self) -> Sound {
        let is_first = self.at == 0;
        match self.word[self.at] {
            _ if self.is_vowel(0) => (if is_first { "A" } else { "" }, 1),
            b'b' => self.single("P", "b"),
            b'c' if self.has(-1, "ach") && self.is_hard_ach() => ("K", 2),
            b'c' if self.has(1, "h") => (self.ch(), 2),
            b'c' => self.c(),
            b'd' if self.has(1, "gi|ge|gy") => ("J", 3),
            b'd' if self.has(1, "g") => ("TK", 2),
            b'd' => self.single("T", "t|d"),
            b'f' => self.single("F", "f"),
            b'g' if self.has(1, "h") => (self.gh(), 2),
            b'g' => self.g(),
            b'h' if (is_first || self.is_vowel(-1)) && self.is_vowel(1) => ("H", 2),
            b'j' => self.j(),
            b'k' => self.single("K", "k"),
            b'l' => self.single("L", "l"),
            b'm' if self.has(-1, "umb") && (self.left() == 2 || self.has(2, "er")) => ("M", 2),
            b'm' => self.single("M", "m"),
            b'n' => self.single("N", "n"),
            b'p' if self.has(1, "h") => ("F", 2),
            b'p' => self.single("P", "p|b"),
            b'q' => self.single("K", "q"),
            // As in Rogier, but not in Meier.
            b'r' if self.left() == 1
                && !self.is_slavic_or_german
                && self.has(-2, "ie")
                && !self.has(-4, "me|ma") =>
            {
                ("", 1)
            }
            b'r' => self.single("R", "r"),
            b's' => self.s(),
            b't' if self.has(1, "ion|ia|ch") => ("X", 3),
            b't' if self.has(1, "h|th") && (self.has(2, "om|am") || self.begins("sch")) => ("T", 2),
            b't' if self.has(1, "h|th") => ("Q", 2),
            b't' => self.single("T", "t|d"),
            b'v' => self.single("F", "v"),
            b'w' => self.w(),
            b'x' if is_first => ("S", 1),
            // As in Breaux.
            b'x' if self.left() == 1 && self.has(-2, "au|ou") => ("", 1),
            b'x' => self.single("KS", "c|x"),
            b'z' if self.has(1, "h") => ("J", 2),
            b'z' => self.single("S", "z"),
            _ if self.has(0, "ç") => ("S", 2),
            _ if self.has(0, "ñ") => ("N", 2),
            _ => ("", 1),
        }
    }

    /// As in Bacher, but not in machine.
    fn is_hard_ach(&self) -> bool {
        let is_soft = self.has(2, "i|e") && !self.has(-2, "bacher|macher");
        self.at > 1 && !self.is_vowel(-2) && !is_soft
    }

    fn ch(&self) -> &'static str {
        let is_greek =
            self.at == 0 && self.has(2, "arac|aris|or|ym|ia|em") && !self.begins("chore");
        let may_be_german = self.at == 0 || self.has(-1, "a|o|u|e");
        let is_hard = self.has(2, "ia|t|s")
            || self.at > 0 && (self.has(2, "ae") || self.begins("mc"))
            || self.begins("sch")
            || self.has(-2, "orches|archit|orchid")
            || may_be_german && (self.left() == 2 || self.has(2, "l|r|n|m|b|h|f|v|w"));
        if is_greek || is_hard { "K" } else { "X" }
    }

    fn c(&self) -> Sound {
        match () {
            () if self.at == 0 && self.has(0, "caesar") => ("S", 2),
            () if self.has(1, "z") && !self.has(-2, "wicz") => ("S", 2),
            () if self.has(1, "cia") => ("X", 3),
            () if self.has(1, "c") && !(self.at == 1 && self.begins("m")) => {
                let is_two_sounds = self.at == 1 && self.begins("a") || self.has(-1, "uccee|ucces");
                match self.has(2, "i|e|h") && !self.has(2, "hu") {
                    true => (if is_two_sounds { "KS" } else { "X" }, 3),
                    false => ("K", 2),
                }
            }
            () if self.has(1, "i|e|y") => ("S", 2),
            () if self.has(1, "ce|ci") => ("K", 1),
            () => self.single("K", "c|g|k|q"),
        }
    }

    fn gh(&self) -> &'static str {
        match () {
            () if self.at == 0 && self.has(2, "i") => "J",
            () if !self.is_vowel(-1) => "K",
            // As in Hugh, bough and Broughton.
            () if self.has(-2, "b|h|d") || self.has(-3, "b|h|d") || self.has(-4, "b|h") => "",
            () if self.has(-1, "u") && self.has(-3, "c|g|l|r|t") => "F",
            () if self.has(-1, "i") => "",
            () => "K",
        }
    }

    fn g(&self) -> Sound {
        let is_plain = !self.is_slavic_or_german;
        let is_ger = self.has(1, "er|y")
            && !self.begins("danger|ranger|manger")
            && !self.has(-1, "e|i|rgy|ogy");
        match () {
            () if self.has(1, "n") => {
                let is_heard = self.at == 1 && self.is_vowel(-1) || self.has(2, "ey") || !is_plain;
                (if is_heard { "KN" } else { "N" }, 2)
            }
            () if self.has(1, "li") && is_plain => ("KL", 2),
            () if is_ger || self.at == 0 && self.has(1, "y|es|ep|eb|el|ey|ib|il|in|ie|ei|er") => {
                ("K", 2)
            }
            () if self.has(1, "e|i|y") || self.has(-1, "aggi|oggi") => (
                if self.begins("sch") || self.has(1, "et") {
                    "K"
                } else {
                    "J"
                },
                2,
            ),
            () => self.single("K", "g"),
        }
    }

    fn j(&self) -> Sound {
        if self.has(0, "jose") {
            return (if self.word == b"jose" { "H" } else { "J" }, 1);
        }
        let is_silent = self.at > 0
            && self.left() > 1
            && (self.has(1, "l|t|k|s|n|m|b|z") || self.has(-1, "s|k|l"));
        self.single(if is_silent { "" } else { "J" }, "j")
    }

    fn s(&self) -> Sound {
        match () {
            () if self.has(-1, "isl|ysl") => ("", 1),
            () if self.at == 0 && self.has(0, "sugar") => ("X", 1),
            () if self.has(1, "heim|hoek|holm|holz") => ("S", 2),
            () if self.has(1, "h") => ("X", 2),
            () if self.has(1, "io|ia") => ("S", 3),
            () if self.has(1, "cher|chen") => ("X", 3),
            () if self.has(1, "choo|chuy|ched|chem") => ("SK", 3),
            () if self.has(1, "ch") => ("X", 3),
            () if self.has(1, "ci|ce|cy") => ("S", 3),
            () if self.has(1, "c") => ("SK", 3),
            // As in Artois.
            () if self.left() == 1 && self.ends("ais|ois") => ("", 1),
            () => self.single("S", "s|z"),
        }
    }

    fn w(&self) -> Sound {
        let is_v = self.left() == 1 && self.is_vowel(-1)
            || self.has(-1, "ewski|ewsky|owski|owsky")
            || self.begins("sch");
        match () {
            () if self.has(1, "r") => ("R", 2),
            () if self.at == 0 && self.has(1, "icz|itz") => ("ATS", 4),
            () if self.at == 0 && (self.is_vowel(1) || self.has(1, "h")) => ("A", 1),
            () if !is_v && self.has(1, "icz|itz") => ("TS", 4),
            () => ("", 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_sound_alike_have_one_code() {
        for (words, code) in [
            ("john jon joan", "JN"),
            ("smith smyth", "SMQ"),
            ("philip filip", "FLP"),
            ("knight night nite", "NT"),
            ("catherine kathryn", "KQRN"),
            ("tough tuff", "TF"),
            ("michael mikael", "MKL"),
            ("school skool", "SKL"),
            ("thomas tomas", "TMS"),
            ("françois franswa", "FRNS"),
        ] {
            for word in words.split(' ') {
                assert_eq!(
                    sound(word.as_bytes()).as_deref(),
                    Some(code.as_bytes()),
                    "{word}"
                );
            }
        }
        assert_eq!((sound(b"jo"), sound(b"123")), (None, None));
    }
}
