//! Incremental parser for append-only files.
//!
//! ```text
//! file     (command | note)…
//! command  *<arguments>\r\n, then for each:  $<bytes>\r\n <bytes> \r\n
//! note     #…\n                               no data: `#TS:<Unix seconds>`, checksums (see `aof_sum.rs`), and the like
//! ```
//!
//! The parser is strict to the byte, so that it reports the exact offset of damage, and can tell a truncated file (or
//! one that ends in zeros) from one that is damaged in the middle.

use super::aof_sum::{self, RunningChecksum, Verdict};
use alloc::vec::Vec;
use core::mem;

/// A command: its arguments.
pub type Command = Vec<Vec<u8>>;

/// Longer notes are treated as damage.
const MAX_NOTE: usize = 1024;
/// Most digits of a number after `*` or `$`.
const MAX_DIGITS: usize = 18;
/// Most possible beginnings of a checksum's range that are remembered.
const STARTS_MAX: usize = 1000;
const LINE_END: &[u8; 2] = b"\r\n";

/// What comes next in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// A command; [`CommandReader::offset`] is where it ends.
    Command(Command),
    /// A note, without its line end. It is not part of the data.
    Note(Vec<u8>),
    /// More input is needed.
    NeedMore,
    /// The file ends before the announced length: it was truncated.
    Short,
    /// The byte at this offset is invalid.
    Damage(u64),
    /// Checksum mismatch for the bytes from this offset to the current one.
    Rot(u64),
}

/// Parses a file piece by piece. Memory grows with the input, not with the lengths that the file announces.
#[derive(Debug)]
pub struct CommandReader {
    buffer: Vec<u8>,
    at: usize,
    /// Offset in the file of `buffer[at]`.
    offset: u64,
    file_len: u64,
    /// Checksum of the bytes since the last checksum note.
    sum: RunningChecksum,
    /// Where the range of the next checksum may begin: behind the last one that was valid, and where checksums restart
    /// since then (which corrupted bytes may say, too).
    sum_starts: Vec<u64>,
    /// Checksums are notes like any other.
    ignores_checksums: bool,
    /// Complete arguments of the current command.
    args: Command,
    state: State,
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    /// Between commands.
    Between,
    /// This many arguments are still to come.
    Args(u64),
    /// Inside an argument: `left` more bytes, then `args_left` more arguments.
    Bytes {
        arg: Vec<u8>,
        left: u64,
        args_left: u64,
    },
}

impl CommandReader {
    /// A reader that begins at an offset in a file of `file_len` bytes.
    pub fn new(offset: u64, file_len: u64) -> CommandReader {
        CommandReader {
            buffer: Vec::new(),
            at: 0,
            offset,
            file_len,
            sum: RunningChecksum::default(),
            sum_starts: Vec::from([offset]),
            ignores_checksums: false,
            args: Vec::new(),
            state: State::Between,
        }
    }

    /// Sets the reader up for a file that was changed on purpose: it never returns [`Next::Rot`].
    #[must_use]
    pub fn ignoring_checksums(mut self) -> CommandReader {
        self.ignores_checksums = true;
        self
    }

    /// Appends the file's next bytes.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buffer.drain(..mem::take(&mut self.at));
        self.buffer.extend_from_slice(bytes);
    }

    /// File offset of the first byte that is not parsed yet.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The bytes from this offset on have not been compared with a checksum.
    fn unchecked_from(&self) -> u64 {
        self.offset - self.sum.bytes()
    }

    /// Where the range of the next checksum may begin.
    pub(super) fn sum_starts(&self) -> &[u64] {
        &self.sum_starts
    }

    /// Whether the file may end here, that is, between two commands.
    pub fn at_boundary(&self) -> bool {
        self.is_between_commands() && self.at == self.buffer.len()
    }

    /// Whether nothing of the next command has been parsed.
    pub fn is_between_commands(&self) -> bool {
        self.state == State::Between
    }

    /// Input that is not parsed yet.
    pub fn rest(&self) -> &[u8] {
        &self.buffer[self.at..]
    }

    /// What the grammar expects next, in words for the log.
    pub fn expected(&self) -> &'static str {
        match self.state {
            State::Between => "a command: '*', the number of its words, and the line's end",
            State::Args(_) => "a word of a command: '$', its length, and the line's end",
            State::Bytes { .. } => "the line's end behind a word of that length",
        }
    }

    /// Parses the next command or note.
    pub fn next_command(&mut self) -> Next {
        loop {
            let step = match mem::replace(&mut self.state, State::Between) {
                State::Between => self.between(),
                State::Args(0) => return Next::Command(mem::take(&mut self.args)),
                State::Args(left) => self.argument_head(left),
                State::Bytes {
                    arg,
                    left,
                    args_left,
                } => self.argument_bytes(arg, left, args_left),
            };
            match step {
                Ok(state) => self.state = state,
                Err((state, next)) => {
                    self.state = state;
                    return next;
                }
            }
        }
    }

    fn between(&mut self) -> Result<State, (State, Next)> {
        match self.rest().first() {
            Some(b'#') => {
                let note = self
                    .rest()
                    .iter()
                    .take(MAX_NOTE)
                    .position(|&byte| byte == b'\n');
                match note {
                    Some(end) => {
                        let line = self.rest()[..end].trim_ascii_end().to_vec();
                        let from = self.unchecked_from();
                        match self.sum.check(&line) {
                            Verdict::Other => self.take(end + 1),
                            Verdict::Mismatch if self.ignores_checksums => self.take(end + 1),
                            Verdict::Mismatch => return Err((State::Between, Next::Rot(from))),
                            Verdict::Valid => {
                                self.take(end + 1);
                                self.sum.reset();
                                if aof_sum::covered_bytes(&line).is_some() {
                                    self.sum_starts.clear();
                                }
                                self.sum_starts.truncate(STARTS_MAX - 1);
                                self.sum_starts.push(self.offset);
                            }
                        }
                        Err((State::Between, Next::Note(line)))
                    }
                    None if self.rest().len() >= MAX_NOTE => {
                        // A note cannot contain a zero byte: the file may end here with zeros after a power failure.
                        let zero = self.rest().iter().position(|&byte| byte == 0);
                        let at = self.offset + zero.unwrap_or(0) as u64;
                        Err((State::Between, Next::Damage(at)))
                    }
                    None => Err((State::Between, Next::NeedMore)),
                }
            }
            _ => match self.number(b'*') {
                Ok(0) => Err((State::Between, Next::Damage(self.offset))),
                Ok(count) => Ok(State::Args(count)),
                Err(next) => Err((State::Between, next)),
            },
        }
    }

    fn argument_head(&mut self, left: u64) -> Result<State, (State, Next)> {
        match self.number(b'$') {
            Ok(bytes) if self.offset.saturating_add(bytes + 2) > self.file_len => {
                Err((State::Args(left), Next::Short))
            }
            Ok(bytes) => Ok(State::Bytes {
                arg: Vec::new(),
                left: bytes,
                args_left: left - 1,
            }),
            Err(next) => Err((State::Args(left), next)),
        }
    }

    fn argument_bytes(
        &mut self,
        mut arg: Vec<u8>,
        mut left: u64,
        args_left: u64,
    ) -> Result<State, (State, Next)> {
        let here = self
            .rest()
            .len()
            .min(usize::try_from(left).unwrap_or(usize::MAX));
        // The file is known to have `left` more bytes, but allocate only for those that have arrived.
        arg.reserve_exact(here.max(arg.len().min(left as usize)));
        arg.extend_from_slice(&self.buffer[self.at..self.at + here]);
        self.take(here);
        left -= here as u64;
        let unfinished = |arg, next| {
            Err((
                State::Bytes {
                    arg,
                    left,
                    args_left,
                },
                next,
            ))
        };
        if left > 0 {
            return unfinished(arg, Next::NeedMore);
        }
        for (index, expected) in LINE_END.iter().enumerate() {
            match self.rest().get(index) {
                None => return unfinished(arg, Next::NeedMore),
                Some(byte) if byte != expected => {
                    let damage = Next::Damage(self.offset + index as u64);
                    return unfinished(arg, damage);
                }
                Some(_) => {}
            }
        }
        self.take(LINE_END.len());
        self.args.push(arg);
        Ok(State::Args(args_left))
    }

    /// Parses a line of `mark` and a number. Consumes nothing until the whole line has arrived.
    fn number(&mut self, mark: u8) -> Result<u64, Next> {
        let line = self.rest();
        let damage = |index: usize| Next::Damage(self.offset + index as u64);
        match line.first() {
            None => return Err(Next::NeedMore),
            Some(&first) if first != mark => return Err(damage(0)),
            Some(_) => {}
        }
        let digits = line[1..]
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        let end = 1 + digits;
        if digits > MAX_DIGITS {
            return Err(damage(MAX_DIGITS));
        }
        for (index, expected) in LINE_END.iter().enumerate() {
            match line.get(end + index) {
                None => return Err(Next::NeedMore),
                Some(byte) if byte != expected || digits == 0 => return Err(damage(end + index)),
                Some(_) => {}
            }
        }
        let value = line[1..end]
            .iter()
            .fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
        self.take(end + 2);
        Ok(value)
    }

    fn take(&mut self, count: usize) {
        self.sum.update(&self.buffer[self.at..self.at + count]);
        self.at += count;
        self.offset += count as u64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::vec;
    use proptest::prelude::*;

    fn encode(command: &[&[u8]]) -> Vec<u8> {
        let mut text = format!("*{}\r\n", command.len()).into_bytes();
        for arg in command {
            text.extend_from_slice(format!("${}\r\n", arg.len()).as_bytes());
            text.extend_from_slice(arg);
            text.extend_from_slice(b"\r\n");
        }
        text
    }

    /// The commands up to the end or the first error, and the last result.
    fn read(file: &[u8], step: usize) -> (Vec<(Command, u64)>, Next, bool) {
        let mut reader = CommandReader::new(0, file.len() as u64);
        let (mut found, mut last) = (Vec::new(), Next::NeedMore);
        for piece in file.chunks(step) {
            reader.feed(piece);
            loop {
                last = reader.next_command();
                match last {
                    Next::Command(command) => found.push((command, reader.offset())),
                    Next::Note(_) => {}
                    _ => break,
                }
            }
            if last != Next::NeedMore {
                break;
            }
        }
        (found, last, reader.at_boundary())
    }

    #[test]
    fn commands_and_notes_are_parsed() {
        let mut file = b"#TS:1700000000\r\n".to_vec();
        file.extend(encode(&[b"SET", b"k", b"a\r\nb\0"]));
        file.extend(b"#anything\n");
        file.extend(encode(&[b"DEL", b""]));
        for step in 1..file.len() {
            let (found, last, whole) = read(&file, step);
            let commands: Vec<_> = found.into_iter().map(|(command, _)| command).collect();
            let expected: Vec<Command> = vec![
                vec![b"SET".into(), b"k".into(), b"a\r\nb\0".into()],
                vec![b"DEL".into(), b"".into()],
            ];
            assert_eq!((commands, last, whole), (expected, Next::NeedMore, true));
        }
    }

    #[test]
    fn damage_is_reported_at_its_offset() {
        let at = |file: &[u8]| read(file, 3).1;
        assert_eq!(at(b"SET"), Next::Damage(0));
        assert_eq!(at(b"*0\r\n"), Next::Damage(4));
        assert_eq!(at(b"*-1\r\n"), Next::Damage(1));
        assert_eq!(at(b"*1\n"), Next::Damage(2));
        assert_eq!(at(b"*1\r\n:1\r\n"), Next::Damage(4));
        assert_eq!(at(b"*1\r\n$1\r\nabc\r\n"), Next::Damage(9));
        assert_eq!(at(b"*1\r\n$1\r\na\r\r"), Next::Damage(10));
        assert_eq!(at(b"*12\0\0\0\0\0"), Next::Damage(3));
        assert_eq!(at(b"*1111111111111111111\r\n"), Next::Damage(18));
        assert_eq!(at(b"*1\r\n$100\r\nabc\r\n"), Next::Short);
        assert_eq!(at(&[b'#'; 2000]), Next::Damage(0));
        let torn: Vec<u8> = b"#PR".iter().copied().chain([0; 2000]).collect();
        assert_eq!(at(&torn), Next::Damage(3));
    }

    proptest! {
        #[test]
        fn truncation_keeps_complete_commands(
            commands in proptest::collection::vec(proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..20), 1..4), 1..6),
            cut: prop::sample::Index, step in 1usize..50,
        ) {
            let (mut file, mut ends) = (Vec::new(), Vec::new());
            for command in &commands {
                file.extend(encode(&command.iter().map(Vec::as_slice).collect::<Vec<_>>()));
                ends.push(file.len());
            }
            let cut = cut.index(file.len() + 1);
            let whole = ends.iter().take_while(|&&end| end <= cut).count();
            let (found, last, at_boundary) = read(&file[..cut], step);
            let read_commands: Vec<_> = found.iter().map(|(command, _)| command.clone()).collect();
            prop_assert_eq!(&read_commands[..], &commands[..whole]);
            prop_assert!(matches!(last, Next::NeedMore | Next::Short));
            prop_assert_eq!(at_boundary, cut == 0 || ends.contains(&cut));
        }

        #[test]
        fn any_bytes_are_parsed_without_panic(file in proptest::collection::vec(prop_oneof![any::<u8>(), prop::sample::select(b"*$#\r\n0123".to_vec())], 0..100), step in 1usize..40) {
            let (_, last, _) = read(&file, step);
            prop_assert!(!matches!(last, Next::Command(_)));
        }
    }
}
