//! One connection that sends batches and keeps their replies. Unlike those of the load generator, it outlasts a run, so
//! that steps which are not timed can prepare its state.

use crate::Result;
use redis::{Parser, Value};
use reprise_client::benchmark::ReplyCounter;
use reprise_resp::encode_request;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// A case that blocks fails after this time.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The least room for one read.
const READ_BYTES: usize = 16 << 10;

/// Requests that are sent together.
#[derive(Default)]
pub(super) struct Requests {
    pub bytes: Vec<u8>,
    pub count: u64,
}

impl Requests {
    /// Appends a command.
    pub(super) fn add(&mut self, words: &[impl AsRef<[u8]>]) {
        encode_request(&mut self.bytes, words);
        self.count += 1;
    }
}

/// A connection to a server of this machine.
pub(super) struct Session {
    stream: TcpStream,
    buffer: Vec<u8>,
    /// The length of the replies to the latest batch, with which the buffer begins.
    pub received: usize,
    replies: u64,
}

impl Session {
    /// Connects.
    pub(super) fn open(port: u16) -> Result<Session> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        Ok(Session {
            stream,
            buffer: vec![0; READ_BYTES],
            received: 0,
            replies: 0,
        })
    }

    /// Sends the requests and waits for their replies. After an error, the later replies may still be under way.
    pub(super) fn exchange(&mut self, requests: &Requests) -> Result<()> {
        self.stream.write_all(&requests.bytes)?;
        let mut counter = ReplyCounter::default();
        (self.received, self.replies) = (0, 0);
        while self.replies < requests.count {
            if self.buffer.len() < self.received + READ_BYTES {
                self.buffer.resize(2 * self.buffer.len(), 0);
            }
            let room = &mut self.buffer[self.received..];
            let len = self.stream.read(room)?;
            if len == 0 {
                return Err("the server closed the connection".into());
            }
            let fail = |error: &[u8]| -> Result<()> { Err(String::from_utf8_lossy(error).into()) };
            self.replies += counter.count(&room[..len], fail)?;
            self.received += len;
        }
        Ok(())
    }

    /// The replies to the latest batch. Fails if one has an error inside.
    pub(super) fn replies(&self) -> Result<Vec<Value>> {
        let (mut parser, mut bytes) = (Parser::new(), &self.buffer[..self.received]);
        let next = |_| Ok(parser.parse_value(&mut bytes)?.extract_error()?);
        (0..self.replies).map(next).collect()
    }

    /// Discards the messages that have arrived. The session no longer waits for replies after that.
    pub(super) fn drain(&mut self) -> Result<()> {
        self.stream.set_nonblocking(true)?;
        while self.stream.read(&mut self.buffer).is_ok_and(|len| len > 0) {}
        Ok(())
    }
}
