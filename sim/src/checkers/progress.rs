//! L5: no engine keeps its processor busy without an end.
//!
//! A world has few keys, so work that goes on in steps ends after a few thousand of them, and after some more for each byte
//! of its large values.

use super::{Invariant, Violation};
use crate::time::Micros;
use reprise_engine::Timer;

/// The most turns in a row after which an engine may ask for the next one at once: for a script or a long command, and
/// for anything else.
const STEPS_MAX: u32 = 20_000;
const BUSY_TURNS_MAX: u32 = 1_000;

/// Further steps for each byte of a large value. The shortest step takes 8 bytes, and a client may send many values at once.
const STEPS_PER_BYTE: u32 = 4;

/// Counts the turns of one node since its engine last wanted to sleep.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    steps_max: u32,
    steps: u32,
    busy_turns: u32,
}

impl Progress {
    /// For a world whose largest values have `value_bytes` bytes.
    pub(crate) fn new(value_bytes: u32) -> Progress {
        Progress {
            steps_max: STEPS_MAX + STEPS_PER_BYTE * value_bytes,
            steps: 0,
            busy_turns: 0,
        }
    }

    /// The engine sleeps, or its process has ended.
    pub(crate) fn on_rest(&mut self) {
        (self.steps, self.busy_turns) = (0, 0);
    }

    /// A turn has ended. `due` is a timer that is due again already.
    pub(crate) fn on_turn(
        &mut self,
        node: u16,
        at: Micros,
        due: Option<Timer>,
    ) -> Option<Violation> {
        let Some(timer) = due else {
            self.on_rest();
            return None;
        };
        let (turns, most) = match timer {
            Timer::GoOn => (&mut self.steps, self.steps_max),
            _ => (&mut self.busy_turns, BUSY_TURNS_MAX),
        };
        *turns += 1;
        (*turns == most).then(|| {
            let text = format!(
                "n{node} spins: it has not slept for {most} turns, and its timer {timer:?} is due"
            );
            Violation::new(Invariant::Progress, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_work_without_a_rest_is_reported() {
        let mut progress = Progress::new(100);
        let mut turns = |count, due| (0..count).find_map(|_| progress.on_turn(0, 0, due));
        assert_eq!(turns(BUSY_TURNS_MAX - 1, Some(Timer::Load)), None);
        assert_eq!(turns(1, None), None);
        assert_eq!(turns(BUSY_TURNS_MAX - 1, Some(Timer::Load)), None);
        assert_eq!(turns(STEPS_MAX + 399, Some(Timer::GoOn)), None);
        let found = turns(1, Some(Timer::Snapshot)).expect("a violation");
        assert!(found.text.ends_with("Snapshot is due"));
        assert!(turns(1, Some(Timer::GoOn)).is_some());
    }
}
