//! A8: what one server would say in a conversation.
//!
//! All clients take *steps*. A step is a script that draws the next number, publishes it, and sets a short-lived key with the number
//! in its name. So each reply, message and event tells its place in the one order of all steps.

use super::super::number;
use crate::history::show;
use crate::resp::Reply;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::ops::Range;

/// A step also deletes the key of the step that is this many before it, unless that has expired.
pub(super) const LIFE_IN_STEPS: i64 = 8;

/// The first step creates this many keys, and a set with this many members. They never change.
pub(super) const LASTING: usize = 32;

/// What is wrong.
pub(super) type Verdict = Result<(), String>;

macro_rules! demand {
    ($holds:expr, $($text:tt)*) => {
        if !$holds {
            return Err(format!($($text)*));
        }
    };
}
pub(super) use demand;

/// What a reply answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// Adds one to the client's own counter.
    Count,
    /// A transaction with a step, after a `WATCH` of the steps' counter or of a key that never changes.
    Exec {
        watches_steps: bool,
    },
    Id,
    /// The client's line of `CLIENT LIST`.
    Line,
    /// Publishes this number on the client's own channel.
    Publish(i64),
    /// Reads the steps' counter, which the client tracks.
    Read,
    Scan,
    /// Has a reply that tells nothing.
    Setup,
    Step,
}

/// What all clients together have learnt.
#[derive(Debug, Default)]
pub(super) struct Knowledge {
    /// Whether the faults are only those of [`stage_calm_failovers`](crate::group::stage_calm_failovers).
    pub is_calm: bool,
    /// The latest step.
    pub steps: i64,
    /// For each step that was answered: how many subscribers its `PUBLISH` has counted.
    counted: BTreeMap<i64, i64>,
    /// For each step: how many have got its message.
    hearers: BTreeMap<i64, i64>,
    popped: BTreeSet<i64>,
    /// The pops that may have taken an element without telling.
    pub open_pops: i64,
}

impl Knowledge {
    /// The queue's elements are numbered from 1.
    pub(super) fn on_popped(&mut self, element: i64) -> Verdict {
        demand!(self.popped.insert(element), "pops {element} again");
        let (missing, open) = (
            element - self.popped.range(..=element).count() as i64,
            self.open_pops,
        );
        demand!(
            missing <= open,
            "pops {element}; {missing} before it are gone, with {open} pops unanswered"
        );
        Ok(())
    }

    fn check_audience(&self, step: i64) -> Verdict {
        if let (Some(counted), Some(hearers)) = (self.counted.get(&step), self.hearers.get(&step)) {
            demand!(
                hearers <= counted || !self.is_calm,
                "PUBLISH has counted {counted} of {hearers} subscribers of step {step}"
            );
        }
        Ok(())
    }
}

/// The steps of which a channel has told, once it is known where they begin.
#[derive(Debug, Default)]
struct Series(Option<Range<i64>>);

impl Series {
    fn hear(&mut self, what: &str, step: i64) -> Verdict {
        let heard = self.0.get_or_insert(step..step);
        demand!(
            heard.end == step,
            "gets the {what} of step {step} instead of {}",
            heard.end
        );
        heard.end += 1;
        Ok(())
    }

    /// A read after the subscription has found the counter at `read`, and was sent after `known` steps.
    fn has_come(&mut self, what: &str, read: i64, known: i64) -> Verdict {
        let next = self.0.get_or_insert(read + 1..read + 1).end;
        demand!(next > known, "lacks the {what} of step {next}");
        Ok(())
    }
}

/// What one connection has been told. It sends a pipeline, with at most one read, only when all before are answered.
#[derive(Debug, Default)]
pub(super) struct View {
    pub name: String,
    pub id: Option<i64>,
    /// The last number that it has sent to its own channel.
    pub published: i64,
    /// Whether it scans the set instead of the keys, and where.
    pub scan: (bool, String),
    scanned: BTreeSet<Reply>,
    /// How many pages in a row have come from another process than the page before.
    scan_restarts: u8,
    /// The latest step of which anybody knew, and `published`, when the pipeline was sent.
    before: (i64, i64),
    count: i64,
    /// The last value that it has read, and whether that has been invalidated since.
    read: Option<(i64, bool)>,
    messages: Series,
    events: Series,
    /// The steps whose keys it has seen come, and not go.
    living: BTreeSet<i64>,
    /// The numbers that have yet to arrive on its own channel, and the last that has.
    due: BTreeSet<i64>,
    last_own: i64,
}

impl View {
    pub(super) fn new(name: String) -> View {
        View {
            name,
            scan: (false, "0".into()),
            ..View::default()
        }
    }

    /// Whether its first pipeline, which ends with a read, is answered.
    pub(super) fn has_begun(&self) -> bool {
        self.read.is_some()
    }

    pub(super) fn begin_pipeline(&mut self, all: &Knowledge) {
        self.before = (all.steps, self.published);
    }

    /// The next number for its own channel.
    pub(super) fn publish(&mut self) -> i64 {
        self.published += 1;
        self.due.insert(self.published);
        self.published
    }

    pub(super) fn on_push(&mut self, all: &mut Knowledge, parts: &[Reply]) -> Verdict {
        let texts = Vec::from_iter(parts.iter().map(text));
        let (channel, payload) = match texts[..] {
            ["subscribe", ..] | ["message", _, "queue"] => return Ok(()),
            ["invalidate", _] => {
                self.read = self.read.map(|(value, _)| (value, true));
                return Ok(());
            }
            ["message", channel, payload] => (channel, payload.trim_start_matches('e').parse()),
            _ => return Err(format!("gets {texts:?}")),
        };
        let step = payload.map_err(|_| format!("gets {texts:?}"))?;
        match channel.rsplit(':').next() {
            Some("steps") => {
                all.steps = all.steps.max(step);
                *all.hearers.entry(step).or_default() += 1;
                self.messages.hear("message", step)?;
                all.check_audience(step)?;
            }
            Some("set") => {
                all.steps = all.steps.max(step);
                self.living.insert(step);
                self.events.hear("event", step)?;
            }
            Some("del" | "expired") => {
                let is_earlier = self.events.0.as_ref().is_none_or(|all| step < all.start);
                demand!(
                    self.living.remove(&step) || is_earlier,
                    "hears again that the key of step {step} is gone"
                );
            }
            _ => {
                let last = std::mem::replace(&mut self.last_own, step);
                demand!(
                    self.due.remove(&step) && last < step,
                    "gets its own message {step} after {last}"
                );
            }
        }
        Ok(())
    }

    /// An error has said that the request was not executed.
    pub(super) fn on_refusal(&mut self, request: Request) -> Verdict {
        if let Request::Publish(own) = request {
            demand!(
                self.due.remove(&own),
                "has got its own message {own}, which is refused"
            );
        }
        Ok(())
    }

    pub(super) fn on_reply(
        &mut self,
        all: &mut Knowledge,
        request: Request,
        reply: &Reply,
    ) -> Verdict {
        match (request, reply, items(reply)) {
            (Request::Count, Reply::Int(count), _) => self.on_count(*count)?,
            (Request::Exec { watches_steps }, Reply::Nil, _) => {
                demand!(
                    watches_steps || !all.is_calm,
                    "has its transaction aborted, though the key has not changed"
                );
            }
            (Request::Exec { watches_steps }, _, [result]) => {
                let (step, read) = (self.on_step(all, result)?, self.read.unwrap_or_default().0);
                demand!(
                    !watches_steps || step == read + 1,
                    "takes step {step}, though it has watched {read}"
                );
            }
            (Request::Id, Reply::Int(id), _) => {
                let first = *self.id.get_or_insert(*id);
                demand!(first == *id, "has the ID {id} after {first}");
            }
            (Request::Line, Reply::Bulk(_), _) => {
                let (list, name) = (text(reply), format!(" name={} ", self.name));
                demand!(
                    list.lines().count() == 1 && list.contains(&name),
                    "is listed as {list:?}"
                );
            }
            (Request::Publish(_), Reply::Int(1), _) | (Request::Setup, ..) => {}
            (Request::Read, ..) if let Some(value) = number(reply) => self.on_read(all, value)?,
            (Request::Scan, _, [cursor, Reply::Array(names)]) => {
                self.on_scan(text(cursor), names)?
            }
            (Request::Step, ..) => _ = self.on_step(all, reply)?,
            _ => return Err(format!("gets {} for {request:?}", show(reply))),
        }
        Ok(())
    }

    fn on_count(&mut self, count: i64) -> Verdict {
        self.count += 1;
        demand!(
            count == self.count,
            "counts {count} with its write number {}",
            self.count
        );
        Ok(())
    }

    /// Returns the step's number.
    fn on_step(&mut self, all: &mut Knowledge, reply: &Reply) -> Result<i64, String> {
        let [
            Reply::Int(step),
            Reply::Int(count),
            Reply::Int(subscribers @ 1..),
        ] = *items(reply)
        else {
            return Err(format!("gets {} for a step", show(reply)));
        };
        self.on_count(count)?;
        let is_new = all.counted.insert(step, subscribers).is_none() && step > self.before.0;
        demand!(is_new, "takes step {step}, which was taken before");
        all.steps = all.steps.max(step);
        all.check_audience(step).map(|()| step)
    }

    /// All that had happened before the read was sent has arrived before its reply.
    fn on_read(&mut self, all: &mut Knowledge, value: i64) -> Verdict {
        let (known, published) = self.before;
        demand!(
            value >= known,
            "reads {value} after somebody has heard of step {known}"
        );
        all.steps = all.steps.max(value);
        if let Some((cached, false)) = self.read.replace((value, false)) {
            demand!(
                cached == value,
                "reads {value}, and its cache still has {cached}"
            );
        }
        self.messages.has_come("message", value, known)?;
        self.events.has_come("event", value, known)?;
        if let Some(step) = self.living.first() {
            demand!(
                step + LIFE_IN_STEPS > known,
                "has not heard that the key of step {step} is gone"
            );
        }
        if let Some(own) = self.due.first() {
            demand!(*own > published, "lacks its own message {own}");
        }
        Ok(())
    }

    /// Whether this is the error that the manual promises for the fourth call of a scan in a row that changes servers.
    pub(super) fn ends_scan(&self, reply: &Reply) -> bool {
        self.scan_restarts == 3
            && matches!(reply, Reply::Error(text) if text.starts_with(b"ERR invalid cursor: "))
    }

    fn on_scan(&mut self, cursor: &str, names: &[Reply]) -> Verdict {
        // The low bits of a cursor name the hash function of its process.
        let process = |cursor: &str| Some(cursor.parse::<NonZeroU64>().ok()?.get() % (1 << 21));
        self.scan_restarts = match (process(&self.scan.1), process(cursor)) {
            (Some(before), Some(now)) if before != now => self.scan_restarts + 1,
            _ => 0,
        };
        self.scanned.extend(names.iter().cloned());
        self.scan = (self.scan.0 ^ (cursor == "0"), cursor.into());
        if cursor == "0" {
            let found = std::mem::take(&mut self.scanned).len();
            demand!(
                found == LASTING,
                "finds {found} of {LASTING} in a whole scan"
            );
        }
        Ok(())
    }
}

fn items(reply: &Reply) -> &[Reply] {
    match reply {
        Reply::Array(items) => items,
        _ => &[],
    }
}

fn text(reply: &Reply) -> &str {
    match reply {
        Reply::Bulk(bytes) => std::str::from_utf8(bytes).unwrap_or_default(),
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays what a connection gets: pushes, and replies that each answer a pipeline.
    fn verdict(script: &str) -> Verdict {
        let (mut all, mut view) = (Knowledge::default(), View::new("me".into()));
        all.is_calm = true;
        for line in script.split('|') {
            let (kind, rest) = line.split_once(' ').unwrap();
            let numbers = rest.split(' ').filter_map(|word| word.parse().ok());
            let numbers = Reply::Array(numbers.map(Reply::Int).collect());
            let exec = |watches_steps| Request::Exec { watches_steps };
            view.begin_pipeline(&all);
            let (request, reply) = match kind {
                "read" => (Request::Read, Reply::bulk(rest)),
                "step" => (Request::Step, numbers),
                "exec" => (exec(true), Reply::Array(vec![numbers])),
                "abort" => (exec(rest == "steps"), Reply::Nil),
                "publish" => (Request::Publish(view.publish()), items(&numbers)[0].clone()),
                "pop" => {
                    all.on_popped(rest.parse().unwrap())?;
                    continue;
                }
                _ => {
                    let words = ["message", kind, rest];
                    let words = &words[usize::from(kind == "invalidate")..];
                    view.on_push(
                        &mut all,
                        &Vec::from_iter(words.iter().copied().map(Reply::bulk)),
                    )?;
                    continue;
                }
            };
            view.on_reply(&mut all, request, &reply)?;
        }
        Ok(())
    }

    #[test]
    fn each_departure_from_one_server_is_found() {
        let whole = "read 4|del e1|exec 5 1 1|set e5|steps 5|expired e5|publish 1|me 1|invalidate steps|read 5|abort steps|pop 1|pop 2";
        assert_eq!(verdict(whole), Ok(()));
        for (right, wrong, complaint) in [
            ("steps 5|", "", "lacks the message"),
            ("set e5|steps 5|expired e5", "steps 5", "lacks the event"),
            ("steps 5", "steps 6", "instead of 5"),
            ("steps 5", "steps 5|steps 5", "instead of 6"),
            ("expired e5", "expired e5|del e5", "hears again"),
            ("exec 5 1 1", "exec 6 1 1", "has watched 4"),
            ("exec 5 1 1", "step 5 2 1", "counts 2"),
            ("exec 5 1 1", "step 5 1 0", "for a step"),
            ("publish 1", "publish 2", "for Publish"),
            ("me 1|", "", "lacks its own"),
            ("me 1", "me 1|me 1", "own message 1 after 1"),
            ("invalidate steps|", "", "still has 4"),
            ("read 5", "read 4", "has heard of step 5"),
            ("abort steps", "abort other", "aborted"),
            ("pop 2", "pop 1", "again"),
            ("pop 2", "pop 3", "1 before it are gone"),
        ] {
            let found = verdict(&whole.replace(right, wrong));
            assert!(
                found.as_ref().is_err_and(|text| text.contains(complaint)),
                "{wrong}: {found:?}"
            );
        }
    }
}
