//! The servers that have the data, and the connections to them.

use super::{Failure, Outcome};
use crate::cluster::console;
use crate::cluster::view::View;
use crate::connection::{Connection, Error};
use crate::resp::Value;
use crate::target::{Address, Target};
use crate::topology::Topology;
use std::collections::HashMap;
use std::collections::hash_map::Entry::{Occupied, Vacant};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// For connecting, and for what a working server answers at once.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How long a primary is looked for, and how often.
const ELECTION: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(200);

/// How often it is said that a server is still at work.
const PATIENCE: Duration = Duration::from_secs(5);

pub(crate) struct Servers {
    /// The server that the user has named.
    pub target: Target,
    /// The `others` of a shard may have recorded its data, too. A primary without slots may have had some.
    pub topology: Topology,
    /// With the database that each has selected.
    connections: HashMap<Address, (Connection, u64)>,
}

impl Servers {
    /// `extra` are further servers to ask, as `host:port`.
    pub(crate) fn find(target: Target, extra: &[String]) -> Outcome<Servers> {
        let parse = |text: &String| {
            Address::parse(text)
                .ok_or_else(|| Failure::Usage(format!("--ask {text}: expected HOST:PORT")))
        };
        let extra = extra.iter().map(parse).collect::<Outcome<Vec<_>>>()?;
        let entry = target.address.clone();
        let mut servers = Servers {
            target: Target {
                db: 0,
                connect_timeout: Some(TIMEOUT),
                ..target
            },
            topology: Topology::default(),
            connections: HashMap::new(),
        };
        servers.topology = match servers
            .text(&entry, &["CLUSTER", "NODES"])?
            .and_then(|it| View::parse(&it))
        {
            Some(view) => Topology::of_cluster(&entry, &view),
            None => servers.find_primary(&entry)?,
        };
        if servers.topology.shards.is_empty() {
            return Err(Failure::Other(format!(
                "The cluster of {entry} has no slots"
            )));
        }
        for shard in &mut servers.topology.shards {
            let is_new = |it: &&Address| **it != shard.primary && !shard.others.contains(it);
            shard
                .others
                .extend(Vec::from_iter(extra.iter().filter(is_new).cloned()));
        }
        Ok(servers)
    }

    /// Waits for a primary, since one may just be elected.
    fn find_primary(&mut self, entry: &Address) -> Outcome<Topology> {
        let start = Instant::now();
        loop {
            let found = Topology::of_replication(entry, |address| {
                let info = self.text(address, &["INFO", "server", "replication"]);
                info.map(Option::unwrap_or_default)
            });
            if found.is_ok() || start.elapsed() > ELECTION {
                return found;
            }
            thread::sleep(PAUSE);
        }
    }

    /// By the clock of the server that was named, on which "10 minutes ago" is to be right.
    pub(crate) fn now_us(&mut self) -> u64 {
        let time = self.query(&self.target.address.clone(), &["TIME"]).ok();
        let of_server = time.and_then(|time| match time.items()? {
            [seconds, micros] => seconds
                .integer()?
                .checked_mul(1_000_000)?
                .checked_add(micros.integer()?),
            _ => None,
        });
        let own = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        of_server.map_or(own.as_micros() as u64, i64::unsigned_abs)
    }

    /// `None` if the server or the user does not have the command.
    fn text(&mut self, address: &Address, words: &[&str]) -> Outcome<Option<String>> {
        match self.query(address, words) {
            Err(failure) if failure.has_code("ERR") || failure.has_code("NOPERM") => Ok(None),
            reply => Ok(reply?.text()),
        }
    }

    pub(crate) fn query(
        &mut self,
        address: &Address,
        words: &[impl AsRef<[u8]>],
    ) -> Outcome<Value> {
        self.send(address, words)?;
        self.reply(address)
    }

    /// Sends a command at once, so that several servers can work at a time.
    pub(crate) fn send(&mut self, address: &Address, words: &[impl AsRef<[u8]>]) -> Outcome {
        let connection = self.connection(address)?;
        connection.send(words);
        let sent = connection.flush();
        self.checked(address, sent)
    }

    /// Sends commands together, in a database. Their replies must be taken.
    pub(crate) fn send_all<'a>(
        &mut self,
        address: &Address,
        db: u64,
        commands: impl Iterator<Item = &'a [&'a [u8]]>,
    ) -> Outcome {
        // Not in the pipeline: if it fails, the commands must not go to another database.
        if self.connections.get(address).map_or(0, |it| it.1) != db {
            self.query(address, &["SELECT", &db.to_string()])?;
            (self.connections.entry(address.clone())).and_modify(|it| it.1 = db);
        }
        let connection = self.connection(address)?;
        commands.for_each(|words| connection.send(words));
        let sent = connection.flush();
        self.checked(address, sent)
    }

    /// Waits for as long as it takes.
    pub(crate) fn reply(&mut self, address: &Address) -> Outcome<Value> {
        let start = Instant::now();
        let Some((connection, _)) = self.connections.get_mut(address) else {
            return Err(Failure::of(address, Error::Closed));
        };
        let reply = loop {
            match connection.receive_within(PATIENCE) {
                Ok(None) => console::note(format!(
                    "Still waiting for {address} ({} s)",
                    start.elapsed().as_secs()
                )),
                Ok(Some(Value::Error(text))) => {
                    break Err(Error::Server(String::from_utf8_lossy(&text).into()));
                }
                Ok(Some(reply)) => break Ok(reply),
                Err(error) => break Err(error),
            }
        };
        self.checked(address, reply)
    }

    fn checked<T>(&mut self, address: &Address, result: Result<T, Error>) -> Outcome<T> {
        if result
            .as_ref()
            .is_err_and(|error| !matches!(error, Error::Server(_)))
        {
            self.connections.remove(address);
        }
        result.map_err(|error| Failure::of(address, error))
    }

    fn connection(&mut self, address: &Address) -> Outcome<&mut Connection> {
        match self.connections.entry(address.clone()) {
            Occupied(known) => Ok(&mut known.into_mut().0),
            Vacant(place) => {
                let connection = open(&self.target.at(address.clone()));
                Ok(&mut place
                    .insert((connection.map_err(|it| Failure::of(address, it))?, 0))
                    .0)
            }
        }
    }
}

fn open(target: &Target) -> Result<Connection, Error> {
    let mut connection = Connection::open(target)?;
    connection.socket().set_read_timeout(Some(TIMEOUT))?;
    connection.begin_session(target)?;
    // Each server is to answer from its own recording, and to execute a step itself or refuse it. A user may lack these commands.
    for line in [
        "CLIENT SETNAME reprise-undo",
        "CLIENT FORWARD OFF",
        "READONLY",
    ] {
        match connection.query(&Vec::from_iter(line.split(' '))) {
            Ok(_) | Err(Error::Server(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(connection)
}
