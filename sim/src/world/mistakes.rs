//! Carries out an operator's [mistakes](Mistake) with the files of stopped servers.

use super::World;
use crate::blunders::Mistake;
use crate::node::{CONFIG_FILE, Program};
use std::collections::BTreeMap;

type Image = BTreeMap<String, Vec<u8>>;

/// The mistake that an operator makes at each orderly restart of a server.
#[derive(Debug)]
pub(super) struct Habit {
    mistake: Mistake,
    /// The server's files when the habit began.
    old_files: Image,
    /// The files that stale ones have replaced, until the server has started or refused.
    displaced: Option<(&'static str, Image)>,
}

/// Replaces the files whose paths begin with `prefix` by those of `source`, and returns them.
fn exchange(image: &mut Image, prefix: &str, source: &Image) -> Image {
    let is_meant = |path: &String| path.starts_with(prefix);
    let taken = image.extract_if(.., |path, _| is_meant(path)).collect();
    let given = source.iter().filter(|(path, _)| is_meant(path));
    image.extend(given.map(|(path, bytes)| (path.clone(), bytes.clone())));
    taken
}

impl World<'_> {
    pub(super) fn begin_habit(&mut self, id: u16, mistake: Mistake) {
        let node = &self.nodes[usize::from(id)];
        // (A member needs its append-only file, and its files are never to be replaced.)
        let is_member = ["group", "group-shards"]
            .iter()
            .any(|name| node.program.directive(name).is_some());
        if !is_member && !node.is_stranger() && !node.disk.is_corrupted() {
            let habit = Habit {
                mistake,
                old_files: node.disk.durable_image(),
                displaced: None,
            };
            self.habits.insert(id, habit);
        }
    }

    /// A server has stopped in order, with all its data in its files.
    pub(super) fn make_mistake(&mut self, id: u16) {
        let node = &mut self.nodes[usize::from(id)];
        // (A rewritten configuration takes the place of the directives.)
        let is_possible =
            !node.disk.has(CONFIG_FILE) && !node.disk.is_corrupted() && !node.is_stranger();
        let Some(habit) = self.habits.get_mut(&id).filter(|_| is_possible) else {
            return;
        };
        let is_logged = node.program.directive("appendonly") == Some("yes");
        match (habit.mistake, &mut node.program) {
            (Mistake::TogglesLog, Program::Engine(directives)) => {
                directives.retain(|(name, _)| !["appendonly", "save"].contains(name));
                directives.push(("appendonly", if is_logged { "no" } else { "yes" }.into()));
                directives.push(("save", "1 5".into()));
                self.marks.hit("operator.toggled-log");
            }
            (Mistake::TogglesLog, _) => {}
            (Mistake::LeavesStaleFile, _) => {
                let prefix = if is_logged {
                    "dump.rdb"
                } else {
                    "appendonlydir/"
                };
                if habit.old_files.keys().any(|path| path.starts_with(prefix)) {
                    let mut image = node.disk.visible_image();
                    habit.displaced =
                        Some((prefix, exchange(&mut image, prefix, &habit.old_files)));
                    node.disk.restore(&image);
                }
            }
        }
    }

    /// A process has ended. If it was still loading, the operator takes the stale files back; true if there were any.
    pub(super) fn undo_mistake(&mut self, id: u16, was_loading: bool) -> bool {
        let displaced = (self.habits.get_mut(&id)).and_then(|habit| habit.displaced.take());
        let Some((prefix, own)) = displaced.filter(|_| was_loading) else {
            return false;
        };
        let disk = &mut self.nodes[usize::from(id)].disk;
        let mut image = disk.visible_image();
        exchange(&mut image, prefix, &own);
        disk.restore(&image);
        self.marks.hit("operator.took-stale-file-back");
        true
    }
}
