//! The plan of an aggregation: its steps, with each name of a property replaced by a slot in the row.
//!
//! Every LOAD and APPLY gets a new slot, also if its name is taken. So all that is needed of a document can be loaded when
//! its row is made, and the steps need nothing but rows.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;

use super::clauses::{
    self, Clause, Clauses, PROPERTIES_MAX, Reduce, Sorted, TOO_MANY_PROPERTIES, property,
};
use super::groups::Grouping;
use super::order::SortBy;
use super::reducers::{Collect, Reducer, Statistic};
use super::rows::Origin;
use crate::expression::{Expression, KEY, MATCHED_TERMS, Value};
use crate::query::Request;
use crate::schema::{Definition, KeyType};
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

/// The property that holds a hit's score.
pub(crate) const SCORE: &[u8] = b"__score";

/// As in Redis, a SORTBY gives this many rows unless something says otherwise.
const SORTED_ROWS: usize = 10;

const SAMPLE_MAX: usize = 1000;

/// All expressions of a plan have at most this many bytes.
const EXPRESSION_BYTES_MAX: usize = 256 << 10;

pub(crate) struct Plan {
    /// What is in each slot of the row of a hit.
    pub origins: Vec<Origin>,
    pub steps: Vec<PipelineStep>,
    /// What the client sees of the last rows.
    pub columns: Vec<Column>,
    /// The slot by which they are sorted first.
    pub sort_slot: Option<usize>,
    /// WITHSORTKEYS.
    pub shows_sort_keys: bool,
}

pub(crate) enum PipelineStep {
    /// With the slot of its result.
    Apply(Formula, usize),
    Filter(Formula),
    Group(Grouping),
    Sort {
        order: Vec<SortBy>,
        most: usize,
    },
    Limit {
        offset: usize,
        count: usize,
    },
}

/// An expression with the slots of its properties.
pub(crate) struct Formula(Expression, Vec<usize>);

impl Formula {
    /// The formula's value, if that can be computed within `memory` bytes.
    pub(crate) async fn evaluate(
        &self,
        row: &[Value],
        memory: usize,
        pace: &mut Pace,
    ) -> Result<Value, CommandError> {
        let (value, units) = self.0.evaluate_within(memory, |at| &row[self.1[at]])?;
        pace.spend(units).await;
        Ok(value)
    }
}

/// A slot that is shown.
#[derive(Clone)]
pub(crate) struct Column {
    /// A text.
    name: Value,
    pub slot: usize,
    shown: Shown,
    /// Its numbers are as a key has them, and are not rounded.
    pub is_exact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Always,
    UnlessMissing,
    /// The column has a map, whose names and values are shown instead, unless other columns have those names.
    Spread,
    /// The column has a text that is a whole reply.
    AsReply,
}

/// The names and values that these columns show of a row.
pub(crate) fn shown_values<'a>(
    columns: &'a [Column],
    row: &'a [Value],
) -> impl Iterator<Item = (&'a Value, &'a Value)> {
    columns.iter().flat_map(|it| it.shown_values(columns, row))
}

impl Column {
    pub(crate) fn is_reply(&self) -> bool {
        self.shown == Shown::AsReply
    }
    /// The names and values that it shows of a row, as one of `all`.
    pub(crate) fn shown_values<'a>(
        &'a self,
        all: &'a [Column],
        row: &'a [Value],
    ) -> impl Iterator<Item = (&'a Value, &'a Value)> {
        let is_free = move |name: &Value| !all.iter().any(|it| it.name == *name);
        let (own, spread) = match (&row[self.slot], self.shown) {
            (Value::List(map), Shown::Spread) => (None, map.items.as_chunks().0),
            (_, Shown::Spread) | (Value::Missing, Shown::UnlessMissing) => (None, &[][..]),
            (value, _) => (Some((&self.name, value)), &[][..]),
        };
        let spread = spread.iter().map(|[name, value]| (name, value));
        own.into_iter()
            .chain(spread.filter(move |(name, _)| is_free(name)))
    }
}

/// What a plan depends on besides its steps.
pub(crate) struct Context<'a> {
    pub definition: &'a Definition,
    pub request: &'a Request<'a>,
    /// The name of each [measure](Origin::Measure) that has one, and whether it is shown without being loaded.
    pub measures: Vec<Option<(&'a [u8], bool)>>,
    /// A SORTBY without a limit gives all rows.
    pub sorts_all: bool,
}

impl Plan {
    pub(crate) fn new(clauses: &Clauses<'_>, context: &Context<'_>) -> Result<Plan, CommandError> {
        let mut planner = Planner {
            context,
            plan: Plan {
                origins: Vec::new(),
                steps: Vec::new(),
                columns: Vec::new(),
                sort_slot: None,
                shows_sort_keys: false,
            },
            slots: BTreeMap::new(),
            group_width: None,
            loads_all: clauses.0.iter().any(|it| matches!(it, Clause::LoadAll)),
            exact_in_group: Vec::new(),
            properties: 0,
            expression_bytes: 0,
        };
        for (number, measure) in context.measures.iter().enumerate() {
            if let Some((name, true)) = measure {
                planner.define(name, Origin::Measure(number), Shown::UnlessMissing)?;
            }
        }
        for (at, clause) in clauses.0.iter().enumerate() {
            planner.add(clause, &clauses.0[at + 1..])?;
        }
        Ok(planner.plan)
    }

    /// Adds a column whose texts are whole replies, and returns its slot. The plan must have no GROUPBY.
    pub(crate) fn add_reply_column(&mut self, name: &[u8]) -> usize {
        let slot = self.origins.len();
        self.origins.push(Origin::Computed);
        self.columns.push(Column {
            name: Value::text(name),
            slot,
            shown: Shown::AsReply,
            is_exact: false,
        });
        slot
    }

    /// What the names of the columns add to each row of a reply.
    pub(crate) fn name_bytes(&self) -> usize {
        self.columns.iter().map(|it| it.name.memory()).sum()
    }

    pub(crate) fn draws_samples(&self) -> bool {
        let is_sample = |reducer: &Reducer| matches!(reducer, Reducer::RandomSample(..));
        (self.steps.iter()).any(
            |step| matches!(step, PipelineStep::Group(it) if it.reducers.iter().any(is_sample)),
        )
    }
}

/// Where steps find a property, and where it is shown.
struct PropertySlot {
    slot: usize,
    column: usize,
}

struct Planner<'a> {
    context: &'a Context<'a>,
    plan: Plan,
    /// The properties so far.
    slots: BTreeMap<Rc<[u8]>, PropertySlot>,
    /// After a GROUPBY, the number of slots in a row.
    group_width: Option<usize>,
    loads_all: bool,
    /// After a GROUPBY, [`Column::is_exact`] for the slots that it fills.
    exact_in_group: Vec<bool>,
    /// How often one was defined or used.
    properties: usize,
    expression_bytes: usize,
}

impl Planner<'_> {
    /// `later` are the clauses that follow.
    fn add(&mut self, clause: &Clause<'_>, later: &[Clause<'_>]) -> Outcome {
        let step = match *clause {
            Clause::Load(_) | Clause::LoadAll if self.group_width.is_some() => {
                return Err(CommandError::fixed(
                    "SEARCH_QUERY_BAD LOAD cannot be applied after projectors or reducers",
                ));
            }
            Clause::Load(ref fields) => {
                return fields
                    .iter()
                    .try_for_each(|(identifier, name)| self.load(identifier, name));
            }
            Clause::LoadAll => {
                if !self.plan.columns.iter().any(|it| it.shown == Shown::Spread) {
                    let slot = self.new_slot(Origin::AllFields)?;
                    self.plan
                        .columns
                        .push(self.column(Value::Null, slot, Shown::Spread));
                }
                return Ok(());
            }
            Clause::Apply { expression, name } => {
                let formula = self.formula(expression)?;
                PipelineStep::Apply(formula, self.define(name, Origin::Computed, Shown::Always)?)
            }
            Clause::Filter(expression) => PipelineStep::Filter(self.formula(expression)?),
            Clause::GroupBy(properties, ref reducers) => {
                PipelineStep::Group(self.grouping(properties, reducers)?)
            }
            Clause::SortBy(ref order, most) => {
                let (order, most) = (self.order(order)?, self.sorted_rows(most, later));
                self.plan.sort_slot = Some(order[0].slot);
                PipelineStep::Sort { order, most }
            }
            Clause::Limit { offset, count } => PipelineStep::Limit { offset, count },
        };
        self.plan.steps.push(step);
        Ok(())
    }

    /// How many rows a SORTBY has to keep.
    fn sorted_rows(&self, most: Option<usize>, later: &[Clause<'_>]) -> usize {
        let keeps_rows = |it: &&Clause<'_>| {
            matches!(it, Clause::Load(_) | Clause::LoadAll | Clause::Apply { .. })
        };
        let is_last = later
            .iter()
            .all(|it| keeps_rows(&it) || matches!(it, Clause::Filter(_)));
        match (most, later.iter().find(|it| !keeps_rows(it))) {
            (_, Some(Clause::Limit { offset, count })) => offset.saturating_add(*count),
            (Some(most), _) => most,
            (None, _) if is_last && !self.context.sorts_all => SORTED_ROWS,
            (None, _) => usize::MAX,
        }
    }

    fn count_property(&mut self) -> Outcome {
        self.properties += 1;
        match self.properties > PROPERTIES_MAX {
            true => Err(TOO_MANY_PROPERTIES),
            false => Ok(()),
        }
    }

    fn new_slot(&mut self, origin: Origin) -> Result<usize, CommandError> {
        self.count_property()?;
        let Some(width) = &mut self.group_width else {
            self.plan.origins.push(origin);
            return Ok(self.plan.origins.len() - 1);
        };
        *width += 1;
        Ok(*width - 1)
    }

    fn is_exact(&self, slot: usize) -> bool {
        match self.group_width {
            Some(_) => self.exact_in_group.get(slot) == Some(&true),
            None => matches!(
                self.plan.origins[slot],
                Origin::Indexed(_) | Origin::Field(_)
            ),
        }
    }

    fn column(&self, name: Value, slot: usize, shown: Shown) -> Column {
        Column {
            name,
            slot,
            shown,
            is_exact: self.is_exact(slot),
        }
    }

    /// Gives a name a new slot.
    fn define(&mut self, name: &[u8], origin: Origin, shown: Shown) -> Result<usize, CommandError> {
        let (name, slot): (Rc<[u8]>, _) = (name.into(), self.new_slot(origin)?);
        let column = self.column(Value::Text(Rc::clone(&name)), slot, shown);
        let columns = &mut self.plan.columns;
        let at = self.slots.get(&name).map_or(columns.len(), |it| it.column);
        self.slots.insert(name, PropertySlot { slot, column: at });
        columns.splice(at..columns.len().min(at + 1), [column]);
        Ok(slot)
    }

    fn load(&mut self, identifier: &[u8], name: &[u8]) -> Outcome {
        if let Some(origin) = self.given(identifier) {
            return self.define(name, origin, Shown::UnlessMissing).map(drop);
        }
        let origin = Origin::of_loaded(self.context.definition, identifier);
        self.define(name, origin, Shown::UnlessMissing)?;
        self.show_all_matches(identifier, name)
    }

    /// From dialect 3 on, a property of JSON is shown as an array. Steps go on to use the first value.
    fn show_all_matches(&mut self, identifier: &[u8], name: &[u8]) -> Outcome {
        let definition = self.context.definition;
        if definition.key_type == KeyType::Json && self.context.request.dialect >= 3 {
            let slot = self.new_slot(Origin::Matches(definition.locator(identifier)))?;
            self.plan.columns[self.slots[name].column].slot = slot;
        }
        Ok(())
    }

    /// What a hit has under this name, besides its fields.
    fn given(&self, name: &[u8]) -> Option<Origin> {
        match name {
            KEY => Some(Origin::Key),
            MATCHED_TERMS => Some(Origin::MatchedTerms),
            _ => (self.context.measures.iter())
                .position(|it| it.is_some_and(|it| it.0 == name))
                .map(Origin::Measure),
        }
    }

    /// The slot of a property that a step uses. A field of the schema is loaded if it has not been.
    fn slot(&mut self, name: &[u8]) -> Result<usize, CommandError> {
        if let Some(&PropertySlot { slot, .. }) = self.slots.get(name) {
            return self.count_property().map(|()| slot);
        }
        let definition = self.context.definition;
        match self.given(name) {
            _ if self.group_width.is_some() => Err(quoting(
                "SEARCH_PROP_NOT_FOUND Property `",
                name,
                "` not loaded nor in pipeline",
            )),
            Some(origin) => self.new_slot(origin),
            // A hash shows the field as it is stored.
            None if self.loads_all
                && definition.key_type == KeyType::Hash
                && definition.locator(name).text[..] == *name =>
            {
                self.new_slot(Origin::of_field(definition, name))
            }
            None if let Some(field) = definition.field(name) => {
                let slot = self.define(
                    name,
                    Origin::of_unloaded(definition, name),
                    Shown::UnlessMissing,
                )?;
                if !field.is_sortable {
                    self.show_all_matches(name, name)?;
                }
                Ok(slot)
            }
            None => Err(quoting(
                "SEARCH_PROP_NOT_FOUND Property `",
                name,
                "` not loaded nor in schema",
            )),
        }
    }

    fn formula(&mut self, text: &[u8]) -> Result<Formula, CommandError> {
        let parameter = |name: &[u8]| {
            self.context
                .request
                .params
                .get(name)
                .map(|it| Value::text(it))
        };
        let expression = Expression::parse(text, &parameter)?;
        self.expression_bytes += text.len();
        if self.expression_bytes > EXPRESSION_BYTES_MAX {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The expressions are longer than 262144 bytes together",
            ));
        }
        let slots: Result<_, _> = expression
            .properties()
            .iter()
            .map(|name| self.slot(name))
            .collect();
        Ok(Formula(expression, slots?))
    }

    /// Hits that are otherwise equal are in the order of their keys, which is the same on every node.
    fn order(&mut self, properties: &[Sorted<'_>]) -> Result<Vec<SortBy>, CommandError> {
        let mut order = Vec::new();
        for &(name, descending) in properties {
            order.push(SortBy {
                slot: self.slot(name)?,
                descending,
            });
        }
        if !order.is_empty() && self.group_width.is_none() {
            for origin in [Origin::KeyLength, Origin::Key] {
                order.push(SortBy {
                    slot: self.new_slot(origin)?,
                    descending: false,
                });
            }
        }
        Ok(order)
    }

    fn grouping(
        &mut self,
        properties: &[&[u8]],
        reducers: &[Reduce<'_>],
    ) -> Result<Grouping, CommandError> {
        let slots: Result<_, _> = properties
            .iter()
            .map(|name| self.slot(property(name)))
            .collect();
        let mut grouping = Grouping {
            slots: slots?,
            reducers: reducers
                .iter()
                .map(|it| self.reducer(it))
                .collect::<Result<_, _>>()?,
        };
        let of_properties = grouping.slots.iter().map(|slot| self.is_exact(*slot));
        let of_reducers = (grouping.reducers.iter())
            .map(|it| it.passed_slots().iter().any(|slot| self.is_exact(*slot)));
        self.exact_in_group = of_properties.chain(of_reducers).collect();
        // Where a property is shown as all its matches, a further reducer keeps those.
        let mut with_matches = Vec::new();
        for (at, name) in properties.iter().enumerate() {
            if let Some(own) = self.slots.get(property(name))
                && let slot = self.plan.columns[own.column].slot
                && slot != own.slot
            {
                let order = [SortBy {
                    slot,
                    descending: false,
                }];
                grouping
                    .reducers
                    .push(Reducer::FirstValue(slot, order.into()));
                with_matches.push(at);
            }
        }
        self.plan.sort_slot = None;
        (self.slots, self.plan.columns, self.group_width) = (BTreeMap::new(), Vec::new(), Some(0));
        let names = properties.iter().map(|name| property(name).to_vec());
        for name in names.chain(reducers.iter().map(reducer_name)) {
            if self.slots.contains_key(&name[..]) {
                return Err(quoting(
                    "SEARCH_FIELD_DUP Property `",
                    &name,
                    "` specified more than once",
                ));
            }
            self.define(&name, Origin::Computed, Shown::Always)?;
        }
        for at in with_matches {
            self.plan.columns[at].slot = self.new_slot(Origin::Computed)?;
        }
        Ok(grouping)
    }

    fn reducer(&mut self, reduce: &Reduce<'_>) -> Result<Reducer, CommandError> {
        let unknown = || {
            quoting(
                "SEARCH_REDUCER_NOT_FOUND No such reducer: ",
                reduce.function,
                "",
            )
        };
        let function = reduce.function.to_ascii_uppercase();
        let function = str::from_utf8(&function).map_err(|_| unknown())?;
        let words = &mut Words(reduce.args);
        let mut argument = |words: &mut Words<'_>| self.slot(property(words.value(function)?));
        let reducer = match function {
            "COUNT" => Reducer::Count,
            "SUM" => Reducer::Statistic(Statistic::Sum, argument(words)?),
            "MIN" => Reducer::Statistic(Statistic::Min, argument(words)?),
            "MAX" => Reducer::Statistic(Statistic::Max, argument(words)?),
            "AVG" => Reducer::Statistic(Statistic::Average, argument(words)?),
            "STDDEV" => Reducer::Statistic(Statistic::Deviation, argument(words)?),
            "COUNT_DISTINCT" | "COUNT_DISTINCTISH" => Reducer::CountDistinct(argument(words)?),
            "TOLIST" => Reducer::ToList(argument(words)?),
            "QUANTILE" => {
                let (slot, share) = (argument(words)?, words.float(function)?);
                if !(0.0..=1.0).contains(&share) {
                    return Err(CommandError::fixed(
                        "SEARCH_PARSE_ARGS Percentage must be between 0.0 and 1.0",
                    ));
                }
                // The resolution of Redis's estimate; this one is exact.
                (!words.is_empty())
                    .then(|| words.count(function))
                    .transpose()?;
                Reducer::Quantile(slot, share)
            }
            "RANDOM_SAMPLE" => match (argument(words)?, words.count(function)?) {
                (slot, size @ ..=SAMPLE_MAX) => Reducer::RandomSample(slot, size),
                _ => return Err(bad_arguments(function, OUT_OF_BOUNDS)),
            },
            "FIRST_VALUE" => {
                let slot = argument(words)?;
                let by = if words.take("BY") {
                    core::mem::take(&mut words.0)
                } else {
                    &[]
                };
                Reducer::FirstValue(slot, self.order(&clauses::order(by)?)?)
            }
            "COLLECT" => Reducer::Collect(self.collect(words)?),
            _ => return Err(unknown()),
        };
        match words.is_empty() {
            true => Ok(reducer),
            false => Err(words.unknown()),
        }
    }

    /// `FIELDS (* | count field…) [DISTINCT] [SORTBY count …] [LIMIT offset count]`
    fn collect(&mut self, words: &mut Words<'_>) -> Result<Collect, CommandError> {
        let mut collect = Collect {
            columns: Vec::new(),
            is_distinct: false,
            order: Vec::new(),
            offset: 0,
            count: usize::MAX,
        };
        if !words.take("FIELDS") {
            return Err(bad_arguments("COLLECT", "FIELDS has to come first"));
        }
        let names = if words.take("*") {
            &[b"*" as &[u8]]
        } else {
            words.list("FIELDS")?
        };
        for &name in names {
            if name == b"*" {
                collect.columns.extend_from_slice(&self.plan.columns);
                self.properties += self.plan.columns.len();
                self.count_property()?;
                continue;
            }
            clauses::check_prefix(name, "FIELDS")?;
            let (slot, name) = (self.slot(property(name))?, Value::text(property(name)));
            collect
                .columns
                .push(self.column(name, slot, Shown::UnlessMissing));
        }
        let mut limit = None;
        loop {
            if words.take("DISTINCT") {
                collect.is_distinct = true;
            } else if words.take("SORTBY") {
                collect.order = self.order(&clauses::prefixed_order(words)?)?;
                collect.count = limit.unwrap_or(SORTED_ROWS);
            } else if words.take("LIMIT") {
                (collect.offset, collect.count) = (words.count("LIMIT")?, words.count("LIMIT")?);
                limit = Some(collect.count);
            } else {
                return Ok(collect);
            }
        }
    }
}

/// The reducer's alias, or the name that Redis makes up.
fn reducer_name(reduce: &Reduce<'_>) -> Vec<u8> {
    let made_up = || {
        let args = Vec::from_iter(reduce.args.iter().map(|arg| property(arg))).join(&b',');
        [b"__generated_alias", reduce.function, &args]
            .concat()
            .to_ascii_lowercase()
    };
    reduce.name.map_or_else(made_up, Vec::from)
}
