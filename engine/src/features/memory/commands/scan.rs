//! MEMORY SCAN, of Reprise: walks over a database as SCAN does, and sums up the keys that it meets by their prefixes.
//!
//! The client adds up the replies. So the server keeps nothing between two calls, and each call is short.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::data::error::{CommandError, Outcome};
use crate::data::scan;
use crate::data::string::integer;
use crate::executor::server_state::Server;
use crate::features::acl::permission;
use crate::resp::Output;
use crate::store::{EntryRef, Footprint, Place, Table};

/// A call looks at no more keys than this, whatever COUNT says, and at about `NAME_BYTES_MAX` of their names.
const KEYS_MAX: usize = 2000;
const NAME_BYTES_MAX: usize = 256 * 1024;

/// Most steps for each key that COUNT asks for, as in SCAN.
const STEPS_PER_KEY: usize = 10;

/// The search for a delimiter takes time in proportion to its length.
const DELIMITER_BYTES_MAX: usize = 16;

const SCAN: &[&[u8]] = &[b"scan", b"0"];

struct Options<'a> {
    prefix: &'a [u8],
    delimiter: &'a [u8],
    count: usize,
    largest: usize,
    with_names: bool,
}

/// `MEMORY SCAN cursor [PREFIX prefix] [DELIMITER delimiter] [COUNT count] [LARGEST count] [WITHNAMES]`.
pub(crate) fn scan(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let cursor = scan::cursor(args[2], s.state.keyspace.store.hasher())?;
    let options = Options::parse(&args[3..])?;
    // A user who is kept from listing keys must not find another way.
    let listing = s.state.index.find_original(b"scan").expect("it exists");
    permission::check_inner(s, listing, SCAN)?;
    let d = s.state.data(s.session, s.now, None);
    let (due_before, rights) = (
        d.due_before(),
        [args, SCAN].map(|words| d.key_rights(words)),
    );
    let store = &s.state.keyspace.store;
    let table = store.database(s.session.db).table();
    let (mut found, mut scanned, mut name_bytes) = (Vec::new(), 0, 0);
    let hash_of = |name: &[u8]| store.hasher().hash(name);
    let mut visit = |place: Place, entry: EntryRef<'_>| {
        let name = entry.key();
        if name.starts_with(options.prefix)
            && entry.deadline().is_none_or(|at| at >= due_before)
            && !store.hides(name)
            && rights.iter().all(|rights| rights.may_read(name))
        {
            found.push(place);
        }
    };
    let mut position = Some(cursor.table_position());
    for _ in 0..options.count * STEPS_PER_KEY {
        let is_enough = scanned >= options.count || name_bytes >= NAME_BYTES_MAX;
        let Some(at) = position.filter(|_| !is_enough) else {
            break;
        };
        position = table.walk_once(at, hash_of, |place, entry| {
            (scanned, name_bytes) = (scanned + 1, name_bytes + entry.key().len());
            visit(place, entry);
        });
    }
    let position = position.and_then(|at| {
        table.end_page(at, hash_of, |place, entry| {
            scanned += 1;
            visit(place, entry);
        })
    });
    let out = &mut s.session.out;
    out.array(2);
    out.bulk_int(cursor.next_in_table(position));
    Summary::new(table, &found, &options).write(out, scanned);
    Ok(())
}

impl<'a> Options<'a> {
    fn parse(mut words: &[&'a [u8]]) -> Result<Options<'a>, CommandError> {
        let mut options = Options {
            prefix: b"",
            delimiter: b":",
            count: KEYS_MAX,
            largest: 0,
            with_names: false,
        };
        while let Some(word) = words.split_off_first() {
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if is("withnames") {
                options.with_names = true;
                continue;
            }
            let value = *words.split_off_first().ok_or(CommandError::SYNTAX)?;
            let count = || match usize::try_from(integer(value)?) {
                Ok(count @ 1..) => Ok(count.min(KEYS_MAX)),
                _ => Err(CommandError::SYNTAX),
            };
            match () {
                () if is("prefix") => options.prefix = value,
                () if is("delimiter") => options.delimiter = value,
                () if is("count") => options.count = count()?,
                () if is("largest") => options.largest = count()?,
                () => return Err(CommandError::SYNTAX),
            }
        }
        match options.delimiter.len() {
            1..=DELIMITER_BYTES_MAX => Ok(options),
            _ => Err(CommandError::fixed(
                "ERR DELIMITER must have between 1 and 16 bytes",
            )),
        }
    }

    /// The name up to the end of the first delimiter after the prefix, if there is one.
    fn next_prefix<'n>(&self, name: &'n [u8]) -> Option<&'n [u8]> {
        let mut windows = name[self.prefix.len()..].windows(self.delimiter.len());
        let at = windows.position(|it| it[0] == self.delimiter[0] && it == self.delimiter)?;
        Some(&name[..self.prefix.len() + at + self.delimiter.len()])
    }
}

/// What one call has found.
#[derive(Default)]
struct Summary<'a> {
    all: Footprint,
    prefixes: BTreeMap<&'a [u8], Footprint>,
    /// The keys without a further delimiter.
    names: Vec<&'a [u8]>,
    /// Memory, name and type.
    largest: Vec<(Reverse<usize>, &'a [u8], &'static str)>,
}

impl<'a> Summary<'a> {
    fn new(table: &'a Table, places: &[Place], options: &Options<'_>) -> Summary<'a> {
        let mut summary = Summary::default();
        for entry in places.iter().map(|place| table.entry(*place)) {
            let (name, footprint) = (entry.key(), Footprint::of(entry));
            summary.all += footprint;
            match options.next_prefix(name) {
                Some(prefix) => *summary.prefixes.entry(prefix).or_default() += footprint,
                None if options.with_names => summary.names.push(name),
                None => {}
            }
            if options.largest > 0 {
                let kind = entry.type_name();
                summary.largest.push((Reverse(footprint.bytes), name, kind));
            }
        }
        if summary.largest.len() > options.largest {
            summary.largest.select_nth_unstable(options.largest);
            summary.largest.truncate(options.largest);
        }
        summary.largest.sort_unstable();
        summary
    }

    fn write(&self, out: &mut Output, scanned: usize) {
        out.map(6);
        let totals = [
            ("scanned", scanned),
            ("keys", self.all.keys),
            ("bytes", self.all.bytes),
        ];
        for (name, number) in totals {
            out.bulk(name.as_bytes());
            out.int(number as i64);
        }
        out.bulk(b"prefixes");
        out.array(self.prefixes.len());
        for (prefix, footprint) in &self.prefixes {
            out.array(3);
            out.bulk(prefix);
            out.int(footprint.keys as i64);
            out.int(footprint.bytes as i64);
        }
        out.bulk(b"names");
        out.array(self.names.len());
        self.names.iter().for_each(|name| out.bulk(name));
        out.bulk(b"largest");
        out.array(self.largest.len());
        for (Reverse(bytes), name, kind) in &self.largest {
            out.array(3);
            out.bulk(name);
            out.bulk(kind.as_bytes());
            out.int(*bytes as i64);
        }
    }
}
