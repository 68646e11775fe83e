//! Draws commands from patterns.
//!
//! | in a pattern | stands for |
//! |---|---|
//! | `(a b\|c\|)` | one of these |
//! | `[a b]` | these words once or a few times, now and then very often |
//! | `<1..9>` | a number in this range |
//! | `@h` | one of the keys for hashes, rarely one of another type; `@*` is any key, `@@` the prefix of all |
//! | `$name` | one of its rules, or a text that [`Grammar::builtin`] makes |
//! | `\(` | this character |

use crate::rng::Rng;
use reprise_engine::registry::MODULE_TYPES;
use std::sync::LazyLock;

/// The letters of keys: strings, numbers, HyperLogLogs, lists, hashes, sets, sorted sets, places, streams; then the
/// registered types.
static TYPES: LazyLock<Vec<char>> = LazyLock::new(|| {
    let mut letters = Vec::from_iter("snplhtzgx".chars());
    for (_, kind) in MODULE_TYPES {
        assert!(
            !letters.contains(&kind.key_letter),
            "{kind:?}: its letter is taken"
        );
        letters.push(kind.key_letter);
    }
    letters
});
const KEYS_OF_A_TYPE: u64 = 2;

/// A time to live that no world reaches, whatever its clocks do: some hundred days.
const LASTING_MS: u64 = 9_000_000_000;

/// As in Redis, a replica would store the count for itself. There this script fails before.
const COUNT: &str = "redis.call('PFADD', KEYS[1]) return redis.call('PFCOUNT', KEYS[1])";
const FLUSH: &str = "redis.call('SELECT', 6) redis.call('FLUSHDB', ARGV[1])";
const RESTORE: &str = "local value = redis.call('DUMP', KEYS[1]) \
    return value and redis.call('RESTORE', KEYS[2], ARGV[1], value, unpack(ARGV, 2))";

/// All keys with this prefix.
pub(crate) fn keys(prefix: &str) -> impl Iterator<Item = String> {
    let of_type = move |letter| (0..KEYS_OF_A_TYPE).map(move |n| format!("{prefix}{letter}{n}"));
    TYPES.iter().flat_map(of_type)
}

/// Draws commands on the keys with one prefix.
#[derive(Debug)]
pub(crate) struct Grammar<'a> {
    pub rng: &'a mut Rng,
    /// Names and their patterns.
    pub rules: &'a [(&'a str, &'a str)],
    pub prefix: &'a str,
    /// About the time of the servers.
    pub unix_ms: u64,
    /// Whether deadlines may pass in the world. Otherwise they have passed long ago, or never will.
    pub expires: bool,
}

impl<'a> Grammar<'a> {
    /// For patterns without keys and deadlines.
    pub(crate) fn new(rng: &'a mut Rng, rules: &'a [(&'a str, &'a str)]) -> Grammar<'a> {
        Grammar {
            rng,
            rules,
            prefix: "",
            unix_ms: 0,
            expires: false,
        }
    }

    /// The words of a command.
    pub(crate) fn draw(&mut self, pattern: &str) -> Vec<String> {
        let mut words = vec![String::new()];
        self.expand(pattern, &mut words);
        words.retain(|word| !word.is_empty());
        words
    }

    /// Adds to the last of the words, and begins further ones.
    fn expand(&mut self, mut pattern: &str, words: &mut Vec<String>) {
        while let Some(first) = pattern.chars().next() {
            pattern = &pattern[1..];
            let text = match first {
                ' ' => {
                    words.push(String::new());
                    continue;
                }
                '(' => {
                    let choices = take_group(&mut pattern);
                    let choice = *self.rng.pick(&choices);
                    self.expand(choice, words);
                    continue;
                }
                '[' => {
                    let part = take_group(&mut pattern)[0];
                    let most = if self.rng.chance(40) { 150 } else { 4 };
                    for _ in 0..self.rng.range(1, most) {
                        self.expand(part, words);
                        words.push(String::new());
                    }
                    continue;
                }
                '$' => {
                    let name = take_while(&mut pattern, |next| next.is_ascii_lowercase());
                    if let Some((_, rule)) = self.rules.iter().find(|(known, _)| *known == name) {
                        self.expand(rule, words);
                        continue;
                    }
                    self.builtin(name)
                }
                '<' => {
                    let range = take_while(&mut pattern, |next| next != '>');
                    pattern = &pattern[1..];
                    let (low, high) = range.split_once("..").expect("a range");
                    let [low, high] = [low, high].map(|end| end.parse().expect("a number"));
                    self.rng.range(low, high).to_string()
                }
                '@' => self.key(take_char(&mut pattern)),
                '\\' => take_char(&mut pattern).into(),
                other => other.into(),
            };
            words.last_mut().expect("a word is begun").push_str(&text);
        }
    }

    fn key(&mut self, letter: char) -> String {
        let letter = match letter {
            '@' => return self.prefix.into(),
            _ if letter == '*' || self.rng.chance(10) => *self.rng.pick(&TYPES),
            _ => letter,
        };
        format!("{}{letter}{}", self.prefix, self.rng.below(KEYS_OF_A_TYPE))
    }

    fn builtin(&mut self, name: &str) -> String {
        let [a, b] = [2, 3].map(|bound| self.rng.below(bound));
        match name {
            "" => "$".into(),
            "text" => "t".repeat(*self.rng.pick(&[1, 12, 44, 45, 64, 65, 300])),
            "ms" => self.life_ms().to_string(),
            "seconds" => self.life_ms().div_ceil(1000).to_string(),
            "atms" | "atseconds" if self.rng.chance(100) => "1".into(),
            "atms" => (self.unix_ms + self.life_ms()).to_string(),
            "atseconds" => ((self.unix_ms + self.life_ms()) / 1000).to_string(),
            "count" => COUNT.into(),
            "flush" => FLUSH.into(),
            "restore" => RESTORE.into(),
            "library" => format!(
                "#!lua name=lib{a}\nredis.register_function('f{b}', function(keys) return redis.call('INCR', keys[1]) end)"
            ),
            _ => panic!("${name} is no rule"),
        }
    }

    fn life_ms(&mut self) -> u64 {
        let short = self.rng.log_range(1, 2000);
        match self.expires && self.rng.chance(700) {
            true => short,
            false => LASTING_MS + short,
        }
    }
}

fn take_char(pattern: &mut &str) -> char {
    let next = pattern.chars().next().expect("the pattern goes on");
    *pattern = &pattern[1..];
    next
}

fn take_while<'a>(pattern: &mut &'a str, is_taken: impl Fn(char) -> bool) -> &'a str {
    let length = pattern.find(|next| !is_taken(next));
    let taken;
    (taken, *pattern) = pattern.split_at(length.unwrap_or(pattern.len()));
    taken
}

/// Takes the rest of a group that has been opened, and returns the parts between its bars.
fn take_group<'a>(pattern: &mut &'a str) -> Vec<&'a str> {
    let (mut parts, mut start, mut depth) = (Vec::new(), 0, 0);
    let mut bytes = pattern.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match (byte, depth) {
            (b'\\', _) => _ = bytes.next(),
            (b'(' | b'[', _) => depth += 1,
            (b')' | b']' | b'|', 0) => {
                parts.push(&pattern[start..at]);
                start = at + 1;
                if byte != b'|' {
                    *pattern = &pattern[start..];
                    return parts;
                }
            }
            (b')' | b']', _) => depth -= 1,
            _ => {}
        }
    }
    panic!("a group is not closed: {pattern}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_pattern_gives_all_its_commands_and_no_other() {
        let mut grammar = Grammar {
            rng: &mut Rng::from_state(1),
            rules: &[],
            prefix: "{a}",
            unix_ms: 0,
            expires: false,
        };
        let pattern = r"A (B(1|2) \(|) @@<7..8> $";
        let drawn = BTreeSet::from_iter((0..200).map(|_| grammar.draw(pattern).join(",")));
        let expected = [
            "A,B1,(,{a}7,$",
            "A,B1,(,{a}8,$",
            "A,B2,(,{a}7,$",
            "A,B2,(,{a}8,$",
            "A,{a}7,$",
            "A,{a}8,$",
        ];
        assert_eq!(Vec::from_iter(drawn), expected);
    }
}
