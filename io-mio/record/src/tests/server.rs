//! A recorded engine with a clock that the test turns, clients without sockets, and a disk without files.

use crate::Recorded;
use reprise_engine::config::{Config, ProtectedAction};
use reprise_engine::resp::{split_words, write_command};
use reprise_engine::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input, Listener,
    Now, OpenMode, Refusal,
};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;

const CLIENTS: u32 = 2;

pub(crate) struct Server {
    pub engine: Recorded,
    pub now: Now,
    pub log: Vec<String>,
    dir: TempDir,
    replies: [Vec<u8>; CLIENTS as usize],
}

impl Server {
    /// A server whose clients 0 and 1 have the addresses 10.0.0.1:5000 and 10.0.0.2:5000.
    pub(crate) fn start(configure: impl FnOnce(&mut Config)) -> Server {
        Server::start_in(
            tempfile::tempdir().unwrap(),
            1_700_000_000_000_000,
            configure,
        )
    }

    /// Another server in the same directory, without the data.
    pub(crate) fn restart(mut self, configure: impl FnOnce(&mut Config)) -> Server {
        self.engine.end_recording();
        // The writer's thread holds the lock until it has ended.
        File::open(self.recording()).unwrap().lock().unwrap();
        Server::start_in(self.dir, self.now.unix_us + 1_000_000, configure)
    }

    fn start_in(dir: TempDir, unix_us: u64, configure: impl FnOnce(&mut Config)) -> Server {
        let mut config = Config::default();
        config.dir.0 = dir.path().to_str().unwrap().into();
        config.enable_debug_command = ProtectedAction::Yes;
        config.protected_mode = false;
        config.save.0.clear();
        configure(&mut config);
        let now = Now {
            mono_us: 5,
            unix_us,
        };
        let mut server = Server {
            engine: Recorded::new(config, [7; 32], now, |_| {}).unwrap(),
            now,
            log: Vec::new(),
            dir,
            replies: Default::default(),
        };
        for client in 0..CLIENTS {
            let address = Address::Ip(([10, 0, 0, client as u8 + 1], 5000).into());
            let accepted = Input::Accepted {
                conn: ConnId::accepted(client, 0),
                listener: Listener::Tcp,
                peer: address.clone(),
                local: address,
            };
            server.engine.handle(now, accepted);
        }
        server.pass(0);
        server
    }

    pub(crate) fn recording(&self) -> PathBuf {
        self.dir.path().join("recording")
    }

    /// Sends commands, which are separated by ` ; `, in one piece; runs a single turn.
    pub(crate) fn send(&mut self, client: u32, commands: &str) {
        let mut request = Vec::new();
        for command in commands.split(" ; ") {
            let words = split_words(command.as_bytes()).unwrap();
            write_command(
                &mut request,
                &words.iter().map(Vec::as_slice).collect::<Vec<_>>(),
            );
        }
        self.turn(&[(ConnId::accepted(client, 0), &request)]);
    }

    /// Like [`Server::send`], and does all that follows. Returns the replies, with spaces for line ends.
    pub(crate) fn run(&mut self, client: u32, commands: &str) -> String {
        self.send(client, commands);
        self.pass(0);
        let replies = std::mem::take(&mut self.replies[client as usize]);
        String::from_utf8_lossy(&replies)
            .replace("\r\n", " ")
            .trim()
            .into()
    }

    /// Turns the clock, and does all that is due then.
    pub(crate) fn pass(&mut self, ms: u64) {
        self.advance(ms * 1000);
        loop {
            self.engine.handle(self.now, Input::Tick);
            self.turn(&[]);
            let deadlines = [self.engine.deadline(), self.engine.recording_deadline()];
            if deadlines
                .into_iter()
                .flatten()
                .all(|due| due > self.now.mono_us)
            {
                return;
            }
        }
    }

    /// Does what is due, and waits until the files have everything and the recorder knows of them.
    pub(crate) fn settle(&mut self) {
        for _ in 0..3 {
            self.pass(0);
            let written = self.engine.flush_recording();
            while !written.wait(Duration::from_millis(10)) {
                self.pass(0);
            }
        }
    }

    fn advance(&mut self, us: u64) {
        self.now.mono_us += us;
        self.now.unix_us += us;
    }

    fn turn(&mut self, reads: &[(ConnId, &[u8])]) {
        let (mut turn, mut steps) = (self.engine.receive(reads), 0);
        let at = |steps| Now {
            mono_us: self.now.mono_us + steps,
            unix_us: self.now.unix_us + steps,
        };
        while turn.steps(|_| {
            steps += 1;
            at(steps)
        }) {}
        drop(turn);
        self.advance(steps);
        self.log.extend(
            self.engine
                .record(self.now)
                .into_iter()
                .map(|(_, text)| text),
        );
        while let Some(effect) = self.engine.poll_effect() {
            let input = match effect {
                Effect::Disk { op, request } => Input::Disk {
                    op,
                    result: empty_disk(&request),
                },
                Effect::Reconfigured { names } => {
                    let reason = self.engine.configure_recording().err();
                    let refused = reason.map(|reason| Refusal {
                        name: names[0],
                        reason,
                    });
                    Input::Reconfigured { refused }
                }
                _ => continue,
            };
            self.engine.handle(self.now, input);
        }
        while let Some(conn) = self.engine.poll_output() {
            let reply: Vec<u8> = self.engine.output(conn).flatten().copied().collect();
            self.engine.sent(conn, reply.len());
            self.replies[conn.index()].extend(reply);
        }
    }
}

fn empty_disk(request: &DiskRequest) -> Result<DiskReply, DiskError> {
    match request {
        DiskRequest::Open {
            mode: OpenMode::Read,
            ..
        } => Err(DiskError {
            kind: DiskErrorKind::NotFound,
            written: 0,
            message: "No such file or directory".into(),
        }),
        DiskRequest::Open { .. } => Ok(DiskReply::Opened { len: 0 }),
        DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
        _ => Ok(DiskReply::Done),
    }
}
