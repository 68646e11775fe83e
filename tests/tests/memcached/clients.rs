//! Real clients and tools, with their default settings.

use super::{Client, Memcached, both};
use reprise_tests::server::{free_port, subject_is_oracle};
use reprise_tests::skip::installed;
use reprise_tests::subject;
use reprise_tests::tls::Authority;
use std::collections::BTreeSet;
use std::process::Command;

const TOOL: &str = "/usr/share/memcached/scripts/memcached-tool";

/// What a program prints, which must succeed.
fn output(program: &str, args: &[&str]) -> String {
    // (Some of them wait for ever for a reply.)
    let done = Command::new("timeout")
        .args(["60", program])
        .args(args)
        .output()
        .unwrap();
    let [out, errors] = [&done.stdout, &done.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(done.status.success(), "{program}: {out}{errors}");
    out.into()
}

fn has_php() -> bool {
    !subject_is_oracle() && installed("PHP's memcached", "php", &["--ri", "memcached"])
}

fn has_dalli() -> bool {
    !subject_is_oracle() && installed("Dalli", "ruby", &["-e", "require 'dalli'"])
}

#[test]
fn memccapable_passes() {
    if subject_is_oracle() || !installed("libmemcached's tools", "memcping", &["--version"]) {
        return;
    }
    let (_server, port) = both(subject());
    let args = ["-h", "127.0.0.1", "-t", "20", "-p", &port.to_string()];
    let report = output("memccapable", &args);
    assert!(report.contains("All tests passed"), "{report}");
}

#[test]
fn tools_list_and_copy_the_items() {
    if subject_is_oracle()
        || !installed("libmemcached's tools", "memcping", &["--version"])
        || Memcached::real().is_none()
    {
        return;
    }
    let (server, port) = both(subject());
    let keys: BTreeSet<_> = (0..3000).map(|n| format!("k%{n}:ü")).collect();
    let sets = keys.iter().map(|key| format!("ms {key} 2 F7 T3000 q|ab|"));
    Client::connect(port).ask(&sets.collect::<String>());
    server.ok("HSET hash f v");
    let address = format!("127.0.0.1:{port}");

    let listed = output("memcdump", &[&format!("--servers={address}")]);
    assert_eq!(listed.lines().count(), keys.len());
    let table = output(TOOL, &[&address, "display"]);
    assert!(table.lines().nth(1).unwrap().contains(" 3001 "), "{table}");

    let dump = output(TOOL, &[&address, "dump"]);
    let (copy, copy_port) = both(subject());
    assert_eq!(
        Client::connect(copy_port).ask(&dump),
        "STORED|".repeat(keys.len())
    );
    let item = Client::connect(copy_port).ask("get k%9:ü|");
    assert_eq!(item, "VALUE k%9:ü 7 2|ab|END|");
    assert!((2900..=3001).contains(&copy.ok("TTL k%9:ü").int().unwrap()));
}

#[test]
fn php_keeps_its_sessions() {
    if !has_php() {
        return;
    }
    let (server, port) = both(subject());
    let visit = |login: &[&str]| {
        let path = format!("-dsession.save_path=127.0.0.1:{port}");
        // (The second time the session is unchanged, and only touched.)
        let code =
            "session_id('abc'); session_start(); $n = $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;
                    session_write_close(); session_start(); session_write_close(); echo $n;";
        let args = [
            "-ddisplay_errors=1",
            "-dsession.save_handler=memcached",
            &path,
            "-r",
            code,
        ];
        output("php", &[login, &args].concat())
    };
    assert_eq!([visit(&[]), visit(&[])], ["1", "2"]);
    assert_eq!(server.ok("GET memc.sess.key.abc").text(), "n|i:2;");
    server.ok("CONFIG SET requirepass secret");
    let login = [
        "-dmemcached.sess_sasl_username=default",
        "-dmemcached.sess_sasl_password=secret",
    ];
    assert_eq!(visit(&login), "3");
}

#[test]
fn dalli_works() {
    if !has_dalli() {
        return;
    }
    let authority = Authority::new();
    authority.issue("server");
    let tls_port = free_port();
    let launch = authority.serve(subject(), "server", 0);
    let (server, port) = both(launch.set("memcached-tls-port", &tls_port.to_string()));
    let run = |port: u16, options: &str| {
        // (Dalli 3.0 cannot get several keys at once with TLS.)
        let read = match port == tls_port {
            true => "[c.get('a'), c.get('b')]",
            false => "c.get_multi('a', 'b', 'c').values",
        };
        let code = format!(
            "require 'dalli'; require 'openssl'; Dalli.logger.level = Logger::ERROR
             tls = OpenSSL::SSL::SSLContext.new; tls.set_params(ca_file: '{}')
             c = Dalli::Client.new('localhost:{port}', socket_timeout: 20, {options})
             c.flush; c.set('a', [1]); c.cas('a') {{ |list| list + [2] }}; c.multi {{ c.set('b', 3, 99) }}
             p [{read}, c.incr('n', 2, 0, 5), c.incr('n', 2), c.add('b', 4), c.touch('b', 9),
                c.gat('b', 9), c.delete('b'), c.stats.values[0]['curr_items']]",
            authority.file("ca.crt")
        );
        let expected = "[[[1, 2], 3], 5, 7, false, true, 3, true, \"2\"]\n";
        assert_eq!(output("ruby", &["-e", &code]), expected, "{options}");
    };
    let login = "username: 'default', password: 'secret'";
    run(port, "");
    run(port, login);
    server.ok("CONFIG SET requirepass secret");
    run(port, login);
    run(tls_port, &format!("{login}, ssl_context: tls"));
}
