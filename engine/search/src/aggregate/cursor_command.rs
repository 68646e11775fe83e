//! WITHCURSOR and FT.CURSOR.

use alloc::format;

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::{self, Views};
use reprise_keyspace::data::options::is;

use super::cursors::{Lease, Limits, Owner, Reading};
use super::held::HELD_BYTES_MAX;
use crate::catalog;
use crate::schema::Definition;
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments};

/// Cursors may take `maxmemory` divided by this: a reader must not get all keys evicted.
const SHARE_OF_MAXMEMORY: u64 = 4;

impl Reading {
    pub(super) const DEFAULT: Reading = Reading {
        count: 1000,
        idle_ms: u64::MAX,
    };

    /// Reads COUNT and MAXIDLE.
    pub(super) fn take_options(&mut self, words: &mut Words<'_>) -> Outcome {
        loop {
            if words.take("COUNT") {
                self.count = Some(words.count("COUNT")?)
                    .filter(|it| *it > 0)
                    .unwrap_or(self.count);
            } else if words.take("MAXIDLE") {
                // redis-py multiplies seconds that may have a fraction.
                let idle_ms = Some(words.float("MAXIDLE")?).filter(|it| *it >= 1.0);
                self.idle_ms =
                    idle_ms.ok_or_else(|| bad_arguments("MAXIDLE", OUT_OF_BOUNDS))? as u64;
            } else {
                return Ok(());
            }
        }
    }
}

fn owner(d: &Data<'_>, definition: &Definition) -> Owner {
    let scope = d.keyspace.scope.as_ref().expect("the command has a scope");
    Owner {
        index: definition.name.clone(),
        user: scope.user_name[..].into(),
    }
}

/// Opens a cursor, unless the command is to give a shard's part.
pub(super) fn open(
    d: &mut Data<'_>,
    definition: &Definition,
    mut reading: Reading,
) -> Result<Option<Lease>, CommandError> {
    if d.keyspace.scope.as_ref().is_some_and(|scope| scope.is_part) {
        return Ok(None);
    }
    reading.idle_ms = reading.idle_ms.min(d.config.search_cursor_max_idle);
    let limits = Limits {
        per_index: d.config.search_index_cursor_limit as usize,
        bytes: match d.config.maxmemory {
            0 => HELD_BYTES_MAX,
            all => HELD_BYTES_MAX.min((all / SHARE_OF_MAXMEMORY) as usize),
        },
    };
    let (owner, random, now_ms) = (
        owner(d, definition),
        d.keyspace.random.word(),
        d.now.mono_ms(),
    );
    catalog::with(d, |catalog| {
        catalog.cursors.open(owner, reading, limits, random, now_ms)
    })
    .map(Some)
}

/// `FT.CURSOR READ|DEL|GC index id …` <https://redis.io/commands/ft.cursor-read/>
pub(crate) fn cursor(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let definition = catalog::definition(d, args[2])?;
    let (owner, now_ms, words) = (
        owner(d, &definition),
        d.now.mono_ms(),
        &mut Words(&args[3..]),
    );
    let id = words
        .count("")
        .map_err(|_| CommandError::fixed("Bad cursor ID"))? as u64;
    if is(args[1], "READ") {
        return read(d, id, &owner, words);
    }
    if !words.is_empty() {
        return Err(words.unknown());
    }
    if is(args[1], "DEL") {
        if !catalog::with(d, |catalog| catalog.cursors.close(id, &owner, now_ms)) {
            return Err(CommandError::fixed("Cursor does not exist"));
        }
        d.out.ok();
    } else if is(args[1], "GC") {
        let closed = catalog::with(d, |catalog| catalog.cursors.close_idle(now_ms));
        d.out.int(closed as i64);
    } else {
        return Err(CommandError::fixed("Unknown subcommand"));
    }
    Ok(())
}

fn read(d: &mut Data<'_>, id: u64, owner: &Owner, words: &mut Words<'_>) -> Outcome {
    let mut asked = Reading {
        count: 0,
        idle_ms: 0,
    };
    asked.take_options(words)?;
    // redis-py repeats those of the query.
    words
        .take("PARAMS")
        .then(|| words.list("PARAMS"))
        .transpose()?;
    if !words.is_empty() {
        return Err(words.unknown());
    }
    let (now_ms, idle_ms_max) = (d.now.mono_ms(), d.config.search_cursor_max_idle);
    let change = |reading: &mut Reading| {
        reading.count = if asked.count > 0 {
            asked.count
        } else {
            reading.count
        };
        reading.idle_ms = if asked.idle_ms > 0 {
            asked.idle_ms.min(idle_ms_max)
        } else {
            reading.idle_ms
        };
    };
    let leased = catalog::with(d, |catalog| {
        catalog.cursors.lease(id, owner, now_ms, change)
    });
    let (lease, results) =
        leased.ok_or_else(|| CommandError::text(format!("Cursor not found, id: {id}")))?;
    let views = Views::new(d.db, &[], &[]);
    long::begin_reply(d, views, async move |_, out, pace| {
        lease.reply(results, out, pace).await
    })
}
