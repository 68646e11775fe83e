//! The server or the cluster that is measured, and all that is asked of it outside of the tests.

use super::error::Error;
use super::nodes::{self, Node, Persistence};
use super::options::{Options, SETUP_TIMEOUT};
use super::output::warn;
use crate::connection::{self, Connection, Stream};
use crate::resp::{self, Value};
use crate::target::{Address, Target};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Shared by all threads.
pub(crate) struct Server {
    /// How the server was named.
    pub target: Target,
    /// What the connections of a test begin with.
    pub greeting: Greeting,
    is_cluster: bool,
    /// Never empty.
    nodes: Mutex<Vec<Arc<Node>>>,
    /// Counts how often the nodes were fetched again, so that clients notice it without the lock.
    version: AtomicU64,
}

/// AUTH, CLIENT TRACKING, SELECT and HELLO, as far as they are needed. They are bytes, so that a connection of `-k 0`
/// can send its request behind them without waiting.
#[derive(Default)]
pub(crate) struct Greeting {
    /// The commands, encoded.
    pub bytes: Vec<u8>,
    /// The commands, word by word.
    pub commands: Vec<Vec<Vec<u8>>>,
}

impl Server {
    /// Asks the server for its configuration and, in a cluster, for the other primaries.
    pub(crate) fn discover(mut target: Target, options: &Options) -> Result<Server, Error> {
        let is_cluster = options.session.cluster;
        if is_cluster && std::mem::take(&mut target.db) != 0 {
            warn("The number of the database is ignored in a cluster.");
        }
        let mut nodes = match is_cluster {
            true => first_primaries(&target)?,
            false => vec![Node::single(target.address.clone())],
        };
        for node in &mut nodes {
            node.persistence = persistence(&target, &node.address)?;
            match node.persistence {
                None if is_cluster => warn(format!("Could not fetch node CONFIG {}", node.address)),
                None => warn("Could not fetch server CONFIG"),
                Some(_) => {}
            }
        }
        Ok(Server {
            greeting: Greeting::new(&target, options.session.enable_tracking),
            target,
            is_cluster,
            nodes: Mutex::new(nodes.into_iter().map(Arc::new).collect()),
            version: AtomicU64::new(0),
        })
    }

    /// Whether `--cluster` was given.
    pub(crate) fn is_cluster(&self) -> bool {
        self.is_cluster
    }

    /// The nodes that get requests.
    pub(crate) fn nodes(&self) -> Vec<Arc<Node>> {
        self.lock().clone()
    }

    /// Changes when [`Server::node_for`] may have another answer.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Relaxed)
    }

    /// The node of the client with this number, and the version that says so.
    pub(crate) fn node_for(&self, client: usize) -> (Arc<Node>, u64) {
        let nodes = self.lock();
        (Arc::clone(&nodes[client % nodes.len()]), self.version())
    }

    /// Fetches the slots from a node that has said MOVED, unless that was done since the version `outdated`.
    pub(crate) fn refresh(&self, from: &Address, outdated: u64) -> Result<(), Error> {
        let mut nodes = self.lock();
        if self.version() != outdated {
            return Ok(());
        }
        let mut fresh = primaries(&self.target, from)?;
        fresh.retain(|node| !node.tags.is_empty());
        if fresh.is_empty() {
            return Err(Error::TooFewNodes(0));
        }
        // In the old order, most clients keep their connections.
        let position = |node: &Node| nodes.iter().position(|old| old.id == node.id);
        fresh.sort_by_cached_key(|node| position(node).unwrap_or(usize::MAX));
        for node in &mut fresh {
            node.persistence = position(node).and_then(|at| nodes[at].persistence.clone());
        }
        if !fresh.iter().eq(nodes.iter().map(Arc::as_ref)) {
            warn("Cluster slots configuration changed, fetching new one...");
        }
        *nodes = fresh.into_iter().map(Arc::new).collect();
        self.version.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// A connection that is ready for the requests of a test.
    pub(crate) fn connect(&self, address: &Address) -> Result<Stream, Error> {
        let mut connection = open(&self.target.at(address.clone()))?;
        for command in &self.greeting.commands {
            connection.send(command);
        }
        for _ in &self.greeting.commands {
            connection.result()?;
        }
        Ok(connection.into_stream())
    }

    /// A connection for questions.
    pub(crate) fn log_in(&self, address: &Address) -> Result<Connection, Error> {
        log_in(&self.target, address)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Arc<Node>>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Greeting {
    fn new(target: &Target, tracking: bool) -> Greeting {
        let mut greeting = Greeting::default();
        match (&target.user, &target.password) {
            (Some(user), Some(password)) => greeting.add(&[b"AUTH", user, password]),
            (None, Some(password)) => greeting.add(&[b"AUTH", password]),
            (_, None) => {}
        }
        if tracking {
            greeting.add(&[b"CLIENT", b"TRACKING", b"on"]);
        }
        if target.db != 0 {
            greeting.add(&[b"SELECT", target.db.to_string().as_bytes()]);
        }
        if target.resp3 {
            greeting.add(&[b"HELLO", b"3"]);
        }
        greeting
    }

    /// Appends a command.
    pub(crate) fn add(&mut self, command: &[&[u8]]) {
        resp::encode(&mut self.bytes, command);
        let words = command.iter().map(|word| word.to_vec());
        self.commands.push(words.collect());
    }
}

fn open(target: &Target) -> Result<Connection, Error> {
    let connection = Connection::open(target)?;
    let limited = connection.socket().set_read_timeout(Some(SETUP_TIMEOUT));
    limited.map_err(Error::System)?;
    Ok(connection)
}

/// A connection for questions, which needs only the password.
fn log_in(target: &Target, address: &Address) -> Result<Connection, Error> {
    let target = Target {
        db: 0,
        resp3: false,
        ..target.at(address.clone())
    };
    let mut connection = open(&target)?;
    match connection.begin_session(&target) {
        Ok(()) => Ok(connection),
        Err(connection::Error::Session { reply, .. }) => Err(Error::Denied(target.address, reply)),
        Err(other) => Err(other.into()),
    }
}

fn persistence(target: &Target, address: &Address) -> Result<Option<Persistence>, Error> {
    use connection::Error::{Closed, Io, Server};
    let mut connection = log_in(target, address)?;
    connection.send(&["CONFIG", "GET", "save"]);
    connection.send(&["CONFIG", "GET", "appendonly"]);
    let mut value = |name| match connection.result() {
        Ok(reply) => Ok(reply.field(name).and_then(Value::text)),
        Err(Server(reply)) if reply.starts_with("NOAUTH") => {
            Err(Error::Denied(address.clone(), reply))
        }
        // Hosted services refuse CONFIG, and some proxies close the connection.
        Err(Server(_) | Closed) => Ok(None),
        Err(Io(error)) if error.kind() == ErrorKind::ConnectionReset => Ok(None),
        Err(other) => Err(other.into()),
    };
    let Some(save) = value("save")? else {
        return Ok(None);
    };
    Ok(value("appendonly")?.map(|appendonly| Persistence { save, appendonly }))
}

fn first_primaries(target: &Target) -> Result<Vec<Node>, Error> {
    let mut nodes = primaries(target, &target.address)?;
    for Node { address, .. } in nodes.extract_if(.., |node| node.tags.is_empty()) {
        warn(format!("Master node {address} has no slots, skipping..."));
    }
    match nodes.len() {
        count @ ..2 => Err(Error::TooFewNodes(count)),
        _ => Ok(nodes),
    }
}

fn primaries(target: &Target, address: &Address) -> Result<Vec<Node>, Error> {
    let failed = |reply| Error::NoCluster(address.clone(), reply);
    let reply = match log_in(target, address)?.query(&["CLUSTER", "NODES"]) {
        Err(connection::Error::Server(reply)) => return Err(failed(reply)),
        other => other?,
    };
    let nodes = (reply.text()).and_then(|text| nodes::primaries(&text, address));
    nodes.ok_or_else(|| failed("Invalid CLUSTER NODES reply".into()))
}
