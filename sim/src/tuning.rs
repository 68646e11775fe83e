//! Draws what operators tune on single servers: limits, timeouts and passwords, and orders that they give in trouble.

use crate::aim::{Blow, SyncMoment};
use crate::apps::{AppPlan, Job};
use crate::blunders;
use crate::checkers::Invariant;
use crate::client::PRIMARY_NAME;
use crate::faults::{Fault, Line};
use crate::node::{self, Program};
use crate::plan::{Durability, Kind, Plan};
use crate::resharding::SHARDS;
use crate::rng::{Concern, Rng};
use crate::scenario;
use crate::time::{MS, SEC};
use crate::varied::{self, Variation, add_orders};

/// Directives that change no promise. Each server has some of its own.
pub(crate) const SETTINGS: &[(&str, &str)] = &[
    ("active-expire-effort", "10"),
    ("aof-rewrite-incremental-fsync", "no"),
    ("cluster-allow-pubsubshard-when-down", "no"),
    ("cluster-announce-bus-port", "16379"),
    ("cluster-announce-hostname", "node.example"),
    ("cluster-announce-human-nodename", "somebody"),
    ("cluster-announce-port", "6379"),
    ("cluster-compatibility-sample-ratio", "100"),
    ("cluster-drop-foreign-keys", "yes"),
    ("cluster-ping-interval", "200"),
    ("cluster-slot-migration-log-max-len", "0"),
    ("cluster-slot-migration-write-pause-timeout", "200"),
    ("cluster-slot-stats-enabled", "yes"),
    ("commandlog-reply-larger-than", "1"),
    ("commandlog-request-larger-than", "1"),
    ("hash-seed", "fixed"),
    ("key-memory-histograms", "yes"),
    ("lazyfree-lazy-eviction", "yes"),
    ("lazyfree-lazy-expire", "yes"),
    ("lazyfree-lazy-server-del", "yes"),
    ("loading-process-events-interval-bytes", "1024"),
    ("maxmemory-samples", "1"),
    ("propagation-error-behavior", "panic"),
    ("rdb-compatibility", "valkey"),
    ("rdb-save-incremental-fsync", "no"),
    ("repl-diskless-sync-delay", "3"),
    ("replica-announce-port", "6379"),
    ("replica-priority", "50"),
    ("sanitize-dump-payload", "yes"),
    ("shutdown-on-sigterm", "save"),
    ("shutdown-timeout", "0"),
];
/// Limits that end connections, but must spare those between servers.
pub(crate) const LIMITS: &[(&str, &str)] = &[
    ("cluster-link-sendbuf-limit", "16kb"),
    ("maxmemory-clients", "400kb"),
    ("repl-timeout", "4"),
    ("timeout", "2"),
];
const INTERVENTIONS: &[Line] = &[
    "BGSAVE CANCEL",
    "CLIENT KILL TYPE normal",
    "CLIENT KILL TYPE pubsub",
    "CLIENT KILL USER default",
    "CLUSTER SAVECONFIG",
    // (The name of n0.)
    "DEBUG CLUSTERLINK KILL all 0000000000000000000000000000000000000abc",
    "DEBUG RELOAD",
    "FAILOVER ABORT",
    "HOTKEYS START METRICS 2 CPU NET",
    "MEMORY PURGE",
];
/// What monitoring asks of servers, in whatever state they are. A server refuses what is meant for other kinds.
const QUESTIONS: &[Line] = &[
    "CLIENT LIST ; CLIENT INFO ; ACL LOG ; PUBSUB CHANNELS ; PUBSUB SHARDCHANNELS",
    "INFO everything ; ROLE ; LASTSAVE ; DBSIZE ; LATENCY DOCTOR ; SLOWLOG GET",
    "MEMORY STATS ; MEMORY DOCTOR ; FUNCTION STATS ; FUNCTION LIST ; FUNCTION DUMP",
    "MONITOR",
    "PING ; CLUSTER INFO ; CLUSTER NODES ; CLUSTER SHARDS ; CLUSTER SLOTS ; CLUSTER LINKS",
    "PING ; CLUSTER GETSLOTMIGRATIONS ; CLUSTER MIGRATION STATUS ALL ; CLUSTER SLOT-STATS ORDERBY key-count",
    "PING ; RANDOMKEY ; KEYS * ; SCAN 0 COUNT 1000 ; CLUSTER GETKEYSINSLOT 1196 100",
    "PING ; SENTINEL MASTERS ; SENTINEL REPLICAS mymaster ; SENTINEL SENTINELS mymaster ; SENTINEL CKQUORUM mymaster",
];
const NODE_TIMEOUTS: &[Line] = &[
    "CONFIG SET cluster-node-timeout 500",
    "CONFIG SET cluster-node-timeout 1000",
    "CONFIG SET cluster-node-timeout 2000",
    "CONFIG SET cluster-node-timeout 3000",
    "CONFIG SET cluster-node-timeout 8000",
];

const ACK_TIMEOUTS: &[Line] = &[
    "CONFIG SET min-replicas-ack-timeout 1",
    "CONFIG SET min-replicas-ack-timeout 1000",
    "CONFIG SET min-replicas-ack-timeout 50",
    "CONFIG SET min-replicas-to-ack 1",
    "CONFIG SET min-replicas-to-ack 2",
];
const BEGIN_WAITING: Line = "CONFIG SET min-replicas-to-ack 1";
/// Lets a primary that lacks replicas answer again.
pub(crate) const END_WAITING: Line = "CONFIG SET min-replicas-to-ack 0";

/// Ways to keep other servers and Sentinels from logging in, or from doing some of their work.
const LOCKOUTS: &[Line] = &[
    "ACL SETUSER peer -@all",
    "ACL SETUSER peer -@all ; CLIENT KILL USER peer",
    "ACL SETUSER peer -@write resetkeys resetchannels",
    "ACL SETUSER peer -cluster -info",
    "ACL SETUSER peer -config -multi",
    "ACL SETUSER peer -replicaof -slaveof",
    "ACL SETUSER peer -replconf ; CLIENT KILL USER peer",
    "ACL SETUSER peer off ; CLIENT KILL USER peer",
];
/// Ends them.
pub(crate) const READMISSION: Line = "ACL SETUSER peer on ~* &* +@all";

/// Adds some of these, or none.
pub(crate) fn add(mut plan: Plan) -> Plan {
    let variations: [(u64, Variation); 26] = [
        (150, add_settings),
        (100, add_limits),
        (100, add_password),
        (150, add_interventions),
        (100, add_node_timeouts),
        (50, add_epoch_bumps),
        (150, add_recordings),
        (100, add_monitoring),
        (100, add_aborted_shutdowns),
        (100, add_ack_timeouts),
        (100, add_passing_waits),
        (100, add_passive_replicas),
        (500, add_assigned_replicas),
        (100, add_long_loads),
        (300, add_series),
        (100, add_lack_of_room),
        (100, add_stray_asking),
        (50, add_intruder),
        (150, add_reloads),
        (40, blunders::add),
        (60, add_lockouts),
        (40, blunders::add_slips),
        (120, add_slow_transactions),
        (600, add_sentinel_quorum),
        (150, add_compression),
        (300, add_faults_at_syncs),
    ];
    varied::draw(&mut plan, Concern::Tuning, &variations);
    plan
}

/// Adds some of those that concern a group.
pub(crate) fn add_for_group(plan: &mut Plan, _: &mut Rng) {
    let variations: [(u64, Variation); 9] = [
        (150, add_settings),
        (100, add_limits),
        (150, add_interventions),
        (100, add_recordings),
        (100, add_monitoring),
        (100, add_aborted_shutdowns),
        (80, add_lack_of_room),
        (80, add_slow_transactions),
        (150, add_compression),
    ];
    varied::draw(plan, Concern::GroupTuning, &variations);
}

/// Some crashes and lost disks of a primary and its replicas come once more: in a transfer, or right after it.
fn add_faults_at_syncs(plan: &mut Plan, rng: &mut Rng) {
    let is_asynchronous = !plan.programs.iter().any(Program::is_synchronous);
    if !(matches!(plan.kind, Kind::Replicated | Kind::VariedReplicated) && is_asynchronous) {
        return;
    }
    for (at, fault) in plan.faults.clone() {
        let (blow, for_us) = match fault {
            Fault::Crash {
                power: true,
                for_us,
                ..
            } => (Blow::PowerFailure, for_us),
            Fault::Crash { for_us, .. } => (Blow::Crash, for_us),
            Fault::Wipe { for_us, .. } => (Blow::Wipe, for_us),
            _ => continue,
        };
        if rng.chance(500) {
            let fault = Fault::AtSync {
                moment: *rng.pick(&[SyncMoment::Transfer, SyncMoment::LinkUp]),
                strikes_primary: blow == Blow::Wipe || rng.chance(500),
                blow,
                for_us,
            };
            plan.faults.push((at, fault));
        }
    }
}

fn add_settings(plan: &mut Plan, rng: &mut Rng) {
    give_each_some(plan, rng, SETTINGS);
}

fn add_limits(plan: &mut Plan, rng: &mut Rng) {
    give_each_some(plan, rng, LIMITS);
}

/// Some servers compress their values, and their replicas or primaries may not.
pub(crate) fn add_compression(plan: &mut Plan, rng: &mut Rng) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program
            && rng.chance(700)
        {
            directives.extend(compression(rng));
        }
    }
}

/// Directives under which values are compressed within the time of a world.
pub(crate) fn compression(rng: &mut Rng) -> [(&'static str, String); 3] {
    [
        ("value-compression", "yes".into()),
        ("value-compression-idle-time", rng.below(2).to_string()),
        ("value-compression-min-size", "64".into()),
    ]
}

fn give_each_some(plan: &mut Plan, rng: &mut Rng, settings: &[(&'static str, &str)]) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            let own = settings.iter().filter(|_| rng.chance(300));
            directives.extend(own.map(|(name, value)| (*name, value.to_string())));
        }
    }
}

/// A primary that restarts is still loading when its cluster counts as up again, after two seconds.
fn add_long_loads(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() {
        let delay_us = rng.log_range(10 * MS, 50 * MS);
        plan.configure("key-load-delay", &delay_us.to_string());
    }
}

/// A script moves one slot after the other. The migrations wait for each other, and their records in the ledger are joined.
fn add_series(plan: &mut Plan, rng: &mut Rng) {
    if plan.kind != Kind::Resharding {
        return;
    }
    let after = rng.pick(&["0", "0", "2"]);
    plan.configure("cluster-slot-migration-series-after", after);
    let pause_us = rng.log_range(MS, 300 * MS);
    let mut at = 2 * SEC + rng.below(SEC);
    while at + u64::from(plan.groups) * pause_us < plan.chaos_until {
        let (step, pulls) = (rng.range(1, u64::from(SHARDS) - 1) as u16, rng.chance(300));
        for group in 0..plan.groups {
            let around = 0;
            plan.faults.push((
                at,
                Fault::Reshard {
                    group,
                    step,
                    around,
                    pulls,
                },
            ));
            at += pause_us;
        }
        at += rng.log_range(100 * MS, 8 * SEC);
    }
}

/// Servers are at the edge of their memory: some of their requests for room fail, or all.
fn add_lack_of_room(plan: &mut Plan, rng: &mut Rng) {
    for _ in 0..rng.log_range(2, 40) {
        let node = rng.below(plan.servers().into()) as u16;
        let pattern = (0..rng.below(5)).fold(u64::MAX, |bits, _| bits & rng.next_u64());
        let (at, for_us) = (
            rng.range(SEC, plan.chaos_until),
            rng.log_range(10 * MS, 10 * SEC),
        );
        plan.faults.push((
            at,
            Fault::NoRoom {
                node,
                pattern,
                for_us,
            },
        ));
    }
    // (They do not expect OOM.)
    (plan.acl_client, plan.script_debug_client) = (false, false);
}

/// Clients take their time between the commands of a transaction and its `EXEC`; in a cluster some publish in it.
fn add_slow_transactions(plan: &mut Plan, rng: &mut Rng) {
    for client in &mut plan.clients {
        let settings = &mut client.settings;
        settings.exec_delay_us = rng.log_range(10 * MS, settings.timeout_us);
        settings.publishes = settings.cluster && rng.chance(500);
    }
}

/// Not where slots move key by key: there the target believes such a client, as in Redis.
fn add_stray_asking(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() && plan.kind != Kind::KeyByKey {
        for client in &mut plan.clients {
            client.settings.always_asks = rng.chance(500);
        }
    }
}

/// Servers want a password, or a certificate, which all but the intruder have. In pauses its requests pile up.
fn add_intruder(plan: &mut Plan, rng: &mut Rng) {
    plan.configure("requirepass", "secret");
    plan.configure("tls-auth-clients-user", "CN");
    let (job, pause_us) = (Job::Intrude, rng.log_range(50 * MS, 500 * MS));
    plan.apps.push(AppPlan { job, pause_us });
    add_orders(plan, rng, 500, &["CLIENT PAUSE 1000 ALL"]);
}

/// SIGHUP comes after some of the orders that it undoes, and at any time; to Sentinels, too.
fn add_reloads(plan: &mut Plan, rng: &mut Rng) {
    let mut reloads = Vec::new();
    for &(at, fault) in &plan.faults {
        if let Fault::Command { node, line } = fault
            && line.starts_with("CONFIG SET")
            && rng.chance(500)
        {
            reloads.push((at + rng.log_range(MS, SEC), node));
        }
    }
    for _ in 0..rng.log_range(1, 20) {
        let node = rng.below(plan.programs.len() as u64) as u16;
        reloads.push((rng.below(plan.chaos_until), node));
    }
    let reload = |(at, node)| (at, Fault::Reload { node });
    plan.faults.extend(reloads.into_iter().map(reload));
}

/// Sentinels are asked, too.
fn add_monitoring(plan: &mut Plan, rng: &mut Rng) {
    plan.configure("metrics-port", "9121");
    for _ in 0..rng.log_range(10, 300) {
        let (node, line) = (
            rng.below(plan.programs.len() as u64) as u16,
            *rng.pick(QUESTIONS),
        );
        let at = rng.range(1, plan.chaos_until - 1);
        plan.faults.push((at, Fault::Command { node, line }));
    }
}

fn add_recordings(plan: &mut Plan, rng: &mut Rng) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program
            && rng.chance(700)
        {
            directives.push(("record", "yes".into()));
        }
    }
}

/// Servers log in at each other.
fn add_password(plan: &mut Plan, _: &mut Rng) {
    plan.configure("user", "peer on >secret ~* &* +@all");
    plan.configure("masteruser", "peer");
    plan.configure("masterauth", "secret");
    // (It expects to know all users.)
    plan.acl_client = false;
}

/// For a while, one server or all refuse the others. A refusal must not be taken for an answer.
fn add_lockouts(plan: &mut Plan, rng: &mut Rng) {
    if plan.programs[0].directive("masteruser").is_none() {
        add_password(plan, rng);
    }
    for program in &mut plan.programs {
        if let Program::Sentinel(directives) = program {
            let login = ["auth-user mymaster peer", "auth-pass mymaster secret"];
            directives.extend(login.map(|line| ("sentinel", line.into())));
        }
    }
    for _ in 0..rng.log_range(1, 10) {
        let (begin, line) = (rng.range(SEC, plan.chaos_until), *rng.pick(LOCKOUTS));
        let (end, per_mille) = (begin + rng.log_range(MS, 8 * SEC), *rng.pick(&[400, 1000]));
        for node in (0..plan.servers()).filter(|_| rng.chance(per_mille)) {
            let orders = [(begin, line), (end, READMISSION)];
            (plan.faults).extend(orders.map(|(at, line)| (at, Fault::Command { node, line })));
        }
    }
}

/// Any quorum. With one below the majority only the votes keep a minority from leading, so Sentinels must not forget each other.
fn add_sentinel_quorum(plan: &mut Plan, rng: &mut Rng) {
    let sentinels = plan.servers()..plan.programs.len() as u16;
    if sentinels.is_empty() {
        return;
    }
    let resets = |(_, fault): &(_, Fault)| matches!(fault, Fault::Command { line, .. } if line.starts_with("SENTINEL RESET"));
    let forgets = plan.has_careless_operator() || plan.faults.iter().any(resets);
    let count = sentinels.len() as u64;
    let quorum = rng.range(if forgets { count / 2 + 1 } else { 1 }, count);
    let known = |node| {
        let (ip, id) = (node::ip(node), scenario::name(node));
        let line = format!("known-sentinel {PRIMARY_NAME} {ip} {} {id}", node::PORT);
        ("sentinel", line)
    };
    for program in &mut plan.programs {
        if let Program::Sentinel(directives) = program {
            for (_, line) in directives
                .iter_mut()
                .filter(|(_, line)| line.starts_with("monitor "))
            {
                line.replace_range(line.rfind(' ').unwrap_or(0).., &format!(" {quorum}"));
            }
            directives.extend(sentinels.clone().map(known));
        }
    }
}

fn add_interventions(plan: &mut Plan, rng: &mut Rng) {
    plan.configure("enable-debug-command", "yes");
    add_orders(plan, rng, 1000, INTERVENTIONS);
}

fn add_node_timeouts(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() {
        add_orders(plan, rng, 1000, NODE_TIMEOUTS);
    }
}

/// Nodes take epochs without an election, also while they stand in one.
fn add_epoch_bumps(plan: &mut Plan, rng: &mut Rng) {
    if plan.layout.is_some() {
        add_orders(plan, rng, 1000, &["CLUSTER BUMPEPOCH"]);
        let unchecked = [Invariant::OneOwner, Invariant::ElectedByMajority];
        plan.switches.unchecked.extend(unchecked);
    }
}

/// `SHUTDOWN ABORT` comes at any stage of a shutdown. Often a crash follows, which finds the files as that has left them.
fn add_aborted_shutdowns(plan: &mut Plan, rng: &mut Rng) {
    for _ in 0..rng.log_range(1, 20) {
        let node = rng.below(plan.servers().into()) as u16;
        let (at, for_us) = (rng.range(SEC, plan.chaos_until), rng.log_range(MS, SEC));
        let (aborted, line) = (at + rng.log_range(100, 100 * MS) - MS, "SHUTDOWN ABORT");
        plan.faults.extend([
            (at, Fault::Shutdown { node, for_us }),
            (aborted, Fault::Command { node, line }),
        ]);
        if rng.chance(300) {
            let crash = Fault::Crash {
                node,
                power: rng.chance(500),
                after: 0,
                for_us,
            };
            plan.faults.push((aborted + rng.log_range(MS, SEC), crash));
        }
    }
}

/// Whether there are replicas, and no server is configured to wait for them.
fn is_asynchronous(plan: &Plan) -> bool {
    let primaries = plan.layout.as_ref().map_or(1, |layout| layout.primaries);
    let waits = |program: &Program| program.directive("min-replicas-to-ack").is_some();
    plan.servers() > primaries && !plan.programs.iter().any(waits)
}

/// Replies wait for replicas, but not for long. That promises no more than asynchronous replication.
fn add_ack_timeouts(plan: &mut Plan, rng: &mut Rng) {
    if is_asynchronous(plan) {
        let timeout = rng.log_range(1, 500).to_string();
        plan.configure("min-replicas-to-ack", "1");
        plan.configure("min-replicas-ack-timeout", &timeout);
        add_orders(plan, rng, 500, ACK_TIMEOUTS);
    }
}

/// Operators turn `min-replicas-to-ack` on and off, on one running server or on all. A server that restarts does not wait
/// for replicas. After the faults, the operator turns it off everywhere.
fn add_passing_waits(plan: &mut Plan, rng: &mut Rng) {
    if !is_asynchronous(plan) {
        return;
    }
    for _ in 0..rng.log_range(1, 10) {
        let (begin, per_mille) = (rng.range(SEC, plan.chaos_until), *rng.pick(&[500, 1000]));
        let end = begin + rng.log_range(MS, 8 * SEC);
        for node in 0..plan.servers() {
            if rng.chance(per_mille) {
                let orders = [(begin, BEGIN_WAITING), (end, END_WAITING)];
                (plan.faults).extend(orders.map(|(at, line)| (at, Fault::Command { node, line })));
            }
        }
    }
}

/// Some nodes take over only when they are told to.
pub(crate) fn add_passive_replicas(plan: &mut Plan, rng: &mut Rng) {
    give_each_some(plan, rng, &[("cluster-replica-no-failover", "yes")]);
}

/// A primary without replicas is drained, and so may be made a replica in any shard. Only where writes may be lost.
fn add_assigned_replicas(plan: &mut Plan, rng: &mut Rng) {
    if plan.kind == Kind::Resharding && plan.durability == Durability::Nothing {
        plan.configure("cluster-rebalance", "slots");
        plan.configure("cluster-rebalance-rate", "100000");
        plan.configure("cluster-rebalance-replicas", "2");
        let (node, at) = (rng.below(SHARDS.into()) as u16, rng.range(SEC, 3 * SEC));
        // (Else it would follow its slots, or be sent a replica.)
        plan.configure("cluster-allow-replica-migration", "no");
        let primaries = (plan.layout.iter_mut()).flat_map(|layout| &mut layout.replicas_of);
        for primary in primaries.filter(|primary| **primary == node) {
            *primary = (node + 1) % SHARDS;
        }
        // (Among faults it is seldom empty for long enough.)
        let calm_us = rng.range(4 * SEC, 9 * SEC);
        plan.faults.iter_mut().for_each(|(at, _)| *at += calm_us);
        plan.chaos_until += calm_us;
        let orders = [
            (at, "CLUSTER DRAIN"),
            (at + 4 * SEC, "CLUSTER DRAIN CANCEL"),
        ];
        (plan.faults).extend(orders.map(|(at, line)| (at, Fault::Command { node, line })));
    }
}
