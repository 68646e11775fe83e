//! The work on a group's settings between turns: it answers the clients that have changed them, and compares the members.
//! `cluster` and `partners` do that for a cluster.

mod cluster;
mod fetch;
mod files;
mod partners;
mod waiters;

use alloc::format;
use alloc::vec::Vec;

use super::commands::{self, apply, keys, may_journal};
use super::state::record::{self, Item, Record};
use crate::client::alert;
use crate::config::Directive;
use crate::engine::Engine;
use crate::face::{LogLevel, Now};
use crate::features::persistence::driver::snapshot::Reader;
use crate::replication::{Fingerprints, PeerSettings};
use crate::resp::user_data;
use fetch::Fetch;

/// The time between two comparisons with the other members, in microseconds.
const ROUND_US: u64 = 1_000_000;

/// After this many rounds in which a member that follows has other settings, the leader journals them all again.
const ROUNDS_UNTIL_REPEAT: u32 = 5;

/// After this many rounds in which all members have the same settings, even a disk that is never synced has them.
const ROUNDS_UNTIL_DURABLE: u32 = 60;

/// The most items that a line of the log names.
const NAMED_MAX: usize = 10;

#[derive(Default)]
pub(crate) struct SettingsDriver {
    /// The settings that came with the data are in effect.
    has_begun: bool,
    fetch: Fetch,
    /// In a cluster: the file, and the other nodes.
    file: Option<cluster::File>,
    partners: partners::Partners,
    /// What the other members are told.
    told: Fingerprints,
    /// The revision of the users for which `told` was made.
    users_revision: u64,
    /// The fingerprint and the revision of the users at which the replicas' rights were last checked.
    replicas_checked: (u64, u64),
    next_round_us: u64,
    /// For how many rounds the settings have not changed, and all members have had them, or one that follows has not.
    rounds_agreed: u32,
    rounds_disagreed: u32,
}

impl Engine {
    /// Does what has to come before the group's own work, which commits it.
    pub(crate) fn advance_settings(&mut self, now: Now) {
        if !self.state.config.declares_group() {
            return;
        }
        if !core::mem::replace(&mut self.settings.has_begun, true) {
            self.begin_settings();
        }
        let is_round = now.mono_us >= self.settings.next_round_us;
        self.fetch_settings(now, is_round);
        if is_round {
            self.settings.next_round_us = now.mono_us + ROUND_US;
            self.compare_members();
            self.count_round();
        }
        let state = &mut self.state;
        let needs_key = match state.group.settings.get(&Item::Keys) {
            None => !state.config.password_for_peers().is_empty(),
            Some(_) => is_round && keys::is_outdated(state),
        };
        if needs_key && may_journal(state) {
            let entry = keys::with_new(state);
            self.journal_entry(entry);
        }
        let (driver, state) = (&mut self.settings, &mut self.state);
        let shared = state.group.settings.fingerprint();
        if driver.told.shared != shared {
            (driver.told.shared, driver.told.in_effect) = (shared, None);
            (driver.rounds_agreed, driver.rounds_disagreed) = (0, 0);
        }
        state.replication.group_mut().set_fingerprints(driver.told);
        for waiter in &mut state.group.settings.waiters {
            if waiter.offset.is_none() && !state.suspended.owns_data() {
                waiter.offset = Some(state.keyspace.journal.data_end());
                waiter.until_us =
                    now.mono_us + u64::from(state.config.group_command_timeout) * 1000;
            }
        }
    }

    /// Does what follows from the group's own work.
    pub(crate) fn confirm_settings(&mut self, now: Now) {
        if self.state.group.settings.are_of_cluster {
            return;
        }
        self.confirm_logins();
        self.close_limited_replicas(now);
        let state = &mut self.state;
        if !state.group.settings.waiters.is_empty() {
            waiters::answer(state, now);
        }
        // Data that has left its group must not bring that one's users into another.
        if !state.config.declares_group()
            && !state.group.settings.is_empty()
            && !state.replication.following()
        {
            let text = Record::NONE.text();
            state
                .keyspace
                .journal
                .append_command(&record::command(&text));
            state.group.settings.store(Record::NONE);
        }
    }

    /// After a change of settings or users, and before any output leaves: closes the replicas that must not get the settings.
    fn close_limited_replicas(&mut self, now: Now) {
        let state = &mut self.state;
        let version = (state.group.settings.fingerprint(), state.acl.revision());
        if core::mem::replace(&mut self.settings.replicas_checked, version) == version {
            return;
        }
        let replicas = (state.sessions.clients.iter()).filter(|it| it.is(alert::REPLICA));
        let limited = replicas.filter(|it| state.group.settings.are_hidden_from(it));
        for conn in Vec::from_iter(limited.map(|session| session.conn)) {
            state.replication.condemn(now, conn);
            state.sessions.clients.doom(conn);
        }
    }

    /// Finds out whether this member has its leader's users.
    pub(crate) fn confirm_logins(&mut self) {
        let state = &mut self.state;
        let (group, settings) = (state.replication.group(), &mut state.group.settings);
        if !state.config.declares_group() || !group.is_active() {
            return;
        }
        let is_as_ours = |leader: PeerSettings<'_>| {
            (leader.fingerprints).is_none_or(|it| it.shared == settings.fingerprint())
        };
        let is_current = match group.leads() {
            true => group.is_established(),
            false => group.settings_of_leader().is_some_and(is_as_ours),
        };
        if !is_current {
            return settings.logins.doubt();
        }
        for conn in settings.logins.confirm() {
            state.forwarding.relays.changed.push(conn);
            state.forwarding.new.push(conn);
        }
    }

    /// The text of the settings for a snapshot, if it is to have any. Whoever reads a backup must not get into the running group.
    pub(crate) fn settings_for_snapshot(&self, reader: Reader) -> Option<Vec<u8>> {
        let has_keys = match reader {
            _ if self.state.group.settings.are_of_cluster => return None,
            Reader::Base => true,
            Reader::Checkpoint => return None,
            Reader::Backup | Reader::File | Reader::SetAside => false,
            Reader::Replicas => self.state.replication.member_awaits_snapshot(),
        };
        let mut record = self.state.group.settings.whole();
        (record.entries).retain(|(item, _)| has_keys || *item != Item::Keys);
        (!record.entries.is_empty()).then(|| record.text())
    }

    /// The server has loaded its files, or has been given the directive `group`.
    fn begin_settings(&mut self) {
        let state = &mut self.state;
        let items = state.group.settings.whole().entries.into_iter();
        apply::put_into_effect(state, items.map(|(item, _)| item).collect());
        let settings = &state.group.settings;
        let replaced = (settings.own.iter())
            .filter(|(item, own)| !own.is_empty() && settings.get(item) != Some(own))
            .map(|(item, _)| user_data(item.words().join(&b' ')));
        let names = Vec::from_iter(replaced.take(NAMED_MAX)).join(", ");
        if !names.is_empty() {
            let (whole, part) = match settings.are_of_cluster {
                true => ("cluster", "node"),
                false => ("group", "member"),
            };
            let text = format!(
                "What commands have set for the {whole} counts instead of this {part}'s files: {names}"
            );
            state.log(LogLevel::Notice, text);
        }
    }

    /// Updates our fingerprints, and notes which members have other users or directives in effect.
    fn compare_members(&mut self) {
        let (driver, state) = (&mut self.settings, &mut self.state);
        let (settings, revision) = (&state.group.settings, state.acl.revision());
        let is_current = driver.told.shared == settings.fingerprint()
            && core::mem::replace(&mut driver.users_revision, revision) == revision;
        let users = match driver.told.in_effect {
            Some([users, _]) if is_current => users,
            _ => settings.digest(&[&state.acl.text()]),
        };
        let shared = (Directive::all().iter()).filter(|it| it.is_shared() && !it.is_sensitive());
        let values = Vec::from_iter(shared.map(|it| it.shared_value(&state.config)));
        let directives = settings.digest(&[&values.join(&0)]);
        driver.told.in_effect = Some([users, directives]);
        let mut known = core::mem::take(&mut state.group.settings.differences);
        for member in state.replication.group().settings_of_members() {
            let earlier = known.remove(member.address);
            let found = difference(driver.told, state.config.group_witness, &member);
            let Some(what) = found.unwrap_or(earlier) else {
                continue;
            };
            if earlier != Some(what) {
                let text = format!("The member {} {what}", member.address);
                state.pending.log(&state.config, LogLevel::Warning, text);
            }
            (state.group.settings.differences).insert(member.address.clone(), what);
        }
    }

    /// At the leader: drops the keys that no member needs any more, and repeats the settings for a member that has missed some.
    /// That is one which got its data under an earlier release, or as a plain replica.
    fn count_round(&mut self) {
        let (driver, state) = (&mut self.settings, &mut self.state);
        let (group, settings) = (state.replication.group(), &state.group.settings);
        let lacks = |member: &PeerSettings<'_>| {
            member.fingerprints.map(|it| it.shared) != Some(settings.fingerprint())
        };
        let lacking = || group.settings_of_members().filter(lacks);
        let count = |rounds: u32, holds: bool| if holds { rounds.saturating_add(1) } else { 0 };
        let is_durable = group.settings_of_members().all(|member| !member.is_behind);
        let agree = group.hears_all_members() && is_durable && lacking().next().is_none();
        let disagree = lacking().any(|member| !member.is_behind && !member.is_witness);
        driver.rounds_agreed = count(driver.rounds_agreed, agree);
        driver.rounds_disagreed = count(driver.rounds_disagreed, disagree);
        if !may_journal(state) {
            return;
        }
        if driver.rounds_disagreed >= ROUNDS_UNTIL_REPEAT {
            driver.rounds_disagreed = 0;
            commands::journal(state, 0, state.group.settings.whole());
        } else if driver.rounds_agreed >= ROUNDS_UNTIL_DURABLE
            && let [newest, _, ..] = Vec::from_iter(settings.keys())[..]
        {
            let entry = (Item::Keys, newest.into());
            self.journal_entry(entry);
        }
    }

    fn journal_entry(&mut self, entry: (Item, Vec<u8>)) {
        let record = Record {
            is_whole: false,
            entries: Vec::from([entry]),
        };
        commands::journal(&mut self.state, 0, record);
    }
}

/// How a member differs from this server, if it does. `None` while a change is under way.
fn difference(
    ours: Fingerprints,
    is_witness: bool,
    member: &PeerSettings<'_>,
) -> Option<Option<&'static str>> {
    let Some(theirs) = member.fingerprints else {
        return Some(Some(
            "runs an earlier release: until it is upgraded, ACL and CONFIG SET change one member only",
        ));
    };
    let [our_users, our_directives] = ours.in_effect.filter(|_| ours.shared == theirs.shared)?;
    let [users, directives] = theirs.in_effect?;
    // A witness has no data to govern.
    let has_other_directives = directives != our_directives && !is_witness && !member.is_witness;
    Some(match (users != our_users, has_other_directives) {
        (false, false) => None,
        (true, false) => Some("has other users: compare ACL LIST"),
        (false, true) => Some("has other directives for the data: compare CONFIG GET"),
        (true, true) => Some(
            "has other users, and other directives for the data: compare ACL LIST and CONFIG GET",
        ),
    })
}
