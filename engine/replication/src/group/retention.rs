//! Whether a member still has all that it has acknowledged, and whether its next process may believe so.
//!
//! A member's file calls its data files *complete* only while it acknowledges nothing that they lack: with
//! `appendfsync always`, or from an orderly stop until the next process has taken that back. Beside it stands a *floor*,
//! a position that the files have reached. A process that finds them complete, and not below the floor, is *intact*.

use super::stamp::Position;

/// When a member's disk gets what it acknowledges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Policy {
    /// Perhaps only after the acknowledgement.
    Lazy,
    /// Before the acknowledgement.
    Always,
    /// Before the acknowledgement, since the server is about to exit.
    Stopping,
}

/// What this process knows of the writes that its member has acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Retention {
    policy: Policy,
    /// A crash may bring back a file that calls our data files complete.
    may_seem_complete: bool,
    /// The position from which on the data files are complete.
    complete_from: Position,
    memory: Memory,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Memory {
    Intact,
    /// We may have lost what we had acknowledged. A leader that has this position has all of it that counts.
    Restarted(Option<Position>),
}

impl Policy {
    pub(crate) fn of(acks_when_durable: bool, is_stopping: bool) -> Policy {
        match (is_stopping, acks_when_durable) {
            (true, _) => Policy::Stopping,
            (false, true) => Policy::Always,
            (false, false) => Policy::Lazy,
        }
    }
}

impl Retention {
    /// A process starts with data of this position, and a file that calls it complete or not.
    pub(crate) fn start(is_complete: bool, is_intact: bool, position: Position) -> Retention {
        Retention {
            policy: Policy::Always,
            may_seem_complete: is_complete,
            complete_from: position,
            memory: match is_intact {
                true => Memory::Intact,
                false => Memory::Restarted(None),
            },
        }
    }

    pub(crate) fn is_intact(&self) -> bool {
        self.memory == Memory::Intact
    }

    /// Whether we may acknowledge only what is on our disk.
    pub(crate) fn syncs_first(&self) -> bool {
        self.policy != Policy::Lazy || self.may_seem_complete
    }

    /// The file has been saved, and no other save is under way. `is_complete`: it says so, or the next one will.
    pub(crate) fn on_saved(&mut self, is_complete: bool) {
        self.may_seem_complete = is_complete;
    }

    /// Our files have the data up to `synced`, and get the rest by this policy. Updates what the file is to say.
    /// `data`: our position, if we may have acknowledged anything.
    pub(crate) fn on_synced(
        &mut self,
        is_complete: &mut bool,
        data: Option<Position>,
        synced: Position,
        policy: Policy,
    ) {
        if self.policy == Policy::Lazy {
            self.complete_from = data.unwrap_or_default();
        }
        self.policy = policy;
        if policy == Policy::Lazy {
            *is_complete &= data.is_none();
        } else if self.is_intact() && synced >= self.complete_from {
            (*is_complete, self.may_seem_complete) = (true, true);
        }
    }

    /// The leader of our term has told this process that it has the position `leaders`. Ours is `position`.
    pub(crate) fn on_admitted(&mut self, leaders: Position, position: Position) {
        if let Memory::Restarted(from) = &mut self.memory {
            *from = Some(leaders);
        }
        self.on_position(position);
    }

    /// Notes that our data has reached this position.
    pub(crate) fn on_position(&mut self, position: Position) {
        if matches!(self.memory, Memory::Restarted(Some(from)) if position >= from) {
            (self.memory, self.complete_from) = (Memory::Intact, position);
        }
    }

    /// Our data has lost the marks after this position, which were not committed.
    pub(crate) fn on_went_back(&mut self, position: Position) {
        self.complete_from = self.complete_from.min(position);
    }

    /// We were elected, so we have all that was committed. Our first mark has this position.
    pub(crate) fn on_elected(&mut self, first: Position) {
        (self.memory, self.complete_from) = (Memory::Intact, first);
    }
}

/// Follows which position the append-only file has reached.
#[derive(Debug, Default)]
pub(crate) struct Synced {
    pub position: Position,
    /// A position that the file will have reached when it is synced up to this offset.
    next: Option<(Position, u64)>,
}

impl Synced {
    /// The data has this position, and ends at this offset; the disk has the journal up to `synced`.
    pub(crate) fn update(&mut self, (position, end): (Position, u64), synced: Option<u64>) {
        // Without a complete file, offsets may be those of another history.
        let Some(synced) = synced else {
            self.next = None;
            return;
        };
        if let Some((reached, _)) = self.next.take_if(|(_, offset)| *offset <= synced) {
            self.position = reached;
        }
        match end <= synced {
            true => self.position = position,
            false => _ = self.next.get_or_insert((position, end)),
        }
    }

    /// The offset of data that is known to wait for the disk.
    pub(crate) fn awaited(&self) -> Option<u64> {
        self.next.map(|(_, offset)| offset)
    }
}
