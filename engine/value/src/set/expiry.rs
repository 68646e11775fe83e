//! The expiry of a set's members. Times are Unix milliseconds.

use super::{Form, Limits, Set, Shape, Timed};
use crate::element::Element;
use crate::intset::IntSet;
use crate::pack::Pack;
use crate::times::Times;
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

/// The length of the longest integer as text.
const INTEGER_TEXT_MAX: usize = 20;

impl Set {
    /// The expiry times, if a member has or once had one.
    #[inline]
    pub fn times(&self) -> Option<&Times> {
        match &self.0 {
            Shape::Plain(_) => None,
            Shape::Timed(timed) => Some(&timed.times),
        }
    }

    /// The earliest expiry of a member.
    #[inline]
    pub fn next_time(&self) -> Option<u64> {
        self.times()?.next()
    }

    /// A member's expiry.
    #[inline]
    pub fn time(&self, member: &[u8]) -> Option<u64> {
        self.times()?.get(member)
    }

    /// Whether it has this member, with an expiry before `before`.
    #[inline]
    pub fn is_due(&self, member: &[u8], before: u64) -> bool {
        self.next_time().is_some_and(|next| next < before)
            && self.time(member).is_some_and(|time| time < before)
    }

    /// Sets or removes the expiry of a member, which must exist.
    pub fn set_time(&mut self, member: &[u8], time: Option<u64>, limits: &Limits) {
        if time.is_some() && self.times().is_none() {
            self.leave_intset(limits);
            let form = mem::replace(self.form_mut(), Form::IntSet(IntSet::new()));
            let times = Times::new(limits.hash_key);
            self.0 = Shape::Timed(Box::new(Timed { form, times }));
        }
        if let Shape::Timed(timed) = &mut self.0 {
            timed.times.set(member, time);
        }
    }

    fn leave_intset(&mut self, limits: &Limits) {
        let Some(integers) = self.as_intset() else {
            return;
        };
        if integers.len() > limits.max_listpack || limits.max_value < INTEGER_TEXT_MAX {
            return self.convert(limits.hash_key);
        }
        // An integer takes at most nine bytes in a pack.
        let pack = Pack::of(integers.len() * 9, integers.iter().map(Element::of_int));
        *self.form_mut() = Form::Pack(pack);
    }

    /// Removes up to `limit` members that expire before `before`, approximately the earliest first, and returns them.
    pub fn take_due(&mut self, before: u64, limit: usize) -> Vec<Vec<u8>> {
        let Shape::Timed(timed) = &mut self.0 else {
            return Vec::new();
        };
        let due = timed.times.take_due(before, limit);
        for member in &due {
            self.remove(member);
        }
        due
    }
}
