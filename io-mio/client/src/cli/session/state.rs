//! What commands have changed about a connection: its database, protocol, login, transaction and subscriptions.

use crate::cli::words::{self, Word};
use crate::resp::Value;

/// The user and the password for AUTH.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Login {
    /// `None` for the default user.
    pub user: Option<Word>,
    /// The user's password.
    pub password: Word,
}

/// What a new connection needs in order to take the place of this one.
#[derive(Debug, Default)]
pub(crate) struct State {
    /// The database, counting a SELECT that is queued.
    pub db: u32,
    /// Whether replies are RESP3.
    pub resp3: bool,
    /// From the last AUTH or HELLO that has succeeded.
    pub login: Option<Login>,
    /// Between MULTI and its end: the database from before it.
    pub db_before_multi: Option<u32>,
    /// Whether there are watched keys or queued commands, which a new connection would lack.
    pub has_pending_work: bool,
    /// Subscriptions to channels and patterns, and to shard channels; the server counts them apart.
    subscriptions: [i64; 2],
}

impl State {
    /// The state at the beginning of a session.
    pub(crate) fn new(db: u32, resp3: bool) -> State {
        State {
            db,
            resp3,
            ..State::default()
        }
    }

    /// Whether commands are queued rather than run.
    pub(crate) fn in_transaction(&self) -> bool {
        self.db_before_multi.is_some()
    }

    /// Whether messages may arrive.
    pub(crate) fn is_subscribed(&self) -> bool {
        self.subscriptions != [0, 0]
    }

    /// Takes note of a command and its reply.
    pub(crate) fn handle_reply(&mut self, command: &[Word], reply: &Value) {
        let args = command.get(1..).unwrap_or_default();
        let queued = self.in_transaction() && reply.bytes() == Some(b"QUEUED");
        self.has_pending_work |= queued;
        match (words::name(command).as_str(), args, reply) {
            ("exec", _, Value::Array(_)) => self.end_transaction(true),
            ("exec", _, _) if self.in_transaction() => self.end_transaction(false),
            (_, _, Value::Error(_)) => {}
            ("select", [db], _) => self.db = words::number(db).unwrap_or(self.db),
            _ if queued => {}
            ("multi", ..) => self.db_before_multi = Some(self.db),
            ("discard", ..) => self.end_transaction(false),
            ("watch", ..) => self.has_pending_work = true,
            ("unwatch", ..) => self.has_pending_work = false,
            ("reset", ..) => *self = State::default(),
            ("auth", [password], _) => self.log_in(None, password),
            ("auth", [user, password], _) => self.log_in(Some(user), password),
            ("hello", ..) => self.handle_hello(args, reply),
            _ => {}
        }
    }

    /// The kind of a message or of the confirmation of a subscription, whose count is noted. `None` for other replies.
    pub(crate) fn handle_message<'a>(&mut self, reply: &'a Value) -> Option<&'a [u8]> {
        let items = match reply {
            Value::Push(items) => items,
            Value::Array(items) if !self.resp3 => items,
            _ => return None,
        };
        let [Value::Bulk(kind), _, count, ..] = items.as_slice() else {
            return None;
        };
        if let (true, Value::Integer(count)) = (kind.ends_with(b"subscribe"), count) {
            let of_shards = kind == b"ssubscribe" || kind == b"sunsubscribe";
            self.subscriptions[usize::from(of_shards)] = *count;
            return Some(kind);
        }
        kind.ends_with(b"message").then_some(kind)
    }

    /// Subscriptions end with their connection.
    pub(crate) fn handle_disconnect(&mut self) {
        self.subscriptions = [0, 0];
        self.db = self.db_before_multi.unwrap_or(self.db);
        self.has_pending_work &= self.in_transaction();
    }

    /// Leaves the transaction, if there is one.
    pub(crate) fn end_transaction(&mut self, was_executed: bool) {
        if let Some(db) = self.db_before_multi.take().filter(|_| !was_executed) {
            self.db = db;
        }
        self.has_pending_work = false;
    }

    fn handle_hello(&mut self, args: &[Word], reply: &Value) {
        self.resp3 = matches!(reply, Value::Map(_));
        let mut options = args.get(1..).unwrap_or_default();
        while let [keyword, value, rest @ ..] = options {
            options = rest;
            if let (true, [password, rest @ ..]) = (words::is(keyword, "auth"), rest) {
                self.log_in(Some(value), password);
                options = rest;
            }
        }
    }

    fn log_in(&mut self, user: Option<&Word>, password: &Word) {
        self.login = Some(Login {
            user: user.cloned(),
            password: password.clone(),
        });
    }
}
