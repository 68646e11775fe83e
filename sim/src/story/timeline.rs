//! A story as the data of a web page.

use super::{Event, Role, What};
use crate::history::{Op, Outcome};
use crate::plan::Plan;
use reprise_timeline as page;
use reprise_timeline::{Arrow, Band, Lane, Mark, Timeline};

/// The page for these events of a plan's run.
pub fn timeline<'a>(plan: &Plan, events: impl IntoIterator<Item = &'a Event>) -> Timeline {
    let lane = |node| Lane {
        name: format!("n{node}"),
        states: Vec::new(),
    };
    let mut timeline = Timeline {
        title: format!("World {} of the kind {}", plan.seed, plan.kind.name()),
        notes: vec![plan.summary()],
        lanes: (0..plan.programs.len()).map(lane).collect(),
        ..Timeline::default()
    };
    let mut end = 0;
    for Event { at, what } in events {
        end = *at;
        let mark = |node: Option<u16>, text| Mark {
            at_us: *at,
            lane: node.map(usize::from),
            text,
            is_violation: matches!(what, What::Violation(_)),
        };
        match what {
            What::Fault { fault, nodes, .. } => match fault.lasts() {
                Some(us) => timeline.bands.push(Band {
                    from_us: *at,
                    until_us: plan.chaos_until.min(at + us),
                    lanes: nodes.iter().copied().map(usize::from).collect(),
                    text: fault.words(),
                }),
                None => timeline
                    .marks
                    .push(mark(nodes.first().copied(), fault.to_string())),
            },
            What::Log(node, text) | What::Note(node, text) => {
                timeline.marks.push(mark(Some(*node), text.clone()))
            }
            What::Message(message) => timeline.arrows.push(Arrow {
                from: message.from.into(),
                to: message.to.into(),
                sent_us: *at,
                received_us: message.read_at.unwrap_or(*at),
                // (An arrow to the end of the run would cross all others.)
                kind: message
                    .read_at
                    .map_or("never read".into(), |_| message.kind.clone()),
                text: format!(
                    "{} {} on #{}",
                    message.kind, message.text, message.connection
                ),
            }),
            What::Operation(op) => timeline.operations.push(operation(op)),
            What::Phase(name) => timeline.marks.push(mark(None, format!("phase {name}"))),
            What::State(node, state) => {
                timeline.lanes[usize::from(*node)].states.push(page::State {
                    from_us: *at,
                    role: match state.role {
                        Role::Down => page::Role::Down,
                        Role::Loading => page::Role::Starting,
                        Role::Primary => page::Role::Primary,
                        Role::Replica => page::Role::Replica,
                        Role::Sentinel => page::Role::Sentinel,
                    },
                    epoch: state.epoch,
                    text: state.detail.clone(),
                })
            }
            What::Violation(violation) => timeline.marks.push(mark(
                None,
                format!("{}: {}", violation.invariant, violation.text),
            )),
        }
    }
    // A violation ends a run, and its faults with it.
    for band in timeline.bands.iter_mut().filter(|band| band.until_us > end) {
        band.until_us = u64::MAX;
    }
    timeline
}

fn operation(op: &Op) -> page::Operation {
    page::Operation {
        lane: op.node.into(),
        from_us: op.invoke,
        until_us: op.ended.unwrap_or(u64::MAX),
        client: format!("c{}", op.client),
        keys: op
            .keys()
            .iter()
            .map(|key| key.escape_ascii().to_string())
            .collect(),
        text: op.request(),
        result: op.result(),
        outcome: match op.outcome {
            Outcome::Done(_) => page::Outcome::Done,
            Outcome::Refused(_) => page::Outcome::Refused,
            Outcome::Pending | Outcome::Unknown => page::Outcome::Unknown,
        },
    }
}
