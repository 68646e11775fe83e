//! SORT and SORT_RO: the elements of a list, set or sorted set, in order of their own or of other keys.
//!
//! The elements are copied to one buffer, with what they are sorted by. So looking up other keys (BY, GET) cannot
//! conflict with a borrowed collection, and sorting moves only small items.
//!
//! A large collection is sorted [in steps](super::long).

mod other_keys;

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Range;

use super::collection;
use super::collection::{edit, of};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::keys::{ParsedKeys, option_positions};
use super::limits::{list_limits, zset_limits};
use super::member_expiry::{delete_all_expired, has_due, visible};
use super::pace::Pace;
use super::string::integer;
use super::{list, long};
use crate::config::NotifyEvents;
use crate::store::Object;
use crate::value::list::{End, List};
use crate::value::number::parse_f64_bound;
use crate::value::slot::{pattern_slot, slot_of};
use crate::value::zset::ZSet;

/// The part of a pattern that C's string functions see: up to the first NUL byte.
fn c_str(bytes: &[u8]) -> &[u8] {
    &bytes[..memchr::memchr(0, bytes).unwrap_or(bytes.len())]
}

/// A pattern of BY or GET.
#[derive(Clone, Copy, Debug)]
enum Pattern<'a> {
    /// `#`: the element itself.
    Element,
    /// Without `*` there is nothing to look up.
    Nothing,
    /// The name of a key, `*` being replaced by the element; with `->`, a field of the hash there.
    Key {
        before: &'a [u8],
        after: &'a [u8],
        field: Option<&'a [u8]>,
    },
}

impl<'a> Pattern<'a> {
    fn parse(pattern: &'a [u8]) -> Pattern<'a> {
        if c_str(pattern) == b"#" {
            return Pattern::Element;
        }
        let Some(star) = memchr::memchr(b'*', c_str(pattern)) else {
            return Pattern::Nothing;
        };
        let (before, after) = (&pattern[..star], &pattern[star + 1..]);
        let seen = c_str(after);
        let arrow = memchr::memmem::find(seen, b"->").filter(|arrow| seen.len() > arrow + 2);
        Pattern::Key {
            before,
            after: &after[..arrow.unwrap_or(after.len())],
            field: arrow.map(|arrow| &after[arrow + 2..]),
        }
    }
}

/// The options of SORT.
struct Options<'a> {
    descending: bool,
    alpha: bool,
    limit: (i64, i64),
    by: Option<&'a [u8]>,
    gets: Vec<Pattern<'a>>,
    /// The index of the STORE option's key among the arguments.
    store: Option<usize>,
    /// Members of a set that expire before this time are left out.
    due_before: u64,
}

impl<'a> Options<'a> {
    /// Parses a whole command.
    fn parse(
        words: &[&'a [u8]],
        read_only: bool,
        cluster: bool,
        reads_all_keys: bool,
    ) -> Result<Options<'a>, CommandError> {
        let mut o = Options {
            descending: false,
            alpha: false,
            limit: (0, -1),
            by: None,
            gets: Vec::new(),
            store: None,
            due_before: 0,
        };
        let mut args = &words[2..];
        while let [word, rest @ ..] = args {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            args = match rest {
                _ if is(b"asc") => {
                    o.descending = false;
                    rest
                }
                _ if is(b"desc") => {
                    o.descending = true;
                    rest
                }
                _ if is(b"alpha") => {
                    o.alpha = true;
                    rest
                }
                [start, count, rest @ ..] if is(b"limit") => {
                    o.limit = (integer(start)?, integer(count)?);
                    rest
                }
                [_, rest @ ..] if is(b"store") && !read_only => {
                    o.store = Some(words.len() - rest.len() - 1);
                    rest
                }
                [pattern, rest @ ..] if is(b"by") => {
                    if cluster && c_str(pattern).contains(&b'*') && !same_slot(pattern, words[1]) {
                        return Err(CommandError::fixed(
                            "ERR BY option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.",
                        ));
                    }
                    if !reads_all_keys && c_str(pattern).contains(&b'*') {
                        return Err(CommandError::fixed(
                            "ERR BY option of SORT denied due to insufficient ACL permissions.",
                        ));
                    }
                    o.by = Some(pattern);
                    rest
                }
                [pattern, rest @ ..] if is(b"get") => {
                    if cluster && **pattern != *b"#" && !same_slot(pattern, words[1]) {
                        return Err(CommandError::fixed(
                            "ERR GET option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.",
                        ));
                    }
                    if !reads_all_keys {
                        return Err(CommandError::fixed(
                            "ERR GET option of SORT denied due to insufficient ACL permissions.",
                        ));
                    }
                    o.gets.push(Pattern::parse(pattern));
                    rest
                }
                _ => return Err(CommandError::SYNTAX),
            };
        }
        Ok(o)
    }

    /// Whether the elements keep their order: the pattern of BY has no `*`.
    fn keeps_order(&self) -> bool {
        self.by.is_some_and(|by| !c_str(by).contains(&b'*'))
    }

    /// These options without a reference to the request, if they name no other keys.
    fn without_other_keys(&self) -> Option<Options<'static>> {
        let own = |get: &Pattern<'_>| match get {
            Pattern::Element => Some(Pattern::Element),
            Pattern::Nothing => Some(Pattern::Nothing),
            Pattern::Key { .. } => None,
        };
        let by = match self.by {
            None => None,
            Some(_) if self.keeps_order() => Some(b"nosort" as &[u8]),
            Some(_) => return None,
        };
        Some(Options {
            descending: self.descending,
            alpha: self.alpha,
            limit: self.limit,
            by,
            gets: self.gets.iter().map(own).collect::<Option<_>>()?,
            store: self.store,
            due_before: self.due_before,
        })
    }

    /// The positions that LIMIT selects from `len` elements.
    fn range(&self, len: usize) -> Range<usize> {
        let (start, count) = self.limit;
        let start = usize::try_from(start.max(0)).unwrap_or(len).min(len);
        let count = usize::try_from(count).unwrap_or(len).min(len);
        start..(start + count).min(len)
    }
}

/// Whether all keys that a pattern can form are in the slot of `key`.
fn same_slot(pattern: &[u8], key: &[u8]) -> bool {
    pattern_slot(pattern) == Some(slot_of(key))
}

/// An element, and what it is sorted by.
struct Item {
    /// The element's text in the buffer.
    text: Range<usize>,
    /// The [`rank_of`] the number that it is sorted by; with ALPHA, [`TEXT`] if it has a text for that.
    rank: i64,
    /// That text.
    by: Range<usize>,
}

const TEXT: i64 = 1;

/// An integer that orders as a number does which is not NaN. Both zeros are 0.
fn rank_of(number: f64) -> i64 {
    let magnitude = number.abs().to_bits() as i64;
    if number < 0.0 { -magnitude } else { magnitude }
}

/// The elements to sort.
#[derive(Default)]
struct Items {
    buffer: Vec<u8>,
    list: Vec<Item>,
}

impl Items {
    fn push(&mut self, text: &[u8]) {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(text);
        // Even an empty text takes a byte, so that no two begin at the same place.
        self.buffer.extend(text.is_empty().then_some(0));
        self.list.push(Item {
            text: start..start + text.len(),
            rank: 0,
            by: 0..0,
        });
    }

    /// Notes what the item at an index is sorted by; false if that is no number, as it has to be without `alpha`.
    fn weigh(&mut self, index: usize, weight: &[u8], alpha: bool) -> bool {
        let item = &mut self.list[index];
        if alpha {
            (item.by, item.rank) = (self.buffer.len()..self.buffer.len() + weight.len(), TEXT);
            self.buffer.extend_from_slice(weight);
            return true;
        }
        parse_f64_bound(weight)
            .map(|score| item.rank = rank_of(score))
            .is_some()
    }

    fn text(&self, item: &Item) -> &[u8] {
        &self.buffer[item.text.clone()]
    }
}

const NOT_A_NUMBER: CommandError =
    CommandError::fixed("ERR One or more scores can't be converted into double");

fn is_sortable(value: &Object) -> bool {
    matches!(value, Object::List(_) | Object::Set(_) | Object::ZSet(_))
}

/// Redis converts a small sorted set to a skiplist when it sorts it.
fn enlarge_sorted_set(d: &mut Data<'_>, key: &[u8]) {
    let key = d.first_key(key);
    let is_small = |place| of::<ZSet>(d.value(place)).is_ok_and(|set| set.as_pack().is_some());
    let found = d
        .keyspace
        .store
        .find(d.db, key)
        .filter(|place| is_small(*place));
    if found.is_some() {
        let limits = zset_limits(d.config, &d.keyspace.store);
        let enlarge = |set: &mut ZSet| set.make_room(0, usize::MAX, &limits);
        d.quietly(|d| edit(d, key, found, enlarge));
    }
}

/// Copies the elements of a collection, in their own order; returns whether they have to be sorted. If not, only those
/// of the LIMIT range are copied.
async fn collect_items(
    value: Option<&Object>,
    o: &mut Options<'_>,
    scripted: bool,
    pace: &mut Pace,
) -> (Items, bool) {
    let shown = match value {
        Some(Object::Set(set)) if has_due(set, o.due_before) => Some(Object::Set(
            visible(set, o.due_before, pace).await.into_owned(),
        )),
        _ => None,
    };
    let value = shown.as_ref().or(value);
    let (mut items, mut sorted) = (Items::default(), !o.keeps_order());
    if !sorted && matches!(value, Some(Object::Set(_))) && (o.store.is_some() || scripted) {
        // A set has no defined order. Sort it if the result is stored or returned to a script: it must be the same on
        // every replica.
        (sorted, o.alpha, o.by) = (true, true, None);
    }
    let len = value.map_or(0, Object::len);
    let range = if sorted { 0..len } else { o.range(len) };
    let back = !sorted && o.descending;
    pace.announce(range.len()).await;
    items.list.reserve_exact(range.len());
    // To grow the buffer would copy it within one step. A number has up to 20 digits.
    let average = value.map_or(0, Object::content_bytes) / len.max(1);
    items.buffer.reserve_exact(range.len() * (average + 20));
    match value {
        Some(Object::List(list)) => {
            let from = if back { End::Back } else { End::Front };
            list::visit(list, range, from, pace, |element| {
                items.push(&element.text())
            })
            .await;
        }
        Some(Object::Set(set)) => {
            for (at, member) in set.iter().enumerate().take(range.end) {
                let text = member.text();
                if at >= range.start {
                    items.push(&text);
                }
                pace.spend_on(3, &text).await;
            }
        }
        Some(Object::ZSet(set)) => {
            let ranks = if back {
                len - range.end..len - range.start
            } else {
                range
            };
            for (member, _) in set.slice(ranks, back) {
                let text = member.text();
                items.push(&text);
                pace.spend_on(3, &text).await;
            }
        }
        _ => {}
    }
    (items, sorted)
}

/// Takes each element itself for the number that it is sorted by.
async fn parse_weights(items: &mut Items, pace: &mut Pace) -> Outcome {
    for item in &mut items.list {
        let text = &items.buffer[item.text.clone()];
        item.rank = rank_of(parse_f64_bound(text).ok_or(NOT_A_NUMBER)?);
        pace.spend_on(3, text).await;
    }
    Ok(())
}

/// Sorts the items as far as LIMIT needs them, and returns its range. Without `by_pattern` they are their own weights.
async fn sort_items(
    items: &mut Items,
    o: &Options<'_>,
    by_pattern: bool,
    pace: &mut Pace,
) -> Result<Range<usize>, CommandError> {
    if !by_pattern && !o.alpha {
        parse_weights(items, pace).await?;
    }
    let directed = |order: Ordering| if o.descending { order.reverse() } else { order };
    // As in Redis, whole texts are compared if the result is stored, else only up to the first NUL byte.
    let stored = o.store.is_some();
    let text = |range: &Range<usize>| &items.buffer[range.clone()];
    for item in items.list.iter_mut().filter(|_| o.alpha) {
        if !by_pattern {
            (item.by, item.rank) = (item.text.clone(), TEXT);
        }
        if !stored {
            item.by.end = item.by.start + c_str(text(&item.by)).len();
        }
        pace.spend_on(1, text(&item.by)).await;
    }
    let by_texts = |a: &Item, b: &Item| {
        let order = match o.alpha {
            true => text(&a.by).cmp(text(&b.by)),
            false => text(&a.text).cmp(text(&b.text)),
        };
        // Equal items keep their order, which is that of their texts in the buffer.
        directed(order).then_with(|| a.text.start.cmp(&b.text.start))
    };
    // (Behind a pointer, so that the rest is small enough to be inlined.)
    let by_texts: &dyn Fn(&Item, &Item) -> Ordering = &by_texts;
    let is_descending = o.descending;
    let compare = move |a: &Item, b: &Item| match (a.rank == b.rank, is_descending) {
        (true, _) => by_texts(a, b),
        (false, false) => a.rank.cmp(&b.rank),
        (false, true) => b.rank.cmp(&a.rank),
    };
    let range = o.range(items.list.len());
    pace.sort(&mut items.list, range.clone(), compare).await;
    Ok(range)
}

/// The elements of a collection, and the range of them that is the result, if no other keys are looked up.
async fn own_items(
    value: Option<&Object>,
    o: &mut Options<'_>,
    scripted: bool,
    pace: &mut Pace,
) -> Result<(Items, Range<usize>), CommandError> {
    let (mut items, sorted) = collect_items(value, o, scripted, pace).await;
    let range = match sorted {
        true => sort_items(&mut items, o, false, pace).await?,
        false => 0..items.list.len(),
    };
    Ok((items, range))
}

fn execute(d: &mut Data<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    let reads_all_keys = d.key_rights(args).reads_all();
    let mut o = Options::parse(args, read_only, d.config.cluster_enabled, reads_all_keys)?;
    if o.gets.is_empty() {
        o.gets.push(Pattern::Element);
    }
    o.due_before = d.due_before();
    if o.store.is_some() {
        delete_all_expired(d, &args[1..2]);
    }
    match (o.without_other_keys(), o.store) {
        (None, _) => other_keys::sort(d, args, o),
        (Some(o), None) => reply_own(d, args[1], o),
        (Some(o), Some(at)) => store_own(d, args[1], o, args[at]),
    }
}

fn reply_own(d: &mut Data<'_>, key: &[u8], mut o: Options<'static>) -> Outcome {
    long::look_up(d, &[key], is_sortable)?;
    enlarge_sorted_set(d, key);
    let (scripted, mut allowance) = (d.scripted, d.allowance_to_reply());
    long::reply(d, &[key], async move |values, out, pace| {
        let (items, range) = own_items(values[0], &mut o, scripted, pace).await?;
        out.array(range.len() * o.gets.len());
        for item in &items.list[range] {
            for (at, get) in o.gets.iter().enumerate() {
                // The first GET only shows what is stored.
                let start = (at > 0).then(|| out.position());
                match get {
                    Pattern::Element => out.bulk(items.text(item)),
                    _ => out.null(),
                }
                allowance.grow_by(start.map_or(0, |start| (out.position() - start) as usize))?;
                pace.spend_on(8, items.text(item)).await;
            }
        }
        Ok(())
    })
}

fn store_own(d: &mut Data<'_>, key: &[u8], mut o: Options<'static>, destination: &[u8]) -> Outcome {
    let (limits, mut allowance) = (list_limits(d.config), d.allowance_to_store());
    let built = long::build(d, &[key], is_sortable, async move |values, pace| {
        let (items, range) = own_items(values[0], &mut o, false, pace).await?;
        let mut list = List::new();
        for item in &items.list[range] {
            for get in &o.gets {
                let is_element = matches!(get, Pattern::Element);
                let text = if is_element { items.text(item) } else { &[] };
                list.append(text, &limits);
                allowance.grow_to(list.memory_bytes())?;
                pace.spend_on(6, text).await;
            }
        }
        Ok(list)
    });
    let Some(built) = built.transpose() else {
        return Ok(());
    };
    enlarge_sorted_set(d, key);
    store(d, destination, built?);
    Ok(())
}

fn store(d: &mut Data<'_>, key: &[u8], mut list: List) {
    list.settle(&list_limits(d.config));
    let key = d.key(key);
    let len = list.len();
    if len > 0 {
        collection::put(d, key, list);
        d.count_as(len);
        d.notify(NotifyEvents::LIST, "sortstore", key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(len as i64);
}

/// The keys among the arguments. (Keys that BY and GET look up are not among them.)
fn named_keys(args: &[&[u8]], read_only: bool) -> Option<ParsedKeys> {
    let destination = match Options::parse(args, read_only, false, true) {
        Ok(options) => options.store,
        Err(_) if read_only => None,
        Err(_) => option_positions(args, 2, "store", &[("by", 1), ("get", 1), ("limit", 2)])
            .map(|at| at + 1)
            .take_while(|&at| at < args.len())
            .last(),
    };
    let destination = destination.map(|at| (at..at + 1, 2));
    Some([(1..2, 0)].into_iter().chain(destination).collect())
}

/// The key positions of SORT.
pub fn keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    named_keys(args, false)
}

/// The key positions of SORT_RO.
pub fn keys_ro(args: &[&[u8]]) -> Option<ParsedKeys> {
    named_keys(args, true)
}

/// `SORT key [BY pattern] [LIMIT offset count] [GET pattern …] [ASC|DESC] [ALPHA] [STORE destination]`.
/// <https://redis.io/commands/sort/>
pub fn sort(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    execute(d, args, false)
}

/// `SORT_RO key …`: SORT without STORE. <https://redis.io/commands/sort_ro/>
pub fn sort_ro(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    execute(d, args, true)
}
