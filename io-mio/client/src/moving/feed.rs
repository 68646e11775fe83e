//! Reads the replication stream of each of the source's primaries in a thread, and collects what has changed.
//!
//! The streams are read at their own pace, so they do not pile up at the source while keys are copied. The tool announces no port, so
//! nobody can promote it; and it acknowledges the offset 0, so it never counts for WAIT.

use super::formats::{Formats, Head, Reach};
use super::side::{Node, Side, failure};
use super::{Failure, Outcome, Words, large, quoted};
use crate::cli::failure::Failure as TransferFailure;
use crate::cli::interrupt::{CHECK_PERIOD, Interrupt};
use crate::cli::modes::snapshot::Transfer;
use crate::connection::Error;
use crate::resp::Value;
use crate::target::Target;
use std::collections::{BTreeMap, HashSet};
use std::io::ErrorKind;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

/// With so many bytes of changes, the streams are not read until those are taken.
const MOST_BYTES: usize = 64 << 20;

/// About what a word takes besides its bytes.
const WORD_BYTES: usize = 48;

/// Valkey sends a replica only what the version that it announces can read.
const VALKEY_VERSION: &str = "9.2.0";

/// What has happened at the source since it was last asked.
#[derive(Default)]
pub(super) struct Changes {
    /// By database.
    pub keys: BTreeMap<u32, HashSet<Vec<u8>>>,
    /// In their order. Their keys are not among the `keys` for their sake.
    pub writes: Vec<Write>,
    pub has_functions: bool,
    pub has_blessings: bool,
    bytes: usize,
}

/// A command on a large value, which may be repeated at the target.
pub(super) struct Write {
    pub key: (u32, Vec<u8>),
    pub words: Words,
    /// The node in whose stream it was, and where it ended there.
    pub node: usize,
    pub end: u64,
}

#[derive(Default)]
struct Shared {
    changes: Changes,
    /// The keys whose writes are kept.
    large: HashSet<(u32, Vec<u8>)>,
    /// For each node, up to where its stream is in the changes; `None` before it has begun.
    offsets: Vec<Option<u64>>,
    failure: Option<Failure>,
    is_over: bool,
}

/// See the module. The threads end when this is dropped.
pub(super) struct Feed(Arc<Mutex<Shared>>);

impl Feed {
    /// Returns when all streams have begun: no later change is missed.
    pub(super) fn start(source: &Side, formats: Formats, interrupt: &Interrupt) -> Outcome<Feed> {
        let feed = Feed(Arc::default());
        lock(&feed.0).offsets = vec![None; source.nodes.len()];
        for (node, login) in source.primaries().enumerate() {
            let shared = Arc::clone(&feed.0);
            thread::spawn(move || {
                let stream = Stream {
                    shared: &shared,
                    formats,
                    node,
                    db: 0,
                };
                if let Err(failure) = stream.follow(&login) {
                    lock(&shared).failure.get_or_insert(failure);
                }
            });
        }
        while feed.shared()?.offsets.contains(&None) {
            thread::sleep(Duration::from_millis(5));
            interrupt.check().map_err(|_| Failure::Interrupted)?;
        }
        Ok(feed)
    }

    /// The changes so far, and whether they are all up to these offsets.
    pub(super) fn take(&self, offsets: &[u64]) -> Outcome<(Changes, bool)> {
        let mut shared = self.shared()?;
        let mut pairs = shared.offsets.iter().zip(offsets);
        let are_all = pairs.all(|(read, wanted)| *read >= Some(*wanted));
        Ok((std::mem::take(&mut shared.changes), are_all))
    }

    /// Whether the changes should be taken soon.
    pub(super) fn is_filling(&self) -> Outcome<bool> {
        Ok(self.shared()?.changes.bytes > MOST_BYTES / 8)
    }

    /// How far all streams together have been read.
    pub(super) fn position(&self) -> u64 {
        lock(&self.0).offsets.iter().flatten().sum()
    }

    /// From now on, keeps the writes to this key, or does not.
    pub(super) fn keep_writes(&self, key: &(u32, Vec<u8>), keeps: bool) {
        let large = &mut lock(&self.0).large;
        match keeps {
            true => large.insert(key.clone()),
            false => large.remove(key),
        };
    }

    fn shared(&self) -> Outcome<MutexGuard<'_, Shared>> {
        let mut shared = lock(&self.0);
        shared.failure.take().map_or(Ok(shared), Err)
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        lock(&self.0).is_over = true;
    }
}

impl Changes {
    pub(super) fn add(&mut self, (db, key): (u32, Vec<u8>)) {
        let bytes = key.len() + WORD_BYTES;
        if self.keys.entry(db).or_default().insert(key) {
            self.bytes += bytes;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes == 0 && !self.has_functions
    }
}

/// One node's stream.
struct Stream<'a> {
    shared: &'a Mutex<Shared>,
    formats: Formats,
    node: usize,
    db: u32,
}

impl Stream<'_> {
    fn follow(mut self, login: &Target) -> Outcome {
        let mut node = Node::open(login)?;
        // (Redis 6.2 sends all keys, which are skipped.)
        let is_wanted = || !lock(self.shared).is_over;
        let option = ["rdb-filter-only", ""];
        let never = Interrupt::default();
        let (start, head) = synchronise(&mut node, option, self.formats, &never, |_| is_wanted())?;
        self.db = head.stream_db;
        lock(self.shared).offsets[self.node] = Some(start);
        let (connection, mut acknowledged) = (&mut node.connection, None::<Instant>);
        let before = connection.decoded_bytes();
        loop {
            // The first that comes after the snapshot starts the stream. Without further ones the link is closed.
            if acknowledged.is_none_or(|at| at.elapsed() >= CHECK_PERIOD) {
                connection.send(&["REPLCONF", "ACK", "0", "incomplete", "1"]);
                (connection.flush()).map_err(|error| failure(&login.address, error))?;
                acknowledged = Some(Instant::now());
            }
            let shared = lock(self.shared);
            if shared.is_over {
                return Ok(());
            }
            let is_full = shared.changes.bytes > MOST_BYTES;
            drop(shared);
            if is_full {
                thread::sleep(Duration::from_millis(1));
                continue;
            }
            match connection.receive() {
                Ok(command) => self.note(&command, start + connection.decoded_bytes() - before)?,
                Err(Error::Io(error)) if error.kind() == ErrorKind::TimedOut => {}
                Err(error) => {
                    let address = &login.address;
                    return Err(format!("The stream of {address} has ended: {error}").into());
                }
            }
        }
    }

    fn note(&mut self, command: &Value, end: u64) -> Outcome {
        let items = command.items().unwrap_or_default();
        let words = Vec::from_iter(items.iter().filter_map(Value::bytes));
        let name = words.first().copied().unwrap_or_default();
        if name.eq_ignore_ascii_case(b"select") {
            let db = items.get(1).and_then(|db| db.integer()?.try_into().ok());
            self.db = db.ok_or_else(|| Failure::Fatal("The stream is damaged".into()))?;
        }
        let reach = (self.formats.reach)(self.db, &words);
        let shared = &mut *lock(self.shared);
        let changes = &mut shared.changes;
        changes.has_blessings |= name.eq_ignore_ascii_case(b"bless");
        match reach {
            Reach::Keys(mut keys) => match &keys[..] {
                [key] if shared.large.contains(key) && large::is_repeatable(name) => {
                    changes.bytes += words.iter().map(|it| it.len() + WORD_BYTES).sum::<usize>();
                    changes.writes.push(Write {
                        key: keys.remove(0),
                        words: words.into_iter().map(Vec::from).collect(),
                        node: self.node,
                        end,
                    });
                }
                _ => keys.into_iter().for_each(|key| changes.add(key)),
            },
            Reach::Functions => changes.has_functions = true,
            Reach::Anything => {
                return Err(format!("The source has executed {}", quoted(name)).into());
            }
            Reach::Unknown => {
                return Err(Failure::Fatal(format!(
                    "The source has executed {}, which Reprise does not have",
                    quoted(name)
                )));
            }
        }
        shared.offsets[self.node] = Some(end);
        Ok(())
    }
}

/// Asks for a snapshot, with this option of REPLCONF if the server has it. Returns its offset and its head. It is received for
/// as long as `goes_on`, which is told whether the head is complete.
pub(super) fn synchronise(
    node: &mut Node,
    [option, value]: [&str; 2],
    formats: Formats,
    interrupt: &Interrupt,
    goes_on: impl Fn(bool) -> bool,
) -> Outcome<(u64, Head)> {
    let databases = node
        .setting("databases")?
        .max(node.setting("cluster-databases")?);
    node.query(&["REPLCONF", "capa", "eof", "capa", "incomplete"])?;
    node.attempt(&["REPLCONF", "version", VALKEY_VERSION])?.ok();
    node.attempt(&["REPLCONF", option, value])?.ok();
    let address = &node.address;
    let broken = |error: TransferFailure| match error {
        TransferFailure::Interrupted => Failure::Interrupted,
        error => format!("{address}: {}", error.message().unwrap_or_default()).into(),
    };
    let request = Transfer::request(&mut node.connection, &["PSYNC", "?", "-1"], interrupt);
    let mut transfer = request.map_err(broken)?;
    let line = String::from_utf8_lossy(&transfer.line().map_err(broken)?).into_owned();
    let offset =
        (line.strip_prefix("+FULLRESYNC ")).and_then(|it| it.split(' ').nth(1)?.parse().ok());
    let refused = || failure(address, Error::Server(line.trim_start_matches('-').into()));
    let offset = offset.ok_or_else(refused)?;
    let extent = transfer.begin().map_err(broken)?.ok_or_else(refused)?;
    let mut read = (formats.read_head)(databases.clamp(1, u32::MAX.into()) as u32);
    let mut head = None;
    let copied = transfer.copy(&extent, |bytes| {
        if head.is_none() {
            head = read(bytes).transpose();
        }
        match &head {
            Some(Err(_)) => Err(TransferFailure::Reported),
            _ if goes_on(head.is_some()) => Ok(()),
            _ => Err(TransferFailure::Reported),
        }
    });
    match copied {
        Ok(_) | Err(TransferFailure::Reported) => {}
        Err(error) => return Err(broken(error)),
    }
    let head = head.unwrap_or_else(|| Err("it ends too early".into()));
    let unusable = |why| Failure::Fatal(format!("The snapshot of {address} cannot be used: {why}"));
    Ok((offset, head.map_err(unusable)?))
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().expect("no thread panics")
}
