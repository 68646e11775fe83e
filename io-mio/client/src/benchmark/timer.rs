//! Ends a poll at a given time. On Linux the poll's own timeout is rounded up to milliseconds, which would send the
//! requests of each millisecond in one burst; a timer descriptor is exact.

pub(crate) use system::Timer;

#[cfg(target_os = "linux")]
mod system {
    use mio::unix::SourceFd;
    use mio::{Interest, Registry, Token};
    use rustix::time::{
        self, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec,
    };
    use std::io;
    use std::os::fd::{AsRawFd, OwnedFd};
    use std::time::Duration;

    /// A timer in a poll.
    pub(crate) struct Timer {
        descriptor: OwnedFd,
        set_for: Option<Duration>,
    }

    impl Timer {
        /// A timer whose events have this token, and need no handling.
        pub(crate) fn new(registry: &Registry, token: Token) -> io::Result<Timer> {
            let descriptor =
                time::timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?;
            let mut source = SourceFd(&descriptor.as_raw_fd());
            registry.register(&mut source, token, Interest::READABLE)?;
            Ok(Timer {
                descriptor,
                set_for: None,
            })
        }

        /// The timeout with which the next poll ends by the time `at`.
        pub(crate) fn timeout(
            &mut self,
            at: Duration,
            now: Duration,
        ) -> io::Result<Option<Duration>> {
            if at <= now {
                return Ok(Some(Duration::ZERO));
            }
            if self.set_for.replace(at) != Some(at) {
                let once = Itimerspec {
                    it_interval: Timespec::default(),
                    it_value: Timespec::try_from(at - now).map_err(io::Error::other)?,
                };
                time::timerfd_settime(&self.descriptor, TimerfdTimerFlags::empty(), &once)?;
            }
            Ok(None)
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use mio::{Registry, Token};
    use std::io;
    use std::time::Duration;

    /// The timeout of kqueue is in nanoseconds, and needs no help.
    pub(crate) struct Timer;

    impl Timer {
        /// A timer without events.
        pub(crate) fn new(_: &Registry, _: Token) -> io::Result<Timer> {
            Ok(Timer)
        }

        /// The timeout with which the next poll ends by the time `at`.
        pub(crate) fn timeout(
            &mut self,
            at: Duration,
            now: Duration,
        ) -> io::Result<Option<Duration>> {
            Ok(Some(at.saturating_sub(now)))
        }
    }
}
