//! memcached's command line, as people write it.

use super::{Client, Memcached, binary};
use reprise_tests::server::{free_port, subject_is_oracle};
use reprise_tests::tls::Authority;
use reprise_tests::{Value, eventually, wait::SOON};
use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

#[test]
fn options_of_charts_and_compose_files_mean_what_they_mean_to_memcached() {
    let lines: [&[&str]; 5] = [
        &[
            "-m", "128M", "-I", "2m", "-c", "99", "-t", "2", "-o", "modern", "-X",
        ],
        // A list in YAML makes one argument of an option and its value.
        &["-m 128", "-I 2048k", "-c 99", "-b 77"],
        &[
            "--memory-limit=128mb",
            "--conn-limit=99",
            "--max-item-size=2097152",
            "--extended=modern,track_sizes",
        ],
        &[
            "--memory-l",
            "128",
            "--conn",
            "99",
            "--max-reqs-per-event=20",
            "-Mr",
            "-A",
            "memcached",
        ],
        &[
            "-m128",
            "-f",
            "1.1",
            "-n",
            "72",
            "-R",
            "500",
            "-o",
            "idle_timeout=600,hashpower=20",
            "-F",
        ],
    ];
    let names = [
        "maxbytes",
        "maxconns",
        "item_size_max",
        "evictions",
        "idle_timeout",
        "binding_protocol",
        "flush_enabled",
        "dump_enabled",
        "shutdown_command",
    ];
    for options in lines {
        let Some((ours, real)) = Memcached::ours(options).zip(Memcached::real_with(options)) else {
            return;
        };
        let [ours, real] = [ours.1, real.1].map(|port| {
            let settings = Client::connect(port).ask("stats settings|");
            names.map(|name| {
                let line = settings
                    .split('|')
                    .find(|line| line.starts_with(&format!("STAT {name} ")));
                line.expect(name).to_owned()
            })
        });
        assert_eq!(ours, real, "{options:?}");
    }
}

#[test]
fn sasl_takes_its_users_from_the_environment() {
    if subject_is_oracle() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("users");
    std::fs::write(&file, "app@host:one\n").unwrap();
    let mut command = Memcached::our_command();
    command
        .env("MEMCACHED_SASL_PWDB", &file)
        .env("MEMCACHED_PASSWORD", "two");
    let server = Memcached::start(command, &["-S", "-B", "binary"]);
    for (user, password, status) in [
        ("app", "one", 0),
        ("app@host", "one", 0),
        ("root", "two", 0),
        ("app", "two", binary::DENIED),
        ("default", "", binary::DENIED),
    ] {
        let response = Client::connect(server.1).call(&binary::login(user, password));
        assert_eq!(response.status, status, "{user}");
    }
    let mut without_users = Memcached::start(Memcached::our_command(), &["-S"]);
    let ended = eventually(SOON, "it ends", || without_users.0.try_wait().unwrap());
    assert_eq!(ended.code(), Some(1));
}

#[test]
fn tls_is_spoken_where_the_options_say() {
    if subject_is_oracle() {
        return;
    }
    let authority = Authority::new();
    authority.issue("server");
    authority.issue("client");
    let [certificate, key, ca] =
        ["server.crt", "server.key", "ca.crt"].map(|name| authority.file(name));
    for (mode, needs_certificate) in [("", false), (",ssl_verify_mode=2", true)] {
        let files = format!("ssl_chain_cert={certificate},ssl_key={key},ssl_ca_cert={ca}{mode}");
        let plain_port = free_port();
        let plain = format!("notls:127.0.0.1:{plain_port}");
        // (Only the user who starts it can read the files, not the one of `-u`.)
        let server = Memcached::ours(&["-U", "0", "-Z", "-o", &files, "-l", &plain]).unwrap();
        assert_eq!(Client::connect(plain_port).ask("get other|"), "END|");
        let is_served = |shown| {
            authority.connect(server.1, shown).is_ok_and(|mut conn| {
                conn.send_raw(b"ms other 1 q\r\na\r\nquit\r\n");
                assert_eq!(conn.reply(), Value::Closed);
                Client::connect(plain_port).ask("delete other|") == "DELETED|"
            })
        };
        assert!(is_served(Some((&authority, "client"))));
        assert_eq!(is_served(None), !needs_certificate);
    }
}

#[test]
fn a_memory_file_outlasts_an_orderly_stop_but_no_crash() {
    if subject_is_oracle() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let everybody = std::os::unix::fs::PermissionsExt::from_mode(0o777);
    std::fs::set_permissions(dir.path(), everybody).unwrap();
    let option = format!("--memory-file={}/memory_file", dir.path().display());
    let start = || Memcached::ours(&[&option, "-A"]).unwrap();
    let wait = |mut server: Memcached| {
        assert!(eventually(SOON, "it ends", || server.0.try_wait().unwrap()).success());
    };

    let server = start();
    Client::connect(server.1).ask("set k 7 0 1|a|");
    Command::new("kill")
        .args(["-USR1", &server.0.id().to_string()])
        .status()
        .unwrap();
    wait(server);

    let server = start();
    assert_eq!(
        Client::connect(server.1).ask("get k|set k 7 0 1|b|"),
        "VALUE k 7 1|a|END|STORED|"
    );
    drop(server);

    let server = start();
    let mut client = Client::connect(server.1);
    assert_eq!(client.ask("get k|"), "END|");
    client.0.get_mut().write_all(b"shutdown\r\n").unwrap();
    wait(server);
}

#[test]
fn it_runs_in_any_directory_and_leaves_its_files_alone() {
    if subject_is_oracle() {
        return;
    }
    // Under root, the user `nobody` may read the first and not the second.
    for mode in [0o555, 0o700] {
        let dir = tempfile::tempdir().unwrap();
        let files = [
            "dump.rdb",
            "memcached.rdb",
            "appendonlydir/appendonly.aof.manifest",
        ];
        fs::create_dir(dir.path().join("appendonlydir")).unwrap();
        for name in files {
            fs::write(dir.path().join(name), "somebody else's").unwrap();
        }
        fs::set_permissions(dir.path(), Permissions::from_mode(mode)).unwrap();
        let servers = [(); 2].map(|()| {
            let mut command = Memcached::our_command();
            command.current_dir(dir.path());
            Memcached::start(command, &[])
        });
        for server in &servers {
            assert_eq!(Client::connect(server.1).ask("add k 0 0 1|v|"), "STORED|");
        }
        assert_eq!(dir.path().read_dir().unwrap().count(), files.len());
        fs::set_permissions(dir.path(), Permissions::from_mode(0o700)).unwrap();
    }
}
