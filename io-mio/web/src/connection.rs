//! One connection: a single request, which gets a response or becomes a bridge.

use std::io::{self, Write};
use std::net::{Shutdown, TcpStream};
use std::time::{Duration, Instant};

use socket2::Socket;
use tungstenite::http::Method;

use crate::places::AdmittedConnection;
use crate::request::{self, Request};
use crate::response::{Refusal, Response};
use crate::wait::TimedStream;
use crate::{Shared, bridge};

const LINGER: Duration = Duration::from_secs(1);

/// What a port serves, and within which limits.
pub(crate) struct Site {
    /// The name of its threads.
    pub(crate) name: &'static str,
    pub(crate) connections_max: usize,
    /// For the whole head of a request, however it trickles in; and once more for the response.
    pub(crate) timeout: Duration,
    pub(crate) answer: Box<Handler>,
}

type Handler = dyn Fn(&Request, &TcpStream) -> Result<Answer, Refusal> + Send + Sync;

pub(crate) enum Answer {
    Response(Response),
    Upgrade { handshake: Vec<u8>, server: Socket },
}

pub(crate) fn serve(
    place: &AdmittedConnection,
    Shared { site, waiter }: &Shared,
) -> io::Result<()> {
    let stream = place.stream();
    let within = |time| TimedStream {
        stream,
        waiter,
        deadline: Instant::now() + time,
    };
    stream.set_nodelay(true)?;
    let request = request::read(&mut within(site.timeout))?;
    let is_head = matches!(&request, Ok(request) if request.method() == Method::HEAD);
    let answer = request.and_then(|request| (site.answer)(&request, stream));
    let mut out = within(site.timeout);
    match answer.unwrap_or_else(|refusal| Answer::Response(refusal.response())) {
        Answer::Response(response) if is_head => out.write_all(response.head().as_bytes())?,
        Answer::Response(response) => out.write_all(&response.to_bytes())?,
        Answer::Upgrade { handshake, server } => {
            out.write_all(&handshake)?;
            bridge::run(place, server, waiter)?;
        }
    }
    // To close with unread input would reset the connection, and the peer might lose what was sent last.
    stream.shutdown(Shutdown::Write)?;
    io::copy(&mut within(LINGER), &mut io::sink()).map(drop)
}
