//! A toy server with the engine's interface: the workload's commands, an append-only file, and replies that wait for
//! it. It tests the simulator: without a bug it must cause no violation, and each of its bugs must be found.

use crate::model::{ExpiryState, Keyspace, Window, keys_of};
use crate::probe::Standing;
use crate::resp::{self, Reply};
use bytes::Bytes;
use reprise_engine::{ConnId, DiskReply, DiskRequest, Effect, FileId, Input, Now, OpId, OpenMode};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// Optional bugs of the toy server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToyBug {
    /// Replies do not wait for the log to be synced.
    AcknowledgesBeforeSync,
    /// The directory of the log is not synced after the log was created.
    ForgetsSyncDir,
    /// Times to live are logged as durations, which start again after a restart.
    RelativeExpiry,
    /// Commands of others may run between those of a transaction.
    SplitsTransactions,
    /// A failed sync is ignored.
    TrustsFailedSync,
    /// INCR sometimes does nothing under load.
    DropsAnIncrement,
}

const LOG: &str = "toy.aof";
const FILE: FileId = FileId(1);

/// A toy server. It is driven like the engine.
#[derive(Debug)]
pub struct Toy {
    bug: Option<ToyBug>,
    space: Keyspace,
    conns: BTreeMap<ConnId, Session>,
    effects: VecDeque<Effect>,
    next_op: u64,
    loading: bool,
    loaded: Vec<u8>,
    /// Length of the log in memory, and how much of it is written and synced.
    journalled: u64,
    synced: u64,
    pending: Vec<u8>,
    /// For each sync in flight: the length of the log that it makes durable.
    syncs: VecDeque<(OpId, u64)>,
    last_requests: VecDeque<(OpId, AwaitedDiskReply)>,
    executed: u64,
}

#[derive(Debug, PartialEq)]
enum AwaitedDiskReply {
    OpenRead,
    Read,
    Other,
    Sync,
}

#[derive(Debug, Default)]
struct Session {
    input: Vec<u8>,
    queued: Option<Vec<Vec<Vec<u8>>>>,
    /// A key, and its value at `WATCH`; `None` once it has had another.
    watched: Option<(Vec<u8>, Option<Reply>)>,
    /// Replies, each with the log length that must be durable before it is sent.
    out: VecDeque<(u64, Vec<u8>)>,
    ready: Vec<u8>,
    /// `ready` has grown since the last `outputs`.
    fresh: bool,
}

impl Toy {
    /// Starts and begins to load the log.
    pub fn new(bug: Option<ToyBug>) -> Toy {
        let mut toy = Toy {
            bug,
            space: Keyspace::default(),
            conns: BTreeMap::new(),
            effects: VecDeque::new(),
            next_op: 0,
            loading: true,
            loaded: Vec::new(),
            journalled: 0,
            synced: 0,
            pending: Vec::new(),
            syncs: VecDeque::new(),
            last_requests: VecDeque::new(),
            executed: 0,
        };
        toy.disk(
            DiskRequest::Open {
                file: FILE,
                path: LOG.into(),
                mode: OpenMode::Read,
            },
            AwaitedDiskReply::OpenRead,
        );
        toy
    }

    /// See [`Standing`].
    pub(crate) fn standing(&self) -> Standing {
        Standing {
            loading: self.loading,
            offset: self.journalled,
            ..Standing::default()
        }
    }

    /// Handles an input.
    pub fn handle(&mut self, now: Now, input: Input) {
        match input {
            Input::Accepted { conn, .. } => {
                self.conns.insert(conn, Session::default());
            }
            Input::Closed { conn, .. } => {
                self.conns.remove(&conn);
            }
            Input::Disk { op, result } => {
                let Some((expected, step)) = self.last_requests.pop_front() else {
                    return;
                };
                assert_eq!(expected, op, "disk answers come in order");
                match (step, result) {
                    (AwaitedDiskReply::OpenRead, Ok(_)) => {
                        self.disk(
                            DiskRequest::Read {
                                file: FILE,
                                offset: 0,
                                len: u32::MAX,
                            },
                            AwaitedDiskReply::Read,
                        );
                    }
                    (AwaitedDiskReply::OpenRead, Err(_)) => self.loaded(now),
                    (AwaitedDiskReply::Read, Ok(DiskReply::Data(bytes))) => {
                        self.loaded = bytes;
                        self.loaded(now);
                    }
                    (AwaitedDiskReply::Sync, result) => {
                        let Some((_, upto)) = self.syncs.pop_front() else {
                            return;
                        };
                        if result.is_ok() || self.bug == Some(ToyBug::TrustsFailedSync) {
                            self.synced = upto;
                            self.release();
                        } else {
                            self.fail();
                        }
                    }
                    (_, Err(_)) => self.fail(),
                    _ => {}
                }
            }
            Input::Shutdown { .. } => self.effects.push_back(Effect::Exit { code: 0 }),
            Input::Certificate { .. }
            | Input::Connected { .. }
            | Input::Reconfigured { .. }
            | Input::Reload { .. }
            | Input::Threads(_)
            | Input::Tick
            | Input::Memory(_)
            | Input::Program { .. }
            | Input::Took { .. }
            | Input::Report(_)
            | Input::Answer { .. }
            | Input::BeginCheckpoint
            | Input::AbortCheckpoint => {}
        }
    }

    /// Bytes from connections.
    pub fn receive(&mut self, now: Now, reads: &[(ConnId, &[u8])]) {
        for (conn, bytes) in reads {
            let Some(mut session) = self.conns.remove(conn) else {
                continue;
            };
            session.input.extend_from_slice(bytes);
            loop {
                match resp::parse_request(&session.input) {
                    Ok(Some((argv, len))) => {
                        session.input.drain(..len);
                        self.request(now, &mut session, argv);
                    }
                    Ok(None) => {
                        self.conns.insert(*conn, session);
                        break;
                    }
                    Err(_) => {
                        self.effects.push_back(Effect::Close { conn: *conn });
                        break;
                    }
                }
            }
        }
        if !self.pending.is_empty() {
            let data = vec![Bytes::from(std::mem::take(&mut self.pending))];
            self.disk(
                DiskRequest::Write { file: FILE, data },
                AwaitedDiskReply::Other,
            );
            let op = self.disk(DiskRequest::Sync { file: FILE }, AwaitedDiskReply::Sync);
            self.syncs.push_back((op, self.journalled));
        }
        self.release();
    }

    /// The next effect.
    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// Connections with new output.
    pub(crate) fn outputs(&mut self) -> Vec<ConnId> {
        let fresh = self
            .conns
            .iter_mut()
            .filter_map(|(conn, session)| std::mem::take(&mut session.fresh).then_some(*conn));
        fresh.collect()
    }

    /// The output of a connection that may be sent.
    pub(crate) fn output(&self, conn: ConnId) -> &[u8] {
        self.conns.get(&conn).map_or(&[], |session| &session.ready)
    }

    /// `n` bytes were sent.
    pub fn sent(&mut self, conn: ConnId, n: usize) {
        if let Some(session) = self.conns.get_mut(&conn) {
            session.ready.drain(..n);
        }
    }

    /// Exits for a disk error. The log has a hole now, so a later sync that is answered in this turn makes nothing safe.
    fn fail(&mut self) {
        self.syncs.clear();
        self.effects.push_back(Effect::Exit { code: 1 });
    }

    fn disk(&mut self, request: DiskRequest, step: AwaitedDiskReply) -> OpId {
        self.next_op += 1;
        let op = OpId(self.next_op);
        self.last_requests.push_back((op, step));
        self.effects.push_back(Effect::Disk { op, request });
        op
    }

    fn loaded(&mut self, now: Now) {
        let bytes = std::mem::take(&mut self.loaded);
        let mut at = 0;
        // Each record is an array of commands that are applied together, and their checksum. The log ends before an
        // incomplete one, even if the next write has filled it up.
        while let Ok(Some((Reply::Array(mut commands), len))) = resp::parse(&bytes[at..])
            && commands.pop().is_some_and(|sum| sum == checksum(&commands))
        {
            for command in commands {
                let Reply::Array(words) = command else {
                    continue;
                };
                let argv: Vec<Vec<u8>> = words
                    .into_iter()
                    .map(|word| match word {
                        Reply::Bulk(word) => word,
                        _ => Vec::new(),
                    })
                    .collect();
                self.apply_logged(&argv, Window::at(now.unix_us));
            }
            at += len;
        }
        self.loading = false;
        if !bytes.is_empty() {
            self.disk(
                DiskRequest::Truncate {
                    path: LOG.into(),
                    len: at as u64,
                },
                AwaitedDiskReply::Other,
            );
        }
        self.disk(
            DiskRequest::Open {
                file: FILE,
                path: LOG.into(),
                mode: OpenMode::Append,
            },
            AwaitedDiskReply::Other,
        );
        if self.bug != Some(ToyBug::ForgetsSyncDir) {
            self.disk(
                DiskRequest::SyncDir { path: ".".into() },
                AwaitedDiskReply::Other,
            );
        }
        // What was loaded may be in the page cache only: replies wait for it as for a write.
        self.journalled = at as u64;
        let op = self.disk(DiskRequest::Sync { file: FILE }, AwaitedDiskReply::Sync);
        self.syncs.push_back((op, self.journalled));
    }

    fn request(&mut self, now: Now, session: &mut Session, argv: Vec<Vec<u8>>) {
        let Some(name) = argv.first().map(|name| name.to_ascii_uppercase()) else {
            return;
        };
        let reply = match (name.as_slice(), &mut session.queued) {
            (b"MULTI", None) => {
                session.queued = Some(Vec::new());
                Reply::ok()
            }
            (b"EXEC", Some(_)) => self.exec(now, session),
            (_, Some(queue)) => {
                queue.push(argv);
                Reply::Simple(b"QUEUED".to_vec())
            }
            (b"WATCH", None) if argv.len() == 2 && !self.loading => {
                let seen = self
                    .run(now, vec![vec![b"GET".to_vec(), argv[1].clone()]])
                    .pop();
                session.watched = Some((argv[1].clone(), seen));
                Reply::ok()
            }
            (b"HELLO" | b"EXEC", None) => Reply::Error(b"ERR not here".to_vec()),
            _ if self.loading => Reply::Error(b"LOADING the toy is waking up".to_vec()),
            _ => self.run(now, vec![argv]).pop().unwrap_or(Reply::Nil),
        };
        let gate = if self.bug == Some(ToyBug::AcknowledgesBeforeSync) {
            0
        } else {
            self.journalled
        };
        let mut bytes = Vec::new();
        resp::encode_reply(&mut bytes, &reply);
        session.out.push_back((gate, bytes));
    }

    fn exec(&mut self, now: Now, session: &mut Session) -> Reply {
        let queue = session.queued.take().unwrap_or_default();
        let watched = session.watched.take();
        if self.loading {
            return Reply::Error(b"EXECABORT loading".to_vec());
        }
        if let Some((key, seen)) = watched {
            let now_seen = self.run(now, vec![vec![b"GET".to_vec(), key]]).pop();
            if now_seen != seen {
                return Reply::Nil;
            }
        }
        if self.bug == Some(ToyBug::SplitsTransactions) {
            let parts = queue.into_iter().map(|argv| self.run(now, vec![argv]));
            return Reply::Array(parts.flatten().collect());
        }
        Reply::Array(self.run(now, queue))
    }

    fn run(&mut self, now: Now, commands: Vec<Vec<Vec<u8>>>) -> Vec<Reply> {
        let mut replies = Vec::new();
        let mut effects = Vec::new();
        let time = Window::at(now.unix_us);
        for argv in &commands {
            self.executed += 1;
            let dropped =
                self.bug == Some(ToyBug::DropsAnIncrement) && self.executed.is_multiple_of(8);
            if dropped && argv[0] == b"INCR" {
                replies.push(self.space.clone().execute(argv, time, None));
                continue;
            }
            for key in keys_of(argv) {
                if self.space.expiry_state(key, time) != ExpiryState::Alive {
                    self.space.expire(key);
                    effects.push(words(&[b"DEL", key]));
                }
            }
            let before = self.space.clone();
            let reply = self.space.execute(argv, time, None);
            if self.space != before {
                effects.extend(self.effect(argv, &reply));
                self.notice_changes(time);
            }
            replies.push(reply);
        }
        if !effects.is_empty() {
            let start = self.pending.len();
            effects.push(checksum(&effects));
            resp::encode_reply(&mut self.pending, &Reply::Array(effects));
            self.journalled += (self.pending.len() - start) as u64;
        }
        replies
    }

    /// A watched key that has changed fails its transaction, also if it changes back.
    fn notice_changes(&mut self, time: Window) {
        for (key, seen) in self.conns.values_mut().filter_map(|s| s.watched.as_mut()) {
            let get = [b"GET".to_vec(), key.clone()];
            seen.take_if(|seen| *seen != self.space.clone().execute(&get, time, None));
        }
    }

    /// The commands to log: absolute deadlines, and the results of random choices.
    fn effect(&self, argv: &[Vec<u8>], reply: &Reply) -> Vec<Reply> {
        let deadline = self
            .space
            .iter()
            .find(|(key, ..)| *key == argv[1].as_slice())
            .and_then(|(.., at)| at);
        let own: Vec<&[u8]> = argv.iter().map(Vec::as_slice).collect();
        match (argv[0].as_slice(), reply, deadline) {
            (b"SPOP", Reply::Bulk(member), _) => vec![words(&[b"SREM", &argv[1], member])],
            (b"PEXPIRE" | b"SET", _, Some(at)) if self.bug != Some(ToyBug::RelativeExpiry) => {
                let value = if argv[0] == b"SET" {
                    vec![words(&own[..3])]
                } else {
                    Vec::new()
                };
                let moment = words(&[b"TOYEXPIRY", &argv[1], at.latest.to_string().as_bytes()]);
                value.into_iter().chain([moment]).collect()
            }
            _ => vec![words(&own)],
        }
    }

    fn apply_logged(&mut self, argv: &[Vec<u8>], time: Window) {
        if argv[0] == b"TOYEXPIRY" {
            let at = std::str::from_utf8(&argv[2])
                .ok()
                .and_then(|text| text.parse().ok());
            self.space
                .set_deadline(&argv[1], Window::at(at.unwrap_or(0)));
        } else {
            self.space.execute(argv, time, None);
        }
    }

    fn release(&mut self) {
        let synced = self.synced;
        let loading = self.loading;
        for session in self.conns.values_mut() {
            while session
                .out
                .front()
                .is_some_and(|&(gate, _)| gate <= synced || loading)
            {
                let Some((_, bytes)) = session.out.pop_front() else {
                    break;
                };
                session.ready.extend(bytes);
                session.fresh = true;
            }
        }
    }
}

fn checksum(commands: &[Reply]) -> Reply {
    let mut bytes = Vec::new();
    for command in commands {
        resp::encode_reply(&mut bytes, command);
    }
    Reply::Int(i64::from(xxhash_rust::xxh3::xxh3_64(&bytes) as u32))
}

fn words(words: &[&[u8]]) -> Reply {
    Reply::Array(words.iter().map(|word| Reply::bulk(*word)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Now = Now {
        mono_us: 0,
        unix_us: 0,
    };

    fn record(key: &[u8]) -> Vec<u8> {
        let mut toy = Toy::new(None);
        let set = vec![b"SET".to_vec(), key.to_vec(), b"value".to_vec()];
        toy.run(NOW, vec![set]);
        toy.pending
    }

    /// The number of keys after loading this log, and the length to which it is cut.
    fn load(log: Vec<u8>) -> (usize, Option<u64>) {
        let mut toy = Toy::new(None);
        toy.loaded = log;
        toy.loaded(NOW);
        let cut = toy.effects.iter().find_map(|effect| match effect {
            Effect::Disk {
                request: DiskRequest::Truncate { len, .. },
                ..
            } => Some(*len),
            _ => None,
        });
        (toy.space.iter().count(), cut)
    }

    #[test]
    fn a_watched_key_that_is_set_and_deleted_again_fails_the_transaction() {
        let argv = |line: &str| Vec::from_iter(line.split(' ').map(Vec::from));
        for (key, reply) in [("k", Reply::Nil), ("other", Reply::Array(Vec::new()))] {
            let (mut toy, conn) = (Toy::new(None), ConnId::accepted(0, 0));
            toy.loaded(NOW);
            let mut session = Session::default();
            toy.request(NOW, &mut session, argv("WATCH k"));
            toy.conns.insert(conn, session);
            let lines = [format!("SET {key} 1"), format!("DEL {key}")];
            toy.run(NOW, lines.map(|line| argv(&line)).into());
            let mut session = toy.conns.remove(&conn).expect("it is connected");
            assert_eq!(toy.exec(NOW, &mut session), reply);
        }
    }

    #[test]
    fn the_log_ends_before_a_short_write_whatever_follows_it() {
        let [a, b, c] = [b"a", b"b", b"c"].map(|key| record(key));
        for len in 1..b.len() {
            let log = [&a[..], &b[..len], &c].concat();
            assert_eq!(load(log), (1, Some(a.len() as u64)), "{len}");
            assert_eq!(load(b[..len].to_vec()), (0, Some(0)), "{len}");
        }
    }
}
