//! Queries: reads that find their keys in an [index](crate::store::Index) instead of naming them.
//!
//! The handler of a command with the property [`QUERY`](crate::command_spec::Properties::QUERY) takes its [`Scope`], clones its index,
//! and [replies](reply) in steps from the values as they were when it began.
//!
//! In a cluster each shard gets the command and replies a *part*, in a form that is up to the module. The node that the
//! client has asked sees to it that each key is in the scope of exactly one part, and has the module [`Merge`] them. A node
//! may give several parts, so a part says nothing of keys outside its scope.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use core::future::{Future, poll_fn};
use core::pin::Pin;
use core::task::Poll;

use bytes::Bytes;
use sha1::{Digest, Sha1};
use smallvec::SmallVec;

use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::long::{Views, Work};
use crate::data::pace::{LOOKUP, Pace, step};
use crate::resp::Output;
use crate::store::{Key, Object, OldObjects};
use crate::value::slot::slot_of;
use crate::value::slot_set::SlotSet;

/// This many keys are prefetched together.
const PREFETCHED: usize = 16;

/// Makes the client's reply in `out` from the words of a query and the shards' parts, none of which is an error. No key
/// is in two of them. It may take a [`Scope`], which says who the client is.
pub type Merge =
    fn(d: &mut Data<'_>, args: &[&[u8]], parts: Vec<Bytes>, out: Output, pace: Pace) -> Reply;

/// A reply that is written in steps.
pub type Reply = Pin<Box<dyn Future<Output = Result<Output, CommandError>>>>;

/// Which keys this server answers for in a query, and to whom. It holds for the values as they are when the handler is called.
#[derive(Debug, Default)]
pub struct Scope {
    /// The name of the client's user, whatever its rights.
    pub user_name: SmallVec<u8, 24>,
    /// What the client has said with `CLIENT SETINFO LIB-NAME`.
    pub library: SmallVec<u8, 24>,
    /// In a cluster, the keys that count here.
    share: Option<Rc<Share>>,
    /// The reply is a part for [`Merge`].
    pub is_part: bool,
}

impl Scope {
    /// The scope of a node in a cluster.
    pub fn of(share: Rc<Share>, is_part: bool) -> Scope {
        Scope {
            share: Some(share),
            is_part,
            ..Scope::default()
        }
    }

    /// The scope of the running query.
    pub fn take(d: &mut Data<'_>) -> Scope {
        let scope = d.keyspace.scope.take();
        scope.expect("the command is a query")
    }

    /// Whether this server answers for a key that it has. If not, the key does not exist for the query. If so, no other
    /// node will answer for it: ask for each key that is shown or counted.
    #[inline]
    pub fn includes(&self, key: &[u8]) -> bool {
        (self.share.as_ref()).is_none_or(|share| share.includes(key))
    }

    /// Whether [`Scope::includes`] need not be asked.
    pub fn includes_all(&self) -> bool {
        self.share.is_none()
    }
}

/// Stands for the name of a key, which the client's user may not be allowed to see.
pub type KeyDigest = [u8; 20];

/// The keys for which a node of a cluster answers.
#[derive(Debug)]
pub struct Share {
    settled: SlotSet,
    /// Slots that move key by key. The keys that count of these are noted, for the other side to leave them out.
    open: SlotSet,
    counted_here: RefCell<BTreeSet<KeyDigest>>,
    /// In order.
    counted_elsewhere: Vec<KeyDigest>,
}

impl Share {
    /// The keys of these slots, but for those that have `counted` in earlier parts.
    pub fn new(settled: SlotSet, open: SlotSet, counted: &[KeyDigest]) -> Share {
        Share {
            settled,
            open,
            counted_here: RefCell::default(),
            counted_elsewhere: counted.to_vec(),
        }
    }

    fn includes(&self, key: &[u8]) -> bool {
        let slot = slot_of(key);
        let is_open = self.open.contains(slot);
        if !is_open && !self.settled.contains(slot) {
            return false;
        }
        if !is_open && self.counted_elsewhere.is_empty() {
            return true;
        }
        let digest = Sha1::digest(key).into();
        let is_new = self.counted_elsewhere.binary_search(&digest).is_err();
        if is_new && is_open {
            self.counted_here.borrow_mut().insert(digest);
        }
        is_new
    }

    /// The keys of open slots that have counted here, in order.
    pub async fn take_counted(&self, pace: &mut Pace) -> Vec<KeyDigest> {
        let counted = self.counted_here.take();
        let mut all = Vec::with_capacity(counted.len());
        for digest in counted {
            all.push(digest);
            pace.spend(1).await;
        }
        all
    }
}

/// Looks up keys for a query, which has no access to the store: it asks for a batch, and the executor answers.
pub struct Finder {
    old: Rc<RefCell<OldObjects>>,
    asked: Cell<Vec<Rc<[u8]>>>,
    answers: Cell<Option<Vec<Option<Object>>>>,
    now_ms: Cell<u64>,
}

impl Finder {
    /// How many keys make a batch.
    pub fn batch(pace: &Pace) -> usize {
        (pace.step() / (2 * LOOKUP)).clamp(1, 256)
    }

    /// The time of the present step, in monotonic milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.now_ms.get()
    }

    /// The values that keys had when the query began; `None` for those that had expired or are of another type. A key
    /// that had no such value then may show a later one.
    pub async fn values(&self, keys: &[Rc<[u8]>], pace: &mut Pace) -> Vec<Option<Object>> {
        if keys.is_empty() {
            return Vec::new();
        }
        self.asked.set(keys.to_vec());
        let values = poll_fn(|_| self.answers.take().map_or(Poll::Pending, Poll::Ready)).await;
        pace.spend(keys.len() * LOOKUP).await;
        values
    }

    /// Answers what was asked, and counts the uses of these keys. False if nothing was.
    pub fn answer(&self, d: &mut Data<'_>) -> bool {
        self.now_ms.set(d.now.mono_ms());
        let (asked, old) = (self.asked.take(), self.old.borrow());
        if asked.is_empty() {
            return false;
        }
        d.db = old.db;
        let mut values = Vec::with_capacity(asked.len());
        for names in asked.chunks(PREFETCHED) {
            let keys: SmallVec<_, PREFETCHED> = names.iter().map(|name| d.key(name)).collect();
            d.prefetch(&keys);
            let find = |key: Key<'_>| old.settled(key.bytes).unwrap_or_else(|| find(d, &old, key));
            values.extend(keys.into_iter().map(find));
        }
        d.stats.hits += values.iter().flatten().count() as u64;
        self.answers.set(Some(values));
        true
    }

    /// Frees what was remembered.
    async fn end(&self, pace: &mut Pace) {
        loop {
            let Some(value) = self.old.borrow_mut().take() else {
                return;
            };
            if let Some(value) = value {
                pace.free(value).await;
            }
            pace.spend(LOOKUP).await;
        }
    }
}

fn find(d: &mut Data<'_>, old: &OldObjects, key: Key<'_>) -> Option<Object> {
    let (place, entry) = d.keyspace.store.find_entry(d.db, key)?;
    let value = old.shown(entry)?;
    d.used(place);
    Some(value)
}

/// Has `write` reply from the values for which `is_wanted` holds, in steps if that takes long.
///
/// # Errors
/// Those of `write`, if it fails in its first step.
pub fn reply(
    d: &mut Data<'_>,
    is_wanted: fn(&Object) -> bool,
    write: impl AsyncFnOnce(&Finder, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    let old = OldObjects::new(d.db, d.due_before(), is_wanted);
    let finder = Rc::new(Finder {
        old: Rc::new(RefCell::new(old)),
        asked: Cell::default(),
        answers: Cell::default(),
        now_ms: Cell::new(d.now.mono_ms()),
    });
    let (own, units, mut out) = (Rc::clone(&finder), d.read_units(), d.out.blank());
    let mut task: Reply = Box::pin(async move {
        let mut pace = Pace::new(units);
        let outcome = write(&own, &mut out, &mut pace).await;
        own.end(&mut pace).await;
        outcome.map(|()| out)
    });
    let mut goes_on = d.begins_read_now();
    while goes_on {
        if let Some(out) = step(task.as_mut()) {
            d.out.append(out?);
            return Ok(());
        }
        goes_on = finder.answer(d) || units == usize::MAX;
    }
    d.keyspace.store.keep_old_objects(&finder.old);
    let mut views = Views::new(d.db, &[], &[]);
    views.finder = Some(finder);
    d.keyspace.long.begun = Some(Work::Reply(views, task));
    Ok(())
}
