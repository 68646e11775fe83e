//! Plays a file of changes: they are applied, one by one, to an engine that has loaded the file's snapshot.
//!
//! In a file that has calls, too, a snapshot comes whenever the data has been loaded; in between there is no engine.

use super::{End, EventId, Failure, Moment, Observer, Part, Seen, Stop, apply};
use crate::file::{Content, Kind};
use crate::index::Index;
use reprise_engine::Engine;
use reprise_engine::changes::Decoder;
use reprise_engine::changes::wire::Reader;
use reprise_engine::config::Config;

/// Without a configuration the changes are only shown. No further block is read when `is_cancelled` says so.
pub(super) fn play(
    part: &Part,
    config: Option<&Config>,
    stop: Stop,
    observer: Observer<'_>,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Moment, Failure> {
    let snapshots = snapshots(part)?;
    let load_after = |count: u64| {
        let position = snapshots.iter().rfind(|(after, _)| *after == count);
        let loaded = config
            .zip(position)
            .map(|(config, (_, at))| load(part, config, *at, is_cancelled));
        loaded.transpose()
    };
    let mut moment = Moment {
        engine: load_after(0)?,
        now: part.header.now,
        last: part.first_id(),
        end: End::Stopped,
        differs_since_us: None,
    };
    let ends_when_replaced = matches!(part.header.content, Content::Changes { .. });
    let (mut blocks, mut decoder) = (part.blocks()?, Decoder::default());
    let mut goes_on = observer(Seen::Start(moment.engine.as_ref()));
    while goes_on && !is_cancelled() {
        let block = match part.next_block(&mut blocks, Kind::Changes) {
            Ok(block) => block,
            Err(end) => {
                moment.end = end;
                break;
            }
        };
        let mut log = Reader(&block);
        while goes_on && let Some(change) = decoder.next(&mut log)? {
            let id = EventId {
                change: moment.last.change + 1,
                ..moment.last
            };
            if !stop.includes(id, &change) {
                if stop == Stop::Before(id) {
                    moment.now = part.time(change.unix_us);
                }
                goes_on = false;
            } else if change.replaces_all() && ends_when_replaced {
                observer(Seen::Change(id, &change, None));
                (moment.end, goes_on) = (End::Replaced, false);
            } else {
                (moment.last, moment.now) = (id, part.time(change.unix_us));
                if change.replaces_all() {
                    moment.engine = None;
                }
                match &mut moment.engine {
                    Some(engine) => apply(engine, moment.now, id, &change)?,
                    None => moment.engine = load_after(id.change)?,
                }
                goes_on = observer(Seen::Change(id, &change, moment.engine.as_ref()));
            }
        }
    }
    if let Stop::Time(unix_us) = stop {
        moment.now = part.time(unix_us);
    }
    Ok(moment)
}

/// For each snapshot, after how many changes it was taken, and its position in the file.
fn snapshots(part: &Part) -> Result<Vec<(u64, u64)>, Failure> {
    let mut blocks = part.blocks()?;
    if !matches!(part.header.content, Content::Calls { .. }) {
        return Ok(vec![(0, blocks.position)]);
    }
    let all = Index::read(&mut blocks).snapshots.into_iter();
    Ok(Vec::from_iter(all.filter_map(|it| {
        Some((it.after, it.segments.first()?.range.start))
    })))
}

fn load(
    part: &Part,
    config: &Config,
    position: u64,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Engine, Failure> {
    let (mut blocks, mut error) = (part.blocks()?, None);
    blocks.position = position;
    let snapshot = std::iter::from_fn(|| match blocks.next(&[Kind::Snapshot, Kind::SnapshotEnd]) {
        Ok(Some((Kind::Snapshot, bytes))) if !is_cancelled() => Some(bytes.into()),
        other => {
            error = other.err();
            None
        }
    });
    let loaded = Engine::from_snapshot(config, part.header.now, snapshot);
    loaded.map_err(|why| error.map_or(Failure::Snapshot(why), Failure::Read))
}
