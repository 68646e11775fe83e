//! `repl-compression` towards replicas: what is agreed with each, and what its link is sent.
//!
//! Only the bytes on the wire change. Offsets and the backlog count the plain stream.

use super::{Link, LinkState, ReplconfOptions, Serving};
use crate::Context;
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::compression::{Codec, Compression, Content, Packer};

/// What a replica has said about compression.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Offer {
    /// The level that it has asked for in Redis's way, and whether we have agreed.
    level: Option<(i64, bool)>,
    /// The strongest codec among its capabilities. In Valkey's way, a replica takes the weaker ones, too.
    pub codec: Option<Codec>,
}

impl Offer {
    /// Answers `REPLCONF compression`.
    pub(crate) fn ask_level(&mut self, asked: i64, ours: Compression) -> Result<(), Vec<u8>> {
        let answer = match ours {
            Compression::Level(level) if asked == i64::from(level) => Ok(()),
            Compression::Level(level) => Err(format!(
                "ERR Requested level {asked} differs from master's level: {level}"
            )),
            _ => Err("ERR Master has not enabled replication compression".into()),
        };
        self.level = Some((asked, answer.is_ok()));
        answer.map_err(Vec::from)
    }

    /// What a new handshake would come to.
    fn possible(self, ours: Compression) -> Compression {
        match (ours, self.level, self.codec) {
            (Compression::Level(level), Some((asked, _)), _) if asked == i64::from(level) => ours,
            (Compression::Codec(ours), _, Some(its)) => Compression::Codec(ours.min(its)),
            _ => Compression::Off,
        }
    }

    /// What this handshake has come to: our answer about the level binds us, even if the directive has changed since.
    fn agreed(self, ours: Compression) -> Compression {
        match (self.level, self.possible(ours)) {
            (Some((level, true)), _) => Compression::Level(level as u8),
            (_, Compression::Level(_)) => Compression::Off,
            (_, possible) => possible,
        }
    }
}

/// The compression of one link.
#[derive(Debug)]
pub(crate) struct Packing {
    agreed: Compression,
    /// For a streamed snapshot while it is sent, and then for the stream.
    packer: Option<Packer>,
    /// How many bytes have gone into packers, and come out.
    pub totals: (u64, u64),
    /// How much of the stream was packed since the link's output was last empty.
    pub pending_plain: u64,
}

impl Packing {
    pub(super) fn new(options: &ReplconfOptions, ours: Compression) -> Packing {
        Packing {
            agreed: options.compression.agreed(ours),
            packer: None,
            totals: (0, 0),
            pending_plain: 0,
        }
    }

    pub(crate) fn codec(&self) -> Option<Codec> {
        self.agreed.codec()
    }

    /// The bytes to send for the next piece of this content; `None` if it is sent as it is.
    pub(crate) fn pack(&mut self, content: Content, plain: &[u8]) -> Option<Bytes> {
        if self.packer.is_none() {
            self.packer = Packer::new(self.agreed, content);
        }
        let packed = self.packer.as_mut()?.pack(plain);
        self.totals.0 += plain.len() as u64;
        self.totals.1 += packed.len() as u64;
        Some(packed.into())
    }

    /// The last bytes of a snapshot that was packed.
    pub(crate) fn end_snapshot(&mut self) -> Option<Bytes> {
        Some(self.packer.take()?.finish().into())
    }
}

impl Serving {
    /// Closes a link that a new handshake would compress otherwise; its replica continues over a new one. One at a time, so that
    /// the others acknowledge meanwhile.
    pub(super) fn renew_compression(&mut self, cx: &mut Context<'_>) {
        let is_outdated = |link: &&Link| {
            let possible = link.replconf.compression.possible(cx.settings.compression);
            link.state == LinkState::Online && link.streaming && link.packing.agreed != possible
        };
        if let Some(link) = self
            .links
            .iter()
            .find(is_outdated)
            .filter(|_| !self.hold_stream)
        {
            let (conn, name) = (link.conn, link.name());
            cx.out.notice(format!(
                "Disconnecting replica {name}: repl-compression has changed"
            ));
            self.disconnect(cx, conn);
        }
    }
}
