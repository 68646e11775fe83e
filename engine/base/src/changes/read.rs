//! Reads the change log.

use super::wire::{Malformed, Reader, put_bytes};
use super::{
    AUTHOR, AUTHOR_PLACES, Author, COMMAND, Cause, Protocol, REPLACED, RESTART, SIGNATURE, place,
};
use crate::resp::{Decoded, Limits, Partial, decode};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// What one command, transaction or script has done to the data, or the server by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change<'a> {
    /// When, in Unix microseconds.
    pub unix_us: u64,
    /// A replica with at least this replication offset has it.
    pub offset: u64,
    /// Whose request has caused it.
    pub author: Option<Rc<Author>>,
    /// The name of the command that the author sent, in lower case.
    pub command: &'a [u8],
    /// The SHA-1 digests of the scripts and the names of the functions that have made it, separated by spaces.
    pub scripts: &'a [u8],
    /// What was done, in order. Nothing, if all data was replaced: by files, or by a primary's snapshot.
    pub effects: Vec<Effect<'a>>,
}

impl Change<'_> {
    /// Whether all data was replaced, by what the log does not have.
    pub fn replaces_all(&self) -> bool {
        self.effects.is_empty()
    }
}

/// A command that has the same result whenever it is applied to the same data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Effect<'a> {
    /// The database.
    pub db: usize,
    /// Why the command was executed.
    pub cause: Cause,
    /// The command in RESP.
    pub request: &'a [u8],
}

impl<'a> Effect<'a> {
    /// The command's name and arguments; at least one word.
    pub fn words(&self) -> Result<Vec<&'a [u8]>, Malformed> {
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let mut args = Vec::new();
        match decode(self.request, &mut Partial::default(), &mut args, &limits) {
            Ok(Decoded::Command { .. }) => Ok(args.iter().map(|a| a.of(self.request)).collect()),
            _ => Err(Malformed),
        }
    }
}

/// What a reader of the log has to remember.
#[derive(Debug)]
pub struct Decoder {
    authors: Vec<Option<Rc<Author>>>,
    last: (u64, u64),
}

impl Default for Decoder {
    fn default() -> Decoder {
        Decoder {
            authors: alloc::vec![None; AUTHOR_PLACES],
            last: (0, 0),
        }
    }
}

impl Decoder {
    /// The next change in a piece of the log, which must not end within one; `None` at its end.
    pub fn next<'a>(&mut self, log: &mut Reader<'a>) -> Result<Option<Change<'a>>, Malformed> {
        let mut change = Change::default();
        Ok(self.read_into(log, &mut change)?.then_some(change))
    }

    /// Like `next`, but reuses the memory of `change`. False at the end.
    #[inline]
    pub fn read_into<'a>(
        &mut self,
        log: &mut Reader<'a>,
        change: &mut Change<'a>,
    ) -> Result<bool, Malformed> {
        change.effects.clear();
        while let Some(tag) = log.tag() {
            match tag {
                COMMAND => change.effects.push(effect(log)?),
                SIGNATURE if !change.effects.is_empty() => {
                    change.unix_us = log.difference(&mut self.last.0)?;
                    change.offset = log.difference(&mut self.last.1)?;
                    let id = log.number()?;
                    change.author = self.authors[place(id)].clone().filter(|a| a.id == id);
                    (change.command, change.scripts) = (log.bytes()?, log.bytes()?);
                    return Ok(true);
                }
                AUTHOR => {
                    let author = author(log)?;
                    let place = place(author.id);
                    self.authors[place] = Some(Rc::new(author));
                }
                RESTART => *self = Decoder::default(),
                REPLACED if change.effects.is_empty() => {
                    *change = Change {
                        unix_us: log.difference(&mut self.last.0)?,
                        offset: self.last.1,
                        ..Change::default()
                    };
                    return Ok(true);
                }
                _ => return Err(Malformed),
            }
        }
        change.effects.is_empty().then_some(false).ok_or(Malformed)
    }
}

/// Whether a piece of the log can be read without what came before it.
pub fn stands_alone(piece: &[u8]) -> bool {
    piece.first() == Some(&RESTART)
}

/// Copies a piece of the log with other commands: `command` appends each one's replacement, in RESP.
pub fn rewrite(
    piece: &[u8],
    mut command: impl FnMut(&[&[u8]], &mut Vec<u8>),
) -> Result<Vec<u8>, Malformed> {
    let (mut log, mut out, mut request) = (Reader(piece), Vec::new(), Vec::new());
    loop {
        let rest = log.0;
        match entry(&mut log)? {
            None => return Ok(out),
            Some(Entry::Command { head_len, effect }) => {
                out.extend_from_slice(&rest[..head_len]);
                request.clear();
                command(&effect.words()?, &mut request);
                put_bytes(&mut out, &request);
            }
            Some(_) => out.extend_from_slice(&rest[..rest.len() - log.0.len()]),
        }
    }
}

/// An entry of the log, as far as it can be understood by itself.
pub(super) enum Entry<'a> {
    /// A command, whose first `head_len` bytes end with its cause.
    Command {
        head_len: usize,
        effect: Effect<'a>,
    },
    /// With the author's id.
    Author(u64),
    Other,
}

/// Checks and skips the next entry; `None` at the end.
pub(super) fn entry<'a>(log: &mut Reader<'a>) -> Result<Option<Entry<'a>>, Malformed> {
    let len = log.0.len();
    let Some(tag) = log.tag() else {
        return Ok(None);
    };
    match tag {
        COMMAND => {
            let mut head = *log;
            let _: [u64; 2] = [head.number()?, head.number()?];
            let (head_len, effect) = (len - head.0.len(), effect(log)?);
            return Ok(Some(Entry::Command { head_len, effect }));
        }
        AUTHOR => {
            let (id, _) = (log.number()?, protocol(log)?);
            let _ = [log.bytes()?, log.bytes()?, log.bytes()?];
            return Ok(Some(Entry::Author(id)));
        }
        SIGNATURE => {
            let _: [u64; 3] = [log.number()?, log.number()?, log.number()?];
            let _ = [log.bytes()?, log.bytes()?];
        }
        RESTART => {}
        REPLACED => drop(log.number::<u64>()?),
        _ => return Err(Malformed),
    }
    Ok(Some(Entry::Other))
}

#[inline]
fn effect<'a>(log: &mut Reader<'a>) -> Result<Effect<'a>, Malformed> {
    Ok(Effect {
        db: log.number()?,
        cause: cause(log)?,
        request: log.bytes()?,
    })
}

#[inline]
pub(super) fn cause(log: &mut Reader<'_>) -> Result<Cause, Malformed> {
    use Cause::{Eviction, Expiry, Migration, Request};
    let all = [Request, Expiry, Eviction, Migration];
    all.get(log.number::<usize>()?).copied().ok_or(Malformed)
}

fn protocol(log: &mut Reader<'_>) -> Result<Protocol, Malformed> {
    let all = [Protocol::Resp, Protocol::Memcached, Protocol::Replication];
    all.get(log.number::<usize>()?).copied().ok_or(Malformed)
}

fn author(log: &mut Reader<'_>) -> Result<Author, Malformed> {
    Ok(Author {
        id: log.number()?,
        protocol: protocol(log)?,
        address: log.bytes()?.into(),
        name: log.bytes()?.into(),
        user: log.bytes()?.into(),
    })
}
