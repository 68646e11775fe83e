//! The operations of the clients. They are drawn from the seed as plain data, so that the shrinker can remove some.

use crate::model::{Argv, keys_of};
use crate::rng::Rng;
use crate::time::{MS, SEC};
use serde::{Deserialize, Serialize};

/// One operation of a client's plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Planned {
    /// Pause before the operation, in microseconds.
    pub wait_us: u32,
    /// Key group.
    pub group: u16,
    /// Kind of operation.
    pub act: Act,
    /// A unique number from which its values are made.
    pub value: u32,
}

/// Kinds of operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Act {
    /// Read every key of the group in one transaction.
    Audit,
    /// Send bytes that are no request, on a separate connection (CLI-7).
    Garbage,
    /// WATCH and GET a string, and write in a transaction.
    Guarded(Verb, Verb),
    /// Send a command or a transaction of it, or only a part of that, and close the connection (CLI-3).
    Hangup(Verb),
    /// A transaction.
    Many(Verb, Verb, Verb),
    /// One command.
    One(Verb),
    /// Several commands in a script.
    Scripted(Verb, Verb, Verb),
}

/// The commands of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each is the command of its name; see `argv`")]
pub enum Verb {
    Append,
    BLMove,
    BLPop,
    DecrBy,
    Del,
    Exists,
    Get,
    GetBit,
    GetCounter,
    GetDel,
    HDel,
    HGetAll,
    HIncrBy,
    HSet,
    Incr,
    LMove,
    LPop,
    LPush,
    LRange,
    LTrim,
    MSet,
    PExpire,
    Persist,
    Rename,
    RPop,
    RPush,
    SAdd,
    Set,
    SetBit,
    SetGet,
    SetNx,
    SetPx,
    SMembers,
    SMove,
    SPop,
    SRem,
    Strlen,
    SUnionStore,
    Unlink,
    XAdd,
    XDel,
    XRange,
    ZAdd,
    ZIncrBy,
    ZPopMin,
    ZRange,
    ZRem,
}

use Verb::*;

const WRITES: [Verb; 34] = [
    Append,
    DecrBy,
    Del,
    GetDel,
    HDel,
    HIncrBy,
    HSet,
    Incr,
    LMove,
    LPop,
    LPush,
    LTrim,
    MSet,
    PExpire,
    Persist,
    Rename,
    RPop,
    RPush,
    SAdd,
    Set,
    SetBit,
    SetGet,
    SetNx,
    SetPx,
    SMove,
    SRem,
    SUnionStore,
    Unlink,
    XAdd,
    XDel,
    ZAdd,
    ZIncrBy,
    ZPopMin,
    ZRem,
];
const READS: [Verb; 10] = [
    Exists, Get, GetBit, GetCounter, HGetAll, LRange, SMembers, Strlen, XRange, ZRange,
];
const AUDIT: [&str; 10] = [
    "GET s0",
    "GET s1",
    "GET n",
    "HGETALL h",
    "LRANGE l 0 -1",
    "LRANGE m 0 -1",
    "SMEMBERS t",
    "SMEMBERS u",
    "XRANGE x - +",
    "ZRANGE z 0 -1 WITHSCORES",
];
const KEYS: [&str; 10] = ["s0", "s1", "n", "h", "l", "m", "t", "u", "x", "z"];

/// The frequencies of the kinds of operations.
#[derive(Clone, Debug)]
pub(crate) struct Mix {
    /// Groups of keys; each group's keys share a slot.
    pub groups: u16,
    /// Reads per thousand operations.
    pub reads: u64,
    /// Transactions per thousand operations.
    pub transactions: u64,
    /// Disconnections and garbage per thousand operations.
    pub rude: u64,
    /// Scripts per thousand transactions.
    pub scripts: u64,
    /// Blocking commands per thousand operations that pop from a list.
    pub waits: u64,
    /// Whether keys get a time to live.
    pub expiry: bool,
    /// Length of the occasional large value, in bytes.
    pub large: u32,
    /// Mean pause between operations, in microseconds.
    pub think_us: u64,
}

impl Mix {
    /// Draws a client's plan. Each client uses a few groups, which it shares with two others: enough for conflicts, and
    /// few enough for the linearizability search.
    pub(crate) fn plan(&self, rng: &mut Rng, client: u16, count: usize) -> Vec<Planned> {
        let shared = 3.min(self.groups);
        (0..count as u32)
            .map(|value| {
                let step = (rng.below(u64::from(shared)) as u16) * 2;
                let group = (client * 2 + step) % self.groups;
                let wait_us = rng.exponential(self.think_us) as u32;
                Planned {
                    wait_us,
                    group,
                    act: self.act(rng),
                    value,
                }
            })
            .collect()
    }

    /// Replaces some transactions by scripts, and some commands by their blocking variant.
    pub(crate) fn vary(&self, rng: &mut Rng, plan: &mut [Planned]) {
        let waiting = |verb: &mut Verb, rng: &mut Rng| match *verb {
            LPop if rng.chance(self.waits) => *verb = BLPop,
            LMove if rng.chance(self.waits) => *verb = BLMove,
            _ => {}
        };
        for planned in plan {
            match &mut planned.act {
                Act::Many(a, b, c) if rng.chance(self.scripts) => {
                    planned.act = Act::Scripted(*a, *b, *c);
                }
                Act::One(verb) | Act::Hangup(verb) => waiting(verb, rng),
                _ => {}
            }
        }
    }

    fn act(&self, rng: &mut Rng) -> Act {
        if rng.chance(self.rude) {
            return if rng.chance(300) {
                Act::Garbage
            } else {
                Act::Hangup(self.write(rng))
            };
        }
        if rng.chance(self.transactions) {
            return match rng.below(5) {
                0 => Act::Audit,
                1 => Act::Guarded(Set, self.write(rng)),
                _ => Act::Many(self.write(rng), self.any(rng), self.write(rng)),
            };
        }
        if rng.chance(20) {
            Act::One(SPop)
        } else {
            Act::One(self.any(rng))
        }
    }

    fn any(&self, rng: &mut Rng) -> Verb {
        if !rng.chance(self.reads) {
            return self.write(rng);
        }
        *rng.pick(&READS)
    }

    fn write(&self, rng: &mut Rng) -> Verb {
        match *rng.pick(&WRITES) {
            SetPx | PExpire if !self.expiry => Set,
            verb => verb,
        }
    }
}

/// The hash tag of a group's keys.
pub(crate) fn tag(group: u16) -> String {
    format!("{{g{group}}}")
}

/// The slot of a group's keys.
pub fn slot(group: u16) -> u16 {
    crc16::State::<crc16::XMODEM>::calculate(format!("g{group}").as_bytes()) % 16384
}

/// The commands of an operation. For `Guarded`: those after WATCH, whose key is [`guarded_key`].
pub(crate) fn commands(planned: &Planned, client: u16, large: u32) -> Vec<Argv> {
    let verbs: &[Verb] = match &planned.act {
        Act::Audit => return audit(planned.group),
        Act::Garbage => return Vec::new(),
        Act::Guarded(a, b) => &[*a, *b],
        Act::Hangup(a) | Act::One(a) => &[*a],
        Act::Many(a, b, c) | Act::Scripted(a, b, c) => &[*a, *b, *c],
    };
    (0..)
        .zip(verbs)
        .map(|(index, verb)| {
            argv(
                *verb,
                planned.group,
                client,
                planned.value * 4 + index,
                large,
            )
        })
        .collect()
}

/// The reads of [`Act::Audit`].
pub(crate) fn audit(group: u16) -> Vec<Argv> {
    let line = |line: &&str| {
        let words = line.split(' ').enumerate();
        let word = |(index, word): (usize, &str)| match index {
            1 => format!("{}{word}", tag(group)).into_bytes(),
            _ => word.as_bytes().to_vec(),
        };
        words.map(word).collect()
    };
    AUDIT.iter().map(line).collect()
}

/// Executes the commands in its arguments, each preceded by its number of words, and returns their replies. If an error
/// says that nothing was executed, it is returned alone.
const SCRIPT: &str = "local replies, i = {}, 1 \
    while i <= #ARGV do \
      local command = {} \
      for j = 1, tonumber(ARGV[i]) do command[j] = ARGV[i + j] end \
      i = i + #command + 1 \
      local reply = redis.pcall(unpack(command)) \
      if type(reply) == 'table' and reply.err and not string.find(reply.err, '^WRONGTYPE') \
        and not string.find(reply.err, '^ERR no such key') and not string.find(reply.err, '^ERR The ID') then \
        return reply \
      end \
      replies[#replies + 1] = reply \
    end \
    return replies";

/// Commands as an EVAL of `SCRIPT`.
pub(crate) fn script(commands: &[Argv]) -> Argv {
    let mut keys: Vec<&[u8]> = Vec::new();
    for key in commands.iter().flat_map(|argv| keys_of(argv)) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    let mut eval = words(&["EVAL", SCRIPT, &keys.len().to_string()]);
    eval.extend(keys.into_iter().map(<[u8]>::to_vec));
    for argv in commands {
        eval.push(argv.len().to_string().into_bytes());
        eval.extend(argv.iter().cloned());
    }
    eval
}

/// A random write command.
pub(crate) fn any_write(rng: &mut Rng) -> Verb {
    *rng.pick(&WRITES)
}

/// The key that [`Act::Guarded`] watches and writes.
pub(crate) fn guarded_key(planned: &Planned) -> Vec<u8> {
    format!("{}s{}", tag(planned.group), planned.value * 4 % 2).into_bytes()
}

fn argv(verb: Verb, group: u16, client: u16, value: u32, large: u32) -> Argv {
    let tag = tag(group);
    let key = |name: &str| [&tag, name].concat();
    let string = key(["s0", "s1"][value as usize % 2]);
    let any = key(KEYS[value as usize / 4 % KEYS.len()]);
    let mut unique = format!("{client}.{value}");
    let few = ["f0", "f1", "f2", "f3", "f4"][value as usize / 4 % 5];
    if large > 0 && value / 4 % 29 == 7 {
        unique.extend(std::iter::repeat_n('x', large as usize));
    }
    let small = (value / 4 % 9 + 1).to_string();
    let lifetime = || (u64::from(value / 4 % 11) * 400 * MS / MS + 50).to_string();
    let long = || (u64::from(value / 4 % 40) * SEC / MS + 100).to_string();
    let timeout = || format!("0.{:02}", value / 4 % 40 + 1);
    let words: Vec<&str> = match verb {
        Append => vec!["APPEND", &string, &unique],
        BLMove => {
            return words(&["BLMOVE", &key("l"), &key("m"), "LEFT", "RIGHT", &timeout()]);
        }
        BLPop => return words(&["BLPOP", &key("l"), &timeout()]),
        DecrBy => return words(&["DECRBY", &key("n"), &small]),
        Del => vec!["DEL", &any],
        Exists => vec!["EXISTS", &any],
        Get => vec!["GET", &string],
        GetBit => vec!["GETBIT", &string, &small],
        GetCounter => return words(&["GET", &key("n")]),
        GetDel => vec!["GETDEL", &string],
        HDel => return words(&["HDEL", &key("h"), few]),
        HGetAll => return words(&["HGETALL", &key("h")]),
        HIncrBy => return words(&["HINCRBY", &key("h"), "count", &small]),
        HSet => return words(&["HSET", &key("h"), few, &unique]),
        Incr => return words(&["INCR", &key("n")]),
        LMove => return words(&["LMOVE", &key("l"), &key("m"), "LEFT", "RIGHT"]),
        LPop => return words(&["LPOP", &key("l")]),
        LPush => return words(&["LPUSH", &key("l"), &unique]),
        LRange => return words(&["LRANGE", &key("l"), "0", "-1"]),
        LTrim => return words(&["LTRIM", &key("l"), "0", &small]),
        MSet => return words(&["MSET", &key("s0"), &unique, &key("s1"), &unique]),
        PExpire => return words(&["PEXPIRE", &any, &long()]),
        Persist => vec!["PERSIST", &any],
        Rename => return words(&["RENAME", &key("s0"), &key("s1")]),
        RPop if (value / 4).is_multiple_of(3) => return words(&["RPOP", &key("l"), "2"]),
        RPop => return words(&["RPOP", &key("l")]),
        RPush => return words(&["RPUSH", &key("l"), &unique]),
        SAdd => return words(&["SADD", &key("t"), &unique, few]),
        Set => vec!["SET", &string, &unique],
        SetBit => vec![
            "SETBIT",
            &string,
            &small,
            ["0", "1"][value as usize / 8 % 2],
        ],
        SetGet => vec!["SET", &string, &unique, "GET"],
        SetNx => vec!["SET", &string, &unique, "NX"],
        SetPx => return words(&["SET", &string, &unique, "PX", &lifetime()]),
        SMembers => return words(&["SMEMBERS", &key("t")]),
        SMove => return words(&["SMOVE", &key("t"), &key("u"), few]),
        SPop => return words(&["SPOP", &key("t")]),
        SRem => return words(&["SREM", &key("t"), few]),
        Strlen => vec!["STRLEN", &string],
        SUnionStore => return words(&["SUNIONSTORE", &key("u"), &key("t"), &key("u")]),
        Unlink => vec!["UNLINK", &any],
        XAdd => {
            return words(&[
                "XADD",
                &key("x"),
                &format!("{value}-{client}"),
                "f",
                &unique,
            ]);
        }
        XDel => {
            let old = value / 4 / 2 * 4;
            return words(&["XDEL", &key("x"), &format!("{old}-{client}")]);
        }
        XRange => return words(&["XRANGE", &key("x"), "-", "+"]),
        ZAdd => return words(&["ZADD", &key("z"), &small, few]),
        ZIncrBy => return words(&["ZINCRBY", &key("z"), &small, few]),
        ZPopMin => return words(&["ZPOPMIN", &key("z")]),
        ZRem => return words(&["ZREM", &key("z"), few]),
        ZRange => return words(&["ZRANGE", &key("z"), "0", "-1", "WITHSCORES"]),
    };
    self::words(&words)
}

fn words(words: &[&str]) -> Argv {
    words.iter().map(|word| word.as_bytes().to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Keyspace, Window};

    fn mix() -> Mix {
        Mix {
            groups: 8,
            reads: 300,
            transactions: 200,
            rude: 20,
            scripts: 500,
            waits: 500,
            expiry: true,
            large: 0,
            think_us: 1000,
        }
    }

    #[test]
    fn model_supports_all_planned_commands() {
        let mut space = Keyspace::default();
        for seed in 0..40 {
            let mut plan = mix().plan(&mut Rng::from_state(seed), seed as u16, 200);
            mix().vary(&mut Rng::from_state(seed), &mut plan);
            for planned in plan {
                for argv in commands(&planned, 0, 0) {
                    let reply = space.execute(&argv, Window::at(0), None);
                    let code = reply.error_code().map(<[u8]>::to_vec);
                    let may = [&b"RENAME"[..], b"XADD"].contains(&&argv[0][..]);
                    assert!(code.is_none() || may, "{argv:?} {reply:?}");
                }
            }
        }
    }

    #[test]
    fn groups_share_a_slot_and_few_clients_share_a_group() {
        assert_eq!(
            slot(0),
            crc16::State::<crc16::XMODEM>::calculate(b"g0") % 16384
        );
        let plan = mix().plan(&mut Rng::from_state(1), 1, 500);
        let mut groups: Vec<u16> = plan.iter().map(|planned| planned.group).collect();
        groups.sort();
        groups.dedup();
        assert_eq!(groups, [2, 4, 6]);
        let planned = Planned {
            wait_us: 0,
            group: 3,
            act: Act::Guarded(Set, Incr),
            value: 5,
        };
        assert_eq!(guarded_key(&planned), commands(&planned, 0, 0)[0][1]);
    }
}
