//! Decides whether a value passes a filter.

use alloc::boxed::Box;
use core::cmp::Ordering;

use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use smallvec::SmallVec;

use super::compare::{Numbers, are_equal};
use super::regex::Flavor;
use super::select::{List, Search};
use super::{Comparison, Operand, Query, Test};
use crate::value::{Number, Scratch, Value, View};
use crate::work::LimitError;

/// A value of an operand.
#[derive(Clone, Copy)]
enum Term<'t> {
    Value(Value<'t>),
    /// The result of `length` or `count`.
    Count(usize),
}

/// Only in Redis's forms can there be more than one.
type Terms<'t> = SmallVec<Term<'t>, 1>;

impl<'t> Term<'t> {
    fn view(self) -> View<'t> {
        match self {
            Term::Value(value) => value.view(),
            Term::Count(count) => View::Number(Number::Int(count as i64)),
        }
    }
}

impl<'a> Search<'a, '_> {
    pub(super) async fn holds(
        &mut self,
        test: &Test,
        current: Value<'a>,
    ) -> Result<bool, LimitError> {
        self.work.spend(2).await?;
        match test {
            Test::Any(tests) | Test::All(tests) => {
                let decisive = matches!(test, Test::Any(_));
                for test in tests {
                    if Box::pin(self.holds(test, current)).await? == decisive {
                        return Ok(decisive);
                    }
                }
                Ok(!decisive)
            }
            Test::Not(test) => Ok(!Box::pin(self.holds(test, current)).await?),
            Test::Exists(operand) => Ok(!self.terms(operand, current).await?.is_empty()),
            Test::Compare(left, comparison, right) => {
                let left = self.terms(left, current).await?;
                let right = self.terms(right, current).await?;
                match comparison {
                    Comparison::NotEqual => {
                        Ok(!self.compare(&left, Comparison::Equal, &right).await?)
                    }
                    _ => self.compare(&left, *comparison, &right).await,
                }
            }
            Test::Regex(texts, flavor, patterns) => {
                // In Redis, a literal on the left never matches.
                if matches!((texts, flavor), (Operand::Literal(_), Flavor::Redis)) {
                    return Ok(false);
                }
                let texts = self.terms(texts, current).await?;
                let patterns = self.terms(patterns, current).await?;
                for (text, pattern) in pairs(&texts, &patterns) {
                    self.work.spend(1).await?;
                    if let (View::String(text), View::String(pattern)) =
                        (text.view(), pattern.view())
                        && Box::pin(self.regexes.is_match(pattern, *flavor, text, self.work))
                            .await?
                    {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
        }
    }

    async fn terms<'t>(
        &mut self,
        operand: &'t Operand,
        current: Value<'a>,
    ) -> Result<Terms<'t>, LimitError>
    where
        'a: 't,
    {
        Ok(match operand {
            Operand::Literal(node) => SmallVec::from([Term::Value(node.value())]),
            Operand::Query(query) => self.query(query, current).await?,
            Operand::Count(query) => {
                SmallVec::from([Term::Count(self.query(query, current).await?.len())])
            }
            Operand::Value(query) => match self.query(query, current).await? {
                only if only.len() == 1 => only,
                _ => Terms::new(),
            },
            Operand::Length(operand) => match Box::pin(self.terms(operand, current)).await?[..] {
                [Term::Value(value)] => self
                    .length(value)
                    .await?
                    .map(Term::Count)
                    .into_iter()
                    .collect(),
                _ => Terms::new(),
            },
        })
    }

    async fn query<'t>(
        &mut self,
        query: &Query,
        current: Value<'a>,
    ) -> Result<Terms<'t>, LimitError>
    where
        'a: 't,
    {
        let mut value = if query.is_absolute {
            self.root
        } else {
            current
        };
        if !query.is_singular {
            let mut list = List::new(false);
            Box::pin(self.all(&query.segments, value, &mut list)).await?;
            return Ok(list
                .found
                .iter()
                .map(|found| Term::Value(found.value))
                .collect());
        }
        for selector in query.segments.iter().map(|segment| &segment.selectors[0]) {
            self.work.spend(selector.units(value)).await?;
            match self.one(selector, value) {
                Some((_, item)) => value = item.value,
                None => return Ok(Terms::new()),
            }
        }
        Ok(SmallVec::from([Term::Value(value)]))
    }

    /// The number of characters or items.
    async fn length(&mut self, value: Value<'_>) -> Result<Option<usize>, LimitError> {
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

    /// Whether a comparison other than `!=` holds for any pair of terms.
    async fn compare(
        &mut self,
        left: &[Term<'_>],
        comparison: Comparison,
        right: &[Term<'_>],
    ) -> Result<bool, LimitError> {
        let accepts = |order: Ordering| match comparison {
            Comparison::Equal | Comparison::NotEqual => order.is_eq(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        };
        if left.is_empty() && right.is_empty() {
            return Ok(accepts(Ordering::Equal) && !self.is_as_in_redis());
        }
        for (a, b) in pairs(left, right) {
            self.work.spend(1).await?;
            let holds = match (a.view(), b.view(), a, b) {
                (View::Null, View::Null, ..) => accepts(Ordering::Equal),
                (View::Bool(a), View::Bool(b), ..) => {
                    accepts(a.cmp(&b)) && (a == b || self.is_as_in_redis())
                }
                (View::Number(a), View::Number(b), ..) => accepts(a.compare(b)),
                (View::String(a), View::String(b), ..) => {
                    self.work
                        .spend(a.size().min(b.size()) / BYTES_PER_UNIT)
                        .await?;
                    match comparison {
                        Comparison::Equal => a == b,
                        _ => accepts(a.compare(b)),
                    }
                }
                (.., Term::Value(a), Term::Value(b))
                    if a.is_container() && accepts(Ordering::Equal) =>
                {
                    Box::pin(are_equal(a, b, Numbers::ByValue, self.work)).await?
                        && (comparison == Comparison::Equal || !self.is_as_in_redis())
                }
                _ => false,
            };
            if holds {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn pairs<'l, 'r>(
    left: &[Term<'l>],
    right: &[Term<'r>],
) -> impl Iterator<Item = (Term<'l>, Term<'r>)> {
    left.iter()
        .flat_map(move |a| right.iter().map(move |b| (*a, *b)))
}
