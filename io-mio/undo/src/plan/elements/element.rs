//! What has happened to one element since a chosen change has first written it, and what it would be without those changes.

use reprise_engine::undo::elements::{Amount, Content};
use std::collections::BTreeMap;

/// Who writes an element. Receipts go by their [numbers](crate::receipt::Receipts), and authors by theirs in the pass.
pub(crate) enum Writer {
    /// A change that is to be undone, and the receipts of earlier undos that have chosen it, too.
    Chosen { covered_by: Vec<usize> },
    /// Another client.
    Client { author: u32 },
    /// A step of an undo, which a later undo may have taken back.
    Step {
        author: u32,
        receipt: Option<usize>,
        covered_by: Vec<usize>,
    },
    /// The server, which removes what has expired.
    Expiry,
}

/// One write of an element.
pub(crate) struct Write<'a> {
    pub before: Option<Content>,
    pub after: Option<Content>,
    pub writer: &'a Writer,
    /// The write adds to a number.
    pub adds: bool,
    /// The write counts even if it has left the element as it was.
    pub is_certain: bool,
}

/// Why an element is left alone.
#[derive(Clone, Copy)]
pub(crate) enum Obstacle {
    /// The author with this number has written it since.
    Written(u32),
    /// The element has changed where the recording has a gap.
    Untraced,
}

pub(crate) struct Element {
    goal: Goal,
    /// The digests of its content when it was last seen, and before the writes of others that are in the way.
    seen: u128,
    unobstructed: u128,
    pub obstacle: Option<Obstacle>,
    /// Another client has written it between two chosen changes. It goes back only as far as that.
    pub is_partial: bool,
}

/// What an element should be.
enum Goal {
    Content(Option<Content>),
    /// Whatever it is, less the chosen increments. That holds for as long as all writes are increments.
    Less(Box<Increments>),
}

#[derive(Default)]
struct Increments {
    /// The sums of the chosen ones, by the receipts that cover them.
    sums: BTreeMap<Vec<usize>, Amount>,
    /// The steps that have changed the element, in order: the receipt of each, and those that cover it.
    steps: Vec<(usize, Vec<usize>)>,
    /// The element exists only because of the chosen increments.
    are_its_origin: bool,
}

impl Increments {
    /// The sum of those that no undo has taken back.
    fn excess(&self) -> Option<Amount> {
        let mut in_force = Vec::new();
        for (receipt, covered_by) in self.steps.iter().rev() {
            if !covered_by.iter().any(|it| in_force.contains(it)) {
                in_force.push(*receipt);
            }
        }
        let mut left = (self.sums.iter()).filter(|it| !it.0.iter().any(|it| in_force.contains(it)));
        left.try_fold(Amount::ZERO, |sum, (_, amount)| sum.plus(*amount))
    }

    /// False if the sum does not fit.
    fn add(&mut self, covered_by: &[usize], amount: Amount) -> bool {
        let sum = self.sums.entry(covered_by.into()).or_default();
        sum.plus(amount).map(|new| *sum = new).is_some()
    }

    /// `None` if there is no such number.
    fn taken_from(&self, content: &Content) -> Option<Option<Content>> {
        let excess = self.excess()?;
        let number = Amount::parse(&content.text)?.minus(excess)?;
        Some(match excess {
            _ if self.are_its_origin && number == Amount::ZERO => None,
            Amount::ZERO => Some(content.clone()),
            _ => Some(Content {
                text: number.text().into(),
                deadline_ms: content.deadline_ms,
            }),
        })
    }
}

impl Write<'_> {
    /// What it adds, if it is an increment.
    fn amount(&self) -> Option<Amount> {
        let after = Amount::parse(&self.after.as_ref().filter(|_| self.adds)?.text)?;
        match &self.before {
            Some(before) => after.minus(Amount::parse(&before.text)?),
            None => Some(after),
        }
    }
}

impl Element {
    /// An element that a chosen change is about to write.
    pub(crate) fn new(content: Option<&Content>) -> Element {
        let digest = Content::digest(content);
        Element {
            goal: Goal::Less(Box::new(Increments {
                are_its_origin: content.is_none(),
                ..Increments::default()
            })),
            seen: digest,
            unobstructed: digest,
            obstacle: None,
            is_partial: false,
        }
    }

    /// Replaces what it should be.
    pub(crate) fn set_wanted(&mut self, content: Option<Content>) {
        self.goal = Goal::Content(content);
    }

    /// What it should be, if it has this content now.
    pub(crate) fn wanted(&self, now: Option<&Content>) -> Option<Content> {
        match &self.goal {
            Goal::Content(content) => content.clone(),
            Goal::Less(increments) => {
                now.and_then(|now| (increments.taken_from(now)).unwrap_or(Some(now.clone())))
            }
        }
    }

    /// The amount to take back, if only increments are undone.
    pub(crate) fn excess(&self) -> Option<Amount> {
        match &self.goal {
            Goal::Less(increments) => increments.excess(),
            Goal::Content(_) => None,
        }
    }

    /// Whether it should exist although it does not, or has another content.
    pub(crate) fn is_to_be_written(&self) -> bool {
        matches!(self.goal, Goal::Content(Some(_))) && self.obstacle.is_none()
    }

    /// Compares it with the last sight of it.
    pub(crate) fn look(&mut self, content: Option<&Content>) {
        let digest = Content::digest(content);
        if std::mem::replace(&mut self.seen, digest) != digest && self.obstacle.is_none() {
            if let Goal::Less(_) = self.goal {
                // Nobody knows which increments it has now.
                self.goal = Goal::Content(None);
            }
            self.obstacle = Some(Obstacle::Untraced);
        }
    }

    pub(crate) fn apply(&mut self, write: &Write<'_>) {
        let (before, after) = (write.before.as_ref(), write.after.as_ref());
        self.look(before);
        let digest = Content::digest(after);
        match write.writer {
            Writer::Client { author } if write.is_certain || before != after => {
                match &mut self.goal {
                    Goal::Less(it) if write.amount().is_some() => it.are_its_origin = false,
                    _ => {
                        self.stop_counting(before);
                        self.obstacle = Some(Obstacle::Written(*author));
                    }
                }
            }
            _ if before == after => {}
            Writer::Chosen { covered_by } => {
                if self.obstacle.is_some() {
                    *self = Element::new(before);
                    self.is_partial = true;
                }
                let is_counted = match (&mut self.goal, write.amount()) {
                    (Goal::Less(increments), Some(amount)) => increments.add(covered_by, amount),
                    _ => false,
                };
                if !is_counted {
                    self.stop_counting(before);
                }
                self.unobstructed = digest;
            }
            Writer::Step {
                author,
                receipt,
                covered_by,
            } => match (&mut self.goal, receipt) {
                (Goal::Less(it), Some(receipt)) => it.steps.push((*receipt, covered_by.clone())),
                _ => {
                    // The write may have undone the chosen changes, or the write that was in the way.
                    self.stop_counting(before);
                    let is_clear = digest == self.unobstructed || self.wanted(after) == write.after;
                    self.obstacle = (!is_clear).then_some(Obstacle::Written(*author));
                }
            },
            Writer::Expiry if matches!(self.goal, Goal::Less(_)) => *self = Element::new(after),
            Writer::Expiry | Writer::Client { .. } => {}
        }
        self.seen = digest;
    }

    /// A write that is no increment follows, so what the element should be no longer depends on what it is.
    fn stop_counting(&mut self, content: Option<&Content>) {
        if let Goal::Less(_) = self.goal {
            self.goal = Goal::Content(self.wanted(content));
            self.unobstructed = Content::digest(content);
        }
    }
}
