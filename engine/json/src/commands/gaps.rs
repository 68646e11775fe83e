//! The members that a write creates where its path has no match, with the objects on the way to them.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::BYTES_PER_UNIT;

use super::call::Call;
use super::editor::{Editor, Spelling};
use crate::format::print;
use crate::value::{Built, Edit, Kind, Node, PathStep, TextBuf, Trash, Value, View};

/// A place where an object lacks the next name of a path.
pub(super) struct Gap<'a> {
    /// The way to an object.
    pub object: Vec<PathStep<'a>>,
    /// The rest of the path from there.
    pub names: Rc<[TextBuf]>,
    /// How many of the path's matches come before it.
    pub matches_before: usize,
    /// Whether Redis fills it without `json-auto-create-deep-paths`: it is the last name of a path of single steps.
    pub is_plain: bool,
}

/// A value, and its text.
pub(super) type Filling<'a> = (&'a Built, &'a [u8]);

impl<'a> Gap<'a> {
    /// The gaps of a path among the names at its end.
    pub(super) async fn all(
        call: &mut Call<'_>,
        path: &[u8],
        root: Value<'a>,
    ) -> Result<Vec<Gap<'a>>, CommandError> {
        let path = call.path(path).await?;
        let (starts, names) = path.split_names(root, &mut call.work).await?;
        let (names, mut gaps, mut matches_before) = (Rc::<[TextBuf]>::from(names), Vec::new(), 0);
        let name_bytes: usize = names.iter().map(|name| name.text().size()).sum();
        let mut steps = 0;
        for (index, mut value) in starts.values().enumerate() {
            let mut found = 0;
            while let Some(member) = names.get(found).and_then(|name| value.member(name.text())) {
                call.work.spend(value.lookup_units()).await?;
                (value, found) = (member, found + 1);
            }
            call.work
                .spend(value.lookup_units() + name_bytes / BYTES_PER_UNIT)
                .await?;
            if found == names.len() {
                matches_before += 1;
            } else if value.kind() == Kind::Object {
                let mut object = Vec::from_iter(starts.way_back(index));
                object.reverse();
                steps += 4 + object.len();
                call.work.hold(steps / 2)?;
                gaps.push(Gap {
                    object,
                    names: Rc::clone(&names),
                    matches_before,
                    is_plain: path.is_singular() && starts.is_portable && found + 1 == names.len(),
                });
            }
        }
        Ok(gaps)
    }

    /// The way to the value that fills it.
    pub(super) fn steps(&self) -> Vec<PathStep<'_>> {
        let names = self.names.iter().map(|name| PathStep::Name(name.text()));
        self.object.iter().copied().chain(names).collect()
    }

    /// Whether the value is not nested too deeply there.
    pub(super) fn has_room(&self, value: &Built, call: &Call<'_>) -> bool {
        self.object.len() + self.names.len() + value.depth < call.rules.depth_limit
    }

    /// Creates what is still missing after the edits so far; returns whether it has put the value. One that is there by now stays,
    /// unless it `replaces`.
    pub(super) async fn fill(
        &self,
        (value, text): Filling<'_>,
        replaces: bool,
        editor: &mut Editor<'_>,
        (spelling, other_bytes): (&mut Spelling, usize),
        call: &mut Call<'_>,
    ) -> Result<bool, CommandError> {
        let Some(mut at) = editor.locate(&self.object, call).await? else {
            return Ok(false);
        };
        let mut missing = &self.names[..];
        while let Some((index, item)) =
            (missing.first()).and_then(|name| at.value.follow(PathStep::Name(name.text())))
        {
            at.position.push(index);
            (at.value, missing) = (item.value, &missing[1..]);
        }
        let (edit, parents) = match missing {
            [] if replaces => (Edit::Replace(value.node.clone()), missing),
            [name, parents @ ..] if at.value.kind() == Kind::Object => (
                Edit::AddMember(name.clone(), node_within(parents, &value.node)),
                parents,
            ),
            _ => return Ok(false),
        };
        call.work.spend(edit.units() * (1 + parents.len())).await?;
        let (position, mut steps) = (at.position, self.steps());
        editor.edit(position, edit);
        if spelling.0.is_some() {
            steps.truncate(steps.len() - parents.len());
            let text = text_within(parents, text);
            (spelling.note_as(steps, Some(&text), other_bytes, call)).await?;
        }
        Ok(true)
    }
}

/// The text of objects within each other, of which each has one member.
pub(super) fn text_within(names: &[TextBuf], value: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    for name in names {
        text.push(b'{');
        print::scalar(&mut text, View::String(name.text()));
        text.push(b':');
    }
    text.extend_from_slice(value);
    text.extend(names.iter().map(|_| b'}'));
    text
}

/// The value of objects within each other, of which each has one member.
pub(super) fn node_within(names: &[TextBuf], value: &Node) -> Node {
    names.iter().rev().fold(value.clone(), |inner, name| {
        let mut object = Node::empty(Kind::Object);
        object.edit(
            &[],
            &Edit::AddMember(name.clone(), inner),
            &mut Trash::default(),
        );
        object
    })
}
