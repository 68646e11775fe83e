//! TLS: with redis-cli, with Redis as a peer, and with clients that behave wrongly.
//! Source: <https://redis.io/docs/latest/operate/oss_and_stack/management/security/encryption/>

use reprise_tests::clients::python;
use reprise_tests::server::{free_port, subject_is_oracle};
use reprise_tests::skip::installed;
use reprise_tests::tls::{Authority, TlsConn};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

/// A server with a TLS port, its CA, and that port.
fn server() -> (Server, Authority, u16) {
    let authority = Authority::new();
    for name in ["server", "client"] {
        authority.issue(name);
    }
    let port = free_port();
    let server = authority.serve(subject(), "server", port).start();
    (server, authority, port)
}

#[track_caller]
fn connect(authority: &Authority, port: u16) -> TlsConn {
    authority.connect(port, None).expect("a TLS connection")
}

#[track_caller]
fn cli(options: &[String], port: u16, args: &[&str]) -> String {
    let output = Command::new("redis-cli")
        .args(["-p", &port.to_string()])
        .args(options)
        .args(args)
        .stdin(Stdio::null())
        .output()
        .expect("redis-cli");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    text.trim_end().to_owned()
}

#[test]
fn tls_and_plain_ports_work_side_by_side() {
    let (server, authority, port) = server();
    let mut conn = connect(&authority, port);
    assert_eq!(conn.run("SET key value"), Value::Simple(b"OK".to_vec()));
    assert_eq!(server.run("GET key").text(), "value");
    assert!(
        conn.run("CLIENT LIST")
            .text()
            .contains(&format!("laddr=127.0.0.1:{port}"))
    );

    // A pipeline, and values larger than all buffers.
    let mut pipeline = Vec::new();
    for n in 0..10_000 {
        pipeline.extend(reprise_tests::resp::command(&["ECHO", &n.to_string()]));
    }
    conn.send_raw(&pipeline);
    for n in 0..10_000 {
        assert_eq!(conn.reply().text(), n.to_string());
    }
    let large: Vec<u8> = (0..20_000_000u32).map(|n| (n % 251) as u8).collect();
    assert_eq!(
        conn.cmd(&[b"SET".as_slice(), b"large", &large]),
        Value::Simple(b"OK".to_vec())
    );
    assert!(conn.cmd(&["GET", "large"]) == Value::Bulk(large));

    if oracle().is_some() {
        let options = authority.cli_options("client");
        assert_eq!(cli(&options, port, &["GET", "key"]), "value");
        assert_eq!(cli(&options, port, &["-3", "INCR", "n"]), "1");
    }
    assert!(conn.run("QUIT") == Value::Simple(b"OK".to_vec()) && conn.ends_in_order());
}

#[test]
fn plain_port_can_be_disabled() {
    let (server, authority, port) = server();
    let mut conn = connect(&authority, port);
    assert_eq!(conn.run("CONFIG SET port 0"), Value::Simple(b"OK".to_vec()));
    assert!(TcpStream::connect(("127.0.0.1", server.port())).is_err());
    let other = free_port();
    conn.run(&format!("CONFIG SET tls-port {other}"));
    assert!(TcpStream::connect(("127.0.0.1", port)).is_err());
    assert_eq!(connect(&authority, other).run("PING").text(), "PONG");
    assert_eq!(
        conn.run("INFO server")
            .text()
            .lines()
            .find(|l| l.starts_with("tcp_port")),
        Some(format!("tcp_port:{other}").as_str())
    );
}

/// Whether a client gets a reply. With TLS 1.3, a client learns only after its own handshake that it was rejected.
fn answers(conn: std::io::Result<TlsConn>) -> bool {
    conn.is_ok_and(|mut conn| conn.run("PING").text() == "PONG")
}

#[test]
fn tls_auth_clients_is_applied() {
    let (server, authority, port) = server();
    let stranger = Authority::new();
    stranger.issue("client");
    let mut conn = server.conn();
    for (setting, [none, ours, strange]) in [
        ("no", [true, true, true]),
        ("optional", [true, true, false]),
        ("yes", [false, true, false]),
    ] {
        conn.ok(&format!("CONFIG SET tls-auth-clients {setting}"));
        let shown = [
            None,
            Some((&authority, "client")),
            Some((&stranger, "client")),
        ];
        let got = shown.map(|shown| answers(authority.connect(port, shown)));
        assert_eq!(got, [none, ours, strange], "tls-auth-clients {setting}");
    }
    let log = server.log();
    assert!(
        log.contains("# Error accepting a client connection: "),
        "{log}"
    );
}

/// The replies were compared with Valkey 9.1.2.
#[test]
fn a_client_certificate_names_the_user() {
    let (server, authority, port) = server();
    for name in ["alice", "disabled", "nobody"] {
        authority.issue(name);
    }
    authority.issue_with_uris("service", &["urn:none", "urn:disabled", "urn:carol"]);
    let mut conn = server.conn();
    conn.ok("CONFIG SET tls-auth-clients optional");
    for user in [
        "alice on",
        "disabled off",
        "urn:disabled off",
        "urn:carol on >secret",
    ] {
        conn.ok(&format!("ACL SETUSER {user} +@all"));
    }
    let shown = ["alice", "disabled", "nobody", "service"];
    let users = |setting: &str| {
        server
            .conn()
            .ok(&format!("CONFIG SET tls-auth-clients-user {setting}"));
        shown.map(|name| {
            let mut conn = authority
                .connect(port, Some((&authority, name)))
                .expect("a connection");
            conn.run("ACL WHOAMI").text()
        })
    };
    assert_eq!(users("off"), ["default"; 4]);
    assert_eq!(users("CN"), ["alice", "default", "default", "default"]);
    assert_eq!(users("URI"), ["default", "default", "default", "urn:carol"]);
    let without = authority
        .connect(port, None)
        .expect("a connection")
        .run("ACL WHOAMI");
    assert_eq!(without.text(), "default");
    // RESET makes the connection one of the default user.
    let mut alice = authority
        .connect(port, Some((&authority, "service")))
        .expect("a connection");
    alice.run("RESET");
    assert_eq!(alice.run("ACL WHOAMI").text(), "default");
    // By CN, three certificates named no enabled user; by URI, the others have no URI to try.
    let stats = server.run("INFO stats");
    assert!(
        stats.text().contains("acl_access_denied_tls_cert:3\r\n"),
        "{stats:?}"
    );
    let log = format!("{:?}", server.run("ACL LOG"));
    assert!(log.contains("tls-cert") && log.contains("nobody"), "{log}");
}

#[test]
fn failed_handshakes_are_closed_and_logged() {
    let (server, authority, port) = server();
    let mut garbage = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    garbage.set_read_timeout(Some(SOON)).expect("a timeout");
    garbage.write_all(b"PING\r\n").expect("written");
    let mut alert = Vec::new();
    let _ = garbage.read_to_end(&mut alert);
    assert!(!alert.starts_with(b"+"), "{alert:?}");
    until(SOON, "the log tells of it", || {
        server
            .log()
            .contains("# Error accepting a client connection: ")
    });

    // Half a handshake, then silence.
    server.ok("CONFIG SET timeout 1");
    let mut half = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    half.set_read_timeout(Some(SOON)).expect("a timeout");
    half.write_all(&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc])
        .expect("written");
    let mut rest = Vec::new();
    half.read_to_end(&mut rest).expect("closed in order");
    // The line may be logged after the connection was closed.
    until(SOON, "the log tells of that too", || {
        subject_is_oracle() || server.log().contains("TLS handshake timed out")
    });
    server.ok("CONFIG SET timeout 0");

    // Half a handshake, then the end: the server does not wait for the rest.
    let mut gone = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    gone.set_read_timeout(Some(SOON)).expect("a timeout");
    gone.write_all(&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc])
        .expect("written");
    gone.shutdown(std::net::Shutdown::Write).expect("ended");
    gone.read_to_end(&mut rest).expect("closed at once");

    // One client that sends close_notify, and one that does not.
    let mut polite = connect(&authority, port);
    assert_eq!(polite.run("PING").text(), "PONG");
    polite.finish();
    assert!(polite.ends_in_order());
    let mut rude = connect(&authority, port);
    assert_eq!(rude.run("PING").text(), "PONG");
    drop(rude);
    until(SOON, "both are gone", || {
        server.conn().info("clients", "connected_clients") == "1"
    });
}

#[test]
fn certificates_are_replaced_without_closing_connections() {
    let (server, authority, port) = server();
    let mut before = connect(&authority, port);
    let first = before.server_certificate();
    authority.issue("second");
    let set = |pairs: &str| server.run(&format!("CONFIG SET {pairs}"));
    let (cert, key) = (authority.file("second.crt"), authority.file("second.key"));

    let refused = "ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - Unable to update TLS \
                   configuration. Check server logs.";
    for wrong in ["/nowhere.crt", &key, &cert] {
        // The last certificate does not match the key.
        assert_eq!(set(&format!("tls-cert-file {wrong}")).text(), refused);
        assert_eq!(connect(&authority, port).server_certificate(), first);
    }
    assert!(
        server
            .log()
            .contains("# Failed to load certificate: /nowhere.crt: ")
    );
    assert_eq!(
        server.run("CONFIG GET tls-cert-file"),
        Value::Array(vec![
            Value::Bulk(b"tls-cert-file".to_vec()),
            Value::Bulk(authority.file("server.crt").into_bytes())
        ])
    );

    assert_eq!(
        set(&format!("tls-cert-file {cert} tls-key-file {key}")).text(),
        "OK"
    );
    assert_ne!(connect(&authority, port).server_certificate(), first);
    assert_eq!(before.run("PING").text(), "PONG");
    // The files keep their names, and get new content.
    fs::copy(authority.path("server.crt"), authority.path("second.crt")).expect("a copy");
    fs::copy(authority.path("server.key"), authority.path("second.key")).expect("a copy");
    assert_eq!(
        set(&format!("tls-cert-file {cert} tls-key-file {key}")).text(),
        "OK"
    );
    assert_eq!(connect(&authority, port).server_certificate(), first);
}

#[test]
fn protocols_and_cipher_suites_are_selected_by_name() {
    let (server, authority, port) = server();
    let agreed = || connect(&authority, port).agreed();
    assert!(agreed().contains("TLSv1_3"));
    server.ok("CONFIG SET tls-ciphersuites TLS_CHACHA20_POLY1305_SHA256");
    assert!(agreed().contains("TLS13_CHACHA20_POLY1305_SHA256"));
    server.ok("CONFIG SET tls-protocols TLSv1.2 tls-ciphers ECDHE+AES128");
    assert!(agreed().contains("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"));
    for wrong in [
        "tls-protocols SSLv3",
        "tls-ciphers NONSENSE",
        "tls-ciphersuites X",
        "tls-groups X",
    ] {
        assert!(
            server.run(&format!("CONFIG SET {wrong}")).is_error(),
            "{wrong}"
        );
    }
    assert!(
        server
            .log()
            .contains("Failed to configure ciphers: NONSENSE")
    );
    assert!(agreed().contains("AES_128"));
}

#[test]
fn encrypted_keys_are_decrypted_with_the_password() {
    if !installed("openssl", "openssl", &["version"]) {
        return;
    }
    let (server, authority, port) = server();
    let sealed = authority.file("sealed.key");
    let done = Command::new("openssl")
        .args([
            "pkcs8",
            "-topk8",
            "-v2",
            "aes256",
            "-passout",
            "pass:secret",
        ])
        .args(["-in", &authority.file("server.key"), "-out", &sealed])
        .status();
    assert!(done.expect("openssl").success());
    let set = |password: &str| {
        server.run(&format!(
            "CONFIG SET tls-key-file {sealed} tls-key-file-pass {password}"
        ))
    };
    assert!(set("wrong").is_error());
    assert!(server.log().contains("# Failed to load private key: "));
    assert_eq!(set("secret").text(), "OK");
    assert_eq!(connect(&authority, port).run("PING").text(), "PONG");
}

#[test]
fn incomplete_tls_configuration_is_refused() {
    let authority = Authority::new();
    authority.issue("server");
    let port = free_port();
    let refuses = |launch: reprise_tests::server::Launch, why: &str| {
        let mut server = subject().start();
        server.kill();
        let conf = fs::read_to_string(server.path("server.conf")).expect("its configuration");
        fs::write(server.path("server.conf"), conf + &launch.directives()).expect("written");
        let log = server.restart_fails();
        assert!(log.contains(why), "{log}");
        assert!(log.contains("# Failed to configure TLS. Check logs for more info."));
    };
    let whole = || authority.serve(subject(), "server", port);
    refuses(
        whole().set("tls-cert-file", "\"\""),
        "No tls-cert-file configured!",
    );
    refuses(
        whole().set("tls-key-file", "\"\""),
        "No tls-key-file configured!",
    );
    refuses(
        whole()
            .set("tls-ca-cert-file", "\"\"")
            .set("tls-auth-clients", "yes"),
        "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when",
    );
    refuses(
        whole().set("tls-ca-cert-file", "/nowhere"),
        "Failed to configure CA certificate(s) file/directory: ",
    );
}

/// A primary and a replica that use TLS with each other; both require certificates.
fn replicates(primary: reprise_tests::server::Launch, replica: reprise_tests::server::Launch) {
    let authority = Authority::new();
    authority.issue("server");
    let ports = [free_port(), free_port()];
    let start = |launch, port| {
        authority
            .serve(launch, "server", port)
            .set("tls-auth-clients", "yes")
            .set("tls-replication", "yes")
            .start()
    };
    let (primary, replica) = (start(primary, ports[0]), start(replica, ports[1]));
    let large = "x".repeat(3_000_000);
    primary.conn().cmd(&["SET", "before", &large]);
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", ports[0]));
    until(SOON * 2, "the link is up", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
    primary.conn().cmd(&["SET", "after", &large]);
    until(SOON, "all is there", || {
        replica.run("STRLEN after") == Value::Int(3_000_000)
    });
    assert_eq!(replica.run("STRLEN before"), Value::Int(3_000_000));
    let info = primary.conn().info("replication", "slave0");
    assert!(info.contains(&format!("port={},", ports[1])), "{info}");
}

#[test]
fn replication_over_tls() {
    replicates(subject(), subject());
}

#[test]
fn a_server_that_lacks_the_expected_name_is_refused() {
    let authority = Authority::new();
    for name in ["db.inner.example", "other.example"] {
        authority.issue(name);
    }
    let [port, bus, unused] = [(); 3].map(|()| free_port());
    let launch = authority.serve(subject(), "db.inner.example", port);
    let _target = launch.start();
    let source = authority
        .serve(subject(), "other.example", unused)
        .set("cluster-enabled", "yes")
        .set("cluster-port", &bus.to_string())
        .set("tls-cluster", "yes")
        .start();
    source.ok("CLUSTER ADDSLOTSRANGE 0 16383");
    until(SOON * 2, "the cluster works", || {
        source.run("SET k v").text() == "OK"
    });
    // A node that accepts the certificate closes the link for the garbage, and one that does not sends an alert.
    let is_refused_on_bus = |name| {
        let mut peer = authority
            .connect(bus, Some((&authority, name)))
            .expect("a handshake");
        peer.send_raw(&[b'x'; 100]);
        peer.gets_alert()
    };
    for (names, fits) in [
        ("db.inner.example", true),
        ("x.example DB.inner.example", true),
        (".inner.example", true),
        ("inner.example", false),
        (".db.inner.example", false),
        (".ner.example", false),
        ("", true),
    ] {
        let set = source
            .conn()
            .cmd(&["CONFIG", "SET", "tls-expected-peer-name", names]);
        assert_eq!(set.text(), "OK");
        assert_eq!(is_refused_on_bus("db.inner.example"), !fits, "{names}");
        // Clients are not concerned.
        assert!(authority.connect(unused, None).is_ok());
    }
    for invalid in [" ", "127.0.0.1", "::1", "*.example", "."] {
        let set = source
            .conn()
            .cmd(&["CONFIG", "SET", "tls-expected-peer-name", invalid]);
        assert!(set.text().contains("must be host names"), "{invalid}");
    }
    let migrate = format!("MIGRATE 127.0.0.1 {port} k 0 5000 COPY REPLACE");
    source.ok("CONFIG SET tls-expected-peer-name other.example");
    assert!(source.run(&migrate).text().starts_with("IOERR"));
    source.ok("CONFIG SET tls-expected-peer-name .example");
    assert!(!source.run(&migrate).text().starts_with("IOERR"));
}

#[test]
fn a_client_that_cannot_verify_the_certificate_is_shown_the_alternative_one() {
    let authority = Authority::new();
    authority.issue("server");
    let (cert, key) = (authority.file("alt.crt"), authority.file("alt.key"));
    let openssl = |line: String| {
        let mut command = std::process::Command::new("openssl");
        let output = command.args(line.split(' ')).output().expect("openssl");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    openssl(format!(
        "req -x509 -newkey ed25519 -nodes -subj /CN=alternative -keyout {key} -out {cert}"
    ));
    let port = free_port();
    let server = authority.serve(subject(), "server", port).start();
    let shown = |schemes| {
        openssl(format!(
            "s_client -connect 127.0.0.1:{port} -sigalgs {schemes}"
        ))
    };
    assert!(!shown("ed25519").contains("subject="));
    let half = server.run(&format!("CONFIG SET tls-alt-cert-file {cert}"));
    assert!(half.text().starts_with("ERR"), "{half:?}");
    server.ok(&format!(
        "CONFIG SET tls-alt-cert-file {cert} tls-alt-key-file {key}"
    ));
    assert!(shown("ed25519").contains("alternative"));
    let both = shown("ed25519:ecdsa_secp256r1_sha256:ecdsa_secp384r1_sha384");
    assert!(
        both.contains("Test authority") && !both.contains("alternative"),
        "{both}"
    );
}

#[test]
fn replication_over_tls_works_with_redis() {
    let (Some(primary), Some(replica)) = (oracle(), oracle()) else {
        return;
    };
    replicates(primary, subject());
    replicates(subject(), replica);
}

/// Reprise and Redis nodes on one TLS bus: clients get the port that they use, plain or TLS.
#[test]
fn cluster_over_tls_works_with_redis_nodes() {
    let Some(redis) = oracle() else {
        return;
    };
    let authority = Authority::new();
    authority.issue("server");
    let nodes: Vec<(Server, u16)> = [subject(), redis, subject()]
        .into_iter()
        .map(|launch| {
            let port = free_port();
            let launch = authority
                .serve(launch, "server", port)
                .set("tls-cluster", "yes")
                .set("tls-replication", "yes")
                .set("cluster-enabled", "yes")
                .set("cluster-node-timeout", "3000");
            (launch.start(), port)
        })
        .collect();
    let options = authority.cli_options("server");
    let addresses: Vec<String> = nodes
        .iter()
        .map(|(_, port)| format!("127.0.0.1:{port}"))
        .collect();
    let mut args = vec!["--cluster", "create"];
    args.extend(addresses.iter().map(String::as_str));
    args.push("--cluster-yes");
    let report = cli(&options, nodes[0].1, &args);
    assert!(report.contains("[OK] All 16384 slots covered"), "{report}");
    until(SOON * 2, "the cluster works", || {
        nodes.iter().all(|(node, _)| {
            node.run("CLUSTER INFO").text().contains("cluster_state:ok")
                && !node.run("CLUSTER NODES").text().contains(" disconnected")
        })
    });
    assert_eq!(
        cli(&options, nodes[0].1, &["-c", "SET", "foo", "bar"]),
        "OK"
    );

    // The slot of "foo" is 12182, which belongs to the last node.
    let (first, port) = &nodes[0];
    let plain = format!("MOVED 12182 127.0.0.1:{}", nodes[2].0.port());
    let secure = format!("MOVED 12182 127.0.0.1:{}", nodes[2].1);
    assert_eq!(first.run("GET foo").text(), plain);
    assert_eq!(connect(&authority, *port).run("GET foo").text(), secure);
    for (node, port) in &nodes {
        let shards = format!("{:?}", connect(&authority, *port).run("CLUSTER SHARDS"));
        assert!(shards.contains("tls-port"), "{shards}");
        let slots = format!("{:?}", node.run("CLUSTER SLOTS"));
        assert!(slots.contains(&nodes[2].0.port().to_string()), "{slots}");
    }
}

#[test]
fn redis_py_works_with_tls() {
    let Some(mut python) = python(&["redis"]) else {
        return;
    };
    let (server, authority, port) = server();
    server.ok("CONFIG SET tls-auth-clients yes");
    let script = "import redis, sys\n\
                  r = redis.Redis(port=int(sys.argv[1]), ssl=True, ssl_ca_certs=sys.argv[2], ssl_certfile=sys.argv[3],\n\
                  ssl_keyfile=sys.argv[4], decode_responses=True)\n\
                  assert r.set('a', 'b' * 100000) and r.get('a') == 'b' * 100000\n\
                  print('all is well')";
    let files = ["ca.crt", "client.crt", "client.key"].map(|name| authority.file(name));
    let output = python
        .args(["-c", script, &port.to_string()])
        .args(files)
        .output()
        .expect("python");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("all is well"), "{text}");
}
