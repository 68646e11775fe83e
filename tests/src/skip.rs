//! The one way to leave out a test, or a part of one, for which this machine lacks something.
//!
//! A developer's machine need not have every client and server. Under `CI` it must, but for what `.ci/allowed-skips` lists.

use std::collections::BTreeSet;
use std::env;
use std::io::{self, Write};
use std::process::Command;
use std::sync::Mutex;

const ALLOWED: &str = include_str!("../../.ci/allowed-skips");

/// Returns `is_there`. If it is false, the caller skips what needs `what`, and this says so.
///
/// # Panics
/// Under `CI`, instead of allowing a skip that is not listed.
#[must_use]
#[track_caller]
pub fn have(what: &str, is_there: bool) -> bool {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if is_there {
        return true;
    }
    assert!(
        env::var_os("CI").is_none() || is_allowed(what),
        "this needs {what}: CI skips only what .ci/allowed-skips lists"
    );
    if REPORTED.lock().expect("no panic").insert(what.into()) {
        // Not `eprintln!`, whose output is hidden if the test passes.
        let _ = writeln!(io::stderr(), "skipped: what needs {what}");
    }
    false
}

/// Like [`have`], for the result of a search.
#[track_caller]
pub fn found<T>(what: &str, result: Option<T>) -> Option<T> {
    have(what, result.is_some()).then_some(result).flatten()
}

/// Like [`have`], for something that is there if the program succeeds with these arguments.
#[must_use]
#[track_caller]
pub fn installed(what: &str, program: &str, args: &[&str]) -> bool {
    let output = Command::new(program).args(args).output();
    have(what, output.is_ok_and(|output| output.status.success()))
}

fn is_allowed(what: &str) -> bool {
    let mut entries = ALLOWED.lines().filter_map(|line| line.split_once(": "));
    entries.any(|(name, _reason)| name == what)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs itself with `CI` set, since threads share their environment.
    #[test]
    fn ci_skips_only_what_is_listed() {
        if let Ok(missing) = env::var("REPRISE_MISSING") {
            return assert!(!have(&missing, false));
        }
        let passes_without = |missing: &str| {
            let output = Command::new(env::current_exe().unwrap())
                .arg("ci_skips_only_what_is_listed")
                .envs([("CI", "true"), ("REPRISE_MISSING", missing)])
                .output();
            output.unwrap().status.success()
        };
        assert!(passes_without("Jedis"));
        assert!(!passes_without("Valkey 9.0 or newer"));
    }
}
