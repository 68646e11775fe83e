//! Draws what happens to the members of a cluster: replicas are reset, and nodes return at other addresses or with older disks.

use crate::faults::Fault;
use crate::node::{PORT, ip};
use crate::plan::Plan;
use crate::rng::{Concern, Rng};
use crate::time::{MS, SEC};
use std::collections::BTreeSet;

/// The addresses that no host has at first.
const SPARE_ADDRESSES: [u16; 2] = [100, 101];

/// Adds some of these, or none, to the plan of a cluster.
pub(crate) fn vary(mut plan: Plan) -> Plan {
    add_resets(&mut plan);
    add_new_addresses(&mut plan);
    add_rollback(&mut plan);
    plan.faults.sort_by_key(|(at, _)| *at);
    plan
}

/// Replicas of a cluster get `CLUSTER RESET`.
fn add_resets(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::Resets);
    // (The operator who introduces them again would invite a stranger.)
    let has_stranger =
        (plan.faults.iter()).any(|(_, fault)| matches!(fault, Fault::Stranger { .. }));
    if !rng.chance(150) {
        return;
    }
    let (nodes, count) = (Vec::from_iter(0..plan.servers()), rng.log_range(1, 8));
    for _ in (0..count).filter(|_| !has_stranger) {
        // The operator repeats an order for five seconds: none is left when the faults end.
        let at = rng.range(SEC, plan.chaos_until - 6 * SEC);
        let (node, for_us) = (*rng.pick(&nodes), rng.log_range(20 * MS, 4 * SEC));
        plan.faults.push((at, Fault::Dismiss { node, for_us }));
    }
}

/// Whether a group may lose a member by a fault of this plan already.
pub(crate) fn takes_a_member(plan: &Plan) -> bool {
    let mut faults = plan.faults.iter();
    faults.any(|(_, fault)| matches!(fault, Fault::Replicate { .. } | Fault::Wipe { .. }))
}

/// A node gets an earlier snapshot of its whole volume, often from before a failover of its shard. Only in a cluster whose
/// shards and addresses stay as they are.
fn add_rollback(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::Rollbacks);
    let changes_members = plan.faults.iter().any(|(_, fault)| {
        use Fault::{Dismiss, Forget, Readdress, Replicate};
        matches!(
            fault,
            Dismiss { .. } | Forget { .. } | Readdress { .. } | Replicate { .. }
        )
    });
    if !rng.chance(200) || changes_members || plan.kind.moves_slots() {
        return;
    }
    plan.configure("cluster-allow-replica-migration", "no");
    let node = rng.below(plan.servers().into()) as u16;
    let saved = rng.range(SEC, plan.chaos_until / 2);
    let (at, for_us) = (
        rng.range(saved, plan.chaos_until),
        rng.log_range(5 * MS, 4 * SEC),
    );
    plan.faults.extend([
        (saved, Fault::Backup { node }),
        (at, Fault::RollBack { node, for_us }),
    ]);
    for _ in 0..rng.below(6) {
        let other = rng.below(plan.servers().into()) as u16;
        let (node, line) = (*rng.pick(&[node, other, other]), "CLUSTER FAILOVER");
        plan.faults
            .push((rng.range(saved, at), Fault::Command { node, line }));
    }
}

/// Nodes die and return at other addresses, as pods do. Often a second node takes the address that the first has left.
/// Without `cluster-seeds` they can find each other only through a node that has stayed, so one does.
pub(crate) fn add_new_addresses(plan: &mut Plan) {
    let rng = &mut Rng::new(plan.seed, Concern::Addresses);
    if !rng.chance(150) {
        return;
    }
    let mut movers = Vec::from_iter(0..plan.servers());
    let (mut addresses, mut free) = (movers.clone(), SPARE_ADDRESSES.to_vec());
    // (With seeds, a stranger and a node that was removed would join.)
    let has_outsider = plan.faults.iter().any(|(_, fault)| {
        matches!(
            fault,
            Fault::Stranger { .. } | Fault::Forget { .. } | Fault::Dismiss { .. }
        )
    });
    if rng.chance(400) && !has_outsider {
        let seeds = addresses.iter().chain(&free);
        let seeds = Vec::from_iter(seeds.map(|address| format!("{}:{PORT}", ip(*address))));
        plan.configure("cluster-seeds", &seeds.join(" "));
    } else {
        // (Who meets a stranger at a node's address forgets that address.)
        let stranger_at = plan.faults.iter().find_map(|(_, fault)| match fault {
            Fault::Stranger { node, .. } => Some(*node),
            _ => None,
        });
        let known = Vec::from_iter(movers.iter().filter(|node| Some(**node) != stranger_at));
        let stays = **rng.pick(&known);
        movers.retain(|node| *node != stays);
    }
    let every_us = rng.log_range(500 * MS, 8 * SEC);
    let mut at = 2 * SEC + rng.exponential(every_us);
    while at < plan.chaos_until {
        let node = *rng.pick(&movers);
        // (The last one is that which was left last.)
        let address = free.remove(usize::from(rng.chance(700)));
        free.push(std::mem::replace(
            &mut addresses[usize::from(node)],
            address,
        ));
        let for_us = rng.log_range(20 * MS, 8 * SEC);
        let fault = Fault::Readdress {
            node,
            address,
            power: rng.chance(300),
            for_us,
        };
        plan.faults.push((at, fault));
        at += 1 + match rng.chance(500) {
            true => rng.below(for_us.min(SEC)),
            false => rng.exponential(every_us),
        };
    }
}

/// Whether the nodes that are not `away` can find each other without seeds.
pub(crate) fn leaves_a_known_address(plan: &Plan, away: &BTreeSet<u16>) -> bool {
    let (mut has_movers, mut unknown) = (false, away.clone());
    for (_, fault) in &plan.faults {
        if let Fault::Readdress { node, .. } | Fault::Stranger { node, .. } = *fault {
            has_movers |= matches!(fault, Fault::Readdress { .. });
            unknown.insert(node);
        }
    }
    !has_movers || unknown.len() < plan.servers().into()
}
