//! What the gates tell the code that holds replies back.

/// What a reply waits for with `min-replicas-to-ack`, if it shows data. Later cases wait for more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplyWait {
    /// No gate has said.
    #[default]
    Unknown,
    /// Nothing, unless the journal's data has grown beyond this offset: its keys were acknowledged then.
    ChangesAfter(u64),
    /// All that is in the journal.
    Journal,
}

impl ReplyWait {
    /// What a reply to two commands waits for.
    #[must_use]
    pub fn and(self, next: ReplyWait) -> ReplyWait {
        match (self, next) {
            (ReplyWait::ChangesAfter(_), ReplyWait::ChangesAfter(_)) => self,
            _ => self.max(next),
        }
    }
}
