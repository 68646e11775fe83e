//! Many idle or subscribed connections, served by one thread.

use crate::Result;
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Connections that are read until this is dropped.
pub struct Crowd {
    over: Arc<AtomicBool>,
    reader: Option<JoinHandle<()>>,
}

impl Crowd {
    /// Opens the connections, sends this line on each, and waits for all replies.
    pub fn open(port: u16, connections: usize, line: &str) -> Result<Crowd> {
        allow_files(connections + 100)?;
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let mut streams = Vec::with_capacity(connections);
        for _ in 0..connections {
            let mut stream = std::net::TcpStream::connect(address)?;
            stream.write_all(format!("{line}\r\n").as_bytes())?;
            let answered = stream.read(&mut [0; 1024])? > 0;
            if !answered {
                return Err("the server closed a connection".into());
            }
            stream.set_nonblocking(true)?;
            streams.push(TcpStream::from_std(stream));
        }
        let poll = Poll::new()?;
        for (number, stream) in streams.iter_mut().enumerate() {
            poll.registry()
                .register(stream, Token(number), Interest::READABLE)?;
        }
        let over = Arc::new(AtomicBool::new(false));
        let until = Arc::clone(&over);
        let reader = thread::spawn(move || read(poll, streams, &until));
        Ok(Crowd {
            over,
            reader: Some(reader),
        })
    }
}

impl Drop for Crowd {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        if let Some(reader) = self.reader.take() {
            let _ = reader.join();
        }
    }
}

/// Reads and discards all data.
fn read(mut poll: Poll, mut streams: Vec<TcpStream>, over: &AtomicBool) {
    let mut events = Events::with_capacity(1024);
    let mut buffer = vec![0; 64 << 10];
    while !over.load(Ordering::Relaxed) {
        if poll
            .poll(&mut events, Some(Duration::from_millis(50)))
            .is_err()
        {
            continue;
        }
        for event in &events {
            let stream = &mut streams[event.token().0];
            while matches!(stream.read(&mut buffer), Ok(1..)) {}
        }
    }
}

/// Raises this program's limit of open files.
fn allow_files(count: usize) -> Result<()> {
    let raised = Command::new("prlimit")
        .arg(format!("--nofile={count}:"))
        .args(["--pid", &std::process::id().to_string()])
        .status();
    match raised {
        Ok(status) if status.success() => Ok(()),
        _ => Err(format!("cannot open {count} files").into()),
    }
}
