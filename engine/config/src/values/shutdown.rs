//! `shutdown-on-sigint` and `shutdown-on-sigterm`: the options of SHUTDOWN, for signals.

use super::choices::must_be_one_of;
use super::setting::{Origin, Reason, Rule, Setting};
use super::special::joined;
use alloc::string::ToString;
use alloc::vec::Vec;

/// How SHUTDOWN or a signal shuts down the server.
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
    /// In a cluster, do not exit with slots, unless forced to.
    pub safe: bool,
    /// In a cluster, have a replica take over first.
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
                b"default" => {}
                b"save" => flags.save = true,
                b"nosave" => flags.nosave = true,
                b"now" => flags.now = true,
                b"force" => flags.force = true,
                b"safe" => flags.safe = true,
                b"failover" => flags.failover = true,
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
        let all = [
            (self.save, "save"),
            (self.nosave, "nosave"),
            (self.now, "now"),
            (self.force, "force"),
            (self.safe, "safe"),
            (self.failover, "failover"),
        ];
        match joined((all.iter().filter(|(on, _)| *on)).map(|(_, word)| word.to_string())) {
            text if text.is_empty() => b"default".to_vec(),
            text => text,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Directive, rewrite::rewrite};

    #[test]
    fn the_words_of_valkey_are_shown_and_rewritten() {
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
