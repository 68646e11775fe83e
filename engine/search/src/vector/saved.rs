//! The saved form of a graph: chunks of bytes, with little-endian numbers.
//!
//! ```text
//! first chunk    version u8 (1) | shape u64 | nodes u32
//! other chunks   node …                                      whole ones, in the order of their numbers
//!
//! node           fingerprint u64 | top level u8 | level …    from level 0 up
//! level          links u16 | number of a node u32 …
//! ```
//!
//! `shape` is the XXH3 of the field's type, dimensions, distance and links, as text. `fingerprint` is that of the
//! vector's bytes. The vectors themselves are in the keys, and any key with an equal vector can take a node. So a graph
//! need not be of the same moment as the keys: a node that nobody takes is removed as a deleted one would be, and a
//! vector without a node is linked later.

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::future::Future;
use core::mem;
use core::pin::Pin;

use reprise_keyspace::data::pace::{LOOKUP, Pace, step};
use reprise_value::ordered_map::OrderedMap;
use reprise_vector::graph::{Graph, MAX_LEVEL, capacity};
use reprise_vector::{Links, Metric, NearElement, Paged};

use super::distance::Numbered;
use super::index::{State, VectorIndex};
use super::options::VectorOptions;
use super::value::Vector;

const VERSION: u8 = 1;

/// A chunk ends after the node with which it has this many bytes.
const CHUNK_BYTES: usize = 16 * 1024;

/// Why a saved graph cannot be used. The index is whole without it, and builds another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct DamagedGraph(&'static str);

/// Gives the chunks of a graph as it was when the writer was made.
#[derive(Debug)]
pub(crate) struct GraphWriter {
    state: Rc<State>,
    /// The next node; `None` before the first chunk.
    next: Option<u32>,
}

impl GraphWriter {
    /// `None` if the index has no graph, or an empty one.
    pub(crate) fn new(index: &VectorIndex) -> Option<GraphWriter> {
        (!index.state.graph.is_empty()).then(|| GraphWriter {
            state: Rc::clone(&index.state),
            next: None,
        })
    }
}

impl Iterator for GraphWriter {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let (state, graph, mut chunk) = (&*self.state, &self.state.graph, Vec::new());
        let Some(next) = &mut self.next else {
            self.next = Some(0);
            chunk.push(VERSION);
            chunk.extend(shape(&state.options).to_le_bytes());
            chunk.extend((graph.len() as u32).to_le_bytes());
            return Some(chunk);
        };
        while chunk.len() < CHUNK_BYTES && (*next as usize) < graph.len() {
            let size = state.options.space.size();
            chunk.extend(state.vectors.at(*next).fingerprint(size).to_le_bytes());
            chunk.push(graph.level(*next) as u8);
            for level in 0..=graph.level(*next) {
                let links = graph.links(*next, level);
                chunk.extend((links.len() as u16).to_le_bytes());
                chunk.extend(links.iter().flat_map(|link| link.to_le_bytes()));
            }
            *next += 1;
        }
        Some(chunk).filter(|chunk| !chunk.is_empty())
    }
}

/// Reads a graph, and gives it to an index that has its vectors.
#[derive(Default)]
pub(crate) struct GraphReader {
    saved: Option<Saved>,
    stage: Stage,
    /// The documents that the index has changed since `Restoring` began.
    changed: Rc<RefCell<Vec<u32>>>,
}

#[derive(Default)]
enum Stage {
    #[default]
    Reading,
    /// A second index is made of the first one's vectors and the graph.
    Restoring(Restoring),
    /// The new index gets the changes: in each step all new ones, and some of the older ones, which the number counts.
    CatchingUp(VectorIndex, usize),
    /// The index that was replaced.
    Freeing(VectorIndex),
}

type Restoring = Pin<Box<dyn Future<Output = Result<Option<State>, DamagedGraph>>>>;

/// A graph whose links lead to nodes, but may not lead back.
struct Saved {
    shape: u64,
    nodes: u32,
    graph: Graph,
    fingerprints: Vec<u64>,
}

impl GraphReader {
    /// Reads the next chunk.
    ///
    /// # Errors
    /// It is malformed.
    pub(crate) fn push(&mut self, mut chunk: &[u8]) -> Result<(), DamagedGraph> {
        let chunk = &mut chunk;
        if self.saved.is_none() && take(chunk)? != [VERSION] {
            return Err(DamagedGraph("its version is unknown"));
        }
        let saved = match &mut self.saved {
            Some(saved) => saved,
            none => none.insert(Saved {
                shape: u64::from_le_bytes(take(chunk)?),
                nodes: u32::from_le_bytes(take(chunk)?),
                graph: Graph::default(),
                fingerprints: Vec::new(),
            }),
        };
        while !chunk.is_empty() {
            saved.read_node(chunk)?;
        }
        Ok(())
    }

    /// After the last chunk and the last key: does about `units` units of the work that gives the graph to the index, and
    /// returns whether that is done. The index may change between the steps.
    ///
    /// # Errors
    /// The graph is incomplete or inconsistent, or of a field with other options.
    pub(crate) fn finish_step(
        &mut self,
        index: &mut VectorIndex,
        units: usize,
    ) -> Result<bool, DamagedGraph> {
        self.stage = match mem::take(&mut self.stage) {
            Stage::Reading => {
                let saved = self.saved.take().ok_or(DamagedGraph("it has no chunk"))?;
                index.changed = Rc::downgrade(&self.changed);
                let work = restore(saved, Rc::clone(&index.state), Pace::new(units));
                Stage::Restoring(Box::pin(work))
            }
            Stage::Restoring(mut work) => match step(work.as_mut()).transpose()? {
                None => Stage::Restoring(work),
                Some(Some(new)) => Stage::CatchingUp(new.into(), self.changed.borrow().len()),
                Some(None) => return Ok(true),
            },
            // This is another index than at the beginning.
            Stage::CatchingUp(new, _) if index.changed.as_ptr() != Rc::as_ptr(&self.changed) => {
                Stage::Freeing(new)
            }
            Stage::CatchingUp(mut new, left) => {
                // A change may take as long as some hundred comparisons.
                let left = left.saturating_sub(1 + units / index.state.options.space.units(256));
                for doc in self.changed.borrow_mut().drain(left..) {
                    new.put(doc, index.state.vectors_of(doc).cloned().collect());
                }
                match left {
                    0 => Stage::Freeing(mem::replace(index, new)),
                    _ => Stage::CatchingUp(new, left),
                }
            }
            Stage::Freeing(mut old) => match old.free_step(1 + units / LOOKUP) {
                true => return Ok(true),
                false => Stage::Freeing(old),
            },
        };
        Ok(false)
    }
}

impl Saved {
    fn read_node(&mut self, chunk: &mut &[u8]) -> Result<(), DamagedGraph> {
        let (fingerprint, [top]) = (u64::from_le_bytes(take(chunk)?), take(chunk)?);
        if self.graph.len() == self.nodes as usize || usize::from(top) > MAX_LEVEL {
            return Err(DamagedGraph("it has too many nodes or levels"));
        }
        let ground = self.read_links(chunk)?;
        let above: Result<_, _> = (0..top).map(|_| self.read_links(chunk)).collect();
        self.graph.push(ground, above?);
        self.fingerprints.push(fingerprint);
        Ok(())
    }

    fn read_links(&self, chunk: &mut &[u8]) -> Result<Links, DamagedGraph> {
        let count = u16::from_le_bytes(take(chunk)?);
        let bytes = chunk.split_off(..4 * usize::from(count)).ok_or(CUT_OFF)?;
        let links = bytes.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it));
        let mut links: Vec<u32> = links.collect();
        let read = Links::new(&links, (0, f32::NAN));
        links.sort_unstable();
        let is_valid = links.is_sorted_by(|a, b| a < b) && links.last() < Some(&self.nodes);
        is_valid
            .then_some(read)
            .ok_or(DamagedGraph("a link is repeated or leads nowhere"))
    }

    async fn validate(&self, options: &VectorOptions, pace: &mut Pace) -> Result<(), DamagedGraph> {
        const ONE_WAY: DamagedGraph = DamagedGraph("a link does not lead back");
        let hnsw = (options.hnsw.filter(|_| self.shape == shape(options)))
            .ok_or(DamagedGraph("it is of a field with other options"))?;
        let graph = &self.graph;
        if graph.len() < self.nodes as usize {
            return Err(CUT_OFF);
        }
        for node in 0..self.nodes {
            let is_full = |level| graph.links(node, level).len() > capacity(level, hnsw.links());
            if (0..=graph.level(node)).any(is_full) {
                return Err(DamagedGraph("a node has too many links"));
            }
            pace.spend(1).await;
        }
        let (mut back, mut forth) = (0, 0);
        for node in 0..self.nodes {
            let (earlier, later) = graph.count_links(node).ok_or(ONE_WAY)?;
            (back, forth) = (back + earlier, forth + later);
            pace.spend(1 + earlier * LOOKUP / 4).await;
        }
        if back == forth { Ok(()) } else { Err(ONE_WAY) }
    }
}

const CUT_OFF: DamagedGraph = DamagedGraph("it is cut off");

fn take<const N: usize>(chunk: &mut &[u8]) -> Result<[u8; N], DamagedGraph> {
    let (bytes, rest) = chunk.split_first_chunk().ok_or(CUT_OFF)?;
    *chunk = rest;
    Ok(*bytes)
}

/// A hash of the options that a graph depends on.
fn shape(options: &VectorOptions) -> u64 {
    let (component, distance) = (options.type_name(), options.distance_name());
    let (dim, links) = (options.space.dim, options.hnsw.map_or(0, |it| it.links()));
    xxhash_rust::xxh3::xxh3_64(format!("{component} {dim} {distance} {links}").as_bytes())
}

/// The vectors of `old` with the saved graph; `None` if a new graph is better, because too many of its nodes are gone.
async fn restore(
    saved: Saved,
    old: Rc<State>,
    mut pace: Pace,
) -> Result<Option<State>, DamagedGraph> {
    saved.validate(&old.options, &mut pace).await?;
    let (space, mut new) = (old.options.space, State::new(old.options));
    let mut unplaced = OrderedMap::default();
    for (number, vector) in (0u32..).zip(old.vectors.iter()) {
        unplaced.insert((vector.fingerprint(space.size()), number), ());
        pace.spend(LOOKUP + space.units(2)).await;
    }
    let mut gaps = Vec::new();
    for (node, fingerprint) in (0u32..).zip(saved.fingerprints) {
        let equal = unplaced.floor(&(fingerprint, u32::MAX)).map(|it| *it.0);
        if let Some(key) = equal.filter(|key| key.0 == fingerprint) {
            unplaced.remove(&key);
            new.vectors.push(old.vectors.at(key.1).clone());
        } else {
            gaps.push(node);
            new.vectors.push(Vector::gap());
        }
        pace.spend(2 * LOOKUP).await;
    }
    if gaps.len() > new.vectors.len() / 2 {
        return Ok(None);
    }
    new.graph = saved.graph;
    let links = old.options.hnsw.map_or(0, |hnsw| hnsw.links());
    // From the end, so that no gap gets another number.
    for gap in gaps.into_iter().rev() {
        let metric = WithGaps(Numbered::new(space, &new.vectors), &new.vectors);
        new.graph.remove(gap, links, &metric);
        pace.spend(LOOKUP + metric.0.units()).await;
        new.vectors.swap_remove(gap);
    }
    for ((_, number), ()) in unplaced.iter() {
        new.vectors.push(old.vectors.at(*number).clone());
        pace.spend(LOOKUP).await;
    }
    for number in 0..new.vectors.len() as u32 {
        new.register(number);
        pace.spend(LOOKUP).await;
    }
    Ok(Some(new))
}

/// Distances among vectors of which some are gaps. Those are farther from all than any vector.
struct WithGaps<'a>(Numbered<'a>, &'a Paged<Vector>);

impl WithGaps<'_> {
    fn are_vectors(&self, a: u32, b: u32) -> bool {
        !self.1.at(a).is_gap() && !self.1.at(b).is_gap()
    }
}

impl Metric for WithGaps<'_> {
    fn between(&self, a: u32, b: u32) -> f32 {
        match self.are_vectors(a, b) {
            true => self.0.between(a, b),
            false => f32::INFINITY,
        }
    }

    fn are_twins(&self, a: u32, b: u32) -> bool {
        self.are_vectors(a, b) && self.0.are_twins(a, b)
    }

    fn measure(&self, from: u32, others: &mut [NearElement]) {
        for other in others {
            other.set_distance(self.between(from, other.element()));
        }
    }
}
