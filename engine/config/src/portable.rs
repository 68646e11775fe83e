//! A configuration in a form that can be stored: directives by their names, with the values of CONFIG GET.

use crate::table::DIRECTIVES;
use crate::{Config, DataConfig, Directive, Included, SentinelLine};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

#[derive(Serialize, Deserialize)]
struct Portable {
    /// The directives that differ from their defaults, and `appendfsync` if its default was chosen.
    directives: Vec<(String, Vec<u8>)>,
    config_file: String,
    skip_checksums: bool,
    quicklist_packed_threshold: u64,
    executable: String,
    os: String,
    users: Vec<Vec<Vec<u8>>>,
    renamed_commands: Vec<(Vec<u8>, Vec<u8>)>,
    included: Option<(Box<Config>, Vec<String>)>,
    sentinel_mode: bool,
    sentinel: Vec<SentinelLine>,
}

impl Serialize for Config {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let defaults = Config::default();
        let is_chosen = |d: &Directive| d.name == "appendfsync" && self.is_everysec_chosen;
        let changed = (DIRECTIVES.iter()).filter(|d| !d.is_same(self, &defaults) || is_chosen(d));
        let included = self.included.as_ref().map(|included| {
            let names = included.names.iter().map(|name| String::from(*name));
            (Box::new(included.config.clone()), names.collect())
        });
        let portable = Portable {
            directives: changed.map(|d| (d.name.into(), d.value(self))).collect(),
            config_file: self.config_file.clone(),
            skip_checksums: self.skip_checksums,
            quicklist_packed_threshold: self.quicklist_packed_threshold,
            executable: self.executable.clone(),
            os: self.os.clone(),
            users: self.users.clone(),
            renamed_commands: self.renamed_commands.clone(),
            included,
            sentinel_mode: self.sentinel_mode,
            sentinel: self.sentinel.clone(),
        };
        portable.serialize(serializer)
    }
}

fn find<E: de::Error>(name: &str) -> Result<&'static Directive, E> {
    Directive::find(name.as_bytes()).ok_or_else(|| E::custom(format_args!("no directive {name}")))
}

impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Config, D::Error> {
        let portable = Portable::deserialize(deserializer)?;
        let mut config = Config {
            config_file: portable.config_file,
            executable: portable.executable,
            os: portable.os,
            users: portable.users,
            renamed_commands: portable.renamed_commands,
            sentinel_mode: portable.sentinel_mode,
            sentinel: portable.sentinel,
            data: DataConfig {
                skip_checksums: portable.skip_checksums,
                quicklist_packed_threshold: portable.quicklist_packed_threshold,
                ..DataConfig::default()
            },
            ..Config::default()
        };
        for (name, value) in &portable.directives {
            let replaced = find(name)?.replace(&mut config, value);
            replaced.map_err(de::Error::custom)?;
            config.is_everysec_chosen |= name == "appendfsync" && value == b"everysec";
        }
        if let Some((included, names)) = portable.included {
            let names = names.iter().map(|name| Ok(find(name)?.name));
            config.included = Some(Box::new(Included {
                config: *included,
                names: names.collect::<Result<_, D::Error>>()?,
            }));
        }
        Ok(config)
    }
}

impl Config {
    /// The defaults, except for what decides how data is held: the number of databases, limits and encodings. It has
    /// no secrets.
    #[must_use]
    pub fn for_data_only(&self) -> Config {
        const BEGINNINGS: [&str; 7] = [
            "hash-max-",
            "hll-",
            "list-",
            "proto-",
            "set-",
            "stream-",
            "zset-",
        ];
        let mut config = Config {
            data: DataConfig {
                databases: match self.cluster_enabled {
                    true => self.cluster_databases,
                    false => self.databases,
                },
                ..DataConfig::default()
            },
            ..Config::default()
        };
        let is_kept = |name: &&str| BEGINNINGS.iter().any(|first| name.starts_with(first));
        config.restore(self, &Config::names().filter(is_kept).collect::<Vec<_>>());
        config
    }
}
