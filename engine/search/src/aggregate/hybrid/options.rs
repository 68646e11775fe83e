//! The words of FT.HYBRID.
//!
//! ```text
//! [2] SEARCH query [SCORER name] [YIELD_SCORE_AS name]
//! VSIM @field $vector [KNN count K k … | RANGE count RADIUS radius …] [FILTER [count] query …] [YIELD_SCORE_AS name]
//! COMBINE RRF count [CONSTANT number] … | COMBINE LINEAR count [ALPHA weight BETA weight] …,
//! EXPLAINSCORE, and the steps and options of FT.AGGREGATE, in any order
//! ```

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_value::number::parse_i64;

use super::{FUSED, Fusion, Hybrid};
use crate::aggregate::clauses::{Clause, Clauses, load};
use crate::aggregate::pipeline::Settings;
use crate::aggregate::plan::{Context, Plan, SCORE};
use crate::expression::KEY;
use crate::query::{Kind, Nearest, Query, Request};
use crate::schema::{Definition, FieldKind};
use crate::vector::{VectorOptions, VectorQuery};
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

const DEFAULT_NEIGHBOURS: usize = 10;
const DEFAULT_WINDOW: usize = 20;
const DEFAULT_RESULTS: usize = 10;
const DEFAULT_CONSTANT: f64 = 60.0;
const DEFAULT_WEIGHTS: [f64; 2] = [0.3, 0.7];

/// The names that YIELD_SCORE_AS has given to the three scores.
type Names<'a> = [Option<&'a [u8]>; 3];

/// What VSIM says.
struct Similarity<'a> {
    field: &'a [u8],
    vector: &'a [u8],
    neighbours: usize,
    radius: Option<f64>,
    filter: &'a [u8],
    /// The options that a KNN clause of a query could have.
    options: Vec<(&'a [u8], &'a [u8])>,
}

impl Hybrid {
    pub(in crate::aggregate) fn parse<'a>(
        mut request: Request<'a>,
        words: &mut Words<'a>,
        definition: &Definition,
    ) -> Result<Hybrid, CommandError> {
        let mut names = Names::default();
        if words.peek().and_then(parse_i64).is_some() && !words.take("2") {
            return Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS FT.HYBRID currently supports only two subqueries",
            ));
        }
        if !words.take("SEARCH") {
            return Err(CommandError::fixed(
                "SEARCH_SYNTAX SEARCH keyword is required",
            ));
        }
        (request.text, request.dialect) = (words.value("SEARCH")?, request.dialect.max(2));
        while take_name(words, &mut names[0])? || request.take_option(words)? {}
        let similarity = Similarity::parse(words, &mut names[1])?;
        let (mut clauses, mut combined, mut explains) = (Clauses::default(), None, false);
        while !words.is_empty() {
            if words.take("WITHCURSOR") {
                return Err(CommandError::fixed(
                    "SEARCH_PARSE_ARGS WITHCURSOR is not supported in FT.HYBRID",
                ));
            } else if combined.is_none() && words.take("COMBINE") {
                combined = Some(combination(words, &mut names[FUSED])?);
            } else if words.take("EXPLAINSCORE") {
                explains = true;
            } else if words.take("LOAD") {
                clauses.add(load(words, true)?)?;
            // Any order will do for NOSORT.
            } else if !(words.take("NOSORT")
                || clauses.take_option(words)?
                || request.take_option(words)?)
            {
                return Err(words.unknown());
            }
        }
        let (fusion, window) =
            combined.unwrap_or((Fusion::ReciprocalRank(DEFAULT_CONSTANT), DEFAULT_WINDOW));
        if explains && clauses.0.iter().any(|it| matches!(it, Clause::GroupBy(..))) {
            return Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS EXPLAINSCORE is not supported with GROUPBY",
            ));
        }
        let mut text = text_query(&request, definition)?;
        text.root.unscore_tags();
        text.scorer = Some(request.scorer.unwrap_or(request.default_scorer));
        let (vector, vector_options) = similarity.query(&request, definition, window)?;
        let mut plan = plan(clauses, names, &request, definition)?;
        Ok(Hybrid {
            explanation: explains.then(|| plan.add_reply_column(b"score")),
            text,
            vector,
            vector_options,
            fusion,
            window,
            plan,
            settings: Settings::UNLIMITED,
            allowance: Default::default(),
            timeout_ms: request.timeout_ms,
        })
    }
}

fn text_query(request: &Request<'_>, definition: &Definition) -> Result<Query, CommandError> {
    let query = Query::parse(request, definition)?;
    match query.yields.is_empty() {
        true => Ok(query),
        false => Err(CommandError::fixed(
            "SEARCH_VECTOR_NOT_ALLOWED Vector expressions are not allowed in the SEARCH and FILTER of FT.HYBRID",
        )),
    }
}

/// Without a LOAD, a result has its key and its score; without a limit, there are ten.
fn plan(
    mut clauses: Clauses<'_>,
    names: Names<'_>,
    request: &Request<'_>,
    definition: &Definition,
) -> Result<Plan, CommandError> {
    let has = |is_it: fn(&Clause<'_>) -> bool| clauses.0.iter().any(is_it);
    let loads = has(|it| matches!(it, Clause::Load(_) | Clause::LoadAll));
    if !has(|it| matches!(it, Clause::Limit { .. } | Clause::SortBy(_, Some(_)))) {
        clauses.0.push(Clause::Limit {
            offset: 0,
            count: DEFAULT_RESULTS,
        });
    }
    if !loads {
        clauses.0.insert(0, Clause::Load([(KEY, KEY)].into()));
    }
    let mut measures = Vec::from(names.map(|name| name.map(|name| (name, true))));
    // The fused score is always known by its own name, too.
    measures.push(Some((SCORE, !loads && names[FUSED].is_none())));
    for (at, (name, _)) in measures.iter().flatten().enumerate() {
        let is_taken = measures.iter().flatten().take(at).any(|it| it.0 == *name);
        if is_taken && *name != SCORE || definition.field(name).is_some() {
            return Err(quoting(
                "SEARCH_FIELD_DUP Property `",
                name,
                "` specified more than once",
            ));
        }
    }
    Plan::new(
        &clauses,
        &Context {
            definition,
            request,
            measures,
            sorts_all: false,
        },
    )
}

fn take_name<'a>(words: &mut Words<'a>, name: &mut Option<&'a [u8]>) -> Result<bool, CommandError> {
    let is_next = words.take("YIELD_SCORE_AS");
    if is_next && name.replace(words.value("YIELD_SCORE_AS")?).is_some() {
        return Err(CommandError::fixed(
            "SEARCH_PARAM_DUP Duplicate YIELD_SCORE_AS argument",
        ));
    }
    Ok(is_next)
}

fn positive(words: &mut Words<'_>, option: &str) -> Result<usize, CommandError> {
    (Some(words.count(option)?).filter(|it| *it > 0))
        .ok_or_else(|| bad_arguments(option, OUT_OF_BOUNDS))
}

/// A number that is finite and at least `least`.
fn number(words: &mut Words<'_>, option: &str, least: f64) -> Result<f64, CommandError> {
    let number = Some(words.float(option)?).filter(|it| (least..f64::INFINITY).contains(it));
    number.ok_or_else(|| bad_arguments(option, OUT_OF_BOUNDS))
}

/// What follows COMBINE: the fusion and the window.
fn combination<'a>(
    words: &mut Words<'a>,
    name: &mut Option<&'a [u8]>,
) -> Result<(Fusion, usize), CommandError> {
    let (mut constant, mut weights, mut window) = (DEFAULT_CONSTANT, [None; 2], DEFAULT_WINDOW);

    let method = words.value("COMBINE")?;
    let is_linear = is(method, "LINEAR");
    if !is_linear && !is(method, "RRF") {
        return Err(quoting(
            "SEARCH_SYNTAX Invalid value for COMBINE: `",
            method,
            "`",
        ));
    }
    let has_count = words.peek().and_then(parse_i64).is_some();
    let own = &mut Words(if has_count {
        words.list("COMBINE")?
    } else {
        &[]
    });
    while !own.is_empty() {
        if own.take("WINDOW") {
            window = positive(own, "WINDOW")?;
        } else if !is_linear && own.take("CONSTANT") {
            constant = number(own, "CONSTANT", 0.0)?;
        } else if is_linear && own.take("ALPHA") {
            weights[0] = Some(number(own, "ALPHA", f64::MIN)?);
        } else if is_linear && own.take("BETA") {
            weights[1] = Some(number(own, "BETA", f64::MIN)?);
        } else if !take_name(own, name)? {
            return Err(own.unknown());
        }
    }
    take_name(words, name)?;
    let fusion = match weights {
        _ if !is_linear => Fusion::ReciprocalRank(constant),
        [None, None] => Fusion::Linear(DEFAULT_WEIGHTS),
        [Some(alpha), Some(beta)] => Fusion::Linear([alpha, beta]),
        [None, _] => return Err(CommandError::fixed("SEARCH_SYNTAX Missing value for ALPHA")),
        [_, None] => return Err(CommandError::fixed("SEARCH_SYNTAX Missing value for BETA")),
    };
    Ok((fusion, window))
}

impl<'a> Similarity<'a> {
    fn parse(
        words: &mut Words<'a>,
        name: &mut Option<&'a [u8]>,
    ) -> Result<Similarity<'a>, CommandError> {
        if !words.take("VSIM") {
            return Err(if words.is_empty() {
                CommandError::fixed("SEARCH_SYNTAX VSIM keyword is required")
            } else {
                words.unknown()
            });
        }
        let mut similarity = Similarity {
            field: (words.value("VSIM")?.strip_prefix(b"@")).ok_or(CommandError::fixed(
                "SEARCH_SYNTAX Missing @ prefix for vector field name",
            ))?,
            vector: words.value("VSIM")?,
            neighbours: DEFAULT_NEIGHBOURS,
            radius: None,
            filter: b"*",
            options: Vec::new(),
        };
        if words.take("KNN") {
            similarity.take_method(&mut Words(words.list("KNN")?), "K", name)?;
        } else if words.take("RANGE") {
            similarity.take_method(&mut Words(words.list("RANGE")?), "RADIUS", name)?;
        }
        take_name(words, name)?;
        // A second FILTER is a step.
        if words.take("FILTER") {
            similarity.take_filter(words)?;
        }
        take_name(words, name)?;
        Ok(similarity)
    }

    /// `required` is K or RADIUS.
    fn take_method(
        &mut self,
        words: &mut Words<'a>,
        required: &str,
        name: &mut Option<&'a [u8]>,
    ) -> Outcome {
        let mut has_it = false;
        while !words.is_empty() {
            if words.take(required) {
                match required {
                    "K" => self.neighbours = positive(words, required)?,
                    _ => self.radius = Some(number(words, required, 0.0)?),
                }
                has_it = true;
            } else if !take_name(words, name)? {
                self.options
                    .push((words.value("VSIM")?, words.value("VSIM")?));
            }
        }
        has_it.then_some(()).ok_or_else(|| {
            quoting(
                "SEARCH_PARSE_ARGS Missing required argument ",
                required.as_bytes(),
                "",
            )
        })
    }

    fn take_filter(&mut self, words: &mut Words<'a>) -> Outcome {
        let mut counted = match words.peek().and_then(parse_i64) {
            Some(_) => Some(Words(words.list("FILTER")?)),
            None => None,
        };
        let own = counted.as_mut().unwrap_or(words);
        self.filter = own.value("FILTER")?;
        loop {
            if own.take("POLICY") {
                let policy = own.value("POLICY")?;
                self.options.push((
                    b"HYBRID_POLICY",
                    if is(policy, "ADHOC") {
                        b"ADHOC_BF"
                    } else {
                        policy
                    },
                ));
            } else if own.take("BATCH_SIZE") {
                self.options.push((b"BATCH_SIZE", own.value("BATCH_SIZE")?));
            } else {
                return counted
                    .filter(|rest| !rest.is_empty())
                    .map_or(Ok(()), |rest| Err(rest.unknown()));
            }
        }
    }

    fn query(
        &self,
        request: &Request<'a>,
        definition: &Definition,
        window: usize,
    ) -> Result<(Query, VectorOptions), CommandError> {
        let found = definition
            .field_number(self.field)
            .map(|at| (at, &definition.fields[at].kind));
        let Some((field, FieldKind::Vector(options))) = found else {
            return Err(quoting(
                "SEARCH_SYNTAX Expected a VECTOR field `",
                self.field,
                "`",
            ));
        };
        let name = self.vector.strip_prefix(b"$");
        let vector = match (name, name.and_then(|name| request.params.get(name))) {
            (_, Some(bytes)) => VectorQuery::new(options, bytes).map_err(CommandError::text),
            (None, _) => VectorQuery::new(options, self.vector).map_err(CommandError::text),
            (Some(name), None) => Err(quoting(
                "SEARCH_PARAM_NOT_FOUND No such parameter `",
                name,
                "`",
            )),
        };
        let mut vector = vector?;
        for (option, value) in &self.options {
            vector.set(option, value).map_err(CommandError::text)?;
        }
        let mut query = text_query(
            &Request {
                text: self.filter,
                ..request.clone()
            },
            definition,
        )?;
        (query.scorer, query.yields) = (None, [Box::default()].into());
        match self.radius {
            Some(radius) => query.restrict(Kind::Vectors {
                field,
                radius,
                vector: Box::new(vector),
                yielded: Some(0),
            }),
            None => {
                query.nearest = Some(Nearest {
                    k: self.neighbours.min(window),
                    field,
                    vector,
                })
            }
        }
        Ok((query, *options))
    }
}
