//! One of the compared programs, with the data of a section. Its server runs on for as long as its options fit.

use super::session::{Requests, Session};
use super::table::{Data, Section, Servers};
use super::template::Values;
use crate::Result;
use crate::machine::Setup;
use crate::replication::wait_until;
use crate::server::{Server, Spec, info, new_dir};
use redis::cmd;
use std::time::Duration;
use std::{fs, thread};

/// Data is sent in pieces of about this length.
const LOAD_BYTES: usize = 64 << 10;

/// A server is idle if it hardly works for this long.
const IDLE_SPAN: Duration = Duration::from_millis(2);

/// How much data a section gets.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Scale {
    /// Elements or bytes of a key.
    pub size: u64,
    pub keys: u64,
}

/// A program, and what runs of it.
pub(super) struct Subject<'a> {
    setup: &'a Setup,
    spec: &'a Spec,
    port: u16,
    spare: u16,
    running: Option<Running>,
    /// The options with which the program does not start.
    refused: Option<&'static str>,
}

struct Running {
    server: Server,
    _second: Option<Server>,
    started_for: (Servers, &'static str),
    clients: Vec<Session>,
    /// The section's name, its scale, and the server's count of changes after loading.
    loaded: Option<(&'static str, Scale, String)>,
}

impl<'a> Subject<'a> {
    /// The subjects of the command line. Each has two ports.
    pub(super) fn all(setup: &'a Setup) -> Vec<Subject<'a>> {
        let ports = (setup.port..).step_by(2);
        let subject = |(spec, port)| Subject {
            setup,
            spec,
            port,
            spare: port + 1,
            running: None,
            refused: None,
        };
        setup.servers.iter().zip(ports).map(subject).collect()
    }

    /// The values of the placeholders that are the same for all requests.
    pub(super) fn values(&self, scale: Scale) -> Values<'static> {
        Values {
            n: scale.size,
            spare: self.spare,
            ..Values::default()
        }
    }

    /// The server with the section's data, unchanged, and its further clients.
    pub(super) fn prepare(
        &mut self,
        section: &Section,
        scale: Scale,
    ) -> Result<(&Server, &mut [Session])> {
        let (wanted, values) = ((section.servers, section.options), self.values(scale));
        // A server that has crashed is replaced.
        let fits = |old: &Running| old.started_for == wanted && old.server.connect().is_ok();
        let running = match self.running.take().filter(fits) {
            Some(running) => running,
            None if self.refused == Some(section.options) => return Err("unknown options".into()),
            None => (self.start(section)).inspect_err(|_| self.refused = Some(section.options))?,
        };
        let running = self.running.insert(running);
        let changes = running.changes()?;
        if running.loaded != Some((section.name, scale, changes)) {
            running.loaded = None;
            running.load(section, scale, values)?;
            running.loaded = Some((section.name, scale, running.changes()?));
        }
        Ok((&running.server, &mut running.clients))
    }

    fn start(&self, section: &Section) -> Result<Running> {
        let Subject { setup, spec, .. } = self;
        let dir = new_dir()?;
        // `aclfile` must exist, and Valkey looks for it before it changes its directory.
        let users = dir.path().join("users.acl");
        fs::write(&users, "")?;
        let options = section.options.replace("{spare}", &self.spare.to_string());
        let options = options.replace("{port}", &self.port.to_string());
        let options = options.replace("{users}", &users.to_string_lossy());
        let options = shlex::split(&options).ok_or("a quote is not closed")?;
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let server = match section.servers {
            Servers::Sentinel => Server::start_sentinel(setup, spec, "", self.port)?,
            _ => Server::start_on(setup, spec, &options, self.port, dir)?,
        };
        let second = match section.servers {
            Servers::One => None,
            _ => Some(Server::start_on(setup, spec, &[], self.spare, new_dir()?)?),
        };
        Ok(Running {
            server,
            _second: second,
            started_for: (section.servers, section.options),
            clients: Vec::new(),
            loaded: None,
        })
    }
}

impl Running {
    fn changes(&self) -> Result<String> {
        let mut conn = self.server.connect()?;
        info(&mut conn, "persistence", "rdb_changes_since_last_save")
    }

    fn load(&mut self, section: &Section, scale: Scale, values: Values<'_>) -> Result<()> {
        self.clients.clear();
        if section.servers != Servers::Sentinel {
            let mut conn = self.server.connect()?;
            cmd("FLUSHALL").arg("SYNC").exec(&mut conn)?;
        }
        let mut session = Session::open(self.server.port)?;
        for step in &section.data {
            let mut requests = Requests::default();
            let commands = match step {
                Data::Load(commands) => commands,
                Data::Await(command) => {
                    command.encode(values, &mut requests);
                    wait_until("it is ready", || Ok(session.exchange(&requests).is_ok()))?;
                    continue;
                }
            };
            let times = |variable, count| if commands.uses(variable) { count } else { 1 };
            let (keys, elements) = (times('k', scale.keys), times('j', scale.size));
            for (k, j) in (0..keys).flat_map(|k| (0..elements).map(move |j| (k, j))) {
                commands.encode(Values { k, j, ..values }, &mut requests);
                if requests.bytes.len() > LOAD_BYTES {
                    session.exchange(&std::mem::take(&mut requests))?;
                }
            }
            session.exchange(&requests)?;
        }
        for j in (0..scale.size).take_while(|_| !section.clients.is_empty()) {
            let mut requests = Requests::default();
            (section.clients).encode(Values { j, ..values }, &mut requests);
            let client = self.clients.push_mut(Session::open(self.server.port)?);
            client.exchange(&requests)?;
        }
        // What the data leaves for the background, such as a graph of vectors, is no cost of the first case.
        wait_until("the server is idle", || {
            let before = self.server.cpu_at_rest()?;
            thread::sleep(IDLE_SPAN);
            Ok(self.server.cpu_at_rest()? - before < IDLE_SPAN.as_secs_f64() / 5.0)
        })
    }
}
