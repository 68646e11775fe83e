//! HyperLogLog commands. A HyperLogLog is stored as a string (see [`crate::value::hll`]).

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::context::{Data, Overdue};
use super::error::{CommandError, Outcome};
use super::string;
use crate::config::NotifyEvents;
use crate::store::{Key, Place};
use crate::value::hll::{self, Encoding, REGISTERS};

/// Elements that PFSELFTEST adds: more find more faults, but take longer.
const SELF_TEST_ELEMENTS: u64 = 1_000_000;

/// The encoding of the HyperLogLog at `place`.
fn encoding(d: &Data<'_>, place: Place) -> Result<Encoding, CommandError> {
    hll::encoding(&d.string(place)?).ok_or(CommandError::fixed(
        "WRONGTYPE Key is not a valid HyperLogLog string value.",
    ))
}

/// Calls `change` with the HyperLogLog at a key, which is created if absent. It returns its number of changes.
fn edit(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    change: impl FnOnce(&mut Vec<u8>) -> Result<usize, hll::Corrupt>,
) -> Result<usize, hll::Corrupt> {
    let mut changes = None;
    d.counted(|d| {
        string::edit(d, key, found, 0, 0..usize::MAX, |text| {
            let bytes = text.whole();
            if bytes.is_empty() {
                *bytes = hll::empty();
            }
            changes = change(bytes).ok();
        });
        (changes.ok_or(hll::Corrupt), changes.unwrap_or(0))
    })
}

/// `PFADD key [element …]`. <https://redis.io/commands/pfadd/>
pub fn pfadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    let sparse = match found {
        Some(place) => encoding(d, place)? == Encoding::Sparse,
        None => true,
    };
    let most = d.config.hll_sparse_max_bytes as usize;
    let elements = &args[2..];
    let updates = edit(d, key, found, |bytes| {
        // If one of several elements fails, none is added.
        let copy = (sparse && elements.len() > 1).then(|| bytes.clone());
        let mut updates = usize::from(found.is_none());
        for element in elements {
            match hll::add(bytes, element, most) {
                Ok(updated) => updates += usize::from(updated),
                Err(error) => {
                    *bytes = copy.unwrap_or_else(|| core::mem::take(bytes));
                    return Err(error);
                }
            }
        }
        if updates > 0 {
            hll::forget_count(bytes);
        }
        Ok(updates)
    })?;
    if updates > 0 {
        d.notify(NotifyEvents::STRING, "pfadd", key.bytes);
    }
    d.out.int(i64::from(updates > 0));
    Ok(())
}

/// `PFCOUNT key [key …]`. <https://redis.io/commands/pfcount/>
pub fn pfcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 2 {
        let (registers, _) = merged_registers(d, &args[1..])?;
        d.out.int(hll::count_registers(&registers) as i64);
        return Ok(());
    }
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    let Some(place) = found else {
        d.out.int(0);
        return Ok(());
    };
    encoding(d, place)?;
    let text = d.string(place)?;
    let count = match hll::kept_count(&text) {
        Some(count) => count,
        None => {
            let count = hll::count(&text)?;
            // A replica caches the estimate for itself: its journal is its primary's stream.
            let is_change = d.overdue != Overdue::Hide;
            edit(d, key, found, |bytes| {
                hll::keep_count(bytes, count);
                Ok(is_change.into())
            })?;
            if is_change {
                d.keyspace.effects.instead(d.db, &[b"PFCOUNT", key.bytes]);
            }
            count
        }
    };
    d.out.int(count as i64);
    Ok(())
}

/// The maximum of each register over several HyperLogLogs, and whether one of them is dense.
fn merged_registers(
    d: &mut Data<'_>,
    names: &[&[u8]],
) -> Result<(Box<hll::Registers>, bool), CommandError> {
    let (mut registers, mut dense) = (Box::new([0; REGISTERS]), false);
    for name in names {
        let key = d.key(name);
        if let Some(place) = d.lookup_read(key) {
            dense |= encoding(d, place)? == Encoding::Dense;
            hll::merge_into(&mut registers, &d.string(place)?)?;
        }
    }
    Ok((registers, dense))
}

/// `PFMERGE destination [source …]`. <https://redis.io/commands/pfmerge/>
pub fn pfmerge(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (registers, dense) = merged_registers(d, &args[1..])?;
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    let most = d.config.hll_sparse_max_bytes as usize;
    edit(d, key, found, |bytes| {
        if dense {
            hll::to_dense(bytes)?;
        }
        hll::raise_all(bytes, &registers, most)?;
        hll::forget_count(bytes);
        Ok(1)
    })?;
    d.notify(NotifyEvents::STRING, "pfadd", key.bytes);
    d.out.ok();
    Ok(())
}

/// `PFDEBUG GETREG|DECODE|ENCODING|TODENSE key`. <https://redis.io/commands/pfdebug/>
pub fn pfdebug(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args[1].eq_ignore_ascii_case(b"simd") {
        // There is only one implementation, so nothing is switched.
        match args[2].to_ascii_lowercase().as_slice() {
            b"on" => d.out.simple("enabled"),
            b"off" => d.out.simple("disabled"),
            _ => return Err(CommandError::fixed("ERR Argument must be ON or OFF")),
        }
        return Ok(());
    }
    let key = d.key(args[2]);
    let found = d.lookup_write(key);
    let Some(place) = found else {
        return Err(CommandError::fixed("ERR The specified key does not exist"));
    };
    let form = encoding(d, place)?;
    let is = |name: &str| args[1].eq_ignore_ascii_case(name.as_bytes());
    if is("encoding") {
        d.out.simple(match form {
            Encoding::Dense => "dense",
            Encoding::Sparse => "sparse",
        });
    } else if is("decode") {
        if form == Encoding::Dense {
            return Err(CommandError::fixed("ERR HLL encoding is not sparse"));
        }
        let text = hll::describe(&d.string(place)?);
        d.out.bulk(text.as_bytes());
    } else if is("getreg") || is("todense") {
        edit(d, key, found, |bytes| {
            hll::to_dense(bytes)?;
            Ok(usize::from(form == Encoding::Sparse))
        })?;
        if is("todense") {
            d.out.int(i64::from(form == Encoding::Sparse));
            return Ok(());
        }
        let registers = hll::registers(&d.string(place)?);
        d.out.array(REGISTERS);
        registers.iter().for_each(|n| d.out.int(i64::from(*n)));
    } else {
        return Err(CommandError::showing(&[
            b"ERR Unknown PFDEBUG subcommand '",
            args[1],
            b"'",
        ]));
    }
    Ok(())
}

/// `PFSELFTEST`. <https://redis.io/commands/pfselftest/>
pub fn pfselftest(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    let (seed, most) = (
        d.keyspace.random.word(),
        d.config.hll_sparse_max_bytes as usize,
    );
    hll::self_test(seed, SELF_TEST_ELEMENTS, most)
        .map_err(|text| CommandError::text(alloc::format!("ERR {text}")))?;
    d.out.ok();
    Ok(())
}
