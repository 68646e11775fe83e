//! What the manual and `CONFIG INFO` say of a directive. `engine/tests/reference/` makes `docs/reference/directives.md`.

use crate::table::{DENY_LOADING, HIDDEN, IMMUTABLE, MULTI, PROTECTED, SENSITIVE, VOLATILE};
use crate::values::setting::{Kind, Rewritten};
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
    /// The values that it takes.
    pub fn kind(&self, config: &Config) -> Kind {
        (self.of)(config).kind(&self.rule)
    }

    /// Its traits, by Valkey's names.
    pub fn flags(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            (IMMUTABLE, "immutable"),
            (SENSITIVE, "sensitive"),
            (MULTI, "multi-arg"),
            (HIDDEN, "hidden"),
            (PROTECTED, "protected"),
            (DENY_LOADING, "deny-loading"),
            (VOLATILE, "volatile"),
        ];
        all.into_iter().filter(|it| self.has(it.0)).map(|it| it.1)
    }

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
