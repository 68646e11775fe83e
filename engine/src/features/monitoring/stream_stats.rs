//! `stream-stats`: histograms of consumer groups, for `INFO streams`.
//!
//! Notices keep them up to date. The streams that are there already, or come with a whole database, are found in small steps.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::config::Config;
use crate::data::keyspace::{Keyspace, NoticeReader};
use crate::store::{EntryRef, Notice, Object, Store};

/// The histograms of a database, by the names that INFO uses.
const NAMES: [&str; 3] = ["streams_cgroups", "cgroups_pel", "cgroups_consumers"];

/// A walk's visit of one bucket counts as this many items of upkeep.
const ITEMS_PER_BUCKET: usize = 4;

/// What one stream adds: the index of a histogram, and the number of bits of a size.
type Samples = Box<[(u8, u8)]>;

#[derive(Default)]
pub(crate) struct StreamStats(Vec<OfDatabase>);

struct OfDatabase {
    streams: BTreeMap<Box<[u8]>, Samples>,
    /// How often each sample occurs.
    counts: BTreeMap<(u8, u8), u64>,
    /// Where the search for streams goes on; `None` if it is complete.
    position: Option<u64>,
}

impl OfDatabase {
    fn new() -> OfDatabase {
        OfDatabase {
            streams: BTreeMap::new(),
            counts: BTreeMap::new(),
            position: Some(0),
        }
    }

    fn put(&mut self, key: &[u8], samples: Option<Samples>) {
        if self.streams.get(key) == samples.as_ref() {
            return;
        }
        for sample in self.streams.remove(key).unwrap_or_default() {
            *self.counts.entry(sample).or_default() -= 1;
        }
        if let Some(samples) = samples {
            (samples.iter()).for_each(|sample| *self.counts.entry(*sample).or_default() += 1);
            self.streams.insert(key.into(), samples);
        }
    }
}

fn samples_of(entry: EntryRef<'_>) -> Option<Samples> {
    let Object::Stream(stream) = entry.resident_object()? else {
        return None;
    };
    let groups = stream.groups.iter();
    let sizes = groups.flat_map(|(_, it)| [(1, it.pending().len()), (2, it.consumers().len())]);
    let sizes = sizes.chain([(0, stream.groups.len())]);
    let bits = |size: usize| (usize::BITS - size.leading_zeros()) as u8;
    Some(
        sizes
            .map(|(histogram, size)| (histogram, bits(size)))
            .collect(),
    )
}

impl NoticeReader for StreamStats {
    fn read(&mut self, notice: Notice<'_>, store: &Store) {
        match notice {
            Notice::KeyWritten { db, key } | Notice::KeyRemoved { db, key } => {
                let place = store.find(db, store.hasher().key(key));
                self.0[db].put(key, place.and_then(|it| samples_of(store.entry(db, it))));
            }
            Notice::DatabaseReplaced { db } => self.0[db] = OfDatabase::new(),
            Notice::AllReplaced => {
                self.0 = store
                    .databases()
                    .iter()
                    .map(|_| OfDatabase::new())
                    .collect()
            }
        }
    }
}

/// A histogram's counts, each with the least size of its bin.
type Bins = Vec<(u64, u64)>;

impl StreamStats {
    /// Each histogram that is not empty, with its database and its name.
    pub(crate) fn histograms(&self) -> Vec<(usize, &'static str, Bins)> {
        let mut all = Vec::new();
        for (db, own) in self.0.iter().enumerate() {
            for (at, name) in (0..).zip(NAMES) {
                let counts = own
                    .counts
                    .range((at, 0)..(at + 1, 0))
                    .filter(|it| *it.1 > 0);
                let bins = Vec::from_iter(counts.map(|(&(_, bits), n)| ((1 << bits) >> 1, *n)));
                all.extend((!bins.is_empty()).then_some((db, name, bins)));
            }
        }
        all
    }
}

/// Begins or ends the counting, as the directive says.
pub(crate) fn configure(keyspace: &mut Keyspace, config: &Config) {
    match (
        config.stream_stats,
        keyspace.reader::<StreamStats>().is_some(),
    ) {
        (true, false) => keyspace.add_reader(Box::new(StreamStats::default())),
        (false, true) => keyspace.remove_reader::<StreamStats>(),
        _ => {}
    }
}

/// Looks for streams that are not counted yet. True if there is more to do.
pub(crate) fn upkeep(keyspace: &mut Keyspace, config: &Config, items: usize) -> bool {
    configure(keyspace, config);
    let Some(stats) = keyspace.reader::<StreamStats>() else {
        return false;
    };
    let Some(db) = stats.0.iter().position(|own| own.position.is_some()) else {
        return false;
    };
    let (mut position, mut found) = (stats.0[db].position, Vec::new());
    let table = keyspace.store.database(db).table();
    for _ in 0..items / ITEMS_PER_BUCKET {
        let Some(from) = position else { break };
        position = table.walk(from, |_, entry| {
            found.extend(samples_of(entry).map(|samples| (entry.key().to_vec(), samples)));
        });
    }
    let own = &mut keyspace
        .reader_mut::<StreamStats>()
        .expect("it was found")
        .0[db];
    own.position = position;
    (found.into_iter()).for_each(|(key, samples)| own.put(&key, Some(samples)));
    true
}

#[cfg(test)]
mod tests {
    use reprise_test_disk::Disk;

    use crate::engine::tests::node::{Node, config};

    #[test]
    fn the_histograms_follow_the_streams() {
        let mut node = Node::start(config(""), Disk::default());
        for line in [
            "XGROUP CREATE s g 0 MKSTREAM",
            "XADD s 1 a b",
            "XADD s 2 a b",
            "SET k v",
        ] {
            node.run(line);
        }
        assert!(!node.run("INFO streams").contains("Streams"));
        for (line, db, expected) in [
            ("CONFIG SET stream-stats yes", 0, ["1=1", "0=1", "0=1"]),
            ("XREADGROUP GROUP g c STREAMS s >", 0, ["1=1", "2=1", "1=1"]),
            ("XACK s g 1", 0, ["1=1", "1=1", "1=1"]),
            ("XGROUP CREATE s h 0", 0, ["2=1", "0=1,1=1", "0=1,1=1"]),
            ("COPY s t", 0, ["2=2", "0=2,1=2", "0=2,1=2"]),
            ("SET t v", 0, ["2=1", "0=1,1=1", "0=1,1=1"]),
            ("XGROUP DESTROY s h", 0, ["1=1", "1=1", "1=1"]),
            ("SWAPDB 0 2", 2, ["1=1", "1=1", "1=1"]),
            ("DEBUG RELOAD", 2, ["1=1", "1=1", "1=1"]),
        ] {
            node.run(line);
            node.advance(200);
            let info = node.run("INFO streams");
            assert_eq!(info.matches("_distrib_").count(), 3, "{line}: {info}");
            for (name, bins) in super::NAMES.into_iter().zip(expected) {
                let field = alloc::format!("db{db}_stream_distrib_{name}:{bins}");
                assert!(
                    info.split_whitespace().any(|it| it == field),
                    "{line}: {info}"
                );
            }
        }
    }
}
