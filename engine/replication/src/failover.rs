//! FAILOVER: a primary hands its role to one of its replicas, without losing a write.
//!
//! ```text
//! FAILOVER ─▶ waiting-for-sync ──── a replica has acknowledged all ──▶ failover-in-progress ─┬─ +CONTINUE ─▶ done
//!  writes are paused     │ timeout                     we connect to it: PSYNC … FAILOVER    │
//!                        └─────────▶ aborted (with FORCE: continued)   makes it the primary  └─ refused ──▶ aborted
//! ```
//!
//! During a failover nothing is written and no PING is sent, so the end of the stream does not move. The replica has
//! our whole history, so we can continue from it as its replica. <https://redis.io/commands/failover/>
//!
//! The replica may restart with older data after it has acknowledged all. So unless the failover is forced, the request
//! ends with `SYNCED`, and the replica refuses it if it lacks something. Redis and Valkey ignore that word.

use super::primary::{Link, LinkState};
use super::{Action, Replication, SyncRequest};
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::Now;
use reprise_base::journal::Journal;
use reprise_value::number::parse_i64;

const INCOMPLETE_TARGET: &str =
    "ERR FAILOVER target replica is incomplete: see its INFO replication, or use FORCE.";

/// A running failover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failover {
    /// The replica has all data, and we are connecting to it as our new primary.
    in_progress: bool,
    target: Option<(String, u16)>,
    until_us: Option<u64>,
    force: bool,
}

/// Why a replica is asked to take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Handover {
    /// The time is over.
    Forced,
    /// The replica has acknowledged the whole stream.
    Synced,
}

/// The arguments of FAILOVER.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailoverRequest {
    /// The replica that is to become primary; `None` for any.
    pub target: Option<(String, u16)>,
    /// How long to wait for the replica to catch up, in milliseconds; `None` for no limit.
    pub timeout_ms: Option<u64>,
    /// After the timeout, fail over even if the replica has not caught up.
    pub force: bool,
}

/// Where a replica can be asked to take over. A client that only reads the stream announces no port.
fn address(link: &Link) -> Option<(&str, u16)> {
    let port = u16::try_from(link.replconf.port).ok()?;
    (port != 0).then(|| (link.ip(), port))
}

impl Replication {
    fn replica(&self, host: &str, port: u16) -> Option<&Link> {
        let is = |link: &&Link| address(link) == Some((host, port));
        self.serving.links.iter().find(is)
    }

    /// Starts a FAILOVER. Pause writes until [`Action::FailoverOver`].
    ///
    /// # Errors
    /// The reason why it cannot start, as worded by Redis.
    pub fn begin_failover(
        &mut self,
        now: Now,
        request: FailoverRequest,
    ) -> Result<(), &'static str> {
        if self.failover.is_some() {
            return Err("ERR FAILOVER already in progress.");
        }
        if self.following() {
            return Err("ERR FAILOVER is not valid when server is a replica.");
        }
        let targets = || (self.serving.links.iter()).filter(|link| address(link).is_some());
        if targets().next().is_none() {
            return Err("ERR FAILOVER requires connected replicas.");
        }
        if request.force && (request.target.is_none() || request.timeout_ms.is_none()) {
            return Err(
                "ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
            );
        }
        match &request.target {
            Some((host, port)) => {
                match self.replica(host, *port) {
                    None => return Err("ERR FAILOVER target HOST and PORT is not a replica."),
                    Some(link) if link.state != LinkState::Online => {
                        return Err("ERR FAILOVER target replica is not online.");
                    }
                    Some(link) if link.replconf.is_incomplete && !request.force => {
                        return Err(INCOMPLETE_TARGET);
                    }
                    Some(_) => {}
                }
                self.out
                    .notice(format!("FAILOVER requested to {host}:{port}."));
            }
            None if targets().all(|link| link.replconf.is_incomplete) => {
                return Err(INCOMPLETE_TARGET);
            }
            None => self.out.notice("FAILOVER requested to any replica."),
        }
        self.serving.hold_stream(true);
        self.failover = Some(Failover {
            in_progress: false,
            target: request.target,
            until_us: (request.timeout_ms)
                .map(|ms| now.mono_us.saturating_add(ms.saturating_mul(1000))),
            force: request.force,
        });
        Ok(())
    }

    /// Whether a failover is running.
    pub fn failing_over(&self) -> bool {
        self.failover.is_some()
    }

    /// The state as shown by INFO.
    pub(crate) fn failover_state(&self) -> &'static str {
        match &self.failover {
            None => "no-failover",
            Some(failover) if failover.in_progress => "failover-in-progress",
            Some(_) => "waiting-for-sync",
        }
    }

    /// Aborts a failover.
    pub fn abort_failover(&mut self, now: Now, journal: &mut Journal, reason: &str) {
        let Some(failover) = &self.failover else {
            return;
        };
        let target = match &failover.target {
            Some((host, port)) => format!("{host}:{port}"),
            None => "any replica".into(),
        };
        self.out
            .notice(format!("FAILOVER to {target} aborted: {reason}"));
        if failover.in_progress {
            self.unset_primary(now, journal);
        }
        self.end_failover();
    }

    fn end_failover(&mut self) {
        self.failover = None;
        self.serving.hold_stream(false);
        self.out.push(Action::FailoverOver);
    }

    /// Handles the target's reply to PSYNC … FAILOVER.
    pub(super) fn failover_answered(&mut self, now: Now, journal: &mut Journal, accepted: bool) {
        if accepted {
            self.end_failover();
        } else {
            self.abort_failover(now, journal, "Failover target rejected psync request");
        }
    }

    /// Advances a running failover.
    pub fn advance_failover(&mut self, now: Now, journal: &mut Journal) {
        let Some(failover) = self.failover.as_mut().filter(|f| !f.in_progress) else {
            return;
        };
        if failover.until_us.is_some_and(|until| until <= now.mono_us) {
            let (true, Some((host, port))) = (failover.force, failover.target.clone()) else {
                return self.abort_failover(now, journal, "Replica never caught up before timeout");
            };
            self.out.notice(format!(
                "FAILOVER to {host}:{port} time out exceeded, failing over."
            ));
            return self.hand_over(now, journal, &host, port, Handover::Forced);
        }
        let end = journal.end();
        let is_synced = |link: &&Link| {
            link.state == LinkState::Online
                && link.ack_offset == end
                && !link.replconf.is_incomplete
        };
        let target = (failover.target.as_ref()).map(|(host, port)| (host.as_str(), *port));
        let mut synced = (self.serving.links.iter().filter(is_synced)).filter_map(address);
        let Some((host, port)) = synced.find(|at| target.is_none_or(|target| target == *at)) else {
            return;
        };
        let host = host.to_string();
        failover.target = Some((host.clone(), port));
        self.out.notice(format!(
            "Failover target {host}:{port} is synced, failing over."
        ));
        self.hand_over(now, journal, &host, port, Handover::Synced);
    }

    fn hand_over(&mut self, now: Now, journal: &mut Journal, host: &str, port: u16, why: Handover) {
        if let Some(failover) = &mut self.failover {
            failover.in_progress = true;
        }
        self.set_primary(now, journal, host, port);
        if let Some(following) = &mut self.following {
            following.request_failover(why);
        }
    }

    /// The old primary hands over to us (PSYNC … FAILOVER).
    pub(super) fn promote_on_request(
        &mut self,
        now: Now,
        journal: &mut Journal,
        request: &SyncRequest<'_>,
    ) -> Result<(), String> {
        let replid = String::from_utf8_lossy(request.args[1]);
        self.out
            .warning(format!("Failover request received for replid {replid}."));
        let Some(following) = &self.following else {
            return Err("ERR PSYNC FAILOVER can't be sent to a master.".into());
        };
        if !self.ids.current().matches(request.args[1]) {
            return Err("ERR PSYNC FAILOVER replid must match my replid.".into());
        }
        let says_synced =
            (request.args.get(4)).is_some_and(|arg| arg.eq_ignore_ascii_case(b"synced"));
        let is_behind =
            parse_i64(request.args[2]).is_some_and(|next| next > journal.end() as i64 + 1);
        // Even FORCE chooses a replica that is online: if we never were, it meant an earlier process.
        if is_behind && (says_synced || !following.has_synced()) {
            return Err("ERR PSYNC FAILOVER offset is ahead of my data.".into());
        }
        self.unset_primary(now, journal);
        self.out.notice(format!(
            "MASTER MODE enabled (failover request from '{}')",
            request.client_info
        ));
        Ok(())
    }
}
