//! A2: the numbers that were consumed, and then those in the queue, are all that were produced, in their order.
//! R8: `WAIT` counts only replicas that have had the write.

use super::{Breach, number, words};
use crate::checkers::Invariant;
use crate::checkers::copies::Copies;
use crate::checkers::primary_terms::PrimaryTerms;
use crate::history::Stamp;
use crate::resp::Reply;
use crate::time::Micros;

/// The list on which consumers block.
pub(crate) const QUEUE: &str = "{app}queue";
const CONSUMED: &str = "{app}consumed";
const COUNT: &str = "{app}count";

const PUSH: &str = "return redis.call('RPUSH', KEYS[2], redis.call('INCR', KEYS[1]))";

/// A push makes the replication stream longer by more than this many bytes.
const PUSH_BYTES: u64 = 60;

/// A client that sends garbage may pose as a replica, and acknowledge an offset below this.
const FAKED_OFFSET: u64 = 100;

/// Adds the next number.
pub(super) fn push() -> Vec<String> {
    ["EVAL", PUSH, "2", COUNT, QUEUE].map(String::from).into()
}

/// Consumes a number, or blocks for `seconds`.
pub(super) fn pop(seconds: u64) -> Vec<String> {
    words(&format!("BLMOVE {QUEUE} {CONSUMED} LEFT RIGHT {seconds}"))
}

/// Reads the count and both lists at once.
pub(super) fn audit() -> Vec<Vec<String>> {
    let [consumed, queue] = [CONSUMED, QUEUE].map(|list| format!("LRANGE {list} 0 -1"));
    ["MULTI", &format!("GET {COUNT}"), &consumed, &queue, "EXEC"]
        .map(words)
        .into()
}

/// Checks the last reply to [`audit`].
pub(super) fn judge(reply: &Reply) -> Breach {
    if let Reply::Array(parts) = reply
        && let [count, Reply::Array(consumed), Reply::Array(queue)] = &parts[..]
        && let Some(count) = number(count)
    {
        let [consumed, queue] = [consumed, queue].map(|list| {
            list.iter()
                .map(|item| number(item).unwrap_or(0))
                .collect::<Vec<_>>()
        });
        let is_whole = consumed.iter().chain(&queue).copied().eq(1..=count);
        let text =
            || format!("of {count} numbers, {consumed:?} are consumed and {queue:?} are queued");
        return (!is_whole).then(|| (Invariant::Queue, text()));
    }
    Some((Invariant::Queue, format!("the queue is {reply:?}")))
}

/// Checks that `WAIT` has counted `count` replicas after a push. `before` is the primary's state before that.
pub(super) fn judge_wait(
    terms: &PrimaryTerms,
    copies: &Copies,
    before: Stamp,
    count: i64,
) -> Breach {
    let offset = before.offset + PUSH_BYTES;
    let replicas = copies.count(before.term, Micros::MAX, offset);
    let is_known = offset >= FAKED_OFFSET && terms.has_counted_writes(before.term, before.offset);
    (is_known && count > replicas as i64).then(|| {
        let text = format!(
            "WAIT counts {count} replicas, but only {replicas} have reached offset {offset}"
        );
        (Invariant::HonestWait, text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;
    use crate::probe::Standing;

    #[test]
    fn lost_doubled_and_swapped_numbers_are_found() {
        let list = |numbers: &[u8]| {
            Reply::Array(numbers.iter().map(|n| Reply::bulk(n.to_string())).collect())
        };
        let holds = |consumed, queue| {
            judge(&Reply::Array(vec![
                Reply::bulk("3"),
                list(consumed),
                list(queue),
            ]))
            .is_none()
        };
        assert!(holds(&[1], &[2, 3]));
        assert!(!holds(&[1], &[3]));
        assert!(!holds(&[1], &[2]));
        assert!(!holds(&[1, 2], &[2, 3]));
        assert!(!holds(&[2], &[1, 3]));
        assert_eq!(
            judge(&Reply::Array(vec![Reply::Nil, list(&[]), list(&[])])),
            None
        );
    }

    #[test]
    fn wait_may_count_only_replicas_that_have_come_far_enough() {
        let (mut terms, mut history) = (PrimaryTerms::new(3), History::default());
        let standing = Standing {
            loading: false,
            journalling: true,
            offset: 700,
            ..Standing::default()
        };
        terms.observe(&mut history, 0, 1, &standing);
        let mut copies = Copies::default();
        copies.observe(0, 1, 1, 700);
        copies.observe(0, 2, 1, 514);
        let before = Stamp {
            node: 0,
            term: 0,
            offset: 500,
        };
        assert_eq!(judge_wait(&terms, &copies, before, 1), None);
        assert!(judge_wait(&terms, &copies, before, 2).is_some());
    }
}
