//! The endpoint for Prometheus: `GET /metrics` on `metrics-port`, by HTTP/1.1, with one request for each connection.
//!
//! The poll loop accepts connections and renders the text. A short-lived thread for each connection reads the request
//! and writes the response, because a peer may take up to [`TIMEOUT`] for either. With more than [`MAX_REQUESTS`]
//! connections an old one is closed, so that idle ones cannot keep Prometheus out.
//!
//! Sources: RFC 9112, <https://prometheus.io/docs/instrumenting/exposition_formats/>.

use crate::listen;
use crate::log::words;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token, Waker};
use reprise_engine::config::Config;
use reprise_web::places::{Place, Places};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of requests at the same time.
const MAX_REQUESTS: usize = 32;
/// Time limit for reading a request, and for writing the response.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a request's head.
const MAX_HEAD_BYTES: usize = 8 * 1024;

/// A thread's request for the text; the answer is sent to this channel.
type TextRequest = SyncSender<String>;

/// The poll loop's side of the endpoint.
pub struct Endpoint {
    listener: Option<TcpListener>,
    /// There may be connections to accept.
    pub ready: bool,
    questions: Receiver<TextRequest>,
    handler: RequestHandler,
    places: Places,
}

/// What a thread needs to handle a request.
#[derive(Clone)]
struct RequestHandler {
    questions: Sender<TextRequest>,
    waker: Arc<Waker>,
}

impl Endpoint {
    /// An endpoint that does not listen yet. Threads wake `waker` when they need the text.
    pub fn new(waker: Arc<Waker>) -> Endpoint {
        let (sender, questions) = channel();
        let handler = RequestHandler {
            questions: sender,
            waker,
        };
        Endpoint {
            listener: None,
            ready: false,
            questions,
            handler,
            places: Places::new(MAX_REQUESTS),
        }
    }

    /// Listens on the configured port, and closes the old listener.
    ///
    /// # Errors
    /// The line for the log.
    pub fn listen(
        &mut self,
        config: &Config,
        registry: &Registry,
        token: Token,
    ) -> Result<(), String> {
        self.listener = None;
        let (host, port) = (&config.metrics_bind, config.metrics_port);
        if port == 0 {
            return Ok(());
        }
        let opened = listen::socket(host, port, config).and_then(|socket| {
            let listener = TcpListener::from(socket);
            let fd = listener.as_raw_fd();
            registry.register(&mut SourceFd(&fd), token, Interest::READABLE)?;
            Ok(listener)
        });
        let opened = opened.map_err(|error| {
            format!(
                "Could not create the listening socket for metrics {host}:{port}: {}",
                words(&error)
            )
        })?;
        self.listener = Some(opened);
        self.ready = true;
        Ok(())
    }

    /// Accepts all waiting connections.
    pub fn accept(&mut self) {
        let Some(listener) = self.listener.as_ref().filter(|_| self.ready) else {
            // An event of a listener that is closed.
            self.ready = false;
            return;
        };
        for _ in 0..MAX_REQUESTS {
            match listener.accept() {
                Ok((stream, peer)) => {
                    if let Ok(place) = self.places.take(stream, peer) {
                        self.handler.spawn_handler(place);
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => {
                    self.ready = false;
                    return;
                }
            }
        }
    }

    /// Sends the text to the threads that need it.
    pub fn answer(&self, render: impl FnOnce() -> String) {
        let waiting: Vec<TextRequest> = self.questions.try_iter().collect();
        if waiting.is_empty() {
            return;
        }
        let text = render();
        for question in waiting {
            let _ = question.try_send(text.clone());
        }
    }
}

impl RequestHandler {
    fn spawn_handler(&self, place: Arc<Place>) {
        let handler = self.clone();
        let thread = thread::Builder::new().name("metrics".into());
        // Errors are ignored: they concern only this peer.
        let _ = thread.spawn(move || handler.serve(place.stream()));
    }

    fn serve(&self, stream: &TcpStream) -> io::Result<()> {
        stream.set_nonblocking(false)?;
        let head = match read_head(stream)? {
            Some(head) => head,
            None => {
                return write(stream, &answer("431 Request Header Fields Too Large", ""));
            }
        };
        let reply = match target_of(&head) {
            Target::Text { body } => match self.text() {
                Some(text) => {
                    let whole = answer("200 OK", &text);
                    let head = whole.len() - text.len();
                    whole[..if body { whole.len() } else { head }].to_owned()
                }
                None => answer("503 Service Unavailable", "The server is busy.\n"),
            },
            Target::Nothing(status) => answer(status, "Metrics are at /metrics.\n"),
        };
        write(stream, &reply)
    }

    fn text(&self) -> Option<String> {
        let (sender, receiver) = sync_channel(1);
        self.questions.send(sender).ok()?;
        self.waker.wake().ok()?;
        receiver.recv_timeout(TIMEOUT).ok()
    }
}

/// Reads the head of a request; `None` if it is too long.
fn read_head(mut stream: &TcpStream) -> io::Result<Option<Vec<u8>>> {
    let deadline = Instant::now() + TIMEOUT;
    let mut head = Vec::new();
    let mut buffer = [0; 1024];
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_read_timeout(Some(left))?;
        let n = match stream.read(&mut buffer) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(n) => n,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        head.extend_from_slice(&buffer[..n]);
        if head.windows(4).any(|end| end == b"\r\n\r\n")
            || head.windows(2).any(|end| end == b"\n\n")
        {
            return Ok(Some(head));
        }
        if head.len() > MAX_HEAD_BYTES {
            return Ok(None);
        }
    }
}

/// What a request asks for.
#[derive(Debug, PartialEq, Eq)]
enum Target {
    /// The metrics, or only the head of the response.
    Text { body: bool },
    /// Anything else: the response has this status.
    Nothing(&'static str),
}

fn target_of(head: &[u8]) -> Target {
    let line = head.split(|&b| b == b'\n').next().unwrap_or_default();
    let mut words = line.trim_ascii_end().split(|&b| b == b' ');
    let (method, target, version) = (words.next(), words.next(), words.next());
    let (Some(method), Some(target), Some(version), None) = (method, target, version, words.next())
    else {
        return Target::Nothing("400 Bad Request");
    };
    if !version.starts_with(b"HTTP/1.") {
        return Target::Nothing("400 Bad Request");
    }
    let path = target.split(|&b| b == b'?').next().unwrap_or_default();
    match (method, path) {
        (b"GET", b"/metrics") => Target::Text { body: true },
        (b"HEAD", b"/metrics") => Target::Text { body: false },
        (b"GET" | b"HEAD", _) => Target::Nothing("404 Not Found"),
        _ => Target::Nothing("405 Method Not Allowed"),
    }
}

fn answer(status: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{body}",
        body.len()
    )
}

fn write(mut stream: &TcpStream, text: &str) -> io::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    let mut rest = text.as_bytes();
    while !rest.is_empty() {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_write_timeout(Some(left))?;
        match stream.write(rest) {
            Ok(n) => rest = &rest[n..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    // Data that the peer sends after its request must not reset the connection before the peer has read the response.
    stream.shutdown(std::net::Shutdown::Write)?;
    stream.set_read_timeout(Some(Duration::from_millis(200)))?;
    let _ = stream.read(&mut [0; 1024]);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_parsed() {
        let text = |body| Target::Text { body };
        assert_eq!(
            target_of(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"),
            text(true)
        );
        assert_eq!(target_of(b"GET /metrics?a=b HTTP/1.0\n\n"), text(true));
        assert_eq!(target_of(b"HEAD /metrics HTTP/1.1\r\n\r\n"), text(false));
        let not = |head: &[u8]| match target_of(head) {
            Target::Nothing(status) => status[..3].to_owned(),
            other => panic!("{other:?}"),
        };
        assert_eq!(not(b"GET / HTTP/1.1\r\n\r\n"), "404");
        assert_eq!(not(b"POST /metrics HTTP/1.1\r\n\r\n"), "405");
        assert_eq!(not(b"GET /metrics\r\n\r\n"), "400");
        assert_eq!(not(b"PING\r\n\r\n"), "400");
        assert_eq!(not(b"GET /metrics HTTP/2\r\n\r\n"), "400");
    }
}
