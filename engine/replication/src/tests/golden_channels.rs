//! Recorded full synchronisations over two connections: between two Redis 8.0.6 (`repl-rdb-channel`) and two Valkey
//! 9.1.2 (`dual-channel-replication-enabled`). We replace each side in turn.
//!
//! Lines of a recording: `R` and `M` bytes of the replica and the primary on the link, `r` and `m` on the connection for
//! the snapshot, `W db key value` a client's write on the primary, before it was replicated.

use super::golden::unescape;
use super::world::{SECOND, decode};
use crate::{Action, ReplconfReply, Replication, Settings, SyncReply, SyncRequest};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use bytes::Bytes;
use core::net::SocketAddr;
use memchr::memmem;
use reprise_base::journal::Journal;
use reprise_base::{Address, ConnId, Now};

type Command = Vec<Vec<u8>>;

struct Recording {
    /// The kind of each line, and its bytes.
    lines: Vec<(u8, Vec<u8>)>,
    settings: Settings,
    id: Vec<u8>,
    mark: Vec<u8>,
    /// The primary's bytes on the connection for the snapshot.
    snapshot: Vec<u8>,
}

fn recordings() -> [Recording; 2] {
    let [redis, valkey] = [
        include_str!("golden/rdb_channel.txt"),
        include_str!("golden/dual_channel.txt"),
    ];
    let settings = |port, redis: bool| Settings {
        diskless_sync_delay_s: 0,
        listening_port: port,
        ping_period_s: 3600,
        rdb_channel: redis,
        dual_channel: !redis,
        ..Settings::default()
    };
    [
        (redis, settings(27372, true)),
        (valkey, settings(27382, false)),
    ]
    .map(|(text, settings)| {
        let line = |line: &str| (line.as_bytes()[0], unescape(&line[2..]));
        let lines: Vec<_> = text.lines().map(line).collect();
        let snapshot: Vec<u8> = (lines.iter().filter(|line| line.0 == b'm'))
            .flat_map(|line| line.1.clone())
            .collect();
        let after = |head: &[u8]| {
            let at = memmem::find(&snapshot, head).unwrap() + head.len();
            snapshot[at..at + 40].to_vec()
        };
        Recording {
            id: after(if settings.rdb_channel {
                b"+FULLRESYNC "
            } else {
                b"$ENDOFF:0 "
            }),
            mark: after(b"$EOF:"),
            lines,
            settings,
            snapshot,
        }
    })
}

/// Takes the complete commands from what was sent. Ignores versions and the formats of hashes, which differ.
fn commands(sent: &mut Vec<u8>) -> Vec<Command> {
    let mut commands = Vec::new();
    while let Some((mut args, len)) = decode(sent) {
        sent.drain(..len);
        let named = |args: &Command| {
            let skipped = [&b"version"[..], b"all-hash-times"];
            args.iter()
                .position(|arg| skipped.contains(&arg.as_slice()))
        };
        while let Some(at) = named(&args) {
            let from = if args[at] == b"version" { at } else { at - 1 };
            args.drain(from..from + 2);
        }
        if args.len() > 1 || args.first().is_some_and(|name| name != b"REPLCONF") {
            commands.push(args);
        }
    }
    commands
}

/// The replica's side: what it has sent on both connections, and what it has executed.
struct Replica {
    repl: Replication,
    journal: Journal,
    now: Now,
    /// On the link, and on the connection for the snapshot.
    sent: [Vec<u8>; 2],
    stream: Vec<u8>,
    payload: Vec<u8>,
    executed: Vec<Command>,
    opened: u64,
}

impl Replica {
    fn drain(&mut self) {
        while let Some(action) = self.repl.poll_action(self.now, &mut self.journal) {
            match action {
                Action::Connect { .. } | Action::ConnectForSnapshot { .. } => {
                    self.opened += 1;
                    let conn = ConnId::outgoing(self.opened);
                    self.repl.connecting(conn);
                    self.repl.connected(self.now, &mut self.journal, conn);
                }
                Action::Send { conn, bytes } => {
                    let snapshot = conn == ConnId::outgoing(2);
                    self.sent[usize::from(snapshot)].extend_from_slice(&bytes);
                }
                Action::Payload(bytes) => self.payload.extend_from_slice(&bytes),
                Action::PayloadEnd { .. } => {
                    self.repl.loaded(self.now, &mut self.journal, Some(0));
                }
                Action::Stream(bytes) => {
                    self.stream.extend_from_slice(&bytes);
                    while let Some((args, len)) = decode(&self.stream) {
                        self.stream.drain(..len);
                        self.executed.push(args);
                        self.repl
                            .applied(self.now, &mut self.journal, len as u64, 0);
                    }
                }
                Action::Close { conn } => assert_eq!(conn, ConnId::outgoing(2)),
                Action::Log { .. } | Action::PayloadBegin { .. } | Action::StreamBegin { .. } => {}
                other => panic!("{other:?}"),
            }
        }
    }

    fn tick(&mut self) {
        self.now.mono_us += SECOND;
        self.repl.tick(self.now, &mut self.journal);
        self.drain();
    }
}

fn replay_as_replica(recording: &Recording, piece: usize) {
    let now = Now {
        mono_us: SECOND,
        unix_us: 0,
    };
    let mut replica = Replica {
        repl: Replication::new(recording.settings.clone(), [1; 32], now),
        journal: Journal::new(0),
        now,
        sent: Default::default(),
        stream: Vec::new(),
        payload: Vec::new(),
        executed: Vec::new(),
        opened: 0,
    };
    replica.repl.start_following(now, "127.0.0.1", 1);
    replica.tick();
    // Commands that were sent and not answered yet.
    let mut unanswered = [0; 2];
    for (kind, bytes) in &recording.lines {
        let which = usize::from(kind.is_ascii_lowercase());
        match kind {
            b'M' | b'm' => {
                let ok = bytes.starts_with(b"+OK");
                let bytes = if ok {
                    b"+OK\r\n".repeat(unanswered[which])
                } else {
                    bytes.clone()
                };
                for piece in bytes.chunks(piece) {
                    let conn = ConnId::outgoing(which as u64 + 1);
                    let (now, journal) = (replica.now, &mut replica.journal);
                    replica.repl.receive(now, journal, conn, piece);
                    replica.drain();
                }
            }
            b'R' | b'r' => {
                let expected = commands(&mut bytes.clone());
                let mut raw = replica.sent[which].clone();
                unanswered[which] = 0;
                while let Some((_, len)) = decode(&raw) {
                    raw.drain(..len);
                    unanswered[which] += 1;
                }
                if expected[0].get(1).is_some_and(|word| word == b"ACK") {
                    replica.tick();
                    let said = commands(&mut replica.sent[which]);
                    assert!(said.contains(expected.last().unwrap()), "{said:?}");
                    continue;
                }
                assert_eq!(commands(&mut replica.sent[which]), expected);
            }
            _ => {}
        }
    }
    assert!(replica.repl.link_up());
    let id = replica.repl.ids().current();
    assert!(id.matches(&recording.id));
    let names: Vec<_> = (replica.executed.iter())
        .map(|args| args[1].clone())
        .collect();
    assert_eq!(names, [&b"0"[..], b"meanwhile", b"after"]);
    assert!(memmem::find(&replica.payload, b"before").is_some());
    assert!(memmem::find(&replica.payload, &recording.mark).is_none());
}

#[test]
fn replica_side_matches_recorded_servers() {
    for recording in recordings() {
        for piece in [1, 3, 50, usize::MAX] {
            replay_as_replica(&recording, piece);
        }
    }
}

fn replay_as_primary(recording: &Recording, piece: usize) {
    let now = Now::default();
    let mut journal = Journal::new(0);
    let mut repl = Replication::new(recording.settings.clone(), [2; 32], now);
    // Each connection: the client's ID, what it has sent and not been executed, and what it was sent.
    let clients = if recording.settings.rdb_channel {
        [8, 9]
    } else {
        [7, 8]
    };
    let mut received = [Vec::new(), Vec::new()];
    let mut said = [Vec::new(), Vec::new()];
    let conns = [ConnId::accepted(0, 1), ConnId::accepted(1, 1)];
    let peer = Address::Ip(SocketAddr::from(([127, 0, 0, 1], 1)));
    let drain = |repl: &mut Replication, journal: &mut Journal, said: &mut [Vec<u8>; 2]| {
        while let Some(action) = repl.poll_action(now, journal) {
            match action {
                Action::Send { conn, bytes } => {
                    said[usize::from(conn == conns[1])].extend_from_slice(&bytes);
                }
                Action::WantSnapshot { diskless, .. } => {
                    assert!(diskless);
                    repl.snapshot_began(now, journal);
                }
                Action::Log { .. } => {}
                other => panic!("{other:?}"),
            }
        }
    };
    for (kind, bytes) in &recording.lines {
        let which = usize::from(kind.is_ascii_lowercase());
        match kind {
            b'R' | b'r' => {
                let mut bytes = bytes.clone();
                while let Some(at) = memmem::find(&bytes, &recording.id) {
                    bytes[at..at + 40].copy_from_slice(repl.ids().current().as_str().as_bytes());
                }
                for piece in bytes.chunks(piece) {
                    received[which].extend_from_slice(piece);
                    while let Some((args, len)) = decode(&received[which]) {
                        received[which].drain(..len);
                        let args: Vec<&[u8]> = args.iter().map(|arg| &arg[..]).collect();
                        match args[0] {
                            b"PING" => said[which].extend_from_slice(b"+PONG\r\n"),
                            b"REPLCONF" => {
                                let reply = repl.replconf(now, &mut journal, conns[which], &args);
                                if reply == ReplconfReply::Ok {
                                    said[which].extend_from_slice(b"+OK\r\n");
                                }
                            }
                            _ => {
                                let request = SyncRequest {
                                    conn: conns[which],
                                    client: clients[which],
                                    peer: &peer,
                                    args: &args,
                                    output_pending: false,
                                    client_info: "",
                                };
                                match repl.sync(now, &mut journal, &request) {
                                    SyncReply::Taken => {}
                                    SyncReply::Status(text) => said[which]
                                        .extend_from_slice(format!("+{text}\r\n").as_bytes()),
                                    other => panic!("{other:?}"),
                                }
                            }
                        }
                        drain(&mut repl, &mut journal, &mut said);
                    }
                }
            }
            b'm' if bytes.starts_with(b"$EOF:") => {
                let head = memmem::find(bytes, b"\r\n").unwrap() + 2;
                let rdb = &bytes[head..bytes.len() - 40];
                for chunk in rdb.chunks(29) {
                    repl.snapshot_chunk(now, &mut journal, &Bytes::copy_from_slice(chunk));
                }
                repl.snapshot_ended(now, &mut journal, true);
                drain(&mut repl, &mut journal, &mut said);
                repl.closed(now, &mut journal, conns[1], "");
                drain(&mut repl, &mut journal, &mut said);
            }
            b'W' => {
                let text = String::from_utf8(bytes.clone()).unwrap();
                let words: Vec<&str> = text.split(' ').collect();
                journal.select(0);
                journal.append_command(&[b"set", words[1].as_bytes(), words[2].as_bytes()]);
                drain(&mut repl, &mut journal, &mut said);
            }
            _ => {}
        }
    }
    let id = repl.ids().current();
    let expected: Vec<u8> = (recording.lines.iter())
        .filter(|line| line.0 == b'M')
        .flat_map(|line| line.1.clone())
        .collect();
    let mark = memmem::find(&said[1], b"$EOF:").unwrap() + 5;
    let mark = said[1][mark..mark + 40].to_vec();
    let known = vec![
        (id.as_str().as_bytes().to_vec(), recording.id.clone()),
        (mark, recording.mark.clone()),
    ];
    for said in &mut said {
        for (ours, theirs) in &known {
            while let Some(at) = memmem::find(said, ours) {
                said[at..at + 40].copy_from_slice(theirs);
            }
        }
    }
    let shown = |bytes: &[u8]| format!("{}", bytes.escape_ascii());
    assert_eq!(shown(&said[0]), shown(&expected));
    assert_eq!(shown(&said[1]), shown(&recording.snapshot));
    assert_eq!(repl.acked_replicas(89), 1);
}

#[test]
fn primary_side_matches_recorded_servers() {
    for recording in recordings() {
        for piece in [1, 3, usize::MAX] {
            replay_as_primary(&recording, piece);
        }
    }
}
