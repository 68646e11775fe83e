//! What subscribers get from running commands: keyspace notifications, collected until they are published, and
//! messages that must not interrupt a reply.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::config::NotifyEvents;
use crate::face::ConnId;
use crate::resp::Push;

/// A keyspace event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyEvent {
    /// The key's database.
    pub db: usize,
    /// The event's name, as in Redis.
    pub name: &'static str,
    /// The key.
    pub key: Vec<u8>,
    /// The fields of a hash that the event is about, if `notify-keyspace-events` selects a channel that names them.
    pub fields: Vec<Vec<u8>>,
}

/// The key that a published message tells of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotifiedKey {
    /// The key's database.
    pub db: usize,
    /// The key's name.
    pub key: Box<[u8]>,
}

/// Something to be published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Publication {
    /// A keyspace event.
    Event(KeyEvent),
    /// A message for a client that is in the middle of a reply.
    Message {
        /// The client's connection.
        conn: ConnId,
        /// The message.
        message: Push,
        /// If the message is a keyspace notification, the client gets it only with the right to this key.
        about: Option<NotifiedKey>,
    },
}

/// The publications that are due, in order: only events that `notify-keyspace-events` selects.
#[derive(Debug, Default)]
pub struct KeyEvents {
    list: Vec<Publication>,
}

impl KeyEvents {
    /// Adds an event, if its class is selected by `notify-keyspace-events`.
    #[inline]
    pub fn note(
        &mut self,
        chosen: NotifyEvents,
        class: NotifyEvents,
        db: usize,
        name: &'static str,
        key: &[u8],
    ) {
        if !chosen.is_empty() && chosen.contains(class) {
            let (key, fields) = (key.to_vec(), Vec::new());
            let event = KeyEvent {
                db,
                name,
                key,
                fields,
            };
            self.list.push(Publication::Event(event));
        }
    }

    /// Adds an event on fields of a hash, if its class is selected.
    #[cold]
    pub fn note_fields(
        &mut self,
        chosen: NotifyEvents,
        (db, key): (usize, &[u8]),
        (class, name): (NotifyEvents, &'static str),
        fields: &mut dyn Iterator<Item = &[u8]>,
    ) {
        let before = self.list.len();
        self.note(chosen, class, db, name, key);
        if chosen.has_subkeys()
            && let Some(Publication::Event(event)) = self.list.get_mut(before)
        {
            event.fields.extend(fields.map(<[u8]>::to_vec));
        }
    }

    /// Keeps a message until the client's reply is complete.
    pub fn hold(&mut self, conn: ConnId, message: Push, about: Option<NotifiedKey>) {
        self.list.push(Publication::Message {
            conn,
            message,
            about,
        });
    }

    /// Drops the messages for a client that ends its subscriptions with its connection.
    pub fn forget(&mut self, gone: ConnId) {
        (self.list)
            .retain(|due| !matches!(due, Publication::Message { conn, .. } if *conn == gone));
    }

    /// Whether there is nothing to publish.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Removes and returns the publications, in order.
    pub fn take(&mut self) -> Vec<Publication> {
        core::mem::take(&mut self.list)
    }
}
