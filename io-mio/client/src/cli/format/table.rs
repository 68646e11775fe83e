//! `--table`: replies that are pairs, records or rows.
//!
//! RESP2 sends a map as a flat array, so there the command tells what the reply is.

use crate::cli::output;
use crate::cli::quoting::printable;
use crate::cli::words::{self, Word, begins_with_any};
use crate::resp::Value;
use comfy_table::presets::UTF8_FULL_CONDENSED;
use comfy_table::{ContentArrangement, Table};

const FIELDS: [&str; 2] = ["field", "value"];
const SCORES: [&str; 2] = ["member", "score"];

/// Commands that reply with pairs, and the headings for those.
const PAIRS: &[(&str, [&str; 2])] = &[
    ("acl getuser", FIELDS),
    ("client trackinginfo", FIELDS),
    ("config get", ["parameter", "value"]),
    ("hello", FIELDS),
    ("hgetall", FIELDS),
    ("memory stats", FIELDS),
    ("pubsub numsub", ["channel", "subscribers"]),
    ("pubsub shardnumsub", ["channel", "subscribers"]),
    ("sentinel master", FIELDS),
    ("xinfo stream", FIELDS),
    ("zpopmax", SCORES),
    ("zpopmin", SCORES),
];

/// Commands that reply with an array of maps.
const RECORDS: &[&str] = &[
    "acl log",
    "cluster links",
    "cluster shards",
    "function list",
    "module list",
    "sentinel masters",
    "sentinel replicas",
    "sentinel sentinels",
    "sentinel slaves",
    "xinfo consumers",
    "xinfo groups",
];

/// A column narrower than this cannot be read; a table with such columns is not fitted to the terminal.
const MIN_COLUMN_WIDTH: usize = 10;
/// Beyond this, the reply is not a table that anybody reads, and its empty cells would take much memory.
const MAX_COLUMNS: usize = 256;

type Row = Vec<String>;
type Record = Vec<(String, String)>;

/// The cells of a table. Without headings, the first list is empty.
struct Cells(Row, Vec<Row>);

/// The table with a final line end; `None` if the reply has no rows.
pub(crate) fn draw(command: &[Word], reply: &Value) -> Option<String> {
    let Cells(headings, rows) = match reply.items() {
        Some(items) => of_aggregate(command, reply, items)?,
        None => of_report(command, reply.bytes()?)?,
    };
    let columns = rows.iter().map(Vec::len).max()?;
    if !(1..=MAX_COLUMNS).contains(&columns) {
        return None;
    }
    let mut table = Table::new();
    table.load_style(UTF8_FULL_CONDENSED).add_rows(rows);
    if !headings.is_empty() {
        table.set_header(headings);
    }
    let fits = |width: &u16| usize::from(*width) >= columns * MIN_COLUMN_WIDTH;
    if let Some(width) = output::width().filter(fits) {
        table.set_content_arrangement(ContentArrangement::Dynamic);
        table.set_width(width);
    }
    Some(format!("{table}\n"))
}

fn of_aggregate(command: &[Word], reply: &Value, items: &[Value]) -> Option<Cells> {
    let row = |items: &[Value]| items.iter().map(cell).collect();
    let is_map = |value: &Value| matches!(value, Value::Map(_));
    let headings = pair_headings(command).or(is_map(reply).then_some(FIELDS));
    let nested: Option<Vec<&[Value]>> = items.iter().map(Value::items).collect();
    match (headings, nested.filter(|_| !is_map(reply))) {
        (Some(headings), Some(pairs)) => Some(of_pairs(headings, pairs.into_iter().map(row))),
        (Some(headings), None) => items
            .len()
            .is_multiple_of(2)
            .then(|| of_pairs(headings, items.chunks(2).map(row))),
        (None, Some(maps)) if items.iter().all(is_map) || begins_with_any(command, RECORDS) => {
            let field = |[name, value]: &[Value; 2]| (cell(name), cell(value));
            of_records(
                maps.iter()
                    .map(|map| map.as_chunks().0.iter().map(field).collect()),
            )
        }
        (None, Some(rows)) => Some(Cells(Vec::new(), rows.into_iter().map(row).collect())),
        (None, None) => None,
    }
}

fn pair_headings(command: &[Word]) -> Option<[&'static str; 2]> {
    let has = |keyword| command.iter().skip(2).any(|word| words::is(word, keyword));
    let name = words::name(command);
    if name.starts_with('z') && name != "zmscore" && has("withscores") {
        return Some(SCORES);
    }
    if name == "hrandfield" && has("withvalues") {
        return Some(FIELDS);
    }
    let known = (PAIRS.iter()).find(|(name, _)| begins_with_any(command, &[name]));
    known.map(|(_, headings)| *headings)
}

/// Text of `name=value` words or of `name:value` lines.
fn of_report(command: &[Word], text: &[u8]) -> Option<Cells> {
    let lines = text.split(|byte| b"\r\n".contains(byte)).map(printable);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let field = |text: &str, separator| {
        let (name, value) = text.split_once(separator).unwrap_or((text, ""));
        (name.to_owned(), value.to_owned())
    };
    let record =
        |line: String| -> Record { line.split(' ').map(|word| field(word, '=')).collect() };
    let row = |(name, value)| vec![name, value];
    if begins_with_any(command, &["client list"]) {
        of_records(lines.map(record))
    } else if begins_with_any(command, &["client info"]) {
        Some(of_pairs(FIELDS, lines.flat_map(record).map(row)))
    } else if begins_with_any(command, &["info", "cluster info"]) {
        Some(of_pairs(FIELDS, lines.map(|line| row(field(&line, ':')))))
    } else {
        None
    }
}

fn of_pairs(headings: [&str; 2], rows: impl Iterator<Item = Row>) -> Cells {
    Cells(headings.map(String::from).to_vec(), rows.collect())
}

/// A column for each name that occurs in any record.
fn of_records(records: impl Iterator<Item = Record>) -> Option<Cells> {
    let (mut headings, mut rows) = (Row::new(), Vec::new());
    for record in records {
        let mut row = vec![String::new(); headings.len()];
        for (name, value) in record {
            match headings.iter().position(|heading| *heading == name) {
                Some(column) => row[column] = value,
                None if headings.len() == MAX_COLUMNS => return None,
                None => {
                    headings.push(name);
                    row.push(value);
                }
            }
        }
        rows.push(row);
    }
    Some(Cells(headings, rows))
}

fn cell(value: &Value) -> String {
    let inner = |item: &Value| match item.items() {
        Some(_) => format!("[{}]", cell(item)),
        None => cell(item),
    };
    match value {
        Value::Null => "(nil)".into(),
        Value::Integer(number) => number.to_string(),
        Value::Boolean(truth) => format!("({truth})"),
        Value::Error(text) => format!("(error) {}", printable(text)),
        Value::Map(items) => {
            let entry = |[key, value]: &[Value; 2]| format!("{}: {}", inner(key), inner(value));
            let entries: Row = items.as_chunks().0.iter().map(entry).collect();
            entries.join(", ")
        }
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            items.iter().map(inner).collect::<Row>().join(", ")
        }
        text => printable(text.bytes().unwrap_or_default()),
    }
}
