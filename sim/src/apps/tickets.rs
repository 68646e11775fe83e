//! A4: tickets are handed out in batches, by commands that are journalled as many effects. None is lost or doubled.
//!
//! Each ticket is an entry of a stream, which a group reads and never acknowledges, and a member of a set, from which
//! it is drawn into another.

use super::{Breach, words};
use crate::checkers::Invariant;
use crate::resp::Reply;
use crate::rng::Rng;

const STREAM: &str = "{app}tickets";

const ISSUE: &str = "redis.pcall('XGROUP', 'CREATE', KEYS[1], 'all', 0, 'MKSTREAM') \
    local last = redis.call('XLEN', KEYS[1]) \
    for n = last + 1, last + 3 do redis.call('XADD', KEYS[1], n .. '-0', 'n', n) redis.call('SADD', KEYS[2], n) end";

const DRAW: &str =
    "for _, n in ipairs(redis.call('SPOP', KEYS[2], 2)) do redis.call('SADD', KEYS[3], n) end";

const AUDIT: &str = "local issued = redis.call('XLEN', KEYS[1]) \
    local group = issued > 0 and redis.call('XINFO', 'GROUPS', KEYS[1])[1] or {[6] = 0, [8] = '0-0'} \
    return {issued, redis.call('SCARD', KEYS[2]), redis.call('SCARD', KEYS[3]), tonumber(group[8]:sub(1, -3)), group[6]}";

fn script(command: &str, body: &str) -> Vec<String> {
    [command, body, "3", STREAM, "{app}undrawn", "{app}drawn"]
        .map(String::from)
        .into()
}

/// Issues, delivers, claims or draws some tickets.
pub(super) fn handle(rng: &mut Rng) -> Vec<String> {
    let consumer = rng.below(3);
    match rng.below(6) {
        0..2 => script("EVAL", ISSUE),
        2 => script("EVAL", DRAW),
        3 => words(&format!("XAUTOCLAIM {STREAM} all {consumer} 0 0 COUNT 4")),
        _ => words(&format!(
            "XREADGROUP GROUP all {consumer} COUNT 8 CLAIM 3000 STREAMS {STREAM} >"
        )),
    }
}

/// Counts the tickets in each place at once.
pub(super) fn audit() -> Vec<String> {
    script("EVAL_RO", AUDIT)
}

/// Checks the reply to [`audit`].
pub(super) fn judge(reply: &Reply) -> Breach {
    use Reply::Int;
    if let Reply::Array(counts) = reply
        && let [
            Int(issued),
            Int(undrawn),
            Int(drawn),
            Int(delivered),
            Int(pending),
        ] = counts[..]
    {
        let text = || {
            format!(
                "of {issued} tickets, {drawn} are drawn and {undrawn} are not; {delivered} are delivered and {pending} pending"
            )
        };
        return (undrawn + drawn != issued || pending != delivered)
            .then(|| (Invariant::Tickets, text()));
    }
    Some((Invariant::Tickets, format!("the tickets are {reply:?}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_and_doubled_tickets_are_found() {
        let holds =
            |counts: [i64; 5]| judge(&Reply::Array(counts.map(Reply::Int).into())).is_none();
        assert!(holds([6, 4, 2, 3, 3]));
        assert!(!holds([6, 6, 2, 3, 3]));
        assert!(!holds([6, 4, 1, 3, 3]));
        assert!(!holds([6, 4, 2, 3, 1]));
    }
}
