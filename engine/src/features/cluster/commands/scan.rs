//! CLUSTERSCAN: walks through the keys of a whole cluster, slot by slot.
//! Source: <https://valkey.io/commands/clusterscan/>
//!
//! The cursor `0` begins and ends a scan. Clients are redirected by any other [cursor](crate::features::cluster::scan_cursor)
//! as if it were a key, so the node that serves its hash tag answers.

use alloc::vec::Vec;

use crate::cluster::{SLOTS, slot_of};
use crate::data::error::{CommandError, Outcome};
use crate::data::scan::Options;
use crate::executor::server_state::Server;
use crate::features::cluster::commands as cluster;
use crate::features::cluster::scan_cursor::{Fingerprint, ScanCursor};
use crate::store::SLOT_SHIFT;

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
    let cluster = s.state.cluster.as_deref().expect("it has slots of a shard");
    let print = Fingerprint::of(cluster, s.state.keyspace.store.hasher());
    if args[1] == b"0" {
        reply(s, &ScanCursor::start_of(only.unwrap_or(0)).text(print), &[]);
        return Ok(());
    }
    let start = ScanCursor::parse(args[1], print).ok_or(INVALID)?;
    let first = start.slot();
    if only.is_some_and(|only| only != first) {
        return Err(CommandError::fixed(
            "ERR Cursor slot mismatch with SLOT argument",
        ));
    }
    // The scan goes on as far as this node has all keys.
    let is_mine = |slot: u16| mine.contains(slot);
    let is_leaving = |slot: u16| is_mine(slot) && cluster.is_migrating(slot);
    let last = match only.is_none() && is_mine(first) {
        true => {
            let run = mine.alike(first..SLOTS);
            cluster.first_migrating(run.clone()).unwrap_or(run.end - 1)
        }
        false => first,
    };
    let (last_is_leaving, read_at) = (is_leaving(last), start.read_at.filter(|_| !is_mine(first)));
    let (next, found) = scan(s, args, start.position, last, &options);
    let next = match next {
        Some(position) => Some(ScanCursor { position, read_at }),
        None if last_is_leaving => Some(ScanCursor {
            read_at: Some(print),
            ..ScanCursor::start_of(last)
        }),
        None if only.is_some() || last == SLOTS - 1 => None,
        None => Some(ScanCursor::start_of(last + 1)),
    };
    reply(
        s,
        &next.map_or_else(|| "0".into(), |next| next.text(print)),
        &found,
    );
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
