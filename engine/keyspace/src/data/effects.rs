//! What a command writes to the journal, from which replicas and the append-only file get it.
//!
//! By default that is the command itself, if it changed anything. A handler whose result depends on time, randomness or
//! state replaces it by commands with a fixed result ([`Effects::instead`]). The DEL of each expired key that it found
//! comes first. Several effects of one command are wrapped in MULTI and EXEC.

mod pending;

use alloc::boxed::Box;

use bytes::Bytes;

use super::waiting::keep;
use crate::changes::{AuthorTags, Cause, ChangeLog};
use crate::journal::{Audience, Journal};
use crate::resp::{Arg, RawReply, word_positions};
use crate::value::long_text::LongText;
use pending::Pending;

const MULTI: &[u8] = b"*1\r\n$5\r\nMULTI\r\n";
const EXEC: &[u8] = b"*1\r\n$4\r\nEXEC\r\n";

/// The effects of the running command.
#[derive(Debug, Default)]
pub struct Effects {
    /// Changes so far, as `rdb_changes_since_last_save` counts them.
    pub dirty: u64,
    /// Whether the journal has a reader; without one, nothing is encoded.
    pub wanted: bool,
    /// Who reads the effects of a script's commands: replicas, the append-only file, or both.
    pub audience: Audience,
    /// The change log, if there is one: it gets all effects, whether the journal does or not.
    pub log: Option<Box<ChangeLog>>,
    /// There are some while replicas are told who makes the changes, and until they are told that this has ended.
    pub author_tags: Option<Box<AuthorTags>>,
    /// The running command's request, if that is long and canonical: the journal and long commands share it.
    pub request: Option<LongText>,
    commands: Pending,
    /// For the effects of a [draft](super::draft): the journal had a reader when that began.
    was_wanted: bool,
    replaced: bool,
    /// The effects are independent of each other: no transaction is needed.
    apart: bool,
    /// Whether a transaction or script is running, whose commands share one MULTI and EXEC.
    nested: bool,
    /// The commands of a transaction or script, while other clients are served in its middle.
    suspended: Option<Pending>,
    /// What `wanted` becomes when the open transaction ends, if it stays as it is until then.
    wanted_after_close: Option<bool>,
}

impl Effects {
    /// Called before each command.
    #[inline]
    pub fn begin(&mut self) {
        self.dirty = 0;
        self.replaced = false;
        self.apart = false;
    }

    /// Journals a command in addition to the others of the running command, in order.
    pub fn also(&mut self, db: usize, args: &[&[u8]]) {
        self.also_because(Cause::Request, db, args);
    }

    /// Like [`Effects::also`], for what nobody has asked for.
    pub(crate) fn also_because(&mut self, cause: Cause, db: usize, args: &[&[u8]]) {
        self.collect(cause, db, args, None);
    }

    /// The change log gets the journal's encoding, never the reverse: the journal's chunks must not depend on the log.
    #[inline]
    fn collect(&mut self, cause: Cause, db: usize, args: &[&[u8]], raw: Option<&[u8]>) {
        let is_done = !self.wanted || self.request.is_some() && self.collect_shared(db, args);
        let raw = match is_done {
            true => raw,
            false => Some(self.commands.push(db, self.audience, args, raw)),
        };
        if let Some(log) = &mut self.log {
            log.add(db, cause, args, raw);
        }
    }

    /// Collects a command if it has a word that the journal can share with the request.
    #[cold]
    fn collect_shared(&mut self, db: usize, args: &[&[u8]]) -> bool {
        let mut words = (args.iter().enumerate()).filter(|_| self.audience == Audience::Everyone);
        let long = words.find_map(|(at, word)| Some((at, self.shared(word)?)));
        long.map(|long| self.commands.push_around(db, args, long))
            .is_some()
    }

    /// These bytes without a copy, if they are most of the request's buffer.
    #[inline]
    fn shared(&self, bytes: &[u8]) -> Option<Bytes> {
        let part = self.request.as_ref()?.part(bytes)?;
        Some(Bytes::from_owner(part.freeze()).slice_ref(bytes))
    }

    /// Like [`keep`], but without a copy if these are the words of a long request.
    pub(crate) fn keep_request(&self, args: &[&[u8]]) -> (Bytes, Box<[Arg]>) {
        let shared = self.request.as_ref().and_then(|request| {
            let words: Box<[Arg]> = word_positions(args).collect();
            let is_there = |(word, arg): (&Arg, &&[u8])| core::ptr::eq(word.of(request), *arg);
            let is_whole = words.last()?.end as usize + 2 == request.len();
            let is_it = is_whole && words.iter().zip(args).all(is_there);
            Some((is_it.then(|| self.shared(request))??, words))
        });
        shared.unwrap_or_else(|| {
            let (request, words) = keep(args);
            (request.into(), words)
        })
    }

    /// Adds a command to the change log that has changed data, although it is no write.
    pub fn log_only(&mut self, db: usize, args: &[&[u8]]) {
        if let Some(log) = &mut self.log {
            log.add(db, Cause::Request, args, None);
        }
    }

    /// Journals a command that the change log must not get, since it may have the hash of a password.
    pub fn journal_only(&mut self, journal: &mut Journal, db: usize, args: &[&[u8]]) {
        match (self.wanted, self.nested) {
            (true, true) => _ = self.commands.push(db, Audience::Everyone, args, None),
            (true, false) => journal.append_command(args),
            (false, _) => {}
        }
    }

    /// Collects the effects of a [draft](super::draft), if anybody would read them now.
    pub(crate) fn draft(&self) -> Effects {
        Effects {
            wanted: self.are_read(),
            was_wanted: self.wanted,
            ..Effects::default()
        }
    }

    /// Whether the journal can do with the effects of this draft. The change log has no say: a run must not depend on it.
    pub(crate) fn can_adopt(&self, draft: &Effects) -> bool {
        draft.was_wanted || !self.wanted
    }

    /// Makes the effects of a draft those of the running command.
    pub(crate) fn adopt(&mut self, draft: Effects) {
        if !draft.wanted {
            // If there is a change log, it has begun after the draft.
            self.data_replaced();
            return self.nothing();
        }
        self.replaced |= draft.replaced;
        if let Some(log) = &mut self.log {
            for (db, run) in draft.commands.runs() {
                for command in RawReply::all_in(run) {
                    log.add(db, Cause::Request, &[], Some(command.0));
                }
            }
        }
        if self.wanted {
            self.commands.append(draft.commands, self.audience);
        }
    }

    /// Journals a change that the server has made by itself, outside of any command.
    pub fn by_server(&mut self, journal: &mut Journal, cause: Cause, db: usize, args: &[&[u8]]) {
        self.begin();
        self.also_because(cause, db, args);
        self.end_by_server(journal, db);
    }

    /// Journals and signs the effects so far as the server's own.
    pub fn end_by_server(&mut self, journal: &mut Journal, db: usize) {
        if let Some(author_tags) = self.author_tags_before_end(false) {
            author_tags.forget_author();
            self.write_author_tag(journal, "", false);
        }
        self.end(journal, db, false, &[], None);
        self.sign_by_server(journal);
    }

    /// Says whether there may be replicas that are to be told who makes the changes. Only with a change log is that known.
    pub fn want_author_tags(&mut self, wanted: bool) {
        match &mut self.author_tags {
            _ if wanted && self.log.is_some() => _ = self.author_tags.get_or_insert_default(),
            Some(author_tags) if wanted && author_tags.is_in_force() => author_tags.forget_author(),
            _ => self.author_tags = None,
        }
    }

    /// The author tags, if there are any and [`Effects::end`] is going to journal something.
    #[inline]
    pub fn author_tags_before_end(&mut self, write: bool) -> Option<&mut AuthorTags> {
        let journals =
            self.wanted && !self.nested && (self.is_verbatim(write) || !self.commands.is_empty());
        self.author_tags.as_deref_mut().filter(|_| journals)
    }

    /// The author tags, if there are any and [`Effects::close`] is going to journal something.
    pub fn author_tags_before_close(&mut self) -> Option<&mut AuthorTags> {
        (self.author_tags.as_deref_mut()).filter(|_| !self.commands.is_empty())
    }

    /// Journals an author tag for the author that the author tags have, who has sent `command`. `write`: as for [`Effects::end`].
    pub fn write_author_tag(&mut self, journal: &mut Journal, command: &str, write: bool) {
        let has_request = self.is_verbatim(write);
        match (&mut self.author_tags, &self.log) {
            (Some(author_tags), Some(log)) => author_tags.write(journal, log, command, has_request),
            (Some(author_tags), None) => author_tags.revoke(journal),
            (None, _) => {}
        }
    }

    /// Whether the running command is journalled as it is.
    #[inline]
    fn is_verbatim(&self, write: bool) -> bool {
        write && self.dirty > 0 && !self.replaced
    }

    /// Ends a change in the change log that no client has made.
    pub fn sign_by_server(&mut self, journal: &Journal) {
        if !self.nested
            && let Some(log) = &mut self.log
        {
            log.sign(journal.end(), 0, "");
        }
    }

    /// The data has changed in a way that the change log does not tell.
    pub fn data_replaced(&mut self) {
        if let Some(log) = &mut self.log {
            log.data_replaced();
        }
    }

    /// Whether anybody reads the effects; if not, a command need not work them out.
    pub fn are_read(&self) -> bool {
        self.wanted || self.log.is_some()
    }

    /// Journals a command instead of the running one. Several calls journal several commands.
    pub fn instead(&mut self, db: usize, args: &[&[u8]]) {
        self.replaced = true;
        self.also(db, args);
    }

    /// Begins a command that the running one executes as a part of itself. Returns the argument for [`Effects::end_part`].
    pub fn begin_part(&mut self) -> u64 {
        self.replaced = false;
        self.dirty
    }

    /// Journals that command as if a client had sent it, and keeps the running one out of the journal.
    pub fn end_part(&mut self, dirty_before: u64, db: usize, args: &[&[u8]]) {
        if self.dirty > dirty_before && !self.replaced {
            self.also(db, args);
        }
        self.replaced = true;
    }

    /// Journals the effects without MULTI and EXEC, since they do not depend on each other.
    pub fn apart(&mut self) {
        self.apart = true;
    }

    /// Keeps the running command itself out of the journal.
    pub fn nothing(&mut self) {
        self.replaced = true;
    }

    /// Begins a transaction: effects are collected until [`Effects::close`].
    pub fn open(&mut self) {
        self.nested = true;
    }

    /// Whether a transaction is open.
    pub fn is_open(&self) -> bool {
        self.nested || self.suspended.is_some()
    }

    /// Whether the running command is a part of an open transaction.
    pub fn is_nested(&self) -> bool {
        self.nested
    }

    /// Until [`Effects::resume`], commands are no part of the open transaction, and are journalled before it.
    pub fn suspend(&mut self) {
        debug_assert!(self.nested);
        (self.nested, self.suspended) = (false, Some(core::mem::take(&mut self.commands)));
        if let Some(log) = &mut self.log {
            log.suspend();
        }
    }

    /// Goes on with the transaction that was suspended.
    pub fn resume(&mut self) {
        debug_assert!(self.commands.is_empty());
        (self.nested, self.commands) = (true, self.suspended.take().unwrap_or_default());
        if let Some(log) = &mut self.log {
            log.resume();
        }
    }

    /// Whether the open transaction has effects that the journal gets when it ends.
    pub fn has_collected(&self) -> bool {
        !self.suspended.as_ref().unwrap_or(&self.commands).is_empty()
    }

    /// Journals the rest of the open transaction like its beginning, whatever [`Effects::want`] says meanwhile.
    pub fn keep_until_close(&mut self) {
        self.wanted_after_close = self.is_open().then_some(self.wanted);
    }

    /// Says whether the journal has a reader.
    pub fn want(&mut self, wanted: bool) {
        *(self.wanted_after_close.as_mut()).unwrap_or(&mut self.wanted) = wanted;
    }

    /// Ends the transaction without journalling anything. The caller has to take its changes out of the data.
    pub fn discard(&mut self) {
        (self.nested, self.commands) = (false, Pending::default());
        self.wanted = self.wanted_after_close.take().unwrap_or(self.wanted);
        self.begin();
        self.data_replaced();
    }

    /// Ends the transaction, and journals the effects of its commands.
    pub fn close(&mut self, journal: &mut Journal) {
        self.nested = false;
        self.wanted = self.wanted_after_close.take().unwrap_or(self.wanted);
        let wrap = self.commands.len() > 1;
        write_list(&mut self.commands, journal, wrap);
        if wrap {
            journal.append_raw(EXEC);
        }
    }

    /// Called after each command: journals its effects. `write`: whether the command itself may be journalled; `raw`:
    /// its request in RESP, if there is one.
    #[inline(always)]
    pub fn end(
        &mut self,
        journal: &mut Journal,
        db: usize,
        write: bool,
        args: &[&[u8]],
        raw: Option<&[u8]>,
    ) {
        if write && (self.wanted || self.log.is_some()) || !self.commands.is_empty() {
            self.write_effects(journal, db, write, args, raw);
        }
    }

    fn write_effects(
        &mut self,
        journal: &mut Journal,
        db: usize,
        write: bool,
        args: &[&[u8]],
        raw: Option<&[u8]>,
    ) {
        let verbatim = self.is_verbatim(write);
        if self.nested {
            if verbatim {
                self.collect(Cause::Request, db, args, raw);
            }
            return;
        }
        if verbatim && let Some(log) = &mut self.log {
            log.add(db, Cause::Request, args, raw);
        }
        if !self.wanted || self.commands.is_empty() && !verbatim {
            return;
        }
        let wrap = self.commands.len() + usize::from(verbatim) > 1 && !self.apart;
        write_list(&mut self.commands, journal, wrap);
        if verbatim {
            journal.select(db as u32);
            match raw.map(|raw| self.shared(raw).ok_or(raw)) {
                Some(Ok(shared)) => journal.append_chunk(shared),
                Some(Err(raw)) => journal.append_raw(raw),
                None => journal.append_command(args),
            }
        }
        if wrap {
            journal.append_raw(EXEC);
        }
    }
}

fn write_list(commands: &mut Pending, journal: &mut Journal, wrap: bool) {
    if wrap {
        journal.append_raw(MULTI);
    }
    commands.drain_into(journal);
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    fn text(journal: &mut Journal) -> alloc::string::String {
        journal.seal();
        let bytes: Vec<u8> = journal
            .read(journal.start(), u64::MAX)
            .flat_map(|b| b.to_vec())
            .collect();
        alloc::string::String::from_utf8(bytes)
            .unwrap()
            .replace("\r\n", " ")
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(50))]

        #[test]
        fn joined_commands_reach_each_reader_as_single_ones_would(
            transactions in prop::collection::vec(prop::collection::vec((
                0usize..2,
                prop::sample::select(&[Audience::Everyone, Audience::Everyone, Audience::File, Audience::Replicas][..]),
                prop::sample::select(&[0, 10, 20_000, 40_000, 70_000][..]),
            ), 2..8), 1..4),
        ) {
            let (mut effects, mut journal, mut model) = (Effects::default(), Journal::new(0), Journal::new(0));
            effects.wanted = true;
            for commands in transactions {
                effects.open();
                model.append_raw(MULTI);
                for (db, audience, len) in commands {
                    let (words, mut raw) = ([&b"SET"[..], b"key", &alloc::vec![7; len]], Vec::new());
                    crate::resp::write_command(&mut raw, &words);
                    effects.audience = audience;
                    effects.also(db, &words);
                    model.select(db as u32);
                    model.append_for(audience, &raw);
                }
                effects.close(&mut journal);
                model.append_raw(EXEC);
            }
            let [ours, expected] = [journal, model].map(|mut journal| {
                journal.seal();
                let file = Vec::from_iter(journal.read_for_file(0, u64::MAX)).concat();
                (file, Vec::from_iter(journal.read(0, u64::MAX)).concat())
            });
            prop_assert!(ours == expected);
        }
    }

    /// The chunks are what is sent and what counts as memory, so a replay needs the same ones.
    #[test]
    fn the_journal_has_the_same_chunks_with_and_without_a_change_log() {
        let chunks = |is_nested: bool, len: usize, has_log: bool| {
            let mut journal = Journal::new(0);
            let mut effects = Effects {
                wanted: true,
                log: has_log.then(|| Box::new(ChangeLog::new(0))),
                ..Effects::default()
            };
            if is_nested {
                effects.open();
            }
            for _ in 0..8 {
                effects.begin();
                effects.dirty = 1;
                let words = [&b"SET"[..], b"key", &alloc::vec![7; len]];
                effects.end(&mut journal, 0, true, &words, None);
            }
            effects.close(&mut journal);
            journal.seal();
            Vec::from_iter(journal.read(0, u64::MAX).map(|chunk| chunk.len()))
        };
        for is_nested in [false, true] {
            for len in [10, 8_160, 20_000, 32_730, 70_000] {
                let [without, with] = [false, true].map(|log| chunks(is_nested, len, log));
                assert_eq!(with, without, "{is_nested} {len}");
            }
        }
    }

    #[test]
    fn the_journal_shares_a_long_word_with_its_request() {
        let (long, mut raw) = (alloc::vec![7; 100_000], Vec::new());
        crate::resp::write_command(&mut raw, &[b"SET", b"k", &long]);
        let request = LongText::from(raw);
        let word = &request[request.len() - long.len() - 2..][..long.len()];
        let (verbatim, replaced) = (
            [b"SET", &b"k"[..], word],
            [b"SET", &b"k"[..], word, b"PXAT", b"1"],
        );
        for words in [&verbatim[..], &replaced] {
            let (mut journal, mut expected) = (Journal::new(0), Vec::new());
            journal.assume_db(0);
            let mut effects = Effects {
                wanted: true,
                dirty: 1,
                request: Some(request.clone()),
                ..Effects::default()
            };
            if words != verbatim {
                effects.instead(0, words);
            }
            effects.end(&mut journal, 0, true, &verbatim, Some(&request));
            journal.seal();
            let chunks = Vec::from_iter(journal.read(0, u64::MAX));
            crate::resp::write_command(&mut expected, words);
            assert!(chunks.concat() == expected);
            assert!(
                chunks
                    .iter()
                    .any(|it| it.as_ptr_range().contains(&word.as_ptr()))
            );
        }
    }

    #[test]
    fn a_long_request_is_kept_without_a_copy_and_other_words_with_one() {
        let (bytes, places) = keep(&[b"RESTORE", b"k", &alloc::vec![7; 100_000]]);
        let request = LongText::from(bytes.into_vec());
        let effects = Effects {
            request: Some(request.clone()),
            ..Effects::default()
        };
        let own = Vec::from_iter(places.iter().map(|place| place.of(&request)));
        for (words, is_shared) in [
            (&own[..], true),
            (&own[..2], false),
            (&[own[0], b"x", own[2]], false),
        ] {
            let (kept, places) = effects.keep_request(words);
            assert_eq!(kept.as_ptr() == request.as_ptr(), is_shared);
            assert!((kept[..].into(), places) == keep(words));
        }
    }

    #[test]
    fn several_effects_are_wrapped_in_multi_exec() {
        let mut journal = Journal::new(0);
        let mut effects = Effects {
            wanted: true,
            ..Effects::default()
        };
        effects.begin();
        effects.dirty = 1;
        effects.end(&mut journal, 0, true, &[b"SET"], None);
        assert_eq!(text(&mut journal), "*2 $6 SELECT $1 0 *1 $3 SET ");
        let mut journal = Journal::new(0);
        effects.begin();
        effects.also(0, &[b"DEL"]);
        effects.dirty = 1;
        effects.end(&mut journal, 0, true, &[b"SET"], None);
        assert_eq!(
            text(&mut journal),
            "*1 $5 MULTI *2 $6 SELECT $1 0 *1 $3 DEL *1 $3 SET *1 $4 EXEC "
        );
    }

    #[test]
    fn effects_of_a_transaction_share_one_multi_exec() {
        let mut journal = Journal::new(0);
        let mut effects = Effects {
            wanted: true,
            ..Effects::default()
        };
        effects.open();
        for dirty in [0, 1, 1] {
            effects.begin();
            effects.dirty = dirty;
            effects.end(&mut journal, 0, true, &[b"SET"], None);
        }
        effects.close(&mut journal);
        assert_eq!(
            text(&mut journal),
            "*1 $5 MULTI *2 $6 SELECT $1 0 *1 $3 SET *1 $3 SET *1 $4 EXEC "
        );
        let mut journal = Journal::new(0);
        effects.open();
        effects.begin();
        effects.dirty = 1;
        effects.end(&mut journal, 0, true, &[b"SET"], None);
        effects.close(&mut journal);
        assert_eq!(text(&mut journal), "*2 $6 SELECT $1 0 *1 $3 SET ");
        let end = journal.end();
        effects.open();
        effects.close(&mut journal);
        assert_eq!(journal.end(), end);
    }
}
