//! Clusters that are created with redis-cli, and a client that follows redirections.

use crate::conn::Conn;
use crate::resp::Value;
use crate::server::{Launch, Server};
use crate::wait::{SOON, pass, until};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

/// A cluster of servers.
pub struct Cluster {
    /// All nodes, including those that do not run.
    pub nodes: Vec<Server>,
}

impl Cluster {
    /// Starts the nodes and creates a cluster with redis-cli, with `replicas` replicas for each primary.
    #[track_caller]
    pub fn create(nodes: Vec<Launch>, replicas: usize) -> Cluster {
        let nodes: Vec<Server> = nodes
            .into_iter()
            .map(|node| {
                node.set("cluster-enabled", "yes")
                    .set("cluster-node-timeout", "2000")
                    .start()
            })
            .collect();
        let cluster = Cluster { nodes };
        let addresses: Vec<String> = cluster
            .nodes
            .iter()
            .map(|node| format!("127.0.0.1:{}", node.port()))
            .collect();
        let mut args = vec!["--cluster".to_owned(), "create".to_owned()];
        args.extend(addresses);
        args.extend([
            "--cluster-replicas".to_owned(),
            replicas.to_string(),
            "--cluster-yes".to_owned(),
        ]);
        let report = redis_cli(&args);
        assert!(report.contains("[OK] All 16384 slots covered"), "{report}");
        cluster.settle(cluster.nodes.len());
        cluster
    }

    /// Waits until all running nodes report that the cluster works and has `known` nodes.
    #[track_caller]
    pub fn settle(&self, known: usize) {
        until(SOON * 2, "the cluster settles", || {
            self.running().all(|node| {
                let info = node.run("CLUSTER INFO").text();
                info.contains("cluster_state:ok")
                    && info.contains(&format!("cluster_known_nodes:{known}\r"))
            })
        });
        let replica = |node: &&Server| node.conn().info("replication", "role") == "slave";
        until(
            SOON * 2,
            "all replicas are linked, and all know them",
            || {
                let replicas: Vec<&Server> = self.running().filter(replica).collect();
                let known =
                    |node: &Server| node.run("CLUSTER NODES").text().matches("slave ").count();
                replicas
                    .iter()
                    .all(|node| node.conn().info("replication", "master_link_status") == "up")
                    && self.running().all(|node| known(node) == replicas.len())
            },
        );
    }

    /// The running nodes.
    pub fn running(&self) -> impl Iterator<Item = &Server> {
        self.nodes.iter().filter(|node| node.pid().is_some())
    }

    /// A client for the whole cluster.
    pub fn client(&self) -> Client {
        let first = self
            .running()
            .next()
            .map(Server::port)
            .expect("a node that runs");
        Client {
            conns: BTreeMap::new(),
            current: first,
        }
    }

    /// Runs `redis-cli --cluster` with the first running node's address in place of `HERE`.
    #[track_caller]
    pub fn cli(&self, line: &str) -> String {
        let here = format!(
            "127.0.0.1:{}",
            self.running().next().expect("a node that runs").port()
        );
        let args: Vec<String> = line
            .split(' ')
            .map(|word| word.replace("HERE", &here))
            .collect();
        redis_cli(&[vec!["--cluster".to_owned()], args].concat())
    }
}

fn redis_cli(args: &[String]) -> String {
    let output = Command::new("redis-cli")
        .args(args)
        .output()
        .expect("redis-cli");
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// A client that follows MOVED and ASK.
pub struct Client {
    conns: BTreeMap<u16, Conn>,
    current: u16,
}

impl Client {
    /// Sends a command to the right node; [`Value::Closed`] if a node on the way has ended.
    #[track_caller]
    pub fn cmd(&mut self, args: &[&str]) -> Value {
        let mut asking = false;
        for hop in 0..16 {
            if hop > 4 {
                // While a slot changes hands, two nodes may name each other for a moment: clients wait a little.
                pass(Duration::from_millis(10));
            }
            let reply = match self.conn() {
                Some(conn) => {
                    if asking {
                        conn.cmd(&["ASKING"]);
                    }
                    conn.cmd(args)
                }
                None => Value::Closed,
            };
            let text = reply.text();
            let words: Vec<&str> = text.split(' ').collect();
            match words.as_slice() {
                ["MOVED" | "ASK", _, address] if reply.is_error() => {
                    let port = address
                        .rsplit(':')
                        .next()
                        .and_then(|port| port.parse().ok());
                    self.current = port.unwrap_or_else(|| panic!("no address in {text}"));
                    asking = words[0] == "ASK";
                }
                _ => {
                    if reply == Value::Closed {
                        self.conns.remove(&self.current);
                    }
                    return reply;
                }
            }
        }
        panic!("{args:?} is sent in circles")
    }

    /// Starts again with a node that is known to run.
    pub fn begin_at(&mut self, node: &Server) {
        self.current = node.port();
    }

    fn conn(&mut self) -> Option<&mut Conn> {
        if !self.conns.contains_key(&self.current) {
            self.conns
                .insert(self.current, Conn::open(self.current).ok()?);
        }
        self.conns.get_mut(&self.current)
    }
}
