//! What is to be done with the elements of a key, as an item of the plan.

use super::element::{Element, Obstacle};
use super::held::{Held, Name};
use super::story::Story;
use crate::describe::cut;
use crate::plan::items::{Action, ELEMENTS_SHOWN, Elements, ShownElement, Words};
use reprise_engine::undo::elements::{Amount, Content, Place, Shape, View};
use reprise_engine::value::number::parse_i64;

/// A step gets no further element once it has this many, or has reached its limit of bytes: other clients wait while it runs.
const STEP_ELEMENTS: usize = 500;
const STEP_BYTES: usize = 256 << 10;

/// The most bytes of a name or a value that a preview shows.
const SHOWN_BYTES: usize = 256;

/// An element that is not as it should be.
struct Difference {
    name: Name,
    now: Option<Content>,
    wanted: Option<Content>,
    /// What is to be added to it, if that is all.
    amount: Option<Amount>,
    /// Only increments are taken back, which may remove it.
    is_counted: bool,
    obstacle: Option<Obstacle>,
    is_partial: bool,
}

impl Difference {
    fn of(name: Name, mut element: Element, end: &Held, now_ms: u64) -> Option<Difference> {
        let stored = end.get(&name);
        element.look(stored.as_ref());
        let wanted = element
            .wanted(stored.as_ref())
            .filter(|it| it.is_live(now_ms));
        let now = stored.filter(|it| it.is_live(now_ms));
        let excess = element.excess().filter(|_| wanted.is_some());
        (now != wanted).then(|| Difference {
            name,
            now,
            wanted,
            amount: excess.and_then(|it| Amount::ZERO.minus(it)),
            is_counted: element.excess().is_some(),
            obstacle: element.obstacle,
            is_partial: element.is_partial,
        })
    }

    /// The difference's five words in a step.
    fn words(self) -> [Vec<u8>; 5] {
        let expected = format!("{:x}", Content::digest(self.now.as_ref()));
        let deadline = self.wanted.as_ref().map_or(0, |it| it.deadline_ms);
        let (operation, text) = match (&self.name, self.wanted, self.amount) {
            (None, Some(wanted), _) => ("EXPIRE", wanted.text),
            (None, None, _) => ("PERSIST", Vec::new()),
            (_, None, _) => ("DEL", Vec::new()),
            (_, Some(_), Some(amount)) => ("ADD", amount.text().into()),
            (_, Some(wanted), None) => ("SET", wanted.text),
        };
        let (name, deadline) = (self.name.unwrap_or_default(), deadline.to_string());
        [
            operation.into(),
            name,
            expected.into(),
            text,
            deadline.into(),
        ]
    }
}

/// The elements of a key that are not as they should be.
pub(crate) struct Outcome {
    pub shape: Shape,
    /// In the order in which they are written: removals last, so that the key is never empty before its time.
    undone: Vec<Difference>,
    kept: Vec<Difference>,
}

impl Outcome {
    /// `None` if the key cannot be undone by element. `can_add`: the recording has all steps that may have changed the key.
    pub(crate) fn of(story: Story, end: &Held, now_ms: u64, can_add: bool) -> Option<Outcome> {
        let shape = story.shape.unwrap_or(Shape::Text);
        let all = story.elements.into_iter();
        let mut all = Vec::from_iter(all.filter_map(|it| Difference::of(it.0, it.1, end, now_ms)));
        let mut deadline = all.extract_if(.., |it| it.name.is_none()).next();
        for it in &mut all {
            let lacks_parent = shape == Shape::Document && !has_parent(end, &it.name);
            if lacks_parent || it.is_counted && !can_add {
                it.obstacle.get_or_insert(Obstacle::Untraced);
            }
        }
        let (kept, mut undone): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| it.obstacle.is_some());
        let will_exist = end.kind().is_some() || undone.iter().any(|it| it.wanted.is_some());
        // What is left alone of a key that was created or removed keeps the deadline that it has.
        let is_foreign =
            !kept.is_empty() && (story.was_created || story.was_removed && undone.is_empty());
        deadline.take_if(|_| !will_exist || is_foreign);
        let mut outcome = Outcome {
            shape,
            undone: Vec::new(),
            kept,
        };
        match deadline {
            Some(it) if it.obstacle.is_some() => outcome.kept.push(it),
            Some(it) if has_passed(it.wanted.as_ref(), now_ms) => return None,
            deadline => undone.extend(deadline),
        }
        undone.sort_by_key(|it| (it.name.is_some() && it.wanted.is_none(), it.name.is_none()));
        outcome.undone = undone;
        Some(outcome)
    }

    pub(crate) fn writes(&self) -> bool {
        !self.undone.is_empty()
    }

    /// Whether its steps need no memory.
    pub(crate) fn only_removes(&self) -> bool {
        (self.undone.iter()).all(|it| it.name.is_none() || it.wanted.is_none())
    }

    /// Whether something of the chosen changes may stay.
    pub(crate) fn is_partial(&self) -> bool {
        !self.kept.is_empty() || self.undone.iter().any(|it| it.is_partial)
    }

    /// Why the first of the elements that are left alone is so.
    pub(crate) fn obstacle(&self, authors: &[String]) -> Option<String> {
        note(self.kept.first()?, authors)
    }

    /// The elements that are left alone get up to half of the room.
    pub(crate) fn preview(&self, authors: &[String]) -> Elements {
        let kept = self
            .kept
            .len()
            .min(ELEMENTS_SHOWN - self.undone.len().min(ELEMENTS_SHOWN / 2));
        let all = (self.undone.iter().take(ELEMENTS_SHOWN - kept)).chain(&self.kept[..kept]);
        let text =
            |content: &Option<Content>| content.as_ref().map(|it| cut(&it.text, SHOWN_BYTES));
        let shown = all.map(|it| ShownElement {
            name: it.name.as_ref().map(|name| cut(name, SHOWN_BYTES)),
            action: match (it.obstacle, &it.wanted) {
                (Some(_), _) => Action::Keep,
                (None, Some(_)) => Action::Restore,
                (None, None) => Action::Delete,
            },
            value: text(&it.now),
            wanted: text(if it.obstacle.is_some() {
                &it.now
            } else {
                &it.wanted
            }),
            note: note(it, authors),
        });
        Elements {
            shown: shown.collect(),
            undone: self.undone.len() as u64,
            kept: self.kept.len() as u64,
        }
    }

    /// Each step is `head`, and the option ELEMENTS.
    pub(crate) fn into_steps(self, head: &Words) -> Vec<Words> {
        let (mut steps, mut rest) = (Vec::new(), self.undone.into_iter().peekable());
        while rest.peek().is_some() {
            let (mut words, mut count, mut bytes) = (Vec::new(), 0, 0);
            while let Some(next) = rest.next_if(|_| count < STEP_ELEMENTS && bytes < STEP_BYTES) {
                let own = next.words();
                (count, bytes) = (count + 1, bytes + own.iter().map(Vec::len).sum::<usize>());
                words.extend(own);
            }
            let option = ["ELEMENTS", self.shape.type_name(), &count.to_string()].map(Vec::from);
            steps.push(head.iter().cloned().chain(option).chain(words).collect());
        }
        steps
    }
}

fn has_passed(deadline: Option<&Content>, now_ms: u64) -> bool {
    (deadline.and_then(|it| parse_i64(&it.text))).is_some_and(|ms| ms as u64 <= now_ms)
}

/// Whether a document has the object or array that a path leads into.
fn has_parent(document: &Held, path: &Name) -> bool {
    let place = path.as_ref().and_then(|path| Place::of_path(path));
    let parent = place.as_ref().and_then(|place| place.parents().last());
    parent.is_none_or(|it| {
        matches!(
            document.at(it).map(|it| it.view()),
            Some(View::Object | View::Array)
        )
    })
}

fn note(difference: &Difference, authors: &[String]) -> Option<String> {
    Some(match (difference.obstacle, difference.amount) {
        (Some(Obstacle::Written(author)), _) => {
            format!("it was written since, by {}", authors[author as usize])
        }
        (Some(Obstacle::Untraced), _) => {
            "it may have changed where this recording cannot tell".into()
        }
        (None, Some(amount)) => format!(
            "takes back increments of {}",
            Amount::ZERO.minus(amount)?.text()
        ),
        (None, None) if difference.is_partial => "as another client has left it".into(),
        (None, None) => return None,
    })
}
