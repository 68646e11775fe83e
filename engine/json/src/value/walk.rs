//! Goes through a value in the order of its text, without recursion, so that the caller can pause anywhere.

use smallvec::SmallVec;

use super::{Item, Items, Kind, Value};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Event<'a> {
    /// A value. If it is an array or an object, its items follow, and then its end.
    Item(Item<'a>),
    End(Kind),
}

pub(crate) struct Walk<'a> {
    first: Option<Value<'a>>,
    open: SmallVec<(Kind, Items<'a>), 4>,
}

impl<'a> Walk<'a> {
    pub(crate) fn new(value: Value<'a>) -> Walk<'a> {
        Walk {
            first: Some(value),
            open: SmallVec::new(),
        }
    }
}

impl<'a> Iterator for Walk<'a> {
    type Item = Event<'a>;

    #[inline]
    fn next(&mut self) -> Option<Event<'a>> {
        let item = match self.open.last_mut() {
            None => self.first.take().map(|value| Item { name: None, value })?,
            Some((_, items)) => match items.next() {
                Some(item) => item,
                None => return self.open.pop().map(|(kind, _)| Event::End(kind)),
            },
        };
        if item.value.is_container() {
            self.open.push((item.value.kind(), item.value.items()));
        }
        Some(Event::Item(item))
    }
}
