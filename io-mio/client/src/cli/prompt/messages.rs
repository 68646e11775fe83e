//! Between the commands of a subscribed client: prints messages until there is input.

use super::input::Input;
use crate::cli::failure::{Failure, Result};
use crate::cli::format::Format;
use crate::cli::interrupt::CHECK_PERIOD;
use crate::cli::output;
use crate::cli::session::Session;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr,
};
use std::io;
use std::time::Duration;

const NOTICE: &str = "Reading messages... (press Ctrl-C to quit or any key to type command)\r";
/// After this many messages in a row, the input gets its turn.
const BATCH: usize = 100;

/// Returns when there is input, or no subscription.
pub(crate) fn print_until_input(session: &mut Session, input: &Input) -> Result {
    if !session.link.state().is_subscribed() {
        return Ok(());
    }
    let _keys = SingleKeys::enable();
    while session.link.state().is_subscribed() {
        session.interrupt.check()?;
        let has_input = match print_batch(session)? {
            Batch::Full => input.has_buffered() || wait(session, Duration::ZERO)?.input,
            Batch::Last if !session.link.state().is_subscribed() => break,
            Batch::Last => wait_with_notice(session, input)?,
        };
        if has_input {
            break;
        }
    }
    Ok(())
}

enum Batch {
    Full,
    Last,
}

fn print_batch(session: &mut Session) -> Result<Batch> {
    for _ in 0..BATCH {
        if !session.print_arrived()? {
            return Ok(Batch::Last);
        }
    }
    Ok(Batch::Full)
}

/// Waits for a message, input or Ctrl-C, and returns whether there is input.
fn wait_with_notice(session: &mut Session, input: &Input) -> Result<bool> {
    let shows_notice = session.style.format != Format::Raw && output::is_terminal();
    match (shows_notice, output::has_colors()) {
        (true, true) => output::print(format!("\x1b[1;90m{NOTICE}\x1b[0m"))?,
        (true, false) => output::print(NOTICE)?,
        (false, _) => {}
    }
    let mut ready = Ready {
        input: input.has_buffered(),
        server: false,
    };
    while !ready.input && !ready.server && !session.interrupt.is_pending() {
        ready = wait(session, CHECK_PERIOD)?;
    }
    if shows_notice {
        output::print("\x1b[K")?;
    }
    Ok(ready.input)
}

struct Ready {
    input: bool,
    server: bool,
}

fn wait(session: &mut Session, timeout: Duration) -> Result<Ready> {
    let (stdin, socket) = (io::stdin(), session.link.connection()?.socket());
    let mut sources = [
        PollFd::new(&stdin, PollFlags::IN),
        PollFd::new(socket, PollFlags::IN),
    ];
    match poll(&mut sources, Timespec::try_from(timeout).ok().as_ref()) {
        Ok(_) | Err(Errno::INTR) => {}
        Err(error) => return Err(Failure::io("Can't wait for input")(error.into())),
    }
    let [input, server] = sources.map(|source| !source.revents().is_empty());
    Ok(Ready { input, server })
}

/// While it lives, the terminal passes on each key at once and does not show it.
struct SingleKeys(Termios);

impl SingleKeys {
    /// `None` if stdin is no terminal.
    fn enable() -> Option<SingleKeys> {
        let before = tcgetattr(io::stdin()).ok()?;
        let mut modes = before.clone();
        modes.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
        modes.special_codes[SpecialCodeIndex::VMIN] = 1;
        tcsetattr(io::stdin(), OptionalActions::Now, &modes).ok()?;
        Some(SingleKeys(before))
    }
}

impl Drop for SingleKeys {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}
