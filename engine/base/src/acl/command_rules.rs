//! The command rules of a selector as text. They are kept in the order in which they take effect, as ACL LIST shows
//! them.

use alloc::boxed::Box;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Rule {
    allows: bool,
    /// `@category`, `command`, `container|subcommand` or `command|first-argument`, in lower case.
    name: Box<[u8]>,
}

impl Rule {
    /// Whether a later rule with this name leaves nothing of this one: it names the same, or the whole command.
    fn is_replaced_by(&self, name: &[u8]) -> bool {
        self.name
            .strip_prefix(name)
            .is_some_and(|rest| matches!(rest, [] | [b'|', ..]))
    }
}

/// The rules after the last `+@all` or `-@all`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CommandRules(Vec<Rule>);

impl CommandRules {
    /// Adds a rule in place of those that it replaces.
    pub(crate) fn add(&mut self, name: &[u8], allows: bool) {
        let name = name.to_ascii_lowercase();
        self.0.retain(|rule| !rule.is_replaced_by(&name));
        self.0.push(Rule {
            allows,
            name: name.into(),
        });
    }

    /// Removes all rules.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Appends the rules, each after a blank.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        for rule in &self.0 {
            out.extend_from_slice(if rule.allows { b" +" } else { b" -" });
            out.extend_from_slice(&rule.name);
        }
    }
}
