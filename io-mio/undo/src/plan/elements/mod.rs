//! Undoes a key element by element, if other clients have written some of its elements since a chosen change.
//!
//! The key's changes are played again. Its [`story`] has each [`element`] that a chosen change has written, and the [`outcome`]
//! tells which of them can go back. A key for which that fails is left to be undone as a whole.

mod element;
mod held;
mod outcome;
mod story;

use super::fields::NamedFields;
use super::items::{Action, Draft, Item};
use super::pass::{Authors, Pass, reach_of};
use super::track::Track;
use super::{SKEW_MS, check_rights};
use crate::failure::{Failure, Result};
use crate::receipt::Receipts;
use crate::select::{Choice, is_command, is_from_primary, label_of};
use element::Writer;
use held::Held;
use outcome::Outcome;
use reprise_engine::changes::{Cause, Effect};
use reprise_engine::undo::elements::Shape;
use reprise_record::past::{self, Key, Past, Point, RecordedChange, Side};
use story::{Command, Meter, Story};

/// Keys whose elements take more memory than this together are divided.
const BATCH_BYTES: usize = 16 << 20;

/// The memory that is left is looked at whenever this many bytes were taken.
const CHECKED_BYTES: usize = 256 << 10;

type Tracked<'a> = (Key<'a>, &'a Track);

/// Adds the items of the keys that can be undone by element. Returns the other keys.
pub(crate) fn add<'k>(
    past: &Past,
    (choice, pass): (&Choice<'_>, &Pass),
    keys: &[Tracked<'k>],
    draft: &mut Draft<'_>,
) -> Result<Vec<Tracked<'k>>> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    let words = pass
        .receipts
        .iter()
        .map(|(word, offset)| (&word[..], *offset));
    let mut planner = Planner {
        past,
        choice,
        receipts: Receipts::read(past, choice.selector.request.question, words)?,
        own_receipt: pass.receipt(choice),
        authors: Authors::default(),
    };
    let (mut batches, mut others) = (vec![keys], Vec::new());
    while let Some(batch) = batches.pop() {
        let mut fields = NamedFields::default();
        let mut stories = planner.follow(batch, &fields);
        if stories.as_ref().is_err_and(Failure::is_out_of_memory) {
            if let (first, second @ [_, ..]) = batch.split_at(batch.len().div_ceil(2)) {
                batches.extend([second, first]);
                continue;
            }
            fields = NamedFields::find(past, batch, (choice.from, true))?;
            if fields.has(batch[0].0) {
                stories = planner.follow(batch, &fields);
            }
        }
        let mut is_done = vec![false; batch.len()];
        let added =
            stories.and_then(|it| planner.add_items((batch, &fields), it, draft, &mut is_done));
        // If the recording lacks values, or the memory is short, the whole key may still be known.
        added.or_else(|failure| match failure.is_about_recording() {
            true => Ok(()),
            false => Err(failure),
        })?;
        others.extend(batch.iter().zip(is_done).filter(|it| !it.1).map(|it| *it.0));
    }
    Ok(others)
}

struct Planner<'a> {
    past: &'a Past,
    choice: &'a Choice<'a>,
    receipts: Receipts<'a>,
    own_receipt: Option<String>,
    authors: Authors,
}

/// Fails once a batch of `keys` keys has taken too much.
fn meter(past: &Past, keys: usize) -> impl FnMut(usize) -> Result {
    let (mut bytes, mut checked_bytes) = (0, 0);
    move |more| {
        bytes += more;
        if bytes > BATCH_BYTES && keys > 1 {
            return Err(past::Error::OutOfMemory.into());
        }
        if bytes > checked_bytes + CHECKED_BYTES {
            checked_bytes = bytes;
            // The steps need as much again.
            past.check_memory(bytes as u64)?;
        }
        Ok(())
    }
}

impl Planner<'_> {
    fn follow(&mut self, batch: &[Tracked<'_>], fields: &NamedFields) -> Result<Vec<Story>> {
        let keys = Vec::from_iter(batch.iter().map(|it| it.0));
        let mut stories = Vec::from_iter(batch.iter().map(|_| (Story::default(), Held::default())));
        let (past, from, mut outcome) = (self.past, self.choice.from, Ok(()));
        let meter = &mut meter(past, batch.len());
        let names = fields.names();
        past.follow(&keys, from, names.as_ref(), &mut |at, moment, mut state| {
            let ((story, before), track) = (&mut stories[at], batch[at].1);
            let is_early =
                matches!(track.wanted(true), Some(Point::Before(it)) if moment.found.id < it);
            if story.is_unfit || is_early || track.left.is_some_and(|it| moment.found.id >= it) {
                return true;
            }
            let held = Held::of(&mut state);
            match moment.side {
                Side::Before => *before = held,
                Side::After => {
                    let values = [&std::mem::take(before), &held];
                    let effect = (moment.found, moment.effect);
                    outcome = self.apply((story, keys[at]), effect, values, meter);
                }
            }
            outcome.is_ok()
        })?;
        outcome.map(|()| stories.into_iter().map(|it| it.0).collect())
    }

    fn apply(
        &mut self,
        (story, key): (&mut Story, Key<'_>),
        (found, effect): (&RecordedChange<'_>, &Effect<'_>),
        [before, after]: [&Held; 2],
        meter: Meter<'_>,
    ) -> Result {
        let (change, selector) = (found.change, self.choice.selector);
        // A primary that does not record tells its replicas of expiry by a plain DEL.
        let is_due = |ms| ms <= change.unix_us / 1000 + SKEW_MS;
        let deletes = is_command(effect, &["del", "unlink"]);
        let has_expired = effect.cause == Cause::Expiry
            || deletes && is_from_primary(change) && before.deadline_ms.is_some_and(is_due);
        let writer = match effect.cause {
            _ if has_expired && deletes => return story.expire(before, meter),
            Cause::Expiry => Writer::Expiry,
            Cause::Eviction => {
                story.is_unfit = true;
                return Ok(());
            }
            Cause::Migration => return Ok(()),
            Cause::Request if selector.is_move(change) => return Ok(()),
            Cause::Request if self.choice.has(found) => Writer::Chosen {
                covered_by: self.receipts.covering(found),
            },
            Cause::Request if label_of(change).is_some() => Writer::Step {
                author: self.authors.number_of(change),
                receipt: self.receipts.number_of(change),
                covered_by: self.receipts.covering(found),
            },
            Cause::Request => Writer::Client {
                author: self.authors.number_of(change),
            },
        };
        let command = Command {
            before,
            after,
            reach: reach_of(change, effect, Some(key.name)),
            writer,
        };
        story.apply(&command, meter)
    }

    fn add_items(
        &self,
        (batch, fields): (&[Tracked<'_>], &NamedFields),
        mut stories: Vec<Story>,
        draft: &mut Draft<'_>,
        is_done: &mut [bool],
    ) -> Result {
        let ends = Vec::from_iter(batch.iter().map(|(key, track)| (*key, track.end())));
        let mut outcome = Ok(());
        fields.states(self.past, &ends, &mut |at, mut state| {
            let (story, end) = (std::mem::take(&mut stories[at]), Held::of(&mut state));
            outcome = (self.add_item(batch[at], story, end, draft)).map(|it| is_done[at] = it);
            outcome.is_ok()
        })?;
        outcome
    }

    /// False if the key has to be undone as a whole.
    fn add_item(
        &self,
        (key, track): Tracked<'_>,
        mut story: Story,
        mut end: Held,
        draft: &mut Draft<'_>,
    ) -> Result<bool> {
        let question = self.choice.selector.request.question;
        let now_ms = question.now.unix_ms();
        if end.deadline_ms.is_some_and(|ms| ms < now_ms) {
            story.expire(&std::mem::take(&mut end), &mut meter(self.past, 1))?;
        }
        // A string that nobody else is known to have written goes back whole, with memcached's flags.
        let is_fit = story.admits(&end) && (track.is_mixed || story.shape != Some(Shape::Text));
        let fit = is_fit.then_some(story);
        let can_add = draft.is_exact && !track.has_gap_after_increments;
        let Some(outcome) = fit.and_then(|it| Outcome::of(it, &end, now_ms, can_add)) else {
            return Ok(false);
        };
        let authors = self.authors.names();
        let mut item = Item {
            kind: "key",
            db: key.db,
            name: key.name,
            value_type: outcome.shape.type_name(),
            action: Action::Keep,
            note: outcome.obstacle(authors),
            steps: Vec::new(),
            is_exact: track.left.is_none(),
            elements: outcome.preview(authors),
        };
        if outcome.writes() {
            let only_removes = outcome.only_removes();
            check_rights(&question.rights, key, !only_removes)?;
            draft.counts.partial += u64::from(outcome.is_partial());
            let subcommand = if only_removes { "DELETE" } else { "RESTORE" };
            let mut head = draft.step(subcommand, Some(key.name));
            let expected = if end.kind().is_some() { "*" } else { "none" };
            head.extend([&question.plan[..], expected].map(Vec::from));
            head.extend(
                ["none", ""]
                    .map(Vec::from)
                    .into_iter()
                    .filter(|_| !only_removes),
            );
            let receipt = self.own_receipt.as_deref().filter(|_| track.has_increments);
            head.extend(
                receipt
                    .into_iter()
                    .flat_map(|it| ["RECEIPT", it].map(Vec::from)),
            );
            (item.action, item.note) = (Action::Restore, Some("element by element".into()));
            item.steps = outcome.into_steps(&head);
        } else if item.note.is_none() {
            draft.counts.unchanged += 1;
            return Ok(true);
        }
        draft.add(item).map(|()| true)
    }
}
