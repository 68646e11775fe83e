//! The line editor, with history, completion and hints.

use super::docs::Docs;
use super::history::{self, HistoryFile};
use crate::cli::failure::{Failure, Result};
use crate::cli::words::Word;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::DefaultHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, Helper};
use std::borrow::Cow;
use std::cell::Cell;
use std::collections::VecDeque;
use std::rc::Rc;

/// See the module.
pub(crate) struct Editor {
    lines: rustyline::Editor<Assistant, DefaultHistory>,
    file: Option<HistoryFile>,
    /// The lines after the first of a text that was pasted; each is a command.
    pasted: VecDeque<String>,
}

impl Editor {
    /// Loads the history.
    pub(crate) fn open() -> Result<Editor> {
        let config = Config::builder().completion_type(CompletionType::List);
        let config = config
            .max_history_size(history::MAX_LINES)
            .map_err(explain)?;
        let mut lines = rustyline::Editor::with_config(config.build()).map_err(explain)?;
        lines.set_helper(Some(Assistant {
            docs: Rc::default(),
            shows_hints: true,
            has_text: Cell::new(false),
        }));
        let file = super::dotfile("HISTFILE", ".rediscli_history").map(HistoryFile::new);
        for line in file.iter().flat_map(HistoryFile::load) {
            lines.add_history_entry(line).map_err(explain)?;
        }
        Ok(Editor {
            lines,
            file,
            pasted: VecDeque::new(),
        })
    }

    /// Whether the next line is there without typing.
    pub(crate) fn has_pasted_lines(&self) -> bool {
        !self.pasted.is_empty()
    }

    /// Forgets what is left of a pasted text.
    pub(crate) fn discard_pasted_lines(&mut self) {
        self.pasted.clear();
    }

    /// The next line. `None` after Ctrl-D or Ctrl-C on an empty line; on another line, Ctrl-C discards it.
    pub(crate) fn read(&mut self, prompt: &str) -> Result<Option<String>> {
        if self.pasted.is_empty() {
            let typed = self.lines.readline(prompt);
            let had_text = (self.lines.helper()).is_some_and(|helper| helper.has_text.take());
            match typed {
                Ok(text) => self.pasted.extend(text.lines().map(String::from)),
                Err(ReadlineError::Interrupted) if had_text => {}
                Err(ReadlineError::Interrupted | ReadlineError::Eof) => return Ok(None),
                Err(ReadlineError::Io(error))
                    if error.kind() == std::io::ErrorKind::InvalidData =>
                {
                    crate::cli::output::warn(
                        r#"The line is not UTF-8; write other bytes as "\xff"."#,
                    );
                }
                Err(error) => return Err(explain(error)),
            }
        }
        Ok(Some(self.pasted.pop_front().unwrap_or_default()))
    }

    /// Keeps the line for the arrow keys, and for later sessions if it is sure to have no password.
    pub(crate) fn remember(&mut self, line: &str, words: Option<&[Word]>) {
        let is_new = self.lines.add_history_entry(line).unwrap_or(false);
        let is_harmless =
            words.is_some_and(|words| !history::is_secret(super::repetition(words).1));
        if let Some(file) = self.file.as_ref().filter(|_| is_new && is_harmless) {
            file.append(line);
        }
    }

    /// Sets the source of completions and hints.
    pub(crate) fn set_docs(&mut self, docs: Rc<Docs>) {
        if let Some(assistant) = self.lines.helper_mut() {
            assistant.docs = docs;
        }
    }

    /// Switches hints on or off.
    pub(crate) fn show_hints(&mut self, shown: bool) {
        if let Some(assistant) = self.lines.helper_mut() {
            assistant.shows_hints = shown;
        }
    }
}

fn explain(error: ReadlineError) -> Failure {
    format!("Can't use the terminal: {error}").into()
}

/// Answers the editor's questions about the line that is being typed.
struct Assistant {
    docs: Rc<Docs>,
    shows_hints: bool,
    /// Whether the line had any text when it was last drawn; the editor does not tell after Ctrl-C.
    has_text: Cell<bool>,
}

/// The arguments that may follow. Unlike a plain string, the right arrow does not insert it.
struct Arguments(String);

impl Hint for Arguments {
    fn display(&self) -> &str {
        &self.0
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for Assistant {
    type Hint = Arguments;

    fn hint(&self, line: &str, cursor: usize, _: &Context<'_>) -> Option<Arguments> {
        self.has_text.set(!line.is_empty());
        let is_wanted = self.shows_hints && cursor == line.len();
        is_wanted.then(|| self.docs.hint(line))?.map(Arguments)
    }
}

impl Completer for Assistant {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.docs.complete(&line[..cursor]))
    }
}

impl Highlighter for Assistant {
    fn highlight_hint<'h>(&self, hint: &'h str) -> Cow<'h, str> {
        format!("\x1b[90m{hint}\x1b[0m").into()
    }
}

impl Validator for Assistant {}

impl Helper for Assistant {}
