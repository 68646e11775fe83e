//! Asks the leader for the settings, on a server that does not get its stream.
//!
//! A witness takes them all. A server that is to become a member takes only the keys: the leader may know no password with which
//! it could log in there.

use crate::config::Endpoint;
use crate::engine::Engine;
use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::{Calls, Greeting, Peer};
use crate::features::settings::commands::apply;
use crate::features::settings::state::record::{self, Item, Record};
use crate::resp::RawReply;

/// Times are monotonic microseconds.
#[derive(Default)]
pub(super) struct Fetch {
    /// The connection to the leader. A witness keeps it open: after the group's first password, it could not log in anew.
    line: Option<(ConnId, Endpoint)>,
    /// The fingerprint that the leader had when it was asked, and until when its reply may come.
    request: Option<(u64, u64)>,
    /// When the next attempt may follow one that has failed.
    retry_us: u64,
    /// The fingerprint of the settings whose keys were taken.
    taken: u64,
}

impl Fetch {
    fn hang_up(&mut self, calls: &mut Calls) {
        if let Some((call, _)) = self.line.take() {
            calls.close(call);
        }
        self.request = None;
    }
}

impl Engine {
    /// A witness looks at the leader's status in each turn, since a client may wait for it. Others do so in each round.
    pub(super) fn fetch_settings(&mut self, now: Now, is_round: bool) {
        self.take_fetched(now);
        let (fetch, state) = (&mut self.settings.fetch, &mut self.state);
        let is_witness = state.config.group_witness;
        if fetch.request.is_some() || now.mono_us < fetch.retry_us || !(is_round || is_witness) {
            return;
        }
        let (group, settings) = (state.replication.group(), &mut state.group.settings);
        let is_member = group.leader().is_some() && (is_witness || group.has_data());
        if is_member {
            settings.leaders_keys.clear();
            fetch.taken = 0;
        }
        let leader = (group.settings_of_leader()).filter(|_| is_witness || !is_member);
        let Some((address, theirs)) = leader.and_then(|it| Some((it.address, it.fingerprints?)))
        else {
            return fetch.hang_up(&mut state.calls);
        };
        let is_needed =
            theirs.shared != settings.fingerprint() && (is_member || theirs.shared != fetch.taken);
        if fetch.line.as_ref().is_some_and(|(_, to)| to != address) || !is_needed && !is_witness {
            fetch.hang_up(&mut state.calls);
        }
        if fetch.line.is_none() && (is_needed || is_witness) {
            let (host, port) = (address.host.clone(), address.port);
            let call = (state.calls).open(Peer { host, port }, Greeting::of_node(&state.config));
            fetch.line = Some((call, address.clone()));
        }
        if let Some((call, _)) = fetch.line.as_ref().filter(|_| is_needed) {
            state.calls.send(*call, &[b"GROUP", b"SETTINGS"]);
            let until_us = now.mono_us + 3 * group.settings().timeout_us();
            fetch.request = Some((theirs.shared, until_us));
        }
    }

    fn take_fetched(&mut self, now: Now) {
        let (fetch, state) = (&mut self.settings.fetch, &mut self.state);
        let Some((call, _)) = fetch.line else {
            return;
        };
        let reply = match state.calls.reply(call) {
            Ok(None)
                if fetch
                    .request
                    .is_none_or(|(_, until_us)| now.mono_us < until_us) =>
            {
                return;
            }
            reply => reply.ok().flatten().unwrap_or_default(),
        };
        let (group, text) = (state.replication.group(), RawReply(&reply).bulk());
        let text = text.unwrap_or_default();
        let (Some((asked_for, _)), Some(record)) = (fetch.request.take(), Record::parse(text))
        else {
            fetch.retry_us = now.mono_us + group.settings().heartbeat_us();
            return fetch.hang_up(&mut state.calls);
        };
        if state.config.group_witness && group.leader().is_some() {
            let retry_us = now.mono_us + group.settings().heartbeat_us();
            // The append-only file of a witness has nothing else.
            (state.keyspace.journal).append_command(&record::command(text));
            apply::receive(state, record);
            if state.group.settings.fingerprint() != asked_for {
                // The leader's next status is on its way.
                fetch.retry_us = retry_us;
            }
        } else {
            let keys = record.entries.into_iter().find(|(it, _)| *it == Item::Keys);
            state.group.settings.leaders_keys = keys.map(|(_, keys)| keys).unwrap_or_default();
            fetch.taken = asked_for;
        }
    }
}
