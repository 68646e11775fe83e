//! Groups of Sentinels with the servers that they watch, and a client that follows their primary.
//!
//! Every process can be another program. `REPRISE_SENTINELS` and `REPRISE_SENTINEL_SERVERS` are lists of programs,
//! separated by colons, which are used in turn; an empty entry is the server under test. So
//! `REPRISE_SENTINELS=:redis-server REPRISE_SENTINEL_SERVERS=valkey-server` has the tests run with Sentinels of both
//! kinds that watch Valkeys.

use crate::conn::Conn;
use crate::resp::Value;
use crate::server::{Launch, Server, subject_path};
use crate::wait::{SOON, eventually, pass, until};
use std::collections::BTreeMap;
use std::env;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The name under which the Sentinels know the primary.
pub const NAME: &str = "mymaster";

/// Periods in milliseconds, much shorter than usual, so that a failover takes no longer than a test may wait.
///
/// Redis's Sentinels need a `PING-PERIOD` well below `down-after-milliseconds`: after a failover they connect to the new
/// primary up to one such period later, would take it for dead until then, and replace it, too. But what they know of a
/// replica, which they ask once a second, counts only for five such periods.
pub const PERIODS: &str = "SENTINEL DEBUG PING-PERIOD 400 INFO-PERIOD 1000 PUBLISH-PERIOD 300 ASK-PERIOD 200 \
                       ELECTION-TIMEOUT 2000 TILT-TRIGGER 10000";

/// Settings for a group.
pub struct Setup {
    sentinels: Vec<Launch>,
    servers: Vec<Launch>,
    /// Directives about the primary, without its name.
    options: Vec<(String, String)>,
    quorum: usize,
}

/// A primary with its replicas, and the Sentinels that watch them.
pub struct Group {
    /// All Sentinels, including those that do not run.
    pub sentinels: Vec<Server>,
    /// All data servers, including those that do not run. The first one begins as the primary.
    pub servers: Vec<Server>,
}

/// A group with these numbers of Sentinels and data servers, of the programs in the environment variables.
pub fn group(sentinels: usize, servers: usize) -> Setup {
    Setup::of(
        launches("REPRISE_SENTINELS", sentinels),
        data_servers(servers),
    )
}

/// Launches for `count` data servers, of the programs in the environment variable.
pub fn data_servers(count: usize) -> Vec<Launch> {
    launches("REPRISE_SENTINEL_SERVERS", count)
}

fn launches(variable: &str, count: usize) -> Vec<Launch> {
    let listed = env::var(variable).unwrap_or_default();
    let programs: Vec<PathBuf> = listed
        .split(':')
        .map(|program| match program {
            "" => subject_path().to_owned(),
            named => PathBuf::from(named),
        })
        .collect();
    let in_turn = programs.iter().cycle().take(count);
    in_turn
        .map(|program| Launch::of(program).set("loglevel", "notice"))
        .collect()
}

impl Setup {
    /// A group of these programs.
    pub fn of(sentinels: Vec<Launch>, servers: Vec<Launch>) -> Setup {
        let options = [
            ("down-after-milliseconds", "900"),
            ("failover-timeout", "5000"),
        ];
        let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
        Setup {
            quorum: sentinels.len() / 2 + 1,
            sentinels,
            servers,
            options: options.to_vec(),
        }
    }

    /// Changes the settings of all data servers.
    #[must_use]
    pub fn servers(mut self, change: impl Fn(usize, Launch) -> Launch) -> Setup {
        let servers = self.servers.into_iter().enumerate();
        self.servers = servers.map(|(n, launch)| change(n, launch)).collect();
        self
    }

    /// Changes the settings of all Sentinels.
    #[must_use]
    pub fn sentinels(mut self, change: impl Fn(usize, Launch) -> Launch) -> Setup {
        let sentinels = self.sentinels.into_iter().enumerate();
        self.sentinels = sentinels.map(|(n, launch)| change(n, launch)).collect();
        self
    }

    /// Adds `sentinel NAME mymaster VALUE` to the Sentinels' files. The last one with a name counts.
    #[must_use]
    pub fn option(mut self, name: &str, value: &str) -> Setup {
        self.options.retain(|(known, _)| known != name);
        self.options.push((name.to_owned(), value.to_owned()));
        self
    }

    /// How many Sentinels must agree that the primary is down; otherwise a majority.
    #[must_use]
    pub fn quorum(mut self, sentinels: usize) -> Setup {
        self.quorum = sentinels;
        self
    }

    /// Starts all processes and waits until all know each other.
    #[track_caller]
    pub fn start(self) -> Group {
        let mut servers: Vec<Server> = Vec::new();
        for launch in self.servers {
            let launch = match servers.first() {
                Some(primary) => launch.set("replicaof", &format!("127.0.0.1 {}", primary.port())),
                None => launch,
            };
            servers.push(launch.start());
        }
        let watched = format!("{NAME} 127.0.0.1 {} {}", servers[0].port(), self.quorum);
        let sentinels = self.sentinels.into_iter().map(|launch| {
            let launch = launch.arg("--sentinel").set("sentinel monitor", &watched);
            let options = self.options.iter();
            let launch = options.fold(launch, |launch, (name, value)| {
                launch.set(&format!("sentinel {name} {NAME}"), value)
            });
            let sentinel = launch.start();
            sentinel.ok(PERIODS);
            sentinel
        });
        let group = Group {
            sentinels: sentinels.collect(),
            servers,
        };
        group.settle();
        group
    }
}

impl Group {
    /// The running Sentinels.
    pub(crate) fn watching(&self) -> impl Iterator<Item = &Server> {
        running(&self.sentinels)
    }

    /// The port that this Sentinel gives as the primary's.
    #[track_caller]
    pub fn named_by(sentinel: &Server) -> Option<u16> {
        named_on(&mut sentinel.conn())
    }

    /// The index of the primary on which all running Sentinels agree, as soon as they do.
    #[track_caller]
    pub fn primary(&self) -> usize {
        eventually(SOON * 2, "all Sentinels name one primary", || self.agreed())
    }

    fn agreed(&self) -> Option<usize> {
        let mut named = self.watching().map(Group::named_by);
        let first = named.next()??;
        if !named.all(|port| port == Some(first)) {
            return None;
        }
        self.servers.iter().position(|one| one.port() == first)
    }

    /// Waits until all running Sentinels name another primary than this one, which has accepted the role. Returns its
    /// index.
    #[track_caller]
    pub fn replaced(&self, old: usize) -> usize {
        let new = eventually(SOON * 2, "all Sentinels name another primary", || {
            self.agreed().filter(|&new| new != old)
        });
        // After a handover the sentinel closes the connections of clients, also one that has just asked.
        let answer = || Some(role(&self.servers[new])).filter(|role| !role.is_empty());
        assert_eq!(
            eventually(SOON, "the new primary answers", answer),
            "master"
        );
        new
    }

    /// Waits until the running Sentinels know each other and all running servers, nothing is down, and every replica
    /// follows the primary.
    #[track_caller]
    pub fn settle(&self) {
        let primary = self.primary();
        for (n, server) in self.servers.iter().enumerate() {
            if n != primary && server.pid().is_some() {
                self.follows(n, primary);
            }
        }
        until(SOON * 2, "the Sentinels know the group", || {
            self.watching().all(|sentinel| self.is_known_to(sentinel))
        });
    }

    fn is_known_to(&self, sentinel: &Server) -> bool {
        let conn = &mut sentinel.conn();
        let primary = fields(&conn.ok(&format!("SENTINEL MASTER {NAME}")));
        let replicas = entries(&conn.ok(&format!("SENTINEL REPLICAS {NAME}")));
        let sentinels = entries(&conn.ok(&format!("SENTINEL SENTINELS {NAME}")));
        let up = replicas.iter().filter(|one| {
            one["flags"] == "slave"
                && one["master-link-status"] == "ok"
                && one["master-port"] == primary["port"]
        });
        let others = sentinels.iter().filter(|one| one["flags"] == "sentinel");
        primary["flags"] == "master"
            && up.count() == running(&self.servers).count() - 1
            && others.count() == self.watching().count() - 1
    }

    /// Waits until a server is a replica of another, with a working link.
    #[track_caller]
    pub fn follows(&self, replica: usize, primary: usize) {
        let port = self.servers[primary].port().to_string();
        until(SOON * 2, "the replica follows the primary", || {
            let conn = &mut self.servers[replica].conn();
            conn.info("replication", "master_port") == port
                && conn.info("replication", "master_link_status") == "up"
        });
    }

    /// How often each running Sentinel logged this event.
    pub fn events(&self, event: &str) -> Vec<usize> {
        let event = format!(" {event} ");
        self.watching()
            .map(|one| one.log().matches(&event).count())
            .collect()
    }

    /// The ports of all Sentinels.
    pub fn sentinel_ports(&self) -> Vec<u16> {
        self.sentinels.iter().map(Server::port).collect()
    }

    /// Has the data servers acknowledge a write only when `replicas` replicas have it. Servers without `min-replicas-to-ack`
    /// refuse that; returns how many replicas [`Writer`] must wait for instead.
    #[track_caller]
    pub fn acknowledge_with(&self, replicas: usize) -> usize {
        let knows = |server: &Server| {
            let conn = &mut server.conn();
            let set = conn.run(&format!("CONFIG SET min-replicas-to-ack {replicas}"));
            set.is_ok() && conn.ok("CONFIG REWRITE").is_ok()
        };
        // (All servers are asked, also after the first refusal.)
        let known = self.servers.iter().filter(|server| knows(server)).count();
        if known == self.servers.len() {
            0
        } else {
            replicas
        }
    }
}

fn running(servers: &[Server]) -> impl Iterator<Item = &Server> {
    servers.iter().filter(|server| server.pid().is_some())
}

/// `master` or `slave`.
#[track_caller]
pub fn role(server: &Server) -> String {
    server.conn().info("replication", "role")
}

fn named_on(conn: &mut Conn) -> Option<u16> {
    let address = conn.run(&format!("SENTINEL GET-MASTER-ADDR-BY-NAME {NAME}"));
    address.items().get(1)?.text().parse().ok()
}

/// One instance in a reply of SENTINEL, by field.
pub fn fields(reply: &Value) -> BTreeMap<String, String> {
    let items = reply.items();
    let pairs = items.as_chunks().0.iter();
    pairs
        .map(|[name, value]| (name.text(), value.text()))
        .collect()
}

/// A list of instances.
pub fn entries(reply: &Value) -> Vec<BTreeMap<String, String>> {
    reply.items().iter().map(fields).collect()
}

/// A client that appends 0, 1, 2, … to a list, always on the server that a Sentinel names.
pub struct Writer {
    key: &'static str,
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicUsize>,
    thread: JoinHandle<Vec<i64>>,
}

impl Writer {
    /// Starts to write. A number counts as acknowledged if, besides, `WAIT` says that `replicas` replicas have it.
    pub fn start(group: &Group, key: &'static str, replicas: usize) -> Writer {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let (ports, ended, count) = (group.sentinel_ports(), stop.clone(), acknowledged.clone());
        let thread = thread::spawn(move || {
            let mut written = Vec::new();
            let mut conn = None;
            for n in 0.. {
                if ended.load(Ordering::Relaxed) {
                    break;
                }
                let done = match conn.as_mut() {
                    Some(conn) => append(conn, key, n, replicas),
                    None => None,
                };
                match done {
                    Some(true) => {
                        written.push(n);
                        count.fetch_add(1, Ordering::Relaxed);
                    }
                    Some(false) => pass(Duration::from_millis(20)),
                    None => {
                        conn = connect(ports[n as usize % ports.len()]);
                        pass(Duration::from_millis(5));
                    }
                }
            }
            written
        });
        Writer {
            key,
            stop,
            acknowledged,
            thread,
        }
    }

    /// Waits until more numbers have been acknowledged from now on.
    #[track_caller]
    pub fn goes_on(&self) {
        let before = self.acknowledged.load(Ordering::Relaxed);
        until(SOON * 2, "the client can write", || {
            self.acknowledged.load(Ordering::Relaxed) > before + 10
        });
    }

    /// Ends it. Returns how many of the acknowledged numbers are missing in the list.
    #[track_caller]
    pub fn lost(self, primary: &Server) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        let written = self.thread.join().expect("the writer");
        assert!(!written.is_empty(), "nothing was written");
        let list = primary.ok(&format!("LRANGE {} 0 -1", self.key));
        let kept: Vec<i64> = list.items().iter().filter_map(Value::int).collect();
        assert!(kept.is_sorted(), "the order of the list has changed");
        let missing = |n: &&i64| kept.binary_search(n).is_err();
        written.iter().filter(missing).count()
    }
}

/// Whether the number was appended and acknowledged; `None` if the connection is of no use any more.
fn append(conn: &mut Conn, key: &str, n: i64, replicas: usize) -> Option<bool> {
    const PATIENCE: Duration = Duration::from_millis(700);
    conn.send(&["RPUSH", key, &n.to_string()]);
    if replicas > 0 {
        conn.send(&["WAIT", &replicas.to_string(), "500"]);
    }
    let pushed = conn.try_reply(PATIENCE).ok()??;
    let reached = match replicas {
        0 => 0,
        _ => conn.try_reply(PATIENCE).ok()??.int()?,
    };
    match pushed {
        Value::Int(_) => Some(reached >= replicas as i64),
        Value::Error(text) if text.starts_with(b"NOREPLICAS") => Some(false),
        // The server was demoted, it is loading, or it has closed the connection.
        _ => None,
    }
}

fn connect(sentinel: u16) -> Option<Conn> {
    let mut conn = Conn::open(sentinel).ok()?;
    conn.send(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME]);
    let address = conn.try_reply(Duration::from_secs(1)).ok()??;
    Conn::open(address.items().get(1)?.text().parse().ok()?).ok()
}
