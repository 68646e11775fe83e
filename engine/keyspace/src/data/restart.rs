//! [Long commands](super::long) whose work cannot be told from the size of their values, such as a query.
//!
//! Their handler tries one step on the request and the values as they are. If that is not enough, it drops what it has
//! done, and the work begins again here, on a copy of the request and on views. It has no effect on the values.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::context::Data;
use super::draft::Draft;
use super::error::{CommandError, Outcome};
use super::long::{Product, Values, Views, Work};
use super::pace::Pace;
use crate::resp::Output;
use crate::store::Object;

/// The values of keys, without the side effects of a lookup; `None` for a key without an [`Object`].
fn objects<'d>(d: &'d Data<'_>, keys: &[&[u8]]) -> Vec<Option<&'d Object>> {
    let store = &d.keyspace.store;
    let object = |key: &&[u8]| {
        let (_, entry) = store.find_entry(d.db, d.key(key))?;
        (store.object(d.db, d.key(key))).filter(|_| !d.is_due(entry.deadline()))
    };
    keys.iter().map(object).collect()
}

/// The views of the keys, and a task that has `work` run on them with an output of its own.
fn task<R, W>(
    d: &mut Data<'_>,
    (args, keys): (&[&[u8]], &[&[u8]]),
    units: usize,
    work: W,
) -> (
    Views,
    impl Future<Output = Result<(R, Output), CommandError>> + use<R, W>,
)
where
    W: AsyncFnOnce(&[&[u8]], &Values<'_>, &mut Output, Pace) -> Result<R, CommandError>,
{
    let current = objects(d, keys);
    let views = Views::new(d.db, keys, &current);
    let own: Vec<Option<Object>> = current.into_iter().map(Option::<&_>::cloned).collect();
    let (mut out, (request, words)) = (d.out.blank(), d.keyspace.effects.keep_request(args));
    d.keyspace.long.request = Some((request.clone(), words.clone()));
    let task = async move {
        let args: Vec<&[u8]> = words.iter().map(|word| word.of(&request)).collect();
        let values: Vec<_> = own.iter().map(Option::as_ref).collect();
        let result = work(&args, &values, &mut out, Pace::of_long_work(units)).await?;
        Ok((result, out))
    };
    (views, task)
}

/// Has `write` reply from the request and the values of `keys`, in steps. The keys have been looked up.
pub fn reply(
    d: &mut Data<'_>,
    args: &[&[u8]],
    keys: &[&[u8]],
    write: impl AsyncFnOnce(&[&[u8]], &Values<'_>, &mut Output, Pace) -> Outcome + 'static,
) {
    let (views, task) = task(d, (args, keys), d.read_units(), write);
    let task = Box::pin(async move { Ok(task.await?.1) });
    d.keyspace.long.begun = Some(Work::Reply(views, task));
}

/// Has `plan` work out a write and its reply, in steps. The handler must then return without any effect. It is called
/// again, and asks for what is [`prepared`].
pub fn prepare<R: 'static>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    keys: &[&[u8]],
    plan: impl AsyncFnOnce(&[&[u8]], &Values<'_>, &mut Output, Pace) -> Result<R, CommandError>
    + 'static,
) {
    // A compressed value is loaded anew for each command, so its view would never be current.
    (keys.iter()).for_each(|key| d.keyspace.store.expand_key(d.db, key));
    let (views, task) = task(d, (args, keys), d.write_units(), plan);
    let task = Box::pin(async move {
        let (result, out) = task.await?;
        Ok(Product::Draft(Box::new(Draft::of_plan(result, out))))
    });
    d.keyspace.long.begun = Some(Work::Build(views, task));
}

/// The result of [`prepare`], whose reply is written now. `None` if there is none, or if a value has changed since.
pub fn prepared<R: 'static>(d: &mut Data<'_>, keys: &[&[u8]]) -> Option<Result<R, CommandError>> {
    let (views, _) = d.keyspace.long.prepared.as_ref()?;
    let is_current = views.show(&objects(d, keys));
    let (views, result) = d.keyspace.long.prepared.take_if(|_| is_current)?;
    views.release(&mut d.keyspace.store);
    let (result, out) = match result {
        Ok(Product::Draft(draft)) => draft.into_plan(),
        Ok(Product::Value(_)) => unreachable!("the same handler has begun it"),
        Err(error) => return Some(Err(error)),
    };
    (out.resp3 == d.out.resp3).then(|| {
        d.out.append(out);
        Ok(result)
    })
}
