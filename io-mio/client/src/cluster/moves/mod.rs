//! Moves slots from one primary to another: [as a whole](whole) between nodes of Reprise, otherwise [key by key](keys).

mod compare;
pub(crate) mod keys;
pub(crate) mod whole;

use super::console;
use super::failure::Outcome;
use super::members::Cluster;
use super::node::Node;
use super::options::Options;
use keys::Route;
use whole::Ending;

/// Slots in one migration. Their keys are on both nodes until it ends, and progress is shown only then.
const SLOTS_AT_ONCE: usize = 1_024;

/// What is printed for each slot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// A line, with a dot for each key.
    Lines,
    /// `#`
    Marks,
}

/// Chooses the way for each slot.
pub(crate) struct Mover<'a> {
    options: &'a Options,
    progress: Progress,
    /// Set by the option, or when nodes could not log in to each other.
    by_keys: bool,
}

impl<'a> Mover<'a> {
    pub(crate) fn new(options: &'a Options, progress: Progress) -> Mover<'a> {
        Mover {
            options,
            progress,
            by_keys: options.cluster_by_keys,
        }
    }

    /// Moves these slots, which are in ascending order.
    pub(crate) fn move_slots(
        &mut self,
        cluster: &mut Cluster,
        source: usize,
        target: usize,
        slots: &[u16],
    ) -> Outcome {
        for batch in slots.chunks(SLOTS_AT_ONCE) {
            let (from, to) = (&cluster.nodes[source], &cluster.nodes[target]);
            if !self.try_whole(from, to, batch)? {
                let route = Route::new(from, to, self.options, self.progress)?;
                (batch.iter()).try_for_each(|slot| route.move_slot(cluster, *slot))?;
            }
            for &slot in batch {
                cluster.record_owner(slot, target);
            }
        }
        Ok(())
    }

    /// Whether the slots have moved. If not, nothing has changed.
    fn try_whole(&mut self, source: &Node, target: &Node, slots: &[u16]) -> Outcome<bool> {
        if self.by_keys || !source.is_reprise || !target.is_reprise {
            return Ok(false);
        }
        // A migration begins by deleting what the target has in its slots.
        if target.key_counts(slots)?.iter().any(|keys| *keys > 0) {
            return Ok(false);
        }
        let counts = source.key_counts(slots)?;
        if let Ending::NotPermitted(reason) = whole::migrate(source, target, slots)? {
            console::note(format!(
                "*** Moving keys one by one, because {source} may not move whole slots: {reason}"
            ));
            self.by_keys = true;
            return Ok(false);
        }
        for (&slot, keys) in slots.iter().zip(counts) {
            self.progress.begin_slot(slot, source, target);
            self.progress.add_keys(keys);
            self.progress.end_slot(true);
        }
        Ok(true)
    }
}

impl Progress {
    fn begin_slot(self, slot: u16, source: &Node, target: &Node) {
        if self == Progress::Lines {
            console::write(format!("Moving slot {slot} from {source} to {target}: "));
        }
    }

    fn add_keys(self, count: u64) {
        const DOTS: &[u8] = &[b'.'; 1_024];
        if self == Progress::Lines {
            for done in (0..count).step_by(DOTS.len()) {
                console::write(&DOTS[..(count - done).min(DOTS.len() as u64) as usize]);
            }
        }
    }

    fn end_slot(self, has_moved: bool) {
        match self {
            Progress::Lines => console::write("\n"),
            Progress::Marks if has_moved => console::write("#"),
            Progress::Marks => {}
        }
    }
}
