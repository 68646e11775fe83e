//! Aux fields and statistics of a loaded snapshot, and the log messages about them, for files and replication alike.

use super::Event;
use crate::face::{LogLevel, Now};
use alloc::format;
use alloc::string::String;

/// As in Redis, only this many empty keys are logged.
const EMPTY_KEYS_LOGGED: u64 = 10;

/// The replication position stored in a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedReplication {
    /// `repl-id`.
    pub id: Option<String>,
    /// `repl-offset`.
    pub offset: Option<u64>,
    /// `repl-stream-db`.
    pub selected_db: Option<i64>,
}

/// What the aux fields read so far contain.
#[derive(Debug, Default)]
pub struct Facts {
    /// The replication position.
    pub replication: LoadedReplication,
    /// The server's memory use when the snapshot was made, in bytes.
    pub used_memory: u64,
    empty_keys: u64,
}

impl Facts {
    /// Processes an event about the snapshot itself. Returns false for data, for our own aux fields, and for the end.
    pub fn learn(
        &mut self,
        now: Now,
        event: &Event,
        mut log: impl FnMut(LogLevel, String),
    ) -> bool {
        match event {
            Event::Aux { name, .. }
                if [
                    super::GROUP_AUX,
                    super::LEDGER_AUX,
                    super::INDEX_AUX,
                    super::ITEM_AUX,
                    super::MODULE_AUX,
                    super::SETTINGS_AUX,
                    super::UNAPPLIED_AUX,
                ]
                .map(str::as_bytes)
                .contains(&&name[..]) =>
            {
                return false;
            }
            Event::Aux { name, value } => {
                let (name, value) = (
                    &String::from_utf8_lossy(name),
                    &String::from_utf8_lossy(value),
                );
                self.log_aux_field(now, name, value, &mut log);
            }
            Event::EmptyKey { key } => {
                self.empty_keys += 1;
                if self.empty_keys <= EMPTY_KEYS_LOGGED {
                    let key = crate::resp::user_data(key);
                    log(
                        LogLevel::Warning,
                        format!("rdbLoadObject skipping empty key: {key}"),
                    );
                }
            }
            Event::ModuleAux { module } => {
                let module = String::from_utf8_lossy(module);
                let text = format!(
                    "The RDB file contains AUX module data of the module '{module}', which is skipped"
                );
                log(LogLevel::Warning, text);
            }
            _ => return false,
        }
        true
    }

    fn log_aux_field(
        &mut self,
        now: Now,
        name: &str,
        value: &str,
        log: &mut impl FnMut(LogLevel, String),
    ) {
        let mut notice = |text| log(LogLevel::Notice, text);
        match name {
            _ if name.starts_with('%') => notice(format!("RDB '{name}': {value}")),
            "redis-ver" | "valkey-ver" => {
                notice(format!("Loading RDB produced by version {value}"));
            }
            "ctime" => {
                let age = (now.unix_us / 1_000_000).saturating_sub(value.parse().unwrap_or(0));
                notice(format!("RDB age {age} seconds"));
            }
            "used-mem" => {
                self.used_memory = value.parse().unwrap_or(0);
                let megabytes = self.used_memory as f64 / (1024.0 * 1024.0);
                notice(format!("RDB memory usage when created {megabytes:.2} Mb"));
            }
            "slot-import" => log(
                LogLevel::Warning,
                format!(
                    "The snapshot was made while slots were being imported from another node:{value}. Of their keys it may \
                     have only some"
                ),
            ),
            "repl-stream-db" => self.replication.selected_db = value.parse().ok(),
            "repl-id" => self.replication.id = (value.len() == 40).then(|| value.into()),
            "repl-offset" => self.replication.offset = value.parse().ok(),
            "aof-preamble" if value != "0" => notice("RDB has an AOF tail".into()),
            "aof-base" if value != "0" => notice("RDB is base AOF".into()),
            "aof-preamble" | "aof-base" | "lua" | "redis-bits" => {}
            _ => log(
                LogLevel::Debug,
                format!("Unrecognized RDB AUX field: '{name}'"),
            ),
        }
    }

    /// Logs the end of loading: `keys` counts all keys, `expired` those that were skipped. `unchecked`: the expected
    /// checksum is missing.
    pub fn end(
        &self,
        keys: u64,
        expired: u64,
        unchecked: bool,
        mut log: impl FnMut(LogLevel, String),
    ) {
        if unchecked {
            log(
                LogLevel::Warning,
                "RDB file was saved with checksum disabled: no check performed.".into(),
            );
        }
        let loaded = keys - expired;
        let counts = format!("Done loading RDB, keys loaded: {loaded}, keys expired: {expired}");
        match self.empty_keys {
            0 => log(LogLevel::Notice, format!("{counts}.")),
            skipped => log(
                LogLevel::Warning,
                format!("{counts}, empty keys skipped: {skipped}."),
            ),
        }
    }
}
