//! Works out what a write does, without changing its document.
//!
//! A single edit is kept, to be made in place. If there are more, they are made on a clone, which takes the document's place.

use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::LOOKUP;

use super::call::{Call, Rules};
use crate::Document;
use crate::path::{Origin, spelled_out};
use crate::value::{Edit, Node, PathStep, Position, Precision, Trash, Value};
use crate::work::{BYTES, LimitError};

/// What a write does to its key.
#[derive(Default)]
pub(super) struct Plan {
    pub change: Option<Change>,
    /// Unless the command is journalled as it came, it is once with each of these in place of its path.
    pub paths: Option<Vec<Spelled>>,
}

/// A command that is journalled for a write.
pub(super) struct Spelled {
    pub path: Vec<u8>,
    /// With this, it is a JSON.SET of that value.
    pub value: Option<Vec<u8>>,
}

pub(super) enum Change {
    Edit(Position, Edit),
    Replace(Node),
    Delete,
}

pub(super) struct Editor<'a> {
    original: Option<&'a Node>,
    /// The clone.
    draft: Option<Node>,
    /// The last edit, which has not been made.
    pending: Option<(Position, Edit)>,
    /// What the document had before its second edit. The first cannot add more than its arguments account for.
    first_bytes: Option<usize>,
    /// What the later edits have added, as far as that was taken from the command's allowance.
    added_bytes: usize,
    rules: Rules,
}

/// A value that is to be edited.
pub(super) struct Located<'a> {
    pub position: Position,
    pub value: Value<'a>,
    /// The precision of the array that the value is in.
    pub precision: Precision,
}

impl<'a> Editor<'a> {
    pub(super) fn new(document: Option<&'a Document>, rules: Rules) -> Editor<'a> {
        Editor {
            original: document.map(|document| &document.0),
            draft: None,
            pending: None,
            first_bytes: None,
            added_bytes: 0,
            rules,
        }
    }

    /// The value at these steps after all edits so far, unless one of them has removed it.
    pub(super) async fn locate(
        &mut self,
        steps: &[PathStep<'_>],
        call: &mut Call<'_>,
    ) -> Result<Option<Located<'_>>, CommandError> {
        /// An edit copies up to a kilobyte, for each level.
        const EDIT_UNITS: usize = 2 * LOOKUP;
        call.work.pace.spend(EDIT_UNITS * (1 + steps.len())).await;
        self.settle()?;
        if let Some((draft, first_bytes)) = self.draft.as_ref().zip(self.first_bytes) {
            let more = (draft.size().bytes).saturating_sub(first_bytes + self.added_bytes);
            call.work.grow_by(more)?;
            self.added_bytes += more;
        }
        let root = self.draft.as_ref().or(self.original).map(|root| Located {
            position: Position::new(),
            value: root.value(),
            precision: Precision::Double,
        });
        Ok(root.and_then(|root| {
            steps.iter().try_fold(root, |mut at, step| {
                let (index, item) = at.value.follow(*step)?;
                at.position.push(index);
                (at.precision, at.value) = (at.value.precision(), item.value);
                Some(at)
            })
        }))
    }

    /// Edits the value that has just been [located](Editor::locate), or replaces the whole.
    pub(super) fn edit(&mut self, position: Position, edit: Edit) {
        match edit {
            Edit::Replace(node) if position.is_empty() => {
                (self.draft, self.pending) = (Some(node), None)
            }
            edit => self.pending = Some((position, edit)),
        }
    }

    pub(super) fn finish(mut self) -> Result<Option<Change>, CommandError> {
        if self.draft.is_none() && self.rules.size_limit.is_none() {
            return Ok((self.pending).map(|(position, edit)| Change::Edit(position, edit)));
        }
        self.settle()?;
        self.check_size()?;
        Ok(self.draft.map(Change::Replace))
    }

    /// Makes the pending edit on the clone.
    fn settle(&mut self) -> Result<(), CommandError> {
        let Some((position, edit)) = self.pending.take() else {
            return Ok(());
        };
        let draft =
            (self.draft).get_or_insert_with(|| self.original.expect("it was located").clone());
        // What the edit removes is shared with the document.
        draft.edit(&position, &edit, &mut Trash::default());
        let bytes = draft.size().bytes;
        let first_bytes = *self.first_bytes.get_or_insert(bytes);
        if bytes > BYTES + 2 * first_bytes && self.rules.origin == Origin::Client {
            return Err(LimitError::Bytes.into());
        }
        Ok(())
    }

    /// A document that is above the limit may shrink.
    fn check_size(&self) -> Result<(), CommandError> {
        let bytes = |node: Option<&Node>| node.map_or(0, |node| node.value().memory());
        match (self.rules.size_limit, bytes(self.draft.as_ref())) {
            (Some(limit), new) if new > limit.max(bytes(self.original)) => {
                Err(CommandError::text(format!(
                    "LIMIT the document would take {new} bytes, and json.max-document-size is {limit}"
                )))
            }
            _ => Ok(()),
        }
    }
}

/// The paths with which a write is journalled, if Redis could take its own for another.
pub(super) struct Spelling(pub Option<Vec<Spelled>>);

impl Spelling {
    pub(super) fn unless(is_portable: bool) -> Spelling {
        Spelling((!is_portable).then(Vec::new))
    }

    /// Notes an edit at these steps, whose command has `other_bytes` bytes beside its path.
    pub(super) async fn note<'s>(
        &mut self,
        steps: impl IntoIterator<Item = PathStep<'s>>,
        other_bytes: usize,
        call: &mut Call<'_>,
    ) -> Result<(), LimitError> {
        self.note_as(steps, None, other_bytes, call).await
    }

    /// Like `note`; with a `value`, as a JSON.SET of that.
    pub(super) async fn note_as<'s>(
        &mut self,
        steps: impl IntoIterator<Item = PathStep<'s>>,
        value: Option<&[u8]>,
        other_bytes: usize,
        call: &mut Call<'_>,
    ) -> Result<(), LimitError> {
        let Some(paths) = &mut self.0 else {
            return Ok(());
        };
        let path = spelled_out(steps);
        call.work.write(4, path.len() + other_bytes).await?;
        let value = value.map(<[u8]>::to_vec);
        paths.push(Spelled { path, value });
        Ok(())
    }
}

/// The bytes of a command's key and of what follows its path.
pub(super) fn other_bytes(args: &[&[u8]]) -> usize {
    args[1].len() + args.iter().skip(3).map(|arg| arg.len()).sum::<usize>()
}
