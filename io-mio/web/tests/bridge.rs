//! The bridge between a WebSocket and a mock of the server.

mod common;

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::thread;
use std::time::Duration;

use common::{Page, upgrade};
use tungstenite::{Message, WebSocket};

/// Far more than the buffers of all sockets on the way hold.
const FLOOD_BYTES: usize = 256 << 20;
/// A write that makes no progress for this long counts as held back.
const STALL: Duration = Duration::from_millis(300);

fn receive(browser: &mut WebSocket<TcpStream>, length: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while bytes.len() < length {
        bytes.extend_from_slice(&browser.read().unwrap().into_data());
    }
    bytes
}

fn rest_of(mut server: UnixStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    server.read_to_end(&mut bytes).unwrap();
    bytes
}

/// Writes until the bridge takes no more, and returns how much that was.
fn fill_towards_browser(server: &mut UnixStream) -> usize {
    server.set_write_timeout(Some(STALL)).unwrap();
    let mut written = 0;
    while let Ok(count) = server.write(&[7; 1 << 16]) {
        written += count;
        assert!(written < FLOOD_BYTES, "the bridge buffers without limit");
    }
    written
}

fn fill_towards_server(browser: &mut WebSocket<TcpStream>) {
    browser.get_ref().set_write_timeout(Some(STALL)).unwrap();
    let mut written = 0;
    while browser.send(Message::binary(vec![7; 1 << 16])).is_ok() {
        written += 1 << 16;
        assert!(written < FLOOD_BYTES, "the bridge buffers without limit");
    }
}

#[test]
fn bytes_pass_unchanged_in_both_directions() {
    let page = Page::start();
    let (mut browser, server) = page.bridge();
    let echo = thread::spawn(move || std::io::copy(&mut &server, &mut &server).unwrap());
    let bytes: Vec<u8> = (0..=255).cycle().take(1 << 20).collect();
    for length in [1, 125, 126, 65_536, bytes.len()] {
        browser
            .send(Message::binary(bytes[..length].to_vec()))
            .unwrap();
        assert!(receive(&mut browser, length) == bytes[..length]);
    }
    drop(browser);
    echo.join().unwrap();
}

#[test]
fn messages_that_arrive_together_are_all_delivered() {
    let page = Page::start();
    let (mut browser, mut server) = page.bridge();
    for message in [
        Message::text("a"),
        Message::binary(vec![]),
        Message::Ping("p".into()),
        Message::text("b"),
    ] {
        browser.write(message).unwrap();
    }
    browser.flush().unwrap();
    let mut bytes = [0; 2];
    server.read_exact(&mut bytes).unwrap();
    assert_eq!(&bytes, b"ab");
    assert_eq!(browser.read().unwrap(), Message::Pong("p".into()));
}

#[test]
fn a_browser_that_does_not_read_holds_the_server_back_and_can_still_write() {
    let page = Page::start();
    let (mut browser, mut server) = page.bridge();
    let written = fill_towards_browser(&mut server);
    browser.send(Message::text("x")).unwrap();
    server.read_exact(&mut [0]).unwrap();
    drop(server);
    assert_eq!(receive(&mut browser, written).len(), written);
    assert!(browser.read().unwrap().is_close());
}

#[test]
fn a_server_that_does_not_read_holds_the_browser_back_and_can_still_write() {
    let page = Page::start();
    let (mut browser, mut server) = page.bridge();
    fill_towards_server(&mut browser);
    server.write_all(b"x").unwrap();
    assert_eq!(receive(&mut browser, 1), b"x");
}

#[test]
fn the_last_words_of_the_server_arrive() {
    let page = Page::start();
    let (mut browser, mut server) = page.bridge();
    browser.send(Message::text("HELLO 3\r\n")).unwrap();
    server.write_all(b"-DENIED\r\n").unwrap();
    drop(server);
    assert_eq!(receive(&mut browser, 9), b"-DENIED\r\n");
    assert!(browser.read().unwrap().is_close());
}

#[test]
fn the_browser_closes_its_client_connection() {
    let page = Page::start();
    let (mut browser, server) = page.bridge();
    browser.send(Message::text("last")).unwrap();
    browser.close(None).unwrap();
    assert_eq!(rest_of(server), b"last");
    assert!(browser.read().unwrap().is_close());
}

#[test]
fn bad_frames_end_the_connection() {
    let page = Page::start();
    let frames: [&[u8]; 5] = [
        b"\x82\x01x",                                        // not masked
        b"\x83\x80\0\0\0\0",                                 // of an unknown kind
        b"\x80\x81\0\0\0\0x",                                // continues nothing
        b"\x82\xff\0\0\0\0\0\x10\0\x01\0\0\0\0",             // one byte over the limit
        b"\x82\xff\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0", // of the largest length
    ];
    for frame in frames {
        let (mut browser, server) = page.bridge();
        browser.get_mut().write_all(frame).unwrap();
        assert_eq!(rest_of(server), b"");
    }
}

#[test]
fn a_server_that_takes_no_connection_is_reported() {
    let mut page = Page::start();
    page.connections = std::sync::mpsc::channel().1;
    assert_eq!(
        page.status(&upgrade("Host: localhost\r\nOrigin: http://localhost")),
        502
    );
}

#[test]
fn dropping_the_server_frees_the_port_and_closes_all_connections() {
    let page = Page::start();
    let mut silent = page.connect();
    let (mut idle_browser, idle_server) = page.bridge();
    let (_stalled_browser, mut stalled_server) = page.bridge();
    fill_towards_browser(&mut stalled_server);
    drop(page.server);
    TcpListener::bind(page.address).unwrap();
    assert_eq!(silent.read(&mut [0]).unwrap(), 0);
    assert_eq!(rest_of(idle_server), b"");
    assert!(idle_browser.read().is_err());
    let end = stalled_server.read(&mut [0]).map_err(|error| error.kind());
    assert!(
        matches!(end, Ok(0) | Err(ErrorKind::ConnectionReset)),
        "{end:?}"
    );
}
