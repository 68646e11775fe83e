//! Regular expressions in filters. They take linear time, and a long string is searched in steps.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use regex_automata::Input;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::nfa::thompson::{self, NFA, WhichCaptures};

use crate::value::{Scratch, Text, TextBuf};
use crate::work::{LimitError, Work};

/// The limits of what is compiled in one step: the bytes of a pattern, and of its automaton.
const PATTERN_MAX: usize = 4096;
const AUTOMATON_MAX: usize = 10 << 20;

/// The most classes in a pattern that may ignore case: to fold a wide one takes milliseconds.
const FOLDED_CLASSES_MAX: usize = 64;

/// The most work of a search that cannot pause.
const AT_ONCE_UNITS: usize = 1 << 22;

/// This many states of an automaton are followed in a unit of work.
const STATES_PER_UNIT: usize = 16;

/// This many compiled patterns are kept during a command.
const KEPT: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flavor {
    /// `=~`: the syntax of Rust's `regex`, anywhere in the string.
    Redis,
    /// The same, for the whole string.
    RedisWhole,
    /// `match`: I-Regexp (RFC 9485), for the whole string.
    Match,
    /// `search`: the same, anywhere.
    Search,
}

/// The first patterns, and the last; `None` for an invalid one.
#[derive(Default)]
pub(super) struct Regexes(Vec<(TextBuf, Flavor, Option<Box<Regex>>)>);

struct Regex {
    automaton: DFA,
    cache: Cache,
}

impl Regexes {
    /// An invalid pattern matches nothing.
    pub(super) async fn is_match(
        &mut self,
        pattern: Text<'_>,
        flavor: Flavor,
        text: Text<'_>,
        work: &mut Work,
    ) -> Result<bool, LimitError> {
        let is_it = |(known, kind, _): &(TextBuf, _, _)| known.text() == pattern && *kind == flavor;
        let at = match self.0.iter().position(is_it) {
            Some(at) => at,
            None => {
                let regex = Regex::new(pattern, flavor)?;
                let states = regex.as_ref().map_or(0, |regex| regex.states());
                work.spend(512 + 32 * pattern.size() + 16 * states).await?;
                self.0.truncate(KEPT - 1);
                self.0.push((pattern.into(), flavor, regex));
                self.0.len() - 1
            }
        };
        match &mut self.0[at].2 {
            Some(regex) => regex.is_match(text.bytes(&mut Scratch::new()), work).await,
            None => Ok(false),
        }
    }
}

impl Regex {
    fn new(pattern: Text<'_>, flavor: Flavor) -> Result<Option<Box<Regex>>, LimitError> {
        if pattern.size() > PATTERN_MAX {
            return Err(LimitError::Regex);
        }
        let pattern = match (pattern.to_str(), flavor) {
            (pattern, Flavor::Redis | Flavor::RedisWhole) if folds_too_much(&pattern) => {
                return Err(LimitError::Regex);
            }
            (pattern, Flavor::Redis) => Some(pattern.into_owned()),
            (pattern, Flavor::RedisWhole) => Some(alloc::format!("^(?:{pattern})$")),
            (pattern, Flavor::Match) => translate(&pattern).map(|it| alloc::format!("^(?:{it})$")),
            (pattern, Flavor::Search) => translate(&pattern),
        };
        let Some(pattern) = pattern else {
            return Ok(None);
        };
        let config = thompson::Config::new()
            .nfa_size_limit(Some(AUTOMATON_MAX))
            .which_captures(WhichCaptures::Implicit);
        let nfa = match NFA::compiler().configure(config).build(&pattern) {
            Ok(nfa) => nfa,
            Err(error) if error.size_limit().is_some() => return Err(LimitError::Regex),
            Err(_) => return Ok(None),
        };
        let config = DFA::config()
            .unicode_word_boundary(true)
            .skip_cache_capacity_check(true);
        let automaton = DFA::builder().configure(config).build_from_nfa(nfa);
        let automaton = automaton.or(Err(LimitError::Regex))?;
        let cache = automaton.create_cache();
        Ok(Some(Box::new(Regex { automaton, cache })))
    }

    fn states(&self) -> usize {
        self.automaton.get_nfa().states().len()
    }

    async fn is_match(&mut self, text: &[u8], work: &mut Work) -> Result<bool, LimitError> {
        let (state_units, input) = (1 + self.states() / STATES_PER_UNIT, Input::new(text));
        let Regex { automaton, cache } = self;
        let mut state = automaton.start_state_forward(cache, &input).ok();
        for piece in text.chunks((1024 / state_units).clamp(1, 64)) {
            let before = (cache.memory_usage(), cache.clear_count());
            for &byte in piece {
                let Some(from) =
                    state.filter(|it| !(it.is_match() || it.is_dead() || it.is_quit()))
                else {
                    break;
                };
                state = automaton.next_state(cache, from, byte).ok();
            }
            // A byte takes long only if it leads to a state that has to be made.
            let is_new = before != (cache.memory_usage(), cache.clear_count());
            work.spend(1 + piece.len() / 8 + if is_new { piece.len() * state_units } else { 0 })
                .await?;
            match state {
                Some(state) if state.is_match() || state.is_dead() => return Ok(state.is_match()),
                Some(state) if !state.is_quit() => {}
                _ => break,
            }
        }
        let state = state.filter(|state| !state.is_quit());
        if let Some(last) = state.and_then(|state| automaton.next_eoi_state(cache, state).ok()) {
            return Ok(last.is_match());
        }
        // The automaton gives up at `\b` beyond ASCII.
        let units =
            Some((text.len() + 1).saturating_mul(state_units)).filter(|it| *it <= AT_ONCE_UNITS);
        work.spend(units.ok_or(LimitError::Work)?).await?;
        let machine =
            PikeVM::new_from_nfa(automaton.get_nfa().clone()).or(Err(LimitError::Regex))?;
        Ok(machine.is_match(&mut machine.create_cache(), input))
    }
}

fn folds_too_much(pattern: &str) -> bool {
    let sets_i = |group: &str| {
        group
            .chars()
            .take_while(char::is_ascii_alphabetic)
            .any(|it| it == 'i')
    };
    let classes = ["[", "\\p", "\\P"].map(|start| pattern.matches(start).count());
    pattern.split("(?").skip(1).any(sets_i) && classes.iter().sum::<usize>() > FOLDED_CLASSES_MAX
}

/// An I-Regexp in the library's syntax; `None` if it has what only the library knows.
fn translate(pattern: &str) -> Option<String> {
    let (mut out, mut rest) = (String::new(), pattern.chars());
    let (mut groups, mut is_in_class, mut is_repeatable) = (0usize, false, false);
    while let Some(character) = rest.next() {
        let was_repeatable = core::mem::replace(&mut is_repeatable, true);
        match (character, is_in_class) {
            ('\\', _) => {
                let escaped = rest
                    .next()
                    .filter(|it| "()*+-.?[\\]^{|}nrtpP".contains(*it))?;
                out.extend(['\\', escaped]);
                if matches!(escaped, 'p' | 'P') {
                    let (category, after) = rest.as_str().strip_prefix('{')?.split_once('}')?;
                    Some(()).filter(|()| category.len() <= 2)?;
                    out.extend(["{", category, "}"]);
                    rest = after.chars();
                }
                continue;
            }
            ('.', false) => {
                out.push_str("[^\\n\\r]");
                continue;
            }
            ('[', false) | (']', true) => is_in_class = !is_in_class,
            ('[', true) | (']', false) => return None,
            // The library has operations on classes: `&&`, `~~` and `--`.
            ('&' | '~', true) => out.push('\\'),
            ('-', true) if rest.as_str().starts_with(']') || out.ends_with('[') => out.push('\\'),
            ('(', false) => (groups, is_repeatable) = (groups + 1, false),
            (')', false) => groups = groups.checked_sub(1)?,
            ('*' | '+' | '?' | '{', false) if !was_repeatable => return None,
            ('*' | '+' | '?' | '}' | '|', false) => is_repeatable = false,
            _ => {}
        }
        out.push(character);
    }
    Some(out)
}
