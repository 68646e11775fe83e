//! Waits for what nodes tell each other. Each has a limit, says what is missing, and ends when a node is gone.

use super::console::{self, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::node::Node;
use super::view::View;
use std::thread;
use std::time::{Duration, Instant};

/// Several times what gossip needs with the default node timeout.
const LIMIT: Duration = Duration::from_secs(60);
const NOTICE_INTERVAL: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

/// The pauses between attempts, which begin short.
pub(crate) struct Waiting {
    began: Instant,
    noticed: Instant,
}

impl Waiting {
    pub(crate) fn begin() -> Waiting {
        let began = Instant::now();
        Waiting {
            began,
            noticed: began,
        }
    }

    /// Sleeps. Now and then it tells the user what is in the way.
    pub(crate) fn pause(&mut self, obstacle: &str) {
        if self.noticed.elapsed() >= NOTICE_INTERVAL {
            console::note(format!("Still waiting: {obstacle}"));
            self.noticed = Instant::now();
        }
        thread::sleep((self.began.elapsed() / 4).clamp(Duration::from_millis(5), LONGEST_PAUSE));
    }
}

/// Waits until `probe` names no obstacle.
pub(crate) fn until(probe: impl FnMut() -> Outcome<Option<String>>) -> Outcome {
    until_within(LIMIT, probe)
}

/// Like `until`, with another time limit.
pub(crate) fn until_within(
    limit: Duration,
    mut probe: impl FnMut() -> Outcome<Option<String>>,
) -> Outcome {
    let mut waiting = Waiting::begin();
    while let Some(obstacle) = probe()? {
        if waiting.began.elapsed() > limit {
            let seconds = limit.as_secs_f32();
            let text = format!("[ERR] Gave up after {seconds} seconds: {obstacle}");
            return Err(Failure::Stdout(text));
        }
        waiting.pause(&obstacle);
    }
    Ok(())
}

/// Waits until all nodes know each other and agree about the slots.
pub(crate) fn for_join(nodes: &[Node]) -> Outcome {
    until(|| join_obstacle(nodes))
}

/// Like `for_join`, with a heading and a dot each second.
pub(crate) fn for_join_with_dots(nodes: &[Node]) -> Outcome {
    say!(Plain, "Waiting for the cluster to join");
    let (began, mut dots) = (Instant::now(), 0);
    let result = until(|| {
        if began.elapsed().as_secs() > dots {
            console::write(".");
            dots += 1;
        }
        join_obstacle(nodes)
    });
    console::write("\n");
    result
}

/// Waits until these nodes take the cluster to be up.
pub(crate) fn for_service<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Outcome {
    nodes.into_iter().try_for_each(|node| {
        until(|| Ok((!node.serves()?).then(|| format!("{node} says that the cluster is down"))))
    })
}

/// After slots have changed hands, so that the next command of a script finds all nodes informed. The change itself has
/// succeeded and must not be repeated, so a failure here is only a warning.
pub(crate) fn for_agreement(cluster: &Cluster) {
    let obstacle = "the nodes do not agree about the slots";
    if let Err(failure) = until(|| Ok((!cluster.agrees()?).then(|| obstacle.into()))) {
        console::note(format!(
            "*** Not all nodes may know of the change yet. {failure}"
        ));
    }
}

fn join_obstacle(nodes: &[Node]) -> Outcome<Option<String>> {
    // All are asked first, so that one that is gone ends the wait.
    let views: Vec<View> = nodes.iter().map(Node::view).collect::<Outcome<_>>()?;
    for (node, view) in nodes.iter().zip(&views) {
        if let Some(stranger) = nodes.iter().find(|other| !knows(view, other)) {
            let (own, other) = (node.entry.bus_port, stranger.entry.bus_port);
            return Ok(Some(format!(
                "{node} has not met {stranger}. Their cluster bus ports, {own} and {other}, must be open to all nodes."
            )));
        }
        if view.slot_map() != views[0].slot_map() {
            let first = &nodes[0];
            return Ok(Some(format!("{node} and {first} disagree about the slots")));
        }
    }
    Ok(None)
}

fn knows(view: &View, node: &Node) -> bool {
    let entry = view.other(node.id());
    view.myself.id == node.id() || entry.is_some_and(|entry| !entry.has("handshake"))
}
