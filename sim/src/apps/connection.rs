//! A connection that an application keeps for several requests.

use super::Context;
use crate::checkers::protocol_version::ProtocolVersion;
use crate::checkers::{Invariant, Violation};
use crate::client::{CLIENT_PORT, node_of_address};
use crate::history::Stamp;
use crate::network::{ConnRef, EndRef, Host, Network, Notice};
use crate::resp::{self, Reply};

/// Sends commands, and parses replies and pushes (P1).
#[derive(Debug)]
pub(super) struct Connection {
    pub node: u16,
    end: EndRef,
    is_open: bool,
    /// Otherwise all that arrives is dropped.
    speaks_resp: bool,
    version: ProtocolVersion,
    unsent: Vec<u8>,
    unparsed: Vec<u8>,
}

/// What an event has brought.
#[derive(Debug, Default)]
pub(super) struct Received {
    /// Each with the state of the node when it was sent.
    pub replies: Vec<(Reply, Stamp)>,
    /// The connection has ended after these.
    pub is_closed: bool,
}

impl Connection {
    pub(crate) fn open(env: &mut Context<'_>, host: Host, node: u16) -> Connection {
        Connection::open_at(env, host, node, CLIENT_PORT)
    }

    pub(crate) fn open_at(env: &mut Context<'_>, host: Host, node: u16, port: u16) -> Connection {
        Connection {
            node,
            end: env.net.connect(env.now, host, node, port),
            is_open: false,
            speaks_resp: port == CLIENT_PORT,
            version: ProtocolVersion::default(),
            unsent: Vec::new(),
            unparsed: Vec::new(),
        }
    }

    pub(crate) fn close(self, env: &mut Context<'_>) {
        env.net.close(env.now, self.end);
    }

    /// Drops all that arrives from now on.
    pub(crate) fn ignore_replies(&mut self) {
        self.speaks_resp = false;
    }

    pub(crate) fn conn(&self) -> ConnRef {
        self.end.conn
    }

    /// Whether this is its end.
    pub(crate) fn is_at(&self, end: EndRef) -> bool {
        self.end == end
    }

    /// Whether it is open, and the network has taken all that was to be sent.
    pub(crate) fn has_sent_all(&self) -> bool {
        self.is_open && self.unsent.is_empty()
    }

    /// Sends a command, as soon as the connection is open.
    pub(crate) fn send(&mut self, env: &mut Context<'_>, argv: &[impl AsRef<[u8]>]) {
        resp::encode_request(&mut self.unsent, argv);
        self.flush(env);
    }

    /// Sends bytes, as soon as the connection is open.
    pub(crate) fn send_bytes(&mut self, env: &mut Context<'_>, bytes: &[u8]) {
        self.unsent.extend_from_slice(bytes);
        self.flush(env);
    }

    /// Handles an event; those of other connections bring nothing.
    pub(crate) fn on_notice(
        &mut self,
        env: &mut Context<'_>,
        end: EndRef,
        notice: &Notice,
    ) -> Received {
        match notice {
            _ if end != self.end => Received::default(),
            Notice::Connected | Notice::Writable | Notice::Accepted { .. } => {
                self.is_open = true;
                self.flush(env);
                Received::default()
            }
            Notice::Readable | Notice::Closed { .. } => Received {
                replies: self.read(env),
                is_closed: matches!(notice, Notice::Closed { .. }),
            },
        }
    }

    fn flush(&mut self, env: &mut Context<'_>) {
        if self.is_open && !self.unsent.is_empty() {
            let sent = env.net.send(env.now, self.end, &self.unsent, 0);
            self.unsent.drain(..sent);
        }
    }

    fn read(&mut self, env: &mut Context<'_>) -> Vec<(Reply, Stamp)> {
        let (earlier, stamps) = (self.unparsed.len(), env.net.stamps(self.end));
        self.unparsed.extend_from_slice(env.net.readable(self.end));
        env.net.consume(self.end, self.unparsed.len() - earlier);
        if !self.speaks_resp {
            self.unparsed.clear();
        }
        let (mut replies, mut at) = (Vec::new(), 0);
        loop {
            let bytes = &self.unparsed[at..];
            let wrong = match resp::parse(bytes) {
                Ok(None) => break,
                Ok(Some((reply, length))) if !contains_push(&reply) => {
                    let wrong = self.version.on_reply(&reply, &bytes[..length]);
                    at += length;
                    let stamp = env.history.stamps[stamps.at(at - 1 - earlier) as usize];
                    replies.push((reply, stamp));
                    wrong
                }
                _ => Some("what is no reply"),
            };
            if let Some(wrong) = wrong {
                let bytes = bytes.escape_ascii().to_string();
                let text = format!("n{} sent {wrong}: {bytes:.400}", self.node);
                env.violations
                    .push(Violation::new(Invariant::Protocol, env.now, text));
                self.speaks_resp = false;
                break;
            }
        }
        self.unparsed.drain(..at);
        replies
    }
}

/// The node that a `MOVED` error names.
pub(super) fn moved_to(net: &Network, reply: &Reply) -> Option<u16> {
    let Reply::Error(text) = reply else {
        return None;
    };
    let mut words = text.strip_prefix(b"MOVED ")?.rsplit(|byte| *byte == b' ');
    net.host_at(node_of_address(words.next()?)?)
}

/// Whether a push has landed inside a reply.
fn contains_push(reply: &Reply) -> bool {
    let (Reply::Array(items) | Reply::Push(items)) = reply else {
        return false;
    };
    items
        .iter()
        .any(|item| matches!(item, Reply::Push(_)) || contains_push(item))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_push_inside_a_reply_is_found() {
        let has_push = |bytes: &[u8]| contains_push(&resp::parse(bytes).unwrap().unwrap().0);
        assert!(!has_push(b">2\r\n+invalidate\r\n*1\r\n+k\r\n"));
        assert!(has_push(b"*2\r\n:1\r\n>1\r\n+invalidate\r\n"));
        assert!(has_push(b"*1\r\n*1\r\n>1\r\n+invalidate\r\n"));
    }
}
