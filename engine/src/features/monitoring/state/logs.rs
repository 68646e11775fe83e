//! Logs for operators.

use alloc::boxed::Box;

use super::hot_windows::HotWindows;
use super::hotkeys::Hotkeys;
use super::latency::Latency;
use super::slowlog::SlowLog;
use crate::acl;
use crate::config::Config;

/// Logs for operators.
#[derive(Default)]
pub(crate) struct Logs {
    /// SLOWLOG.
    pub slow_log: SlowLog,
    /// COMMANDLOG: large requests.
    pub large_requests: SlowLog,
    /// COMMANDLOG: requests with large replies.
    pub large_replies: SlowLog,
    /// LATENCY.
    pub latency: Latency,
    /// HOTKEYS, from its start until its result is dropped.
    pub hotkeys: Option<Box<Hotkeys>>,
    /// HOTKEYS counts commands now.
    pub counts_keys: bool,
    /// HOTKEYS with `hotkeys-top-k`.
    pub hot_windows: HotWindows,
    /// ACL LOG.
    pub acl_log: acl::Log,
    /// The recorder's status.
    pub(crate) recording: crate::face::RecordingReport,
    /// The time and bytes that the recording's files cover.
    pub(crate) recording_extent: crate::changes::Extent,
    /// See [`crate::Report::AllowsAuthorTags`].
    pub(crate) allows_author_tags: bool,
    /// When the certificates expire.
    pub(crate) certificates: crate::CertificatesReport,
}

impl Logs {
    /// Whether they have to remember a command that took this long, if its request and reply are not
    /// large.
    #[inline]
    pub(crate) fn want(&self, config: &Config, micros: u64) -> bool {
        micros >= self.wanted_from_us(config)
    }

    /// The shortest time that [`Logs::want`] accepts.
    #[inline]
    pub(crate) fn wanted_from_us(&self, config: &Config) -> u64 {
        // (A negative limit is above any time as an unsigned number.)
        let slow = config.slowlog_log_slower_than.cast_unsigned();
        match config.latency_monitor_threshold {
            _ if self.counts_keys || config.hotkeys_top_k > 0 => 0,
            0 => slow,
            spike_ms => slow.min(spike_ms.saturating_mul(1000)),
        }
    }

    /// Adds the commands to the slow log that had waited and ended during another one, after that.
    pub(crate) fn add_waiting(&mut self, config: &Config) {
        let max_len = usize::try_from(config.slowlog_max_len).unwrap_or(usize::MAX);
        self.slow_log.add_waiting(max_len);
    }
}
