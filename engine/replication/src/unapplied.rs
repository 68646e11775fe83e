//! Commands of the primary that this replica could not apply, such as those of a module.
//!
//! The replica goes on with the stream, but its offset no longer says which data it has: it is *incomplete*. So
//!
//! - it acknowledges nothing, and tells a Reprise why (`REPLCONF ACK 0 incomplete 1`);
//! - it has the last place in every choice of a successor: by its priority for sentinels, by its offset in a cluster,
//!   and in a group by its position, which stands still;
//! - its snapshots and the base of its append-only file carry a note, by which a restarted server and its own replicas know
//!   the same. That is `COUNT FIRST`, in the aux field [`reprise_base::rdb::UNAPPLIED_AUX`] or behind [`NOTE`].
//!
//! This ends when the data is replaced by a full synchronisation, which a restarted replica asks for; or when the server
//! becomes a primary, whose data begins a new history.

use super::Replication;
use super::replica::Following;
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::info::Fields;
use reprise_base::info_fields;
use reprise_base::resp::list_value;

/// A capability, and an option of acknowledgements, by which a replica says that it is incomplete. Others ignore both.
pub(super) const INCOMPLETE: &[u8] = b"incomplete";

/// The priority that an incomplete replica shows to sentinels: the worst with which it can be promoted.
const LAST_PRIORITY: i64 = i32::MAX as i64;

/// The command before a note in an append-only file. Other servers do nothing for it.
const NOTE: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"UNAPPLIED"];

/// What the data lacks.
#[derive(Debug)]
pub(super) struct Unapplied {
    commands: u64,
    /// The first of them, and why.
    first: String,
}

/// The command that carries a note.
pub fn note_command(text: &str) -> [&[u8]; 5] {
    let [replconf, getack, any, unapplied] = NOTE;
    [replconf, getack, any, unapplied, text.as_bytes()]
}

/// The text of a note, if this command carries one.
pub fn note_text<'a>(command: &[&'a [u8]]) -> Option<&'a [u8]> {
    let (text, words) = command.split_last()?;
    (words == NOTE).then_some(text)
}

impl Replication {
    /// A command of the primary has failed, on the link or in our files; `describe` says which and why.
    pub fn count_unapplied(&mut self, describe: impl FnOnce() -> String) {
        if let Some(unapplied) = &mut self.unapplied {
            unapplied.commands = unapplied.commands.saturating_add(1);
            return;
        }
        let first = describe();
        self.unapplied = Some(Unapplied { commands: 1, first });
        self.out.warning(
            "This replica is incomplete: it could not apply a command of its master. Until a full synchronization it \
             acknowledges no writes, and is the last choice in a failover",
        );
        if let Some(following) = self.following.as_mut().filter(|f| f.is_connected()) {
            following.owe_ack();
            self.note_has_changed = true;
        }
    }

    /// Whether the data lacks the effects of commands before our offset.
    pub fn has_unapplied(&self) -> bool {
        self.unapplied.is_some()
    }

    /// Whether the data lacks the effects of some commands, or the primary's snapshot could not be loaded.
    pub fn is_incomplete(&self) -> bool {
        let cannot_load = |following: &Following| following.load_failures().is_some();
        self.has_unapplied() || self.following.as_ref().is_some_and(cannot_load)
    }

    /// The note for a snapshot of the present data, if it needs one.
    pub fn unapplied_note(&self) -> Option<String> {
        let Unapplied { commands, first } = self.unapplied.as_ref()?;
        Some(format!("{commands} {first}"))
    }

    /// The data is that of a snapshot or file with this note, or with none.
    pub fn set_unapplied_note(&mut self, note: Option<&[u8]>) {
        self.unapplied = note.map(|note| {
            let note = String::from_utf8_lossy(note);
            let (commands, first) = note.split_once(' ').unwrap_or_default();
            self.out.warning(
                "The data is that of an incomplete replica: it lacks some of its master's commands",
            );
            Unapplied {
                commands: commands.parse().unwrap_or(1),
                first: first.to_string(),
            }
        });
    }

    /// This server is a primary now, so its data is complete by definition. But no replica may continue with other data.
    pub fn accept_unapplied(&mut self) {
        if let Some(Unapplied { commands, .. }) = self.unapplied.take() {
            self.out.warning(format!(
                "This server lacks {commands} commands of its former master: its history begins anew"
            ));
            self.ids.renew();
            self.note_has_changed = true;
        }
    }

    /// Whether the append-only file needs a new base, because the note has come or gone. True once for each change.
    pub fn take_note_change(&mut self) -> bool {
        core::mem::take(&mut self.note_has_changed)
    }

    /// `replica-priority` as sentinels are to see it.
    pub(super) fn shown_priority(&self) -> i64 {
        match self.settings.replica_priority {
            // Our offset is still that of the deleted data. Once promoted, we would empty all others.
            _ if (self.following.as_ref()).is_some_and(Following::has_dropped_data) => 0,
            // A crash after the promotion would bring the old data back.
            _ if self.is_unsaved() => 0,
            priority if priority != 0 && self.is_incomplete() => LAST_PRIORITY,
            priority => priority,
        }
    }

    /// A replica's fields of INFO on what it lacks.
    pub(super) fn info_incomplete(&self, following: &Following, out: &mut Fields) {
        let failures = following.load_failures();
        info_fields!(out;
            "replica_incomplete": self.is_incomplete();
            "replica_unapplied_commands": self.unapplied.as_ref().map_or(0, |u| u.commands);
            "replica_failed_loads": failures.map_or(0, |failures| failures.count);
        );
        if let Some(Unapplied { first, .. }) = &self.unapplied {
            let first = reprise_base::resp::user_data(list_value(first));
            out.add("replica_first_unapplied", first);
        }
        if let Some(failures) = failures {
            let error = list_value(&failures.reason);
            out.add("replica_last_load_error", error);
        }
    }
}
