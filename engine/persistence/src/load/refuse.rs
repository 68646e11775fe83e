//! Refusing to load: first Redis's error message, then a line with the file, the offset, what was expected there, and
//! the command that shows or repairs it.

use super::super::Settings;
use super::super::file;
use super::super::manifest::ManifestError;
use super::super::outbox::{Action, Outbox};
use super::{Form, Load, ParseOutcome};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use reprise_base::rdb;

/// What to do about a file that is not as it was written.
pub(super) fn remedies(settings: &Settings) -> String {
    let manifest = settings.manifest_path();
    format!(
        "Nothing was changed. If it is damaged, use a backup; reprise-check-aof {manifest} shows what a repair would drop. \
         If you have edited it, run: reprise-check-aof --accept-edits {manifest}"
    )
}

/// Redis's message for a part of the append-only file whose length is unknown.
pub(super) fn no_length(name: &str, why: &str) -> String {
    format!("Unable to obtain the AOF file {name} length. stat: {why}")
}

/// Redis's message for a part of the append-only file that cannot be opened.
pub(super) fn unreadable_log(name: &str, why: &str) -> String {
    format!("Fatal error: can't open the append log file {name} for reading: {why}")
}

/// Redis's message for a snapshot that cannot be read.
pub(super) fn unreadable_snapshot(why: &str) -> String {
    format!("Fatal error loading the DB: {why}. Exiting.")
}

impl Load {
    /// Ends loading with this error in the log: the engine could not apply an item.
    pub(crate) fn reject(&mut self, text: String, outbox: &mut Outbox) {
        self.refuse([text], outbox);
    }

    /// Ends loading: there is no command of this name.
    pub(crate) fn reject_command(&mut self, name: &[u8], settings: &Settings, outbox: &mut Outbox) {
        let name = reprise_base::resp::user_data(name);
        let text = format!(
            "Unknown command '{name}' reading the append only file {}",
            self.file_name()
        );
        let before = match self.reading.as_ref().map(|reading| &reading.form) {
            Some(Form::Commands(reader)) => reader.offset(),
            _ => 0,
        };
        let place = self.place(before, "a command that is known before it", settings);
        self.refuse([text, place], outbox);
    }

    pub(super) fn refuse(&mut self, lines: impl IntoIterator<Item = String>, outbox: &mut Outbox) {
        // (The engine may reject the last item after all files were read.)
        if self.over() && !outbox.take_back(&Action::Loaded) {
            return;
        }
        for line in lines {
            outbox.warn(line);
        }
        if self.comparison.is_some() {
            outbox.warn(core::mem::take(&mut self.ways_on));
        }
        self.stage = super::Stage::Failed;
        if self.reading.take().is_some() {
            outbox.close(file::LOAD);
        }
        outbox.push(Action::LoadFailed);
    }

    pub(super) fn refuse_item(&mut self, text: String, outbox: &mut Outbox) -> ParseOutcome {
        self.refuse([text], outbox);
        ParseOutcome::Refused
    }

    /// Invalid byte at this offset of a command file: its end is cut off, if that is allowed, or loading fails.
    pub(super) fn refuse_format(
        &mut self,
        at: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        if self.cut_corrupt_tail(settings, outbox) {
            return ParseOutcome::Refused;
        }
        let expected = match self.reading.as_ref().map(|reading| &reading.form) {
            Some(Form::Commands(reader)) => reader.expected(),
            _ => "nothing but zeros",
        };
        let text = format!(
            "Bad file format reading the append only file {}",
            self.file_name()
        );
        let place = self.place(at, expected, settings);
        self.refuse([text, place], outbox);
        ParseOutcome::Refused
    }

    /// Checksum mismatch for the bytes between these offsets.
    pub(super) fn refuse_rot(
        &mut self,
        from: u64,
        to: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        let name = self.file_name();
        let text = format!(
            "Bad checksum reading the append only file {name}: the bytes from offset {from} to {to} are not those that \
             were written. {}",
            remedies(settings)
        );
        self.refuse_item(text, outbox)
    }

    pub(super) fn refuse_snapshot(
        &mut self,
        error: &rdb::RdbError,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        use rdb::RdbErrorKind::{Checksum, ShortRead, Signature, Unchecked, Version};
        let at = error.offset;
        let inside = |what: &dyn core::fmt::Display| {
            format!("Internal error in RDB reading offset {at} -> {what}")
        };
        let terminating = "Terminating server after rdb file reading failure.".to_string();
        let decoder = match self.reading.as_ref().map(|reading| &reading.form) {
            Some(Form::Snapshot(decoder)) => Some(decoder),
            _ => None,
        };
        let mut lines = match &error.kind {
            kind @ (Signature | Version(_) | Unchecked(_)) => {
                let last = match (self.append_only, self.files.get(self.current)) {
                    (true, Some(file)) => format!(
                        "Error reading the RDB base file {}, AOF loading aborted",
                        file.name
                    ),
                    _ => unreadable_snapshot("Invalid argument"),
                };
                vec![kind.to_string(), last]
            }
            kind @ Checksum { .. } => vec![kind.to_string(), inside(&"RDB CRC error"), terminating],
            kind @ ShortRead(_) => vec![
                "Short read or OOM loading DB. Unrecoverable error, aborting now.".into(),
                inside(kind),
                terminating,
            ],
            kind => {
                let text = decoder.map(|decoder| decoder.explain_with_key(kind));
                vec![
                    inside(&text.unwrap_or_else(|| kind.to_string())),
                    terminating,
                ]
            }
        };
        let expected = decoder.map_or("the signature and version", |decoder| decoder.expected());
        lines.push(self.place(at, expected, settings));
        self.refuse(lines, outbox);
        ParseOutcome::Refused
    }

    pub(super) fn refuse_manifest(
        &mut self,
        error: ManifestError,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let mut lines = vec!["\n*** FATAL AOF MANIFEST FILE ERROR ***\n".to_string()];
        if let Some((number, line)) = error.line {
            lines.push(format!("Reading the manifest file, at line {number}\n"));
            lines.push(format!(">>> '{line}'\n"));
        }
        lines.push(format!("{}\n", error.reason));
        lines.push(format!(
            "{} is not as it was written. Nothing was changed: use a backup of it, or see to it that it names the files \
             that are there. If you have edited it, run: reprise-check-aof --accept-edits {0}",
            settings.manifest_path()
        ));
        self.refuse(lines, outbox);
    }

    /// A log line with the file, the offset and what was expected there, and how to proceed.
    pub(super) fn place(&self, at: u64, expected: &str, settings: &Settings) -> String {
        let path = self
            .files
            .get(self.current)
            .map_or("", |file| file.path.as_str());
        let snapshot = !self.append_only
            || matches!(
                self.reading.as_ref().map(|reading| &reading.form),
                Some(Form::Snapshot(_))
            );
        let manifest = settings.manifest_path();
        let help = if snapshot {
            format!("reprise-check-rdb {path} shows what can be read, a backup is what helps")
        } else if self.current + 1 == self.files.len() {
            format!(
                "reprise-check-aof {manifest} shows the place, and what --fix would cut off. Make a backup before that"
            )
        } else {
            format!(
                "reprise-check-aof {manifest} shows what follows there. It repairs only the last file, so use a backup. \
                 If what follows is no data, copy {path}, and shorten it with truncate -s to the length that the tool prints as ok_up_to"
            )
        };
        format!("{path}, at offset {at}: expected {expected}. Nothing was changed: {help}.")
    }

    fn file_name(&self) -> &str {
        self.files
            .get(self.current)
            .map_or("", |file| file.name.as_str())
    }
}
