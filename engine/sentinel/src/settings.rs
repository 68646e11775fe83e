//! Settings that are not those of one group.

use alloc::string::String;
use alloc::vec::Vec;

/// What Sentinel must know of the ordinary directives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// `port`.
    pub port: u16,
    /// `tls-port`.
    pub tls_port: u16,
    /// `tls-replication`: connections to servers and sentinels use TLS.
    pub tls: bool,
    /// `requirepass`, with which sentinels also authenticate to each other unless `sentinel-pass` is set.
    pub password: Vec<u8>,
}

impl Settings {
    /// The port at which other sentinels reach us.
    pub(crate) fn own_port(&self) -> u16 {
        match self.tls && self.tls_port > 0 {
            true => self.tls_port,
            false => self.port,
        }
    }
}

/// The `sentinel` directives that concern all groups. An empty text means that a directive is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// `announce-ip`.
    pub announce_ip: String,
    /// `announce-port`; 0 if not set.
    pub announce_port: u16,
    /// `sentinel-user`.
    pub sentinel_user: Vec<u8>,
    /// `sentinel-pass`.
    pub sentinel_pass: Vec<u8>,
    /// `resolve-hostnames`.
    pub resolve_hostnames: bool,
    /// `announce-hostnames`.
    pub announce_hostnames: bool,
    /// `deny-scripts-reconfig`.
    pub deny_scripts_reconfig: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            announce_ip: String::new(),
            announce_port: 0,
            sentinel_user: Vec::new(),
            sentinel_pass: Vec::new(),
            resolve_hostnames: false,
            announce_hostnames: false,
            deny_scripts_reconfig: true,
        }
    }
}

/// How often things are done and how long they may take, in milliseconds. SENTINEL DEBUG changes them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Periods {
    /// Between two INFO of a healthy server.
    pub info: u64,
    /// Between two PING.
    pub ping: u64,
    /// Between two questions to another sentinel whether a primary is down.
    pub ask: u64,
    /// Between two hello messages.
    pub publish: u64,
    /// `down-after-milliseconds` of groups that do not set it.
    pub default_down_after: u64,
    /// `failover-timeout` of groups that do not set it.
    pub default_failover_timeout: u64,
    /// A pause between two ticks that is so long causes TILT.
    pub tilt_trigger: u64,
    /// How long TILT lasts.
    pub tilt: u64,
    /// How long a replica may take to begin to follow the new primary.
    pub reconfiguration: u64,
    /// A connection that does not work is kept at least this long.
    pub min_reconnect: u64,
    /// How long to wait for votes.
    pub election_timeout: u64,
    /// How long a program may run.
    pub program_runtime: u64,
    /// Time before a failed program is run again. Doubled with each attempt.
    pub program_retry: u64,
}

impl Default for Periods {
    fn default() -> Periods {
        Periods {
            info: 10_000,
            ping: 1000,
            ask: 1000,
            publish: 2000,
            default_down_after: 30_000,
            default_failover_timeout: 180_000,
            tilt_trigger: 2000,
            tilt: 30_000,
            reconfiguration: 10_000,
            min_reconnect: 15_000,
            election_timeout: 10_000,
            program_runtime: 60_000,
            program_retry: 30_000,
        }
    }
}

impl Periods {
    /// All periods with their names in SENTINEL DEBUG.
    pub(crate) fn all(&mut self) -> [(&'static str, &mut u64); 13] {
        [
            ("INFO-PERIOD", &mut self.info),
            ("PING-PERIOD", &mut self.ping),
            ("ASK-PERIOD", &mut self.ask),
            ("PUBLISH-PERIOD", &mut self.publish),
            ("DEFAULT-DOWN-AFTER", &mut self.default_down_after),
            (
                "DEFAULT-FAILOVER-TIMEOUT",
                &mut self.default_failover_timeout,
            ),
            ("TILT-TRIGGER", &mut self.tilt_trigger),
            ("TILT-PERIOD", &mut self.tilt),
            ("SLAVE-RECONF-TIMEOUT", &mut self.reconfiguration),
            ("MIN-LINK-RECONNECT-PERIOD", &mut self.min_reconnect),
            ("ELECTION-TIMEOUT", &mut self.election_timeout),
            ("SCRIPT-MAX-RUNTIME", &mut self.program_runtime),
            ("SCRIPT-RETRY-DELAY", &mut self.program_retry),
        ]
    }
}
