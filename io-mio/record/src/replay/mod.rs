//! `reprise replay`: what a recording says, in words, at a prompt, as a snapshot and as a web page.

mod history;
mod options;
mod page;
mod prompt;
mod summary;
mod words;

use crate::file::Content;
use crate::player::{self, End, Moment, Needs, Observer, Part, Recording, Seen, Stop};
use crate::recorder::PRUNE_US;
use clap::{CommandFactory, Parser};
use history::Filter;
use options::Options;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

/// Why the tool cannot do what it was asked for.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Player(#[from] player::Error),
    #[error(transparent)]
    Past(#[from] crate::past::Error),
    #[error("cannot write: {0}")]
    Output(#[from] io::Error),
    #[error("{0}")]
    Other(String),
}

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    Options::command()
}

/// Runs the tool with the arguments after its name.
pub fn run(args: Vec<OsString>) -> ExitCode {
    let options = Options::parse_from([OsString::from("reprise replay")].into_iter().chain(args));
    let mut out = BufWriter::new(io::stdout());
    let done = perform(&options, &mut out);
    match done.and(out.flush().map_err(Error::Output)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(Error::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("reprise replay: {error}");
            ExitCode::FAILURE
        }
    }
}

fn perform(options: &Options, out: &mut dyn Write) -> Result<(), Error> {
    let paths = &options.recordings;
    let (stop, filter) = (options.stop(), Filter::of(options));
    let needs_moment = options.export.is_some() || options.prompt || !options.words.is_empty();
    let is_one_servers = needs_moment || !matches!(stop, Stop::End | Stop::Time(_));
    if paths.len() > 1 && is_one_servers {
        let why =
            "several recordings can be listed and drawn, up to a time; all else needs a single one";
        return Err(Error::Other(why.into()));
    }
    if let Some(path) = &options.html {
        let timeline = page::timeline(&open_all(paths)?, stop, &filter)?;
        write_file(path, |file| timeline.write_html(file))?;
    } else if options.lists_changes() {
        history::print(paths, stop, &filter, out)?;
    } else if !needs_moment && stop == Stop::End {
        return open_all(paths)?
            .iter()
            .try_for_each(|(_, recording)| summary::print(recording, out));
    } else if paths.len() > 1 {
        return Err(Error::Other("a prompt needs a single recording".into()));
    }
    if !needs_moment && (options.html.is_some() || options.lists_changes()) {
        return Ok(());
    }
    let recording = &open(&paths[0])?;
    let mut moment = seek(recording, stop, &mut |_| true)?;
    if let Some(path) = &options.export {
        export(&mut moment, path)?;
    }
    if !options.words.is_empty() {
        let words: Vec<&[u8]> = options.words.iter().map(|w| w.as_encoded_bytes()).collect();
        return match prompt::ask(&mut moment, options.db, &words, out)? {
            true => Ok(()),
            false => Err(Error::Other("the command has failed".into())),
        };
    }
    match options.prompt || options.export.is_none() {
        true => prompt::run(recording, moment, options.db, out),
        false => Ok(()),
    }
}

fn open(path: &Path) -> Result<Recording, Error> {
    let recording = Recording::open(path)?;
    for skipped in &recording.skipped {
        eprintln!("skipped {skipped}");
    }
    Ok(recording)
}

/// Each with its name.
fn open_all(paths: &[PathBuf]) -> Result<Vec<(String, Recording)>, Error> {
    let named = |path: &PathBuf| Ok((path.display().to_string(), open(path)?));
    paths.iter().map(named).collect()
}

/// The server as it was at a stop.
fn seek(recording: &Recording, stop: Stop, observer: Observer<'_>) -> Result<Moment, Error> {
    let Some(part) = recording.part_at(stop)? else {
        let (first, last) = (
            &recording.parts[0],
            &recording.parts[recording.parts.len() - 1],
        );
        return Err(Error::Other(format!(
            "that is not in the recording, which has the files {} to {} and begins at {}",
            first.number,
            last.number,
            words::time(first.header.now.unix_us)
        )));
    };
    let reach_us = await_reach(recording, part, stop);
    let (mut last_offset, mut last_us) = (None, part.header.now.unix_us);
    let moment = part.play(stop, Needs::Data, &mut |seen| {
        if let Seen::Change(_, change, _) = seen {
            let bytes: usize = change.effects.iter().map(|it| it.request.len()).sum();
            (last_offset, last_us) = (Some((change.offset, bytes as u64)), change.unix_us);
        }
        observer(seen)
    })?;
    if moment.engine.is_none() {
        let why = match part.header.content {
            Content::Masked => "has no values: it was recorded with record-values no",
            Content::Calls { ref config, .. } if config.sentinel_mode => {
                "has only a sentinel's log at that point, because its inputs may have had passwords"
            }
            _ => "has no complete snapshot of the data at that point",
        };
        return Err(Error::Other(format!("{} {why}", part.path.display())));
    }
    let is_beyond = match stop {
        Stop::After(id) => moment.last < id,
        Stop::Before(id) => moment.last.change + 1 < id.change,
        Stop::End | Stop::Time(_) | Stop::Offset(_) => false,
    };
    if is_beyond {
        let last = moment.last;
        return Err(Error::Other(format!(
            "the last change in that file is {last}"
        )));
    }
    words::warn(part, &moment);
    let until_us = match moment.end {
        End::Stopped | End::Handover => return Ok(moment),
        End::Replaced => last_us.saturating_sub(1),
        End::Unreadable(_) => last_us,
        // A file of an earlier format has no reach, but the log's last line if its server was stopped.
        End::File | End::CutShort if reach_us == 0 => {
            last_us.max(part.notes()?.last().map_or(0, |note| note.unix_us))
        }
        End::File | End::CutShort => last_us.max(reach_us),
    };
    match (stop, last_offset) {
        (Stop::Time(unix_us), _) if unix_us > until_us => {
            let next = recording.parts.iter().find(|it| it.number > part.number);
            Err(gap(until_us, next))
        }
        // On a replica, a change has the offset of its first byte.
        (Stop::Offset(offset), Some((last, bytes))) if offset >= last + bytes.max(1) => {
            Err(Error::Other(format!(
                "the last change in {} is at offset {last}, and what follows it is not recorded: stop there, with --until {last}",
                part.path.display()
            )))
        }
        (Stop::End, _) if matches!(moment.end, End::Unreadable(_)) => Err(Error::Other(format!(
            "the end of the recording cannot be read: stop before the damage, with --until {}",
            moment.last
        ))),
        _ => Ok(moment),
    }
}

/// [`Part::reach_us`]. A server that is still recording marks its file only now and then, so a recent time is waited for.
fn await_reach(recording: &Recording, part: &Part, stop: Stop) -> u64 {
    let is_last = (recording.parts.last()).is_some_and(|last| last.number == part.number);
    loop {
        let reach_us = part.reach_us();
        let now_us = UNIX_EPOCH.elapsed().map_or(0, |it| it.as_micros() as u64);
        let may_follow =
            |unix_us| (now_us.checked_sub(unix_us)).is_some_and(|us| us < 3 * PRUNE_US);
        match stop {
            Stop::Time(unix_us) if is_last && unix_us > reach_us && may_follow(unix_us) => {
                std::thread::sleep(Duration::from_millis(50));
            }
            _ => return reach_us,
        }
    }
}

/// The error for a time after the end of a file, and before the beginning of the next, if there is one.
fn gap(from_us: u64, next: Option<&Part>) -> Error {
    let from = words::time(from_us);
    let until = next.map(|it| format!(" until {}", words::time(it.header.now.unix_us)));
    Error::Other(format!(
        "nothing is recorded from {from}{}: the server was down, or did not record. For its data before that, use --until {from}",
        until.unwrap_or(" on".into())
    ))
}

/// Writes the data as a snapshot, unless it may not be what the server had.
pub(crate) fn export(moment: &mut Moment, path: &Path) -> Result<(), Error> {
    if let Some(unix_us) = moment.differs_since_us {
        return Err(Error::Other(format!(
            "nothing was exported: from about {} on the data may not be what the server had. Stop before that with \
             --until, or use the program that made the recording",
            words::time(unix_us)
        )));
    }
    let engine = moment.engine.as_mut().expect("a moment that was sought");
    write_file(path, |file| {
        engine.export(moment.now, |bytes| file.write_all(bytes))
    })?;
    let (path, last) = (path.display(), moment.last);
    eprintln!("{path} has the data after change {last}");
    Ok(())
}

/// Writes a file for its owner alone, since it has the server's data. It appears whole, or not at all.
fn write_file(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<std::fs::File>) -> io::Result<()>,
) -> Result<(), Error> {
    let temporary = path.with_file_name(format!(".replay-{}.tmp", std::process::id()));
    let attempt = || {
        let mut options = OpenOptions::new();
        // A pipe, a device or a link, such as /dev/stdout, must not be replaced.
        if path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
            let mut file = BufWriter::new(options.write(true).truncate(true).open(path)?);
            return write(&mut file).and_then(|()| file.flush());
        }
        let file = options.write(true).create_new(true).mode(0o600);
        let mut file = BufWriter::new(file.open(&temporary)?);
        write(&mut file)?;
        file.into_inner()?.sync_all()?;
        std::fs::rename(&temporary, path)
    };
    attempt().map_err(|error| {
        let _ = std::fs::remove_file(&temporary);
        Error::Other(format!("{}: {error}", path.display()))
    })
}
