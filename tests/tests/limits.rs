//! Commands and values at their limits: what commands can build is saved and loaded, and time grows with the job.

mod forms;
mod growth;
mod reloading;
mod vectors;

use reprise_tests::Conn;

/// A pattern for each number from 1 to `count`, which replaces its `#`.
fn numbered(pattern: &str, count: usize) -> impl Iterator<Item = String> {
    (1..=count).map(move |number| pattern.replace('#', &number.to_string()))
}

/// Like `numbered`, as the words of one command.
fn words(pattern: &str, count: usize) -> String {
    numbered(pattern, count).collect::<Vec<_>>().join(" ")
}

/// Sends commands in a pipeline; none may fail.
fn send_all(conn: &mut Conn, commands: impl Iterator<Item = String>) {
    for batch in commands.collect::<Vec<_>>().chunks(1000) {
        conn.send_raw((batch.join("\r\n") + "\r\n").as_bytes());
        for command in batch {
            let reply = conn.reply();
            assert!(!reply.is_error(), "{command}: {reply:?}");
        }
    }
}
