//! The client's side of the Lua debugger. After `SCRIPT DEBUG`, an EVAL begins a dialogue in which each reply is an
//! array of lines. The line `<endsession>` ends it; then come the script's reply and the end of the connection.

use crate::cli::output;
use crate::cli::words::{self, Word};
use crate::resp::Value;

/// Where the dialogue is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Scripts just run.
    #[default]
    Off,
    /// The next EVAL is debugged.
    Armed,
    /// Commands go to the debugger.
    Active,
    /// The script's own reply is next.
    Ended,
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct Debugger {
    /// See the type.
    pub phase: Phase,
    /// Whether the script runs in the server itself, and not in a copy.
    pub keeps_changes: bool,
}

impl Debugger {
    /// Takes note of a command and its reply.
    pub(crate) fn handle_reply(&mut self, command: &[Word], reply: &Value) {
        let is_error = matches!(reply, Value::Error(_));
        match (self.phase, command) {
            (Phase::Off | Phase::Armed, [_, _, mode])
                if !is_error && words::begins_with_any(command, &["script debug"]) =>
            {
                self.keeps_changes = words::is(mode, "sync");
                let is_off = words::is(mode, "no");
                self.phase = if is_off { Phase::Off } else { Phase::Armed };
            }
            (Phase::Armed, [name, ..]) if words::is(name, "eval") && reply.items().is_some() => {
                self.phase = Phase::Active;
            }
            _ => {}
        }
        if self.phase == Phase::Active && reply.items().unwrap_or_default().iter().any(is_end) {
            self.phase = Phase::Ended;
        }
    }
}

/// A reply of the debugger as it is shown: in colours, and without the line that ends the dialogue.
pub(crate) fn decorate(reply: &Value) -> Value {
    match reply {
        Value::Array(lines) => Value::Array(lines.iter().map(decorate).collect()),
        line if is_end(line) => Value::Null,
        Value::Simple(line) if output::has_colors() => {
            let start = format!("\x1b[{};49m", color(line));
            Value::Simple([start.as_bytes(), line, b"\x1b[0m"].concat())
        }
        other => other.clone(),
    }
}

fn is_end(line: &Value) -> bool {
    matches!(line, Value::Simple(text) if text.starts_with(b"<endsession>"))
}

fn color(line: &[u8]) -> &'static str {
    const BOLD: &str = "1;37";
    const BY_TAG: [(&str, &str); 7] = [
        ("<value>", "0;35"),
        ("<retval>", "0;35"),
        ("<hint>", BOLD),
        ("<error>", "0;31"),
        ("<reply>", "0;36"),
        ("<redis>", "0;32"),
        ("<debug>", BOLD),
    ];
    let has = |tag: &str| memchr::memmem::find(line, tag.as_bytes()).is_some();
    // Lines of the script have their marks before their number: `->` where it stands, `#` at a breakpoint.
    match line {
        [_, b'>', _, b'0'..=b'9', _, ..] => "0;33",
        [_, _, b'#', b'0'..=b'9', _, ..] => BOLD,
        _ => (BY_TAG.iter().find(|(tag, _)| has(tag))).map_or("0;37", |(_, color)| color),
    }
}
