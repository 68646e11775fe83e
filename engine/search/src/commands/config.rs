//! FT.CONFIG. The engine has the directives, so it replies to GET and HELP, and executes SET.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;

use crate::words::quoting;

/// Checks the words of `FT.CONFIG GET|HELP option`. <https://redis.io/commands/ft.config-get/>
pub(crate) fn check(_: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if !is(args[1], "HELP") && !is(args[1], "GET") {
        return Err(quoting("No such configuration action: ", args[1], ""));
    }
    match args.len() {
        3 => Ok(()),
        _ => Err(CommandError::SYNTAX),
    }
}
