//! Decides whether a value passes a filter, and computes projections.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;

use reprise_keyspace::data::pace::BYTES_PER_UNIT;

use super::compare::{Numbers, are_equal};
use super::regex::Flavor;
use super::select::{List, Search};
use super::terms::{Term, Terms};
use super::{Comparison, Operand, Projection, Query, Test};
use crate::value::{Node, Value, View};
use crate::work::{LimitError, Work};

impl Projection {
    /// The values that it computes from a document.
    pub(crate) async fn values(
        &self,
        root: Value<'_>,
        work: &mut Work,
    ) -> Result<Vec<Node>, LimitError> {
        let terms = Search::new(true, root, work).terms(&self.0, root).await?;
        let mut nodes = Vec::with_capacity(terms.len());
        for term in terms.list {
            work.spend(term.value().lookup_units()).await?;
            nodes.push(match term {
                Term::Found(value) => value.into(),
                Term::Computed(node) => node,
            });
        }
        Ok(nodes)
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
            Test::Exists(operand) => {
                let terms = self.terms(operand, current).await?;
                // A `false` of the document exists; any other is the answer.
                Ok(match (operand, &terms.list[..]) {
                    (Operand::Literal(_), [only]) | (_, [only @ Term::Computed(_)]) => {
                        only.value().view() != View::Bool(false)
                    }
                    _ => terms.len() > 0,
                })
            }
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
            // In Redis 8.8, a literal on the left never matches.
            Test::Regex(Operand::Literal(_), _) => Ok(false),
            Test::Regex(texts, patterns) => {
                let texts = self.terms(texts, current).await?;
                let patterns = self.terms(patterns, current).await?;
                self.any_matches(&texts, Flavor::Redis, &patterns).await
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
            Operand::Literal(node) => Terms::from_iter([Term::Found(node.value())]),
            Operand::Query(query) => self.query(query, current).await?,
            Operand::Nothing => Terms::default(),
            Operand::Calls(first, calls) => {
                let mut terms = Box::pin(self.terms(first, current)).await?;
                for (function, operands) in calls {
                    let (mut others, mut held) = (Vec::with_capacity(operands.len()), 0);
                    for operand in operands {
                        let other = Box::pin(self.terms(operand, current)).await?;
                        held += other.len();
                        self.work.hold(held)?;
                        others.push(other);
                    }
                    terms = Box::pin(self.call(*function, terms, &others)).await?;
                }
                terms
            }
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
                .map(|found| Term::Found(found.value))
                .collect());
        }
        for selector in query.segments.iter().map(|segment| &segment.selectors[0]) {
            self.work.spend(selector.units(value)).await?;
            match self.one(selector, value) {
                Some((_, item)) => value = item.value,
                None => return Ok(Terms::default()),
            }
        }
        Ok(Terms::from_iter([Term::Found(value)]))
    }

    /// Whether a comparison other than `!=` holds for any pair of terms.
    async fn compare(
        &mut self,
        left: &Terms<'_>,
        comparison: Comparison,
        right: &Terms<'_>,
    ) -> Result<bool, LimitError> {
        let accepts = |order: Ordering| match comparison {
            Comparison::Equal | Comparison::NotEqual => order.is_eq(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        };
        if left.len() + right.len() == 0 {
            return Ok(accepts(Ordering::Equal) && !self.is_as_in_redis());
        }
        for (a, b) in left.pairs(right) {
            self.work.spend(1).await?;
            let holds = match (a.view(), b.view()) {
                (View::Null, View::Null) => accepts(Ordering::Equal),
                (View::Bool(a), View::Bool(b)) => {
                    accepts(a.cmp(&b)) && (a == b || self.is_as_in_redis())
                }
                (View::Number(a), View::Number(b)) => accepts(a.compare(b)),
                (View::String(a), View::String(b)) => {
                    self.work
                        .spend(a.size().min(b.size()) / BYTES_PER_UNIT)
                        .await?;
                    match comparison {
                        Comparison::Equal => a == b,
                        _ => accepts(a.compare(b)),
                    }
                }
                _ if a.is_container() && accepts(Ordering::Equal) => {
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
