//! An operator who moves slots key by key, as `redis-cli --cluster reshard` does, and finishes an interrupted move, as
//! `--cluster fix` does. After an error it looks up who the primaries of the two shards are now.
//!
//! A shard gets each slot at most once: a client's `ASKING` may arrive late, and must not meet a later import.

use super::connection::Connection;
use super::{AppPlan, Application, Context, words};
use crate::history::Op;
use crate::network::{EndRef, Host, Notice};
use crate::node::{self, Node};
use crate::plan::Plan;
use crate::resharding::{SHARDS, shard_of};
use crate::resp::Reply;
use crate::rng::Rng;
use crate::scenario::{name, number};
use crate::time::{MS, Micros, SEC};
use crate::workload;

/// The longest mean pause after the faults, when a move has to end within the time limit of L3.
const LAST_PAUSE_US: Micros = 500 * MS;

/// An operator who moves slots key by key, and finishes interrupted moves.
#[derive(Debug)]
pub(super) struct SlotMover {
    pause_us: u64,
    host: Host,
    until: Micros,
    /// After the faults the cluster is reset and created again, which the rest of a move would disturb.
    gives_up: bool,
    rng: Rng,
    /// The key groups with the shards to which they are still to move.
    planned: Vec<(u16, u16)>,
    current: Option<Move>,
    /// The operator waits for the reply however long that takes, so that no order overtakes an earlier one.
    connection: Option<Connection>,
    /// Each `MIGRATE` with an unknown outcome, also the one that is under way.
    in_doubt: Vec<Op>,
    wake_at: Option<Micros>,
}

#[derive(Debug)]
struct Move {
    group: u16,
    source: u16,
    target: u16,
    step: MoveStage,
}

#[derive(Debug)]
enum MoveStage {
    Importing,
    Migrating,
    ListKeys,
    Migrate(Vec<String>),
    /// After the faults: the target has reached its `maxmemory`, and the move would stay open for ever.
    MakeRoom,
    AssignOnTarget,
    AssignOnSource,
    /// From here on no crash can open the slot again.
    SaveOnTarget,
    SaveOnSource,
    /// Waits until all nodes name the target; after this many further checks the move begins again.
    Check(u8),
}

impl SlotMover {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, mut rng: Rng) -> SlotMover {
        let targets = |group| (0..SHARDS).map(move |target| (group, target));
        // Several operators, whose hosts follow each other, divide the groups among them.
        let movers = world.apps.iter().filter(|app| app.job == plan.job).count() as u16;
        let groups = (0..world.groups).filter(|group| group % movers == host % movers);
        let mut planned: Vec<_> = groups.flat_map(targets).collect();
        rng.shuffle(&mut planned);
        SlotMover {
            pause_us: plan.pause_us,
            host,
            until: world.chaos_until,
            gives_up: world.drops_keys && world.has_careless_operator(),
            rng,
            planned,
            current: None,
            connection: None,
            in_doubt: Vec::new(),
            // (A primary that has just started serves after two seconds.)
            wake_at: Some(2 * SEC),
        }
    }

    fn next_move(&mut self, nodes: &[Node]) -> Option<Move> {
        let &(group, target) = self.planned.last()?;
        let source = agreed_owner(nodes, group)?;
        self.planned.pop();
        (shard_of(source) != target).then_some(Move {
            group,
            source,
            target,
            step: MoveStage::Importing,
        })
    }

    /// Handles the reply to the current step, or the loss of its connection.
    fn on_outcome(&mut self, env: &mut Context<'_>, reply: Option<Reply>) {
        let Some(current) = &mut self.current else {
            return;
        };
        let says = |start: &str| matches!(&reply, Some(Reply::Error(text)) if text.starts_with(start.as_bytes()));
        // (The target's error may answer a second attempt, after it has executed the first.)
        if matches!(current.step, MoveStage::Migrate(_))
            && let Some(op) = self.in_doubt.pop()
            && (reply.is_none() || says("IOERR") || says("ERR Target") || says("UNBLOCKED"))
        {
            env.marks.hit("keys.in-doubt");
            self.in_doubt.push(op);
        }
        // A shard can have two primaries for a while. If the other one owns the slot, its keys have not moved yet.
        let has_left = || {
            let owner = owner_seen_by(&env.nodes[usize::from(current.source)], current.group);
            owner.map(shard_of) != Some(shard_of(current.source))
        };
        // A source that has become a replica may have lost its disk since. A tool would have lost its connection.
        let source = env.nodes[usize::from(current.source)].cluster();
        let is_primary = source.is_some_and(|view| view.primary);
        current.step = match (&current.step, &reply) {
            _ if says("ERR I'm already the owner") => MoveStage::AssignOnTarget,
            _ if says("ERR I'm not the owner") && has_left() => MoveStage::AssignOnTarget,
            _ if says("ERR Target instance replied with error: OOM") && env.now >= self.until => {
                MoveStage::MakeRoom
            }
            (_, None | Some(Reply::Error(_))) => {
                self.wake_at = Some(env.now + 100 * MS + self.rng.exponential(4 * self.pause_us));
                MoveStage::Importing
            }
            (MoveStage::MakeRoom, _) => MoveStage::Importing,
            (MoveStage::Importing, _) => MoveStage::Migrating,
            (MoveStage::ListKeys, Some(Reply::Array(keys))) if !keys.is_empty() => {
                MoveStage::Migrate(keys.iter().map(crate::history::show).collect())
            }
            (MoveStage::ListKeys, _) if is_primary => MoveStage::AssignOnTarget,
            (MoveStage::ListKeys, _) => {
                env.marks.hit("operator.asked-replica-for-keys");
                MoveStage::Importing
            }
            (MoveStage::Migrating, _) => MoveStage::ListKeys,
            (MoveStage::Migrate(_), _) => {
                env.marks.hit("keys.migrated");
                MoveStage::ListKeys
            }
            (MoveStage::AssignOnTarget, _) => MoveStage::AssignOnSource,
            (MoveStage::AssignOnSource, _) => MoveStage::SaveOnTarget,
            (MoveStage::SaveOnTarget, _) => MoveStage::SaveOnSource,
            (MoveStage::SaveOnSource | MoveStage::Check(_), _) => MoveStage::Check(30),
        };
    }

    fn check(&mut self, env: &mut Context<'_>, tries: u8) {
        let Some(current) = &mut self.current else {
            return;
        };
        current.step = tries
            .checked_sub(1)
            .map_or(MoveStage::Importing, MoveStage::Check);
        if agreed_owner(env.nodes, current.group).map(shard_of) == Some(shard_of(current.target)) {
            env.marks.hit("keys.slot-moved");
            self.current = None;
        }
    }
}

impl Move {
    /// The node and the command of its step.
    fn order(&self, in_doubt: bool, rng: &mut Rng) -> (u16, String) {
        let (source, target, slot) = (self.source, self.target, workload::slot(self.group));
        let set = |what: &str, node| format!("CLUSTER SETSLOT {slot} {what} {}", name(node));
        match &self.step {
            MoveStage::Importing => (target, set("IMPORTING", source)),
            MoveStage::Migrating => (source, set("MIGRATING", target)),
            MoveStage::ListKeys => (
                source,
                format!("CLUSTER GETKEYSINSLOT {slot} {}", rng.pick(&[1, 3, 10])),
            ),
            MoveStage::Migrate(keys) => {
                let (ip, port, keys) = (node::ip(target), node::PORT, keys.join(" "));
                let (ms, replace) = (
                    rng.pick(&[1000, 60_000]),
                    if in_doubt { " REPLACE" } else { "" },
                );
                // (Between the two blanks is the empty key.)
                (
                    source,
                    format!("MIGRATE {ip} {port}  0 {ms}{replace} KEYS {keys}"),
                )
            }
            MoveStage::MakeRoom => (target, "CONFIG SET maxmemory 0".into()),
            MoveStage::AssignOnTarget => (target, set("NODE", target)),
            MoveStage::AssignOnSource => (source, set("NODE", target)),
            MoveStage::SaveOnTarget => (target, "CLUSTER SAVECONFIG".into()),
            MoveStage::SaveOnSource | MoveStage::Check(_) => (source, "CLUSTER SAVECONFIG".into()),
        }
    }
}

impl Application for SlotMover {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = Some(env.now + 100 * MS);
        if env.now >= self.until {
            if self.current.take_if(|_| self.gives_up).is_some() {
                env.marks.hit("operator.gave-move-up");
            }
            if self.current.is_some() && self.pause_us > LAST_PAUSE_US {
                env.marks.hit("operator.hurried");
            }
            self.pause_us = self.pause_us.min(LAST_PAUSE_US);
        }
        if let Some(current) = &mut self.current
            && matches!(current.step, MoveStage::Importing)
        {
            current.source = primary_beside(env.nodes, current.source);
            current.target = primary_beside(env.nodes, current.target);
        }
        match &self.current {
            None if env.now >= self.until => self.wake_at = None,
            None => self.current = self.next_move(env.nodes),
            Some(Move {
                step: MoveStage::Check(tries),
                ..
            }) => self.check(env, *tries),
            Some(current) => {
                let replaces = self.in_doubt.iter().any(|op| op.group == current.group);
                let (node, line) = current.order(replaces, &mut self.rng);
                let mut connection = Connection::open(env, self.host, node);
                if let MoveStage::Migrate(keys) = &current.step {
                    let cmds = keys.iter().map(|key| {
                        let words = ["MIGRATE", key].into_iter();
                        words
                            .chain(replaces.then_some("REPLACE"))
                            .map(Vec::from)
                            .collect()
                    });
                    self.in_doubt.push(Op {
                        group: current.group,
                        ..Op::of_operator(cmds.collect(), env.now, node, connection.conn())
                    });
                }
                connection.send(env, &words(&line));
                (self.connection, self.wake_at) = (Some(connection), None);
            }
        }
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some(mut connection) = self.connection.take() else {
            return;
        };
        let mut received = connection.on_notice(env, end, notice);
        if received.replies.is_empty() && !received.is_closed {
            self.connection = Some(connection);
            return;
        }
        connection.close(env);
        self.wake_at = Some(env.now + 1 + self.rng.exponential(self.pause_us));
        self.on_outcome(env, received.replies.pop().map(|(reply, _)| reply));
    }

    fn waits_for(&self) -> Option<(u16, bool)> {
        Some((self.current.as_ref()?.source, false))
    }

    fn describe(&self) -> Option<String> {
        Some(format!(
            "the operator has not finished {:?}",
            self.current.as_ref()?
        ))
    }

    fn failed_migrations(&self) -> &[Op] {
        &self.in_doubt
    }
}

/// The running primary with the highest epoch in the shard of a node, or else that node.
fn primary_beside(nodes: &[Node], member: u16) -> u16 {
    let shard = nodes
        .iter()
        .filter(|node| shard_of(node.id) == shard_of(member));
    let primaries = shard.filter_map(|node| {
        Some((
            node.cluster().filter(|view| view.primary)?.config_epoch,
            node.id,
        ))
    });
    primaries.max().map_or(member, |(_, id)| id)
}

/// The owner of a group's slot in a node's map, if that node runs.
fn owner_seen_by(node: &Node, group: u16) -> Option<u16> {
    let (slot, ranges) = (workload::slot(group), node.cluster()?.slots);
    let (.., owner) = (ranges.iter()).find(|(first, last, _)| (*first..=*last).contains(&slot))?;
    number(owner)
}

/// The owner of a group's slot, if all nodes run and name the same.
fn agreed_owner(nodes: &[Node], group: u16) -> Option<u16> {
    let first = owner_seen_by(nodes.first()?, group)?;
    nodes
        .iter()
        .all(|node| owner_seen_by(node, group) == Some(first))
        .then_some(first)
}
