//! CONFIG: read, change and save the configuration.

mod info;
mod reload;

pub(crate) use info::info;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use super::confirmation::{awaits_first_base, waits_for_runtime};
use crate::acl::DEFAULT;
use crate::client::limits::is_local;
use crate::client::{Pending, Session, alert};
use crate::config::{Access, Config, ConfigError, Directive, ReplicaOf};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::request::put_in_front;
use crate::executor::server_state::{Conditions, Server, ServerState};
use crate::executor::state::requests::{DeferredRequest, PendingConfigChange};
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, LogLevel, Refusal};
use crate::features::acl::permission::AllSessions;
use crate::features::memory::evict;
use crate::features::memory::evict::{Eviction, MemoryUse};
use crate::features::monitoring::stream_stats;
use crate::features::settings::commands::{self as settings, Change};
use crate::features::settings::gate::is_shared;
use crate::features::settings::state::Reply;
use crate::replication::Replication;
use crate::resp::write_command;
use reload::Plan;

/// `CONFIG GET pattern [pattern …]`. <https://redis.io/commands/config-get/>
pub(crate) fn get(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let state = &mut *s.state;
    update_replicaof(&mut state.config, &state.replication);
    let mut found = state.config.get(&args[2..]);
    // Of the password that commands have set in its place, this server knows only the hash.
    if state.group.settings.have_user(DEFAULT)
        && !(state.acl.default_user()).has_password(&state.config.requirepass)
    {
        let shown =
            (found.iter_mut()).filter(|(name, _)| name.eq_ignore_ascii_case(b"requirepass"));
        shown.for_each(|(_, value)| value.clear());
    }
    let out = &mut s.session.out;
    out.map(found.len());
    for (name, value) in &found {
        out.bulk(name);
        out.bulk(value);
    }
    Ok(())
}

/// `CONFIG SET name value [name value …]`: all or nothing. <https://redis.io/commands/config-set/>
pub(crate) fn set(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mut pairs = Vec::new();
    for pair in args[2..].chunks(2) {
        let &[name, value] = pair else {
            return Err(CommandError::SYNTAX);
        };
        pairs.push((name, value));
    }
    let access = Access {
        protected: (s.state.config).protected_configs_allowed(is_local(&s.session.peer)),
        loading: s.state.is(Conditions::LOADING),
    };
    let mut of_group = None;
    if settings::goes_in_two_parts(s, args) {
        let checked = s.state.config.clone().set_many(&pairs, access);
        checked.map_err(|error| CommandError::text(error.reply()))?;
        of_group = Some(take_shared(&mut pairs));
    }
    let for_group = Change::of_directives(s, &pairs)?;
    let state = &mut *s.state;
    let outside =
        (pairs.iter()).any(|(name, _)| Directive::find(name).is_some_and(|d| d.is_outside()));
    let before = outside.then(|| Box::new(state.config.clone()));
    let mut changed = state
        .config
        .set_many(&pairs, access)
        .map_err(|error| CommandError::text(error.reply()))?;
    // ACL SETUSER, or an earlier leader of the group, may have replaced a password that is now set again.
    let password = &state.config.requirepass;
    let names = |wanted: &[u8]| (pairs.iter()).any(|(name, _)| name.eq_ignore_ascii_case(wanted));
    let is_restored = names(b"requirepass")
        && (for_group.is_some()
            || !password.is_empty() && !state.acl.default_user().has_password(password));
    if is_restored && !changed.contains(&"requirepass") {
        changed.push("requirepass");
    }
    // A client that asks again after a timeout gets no earlier answer than the first.
    if names(b"appendonly")
        && awaits_first_base(&state.config, state.conditions, &state.persistence)
        && !changed.contains(&"appendonly")
    {
        changed.push("appendonly");
    }
    let waits = before.is_some() && !changed.is_empty() || of_group.is_some();
    if let Some(request) = of_group {
        (state.pending.config_of_group).push((s.session.conn, request));
        if changed.is_empty() {
            await_runtime(state, Some(s.session.conn));
        }
    }
    // The old passwords could not be restored after a refusal, so with `before` the new one waits for the runtime.
    if before.is_none() && changed.contains(&"requirepass") {
        set_password(state, Some(&mut *s.session));
    }
    apply_changes(state, Some(&mut *s.session), changed, before);
    if !waits || s.session.is(alert::TRUSTED) {
        settings::finish(s, for_group, Reply::Ok);
    } else if s.session.is(alert::MULTI) {
        // The next commands of the transaction do not wait for the runtime, but the reply to EXEC does. Remember where
        // this reply is, to replace it if the runtime refuses the change.
        let at = s.session.out.position();
        s.session.out.ok();
        if let Some(change) = state.pending.config_changes.back_mut() {
            change.answered = Some(at..s.session.out.position());
        }
    } else {
        s.session.begin_pending(Pending::ConfigSet);
    }
    Ok(())
}

/// Takes the directives that a group shares out of these, and returns the request that sets them.
fn take_shared<'a>(pairs: &mut Vec<(&'a [u8], &'a [u8])>) -> Vec<u8> {
    let shared = pairs.extract_if(.., |(name, _)| is_shared(name));
    let words = [&b"CONFIG"[..], b"SET"].into_iter();
    let words = Vec::from_iter(words.chain(shared.flat_map(<[_; 2]>::from)));
    let mut request = Vec::new();
    write_command(&mut request, &words);
    request
}

/// Has the runtime confirm that nothing has changed.
fn await_runtime(state: &mut ServerState, conn: Option<ConnId>) {
    let names = Vec::new();
    (state.pending.outbox).push_back(Effect::Reconfigured { names });
    state.pending.config_changes.push_back(PendingConfigChange {
        conn,
        names: Vec::new(),
        before: None,
        answered: None,
    });
}

/// Makes `requirepass` the only password of the user `default`.
fn set_password(state: &mut ServerState, current: Option<&mut Session>) {
    state.acl.set_default_password(&state.config.requirepass);
    AllSessions!(state).update_permissions(current);
}

/// The runtime has answered a CONFIG SET of a transaction. If it refused the change, the error replaces the reply in
/// the output.
fn replace_reply(state: &mut ServerState, conn: ConnId, at: Range<u64>, error: Option<&[u8]>) {
    if let Some(error) = error {
        state.stats.error(error);
    }
    let last = !waits_for_runtime(&state.pending, conn);
    let Some(session) = state.sessions.clients.get_mut(conn) else {
        return;
    };
    if let Some(error) = error {
        let rest = session.out.take_back(at.start);
        session.out.error(error);
        let len = session.out.position() - at.start;
        session
            .out
            .raw(rest.get((at.end - at.start) as usize..).unwrap_or_default());
        let later = state
            .pending
            .config_changes
            .iter_mut()
            .filter(|change| change.conn == Some(conn));
        for place in later.filter_map(|change| change.answered.as_mut()) {
            let start = place.start + len - (at.end - at.start);
            *place = start..start + (place.end - place.start);
        }
    }
    // (While a script of the transaction is still running, the client is blocked for that instead.)
    if last {
        state.complete(conn, Pending::ConfigSet, Answer::Suspended);
    }
}

/// Tells the client of a change that it is in effect, or was refused with this error.
fn answer_change(
    state: &mut ServerState,
    conn: Option<ConnId>,
    answered: Option<Range<u64>>,
    error: Option<&[u8]>,
) {
    match (conn, answered) {
        (Some(conn), Some(at)) => replace_reply(state, conn, at, error),
        (Some(conn), None) => {
            let waiting = &mut state.pending.config_of_group;
            let rest = waiting.extract_if(.., |(of, _)| *of == conn).next();
            let Some((_, request)) = rest.filter(|_| error.is_none()) else {
                state.complete(conn, Pending::ConfigSet, Answer::ok_unless(error));
                return;
            };
            // The client gets the reply to that request.
            if state.complete(conn, Pending::ConfigSet, Answer::With(&|_| {}))
                && let Some(session) = state.sessions.clients.get_mut(conn)
            {
                put_in_front(session, request);
            }
        }
        (None, _) => {}
    }
}

/// Answers `CONFIG SET appendonly yes` once the first base is durable, or has failed, so that writes are refused.
pub(crate) fn confirm_append_only(state: &mut ServerState) {
    while !state.pending.awaiting_first_base.is_empty()
        && !awaits_first_base(&state.config, state.conditions, &state.persistence)
        && let Some(change) = state.pending.awaiting_first_base.pop_front()
    {
        answer_change(state, change.conn, change.answered, None);
    }
}

/// Handles the runtime's answer to the oldest configuration change that it was sent.
pub(crate) fn reconfigured(state: &mut ServerState, refused: Option<Refusal>) {
    let Some(change) = state.pending.config_changes.pop_front() else {
        return;
    };
    let Some(Refusal { name, reason }) = refused else {
        if change.conn.is_some() && change.before.is_some() && change.names.contains(&"requirepass")
        {
            set_password(state, None);
        }
        let turns_on = change.conn.is_some() && change.names.contains(&"appendonly");
        return match turns_on
            && awaits_first_base(&state.config, state.conditions, &state.persistence)
        {
            true => state.pending.awaiting_first_base.push_back(change),
            false => answer_change(state, change.conn, change.answered, None),
        };
    };
    let Some(before) = change.before else {
        let text = format!("Failed applying restored failed CONFIG SET command: {reason}");
        return state.log(LogLevel::Warning, text);
    };
    // (Redis checks a directory while parsing the values, before it applies any.)
    if name != "dir" {
        state.log(
            LogLevel::Warning,
            format!(
                "Failed applying new configuration. Possibly related to new {name} setting. Restoring previous settings."
            ),
        );
    }
    // A directive that was set again meanwhile will get an answer of its own. If that is a refusal as well, it returns
    // to the value restored here.
    let mut names = change.names;
    for later in state.pending.config_changes.iter_mut() {
        if let Some(later) = &mut later.before {
            later.restore(&before, &names);
        }
    }
    names.retain(|name| {
        !state
            .pending
            .config_changes
            .iter()
            .any(|later| later.names.contains(name))
    });
    state.config.restore(&before, &names);
    apply_changes(state, None, names, None);
    let error = ConfigError::Refused {
        name: name.into(),
        reason: reason.into(),
    };
    answer_change(
        state,
        change.conn,
        change.answered,
        Some(error.reply().as_ref()),
    );
    if change.conn.is_none() {
        // Nobody waits for a reply: the change came from reloading the configuration file.
        let text = String::from_utf8_lossy(&error.reply()).replace("ERR CONFIG SET", "Reloading");
        state.log(LogLevel::Warning, text);
    }
}

/// Gives the `edited` directives their values in `fresh`, and reads certificates again. Returns the directives that
/// cannot be changed now.
pub(crate) fn reload(
    state: &mut ServerState,
    fresh: &Config,
    edited: &[&Directive],
) -> Vec<&'static str> {
    update_replicaof(&mut state.config, &state.replication);
    let (config, pending) = (&state.config, &mut state.pending);
    let Plan { groups, refused } = reload::plan(config, state.conditions, pending, fresh, edited);
    state.config.is_everysec_chosen |= fresh.is_everysec_chosen;
    state.config.included.clone_from(&fresh.included);
    // Certificate files may have new contents under the same names.
    if !state.config.tls_cert_file.is_empty() && !groups.contains_key("tls") {
        let before = Box::new(state.config.clone());
        apply_changes(state, None, Vec::from(["tls-cert-file"]), Some(before));
    } else if groups.is_empty() {
        // The runtime expects an answer even if nothing changes.
        await_runtime(state, None);
    }
    for names in groups.into_values() {
        let before = Box::new(state.config.clone());
        state.config.restore(fresh, &names);
        apply_changes(state, None, names, Some(before));
    }
    refused
}

/// Takes `replicaof` from the replication state, since the primary can change without CONFIG SET.
fn update_replicaof(config: &mut Config, replication: &Replication) {
    let primary = replication.primary();
    config.replicaof = ReplicaOf(primary.map(|(host, port)| (host.into(), port)));
}

/// Applies changed directives, here and in the runtime. The caller applies `requirepass` to the users.
pub(crate) fn apply_changes(
    state: &mut ServerState,
    current: Option<&mut Session>,
    changed: Vec<&'static str>,
    before: Option<Box<Config>>,
) {
    if changed.is_empty() {
        return;
    }
    let conn = current.as_ref().map(|session| session.conn);
    let in_transaction = current.as_ref().is_some_and(|s| s.is(alert::MULTI));
    if in_transaction && state.config.appendonly && changed.contains(&"appendonly") {
        // (Test suites wait for its second half.)
        let text = "The append-only file was turned on in a transaction: AOF background was scheduled to start after it";
        state.log(LogLevel::Notice, text);
    }
    let names = changed.clone();
    state
        .pending
        .outbox
        .push_back(Effect::Reconfigured { names });
    // Conditions that the next commands of this turn depend on; the rest is updated after the turn.
    state.update_conditions();
    evict::configure(&mut Eviction!(state));
    stream_stats::configure(&mut state.keyspace, &state.config);
    state
        .pending
        .requests
        .push_back(DeferredRequest::Reconfigure);
    if changed.contains(&"maxmemory") {
        let (limit, used) = (state.config.maxmemory, MemoryUse!(state).used());
        if limit > 0 && limit < used {
            state.log(
                LogLevel::Warning,
                format!(
                    "WARNING: the new maxmemory value set via CONFIG SET ({limit}) is smaller than the current memory \
                     usage ({used}). This will result in key eviction and/or the inability to accept new write \
                     commands depending on the maxmemory-policy."
                ),
            );
        }
    }
    state.pending.config_changes.push_back(PendingConfigChange {
        conn,
        names: changed,
        before,
        answered: None,
    });
}

/// `CONFIG RESETSTAT`. <https://redis.io/commands/config-resetstat/>
pub(crate) fn resetstat(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.state.stats.reset();
    s.state.logs.slow_log.reset_totals();
    s.state.keyspace.store.reset_freed();
    (s.state.pool.hit_ratios).reset_counts(&mut s.state.keyspace.store, &s.state.stats);
    s.state.keyspace.store.reset_compression_counts();
    s.state.replication.reset_stats();
    s.session.out.ok();
    Ok(())
}

/// `CONFIG REWRITE`. Replies when the file is in place. <https://redis.io/commands/config-rewrite/>
pub(crate) fn rewrite(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    begin_rewrite(s, false)
}

/// CONFIG REWRITE, or with `all` DEBUG CONFIG-REWRITE-FORCE-ALL.
pub(crate) fn begin_rewrite(s: &mut Server<'_>, all: bool) -> Outcome {
    if s.state.config.config_file.is_empty() {
        return Err(CommandError::fixed(
            "ERR The server is running without a config file",
        ));
    }
    let conn = s.session.conn;
    s.state
        .pending
        .requests
        .push_back(DeferredRequest::RewriteConfig { conn, all });
    if s.session.is(alert::MULTI) || s.session.is(alert::TRUSTED) {
        // A transaction cannot wait for the file; failures appear in the log.
        s.session.out.ok();
    } else {
        s.session.begin_pending(Pending::ConfigRewrite);
    }
    Ok(())
}

/// `CONFIG HELP`. <https://redis.io/commands/config-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "CONFIG", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "GET <pattern>",
    "    Return parameters matching the glob-like <pattern> and their values.",
    "INFO <pattern> [<pattern> ...]",
    "    Describe the types and traits of the directives that match.",
    "SET <directive> <value>",
    "    Set the configuration <directive> to <value>.",
    "RESETSTAT",
    "    Reset statistics reported by the INFO command.",
    "REWRITE",
    "    Rewrite the configuration file.",
];
