//! One connection of a test: it writes a pipeline, counts the replies, and follows the slots of a cluster.

use super::error::Error;
use super::link::{Link, lost, not_connected};
use super::nodes::{Node, Tag};
use super::pipeline::{Pipeline, Pipelines, Variant};
use super::replies::ReplyCounter;
use super::server::Server;
use crate::resp::Decoder;
use mio::event::Event;
use mio::{Registry, Token};
use std::sync::Arc;

/// A connection to a node.
pub(crate) struct Client<'a> {
    /// Counts the connections of the test, in all threads.
    pub number: usize,
    server: &'a Server,
    node: Arc<Node>,
    /// The version of the nodes that `node` is from.
    version: u64,
    link: Link,
    replies: ReplyCounter,
    /// Builds values that nobody needs, for the [rhythm](super::rhythm) of `redis-benchmark`.
    decoder: Option<Decoder>,
    /// What is left to send of the greeting of a new connection, and how many of its replies to skip.
    greeting: (&'a [u8], u64),
    /// The pipeline that is not all written, and how many bytes are.
    writing: Option<(Variant, usize)>,
}

/// What a read has brought.
#[derive(Default)]
pub(crate) struct Received {
    /// The replies to requests of the test, with the errors.
    pub replies: u64,
    /// The error replies that were tolerated.
    pub errors: u64,
    /// Whether one was MOVED.
    pub moved: bool,
}

/// Which error replies count as answers. Any other ends the run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tolerance {
    None,
    /// MOVED, ASK and TRYAGAIN.
    Redirections,
    All,
}

impl Tolerance {
    fn allows(self, code: &[u8]) -> bool {
        match code {
            b"MOVED" | b"ASK" | b"TRYAGAIN" => self >= Tolerance::Redirections,
            _ => self == Tolerance::All,
        }
    }
}

impl<'a> Client<'a> {
    /// Connects, and waits until the session has begun.
    pub(crate) fn connect(
        server: &'a Server,
        number: usize,
        decodes: bool,
    ) -> Result<Client<'a>, Error> {
        let (node, version) = server.node_for(number);
        let link = Link::new(server.connect(&node.address)?, &node.address).map_err(lost)?;
        Ok(Client {
            number,
            server,
            node,
            version,
            link,
            replies: ReplyCounter::default(),
            decoder: decodes.then(Decoder::default),
            greeting: (&[], 0),
            writing: None,
        })
    }

    /// Begins a new connection without waiting; its first event is for [`Client::handle_connected`].
    pub(crate) fn reconnect(&mut self) -> Result<(), Error> {
        let (address, greeting) = (&self.node.address, &self.server.greeting);
        let begun = self.link.reconnect(&self.server.target, address);
        begun.map_err(|error| not_connected(address, &error))?;
        self.replies = ReplyCounter::default();
        self.decoder = self.decoder.is_some().then(Decoder::default);
        self.greeting = (&greeting.bytes, greeting.commands.len() as u64);
        Ok(())
    }

    /// Fails if the new connection was not made.
    pub(crate) fn handle_connected(&mut self, event: &Event) -> Result<(), Error> {
        let made = self.link.connected(event);
        made.map_err(|error| not_connected(&self.node.address, &error))
    }

    /// Between pipelines: takes the slots that were fetched last, and moves to another node if they say so.
    pub(crate) fn follow_slots(&mut self) -> Result<(), Error> {
        if self.version != self.server.version() {
            let (node, version) = self.server.node_for(self.number);
            match node.address == self.node.address {
                true => (self.node, self.version) = (node, version),
                false => *self = Client::connect(self.server, self.number, self.decoder.is_some())?,
            }
        }
        Ok(())
    }

    /// Has the slots fetched again, after MOVED.
    pub(crate) fn refresh_slots(&self) -> Result<(), Error> {
        self.server.refresh(&self.node.address, self.version)
    }

    /// To be called after connecting and after writing.
    pub(crate) fn watch(&mut self, registry: &Registry, token: Token) -> Result<(), Error> {
        self.link.watch(registry, token).map_err(Error::System)
    }

    /// Until the next [`Client::watch`], its only event is that the socket is writable.
    pub(crate) fn watch_writable(
        &mut self,
        registry: &Registry,
        token: Token,
    ) -> Result<(), Error> {
        let watched = self.link.watch_writable(registry, token);
        watched.map_err(Error::System)
    }

    /// Makes the pipeline with this number the one to [write](Client::write).
    pub(crate) fn begin(&mut self, pipeline: &Pipeline, number: u64) {
        let tag = match self.node.tags.as_slice() {
            [] => Tag::default(),
            tags => tags[pipeline.slot_choice(number).usize(..tags.len())],
        };
        self.writing = Some((Variant { number, tag }, 0));
    }

    /// Whether a part of the pipeline is not written.
    pub(crate) fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    /// Whether a part of a reply has come.
    pub(crate) fn is_inside_reply(&self) -> bool {
        self.replies.is_inside_reply()
    }

    /// Writes as much as the socket takes; makes no system call if there is nothing to write.
    pub(crate) fn write(&mut self, pipelines: &mut Pipelines) -> Result<(), Error> {
        while let Some((variant, sent)) = &mut self.writing {
            let (pipeline, greeting) = (pipelines.get(variant.number), &mut self.greeting.0);
            let bytes = match greeting.is_empty() {
                true => pipeline.unsent(*variant, *sent),
                false => greeting,
            };
            match self.link.write(bytes).map_err(lost)? {
                0 => return Ok(()),
                len if greeting.is_empty() => *sent += len,
                len => *greeting = &greeting[len..],
            }
            if *sent == pipeline.len() {
                self.writing = None;
                return Ok(());
            }
        }
        self.link.flush().map_err(lost)
    }

    /// Reads what has arrived, and adds it to `received` even if the connection ends then.
    pub(crate) fn read(
        &mut self,
        buffer: &mut [u8],
        closing: bool,
        tolerance: Tolerance,
        received: &mut Received,
    ) -> Result<(), Error> {
        self.link.read(buffer, closing, |bytes| {
            let replies = self.replies.count(bytes, |error| {
                let code = error.split(|&byte| byte == b' ').next().unwrap_or(error);
                if !tolerance.allows(code) {
                    return Err(error_reply(self.server, &self.node, error));
                }
                received.errors += 1;
                received.moved |= code == b"MOVED";
                Ok(())
            })?;
            if let Some(decoder) = &mut self.decoder {
                decoder.feed(bytes);
                while decoder.next_reply()?.is_some() {}
            }
            let to_greeting = replies.min(self.greeting.1);
            self.greeting.1 -= to_greeting;
            received.replies += replies - to_greeting;
            Ok(())
        })
    }
}

fn error_reply(server: &Server, node: &Node, text: &[u8]) -> Error {
    let text = String::from_utf8_lossy(text).into_owned();
    match server.is_cluster() {
        true => Error::NodeReply(node.address.clone(), text),
        false => Error::Reply(text),
    }
}
