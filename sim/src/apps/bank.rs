//! A1: transfers between accounts leave their sum at zero.

use super::{Breach, number, words};
use crate::checkers::Invariant;
use crate::resp::Reply;
use crate::rng::Rng;

const ACCOUNTS: [&str; 4] = ["{app}a", "{app}b", "{app}c", "{app}d"];

const TRANSFER: &str =
    "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])";

/// A transfer, as a transaction or as a script.
pub(super) fn transfer(rng: &mut Rng) -> Vec<Vec<String>> {
    let (from, to, amount) = (
        *rng.pick(&ACCOUNTS),
        *rng.pick(&ACCOUNTS),
        rng.range(1, 1000),
    );
    if rng.chance(500) {
        return vec![
            ["EVAL", TRANSFER, "2", from, to, &amount.to_string()]
                .map(String::from)
                .into(),
        ];
    }
    let (debit, credit) = (
        format!("DECRBY {from} {amount}"),
        format!("INCRBY {to} {amount}"),
    );
    ["MULTI", &debit, &credit, "EXEC"].map(words).into()
}

/// Reads all accounts.
pub(super) fn audit() -> Vec<Vec<String>> {
    vec![words(&format!("MGET {}", ACCOUNTS.join(" ")))]
}

/// Checks the reply to [`audit`].
pub(super) fn judge(reply: &Reply) -> Breach {
    let balances: Option<Vec<i64>> = match reply {
        Reply::Array(accounts) if accounts.len() == ACCOUNTS.len() => {
            accounts.iter().map(number).collect()
        }
        _ => None,
    };
    match balances {
        Some(balances) if balances.iter().sum::<i64>() == 0 => None,
        Some(balances) => Some((
            Invariant::Bank,
            format!("the balances {balances:?} do not add up to zero"),
        )),
        None => Some((Invariant::Bank, format!("the accounts are {reply:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_a_transfer_is_found() {
        let holds = |a: &str, b: &str| {
            judge(&Reply::Array(vec![
                Reply::bulk(a),
                Reply::Nil,
                Reply::bulk(b),
                Reply::Nil,
            ]))
            .is_none()
        };
        assert!(holds("-5", "5"));
        assert!(!holds("-5", "0"));
        assert!(!holds("x", "0"));
        assert!(judge(&Reply::Array(Vec::new())).is_some());
    }
}
