//! One index in the catalog, with the work that brings it up to date after it was created, altered or loaded.
//!
//! First the keys of the database are scanned; queries wait for that. Then saved graphs are given to the vector fields, and
//! then the vectors that are left over are linked. Queries are exact meanwhile.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::Cell;

use reprise_keyspace::store::{EntryRef, Hasher, Object, Table};

use super::backlog::Backlog;
use super::{NAME_BYTES, Name};
use crate::index::SearchIndex;
use crate::schema::Definition;
use crate::vector::{DamagedGraph, GraphReader, VectorIndex};

/// Above this many vectors that wait for their links, each write links one: a query compares with all of them.
const UNLINKED_MAX: usize = 8192;

pub(crate) struct Entry {
    pub name: Name,
    pub index: SearchIndex,
    scan: Option<Scan>,
    backlog: Backlog,
    /// The index was created without a scan, so it may lack keys.
    is_partial: bool,
    graphs: Vec<SavedGraph>,
    /// Why the last saved graph could not be used.
    pub graph_error: Option<DamagedGraph>,
    /// The memory that the index does not count: its own, and that of `graphs`.
    own_bytes: usize,
    /// The index's memory, as the catalog has counted it.
    accounted: usize,
    /// The index is among the catalog's busy ones.
    is_queued: bool,
    /// The index has linked vectors in the background, so the data is loaded: until then, many of them may go again.
    has_linked: bool,
    /// Queries so far.
    pub uses: Cell<u64>,
    /// For each dialect, whether a query has had it.
    pub dialects: [Cell<bool>; 4],
    /// While its keys are being deleted: how many were written since the last step of that.
    pub writes_since_deletion: Option<usize>,
    /// When the index was last used in any way, when last written, and when its expiry is looked at; 0 for at once. In
    /// monotonic milliseconds.
    pub used_ms: Cell<u64>,
    pub(super) written_ms: Option<u64>,
    pub(super) check_ms: u64,
}

#[derive(Clone, Copy)]
struct Scan {
    /// The hash of the next keys.
    position: u64,
    /// The index has none of those yet, so it need not hear of their changes.
    is_first: bool,
}

/// The graph of a vector field from a snapshot.
struct SavedGraph {
    field: Name,
    chunks: Vec<Rc<[u8]>>,
    /// How many of them the reader has got.
    read: usize,
    reader: GraphReader,
}

impl SavedGraph {
    fn step(&mut self, vectors: &mut VectorIndex, units: usize) -> Result<bool, DamagedGraph> {
        let Some(chunk) = self.chunks.get(self.read) else {
            return self.reader.finish_step(vectors, units);
        };
        self.read += 1;
        self.reader.push(chunk).map(|()| false)
    }
}

impl Entry {
    pub(super) fn new(definition: Definition, secret: (u64, u64), scans: bool) -> Entry {
        let scan = Scan {
            position: 0,
            is_first: true,
        };
        Entry {
            name: definition.name[..].into(),
            own_bytes: size_of::<Entry>() + NAME_BYTES,
            index: SearchIndex::new(Rc::new(definition), secret),
            scan: scans.then_some(scan),
            backlog: Backlog::default(),
            is_partial: !scans,
            graphs: Vec::new(),
            graph_error: None,
            accounted: 0,
            is_queued: false,
            has_linked: false,
            uses: Cell::new(0),
            dialects: Default::default(),
            writes_since_deletion: None,
            used_ms: Cell::new(0),
            written_ms: None,
            check_ms: 0,
        }
    }

    pub(crate) fn definition(&self) -> &Rc<Definition> {
        self.index.definition()
    }

    /// Whether the scan has come to its end.
    pub(crate) fn is_built(&self) -> bool {
        self.scan.is_none()
    }

    /// Whether queries need not wait.
    pub(crate) fn is_current(&self) -> bool {
        self.is_built() && self.backlog.is_empty()
    }

    /// The share of the keys that have been scanned; below 1 for as long as queries wait.
    pub(crate) fn progress(&self) -> f64 {
        const END: f64 = (1u64 << 32) as f64;
        let scanned = if self.backlog.is_empty() { 1.0 } else { 0.99 };
        (self.scan).map_or(scanned, |scan| (scan.position >> 32) as f64 / END)
    }

    /// The number of vectors that are in no graph yet.
    pub(crate) fn unlinked(&self) -> usize {
        self.index.vectors().map(|(_, it)| it.unlinked()).sum()
    }

    pub(super) fn redefine(&mut self, definition: Definition) {
        self.backlog.interrupt();
        let old = self.index.definition();
        if definition.fields.len() > old.fields.len() {
            let (position, is_first) = (0, self.index.len() == 0);
            self.scan = Some(Scan { position, is_first });
        }
        self.index.redefine(Rc::new(definition));
    }

    /// Whether the scan has yet to come to a key, which the index does not have.
    #[inline]
    pub(super) fn will_scan(&self, key: &[u8], hasher: &Hasher) -> bool {
        (self.scan).is_some_and(|scan| scan.is_first && hasher.hash(key) >= scan.position)
    }

    pub(super) fn put(&mut self, key: &[u8], value: &Object, deadline: Option<u64>, now_ms: u64) {
        self.backlog
            .write(&mut self.index, key, Some(value), deadline);
        self.writes_since_deletion = self.writes_since_deletion.map(|writes| writes + 1);
        self.written_ms = Some(now_ms);
        self.used_ms.set(self.used_ms.get().max(now_ms));
        if self.has_linked && self.is_built() && self.unlinked() > UNLINKED_MAX {
            self.index.upkeep(1);
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        self.backlog.write(&mut self.index, key, None, None);
    }

    pub(super) fn set_deadline(&mut self, key: &[u8], deadline: Option<u64>) {
        self.backlog.set_deadline(&mut self.index, key, deadline);
    }

    /// Takes a key that the scan has come to; returns the units of work.
    pub(super) fn put_scanned(&mut self, found: EntryRef<'_>) -> usize {
        let write = |value: &Object| {
            self.backlog
                .write(&mut self.index, found.key(), Some(value), found.deadline())
        };
        found.read_collection(write).unwrap_or(0)
    }

    pub(super) fn has_backlog(&self) -> bool {
        self.backlog.needs_upkeep()
    }

    /// Does a step of the backlog.
    pub(super) fn catch_up(&mut self, keys: (&Table, &Hasher), units: usize) {
        self.backlog.step(&mut self.index, keys, units);
    }

    /// The same for a query, which may have to do all of it. Returns whether none is left.
    pub(super) fn catch_up_for_query(&mut self, keys: (&Table, &Hasher), units: usize) -> bool {
        let is_at_once = self.backlog.wait() || units == usize::MAX;
        self.catch_up(keys, units);
        while is_at_once && !self.backlog.is_empty() {
            self.catch_up(keys, units);
        }
        self.backlog.is_empty()
    }

    /// The hash of the keys that its scan comes to next.
    pub(super) fn scan_position(&self) -> Option<u64> {
        self.scan.map(|scan| scan.position)
    }

    /// Notes that the index's scan has come to this position, or to its end.
    pub(super) fn advance_scan(&mut self, next: Option<u64>) {
        self.scan = (self.scan.zip(next)).map(|(scan, position)| Scan { position, ..scan });
    }

    /// Keeps a chunk of a field's graph until the keys are there.
    pub(crate) fn add_graph_chunk(&mut self, field: &[u8], chunk: &[u8]) {
        if self
            .graphs
            .last()
            .is_none_or(|graph| *graph.field != *field)
        {
            self.graphs.push(SavedGraph {
                field: field.into(),
                chunks: Vec::new(),
                read: 0,
                reader: GraphReader::default(),
            });
        }
        self.own_bytes += chunk.len();
        let graph = self.graphs.last_mut().expect("it was added");
        graph.chunks.push(chunk.into());
    }

    /// The chunks of a graph that was loaded, and is not in its field yet.
    pub(crate) fn saved_graph(&self, field: &[u8]) -> Option<&[Rc<[u8]>]> {
        let graph = self.graphs.iter().find(|graph| *graph.field == *field)?;
        Some(&graph.chunks)
    }

    pub(super) fn needs_upkeep(&self) -> bool {
        !self.is_built()
            || self.has_backlog()
            || !self.graphs.is_empty()
            || self.index.needs_upkeep()
    }

    /// Notes that the index is taken from the busy ones, to have its turn.
    pub(super) fn dequeue(&mut self) {
        self.is_queued = false;
    }

    /// The work that follows the scan.
    pub(super) fn upkeep(&mut self, units: usize) {
        let Some(graph) = self.graphs.last_mut() else {
            self.index.upkeep(units);
            self.has_linked = true;
            return;
        };
        let vectors = (self.index.vectors_mut()).find(|(name, _)| **name == *graph.field);
        let outcome = vectors.map_or(Ok(true), |(_, vectors)| graph.step(vectors, units));
        if outcome != Ok(false) {
            self.own_bytes -= graph.chunks.iter().map(|it| it.len()).sum::<usize>();
            self.graph_error = outcome.err().or(self.graph_error);
            self.graphs.pop();
        }
    }

    /// After any change: brings the catalog's memory up to date, and joins the busy ones if there is work.
    #[inline]
    pub(super) fn settle(&mut self, bytes: &mut usize, busy: &mut VecDeque<Name>) {
        let memory = self.memory();
        *bytes = *bytes + memory - core::mem::replace(&mut self.accounted, memory);
        if !self.is_queued && self.needs_upkeep() {
            self.is_queued = true;
            busy.push_back(Rc::clone(&self.name));
        }
    }

    fn memory(&self) -> usize {
        self.own_bytes + self.backlog.memory() + self.index.memory()
    }

    pub(crate) fn accounted(&self) -> usize {
        self.accounted
    }

    pub(super) fn free_step(&mut self, budget: usize) -> bool {
        self.backlog.interrupt();
        self.backlog.free_step(budget) && self.index.free_step(budget)
    }

    /// Compares it with an index that is built afresh from the keys that it should have.
    pub(super) fn invariants(&self, table: &Table, hasher: &Hasher) {
        assert_eq!(self.accounted, self.memory());
        self.index.invariants();
        if !self.backlog.is_empty() || self.scan.is_some_and(|scan| !scan.is_first) {
            return;
        }
        let mut fresh = SearchIndex::new(Rc::clone(self.definition()), hasher.keys());
        let mut position = Some(0);
        while let Some(at) = position {
            position = table.walk(at, |_, entry| {
                let key = entry.key();
                if !self.will_scan(key, hasher) && (!self.is_partial || self.index.contains(key)) {
                    entry.read_collection(|value| fresh.write(key, Some(value), entry.deadline()));
                }
            });
        }
        self.index.assert_same(&fresh);
    }
}
