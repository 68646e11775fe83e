//! CLUSTERSCAN: walks through the keys of a whole cluster, slot by slot.
//! Source: <https://valkey.io/commands/clusterscan/>
//!
//! ```text
//! cursor := fingerprint '-{' hash tag '}-' position        the hash tag stands for the slot
//! ```
//!
//! `0` begins and ends a scan. Clients are redirected by the cursor as if it were a key, so the node that serves its
//! hash tag answers. The position is one in
//! the order of hashes, as in SCAN, so the fingerprint depends on the secret keys of the hash function: where it does
//! not fit, after a failover for example, the slot begins anew.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cluster::{SLOTS, slot_of};
use crate::data::error::{CommandError, Outcome};
use crate::data::scan::Options;
use crate::executor::server_state::Server;
use crate::features::cluster::commands as cluster;
use crate::store::{Hasher, POSITION_ZEROS, SLOT_SHIFT};
use crate::value::slot::hash_tag;

const INVALID: CommandError = CommandError::fixed("ERR Invalid cursor");

/// Most steps for each element that COUNT asks for, as in SCAN.
const STEPS_PER_ELEMENT: u64 = 10;

/// `CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]`.
pub(crate) fn clusterscan(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mine = cluster::slots_of_shard(s)?;
    let (mut options, mut only) = (Vec::new(), None);
    for pair in args[2..].chunks(2) {
        match pair {
            [word, number] if word.eq_ignore_ascii_case(b"slot") => {
                if only.replace(cluster::slot(number)?).is_some() {
                    return Err(CommandError::fixed(
                        "ERR SLOT option can only be specified once",
                    ));
                }
            }
            others => options.extend_from_slice(others),
        }
    }
    let options = Options::parse(&options, true)?;
    let hasher = *s.state.keyspace.store.hasher();
    if args[1] == b"0" {
        reply(s, &start_of(only.unwrap_or(0)), &[]);
        return Ok(());
    }
    let start = parse(args[1], &hasher)?;
    let first = (start >> SLOT_SHIFT) as u16;
    if only.is_some_and(|only| only != first) {
        return Err(CommandError::fixed(
            "ERR Cursor slot mismatch with SLOT argument",
        ));
    }
    // The scan goes on as far as this node has the slots.
    let served = |slot: &u16| only.is_none() && mine.binary_search(slot).is_ok();
    let last = (first + 1..SLOTS)
        .take_while(served)
        .last()
        .unwrap_or(first);
    let (next, found) = scan(s, args, start, last, &options);
    let cursor = match next {
        Some(position) => {
            let tag = hash_tag((position >> SLOT_SHIFT) as u16);
            let rest = (position & ((1 << SLOT_SHIFT) - 1)) >> POSITION_ZEROS;
            format!("{}-{{{tag}}}-{rest}", fingerprint(&hasher))
        }
        None if only.is_some() || last == SLOTS - 1 => String::from("0"),
        None => start_of(last + 1),
    };
    reply(s, &cursor, &found);
    Ok(())
}

/// Collects keys from a position on, up to the slot `last`. Returns the next position as well, unless that slot has
/// been passed.
fn scan(
    s: &mut Server<'_>,
    args: &[&[u8]],
    start: u64,
    last: u16,
    options: &Options<'_>,
) -> (Option<u64>, Vec<Vec<u8>>) {
    let first = (start >> SLOT_SHIFT) as u16;
    let mut d = s.state.data(s.session, s.now, None);
    let rights = d.key_rights(args);
    let (mut found, mut due): (Vec<Vec<u8>>, Vec<Vec<u8>>) = (Vec::new(), Vec::new());
    let (mut met, mut steps) = (0, options.count.saturating_mul(STEPS_PER_ELEMENT));
    let table = d.keyspace.store.database(d.db).table();
    let mut position = Some(start);
    while let Some(at) = position.filter(|_| met < options.count && steps > 0) {
        let next = table.walk(at, |_, entry| {
            // (In a small table, one step may pass keys of other slots as well.)
            if !(first..=last).contains(&slot_of(entry.key())) {
                return;
            }
            met += 1;
            if !rights.may_read(entry.key()) {
                return;
            }
            if d.is_due(entry.deadline()) {
                due.push(entry.key().to_vec());
                return;
            }
            let name = entry.type_name().as_bytes();
            let fits = (options.kind).is_none_or(|kind| kind.eq_ignore_ascii_case(name));
            if fits && options.matches(entry.key()) {
                found.push(entry.key().to_vec());
            }
        });
        position = next.filter(|next| (next >> SLOT_SHIFT) as u16 <= last);
        steps -= 1;
    }
    for key in &due {
        let key = d.key(key);
        d.lookup_no_stats(key);
    }
    (position, found)
}

fn reply(s: &mut Server<'_>, cursor: &str, keys: &[Vec<u8>]) {
    let out = &mut s.session.out;
    out.array(2);
    out.bulk(cursor.as_bytes());
    out.bulks(keys);
}

/// The cursor that begins a slot.
fn start_of(slot: u16) -> String {
    format!("0-{{{}}}-0", hash_tag(slot))
}

/// The position that a cursor stands for.
fn parse(cursor: &[u8], hasher: &Hasher) -> Result<u64, CommandError> {
    let parts: Vec<&[u8]> = cursor.split(|&byte| byte == b'-').collect();
    let [print, tag, position] = parts[..] else {
        return Err(INVALID);
    };
    let digits = !position.is_empty() && position.iter().all(u8::is_ascii_digit);
    let position = core::str::from_utf8(position).ok().filter(|_| digits);
    let position: u64 = position.and_then(|text| text.parse().ok()).ok_or(INVALID)?;
    let start = u64::from(slot_of(tag)) << SLOT_SHIFT;
    let inside = position << POSITION_ZEROS;
    let fits = print == fingerprint(hasher).as_bytes() && inside < 1 << SLOT_SHIFT;
    Ok(if fits { start | inside } else { start })
}

fn fingerprint(hasher: &Hasher) -> String {
    format!("{:08x}", hasher.hash(b"CLUSTERSCAN") as u32)
}
