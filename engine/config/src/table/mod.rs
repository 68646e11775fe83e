//! The table of directives. Each row, in the file of its subject, defines one:
//!
//! ```text
//! ["Topic"]
//! /// What it means for an operator, with its unit.
//! field: type = default, "name" / "alias" => rule, [traits];
//! ```
//!
//! A row without `: type = default` is for a field of [`DataConfig`], which has those two.
//!
//! Topics and descriptions become `docs/reference/directives.md`. A directive without effect has its reason in
//! `without_effect.rs` instead of a description.
//!
//! Defaults are those compiled into Redis 8.8. Directives that it lacks, of later versions, of Valkey and our own, are
//! marked `UNLISTED`: CONFIG SET and GET accept their names, but patterns that match other names do not list them.

use crate::sentinel_lines::SentinelLine;
use crate::values::checks;
use crate::values::choices::{
    AclPubsubDefault, AppendFsync, ClusterConfigSaveBehavior, ClusterPreferredEndpointType,
    ClusterRebalance, ClusterReplicaNoFailover, ForklessPolicy, LibmrProtocol, LogFormat, LogLevel,
    LogTimestampFormat, MemcachedProtocol, OomScoreAdj, PropagationErrorBehavior, ProtectedAction,
    ReplDisklessLoad, SanitizeDumpPayload, SearchOomPolicy, SearchTimeoutPolicy, Supervised,
    SyslogFacility, TlsAuthClients, TlsAuthClientsUser, VersionCheck,
};
use crate::values::data_types::{chunk_size, scorer};
use crate::values::endpoint::GroupAddresses;
use crate::values::networks::Networks;
use crate::values::period::Period;
use crate::values::seeds::Seeds;
use crate::values::setting::{Rule, Setting, Unit};
use crate::values::shutdown::ShutdownFlags;
use crate::values::slot_stats::SlotStatsEnabled;
use crate::values::special::{BindList, Dir, OomScores, Percentiles, ReplicaOf, SavePoints};
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};
use reprise_base::config::DataConfig;

/// CONFIG SET refuses it.
pub(crate) const IMMUTABLE: u16 = 1;
/// CONFIG SET accepts it only if `enable-protected-configs` allows it for the client.
pub(crate) const PROTECTED: u16 = 1 << 1;
/// The directive's value must not appear in logs.
pub(crate) const SENSITIVE: u16 = 1 << 2;
/// CONFIG SET refuses it while a dataset is loaded.
pub(crate) const DENY_LOADING: u16 = 1 << 3;
/// Accepts several words.
pub(crate) const MULTI: u16 = 1 << 4;
/// CONFIG GET shows it only for its exact name.
pub(crate) const HIDDEN: u16 = 1 << 5;
/// Setting the same value applies it again (a file or the network may have changed).
pub(crate) const VOLATILE: u16 = 1 << 6;
/// Unknown to Redis 8.8: CONFIG GET shows it for its exact name, and for a pattern that matches nothing else.
pub(crate) const UNLISTED: u16 = 1 << 7;

/// The directive's alias is unknown to Redis 8.8; otherwise like `UNLISTED`.
pub(crate) const UNLISTED_ALIAS: u16 = 1 << 9;
/// The runtime applies it and may fail.
pub(crate) const APPLIED_BY_RUNTIME: u16 = 1 << 8;

/// The definition of one directive.
pub struct Directive {
    /// The directive's name.
    pub name: &'static str,
    /// The directive's alias, or an empty string.
    pub alias: &'static str,
    pub(crate) topic: &'static str,
    pub(crate) description: &'static str,
    pub(crate) rule: Rule,
    pub(crate) traits: u16,
    pub(crate) of: fn(&Config) -> &dyn Setting,
    pub(crate) of_mut: fn(&mut Config) -> &mut dyn Setting,
}

impl core::fmt::Debug for Directive {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("Directive").field(&self.name).finish()
    }
}

/// Defines [`Config`] and [`DIRECTIVES`] from all rows.
macro_rules! directives {
    ($( [$topic:literal] $( $(#[doc = $doc:literal])* $field:ident $(: $ty:ty = $default:expr)?,
        $name:literal $(/ $alias:literal)? $(=> $rule:expr)? $(, [$($traits:ident)|+])? ;)* )*) => {
        /// The configuration: one field per directive, and further settings that are not directives.
        #[derive(Clone, Debug, PartialEq)]
        pub struct Config {
            /// The directives that commands on data read. `Deref` leads here, so `config.maxmemory` is one of these.
            pub data: DataConfig,
            $($($( #[doc = concat!("The directive `", $name, "`.")] pub $field: $ty, )?)*)*
            /// Absolute path of the configuration file; empty if there is none.
            pub config_file: String,
            /// Absolute path of the executable, for INFO.
            pub executable: String,
            /// Name, release and machine of the operating system, for INFO.
            pub os: String,
            /// The [declarations](reprise_base::acl::declaration) of `user` and `role` lines.
            pub users: Vec<Vec<Vec<u8>>>,
            /// The names of the users that options declare, whatever the files say of them.
            pub option_users: Vec<Vec<u8>>,
            /// `rename-command` lines: old and new name; an empty new name removes the command.
            pub renamed_commands: Vec<(Vec<u8>, Vec<u8>)>,
            /// `loadmodule` lines: the words after `loadmodule`.
            pub modules: Vec<Vec<Vec<u8>>>,
            /// `maxmemory` in percent of `available_memory`, if it was given so.
            pub maxmemory_percent: Option<u8>,
            /// The container's limit or the machine's memory in bytes; 0 if unknown. See [`Config::set_available_memory`].
            pub available_memory: u64,
            /// Whether a line or CONFIG SET has chosen `appendfsync everysec`, which is also the default outside of groups.
            pub is_everysec_chosen: bool,
            /// What included files set.
            pub included: Option<Box<Included>>,
            /// Whether the server is a sentinel. To be set before the first line is read.
            pub sentinel_mode: bool,
            /// The `sentinel` lines.
            pub sentinel: Vec<SentinelLine>,
        }

        impl Default for Config {
            fn default() -> Config {
                Config {
                    data: DataConfig::default(),
                    $($($( $field: $default, )?)*)*
                    config_file: String::new(),
                    executable: String::new(),
                    os: String::new(),
                    users: Vec::new(),
                    option_users: Vec::new(),
                    renamed_commands: Vec::new(),
                    modules: Vec::new(),
                    maxmemory_percent: None,
                    available_memory: 0,
                    is_everysec_chosen: false,
                    included: None,
                    sentinel_mode: false,
                    sentinel: Vec::new(),
                }
            }
        }

        pub(crate) static DIRECTIVES: &[Directive] = &[
            $($( Directive {
                name: $name,
                alias: directives!(@or "" $($alias)?),
                topic: $topic,
                description: concat!($($doc),*),
                rule: directives!(@or Rule::NONE $($rule)?),
                traits: 0 $($(| $traits)+)?,
                of: |config| &config.$field,
                of_mut: |config| &mut config.$field,
            }, )*)*
        ];
    };
    (@or $default:expr, ) => { $default };
    (@or $default:literal $given:literal) => { $given };
    (@or $default:literal) => { $default };
    (@or Rule::NONE $given:expr) => { $given };
    (@or Rule::NONE) => { Rule::NONE };
}

/// What included files set.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Included {
    /// The configuration that the included files alone would give.
    pub config: Config,
    /// Names of the directives that they set.
    pub names: Vec<&'static str>,
}

impl Deref for Config {
    type Target = DataConfig;

    #[inline(always)]
    fn deref(&self) -> &DataConfig {
        &self.data
    }
}

impl DerefMut for Config {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut DataConfig {
        &mut self.data
    }
}

const INT_MAX: i128 = i32::MAX as i128;
const LONG_MAX: i128 = i64::MAX as i128;
const ULONG_MAX: i128 = u64::MAX as i128;
const COUNT: Rule = Rule::range(0, INT_MAX);
const PORT: Rule = Rule::range(0, 65535);
const ANY_INT: Rule = Rule::range(i32::MIN as i128, INT_MAX);
const LONG: Rule = Rule::range(0, LONG_MAX);
const POSITIVE: Rule = Rule::range(1, LONG_MAX);
const RESULTS: Rule = Rule::range(0, 1 << 31);
const MEMORY: Rule = Rule::memory(0, LONG_MAX);
const MAY_BE_EMPTY: Rule = Rule::may_be_empty();
const MEGABYTE: i128 = 1 << 20;

fn text(text: &str) -> String {
    text.to_string()
}

/// Holds the rows of one file, as a macro `rows` that hands them to `gather`.
macro_rules! subject {
    ($($row:tt)*) => {
        macro_rules! rows {
            ($files:tt $earlier:tt) => { gather! { $files $earlier [$($row)*] } };
        }
        pub(super) use rows;
    };
}

/// Collects the rows of the listed files, in that order, and hands them to `directives`.
macro_rules! gather {
    ([$file:ident $($files:ident)*] [$($earlier:tt)*] [$($last:tt)*]) => {
        $file::rows! { [$($files)*] [$($earlier)* $($last)*] }
    };
    ([] [$($earlier:tt)*] [$($last:tt)*]) => {
        directives! { $($earlier)* $($last)* }
    };
}

mod clients;
mod cluster;
mod commands;
mod general;
mod memory;
mod network;
mod persistence;
mod replication;
mod services;
mod types;

gather! { [general network services clients memory types persistence replication cluster commands] [] [] }
