//! How a command on large values goes on in steps, while other clients are served.
//!
//! It works on *views*: clones of its values, which share all their memory with them. A write copies the piece that it
//! changes, so a view stays as it was when the command began. `features::long_commands` runs the steps.
//!
//! - A read has then taken effect, and only its reply is still to be written: [`reply`].
//! - A write has not: its result is prepared, and then the command is executed once more and finds it: [`build`],
//!   [`edit`], `decode` and `prepare_string`.
//! - A pop is first such a write, and then replies from a [`view`] of the old value.
//! - A write whose reply and effects arise with its work is a draft.
//!
//! Small values, and commands that cannot wait, run through the same code without interruption.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::future::Future;
use core::pin::Pin;

use bytes::Bytes;
use smallvec::SmallVec;

use super::allowance::Allowance;
use super::collection;
use super::context::{Data, Overdue, Text};
use super::draft::Draft;
use super::error::{CommandError, Outcome};
use super::lookups::Lookups;
use super::pace::{BYTES_PER_UNIT, LOOKUP, Pace, TO_FRESH_MEMORY, at_once, step};
use crate::module::query::Finder;
use crate::resp::{Arg, Output};
use crate::store::{
    Collection, Key, ListingId, Object, OwnedValue, Place, Signal, Store, ValueRef,
};

/// The values of a command's keys; `None` for those that do not exist.
pub type Values<'a> = [Option<&'a Object>];

/// Work in steps, with its result.
pub(crate) type Task<T> = Pin<Box<dyn Future<Output = Result<T, CommandError>>>>;

/// What is left to do of a command.
pub enum Work {
    /// To write the reply of a read.
    Reply(Views, Task<Output>),
    /// To prepare a write.
    Build(Views, Task<Product>),
    /// To list the keys of a database.
    Keys(ListingId),
    /// To begin again, when another write has been prepared.
    Wait,
    /// To begin again, when keys were evicted for the memory that is reserved here.
    Evict(Allowance),
}

/// What has been prepared for a write.
pub enum Product {
    /// The value that it stores.
    Value(OwnedValue),
    /// All that it does.
    Draft(Box<Draft>),
}

impl From<Object> for Product {
    fn from(value: Object) -> Product {
        Product::Value(value.into())
    }
}

impl Product {
    /// The collection that a task has made.
    pub(crate) fn into_collection<C: Collection>(self) -> Option<C> {
        match self {
            Product::Value(OwnedValue::Object(mut object)) => {
                C::of_mut(&mut object).map(core::mem::take)
            }
            _ => None,
        }
    }

    /// Frees it in steps: it was prepared in vain.
    pub fn release(self, store: &mut Store) {
        match self {
            Product::Value(OwnedValue::Object(value)) => store.discard_object(value),
            Product::Value(_) => {}
            Product::Draft(draft) => {
                (draft.into_values().into_iter()).for_each(|value| store.discard_object(value))
            }
        }
    }
}

/// What may go on in steps, of a command that is no plain request of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowed {
    /// Long reads may go on in steps.
    pub reads: bool,
    /// Long writes may go on in steps.
    pub writes: bool,
    /// A command may do a part of its work and leave [`Work::Wait`]. It is executed again before anything else.
    pub repeats: bool,
}

impl Allowed {
    /// Whether any command may go on in steps.
    pub fn any(self) -> bool {
        self.reads || self.writes
    }
}

/// What a handler and the executor pass to each other.
#[derive(Default)]
pub struct Handover {
    /// The command that has just run is not complete.
    pub begun: Option<Work>,
    /// The result of [`Work::Build`], while its command is executed once more.
    pub prepared: Option<(Views, Result<Product, CommandError>)>,
    /// The request of `begun`, if its handler has made a copy of it.
    pub request: Option<(Bytes, Box<[Arg]>)>,
    /// Set while a command of a transaction, a script or the primary runs.
    pub allowed: Allowed,
}

/// The keys of a command, and their values when it began.
pub struct Views {
    /// The database of the keys.
    pub db: usize,
    /// The names of the keys.
    pub keys: Vec<Box<[u8]>>,
    values: Vec<Option<Object>>,
    /// For a command that looks up other keys, too.
    pub lookups: Option<Rc<Lookups>>,
    /// For a query, which looks up other keys, too.
    pub finder: Option<Rc<Finder>>,
}

impl Views {
    /// Clones the values of these keys, which shares their memory.
    pub fn new(db: usize, keys: &[&[u8]], values: &Values<'_>) -> Views {
        Views {
            db,
            keys: keys.iter().map(|&key| key.into()).collect(),
            values: values.iter().map(|value| value.cloned()).collect(),
            lookups: None,
            finder: None,
        }
    }

    /// The memory of the values.
    pub fn memory(&self) -> usize {
        self.values.iter().flatten().map(Object::memory).sum()
    }

    /// Whether the keys have these values still.
    pub fn show(&self, values: &Values<'_>) -> bool {
        let same = |(view, value): (&Option<Object>, &Option<&Object>)| match (view, value) {
            (Some(view), Some(value)) => view.is_clone_of(value),
            (view, value) => view.is_none() && value.is_none(),
        };
        self.values.len() == values.len() && self.values.iter().zip(values).all(same)
    }

    /// Drops the views. If a key has changed meanwhile, its view may own much memory, which is freed in steps.
    pub fn release(self, store: &mut Store) {
        for (key, view) in self.keys.iter().zip(self.values) {
            let current = store.object(self.db, store.hasher().key(key));
            if let Some(view) = view.filter(|view| !current.is_some_and(|c| view.is_clone_of(c))) {
                store.discard_object(view);
            }
        }
    }
}

impl Data<'_> {
    /// How many units of work a read may do before it has to let others have their turn.
    #[inline]
    pub fn read_units(&self) -> usize {
        self.units(self.keyspace.long.allowed.reads)
    }

    /// How many units of work a write may do before it has to let others have their turn.
    #[inline]
    pub fn write_units(&self) -> usize {
        self.units(self.keyspace.long.allowed.writes)
    }

    /// How many units of work a command may do before it leaves [`Work::Wait`].
    #[inline]
    pub fn repeat_units(&self) -> usize {
        self.units(self.keyspace.long.allowed.repeats)
    }

    /// Like `read_units`, for a pop, which may read or write in steps.
    #[inline]
    pub(crate) fn pop_units(&self) -> usize {
        self.units(self.keyspace.long.allowed.any() || is_prepared(self))
    }

    /// Whether a long read does its first step itself. A transaction may have many, whose first steps would add up.
    pub(crate) fn begins_read_now(&self) -> bool {
        self.may_step || self.scripted || self.read_units() == usize::MAX
    }

    /// Whether anybody reads the reply; not so for a command of our primary or of a file.
    fn is_heard(&self) -> bool {
        self.scripted || self.overdue != Overdue::Keep
    }

    #[inline]
    fn units(&self, is_allowed: bool) -> usize {
        match self.config.long_command_step {
            units if units > 0 && (self.may_step || is_allowed) => units as usize,
            _ => usize::MAX,
        }
    }
}

/// Whether it may take more than `units` to reply `count` of the `len` elements of a value that has `memory` bytes.
#[inline]
pub fn exceeds(units: usize, count: usize, len: usize, memory: usize) -> bool {
    let all_bytes = memory / BYTES_PER_UNIT;
    count + all_bytes > units && count + count * all_bytes / len.max(1) > units
}

/// The elements that a command goes through.
#[derive(Clone, Copy)]
pub(crate) enum Extent {
    /// Those of all its values.
    All,
    /// Those of the smallest, each of which is looked up in the others.
    Smallest,
}

/// Whether it may take more than `units` to look up these elements.
fn are_large(units: usize, values: &Values<'_>, extent: Extent) -> bool {
    let of = |value: &&Object| value.len() * LOOKUP + value.content_bytes() / BYTES_PER_UNIT;
    let existing = values.iter().flatten();
    let needed = match extent {
        // (Members that have expired are left out of all sets first.)
        Extent::Smallest if existing.clone().all(|it| it.times().is_none()) => {
            let least = existing.clone().map(|it| it.len()).min();
            let smallest = existing.filter(|it| Some(it.len()) == least).map(of).max();
            smallest.unwrap_or(0).saturating_mul(values.len())
        }
        _ => existing.map(of).sum(),
    };
    needed > units
}

/// The keys' values, without the side effects of a lookup. `Err` if one is a short string.
fn values_of<'a>(
    store: &'a Store,
    (db, due_before): (usize, u64),
    keys: &[&[u8]],
) -> Result<SmallVec<Option<&'a Object>, 8>, CommandError> {
    let value = |key: &&[u8]| {
        let place = store.find(db, store.hasher().key(key));
        let entry = place.map(|place| store.entry(db, place));
        let entry = entry.filter(|entry| entry.deadline().is_none_or(|at| at >= due_before));
        match entry.map(|entry| entry.value()) {
            None => Ok(None),
            Some(ValueRef::Object(object)) => Ok(Some(object)),
            Some(_) => Err(CommandError::WRONG_TYPE),
        }
    };
    keys.iter().map(value).collect()
}

/// Looks up keys to read their values.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`], for the first value that `accepts` does not.
pub(crate) fn look_up(d: &mut Data<'_>, keys: &[&[u8]], accepts: fn(&Object) -> bool) -> Outcome {
    for names in keys.chunks(16) {
        let keys: SmallVec<_, 16> = names.iter().map(|name| d.key(name)).collect();
        d.prefetch(&keys);
        for key in keys {
            match d.lookup_read(key).map(|place| d.value(place)) {
                None => {}
                Some(ValueRef::Object(object)) if accepts(object) => {}
                Some(_) => return Err(CommandError::WRONG_TYPE),
            }
        }
    }
    Ok(())
}

/// Has `write` reply from the values of keys, in steps if they are large. The keys have been looked up.
///
/// # Errors
/// Those of `write`, if it fails in its first step.
pub fn reply(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    write: impl AsyncFnOnce(&Values<'_>, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    reply_within(d, (keys, Extent::All), write)
}

/// Like [`reply`], for a command that may go through fewer elements.
pub(crate) fn reply_within(
    d: &mut Data<'_>,
    (keys, extent): (&[&[u8]], Extent),
    write: impl AsyncFnOnce(&Values<'_>, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    let units = d.read_units();
    let values = values_of(&d.keyspace.store, (d.db, d.due_before()), keys)?;
    if !are_large(units, &values, extent) {
        return at_once(write(&values, d.out, &mut Pace::endless()));
    }
    let views = Views::new(d.db, keys, &values);
    drop(values);
    begin_reply(d, views, write)
}

/// Has `write` reply from views: does its first step, and leaves the others to the executor.
pub fn begin_reply(
    d: &mut Data<'_>,
    views: Views,
    write: impl AsyncFnOnce(&Values<'_>, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    let (own, units, mut out) = (views.values.clone(), d.read_units(), d.out.blank());
    let mut task: Task<Output> = Box::pin(async move {
        let values: Vec<_> = own.iter().map(Option::as_ref).collect();
        write(&values, &mut out, &mut Pace::new(units)).await?;
        Ok(out)
    });
    let Some(out) = d.begins_read_now().then(|| step(task.as_mut())).flatten() else {
        d.keyspace.long.begun = Some(Work::Reply(views, task));
        return Ok(());
    };
    drop(task);
    views.release(&mut d.keyspace.store);
    d.out.append(out?);
    Ok(())
}

/// A view of the collection at a key, if there is one.
pub fn view(d: &Data<'_>, key: &[u8]) -> Views {
    Views::new(d.db, &[key], &[d.keyspace.store.object(d.db, d.key(key))])
}

/// Has `write` go on with the reply from a [`view`] of the type `C`, in steps. The command may have changed the value
/// since, as a pop has.
pub fn reply_from_view<C: Collection + 'static>(
    d: &mut Data<'_>,
    view: Views,
    write: impl AsyncFnOnce(&C, &mut Output, &mut Pace) + 'static,
) -> Outcome {
    if !d.is_heard() {
        view.release(&mut d.keyspace.store);
        return Ok(());
    }
    begin_reply(d, view, async move |values, out, pace| {
        let value = values[0].and_then(C::of).ok_or(CommandError::WRONG_TYPE)?;
        write(value, out, pace).await;
        Ok(())
    })
}

/// Has `write` reply in steps from what it holds itself of the value at `key`.
pub(crate) fn reply_from_held(
    d: &mut Data<'_>,
    key: &[u8],
    write: impl AsyncFnOnce(&mut Output, &mut Pace) + 'static,
) -> Outcome {
    let views = Views::new(d.db, &[key], &[None]);
    begin_reply(d, views, async move |_, out, pace| {
        write(out, pace).await;
        Ok(())
    })
}

/// Like [`reply`], without steps.
pub(crate) fn reply_at_once(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    write: impl AsyncFnOnce(&Values<'_>, &mut Output, &mut Pace),
) -> Outcome {
    let values = values_of(&d.keyspace.store, (d.db, d.due_before()), keys)?;
    at_once(write(&values, d.out, &mut Pace::endless()));
    Ok(())
}

/// Like [`reply`], for one key, which has a value of the type `C`.
pub fn reply_from<C: Collection + 'static>(
    d: &mut Data<'_>,
    key: &[u8],
    write: impl AsyncFnOnce(&C, &mut Output, &mut Pace) + 'static,
) -> Outcome {
    reply(d, &[key], async move |values, out, pace| {
        let value = values[0].and_then(C::of).ok_or(CommandError::WRONG_TYPE)?;
        write(value, out, pace).await;
        Ok(())
    })
}

/// Looks up keys like `look_up`, and returns what `make` makes of their values.
///
/// `None` if that takes more than a step: the handler must then return without any effect, and will be called again
/// when the result is there. If a value has changed by then after all, `make` starts anew, and is not interrupted.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`], and those of `make`.
pub fn build<C: Collection + 'static>(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    accepts: fn(&Object) -> bool,
    make: impl AsyncFnOnce(&Values<'_>, &mut Pace) -> Result<C, CommandError> + 'static,
) -> Result<Option<C>, CommandError> {
    let (units, at) = (d.write_units(), (d.db, d.due_before()));
    let is_first = units < usize::MAX && d.keyspace.long.prepared.is_none();
    // (No collection that is built from others can be compressed, and such a value must not be expanded to find that out.)
    let is_cold = |key: &&[u8]| {
        (d.keyspace.store.find_entry(d.db, d.key(key))).is_some_and(|(_, it)| it.cold_len() > 0)
    };
    let is_first = is_first && !(d.keyspace.store.has_compression() && keys.iter().any(is_cold));
    let large = (is_first.then(|| values_of(&d.keyspace.store, at, keys).ok()))
        .flatten()
        .filter(|values| {
            are_large(units, values, Extent::All) && values.iter().flatten().all(|v| accepts(v))
        })
        .map(|values| Views::new(d.db, keys, &values));
    if let Some(views) = large {
        let own = views.values.clone();
        let mut task: Task<Product> = Box::pin(async move {
            let values: Vec<_> = own.iter().map(Option::as_ref).collect();
            Ok(make(&values, &mut Pace::new(units))
                .await?
                .into_object()
                .into())
        });
        let Some(result) = step(task.as_mut()) else {
            d.keyspace.long.begun = Some(Work::Build(views, task));
            return Ok(None);
        };
        look_up(d, keys, accepts)?;
        return result.map(Product::into_collection);
    }
    look_up(d, keys, accepts)?;
    let values = values_of(&d.keyspace.store, at, keys)?;
    let prepared = (d.keyspace.long.prepared).take_if(|(views, _)| views.show(&values));
    match prepared {
        Some((_, result)) => result.map(Product::into_collection),
        None => at_once(make(&values, &mut Pace::endless())).map(Some),
    }
}

/// Clones of the keys' strings, without the side effects of a lookup; `None` if a key has another type.
fn strings_of(d: &Data<'_>, keys: &[&[u8]]) -> Option<Vec<Option<Object>>> {
    let string = |key: &&[u8]| {
        let store = &d.keyspace.store;
        let entry = store.find(d.db, d.key(key)).map(|at| store.entry(d.db, at));
        let Some(entry) = entry.filter(|entry| !d.is_due(entry.deadline())) else {
            return Some(None);
        };
        Some(Some(Object::Str(match Text::of(entry.value())? {
            Text::Long(text) => text.clone(),
            short => short.to_vec().into(),
        })))
    };
    keys.iter().map(string).collect()
}

/// Has `make` prepare a string from those of the keys, if they are long; it takes `slower` times as long as to copy them.
///
/// True if so: the handler must then return, as with [`build`], and later asks for the [`prepared_string`].
pub(crate) fn prepare_string(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    slower: usize,
    make: impl AsyncFnOnce(&[&[u8]], &mut Pace) -> Vec<u8> + 'static,
) -> bool {
    prepare_from_strings(d, keys, slower, async |sources, pace| {
        OwnedValue::Bytes(make(sources, pace).await)
    })
}

/// Like [`prepare_string`], for a value of any type.
pub(crate) fn prepare_from_strings(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    slower: usize,
    make: impl AsyncFnOnce(&[&[u8]], &mut Pace) -> OwnedValue + 'static,
) -> bool {
    let units = d.write_units();
    let bytes = |key: &&[u8]| {
        d.keyspace
            .store
            .object(d.db, d.key(key))
            .map_or(0, Object::len)
    };
    let is_long = || keys.iter().map(bytes).sum::<usize>() / BYTES_PER_UNIT * slower > units;
    let is_first = units < usize::MAX && !is_prepared(d);
    let Some(own) = (is_first && is_long())
        .then(|| strings_of(d, keys))
        .flatten()
    else {
        return false;
    };
    let views = Views::new(
        d.db,
        keys,
        &own.iter().map(Option::as_ref).collect::<Vec<_>>(),
    );
    let task = Box::pin(async move {
        let sources: Vec<&[u8]> = (own.iter())
            .map(|value| match value {
                Some(Object::Str(text)) => &text[..],
                _ => &[],
            })
            .collect();
        let value = make(&sources, &mut Pace::of_long_work(units)).await;
        Ok(Product::Value(value))
    });
    d.keyspace.long.begun = Some(Work::Build(views, task));
    true
}

/// The result of [`prepare_string`], if the keys still have the strings that it was made from.
pub(crate) fn prepared_string(d: &mut Data<'_>, keys: &[&[u8]]) -> Option<Vec<u8>> {
    match prepared_from_strings(d, keys)? {
        OwnedValue::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}

/// The same for [`prepare_from_strings`].
pub(crate) fn prepared_from_strings(d: &mut Data<'_>, keys: &[&[u8]]) -> Option<OwnedValue> {
    let current = is_prepared(d).then(|| strings_of(d, keys))??;
    let current: Vec<_> = current.iter().map(Option::as_ref).collect();
    match (d.keyspace.long.prepared).take_if(|(views, _)| views.show(&current))? {
        (_, Ok(Product::Value(value))) => Some(value),
        _ => None,
    }
}

/// To be called before the string at `found` is changed. If it is long and shared, a copy of it is made in steps, and
/// takes its place.
///
/// False if that has only begun: the handler must then return, as with [`build`].
#[inline]
pub(crate) fn own_string(d: &mut Data<'_>, key: Key<'_>, found: Option<Place>) -> bool {
    match found.map(|place| (place, d.value(place))) {
        Some((place, ValueRef::Object(Object::Str(text)))) if text.is_shared() => {
            let units = text.len() / BYTES_PER_UNIT;
            copy_string(d, key, place, units)
        }
        _ => true,
    }
}

#[cold]
fn copy_string(d: &mut Data<'_>, key: Key<'_>, place: Place, units: usize) -> bool {
    /// A copy of this many steps is made at once: writers would rather not queue up behind other long writes.
    const STEPS_AT_ONCE: usize = 4;
    if let Some(copy) = prepared_string(d, &[key.bytes]) {
        d.keyspace.store.with_signal(Signal::None, |store| {
            let item = store.entry(d.db, place).item();
            store.replace_object(d.db, key, place, Object::Str(copy.into()));
            if let Some(item) = item {
                store.set_item(d.db, key, place, item);
            }
        });
        return true;
    }
    let copy = async |sources: &[&[u8]], pace: &mut Pace| {
        let mut copy = Vec::with_capacity(sources[0].len());
        let units = (pace.step() / TO_FRESH_MEMORY).clamp(1, 256);
        for piece in sources[0].chunks(units * BYTES_PER_UNIT) {
            copy.extend_from_slice(piece);
            pace.spend(units * TO_FRESH_MEMORY).await;
        }
        copy
    };
    units / STEPS_AT_ONCE <= d.write_units()
        || !prepare_string(d, &[key.bytes], TO_FRESH_MEMORY, copy)
}

/// Whether the running command is executed once more, because its result is prepared.
pub(crate) fn is_prepared(d: &Data<'_>) -> bool {
    d.keyspace.long.prepared.is_some()
}

/// Has `change` edit the collection at `place`, which has the type `C`. If that `is_long`, it works on a clone, which
/// then takes the place of the value.
///
/// False if that takes more than a step: the handler must then return, as with [`build`].
#[inline]
pub fn edit<C: Collection + 'static>(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    is_long: bool,
    change: impl AsyncFnOnce(&mut C, &mut Pace) + 'static,
) -> bool {
    let units = d.write_units();
    let result = match d.keyspace.store.entry(d.db, place).value() {
        ValueRef::Object(value) if is_prepared(d) => {
            let prepared = &mut d.keyspace.long.prepared;
            let prepared = prepared.take_if(|(views, _)| views.show(&[Some(value)]));
            prepared.map(|(_, result)| result).ok_or(change)
        }
        ValueRef::Object(value) if is_long && units < usize::MAX => {
            let (views, mut clone) = (
                Views::new(d.db, &[key.bytes], &[Some(value)]),
                value.clone(),
            );
            let mut task: Task<Product> = Box::pin(async move {
                if let Some(collection) = C::of_mut(&mut clone) {
                    change(collection, &mut Pace::new(units)).await;
                }
                Ok(clone.into())
            });
            let Some(result) = step(task.as_mut()) else {
                d.keyspace.long.begun = Some(Work::Build(views, task));
                return false;
            };
            Ok(result)
        }
        _ => Err(change),
    };
    match result {
        Ok(Ok(Product::Value(OwnedValue::Object(new)))) => {
            d.keyspace.effects.dirty += 1;
            d.keyspace.store.replace_object(d.db, key, place, new);
        }
        Ok(_) => unreachable!("the task of an edit ends with its clone"),
        Err(change) => collection::edit(d, key, Some(place), |collection| {
            at_once(change(collection, &mut Pace::endless()));
        }),
    }
    true
}

/// Returns what `make` makes of the argument `args[at]`, for the key `args[1]`; in steps if it `is_long`.
///
/// `None` if that takes more than a step: the handler must then return, as with [`build`].
///
/// # Errors
/// Those of `make`.
pub(crate) fn decode(
    d: &mut Data<'_>,
    (args, at): (&[&[u8]], usize),
    is_long: bool,
    make: impl AsyncFnOnce(&[u8], &mut Pace) -> Result<OwnedValue, CommandError> + 'static,
) -> Result<Option<OwnedValue>, CommandError> {
    if let Some((_, result)) = d.keyspace.long.prepared.take()
        && let Product::Value(value) = result?
    {
        return Ok(Some(value));
    }
    if !is_long {
        return at_once(make(args[at], &mut Pace::endless())).map(Some);
    }
    let (units, (request, words)) = (d.write_units(), d.keyspace.effects.keep_request(args));
    let text = request.slice_ref(words[at].of(&request));
    let task = Box::pin(async move {
        make(&text, &mut Pace::of_long_work(units))
            .await
            .map(Product::Value)
    });
    let views = Views::new(d.db, &args[1..2], &[None]);
    d.keyspace.long.begun = Some(Work::Build(views, task));
    d.keyspace.long.request = Some((request, words));
    Ok(None)
}
