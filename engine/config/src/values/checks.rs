//! Checks of single values beyond type and bounds.

use super::setting::Reason;
use core::net::{Ipv4Addr, Ipv6Addr};
use reprise_base::compression::Compression;
use reprise_base::resp::{is_host, is_node_address};

fn is_base_name(text: &[u8]) -> bool {
    !text.contains(&b'/') && !text.contains(&b'\\')
}

/// Redis takes a level, and Valkey a codec.
pub(crate) fn repl_compression(text: &[u8]) -> Result<(), Reason> {
    if Compression::parse(text).is_some() {
        Ok(())
    } else {
        Err("argument must be no, yes, lz4, zstd or a level from 0 to 22".into())
    }
}

/// Valkey's default file has the directive. It protects replicas, so it may not be switched on in vain.
pub(crate) fn repl_throttling(text: &[u8]) -> Result<(), Reason> {
    if text.eq_ignore_ascii_case(b"no") {
        Ok(())
    } else {
        Err("writes cannot be throttled for a slow replica; min-replicas-to-ack makes replies wait for replicas".into())
    }
}

pub(crate) fn dbfilename(text: &[u8]) -> Result<(), Reason> {
    if is_base_name(text) {
        Ok(())
    } else {
        Err("dbfilename can't be a path, just a filename".into())
    }
}

pub(crate) fn appendfilename(text: &[u8]) -> Result<(), Reason> {
    if text.is_empty() {
        Err("appendfilename can't be empty".into())
    } else if !is_base_name(text) {
        Err("appendfilename can't be a path, just a filename".into())
    } else {
        Ok(())
    }
}

pub(crate) fn appenddirname(text: &[u8]) -> Result<(), Reason> {
    if text.is_empty() {
        Err("appenddirname can't be empty".into())
    } else if !is_base_name(text) {
        Err("appenddirname can't be a path, just a dirname".into())
    } else {
        Ok(())
    }
}

/// `backupdirname`.
pub(crate) fn backupdirname(text: &[u8]) -> Result<(), Reason> {
    if text.is_empty() {
        Err("backupdirname can't be empty".into())
    } else if !is_base_name(text) || matches!(text, b"." | b"..") {
        Err("backupdirname can't be a path, just a dirname".into())
    } else {
        Ok(())
    }
}

/// `preload-file`.
pub(crate) fn preload_file(text: &[u8]) -> Result<(), Reason> {
    if text.is_empty() {
        return Ok(());
    }
    let path = (text.strip_prefix(b"rdb:/").or(text.strip_prefix(b"aof:/")))
        .ok_or("argument must be in the format '[aof|rdb]:[filename]'")?;
    let mut parts = path.split(|byte| *byte == b'/');
    if parts.clone().any(|part| matches!(part, b"" | b"." | b"..")) {
        Err("preload-file path must be a normalized absolute file path".into())
    } else if !parts.next_back().is_some_and(|name| name.contains(&b'.')) {
        Err("preload-file must end with an extension".into())
    } else {
        Ok(())
    }
}

/// `replica-announce-ip`: an address that others are told to connect to.
pub(crate) fn announced_ip(text: &[u8]) -> Result<(), Reason> {
    match is_host(text) {
        true => Ok(()),
        false => Err("argument must be an address or a host name".into()),
    }
}

/// `cluster-announce-ip`: an address that is sent over the cluster bus and written to `nodes.conf`.
pub(crate) fn announced_node_ip(text: &[u8]) -> Result<(), Reason> {
    match is_node_address(text) {
        true => Ok(()),
        false => Err("argument must be an address or a host name".into()),
    }
}

/// `group-name`: clients split Sentinel's messages at spaces.
pub(crate) fn group_name(text: &[u8]) -> Result<(), Reason> {
    match !text.is_empty() && !text.contains(&b' ') {
        true => Ok(()),
        false => Err("argument must be one word".into()),
    }
}

/// `tls-expected-peer-name`. A value that has only blanks would switch the check off unnoticed.
pub(crate) fn peer_names(text: &[u8]) -> Result<(), Reason> {
    let is_name = |name: &[u8]| {
        let is_label = |label: &[u8]| {
            !label.is_empty()
                && label
                    .iter()
                    .all(|it| it.is_ascii_alphanumeric() || b"-_".contains(it))
        };
        let labels = name.strip_prefix(b".").unwrap_or(name);
        labels.split(|&byte| byte == b'.').all(is_label) && !parsed::<Ipv4Addr>(name)
    };
    let mut names = text
        .split(|&byte| byte == b' ')
        .filter(|it| !it.is_empty())
        .peekable();
    match text.is_empty() || names.peek().is_some() && names.all(is_name) {
        true => Ok(()),
        false => Err(
            "argument must be host names between spaces, without addresses and wildcards".into(),
        ),
    }
}

pub(crate) fn ipv4(text: &[u8]) -> Result<(), Reason> {
    match parsed::<Ipv4Addr>(text) || text.is_empty() {
        true => Ok(()),
        false => Err("Invalid IPv4 address".into()),
    }
}

pub(crate) fn ipv6(text: &[u8]) -> Result<(), Reason> {
    match parsed::<Ipv6Addr>(text) || text.is_empty() {
        true => Ok(()),
        false => Err("Invalid IPv6 address".into()),
    }
}

fn parsed<T: core::str::FromStr>(text: &[u8]) -> bool {
    core::str::from_utf8(text).is_ok_and(|text| text.parse::<T>().is_ok())
}

pub(crate) fn announced_hostname(text: &[u8]) -> Result<(), Reason> {
    const LIMIT: usize = 256;
    if text.len() >= LIMIT {
        Err("Hostnames must be less than 256 characters".into())
    } else if text
        .iter()
        .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.'))
    {
        Ok(())
    } else {
        Err("Hostnames may only contain alphanumeric characters, hyphens or dots".into())
    }
}

/// A template in which `{{` is a literal brace and `{name}` a variable. The result must not be blank.
pub(crate) fn proc_title_template(text: &[u8]) -> Result<(), Reason> {
    const VARIABLES: [&[u8]; 7] = [
        b"title",
        b"listen-addr",
        b"server-mode",
        b"port",
        b"tls-port",
        b"unixsocket",
        b"config-file",
    ];
    const INVALID: &str = "template format is invalid or contains unknown variables";
    let mut rest = text;
    while let Some(open) = rest.iter().position(|&b| b == b'{') {
        rest = &rest[open + 1..];
        if let [b'{', tail @ ..] = rest {
            rest = tail;
            continue;
        }
        let close = rest.iter().position(|&b| b == b'}').ok_or(INVALID)?;
        if !VARIABLES
            .iter()
            .any(|name| rest[..close].eq_ignore_ascii_case(name))
        {
            return Err(INVALID.into());
        }
        rest = &rest[close + 1..];
    }
    if text.iter().all(|&b| b == b' ') {
        Err(INVALID.into())
    } else {
        Ok(())
    }
}
