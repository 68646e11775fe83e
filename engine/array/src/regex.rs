//! The regular expressions of ARGREP: POSIX's extended ones on bytes, with the additions and errors of TRE, which Redis
//! uses. They are translated into the syntax of `regex-automata`, which matches in linear time.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;

use regex_automata::nfa::thompson::WhichCaptures;
use regex_automata::util::syntax;
use regex_automata::{Input, meta};
use reprise_keyspace::data::error::CommandError;

/// The automata of one command may take this much memory.
pub(crate) const COMPILED_BYTES_MAX: usize = 4 << 20;

/// The states that one expression may remember while it matches.
const CACHE_BYTES: usize = 128 << 10;

const REPETITIONS_MAX: u32 = 255;

const CLASSES: &str = "alnum alpha blank cntrl digit graph lower print punct space upper xdigit";

const TOO_LARGE: CommandError =
    CommandError::fixed("ERR regular expression is too large or nested too deeply");

pub(crate) struct Regex {
    automaton: meta::Regex,
    cache: meta::Cache,
}

impl Regex {
    /// Compiles `pattern`, and subtracts its memory from `budget`.
    pub(crate) fn new(
        pattern: &[u8],
        ignores_case: bool,
        budget: &mut usize,
    ) -> Result<Regex, CommandError> {
        let syntax = syntax::Config::new()
            .unicode(false)
            .utf8(false)
            .dot_matches_new_line(true)
            .case_insensitive(ignores_case);
        let config = meta::Config::new()
            .utf8_empty(false)
            .which_captures(WhichCaptures::Implicit)
            .nfa_size_limit(Some(*budget))
            .hybrid_cache_capacity(CACHE_BYTES);
        let built =
            (meta::Builder::new().syntax(syntax).configure(config)).build(&translate(pattern)?);
        let automaton = built.map_err(|_| TOO_LARGE)?;
        *budget = budget.saturating_sub(automaton.memory_usage());
        Ok(Regex {
            cache: automaton.create_cache(),
            automaton,
        })
    }

    /// Whether the expression matches anywhere in `text`.
    pub(crate) fn matches(&mut self, text: &[u8]) -> bool {
        let input = Input::new(text).earliest(true);
        (self.automaton.search_half_with(&mut self.cache, &input)).is_some()
    }
}

/// A line with a pattern, then a text. Only its size may keep a translated pattern from compiling.
pub(crate) fn fuzz(data: &[u8]) {
    let mut parts = data.splitn(2, |&byte| byte == b'\n');
    let (pattern, text) = (parts.next().unwrap_or(b""), parts.next().unwrap_or(b""));
    let pattern = &pattern[..pattern.len().min(60)];
    if let Ok(translated) = translate(pattern) {
        let config = syntax::Config::new().unicode(false).utf8(false);
        let parsed = syntax::parse_with(&translated, &config);
        assert!(parsed.is_ok(), "{translated}");
    }
    if let Ok(mut regex) = Regex::new(pattern, false, &mut (64 << 10)) {
        regex.matches(text);
    }
}

fn translate(pattern: &[u8]) -> Result<String, CommandError> {
    if pattern.is_empty() {
        return Err(CommandError::fixed("ERR regular expression is empty"));
    }
    let mut translator = Translator {
        rest: pattern,
        ..Translator::default()
    };
    let invalid = |why| CommandError::text(format!("ERR invalid regular expression: {why}"));
    translator.run().map_err(invalid)?;
    match translator.backreference {
        None => Ok(translator.out),
        Some(group) if group > translator.groups => Err(invalid("Invalid back reference")),
        Some(_) => Err(CommandError::fixed(
            "ERR regular expression backreferences are not supported",
        )),
    }
}

/// The error is TRE's message.
type Parsed<T = ()> = Result<T, &'static str>;

#[derive(Default)]
struct Translator<'a> {
    rest: &'a [u8],
    out: String,
    /// Where the last atom begins in `out`, with its repetitions; `None` if there is none to repeat.
    atom: Option<usize>,
    /// Where the open groups begin in `out`.
    open: Vec<usize>,
    /// Capturing groups so far.
    groups: usize,
    /// The highest group that is referred to.
    backreference: Option<usize>,
}

impl Translator<'_> {
    fn run(&mut self) -> Parsed {
        while let Some(byte) = self.next() {
            match byte {
                b'*' => self.repeat("*")?,
                b'+' => self.repeat("+")?,
                b'?' => self.repeat("?")?,
                b'{' => self.bounds().and_then(|bounds| self.repeat(&bounds))?,
                b'|' => {
                    self.out.push('|');
                    self.atom = None;
                }
                b'(' => self.group()?,
                b')' if !self.open.is_empty() => {
                    self.out.push(')');
                    self.atom = self.open.pop();
                }
                b'.' => self.push_atom("."),
                b'^' => self.push_atom(r"\A"),
                b'$' => self.push_atom(r"\z"),
                b'[' => self.bracket().map(|class| self.push_atom(&class))?,
                b'\\' => self.escape()?,
                literal => self.push_atom(&escaped(literal)),
            }
        }
        self.open.is_empty().then_some(()).ok_or("Missing ')'")
    }

    fn next(&mut self) -> Option<u8> {
        self.rest.split_off_first().copied()
    }

    fn take(&mut self, prefix: &[u8]) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Up to `most` digits; `None` if there is none.
    fn number(&mut self, radix: u32, most: usize) -> Option<u32> {
        let digit = |byte: &u8| char::from(*byte).to_digit(radix);
        let digits = self.rest.iter().take(most).map_while(digit);
        self.rest = &self.rest[digits.clone().count()..];
        digits.reduce(|number, digit| number.saturating_mul(radix).saturating_add(digit))
    }

    fn push_atom(&mut self, atom: &str) {
        self.atom = Some(self.out.len());
        self.out.push_str(atom);
    }

    /// Whether a repetition is lazy makes no difference to whether there is a match.
    fn repeat(&mut self, times: &str) -> Parsed {
        if !self.take(b"?") && matches!(self.rest, [b'*' | b'+', ..]) {
            return Err("Invalid use of repetition operators");
        }
        if let Some(start) = self.atom {
            self.out.insert_str(start, "(?:");
            let _ = write!(self.out, "){times}");
        }
        Ok(())
    }

    fn bounds(&mut self) -> Parsed<String> {
        const INVALID: &str = "Invalid contents of {}";
        let min = self.number(10, usize::MAX);
        let has_comma = self.take(b",");
        let max = if has_comma {
            self.number(10, usize::MAX)
        } else {
            min
        };
        if max.is_some() && min > max {
            return Err(INVALID);
        }
        if min.max(max) > Some(REPETITIONS_MAX) {
            return Err("Maximum repetition in {} larger than 255");
        }
        match (self.next().ok_or("Missing '}'")?, min.unwrap_or(0), max) {
            (b'}', min, Some(max)) => Ok(format!("{{{min},{max}}}")),
            (b'}', min, None) if has_comma => Ok(format!("{{{min},}}")),
            _ => Err(INVALID),
        }
    }

    /// After `(`: a group, options, or a comment.
    fn group(&mut self) -> Parsed {
        const INVALID: &str = "Invalid regexp";
        self.atom = None;
        let (mut options, mut is_on) = (String::new(), true);
        let has_options = self.take(b"?");
        self.groups += usize::from(!has_options);
        let mut next = if has_options { self.next() } else { Some(b':') };
        loop {
            match next.ok_or(INVALID)? {
                b'i' => options += if is_on { "(?i)" } else { "(?-i)" },
                b'n' => options += if is_on { "(?-s)" } else { "(?s)" },
                // These flags choose among matches.
                b'r' | b'U' => {}
                b'-' => is_on = false,
                b'#' => {
                    let end = self.rest.iter().position(|&byte| byte == b')');
                    self.rest = &self.rest[end.ok_or(INVALID)? + 1..];
                    break;
                }
                b')' => break,
                b':' => {
                    self.open.push(self.out.len());
                    self.out.push_str("(?:");
                    break;
                }
                _ => return Err(INVALID),
            }
            next = self.next();
        }
        self.out.push_str(&options);
        Ok(())
    }

    /// After `[`. A backslash has no meaning in it.
    fn bracket(&mut self) -> Parsed<String> {
        const RANGE: &str = "Invalid character range";
        let mut class = String::from(if self.take(b"^") { "[^" } else { "[" });
        let start = class.len();
        loop {
            let is_first = class.len() == start;
            self.rest = match *self.rest {
                [] => return Err("Missing ']'"),
                [b']', ref rest @ ..] if !is_first => {
                    self.rest = rest;
                    return Ok(class + "]");
                }
                [low, b'-', high, ref rest @ ..] if high != b']' => {
                    if low > high {
                        return Err(RANGE);
                    }
                    let _ = write!(class, "{}-{}", escaped(low), escaped(high));
                    rest
                }
                [b'[', b'.' | b'=', ..] => return Err("Unknown collating element"),
                [b'[', b':', ref rest @ ..] => {
                    let after =
                        |name: &str| rest.strip_prefix(name.as_bytes())?.strip_prefix(b":]");
                    let found = CLASSES
                        .split(' ')
                        .find_map(|name| Some((name, after(name)?)));
                    let (name, rest) = found.ok_or("Unknown character class name")?;
                    let _ = write!(class, "[:{name}:]");
                    rest
                }
                [b'-', next, ..] if !is_first && next != b']' => return Err(RANGE),
                [byte, ref rest @ ..] => {
                    class += &escaped(byte);
                    rest
                }
            };
        }
    }

    /// After `\`.
    fn escape(&mut self) -> Parsed {
        let atom = match self.next().ok_or("Trailing backslash")? {
            class @ (b'd' | b'D' | b's' | b'S' | b'w' | b'W' | b'b' | b'B' | b't' | b'n' | b'r'
            | b'f' | b'a') => format!(r"\{}", char::from(class)),
            b'<' => String::from(r"\b{start}"),
            b'>' => String::from(r"\b{end}"),
            b'e' => escaped(0x1b),
            b'x' => match u8::try_from(self.hexadecimal()?) {
                Ok(byte) => escaped(byte),
                Err(_) => String::from(r"[^\x00-\xff]"),
            },
            b'Q' => {
                while !self.take(br"\E")
                    && let Some(byte) = self.next()
                {
                    self.push_atom(&escaped(byte));
                }
                return Ok(());
            }
            digit @ b'0'..=b'9' => {
                self.backreference = self.backreference.max(Some(usize::from(digit - b'0')));
                String::new()
            }
            literal => escaped(literal),
        };
        self.push_atom(&atom);
        Ok(())
    }

    /// After `\x`.
    fn hexadecimal(&mut self) -> Parsed<u32> {
        if !self.take(b"{") {
            return Ok(self.number(16, 2).unwrap_or(0));
        }
        let number = self.number(16, usize::MAX).unwrap_or(0);
        self.take(b"}").then_some(number).ok_or("Missing '}'")
    }
}

fn escaped(byte: u8) -> String {
    format!(r"\x{byte:02x}")
}
