//! A page whose server is a mock: the test gets the other end of each bridged connection.

#![allow(dead_code)] // Each test program uses a part.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use reprise_web::{Server, Settings};
use tungstenite::WebSocket;
use tungstenite::client::IntoClientRequest;

/// Only a test that fails waits this long.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Page {
    pub address: SocketAddr,
    pub server: Server,
    /// The server's end, the browser's address and the local one.
    pub connections: Receiver<(UnixStream, SocketAddr, SocketAddr)>,
}

impl Page {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let settings = Settings {
            hosts: vec!["db.example".into()],
        };
        let (sender, connections) = mpsc::channel();
        let server = reprise_web::serve(listener, settings, move |browser, local| {
            let (ours, theirs) = UnixStream::pair()?;
            ours.set_read_timeout(Some(TIMEOUT))?;
            sender
                .send((ours, browser, local))
                .map_err(std::io::Error::other)?;
            Ok(theirs.into())
        })
        .unwrap();
        Self {
            address,
            server,
            connections,
        }
    }

    pub(crate) fn connect(&self) -> TcpStream {
        connect(self.address)
    }

    /// The whole response.
    pub(crate) fn ask(&self, request: &[u8]) -> String {
        ask(self.address, request)
    }

    pub(crate) fn get(&self, path: &str) -> String {
        self.ask(format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").as_bytes())
    }

    pub(crate) fn status(&self, request: &str) -> u16 {
        let mut stream = self.connect();
        stream.write_all(request.as_bytes()).unwrap();
        read_status(&mut stream)
    }

    /// The browser's end and the server's.
    pub(crate) fn bridge(&self) -> (WebSocket<TcpStream>, UnixStream) {
        let mut request = format!("ws://{}/socket", self.address)
            .into_client_request()
            .unwrap();
        let origin = format!("http://{}", self.address).parse().unwrap();
        request.headers_mut().insert("origin", origin);
        let (socket, _) = tungstenite::client(request, self.connect()).unwrap();
        let (server, browser, local) = self.connections.recv_timeout(TIMEOUT).unwrap();
        assert_eq!(
            (browser, local),
            (socket.get_ref().local_addr().unwrap(), self.address)
        );
        (socket, server)
    }
}

fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream
}

/// The whole response.
pub(crate) fn ask(address: SocketAddr, request: &[u8]) -> String {
    let mut stream = connect(address);
    stream.write_all(request).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

pub(crate) fn read_status(stream: &mut TcpStream) -> u16 {
    let mut start = [0; 12];
    stream.read_exact(&mut start).unwrap();
    std::str::from_utf8(&start[9..]).unwrap().parse().unwrap()
}

/// The request for a WebSocket, with these further headers.
pub(crate) fn upgrade(headers: &str) -> String {
    format!(
        "GET /socket HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n{headers}\r\n\r\n"
    )
}
