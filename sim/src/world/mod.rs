//! The world: nodes, clients and the network, with one event queue and all checkers.
//!
//! During warm-up and chaos, operations and faults happen at the times of the plan. From `chaos_until` on there are no
//! new faults. Some nodes stay away while the others must serve every key; then everything is healed, replicas catch
//! up, and all nodes are restarted (see `phases`).

use crate::acl_client::{self, AclClient};
use crate::apps::{Application, Job};
use crate::checkers::aborted_syncs::AbortedSyncs;
use crate::checkers::copies::Copies;
use crate::checkers::full_syncs::FullSyncs;
use crate::checkers::primary_terms::PrimaryTerms;
use crate::checkers::progress::Progress;
use crate::checkers::refusals::Reason;
use crate::checkers::replication::Replication;
use crate::checkers::sentinel::Sentinels;
use crate::checkers::sentinel_choice::SentinelChoice;
use crate::checkers::stream::Stream;
use crate::checkers::tilt::Tilt;
use crate::checkers::write_errors::WriteErrorChecker;
use crate::checkers::write_pauses::WritePauses;
use crate::checkers::{Invariant, Kind as Breach, Violation, timeouts};
use crate::client::{Client, Context, ExpectedErrors};
use crate::disk::{Disk, DiskEvent};
use crate::faults::Fault;
use crate::full_load;
use crate::history::{History, Outcome as Fate};
use crate::marks::Marks;
use crate::network::{NetEvent, Network};
use crate::node::Node;
use crate::operator::Operator;
use crate::panics;
use crate::plan::{Kind, Plan};
use crate::probe::DumpedKey;
use crate::rng::{Concern, Rng};
use crate::scenario;
use crate::script_debug_client::{self, ScriptDebugClient};
use crate::small_set::SmallSet;
use crate::story::{self, Recorder, What};
use crate::time::{Micros, NodeClock, Queue};
use cluster::ClusterCheckers;
use refusals::RefusalCheckers;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

mod apps;
mod cluster;
mod faults;
mod full_syncs;
mod group;
mod group_phases;
mod history;
mod membership;
mod mistakes;
mod nodes;
mod phases;
mod refusals;
mod repair;
mod report;
mod resharding;
mod shards;
mod slot_table;
mod strangers;

/// What a run records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Record the story: faults, phases, roles, operations and violations.
    pub story: bool,
    /// Record the messages between nodes, too.
    pub messages: bool,
    /// Record the nodes' logs, too.
    pub logs: bool,
    /// The engines keep a change log and go in single steps, as in the player of a recording.
    pub as_replay: bool,
}

/// The result of a run.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Broken invariants in order of their detection.
    pub violations: Vec<Violation>,
    /// A hash of all events (X1).
    pub trace: u64,
    /// Duration in simulated time.
    pub lasted: Micros,
    /// Number of events.
    pub events: u64,
    /// Number of operations that were answered, refused, and of unknown outcome.
    pub fates: [usize; 3],
    /// Number of answered operations for which the linearizability search has found an order.
    pub explained: usize,
    /// Number of primary terms.
    pub terms: usize,
    /// Number of faults that were injected.
    pub faults: usize,
    /// Time from the healing of all nodes until all key groups were read.
    pub recovered_in: Option<Micros>,
    /// Time until the core served every key while other nodes were away.
    pub core_served_in: Option<Micros>,
    /// Coverage marks.
    pub marks: Marks,
    /// The recorded events.
    pub story: Vec<story::Event>,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Net(NetEvent),
    Wake { node: u16 },
    Disk { node: u16, boot: u32 },
    Client { client: u16 },
    Operator,
    AclClient,
    ScriptDebugClient,
    App { app: u16 },
    Boot { node: u16 },
    Fault { index: u32 },
    EndFault { index: u32 },
    Heal,
    CheckPhase,
}

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Event {
        Event::Net(event)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Chaos,
    /// Some nodes stay away; the core must serve every key.
    Core,
    /// After blunders: settings are restored, and the nodes of a cluster emptied.
    Repair,
    /// The emptied nodes form a new cluster.
    Rebuild,
    /// All nodes are healed; every key is read.
    Audit,
    /// Replicas catch up, and slot maps agree.
    Converge,
    /// All nodes are shut down gracefully and restarted.
    Restart,
    Over,
}

struct World<'p> {
    plan: &'p Plan,
    options: Options,
    now: Micros,
    queue: Queue<Event>,
    /// For each node: the times at which the queue has an [`Event::Wake`] for it.
    queued_wakes: Vec<SmallSet<Micros>>,
    net: Network,
    nodes: Vec<Node>,
    clients: Vec<Client>,
    operator: Operator,
    acl_client: Option<AclClient>,
    script_debug_client: Option<ScriptDebugClient>,
    apps: Vec<Box<dyn Application>>,
    cpu: Rng,
    history: History,
    terms: PrimaryTerms,
    replication: Replication,
    stream: Stream,
    copies: Copies,
    aborted_syncs: Vec<AbortedSyncs>,
    full_syncs: FullSyncs,
    /// Faults that wait for a full synchronisation.
    awaiting_sync: Vec<Fault>,
    cluster: ClusterCheckers,
    sentinels: Sentinels,
    /// For each running Sentinel: the checkers of its process.
    watchers: BTreeMap<u16, (Tilt, SentinelChoice)>,
    write_errors: WriteErrorChecker,
    write_pauses: WritePauses,
    refusals: RefusalCheckers,
    progress: Vec<Progress>,
    /// For each node: what the checkers have last seen of it.
    observed: Vec<Option<nodes::Observed>>,
    /// For each node: the owners of slots in its last view.
    owners: Vec<BTreeSet<u16>>,
    marks: Marks,
    violations: Vec<Violation>,
    phase: Phase,
    /// Packets may have been damaged so that no node can notice it, or an owner of slots was reset: from then on only panics count.
    promises_nothing: bool,
    phase_since: Micros,
    /// When a node was last seen loading with `key-load-delay`. The time limit of a phase starts after that.
    slow_load_at: Micros,
    trace: u64,
    events: u64,
    wakes: u64,
    faults: usize,
    recovered_in: Option<Micros>,
    core_served_in: Option<Micros>,
    /// Nodes that stay away in the phase `Core`.
    kept_away: BTreeSet<u16>,
    /// For each node: when it last had a working link to the primary that it has followed since, and with which replication id.
    followed: BTreeMap<u16, (Micros, [u8; 40])>,
    /// The intended primary (kind `replicated`).
    intended_primary: u16,
    expected_errors: ExpectedErrors,
    /// Nodes that got SIGTERM, with their data at that time.
    shutting_down: BTreeMap<u16, Option<Vec<DumpedKey>>>,
    /// Nodes that were restarted after a graceful shutdown, with the data that they must have after loading.
    restarted: BTreeMap<u16, Vec<DumpedKey>>,
    /// Slots whose keys a node has found in its files, though another one owns them, and has left to the operator.
    reported_slots: BTreeSet<u16>,
    /// Nodes whose next process is of the new version.
    upgraded: BTreeSet<u16>,
    /// The mistakes that operators make when they restart nodes.
    habits: BTreeMap<u16, mistakes::Habit>,
    /// Replicas that were told to reset themselves, each with a slot of its shard.
    dismissed: BTreeMap<u16, u16>,
    /// Kept only where each shard is a group.
    shards: crate::resharding::Shards,
    /// For each node: the files of its last backup.
    backups: BTreeMap<u16, BTreeMap<String, Vec<u8>>>,
    /// The faults of the plan, and then those that were aimed and have found their node.
    schedule: Vec<Fault>,
    group: group::GroupState,
    story: Recorder,
}

/// Runs a plan and checks all invariants.
pub fn run(plan: &Plan, options: Options) -> Outcome {
    crate::planted::plant(plan.planted);
    if cfg!(panic = "abort") {
        panics::enter_world(plan.replay());
    }
    let run = AssertUnwindSafe(|| {
        if plan.kind == Kind::FullLoad {
            return full_load::run(plan);
        }
        let mut world = World::new(plan, options);
        world.run();
        world.judge()
    });
    // A world reports the panics of its nodes' turns itself, with their time. No other may end a swarm, either.
    let mut outcome = catch_unwind(run).unwrap_or_else(|panic| {
        let text = format!("the world panicked: {}", panics::describe(panic.as_ref()));
        Outcome {
            violations: vec![Violation::new(Invariant::NoPanic, 0, text)],
            ..Outcome::default()
        }
    });
    outcome
        .violations
        .retain(|found| plan.checks(found.invariant));
    outcome
}

/// Runs a plan a second time, as a recording would be played. That must give the same outcome (X1).
pub fn run_again(plan: &Plan, first: &Outcome) -> Option<Violation> {
    let options = Options {
        as_replay: true,
        ..Options::default()
    };
    let second = run(plan, options).trace;
    (first.trace != second && plan.checks(Invariant::Determinism)).then(|| {
        let text = format!(
            "two runs differ: traces {:016x} and {second:016x}",
            first.trace
        );
        Violation::new(Invariant::Determinism, first.lasted, text)
    })
}

impl<'p> World<'p> {
    fn new(plan: &'p Plan, options: Options) -> World<'p> {
        let count = plan.programs.len();
        let servers = plan.servers();
        // The last hosts are the operator, the ACL client, the script debug client and the applications.
        let extra_hosts = count + plan.clients.len();
        let hosts = extra_hosts + 3 + plan.apps.len();
        let seed = plan.seed;
        let mut nodes = Vec::new();
        for (index, program) in plan.programs.iter().enumerate() {
            let id = index as u16;
            let (skew, drift) = plan.clocks[index];
            let mut disk = Disk::new(plan.disk, Rng::new(seed, Concern::Disk(id)));
            disk.restore(&plan.files(id));
            let seeds = Rng::new(seed, Concern::Engine(id));
            let clock = NodeClock::new(skew, drift);
            let mut node = Node::new(id, clock, disk, program.clone(), seeds);
            node.replays = options.as_replay;
            node.sentinels = servers..count as u16;
            node.plain_nodes.clone_from(&plan.plain_nodes);
            let is_garbled = |(_, fault): &(Micros, Fault)| matches!(fault, Fault::Garble { node, .. } if *node == id);
            node.bus_damage = plan
                .faults
                .iter()
                .any(is_garbled)
                .then(|| Rng::new(seed, Concern::BusDamage(id)));
            nodes.push(node);
        }
        let clients = plan.clients.iter().enumerate().map(|(index, client)| {
            let id = index as u16;
            let rng = Rng::new(seed, Concern::Client(id));
            Client::new(
                id,
                (count + index) as u16,
                client.settings,
                rng,
                client.ops.clone(),
            )
        });
        let mut queue = Queue::default();
        for node in 0..count as u16 {
            queue.push(0, Event::Boot { node });
        }
        for (index, (at, _)) in plan.faults.iter().enumerate() {
            queue.push(
                *at,
                Event::Fault {
                    index: index as u32,
                },
            );
        }
        for client in 0..plan.clients.len() as u16 {
            queue.push(0, Event::Client { client });
        }
        let acl_client = plan.acl_client.then(|| {
            let rng = Rng::new(seed, Concern::AclClient);
            AclClient::new(extra_hosts as u16 + 1, servers, rng, plan.chaos_until)
        });
        if let Some(at) = acl_client
            .as_ref()
            .and_then(|acl_client| acl_client.wake_at)
        {
            queue.push(at, Event::AclClient);
        }
        let script_debug_client = plan.script_debug_client.then(|| {
            let rng = Rng::new(seed, Concern::ScriptDebugClient);
            let host = extra_hosts as u16 + 2;
            ScriptDebugClient::new(host, servers, plan.groups, rng, plan.chaos_until)
        });
        if let Some(at) = script_debug_client
            .as_ref()
            .and_then(|script_debug_client| script_debug_client.wake_at)
        {
            queue.push(at, Event::ScriptDebugClient);
        }
        let mut apps = Vec::new();
        for (app, own) in (0..).zip(&plan.apps) {
            let (host, rng) = (
                extra_hosts as u16 + 3 + app,
                Rng::new(seed, Concern::App(app)),
            );
            if own.job == Job::Intrude {
                nodes.iter_mut().for_each(|node| node.intruder = Some(host));
            }
            let new = crate::apps::start(*own, plan, host, rng);
            new.wake_at()
                .inspect(|at| queue.push(*at, Event::App { app }));
            apps.push(new);
        }
        queue.push(plan.chaos_until, Event::Heal);
        let value_bytes = plan.clients.iter().map(|client| client.settings.large);
        World {
            plan,
            options,
            now: 0,
            queue,
            queued_wakes: (0..count).map(|_| SmallSet::default()).collect(),
            net: Network::new(hosts, plan.net, Rng::new(seed, Concern::Network)),
            nodes,
            clients: clients.collect(),
            operator: Operator::new(extra_hosts as u16),
            acl_client,
            script_debug_client,
            apps,
            cpu: Rng::new(seed, Concern::Cpu),
            history: History::default(),
            terms: PrimaryTerms::new(plan.programs.len()),
            replication: Replication::default(),
            stream: Stream::default(),
            copies: Copies::default(),
            aborted_syncs: vec![AbortedSyncs::default(); count],
            full_syncs: FullSyncs::default(),
            awaiting_sync: Vec::new(),
            cluster: ClusterCheckers::new(plan),
            sentinels: Sentinels::new(
                (servers..count as u16)
                    .map(|node| (node, scenario::name(node).into_bytes()))
                    .collect(),
            )
            .with_quorum_of(plan.programs.last()),
            watchers: BTreeMap::new(),
            write_errors: WriteErrorChecker::default(),
            write_pauses: WritePauses::default(),
            refusals: RefusalCheckers::default(),
            progress: vec![Progress::new(value_bytes.max().unwrap_or(0)); count],
            observed: vec![None; count],
            owners: vec![BTreeSet::new(); count],
            marks: Marks::default(),
            violations: Vec::new(),
            phase: Phase::Chaos,
            promises_nothing: false,
            phase_since: 0,
            slow_load_at: 0,
            trace: seed,
            events: 0,
            wakes: 0,
            faults: 0,
            recovered_in: None,
            core_served_in: None,
            kept_away: BTreeSet::new(),
            followed: BTreeMap::new(),
            intended_primary: 0,
            expected_errors: ExpectedErrors::of(plan),
            shutting_down: BTreeMap::new(),
            restarted: BTreeMap::new(),
            reported_slots: BTreeSet::new(),
            upgraded: BTreeSet::new(),
            habits: BTreeMap::new(),
            dismissed: BTreeMap::new(),
            shards: Default::default(),
            backups: BTreeMap::new(),
            schedule: plan.faults.iter().map(|(_, fault)| *fault).collect(),
            group: Default::default(),
            story: Recorder::default(),
        }
    }

    fn run(&mut self) {
        self.withhold_directives();
        self.hand_out_snapshots();
        while self.phase != Phase::Over && self.violations.is_empty() {
            self.deliver_notices();
            let Some((at, event)) = self.queue.pop() else {
                self.violations.push(Violation::new(
                    Invariant::RequestsEnd,
                    self.now,
                    "nothing happens any more".into(),
                ));
                return;
            };
            self.now = at;
            self.events += 1;
            if self.events > 20_000_000 {
                let text = "twenty million events: something spins".into();
                self.violations
                    .push(Violation::new(Invariant::Progress, self.now, text));
                return;
            }
            self.handle_event(event);
            self.violations.retain(|found| {
                self.plan.checks(found.invariant)
                    && (found.invariant == Invariant::NoPanic || !self.promises_nothing)
            });
        }
    }

    /// Delivers the network's notices and schedules its events, until there are none left.
    fn deliver_notices(&mut self) {
        loop {
            for (at, event) in self.net.schedule.drain(..) {
                self.queue.push(at, event.into());
            }
            self.history
                .server_closed
                .extend(self.net.server_closed.drain(..));
            let Some((host, end, notice)) = self.net.notices.pop_front() else {
                return;
            };
            let host = usize::from(host);
            if host < self.nodes.len() {
                self.nodes[host].on_notice(self.now, &mut self.net, end, &notice);
                self.schedule_node(host as u16);
            } else if let Some(client) = self.clients.get_mut(host - self.nodes.len()) {
                let mut env = Context {
                    now: self.now,
                    net: &mut self.net,
                    history: &mut self.history,
                    violations: &mut self.violations,
                    marks: &mut self.marks,
                    expected: self.expected_errors,
                };
                let before = client.wake_at;
                client.on_notice(&mut env, end, &notice);
                if let Some(at) = client.wake_at.filter(|_| client.wake_at != before) {
                    self.queue.push(
                        at,
                        Event::Client {
                            client: (host - self.nodes.len()) as u16,
                        },
                    );
                }
            } else if host == self.nodes.len() + self.clients.len() {
                self.operator
                    .on_notice(self.now, &mut self.net, end, &notice);
            } else if host == self.nodes.len() + self.clients.len() + 1 {
                self.with_acl_client(|acl_client, env| acl_client.on_notice(env, end, &notice));
            } else if let Some(app) = host.checked_sub(self.nodes.len() + self.clients.len() + 3) {
                self.with_app(app as u16, |app, env| app.on_notice(env, end, &notice));
            } else {
                self.with_script_debug_client(|script_debug_client, env| {
                    script_debug_client.on_notice(env, end, &notice)
                });
            }
        }
    }

    fn handle_event(&mut self, event: Event) {
        let now = self.now;
        match event {
            Event::Net(event) => self.net.on_event(now, event),
            Event::Wake { node } => {
                self.queued_wakes[usize::from(node)].remove(&now);
                if self.nodes[usize::from(node)].wake_at == Some(now) {
                    self.wake(node);
                }
            }
            Event::Disk { node, boot } => {
                let found = &mut self.nodes[usize::from(node)];
                if found.boots == boot && found.running() {
                    if let Some(due) = found.on_disk(now) {
                        self.queue.push(due, Event::Disk { node, boot });
                    }
                    // A slow or paused process handles the answer later.
                    let heard = self.nodes[usize::from(node)].ready_at(now);
                    for seen in std::mem::take(&mut self.nodes[usize::from(node)].disk.events_seen)
                    {
                        let at = if seen.is_failure() { heard } else { now };
                        self.write_errors.observe(node, at, &seen);
                        if matches!(seen, DiskEvent::Sync { .. } | DiskEvent::SyncDir { .. }) {
                            let synced = &self.nodes[usize::from(node)];
                            self.apps.iter_mut().for_each(|app| app.on_sync(synced));
                        }
                    }
                    self.add_to_trace(3, u64::from(node));
                    self.schedule_node(node);
                }
            }
            Event::Client { client: id } => {
                let client = &mut self.clients[usize::from(id)];
                if client.wake_at.is_some_and(|at| at <= now) {
                    let mut env = Context {
                        now,
                        net: &mut self.net,
                        history: &mut self.history,
                        violations: &mut self.violations,
                        marks: &mut self.marks,
                        expected: self.expected_errors,
                    };
                    client.tick(&mut env);
                    if let Some(at) = client.wake_at {
                        self.queue.push(at, Event::Client { client: id });
                    }
                }
            }
            Event::Operator => {
                if let Some(at) = self.operator.tick(now, &mut self.net) {
                    self.queue.push(at, Event::Operator);
                }
            }
            Event::AclClient => self.with_acl_client(|acl_client, env| {
                if acl_client.wake_at.is_some_and(|at| at <= env.now) {
                    acl_client.tick(env);
                }
            }),
            Event::ScriptDebugClient => {
                self.with_script_debug_client(|script_debug_client, env| {
                    if script_debug_client.wake_at.is_some_and(|at| at <= env.now) {
                        script_debug_client.tick(env);
                    }
                })
            }
            Event::App { app } => self.with_app(app, |app, env| {
                if app.wake_at().is_some_and(|at| at <= env.now) {
                    app.tick(env);
                }
            }),
            Event::Boot { node } => self.boot(node),
            Event::Fault { index } => self.start_fault(index),
            Event::EndFault { index } => self.end_fault(self.schedule[index as usize]),
            Event::Heal if self.promises_nothing => self.enter(Phase::Over),
            Event::Heal => self.heal(),
            Event::CheckPhase => self.check_phase(),
        }
    }

    /// Calls the ACL client, if there is one.
    fn with_acl_client(&mut self, act: impl FnOnce(&mut AclClient, &mut acl_client::Context<'_>)) {
        let Some(acl_client) = &mut self.acl_client else {
            return;
        };
        let before = acl_client.wake_at;
        let mut env = acl_client::Context {
            now: self.now,
            net: &mut self.net,
            marks: &mut self.marks,
            violations: &mut self.violations,
        };
        act(acl_client, &mut env);
        if let Some(at) = acl_client.wake_at.filter(|_| acl_client.wake_at != before) {
            self.queue.push(at, Event::AclClient);
        }
    }

    /// Calls the script debug client, if there is one.
    fn with_script_debug_client(
        &mut self,
        act: impl FnOnce(&mut ScriptDebugClient, &mut script_debug_client::Context<'_>),
    ) {
        let Some(script_debug_client) = &mut self.script_debug_client else {
            return;
        };
        let before = script_debug_client.wake_at;
        let mut env = script_debug_client::Context {
            now: self.now,
            net: &mut self.net,
            marks: &mut self.marks,
        };
        act(script_debug_client, &mut env);
        if let Some(at) = script_debug_client
            .wake_at
            .filter(|_| script_debug_client.wake_at != before)
        {
            self.queue.push(at, Event::ScriptDebugClient);
        }
    }

    fn add_to_trace(&mut self, what: u64, which: u64) {
        mix(&mut self.trace, self.now);
        mix(&mut self.trace, what << 32 | which);
    }

    fn judge(mut self) -> Outcome {
        let forwards = crate::resharding::forwards(self.plan);
        let verdict = self.check_history();
        // If one bug broke several invariants, what the clients saw explains it best: it comes first.
        let mut violations = verdict.violations;
        violations.append(&mut self.violations);
        // (A node may forward to others, also in a minority.)
        if !forwards && !self.promises_nothing {
            violations.extend(self.refusals.times.judge(&self.history));
            let needed = |node| self.plan.replicas_to_ack(node);
            violations.extend(self.copies.judge(&self.history, needed));
            // (The target of a slot that moves key by key serves it before it has it.)
            if self.plan.layout.is_some() && !self.plan.moves_keys() {
                violations.extend(self.cluster.ownership.judge(&self.history));
            }
        }
        if self.has_group() {
            violations.extend(self.check_hangs());
        }
        if (self.plan.clocks.iter()).all(|(_, drift_ppm)| *drift_ppm <= 500) {
            violations.extend(timeouts::judge(&self.history));
        }
        for (reason, mark) in [
            (Reason::Minority, "cluster.cut-off"),
            (Reason::StaleData, "link.stale-data"),
            (Reason::TooFewReplicas, "link.too-few-replicas"),
        ] {
            if self.refusals.times.has_held(reason) {
                self.marks.hit(mark);
            }
        }
        if self.sentinels.failovers() > 0 {
            self.marks.hit("sentinel.failover");
        }
        if self.write_errors.windows() > 0 {
            self.marks.hit("disk.error");
        }
        // (A node whose disk fails may forward writes, too.)
        if !forwards {
            violations.extend(self.write_errors.judge(&self.history, self.now));
        }
        if self.stream.compared > 0 {
            self.marks.hit("stream.compared");
        }
        violations.retain(|found| self.plan.checks(found.invariant));
        violations.sort_by_key(|violation| violation.invariant.kind() != Breach::Crash);
        let is_out_of_memory =
            |fate: &Fate| matches!(fate, Fate::Refused(why) if why.starts_with(b"OOM"));
        if self
            .history
            .ops
            .iter()
            .any(|op| is_out_of_memory(&op.outcome))
        {
            self.marks.hit("memory.refused");
        }
        let mut fates = [0; 3];
        for op in &self.history.ops {
            match op.outcome {
                Fate::Done(_) => fates[0] += 1,
                Fate::Refused(_) => fates[1] += 1,
                Fate::Pending | Fate::Unknown => fates[2] += 1,
            }
        }
        if self.options.story {
            for op in std::mem::take(&mut self.history.ops) {
                self.story.add(op.invoke, What::Operation(op));
            }
            for blunder in (self.plan.blunders.iter()).take_while(|one| one.at_us <= self.now) {
                let text = format!("is sent {}", blunder.line);
                self.story
                    .add(blunder.at_us, What::Note(blunder.node, text));
            }
            for violation in &violations {
                self.story
                    .add(violation.at, What::Violation(violation.clone()));
            }
        }
        Outcome {
            violations,
            trace: self.trace,
            lasted: self.now,
            events: self.events,
            fates,
            explained: verdict.explained,
            terms: self.history.terms.len(),
            faults: self.faults,
            recovered_in: self.recovered_in.filter(|&time| time != Micros::MAX),
            core_served_in: self.core_served_in,
            marks: self.marks,
            story: self.story.finish(),
        }
    }
}

fn mix(hash: &mut u64, word: u64) {
    *hash = (hash.rotate_left(5) ^ word).wrapping_mul(0x517C_C1B7_2722_0A95);
}

fn mix_bytes(hash: &mut u64, bytes: &[u8]) {
    mix(hash, xxhash_rust::xxh3::xxh3_64(bytes));
}
