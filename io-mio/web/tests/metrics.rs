//! The endpoint for metrics, with a mock in the server's place.

mod common;

use std::net::TcpListener;

use common::ask;

/// The response to one request, if the server has this text.
fn response(text: Option<&'static str>, request: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let _server = reprise_web::serve_metrics(listener, move || text.map(String::from)).unwrap();
    ask(address, request.as_bytes())
}

#[test]
fn scrapers_need_no_known_host() {
    for request in [
        "GET /metrics HTTP/1.1\r\nHost: any.example\r\n\r\n",
        "GET /metrics?a=b HTTP/1.0\n\n",
    ] {
        let response = response(Some("up 1\n"), request);
        assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
        assert!(response.contains("Type: text/plain; version=0.0.4; charset=utf-8\r\n"));
        assert!(response.ends_with("\r\n\r\nup 1\n"), "{response}");
    }
}

#[test]
fn head_gets_the_length_without_the_text() {
    let response = response(Some("up 1\n"), "HEAD /metrics HTTP/1.1\r\n\r\n");
    assert!(response.contains("Content-Length: 5\r\n"), "{response}");
    assert!(response.ends_with("\r\n\r\n"), "{response}");
}

#[test]
fn other_requests_are_refused() {
    for (line, status) in [
        ("GET / HTTP/1.1", "404"),
        ("GET /socket HTTP/1.1", "404"),
        ("POST /metrics HTTP/1.1", "405"),
        ("GET /metrics", "400"),
        ("PING", "400"),
        ("GET /metrics HTTP/2", "400"),
        ("GET /metrics HTTP/1.1", "503"),
    ] {
        let response = response(None, &format!("{line}\r\n\r\n"));
        assert_eq!(&response[9..12], status, "{line}");
    }
}
