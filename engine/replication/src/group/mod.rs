//! Groups: servers that elect their leader themselves, by `group` or `group-shards`. `docs/internals/groups.md` has the rules.
//!
//! Nobody is promoted from outside: a member is a primary exactly while it leads, and else a replica, if need be of nobody.
//!
//! | file | what it decides |
//! |---|---|
//! | `voter.rs` | what is safe. It has no clock and no initiative, so that a model can check it |
//! | `stamp.rs`, `marks.rs`, `retention.rs` | how new the data is, what is committed, and what a restart may have lost |
//! | `member.rs`, `founding.rs` | whom to follow or to support, and when to stand |
//! | `leadership.rs`, `seating.rs` | when to change the members, to hand over or to step down |
//! | `go_back.rs`, `term_ends.rs` | how a member drops the writes that its leader lacks |
//! | `slack.rs` | how much longer the timeouts are during a very large request |
//! | `shard.rs`, `witnesses.rs` | what differs if the group is a shard of a cluster |
//! | `connect.rs` | what all that means for replication |
//!
//! The engine calls each of [`Group::addresses`] with [`Group::next_status`], at each heartbeat and when there is news.

mod connect;
mod fingerprints;
mod founding;
#[cfg(any(test, feature = "verify"))]
pub(crate) mod fuzz;
mod go_back;
mod lag;
mod leadership;
mod lease;
mod marks;
mod member;
mod message;
#[cfg(test)]
mod model;
mod orders;
mod peers;
#[cfg(feature = "verify")]
mod probe;
mod record;
mod retention;
mod seating;
mod seats;
mod shard;
mod slack;
mod stamp;
mod state_file;
mod status;
mod term_ends;
#[cfg(test)]
mod tests;
mod view;
mod voter;
mod witnesses;

pub use fingerprints::{Fingerprints, PeerSettings};
pub use go_back::Retrace;
pub use orders::{GroupOrder, NOT_LEADER};
#[cfg(feature = "verify")]
pub use probe::GroupProbe;
pub use shard::{Shard, ShardRole};
pub use stamp::{mark_command, mark_text};
pub use view::{GroupView, MemberView};

pub(crate) use go_back::{DIVERGED, GO_BACK};
pub(crate) use message::{GROUP, NOT_NOW, Report};
pub(crate) use stamp::{Id, Position, Term};

use alloc::collections::VecDeque;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use lag::Lag;
use member::Member;
use orders::Pending;
use record::Record;
use reprise_base::{FileId, Now};
use reprise_config::{Config, Endpoint};
use retention::Synced;
use stamp::{Mark, Stamp, parse};
use state_file::StateFile;
use status::{Fitness, Status};
use term_ends::TermEnds;
use witnesses::{Records, Witnesses};

const FILE: FileId = FileId(0x3_0001);

/// Longer statuses are refused. One with two stamps of the most members at the longest addresses is shorter.
const MAX_STATUS_BYTES: usize = 16 << 10;

/// The directives of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupSettings {
    addresses: Vec<Endpoint>,
    /// The cluster says who the members are.
    is_shard: bool,
    /// The member's file, in its `dir`.
    path: String,
    digest: Id,
    timeout_us: u64,
    command_timeout_us: u64,
    /// The part of both timeouts that is [slack].
    slack_us: u64,
    is_witness: bool,
    may_lead: bool,
    sentinel_port: Option<u16>,
}

/// The facts about the server that a member needs from the engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// There are no keys and no functions.
    pub is_blank: bool,
    /// Writes to the disk do not fail.
    pub disk_works: bool,
    /// Writes to the disk fail, and memory holds too much that waits for it.
    pub is_clogged: bool,
    /// No script, transaction or long write is half done.
    pub is_quiet: bool,
    /// The server is to exit, and another should lead.
    pub is_retiring: bool,
    /// The server is completing its files, to exit.
    pub is_stopping: bool,
}

/// What the engine must do for a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupEvent {
    /// The replies that wait for the journal up to this offset may leave. Nobody can tell what becomes of the later ones.
    Unconfirmed {
        /// The journal offset up to which the writes are committed.
        committed: u64,
    },
    /// Answer the [order](crate::Replication::order_group) of the client with this ID.
    Outcome(u64, Result<(), String>),
}

/// This server in a group, if it has one.
#[derive(Debug)]
pub struct Group {
    settings: GroupSettings,
    seed: [u8; 32],
    /// The group decides this server's role. One that is given the directive while it runs keeps its own until it is taken in.
    is_active: bool,
    /// The stamp of a group's data, while there is no `member` to have it.
    stamp: Option<Stamp>,
    term_ends: TermEnds,
    /// This server's member; `None` until the file has been read.
    member: Option<Member>,
    witnesses: Witnesses,
    /// What the cluster has said of the shard, until there is a `member` to have it.
    shard: Option<Shard>,
    /// What the cluster is to be told.
    role: Option<ShardRole>,
    file: StateFile,
    /// What the file had; and what is being written to it, and since when, in monotonic microseconds.
    read: Option<(Option<Record>, Records)>,
    saving: Option<(Record, Records, u64)>,
    /// How far our files have come, and for how long data has waited for them.
    synced: Synced,
    lag: Lag,
    /// See [`Group::set_void`].
    is_void: bool,
    /// Something has happened that the member has not acted on.
    is_stirred: bool,
    /// The status of which the others were last told at once, and how often that has happened.
    announced: Option<Status>,
    news: u64,
    addresses: Vec<Endpoint>,
    orders: VecDeque<Pending>,
    events: VecDeque<GroupEvent>,
    /// Commits have stalled, and waiting clients were told so.
    has_stalled: bool,
    /// In a cluster: since when commands have waited for this server to serve, and whether that is too long.
    unserved_us: Option<u64>,
    is_overdue: bool,
    /// The last obstacle, and when it is to be logged.
    obstacle: Option<(String, Option<u64>)>,
}

/// The name of a member's file. Nodes of a cluster may share a directory.
fn member_file(config: &Config, is_shard: bool) -> String {
    match is_shard {
        true => [&config.cluster_config_file, ".group"].concat(),
        false => "group.conf".into(),
    }
}

/// Why a server must not start with this configuration: its directory is a member's, and the directive for that is missing.
/// It would serve old data, and acknowledge writes that the group drops later. `read` gives the text of a file in `dir`.
pub fn forgotten_membership(
    config: &Config,
    read: impl Fn(&str) -> Option<String>,
) -> Option<String> {
    let directives = [
        ("group HOST:PORT ...", false, config.declares_group()),
        ("group-shards yes", true, config.group_shards),
    ];
    let mut missing = directives
        .into_iter()
        .filter(|(.., is_set)| !is_set && !config.sentinel_mode);
    missing.find_map(|(directive, is_shard, _)| {
        let file = member_file(config, is_shard);
        witnesses::read_file(&read(&file)?).0.ok()?;
        let path = [config.dir.0.trim_end_matches('/'), "/", &file].concat();
        Some(alloc::format!(
            "This server is a member of a group, but the directive '{directive}' is missing. Nothing was changed. \
             Add it to go on as a member. To leave the group for good and keep the data, delete {path}"
        ))
    })
}

impl GroupSettings {
    /// The settings that a configuration gives.
    pub fn of(config: &Config) -> GroupSettings {
        let addresses = config.group.endpoints();
        GroupSettings {
            addresses: addresses.into(),
            is_shard: config.group_shards,
            path: member_file(config, config.group_shards),
            digest: founding::digest(addresses),
            timeout_us: u64::from(config.group_timeout) * 1000,
            command_timeout_us: u64::from(config.group_command_timeout) * 1000,
            slack_us: 0,
            is_witness: config.group_witness,
            may_lead: config.replica_priority != 0 && !config.group_witness,
            sentinel_port: Some(config.group_sentinel_port).filter(|port| *port != 0),
        }
    }

    /// The settings of a witness that this node keeps for another shard.
    fn of_witness(&self) -> GroupSettings {
        GroupSettings {
            timeout_us: self.timeout_us,
            is_witness: true,
            ..GroupSettings::default()
        }
    }

    fn set_slack(&mut self, slack_us: u64) {
        let old_us = core::mem::replace(&mut self.slack_us, slack_us);
        self.timeout_us = self.timeout_us - old_us + slack_us;
        self.command_timeout_us = self.command_timeout_us - old_us + slack_us;
    }

    /// By how many bytes the members may lag behind beyond their output limit.
    pub(crate) fn slack_bytes(&self) -> u64 {
        slack::request_bytes(self.slack_us)
    }

    fn is_set(&self) -> bool {
        self.is_shard || !self.addresses.is_empty()
    }

    fn lease_us(&self) -> u64 {
        self.timeout_us.min(lease::LONGEST_US)
    }

    /// The time between two statuses, in microseconds.
    pub fn heartbeat_us(&self) -> u64 {
        self.lease_us() / 6
    }

    /// The silence after which a member counts as absent, in microseconds.
    pub fn timeout_us(&self) -> u64 {
        self.timeout_us
    }
}

impl Group {
    pub(crate) fn new(seed: [u8; 32]) -> Group {
        Group {
            settings: GroupSettings::default(),
            seed,
            is_active: false,
            stamp: None,
            term_ends: TermEnds::default(),
            member: None,
            witnesses: Witnesses::default(),
            shard: None,
            role: None,
            file: StateFile::new(FILE),
            read: None,
            saving: None,
            synced: Synced::default(),
            lag: Lag::default(),
            is_void: false,
            is_stirred: false,
            announced: None,
            news: 0,
            addresses: Vec::new(),
            orders: VecDeque::new(),
            events: VecDeque::new(),
            has_stalled: false,
            unserved_us: None,
            is_overdue: false,
            obstacle: None,
        }
    }

    /// Applies changed directives. A server does not leave its group while it runs.
    pub fn configure(&mut self, settings: GroupSettings) {
        if let Some(member) = &mut self.member {
            member.settings = settings.clone();
        }
        (self.settings, self.is_stirred) = (settings, true);
    }

    /// Says whether the data in memory has writes that must never be committed. The member does not lead while it has.
    pub fn set_void(&mut self, is_void: bool) {
        self.is_stirred |= core::mem::replace(&mut self.is_void, is_void) != is_void;
    }

    /// Notes that a client's request, which is not complete yet, has grown to this size.
    pub fn note_request(&mut self, now: Now, bytes: u64) {
        if let Some(member) = &mut self.member {
            self.is_stirred |= member.slack.note_request(now.mono_us, bytes);
        }
    }

    /// The group's directives.
    pub fn settings(&self) -> &GroupSettings {
        &self.settings
    }

    /// Whether [`crate::Replication::update_group`] has to be called.
    #[inline]
    pub fn has_work(&self) -> bool {
        self.settings.is_set() || self.stamp.is_some()
    }

    /// Whether the group decides this server's role.
    #[inline]
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// Whether the group decides this server's role, and is a shard of a cluster.
    #[inline]
    pub(crate) fn is_active_shard(&self) -> bool {
        self.is_active && self.settings.is_shard
    }

    /// Whether the member's file has been read.
    pub fn has_started(&self) -> bool {
        self.member.is_some()
    }

    /// Whether this server leads. That alone does not let it [serve](Group::serves_for_us).
    pub fn leads(&self) -> bool {
        (self.member.as_ref()).is_some_and(|member| member.leadership.is_some())
    }

    /// Whether this server leads, and the data that it has inherited is committed.
    pub fn is_established(&self) -> bool {
        (self.member.as_ref()).is_some_and(|member| member.voter.is_established())
    }

    /// Whether this server is about to stop leading, and must not change the data any more.
    pub fn is_handing_over(&self) -> bool {
        let office = self.member.as_ref().and_then(|m| m.leadership.as_ref());
        office.is_some_and(|office| office.is_handing_over())
    }

    /// For how many microseconds this server may execute commands that it has received, on either clock; mostly 0.
    pub fn serves_for_us(&self, now: Now) -> u64 {
        (self.member.as_ref()).map_or(0, |member| member.serves_for_us(now))
    }

    /// Where the leader is, which may be this server, and its term.
    pub fn leader(&self) -> Option<(&Endpoint, u64)> {
        let member = self.member.as_ref()?;
        let term = match member
            .other_leader()
            .filter(|_| member.leadership.is_none())
        {
            Some(status) => status.ballot.term,
            None => member.voter.term(),
        };
        Some((member.address_of(member.leader()?)?, term.number))
    }

    /// [`Group::leader`], if the leader answers our calls at that address.
    pub fn reachable_leader(&self) -> Option<(&Endpoint, u64)> {
        let member = self.member.as_ref()?;
        (self.leader()).filter(|(address, _)| member.peers.at(address) == member.leader())
    }

    /// The address at which the group has this member, if its own `group` still lists that.
    pub fn own_seat(&self) -> Option<&Endpoint> {
        let member = self.member.as_ref()?;
        let address = &member.seats()?.of(member.voter.name())?.address;
        self.settings.addresses.contains(address).then_some(address)
    }

    /// Whether a member is present that runs a release without `GROUP PROVE`.
    pub fn hears_old_release(&self) -> bool {
        (self.member.as_ref()).is_some_and(|m| m.peers.present().any(|status| !status.proves))
    }

    /// Whether this server has a copy of the group's data, however old.
    pub fn has_data(&self) -> bool {
        let voter = self.member.as_ref().map(|member| &member.voter);
        voter.is_some_and(|voter| !voter.is_witness() && voter.stamp().is_some())
    }

    /// Why there is no leader, unless an election is only a matter of time.
    pub fn obstacle(&self) -> Option<&str> {
        self.member.as_ref()?.obstacle.as_deref()
    }

    /// The group as this server sees it.
    pub fn view(&self, now: Now) -> GroupView {
        let starting = || GroupView {
            state: "waiting",
            ..GroupView::default()
        };
        (self.member.as_ref()).map_or_else(starting, |member| member.view(now))
    }

    /// Whether the journal is to be synced without delay, whatever `appendfsync` says.
    pub fn syncs_first(&self) -> bool {
        (self.member.as_ref()).is_none_or(|member| member.voter.syncs_first())
    }

    /// Whether an exit would forget nothing that a disk can still take.
    pub fn is_saved(&self) -> bool {
        let is_saved = |member: &Member| member.local.facts.is_stopping && member.voter.is_saved();
        self.file.is_failing() || self.member.as_ref().is_none_or(is_saved)
    }

    /// The next event. Take them before the actions of replication.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<GroupEvent> {
        self.events.pop_front()
    }

    // ── In a cluster ────────────────────────────────────────────────────────────────────────────

    /// Takes what the cluster knows of this node's shard. True if that has changed.
    pub fn set_shard(&mut self, shard: Shard) -> bool {
        let known = self
            .member
            .as_mut()
            .map_or(&mut self.shard, |m| &mut m.shard);
        let has_changed = known.as_ref() != Some(&shard);
        *known = Some(shard);
        self.is_stirred |= has_changed;
        has_changed
    }

    /// What the cluster has to know; `None` while the group does not decide this node's role.
    pub fn shard_role(&self) -> Option<&ShardRole> {
        const STARTING: &ShardRole = &ShardRole {
            group: None,
            seats: Vec::new(),
            leader: None,
        };
        self.is_active_shard()
            .then(|| self.role.as_ref().unwrap_or(STARTING))
    }

    /// Whether this node is the primary or the leader of its shard, and has not served for `group-command-timeout`.
    pub fn is_overdue(&self) -> bool {
        self.is_overdue
    }

    /// Our answer to a member of another shard that has called this address with this status; `None` while we start.
    ///
    /// # Errors
    /// The status is not valid.
    pub fn answer_as_witness(
        &mut self,
        now: Now,
        address: &Endpoint,
        text: &[u8],
    ) -> Result<Option<String>, &'static str> {
        let (status, Some(host)) = (parse_status(text)?, &mut self.member) else {
            return Ok(None);
        };
        let own = self.witnesses.answer(now, host, (address, status))?;
        Ok(own.map(|status| status.to_string()))
    }

    /// Whether the witness at this address is about to have news. It calls nobody, so it has to be asked again.
    pub fn expects_news_from(&self, address: &Endpoint) -> bool {
        let peers = self.member.as_ref().map(|member| &member.peers);
        let status = peers.and_then(|peers| peers.get(peers.at(address)?));
        address.is_witness() && status.is_some_and(|s| s.is_saving && s.fitness != Fitness::Stuck)
    }

    // ── Statuses ────────────────────────────────────────────────────────────────────────────────

    /// The addresses to call, in ascending order.
    pub fn addresses(&self) -> &[Endpoint] {
        &self.addresses
    }

    /// Increases when the others should get our status without waiting for the next heartbeat.
    pub fn news(&self) -> u64 {
        self.news
    }

    /// Our status, for a call or an answer; `None` while we start.
    pub fn next_status(&mut self, now: Now) -> Option<String> {
        Some(self.member.as_mut()?.next_status(now)?.to_string())
    }

    /// Takes a status that has come as the answer from an address, or in a call.
    ///
    /// # Errors
    /// It is not valid.
    pub fn hear(
        &mut self,
        now: Now,
        from: Option<&Endpoint>,
        text: &[u8],
    ) -> Result<(), &'static str> {
        let status = parse_status(text)?;
        self.is_stirred = true;
        (self.member.as_mut()).map_or(Ok(()), |member| member.hear(now, from, status))
    }

    /// Notes that nobody answers at this address.
    pub fn on_unreachable(&mut self, address: &Endpoint) {
        if let Some(member) = &mut self.member {
            member.peers.note_answer(address, None);
        }
    }

    // ── The stamp ───────────────────────────────────────────────────────────────────────────────

    fn stamp(&self) -> Option<&Stamp> {
        match &self.member {
            Some(member) if !member.voter.is_witness() => member.voter.stamp(),
            _ => self.stamp.as_ref(),
        }
    }

    /// Applies a mark that the data has reached.
    fn apply(&mut self, mark: Mark) {
        let voter = self.member.as_mut().map(|member| &mut member.voter);
        let stamp = match mark {
            Mark::Index(index) => {
                match (voter, &mut self.stamp) {
                    (Some(voter), _) => voter.on_index(index),
                    (None, Some(stamp)) => stamp.position.index = index,
                    (None, None) => {}
                }
                return;
            }
            Mark::Whole(stamp) => Some(stamp),
            Mark::End => None,
        };
        let old = voter
            .as_ref()
            .map_or(self.stamp.as_ref(), |voter| voter.stamp());
        self.term_ends.on_mark(old, stamp.as_ref());
        match voter {
            Some(voter) => voter.on_stamp(stamp),
            None => self.stamp = stamp,
        }
        self.is_stirred = true;
    }
}

fn parse_status(text: &[u8]) -> Result<Status, &'static str> {
    let status = (text.len() <= MAX_STATUS_BYTES).then(|| parse(text).ok());
    status.flatten().ok_or("ERR Invalid status of a member")
}
