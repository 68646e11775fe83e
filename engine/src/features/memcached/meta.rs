//! The meta protocol's commands.

use alloc::format;

use super::call::{Call, Stop, reply, reply_for, write_number};
use super::text::{self, stands_for, write_value};
use crate::data::access;
use crate::data::context::Data;
use crate::data::item::{self, Unchanged, Write};
use crate::memcached::{Meta, MetaCommand, Mode};
use crate::store::{ItemMeta, Key, Place};

impl Call<'_> {
    /// Executes a meta command; `value` is the block of `ms`.
    pub(super) fn meta(&mut self, meta: &Meta<'_>, value: &[u8]) -> Result<(), Stop> {
        let name = &meta.key[..];
        let words: &[&[u8]] = match meta.command {
            MetaCommand::Get if meta.has(b'N') => &[b"getset", name, b""],
            MetaCommand::Get if meta.has(b'T') => &[b"getex", name],
            MetaCommand::Get | MetaCommand::Debug => &[b"get", name],
            MetaCommand::Set => &[stands_for(meta.store_mode()), name, value],
            MetaCommand::Delete => &[b"del", name],
            MetaCommand::Count if meta.counts_up() => &[b"incr", name],
            MetaCommand::Count => &[b"decr", name],
        };
        let cas = meta.number(b'E').unwrap_or_else(|| self.next_version());
        self.run(words, None, |d| {
            d.stats.items.metas += 1;
            let key = d.key(name);
            let outcome = match meta.command {
                MetaCommand::Get => get(d, key, meta, cas),
                MetaCommand::Set => set(d, key, meta, value, cas),
                MetaCommand::Delete => delete(d, key, meta, cas),
                MetaCommand::Count => count(d, key, meta, cas),
                MetaCommand::Debug => describe(d, key, meta),
            };
            if let Err(why) = outcome {
                write_failure(d, meta, why);
            }
        })
    }
}

/// The expiry that a flag asks for.
fn deadline(d: &Data<'_>, meta: &Meta<'_>, letter: u8) -> Option<u64> {
    item::deadline(d.now, meta.number::<i32>(letter).unwrap_or(0))
}

/// Creates an item that is missing, with the expiry of the flag `N`.
fn create(d: &mut Data<'_>, key: Key<'_>, meta: &Meta<'_>, value: &[u8], cas: u64) -> Place {
    let new = ItemMeta {
        cas,
        ..ItemMeta::default()
    };
    d.stats.items.stored += 1;
    item::set(d, key, value, deadline(d, meta, b'N'), new)
}

/// `mg`.
fn get(d: &mut Data<'_>, key: Key<'_>, meta: &Meta<'_>, cas: u64) -> Result<(), Unchanged> {
    let found = item::lookup_no_touch(d, key);
    let creates = found.is_none() && meta.has(b'N') && d.lookup_no_stats(key).is_none();
    let stats = &mut d.stats.items;
    let touches = meta.has(b'T') && (found.is_some() || creates);
    if touches {
        &mut stats.touch
    } else {
        &mut stats.get
    }
    .count(found.is_some() || creates);
    let place = match found {
        None if creates => create(d, key, meta, b"", cas),
        _ => found.ok_or(Unchanged::NotFound)?,
    };
    let is_known = meta
        .number(b'C')
        .is_some_and(|cas: u64| cas == item::meta(d, place).cas);
    let with_value = meta.has(b'v') && !is_known;
    write_status(d, place, with_value);
    let ends_soon = write_flags(d, meta, Some((key, place, creates)));
    let kept = d
        .keyspace
        .store
        .entry(d.db, place)
        .item()
        .unwrap_or_default();
    if kept.won {
        d.out.raw(b" Z");
    }
    if kept.stale {
        d.out.raw(b" X");
    }
    if !kept.won && (creates || ends_soon || kept.stale) {
        d.out.raw(b" W");
        let won = ItemMeta {
            won: true,
            ..item::meta(d, place)
        };
        d.quietly(|d| d.keyspace.store.set_item(d.db, key, place, won));
    }
    d.out.raw(b"\r\n");
    if with_value {
        write_value(d, place);
    }
    if !meta.has(b'u') {
        item::fetched(d, place);
    }
    Ok(())
}

/// `ms`.
fn set(
    d: &mut Data<'_>,
    key: Key<'_>,
    meta: &Meta<'_>,
    value: &[u8],
    cas: u64,
) -> Result<(), Unchanged> {
    let mode = meta.store_mode();
    let creates = meta.has(b'N') && matches!(mode, Mode::Append | Mode::Prepend);
    let write = Write {
        mode,
        value,
        flags: meta.number(b'F').unwrap_or(0),
        deadline: deadline(d, meta, if creates { b'N' } else { b'T' }),
        cas,
        compare: meta.number(b'C'),
        may_be_stale: meta.has(b'I'),
        creates,
    };
    let (start, place) = (d.out.position(), text::store(d, key, &write)?);
    d.out.raw(b"HD");
    write_flags(d, meta, Some((key, place, false)));
    end_line(d, meta, start);
    Ok(())
}

/// `md`.
fn delete(d: &mut Data<'_>, key: Key<'_>, meta: &Meta<'_>, cas: u64) -> Result<(), Unchanged> {
    let keeps_item = meta.has(b'x') || meta.has(b'I');
    let found = match meta.has(b'C') || keeps_item {
        true => item::find(d, key, meta.number(b'C')),
        false => item::find_to_delete(d, key).ok_or(Unchanged::NotFound),
    };
    if !meta.has(b'I') || found.is_err() {
        d.stats.items.delete.count(found.is_ok());
    }
    let mut place = found?;
    if meta.has(b'x') {
        let emptied = ItemMeta {
            cas: meta
                .number(b'E')
                .unwrap_or_else(|| item::meta(d, place).cas),
            flags: meta.number(b'F').unwrap_or(0),
            ..ItemMeta::default()
        };
        place = item::set(d, key, b"", deadline(d, meta, b'T'), emptied);
    }
    if meta.has(b'I') {
        if meta.has(b'T') {
            item::touch(d, key, place, deadline(d, meta, b'T'));
        }
        let stale = ItemMeta {
            cas,
            stale: true,
            won: false,
            ..item::meta(d, place)
        };
        item::set_meta(d, key, place, stale);
    }
    if !keeps_item {
        item::delete(d, key, place);
    }
    let start = d.out.position();
    d.out.raw(b"HD");
    write_flags(d, meta, None);
    end_line(d, meta, start);
    Ok(())
}

/// `ma`.
fn count(d: &mut Data<'_>, key: Key<'_>, meta: &Meta<'_>, cas: u64) -> Result<(), Unchanged> {
    let creates = meta.has(b'N') && d.lookup_no_stats(key).is_none();
    let place = if creates {
        let initial: u64 = meta.number(b'J').unwrap_or(0);
        create(d, key, meta, format!("{initial}").as_bytes(), cas)
    } else {
        let change = (meta.number(b'D').unwrap_or(1), meta.counts_up());
        text::count(
            d,
            key,
            meta.number(b'C').filter(|cas| *cas != 0),
            change,
            cas,
        )?
    };
    let start = d.out.position();
    write_status(d, place, meta.has(b'v'));
    write_flags(d, meta, Some((key, place, creates)));
    if meta.has(b'v') && !meta.has(b'q') {
        d.out.raw(b"\r\n");
        write_value(d, place);
    } else {
        end_line(d, meta, start);
    }
    Ok(())
}

/// `me`.
fn describe(d: &mut Data<'_>, key: Key<'_>, meta: &Meta<'_>) -> Result<(), Unchanged> {
    let place = item::lookup_no_touch(d, key).ok_or(Unchanged::NotFound)?;
    let (kept, left) = (item::meta(d, place), seconds_left(d, place));
    let line = format!(
        " exp={left} la={} cas={} fetch={} cls=1 size={}",
        idle_s(d, place),
        kept.cas,
        if kept.fetched { "yes" } else { "no" },
        d.keyspace.store.entry(d.db, place).memory(),
    );
    d.out.raw(b"ME ");
    d.out.raw(meta.written_key);
    reply(d.out, &line);
    Ok(())
}

/// Until the item expires; -1 if it does not.
fn seconds_left(d: &Data<'_>, place: Place) -> i64 {
    let left = |at: u64| at.saturating_sub(d.now.unix_ms()).div_ceil(1000) as i64;
    item::deadline_at(d, place).map_or(-1, left)
}

/// Since the item's last use, which is not recorded under an LFU policy.
pub(super) fn idle_s(d: &Data<'_>, place: Place) -> u32 {
    let store = &d.keyspace.store;
    match access::is_lfu(d.config) {
        true => 0,
        false => {
            access::idle_s(d.now, store.entry(d.db, place).access()) & access::idle_mask(store)
        }
    }
}

fn write_status(d: &mut Data<'_>, place: Place, with_value: bool) {
    let len = item::text(d, place).len();
    match with_value {
        true => write_number(d.out, "VA ", len as u64),
        false => d.out.raw(b"HD"),
    }
}

/// Ends the reply of a success, which the flag `q` suppresses.
fn end_line(d: &mut Data<'_>, meta: &Meta<'_>, start: u64) {
    match meta.has(b'q') {
        true => d.out.truncate(start),
        false => d.out.raw(b"\r\n"),
    }
}

fn write_failure(d: &mut Data<'_>, meta: &Meta<'_>, why: Unchanged) {
    let status = match (meta.command, why) {
        (MetaCommand::Get, _) if meta.has(b'q') => return,
        (MetaCommand::Get | MetaCommand::Debug, _) => b"EN",
        (_, Unchanged::NotStored) => b"NS",
        (_, Unchanged::Exists) => b"EX",
        (_, Unchanged::NotFound) => b"NF",
        (_, Unchanged::NotNumeric | Unchanged::WrongType) => return reply(d.out, reply_for(why)),
    };
    d.out.raw(status);
    write_flags(d, meta, None);
    d.out.raw(b"\r\n");
}

/// Goes through the flags in their order: answers those that ask, and obeys those that change the expiry, so `t T9`
/// tells the old one and `T9 t` the new. `found` has the item, and whether this command created it. Returns whether it
/// expires before the time of the flag `R`.
fn write_flags(d: &mut Data<'_>, meta: &Meta<'_>, found: Option<(Key<'_>, Place, bool)>) -> bool {
    let of_item: &[u8] = match meta.command {
        MetaCommand::Get => b"cfhlstNRT",
        MetaCommand::Set => b"cs",
        MetaCommand::Count => b"ctNT",
        MetaCommand::Delete | MetaCommand::Debug => b"",
    };
    let mut ends_soon = false;
    for flag in meta.flags {
        match (flag[0], found) {
            (b'O', _) => [b" ", *flag].iter().for_each(|part| d.out.raw(part)),
            (b'k', _) => {
                let encoded: &[u8] = if meta.has(b'b') { b" b" } else { b"" };
                [b" k", meta.written_key, encoded]
                    .iter()
                    .for_each(|part| d.out.raw(part));
            }
            (letter, _) if !of_item.contains(&letter) => {}
            (b'c', None) if meta.command == MetaCommand::Set => d.out.raw(b" c0"),
            (_, None) | (b'N', Some((_, _, false))) => {}
            (letter @ (b'N' | b'T'), Some((key, place, _))) => {
                item::touch(d, key, place, deadline(d, meta, letter));
            }
            (b'R', Some((_, place, _))) => {
                let times = item::deadline_at(d, place).zip(deadline(d, meta, b'R'));
                ends_soon = times.is_some_and(|(at, limit)| at < limit);
            }
            (letter, Some((_, place, _))) => write_property(d, place, letter),
        }
    }
    ends_soon
}

fn write_property(d: &mut Data<'_>, place: Place, letter: u8) {
    let kept = d
        .keyspace
        .store
        .entry(d.db, place)
        .item()
        .unwrap_or_default();
    let (prefix, number) = match letter {
        b'c' => (" c", item::meta(d, place).cas),
        b'f' => (" f", kept.flags.into()),
        b'h' => (" h", kept.fetched.into()),
        b'l' => (" l", idle_s(d, place).into()),
        b's' => (" s", item::text(d, place).len() as u64),
        _ => match seconds_left(d, place) {
            -1 => (" t-", 1),
            left => (" t", left as u64),
        },
    };
    write_number(d.out, prefix, number);
}
