//! Commands on one set. For several sets see [`super::set_algebra`].

use super::keyspace::deletion;
use alloc::vec::Vec;

use super::collection;
use super::collection::{Reading, find, read};
use super::context::Data;
use super::draft::{self, Writing};
use super::draw::{self, Draw};
use super::error::{CommandError, Outcome};
use super::expiring::{Expiring, MAX_UNNAMED, delete_expired, delete_expired_unnamed};
use super::long;
use super::member_expiry::{delete_all_expired, find_to_add, has_due, visible};
use super::pace::{BYTES_PER_UNIT, LOOKUP, Pace, at_once};
use super::scan::scan_collection;
use super::texts::Texts;
use crate::config::{DataConfig, NotifyEvents};
use crate::resp::Output;
use crate::store::{Key, Place, Store};
use crate::value::hashtable::fetch;
use crate::value::listpack::Entry;
use crate::value::number::parse_i64;
use crate::value::set::{Limits, Set};

/// How many members are looked up at a time, so that their cache misses overlap.
pub(crate) const BATCH: usize = 16;

/// The configured limits of a set's compact encodings.
pub fn limits(config: &DataConfig, store: &Store) -> Limits {
    Limits {
        max_intset: config.set_max_intset_entries as usize,
        max_listpack: config.set_max_listpack_entries as usize,
        max_value: config.set_max_listpack_value as usize,
        hash_key: store.hasher().keys(),
    }
}

#[inline]
pub(crate) fn reply(out: &mut Output, entry: Entry<'_>) {
    match entry {
        Entry::Int(n) => out.bulk_int(n),
        Entry::Str(bytes) => out.bulk(bytes),
    }
}

/// Calls `change` with each member in turn; those of a large set are prefetched in batches.
fn for_each_prefetched(set: &mut Set, members: &[&[u8]], mut change: impl FnMut(&mut Set, &[u8])) {
    if members.len() == 1 {
        return change(set, members[0]);
    }
    for batch in members.chunks(BATCH) {
        fetch(batch.iter().filter_map(|member| set.ahead(member)));
        batch.iter().for_each(|member| change(set, member));
    }
}

/// `SADD key member [member …]`. <https://redis.io/commands/sadd/>
pub fn sadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let members = &args[2..];
    let found = find_to_add(d, key, members)?;
    let (limits, before) = (limits(d.config, &d.keyspace.store), d.due_before());
    let add = |set: &mut Set| {
        let mut added = 0;
        for_each_prefetched(set, members, |set, member| {
            // (Only a replica still has it.)
            if set.is_due(member, before) {
                set.remove(member);
            }
            added += usize::from(set.insert(member, &limits));
        });
        added
    };
    let added = if found.is_some() {
        collection::edit_counted(d, key, found, |set: &mut Set| {
            set.make_room(members.len(), &limits);
            add(set)
        })
    } else {
        let mut set = Set::for_members(members[0], members.len(), &limits);
        let added = add(&mut set);
        collection::put(d, key, set);
        d.count_as(added);
        added
    };
    if added > 0 {
        d.notify(NotifyEvents::SET, "sadd", key.bytes);
    }
    d.out.int(added as i64);
    Ok(())
}

/// The set at a place that [`find`] returned.
fn set_at<'d>(d: &'d Data<'_>, found: Option<Place>) -> Option<&'d Set> {
    collection::of::<Set>(d.value(found?)).ok()
}

/// `SREM key member [member …]`. <https://redis.io/commands/srem/>
pub fn srem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<Set>(d, key)?;
    let Some(place) = found else {
        d.out.int(0);
        return Ok(());
    };
    let removed = collection::edit_counted(d, key, found, |set: &mut Set| {
        let mut removed = 0;
        for_each_prefetched(set, &args[2..], |set, member| {
            removed += usize::from(set.remove(member));
        });
        removed
    });
    if removed > 0 {
        d.notify(NotifyEvents::SET, "srem", key.bytes);
        collection::delete_if_empty::<Set>(d, key, place);
    }
    d.out.int(removed as i64);
    Ok(())
}

/// `SCARD key`. As in Redis, it counts expired members until they are deleted. <https://redis.io/commands/scard/>
pub fn scard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Set>(d, args[1])?;
    out.int(value.map_or(0, Set::len) as i64);
    Ok(())
}

/// Looks up the set for a command that names members; on a primary it first deletes those of them that have expired.
#[inline]
fn read_named<'d>(
    d: &'d mut Data<'_>,
    key: &[u8],
    members: &[&[u8]],
) -> Result<Reading<'d, Set>, CommandError> {
    if d.has_due_fields() {
        let key = d.first_key(key);
        let found = d.lookup_no_stats(key);
        delete_expired::<Set>(d, key, found, members.iter().copied());
    }
    read::<Set>(d, key)
}

/// Whether a set has a member that does not expire before `before`.
#[inline]
fn shows(set: Option<&Set>, member: &[u8], before: u64) -> bool {
    set.is_some_and(|set| set.contains(member) && !set.is_due(member, before))
}

/// `SISMEMBER key member [XX]`. With Valkey's option, the reply is -1 without the key. <https://redis.io/commands/sismember/>
pub fn sismember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let without_key = match args[3..] {
        [] => 0,
        [word] if word.eq_ignore_ascii_case(b"xx") => -1,
        _ => return Err(CommandError::wrong_arity("sismember")),
    };
    let before = d.due_before();
    let Reading { value, out, .. } = read_named(d, args[1], &args[2..3])?;
    out.int(value.map_or(without_key, |_| shows(value, args[2], before).into()));
    Ok(())
}

/// `SMISMEMBER key member [member …]`. <https://redis.io/commands/smismember/>
pub fn smismember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let before = d.due_before();
    let Reading { value, out, .. } = read_named(d, args[1], &args[2..])?;
    out.array(args.len() - 2);
    for batch in args[2..].chunks(BATCH) {
        if let Some(set) = value {
            fetch(batch.iter().filter_map(|member| set.ahead(member)));
        }
        for member in batch {
            out.int(i64::from(shows(value, member, before)));
        }
    }
    Ok(())
}

/// `SMEMBERS key`. <https://redis.io/commands/smembers/>
pub fn smembers(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (units, before) = (d.read_units(), d.due_before());
    let Reading { value, out, .. } = read::<Set>(d, args[1])?;
    let is_long = |set: &Set| long::exceeds(units, set.len(), set.len(), set.memory_bytes());
    if value.is_some_and(|set| is_long(set) || has_due(set, before)) {
        return long::reply_from(d, args[1], async move |set: &Set, out, pace| {
            let set = visible(set, before, pace).await;
            out.set(set.len());
            pace.reply_each(out, set.len(), set.iter(), reply).await;
        });
    }
    out.set(value.map_or(0, Set::len));
    for member in value.into_iter().flatten() {
        reply(out, member);
    }
    Ok(())
}

/// `SMOVE source destination member`. The member keeps its expiry. <https://redis.io/commands/smove/>
pub fn smove(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (source, destination, member) = (d.first_key(args[1]), d.key(args[2]), args[3]);
    let from = d.lookup_write(source);
    let to = d.lookup_write(destination);
    // The lookup of the destination may have deleted an expired key, which invalidates places.
    let from = from.and_then(|_| d.keyspace.store.find(d.db, source));
    let Some(from) = from else {
        d.out.int(0);
        return Ok(());
    };
    let before = d.due_before();
    let time = collection::of::<Set>(d.value(from))?.live_time(member, before);
    if let Some(to) = to {
        collection::of::<Set>(d.value(to))?;
    }
    let Some(time) = time.filter(|_| source.bytes != destination.bytes) else {
        delete_expired::<Set>(d, source, Some(from), core::iter::once(member));
        d.out.int(i64::from(time.is_some()));
        return Ok(());
    };
    delete_expired::<Set>(d, destination, to, core::iter::once(member));
    let from = (d.keyspace.store.find(d.db, source)).expect("only the destination has changed");
    collection::edit(d, source, Some(from), |set: &mut Set| set.remove(member));
    d.notify(NotifyEvents::SET, "srem", source.bytes);
    collection::delete_if_empty::<Set>(d, source, from);
    let to = to.and_then(|_| d.keyspace.store.find(d.db, destination));
    add_one(d, (destination, to), member, time);
    d.out.int(1);
    Ok(())
}

/// Adds a member with this expiry to the set at a key, which is created if absent.
fn add_one(
    d: &mut Data<'_>,
    (key, found): (Key<'_>, Option<Place>),
    member: &[u8],
    time: Option<u64>,
) {
    let limits = limits(d.config, &d.keyspace.store);
    let (mut is_new, mut had_time) = (false, false);
    collection::edit_counted(d, key, found, |set: &mut Set| {
        if found.is_none() {
            *set = Set::for_members(member, 1, &limits);
        }
        (is_new, had_time) = (set.insert(member, &limits), set.time(member).is_some());
        set.set_time(member, time, &limits);
        usize::from(is_new || had_time || time.is_some())
    });
    if is_new {
        d.notify(NotifyEvents::SET, "sadd", key.bytes);
    }
    if had_time || time.is_some() {
        let event = if time.is_some() {
            "sexpire"
        } else {
            "spersist"
        };
        d.notify(NotifyEvents::SET, event, key.bytes);
    }
}

/// Most members in one journalled SREM.
const MAX_SREM_MEMBERS: usize = 1024;

/// `SPOP key [count]`. <https://redis.io/commands/spop/>
pub fn spop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    delete_all_expired(d, &args[1..2]);
    match args.len() {
        2 => pop_one(d, args),
        3 => pop_many(d, args),
        _ => Err(CommandError::SYNTAX),
    }
}

fn pop_one(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<Set>(d, key)?;
    let word = d.keyspace.random.word();
    let mut taken = Texts::default();
    let (Some(place), Some(member)) = (found, set_at(d, found).and_then(|set| set.random(word)))
    else {
        d.out.null();
        return Ok(());
    };
    taken.push(member);
    let member = taken.get(0);
    collection::edit(d, key, found, |set: &mut Set| set.remove(member));
    d.out.bulk(member);
    d.notify(NotifyEvents::SET, "spop", key.bytes);
    d.keyspace
        .effects
        .instead(d.db, &[b"SREM", key.bytes, member]);
    collection::delete_if_empty::<Set>(d, key, place);
    Ok(())
}

fn pop_many(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let count = parse_i64(args[2])
        .and_then(|count| usize::try_from(count).ok())
        .ok_or(CommandError::fixed(
            "ERR value is out of range, must be positive",
        ))?;
    let key = d.first_key(args[1]);
    let found = find::<Set>(d, key)?;
    let Some(place) = found.filter(|_| count > 0) else {
        d.out.set(0);
        return Ok(());
    };
    let (limits, units) = (limits(d.config, &d.keyspace.store), d.pop_units());
    let set = collection::of::<Set>(d.keyspace.store.entry(d.db, place).value())?;
    let (len, out) = (set.len(), &mut *d.out);
    if count >= len {
        out.set(len);
        let is_long = long::exceeds(units, len, len, set.memory_bytes());
        if !is_long {
            set.iter().for_each(|member| reply(out, member));
        }
        let before = is_long.then(|| long::view(d, key.bytes));
        d.notify(NotifyEvents::SET, "spop", key.bytes);
        d.delete(key, place);
        d.count_as(len);
        let verb = deletion(d.config.lazyfree_lazy_server_del);
        d.keyspace.effects.instead(d.db, &[verb, key.bytes]);
        return before.map_or(Ok(()), |before| {
            long::reply_from_view(d, before, async |set: &Set, out, pace| {
                pace.reply_each(out, set.len(), set.iter(), reply).await;
            })
        });
    }
    let units = count * (3 * LOOKUP + set.memory_bytes() / len / BYTES_PER_UNIT);
    let pop =
        async move |set: &mut Set, w: &mut Writing<'_>| pop_some(set, count, &limits, w).await;
    if draft::edit(d, args, (key, place), units, pop).is_some() {
        d.count_as(count);
        d.notify(NotifyEvents::SET, "spop", key.bytes);
    }
    Ok(())
}

/// Calls `emit` with `count` different members, for each of which it counts `units` of work.
async fn choose(
    set: &Set,
    count: usize,
    w: &mut Writing<'_>,
    units: usize,
    mut emit: impl FnMut(Entry<'_>),
) {
    if w.pace.is_endless() {
        return set.sample(count, &mut || w.random.word(), emit);
    }
    let (all, nth) = (
        (set.iter(), set.len()),
        set.as_table().map(|_| |n| set.nth(n)),
    );
    let emit = |member: Entry<'_>| {
        emit(member);
        units + member.text().len() / BYTES_PER_UNIT
    };
    draw::distinct(count, w.random, all, nth, &mut w.pace, emit).await;
}

/// Removes, replies and journals `count` members, which are not all.
async fn pop_some(set: &mut Set, count: usize, limits: &Limits, w: &mut Writing<'_>) {
    let (mut taken, left) = (Texts::default(), set.len() - count);
    // To grow its buffers would copy them within one step.
    taken.reserve(count, count * (set.memory_bytes() / set.len()));
    if left.saturating_mul(5) > count || set.times().is_some() {
        choose(set, count, w, 2, |member| taken.push(member)).await;
        for member in taken.iter() {
            set.remove(member);
            w.pace.spend_on(2 * LOOKUP, member).await;
        }
    } else {
        // Few members remain: build a new set of them.
        let mut kept = match set.as_intset() {
            Some(_) => Set::new(),
            None => Set::new_pack(),
        };
        choose(set, left, w, LOOKUP, |member| {
            _ = kept.insert_entry(member, limits)
        })
        .await;
        for member in set.iter() {
            if !kept.contains_entry(member) {
                taken.push(member);
            }
            w.pace.spend_on(LOOKUP, &member.text()).await;
        }
        *set = kept;
    }
    w.out.set(count);
    let mut words: Vec<&[u8]> = alloc::vec![b"SREM", w.args[1]];
    for (n, member) in (1..).zip(taken.iter()) {
        w.out.bulk(member);
        words.push(member);
        if n == count || n.is_multiple_of(MAX_SREM_MEMBERS) {
            w.effects.instead(w.db, &words);
            words.truncate(2);
        }
        w.pace.spend_on(4, member).await;
    }
}

/// `SRANDMEMBER key [count]`. <https://redis.io/commands/srandmember/>
pub fn srandmember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let draw = match &args[2..] {
        [] => None,
        [_] => Some(Draw::parse(d, &args[2..], b"")?),
        _ => return Err(CommandError::SYNTAX),
    };
    delete_expired_unnamed::<Set>(d, d.first_key(args[1]), MAX_UNNAMED);
    let (units, before) = (d.read_units(), d.due_before());
    let allowance = draw.is_some().then(|| d.allowance_to_reply());
    let Reading { value, out, random } = read::<Set>(d, args[1])?;
    let shown = value.map(|set| at_once(visible(set, before, &mut Pace::endless())));
    let set = shown.as_deref().filter(|set| !set.is_empty());
    let Some((draw, mut allowance)) = draw.zip(allowance) else {
        match set.and_then(|set| set.random(random.word())) {
            Some(member) => reply(out, member),
            None => out.null(),
        }
        return Ok(());
    };
    let Some(set) = set else {
        out.array(0);
        return Ok(());
    };
    let lengths = set.iter().map(|member| member.text().len());
    draw.take_memory(&mut allowance, (set.len(), set.memory_bytes()), lengths)?;
    out.array(draw.replied(set.len()));
    if let Some(random) = draw.long(units, (set.len(), set.memory_bytes()), random) {
        drop(shown);
        let view = long::view(d, args[1]);
        return long::reply_from_view(d, view, async move |set: &Set, out, pace| {
            let (_in_use, set) = (allowance, &*visible(set, before, pace).await);
            let (all, nth) = (
                (set.iter(), set.len()),
                set.as_table().map(|_| |n| set.nth(n)),
            );
            draw.in_steps(random, all, nth, (out, pace), reply).await;
        });
    }
    if !draw.repeats {
        set.sample(draw.count, &mut || random.word(), |member| {
            reply(out, member)
        });
        return Ok(());
    }
    let members = set.as_table().is_none().then(|| set.iter().collect());
    draw.repeat(
        random,
        members,
        |word| set.random(word),
        |member| reply(out, member),
    );
    Ok(())
}

/// `SSCAN key cursor [MATCH pattern] [COUNT count]`. <https://redis.io/commands/sscan/>
pub fn sscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let before = d.due_before();
    scan_collection(
        d,
        args,
        &args[3..],
        move |set: &Set, cursor, count, found| {
            set.scan(cursor, count, |member| {
                let member = member.text();
                if found.meets(&member) && !set.is_due(&member, before) {
                    found.reply(&member);
                }
            })
        },
    )
}
