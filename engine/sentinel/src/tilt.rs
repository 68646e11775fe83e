//! TILT: after this process stood still, everything seems to have timed out. For a time Sentinel only watches, and
//! neither reports instances as down nor begins a failover.

use super::Sentinel;
use reprise_base::LogLevel;

impl Sentinel {
    /// Begins TILT if the last tick was too long ago, and ends it after its time.
    pub(super) fn check_tilt(&mut self) {
        let pause_ms = self.elapsed(self.last_tick_ms);
        self.last_tick_ms = self.now_ms;
        if pause_ms > self.periods.tilt_trigger {
            self.tilt = Some(self.now_ms);
            self.tilts += 1;
            let text = "#tilt mode entered".into();
            self.event_about(LogLevel::Warning, "+tilt", None, text);
        } else if self
            .tilt
            .is_some_and(|at| self.elapsed(at) >= self.periods.tilt)
        {
            self.tilt = None;
            let text = "#tilt mode exited".into();
            self.event_about(LogLevel::Warning, "-tilt", None, text);
        }
    }
}
