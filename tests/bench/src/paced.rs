//! Sends requests at a fixed rate.
//!
//! Requests are sent on schedule, even if earlier ones are unanswered. Latency counts from the scheduled time, so it
//! includes the time that requests wait while the server stalls.

use crate::Result;
use crate::data::{VALUE, scatter};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// SETs of random keys, sent by threads of their own.
pub struct Paced {
    began: Instant,
    over: Arc<AtomicBool>,
    sender: JoinHandle<std::io::Result<()>>,
    readers: Vec<JoinHandle<Vec<Answer>>>,
}

/// The scheduled time of a request, and its latency.
#[derive(Clone, Copy, Debug)]
pub struct Answer {
    due: Duration,
    took: Duration,
}

const REPLY: usize = "+OK\r\n".len();

impl Paced {
    /// Starts to send `rate` requests a second.
    pub fn begin(port: u16, rate: u32, connections: usize, keys: u64) -> Result<Paced> {
        let gap = Duration::from_secs(1) / rate;
        let mut streams = Vec::new();
        for _ in 0..connections {
            let stream = TcpStream::connect(("127.0.0.1", port))?;
            stream.set_nodelay(true)?;
            streams.push(stream);
        }
        let began = Instant::now();
        let mut readers = Vec::new();
        for (place, stream) in streams.iter().enumerate() {
            let stream = stream.try_clone()?;
            // Connections take turns: this one sends the requests `place`, `place` + `connections`, and so on.
            let due = move |n: usize| gap * (n * connections + place) as u32;
            readers.push(thread::spawn(move || read(stream, began, due)));
        }
        let over = Arc::new(AtomicBool::new(false));
        let until = Arc::clone(&over);
        let sender = thread::spawn(move || send(streams, began, gap, keys, &until));
        Ok(Paced {
            began,
            over,
            sender,
            readers,
        })
    }

    /// Time since the first request.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Stops. Returns the sorted latencies of the requests that were scheduled within one of the spans.
    pub fn end(self, spans: &[Range<Duration>]) -> Result<Vec<Duration>> {
        self.over.store(true, Ordering::Relaxed);
        self.sender.join().map_err(|_| "the sender broke")??;
        let mut times = Vec::new();
        for reader in self.readers {
            let answers = reader.join().map_err(|_| "a reader broke")?;
            let counts = |answer: &&Answer| spans.iter().any(|span| span.contains(&answer.due));
            times.extend(answers.iter().filter(counts).map(|answer| answer.took));
        }
        times.sort_unstable();
        Ok(times)
    }
}

fn read(mut stream: TcpStream, began: Instant, due: impl Fn(usize) -> Duration) -> Vec<Answer> {
    let (mut answers, mut bytes, mut buffer) = (Vec::new(), 0, [0; 4096]);
    while let Ok(count @ 1..) = stream.read(&mut buffer) {
        let now = began.elapsed();
        bytes += count;
        while answers.len() < bytes / REPLY {
            let due = due(answers.len());
            let took = now.saturating_sub(due);
            answers.push(Answer { due, took });
        }
    }
    answers
}

fn send(
    mut streams: Vec<TcpStream>,
    began: Instant,
    gap: Duration,
    keys: u64,
    over: &AtomicBool,
) -> std::io::Result<()> {
    let connections = streams.len();
    for n in 0u32.. {
        thread::sleep((gap * n).saturating_sub(began.elapsed()));
        if over.load(Ordering::Relaxed) {
            break;
        }
        let key = scatter(n.into()) % keys;
        let request = format!(
            "*3\r\n$3\r\nSET\r\n$16\r\nkey:{key:012}\r\n$16\r\n{}\r\n",
            &VALUE[..16]
        );
        streams[n as usize % connections].write_all(request.as_bytes())?;
    }
    // Wait for the last replies.
    thread::sleep(Duration::from_millis(300));
    streams
        .iter()
        .try_for_each(|stream| stream.shutdown(Shutdown::Both))
}
