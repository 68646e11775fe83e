//! One relay on its connection: sends its requests, and passes the replies on to the client.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use super::caches::ScriptForwarding;
use super::pipeline::command_of;
use super::{caches, command_timeout_us, memcached};
use crate::acl::Acl;
use crate::client::{Queued, Session};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::execute;
use crate::executor::execute::Watching;
use crate::executor::server_state::{Conditions, Pauses};
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag};
use crate::face::Now;
use crate::features::forwarding::gate::not_in_transaction;
use crate::features::forwarding::plan::{self, error};
use crate::features::forwarding::state::pool::{Identity, Lease};
use crate::features::forwarding::state::relays::{Entry, Note, Relay, Relayed};
use crate::features::forwarding::state::{Forwarding, Watch};
use crate::features::forwarding::write_reply;
use crate::features::group::gate as leader_gate;
use crate::features::long_commands::state::KeptRequest;
use crate::features::peers::state::calls::{Calls, Ended, Peer};
use crate::features::scripting::state::Scripts;
use crate::features::tracking;
use crate::replication::{NOT_LEADER, Replication};
use crate::resp::{Decoded, Limits, Partial, RawReply, decode, write_command};
use crate::value::number::parse_i64;

view! {
    /// What relays need to send requests and to answer their clients.
    pub(super) struct Relaying {
        reads {
            acl: Acl,
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            index: Index,
            pauses: Pauses,
            replication: Replication,
            scripts: Scripts,
            suspended: Suspended,
        }
        writes { calls: Calls, forwarding: Forwarding, keyspace: Keyspace, stats: Stats }
    }
}

/// The pause before requests are sent to the same leader again, in microseconds.
const PAUSE_US: u64 = 10_000;

/// A relay with its client, both taken out of the server's state.
pub(super) struct Exchange<'a> {
    pub cx: Relaying<'a>,
    pub session: &'a mut Session,
    pub relay: &'a mut Relay,
    pub now: Now,
}

fn words(queued: &Queued) -> Vec<&[u8]> {
    queued.args.iter().map(|a| a.of(&queued.request)).collect()
}

impl Exchange<'_> {
    fn first_is(&self, is_meant: impl Fn(&Command) -> bool) -> bool {
        let first = self.relay.entries.front();
        (first.and_then(|entry| command_of(self.cx.index, entry))).is_some_and(is_meant)
    }

    fn is_exec(&self) -> bool {
        self.first_is(|command| command.is(flag::EXEC))
    }

    fn is_watch(&self) -> bool {
        self.first_is(|command| command.has(Properties::WATCHES))
    }

    /// The commands of the client's transaction.
    fn queued(&self) -> impl Iterator<Item = (&'static Command, &Queued)> {
        let queue = self.session.multi.iter().flat_map(|multi| &multi.queue);
        queue.map(|queued| (self.cx.index.all()[usize::from(queued.number)], queued))
    }

    // ── Sending ─────────────────────────────────────────────────────────────────────────────────

    /// Sends all requests, unless the only one can be answered at once.
    pub(crate) fn send(&mut self, peer: Peer) {
        if let Some(CommandError(why)) = self.flaw_of_transaction() {
            let why = String::from_utf8_lossy(&why);
            return self.fail(1, &discarded(&why));
        }
        let Some(lease) = self.lease(peer) else {
            // Nobody can tell whether the watched keys have changed.
            let reply = match self.is_exec() {
                true => plan::aborted(self.session.out.resp3),
                false => Bytes::from_static(b"+OK\r\n"),
            };
            return self.answer(&reply);
        };
        let mut bytes = Vec::new();
        let (cx, session) = (&mut self.cx, &*self.session);
        for entry in &mut self.relay.entries {
            encode(cx, session, entry, &mut bytes);
        }
        cx.calls.send_encoded(lease.call, bytes.into());
        cx.forwarding.owners.insert(lease.call, session.conn);
        self.relay.lease = Some(lease);
    }

    /// The error for a transaction with a command that would concern the wrong connection or server.
    fn flaw_of_transaction(&self) -> Option<CommandError> {
        let means_the_same = |command: &Command| {
            leader_gate::needs_leader(command)
                || command.is(flag::NO_STATE)
                || command.has(Properties::ANY_NODE)
                || command.has(Properties::SHOWS)
        };
        let (flawed, _) = self
            .queued()
            .find(|(command, _)| !means_the_same(command))?;
        Some(not_in_transaction(flawed))
    }

    /// A connection for the requests; `None` if they need the one that watches keys, and that is of no use any more.
    fn lease(&mut self, peer: Peer) -> Option<Lease> {
        let (is_exec, is_watch) = (self.is_exec(), self.is_watch());
        let cx = &mut self.cx;
        let identity = Identity::in_group(cx.acl, self.session);
        if is_exec && !self.session.watched.is_empty() {
            return None;
        }
        let watch = cx.forwarding.watches.get_mut(&self.session.conn);
        let Some(watch) = watch.filter(|_| is_exec || is_watch) else {
            let pool = &mut cx.forwarding.pool;
            return Some(pool.lease(cx.calls, cx.config, peer, &identity));
        };
        let lease = watch.lease.take()?;
        if lease.fits(&peer, &identity) && !cx.calls.has_ended(lease.call) {
            return Some(lease);
        }
        cx.calls.close(lease.call);
        None
    }

    // ── Receiving ───────────────────────────────────────────────────────────────────────────────

    /// Handles what has arrived. Afterwards the relay has a connection only if it still waits for that.
    pub(crate) fn receive(&mut self) {
        let Some(lease) = self.relay.lease.take() else {
            return;
        };
        let (is_exec, is_watch) = (self.is_exec(), self.is_watch());
        let selects = self.queued().any(|(command, _)| command.is(flag::SELECT));
        let outcome = self.read(&lease);
        if outcome == Ok(false) {
            self.relay.lease = Some(lease);
            return;
        }
        let (cx, conn) = (&mut self.cx, self.session.conn);
        cx.forwarding.owners.remove(&lease.call);
        let is_leader = cx.forwarding.relays.route.leads_to(&lease);
        let is_usable = outcome.is_ok()
            && is_leader
            && !cx.calls.has_ended(lease.call)
            && !(is_exec && selects);
        let watch = cx.forwarding.watches.get_mut(&conn);
        match watch.filter(|_| is_watch) {
            _ if !is_usable => cx.calls.close(lease.call),
            Some(watch) => watch.lease = Some(lease),
            None => cx.forwarding.pool.give_back(lease, self.now),
        }
        if let Err(ended) = outcome {
            self.relay.retry_us = self.now.mono_us + if is_leader { PAUSE_US } else { 0 };
            self.on_ended(ended);
        }
    }

    /// True if all replies have come.
    fn read(&mut self, lease: &Lease) -> Result<bool, Ended> {
        while !self.relay.entries.is_empty() {
            let Some(reply) = self.cx.calls.reply(lease.call)? else {
                return self.check_patience(lease).map(|()| false);
            };
            match Note::parse(&reply) {
                None => self.on_reply(reply)?,
                Some(Note::Refused) => return Err(Ended::Unreachable("it does not serve".into())),
                Some(Note::Blocked(request)) => self.on_blocked(request),
                Some(Note::Part(bytes)) => self.session.out.raw(bytes),
            }
        }
        Ok(true)
    }

    /// A leader that answers the group's hellos may take any time, as a single server may. One that has been replaced has one
    /// timeout for its last replies, if those cannot be had elsewhere.
    fn check_patience(&mut self, lease: &Lease) -> Result<(), Ended> {
        let (cx, relay, now_us) = (&self.cx, &mut *self.relay, self.now.mono_us);
        let is_leader = cx.forwarding.relays.route.leads_to(lease);
        if !cx.calls.has_sent(lease.call) {
            return match is_leader && now_us < relay.deadline_us {
                true => Ok(()),
                false => Err(Ended::Unreachable("it does not answer".into())),
            };
        }
        if is_leader {
            relay.patience_us = None;
            return Ok(());
        }
        let timeout_us = cx.replication.group().settings().timeout_us();
        let until_us = *relay.patience_us.get_or_insert(now_us + timeout_us);
        match now_us < until_us && relay.entries.iter().any(|entry| entry.writes) {
            true => Ok(()),
            false => Err(Ended::Broken("it does not answer".into())),
        }
    }

    fn on_blocked(&mut self, request: &[u8]) {
        self.relay.is_blocked = true;
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let mut places = Vec::new();
        if let Ok(Decoded::Command { .. }) =
            decode(request, &mut Partial::default(), &mut places, &limits)
            && let Relayed::Command(kept) = &mut self.relay.entries[0].request
            && self.cx.index.all()[kept.number].arity_ok(places.len())
        {
            let words: Vec<&[u8]> = places.iter().map(|place| place.of(request)).collect();
            *kept = KeptRequest::new(kept.number, &words);
        }
    }

    fn on_reply(&mut self, reply: Bytes) -> Result<(), Ended> {
        let failure = RawReply(&reply).error();
        if self.is_exec() {
            return self.on_reply_in_transaction(reply);
        }
        if failure == Some(NOT_LEADER.as_bytes()) && self.first_is(|it| it.is(flag::ADMIN)) {
            // The order has waited for a handover. It was not begun, and no request follows it.
            return Err(Ended::Unreachable("it does not lead".into()));
        }
        if self.is_watch() && failure.is_none() {
            let watch = Watch {
                slot: 0,
                lease: None,
            };
            (self.cx.forwarding.watches).insert(self.session.conn, watch);
        }
        if let Some(sha) = self.relay.entries[0].script.filter(|_| failure.is_none()) {
            caches::note_sent(&mut self.cx.forwarding.relays, sha);
        }
        self.answer(&reply);
        Ok(())
    }

    fn on_reply_in_transaction(&mut self, reply: Bytes) -> Result<(), Ended> {
        let text = |reply: &Bytes| Some(String::from_utf8_lossy(RawReply(reply).error()?).into());
        let queued = (self.session.multi.as_ref()).map_or(0, |multi| multi.queue.len());
        self.relay.replies += 1;
        if self.relay.replies <= queued + 1 {
            match RawReply(&reply).error().is_some() {
                // After it has refused MULTI, the leader executes nothing.
                true if self.relay.replies == 1 => {
                    return Err(Ended::Refused(text(&reply).unwrap_or_default()));
                }
                true => drop(self.relay.early_error.get_or_insert(reply)),
                false => {}
            }
            return Ok(());
        }
        let early: Option<String> = self.relay.early_error.as_ref().and_then(text);
        match early {
            Some(why) => self.fail(1, &discarded(&why)),
            None => {
                self.session.db = self.selected_db(&reply).unwrap_or(self.session.db);
                self.answer(&reply);
            }
        }
        Ok(())
    }

    /// The database that a transaction with this reply has selected.
    fn selected_db(&self, reply: &Bytes) -> Option<usize> {
        self.queued().find(|(c, _)| c.is(flag::SELECT))?;
        let outcomes = self.queued().zip(RawReply(reply).elements());
        let selects =
            outcomes.filter(|((c, _), reply)| c.is(flag::SELECT) && reply.error().is_none());
        let ((_, last), _) = selects.last()?;
        let db = usize::try_from(parse_i64(words(last)[1])?).ok()?;
        (db < self.cx.keyspace.store.databases().len()).then_some(db)
    }

    /// The connection has ended before all its replies.
    fn on_ended(&mut self, ended: Ended) {
        let relay = &mut *self.relay;
        if core::mem::take(&mut relay.is_blocked) {
            relay.deadline_us = self.now.mono_us + command_timeout_us(self.cx.config);
        }
        (relay.replies, relay.early_error, relay.patience_us) = (0, None, None);
        match ended {
            Ended::Refused(why) if !why.starts_with("LOADING ") => {
                let text = match why.starts_with("NOPERM ") {
                    true => why,
                    false => format!("ERR The leader refuses forwarded commands: {why}"),
                };
                self.fail(usize::MAX, &text);
            }
            Ended::Broken(why) => {
                // A read that was repeated could see a write that its client has sent after it.
                let last_write = relay.entries.iter().rposition(|entry| entry.writes);
                let text =
                    format!("IOERR The leader may or may not have executed the command: {why}");
                relay.obstacle = Some(why);
                self.fail(last_write.map_or(0, |at| at + 1), &text);
            }
            Ended::Unreachable(why) | Ended::Refused(why) => relay.obstacle = Some(why),
        }
    }

    // ── Answering ───────────────────────────────────────────────────────────────────────────────

    /// Answers the first requests, at most `count`, with an error.
    pub(crate) fn fail(&mut self, count: usize, text: &str) {
        let reply = error(text);
        for _ in 0..count.min(self.relay.entries.len()) {
            self.cx.stats.error(text.as_bytes());
            self.answer(&reply);
        }
    }

    /// Answers the first request.
    fn answer(&mut self, reply: &Bytes) {
        if self.is_exec() {
            execute::discard(&mut Watching!(self.cx), self.session);
            tracking::end_caching(self.session, None);
        }
        let entry = self.relay.entries.pop_front().expect("a request waits");
        self.relay.is_blocked = false;
        self.relay.deadline_us = self.now.mono_us + command_timeout_us(self.cx.config);
        self.session.commands += 1;
        let Relayed::Memcached(frame, request) = entry.request else {
            return write_reply(self.session, reply);
        };
        self.session.skip_bytes = frame.skip();
        let (out, reply) = (&mut self.session.out, RawReply(reply));
        match reply.error() {
            Some(error) => memcached::write_error(out, (frame, &request), error),
            None => out.raw(reply.bulk().unwrap_or_default()),
        }
    }
}

fn discarded(why: &str) -> String {
    let why = why.strip_prefix("ERR ").unwrap_or(why);
    format!("EXECABORT Transaction discarded because of: {why}")
}

/// Appends a request as the leader gets it.
fn encode(cx: &mut Relaying<'_>, session: &Session, entry: &mut Entry, bytes: &mut Vec<u8>) {
    let request = match &entry.request {
        Relayed::Command(request) => request,
        Relayed::Memcached(_, request) => return write_command(bytes, &[request]),
    };
    let mut append = |number: usize, words: &[&[u8]], request: &[u8], bytes: &mut Vec<u8>| {
        let command = cx.index.all()[number];
        caches::track(&cx.forwarding.relays, cx.keyspace, session, command, words);
        let (script, instead) =
            caches::prepare_script(&mut ScriptForwarding!(cx), session, command, words);
        bytes.extend_from_slice(instead.as_deref().unwrap_or(request));
        script
    };
    if let Some(multi) = &session.multi {
        write_command(bytes, &[b"MULTI"]);
        for queued in &multi.queue {
            append(queued.number.into(), &words(queued), &queued.request, bytes);
        }
    }
    entry.script = append(request.number, &request.words(), &request.bytes, bytes);
}
