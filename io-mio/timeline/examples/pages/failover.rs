//! An invented minute of a cluster of six: a primary is cut off, is replaced, and loses a write that it acknowledged.

use std::ops::Range;

use reprise_timeline::{Arrow, Band, Lane, Mark, Operation, Outcome, Role, State, Timeline};

const MS: u64 = 1_000;
const LENGTH_US: u64 = 60_000 * MS;
const N0_CUT_OFF_US: Range<u64> = 18_000 * MS..33_000 * MS;
const N0_SUSPECTED_US: u64 = 23_000 * MS;
const N3_PROMOTED_US: u64 = 24_100 * MS;
const N1_DOWN_US: Range<u64> = 41_000 * MS..44_500 * MS;

/// A run with about the given numbers of routine messages and operations.
pub(crate) fn timeline(messages: u64, operations: u64) -> Timeline {
    let mut dice = Dice(7);
    let mut timeline = Timeline {
        title: "A cluster of six, seed 4711".into(),
        notes: vec![
            "An invented run: 3 primaries with a replica each, 8 clients, node timeout 5 s".into(),
        ],
        lanes: lanes(),
        bands: faults(),
        arrows: election(),
        marks: log(),
        operations: lost_write(),
        ..Timeline::default()
    };
    let arrows =
        (0..messages).map(|index| routine_message(index * LENGTH_US / messages, &mut dice));
    timeline.arrows.extend(arrows.filter(is_delivered));
    (timeline.operations)
        .extend((0..operations).map(|_| routine_operation(dice.below(LENGTH_US), &mut dice)));
    timeline
}

fn lanes() -> Vec<Lane> {
    use Role::{Down, Primary, Replica, Starting};
    let state = |from_us, role, epoch, text: &str| State {
        from_us,
        role,
        epoch,
        text: text.into(),
    };
    let states = [
        vec![
            state(0, Primary, Some(1), "slots 0-5460"),
            state(33_200 * MS, Replica, Some(4), "of n3"),
        ],
        vec![
            state(0, Primary, Some(2), "slots 5461-10922"),
            state(N1_DOWN_US.start, Down, None, ""),
            state(43_200 * MS, Starting, None, "loads its append-only file"),
            state(N1_DOWN_US.end, Primary, Some(2), "slots 5461-10922"),
        ],
        vec![state(0, Primary, Some(3), "slots 10923-16383")],
        vec![
            state(0, Replica, Some(1), "of n0"),
            state(N3_PROMOTED_US, Primary, Some(4), "slots 0-5460"),
        ],
        vec![state(0, Replica, Some(2), "of n1")],
        vec![state(0, Replica, Some(3), "of n2")],
    ];
    (states.into_iter().enumerate())
        .map(|(index, states)| Lane {
            name: format!("n{index}"),
            states,
        })
        .collect()
}

fn faults() -> Vec<Band> {
    let band = |time_us: Range<u64>, lanes: &[usize], text: &str| Band {
        from_us: time_us.start,
        until_us: time_us.end,
        lanes: lanes.to_vec(),
        text: text.into(),
    };
    vec![
        band(6_000 * MS..9_000 * MS, &[], "5 % of packets are lost"),
        band(N0_CUT_OFF_US, &[0], "n0 is cut off from the other nodes"),
        band(
            28_000 * MS..38_000 * MS,
            &[2, 5],
            "disks of n2 and n5 are slow",
        ),
        band(N1_DOWN_US.start..43_200 * MS, &[1], "n1 loses power"),
    ]
}

fn election() -> Vec<Arrow> {
    let arrow = |from, to: usize, sent_ms: u64, kind: &str, text: &str| Arrow {
        from,
        to,
        sent_us: sent_ms * MS,
        received_us: (sent_ms + 9 + 4 * to as u64) * MS,
        kind: kind.into(),
        text: text.into(),
    };
    let mut arrows = Vec::new();
    arrows.extend([2, 3, 4, 5].map(|to| arrow(1, to, 23_400, "FAIL", "n0 has failed")));
    arrows.extend([1, 2].map(|to| arrow(3, to, 24_000, "AUTH_REQUEST", "epoch 4, slots 0-5460")));
    arrows.extend(
        [1, 2].map(|from| arrow(from, 3, 24_020 + 25 * from as u64, "AUTH_ACK", "epoch 4")),
    );
    arrows.push(arrow(
        2,
        0,
        33_180,
        "UPDATE",
        "n3 has slots 0-5460 in epoch 4",
    ));
    arrows.push(arrow(0, 3, 33_600, "PSYNC", "at offset 88213"));
    arrows.push(arrow(4, 1, 45_100, "PSYNC", "at offset 190422"));
    arrows
}

fn log() -> Vec<Mark> {
    let mark = |at_ms: u64, lane, text: &str| Mark {
        at_us: at_ms * MS,
        lane,
        text: text.into(),
        is_violation: false,
    };
    let violation = "an acknowledged write is lost: GET account:7 gave 100 after SET account:7 250\n\
                     n0 acknowledged the write at 20.500 s, when no replica could have it.";
    vec![
        mark(300, None, "the cluster is up"),
        mark(23_400, Some(1), "Marking n0 as failing (quorum reached)"),
        mark(23_000, Some(0), "Cluster state changed: fail"),
        mark(24_100, Some(3), "Failover election won"),
        mark(33_650, Some(0), "Full resynchronisation from n3"),
        mark(44_500, Some(1), "Ready to accept connections"),
        mark(48_000, None, "all faults are healed"),
        Mark {
            is_violation: true,
            ..mark(52_001, Some(3), violation)
        },
    ]
}

fn lost_write() -> Vec<Operation> {
    let operation = |lane, from_us: u64, text: &str, result: &str| Operation {
        lane,
        from_us,
        until_us: from_us + MS,
        client: "teller".into(),
        keys: vec!["account:7".into()],
        text: text.into(),
        result: result.into(),
        outcome: Outcome::Done,
    };
    vec![
        operation(0, 12_000 * MS, "SET account:7 100", "OK"),
        operation(0, 20_500 * MS, "SET account:7 250", "OK"),
        operation(3, 52_000 * MS, "GET account:7", "100"),
    ]
}

fn routine_message(sent_us: u64, dice: &mut Dice) -> Arrow {
    let from = dice.below(6) as usize;
    let (kind, to) = match dice.below(3) {
        0 => ("PING", (from + 1 + dice.below(5) as usize) % 6),
        1 => ("PONG", (from + 1 + dice.below(5) as usize) % 6),
        _ => ("replication", (from + 3) % 6),
    };
    let text = format!("{} bytes", 100 + dice.below(2_000));
    Arrow {
        from,
        to,
        sent_us,
        received_us: sent_us + 2 * MS + dice.below(20 * MS),
        kind: kind.into(),
        text,
    }
}

fn is_delivered(arrow: &Arrow) -> bool {
    let is_hit = |lane, time_us: Range<u64>| {
        [arrow.from, arrow.to].contains(&lane) && time_us.contains(&arrow.sent_us)
    };
    !is_hit(0, N0_CUT_OFF_US) && !is_hit(1, N1_DOWN_US)
}

fn routine_operation(from_us: u64, dice: &mut Dice) -> Operation {
    let number = dice.below(300);
    let key = format!("account:7{number}");
    let lane = match number as usize % 3 {
        0 if from_us > N3_PROMOTED_US + 2_000 * MS => 3,
        shard => shard,
    };
    let (outcome, result, length_us) = match lane {
        0 if from_us > N0_SUSPECTED_US => (
            Outcome::Refused,
            "CLUSTERDOWN The cluster is down".into(),
            MS,
        ),
        1 if N1_DOWN_US.contains(&from_us) => (Outcome::Unknown, "no reply".into(), 500 * MS),
        _ => (
            Outcome::Done,
            dice.below(1_000).to_string(),
            300 + dice.below(4 * MS),
        ),
    };
    let text = match dice.below(2) {
        0 => format!("GET {key}"),
        _ => format!("INCRBY {key} {}", dice.below(50)),
    };
    let client = format!("c{}", dice.below(8));
    Operation {
        lane,
        from_us,
        until_us: from_us + length_us,
        client,
        keys: vec![key],
        text,
        result,
        outcome,
    }
}

/// A linear congruential generator, with the constants of Knuth's MMIX.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}
