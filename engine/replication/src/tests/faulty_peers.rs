//! Faulty or malicious peers: no input may cause a panic, a busy loop or a large allocation.

use super::golden::{Line, recorded};
use super::world::{SECOND, World, settings};
use crate::{Action, ReplconfReply, Replication, Settings, SyncReply, SyncRequest};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use proptest::prelude::*;
use reprise_base::journal::Journal;
use reprise_base::{Address, ConnId, Now};

struct Server {
    repl: Replication,
    journal: Journal,
    now: Now,
    connects: u64,
    log: Vec<String>,
    sent: Vec<u8>,
    stream: Vec<u8>,
    closed: usize,
}

impl Server {
    fn new() -> Server {
        let now = Now {
            mono_us: SECOND,
            unix_us: 0,
        };
        Server {
            repl: Replication::new(settings(), [3; 32], now),
            journal: Journal::new(0),
            now,
            connects: 0,
            log: Vec::new(),
            sent: Vec::new(),
            stream: Vec::new(),
            closed: 0,
        }
    }

    fn replica() -> Server {
        let mut server = Server::new();
        server.repl.start_following(server.now, "h", 1);
        server.advance_second();
        server
    }

    fn advance_second(&mut self) {
        self.now.mono_us += SECOND;
        self.repl.tick(self.now, &mut self.journal);
        self.drain();
    }

    fn receive(&mut self, bytes: &[u8]) {
        let conn = ConnId::outgoing(self.connects);
        self.repl.receive(self.now, &mut self.journal, conn, bytes);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(action) = self.repl.poll_action(self.now, &mut self.journal) {
            match action {
                Action::Connect { .. } => {
                    self.connects += 1;
                    let conn = ConnId::outgoing(self.connects);
                    self.repl.connecting(conn);
                    self.repl.connected(self.now, &mut self.journal, conn);
                }
                Action::Close { .. } => self.closed += 1,
                Action::Log { text, .. } => {
                    self.log.push(reprise_base::resp::unmarked(text, false))
                }
                Action::PayloadEnd { .. } => self.repl.loaded(self.now, &mut self.journal, None),
                Action::Send { bytes, .. } => self.sent.extend_from_slice(&bytes),
                Action::Stream(bytes) => {
                    self.stream.extend_from_slice(&bytes);
                    let len = bytes.len() as u64;
                    self.repl.applied(self.now, &mut self.journal, len, 0);
                }
                _ => {}
            }
        }
    }

    fn logged(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.contains(text))
    }
}

/// A new replica that has just sent its PSYNC.
fn awaiting_psync_reply() -> Server {
    let mut server = Server::replica();
    server.receive(b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n");
    assert!(
        server
            .sent
            .ends_with(b"$5\r\nPSYNC\r\n$1\r\n?\r\n$2\r\n-1\r\n")
    );
    server
}

#[test]
fn handshake_errors_are_handled() {
    let cases: [(&[u8], &str); 4] = [
        (
            b"-ERR nope\r\n",
            "Error reply to PING from master: '-ERR nope'",
        ),
        (
            b"-LOADING x\r\n",
            "Error reply to PING from master: '-LOADING x'",
        ),
        (&[b'x'; 2000], "line too long"),
        (b"$-1\r\n", "Error reply to PING from master: '$-1'"),
    ];
    for (reply, line) in cases {
        let mut server = Server::replica();
        server.receive(reply);
        assert!(server.logged(line), "{line}: {:?}", server.log);
        assert_eq!((server.closed, server.connects), (1, 1));
        // The next attempt is left to the periodic work.
        server.advance_second();
        assert_eq!(server.connects, 2);
    }
    // Old primaries, and primaries that require a password that we do not have.
    let mut server = Server::replica();
    server.receive(b"-NOAUTH Authentication required.\r\n-ERR a\r\n-ERR b\r\n-ERR c\r\n");
    assert!(
        server.logged("(Non critical) Master does not understand REPLCONF listening-port: -ERR a")
    );
    assert!(server.logged("(Non critical) Master does not understand REPLCONF capa: -ERR b"));
    assert!(server.sent.ends_with(b"-1\r\n"));
}

#[test]
fn invalid_psync_replies_are_handled() {
    for later in [
        "-NOMASTERLINK Can't SYNC",
        "-LOADING Redis is loading",
        "-BUSY Redis is busy running a script",
        "-MASTERDOWN Link with MASTER is down",
    ] {
        let mut server = awaiting_psync_reply();
        server.receive(alloc::format!("\n\r\n{later}\r\n").as_bytes());
        assert!(server.logged("Master is currently unable to PSYNC"));
        assert_eq!((server.closed, server.connects), (1, 1));
    }
    // A continuation after a request for a full synchronisation.
    let mut server = awaiting_psync_reply();
    server.receive(b"+CONTINUE\r\nFLUSHALL\r\n");
    assert!(!server.repl.link_up());
    assert_eq!(server.stream, b"");
    // A primary without PSYNC: full synchronisation without a replication ID.
    let mut server = awaiting_psync_reply();
    server.receive(b"-ERR unknown command\r\n");
    assert!(server.logged("Master does not support PSYNC or is in error state"));
    assert!(server.sent.ends_with(b"SYNC\r\n"));
    server.receive(b"\n$3\r\nabc*1\r\n$4\r\nPING\r\n");
    assert!(server.repl.link_up());
    assert_eq!(server.stream, b"*1\r\n$4\r\nPING\r\n");
    let sent = server.sent.len();
    server.advance_second();
    assert_eq!(
        server.sent.len(),
        sent,
        "no acknowledgements for an old primary"
    );
    // Errors and invalid lines instead of a snapshot's header.
    for (line, log) in [
        (
            "-ERR BGSAVE failed",
            "MASTER aborted replication with an error: ERR BGSAVE failed",
        ),
        (
            "hello",
            "Bad protocol from MASTER, the first byte is not '$' (we received 'hello')",
        ),
    ] {
        let mut server = awaiting_psync_reply();
        server.receive(alloc::format!("+FULLRESYNC {} 7\r\n{line}\r\n", "a".repeat(40)).as_bytes());
        assert!(server.logged(log), "{:?}", server.log);
    }
    // Offsets that could overflow, and invalid IDs.
    for answer in [
        alloc::format!("+FULLRESYNC {} 18446744073709551615", "a".repeat(40)),
        alloc::format!("+FULLRESYNC {} -5", "a".repeat(40)),
        "+FULLRESYNC short 5".to_string(),
        "+FULLRESYNC".to_string(),
    ] {
        let mut server = awaiting_psync_reply();
        server.receive(answer.as_bytes());
        server.receive(b"\r\n$1\r\nx");
        assert!(server.logged("Master replied with wrong +FULLRESYNC syntax."));
        assert_eq!(server.journal.end(), 0);
    }
}

/// A primary that accepts connections and closes them at once does not cause a busy loop.
#[test]
fn failing_connections_are_retried_once_a_second() {
    let mut server = Server::replica();
    for _ in 0..50 {
        server.receive(b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n-ERR no\r\n-ERR never\r\n");
    }
    assert_eq!(server.connects, 1);
    for n in 2..6 {
        server.advance_second();
        assert_eq!(server.connects, n);
        server.receive(b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n-ERR no\r\n-ERR never\r\n");
    }
}

/// A stream that cannot be parsed ends the link and its history.
#[test]
fn a_corrupt_stream_is_not_continued() {
    let mut server = awaiting_psync_reply();
    server.receive(alloc::format!("+FULLRESYNC {} 7\r\n$1\r\nx", "a".repeat(40)).as_bytes());
    assert!(server.repl.link_up());
    server.advance_second();
    server.repl.stream_corrupt(server.now, &mut server.journal);
    server.drain();
    assert_eq!(server.repl.rdb_info(&server.journal), None);
    assert!(server.logged("master stream corruption?"));
    server.receive(b"+PONG\r\n+OK\r\n+OK\r\n+OK\r\n");
    assert!(server.sent.ends_with(b"$1\r\n?\r\n$2\r\n-1\r\n"));
}

fn request<'a>(peer: &'a Address, args: &'a [&'a [u8]]) -> SyncRequest<'a> {
    SyncRequest {
        conn: ConnId::accepted(1, 1),
        client: 1,
        peer,
        args,
        output_pending: false,
        client_info: "",
    }
}

/// An invalid request gets one error, and the client does not become a replica.
///
/// Seen in Redis: a malformed `PSYNC` got an error and a synchronisation; replies of replicas got into the stream.
#[test]
fn invalid_sync_requests_get_one_error() {
    let peer = Address::Unix("/tmp/s".to_string());
    let mut server = Server::new();
    let mut sync = |args: &[&[u8]]| {
        let reply = server
            .repl
            .sync(server.now, &mut server.journal, &request(&peer, args));
        server.drain();
        assert_eq!((server.repl.replica_count(), server.sent.len()), (0, 0));
        match reply {
            SyncReply::Error(error) => error,
            other => panic!("{other:?}"),
        }
    };
    for offset in [
        "",
        "abc",
        "1.5",
        "+1",
        "01",
        " 1",
        "99999999999999999999",
        "-",
    ] {
        assert_eq!(
            sync(&[b"PSYNC", b"?", offset.as_bytes()]),
            "ERR value is not an integer or out of range"
        );
    }
    assert_eq!(
        sync(&[b"PSYNC", b"?", b"-1", b"FAILOVER"]),
        "ERR PSYNC FAILOVER can't be sent to a master."
    );
    let pending = SyncRequest {
        output_pending: true,
        ..request(&peer, &[b"SYNC"])
    };
    assert_eq!(
        server.repl.sync(server.now, &mut server.journal, &pending),
        SyncReply::Error("ERR SYNC and PSYNC are invalid with pending output".to_string())
    );
}

#[test]
fn replconf_replies_match_redis() {
    let mut server = Server::new();
    let conn = ConnId::accepted(1, 1);
    let mut ask = |args: &[&str]| {
        let args: Vec<&[u8]> = args.iter().map(|arg| arg.as_bytes()).collect();
        match server
            .repl
            .replconf(server.now, &mut server.journal, conn, &args)
        {
            ReplconfReply::Error(error) => String::from_utf8(error).unwrap(),
            ReplconfReply::Ok => "OK".to_string(),
            ReplconfReply::Silent => "".to_string(),
        }
    };
    // Replies of redis-server 7.0.15.
    for (args, answer) in [
        (&["REPLCONF"][..], "OK"),
        (&["REPLCONF", "a"], "ERR syntax error"),
        (
            &["REPLCONF", "rdb-only", "2"],
            "ERR value is out of range, value must between 0 and 1",
        ),
        (
            &["REPLCONF", "rdb-only", "x"],
            "ERR value is not an integer or out of range",
        ),
        (
            &["REPLCONF", "listening-port", "abc"],
            "ERR value is not an integer or out of range",
        ),
        (
            &["REPLCONF", "foo", "bar"],
            "ERR Unrecognized REPLCONF option: foo",
        ),
        (
            &["REPLCONF", "rdb-filter-only", "keys"],
            "ERR Unsupported rdb-filter-only option: keys",
        ),
        (&["REPLCONF", "rdb-filter-only", "functions"], "OK"),
        (&["REPLCONF", "getack", "x"], ""),
        (&["REPLCONF", "ack", "1"], ""),
        (&["REPLCONF", "capa", "unheard-of", "CAPA", "EOF"], "OK"),
    ] {
        assert_eq!(ask(args), answer, "{args:?}");
    }
}

/// A client that only wants a snapshot is closed afterwards, and does not keep the journal meanwhile.
#[test]
fn rdb_only_clients_are_closed_after_their_snapshot() {
    let peer = Address::Unix("/tmp/s".to_string());
    let mut server = Server::new();
    let conn = ConnId::accepted(1, 1);
    let (now, journal) = (server.now, &mut server.journal);
    let args: [&[u8]; 5] = [b"REPLCONF", b"rdb-only", b"1", b"capa", b"eof"];
    assert_eq!(
        server.repl.replconf(now, journal, conn, &args),
        ReplconfReply::Ok
    );
    let reply = server.repl.sync(now, journal, &request(&peer, &[b"SYNC"]));
    assert_eq!(reply, SyncReply::Taken);
    server.repl.snapshot_began(now, journal);
    journal.append_command(&[b"SET", b"a", b"b"]);
    server.repl.snapshot_ended(now, journal, true);
    server.drain();
    assert!(server.sent.starts_with(b"$EOF:"));
    assert_eq!(server.sent.len(), 5 + 40 + 2 + 40);
    assert_eq!(server.closed, 0);
    server.repl.output_pending(now, conn, 0);
    server.drain();
    assert_eq!((server.closed, server.repl.replica_count()), (1, 0));
}

proptest! {
    /// Fuzz target `psync`, replica's side: recorded conversations with random changes.
    #[test]
    fn any_input_from_a_primary_is_handled(
        which in 0usize..2,
        bends in prop::collection::vec((any::<u16>(), any::<u8>(), 0u8..4), 0..6),
        piece in 1usize..60,
        resume in any::<bool>(),
    ) {
        let mut bytes: Vec<u8> = recorded()[which]
            .iter()
            .filter_map(|line| match line {
                Line::Primary(bytes) => Some(bytes.clone()),
                _ => None,
            })
            .flatten()
            .collect();
        for (at, byte, how) in bends {
            if bytes.is_empty() {
                break;
            }
            let at = usize::from(at) % bytes.len();
            match how {
                0 => bytes[at] = byte,
                1 => bytes.insert(at, byte),
                2 => { bytes.remove(at); }
                _ => bytes.truncate(at + 1),
            }
        }
        let mut server = Server::replica();
        if resume {
            let (now, journal) = (server.now, &mut server.journal);
            server.repl.unset_primary(now, journal);
            server.repl.set_primary(now, journal, "h", 1);
            server.drain();
        }
        for piece in bytes.chunks(piece) {
            server.receive(piece);
        }
        server.advance_second();
        prop_assert!(server.connects < 5);
    }

    /// Fuzz target `psync`, primary's side.
    #[test]
    fn any_input_from_a_replica_is_handled(
        commands in prop::collection::vec(
            (0usize..4, prop::collection::vec(prop_oneof![
                prop::sample::select(alloc::vec![
                    "listening-port", "ip-address", "capa", "eof", "psync2", "ack", "rdb-only",
                    "rdb-filter-only", "functions", "0", "1", "-1", "9223372036854775807",
                    "-9223372036854775808", "?", "failover", "\"",
                ]).prop_map(|s| s.as_bytes().to_vec()),
                prop::collection::vec(any::<u8>(), 0..50),
            ], 0..5)),
            0..30,
        ),
    ) {
        let mut world = World::new(1, Settings { diskless_sync_delay_s: 1, ..settings() });
        world.write(0, 0, "x");
        let node = &mut world.nodes[0];
        let peer = Address::Unix(String::new());
        for (n, (what, args)) in commands.iter().enumerate() {
            let conn = ConnId::accepted(n as u32 % 3, 1);
            let id = node.repl.ids().current();
            let mut slices: Vec<&[u8]> = alloc::vec![b"PSYNC"];
            if *what == 3 {
                slices.push(id.as_str().as_bytes());
            }
            slices.extend(args.iter().map(|arg| &arg[..]));
            if *what == 0 {
                let _ = node.repl.replconf(world.now, &mut node.journal, conn, &slices);
            } else if slices.len() >= 3 {
                let request = SyncRequest { conn, args: &slices, ..request(&peer, &[]) };
                let _ = node.repl.sync(world.now, &mut node.journal, &request);
            }
            world.now.mono_us += SECOND / 3;
            node.repl.tick(world.now, &mut node.journal);
            while let Some(action) = node.repl.poll_action(world.now, &mut node.journal) {
                if let Action::WantSnapshot { .. } = action {
                    node.repl.snapshot_began(world.now, &mut node.journal);
                    node.repl.snapshot_ended(world.now, &mut node.journal, true);
                }
            }
            prop_assert!(node.repl.needed_from(&node.journal) <= node.journal.end());
        }
    }
}

/// The primary may let us in a moment later: that link would stay without our port and capabilities.
#[test]
fn a_replica_whose_options_are_refused_begins_again() {
    for (refused, code) in [(0, "NOAUTH"), (1, "NOPERM"), (2, "BUSY")] {
        let mut server = Server::replica();
        let mut replies = ["+OK\r\n"; 3].map(String::from);
        replies[refused] = format!("-{code} no\r\n");
        server.receive(format!("+PONG\r\n{}", replies.concat()).as_bytes());
        assert!(server.logged(&format!("Error reply to REPLCONF from master: '-{code}")));
        assert!(
            !server.sent.windows(4).any(|word| word == b"SYNC"),
            "{code}"
        );
    }
}
