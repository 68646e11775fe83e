//! Which state the configuration file contains.
//!
//! Every change has a version. Votes, requests for votes and promotions wait until theirs is durable, and hello
//! messages tell what the last durable version says.

use super::conf::Line;
use super::hello::Claims;
use super::{Action, Sentinel};
use crate::{LogLevel, Now};
use alloc::format;
use alloc::vec::Vec;

/// Time between an error and the next attempt.
const RETRY_MS: u64 = 1000;

/// The versions.
#[derive(Clone, Debug, Default)]
pub struct Saves {
    /// Increased by every change.
    version: u64,
    /// The last version that survives a crash.
    durable: u64,
    /// What that version says to others.
    claims: Option<Claims>,
    /// A save was requested, and has not ended.
    requested: bool,
    /// The version that is being written, and what it says to others.
    saving: Option<(u64, Claims)>,
    retry_at_ms: u64,
}

impl Saves {
    /// Whether a version survives a crash.
    pub fn is_durable(&self, version: u64) -> bool {
        version <= self.durable
    }

    /// What hello messages may say; `None` until our ID is durable.
    pub fn claims(&self) -> Option<&Claims> {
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

    /// Has the file written even if nothing has changed.
    pub fn flush(&mut self, now: Now) {
        self.begin(now);
        self.touch();
        self.saves.retry_at_ms = 0;
        self.settle();
    }

    /// The state in the file that was read is durable.
    pub(super) fn loaded(&mut self) {
        self.saves.claims = Some(self.claims());
    }

    pub(super) fn save_if_needed(&mut self) {
        let saves = &mut self.saves;
        let wanted = saves.version > saves.durable && self.now_ms >= saves.retry_at_ms;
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
        let saves = &mut self.saves;
        saves.requested = false;
        let Some((version, claims)) = saves.saving.take() else {
            return;
        };
        let before = core::mem::replace(&mut saves.durable, version);
        let has_news = (saves.claims.as_ref()).is_none_or(|old| claims.has_news_since(old));
        saves.claims = Some(claims);
        self.log(
            LogLevel::Notice,
            "Sentinel new configuration saved on disk".into(),
        );
        self.act(Action::Saved { version });
        for group in self.group_ids() {
            self.ask_for_votes(group, before);
            if has_news {
                self.greet_all(group);
            }
        }
        self.settle();
    }

    /// The save has failed; the old file is still there.
    pub fn on_save_failed(&mut self, now: Now, message: &str) {
        self.begin(now);
        self.saves.requested = false;
        self.saves.saving = None;
        self.saves.retry_at_ms = self.now_ms + RETRY_MS;
        let text = format!(
            "WARNING: Sentinel was not able to save the new configuration on disk!!!: {message}"
        );
        self.log(LogLevel::Warning, text);
        self.act(Action::SaveFailed);
        self.settle();
    }
}
