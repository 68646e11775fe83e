//! Connections that send nothing: `-I`, and the idle clients and subscribers of `reprise-bench`.

use super::client::{Client, Received, Tolerance};
use super::error::Error;
use super::link::READ_BYTES;
use super::measure;
use super::options::Options;
use super::output::print;
use super::server::Server;
use mio::{Events, Poll, Token, Waker};
use std::io::ErrorKind;
use std::{panic, thread};

const STOP: Token = Token(usize::MAX);

/// Returns only with an error, as when the server ends a connection.
pub(crate) fn run(options: &Options, server: &Server) -> Result<(), Error> {
    let count = options.load.clients;
    print(format!(
        "Creating {count} idle connections and waiting forever (Ctrl+C when done)\n"
    ))?;
    let mut poll = Poll::new().map_err(Error::System)?;
    let mut clients = measure::connect(options, server)?;
    print(format!("clients: {count}\r"))?;
    read(&mut poll, &mut clients)
}

/// Reads from the connections for as long as `work` takes.
pub(crate) fn hold_during<T>(
    mut clients: Vec<Client<'_>>,
    work: impl FnOnce() -> T,
) -> Result<T, Error> {
    let mut poll = Poll::new().map_err(Error::System)?;
    let stop = Waker::new(poll.registry(), STOP).map_err(Error::System)?;
    thread::scope(|scope| {
        let reader = scope.spawn(|| read(&mut poll, &mut clients));
        let done = work();
        stop.wake().map_err(Error::System)?;
        let read = reader
            .join()
            .unwrap_or_else(|why| panic::resume_unwind(why));
        read.map(|()| done)
    })
}

/// Discards what arrives, until the poll is woken.
fn read(poll: &mut Poll, clients: &mut [Client<'_>]) -> Result<(), Error> {
    for client in clients.iter_mut() {
        client.watch(poll.registry(), Token(client.number))?;
    }
    let (mut events, mut buffer) = (Events::with_capacity(1024), vec![0; READ_BYTES]);
    loop {
        match poll.poll(&mut events, None) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            other => other.map_err(Error::System)?,
        }
        for event in &events {
            if event.token() == STOP {
                return Ok(());
            }
            let client = &mut clients[event.token().0];
            client.read(&mut buffer, true, Tolerance::None, &mut Received::default())?;
        }
    }
}
