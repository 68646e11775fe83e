//! Filters on labels.
//!
//! | expression | the series |
//! |---|---|
//! | `name=value`, `name=(a,b)` | has the label with one of these values |
//! | `name!=value`, `name!=(a,b)` | has not |
//! | `name=` | lacks the label |
//! | `name!=` | has it |

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;

use crate::labels::Labels;

const INVALID: CommandError = CommandError::fixed("ERR TSDB: failed parsing labels");
const NO_MATCHER: CommandError =
    CommandError::fixed("ERR TSDB: please provide at least one matcher");

/// Conditions that must all hold. If there are any, one is a matcher: it asks for values, which the index can find.
#[derive(Debug, Default)]
pub(crate) struct Filter(Vec<Condition>);

#[derive(Debug)]
struct Condition {
    name: Box<[u8]>,
    /// Sorted; `None` for any.
    values: Option<Vec<Box<[u8]>>>,
    /// Whether the series must have such a label, or must not.
    is_required: bool,
}

impl Filter {
    /// # Errors
    /// An expression is invalid, or none is a matcher.
    pub(crate) fn parse(expressions: &[&[u8]]) -> Result<Filter, CommandError> {
        let conditions = expressions.iter().map(|text| Condition::parse(text));
        let filter = Filter(conditions.collect::<Option<_>>().ok_or(INVALID)?);
        let has_matcher = filter.matchers().next().is_some();
        has_matcher.then_some(filter).ok_or(NO_MATCHER)
    }

    /// Each matcher's name and values.
    pub(crate) fn matchers(&self) -> impl Iterator<Item = (&[u8], &[Box<[u8]>])> {
        let required = self.0.iter().filter(|condition| condition.is_required);
        required.filter_map(|condition| Some((&*condition.name, condition.values.as_deref()?)))
    }

    /// The number of conditions.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn accepts(&self, labels: &Labels) -> bool {
        self.0.iter().all(|condition| {
            let is_meant = |(name, value)| condition.is_about(name, value);
            labels.iter().any(is_meant) == condition.is_required
        })
    }
}

impl Condition {
    fn parse(text: &[u8]) -> Option<Condition> {
        let (name, value) = text.split_at(text.iter().position(|&byte| byte == b'=')?);
        let (name, is_equal) = name
            .strip_suffix(b"!")
            .map_or((name, true), |it| (it, false));
        let values = match &value[1..] {
            [] => None,
            b"()" => Some(Vec::new()),
            [b'(', list @ .., b')'] => {
                let mut values = Vec::from_iter(list.split(|&byte| byte == b',').map(Box::from));
                values.sort_unstable();
                values.dedup();
                Some(Some(values).filter(|values: &Vec<Box<[u8]>>| !values[0].is_empty())?)
            }
            [b'(', ..] => return None,
            value => Some(alloc::vec![value.into()]),
        };
        (!name.is_empty()).then(|| Condition {
            name: name.into(),
            is_required: is_equal == values.is_some(),
            values,
        })
    }

    fn is_about(&self, name: &[u8], value: &[u8]) -> bool {
        let has = |values: &[Box<[u8]>]| values.binary_search_by(|it| (**it).cmp(value)).is_ok();
        *self.name == *name && self.values.as_deref().is_none_or(has)
    }
}
