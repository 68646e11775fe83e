//! One connection of a browser: a single request, which gets a file or a refusal, or becomes a bridge.

use std::io::{self, Write};
use std::net::{Shutdown, TcpStream};
use std::time::{Duration, Instant};

use socket2::Socket;
use tungstenite::handshake::server::{create_response, write_response};
use tungstenite::http::Method;

use crate::places::Place;
use crate::request::{self, Request};
use crate::response::{Refusal, Response};
use crate::wait::TimedStream;
use crate::{Shared, bridge, files, guards};

/// For the whole head of a request, however it trickles in; and once more for the response.
const TIMEOUT: Duration = Duration::from_secs(10);
const LINGER: Duration = Duration::from_secs(1);
const SOCKET_PATH: &str = "/socket";

enum Answer {
    Bytes(Vec<u8>),
    Upgrade { handshake: Vec<u8>, server: Socket },
}

pub(crate) fn serve(place: &Place, shared: &Shared) -> io::Result<()> {
    let stream = place.stream();
    let within = |time| TimedStream {
        stream,
        waiter: &shared.waiter,
        deadline: Instant::now() + time,
    };
    stream.set_nodelay(true)?;
    let answer = request::read(&mut within(TIMEOUT))?
        .and_then(|request| answer(&request, stream, shared))
        .unwrap_or_else(|refusal| Answer::Bytes(refusal.response().to_bytes()));
    match answer {
        Answer::Bytes(bytes) => within(TIMEOUT).write_all(&bytes)?,
        Answer::Upgrade { handshake, server } => {
            within(TIMEOUT).write_all(&handshake)?;
            bridge::run(place, server, &shared.waiter)?;
        }
    }
    // To close with unread input would reset the connection, and the browser might lose what was sent last.
    stream.shutdown(Shutdown::Write)?;
    io::copy(&mut within(LINGER), &mut io::sink()).map(drop)
}

fn answer(request: &Request, stream: &TcpStream, shared: &Shared) -> Result<Answer, Refusal> {
    guards::check_host(request, &shared.settings.hosts)?;
    if request.uri().path() == SOCKET_PATH {
        return upgrade(request, stream, shared);
    }
    let file = files::find(request.uri().path()).map(Response::file);
    match *request.method() {
        Method::GET => Ok(Answer::Bytes(file.ok_or(Refusal::NotFound)?.to_bytes())),
        Method::HEAD => {
            let response = file.unwrap_or(Refusal::NotFound.response());
            Ok(Answer::Bytes(response.head().into_bytes()))
        }
        _ => Err(Refusal::Method),
    }
}

fn upgrade(request: &Request, stream: &TcpStream, shared: &Shared) -> Result<Answer, Refusal> {
    guards::check_origin(request)?;
    let mut handshake = Vec::new();
    create_response(request)
        .and_then(|response| write_response(&mut handshake, &response))
        .map_err(|_| Refusal::Malformed)?;
    let server = connect(stream, shared).map_err(|_| Refusal::NoServer)?;
    Ok(Answer::Upgrade { handshake, server })
}

fn connect(stream: &TcpStream, shared: &Shared) -> io::Result<Socket> {
    let server = (shared.connect)(stream.peer_addr()?, stream.local_addr()?)?;
    server.set_nonblocking(true)?;
    Ok(server)
}
