//! Runs the operator's programs for the engine (Sentinel's scripts): without a shell, with our environment and working
//! directory, and without input or output.

use reprise_engine::{Input, Now, ProgramEvent, ProgramRequest};
use reprise_record::Recorded;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// The exit code of a program that cannot be started, which the engine does not try again.
const NOT_STARTED: i32 = 2;

/// The programs that are running, with the engine's numbers.
#[derive(Default)]
pub(crate) struct Programs {
    running: Vec<(u64, Child)>,
}

impl Programs {
    /// Starts or kills a program.
    pub(crate) fn perform(&mut self, engine: &mut Recorded, now: Now, request: ProgramRequest) {
        match request {
            ProgramRequest::Run { id, words } => {
                let event = self.start(id, &words);
                engine.handle(now, Input::Program { id, event });
            }
            ProgramRequest::Kill { id } => {
                let found = self.running.iter_mut().find(|(other, _)| *other == id);
                if let Some((_, child)) = found {
                    // The program may have ended by itself.
                    let _ = child.kill();
                }
            }
        }
    }

    /// Tells the engine which programs have ended.
    pub(crate) fn report_ended(&mut self, engine: &mut Recorded, now: Now) {
        self.running.retain_mut(|(id, child)| {
            let (code, signal) = match child.try_wait() {
                Ok(None) => return true,
                Ok(Some(status)) => (status.code(), status.signal()),
                Err(_) => (Some(NOT_STARTED), None),
            };
            let event = ProgramEvent::Ended {
                code: code.unwrap_or(0),
                signal: signal.unwrap_or(0),
            };
            engine.handle(now, Input::Program { id: *id, event });
            false
        });
    }

    fn start(&mut self, id: u64, words: &[String]) -> ProgramEvent {
        let failed = ProgramEvent::Ended {
            code: NOT_STARTED,
            signal: 0,
        };
        let Some((path, arguments)) = words.split_first() else {
            return failed;
        };
        // (A name without a slash would be looked for in PATH.)
        let started = Command::new(Path::new(".").join(path))
            .arg0(path)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        match started {
            Err(_) => failed,
            Ok(child) => {
                let process_id = child.id();
                self.running.push((id, child));
                ProgramEvent::Started { process_id }
            }
        }
    }
}
