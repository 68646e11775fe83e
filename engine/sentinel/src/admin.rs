//! What operators change at run time: SENTINEL MONITOR, REMOVE, RESET, SET, CONFIG SET, DEBUG and SIMULATE-FAILURE.
//!
//! All of it is written to the configuration file, except for what DEBUG and SIMULATE-FAILURE change.

use super::conf::{canonical, yes_or_no};
use super::group::GroupId;
use super::{Address, Refused, Sentinel, Simulated};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::resp::is_one_line;
use reprise_base::{LogLevel, Now};
use reprise_config::LONGEST_MS;
use reprise_value::glob::glob_match;
use reprise_value::number::parse_i64;

const SCRIPTS_DENIED: &str = "Reconfiguration of scripts path is denied for security reasons. Check the \
     deny-scripts-reconfig configuration directive in your Sentinel configuration";

/// The options of SENTINEL CONFIG, in the order of its replies.
const OPTIONS: [&str; 7] = [
    "resolve-hostnames",
    "announce-hostnames",
    "announce-ip",
    "announce-port",
    "sentinel-user",
    "sentinel-pass",
    "loglevel",
];

const LOG_LEVELS: [&str; 5] = ["debug", "verbose", "notice", "warning", "nothing"];

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// A number of at least `least`.
fn number(word: &[u8], least: i64) -> Option<u64> {
    let number = parse_i64(word).filter(|n| *n >= least)?;
    u64::try_from(number).ok()
}

fn yes(on: bool) -> &'static str {
    if on { "yes" } else { "no" }
}

impl Sentinel {
    /// The group of this name.
    pub(super) fn named_group(&self, name: &[u8]) -> Result<GroupId, Refused> {
        let found = self.find_group(name);
        found.ok_or_else(|| Refused::new("No such master with that name"))
    }

    /// SENTINEL MONITOR.
    pub fn monitor(
        &mut self,
        now: Now,
        name: &[u8],
        host: &[u8],
        port: i64,
        quorum: i64,
    ) -> Result<(), Refused> {
        self.begin(now);
        let quorum = u64::try_from(quorum).ok().filter(|quorum| *quorum > 0);
        let quorum = quorum.ok_or_else(|| Refused::new("Quorum must be 1 or greater."))?;
        let host = text(host);
        if self.address(&host, 0).is_err() {
            return Err(Refused::new("Invalid IP address or hostname specified"));
        }
        let address = self.address(&host, port)?;
        let name = core::str::from_utf8(name).ok().filter(|n| is_one_line(n));
        let name = name.ok_or_else(|| Refused::new("Invalid master name"))?;
        let group = self.add_group(name, address, quorum)?;
        self.touch();
        self.tell_monitored(group);
        self.settle();
        Ok(())
    }

    /// SENTINEL REMOVE.
    pub fn remove(&mut self, now: Now, name: &[u8]) -> Result<(), Refused> {
        self.begin(now);
        let id = self.named_group(name)?;
        let primary = self.groups.get(&id).map(|group| group.primary);
        self.event(LogLevel::Warning, "-monitor", primary, "");
        for member in self.members(id) {
            self.remove_instance(member);
        }
        self.groups.remove(&id);
        self.touch();
        self.settle();
        Ok(())
    }

    /// SENTINEL RESET: forgets the replicas and sentinels of all groups whose names match. Returns their number.
    pub fn reset(&mut self, now: Now, pattern: &[u8]) -> usize {
        self.begin(now);
        let groups = self.groups.iter();
        let matching = groups.filter(|(_, g)| glob_match(pattern, g.name.as_bytes(), false));
        let matching: Vec<GroupId> = matching.map(|(id, _)| *id).collect();
        for id in &matching {
            // A promotion stands: the group has its epoch already, so other sentinels may be unable to correct us.
            let failover = self
                .groups
                .get(id)
                .and_then(|group| group.failover.as_ref());
            let promoted =
                failover.and_then(|failover| self.instances.get(&failover.new_primary()?));
            if let Some(new) = promoted {
                self.switch_primary(*id, new.address.clone());
            }
            let primary = self.groups.get(id).map(|group| group.primary);
            let address = primary.and_then(|id| self.instances.get(&id));
            if let Some(address) = address.map(|primary| primary.address.clone()) {
                self.reset_group(*id, address, true);
                let primary = self.groups.get(id).map(|group| group.primary);
                self.event(LogLevel::Warning, "+reset-master", primary, "");
                self.touch();
            }
        }
        self.settle();
        matching.len()
    }

    /// SENTINEL SET: options with their values. Those before an error are kept.
    pub fn set(&mut self, now: Now, name: &[u8], args: &[&[u8]]) -> Result<(), Refused> {
        self.begin(now);
        let id = self.named_group(name)?;
        let mut rest = args;
        while let [option, values @ ..] = rest {
            let spelled = text(option);
            let folded = spelled.to_ascii_lowercase();
            let count = if folded == "rename-command" { 2 } else { 1 };
            let unknown = || {
                Refused::new(format!(
                    "Unknown option or number of arguments for SENTINEL SET '{spelled}'"
                ))
            };
            let outcome = match values.split_at_checked(count) {
                Some((values, more)) => {
                    rest = more;
                    self.set_option(id, canonical(&folded), values)
                        .map(|known| known.then_some(values))
                }
                None => Ok(None),
            };
            let outcome = outcome.map_err(|invalid| match invalid {
                Invalid::Value(value) => Refused::new(format!(
                    "Invalid argument '{}' for SENTINEL SET '{spelled}'",
                    text(value)
                )),
                Invalid::Denied => Refused::new(SCRIPTS_DENIED),
            });
            let values = match outcome.and_then(|values| values.ok_or_else(unknown)) {
                Ok(values) => values,
                Err(refused) => {
                    self.settle();
                    return Err(refused);
                }
            };
            self.touch();
            let mut shown = format!(" {spelled}");
            for value in values {
                shown.push(' ');
                shown += &match folded == "auth-pass" {
                    true => "******".to_string(),
                    false => text(value),
                };
            }
            let primary = self.groups.get(&id).map(|group| group.primary);
            self.event(LogLevel::Warning, "+set", primary, &shown);
        }
        self.settle();
        Ok(())
    }

    /// Sets an option of a group; false if there is none of this name.
    fn set_option<'a>(
        &mut self,
        id: GroupId,
        option: &str,
        values: &[&'a [u8]],
    ) -> Result<bool, Invalid<'a>> {
        let deny_scripts = self.options.deny_scripts_reconfig;
        let (Some(group), Some(&value)) = (self.groups.get_mut(&id), values.first()) else {
            return Ok(false);
        };
        let invalid = || Invalid::Value(value);
        let positive = || number(value, 1).ok_or_else(invalid);
        let string = || String::from_utf8(value.to_vec()).map_err(|_| invalid());
        match option {
            "down-after-milliseconds" => group.down_after_ms = positive()?,
            "failover-timeout" => group.failover_timeout_ms = positive()?,
            "parallel-syncs" => group.parallel_syncs = positive()?,
            "quorum" => group.quorum = positive()?,
            "master-reboot-down-after-period" => {
                group.reboot_down_after_ms = number(value, 0).ok_or_else(invalid)?;
            }
            "notification-script" | "client-reconfig-script" if deny_scripts => {
                return Err(Invalid::Denied);
            }
            "notification-script" => group.notification_script = string()?,
            "client-reconfig-script" => group.client_reconfig_script = string()?,
            "auth-pass" => {
                group.auth_pass = value.to_vec();
                self.reconnect_servers(id);
            }
            "auth-user" => {
                group.auth_user = value.to_vec();
                self.reconnect_servers(id);
            }
            "rename-command" => {
                let new = values.get(1).copied().unwrap_or_default();
                if let Some(empty) = [value, new].into_iter().find(|word| word.is_empty()) {
                    return Err(Invalid::Value(empty));
                }
                let (old, new) = (text(value), text(new));
                group
                    .renamed
                    .retain(|(known, _)| !known.eq_ignore_ascii_case(&old));
                if !old.eq_ignore_ascii_case(&new) {
                    group.renamed.push((old, new));
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Opens the connections to a group's servers again, with the new password.
    fn reconnect_servers(&mut self, group: GroupId) {
        for id in self.members(group) {
            let instance = self.instances.get(&id).filter(|i| i.is_server());
            if let Some(link) = instance.map(|instance| instance.link) {
                self.disconnect(link);
            }
        }
    }

    /// SENTINEL CONFIG GET: the options that match any of the patterns. `log_level` is that of the server.
    pub fn config_get(&self, patterns: &[&[u8]], log_level: &str) -> Vec<(&'static str, Vec<u8>)> {
        let options = &self.options;
        let mut found: Vec<(&'static str, Vec<u8>)> = Vec::new();
        for pattern in patterns {
            for name in OPTIONS {
                if !glob_match(pattern, name.as_bytes(), true)
                    || found.iter().any(|(known, _)| *known == name)
                {
                    continue;
                }
                let value = match name {
                    "resolve-hostnames" => yes(options.resolve_hostnames).into(),
                    "announce-hostnames" => yes(options.announce_hostnames).into(),
                    "announce-ip" => options.announce_ip.as_bytes().to_vec(),
                    "announce-port" => options.announce_port.to_string().into_bytes(),
                    "sentinel-user" => options.sentinel_user.clone(),
                    "sentinel-pass" => options.sentinel_pass.clone(),
                    _ => log_level.into(),
                };
                found.push((name, value));
            }
        }
        found
    }

    /// SENTINEL CONFIG SET: all pairs of option and value, or none. Returns the new log level of the server, if it is
    /// among them.
    pub fn config_set(
        &mut self,
        now: Now,
        args: &[&[u8]],
    ) -> Result<Option<&'static str>, Refused> {
        self.begin(now);
        let mut options = self.options.clone();
        let mut log_level = None;
        let mut seen: Vec<&str> = Vec::new();
        for pair in args.chunks(2) {
            let spelled = text(pair[0]);
            let named = OPTIONS.iter().find(|o| o.eq_ignore_ascii_case(&spelled));
            let name = *named.ok_or_else(|| {
                Refused::new(format!(
                    "Invalid argument '{spelled}' to SENTINEL CONFIG SET"
                ))
            })?;
            if seen.contains(&name) {
                return Err(Refused::new(format!(
                    "Duplicate argument '{spelled}' to SENTINEL CONFIG SET"
                )));
            }
            seen.push(name);
            let [_, value] = pair else {
                return Err(Refused::new(format!("Missing argument '{spelled}' value")));
            };
            let string = text(value);
            let invalid = || {
                Refused::new(format!(
                    "Invalid value '{string}' to SENTINEL CONFIG SET '{spelled}'"
                ))
            };
            let flag = || yes_or_no(&string).ok_or_else(invalid);
            match name {
                "resolve-hostnames" => options.resolve_hostnames = flag()?,
                "announce-hostnames" => options.announce_hostnames = flag()?,
                "announce-ip" if reprise_base::resp::is_host(value) => {
                    options.announce_ip = string.clone();
                }
                "announce-ip" => return Err(invalid()),
                "announce-port" => {
                    let port = parse_i64(value).and_then(|port| u16::try_from(port).ok());
                    options.announce_port = port.ok_or_else(invalid)?;
                }
                "sentinel-user" => options.sentinel_user = value.to_vec(),
                "sentinel-pass" => options.sentinel_pass = value.to_vec(),
                _ => {
                    let mut levels = LOG_LEVELS.into_iter();
                    let level = levels.find(|level| level.eq_ignore_ascii_case(&string));
                    log_level = Some(level.ok_or_else(invalid)?);
                }
            }
        }
        let mut addresses = self.instances.values().map(|instance| &instance.address);
        if !options.resolve_hostnames
            && let Some(Address { host, .. }) = addresses.find(|address| address.ip.is_empty())
        {
            return Err(Refused::new(format!(
                "resolve-hostnames is needed until the address of '{host}' is known"
            )));
        }
        self.options = options;
        if seen.contains(&"sentinel-user") || seen.contains(&"sentinel-pass") {
            self.reconnect_sentinels();
        }
        self.touch();
        self.settle();
        Ok(log_level)
    }

    fn reconnect_sentinels(&mut self) {
        let sentinels = self.instances.values().filter(|i| !i.is_server());
        let links: Vec<_> = sentinels.map(|instance| instance.link).collect();
        links.into_iter().for_each(|link| self.disconnect(link));
    }

    /// SENTINEL DEBUG without arguments: all periods in milliseconds.
    pub fn periods(&self) -> Vec<(&'static str, u64)> {
        let mut periods = self.periods.clone();
        periods.all().map(|(name, ms)| (name, *ms)).to_vec()
    }

    /// SENTINEL DEBUG: sets periods. Those before an error are kept.
    pub fn set_periods(&mut self, args: &[&[u8]]) -> Result<(), Refused> {
        for pair in args.chunks(2) {
            let spelled = text(pair[0]);
            let mut periods = self.periods.all().into_iter();
            let named = periods.find(|(name, _)| name.eq_ignore_ascii_case(&spelled));
            let (Some((_, period)), [_, value]) = (named, pair) else {
                return Err(Refused::new(format!(
                    "Unknown option or number of arguments for SENTINEL DEBUG '{spelled}'"
                )));
            };
            let ms = number(value, 1).map(|ms| ms.min(LONGEST_MS));
            *period = ms.ok_or_else(|| {
                Refused::new(format!(
                    "Invalid argument '{}' for SENTINEL DEBUG '{spelled}'",
                    text(value)
                ))
            })?;
        }
        Ok(())
    }

    /// SENTINEL SIMULATE-FAILURE.
    pub fn simulate(&mut self, simulated: Simulated) {
        self.simulated = simulated;
        if simulated.after_election {
            let text = "Failure simulation: this Sentinel will crash after being successfully elected as failover leader";
            self.log(LogLevel::Warning, text.into());
        }
        if simulated.after_promotion {
            let text = "Failure simulation: this Sentinel will crash after promoting the selected replica to master";
            self.log(LogLevel::Warning, text.into());
        }
    }
}

/// Why an option was refused.
enum Invalid<'a> {
    /// This value is invalid.
    Value(&'a [u8]),
    /// `deny-scripts-reconfig` is on.
    Denied,
}
