//! A1: transfers between accounts leave their sum at zero.

use super::{Breach, number, words};
use crate::checkers::Invariant;
use crate::resp::Reply;
use crate::rng::Rng;

const ACCOUNTS: [&str; 4] = ["{app}a", "{app}b", "{app}c", "{app}d"];

/// A key that exists only in the middle of a transfer.
const SCRATCH: &str = "{app}scratch";

const TRANSFER: &str =
    "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])";

/// A transfer that takes `ARGV[2]` steps before its first write, and `ARGV[3]` between the two. (Each look at the clock
/// ends a step, and costs the simulator far less than the instructions that would fill one.)
const SLOW_TRANSFER: &str = "for i = 1, ARGV[2] do os.clock() end redis.call('DECRBY', KEYS[1], ARGV[1]) \
    for i = 1, ARGV[3] do os.clock() end return redis.call('INCRBY', KEYS[2], ARGV[1])";

/// Takes `ARGV[1]` steps and does nothing, so it may be killed.
const PAUSE: &str = "for i = 1, ARGV[1] do os.clock() end";

const CREDIT: &str = "return redis.call('INCRBY', KEYS[1], ARGV[1])";

/// The second half of a transfer in a transaction: a command, or a script with or without flags.
fn credit(rng: &mut Rng, amount: u64) -> Vec<String> {
    let to = *rng.pick(&ACCOUNTS);
    let script = match rng.below(4) {
        0 => CREDIT.into(),
        1 => format!("#!lua\n{CREDIT}"),
        _ => return words(&format!("INCRBY {to} {amount}")),
    };
    ["EVAL", &script, "1", to, &amount.to_string()]
        .map(String::from)
        .into()
}

/// A transfer as a transaction, with these commands in its middle.
fn transaction(rng: &mut Rng, middle: Vec<Vec<String>>) -> Vec<Vec<String>> {
    let amount = rng.range(1, 1000);
    let debit = words(&format!("DECRBY {} {amount}", rng.pick(&ACCOUNTS)));
    let end = vec![credit(rng, amount), words("EXEC")];
    [vec![words("MULTI"), debit], middle, end].concat()
}

/// A transfer by a script that runs for longer than `busy-reply-threshold`, sometimes within a transaction. Or a
/// transaction with such a script in its middle.
pub(super) fn slow_transfer(rng: &mut Rng) -> Vec<Vec<String>> {
    if rng.chance(200) {
        let steps = rng.range(200, 400).to_string();
        let pause = ["EVAL", PAUSE, "0", &steps].map(String::from);
        return transaction(rng, vec![pause.into()]);
    }
    let mut steps = [rng.range(200, 400), rng.below(50)];
    rng.shuffle(&mut steps);
    let mut script: Vec<String> = [
        "EVAL",
        SLOW_TRANSFER,
        "2",
        *rng.pick(&ACCOUNTS),
        *rng.pick(&ACCOUNTS),
    ]
    .map(String::from)
    .into();
    script.extend([rng.range(1, 1000), steps[0], steps[1]].map(|number| number.to_string()));
    match rng.chance(250) {
        true => vec![words("MULTI"), script, words("EXEC")],
        false => vec![script],
    }
}

/// A transfer with a write and a read of some dozen steps in its middle, as a transaction or as a script.
pub(super) fn long_transfer(rng: &mut Rng) -> Vec<Vec<String>> {
    let members: String = (0..rng.range(2, 40)).map(|n| format!(" m{n}")).collect();
    let middle = [
        format!("SADD {SCRATCH}{members}"),
        format!("SUNIONSTORE {SCRATCH} {SCRATCH} {SCRATCH}"),
        format!("SUNION {SCRATCH} {SCRATCH}"),
        format!("DEL {SCRATCH}"),
    ];
    if rng.chance(500) {
        return transaction(rng, middle.map(|command| words(&command)).into());
    }
    let amount = rng.range(1, 1000);
    let [debit, credit] =
        ["DECRBY", "INCRBY"].map(|verb| format!("{verb} {} {amount}", rng.pick(&ACCOUNTS)));
    let calls: String = ([debit].into_iter().chain(middle).chain([credit]))
        .map(|command| format!("redis.call('{}') ", command.replace(' ', "', '")))
        .collect();
    vec![["EVAL", &calls, "1", SCRATCH].map(String::from).into()]
}

/// A transfer, as a transaction or as a script.
pub(super) fn transfer(rng: &mut Rng) -> Vec<Vec<String>> {
    if rng.chance(500) {
        return transaction(rng, Vec::new());
    }
    let (from, to) = (*rng.pick(&ACCOUNTS), *rng.pick(&ACCOUNTS));
    let amount = rng.range(1, 1000).to_string();
    vec![
        ["EVAL", TRANSFER, "2", from, to, &amount]
            .map(String::from)
            .into(),
    ]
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
