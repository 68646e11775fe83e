//! Describes a client for CLIENT LIST, the log and error reports.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use core::net::SocketAddr;

use super::server_state::Process;
use super::state::view::view;
use super::table::Index;
use crate::acl::Acl;
use crate::client::tracking::Mode;
use crate::client::{Blocked, Scope, Session, alert};
use crate::data::keyspace::Keyspace;
use crate::face::{Address, Now};
use crate::replication::Replication;
use crate::resp::{Arg, user_data};
use crate::value::number::write_i64;

view! {
    /// What the description of a client needs besides its session.
    pub(crate) struct ClientFacts {
        reads {
            acl: Acl,
            index: Index,
            keyspace: Keyspace,
            process: Process,
            replication: Replication,
        }
    }
}

/// The letters of a session's capabilities (CLIENT CAPA).
pub(crate) fn capabilities(session: &Session) -> &'static [u8] {
    match session.goes_elsewhere {
        true => b"r",
        false => b"",
    }
}

impl ClientFacts<'_> {
    /// Writes the letters of a session's `flags`.
    pub(crate) fn write_flags(&self, out: &mut Vec<u8>, session: &Session) {
        let dirty = session
            .watched
            .iter()
            .any(|w| self.keyspace.watches.version(w.db, &w.key) != w.version);
        let tracks = |has: fn(&Mode) -> bool| session.tracking.as_deref().is_some_and(has);
        let flags = [
            (session.is(alert::REPLICA), b'S'),
            (
                session.is(alert::REPLICA) && self.replication.is_snapshot_channel(session.conn),
                b'C',
            ),
            (session.is_primary(), b'M'),
            (session.is(alert::MONITORS), b'O'),
            (session.is(alert::SUBSCRIBED), b'P'),
            (session.is(alert::MULTI), b'x'),
            (session.shows_as_blocked(), b'b'),
            (session.tracking.is_some(), b't'),
            (tracks(|mode| mode.broken), b'R'),
            (tracks(|mode| mode.broadcast), b'B'),
            (dirty, b'd'),
            (session.is(alert::CLOSING), b'c'),
            (matches!(session.peer, Address::Unix(_)), b'U'),
            (session.is(alert::READONLY), b'r'),
            (session.no_evict, b'e'),
            (session.no_touch, b'T'),
            (session.imports, b'I'),
        ];
        let none = out.len();
        out.extend(flags.iter().filter(|f| f.0).map(|f| f.1));
        if out.len() == none {
            out.push(b'N');
        }
    }

    /// A client for the log: its line of CLIENT LIST, in which the names are marked as users' data.
    pub(crate) fn describe(&self, session: &Session, now: Now) -> String {
        let mark = |field: &str| match field.split_once('=') {
            Some((label @ ("name" | "user"), name)) if !name.is_empty() => {
                alloc::format!("{label}={}", user_data(name))
            }
            _ => field.into(),
        };
        let fields: Vec<String> = self
            .client_line(session, now)
            .split(' ')
            .map(mark)
            .collect();
        fields.join(" ")
    }

    /// The line of CLIENT LIST for a client, without a line end.
    pub(crate) fn client_line(&self, session: &Session, now: Now) -> String {
        let mut line = Vec::with_capacity(LINE);
        self.write_line(&mut line, session, now);
        String::from_utf8(line)
            .unwrap_or_else(|e| String::from_utf8_lossy(e.as_bytes()).into_owned())
    }

    /// Writes the line of CLIENT LIST for a client, without a line end. (Without `format!`: there may be ten thousand
    /// clients.)
    pub(crate) fn write_line(&self, out: &mut Vec<u8>, session: &Session, now: Now) {
        let multi = session.multi.as_deref();
        let (qbuf, qbuf_free) = session.query_bytes();
        let (tail, tail_capacity) = session.out.tail();
        let subscribed = |scope| {
            let mine = session.subscriptions.as_ref();
            mine.map_or(0, |mine| mine.names(scope).len())
        };
        let command = session
            .last_command
            .and_then(|number| self.index.all().get(usize::from(number)));
        let argv = match session.blocked.as_deref() {
            Some(Blocked::Keys(waiting)) => words_of(&waiting.args),
            _ => session.word_bytes + words_of(&session.partial_args),
        };
        // A replica's unsent data is in the journal, which all replicas share.
        let behind = match session.is(alert::REPLICA) {
            true => self
                .replication
                .behind(session.conn, self.keyspace.journal.end()) as usize,
            false => 0,
        };
        let seconds = |since_ms: u64| (now.mono_ms().saturating_sub(since_ms) / 1000) as i64;
        write_number(out, "id=", session.id as i64);
        out.extend_from_slice(b" addr=");
        write_address(out, &session.peer);
        out.extend_from_slice(b" laddr=");
        write_address(out, &session.local);
        write_number(out, " fd=", session.conn.index() as i64);
        out.extend_from_slice(b" name=");
        out.extend_from_slice(&session.name);
        write_number(out, " age=", seconds(session.since_ms));
        write_number(out, " idle=", seconds(session.active_ms));
        out.extend_from_slice(b" flags=");
        self.write_flags(out, session);
        for (name, n) in [
            (" db=", session.db),
            (" sub=", subscribed(Scope::Channel)),
            (" psub=", subscribed(Scope::Pattern)),
            (" ssub=", subscribed(Scope::Shard)),
        ] {
            write_number(out, name, n as i64);
        }
        let queued = multi.map_or(-1, |multi| multi.queue.len() as i64);
        write_number(out, " multi=", queued);
        let (shared, unshared) = session.out.referenced();
        for (name, n) in [
            (" watch=", session.watched.len()),
            (" qbuf=", qbuf),
            (" qbuf-free=", qbuf_free),
            (" argv-mem=", argv),
            (" multi-mem=", multi.map_or(0, |multi| multi.word_bytes)),
            (" rbs=", tail_capacity),
            (" rbp=", tail_capacity),
            (" obl=", tail),
            (" oll=", session.out.chunks()),
            (" omem=", session.out.queued() + behind),
            (" tot-mem=", session.memory() + behind),
        ] {
            write_number(out, name, n as i64);
        }
        let events: &[u8] = if session.is_slow() { b"rw" } else { b"r" };
        let user = match session.is_primary() {
            true => b"(superuser)",
            false => self.acl.name(session.user),
        };
        for (name, text) in [
            (" events=", events),
            (" cmd=", command.map_or(b"NULL", |c| c.name.as_bytes())),
            (" user=", user),
        ] {
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(text);
        }
        write_number(out, " redir=", redirection(session));
        write_number(out, " resp=", if session.out.resp3 { 3 } else { 2 });
        for (name, text) in [
            (" lib-name=", &session.lib_name),
            (" lib-ver=", &session.lib_ver),
        ] {
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(text);
        }
        let threads = &self.process.threads_report;
        let thread = threads.places.get(session.conn.index()).copied();
        for (name, n) in [
            (" io-thread=", thread.unwrap_or(0).into()),
            (" tot-net-in=", session.bytes_in),
            (" tot-net-out=", session.out.sent()),
            (" tot-cmds=", session.commands),
            (" read-events=", session.reads),
            (" avg-pipeline-len-sum=", session.pipelined),
            (" avg-pipeline-len-cnt=", session.pipelines),
            (" omem-shared=", shared as u64),
            (" omem-unshared=", unshared as u64),
        ] {
            write_number(out, name, n as i64);
        }
        // (Valkey's.)
        out.extend_from_slice(b" capa=");
        out.extend_from_slice(capabilities(session));
    }
}

/// The approximate length of a line of CLIENT LIST.
pub(crate) const LINE: usize = 512;

fn write_number(out: &mut Vec<u8>, name: &str, n: i64) {
    out.extend_from_slice(name.as_bytes());
    write_i64(out, n);
}

fn write_address(out: &mut Vec<u8>, of: &Address) {
    let Address::Ip(SocketAddr::V4(socket)) = of else {
        return out.extend_from_slice(address(of).as_bytes());
    };
    for (i, octet) in socket.ip().octets().into_iter().enumerate() {
        if i > 0 {
            out.push(b'.');
        }
        write_i64(out, octet.into());
    }
    out.push(b':');
    write_i64(out, socket.port().into());
}

fn words_of(args: &[Arg]) -> usize {
    args.iter().map(|arg| (arg.end - arg.start) as usize).sum()
}

/// An address as CLIENT LIST shows it.
pub(crate) fn address(address: &Address) -> String {
    // (Room for an IPv4 address with its port, which is written in nine pieces.)
    let mut text = String::with_capacity(24);
    let _ = match address {
        Address::Ip(socket) => write!(text, "{socket}"),
        Address::Unix(path) => write!(text, "{path}:0"),
    };
    text
}

/// The client that gets a session's invalidation messages, as in CLIENT LIST and CLIENT GETREDIR: -1 if tracking is
/// off, 0 if it is the session itself.
pub(crate) fn redirection(session: &Session) -> i64 {
    let mode = session.tracking.as_ref();
    mode.map_or(-1, |mode| mode.redirect as i64)
}

/// The address of the client whose commands a session executes, in one line.
pub(crate) fn address_of_author(session: &Session) -> String {
    match &session.author {
        Some(author) => crate::resp::one_line(&String::from_utf8_lossy(&author.address)).into(),
        None => address(&session.peer),
    }
}
