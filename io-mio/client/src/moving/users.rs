//! Gives the target those of the source's users and roles that it lacks. Its own stay as they are: its servers and this tool log in with them.

use super::formats::Formats;
use super::side::{Node, Side};
use super::{Failure, Outcome, Words, quoted, say};
use crate::cluster::console::Tone;
use std::collections::BTreeMap;

/// Users and roles by name, with their rules.
type List = BTreeMap<(Kind, Vec<u8>), Words>;

/// In the order in which they are made.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Role,
    User,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Role => "role",
            Kind::User => "user",
        }
    }

    /// The command that gives one of this kind exactly these rules, or deletes it.
    fn command(self, name: &[u8], rules: Option<&Words>) -> Words {
        let (action, reset) = match (self, rules) {
            (Kind::Role, Some(_)) => (
                "SETROLE",
                "resetkeys resetchannels alldbs -@all clearselectors",
            ),
            (Kind::Role, None) => ("DELROLE", ""),
            (Kind::User, Some(_)) => ("SETUSER", "reset"),
            (Kind::User, None) => ("DELUSER", ""),
        };
        let start = [b"ACL", action.as_bytes(), name].into_iter();
        let start = start.chain(reset.split_whitespace().map(str::as_bytes));
        let rules = rules.into_iter().flatten().cloned();
        start.map(Vec::from).chain(rules).collect()
    }
}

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
        for (subject, rules) in list(source)? {
            let (kind, name) = (subject.0.name(), quoted(&subject.1));
            match (self.own.get(&subject), check_rules(formats, &rules)) {
                (Some(own), _) if essence(own) == essence(&rules) => {}
                (Some(_), _) => notes.push(format!(
                    "The target keeps its own {kind} {name}, whose passwords or rights differ"
                )),
                (None, Ok(())) => {}
                (None, Err(why)) => {
                    warnings.push(format!("The {kind} {name} would not come along: {why}"))
                }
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
        for (subject @ (kind, name), rules) in &wanted {
            if self.copied.get(subject) != Some(rules) || !present.contains_key(subject) {
                commands.push(kind.command(name, Some(rules)));
            }
        }
        // A role can go only when no user holds it.
        let gone = self.copied.keys().filter(|it| !wanted.contains_key(*it));
        commands.extend(gone.rev().map(|(kind, name)| kind.command(name, None)));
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
                    "The target refuses the rules for {}: {why}",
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
                && let Some(kind) = [Kind::Role, Kind::User]
                    .into_iter()
                    .find(|it| it.name().as_bytes() == kind)
            {
                users
                    .entry((kind, name.clone()))
                    .or_insert_with(|| rules.to_vec());
            }
        }
    }
    Ok(users)
}

/// Roles are checked by themselves.
fn check_rules(formats: Formats, rules: &Words) -> Result<(), String> {
    let own = rules.iter().filter(|rule| !rule.starts_with(b"role="));
    (formats.check_rules)(&Vec::from_iter(own.map(Vec::as_slice)))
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
