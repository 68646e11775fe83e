//! A command that changes [definitions](reprise_keyspace::module::definitions) is executed by one primary of a cluster, the
//! *keeper*, so that changes have one order. From there they [spread](super::spread). The node that is asked takes three steps:
//!
//! ```text
//! words… _CHECK, as a query   until the shards agree, so that the keeper lacks nothing. A command that deletes keys goes
//!                             without _CHECK, and each shard deletes its own
//! words… _KEEP                to the keeper
//! words… _CHECK, as a query   until they agree again, so that the client finds its change at every primary
//! ```
//!
//! Failed shards are not waited for, unless keys are deleted.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::plan;
use super::request::{Answer, Context};
use super::state::{Defining, DefiningStep, Gathering, Merge, Request, Target};
use crate::cluster::Cluster;
use crate::cluster::node::Node;
use crate::face::Now;
use crate::resp::RawReply;
use crate::value::slot_set::SlotSet;

/// The last word of a command that is only asked for the sake of the shard's version.
pub(crate) const CHECK: &[u8] = b"_CHECK";

/// The last word of a command for the keeper.
pub(crate) const KEEP: &[u8] = b"_KEEP";

fn working_shards(cluster: &Cluster) -> impl Iterator<Item = &Node> {
    (cluster.nodes().by_name()).filter(|node| node.votes() && !node.failed())
}

/// The working primary with the lowest slot.
pub(crate) fn keeper(cluster: &Cluster) -> Option<&Node> {
    working_shards(cluster).min_by_key(|node| node.slots.iter().next())
}

/// The query by which the working shards show that they agree.
pub(super) fn check(cluster: &Cluster, words: &[&[u8]]) -> Gathering {
    let mut slots = SlotSet::new();
    working_shards(cluster).for_each(|node| slots.unite(&node.slots));
    let mut gathering = Gathering::new(&[words, &[CHECK]].concat(), slots);
    gathering.skips_failed = true;
    gathering
}

impl Defining {
    pub(super) fn new(args: &[&[u8]]) -> Defining {
        Defining {
            words: args.iter().map(|word| word.to_vec()).collect(),
            step: DefiningStep::Before,
        }
    }
}

impl Request {
    /// Takes the answer to the present step. Returns the client's, or `None` if the next step has begun.
    pub(super) fn after_step(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        answer: Answer,
    ) -> Option<Answer> {
        let Some(defining) = &mut self.defining else {
            return Some(answer);
        };
        let words = Vec::from_iter(defining.words.iter().map(Vec::as_slice));
        let (state, merge) = match (&defining.step, answer) {
            (DefiningStep::Before, Answer::Parts(_)) => {
                defining.step = DefiningStep::AtKeeper;
                let part = plan::part(Target::Keeper, &[&words[..], &[KEEP]].concat());
                (vec![part], Merge::Same)
            }
            (DefiningStep::AtKeeper, Answer::Reply(reply))
                if RawReply(&reply).error().is_none() =>
            {
                defining.step = DefiningStep::After(reply);
                let query = check(cx.cluster, &words);
                (Vec::new(), Merge::Query(Box::new(query)))
            }
            // The change is made, and will spread whatever has happened to the check.
            (DefiningStep::After(reply), _) => return Some(Answer::Reply(reply.clone())),
            (_, answer) => return Some(answer),
        };
        self.writes = merge == Merge::Same;
        self.begin_again(cx.config, now, state, merge);
        None
    }
}
