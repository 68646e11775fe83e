//! At a group's leader, messages and keyspace events are committed like writes.
//!
//! The messages of a turn are journalled as one batch, with its [receipts](crate::features::forwarding::state::receipts), and
//! subscribers get none of them before that is committed. So one offset says which messages a subscriber has had, and a later
//! leader can send it the rest.
//!
//! ```text
//! batch   := message…
//! message := head channel text     the head has the scope and both lengths, in postcard's encoding
//!          | 0                     there were more, which are not recorded
//! ```

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

use crate::client::Scope;
use crate::journal::Journal;
use crate::replication::to_acknowledge;

/// Messages that would make a batch longer are not recorded.
pub(crate) const BATCH_MAX: usize = 1 << 20;

type Head = Option<(Scope, usize, usize)>;
const HEAD_MAX: usize = 22;

/// A message as it is published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Message<'a> {
    pub scope: Scope,
    pub channel: &'a [u8],
    pub text: &'a [u8],
}

/// The messages of these batches. `None` if some were not recorded.
pub(crate) fn read(mut batches: &[u8]) -> Option<Vec<Message<'_>>> {
    let mut messages = Vec::new();
    while !batches.is_empty() {
        let (head, rest) = postcard::take_from_bytes::<Head>(batches).ok()?;
        let (scope, channel_len, text_len) = head?;
        let (channel, rest) = rest.split_at_checked(channel_len)?;
        let text;
        (text, batches) = rest.split_at_checked(text_len)?;
        messages.push(Message {
            scope,
            channel,
            text,
        });
    }
    Some(messages)
}

/// Messages that are not journalled yet.
#[derive(Default)]
struct Batch {
    bytes: Vec<u8>,
    is_full: bool,
}

impl Batch {
    /// Adds these bytes, or else the mark that says that there were more.
    fn add(&mut self, parts: &[&[u8]]) {
        if self.is_full {
            return;
        }
        self.is_full = (parts.iter()).fold(self.bytes.len(), |n, it| n + it.len()) > BATCH_MAX;
        match self.is_full {
            true => postcard::to_extend(&Head::None, &mut self.bytes).expect("plain data"),
            false => parts.iter().for_each(|it| self.bytes.extend_from_slice(it)),
        }
    }
}

/// The batches of this term that subscribers have not got yet. Offsets are those of the journal.
#[derive(Default)]
pub(crate) struct Batches {
    /// The messages of this turn.
    open: Batch,
    /// The messages of the running script or transaction, which are committed with its writes, however many turns it takes.
    nested: Batch,
    /// The offset for which the messages of both are held.
    open_from: Option<u64>,
    /// For each journalled batch: from the offset for which its messages are held, to its end.
    journalled: VecDeque<Range<u64>>,
    released: u64,
    /// A message has waited beyond its turn for the end of a reply.
    has_postponed: bool,
    /// Until this offset is released, a subscriber may lack a message whose batch is.
    late_until: u64,
}

impl Batches {
    /// `is_nested`: the message is published within a script or transaction.
    pub(crate) fn add(&mut self, journal: &Journal, message: Message<'_>, is_nested: bool) {
        self.open_from.get_or_insert(journal.end() + 1);
        let (channel, text, mut room) = (message.channel, message.text, [0; HEAD_MAX]);
        let head: Head = Some((message.scope, channel.len(), text.len()));
        let head = postcard::to_slice(&head, &mut room).expect("it has room");
        match is_nested {
            true => self.nested.add(&[head, channel, text]),
            false => self.open.add(&[head, channel, text]),
        }
    }

    /// A script or transaction has ended.
    #[inline]
    pub(crate) fn end_nested(&mut self) {
        if !self.nested.bytes.is_empty() {
            self.open.add(&[&core::mem::take(&mut self.nested).bytes]);
        }
    }

    /// Whether all messages are journalled.
    pub(crate) fn are_journalled(&self) -> bool {
        self.open_from.is_none()
    }

    /// The messages that are not.
    pub(crate) fn unjournalled(&self) -> Vec<u8> {
        [&self.open.bytes[..], &self.nested.bytes].concat()
    }

    /// Takes the messages that are to be journalled with this turn's receipts; [`Batches::on_journalled`] has to follow.
    pub(crate) fn take(&mut self) -> Vec<u8> {
        core::mem::take(&mut self.open).bytes
    }

    /// What was taken is in the journal, which ends at this offset.
    pub(crate) fn on_journalled(&mut self, end: u64) {
        let from = self.open_from.take_if(|_| self.nested.bytes.is_empty());
        self.journalled.extend(from.map(|from| from..end));
    }

    /// The offset for which a message is held that is given to a subscriber now.
    pub(crate) fn hold_offset(&self, journal: &Journal) -> u64 {
        self.open_from.unwrap_or_else(|| to_acknowledge(journal))
    }

    /// How far output may be released if the journal is committed up to this offset: never into a batch.
    pub(crate) fn release(&mut self, journal: &Journal, committed: u64) -> u64 {
        while (self.journalled.pop_front_if(|batch| batch.end <= committed)).is_some() {}
        let first_held = (self.journalled.front().map(|batch| batch.start)).or(self.open_from);
        let released = first_held.map_or(committed, |from| committed.min(from - 1));
        self.released = self.released.max(released).min(journal.end());
        released
    }

    /// The last offset that this server has released as the leader.
    pub(crate) fn released(&self) -> u64 {
        self.released
    }

    /// Subscribers were given messages of earlier batches.
    pub(crate) fn note_late(&mut self, journal: &Journal) {
        self.late_until = self.hold_offset(journal);
    }

    /// A turn has ended. `has_postponed`: with messages that wait for the end of a reply.
    pub(crate) fn end_turn(&mut self, journal: &Journal, has_postponed: bool) {
        if core::mem::replace(&mut self.has_postponed, has_postponed) {
            self.note_late(journal);
        }
    }

    /// Whether all subscribers have exactly the messages up to [`Batches::released`].
    pub(crate) fn is_exact(&self) -> bool {
        !self.has_postponed && self.released >= self.late_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_messages_of_others_do_not_wait_for_a_suspended_script() {
        let (mut journal, mut batches) = (Journal::new(0), Batches::default());
        let [earlier, nested] = [b"1", b"2"].map(|text| Message {
            scope: Scope::Channel,
            channel: b"news",
            text,
        });
        batches.add(&journal, earlier, false);
        batches.add(&journal, nested, true);
        for _turn in 0..2 {
            journal.append_command(&["PUBLISH", "news", "1"].map(str::as_bytes));
            assert_eq!(read(&batches.take()), Some([earlier].into()));
            batches.on_journalled(journal.end());
            assert_eq!(batches.release(&journal, journal.end()), 0);
            batches.add(&journal, earlier, false);
        }
        batches.end_nested();
        assert_eq!(read(&batches.take()), Some([earlier, nested].into()));
        batches.on_journalled(journal.end());
        assert_eq!(batches.release(&journal, journal.end()), journal.end());
    }
}
