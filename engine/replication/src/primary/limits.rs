//! `client-output-buffer-limit replica`: how far a replica may lag behind.
//!
//! The stream is shared, so a lagging replica keeps the journal from its position on, but needs no copy.

use super::{Link, LinkState, Serving};
use crate::{Action, Context, seconds};
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::ConnId;
use reprise_base::journal::Journal;

/// The output limit of a replica is doubled at most this often (see [`Serving::count_aborted_sync`]).
const MAX_DOUBLINGS: u32 = 20;

/// For how many replicas aborted synchronisations are counted.
const MAX_TRACKED_REPLICAS: usize = 64;

impl Serving {
    pub(super) fn check_hard_limits(&mut self, cx: &mut Context<'_>) {
        let hard = cx.settings.output_hard_bytes;
        if hard == 0 {
            return;
        }
        // A limit below the backlog's size would disconnect replicas that could then continue from the backlog.
        let limit = hard.max(cx.settings.backlog_bytes);
        for link in &mut self.links {
            if link.streaming
                && link.state == LinkState::Online
                && !link.caught_up
                && lag_bytes(link, cx.journal) < limit
            {
                link.caught_up = true;
                self.aborted_full_syncs.remove(&link.name());
            }
        }
        // The members of a group have to take a very large request before it can be committed.
        let slack_bytes = cx.group.settings().slack_bytes();
        let excused = |link: &Link| link.replconf.report.map_or(0, |_| slack_bytes);
        let over: Vec<ConnId> = self
            .links
            .iter()
            .filter(|link| {
                lag_bytes(link, cx.journal).saturating_sub(excused(link)) >= self.limit(link, limit)
            })
            .map(|link| link.conn)
            .collect();
        for conn in over {
            self.overrun(cx, conn);
        }
    }

    pub(super) fn check_soft_limits(&mut self, cx: &mut Context<'_>) {
        let (soft, aborted_full_syncs) = (cx.settings.output_soft_bytes, cx.settings.output_soft_s);
        let now = cx.now.mono_us;
        let mut over = Vec::new();
        for index in 0..self.links.len() {
            let limit = self.limit(&self.links[index], soft);
            let link = &mut self.links[index];
            if soft == 0 || lag_bytes(link, cx.journal) < limit {
                link.over_soft_since_us = None;
            } else if now.saturating_sub(*link.over_soft_since_us.get_or_insert(now))
                > seconds(aborted_full_syncs)
            {
                over.push(link.conn);
            }
        }
        for conn in over {
            self.overrun(cx, conn);
        }
    }

    /// The output limit of a link: doubled for each of its full synchronisations that the limit has aborted.
    ///
    /// If more is written during a synchronisation than the limit allows, Redis aborts every attempt and starts over,
    /// for ever. Here one of the next attempts succeeds.
    fn limit(&self, link: &Link, limit: u64) -> u64 {
        if link.caught_up || self.aborted_full_syncs.is_empty() {
            return limit;
        }
        let cuts = self
            .aborted_full_syncs
            .get(&link.name())
            .copied()
            .unwrap_or(0);
        limit.saturating_mul(1 << cuts.min(MAX_DOUBLINGS))
    }

    fn count_aborted_sync(&mut self, name: String) {
        if self.aborted_full_syncs.len() >= MAX_TRACKED_REPLICAS
            && !self.aborted_full_syncs.contains_key(&name)
        {
            self.aborted_full_syncs.pop_first();
        }
        let cuts = self.aborted_full_syncs.entry(name).or_default();
        *cuts = (*cuts + 1).min(MAX_DOUBLINGS);
    }

    fn overrun(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        if let Some(link) = self.link_mut(conn)
            && !link.caught_up
        {
            let name = link.name();
            self.count_aborted_sync(name);
        }
        cx.out.push(Action::Overrun { conn });
        self.forget(cx, conn);
        self.check_snapshot_replicas(cx);
    }
}

/// How many bytes of the stream a replica has not received: unsent ones, and those that wait for its socket.
fn lag_bytes(link: &Link, journal: &Journal) -> u64 {
    if !link.needs_journal() {
        return 0;
    }
    let unsent = journal.end().saturating_sub(link.position);
    unsent + if link.streaming { link.pending } else { 0 }
}
