//! How a command blocks its client on keys, and the parsing of timeouts.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::context::Data;
use super::error::CommandError;
use crate::client::{Null, WaitKind, Waiting};
use crate::face::Now;
use crate::resp::Arg;
use crate::value::longdouble::LongDouble;

/// What a blocking command waits for.
pub struct Wait<'a> {
    /// The keys.
    pub keys: &'a [&'a [u8]],
    /// What must happen to one of them.
    pub kind: WaitKind,
    /// The monotonic time, in microseconds, of the timeout; `None`: never. See `timeout_seconds`.
    pub until_us: Option<u64>,
    /// The reply after a timeout.
    pub null: Null,
    /// The command to execute when the client is woken, if not the original one.
    pub instead: Option<Vec<Vec<u8>>>,
}

impl Data<'_> {
    /// Blocks the client, and replies nothing yet. If the command may not block, it replies a timeout at once.
    pub fn block(&mut self, wait: Wait<'_>) {
        if !self.may_block {
            return write_timeout_reply(self.out, wait.null);
        }
        let (request, args) = wait.instead.map_or_else(Default::default, |words| {
            keep(&words.iter().map(Vec::as_slice).collect::<Vec<_>>())
        });
        *self.waiting = Some(Waiting {
            db: self.db,
            keys: wait.keys.iter().map(|&key| key.into()).collect(),
            kind: wait.kind,
            until_us: wait.until_us,
            null: wait.null,
            number: 0,
            micros: 0,
            request,
            args,
        });
    }
}

/// The reply after a timeout.
pub fn write_timeout_reply(out: &mut crate::resp::Output, null: Null) {
    match null {
        Null::Bulk => out.null(),
        Null::Array => out.null_array(),
        Null::Partial { .. } => out.array(0),
    }
}

/// Parses a timeout in seconds, possibly with a fraction; returns when it ends, `None` for 0 (never).
///
/// # Errors
/// It is not a number, negative, or too large.
pub(crate) fn timeout_seconds(arg: &[u8], now: Now) -> Result<Option<u64>, CommandError> {
    let seconds = crate::value::number::parse_f64(arg)
        .or_else(|| out_of_f64_range(arg))
        .ok_or(CommandError::fixed(
            "ERR timeout is not a float or out of range",
        ))?;
    let ms = libm::ceil(seconds * 1000.0);
    if ms < 0.0 {
        return Err(CommandError::fixed("ERR timeout is negative"));
    }
    if ms >= i64::MAX as f64 {
        return Err(CommandError::fixed("ERR timeout is out of range"));
    }
    until(ms as u64, now)
}

/// Redis parses timeouts as `long double`. A number outside the range of `f64` is replaced by one that is as good:
/// infinite, or next to zero.
fn out_of_f64_range(arg: &[u8]) -> Option<f64> {
    let LongDouble::Finite {
        negative, exponent, ..
    } = LongDouble::parse(arg)?
    else {
        return None;
    };
    let size = if exponent > 0 {
        f64::INFINITY
    } else {
        f64::MIN_POSITIVE
    };
    Some(if negative { -size } else { size })
}

/// Parses a timeout in milliseconds; returns when it ends, `None` for 0 (never).
///
/// # Errors
/// It is not an integer, negative, or too large.
pub fn timeout_milliseconds(arg: &[u8], now: Now) -> Result<Option<u64>, CommandError> {
    until(timeout_ms(arg)?, now)
}

fn until(ms: u64, now: Now) -> Result<Option<u64>, CommandError> {
    if ms > i64::MAX as u64 - now.unix_ms() {
        return Err(CommandError::fixed("ERR timeout is out of range"));
    }
    Ok((ms > 0).then(|| now.mono_us.saturating_add(ms.saturating_mul(1000))))
}

/// Parses a timeout in milliseconds.
///
/// # Errors
/// It is not an integer, or negative.
pub(crate) fn timeout_ms(arg: &[u8]) -> Result<u64, CommandError> {
    let timeout = crate::value::number::parse_i64(arg).ok_or(CommandError::fixed(
        "ERR timeout is not an integer or out of range",
    ))?;
    u64::try_from(timeout).map_err(|_| CommandError::fixed("ERR timeout is negative"))
}

/// Encodes a command in RESP, to execute it later; returns the positions of its arguments, too.
pub fn keep(args: &[&[u8]]) -> (Box<[u8]>, Box<[Arg]>) {
    let bytes = crate::resp::encode_command(args);
    (bytes.into(), crate::resp::word_positions(args).collect())
}
