//! Changes of a plan after which a rare bug shows in few worlds.

use reprise_sim::apps::{AppPlan, Job};
use reprise_sim::blunders::{self, Blunder};
use reprise_sim::fault_kind::FaultKind;
use reprise_sim::faults::{Fault, Line};
use reprise_sim::node::Program;
use reprise_sim::plan::{Plan, TimedOperation};
use reprise_sim::resharding::{SHARDS, shard_of};
use reprise_sim::rng::Rng;
use reprise_sim::time::{MS, SEC};
use reprise_sim::workload::{self, Act, Verb};

pub(crate) type Stage = fn(&mut Plan);

/// A process is killed while it writes its log; the next one reads the log and serves clients; then power fails. Syncs
/// are slow and only one client writes: a sync after any write covers all earlier writes.
pub(crate) fn killed_before_power_failure(plan: &mut Plan) {
    plan.disk.sync_us = 100 * MS;
    let readers = plan.clients.len() - 1;
    for client in &mut plan.clients[..readers] {
        client.ops.iter_mut().for_each(|op| op.act = Act::Audit);
    }
    let rounds = (1100..plan.chaos_until / MS).step_by(400);
    let pair = |at: u64| {
        let (node, after) = (0, (at % 7) as u32);
        let crash = |power, for_us| Fault::Crash {
            node,
            power,
            after,
            for_us,
        };
        [
            (at * MS, crash(false, 10 * MS)),
            ((at + 90 + at % 120) * MS, crash(true, 10 * MS)),
        ]
    };
    plan.faults = rounds.flat_map(pair).collect();
}

pub(crate) fn unchanged(_: &mut Plan) {}

/// A client debugs scripts while slow snapshots are made all the time.
pub(crate) fn with_script_debugger(plan: &mut Plan) {
    plan.script_debug_client = true;
    plan.configure("rdb-key-save-delay", "5000");
    plan.configure("auto-aof-rewrite-percentage", "0");
    let rounds = (1000..plan.chaos_until / MS).step_by(400);
    let line = "BGREWRITEAOF";
    plan.faults = rounds
        .map(|at| (at * MS, Fault::Command { node: 0, line }))
        .collect();
}

/// The disks of a group's followers are slow. Then power fails everywhere, and they go on without the leader.
pub(crate) fn with_replicas_left_alone(plan: &mut Plan) {
    reprise_sim::group::stage(plan, 3, "always", &[]);
    let crash = |node, for_us| Fault::Crash {
        node,
        power: true,
        after: 0,
        for_us,
    };
    plan.faults = vec![(2000 * MS, crash(0, plan.chaos_until))];
    for node in 1..plan.programs.len() as u16 {
        let slow = Fault::SlowSync {
            node,
            mean_us: 2000 * MS,
            for_us: 500 * MS,
        };
        plan.faults
            .extend([(1500 * MS, slow), (2000 * MS, crash(node, 10 * MS))]);
    }
}

/// Slots move to the first shard from one whose disk is slow. While they wait for that disk, the target is cut off from
/// its replicas. It is told to take the slots, and loses power before its group has gone on without them.
pub(crate) fn with_target_cut_off(plan: &mut Plan) {
    let (order, cut, end) = (3000 * MS, 3200 * MS, 3650 * MS);
    (plan.chaos_until, plan.apps) = (6 * SEC, Vec::new());
    let slow = Fault::SlowSync {
        node: 2,
        mean_us: 250 * MS,
        for_us: 300 * MS,
    };
    plan.faults = vec![(order, slow)];
    for group in 0..plan.groups {
        let reshard = Fault::Reshard {
            group,
            step: 1,
            around: 0,
            pulls: false,
        };
        plan.faults.push((order, reshard));
    }
    for to in (1..plan.programs.len() as u16).filter(|node| shard_of(*node) == 0) {
        let (from, for_us) = (0, plan.chaos_until - cut);
        plan.faults.push((cut, Fault::Clog { from, to, for_us }));
    }
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: plan.chaos_until - end,
    };
    plan.faults.push((end, crash));
}

/// While slots move over slow links, an operator opens each on every primary for a move key by key, and closes it again.
pub(crate) fn with_slots_opened_during_moves(plan: &mut Plan) {
    let rng = &mut Rng::from_state(plan.seed);
    plan.net.link.latency_min_us = 50 * MS;
    plan.faults.clear();
    blunders::add_slips(plan, rng);
    plan.blunders.clear();
    for group in 0..plan.groups {
        let reshard = Fault::Reshard {
            group,
            step: 1,
            around: 0,
            pulls: false,
        };
        plan.faults.push((3 * SEC, reshard));
        let (slot, at_us) = (workload::slot(group), rng.range(3300 * MS, 3900 * MS));
        for node in 0..SHARDS {
            let (order, other) = (format!("CLUSTER SETSLOT {slot}"), (node + 1) % SHARDS);
            let line = format!("MULTI ; {order} MIGRATING %{other} ; {order} STABLE ; EXEC");
            plan.blunders.push(Blunder { at_us, node, line });
        }
    }
    plan.blunders.sort_by_key(|blunder| blunder.at_us);
}

/// The first primary is cut off from its replicas while operators begin to move its slots key by key, and then loses
/// power.
pub(crate) fn with_source_cut_off(plan: &mut Plan) {
    let (cut, end) = (2100 * MS, 3900 * MS);
    plan.apps.iter_mut().for_each(|app| app.pause_us = MS);
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: plan.chaos_until - end,
    };
    plan.faults = vec![(end, crash)];
    for to in (1..plan.programs.len() as u16).filter(|node| shard_of(*node) == 0) {
        let (from, for_us) = (0, plan.chaos_until - cut);
        plan.faults.push((cut, Fault::Clog { from, to, for_us }));
    }
}

/// The first primary crashes while slow operators have slots open, and takes seconds to load its data.
pub(crate) fn with_source_loading(plan: &mut Plan) {
    plan.configure("key-load-delay", "200000");
    let (job, pause_us) = (Job::MoveSlots, 1500 * MS);
    plan.apps = vec![AppPlan { job, pause_us }; plan.groups.into()];
    let (node, line) = (0, "CLUSTER SAVECONFIG");
    let crash = Fault::Crash {
        node,
        power: false,
        after: 0,
        for_us: 10 * MS,
    };
    plan.faults = vec![
        (7950 * MS, Fault::Command { node, line }),
        (8000 * MS, crash),
    ];
}

/// The replicas of a cluster lose their links and cannot open new ones, while the bus goes on. Then they are told to
/// take over.
pub(crate) fn with_lagging_replicas(plan: &mut Plan) {
    plan.faults.clear();
    for primary in 0..3 {
        let (node, order) = (primary + 3, |node, line| Fault::Command { node, line });
        plan.faults.extend([
            (
                4000 * MS,
                Fault::Refuse {
                    node: primary,
                    for_us: 3000 * MS,
                },
            ),
            (4000 * MS, order(node, "CLIENT KILL TYPE master")),
            (5000 * MS, order(node, "CLUSTER FAILOVER")),
        ]);
    }
}

/// The bank works as fast as it can, and nobody else does, while power fails again and again.
pub(crate) fn with_bank_alone(plan: &mut Plan) {
    plan.set_operations(&[]);
    plan.apps = vec![AppPlan {
        job: Job::Bank,
        pause_us: MS,
    }];
    (plan.acl_client, plan.script_debug_client) = (false, false);
    let crash = Fault::Crash {
        node: 0,
        power: true,
        after: 0,
        for_us: MS,
    };
    plan.chaos_until = 4000 * MS;
    plan.faults = (1000..4000)
        .step_by(200)
        .map(|at| (at * MS, crash))
        .collect();
}

/// The bank works on a server at which one request for room in four fails.
pub(crate) fn with_bank_short_of_room(plan: &mut Plan) {
    with_bank_alone(plan);
    let lack = Fault::NoRoom {
        node: 0,
        pattern: 0x1208_4c01_8032_4109,
        for_us: SEC,
    };
    plan.faults = vec![(SEC, lack)];
}

/// The first client sends `ASKING` wherever it goes.
pub(crate) fn with_asking_client(plan: &mut Plan) {
    plan.clients[0].settings.always_asks = true;
}

/// Like `with_tight_memory`, without the queue: only the ordinary clients can miss a key.
pub(crate) fn with_tight_memory_alone(plan: &mut Plan) {
    with_tight_memory(plan);
    plan.apps.clear();
}

/// Like `with_tight_memory`, but the operator fills the memory: only the queue can miss a key.
pub(crate) fn with_queue_in_tight_memory(plan: &mut Plan) {
    with_tight_memory(plan);
    plan.set_operations(&[]);
    order(plan, SEC, [0], "SETRANGE filler 200000 x");
    order(plan, 1200 * MS, [0], "SETRANGE another 200000 x");
}

/// A client caches a key that nobody touches until it expires.
pub(crate) fn with_expiring_key(plan: &mut Plan) {
    plan.set_operations(&[]);
    plan.groups = 1;
    plan.apps = vec![AppPlan {
        job: Job::Cache,
        pause_us: 20 * MS,
    }];
    let line = "SET {g0}s0 x PX 300";
    plan.faults = vec![(1000 * MS, Fault::Command { node: 0, line })];
}

/// Gives the plan one of the seeds that are run twice.
pub(crate) fn run_twice(plan: &mut Plan) {
    plan.seed = plan.seed * 100 + 7;
}

/// Clients send their operations in groups, each as one pipeline.
pub(crate) fn in_bursts(plan: &mut Plan) {
    let mut operations = plan.operations();
    for op in &mut operations {
        op.at_us = op.at_us.next_multiple_of(500 * MS);
    }
    plan.set_operations(&operations);
}

/// A command counts as slow if it takes fifty times as long as usual.
pub(crate) fn with_slow_log(plan: &mut Plan) {
    in_bursts(plan);
    plan.configure("slowlog-log-slower-than", "250");
}

/// Clients do nothing else than these things, in turns.
fn repeat(plan: &mut Plan, acts: &[Act]) {
    with_small_values(plan);
    plan.script_debug_client = false;
    let ops = plan.clients.iter_mut().flat_map(|client| &mut client.ops);
    ops.zip(acts.iter().cycle())
        .for_each(|(op, act)| op.act = *act);
}

/// All clients together write more than a link carries.
pub(crate) fn with_narrow_links(plan: &mut Plan) {
    repeat(plan, &[Act::One(Verb::Set)]);
    (plan.net.window, plan.net.link.bandwidth) = (1500, 3000);
}

/// A client asks for more than it reads.
pub(crate) fn with_slow_reader(plan: &mut Plan) {
    repeat(plan, &[Act::Audit]);
    // The errors of a server that is still loading would fill the window of any client.
    let mut operations = plan.operations();
    operations.retain(|operation| operation.at_us >= SEC);
    plan.set_operations(&operations);
    plan.net.window = 1000;
    let client = &mut plan.clients[0].settings;
    (client.slow, client.depth, client.timeout_us) = (Some((100, 100 * MS)), 12, 5 * SEC);
}

/// Clients watch keys expire, and the clocks are right.
pub(crate) fn with_short_lives(plan: &mut Plan) {
    repeat(
        plan,
        &[Verb::SetPx, Verb::Get, Verb::Get, Verb::Get].map(Act::One),
    );
    for fault in [
        FaultKind::ClockSkew,
        FaultKind::ClockJump,
        FaultKind::FrozenClock,
    ] {
        fault.remove_from(plan);
    }
    plan.clock_slack_us = 10 * MS;
}

/// Most of the append-only file is values, which stay.
pub(crate) fn with_long_lists(plan: &mut Plan) {
    repeat(plan, &[Act::One(Verb::RPush)]);
    plan.configure("auto-aof-rewrite-percentage", "0");
    plan.clients.truncate(1);
    plan.clients[0].settings.large = 5000;
}

/// The clients' values fill the memory, while the queue's keys must stay.
pub(crate) fn with_tight_memory(plan: &mut Plan) {
    repeat(plan, &[Act::One(Verb::RPush)]);
    plan.clients[0].settings.large = 60_000;
    plan.configure("maxmemory", "300kb");
    plan.configure("maxmemory-policy", "volatile-random");
    (plan.drops_keys, plan.acl_client) = (true, false);
    plan.apps = vec![AppPlan {
        job: Job::Produce,
        pause_us: 20 * MS,
    }];
}

/// A client caches a key that nobody touches until all keys are deleted.
pub(crate) fn with_flushed_key(plan: &mut Plan) {
    with_expiring_key(plan);
    plan.drops_keys = true;
    order(plan, 1200 * MS, [0], "FLUSHALL");
}

/// Primaries are flushed while their slots move, which takes a while.
pub(crate) fn with_flushes_during_moves(plan: &mut Plan) {
    plan.net.link.latency_min_us = 50 * MS;
    plan.drops_keys = true;
    plan.apps.clear();
    (plan.faults).retain(|(_, fault)| matches!(fault, Fault::Reshard { .. }));
    for (turn, (at, _)) in (0..).zip(plan.faults.clone()) {
        order(plan, at + 450 * MS, [turn % 3], "FLUSHALL");
    }
}

/// Commands go to all primaries, while the first one closes its connections.
pub(crate) fn with_forwarded_flushes(plan: &mut Plan) {
    plan.configure("cluster-forward", "yes");
    plan.drops_keys = true;
    plan.apps.clear();
    for at in (2 * SEC..plan.chaos_until).step_by(100_000) {
        order(plan, at, [1], "FLUSHALL");
        order(plan, at, [0], "CLIENT KILL TYPE normal");
    }
}

/// The nodes write no other file than `nodes.conf`, unless they are told to.
pub(crate) fn without_logs(plan: &mut Plan) {
    plan.configure("appendonly", "no");
}

/// No request is longer than one read.
pub(crate) fn with_small_values(plan: &mut Plan) {
    plan.net.window = 100_000;
    for client in &mut plan.clients {
        client.settings.large = 0;
    }
}

/// Disks take no time.
pub(crate) fn with_fast_disks(plan: &mut Plan) {
    (plan.disk.op_us, plan.disk.sync_us) = (0, 0);
}

/// Most of the time a write is under way.
pub(crate) fn with_slow_disks(plan: &mut Plan) {
    plan.disk.op_us = 20 * MS;
}

/// Servers have snapshots, and no append-only file.
pub(crate) fn with_save_points(plan: &mut Plan) {
    plan.configure("appendonly", "no");
    plan.configure("save", "1 1");
}

fn order(plan: &mut Plan, at: u64, nodes: impl IntoIterator<Item = u16>, line: Line) {
    plan.faults.extend(
        nodes
            .into_iter()
            .map(|node| (at, Fault::Command { node, line })),
    );
}

/// Only a replica that loses its link needs the backlog: there is no channel for snapshots, no chain for the operator to undo,
/// and no file with which it could continue after a restart.
pub(crate) fn with_plain_links(plan: &mut Plan) {
    for program in &mut plan.programs[1..] {
        if let Program::Engine(directives) = program {
            directives.push(("replicaof", "10.0.0.1 6379".into()));
            directives.push(("appendonly", "no".into()));
        }
    }
    plan.configure("dual-channel-replication-enabled", "no");
    plan.configure("repl-rdb-channel", "no");
}

/// The replicas lose their links twice a second.
pub(crate) fn with_killed_links(plan: &mut Plan) {
    for at in (SEC..plan.chaos_until).step_by(500_000) {
        order(plan, at, [0], "CLIENT KILL TYPE replica");
    }
}

/// The replicas of a cluster are told to take over, while some connections stand still.
pub(crate) fn with_stalled_handovers(plan: &mut Plan) {
    with_fast_disks(plan);
    let (at, for_us) = (4 * SEC, 900 * MS);
    let picks = (plan.seed as u32 % 6..48).step_by(6);
    plan.faults = picks
        .map(|pick| (at, Fault::Stall { pick, for_us }))
        .collect();
    order(plan, at + 500 * MS, 3..6, "CLUSTER FAILOVER");
}

/// All replicas of a cluster take over at once, without an election.
pub(crate) fn with_takeovers(plan: &mut Plan) {
    plan.faults.clear();
    order(plan, 4 * SEC, 3..6, "CLUSTER FAILOVER TAKEOVER");
}

/// The first primary has the clients on its side of a long partition.
pub(crate) fn with_primary_in_minority(plan: &mut Plan) {
    let split = Fault::Split {
        mask: 1 | 1 << 15,
        one_way: false,
        for_us: 6 * SEC,
    };
    plan.faults = vec![(3 * SEC, split)];
}

/// As [`with_replicas_left_alone`], by one fault for all machines.
pub(crate) fn with_blackout(plan: &mut Plan) {
    with_replicas_left_alone(plan);
    plan.faults
        .retain(|(_, fault)| !matches!(fault, Fault::Crash { .. }));
    let (node, for_us) = (0, plan.chaos_until);
    let faults = [
        Fault::CrashAll { for_us: 10 * MS },
        Fault::Pause { node, for_us },
    ];
    plan.faults.extend(faults.map(|fault| (2000 * MS, fault)));
}

/// As [`with_bank_alone`], for tickets.
pub(crate) fn with_tickets_alone(plan: &mut Plan) {
    with_bank_alone(plan);
    plan.apps[0] = AppPlan {
        job: Job::Tickets,
        pause_us: 20 * MS,
    };
}

/// The only client writes keys with seals.
pub(crate) fn with_seals_alone(plan: &mut Plan) {
    plan.set_operations(&[]);
    plan.apps = vec![AppPlan {
        job: Job::SealedCommands,
        pause_us: 50 * MS,
    }];
}

/// The only client sends random commands, and all servers are recorded.
pub(crate) fn with_recorded_random_commands(plan: &mut Plan) {
    with_seals_alone(plan);
    plan.apps[0].job = Job::RandomCommands;
    plan.configure("record", "yes");
}

/// The only clients are a publisher and its subscribers.
pub(crate) fn with_messages_alone(plan: &mut Plan) {
    with_seals_alone(plan);
    plan.apps[0].job = Job::Messages;
}

/// The only client searches.
pub(crate) fn with_search_alone(plan: &mut Plan) {
    with_seals_alone(plan);
    plan.apps[0].job = Job::Search;
}

/// The only client has no password, and the first server is paused for a while.
pub(crate) fn with_intruder_alone(plan: &mut Plan) {
    with_seals_alone(plan);
    plan.apps[0].job = Job::Intrude;
    (plan.acl_client, plan.script_debug_client) = (false, false);
    plan.configure("requirepass", "secret");
    plan.configure("tls-auth-clients-user", "CN");
    order(plan, SEC, [0], "CLIENT PAUSE 3000 ALL");
}

/// An operator blunders, and the only client sends random commands.
pub(crate) fn with_careless_operator(plan: &mut Plan) {
    plan.set_operations(&[]);
    blunders::add(plan, &mut Rng::from_state(plan.seed));
}

/// A client with a cache sees one flush after the other.
pub(crate) fn with_many_flushes(plan: &mut Plan) {
    with_flushed_key(plan);
    for at in (2 * SEC..plan.chaos_until).step_by(300_000) {
        order(plan, at, [0], "FLUSHALL");
    }
}

/// All writes go to another database than the first.
pub(crate) fn with_bank_elsewhere(plan: &mut Plan) {
    plan.set_operations(&[]);
    (plan.acl_client, plan.script_debug_client) = (false, false);
    plan.apps = vec![AppPlan {
        job: Job::BankElsewhere,
        pause_us: 20 * MS,
    }];
}

/// While a snapshot is made, the clients write more than the output limit of a replica allows.
pub(crate) fn with_writes_beyond_the_output_limit(plan: &mut Plan) {
    with_small_values(plan);
    plan.configure("repl-backlog-size", "16kb");
    plan.configure("client-output-buffer-limit", "replica 16kb 0 0");
    plan.configure("repl-diskless-sync-delay", "0");
    plan.configure("rdb-key-save-delay", "300000");
    plan.faults.clear();
    plan.chaos_until = 20 * SEC;
    plan.clients[0].settings.large = 10_000;
    let set = |turn: u32| TimedOperation {
        at_us: u64::from(turn) * 50 * MS,
        client: 0,
        group: 0,
        act: Act::One(Verb::Set),
        // (These numbers make large values.)
        value: 7 + 29 * turn,
    };
    plan.set_operations(&Vec::from_iter((0..400).map(set)));
}

/// A primary stays away until it is replaced, and another one restarts at its address.
pub(crate) fn with_passed_address(plan: &mut Plan) {
    let readdress = |node, address, for_us| Fault::Readdress {
        node,
        address,
        power: false,
        for_us,
    };
    plan.faults = vec![
        (3 * SEC, readdress(0, 100, 6 * SEC)),
        (3 * SEC + MS, readdress(1, 0, 50 * MS)),
    ];
}
