//! The words of a question.

use crate::failure::{Failure, Result};
use reprise_engine::undo::{Question, is_label};
use reprise_record::past::{EventId, Key, Keys, Point};
use std::collections::HashSet;
use std::str::FromStr;

/// The most changes or items in one reply, and the most elements of a value.
const COUNT_MAX: usize = 1000;

const FILTERS: [&str; 8] = [
    "key", "name", "db", "client", "command", "since", "until", "change",
];

/// A question with its options. Which of them it may have depends on its command.
pub(crate) struct Request<'a> {
    pub question: &'a Question,
    /// The patterns, and one set of names. A key must be in one of them, unless there are none.
    pub keys: Vec<Keys>,
    pub db: Option<usize>,
    pub client: Option<&'a [u8]>,
    pub command: Option<&'a [u8]>,
    pub since_us: Option<u64>,
    pub until_us: Option<u64>,
    pub change: Option<EventId>,
    pub to: Option<Point>,
    pub overwrites: bool,
    pub label: Option<&'a [u8]>,
    pub before: Option<EventId>,
    pub count: Option<usize>,
    pub elements: Option<usize>,
    pub cursor: usize,
    pub is_brief: bool,
    pub wants_kept: bool,
}

impl<'a> Request<'a> {
    /// A request without options.
    pub(crate) fn blank(question: &'a Question) -> Request<'a> {
        Request {
            question,
            keys: Vec::new(),
            db: None,
            client: None,
            command: None,
            since_us: None,
            until_us: None,
            change: None,
            to: None,
            overwrites: false,
            label: None,
            before: None,
            count: None,
            elements: None,
            cursor: 0,
            is_brief: false,
            wants_kept: false,
        }
    }

    pub(crate) fn parse(question: &'a Question) -> Result<Request<'a>> {
        let mut request = Request::blank(question);
        let mut names = HashSet::new();
        let (words, filters, own): (_, &[&str], &[&str]) =
            match (question.command, &question.args[..]) {
                ("history|key", [key, words @ ..]) => {
                    names.insert(key.clone());
                    request.db = Some(question.db);
                    (words, &[], &["before", "count", "elements"])
                }
                ("undo|next", [_, cursor, words @ ..]) => {
                    request.cursor = value("cursor", cursor)?;
                    (words, &[], &["count", "brief", "kept"])
                }
                ("history|changes", words) => (words, &FILTERS, &["before", "count", "elements"]),
                ("undo|count", words) => (words, &FILTERS, &["to"]),
                (_, words) => (words, &FILTERS, &["to", "overwrite", "label"]),
            };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let mut known = filters.iter().chain(own);
            let name = known.find(|name| word.eq_ignore_ascii_case(name.as_bytes()));
            match *name.ok_or(SYNTAX)? {
                "overwrite" => request.overwrites = true,
                "brief" => request.is_brief = true,
                "kept" => request.wants_kept = true,
                "name" => _ = names.insert(words.next().ok_or(SYNTAX)?.clone()),
                name => request.set(name, words.next().ok_or(SYNTAX)?)?,
            }
        }
        (request.keys).extend((!names.is_empty()).then_some(Keys::Names(names)));
        request.check()?;
        Ok(request)
    }

    fn set(&mut self, name: &str, word: &'a [u8]) -> Result {
        let is_repeated = match name {
            "key" => {
                self.keys.push(Keys::Pattern(word.into()));
                false
            }
            "db" => self.db.replace(value(name, word)?).is_some(),
            "client" => self.client.replace(word).is_some(),
            "command" => self.command.replace(word).is_some(),
            "since" => self.since_us.replace(value(name, word)?).is_some(),
            "until" => self.until_us.replace(value(name, word)?).is_some(),
            "change" => self.change.replace(value(name, word)?).is_some(),
            "before" => self.before.replace(value(name, word)?).is_some(),
            "count" => self.count.replace(count(name, word)?).is_some(),
            "elements" => self.elements.replace(count(name, word)?).is_some(),
            "label" if is_label(word) => self.label.replace(word).is_some(),
            "to" => {
                let id = || value(name, word).map(Point::After);
                let point = value(name, word).map(Point::Time).or_else(|_| id())?;
                self.to.replace(point).is_some()
            }
            _ => return Err(invalid(name)),
        };
        match is_repeated {
            true => Err(SYNTAX.into()),
            false => Ok(()),
        }
    }

    /// The request's key, if it is about exactly one.
    pub(crate) fn only_key(&self) -> Option<Key<'_>> {
        let [Keys::Names(names)] = &self.keys[..] else {
            return None;
        };
        let name = names.iter().next().filter(|_| names.len() == 1)?;
        Some(Key { db: self.db?, name })
    }

    fn check(&self) -> Result {
        if self.elements.is_some() && (self.only_key().is_none() || self.change.is_some()) {
            return Err("ERR ELEMENTS needs DB and one NAME, and no KEY or CHANGE".into());
        }
        let has_times = self.since_us.is_some() || self.until_us.is_some();
        let has_origin = self.client.is_some() || self.command.is_some();
        if self.to.is_some() && (has_times || has_origin || self.change.is_some()) {
            return Err("ERR TO can be combined only with KEY, NAME and DB".into());
        }
        if self.change.is_some() && (has_times || has_origin) {
            return Err("ERR CHANGE can be combined only with KEY, NAME and DB".into());
        }
        // (Such a name would match all who have none.)
        if [self.client, self.command]
            .iter()
            .flatten()
            .any(|it| it.iter().all(|byte| b" |".contains(byte)))
        {
            return Err("ERR CLIENT and COMMAND must not be empty".into());
        }
        let says_which = has_origin || self.since_us.is_some() || !self.keys.is_empty();
        let is_undo = matches!(self.question.command, "undo|plan" | "undo|count");
        if is_undo && !says_which && self.to.is_none() && self.change.is_none() {
            return Err(
                "ERR Say what is to be undone: CLIENT, COMMAND, KEY, NAME, SINCE, TO or CHANGE"
                    .into(),
            );
        }
        Ok(())
    }
}

const SYNTAX: &str = "ERR syntax error";

fn invalid(name: &str) -> Failure {
    Failure(format!("ERR Invalid {}", name.to_uppercase()))
}

fn value<T: FromStr>(name: &str, word: &[u8]) -> Result<T> {
    let parsed = str::from_utf8(word).ok().and_then(|text| text.parse().ok());
    parsed.ok_or_else(|| invalid(name))
}

fn count(name: &str, word: &[u8]) -> Result<usize> {
    match value(name, word)? {
        0 => Err(invalid(name)),
        count => Ok(COUNT_MAX.min(count)),
    }
}
