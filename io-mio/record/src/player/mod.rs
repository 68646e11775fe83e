//! Plays the files of a recording, to their end or to any point.

mod calls;
mod changes;
mod old_group;
mod sends;
mod stand_in;

use crate::file::{self, Blocks, Content, Header, Kind, Note, ReadError};
use crate::index::{Index, InputsEnd};
use reprise_engine::changes::Change;
use reprise_engine::changes::wire::Malformed;
use reprise_engine::{Engine, Now};
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// A change in a recording: the number of its file, and its own in that, from 1. Written as `3-1742`. With 0, the file's
/// beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventId {
    /// The number of the file.
    pub file: u64,
    /// The number of the change.
    pub change: u64,
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.file, self.change)
    }
}

impl FromStr for EventId {
    type Err = String;

    fn from_str(text: &str) -> Result<EventId, String> {
        let numbers = text.split_once('-');
        let numbers = numbers.and_then(|(file, change)| file.parse().ok().zip(change.parse().ok()));
        let (file, change) =
            numbers.ok_or("expected a change as they are listed, such as 3-1742")?;
        Ok(EventId { file, change })
    }
}

/// Where playing stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// At the end.
    End,
    /// At this time, in Unix microseconds.
    Time(u64),
    /// Right after this change.
    After(EventId),
    /// Right before this change.
    Before(EventId),
    /// At this replication offset.
    Offset(u64),
}

impl Stop {
    /// Whether the inputs of the file with this number reach the stop.
    fn is_before(self, file: u64, end: InputsEnd) -> bool {
        let change = end.after;
        match self {
            Stop::End | Stop::Offset(_) => false,
            Stop::Time(unix_us) => unix_us < end.unix_us,
            Stop::After(id) | Stop::Before(id) => id <= EventId { file, change },
        }
    }

    /// Whether a change comes before the stop.
    fn includes(self, id: EventId, change: &Change<'_>) -> bool {
        match self {
            Stop::End => true,
            Stop::Time(unix_us) => change.unix_us <= unix_us,
            Stop::After(last) => id <= last,
            Stop::Before(next) => id < next,
            Stop::Offset(offset) => change.offset <= offset,
        }
    }
}

/// What the player has come to.
pub(crate) enum Seen<'a> {
    /// The beginning of a file, with the data as it is then if there is any.
    Start(Option<&'a Engine>),
    /// A change, with the data right after it. Of several changes that one call of the engine has made, only the last has
    /// that.
    Change(EventId, &'a Change<'a>, Option<&'a Engine>),
}

/// Gets what the player comes to, and tells it whether to go on.
pub(crate) type Observer<'a> = &'a mut dyn FnMut(Seen<'_>) -> bool;

/// Whether the data is needed, or only the changes. (Files that have only calls always give it.)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Only the changes.
    Changes,
    /// The data, too.
    Data,
}

/// Where playing has ended.
pub(crate) struct Moment {
    /// The server as it was then; `None` if the file has no values, or they were not needed.
    pub engine: Option<Engine>,
    /// The time.
    pub now: Now,
    /// The last change.
    pub last: EventId,
    /// Why playing has ended there.
    pub end: End,
    /// When the engine was first seen to do something else than the recorded one, in Unix microseconds.
    pub differs_since_us: Option<u64>,
}

/// Why playing has ended.
#[derive(Debug)]
pub(crate) enum End {
    /// The stop was reached.
    Stopped,
    /// The next file takes over.
    Handover,
    /// The data was replaced; the next file has the new.
    Replaced,
    /// The file has ended.
    File,
    /// The file ends within a block.
    CutShort,
    /// The rest of the file cannot be read.
    Unreadable(ReadError),
}

/// Why a recording cannot be played.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.display())]
pub(crate) struct Error {
    /// The file or directory.
    pub path: PathBuf,
    /// The reason.
    pub why: Failure,
}

/// What is wrong with a file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A block is whole, but not understood.
    #[error("{0}: is it of another version of Reprise?")]
    Malformed(#[from] Malformed),
    /// A directory without files.
    #[error("it has no file of a recording that can be played")]
    NoFiles,
    /// The snapshot has no end.
    #[error("its snapshot is not complete")]
    Incomplete,
    /// The snapshot is invalid.
    #[error("its snapshot cannot be loaded: {0}")]
    Snapshot(String),
    /// A command has failed.
    #[error("change {0} cannot be applied: {1}")]
    Apply(EventId, String),
    /// The engine has done something else than the recorded one.
    #[error(
        "after change {0} this program does not do what the recorded one did: play it with that one, Reprise {1}"
    )]
    Diverged(EventId, String),
}

/// A file that can be played.
pub(crate) struct Part {
    /// The file's number.
    pub number: u64,
    /// The file's path.
    pub path: PathBuf,
    /// The file's header.
    pub header: Header,
    /// The number of the file that continues it without a gap, if that can be played.
    pub successor: Option<u64>,
}

/// The files of one server.
pub(crate) struct Recording {
    /// The files' directory, or the single file.
    pub path: PathBuf,
    /// The files that can be played, in order; at least one.
    pub parts: Vec<Part>,
    /// The others.
    pub skipped: Vec<Error>,
}

impl Recording {
    /// Finds the files in a directory, or opens a single one.
    pub(crate) fn open(path: &Path) -> Result<Recording, Error> {
        let failed = |path: &Path, why| Error {
            path: path.into(),
            why,
        };
        if !path.is_dir() {
            let part = Part::open(path, file::number(path).unwrap_or(1));
            return Ok(Recording {
                path: path.into(),
                parts: vec![part.map_err(|why| failed(path, why))?],
                skipped: Vec::new(),
            });
        }
        let numbers = file::numbers(path).map_err(|e| failed(path, ReadError::Io(e).into()))?;
        let (mut parts, mut skipped) = (Vec::<Part>::new(), Vec::new());
        for number in numbers {
            let file = file::path(path, number);
            match Part::open(&file, number) {
                Ok(part) => {
                    let before = parts.last_mut();
                    if let Some(before) = before.filter(|b| part.header.follows == Some(b.number)) {
                        before.successor = Some(number);
                    }
                    parts.push(part);
                }
                Err(why) => skipped.push(failed(&file, why)),
            }
        }
        match parts.is_empty() {
            true => Err(skipped
                .pop()
                .unwrap_or_else(|| failed(path, Failure::NoFiles))),
            false => Ok(Recording {
                path: path.into(),
                parts,
                skipped,
            }),
        }
    }

    /// The file in which a stop lies. For an offset that is the last one whose first change it includes.
    pub(crate) fn part_at(&self, stop: Stop) -> Result<Option<&Part>, Error> {
        for part in self.parts.iter().rev() {
            let is_there = match stop {
                Stop::End => true,
                Stop::Time(unix_us) => part.header.now.unix_us <= unix_us,
                Stop::After(id) | Stop::Before(id) => part.number == id.file,
                Stop::Offset(_) => {
                    let mut is_included = false;
                    part.play(stop, Needs::Changes, &mut |seen| {
                        is_included = matches!(seen, Seen::Change(..));
                        !is_included
                    })?;
                    is_included
                }
            };
            if is_there {
                return Ok(Some(part));
            }
        }
        Ok(None)
    }
}

impl Part {
    fn open(path: &Path, number: u64) -> Result<Part, Failure> {
        let (header, mut blocks) = Blocks::open(path)?;
        if matches!(header.content, Content::Changes { .. }) {
            (blocks.next(&[Kind::SnapshotEnd])?).ok_or(Failure::Incomplete)?;
        }
        Ok(Part {
            number,
            path: path.into(),
            header,
            successor: None,
        })
    }

    /// Plays the file from its beginning, and shows the observer every change before the stop.
    pub(crate) fn play(
        &self,
        stop: Stop,
        needs: Needs,
        observer: Observer<'_>,
    ) -> Result<Moment, Error> {
        self.play_best(stop, needs, observer)
            .map_err(|why| self.error(why))
    }

    /// Calls tell most, if this program does what the recorded one did. Changes need no particular one.
    fn play_best(
        &self,
        stop: Stop,
        needs: Needs,
        observer: Observer<'_>,
    ) -> Result<Moment, Failure> {
        let (config, seed) = match &self.header.content {
            Content::Calls { config, seed } => (config, *seed),
            Content::Changes { config } if needs == Needs::Data => {
                return changes::play(self, Some(config), stop, observer, &|| false);
            }
            _ => return changes::play(self, None, stop, observer, &|| false),
        };
        if (self.inputs_end()).is_some_and(|end| !stop.is_before(self.number, end)) {
            let has_data = needs == Needs::Data && !config.sentinel_mode;
            return changes::play(self, has_data.then_some(&**config), stop, observer, &|| {
                false
            });
        }
        if self.blocks()?.is_indexed && !config.sentinel_mode {
            if needs == Needs::Changes {
                return changes::play(self, None, stop, observer, &|| false);
            }
            if self.header.version != file::VERSION {
                let moment = changes::play(self, Some(config), stop, observer, &|| false)?;
                if moment.engine.is_some() {
                    return Ok(moment);
                }
            }
        }
        calls::play(
            self,
            (config, seed),
            (stop, u64::MAX),
            needs,
            observer,
            &|| false,
        )
    }

    /// Plays the file to its end, inside a process that must not crash as the recorded one may have.
    pub(crate) fn play_without_crash(
        &self,
        needs: Needs,
        observer: Observer<'_>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Moment, Error> {
        let Content::Calls { config, seed } = &self.header.content else {
            let config = match &self.header.content {
                Content::Changes { config } if needs == Needs::Data => Some(&**config),
                _ => None,
            };
            let played = changes::play(self, config, Stop::End, observer, is_cancelled);
            return played.map_err(|why| self.error(why));
        };
        let play = |most| {
            calls::play(
                self,
                (config, *seed),
                (Stop::End, most),
                needs,
                observer,
                is_cancelled,
            )
        };
        (calls::count_safe(self).and_then(play)).map_err(|why| self.error(why))
    }

    /// What the server has said and become, as far as the file can be read.
    pub(crate) fn notes(&self) -> Result<Vec<Note>, Error> {
        let (mut blocks, mut notes) = (self.blocks().map_err(|why| self.error(why))?, Vec::new());
        while let Ok(block) = self.next_block(&mut blocks, Kind::Notes) {
            let more: Vec<Note> =
                postcard::from_bytes(&block).map_err(|_| self.error(Malformed.into()))?;
            notes.extend(more);
        }
        Ok(notes)
    }

    /// The Unix time up to which the file says that it has all changes, in microseconds; 0 if it does not say.
    pub(crate) fn reach_us(&self) -> u64 {
        self.blocks().map_or(0, |blocks| blocks.reach_us)
    }

    /// Where the file's inputs end, if it goes on without them.
    pub(crate) fn inputs_end(&self) -> Option<InputsEnd> {
        Index::read(&mut self.blocks().ok()?).inputs_end
    }

    fn error(&self, why: Failure) -> Error {
        let path = self.path.clone();
        Error { path, why }
    }

    fn blocks(&self) -> Result<Blocks, Failure> {
        Ok(Blocks::open(&self.path)?.1)
    }

    /// The next block of a kind, or why there is none.
    fn next_block(&self, blocks: &mut Blocks, kind: Kind) -> Result<Vec<u8>, End> {
        loop {
            match blocks.next(&[kind, Kind::Handover]) {
                Ok(Some((Kind::Handover, number))) => {
                    if self
                        .successor
                        .is_some_and(|next| number == next.to_le_bytes())
                    {
                        return Err(End::Handover);
                    }
                }
                Ok(Some((_, block))) => return Ok(block),
                Ok(None) if blocks.is_cut_short => return Err(End::CutShort),
                Ok(None) => return Err(End::File),
                Err(error) => return Err(End::Unreadable(error)),
            }
        }
    }

    fn first_id(&self) -> EventId {
        EventId {
            file: self.number,
            change: 0,
        }
    }

    /// The time on both clocks, for a time on the wall.
    fn time(&self, unix_us: u64) -> Now {
        self.header.time(unix_us)
    }
}

/// Applies a change to an engine's data.
fn apply(engine: &mut Engine, now: Now, id: EventId, change: &Change<'_>) -> Result<(), Failure> {
    let mut effects = change.effects.iter();
    (effects.try_for_each(|effect| engine.apply(now, effect)))
        .map_err(|why| Failure::Apply(id, why))
}
