//! `preload-file`: the data comes from files elsewhere, which are only read.
//!
//! The server's own files are locked and surveyed as at any start. Then the preloaded data counts as later than all of them,
//! like a snapshot that is later than the append-only file: that gets a new base before clients are served.

use super::super::outbox::Outbox;
use super::super::{Manifest, Settings};
use super::{File, Load, Stage};
use alloc::format;
use alloc::string::String;
use core::mem;

/// The files that are being preloaded.
#[derive(Debug)]
pub(super) struct Preload {
    /// As in the directive, after its kind.
    pub path: String,
    /// The server's own, while [`Load::manifest`] is that of the preloaded files.
    pub own_manifest: Manifest,
}

impl Load {
    /// Whether the data is to come from `preload-file`.
    pub(super) fn preloads(&self, settings: &Settings) -> bool {
        self.source == super::Source::Configured && !settings.preload.is_empty()
    }

    pub(super) fn begin_preload(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let (kind, path) = settings.preload.split_once(':').unwrap_or_default();
        outbox.warn(format!(
            "Loading {path} instead of this server's files, which its data replaces. Remove preload-file before the next \
             start, or the writes until then are lost"
        ));
        (self.append_only, self.snapshot_fallback) = (kind == "aof", settings.append_only);
        self.preload = Some(Preload {
            path: path.into(),
            own_manifest: mem::take(&mut self.manifest),
        });
        if self.append_only && path.ends_with(".manifest") {
            self.stage = Stage::OpenManifest;
            return self.open(path, outbox);
        }
        self.find_file(path.into(), outbox);
    }

    /// The preloaded manifest is known; its files are beside it.
    pub(super) fn list_preloaded(&mut self, path: &str, outbox: &mut Outbox) {
        let (dir, _) = path.rsplit_once('/').unwrap_or_default();
        let file = |name: &String, kind| File::new(name, format!("{dir}/{name}"), kind);
        self.files = self.listed_files(file, outbox);
        match self.files.is_empty() {
            true => self.refuse([format!("{path} names no file with data")], outbox),
            false => self.ask_size(0, outbox),
        }
    }
}
