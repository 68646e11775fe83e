//! Tests of CLUSTER commands and of the checks before commands, and the server that they share.

mod durability;
mod gates;
pub(crate) mod orders;
mod replies;
pub(crate) mod routed_transactions;
mod scans;
pub(crate) mod split_shards;

use alloc::string::String;
use alloc::vec::Vec;

use crate::config::{Config, DataConfig};
use crate::face::{
    Address, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input, Listener, Now, OpId,
    OpenMode,
};
use crate::resp::write_command;
use crate::testing::{NOW, conn, shown};
use crate::{Engine, resp};

/// How the disk behaves.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Disk {
    /// Every request succeeds, but nothing is stored.
    Works,
    /// No request is answered but appends, which the runtime makes itself.
    Hangs,
    /// Writes fail.
    Full,
    /// Writes of nodes.conf fail. (A reply that waits for the append-only file would not show that it waits for this one.)
    FullForNodesConf,
}

/// An engine with one client and a simulated disk.
struct Server {
    engine: Engine,
    now: Now,
    disk: Disk,
    asked: Vec<(OpId, DiskRequest)>,
    /// The content of nodes.conf at the start.
    conf: &'static str,
    /// Everything that was written to files.
    written: String,
}

impl Server {
    fn new(config: Config) -> Server {
        let mut server = Server::with_conf(config, "");
        server.settle();
        server
    }

    /// The engine has not accessed its disk yet.
    fn with_conf(config: Config, conf: &'static str) -> Server {
        let mut engine = Engine::new(config, [7; 32], NOW);
        let ip = || Address::Ip(([127, 0, 0, 1], 6379).into());
        let (conn, listener) = (conn(), Listener::Tcp);
        let (peer, local) = (ip(), ip());
        let client = Input::Accepted {
            conn,
            listener,
            peer,
            local,
        };
        engine.handle(NOW, client);
        Server {
            engine,
            now: NOW,
            disk: Disk::Works,
            asked: Vec::new(),
            conf,
            written: String::new(),
        }
    }

    fn cluster() -> Server {
        Server::new(Config {
            port: 21790,
            data: DataConfig {
                cluster_enabled: true,
                ..DataConfig::default()
            },
            ..Config::default()
        })
    }

    /// Processes the engine's effects, and answers its disk requests.
    fn settle(&mut self) {
        loop {
            while let Some(effect) = self.engine.poll_effect() {
                if let Effect::Disk { op, request } = effect {
                    self.asked.push((op, request));
                }
            }
            let is_answered =
                |request: &DiskRequest| self.disk != Disk::Hangs || request.is_append();
            let Some(at) = self.asked.iter().position(|asked| is_answered(&asked.1)) else {
                return;
            };
            let (op, request) = self.asked.remove(at);
            let result = self.answer(&request);
            self.engine.handle(self.now, Input::Disk { op, result });
        }
    }

    fn answer(&mut self, request: &DiskRequest) -> Result<DiskReply, DiskError> {
        let error = |kind, message: &str| DiskError {
            kind,
            written: 0,
            message: message.into(),
        };
        let is_nodes_conf = |piece: &[u8]| String::from_utf8_lossy(piece).contains("currentEpoch");
        match request {
            DiskRequest::Open { path, mode, .. }
                if path == "nodes.conf" && *mode == OpenMode::Read && !self.conf.is_empty() =>
            {
                Ok(DiskReply::Opened {
                    len: self.conf.len() as u64,
                })
            }
            DiskRequest::Open {
                mode: OpenMode::Read,
                ..
            } => Err(error(DiskErrorKind::NotFound, "No such file or directory")),
            DiskRequest::Write { data, .. }
                if self.disk == Disk::Full
                    || self.disk == Disk::FullForNodesConf
                        && data.iter().any(|piece| is_nodes_conf(piece)) =>
            {
                Err(error(DiskErrorKind::NoSpace, "No space left on device"))
            }
            DiskRequest::Open { .. } => Ok(DiskReply::Opened { len: 0 }),
            DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
            DiskRequest::Read { .. } => Ok(DiskReply::Data(self.conf.into())),
            DiskRequest::Write { data, .. } => {
                for piece in data {
                    self.written += &String::from_utf8_lossy(piece);
                }
                Ok(DiskReply::Done)
            }
            _ => Ok(DiskReply::Done),
        }
    }

    /// Lets time pass.
    fn advance(&mut self, ms: u64) {
        for _ in 0..ms.div_ceil(100) {
            self.now.mono_us += 100_000;
            self.now.unix_us += 100_000;
            self.engine.handle(self.now, Input::Tick);
            self.settle();
        }
    }

    /// Sends several commands at once; returns the replies.
    fn pipeline(&mut self, commands: &[&str]) -> String {
        let mut bytes = Vec::new();
        for command in commands {
            let words = resp::split_words(command.as_bytes()).unwrap();
            let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
            write_command(&mut bytes, &words);
        }
        let reads = [(conn(), &bytes[..])];
        let mut turn = self.engine.receive(&reads);
        while turn.step(self.now) {}
        drop(turn);
        self.settle();
        self.replies()
    }

    /// Returns the pending replies.
    fn replies(&mut self) -> String {
        while self.engine.poll_output().is_some() {}
        let reply: Vec<u8> = self.engine.output(conn()).flatten().copied().collect();
        self.engine.sent(conn(), reply.len());
        shown(&reply)
    }

    fn run(&mut self, command: &str) -> String {
        self.pipeline(&[command])
    }

    fn ask(&mut self, what: &str) -> Vec<String> {
        what.lines().map(|line| self.run(line.trim())).collect()
    }
}
