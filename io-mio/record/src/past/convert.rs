//! Makes what a file lacks by playing it: an index for the first format, or a snapshot where there are only inputs. The
//! result is a temporary file of the second format, without a name.

use super::span::{Indexed, Span};
use super::{Error, Past};
use crate::file::{Blocks, Content, Header};
use crate::index::{Index, IndexedFile, SEGMENT_BYTES};
use crate::player::{End, Moment, Needs, Observer, Part, Seen};
use reprise_engine::changes::{Author, Change, ChangeLog};
use std::cell::OnceCell;
use std::collections::HashMap;
use std::io;
use std::rc::Rc;

/// The changes of a file.
pub(super) fn changes(past: &Past, span: &Span) -> Result<Indexed, Error> {
    let mut file = create(span)?;
    let (mut copy, mut outcome) = (Copy::new(), Ok(()));
    play(past, span, Needs::Changes, &mut |seen| {
        if let Seen::Change(_, change, _) = seen {
            copy.add(change);
        }
        if copy.piece.len() >= SEGMENT_BYTES {
            outcome = copy.end_segment(&mut file);
        }
        outcome.is_ok()
    })?;
    let outcome = outcome.and_then(|()| copy.end_segment(&mut file));
    outcome
        .and_then(|()| open(file))
        .map_err(|e| failed(span, e))
}

/// The first data that a file's player has after `from` changes.
pub(super) fn snapshot(past: &Past, span: &Span, from: u64) -> Result<Indexed, Error> {
    let moment = play(past, span, Needs::Data, &mut |seen| match seen {
        Seen::Start(engine) => from > 0 || engine.is_none(),
        Seen::Change(id, _, engine) => id.change < from || engine.is_none(),
    })?;
    let Some(mut engine) = moment.engine.filter(|_| moment.last.change >= from) else {
        return Err(span.no_values());
    };
    let mut file = create(span)?;
    file.begin_snapshot().map_err(|e| failed(span, e))?;
    engine.export_with_starts(moment.now, |part, starts| {
        past.check_step(0)?;
        (file.append_snapshot(part, starts)).map_err(|e| failed(span, e))
    })?;
    let ended = file.end_snapshot().and_then(|()| open(file));
    let mut indexed = ended.map_err(|e| failed(span, e))?;
    let made = indexed.index.snapshots.first_mut();
    made.ok_or_else(|| span.no_values())?.after = moment.last.change;
    Ok(indexed)
}

fn play(past: &Past, span: &Span, needs: Needs, observer: Observer<'_>) -> Result<Moment, Error> {
    let part = Part {
        number: span.number,
        path: span.path.clone(),
        header: span.header.clone(),
        successor: span.successor,
    };
    let halt = OnceCell::new();
    let is_halted = || {
        if let Err(error) = past.check_step(0) {
            halt.get_or_init(|| error);
        }
        halt.get().is_some()
    };
    let played = part.play_without_crash(needs, observer, &is_halted);
    halt.into_inner().map_or(Ok(()), Err)?;
    let moment = played.map_err(|error| Error::Unreadable(error.to_string()))?;
    if let End::Unreadable(error) = &moment.end {
        past.note(span.unreadable(error).to_string());
    }
    if let Some(unix_us) = moment.differs_since_us {
        let time = crate::time::show(unix_us);
        let why = format!("from about {time} on, its inputs may not give what happened");
        past.note(span.unreadable(why).to_string());
    }
    Ok(moment)
}

fn create(span: &Span) -> Result<IndexedFile, Error> {
    let content = match span.is_masked() {
        true => Content::Masked,
        false => Content::Changes {
            config: Box::default(),
        },
    };
    let header = Header {
        content,
        ..span.header.clone()
    };
    // The recording's own disk is the one that is meant for such sizes, but it may be read-only.
    let beside = span
        .path
        .parent()
        .and_then(|it| tempfile::tempfile_in(it).ok());
    let file = beside.map_or_else(tempfile::tempfile, Ok);
    (file.and_then(|file| IndexedFile::new(file, &header))).map_err(|e| failed(span, e))
}

fn open(file: IndexedFile) -> io::Result<Indexed> {
    let file = Rc::new(file.finish()?);
    let mut blocks = Blocks::of(Rc::clone(&file));
    blocks.read_header().map_err(io::Error::other)?;
    Ok(Indexed {
        index: Index::read(&mut blocks),
        temporary: Some(file),
    })
}

fn failed(span: &Span, error: io::Error) -> Error {
    span.unreadable(format!("it cannot be copied to a temporary file: {error}"))
}

/// Writes changes to a change log again.
struct Copy {
    log: ChangeLog,
    piece: Vec<u8>,
    /// The authors as they were introduced.
    authors: HashMap<u64, Rc<Author>>,
}

impl Copy {
    fn new() -> Copy {
        Copy {
            log: ChangeLog::new(0),
            piece: Vec::new(),
            authors: HashMap::new(),
        }
    }

    fn add(&mut self, change: &Change<'_>) {
        let log = &mut self.log;
        log.now_us = change.unix_us;
        for effect in &change.effects {
            log.add(effect.db, effect.cause, &[], Some(effect.request));
        }
        log.add_script(change.scripts);
        if let Some(author) = &change.author {
            let before = self.authors.insert(author.id, Rc::clone(author));
            if !log.knows(author.id) || before.as_ref() != Some(author) {
                log.introduce(author);
            }
        }
        let id = change.author.as_ref().map_or(0, |author| author.id);
        match change.replaces_all() {
            true => log.data_replaced(),
            false => log.sign(change.offset, id, &String::from_utf8_lossy(change.command)),
        }
        log.drain(&mut self.piece);
    }

    fn end_segment(&mut self, file: &mut IndexedFile) -> io::Result<()> {
        let piece = std::mem::replace(self, Copy::new()).piece;
        file.append_changes(&piece)
    }
}
