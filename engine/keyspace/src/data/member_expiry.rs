//! Commands on the expiry of a set's members, as in Redis 8.12. [`super::expiring`] has what they share with hashes.
//!
//! They are journalled in a form that does not depend on the time: SPEXPIREAT, SPERSIST, SADDEX with PXAT, and SREM.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use super::collection;
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::expiring::{
    Changes, Expiring, MAX_UNNAMED, delete_expired, delete_expired_unnamed, expire, is_past,
    journal_elements, persist, reply_expiry,
};
use super::field_options::{ExOptions, NewExpiry};
use super::pace::{LOOKUP, Pace};
use super::string_options::{EX, EXAT, PX, PXAT};
use crate::config::NotifyEvents;
use crate::store::{Key, Place};
use crate::value::number::ItoaBuffer;
use crate::value::set::Set;

/// `SEXPIRE key seconds [NX|XX|GT|LT] MEMBERS n member …`. <https://redis.io/commands/sexpire/>
pub fn sexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Set>(d, args, EX, "sexpire")
}

/// `SPEXPIRE key milliseconds [NX|XX|GT|LT] MEMBERS n member …`. <https://redis.io/commands/spexpire/>
pub fn spexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Set>(d, args, PX, "spexpire")
}

/// `SEXPIREAT key unix-seconds [NX|XX|GT|LT] MEMBERS n member …`. <https://redis.io/commands/sexpireat/>
pub fn sexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Set>(d, args, EXAT, "sexpireat")
}

/// `SPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] MEMBERS n member …`. <https://redis.io/commands/spexpireat/>
pub fn spexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Set>(d, args, PXAT, "spexpireat")
}

/// `STTL key MEMBERS n member …`. <https://redis.io/commands/sttl/>
pub fn sttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Set>(d, args, EX)
}

/// `SPTTL key MEMBERS n member …`. <https://redis.io/commands/spttl/>
pub fn spttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Set>(d, args, PX)
}

/// `SEXPIRETIME key MEMBERS n member …`. <https://redis.io/commands/sexpiretime/>
pub fn sexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Set>(d, args, EXAT)
}

/// `SPEXPIRETIME key MEMBERS n member …`. <https://redis.io/commands/spexpiretime/>
pub fn spexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Set>(d, args, PXAT)
}

/// `SPERSIST key MEMBERS n member …`. <https://redis.io/commands/spersist/>
pub fn spersist(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    persist::<Set>(d, args)
}

/// `SADDEX key [MNX|MXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] MEMBERS n member …`. <https://redis.io/commands/saddex/>
pub fn saddex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let o = ExOptions::parse_saddex(d, &args[2..])?;
    let (members, time) = (o.fields, o.time.unwrap_or(NewExpiry::None));
    let found = find_to_add(d, key, members)?;
    let (before, limits) = (d.due_before(), Set::limits(d));
    let set = found
        .map(|place| collection::of::<Set>(d.value(place)))
        .transpose()?;
    let has = |member: &[u8]| set.is_some_and(|set| set.live_time(member, before).is_some());
    if (o.fields_present).is_some_and(|wanted| members.iter().any(|member| has(member) != wanted)) {
        d.out.int(0);
        return Ok(());
    }
    if matches!(time, NewExpiry::At(at) if is_past(d, at)) {
        let is_changed = found.is_some_and(|place| remove(d, key, place, members));
        d.out.int(is_changed.into());
        return Ok(());
    }
    let mut changed = Vec::new();
    collection::edit_counted(d, key, found, |set: &mut Set| {
        if found.is_none() {
            *set = Set::for_members(members[0], members.len(), &limits);
        }
        for member in members {
            let old = set.live_time(member, before);
            let new = match time {
                NewExpiry::At(at) => Some(at),
                NewExpiry::Keep => old.flatten(),
                NewExpiry::None => None,
            };
            if old != Some(new) {
                set.insert(member, &limits);
                set.set_time(member, new, &limits);
                changed.push(*member);
            }
        }
        changed.len()
    });
    d.out.int(i64::from(!changed.is_empty()));
    if !changed.is_empty() {
        d.notify_elements(NotifyEvents::SET, "sadd", key, &changed);
        if let NewExpiry::At(at) = time {
            d.notify_elements(NotifyEvents::SET, "sexpire", key, &changed);
            let at = ItoaBuffer::new(at as i64);
            journal_elements::<Set>(d, &[b"SADDEX", key.bytes, b"PXAT", &at], members);
        }
    }
    Ok(())
}

/// Removes members that were given a time in the past; returns whether there were any.
fn remove(d: &mut Data<'_>, key: Key<'_>, place: Place, members: &[&[u8]]) -> bool {
    let mut changes = Changes::default();
    collection::edit_counted(d, key, Some(place), |set: &mut Set| {
        (changes.deleted).extend(members.iter().filter(|member| set.remove(member)));
        changes.deleted.len()
    });
    changes.publish::<Set>(d, key, place, 0);
    !changes.deleted.is_empty()
}

/// Looks up a set to add these members. Those of them that have expired are deleted first, and so are some others.
#[inline]
pub(super) fn find_to_add(
    d: &mut Data<'_>,
    key: Key<'_>,
    members: &[&[u8]],
) -> Result<Option<Place>, CommandError> {
    delete_expired_unnamed::<Set>(d, key, MAX_UNNAMED);
    let found = collection::find::<Set>(d, key)?;
    Ok(delete_expired::<Set>(
        d,
        key,
        found,
        members.iter().copied(),
    ))
}

/// Deletes all expired members of the sets at these keys, before a write whose result depends on all members: replicas
/// repeat it without a look at the clock.
#[inline]
pub(super) fn delete_all_expired(d: &mut Data<'_>, keys: &[&[u8]]) {
    if d.has_due_fields() {
        for key in keys {
            delete_expired_unnamed::<Set>(d, d.key(key), usize::MAX);
        }
    }
}

/// Whether a set has members that expire before `before`.
#[inline]
pub(super) fn has_due(set: &Set, before: u64) -> bool {
    set.next_time().is_some_and(|next| next < before)
}

/// A set without the members that expire before `before`. It shares what it can with the whole one.
pub(super) async fn visible<'a>(set: &'a Set, before: u64, pace: &mut Pace) -> Cow<'a, Set> {
    const PART: usize = 16;
    let mut set = Cow::Borrowed(set);
    while has_due(&set, before) {
        set.to_mut().take_due(before, PART);
        pace.spend(PART * 3 * LOOKUP).await;
    }
    set
}
