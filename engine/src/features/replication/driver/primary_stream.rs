//! The replication stream from our primary. Its commands run in a session of their own that skips the checks for
//! clients, and whose replies are discarded.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::marked::Marked;
use crate::client::{Session, alert};
use crate::config::PropagationErrorBehavior;
use crate::data::long::Allowed;
use crate::engine::Engine;
use crate::executor::propagated::{Divergence, Origin, keep_transaction};
use crate::executor::request::Request;
use crate::executor::selection::MissingDb;
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::table::{Handler, Properties, flag};
use crate::executor::{execute, replies, transaction};
use crate::face::{Address, ConnId, Effect, Listener, LogLevel, Now};
use crate::features::cluster::slot_keys;
use crate::features::group::rest;
use crate::features::long_commands::{self, LongWork, inner};
use crate::features::recording::authors;
use crate::features::slot_moves::commands::trim_slots::slots_to_trim;
use crate::resp::{Arg, Decoded, Limits, Partial, decode};
use crate::value::number::parse_i64;

/// While the stream is held back (a pause, or the final flush of a shutdown), at most this many bytes are buffered.
const HELD_BYTES: usize = 16 << 20;

/// If long writes have kept the stream waiting for this many microseconds, the next run at once until it has caught up.
const BEHIND_US: u64 = 5_000_000;

/// In a group, a transaction that has more commands is applied with [rests](rest).
const LONG_TRANSACTION: usize = 1000;

/// The connection to our primary while it sends the replication stream.
#[derive(Debug)]
pub(crate) struct PrimaryStream {
    /// Received bytes; those from `applied` on were not applied yet.
    bytes: Vec<u8>,
    applied: usize,
    partial: Partial,
    args: Vec<Arg>,
    /// Bytes of an unfinished transaction that was applied so far; reported as applied with its EXEC.
    unreported: u64,
    /// The bytes may contain complete commands that wait for the end of a pause.
    held: bool,
    /// Since when commands have waited for long writes, in monotonic microseconds.
    behind_since_us: Option<u64>,
    /// The next command is a TRIMSLOTS, whose keys are being deleted in steps.
    trims: bool,
    missing_db: MissingDb,
    /// Only if the primary leads our group.
    marked: Option<Marked>,
}

impl PrimaryStream {
    fn new(missing_db: MissingDb, marked: Option<Marked>) -> PrimaryStream {
        PrimaryStream {
            bytes: Vec::new(),
            partial: Partial::default(),
            args: Vec::new(),
            unreported: 0,
            applied: 0,
            held: false,
            behind_since_us: None,
            trims: false,
            missing_db,
            marked,
        }
    }
}

impl Engine {
    /// Our primary begins to send its replication stream, with this database selected.
    pub(super) fn begin_stream(&mut self, conn: ConnId, db: u32, now: Now) {
        let nowhere = || Address::Unix(alloc::string::String::new());
        let (peer, local) = self
            .links
            .ends(conn)
            .unwrap_or_else(|| (nowhere(), nowhere()));
        let id = self.state.sessions.clients.take_id();
        let mut session = Session::new(id, conn, Listener::Tcp, peer, local, now);
        session.set(alert::TRUSTED, true);
        let missing_db = MissingDb::of(&self.state.keyspace.store, db);
        if missing_db.number().is_none() {
            session.db = db as usize;
        }
        self.state.sessions.primary = Some(Box::new(session));
        let has_receipts =
            self.state.config.declares_group() && self.state.replication.group().is_active();
        let marked = has_receipts.then(Marked::default);
        self.sync.primary_stream = Some(PrimaryStream::new(missing_db, marked));
        (self.state.forwarding.receipts).begin(&self.state.keyspace.journal);
    }

    /// The replication stream has ended.
    pub(crate) fn end_stream(&mut self) {
        if let Some(session) = self.state.sessions.primary.take() {
            long_commands::forget(&mut LongWork!(self.state), session.conn);
        }
        self.sync.primary_stream = None;
        authors::hear_author_tag(&mut self.state.keyspace, b"");
    }

    /// Whether commands were held back that may be applied now.
    pub(crate) fn can_resume_stream(&self) -> bool {
        !self.stream_is_held()
            && self
                .sync
                .primary_stream
                .as_ref()
                .is_some_and(|link| link.held)
    }

    /// Whether a part of the stream has waited for the snapshot or for its next step, and can be applied now.
    pub(crate) fn stream_can_continue(&self) -> bool {
        let trims = self
            .sync
            .primary_stream
            .as_ref()
            .is_some_and(|link| link.trims);
        (trims || self.state.replication.stream_waits()) && !self.stream_is_held()
    }

    fn stream_is_held(&self) -> bool {
        self.flushing() || self.state.pauses.pause.is_some() || self.stream_must_wait()
    }

    fn stream_must_wait(&self) -> bool {
        self.data_is_frozen() || self.state.long.holds_stream()
    }

    /// Whether no more of the stream should be read until a long write is prepared, or while writes wait for memory.
    pub(super) fn stream_has_piled_up(&self) -> bool {
        let is_full = |link: &PrimaryStream| link.bytes.len() - link.applied >= HELD_BYTES;
        self.state.long.holds_stream() && self.sync.primary_stream.as_ref().is_some_and(is_full)
            || self.state.is(Conditions::BACKPRESSURE)
    }

    /// Applies at once what waits for a long write: the stream is about to end, and the primary may be gone.
    pub(crate) fn catch_up_with_stream(&mut self, now: Now) {
        let is_behind = |link: &PrimaryStream| link.behind_since_us.is_some();
        if let Some(session) = &self.state.sessions.primary
            && self.sync.primary_stream.as_ref().is_some_and(is_behind)
        {
            let conn = session.conn;
            long_commands::forget(&mut LongWork!(self.state), conn);
            self.apply_commands(now, &[], false);
        }
    }

    /// Whether the data must not change now: it is loaded from a file, or a script or transaction is suspended.
    pub(super) fn data_is_frozen(&self) -> bool {
        self.state.debug.reloading || self.lacks_data() || self.state.suspended.owns_data()
    }

    /// Applies all complete commands of the replication stream. They are held back while CLIENT PAUSE blocks writes
    /// and while a shutdown flushes the AOF, which would miss them or contain a part of them; the primary still has
    /// them.
    pub(crate) fn apply_stream(&mut self, now: Now, bytes: &[u8]) {
        let since_us = (self.sync.primary_stream.as_ref()).and_then(|link| link.behind_since_us);
        let is_in_time = since_us.is_none_or(|us| now.mono_us.saturating_sub(us) < BEHIND_US);
        self.apply_commands(now, bytes, is_in_time && !self.state.locks.has_long_write());
    }

    /// Stops at a long write if it `may_prepare` that in steps.
    fn apply_commands(&mut self, now: Now, bytes: &[u8], may_prepare: bool) {
        // A link that was closed in this turn still exists here. Skip its bytes: they will be requested again.
        let link_up = self.state.replication.link_up();
        let Some(mut link) = self.sync.primary_stream.take_if(|_| link_up) else {
            return;
        };
        link.bytes.extend_from_slice(bytes);
        link.held =
            self.stream_must_wait() || (self.stream_is_held() && link.bytes.len() < HELD_BYTES);
        if link.held {
            self.sync.primary_stream = Some(link);
            return;
        }
        let Some(mut session) = self.state.sessions.primary.take() else {
            return;
        };
        let mut done = link.applied;
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        if let Some(marked) = &mut link.marked {
            marked.update(&link.bytes, done);
        }
        let corrupt = loop {
            if (link.marked.as_ref()).is_some_and(|it| !it.allows(&link.bytes, done)) {
                break false;
            }
            let rest = &link.bytes[done..];
            let len = match decode(rest, &mut link.partial, &mut link.args, &limits) {
                Ok(Decoded::Command { len, canonical }) => {
                    let words: smallvec::SmallVec<&[u8], 8> =
                        link.args.drain(..).map(|a| a.of(rest)).collect();
                    let command = self.state.index.find_original(words[0]);
                    let raw = canonical.then_some(&rest[..len]);
                    let request = Request {
                        args: &words,
                        raw,
                        command,
                        first_hash: None,
                    };
                    let errors = self.state.stats.unexpected_errors;
                    self.state.running.stream_bytes = link.unreported + len as u64;
                    link.trims = may_prepare && trim_ahead(&mut self.state, &session, now, request);
                    link.held = link.trims
                        || !(execute::reject_for_missing_db(
                            &mut self.state,
                            &mut session,
                            &mut link.missing_db,
                            request,
                        ) || process(
                            &mut self.state,
                            &mut session,
                            now,
                            request,
                            may_prepare,
                        ));
                    keep_transaction(&mut session);
                    if link.held {
                        break false;
                    }
                    let fatal = Divergence!(self.state).fatal_error(Origin::Primary, errors);
                    if let Some(why) =
                        fatal.or_else(|| Divergence!(self.state).fatal_disk_error(&request))
                    {
                        // (Do not report the failed command as applied: the primary must send it again.)
                        self.state.log(LogLevel::Warning, why);
                        return self
                            .state
                            .pending
                            .outbox
                            .push_back(Effect::Exit { code: 1 });
                    }
                    len
                }
                // A primary sends empty lines as keepalives, and no other inline commands.
                Ok(Decoded::Inline { len, line: 0 }) => len,
                Ok(Decoded::Inline { .. }) => break true,
                Ok(Decoded::Empty { len }) => len,
                Ok(Decoded::Incomplete) => break false,
                Err(_) => break true,
            };
            done += len;
            link.unreported += len as u64;
            // Discard the reply.
            let pending = session.out.pending() as usize;
            session.out.advance(pending);
            if session.multi.is_none() {
                let db = link.missing_db.number().unwrap_or(session.db as u32);
                self.state.replication.applied(
                    now,
                    &mut self.state.keyspace.journal,
                    link.unreported,
                    db,
                );
                (link.unreported, self.state.running.stream_bytes) = (0, 0);
                link.held = self.state.suspended.transaction_rests;
                if link.held {
                    break false;
                }
            }
        };
        link.applied = done;
        // (Not after each of many long writes.)
        if !link.held || done > link.bytes.len() / 2 {
            link.bytes.drain(..core::mem::take(&mut link.applied));
            if let Some(marked) = &mut link.marked {
                marked.on_drained(done);
            }
        }
        link.behind_since_us = link
            .held
            .then(|| link.behind_since_us.unwrap_or(now.mono_us));
        if corrupt {
            self.state
                .replication
                .stream_corrupt(now, &mut self.state.keyspace.journal);
        } else {
            self.state.sessions.primary = Some(session);
            self.sync.primary_stream = Some(link);
        }
    }
}

/// If the command is a TRIMSLOTS, deletes some of its keys. True if it has to come again, because there are more.
#[inline]
fn trim_ahead(state: &mut ServerState, session: &Session, now: Now, request: Request<'_>) -> bool {
    let is_trim =
        (request.command).is_some_and(|(_, command)| command.has(Properties::TRIMS_SLOTS));
    if !is_trim || session.multi.is_some() {
        return false;
    }
    let slots = slots_to_trim(request.args);
    let more = slots.is_ok_and(|slots| {
        slot_keys::delete_some(
            &mut state.keyspace,
            &state.config,
            &mut state.stats,
            session.db,
            &slots,
        )
    });
    replies::after_nested(state, now);
    more
}

/// Executes a command of the primary. False if it has to come again, when a long write is prepared.
#[inline]
fn process(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    request: Request<'_>,
    may_prepare: bool,
) -> bool {
    if session.multi.is_some()
        && let Some((exec, _)) = request
            .command
            .filter(|(_, command)| command.is(flag::EXEC))
        && apply_with_rests(state, session, now, exec)
    {
        return true;
    }
    let (number, writes) = request.command.map_or((0, false), |(number, command)| {
        let is_on_data = matches!(command.handler, Handler::Data(_));
        (
            number,
            may_prepare && (is_on_data || command.is(flag::EXEC)),
        )
    });
    let allowed = Allowed {
        writes,
        ..Allowed::default()
    };
    inner::before(
        &mut state.long,
        &mut state.keyspace,
        session.db,
        request.args,
        allowed,
    );
    execute::process(state, session, now, request);
    let Some(write) = inner::after(&mut state.keyspace, number, request.args) else {
        return true;
    };
    inner::prepare_for_primary(&mut LongWork!(state), session.conn, *write);
    false
}

/// In a group: an EXEC has come. If its transaction is long, takes that over and returns true: the stream may
/// count it as applied, since it is completed whatever becomes of the link or of this server's role.
#[cold]
fn apply_with_rests(state: &mut ServerState, stream: &mut Session, now: Now, exec: usize) -> bool {
    // (Otherwise a command that fails must end the process before it is in the journal.)
    let may = state.config.propagation_error_behavior == PropagationErrorBehavior::Ignore
        && state.replication.group().is_active();
    let Some(multi) = (stream.multi).take_if(|multi| may && multi.queue.len() > LONG_TRANSACTION)
    else {
        return false;
    };
    let mut session = Session::trusted(now);
    session.db = stream.db;
    let selects =
        (multi.queue.iter()).filter(|q| state.index.all()[usize::from(q.number)].is(flag::SELECT));
    let dbs = selects.filter_map(|q| usize::try_from(parse_i64(q.args[1].of(&q.request))?).ok());
    let databases = state.keyspace.store.databases().len();
    stream.db = dbs.rev().find(|db| *db < databases).unwrap_or(stream.db);
    stream.set(alert::MULTI, false);
    session.multi = Some(multi);
    session.set(alert::MULTI, true);
    transaction::begin(state, &mut session, now, (exec, &[b"EXEC"]), 0);
    rest::begin_for_transaction(&mut state.suspended, &mut state.conditions, &mut session);
    let transaction = state.suspended.transaction.as_mut();
    transaction.expect("it watches no keys").gone = Some(session);
    true
}
