//! Runs the function of a command, and carries out the plan of a write.
//!
//! The function first gets one step on the request as it is. If it needs more, it [begins again](restart) on copies.

use alloc::vec::Vec;
use core::mem;
use core::pin::pin;

use reprise_base::config::NotifyEvents;
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::Values;
use reprise_keyspace::data::pace::{Pace, step};
use reprise_keyspace::data::{collection, restart};
use reprise_keyspace::store::{Collection, Key, Place, Store};
use smallvec::SmallVec;

use super::call::{Call, Rules, Slot};
use super::editor::{Change, Plan, Spelled};
use crate::Document;
use crate::path::Origin;
use crate::value::Trash;
use crate::work::Work;

/// The function of a command.
pub(super) trait Function<R>:
    AsyncFn(Call<'_>) -> Result<R, CommandError> + Copy + 'static
{
}

impl<R, F: AsyncFn(Call<'_>) -> Result<R, CommandError> + Copy + 'static> Function<R> for F {}

/// A command's keys, and the places of those that exist.
pub(super) type LookedUpKeys<'a> = (&'a [&'a [u8]], &'a [Option<Place>]);

/// Runs a read of the key `args[1]`.
pub(super) fn read(d: &mut Data<'_>, args: &[&[u8]], function: impl Function<()>) -> Outcome {
    let place = d.lookup_read(d.first_key(args[1]));
    read_found(d, args, (&args[1..2], &[place]), function)
}

pub(super) fn read_found(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (keys, places): LookedUpKeys<'_>,
    function: impl Function<()>,
) -> Outcome {
    // To a command with several keys, one of another type is as a missing one.
    let is_refused = places.len() == 1 && has_other_type(d, places);
    let units = if is_refused {
        usize::MAX
    } else {
        d.read_units()
    };
    let rules = Rules::of(d);
    let allowance = d.allowance_to_reply();
    attempt(d, args, places, (units, allowance), function).unwrap_or_else(|| {
        let allowance = d.allowance_to_reply();
        restart::reply(d, args, keys, async move |args, values, out, pace| {
            function(call(args, &slots_of(values), out, pace, (rules, allowance))).await
        });
        Ok(())
    })
}

/// Runs a write of the key `args[1]`, whose path is `args[2]`.
pub(super) fn write(
    d: &mut Data<'_>,
    args: &[&[u8]],
    event: &'static str,
    function: impl Function<Plan>,
) -> Outcome {
    let key = d.first_key(args[1]);
    let place = d.lookup_write(key);
    write_found(d, args, (key, place), event, function)
}

pub(super) fn write_found(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (key, place): (Key<'_>, Option<Place>),
    event: &'static str,
    function: impl Function<Plan>,
) -> Outcome {
    let plan = plan(d, args, (&args[1..2], &[place]), function)?;
    if let Some(Plan {
        change: Some(change),
        paths,
    }) = plan
    {
        commit(d, (key, place), change);
        notify(d, event, key);
        for Spelled { path, value } in paths.iter().flatten() {
            match value {
                Some(value) => journal(d, &[b"JSON.SET", args[1], path, value], &[]),
                None => journal(
                    d,
                    &[args[0], args[1], path],
                    args.get(3..).unwrap_or_default(),
                ),
            }
        }
    }
    Ok(())
}

/// The result of a write's function, which has written the reply. `None` if it goes on in steps: the handler must then
/// return without any effect, and is called again.
pub(super) fn plan<R: 'static>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (keys, places): LookedUpKeys<'_>,
    function: impl Function<R>,
) -> Result<Option<R>, CommandError> {
    let (rules, is_again) = (Rules::of(d), d.keyspace.long.prepared.is_some());
    let has_other = has_other_type(d, places);
    if let Some(prepared) = (is_again && !has_other)
        .then(|| restart::prepared(d, keys))
        .flatten()
    {
        return prepared.map(Some);
    }
    let units = if is_again || has_other {
        usize::MAX
    } else {
        d.write_units()
    };
    let allowance = d.allowance_to_store();
    let result = attempt(d, args, places, (units, allowance), function);
    if result.is_none() {
        let allowance = d.allowance_to_store();
        restart::prepare(d, args, keys, async move |args, values, out, pace| {
            function(call(args, &slots_of(values), out, pace, (rules, allowance))).await
        });
    }
    result.transpose()
}

/// Then a command fails, and does so at once: a view would not tell a short string from a missing key.
fn has_other_type(d: &Data<'_>, places: &[Option<Place>]) -> bool {
    (places.iter()).any(|place| matches!(slot(&d.keyspace.store, d.db, *place), Slot::OtherType))
}

/// Runs a function at once; `None` if it takes more than `units` of work. Unless it succeeds, its reply is taken back.
fn attempt<R>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    places: &[Option<Place>],
    (units, allowance): (usize, Allowance),
    function: impl Function<R>,
) -> Option<Result<R, CommandError>> {
    let (rules, start) = (Rules::of(d), d.out.position());
    let slot = |place: &Option<Place>| slot(&d.keyspace.store, d.db, *place);
    let slots: SmallVec<Slot<'_>, 2> = places.iter().map(slot).collect();
    let result = step(pin!(function(call(
        args,
        &slots,
        d.out,
        Pace::new(units),
        (rules, allowance)
    ))));
    if !matches!(result, Some(Ok(_))) {
        d.out.truncate(start);
    }
    result
}

#[inline]
pub(super) fn slot(store: &Store, db: usize, place: Option<Place>) -> Slot<'_> {
    match place.map(|place| collection::of(store.entry(db, place).value())) {
        None => Slot::Missing,
        Some(Ok(document)) => Slot::Document(document),
        Some(Err(_)) => Slot::OtherType,
    }
}

fn slots_of<'a>(values: &Values<'a>) -> Vec<Slot<'a>> {
    let slot = |object| Document::of(object).map_or(Slot::OtherType, Slot::Document);
    values
        .iter()
        .map(|value| value.map_or(Slot::Missing, slot))
        .collect()
}

fn call<'a>(
    args: &'a [&'a [u8]],
    slots: &'a [Slot<'a>],
    out: &'a mut Output,
    pace: Pace,
    (rules, allowance): (Rules, Allowance),
) -> Call<'a> {
    let documents = slots
        .iter()
        .filter_map(|slot| slot.optional().ok().flatten());
    let stored: usize = documents.map(|document| document.root().memory()).sum();
    let work = match rules.origin {
        Origin::Client => Work::new(
            pace,
            stored + args.iter().map(|arg| arg.len()).sum::<usize>(),
        )
        .within(allowance),
        Origin::Journal => Work::unlimited(pace),
    };
    Call {
        args,
        slots,
        out,
        work,
        rules,
    }
}

/// Changes a key. It keeps its time to live.
pub(super) fn commit(d: &mut Data<'_>, (key, place): (Key<'_>, Option<Place>), change: Change) {
    /// This many blocks are freed at once. What a write has replaced mostly shares its blocks with the new document.
    const FREED_AT_ONCE: usize = 256;
    let mut trash = Trash::default();
    match (change, place) {
        (Change::Replace(node), None) => collection::put(d, key, Document(node)),
        (Change::Replace(node), _) => {
            trash.add(collection::edit(d, key, place, |old: &mut Document| {
                mem::replace(&mut old.0, node)
            }));
        }
        (Change::Edit(position, edit), _) => {
            collection::edit(d, key, place, |old: &mut Document| {
                old.0.edit(&position, &edit, &mut trash)
            });
        }
        (Change::Delete, _) => {
            // Without the event `del`, as in Redis.
            d.keyspace.effects.dirty += 1;
            d.keyspace
                .store
                .delete(d.db, key, place.expect("its document was read"));
        }
    }
    if let Some(mut rest) = trash.into_node()
        && !rest.free(&mut { FREED_AT_ONCE })
    {
        d.keyspace
            .store
            .discard_object(Document(rest).into_object());
    }
}

#[inline]
pub(super) fn notify(d: &mut Data<'_>, event: &'static str, key: Key<'_>) {
    d.notify(NotifyEvents::MODULE, event, key.bytes);
}

/// Journals a command of these words in place of the running one.
pub(super) fn journal(d: &mut Data<'_>, first: &[&[u8]], others: &[&[u8]]) {
    let words: SmallVec<&[u8], 8> = first.iter().chain(others).copied().collect();
    d.keyspace.effects.instead(d.db, &words);
}
