//! Configuration files in all forms in which they are saved, the names by which the server may be called, and
//! containers.

use reprise_tests::server::{Launch, subject_is_oracle, subject_path};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Output};

/// Changes the configuration file of a stopped server.
fn edit(server: &Server, change: impl FnOnce(String) -> Vec<u8>) {
    let path = server.path("server.conf");
    let text = fs::read_to_string(&path).expect("the file");
    fs::write(path, change(text)).expect("the file");
}

fn mode(path: &Path) -> u32 {
    let metadata = fs::metadata(path).expect("a file");
    metadata.permissions().mode() & 0o777
}

/// Calls the server by another name. Returns exit code and output.
fn run_as(name: &str, dir: &Path, args: &[&str]) -> (Option<i32>, String) {
    let link = dir.join(name);
    if !link.exists() {
        symlink(subject_path(), &link).expect("a link");
    }
    let done = Command::new(link).args(args).current_dir(dir).output();
    let Output {
        status,
        stdout,
        stderr,
    } = done.expect("it runs");
    let text = [stdout, stderr].concat();
    (status.code(), String::from_utf8_lossy(&text).into_owned())
}

#[test]
fn configuration_files_of_all_forms_survive_config_rewrite() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().start();
    let conf = |text: String| format!("# Ours\n{text}requirepass secret\n");
    let ways: [fn(String) -> String; 3] = [
        |text| text.replace('\n', "\r"),
        |text| text.replace('\n', "\r\n"),
        |text| format!("\u{feff}{text}"),
    ];
    server.terminate();
    let original = fs::read_to_string(server.path("server.conf")).expect("the file");
    for way in ways {
        edit(&server, |_| way(conf(original.clone())).into_bytes());
        for _ in 0..2 {
            server.restart();
            let mut conn = server.conn();
            assert!(conn.run("PING").text().starts_with("NOAUTH "));
            conn.ok("AUTH secret");
            conn.ok("CONFIG REWRITE");
            server.terminate();
        }
        let text = fs::read_to_string(server.path("server.conf")).expect("the file");
        assert!(
            text.starts_with("# Ours\nport ") && !text.contains("# ???"),
            "{text}"
        );
    }
    edit(&server, |_| {
        let wide = original.encode_utf16().flat_map(u16::to_le_bytes);
        b"\xFF\xFE".iter().copied().chain(wide).collect()
    });
    let log = server.restart_fails();
    assert!(
        log.contains("The file is encoded in UTF-16: save it as UTF-8"),
        "{log}"
    );
}

#[test]
fn users_in_included_files_are_not_moved_by_config_rewrite() {
    if subject_is_oracle() {
        return;
    }
    let users = "user ann on >a ~* +@all\nuser bob on >b +ping\n";
    let mut server = subject()
        .set("include", "users.part")
        .start_with(|dir| fs::write(dir.join("users.part"), users).expect("a file"));
    server.ok("CONFIG REWRITE");
    let written = || fs::read_to_string(server.path("server.conf")).expect("the file");
    assert!(!written().contains("user ann") && !written().contains("user bob"));
    server.ok("ACL SETUSER bob +get");
    server.ok("CONFIG REWRITE");
    assert!(!written().contains("user ann") && written().contains("user bob"));
    for _ in 0..2 {
        server.terminate();
        server.restart();
        let users = server.ok("ACL LIST").items();
        assert_eq!(users.len(), 3);
        assert!(users[1].text().contains("+get"), "{users:?}");
        server.ok("CONFIG REWRITE");
    }
}

#[test]
fn the_modules_of_redis_may_be_named() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().start();
    server.terminate();
    let mut text = fs::read_to_string(server.path("server.conf")).expect("the file");
    for library in ["redisbloom", "redisearch", "rejson", "redistimeseries"] {
        text += &format!("loadmodule /usr/local/lib/redis/modules/{library}.so\n");
    }
    fs::write(server.path("server.conf"), text).expect("the file");
    server.restart();
    assert_eq!(server.conn().info("server", "redis_version"), "8.12.0");
}

#[test]
fn invalid_settings_are_reported_at_the_start() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().set("activerehashing", "no").start();
    let told =
        "Directive activerehashing has no effect: tables grow by segments, never as a whole.";
    assert_eq!(server.log().matches(told).count(), 1);
    server.terminate();
    fs::write(server.path("more.part"), "timeout 5\nmaxmemmory 1gb\n").expect("a file");
    let original = fs::read_to_string(server.path("server.conf")).expect("the file");
    for (line, answer) in [
        (
            "loadmodule /usr/lib/redisgears.so",
            "Reprise cannot load modules",
        ),
        (
            "sentinel monitor a 127.0.0.1 1 2",
            "sentinel directive while not in sentinel mode",
        ),
        (
            "cluster-enabled yes\ncluster-require-tls yes",
            "'cluster-require-tls yes' needs 'tls-cluster yes'",
        ),
        (
            "include more.part",
            "/more.part\n>>> 'maxmemmory 1gb'\nBad directive or wrong number of arguments: did you mean 'maxmemory'?",
        ),
    ] {
        edit(&server, |_| format!("{original}{line}\n").into_bytes());
        let log = server.restart_fails();
        assert!(log.contains(answer), "{log}");
    }
}

#[test]
fn server_called_by_the_name_of_a_tool_acts_as_that_tool() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject().set("appendonly", "yes").start();
    server.ok("SET key value");
    server.ok("SAVE");
    server.terminate();
    let dir = server.dir();
    let (code, text) = run_as("redis-check-rdb", dir, &["dump.rdb"]);
    assert!(code == Some(0) && text.contains("RDB looks OK!"), "{text}");
    let manifest = "appendonlydir/appendonly.aof.manifest";
    let (code, text) = run_as("redis-check-aof", dir, &[manifest]);
    assert!(
        code == Some(0) && text.contains("All AOF files and manifest are valid"),
        "{text}"
    );
    for args in [
        ("redis-sentinel", &["s.conf"][..]),
        ("redis-server", &["s.conf", "--sentinel"]),
    ] {
        // Sentinel needs its file.
        let (code, text) = run_as(args.0, dir, args.1);
        assert_eq!(code, Some(1), "{text}");
        assert!(
            text.contains("X ") && text.contains("can't open config file"),
            "{text}"
        );
    }
    // Programs take the first number for Redis's version.
    for name in ["redis-server", "redis-check-rdb", "redis-check-aof"] {
        let (code, text) = run_as(name, dir, &["--version"]);
        let digits = |c: char| c.is_ascii_digit() || c == '.';
        let first = &text[text.find(|c: char| c.is_ascii_digit()).expect("a number")..];
        let first = &first[..first.find(|c| !digits(c)).unwrap_or(first.len())];
        assert_eq!((code, first), (Some(0), "8.12.0"), "{text}");
    }
}

#[test]
fn files_with_passwords_keep_their_permissions() {
    if subject_is_oracle() {
        return;
    }
    let mut server = subject()
        .set("aclfile", "users.acl")
        .start_with(|dir| fs::write(dir.join("users.acl"), "").expect("a file"));
    for wanted in [0o600, 0o640] {
        for (name, command) in [("server.conf", "CONFIG REWRITE"), ("users.acl", "ACL SAVE")] {
            let path = server.path(name);
            fs::set_permissions(&path, fs::Permissions::from_mode(wanted)).expect("a mode");
            server.ok(command);
            assert_eq!(mode(&path), wanted, "{command}");
        }
    }
    fs::remove_file(server.path("users.acl")).expect("it was there");
    server.ok("ACL SAVE");
    assert_eq!(mode(&server.path("users.acl")), 0o600);

    // A link at the path of the temporary file must not redirect the passwords.
    fs::write(server.path("other"), "mine").expect("a file");
    for (name, command) in [
        ("server.conf.rewrite.tmp", "CONFIG REWRITE"),
        ("users.acl.tmp", "ACL SAVE"),
    ] {
        symlink(server.path("other"), server.path(name)).expect("a link");
        assert!(server.run(command).is_error(), "{command}");
    }
    assert_eq!(
        fs::read_to_string(server.path("other")).expect("it"),
        "mine"
    );
    server.terminate();
}

/// Runs `deploy/docker-entrypoint.sh` with the server under test in its PATH.
fn docker_entrypoint(dir: &Path, args: &[&str]) -> Command {
    for name in ["reprise", "reprise-server", "redis-server"] {
        let link = dir.join(name);
        if !link.exists() {
            symlink(subject_path(), &link).expect("a link");
        }
    }
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../deploy/docker-entrypoint.sh"
    );
    let path = format!("{}:/usr/bin:/bin", dir.display());
    let mut command = Command::new("sh");
    command
        .arg(script)
        .args(args)
        .current_dir(dir)
        .env("PATH", path);
    command
}

#[test]
fn docker_entrypoint_accepts_files_options_and_programs() {
    if subject_is_oracle() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path();
    let port = reprise_tests::server::free_port().to_string();
    let socket = format!("{}/s", dir.display());
    let common = format!("port {port}\nbind 127.0.0.1\nsave \"\"\nunixsocket {socket}\n");
    fs::write(dir.join("open.conf"), &common).expect("a file");
    fs::write(dir.join("shut.conf"), common + "protected-mode yes\r\n").expect("a file");
    let port_option = ["--port", &port, "--bind", "127.0.0.1"];
    for (args, protected) in [
        (vec!["open.conf"], "no"),
        (vec!["redis-server", "open.conf", "--timeout", "7"], "no"),
        (vec!["shut.conf"], "yes"),
        (port_option.to_vec(), "no"),
    ] {
        let child = docker_entrypoint(dir, &args)
            .stdout(std::process::Stdio::null())
            .spawn();
        let mut child = child.expect("it starts");
        let answer = reprise_tests::eventually(reprise_tests::wait::SOON, "it answers", || {
            assert!(
                child.try_wait().expect("its state").is_none(),
                "{args:?} ended"
            );
            let port = port.parse().expect("a port");
            let mut conn = reprise_tests::Conn::open(port).ok()?;
            Some(conn.run("CONFIG GET protected-mode").items()[1].text())
        });
        child.kill().expect("it ran");
        child.wait().expect("it ended");
        assert_eq!(answer, protected, "{args:?}");
    }
    let other = docker_entrypoint(dir, &["echo", "hello"])
        .output()
        .expect("it runs");
    assert_eq!(other.stdout, b"hello\n");
}

/// Runs `provoke` on a server with and without `hide-user-data-from-log`. It returns a log, which must have each of the
/// `secrets` only without it.
fn check_hidden(secrets: &[&str], provoke: impl Fn(Launch) -> String) {
    for (hides, is_shown) in [("no", true), ("yes", false)] {
        let log = provoke(subject().set("hide-user-data-from-log", hides));
        for secret in secrets {
            assert_eq!(log.contains(secret), is_shown, "{secret}\n{log}");
        }
        assert_eq!(log.contains("*redacted*"), !is_shown, "{log}");
        assert!(!log.contains(['\u{fdd0}', '\u{fdd1}']), "{log}");
    }
}

#[test]
fn requests_and_clients_can_be_hidden_from_the_log_and_the_crash_report() {
    if subject_is_oracle() {
        return;
    }
    let secrets = [
        "secret-key",
        "secret-name",
        "secret-user",
        "SECRETCODE",
        "secret-password",
    ];
    check_hidden(&secrets, |launch| {
        let launch = launch.set("client-query-buffer-limit", "1mb");
        let mut server = launch.set("enable-debug-command", "yes").start();
        server.ok("ACL SETUSER secret-user on nopass +@all ~*");
        let [mut large, mut crashing] = [(); 2].map(|()| {
            let mut conn = server.conn();
            conn.ok("HELLO 2 AUTH secret-user x SETNAME secret-name");
            conn
        });
        assert!(
            large
                .run("CLIENT INFO")
                .text()
                .contains(" name=secret-name ")
        );
        large.cmd(&["EVAL", "return redis.error_reply('SECRETCODE x')", "0"]);
        assert_eq!(large.info("errorstats", "errorstat_SECRETCODE"), "count=1");
        let head = b"*3\r\n$3\r\nSET\r\n$10\r\nsecret-key\r\n$9000000\r\n";
        large.send_raw(&[&head[..], &vec![b'x'; 1_100_000]].concat());
        edit(&server, |text| {
            (text + "requirepass secret-password x\n").into()
        });
        server.signal("HUP");
        until(SOON, "both are logged", || {
            let log = server.log();
            log.contains("max query buffer length") && log.contains("stays as it is")
        });
        crashing.send(&["DEBUG", "PANIC"]);
        until(SOON * 3, "the report is written", || {
            server.log().contains("BUG REPORT END")
        });
        server.wait_exit();
        server.log()
    });
}

#[test]
fn what_cannot_be_loaded_can_be_hidden_from_the_log() {
    if subject_is_oracle() {
        return;
    }
    check_hidden(&["secret-group", "secret-key"], |launch| {
        let commands: [&[&str]; 2] = [
            &["XADD", "s", "1-1", "a", "b"],
            &["XGROUP", "SETID", "s", "secret-group", "0"],
        ];
        let aof = commands.map(reprise_tests::resp::command).concat();
        let mut server = (launch.set("appendonly", "yes"))
            .start_with(|dir| fs::write(dir.join("appendonly.aof"), &aof).expect("a file"));
        server.kill();
        fs::remove_dir_all(server.path("appendonlydir")).expect("its files");
        let key = b"\x00\x0asecret-key\x01v";
        let twice = [&b"REDIS0009"[..], key, key, b"\xff", &[0; 8]].concat();
        fs::write(server.path("dump.rdb"), twice).expect("a file");
        server.restart_fails()
    });
}

#[test]
fn replaced_append_only_files_can_be_kept() {
    let mut server = (subject()
        .set("appendonly", "yes")
        .set("aof-disable-auto-gc", "yes"))
    .start();
    let first = server.path("appendonlydir/appendonly.aof.1.incr.aof");
    let rewrite = |server: &Server| {
        server.ok("INCR n");
        server.ok("BGREWRITEAOF");
        reprise_tests::files::settle(&mut server.conn());
    };
    for _ in 0..2 {
        rewrite(&server);
        server.terminate();
        server.restart();
        assert!(first.exists());
    }
    assert_eq!(server.ok("GET n").text(), "2");
    server.ok("CONFIG SET aof-disable-auto-gc no");
    rewrite(&server);
    until(SOON, "it is deleted", || !first.exists());
}
