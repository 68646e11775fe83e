//! Runs the command that is given on the command line.

use super::arguments::Invocation;
use super::failure::{Failure, Result};
use super::options::CommandOptions;
use super::prompt::{docs::Docs, help};
use super::session::Session;
use super::words::Word;
use super::{output, quoting};
use std::io::{self, Read};

/// Sends it and prints the replies; after a subscription, the messages too.
pub(crate) fn run(invocation: &Invocation) -> Result {
    let options = &invocation.options.commands;
    let mut words = invocation.words.clone();
    if options.quoted_input {
        let Some(unquoted) = words.iter().map(|word| quoting::unquote(word)).collect() else {
            output::print_line("Invalid quoted string")?;
            return Err(Failure::Reported);
        };
        words = unquoted;
    }
    let words = with_stdin(words, options)?;
    let mut session = Session::new(invocation);
    if let Some(topic) = help::topic(&words) {
        if topic.is_empty() {
            return help::print_overview();
        }
        session.link.open()?;
        return help::print(&Docs::ask(&mut session.link), topic);
    }
    session.link.open()?;
    session.run(&words, options.repeat)?;
    while session.link.state().is_subscribed() {
        session.print_next()?;
    }
    Ok(())
}

/// The words with the argument that `-x` or `-X` takes from stdin.
pub(crate) fn with_stdin(mut words: Vec<Word>, options: &CommandOptions) -> Result<Vec<Word>> {
    if options.stdin_last {
        words.push(read_stdin()?);
    } else if let Some(tag) = &options.stdin_tag {
        let tagged = (words.iter_mut()).find(|word| *word == tag.as_encoded_bytes());
        let tagged = tagged.ok_or("Using -X option but stdin tag not match.")?;
        *tagged = read_stdin()?;
    }
    Ok(words)
}

fn read_stdin() -> Result<Word> {
    let mut bytes = Vec::new();
    (io::stdin().read_to_end(&mut bytes)).map_err(Failure::io("Error reading from stdin"))?;
    Ok(bytes)
}
