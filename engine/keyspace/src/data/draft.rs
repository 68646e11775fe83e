//! [Long writes](super::long) whose reply and effects are as long as their work, such as the delivery of a million entries.
//!
//! Such a write is *drafted*: it edits clones of its values in steps, and its reply and effects are kept aside. When the
//! command is executed once more, the clones take the places of the values, and reply and effects are passed on without
//! a copy. A short write runs the same function on the values themselves.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;

use super::context::Data;
use super::effects::Effects;
use super::keyspace::Keyspace;
use super::long::{Product, Views, Work, is_prepared};
use super::pace::{Pace, at_once};
use crate::random::Random;
use crate::resp::Output;
use crate::store::{Collection, Key, Object, Place};

/// Work of up to this many steps is done at once: a draft copies what it changes, and makes other writers of its keys wait.
const STEPS_AT_ONCE: usize = 3;

/// What a write has access to, besides its values.
pub struct Writing<'a> {
    /// The database of its keys.
    pub db: usize,
    /// The words of its request.
    pub args: &'a [&'a [u8]],
    /// The write's reply.
    pub out: &'a mut Output,
    /// What the write journals.
    pub effects: &'a mut Effects,
    /// The source of the write's chance.
    pub random: &'a mut Random,
    /// Counts the write's work.
    pub pace: Pace,
}

/// A write that is complete, but has not taken effect.
pub struct Draft {
    values: Vec<Object>,
    out: Output,
    effects: Effects,
    /// What the write's function has returned.
    result: Box<dyn Any>,
}

/// The units of work above which the running command is to be drafted; `None` if it has to end now.
#[inline]
pub(crate) fn threshold(d: &Data<'_>) -> Option<usize> {
    (d.write_units().checked_mul(STEPS_AT_ONCE)).filter(|_| !is_prepared(d))
}

/// Has `change` edit the collection at `place`, which has the type `C`; as a draft if that takes many `units`.
///
/// `None` if a draft has begun: the handler must then return without any effect, and will be called again.
pub fn edit<C: Collection, R: 'static>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (key, place): (Key<'_>, Place),
    units: usize,
    change: impl AsyncFnOnce(&mut C, &mut Writing<'_>) -> R + 'static,
) -> Option<R> {
    if threshold(d).is_some_and(|most| units > most) {
        begin(d, args, &[key.bytes], async |values, w| {
            change(typed(&mut values[0]), w).await
        });
        return None;
    }
    Some(commit(d, &[key.bytes]).unwrap_or_else(|| in_place(d, args, (key, place), change)))
}

/// The collection in a value whose type the handler has checked.
pub(crate) fn typed<C: Collection>(value: &mut Object) -> &mut C {
    C::of_mut(value).expect("the handler has checked the type")
}

/// Has `change` edit the collection at `place` now.
pub(crate) fn in_place<C: Collection, R>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (key, place): (Key<'_>, Place),
    change: impl AsyncFnOnce(&mut C, &mut Writing<'_>) -> R,
) -> R {
    let Keyspace {
        store,
        effects,
        random,
        ..
    } = &mut *d.keyspace;
    let mut writing = Writing {
        db: d.db,
        args,
        out: d.out,
        effects,
        random,
        pace: Pace::endless(),
    };
    writing.effects.dirty += 1;
    store.modify_collection(d.db, key, place, |collection| {
        at_once(change(collection, &mut writing))
    })
}

/// The values of keys that the command has found.
fn values_of<'d>(d: &'d Data<'_>, keys: &[&[u8]]) -> Vec<Option<&'d Object>> {
    keys.iter()
        .map(|key| d.keyspace.store.object(d.db, d.key(key)))
        .collect()
}

/// Begins a draft of `change` on the collections at these keys, which exist and differ. The handler must then return
/// without any effect. When it is called again, it tries to [`commit`].
#[cold]
pub(crate) fn begin<R: 'static>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    keys: &[&[u8]],
    change: impl AsyncFnOnce(&mut [Object], &mut Writing<'_>) -> R + 'static,
) {
    let current = values_of(d, keys);
    let views = Views::new(d.db, keys, &current);
    let mut values: Vec<Object> = current.into_iter().flatten().cloned().collect();
    let (mut out, mut effects) = (d.out.blank(), d.keyspace.effects.draft());
    let mut random = Random::new(d.keyspace.random.seed(), "draft");
    let (db, pace) = (d.db, Pace::of_long_work(d.write_units()));
    let (request, words) = d.keyspace.effects.keep_request(args);
    let task = Box::pin(async move {
        let args: Vec<&[u8]> = words.iter().map(|word| word.of(&request)).collect();
        let mut writing = Writing {
            db,
            args: &args,
            out: &mut out,
            effects: &mut effects,
            random: &mut random,
            pace,
        };
        let result = Box::new(change(&mut values, &mut writing).await);
        Ok(Product::Draft(Box::new(Draft {
            values,
            out,
            effects,
            result,
        })))
    });
    d.keyspace.long.begun = Some(Work::Build(views, task));
}

/// Lets the command's draft take effect, and returns what its function has. `None` if there is none, or if it is of no
/// use: a value has changed, or somebody has begun to read the journal. The keys have been looked up.
#[inline]
pub(crate) fn commit<R: 'static>(d: &mut Data<'_>, keys: &[&[u8]]) -> Option<R> {
    let result = is_prepared(d).then(|| commit_any(d, keys))??;
    Some(*result.downcast().expect("the same handler has begun it"))
}

fn commit_any(d: &mut Data<'_>, keys: &[&[u8]]) -> Option<Box<dyn Any>> {
    let is_of_use = matches!(&d.keyspace.long.prepared, Some((views, Ok(Product::Draft(draft))))
        if views.show(&values_of(d, keys))
            && draft.out.resp3 == d.out.resp3
            && d.keyspace.effects.can_adopt(&draft.effects));
    let (_, Ok(Product::Draft(draft))) = d.keyspace.long.prepared.take_if(|_| is_of_use)? else {
        return None;
    };
    let store = &mut d.keyspace.store;
    for (key, new) in keys.iter().zip(draft.values) {
        let key = store.hasher().key(key);
        let place = store.find(d.db, key).expect("its view shows it");
        store.replace_object(d.db, key, place, new);
        d.keyspace.effects.dirty += 1;
    }
    d.out.append(draft.out);
    d.keyspace.effects.adopt(draft.effects);
    Some(draft.result)
}

impl Draft {
    /// A draft for a write that has [worked out](super::restart) what to do, and leaves the doing to its handler.
    pub(super) fn of_plan(plan: impl Any, out: Output) -> Draft {
        Draft {
            values: Vec::new(),
            out,
            effects: Effects::default(),
            result: Box::new(plan),
        }
    }

    /// Undoes [`Draft::of_plan`].
    pub(super) fn into_plan<R: Any>(self) -> (R, Output) {
        let plan = self.result.downcast();
        (*plan.expect("the same handler has begun it"), self.out)
    }

    /// The draft's clones of the values, if it is not to take effect.
    pub(crate) fn into_values(self) -> Vec<Object> {
        self.values
    }
}
