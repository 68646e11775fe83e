//! Small runs with what is easy to get wrong.

use reprise_timeline::{Arrow, Band, Clock, Lane, Mark, Operation, Outcome, Role, State, Timeline};

/// Every text is one that a careless page would take for markup or code.
pub(crate) fn markup() -> Timeline {
    let text = || {
        "</script><img src=x onerror=\"document.title='run'\"><!--<script>\u{2028}\u{202e}\0&amp;\\{{data}}".to_owned()
    };
    let state = State {
        from_us: 0,
        role: Role::Primary,
        epoch: Some(u64::MAX),
        text: text(),
    };
    let operation = |from_us, key| Operation {
        lane: 0,
        from_us,
        until_us: from_us + 100,
        client: text(),
        keys: vec![key],
        text: text(),
        result: text(),
        outcome: Outcome::Done,
    };
    Timeline {
        title: text(),
        notes: vec![text()],
        clock: Clock::SinceStart,
        lanes: vec![Lane {
            name: text(),
            states: vec![state],
        }],
        bands: vec![Band {
            from_us: 100,
            until_us: u64::MAX,
            lanes: vec![],
            text: text(),
        }],
        arrows: vec![Arrow {
            from: 0,
            to: 0,
            sent_us: 200,
            received_us: 300,
            kind: text(),
            text: text(),
        }],
        operations: vec![operation(400, text()), operation(600, "__proto__".into())],
        marks: ([false, true].into_iter())
            .map(|is_violation| Mark {
                at_us: 900,
                lane: Some(0),
                text: text(),
                is_violation,
            })
            .collect(),
    }
}

/// A recording with more changes than the list has rows, and a log.
pub(crate) fn changes() -> Timeline {
    let mut timeline = recording();
    let start_us = timeline.lanes[0].states[0].from_us;
    timeline.marks.retain(|mark| !mark.is_violation);
    timeline.operations.extend((1..=500).map(|n| Operation {
        lane: 0,
        from_us: start_us + n * 1_000_000,
        until_us: start_us + n * 1_000_000,
        client: "shop".into(),
        keys: vec!["price".into()],
        text: format!("SET price {n}"),
        result: String::new(),
        outcome: Outcome::Done,
    }));
    timeline
}

/// Two hours around midnight, from nodes whose clocks differ. The promise is broken long before the end.
pub(crate) fn recording() -> Timeline {
    // 2025-03-01 23:00:00 UTC.
    let at_us = |seconds: u64| (1_740_870_000 + seconds) * 1_000_000;
    let lane = |name: &str, role, epoch| Lane {
        name: name.into(),
        states: vec![State {
            from_us: at_us(0),
            role,
            epoch,
            text: String::new(),
        }],
    };
    let mark = |at_us, text: &str, is_violation| Mark {
        at_us,
        lane: Some(0),
        text: text.into(),
        is_violation,
    };
    Timeline {
        title: "Three recordings".into(),
        clock: Clock::Unix,
        lanes: vec![
            lane("10.0.0.1:6379", Role::Primary, None),
            lane("10.0.0.2:6379", Role::Replica, None),
            lane("10.0.0.3:26379", Role::Sentinel, Some(12)),
        ],
        arrows: vec![Arrow {
            from: 0,
            to: 1,
            sent_us: at_us(1_790),
            received_us: at_us(1_788),
            kind: "replication".into(),
            text: "FLUSHALL".into(),
        }],
        marks: vec![
            mark(at_us(7_200), "the recording ends", false),
            mark(at_us(1_800) + 42, "the digest differs", true),
        ],
        ..Timeline::default()
    }
}
