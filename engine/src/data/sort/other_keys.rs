//! SORT with a BY or GET that names other keys.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;

use super::{
    Items, NOT_A_NUMBER, Options, Pattern, collect_items, enlarge_sorted_set, is_sortable,
    sort_items, store,
};
use crate::data::context::{Data, Text};
use crate::data::error::{CommandError, Outcome};
use crate::data::limits::list_limits;
use crate::data::long;
use crate::data::lookups::Lookups;
use crate::data::pace::{LOOKUP, Pace, at_once};
use crate::resp::Output;
use crate::store::{KeyPattern, Object, ValueRef};
use crate::value::list::List;

/// Calls `emit` with the value that a pattern refers to for an element.
fn look_up<R>(
    d: &mut Data<'_>,
    pattern: Pattern<'_>,
    element: &[u8],
    emit: impl FnOnce(&mut Data<'_>, Option<&[u8]>) -> R,
) -> R {
    let (before, after, field) = match pattern {
        Pattern::Element => return emit(d, Some(element)),
        Pattern::Nothing => return emit(d, None),
        Pattern::Key {
            before,
            after,
            field,
        } => (before, after, field),
    };
    let name: smallvec::SmallVec<[u8; 128]> = [before, element, after]
        .into_iter()
        .flatten()
        .copied()
        .collect();
    let key = d.key(&name);
    let Some(place) = d.look(key) else {
        return emit(d, None);
    };
    let value: Option<smallvec::SmallVec<[u8; 128]>> = match (d.value(place), field) {
        (ValueRef::Object(Object::Hash(hash)), Some(field)) => hash
            .at(d.due_before())
            .get(field)
            .map(|value| value.text().iter().copied().collect()),
        (_, Some(_)) => None,
        (value, None) => Text::of(value).map(|text| text.iter().copied().collect()),
    };
    emit(d, value.as_deref())
}

/// Looks up what each element is sorted by.
fn look_up_weights(d: &mut Data<'_>, items: &mut Items, alpha: bool, by: Pattern<'_>) -> Outcome {
    let mut all = true;
    for i in 0..items.list.len() {
        let element: smallvec::SmallVec<[u8; 64]> = items.text(&items.list[i]).into();
        look_up(d, by, &element, |_, value| {
            all &= value.is_none_or(|weight| items.weigh(i, weight, alpha));
        });
    }
    all.then_some(()).ok_or(NOT_A_NUMBER)
}

/// Sorts, and replies or stores the result.
pub(super) fn sort(d: &mut Data<'_>, args: &[&[u8]], mut o: Options<'_>) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.look(key);
    enlarge_sorted_set(d, args[1]);
    let value = match found.map(|place| d.value(place)) {
        None => None,
        Some(ValueRef::Object(object)) if is_sortable(object) => Some(object),
        Some(_) => return Err(CommandError::WRONG_TYPE),
    };
    let len = value.map_or(0, Object::len);
    let needed = if o.keeps_order() {
        o.range(len).len()
    } else {
        len
    };
    if o.store.is_none() && needed * LOOKUP > d.read_units() {
        return reply_in_steps(d, args[1], &o);
    }
    let pace = &mut Pace::endless();
    let (mut items, sorted) = at_once(collect_items(value, &mut o, d.scripted, pace));
    let mut range = 0..items.list.len();
    if sorted {
        let by = (o.by.map(Pattern::parse)).filter(|by| matches!(by, Pattern::Key { .. }));
        if let Some(by) = by {
            look_up_weights(d, &mut items, o.alpha, by)?;
        }
        range = at_once(sort_items(&mut items, &o, by.is_some(), pace))?;
    }
    let results = (items.list[range].iter())
        .flat_map(|item| o.gets.iter().map(|get| (*get, items.text(item))));
    let Some(at) = o.store else {
        d.out.array(results.clone().count());
        for (get, element) in results {
            look_up(d, get, element, |d, value| match value {
                Some(value) => d.out.bulk(value),
                None => d.out.null(),
            });
        }
        return Ok(());
    };
    let (limits, mut list) = (list_limits(d.config), List::new());
    for (get, element) in results {
        look_up(d, get, element, |_, value| {
            list.append(value.unwrap_or_default(), &limits);
        });
    }
    store(d, args[at], list);
    Ok(())
}

/// A [`Pattern`] of a SORT in steps.
#[derive(Clone, Copy)]
enum Kept {
    Element,
    Nothing,
    /// An index for its [`Lookups`].
    Key(usize),
}

impl Pattern<'_> {
    /// The same without a reference to the request: the pattern of a key is added to `keys`.
    fn keep(self, keys: &mut Vec<KeyPattern>) -> Kept {
        match self {
            Pattern::Element => Kept::Element,
            Pattern::Nothing => Kept::Nothing,
            Pattern::Key {
                before,
                after,
                field,
            } => {
                keys.push(KeyPattern {
                    before: before.into(),
                    after: after.into(),
                    field: field.map(Into::into),
                });
                Kept::Key(keys.len() - 1)
            }
        }
    }
}

/// Like [`sort`], in steps and without STORE.
fn reply_in_steps(d: &mut Data<'_>, key: &[u8], o: &Options<'_>) -> Outcome {
    let mut patterns = Vec::new();
    let by = o.by.map(|by| Pattern::parse(by).keep(&mut patterns));
    let gets: Vec<Kept> = o.gets.iter().map(|get| get.keep(&mut patterns)).collect();
    let mut o = Options {
        by: o.keeps_order().then_some(b"nosort"),
        gets: Vec::new(),
        ..*o
    };
    let (mut views, lookups) = (long::view(d, key), Lookups::begin(d, patterns));
    views.lookups = Some(Rc::clone(&lookups));
    long::begin_reply(d, views, async move |values, out, pace| {
        let (mut items, sorted) = collect_items(values[0], &mut o, false, pace).await;
        let range = match by {
            Some(Kept::Key(by)) => {
                ask_for_weights(&mut items, o.alpha, (&lookups, by), pace).await?;
                sort_items(&mut items, &o, true, pace).await?
            }
            _ if sorted => sort_items(&mut items, &o, false, pace).await?,
            _ => 0..items.list.len(),
        };
        ask_for_results(&items, range, (&lookups, &gets), out, pace).await;
        lookups.end(pace).await;
        Ok(())
    })
}

async fn ask_for_weights(
    items: &mut Items,
    alpha: bool,
    (lookups, by): (&Lookups, usize),
    pace: &mut Pace,
) -> Outcome {
    let (len, batch) = (items.list.len(), Lookups::batch(pace, 1));
    for start in (0..len).step_by(batch) {
        let indexes = start..len.min(start + batch);
        (items.list[indexes.clone()].iter()).for_each(|item| lookups.ask(by, items.text(item)));
        for index in indexes {
            if let Some(weight) = lookups.next(pace).await {
                (items.weigh(index, &weight, alpha).then_some(())).ok_or(NOT_A_NUMBER)?;
                pace.spend_on(3, &weight).await;
            }
        }
    }
    Ok(())
}

async fn ask_for_results(
    items: &Items,
    range: Range<usize>,
    (lookups, gets): (&Lookups, &[Kept]),
    out: &mut Output,
    pace: &mut Pace,
) {
    out.array(range.len() * gets.len());
    for batch in items.list[range].chunks(Lookups::batch(pace, gets.len())) {
        let results =
            (batch.iter()).flat_map(|item| gets.iter().map(|get| (*get, items.text(item))));
        for (get, element) in results.clone() {
            if let Kept::Key(pattern) = get {
                lookups.ask(pattern, element);
            }
        }
        for (get, element) in results {
            let found;
            let text = match get {
                Kept::Element => Some(element),
                Kept::Nothing => None,
                Kept::Key(_) => {
                    found = lookups.next(pace).await;
                    found.as_deref()
                }
            };
            match text {
                Some(text) => out.bulk(text),
                None => out.null(),
            }
            pace.spend_on(4, text.unwrap_or_default()).await;
        }
    }
}
