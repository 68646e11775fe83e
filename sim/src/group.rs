//! Draws worlds of the kind `group`: the members of a group, perhaps a spare server, and an operator who changes them.
//!
//! The founders come first, and a witness is the last of them. With [`Durability::All`] the world leaves out the faults
//! that go beyond what a group promises.

use crate::aim::{Blow, Moment};
use crate::apps::{AppPlan, Job};
use crate::faults::{Fault, Line, Menu, Order};
use crate::node::{PORT, Program, ip};
use crate::plan::{Durability, Kind, Plan};
use crate::rng::{Concern, Rng};
use crate::time::{MS, Micros, SEC};
use crate::varied::{self, Variation};
use crate::{scenario, tuning};

/// Members with data, and whether there is a witness.
const SHAPES: [(u16, bool); 14] = [
    (1, false),
    (2, false),
    (2, true),
    (2, true),
    (2, true),
    (3, false),
    (3, false),
    (3, false),
    (3, false),
    (3, false),
    (3, false),
    (4, false),
    (4, true),
    (5, false),
];

/// Clocks that are off by this much in both directions differ by almost a quarter, which is the most that leases allow.
pub(crate) const MAX_DRIFT_PPM: i64 = 110_000;

/// A server beyond the founders that gets this order starts with [`SNAPSHOT`] as data of its own.
pub(crate) const JOIN: Line = "GROUP JOIN";

/// If any server gets this order, all have [`SNAPSHOT`] under that name. For the clients' keys it is a `FLUSHALL`.
pub(crate) const RESTORE: Line = "GROUP RESTORE backup.rdb";

/// A snapshot without a checksum, and with one key that no client uses.
pub(crate) const SNAPSHOT: &[u8] = b"REDIS0009\xfe\0\0\x07foreign\x01x\xff\0\0\0\0\0\0\0\0";

/// Draws a world.
pub fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Group);
    let mut plan = scenario::basic_plan(seed, Kind::Always);
    let (with_data, has_witness) = *rng.pick(&SHAPES);
    let founders = with_data + u16::from(has_witness);
    let nodes = founders + u16::from(rng.chance(300));
    (plan.kind, plan.acl_client, plan.script_debug_client) = (Kind::Group, false, false);
    if rng.chance(150) {
        plan.durability = Durability::Nothing;
    }
    let lazy_per_mille = *rng.pick(&[0, 0, 300, 700, 1000]);
    plan.programs = (0..nodes)
        .map(|node| {
            let list = (0..founders).chain((node >= founders).then_some(node));
            let is_witness = has_witness && node == with_data;
            program(list, is_witness, rng.chance(lazy_per_mille), rng)
        })
        .collect();
    draw_timeouts(&mut plan, rng);
    let jumps = draw_clocks(&mut plan, rng);
    let patient_us = hang_bound_us(&plan) + SEC;
    for (index, client) in plan.clients.iter_mut().enumerate() {
        let settings = &mut client.settings;
        (settings.nodes, settings.roams) = (nodes, true);
        if index == 2 {
            settings.timeout_us = patient_us;
        }
    }
    let menu = Menu {
        disk_errors: rng.chance(400),
        ..scenario::menu(rng, Kind::Group, nodes, jumps)
    };
    let from = if rng.chance(200) { 0 } else { SEC };
    plan.faults = menu.schedule(&mut Rng::new(seed, Concern::Faults), from, plan.chaos_until);
    if rng.chance(80) {
        stage_calm_failovers(&mut plan);
        return plan;
    }
    let variations: [(u64, Variation); 18] = [
        (700, add_aimed_faults),
        (500, add_orders),
        (250, add_losses),
        (150, add_new_addresses),
        (150, add_suspensions),
        (250, add_earlier_data),
        (150, add_passwords),
        (100, add_unwilling_members),
        (150, add_timeout_changes),
        (300, varied::add_applications),
        (80, varied::add_eviction),
        (1000, varied::add_memory_limit),
        (300, varied::add_rare_settings),
        (1000, tuning::add_for_group),
        (400, add_joins),
        (200, add_restores),
        (200, add_setting_changes),
        (500, add_conversations),
    ];
    varied::draw(&mut plan, Concern::GroupVariation, &variations);
    plan
}

/// Gives a world `nodes` members with this `appendfsync`, a fast network and exact clocks. It has these faults every 3 s.
pub fn stage(plan: &mut Plan, nodes: u16, policy: &str, round: &[(Micros, Fault)]) {
    let rng = &mut Rng::new(plan.seed, Concern::Group);
    plan.programs = Vec::from_iter((0..nodes).map(|_| program(0..nodes, false, false, rng)));
    plan.configure("appendfsync", policy);
    (plan.clocks, plan.clock_slack_us) = (vec![(0, 0); nodes.into()], 10 * MS);
    (plan.durability, plan.apps) = (Durability::All, Vec::new());
    let link = &mut plan.net.link;
    (link.latency_min_us, link.latency_mean_us, link.bandwidth) = (100, 500, 0);
    plan.disk.sync_us = plan.disk.sync_us.min(5 * MS);
    for settings in plan.clients.iter_mut().map(|client| &mut client.settings) {
        (settings.nodes, settings.exec_delay_us) = (nodes, 0);
    }
    let starts = (SEC..plan.chaos_until).step_by(3 * SEC as usize);
    let faults = starts.flat_map(|start| round.iter().map(move |(at, fault)| (start + at, *fault)));
    plan.faults = faults.filter(|(at, _)| *at < plan.chaos_until).collect();
}

/// Gives a world the faults that no client of another member may notice: one member at a time crashes, stops or hands over.
pub fn stage_calm_failovers(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::CalmFailovers);
    let nodes = *rng.pick(&[3, 3, 5]);
    stage(plan, nodes, "always", &[]);
    plan.configure("group-timeout", "300");
    for at in (2 * SEC..plan.chaos_until - SEC).step_by(3 * SEC as usize) {
        let (order, node) = (Order::HandOver, rng.below(nodes.into()) as u16);
        let faults = [
            Blow::Crash.after_leader(0, 500 * MS),
            Blow::PowerFailure.after_leader(0, 500 * MS),
            Blow::Shutdown.after_leader(0, 500 * MS),
            Blow::Shutdown.on(node, 500 * MS),
            Fault::Order { order, node },
        ];
        plan.faults.push((at, *rng.pick(&faults)));
    }
    converse(plan, Job::ConverseCalmly, rng.log_range(50 * MS, 300 * MS));
}

/// Not where a step of a conversation may lose its keys, or fail halfway.
fn add_conversations(plan: &mut Plan, rng: &mut Rng) {
    let lacks_room = (plan.faults.iter()).any(|(_, fault)| matches!(fault, Fault::NoRoom { .. }));
    if !plan.drops_keys && !lacks_room {
        converse(plan, Job::Converse, rng.log_range(30 * MS, 300 * MS));
    }
}

fn converse(plan: &mut Plan, job: Job, pause_us: u64) {
    plan.configure("notify-keyspace-events", "AE");
    plan.apps.push(AppPlan { job, pause_us });
}

/// How many servers found the group.
pub(crate) fn founders(plan: &Plan) -> u16 {
    let list = plan.programs[0].directive("group").unwrap_or_default();
    list.split(' ').count() as u16
}

/// The longest `group-timeout` and `group-command-timeout` of any node at any time.
pub(crate) fn timeouts_us(plan: &Plan) -> (Micros, Micros) {
    let longest = |name, default| {
        let nodes = 0..plan.programs.len() as u16;
        let longest = nodes.map(|node| *plan.range_of(node, name, default).end());
        longest.max().unwrap_or(default) * MS
    };
    (
        longest("group-timeout", 600),
        longest("group-command-timeout", 3000),
    )
}

/// A command may wait for a leader, and then there for a majority. The rest is for blocking commands and slow clocks.
pub(crate) fn hang_bound_us(plan: &Plan) -> Micros {
    let (timeout_us, command_us) = timeouts_us(plan);
    (2 * command_us + 2 * timeout_us) * 9 / 8 + 2 * SEC
}

/// How long a majority may take until it accepts a write: a leader may have to notice that it is stuck, and connections
/// to machines that were away that they are dead.
pub(crate) fn outage_bound_us(plan: &Plan) -> Micros {
    let (timeout_us, command_us) = timeouts_us(plan);
    command_us + 8 * timeout_us + 4 * SEC
}

/// A member that calls these servers. If it `is_lazy`, it has no `appendfsync always`.
pub(crate) fn program(
    list: impl Iterator<Item = u16>,
    is_witness: bool,
    is_lazy: bool,
    rng: &mut Rng,
) -> Program {
    let list = Vec::from_iter(list.map(|node| format!("{}:{PORT}", ip(node))));
    let policy = match is_lazy {
        true => *rng.pick(&["everysec", "everysec", "no"]),
        false => "always",
    };
    let mut directives = vec![("group", list.join(" "))];
    let mut say = |name, value: &str| directives.push((name, value.into()));
    say("save", "\"\"");
    say("protected-mode", "no");
    say("appendonly", "yes");
    say("appendfsync", policy);
    if is_witness {
        say("group-witness", "yes");
    }
    if rng.chance(400) {
        say("auto-aof-rewrite-percentage", "50");
        say("auto-aof-rewrite-min-size", "1kb");
    }
    for (per_mille, name, value) in [
        (200, "aof-use-rdb-preamble", "no"),
        (400, "repl-backlog-size", "16kb"),
        (50, "repl-diskless-sync", "no"),
        (300, "repl-rdb-channel", "no"),
        (200, "dual-channel-replication-enabled", "yes"),
        (200, "replica-full-sync-buffer-limit", "10kb"),
        (300, "repl-ping-replica-period", "1"),
    ] {
        if rng.chance(per_mille) {
            say(name, value);
        }
    }
    Program::Engine(directives)
}

/// The shortest timeout that suits a world's network and disks, in milliseconds.
fn shortest_timeout_ms(plan: &Plan) -> u64 {
    let link = plan.net.link;
    let trip_us = link.latency_min_us + link.latency_mean_us + plan.disk.sync_us / 2;
    (25 * trip_us / MS).max(150)
}

fn draw_timeouts(plan: &mut Plan, rng: &mut Rng) {
    let drawn = *rng.pick(&[150, 300, 300, 600, 600, 600, 1500]);
    let timeout_ms = shortest_timeout_ms(plan).max(drawn);
    plan.configure("group-timeout", &timeout_ms.to_string());
    let command_ms = timeout_ms * rng.range(2, 5);
    plan.configure("group-command-timeout", &command_ms.to_string());
}

/// Returns whether Unix time may jump.
fn draw_clocks(plan: &mut Plan, rng: &mut Rng) -> bool {
    let (drifts, is_skewed, jumps) = (rng.chance(250), rng.chance(300), rng.chance(300));
    let draw = |_| {
        let skew_us = rng.range_i64(-5 * SEC as i64, 5 * SEC as i64);
        let drift_ppm = rng.range_i64(-1, 1) * MAX_DRIFT_PPM;
        (
            skew_us * i64::from(is_skewed),
            drift_ppm * i64::from(drifts),
        )
    };
    plan.clocks = (0..plan.programs.len()).map(draw).collect();
    plan.clock_slack_us = match drifts || is_skewed || jumps {
        true => u64::MAX,
        false => 10 * MS,
    };
    jumps
}

/// Adds faults at random times, with a mean distance that is drawn from this range.
fn add_series(
    plan: &mut Plan,
    rng: &mut Rng,
    (shortest_us, longest_us): (Micros, Micros),
    mut draw: impl FnMut(&mut Rng, u16, Micros) -> Fault,
) {
    let every_us = rng.log_range(shortest_us, longest_us);
    let mut at = rng.exponential(every_us);
    while at < plan.chaos_until {
        let node = rng.below(plan.servers().into()) as u16;
        let for_us = rng.log_range(20 * MS, 5 * SEC).min(plan.chaos_until - at);
        plan.faults.push((at, draw(rng, node, for_us)));
        at += 1 + rng.exponential(every_us);
    }
}

fn add_aimed_faults(plan: &mut Plan, rng: &mut Rng) {
    use Blow::*;
    let mut blows = vec![Crash, PowerFailure, Shutdown, Pause, Isolation];
    blows.extend([Muting, Deafness, SlowSync, Wipe, DataLoss]);
    aim_blows(plan, rng, blows);
}

/// Aims some of these blows at some moments.
pub(crate) fn aim_blows(plan: &mut Plan, rng: &mut Rng, mut blows: Vec<Blow>) {
    use Moment::*;
    let mut moments = vec![Serving, Candidacy, Election, ChangeBegins, ChangeEnds];
    moments.extend([Handover, StepDown, Return]);
    rng.shuffle(&mut blows);
    blows.truncate(rng.range(1, 10) as usize);
    rng.shuffle(&mut moments);
    moments.truncate(rng.range(1, 8) as usize);
    moments.push(Serving);
    add_series(plan, rng, (200 * MS, 2 * SEC), |rng, node, for_us| {
        Fault::Aimed {
            moment: *rng.pick(&moments),
            victim: if rng.chance(500) { 0 } else { node },
            blow: *rng.pick(&blows),
            delay_us: rng.log_range(1, 50 * MS) * u64::from(rng.chance(700)),
            for_us,
        }
    });
}

fn add_orders(plan: &mut Plan, rng: &mut Rng) {
    let orders = [Order::Add, Order::Add, Order::Remove, Order::HandOver];
    add_series(plan, rng, (50 * MS, SEC), |rng, node, _| Fault::Order {
        order: *rng.pick(&orders),
        node,
    });
}

/// Members with the group's data have to refuse them.
fn add_joins(plan: &mut Plan, rng: &mut Rng) {
    add_series(plan, rng, (300 * MS, 3 * SEC), |_, node, _| {
        Fault::Command { node, line: JOIN }
    });
}

fn add_restores(plan: &mut Plan, rng: &mut Rng) {
    add_series(plan, rng, (300 * MS, 3 * SEC), |_, node, _| {
        Fault::Command {
            node,
            line: RESTORE,
        }
    });
    plan.drops_keys = true;
    plan.apps.clear();
}

fn add_losses(plan: &mut Plan, rng: &mut Rng) {
    add_series(plan, rng, (500 * MS, 4 * SEC), |rng, node, for_us| {
        rng.pick(&[Blow::Wipe, Blow::DataLoss]).on(node, for_us / 4)
    });
}

fn add_new_addresses(plan: &mut Plan, rng: &mut Rng) {
    let nodes = plan.servers();
    add_series(plan, rng, (SEC, 4 * SEC), |rng, node, for_us| {
        // (Those in between are the clients'.)
        let address = rng.below(nodes.into()) as u16 + if rng.chance(500) { 100 } else { 0 };
        Fault::Readdress {
            node,
            address,
            power: rng.chance(500),
            for_us,
        }
    });
}

/// Only Unix time shows that a machine was suspended, so it has to be right.
fn add_suspensions(plan: &mut Plan, rng: &mut Rng) {
    if plan.clock_slack_us != u64::MAX {
        add_series(plan, rng, (500 * MS, 3 * SEC), |_, node, for_us| {
            Fault::Suspend { node, for_us }
        });
    }
}

/// The first server has data before the group is founded: alone, and it is restarted; or with replicas, while all run.
fn add_earlier_data(plan: &mut Plan, rng: &mut Rng) {
    let (restarts, is_synchronous) = (rng.chance(400), rng.chance(500));
    let is_witness = |program: &&Program| program.directive("group-witness").is_some();
    let with_data = founders(plan) - plan.programs.iter().filter(is_witness).count() as u16;
    let at = rng.range(SEC, (plan.chaos_until / 2).max(SEC));
    for node in 0..if restarts { 1 } else { with_data } {
        let Program::Engine(directives) = &mut plan.programs[usize::from(node)] else {
            continue;
        };
        directives.push(("repl-diskless-sync-delay", "0".into()));
        directives.push(match node {
            0 => ("appendfsync", "always".into()),
            _ => ("replicaof", format!("{} {PORT}", ip(0))),
        });
        if is_synchronous && !restarts && with_data > 1 {
            directives.push(("min-replicas-to-ack", "1".into()));
        }
        let at = at + rng.log_range(1, 500 * MS);
        plan.faults.push((at, Fault::Declare { node, restarts }));
    }
}

/// Clients log in by certificate, and servers with their own password.
pub(crate) fn add_passwords(plan: &mut Plan, _: &mut Rng) {
    plan.configure("requirepass", "secret");
    plan.configure("tls-auth-clients-user", "CN");
    let has_replicas = |program: &Program| program.directive("replicaof").is_some();
    if plan.programs.iter().any(has_replicas) {
        plan.configure("masterauth", "secret");
    }
}

fn add_unwilling_members(plan: &mut Plan, rng: &mut Rng) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program
            && rng.chance(400)
        {
            directives.push(("replica-priority", "0".into()));
        }
    }
}

/// Any member is told to change users and directives for all. Another password of the members makes the leader renew their key.
fn add_setting_changes(plan: &mut Plan, rng: &mut Rng) {
    let mut lines = vec![
        "ACL DELUSER app",
        "ACL SETUSER app on >one +@read",
        "ACL SETUSER app resetpass >two ~app:*",
        "CONFIG SET slowlog-max-len 5",
        "CONFIG SET slowlog-max-len 500 acllog-max-len 5",
    ];
    if plan.programs[0].directive("requirepass").is_some() {
        lines.extend([
            "ACL SETUSER default >other",
            "CONFIG SET requirepass secret",
        ]);
    }
    add_series(plan, rng, (100 * MS, 2 * SEC), |rng, node, _| {
        let line = rng.pick::<Line>(&lines);
        Fault::Command { node, line }
    });
}

/// Members need not agree on their timeouts.
fn add_timeout_changes(plan: &mut Plan, rng: &mut Rng) {
    let shortest_ms = shortest_timeout_ms(plan);
    let mut lines = vec!["CONFIG SET group-timeout 1000"];
    lines.extend((shortest_ms <= 600).then_some("CONFIG SET group-timeout 600"));
    lines.extend((shortest_ms <= 200).then_some("CONFIG SET group-timeout 200"));
    varied::add_orders(plan, rng, 1000, &lines);
}
