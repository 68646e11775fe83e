//! The patterns, the seals and the store's notices, on one engine.

use super::patterns::{MEMCACHED, OTHER_WRITES, READS, RULES, WRITES};
use super::{seal, words};
use crate::grammar::Grammar;
use crate::resp::{self, Reply};
use crate::rng::Rng;
use reprise_engine::commands::table::{Index, flag};
use reprise_engine::config::{Config, DataConfig};
use reprise_engine::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Engine, Input,
    Listener, Now,
};
use std::collections::BTreeSet;

/// Scripts of the patterns call the first two. Only operators and the nodes themselves send the others.
const NOT_SENT: [&str; 14] = [
    "flushdb",
    "restore",
    "cluster|flushslot",
    "cluster|transfer",
    "flushall",
    "ft._sync",
    "function|restore",
    "migrate",
    "restore-asking",
    "trimslots",
    "undo|define",
    "undo|delete",
    "undo|function",
    "undo|restore",
];

const UNIX_MS: u64 = 1_700_000_000_000;

/// An engine with one client, and without a disk.
struct Server(Engine);

impl Server {
    fn new() -> Server {
        let config = Config {
            data: DataConfig {
                long_command_step: 0,
                ..DataConfig::default()
            },
            ..Config::default()
        };
        let mut engine = Engine::new(config, [0; 32], now());
        let [peer, local] = [1, 2].map(|port| Address::Ip(([127, 0, 0, 1], port).into()));
        let (conn, listener) = (ConnId::accepted(0, 0), Listener::Tcp);
        engine.handle(
            now(),
            Input::Accepted {
                conn,
                listener,
                peer,
                local,
            },
        );
        while let Some(effect) = engine.poll_effect() {
            if let Effect::Disk { op, request } = effect {
                let result = match request {
                    DiskRequest::Open { .. } => Err(DiskError {
                        kind: DiskErrorKind::NotFound,
                        written: 0,
                        message: "no disk".into(),
                    }),
                    DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
                    _ => Ok(DiskReply::Done),
                };
                engine.handle(now(), Input::Disk { op, result });
            }
        }
        Server(engine)
    }

    /// The reply to a command in a transaction, where it does not block.
    fn ask(&mut self, words: &[String]) -> Reply {
        let (conn, mut bytes) = (ConnId::accepted(0, 0), b"MULTI\r\n".to_vec());
        resp::encode_request(&mut bytes, words);
        bytes.extend(b"EXEC\r\n");
        let reads = [(conn, &bytes[..])];
        let mut turn = self.0.receive(&reads);
        while turn.step(now()) {}
        drop(turn);
        // (A turn may end early, to free memory.)
        for _ in 0..3 {
            self.0.handle(now(), Input::Tick);
            let mut turn = self.0.receive(&[]);
            while turn.step(now()) {}
        }
        let output = Vec::from_iter(self.0.output(conn).flatten().copied());
        self.0.sent(conn, output.len());
        let last = output.strip_prefix(b"+OK\r\n+QUEUED\r\n*1\r\n");
        let last = last.unwrap_or_else(|| panic!("{words:?}: {}", output.escape_ascii()));
        resp::parse(last).unwrap().unwrap().0
    }
}

fn now() -> Now {
    Now {
        unix_us: UNIX_MS * 1000,
        ..Now::default()
    }
}

fn draw(rng: &mut Rng, patterns: &[&str]) -> Vec<String> {
    let pattern = *rng.pick(patterns);
    let mut grammar = Grammar {
        rng,
        rules: RULES,
        prefix: "k",
        unix_ms: UNIX_MS,
        expires: false,
    };
    grammar.draw(pattern)
}

#[test]
fn every_write_command_is_drawn_and_succeeds() {
    let (server, rng) = (&mut Server::new(), &mut Rng::from_state(1));
    let (patterns, mut succeeded) = ([&WRITES, OTHER_WRITES, &READS].concat(), BTreeSet::new());
    for round in 0..30_000 {
        if round % 1000 == 0 {
            server.ask(&words("FLUSHALL"));
        }
        let words = draw(rng, &patterns);
        match server.ask(&words) {
            Reply::Error(text) => assert!(!text.starts_with(b"ERR syntax"), "{words:?}"),
            _ => succeeded.extend(
                [1, 2].map(|count| words[..count.min(words.len())].join("|").to_lowercase()),
            ),
        }
    }
    let index = Index::default();
    let writes = (index.all().iter()).filter(|command| command.flags & flag::WRITE != 0);
    let missing = writes
        .map(|command| command.name)
        .filter(|name| !succeeded.contains(*name));
    assert_eq!(BTreeSet::from_iter(missing), NOT_SENT.into());
}

#[test]
fn seals_fit_until_somebody_else_changes_a_key() {
    for change in ["APPEND ks0 x", "PEXPIRE kl0 7", "XGROUP CREATE kx0 other 0"] {
        let (server, rng) = (&mut Server::new(), &mut Rng::from_state(2));
        for _ in 0..100 {
            let commands = (0..10).map(|_| draw(rng, &WRITES)).collect();
            assert_eq!(
                server.ask(&seal::sealed("k", commands)),
                Reply::Array(Vec::new())
            );
        }
        let fresh = ["DEL ks0 kl0 kx0", "RPUSH kl0 a", "XADD kx0 1 f v"].map(words);
        server.ask(&seal::sealed("k", fresh.into()));
        let audit = seal::sealed("k", Vec::new());
        assert_eq!(seal::judge(&server.ask(&audit)), None);
        server.ask(&words(change));
        let (_, text) = seal::judge(&server.ask(&audit)).expect(change);
        assert!(change.contains(&text[text.len() - 3..]), "{text}");
    }
}

/// What changes many keys at once, or the way in which the server changes them.
const DISTURBANCES: &[&str] = &[
    "CONFIG SET long-command-step (0|1|20)",
    "CONFIG SET maxmemory-policy allkeys-random maxmemory (0|0|0|1)",
    "(SELECT <0..1>|SWAPDB 0 1|FLUSHDB)",
];

impl Server {
    /// Sends a request, lets the server work on it, and returns what the client has received by then.
    fn exchange(&mut self, conn: ConnId, bytes: &[u8], now: Now) -> Vec<u8> {
        self.0.handle(now, Input::Tick);
        for reads in [&[(conn, bytes)][..], &[], &[]] {
            let mut turn = self.0.receive(reads);
            while turn.step(now) {}
            drop(turn);
            while self.0.poll_effect().is_some() {}
        }
        let output = Vec::from_iter(self.0.output(conn).flatten().copied());
        self.0.sent(conn, output.len());
        output
    }

    fn join(&mut self, n: u32, listener: Listener, now: Now) -> ConnId {
        let [peer, local] = [1, 2].map(|port| Address::Ip(([127, 0, 0, 1], port).into()));
        let conn = ConnId::accepted(n, 0);
        let accepted = Input::Accepted {
            conn,
            listener,
            peer,
            local,
        };
        self.0.handle(now, accepted);
        conn
    }
}

/// The simulator's worlds compare the mirror now and then, also through loading, replication and moves. Here no later
/// notice can hide a missing one.
#[test]
fn a_mirror_kept_from_notices_equals_the_store_after_each_command() {
    let (mut server, rng, mut now) = (Server::new(), &mut Rng::from_state(3), now());
    server.0.keep_mirror();
    let (client, memcached) = (
        ConnId::accepted(0, 0),
        server.join(1, Listener::Memcached, now),
    );
    let (patterns, mut undone) = ([&WRITES, OTHER_WRITES, &READS].concat(), 0);
    for round in 0..10_000 {
        now.mono_us += 20_000;
        now.unix_us += 20_000;
        let (conn, patterns) = match rng.below(100) {
            0 => (client, DISTURBANCES),
            1..10 => (memcached, MEMCACHED),
            _ => (client, &patterns[..]),
        };
        let pattern = *rng.pick(patterns);
        let mut grammar = Grammar {
            rng,
            rules: RULES,
            prefix: "k",
            unix_ms: now.unix_ms(),
            expires: true,
        };
        let (words, mut bytes) = (grammar.draw(pattern), Vec::new());
        if conn == memcached {
            bytes = (words.join(" ") + "\r\n").into();
        } else if round % 50 == 0 {
            // A debugged script, whose changes are rolled back.
            let debugger = server.join(2 + round, Listener::Tcp, now);
            bytes.extend(b"SCRIPT DEBUG YES\r\n");
            resp::encode_request(&mut bytes, &super::batch(vec![words]));
            server.exchange(debugger, &bytes, now);
            let output = server.exchange(debugger, b"*1\r\n$8\r\ncontinue\r\n", now);
            undone += usize::from(String::from_utf8_lossy(&output).contains("<endsession>"));
            bytes.clear();
        } else {
            resp::encode_request(&mut bytes, &words);
        }
        server.exchange(conn, &bytes, now);
        server.0.invariants();
    }
    let backlog = server.0.backlog(now);
    assert!(
        backlog.expired > 20 && backlog.evicted > 20 && undone > 20,
        "{backlog:?}, {undone}"
    );
}
