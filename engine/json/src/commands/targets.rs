//! The values that a write is to change, and the order in which it does.

use alloc::boxed::Box;
use core::cmp::Ordering;
use core::ops::Range;

use reprise_keyspace::data::error::CommandError;
use smallvec::SmallVec;

use super::call::Call;
use super::editor::{Editor, Located, Plan, Spelling, other_bytes};
use super::errors::TOO_DEEP;
use super::gaps::Gap;
use crate::path::simple;
use crate::value::{Edit, PathStep, Scratch, Value};

pub(super) struct Targets<'a> {
    pub list: SmallVec<Target<'a>, 1>,
    /// The path steps of all targets.
    steps: SmallVec<PathStep<'a>, 4>,
    /// Whether Redis would have found the same.
    pub is_portable: bool,
    /// Whether it is the one match of a [simple] path.
    pub is_simple: bool,
    /// Whether one may be within another.
    may_nest: bool,
    /// The most steps of any.
    pub depth: usize,
}

#[derive(Clone)]
pub(super) struct Target<'a> {
    /// The value as it is before the write.
    pub value: Value<'a>,
    steps: Range<usize>,
    /// The target's place among the matches.
    rank: usize,
}

impl<'a> Targets<'a> {
    pub(super) fn none() -> Targets<'a> {
        Targets {
            list: SmallVec::new(),
            steps: SmallVec::new(),
            is_portable: true,
            is_simple: false,
            may_nest: false,
            depth: 0,
        }
    }

    /// The matches of a path, in their order.
    pub(super) async fn find(
        call: &mut Call<'_>,
        path: &[u8],
        root: Value<'a>,
    ) -> Result<Targets<'a>, CommandError> {
        let mut targets = Targets::none();
        if let Some(value) = simple::find(path, root, |step| targets.steps.push(step)) {
            targets.push(value, 0);
            targets.is_simple = true;
            return Ok(targets);
        }
        targets.steps.clear();
        let path = call.path(path).await?;
        let matches = path.matches(root, true, &mut call.work).await?;
        (targets.is_portable, targets.may_nest) = (matches.is_portable, path.descends());
        for (rank, value) in matches.values().enumerate() {
            let start = targets.steps.len();
            targets.steps.extend(matches.way_back(rank));
            targets.steps[start..].reverse();
            targets.push(value, start);
            call.work.hold(targets.steps.len() / 4)?;
            call.work.spend(1 + targets.steps.len() - start).await?;
        }
        Ok(targets)
    }

    /// Adds a target whose steps are those from `start` on.
    fn push(&mut self, value: Value<'a>, start: usize) {
        let (steps, rank) = (start..self.steps.len(), self.list.len());
        self.depth = self.depth.max(steps.len());
        self.list.push(Target { value, steps, rank });
    }

    pub(super) fn steps(&self, target: &Target<'a>) -> &[PathStep<'a>] {
        &self.steps[target.steps.clone()]
    }

    /// Whether a target is a number in an array, or may be one after an earlier edit. See [`is_number_element`].
    pub(super) fn may_have_number_element(&self) -> bool {
        let is_one = |target| is_number_element(self.steps(target), target.value);
        self.may_nest || self.list.iter().any(is_one)
    }

    /// Brings them into an order in which no edit moves a later target: inner before outer, and high indexes first.
    /// It is Redis's, since it decides the order of the members that remain.
    pub(super) async fn sort(&mut self, call: &mut Call<'_>) {
        let (steps, len) = (&self.steps, self.list.len());
        let compare = |a: &Target<'a>, b: &Target<'a>| {
            let (first, second) = (&steps[a.steps.clone()], &steps[b.steps.clone()]);
            match first.iter().zip(second).find(|(a, b)| a != b) {
                Some((a, b)) => order_of_siblings(*a, *b),
                None => second.len().cmp(&first.len()).then(a.rank.cmp(&b.rank)),
            }
        };
        if len > 1 {
            call.work.pace.sort(&mut self.list, 0..len, compare).await;
        }
    }

    /// Sorts them, and leaves out each that is within another or the same as another.
    pub(super) async fn keep_outermost(&mut self, call: &mut Call<'_>) {
        self.sort(call).await;
        let len = self.list.len();
        let mut first_kept = len;
        for at in (0..len).rev() {
            let (steps, outer) = (self.steps(&self.list[at]), self.list.get(first_kept));
            call.work.pace.spend(1 + steps.len() / 4).await;
            if !outer.is_some_and(|outer| steps.starts_with(self.steps(outer))) {
                first_kept -= 1;
                self.list.swap(at, first_kept);
            }
        }
        self.list.drain(..first_kept);
    }
}

/// Redis keeps an array of numbers of one kind in a form in which JSON.CLEAR and JSON.MERGE cannot change an element. As our
/// replica it would lose such a write, so that is journalled as JSON.SET.
pub(super) fn is_number_element(steps: &[PathStep<'_>], value: Value<'_>) -> bool {
    matches!(steps.last(), Some(PathStep::Index(_))) && value.number().is_some()
}

/// Names in ascending order; then indexes, and names that are numbers, in descending order.
fn order_of_siblings(a: PathStep<'_>, b: PathStep<'_>) -> Ordering {
    let number = |step| match step {
        PathStep::Index(index) => Some(index),
        PathStep::Name(name) => str::from_utf8(name.bytes(&mut Scratch::new()))
            .ok()?
            .parse()
            .ok(),
    };
    let by_number = match (number(a), number(b)) {
        (Some(a), Some(b)) => b.cmp(&a),
        (a, b) => a.is_some().cmp(&b.is_some()),
    };
    by_number.then_with(|| match (a, b) {
        (PathStep::Name(a), PathStep::Name(b)) => a.compare(b),
        _ => Ordering::Equal,
    })
}

/// The order of the edits of [`change_each`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    OfMatches,
    /// See [`Targets::sort`].
    Sorted,
}

/// What a write has to say of its matches.
pub(super) struct Answers<A> {
    /// In the order of the matches; `None` for those that it does not apply to.
    pub all: SmallVec<Option<A>, 1>,
    /// The index of the one that was edited last.
    last: Option<usize>,
}

impl<A> Answers<A> {
    /// What a legacy path replies.
    pub(super) fn last(&self) -> Option<&A> {
        self.all[self.last?].as_ref()
    }
}

/// The edit of one target, if any, and what is replied for it.
pub(super) type Changed<A> = Result<(Option<Edit>, A), CommandError>;

/// Plans to `change` each match of a path that the command `applies` to.
pub(super) async fn change_each<A>(
    call: &mut Call<'_>,
    path: &[u8],
    (applies, order): (fn(Value<'_>) -> bool, Order),
    change: &mut dyn FnMut(&Located<'_>) -> Changed<A>,
) -> Result<(Plan, Answers<A>), CommandError> {
    let targets = Targets::find(call, path, call.slots[0].existing()?.root()).await?;
    change_targets(call, targets, (applies, order), None, change).await
}

/// Like `change_each`. With `json-auto-create-deep-paths`, the value with the text `seed` is first put where the path lacks members.
pub(super) async fn change_or_create<A>(
    call: &mut Call<'_>,
    (path, seed): (&[u8], Option<&[u8]>),
    how: (fn(Value<'_>) -> bool, Order),
    change: &mut dyn FnMut(&Located<'_>) -> Changed<A>,
) -> Result<(Plan, Answers<A>), CommandError> {
    let root = call.slots[0].existing()?.root();
    let targets = Targets::find(call, path, root).await?;
    match seed.filter(|_| call.rules.fills_gaps_beside(&targets)) {
        Some(seed) => Box::pin(change_seeded(call, targets, (path, seed), how, change)).await,
        None => change_targets(call, targets, how, None, change).await,
    }
}

async fn change_seeded<A>(
    call: &mut Call<'_>,
    found: Targets<'_>,
    (path, text): (&[u8], &[u8]),
    how: (fn(Value<'_>) -> bool, Order),
    change: &mut dyn FnMut(&Located<'_>) -> Changed<A>,
) -> Result<(Plan, Answers<A>), CommandError> {
    let document = call.slots[0].existing()?;
    let (gaps, seed) = (
        Gap::all(call, path, document.root()).await?,
        call.operand(text).await?,
    );
    let (mut editor, mut created) = (
        Editor::new(Some(document), call.rules),
        Spelling::unless(false),
    );
    let mut targets = Targets {
        is_portable: found.is_portable && gaps.is_empty(),
        may_nest: found.may_nest,
        ..Targets::none()
    };
    let (mut matches, mut rest) = (found.list.iter().peekable(), &gaps[..]);
    loop {
        let (start, is_next) = (targets.steps.len(), |it: &&Target<'_>| {
            rest.first().is_none_or(|gap| it.rank < gap.matches_before)
        });
        if let Some(target) = matches.next_if(is_next) {
            targets.steps.extend(found.steps(target));
            targets.push(target.value, start);
        } else if let Some(gap) = rest.split_off_first() {
            if !gap.has_room(&seed, call) {
                return Err(TOO_DEEP);
            }
            let journal = (&mut created, call.args[1].len());
            gap.fill((&seed, text), false, &mut editor, journal, call)
                .await?;
            targets.steps.extend(gap.steps());
            targets.push(seed.node.value(), start);
        } else {
            break;
        }
        call.work.hold(targets.steps.len() / 4)?;
        call.work.spend(1 + targets.steps.len() - start).await?;
    }
    let (mut plan, answers) = edit_targets(call, editor, targets, how, None, change).await?;
    if let Some(paths) = &mut plan.paths {
        paths.splice(..0, created.0.unwrap_or_default());
    }
    Ok((plan, answers))
}

/// Like `change_each`, for matches that have been found. `element` is the text of what `change` makes of a [number in an
/// array](is_number_element), if Redis cannot do that.
pub(super) async fn change_targets<A>(
    call: &mut Call<'_>,
    targets: Targets<'_>,
    how: (fn(Value<'_>) -> bool, Order),
    element: Option<&[u8]>,
    change: &mut dyn FnMut(&Located<'_>) -> Changed<A>,
) -> Result<(Plan, Answers<A>), CommandError> {
    let editor = Editor::new(Some(call.slots[0].existing()?), call.rules);
    edit_targets(call, editor, targets, how, element, change).await
}

async fn edit_targets<A>(
    call: &mut Call<'_>,
    mut editor: Editor<'_>,
    mut targets: Targets<'_>,
    (applies, order): (fn(Value<'_>) -> bool, Order),
    element: Option<&[u8]>,
    change: &mut dyn FnMut(&Located<'_>) -> Changed<A>,
) -> Result<(Plan, Answers<A>), CommandError> {
    if order == Order::Sorted {
        targets.sort(call).await;
    }
    let mut answers = Answers {
        all: SmallVec::new(),
        last: None,
    };
    answers.all.resize_with(targets.list.len(), || None);
    // Redis fails where an edit has removed a later target.
    let may_lose = targets.may_nest && order == Order::OfMatches;
    let may_differ = may_lose || element.is_some() && targets.may_have_number_element();
    let mut spelling = Spelling::unless(targets.is_portable && !may_differ);
    let mut is_spelled = !targets.is_portable;
    let bytes = other_bytes(call.args);
    for target in &targets.list {
        call.work.spend(1).await?;
        if !applies(target.value) {
            continue;
        }
        let at = editor.locate(targets.steps(target), call).await?;
        let Some(at) = at.filter(|at| at.value.kind() == target.value.kind()) else {
            is_spelled = true;
            continue;
        };
        let ((edit, answer), position) = (change(&at)?, at.position);
        (answers.all[target.rank], answers.last) = (Some(answer), Some(target.rank));
        if let Some(edit) = edit {
            call.work.spend(edit.units()).await?;
            editor.edit(position, edit);
            let steps = targets.steps(target);
            let value = element.filter(|_| is_number_element(steps, target.value));
            is_spelled |= value.is_some();
            (spelling.note_as(steps.iter().copied(), value, bytes, call)).await?;
        }
    }
    let plan = Plan {
        change: editor.finish()?,
        paths: spelling.0.filter(|_| is_spelled),
    };
    Ok((plan, answers))
}
