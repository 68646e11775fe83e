//! Collects the events of a run, and follows messages from their sending to their reading.

use super::{Event, Message, State, What};
use crate::bus;
use crate::network::EndRef;
use crate::time::Micros;
use std::collections::{BTreeMap, VecDeque};

/// The story of a run so far.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    events: Vec<Event>,
    states: BTreeMap<u16, State>,
    bus: bus::Reader,
    /// By the end that sends.
    flows: BTreeMap<EndRef, Flow>,
}

/// One direction of a connection between nodes.
#[derive(Debug, Default)]
struct Flow {
    sent: usize,
    read: usize,
    /// For each unread message: how many bytes were sent up to its end, and its index among the events.
    unread: VecDeque<(usize, usize)>,
}

impl Recorder {
    /// Adds an event.
    pub(crate) fn add(&mut self, at: Micros, what: What) {
        self.events.push(Event { at, what });
    }

    /// Adds the state of a node, if it has changed.
    pub(crate) fn on_state(&mut self, at: Micros, node: u16, state: State) {
        if self.states.insert(node, state.clone()).as_ref() != Some(&state) {
            self.add(at, What::State(node, state));
        }
    }

    /// A node has sent bytes to another one, through its `end` of a connection.
    pub(crate) fn on_send(&mut self, at: Micros, [from, to]: [u16; 2], end: EndRef, bytes: &[u8]) {
        let mut messages = Vec::new();
        let add = |packet: bus::Packet| messages.push((packet.name().into(), describe(&packet)));
        if !self.bus.read(end, bytes, add) {
            messages.push(summarize(end, bytes));
        }
        let flow = self.flows.entry(end).or_default();
        flow.sent += bytes.len();
        for (kind, text) in messages {
            flow.unread.push_back((flow.sent, self.events.len()));
            let what = What::Message(Message {
                from,
                to,
                connection: end.conn,
                read_at: None,
                kind,
                text,
            });
            self.events.push(Event { at, what });
        }
    }

    /// A node has read `count` bytes from its `end` of a connection.
    pub(crate) fn on_read(&mut self, at: Micros, end: EndRef, count: usize) {
        let Some(flow) = self.flows.get_mut(&end.peer()) else {
            return;
        };
        flow.read += count;
        while let Some(&(_, index)) = flow.unread.front().filter(|(last, _)| *last <= flow.read) {
            flow.unread.pop_front();
            if let What::Message(message) = &mut self.events[index].what {
                message.read_at = Some(at);
            }
        }
    }

    /// The events in the order of their time.
    pub(crate) fn finish(mut self) -> Vec<Event> {
        self.events.sort_by_key(|event| event.at);
        self.events
    }
}

fn describe(packet: &bus::Packet) -> String {
    let failed = packet.failed.as_deref().and_then(crate::scenario::number);
    let trial = packet.is_trial && matches!(packet.kind, bus::REQUEST | bus::VOTE);
    format!(
        "{}in epoch {}, config epoch {}{}",
        failed.map_or(String::new(), |node| format!("of n{node} ")),
        packet.current_epoch,
        packet.config_epoch,
        if trial { ", as a trial" } else { "" }
    )
}

/// The kind and the first words of bytes that are no packets of the bus.
fn summarize(end: EndRef, bytes: &[u8]) -> (String, String) {
    let is_length = |line: &[u8]| matches!(line, [b'*' | b'$', digits @ ..] if digits.iter().all(u8::is_ascii_digit));
    let lines = bytes[..bytes.len().min(160)].split(|byte| matches!(byte, b'\r' | b'\n'));
    let mut words = lines
        .filter(|line| !line.is_empty() && !is_length(line))
        .map(|line| line.escape_ascii().to_string());
    let kind = match (end.side, bytes.first()) {
        (0, Some(b'*')) => words.next().unwrap_or_default().to_uppercase(),
        (1, Some(b'+' | b'-' | b':')) => "reply".into(),
        _ => "data".into(),
    };
    let words = words.collect::<Vec<_>>().join(" ");
    (kind, format!("{words:.100} ({} bytes)", bytes.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::ConnRef;

    #[test]
    fn a_message_counts_as_read_with_its_last_byte() {
        let conn = ConnRef::for_test(4);
        let (mut recorder, end) = (Recorder::default(), EndRef { conn, side: 0 });
        let ping = b"*1\r\n$4\r\nping\r\n";
        recorder.on_send(10, [1, 0], end, ping);
        recorder.on_send(20, [1, 0], end, ping);
        recorder.on_read(30, end.peer(), ping.len() - 1);
        recorder.on_read(40, end.peer(), 2);
        let lines: Vec<String> = recorder.finish().iter().map(Event::to_string).collect();
        assert!(
            lines[0].ends_with("n1 → n0 #4.0: PING  (14 bytes) (read after 30 µs)"),
            "{lines:?}"
        );
        assert!(lines[1].ends_with("(never read)"), "{lines:?}");
    }
}
