//! What the engine keeps for HISTORY and UNDO. It has no files, so it hands their [questions](crate::history) to the runtime, which reads the
//! recording. The writes of an undo come back as commands, and [`Guards`] keep them from replacing newer ones.

pub mod elements;
mod fingerprint;
mod guards;

pub use fingerprint::{Fingerprint, digest_of_words};
pub(crate) use guards::{ElementSighting, Guards, Sighting, deliver_notices};

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::data::keyspace::Keyspace;
use crate::face::Now;
use crate::features::peers::state::caller::Caller;
use crate::history::Task;

/// Whether a word can be the label of an undo. The change log has it among the names of scripts, none of which has a hyphen.
pub fn is_label(word: &[u8]) -> bool {
    word.starts_with(b"undo-") && word.len() <= 100 && word.iter().all(u8::is_ascii_graphic)
}

/// Whether a word can be the receipt of a step that takes increments back. The change log has it beside the label, and only the
/// planner reads more of it.
pub fn is_receipt(word: &[u8]) -> bool {
    word.starts_with(b"undo:") && word.len() <= 4096 && word.iter().all(u8::is_ascii_graphic)
}

/// The state of HISTORY and UNDO.
#[derive(Default)]
pub(crate) struct Undo {
    /// The runtime answers questions.
    pub is_offered: bool,
    /// Tasks that have not left as effects yet.
    pub tasks: VecDeque<Task>,
    /// Who waits for an answer, by client id, and the plan that the answer is to make.
    pub waiting: BTreeMap<u64, (Caller, Option<String>)>,
    /// The number of plans so far.
    pub plans: u64,
    /// The last step that was sent to the keeper of a cluster's definitions, which may be this node: its label and its command.
    pub defining: Option<(Vec<u8>, Vec<Vec<u8>>)>,
}

impl Undo {
    /// Ends the plans and watches that `is_over` names.
    pub(crate) fn end_guards(
        &mut self,
        keyspace: &mut Keyspace,
        is_over: impl Fn(&guards::Guard) -> bool,
    ) {
        let Some(guards) = keyspace.reader_mut::<Guards>() else {
            return;
        };
        self.tasks.extend(guards.end(is_over).map(Task::EndPlan));
        if guards.is_empty() {
            keyspace.remove_reader::<Guards>();
        }
    }

    /// Ends the plans that nobody has used for long.
    pub(crate) fn end_idle_plans(&mut self, keyspace: &mut Keyspace, now: Now) {
        let is_made = |id: &String| self.waiting.values().any(|it| it.1.as_ref() == Some(id));
        let Some(guards) = keyspace.reader::<Guards>() else {
            return;
        };
        let idle = Vec::from_iter(guards.idle(now).filter(|id| !is_made(id)).cloned());
        self.end_guards(keyspace, |guard| idle.contains(&guard.id));
    }

    /// A client is gone.
    pub(crate) fn forget(&mut self, keyspace: &mut Keyspace, client: u64) {
        let unfinished = self.waiting.remove(&client).and_then(|(_, plan)| {
            self.tasks.push_back(Task::Cancel(client));
            plan
        });
        self.end_guards(keyspace, |guard| {
            guard.client == Some(client) || Some(&guard.id) == unfinished.as_ref()
        });
    }
}
