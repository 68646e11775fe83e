//! An administrator and a guest: checks ACL rules and Pub/Sub at one node while nodes crash.
//!
//! The administrator changes the guest's rules and waits for the reply. From then on the server must refuse what the
//! rules forbid and must not refuse what they allow (P2). Permissions are checked when a command is executed: this
//! includes commands that were queued under older rules, commands that were blocked, and keys that a script computes. A
//! subscriber must receive all messages once and in order (P1), and none after it lost its right to the channel. When a
//! connection ends or a reply takes too long, both start again with another node.
//!
//! This client is also its own checker: its keys belong to no group of the workload.

use crate::checkers::{Invariant, Violation};
use crate::client::CLIENT_PORT;
use crate::marks::Marks;
use crate::network::{EndRef, Host, Network, Notice};
use crate::resp::{self, Reply};
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};

/// Who sends a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Who {
    Admin,
    Guest,
}

/// The guest's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Rules {
    /// Whether it may use SET.
    writes: bool,
    /// The guest's keys begin with this letter.
    keys: char,
    /// Whether it may subscribe to its channel.
    hears: bool,
}

/// What is being tested, and so which reply is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TrialStage {
    /// Not connected, or still connecting.
    Away,
    /// The administrator sets the rules; the trial follows.
    Granting(Trial),
    /// The guest authenticates.
    Entering,
    /// The guest sends SET, directly or in a script.
    Asking { key: char, script: bool },
    /// MULTI and SET: the reply is QUEUED or an error.
    Queueing { key: char },
    /// EXEC after the rules have changed.
    Executing { key: char },
    /// BLPOP of a key that the guest may use; then the rules change, and an element is pushed.
    Waiting { key: char },
    /// SUBSCRIBE.
    Subscribing,
    /// The administrator publishes; the guest must receive all messages.
    Publishing { to_come: u32, heard: u32 },
    /// The guest lost its right to the channel: the server must close its connection.
    Expelled,
    /// The guest missed a message, or was not disconnected. That is a violation only if its connection still works: its
    /// end may be in transit.
    Doubting(Doubt),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Doubt {
    Missed,
    Stayed,
}

/// What follows once the rules are set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trial {
    Enter,
    Ask,
    Execute { key: char },
    Expel,
}

#[derive(Debug)]
struct Conn {
    end: EndRef,
    connected: bool,
    read: Vec<u8>,
    /// Number of replies that are expected.
    wanted: usize,
    got: Vec<Reply>,
}

/// An administrator and a guest, who check ACL rules and Pub/Sub at one node.
#[derive(Debug)]
pub(crate) struct AclClient {
    host: Host,
    nodes: u16,
    rng: Rng,
    node: u16,
    admin: Option<Conn>,
    guest: Option<Conn>,
    rules: Rules,
    step: TrialStage,
    /// The reply to the guest's BLPOP, until the administrator has its replies, too.
    blpop_reply: Option<Reply>,
    /// Number of sessions so far. Each has a channel of its own, because old messages may arrive late.
    sessions: u32,
    until: Micros,
    /// When to call [`AclClient::tick`] next.
    pub wake_at: Option<Micros>,
}

/// Timeout for replies: after that the node counts as down or paused.
const REPLY_TIMEOUT: Micros = 3 * SEC;

/// The parts of the world that this client uses.
pub(crate) struct Context<'a> {
    /// World time.
    pub now: Micros,
    /// The network.
    pub net: &'a mut Network,
    /// Coverage marks.
    pub marks: &'a mut Marks,
    /// Violations seen.
    pub violations: &'a mut Vec<Violation>,
}

impl AclClient {
    /// A client on this host that stops at the time `until`.
    pub(crate) fn new(host: Host, nodes: u16, rng: Rng, until: Micros) -> AclClient {
        AclClient {
            host,
            nodes,
            rng,
            node: 0,
            admin: None,
            guest: None,
            rules: Rules {
                writes: false,
                keys: 'a',
                hears: false,
            },
            step: TrialStage::Away,
            blpop_reply: None,
            sessions: 0,
            until,
            wake_at: Some(SEC / 2),
        }
    }

    /// Starts a session, or ends one that got no reply in time.
    pub(crate) fn tick(&mut self, env: &mut Context<'_>) {
        if self.step != TrialStage::Away || env.now >= self.until {
            if self.step == TrialStage::Expelled && env.now < self.until && self.was_not_expelled()
            {
                return self.confirm_violation(env, Doubt::Stayed);
            }
            return self.end_session(env);
        }
        self.sessions += 1;
        self.node = self.rng.below(u64::from(self.nodes)) as u16;
        for conn in [&mut self.admin, &mut self.guest] {
            *conn = Some(Conn {
                end: env.net.connect(env.now, self.host, self.node, CLIENT_PORT),
                connected: false,
                read: Vec::new(),
                wanted: 0,
                got: Vec::new(),
            });
        }
        self.draw_rules();
        self.grant(env, Trial::Enter);
    }

    /// Handles an event of a connection.
    pub(crate) fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let is = |conn: &Option<Conn>| conn.as_ref().is_some_and(|conn| conn.end == end);
        let who = match (is(&self.admin), is(&self.guest)) {
            (true, _) => Who::Admin,
            (_, true) => Who::Guest,
            _ => {
                if matches!(notice, Notice::Closed { .. }) {
                    env.net.close(env.now, end);
                }
                return;
            }
        };
        match notice {
            Notice::Connected => {
                let Some(conn) = self.conn(who) else { return };
                conn.connected = true;
                let unsent = std::mem::take(&mut conn.read);
                env.net.send(env.now, end, &unsent, 0);
            }
            Notice::Readable => self.read(env, who),
            Notice::Closed { .. } => {
                self.read(env, who);
                if self.step == TrialStage::Expelled && who == Who::Guest {
                    env.marks.hit("acl.expelled");
                }
                self.end_session(env);
            }
            Notice::Accepted { .. } | Notice::Writable => {}
        }
    }

    fn conn(&mut self, who: Who) -> Option<&mut Conn> {
        match who {
            Who::Admin => self.admin.as_mut(),
            Who::Guest => self.guest.as_mut(),
        }
    }

    /// Ends the session; the next one starts after a pause.
    fn end_session(&mut self, env: &mut Context<'_>) {
        for conn in [self.admin.take(), self.guest.take()].into_iter().flatten() {
            env.net.close(env.now, conn.end);
        }
        self.step = TrialStage::Away;
        let pause = self.rng.range(20 * MS, 400 * MS);
        self.wake_at = (env.now < self.until).then_some(env.now + pause);
    }

    fn draw_rules(&mut self) {
        self.rules = Rules {
            writes: self.rng.chance(700),
            keys: *self.rng.pick(&['a', 'b']),
            hears: self.rng.chance(500),
        };
    }

    fn grant(&mut self, env: &mut Context<'_>, next: Trial) {
        self.step = TrialStage::Granting(next);
        self.send_rules(env, &[]);
    }

    /// Sets the rules, and sends the command `then` after that unless it is empty.
    fn send_rules(&mut self, env: &mut Context<'_>, then: &[&str]) {
        let Rules {
            writes,
            keys,
            hears,
        } = self.rules;
        let guest = self.guest_name();
        let mut words = vec!["ACL", "SETUSER", &guest, "reset", "on", "nopass", "+@all"];
        let (pattern, channel) = (format!("~{keys}:*"), format!("&{}", self.channel()));
        words.push(&pattern);
        if !writes {
            words.push("-set");
        }
        if hears {
            words.push(&channel);
        }
        let requests = [&words, then];
        let count = 1 + usize::from(!then.is_empty());
        self.send(env, Who::Admin, &requests[..count]);
    }

    /// Each session has a guest of its own: after a pause, a node may execute requests of an earlier administrator
    /// after those of the current one.
    fn guest_name(&self) -> String {
        format!("guest{}", self.sessions)
    }

    fn channel(&self) -> String {
        format!("news:{}", self.sessions)
    }

    /// Sends requests, and expects one reply for each.
    fn send(&mut self, env: &mut Context<'_>, who: Who, requests: &[&[&str]]) {
        self.wake_at = Some(env.now + REPLY_TIMEOUT);
        let mut bytes = Vec::new();
        for words in requests {
            resp::encode_request(&mut bytes, words);
        }
        let Some(conn) = self.conn(who) else { return };
        conn.wanted = requests.len();
        conn.got.clear();
        if conn.connected {
            let end = conn.end;
            env.net.send(env.now, end, &bytes, 0);
        } else {
            // Until the connection is open there is nothing to read: the buffer holds the output.
            conn.read = bytes;
        }
    }

    fn read(&mut self, env: &mut Context<'_>, who: Who) {
        let Some(conn) = self.conn(who) else { return };
        if !conn.connected {
            return;
        }
        let end = conn.end;
        let bytes = env.net.readable(end).to_vec();
        env.net.consume(end, bytes.len());
        let Some(conn) = self.conn(who) else { return };
        conn.read.extend_from_slice(&bytes);
        let mut unread = std::mem::take(&mut conn.read);
        let mut at = 0;
        loop {
            match resp::parse(&unread[at..]) {
                Ok(None) => break,
                Ok(Some((reply, len))) => {
                    at += len;
                    self.on_reply(env, who, reply);
                }
                Err(resp::Malformed) => {
                    return self.report_violation(
                        env,
                        Invariant::Protocol,
                        "what came is no reply".into(),
                    );
                }
            }
        }
        unread.drain(..at);
        // (The session may have ended.)
        if let Some(conn) = self.conn(who).filter(|conn| conn.end == end) {
            conn.read = unread;
        }
    }

    fn on_reply(&mut self, env: &mut Context<'_>, who: Who, reply: Reply) {
        if let Reply::Array(parts) | Reply::Push(parts) = &reply
            && let [Reply::Bulk(kind), Reply::Bulk(channel), Reply::Bulk(text)] = &parts[..]
            && kind == b"message"
        {
            let (channel, text) = (channel.clone(), text.clone());
            return self.on_message(env, &channel, &text);
        }
        let Some(conn) = self.conn(who) else { return };
        conn.got.push(reply);
        if conn.got.len() < conn.wanted {
            return;
        }
        if conn.got.len() > conn.wanted {
            let text = format!("{who:?} got one answer too many: {:?}", conn.got);
            return self.report_violation(env, Invariant::Protocol, text);
        }
        conn.wanted = 0;
        let got = std::mem::take(&mut conn.got);
        if let TrialStage::Waiting { key } = self.step {
            return self.blpop_reply(env, key, who, got);
        }
        self.on_replies(env, got);
    }

    /// Handles a reply while the guest is blocked in BLPOP. Once both sides have their replies, checks the guest's.
    fn blpop_reply(&mut self, env: &mut Context<'_>, key: char, who: Who, got: Vec<Reply>) {
        let failed = |reply: &Reply| reply.error_code().is_some_and(|code| code != b"NOPERM");
        if got.iter().any(failed) {
            return self.end_session(env);
        }
        if who == Who::Guest {
            self.blpop_reply = got.into_iter().next();
        }
        let answered = self.admin.as_ref().is_some_and(|conn| conn.wanted == 0);
        let Some(reply) = self.blpop_reply.take_if(|_| answered) else {
            return;
        };
        let refused = reply.error_code().is_some();
        if refused == (self.rules.keys == key) {
            let text = format!(
                "under {:?} a BLPOP of a key with '{key}' that had waited was answered {reply:?}",
                self.rules
            );
            return self.report_violation(env, Invariant::Permissions, text);
        }
        if refused {
            env.marks.hit("acl.refused-after-waiting");
        }
        self.change_rules(env, Trial::Ask);
    }

    /// All expected replies have arrived: checks them and starts the next test.
    fn on_replies(&mut self, env: &mut Context<'_>, got: Vec<Reply>) {
        let last = got.last().cloned().unwrap_or(Reply::Nil);
        match self.step {
            TrialStage::Away | TrialStage::Expelled | TrialStage::Waiting { .. } => {}
            TrialStage::Granting(next) if last == Reply::ok() => match next {
                Trial::Enter => {
                    self.step = TrialStage::Entering;
                    let guest = self.guest_name();
                    self.send(env, Who::Guest, &[&["AUTH", &guest, "any"]]);
                }
                Trial::Ask => self.start_test(env),
                Trial::Execute { key } => {
                    self.step = TrialStage::Executing { key };
                    self.send(env, Who::Guest, &[&["EXEC"]]);
                }
                Trial::Expel => {
                    // This message must not arrive.
                    self.step = TrialStage::Expelled;
                    let channel = self.channel();
                    self.send(env, Who::Admin, &[&["PUBLISH", &channel, "secret"]]);
                }
            },
            // (The server may be loading.)
            TrialStage::Granting(_) => self.end_session(env),
            TrialStage::Entering if last == Reply::ok() => self.start_test(env),
            TrialStage::Entering => self.end_session(env),
            TrialStage::Asking { key, script } => {
                // (An error may come from EVAL itself, before the script runs.)
                if !script {
                    self.check_set_reply(env, key, &last, "alone");
                } else if self.is_allowed(key) || last.error_code().is_none() {
                    self.check_set_reply(env, key, &last, "in a script");
                }
                self.change_rules(env, Trial::Ask);
            }
            TrialStage::Queueing { key } => {
                self.check_set_reply(env, key, &last, "queued");
                if last == Reply::Simple(b"QUEUED".to_vec()) {
                    return self.change_rules(env, Trial::Execute { key });
                }
                self.end_session(env);
            }
            TrialStage::Executing { key } => {
                // (An error for the whole transaction has other reasons.)
                if let Reply::Array(replies) = &last
                    && let [reply] = &replies[..]
                {
                    self.check_set_reply(env, key, &reply.clone(), "in a transaction");
                    if !self.is_allowed(key) {
                        env.marks.hit("acl.refused-in-exec");
                    }
                }
                self.change_rules(env, Trial::Ask);
            }
            TrialStage::Subscribing => {
                let refused = last.error_code() == Some(b"NOPERM");
                if refused == self.rules.hears {
                    let text = format!("under {:?} SUBSCRIBE was answered {last:?}", self.rules);
                    return self.report_violation(env, Invariant::Permissions, text);
                }
                if refused {
                    return self.change_rules(env, Trial::Ask);
                }
                let to_come = self.rng.range(1, 5) as u32;
                self.step = TrialStage::Publishing { to_come, heard: 0 };
                self.publish(env, to_come);
            }
            TrialStage::Doubting(Doubt::Missed) => {
                let text = "PUBLISH did not reach its one subscriber";
                self.report_violation(env, Invariant::Protocol, text.into());
            }
            TrialStage::Doubting(Doubt::Stayed) => {
                let text = "a subscriber stayed whose right to the channel was gone";
                self.report_violation(env, Invariant::Permissions, text.into());
            }
            TrialStage::Publishing { .. } => {
                let missed = |reply: &&Reply| matches!(reply, Reply::Int(n) if *n != 1);
                if got.iter().any(|reply| missed(&reply)) {
                    return self.confirm_violation(env, Doubt::Missed);
                }
                if got.iter().any(|reply| reply.error_code().is_some()) {
                    return self.end_session(env);
                }
                self.check_all_received(env);
            }
        }
    }

    fn publish(&mut self, env: &mut Context<'_>, count: u32) {
        let channel = self.channel();
        let numbers: Vec<String> = (1..=count).map(|n| n.to_string()).collect();
        let requests: Vec<[&str; 3]> = numbers
            .iter()
            .map(|n| ["PUBLISH", &*channel, &**n])
            .collect();
        let requests: Vec<&[&str]> = requests.iter().map(|words| &words[..]).collect();
        self.send(env, Who::Admin, &requests);
    }

    fn on_message(&mut self, env: &mut Context<'_>, channel: &[u8], text: &[u8]) {
        if let TrialStage::Publishing { to_come, heard } = self.step
            && channel == self.channel().as_bytes()
            && text == (heard + 1).to_string().as_bytes()
        {
            self.step = TrialStage::Publishing {
                to_come,
                heard: heard + 1,
            };
            return self.check_all_received(env);
        }
        if self.step == TrialStage::Doubting(Doubt::Missed) {
            // The message was sent before the connection ended.
            return;
        }
        let text = format!(
            "at {:?} it heard {:?} in {:?}",
            self.step,
            String::from_utf8_lossy(text),
            String::from_utf8_lossy(channel)
        );
        self.report_violation(env, Invariant::Permissions, text);
    }

    /// Takes the right to the channel away once all messages and replies have arrived.
    fn check_all_received(&mut self, env: &mut Context<'_>) {
        let answered = self.admin.as_ref().is_some_and(|conn| conn.wanted == 0);
        if let TrialStage::Publishing { to_come, heard } = self.step
            && heard == to_come
            && answered
        {
            env.marks.hit("pubsub.heard");
            self.rules.hears = false;
            self.grant(env, Trial::Expel);
        }
    }

    /// Whether the guest still has its connection, although the node has replied to PUBLISH.
    fn was_not_expelled(&self) -> bool {
        let answered = self.admin.as_ref().is_some_and(|conn| conn.wanted == 0);
        answered && self.guest.is_some()
    }

    /// Sends PING to the guest's connection: a violation is reported only if it is answered.
    fn confirm_violation(&mut self, env: &mut Context<'_>, confirm_violation: Doubt) {
        self.step = TrialStage::Doubting(confirm_violation);
        self.send(env, Who::Guest, &[&["PING"]]);
    }

    /// Changes the rules.
    fn change_rules(&mut self, env: &mut Context<'_>, next: Trial) {
        self.draw_rules();
        self.grant(env, next);
    }

    /// Starts a random test.
    fn start_test(&mut self, env: &mut Context<'_>) {
        let key = *self.rng.pick(&['a', 'b']);
        let name = format!("{key}:{}", self.rng.below(3));
        match self.rng.below(6) {
            0 => {
                self.step = TrialStage::Subscribing;
                let channel = self.channel();
                self.send(env, Who::Guest, &[&["SUBSCRIBE", &channel]]);
            }
            1 => {
                self.step = TrialStage::Asking { key, script: true };
                let script = "return redis.call('SET', ARGV[1], 'v')";
                self.send(env, Who::Guest, &[&["EVAL", script, "0", &name]]);
            }
            2 => {
                let key = self.rules.keys;
                self.step = TrialStage::Waiting { key };
                self.blpop_reply = None;
                // (Each has a list of its own, because elements that nobody popped remain.)
                let list = format!("{key}:{}", env.now);
                self.send(env, Who::Guest, &[&["BLPOP", &list, "0"]]);
                self.draw_rules();
                self.send_rules(env, &["RPUSH", &list, "v"]);
            }
            3 | 4 => {
                self.step = TrialStage::Queueing { key };
                self.send(env, Who::Guest, &[&["MULTI"], &["SET", &name, "v"]]);
            }
            _ => {
                self.step = TrialStage::Asking { key, script: false };
                self.send(env, Who::Guest, &[&["SET", &name, "v"]]);
            }
        }
    }

    fn is_allowed(&self, key: char) -> bool {
        self.rules.writes && self.rules.keys == key
    }

    /// Checks the reply to a SET. (A command that is allowed may fail for other reasons.)
    fn check_set_reply(&mut self, env: &mut Context<'_>, key: char, reply: &Reply, way: &str) {
        let refused = match reply {
            Reply::Error(text) => {
                let text = String::from_utf8_lossy(text);
                text.starts_with("NOPERM")
                    || text.contains("The user executing the script can't")
                    || text.contains("No permissions to access")
            }
            _ => false,
        };
        if refused {
            env.marks.hit("acl.refused");
        }
        if refused == self.is_allowed(key) {
            let text = format!(
                "under {:?} a SET of a key with '{key}' {way} was answered {reply:?}",
                self.rules
            );
            self.report_violation(env, Invariant::Permissions, text);
        }
    }

    fn report_violation(&mut self, env: &mut Context<'_>, invariant: Invariant, text: String) {
        let text = format!("the visitor of node {}: {text}", self.node);
        env.violations
            .push(Violation::new(invariant, env.now, text));
    }
}
