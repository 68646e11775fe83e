//! The grammar of a command's arguments: how it is written, and what is left of it after some words.
//!
//! Each word turns the list of expected arguments into a new list, without going back. A word is a keyword if one fits,
//! and otherwise the first value that can come next.

use crate::cli::quoting::printable;
use crate::cli::words::{self, Word};
use crate::resp::Value;

/// Deeper nesting is ignored: each level may double the length of the description.
const MAX_DEPTH: usize = 8;

/// An argument, or a group of them.
#[derive(Clone, Debug)]
pub(crate) struct Argument {
    /// The word that introduces it, such as `EX`.
    keyword: Option<String>,
    body: Body,
    count: Count,
    /// Whether the keyword comes again with each repetition.
    repeats_keyword: bool,
}

/// What follows the keyword.
#[derive(Clone, Debug)]
enum Body {
    Nothing,
    Value(String),
    OneOf(Vec<Argument>),
    Block(Vec<Argument>),
}

/// How often an argument occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Count {
    Once,
    AtMostOnce,
    AtLeastOnce,
    Any,
    /// The argument has occurred, and may again.
    Again,
}

/// The arguments in the documentation of a command.
pub(crate) fn parse(facts: &Value) -> Vec<Argument> {
    parse_list(facts, 0)
}

/// The arguments as manuals write them, such as `key [NX|XX] member [member ...]`.
pub(crate) fn describe(arguments: &[Argument]) -> String {
    join(arguments, " ")
}

/// What may still follow the words; `None` if they do not fit.
pub(crate) fn remaining(arguments: &[Argument], words: &[Word]) -> Option<Vec<Argument>> {
    (words.iter()).try_fold(arguments.to_vec(), |expected, word| {
        advance(&expected, word, true).or_else(|| advance(&expected, word, false))
    })
}

/// The keywords that may come first.
pub(crate) fn keywords(expected: &[Argument]) -> Vec<String> {
    let first = |argument: &Argument| match (&argument.keyword, &argument.body) {
        (Some(keyword), _) => vec![keyword.clone()],
        (None, Body::Block(parts)) => keywords(parts),
        (None, Body::OneOf(choices)) => choices.chunks(1).flat_map(keywords).collect(),
        (None, _) => Vec::new(),
    };
    reachable(expected).iter().flat_map(first).collect()
}

/// The arguments up to the first that is required.
fn reachable(expected: &[Argument]) -> &[Argument] {
    let required = expected.iter().position(Argument::is_required);
    required.map_or(expected, |last| &expected[..=last])
}

/// What is expected after a word that is taken as a keyword, or as a value.
fn advance(expected: &[Argument], word: &[u8], as_keyword: bool) -> Option<Vec<Argument>> {
    let mut candidates = reachable(expected).iter().enumerate();
    let (index, mut next) = candidates
        .find_map(|(index, argument)| Some((index, argument.begin(word, as_keyword)?)))?;
    let taken = &expected[index];
    next.extend(taken.repetition());
    if as_keyword && !taken.is_required() {
        // Options may come in any order, so those that were passed over remain.
        let passed = expected[..index].iter();
        next.extend(
            passed
                .filter(|option| !keywords(std::slice::from_ref(option)).is_empty())
                .cloned(),
        );
    }
    next.extend_from_slice(&expected[index + 1..]);
    Some(next)
}

impl Argument {
    fn is_required(&self) -> bool {
        matches!(self.count, Count::Once | Count::AtLeastOnce)
    }

    /// The rest of this argument, if it can begin with the word.
    fn begin(&self, word: &[u8], as_keyword: bool) -> Option<Vec<Argument>> {
        match (&self.keyword, &self.body) {
            (Some(keyword), _) if !as_keyword || !words::is(word, keyword) => None,
            (Some(_), Body::Nothing) => Some(Vec::new()),
            (Some(_), body) => Some(vec![Argument {
                keyword: None,
                body: body.clone(),
                count: Count::Once,
                repeats_keyword: false,
            }]),
            (None, Body::Nothing | Body::Value(_)) => (!as_keyword).then(Vec::new),
            (None, Body::Block(parts)) => advance(parts, word, as_keyword),
            (None, Body::OneOf(choices)) => {
                (choices.chunks(1)).find_map(|choice| advance(choice, word, as_keyword))
            }
        }
    }

    /// The argument's further occurrences, if it may have any.
    fn repetition(&self) -> Option<Argument> {
        (!matches!(self.count, Count::Once | Count::AtMostOnce)).then(|| Argument {
            keyword: self.keyword.clone().filter(|_| self.repeats_keyword),
            count: Count::Again,
            ..self.clone()
        })
    }

    fn describe(&self) -> String {
        let body = match &self.body {
            Body::Nothing => None,
            Body::Value(name) => Some(name.clone()),
            Body::OneOf(choices) => Some(join(choices, "|")),
            Body::Block(parts) => Some(join(parts, " ")),
        };
        let parts: Vec<String> = self.keyword.iter().cloned().chain(body).collect();
        let once = parts.join(" ");
        let again = || {
            self.repetition()
                .map(|again| again.describe())
                .unwrap_or_default()
        };
        match self.count {
            Count::Once => once,
            Count::AtMostOnce => format!("[{once}]"),
            Count::AtLeastOnce => format!("{once} {}", again()),
            Count::Any => format!("[{once} {}]", again()),
            Count::Again => format!("[{once} ...]"),
        }
    }
}

fn join(arguments: &[Argument], separator: &str) -> String {
    let described: Vec<String> = arguments.iter().map(Argument::describe).collect();
    described.join(separator)
}

fn parse_list(parent: &Value, depth: usize) -> Vec<Argument> {
    let list = parent.field("arguments").and_then(Value::items);
    let list = list.filter(|_| depth < MAX_DEPTH).unwrap_or_default();
    list.iter()
        .map(|facts| parse_argument(facts, depth))
        .collect()
}

fn parse_argument(facts: &Value, depth: usize) -> Argument {
    let text = |name| facts.field(name).and_then(Value::bytes).map(printable);
    let flags = facts
        .field("flags")
        .and_then(Value::items)
        .unwrap_or_default();
    let has = |flag: &str| flags.iter().any(|set| set.bytes() == Some(flag.as_bytes()));
    Argument {
        keyword: text("token").map(|word| if word.is_empty() { "\"\"".into() } else { word }),
        body: match text("type").as_deref() {
            Some("pure-token") => Body::Nothing,
            Some("oneof") => Body::OneOf(parse_list(facts, depth + 1)),
            Some("block") => Body::Block(parse_list(facts, depth + 1)),
            _ => Body::Value(text("display_text").or(text("name")).unwrap_or_default()),
        },
        count: match (has("optional"), has("multiple")) {
            (false, false) => Count::Once,
            (true, false) => Count::AtMostOnce,
            (false, true) => Count::AtLeastOnce,
            (true, true) => Count::Any,
        },
        repeats_keyword: has("multiple_token"),
    }
}
