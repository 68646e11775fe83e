//! Where lines come from: the line editor, or a stdin that is no terminal.

use super::docs::Docs;
use super::editor::Editor;
use crate::cli::failure::{Failure, Result};
use crate::cli::words::Word;
use std::io::{self, BufRead, BufReader, IsTerminal, Stdin};
use std::rc::Rc;

/// Larger than the buffer inside `Stdin`, which is then bypassed, so that all that is buffered can be seen here.
const BUFFER_BYTES: usize = 64 << 10;

/// See the module.
pub(crate) enum Input {
    /// A person types.
    Terminal(Box<Editor>),
    /// A file or a pipe.
    Script(BufReader<Stdin>),
}

impl Input {
    /// The kind that suits stdin.
    pub(crate) fn open() -> Result<Input> {
        Ok(match io::stdin().is_terminal() {
            true => Input::Terminal(Box::new(Editor::open()?)),
            false => Input::Script(BufReader::with_capacity(BUFFER_BYTES, io::stdin())),
        })
    }

    /// Whether a person types.
    pub(crate) fn is_terminal(&self) -> bool {
        matches!(self, Input::Terminal(_))
    }

    /// Whether input has been taken from stdin but not returned yet.
    pub(crate) fn has_buffered(&self) -> bool {
        match self {
            Input::Terminal(editor) => editor.has_pasted_lines(),
            Input::Script(reader) => !reader.buffer().is_empty(),
        }
    }

    /// The next line without its end; `None` at the end of the input.
    pub(crate) fn read(&mut self, prompt: &str) -> Result<Option<Vec<u8>>> {
        match self {
            Input::Terminal(editor) => Ok(editor.read(prompt)?.map(String::into_bytes)),
            Input::Script(reader) => {
                let line = reader.split(b'\n').next().transpose();
                line.map_err(Failure::io("Error reading from stdin"))
            }
        }
    }

    /// Forgets what is left of a pasted text.
    pub(crate) fn discard_pasted_lines(&mut self) {
        if let Input::Terminal(editor) = self {
            editor.discard_pasted_lines();
        }
    }

    /// Adds a typed line to the history. Its words are `None` if its quotes are wrong.
    pub(crate) fn remember(&mut self, line: &[u8], words: Option<&[Word]>) {
        if let Input::Terminal(editor) = self {
            editor.remember(&String::from_utf8_lossy(line), words);
        }
    }

    /// Sets the source of completions and hints.
    pub(crate) fn set_docs(&mut self, docs: Rc<Docs>) {
        if let Input::Terminal(editor) = self {
            editor.set_docs(docs);
        }
    }

    /// Switches hints on or off.
    pub(crate) fn show_hints(&mut self, shown: bool) {
        if let Input::Terminal(editor) = self {
            editor.show_hints(shown);
        }
    }
}
