//! Which has the later data: the snapshot, or the append-only file.
//!
//! The bases of an append-only file are numbered in the order of their data, and a snapshot has a place in that order. A
//! *marker* records the place. It is an empty file beside the manifest, so it moves and is copied with the append-only file:
//!
//! ```text
//! <appendfilename>.<name>-<content>-<seq>[-<base>-<increment>-<bytes>].snapshot
//!
//! name      8 hex digits: a hash of `dbfilename`
//! content   16 hex digits: a hash of the snapshot's length, its first bytes and its checksum; 0 if there is no snapshot
//! seq       the append-only file has all of the snapshot's data if its base has this number or a higher one.
//!           0 for a snapshot that was taken while writes were logged, or that a start has found
//! base, …   the [`Extent`] of the append-only file then, if it was known: with `seq` 0 the least, otherwise the most
//! ```
//!
//! A snapshot's marker is durable before the snapshot gets its name, and the marker of the one before is removed
//! afterwards. A new base marks the snapshot that it finds. So whenever a process ends, the snapshot beside an append-only
//! file has a marker; one without has been put there by somebody else (see `load::choose`).
//!
//! A marker with `seq` 0 and an extent is only made beside a durable manifest. So it also tells a manifest that was lost
//! from one that a crash kept from being written, and each append-only file gets one when its first manifest is durable.
//!
//! Redis, Valkey and earlier releases ignore markers.

use super::outbox::{Outbox, Ticket};
use super::{Settings, file};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use reprise_base::face::{DiskRequest, FileId, OpenMode};
use xxhash_rust::xxh3::xxh3_64;

/// This many bytes at the start of a snapshot identify it: they have the time at which it was taken.
pub(super) const HEAD_BYTES: usize = 256;
/// This many bytes at the end of a snapshot identify it, too: they are its checksum.
pub(super) const TAIL_BYTES: usize = 8;

/// What identifies a snapshot's content.
#[derive(Debug, Default)]
pub(super) struct Fingerprint {
    pub head: Vec<u8>,
    pub tail: Vec<u8>,
    pub len: u64,
}

impl Fingerprint {
    /// Adds the next piece of a snapshot that is being written.
    pub(crate) fn update(&mut self, piece: &[u8]) {
        let room = HEAD_BYTES - self.head.len();
        self.head.extend(&piece[..piece.len().min(room)]);
        (self.tail).extend(&piece[piece.len().saturating_sub(TAIL_BYTES)..]);
        self.tail
            .drain(..self.tail.len().saturating_sub(TAIL_BYTES));
        self.len += piece.len() as u64;
    }
}

/// A snapshot file, or the lack of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SnapshotId {
    name: u32,
    content: u64,
}

impl SnapshotId {
    pub(crate) fn new(name: &str, content: Option<&Fingerprint>) -> SnapshotId {
        let hash =
            |it: &Fingerprint| xxh3_64(&[&it.head, &it.tail, &it.len.to_le_bytes()[..]].concat());
        SnapshotId {
            name: name_hash(name),
            content: content.map_or(0, hash),
        }
    }
}

fn name_hash(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}

/// How much an append-only file has: a base, and the number of bytes in its increments from a given one on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Extent {
    pub base_seq: u64,
    pub increment_seq: u64,
    pub bytes: u64,
}

/// The file with the later data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Later {
    Log,
    Snapshot,
}

/// The place of a snapshot among the bases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Marker {
    snapshot: SnapshotId,
    seq: u64,
    extent: Option<Extent>,
}

impl Marker {
    fn parse(file_name: &str, settings: &Settings) -> Option<Marker> {
        let rest = file_name.strip_prefix(&settings.append_filename)?;
        let fields = rest.strip_prefix('.')?.strip_suffix(".snapshot")?;
        let (name, rest) = fields.split_once('-')?;
        let (content, numbers) = rest.split_once('-')?;
        let numbers = numbers.split('-').map(|number| number.parse().ok());
        let (seq, extent) = match numbers.collect::<Option<Vec<u64>>>()?[..] {
            [seq] => (seq, None),
            [seq, base_seq, increment_seq, bytes] => (
                seq,
                Some(Extent {
                    base_seq,
                    increment_seq,
                    bytes,
                }),
            ),
            _ => return None,
        };
        Some(Marker {
            snapshot: SnapshotId {
                name: u32::from_str_radix(name, 16).ok()?,
                content: u64::from_str_radix(content, 16).ok()?,
            },
            seq: Some(seq).filter(|seq| *seq < i64::MAX as u64)?,
            extent,
        })
    }

    fn path(&self, settings: &Settings) -> String {
        let (SnapshotId { name, content }, seq) = (self.snapshot, self.seq);
        let log = &settings.append_filename;
        let text = |it: Extent| format!("-{}-{}-{}", it.base_seq, it.increment_seq, it.bytes);
        let extent = self.extent.map(text).unwrap_or_default();
        settings.aof_path(&format!(
            "{log}.{name:08x}-{content:016x}-{seq}{extent}.snapshot"
        ))
    }

    /// Creates the file. It is durable after the next sync of its directory.
    pub(crate) fn create(&self, file: FileId, settings: &Settings) -> [DiskRequest; 2] {
        let (path, mode) = (self.path(settings), OpenMode::Append);
        [
            DiskRequest::Open { file, path, mode },
            DiskRequest::Close { file },
        ]
    }
}

/// The snapshots and markers in `dir`.
#[derive(Debug, Default)]
pub(super) struct Order {
    /// The snapshots that a start may find. The first has the name with which this process has started.
    snapshots: Vec<SnapshotId>,
    /// The markers that may exist.
    markers: Vec<Marker>,
    /// The lowest number for a base that begins now: it comes after all snapshots so far.
    pub next_base_seq: u64,
    /// The append-only file in `dir` is another server's.
    pub log_is_foreign: bool,
    /// Where the append-only file ends, while nothing is written to it.
    pub log_end: Option<Extent>,
}

impl Order {
    /// Reads the markers among the names in the directory of the append-only file.
    pub(crate) fn read(names: &[String], settings: &Settings) -> Order {
        let parse = |name: &String| Marker::parse(name, settings);
        let mut markers = Vec::from_iter(names.iter().filter_map(parse));
        markers.sort_by_key(|it| (it.seq, it.snapshot.name, it.snapshot.content, it.extent));
        Order {
            next_base_seq: markers.last().map_or(0, |marker| marker.seq),
            markers,
            ..Order::default()
        }
    }

    /// `dir` was changed. An append-only file there is not ours before we have written a base.
    pub(crate) fn enter_new_dir(&mut self, settings: &Settings) {
        self.snapshots = Vec::from([SnapshotId::new(&settings.db_filename, None)]);
        self.markers.clear();
        self.log_is_foreign = true;
        self.log_end = None;
    }

    /// Whether the append-only file was last used by a server that writes markers.
    pub(crate) fn has_markers(&self) -> bool {
        !self.markers.is_empty()
    }

    /// Whether a server with this `dbfilename` has used the append-only file.
    pub(crate) fn knows_name(&self, name: &str) -> bool {
        (self.markers.iter()).any(|marker| marker.snapshot.name == name_hash(name))
    }

    fn marker_of(&self, snapshot: SnapshotId) -> Option<Marker> {
        let own = (self.markers.iter()).filter(|marker| marker.snapshot == snapshot);
        own.max_by_key(|marker| marker.seq).copied()
    }

    /// Which is later: this snapshot, or the append-only file with this base and these increments (number and length).
    /// `None` if the snapshot has no marker, or if somebody else has shortened or continued the append-only file.
    pub(crate) fn later(
        &self,
        snapshot: SnapshotId,
        base_seq: u64,
        increments: &[(u64, u64)],
    ) -> Option<Later> {
        let marker = self.marker_of(snapshot)?;
        // (A later base has replaced the one that the marker knows, and an earlier one is an old copy.)
        let same_base = marker.extent.filter(|then| then.base_seq == base_seq);
        let change = same_base.map(|then| {
            let counted = increments
                .iter()
                .filter(|(seq, _)| *seq >= then.increment_seq);
            counted.map(|(_, len)| len).sum::<u64>().cmp(&then.bytes)
        });
        let is_old_copy = marker.extent.is_some_and(|then| base_seq < then.base_seq);
        match marker.seq <= base_seq {
            true => (!is_old_copy && change != Some(Ordering::Less)).then_some(Later::Log),
            false => (change != Some(Ordering::Greater)).then_some(Later::Snapshot),
        }
    }

    /// Whether a start would still take the append-only file for the later one, if its last increment were cut to this extent.
    pub(crate) fn allows(&self, cut: Extent) -> bool {
        let extents = self.markers.iter().filter_map(|marker| marker.extent);
        (extents.filter(|then| then.base_seq == cut.base_seq)).all(|then| {
            then.bytes <= cut.bytes || (1..cut.increment_seq).contains(&then.increment_seq)
        })
    }

    /// Whether the markers show that there was a manifest. `has_writes`: some increment is not empty. (A crash while
    /// the append-only file is first created leaves parts without one, but none that anybody has counted on.)
    pub(crate) fn proves_manifest(&self, has_writes: bool) -> bool {
        (self.markers.iter()).any(|it| it.seq == 0 && (has_writes || it.extent.is_some()))
    }

    /// The manifest with this base is durable: adds a marker that proves so. It does not change which file is later, since
    /// the marker with the highest `seq` counts. If it cannot be created, the next start tries again.
    pub(crate) fn prove_manifest(
        &mut self,
        base_seq: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let Some(&snapshot) = self.snapshots.first() else {
            return;
        };
        let least = Extent {
            base_seq,
            increment_seq: 0,
            bytes: 0,
        };
        let marker = self.mark(snapshot, 0, Some(least));
        for request in marker.create(file::BASE_MARKER, settings) {
            outbox.disk(request, Ticket::Nobody);
        }
    }

    /// This snapshot is on the disk, or is about to be. False if that was known.
    pub(crate) fn add_snapshot(&mut self, snapshot: SnapshotId) -> bool {
        let is_new = !self.snapshots.contains(&snapshot);
        self.snapshots.extend(is_new.then_some(snapshot));
        is_new
    }

    /// The marker for a new snapshot, which the caller creates.
    pub(crate) fn mark(
        &mut self,
        snapshot: SnapshotId,
        seq: u64,
        extent: Option<Extent>,
    ) -> Marker {
        let marker = Marker {
            snapshot,
            seq,
            extent,
        };
        if !self.markers.contains(&marker) {
            self.markers.push(marker);
        }
        marker
    }

    /// Whether a snapshot that a start may find has no marker.
    pub(crate) fn lacks_marker(&self) -> bool {
        (self.snapshots.iter()).any(|snapshot| self.marker_of(*snapshot).is_none())
    }

    /// The markers that must exist before a manifest lists the base with this number. The caller creates all of them,
    /// since an earlier attempt may have failed.
    pub(crate) fn mark_for_base(&mut self, seq: u64) -> Vec<Marker> {
        let mark = |snapshot| match self.marker_of(snapshot) {
            Some(marker) => marker,
            None => Marker {
                snapshot,
                seq,
                extent: None,
            },
        };
        let markers = Vec::from_iter(self.snapshots.iter().copied().map(mark));
        for marker in &markers {
            self.mark(marker.snapshot, marker.seq, marker.extent);
        }
        markers
    }

    /// A snapshot is durable under its name: removes the markers of those that it has replaced, and of earlier ones that
    /// were saved under a name of their own.
    pub(crate) fn on_saved(&mut self, saved: SnapshotId, settings: &Settings, outbox: &mut Outbox) {
        let usual = self.snapshots.first().map_or(saved.name, |it| it.name);
        let stays = |it: &SnapshotId| *it == saved || it.name == usual && usual != saved.name;
        self.retain(stays, settings, outbox);
    }

    /// A new snapshot has not got its name: removes its marker.
    pub(crate) fn on_not_saved(
        &mut self,
        lost: SnapshotId,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        self.retain(|it| *it != lost, settings, outbox);
    }

    fn retain(
        &mut self,
        stays: impl Fn(&SnapshotId) -> bool,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        self.snapshots.retain(&stays);
        let is_obsolete = |it: &mut Marker| !self.log_is_foreign && !stays(&it.snapshot);
        for marker in self.markers.extract_if(.., is_obsolete) {
            let path = marker.path(settings);
            outbox.remove(path);
        }
    }
}
