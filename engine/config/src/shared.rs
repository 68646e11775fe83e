//! The directives that govern data. In a group, a command sets them for all members.

use crate::{Config, Directive};
use alloc::vec::Vec;

/// All directives of these topics are shared.
const TOPICS: [&str; 6] = [
    "Bloom and cuckoo filters",
    "Encodings",
    "JSON",
    "Logs of commands, latency and notifications",
    "Search",
    "Time series",
];

/// The directives of other topics are shared if their names begin like this.
const PREFIXES: [&str; 13] = [
    "acl-pubsub-default",
    "acllog-max-len",
    "active-expire-effort",
    "busy-reply-threshold",
    "client-output-buffer-limit",
    "client-query-buffer-limit",
    "lazyfree-",
    "lfu-",
    "maxmemory",
    "proto-max-bulk-len",
    "requirepass",
    "tracking-table-max-keys",
    "value-compression",
];

impl Directive {
    /// Whether it is the group's, and not about one process. Of `requirepass`, members share only the effect on the user `default`.
    pub fn is_shared(&self) -> bool {
        let is_listed = TOPICS.contains(&self.topic)
            || PREFIXES.iter().any(|prefix| self.name.starts_with(prefix));
        is_listed && !self.is_immutable()
    }

    /// The value that one member tells the others: as `CONFIG SET` takes it.
    pub fn shared_value(&self, config: &Config) -> Vec<u8> {
        self.value(config)
    }

    /// Takes the value that another member has set. False if it is not valid here.
    #[must_use]
    pub fn adopt(&self, config: &mut Config, value: &[u8]) -> bool {
        self.replace(config, value).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lists_name_directives_that_no_runtime_can_refuse() {
        let all = Directive::all();
        for topic in TOPICS {
            assert!(all.iter().any(|it| it.topic == topic), "{topic}");
        }
        for prefix in PREFIXES {
            assert!(all.iter().any(|it| it.name.starts_with(prefix)), "{prefix}");
        }
        let mut config = Config::default();
        for directive in all.iter().filter(|it| it.is_shared()) {
            let value = directive.shared_value(&config);
            assert!(directive.adopt(&mut config, &value), "{directive:?}");
            assert!(!directive.is_outside(), "{directive:?}");
            assert_eq!(directive.is_sensitive(), directive.name == "requirepass");
        }
        assert_eq!(config, Config::default());
    }
}
