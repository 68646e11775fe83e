//! What `http-port` answers: the page's files, and the handshake of its WebSocket.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use socket2::Socket;
use tungstenite::handshake::server::{create_response, write_response};

use crate::connection::{Answer, Site};
use crate::request::{self, Request};
use crate::response::{Refusal, Response};
use crate::{Settings, files, guards};

const SOCKET_PATH: &str = "/socket";

pub(crate) fn site(
    settings: Settings,
    connect: impl Fn(SocketAddr, SocketAddr) -> io::Result<Socket> + Send + Sync + 'static,
) -> Site {
    let connect = move |browser: &TcpStream| {
        let server = connect(browser.peer_addr()?, browser.local_addr()?)?;
        server.set_nonblocking(true).map(|()| server)
    };
    Site {
        name: "web",
        // An open page has up to four WebSockets, and six more connections while it loads.
        connections_max: 128,
        timeout: Duration::from_secs(10),
        answer: Box::new(move |request, browser| {
            guards::check_host(request, &settings.hosts)?;
            if request.uri().path() != SOCKET_PATH {
                return file(request).map(Answer::Response);
            }
            let handshake = handshake(request)?;
            let server = connect(browser).map_err(|_| Refusal::NoServer)?;
            Ok(Answer::Upgrade { handshake, server })
        }),
    }
}

fn file(request: &Request) -> Result<Response, Refusal> {
    request::check_method(request)?;
    let file = files::find(request.uri().path()).ok_or(Refusal::NotFound)?;
    Ok(Response::ok(file.content_type, file.content))
}

fn handshake(request: &Request) -> Result<Vec<u8>, Refusal> {
    guards::check_origin(request)?;
    let mut handshake = Vec::new();
    create_response(request)
        .and_then(|response| write_response(&mut handshake, &response))
        .map_err(|_| Refusal::Malformed)?;
    Ok(handshake)
}
