//! What an operand comes to.

use smallvec::SmallVec;

use crate::value::{Kind, Node, Value};

/// A value of an operand.
#[derive(Clone)]
pub(super) enum Term<'t> {
    /// In the document, or in the path.
    Found(Value<'t>),
    Computed(Node),
}

/// The values of an operand: none, one, the matches of a query, or a list that a function has made.
#[derive(Default)]
pub(super) struct Terms<'t> {
    pub list: SmallVec<Term<'t>, 1>,
    /// Whether they are such a list, which has a length and elements even if it has only one.
    pub is_list: bool,
}

impl<'t> Term<'t> {
    #[inline]
    pub(super) fn value(&self) -> Value<'_> {
        match self {
            Term::Found(value) => *value,
            Term::Computed(node) => node.value(),
        }
    }

    pub(super) fn element(&self, index: usize) -> Option<Term<'t>> {
        Some(match self {
            Term::Found(array) => Term::Found(array.item(index)?.value),
            Term::Computed(array) => Term::Computed(array.value().item(index)?.value.into()),
        })
    }
}

impl<'t> FromIterator<Term<'t>> for Terms<'t> {
    #[inline]
    fn from_iter<I: IntoIterator<Item = Term<'t>>>(terms: I) -> Terms<'t> {
        Terms {
            list: terms.into_iter().collect(),
            is_list: false,
        }
    }
}

impl<'t> Terms<'t> {
    pub(super) fn computed(result: Option<impl Into<Node>>) -> Terms<'t> {
        result
            .map(|it| Term::Computed(it.into()))
            .into_iter()
            .collect()
    }

    pub(super) fn len(&self) -> usize {
        self.list.len()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = Value<'_>> {
        self.list.iter().map(Term::value)
    }

    /// The value, if it is one and no list.
    pub(super) fn only(&self) -> Option<Value<'_>> {
        match &self.list[..] {
            [only] if !self.is_list => Some(only.value()),
            _ => None,
        }
    }

    /// The elements of its only value, if that is an array; else all values, if they are several or a list.
    pub(super) fn elements(&self) -> impl Iterator<Item = Value<'_>> {
        let array = self.only().filter(|only| only.kind() == Kind::Array);
        let items = array
            .into_iter()
            .flat_map(Value::items)
            .map(|item| item.value);
        items.chain(self.values().filter(|_| self.only().is_none()))
    }

    /// Each of its values with each of the others.
    pub(super) fn pairs<'s>(
        &'s self,
        others: &'s Terms<'_>,
    ) -> impl Iterator<Item = (Value<'s>, Value<'s>)> {
        (self.values()).flat_map(move |a| others.values().map(move |b| (a, b)))
    }
}
