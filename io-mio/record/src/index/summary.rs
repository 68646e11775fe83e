//! Finds out what the index says about a segment of changes.

use super::filter::{Builder, Token};
use super::{ChangeSegment, has};
use crate::footprint::{self, Class, Footprint};
use reprise_engine::changes::wire::{Malformed, Reader};
use reprise_engine::changes::{Author, Cause, Change, Decoder};
use std::rc::Rc;

/// This many authors, and `NAMES` names of commands and scripts, are remembered to be in the filter.
const AUTHORS: usize = 256;
const NAMES: usize = 8;

/// A segment of changes that is not complete.
pub(super) struct Summary {
    pub segment: ChangeSegment,
    pub filter: Builder,
    decoder: Decoder,
    /// What need not be added to the filter again: authors by their ids, commands by their numbers, and other names.
    authors: Vec<Option<Rc<Author>>>,
    commands: Vec<bool>,
    names: Vec<Vec<u8>>,
}

impl Summary {
    /// An empty summary that begins after `before` changes, at this position.
    pub(crate) fn after(before: u64, position: u64) -> Summary {
        Summary {
            segment: ChangeSegment {
                range: position..position,
                before,
                min_us: u64::MAX,
                ..ChangeSegment::default()
            },
            filter: Builder::default(),
            decoder: Decoder::default(),
            authors: vec![None; AUTHORS],
            commands: Vec::new(),
            names: Vec::new(),
        }
    }

    /// The number of changes in the file.
    pub(crate) fn count(&self) -> u64 {
        self.segment.before.saturating_add(self.segment.count)
    }

    /// Adds a piece of the change log.
    pub(crate) fn add(&mut self, piece: &[u8], is_masked: bool) -> Result<(), Malformed> {
        let (mut log, mut change) = (Reader(piece), Change::default());
        let mut footprint = Footprint::default();
        self.segment.len += piece.len() as u64;
        while self.decoder.read_into(&mut log, &mut change)? {
            self.segment.count += 1;
            self.segment.min_us = self.segment.min_us.min(change.unix_us);
            self.segment.max_us = self.segment.max_us.max(change.unix_us);
            if change.replaces_all() {
                self.segment.replaced.push(self.count());
                self.segment.has |= has::WHOLESALE;
            }
            if let Some(author) = &change.author {
                self.add_author(author);
            }
            self.add_names(change.command);
            self.add_names(change.scripts);
            for effect in &change.effects {
                if effect.cause == Cause::Request {
                    self.segment.has |= has::REQUEST;
                }
                if let Some((number, name, key)) = footprint::of_simple(effect.request) {
                    self.add_command(Some(number), name);
                    self.filter.add(Token::key(key));
                } else {
                    footprint.read(effect, is_masked);
                    self.add_effect(&footprint);
                }
            }
        }
        Ok(())
    }

    #[inline]
    fn add_command(&mut self, number: Option<usize>, name: &[u8]) {
        if number.is_some_and(|number| self.commands.get(number) == Some(&true)) {
            return;
        }
        self.filter.add(Token::command(name));
        if let Some(number) = number {
            self.commands
                .resize(self.commands.len().max(number + 1), false);
            self.commands[number] = true;
        }
    }

    fn add_effect(&mut self, footprint: &Footprint<'_>) {
        if let Some(name) = footprint.words.first() {
            self.add_command(footprint.number, name);
        }
        for name in footprint.written() {
            self.filter.add(Token::key(name));
        }
        if footprint.has_sources() {
            self.segment.has |= has::SOURCE;
            for name in footprint.written() {
                self.filter.add(Token::dependent_key(name));
            }
        }
        self.segment.has |= match footprint.class {
            Class::FlushAll | Class::FlushDatabase => has::WHOLESALE | has::FLUSH,
            Class::SwapDatabases => has::WHOLESALE,
            Class::Functions | Class::Definitions => has::DEFINITION,
            _ if footprint.may_link() => has::LINK,
            _ => 0,
        };
    }

    fn add_author(&mut self, author: &Rc<Author>) {
        let known = &mut self.authors[author.id as usize % AUTHORS];
        if known.as_ref().is_some_and(|it| Rc::ptr_eq(it, author)) {
            return;
        }
        *known = Some(Rc::clone(author));
        self.filter.add(Token::author_id(author.id));
        let colons = memchr::memchr_iter(b':', &author.address);
        let hosts = colons.map(|at| &author.address[..at]);
        for word in hosts.chain([&author.address[..], &author.name, &author.user]) {
            self.filter.add(Token::author(word));
        }
    }

    /// Adds a command with its subcommand, or scripts.
    #[inline]
    fn add_names(&mut self, names: &[u8]) {
        if names.is_empty() || self.names.iter().any(|known| known == names) {
            return;
        }
        for name in names.split(|byte| b"| ".contains(byte)) {
            self.filter.add(Token::command(name));
        }
        self.names.truncate(NAMES - 1);
        self.names.insert(0, names.into());
    }
}
