//! The options of a VECTOR field, and their words in FT.CREATE and FT.INFO.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_value::number::{parse_f64, parse_i64};
use reprise_vector::MAX_DIM;
use reprise_vector::encoded::Component;

use super::distance::{Distance, Space};

const COMPONENTS: [(&str, Component); 6] = [
    ("BFLOAT16", Component::BFloat16),
    ("FLOAT16", Component::Float16),
    ("FLOAT32", Component::Float32),
    ("FLOAT64", Component::Float64),
    ("INT8", Component::Int8),
    ("UINT8", Component::Uint8),
];

const DISTANCES: [(&str, Distance); 3] = [
    ("COSINE", Distance::Cosine),
    ("IP", Distance::InnerProduct),
    ("L2", Distance::Euclidean),
];

/// Another kind of graph, which serves the same queries.
const SVS: &str = "SVS-VAMANA";

/// Vectors are never compressed here, so these change nothing.
const COMPRESSIONS: [&str; 7] = [
    "SQ8",
    "LVQ8",
    "LVQ4",
    "LVQ4x4",
    "LVQ4x8",
    "LeanVec4x8",
    "LeanVec8x8",
];

/// Linking one vector is not interrupted, and takes time in proportion to both.
const MAX_M: usize = 512;
const MAX_EF_CONSTRUCTION: usize = 4096;

/// Any positive number that a command may name.
pub(super) const POSITIVE: RangeInclusive<usize> = 1..=u32::MAX as usize;

/// What FT.CREATE says about a VECTOR field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct VectorOptions {
    pub(super) space: Space,
    /// `None` for FLAT.
    pub(super) hnsw: Option<Hnsw>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Hnsw {
    m: usize,
    ef_construction: usize,
    /// Among how many near vectors a search chooses, unless the query says otherwise.
    pub ef_runtime: usize,
    /// By what share of its radius a search for a range looks beyond it, unless the query says otherwise.
    pub epsilon: f64,
}

impl Hnsw {
    const DEFAULT: Hnsw = Hnsw {
        m: 16,
        ef_construction: 200,
        ef_runtime: 10,
        epsilon: 0.01,
    };

    /// How many links a new vector gets on each level. The graph needs a few to stay connected.
    pub(crate) fn links(&self) -> usize {
        self.m.max(*reprise_vector::M.start())
    }

    /// Among how many near vectors these links are chosen.
    pub(crate) fn linking_effort(&self) -> usize {
        self.ef_construction.max(self.links())
    }
}

/// The value of an option in FT.INFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InfoValue {
    /// A name.
    Text(&'static str),
    /// A number.
    Integer(usize),
}

impl VectorOptions {
    /// Parses the words that follow `VECTOR`; also returns how many of them it has used.
    ///
    /// # Errors
    /// The message for the client.
    pub(crate) fn parse(words: &[&[u8]]) -> Result<(VectorOptions, usize), String> {
        let (algorithm, mut hnsw) = parse_algorithm(words.first().copied())?;
        let pairs = parse_pairs(&words[1..])?;
        let (mut component, mut dim, mut distance) = (None, None, None);
        let is_svs = algorithm == SVS;
        let (linking_effort, effort) = match is_svs {
            true => ("CONSTRUCTION_WINDOW_SIZE", "SEARCH_WINDOW_SIZE"),
            false => ("EF_CONSTRUCTION", "EF_RUNTIME"),
        };
        for [name, value] in pairs {
            let name = String::from_utf8_lossy(name).to_ascii_uppercase();
            let bad = |why: String| {
                format!(
                    "SEARCH_PARSE_ARGS Bad arguments for vector similarity {algorithm} index `{name}`: {why}"
                )
            };
            match (name.as_str(), &mut hnsw) {
                ("TYPE", _) => component = Some(named(&COMPONENTS, value).map_err(bad)?),
                ("DIM", _) => dim = Some(integer(value, 1..=MAX_DIM).map_err(bad)?),
                ("DISTANCE_METRIC", _) => distance = Some(named(&DISTANCES, value).map_err(bad)?),
                // Hints for allocation. An index grows in small pieces anyway.
                ("INITIAL_CAP" | "BLOCK_SIZE", _) => {
                    integer(value, 0..=*POSITIVE.end()).map_err(bad)?;
                }
                ("M", Some(hnsw)) if !is_svs => hnsw.m = integer(value, 2..=MAX_M).map_err(bad)?,
                ("GRAPH_MAX_DEGREE", Some(hnsw)) if is_svs => {
                    hnsw.m = (integer(value, 1..=2 * MAX_M).map_err(bad)? / 2).max(2);
                }
                (name, Some(hnsw)) if name == linking_effort => {
                    hnsw.ef_construction = integer(value, 1..=MAX_EF_CONSTRUCTION).map_err(bad)?;
                }
                (name, Some(hnsw)) if name == effort => {
                    hnsw.ef_runtime = integer(value, POSITIVE).map_err(bad)?;
                }
                ("EPSILON", Some(hnsw)) if parse_f64(value) == Some(0.0) => {
                    hnsw.epsilon = Hnsw::DEFAULT.epsilon
                }
                ("EPSILON", Some(hnsw)) => hnsw.epsilon = positive(value).map_err(bad)?,
                ("COMPRESSION", Some(_)) => {
                    named(&COMPRESSIONS.map(|it| (it, ())), value).map_err(bad)?
                }
                ("TRAINING_THRESHOLD" | "REDUCE", Some(_)) => {
                    integer(value, 0..=*POSITIVE.end()).map_err(bad)?;
                }
                _ => {
                    return Err(format!(
                        "SEARCH_PARSE_ARGS Bad arguments for algorithm {algorithm}: {name}"
                    ));
                }
            }
        }
        let missing = |name| {
            format!(
                "SEARCH_PARSE_ARGS Missing mandatory parameter: cannot create {algorithm} index without specifying {name} argument"
            )
        };
        let space = Space {
            component: component.ok_or_else(|| missing("TYPE"))?,
            dim: dim.ok_or_else(|| missing("DIM"))?,
            distance: distance.ok_or_else(|| missing("DISTANCE_METRIC"))?,
        };
        Ok((VectorOptions { space, hnsw }, 2 + 2 * pairs.len()))
    }

    /// The words that [`VectorOptions::parse`] turns into these options.
    pub(crate) fn words(&self) -> Vec<Vec<u8>> {
        let mut pairs = vec![
            ("TYPE", self.type_name().into()),
            ("DIM", self.space.dim.to_string()),
            ("DISTANCE_METRIC", self.distance_name().into()),
        ];
        if let Some(hnsw) = &self.hnsw {
            pairs.extend([
                ("M", hnsw.m.to_string()),
                ("EF_CONSTRUCTION", hnsw.ef_construction.to_string()),
                ("EF_RUNTIME", hnsw.ef_runtime.to_string()),
                ("EPSILON", hnsw.epsilon.to_string()),
            ]);
        }
        let start = [self.algorithm().into(), (2 * pairs.len()).to_string()];
        let rest = (pairs.into_iter()).flat_map(|(name, value)| [name.into(), value]);
        (start.into_iter().chain(rest))
            .map(String::into_bytes)
            .collect()
    }

    /// The options among the field's attributes in FT.INFO.
    pub(crate) fn info(&self) -> Vec<(&'static str, InfoValue)> {
        let mut pairs = vec![
            ("algorithm", InfoValue::Text(self.algorithm())),
            ("data_type", InfoValue::Text(self.type_name())),
            ("dim", InfoValue::Integer(self.space.dim)),
            ("distance_metric", InfoValue::Text(self.distance_name())),
        ];
        if let Some(hnsw) = &self.hnsw {
            pairs.extend([
                ("M", InfoValue::Integer(hnsw.m)),
                ("ef_construction", InfoValue::Integer(hnsw.ef_construction)),
                ("ef_runtime", InfoValue::Integer(hnsw.ef_runtime)),
            ]);
        }
        pairs
    }

    /// A distance as a score that grows with similarity, from 0 to 1 for vectors of length 1. FT.HYBRID combines these.
    pub(crate) fn similarity(&self, distance: f64) -> f64 {
        match self.space.distance {
            Distance::Cosine | Distance::InnerProduct => 1.0 - distance / 2.0,
            Distance::Euclidean | Distance::Inverted => 1.0 / (1.0 + distance),
        }
    }

    fn algorithm(&self) -> &'static str {
        if self.hnsw.is_some() { "HNSW" } else { "FLAT" }
    }

    pub(super) fn type_name(&self) -> &'static str {
        name_of(&COMPONENTS, self.space.component)
    }

    pub(super) fn distance_name(&self) -> &'static str {
        name_of(&DISTANCES, self.space.distance)
    }
}

fn parse_algorithm(word: Option<&[u8]>) -> Result<(&'static str, Option<Hnsw>), String> {
    let why = match word.map(<[u8]>::to_ascii_uppercase).as_deref() {
        Some(b"FLAT") => return Ok(("FLAT", None)),
        Some(b"HNSW") => return Ok(("HNSW", Some(Hnsw::DEFAULT))),
        Some(b"SVS-VAMANA") => return Ok((SVS, Some(Hnsw::DEFAULT))),
        Some(_) => "Unknown argument",
        None => "Expected an argument, but none provided",
    };
    Err(format!(
        "SEARCH_PARSE_ARGS Bad arguments for vector similarity algorithm: {why}"
    ))
}

/// A number of words, and that many words as names and values.
fn parse_pairs<'a, 'w>(words: &'a [&'w [u8]]) -> Result<&'a [[&'w [u8]; 2]], String> {
    let bad = |why| {
        format!("SEARCH_PARSE_ARGS Bad arguments for vector similarity number of parameters: {why}")
    };
    let Some((count, words)) = words.split_first() else {
        return Err(bad("Expected an argument, but none provided".into()));
    };
    let count = integer(count, 0..=*POSITIVE.end()).map_err(bad)?;
    if count % 2 == 1 {
        return Err(format!(
            "SEARCH_PARSE_ARGS Bad number of arguments for vector similarity index: got {count} but expected even number"
        ));
    }
    match words.get(..count) {
        Some(words) => Ok(words.as_chunks().0),
        None => Err(format!(
            "SEARCH_PARSE_ARGS Expected {count} parameters but got {}",
            words.len()
        )),
    }
}

fn named<T: Copy>(names: &[(&str, T)], word: &[u8]) -> Result<T, String> {
    let found = (names.iter()).find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()));
    found.map(|it| it.1).ok_or("Unknown argument".into())
}

fn name_of<T: PartialEq>(names: &[(&'static str, T)], value: T) -> &'static str {
    let found = names.iter().find(|it| it.1 == value);
    found.expect("each case has a name").0
}

pub(super) fn integer(word: &[u8], range: RangeInclusive<usize>) -> Result<usize, String> {
    let number = parse_i64(word).ok_or("Could not convert argument to expected type")?;
    let number = usize::try_from(number).ok().filter(|it| range.contains(it));
    let (least, most) = range.into_inner();
    number.ok_or_else(|| format!("Value is outside acceptable bounds ({least} to {most})"))
}

pub(super) fn positive(word: &[u8]) -> Result<f64, String> {
    match parse_f64(word) {
        Some(number) if number > 0.0 && number.is_finite() => Ok(number),
        Some(_) => Err("Value is outside acceptable bounds (above 0)".into()),
        None => Err("Could not convert argument to expected type".into()),
    }
}
