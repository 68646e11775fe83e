//! REPLCONF: options and acknowledgements of replicas, and a primary's request for an acknowledgement.
//!
//! `REPLCONF option value [option value …]`. Options are applied one by one; those before an invalid one stay in
//! force, as in Redis.

use super::Context;
use super::group::GO_BACK;
use super::primary::{Filter, ReplconfOptions, Serving};
use super::replica::{PROBE, Probe};
use super::unapplied::INCOMPLETE;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::ConnId;
use reprise_base::compression::{Codec, Compression};
use reprise_base::resp::{error_text, is_host};
use reprise_value::number::parse_i64;

/// Redis accepts only addresses shorter than this.
const MAX_HOST_BYTES: usize = 256;

/// Valkey supports field expiry in hashes from this version on. Redis replicas send no version.
const VALKEY_WITH_FIELD_EXPIRY: u32 = 9;

/// A capability of our own replicas: they read both Redis's and Valkey's format for hashes with field expiry. So their
/// snapshot, which may also be our snapshot file, can have the usual format. Others ignore unknown capabilities.
pub(super) const ALL_HASH_FORMATS: &[u8] = b"all-hash-times";

/// The capability to get a snapshot over a second connection, in Redis's way.
pub(super) const RDB_CHANNEL: &[u8] = b"rdb-channel-repl";
/// The capability to get a snapshot over a second connection, in Valkey's way.
pub(super) const DUAL_CHANNEL: &[u8] = b"dual-channel";

/// In a cluster, a capability that goes on with the name of the node that the replica means. Its address may have passed to
/// another server, which then refuses with [`OTHER_NODE`]. Redis and Valkey ignore it.
pub(super) const MEANS_NODE: &str = "node=";
/// A capability that goes on with the replica's own name in the cluster, by which it is known when it returns at another
/// address.
pub(super) const FROM_NODE: &str = "from=";
/// See `MEANS_NODE`.
pub const OTHER_NODE: &str = "NOMASTERLINK Another node has this address now";

/// The name of the cluster's node that a replica's REPLCONF is meant for, if it says so.
pub fn meant_node<'a>(args: &[&'a [u8]]) -> Option<&'a [u8]> {
    (args.get(1..)?.as_chunks::<2>().0.iter())
        .filter(|pair| pair[0].eq_ignore_ascii_case(b"capa"))
        .find_map(|pair| pair[1].strip_prefix(MEANS_NODE.as_bytes()))
}

/// The reply to REPLCONF.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplconfReply {
    /// This error (without the leading `-` and the line end).
    Error(Vec<u8>),
    /// `+OK`.
    Ok,
    /// No reply at all.
    Silent,
}

use ReplconfReply::{Error, Ok, Silent};

/// What is left to do after a REPLCONF.
pub(super) enum Next {
    Reply(ReplconfReply),
    /// Our primary requests an acknowledgement.
    Acknowledge,
    /// A replica's acknowledgement had a probe.
    Probe(Probe),
}

impl Serving {
    pub(super) fn replconf(&mut self, cx: &mut Context<'_>, conn: ConnId, args: &[&[u8]]) -> Next {
        if args.len().is_multiple_of(2) {
            return Next::Reply(Error(b"ERR syntax error".to_vec()));
        }
        for pair in args[1..].as_chunks::<2>().0 {
            let (option, value) = (pair[0], pair[1]);
            if option.eq_ignore_ascii_case(b"ack") {
                let offset = |value| parse_i64(value).and_then(|n| u64::try_from(n).ok());
                let appended = |name: &[u8]| {
                    let mut pairs = args[3..].as_chunks::<2>().0.iter();
                    pairs.find_map(|pair| pair[0].eq_ignore_ascii_case(name).then_some(pair[1]))
                };
                if let Some(link) = self.link_mut(conn) {
                    link.replconf.is_incomplete = appended(INCOMPLETE).is_some();
                }
                let synced = appended(b"fack").and_then(offset);
                if let Some(applied) = offset(value) {
                    self.ack(cx, conn, applied, synced);
                }
                let probe = appended(PROBE).filter(|_| self.is_replica(conn));
                return (probe.and_then(Probe::parse)).map_or(Next::Reply(Silent), Next::Probe);
            }
            if option.eq_ignore_ascii_case(b"getack") {
                return Next::Acknowledge;
            }
            let (main, set) = (&b"main-ch-client-id"[..], &b"set-rdb-client-id"[..]);
            let names_client =
                option.eq_ignore_ascii_case(main) || option.eq_ignore_ascii_case(set);
            if names_client && !self.knows_client(option, value) {
                let error = error_text(&[b"ERR Unrecognized RDB client id: ", value]);
                return Next::Reply(Error(error));
            }
            let replconf = match self.links.iter_mut().find(|link| link.conn == conn) {
                Some(link) => &mut link.replconf,
                None => self.replconf.entry(conn).or_default(),
            };
            if let Err(error) = replconf.set(option, value, cx.settings.compression) {
                return Next::Reply(Error(error));
            }
        }
        Next::Reply(Ok)
    }
}

impl ReplconfOptions {
    fn set(&mut self, option: &[u8], value: &[u8], ours: Compression) -> Result<(), Vec<u8>> {
        match option.to_ascii_lowercase().as_slice() {
            b"capa" => match value.to_ascii_lowercase().as_slice() {
                b"eof" => self.eof = true,
                b"psync2" => self.psync2 = true,
                ALL_HASH_FORMATS => self.reads_all_hash_formats = true,
                DUAL_CHANNEL => self.knows_dual_channel = true,
                RDB_CHANNEL => self.knows_rdb_channel = true,
                GO_BACK => self.goes_back = true,
                INCOMPLETE => self.is_incomplete = true,
                // Any but a codec or a name is a capability of newer replicas: ignore it.
                other => {
                    self.compression.codec = self.compression.codec.max(Codec::named(other));
                    let name = other.strip_prefix(FROM_NODE.as_bytes());
                    self.node = name.and_then(|name| name.try_into().ok()).or(self.node);
                }
            },
            b"compression" => self.compression.ask_level(integer(value)?, ours)?,
            b"data-end" => self.data_end = u64::try_from(integer(value)?).ok(),
            b"ip-address" => self.ip = Some(ip_address(value)?),
            b"listening-port" => self.port = integer(value)?,
            b"main-ch-client-id" => self.link_client = u64::try_from(integer(value)?).ok(),
            b"rdb-channel" => {
                self.is_channel = boolean(value)?;
                self.rdb_only |= self.is_channel;
            }
            b"rdb-filter-only" => self.filter = filter(value)?,
            b"rdb-only" => self.rdb_only = boolean(value)?,
            b"set-rdb-client-id" => self.channel_client = u64::try_from(integer(value)?).ok(),
            b"version" => {
                let text = core::str::from_utf8(value).unwrap_or_default();
                let major = text.split('.').next().and_then(|major| major.parse().ok());
                self.wants_valkey_format = !self.reads_all_hash_formats
                    && major.is_some_and(|major: u32| major >= VALKEY_WITH_FIELD_EXPIRY);
            }
            _ => {
                return Err(error_text(&[b"ERR Unrecognized REPLCONF option: ", option]));
            }
        }
        Result::Ok(())
    }
}

fn integer(value: &[u8]) -> Result<i64, Vec<u8>> {
    parse_i64(value).ok_or_else(|| b"ERR value is not an integer or out of range".to_vec())
}

fn boolean(value: &[u8]) -> Result<bool, Vec<u8>> {
    match integer(value)? {
        0 => Result::Ok(false),
        1 => Result::Ok(true),
        _ => Err(b"ERR value is out of range, value must between 0 and 1".to_vec()),
    }
}

fn ip_address(value: &[u8]) -> Result<String, Vec<u8>> {
    if value.len() >= MAX_HOST_BYTES {
        return Err(format!(
            "ERR REPLCONF ip-address provided by replica instance is too long: {} bytes",
            value.len()
        )
        .into_bytes());
    }
    match is_host(value) {
        true => Result::Ok(String::from_utf8_lossy(value).into_owned()),
        false => {
            Err(b"ERR REPLCONF ip-address provided by replica instance is no address".to_vec())
        }
    }
}

/// The snapshot contains only the named parts.
fn filter(value: &[u8]) -> Result<Filter, Vec<u8>> {
    if value.iter().filter(|byte| **byte == b'"').count() % 2 == 1 {
        return Err(b"ERR Missing rdb-filter-only values".to_vec());
    }
    let mut filter = Filter {
        data: false,
        functions: false,
    };
    let words = value.split(u8::is_ascii_whitespace);
    for word in words.filter(|word| !word.is_empty()) {
        if !word.eq_ignore_ascii_case(b"functions") {
            return Err(error_text(&[
                b"ERR Unsupported rdb-filter-only option: ",
                word,
            ]));
        }
        filter.functions = true;
    }
    Result::Ok(filter)
}
