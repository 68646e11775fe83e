//! Changes as replies show them.

use crate::select::{is_linked_write, label_of};
use crate::visible::{VisibleEffect, may_see, may_see_effect};
use reprise_engine::changes::{Cause, Change, Protocol};
use reprise_engine::resp::Output;
use reprise_engine::undo::{Rights, is_label, is_receipt};
use reprise_record::past::{RecordedChange, Target};

/// The number of a change's fields.
pub(crate) const FIELDS: usize = 13;

/// The most effects of a change that are shown, the most keys and words of each, and the most bytes of a word.
const EFFECTS: usize = 20;
const WORDS: usize = 16;
const WORD_BYTES: usize = 256;

/// Writes the fields of a map.
pub(crate) struct Map<'a>(pub &'a mut Output);

impl<'a> Map<'a> {
    pub(crate) fn new(out: &'a mut Output, fields: usize) -> Map<'a> {
        out.map(fields);
        Map(out)
    }

    /// Begins a field; the caller writes its value.
    pub(crate) fn field(&mut self, name: &str) -> &mut Output {
        self.0.bulk(name.as_bytes());
        self.0
    }

    pub(crate) fn text(&mut self, name: &str, text: Option<impl AsRef<[u8]>>) {
        match (self.field(name), text) {
            (out, Some(text)) => out.bulk(text.as_ref()),
            (out, None) => out.null(),
        }
    }

    pub(crate) fn number(&mut self, name: &str, number: Option<u64>) {
        match (self.field(name), number) {
            (out, Some(number)) => out.int(number.try_into().unwrap_or(i64::MAX)),
            (out, None) => out.null(),
        }
    }

    pub(crate) fn list(&mut self, name: &str, texts: &[impl AsRef<[u8]>]) {
        let out = self.field(name);
        out.array(texts.len());
        texts.iter().for_each(|text| out.bulk(text.as_ref()));
    }
}

/// The beginning of a text.
pub(crate) fn cut(text: &[u8], most: usize) -> Vec<u8> {
    match text.split_at_checked(most) {
        Some((first, [_, ..])) => [first, b"..."].concat(),
        _ => text.into(),
    }
}

/// The [`FIELDS`] of a change without the head of their map, as far as a user may see them.
pub(crate) fn change(found: &RecordedChange<'_>, rights: &Rights, resp3: bool) -> Vec<u8> {
    let mut out = Output::default();
    out.resp3 = resp3;
    let (change, author, mut map) = (found.change, found.change.author.as_deref(), Map(&mut out));
    map.text("id", Some(found.id.to_string()));
    map.number("time", Some(change.unix_us));
    let origin = author.map_or("server", |author| match author.protocol {
        Protocol::Resp => "client",
        Protocol::Memcached => "memcached",
        Protocol::Replication => "primary",
    });
    map.text("origin", Some(origin));
    map.text("address", author.map(|it| &it.address));
    map.number("client-id", author.map(|it| it.id));
    map.text("name", author.map(|it| &it.name));
    map.text("user", author.map(|it| &it.user));
    map.text("command", Some(change.command));
    let scripts = change.scripts.split(|byte| *byte == b' ');
    map.list(
        "scripts",
        &Vec::from_iter(scripts.filter(|it| !it.is_empty() && !is_label(it) && !is_receipt(it))),
    );
    map.text("undo", label_of(change));
    map.text("scope", Some(scope(found, rights)));
    let effects = change.effects.iter();
    let mut effects = Vec::from_iter(effects.filter(|it| may_see_effect(rights, found, it)));
    effects.sort_by_key(|it| is_linked_write(it));
    map.number("effect-count", Some(effects.len() as u64));
    map.field("effects").array(effects.len().min(EFFECTS));
    for shown in effects.into_iter().take(EFFECTS) {
        effect(&VisibleEffect::of(rights, found, shown), &mut out);
    }
    out.take_back(0)
}

fn scope(found: &RecordedChange<'_>, rights: &Rights) -> &'static str {
    let widest = found.targets().into_iter().find_map(|target| match target {
        Target::Key(_) => None,
        _ if !may_see(rights, target) => None,
        Target::Database(_) | Target::AllDatabases => Some("database"),
        Target::Functions => Some("functions"),
        Target::Definitions(_) => Some("indexes"),
    });
    match found.change.replaces_all() {
        true => "load",
        false => widest.unwrap_or("keys"),
    }
}

fn effect(effect: &VisibleEffect<'_>, out: &mut Output) {
    let mut map = Map::new(out, 5);
    map.number("db", Some(effect.db as u64));
    let cause = match effect.cause {
        Cause::Request => "request",
        Cause::Expiry => "expiry",
        Cause::Eviction => "eviction",
        Cause::Migration => "migration",
    };
    map.text("cause", Some(cause));
    map.list("keys", &effect.keys[..effect.keys.len().min(WORDS)]);
    let words = &effect.words;
    map.list(
        "words",
        &Vec::from_iter(words.iter().take(WORDS).map(|it| cut(it, WORD_BYTES))),
    );
    map.number("word-count", Some(words.len() as u64));
}

/// Who has made a change and how, in a few words.
pub(crate) fn author(change: &Change<'_>) -> String {
    let command = change
        .command
        .to_ascii_uppercase()
        .escape_ascii()
        .to_string()
        .replace('|', " ");
    match change.author.as_deref() {
        None => "the server".into(),
        Some(author) if author.protocol == Protocol::Replication => {
            format!(
                "{command} under the primary {}",
                author.address.escape_ascii()
            )
        }
        Some(author) if author.name.is_empty() => {
            format!("{command} of {}", author.address.escape_ascii())
        }
        Some(author) => format!("{command} of {}", author.name.escape_ascii()),
    }
}
