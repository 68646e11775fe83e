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
        let keys = if self.keys.iter().any(all) {
            b"~*".to_vec()
        } else {
            self.key_rules()
        };
        if !keys.is_empty() {
            line.extend_from_slice(&keys);
            line.push(b' ');
        }
        if !self.all_channels {
            line.extend_from_slice(b"resetchannels ");
        }
        let channels = self.channel_rules();
        if !channels.is_empty() {
            line.extend_from_slice(&channels);
            line.push(b' ');
        }
        if let Some(rule) = self.database_rules() {
            line.extend_from_slice(if rule.is_empty() { b"resetdbs" } else { &rule });
            line.push(b' ');
        }
        line.extend_from_slice(&self.command_rules());
    }

    /// The rules for key patterns.
    pub fn key_rules(&self) -> Vec<u8> {
        if self.all_keys {
            return b"~*".to_vec();
        }
        let mut rules = Vec::new();
        for key in &self.keys {
            separate(&mut rules);
            key.write(&mut rules);
        }
        rules
    }

    /// The rules for channel patterns.
    pub fn channel_rules(&self) -> Vec<u8> {
        if self.all_channels {
            return b"&*".to_vec();
        }
        let mut rules = Vec::new();
        for pattern in &self.channels {
            separate(&mut rules);
            rules.push(b'&');
            rules.extend_from_slice(pattern);
        }
        rules
    }

    /// The rules for commands: first `+@all` or `-@all`, depending on whether commands of future versions are allowed,
    /// then what was changed since.
    pub fn command_rules(&self) -> Vec<u8> {
        let future = self.commands.has_future();
        let mut rules = Vec::from(if future { *b"+@all" } else { *b"-@all" });
        self.command_rules.write(&mut rules);
        rules
    }

    /// The rule for databases; `None` if all are allowed, as in Redis.
    pub fn database_rules(&self) -> Option<Vec<u8>> {
        (!self.databases.is_all()).then(|| self.databases.rule())
    }
}

fn separate(rules: &mut Vec<u8>) {
    if !rules.is_empty() {
        rules.push(b' ');
    }
}
