//! A prompt that answers commands as of a moment, and moves to others.

use super::history::{self, Entry, Filter};
use super::{Error, export, options, seek, words};
use crate::player::{EventId, Moment, Needs, Part, Recording, Seen, Stop};
use reprise_engine::resp::split_words;
use rustyline::DefaultEditor;
use rustyline::error::ReadlineError;
use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;

const HELP: &str = "\
Commands that read, INFO and CLIENT LIST are answered as of the moment. Besides:
  :until POINT     go to a time, to after a change, or to a replication offset
  :before CHANGE   go to right before a change
  :next [N]        go forward by N changes
  :back [N]        go back by N changes
  :key KEY         list the changes of a key up to here
  :export FILE     write the data as a snapshot
  quit";

/// Answers a command as of the moment. False if the answer is an error.
pub(super) fn ask(
    moment: &mut Moment,
    db: usize,
    words: &[&[u8]],
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let engine = moment.engine.as_mut().expect("a moment that was sought");
    let reply = engine.inspect(moment.now, db, words);
    out.write_all(&reprise_client::cli::show_reply(words, &reply))?;
    Ok(!reply.starts_with(b"-"))
}

/// Runs lines until the input ends.
pub(super) fn run(
    recording: &Recording,
    moment: Moment,
    db: usize,
    out: &mut dyn Write,
) -> Result<(), Error> {
    let unusable = |error: ReadlineError| Error::Other(format!("the terminal: {error}"));
    let mut editor = DefaultEditor::new().map_err(unusable)?;
    let mut prompt = Prompt {
        recording,
        moment,
        db,
        out,
    };
    writeln!(prompt.out, "{}; :help for help", prompt.position())?;
    loop {
        prompt.out.flush()?;
        let text = match prompt.db {
            0 => format!("{}> ", prompt.moment.last),
            db => format!("{}[{db}]> ", prompt.moment.last),
        };
        let line = match editor.readline(&text) {
            Ok(line) => line,
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            Err(error) => return Err(unusable(error)),
        };
        editor.add_history_entry(&line).map_err(unusable)?;
        match prompt.run_line(&line) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            Err(Error::Output(error)) => return Err(Error::Output(error)),
            Err(error) => writeln!(prompt.out, "(error) {error}")?,
        }
    }
}

struct Prompt<'a> {
    recording: &'a Recording,
    moment: Moment,
    db: usize,
    out: &'a mut dyn Write,
}

impl Prompt<'_> {
    fn position(&self) -> String {
        let time = words::time(self.moment.now.unix_us);
        format!("at {time}, after change {}", self.moment.last)
    }

    /// False if the prompt is to end.
    fn run_line(&mut self, line: &str) -> Result<bool, Error> {
        let words = split_words(line.as_bytes()).ok_or(Error::Other("unbalanced quotes".into()))?;
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let Some((name, args)) = words.split_first() else {
            return Ok(true);
        };
        let text = String::from_utf8_lossy(&args.join(&b' ')).into_owned();
        let count = || match args {
            [] => Ok(1),
            _ => text
                .parse()
                .map_err(|_| Error::Other("expected a number".into())),
        };
        match (&name.to_ascii_lowercase()[..], args) {
            (b"quit" | b"exit", []) => return Ok(false),
            (b":until", _) => self.go(options::point(&text).map_err(Error::Other)?)?,
            (b":before", _) => self.go(Stop::Before(text.parse().map_err(Error::Other)?))?,
            (b":next", _) => self.go(Stop::After(self.later(count()?)?))?,
            (b":back", _) => self.go(Stop::After(self.earlier(count()?)?))?,
            (b":key", [key]) => {
                let filter = Filter::of_key(self.db, key);
                history::print_one(
                    &self.recording.path,
                    Stop::After(self.moment.last),
                    &filter,
                    self.out,
                )?;
            }
            (b":export", [path]) => export(&mut self.moment, OsStr::from_bytes(path).as_ref())?,
            (b"select", [_]) => {
                let db = count()? as usize;
                if ask(&mut self.moment, db, &[b"ECHO", b"OK"], &mut Vec::new())? {
                    self.db = db;
                } else {
                    return Err(Error::Other("there is no such database".into()));
                }
            }
            ([b':', ..] | b"help", _) => writeln!(self.out, "{HELP}")?,
            _ => drop(ask(&mut self.moment, self.db, &words, self.out)?),
        }
        Ok(true)
    }

    /// Goes to a stop. After a change, shows that.
    fn go(&mut self, stop: Stop) -> Result<(), Error> {
        let mut last = String::new();
        self.moment = seek(self.recording, stop, &mut |seen| {
            if let Seen::Change(id, change, _) = seen
                && stop == Stop::After(id)
            {
                last = Entry::whole(id, change).text("");
            }
            true
        })?;
        Ok(writeln!(self.out, "{last}{}", self.position())?)
    }

    /// The change that is `count` after the last, or the last of all.
    fn later(&self, mut count: u64) -> Result<EventId, Error> {
        let mut id = self.moment.last;
        for part in self
            .recording
            .parts
            .iter()
            .filter(|p| p.number >= self.moment.last.file)
        {
            let from = if part.number == id.file { id.change } else { 0 };
            let change = changes(part, from.saturating_add(count))?;
            (id, count) = (
                EventId {
                    file: part.number,
                    change,
                },
                count - (change - from),
            );
            if count == 0 {
                break;
            }
        }
        Ok(id)
    }

    /// The change that is `count` before the last, or the beginning.
    fn earlier(&self, mut count: u64) -> Result<EventId, Error> {
        let mut id = self.moment.last;
        for part in self
            .recording
            .parts
            .iter()
            .rev()
            .filter(|p| p.number <= self.moment.last.file)
        {
            let from = if part.number == id.file {
                id.change
            } else {
                changes(part, u64::MAX)?
            };
            let change = from.saturating_sub(count);
            (id, count) = (
                EventId {
                    file: part.number,
                    change,
                },
                count - (from - change),
            );
            if count == 0 {
                break;
            }
        }
        Ok(id)
    }
}

/// The number of changes in a file, if it has no more than `most`.
fn changes(part: &Part, most: u64) -> Result<u64, Error> {
    let last = EventId {
        file: part.number,
        change: most,
    };
    let moment = part.play(Stop::After(last), Needs::Changes, &mut |_: Seen<'_>| true)?;
    Ok(moment.last.change)
}
