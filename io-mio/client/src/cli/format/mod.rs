//! Turns replies into output.

mod csv;
mod json;
mod raw;
mod standard;
mod table;

use super::options::OutputOptions;
use super::words::{self, Word};
use super::{output, quoting};
use crate::resp::Value;
use std::ffi::OsString;

/// The commands whose reply is a report for people. It is printed as it is, in every format.
const REPORTS: &[&str] = &[
    "client info",
    "client list",
    "cluster info",
    "cluster nodes",
    "debug client-eviction",
    "debug htstats",
    "debug htstats-key",
    "info",
    "latency doctor",
    "latency graph",
    "lolwut",
    "memory doctor",
    "memory malloc-stats",
    "proxy info",
];

/// The ways to print a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// `--no-raw`
    Standard,
    /// `--raw`
    Raw,
    /// `--csv`
    Csv,
    /// `--json`
    Json,
    /// `--quoted-json`
    QuotedJson,
    /// `--table`
    Table,
}

impl Format {
    /// Whether the format is meant for people rather than programs.
    pub(crate) fn is_for_people(self) -> bool {
        matches!(self, Format::Standard | Format::Table)
    }
}

/// A format with its settings.
pub(crate) struct Style {
    /// The debugger changes it.
    pub format: Format,
    /// Whether pushes are printed outside subscriptions.
    pub shows_pushes: bool,
    element_delimiter: Vec<u8>,
    reply_delimiter: Vec<u8>,
}

impl Style {
    /// The style that the options ask for.
    pub(crate) fn new(format: Format, options: &OutputOptions) -> Style {
        let delimiter = |given: &Option<OsString>| match given {
            Some(text) => text.as_encoded_bytes().to_vec(),
            None => b"\n".to_vec(),
        };
        let shows_pushes = match &options.show_pushes {
            Some(answer) if answer.starts_with(['y', 'Y']) => true,
            Some(answer) if answer.starts_with(['n', 'N']) => false,
            Some(answer) => {
                output::warn(format!(
                    "Unknown --show-pushes value '{answer}' (valid: '[y]es', '[n]o')"
                ));
                output::is_terminal()
            }
            None => output::is_terminal(),
        };
        Style {
            format,
            shows_pushes,
            element_delimiter: delimiter(&options.element_delimiter),
            reply_delimiter: delimiter(&options.reply_delimiter),
        }
    }

    /// The style of a terminal without options.
    pub(crate) fn standard() -> Style {
        Style {
            format: Format::Standard,
            shows_pushes: true,
            element_delimiter: b"\n".to_vec(),
            reply_delimiter: b"\n".to_vec(),
        }
    }

    /// The output for the reply to a command. For a message, the command is empty.
    pub(crate) fn reply(&self, command: &[Word], reply: &Value) -> Vec<u8> {
        if self.format == Format::Table
            && let Some(table) = table::draw(command, reply)
        {
            return table.into_bytes();
        }
        let mut out = Vec::new();
        match self.format {
            _ if words::begins_with_any(command, REPORTS) => {
                raw::write(&mut out, reply, &self.element_delimiter);
            }
            Format::Standard | Format::Table => standard::write(&mut out, reply, 0),
            Format::Raw => out = self.raw(reply),
            Format::Csv => out = csv_line(reply),
            Format::Json | Format::QuotedJson => {
                json::write(&mut out, reply, self.format == Format::QuotedJson);
                out.push(b'\n');
            }
        }
        self.guard(out)
    }

    /// The output for a reply in the raw format.
    pub(crate) fn raw(&self, reply: &Value) -> Vec<u8> {
        let mut out = Vec::new();
        raw::write(&mut out, reply, &self.element_delimiter);
        out.extend(&self.reply_delimiter);
        out
    }

    /// The output for a push that comes outside a subscription.
    pub(crate) fn push(&self, push: &Value) -> Vec<u8> {
        match standard::invalidation(push) {
            Some(line) if self.format.is_for_people() => self.guard(line),
            _ => self.reply(&[], push),
        }
    }

    /// With `--table`, nothing from the server may control the terminal, whether it is in a table or not.
    fn guard(&self, out: Vec<u8>) -> Vec<u8> {
        if self.format != Format::Table {
            return out;
        }
        let lines = out.split(|&byte| byte == b'\n');
        let lines = lines.map(|line| quoting::printable(line.strip_suffix(b"\r").unwrap_or(line)));
        lines.collect::<Vec<_>>().join("\n").into_bytes()
    }
}

/// A reply as a line of comma-separated values.
pub(crate) fn csv_line(reply: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    csv::write(&mut out, reply);
    out.push(b'\n');
    out
}

/// A number of bytes in at most seven characters, such as `1.50K`.
pub(crate) fn size(bytes: u64) -> String {
    let power = (bytes.max(1).ilog(1_024) as usize).min(4);
    match power {
        0 => format!("{bytes}B"),
        _ => {
            let scaled = bytes as f64 / (1_u64 << (10 * power)) as f64;
            format!("{scaled:.2}{}", ["K", "M", "G", "T"][power - 1])
        }
    }
}

/// Writes each item, with a separator between them.
fn join<T>(
    out: &mut Vec<u8>,
    items: impl IntoIterator<Item = T>,
    separator: &[u8],
    mut write: impl FnMut(&mut Vec<u8>, T),
) {
    for (index, item) in items.into_iter().enumerate() {
        if index > 0 {
            out.extend(separator);
        }
        write(out, item);
    }
}
