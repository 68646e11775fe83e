//! A client's connection to one node: what it has yet to send, and the replies that it awaits.

use super::Context;
use crate::network::EndRef;
use crate::resp::Reply;
use crate::time::Micros;
use std::collections::VecDeque;

#[derive(Debug)]
pub(super) struct Link {
    pub end: EndRef,
    pub connected: bool,
    pub opened: Micros,
    pub out: Vec<u8>,
    /// A time, and the number of bytes that may still be sent until then.
    pause: Option<(Micros, usize)>,
    pub sent: VecDeque<Sent>,
    /// Received, not parsed yet.
    pub read: Vec<u8>,
    pub next_read: Micros,
}

#[derive(Debug)]
pub(super) struct Sent {
    pub what: Awaited,
    pub want: usize,
    pub got: Vec<Reply>,
    pub at: Micros,
}

#[derive(Debug)]
pub(super) enum Awaited {
    Hello,
    Address,
    Asking,
    Operation { op: usize, tries: u32 },
    Watch { op: usize },
}

impl Link {
    pub(crate) fn new(end: EndRef, now: Micros) -> Link {
        Link {
            end,
            connected: false,
            opened: now,
            out: Vec::new(),
            pause: None,
            sent: VecDeque::new(),
            read: Vec::new(),
            next_read: 0,
        }
    }

    pub(crate) fn expect(&mut self, what: Awaited, want: usize, at: Micros) {
        self.sent.push_back(Sent {
            what,
            want,
            got: Vec::new(),
            at,
        });
    }

    /// Whether the connection, or the next reply, has not come in time.
    pub(crate) fn is_late(&self, now: Micros, timeout_us: u64) -> bool {
        let is_over = |since: Micros| since + timeout_us <= now;
        self.sent.front().is_some_and(|sent| is_over(sent.at))
            || !self.connected && is_over(self.opened)
    }

    /// Holds back what is added to the output from now on, unless it is behind a pause already.
    pub(crate) fn pause_until(&mut self, until: Micros) {
        self.pause.get_or_insert((until, self.out.len()));
    }

    pub(crate) fn paused_until(&self) -> Option<Micros> {
        self.pause.map(|(until, _)| until)
    }

    pub(crate) fn flush(&mut self, env: &mut Context<'_>) {
        self.pause.take_if(|(until, _)| *until <= env.now);
        let allowed = self.pause.map_or(usize::MAX, |(_, bytes)| bytes);
        let len = self.out.len().min(allowed);
        if self.connected && len > 0 {
            let n = env.net.send(env.now, self.end, &self.out[..len], 0);
            self.out.drain(..n);
            if let Some((_, bytes)) = &mut self.pause {
                *bytes -= n;
            }
        }
    }
}
