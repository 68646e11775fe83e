//! Today's Redis and Valkey, whose behaviour the comparison expects.
//!
//! Other tests need some Redis, 7.0 or newer, for its files, its replication and its tools: see
//! [`crate::server::oracle`].

use crate::conn::Conn;
use crate::server::Launch;
use crate::skip::have;
use std::collections::BTreeSet;
use std::env;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Who makes a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Maker {
    /// <https://redis.io>
    Redis,
    /// <https://valkey.io>
    Valkey,
}

/// A release of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    /// Who makes it.
    pub maker: Maker,
    /// The version: major, minor, patch.
    pub version: [u32; 3],
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.version;
        write!(f, "{:?} {major}.{minor}.{patch}", self.maker)
    }
}

impl Release {
    /// The release of a running server, from its INFO.
    pub fn of(conn: &mut Conn) -> Release {
        let info = conn.ok("INFO server").text();
        let field = |name: &str| info.lines().find_map(|line| line.strip_prefix(name));
        let (maker, version) = match field("valkey_version:") {
            Some(version) => (Maker::Valkey, version),
            None => (
                Maker::Redis,
                field("redis_version:").expect("redis_version in INFO"),
            ),
        };
        Release {
            maker,
            version: parse_version(version),
        }
    }

    /// Parses the output of `--version`: `Redis server v=8.0.6 sha=…`.
    fn parse(line: &str) -> Option<Release> {
        let maker = match line.split(' ').next()? {
            "Redis" if !line.contains("Reprise") => Maker::Redis,
            "Valkey" => Maker::Valkey,
            _ => return None,
        };
        let version = line.split(' ').find_map(|word| word.strip_prefix("v="))?;
        Some(Release {
            maker,
            version: parse_version(version),
        })
    }
}

fn parse_version(text: &str) -> [u32; 3] {
    let mut parts = text.split('.').map(|part| part.parse().unwrap_or(0));
    [(); 3].map(|()| parts.next().unwrap_or(0))
}

/// The Redis to compare with, 8.0 or newer: the program in `REDIS_SERVER`, or a `redis-server` on the path.
pub fn redis() -> Option<Launch> {
    redis_from([8, 0])
}

/// The Redis to compare with, from this release on.
pub fn redis_from(oldest: [u32; 2]) -> Option<Launch> {
    find(Maker::Redis, oldest).into_iter().next()
}

/// Each release of Redis from 8.0 on that can be found there.
pub fn every_redis() -> Vec<Launch> {
    find(Maker::Redis, [8, 0])
}

/// The Valkey to compare with, 9.0 or newer: the program in `VALKEY_SERVER`, or a `valkey-server` on the path.
pub fn valkey() -> Option<Launch> {
    find(Maker::Valkey, [9, 0]).into_iter().next()
}

/// The first program of each release that is new enough.
fn find(maker: Maker, [major, minor]: [u32; 2]) -> Vec<Launch> {
    let (variable, name) = match maker {
        Maker::Redis => ("REDIS_SERVER", "redis-server"),
        Maker::Valkey => ("VALKEY_SERVER", "valkey-server"),
    };
    let path = env::var_os("PATH").unwrap_or_default();
    let named = env::var_os(variable).map(PathBuf::from);
    let mut seen = BTreeSet::new();
    let found: Vec<Launch> = named
        .into_iter()
        .chain(env::split_paths(&path).map(|dir| dir.join(name)))
        .filter(|program| {
            release(program).is_some_and(|found| {
                found.maker == maker
                    && found.version >= [major, minor, 0]
                    && seen.insert(found.version)
            })
        })
        .map(Launch::of)
        .collect();
    let _ = have(
        &format!("{maker:?} {major}.{minor} or newer"),
        !found.is_empty(),
    );
    found
}

fn release(program: &Path) -> Option<Release> {
    let output = Command::new(program).arg("--version").output().ok()?;
    Release::parse(&String::from_utf8_lossy(&output.stdout))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_recognised() {
        let parse = |line| Release::parse(line).map(|release| release.to_string());
        let shown = |text: &str| Some(text.to_owned());
        assert_eq!(
            parse("Redis server v=8.0.6 sha=00000000:0 malloc=jemalloc-5.3.1 bits=64 build=4f"),
            shown("Redis 8.0.6")
        );
        assert_eq!(
            parse("Valkey server v=9.1.2 sha=00000000:0"),
            shown("Valkey 9.1.2")
        );
        assert_eq!(
            parse("Redis server v=8.0.6 (compatible: Reprise 0.9.0)"),
            None
        );
        assert_eq!(parse("bash: no such program"), None);
    }
}
