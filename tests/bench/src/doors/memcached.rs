//! `get` and `set` of memcached's text protocol, which the load generator does not speak.

use super::{Load, Options, has_directive};
use crate::Result;
use crate::data::{VALUE, scatter};
use crate::report::medians;
use crate::server::{Server, Spec, cpu_us_for_each};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::slice;
use std::time::{Duration, Instant};

/// Microseconds for each request; NaN if the server does not speak the protocol.
pub(super) fn cost(options: &Options, spec: &Spec, load: Load) -> Result<f64> {
    let setup = &options.setup;
    if !has_directive(setup, spec, "memcached-port")? {
        return Ok(f64::NAN);
    }
    let port = setup.port + 1;
    let server = Server::start(setup, spec, &["--memcached-port", &port.to_string()])?;
    cost_at(options, &server, port, load)
}

/// The median for memcached itself.
pub(super) fn peer_cost(options: &Options, spec: &Spec, load: Load) -> Result<Option<f64>> {
    let mut setup = options.setup.clone();
    setup.servers = vec![spec.clone()];
    let found = medians(&setup, |spec| {
        let server = Server::start_memcached(&setup, spec)?;
        Ok([cost_at(options, &server, server.port, load)?])
    })?;
    Ok(found[0][0])
}

fn cost_at(options: &Options, server: &Server, port: u16, load: Load) -> Result<f64> {
    let connect = |_| Client::connect(port);
    let mut clients = (0..load.clients).map(connect).collect::<Result<Vec<_>>>()?;
    for first in (0..options.keys).step_by(100) {
        clients[0].send("SET", first..options.keys.min(first + 100))?;
        clients[0].receive()?;
    }
    let (began, pipeline, mut sent) = (Instant::now(), u64::from(load.pipeline), 0);
    cpu_us_for_each(slice::from_ref(server), || {
        while sent == 0 || began.elapsed().as_secs_f64() < options.setup.seconds {
            for client in &mut clients {
                client.receive()?;
                let keys = (sent..sent + pipeline).map(|n| scatter(n) % options.keys);
                client.send(load.command, keys)?;
                sent += pipeline;
            }
        }
        clients.iter_mut().try_for_each(Client::receive)?;
        Ok(sent)
    })
}

/// A connection that knows which replies are due.
struct Client {
    stream: TcpStream,
    expected: Vec<u8>,
}

impl Client {
    fn connect(port: u16) -> Result<Client> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        // A miss is shorter than the reply that is waited for.
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        let expected = Vec::new();
        Ok(Client { stream, expected })
    }

    fn send(&mut self, command: &str, keys: impl Iterator<Item = u64>) -> Result<()> {
        let (mut requests, len) = (Vec::new(), VALUE.len());
        for key in keys {
            if command == "SET" {
                write!(requests, "set key:{key:012} 0 0 {len}\r\n{VALUE}\r\n")?;
                write!(self.expected, "STORED\r\n")?;
            } else {
                write!(requests, "get key:{key:012}\r\n")?;
                write!(
                    self.expected,
                    "VALUE key:{key:012} 0 {len}\r\n{VALUE}\r\nEND\r\n"
                )?;
            }
        }
        Ok(self.stream.write_all(&requests)?)
    }

    fn receive(&mut self) -> Result<()> {
        let mut replies = vec![0; self.expected.len()];
        self.stream.read_exact(&mut replies)?;
        if replies != self.expected {
            return Err(format!("unexpected reply: {}", replies.escape_ascii()).into());
        }
        self.expected.clear();
        Ok(())
    }
}
