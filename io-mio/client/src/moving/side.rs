//! The source or the target: its primaries, and pipelines of commands to them.

use super::{Failure, Outcome};
use crate::cli::interrupt::Interrupt;
use crate::cluster::link::info_field;
use crate::cluster::view::View;
use crate::connection::{Connection, Error};
use crate::resp::Value;
use crate::target::{Address, Target};
use crate::topology::Topology;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

/// Enough for DUMP or RESTORE of the largest value.
const REPLY_TIMEOUT: Duration = Duration::from_secs(120);

/// How long an election or a move of slots is waited for, and how often it is looked at.
const SETTLING: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_millis(200);

/// The codes of errors that a change of primaries or slots explains.
const PASSING: [&str; 11] = [
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "IOERR",
    "LOADING",
    "MASTERDOWN",
    "MOVED",
    "NOMASTERLINK",
    "NOREPLICAS",
    "READONLY",
    "TRYAGAIN",
];

/// A connection to one server, which executes commands itself or refuses them.
pub(super) struct Node {
    pub address: Address,
    pub connection: Connection,
    /// The latest reply to INFO, and how far the server's clock was ahead of ours then.
    info: String,
    ahead_ms: i64,
}

/// See the module.
pub(super) struct Side {
    /// `source` or `target`.
    pub name: &'static str,
    pub topology: Topology,
    /// The primary of each shard.
    pub nodes: Vec<Node>,
    login: Target,
    db: u32,
    /// The nodes from which replies are due, in the order of the commands.
    awaited: Vec<usize>,
}

/// All that must stay the same during a round, for each primary.
#[derive(PartialEq, Eq)]
pub(super) struct State(Vec<String>);

/// A walk through all keys of a side. It may miss those that come meanwhile.
pub(super) struct Scan {
    /// The databases and nodes that are left, the current one last.
    places: Vec<(u32, usize)>,
    cursor: String,
}

impl Scan {
    pub(super) fn of(side: &Side) -> Scan {
        let nodes = side.nodes.iter().enumerate();
        let places =
            nodes.flat_map(|(index, node)| node.databases().map(move |(db, _)| (db, index)));
        Scan {
            places: places.collect(),
            cursor: "0".into(),
        }
    }

    /// Some more keys and their database, which stays selected. `options` are those of SCAN.
    pub(super) fn next(
        &mut self,
        side: &mut Side,
        options: &[&str],
    ) -> Outcome<Option<(u32, Vec<Vec<u8>>)>> {
        let Some(&(db, node)) = self.places.last() else {
            return Ok(None);
        };
        side.select(db)?;
        let words = [&["SCAN", &self.cursor, "COUNT", "1000"], options].concat();
        let (cursor, keys) = side.nodes[node].scan(&words)?;
        if cursor.is_none() {
            self.places.pop();
        }
        self.cursor = cursor.unwrap_or_else(|| "0".into());
        Ok(Some((db, keys)))
    }
}

impl Node {
    /// With the connection as the server makes it: a group or a cluster shares the changes of users that come on it.
    pub(super) fn open_forwarding(login: &Target) -> Outcome<Node> {
        let open = || {
            let mut connection = Connection::open(login)?;
            connection.socket().set_read_timeout(Some(REPLY_TIMEOUT))?;
            connection.socket().set_write_timeout(Some(REPLY_TIMEOUT))?;
            connection.begin_session(login)?;
            Ok(connection)
        };
        Ok(Node {
            connection: open().map_err(|error| failure(&login.address, error))?,
            address: login.address.clone(),
            info: String::new(),
            ahead_ms: 0,
        })
    }

    pub(super) fn open(login: &Target) -> Outcome<Node> {
        let mut node = Node::open_forwarding(login)?;
        // Reading all keys must not make them look used. A server or a user may lack these commands.
        for words in [["CLIENT", "FORWARD", "OFF"], ["CLIENT", "NO-TOUCH", "ON"]] {
            node.attempt(&words)?.ok();
        }
        node.attempt(&["CLIENT", "SETNAME", "reprise-move"])?.ok();
        Ok(node)
    }

    /// The reply, which must be no error.
    pub(super) fn query(&mut self, words: &[impl AsRef<[u8]>]) -> Outcome<Value> {
        (self.connection.query(words)).map_err(|error| failure(&self.address, error))
    }

    /// The reply, or the text of an error that will not pass.
    pub(super) fn attempt(&mut self, words: &[impl AsRef<[u8]>]) -> Outcome<Result<Value, String>> {
        self.connection.send(words);
        self.receive()
    }

    fn receive(&mut self) -> Outcome<Result<Value, String>> {
        match self.connection.result() {
            Ok(reply) => Ok(Ok(reply)),
            Err(Error::Server(reply)) if !is_passing(&reply) => Ok(Err(reply)),
            Err(error) => Err(failure(&self.address, error)),
        }
    }

    /// The strings in the reply.
    pub(super) fn list(&mut self, words: &[impl AsRef<[u8]>]) -> Outcome<Vec<Vec<u8>>> {
        Ok(strings(&self.query(words)?))
    }

    /// One step of SCAN, or of a command like it: the next cursor, unless that was the last step, and the keys.
    pub(super) fn scan(&mut self, words: &[&str]) -> Outcome<(Option<String>, Vec<Vec<u8>>)> {
        match self.query(words)?.items() {
            Some([cursor, keys]) => Ok((cursor.text().filter(|it| it != "0"), strings(keys))),
            _ => Err(odd_reply(words[0])),
        }
    }

    /// The directives that match a pattern.
    pub(super) fn config(&mut self, pattern: &str) -> Outcome<BTreeMap<String, String>> {
        let words = self.list(&["CONFIG", "GET", pattern])?;
        let text = |word: &[u8]| String::from_utf8_lossy(word).into_owned();
        let pairs = words.as_chunks::<2>().0.iter();
        Ok(pairs
            .map(|[name, value]| (text(name), text(value)))
            .collect())
    }

    /// A directive that is a number; 0 if the server does not have it.
    pub(super) fn setting(&mut self, name: &str) -> Outcome<u64> {
        let value = self.config(name)?.remove(name);
        Ok(value.and_then(|it| it.parse().ok()).unwrap_or(0))
    }

    pub(super) fn read_info(&mut self) -> Outcome {
        self.info = self.query(&["INFO"])?.text().unwrap_or_default();
        let time_us = self.field("server_time_usec").parse::<i64>();
        self.ahead_ms = time_us.map_or(0, |us| us / 1000 - unix_ms());
        Ok(())
    }

    /// A field of INFO; empty if there is none.
    pub(super) fn field(&self, name: &str) -> &str {
        info_field(&self.info, name).unwrap_or_default()
    }

    /// See [`Node::field`].
    pub(super) fn number(&self, name: &str) -> u64 {
        self.field(name).parse().unwrap_or(0)
    }

    /// The version of Redis that it is, or is like.
    pub(super) fn version(&self) -> Vec<u32> {
        let parts = self.field("redis_version").split('.');
        parts.map_while(|part| part.parse().ok()).collect()
    }

    /// The databases that had keys at the last INFO, and their numbers of keys.
    pub(super) fn databases(&self) -> impl Iterator<Item = (u32, u64)> {
        self.info.lines().filter_map(|line| {
            let (db, rest) = line.strip_prefix("db")?.split_once(":keys=")?;
            Some((db.parse().ok()?, rest.split(',').next()?.parse().ok()?))
        })
    }

    /// Makes changes of directives outlast a restart, or says why they do not.
    pub(super) fn save_config(&mut self) -> Outcome<Result<(), String>> {
        Ok(self.attempt(&["CONFIG", "REWRITE"])?.map(drop))
    }

    fn view(&mut self) -> Outcome<View> {
        let text = self.query(&["CLUSTER", "NODES"])?.text();
        (text.and_then(|it| View::parse(&it))).ok_or_else(|| odd_reply("CLUSTER NODES"))
    }
}

impl Side {
    pub(super) fn find(name: &'static str, login: Target) -> Outcome<Side> {
        let mut entry = Node::open(&login)?;
        entry.read_info()?;
        let topology = match entry.field("cluster_enabled") {
            "1" => Topology::of_cluster(&login.address, &entry.view()?),
            _ => Topology::of_replication(&login.address, |address| -> Outcome<String> {
                let mut node = Node::open(&login.at(address.clone()))?;
                node.read_info().map(|()| node.info)
            })?,
        };
        let primaries = topology
            .shards
            .iter()
            .map(|it| login.at(it.primary.clone()));
        let mut side = Side {
            nodes: primaries
                .map(|it| Node::open(&it))
                .collect::<Outcome<_>>()?,
            awaited: Vec::new(),
            db: 0,
            name,
            topology,
            login,
        };
        if side.nodes.is_empty() {
            return Err(format!("The {name} has no primary").into());
        }
        side.state()?;
        Ok(side)
    }

    /// Waits until it has its primaries again, by asking any server that it had.
    pub(super) fn find_again(&mut self, interrupt: &Interrupt) -> Outcome {
        let known = Vec::from_iter(self.primaries().chain(self.replicas()));
        let (start, mut entries) = (Instant::now(), known.into_iter().cycle());
        loop {
            interrupt.sleep(RETRY);
            interrupt.check().map_err(|_| Failure::Interrupted)?;
            match Side::find(self.name, entries.next().expect("it had a primary")) {
                Err(Failure::Disturbed(_)) if start.elapsed() < SETTLING => {}
                found => return found.map(|side| *self = side),
            }
        }
    }

    /// How to log in to each primary.
    pub(super) fn primaries(&self) -> impl Iterator<Item = Target> {
        (self.topology.shards.iter()).map(|shard| self.login.at(shard.primary.clone()))
    }

    /// How to log in to each replica.
    pub(super) fn replicas(&self) -> impl Iterator<Item = Target> {
        let addresses = self.topology.shards.iter().flat_map(|shard| &shard.others);
        addresses.map(|address| self.login.at(address.clone()))
    }

    pub(super) fn is_group(&self) -> bool {
        !self.topology.is_cluster() && !self.nodes[0].field("group_state").is_empty()
    }

    /// Reads INFO anew. Fails if a primary is none any more, or if slots have moved or are moving.
    pub(super) fn state(&mut self) -> Outcome<State> {
        let mut all = Vec::new();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.read_info()?;
            if node.field("role") != "master" || node.field("loading") == "1" {
                return Err(format!("{} does not serve as a primary", node.address).into());
            }
            let ids = ["run_id", "master_replid"].map(|name| node.field(name));
            let mut state = ids.join(" ");
            if self.topology.is_cluster() {
                let own = node.view()?.myself;
                let is_known = |slot| self.topology.owner_of_slot(slot) == Some(index);
                if !(own.migrating.is_empty() && own.importing.is_empty())
                    || !own.slots().all(is_known)
                {
                    return Err(format!("Slots are moving at {}", node.address).into());
                }
                state += &format!(" {} {:?}", own.epoch, own.ranges);
            }
            all.push(state);
        }
        Ok(State(all))
    }

    /// The sum of a field of INFO.
    pub(super) fn total(&self, name: &str) -> u64 {
        self.nodes.iter().map(|node| node.number(name)).sum()
    }

    /// See [`Node::databases`].
    pub(super) fn databases(&self) -> BTreeSet<u32> {
        let all = self.nodes.iter().flat_map(Node::databases);
        all.map(|(db, _)| db).collect()
    }

    pub(super) fn keys(&self) -> u64 {
        let all = self.nodes.iter().flat_map(Node::databases);
        all.map(|(_, keys)| keys).sum()
    }

    /// The Unix time by the clock that is furthest ahead.
    pub(super) fn now_ms(&self) -> i64 {
        unix_ms() + self.nodes.iter().map(|it| it.ahead_ms).max().unwrap_or(0)
    }

    /// Not in a pipeline: if it fails, no command may go to another database.
    pub(super) fn select(&mut self, db: u32) -> Outcome {
        if self.db != db {
            for node in &mut self.nodes {
                node.attempt(&["SELECT", &db.to_string()])?.map_err(|why| {
                    Failure::Fatal(format!("The {} has no database {db}: {why}", self.name))
                })?;
            }
            self.db = db;
        }
        Ok(())
    }

    /// The index of the node that has a key.
    pub(super) fn owner(&self, key: &[u8]) -> usize {
        match self.nodes.len() {
            1 => 0,
            _ => self.topology.owner(key).unwrap_or(0),
        }
    }

    /// Queues a command for the node that has a key.
    pub(super) fn send(&mut self, key: &[u8], words: &[impl AsRef<[u8]>]) {
        let owner = self.owner(key);
        self.nodes[owner].connection.send(words);
        self.awaited.push(owner);
    }

    /// Queues a command for each node.
    pub(super) fn send_to_all(&mut self, words: &[impl AsRef<[u8]>]) {
        (self.nodes.iter_mut()).for_each(|node| node.connection.send(words));
        self.awaited.extend(0..self.nodes.len());
    }

    /// Sends what is queued, so that the servers work while the caller does something else.
    pub(super) fn flush(&mut self) -> Outcome {
        for node in &mut self.nodes {
            (node.connection.flush()).map_err(|error| failure(&node.address, error))?;
        }
        Ok(())
    }

    /// The replies to all queued commands, none of which may be an error.
    pub(super) fn replies(&mut self) -> Outcome<Vec<Value>> {
        let name = self.name;
        let refused = |why| Failure::Fatal(format!("The {name} replies: {why}"));
        let replies = self.attempts()?.into_iter();
        replies.map(|reply| reply.map_err(refused)).collect()
    }

    /// The replies to all queued commands, as by [`Node::attempt`].
    pub(super) fn attempts(&mut self) -> Outcome<Vec<Result<Value, String>>> {
        self.flush()?;
        let awaited = std::mem::take(&mut self.awaited).into_iter();
        awaited.map(|index| self.nodes[index].receive()).collect()
    }

    /// Where the replication stream of each node ends. As a transaction, this waits for others that are under way.
    pub(super) fn offsets(&mut self) -> Outcome<Vec<u64>> {
        for command in ["MULTI", "DBSIZE", "ROLE", "EXEC"] {
            self.send_to_all(&[command]);
        }
        let replies = self.replies()?;
        let offset = |exec: &Value| offset_in(exec.items().and_then(<[_]>::last));
        replies[3 * self.nodes.len()..].iter().map(offset).collect()
    }
}

/// The offset in a primary's reply to ROLE.
pub(super) fn offset_in(role: Option<&Value>) -> Outcome<u64> {
    match role.and_then(Value::items) {
        Some([_, Value::Integer(offset), _]) => Ok(offset.unsigned_abs()),
        _ => Err(String::from("A primary of the source has become a replica").into()),
    }
}

/// The strings among the elements of a reply.
pub(super) fn strings(reply: &Value) -> Vec<Vec<u8>> {
    let items = reply.items().unwrap_or_default().iter();
    items.filter_map(|it| Some(it.bytes()?.to_vec())).collect()
}

pub(super) fn odd_reply(command: &str) -> Failure {
    Failure::Fatal(format!("Unexpected reply to {command}"))
}

pub(super) fn failure(address: &Address, error: Error) -> Failure {
    let text = format!("{address}: {error}");
    match error {
        Error::Connect { reason, .. } => format!("Cannot connect to {address}: {reason}").into(),
        Error::Closed | Error::Io(_) => text.into(),
        Error::Server(reply) if is_passing(&reply) => text.into(),
        Error::Server(_) | Error::Session { .. } | Error::Protocol(_) => Failure::Fatal(text),
    }
}

fn is_passing(error: &str) -> bool {
    PASSING.contains(&error.split(' ').next().unwrap_or_default())
}

fn unix_ms() -> i64 {
    let since = SystemTime::UNIX_EPOCH.elapsed();
    since.map_or(0, |since| since.as_millis() as i64)
}
