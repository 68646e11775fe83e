//! A client that debugs scripts, whose effects must never be visible.
//!
//! A session of `SCRIPT DEBUG YES` runs in a fork of the data: it writes keys of the workload with values that nobody
//! else writes, and pauses while other clients are served, snapshots are made, data is replicated and nodes crash.
//! These writes are not recorded in the history. If a client reads one of the values, no order of operations explains
//! it (D1); so do a server that loads one from a file (D2), and a replica that has one (R1).

use crate::client::CLIENT_PORT;
use crate::marks::Marks;
use crate::network::{EndRef, Host, Network, Notice};
use crate::resp;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload::{self, Act, Planned};

/// The client's number, which its values contain.
const NUMBER: u16 = 900;

/// What the debugger sends when a script pauses, and when the session ends. Both have the same length.
const STOPPED: &[u8; 12] = b"* Stopped at";
const ENDED: &[u8; 12] = b"<endsession>";

/// A debugging session.
#[derive(Debug)]
struct Session {
    end: EndRef,
    group: u16,
    /// The last bytes received: a word may arrive in two pieces.
    read: Vec<u8>,
    /// The server has enabled debugging; before that, it would execute the script normally.
    enabled: bool,
    /// The script is paused and waits for a debugger command.
    stopped: bool,
}

/// A client that debugs scripts, whose effects must never be visible.
#[derive(Debug)]
pub(crate) struct ScriptDebugClient {
    host: Host,
    nodes: u16,
    groups: u16,
    rng: Rng,
    session: Option<Session>,
    /// Counter for unique values.
    next: u32,
    until: Micros,
    /// When to call [`ScriptDebugClient::tick`] next.
    pub wake_at: Option<Micros>,
}

/// The parts of the world that it uses.
pub(crate) struct Context<'a> {
    /// World time.
    pub now: Micros,
    /// The network.
    pub net: &'a mut Network,
    /// Coverage marks.
    pub marks: &'a mut Marks,
}

impl ScriptDebugClient {
    /// A client on this host that stops at the time `until`.
    pub(crate) fn new(
        host: Host,
        nodes: u16,
        groups: u16,
        rng: Rng,
        until: Micros,
    ) -> ScriptDebugClient {
        ScriptDebugClient {
            host,
            nodes,
            groups,
            rng,
            session: None,
            next: 0,
            until,
            wake_at: Some(SEC / 2),
        }
    }

    /// Starts a session, continues the script, or ends the session.
    pub(crate) fn tick(&mut self, env: &mut Context<'_>) {
        if env.now >= self.until {
            self.wake_at = None;
            return self.end_session(env);
        }
        self.wake_at = Some(env.now + self.rng.exponential(150 * MS).max(MS));
        let (act, group) = (self.act(), self.rng.below(u64::from(self.groups)) as u16);
        let Some(session) = &mut self.session else {
            let node = self.rng.below(u64::from(self.nodes)) as u16;
            self.session = Some(Session {
                end: env.net.connect(env.now, self.host, node, CLIENT_PORT),
                group,
                read: Vec::new(),
                enabled: false,
                stopped: false,
            });
            return;
        };
        if !session.stopped {
            // The node is down, or does not serve the keys.
            return self.end_session(env);
        }
        let mut bytes = Vec::new();
        match self.rng.below(12) {
            0 => return self.end_session(env),
            1 | 2 => resp::encode_request(&mut bytes, &["continue"]),
            3..=6 => {
                // Executes a command in the paused script.
                let group = session.group;
                let argv = self.commands(group, act).swap_remove(0);
                let mut words = vec![b"redis".to_vec()];
                words.extend(argv);
                resp::encode_request(&mut bytes, &words);
            }
            _ => resp::encode_request(&mut bytes, &["step"]),
        }
        if let Some(session) = &self.session {
            env.net.send(env.now, session.end, &bytes, 0);
        }
    }

    /// Handles an event of its connection.
    pub(crate) fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some(session) = self.session.as_mut().filter(|session| session.end == end) else {
            if matches!(notice, Notice::Closed { .. }) {
                env.net.close(env.now, end);
            }
            return;
        };
        match notice {
            Notice::Connected => {
                let mut bytes = Vec::new();
                resp::encode_request(&mut bytes, &["SCRIPT", "DEBUG", "YES"]);
                env.net.send(env.now, end, &bytes, 0);
            }
            Notice::Readable => {
                let bytes = env.net.readable(end);
                session.read.extend_from_slice(bytes);
                let len = bytes.len();
                env.net.consume(end, len);
                if !session.enabled {
                    return self.send_script(env);
                }
                let has = |text: &[u8]| session.read.windows(text.len()).any(|part| part == text);
                let (stopped, ended) = (has(STOPPED), has(ENDED));
                let old = session.read.len().saturating_sub(STOPPED.len() - 1);
                session.read.drain(..old);
                if stopped && !session.stopped {
                    env.marks.hit("rehearsal.begun");
                }
                session.stopped |= stopped;
                if ended {
                    env.marks.hit("rehearsal.ended");
                    self.end_session(env);
                }
            }
            Notice::Closed { .. } => self.end_session(env),
            Notice::Accepted { .. } | Notice::Writable => {}
        }
    }

    /// Sends the script after the server has enabled debugging. (It refuses that while it loads data.)
    fn send_script(&mut self, env: &mut Context<'_>) {
        let Some(session) = &mut self.session else {
            return;
        };
        let agreed = session.read == b"+OK\r\n";
        if !agreed && b"+OK\r\n".starts_with(&session.read) {
            return;
        }
        if !agreed {
            return self.end_session(env);
        }
        session.enabled = true;
        let (end, group) = (session.end, session.group);
        let act = self.act();
        let mut bytes = Vec::new();
        resp::encode_request(&mut bytes, &workload::script(&self.commands(group, act)));
        env.net.send(env.now, end, &bytes, 0);
    }

    fn end_session(&mut self, env: &mut Context<'_>) {
        if let Some(session) = self.session.take() {
            env.net.close(env.now, session.end);
        }
    }

    fn act(&mut self) -> Act {
        let mut verb = || workload::any_write(&mut self.rng);
        Act::Scripted(verb(), verb(), verb())
    }

    fn commands(&mut self, group: u16, act: Act) -> Vec<crate::model::Argv> {
        self.next += 1;
        let planned = Planned {
            wait_us: 0,
            group,
            act,
            value: self.next,
        };
        workload::commands(&planned, NUMBER, 0)
    }
}
