//! What operators order with `GROUP`, and when each order is done.

use super::member::Member;
use super::seats::Seat;
use super::stamp::Stamp;
use super::status::Fitness;
use super::voter::Ballot;
use super::voter::Role;
use crate::Context;
use crate::primary::Serving;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_config::Endpoint;

/// The error for what only a leader can do. Nothing was done.
pub const NOT_LEADER: &str = "TRYAGAIN This server does not lead its group now";

/// An operator's order to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupOrder {
    /// Give a seat to the server at this address.
    Add(Endpoint),
    /// Take the seat at this address away.
    Remove(Endpoint),
    /// Let another member lead.
    HandOver(Option<Endpoint>),
    /// Go on without the majority; unless `force`, only say what that may lose.
    Recover {
        /// The operator has accepted the loss.
        force: bool,
    },
    /// Let the group replace this server's data.
    Join,
    /// Replace the data on all members by that of this snapshot file.
    Restore(String),
}

/// An order that has no outcome yet.
#[derive(Debug)]
pub(crate) struct Pending {
    pub order: GroupOrder,
    /// The ID of the client.
    pub client: u64,
    pub has_begun: bool,
    /// When the order times out, in monotonic microseconds.
    pub until_us: u64,
}

type Outcome = Result<(), String>;

impl Pending {
    pub(crate) fn advance(
        &mut self,
        member: &mut Member,
        cx: &mut Context<'_>,
        serving: &Serving,
    ) -> Option<Outcome> {
        let is_late = cx.now.mono_us >= self.until_us;
        if !self.has_begun {
            match self.begin(member, cx, serving) {
                Ok(has_begun) => self.has_begun = has_begun,
                Err(error) => return Some(Err(error)),
            }
        }
        let leads = member.voter.role() == Role::Leader;
        let is_done = match &self.order {
            _ if !self.has_begun => {
                let busy = "TRYAGAIN The members of the group are changing";
                return is_late.then(|| Err(busy.into()));
            }
            GroupOrder::Add(_) | GroupOrder::Remove(_) => member.voter.is_settled(),
            GroupOrder::Restore(_) => member.voter.is_settled(),
            GroupOrder::HandOver(_) if member.serves_for_us(cx.now) > 0 => {
                return Some(Err("ERR The successor has not taken over".into()));
            }
            GroupOrder::HandOver(_) => !leads && member.other_leader().is_some(),
            GroupOrder::Recover { .. } => member.voter.is_established(),
            GroupOrder::Join => member.voter.is_saved(),
        };
        let is_lost = !leads
            && !matches!(
                self.order,
                GroupOrder::HandOver(_) | GroupOrder::Recover { .. } | GroupOrder::Join
            );
        let unknown = "IOERR The order may or may not take effect: see GROUP STATUS";
        match is_done {
            true => Some(Ok(())),
            false => (is_late || is_lost).then(|| Err(unknown.into())),
        }
    }

    /// Begins to carry out the order; false if it has to wait.
    fn begin(
        &self,
        member: &mut Member,
        cx: &mut Context<'_>,
        serving: &Serving,
    ) -> Result<bool, String> {
        match &self.order {
            GroupOrder::Recover { force } => recover(member, *force, cx)?,
            GroupOrder::Join => join(member, cx)?,
            _ if member.leadership.is_none() => return Err(NOT_LEADER.into()),
            _ if member.has_duties() || member.is_gathering(cx.now.mono_us, serving) => {
                return Ok(false);
            }
            GroupOrder::Restore(_) => unreachable!("it has begun when its file is loaded"),
            GroupOrder::Add(address) => member.change_seats(cx, serving, (address, false))?,
            GroupOrder::Remove(address) => member.change_seats(cx, serving, (address, true))?,
            GroupOrder::HandOver(wanted) => {
                let successor = member
                    .successor(wanted.as_ref(), Fitness::Reluctant, serving)
                    .ok_or_else(|| match wanted {
                        Some(address) => {
                            format!("ERR {address} is no follower that has caught up and may lead")
                        }
                        None => "ERR No follower has caught up and may lead".into(),
                    })?;
                member.begin_handover(cx, successor);
            }
        }
        Ok(true)
    }
}

fn recover(member: &mut Member, force: bool, cx: &mut Context<'_>) -> Outcome {
    if member.leadership.is_some() || member.other_leader().is_some() {
        return Err("ERR The group has a leader".into());
    }
    let voter = &member.voter;
    let has_data = |b: &Ballot| b.stamp.is_some() && voter.is_kin(b) && !b.is_witness;
    let others = (member.peers.present()).filter(|status| has_data(&status.ballot));
    let newest = others.max_by_key(|status| status.ballot.position());
    if let Some(status) =
        newest.filter(|s| voter.is_witness() || s.ballot.position() > voter.position())
    {
        let place = member.place_of(status.member());
        return Err(format!(
            "ERR {place} has newer data: send GROUP RECOVER there"
        ));
    }
    if is_last_witness(member) {
        return Err("ERR All members have lost their data. GROUP JOIN on each witness lets them found a new group".into());
    }
    if voter.is_witness() || voter.stamp().is_none() {
        return Err("ERR This server has no data of a group".into());
    }
    let (mut holders, mut away) = (Vec::new(), Vec::new());
    let seats = member.seats().into_iter().flat_map(|seats| &seats.all);
    // (A witness has no writes.)
    for seat in seats.filter(|seat| !seat.is_witness && !seat.address.is_witness()) {
        let Some(holder) = seat.holder.filter(|id| member.is_absent(*id)) else {
            continue;
        };
        let server = (member.peers.at(&seat.address)).and_then(|id| member.peers.get(id));
        match server.or(member.peers.get(holder)) {
            Some(status) if status.ballot.stamp.is_none() => {
                holders.push(format!("{} (which has lost its data)", seat.address));
            }
            _ => {
                holders.push(seat.address.to_string());
                away.push(seat.address.to_string());
            }
        }
    }
    let position = voter.position();
    let loss = format!(
        "This server's data ends with mark {} of term {}. Later writes may have been acknowledged by {}",
        position.index,
        position.term.number,
        match holders.is_empty() {
            true => "nobody".into(),
            false => holders.join(", "),
        }
    );
    if !force {
        let advice = match &away[..] {
            [] => String::new(),
            [server] => format!(": make sure first that {server} does not run"),
            servers => format!(": make sure first that {} do not run", servers.join(", ")),
        };
        return Err(format!(
            "ERR {loss}. GROUP RECOVER FORCE gives them up for good{advice}"
        ));
    }
    member.recover()?;
    cx.out.warning(format!(
        "GROUP RECOVER: going on without a majority. {loss}"
    ));
    Ok(())
}

/// Whether we are a witness, and an empty server answers at each seat that had data.
fn is_last_witness(member: &Member) -> bool {
    let is_empty = |seat: &Seat| {
        let status = (member.peers.at(&seat.address)).and_then(|id| member.peers.get(id));
        seat.is_witness || status.is_some_and(|status| status.ballot.stamp.is_none())
    };
    member.voter.is_witness()
        && (member.seats()).is_some_and(|seats| seats.all.iter().all(is_empty))
}

fn join(member: &mut Member, cx: &mut Context<'_>) -> Outcome {
    let is_foreign = |stamp: &Stamp| !member.voter.may_take(stamp);
    let is_wanted_elsewhere = (member.peers.present())
        .any(|status| status.leads() && status.ballot.stamp.as_ref().is_some_and(is_foreign));
    let is_served = member.leadership.is_some() || member.other_leader().is_some();
    let may_leave = is_wanted_elsewhere || member.shard.is_some() || is_last_witness(member);
    if member.voter.stamp().is_some() && (is_served || !may_leave) {
        return Err("ERR This server has the data of its group".into());
    }
    cx.out
        .warning("GROUP JOIN: the group may replace this server's data");
    member.join();
    Ok(())
}
