//! Draws a plan from a seed: sizes, settings, operations and faults of one kind of world.
//!
//! Swarm testing: each seed leaves out whole groups of faults and draws each range anew, so that some worlds see one
//! kind of fault only, and often.

use crate::client::{ClientSettings, PRIMARY_NAME};
use crate::disk::DiskSettings;
use crate::elections;
use crate::faults::{Fault, Line, Menu};
use crate::full_load;
use crate::group;
use crate::layout::Layout;
use crate::members;
use crate::more_clients;
use crate::network::{Chop, LinkSettings, NetSettings};
use crate::node::{self, Program};
use crate::plan::{ClientPlan, Durability, Kind, Plan};
use crate::resharding;
use crate::rng::{Concern, Rng};
use crate::time::{MS, Micros, SEC};
use crate::tuning;
use crate::varied;
use crate::workload::Mix;
use std::ops::Range;

const SAVES: &[&str] = &["BGREWRITEAOF", "BGSAVE", "BGREWRITEAOF", "SAVE"];
const CLUSTER_ORDERS: &[&str] = &[
    "BGREWRITEAOF",
    "BGSAVE",
    "CLUSTER FAILOVER",
    "CLUSTER FAILOVER FORCE",
];

/// Draws the plan of a seed.
pub fn plan(seed: u64, kind: Kind) -> Plan {
    let plan = own_plan(seed, kind);
    match kind {
        Kind::Elections | Kind::ShardElections | Kind::FullLoad | Kind::Toy => plan,
        _ if kind.has_group() || plan.has_group_shards() => more_clients::add(plan),
        _ => tuning::add(more_clients::add(plan)),
    }
}

/// Draws the plan of a seed, without the clients and the tuning that worlds of any kind may have.
pub fn own_plan(seed: u64, kind: Kind) -> Plan {
    match kind {
        Kind::FullLoad => full_load::plan(seed),
        Kind::Group => group::plan(seed),
        Kind::Shards => crate::shards::plan(seed),
        Kind::Elections => elections::plan(seed),
        Kind::ShardElections => elections::with_shards(seed),
        Kind::Resharding => members::vary(with_strangers(with_extras(resharding::plan(seed)))),
        Kind::KeyByKey => match resharding::key_by_key(seed) {
            plan if plan.has_group_shards() => crate::shards::vary(plan),
            plan => with_extras(plan),
        },
        Kind::Synchronous | Kind::Sentinel => with_extras(basic_plan(seed, kind)),
        Kind::VariedReplicated => varied::replicated(seed),
        Kind::Cluster => members::vary(with_strangers(basic_plan(seed, kind))),
        Kind::VariedCluster => members::vary(varied::cluster(seed)),
        _ => basic_plan(seed, kind),
    }
}

/// For clusters that are not of the varied kind, which has strangers more often.
fn with_strangers(mut plan: Plan) -> Plan {
    let rng = &mut Rng::new(plan.seed, Concern::Strangers);
    if rng.chance(300) {
        varied::add_strangers(&mut plan, rng);
    }
    plan
}

/// Adds some of the variations: disks of any node fill up or fail, in a quarter of the worlds; rare settings; applications; and more.
fn with_extras(mut plan: Plan) -> Plan {
    let rng = &mut Rng::new(plan.seed, Concern::Variety);
    if rng.chance(250) {
        let menu = Menu {
            nodes: plan.programs.len() as u16,
            // (One draw in twenty is a fault of this group.)
            every_us: rng.log_range(15 * MS, 300 * MS),
            disk_errors: true,
            ..Menu::default()
        };
        plan.faults
            .extend(menu.schedule(rng, 2 * SEC, plan.chaos_until));
    }
    varied::add_rare_settings(&mut plan, rng);
    // (Its operators move only the slots of the ordinary clients.)
    if plan.kind != Kind::KeyByKey && rng.chance(300) {
        varied::add_applications(&mut plan, rng);
    }
    varied::lent::add(&mut plan);
    plan
}

/// Draws a world of a kind that builds on no other.
pub(crate) fn basic_plan(seed: u64, kind: Kind) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Settings);
    let servers: u16 = match kind {
        Kind::Replicated => rng.range(2, 4) as u16,
        Kind::Synchronous => *rng.pick(&[2, 3, 3, 3, 4, 5]),
        Kind::Sentinel => *rng.pick(&[2, 3, 3, 3, 4]),
        Kind::Cluster => 6,
        _ => 1,
    };
    let sentinels: u16 = match kind {
        Kind::Sentinel if rng.chance(300) => 5,
        Kind::Sentinel => 3,
        _ => 0,
    };
    let nodes = servers + sentinels;
    let clients = rng.range(1, 5) as u16;
    let groups = rng.range(3, 12) as u16;
    // (Sentinels need a moment to find each other.)
    let warm_until = if sentinels > 0 { 4 * SEC } else { SEC };
    let chaos_until = warm_until
        + if matches!(kind, Kind::Cluster | Kind::Sentinel) {
            rng.range(8, 25)
        } else {
            rng.range(2, 14)
        } * SEC;
    let large_values = rng.chance(200);
    let mix = Mix {
        groups,
        reads: rng.range(100, 500),
        transactions: if rng.chance(300) {
            0
        } else {
            rng.range(20, 300)
        },
        rude: if rng.chance(500) { 0 } else { rng.range(1, 40) },
        expiry: rng.chance(700),
        scripts: if kind == Kind::Toy { 0 } else { 400 },
        waits: if kind == Kind::Toy { 0 } else { 400 },
        large: if large_values {
            rng.log_range(500, 60_000) as u32
        } else {
            0
        },
        think_us: 0,
    };
    // Enough operations for the whole chaos phase, few enough for the linearizability search: about 150 for each group.
    let count = (rng.range(60, 180) * u64::from(groups) / u64::from(clients)).min(900);
    let mix = Mix {
        think_us: chaos_until / count.max(1),
        ..mix
    };
    let clock = rng.chance(400);
    let to_ack = kind
        .is_synchronous()
        .then(|| replicas_to_ack(seed, servers));
    let mut menu = menu(rng, kind, nodes, clock);
    // A Sentinel that loses its file forgets its votes.
    menu.wipe &= sentinels == 0;
    let skewed = rng.chance(500);
    let clocks = (0..nodes).map(|_| {
        let skew = if skewed {
            rng.range_i64(-5 * SEC as i64, 5 * SEC as i64)
        } else {
            0
        };
        (skew, if skewed { rng.range_i64(-500, 500) } else { 0 })
    });
    let clocks: Vec<_> = clocks.collect();
    let net = network(rng);
    let disk = DiskSettings {
        op_us: rng.log_range(5, 500),
        sync_us: rng.log_range(50, 20_000),
        sector: *rng.pick(&[64, 512, 4096]),
        holes: rng.chance(400),
        keeps_names: false,
    };
    let programs: Vec<Program> = (0..nodes)
        .map(|node| match node < servers {
            true => program(kind, node, to_ack, rng),
            false => sentinel(node, sentinels, rng),
        })
        .collect();
    // After a failover the deadlines are read by another node, whose clock may be off by the full skew.
    let clock_slack_us = match (clock, kind) {
        (true, _) => u64::MAX,
        (false, Kind::Replicated | Kind::Synchronous | Kind::Sentinel | Kind::Cluster)
            if skewed =>
        {
            u64::MAX
        }
        (false, _) if skewed => 60 * MS,
        (false, _) => 10 * MS,
    };
    let slow_clients = rng.chance(200);
    let client_plans = (0..clients).map(|id| {
        let settings = ClientSettings {
            depth: rng.log_range(1, 12) as usize,
            timeout_us: rng.log_range(300 * MS, 5 * SEC),
            resp3: rng.chance(300),
            always_asks: false,
            roams: false,
            exec_delay_us: 0,
            publishes: false,
            slow: (slow_clients && id == 1).then(|| {
                (
                    rng.log_range(10, 2000) as usize,
                    rng.log_range(MS, 200 * MS),
                )
            }),
            nodes: servers,
            sentinels,
            cluster: kind == Kind::Cluster,
            large: mix.large,
        };
        let resp3 = settings.resp3 && kind != Kind::Toy;
        let settings = ClientSettings { resp3, ..settings };
        let mut workload = Rng::new(seed, Concern::Workload(id));
        let mut ops = mix.plan(&mut workload, id, count as usize);
        mix.vary(&mut Rng::new(seed, Concern::Manner(id)), &mut ops);
        ClientPlan { settings, ops }
    });
    let client_plans = client_plans.collect();
    let mut faults = menu.schedule(
        &mut Rng::new(seed, Concern::Faults),
        warm_until,
        chaos_until,
    );
    if kind == Kind::Sentinel {
        faults.extend(stalled_promotion(seed, servers, warm_until));
        for orders in [ordered_failovers, sentinel_orders] {
            faults.extend(orders(seed, servers..nodes, warm_until..chaos_until));
        }
    }
    let plain_nodes = plain_nodes(seed, kind);
    faults.extend(rolling_upgrade(seed, &plain_nodes, warm_until..chaos_until));
    faults.sort_by_key(|(at, _)| *at);
    Plan {
        seed,
        kind,
        layout: (kind == Kind::Cluster).then(|| Layout {
            primaries: 3,
            replicas_of: layout(seed).into(),
        }),
        programs,
        clocks,
        durability: match kind {
            Kind::Always | Kind::Toy => Durability::All,
            Kind::EverySec => Durability::TwoSeconds,
            _ => Durability::Nothing,
        },
        net,
        disk,
        clients: client_plans,
        acl_client: kind != Kind::Toy && Rng::new(seed, Concern::HasAclClient).chance(400),
        script_debug_client: kind != Kind::Toy
            && Rng::new(seed, Concern::HasScriptDebugClient).chance(300),
        apps: Vec::new(),
        drops_keys: false,
        blunders: Vec::new(),
        groups,
        faults,
        chaos_until,
        recovery_us: 100 * SEC,
        planted: None,
        clock_slack_us,
        plain_nodes,
        switches: Default::default(),
    }
}

/// In a few worlds the primary dies, and its replicas are paused at about the time at which one of them is chosen.
fn stalled_promotion(seed: u64, servers: u16, at: Micros) -> Vec<(Micros, Fault)> {
    let rng = &mut Rng::new(seed, Concern::StalledPromotion);
    if !rng.chance(80) {
        return Vec::new();
    }
    let (paused_at, for_us) = (at + rng.range(500 * MS, 2 * SEC), 7 * SEC);
    let crash = Fault::Crash {
        node: 0,
        power: false,
        after: 0,
        for_us,
    };
    let pauses = (1..servers).map(|node| (paused_at, Fault::Pause { node, for_us }));
    pauses.chain([(at, crash)]).collect()
}

/// In some worlds operators tell Sentinels to fail over, also two of them at about the same time.
fn ordered_failovers(
    seed: u64,
    sentinels: Range<u16>,
    during: Range<Micros>,
) -> Vec<(Micros, Fault)> {
    const LINES: [Line; 3] = [
        "SENTINEL FAILOVER mymaster",
        "SENTINEL FAILOVER mymaster FORCE",
        "SENTINEL FAILOVER mymaster COORDINATED",
    ];
    let rng = &mut Rng::new(seed, Concern::OrderedFailovers);
    let mut faults = Vec::new();
    let count = if rng.chance(250) {
        rng.log_range(1, 6)
    } else {
        0
    };
    for _ in 0..count {
        let at = rng.range(during.start, during.end - 1);
        for _ in 0..1 + u32::from(rng.chance(300)) {
            let node = rng.range(sentinels.start.into(), u64::from(sentinels.end) - 1) as u16;
            let line = *rng.pick(&LINES);
            faults.push((at + rng.below(20 * MS), Fault::Command { node, line }));
        }
    }
    faults
}

/// In some worlds operators reset Sentinels, or change their settings.
fn sentinel_orders(
    seed: u64,
    sentinels: Range<u16>,
    during: Range<Micros>,
) -> Vec<(Micros, Fault)> {
    const LINES: [Line; 7] = [
        "SENTINEL FLUSHCONFIG",
        "SENTINEL RESET mymaster",
        "SENTINEL RESET mymaster",
        "SENTINEL RESET *",
        "SENTINEL SET mymaster down-after-milliseconds 700",
        "SENTINEL SET mymaster failover-timeout 2000",
        "SENTINEL SET mymaster parallel-syncs 3",
    ];
    let rng = &mut Rng::new(seed, Concern::SentinelOrders);
    let count = if rng.chance(200) {
        rng.log_range(1, 30)
    } else {
        0
    };
    let draw = |_| {
        let node = rng.range(sentinels.start.into(), u64::from(sentinels.end) - 1) as u16;
        let line = *rng.pick(&LINES);
        (
            rng.range(during.start, during.end - 1),
            Fault::Command { node, line },
        )
    };
    (0..count).map(draw).collect()
}

/// In a quarter of the clusters about half of the nodes are of an older version.
fn plain_nodes(seed: u64, kind: Kind) -> Vec<u16> {
    let mut rng = Rng::new(seed, Concern::Versions);
    let is_mixed = kind == Kind::Cluster && rng.chance(250);
    (0..6).filter(|_| is_mixed && rng.chance(500)).collect()
}

/// In most of those clusters they are upgraded, one after the other. Some are then told to replace their primary.
fn rolling_upgrade(seed: u64, nodes: &[u16], during: Range<Micros>) -> Vec<(Micros, Fault)> {
    let rng = &mut Rng::new(seed, Concern::Upgrade);
    if nodes.is_empty() || rng.chance(300) {
        return Vec::new();
    }
    let mut nodes = nodes.to_vec();
    rng.shuffle(&mut nodes);
    let turn_us = (during.end - during.start) / nodes.len() as u64;
    let mut faults = Vec::new();
    for (node, from) in nodes.into_iter().zip(during.step_by(turn_us as usize)) {
        let (at, for_us) = (
            from + rng.below(turn_us / 3),
            rng.log_range(5 * MS, turn_us / 3),
        );
        faults.push((at, Fault::Upgrade { node, for_us }));
        if rng.chance(500) {
            let line = "CLUSTER FAILOVER";
            faults.push((
                at + for_us + rng.below(turn_us / 3),
                Fault::Command { node, line },
            ));
        }
    }
    faults
}

/// Draws which faults a world may have.
pub(crate) fn menu(rng: &mut Rng, kind: Kind, nodes: u16, clock: bool) -> Menu {
    // Each group of faults is left out in 35 % of the worlds.
    let mut has = || !rng.chance(350);
    let many = nodes > 1;
    let toy = kind == Kind::Toy;
    let mut menu = Menu {
        nodes,
        every_us: 0,
        crash: has(),
        power: has(),
        shutdown: has(),
        pause: has(),
        partition: has() && many,
        reset: has(),
        clock,
        disk_errors: has() && !many,
        slow_sync: has(),
        commands: match kind {
            Kind::Toy => &[],
            Kind::Cluster => CLUSTER_ORDERS,
            Kind::Snapshots => &["BGSAVE", "SAVE", "BGSAVE"],
            _ => SAVES,
        },
        promote: has() && kind.has_operator(),
        wipe: has() && many,
    };
    if toy {
        menu.commands = &[];
    }
    if kind == Kind::Snapshots {
        // Without an append-only file nothing is guaranteed after a disk error; these worlds test the snapshots'
        // content.
        menu.disk_errors = false;
    }
    menu.every_us = rng.log_range(60 * MS, 3 * SEC);
    menu
}

fn network(rng: &mut Rng) -> NetSettings {
    let link = LinkSettings {
        latency_min_us: rng.log_range(10, 5_000),
        latency_mean_us: rng.log_range(50, 20_000),
        bandwidth: if rng.chance(800) {
            0
        } else {
            rng.log_range(50_000, 10_000_000)
        },
    };
    let chop = match rng.below(3) {
        0 => Chop::Whole,
        1 => Chop::Random(rng.log_range(1, 400) as u32),
        _ => Chop::Bytes(rng.range(20, 600) as u32),
    };
    NetSettings {
        link,
        chop,
        chopped_per_mille: rng.range(100, 1000),
        window: rng.log_range(2_000, 200_000) as usize,
        keepalive_us: rng.range(2, 20) * SEC,
        user_timeout_us: rng.range(4, 30) * SEC,
    }
}

/// Draws `min-replicas-to-ack` for this number of servers.
fn replicas_to_ack(seed: u64, servers: u16) -> u64 {
    let (rng, replicas) = (&mut Rng::new(seed, Concern::Group), u64::from(servers) - 1);
    rng.range(1, replicas).min(rng.range(1, replicas))
}

/// Draws the directives of a server. `to_ack`: for how many replicas its replies wait.
pub(crate) fn program(kind: Kind, node: u16, to_ack: Option<u64>, rng: &mut Rng) -> Program {
    let mut directives: Vec<(&'static str, String)> =
        vec![("save", "\"\"".into()), ("protected-mode", "no".into())];
    let mut say = |name: &'static str, value: &str| directives.push((name, value.into()));
    let synchronous = to_ack.is_some();
    if let Some(to_ack) = to_ack {
        say("min-replicas-to-ack", &to_ack.to_string());
        if rng.chance(900) {
            say("appendonly", "yes");
            say("appendfsync", "always");
        }
        if rng.chance(200) {
            say("aof-use-rdb-preamble", "no");
        }
    }
    match kind {
        Kind::Toy => return Program::Toy(None),
        Kind::FullLoad
        | Kind::Group
        | Kind::Shards
        | Kind::Elections
        | Kind::ShardElections
        | Kind::Resharding
        | Kind::KeyByKey
        | Kind::VariedReplicated
        | Kind::VariedCluster => {}
        Kind::Always | Kind::EverySec | Kind::NoSync => {
            say("appendonly", "yes");
            let policy = match kind {
                Kind::Always => "always",
                Kind::EverySec => "everysec",
                _ => "no",
            };
            say("appendfsync", policy);
            if rng.chance(600) {
                say("auto-aof-rewrite-percentage", "50");
                say("auto-aof-rewrite-min-size", "1kb");
            }
            if rng.chance(300) {
                say("aof-use-rdb-preamble", "no");
            }
        }
        Kind::Snapshots => say("save", "1 5"),
        Kind::Replicated | Kind::Synchronous | Kind::Sentinel => {
            if node > 0 {
                let chained = !synchronous && rng.chance(300);
                let upstream = if chained { node - 1 } else { 0 };
                say(
                    "replicaof",
                    &format!("{} {}", node::ip(upstream), node::PORT),
                );
            }
            if !synchronous && rng.chance(500) {
                say("appendonly", "yes");
            }
            say(
                "repl-diskless-sync-delay",
                if rng.chance(500) { "0" } else { "1" },
            );
            if rng.chance(300) {
                say("repl-diskless-sync", "no");
            }
            say(
                "repl-backlog-size",
                if rng.chance(300) { "16kb" } else { "1mb" },
            );
            say("repl-timeout", "10");
            say("repl-ping-replica-period", "1");
            // (A copy, so that these directives do not change what follows in the world of a seed.)
            let mut channel = rng.clone();
            match channel.below(5) {
                0 => say("repl-rdb-channel", "no"),
                1 | 2 => {
                    say("repl-rdb-channel", "no");
                    say("dual-channel-replication-enabled", "yes");
                }
                _ => {}
            }
            if channel.chance(300) {
                say("replica-full-sync-buffer-limit", "10kb");
            }
        }
        Kind::Cluster => {
            say("cluster-enabled", "yes");
            say("cluster-node-timeout", "2000");
            say("cluster-config-file", "nodes.conf");
            say("repl-diskless-sync-delay", "0");
            say("repl-timeout", "10");
            say("repl-ping-replica-period", "1");
            if rng.chance(500) {
                say("appendonly", "yes");
            }
        }
    }
    Program::Engine(directives)
}

/// Draws the directives of one Sentinel among `sentinels`.
fn sentinel(node: u16, sentinels: u16, rng: &mut Rng) -> Program {
    let name = PRIMARY_NAME;
    let watched = format!("monitor {name} {} {}", node::ip(0), node::PORT);
    let down_after_ms = rng.log_range(500, 3_000);
    let lines = [
        format!("myid {}", self::name(node)),
        format!("{watched} {}", sentinels / 2 + 1),
        format!("down-after-milliseconds {name} {down_after_ms}"),
        format!("failover-timeout {name} 5000"),
    ];
    let mut directives = vec![("protected-mode", "no".into())];
    directives.extend(lines.map(|line| ("sentinel", line)));
    Program::Sentinel(directives)
}

/// The name of a cluster's node, and the ID of a Sentinel.
pub fn name(node: u16) -> String {
    format!("{:040x}", u64::from(node) * 0x1111_1111 + 0xabc)
}

/// The node with this [`name`].
pub(crate) fn number(name: &str) -> Option<u16> {
    let multiple = u64::from_str_radix(name, 16).ok()?.checked_sub(0xabc)?;
    u16::try_from(multiple / 0x1111_1111)
        .ok()
        .filter(|_| multiple.is_multiple_of(0x1111_1111))
}

/// The primary of each of a cluster's three replicas. If several replicas have the same one, its elections are
/// contested.
fn layout(seed: u64) -> [u16; 3] {
    let rng = &mut Rng::new(seed, Concern::Layout);
    if rng.chance(400) {
        return [0, 1, 2];
    }
    std::array::from_fn(|_| rng.below(3) as u16)
}
