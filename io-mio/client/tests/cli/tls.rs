//! TLS: whom the tool trusts, and how it identifies itself.

use crate::program::cli;
use crate::transfers::bulky_commands;
use reprise_tests::server::free_port;
use reprise_tests::subject;
use reprise_tests::tls::Authority;

#[test]
fn the_certificate_must_be_trusted_and_for_the_host() {
    let (authority, stranger, port) = (Authority::new(), Authority::new(), free_port());
    authority.issue("db.test");
    // The certificate is for 127.0.0.1, and not for this other address of the loopback interface.
    let launch = subject().set("bind", "127.0.0.1 127.0.0.2");
    let _server = authority.serve(launch, "db.test", port).start();
    let ping = |trusted: &Authority, args| {
        let call = cli(port, "--tls --cacert").arg(trusted.path("ca.crt"));
        call.args(args).args("ping")
    };
    assert_eq!(ping(&authority, "").ok(), "PONG\n");
    assert!(
        ping(&authority, "-h 127.0.0.2")
            .fails()
            .contains("not for 127.0.0.2")
    );
    assert!(
        ping(&authority, "--sni other.test")
            .fails()
            .contains("not for other.test")
    );
    assert_eq!(
        ping(&authority, "-h 127.0.0.2 --sni db.test").ok(),
        "PONG\n"
    );
    assert_eq!(
        ping(&authority, "-h 127.0.0.2 --no-verify-hostname").ok(),
        "PONG\n"
    );
    ping(&stranger, "--no-verify-hostname").fails();
    assert_eq!(ping(&stranger, "--insecure").ok(), "PONG\n");
    cli(port, "ping").fails();
}

#[test]
fn a_client_certificate_opens_every_mode() {
    let (authority, port) = (Authority::new(), free_port());
    authority.issue("server");
    authority.issue("client");
    let launch = authority.serve(subject(), "server", port);
    let server = launch.set("tls-auth-clients", "yes").start();
    cli(port, "--tls --cacert")
        .arg(authority.path("ca.crt"))
        .args("ping")
        .fails();

    let call = |args| cli(port, &authority.cli_options("client").join(" ")).args(args);
    let piped = call("--pipe").input(bulky_commands()).ok();
    assert!(piped.ends_with("errors: 0, replies: 100\n"));
    assert!(call("--rdb -").ok().starts_with("REDIS"));
    let mut subscriber = call("").start();
    subscriber.write("subscribe news\n");
    subscriber.expect("news\n1\n");
    server.ok("PUBLISH news hello");
    subscriber.expect("hello\n");
}
