//! Hashes without most of their values, for a question about some fields of one that is too large to hold.
//!
//! A *thin* hash has all its fields, its deadline, and those of the fields that are asked for. A value that is not asked for is replaced by its digest, unless it is so
//! short that it may be a number. So every command on the hash still works, and tells the same changes apart.

use super::Key;
use crate::footprint::Footprint;
use reprise_engine::rdb::{Decoder, Encoder, Event, KeyMeta, Options, Value};
use reprise_engine::resp::write_command;
use std::borrow::Cow;
use std::collections::HashSet;
use xxhash_rust::xxh3::xxh3_64;

/// The length of the longest integer.
const NUMBER_BYTES: usize = 20;

/// The fields whose values are kept.
#[derive(Clone, Copy)]
pub(super) struct Fields<'a>(pub &'a HashSet<&'a [u8]>);

impl Fields<'_> {
    fn value<'v>(self, field: &[u8], value: &'v [u8]) -> Cow<'v, [u8]> {
        match value.len() <= NUMBER_BYTES || self.0.contains(field) {
            true => value.into(),
            false => xxh3_64(value).to_le_bytes().to_vec().into(),
        }
    }

    /// The request that does to a thin hash what a command does to a whole one. `None` if that is the command itself.
    pub(crate) fn request(self, footprint: &Footprint<'_>) -> Option<Vec<u8>> {
        let words = &footprint.words;
        let is = |at: usize, name: &str| words[at].eq_ignore_ascii_case(name.as_bytes());
        let first = match words.len() {
            ..4 => return None,
            _ if is(0, "hset") || is(0, "hmset") || is(0, "hsetnx") => 2,
            len if is(0, "hsetex") => (2..len).find(|at| is(*at, "fields"))? + 2,
            _ => return None,
        };
        let (head, pairs) = words.split_at_checked(first)?;
        let mut thin = Vec::from_iter(head.iter().map(|word| Cow::from(*word)));
        for [field, value] in pairs.as_chunks().0 {
            thin.extend([Cow::from(*field), self.value(field, value)]);
        }
        let mut request = Vec::new();
        write_command(&mut request, &Vec::from_iter(thin.iter().map(|it| &**it)));
        Some(request)
    }
}

/// Makes the records of large hashes thin as they are read, and passes all others on.
pub(super) struct Thinner<'a> {
    fields: Fields<'a>,
    /// How the snapshot begins.
    signature: Vec<u8>,
    /// `None` while a record is passed on as it is.
    record: Option<Record>,
    /// The commands that give the thin hashes their deadlines, with their databases: the decoder tells those last.
    pub deadlines: Vec<(usize, Vec<u8>)>,
}

struct Record {
    db: usize,
    name: Vec<u8>,
    decoder: Decoder,
    /// The record's bytes so far, until it has turned out to be a large hash.
    held: Vec<u8>,
    thin: Option<Encoder>,
    /// As [`Thinner::deadlines`], for its fields.
    deadlines: Vec<(usize, Vec<u8>)>,
}

impl<'a> Thinner<'a> {
    pub(crate) fn new(fields: Fields<'a>, signature: &[u8]) -> Thinner<'a> {
        Thinner {
            fields,
            signature: signature.into(),
            record: None,
            deadlines: Vec::new(),
        }
    }

    /// A record begins.
    pub(crate) fn begin(&mut self, key: Key<'_>) {
        // Only hashes are thinned. The decoder refuses a value of a registered type, which is then passed on whole.
        let mut decoder = Decoder::new(None, false, &[]).in_parts();
        decoder.feed(&self.signature);
        self.record = Some(Record {
            db: key.db,
            name: key.name.into(),
            decoder,
            held: Vec::new(),
            thin: None,
            deadlines: Vec::new(),
        });
    }

    /// Takes a part of that record, and appends what takes its place.
    pub(crate) fn add(&mut self, part: &[u8], out: &mut Vec<u8>) {
        let Some(mut record) = self.record.take() else {
            return out.extend_from_slice(part);
        };
        record.decoder.feed(part);
        if record.thin.is_none() {
            record.held.extend_from_slice(part);
        }
        loop {
            match record.decoder.next_event() {
                Ok(Event::NeedMore) => return self.record = Some(record),
                Ok(Event::Aux { .. }) => {}
                Ok(Event::Part {
                    value: value @ (Value::Hash(_) | Value::HashTimed(_)),
                    left,
                }) => record.write(self.fields, value, left, out),
                Ok(Event::Key {
                    value, expire_ms, ..
                }) if record.thin.is_some() => {
                    record.write(self.fields, value, 0, out);
                    self.deadlines.append(&mut record.deadlines);
                    return self.deadlines.extend(expire_ms.map(|ms| record.expiry(ms)));
                }
                _ => return out.append(&mut record.held),
            }
        }
    }
}

impl Record {
    /// Appends some fields, after which `left` are left.
    fn write(&mut self, fields: Fields<'_>, value: Value, left: u64, out: &mut Vec<u8>) {
        let pairs = match value {
            Value::Hash(pairs) => pairs,
            Value::HashTimed(pairs) => {
                for (field, _, unix_ms) in pairs.iter().filter(|it| fields.0.contains(&it.0[..])) {
                    let request = unix_ms.map(|ms| self.field_expiry(field, ms));
                    self.deadlines.extend(request);
                }
                pairs.into_iter().map(|it| (it.0, it.1)).collect()
            }
            _ => Vec::new(),
        };
        self.held = Vec::new();
        let encoder = self.thin.get_or_insert_with(|| {
            let mut encoder = Encoder::new(Options {
                compress: false,
                checksum: false,
            });
            encoder.hash(&self.name, &KeyMeta::default(), pairs.len() as u64 + left);
            encoder
        });
        for (field, value) in &pairs {
            encoder.pair(field, &fields.value(field, value));
        }
        out.extend_from_slice(&encoder.take());
    }

    fn field_expiry(&self, field: &[u8], unix_ms: u64) -> (usize, Vec<u8>) {
        let (mut request, time) = (Vec::new(), unix_ms.to_string());
        let words = [
            b"HPEXPIREAT",
            &self.name[..],
            time.as_bytes(),
            b"FIELDS",
            b"1",
            field,
        ];
        write_command(&mut request, &words);
        (self.db, request)
    }

    fn expiry(&self, unix_ms: u64) -> (usize, Vec<u8>) {
        let (mut request, time) = (Vec::new(), unix_ms.to_string());
        write_command(&mut request, &[b"PEXPIREAT", &self.name, time.as_bytes()]);
        (self.db, request)
    }
}
