//! Commands on persistence, and SHUTDOWN. The engine does the work after the command.

pub(crate) mod backup;

use crate::client::{Pending, Until, alert};
use crate::config::ShutdownFlags;
use crate::data::error::{CommandError, Outcome};
use crate::data::generic::flush;
use crate::executor::server_state::{Conditions, PendingWork, Server};
use crate::executor::state::requests::DeferredRequest;
use crate::face::LogLevel;
use crate::features::slot_moves::{Context, retirement};
use crate::persistence::Persistence;

const SAVING: CommandError = CommandError::fixed("ERR Background save already in progress");

/// Whether a snapshot is being made, or is about to be.
fn saving(persistence: &Persistence, pending: &PendingWork) -> bool {
    persistence.snapshotting()
        || persistence.has_promised_save()
        || (pending.requests.iter())
            .any(|request| matches!(request, DeferredRequest::Bgsave | DeferredRequest::Save))
}

/// Whether Redis would be suspended by a snapshot now: that of SAVE or FLUSHALL. If so, the client is blocked, and its
/// request is executed after the snapshot.
fn block_during_save(s: &mut Server<'_>) -> bool {
    let waits = s.state.is_in_foreground_save() && !s.session.is(alert::MULTI | alert::TRUSTED);
    if waits {
        s.state.sessions.postpone(s.session, Until::StateChanges);
    }
    waits
}

/// Whether the append-only file is being rewritten, or is about to be.
fn rewriting(persistence: &Persistence, pending: &PendingWork) -> bool {
    persistence.rewriting()
        || persistence.rewrite_is_imminent()
        || pending.requests.contains(&DeferredRequest::Rewrite)
}

/// `SAVE`. Replies when the file is in place; other clients are served meanwhile.
/// <https://redis.io/commands/save/>
pub(crate) fn save(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if block_during_save(s) {
        return Ok(());
    }
    if saving(&s.state.persistence, &s.state.pending) {
        return Err(SAVING);
    }
    s.state.pending.requests.push_back(DeferredRequest::Save);
    if s.session.is(alert::MULTI) || s.session.is(alert::TRUSTED) {
        s.session.out.ok();
    } else {
        s.session.begin_pending(Pending::Save);
    }
    Ok(())
}

/// `BGSAVE [SCHEDULE | CANCEL]`. <https://redis.io/commands/bgsave/>; CANCEL is Valkey's:
/// <https://valkey.io/commands/bgsave/>
pub(crate) fn bgsave(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let schedule = match args {
        [_] => false,
        [_, word] if word.eq_ignore_ascii_case(b"schedule") => true,
        [_, word] if word.eq_ignore_ascii_case(b"cancel") => return cancel(s),
        _ => return Err(CommandError::SYNTAX),
    };
    if block_during_save(s) {
        return Ok(());
    }
    let state = &mut *s.state;
    if saving(&state.persistence, &state.pending) {
        return Err(SAVING);
    }
    let in_transaction = s.session.is(alert::MULTI);
    if rewriting(&state.persistence, &state.pending) || in_transaction {
        if !schedule && !in_transaction {
            return Err(CommandError::fixed(
                "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.",
            ));
        }
        state.persistence.schedule_save();
        s.session.out.simple("Background saving scheduled");
        return Ok(());
    }
    state.pending.requests.push_back(DeferredRequest::Bgsave);
    s.session.out.simple("Background saving started");
    Ok(())
}

/// `BGSAVE CANCEL`
fn cancel(s: &mut Server<'_>) -> Outcome {
    let state = &mut *s.state;
    let requested = state.pending.requests.contains(&DeferredRequest::Bgsave);
    state
        .pending
        .requests
        .retain(|request| *request != DeferredRequest::Bgsave);
    if state.persistence.cancel_promised_save() {
        s.session.out.simple("Background saving cancelled");
    } else if requested || state.persistence.saving_in_background() {
        state.persistence.abort_save();
        let text = "Background saving will be aborted due to user request";
        state.log(LogLevel::Notice, text);
        s.session.out.simple("Background saving cancelled");
    } else if state.persistence.unschedule_save() {
        let text = "Scheduled background saving will be cancelled due to user request";
        state.log(LogLevel::Notice, text);
        s.session
            .out
            .simple("Scheduled background saving cancelled");
    } else {
        return Err(CommandError::fixed(
            "ERR Background saving is currently not in progress or scheduled",
        ));
    }
    Ok(())
}

/// `BGREWRITEAOF`. <https://redis.io/commands/bgrewriteaof/>
pub(crate) fn bgrewriteaof(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if block_during_save(s) {
        return Ok(());
    }
    let state = &mut *s.state;
    if rewriting(&state.persistence, &state.pending) {
        return Err(CommandError::fixed(
            "ERR Background append only file rewriting already in progress",
        ));
    }
    if saving(&state.persistence, &state.pending) || s.session.is(alert::MULTI) {
        state.persistence.schedule_rewrite();
        s.session
            .out
            .simple("Background append only file rewriting scheduled");
        return Ok(());
    }
    state.pending.requests.push_back(DeferredRequest::Rewrite);
    s.session
        .out
        .simple("Background append only file rewriting started");
    Ok(())
}

/// `LASTSAVE`. <https://redis.io/commands/lastsave/>
pub(crate) fn lastsave(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let info = s.state.persistence.info(s.now, s.state.keyspace.changes);
    s.session.out.int(info.rdb_last_save_time as i64);
    Ok(())
}

/// `SHUTDOWN [NOSAVE|SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] [ABORT]`. <https://redis.io/commands/shutdown/>
pub(crate) fn shutdown(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mut options = ShutdownFlags::default();
    let mut abort = false;
    for word in &args[1..] {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        match () {
            () if is(b"nosave") => options.nosave = true,
            () if is(b"save") => options.save = true,
            () if is(b"now") => options.now = true,
            () if is(b"force") => options.force = true,
            () if is(b"safe") => options.safe = true,
            () if is(b"failover") => options.failover = true,
            () if is(b"abort") => abort = true,
            () => return Err(CommandError::SYNTAX),
        }
    }
    if (abort && args.len() > 2) || (options.nosave && options.save) {
        return Err(CommandError::SYNTAX);
    }
    if abort {
        let is_due = s.state.pauses.held_signal.is_some() || retirement::is_waiting(&s.state.moves);
        if !s.state.pauses.shutting_down && !is_due {
            return Err(CommandError::fixed("ERR No shutdown in progress."));
        }
        s.state
            .pending
            .requests
            .push_back(DeferredRequest::AbortShutdown);
        s.session.out.ok();
        return Ok(());
    }
    if options.failover && s.state.cluster.is_none() {
        return Err(CommandError::fixed(
            "ERR SHUTDOWN FAILOVER is only supported in cluster mode.",
        ));
    }
    if s.session.is(alert::MULTI) {
        return Err(CommandError::fixed(
            "ERR Command not allowed inside a transaction",
        ));
    }
    if !options.nosave
        && let Some(busy) = s.state.suspended.busy()
    {
        return Err(busy);
    }
    if s.state.is(Conditions::LOADING) {
        options.nosave = true;
    }
    if !Context::if_in_cluster(s.state)
        .is_some_and(|mut cx| retirement::begin(&mut cx, s.now, options, false))
    {
        (s.state.pending.requests).push_back(DeferredRequest::Shutdown(options));
    }
    s.session.begin_pending(Pending::Shutdown);
    Ok(())
}

/// `FLUSHALL [ASYNC|SYNC]`. <https://redis.io/commands/flushall/>
pub(crate) fn flushall(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let databases = 0..s.state.keyspace.store.databases().len();
    flush(&mut s.state.data(s.session, s.now, None), args, databases)?;
    s.state.pending.requests.push_back(DeferredRequest::Emptied);
    Ok(())
}
