//! `reprise-check-aof`: checks an append-only file, or a directory of them by its manifest, truncates it at an
//! error or at a given time, and accepts it after an edit.
//!
//! Only the end of the last file can be truncated: commands after a damaged part were executed after it, and would have
//! another effect without it.

mod edits;
mod loss;

use crate::progress::Progress;
use crate::rdb::{Check, PIECE};
use crate::{Code, version, words};
use loss::Loss;
use reprise_engine::persistence::{CommandReader, Manifest, Next, read_previous};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, BufRead, Read, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const USAGE: &str = "Usage: reprise-check-aof [--fix|--truncate-to-timestamp $timestamp] <file.manifest|file.aof>\n       \
    reprise-check-aof --accept-edits <file.manifest|file.aof>\n";

const HELP: &str = "\n\
    Reads the append-only file, or all files of a manifest, as a server would, and says where they are damaged.\n  \
    --accept-edits                 take files that were changed on purpose as they are; removes no command\n  \
    --fix                          cut the last file off where it is damaged, after saying what that drops and asking\n  \
    --truncate-to-timestamp TIME   cut off what was written after this Unix time (needs aof-timestamp-enabled)\n\
    The exit code is 0 if all is whole, or has been made so, and 1 if not.\n";

const IF_EDITED: &str =
    "If it was changed on purpose, use the --accept-edits option, which removes no command.";

/// What to do besides the check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Look,
    AcceptEdits,
    Fix,
    CutAfter(i64),
}

/// Runs the tool with these arguments. Answers to its questions are read from `answers`.
pub fn run(args: &[String], answers: &mut dyn BufRead, out: &mut dyn Write) -> Code {
    let given: Vec<&str> = args.iter().map(String::as_str).collect();
    let (task, path) = match given[..] {
        ["--help" | "-h"] => {
            let _ = write!(out, "{USAGE}{HELP}");
            return ExitCode::SUCCESS;
        }
        ["--version" | "-v"] => {
            let _ = out.write_all(version("reprise-check-aof").as_bytes());
            return ExitCode::SUCCESS;
        }
        [path] if !path.starts_with("--") => (Task::Look, path),
        ["--accept-edits", path] | [path, "--accept-edits"] => (Task::AcceptEdits, path),
        ["--fix", path] => (Task::Fix, path),
        ["--truncate-to-timestamp", time, path] => match time.parse() {
            Ok(time) => (Task::CutAfter(time), path),
            Err(_) => {
                let _ = writeln!(out, "Invalid timestamp, aborting...");
                return ExitCode::FAILURE;
            }
        },
        _ => {
            let _ = out.write_all(USAGE.as_bytes());
            return ExitCode::FAILURE;
        }
    };
    let path = Path::new(path);
    let _lock = match (task != Task::Look).then(|| lock(path)) {
        Some(Err(error)) => {
            let _ = writeln!(out, "{}: {error}", path.display());
            return ExitCode::FAILURE;
        }
        lock => lock,
    };
    let found = match is_manifest(path) {
        Ok(true) => check_manifest(path, task, answers, out),
        Ok(false) => check_single(path, task, answers, out),
        Err(error) => {
            let _ = writeln!(
                out,
                "Cannot open file {}: {}",
                path.display(),
                words(&error)
            );
            return ExitCode::FAILURE;
        }
    };
    match found {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            let _ = writeln!(out, "{}: {}", path.display(), words(&error));
            ExitCode::FAILURE
        }
    }
}

/// Takes the lock of the append-only file that a manifest or a file belongs to, if it has one: a running server would go
/// on writing to what is cut off or replaced.
fn lock(path: &Path) -> Result<Option<File>, &'static str> {
    // NAME.manifest, NAME.1.incr.aof, NAME.1.base.rdb
    let endings = match path.extension().is_some_and(|end| end == "manifest") {
        true => 0,
        false => 2,
    };
    let name = (0..endings).fold(path.to_owned(), |name, _| name.with_extension(""));
    let Ok(lock) = File::open(name.with_extension("lock")) else {
        return Ok(None);
    };
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => Err("a server is using it. Stop that, or work on a copy"),
        _ => Ok(Some(lock)),
    }
}

fn is_manifest(path: &Path) -> io::Result<bool> {
    let mut head = Vec::new();
    File::open(path)?.take(5).read_to_end(&mut head)?;
    Ok(path.extension().is_some_and(|end| end == "manifest") || head == b"file ")
}

fn check_single(
    path: &Path,
    task: Task,
    answers: &mut dyn BufRead,
    out: &mut dyn Write,
) -> io::Result<bool> {
    writeln!(out, "Start checking Old-Style AOF")?;
    let name = path.display().to_string();
    let mut file = Aof::new(path.into(), name, "AOF");
    if task == Task::AcceptEdits {
        edits::accept(&file, out)?;
    }
    file.check(task, answers, out)
}

fn check_manifest(
    path: &Path,
    task: Task,
    answers: &mut dyn BufRead,
    out: &mut dyn Write,
) -> io::Result<bool> {
    writeln!(out, "Start checking Multi Part AOF")?;
    if task == Task::AcceptEdits && !edits::accept_all(path, out)? {
        return Ok(false);
    }
    let manifest = match Manifest::parse(&std::fs::read(path)?) {
        Ok(manifest) => manifest,
        Err(error) => {
            if let Some((number, line)) = error.line {
                writeln!(
                    out,
                    "Reading the manifest file, at line {number}\n>>> '{line}'"
                )?;
            }
            writeln!(out, "{}", error.reason)?;
            return Ok(false);
        }
    };
    let dir = path.parent().unwrap_or(Path::new(""));
    let increments = manifest.increments.len();
    if let Some(base) = &manifest.base {
        let mut file = Aof {
            last: increments == 0,
            ..Aof::new(dir.join(&base.name), base.name.clone(), "BASE AOF")
        };
        let size = file.open()?.metadata()?.len();
        if base.bytes.is_some_and(|bytes| bytes != size) {
            let bytes = base.bytes.unwrap_or_default();
            writeln!(
                out,
                "BASE AOF {} has {size} bytes and had {bytes} when it was written\n{IF_EDITED}",
                base.name
            )?;
            return Ok(false);
        }
        if size == 0 && base.name.ends_with(".rdb") {
            writeln!(
                out,
                "BASE AOF {} is empty, and should be a snapshot",
                base.name
            )?;
            return Ok(false);
        }
        let format = if file.holds_snapshot()? {
            "RDB"
        } else {
            "RESP"
        };
        writeln!(out, "Start to check BASE AOF ({format} format).")?;
        if !file.check(task, answers, out)? {
            return Ok(false);
        }
    }
    if increments > 0 {
        writeln!(out, "Start to check INCR files.")?;
    }
    for (at, entry) in manifest.increments.iter().enumerate() {
        let mut file = Aof {
            last: at + 1 == increments,
            ..Aof::new(dir.join(&entry.name), entry.name.clone(), "INCR AOF")
        };
        if !file.check(task, answers, out)? {
            return Ok(false);
        }
        let earlier = &manifest.increments[..at];
        if let Some((seq, bytes)) = file.previous
            && let Some(previous) = earlier.iter().find(|previous| previous.seq == seq)
        {
            let size = std::fs::metadata(dir.join(&previous.name))?.len();
            if size != bytes {
                writeln!(
                    out,
                    "INCR AOF {} has {size} bytes and had {bytes} when the next one was begun\n{IF_EDITED}",
                    previous.name
                )?;
                return Ok(false);
            }
        }
    }
    writeln!(out, "All AOF files and manifest are valid")?;
    Ok(true)
}

/// A file of commands, or of a snapshot followed by commands.
struct Aof {
    path: PathBuf,
    name: String,
    kind: &'static str,
    /// Whether this is the last file.
    last: bool,
    /// Number and size of the increment before it, as recorded in this file. Known after the file was read.
    previous: Option<(u64, u64)>,
}

/// How much of a file is valid.
#[derive(Default)]
struct ValidPart {
    /// End of the valid part, outside of transactions.
    valid: u64,
    /// The number of the line that starts there, counted from 1.
    line: u64,
    /// Number and size of the previous increment, from an annotation.
    previous: Option<(u64, u64)>,
    /// Position of the first timestamp that is later than the given one.
    later: Option<u64>,
    /// Position and description of the error.
    fault: Option<(u64, String)>,
    /// The error is a wrong checksum: the commands can be read.
    is_changed: bool,
    /// The error is that the file ends within a command or transaction.
    ends_early: bool,
}

impl Aof {
    /// The last file, or the only one.
    fn new(path: PathBuf, name: String, kind: &'static str) -> Aof {
        Aof {
            path,
            name,
            kind,
            last: true,
            previous: None,
        }
    }

    fn holds_snapshot(&self) -> io::Result<bool> {
        let mut head = Vec::new();
        self.open()?.take(6).read_to_end(&mut head)?;
        Ok(reprise_engine::rdb::has_signature(&head))
    }

    fn open(&self) -> io::Result<File> {
        File::open(&self.path).map_err(|error| {
            io::Error::other(format!("Cannot open file {}: {}", self.name, words(&error)))
        })
    }

    /// Checks the file and executes `task`. Returns whether the file is valid in the end.
    fn check(
        &mut self,
        task: Task,
        answers: &mut dyn BufRead,
        out: &mut dyn Write,
    ) -> io::Result<bool> {
        let (kind, name) = (self.kind, self.name.clone());
        let size = self.open()?.metadata()?.len();
        if size == 0 {
            writeln!(out, "{kind} {name} is empty")?;
            return Ok(true);
        }
        let Some(extent) = self.read(task, size, out)? else {
            writeln!(out, "RDB preamble of AOF file is not sane, aborting.")?;
            return Ok(false);
        };
        self.previous = extent.previous;
        // (Damage hides the times behind it.)
        if let Task::CutAfter(time) = task
            && (extent.later.is_some() || extent.fault.is_none() || extent.ends_early)
        {
            return self.cut_after(time, &extent, out);
        }
        if let Some((at, text)) = &extent.fault {
            writeln!(out, "0x{at:>16x}: {text}")?;
        }
        let (valid, line) = (extent.valid, extent.line);
        let diff = size - valid;
        writeln!(
            out,
            "AOF analyzed: filename={name}, size={size}, ok_up_to={valid}, ok_up_to_line={line}, diff={diff}"
        )?;
        if diff == 0 {
            writeln!(out, "{kind} {name} is valid")?;
            return Ok(true);
        }
        let loss = Loss::of(self.open()?, valid)?;
        writeln!(out, "Cutting it at offset {valid} would drop {loss}.")?;
        if extent.is_changed {
            writeln!(out, "{IF_EDITED}")?;
        }
        if task != Task::Fix {
            let advice = match self.last {
                true => "Use the --fix option to try fixing it.",
                false => "Only the last file can be fixed: restore this one from a backup.",
            };
            writeln!(out, "AOF {name} is not valid. {advice}")?;
            return Ok(false);
        }
        if !self.last {
            writeln!(
                out,
                "Failed to truncate AOF {name} because it is not the last file"
            )?;
            return Ok(false);
        }
        write!(
            out,
            "This will shrink the AOF {name} from {size} bytes, with {diff} bytes, to {valid} bytes\n\
             Continue? [y/N]: "
        )?;
        out.flush()?;
        let mut answer = String::new();
        answers.read_line(&mut answer)?;
        if !answer.starts_with(['y', 'Y']) {
            writeln!(out, "Aborting...")?;
            return Ok(false);
        }
        self.truncate(valid)?;
        writeln!(out, "Successfully truncated AOF {name}")?;
        Ok(true)
    }

    fn cut_after(&self, time: i64, extent: &ValidPart, out: &mut dyn Write) -> io::Result<bool> {
        let (kind, name) = (self.kind, &self.name);
        match extent.later {
            None => {
                writeln!(out, "Truncate nothing in AOF {name} to timestamp {time}")?;
                writeln!(out, "{kind} {name} is valid")?;
            }
            Some(0) => {
                writeln!(
                    out,
                    "AOF {name} has nothing before timestamp {time}, aborting..."
                )?;
                return Ok(false);
            }
            Some(at) if !self.last => {
                writeln!(
                    out,
                    "Failed to truncate AOF {name} to timestamp {time} to offset {at} because it is not the last file.\n\
                     To go on, remove the files behind it and their lines in the manifest, and try again."
                )?;
                return Ok(false);
            }
            Some(at) => {
                writeln!(out, "This drops {}.", Loss::of(self.open()?, at)?)?;
                self.truncate(at)?;
                writeln!(out, "Successfully truncated AOF {name} to timestamp {time}")?;
            }
        }
        Ok(true)
    }

    fn truncate(&self, len: u64) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len(len)?;
        file.sync_all()
    }

    /// Reads the whole file. Returns `None` if it begins with a damaged snapshot.
    fn read(&self, task: Task, size: u64, out: &mut dyn Write) -> io::Result<Option<ValidPart>> {
        let mut input = Progress::new(self.open()?, size);
        let mut piece = vec![0; PIECE];
        let mut start = 0;
        let mut rest = Vec::new();
        if self.holds_snapshot()? {
            let mut check = Check::new(&self.name, size, out)?;
            while !check.is_done() {
                let count = input.read(&mut piece)?;
                if count == 0 {
                    check.cut_short(out)?;
                    return Ok(None);
                }
                if !check.feed(&piece[..count], out)? {
                    return Ok(None);
                }
            }
            writeln!(out, "RDB preamble is OK, proceeding with AOF tail...")?;
            (start, rest) = (check.offset(), check.take_rest());
        }
        let mut reading = Parser::new(start, size, task);
        reading.reader.feed(&rest);
        loop {
            if reading.take() {
                break;
            }
            let count = input.read(&mut piece)?;
            if count == 0 {
                reading.ends();
                break;
            }
            reading.reader.feed(&piece[..count]);
        }
        Ok(Some(reading.extent))
    }
}

/// The state while reading commands.
struct Parser {
    reader: CommandReader,
    size: u64,
    /// Truncate at the first later timestamp.
    until: Option<i64>,
    extent: ValidPart,
    line: u64,
    in_multi: bool,
}

impl Parser {
    fn new(start: u64, size: u64, task: Task) -> Parser {
        Parser {
            reader: CommandReader::new(start, size),
            size,
            until: match task {
                Task::CutAfter(time) => Some(time),
                _ => None,
            },
            extent: ValidPart {
                valid: start,
                line: 1,
                ..ValidPart::default()
            },
            line: 1,
            in_multi: false,
        }
    }

    /// Reads the commands that are complete. Returns whether reading can stop.
    fn take(&mut self) -> bool {
        loop {
            let before = self.reader.offset();
            match self.reader.next_command() {
                Next::NeedMore => return false,
                Next::Short => {
                    let at = self.reader.offset();
                    self.extent.ends_early = true;
                    self.fault(
                        at,
                        format!(
                            "Expected more than the {} bytes that the file has",
                            self.size
                        ),
                    );
                    return true;
                }
                Next::Damage(at) => {
                    let here = self.reader.rest();
                    let found = here
                        .get((at - self.reader.offset()) as usize..)
                        .unwrap_or_default();
                    let found = found[..found.len().min(16)].escape_ascii().to_string();
                    let expected = self.reader.expected();
                    let cause = match here.get((at - self.reader.offset()) as usize) {
                        Some(b'\n') => " (lines must end in CR LF: has an editor changed them?)",
                        _ => "",
                    };
                    self.fault(at, format!("Expected {expected}, got: {found}{cause}"));
                    return true;
                }
                Next::Rot(from) => {
                    let to = self.reader.offset();
                    self.extent.valid = self.extent.valid.min(from);
                    self.extent.is_changed = true;
                    self.fault(
                        from,
                        format!("The bytes from here to offset {to} are not those that were written, by their checksum"),
                    );
                    return true;
                }
                Next::Note(note) => {
                    self.line += 1;
                    self.extent.previous = self.extent.previous.or(read_previous(&note));
                    let time = note
                        .strip_prefix(b"#TS:")
                        .and_then(|time| std::str::from_utf8(time).ok()?.parse::<i64>().ok());
                    let later =
                        matches!((time, self.until), (Some(time), Some(until)) if time > until);
                    if later {
                        self.extent.later.get_or_insert(before);
                    }
                    self.whole();
                }
                Next::Command(words) => {
                    self.line += 1 + 2 * words.len() as u64;
                    let opens = words[0].eq_ignore_ascii_case(b"MULTI");
                    let closes = words[0].eq_ignore_ascii_case(b"EXEC");
                    if opens && self.in_multi || closes && !self.in_multi {
                        let name = words[0].escape_ascii().to_string().to_uppercase();
                        self.fault(before, format!("Unexpected {name}"));
                        return true;
                    }
                    self.in_multi = (self.in_multi || opens) && !closes;
                    self.whole();
                }
            }
        }
    }

    /// Everything so far is valid; outside of a transaction the file may end here.
    fn whole(&mut self) {
        if !self.in_multi {
            (self.extent.valid, self.extent.line) = (self.reader.offset(), self.line);
        }
    }

    fn ends(&mut self) {
        self.extent.ends_early = true;
        if !self.reader.at_boundary() {
            self.fault(
                self.size,
                "Reached the end in the middle of a command".into(),
            );
        } else if self.in_multi {
            self.fault(
                self.size,
                "Reached EOF before reading EXEC for MULTI".into(),
            );
        }
    }

    fn fault(&mut self, at: u64, text: String) {
        self.extent.fault = Some((at, text));
    }
}
