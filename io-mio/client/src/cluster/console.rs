//! Lines for the user, and questions.
//!
//! Errors of writing are ignored: a reader that has gone must not stop a slot halfway between two nodes.

use std::env;
use std::fmt::Display;
use std::io::{self, BufRead, IsTerminal, Write};
use std::sync::LazyLock;

/// Prints a line in a [`Tone`], with the arguments of `format!`.
macro_rules! say {
    ($tone:ident, $($format:tt)*) => {
        $crate::cluster::console::line($crate::cluster::console::Tone::$tone, format_args!($($format)*))
    };
}
pub(super) use say;

/// What kind of line it is, which decides its colour on a terminal.
#[derive(Clone, Copy)]
pub(crate) enum Tone {
    Plain,
    Step,
    Good,
    Warning,
    Bad,
}

static HAS_COLOURS: LazyLock<bool> = LazyLock::new(|| {
    io::stdout().is_terminal()
        && env::var_os("TERM").is_some_and(|term| term != "dumb")
        && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
});

/// See [`say`].
pub(crate) fn line(tone: Tone, text: impl Display) {
    let colour = match tone {
        Tone::Plain => None,
        Tone::Step => Some("1"),
        Tone::Good => Some("32;1"),
        Tone::Warning => Some("33;1"),
        Tone::Bad => Some("31;1"),
    };
    match colour.filter(|_| *HAS_COLOURS) {
        Some(colour) => write(format!("\x1b[{colour}m{text}\x1b[0m\n")),
        None => write(format!("{text}\n")),
    }
}

/// Prints bytes at once, without a line end.
pub(crate) fn write(bytes: impl AsRef<[u8]>) {
    let mut stdout = io::stdout().lock();
    let _ = stdout.write_all(bytes.as_ref());
    let _ = stdout.flush();
}

/// Prints a line on standard error.
pub(crate) fn note(text: impl Display) {
    let _ = writeln!(io::stderr(), "{text}");
}

/// The answer without surrounding spaces; `None` at the end of the input.
pub(crate) fn ask(question: &str) -> Option<String> {
    write(question);
    let mut answer = Vec::new();
    let len = io::stdin().lock().read_until(b'\n', &mut answer).ok()?;
    (len > 0).then(|| String::from_utf8_lossy(&answer).trim().to_owned())
}

/// Whether the user types `yes`.
pub(crate) fn confirm(question: &str) -> bool {
    ask(&format!("{question} (type 'yes' to accept): ")).is_some_and(|answer| answer == "yes")
}

/// The items with commas between them.
pub(crate) fn commas(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(",")
}
