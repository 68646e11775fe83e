//! The binary protocol.

use super::{Client, Memcached, both};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};
use reprise_tests::server::subject_is_oracle;
use reprise_tests::subject;
use reprise_tests::wait::SOON;
use std::io::{Read, Write};
use std::net::UdpSocket;
use std::os::unix::net::UnixStream;

pub(crate) const GET: u8 = 0x00;
pub(crate) const SET: u8 = 0x01;
pub(crate) const DELETE: u8 = 0x04;
pub(crate) const INCREMENT: u8 = 0x05;
pub(crate) const APPEND: u8 = 0x0e;
const NOOP: u8 = 0x0a;
const STAT: u8 = 0x10;
const SET_QUIETLY: u8 = 0x11;
const MECHANISMS: u8 = 0x20;
const LOGIN: u8 = 0x21;

pub(crate) const DENIED: u16 = 0x20;

/// The opaque number of the no-op that ends an exchange.
const LAST: [u8; 4] = *b"last";

pub(crate) fn request(opcode: u8, extras: &[u8], key: &str, value: &[u8], cas: u64) -> Vec<u8> {
    let rest = (extras.len() + key.len() + value.len()) as u32;
    let parts: [&[u8]; 9] = [
        &[0x80, opcode],
        &(key.len() as u16).to_be_bytes(),
        &[extras.len() as u8, 0, 0, 0],
        &rest.to_be_bytes(),
        &[1, 2, 3, opcode],
        &cas.to_be_bytes(),
        extras,
        key.as_bytes(),
        value,
    ];
    parts.concat()
}

pub(crate) fn set(key: &str, value: &[u8]) -> Vec<u8> {
    request(SET, &[0; 8], key, value, 0)
}

pub(crate) fn get(key: &str) -> Vec<u8> {
    request(GET, &[], key, b"", 0)
}

pub(crate) fn login(user: &str, password: &str) -> Vec<u8> {
    let value = format!("\0{user}\0{password}");
    request(LOGIN, &[], "PLAIN", value.as_bytes(), 0)
}

/// The extras of an increment or decrement.
pub(crate) fn counter(delta: u64, initial: u64, time: u32) -> Vec<u8> {
    [
        &delta.to_be_bytes()[..],
        &initial.to_be_bytes(),
        &time.to_be_bytes(),
    ]
    .concat()
}

#[derive(Debug, PartialEq)]
pub(crate) struct Response {
    /// Up to the version.
    header: [u8; 16],
    pub status: u16,
    pub cas: u64,
    /// Extras, key and value.
    pub rest: Vec<u8>,
}

fn read_response(stream: &mut impl Read) -> Option<Response> {
    let (mut header, mut cas) = ([0; 16], [0; 8]);
    stream.read_exact(&mut header).ok()?;
    stream.read_exact(&mut cas).unwrap();
    assert_eq!(header[0], 0x81, "{}", header.escape_ascii());
    let mut rest = vec![0; u32::from_be_bytes(header[8..12].try_into().unwrap()) as usize];
    stream.read_exact(&mut rest).unwrap();
    Some(Response {
        header,
        status: u16::from_be_bytes([header[6], header[7]]),
        cas: u64::from_be_bytes(cas),
        rest,
    })
}

impl Client {
    /// The responses to requests, and whether the connection is still open.
    fn exchange(&mut self, requests: &[u8]) -> (Vec<Response>, bool) {
        let mut last = request(NOOP, &[], "", b"", 0);
        last[12..16].copy_from_slice(&LAST);
        let stream = self.0.get_mut();
        stream.write_all(&[requests, &last].concat()).unwrap();
        let mut responses = Vec::new();
        while let Some(response) = read_response(&mut self.0) {
            if response.header[12..] == LAST {
                return (responses, true);
            }
            responses.push(response);
        }
        (responses, false)
    }

    /// The response to one request.
    pub(crate) fn call(&mut self, request: &[u8]) -> Response {
        self.0.get_mut().write_all(request).unwrap();
        read_response(&mut self.0).expect("a response")
    }
}

/// Asserts that our responses and memcached's are equal, except for the numbers of versions.
fn assert_same(mut both: [(Vec<Response>, bool); 2], what: &str) {
    for response in both.iter_mut().flat_map(|(responses, _)| responses) {
        response.cas = response.cas.min(1);
    }
    assert_eq!(both[0], both[1], "{what}");
}

#[test]
fn random_requests_get_the_responses_of_memcached() {
    let Some((ours, real)) = Memcached::ours(&[]).zip(Memcached::real()) else {
        return;
    };
    let mut clients = [ours.1, real.1].map(Client::connect);
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut below = |count: usize| random.next_u32() as usize % count;
    // The last two are Unix times: one that is past, and one after 2038.
    let times: [u32; 5] = [0, 0, 1000, 1_000_000_000, 3_000_000_000];
    let on_items: Vec<u8> = [
        0..=6,
        9..=9,
        0x0c..=0x0f,
        0x11..=0x16,
        0x19..=0x1a,
        0x1c..=0x1e,
        0x23..=0x24,
    ]
    .into_iter()
    .flatten()
    .collect();
    for step in 0..4000 {
        let (opcode, key) = (on_items[below(on_items.len())], ["a", "b c"][below(2)]);
        let (time, value) = (times[below(5)], [&b"99"[..], b"\x80\x81", b"x"][below(3)]);
        let (extras, value) = match opcode {
            1..=3 | 0x11..=0x13 => (
                [[0xff, 0, 0, step as u8], time.to_be_bytes()].concat(),
                value,
            ),
            0x0e | 0x0f | 0x19 | 0x1a => (vec![], value),
            5 | 6 | 0x15 | 0x16 => {
                let time = [time, u32::MAX][below(2)];
                (counter([9, u64::MAX][below(2)], 7, time), &b""[..])
            }
            0x1c..=0x1e | 0x23 | 0x24 => (time.to_be_bytes().into(), &b""[..]),
            _ => (vec![], &b""[..]),
        };
        let version = below(4);
        let responses = clients.each_mut().map(|client| {
            let cas = match version {
                0 => client.call(&get(key)).cas,
                1 => 4_000_000_000,
                _ => 0,
            };
            let responses = client.exchange(&request(opcode, &extras, key, value, cas));
            // In place, memcached pads a number that gets shorter.
            let item = client.call(&get(key));
            if item.status == 0 && item.rest[4..].ends_with(b" ") {
                let extras = [&item.rest[..4], &[0; 4]].concat();
                client.call(&request(SET, &extras, key, item.rest[4..].trim_ascii(), 0));
            }
            responses
        });
        let what = format!("step {step}: {opcode:#x} {extras:?} {value:?} {version}");
        assert_same(responses, &what);
    }
}

#[test]
fn each_opcode_with_wrong_lengths_is_answered_as_by_memcached() {
    let Some((ours, real)) = Memcached::ours(&[]).zip(Memcached::real()) else {
        return;
    };
    let compare = |bytes: &[u8]| {
        let responses = [ours.1, real.1].map(|port| Client::connect(port).exchange(bytes));
        assert_same(responses, &bytes[..24].escape_ascii().to_string());
    };
    let long_key = "k".repeat(251);
    compare(&request(0x1b, &[], "", b"unknown opcode", 0));
    for opcode in (0..=0x24).filter(|opcode| ![0x1b, 0x1f].contains(opcode)) {
        compare(&request(opcode, &[0; 3], "k", b"", 0));
        compare(&request(opcode, &[], &long_key, b"", 0));
        // (Versions and statistics differ.)
        if ![0x0b, STAT].contains(&opcode) {
            compare(&request(opcode, &[], "", b"", 0));
        }
    }
    compare(&[set("k", b""), get("k")].concat());
    compare(&request(STAT, &[], "nonsense", b"", 0));
    compare(&request(STAT, &[], "reset", b"", 0));
    compare(&[set("k", b"old"), set("k", &vec![0x80; 2 << 20]), get("k")].concat());
}

#[test]
fn users_log_in_by_sasl_and_pass_the_gates() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject());
    let mechanisms = request(MECHANISMS, &[], "", b"", 0);
    assert_eq!(Client::connect(port).call(&mechanisms).status, 0x81);
    let mut admin = server.conn();
    admin.ok("ACL SETUSER web on >pw ~web:* +@all");
    admin.ok("CONFIG SET requirepass secret");

    let (responses, is_open) = Client::connect(port).exchange(&set("web:a", b"1"));
    assert_eq!((responses[0].status, is_open), (DENIED, false));
    let mut client = Client::connect(port);
    assert_eq!(client.call(&mechanisms).rest, b"PLAIN");
    assert_eq!(client.call(&login("web", "secret")).status, DENIED);
    assert_eq!(client.call(&login("web", "pw")).rest, b"Authenticated");
    assert_eq!(client.call(&get("web:a")).status, 1);
    assert_eq!(client.call(&set("web:a", b"1")).status, 0);
    assert_eq!(admin.ok("GET web:a").text(), "1");
    let refused = client.call(&request(SET_QUIETLY, &[0; 8], "other", b"1", 0));
    assert!(refused.status == DENIED && refused.rest.starts_with(b"NOPERM"));
    assert_eq!(client.call(&login("", "secret")).status, 0);
    assert_eq!(client.call(&set("other", b"1")).status, 0);

    admin.ok("CONFIG SET maxmemory 1");
    assert_eq!(client.call(&set("other", b"2")).status, 0x82);
    assert_eq!(client.call(&get("other")).status, 1);
    admin.ok("CONFIG SET maxmemory 0 min-replicas-to-write 1");
    let refused = client.call(&set("other", b"2"));
    assert!(refused.status == 0x86 && refused.rest.starts_with(b"NOREPLICAS"));
}

#[test]
fn it_is_spoken_on_the_unix_socket_and_by_udp() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject().set("memcached-unixsocket", "m.sock"));
    let mut unix = UnixStream::connect(server.path("m.sock")).unwrap();
    unix.write_all(&set("k", b"value")).unwrap();
    assert_eq!(read_response(&mut unix).unwrap().status, 0);

    server.ok(&format!("CONFIG SET memcached-udp-port {port}"));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    // What is incomplete is not executed.
    let cut = &set("k", &[0; 24])[..33];
    for requests in [cut, b"set k 0 0 4\r\n", &get("k")] {
        let datagram = [b"id\0\0\0\x01\0\0", requests].concat();
        socket.send_to(&datagram, ("127.0.0.1", port)).unwrap();
    }
    let mut datagram = [0; 1500];
    let len = socket.recv(&mut datagram).unwrap();
    let mut payload = &datagram[8..len];
    assert_eq!(read_response(&mut payload).unwrap().rest, b"\0\0\0\0value");
    assert_eq!(payload, b"");
}

#[test]
fn a_connection_keeps_to_one_protocol() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject());
    let is_refused = |mut client: Client, bytes: &[u8]| {
        client.0.get_mut().write_all(bytes).unwrap();
        let mut reply = String::new();
        client.0.read_to_string(&mut reply).is_ok() && reply.contains("binary protocol")
    };
    let (mut binary, mut text) = (Client::connect(port), Client::connect(port));
    binary.call(&get("k"));
    text.ask("get k|");
    assert!(is_refused(binary, b"set k 0 0 1\r\na\r\n"));
    assert!(is_refused(text, &set("k", b"a")));
    server.ok("CONFIG SET memcached-protocol ascii");
    assert!(is_refused(Client::connect(port), &set("k", b"a")));
    server.ok("CONFIG SET memcached-protocol binary");
    assert!(is_refused(Client::connect(port), b"set k 0 0 1\r\na\r\n"));
    assert_eq!(Client::connect(port).call(&get("k")).status, 1);
}
