//! LATENCY events of the disk and of upkeep. The runtime measures how long something took; the engine knows what it
//! was.

use crate::config::AppendFsync;
use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::face::{DiskRequest, Now, Work};

/// What the last upkeep step did.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct UpkeepWork {
    /// The step deleted expired keys or fields.
    pub expired: bool,
    /// The step evicted keys.
    pub evicted: bool,
}

impl Engine {
    /// Records slow work as a LATENCY event. What a disk request was is known only from its reply, which follows.
    pub(crate) fn record_slow_work(&mut self, now: Now, work: Work, micros: u64) {
        match work {
            Work::Tick => {
                if self.last_upkeep.expired {
                    self.record_event(now, "expire-cycle", micros);
                }
                if self.last_upkeep.evicted {
                    self.record_event(now, "eviction-cycle", micros);
                }
            }
            Work::Disk => self.disk_queue.slow_us = Some(micros),
        }
    }

    /// Records the [event](Engine::latency_event) of a slow disk request.
    pub(crate) fn record_slow_request(&mut self, now: Now, event: &'static str, micros: u64) {
        self.record_event(now, event, micros);
        // (As Redis does, also record which kind of write it was.)
        if event == "aof-write" {
            let persistence = &self.state.persistence;
            let kind = match persistence.snapshotting() || persistence.rewriting() {
                true => "aof-write-active-child",
                false => "aof-write-alone",
            };
            self.record_event(now, kind, micros);
        }
    }

    /// Records an event if it reaches `latency-monitor-threshold`.
    fn record_event(&mut self, now: Now, event: &'static str, micros: u64) {
        let (threshold, ms) = (self.state.config.latency_monitor_threshold, micros / 1000);
        if threshold > 0 && ms >= threshold {
            self.state.logs.latency.add(now, event, ms);
        }
    }

    /// The LATENCY event to record if this disk request is slow.
    pub(crate) fn latency_event(
        &self,
        owner: DiskOwner,
        request: &DiskRequest,
    ) -> Option<&'static str> {
        let always = self.state.config.appendfsync == AppendFsync::Always;
        match request {
            _ if owner != DiskOwner::Persistence => None,
            _ if request.is_append() => Some("aof-write"),
            DiskRequest::Sync { file } if always && file.is_increment() => Some("aof-fsync-always"),
            DiskRequest::Rename { to, .. } if to.ends_with(".aof") || to.ends_with(".manifest") => {
                Some("aof-rename")
            }
            DiskRequest::Remove { path } if path.ends_with(".rdb") => Some("rdb-unlink-temp-file"),
            _ => None,
        }
    }
}
