//! `reprise move`, between real servers of each kind.

mod load;
mod refusals;
mod troubles;
mod whole;

use crate::group::{self, address};
use reprise_tests::cluster::{Client, Cluster};
use reprise_tests::content::{Content, content, content_of_node};
use reprise_tests::server::{Launch, subject_is_oracle, subject_path};
use reprise_tests::{Server, subject};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdout, Command, Stdio};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Server,
    Group,
    Cluster,
}

/// A source or a target.
struct Site {
    form: Form,
    servers: Cluster,
}

impl Site {
    /// `None` if the server under test is a Redis.
    fn start(form: Form, launch: impl Fn() -> Option<Launch>) -> Option<Site> {
        launch().filter(|_| !subject_is_oracle())?;
        let launch = || launch().expect("it was there");
        let nodes = match form {
            Form::Server => vec![launch().start()],
            Form::Group => {
                let members = group::group_of(launch)?;
                members[0].ok("DEL probe");
                members.into()
            }
            Form::Cluster => Cluster::create(vec![launch(), launch(), launch()], 0).nodes,
        };
        let servers = Cluster { nodes };
        Some(Site { form, servers })
    }

    fn of_reprise(form: Form) -> Option<Site> {
        Site::start(form, || Some(subject()))
    }

    /// The server that the tool is given: of a group, a follower.
    fn entry(&self) -> &Server {
        let follows = |server: &&Server| group::info(server, "role") == "slave";
        let mut running = self.servers.running();
        (running.find(follows)).unwrap_or(&self.servers.nodes[0])
    }

    fn url(&self) -> String {
        url(self.entry())
    }

    fn client(&self) -> Client {
        self.servers.client()
    }

    fn content(&self) -> Content {
        let of_node = |node: &Server| content_of_node(&mut node.conn());
        match self.form {
            Form::Cluster => self.servers.running().flat_map(of_node).collect(),
            _ => content(&mut self.entry().conn()),
        }
    }
}

fn url(server: &Server) -> String {
    format!("redis://{}", address(server))
}

/// The tool, while it runs.
struct Move {
    child: Child,
    output: BufReader<ChildStdout>,
    said: String,
}

impl Move {
    fn start(from: &str, to: &str, options: &[&str]) -> Move {
        let mut child = Command::new(subject_path())
            .arg0("reprise")
            .args(["move", "--from", from, "--to", to])
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let said = String::new();
        Move {
            child,
            output,
            said,
        }
    }

    /// With `--wait`; returns when it has copied and compared.
    #[track_caller]
    fn following(from: &str, to: &str) -> Move {
        let mut tool = Move::start(from, to, &["--wait"]);
        tool.read_until("Press Enter");
        tool
    }

    #[track_caller]
    fn read_until(&mut self, text: &str) {
        let from = self.said.len();
        while !self.said[from..].contains(text) {
            if self.output.read_line(&mut self.said).unwrap() == 0 {
                panic!("no {text:?} in {:?}", self.end());
            }
        }
    }

    /// Its exit code, and all that it has said.
    fn end(&mut self) -> (Option<i32>, String) {
        self.output.read_to_string(&mut self.said).unwrap();
        let mut errors = self.child.stderr.take().unwrap();
        errors.read_to_string(&mut self.said).unwrap();
        (self.child.wait().unwrap().code(), self.said.clone())
    }

    fn press_enter(&mut self) {
        // (It may have ended.)
        let _ = self.child.stdin.as_mut().unwrap().write_all(b"\n");
    }

    #[track_caller]
    fn succeeds(&mut self) -> String {
        self.press_enter();
        let (code, said) = self.end();
        assert_eq!(code, Some(0), "{said}");
        said
    }

    #[track_caller]
    fn fails_with(&mut self, text: &str) -> String {
        let (code, said) = self.end();
        assert!(code == Some(1) && said.contains(text), "{code:?} {said}");
        said
    }
}

impl Drop for Move {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Names the keys that differ, instead of printing all.
#[track_caller]
fn assert_same(source: &Content, target: &Content) {
    let keys = source.keys().chain(target.keys());
    let different = keys.filter(|key| source.get(key) != target.get(key));
    let names = different.map(|(db, key)| format!("{db}:{}", key.escape_ascii()));
    assert_eq!(Vec::from_iter(names.take(10)), [""; 0]);
}
