//! The connection to one server. Each reply has a time limit, and each error names the server.

use super::arguments::Endpoint;
use super::failure::{Failure, Outcome};
use crate::connection::{self, Connection};
use crate::resp::Value;
use crate::target::Target;
use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

/// For commands that a working server answers at once.
pub(crate) const REPLY_TIMEOUT: Duration = Duration::from_secs(20);

/// A connection that was not used for this long, as during a question, is replaced: the server may have closed it.
const MAX_IDLE: Duration = Duration::from_secs(5);

/// A link to a node. It connects when it is first used, and again after a failure. No command is sent twice.
pub(crate) struct Link {
    pub endpoint: Endpoint,
    target: Target,
    db: Cell<u32>,
    /// With the time of its last use.
    connection: RefCell<Option<(Connection, Instant)>>,
}

impl Link {
    pub(crate) fn new(endpoint: &Endpoint, settings: &Target) -> Link {
        Link {
            endpoint: endpoint.clone(),
            target: settings.at(endpoint.address()),
            db: Cell::new(0),
            connection: RefCell::new(None),
        }
    }

    /// The link's address and login.
    pub(crate) fn target(&self) -> &Target {
        &self.target
    }

    /// A further connection, for the caller alone.
    pub(crate) fn connect(&self) -> Result<Connection, connection::Error> {
        let mut connection = Connection::open(&self.target)?;
        connection.socket().set_read_timeout(Some(REPLY_TIMEOUT))?;
        connection.socket().set_write_timeout(Some(REPLY_TIMEOUT))?;
        connection.begin_session(&Target {
            db: self.db.get(),
            ..self.target.clone()
        })?;
        // A node that forwards would count and list the keys of the whole cluster. Other servers refuse this.
        match connection.query(&["CLIENT", "FORWARD", "OFF"]) {
            Ok(_) | Err(connection::Error::Server(_)) => Ok(connection),
            Err(error) => Err(error),
        }
    }

    /// Lends the connection. `talk` must read all replies to what it sends, unless it fails with other than a reply.
    pub(crate) fn exchange<T>(
        &self,
        timeout: Option<Duration>,
        talk: impl FnOnce(&mut Connection) -> Result<T, connection::Error>,
    ) -> Outcome<T> {
        let attempt = || {
            let mut connection = match self.connection.take() {
                Some((connection, used)) if used.elapsed() < MAX_IDLE => connection,
                _ => self.connect()?,
            };
            connection.socket().set_read_timeout(timeout)?;
            let result = talk(&mut connection);
            if matches!(result, Ok(_) | Err(connection::Error::Server(_))) {
                self.connection.replace(Some((connection, Instant::now())));
            }
            result
        };
        attempt().map_err(|error| Failure::of(&self.endpoint, error))
    }

    pub(crate) fn query(&self, args: &[impl AsRef<[u8]>]) -> Outcome<Value> {
        self.exchange(Some(REPLY_TIMEOUT), |connection| connection.query(args))
    }

    /// A command whose words are separated by spaces.
    pub(crate) fn run(&self, line: &str) -> Outcome<Value> {
        self.query(&words(line))
    }

    /// Several such commands in one round trip. Error replies are among the values.
    pub(crate) fn pipeline(&self, lines: &[String]) -> Outcome<Vec<Value>> {
        self.exchange(Some(REPLY_TIMEOUT), |connection| {
            lines.iter().for_each(|line| connection.send(&words(line)));
            lines.iter().map(|_| connection.receive()).collect()
        })
    }

    pub(crate) fn text(&self, line: &str) -> Outcome<String> {
        self.run(line)?.text().ok_or_else(|| self.odd_reply(line))
    }

    pub(crate) fn count(&self, line: &str) -> Outcome<u64> {
        self.as_count(&self.run(line)?, line)
    }

    /// A reply to this command that must be a number.
    pub(crate) fn as_count(&self, reply: &Value, command: &str) -> Outcome<u64> {
        self.accepted(reply)?;
        let count = reply.integer().and_then(|count| count.try_into().ok());
        count.ok_or_else(|| self.odd_reply(command))
    }

    /// A reply to this command that must be a list of strings.
    pub(crate) fn as_strings(&self, reply: &Value, command: &str) -> Outcome<Vec<Vec<u8>>> {
        let strings = |items: &[Value]| items.iter().map(|i| Some(i.bytes()?.to_vec())).collect();
        (reply.items().and_then(strings)).ok_or_else(|| self.odd_reply(command))
    }

    /// Fails for an error reply.
    pub(crate) fn accepted(&self, reply: &Value) -> Outcome {
        match reply {
            Value::Error(text) => Err(Failure::Refused {
                node: self.endpoint.clone(),
                reply: String::from_utf8_lossy(text).into_owned(),
            }),
            _ => Ok(()),
        }
    }

    pub(crate) fn odd_reply(&self, command: &str) -> Failure {
        Failure::Broken {
            node: self.endpoint.clone(),
            reason: format!("Unexpected reply to {command}"),
        }
    }

    /// Does some work in another database than 0.
    pub(crate) fn in_database<T>(&self, db: u32, work: impl FnOnce() -> Outcome<T>) -> Outcome<T> {
        self.select(db)?;
        let result = work();
        let back = self.select(0);
        result.and_then(|value| back.map(|()| value))
    }

    fn select(&self, db: u32) -> Outcome {
        if self.db.get() != db {
            self.run(&format!("SELECT {db}"))?;
            self.db.set(db);
        }
        Ok(())
    }
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// A field in the reply to INFO or CLUSTER INFO.
pub(crate) fn info_field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    (info.lines()).find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}
