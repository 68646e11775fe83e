//! HTTP requests, which a web page can make a browser send to us: their connections are closed.

use super::server_state::{PendingWork, Process};
use crate::client::{Session, alert};
use crate::config::Config;
use crate::face::{LogLevel, Now};

/// Whether the first word of a request is one that HTTP clients send.
pub(crate) fn is_http_request(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

/// Closes the connection of an HTTP client; logs a warning, at most once a minute.
#[cold]
pub(crate) fn close_http(
    process: &mut Process,
    pending: &mut PendingWork,
    config: &Config,
    session: &mut Session,
    now: Now,
) {
    let now_ms = now.mono_ms();
    if process
        .warned_of_http_ms
        .is_none_or(|then| now_ms - then > 60_000)
    {
        process.warned_of_http_ms = Some(now_ms);
        pending.log(
            config,
            LogLevel::Warning,
            "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands to Redis. \
             This is likely due to an attacker attempting to use Cross Protocol Scripting to compromise your Redis \
             instance. Connection aborted.",
        );
    }
    session.set(alert::CLOSING, true);
}
