//! `--eval`: runs a Lua script from a file, with or without the server's debugger.

use super::arguments::Invocation;
use super::failure::{Failure, Result};
use super::output;
use super::prompt::{End, Prompt};
use super::session::Session;
use super::words::Word;
use std::fs;
use std::path::Path;

const INTRODUCTION: &str = "\
Lua debugging session started, please use:
quit    -- End the session.
restart -- Restart the script in debug mode again.
help    -- Show Lua script debugging commands.
";

/// Runs the script in this file.
pub(crate) fn run(invocation: &Invocation, path: &Path) -> Result {
    let scripts = &invocation.options.scripts;
    let mut session = Session::new(invocation);
    session.link.connect()?;
    if scripts.ldb || scripts.ldb_sync_mode {
        return debug(session, invocation, path);
    }
    let command = command(path, &invocation.words)?;
    session.run(&command, invocation.options.commands.repeat)
}

/// Reads the file anew at each `restart`, so that it can be edited meanwhile.
fn debug(session: Session, invocation: &Invocation, path: &Path) -> Result {
    let mut prompt = Prompt::new(session)?.with_restart();
    loop {
        output::print_line(INTRODUCTION)?;
        let command = command(path, &invocation.words)?;
        let keeps_changes = invocation.options.scripts.ldb_sync_mode;
        if !prompt.session.debug(&command, keeps_changes)? || prompt.run()? == End::Quit {
            return Ok(());
        }
        prompt.session.start_over()?;
        output::print_line("")?;
    }
}

/// The words before the first comma are keys.
fn command(path: &Path, words: &[Word]) -> Result<Vec<Word>> {
    let context = format!("Can't open file '{}'", path.display());
    let script = fs::read(path).map_err(Failure::io(context))?;
    let keys = words.iter().take_while(|word| *word != b",").count();
    let mut command = vec![b"EVAL".to_vec(), script, keys.to_string().into_bytes()];
    command.extend_from_slice(&words[..keys]);
    command.extend(words.iter().skip(keys + 1).cloned());
    Ok(command)
}
