//! `allkeys-adaptive` and `volatile-adaptive`, the values of `maxmemory-policy` that Redis lacks.
//!
//! Programs match [`MaxmemoryPolicy`] whole, so it can get no more cases. An adaptive policy is stored as the LRU policy
//! for the same keys, with a second field of [`Config`].

use super::{Config, MaxmemoryPolicy};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const DIRECTIVE: &str = "maxmemory-policy";

const WORDS: [(&str, MaxmemoryPolicy); 2] = [
    ("allkeys-adaptive", MaxmemoryPolicy::AllkeysLru),
    ("volatile-adaptive", MaxmemoryPolicy::VolatileLru),
];

impl Config {
    /// Whether `maxmemory-policy` is `allkeys-adaptive` or `volatile-adaptive`. The field `maxmemory_policy` then has the
    /// LRU policy for the same keys.
    #[inline]
    pub fn evicts_adaptively(&self) -> bool {
        use MaxmemoryPolicy::{AllkeysLru, VolatileLru};
        self.maxmemory_adaptive && matches!(self.maxmemory_policy, AllkeysLru | VolatileLru)
    }
}

/// The value of a directive, if it is an adaptive policy.
pub(super) fn value(config: &Config, name: &str) -> Option<Vec<u8>> {
    let mut words = WORDS.iter();
    let (word, _) = words.find(|(_, policy)| *policy == config.maxmemory_policy)?;
    (name == DIRECTIVE && config.maxmemory_adaptive).then(|| word.as_bytes().to_vec())
}

/// What the manual adds to the values of a directive.
pub(super) fn accepted(name: &str) -> String {
    let words = WORDS.iter().filter(|_| name == DIRECTIVE);
    words.map(|(word, _)| format!(", `{word}`")).collect()
}

/// Sets a directive if its value is an adaptive policy. Otherwise returns false, and the directive's own type has to parse it.
pub(super) fn set(config: &mut Config, name: &str, args: &[&[u8]]) -> bool {
    let (DIRECTIVE, [text]) = (name, args) else {
        return false;
    };
    let found = (WORDS.iter()).find(|(word, _)| text.eq_ignore_ascii_case(word.as_bytes()));
    if let Some((_, policy)) = found {
        (config.maxmemory_policy, config.maxmemory_adaptive) = (*policy, true);
    }
    found.is_some()
}

/// A directive's own type has accepted a value.
pub(super) fn unset(config: &mut Config, name: &str) {
    config.maxmemory_adaptive &= name != DIRECTIVE;
}

#[cfg(test)]
mod tests {
    use super::super::{Directive, rewrite::rewrite};
    use super::*;

    #[test]
    fn adaptive_policies_are_shown_rewritten_and_told_from_lru() {
        let directive = Directive::find(DIRECTIVE.as_bytes()).unwrap();
        let mut config = Config::default();
        for given in ["ALLKEYS-adaptive", "allkeys-lru", "volatile-adaptive"] {
            let (before, shown) = (config.clone(), given.to_lowercase());
            directive.replace(&mut config, given.as_bytes()).unwrap();
            assert!(!directive.is_same(&before, &config));
            assert_eq!(directive.value(&config), shown.as_bytes());
            assert_eq!(config.evicts_adaptively(), shown.ends_with("adaptive"));
            let file = String::from_utf8(rewrite(b"", &config, None, false)).unwrap();
            assert!(file.contains(&format!("{DIRECTIVE} {shown}\n")));
        }
        assert!(directive.replace(&mut config, b"adaptive").is_err());
        assert!(config.evicts_adaptively());
    }
}
