//! `shutdown-on-sigint` and `shutdown-on-sigterm`: the options of SHUTDOWN, for signals.
//!
//! Each has two fields of [`Config`], one for Redis's words and one for Valkey's: programs build [`ShutdownFlags`] by its
//! fields, so it can get no more.

use super::Config;
use super::choices::must_be_one_of;
use super::setting::{Origin, Reason, Rule, Setting};
use super::special::joined;
use alloc::string::ToString;
use alloc::vec::Vec;

/// `shutdown-on-sigint`, `shutdown-on-sigterm`: how a signal shuts down the server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShutdownFlags {
    /// Save even without save points.
    pub save: bool,
    /// Do not save even with save points.
    pub nosave: bool,
    /// Do not wait for replicas.
    pub now: bool,
    /// Exit even if saving fails.
    pub force: bool,
}

/// What a primary of a cluster does about its slots before it shuts down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotHandover {
    /// Do not exit with slots, unless forced to.
    pub safe: bool,
    /// Have a replica take over first.
    pub failover: bool,
}

impl Setting for ShutdownFlags {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let must = || must_be_one_of(["default", "save", "nosave", "now", "force"].into_iter());
        let mut flags = ShutdownFlags::default();
        if args.is_empty() {
            return Err(must());
        }
        for word in args {
            match word.to_ascii_lowercase().as_slice() {
                b"default" | b"safe" | b"failover" => {}
                b"save" => flags.save = true,
                b"nosave" => flags.nosave = true,
                b"now" => flags.now = true,
                b"force" => flags.force = true,
                _ => return Err(must()),
            }
        }
        if flags.save && flags.nosave {
            return Err("shutdown options SAVE and NOSAVE can't be used simultaneously".into());
        }
        *self = flags;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        words(*self, SlotHandover::default())
    }
}

/// The value of a directive, if it is one of these.
pub(super) fn value(config: &Config, name: &str) -> Option<Vec<u8>> {
    match name {
        "shutdown-on-sigint" => Some(words(config.shutdown_on_sigint, config.handover_on_sigint)),
        "shutdown-on-sigterm" => Some(words(
            config.shutdown_on_sigterm,
            config.handover_on_sigterm,
        )),
        _ => None,
    }
}

/// Sets the second field of a directive, if it is one of these.
pub(super) fn set_handover(config: &mut Config, name: &str, args: &[&[u8]]) {
    let field = match name {
        "shutdown-on-sigint" => &mut config.handover_on_sigint,
        "shutdown-on-sigterm" => &mut config.handover_on_sigterm,
        _ => return,
    };
    let has = |word: &[u8]| args.iter().any(|arg| arg.eq_ignore_ascii_case(word));
    (field.safe, field.failover) = (has(b"safe"), has(b"failover"));
}

fn words(flags: ShutdownFlags, handover: SlotHandover) -> Vec<u8> {
    let all = [
        (flags.save, "save"),
        (flags.nosave, "nosave"),
        (flags.now, "now"),
        (flags.force, "force"),
        (handover.safe, "safe"),
        (handover.failover, "failover"),
    ];
    match joined((all.iter().filter(|(on, _)| *on)).map(|(_, word)| word.to_string())) {
        text if text.is_empty() => b"default".to_vec(),
        text => text,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Directive, rewrite::rewrite};
    use super::*;

    #[test]
    fn the_words_of_both_fields_are_shown_and_rewritten() {
        let (directive, mut config) = (Directive::find(b"shutdown-on-sigterm"), Config::default());
        let directive = directive.unwrap();
        for (given, shown) in [("FAILOVER", "failover"), ("safe now", "now safe")] {
            directive.replace(&mut config, given.as_bytes()).unwrap();
            assert_eq!(directive.value(&config), shown.as_bytes());
            let file =
                alloc::string::String::from_utf8(rewrite(b"", &config, None, false)).unwrap();
            assert!(file.contains(&alloc::format!("shutdown-on-sigterm {shown}\n")));
        }
    }
}
