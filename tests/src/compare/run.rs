//! Executes a script on both servers, step by step, and compares the replies.

use super::policy::agree;
use super::script::{Script, ScriptStep};
use super::table::{self, Policy};
use super::witness::{self, Witness};
use super::{Difference, allowed, pool};
use crate::conn::Conn;
use crate::peers::{Maker, Release};
use crate::resp::Value;
use crate::wait::pass;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// Longer than [`pool::SHORT_MS`].
const EXPIRY: Duration = Duration::from_millis(25);

/// Timeout for a reply.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Both servers.
pub struct Pair {
    ports: [u16; 2],
    /// What the oracle is: intended differences depend on it.
    pub release: Release,
    /// What else is compared, if anything.
    witnesses: RefCell<Option<[Witness; 2]>>,
    /// Other subjects, each with a Redis: see [`Pair::following`].
    redis: Vec<Pair>,
    /// Errors of the subject and of Valkey for a command, where Redis answers like the subject.
    like_redis: RefCell<BTreeSet<(String, Value, Value)>>,
}

/// A server during one script.
struct Side {
    port: u16,
    protocol: u8,
    conns: Vec<Conn>,
    dumped: Vec<u8>,
}

impl Pair {
    /// Servers on this machine, by their ports.
    pub fn new(subject: u16, oracle: u16) -> Pair {
        Pair {
            ports: [subject, oracle],
            release: Release::of(&mut connect(oracle)),
            witnesses: RefCell::new(None),
            redis: Vec::new(),
            like_redis: RefCell::default(),
        }
    }

    /// Where Redis and Valkey disagree, the subject follows Redis. So a difference to Valkey is intended if this pair,
    /// another subject and a Redis, agrees after the same commands.
    #[must_use]
    pub(crate) fn following(mut self, redis: Pair) -> Pair {
        self.redis.push(redis);
        self
    }

    /// Also compares keyspace events and replicated commands.
    #[must_use]
    pub(crate) fn witnessed(self) -> Pair {
        let classes = match self.release.maker == Maker::Redis && self.release.version >= [8, 8, 0]
        {
            true => "KEAnmocSTIV",
            false => "KEAnm",
        };
        let witnesses = self.ports.map(|port| Witness::attach(port, classes));
        self.witnesses.replace(Some(witnesses));
        self
    }

    /// The first difference in events or replicated commands since the last call.
    fn witness(&self, timed: bool, unordered: bool) -> Option<[Value; 2]> {
        let mut witnesses = self.witnesses.borrow_mut();
        let witnesses = witnesses.as_mut()?;
        witnesses.iter_mut().for_each(Witness::mark);
        let [subject, oracle] = witnesses.each_mut().map(Witness::seen);
        witness::differ(timed, unordered, subject, oracle)
    }

    /// A new connection to the subject.
    pub fn subject(&self) -> Conn {
        connect(self.ports[0])
    }

    /// A new connection to the oracle.
    pub(crate) fn oracle(&self) -> Conn {
        connect(self.ports[1])
    }

    /// Executes a script on empty servers, up to the first difference that is not intended.
    pub fn run(&self, script: &Script) -> Option<Difference> {
        let mut script = script.clone();
        loop {
            let difference = self.run_steps(&script)?;
            if !self
                .redis
                .iter()
                .any(|redis| redis.agrees_at(&script, difference.step))
            {
                // A transaction may have commands that only Valkey knows beside others that are answered as by Redis.
                if !self.redis.is_empty() && script.take_apart(difference.step) {
                    continue;
                }
                return Some(difference);
            }
            if let ScriptStep::Command { args, .. } = &script.steps[difference.step]
                && difference.subject.is_error()
                && difference.oracle.is_error()
            {
                let known = (command_name(args), difference.subject, difference.oracle);
                self.like_redis.borrow_mut().insert(known);
            }
            script.omit(difference.step);
        }
    }

    /// Whether the subject answers this step as Redis does. Earlier steps that Redis answers differently are left out:
    /// Redis lacks some of Valkey's commands.
    fn agrees_at(&self, script: &Script, step: usize) -> bool {
        let mut script = script.clone();
        script.steps.truncate(step + 1);
        while let Some(difference) = self.run_steps(&script) {
            if difference.step == step {
                return false;
            }
            script.omit(difference.step);
        }
        true
    }

    fn run_steps(&self, script: &Script) -> Option<Difference> {
        let mut sides = self.ports.map(|port| Side::begin(port, script));
        // For each command queued by MULTI: how to compare its reply in EXEC.
        let mut queued: [Vec<Queued>; 2] = [Vec::new(), Vec::new()];
        let mut in_multi = [false; 2];
        let timed = script.is_timed();
        self.witness(timed, false);
        for (at, step) in script.steps.iter().enumerate() {
            let (conn, args) = match step {
                ScriptStep::Command { conn, args, .. } => (conn, args),
                ScriptStep::Omitted => continue,
                ScriptStep::Expire => {
                    pass(EXPIRY);
                    if !script.lazy {
                        sides.iter_mut().for_each(Side::delete_expired_keys);
                    }
                    self.witness(timed, false);
                    continue;
                }
                ScriptStep::Audit => match audits_differ(sides.each_ref().map(Side::audit)) {
                    Some([subject, oracle]) => {
                        return Some(Difference {
                            step: at,
                            subject,
                            oracle,
                        });
                    }
                    None => continue,
                },
            };
            let name = command_name(args);
            if table::excuse(&name).is_some()
                || shows_everything(&name, args)
                || stores_ties(&name, args)
                || limits_ourselves(&name, args)
                || is_answered_twice(&name, args)
// Each server would take the ID from its own clock.
|| (name == "xadd" && args.iter().skip(2).any(|arg| arg == b"*"))
                || (name == "spop" && in_multi[*conn])
// Redis 8.0 leaves the reply to a wrong password out of that to EXEC.
|| (name == "auth" && in_multi[*conn] && self.release.version < [8, 2, 0])
                || (script.lazy && matches!(name.as_str(), "randomkey" | "dbsize"))
            {
                continue; // `spoil` or `shrink` has turned it into another command.
            }
            let policy = match table::policy(&name) {
                // Only the cursor 0 means the same on both servers.
                Policy::Scan
                    if args
                        .get(cursor_at(&name))
                        .is_none_or(|cursor| cursor != b"0") =>
                {
                    Policy::Type
                }
                policy => policy,
            };
            if name == "dbsize" {
                // Redis counts expired keys until they are deleted.
                sides.iter_mut().for_each(Side::delete_expired_keys);
            }
            let [subject, oracle] = &mut sides;
            let theirs = [oracle.dumped.clone(), subject.dumped.clone()];
            subject.send(*conn, args, &theirs[0]);
            oracle.send(*conn, args, &theirs[1]);
            let mut replies = [subject.reply(*conn), oracle.reply(*conn)];
            if replies
                .iter()
                .any(|reply| *reply == Value::simple("QUEUED"))
            {
                let policy = if name == "dbsize" {
                    Policy::Type
                } else {
                    policy
                };
                queued[*conn].push((policy, name.clone(), args.clone()));
            } else if policy == Policy::Scan {
                replies = [
                    subject.iterate(*conn, args, &replies[0]),
                    oracle.iterate(*conn, args, &replies[1]),
                ];
            }
            // (If replies may differ, so may events and replicated commands.)
            let mut meant = name == "spop"; // It pops random members.
            // Keys whose data may differ from here on: popped members were random, and see `ALLOWED` for LSET.
            let mut spoiled: Vec<Vec<u8>> = Vec::new();
            let mut spoil = |name: &str, args: &[Vec<u8>], reply: &Value| {
                if matches!(name, "spop" | "lset") && args.len() > 1 && !reply.is_error() {
                    spoiled.push(args[1].clone());
                }
            };
            let same = match (name.as_str(), &replies) {
                ("exec", [Value::Array(a), Value::Array(b)]) => {
                    let rows = std::mem::take(&mut queued[*conn]);
                    a.len() == b.len()
                        && a.len() == rows.len()
                        && rows
                            .iter()
                            .zip(a.iter().zip(b))
                            .all(|((policy, name, args), (a, b))| {
                                agree(*policy, a, b) || {
                                    meant = true;
                                    spoil(name, args, b);
                                    allowed::is_allowed(self.release, name, args, a, b)
                                }
                            })
                }
                (_, [a, b]) => {
                    if matches!(
                        name.as_str(),
                        "exec" | "discard" | "multi" | "reset" | "quit"
                    ) && !a.is_error()
                    {
                        queued[*conn].clear();
                    }
                    agree(policy, a, b) || {
                        meant = true;
                        let known = (name.clone(), a.clone(), b.clone());
                        allowed::is_allowed(self.release, &name, args, a, b)
                            || self.like_redis.borrow().contains(&known)
                    }
                }
            };
            let [a, b] = replies;
            if meant {
                spoil(&name, args, &b);
            }
            if !same {
                return Some(Difference {
                    step: at,
                    subject: a,
                    oracle: b,
                });
            }
            if (a == Value::simple("QUEUED")) != (b == Value::simple("QUEUED")) {
                // For an intended reason only one server will execute this transaction.
                return None;
            }
            // The order of these depends on the hash table.
            let unordered = matches!(name.as_str(), "keys" | "scan" | "sort" | "sort_ro" | "exec");
            if let (Some([subject, oracle]), false) = (self.witness(timed, unordered), meant) {
                if !allowed::is_allowed(self.release, &name, args, &subject, &oracle) {
                    return Some(Difference {
                        step: at,
                        subject,
                        oracle,
                    });
                }
                // Only one of the servers has a key that is yet to expire.
                if name == "set" && allowed::has_past_time(args) {
                    spoiled.push(args[1].clone());
                }
            }
            match name.as_str() {
                // A nested MULTI aborts Valkey's transaction, but not that of Redis.
                "multi" if in_multi[*conn] && self.release.maker == Maker::Valkey => return None,
                "multi" => in_multi[*conn] |= !a.is_error(),
                "exec" | "discard" | "reset" | "quit" => in_multi[*conn] = false,
                _ => {}
            }
            if !spoiled.is_empty() {
                for side in [&mut *subject, &mut *oracle] {
                    for key in &spoiled {
                        side.send(*conn, &[b"DEL".to_vec(), key.clone()], b"");
                        side.reply(*conn);
                    }
                }
                self.witness(timed, false);
            }
            if timed
                && args
                    .iter()
                    .any(|arg| matches!(&arg.to_ascii_uppercase()[..], b"EXAT" | b"PXAT"))
            {
                // The time may be over already, and each server would delete the key at a moment of its own.
                subject.delete_expired_keys();
                oracle.delete_expired_keys();
                self.witness(timed, false);
            }
            if name == "dump" {
                subject.dumped = a.bytes().to_vec();
                oracle.dumped = b.bytes().to_vec();
            }
        }
        None
    }
}

/// A queued command: how to compare its reply, its name, and its arguments.
type Queued = (Policy, String, Vec<Vec<u8>>);

/// An item of a comparison of all data: how to compare it, its description, and the reply.
type AuditItem = (Policy, String, Value);

/// The first items that differ, with their descriptions.
fn audits_differ([subject, oracle]: [Vec<AuditItem>; 2]) -> Option<[Value; 2]> {
    let named = |(_, what, value): AuditItem| Value::Array(vec![Value::simple(&what), value]);
    for (a, b) in subject.into_iter().zip(oracle) {
        if a.1 != b.1 || !agree(a.0, &a.2, &b.2) {
            return Some([named(a), named(b)]);
        }
    }
    None
}

pub(super) fn connect(port: u16) -> Conn {
    let mut conn = Conn::open(port)
        .unwrap_or_else(|error| panic!("the server on port {port} is gone: {error}"));
    conn.timeout = TIMEOUT;
    conn
}

/// The position of the cursor in the arguments of a SCAN command.
fn cursor_at(name: &str) -> usize {
    if name == "scan" { 1 } else { 2 }
}

/// CONFIG GET of all directives, which includes ports and directories; COMMAND INFO of all commands.
fn shows_everything(name: &str, args: &[Vec<u8>]) -> bool {
    match name {
        "command|info" => args.len() == 2,
        "config|get" => args.iter().any(|arg| arg.starts_with(b"*")),
        _ => false,
    }
}

/// SORT … STORE by the texts of other keys: the order of equal elements is undefined.
fn stores_ties(name: &str, args: &[Vec<u8>]) -> bool {
    let has = |word: &[u8]| args.iter().any(|arg| arg.eq_ignore_ascii_case(word));
    name == "sort" && has(b"by") && has(b"alpha") && has(b"store")
}

/// Redis 8.8 replies twice to a SET that has GET and a malformed digest.
fn is_answered_twice(name: &str, args: &[Vec<u8>]) -> bool {
    let has = |word: &[u8]| args.iter().any(|arg| arg.eq_ignore_ascii_case(word));
    name == "set" && has(b"GET") && (has(b"IFDEQ") || has(b"IFDNE"))
}

/// Commands that would disconnect the comparison itself.
fn limits_ourselves(name: &str, args: &[Vec<u8>]) -> bool {
    name == "acl|setuser" && args.iter().any(|arg| arg == b"default")
}

/// The name of a command in the tables, such as `get` or `config|set`.
fn command_name(args: &[Vec<u8>]) -> String {
    const CONTAINERS: &[&str] = &[
        "acl",
        "client",
        "cluster",
        "command",
        "commandlog",
        "config",
        "function",
        "hotkeys",
        "latency",
        "memory",
        "module",
        "object",
        "pubsub",
        "script",
        "slowlog",
        "xgroup",
        "xinfo",
    ];
    let word = |at: usize| {
        args.get(at)
            .map(|arg| String::from_utf8_lossy(arg).to_lowercase())
    };
    let first = word(0).unwrap_or_default();
    match word(1) {
        Some(second) if CONTAINERS.contains(&first.as_str()) => format!("{first}|{second}"),
        _ => first,
    }
}

impl Side {
    fn begin(port: u16, script: &Script) -> Side {
        let mut control = connect(port);
        control.send(&["FLUSHALL"]);
        for (name, value) in pool::DEFAULTS {
            control.send(&["CONFIG", "SET", name, value]);
        }
        for _ in 0..=pool::DEFAULTS.len() {
            control.reply();
        }
        let active = if script.lazy { "0" } else { "1" };
        control.cmd(&["DEBUG", "SET-ACTIVE-EXPIRE", active]);
        let users = control.cmd(&["ACL", "USERS"]).items();
        for user in users.iter().filter(|user| user.bytes() != b"default") {
            let words: [&[u8]; 3] = [b"ACL", b"DELUSER", user.bytes()];
            control.cmd(&words);
        }
        let mut side = Side {
            port,
            protocol: script.protocol,
            conns: Vec::new(),
            dumped: Vec::new(),
        };
        side.conns = vec![side.connect(), side.connect()];
        side
    }

    fn connect(&self) -> Conn {
        let mut conn = connect(self.port);
        if self.protocol == 3 {
            conn.cmd(&["HELLO", "3"]);
        }
        conn
    }

    fn send(&mut self, conn: usize, args: &[Vec<u8>], dumped: &[u8]) {
        if self.conns[conn].is_closed() {
            self.conns[conn] = self.connect();
        }
        let args: Vec<&[u8]> = args
            .iter()
            .map(|arg| if arg == pool::DUMPED { dumped } else { arg })
            .collect();
        self.conns[conn].send(&args);
    }

    fn reply(&mut self, conn: usize) -> Value {
        match self.conns[conn].try_reply(TIMEOUT) {
            Ok(Some(value)) => value,
            Ok(None) => {
                self.conns[conn] = self.connect();
                Value::error("(no reply)")
            }
            Err(fault) => Value::error(&format!("(not RESP: {fault})")),
        }
    }

    /// Continues a SCAN until its cursor is 0. Returns the set of all elements.
    fn iterate(&mut self, conn: usize, args: &[Vec<u8>], first: &Value) -> Value {
        const CALLS: usize = 10_000;
        let mut found = BTreeSet::new();
        let mut reply = first.clone();
        let name = command_name(args);
        let at = cursor_at(&name);
        let names_only = |arg: &Vec<u8>| {
            arg.eq_ignore_ascii_case(b"novalues") || arg.eq_ignore_ascii_case(b"noscores")
        };
        let pairs = matches!(name.as_str(), "hscan" | "zscan") && !args.iter().any(names_only);
        for _ in 0..CALLS {
            let Value::Array(parts) = &reply else {
                return reply;
            };
            let [cursor, items] = parts.as_slice() else {
                return reply;
            };
            let items = items.items();
            match pairs {
                true => found.extend(items.chunks(2).map(|pair| Value::Array(pair.to_vec()))),
                false => found.extend(items),
            }
            if cursor.bytes() == b"0" {
                return Value::Set(found.into_iter().collect());
            }
            let mut args = args.to_vec();
            args[at] = cursor.bytes().to_vec();
            self.send(conn, &args, b"");
            reply = self.reply(conn);
        }
        Value::error("(the iteration does not end)")
    }

    /// The content of all databases, as commands and their replies.
    fn audit(&self) -> Vec<AuditItem> {
        let mut control = connect(self.port);
        let mut found = Vec::new();
        for database in pool::DATABASES {
            control.cmd(&["SELECT", database]);
            let mut keys = control.cmd(&["KEYS", "*"]).items();
            keys.sort();
            found.push((
                Policy::Exact,
                format!("KEYS in database {database}"),
                Value::Array(keys.clone()),
            ));
            for key in &keys {
                let kind = control.cmd(&[b"TYPE" as &[u8], key.bytes()]).text();
                let read: (&str, &[&str]) = match kind.as_str() {
                    "array" => ("ARSCAN", &["0", "18446744073709551614"]),
                    "hash" => ("HGETALL", &[]),
                    "list" => ("LRANGE", &["0", "-1"]),
                    "set" => ("SMEMBERS", &[]),
                    "stream" => ("XINFO STREAM", &["FULL", "COUNT", "0"]),
                    "zset" => ("ZRANGE", &["0", "-1", "WITHSCORES"]),
                    _ => ("GET", &[]),
                };
                for (command, rest) in [("PTTL", &[][..]), ("OBJECT ENCODING", &[]), read] {
                    let mut args: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
                    args.push(key.bytes());
                    args.extend(rest.iter().map(|word| word.as_bytes()));
                    let policy = table::policy(&command.to_lowercase().replace(' ', "|"));
                    let mut reply = control.cmd(&args);
                    if command == "OBJECT ENCODING" && reply == Value::bulk("raw") {
                        // Which of the two it is depends on the key's length, too, since Redis 8.2.
                        reply = Value::bulk("embstr");
                    }
                    found.push((
                        policy,
                        format!("{command} {key:?} in database {database}"),
                        reply,
                    ));
                }
            }
        }
        found
    }

    /// Makes the server delete expired keys, so that DBSIZE does not count them.
    fn delete_expired_keys(&mut self) {
        let mut control = connect(self.port);
        for database in pool::DATABASES {
            control.send(&["SELECT", database]);
            control.send(&["SCAN", "0", "COUNT", "1000000"]);
            control.reply();
            control.reply();
        }
    }
}
