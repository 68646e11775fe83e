//! Helpers for tests of commands: an engine with one client, commands and replies as text, and recorded replies of
//! Redis (see `golden/record.py`).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;

use crate::config::{Config, ProtectedAction};
use crate::executor::server_state::Conditions;
use crate::face::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, FileId, Input,
    Listener, Now, OpenMode,
};
use crate::resp::write_command;
use crate::{Engine, resp};

/// The time at which [`run`] runs its commands.
pub(crate) const NOW: Now = Now {
    mono_us: 1_000_000_000,
    unix_us: 1_700_000_000_000_000,
};

/// The connection that [`run`] uses.
pub(crate) fn conn() -> ConnId {
    ConnId::accepted(0, 0)
}

/// An engine with the default configuration and one client.
pub(crate) fn engine() -> Engine {
    engine_with(Config::default())
}

/// An engine with this configuration and one client.
pub(crate) fn engine_with(config: Config) -> Engine {
    let mut engine = Engine::new(config, [7; 32], NOW);
    let ip = || Address::Ip(([127, 0, 0, 1], 6379).into());
    engine.handle(
        NOW,
        Input::Accepted {
            conn: conn(),
            listener: Listener::Tcp,
            peer: ip(),
            local: ip(),
        },
    );
    settle(&mut engine);
    engine
}

/// Answers the engine's disk requests until there are no more. The disk is empty at first, and its files are lost
/// afterwards.
pub(crate) fn settle(engine: &mut Engine) {
    let mut files: BTreeMap<String, Vec<u8>> = BTreeMap::new();
    let mut open: BTreeMap<FileId, String> = BTreeMap::new();
    loop {
        let Some(effect) = engine.poll_effect() else {
            // Loading a large file continues without disk requests.
            if engine.state.is(Conditions::LOADING) && engine.deadline() == Some(0) {
                engine.handle(NOW, Input::Tick);
                continue;
            }
            return;
        };
        if let Effect::Reconfigured { .. } = effect {
            engine.handle(NOW, Input::Reconfigured { refused: None });
        }
        let Effect::Disk { op, request } = effect else {
            continue;
        };
        let missing = DiskError {
            kind: DiskErrorKind::NotFound,
            written: 0,
            message: "No such file or directory".into(),
        };
        let result = match request {
            DiskRequest::Open {
                mode: OpenMode::Read,
                path,
                ..
            } if !files.contains_key(&path) => Err(missing),
            DiskRequest::Open { file, path, mode } => {
                let content = files.entry(path.clone()).or_default();
                if mode == OpenMode::Create {
                    content.clear();
                }
                let len = content.len() as u64;
                open.insert(file, path);
                Ok(DiskReply::Opened { len })
            }
            DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
            DiskRequest::Read { file, offset, len } => {
                let rest = &files[&open[&file]][offset as usize..];
                Ok(DiskReply::Data(rest[..rest.len().min(len as usize)].into()))
            }
            DiskRequest::Write { file, data } => {
                // (Appends to a file opened during an earlier call are ignored.)
                if let Some(content) = open.get(&file).and_then(|path| files.get_mut(path)) {
                    data.iter()
                        .for_each(|piece| content.extend_from_slice(piece));
                }
                Ok(DiskReply::Done)
            }
            DiskRequest::Rename { from, to } => {
                let content = files.remove(&from).unwrap_or_default();
                files.insert(to, content);
                Ok(DiskReply::Done)
            }
            _ => Ok(DiskReply::Done),
        };
        engine.handle(NOW, Input::Disk { op, result });
    }
}

/// Executes a command, with arguments quoted as in `redis-cli`, and returns the reply: RESP with line ends replaced by
/// spaces, and quotes, backslashes and unprintable bytes escaped.
pub(crate) fn run(engine: &mut Engine, command: &str) -> String {
    run_at(engine, NOW, command)
}

/// Like [`run`], at another time.
pub(crate) fn run_at(engine: &mut Engine, now: Now, command: &str) -> String {
    run_and_journal(engine, now, command).0
}

/// Like [`run_at`]; also returns the commands that were journalled.
pub(crate) fn run_and_journal(
    engine: &mut Engine,
    now: Now,
    command: &str,
) -> (String, Vec<String>) {
    let words = resp::split_words(command.as_bytes()).unwrap();
    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    let mut request = Vec::new();
    write_command(&mut request, &words);
    // The journal is only written if it has a reader, such as a replica.
    engine.state.keyspace.effects.wanted = true;
    let from = engine.state.keyspace.journal.end();
    let reads = [(conn(), &request[..])];
    let mut turn = engine.receive(&reads);
    while turn.step(now) {}
    drop(turn);
    while crate::features::long_commands::steps::can_step(&engine.state) {
        let mut turn = engine.receive(&[]);
        while turn.step(now) {}
    }
    // Read before the engine notices that there is no reader, and drops it.
    let effects = journalled(engine, from);
    settle(engine);
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(conn()).flatten().copied().collect();
    engine.sent(conn(), reply.len());
    (shown(&reply), effects)
}

/// The time `ms` milliseconds after [`NOW`].
pub(crate) fn after_ms(ms: u64) -> Now {
    Now {
        mono_us: NOW.mono_us + ms * 1000,
        unix_us: NOW.unix_us + ms * 1000,
    }
}

/// Connects another client.
pub(crate) fn join(engine: &mut Engine, n: u32) -> ConnId {
    let conn = ConnId::accepted(n, 0);
    let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
    engine.handle(
        NOW,
        Input::Accepted {
            conn,
            listener: Listener::Tcp,
            peer: ip(50_000 + n as u16),
            local: ip(6379),
        },
    );
    conn
}

/// Sends a command and returns the immediate reply. Disk requests are dropped.
pub(crate) fn send(engine: &mut Engine, conn: ConnId, now: Now, command: &str) -> String {
    let words = resp::split_words(command.as_bytes()).unwrap();
    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    let mut request = Vec::new();
    write_command(&mut request, &words);
    let reads = [(conn, &request[..])];
    let mut turn = engine.receive(&reads);
    while turn.step(now) {}
    drop(turn);
    collect(engine, conn)
}

/// Lets time pass until `now`; returns what the client receives.
pub(crate) fn wait(engine: &mut Engine, conn: ConnId, now: Now) -> String {
    engine.handle(now, Input::Tick);
    let mut turn = engine.receive(&[]);
    while turn.step(now) {}
    drop(turn);
    collect(engine, conn)
}

/// Sends raw bytes; returns the immediate reply.
pub(crate) fn send_raw(engine: &mut Engine, conn: ConnId, bytes: &[u8]) -> String {
    let reads = [(conn, bytes)];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
    drop(turn);
    collect(engine, conn)
}

/// Returns the replies received so far.
pub(crate) fn collect(engine: &mut Engine, conn: ConnId) -> String {
    while engine.poll_effect().is_some() {}
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(conn).flatten().copied().collect();
    engine.sent(conn, reply.len());
    shown(&reply)
}

/// Bytes as text, in the format of [`run`].
pub(crate) fn shown(bytes: &[u8]) -> String {
    let text = format!("{}", bytes.escape_ascii());
    text.replace("\\r\\n", " ").trim().into()
}

/// The commands in the journal from this offset on.
pub(crate) fn journalled(engine: &mut Engine, from: u64) -> Vec<String> {
    let journal = &mut engine.state.keyspace.journal;
    journal.seal();
    let bytes: Vec<u8> = journal
        .read(from, u64::MAX)
        .flat_map(|b| b.to_vec())
        .collect();
    let limits = resp::Limits {
        bulk: u64::MAX,
        unauthenticated: false,
    };
    let (mut rest, mut commands) = (&bytes[..], Vec::new());
    while !rest.is_empty() {
        let (mut partial, mut args) = (resp::Partial::default(), Vec::new());
        let decoded = resp::decode(rest, &mut partial, &mut args, &limits);
        let Ok(resp::Decoded::Command { len, .. }) = decoded else {
            panic!("the journal holds commands only");
        };
        let words: Vec<String> = args.iter().map(|a| shown(a.of(rest))).collect();
        commands.push(words.join(" "));
        rest = &rest[len..];
    }
    commands
}

/// The commands that a command journals, without a leading SELECT.
pub(crate) fn effects_of(engine: &mut Engine, command: &str) -> Vec<String> {
    let mut commands = run_and_journal(engine, NOW, command).1;
    commands.retain(|c| !c.starts_with("SELECT "));
    commands
}

/// Switches the connection to RESP2 or RESP3.
pub(crate) fn protocol(engine: &mut Engine, version: u32) {
    let session = engine.state.sessions.clients.get_mut(conn()).unwrap();
    session.out.resp3 = version == 3;
}

/// Selects a database.
pub(crate) fn select(engine: &mut Engine, db: usize) {
    engine.state.sessions.clients.get_mut(conn()).unwrap().db = db;
}

/// Replaces Unix times in milliseconds by `T`, since they differ from run to run.
pub(crate) fn without_times(text: &str) -> String {
    let mut out = String::new();
    let runs = text
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
    for part in runs {
        let part = core::str::from_utf8(part).unwrap();
        out += if part.len() == 13 && part.starts_with('1') {
            "T"
        } else {
            part
        };
    }
    out
}

/// Executes the commands of a recorded file, and compares replies and journalled commands with those of Redis. The
/// format is described in `golden/record.py`.
pub(crate) fn compare(recorded: &str) {
    let mut engine = engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    });
    let mut now = NOW;
    let (mut expected, mut actual) = (String::new(), String::new());
    for line in recorded.lines().filter(|line| !line.is_empty()) {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        if matches!(kind, "<" | "!") {
            writeln!(expected, "{line}").unwrap();
            continue;
        }
        assert!(
            expected == actual,
            "Redis:\n{expected}\nhere:\n{actual}\nthen came {line}"
        );
        for text in [&mut expected, &mut actual] {
            text.clear();
            writeln!(text, "{line}").unwrap();
        }
        match kind {
            "@" => {
                let (what, n) = rest.split_once(' ').unwrap_or((rest, "0"));
                let n: u32 = n.parse().unwrap();
                match what {
                    "advance" => now.unix_us += u64::from(n) * 1000,
                    "protocol" => protocol(&mut engine, n),
                    "select" => select(&mut engine, n as usize),
                    "flush" => drop(run_at(&mut engine, now, "FLUSHALL")),
                    _ => panic!("{line}"),
                }
            }
            ">" | "~" => {
                let (reply, effects) = run_and_journal(&mut engine, now, rest);
                let mut reply = without_times(&reply);
                if kind == "~" {
                    let mut parts: Vec<&str> = reply.split_whitespace().collect();
                    parts.sort_unstable();
                    reply = parts.join(" ");
                }
                writeln!(actual, "< {reply}").unwrap();
                for command in effects {
                    writeln!(actual, "! {}", without_times(&command)).unwrap();
                }
            }
            _ => assert!(kind.starts_with('#'), "{line}"),
        }
    }
    assert!(
        expected == actual,
        "Redis:\n{expected}\nhere:\n{actual}\nat the end"
    );
    engine.invariants();
}
