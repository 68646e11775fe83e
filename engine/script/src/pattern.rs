//! Lua 5.1's pattern matching. <https://www.lua.org/manual/5.1/manual.html#5.4.1>
//!
//! Lua's own matcher recurses on the C stack as deeply as the pattern demands and cannot be interrupted, and some
//! patterns take practically for ever. This one recurses at most [`DEPTH`] levels, like later versions of Lua, and
//! pauses regularly, so that a script can be ended during a match.

use super::SLICE;
use core::cell::Cell;

/// Most captures of a pattern.
pub(super) const CAPTURES: usize = 32;

/// The deepest recursion: each repetition and capture counts while the rest of the pattern is matched.
const DEPTH: u32 = 200;

/// Bytes of a set or capture that are compared in about the time of one step.
const BYTES_PER_STEP: usize = 8;

/// Why matching failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The pattern is invalid; the message is Lua's.
    Pattern(&'static str),
    /// The script must end, for this reason.
    Ended(&'static str),
}

use Failure::Pattern;

type Matched = Result<Option<usize>, Failure>;

/// A capture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Capture {
    /// The capture began at this position and has not ended.
    Open(usize),
    /// `()`: a position in the text.
    Place(usize),
    /// The text between two positions.
    Text(usize, usize),
}

/// Matches one pattern against one text.
pub(super) struct Matcher<'a, P> {
    text: &'a [u8],
    pattern: &'a [u8],
    captures: [Capture; CAPTURES],
    level: usize,
    depth: u32,
    /// Steps until the next pause. Shared by all matchers of a script, because many short searches take as long as a
    /// long one.
    steps: &'a Cell<u32>,
    /// Suspends the script; fails if it must end.
    pause: P,
}

impl<'a, P: FnMut() -> Result<(), &'static str>> Matcher<'a, P> {
    /// A pattern ends at its first zero byte, as in C.
    pub(crate) fn new(text: &'a [u8], pattern: &'a [u8], steps: &'a Cell<u32>, pause: P) -> Self {
        Matcher {
            text,
            pattern: super::c_text(pattern),
            captures: [Capture::Open(0); CAPTURES],
            level: 0,
            depth: 0,
            steps,
            pause,
        }
    }

    /// The captures of the last match.
    pub(crate) fn captures(&self) -> &[Capture] {
        &self.captures[..self.level]
    }

    /// Matches at `start`; returns the end of the match, if there is one.
    pub(crate) fn at(&mut self, start: usize) -> Matched {
        (self.level, self.depth) = (0, 0);
        self.rest(start, 0)
    }

    fn step(&mut self) -> Result<(), Failure> {
        self.look_at(0)
    }

    /// A step that looks at `bytes` bytes.
    pub(crate) fn look_at(&mut self, bytes: usize) -> Result<(), Failure> {
        let steps = u32::try_from(1 + bytes / BYTES_PER_STEP).unwrap_or(u32::MAX);
        match self.steps.get().checked_sub(steps) {
            Some(left) if left > 0 => self.steps.set(left),
            _ => {
                self.steps.set(SLICE);
                (self.pause)().map_err(Failure::Ended)?;
            }
        }
        Ok(())
    }

    /// A byte of the pattern; 0 after its end.
    fn p(&self, at: usize) -> u8 {
        self.pattern.get(at).copied().unwrap_or(0)
    }

    /// Matches the rest of the pattern, from `p` on, at `s`, one level deeper.
    fn rest(&mut self, s: usize, p: usize) -> Matched {
        if self.depth == DEPTH {
            return Err(Pattern("pattern too complex"));
        }
        self.depth += 1;
        let matched = self.items(s, p);
        self.depth -= 1;
        matched
    }

    fn items(&mut self, mut s: usize, mut p: usize) -> Matched {
        loop {
            self.step()?;
            match (self.p(p), self.p(p + 1)) {
                (0, _) => return Ok(Some(s)),
                (b'(', b')') => return self.open(s, p + 2, Capture::Place(s)),
                (b'(', _) => return self.open(s, p + 1, Capture::Open(s)),
                (b')', _) => return self.close(s, p + 1),
                (b'$', 0) => return Ok((s == self.text.len()).then_some(s)),
                (b'%', b'b') => {
                    let Some(end) = self.balanced(s, p + 2)? else {
                        return Ok(None);
                    };
                    (s, p) = (end, p + 4);
                }
                (b'%', b'f') => {
                    let set = p + 2;
                    if self.p(set) != b'[' {
                        return Err(Pattern("missing '[' after '%f' in pattern"));
                    }
                    let end = self.item_end(set)?;
                    self.look_at(end - set)?;
                    let before = s.checked_sub(1).map_or(0, |at| self.text[at]);
                    let here = self.text.get(s).copied().unwrap_or(0);
                    if self.in_set(before, set, end - 1) || !self.in_set(here, set, end - 1) {
                        return Ok(None);
                    }
                    p = end;
                }
                (b'%', digit @ b'0'..=b'9') => {
                    let Some(end) = self.match_backreference(s, digit)? else {
                        return Ok(None);
                    };
                    (s, p) = (end, p + 2);
                }
                _ => {
                    let end = self.item_end(p)?;
                    if end - p > BYTES_PER_STEP {
                        self.look_at(end - p)?;
                    }
                    match self.p(end) {
                        b'?' => {
                            if self.matches_item(s, p, end)
                                && let Some(found) = self.rest(s + 1, end + 1)?
                            {
                                return Ok(Some(found));
                            }
                            p = end + 1;
                        }
                        b'*' => return self.match_greedy(s, s, p, end),
                        b'+' if self.matches_item(s, p, end) => {
                            return self.match_greedy(s, s + 1, p, end);
                        }
                        b'+' => return Ok(None),
                        b'-' => return self.match_lazy(s, p, end),
                        _ if self.matches_item(s, p, end) => (s, p) = (s + 1, end),
                        _ => return Ok(None),
                    }
                }
            }
        }
    }

    /// Greedy repetition: takes as many bytes as possible, then fewer (but at least `least`), until the rest matches.
    fn match_greedy(&mut self, s: usize, least: usize, p: usize, end: usize) -> Matched {
        let mut last = s;
        while self.matches_item(last, p, end) {
            self.look_at(end - p)?;
            last += 1;
        }
        for from in (least..=last).rev() {
            if let Some(found) = self.rest(from, end + 1)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Lazy repetition: takes as few bytes as the rest of the pattern allows.
    fn match_lazy(&mut self, mut s: usize, p: usize, end: usize) -> Matched {
        loop {
            if let Some(found) = self.rest(s, end + 1)? {
                return Ok(Some(found));
            }
            self.look_at(end - p)?;
            if !self.matches_item(s, p, end) {
                return Ok(None);
            }
            s += 1;
        }
    }

    fn open(&mut self, s: usize, p: usize, capture: Capture) -> Matched {
        let place = self.captures.get_mut(self.level);
        *place.ok_or(Pattern("too many captures"))? = capture;
        self.level += 1;
        let matched = self.rest(s, p)?;
        if matched.is_none() {
            self.level -= 1;
        }
        Ok(matched)
    }

    fn close(&mut self, s: usize, p: usize) -> Matched {
        let mut open = self.captures[..self.level].iter().enumerate().rev();
        let (at, start) = open
            .find_map(|(at, capture)| match capture {
                Capture::Open(start) => Some((at, *start)),
                _ => None,
            })
            .ok_or(Pattern("invalid pattern capture"))?;
        self.captures[at] = Capture::Text(start, s);
        let matched = self.rest(s, p)?;
        if matched.is_none() {
            self.captures[at] = Capture::Open(start);
        }
        Ok(matched)
    }

    /// `%1` to `%9`: matches the text of an earlier capture.
    fn match_backreference(&mut self, s: usize, digit: u8) -> Matched {
        let number = usize::from(digit).checked_sub(usize::from(b'1'));
        let capture = number.and_then(|number| self.captures().get(number));
        let (start, end) = match capture {
            Some(&Capture::Text(start, end)) => (start, end),
            // (A position capture has a negative length in C, so it never matches.)
            Some(Capture::Place(_)) => return Ok(None),
            _ => return Err(Pattern("invalid capture index")),
        };
        self.look_at((end - start).min(self.text.len() - s))?;
        let same = self.text[s..].starts_with(&self.text[start..end]);
        Ok(same.then_some(s + (end - start)))
    }

    /// `%bxy`: matches from an x to the corresponding y.
    fn balanced(&mut self, s: usize, p: usize) -> Matched {
        let (open, close) = (self.p(p), self.p(p + 1));
        if open == 0 || close == 0 {
            return Err(Pattern("unbalanced pattern"));
        }
        if self.text.get(s) != Some(&open) {
            return Ok(None);
        }
        let mut depth = 1;
        for at in s + 1..self.text.len() {
            self.step()?;
            let byte = self.text[at];
            if byte == close {
                depth -= 1;
                if depth == 0 {
                    return Ok(Some(at + 1));
                }
            } else if byte == open {
                depth += 1;
            }
        }
        Ok(None)
    }

    /// The end of the pattern item at `p`: a byte, a class or a set.
    fn item_end(&self, p: usize) -> Result<usize, Failure> {
        match self.p(p) {
            b'%' if self.p(p + 1) == 0 => Err(Pattern("malformed pattern (ends with '%')")),
            b'%' => Ok(p + 2),
            b'[' => {
                let mut at = p + 1 + usize::from(self.p(p + 1) == b'^');
                loop {
                    match self.p(at) {
                        0 => return Err(Pattern("malformed pattern (missing ']')")),
                        b'%' if self.p(at + 1) != 0 => at += 2,
                        _ => at += 1,
                    }
                    if self.p(at) == b']' {
                        return Ok(at + 1);
                    }
                }
            }
            _ => Ok(p + 1),
        }
    }

    /// Whether the byte at `s` matches the pattern item from `p` to `end`.
    fn matches_item(&self, s: usize, p: usize, end: usize) -> bool {
        let Some(&byte) = self.text.get(s) else {
            return false;
        };
        match self.p(p) {
            b'.' => true,
            b'%' => in_class(byte, self.p(p + 1)),
            b'[' => self.in_set(byte, p, end - 1),
            plain => plain == byte,
        }
    }

    /// Whether a byte is in the set from `p` to its closing bracket at `end`.
    fn in_set(&self, byte: u8, p: usize, end: usize) -> bool {
        let negated = self.p(p + 1) == b'^';
        let mut at = p + 1 + usize::from(negated);
        while at < end {
            let (found, next) = match self.p(at) {
                b'%' => (in_class(byte, self.p(at + 1)), at + 2),
                first if self.p(at + 1) == b'-' && at + 2 < end => {
                    ((first..=self.p(at + 2)).contains(&byte), at + 3)
                }
                plain => (plain == byte, at + 1),
            };
            if found {
                return !negated;
            }
            at = next;
        }
        negated
    }
}

fn in_class(byte: u8, class: u8) -> bool {
    let found = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => byte.is_ascii_whitespace() || byte == 0x0B,
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    found != class.is_ascii_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    /// How often others are served while a pattern is looked for in a text from each place on.
    fn pauses(text: &[u8], pattern: &[u8], steps: &Cell<u32>) -> u32 {
        let pauses = Cell::new(0);
        let pause = || {
            pauses.set(pauses.get() + 1);
            Ok(())
        };
        let mut matcher = Matcher::new(text, pattern, steps, pause);
        for start in 0..=text.len() {
            assert_eq!(matcher.at(start), Ok(None));
        }
        pauses.get()
    }

    #[test]
    fn long_sets_and_captures_count_by_their_length() {
        const LONG: usize = 100_000;
        let steps = Cell::new(SLICE);
        let text = vec![b'b'; 100];
        let set = [b"[", &vec![b'a'; LONG][..], b"]"].concat();
        for repeated in ["", "?x", "*x", "+x", "-x"] {
            let pattern = [&set, repeated.as_bytes()].concat();
            assert!(pauses(&text, &pattern, &steps) >= 10, "{repeated}");
        }
        assert!(pauses(&text, &[b"%f", &set[..]].concat(), &steps) >= 10);
        let text = vec![b'a'; 2000];
        let mut matcher = Matcher::new(&text, b"(.-)%1b", &steps, || Err("ended"));
        assert_eq!(matcher.at(0), Err(Failure::Ended("ended")));
    }

    #[test]
    fn short_searches_add_up() {
        let (text, steps) = (vec![b'b'; SLICE as usize / 10], Cell::new(SLICE));
        let served: u32 = (0..100).map(|_| pauses(&text, b"a%d", &steps)).sum();
        assert!((9..=11).contains(&served), "{served}");
    }
}
