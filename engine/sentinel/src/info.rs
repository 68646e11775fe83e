//! What Sentinel reads from a server's INFO.

use super::instance::Kind;
use alloc::vec::Vec;
use reprise_value::number::parse_i64;

/// The facts in an INFO; `None` for lines that it does not contain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report<'a> {
    /// `run_id`.
    pub run_id: Option<&'a str>,
    /// `role`.
    pub role: Option<Kind>,
    /// A primary's replicas: host and port.
    pub replicas: Vec<(&'a str, i64)>,
    /// `master_host`.
    pub primary_host: Option<&'a str>,
    /// `master_port`.
    pub primary_port: Option<u16>,
    /// `master_link_status`.
    pub link_up: Option<bool>,
    /// `master_link_down_since_seconds`.
    pub link_down_s: Option<i64>,
    /// `slave_priority`.
    pub priority: Option<i64>,
    /// `slave_repl_offset`.
    pub offset: Option<u64>,
    /// `replica_announced`.
    pub announced: Option<bool>,
}

/// Reads an INFO.
pub(crate) fn parse(text: &str) -> Report<'_> {
    let mut report = Report::default();
    for line in text.lines() {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        let number = || parse_i64(value.as_bytes());
        match name {
            "run_id" => report.run_id = Some(value),
            "role" if value == "master" => report.role = Some(Kind::Primary),
            "role" if value == "slave" => report.role = Some(Kind::Replica),
            "master_host" => report.primary_host = Some(value),
            "master_port" => report.primary_port = value.parse().ok(),
            "master_link_status" => report.link_up = Some(value == "up"),
            "master_link_down_since_seconds" => report.link_down_s = number(),
            "slave_priority" => report.priority = number(),
            "slave_repl_offset" => report.offset = value.parse().ok(),
            "replica_announced" => report.announced = number().map(|n| n != 0),
            _ if is_replica(name) => report.replicas.extend(replica(value)),
            _ => {}
        }
    }
    report
}

/// Whether a line describes a replica: `slave0`.
fn is_replica(name: &str) -> bool {
    let number = name.strip_prefix("slave");
    number.is_some_and(|n| !n.is_empty() && n.bytes().all(|b| b.is_ascii_digit()))
}

/// A replica's host and port: `ip=127.0.0.1,port=6380,state=online,…`.
fn replica(value: &str) -> Option<(&str, i64)> {
    let field = |name: &str| {
        let mut fields = value.split(',');
        fields.find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
    };
    Some((field("ip")?, parse_i64(field("port")?.as_bytes())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn primaries_name_their_replicas() {
        let report = parse(
            "# Replication\r\nrole:master\r\nconnected_slaves:2\r\n\
             slave0:ip=::1,port=7001,state=online,offset=14,lag=0\r\n\
             slave1:ip=db-2,port=7002,state=wait_bgsave\r\nslave_expires:1\r\nslaves:x\r\n",
        );
        assert_eq!(report.role, Some(Kind::Primary));
        assert_eq!(report.replicas, [("::1", 7001), ("db-2", 7002)]);
    }

    #[test]
    fn replicas_tell_whom_they_follow() {
        let report = parse(
            "run_id:abc\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_link_status:down\r\n\
             slave_repl_offset:77\r\nmaster_link_down_since_seconds:-1\r\nslave_priority:5\r\nreplica_announced:0\r\n",
        );
        let expected = Report {
            run_id: Some("abc"),
            role: Some(Kind::Replica),
            replicas: Vec::new(),
            primary_host: Some("10.0.0.1"),
            primary_port: Some(6379),
            link_up: Some(false),
            link_down_s: Some(-1),
            priority: Some(5),
            offset: Some(77),
            announced: Some(false),
        };
        assert_eq!(report, expected);
        assert_eq!(parse("nonsense\n:\nrole:x"), Report::default());
    }
}
