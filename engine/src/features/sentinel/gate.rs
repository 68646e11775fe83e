//! Keeps strangers from changing a sentinel that has no password of its own, but knows that of its servers.
//!
//! Clients on any machine must still find the primary, and other sentinels must get votes, also from behind NAT.

use alloc::boxed::Box;

use crate::acl::{Acl, UserId};
use crate::client::{Session, limits};
use crate::config::{Config, TlsAuthClients};
use crate::executor::state::view::view;
use crate::executor::table::{Command, flag};
use crate::face::Address;
use crate::sentinel::Sentinel;

view! {
    /// What tells a stranger from a trusted client.
    pub(crate) struct Strangers {
        reads { config: Config, acl: Acl, sentinel: Option<Box<Sentinel>> }
    }
}

/// The error for a command that a stranger may not send.
pub(crate) const DENIED: &str = "DENIED This sentinel watches servers that have a password, and has none itself. Send this command \
     from the machine of one of these servers or of their sentinels, or log in: add a user to the sentinel, or set requirepass";

/// Administrative commands that strangers may send.
const OPEN: &[&str] = &[
    "client|list",
    "sentinel|ckquorum",
    "sentinel|get-master-addr-by-name",
    "sentinel|get-primary-addr-by-name",
    "sentinel|is-master-down-by-addr",
    "sentinel|is-primary-down-by-addr",
    "sentinel|master",
    "sentinel|masters",
    "sentinel|myid",
    "sentinel|primaries",
    "sentinel|primary",
    "sentinel|replicas",
    "sentinel|sentinels",
    "sentinel|slaves",
];

/// Whether a sentinel refuses this command from this client.
#[cold]
pub(crate) fn refuses(cx: &Strangers<'_>, session: &Session, command: &Command) -> bool {
    command.is(flag::ADMIN) && !OPEN.contains(&command.name) && is_stranger(cx, session)
}

/// Whether a client has proved nothing, and is on a machine that the sentinel does not know.
pub(crate) fn is_stranger(cx: &Strangers<'_>, session: &Session) -> bool {
    let (Some(sentinel), Address::Ip(peer), Address::Ip(local)) =
        (cx.sentinel, &session.peer, &session.local)
    else {
        return false;
    };
    let has_certificate =
        local.port() == cx.config.tls_port && cx.config.tls_auth_clients == TlsAuthClients::Yes;
    let has_logged_in = session.user != UserId::DEFAULT || !cx.acl.is_open();
    let is_local = limits::is_local(&session.peer) || peer.ip() == local.ip();
    !(has_certificate || has_logged_in || is_local) && sentinel.is_stranger(peer.ip())
}
