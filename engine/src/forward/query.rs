//! A [query](reprise_keyspace::module::query) of a module goes to all shards, whatever `cluster-forward` says.
//!
//! ```text
//! request   the client's words, then _PART
//! reply     an array of two: a bitmap of the slots for which the shard answers, and the module's part
//! ```
//!
//! The shards answer at different moments, so a slot that changes hands may be in no part. Then all are asked again.

use alloc::vec::Vec;
use bytes::Bytes;

use crate::cluster::Cluster;
use crate::data::pace::Pace;
use crate::exec::long;
use crate::exec::parts::Parts;
use crate::face::ConnId;
use crate::registry;
use crate::resp::{Output, RawReply};
use crate::state::forwarding::Part;
use crate::state::long::KeptRequest;
use crate::value::slot_set::{Bitmap, SlotSet};

/// The last word of a query that asks for one shard's part.
pub(crate) const PART: &[u8] = b"_PART";

const REPLY_HEAD: &[u8] = b"*2\r\n$2048\r\n";

/// Writes what precedes a shard's part.
pub(crate) fn begin_part(out: &mut Output, slots: &SlotSet) {
    out.array(2);
    out.bulk(slots.bitmap());
}

/// Whether these are all slots that have an owner.
pub(crate) fn covers_all(cluster: &Cluster, slots: &SlotSet) -> bool {
    let mut shards = cluster.nodes().by_name().filter(|node| node.votes());
    shards.all(|node| node.slots.is_subset(slots))
}

/// The words of the request for a shard.
pub(super) fn words_of(request: &Part) -> Vec<&[u8]> {
    let words = RawReply(&request.commands).elements().into_iter();
    words.filter_map(RawReply::bulk).collect()
}

/// What the replies of all shards come to.
pub(super) enum Gathered {
    Parts(Vec<Bytes>),
    /// They lack a slot.
    Incomplete,
    /// The reply for the client.
    Error(Bytes),
}

pub(super) fn gather(cluster: &Cluster, replies: Vec<Bytes>) -> Gathered {
    let (mut slots, mut parts) = (SlotSet::new(), Vec::new());
    for reply in replies {
        if RawReply(&reply).error().is_some() {
            return Gathered::Error(reply);
        }
        let Some((bitmap, part)) = split(&reply) else {
            return Gathered::Error(super::plan::invalid_reply());
        };
        let part = reply.slice_ref(part);
        if RawReply(&part).error().is_some() {
            return Gathered::Error(part);
        }
        slots.unite(&SlotSet::from_bitmap(bitmap));
        parts.push(part);
    }
    match covers_all(cluster, &slots) {
        true => Gathered::Parts(parts),
        false => Gathered::Incomplete,
    }
}

fn split(reply: &[u8]) -> Option<(&Bitmap, &[u8])> {
    let (bitmap, rest) = reply.strip_prefix(REPLY_HEAD)?.split_first_chunk()?;
    Some((bitmap, rest.strip_prefix(b"\r\n")?))
}

/// Has the module make the reply of a waiting client, in steps.
pub(super) fn merge(parts: &mut Parts, conn: ConnId, request: &Part, of_shards: Vec<Bytes>) {
    let words = words_of(request);
    let args = &words[..words.len() - 1];
    let Some(session) = parts.sessions.clients.get(conn) else {
        return;
    };
    let (number, command) = parts.index.find_original(args[0]).expect("it has run");
    let (module, _) = registry::find_command(command.name).expect("it is a module's");
    let merge = module.across_keys.merge.expect("the module has queries");
    let pace = match parts.config.long_command_step {
        0 => Pace::endless(),
        units => Pace::new(units as usize),
    };
    let reply = merge(args, of_shards, session.out.blank(), pace);
    long::reply_in_steps(parts, conn, KeptRequest::new(number, args), reply);
}
