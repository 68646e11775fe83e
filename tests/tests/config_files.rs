//! Files of configuration as people have them: with comments, in several parts, mounted alone, or read-only.

mod passwords;
mod reload;

use reprise_tests::sentinel::{Group, NAME, Setup, data_servers, fields};
use reprise_tests::server::{Launch, subject_is_oracle, subject_path};
use reprise_tests::skip::have;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("a file");
}

fn read(server: &Server, name: &str) -> String {
    fs::read_to_string(server.path(name)).expect("a file")
}

/// A program that starts the server in its directory, under circumstances in which files cannot be replaced.
struct Confined(TempDir);

impl Confined {
    /// The ways to keep these files from being replaced, which are created if they are missing. Only root can mount.
    fn all(files: &str) -> Vec<Confined> {
        let mut all = vec![Confined::by_permissions(&format!(
            "touch {files} server.log; chmod a-w ."
        ))];
        if have("root, to mount files", is_root()) {
            all.push(Confined::by_mounts(files));
        }
        all
    }

    /// Runs the server after `prepare`. Permissions bind it, even if it is root's.
    fn by_permissions(prepare: &str) -> Confined {
        let limit = match is_root() {
            true => "setpriv --bounding-set=-dac_override --inh-caps=-dac_override",
            false => "",
        };
        Confined::script(&format!("{prepare}\nexec {limit} \"$server\" \"$@\""))
    }

    fn by_mounts(files: &str) -> Confined {
        let mount = format!("for file in {files}; do mount --bind $file $file; done");
        Confined::script(&format!(
            "touch {files}\nexec unshare -m sh -ec '{mount}; exec \"$0\" \"$@\"' \"$server\" \"$@\""
        ))
    }

    fn script(lines: &str) -> Confined {
        let confined = Confined(tempfile::tempdir().expect("a directory"));
        let text = format!(
            "#!/bin/sh -e\nserver='{}'\n{lines}\n",
            subject_path().display()
        );
        // (Another thread's child process may inherit a descriptor of a file that we write, which cannot be run then.)
        let written = std::process::Command::new("sh")
            .args(["-c", "printf %s \"$0\" > \"$1\" && chmod +x \"$1\"", &text])
            .arg(confined.path())
            .status();
        assert!(written.expect("a shell").success());
        confined
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("server")
    }

    fn launch(&self) -> Launch {
        Launch::of(self.path()).set("loglevel", "notice")
    }

    /// Three such Sentinels that watch a primary and its replica.
    fn group(&self) -> Group {
        Setup::of((0..3).map(|_| self.launch()).collect(), data_servers(2)).start()
    }
}

fn is_root() -> bool {
    let file = tempfile::tempfile().expect("a file");
    file.metadata().expect("its owner").uid() == 0
}

/// Lets the directories of these servers be removed.
fn release<'a>(servers: impl IntoIterator<Item = &'a Server>) {
    (servers.into_iter()).for_each(|server| set_mode(server.dir(), 0o700));
}

fn primary_of(sentinel: &Server) -> std::collections::BTreeMap<String, String> {
    fields(&sentinel.ok(&format!("SENTINEL MASTER {NAME}")))
}

#[test]
fn sentinels_whose_files_cannot_be_replaced_fail_over_and_remember() {
    for confined in Confined::all("server.conf") {
        let mut group = confined.group();
        group.servers[0].kill();
        let new = group.replaced(0);
        let port = group.servers[new].port();
        let sentinel = &mut group.sentinels[0];
        sentinel.ok("SENTINEL FLUSHCONFIG");
        sentinel.kill();
        let line = format!("sentinel monitor {NAME} 127.0.0.1 {port} 2\n");
        assert!(read(sentinel, "server.conf").contains(&line));
        sentinel.restart();
        assert_eq!(Group::named_by(sentinel), Some(port));
        release(&group.sentinels);
    }
}

#[test]
fn sentinels_that_cannot_save_say_so_and_fail_over() {
    if subject_is_oracle() {
        return;
    }
    let confined = Confined::by_permissions("");
    let mut group = confined.group();
    for sentinel in &group.sentinels {
        set_mode(sentinel.dir(), 0o500);
        // (A save that was under way may still have replaced the file.)
        until(SOON, "the file is read-only", || {
            set_mode(&sentinel.path("server.conf"), 0o400);
            sentinel.run("SENTINEL FLUSHCONFIG").is_error()
        });
        let quorum = sentinel.ok(&format!("SENTINEL CKQUORUM {NAME}")).text();
        assert!(
            quorum.ends_with("cannot save its configuration: Permission denied"),
            "{quorum}"
        );
    }
    group.servers[0].kill();
    let new = group.replaced(0);
    let status =
        |sentinel: &Server| (sentinel.conn()).info("sentinel", "sentinel_config_save_status");
    let mended = &group.sentinels[0];
    assert_eq!(status(mended), "err");
    assert!(
        mended
            .log()
            .contains("not able to save the new configuration")
    );
    set_mode(&mended.path("server.conf"), 0o600);
    let line = format!("monitor {NAME} 127.0.0.1 {} 2\n", group.servers[new].port());
    until(SOON, "the file is written", || {
        status(mended) == "ok" && read(mended, "server.conf").contains(&line)
    });
    group.sentinels[1].kill();
    assert!(
        group.sentinels[1]
            .restart_fails()
            .contains("is not writable")
    );
    release(&group.sentinels);
}

#[test]
fn configuration_and_users_are_saved_in_place_but_data_is_not() {
    if subject_is_oracle() {
        return;
    }
    for confined in Confined::all("server.conf users.acl dump.rdb") {
        let mut server = confined
            .launch()
            .set("aclfile", "users.acl")
            .start_with(|dir| {
                let before = subject().start();
                before.ok("SAVE");
                fs::copy(before.path("dump.rdb"), dir.join("dump.rdb")).expect("a snapshot");
            });
        let snapshot = fs::read(server.path("dump.rdb")).expect("a snapshot");
        // The files grow, and then they shrink.
        for (limit, user) in [
            ("123456789", "ACL SETUSER ann on"),
            ("0", "ACL DELUSER ann"),
        ] {
            server.ok(&format!("CONFIG SET maxmemory {limit}"));
            server.ok(user);
            server.ok("CONFIG REWRITE");
            server.ok("ACL SAVE");
            let users = server.ok("ACL LIST");
            server.kill();
            server.restart();
            assert_eq!(server.ok("CONFIG GET maxmemory").items()[1].text(), limit);
            assert_eq!(server.ok("ACL LIST"), users);
        }
        server.ok("SET k v");
        assert!(server.run("SAVE").is_error());
        assert_eq!(
            fs::read(server.path("dump.rdb")).expect("a snapshot"),
            snapshot
        );
        let log = server.log();
        assert!(
            log.contains("Mount its directory") || log.contains("for saving: Permission denied")
        );
        release([&server]);
    }
}

#[test]
fn nodes_conf_is_saved_and_locked_in_place() {
    if subject_is_oracle() {
        return;
    }
    for confined in Confined::all("nodes.conf") {
        let mut node = confined.launch().set("cluster-enabled", "yes").start();
        node.ok("CLUSTER ADDSLOTS 7");
        node.ok("CLUSTER SAVECONFIG");
        assert_eq!(
            node.conn().info("cluster", "cluster_config_save_status"),
            "ok"
        );
        let id = node.ok("CLUSTER MYID");
        node.kill();
        node.restart();
        assert_eq!(node.ok("CLUSTER MYID"), id);
        assert_eq!(node.conn().info("cluster", "cluster_enabled"), "1");
        assert!(node.ok("CLUSTER NODES").text().ends_with(" 7\n"));
        let file = fs::File::open(node.path("nodes.conf")).expect("the file");
        assert!(file.try_lock().is_err());
        node.kill();
        file.lock().expect("the lock");
        assert!(node.restart_fails().contains("already used by a different"));
        release([&node]);
    }
}

#[test]
fn a_node_that_cannot_save_says_so_and_does_not_start_again() {
    if subject_is_oracle() {
        return;
    }
    let confined = Confined::by_permissions("touch nodes.conf server.log; chmod a-w .");
    let mut node = confined.launch().set("cluster-enabled", "yes").start();
    node.ok("CLUSTER SAVECONFIG");
    set_mode(&node.path("nodes.conf"), 0o400);
    assert!(node.run("CLUSTER SAVECONFIG").is_error());
    assert_eq!(
        node.conn().info("cluster", "cluster_config_save_status"),
        "err"
    );
    node.kill();
    assert!(
        node.restart_fails()
            .contains("must be able to write this file")
    );
    release([&node]);
}

/// A Sentinel of this primary, whose file includes another.
fn sentinel_with_included(primary: &Server, more: &str) -> Server {
    let part = format!(
        "sentinel monitor {NAME} 127.0.0.1 {} 1\n{more}",
        primary.port()
    );
    let launch = subject().arg("--sentinel").set("include", "part.conf");
    launch.start_with(|dir| fs::write(dir.join("part.conf"), &part).expect("a file"))
}

fn save_and_restart(sentinel: &mut Server) {
    sentinel.ok("SENTINEL FLUSHCONFIG");
    sentinel.kill();
    sentinel.restart();
}

#[test]
fn a_monitor_line_outside_the_main_file_survives_restarts_and_failovers() {
    if subject_is_oracle() {
        return;
    }
    for is_included in [true, false] {
        let primary = subject().start();
        let follow = format!("127.0.0.1 {}", primary.port());
        let replica = subject().set("replicaof", &follow).start();
        let known = format!(
            "sentinel known-replica {NAME} 127.0.0.1 {}\n",
            replica.port()
        );
        let options = format!("--sentinel monitor {NAME} {follow} 1");
        let mut sentinel = match is_included {
            true => sentinel_with_included(&primary, &known),
            false => options.split(' ').fold(subject(), Launch::arg).start(),
        };
        save_and_restart(&mut sentinel);
        sentinel.ok(reprise_tests::sentinel::PERIODS);
        until(SOON * 2, "the replica is promoted", || {
            sentinel.run(&format!("SENTINEL FAILOVER {NAME}")).is_ok()
        });
        until(SOON, "the failover has ended", || {
            primary_of(&sentinel)["port"] == replica.port().to_string()
        });
        for _ in 0..2 {
            save_and_restart(&mut sentinel);
            let known = primary_of(&sentinel);
            assert_eq!(known["port"], replica.port().to_string());
            assert_eq!((&*known["config-epoch"], &*known["num-slaves"]), ("1", "1"));
        }
    }
}

#[test]
fn included_settings_of_a_sentinel_stay_there_until_they_are_changed() {
    if subject_is_oracle() {
        return;
    }
    let primary = subject().start();
    let more = format!(
        "sentinel auth-pass {NAME} #secret # it's ours\nsentinel parallel-syncs {NAME} 5\n\
         sentinel failover-timeout {NAME} 7000\nsentinel rename-command {NAME} CONFIG c\n\
         sentinel resolve-hostnames yes\n"
    );
    let mut sentinel = sentinel_with_included(&primary, &more);
    save_and_restart(&mut sentinel);
    assert!(!read(&sentinel, "server.conf").contains("secret"));
    sentinel.ok(&format!(
        "SENTINEL SET {NAME} parallel-syncs 1 rename-command CONFIG d"
    ));
    sentinel.ok("SENTINEL CONFIG SET resolve-hostnames no");
    let edited = read(&sentinel, "part.conf").replace(" 7000\n", " 8000\n");
    fs::write(sentinel.path("part.conf"), edited).expect("a file");
    for _ in 0..2 {
        save_and_restart(&mut sentinel);
        let known = primary_of(&sentinel);
        assert_eq!(
            (&*known["parallel-syncs"], &*known["failover-timeout"]),
            ("1", "8000")
        );
        assert_eq!(
            sentinel.ok("SENTINEL CONFIG GET resolve-hostnames").items()[1].text(),
            "no"
        );
        assert!(
            read(&sentinel, "server.conf").contains(&format!("rename-command {NAME} CONFIG d\n"))
        );
    }
}

#[test]
fn users_from_outside_the_main_file_survive_config_rewrite() {
    if subject_is_oracle() {
        return;
    }
    let launch = ["--user", "bob", "on", ">b", "+ping"]
        .into_iter()
        .fold(subject(), Launch::arg);
    let part = "user ann on >a +@all\n";
    let mut server = (launch.set("include", "part.conf"))
        .start_with(|dir| fs::write(dir.join("part.conf"), part).expect("a file"));
    server.ok("ACL DELUSER ann");
    for _ in 0..2 {
        server.ok("CONFIG REWRITE");
        server.kill();
        server.restart();
        assert!(server.run("AUTH ann a").is_error());
        server.ok("AUTH bob b");
    }
}

#[test]
fn lines_of_tutorials_and_of_old_versions_are_accepted() {
    if subject_is_oracle() {
        return;
    }
    let lines = [
        "tcp-backlog 411 #the client's queue",
        "tcp-nodelay yes",
        "masterauth #it # is \"secret",
        "rename-command FLUSHALL \"\" # don't",
        "user ann on +ping # Ann's",
        "vm-enabled no",
        "gopher-enabled no",
        "hash-max-zipmap-entries 512",
    ];
    let lines = lines.iter().filter_map(|line| line.split_once(' '));
    let mut server = lines
        .fold(subject(), |launch, (name, rest)| launch.add(name, rest))
        .start();
    for _ in 0..2 {
        assert_eq!(server.ok("CONFIG GET tcp-backlog").items()[1].text(), "411");
        assert_eq!(server.ok("CONFIG GET masterauth").items()[1].text(), "#it");
        assert!(server.run("FLUSHALL").is_error());
        server.ok("CONFIG REWRITE");
        server.kill();
        server.restart();
    }
    assert!(read(&server, "server.conf").contains("tcp-backlog 411 #the client's queue\n"));
}
