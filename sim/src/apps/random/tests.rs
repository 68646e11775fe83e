//! The patterns and the seals, on one engine.

use super::patterns::{OTHER_WRITES, READS, RULES, WRITES};
use super::{seal, words};
use crate::grammar::Grammar;
use crate::resp::{self, Reply};
use crate::rng::Rng;
use reprise_engine::command::table::{Index, flag};
use reprise_engine::config::Config;
use reprise_engine::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Engine, Input,
    Listener, Now,
};
use std::collections::BTreeSet;

/// Scripts of the patterns call the first two. Only operators and the nodes themselves send the others.
const NOT_SENT: [&str; 10] = [
    "flushdb",
    "restore",
    "cluster|flushslot",
    "cluster|import-from",
    "cluster|transfer",
    "flushall",
    "function|restore",
    "migrate",
    "restore-asking",
    "trimslots",
];

const UNIX_MS: u64 = 1_700_000_000_000;

/// An engine with one client, and without a disk.
struct Server(Engine);

impl Server {
    fn new() -> Server {
        let config = Config {
            long_command_step: 0,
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
