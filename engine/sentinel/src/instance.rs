//! The servers and sentinels of a group.

use super::address::Address;
use super::group::GroupId;
use super::links::LinkId;
use alloc::string::String;
use alloc::vec::Vec;

/// Identifies an instance. Never reused, so a late reply for a removed instance finds nobody.
pub(crate) type InstanceId = u64;

/// What an instance is in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The primary.
    Primary,
    /// A replica.
    Replica,
    /// Another sentinel.
    Sentinel,
}

impl Kind {
    /// The kind's name in events and replies.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Primary => "master",
            Kind::Replica => "slave",
            Kind::Sentinel => "sentinel",
        }
    }
}

/// An instance, as one group sees it.
#[derive(Clone, Debug)]
pub(crate) struct Instance {
    /// What the instance is in its group.
    pub kind: Kind,
    /// The instance's group.
    pub group: GroupId,
    /// The primary's name is that of the group, a replica's its address, a sentinel's its ID.
    pub name: String,
    /// Where the instance is.
    pub address: Address,
    /// A server's run ID, once INFO has told it; a sentinel's ID.
    pub run_id: Option<String>,
    /// The connections to it. A sentinel that watches several groups has one link.
    pub link: LinkId,
    /// The instance is down in our opinion (SDOWN).
    pub down: bool,
    /// When the instance went down last; kept when it is up again.
    pub down_since_ms: Option<u64>,
    /// When the instance was last sent a hello message.
    pub greeted_ms: u64,
    /// SCRIPT KILL was sent, because it is down with a busy script.
    pub script_killed: bool,
    /// What is known of a server.
    pub server: ServerFacts,
    /// What is known of a sentinel.
    pub peer: PeerFacts,
}

/// What the INFO of a server has told.
#[derive(Clone, Debug)]
pub(crate) struct ServerFacts {
    /// The last INFO, for SENTINEL INFO-CACHE.
    pub info: Option<Vec<u8>>,
    /// When the last INFO arrived.
    pub info_ms: Option<u64>,
    /// The role that it reports: [`Kind::Primary`] or [`Kind::Replica`].
    pub role: Kind,
    /// Since when the server reports this role.
    pub role_ms: u64,
    /// The primary that it follows.
    pub primary: Option<(String, u16)>,
    /// When the primary that the server follows last changed.
    pub primary_changed_ms: u64,
    /// Whether the server's link to its primary is up.
    pub primary_link_up: bool,
    /// How long the server's link to its primary has been down, in milliseconds.
    pub primary_link_down_ms: i64,
    /// `replica-priority`.
    pub priority: i64,
    /// The server's replication offset.
    pub offset: u64,
    /// `replica-announced`.
    pub announced: bool,
    /// The server has restarted, and has not answered a ping since: when that was noticed.
    pub rebooted_ms: Option<u64>,
    /// How far the server is on its way to the new primary of a failover.
    pub progress: Progress,
    /// When the server was told to follow the new primary.
    pub told_ms: u64,
}

/// A replica's way to the new primary of a failover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The replica has not been told yet.
    #[default]
    None,
    /// The replica was told.
    Sent,
    /// The replica follows the new primary, and is synchronising.
    Synchronising,
    /// The replica is in sync, or took too long.
    Done,
}

/// What another sentinel has told.
#[derive(Clone, Debug)]
pub(crate) struct PeerFacts {
    /// When the other sentinel's last hello message arrived.
    pub heard_ms: u64,
    /// When the other sentinel last answered whether the primary is down.
    pub answered_ms: u64,
    /// The sentinel says that the primary is down.
    pub says_down: bool,
    /// The sentinel for which it voted.
    pub vote: Option<String>,
    /// The epoch of that vote.
    pub vote_epoch: u64,
}

impl Instance {
    /// A new instance, of which nothing is known yet.
    pub(crate) fn new(
        now_ms: u64,
        kind: Kind,
        group: GroupId,
        name: String,
        address: Address,
        link: LinkId,
    ) -> Instance {
        Instance {
            kind,
            group,
            name,
            address,
            run_id: None,
            link,
            down: false,
            down_since_ms: None,
            greeted_ms: now_ms,
            script_killed: false,
            server: ServerFacts {
                info: None,
                info_ms: None,
                role: kind,
                role_ms: now_ms,
                primary: None,
                primary_changed_ms: now_ms,
                primary_link_up: false,
                primary_link_down_ms: 0,
                priority: 100,
                offset: 0,
                announced: true,
                rebooted_ms: None,
                progress: Progress::None,
                told_ms: 0,
            },
            peer: PeerFacts {
                heard_ms: now_ms,
                answered_ms: now_ms,
                says_down: false,
                vote: None,
                vote_epoch: 0,
            },
        }
    }

    /// Whether the instance is a server, not a sentinel.
    pub(crate) fn is_server(&self) -> bool {
        self.kind != Kind::Sentinel
    }
}
