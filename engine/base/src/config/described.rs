//! What the manual says of a directive. `engine/tests/reference/` makes `docs/reference/directives.md` from it.

use super::setting::{Rewritten, Rule, Unit, format_memory};
use super::table::PROTECTED;
use super::{Config, Directive};
use alloc::format;
use alloc::string::{String, ToString};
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
    /// Its default as a configuration file has it, one line each.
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

/// A choice of words.
pub(super) fn words(words: impl IntoIterator<Item = &'static str>) -> String {
    let quoted: Vec<String> = words.into_iter().map(|word| format!("`{word}`")).collect();
    quoted.join(", ")
}

/// The numbers that a rule allows. A bound that is only the limit of an integer type is left out.
pub(super) fn numbers(rule: &Rule) -> String {
    let range = |show: fn(i128) -> String| {
        let has_min = rule.min > i32::MIN.into();
        let has_max = rule.max < i32::MAX.into() || (rule.max as u128).is_power_of_two();
        match (has_min, has_max) {
            (_, true) => format!("{} to {}", show(rule.min), show(rule.max)),
            (true, false) => format!("{} or more", show(rule.min)),
            (false, false) => "an integer".to_string(),
        }
    };
    match rule.unit {
        Unit::Plain => range(|n| n.to_string()),
        Unit::PlainOrAuto => format!("{}, `auto`", range(|n| n.to_string())),
        Unit::Memory if rule.min <= 1 && rule.max >= i64::MAX.into() => "a size".to_string(),
        Unit::Memory => format!("a size, {}", range(format_memory)),
        Unit::MemoryOrPercent => format!("a size, or up to `{}%`", -rule.min),
        Unit::Octal => format!("octal, {}", range(|n| format!("{n:o}"))),
    }
}
