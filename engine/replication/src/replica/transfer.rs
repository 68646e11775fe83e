//! The primary's snapshot: its beginning, its end, and what follows when the engine has loaded it or cannot.

use super::{Following, LONGEST_PAUSE_S, LoadFailures, Origin, State};
use crate::id::ReplId;
use crate::payload::Payload;
use crate::primary::Serving;
use crate::{Action, Context, seconds};
use alloc::format;
use alloc::string::String;

impl Following {
    pub(super) fn begin_transfer(&mut self, cx: &mut Context<'_>, origin: Origin, line: &[u8]) {
        let text = String::from_utf8_lossy(line);
        if let Some(error) = text.strip_prefix('-') {
            let line = format!("MASTER aborted replication with an error: {error}");
            return self.retry_now(cx, line);
        }
        let Some(payload) = Payload::parse(line) else {
            let line = format!(
                "Bad protocol from MASTER, the first byte is not '$' (we received '{}'), are you sure the host and port are right?",
                reprise_base::resp::user_data(line)
            );
            return self.retry_now(cx, line);
        };
        let target = match cx.settings.diskless_load {
            true => "to parser",
            false => "to disk",
        };
        let size = payload.size();
        cx.out.notice(match size {
            Some(size) => {
                format!("MASTER <-> REPLICA sync: receiving {size} bytes from master {target}")
            }
            None => format!(
                "MASTER <-> REPLICA sync: receiving streamed RDB from master with EOF {target}"
            ),
        });
        // (It is loaded as it arrives.)
        cx.out
            .notice("MASTER <-> REPLICA sync: Loading DB in memory");
        cx.out.push(Action::PayloadBegin { size });
        self.state = State::Transfer(origin, payload);
        if size == Some(0) {
            self.finish_transfer(cx);
        }
    }

    pub(super) fn finish_transfer(&mut self, cx: &mut Context<'_>) {
        if !self.complete_channel(cx) {
            return;
        }
        let State::Transfer(origin, payload) = &self.state else {
            return;
        };
        let (origin, marked) = (*origin, payload.is_marked());
        let progress = progress(payload);
        let (replid, offset) = origin.unwrap_or((ReplId::NONE, 0));
        cx.out.push(Action::PayloadEnd { replid, offset });
        self.state = State::Loading {
            origin,
            marked,
            lost: None,
            progress,
        };
    }

    pub(crate) fn loaded(
        &mut self,
        cx: &mut Context<'_>,
        serving: &mut Serving,
        stream_db: Option<u32>,
    ) {
        let State::Loading {
            origin,
            marked,
            lost,
            ..
        } = self.state
        else {
            return;
        };
        self.discard_history(cx);
        self.has_dropped_data = false;
        // Our history was replaced, so our replicas cannot continue theirs.
        serving.disconnect_all(cx);
        serving.drop_backlog();
        match origin {
            Some((replid, _)) => cx.ids.adopt(replid),
            None => cx.ids.renew(),
        }
        self.offset = origin.map_or(0, |(_, offset)| offset);
        cx.journal.rebase(self.offset);
        serving.create_backlog(self.offset);
        cx.out
            .notice("MASTER <-> REPLICA sync: Finished with success");
        let (db, pre_psync) = (stream_db.unwrap_or(0), origin.is_none());
        cx.journal.assume_db(db);
        self.avoids_channel = false;
        self.from_data_end = false;
        if let Some(conn) = self.link.or(lost) {
            self.go_online(cx, conn, db, pre_psync);
        }
        if marked && !pre_psync {
            self.send_ack(cx);
        }
    }

    pub(crate) fn load_failed(&mut self, cx: &mut Context<'_>, reason: &str) {
        if !matches!(self.state, State::Transfer(..) | State::Loading { .. }) {
            return;
        }
        let source = match cx.settings.diskless_load {
            true => "from socket",
            false => "from disk",
        };
        let line =
            format!("Failed trying to load the MASTER synchronization DB {source}: {reason}");
        let earlier = self.load_failures().map_or(0, |failures| failures.count);
        let pause_s = match earlier {
            0 => 0,
            n => 4u64.saturating_pow(n).min(LONGEST_PAUSE_S),
        };
        self.load_failures = Some(LoadFailures {
            count: earlier.saturating_add(1),
            reason: reason.into(),
            retry_us: cx.now.mono_us + seconds(pause_s),
        });
        if pause_s == 0 {
            return self.retry_now(cx, line);
        }
        self.retry_later(cx, line);
        cx.out
            .notice(format!("Asking the master again in {pause_s} seconds"));
    }
}

/// Size and bytes read, as shown by INFO; the size of a streamed snapshot is 0.
pub(super) fn progress(payload: &Payload) -> (i64, u64) {
    let size = payload.size().unwrap_or(0);
    (i64::try_from(size).unwrap_or(i64::MAX), payload.read())
}
