//! What is served, to whom, and within which limits.

mod common;

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use common::{Page, TIMEOUT, read_status, upgrade};
use tungstenite::WebSocket;

#[test]
fn every_file_of_the_page_is_served() {
    fn check(page: &Page, folder: &Path, prefix: &str) {
        for entry in folder.read_dir().unwrap().map(Result::unwrap) {
            let path = format!("{prefix}/{}", entry.file_name().to_str().unwrap());
            if entry.path().is_dir() {
                check(page, &entry.path(), &path);
            } else {
                let content = std::fs::read_to_string(entry.path()).unwrap();
                assert!(
                    page.get(&path).ends_with(&content),
                    "{path} is missing in files.rs"
                );
            }
        }
    }
    check(
        &Page::start(),
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("page"),
        "",
    );
}

#[test]
fn the_views_of_registered_types_are_served_with_all_that_they_import() {
    let (page, folder) = (Page::start(), Path::new("/keys/types"));
    let list = page.get("/keys/types/registered.js");
    for module in reprise_engine::registry::MODULES {
        assert!(list.contains(&format!("from \"./{}.js\";", module.name)));
        let view = page.get(&format!("/keys/types/{}.js", module.name));
        assert!(view.contains("text/javascript") && view.ends_with(module.web_view));
        for import in module.web_view.split(" from \"").skip(1) {
            let mut path = folder.to_owned();
            for step in import[..import.find('"').unwrap()].split('/') {
                match step {
                    "." => {}
                    ".." => assert!(path.pop()),
                    name => path.push(name),
                }
            }
            let path = path.to_str().unwrap();
            assert!(page.get(path).starts_with("HTTP/1.1 200"), "{path}");
        }
    }
}

#[test]
fn nothing_else_is_served() {
    let page = Page::start();
    for path in [
        "/../Cargo.toml",
        "/%2e%2e/Cargo.toml",
        "//index.html",
        "/keys/",
        "/socket/",
    ] {
        assert!(page.get(path).starts_with("HTTP/1.1 404"), "{path}");
    }
    assert_eq!(
        page.status("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx"),
        405
    );
}

#[test]
fn head_gets_the_headers_of_get() {
    let page = Page::start();
    let head = page.ask(b"HEAD /?query HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert!(head.contains("Content-Type: text/html") && head.ends_with("\r\n\r\n"));
    assert!(page.get("/").starts_with(&head));
}

#[test]
fn responses_confine_the_page() {
    let page = Page::start();
    for response in [page.get("/"), page.get("/missing")] {
        let (head, _) = response.split_once("\r\n\r\n").unwrap();
        for part in [
            "default-src 'none'",
            "script-src 'self';",
            "frame-ancestors 'none'",
            "nosniff",
        ] {
            assert!(head.contains(part), "{part}");
        }
        assert!(!head.contains("unsafe-"));
    }
}

#[test]
fn only_addresses_and_known_names_are_hosts() {
    let page = Page::start();
    let status = |host| page.status(&format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n"));
    for host in [
        "localhost",
        "LOCALHOST:1",
        "127.0.0.1:8080",
        "[::1]",
        "[::1]:80",
        "DB.example:443",
    ] {
        assert_eq!(status(host), 200, "{host}");
    }
    for host in [
        "other.example",
        "localhost.other.example",
        "127.0.0.1.example",
        "a@localhost",
        "[x]",
        "",
    ] {
        assert_eq!(status(host), 403, "{host}");
    }
    for host in [
        "localhost:x",
        "localhost:99999",
        "localhost\r\nHost: localhost",
    ] {
        assert_eq!(status(host), 400, "{host}");
    }
    assert_eq!(page.status("GET / HTTP/1.1\r\n\r\n"), 400);
}

#[test]
fn the_page_may_open_a_socket_also_through_a_proxy() {
    let page = Page::start();
    for headers in [
        "Host: localhost:8080\r\nOrigin: http://localhost:8080",
        "Host: [::1]:8080\r\nOrigin: http://[::1]:8080",
        "Host: db.example\r\nOrigin: https://db.example\r\nX-Forwarded-Proto: https",
        "Host: db.example:443\r\nOrigin: https://db.example",
    ] {
        assert_eq!(page.status(&upgrade(headers)), 101, "{headers}");
    }
}

#[test]
fn other_origins_never_reach_the_server() {
    let page = Page::start();
    for headers in [
        "Host: localhost:8080",
        "Host: localhost:8080\r\nOrigin: null",
        "Host: localhost:8080\r\nOrigin: http://other.example:8080",
        "Host: localhost:8080\r\nOrigin: http://localhost:8081",
        "Host: localhost:8080\r\nOrigin: http://localhost",
        "Host: localhost:8080\r\nOrigin: file://localhost:8080",
        "Host: localhost:8080\r\nOrigin: https://db.example",
        "Host: localhost\r\nOrigin: http://localhost\r\nOrigin: http://other.example",
        "Host: db.example\r\nOrigin: http://db.example\r\nX-Forwarded-Proto: https",
        "Host: rebound.example\r\nOrigin: http://rebound.example",
    ] {
        assert_eq!(page.status(&upgrade(headers)), 403, "{headers}");
    }
    assert!(page.connections.try_recv().is_err());
}

#[test]
fn malformed_requests_are_refused() {
    let page = Page::start();
    let own = "Host: localhost\r\nOrigin: http://localhost";
    for request in [
        "*1\r\n$4\r\nPING\r\n".into(),
        "\x16\x03\x01\x02\0".into(),
        "GET http://other.example/ HTTP/1.1\r\nHost: localhost\r\n\r\n".into(),
        format!("GET /socket HTTP/1.1\r\n{own}\r\n\r\n"),
        upgrade(own).replace("Version: 13", "Version: 8"),
        upgrade(own) + "early",
    ] {
        assert_eq!(page.status(&request), 400, "{request}");
    }
    assert!(page.connections.try_recv().is_err());
}

#[test]
fn heads_are_limited() {
    let page = Page::start();
    for headers in [
        format!("A: {}\r\n", "a".repeat(40_000)),
        "A: a\r\n".repeat(200),
    ] {
        assert_eq!(
            page.status(&format!(
                "GET / HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n"
            )),
            431
        );
    }
}

#[test]
fn a_request_that_trickles_is_cut_off() {
    let page = Page::start();
    let mut stream = page.connect();
    stream
        .set_read_timeout(Some(Duration::from_millis(200)))
        .unwrap();
    stream.write_all(b"GET /").unwrap();
    let start = Instant::now();
    while stream
        .read(&mut [0])
        .is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    {
        assert!(start.elapsed() < TIMEOUT);
        let _ = stream.write(b"a");
    }
}

/// A WebSocket that has got these replies.
fn answered(page: &Page, replies: &str) -> (WebSocket<TcpStream>, UnixStream) {
    let (mut browser, mut server) = page.bridge();
    assert_carries(&mut browser, &mut server, replies);
    (browser, server)
}

fn assert_carries(browser: &mut WebSocket<TcpStream>, server: &mut UnixStream, replies: &str) {
    server.write_all(replies.as_bytes()).unwrap();
    assert_eq!(browser.read().unwrap().into_data(), replies.as_bytes());
}

#[test]
fn connections_that_do_not_log_in_keep_nobody_out() {
    let page = Page::start();
    let (mut browser, mut server) = answered(&page, "-WRONGPASS no\r\n%0\r\n");
    let refused = "-NOAUTH Authentication required.\r\n+RESET\r\n";
    let mut strangers: Vec<_> = (0..130).map(|_| answered(&page, refused)).collect();
    assert!(page.get("/").starts_with("HTTP/1.1 200"));
    // The oldest has lost its place, and its connection to the server.
    assert_eq!(strangers[0].1.read(&mut [0]).unwrap(), 0);
    let _silent: Vec<_> = (0..130).map(|_| page.connect()).collect();
    assert!(page.get("/").starts_with("HTTP/1.1 200"));
    answered(&page, "%0\r\n");
    assert_carries(&mut browser, &mut server, ":1\r\n");
}

#[test]
fn connections_are_limited_and_their_places_come_free() {
    let page = Page::start();
    let bridges: Vec<_> = (0..128).map(|_| answered(&page, "%0\r\n")).collect();
    assert_eq!(read_status(&mut page.connect()), 503);
    drop(bridges);
    let start = Instant::now();
    loop {
        let (mut stream, mut response) = (page.connect(), String::new());
        let _ = stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
        let _ = stream.read_to_string(&mut response);
        if response.starts_with("HTTP/1.1 200") {
            break;
        }
        assert!(start.elapsed() < TIMEOUT);
    }
}
