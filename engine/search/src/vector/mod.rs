//! VECTOR fields: the documents whose vectors are nearest to a query's, or within a distance of it.
//!
//! A [`VectorIndex`] keeps the vectors of one field. Those of hashes are not copied: it shares the memory in which the
//! hash has them. With HNSW it also has a graph, which is that of vector sets. A new vector is only stored, and linked
//! into the graph later, by upkeep; until then each search compares it, so it is found at once.
//!
//! A query searches a clone, which stays as it is while the index changes. [`GraphWriter`] and [`GraphReader`]
//! carry the graph through a snapshot.

mod distance;
mod index;
mod options;
mod query;
mod saved;
mod search;
#[cfg(test)]
mod tests;
mod value;

pub(crate) use distance::distance_text;
pub(crate) use index::VectorIndex;
pub(crate) use options::{InfoValue, VectorOptions};
pub(crate) use query::VectorQuery;
pub(crate) use saved::{DamagedGraph, GraphReader, GraphWriter};
pub(crate) use search::{Candidates, Neighbour};
pub(crate) use value::Vectors;
