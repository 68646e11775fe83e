//! L5: no engine keeps its processor busy without an end.
//!
//! The data of a world is small, so any work that goes on in steps ends after a few thousand of them.

use super::{Invariant, Violation};
use crate::time::Micros;
use reprise_engine::Timer;

/// The most turns in a row after which an engine may ask for the next one at once: for a script or a long command, and
/// for anything else.
const STEPS_MAX: u32 = 20_000;
const BUSY_TURNS_MAX: u32 = 1_000;

/// Counts the turns of one node since its engine last wanted to sleep.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    steps: u32,
    busy_turns: u32,
}

impl Progress {
    /// A turn has ended. `due` is a timer that is due again already.
    pub fn on_turn(&mut self, node: u16, at: Micros, due: Option<Timer>) -> Option<Violation> {
        let Some(timer) = due else {
            *self = Progress::default();
            return None;
        };
        let (turns, most) = match timer {
            Timer::GoOn => (&mut self.steps, STEPS_MAX),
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
        let mut progress = Progress::default();
        let mut turns = |count, due| (0..count).find_map(|_| progress.on_turn(0, 0, due));
        assert_eq!(turns(BUSY_TURNS_MAX - 1, Some(Timer::Load)), None);
        assert_eq!(turns(1, None), None);
        assert_eq!(turns(BUSY_TURNS_MAX - 1, Some(Timer::Load)), None);
        assert_eq!(turns(STEPS_MAX - 1, Some(Timer::GoOn)), None);
        let found = turns(1, Some(Timer::Snapshot)).expect("a violation");
        assert!(found.text.ends_with("Snapshot is due"));
        assert!(turns(1, Some(Timer::GoOn)).is_some());
    }
}
