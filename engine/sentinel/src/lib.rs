//! Sentinel as a state machine, compatible with the sentinels of Redis and Valkey.
//!
//! A [`group`] is a primary with its replicas and the sentinels that watch it. All of them are `instance`s, to which
//! `links` lead. Sentinels find each other and hear of new primaries by `hello` messages; replicas are found in the
//! primary's [`info`]. An instance that does not answer is `down` in our opinion, and a primary is down if enough
//! sentinels think so. Then one of them is elected (`election`) to carry out the `failover`: it promotes a replica and
//! has the others follow that one (`reconfigure`). Servers with another role than they should have are corrected
//! (`roles`).
//!
//! # What must be durable before it is sent
//!
//! The configuration file contains what a sentinel must not forget: its ID, epochs, votes and the groups' primaries.
//! Nothing that depends on a change leaves before the file contains it, or the attempt to write it has failed (`saves`).
//!
//! # The order of calls
//!
//! Call [`Sentinel::start`] first, then for each event its method, and [`Sentinel::poll_action`] until it returns
//! `None`. [`Sentinel::tick`] is due at [`Sentinel::deadline`].
//!
//! All times are monotonic. All randomness comes from the seed.
#![no_std]

extern crate alloc;

mod action;
mod address;
mod admin;
mod conf;
mod describe;
mod down;
mod election;
mod events;
pub mod failover;
pub mod group;
mod handover;
mod hello;
mod included;
pub mod info;
mod instance;
mod links;
mod monitor;
mod programs;
mod reconfigure;
mod reply;
mod roles;
mod saves;
mod settings;
mod strangers;
#[cfg(test)]
mod tests;
mod tilt;

pub use action::Action;
pub use address::Address;
pub use conf::{check, program_error};
pub use describe::{Field, Summary};
pub use election::Opinion;
pub use failover::Order;
pub use included::beside_included;
pub use settings::Settings;
pub(crate) use settings::{Options, Periods};

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use group::{Group, GroupId};
use instance::{Instance, InstanceId};
use links::{Channel, Link, LinkId};
use programs::Programs;
use reprise_base::random::Random;
use reprise_base::resp::command_error::CommandError;
use reprise_base::resp::is_plain_name;
use reprise_base::{ConnId, LogLevel, Now};
use saves::Saves;

/// Ticks in a second: from this number to twice as many, at random, so that sentinels that were started together do not
/// ask for votes at the same time.
const TICKS: u64 = 10;

/// Why a request was refused: the error reply, with its code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused(pub String);

impl From<Refused> for CommandError {
    fn from(refused: Refused) -> CommandError {
        CommandError::showing(&[refused.0.as_bytes()])
    }
}

impl Refused {
    /// An error with the code `ERR`.
    fn new(text: impl AsRef<str>) -> Refused {
        Refused(format!("ERR {}", text.as_ref()))
    }

    /// An error that begins with its code.
    fn coded(text: &str) -> Refused {
        Refused(text.into())
    }
}

/// Whether a text can be the ID of a sentinel.
fn is_id(text: &str) -> bool {
    text.len() == 40 && is_plain_name(text.as_bytes()) && !text.contains(',')
}

/// The failures that SENTINEL SIMULATE-FAILURE has asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Simulated {
    /// Exit after being elected.
    pub after_election: bool,
    /// Exit after the promotion.
    pub after_promotion: bool,
}

/// The state of a sentinel.
#[derive(Debug)]
pub struct Sentinel {
    settings: Settings,
    options: Options,
    periods: Periods,
    random: Random,
    my_id: String,
    /// The highest epoch that we know.
    current_epoch: u64,
    groups: BTreeMap<GroupId, Group>,
    instances: BTreeMap<InstanceId, Instance>,
    links: BTreeMap<LinkId, Link>,
    /// The connections of all links.
    conns: BTreeMap<ConnId, (LinkId, Channel)>,
    last_group: GroupId,
    last_instance: InstanceId,
    last_link: LinkId,
    last_conn: u64,
    /// IP addresses of host names, as of the last connection.
    resolved: BTreeMap<String, String>,
    programs: Programs,
    saves: Saves,
    simulated: Simulated,
    /// The sentinel has exited on purpose: nothing is done any more.
    crashed: bool,
    /// Since when TILT lasts.
    tilt: Option<u64>,
    /// How often TILT began.
    tilts: u64,
    last_tick_ms: u64,
    next_tick_us: u64,
    /// The time of the current event.
    now_ms: u64,
    actions: VecDeque<Action>,
}

impl Sentinel {
    /// A sentinel with a random ID that watches nothing. Its connections will be [`ConnId::outgoing`] of the numbers
    /// after `first_conn`.
    pub fn new(settings: Settings, seed: [u8; 32], first_conn: u64, now: Now) -> Sentinel {
        let mut random = Random::new(seed, "sentinel");
        let my_id = String::from_utf8_lossy(&random.hex40()).into_owned();
        Sentinel {
            settings,
            options: Options::default(),
            periods: Periods::default(),
            random,
            my_id,
            current_epoch: 0,
            groups: BTreeMap::new(),
            instances: BTreeMap::new(),
            links: BTreeMap::new(),
            conns: BTreeMap::new(),
            last_group: 0,
            last_instance: 0,
            last_link: 0,
            last_conn: first_conn,
            resolved: BTreeMap::new(),
            programs: Programs::default(),
            saves: Saves::default(),
            simulated: Simulated::default(),
            crashed: false,
            tilt: None,
            tilts: 0,
            last_tick_ms: now.mono_ms(),
            next_tick_us: now.mono_us,
            now_ms: now.mono_ms(),
            actions: VecDeque::new(),
        }
    }

    /// Replaces the settings (a changed configuration).
    pub fn set_settings(&mut self, settings: Settings) {
        self.settings = settings;
    }

    /// Does the periodic work. Harmless before [`Sentinel::deadline`].
    pub fn tick(&mut self, now: Now) {
        self.begin(now);
        if now.mono_us < self.next_tick_us || self.crashed {
            return;
        }
        self.check_tilt();
        for group in self.group_ids() {
            self.run_group(group);
        }
        self.run_programs();
        let ticks = TICKS + self.random_below(TICKS);
        self.next_tick_us = now.mono_us + 1_000_000 / ticks;
        self.settle();
    }

    fn run_group(&mut self, group: GroupId) {
        for id in self.members(group) {
            self.reconnect(id);
            self.send_periodic_requests(id);
            if self.tilt.is_none() {
                self.check_instance(id);
            }
        }
        if self.tilt.is_none() {
            self.check_quorum(group);
            self.start_failover_if_needed(group);
            self.advance_failover(group);
            self.ask_others(group, false);
        }
    }

    /// When [`Sentinel::tick`] is due, in monotonic microseconds.
    pub fn deadline(&self) -> u64 {
        self.next_tick_us
    }

    /// The next action. Call it until it returns `None`.
    #[must_use]
    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Our ID.
    pub fn id(&self) -> &str {
        &self.my_id
    }

    /// Notes the time of an event.
    fn begin(&mut self, now: Now) {
        self.now_ms = now.mono_ms();
    }

    /// Ends an event: what it changed is saved.
    fn settle(&mut self) {
        self.save_if_needed();
    }

    fn act(&mut self, action: Action) {
        if !self.crashed {
            self.actions.push_back(action);
        }
    }

    fn log(&mut self, level: LogLevel, text: String) {
        self.act(Action::Log { level, text });
    }

    /// Exits at once, as SENTINEL SIMULATE-FAILURE has asked for.
    fn crash(&mut self) {
        let text = "Sentinel CRASH because of SENTINEL simulate-failure";
        self.log(LogLevel::Warning, text.into());
        self.act(Action::Exit { code: 99 });
        self.crashed = true;
    }

    /// Milliseconds since then.
    fn elapsed(&self, since_ms: u64) -> u64 {
        self.now_ms.saturating_sub(since_ms)
    }

    /// A random number below `bound`.
    fn random_below(&mut self, bound: u64) -> u64 {
        self.random.below(bound)
    }

    fn group_ids(&self) -> Vec<GroupId> {
        self.groups.keys().copied().collect()
    }

    /// The instances of a group.
    fn members(&self, group: GroupId) -> Vec<InstanceId> {
        let group = self.groups.get(&group);
        group.map_or_else(Vec::new, |group| group.instances().collect())
    }

    /// Checks invariants, for tests and the simulator.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        let mut members = 0;
        for (id, group) in &self.groups {
            assert!(
                group.leader_epoch <= self.current_epoch,
                "a vote in the future"
            );
            for member in group.instances() {
                assert_eq!(self.instances[&member].group, *id);
                members += 1;
            }
        }
        assert_eq!(members, self.instances.len(), "an instance without a group");
        for (id, instance) in &self.instances {
            assert!(self.links[&instance.link].users.contains(id));
        }
        for (link, _) in self.conns.values() {
            assert!(self.links.contains_key(link));
        }
    }
}
