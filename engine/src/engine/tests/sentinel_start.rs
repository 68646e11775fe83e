//! The start of a Sentinel.

use crate::Engine;
use crate::config::Config;
use crate::config::file::Loader;
use crate::face::{DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input};
use crate::testing::{NOW, after_ms};
use alloc::vec::Vec;

fn connects(effect: &Effect) -> bool {
    matches!(effect, Effect::Connect { .. })
}

/// What a Sentinel does after this result of the sync of its directory. Until then it connects to nobody.
fn effects_after_sync(result: Result<DiskReply, DiskError>) -> Vec<Effect> {
    let mut loader = Loader::new(Config {
        sentinel_mode: true,
        config_file: "etc/sentinel.conf".into(),
        ..Config::default()
    });
    let _ = (loader.line(1, b"sentinel monitor m 10.0.0.1 6379 2")).unwrap();
    let mut engine = Engine::new(loader.finish().unwrap(), [7; 32], NOW);
    let tick = |engine: &mut Engine, ms| {
        engine.handle(after_ms(ms), Input::Tick);
        Vec::from_iter(core::iter::from_fn(|| engine.poll_effect()))
    };

    let effects = tick(&mut engine, 1000);
    assert!(!effects.iter().any(connects));
    let first = effects.into_iter().find_map(|effect| match effect {
        Effect::Disk { op, request } => Some((op, request)),
        _ => None,
    });
    let (op, request) = first.unwrap();
    assert_eq!(request, DiskRequest::SyncDir { path: "etc".into() });

    engine.handle(after_ms(1000), Input::Disk { op, result });
    tick(&mut engine, 2000)
}

#[test]
fn it_tells_nobody_of_its_file_until_that_is_durable() {
    assert!(effects_after_sync(Ok(DiskReply::Done)).iter().any(connects));
}

#[test]
fn a_failed_sync_is_logged_and_does_not_keep_it_from_starting() {
    let effects = effects_after_sync(Err(DiskError {
        kind: DiskErrorKind::Io,
        written: 0,
        message: "Input/output error".into(),
    }));
    let names_cause = |effect: &Effect| matches!(effect, Effect::Log { text, .. } if text.contains("Input/output error"));
    assert!(effects.iter().any(names_cause) && effects.iter().any(connects));
}
