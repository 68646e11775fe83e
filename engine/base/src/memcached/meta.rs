//! The flags of meta commands.

use alloc::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::request::Mode;
use super::{BAD_FORMAT, KEY_MAX, number};

const FLAGS_MAX: usize = 20;

/// The longest `O` flag, with its letter.
const OPAQUE_MAX: usize = 32;

/// Which meta command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetaCommand {
    /// `mg`.
    Get,
    /// `ms`.
    Set,
    /// `md`.
    Delete,
    /// `ma`.
    Count,
    /// `me`.
    Debug,
}

/// A meta command. Its flags are valid.
#[derive(Debug)]
pub struct Meta<'a> {
    /// Which one it is.
    pub command: MetaCommand,
    /// The key.
    pub key: Cow<'a, [u8]>,
    /// The key as the client wrote it: with the flag `b` in base 64.
    pub written_key: &'a [u8],
    /// The flags in their order, which is that of the reply.
    pub flags: &'a [&'a [u8]],
    /// A bit for each flag's letter.
    letters: u128,
}

impl<'a> Meta<'a> {
    /// An error is the reply.
    pub(super) fn parse(
        command: MetaCommand,
        key: &'a [u8],
        flags: &'a [&'a [u8]],
    ) -> Result<Meta<'a>, &'static str> {
        let meta = Meta::read(command, key, flags).map_err(|error| match command {
            MetaCommand::Count => "CLIENT_ERROR invalid or duplicate flag",
            _ => error,
        })?;
        let is_mode = |modes: &[u8]| meta.mode().is_none_or(|mode| modes.contains(&mode));
        match command {
            MetaCommand::Set if !is_mode(b"SEARP") => {
                Err("CLIENT_ERROR invalid mode for ms M token")
            }
            MetaCommand::Count if !is_mode(b"I+D-") => {
                Err("CLIENT_ERROR invalid mode for ma M token")
            }
            _ if meta
                .token(b'O')
                .is_some_and(|token| token.len() >= OPAQUE_MAX) =>
            {
                Err("CLIENT_ERROR opaque token too long")
            }
            _ => Ok(meta),
        }
    }

    fn read(
        command: MetaCommand,
        key: &'a [u8],
        flags: &'a [&'a [u8]],
    ) -> Result<Meta<'a>, &'static str> {
        if key.len() > KEY_MAX {
            return Err(BAD_FORMAT);
        }
        if flags.len() > FLAGS_MAX {
            return Err("CLIENT_ERROR options flags are too long");
        }
        let mut meta = Meta {
            command,
            key: key.into(),
            written_key: key,
            flags,
            letters: 0,
        };
        for flag in flags {
            let (&letter, token) = flag.split_first().ok_or(BAD_FORMAT)?;
            check_flag(letter, token)?;
            if meta.has(letter) {
                return Err("CLIENT_ERROR duplicate flag");
            }
            meta.letters |= 1 << letter;
        }
        if meta.has(b'b') {
            let decoded = STANDARD.decode(key);
            meta.key = decoded
                .map_err(|_| "CLIENT_ERROR error decoding key")?
                .into();
        }
        Ok(meta)
    }

    /// Whether the request has the flag with this letter.
    pub fn has(&self, letter: u8) -> bool {
        self.letters >> letter & 1 == 1
    }

    fn token(&self, letter: u8) -> Option<&'a [u8]> {
        let mut flags = self.has(letter).then_some(self.flags)?.iter();
        flags.find_map(|flag| flag.strip_prefix(&[letter]))
    }

    /// The number of a flag.
    pub fn number<T: core::str::FromStr>(&self, letter: u8) -> Option<T> {
        number(self.token(letter)?)
    }

    fn mode(&self) -> Option<u8> {
        self.token(b'M')?.first().copied()
    }

    /// How `ms` stores.
    pub fn store_mode(&self) -> Mode {
        match self.mode() {
            Some(b'E') => Mode::Add,
            Some(b'R') => Mode::Replace,
            Some(b'A') => Mode::Append,
            Some(b'P') => Mode::Prepend,
            _ => Mode::Set,
        }
    }

    /// Whether `ma` adds.
    pub fn counts_up(&self) -> bool {
        !matches!(self.mode(), Some(b'D' | b'-'))
    }
}

fn check_flag(letter: u8, token: &[u8]) -> Result<(), &'static str> {
    const BAD_TOKEN: &str = "CLIENT_ERROR bad token in command line format";
    let (is_valid, error) = match letter {
        b'N' | b'R' | b'T' => (number::<i32>(token).is_some(), BAD_TOKEN),
        b'C' | b'E' => (number::<u64>(token).is_some(), BAD_TOKEN),
        b'F' => (number::<u32>(token).is_some(), BAD_FORMAT),
        b'J' => (
            number::<u64>(token).is_some(),
            "CLIENT_ERROR invalid numeric initial value",
        ),
        b'D' => (
            number::<u64>(token).is_some(),
            "CLIENT_ERROR invalid numeric delta value",
        ),
        _ => (
            b"bcfhklqstuvxILMOP".contains(&letter),
            "CLIENT_ERROR invalid flag",
        ),
    };
    is_valid.then_some(()).ok_or(error)
}
