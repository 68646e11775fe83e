//! The vector of a query, and its options.

use alloc::format;
use alloc::string::String;

use reprise_keyspace::data::options::is;

use super::options::{POSITIVE, VectorOptions, integer, positive};
use super::value::Vector;

/// What KNN and VECTOR_RANGE look for, and how hard.
#[derive(Clone, Debug)]
pub(crate) struct VectorQuery {
    pub(super) vector: Vector,
    /// EF_RUNTIME; at first 0 for a FLAT field.
    pub(super) effort: usize,
    pub(super) epsilon: f64,
    /// Every candidate is compared, even if there is a graph.
    pub(super) is_exact: bool,
}

impl VectorQuery {
    /// A query of a field for the vector in `blob`.
    ///
    /// # Errors
    /// The message for the client.
    pub(crate) fn new(options: &VectorOptions, blob: &[u8]) -> Result<VectorQuery, String> {
        const ERROR: &str = "SEARCH_QUERY_BAD Error parsing vector similarity query: query vector";
        let (len, size) = (blob.len(), options.space.size());
        if len != size {
            return Err(format!(
                "{ERROR} blob size ({len}) does not match index's expected size ({size})."
            ));
        }
        let vector = Vector::new(&options.space, blob.into(), 0)
            .ok_or_else(|| format!("{ERROR} has an element that is infinite or not a number"))?;
        Ok(VectorQuery {
            vector,
            effort: options.hnsw.map_or(0, |hnsw| hnsw.ef_runtime),
            epsilon: options.hnsw.map_or(0.0, |hnsw| hnsw.epsilon),
            is_exact: false,
        })
    }

    /// Like [`VectorQuery::set`], but a FLAT field refuses what tunes a graph.
    pub(crate) fn set_in_query(&mut self, name: &[u8], value: &[u8]) -> Result<(), String> {
        let tunes_graph = ["EF_RUNTIME", "EPSILON"]
            .into_iter()
            .find(|it| is(name, it));
        match tunes_graph.filter(|_| self.effort == 0) {
            Some(name) => Err(format!(
                "SEARCH_OPTION_INVALID Error parsing vector similarity parameters: Invalid option ({name})"
            )),
            None => self.set(name, value),
        }
    }

    /// Sets an option; its name has no `$`.
    ///
    /// # Errors
    /// The message for the client.
    pub(crate) fn set(&mut self, name: &[u8], value: &[u8]) -> Result<(), String> {
        let name = String::from_utf8_lossy(name).to_ascii_uppercase();
        let error = |why| {
            format!(
                "SEARCH_OPTION_INVALID Error parsing vector similarity parameters: {why} ({name})"
            )
        };
        let invalid = || error("Invalid value was given");
        match name.as_str() {
            // FLAT needs neither, but RedisVL's hybrid queries have them whatever the field is.
            "EF_RUNTIME" | "SEARCH_WINDOW_SIZE" => {
                self.effort = integer(value, POSITIVE).map_err(|_| invalid())?
            }
            "EPSILON" => self.epsilon = positive(value).map_err(|_| invalid())?,
            "HYBRID_POLICY" if value.eq_ignore_ascii_case(b"ADHOC_BF") => self.is_exact = true,
            "HYBRID_POLICY" if value.eq_ignore_ascii_case(b"BATCHES") => self.is_exact = false,
            "HYBRID_POLICY" => return Err(error("invalid hybrid policy was given")),
            // `BATCH_SIZE` and `SHARD_K_RATIO` let Redis do less. Here a filter applies inside one search, and each shard
            // gives k hits.
            "BATCH_SIZE" => drop(integer(value, POSITIVE).map_err(|_| invalid())?),
            // These tune the graph and the compression of SVS-VAMANA.
            "SEARCH_BUFFER_CAPACITY" => drop(integer(value, POSITIVE).map_err(|_| invalid())?),
            "USE_SEARCH_HISTORY" if ["OFF", "ON", "AUTO"].iter().any(|it| is(value, it)) => {}
            "SHARD_K_RATIO" if positive(value).is_ok_and(|ratio| ratio <= 1.0) => {}
            "SHARD_K_RATIO" | "USE_SEARCH_HISTORY" => return Err(invalid()),
            _ => return Err(error("Invalid option")),
        }
        Ok(())
    }
}
