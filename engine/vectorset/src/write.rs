//! Commands that change vector sets.
//!
//! They are journalled as they came: their results depend only on their arguments and on the set.

use crate::value::StoredSet;
use crate::words::{
    INVALID_VECTOR, MAX_EFFORT, parse_vector, positive, wrong_dimension, wrong_input,
};
use reprise_keyspace::data::collection::{edit, find, of};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_vector::{Change, M, MAX_DIM, Projection, Quantisation, Shape, VectorSet};

/// How many near elements are considered as links of a new one, unless EF says otherwise.
const DEFAULT_EFFORT: usize = 200;

/// The default of the option M.
const DEFAULT_M: usize = 16;

/// The most factors in the matrix of REDUCE.
const MAX_FACTORS: usize = 1 << 26;

/// The options of VADD after the element.
struct Options<'a> {
    quantisation: Quantisation,
    m: usize,
    effort: usize,
    attributes: Option<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn parse(mut words: &[&'a [u8]]) -> Result<Options<'a>, CommandError> {
        let mut o = Options {
            quantisation: Quantisation::Q8,
            m: DEFAULT_M,
            effort: DEFAULT_EFFORT,
            attributes: None,
        };
        while let [word, rest @ ..] = words {
            words = rest;
            match rest {
                // Redis searches in another thread then. The result is the same.
                _ if is(word, "cas") => {}
                _ if is(word, "noquant") => o.quantisation = Quantisation::None,
                _ if is(word, "q8") => o.quantisation = Quantisation::Q8,
                _ if is(word, "bin") => o.quantisation = Quantisation::Binary,
                [value, rest @ ..] if is(word, "ef") => {
                    let effort = positive(value, MAX_EFFORT);
                    o.effort = effort.ok_or(CommandError::fixed("ERR invalid EF"))?;
                    words = rest;
                }
                [value, rest @ ..] if is(word, "m") => {
                    let m = positive(value, *M.end() as u64).filter(|m| M.contains(m));
                    o.m = m.ok_or(CommandError::fixed("ERR invalid M"))?;
                    words = rest;
                }
                [value, rest @ ..] if is(word, "setattr") => {
                    o.attributes = Some(value);
                    words = rest;
                }
                _ => return Err(CommandError::fixed("ERR invalid option after element")),
            }
        }
        Ok(o)
    }
}

/// Checks that a vector with `dim` dimensions, to be reduced to `reduced`, can be added to a set.
fn check(set: &VectorSet, o: &Options<'_>, dim: usize, reduced: Option<usize>) -> Outcome {
    let shape = set.shape();
    if shape.quantisation != o.quantisation {
        return Err(CommandError::fixed(
            "ERR asked quantization mismatch with existing vector set",
        ));
    }
    if shape.m != o.m {
        return Err(CommandError::fixed(
            "ERR asked M value mismatch with existing vector set",
        ));
    }
    match (&shape.projection, reduced) {
        (None, _) if dim != shape.dim => Err(wrong_dimension(dim, set)),
        (None, Some(_)) => Err(CommandError::fixed(
            "ERR cannot add projection to existing set without projection",
        )),
        (None, None) => Ok(()),
        (Some(_), _) if reduced != Some(shape.dim) => Err(wrong_dimension(dim, set)),
        (Some(projection), _) if projection.input != dim => Err(wrong_input(dim, projection.input)),
        (Some(_), _) => Ok(()),
    }
}

/// `VADD key [REDUCE dim] (FP32 blob | VALUES num x…) element [CAS] [NOQUANT | Q8 | BIN] [EF effort] [SETATTR text]
/// [M links]`. <https://redis.io/commands/vadd/>
pub(crate) fn vadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (reduced, words) = match &args[2..] {
        [word, dim, words @ ..] if is(word, "reduce") => {
            let dim = positive(dim, MAX_DIM as u64).ok_or(INVALID_VECTOR)?;
            (Some(dim), words)
        }
        words => (None, words),
    };
    let (mut vector, rest) = parse_vector(words)?;
    let dim = vector.len();
    if reduced.is_some_and(|reduced| reduced > dim || reduced * dim > MAX_FACTORS) {
        return Err(INVALID_VECTOR);
    }
    let [name, rest @ ..] = rest else {
        return Err(CommandError::wrong_arity("VADD"));
    };
    let o = Options::parse(rest)?;
    let key = d.first_key(args[1]);
    let found = find::<StoredSet>(d, key)?;
    let mut projection = reduced.map(|_| Projection::new(dim));
    if let Some(place) = found {
        let set = of::<StoredSet>(d.value(place))?;
        check(set, &o, dim, reduced)?;
        projection = set.shape().projection.clone();
    }
    if let (Some(projection), Some(reduced)) = (&projection, reduced) {
        vector = projection.apply(&vector, reduced);
    }
    let add = |set: &mut StoredSet| {
        if set.is_empty() {
            set.0 = VectorSet::new(Shape {
                dim: vector.len(),
                quantisation: o.quantisation,
                m: o.m,
                projection,
            });
        }
        let change = set.add(name, &vector, o.effort, o.attributes);
        (change, usize::from(change != Change::None))
    };
    let change = d.counted(|d| edit(d, key, found, add));
    d.out.boolean(change == Change::Added);
    Ok(())
}

/// `VREM key element`. <https://redis.io/commands/vrem/>
pub(crate) fn vrem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let mut removed = false;
    if let Some(place) = find::<StoredSet>(d, key)?
        && of::<StoredSet>(d.value(place))?.find(args[2]).is_some()
    {
        removed = edit(d, key, Some(place), |set: &mut StoredSet| {
            set.remove(args[2])
        });
        if of::<StoredSet>(d.value(place))?.is_empty() {
            // Without an event, as in Redis.
            d.keyspace.store.delete(d.db, key, place);
        }
    }
    d.out.boolean(removed);
    Ok(())
}

/// `VSETATTR key element attributes`. <https://redis.io/commands/vsetattr/>
pub(crate) fn vsetattr(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<StoredSet>(d, key)?;
    let element = match place {
        Some(place) => of::<StoredSet>(d.value(place))?.find(args[2]),
        None => None,
    };
    if let Some(element) = element {
        edit(d, key, place, |set: &mut StoredSet| {
            set.describe(element, args[3]);
        });
    }
    d.out.boolean(element.is_some());
    Ok(())
}
