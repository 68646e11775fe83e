//! Builds the tree of primary terms from the replication state of all nodes.

use crate::history::{Fork, History, PrimaryTerm};
use crate::probe::Standing;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The term in the stamp of a node that is no primary.
pub(crate) const NO_TERM: u32 = u32::MAX;

/// Follows the roles of all nodes.
#[derive(Debug)]
pub struct PrimaryTerms {
    nodes: Vec<NodeState>,
    /// The newest term for each replication id.
    by_replid: BTreeMap<[u8; 40], u32>,
    /// For each term: what its offsets mean.
    streams: Vec<Stream>,
}

/// The replication stream of a term.
#[derive(Clone, Copy, Debug)]
struct Stream {
    /// Up to this offset it is the stream of that earlier term.
    continues: Option<(u32, u64)>,
    /// The last offset at which writes did not move it, since neither a replica nor a file read them.
    stood_at: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct NodeState {
    /// The node's term, while it is a primary.
    term: Option<u32>,
    /// The term whose data it has, and how much of it.
    data: Option<(u32, Fork)>,
    /// How much it has of that if the page cache is lost, while no process has synced what a killed one has left there.
    durable: Option<Fork>,
    /// All terms whose data it ever had: its files may be from any of them.
    held: BTreeSet<u32>,
    /// The node is about to take over from a primary that has paused its writes in this time.
    handover: Option<Range<Micros>>,
}

impl PrimaryTerms {
    /// For this many nodes, none of which runs.
    pub fn new(nodes: usize) -> PrimaryTerms {
        PrimaryTerms {
            nodes: vec![NodeState::default(); nodes],
            by_replid: BTreeMap::new(),
            streams: Vec::new(),
        }
    }

    /// Records the state of a node. Returns its term, or [`NO_TERM`].
    pub(crate) fn observe(
        &mut self,
        history: &mut History,
        node: u16,
        now: Micros,
        standing: &Standing,
    ) -> u32 {
        let state = &mut self.nodes[usize::from(node)];
        // (Also while it loads: a reload may begin in the turn in which it became a replica.)
        if let Some(term) = state.term.take_if(|_| !standing.primary) {
            history.terms[term as usize].end = Some(now);
            if standing.loading {
                state.data = Some((term, Fork::Offset(standing.offset)));
            }
        }
        if standing.loading {
            return state.term.unwrap_or(NO_TERM);
        }
        if !standing.primary {
            if let Some(&term) = self.by_replid.get(&standing.replid) {
                let author = author(&self.streams, term, standing.offset);
                state.data = Some((author, Fork::Offset(standing.offset)));
                state.held.insert(author);
            }
            return NO_TERM;
        }
        let term = match state.term {
            Some(term) => term,
            None => {
                let term = history.terms.len() as u32;
                // The node may have followed another primary within this turn: its secondary replication id shows which.
                let continues = standing.previous.and_then(|(id, until)| {
                    Some((
                        author(&self.streams, *self.by_replid.get(&id)?, until),
                        until,
                    ))
                });
                self.streams.push(Stream {
                    continues,
                    stood_at: None,
                });
                let followed = continues.map(|(term, until)| (term, Fork::Offset(until)));
                state.held.extend(followed.map(|(term, _)| term));
                let parent = followed.or(state.data);
                let parent = match (parent, state.handover.take()) {
                    // (A term that had ended before the order is not the one that was paused.)
                    (Some((old, Fork::Offset(offset))), Some(pause))
                        if history.terms[old as usize]
                            .end
                            .is_none_or(|end| end >= pause.start) =>
                    {
                        Some((
                            old,
                            Fork::Handover {
                                offset,
                                until: pause.end,
                            },
                        ))
                    }
                    _ => parent,
                };
                history.terms.push(PrimaryTerm {
                    node,
                    start: now,
                    end: None,
                    parent,
                    held: state.held.iter().copied().collect(),
                });
                state.held.insert(term);
                state.term = Some(term);
                (state.data, state.durable) = (Some((term, Fork::Nothing)), None);
                term
            }
        };
        self.by_replid.insert(standing.replid, term);
        if !standing.journalling {
            self.streams[term as usize].stood_at = Some(standing.offset);
        }
        term
    }

    /// The node was promoted in this turn. If it is a replica again, nobody has seen its term, but it may have written in it.
    pub(crate) fn note_unseen_term(
        &mut self,
        history: &mut History,
        node: u16,
        now: Micros,
        standing: &Standing,
    ) {
        if !standing.primary && self.of(node).is_none() {
            let before = Standing {
                primary: true,
                ..*standing
            };
            self.observe(history, node, now, &before);
        }
    }

    /// The offset that a copy of a term's data must have, to contain for certain all that the term did until `offset`.
    pub(crate) fn certain_offset(&self, term: u32, offset: u64) -> u64 {
        let stream = self.streams.get(term as usize);
        offset + u64::from(stream.is_some_and(|stream| stream.stood_at == Some(offset)))
    }

    /// Whether all writes of a term have moved its offset, since the [certain offset](Self::certain_offset) was `since`.
    pub(crate) fn has_counted_writes(&self, term: u32, since: u64) -> bool {
        let stood_at = self.streams.get(term as usize).and_then(|s| s.stood_at);
        stood_at.is_none_or(|offset| offset + 1 < since)
    }

    /// The node is about to be promoted. `pause`: the failover is coordinated, was ordered at the start of this time,
    /// and the old primary accepts no new write before its end.
    pub(crate) fn on_promotion(&mut self, node: u16, pause: Option<Range<Micros>>) {
        self.nodes[usize::from(node)].handover = pause;
    }

    /// The node has become a primary in its cluster. If it had handed over just before, and its demotion had not taken effect
    /// yet, its term goes on, but no longer in the pause.
    pub(crate) fn end_pause(&self, history: &mut History, node: u16, now: Micros) {
        for term in &mut history.terms {
            if let Some((parent, Fork::Handover { until, .. })) = &mut term.parent
                && self.of(node) == Some(*parent)
            {
                *until = now.min(*until);
            }
        }
    }

    /// The node has deleted the data with which its term began: for `CLUSTER RESET`, or because it has no slots.
    pub(crate) fn on_data_deleted(&self, history: &mut History, node: u16) {
        let state = &self.nodes[usize::from(node)];
        if let Some(term) = state.term
            && let Some((_, fork)) = &mut history.terms[term as usize].parent
        {
            *fork = Fork::Anything;
        }
    }

    /// The node has deleted its copy of these key groups. That shows if a `TAKEOVER` carries its data to their shard.
    pub(crate) fn on_copies_deleted(&self, history: &mut History, node: u16, groups: &[u16]) {
        let state = &self.nodes[usize::from(node)];
        if let Some(term) = state.term {
            (history.deleted_copies).extend(groups.iter().map(|group| (term as usize, *group)));
        }
    }

    /// The node's process ended. After its restart it may lack the operations of `fork`.
    pub(crate) fn gone(&mut self, history: &mut History, node: u16, now: Micros, fork: Fork) {
        let state = &mut self.nodes[usize::from(node)];
        state.handover = None;
        let ruled = state.term.take();
        if let Some(term) = ruled {
            history.terms[term as usize].end = Some(now);
        }
        if let Some((_, had)) = &mut state.data {
            *had = match state.durable.take().unwrap_or(*had) {
                _ if ruled.is_some() || matches!(fork, Fork::Anything | Fork::Everything) => fork,
                // A replica's files guarantee nothing, and how current they are is not tracked.
                Fork::Offset(_) => Fork::Anything,
                // The node died before it served anybody: what was durable before is still durable.
                before => before,
            };
        }
    }

    /// Like [`PrimaryTerms::gone`], if the page cache stays and has all that was acknowledged: `fork` is lost only if that
    /// goes, too, before the next process has synced it.
    pub(crate) fn killed(&mut self, history: &mut History, node: u16, now: Micros, fork: Fork) {
        let state = &self.nodes[usize::from(node)];
        let has_all = state.term.is_some() || state.durable.is_some();
        self.gone(history, node, now, fork);
        let state = &mut self.nodes[usize::from(node)];
        if let Some((_, had)) = state.data.as_mut().filter(|_| has_all) {
            state.durable = Some(std::mem::replace(had, Fork::Nothing));
        }
    }

    /// The newest term with this replication id.
    pub(crate) fn with_id(&self, replid: &[u8; 40]) -> Option<u32> {
        self.by_replid.get(replid).copied()
    }

    /// The last primary with this replication id.
    pub(crate) fn last_primary(&self, replid: &[u8; 40], history: &History) -> Option<u16> {
        Some(history.terms[self.with_id(replid)? as usize].node)
    }

    /// The term of a node, if it is a primary.
    pub fn of(&self, node: u16) -> Option<u32> {
        self.nodes[usize::from(node)].term
    }
}

/// The term that wrote the stream of `term` at an offset. A replica takes the id of a new primary at once, also if it is
/// still behind the promotion.
fn author(streams: &[Stream], mut term: u32, offset: u64) -> u32 {
    while let Some((earlier, until)) = streams[term as usize].continues
        && offset < until
    {
        term = earlier;
    }
    term
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(primary: bool, replid: u8, offset: u64) -> Standing {
        Standing {
            loading: false,
            primary,
            replid: [replid; 40],
            offset,
            ..Standing::default()
        }
    }

    #[test]
    fn promotion_forks_at_the_applied_offset() {
        let (mut terms, mut history) = (PrimaryTerms::new(2), History::default());
        assert_eq!(
            terms.observe(&mut history, 0, 1, &standing(true, b'a', 10)),
            0
        );
        assert_eq!(
            terms.observe(&mut history, 1, 2, &standing(false, b'a', 7)),
            NO_TERM
        );
        assert_eq!(
            terms.observe(&mut history, 1, 3, &standing(true, b'b', 7)),
            1
        );
        assert_eq!(history.terms[1].parent, Some((0, Fork::Offset(7))));
        assert_eq!(history.terms[0].end, None);
        assert_eq!(
            terms.observe(&mut history, 0, 4, &standing(false, b'b', 7)),
            NO_TERM
        );
        assert_eq!(history.terms[0].end, Some(4));
    }

    #[test]
    fn a_pause_ends_early_only_if_the_old_primary_takes_over_again() {
        for (node, until) in [(0, 4), (1, 100)] {
            let (mut terms, mut history) = (PrimaryTerms::new(2), History::default());
            terms.observe(&mut history, 0, 1, &standing(true, b'a', 7));
            terms.observe(&mut history, 1, 2, &standing(false, b'a', 7));
            terms.on_promotion(1, Some(2..100));
            terms.observe(&mut history, 1, 3, &standing(true, b'b', 7));
            terms.end_pause(&mut history, node, 4);
            let fork = Fork::Handover { offset: 7, until };
            assert_eq!(history.terms[1].parent, Some((0, fork)));
        }
    }

    #[test]
    fn a_reset_excuses_losses() {
        let (mut terms, mut history) = (PrimaryTerms::new(2), History::default());
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
        terms.observe(&mut history, 1, 2, &standing(false, b'a', 7));
        terms.observe(&mut history, 1, 3, &standing(true, b'b', 7));
        terms.on_data_deleted(&mut history, 1);
        assert_eq!(history.terms[1].parent, Some((0, Fork::Anything)));
    }

    #[test]
    fn replica_behind_a_promotion_has_the_data_of_the_term_before() {
        for (offset, parent) in [(7, 0), (9, 1)] {
            let (mut terms, mut history) = (PrimaryTerms::new(3), History::default());
            terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
            let promoted = Standing {
                previous: Some(([b'a'; 40], 9)),
                ..standing(true, b'b', 9)
            };
            terms.observe(&mut history, 1, 2, &promoted);
            terms.observe(&mut history, 2, 3, &standing(false, b'b', offset));
            terms.observe(&mut history, 2, 4, &standing(true, b'c', offset));
            let fork = Fork::Offset(offset);
            assert_eq!(history.terms[2].parent, Some((parent, fork)));
        }
    }

    #[test]
    fn writes_that_move_no_offset_may_be_missing_at_that_offset() {
        let (mut terms, mut history) = (PrimaryTerms::new(1), History::default());
        let mut observe = |journalling, offset| {
            let standing = Standing {
                journalling,
                ..standing(true, b'a', offset)
            };
            terms.observe(&mut history, 0, 1, &standing);
            let certain = terms.certain_offset(0, offset);
            (certain, terms.has_counted_writes(0, certain))
        };
        assert_eq!(observe(true, 10), (10, true));
        assert_eq!(observe(false, 10), (11, false));
        assert_eq!(observe(true, 10), (11, false));
        assert_eq!(observe(true, 24), (24, true));
    }

    #[test]
    fn a_handover_binds_only_the_term_that_was_paused() {
        let fork = |crash: Option<Micros>| {
            let (mut terms, mut history) = (PrimaryTerms::new(2), History::default());
            terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
            terms.observe(&mut history, 1, 2, &standing(false, b'a', 7));
            crash.inspect(|at| terms.gone(&mut history, 0, *at, Fork::Everything));
            terms.on_promotion(1, Some(5..50));
            terms.observe(&mut history, 1, 9, &standing(true, b'b', 7));
            history.terms[1].parent
        };
        assert_eq!(
            fork(None),
            Some((
                0,
                Fork::Handover {
                    offset: 7,
                    until: 50
                }
            ))
        );
        assert_eq!(fork(Some(6)), fork(None));
        assert_eq!(fork(Some(4)), Some((0, Fork::Offset(7))));
    }

    #[test]
    fn restart_starts_a_term_that_continues_the_old_one() {
        let (mut terms, mut history) = (PrimaryTerms::new(1), History::default());
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 0));
        terms.gone(&mut history, 0, 5, Fork::Time(3));
        assert_eq!(terms.of(0), None);
        let mut loading = standing(true, b'a', 0);
        loading.loading = true;
        assert_eq!(terms.observe(&mut history, 0, 6, &loading), NO_TERM);
        assert_eq!(
            terms.observe(&mut history, 0, 7, &standing(true, b'a', 0)),
            1
        );
        assert_eq!(history.terms[1].parent, Some((0, Fork::Time(3))));
    }

    #[test]
    fn a_reload_ends_a_term_only_with_a_demotion() {
        let (mut terms, mut history) = (PrimaryTerms::new(1), History::default());
        let reloading = |primary| Standing {
            loading: true,
            ..standing(primary, b'a', 0)
        };
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 0));
        assert_eq!(terms.observe(&mut history, 0, 2, &reloading(true)), 0);
        let demoted = terms.observe(&mut history, 0, 3, &reloading(false));
        assert_eq!((demoted, history.terms[0].end), (NO_TERM, Some(3)));
    }

    #[test]
    fn a_primary_that_dies_in_a_reload_after_its_demotion_may_lose_writes() {
        let (mut terms, mut history) = (PrimaryTerms::new(1), History::default());
        let reloading = Standing {
            loading: true,
            ..standing(false, b'a', 10)
        };
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
        terms.observe(&mut history, 0, 5, &reloading);
        terms.gone(&mut history, 0, 5, Fork::Time(3));
        terms.observe(&mut history, 0, 6, &standing(true, b'b', 0));
        assert_eq!(history.terms[1].parent, Some((0, Fork::Anything)));
    }

    #[test]
    fn full_sync_and_promotion_in_one_turn_are_recognised() {
        let (mut terms, mut history) = (PrimaryTerms::new(2), History::default());
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
        let promoted = Standing {
            previous: Some(([b'a'; 40], 8)),
            ..standing(true, b'b', 8)
        };
        terms.observe(&mut history, 1, 2, &promoted);
        assert_eq!(history.terms[1].parent, Some((0, Fork::Offset(8))));
    }

    #[test]
    fn terms_followed_earlier_stay_in_the_files() {
        let (mut terms, mut history) = (PrimaryTerms::new(3), History::default());
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 10));
        terms.observe(&mut history, 1, 1, &standing(true, b'b', 10));
        terms.observe(&mut history, 2, 2, &standing(false, b'a', 7));
        terms.observe(&mut history, 2, 3, &standing(false, b'b', 7));
        terms.gone(&mut history, 2, 4, Fork::Nothing);
        terms.observe(&mut history, 2, 5, &standing(true, b'c', 0));
        assert_eq!(history.terms[2].parent, Some((1, Fork::Anything)));
        assert_eq!(history.terms[2].held, [0, 1]);
    }

    #[test]
    fn crash_before_serving_loses_nothing() {
        let (mut terms, mut history) = (PrimaryTerms::new(1), History::default());
        terms.observe(&mut history, 0, 1, &standing(true, b'a', 0));
        terms.gone(&mut history, 0, 5, Fork::Time(3));
        terms.gone(&mut history, 0, 9, Fork::Time(8));
        terms.observe(&mut history, 0, 10, &standing(true, b'a', 0));
        assert_eq!(history.terms[1].parent, Some((0, Fork::Time(3))));
    }
}
