//! What a node runs, and with which configuration.

use crate::toy::ToyBug;
use reprise_engine::config::file::Loader;
use reprise_engine::config::{Config, DataConfig};

/// The configuration file, in worlds in which servers rewrite it.
pub(crate) const CONFIG_FILE: &str = "reprise.conf";

/// What runs on a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Program {
    /// Reprise, with these configuration directives.
    Engine(Vec<(&'static str, String)>),
    /// Reprise in Sentinel mode, with these directives.
    Sentinel(Vec<(&'static str, String)>),
    /// The toy server, possibly with a bug.
    Toy(Option<ToyBug>),
}

impl Program {
    /// The value that its configuration gives a directive.
    pub fn directive(&self, name: &str) -> Option<&str> {
        let (Program::Engine(directives) | Program::Sentinel(directives)) = self else {
            return None;
        };
        let found = directives.iter().rfind(|(known, _)| *known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Whether it is a server whose replies wait for replicas, without a time limit.
    pub fn is_synchronous(&self) -> bool {
        self.directive("min-replicas-to-ack").is_some()
            && self.directive("min-replicas-ack-timeout").is_none()
    }

    /// Whether it is a node of a cluster that takes over only when it is told to.
    pub(crate) fn is_passive(&self) -> bool {
        self.directive("cluster-replica-no-failover").is_some()
    }

    /// The configuration of a new process: that of the file which an earlier one has rewritten, or else the directives.
    pub(super) fn config(&self, file: Option<&[u8]>, chance: u8) -> Config {
        let defaults = Config {
            sentinel_mode: matches!(self, Program::Sentinel(_)),
            data: DataConfig {
                // The values of a world are small: in some processes, commands on them go on in steps all the same.
                long_command_step: [8192, 8192, 1, 12][usize::from(chance % 4)],
                ..DataConfig::default()
            },
            ..Config::default()
        };
        match (file, self) {
            (Some(text), _) => config_of_file(defaults, text),
            (None, Program::Engine(directives) | Program::Sentinel(directives)) => {
                load(Loader::new(defaults), config_text(directives).as_bytes())
            }
            (None, Program::Toy(_)) => defaults,
        }
    }
}

/// The directives as the text of a configuration file.
pub(crate) fn config_text(directives: &[(&'static str, String)]) -> String {
    let lines = directives.iter();
    lines
        .map(|(name, value)| format!("{name} {value}\n"))
        .collect()
}

/// The configuration in a file that the server may rewrite.
fn config_of_file(defaults: Config, text: &[u8]) -> Config {
    let catalogue = match defaults.sentinel_mode {
        true => reprise_engine::commands::sentinel_catalogue(),
        false => reprise_engine::commands::catalogue(),
    };
    let defaults = Config {
        config_file: CONFIG_FILE.into(),
        ..defaults
    };
    // (A rewritten file has `user` lines, which name commands.)
    load(Loader::new(defaults).with_commands(catalogue), text)
}

fn load(mut loader: Loader, text: &[u8]) -> Config {
    for (number, line) in text.split(|&byte| byte == b'\n').enumerate() {
        if let Err(error) = loader.line(number + 1, line) {
            panic!("the plan's configuration is refused: {error:?}");
        }
    }
    loader
        .finish()
        .unwrap_or_else(|error| panic!("the plan's configuration is refused: {error:?}"))
}
