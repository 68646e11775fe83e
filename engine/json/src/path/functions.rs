//! The functions of paths, and the operators that work like them.
//!
//! A function whose arguments do not fit it, in kind or in number, gives nothing and no error.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::BYTES_PER_UNIT;

use super::compare::{Numbers, are_equal};
use super::regex::Flavor;
use super::select::Search;
use super::terms::{Term, Terms};
use crate::value::{Edit, Kind, Node, Number, Scratch, Trash, Value, View};
use crate::work::LimitError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    // Of numbers.
    Abs,
    Add,
    Ceiling,
    Divide,
    Floor,
    Multiply,
    Negative,
    Positive,
    Remainder,
    Subtract,
    // Of strings.
    Concat,
    Match,
    Search,
    // Of sizes.
    Count,
    HasSize,
    IsEmpty,
    Length,
    // Of arrays, objects and lists.
    AnyOf,
    Append,
    Avg,
    First,
    In,
    Index,
    Keys,
    Last,
    Max,
    Min,
    NoneOf,
    Stddev,
    SubsetOf,
    Sum,
    Value,
}

type Found<T> = Result<T, LimitError>;

impl Function {
    pub(super) fn named(name: &[u8]) -> Option<Function> {
        Some(match name {
            b"abs" => Function::Abs,
            b"anyof" => Function::AnyOf,
            b"append" => Function::Append,
            b"avg" => Function::Avg,
            b"ceiling" => Function::Ceiling,
            b"concat" => Function::Concat,
            b"count" => Function::Count,
            b"first" => Function::First,
            b"floor" => Function::Floor,
            b"index" => Function::Index,
            b"keys" => Function::Keys,
            b"last" => Function::Last,
            b"length" => Function::Length,
            b"match" => Function::Match,
            b"max" => Function::Max,
            b"min" => Function::Min,
            b"noneof" => Function::NoneOf,
            b"search" => Function::Search,
            b"stddev" => Function::Stddev,
            b"subsetof" => Function::SubsetOf,
            b"sum" => Function::Sum,
            b"value" => Function::Value,
            _ => return None,
        })
    }

    fn of_number(self, number: Number) -> Option<Number> {
        match (self, number) {
            (Function::Abs, Number::Int(n)) => n.checked_abs().map(Number::Int),
            (Function::Abs, Number::Float(x)) => Some(Number::Float(x.abs())),
            (Function::Ceiling, Number::Float(x)) => whole(libm::ceil(x)).map(Number::Int),
            (Function::Floor, Number::Float(x)) => whole(libm::floor(x)).map(Number::Int),
            (Function::Negative, Number::Int(n)) if n != i64::MIN => Some(Number::Int(-n)),
            (Function::Negative, _) => Some(Number::Float(-number.to_f64())),
            _ => Some(number),
        }
    }

    /// Two integers give an integer if it fits, but in a division.
    fn of_numbers(self, a: Number, b: Number) -> Option<Number> {
        let (x, y) = (a.to_f64(), b.to_f64());
        let (exact, float): (fn(i64, i64) -> Option<i64>, _) = match self {
            Function::Add => (i64::checked_add, x + y),
            Function::Subtract => (i64::checked_sub, x - y),
            Function::Multiply => (i64::checked_mul, x * y),
            Function::Remainder => (i64::checked_rem, libm::fmod(x, y)),
            _ => (|_, _| None, x / y),
        };
        match (a, b) {
            (Number::Int(a), Number::Int(b)) => exact(a, b).map(Number::Int).or(finite(float)),
            _ => finite(float),
        }
    }
}

fn finite(x: f64) -> Option<Number> {
    x.is_finite().then_some(Number::Float(x))
}

/// The integer that is left without the fraction, if it fits.
fn whole(x: f64) -> Option<i64> {
    (i64::MIN as f64..i64::MAX as f64)
        .contains(&x)
        .then_some(x as i64)
}

fn integer(value: Value<'_>) -> Option<i64> {
    match value.number()? {
        Number::Int(n) => Some(n),
        other => whole(other.to_f64()),
    }
}

fn count(count: usize) -> Number {
    Number::Int(count as i64)
}

impl Search<'_, '_> {
    /// The result of a function of `first` and `others`.
    pub(super) async fn call<'t>(
        &mut self,
        function: Function,
        first: Terms<'t>,
        others: &[Terms<'t>],
    ) -> Found<Terms<'t>> {
        use Function::*;
        let number = |terms: &Terms<'_>| terms.only()?.number();
        self.work.spend(4).await?;
        Ok(match (function, others) {
            (Abs | Ceiling | Floor | Negative | Positive, []) => {
                Terms::computed(number(&first).and_then(|it| function.of_number(it)))
            }
            (Add | Divide | Multiply | Remainder | Subtract, [second]) => {
                let both = number(&first).zip(number(second));
                Terms::computed(both.and_then(|(a, b)| function.of_numbers(a, b)))
            }
            (Concat, _) => self.concat(&first, others).await?,
            (Match | Search, [pattern]) => {
                let flavor = match (function, self.has_meaning_of_redis()) {
                    (Match, false) => Flavor::Match,
                    (Match, true) => Flavor::RedisWhole,
                    (_, false) => Flavor::Search,
                    (_, true) => Flavor::Redis,
                };
                let is_single = first.only().and(pattern.only()).is_some();
                Terms::computed(Some(
                    is_single && self.any_matches(&first, flavor, pattern).await?,
                ))
            }
            (Count, []) => Terms::computed(Some(count(first.len()))),
            (Length, []) if first.is_list => Terms::computed(Some(count(first.len()))),
            (Length, []) => match first.only() {
                Some(value) => Terms::computed(self.length(value).await?.map(count)),
                None => Terms::default(),
            },
            (HasSize | IsEmpty, [wanted]) => {
                Terms::computed(Some(self.has_size(function, &first, wanted).await?))
            }
            (In, [array]) => Terms::computed(Some(self.finds(first.values(), true, array).await?)),
            (AnyOf | NoneOf | SubsetOf, [array]) => {
                let holds = self.relates(&first, function == SubsetOf, array).await?;
                Terms::computed(Some(holds != (function == NoneOf)))
            }
            (Avg | Max | Min | Stddev | Sum, []) => {
                Terms::computed(self.aggregate(function, &first).await?)
            }
            (First, []) => self.element(first, Some(0)).await?,
            (Last, []) => self.element(first, Some(-1)).await?,
            (Index, [index]) => self.element(first, index.only().and_then(integer)).await?,
            (Value, []) if first.len() == 1 => Terms {
                is_list: false,
                ..first
            },
            (Keys, []) => self.keys(&first).await?,
            (Append, [last]) if last.is_list || last.len() > 0 => self.append(first, last).await?,
            _ => Terms::default(),
        })
    }

    /// Whether any of the patterns matches any of the texts.
    pub(super) async fn any_matches(
        &mut self,
        texts: &Terms<'_>,
        flavor: Flavor,
        patterns: &Terms<'_>,
    ) -> Found<bool> {
        for (text, pattern) in texts.pairs(patterns) {
            self.work.spend(1).await?;
            if let Some((text, pattern)) = text.text().zip(pattern.text())
                && Box::pin(self.regexes.is_match(pattern, flavor, text, self.work)).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn concat<'t>(&mut self, first: &Terms<'_>, others: &[Terms<'t>]) -> Found<Terms<'t>> {
        let mut all = Vec::new();
        for value in [first.only()]
            .into_iter()
            .chain(others.iter().map(Terms::only))
        {
            let Some(text) = value.and_then(Value::text) else {
                return Ok(Terms::default());
            };
            self.work.write(1, text.len()).await?;
            all.extend_from_slice(text.bytes(&mut Scratch::new()));
        }
        Ok(Terms::computed(Some(Node::string(all))))
    }

    /// The number of characters or items.
    async fn length(&mut self, value: Value<'_>) -> Found<Option<usize>> {
        let Some(text) = value.text() else {
            self.work.spend(value.lookup_units()).await?;
            return Ok(value.is_container().then(|| value.len()));
        };
        let (scratch, mut characters) = (&mut Scratch::new(), 0);
        for piece in text.bytes(scratch).chunks(64 * BYTES_PER_UNIT) {
            characters += piece.iter().filter(|byte| **byte & 0xc0 != 0x80).count();
            self.work.spend(1 + piece.len() / BYTES_PER_UNIT).await?;
        }
        Ok(Some(characters))
    }

    /// The operators `size` and `empty`.
    async fn has_size(
        &mut self,
        function: Function,
        sized: &Terms<'_>,
        wanted: &Terms<'_>,
    ) -> Found<bool> {
        let fits = |size: usize, wanted: Value<'_>| match function {
            Function::IsEmpty => wanted.view() == View::Bool(size == 0),
            _ => integer(wanted) == Some(size as i64),
        };
        if sized.is_list {
            return Ok(wanted.values().any(|wanted| fits(sized.len(), wanted)));
        }
        for (value, wanted) in sized.pairs(wanted) {
            self.work.spend(1).await?;
            if self
                .length(value)
                .await?
                .is_some_and(|size| fits(size, wanted))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether `array` has an element of one array of `arrays`; with `needs_all`, all its elements.
    async fn relates(
        &mut self,
        arrays: &Terms<'_>,
        needs_all: bool,
        array: &Terms<'_>,
    ) -> Found<bool> {
        if arrays.is_list {
            return Ok(self.finds(arrays.values(), !needs_all, array).await? != needs_all);
        }
        for value in arrays.values() {
            self.work.spend(1).await?;
            let elements = value.items().map(|item| item.value);
            if value.kind() == Kind::Array
                && self.finds(elements, !needs_all, array).await? != needs_all
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether one of the values is an element of `array`; or, without `is_element`, one is none.
    async fn finds<'v>(
        &mut self,
        values: impl Iterator<Item = Value<'v>>,
        is_element: bool,
        array: &Terms<'_>,
    ) -> Found<bool> {
        for value in values {
            let mut is_found = false;
            self.work.spend(1).await?;
            for element in array.elements() {
                is_found = are_equal(value, element, Numbers::ByValue, self.work).await?;
                if is_found {
                    break;
                }
            }
            if is_found == is_element {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn aggregate(
        &mut self,
        function: Function,
        numbers: &Terms<'_>,
    ) -> Found<Option<Number>> {
        let (mut count, mut sum, mut min, mut max) = (0.0, 0.0, f64::INFINITY, f64::NEG_INFINITY);
        for value in numbers.elements() {
            self.work.spend(1).await?;
            let Some(x) = value.number().map(Number::to_f64) else {
                return Ok(None);
            };
            (count, sum) = (count + 1.0, sum + x);
            // (`f64::min` may choose either of 0 and -0.)
            (min, max) = (if x < min { x } else { min }, if x > max { x } else { max });
        }
        let result = match function {
            Function::Sum => sum,
            Function::Min => min,
            Function::Max => max,
            Function::Avg => sum / count,
            _ => {
                let mut squares = 0.0;
                for number in numbers.elements().filter_map(Value::number) {
                    self.work.spend(1).await?;
                    let deviation = number.to_f64() - sum / count;
                    squares += deviation * deviation;
                }
                libm::sqrt(squares / count)
            }
        };
        Ok(finite(result).filter(|_| count > 0.0))
    }

    /// A negative index counts from the end.
    async fn element<'t>(&mut self, mut terms: Terms<'t>, index: Option<i64>) -> Found<Terms<'t>> {
        let within = |len: usize| match index? {
            index @ 0.. => usize::try_from(index).ok().filter(|index| *index < len),
            from_end => len.checked_add_signed(from_end.try_into().ok()?),
        };
        let term = match terms.only() {
            None => within(terms.len()).map(|index| terms.list.swap_remove(index)),
            Some(array) if array.kind() == Kind::Array => {
                self.work.spend(2 * array.lookup_units()).await?;
                within(array.len()).and_then(|index| terms.list[0].element(index))
            }
            Some(_) => None,
        };
        Ok(term.into_iter().collect())
    }

    async fn keys<'t>(&mut self, objects: &Terms<'_>) -> Found<Terms<'t>> {
        let is_object = |value: &Value<'_>| value.kind() == Kind::Object;
        let mut names = Terms {
            is_list: objects.len() > 1 && !objects.is_list
                || objects.only().is_some_and(|it| is_object(&it)),
            ..Terms::default()
        };
        for object in objects
            .values()
            .filter(|it| !objects.is_list && is_object(it))
        {
            for name in object.items().filter_map(|member| member.name) {
                self.work.write(4, name.len()).await?;
                let name = Node::string(name.bytes(&mut Scratch::new()).to_vec());
                names.list.push(Term::Computed(name));
                self.work.hold(names.len())?;
            }
        }
        Ok(names)
    }

    /// The elements of an array, or the terms themselves, and then `last`. If that is several, they become one array.
    async fn append<'t>(&mut self, mut terms: Terms<'t>, last: &Terms<'t>) -> Found<Terms<'t>> {
        if terms.only().is_some_and(|only| only.kind() == Kind::Array) {
            let array = terms.list.remove(0);
            for index in 0..array.value().len() {
                self.work.spend(array.value().lookup_units()).await?;
                terms.list.extend(array.element(index));
                self.work.hold(terms.len())?;
            }
        }
        let mut array = Node::empty(Kind::Array);
        for (index, value) in last.values().enumerate().filter(|_| last.only().is_none()) {
            let edit = Edit::Insert(index, alloc::vec![value.into()]);
            self.work.write(edit.units(), value.memory()).await?;
            array.edit(&[], &edit, &mut Trash::default());
        }
        terms.list.push(
            last.only()
                .map_or(Term::Computed(array), |_| last.list[0].clone()),
        );
        Ok(Terms {
            is_list: true,
            ..terms
        })
    }
}
