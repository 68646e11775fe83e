//! Plays a file of calls: a new engine gets each of them, and does all that the recorded one did.
//!
//! That a change lies beyond the stop is known only when it has been made, and one call may make many. So the file is played
//! a second time, up to the last call before that which left no change half made; the changes from there to the stop are
//! then applied one by one.
//!
//! For a file of another release, a [`StandIn`] comes between the calls and the engine.

use super::sends::Sends;
use super::stand_in::StandIn;
use super::{End, EventId, Failure, Moment, Needs, Observer, Part, Seen, Stop, apply};
use crate::calls::{Call, CallReader, add_output};
use crate::file::{self, Kind};
use reprise_engine::changes::wire::{Malformed, Reader};
use reprise_engine::changes::{Change, Decoder};
use reprise_engine::config::Config;
use reprise_engine::{ConnId, Engine, Input, Turn};

/// Makes no more calls than `most`, and none when `is_cancelled` says so.
pub(super) fn play(
    part: &Part,
    (config, seed): (&Config, [u8; 32]),
    (stop, most): (Stop, u64),
    needs: Needs,
    observer: Observer<'_>,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Moment, Failure> {
    let mut first = Run::new(part, stop, most, observer);
    let mut moment = first.play(config, seed, is_cancelled)?;
    let Some(overshoot) = first.overshoot else {
        return Ok(moment);
    };
    moment.engine = None;
    if needs == Needs::Changes {
        return Ok(moment);
    }
    let mut nobody = |_: Seen<'_>| true;
    let mut second = Run::new(part, Stop::End, first.whole_after, &mut nobody);
    let before = second.play(config, seed, is_cancelled)?;
    let (mut engine, mut id) = (before.engine.expect("calls have an engine"), before.last);
    let mut log = Reader(&overshoot);
    while id < moment.last
        && let Some(change) = second.decoder.next(&mut log)?
    {
        id.change += 1;
        if change.replaces_all() {
            let why = "the data was replaced in the same step; stop after the next change";
            return Err(Failure::Apply(id, why.into()));
        }
        apply(&mut engine, moment.now, id, &change)?;
    }
    moment.engine = Some(engine);
    Ok(moment)
}

/// The number of calls before the last that the engine got. If the server has crashed, that was in the last.
pub(super) fn count_safe(part: &Part) -> Result<u64, Failure> {
    let (mut blocks, mut reader) = (part.blocks()?, CallReader::default());
    let (mut count, mut safe) = (0, 0);
    while let Ok(block) = part.next_block(&mut blocks, Kind::Calls) {
        let mut block = Reader(&block);
        while let Ok(Some(call)) = reader.next(&mut block) {
            if !matches!(call, Call::OutputSum(_)) {
                safe = count;
            }
            count += 1;
        }
    }
    Ok(safe)
}

/// One pass through the file.
struct Run<'a> {
    part: &'a Part,
    stop: Stop,
    observer: Observer<'a>,
    reader: CallReader,
    decoder: Decoder,
    stand_in: Option<StandIn>,
    /// Only for a release with the earlier pace.
    sends: Option<Sends>,
    /// The calls that were made, and how many may be.
    made: u64,
    most: u64,
    /// The last number of calls after which no change was half made.
    whole_after: u64,
    /// The change log since then.
    log: Vec<u8>,
    /// The change log since then, if it has gone beyond the stop.
    overshoot: Option<Vec<u8>>,
    is_over: bool,
    last: EventId,
    allocator: &'static str,
    output_sum: u64,
    differs_since_us: Option<u64>,
}

impl<'a> Run<'a> {
    fn new(part: &'a Part, stop: Stop, most: u64, observer: Observer<'a>) -> Run<'a> {
        Run {
            part,
            stop,
            observer,
            reader: CallReader::default(),
            decoder: Decoder::default(),
            stand_in: (part.header.version != file::VERSION).then(StandIn::default),
            sends: None,
            made: 0,
            most,
            whole_after: 0,
            log: Vec::new(),
            overshoot: None,
            is_over: false,
            last: part.first_id(),
            allocator: "",
            output_sum: 0,
            differs_since_us: None,
        }
    }

    fn play(
        &mut self,
        config: &Config,
        seed: [u8; 32],
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Moment, Failure> {
        let start = self.part.header.now;
        let mut engine = Engine::new(config.clone(), seed, start);
        engine.log_changes(true);
        let version = self.part.header.version.as_str();
        let has_earlier_sizes =
            file::EARLIER_PACE.contains(&version) || file::EARLIER_SIZES.contains(&version);
        if has_earlier_sizes || file::EARLIER_FILES.contains(&version) {
            engine.keep_earlier_files();
            engine.keep_earlier_calls();
        }
        if has_earlier_sizes {
            engine.keep_earlier_sizes();
        }
        if file::EARLIER_PACE.contains(&version) {
            engine.keep_earlier_pace();
            self.sends = Some(Sends::of(self.part)?);
        }
        self.is_over =
            !(self.observer)(Seen::Start(Some(&engine))) || self.stop == Stop::After(self.last);
        let mut blocks = self.part.blocks()?;
        let end = loop {
            if self.is_over || is_cancelled() {
                break End::Stopped;
            }
            match self.part.next_block(&mut blocks, Kind::Calls) {
                Ok(block) => self.play_block(&mut engine, &mut Reader(&block))?,
                Err(end) => break end,
            }
        };
        let now = match (self.stop, self.reader.now()) {
            (Stop::Time(unix_us), _) => self.part.time(unix_us),
            (_, now) if now.unix_us == 0 => start,
            (_, now) => now,
        };
        // A file may end within a transaction or script, of which nothing counts then.
        if !self.is_over && !engine.is_between_changes() {
            self.overshoot = Some(std::mem::take(&mut self.log));
        }
        Ok(Moment {
            engine: Some(engine),
            now,
            last: self.last,
            end,
            differs_since_us: self.differs_since_us,
        })
    }

    /// The next call, unless the stop is reached.
    fn next<'b>(&mut self, block: &mut Reader<'b>) -> Result<Option<Call<'b>>, Malformed> {
        self.is_over |= self.made == self.most;
        if self.is_over {
            return Ok(None);
        }
        let call = self.reader.next(block)?;
        let is_late = matches!(self.stop, Stop::Time(at) if self.reader.now().unix_us > at);
        self.is_over = is_late && self.whole_after == self.made;
        let call = call.filter(|_| !self.is_over);
        self.made += u64::from(call.is_some());
        Ok(call)
    }

    fn play_block(&mut self, engine: &mut Engine, block: &mut Reader<'_>) -> Result<(), Failure> {
        while let Some(call) = self.next(block)? {
            let now = self.reader.now();
            match (call, &mut self.stand_in) {
                (Call::Handle(now, mut input), stand_in) => {
                    if let Input::Memory(report) = &mut input {
                        report.allocator = self.allocator;
                    }
                    match stand_in {
                        Some(stand_in) => stand_in.handle(engine, now, input),
                        None => engine.handle(now, input),
                    }
                }
                (Call::Receive(reads), _) => self.play_turn(engine, &reads, block)?,
                (Call::PollEffect | Call::PollOutput, Some(stand_in)) => {
                    stand_in.drain(engine, now)
                }
                (Call::PollEffect, None) => drop(engine.poll_effect()),
                (Call::PollOutput, None) => drop(engine.poll_output()),
                (Call::Sent(conn, len), Some(stand_in)) => {
                    self.sends.iter_mut().for_each(|sends| sends.on_sent(conn));
                    stand_in.on_sent(engine, now, conn, len);
                }
                (Call::Sent(conn, len), None) => {
                    let diverged =
                        || Failure::Diverged(self.last, self.part.header.version.clone());
                    self.output_sum =
                        add_output(self.output_sum, engine, conn, len).ok_or_else(diverged)?;
                    engine.sent(conn, len);
                }
                (Call::CheckpointStep(now), _) => {
                    drop(engine.checkpoint_step(now, &mut Vec::new()))
                }
                // A file names its allocator once.
                (Call::Allocator(name), _) => self.allocator = name.leak(),
                (Call::OutputSum(_), Some(_)) => {}
                (Call::OutputSum(recorded), None) => {
                    if std::mem::take(&mut self.output_sum) != recorded {
                        self.differs_since_us.get_or_insert(now.unix_us);
                    }
                }
                (Call::Step | Call::Stall | Call::EndTurn, _) => return Err(Malformed.into()),
            }
            if self.stand_in.as_ref().is_some_and(|s| s.has_diverged) {
                self.differs_since_us.get_or_insert(now.unix_us);
            }
            let from = self.log.len();
            engine.drain_changes(&mut self.log);
            self.after_call(engine, from)?;
        }
        Ok(())
    }

    fn play_turn(
        &mut self,
        engine: &mut Engine,
        reads: &[(ConnId, &[u8])],
        block: &mut Reader<'_>,
    ) -> Result<(), Failure> {
        let filtered = Vec::from_iter(reads.iter().filter_map(|&(conn, bytes)| {
            let Some(stand_in) = &mut self.stand_in else {
                return Some((conn, bytes.into()));
            };
            stand_in.on_received(conn);
            Some((conn, stand_in.old_group.filter(engine, conn, bytes)?))
        }));
        let reads = Vec::from_iter(filtered.iter().map(|(conn, bytes)| (*conn, &bytes[..])));
        let mut turn = engine.receive(&reads);
        self.after_call(turn.engine(), self.log.len())?;
        let mut was_suspended = false;
        while let Some(call) = self.next(block)? {
            match call {
                // The recorded engine needed this step to end that script.
                Call::Step if was_suspended => was_suspended = false,
                Call::Step => {
                    turn.step(self.reader.now());
                    was_suspended = self.postpones(&mut turn);
                }
                Call::Stall => drop(turn.stall()),
                Call::EndTurn if self.stand_in.is_none() => return Ok(()),
                // This engine may need more steps than the recorded one.
                Call::EndTurn => {
                    let (now, from) = (self.reader.now(), self.log.len());
                    while turn.step(now) {
                        self.postpones(&mut turn);
                    }
                    turn.drain_changes(&mut self.log);
                    return Ok(self.after_call(turn.engine(), from)?);
                }
                // The server has crashed in this turn.
                Call::OutputSum(_) => break,
                _ => return Err(Malformed.into()),
            }
            let from = self.log.len();
            turn.drain_changes(&mut self.log);
            self.after_call(turn.engine(), from)?;
        }
        turn.abandon();
        Ok(())
    }

    /// Whether the recorded engine has suspended the script of the last step, so that its client has to wait.
    fn postpones(&self, turn: &mut Turn<'_>) -> bool {
        let sends = self.sends.as_ref();
        sends.is_some_and(|s| turn.postpone_after_script(|conn, bytes| s.end_after(conn, bytes)))
    }

    /// Shows the changes that a call has added to the log, from this position on.
    fn after_call(&mut self, engine: &Engine, from: usize) -> Result<(), Malformed> {
        if self.is_over {
            return Ok(());
        }
        let (mut log, mut changes) = (Reader(&self.log[from..]), Vec::<Change<'_>>::new());
        while let Some(change) = self.decoder.next(&mut log)? {
            changes.push(change);
        }
        let is_whole = engine.is_between_changes();
        for (n, change) in changes.iter().enumerate() {
            let id = EventId {
                change: self.last.change + 1,
                ..self.last
            };
            if self.is_over || !self.stop.includes(id, change) {
                (self.is_over, self.overshoot) = (true, Some(self.log.clone()));
                return Ok(());
            }
            self.last = id;
            let data = (is_whole && n + 1 == changes.len()).then_some(engine);
            self.is_over =
                !(self.observer)(Seen::Change(id, change, data)) || self.stop == Stop::After(id);
        }
        if is_whole {
            self.whole_after = self.made;
            self.log.clear();
        } else if self.is_over {
            self.overshoot = Some(self.log.clone());
        }
        Ok(())
    }
}
