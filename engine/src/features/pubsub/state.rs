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

/// The batches of this term that subscribers have not got yet. Offsets are those of the journal.
#[derive(Default)]
pub(crate) struct Batches {
    /// The batch that is not journalled yet, and the offset for which its messages are held.
    open: Vec<u8>,
    open_from: Option<u64>,
    is_full: bool,
    /// If that batch ends with messages of one script or transaction: where they begin, and the journal's end at that time.
    nested: Option<(usize, u64)>,
    /// That batch has the messages of a script or transaction that was suspended at the end of a turn.
    is_waiting: bool,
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
        let same = self.nested.filter(|(_, end)| *end == journal.end());
        self.nested = is_nested.then(|| same.unwrap_or((self.open.len(), journal.end())));
        // (The first message of a script must not vanish behind a mark that is journalled without it.)
        self.is_full &= self.nested.is_none_or(|(start, _)| start < self.open.len());
        if self.is_full {
            return;
        }
        let (channel, text) = (message.channel, message.text);
        self.is_full = self.open.len() + channel.len() + text.len() > BATCH_MAX;
        let head: Head = (!self.is_full).then_some((message.scope, channel.len(), text.len()));
        postcard::to_extend(&head, &mut self.open).expect("plain data");
        if !self.is_full {
            self.open.extend_from_slice(channel);
            self.open.extend_from_slice(text);
        }
    }

    /// The batch that is not journalled yet.
    pub(crate) fn open(&self) -> &[u8] {
        &self.open
    }

    /// Takes the messages that are to be journalled with this turn's receipts; [`Batches::on_journalled`] has to follow. Those of a
    /// script or transaction that `is_suspended` stay, to be committed with its writes. `has_writes`: the turn has some.
    pub(crate) fn take(
        &mut self,
        journal: &Journal,
        is_suspended: bool,
        has_writes: bool,
    ) -> Vec<u8> {
        let nested = (self.nested.take()).filter(|(_, end)| is_suspended && *end == journal.end());
        self.is_waiting &= is_suspended;
        if self.is_waiting {
            // Other clients may have gone on meanwhile, whose messages are behind those that wait.
            let mut unknown = Vec::new();
            if has_writes {
                postcard::to_extend(&Head::None, &mut unknown).expect("plain data");
            }
            return unknown;
        }
        let rest = nested.map_or_else(Vec::new, |(start, _)| self.open.split_off(start));
        (self.is_waiting, self.is_full) = (!rest.is_empty(), false);
        core::mem::replace(&mut self.open, rest)
    }

    /// What was taken is in the journal, which ends at this offset.
    pub(crate) fn on_journalled(&mut self, end: u64) {
        let from = self.open_from.take_if(|_| !self.is_waiting);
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
    fn the_messages_before_a_suspended_script_are_journalled_with_their_writes() {
        let (mut journal, mut batches) = (Journal::new(0), Batches::default());
        let [earlier, nested] = [b"1", b"2"].map(|text| Message {
            scope: Scope::Channel,
            channel: b"news",
            text,
        });
        batches.add(&journal, earlier, false);
        journal.append_command(&["PUBLISH", "news", "1"].map(str::as_bytes));
        batches.add(&journal, nested, true);
        assert_eq!(
            read(&batches.take(&journal, true, true)),
            Some([earlier].into())
        );
        batches.on_journalled(journal.end());
        assert_eq!(batches.release(&journal, journal.end()), 0);
        assert!(batches.take(&journal, true, false).is_empty());
        assert_eq!(read(&batches.take(&journal, true, true)), None);
        assert_eq!(
            read(&batches.take(&journal, false, true)),
            Some([nested].into())
        );
        batches.on_journalled(journal.end());
        assert_eq!(batches.release(&journal, journal.end()), journal.end());
    }
}
