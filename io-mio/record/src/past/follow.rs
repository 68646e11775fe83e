//! Some keys before and after each command that writes them.

use super::keys::Shares;
use super::scratch::{ChangePhase, Stretch};
use super::selection::{Selection, end_of};
use super::thin::Fields;
use super::{
    Error, EventId, Filter, Key, Keys, Order, Past, Point, RecordedChange, SpanPosition, State,
    Target,
};
use reprise_engine::changes::Effect;
use std::collections::{HashMap, HashSet};

/// Whether a command is about to be applied, or has been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The command is about to be applied.
    Before,
    /// The command has been applied.
    After,
}

/// The moment before or after one command of a change.
pub struct Moment<'a> {
    /// The change.
    pub found: &'a RecordedChange<'a>,
    /// The command.
    pub effect: &'a Effect<'a>,
    /// Which of the two moments it is.
    pub side: Side,
}

type Visitor<'a> = &'a mut dyn FnMut(usize, Moment<'_>, State<'_>) -> bool;

impl Past {
    /// Visits keys, with their indexes in `keys`, around each command from a point on that names them or changes their whole
    /// database. The moments of one key come in order. Between two of them, it may have changed in a [gap](Past::gaps), or by a
    /// load. With `fields`, hashes are as in [`Past::states_of_fields`].
    ///
    /// # Errors
    /// The recording lacks the data for one of these commands. Some moments may have been visited.
    pub fn follow(
        &self,
        keys: &[Key<'_>],
        mut from: Point,
        fields: Option<&HashSet<&[u8]>>,
        visit: Visitor<'_>,
    ) -> Result<(), Error> {
        let filter = Filter {
            keys: Some(Keys::Names(keys.iter().map(|it| it.name.into()).collect())),
            ..Filter::default()
        };
        while let Some(first) = self.next_change(&filter, from)? {
            // One snapshot serves until the data is replaced.
            let place = self.locate(Point::Before(first))?;
            let span = &self.spans[place.span];
            let replaced = span.replacements(self)?.find(|it| *it > place.after);
            let last = replaced.map_or(span.count(self)?, |it| it - 1);
            let mut stretch = self.stretch(place, last)?;
            for share in Shares::of(&mut stretch, &select(keys.iter(), last))? {
                let own = keys
                    .iter()
                    .copied()
                    .zip(0..)
                    .filter(|it| share.has(it.0.name));
                let own = HashMap::from_iter(own);
                let mut selection = select(own.keys(), last);
                selection.fields = fields.map(Fields);
                if !play(&mut stretch, (selection, &own), first, visit)? {
                    return Ok(());
                }
            }
            from = Point::After(self.id(SpanPosition {
                after: last,
                ..place
            }));
        }
        Ok(())
    }

    /// The first change after a point that passes a filter, and has effects.
    fn next_change(&self, filter: &Filter, from: Point) -> Result<Option<EventId>, Error> {
        let mut first = None;
        self.changes(filter, from, Point::End, Order::Oldest, &mut |found| {
            first = (!found.change.replaces_all()).then_some(found.id);
            first.is_none()
        })?;
        Ok(first)
    }
}

fn select<'a, 'k: 'i, 'i>(keys: impl Iterator<Item = &'i Key<'k>>, last: u64) -> Selection<'a> {
    let mut selection = Selection::default();
    keys.for_each(|key| _ = selection.add(key.name, end_of(last)));
    selection
}

/// False if the visitor has stopped.
fn play(
    stretch: &mut Stretch<'_>,
    (selection, keys): (Selection<'_>, &HashMap<Key<'_>, usize>),
    first: EventId,
    visit: Visitor<'_>,
) -> Result<bool, Error> {
    let (past, span) = (stretch.past, stretch.span);
    let engine = stretch.play(selection, &mut |step, found, engine| {
        let (ChangePhase::Effect(at, side), true) = (step, found.id >= first) else {
            return true;
        };
        let (effect, mut written) = (&found.change.effects[at], Vec::new());
        for target in found.targets_of(effect) {
            let all = keys.iter().map(|(key, index)| (*index, *key));
            match target {
                Target::Key(key) => written.extend(keys.get(&key).map(|index| (*index, key))),
                Target::Database(db) => written.extend(all.filter(|it| it.1.db == db)),
                Target::AllDatabases => written.extend(all),
                Target::Functions | Target::Definitions(_) => {}
            }
        }
        written.sort_unstable();
        written.dedup();
        written.into_iter().all(|(index, key)| {
            let now = span.time(found.change.unix_us);
            let state = State {
                past,
                engine,
                key,
                now,
            };
            visit(
                index,
                Moment {
                    found,
                    effect,
                    side,
                },
                state,
            )
        })
    })?;
    Ok(engine.is_some())
}
