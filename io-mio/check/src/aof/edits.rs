//! `--accept-edits`: lets a server load files that were changed on purpose.
//!
//! Reprise's notes say what the files were when they were written: checksums, lengths, and the place in the replication
//! history, from which replicas would go on with other data. Without them the files are as Redis writes them. No command is
//! removed, and what follows a place that cannot be read is kept as it is.

use super::{Aof, PIECE};
use reprise_engine::persistence::{CommandReader, Manifest, Next, is_own_note};
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::ops::Range;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

/// Accepts a manifest and all files that it names. False if it says why it cannot.
pub(super) fn accept_all(path: &Path, out: &mut dyn Write) -> io::Result<bool> {
    let text = fs::read(path)?;
    // (Its other faults are reported by the check that follows.)
    let Ok(mut manifest) = Manifest::parse_edited(&text) else {
        return Ok(true);
    };
    if let Some(unsure) = manifest.increments.iter().find(|e| e.bytes.is_some()) {
        writeln!(
            out,
            "A sync of {} has failed, so the log ends at a length that an edit has moved. Start a server on the files as \
             they were, stop it, and edit them then.",
            unsure.name
        )?;
        return Ok(false);
    }
    if let Some(base) = &mut manifest.base {
        base.bytes = None;
    }
    if manifest.format().as_bytes() != text {
        replace(path, |new| new.write_all(manifest.format().as_bytes()))?;
    }
    // From the last to the first, since each has the length of the one before it.
    for entry in manifest.increments.iter().rev().chain(&manifest.base) {
        let file = Aof::new(path.with_file_name(&entry.name), entry.name.clone(), "AOF");
        accept(&file, out)?;
    }
    Ok(true)
}

/// Removes the notes from one file.
pub(super) fn accept(file: &Aof, out: &mut dyn Write) -> io::Result<()> {
    let notes = match file.holds_snapshot()? {
        true => Vec::new(),
        false => own_notes(file.open()?)?,
    };
    if notes.is_empty() {
        return Ok(());
    }
    replace(&file.path, |new| {
        let (mut old, mut at) = (BufReader::with_capacity(PIECE, file.open()?), 0);
        for note in &notes {
            io::copy(&mut old.by_ref().take(note.start - at), new)?;
            old.seek_relative((note.end - note.start) as i64)?;
            at = note.end;
        }
        io::copy(&mut old, new).map(drop)
    })?;
    writeln!(
        out,
        "Accepted {} as it is: its checksums were removed, and no command",
        file.name
    )
}

/// Where the notes are, as far as the file can be read.
fn own_notes(mut file: File) -> io::Result<Vec<Range<u64>>> {
    let mut reader = CommandReader::new(0, file.metadata()?.len()).ignoring_checksums();
    let (mut notes, mut piece) = (Vec::new(), vec![0; PIECE]);
    loop {
        let before = reader.offset();
        match reader.next_command() {
            Next::Note(note) if is_own_note(&note) => notes.push(before..reader.offset()),
            Next::Note(_) | Next::Command(_) => {}
            Next::NeedMore => match file.read(&mut piece)? {
                0 => return Ok(notes),
                count => reader.feed(&piece[..count]),
            },
            Next::Short | Next::Damage(_) | Next::Rot(_) => return Ok(notes),
        }
    }
}

/// Replaces a file as a whole, or not at all. The new one has the owner and mode of the old.
fn replace(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<&File>) -> io::Result<()>,
) -> io::Result<()> {
    let path = path.canonicalize()?;
    let (dir, old) = (path.parent().unwrap_or(&path), path.metadata()?);
    let new = tempfile::Builder::new().prefix("temp-").tempfile_in(dir)?;
    let mut buffered = BufWriter::with_capacity(PIECE, new.as_file());
    write(&mut buffered)?;
    let file = buffered.into_inner()?;
    // (Only root may give a file away, and the server's own user need not.)
    let _ = fchown(file, Some(old.uid()), Some(old.gid()));
    file.set_permissions(old.permissions())?;
    file.sync_all()?;
    new.persist(&path)?;
    File::open(dir)?.sync_all()
}
