//! TRIMSLOTS, by which Redis deletes the keys of slots that have moved away, or whose import has failed.

use alloc::format;

use crate::client::alert;
use crate::cluster::SLOTS;
use crate::cluster::slots::SlotSet;
use crate::data::error::{CommandError, Outcome};
use crate::data::string::integer;
use crate::executor::server_state::Server;
use crate::features::cluster::commands::{must_be_node, slot_ranges};
use crate::features::cluster::slot_keys;

/// `TRIMSLOTS RANGES numranges start end [start end …]`. <https://redis.io/commands/trimslots/>
pub(crate) fn trimslots(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    must_be_node(s)?;
    let slots = slots_to_trim(args)?;
    // (When a primary or a file says so, the slots may be ours again, or still.)
    if !s.session.is(alert::TRUSTED) {
        let cluster = s.state.in_cluster();
        let is_served = |slot: &u16| {
            cluster.shard_slots().contains(*slot)
                || cluster.is_open(*slot)
                || cluster.ledger().of_slot(*slot).is_some()
        };
        if let Some(slot) = slots.iter().find(is_served) {
            let text = format!("ERR the slot {slot} is served by this node");
            return Err(CommandError::text(text));
        }
    }
    // The keys are journalled by their names, which every replica understands.
    s.state.keyspace.effects.nothing();
    slot_keys::delete_all(
        &mut s.state.keyspace,
        &s.state.config,
        &mut s.state.stats,
        &slots,
    );
    s.session.out.ok();
    Ok(())
}

/// The slots that a TRIMSLOTS names.
pub(crate) fn slots_to_trim(args: &[&[u8]]) -> Result<SlotSet, CommandError> {
    let (count, ends) = match args {
        [_, word, count, ends @ ..] if word.eq_ignore_ascii_case(b"ranges") => (count, ends),
        _ => return Err(CommandError::fixed("ERR missing ranges argument")),
    };
    let count = integer(count)?;
    if !(1..=i64::from(SLOTS)).contains(&count) || ends.len() as i64 != 2 * count {
        return Err(CommandError::fixed("ERR invalid number of ranges"));
    }
    let mut slots = SlotSet::new();
    for (first, last) in slot_ranges("trimslots", ends)? {
        if first > last {
            return Err(CommandError::text(format!(
                "ERR start slot number {first} is greater than end slot number {last}"
            )));
        }
        if let Some(slot) = (first..=last).find(|slot| !slots.insert(*slot)) {
            let text = format!("ERR Slot {slot} specified multiple times");
            return Err(CommandError::text(text));
        }
    }
    Ok(slots)
}
