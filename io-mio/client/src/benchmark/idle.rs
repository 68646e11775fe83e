//! `-I`: connections that send nothing, held until the server ends one or the tool is interrupted.

use super::client::Received;
use super::error::Error;
use super::link::READ_BYTES;
use super::measure;
use super::options::Options;
use super::output::print;
use super::server::Server;
use mio::{Events, Poll, Token};
use std::io::ErrorKind;

/// Returns only with an error.
pub fn run(options: &Options, server: &Server) -> Result<(), Error> {
    let count = options.load.clients;
    print(format!(
        "Creating {count} idle connections and waiting forever (Ctrl+C when done)\n"
    ))?;
    let mut poll = Poll::new().map_err(Error::System)?;
    let mut clients = measure::connect(options, server)?;
    for client in &mut clients {
        client.watch(poll.registry(), Token(client.number))?;
    }
    print(format!("clients: {count}\r"))?;
    let (mut events, mut buffer) = (Events::with_capacity(64), vec![0; READ_BYTES]);
    loop {
        match poll.poll(&mut events, None) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            other => other.map_err(Error::System)?,
        }
        for event in &events {
            let client = &mut clients[event.token().0];
            client.read(&mut buffer, true, false, &mut Received::default())?;
        }
    }
}
