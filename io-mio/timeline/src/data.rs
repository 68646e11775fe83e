//! The timeline as the JSON that `page/model.js` reads.
//!
//! ```text
//! { "title": "…", "notes": ["…"], "clock": "since-start" or "unix",
//!   "origin": the earliest time, "length": from there to the latest,
//!   "lanes":      [name],
//!   "states":     [[from, lane, role, epoch or null, text]],
//!   "bands":      [[from, until, [lane], text]],
//!   "arrows":     [[sent, received, from, to, kind, text]],
//!   "operations": [[from, until, lane, client, [key], text, result, outcome]],
//!   "marks":      [[at, lane or null, text, is violation]],
//!   "texts":      ["…"] }
//! ```
//!
//! Times count from `origin`; an end that never comes is `null`. The texts in rows are indices into `texts`, since most of them
//! repeat. An epoch is a text too: JavaScript's numbers have only 53 bits.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt::{self, Display, Write as _};
use std::io::{self, Write};

use crate::{Clock, Outcome, Role, Timeline};

pub(crate) fn write(timeline: &Timeline, out: &mut impl Write) -> io::Result<()> {
    let origin_us = times(timeline).min().unwrap_or(0);
    let length_us = times(timeline).max().unwrap_or(0) - origin_us;
    let clock = match timeline.clock {
        Clock::SinceStart => "since-start",
        Clock::Unix => "unix",
    };
    let title = Quoted(&timeline.title);
    let notes = List(timeline.notes.iter().map(|note| Quoted(note)).collect());
    write!(
        out,
        r#"{{"title":{title},"notes":{notes},"clock":"{clock}","#
    )?;
    write!(out, r#""origin":{origin_us},"length":{length_us}"#)?;

    let mut rows = Rows {
        timeline,
        origin_us,
        length_us,
        texts: Vec::new(),
        indices: HashMap::new(),
    };
    rows.write_lanes(out)?;
    rows.write_bands(out)?;
    rows.write_arrows(out)?;
    rows.write_operations(out)?;
    rows.write_marks(out)?;
    write_table(out, "texts", &rows.texts, |out, text| {
        write!(out, "{}", Quoted(text))
    })?;
    write!(out, "}}")
}

/// All moments of the run, without the ends that never come.
fn times(timeline: &Timeline) -> impl Iterator<Item = u64> {
    let states = timeline.lanes.iter().flat_map(|lane| &lane.states);
    (states.map(|state| state.from_us))
        .chain(
            timeline
                .bands
                .iter()
                .flat_map(|band| [band.from_us, band.until_us]),
        )
        .chain(
            timeline
                .arrows
                .iter()
                .flat_map(|arrow| [arrow.sent_us, arrow.received_us]),
        )
        .chain(
            timeline
                .operations
                .iter()
                .flat_map(|op| [op.from_us, op.until_us]),
        )
        .chain(timeline.marks.iter().map(|mark| mark.at_us))
        .filter(|&time_us| time_us != u64::MAX)
}

/// Writes the tables, and collects their texts.
struct Rows<'a> {
    timeline: &'a Timeline,
    origin_us: u64,
    length_us: u64,
    texts: Vec<Cow<'a, str>>,
    indices: HashMap<Cow<'a, str>, usize>,
}

impl<'a> Rows<'a> {
    fn write_lanes(&mut self, out: &mut impl Write) -> io::Result<()> {
        let lanes = &self.timeline.lanes;
        write_table(out, "lanes", lanes, |out, lane| {
            write!(out, "{}", self.text(&lane.name))
        })?;
        let states = (lanes.iter().enumerate())
            .flat_map(|(index, lane)| lane.states.iter().map(move |state| (index, state)));
        write_table(out, "states", states, |out, (lane, state)| {
            let role = match state.role {
                Role::Primary => "primary",
                Role::Replica => "replica",
                Role::Sentinel => "sentinel",
                Role::Starting => "starting",
                Role::Down => "down",
            };
            let (from, role) = (self.start(state.from_us), self.text(role));
            let epoch = Nullable(state.epoch.map(|epoch| self.text(epoch.to_string())));
            let text = self.text(&state.text);
            write!(out, "[{from},{lane},{role},{epoch},{text}]")
        })
    }

    fn write_bands(&mut self, out: &mut impl Write) -> io::Result<()> {
        write_table(out, "bands", &self.timeline.bands, |out, band| {
            let (from, until) = (self.start(band.from_us), self.end(band.until_us));
            let (lanes, text) = (List(band.lanes.clone()), self.text(&band.text));
            write!(out, "[{from},{until},{lanes},{text}]")
        })
    }

    fn write_arrows(&mut self, out: &mut impl Write) -> io::Result<()> {
        write_table(out, "arrows", &self.timeline.arrows, |out, arrow| {
            let (sent, received) = (self.start(arrow.sent_us), self.end(arrow.received_us));
            let (from, to) = (arrow.from, arrow.to);
            let (kind, text) = (self.text(&arrow.kind), self.text(&arrow.text));
            write!(out, "[{sent},{received},{from},{to},{kind},{text}]")
        })
    }

    fn write_operations(&mut self, out: &mut impl Write) -> io::Result<()> {
        write_table(out, "operations", &self.timeline.operations, |out, op| {
            let (from, until) = (self.start(op.from_us), self.end(op.until_us));
            let (lane, client) = (op.lane, self.text(&op.client));
            let keys = List(op.keys.iter().map(|key| self.text(key)).collect());
            let (text, result) = (self.text(&op.text), self.text(&op.result));
            let outcome = self.text(match op.outcome {
                Outcome::Done => "done",
                Outcome::Refused => "refused",
                Outcome::Unknown => "unknown",
            });
            write!(
                out,
                "[{from},{until},{lane},{client},{keys},{text},{result},{outcome}]"
            )
        })
    }

    fn write_marks(&mut self, out: &mut impl Write) -> io::Result<()> {
        write_table(out, "marks", &self.timeline.marks, |out, mark| {
            let (at, lane) = (self.start(mark.at_us), Nullable(mark.lane));
            let text = self.text(&mark.text);
            write!(out, "[{at},{lane},{text},{}]", mark.is_violation)
        })
    }

    fn start(&self, time_us: u64) -> u64 {
        (time_us - self.origin_us).min(self.length_us)
    }

    fn end(&self, time_us: u64) -> Nullable<u64> {
        Nullable((time_us != u64::MAX).then(|| self.start(time_us)))
    }

    /// The index of a text, which is added if it is new.
    fn text(&mut self, text: impl Into<Cow<'a, str>>) -> usize {
        *self.indices.entry(text.into()).or_insert_with_key(|text| {
            self.texts.push(text.clone());
            self.texts.len() - 1
        })
    }
}

fn write_table<W: Write, T>(
    out: &mut W,
    name: &str,
    rows: impl IntoIterator<Item = T>,
    mut write_row: impl FnMut(&mut W, T) -> io::Result<()>,
) -> io::Result<()> {
    write!(out, ",\n\"{name}\":[")?;
    for (index, row) in rows.into_iter().enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        write_row(out, row)?;
    }
    out.write_all(b"]")
}

/// A JSON string that is safe inside a `<script>` element: without `<`, it can neither end the element nor open a comment.
struct Quoted<'a>(&'a str);

impl Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        for character in self.0.chars() {
            match character {
                '"' | '\\' => write!(f, "\\{character}")?,
                '\0'..='\x1f' | '\x7f'..='\u{9f}' | '<' | '\u{2028}' | '\u{2029}' => {
                    write!(f, "\\u{:04x}", u32::from(character))?;
                }
                _ => f.write_char(character)?,
            }
        }
        f.write_char('"')
    }
}

struct List<T>(Vec<T>);

impl<T: Display> Display for List<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('[')?;
        for (index, item) in self.0.iter().enumerate() {
            write!(f, "{}{item}", if index > 0 { "," } else { "" })?;
        }
        f.write_char(']')
    }
}

struct Nullable<T>(Option<T>);

impl<T: Display> Display for Nullable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str("null"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Arrow, Band, Lane, Mark, Operation, State};

    fn encode(timeline: &Timeline) -> String {
        let mut out = Vec::new();
        write(timeline, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn rows_count_from_the_earliest_time_and_share_their_texts() {
        let state = State {
            from_us: 1_010,
            role: Role::Replica,
            epoch: Some(u64::MAX),
            text: "a".into(),
        };
        let timeline = Timeline {
            title: "title".into(),
            notes: vec!["one".into(), "two".into()],
            clock: Clock::Unix,
            lanes: vec![
                Lane {
                    name: "a".into(),
                    states: vec![],
                },
                Lane {
                    name: "b".into(),
                    states: vec![state],
                },
            ],
            bands: vec![Band {
                from_us: 1_020,
                until_us: u64::MAX,
                lanes: vec![0, 1],
                text: "b".into(),
            }],
            arrows: vec![Arrow {
                from: 1,
                to: 0,
                sent_us: 1_005,
                received_us: 1_000,
                kind: "a".into(),
                text: "b".into(),
            }],
            operations: vec![Operation {
                lane: 1,
                from_us: 1_030,
                until_us: 1_090,
                client: "c".into(),
                keys: vec!["a".into(), "b".into()],
                text: "d".into(),
                result: "e".into(),
                outcome: Outcome::Unknown,
            }],
            marks: vec![Mark {
                at_us: 1_040,
                lane: None,
                text: "e".into(),
                is_violation: true,
            }],
        };
        let expected = r#"{"title":"title","notes":["one","two"],"clock":"unix","origin":1000,"length":90,
"lanes":[0,1],
"states":[[10,1,2,3,0]],
"bands":[[20,null,[0,1],1]],
"arrows":[[5,0,1,0,0,1]],
"operations":[[30,90,1,4,[0,1],5,6,7]],
"marks":[[40,null,6,true]],
"texts":["a","b","replica","18446744073709551615","c","d","e","unknown"]}"#;
        assert_eq!(encode(&timeline), expected);
    }

    #[test]
    fn an_empty_timeline_has_no_length() {
        assert!(encode(&Timeline::default()).contains(r#""origin":0,"length":0,"#));
    }

    #[test]
    fn strings_cannot_leave_their_script_element() {
        let quoted = Quoted("</script><!--\"\\\n\0\u{2028}é").to_string();
        assert_eq!(
            quoted,
            r#""\u003c/script>\u003c!--\"\\\u000a\u0000\u2028é""#
        );
    }
}
