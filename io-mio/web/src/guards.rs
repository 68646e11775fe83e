//! Keeps other web sites away from the server.
//!
//! Any site may open a WebSocket to any address, and the browser only says who asked: hence the check of `Origin`.
//! A site can also point its own name at this machine (DNS rebinding), and then has the right origin: hence the check
//! of `Host`, which accepts only names that no stranger controls.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::request::Request;
use crate::response::Refusal;

pub(crate) fn check_host(request: &Request, further_names: &[String]) -> Result<(), Refusal> {
    let (name, _) = single_header(request, "host")
        .and_then(split_port)
        .ok_or(Refusal::Malformed)?;
    let known = is_address(name)
        || name.eq_ignore_ascii_case("localhost")
        || further_names
            .iter()
            .any(|known| known.eq_ignore_ascii_case(name));
    known.then_some(()).ok_or(Refusal::UnknownHost)
}

pub(crate) fn check_origin(request: &Request) -> Result<(), Refusal> {
    match is_own_origin(request) {
        Some(true) => Ok(()),
        _ => Err(Refusal::ForeignOrigin),
    }
}

fn is_own_origin(request: &Request) -> Option<bool> {
    let (scheme, authority) = single_header(request, "origin")?.split_once("://")?;
    let default_port = match scheme {
        "http" => 80,
        "https" => 443,
        _ => return None,
    };
    // Only a proxy knows whether the page came with TLS. If it did, a page of the same name without TLS is foreign.
    if scheme == "http"
        && matches!(
            single_header(request, "x-forwarded-proto"),
            Some("https" | "wss")
        )
    {
        return Some(false);
    }
    let (origin_name, origin_port) = split_port(authority)?;
    let (name, port) = split_port(single_header(request, "host")?)?;
    let same_port = origin_port.unwrap_or(default_port) == port.unwrap_or(default_port);
    Some(same_port && origin_name.eq_ignore_ascii_case(name))
}

/// The value of a header that occurs exactly once.
fn single_header<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    let mut values = request.headers().get_all(name).iter();
    match (values.next(), values.next()) {
        (Some(value), None) => value.to_str().ok(),
        _ => None,
    }
}

fn split_port(authority: &str) -> Option<(&str, Option<u16>)> {
    match authority.rsplit_once(':') {
        Some((name, port)) if !authority.ends_with(']') => Some((name, Some(port.parse().ok()?))),
        _ => Some((authority, None)),
    }
}

fn is_address(name: &str) -> bool {
    match name
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        Some(inner) => inner.parse::<Ipv6Addr>().is_ok(),
        None => name.parse::<Ipv4Addr>().is_ok(),
    }
}
