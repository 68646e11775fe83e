//! Hides secrets in a command's arguments.

use alloc::vec::Vec;

use super::table::Command;
use crate::config::Directive;
use crate::features::settings::state::record;

/// A command's words with passwords and other secrets replaced, for logs and MONITOR.
pub(crate) fn redacted<'a>(command: &Command, words: &[&'a [u8]]) -> Vec<&'a [u8]> {
    let mut shown = words.to_vec();
    // (A value may look like the option's name: it is better to hide too much than to show a password.)
    let secrets_after = |shown: &mut Vec<&'a [u8]>, from: usize, option: &str, count: usize| {
        for at in from..words.len() {
            if words[at].eq_ignore_ascii_case(option.as_bytes()) {
                let end = words.len().min(at + 1 + count);
                shown[at + 1..end].fill(b"(redacted)");
            }
        }
    };
    match command.name {
        "acl|setrole" | "acl|setuser" | "acl|getuser" | "acl|deluser" => {
            shown[2..].fill(b"(redacted)")
        }
        "auth" => shown[1..].fill(b"(redacted)"),
        "config|set" => {
            for pair in shown[2..].as_chunks_mut::<2>().0 {
                if Directive::find(pair[0]).is_some_and(Directive::is_sensitive) {
                    pair[1] = b"(redacted)";
                }
            }
        }
        "group|prove" | "cluster|users" => shown[2..].fill(b"(redacted)"),
        "replconf" if record::text_of(words).is_some() => shown[4..].fill(b"(redacted)"),
        "cluster|migrateslots" | "hello" => secrets_after(&mut shown, 2, "auth", 2),
        "migrate" => {
            secrets_after(&mut shown, 6, "auth", 1);
            secrets_after(&mut shown, 6, "auth2", 2);
        }
        _ => {}
    }
    shown
}
