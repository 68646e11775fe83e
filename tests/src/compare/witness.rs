//! Records the keyspace events of commands, and the commands that a replica gets.
//!
//! One connection subscribes to all events, another one acts as a replica. A marker message is sent before the records
//! are read: what precedes it belongs to the commands.

use super::run::connect;
use crate::conn::Conn;
use crate::resp::Value;

/// The channel for marker messages.
const MARK: &str = "(the witness's mark)";

/// The observer of one server.
pub(crate) struct Witness {
    control: Conn,
    listener: Conn,
    replica: Conn,
    /// The selected database in the replication stream.
    database: Vec<u8>,
    marks: u64,
}

/// The events and replicated commands since the last call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Seen {
    /// Channel and message of each keyspace event.
    pub events: Vec<Value>,
    /// The replicated commands, each preceded by its database.
    pub effects: Vec<Value>,
}

impl Witness {
    /// Starts to observe a server, with these classes of keyspace events.
    ///
    /// # Panics
    /// If the server does not accept a replica.
    pub(crate) fn attach(port: u16, classes: &str) -> Witness {
        let (mut control, mut listener, mut replica) =
            (connect(port), connect(port), connect(port));
        control.ok(&format!("CONFIG SET notify-keyspace-events {classes}"));
        listener.ok("PSUBSCRIBE __*key*__:*");
        replica.send(&["PSYNC", "?", "-1"]);
        replica.snapshot();
        let mut witness = Witness {
            control,
            listener,
            replica,
            database: b"0".to_vec(),
            marks: 0,
        };
        witness.mark();
        witness.seen();
        witness
    }

    /// Sends a marker message.
    pub(crate) fn mark(&mut self) {
        self.marks += 1;
        self.listener.send(&["PING"]);
        self.replica.send(&["REPLCONF", "ACK", "0"]);
        self.control
            .send(&["PUBLISH", MARK, &self.marks.to_string()]);
    }

    /// The events and replicated commands before the marker.
    ///
    /// # Panics
    /// If the marker does not arrive.
    pub(crate) fn seen(&mut self) -> Seen {
        let mut seen = Seen::default();
        self.control.reply();
        loop {
            let event = self.listener.reply().items();
            if event[0].bytes() == b"pong" {
                break;
            }
            seen.events.push(Value::Array(event[2..].to_vec()));
        }
        let mark = self.marks.to_string().into_bytes();
        loop {
            let effect = self.replica.reply().items();
            let is = |at: usize, word: &[u8]| {
                effect
                    .get(at)
                    .is_some_and(|arg| arg.bytes().eq_ignore_ascii_case(word))
            };
            if is(0, b"publish") && is(1, MARK.as_bytes()) {
                if is(2, &mark) {
                    return seen;
                }
            } else if is(0, b"select") {
                self.database = effect[1].bytes().to_vec();
            } else if !is(0, b"ping") {
                // (SELECT may come before MULTI or after it.)
                let database = match is(0, b"multi") {
                    true => &b""[..],
                    false => &self.database,
                };
                let mut words = vec![Value::bulk(database)];
                words.push(Value::bulk(effect[0].bytes().to_ascii_uppercase()));
                words.extend_from_slice(&effect[1..]);
                seen.effects.push(Value::Array(words));
            }
        }
    }
}

/// The first difference, as values to print. With `timed`, keys expired at times that differ between the servers: these
/// events are ignored, and replicated commands are not compared. With `unordered`, both may come in any order.
pub(crate) fn differ(
    timed: bool,
    unordered: bool,
    mut subject: Seen,
    mut oracle: Seen,
) -> Option<[Value; 2]> {
    if unordered {
        for seen in [&mut subject, &mut oracle] {
            seen.events.sort();
            seen.effects.sort();
        }
    }
    if timed {
        for seen in [&mut subject, &mut oracle] {
            seen.events.retain(|event| !is_expired(event));
            seen.effects.clear();
        }
    }
    let named =
        |what: &str, list: Vec<Value>| Value::Array([vec![Value::simple(what)], list].concat());
    if subject.events != oracle.events {
        let name = "events";
        return Some([named(name, subject.events), named(name, oracle.events)]);
    }
    let same = subject.effects.len() == oracle.effects.len()
        && (subject.effects.iter().zip(&oracle.effects)).all(|(a, b)| same_effect(a, b));
    let name = "effects";
    (!same).then(|| [named(name, subject.effects), named(name, oracle.effects)])
}

fn is_expired(event: &Value) -> bool {
    event
        .items()
        .iter()
        .any(|word| word.bytes() == b"expired" || word.bytes().ends_with(b"__:expired"))
}

/// Equal except for recent times, the case of the keyword FIELDS, and the payloads of RESTORE: each server restores the
/// other's.
fn same_effect(subject: &Value, oracle: &Value) -> bool {
    const RECENT: std::ops::Range<i64> = 1_500_000_000_000..9_000_000_000_000;
    let (a, b) = (subject.items(), oracle.items());
    let restores = a
        .get(1)
        .is_some_and(|name| name.bytes().starts_with(b"RESTORE"));
    // (See `table::COUNTS`.)
    let counts = |at: usize| at > 0 && a[at - 1].bytes() == b"ENTRIESREAD";
    let fields = |at: usize| {
        at == 4
            && a[1].bytes() == b"HPEXPIREAT"
            && a[at].bytes().eq_ignore_ascii_case(b[at].bytes())
    };
    a.len() == b.len()
        && a.iter().zip(&b).enumerate().all(|(at, (a, b))| {
            let near = matches!((a.int(), b.int()), (Some(a), Some(b))
                if RECENT.contains(&a) && RECENT.contains(&b) && a.abs_diff(b) < 60_000);
            a == b || near || (restores && at == 4) || counts(at) || fields(at)
        })
}
