//! Notifies the supervisor: systemd by messages to the socket in `NOTIFY_SOCKET`, upstart by stopping once. Source:
//! sd_notify(3).

use crate::log::{Logger, words};
use crate::sys;
use reprise_engine::Status;
use reprise_engine::config::{Config, Supervised};
use std::collections::VecDeque;
use std::env;
use std::ffi::OsStr;
use std::io;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::{Duration, Instant};

/// Maximum number of queued messages; if there are more, the oldest are dropped.
const MAX_UNSENT: usize = 64;
/// During a long start or shutdown, this often ...
const EXTEND_EVERY: Duration = Duration::from_secs(10);
/// ... this much more time is requested, beyond TimeoutStartSec and TimeoutStopSec.
const EXTEND_BY: Duration = Duration::from_secs(60);

/// The connection to the supervisor, if there is one.
#[derive(Default)]
pub(crate) struct Supervisor {
    systemd: Option<(UnixDatagram, SocketAddr)>,
    /// Messages that systemd could not take yet, in order.
    unsent: VecDeque<String>,
    /// When to request more time, during a start or shutdown.
    extend_at: Option<Instant>,
}

impl Supervisor {
    /// Detects the supervisor, as far as `supervised` allows it, and sets `supervised` to the result.
    pub(crate) fn find(config: &mut Config, log: &Logger) -> Supervisor {
        let wanted = match config.supervised {
            Supervised::Auto if env::var_os("UPSTART_JOB").is_some() => Supervised::Upstart,
            Supervised::Auto if env::var_os("NOTIFY_SOCKET").is_some() => Supervised::Systemd,
            Supervised::Auto => Supervised::No,
            other => other,
        };
        config.supervised = Supervised::No;
        match wanted {
            Supervised::Upstart if env::var_os("UPSTART_JOB").is_none() => {
                log.warning("upstart supervision requested, but UPSTART_JOB not found!");
            }
            Supervised::Upstart => {
                log.notice("supervised by upstart, will stop to signal readiness.");
                let _ = signal_hook::low_level::raise(libc::SIGSTOP);
                config.supervised = wanted;
            }
            Supervised::Systemd => match systemd() {
                Ok(mut supervisor) => {
                    log.notice(
                        "supervised by systemd. Please make sure you set appropriate values for TimeoutStartSec and \
                         TimeoutStopSec in your service unit.",
                    );
                    config.supervised = wanted;
                    supervisor.send("STATUS=Redis is loading...\n");
                    supervisor.extend_at = Some(Instant::now() + EXTEND_EVERY);
                    return supervisor;
                }
                Err(why) => log.warning(&format!("systemd supervision error: {why}")),
            },
            _ => {}
        }
        Supervisor::default()
    }

    /// Reports a change of the engine's status.
    pub(crate) fn report_status(&mut self, status: Status) {
        self.extend_at = match status {
            Status::Stopping | Status::Saving => Some(Instant::now()),
            Status::Ready { .. } | Status::Failed | Status::Resumed => None,
        };
        self.send(match status {
            Status::Ready { replica: false } => {
                "STATUS=Ready to accept connections\nREADY=1\n"
            }
            Status::Ready { replica: true } => {
                "STATUS=Ready to accept connections in read-only mode. Waiting for MASTER <-> REPLICA sync\nREADY=1\n"
            }
            Status::Stopping => "STOPPING=1\n",
            Status::Saving => "STATUS=Saving the final RDB snapshot\n",
            Status::Failed => "STATUS=Error trying to save the DB, can't exit.\n",
            Status::Resumed => "STATUS=Ready to accept connections\n",
        });
    }

    /// Reports that the configuration is being reloaded, until [`Supervisor::reloaded`].
    pub(crate) fn reloading(&mut self) {
        if self.systemd.is_some() {
            let mono_us = sys::monotonic_us();
            self.send(&format!("RELOADING=1\nMONOTONIC_USEC={mono_us}\n"));
        }
    }

    /// Reports the end of a reload.
    pub(crate) fn reloaded(&mut self) {
        self.send("READY=1\n");
    }

    /// To be called regularly: requests more time if necessary, and sends queued messages.
    pub(crate) fn tick(&mut self, now: Instant) {
        if self.extend_at.is_some_and(|due| due <= now) {
            self.extend_at = Some(now + EXTEND_EVERY);
            let micros = EXTEND_BY.as_micros();
            self.send(&format!("EXTEND_TIMEOUT_USEC={micros}\n"));
        } else {
            self.flush();
        }
    }

    fn send(&mut self, text: &str) {
        if self.systemd.is_none() {
            return;
        }
        if self.unsent.len() == MAX_UNSENT {
            self.unsent.pop_front();
        }
        self.unsent.push_back(text.into());
        self.flush();
    }

    fn flush(&mut self) {
        let Some((socket, address)) = &self.systemd else {
            return;
        };
        while let Some(text) = self.unsent.front() {
            match socket.send_to_addr(text.as_bytes(), address) {
                Err(error) if is_full(&error) => return,
                // Nobody listens: drop the message.
                _ => self.unsent.pop_front(),
            };
        }
    }
}

/// Whether the message can be sent later.
fn is_full(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(libc::EAGAIN | libc::EINTR | libc::ENOBUFS)
    )
}

fn systemd() -> Result<Supervisor, String> {
    let path = env::var_os("NOTIFY_SOCKET").ok_or("NOTIFY_SOCKET not found!")?;
    notifying(&path).map_err(|error| format!("sd_notify: {}", words(&error)))
}

/// The connection to a systemd that listens on this path.
fn notifying(path: &OsStr) -> io::Result<Supervisor> {
    let address = match path.as_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(path)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    Ok(Supervisor {
        systemd: Some((socket, address)),
        ..Supervisor::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A socket in systemd's place, and the connection to it.
    fn listening(dir: &tempfile::TempDir) -> (UnixDatagram, Supervisor) {
        let path = dir.path().join("notify");
        let systemd = UnixDatagram::bind(&path).unwrap();
        systemd.set_nonblocking(true).unwrap();
        (systemd, notifying(path.as_os_str()).unwrap())
    }

    fn heard(systemd: &UnixDatagram) -> Option<String> {
        let mut text = [0; 4096];
        let len = systemd.recv(&mut text).ok()?;
        Some(String::from_utf8_lossy(&text[..len]).into_owned())
    }

    #[test]
    fn ready_is_sent_when_the_queue_has_room() {
        let dir = tempfile::tempdir().unwrap();
        let (systemd, mut supervisor) = listening(&dir);
        let others = UnixDatagram::unbound().unwrap();
        others.set_nonblocking(true).unwrap();
        while others
            .send_to(b"WATCHDOG=1\n", dir.path().join("notify"))
            .is_ok()
        {}
        supervisor.report_status(Status::Ready { replica: false });
        while heard(&systemd).is_some_and(|text| text == "WATCHDOG=1\n") {}
        supervisor.tick(Instant::now());
        let ready = "STATUS=Ready to accept connections\nREADY=1\n";
        assert_eq!(heard(&systemd).as_deref(), Some(ready));
        assert_eq!(heard(&systemd), None);
    }

    #[test]
    fn long_shutdown_requests_more_time() {
        let dir = tempfile::tempdir().unwrap();
        let (systemd, mut supervisor) = listening(&dir);
        let more = Some("EXTEND_TIMEOUT_USEC=60000000\n");
        supervisor.report_status(Status::Saving);
        assert!(heard(&systemd).is_some_and(|text| text.contains("Saving")));
        let begin = Instant::now();
        supervisor.tick(begin);
        assert_eq!(heard(&systemd).as_deref(), more);
        supervisor.tick(begin + EXTEND_EVERY / 2);
        assert_eq!(heard(&systemd), None);
        supervisor.tick(begin + EXTEND_EVERY);
        assert_eq!(heard(&systemd).as_deref(), more);
        // The shutdown was cancelled.
        supervisor.report_status(Status::Failed);
        heard(&systemd);
        supervisor.tick(begin + EXTEND_EVERY * 9);
        assert_eq!(heard(&systemd), None);
    }
}
