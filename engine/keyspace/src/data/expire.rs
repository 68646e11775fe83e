//! Commands on the time to live of keys.

use super::keyspace::deletion;
use alloc::format;

use smallvec::SmallVec;

use super::context::Data;
use super::error::{CommandError, Outcome};
use super::string::integer;
use super::string_options::{EX, EXAT, PX, PXAT, TimeUnit};
use crate::config::NotifyEvents;
use crate::value::number::ItoaBuffer;

/// The options under which a new deadline may replace the old one.
#[derive(Clone, Copy, Default)]
struct Conditions {
    /// NX: only if the key has no deadline.
    absent: bool,
    /// XX: only if the key has a deadline.
    present: bool,
    /// GT: only if the new deadline is later.
    later: bool,
    /// LT: only if the new deadline is earlier.
    earlier: bool,
}

impl Conditions {
    fn parse(args: &[&[u8]]) -> Result<Conditions, CommandError> {
        let mut c = Conditions::default();
        for arg in args {
            let flag = match arg.to_ascii_lowercase().as_slice() {
                b"nx" => &mut c.absent,
                b"xx" => &mut c.present,
                b"gt" => &mut c.later,
                b"lt" => &mut c.earlier,
                _ => return Err(CommandError::showing(&[b"ERR Unsupported option ", arg])),
            };
            *flag = true;
        }
        if c.absent && (c.present || c.later || c.earlier) {
            return Err(CommandError::fixed(
                "ERR NX and XX, GT or LT options at the same time are not compatible",
            ));
        }
        if c.later && c.earlier {
            return Err(CommandError::fixed(
                "ERR GT and LT options at the same time are not compatible",
            ));
        }
        Ok(c)
    }

    /// Whether the options allow the new deadline. For GT and LT, no old deadline counts as an infinitely late one.
    fn allow(self, old: Option<u64>, new: i64) -> bool {
        let old = old.map(|at| i64::try_from(at).unwrap_or(i64::MAX));
        match old {
            None => !self.present && !self.later,
            Some(_) if self.absent => false,
            Some(old) if self.later => new > old,
            Some(old) if self.earlier => new < old,
            Some(_) => true,
        }
    }
}

/// Sets a key's deadline; `command` is the name in error replies.
fn set_deadline(d: &mut Data<'_>, args: &[&[u8]], unit: TimeUnit, command: &str) -> Outcome {
    let conditions = Conditions::parse(&args[3..])?;
    let time = integer(args[2])?;
    let scaled = if unit.seconds {
        time.checked_mul(1000)
    } else {
        Some(time)
    };
    let origin = if unit.absolute {
        0
    } else {
        d.now.unix_ms() as i64
    };
    let at = scaled.and_then(|t| t.checked_add(origin)).ok_or_else(|| {
        CommandError::text(format!("ERR invalid expire time in '{command}' command"))
    })?;
    let key = d.first_key(args[1]);
    let Some(place) = d.lookup_write(key) else {
        d.out.int(0);
        return Ok(());
    };
    if !conditions.allow(d.keyspace.store.entry(d.db, place).deadline(), at) {
        d.out.int(0);
        return Ok(());
    }
    // On a replica, and while a file is loaded, only the primary's DEL deletes expired keys.
    if at <= d.now.unix_ms() as i64 && d.obeys_past_deadlines() {
        d.delete(key, place);
        let verb = deletion(d.config.lazyfree_lazy_expire);
        d.keyspace.effects.instead(d.db, &[verb, args[1]]);
    } else {
        let ms = at.max(0);
        d.set_deadline(key, place, Some(ms as u64));
        d.notify(NotifyEvents::GENERIC, "expire", args[1]);
        if unit != PXAT {
            let digits = ItoaBuffer::new(ms);
            let mut words: SmallVec<&[u8], 8> =
                SmallVec::from([&b"PEXPIREAT"[..], args[1], &digits[..]]);
            words.extend_from_slice_copy(&args[3..]);
            d.keyspace.effects.instead(d.db, &words);
        }
    }
    d.out.int(1);
    Ok(())
}

/// `EXPIRE key seconds [NX|XX|GT|LT]`. <https://redis.io/commands/expire/>
pub fn expire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_deadline(d, args, EX, "expire")
}

/// `PEXPIRE key milliseconds [NX|XX|GT|LT]`. <https://redis.io/commands/pexpire/>
pub fn pexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_deadline(d, args, PX, "pexpire")
}

/// `EXPIREAT key unix-seconds [NX|XX|GT|LT]`. <https://redis.io/commands/expireat/>
pub fn expireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_deadline(d, args, EXAT, "expireat")
}

/// `PEXPIREAT key unix-milliseconds [NX|XX|GT|LT]`. <https://redis.io/commands/pexpireat/>
pub fn pexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_deadline(d, args, PXAT, "pexpireat")
}

/// Replies the remaining time to live, or the deadline: -1 if the key has none, -2 if there is no key.
fn reply_deadline(d: &mut Data<'_>, args: &[&[u8]], unit: TimeUnit) -> Outcome {
    let key = d.first_key(args[1]);
    let Some(place) = d.lookup_no_touch(key) else {
        d.out.int(-2);
        return Ok(());
    };
    let Some(at) = d.keyspace.store.entry(d.db, place).deadline() else {
        d.out.int(-1);
        return Ok(());
    };
    let ms = if unit.absolute {
        at
    } else {
        at.saturating_sub(d.now.unix_ms())
    };
    let time = if unit.seconds {
        ms.saturating_add(500) / 1000
    } else {
        ms
    };
    d.out.int(time as i64);
    Ok(())
}

/// `TTL key`. <https://redis.io/commands/ttl/>
pub fn ttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_deadline(d, args, EX)
}

/// `PTTL key`. <https://redis.io/commands/pttl/>
pub fn pttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_deadline(d, args, PX)
}

/// `EXPIRETIME key`. <https://redis.io/commands/expiretime/>
pub fn expiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_deadline(d, args, EXAT)
}

/// `PEXPIRETIME key`. <https://redis.io/commands/pexpiretime/>
pub fn pexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_deadline(d, args, PXAT)
}

/// `PERSIST key`. <https://redis.io/commands/persist/>
pub fn persist(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let expiring = d
        .lookup_write(key)
        .filter(|&place| d.keyspace.store.entry(d.db, place).deadline().is_some());
    if let Some(place) = expiring {
        d.set_deadline(key, place, None);
        d.notify(NotifyEvents::GENERIC, "persist", args[1]);
    }
    d.out.int(i64::from(expiring.is_some()));
    Ok(())
}
