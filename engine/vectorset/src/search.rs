//! VSIM: the elements nearest to a vector.

use crate::value::StoredSet;
use crate::words::{
    MAX_EFFORT, parse_vector, positive, reply_text, similarity, wrong_dimension, wrong_input,
};
use alloc::vec::Vec;
use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{Reading, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace, at_once};
use reprise_value::number::parse_f64;
use reprise_vector::{Filter, NearElement, Search, Searching, VectorSet};

/// How many of the nearest elements a search keeps in mind, unless EF says otherwise.
const DEFAULT_EFFORT: usize = 100;

/// How many elements a filter looks at for each one that is wanted, unless FILTER-EF says otherwise.
const TRIES_PER_RESULT: usize = 100;

/// Units of finding a vector, when many wait for memory together.
const PREFETCHED_LOOKUP: usize = 3;

/// This many bytes of a vector are compared in a unit of work.
const COMPARED_BYTES_PER_UNIT: usize = 512;

/// The options after the vector.
struct Options {
    count: usize,
    effort: usize,
    tries: Option<usize>,
    filter: Option<Filter>,
    /// The largest distance of a result, as a part of the largest possible one.
    epsilon: f64,
    exact: bool,
    with_scores: bool,
    with_attributes: bool,
}

impl Options {
    fn parse(mut words: &[&[u8]]) -> Result<Options, CommandError> {
        let mut o = Options {
            count: 10,
            effort: DEFAULT_EFFORT,
            tries: None,
            filter: None,
            epsilon: 2.0,
            exact: false,
            with_scores: false,
            with_attributes: false,
        };
        while let [word, rest @ ..] = words {
            words = rest;
            match rest {
                _ if is(word, "withscores") => o.with_scores = true,
                _ if is(word, "withattribs") => o.with_attributes = true,
                _ if is(word, "truth") => o.exact = true,
                // There is only one thread for commands.
                _ if is(word, "nothread") => {}
                [value, rest @ ..] => {
                    o.set(word, value)?;
                    words = rest;
                }
                _ => return Err(UNKNOWN_OPTION),
            }
        }
        Ok(o)
    }

    fn set(&mut self, word: &[u8], value: &[u8]) -> Outcome {
        if is(word, "count") {
            let count = positive(value, i64::MAX as u64);
            self.count = count.ok_or(CommandError::fixed("ERR invalid COUNT"))?;
        } else if is(word, "ef") {
            let effort = positive(value, MAX_EFFORT);
            self.effort = effort.ok_or(CommandError::fixed("ERR invalid EF"))?;
        } else if is(word, "epsilon") {
            let epsilon = parse_f64(value).filter(|epsilon| *epsilon > 0.0);
            self.epsilon = epsilon.ok_or(CommandError::fixed("ERR invalid EPSILON"))?;
        } else if is(word, "filter-ef") {
            let tries = positive(value, i64::MAX as u64);
            self.tries = Some(tries.ok_or(CommandError::fixed("ERR invalid FILTER-EF"))?);
        } else if is(word, "filter") {
            let filter = Filter::compile(value).map_err(|error| {
                let rest = &value[error.0..];
                CommandError::showing(&[b"ERR syntax error in FILTER expression near: ", rest])
            });
            self.filter = Some(filter?);
        } else {
            return Err(UNKNOWN_OPTION);
        }
        Ok(())
    }

    fn search(&self) -> Search<'_> {
        Search {
            count: self.count,
            effort: self.effort,
            filter: self.filter.as_ref(),
            tries: match (&self.filter, self.tries) {
                (None, _) => usize::MAX,
                (_, Some(tries)) => tries,
                (_, None) => self.count.saturating_mul(TRIES_PER_RESULT),
            },
            exact: self.exact,
        }
    }

    /// The work of comparing an element with the query, and of asking the filter about it.
    fn units_of_comparison(&self, set: &VectorSet, has_old_costs: bool) -> usize {
        let distance = match has_old_costs {
            true => LOOKUP + set.vector_bytes() / BYTES_PER_UNIT,
            false => PREFETCHED_LOOKUP + set.vector_bytes() / COMPARED_BYTES_PER_UNIT,
        };
        distance + LOOKUP * usize::from(self.filter.is_some())
    }
}

const UNKNOWN_OPTION: CommandError = CommandError::fixed("ERR syntax error in VSIM command");

/// Reads the vector to search for: its dimensions are those of the set then. Also returns the options after it.
fn query<'a, 'b>(
    set: &VectorSet,
    words: &'a [&'b [u8]],
) -> Result<(Vec<f32>, &'a [&'b [u8]]), CommandError> {
    if let [word, name, rest @ ..] = words
        && is(word, "ele")
    {
        let element = set.find(name);
        let element = element.ok_or(CommandError::fixed("ERR element not found in set"))?;
        return Ok((set.vector(element), rest));
    }
    let (vector, rest) = parse_vector(words)?;
    let (dim, shape) = (vector.len(), set.shape());
    match &shape.projection {
        _ if dim == shape.dim => Ok((vector, rest)),
        Some(projection) if dim == projection.input => {
            Ok((projection.apply(&vector, shape.dim), rest))
        }
        Some(projection) => Err(wrong_input(dim, projection.input)),
        None => Err(wrong_dimension(dim, set)),
    }
}

/// `VSIM key (ELE element | FP32 blob | VALUES num x…) [WITHSCORES] [WITHATTRIBS] [COUNT n] [EPSILON distance]
/// [EF effort] [FILTER expression] [FILTER-EF effort] [TRUTH] [NOTHREAD]`. <https://redis.io/commands/vsim/>
pub(crate) fn vsim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (units, has_old_costs) = (d.read_units(), d.keyspace.has_old_vector_costs);
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    let Some(set) = value else {
        out.array(0);
        return Ok(());
    };
    let (vector, rest) = query(set, &args[2..])?;
    let o = Options::parse(rest)?;
    let each = o.units_of_comparison(set, has_old_costs);
    // A write between two steps copies the set's lists of pages. That must be little beside the search.
    let work = o.search().comparisons(set) * each;
    if work <= units.saturating_add(set.len() / 4) {
        at_once(reply_nearest(
            set,
            &vector,
            &o,
            each,
            out,
            &mut Pace::endless(),
        ));
        return Ok(());
    }
    let view = long::view(d, args[1]);
    long::reply_from_view(d, view, async move |set: &StoredSet, out, pace| {
        reply_nearest(set, &vector, &o, each, out, pace).await;
    })
}

/// `each`: the units of a comparison.
async fn reply_nearest(
    set: &VectorSet,
    vector: &[f32],
    o: &Options,
    each: usize,
    out: &mut Output,
    pace: &mut Pace,
) {
    let mut searching = Searching::new(set, vector, o.search());
    while let Some(compared) = searching.advance() {
        pace.spend(2 + compared * each).await;
    }
    let mut found = searching.into_found();
    let count = o.count.min(found.len());
    pace.sort(&mut found, 0..count, Ord::cmp).await;
    let is_near = |found: &NearElement| f64::from(found.distance()) / 2.0 <= o.epsilon;
    let found = &found[..found[..count].partition_point(is_near)];
    match (o.with_scores, o.with_attributes) {
        (false, false) => out.array(found.len()),
        (true, true) if !out.resp3 => out.array(found.len() * 3),
        _ => out.map(found.len()),
    }
    for found in found {
        let (element, start) = (set.element(found.element()), out.position());
        out.bulk(&element.name);
        if o.with_scores && o.with_attributes && out.resp3 {
            out.array(2);
        }
        if o.with_scores {
            out.double(similarity(found.distance()));
        }
        if o.with_attributes {
            reply_text(out, element.attributes.as_deref());
        }
        let bytes = (out.position() - start) as usize;
        pace.spend(2 * LOOKUP + bytes / BYTES_PER_UNIT).await;
    }
}
