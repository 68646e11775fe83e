//! Gives the target those of the source's users that it lacks. Its own stay as they are: its servers and this tool log in with them.

use super::formats::Formats;
use super::side::{Node, Side};
use super::{Failure, Outcome, Words, quoted, say};
use crate::cluster::console::Tone;
use std::collections::BTreeMap;

/// Names, and their rules.
type List = BTreeMap<Vec<u8>, Words>;

/// See the module.
#[derive(Default)]
pub(super) struct Users {
    /// Those that the target had at first.
    own: List,
    copied: List,
}

impl Users {
    /// Returns notes on the users that the target keeps, and warnings about those that it cannot have.
    pub(super) fn check(
        &mut self,
        source: &mut Side,
        target: &mut Side,
        formats: Formats,
    ) -> Outcome<[Vec<String>; 2]> {
        self.own = list(target)?;
        let (mut notes, mut warnings) = (Vec::new(), Vec::new());
        for (name, rules) in list(source)? {
            match (self.own.get(&name), check_rules(formats, &rules)) {
                (Some(own), _) if essence(own) == essence(&rules) => {}
                (Some(_), _) => notes.push(format!(
                    "The target keeps its own user {}, whose passwords or rights differ",
                    quoted(&name)
                )),
                (None, Ok(())) => {}
                (None, Err(why)) => warnings.push(format!(
                    "The user {} would not come along: {why}",
                    quoted(&name)
                )),
            }
        }
        Ok([notes, warnings])
    }

    /// Changes of users are not in the replication stream, so this is repeated before the handover.
    pub(super) fn copy(
        &mut self,
        source: &mut Side,
        target: &mut Side,
        formats: Formats,
    ) -> Outcome {
        let mut wanted = list(source)?;
        wanted.retain(|name, rules| {
            !self.own.contains_key(name) && check_rules(formats, rules).is_ok()
        });
        let (present, mut commands) = (list(target)?, Vec::new());
        let command = |words: &[&[u8]]| Vec::from_iter(words.iter().map(|word| word.to_vec()));
        for name in self
            .copied
            .keys()
            .filter(|name| !wanted.contains_key(*name))
        {
            commands.push(command(&[b"ACL", b"DELUSER", name]));
        }
        for (name, rules) in &wanted {
            if self.copied.get(name) != Some(rules) || !present.contains_key(name) {
                commands.push(
                    [
                        command(&[b"ACL", b"SETUSER", name, b"reset"]),
                        rules.clone(),
                    ]
                    .concat(),
                );
            }
        }
        if !commands.is_empty() {
            change(target, &commands)?;
        }
        self.copied = wanted;
        Ok(())
    }
}

/// A group or a cluster shares and stores its users itself. Elsewhere each server is told, and saves them.
fn change(target: &Side, commands: &[Words]) -> Outcome {
    let mut logins = Vec::from_iter(target.primaries().chain(target.replicas()));
    let shares = logins.len() > 1 && (target.is_group() || target.topology.is_cluster());
    if shares {
        logins.truncate(1);
    }
    for login in logins {
        let mut node = Node::open_forwarding(&login)?;
        for words in commands {
            node.attempt(words)?.map_err(|why| {
                Failure::Fatal(format!(
                    "The target refuses the user {}: {why}",
                    quoted(&words[2])
                ))
            })?;
        }
        if !shares
            && node.attempt(&["ACL", "SAVE"])?.is_err()
            && let Err(why) = node.save_config()?
        {
            let text = format!(
                "{} forgets the new users at a restart: {why}",
                login.address
            );
            say(Tone::Warning, text);
        }
    }
    Ok(())
}

/// Of a user that differs among the primaries, the first one's rules count.
fn list(side: &mut Side) -> Outcome<List> {
    let mut users = List::new();
    for node in &mut side.nodes {
        for line in node.list(&["ACL", "LIST"])? {
            let words = Vec::from_iter(line.split(|byte| *byte == b' ').map(Vec::from));
            if let [kind, name, rules @ ..] = &words[..]
                && kind == b"user"
            {
                users.entry(name.clone()).or_insert_with(|| rules.to_vec());
            }
        }
    }
    Ok(users)
}

fn check_rules(formats: Formats, rules: &Words) -> Result<(), String> {
    (formats.check_rules)(&Vec::from_iter(rules.iter().map(Vec::as_slice)))
}

/// Without the words that only some servers list.
fn essence(rules: &Words) -> Vec<&[u8]> {
    let is_default =
        |rule: &&[u8]| matches!(*rule, b"sanitize-payload" | b"alldbs" | b"resetchannels");
    rules
        .iter()
        .map(Vec::as_slice)
        .filter(|rule| !is_default(rule))
        .collect()
}
