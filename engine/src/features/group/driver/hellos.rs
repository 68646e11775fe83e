//! The connections on which a member of a group exchanges its status with the others: `GROUP HELLO`.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use core::net::IpAddr;

use crate::cluster::Cluster;
use crate::cluster::node::NodeId;
use crate::config::{Config, Endpoint};
use crate::executor::server_state::PendingWork;
use crate::executor::state::view::view;
use crate::face::{Address, ConnId, LogLevel, Now};
use crate::features::peers::state::calls::{Calls, Ended, Greeting, Peer};
use crate::replication::Replication;
use crate::resp::RawReply;

view! {
    /// What the exchange of statuses needs.
    pub(crate) struct Exchange {
        reads { config: Config, cluster: Option<Box<Cluster>> }
        writes { replication: Replication, calls: Calls, pending: PendingWork }
    }
}

/// How often a witness is asked whose disk we wait for.
const ASKS_PER_HEARTBEAT: u64 = 20;

/// One line to each address of the group. Times are monotonic microseconds.
#[derive(Debug, Default)]
pub(crate) struct Hellos {
    lines: BTreeMap<Endpoint, Line>,
    /// The group's news that has been sent.
    news: u64,
    next_us: u64,
}

#[derive(Debug, Default)]
struct Line {
    call: Option<ConnId>,
    /// When each status was sent that has no answer yet.
    unanswered: VecDeque<u64>,
    /// When the next status is sent, if need be on a new connection.
    next_us: u64,
    /// The IP address that the member's address was last resolved to.
    ip: Option<IpAddr>,
    /// The last refusal that was logged.
    refusal: Option<String>,
}

impl Hellos {
    pub(crate) fn deadline(&self) -> Option<u64> {
        (!self.lines.is_empty()).then_some(self.next_us)
    }

    pub(crate) fn on_connected(&mut self, conn: ConnId, peer: &Address) {
        let line = self.lines.values_mut().find(|line| line.call == Some(conn));
        if let (Some(line), Address::Ip(address)) = (line, peer) {
            line.ip = Some(address.ip().to_canonical());
        }
    }

    /// Whether a connection comes from the host of a member. Protected mode lets those in.
    pub(crate) fn leads_to(&self, peer: &Address) -> bool {
        let is_there = |ip: IpAddr| self.lines.values().any(|line| line.ip == Some(ip));
        matches!(peer, Address::Ip(address) if is_there(address.ip().to_canonical()))
    }

    /// Passes on the answers on these connections, and sends what is due. True if the group has something to act on.
    pub(crate) fn advance(&mut self, cx: &mut Exchange<'_>, now: Now, woken: &[ConnId]) -> bool {
        let mut has_heard = false;
        for (address, line) in &mut self.lines {
            if line.call.is_some_and(|call| woken.contains(&call)) {
                line.read(cx, now, address);
                let group = cx.replication.group();
                if line.unanswered.is_empty() && group.expects_news_from(address) {
                    let soon_us =
                        now.mono_us + group.settings().heartbeat_us() / ASKS_PER_HEARTBEAT;
                    line.next_us = line.next_us.min(soon_us);
                    self.next_us = self.next_us.min(soon_us);
                }
                has_heard = true;
            }
        }
        let group = cx.replication.group();
        let has_news = core::mem::replace(&mut self.news, group.news()) != group.news();
        let has_moved = !group.addresses().iter().eq(self.lines.keys());
        if has_moved {
            self.lines.retain(|address, line| {
                let stays = group.addresses().contains(address);
                (line.call.filter(|_| !stays)).inspect(|call| cx.calls.close(*call));
                stays
            });
            for address in group.addresses() {
                self.lines.entry(address.clone()).or_default();
            }
        }
        if has_news || has_moved || now.mono_us >= self.next_us {
            for (address, line) in &mut self.lines {
                if now.mono_us >= line.next_us || has_news && line.call.is_some() {
                    line.send(cx, now, address);
                }
            }
            self.next_us = self.lines.values().map(|l| l.next_us).min().unwrap_or(0);
        }
        has_heard
    }
}

/// `None` for a node whose address the cluster does not know.
fn peer_at(cluster: Option<&Cluster>, address: &Endpoint) -> Option<Peer> {
    let Some(name) = address.node() else {
        let (host, port) = (address.host.clone(), address.port);
        return Some(Peer { host, port });
    };
    let node = cluster?.node_named(NodeId::parse(name.as_bytes())?)?;
    node.has_address().then(|| Peer::of(node))
}

impl Line {
    fn send(&mut self, cx: &mut Exchange<'_>, now: Now, address: &Endpoint) {
        let settings = cx.replication.group().settings();
        self.next_us = now.mono_us + settings.heartbeat_us();
        // After a partition, a new connection is quicker than TCP's next attempt on the old one.
        let patience_us = 3 * settings.timeout_us();
        if (self.unanswered.front()).is_some_and(|sent_us| now.mono_us >= sent_us + patience_us) {
            self.hang_up(cx, address);
        }
        let is_connecting = self.call.is_some_and(|call| !cx.calls.has_sent(call));
        let group = cx.replication.group_mut();
        let Some(status) = group.next_status(now).filter(|_| !is_connecting) else {
            return;
        };
        if self.call.is_none() {
            let greeting = Greeting::of_node(cx.config);
            self.call =
                peer_at(cx.cluster.as_deref(), address).map(|peer| cx.calls.open(peer, greeting));
        }
        let Some(call) = self.call else { return };
        // Another node may have taken over the address of the one that we mean.
        let words: [&[u8]; 4] = [
            b"GROUP",
            b"HELLO",
            status.as_bytes(),
            address.host.as_bytes(),
        ];
        (cx.calls).send(call, &words[..3 + usize::from(address.node().is_some())]);
        self.unanswered.push_back(now.mono_us);
    }

    fn read(&mut self, cx: &mut Exchange<'_>, now: Now, address: &Endpoint) {
        while let Some(call) = self.call {
            let reply = match cx.calls.reply(call) {
                Ok(Some(reply)) => reply,
                Ok(None) => return,
                Err(Ended::Refused(why)) => return self.refused(cx, address, why),
                Err(_) => return self.hang_up(cx, address),
            };
            self.unanswered.pop_front();
            let (reply, group) = (RawReply(&reply), cx.replication.group_mut());
            match reply.error() {
                Some(error) if error.starts_with(b"LOADING") => group.on_unreachable(address),
                Some(error) => self.refused(cx, address, String::from_utf8_lossy(error).into()),
                None => match group.hear(now, Some(address), reply.bulk().unwrap_or_default()) {
                    Ok(()) => self.refusal = None,
                    Err(why) => self.refused(cx, address, why.into()),
                },
            }
        }
    }

    fn refused(&mut self, cx: &mut Exchange<'_>, address: &Endpoint, why: String) {
        // (Others quote our status, which is another each time.)
        let why: String = why
            .split(", with args")
            .take(1)
            .flat_map(str::chars)
            .take(200)
            .collect();
        if self.refusal.as_ref() != Some(&why) {
            let text = format!("{address} does not answer as a member of the group: {why}");
            cx.pending.log(cx.config, LogLevel::Warning, text);
            self.refusal = Some(why);
        }
        self.hang_up(cx, address);
    }

    fn hang_up(&mut self, cx: &mut Exchange<'_>, address: &Endpoint) {
        if let Some(call) = self.call.take() {
            cx.calls.close(call);
        }
        self.unanswered.clear();
        (cx.replication.group_mut()).on_unreachable(address);
    }
}
