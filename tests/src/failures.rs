//! Says at once why a test fails.
//!
//! The test harness keeps a test's output until all tests have ended. A log that is cut short, or a run that is ended from
//! outside, would name the test and not the cause.

use std::io::{self, Write};
use std::sync::Once;
use std::{panic, thread};

/// The harness prints the whole message later.
const MAX_CHARS: usize = 800;

/// From now on, the start of each panic's message also goes to the real standard error.
pub(crate) fn report_at_once() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let earlier = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            let message = panic.to_string().replace('\n', " ");
            let start: String = message.chars().take(MAX_CHARS).collect();
            let thread = thread::current();
            let line = format!("{} {start}\n", thread.name().unwrap_or("a thread"));
            // Not `eprint!`, which the harness captures.
            let _ = io::stderr().write_all(line.as_bytes());
            earlier(panic);
        }));
    });
}
