//! Configuration directives: one table with name, type, default, bounds, and whether CONFIG SET may change them.
//!
//! [`Config`] is a plain struct with one typed field per directive. Access by name: [`Config::get`] (CONFIG GET),
//! [`Config::set_many`] (CONFIG SET), [`file::Loader`] (configuration file and command line) and [`rewrite::rewrite`]
//! (CONFIG REWRITE). Names, values and error messages are those of Redis 8.8.
//!
//! The runtime and the tools reach this crate through `reprise-engine`.
#![no_std]

extern crate alloc;

mod by_name;
mod comments;
mod described;
pub mod file;
mod group;
mod included;
mod memory_share;
mod module_errors;
mod modules;
mod portable;
pub mod rewrite;
pub mod sentinel_lines;
mod shared;
mod suggestion;
mod table;
#[cfg(test)]
mod tests;
mod values;
mod without_effect;

pub use described::Described;
pub use modules::BuiltInModule;
pub use reprise_base::config::*;
pub use sentinel_lines::SentinelLine;
pub use table::{Config, Directive, Included};
pub use values::choices::*;
pub use values::endpoint::{Endpoint, GroupAddresses, MAX_GROUP_MEMBERS};
pub use values::networks::Networks;
pub use values::period::Period;
pub use values::seeds::Seeds;
pub use values::setting::{Kind, parse_memory};
pub use values::shutdown::ShutdownFlags;
pub use values::slot_stats::SlotStatsEnabled;
pub use values::special::*;
pub use without_effect::WITHOUT_EFFECT;

use alloc::borrow::Cow;
use alloc::vec::Vec;
use reprise_base::resp::error_text;
use reprise_value::glob::glob_match;
use table::{
    APPLIED_BY_RUNTIME, DENY_LOADING, DIRECTIVES, HIDDEN, IMMUTABLE, MULTI, PROTECTED, SENSITIVE,
    UNLISTED, UNLISTED_ALIAS, VOLATILE,
};
use values::setting::{Origin, Reason, Rewritten};

/// A longer timeout or period counts as this one, of 35 years: so its multiples, and their sums with times, do not overflow.
pub const LONGEST_MS: u64 = 1 << 40;

/// The circumstances of a CONFIG SET.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// The client may set protected directives (see [`Config::protected_configs_allowed`]).
    pub protected: bool,
    /// A dataset is being loaded.
    pub loading: bool,
}

/// Why CONFIG SET failed. Names are spelled as in the command or in the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigError {
    /// The directive cannot be changed during loading.
    Loading,
    /// A value was refused; nothing was changed.
    Refused {
        /// The directive.
        name: Vec<u8>,
        /// The reason.
        reason: Cow<'static, str>,
    },
    /// There is no such directive.
    Unknown(Vec<u8>),
}

impl ConfigError {
    /// The error reply, including its code.
    pub fn reply(&self) -> Vec<u8> {
        match self {
            ConfigError::Loading => b"LOADING Redis is loading the dataset in memory".to_vec(),
            ConfigError::Refused { name, reason } => error_text(&[
                b"ERR CONFIG SET failed (possibly related to argument '",
                name,
                b"') - ",
                reason.as_bytes(),
            ]),
            ConfigError::Unknown(name) => error_text(&[
                b"ERR Unknown option or number of arguments for CONFIG SET - '",
                name,
                b"'",
            ]),
        }
    }
}

impl Directive {
    /// All directives.
    pub fn all() -> &'static [Directive] {
        DIRECTIVES
    }

    /// Finds a directive by name or alias, in any case.
    pub fn find(name: &[u8]) -> Option<&'static Directive> {
        by_name::find(name)
    }

    /// The spelling that matches `typed`: name or alias.
    fn spelled(&self, typed: &[u8]) -> &'static str {
        if self.alias.as_bytes().eq_ignore_ascii_case(typed) {
            self.alias
        } else {
            self.name
        }
    }

    /// Whether the directive's value is a secret that must not appear in logs or MONITOR.
    pub fn is_sensitive(&self) -> bool {
        self.traits & SENSITIVE != 0
    }

    /// Whether the runtime applies it and may fail (for example, a port in use).
    pub fn is_outside(&self) -> bool {
        self.traits & APPLIED_BY_RUNTIME != 0
    }

    /// Whether CONFIG SET always refuses it.
    pub fn is_immutable(&self) -> bool {
        self.traits & IMMUTABLE != 0
    }

    /// Whether CONFIG SET refuses it during loading.
    pub fn is_fixed_while_loading(&self) -> bool {
        self.traits & DENY_LOADING != 0
    }

    /// Whether both configurations have the same value for it.
    pub fn is_same(&self, one: &Config, other: &Config) -> bool {
        self.value(one) == self.value(other)
    }

    fn has(&self, traits: u16) -> bool {
        self.traits & traits != 0
    }

    /// The value as CONFIG SET takes it.
    fn value(&self, config: &Config) -> Vec<u8> {
        memory_share::value(config, self.name)
            .unwrap_or_else(|| (self.of)(config).value(&self.rule))
    }

    /// The value as CONFIG GET shows it.
    fn shown(&self, config: &Config) -> Vec<u8> {
        match self.name {
            memory_share::NAME => (self.of)(config).value(&self.rule),
            _ => self.value(config),
        }
    }

    /// The value as CONFIG REWRITE writes it; `default` is the default as CONFIG GET shows it.
    fn rewritten(&self, config: &Config, default: &[u8]) -> Rewritten {
        match memory_share::value(config, self.name) {
            Some(value) => Rewritten::one(value.clone(), value != default),
            None => (self.of)(config).rewritten(&self.rule, default),
        }
    }

    /// Sets a value given as in CONFIG SET.
    fn replace(&self, config: &mut Config, value: &[u8]) -> Result<(), Reason> {
        let words: Vec<&[u8]> = match (self.has(MULTI), value.is_empty()) {
            (true, true) => Vec::new(),
            (true, false) => value.split(|&b| b == b' ').collect(),
            (false, _) => Vec::from([value]),
        };
        self.set(config, &words, Origin::Replace)
    }

    fn set(&self, config: &mut Config, args: &[&[u8]], origin: Origin) -> Result<(), Reason> {
        if memory_share::set(config, self.name, args)? {
            return Ok(());
        }
        let outcome = (self.of_mut)(config).set(args, &self.rule, origin);
        outcome.map_err(|reason| self.reworded(config, args, reason))
    }
}

impl Config {
    /// CONFIG GET: names and values that match any of `patterns`, each name once. A pattern without `*`, `?` and `[` is
    /// an exact name and returned as written; hidden directives match only this way. Directives unknown to Redis 8.8
    /// are listed only by patterns that match none of its own, so clients get the result that they expect.
    pub fn get(&self, patterns: &[&[u8]]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut found: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
        for pattern in patterns {
            if !pattern.iter().any(|b| b"*?[".contains(b)) {
                if let Some(directive) = Directive::find(pattern)
                    && !found
                        .iter()
                        .any(|(name, _)| name.eq_ignore_ascii_case(pattern))
                {
                    found.push((pattern.to_vec(), directive.shown(self)));
                }
                continue;
            }
            let matching = |later: bool| {
                let names = DIRECTIVES.iter().filter(|d| !d.has(HIDDEN)).flat_map(|d| {
                    let later_name = (d.name, d.has(UNLISTED));
                    let later_alias = (d.alias, d.has(UNLISTED | UNLISTED_ALIAS));
                    [later_name, later_alias].map(|(name, later)| (d, name.as_bytes(), later))
                });
                names.filter(move |&(_, name, is_later)| {
                    is_later == later && !name.is_empty() && glob_match(pattern, name, true)
                })
            };
            let (later, earlier) = (matching(false).next().is_none(), found.len());
            for (directive, name, _) in matching(later) {
                if !(found[..earlier].iter()).any(|(n, _)| n.eq_ignore_ascii_case(name)) {
                    found.push((name.to_vec(), directive.shown(self)));
                }
            }
        }
        found
    }

    /// Sets all pairs of name and value, or none. Returns the names (not aliases) of the changed directives.
    pub fn set_many(
        &mut self,
        pairs: &[(&[u8], &[u8])],
        access: Access,
    ) -> Result<Vec<&'static str>, ConfigError> {
        let directives = settable(pairs, access)?;
        let mut wanted = self.clone();
        for (directive, (typed, value)) in directives.iter().zip(pairs) {
            directive
                .replace(&mut wanted, value)
                .map_err(|reason| ConfigError::Refused {
                    name: directive.spelled(typed).into(),
                    reason,
                })?;
        }
        for directive in &directives {
            if let Some(reason) = directive.conflict_when_set(&wanted) {
                let name = directive.name.into();
                return Err(ConfigError::Refused { name, reason });
            }
        }
        wanted.clamp();
        wanted.raise_to_minimum(&directives);
        if let Some((name, reason)) = wanted.refusal_by_group(self) {
            let (name, reason) = (name.into(), reason.into());
            return Err(ConfigError::Refused { name, reason });
        }
        let mut changed: Vec<&'static str> = Vec::new();
        let names = Vec::from_iter(directives.iter().map(|directive| directive.name));
        if wanted.apply_joining_defaults(self, &names) {
            changed.push("appendfsync");
        }
        for directive in directives {
            let differs =
                directive.has(VOLATILE) || directive.value(self) != directive.value(&wanted);
            if differs && !changed.contains(&directive.name) {
                changed.push(directive.name);
            }
        }
        *self = wanted;
        Ok(changed)
    }

    /// Restores the values that the named directives had in `before`.
    pub fn restore(&mut self, before: &Config, names: &[&'static str]) {
        for directive in names
            .iter()
            .filter_map(|name| Directive::find(name.as_bytes()))
        {
            // The empty value of this directive, for no primary, cannot be set.
            if directive.name == "replicaof" {
                self.replicaof = before.replicaof.clone();
                continue;
            }
            let restored = directive.replace(self, &directive.value(before));
            debug_assert!(restored.is_ok(), "a value that was there is allowed");
        }
    }

    /// Whether what each command uses is counted for its slot.
    #[inline]
    pub fn measures_slots(&self) -> bool {
        self.cluster_slot_stats_enabled.measures()
            || self.cluster_rebalance == ClusterRebalance::Load
    }

    /// The bytes that a limit of a size or a share of `maxmemory` stands for; `None` if it limits nothing.
    pub fn bytes_of_limit(&self, limit: i64) -> Option<u64> {
        match limit {
            1.. => Some(limit.unsigned_abs()),
            _ if limit == 0 || self.maxmemory == 0 => None,
            percents => Some(
                (u128::from(self.maxmemory) * u128::from(percents.unsigned_abs()) / 100) as u64,
            ),
        }
    }

    /// Whether a client may set protected directives; `local`: it connects from this host.
    pub fn protected_configs_allowed(&self, local: bool) -> bool {
        self.enable_protected_configs.allows(local)
    }

    /// Raises values that CONFIG SET accepts, but which would make no sense, as Redis does.
    fn raise_to_minimum(&mut self, changed: &[&'static Directive]) {
        let is_set = |name| changed.iter().any(|directive| directive.name == name);
        if is_set("repl-backlog-size") {
            self.repl_backlog_size = self.repl_backlog_size.max(16 << 10);
        }
        if is_set("watchdog-period") && self.watchdog_period > 0 {
            self.watchdog_period = self.watchdog_period.max(200);
        }
    }

    /// As in Redis, `hz` accepts any value but is limited to 1–500.
    fn clamp(&mut self) {
        self.hz = self.hz.clamp(1, 500);
    }
}

impl ProtectedAction {
    /// Whether a client may use the protected feature; `local`: it connects from this host.
    pub fn allows(self, local: bool) -> bool {
        match self {
            ProtectedAction::No => false,
            ProtectedAction::Yes => true,
            ProtectedAction::Local => local,
        }
    }
}

/// The directives named by `pairs`, if all of them may be set.
fn settable(
    pairs: &[(&[u8], &[u8])],
    access: Access,
) -> Result<Vec<&'static Directive>, ConfigError> {
    let mut directives: Vec<&'static Directive> = Vec::new();
    for (name, _) in pairs {
        let refused = |reason: &'static str| ConfigError::Refused {
            name: name.to_vec(),
            reason: reason.into(),
        };
        let directive = Directive::find(name).ok_or_else(|| ConfigError::Unknown(name.to_vec()))?;
        if directive.has(IMMUTABLE) {
            return Err(refused("can't set immutable config"));
        }
        if directive.has(PROTECTED) && !access.protected {
            return Err(refused("can't set protected config"));
        }
        if directive.has(DENY_LOADING) && access.loading {
            return Err(ConfigError::Loading);
        }
        // As in Redis, a name and its alias do not count as duplicates; the later value wins.
        let spelled = directive.spelled(name);
        let same = |(d, (n, _)): (&&'static Directive, &(&[u8], &[u8]))| d.spelled(n) == spelled;
        if directives.iter().zip(pairs).any(same) {
            return Err(refused("duplicate parameter"));
        }
        directives.push(directive);
    }
    Ok(directives)
}
