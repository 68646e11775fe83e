//! KEYS, SCAN and RANDOMKEY, and the cursor and options that SSCAN, HSCAN and ZSCAN share with them.
//!
//! A [`Cursor`] is a position in the order of hashes. Nothing is stored between two calls, and an element that exists all
//! the time is always returned, whatever is added or deleted meanwhile.
//!
//! Keys that the user may not read are left out, but count for COUNT, which bounds the work of a call. So cursors and empty
//! pages tell about how many keys there are, as DBSIZE does. They tell no name: the hash function has a secret key, and the
//! pattern has no effect on the cursor.

use alloc::vec::Vec;

use super::context::Data;
use super::error::{CommandError, Outcome};
use super::generic;
use super::keyspace::Keyspace;
use super::long::{self, Work};
use super::pace::BYTES_PER_UNIT;
use super::string::integer;
use crate::acl::KeyRights;
use crate::resp::Output;
use crate::store::{Collection, Cursor, EntryRef, Extent, Hasher, Page, Place, ValueRef};
use crate::value::glob::glob_match;
use crate::value::number::parse_i64;

/// Most steps for each element that COUNT asks for: in a sparse table, a call replies fewer elements rather than search
/// for long.
const STEPS_PER_ELEMENT: u64 = 10;

/// Reads the cursor that a client has sent.
///
/// # Errors
/// It is not a number, or the scan changes its server with each call.
pub fn cursor(arg: &[u8], hasher: &Hasher) -> Result<Cursor, CommandError> {
    Cursor::resume(cursor_number(arg)?, hasher).ok_or(CommandError::fixed(
        "ERR invalid cursor: the calls of this scan go to different servers. Send them to one, or give all the same hash-seed",
    ))
}

/// A number that is not plainly negative, or what C's `strtoull` makes of the text up to its first NUL byte.
///
/// # Errors
/// It is no such number.
pub fn cursor_number(arg: &[u8]) -> Result<u64, CommandError> {
    const INVALID: CommandError = CommandError::fixed("ERR invalid cursor");
    let text = arg.split(|&b| b == 0).next().unwrap_or(arg);
    if let Some(plain) = parse_i64(text) {
        return u64::try_from(plain).map_err(|_| INVALID);
    }
    let is_space = |b: &u8| matches!(b, b' ' | b'\t'..=b'\r');
    let start = text.iter().position(|b| !is_space(b)).unwrap_or(text.len());
    let (negative, digits) = match &text[start..] {
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    if digits.is_empty() {
        return Err(INVALID);
    }
    let value = digits.iter().try_fold(0u64, |value, digit| {
        let digit = digit.checked_sub(b'0').filter(|d| *d <= 9)?;
        value.checked_mul(10)?.checked_add(u64::from(digit))
    });
    let value = value.ok_or(INVALID)?;
    Ok(if negative {
        value.wrapping_neg()
    } else {
        value
    })
}

/// The options of SCAN and its relatives.
pub struct Options<'a> {
    /// COUNT: how many elements to return, at least 1.
    pub count: u64,
    /// MATCH: the pattern that names must match.
    pub pattern: Option<&'a [u8]>,
    /// TYPE: the type that keys must have.
    pub kind: Option<&'a [u8]>,
}

impl<'a> Options<'a> {
    /// Parses `[MATCH pattern] [COUNT count]`, and for SCAN (`typed`) also `[TYPE type]`.
    ///
    /// # Errors
    /// Redis's error for the first invalid option.
    pub fn parse(args: &[&'a [u8]], typed: bool) -> Result<Options<'a>, CommandError> {
        let mut o = Options {
            count: 10,
            pattern: None,
            kind: None,
        };
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            if word.eq_ignore_ascii_case(b"novalues") {
                return Err(CommandError::fixed(
                    "ERR NOVALUES option can only be used in HSCAN",
                ));
            }
            if word.eq_ignore_ascii_case(b"noscores") {
                return Err(CommandError::fixed(
                    "ERR NOSCORES option can only be used in ZSCAN",
                ));
            }
            let [arg, tail @ ..] = tail else {
                return Err(CommandError::SYNTAX);
            };
            if word.eq_ignore_ascii_case(b"count") {
                let count = integer(arg)?;
                o.count = u64::try_from(count).map_err(|_| CommandError::SYNTAX)?;
                if o.count == 0 {
                    return Err(CommandError::SYNTAX);
                }
            } else if word.eq_ignore_ascii_case(b"match") {
                o.pattern = (*arg != b"*").then_some(*arg);
            } else if word.eq_ignore_ascii_case(b"type") && typed {
                o.kind = Some(*arg);
            } else {
                return Err(CommandError::SYNTAX);
            }
            rest = tail;
        }
        Ok(o)
    }

    /// Whether the name matches the pattern.
    pub fn matches(&self, name: &[u8]) -> bool {
        self.pattern.is_none_or(|p| glob_match(p, name, false))
    }
}

/// Whether the options contain a flag that only one type has; and the other options.
pub(crate) fn split_flag<'a>(args: &[&'a [u8]], flag: &[u8]) -> (bool, Vec<&'a [u8]>) {
    let (mut found, mut others, mut rest) = (false, Vec::new(), args);
    while let [word, tail @ ..] = rest {
        if word.eq_ignore_ascii_case(flag) {
            (found, rest) = (true, tail);
        } else {
            let (option, tail) = rest.split_at(rest.len().min(2));
            others.extend_from_slice(option);
            rest = tail;
        }
    }
    (found, others)
}

/// What a scan of a collection has found so far.
pub(crate) struct ScanResults<'a> {
    pattern: Option<&'a [u8]>,
    /// How many elements it has met, and the work that was.
    met: usize,
    units: usize,
    /// The bulk strings of the reply, and their number.
    texts: Output,
    replied: usize,
}

impl<'a> ScanResults<'a> {
    fn new(pattern: Option<&'a [u8]>) -> ScanResults<'a> {
        ScanResults {
            pattern,
            met: 0,
            units: 0,
            texts: Output::default(),
            replied: 0,
        }
    }

    /// Counts an element; returns whether its name matches the pattern.
    pub(crate) fn meets(&mut self, name: &[u8]) -> bool {
        self.met += 1;
        self.units += 2 + name.len() / 16;
        self.pattern.is_none_or(|p| glob_match(p, name, false))
    }

    /// Adds a name, value or score to the reply.
    pub(crate) fn reply(&mut self, text: &[u8]) {
        self.texts.bulk(text);
        self.replied += 1;
        self.units += 2 + text.len() / BYTES_PER_UNIT;
    }

    fn end(self, out: &mut Output, cursor: i64) {
        out.array(2);
        out.bulk_int(cursor);
        out.array(self.replied);
        out.append(self.texts);
    }
}

/// A long scan of a collection looks at this many elements, at most, before it counts its work.
const PART: usize = 256;

/// SSCAN, HSCAN and ZSCAN. `part` goes on from a position for a number of elements, and returns the next position.
pub(crate) fn scan_collection<C: Collection + 'static>(
    d: &mut Data<'_>,
    args: &[&[u8]],
    options: &[&[u8]],
    part: impl Fn(&C, u64, usize, &mut ScanResults<'_>) -> u64 + 'static,
) -> Outcome {
    let cursor = cursor(args[2], d.keyspace.store.hasher())?;
    let (mut position, units) = (cursor.position(), d.read_units());
    let key = d.first_key(args[1]);
    let Some(place) = d.lookup_read(key) else {
        ScanResults::new(None).end(d.out, 0);
        return Ok(());
    };
    let ValueRef::Object(value) = d.keyspace.store.entry(d.db, place).value() else {
        return Err(CommandError::WRONG_TYPE);
    };
    let collection = C::of(value).ok_or(CommandError::WRONG_TYPE)?;
    let o = Options::parse(options, false)?;
    let (count, len) = (usize::try_from(o.count).unwrap_or(usize::MAX), value.len());
    if !long::exceeds(units / 4, count.min(len), len, value.content_bytes()) {
        let mut found = ScanResults::new(o.pattern);
        position = part(collection, position, count, &mut found);
        found.end(d.out, cursor.next(position));
        return Ok(());
    }
    let pattern = o.pattern.map(<[u8]>::to_vec);
    long::reply_from(d, args[1], async move |collection: &C, out, pace| {
        let mut found = ScanResults::new(pattern.as_deref());
        loop {
            let most = (count - found.met).min(PART).min(pace.left());
            position = part(collection, position, most, &mut found);
            pace.spend(core::mem::take(&mut found.units)).await;
            if position == 0 || found.met >= count {
                return found.end(out, cursor.next(position));
            }
        }
    })
}

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]`. <https://redis.io/commands/scan/>
pub fn scan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    d.keyspace.effects.apart();
    let cursor = cursor(args[1], d.keyspace.store.hasher())?;
    let (o, rights) = (Options::parse(&args[2..], true)?, d.key_rights(args));
    if d.keyspace
        .store
        .is_long_to_list(d.db, o.count, d.read_units())
    {
        let page = Page {
            cursor,
            keys: o.count,
            kind: o.kind.map(<[u8]>::to_ascii_lowercase),
        };
        list_in_steps(d, o.pattern.unwrap_or(b"*"), rights, Extent::Page(page));
        return Ok(());
    }
    let mut found: Vec<Place> = Vec::new();
    let mut due: Vec<Vec<u8>> = Vec::new();
    let (mut met, mut looked_up) = (0, 0);
    let mut steps = o.count.saturating_mul(STEPS_PER_ELEMENT);
    let table = d.keyspace.store.database(d.db).table();
    let hash_of = |key: &[u8]| d.keyspace.store.hasher().hash(key);
    let mut visit = |place, entry: EntryRef<'_>| {
        let key = entry.key();
        if !rights.may_read(key) || !o.matches(key) || d.keyspace.store.hides(key) {
            return;
        }
        if d.is_due(entry.deadline()) {
            due.push(entry.key().to_vec());
            return;
        }
        looked_up += 1;
        let name = entry.type_name().as_bytes();
        if o.kind.is_none_or(|kind| kind.eq_ignore_ascii_case(name)) {
            found.push(place);
        }
    };
    let mut position = Some(cursor.table_position());
    while let Some(at) = position {
        position = table.walk_once(at, hash_of, |place, entry| {
            met += 1;
            visit(place, entry);
        });
        if met >= o.count || steps == 0 {
            break;
        }
        steps -= 1;
    }
    let position = position.and_then(|at| table.end_page(at, hash_of, visit));
    d.out.array(2);
    d.out.bulk_int(cursor.next_in_table(position));
    reply_keys(d, &found);
    if o.kind.is_some() {
        d.stats.hits += looked_up;
        d.stats.misses += due.len() as u64;
    }
    // Deleted only now: a deletion invalidates the places collected above.
    for key in &due {
        let key = d.key(key);
        d.lookup_no_stats(key);
    }
    Ok(())
}

/// `KEYS pattern`. <https://redis.io/commands/keys/>
pub fn keys(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (pattern, rights) = (args[1], d.key_rights(args));
    if d.keyspace
        .store
        .is_long_to_list(d.db, u64::MAX, d.read_units())
    {
        list_in_steps(d, pattern, rights, Extent::All);
        return Ok(());
    }
    let mut found: Vec<Place> = Vec::new();
    let table = d.keyspace.store.database(d.db).table();
    let mut position = Some(0);
    while let Some(at) = position {
        position = table.walk(at, |place, entry| {
            let matches = rights.may_read(entry.key())
                && (pattern == b"*" || glob_match(pattern, entry.key(), false));
            if matches && !d.is_due(entry.deadline()) && !d.keyspace.store.hides(entry.key()) {
                found.push(place);
            }
        });
    }
    reply_keys(d, &found);
    Ok(())
}

/// `RANDOMKEY`. <https://redis.io/commands/randomkey/>
pub fn randomkey(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let rights = d.key_rights(args);
    if rights.reads_all() {
        return generic::randomkey(d, args);
    }
    random_readable_key(d, rights);
    Ok(())
}

/// RANDOMKEY for a user who may not read all keys. If a few draws find none of its keys, all are looked at, as by KEYS.
fn random_readable_key(d: &mut Data<'_>, rights: KeyRights) {
    const DRAWS: usize = 256;
    let (units, due_before) = (d.read_units(), d.due_before());
    let Keyspace { store, random, .. } = &mut *d.keyspace;
    let table = store.database(d.db).table();
    if table.len() > DRAWS {
        let drawn = (0..DRAWS).filter_map(|_| table.sample(|| random.word()));
        let found = drawn.map(|place| table.entry(place)).find(|entry| {
            rights.may_read(entry.key())
                && entry.deadline().is_none_or(|at| at >= due_before)
                && !store.hides(entry.key())
        });
        if let Some(entry) = found {
            return d.out.bulk(entry.key());
        }
    }
    let (random, resp3) = (random.word(), d.out.resp3);
    let id = store.begin_listing(
        d.db,
        b"*",
        rights,
        due_before,
        Extent::One { random, resp3 },
    );
    if store.is_long_to_list(d.db, u64::MAX, units) {
        d.keyspace.long.begun = Some(Work::Keys(id));
    } else {
        let reply = store.listing_step(id, usize::MAX);
        d.out.append(reply.expect("the step has no limit"));
    }
}

fn list_in_steps(d: &mut Data<'_>, pattern: &[u8], rights: KeyRights, extent: Extent) {
    let due_before = d.due_before();
    let id = (d.keyspace.store).begin_listing(d.db, pattern, rights, due_before, extent);
    d.keyspace.long.begun = Some(Work::Keys(id));
}

fn reply_keys(d: &mut Data<'_>, places: &[Place]) {
    d.out.array(places.len());
    for &place in places {
        d.out.bulk(d.keyspace.store.entry(d.db, place).key());
    }
}
