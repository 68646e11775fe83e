//! Lines of configuration in normal form: without comments and aliases, and with `\x20` for a blank within a word.
//! So they can be compared as text, and split at blanks.

use super::Result;
use reprise_engine::config::file::{AfterLine, Loader, canonical_words, lines};
use reprise_engine::resp::{quote, word};
use std::path::Path;

/// The normal form of a word.
pub(crate) fn quoted(value: impl AsRef<[u8]>) -> String {
    let (value, mut text) = (value.as_ref(), Vec::new());
    quote(&mut text, value);
    match str::from_utf8(value) {
        Ok(plain) if word(value) == value => plain.into(),
        _ => String::from_utf8_lossy(&text).replace(' ', "\\x20"),
    }
}

/// The lines of a text. One with an open quote stays as it is: the server will say what is wrong with it.
pub(crate) fn parse(text: &[u8]) -> Vec<String> {
    let lines = lines(text).map(|(_, line)| match canonical_words(line) {
        Some(words) => Vec::from_iter(words.iter().map(quoted)).join(" "),
        None => String::from_utf8_lossy(line).into(),
    });
    lines.filter(|line| !line.is_empty()).collect()
}

/// The lines of a file.
pub(crate) fn read(path: impl AsRef<Path>) -> Result<Vec<String>> {
    let error = format!(
        "cannot read the configuration file {}",
        path.as_ref().display()
    );
    Ok(parse(&std::fs::read(path).or(Err(error))?))
}

/// A configuration with the lines of included files in place of `include`, and each `dir` resolved. Wrong lines are
/// kept and set nothing: a health check must not fail because a mounted file has got a typo since the start.
#[derive(Default)]
pub(crate) struct Flat {
    pub lines: Vec<String>,
    pub loader: Loader,
}

impl Flat {
    pub(crate) fn new(lines: &[String]) -> Result<Flat> {
        let mut flat = Flat::default();
        flat.add(lines, 0).map(|()| flat)
    }

    fn add(&mut self, lines: &[String], depth: usize) -> Result<()> {
        for line in lines {
            let (step, dir) = (
                self.loader.line(0, line.as_bytes()),
                &self.loader.config().dir.0,
            );
            match step {
                Ok(AfterLine::Include(path)) if depth == crate::args::MAX_INCLUDE_DEPTH => {
                    return Err(format!("{path} includes itself"));
                }
                Ok(AfterLine::Include(pattern)) => (crate::args::included_files(dir, &pattern)
                    .iter())
                .try_for_each(|path| self.add(&read(path)?, depth + 1))?,
                Ok(_) if line.starts_with("dir ") => {
                    self.lines.push(format!("dir {}", quoted(dir)))
                }
                _ => self.lines.push(line.clone()),
            }
        }
        Ok(())
    }
}
