//! `reprise demo`, as its own text tells a user to try it.

use reprise_tests::server::link;
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Conn, Value};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout, Command, Stdio};
use tempfile::TempDir;

struct Demo {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The demo's `TMPDIR`.
    scratch: TempDir,
}

impl Demo {
    /// The ports are below those of other tests, which would race for the two after each.
    fn start(port: u16) -> Demo {
        let scratch = tempfile::tempdir().unwrap();
        let mut process = Command::new(link("reprise"))
            .args(["demo", "--port", &port.to_string()])
            .args(["--http-port", &(port + 1000).to_string()])
            .env("TMPDIR", scratch.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        Demo {
            process,
            lines,
            scratch,
        }
    }

    /// The next line that contains this.
    fn line(&mut self, part: &str) -> String {
        let mut lines = self.lines.by_ref().map(Result::unwrap);
        lines.find(|line| line.contains(part)).expect(part)
    }

    fn number_after(&mut self, part: &str) -> u32 {
        let line = self.line(part);
        let rest = line.split_once(part).unwrap().1;
        rest.split(' ').next().unwrap().parse().unwrap()
    }

    fn has_files(&self) -> bool {
        self.scratch.path().read_dir().unwrap().next().is_some()
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn signal(pid: u32, signal: &str) {
    let status = Command::new("kill")
        .args([signal, &pid.to_string()])
        .status();
    assert!(status.unwrap().success());
}

#[test]
fn the_demo_has_every_type_survives_its_leader_and_a_flush_and_cleans_up() {
    let mut demo = Demo::start(17379);
    let port = demo.number_after("reprise cli -p ") as u16;
    let leader = demo.number_after("kill -9 ");
    let mut conn = Conn::open(port).unwrap();
    let types = "local types = {} \
                 for _, key in ipairs(redis.call('keys', '*')) do types[#types + 1] = redis.call('type', key).ok end \
                 return table.concat(types, ' ')";
    let types = eventually(SOON, "the group answers", || {
        Some(conn.cmd(&["EVAL_RO", types, "0"])).filter(|reply| !reply.is_error())
    })
    .text();
    let types = BTreeSet::from_iter(types.split(' '));
    assert_eq!(types.len(), 15, "{types:?}");

    signal(leader, "-KILL");
    demo.line("The leader is now");
    until(SOON, "the data is there", || {
        conn.run("ZCARD loyalty") == Value::Int(200)
    });

    until(SOON, "all is deleted", || !conn.run("FLUSHALL").is_error());
    // As a user would, if an election comes in between.
    until(SOON, "the flush is undone", || {
        let mut undo = Command::new(link("reprise"));
        undo.args(["undo", "-p", &port.to_string(), "--yes"]);
        undo.args(["--command", "flushall", "--since", "10m"]);
        undo.output().unwrap().status.success()
    });
    until(SOON, "the data is back", || {
        conn.run("SCARD material:oak") == Value::Int(30)
    });

    signal(demo.process.id(), "-TERM");
    assert!(demo.process.wait().unwrap().success());
    assert!(!demo.has_files());
    assert!(Conn::open(port).is_err());
}

#[test]
fn a_demo_that_is_killed_leaves_nothing_behind() {
    let mut demo = Demo::start(17679);
    let port = demo.number_after("reprise cli -p ") as u16;
    assert!(demo.has_files());
    demo.process.kill().unwrap();
    until(SOON, "all is gone", || {
        Conn::open(port).is_err() && !demo.has_files()
    });
}
