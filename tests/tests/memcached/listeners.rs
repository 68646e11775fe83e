//! Who can reach the ports that are not Redis's: memcached's, the web page's and that of the metrics.

use super::{Client, both};
use reprise_tests::server::{free_port, subject_is_oracle};
use reprise_tests::subject;
use reprise_tests::tls::Authority;
use reprise_tests::wait::SOON;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpStream, UdpSocket};

/// Linux has it on the loopback interface. Protected mode takes it for another machine.
const OTHER: &str = "127.0.0.2";

fn ask_by_udp(from: &str, to: (&str, u16), request: &str) -> std::io::Result<String> {
    let socket = UdpSocket::bind((from, 0))?;
    socket.set_read_timeout(Some(SOON))?;
    socket.connect(to)?;
    socket.send(format!("id\0\0\0\x01\0\0{request}\r\n").as_bytes())?;
    let mut datagram = [0; 1500];
    let len = socket.recv(&mut datagram)?;
    Ok(String::from_utf8_lossy(&datagram[8..len]).into())
}

#[test]
fn each_listener_follows_its_address() {
    if subject_is_oracle() {
        return;
    }
    let [udp, page, metrics] = [(); 3].map(|()| free_port());
    let launch = (subject().set("bind", &format!("127.0.0.1 {OTHER}")))
        .set("memcached-udp-port", &udp.to_string())
        .set("http-port", &page.to_string())
        .set("metrics-port", &metrics.to_string());
    let (server, tcp) = both(launch.set("http-bind", OTHER).set("metrics-bind", OTHER));
    server.ok("CONFIG SET protected-mode yes");
    let open_on = |host| {
        let by_udp =
            ask_by_udp("127.0.0.1", (host, udp), "mn").is_ok_and(|reply| reply == "MN\r\n");
        (
            by_udp,
            [tcp, page, metrics].map(|port| TcpStream::connect((host, port)).is_ok()),
        )
    };
    assert_eq!(open_on(OTHER), (true, [true; 3]));
    server.ok("CONFIG SET bind 127.0.0.1 http-bind 127.0.0.1 metrics-bind 127.0.0.1");
    assert_eq!(open_on(OTHER), (false, [false; 3]));
    assert_eq!(open_on("127.0.0.1"), (true, [true; 3]));

    // A change that fails leaves all as it was.
    let _taken = UdpSocket::bind((OTHER, udp)).unwrap();
    let both_hosts = format!("127.0.0.1 {OTHER}");
    assert!(
        server
            .conn()
            .cmd(&["CONFIG", "SET", "bind", &both_hosts])
            .is_error()
    );
    assert_eq!(open_on("127.0.0.1"), (true, [true; 3]));
    assert!(TcpStream::connect((OTHER, tcp)).is_err());

    let from_outside = || ask_by_udp(OTHER, ("127.0.0.1", udp), "mn").unwrap();
    assert_eq!(from_outside(), "SERVER_ERROR DENIED\r\n");
    server.ok("CONFIG SET requirepass secret");
    assert_eq!(from_outside(), "CLIENT_ERROR unauthenticated\r\n");
}

const UPGRADE: &str = "Origin: http://localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

/// The status of the response, and the connection.
fn http(port: u16, path: &str, headers: &str) -> (String, TcpStream) {
    let mut stream = Client::connect(port).0.into_inner();
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut start = [0; 12];
    stream.read_exact(&mut start).unwrap();
    (String::from_utf8_lossy(&start[9..]).into(), stream)
}

#[test]
fn idle_connections_keep_nobody_from_the_page_or_the_metrics() {
    if subject_is_oracle() {
        return;
    }
    let [page, metrics] = [free_port(), free_port()];
    let launch = subject().set("http-port", &page.to_string());
    let server = launch.set("metrics-port", &metrics.to_string()).start();
    server.ok("CONFIG SET requirepass secret");
    let sockets: Vec<_> = (0..140).map(|_| http(page, "/socket", UPGRADE)).collect();
    assert!(sockets.iter().all(|(status, _)| status == "101"));
    assert_eq!(http(page, "/", "").0, "200");

    let _idle: Vec<_> = (0..100).map(|_| Client::connect(metrics)).collect();
    assert_eq!(http(metrics, "/metrics", "").0, "200");
}

/// Sends short commands as the page does, one at a time. Returns the first word of each reply.
fn ask_as_the_page(port: u16, commands: &[&str]) -> Vec<String> {
    let mut socket = BufReader::new(http(port, "/socket", UPGRADE).1);
    (&mut socket)
        .lines()
        .find(|line| line.as_ref().unwrap().is_empty());
    let ask = |command: &&str| {
        // A binary frame whose mask is zero.
        let head = [0x82, 0x80 + command.len() as u8 + 2, 0, 0, 0, 0];
        let frame = [&head, command.as_bytes(), b"\r\n"].concat();
        socket.get_mut().write_all(&frame).unwrap();
        let mut head = [0; 2];
        socket.read_exact(&mut head).unwrap();
        let mut reply = vec![0; head[1].into()];
        socket.read_exact(&mut reply).unwrap();
        let reply = String::from_utf8(reply).unwrap();
        reply.split_whitespace().next().unwrap().into()
    };
    commands.iter().map(ask).collect()
}

#[test]
fn ports_without_certificates_ask_for_a_password_where_all_others_need_one() {
    if subject_is_oracle() {
        return;
    }
    let (authority, page) = (Authority::new(), free_port());
    authority.issue("server");
    let launch = (authority.serve(subject(), "server", free_port()))
        .set("tls-auth-clients", "yes")
        .set("http-port", &page.to_string())
        .add("user", "certified on nopass ~* +@all")
        .add("user", "admin on >secret ~* +@all");
    let (server, memcached) = both(launch);
    assert_eq!(ask_as_the_page(page, &["SET k v"]), ["+OK"]);
    server.ok("CONFIG SET port 0");
    let (commands, expected): (Vec<_>, Vec<_>) = [
        ("SET k v", "-NOAUTH"),
        ("AUTH default any", "-WRONGPASS"),
        ("AUTH certified any", "-WRONGPASS"),
        ("AUTH admin secret", "+OK"),
        ("SET k v", "+OK"),
        ("RESET", "+RESET"),
        ("SET k v", "-NOAUTH"),
    ]
    .into_iter()
    .unzip();
    assert_eq!(ask_as_the_page(page, &commands), expected);
    let (mut client, mut reply) = (Client::connect(memcached).0, String::new());
    client.get_mut().write_all(b"delete k\r\n").unwrap();
    client.read_line(&mut reply).unwrap();
    assert_eq!(reply, "CLIENT_ERROR unauthenticated\r\n");
}
