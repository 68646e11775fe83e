//! Commands on strings as bitmaps. They also take [compressed bitmaps](super::roaring).

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::blocks::Blocks;
use super::collection;
use super::context::{Data, Text};
use super::error::{CommandError, Outcome};
use super::long;
use super::pace::{BYTES_PER_UNIT, Pace, TO_FRESH_MEMORY};
use super::roaring::{self, Bitmap};
use super::string::{edit, integer};
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Deadline, INLINE_MAX, Key, Object, Place, Value, ValueRef};
use crate::value::bitmap::{self, Field, Operation, Overflow};
use crate::value::number::parse_i64;

/// Parses a bit offset; in BITFIELD also `#n`: the n-th field of `bits` bits.
fn parse_offset(d: &Data<'_>, arg: &[u8], bits: Option<u32>) -> Result<u64, CommandError> {
    const INVALID: CommandError =
        CommandError::fixed("ERR bit offset is not an integer or out of range");
    let (digits, factor) = match (arg, bits) {
        ([b'#', digits @ ..], Some(bits)) => (digits, i64::from(bits)),
        _ => (arg, 1),
    };
    let offset = parse_i64(digits)
        .and_then(|n| n.checked_mul(factor))
        .and_then(|n| u64::try_from(n).ok())
        .ok_or(INVALID)?;
    if offset / 8 >= d.max_string_len() {
        return Err(INVALID);
    }
    Ok(offset)
}

/// Whether the entry is already a string with the `raw` encoding, to which Redis converts a string on SETBIT even if no
/// bit changes.
fn is_raw(d: &Data<'_>, place: Place) -> bool {
    match d.value(place) {
        ValueRef::Inline(bytes) if bytes.len() <= INLINE_MAX => {
            d.keyspace.store.entry(d.db, place).is_raw()
        }
        ValueRef::Int(_) => false,
        ValueRef::Inline(_) | ValueRef::Object(_) => true,
    }
}

/// `SETBIT key offset value`. <https://redis.io/commands/setbit/>
pub fn setbit(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let offset = parse_offset(d, args[2], None)?;
    let on = match parse_i64(args[3]) {
        Some(bit @ (0 | 1)) => bit == 1,
        _ => {
            return Err(CommandError::fixed(
                "ERR bit is not an integer or out of range",
            ));
        }
    };
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    if roaring::is_default(d) && roaring::prepare_conversion(d, key) {
        return Ok(());
    }
    if let Some(place) = roaring::target(d, key, found)? {
        return roaring::setbit(d, key, place, offset, on);
    }
    let (len, old) = match found {
        Some(place) => {
            let text = d.string(place)?;
            (text.len(), bitmap::bit(&text, offset))
        }
        None => (0, false),
    };
    let byte = (offset / 8) as usize;
    if byte >= len || old != on {
        d.check_growth(byte.saturating_sub(len))?;
        if !long::own_string(d, key, found) {
            return Ok(());
        }
        edit(d, key, found, byte + 1, byte..byte + 1, |bytes| {
            bitmap::set_bit(bytes, offset, on);
        });
        d.notify(NotifyEvents::STRING, "setbit", key.bytes);
    } else if found.is_some_and(|place| !is_raw(d, place)) {
        d.quietly(|d| edit(d, key, found, 0, 0..0, |_| {}));
    }
    d.out.int(i64::from(old));
    Ok(())
}

/// The compressed bitmap at a place, if there is one.
#[inline]
fn compressed<'d>(d: &'d Data<'_>, found: Option<Place>) -> Option<&'d Bitmap> {
    collection::of::<Bitmap>(d.value(found?)).ok()
}

/// `GETBIT key offset`. <https://redis.io/commands/getbit/>
pub fn getbit(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let offset = parse_offset(d, args[2], None)?;
    let found = d.lookup_read(d.first_key(args[1]));
    let bit = match (compressed(d, found), found) {
        (Some(bitmap), _) => bitmap.bit(offset),
        (_, Some(place)) => bitmap::bit(&d.string(place)?, offset),
        _ => false,
    };
    d.out.int(bit.into());
    Ok(())
}

/// Parses `BYTE` or `BIT`; true for `BIT`, false if absent.
fn counts_bits(arg: Option<&&[u8]>) -> Result<bool, CommandError> {
    match arg {
        None => Ok(false),
        Some(word) if word.eq_ignore_ascii_case(b"bit") => Ok(true),
        Some(word) if word.eq_ignore_ascii_case(b"byte") => Ok(false),
        Some(_) => Err(CommandError::SYNTAX),
    }
}

/// The first and last bit of a range whose ends are given in bits or bytes, negative ones from the end; `None` if it is
/// empty.
fn range(len: u64, start: i64, end: i64, bits: bool) -> Option<Bits> {
    let total = len as i64 * if bits { 8 } else { 1 };
    let from_end = |i: i64| {
        if i < 0 {
            total.saturating_add(i).max(0)
        } else {
            i
        }
    };
    let (start, end) = (from_end(start), from_end(end).min(total - 1));
    if start > end {
        return None;
    }
    let (start, end) = (start as u64, end as u64);
    Some(if bits {
        Bits(start, end)
    } else {
        Bits(start * 8, end * 8 + 7)
    })
}

/// Like [`range`], where two ends in the wrong order give an empty range even if both lie before the beginning.
pub(super) fn counted_range(len: u64, start: i64, end: i64, bits: bool) -> Option<Bits> {
    range(len, start, end, bits).filter(|_| start >= 0 || end >= 0 || start <= end)
}

/// This many bytes are counted or searched in a unit of work.
const SCANNED_BYTES: usize = 256;

/// The first and the last bit that BITCOUNT or BITPOS looks at.
#[derive(Clone, Copy)]
pub(super) struct Bits(pub u64, pub u64);

impl Bits {
    /// The bytes of this range, if scanning them takes more than a step.
    fn blocks(self, d: &Data<'_>, text: &Text<'_>) -> Option<Blocks> {
        let bytes = (self.0 / 8) as usize..(self.1 / 8) as usize + 1;
        Blocks::of(text, bytes, SCANNED_BYTES, d.read_units())
    }

    /// The first and last bit of this range within `bytes`, which begin at the index `at` of the string.
    fn within(self, at: usize, bytes: &[u8]) -> (u64, u64) {
        let start = at as u64 * 8;
        (
            self.0.saturating_sub(start),
            (self.1 - start).min(bytes.len() as u64 * 8 - 1),
        )
    }

    fn count(self, at: usize, bytes: &[u8]) -> u64 {
        let (first, last) = self.within(at, bytes);
        bitmap::count_range(bytes, first, last)
    }

    fn find(self, one: bool, at: usize, bytes: &[u8]) -> Option<i64> {
        let (first, last) = self.within(at, bytes);
        bitmap::find(bytes, one, first, last).map(|bit| (at as u64 * 8 + bit) as i64)
    }
}

/// `BITCOUNT key [start [end [BYTE|BIT]]]`. <https://redis.io/commands/bitcount/>
pub fn bitcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, end, bits) = match &args[2..] {
        [] => (0, -1, false),
        // As in Valkey.
        [start] => (integer(start)?, -1, false),
        [start, end, rest @ ..] if rest.len() <= 1 => {
            (integer(start)?, integer(end)?, counts_bits(rest.first())?)
        }
        _ => return Err(CommandError::SYNTAX),
    };
    let found = d.lookup_read(d.first_key(args[1]));
    if let Some(bitmap) = compressed(d, found) {
        let range = counted_range(bitmap.bytes(), start, end, bits);
        let count = range.map_or(0, |Bits(first, last)| bitmap.count(first, last));
        d.out.int(count as i64);
        return Ok(());
    }
    let text = found.map(|place| d.string(place)).transpose()?;
    let Some((bits, text)) =
        text.and_then(|text| Some((counted_range(text.len() as u64, start, end, bits)?, text)))
    else {
        d.out.int(0);
        return Ok(());
    };
    let Some(mut blocks) = bits.blocks(d, &text) else {
        let count = bits.count(0, &text);
        d.out.int(count as i64);
        return Ok(());
    };
    long::reply_from_held(d, args[1], async move |out, pace| {
        pace.announce(blocks.units()).await;
        let mut count = 0;
        while let Some(ones) = blocks.next(pace, |at, bytes| bits.count(at, bytes)).await {
            count += ones;
        }
        out.int(count as i64);
    })
}

/// `BITPOS key bit [start [end [BYTE|BIT]]]`. <https://redis.io/commands/bitpos/>
pub fn bitpos(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let one = match integer(args[2])? {
        bit @ (0 | 1) => bit == 1,
        _ => {
            return Err(CommandError::fixed("ERR The bit argument must be 1 or 0."));
        }
    };
    let (start, end, bits) = match &args[3..] {
        [] => (0, None, false),
        [start, rest @ ..] if rest.len() <= 2 => {
            let (start, bits) = (integer(start)?, counts_bits(rest.get(1))?);
            let end = rest.first().map(|end| integer(end)).transpose()?;
            (start, end, bits)
        }
        _ => return Err(CommandError::SYNTAX),
    };
    let Some(place) = d.lookup_read(d.first_key(args[1])) else {
        d.out.int(if one { -1 } else { 0 });
        return Ok(());
    };
    let bitmap = compressed(d, Some(place));
    let len = match bitmap {
        Some(bitmap) => bitmap.bytes(),
        None => d.string(place)?.len() as u64,
    };
    let Some(bits) = range(len, start, end.unwrap_or(-1), bits) else {
        d.out.int(-1);
        return Ok(());
    };
    // Past the end, a string counts as zeros, unless the range has an explicit end.
    let otherwise = match one || end.is_some() {
        true => -1,
        false => bits.1 as i64 + 1,
    };
    if let Some(position) = bitmap.map(|bitmap| bitmap.find(one, bits.0, bits.1)) {
        d.out.int(position.map_or(otherwise, |at| at as i64));
        return Ok(());
    }
    let text = d.string(place)?;
    let Some(mut blocks) = bits.blocks(d, &text) else {
        let position = bits.find(one, 0, &text);
        d.out.int(position.unwrap_or(otherwise));
        return Ok(());
    };
    long::reply_from_held(d, args[1], async move |out, pace| {
        while let Some(found) = blocks
            .next(pace, |at, bytes| bits.find(one, at, bytes))
            .await
        {
            if let Some(position) = found {
                return out.int(position);
            }
        }
        out.int(otherwise);
    })
}

/// The operation of BITOP, if it suits the number of keys.
fn parse_operation(args: &[&[u8]]) -> Result<Operation, CommandError> {
    use Operation::{AndOr, Diff, Diff1, Not};
    let operation = Operation::named(args[1]).ok_or(CommandError::SYNTAX)?;
    let names = &args[3..];
    let refused = match operation {
        Not if names.len() != 1 => "ERR BITOP NOT must be called with a single source key.",
        Diff if names.len() < 2 => "ERR BITOP DIFF must be called with at least two source keys.",
        Diff1 if names.len() < 2 => "ERR BITOP DIFF1 must be called with at least two source keys.",
        AndOr if names.len() < 2 => "ERR BITOP ANDOR must be called with at least two source keys.",
        _ => "",
    };
    if !refused.is_empty() {
        return Err(CommandError::fixed(refused));
    }
    Ok(operation)
}

/// `BITROAROP operation destination key [key …]`: BITOP with a compressed result.
pub(super) fn bitroarop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    roaring::bitop(d, args, parse_operation(args)?)
}

/// `BITOP operation destination key [key …]`. <https://redis.io/commands/bitop/>
pub fn bitop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (operation, names) = (parse_operation(args)?, &args[3..]);
    if roaring::is_default(d) || roaring::is_for_bitmaps(d, names) {
        return roaring::bitop(d, args, operation);
    }
    let mut allowance = d.allowance_to_store();
    if allowance.is_limited() && !long::is_prepared(d) {
        allowance.take(bytes_to_combine(d, names))?;
    }
    let combine = async move |sources: &[&[u8]], pace: &mut Pace| {
        let _in_use = allowance;
        combine_in_steps(operation, sources, pace).await
    };
    if long::prepare_string(d, names, TO_FRESH_MEMORY, combine) {
        return Ok(());
    }
    let prepared = long::prepared_string(d, names);
    let mut there: SmallVec<Option<Key<'_>>, 8> = SmallVec::new();
    for name in names {
        let key = d.key(name);
        let found = d.lookup_read(key);
        if let Some(place) = found {
            d.string(place)?;
        }
        there.push(found.map(|_| key));
    }
    let texts: SmallVec<Option<Text<'_>>, 8> = there
        .into_iter()
        .map(|key| Text::of(d.value(d.keyspace.store.find(d.db, key?)?)))
        .collect();
    let sources: SmallVec<&[u8], 8> = texts
        .iter()
        .map(|text| text.as_ref().map_or(&b""[..], |text| text))
        .collect();
    let result = prepared.unwrap_or_else(|| bitmap::combine(operation, &sources));
    drop(sources);
    drop(texts);
    let len = result.len();
    let key = d.key(args[2]);
    if len > 0 {
        put_raw(d, key, result);
        d.notify(NotifyEvents::STRING, "set", key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(len as i64);
    Ok(())
}

/// The memory that BITOP needs for the strings at these keys: its result, and copies of those that are compressed.
fn bytes_to_combine(d: &Data<'_>, keys: &[&[u8]]) -> usize {
    let (mut longest, mut expanded) = (0, 0);
    for (_, entry) in (keys.iter()).filter_map(|key| d.keyspace.store.find_entry(d.db, d.key(key)))
    {
        expanded += entry.cold_len();
        if let Some(Object::Str(text)) = entry.resident_object() {
            longest = longest.max(text.len());
        }
    }
    longest + expanded
}

async fn combine_in_steps(operation: Operation, sources: &[&[u8]], pace: &mut Pace) -> Vec<u8> {
    let len = sources.iter().map(|source| source.len()).max().unwrap_or(0);
    let mut result = Vec::with_capacity(len);
    let (mut sources, step_units) = (bitmap::Sources::from(sources), pace.left());
    while result.len() < len {
        let units = (step_units / (TO_FRESH_MEMORY + sources.len())).clamp(1, 256);
        let end = len.min(result.len() + units * BYTES_PER_UNIT);
        bitmap::combine_up_to(operation, &mut sources, &mut result, end);
        pace.spend(units * (TO_FRESH_MEMORY + sources.len())).await;
    }
    result
}

/// Overwrites a key with a string whose encoding is reported as `raw`.
fn put_raw(d: &mut Data<'_>, key: Key<'_>, bytes: Vec<u8>) {
    d.notify_set(key, "string");
    let access = d.access();
    let value = match bytes.len() <= INLINE_MAX {
        true => Value::Bytes(&bytes),
        false => Value::Object(Object::Str(bytes.into())),
    };
    let place = d.set((key, None), value, Deadline::Clear, access);
    d.keyspace.store.set_raw(d.db, place);
}

/// One subcommand of BITFIELD.
#[derive(Clone, Copy)]
pub(crate) struct Subcommand {
    field: Field,
    pub offset: u64,
    action: Action,
    overflow: Overflow,
}

#[derive(Clone, Copy)]
enum Action {
    Get,
    IncrBy(i64),
    Set(i64),
}

fn parse_field(arg: &[u8]) -> Result<Field, CommandError> {
    // Redis parses the width as a C string, up to the first NUL byte.
    let text = arg.split(|byte| *byte == 0).next().unwrap_or(arg);
    let (signed, digits) = match text {
        [b'i', digits @ ..] => (true, digits),
        [b'u', digits @ ..] => (false, digits),
        _ => (false, &b""[..]),
    };
    let most = if signed { 64 } else { 63 };
    match parse_i64(digits) {
        Some(bits) if (1..=most).contains(&bits) => Ok(Field {
            signed,
            bits: bits as u32,
        }),
        _ => Err(CommandError::fixed(
            "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
        )),
    }
}

fn parse_subcommands(d: &Data<'_>, args: &[&[u8]]) -> Result<Vec<Subcommand>, CommandError> {
    let mut steps = Vec::new();
    let mut overflow = Overflow::Wrap;
    let mut rest = args;
    while let [word, tail @ ..] = rest {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        if let (true, [how, tail @ ..]) = (is("overflow"), tail) {
            let ways = [
                ("wrap", Overflow::Wrap),
                ("sat", Overflow::Saturate),
                ("fail", Overflow::Fail),
            ];
            overflow = ways
                .into_iter()
                .find(|(name, _)| how.eq_ignore_ascii_case(name.as_bytes()))
                .ok_or(CommandError::fixed("ERR Invalid OVERFLOW type specified"))?
                .1;
            rest = tail;
            continue;
        }
        let words = if is("get") {
            2
        } else if is("set") || is("incrby") {
            3
        } else {
            return Err(CommandError::SYNTAX);
        };
        let (now, tail) = tail.split_at_checked(words).ok_or(CommandError::SYNTAX)?;
        let field = parse_field(now[0])?;
        let offset = parse_offset(d, now[1], Some(field.bits))?;
        let action = match now.get(2) {
            None => Action::Get,
            Some(value) if is("set") => Action::Set(integer(value)?),
            Some(by) => Action::IncrBy(integer(by)?),
        };
        steps.push(Subcommand {
            field,
            offset,
            action,
            overflow,
        });
        rest = tail;
    }
    Ok(steps)
}

impl Subcommand {
    /// The same for the bytes from that of its offset on.
    pub(super) fn within_window(self) -> Subcommand {
        let offset = self.offset % 8;
        Subcommand { offset, ..self }
    }

    /// Executes the subcommand; returns its reply, and whether it changed the string.
    pub(super) fn write(self, bytes: &mut [u8]) -> (Option<i64>, bool) {
        let old = self.field.load(bytes, self.offset);
        let (new, reply) = match self.action {
            Action::Get => return (Some(old), false),
            Action::Set(value) => {
                let new = self.field.sum(value, 0, self.overflow);
                (new, new.map(|_| old))
            }
            Action::IncrBy(by) => {
                let new = self.field.sum(old, by, self.overflow);
                (new, new)
            }
        };
        if let Some(new) = new {
            self.field.store(bytes, self.offset, new);
        }
        (reply, new.is_some_and(|new| new != old))
    }
}

/// `BITFIELD key [GET type offset | [OVERFLOW how] SET type offset value | INCRBY type offset by …]`.
/// <https://redis.io/commands/bitfield/>
pub fn bitfield(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    execute_subcommands(d, args, false)
}

/// `BITFIELD_RO key [GET type offset …]`. <https://redis.io/commands/bitfield_ro/>
pub fn bitfield_ro(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    execute_subcommands(d, args, true)
}

fn execute_subcommands(d: &mut Data<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    let steps = parse_subcommands(d, &args[2..])?;
    let writes = (steps.iter()).filter(|s| !matches!(s.action, Action::Get));
    let first = writes.clone().map(|step| step.offset).min();
    let last = writes
        .map(|step| step.offset + u64::from(step.field.bits) - 1)
        .max();
    let (Some(first), Some(last)) = (first, last) else {
        return get_fields(d, args[1], &steps);
    };
    if read_only {
        return Err(CommandError::fixed(
            "ERR BITFIELD_RO only supports the GET subcommand",
        ));
    }
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    if roaring::is_default(d) && roaring::prepare_conversion(d, key) {
        return Ok(());
    }
    if let Some(place) = roaring::target(d, key, found)? {
        return roaring::bitfield(d, (key, place), &steps, last / 8 + 1);
    }
    let len = match found {
        Some(place) => d.string(place)?.len(),
        None => 0,
    };
    let needed = (last / 8) as usize + 1;
    d.check_growth(needed.saturating_sub(len))?;
    if !long::own_string(d, key, found) {
        return Ok(());
    }
    let (grown, fields) = (needed > len, (first / 8) as usize..needed);
    let (mut replies, mut changes) = (Vec::with_capacity(steps.len()), 0);
    d.counted(|d| {
        edit(d, key, found, needed, fields, |bytes| {
            for step in &steps {
                let (reply, changed) = step.write(bytes);
                let stored = reply.is_some() && !matches!(step.action, Action::Get);
                changes += usize::from(changed || (grown && stored));
                replies.push(reply);
            }
        });
        ((), changes.max(grown.into()))
    });
    if changes > 0 {
        d.notify(NotifyEvents::STRING, "setbit", key.bytes);
    }
    reply_fields(d.out, &replies);
    Ok(())
}

/// Executes subcommands that only read.
fn get_fields(d: &mut Data<'_>, key: &[u8], steps: &[Subcommand]) -> Outcome {
    let found = d.lookup_read(d.first_key(key));
    let replies: Vec<_> = if let Some(bitmap) = compressed(d, found) {
        let get = |step: &Subcommand| {
            step.field
                .load(&bitmap.window(step.offset), step.offset % 8)
        };
        steps.iter().map(get).map(Some).collect()
    } else {
        let text = found.map(|place| d.string(place)).transpose()?;
        let get = |step: &Subcommand| {
            step.field
                .load(text.as_deref().unwrap_or_default(), step.offset)
        };
        steps.iter().map(get).map(Some).collect()
    };
    reply_fields(d.out, &replies);
    Ok(())
}

pub(super) fn reply_fields(out: &mut Output, replies: &[Option<i64>]) {
    out.array(replies.len());
    for reply in replies {
        match reply {
            Some(n) => out.int(*n),
            None => out.null(),
        }
    }
}
