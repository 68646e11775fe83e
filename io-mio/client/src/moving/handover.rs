//! Pauses the source's writers, copies the last changes, and *seals* the source: it then refuses writes with `NOREPLICAS`.
//!
//! The seal is a `min-replicas-to-write` that nobody can meet. Unlike `REPLICAOF`, that works in clusters and groups, and no
//! sentinel undoes it. The pause only spares writers from being refused before the target is complete, and ends by itself if the
//! tool is killed. What makes the target complete is that the tool catches up once more after the seal.

use super::round::Round;
use super::side::{Node, Side};
use super::{Failure, Outcome, say};
use crate::cluster::console::Tone;
use crate::target::Target;
use std::time::{Duration, Instant};

/// The directive, and its value in a sealed server.
pub(super) const SEAL: (&str, u64) = ("min-replicas-to-write", 1_000_000);

/// With 0 here, the other directive has no effect.
const LAG: &str = "min-replicas-max-lag";

/// How to undo the seal.
pub(super) const UNSEAL: &str = "CONFIG SET min-replicas-to-write 0";

/// Returns false if the pause was over before the last changes were copied.
pub(super) fn run(round: &mut Round<'_>, max_pause: Duration) -> Outcome<bool> {
    let mut before = Vec::new();
    for node in &mut round.copier.source.nodes {
        before.push([node.setting(SEAL.0)?, node.setting(LAG)?]);
    }
    let start = Instant::now();
    let is_ready = pause_and_catch_up(round, max_pause).map(|()| start.elapsed() < max_pause);
    if !matches!(is_ready, Ok(true)) {
        release(round.copier.source, None);
        return is_ready;
    }
    if let Err(failure) = seal_and_catch_up(round, &before) {
        release(round.copier.source, Some(&before));
        // A writer that was refused may have gone to the target, which another round would empty.
        return Err(match failure {
            Failure::Disturbed(why) => Failure::Fatal(why),
            other => other,
        });
    }
    let source = &mut *round.copier.source;
    source.send_to_all(&["CLIENT", "UNPAUSE"]);
    // (Otherwise the pause ends by itself.)
    source.replies().ok();
    let paused_ms = start.elapsed().as_millis();
    make_lasting(source);
    let (target, keys) = (
        &round.copier.target.nodes[0].address,
        round.copier.target.keys(),
    );
    say(
        Tone::Step,
        format!("Handed over {keys} keys, with a pause of {paused_ms} ms"),
    );
    say(
        Tone::Good,
        format!("The source refuses writes now. Send your clients to {target}."),
    );
    Ok(true)
}

fn pause_and_catch_up(round: &mut Round<'_>, max_pause: Duration) -> Outcome {
    let source = &mut *round.copier.source;
    source.send_to_all(&[
        "CLIENT",
        "PAUSE",
        &max_pause.as_millis().to_string(),
        "WRITE",
    ]);
    source.replies()?;
    round.catch_up()?;
    round.verify()?;
    round.check_interrupt()
}

fn seal_and_catch_up(round: &mut Round<'_>, before: &[[u64; 2]]) -> Outcome {
    for (node, [_, lag]) in round.copier.source.nodes.iter_mut().zip(before) {
        set(node, [SEAL.1, (*lag).max(1)])?;
    }
    round.catch_up()?;
    round.verify()
}

fn set(node: &mut Node, values: [u64; 2]) -> Outcome {
    for (name, value) in [SEAL.0, LAG].into_iter().zip(values) {
        node.query(&["CONFIG", "SET", name, &value.to_string()])?;
    }
    Ok(())
}

/// Lets the source take writes again, with the directives that it had `before`. After a failure, replies may be due on the
/// connections, so these are new.
fn release(source: &Side, before: Option<&[[u64; 2]]>) {
    for (index, login) in source.primaries().enumerate() {
        let released = Node::open(&login).and_then(|mut node| {
            before.map_or(Ok(()), |before| set(&mut node, before[index]))?;
            node.query(&["CLIENT", "UNPAUSE"])
        });
        if released.is_err() && before.is_some() {
            say(
                Tone::Bad,
                format!("{} may refuse writes. Send it {UNSEAL}", login.address),
            );
        }
    }
}

/// Seals the replicas, too, which may be promoted, and has all servers save the seal. Says where that fails.
fn make_lasting(source: &Side) {
    let seal = |login: &Target| {
        let mut node = Node::open(login)?;
        let lag = node.setting(LAG)?;
        set(&mut node, [SEAL.1, lag.max(1)])?;
        node.save_config()
    };
    for login in source.replicas().chain(source.primaries()) {
        let problem = match seal(&login) {
            Ok(Ok(())) => continue,
            Ok(Err(why)) => format!("would take writes again after a restart ({why})"),
            Err(_) => "cannot be reached, and may take writes after a failover or a restart".into(),
        };
        say(
            Tone::Warning,
            format!(
                "{} {problem}. Stop it for good once the clients have moved.",
                login.address
            ),
        );
    }
    if source.total("group_absent_members") > 0 {
        say(
            Tone::Warning,
            "Members of the source are absent, and would take writes as leaders. Do not start them again.",
        );
    }
}
