//! Network faults: blocked and slow links, stalls, resets, dead processes and machines; and their end.

use super::pipe::Item;
use super::{ConnRef, EndRef, EndState, Host, LinkSettings, NetEvent, Network};
use crate::time::{Micros, SEC};

impl Network {
    /// Blocks all traffic from one host to another, or unblocks it. Calls are counted: each block needs its unblock.
    pub(crate) fn block(&mut self, now: Micros, from: Host, to: Host, blocked: bool) {
        let index = self.link_index(from, to);
        let link = &mut self.links[index];
        if blocked {
            link.blocks += 1;
            return;
        }
        link.blocks = link.blocks.saturating_sub(1);
        if link.blocks == 0 {
            self.rearm(now, Some((from, to)));
        }
    }

    /// Whether a direction is blocked.
    pub(crate) fn is_blocked(&self, from: Host, to: Host) -> bool {
        self.links[self.link_index(from, to)].blocks > 0
    }

    /// Changes a link's behaviour; `None` restores the initial settings.
    pub(crate) fn shape(&mut self, from: Host, to: Host, settings: Option<LinkSettings>) {
        let index = self.link_index(from, to);
        self.links[index].settings = settings.unwrap_or(self.settings.link);
    }

    /// Makes a host refuse connections (NET-1), or accept them again.
    pub(crate) fn refuse(&mut self, host: Host, refusing: bool) {
        self.hosts[usize::from(host)].refusing = refusing;
    }

    /// Stalls one connection in both directions while others work (NET-11).
    pub(crate) fn stall(&mut self, conn: ConnRef, until: Micros) {
        if let Some(conn) = self.conn_mut(conn) {
            for pipe in &mut conn.pipes {
                pipe.hold_until = pipe.hold_until.max(until);
            }
        }
    }

    /// Resets a connection. Each direction still delivers a random prefix of the data in transit (NET-8).
    pub(crate) fn reset(&mut self, now: Micros, conn: ConnRef) {
        for side in 0..2 {
            let keep = self.rng.next_u64();
            let Some(found) = self.conn_mut(conn) else {
                return;
            };
            let pipe = &mut found.pipes[usize::from(side)];
            let moving = pipe.buf.len() - pipe.head - pipe.ready;
            let keep = (keep % (moving as u64 + 1)) as usize;
            pipe.items
                .retain(|(_, item)| !matches!(item, Item::Data { .. } | Item::Fin));
            pipe.buf.truncate(pipe.head + pipe.ready + keep);
            pipe.ended = false;
            let end = EndRef { conn, side };
            if keep > 0 {
                self.push(now, end, Item::Data { len: keep as u32 });
            }
            self.push(now, end, Item::Rst);
        }
    }

    /// The process on `host` died: its kernel closes all its connections and listeners.
    pub(crate) fn process_died(&mut self, now: Micros, host: Host) {
        self.hosts[usize::from(host)].ports.clear();
        for end in self.ends_of(host) {
            let abrupt = self.rng.chance(300);
            let Some(conn) = self.conn_mut(end.conn) else {
                continue;
            };
            let side = usize::from(end.side);
            let state = std::mem::replace(&mut conn.ends[side].state, EndState::Closed);
            let unread = conn.pipes[side].ready > 0;
            conn.pipes[side].discard_ready();
            if end.side == 1 {
                self.server_closed.push((end.conn, now));
            }
            if state == EndState::Open {
                self.push(
                    now,
                    end.peer(),
                    if unread || abrupt {
                        Item::Rst
                    } else {
                        Item::Fin
                    },
                );
            }
            self.recycle(end.conn);
        }
    }

    /// The machine lost power: its peers notice only by their keepalive, or when it returns (NET-7).
    pub(crate) fn machine_died(&mut self, now: Micros, host: Host) {
        let state = &mut self.hosts[usize::from(host)];
        state.up = false;
        state.ports.clear();
        for end in self.ends_of(host) {
            let Some(conn) = self.conn_mut(end.conn) else {
                continue;
            };
            let side = usize::from(end.side);
            conn.ends[side].state = EndState::Closed;
            conn.pipes[side].vanish();
            if end.side == 1 {
                self.server_closed.push((end.conn, now));
            }
            let at = now + self.settings.keepalive_us;
            self.schedule.push((at, NetEvent::Keepalive(end.peer())));
            self.recycle(end.conn);
        }
    }

    /// The machine is back: it answers packets of old connections with RST.
    pub(crate) fn machine_up(&mut self, now: Micros, host: Host) {
        self.hosts[usize::from(host)].up = true;
        for end in self.ends_of(host) {
            if self
                .conn(end.conn)
                .is_some_and(|conn| conn.pipes[usize::from(end.side)].void)
            {
                let retransmission = self.rng.range(0, 3 * SEC);
                self.push(now + retransmission, end.peer(), Item::Rst);
            }
        }
    }

    /// Ends all network faults, and removes the links' bandwidth limits.
    pub(crate) fn heal(&mut self, now: Micros) {
        self.settings.link.bandwidth = 0;
        for link in &mut self.links {
            link.blocks = 0;
            link.settings = self.settings.link;
        }
        for host in &mut self.hosts {
            host.refusing = false;
        }
        for conn in &mut self.conns {
            for pipe in &mut conn.pipes {
                pipe.hold_until = 0;
            }
        }
        self.rearm(now, None);
    }

    fn ends_of(&self, host: Host) -> Vec<EndRef> {
        let mut ends = Vec::new();
        for conn in self.live() {
            for side in 0..2u8 {
                if self.conns[conn.index as usize].ends[usize::from(side)].host == host {
                    ends.push(EndRef { conn, side });
                }
            }
        }
        ends
    }
}
