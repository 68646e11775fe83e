//! What has happened to a key since the first change that is to be undone.

use reprise_record::past::{EventId, Point};

/// One thing that happens to a key.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    /// A change that is to be undone.
    Chosen(ChangeToUndo),
    /// Any other write.
    Written(Write),
    /// The key may have changed without a trace. With a point, that is to be undone, too, and the key was right there.
    /// With whether it is only a restart.
    Gap(Option<Point>, bool),
    /// The key has come from another node of the cluster.
    Arrived,
    /// The key has gone to another node, by this change.
    Left(EventId),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ChangeToUndo {
    pub id: EventId,
    /// The change has left no key in the database.
    pub is_flush: bool,
    /// The change came without an author from a cluster's former primary, and may be the key's arrival there.
    pub may_be_arrival: bool,
    /// The change adds to a number.
    pub adds: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Write {
    pub kind: WriteKind,
    pub unix_us: u64,
    /// The index of the write's author in `Pass::authors`.
    pub author: u32,
    /// The write leaves the key's other elements as they are.
    pub is_by_element: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WriteKind {
    Client,
    /// A step of an undo. It may have put back what was there, so the key's value decides.
    Undo,
    /// A primary's DEL without an author, which is also how a replica hears of expiry.
    PrimaryDeletion,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Track {
    /// The points before the first chosen change, and before the first that no other write has followed since.
    pub before: Option<(Point, Point)>,
    /// The last chosen change.
    pub last: Option<ChangeToUndo>,
    /// The last write after it.
    pub later: Option<Write>,
    pub has_gap: bool,
    pub left: Option<EventId>,
    /// See [`ChangeToUndo::may_be_arrival`], of the first.
    pub may_have_arrived: bool,
    has_arrived: bool,
    /// A chosen change has added to a number.
    pub has_increments: bool,
    /// After that the key has been at another node, where an undo may have taken the increment back.
    pub was_away_with_increments: bool,
    /// After that the recording has paused, while an undo may have. The number does not tell, since others may have added as much.
    pub has_gap_after_increments: bool,
    /// The key has elements of chosen changes and of later writes, since nobody has replaced it after them.
    pub is_mixed: bool,
    /// A client has written it since the first chosen change; and before the last.
    has_client_write: bool,
    pub is_interrupted: bool,
}

impl Track {
    pub(crate) fn apply(&mut self, event: Event) {
        match event {
            Event::Chosen(chosen) => {
                let point = Point::Before(chosen.id);
                self.may_have_arrived |= chosen.may_be_arrival && self.last.is_none();
                let (_, run) = self.before.get_or_insert((point, point));
                if self.later.take().is_some() {
                    *run = point;
                }
                (self.last, self.has_gap) = (Some(chosen), false);
                self.has_increments |= chosen.adds;
                self.is_interrupted = self.has_client_write;
            }
            Event::Written(_) if self.before.is_none() => {}
            Event::Written(mut write) => {
                if write.kind == WriteKind::PrimaryDeletion && self.later.is_some() {
                    write.kind = WriteKind::Client;
                }
                self.is_mixed = write.is_by_element
                    || match write.kind {
                        WriteKind::Client => false,
                        // A step that restores the whole key may bring the elements of others back.
                        WriteKind::Undo => self.is_mixed || self.has_client_write,
                        WriteKind::PrimaryDeletion => self.is_mixed,
                    };
                self.has_client_write |= write.kind == WriteKind::Client;
                self.later = Some(write);
            }
            Event::Gap(right, is_restart) => {
                let right = right.filter(|_| !self.has_arrived);
                self.before = self.before.or(right.zip(right));
                self.has_gap = true;
                self.has_gap_after_increments |= self.has_increments && !is_restart;
            }
            // Back again: what it has been through meanwhile is not recorded here.
            Event::Arrived if self.left.take().is_some() => {
                (self.has_gap, self.was_away_with_increments) = (true, self.has_increments);
            }
            // The key's earlier changes are another node's to undo.
            Event::Arrived => {
                *self = Track::default();
                self.has_arrived = true;
            }
            Event::Left(id) => self.left = Some(id),
        }
    }

    /// Where the key is as it should be, if anything is to be undone.
    pub(crate) fn wanted(&self, overwrites: bool) -> Option<Point> {
        self.before
            .map(|(first, run)| if overwrites { first } else { run })
    }

    /// Where this server has last had the key.
    pub(crate) fn end(&self) -> Point {
        self.left.map_or(Point::End, Point::Before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(change: u64) -> EventId {
        EventId { file: 1, change }
    }

    fn chosen(change: u64) -> Event {
        Event::Chosen(ChangeToUndo {
            id: id(change),
            is_flush: false,
            may_be_arrival: false,
            adds: false,
        })
    }

    fn written(kind: WriteKind) -> Event {
        let (unix_us, author) = (0, 0);
        Event::Written(Write {
            kind,
            unix_us,
            author,
            is_by_element: false,
        })
    }

    fn after(events: &[Event]) -> Track {
        let mut track = Track::default();
        events.iter().for_each(|event| track.apply(*event));
        track
    }

    #[test]
    fn a_write_between_chosen_changes_stays_unless_it_is_overwritten() {
        let client = written(WriteKind::Client);
        let track = after(&[client, chosen(2), client, chosen(4), chosen(5)]);
        assert_eq!(track.wanted(false), Some(Point::Before(id(4))));
        assert_eq!(track.wanted(true), Some(Point::Before(id(2))));
        assert_eq!(track.later, None);
    }

    #[test]
    fn expiry_on_a_primary_does_not_hide_a_write_before_it() {
        let events = [
            chosen(1),
            written(WriteKind::Client),
            written(WriteKind::PrimaryDeletion),
        ];
        assert_eq!(after(&events).later.unwrap().kind, WriteKind::Client);
    }

    #[test]
    fn a_key_that_came_with_its_slot_is_not_taken_back_to_before_that() {
        let restart = Event::Gap(Some(Point::Time(1)), true);
        assert_eq!(after(&[restart]).wanted(false), Some(Point::Time(1)));
        assert_eq!(
            after(&[restart, Event::Arrived, restart]).wanted(false),
            None
        );
        let back = after(&[chosen(1), Event::Left(id(2)), Event::Arrived]);
        assert!(back.has_gap && back.end() == Point::End && back.wanted(false).is_some());
    }
}
