//! What the manual says of a directive. `engine/tests/reference/` makes `docs/reference/directives.md` from it.

use crate::table::PROTECTED;
use crate::values::setting::Rewritten;
use crate::{Config, Directive};
use alloc::string::String;
use alloc::vec::Vec;

/// A directive for readers.
#[derive(Clone, Debug)]
pub struct Described {
    /// The heading under which its row stands.
    pub topic: &'static str,
    /// The comment on its row, in Markdown.
    pub meaning: &'static str,
    /// The values that it takes, in Markdown; empty if `meaning` says it.
    pub accepted: String,
    /// The directive's default as a configuration file has it, one line each.
    pub default: Vec<String>,
    /// Whether `enable-protected-configs` guards it.
    pub is_protected: bool,
}

impl Directive {
    /// What the manual says of it.
    pub fn described(&self) -> Described {
        let config = Config::default();
        let value = self.value(&config);
        let default = match self.rewritten(&config, &value) {
            Rewritten::Absent => Vec::from([String::from_utf8_lossy(&value).into_owned()]),
            Rewritten::Lines(lines) => (lines.iter())
                .map(|line| String::from_utf8_lossy(&line.value).into_owned())
                .collect(),
        };
        Described {
            topic: self.topic,
            meaning: self.description.trim(),
            accepted: (self.of)(&config).accepted(&self.rule),
            default,
            is_protected: self.has(PROTECTED),
        }
    }
}
