//! The part of the handshake in which a replica joins its primary's [group](crate::group).

use super::{Following, State, Step};
use crate::group::{Departure, GROUP, Group, Next, Offer, Report};
use crate::{Context, RdbInfo};
use alloc::format;
use alloc::string::ToString;

/// How far the present link is with the group.
#[derive(Debug, Default)]
pub(super) struct Joining {
    /// What the primary has offered.
    pub offer: Offer,
    /// The handshake waits for our disk.
    waits: bool,
    /// The last report that was sent.
    reported: Option<Report>,
    /// What we do when the primary's data is here, if that is not of our group; and whether we have done it.
    departure: Option<Departure>,
    has_departed: bool,
}

impl Following {
    /// All options have been answered.
    pub(super) fn join(&mut self, cx: &mut Context<'_>) {
        // The server that is to take over has no term yet: we join on the next link.
        let next = match self.handover {
            Some(_) => Next::Synchronise,
            None => cx.group.on_offer(self.joining.offer),
        };
        self.go_on(cx, next);
    }

    /// Goes on with a handshake that has waited for the disk.
    pub fn continue_joining(&mut self, cx: &mut Context<'_>) {
        if self.joining.waits {
            self.join(cx);
        } else if self.unreported(cx).is_some() {
            self.send_ack(cx);
        }
    }

    pub(super) fn handle_group_reply(&mut self, cx: &mut Context<'_>, line: &[u8]) {
        if line.starts_with(b"-ERR") {
            let text = alloc::string::String::from_utf8_lossy(line);
            return self.retry_later(cx, format!("Unable to join the replication group: {text}"));
        }
        let sent = self
            .joining
            .reported
            .as_ref()
            .expect("a report is being answered");
        let next = cx.group.on_answer(sent, line, cx.out);
        self.go_on(cx, next);
    }

    fn go_on(&mut self, cx: &mut Context<'_>, next: Next) {
        self.joining.waits = false;
        match next {
            Next::Report(report) => {
                self.send(cx, &[b"REPLCONF", GROUP, report.to_string().as_bytes()]);
                self.joining.reported = Some(report);
                self.state = State::Handshake([Step::Group].into());
            }
            Next::Retry(why) => {
                cx.out
                    .notice(format!("Not synchronizing with the master yet: {why}"));
                self.cut(cx);
            }
            Next::Synchronise => self.ask_for_synchronization(cx),
            Next::SynchroniseOutside(departure) => {
                self.joining.departure = Some(departure);
                self.ask_for_synchronization(cx);
            }
            Next::Wait(offer) => (self.joining.offer, self.joining.waits) = (offer, true),
        }
    }

    /// The primary's snapshot is here, or it continues our history.
    pub fn depart(&mut self, cx: &mut Context<'_>) {
        if let Some(departure) = self.joining.departure.take() {
            cx.group.me.depart(departure, cx.out);
            self.joining.has_departed = true;
        }
    }

    /// Whether the primary is not of our group, if we have one.
    pub(super) fn leaves_group(&self) -> bool {
        self.joining.departure.is_some() || self.joining.has_departed
    }

    /// Whether the primary's data has to wait: after a crash we would pass for a member that has the group's writes.
    pub fn is_leaving(&self, group: &Group) -> bool {
        self.joining.has_departed && !group.me.is_settled()
    }

    /// Our report, if the link is up and the primary does not know our name.
    fn unreported(&self, cx: &Context<'_>) -> Option<Report> {
        let name = |report: &Report| match report {
            Report::Member(member) => Some(member.promise.member),
            Report::Fetch | Report::Outsider => None,
        };
        let report = cx.group.me.report();
        let is_new = name(&report).is_some()
            && name(&report) != self.joining.reported.as_ref().and_then(name);
        let joins = !cx.group.is_fetching() && !cx.group.declared.is_active();
        (is_new && self.is_connected() && joins).then_some(report)
    }

    /// The same for an acknowledgement that is being sent.
    pub(super) fn take_unreported(&mut self, cx: &Context<'_>) -> Option<Report> {
        let report = self.unreported(cx)?;
        self.joining.reported = Some(report.clone());
        Some(report)
    }

    /// We are a candidate, and follow a replica only to get its newer data. If we have written nothing since we became a
    /// primary, it can continue the history that we `inherited`.
    pub fn fetch(&mut self, cx: &mut Context<'_>, inherited: Option<RdbInfo>) {
        self.avoids_channel = true;
        let data_end = cx.journal.data_end();
        let Some(history) = inherited.filter(|history| {
            (cx.journal.start()..=history.offset).contains(&data_end)
                && cx.ids.shares(history.replid.as_str().as_bytes(), data_end)
        }) else {
            return;
        };
        self.earlier_id = Some(history.replid);
        self.from_data_end = data_end < cx.journal.end();
        self.resume = Some(history.stream_db);
        cx.journal.assume_db(history.stream_db);
    }

    /// Whether an attempt to synchronise has failed, or the link was lost.
    pub fn has_failed(&self) -> bool {
        self.attempts > 1 || matches!(self.state, State::Connect)
    }
}
