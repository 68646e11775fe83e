//! The `sentinel` lines of the configuration file, which contain both the operator's settings and our state.
//!
//! ```text
//! sentinel myid ID                                   our ID, made at the first start
//! sentinel current-epoch N                           the highest epoch that we know
//! sentinel monitor NAME HOST PORT QUORUM             a group and its primary
//! sentinel config-epoch NAME N                       the epoch of the failover that made it the primary
//! sentinel leader-epoch NAME N                       the epoch of our last vote
//! sentinel known-replica NAME HOST PORT
//! sentinel known-sentinel NAME HOST PORT ID
//! sentinel OPTION [NAME] VALUE                       the settings
//! ```
//!
//! The order does not matter. Values equal to the default are not written.

use super::group::{Group, GroupId};
use super::instance::InstanceId;
use super::settings::Settings;
use super::{Options, Sentinel, is_id};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::resp::word;
use reprise_base::{LogLevel, Now};
use reprise_config::file::FileError;
use reprise_config::rewrite::OptionLine;
use reprise_config::sentinel_lines::OWN_OPTIONS;
use reprise_config::{Config, SentinelLine};
use reprise_value::number::parse_i64;

/// A line for the file.
pub(crate) type Line = OptionLine;

const NO_GROUP: &str = "No such master with specified name.";
const NOT_POSITIVE: &str = "negative or zero time parameter.";

/// Checks the `sentinel` lines of a configuration.
pub fn check(config: &Config) -> Result<(), FileError> {
    let now = Now::default();
    Sentinel::new(Settings::default(), [0; 32], 0, now).start(now, &config.sentinel)
}

/// Whether a group's directive names a program, and what to say if there is none.
pub fn program_error(option: &[u8]) -> Option<&'static str> {
    match option.to_ascii_lowercase().as_slice() {
        b"notification-script" => Some("Notification script seems non existing or non executable."),
        b"client-reconfig-script" => {
            Some("Client reconfiguration script seems non existing or non executable.")
        }
        _ => None,
    }
}

/// A number as lenient as in Redis: 0 if it is none.
fn number(text: &str) -> i64 {
    parse_i64(text.as_bytes()).unwrap_or(0)
}

fn positive(text: &str) -> Result<u64, String> {
    let number = u64::try_from(number(text)).ok().filter(|n| *n > 0);
    number.ok_or_else(|| NOT_POSITIVE.into())
}

pub(super) fn yes_or_no(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "yes" => Some(true),
        "no" => Some(false),
        _ => None,
    }
}

/// The name that Redis writes for an option that has several.
pub(super) fn canonical(option: &str) -> &str {
    match option {
        "known-slave" => "known-replica",
        "primary-reboot-down-after-period" => "master-reboot-down-after-period",
        option => option,
    }
}

impl Sentinel {
    /// Starts with the `sentinel` lines of the configuration file.
    pub fn start(&mut self, now: Now, lines: &[SentinelLine]) -> Result<(), FileError> {
        self.begin(now);
        self.last_tick_ms = self.now_ms;
        let mut sorted: Vec<(u8, &SentinelLine, Vec<String>)> = Vec::new();
        for line in lines {
            let words = line.words.iter();
            let words = words.map(|word| String::from_utf8(word.clone()));
            let words: Result<Vec<String>, _> = words.collect();
            let words = words.map_err(|_| line.error("argument must be valid UTF-8"))?;
            let option = words.first().map(|word| word.to_ascii_lowercase());
            let option = option.unwrap_or_default();
            let rank = match option.as_str() {
                "monitor" => 1,
                // The sentinel's own options must be known before the first group is added.
                option if OWN_OPTIONS.contains(&option) => 0,
                _ => 2,
            };
            sorted.push((rank, line, words));
        }
        sorted.sort_by_key(|(rank, ..)| *rank);
        let mut has_id = false;
        for (_, line, words) in &sorted {
            let (option, values) = words.split_first().ok_or_else(|| line.error(UNKNOWN))?;
            let option = option.to_ascii_lowercase();
            let values: Vec<&str> = values.iter().map(String::as_str).collect();
            has_id |= option == "myid";
            self.apply(canonical(&option), &values)
                .map_err(|why| line.error(&why))?;
        }
        if has_id {
            self.loaded();
        } else {
            self.touch();
        }
        self.log(LogLevel::Notice, format!("Sentinel ID is {}", self.my_id));
        for group in self.group_ids() {
            self.tell_monitored(group);
        }
        self.settle();
        Ok(())
    }

    /// The event of a group that is watched from now on.
    pub(super) fn tell_monitored(&mut self, id: GroupId) {
        if let Some(group) = self.groups.get(&id) {
            let (primary, text) = (group.primary, format!(" quorum {}", group.quorum));
            self.event(LogLevel::Warning, "+monitor", Some(primary), &text);
        }
    }

    fn apply(&mut self, option: &str, values: &[&str]) -> Result<(), String> {
        if let [value] = values
            && self.apply_own(option, value)?
        {
            return Ok(());
        }
        match (option, values) {
            ("monitor", [name, host, port, quorum]) => {
                let quorum = u64::try_from(number(quorum)).ok().filter(|n| *n > 0);
                let quorum = quorum.ok_or("Quorum must be 1 or greater.")?;
                let address = self.address(host, number(port)).map_err(|e| e.message())?;
                let added = self.add_group(name, address, quorum);
                added.map(|_| ()).map_err(|e| e.0.replace("ERR ", ""))
            }
            (_, [name, rest @ ..]) if !rest.is_empty() => {
                let group = self.find_group(name.as_bytes()).ok_or(NO_GROUP)?;
                self.apply_to_group(group, option, rest)
            }
            _ => Err(UNKNOWN.into()),
        }
    }

    /// Applies an option that concerns all groups; false if there is none of this name.
    fn apply_own(&mut self, option: &str, value: &str) -> Result<bool, String> {
        let options = &mut self.options;
        let flag = |name: &str| {
            yes_or_no(value).ok_or_else(|| format!("Please specify yes or no for the {name}."))
        };
        match option {
            "announce-ip" => options.announce_ip = value.into(),
            "announce-port" => options.announce_port = u16::try_from(number(value)).unwrap_or(0),
            "deny-scripts-reconfig" => {
                options.deny_scripts_reconfig = flag("deny-scripts-reconfig options")?;
            }
            "sentinel-user" => options.sentinel_user = value.into(),
            "sentinel-pass" => options.sentinel_pass = value.into(),
            "resolve-hostnames" => {
                options.resolve_hostnames = flag("resolve-hostnames option")?;
            }
            "announce-hostnames" => {
                options.announce_hostnames = flag("announce-hostnames option")?;
            }
            "current-epoch" => {
                self.current_epoch = self.current_epoch.max(value.parse().unwrap_or(0));
            }
            "myid" if is_id(value) => self.my_id = value.into(),
            "myid" => return Err("Malformed Sentinel id in myid option.".into()),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn apply_to_group(&mut self, id: GroupId, option: &str, values: &[&str]) -> Result<(), String> {
        let known = |sentinel: &Sentinel, host: &str, port: &str| {
            let address = sentinel.address(host, number(port));
            address.map_err(|e| e.message().to_string())
        };
        match (option, values) {
            ("known-replica", [host, port]) => {
                let address = known(self, host, port)?;
                let added = self.add_replica(id, address);
                return added
                    .map(|_| ())
                    .ok_or_else(|| String::from("Duplicate hostname and port for replica."));
            }
            // An old form without ID, or our own ID in a copied file.
            ("known-sentinel", [_, _]) => return Ok(()),
            ("known-sentinel", [_, _, other]) if *other == self.my_id => return Ok(()),
            ("known-sentinel", [host, port, other]) => {
                let address = known(self, host, port)?;
                if self.find_sentinel(id, other).is_some() {
                    return Err("Duplicate runid for sentinel.".into());
                }
                self.add_sentinel(id, other, address);
                return Ok(());
            }
            _ => {}
        }
        let Some(group) = self.groups.get_mut(&id) else {
            return Err(NO_GROUP.into());
        };
        group.apply(option, values)?;
        let epoch = group.config_epoch.max(group.leader_epoch);
        self.current_epoch = self.current_epoch.max(epoch);
        Ok(())
    }

    /// All lines of the file.
    pub(super) fn lines(&self) -> Vec<Line> {
        let options = &self.options;
        let mut lines = Lines(Vec::new());
        let defaults = Options::default();
        lines.add("myid", &[self.my_id.as_bytes()], true);
        for (name, value, default) in [
            (
                "deny-scripts-reconfig",
                options.deny_scripts_reconfig,
                defaults.deny_scripts_reconfig,
            ),
            (
                "resolve-hostnames",
                options.resolve_hostnames,
                defaults.resolve_hostnames,
            ),
            (
                "announce-hostnames",
                options.announce_hostnames,
                defaults.announce_hostnames,
            ),
        ] {
            let text: &[u8] = if value { b"yes" } else { b"no" };
            lines.add(name, &[text], value != default);
        }
        for group in self.groups.values() {
            self.add_group_lines(group, &mut lines);
        }
        let epoch = self.current_epoch.to_string();
        lines.add("current-epoch", &[epoch.as_bytes()], true);
        let port = match options.announce_port {
            0 => String::new(),
            port => port.to_string(),
        };
        lines.add_set("announce-ip", &[options.announce_ip.as_bytes()]);
        lines.add_set("announce-port", &[port.as_bytes()]);
        lines.add_set("sentinel-user", &[&options.sentinel_user]);
        lines.add_set("sentinel-pass", &[&options.sentinel_pass]);
        lines.0
    }

    fn add_group_lines(&self, group: &Group, lines: &mut Lines) {
        let Some(address) = self.current_address(group) else {
            return;
        };
        let place = |address: &super::Address| {
            // (Without `resolve-hostnames`, a file with names cannot be read.)
            let hostnames = self.options.announce_hostnames && self.options.resolve_hostnames;
            (
                address.shown(hostnames).to_string(),
                address.port.to_string(),
            )
        };
        let name = group.name.as_bytes();
        let (host, port) = place(address);
        let quorum = group.quorum.to_string();
        let words = [name, host.as_bytes(), port.as_bytes(), quorum.as_bytes()];
        lines.add("monitor", &words, true);
        group.add_settings(&super::Periods::default(), lines);
        let instance = |id: &InstanceId| self.instances.get(id);
        for replica in group.replicas.iter().filter_map(instance) {
            // The new primary of a failover is written as one: the old one takes its place among the replicas.
            let old = match replica.address.is(address) {
                true => instance(&group.primary),
                false => Some(replica),
            };
            if let Some((host, port)) = old.map(|old| place(&old.address)) {
                let words = [name, host.as_bytes(), port.as_bytes()];
                lines.add("known-replica", &words, true);
            }
        }
        for other in group.sentinels.iter().filter_map(instance) {
            let (host, port) = place(&other.address);
            let id = other.name.as_bytes();
            let words = [name, host.as_bytes(), port.as_bytes(), id];
            lines.add("known-sentinel", &words, true);
        }
        for (old, new) in &group.renamed {
            let words = [name, old.as_bytes(), new.as_bytes()];
            lines.add("rename-command", &words, true);
        }
    }
}

const UNKNOWN: &str = "Unrecognized sentinel configuration statement.";

/// Collects lines.
struct Lines(Vec<Line>);

impl Lines {
    fn add(&mut self, option: &'static str, words: &[&[u8]], forced: bool) {
        let words: Vec<_> = words.iter().map(|text| word(text)).collect();
        self.0.push(Line {
            option,
            value: words.join(&b' '),
            forced,
        });
    }

    /// Adds a line whose last word is empty if the option is not set.
    fn add_set(&mut self, option: &'static str, words: &[&[u8]]) {
        if words.last().is_some_and(|last| !last.is_empty()) {
            self.add(option, words, true);
        }
    }
}

impl Group {
    /// Applies a directive.
    fn apply(&mut self, option: &str, values: &[&str]) -> Result<(), String> {
        match (option, values) {
            ("down-after-milliseconds", [ms]) => self.down_after_ms = positive(ms)?,
            ("failover-timeout", [ms]) => self.failover_timeout_ms = positive(ms)?,
            ("parallel-syncs", [n]) => {
                self.parallel_syncs = u64::try_from(number(n)).unwrap_or(0);
            }
            ("notification-script", [path]) => self.notification_script = (*path).into(),
            ("client-reconfig-script", [path]) => self.client_reconfig_script = (*path).into(),
            ("auth-pass", [password]) => self.auth_pass = (*password).into(),
            ("auth-user", [user]) => self.auth_user = (*user).into(),
            ("config-epoch", [epoch]) => self.config_epoch = epoch.parse().unwrap_or(0),
            ("leader-epoch", [epoch]) => self.leader_epoch = epoch.parse().unwrap_or(0),
            ("master-reboot-down-after-period", [ms]) => {
                let ms = u64::try_from(number(ms));
                self.reboot_down_after_ms = ms.map_err(|_| "negative time parameter.")?;
            }
            ("rename-command", [old, new]) => {
                if self.command(old) != *old {
                    let text = "Same command renamed multiple times with rename-command.";
                    return Err(text.into());
                }
                self.renamed.push(((*old).into(), (*new).into()));
            }
            _ => return Err(UNKNOWN.into()),
        }
        Ok(())
    }

    fn add_settings(&self, periods: &super::Periods, lines: &mut Lines) {
        let name = self.name.as_bytes();
        for (option, value, default) in [
            (
                "down-after-milliseconds",
                self.down_after_ms,
                periods.default_down_after,
            ),
            (
                "failover-timeout",
                self.failover_timeout_ms,
                periods.default_failover_timeout,
            ),
            ("parallel-syncs", self.parallel_syncs, 1),
            (
                "master-reboot-down-after-period",
                self.reboot_down_after_ms,
                0,
            ),
        ] {
            let value = match value == default {
                true => String::new(),
                false => value.to_string(),
            };
            lines.add_set(option, &[name, value.as_bytes()]);
        }
        for (option, value) in [
            ("notification-script", self.notification_script.as_bytes()),
            (
                "client-reconfig-script",
                self.client_reconfig_script.as_bytes(),
            ),
            ("auth-pass", &self.auth_pass),
            ("auth-user", &self.auth_user),
        ] {
            lines.add_set(option, &[name, value]);
        }
        for (option, epoch) in [
            ("config-epoch", self.config_epoch),
            ("leader-epoch", self.leader_epoch),
        ] {
            lines.add(option, &[name, epoch.to_string().as_bytes()], true);
        }
    }
}
