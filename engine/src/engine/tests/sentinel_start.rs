//! The start of a Sentinel.

use crate::Engine;
use crate::config::Config;
use crate::config::file::Loader;
use crate::face::{DiskReply, DiskRequest, Effect, Input};
use crate::testing::{NOW, after_ms};
use alloc::vec::Vec;

#[test]
fn it_tells_nobody_of_its_file_until_that_is_durable() {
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
    let connects = |effect: &Effect| matches!(effect, Effect::Connect { .. });

    let effects = tick(&mut engine, 1000);
    assert!(!effects.iter().any(connects));
    let first = effects.into_iter().find_map(|effect| match effect {
        Effect::Disk { op, request } => Some((op, request)),
        _ => None,
    });
    let (op, request) = first.unwrap();
    assert_eq!(request, DiskRequest::SyncDir { path: "etc".into() });

    let result = Ok(DiskReply::Done);
    engine.handle(after_ms(1000), Input::Disk { op, result });
    assert!(tick(&mut engine, 2000).iter().any(connects));
}
