//! Snapshots for replicas: when one starts, which replicas it includes, and how its bytes are framed.
//!
//! There is at most one snapshot at a time. It includes all replicas that wait when it starts, and each of them gets
//! the stream from the snapshot's offset on. There are two framings:
//!
//! ```text
//! streamed as it is made (diskless):   $EOF:<40 characters>\r\n  <bytes>  <the same 40 characters>
//! through a file, length known:        $<length>\r\n             <bytes>
//! ```
//!
//! After a streamed snapshot nothing is sent until the replica acknowledges it: a Redis replica that writes it to a
//! file expects the mark at the very end of the received bytes.

use super::primary::{Filter, Link, LinkState, Serving, selected_db};
use super::{Action, Context, Settings, seconds};
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::compression::Content;

/// A requested or running snapshot.
#[derive(Debug)]
pub(super) struct Snapshot {
    phase: Phase,
    /// Streamed to the replicas' sockets; otherwise written to a file first.
    diskless: bool,
    filter: Filter,
    /// See [`ReplconfOptions::wants_valkey_format`](super::primary::ReplconfOptions).
    pub valkey_format: bool,
    /// The journal offset of the snapshot, once it has started.
    offset: u64,
    /// The end mark of a streamed snapshot.
    mark: Bytes,
    /// A snapshot that needs its length first, but was not written to a file: buffered until it is complete.
    held: Vec<Bytes>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The engine has not started it yet.
    Requested,
    /// The snapshot is being written.
    Running,
    /// The snapshot's file is being sent.
    Sending,
}

impl Snapshot {
    /// Whether the snapshot's bytes are sent to the replicas at once.
    pub(crate) fn is_streamed(&self) -> bool {
        self.diskless && self.phase != Phase::Requested
    }
}

fn in_snapshot(state: LinkState) -> bool {
    matches!(state, LinkState::WaitEnd | LinkState::SendBulk)
}

impl Serving {
    /// Handles a new waiting replica: adds it to the running snapshot, starts a new one, or logs what it waits for.
    pub(super) fn add_waiting_replica(&mut self, cx: &mut Context<'_>) {
        match &self.snapshot {
            Some(snapshot) if snapshot.diskless => cx
                .out
                .notice("Current BGSAVE has socket target. Waiting for next BGSAVE for SYNC"),
            Some(snapshot) if snapshot.phase == Phase::Requested => {
                cx.out.notice("Waiting for end of BGSAVE for SYNC");
            }
            Some(_) => self.attach_newest(cx),
            None => self.wait_or_start(cx),
        }
    }

    fn wait_or_start(&mut self, cx: &mut Context<'_>) {
        let Some(link) = self.links.last() else {
            return;
        };
        let delay = cx.settings.diskless_sync_delay_s;
        if cx.settings.diskless_sync && link.replconf.eof && delay > 0 {
            cx.out.notice("Delay next BGSAVE for diskless SYNC");
            self.start_snapshot_if_due(cx);
        } else {
            self.start_snapshot(cx);
        }
    }

    /// Adds the newest replica to a running snapshot that is written to a file. This requires another replica in it,
    /// since only that keeps the journal from the snapshot's offset on, and the same kind of file.
    fn attach_newest(&mut self, cx: &mut Context<'_>) {
        let Some((new, others)) = self.links.split_last_mut() else {
            return;
        };
        let fits = self
            .snapshot
            .as_ref()
            .filter(|snapshot| snapshot.phase == Phase::Running)
            // A member may have acknowledged writes since the snapshot began.
            .filter(|_| !cx.group.is_active())
            .filter(|snapshot| snapshot.filter == new.replconf.filter)
            .filter(|snapshot| snapshot.valkey_format == new.replconf.wants_valkey_format)
            .filter(|_| {
                others.iter().any(|other| {
                    let (a, b) = (&other.replconf, &new.replconf);
                    other.state == LinkState::WaitEnd
                        && (!a.rdb_only || b.rdb_only)
                        && !b.is_channel
                        && (b.eof || !a.eof)
                        && (b.psync2 || !a.psync2)
                })
            });
        match fits {
            Some(snapshot) => {
                new.assign_position(cx, snapshot.offset);
                cx.out.notice("Waiting for end of BGSAVE for SYNC");
            }
            None => cx.out.notice(
                "Can't attach the replica to the current BGSAVE. Waiting for next BGSAVE for SYNC",
            ),
        }
    }

    /// When a delayed snapshot is due, if a replica waits for one.
    pub(super) fn snapshot_due(&self, settings: &Settings) -> Option<u64> {
        if self.snapshot.is_some() {
            return None;
        }
        let waiting = || {
            self.links
                .iter()
                .filter(|link| link.state == LinkState::WaitStart)
        };
        let oldest = waiting().map(|link| link.since_us).min()?;
        let max = settings.diskless_sync_max_replicas;
        if !settings.diskless_sync || (max > 0 && waiting().count() >= max) {
            return Some(0);
        }
        Some(oldest.saturating_add(seconds(settings.diskless_sync_delay_s)))
    }

    pub(super) fn start_snapshot_if_due(&mut self, cx: &mut Context<'_>) {
        if self
            .snapshot_due(cx.settings)
            .is_some_and(|due| due <= cx.now.mono_us)
        {
            self.start_snapshot(cx);
        }
    }

    fn start_snapshot(&mut self, cx: &mut Context<'_>) {
        let waiting = || {
            self.links
                .iter()
                .filter(|link| link.state == LinkState::WaitStart)
        };
        let wanted = |link: &Link| (link.replconf.filter, link.replconf.wants_valkey_format);
        let Some((filter, valkey_format)) = waiting().map(wanted).next() else {
            return;
        };
        let same = || waiting().filter(|link| wanted(link) == (filter, valkey_format));
        let beside = same().any(Link::is_channel);
        let streams = cx.settings.diskless_sync || filter != Filter::ALL || beside;
        let diskless = streams && same().all(|link| link.replconf.eof);
        let included = || same().filter(|link| diskless || !link.is_channel());
        let target = match diskless {
            true if beside => "replicas sockets (rdb-channel)",
            true => "replicas sockets",
            false => "disk",
        };
        cx.out
            .notice(format!("Starting BGSAVE for SYNC with target: {target}"));
        cx.out.push(Action::WantSnapshot {
            diskless,
            filter,
            replicas: included().map(|link| link.conn).collect(),
        });
        self.snapshot = Some(Snapshot {
            phase: Phase::Requested,
            diskless,
            filter,
            valkey_format,
            offset: 0,
            mark: Bytes::copy_from_slice(&cx.ids.mark()),
            held: Vec::new(),
        });
    }

    pub(super) fn snapshot_began(&mut self, cx: &mut Context<'_>) {
        let Some(snapshot) = &mut self.snapshot else {
            return;
        };
        if snapshot.phase != Phase::Requested {
            return;
        }
        cx.journal.seal();
        if !cx.following {
            // The replicas start here without a selected database, so the stream must begin with SELECT. (We cannot
            // change a stream that we pass on from our primary: there the snapshot contains the selected database.)
            cx.journal.forget_db();
        }
        snapshot.phase = Phase::Running;
        snapshot.offset = cx.journal.end();
        for link in &mut self.links {
            let included = link.state == LinkState::WaitStart
                && link.replconf.filter == snapshot.filter
                && link.replconf.wants_valkey_format == snapshot.valkey_format
                && match snapshot.diskless {
                    true => link.replconf.eof,
                    false => !link.is_channel(),
                };
            if !included {
                continue;
            }
            link.assign_position(cx, snapshot.offset);
            if snapshot.diskless {
                let mut head = b"$EOF:".to_vec();
                head.extend_from_slice(&snapshot.mark);
                head.extend_from_slice(b"\r\n");
                link.send(cx.now, cx.out, Bytes::from(head));
            }
        }
        let offset = snapshot.offset;
        self.begin_streams_beside(cx, offset);
    }

    pub(super) fn snapshot_size(&mut self, cx: &mut Context<'_>, bytes: u64) {
        let Some(snapshot) = &mut self.snapshot else {
            return;
        };
        if snapshot.diskless || snapshot.phase != Phase::Running {
            return;
        }
        snapshot.phase = Phase::Sending;
        for link in &mut self.links {
            if link.state == LinkState::WaitEnd {
                link.state = LinkState::SendBulk;
                link.send(cx.now, cx.out, Bytes::from(format!("${bytes}\r\n")));
            }
        }
    }

    pub(super) fn snapshot_chunk(&mut self, cx: &mut Context<'_>, bytes: &Bytes) {
        let Some(snapshot) = self.snapshot.as_mut().filter(|_| !bytes.is_empty()) else {
            return;
        };
        if !snapshot.diskless && snapshot.phase == Phase::Running {
            return snapshot.held.push(bytes.clone());
        }
        for link in &mut self.links {
            if in_snapshot(link.state) {
                // (The length of a file has been sent already.)
                let packed =
                    (snapshot.diskless).then(|| link.packing.pack(Content::Snapshot, bytes));
                let bytes = packed.flatten().unwrap_or_else(|| bytes.clone());
                cx.stats.output_bytes += bytes.len() as u64;
                link.send(cx.now, cx.out, bytes);
            }
        }
    }

    pub(super) fn snapshot_ended(&mut self, cx: &mut Context<'_>, ok: bool) {
        if ok {
            self.send_buffered(cx);
        }
        let Some(snapshot) = self.snapshot.take() else {
            return;
        };
        if snapshot.phase == Phase::Requested {
            self.refuse_waiting(cx, snapshot.filter);
        } else if ok {
            self.complete(cx, &snapshot);
        } else {
            self.abandon_snapshot(cx);
        }
        self.start_snapshot_if_due(cx);
    }

    /// Sends a buffered snapshot that is complete: now its length is known.
    fn send_buffered(&mut self, cx: &mut Context<'_>) {
        let held = match &mut self.snapshot {
            Some(snapshot) => core::mem::take(&mut snapshot.held),
            None => return,
        };
        if !held.is_empty() {
            self.snapshot_size(cx, held.iter().map(|bytes| bytes.len() as u64).sum());
            for bytes in &held {
                self.snapshot_chunk(cx, bytes);
            }
        }
    }

    fn complete(&mut self, cx: &mut Context<'_>, snapshot: &Snapshot) {
        let mut ready = Vec::new();
        for link in &mut self.links {
            if !in_snapshot(link.state) {
                continue;
            }
            if snapshot.diskless {
                if let Some(end) = link.packing.end_snapshot() {
                    link.send(cx.now, cx.out, end);
                }
                link.send(cx.now, cx.out, snapshot.mark.clone());
                cx.out.notice(format!(
                    "Streamed RDB transfer with replica {} succeeded (socket). Waiting for REPLCONF ACK from slave to enable streaming",
                    link.name()
                ));
            }
            link.put_online(cx);
            if link.state == LinkState::Online && !snapshot.diskless {
                ready.push(link.conn);
            }
        }
        for conn in ready {
            self.start_stream(conn);
        }
    }

    /// The snapshot failed: closes all replicas in it, since what they received is useless.
    fn abandon_snapshot(&mut self, cx: &mut Context<'_>) {
        while let Some(link) = self.links.iter().find(|link| in_snapshot(link.state)) {
            let conn = link.conn;
            cx.out
                .warning("SYNC failed. BGSAVE child returned an error");
            self.disconnect(cx, conn);
        }
    }

    /// The snapshot could not start: sends an error to the replicas that wait for it, and closes them.
    fn refuse_waiting(&mut self, cx: &mut Context<'_>, filter: Filter) {
        cx.out.warning("BGSAVE for replication failed");
        for link in &mut self.links {
            if link.state == LinkState::WaitStart && link.replconf.filter == filter {
                let error = b"-ERR BGSAVE failed, replication can't continue\r\n";
                link.send(cx.now, cx.out, Bytes::from_static(error));
                link.state = LinkState::Closing;
            }
        }
    }

    /// Cancels the snapshot if no replica needs it any more, and starts another one if replicas wait.
    pub(super) fn check_snapshot_replicas(&mut self, cx: &mut Context<'_>) {
        let Some(snapshot) = &self.snapshot else {
            return;
        };
        let requested = snapshot.phase == Phase::Requested;
        let attends = |state| match requested {
            true => state == LinkState::WaitStart,
            false => in_snapshot(state),
        };
        if self.links.iter().any(|link| attends(link.state)) {
            return;
        }
        if snapshot.is_streamed() {
            cx.out
                .warning("Diskless rdb transfer, last replica dropped, killing fork child.");
        }
        self.snapshot = None;
        let queued = cx.out.0.len();
        cx.out
            .remove_obsolete(|action| matches!(action, Action::WantSnapshot { .. }));
        if cx.out.0.len() == queued {
            cx.out.push(Action::CancelSnapshot);
        }
        self.start_snapshot_if_due(cx);
    }

    pub(super) fn snapshot_pending(&self) -> u64 {
        let attached = self.links.iter().filter(|link| in_snapshot(link.state));
        attached.map(|link| link.pending).max().unwrap_or(0)
    }
}

impl super::primary::Link {
    /// Adds the replica to a snapshot at `offset`: its stream begins there.
    fn assign_position(&mut self, cx: &mut Context<'_>, offset: u64) {
        self.state = LinkState::WaitEnd;
        self.position = offset;
        let id = cx.ids.current();
        let answer = if !self.pre_psync {
            format!("+FULLRESYNC {id} {offset}\r\n")
        } else if self.is_channel() {
            let db = selected_db(cx.journal);
            format!("$ENDOFF:{offset} {id} {db} {}\r\n", self.client)
        } else {
            return;
        };
        self.send(cx.now, cx.out, Bytes::from(answer));
    }
}
