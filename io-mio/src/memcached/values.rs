//! The values of memcached's options.
//!
//! Charts pass `-m 64` as one argument, so a value may begin with a space. memcached reads a number up to the first
//! character that is no digit, so units after it are common, too.

use std::net::SocketAddr;

/// A text without the spaces before it.
pub(crate) fn text(value: &str) -> Result<String, String> {
    Ok(value.trim_start().into())
}

/// The number at the start of a value, and the rest.
fn split_number(value: &str) -> Result<(u64, &str), String> {
    let value = value.trim_start();
    let rest = value.trim_start_matches(|c: char| c.is_ascii_digit());
    let number = value[..value.len() - rest.len()].parse();
    Ok((number.map_err(|_| "a number is expected")?, rest))
}

/// A number, which anything may follow.
pub(crate) fn number<T: TryFrom<u64>>(value: &str) -> Result<T, String> {
    T::try_from(split_number(value)?.0).map_err(|_| "the number is too large".into())
}

/// A size in bytes; `unit` is that of a number without one.
fn size(value: &str, unit: u64) -> Result<u64, String> {
    let (whole, rest) = split_number(value)?;
    let after = rest.trim_start_matches(|c: char| c == '.' || c.is_ascii_digit());
    let fraction: f64 = rest[..rest.len() - after.len()].parse().unwrap_or(0.0);
    let unit = match after
        .trim_start()
        .bytes()
        .next()
        .map(|c| c.to_ascii_lowercase())
    {
        Some(b'k') => 1 << 10,
        Some(b'm') => 1 << 20,
        Some(b'g') => 1 << 30,
        _ => unit,
    };
    (whole.checked_mul(unit))
        .and_then(|bytes| bytes.checked_add((fraction * unit as f64) as u64))
        .ok_or_else(|| "the size is too large".into())
}

/// A size in bytes.
pub(crate) fn bytes(value: &str) -> Result<u64, String> {
    size(value, 1)
}

/// The bytes of a size in megabytes.
pub(crate) fn megabytes(value: &str) -> Result<u64, String> {
    size(value, 1 << 20)
}

/// An entry of `-l`: `[notls: | btls: | mtls:][proto[…]:][tag[…]:]host[:port]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// A name or an IP address, without brackets.
    pub host: String,
    /// The entry's own port.
    pub port: Option<u16>,
    /// `notls:`
    pub is_plain: bool,
    /// Whether clients need a certificate, if it says so: `mtls:`, `btls:`.
    pub verifies: Option<bool>,
}

impl Address {
    /// The entries of all such options, each once.
    pub(crate) fn all(values: &[String]) -> Result<Vec<Address>, String> {
        let mut all = Vec::new();
        let entries = values.iter().flat_map(|value| value.split([',', ';']));
        for entry in entries.map(str::trim).filter(|entry| !entry.is_empty()) {
            let address = Address::parse(entry).ok_or(format!("-l {entry} is no address."))?;
            if !all.contains(&address) {
                all.push(address);
            }
        }
        Ok(all)
    }

    fn parse(entry: &str) -> Option<Address> {
        let (kind, mut rest) = match entry.split_once(':') {
            Some((kind @ ("notls" | "btls" | "mtls"), rest)) => (kind, rest),
            _ => ("", entry),
        };
        // Each listener speaks all protocols, and only memcached's proxy reads tags.
        for label in ["proto[", "tag[", "tag_"] {
            if rest.starts_with(label) {
                rest = rest.split_once(':').map_or(rest, |(_, after)| after);
            }
        }
        let (host, port) = match (rest.parse::<SocketAddr>(), rest.split_once(':')) {
            (Ok(address), _) => (address.ip().to_string(), Some(address.port())),
            (_, Some((host, port))) if !port.contains(':') => {
                (host.into(), Some(port.parse().ok()?))
            }
            _ => (rest.trim_matches(['[', ']']).into(), None),
        };
        (!host.is_empty()).then_some(Address {
            host,
            port,
            is_plain: kind == "notls",
            verifies: matches!(kind, "btls" | "mtls").then_some(kind == "mtls"),
        })
    }
}
