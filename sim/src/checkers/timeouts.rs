//! P4: a blocking command gives up only when its timeout has passed.

use super::{Invariant, Violation};
use crate::history::{History, Op, Outcome, Shape};
use crate::resp::Reply;
use crate::time::{MS, Micros};

/// Servers count whole milliseconds, by clocks that may run fast.
const SLACK_US: Micros = 2 * MS;

/// Looks for a command that was given up early.
pub(crate) fn judge(history: &History) -> Option<Violation> {
    history.ops.iter().find_map(|op| {
        let ended = op.ended?;
        (ended + SLACK_US < op.invoke + reached_timeout(op)?).then(|| {
            let text = format!("it has not waited for its timeout: {}", op.describe());
            Violation::new(Invariant::Timeouts, ended, text)
        })
    })
}

/// The timeout of a command that says that it has reached it. In a transaction or script none waits.
fn reached_timeout(op: &Op) -> Option<Micros> {
    let (Shape::Single, Outcome::Done(replies), [argv]) = (&op.shape, &op.outcome, &op.cmds[..])
    else {
        return None;
    };
    if !matches!(&argv[0][..], b"BLPOP" | b"BLMOVE") || replies[..] != [Reply::Nil] {
        return None;
    }
    let seconds: f64 = std::str::from_utf8(argv.last()?).ok()?.parse().ok()?;
    Some((seconds * 1e6) as Micros)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_early_nil_outside_a_transaction_is_reported() {
        let holds = |shape, ms: u64, reply| {
            let op = Op {
                shape,
                ..Op::for_test("BLPOP l 0.25", 100 * MS..(100 + ms) * MS, reply)
            };
            let history = History {
                ops: vec![op],
                ..History::default()
            };
            judge(&history).is_none()
        };
        assert!(holds(Shape::Single, 250, Reply::Nil));
        assert!(!holds(Shape::Single, 240, Reply::Nil));
        assert!(holds(Shape::Single, 1, Reply::Array(Vec::new())));
        assert!(holds(Shape::Script, 1, Reply::Nil));
    }
}
