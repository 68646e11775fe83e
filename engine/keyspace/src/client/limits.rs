//! Limits for clients: idle time and output buffers.

use core::net::IpAddr;

use super::{Session, alert};
use crate::config::{DataConfig, OutputLimit};
use crate::face::{Address, Now};

/// Whether the peer is on this machine.
pub fn is_local(peer: &Address) -> bool {
    match peer {
        Address::Ip(socket) => match socket.ip() {
            IpAddr::V4(ip) => ip.octets() == [127, 0, 0, 1],
            IpAddr::V6(ip) => ip == core::net::Ipv6Addr::LOCALHOST,
        },
        Address::Unix(_) => true,
    }
}

/// Whether a client was idle for longer than the directive `timeout` allows.
pub fn idle(session: &Session, timeout_s: u32, now: Now) -> bool {
    let exempt = alert::REPLICA | alert::MONITORS | alert::TRUSTED | alert::CLOSING;
    let silent_ms = now.mono_ms().saturating_sub(session.active_ms);
    timeout_s > 0
        && session.alerts & (exempt | alert::SUBSCRIBED | alert::FORWARDED | alert::TUNNEL) == 0
        && session.blocked.is_none()
        && silent_ms / 1000 > u64::from(timeout_s)
}

/// The output limit before authentication: such a client gets only errors.
const MAX_UNAUTHENTICATED_OUTPUT: u64 = 32 << 10;

/// Output that no limit concerns: that of Redis's buffer for short replies, so that a low limit admits them.
pub(crate) const EXEMPT_OUTPUT: u64 = 16 << 10;

/// Further output counts in blocks of this size, as it does in Redis, so that the same replies exceed a limit.
const OUTPUT_BLOCK: u64 = 20 << 10;

/// Whether a client exceeds `client-output-buffer-limit`. Replicas have a limit of their own, in `replication`. A node that
/// forwards commands limits their clients itself.
#[inline(always)]
pub fn overrun(session: &mut Session, config: &DataConfig, now: Now) -> bool {
    !is_exempt(session) && exceeds_limit(session, config, now)
}

/// Whether a client has too little output for any limit, and had so before.
#[inline(always)]
pub fn is_exempt(session: &Session) -> bool {
    session.out.pending() <= EXEMPT_OUTPUT && session.above_soft_limit_since_ms.is_none()
}

fn exceeds_limit(session: &mut Session, config: &DataConfig, now: Now) -> bool {
    if session.is(alert::UNAUTHENTICATED) && session.out.pending() > MAX_UNAUTHENTICATED_OUTPUT {
        return !session.is(alert::REPLICA | alert::CLOSING);
    }
    let limits = &config.client_output_buffer_limit;
    let limit = if session.is(alert::SUBSCRIBED) {
        limits.pubsub
    } else {
        limits.normal
    };
    if limit == OutputLimit::default()
        || session.is(alert::REPLICA | alert::CLOSING | alert::TUNNEL)
        || session.author.is_some()
    {
        return false;
    }
    let waiting = session.out.pending().saturating_sub(EXEMPT_OUTPUT);
    let waiting = waiting.next_multiple_of(OUTPUT_BLOCK);
    let above = |bytes: u64| bytes > 0 && waiting > bytes;
    if !above(limit.soft_bytes) {
        session.above_soft_limit_since_ms = None;
        return above(limit.hard_bytes);
    }
    let since = *session
        .above_soft_limit_since_ms
        .get_or_insert(now.mono_ms());
    above(limit.hard_bytes) || now.mono_ms().saturating_sub(since) / 1000 > limit.soft_seconds
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::{ConnId, Listener};

    fn session() -> Session {
        let address = || Address::Unix("/s".into());
        Session::new(
            1,
            ConnId::accepted(0, 0),
            Listener::Unix,
            address(),
            address(),
            Now::default(),
        )
    }

    fn at_s(seconds: u64) -> Now {
        Now {
            mono_us: seconds * 1_000_000,
            unix_us: 0,
        }
    }

    #[test]
    fn the_soft_limit_must_be_exceeded_continuously() {
        let mut config = DataConfig::default();
        config.client_output_buffer_limit.normal = OutputLimit {
            hard_bytes: 10 * OUTPUT_BLOCK,
            soft_bytes: OUTPUT_BLOCK,
            soft_seconds: 5,
        };
        const BLOCK: usize = OUTPUT_BLOCK as usize;
        let mut session = session();
        session.out.raw(&[0; EXEMPT_OUTPUT as usize + BLOCK]);
        assert!(!overrun(&mut session, &config, at_s(0)));
        session.out.raw(&[0; 10]);
        assert!(!overrun(&mut session, &config, at_s(0)));
        assert!(!overrun(&mut session, &config, at_s(5)));
        session.out.advance(15);
        assert!(!overrun(&mut session, &config, at_s(6)));
        session.out.raw(&[0; 20]);
        assert!(!overrun(&mut session, &config, at_s(7)));
        assert!(overrun(&mut session, &config, at_s(13)));
        session.out.advance(25);
        assert!(!overrun(&mut session, &config, at_s(14)));
        session.out.raw(&[0; 9 * BLOCK]);
        assert!(!overrun(&mut session, &config, at_s(14)));
        session.out.raw(&[0; 11]);
        assert!(overrun(&mut session, &config, at_s(14)));
    }

    #[test]
    fn idle_time_counts_from_the_last_request() {
        let mut session = session();
        assert!(!idle(&session, 10, at_s(10)));
        assert!(idle(&session, 10, at_s(11)));
        session.active_ms = 5_000;
        assert!(!idle(&session, 10, at_s(11)));
        session.set(alert::REPLICA, true);
        assert!(!idle(&session, 10, at_s(1000)));
    }
}
