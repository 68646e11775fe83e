//! Which state the configuration file contains.
//!
//! Every change has a version. Votes, requests for votes and promotions wait until the save of theirs has ended, and
//! hello messages tell what the last such version says.
//!
//! If the save fails they go ahead, as in Redis: a full disk on the sentinels must not prevent a failover. The failure is
//! shown, and the save is repeated until it works.

use super::conf::Line;
use super::hello::Claims;
use super::{Action, Sentinel};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::{LogLevel, Now};

/// Time between an error and the next attempt.
const RETRY_MS: u64 = 1000;

/// Time between two lines in the log about the same version that cannot be saved.
const WARN_MS: u64 = 60_000;

/// The versions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Saves {
    /// Increased by every change.
    version: u64,
    /// The last version that survives a crash.
    durable: u64,
    /// The last version whose save has ended, in success or not.
    tried: u64,
    /// What the version `tried` says to others.
    claims: Option<Claims>,
    /// A save was requested, and has not ended.
    requested: bool,
    /// The version that is being written, and what it says to others.
    saving: Option<(u64, Claims)>,
    retry_at_ms: u64,
    warn_at_ms: u64,
    /// Why the last save failed.
    error: Option<String>,
}

impl Saves {
    /// Whether a version survives a crash.
    pub(crate) fn is_durable(&self, version: u64) -> bool {
        version <= self.durable
    }

    /// Whether the save of a version has ended, so that nothing waits for it.
    pub(crate) fn is_tried(&self, version: u64) -> bool {
        version <= self.tried
    }

    /// What hello messages may say; `None` until the first save of our ID has ended.
    pub(crate) fn claims(&self) -> Option<&Claims> {
        self.claims.as_ref()
    }
}

impl Sentinel {
    /// Notes a change that the configuration file must contain.
    pub(super) fn touch(&mut self) {
        self.saves.version += 1;
    }

    /// The version of the present state: a command's changes survive a crash once [`Action::Saved`] has returned the
    /// version that was read after it.
    pub fn version(&self) -> u64 {
        self.saves.version
    }

    /// Whether this version survives a crash.
    pub fn is_durable(&self, version: u64) -> bool {
        self.saves.is_durable(version)
    }

    /// Whether the save of this version has ended, in success or not.
    pub fn is_tried(&self, version: u64) -> bool {
        self.saves.is_tried(version)
    }

    /// Why the last save failed, if it did.
    pub fn save_error(&self) -> Option<&str> {
        self.saves.error.as_deref()
    }

    /// Has the file written even if nothing has changed.
    pub fn flush(&mut self, now: Now) {
        self.begin(now);
        self.touch();
        self.settle();
    }

    /// The state in the file that was read is durable.
    pub(super) fn loaded(&mut self) {
        self.saves.claims = Some(self.claims());
    }

    pub(super) fn save_if_needed(&mut self) {
        let saves = &mut self.saves;
        let again = saves.version > saves.durable && self.now_ms >= saves.retry_at_ms;
        let wanted = saves.version > saves.tried || again;
        if wanted && !saves.requested {
            saves.requested = true;
            self.act(Action::Save);
        }
    }

    /// The lines that the file must contain now, for a save that begins.
    pub fn begin_save(&mut self) -> Vec<Line> {
        self.saves.saving = Some((self.saves.version, self.claims()));
        self.lines()
    }

    /// The save has ended, and survives a crash.
    pub fn on_saved(&mut self, now: Now) {
        self.begin(now);
        self.saves.requested = false;
        let Some((version, claims)) = self.saves.saving.take() else {
            return;
        };
        self.saves.durable = version;
        self.saves.error = None;
        self.log(
            LogLevel::Notice,
            "Sentinel new configuration saved on disk".into(),
        );
        self.act(Action::Saved { version });
        self.go_ahead(version, claims);
    }

    /// The save has failed; the old file is still there.
    pub fn on_save_failed(&mut self, now: Now, message: &str) {
        self.begin(now);
        // (If the old file could not be read, no text was asked for.)
        let saving = self.saves.saving.take();
        let (version, claims) = saving.unwrap_or_else(|| (self.saves.version, self.claims()));
        let saves = &mut self.saves;
        saves.requested = false;
        saves.retry_at_ms = self.now_ms + RETRY_MS;
        saves.error = Some(message.into());
        if version > saves.tried || self.now_ms >= saves.warn_at_ms {
            saves.warn_at_ms = self.now_ms + WARN_MS;
            let text = format!(
                "WARNING: Sentinel was not able to save the new configuration on disk!!!: {message}. \
                 It goes on, but after a restart it will have forgotten its votes and the current primaries."
            );
            self.log(LogLevel::Warning, text);
        }
        self.act(Action::SaveFailed);
        self.go_ahead(version, claims);
    }

    /// Does what has waited for the save of this version.
    fn go_ahead(&mut self, version: u64, claims: Claims) {
        let saves = &mut self.saves;
        let before = core::mem::replace(&mut saves.tried, version);
        let has_news = (saves.claims.as_ref()).is_none_or(|old| claims.has_news_since(old));
        saves.claims = Some(claims);
        for group in self.group_ids() {
            self.ask_for_votes(group, before);
            if has_news {
                self.greet_all(group);
            }
        }
        self.settle();
    }
}
