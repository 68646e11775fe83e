//! Full synchronisations over two connections: a replica gets the snapshot over one of its own, and the stream over its
//! link at the same time, so that we keep little of what is written meanwhile. The replica's side
//! (`replica/channel.rs`) shows the messages of both protocols.
//!
//! *Redis's*: the link is a replica's from the start. Its stream begins with the snapshot, and if one of the two
//! connections is lost before the replica has its data, the other is closed.
//!
//! *Valkey's*: the link becomes a replica's when it asks for the stream from the snapshot's offset on. Until then the
//! journal is kept for it ([`Reservation`]).

use super::{Filter, Link, LinkState, ReplconfOptions, Serving};
use crate::{Context, Settings, SyncReply, seconds};
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::journal::Journal;
use reprise_base::{ConnId, Now};
use reprise_value::number::parse_i64;

/// Keeps the journal for a replica whose link has yet to ask for it.
#[derive(Debug)]
pub(crate) struct Reservation {
    /// The client ID of the connection that gets the snapshot.
    client: u64,
    /// The snapshot's offset.
    pub position: u64,
    since_us: u64,
}

/// Whose protocol is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Redis,
    Valkey,
}

/// How to send a replica its snapshot over a second connection, if both sides know how.
pub(super) fn common_way(settings: &Settings, options: &ReplconfOptions) -> Option<Way> {
    let whole = options.eof && !options.rdb_only && options.filter == Filter::ALL;
    let redis = settings.rdb_channel && options.knows_rdb_channel;
    let valkey = settings.dual_channel && options.knows_dual_channel;
    match settings.diskless_sync && whole {
        true if redis => Some(Way::Redis),
        true if valkey => Some(Way::Valkey),
        _ => None,
    }
}

impl Link {
    /// Whether this connection gets only the snapshot, and the stream goes over another one. Such a snapshot is
    /// always streamed: a client that cannot read that gets a file, like any that only wants the snapshot.
    pub(crate) fn is_channel(&self) -> bool {
        self.replconf.is_channel && self.replconf.eof
    }

    /// Whether this link is the second connection of a replica that is shown by its link (Redis's protocol).
    pub(crate) fn is_hidden(&self) -> bool {
        self.replconf.link_client.is_some()
    }

    /// Whether this is the connection for the snapshot of the replica with that link.
    fn serves(&self, link: &Link) -> bool {
        self.is_channel()
            && (self.replconf.link_client == Some(link.client)
                || link.replconf.channel_client == Some(self.client))
    }

    /// The other connection of the same replica, while they depend on each other.
    fn is_partner(&self, other: &Link) -> bool {
        let depends = |link: &Link, channel: &Link| {
            channel.replconf.link_client == Some(link.client)
                && matches!(link.state, LinkState::WaitChannel | LinkState::Background)
                && channel.state != LinkState::Closing
        };
        depends(self, other) || depends(other, self)
    }
}

impl Serving {
    /// Offers a replica that needs a snapshot to send it over a second connection.
    pub(super) fn offer_channel(
        &mut self,
        cx: &mut Context<'_>,
        link: Link,
        way: Way,
    ) -> SyncReply {
        let name = link.name();
        let client = link.client;
        if way == Way::Redis {
            self.add_link(cx, link);
        }
        cx.out.notice(format!(
            "Replica {name} is capable of rdb channel synchronization, and partial sync isn't possible. Full sync will continue with dedicated rdb channel."
        ));
        if way == Way::Valkey {
            return SyncReply::Status("DUALCHANNELSYNC");
        }
        if let Some(link) = self.links.last_mut() {
            link.state = LinkState::WaitChannel;
            let offer = format!("+RDBCHANNELSYNC {client}\r\n");
            link.send(cx.now, cx.out, Bytes::from(offer));
        }
        SyncReply::Taken
    }

    /// Whether REPLCONF may name this client: a link that waits for its snapshot, or a connection that got one.
    pub(crate) fn knows_client(&self, option: &[u8], value: &[u8]) -> bool {
        let Some(client) = parse_i64(value).and_then(|id| u64::try_from(id).ok()) else {
            // Refused as no integer.
            return true;
        };
        if option.eq_ignore_ascii_case(b"main-ch-client-id") {
            let waits = |link: &Link| link.client == client && link.state == LinkState::WaitChannel;
            return self.links.iter().any(waits);
        }
        self.reservations.iter().any(|r| r.client == client)
    }

    /// A snapshot has begun: the links of the replicas that get it over another connection carry the stream from now on.
    pub(crate) fn begin_streams_beside(&mut self, cx: &mut Context<'_>, offset: u64) {
        let begun = |link: &&Link| link.is_channel() && link.state == LinkState::WaitEnd;
        let channels: Vec<_> = (self.links.iter().filter(begun))
            .map(|link| (link.conn, link.client, link.replconf.link_client))
            .collect();
        for (conn, client, link_client) in channels {
            let Some(id) = link_client else {
                self.reservations.push(Reservation {
                    client,
                    position: offset,
                    since_us: cx.now.mono_us,
                });
                continue;
            };
            let waits =
                |link: &&mut Link| link.client == id && link.state == LinkState::WaitChannel;
            let Some(link) = self.links.iter_mut().find(waits) else {
                self.disconnect(cx, conn);
                continue;
            };
            link.state = LinkState::Background;
            link.position = offset;
            link.streaming = true;
            cx.out.notice(format!(
                "Starting to deliver RDB and replication stream to replica: {}",
                link.name()
            ));
        }
    }

    /// A replica's link continues where its snapshot ends. True if it gets that over another connection.
    pub(super) fn take_reservation(&mut self, link: &Link) -> bool {
        let before = self.reservations.len();
        let client = link.replconf.channel_client;
        self.reservations.retain(|r| Some(r.client) != client);
        self.reservations.len() < before
    }

    /// Releases what is kept for links that did not come, or that came too late.
    pub(super) fn expire_reservations(&mut self, cx: &Context<'_>) {
        let timeout = seconds(cx.settings.timeout_s);
        let most = match cx.settings.output_hard_bytes {
            0 => u64::MAX,
            hard => hard.max(cx.settings.backlog_bytes),
        };
        self.reservations.retain(|r| {
            cx.now.mono_us.saturating_sub(r.since_us) <= timeout
                && cx.journal.end().saturating_sub(r.position) < most
        });
    }

    /// The connection that depends on a lost one.
    pub(super) fn partner(&self, lost: &Link) -> Option<ConnId> {
        let partner = self.links.iter().find(|link| link.is_partner(lost))?;
        Some(partner.conn)
    }

    /// Whether a replica that gets its snapshot over another connection has been lost: that connection has not come, or
    /// is gone, and the replica is silent. (Redis says nothing while it loads a snapshot.)
    pub(super) fn is_lost_without_channel(&self, link: &Link, late: impl Fn(u64) -> bool) -> bool {
        let silent = match link.state {
            LinkState::WaitChannel => late(link.since_us),
            LinkState::Background => link.replconf.reads_all_hash_formats && late(link.ack_us),
            _ => false,
        };
        silent && !self.links.iter().any(|channel| channel.serves(link))
    }

    /// A replica is not silent while it gets its snapshot.
    pub(super) fn note_channels(&mut self, now: Now) {
        for index in 0..self.links.len() {
            let link = &self.links[index];
            let served = || self.links.iter().any(|channel| channel.serves(link));
            if link.state == LinkState::Background && served() {
                self.links[index].ack_us = now.mono_us;
            }
        }
    }

    /// The oldest offset that is kept for links that have yet to come.
    pub(super) fn reserved_from(&self) -> Option<u64> {
        let positions = self.reservations.iter().map(|r| r.position);
        positions.chain(self.recall.kept_from()).min()
    }

    /// How many replicas have yet to ask for the stream after their snapshot.
    pub(crate) fn reservation_count(&self) -> usize {
        self.reservations.len()
    }
}

/// The database that is selected in the stream after a snapshot; -1 if the stream begins with SELECT.
pub(crate) fn selected_db(journal: &Journal) -> i64 {
    journal.db().map_or(-1, i64::from)
}

/// The name of a replica's state while it gets the snapshot over another connection.
pub(crate) fn background_state(link: &Link) -> &'static str {
    match link.replconf.channel_client {
        Some(_) => "bg_transfer",
        None => "send_bulk_and_stream",
    }
}
