//! CLUSTER SLOT-STATS: statistics of this shard's slots. `cluster-slot-stats-enabled` decides which there are besides
//! the number of keys.
//! Source: <https://redis.io/commands/cluster-slot-stats/>

use alloc::format;
use alloc::vec::Vec;

use crate::cluster::SLOTS;
use crate::config::SlotStatsEnabled;
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::Server;
use crate::resp::Output;
use crate::value::number::parse_i64;

const CONFLICTING: CommandError =
    CommandError::fixed("ERR Multiple filters of the same type are disallowed.");
const LIMIT: CommandError =
    CommandError::fixed("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).");

/// The statistics of a slot, in the order of [`METRICS`].
type Figures = [u64; METRICS.len()];

/// The name of a statistic, and whether it is reported.
type Metric = (&'static str, fn(SlotStatsEnabled) -> bool);

const METRICS: [Metric; 5] = [
    ("key-count", |_| true),
    ("memory-bytes", |enabled| enabled.mem),
    ("cpu-usec", |enabled| enabled.cpu),
    ("network-bytes-in", |enabled| enabled.net),
    ("network-bytes-out", |enabled| enabled.net),
];

/// `CLUSTER SLOT-STATS SLOTSRANGE start end | ORDERBY metric [LIMIT limit] [ASC | DESC]`.
pub(crate) fn slot_stats(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mine = crate::features::cluster::commands::slots_of_shard(s)?;
    let mine = Vec::from_iter(mine.iter());
    let enabled = s.state.config.cluster_slot_stats_enabled;
    let is = |name: &[u8]| args[2].eq_ignore_ascii_case(name);
    let slots = match args {
        [_, _, _, first, last] if is(b"slotsrange") => {
            let (first, last) = (
                crate::features::cluster::commands::slot(first)?,
                crate::features::cluster::commands::slot(last)?,
            );
            if first > last {
                return Err(CommandError::text(format!(
                    "ERR Start slot number {first} is greater than end slot number {last}"
                )));
            }
            figures(s, mine, first, last)
        }
        [_, _, _, metric, options @ ..] if is(b"orderby") => {
            let named = |(name, is_on): &(&str, fn(SlotStatsEnabled) -> bool)| {
                metric.eq_ignore_ascii_case(name.as_bytes()) && is_on(enabled)
            };
            let by = METRICS.iter().position(named).ok_or(CommandError::fixed(
                "ERR Unrecognized sort metric for ORDERBY.",
            ))?;
            let (limit, ascending) = parse_options(options)?;
            let mut slots = figures(s, mine, 0, SLOTS - 1);
            // Slots with equal figures stay sorted by number.
            if ascending {
                slots.sort_by_key(|(_, figures)| figures[by]);
            } else {
                slots.sort_by_key(|(_, figures)| core::cmp::Reverse(figures[by]));
            }
            slots.truncate(limit);
            slots
        }
        _ => return Err(CommandError::subcommand("CLUSTER", args[1])),
    };
    reply(&mut s.session.out, enabled, &slots);
    Ok(())
}

/// Parses the options: the limit, and whether the order is ascending.
fn parse_options(mut options: &[&[u8]]) -> Result<(usize, bool), CommandError> {
    let (mut limit, mut ascending) = (None, None);
    loop {
        let word = match options {
            [] => break,
            [word, ..] => *word,
        };
        options = match options {
            [_, number, rest @ ..] if word.eq_ignore_ascii_case(b"limit") => {
                let number = parse_i64(number).and_then(|n| usize::try_from(n).ok());
                let number = number.filter(|n| (1..=usize::from(SLOTS)).contains(n));
                if limit.replace(number.ok_or(LIMIT)?).is_some() {
                    return Err(CONFLICTING);
                }
                rest
            }
            [_, rest @ ..]
                if word.eq_ignore_ascii_case(b"asc") || word.eq_ignore_ascii_case(b"desc") =>
            {
                if ascending
                    .replace(word.eq_ignore_ascii_case(b"asc"))
                    .is_some()
                {
                    return Err(CONFLICTING);
                }
                rest
            }
            _ => return Err(CommandError::SYNTAX),
        };
    }
    Ok((
        limit.unwrap_or(usize::from(SLOTS)),
        ascending.unwrap_or(false),
    ))
}

/// The statistics of those of these slots that lie between two others.
fn figures(s: &Server<'_>, slots: Vec<u16>, first: u16, last: u16) -> Vec<(u16, Figures)> {
    let figures = |slot: u16| {
        let size = s.state.keyspace.store.slot_usage(slot);
        let used = s.state.stats.slots.get(usize::from(slot));
        let used = used.copied().unwrap_or_default();
        let (keys, bytes) = (size.keys as u64, size.bytes as u64);
        (
            slot,
            [keys, bytes, used.cpu_us, used.bytes_in, used.bytes_out],
        )
    };
    let wanted = slots
        .into_iter()
        .filter(|slot| (first..=last).contains(slot));
    wanted.map(figures).collect()
}

fn reply(out: &mut Output, enabled: SlotStatsEnabled, slots: &[(u16, Figures)]) {
    let reported = METRICS.iter().filter(|(_, is_on)| is_on(enabled)).count();
    out.array(slots.len());
    for (slot, figures) in slots {
        out.array(2);
        out.int(i64::from(*slot));
        out.map(reported);
        for ((name, is_on), figure) in METRICS.iter().zip(figures) {
            if is_on(enabled) {
                out.bulk(name.as_bytes());
                out.int(*figure as i64);
            }
        }
    }
}
