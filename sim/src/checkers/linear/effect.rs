//! What one operation can make of one [part](super::parts) of its key group, given its replies.

use super::Evictable;
use super::parts::{self, Part};
use crate::history::{Op, Outcome, Shape};
use crate::model::{ExpiryState, Keyspace, Value, Window, canonical, keys_of};
use crate::resp::Reply;

/// An operation, and the circumstances under which it was executed.
pub(super) struct Effect<'a> {
    pub op: &'a Op,
    pub during: Window,
    pub evictable: Evictable,
}

impl Effect<'_> {
    /// The states of a part after the operation; none if the client's replies are impossible in `state`.
    pub(crate) fn outcomes(&self, part: &Part<'_>, state: &Keyspace) -> Vec<Keyspace> {
        let replies = match &self.op.outcome {
            Outcome::Done(replies) => Some(replies),
            _ => None,
        };
        let (mut states, mut used) = (vec![state.clone()], Vec::new());
        if let Shape::Guarded { key, seen } = &self.op.shape
            && part.contains(&key[..])
        {
            used.push(&key[..]);
            self.add_unseen_changes(&mut states, key);
            let get = [b"GET".to_vec(), key.clone()];
            let seen = seen.clone().map_or(Reply::Nil, Reply::Bulk);
            states.retain_mut(|state| state.execute(&get, self.during, None) == seen);
        }
        for (index, argv) in parts::commands(self.op, part) {
            for key in keys_of(argv) {
                // (A failed MIGRATE shows nothing of its keys.)
                if !used.contains(&key) && argv[0] != b"MIGRATE" {
                    used.push(key);
                    self.add_unseen_changes(&mut states, key);
                }
            }
            if replies.is_none() && argv[0] == b"SPOP" {
                // The reply was lost: any member may have been popped.
                let pop = |state| each_pop(argv, state, self.during);
                states = states.iter().flat_map(pop).collect();
                continue;
            }
            let seen = replies.and_then(|replies| replies.get(index));
            states.retain_mut(|state| {
                let expected = state.execute(argv, self.during, seen);
                seen.is_none_or(|seen| agree(argv, &expected, seen))
            });
        }
        states
    }

    /// Adds what may have become of a key since its last use: it has expired, was evicted, or a stray copy shows.
    fn add_unseen_changes(&self, states: &mut Vec<Keyspace>, key: &[u8]) {
        for index in 0..states.len() {
            let state = &mut states[index];
            match state.expiry_state(key, self.during) {
                ExpiryState::Gone => state.expire(key),
                ExpiryState::Alive if !self.evictable.includes(state, key) => {}
                ExpiryState::Alive | ExpiryState::Either => {
                    let mut without = state.clone();
                    without.expire(key);
                    states.push(without);
                }
            }
        }
        for index in 0..states.len() {
            let copies = states[index].with_stray_copies(key);
            states.extend(copies);
        }
    }
}

fn each_pop(argv: &[Vec<u8>], state: &Keyspace, during: Window) -> Vec<Keyspace> {
    let Some(Value::Set(members)) = state.value(&argv[1]) else {
        return Vec::new();
    };
    let pop = |member: &Vec<u8>| {
        let mut next = state.clone();
        next.execute(argv, during, Some(&Reply::Bulk(member.clone())));
        next
    };
    members.iter().map(pop).collect()
}

fn agree(argv: &[Vec<u8>], expected: &Reply, seen: &Reply) -> bool {
    match (expected, seen) {
        (Reply::Error(_), Reply::Error(_)) => expected.error_code() == seen.error_code(),
        _ => expected == seen || canonical(argv, expected) == canonical(argv, seen),
    }
}

/// Whether a command changes nothing.
pub(crate) fn reads_only(argv: &[Vec<u8>]) -> bool {
    let reads: [&[u8]; 9] = [
        b"GET",
        b"GETBIT",
        b"STRLEN",
        b"EXISTS",
        b"HGETALL",
        b"LRANGE",
        b"SMEMBERS",
        b"XRANGE",
        b"ZRANGE",
    ];
    reads.iter().any(|name| argv[0].eq_ignore_ascii_case(name))
}

pub(super) fn show(state: &Keyspace) -> String {
    let text = state.iter().map(|(key, value, deadline)| {
        let value: String = format!("{}", ShowValue(value)).chars().take(120).collect();
        let key = String::from_utf8_lossy(key);
        deadline.map_or(format!("{key}={value}"), |at| {
            format!("{key}={value} until {}..{}", at.earliest, at.latest)
        })
    });
    text.collect::<Vec<_>>().join(", ")
}

struct ShowValue<'a>(&'a Value);

impl std::fmt::Display for ShowValue<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = |bytes: &Vec<u8>| String::from_utf8_lossy(bytes).into_owned();
        let items: Vec<String> = match self.0 {
            Value::Hash(hash) => hash
                .iter()
                .map(|(k, v)| format!("{}:{}", text(k), text(v)))
                .collect(),
            Value::List(list) => list.iter().map(text).collect(),
            Value::Set(set) => set.iter().map(text).collect(),
            Value::Stream(entries, last) => entries
                .iter()
                .map(|(id, value)| format!("{}-{}:{}", id.0, id.1, text(value)))
                .chain([format!("last {}-{}", last.0, last.1)])
                .collect(),
            Value::Str(string) => return write!(f, "{:?}", text(string)),
            Value::Zset(scores) => scores
                .iter()
                .map(|(k, v)| format!("{}:{v}", text(k)))
                .collect(),
        };
        write!(f, "[{}]", items.join(" "))
    }
}
