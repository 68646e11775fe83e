//! Replication commands, for primaries and replicas.

use alloc::format;
use alloc::string::String;

use super::{demotion, own_keys};
use crate::changes::author_tag_text;
use crate::client::{WaitCondition, alert};
use crate::cluster::{Cluster, ledger};
use crate::data::error::{CommandError, Outcome};
use crate::data::string::integer;
use crate::executor::describe::ClientFacts;
use crate::executor::server_state::Server;
use crate::face::{Effect, LogLevel};
use crate::features::cluster::slot_ledger;
use crate::features::cluster::slot_ledger::Ledger;
use crate::features::forwarding::state::receipts;
use crate::features::group::gate::is_on_sentinel_port;
use crate::features::recording::authors;
use crate::features::replication::own_keys::Adoption;
use crate::features::settings::commands::apply;
use crate::features::settings::state::record;
use crate::persistence::Persistence;
use crate::replication::{
    FailoverRequest, OTHER_NODE, ReplconfReply, Replication, Role, SyncReply, SyncRequest,
    mark_text, meant_node,
};
use crate::resp::is_host;
use crate::store::{ItemMeta, Signal};
use crate::value::number::parse_i64;

/// `REPLICAOF host port | NO ONE`. <https://redis.io/commands/replicaof/>
pub(crate) fn replicaof(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.state.config.cluster_enabled {
        return Err(CommandError::fixed(
            "ERR REPLICAOF not allowed in cluster mode.",
        ));
    }
    if s.state.replication.group().is_active() {
        return Err(CommandError::fixed(
            "ERR REPLICAOF not allowed in a group: its members elect their leader.",
        ));
    }
    if s.state.replication.failing_over() {
        return Err(CommandError::fixed(
            "ERR REPLICAOF not allowed while failing over.",
        ));
    }
    let state = &mut *s.state;
    if args[1].eq_ignore_ascii_case(b"no") && args[2].eq_ignore_ascii_case(b"one") {
        state.suspended.next_primary = None;
        if state.replication.following() {
            state
                .replication
                .unset_primary(s.now, &mut state.keyspace.journal);
            own_keys::adopt(&mut Adoption!(state));
            // Later commands of this turn are executed by a primary.
            state.update_conditions();
            let client = ClientFacts!(s.state).describe(s.session, s.now);
            s.state.log(
                LogLevel::Notice,
                format!("MASTER MODE enabled (user request from '{client}')"),
            );
        }
        s.session.out.ok();
        return Ok(());
    }
    if s.session.is(alert::REPLICA) {
        return Err(CommandError::fixed(
            "ERR Command is not valid when client is a replica.",
        ));
    }
    let port = parse_i64(args[2]).and_then(|port| u16::try_from(port).ok());
    let port = port.ok_or(CommandError::fixed("ERR Invalid master port"))?;
    if !is_host(args[1]) {
        return Err(CommandError::fixed("ERR Invalid master host"));
    }
    let host = String::from_utf8_lossy(args[1]).into_owned();
    if state
        .replication
        .primary()
        .is_some_and(|(h, p)| p == port && h.eq_ignore_ascii_case(&host))
    {
        s.session
            .out
            .simple("OK Already connected to specified master");
        return Ok(());
    }
    demotion::order(state, s.session, s.now, (host, port))?;
    s.session.out.ok();
    Ok(())
}

/// `SLAVEOF host port`: the old name of REPLICAOF. <https://redis.io/commands/slaveof/>
pub(crate) fn slaveof(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    replicaof(s, args)
}

/// `FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]`. <https://redis.io/commands/failover/>
pub(crate) fn failover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let state = &mut *s.state;
    if state.config.cluster_enabled {
        return Err(CommandError::fixed(
            "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.",
        ));
    }
    if state.replication.group().is_active() {
        return Err(CommandError::fixed(
            "ERR FAILOVER not allowed in a group. Use GROUP HANDOVER instead.",
        ));
    }
    if let [_, word] = args
        && word.eq_ignore_ascii_case(b"abort")
    {
        if !state.replication.failing_over() {
            return Err(CommandError::fixed("ERR No failover in progress."));
        }
        (state.replication).abort_failover(
            s.now,
            &mut state.keyspace.journal,
            "Failover manually aborted",
        );
        s.session.out.ok();
        return Ok(());
    }
    let mut request = FailoverRequest::default();
    let mut rest = &args[1..];
    loop {
        rest = match rest {
            [] => break,
            [word, ms, more @ ..]
                if word.eq_ignore_ascii_case(b"timeout") && request.timeout_ms.is_none() =>
            {
                let ms = u64::try_from(integer(ms)?).ok().filter(|&ms| ms > 0);
                request.timeout_ms = Some(ms.ok_or(CommandError::fixed(
                    "ERR FAILOVER timeout must be greater than 0",
                ))?);
                more
            }
            [word, host, port, more @ ..]
                if word.eq_ignore_ascii_case(b"to") && request.target.is_none() =>
            {
                // (No replica has an invalid port.)
                let port = u16::try_from(integer(port)?).unwrap_or(0);
                request.target = Some((String::from_utf8_lossy(host).into_owned(), port));
                more
            }
            [word, more @ ..] if word.eq_ignore_ascii_case(b"force") && !request.force => {
                request.force = true;
                more
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    if state.suspended.next_primary.is_some() {
        return Err(CommandError::fixed(
            "ERR FAILOVER is not valid when server is a replica.",
        ));
    }
    (state.replication)
        .begin_failover(s.now, request)
        .map_err(CommandError::fixed)?;
    state.update_pause();
    s.session.out.ok();
    Ok(())
}

/// `REPLCONF option value [option value …]`, sent by replicas and primaries. <https://redis.io/commands/replconf/>
pub(crate) fn replconf(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (state, conn) = (&mut *s.state, s.session.conn);
    if let Some(text) = author_tag_text(args).filter(|_| s.session.is(alert::TRUSTED)) {
        // (In a file it says nothing about the changes to come.)
        if s.session.id != 0 {
            authors::hear_author_tag(&mut state.keyspace, text);
        }
        return Ok(());
    }
    // (Only a primary's stream has a session with an ID, and a place in the journal.)
    let end = (s.session.is_primary() && s.session.id != 0 && state.config.declares_group())
        .then(|| state.keyspace.journal.end() + state.running.stream_bytes);
    if let Some(text) = receipts::of_command(args).filter(|_| s.session.is(alert::TRUSTED)) {
        if let Some(end) = end {
            state.forwarding.receipts.keep(s.now, end, text);
        }
        return Ok(());
    }
    if let Some(text) = mark_text(args).filter(|_| s.session.is(alert::TRUSTED)) {
        if let Some(end) = end {
            let (receipts, journal) = (&mut state.forwarding.receipts, &state.keyspace.journal);
            if !text.iter().all(u8::is_ascii_digit) {
                receipts.begin_term(journal.data_end());
            }
            receipts.note_mark(end);
        }
        // (An incomplete replica does not have the data that the mark stands for.)
        if !state.replication.has_unapplied() {
            state.replication.apply_mark(text);
        }
        return Ok(());
    }
    if let Some(text) = ledger::text_of(args).filter(|_| s.session.is(alert::TRUSTED)) {
        slot_ledger::receive_ledger(&mut Ledger!(state), s.now, text);
        return Ok(());
    }
    if let Some(text) = record::text_of(args).filter(|_| s.session.is(alert::TRUSTED)) {
        apply::receive_text(state, text);
        return Ok(());
    }
    if let Some((key, item)) = ItemMeta::of_command(args).filter(|_| s.session.is(alert::TRUSTED)) {
        state.keyspace.write(Signal::None, |store| {
            store.set_item_by_name(s.session.db, key, item);
        });
        state.keyspace.effects.log_only(s.session.db, args);
        state.keyspace.changes += 1;
        return Ok(());
    }
    let is_me = |name: &[u8]| {
        (state.cluster.as_ref()).is_some_and(|cluster| cluster.nodes().me().id.as_bytes() == name)
    };
    if meant_node(args).is_some_and(|name| !is_me(name)) {
        return Err(CommandError::fixed(OTHER_NODE));
    }
    if let Some(status) = state.replication.group_report(conn, args) {
        s.session.out.simple(&status.map_err(CommandError::fixed)?);
        return Ok(());
    }
    match (state.replication).replconf(s.now, &mut state.keyspace.journal, conn, args) {
        ReplconfReply::Ok => s.session.out.ok(),
        ReplconfReply::Silent => {}
        ReplconfReply::Error(error) => return Err(CommandError::text(error)),
    }
    Ok(())
}

/// `PSYNC replicationid offset`, sent by replicas. <https://redis.io/commands/psync/>
pub(crate) fn psync(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.session.conn.is_remote() {
        return Err(CommandError::fixed("ERR Replication cannot be forwarded"));
    }
    if s.state.group.settings.are_hidden_from(s.session) {
        return Err(CommandError::fixed(
            "NOPERM Only a user with all rights may replicate this data: it has the users and keys of a group",
        ));
    }
    // A new node may have got the address of a primary that is down. That one's replicas must keep their data.
    let is_new =
        |cluster: &Cluster| cluster.nodes().len() == 1 && cluster.nodes().ranges().is_empty();
    if s.state.cluster.as_deref().is_some_and(is_new)
        && s.state.replication.is_server(s.session.conn)
    {
        return Err(CommandError::fixed(
            "NOMASTERLINK Can't SYNC while I know no other node and have no slots",
        ));
    }
    let client = ClientFacts!(s.state).describe(s.session, s.now);
    let request = SyncRequest {
        conn: s.session.conn,
        client: s.session.id,
        peer: &s.session.peer,
        args,
        output_pending: s.session.out.pending() > 0,
        client_info: &client,
    };
    let state = &mut *s.state;
    if state.config.cluster_enabled && request.wants_failover() {
        return Err(CommandError::fixed(
            "ERR PSYNC FAILOVER not allowed in cluster mode.",
        ));
    }
    if state.replication.group().is_active() && request.wants_failover() {
        return Err(CommandError::fixed(
            "ERR PSYNC FAILOVER not allowed in a group.",
        ));
    }
    (state.replication)
        .obey_failover(s.now, &mut state.keyspace.journal, &request)
        .map_err(CommandError::text)?;
    if !state.replication.following() {
        // Before the old primary is told whether it can continue.
        own_keys::adopt(&mut Adoption!(state));
    }
    match (state.replication).answer_sync(s.now, &mut state.keyspace.journal, &request) {
        SyncReply::Error(error) => return Err(CommandError::text(error)),
        SyncReply::Ignored => {}
        SyncReply::Status(text) => s.session.out.simple(text),
        SyncReply::Taken => {
            s.session.set(alert::REPLICA, true);
            if state.config.repl_disable_tcp_nodelay {
                let conn = s.session.conn;
                state.pending.outbox.push_back(Effect::Delay { conn });
            }
        }
    }
    Ok(())
}

/// `SYNC`, sent by replicas. <https://redis.io/commands/sync/>
pub(crate) fn sync(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    psync(s, args)
}

/// `ROLE`. <https://redis.io/commands/role/>
pub(crate) fn role(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let is_sentinel = is_on_sentinel_port(&s.state.config, s.session);
    let (config, out) = (&s.state.config, &mut s.session.out);
    if is_sentinel {
        out.array(2);
        out.bulk(b"sentinel");
        out.array(1);
        out.bulk(config.group_name.as_bytes());
        return Ok(());
    }
    match s.state.replication.role(&s.state.keyspace.journal) {
        Role::Primary { offset, replicas } => {
            out.array(3);
            out.bulk(b"master");
            out.int(offset as i64);
            out.array(replicas.len());
            for replica in replicas {
                out.array(3);
                out.bulk(replica.ip.as_bytes());
                out.bulk_int(replica.port);
                out.bulk_int(replica.offset as i64);
            }
        }
        Role::Replica {
            host,
            port,
            state,
            offset,
        } => {
            out.array(5);
            out.bulk(b"slave");
            out.bulk(host.as_bytes());
            out.int(i64::from(port));
            out.bulk(state.as_bytes());
            out.int(offset);
        }
    }
    Ok(())
}

/// `CLIENT DIRTY-READS ON | OFF`, of Reprise: whether this connection's reads may show writes that `min-replicas-to-ack`
/// replicas have not acknowledged yet.
pub(crate) fn dirty_reads(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.dirty_reads = match args[2].to_ascii_lowercase().as_slice() {
        b"on" => true,
        b"off" => false,
        _ => return Err(CommandError::SYNTAX),
    };
    s.session.out.ok();
    Ok(())
}

/// `WAIT numreplicas timeout`. <https://redis.io/commands/wait/>
pub(crate) fn wait(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.state.replication.following() {
        return Err(CommandError::fixed(
            "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica \
             is configured to be writable (which is not the default) writes to replicas are just local and are \
             not propagated.",
        ));
    }
    let condition = WaitCondition {
        offset: awaited_offset(s),
        replicas: integer(args[1])?,
        on_disk: None,
    };
    let until_us = crate::data::waiting::timeout_milliseconds(args[2], s.now)?;
    wait_for(s, condition, until_us)
}

/// `WAITAOF numlocal numreplicas timeout`. <https://redis.io/commands/waitaof/>
pub(crate) fn waitaof(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let local = match integer(args[1])? {
        0 => false,
        1 => true,
        _ => {
            return Err(CommandError::fixed(
                "ERR value is out of range, value must between 0 and 1",
            ));
        }
    };
    let replicas = parse_i64(args[2]).filter(|n| *n >= 0);
    let replicas = replicas.ok_or(CommandError::fixed(
        "ERR value is out of range, must be positive",
    ))?;
    let until_us = crate::data::waiting::timeout_milliseconds(args[3], s.now)?;
    if s.state.replication.following() {
        return Err(CommandError::fixed(
            "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just \
             local and are not propagated.",
        ));
    }
    let condition = WaitCondition {
        offset: awaited_offset(s),
        replicas,
        on_disk: Some(local),
    };
    if let Some(error) = condition.error(s.state.config.appendonly) {
        return Err(CommandError::fixed(error));
    }
    wait_for(s, condition, until_us)
}

/// Up to where the journal has the client's writes. In a group they may have come on other connections, or to other leaders.
fn awaited_offset(s: &Server<'_>) -> u64 {
    match s.state.replication.group().is_active() {
        true => s.state.keyspace.journal.data_end(),
        false => s.session.last_offset,
    }
}

fn wait_for(s: &mut Server<'_>, condition: WaitCondition, until_us: Option<u64>) -> Outcome {
    if core::mem::take(&mut s.session.has_forwarded_writes) {
        return Err(CommandError::fixed(
            "ERR This node cannot wait for writes that it has forwarded: use min-replicas-to-ack",
        ));
    }
    let progress = wait_state(&condition, &s.state.replication, &s.state.persistence);
    // Blocking in a transaction or script would block all other clients.
    let may_wait = s.session.alerts & (alert::MULTI | alert::TRUSTED) == 0;
    if condition.is_met(progress) || !may_wait {
        condition.answer(progress, &mut s.session.out);
        return Ok(());
    }
    s.state.replication.request_acks();
    let until_us = s.session.kept_deadline_us().or(until_us);
    (s.state.sessions).await_replicas(s.session, condition, until_us);
    Ok(())
}

/// WAIT: false, and how many replicas have acknowledged the offset. WAITAOF: whether our own append-only file is synced
/// up to it, and how many replicas have synced theirs.
pub(crate) fn wait_state(
    condition: &WaitCondition,
    replication: &Replication,
    persistence: &Persistence,
) -> (bool, i64) {
    let offset = condition.offset;
    match condition.on_disk {
        None => (false, replication.acked_replicas(offset) as i64),
        Some(_) => {
            let synced = persistence.synced_offset();
            let ours = synced.is_some_and(|synced| synced >= offset);
            (ours, replication.synced_replicas(offset) as i64)
        }
    }
}
