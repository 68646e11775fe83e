//! A queue of messages from several threads for one receiver, which may sleep.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU8, Ordering, fence};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How the receiver sleeps, and so how to wake it.
pub(crate) mod sleep {
    /// Awake: it checks the mailbox by itself.
    pub(crate) const AWAKE: u8 = 0;
    /// The receiver's thread is parked.
    pub(crate) const PARKED: u8 = 1;
    /// The receiver waits in its poll.
    pub(crate) const POLLING: u8 = 2;
}

/// Messages for one receiver, in order of arrival.
pub(crate) struct Mailbox<T> {
    items: Mutex<VecDeque<T>>,
    asleep: AtomicU8,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Mailbox<T> {
        Mailbox {
            items: Mutex::default(),
            asleep: AtomicU8::new(sleep::AWAKE),
        }
    }
}

impl<T> Mailbox<T> {
    /// Locks the queue.
    pub(crate) fn items(&self) -> MutexGuard<'_, VecDeque<T>> {
        // A panic cannot leave the queue in an invalid state, so poisoning is ignored.
        self.items.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds messages. Returns how the receiver sleeps, if it does: the caller must then wake it. It counts as awake
    /// from then on.
    #[must_use]
    pub(crate) fn put(&self, some: impl IntoIterator<Item = T>) -> u8 {
        self.leave(some);
        self.claim_wake()
    }

    /// The second half of [`Mailbox::put`], after [`Mailbox::leave`].
    #[must_use]
    pub(crate) fn claim_wake(&self) -> u8 {
        // Either we see that it sleeps, or it sees the new messages.
        fence(Ordering::SeqCst);
        self.asleep.swap(sleep::AWAKE, Ordering::Relaxed)
    }

    /// Adds messages without waking the receiver.
    pub(crate) fn leave(&self, some: impl IntoIterator<Item = T>) {
        self.items().extend(some);
    }

    /// Announces that the receiver is about to sleep. False if there are messages: then it must not.
    pub(crate) fn may_sleep(&self, how: u8) -> bool {
        self.asleep.store(how, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        let empty = self.items().is_empty();
        if !empty {
            self.woke();
        }
        empty
    }

    /// Announces that the receiver is awake.
    pub(crate) fn woke(&self) {
        self.asleep.store(sleep::AWAKE, Ordering::Relaxed);
    }
}
