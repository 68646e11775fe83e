//! The connection of a session. When it is lost or redirected, the next one is brought into the same state.

use super::state::State;
use crate::cli::failure::{Failure, Result};
use crate::cli::output;
use crate::cli::words::{self, Word};
use crate::connection::{Connection, Error};
use crate::resp::Value;
use crate::target::{Address, Target};

/// See the module.
pub(crate) struct Link {
    /// As on the command line, except for the address.
    target: Target,
    connection: Option<Connection>,
    state: State,
    /// Whether the server has refused to select `state.db`, so that the connection is still in database 0.
    db_is_refused: bool,
    /// Whether RESP3 is only preferred, for JSON, so that RESP2 will do.
    resp2_will_do: bool,
}

impl Link {
    /// A link that is not connected yet.
    pub(crate) fn new(target: Target, prefers_resp3: bool) -> Link {
        Link {
            connection: None,
            state: State::new(target.db, target.resp3 || prefers_resp3),
            db_is_refused: false,
            resp2_will_do: !target.resp3,
            target,
        }
    }

    /// The server that is, or will be, connected.
    pub(crate) fn address(&self) -> &Address {
        &self.target.address
    }

    /// See the type.
    pub(crate) fn state(&self) -> &State {
        &self.state
    }

    /// The database that commands go to.
    pub(crate) fn db(&self) -> u32 {
        if self.db_is_refused { 0 } else { self.state.db }
    }

    /// Whether there is a connection, as far as is known.
    pub(crate) fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    /// The connection, which is made if there is none.
    pub(crate) fn connection(&mut self) -> Result<&mut Connection> {
        if self.connection.is_none() {
            self.connect()?;
        }
        (self.connection.as_mut()).ok_or(Error::Closed.into())
    }

    /// Like [`Link::connect`], but as in redis-cli, a refused AUTH, SELECT or HELLO is only reported.
    pub(crate) fn open(&mut self) -> Result {
        match self.connect() {
            Err(failure @ Failure::Connection(Error::Session { .. })) => {
                failure.report();
                Ok(())
            }
            other => other,
        }
    }

    /// Makes a new connection. It is kept if the server only refuses a step of the session.
    pub(crate) fn connect(&mut self) -> Result {
        self.connect_with(false)
    }

    fn connect_with(&mut self, asking: bool) -> Result {
        self.disconnect();
        let target = self.current_target();
        let mut connection = Connection::open(&target)?;
        let mut begun = connection.begin_session(&target);
        self.db_is_refused = false;
        match begun {
            Ok(()) => {}
            Err(ref error @ Error::Session { ref step, .. }) => {
                let only_protocol = step.starts_with("HELLO");
                let only_name = step.starts_with("CLIENT");
                self.db_is_refused = !only_protocol && !only_name && target.db != 0;
                self.state.resp3 &= only_name;
                if only_protocol && self.resp2_will_do {
                    output::warn(error.to_string());
                    begun = Ok(());
                }
            }
            Err(error) => return Err(error.into()),
        }
        if asking && begun.is_ok() {
            (connection.query(&["ASKING"])).map_err(Failure::refused("ASKING failed"))?;
        }
        if self.state.in_transaction() {
            resume_transaction(&mut connection, self.state.has_pending_work).inspect_err(
                |failure| {
                    if !failure.is_passing() {
                        self.state.end_transaction(false);
                    }
                },
            )?;
        }
        self.connection = Some(connection);
        Ok(begun?)
    }

    /// Closes the connection.
    pub(crate) fn disconnect(&mut self) {
        self.connection = None;
        self.state.handle_disconnect();
    }

    /// Closes the connection, and gives up its transaction.
    pub(crate) fn abandon(&mut self) {
        self.state.end_transaction(false);
        self.disconnect();
    }

    /// Connects to another node of the same cluster; after an ASK, announces the next command there.
    pub(crate) fn redirect(&mut self, address: Address, is_ask: bool) -> Result {
        self.target.address = address;
        self.connect_with(is_ask)
    }

    /// Goes on with an unrelated server, which does not get a password that was typed for this one.
    pub(crate) fn switch_server(&mut self, address: Address) {
        self.abandon();
        self.state.login = None;
        self.target.address = address;
    }

    /// Takes note that this command got no reply.
    pub(crate) fn handle_loss(&mut self, command: &[Word]) {
        if words::begins_with_any(command, &["exec", "discard", "reset"]) {
            return self.abandon();
        }
        self.state.has_pending_work = true;
        self.disconnect();
    }

    /// See [`State::handle_message`].
    pub(crate) fn handle_message<'a>(&mut self, reply: &'a Value) -> Option<&'a [u8]> {
        self.state.handle_message(reply)
    }

    /// Takes note of a command and its reply. After a login, selects the database that was refused before it.
    pub(crate) fn handle_reply(&mut self, command: &[Word], reply: &Value) -> Result {
        self.state.handle_reply(command, reply);
        if !self.db_is_refused || matches!(reply, Value::Error(_)) {
            return Ok(());
        }
        match words::name(command).as_str() {
            "select" | "reset" => self.db_is_refused = false,
            "auth" | "hello" if !self.state.in_transaction() => {
                let db = self.state.db.to_string();
                match self.connection()?.query(&["SELECT", &db]) {
                    Ok(_) => self.db_is_refused = false,
                    Err(Error::Server(reply)) => {
                        output::warn(format!("SELECT {db} failed: {reply}"))
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn current_target(&self) -> Target {
        let mut target = self.target.clone();
        (target.db, target.resp3) = (self.state.db, self.state.resp3);
        if let Some(login) = self.state.login.clone() {
            (target.user, target.password) = (login.user, Some(login.password));
        }
        target
    }
}

/// Opens the transaction again, so that its remaining commands are not run one by one. If a part of it is lost, a
/// command that cannot be queued makes sure that EXEC fails.
fn resume_transaction(connection: &mut Connection, is_incomplete: bool) -> Result {
    (connection.query(&["MULTI"])).map_err(Failure::refused("MULTI failed"))?;
    if is_incomplete {
        output::warn("The transaction was cut off by a new connection; EXEC will discard it.");
        connection.send(&["GET"]);
        connection.receive()?;
    }
    Ok(())
}
