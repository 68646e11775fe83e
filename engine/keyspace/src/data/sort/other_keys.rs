//! SORT with a BY or GET that names other keys.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;

use super::{
    Items, NOT_A_NUMBER, Options, Pattern, collect_items, enlarge_sorted_set, is_sortable,
    sort_items, store,
};
use crate::data::allowance::Allowance;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::limits::list_limits;
use crate::data::long::{self, Product, Views, Work};
use crate::data::lookups::Lookups;
use crate::data::pace::{LOOKUP, Pace, at_once};
use crate::data::texts::Texts;
use crate::store::{Collection, KeyPattern, Object, ValueRef};
use crate::value::list::{End, List};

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
    let mut name = smallvec::SmallVec::<u8, 128>::from(before);
    name.extend_from_slice_copy(element);
    name.extend_from_slice_copy(after);
    let key = d.key(&name);
    let Some(place) = d.lookup_read(key) else {
        return emit(d, None);
    };
    let value: Option<smallvec::SmallVec<u8, 128>> =
        KeyPattern::read(d.value(place), field, d.due_before());
    emit(d, value.as_deref())
}

/// Looks up what each element is sorted by.
fn look_up_weights(d: &mut Data<'_>, items: &mut Items, alpha: bool, by: Pattern<'_>) -> Outcome {
    let mut all = true;
    let mut allowance = d.allowance_to_reply().beyond(items.buffer.len());
    for i in 0..items.list.len() {
        let element: smallvec::SmallVec<u8, 64> = items.text(&items.list[i]).into();
        look_up(d, by, &element, |_, value| {
            all &= value.is_none_or(|weight| items.weigh(i, weight, alpha));
        });
        allowance.grow_to(items.buffer.len())?;
    }
    all.then_some(()).ok_or(NOT_A_NUMBER)
}

/// Sorts, and replies or stores the result.
pub(super) fn sort(d: &mut Data<'_>, args: &[&[u8]], mut o: Options<'_>) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    enlarge_sorted_set(d, args[1]);
    let value = match found.map(|place| d.value(place)) {
        None => None,
        Some(ValueRef::Object(object)) if is_sortable(object) => Some(object),
        Some(_) => return Err(CommandError::WRONG_TYPE),
    };
    let len = value.map_or(0, Object::len);
    let is_set = matches!(value, Some(Object::Set(_)));
    let needed = if o.keeps_order() && !is_set {
        o.range(len).len()
    } else {
        len
    };
    // Members with equal weights keep the set's own order, which is another on each server.
    let is_repeatable = !(is_set && o.alpha && o.by.is_some() && !o.keeps_order());
    match (o.store, &d.keyspace.long.prepared) {
        (None, _) if needed * LOOKUP > d.read_units() => return reply_in_steps(d, args[1], &o),
        (Some(_), None) if needed * LOOKUP > d.write_units() => {
            prepare(d, args[1], &o);
            return Ok(());
        }
        (Some(at), Some((views, _))) if are_current(d, views, value) => {
            let product = d.keyspace.long.prepared.take().map(|(_, result)| result);
            let list = product.transpose()?.and_then(Product::into_collection);
            store_result(d, args[at], list.expect("a list"), is_repeatable);
            return Ok(());
        }
        _ => {}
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
        let (start, mut allowance) = (d.out.position(), d.allowance_to_reply());
        d.out.array(results.clone().count());
        for (get, element) in results {
            look_up(d, get, element, |d, value| match value {
                Some(value) => d.out.bulk(value),
                None => d.out.null(),
            });
            allowance.grow_to((d.out.position() - start) as usize)?;
        }
        return Ok(());
    };
    let (limits, mut list) = (list_limits(d.config), List::new());
    let mut allowance = d.allowance_to_store();
    for (get, element) in results {
        look_up(d, get, element, |_, value| {
            list.append(value.unwrap_or_default(), &limits);
        });
        allowance.grow_to(list.memory_bytes())?;
    }
    store_result(d, args[at], list, is_repeatable);
    Ok(())
}

/// Whether a SORT would find what the one that was prepared from these views has.
fn are_current(d: &Data<'_>, views: &Views, value: Option<&Object>) -> bool {
    views.show(&[value]) && (views.lookups.as_ref()).is_some_and(|others| others.are_current(d))
}

/// Most elements in one journalled RPUSH.
const PUSHED: usize = 1024;

/// Stores the result. Unless the command gives the same one everywhere, its elements are journalled instead.
fn store_result(d: &mut Data<'_>, key: &[u8], list: List, is_repeatable: bool) {
    let effects = &mut d.keyspace.effects;
    if !is_repeatable && !list.is_empty() && effects.are_read() {
        effects.instead(d.db, &[b"DEL", key]);
        for start in (0..list.len()).step_by(PUSHED) {
            let mut elements = Texts::default();
            list.visit(start, PUSHED, End::Front, |element| {
                elements.push(element);
                true
            });
            let words: Vec<&[u8]> = [b"RPUSH", key].into_iter().chain(elements.iter()).collect();
            effects.instead(d.db, &words);
        }
        crate::data::bless::journal_again(d, key);
    }
    store(d, key, list);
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
    /// This pattern without a reference to the request: the pattern of a key is added to `keys`.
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

/// A SORT in steps.
struct LongSort {
    /// Without patterns.
    options: Options<'static>,
    by: Option<Kept>,
    gets: Vec<Kept>,
    scripted: bool,
    lookups: Rc<Lookups>,
    /// For the texts that the elements are sorted by.
    allowance: Allowance,
}

impl LongSort {
    fn begin(d: &mut Data<'_>, key: &[u8], o: &Options<'_>) -> (Views, LongSort) {
        let mut patterns = Vec::new();
        let sort = LongSort {
            options: Options {
                by: o.keeps_order().then_some(b"nosort"),
                gets: Vec::new(),
                ..*o
            },
            by: o.by.map(|by| Pattern::parse(by).keep(&mut patterns)),
            gets: o.gets.iter().map(|get| get.keep(&mut patterns)).collect(),
            scripted: d.scripted,
            lookups: Lookups::begin(d, patterns),
            allowance: d.allowance_to_reply(),
        };
        let mut views = long::view(d, key);
        views.lookups = Some(Rc::clone(&sort.lookups));
        (views, sort)
    }

    /// The elements of a collection, and the range of them that is the result.
    async fn items(
        &mut self,
        value: Option<&Object>,
        pace: &mut Pace,
    ) -> Result<(Items, Range<usize>), CommandError> {
        let o = &mut self.options;
        let (mut items, sorted) = collect_items(value, o, self.scripted, pace).await;
        let range = match self.by {
            Some(Kept::Key(by)) => {
                ask_for_weights(
                    &mut items,
                    o.alpha,
                    (&self.lookups, by),
                    &mut self.allowance,
                    pace,
                )
                .await?;
                sort_items(&mut items, o, true, pace).await?
            }
            _ if sorted => sort_items(&mut items, o, false, pace).await?,
            _ => 0..items.list.len(),
        };
        Ok((items, range))
    }
}

/// Like [`sort`], in steps and without STORE.
fn reply_in_steps(d: &mut Data<'_>, key: &[u8], o: &Options<'_>) -> Outcome {
    let (views, mut sort) = LongSort::begin(d, key, o);
    let mut allowance = d.allowance_to_reply();
    long::begin_reply(d, views, async move |values, out, pace| {
        let outcome = match sort.items(values[0], pace).await {
            Ok((items, range)) => {
                out.array(range.len() * sort.gets.len());
                let reply = |text: Option<&[u8]>| {
                    match text {
                        Some(text) => out.bulk(text),
                        None => out.null(),
                    }
                    allowance.grow_to(out.position() as usize)
                };
                ask_for_results(&items, range, &sort, pace, reply).await
            }
            Err(error) => Err(error),
        };
        sort.lookups.end(pace).await;
        outcome
    })
}

/// Begins to prepare the list that [`sort`] stores.
fn prepare(d: &mut Data<'_>, key: &[u8], o: &Options<'_>) {
    let (views, mut sort) = LongSort::begin(d, key, o);
    let value = d.keyspace.store.object(d.db, d.key(key)).cloned();
    let (limits, mut pace) = (list_limits(d.config), Pace::new(d.write_units()));
    let mut allowance = d.allowance_to_store();
    let task = Box::pin(async move {
        let (items, range) = sort.items(value.as_ref(), &mut pace).await?;
        let mut list = List::new();
        let append = |text: Option<&[u8]>| {
            list.append(text.unwrap_or_default(), &limits);
            allowance.grow_to(list.memory_bytes())
        };
        ask_for_results(&items, range, &sort, &mut pace, append).await?;
        Ok(list.into_object().into())
    });
    d.uncount_hits(1);
    d.keyspace.long.begun = Some(Work::Build(views, task));
}

async fn ask_for_weights(
    items: &mut Items,
    alpha: bool,
    (lookups, by): (&Lookups, usize),
    allowance: &mut Allowance,
    pace: &mut Pace,
) -> Outcome {
    let own_bytes = items.buffer.len();
    let (len, batch) = (items.list.len(), Lookups::batch(pace, 1));
    for start in (0..len).step_by(batch) {
        let indexes = start..len.min(start + batch);
        (items.list[indexes.clone()].iter()).for_each(|item| lookups.ask(by, items.text(item)));
        for index in indexes {
            if let Some(weight) = lookups.next(pace).await {
                (items.weigh(index, &weight, alpha).then_some(())).ok_or(NOT_A_NUMBER)?;
                allowance.grow_to(items.buffer.len() - own_bytes)?;
                pace.spend_on(3, &weight).await;
            }
        }
    }
    Ok(())
}

async fn ask_for_results(
    items: &Items,
    range: Range<usize>,
    LongSort { lookups, gets, .. }: &LongSort,
    pace: &mut Pace,
    mut emit: impl FnMut(Option<&[u8]>) -> Outcome,
) -> Outcome {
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
            emit(text)?;
            pace.spend_on(6, text.unwrap_or_default()).await;
        }
    }
    Ok(())
}
