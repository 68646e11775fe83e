//! SYNC and PSYNC: whether a replica can continue from the backlog or needs a snapshot.

use super::channel::common_way;
use super::recall::READS_FILE;
use super::{Filter, Link, LinkState, Serving};
use crate::id::ReplId;
use crate::{Context, Ids, MAX_OFFSET};
use alloc::format;
use alloc::string::String;
use bytes::Bytes;
use reprise_base::{Address, ConnId};
use reprise_value::number::parse_i64;

/// A client's SYNC or PSYNC.
#[derive(Clone, Copy, Debug)]
pub struct SyncRequest<'a> {
    /// The client's connection.
    pub conn: ConnId,
    /// The client's address.
    pub peer: &'a Address,
    /// The command: `SYNC`, or `PSYNC` id offset, maybe with `FAILOVER` and `SYNCED`; at least one, and three for PSYNC.
    pub args: &'a [&'a [u8]],
    /// Whether replies to earlier commands still wait to be sent.
    pub output_pending: bool,
    /// The client's ID.
    pub client: u64,
    /// The client as CLIENT LIST describes it, for the log.
    pub client_info: &'a str,
}

impl SyncRequest<'_> {
    fn is_psync(&self) -> bool {
        self.args.len() >= 3 && self.args[0].eq_ignore_ascii_case(b"psync")
    }

    /// Whether this is `PSYNC … FAILOVER`: our primary hands over to us.
    pub fn wants_failover(&self) -> bool {
        self.is_psync()
            && self
                .args
                .get(3)
                .is_some_and(|arg| arg.eq_ignore_ascii_case(b"failover"))
    }
}

/// The result of a [`SyncRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncReply {
    /// Reply with this error (without the leading `-` and the line end).
    Error(String),
    /// The client is a replica already: send no reply.
    Ignored,
    /// Reply with this status: the client has to continue over a second connection first.
    Status(&'static str),
    /// The connection belongs to replication now: never send a reply to it.
    Taken,
}

/// Why a replica needs all data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FullSyncReason {
    /// What comes next is not in the backlog any more.
    Backlog,
    /// The replica has data of its own after the history that it shares with us.
    Diverged,
    /// The replica has no data to continue from.
    NoHistory,
    /// The replica's history is not known here.
    OtherHistory,
    /// The replica used SYNC.
    SyncCommand,
}

impl FullSyncReason {
    /// The name in INFO.
    pub(crate) fn name(self) -> &'static str {
        match self {
            FullSyncReason::Backlog => "backlog_too_short",
            FullSyncReason::Diverged => "diverged",
            FullSyncReason::NoHistory => "no_history",
            FullSyncReason::OtherHistory => "other_history",
            FullSyncReason::SyncCommand => "sync_command",
        }
    }
}

impl Serving {
    pub(crate) fn sync(&mut self, cx: &mut Context<'_>, request: &SyncRequest<'_>) -> SyncReply {
        if request.output_pending {
            return SyncReply::Error("ERR SYNC and PSYNC are invalid with pending output".into());
        }
        let replconf = self.replconf.get(&request.conn).cloned();
        let mut link = Link::new(
            request,
            replconf.unwrap_or_default(),
            cx.now,
            cx.settings.compression,
        );
        if link.replconf.filter != Filter::ALL && !link.replconf.eof {
            return SyncReply::Error("ERR Filtered replica requires EOF capability".into());
        }
        // A Valkey does not say its version on its second connection. But nobody else has one of that kind, except we.
        let is_valkeys_channel = link.is_channel() && !link.is_hidden();
        link.replconf.wants_valkey_format |=
            is_valkeys_channel && !link.replconf.reads_all_hash_formats;
        let name = link.name();
        cx.out
            .notice(format!("Replica {name} asks for synchronization"));
        if request.is_psync() {
            let (replid, offset) = (request.args[1], request.args[2]);
            let Some(offset) = parse_i64(offset) else {
                cx.out.warning(format!(
                    "Replica {name} asks for synchronization but with a wrong offset"
                ));
                return SyncReply::Error("ERR value is not an integer or out of range".into());
            };
            let data_end = link.replconf.data_end.take();
            let is_member = link.replconf.report.is_some() && !link.is_channel();
            let end = offset
                .checked_sub(1)
                .and_then(|end| u64::try_from(end).ok());
            if is_member
                && let Some(error) = self.prepare_member(cx, &link, replid, [end, data_end])
            {
                return SyncReply::Error(error);
            }
            if let Some(position) = self.position_before_pings(cx, replid, offset, data_end) {
                cx.stats.sync_partial_ok += 1;
                self.continue_from(cx, link, position, true);
                return SyncReply::Taken;
            }
            let name = match link.is_channel() {
                true => format!("{name} (rdb-channel)"),
                false => name,
            };
            let reason = match self.continuation(cx, &name, replid, offset) {
                Ok(position) => {
                    cx.stats.sync_partial_ok += 1;
                    self.continue_from(cx, link, position, false);
                    return SyncReply::Taken;
                }
                Err(reason) => reason,
            };
            // (The second connection of a replica has nothing to continue, but the first may have had.)
            if !link.is_channel() {
                self.full_sync_reason = Some(reason);
            }
            if replid.first() != Some(&b'?') {
                cx.stats.sync_partial_err += 1;
            }
            if let Some(way) = common_way(cx.settings, &link.replconf) {
                return self.offer_channel(cx, link, way);
            }
        } else {
            link.pre_psync = true;
            if !link.is_channel() {
                self.full_sync_reason = Some(FullSyncReason::SyncCommand);
            }
        }
        cx.stats.sync_full += 1;
        self.add_link(cx, link);
        self.add_waiting_replica(cx);
        SyncReply::Taken
    }

    /// The error for a member that can continue later: when we have read our file, or when it has dropped what we lack.
    /// `ends`: those of its history `replid`, with and without keepalives.
    fn prepare_member(
        &mut self,
        cx: &mut Context<'_>,
        link: &Link,
        replid: &[u8],
        ends: [Option<u64>; 2],
    ) -> Option<String> {
        if let Some(end) = ends
            .into_iter()
            .flatten()
            .find(|end| cx.ids.shares(replid, *end))
        {
            return self.recalls(cx, end).then(|| READS_FILE.into());
        }
        let report = link.replconf.report.filter(|_| link.replconf.goes_back)?;
        let error = cx.group.send_back(&report, cx.synced.is_some())?;
        // It would load its files in vain if we could not go on from there.
        match cx.ids.shared_until(replid) {
            Some(fork) if self.recalls(cx, fork) => Some(READS_FILE.into()),
            Some(fork) if fork < self.backlog_start(cx.settings, cx.journal)? => None,
            _ => Some(error),
        }
    }

    pub(super) fn add_link(&mut self, cx: &mut Context<'_>, link: Link) {
        self.replconf.remove(&link.conn);
        self.insert_link(link);
        self.create_first_backlog(cx);
    }

    /// Where a replica can continue whose history is longer than the part shared with ours, if the rest is only
    /// pings. Such pings come from an old primary that we had left before its other replicas did.
    fn position_before_pings(
        &self,
        cx: &Context<'_>,
        replid: &[u8],
        offset: i64,
        data_end: Option<u64>,
    ) -> Option<u64> {
        let end = u64::try_from(offset.checked_sub(1)?).ok()?;
        let longer = !cx.ids.shares(replid, end) || end > cx.journal.end();
        let data_end = data_end.filter(|at| *at < end && longer)?;
        let start = self.backlog_start(cx.settings, cx.journal)?;
        let there = (start..=cx.journal.end()).contains(&data_end);
        (there && cx.ids.shares(replid, data_end)).then_some(data_end)
    }

    /// The position from which a replica can continue that has history `replid` and requests byte `offset` (counted
    /// from one); the reason, which is logged, if it cannot.
    fn continuation(
        &self,
        cx: &mut Context<'_>,
        name: &str,
        replid: &[u8],
        offset: i64,
    ) -> Result<u64, FullSyncReason> {
        let position = offset.checked_sub(1).and_then(|p| u64::try_from(p).ok());
        let shared = match position {
            Some(position) => cx.ids.shares(replid, position),
            None => cx.ids.current().matches(replid) || cx.ids.previous().matches(replid),
        };
        if !shared {
            cx.out.notice(self.mismatch(cx.ids, name, replid, offset));
            return Err(if replid.first() == Some(&b'?') {
                FullSyncReason::NoHistory
            } else if cx.ids.shares(replid, 0) {
                FullSyncReason::Diverged
            } else {
                FullSyncReason::OtherHistory
            });
        }
        let start = self.backlog_start(cx.settings, cx.journal);
        let there = |p: &u64| start.is_some_and(|start| (start..=cx.journal.end()).contains(p));
        if let Some(position) = position.filter(there) {
            return Ok(position);
        }
        // The replica followed the same primary as we do, and has received more so far: we shall have that in a moment.
        let ahead = |p: &u64| (cx.journal.end()..=MAX_OFFSET).contains(p);
        let shares_primary = cx.following && start.is_some() && cx.ids.current().matches(replid);
        if let Some(position) = position.filter(|p| shares_primary && ahead(p)) {
            return Ok(position);
        }
        cx.out.notice(format!(
            "Unable to partial resync with replica {name} for lack of backlog (Replica request was: {offset})."
        ));
        if position.is_some_and(|position| position >= cx.journal.end()) {
            cx.out.warning(format!(
                "Warning: replica {name} tried to PSYNC with an offset that is greater than the master replication offset."
            ));
        }
        Err(FullSyncReason::Backlog)
    }

    fn mismatch(&self, ids: &Ids, name: &str, replid: &[u8], offset: i64) -> String {
        if replid.first() == Some(&b'?') {
            format!("Full resync requested by replica {name}")
        } else if ids.previous().matches(replid) {
            format!(
                "Partial resynchronization not accepted: Requested offset for second ID was {offset}, but I can reply up to {}",
                ids.second_offset()
            )
        } else {
            format!(
                "Partial resynchronization not accepted: Replication ID mismatch (Replica asked for '{}', my replication IDs are '{}' and '{}')",
                String::from_utf8_lossy(replid),
                ids.current(),
                ids.previous()
            )
        }
    }

    /// `taken_back`: the replica must undo pings back to `position`, so the reply contains it.
    fn continue_from(
        &mut self,
        cx: &mut Context<'_>,
        mut link: Link,
        position: u64,
        taken_back: bool,
    ) {
        link.position = position;
        self.recall.on_continued(position);
        if self.take_reservation(&link) {
            link.state = LinkState::Background;
        } else {
            link.state = LinkState::Online;
            // The replica requests what follows everything that it has applied.
            link.ack_offset = position;
        }
        link.streaming = !link.replconf.rdb_only;
        let answer = if taken_back {
            format!("+CONTINUE {} {position}\r\n", cx.ids.current())
        } else if link.replconf.psync2 {
            format!("+CONTINUE {}\r\n", cx.ids.current())
        } else {
            "+CONTINUE\r\n".into()
        };
        link.send(cx.now, cx.out, Bytes::from(answer));
        cx.out.notice(format!(
            "Partial resynchronization request from {} accepted. Sending {} bytes of backlog starting from offset {}.",
            link.name(),
            cx.journal.end().saturating_sub(position),
            position + 1
        ));
        self.replconf.remove(&link.conn);
        self.insert_link(link);
    }

    /// The first replica has come: creates the backlog. Earlier writes were not counted, so a new ID is needed.
    pub(crate) fn create_first_backlog(&mut self, cx: &mut Context<'_>) {
        if self.backlog.is_none() {
            cx.ids.renew();
            self.create_backlog(cx.journal.end());
            cx.out.notice(format!(
                "Replication backlog created, my new replication IDs are '{}' and '{}'",
                cx.ids.current(),
                ReplId::NONE
            ));
        }
    }
}
