//! Changes, authors and values in words. Nothing that a client has sent can control the terminal.

use crate::player::{End, Moment, Part};
use reprise_engine::changes::{Cause, Change, Effect, Protocol};
use reprise_engine::resp::quote;
use reprise_engine::snapshot::preview::Preview;
use std::fmt::Write;

/// The most words of a command that are shown, and the most bytes of each.
const WORDS: usize = 12;
const BYTES: usize = 100;

pub(crate) use crate::time::show as time;

/// A word as `redis-cli` takes it: quoted unless it is plain.
pub(crate) fn word(bytes: &[u8]) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !b"\"'\\".contains(byte);
    match !bytes.is_empty() && bytes.iter().all(is_plain) {
        true => String::from_utf8_lossy(bytes).into_owned(),
        false => quoted(bytes),
    }
}

fn quoted(bytes: &[u8]) -> String {
    let mut text = Vec::new();
    quote(&mut text, bytes);
    String::from_utf8_lossy(&text).into_owned()
}

/// A command, cut short if it is long.
pub(crate) fn effect(effect: &Effect<'_>) -> String {
    let words = effect.words().unwrap_or_default();
    let mut text = String::new();
    for (at, whole) in words.iter().take(WORDS).enumerate() {
        text += &match at {
            0 => word(whole).to_uppercase(),
            _ => format!(" {}", word(&whole[..whole.len().min(BYTES)])),
        };
        if whole.len() > BYTES {
            let _ = write!(text, "... ({} bytes)", whole.len());
        }
    }
    if words.len() > WORDS {
        let _ = write!(text, " ... ({} words)", words.len());
    }
    if effect.db != 0 {
        let _ = write!(text, "  (database {})", effect.db);
    }
    text + match effect.cause {
        Cause::Request => "",
        Cause::Expiry => "  (expired)",
        Cause::Eviction => "  (evicted)",
        Cause::Migration => "  (its slot has moved)",
    }
}

/// Who has made a change, and how.
pub(crate) fn author(change: &Change<'_>) -> String {
    let mut text = match &change.author {
        None => "the server".into(),
        Some(author) if author.protocol == Protocol::Replication => {
            format!("the primary {}", word(&author.address))
        }
        Some(author) => {
            let mut text = format!("{} id={}", word(&author.address), author.id);
            if !author.name.is_empty() {
                let _ = write!(text, " name={}", word(&author.name));
            }
            let _ = write!(text, " user={}", word(&author.user));
            if author.protocol == Protocol::Memcached {
                text += " (memcached)";
            }
            text
        }
    };
    if !change.command.is_empty() {
        let name = word(change.command).to_uppercase().replace('|', " ");
        let _ = write!(text, ", by {name}");
    }
    for script in change.scripts.split(|&byte| byte == b' ') {
        if !script.is_empty() && !reprise_engine::undo::is_receipt(script) {
            let _ = write!(text, " {}", word(script));
        }
    }
    text
}

/// What a key holds.
pub(crate) fn value(value: Option<&Preview>) -> String {
    let Some(value) = value else {
        return "(no such key)".into();
    };
    let element = |(name, value): &(Vec<u8>, Option<Vec<u8>>)| match value {
        Some(value) => format!("{}={}", word(name), word(value)),
        None => word(name),
    };
    let mut text = match (value.kind, &value.elements[..]) {
        ("string", [(text, _)]) if text.len() == value.len => quoted(text),
        ("string", [(text, _)]) => format!("{} ({} bytes)", quoted(text), value.len),
        (kind, elements) => {
            let more = if elements.len() < value.len {
                " ..."
            } else {
                ""
            };
            let elements: Vec<String> = elements.iter().map(element).collect();
            format!("{kind} of {}: {}{more}", value.len, elements.join(" "))
        }
    };
    if let Some(at_ms) = value.deadline_ms {
        let _ = write!(text, ", until {}", time(at_ms.saturating_mul(1000)));
    }
    text
}

/// Says on standard error what is wrong with a file that was played.
pub(crate) fn warn(part: &Part, moment: &Moment) {
    let (path, last) = (part.path.display(), moment.last);
    if let End::Unreadable(error) = &moment.end {
        eprintln!("{path} cannot be played beyond change {last}: {error}");
    }
    if let Some(unix_us) = moment.differs_since_us {
        let (time, version) = (time(unix_us), &part.header.version);
        eprintln!(
            "{path}: at about {time} this program does not do what the recorded one did, so what follows may not \
             be what happened; play it with the program that recorded it, Reprise {version}"
        );
    }
}
