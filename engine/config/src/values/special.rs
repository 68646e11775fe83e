//! Directives with a type of their own: several words, lists, flags.

use super::setting::{
    Origin, Reason, Rewritten, RewrittenLine, Rule, Setting, format_memory, lenient_integer,
    parse_memory, single, single_line,
};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Write;
use reprise_base::config::{NotifyEvents, OutputLimit, OutputLimits};
use reprise_base::resp::{is_host, quote};

/// One save point: take a snapshot after `seconds` if at least `changes` were made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavePoint {
    /// Seconds since the last snapshot.
    pub seconds: u64,
    /// Changes since the last snapshot.
    pub changes: u32,
}

/// `save`: all save points; an empty list disables automatic snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavePoints(pub Vec<SavePoint>);

impl Default for SavePoints {
    fn default() -> Self {
        let point = |seconds, changes| SavePoint { seconds, changes };
        SavePoints(vec![point(3600, 1), point(300, 100), point(60, 10000)])
    }
}

impl Setting for SavePoints {
    fn set(&mut self, args: &[&[u8]], _: &Rule, origin: Origin) -> Result<(), Reason> {
        const INVALID: &str = "Invalid save parameters";
        if let [b""] = args {
            self.0.clear();
            return Ok(());
        }
        let mut points = Vec::new();
        for pair in args.chunks(2) {
            let &[seconds, changes] = pair else {
                return Err(INVALID.into());
            };
            let seconds = lenient_integer(seconds)
                .and_then(|s| u64::try_from(s).ok())
                .filter(|&s| s >= 1);
            // Redis truncates larger numbers to 32 bits; we refuse them.
            let changes = lenient_integer(changes).and_then(|c| u32::try_from(c).ok());
            let (Some(seconds), Some(changes)) = (seconds, changes) else {
                return Err(INVALID.into());
            };
            points.push(SavePoint { seconds, changes });
        }
        if origin == Origin::Replace {
            self.0.clear();
        }
        self.0.extend(points);
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(
            self.0
                .iter()
                .map(|point| format!("{} {}", point.seconds, point.changes)),
        )
    }

    fn rewritten(&self, _: &Rule, _: &[u8]) -> Rewritten {
        if self.0.is_empty() {
            return Rewritten::one(b"\"\"".to_vec(), true);
        }
        let line = |point: &SavePoint| RewrittenLine {
            value: format!("{} {}", point.seconds, point.changes).into_bytes(),
            forced: true,
        };
        Rewritten::Lines(self.0.iter().map(line).collect())
    }
}

pub(crate) fn joined(parts: impl Iterator<Item = String>) -> Vec<u8> {
    let mut text = String::new();
    for (i, part) in parts.enumerate() {
        if i > 0 {
            text.push(' ');
        }
        text.push_str(&part);
    }
    text.into_bytes()
}

/// `bind`: addresses to listen on. A `-` before an address makes it optional; `*` and `::*` are all IPv4 and IPv6
/// addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindList(pub Vec<String>);

impl Default for BindList {
    fn default() -> Self {
        BindList(vec!["*".to_string(), "-::*".to_string()])
    }
}

impl Setting for BindList {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        const MAX_ADDRESSES: usize = 16;
        if args.len() > MAX_ADDRESSES {
            return Err("Too many bind addresses specified.".into());
        }
        self.0.clear();
        if let [b""] = args {
            return Ok(());
        }
        for address in args {
            if address.is_empty() || !is_host(address) {
                return Err("Invalid bind address".into());
            }
            self.0.push(String::from_utf8_lossy(address).into_owned());
        }
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().cloned())
    }

    fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
        let value = self.value(rule);
        if value == default {
            Rewritten::Absent
        } else if value.is_empty() {
            Rewritten::one(b"\"\"".to_vec(), true)
        } else {
            Rewritten::one(value, true)
        }
    }
}

impl Setting for OutputLimits {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        for group in args.chunks(4) {
            let &[class, hard, soft, seconds] = group else {
                return Err("Wrong number of arguments in buffer limit configuration.".into());
            };
            let class = match class.to_ascii_lowercase().as_slice() {
                b"normal" => &mut self.normal,
                b"slave" | b"replica" => &mut self.replica,
                b"pubsub" => &mut self.pubsub,
                _ => {
                    return Err(
                        "Invalid client class specified in buffer limit configuration.".into(),
                    );
                }
            };
            let seconds = lenient_integer(seconds).and_then(|s| u64::try_from(s).ok());
            let (Some(hard_bytes), Some(soft_bytes), Some(soft_seconds)) =
                (parse_memory(hard), parse_memory(soft), seconds)
            else {
                return Err(
                    "Error in hard, soft or soft_seconds setting in buffer limit configuration."
                        .into(),
                );
            };
            *class = OutputLimit {
                hard_bytes,
                soft_bytes,
                soft_seconds,
            };
        }
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        let class = |name: &str, l: OutputLimit| {
            format!(
                "{name} {} {} {}",
                l.hard_bytes, l.soft_bytes, l.soft_seconds
            )
        };
        joined(
            [
                class("normal", self.normal),
                class("slave", self.replica),
                class("pubsub", self.pubsub),
            ]
            .into_iter(),
        )
    }

    fn rewritten(&self, _: &Rule, _: &[u8]) -> Rewritten {
        let default = OutputLimits::default();
        let line = |name: &str, limit: OutputLimit, default: OutputLimit| {
            let (hard, soft) = (
                format_memory(limit.hard_bytes.into()),
                format_memory(limit.soft_bytes.into()),
            );
            RewrittenLine {
                value: format!("{name} {hard} {soft} {}", limit.soft_seconds).into_bytes(),
                forced: limit != default,
            }
        };
        Rewritten::Lines(vec![
            line("normal", self.normal, default.normal),
            line("replica", self.replica, default.replica),
            line("pubsub", self.pubsub, default.pubsub),
        ])
    }
}

impl Setting for NotifyEvents {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        *self = NotifyEvents::parse(single(args)?)
            .ok_or("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        self.letters()
    }

    fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
        let value = self.value(rule);
        let mut quoted = Vec::new();
        quote(&mut quoted, &value);
        Rewritten::one(quoted, value != default)
    }
}

/// `oom-score-adj-values`: the scores of a primary, a replica and a child process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OomScores(pub [i32; 3]);

impl Setting for OomScores {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let Ok(args) = <&[&[u8]; 3]>::try_from(args) else {
            return Err("wrong number of arguments".into());
        };
        for (score, text) in self.0.iter_mut().zip(args) {
            *score = lenient_integer(text)
                .and_then(|n| i32::try_from(n).ok())
                .filter(|n| (-2000..=2000).contains(n))
                .ok_or("Invalid oom-score-adj-values, elements must be between -2000 and 2000.")?;
        }
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().map(ToString::to_string))
    }
}

/// `latency-tracking-info-percentiles`: which percentiles INFO shows, each from 0 to 100.
#[derive(Clone, Debug, PartialEq)]
pub struct Percentiles(pub Vec<f64>);

impl Setting for Percentiles {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        self.0.clear();
        if let [b""] = args {
            return Ok(());
        }
        for text in args {
            let number = core::str::from_utf8(text)
                .ok()
                .and_then(|text| text.parse::<f64>().ok());
            let number = number
                .filter(|n| !n.is_nan())
                .ok_or("Invalid latency-tracking-info-percentiles parameters")?;
            if !(0.0..=100.0).contains(&number) {
                return Err(
                    "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]"
                        .into(),
                );
            }
            self.0.push(number);
        }
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().map(|percentile| {
            let mut text = String::new();
            // Writing to a string cannot fail.
            let _ = write!(text, "{percentile:.6}");
            text.trim_end_matches('0').trim_end_matches('.').to_string()
        }))
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        let value = if self.0.is_empty() {
            b"\"\"".to_vec()
        } else {
            self.value(rule)
        };
        Rewritten::one(value, true)
    }
}

/// `replicaof`: the primary to replicate from at startup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaOf(pub Option<(String, u16)>);

impl Setting for ReplicaOf {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let &[host, port] = args else {
            return Err("wrong number of arguments".into());
        };
        if host.eq_ignore_ascii_case(b"no") && port.eq_ignore_ascii_case(b"one") {
            self.0 = None;
            return Ok(());
        }
        let port = lenient_integer(port)
            .and_then(|p| u16::try_from(p).ok())
            .ok_or("Invalid master port")?;
        if !is_host(host) {
            return Err("Invalid master host".into());
        }
        self.0 = Some((String::from_utf8_lossy(host).into_owned(), port));
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        match &self.0 {
            Some((host, port)) => format!("{host} {port}").into_bytes(),
            None => Vec::new(),
        }
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        match self.0 {
            Some(_) => Rewritten::one(self.value(rule), true),
            None => Rewritten::Absent,
        }
    }
}

/// `dir`: the working directory. The runtime sets it to an absolute path at startup and changes to it; a relative path
/// set later is resolved against it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dir(pub String);

impl Setting for Dir {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let path = single_line(single(args)?)?;
        if path.is_empty() {
            return Err("No such file or directory".into());
        }
        self.0 = joined_path(&self.0, path);
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        self.0.clone().into_bytes()
    }

    fn rewritten(&self, _: &Rule, _: &[u8]) -> Rewritten {
        if self.0.is_empty() {
            return Rewritten::Absent;
        }
        let mut quoted = Vec::new();
        quote(&mut quoted, self.0.as_bytes());
        Rewritten::one(quoted, true)
    }
}

/// `path` resolved against `base`, without `.`, `..` and double slashes.
fn joined_path(base: &str, path: &str) -> String {
    let absolute = path.starts_with('/') || base.starts_with('/');
    let base = if path.starts_with('/') { "" } else { base };
    let mut parts: Vec<&str> = Vec::new();
    for part in base.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." if absolute || parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    let joined = parts.join("/");
    match (absolute, joined.is_empty()) {
        (true, _) => format!("/{joined}"),
        (false, true) => ".".to_string(),
        (false, false) => joined,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notify_letters() {
        let show = |letters: &[u8]| {
            let mut events = NotifyEvents::default();
            events
                .set(&[letters], &Rule::NONE, Origin::Replace)
                .unwrap();
            String::from_utf8(events.value(&Rule::NONE)).unwrap()
        };
        assert_eq!(show(b"AKEmn"), "AKEm");
        assert_eq!(show(b"g$lshzxedtabpKE"), "AKE");
        assert_eq!(show(b"nKx"), "xnK");
        assert_eq!(show(b""), "");
    }

    #[test]
    fn paths_are_joined() {
        for (base, path, expected) in [
            ("/var/lib", "./x", "/var/lib/x"),
            ("/var/lib", "../x//y/.", "/var/x/y"),
            ("/var", "/", "/"),
            ("", ".", "."),
            ("a", "../..", ".."),
            ("/", "..", "/"),
        ] {
            assert_eq!(joined_path(base, path), expected, "{base} {path}");
        }
    }
}
