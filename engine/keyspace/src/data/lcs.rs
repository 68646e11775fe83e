//! LCS: the longest common subsequence of two strings.

use alloc::vec::Vec;

use super::context::{Data, Text};
use super::error::{CommandError, Outcome};
use super::long;
use super::pace::{Pace, at_once};
use super::string::integer;
use crate::resp::Output;
use crate::value::lcs::Filling;
use crate::value::long_text::LongText;

/// This many cells of a row are a unit of work.
const CELLS_PER_UNIT: usize = 128;

/// Units of going back by one cell.
const TRACED_CELL: usize = 3;

#[derive(Default)]
struct Options {
    len: bool,
    idx: bool,
    with_match_len: bool,
    min_match_len: i64,
}

impl Options {
    fn parse(args: &[&[u8]]) -> Result<Options, CommandError> {
        let mut o = Options::default();
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            rest = tail;
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if is("idx") {
                o.idx = true;
            } else if is("len") {
                o.len = true;
            } else if is("withmatchlen") {
                o.with_match_len = true;
            } else if let (true, [least, tail @ ..]) = (is("minmatchlen"), tail) {
                o.min_match_len = integer(least)?.max(0);
                rest = tail;
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        if o.len && o.idx {
            return Err(CommandError::fixed(
                "ERR If you want both the length and indexes, please just use IDX.",
            ));
        }
        Ok(o)
    }
}

/// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]`. <https://redis.io/commands/lcs/>
pub fn lcs(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    const NOT_STRINGS: CommandError =
        CommandError::fixed("ERR The specified keys must contain string values");
    let keys = [d.first_key(args[1]), d.key(args[2])];
    let there = keys.map(|key| d.lookup_read(key).is_some());
    let units = d.read_units();
    let mut allowance = d.allowance_to_reply();
    let (store, out, config, db) = (&d.keyspace.store, &mut *d.out, d.config, &d.db);
    let text = |i: usize| match store.find(*db, keys[i]).filter(|_| there[i]) {
        Some(place) => Text::of(store.entry(*db, place).value()).ok_or(NOT_STRINGS),
        None => Ok(Text::Inline(b"")),
    };
    let (a, b) = (text(0)?, text(1)?);
    let o = Options::parse(&args[3..])?;
    if a.len().max(b.len()) >= u32::MAX as usize - 1 {
        return Err(CommandError::fixed("ERR String too long for LCS"));
    }
    // The size of Redis's table, which its limit is about; ours takes a thirty-second of it.
    let bytes = (a.len() as u128 + 1) * (b.len() as u128 + 1) * 4;
    if bytes > u128::from(config.proto_max_bulk_len) {
        return Err(CommandError::fixed(
            "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
        ));
    }
    // A bit for each cell; for the length alone, only a mask for each value of a byte.
    let rows = a.len().min(256) + if o.len { 0 } else { a.len() };
    allowance.take(rows * b.len().div_ceil(64) * size_of::<u64>())?;
    if a.len() * (b.len() / CELLS_PER_UNIT) + (a.len() + b.len()) * TRACED_CELL <= units {
        at_once(reply(&a, &b, &o, out, &mut Pace::endless()));
        return Ok(());
    }
    let [a, b]: [LongText; 2] = [a, b].map(|text| match text {
        Text::Long(text) => text.clone(),
        short => short.to_vec().into(),
    });
    long::reply_from_held(d, args[1], async move |out, pace| {
        let _in_use = allowance;
        reply(&a, &b, &o, out, pace).await
    })
}

async fn reply(a: &[u8], b: &[u8], o: &Options, out: &mut Output, pace: &mut Pace) {
    let mut filling = Filling::new(a, b, !o.len);
    while filling.add_row() {
        pace.spend(1 + b.len() / CELLS_PER_UNIT).await;
    }
    let table = filling.finish();
    if o.len {
        return out.int(table.length() as i64);
    }
    let mut matches = Vec::new();
    for found in table.trace() {
        matches.extend(found.filter(|m| !o.idx || m.len as i64 >= o.min_match_len));
        pace.spend(TRACED_CELL).await;
    }
    if !o.idx {
        let parts = matches.iter().rev().flat_map(|m| &a[m.a_start..][..m.len]);
        return out.bulk(&parts.copied().collect::<Vec<u8>>());
    }
    out.map(2);
    out.bulk(b"matches");
    out.array(matches.len());
    for m in matches {
        out.array(2 + usize::from(o.with_match_len));
        for start in [m.a_start, m.b_start] {
            out.array(2);
            out.int(start as i64);
            out.int((start + m.len - 1) as i64);
        }
        if o.with_match_len {
            out.int(m.len as i64);
        }
        pace.spend(8).await;
    }
    out.bulk(b"len");
    out.int(table.length() as i64);
}
