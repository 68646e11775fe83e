//! A query in a cluster: what each shard replies, and how that becomes the client's reply.
//!
//! ```text
//! part     an array of bulk strings, three for each series: key, group, content
//! content  the series' entry of the client's reply; with GROUPBY, its samples, 16 bytes each
//! ```
//!
//! For `TS.QUERYLABELS`, each name or value of a label stands in place of a key, without content.
//! Groups are reduced only here, from all their members. So the result has the same digits as on a single server.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use reprise_keyspace::module::query::Reply;

use super::groups::Groups;
use super::query::{begin_reply, reply_labels};
use super::range_options::{Query, Shown};
use crate::index::NameSet;
use crate::rdb::{plain_bytes, plain_sample};
use crate::samples::{Capacity, Samples};

const INVALID: CommandError = CommandError::fixed("ERR A node's reply is not valid");

/// Content of at least this size is sent from where it has arrived.
const SHARED_BYTES: usize = 4096;

/// A part that is being written.
#[derive(Default)]
pub(crate) struct Part {
    records: Output,
    len: usize,
}

impl Part {
    pub(crate) fn add_entry(&mut self, key: &[u8], entry: Output) {
        self.begin(key, b"", entry.position() as usize);
        self.records.append(entry);
        self.records.raw(b"\r\n");
    }

    pub(crate) async fn add_member(
        &mut self,
        key: &[u8],
        group: &[u8],
        samples: &Samples,
        pace: &mut Pace,
    ) {
        self.begin(key, group, samples.stored() * 16);
        for sample in samples.iter_from(0) {
            self.records.raw(&plain_bytes(sample));
            pace.spend(1).await;
        }
        self.records.raw(b"\r\n");
    }

    fn begin(&mut self, key: &[u8], group: &[u8], content_len: usize) {
        self.len += 1;
        self.records.bulk(key);
        self.records.bulk(group);
        self.records.raw(format!("${content_len}\r\n").as_bytes());
    }

    pub(crate) fn reply(self, out: &mut Output) {
        out.array(3 * self.len);
        out.append(self.records);
    }
}

/// A series in a part.
struct Record<'a> {
    key: &'a [u8],
    group: &'a [u8],
    content: &'a [u8],
    part: &'a Bytes,
}

/// See [`Merge`](reprise_keyspace::module::query::Merge).
pub(crate) fn merge(args: &[&[u8]], parts: Vec<Bytes>, mut out: Output, mut pace: Pace) -> Reply {
    let query = Query::parse(args);
    Box::pin(async move {
        let (query, pace) = (query?, &mut pace);
        let mut records = read_parts(&parts, pace).await.ok_or(INVALID)?;
        if let Shown::Labels(_) = query.shown {
            let mut labels = NameSet::default();
            for record in records {
                labels.add(record.key, pace).await;
            }
            reply_labels(&mut out, labels, pace).await;
            return Ok(out);
        }
        let all = 0..records.len();
        let by_key = |a: &Record<'_>, b: &Record<'_>| a.key.cmp(b.key);
        pace.sort(&mut records, all, by_key).await;
        let (mut entries, mut groups) = (out.blank(), Groups::default());
        for record in &records {
            match (&query.shown, record.content) {
                (Shown::Groups(..), _) => {
                    let samples = read_samples(record.content, pace).await.ok_or(INVALID)?;
                    groups.add(record.group, record.key.into(), samples);
                }
                (_, entry) if entry.len() < SHARED_BYTES => entries.raw(entry),
                (_, entry) => entries.shared(record.part.slice_ref(entry)),
            }
            pace.spend(LOOKUP + record.content.len().min(SHARED_BYTES) / BYTES_PER_UNIT)
                .await;
        }
        if let Shown::Groups(..) = query.shown {
            groups.reply(&query, &mut out, pace).await?;
        } else {
            begin_reply(&mut out, &query.shown, records.len());
            out.append(entries);
        }
        Ok(out)
    })
}

async fn read_parts<'a>(parts: &'a [Bytes], pace: &mut Pace) -> Option<Vec<Record<'a>>> {
    let mut records = Vec::new();
    for part in parts {
        let header = part.iter().position(|&byte| byte == b'\n');
        let mut fields = RawReply::all_in(&part[header.filter(|_| part[0] == b'*')? + 1..]);
        while let Some(key) = fields.next() {
            records.push(Record {
                key: key.bulk()?,
                group: fields.next()?.bulk()?,
                content: fields.next()?.bulk()?,
                part,
            });
            pace.spend(LOOKUP).await;
        }
    }
    Some(records)
}

async fn read_samples(content: &[u8], pace: &mut Pace) -> Option<Samples> {
    let (mut samples, (all, rest)) = (Samples::default(), content.as_chunks());
    for sample in all.iter().copied().map(plain_sample) {
        if samples.last().is_some_and(|last| last.time >= sample.time) {
            return None;
        }
        samples.put(sample, Capacity::LARGEST);
        pace.spend(2).await;
    }
    rest.is_empty().then_some(samples)
}
