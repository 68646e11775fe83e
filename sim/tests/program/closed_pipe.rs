//! `reprise-sim … | head` ends quietly.

use std::io::pipe;
use std::process::Command;

#[test]
fn closed_standard_output_ends_the_program_quietly() {
    let (reader, writer) = pipe().expect("a pipe");
    drop(reader);
    let output = Command::new(env!("CARGO_BIN_EXE_reprise-sim"))
        .args(["--kind", "toy", "--story"])
        .stdout(writer)
        .output()
        .expect("the program runs");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    assert_eq!(output.status.code(), Some(141));
}
