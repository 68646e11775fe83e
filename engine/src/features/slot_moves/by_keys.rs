//! A migration from or to a Redis or Valkey: what `redis-cli --cluster reshard` does, for many slots at a time.
//!
//! This node is a client of both sides, also if it is one of them. Clients of the slots get ASK meanwhile. If it fails,
//! some slots are left open, and `redis-cli --cluster fix` completes their move.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;

use super::context::{Context, JobOutcome};
use super::reports::CANCELLED;
use super::state::move_orders::Order;
use super::state::move_reports::Progress;
use super::state::{ByKeys, Round};
use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::Peer;
use crate::resp::{RawReply, write_command};

/// Slots that are open at the same time.
const SLOTS_AT_ONCE: usize = 32;

/// Keys in one MIGRATE, during which a Redis serves nobody.
const KEYS_AT_ONCE: &[u8] = b"100";

impl ByKeys {
    pub(super) fn begin(
        cx: &mut Context<'_>,
        now: Now,
        order: &Order,
        source: Peer,
        target: Peer,
    ) -> ByKeys {
        let mut left: Vec<u16> = order.slots.iter().collect();
        left.reverse();
        let mut by_keys = ByKeys {
            source: cx.call(source),
            target: cx.call_target(target.clone(), order.id),
            target_address: target,
            left,
            open: Vec::new(),
            round: Round::TellingSource,
            expected: 0,
            replies: Vec::new(),
            heard_us: now.mono_us,
        };
        by_keys.open_next(cx, order);
        by_keys
    }

    fn call(&self) -> ConnId {
        match self.round {
            Round::Importing | Round::TellingTarget => self.target,
            _ => self.source,
        }
    }

    pub(super) fn advance(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        order: &Order,
        is_unwanted: bool,
    ) -> Result<JobOutcome, String> {
        let open: Vec<u16> = self.open.clone();
        self.try_advance(cx, now, order, is_unwanted).map_err(|why| match (open.first(), open.last()) {
            (Some(first), Some(last)) if why != CANCELLED => {
                format!("{why}. Slots from {first} to {last} may be left open: run redis-cli --cluster fix")
            }
            _ => why,
        })
    }

    fn try_advance(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        order: &Order,
        is_unwanted: bool,
    ) -> Result<JobOutcome, String> {
        while self.replies.len() < self.expected {
            let Some(reply) = cx.calls.reply(self.call())? else {
                // Twice the timeout, because MIGRATE itself may wait that long.
                return match now.mono_us - self.heard_us > cx.timeout_us().saturating_mul(2) {
                    true => Err("a node does not answer".into()),
                    false => Ok(JobOutcome::Running),
                };
            };
            // A source that has heard that it has lost its last slot is a replica by now.
            let is_emptied = |error: &[u8]| {
                self.round == Round::TellingSource
                    && error.starts_with(b"ERR Please use SETSLOT only")
            };
            if let Some(error) = RawReply(&reply).error().filter(|error| !is_emptied(error)) {
                return Err(String::from_utf8_lossy(error).into());
            }
            self.heard_us = now.mono_us;
            self.replies.push(reply);
        }
        cx.note(now, order.id, Progress::MovingKeys);
        let (replies, target) = (core::mem::take(&mut self.replies), order.target.as_bytes());
        match self.round {
            Round::Importing => self.set_slots(cx, Round::Migrating, b"MIGRATING", target),
            Round::Migrating | Round::Moving => {
                self.for_each_slot(cx, Round::Listing, b"GETKEYSINSLOT", &[KEYS_AT_ONCE]);
            }
            Round::Listing => {
                self.move_keys(cx, order, &replies);
                if self.expected == 0 {
                    self.set_slots(cx, Round::TellingTarget, b"NODE", target);
                }
            }
            Round::TellingTarget => self.set_slots(cx, Round::TellingSource, b"NODE", target),
            Round::TellingSource if self.left.is_empty() => return Ok(JobOutcome::Done),
            Round::TellingSource if is_unwanted => return Err(CANCELLED.into()),
            Round::TellingSource => self.open_next(cx, order),
        }
        Ok(JobOutcome::Running)
    }

    fn open_next(&mut self, cx: &mut Context<'_>, order: &Order) {
        let from = self.left.len().saturating_sub(SLOTS_AT_ONCE);
        self.open = self.left.drain(from..).rev().collect();
        self.set_slots(cx, Round::Importing, b"IMPORTING", order.source.as_bytes());
    }

    fn set_slots(&mut self, cx: &mut Context<'_>, round: Round, state: &[u8], node: &[u8]) {
        self.for_each_slot(cx, round, b"SETSLOT", &[state, node]);
    }

    fn for_each_slot(
        &mut self,
        cx: &mut Context<'_>,
        round: Round,
        subcommand: &[u8],
        rest: &[&[u8]],
    ) {
        let mut commands = Vec::new();
        for slot in self.open.iter().map(u16::to_string) {
            write_command(
                &mut commands,
                &[&[b"CLUSTER", subcommand, slot.as_bytes()], rest].concat(),
            );
        }
        (self.round, self.expected) = (round, self.open.len());
        cx.calls.send_encoded(self.call(), commands.into());
    }

    /// Sends a MIGRATE for each list that has keys.
    fn move_keys(&mut self, cx: &mut Context<'_>, order: &Order, lists: &[Bytes]) {
        let (host, port) = (
            self.target_address.host.as_bytes(),
            self.target_address.port.to_string(),
        );
        let timeout = (cx.timeout_us() / 1000).to_string();
        let mut words: Vec<&[u8]> = Vec::from([
            &b"MIGRATE"[..],
            host,
            port.as_bytes(),
            b"",
            b"0",
            timeout.as_bytes(),
            b"REPLACE",
        ]);
        let of_nodes = (cx.config.user_for_peers(), cx.config.password_for_peers());
        match (order.login.as_ref()).map_or(of_nodes, |[user, password]| (user, password)) {
            (_, []) if order.login.is_none() => {}
            ([], password) => words.extend([b"AUTH", password]),
            (user, password) => words.extend([b"AUTH2", user, password]),
        }
        words.push(b"KEYS");
        let mut commands = Vec::new();
        (self.round, self.expected) = (Round::Moving, 0);
        for list in lists {
            let keys = RawReply(list)
                .elements()
                .into_iter()
                .filter_map(RawReply::text);
            let command: Vec<&[u8]> = words.iter().copied().chain(keys).collect();
            if command.len() > words.len() {
                write_command(&mut commands, &command);
                self.expected += 1;
            }
        }
        if self.expected > 0 {
            cx.calls.send_encoded(self.source, commands.into());
        }
    }

    pub(super) fn end(self, cx: &mut Context<'_>) {
        cx.calls.close(self.source);
        cx.calls.close(self.target);
    }
}
