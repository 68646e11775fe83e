//! Finds loops: servers that follow each other, so that none of them is a primary.
//!
//! A replica that has replicas of its own adds `PROBE name:hops` to an acknowledgement, when its link comes up and once
//! a second. Each replica passes the probes of its replicas on to its primary. A server that gets its own probe back
//! closes the link to its primary. Redis and Valkey ignore probes, so a loop through one of them is not found.

use super::{Following, State};
use crate::Context;
use crate::id::ReplId;
use crate::primary::Serving;
use alloc::format;
use core::fmt;

/// The option of REPLCONF ACK.
pub(crate) const PROBE: &[u8] = b"PROBE";

/// How often a probe is passed on. (That of a replica beside a loop would go round for ever.)
const MAX_HOPS: u8 = 64;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Probe {
    sender: ReplId,
    hops: u8,
}

impl Probe {
    pub(crate) fn parse(text: &[u8]) -> Option<Probe> {
        let (sender, hops) = core::str::from_utf8(text).ok()?.split_once(':')?;
        Some(Probe {
            sender: ReplId::parse(sender.as_bytes())?,
            hops: hops.parse().ok()?,
        })
    }

    /// This server's probe, if we have replicas through which it could come back.
    pub(super) fn of(cx: &Context<'_>, serving: &Serving) -> Option<Probe> {
        let sender = cx.ids.first();
        (!serving.links.is_empty()).then_some(Probe { sender, hops: 0 })
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.sender, self.hops)
    }
}

impl Following {
    /// A probe from one of our replicas.
    pub(crate) fn on_probe(&mut self, cx: &mut Context<'_>, probe: Probe) {
        let State::Connected {
            pre_psync: false, ..
        } = self.state
        else {
            return;
        };
        if probe.sender == cx.ids.first() {
            cx.out.warning(format!(
                "Refusing to replicate in a loop: {}:{} is itself a replica of this server, or of one of its replicas. Make one of them a primary with REPLICAOF NO ONE.",
                self.host, self.port
            ));
            self.leave(cx);
        } else if probe.hops < MAX_HOPS {
            let hops = probe.hops + 1;
            self.send_ack_with(cx, Some(Probe { hops, ..probe }));
        }
    }
}
