//! Looks up host names. Each name has a thread for as long as that takes, so a name whose look-up hangs, as that of a dead
//! peer often does, holds up no other. Connections to the same name share a look-up.

use crate::cpus;
use reprise_engine::ConnId;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

/// The most names that are looked up at once: twice the nodes of the largest cluster.
const LOOKUPS_MAX: usize = 2000;

type Addresses = io::Result<Vec<SocketAddr>>;

/// A host, and what its look-up has given.
type LookedUp = (String, Addresses);

/// A connection that waits for the addresses of its host.
#[derive(Clone, Copy)]
pub(crate) struct Destination {
    pub conn: ConnId,
    pub port: u16,
    pub tls: bool,
}

/// The look-ups that are under way, and who waits for them.
pub(crate) struct Resolver {
    look_up: fn(&str) -> Addresses,
    wake: Arc<dyn Fn() + Send + Sync>,
    cpus: String,
    /// By host. An entry stays as long as its thread, even if nobody waits any more.
    waiting: HashMap<String, Vec<Destination>>,
    results: (Sender<LookedUp>, Receiver<LookedUp>),
    answers: VecDeque<(Destination, Addresses)>,
}

impl Resolver {
    /// Its threads run on these CPUs, and call `wake` when there is an answer.
    pub(crate) fn new(wake: impl Fn() + Send + Sync + 'static, cpus: String) -> Resolver {
        Resolver {
            look_up: |host| (host, 0).to_socket_addrs().map(Iterator::collect),
            wake: Arc::new(wake),
            cpus,
            waiting: HashMap::new(),
            results: channel(),
            answers: VecDeque::new(),
        }
    }

    /// Has `host` looked up. [`Resolver::answer`] returns the outcome.
    pub(crate) fn ask(&mut self, host: String, destination: Destination) {
        if !self.waiting.contains_key(&host)
            && let Err(error) = self.start_lookup(host.clone())
        {
            self.answers.push_back((destination, Err(error)));
            return (self.wake)();
        }
        self.waiting.entry(host).or_default().push(destination);
    }

    fn start_lookup(&self, host: String) -> io::Result<()> {
        if self.waiting.len() >= LOOKUPS_MAX {
            return Err(io::Error::other("too many host names are being looked up"));
        }
        let (look_up, cpus) = (self.look_up, self.cpus.clone());
        let (results, wake) = (self.results.0.clone(), Arc::clone(&self.wake));
        let builder = thread::Builder::new().name("resolver".into());
        builder.spawn(move || {
            cpus::bind(&cpus);
            let addresses = look_up(&host);
            // (The server may have ended.)
            let _ = results.send((host, addresses));
            wake();
        })?;
        Ok(())
    }

    /// Drops the answer for this connection.
    pub(crate) fn forget(&mut self, conn: ConnId) {
        for destinations in self.waiting.values_mut() {
            destinations.retain(|it| it.conn != conn);
        }
        self.answers.retain(|(it, _)| it.conn != conn);
    }

    /// The next connection whose look-up has ended.
    pub(crate) fn answer(&mut self) -> Option<(Destination, Addresses)> {
        while !self.waiting.is_empty()
            && let Ok((host, addresses)) = self.results.1.try_recv()
        {
            for destination in self.waiting.remove(&host).unwrap_or_default() {
                let answer = with_port(&addresses, destination.port);
                self.answers.push_back((destination, answer));
            }
        }
        self.answers.pop_front()
    }
}

fn with_port(addresses: &Addresses, port: u16) -> Addresses {
    let copy_error = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
    let mut addresses = addresses.as_ref().map_err(copy_error)?.clone();
    addresses.iter_mut().for_each(|it| it.set_port(port));
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;
    use std::time::Duration;

    /// The look-up of `dead` fails as soon as this is free.
    static DEAD: Mutex<()> = Mutex::new(());

    #[test]
    fn a_name_that_hangs_holds_up_only_those_who_still_want_it() {
        let (wake, woken) = channel();
        let mut resolver = Resolver::new(move || wake.send(()).unwrap(), String::new());
        resolver.look_up = |host| match host {
            "dead" => {
                drop(DEAD.lock().unwrap());
                Err(io::Error::other("no such host"))
            }
            _ => Ok(vec![SocketAddr::from(([127, 0, 0, 1], 0))]),
        };
        let answers = |resolver: &mut Resolver| {
            woken.recv_timeout(Duration::from_secs(60)).unwrap();
            let answers = std::iter::from_fn(|| resolver.answer());
            Vec::from_iter(answers.map(|(to, addresses)| match addresses {
                Ok(addresses) => format!("{}: {addresses:?}", to.port),
                Err(error) => format!("{}: {error}", to.port),
            }))
        };
        let to = |port: u16| Destination {
            conn: ConnId::outgoing(port.into()),
            port,
            tls: false,
        };

        let hanging = DEAD.lock().unwrap();
        for (host, port) in [("dead", 1), ("dead", 2), ("dead", 3), ("alive", 4)] {
            resolver.ask(host.into(), to(port));
        }
        assert_eq!(answers(&mut resolver), ["4: [127.0.0.1:4]"]);
        resolver.forget(to(2).conn);
        drop(hanging);
        assert_eq!(
            answers(&mut resolver),
            ["1: no such host", "3: no such host"]
        );
        assert!(resolver.waiting.is_empty());
    }
}
