//! Writing permissions as ACL rules (ACL LIST, ACL GETUSER).
//!
//! The texts are exactly those of Redis, since users compare these lines.

use alloc::vec::Vec;

use super::selector::{KeyPattern, READ, Selector, WRITE};

impl Selector {
    /// Appends the rules that turn a new selector into this one.
    pub(crate) fn describe(&self, line: &mut Vec<u8>) {
        // Redis writes patterns after `~*`, too, but cannot load such a line. So nothing follows `~*` here.
        let all = |key: &KeyPattern| key.allows == READ | WRITE && &*key.pattern == b"*";
        let start = line.len();
        match self.keys.iter().any(all) {
            true => line.extend_from_slice(b"~*"),
            false => self.write_key_rules(line),
        }
        separate(line, start);
        if !self.all_channels {
            line.extend_from_slice(b"resetchannels ");
        }
        let start = line.len();
        self.write_channel_rules(line);
        separate(line, start);
        if let Some(rule) = self.database_rules() {
            line.extend_from_slice(if rule.is_empty() { b"resetdbs" } else { &rule });
            line.push(b' ');
        }
        self.write_command_rules(line);
    }

    /// Appends the rules for key patterns.
    pub fn write_key_rules(&self, line: &mut Vec<u8>) {
        if self.all_keys {
            return line.extend_from_slice(b"~*");
        }
        let start = line.len();
        for key in &self.keys {
            separate(line, start);
            key.write(line);
        }
    }

    /// Appends the rules for channel patterns.
    pub fn write_channel_rules(&self, line: &mut Vec<u8>) {
        if self.all_channels {
            return line.extend_from_slice(b"&*");
        }
        let start = line.len();
        for pattern in &self.channels {
            separate(line, start);
            line.push(b'&');
            line.extend_from_slice(pattern);
        }
    }

    /// Appends the rules for commands: first `+@all` or `-@all`, depending on whether commands of future versions are allowed,
    /// then what was changed since.
    pub fn write_command_rules(&self, line: &mut Vec<u8>) {
        let future = self.commands.has_future();
        line.extend_from_slice(if future { b"+@all" } else { b"-@all" });
        self.command_rules.write(line);
    }

    /// The rule for databases; `None` if all are allowed, as in Redis.
    pub fn database_rules(&self) -> Option<Vec<u8>> {
        (!self.databases.is_all()).then(|| self.databases.rule())
    }
}

/// Appends a blank, if there are rules from `start` on.
fn separate(line: &mut Vec<u8>, start: usize) {
    if line.len() > start {
        line.push(b' ');
    }
}
