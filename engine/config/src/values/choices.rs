//! Directives whose value is one of a few words (enumerations).

use super::setting::{Kind, Origin, Reason, Rule, Setting, single};
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::config::{DuplicatePolicy, MaxmemoryPolicy, RdbCompatibility, SeriesEncoding};

/// Implements [`Setting`] for enumerations that [`reprise_base::choices`] has defined.
macro_rules! word_settings {
    ($($name:ident)*) => {$(
        impl Setting for $name {
            fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
                let text = single(args)?;
                let mut words = Self::WORDS.iter().chain(Self::LATER_WORDS);
                let found = words.find(|(word, _)| word.as_bytes().eq_ignore_ascii_case(text));
                *self = found.ok_or_else(|| must_be_one_of(Self::WORDS.iter().map(|(word, _)| *word)))?.1;
                Ok(())
            }

            fn value(&self, _: &Rule) -> Vec<u8> {
                self.word().as_bytes().to_vec()
            }

            fn kind(&self, _: &Rule) -> Kind {
                Kind::Choice(Self::WORDS.iter().chain(Self::LATER_WORDS).map(|(word, _)| *word).collect())
            }
        }
    )*};
}

word_settings!(DuplicatePolicy MaxmemoryPolicy RdbCompatibility SeriesEncoding);

/// Defines enumerations, and implements [`Setting`] for them.
macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident $words:tt)*) => {
        reprise_base::choices! { $($(#[$meta])* $name $words)* }
        word_settings!($($name)*);
    };
}

pub(crate) fn must_be_one_of(words: impl Iterator<Item = &'static str>) -> Reason {
    let mut text = String::from("argument(s) must be one of the following: ");
    for (i, word) in words.enumerate() {
        if i > 0 {
            text.push_str(", ");
        }
        text.push_str(word);
    }
    text.into()
}

choices! {
    /// What Redis's search does with a query above `maxmemory`.
    SearchOomPolicy { Return = "return", Fail = "fail", Ignore = "ignore", }

    /// What Redis's search does with a query that times out.
    SearchTimeoutPolicy { Return = "return", Fail = "fail", }

    /// Which channels a new user may use.
    AclPubsubDefault { AllChannels = "allchannels", ResetChannels = "resetchannels", }

    /// When the append-only file is synced to disk.
    AppendFsync {
        /// About once a second.
        EverySec = "everysec",
        /// Before the reply is sent.
        Always = "always",
        /// When the operating system decides.
        No = "no",
    }

    /// Which address nodes tell clients to connect to.
    ClusterPreferredEndpointType { Ip = "ip", Hostname = "hostname", UnknownEndpoint = "unknown-endpoint", }

    /// What the shards of a cluster are to have equal amounts of.
    ClusterRebalance { No = "no", Slots = "slots", Memory = "memory", Load = "load", }

    /// Whether a replica stays out of automatic failovers.
    ClusterReplicaNoFailover { Yes = "yes", No = "no", IfEmpty = "if-empty", }

    /// What a failed save of nodes.conf means.
    ClusterConfigSaveBehavior {
        /// Everything that depends on it waits until it succeeds.
        Sync = "sync",
        /// The node goes on as if it had succeeded.
        BestEffort = "best-effort",
    }

    /// Whether Valkey takes snapshots in a child process.
    ForklessPolicy { RequireFork = "require-fork", PreferForkless = "prefer-forkless", }

    /// How Redis's time series ask the other shards.
    LibmrProtocol { Gears = "GEARS", Internal = "INTERNAL", }

    /// The form of log lines.
    LogFormat { Legacy = "legacy", Logfmt = "logfmt", Json = "json", }

    /// How much is logged.
    LogLevel { Debug = "debug", Verbose = "verbose", Notice = "notice", Warning = "warning", Nothing = "nothing", }

    /// The form of times in log lines.
    LogTimestampFormat {
        /// `01 Jan 2025 10:20:30.123`.
        Legacy = "legacy",
        /// `2025-01-01T10:20:30.123+01:00`.
        Iso8601 = "iso8601",
        /// Since 1970.
        Milliseconds = "milliseconds",
    }

    /// Whether the OOM killer's score of the process is adjusted, and relative to what.
    OomScoreAdj { No = "no", Relative = "yes" | "relative", Absolute = "absolute", }

    /// What happens when a command from the primary or the append-only file fails.
    PropagationErrorBehavior { Ignore = "ignore", Panic = "panic", PanicOnReplicas = "panic-on-replicas", }

    /// Who may use a protected command or directive.
    ProtectedAction {
        No = "no",
        Yes = "yes",
        /// Only connections from this host.
        Local = "local",
    }

    /// Whether a replica loads a full synchronisation directly from the socket.
    ReplDisklessLoad {
        Disabled = "disabled",
        OnEmptyDb = "on-empty-db",
        SwapDb = "swapdb",
        FlushDb = "flushdb",
        ;
        FlushBeforeLoad = "flush-before-load",
    }

    /// Whether RESTORE payloads and snapshots are fully checked.
    SanitizeDumpPayload { No = "no", Yes = "yes", Clients = "clients", }

    /// Which init system is notified when the server is ready.
    Supervised { Upstart = "upstart", Systemd = "systemd", Auto = "auto", No = "no", }

    /// The facility of messages to syslog.
    SyslogFacility {
        User = "user",
        Local0 = "local0",
        Local1 = "local1",
        Local2 = "local2",
        Local3 = "local3",
        Local4 = "local4",
        Local5 = "local5",
        Local6 = "local6",
        Local7 = "local7",
    }

    /// Which protocols memcached's clients may speak.
    MemcachedProtocol { Auto = "auto", Ascii = "ascii", Binary = "binary", }

    /// Whether TLS clients must show a certificate.
    TlsAuthClients { No = "no", Yes = "yes", Optional = "optional", }

    /// Which name in a client's certificate is that of its user.
    TlsAuthClientsUser { CommonName = "CN", Uri = "URI", Off = "off", }

    /// Whether to try loading snapshots of unknown versions.
    VersionCheck { Strict = "strict", Relaxed = "relaxed", }
}

impl ReplDisklessLoad {
    /// Whether a replica deletes its data before it loads, by Redis's word for that or by Valkey's.
    pub fn flushes_first(self) -> bool {
        matches!(
            self,
            ReplDisklessLoad::FlushDb | ReplDisklessLoad::FlushBeforeLoad
        )
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Directive, rewrite::rewrite};
    use alloc::format;
    use alloc::string::String;

    const DIRECTIVE: &str = "maxmemory-policy";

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
