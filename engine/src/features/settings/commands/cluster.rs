//! What a change of users does in a cluster; and `CLUSTER USERS`, by which nodes exchange them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{admits_members, apply, is_for_cluster, keys};
use crate::acl::User;
use crate::client::alert;
use crate::cluster::node::NodeId;
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::{Server, ServerState};
use crate::face::{LogLevel, Now};
use crate::features::acl::permission;
use crate::features::cluster::commands::cluster_and_session;
use crate::features::peers::peer_keys;
use crate::features::settings::state::members_user;
use crate::features::settings::state::record::{Item, Record};

/// What a node tells another of its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// That of the settings.
    pub fingerprint: u64,
    /// The digest of all users that are in effect.
    users: u64,
}

impl Summary {
    pub(crate) fn of(state: &mut ServerState) -> Summary {
        let settings = &mut state.group.settings;
        let (fingerprint, revision) = (settings.fingerprint(), state.acl.revision());
        let users = match settings.rounds.users_digest {
            Some((version, users)) if version == (fingerprint, revision) => users,
            _ => settings.digest(&[&state.acl.text()]),
        };
        settings.rounds.users_digest = Some(((fingerprint, revision), users));
        Summary { fingerprint, users }
    }

    pub(crate) fn parse(text: &[u8]) -> Option<Summary> {
        let (fingerprint, users) = str::from_utf8(text).ok()?.split_once('-')?;
        Some(Summary {
            fingerprint: fingerprint.parse().ok()?,
            users: users.parse().ok()?,
        })
    }

    pub(crate) fn text(self) -> String {
        format!("{}-{}", self.fingerprint, self.users)
    }
}

/// Makes the values that these items have now the cluster's. Each comes with the one that it has had before.
pub(super) fn share(state: &mut ServerState, mut items: Vec<(Item, Vec<u8>)>, now: Now) {
    let of_nodes = members_user(&state.config);
    let is_of_nodes = |item: &Item| match item {
        Item::Role(name) => state.acl.named(of_nodes).is_some_and(|it| it.holds(name)),
        item => *item == Item::User(of_nodes.into()),
    };
    if !admits_members(&state.config, &state.acl) && items.iter().any(|it| is_of_nodes(&it.0)) {
        // No later change could reach the others, not even one that takes this back.
        items.retain(|(item, _)| !is_of_nodes(item));
        let text = "The nodes of the cluster log in as a user that lacks rights now, so that change stays on this node. \
                    Set masteruser and masterauth to a user with all rights";
        state.log(LogLevel::Warning, text);
    }
    if items.is_empty() {
        return;
    }
    for (item, before) in items {
        let value = apply::in_effect(state, &item);
        store(state, (item.clone(), value), &before, now);
        state.group.settings.own.entry(item).or_insert(before);
    }
    if state.group.settings.keys().next().is_none() || keys::is_outdated(state) {
        let entry = keys::with_new(state);
        store(state, entry, &[], now);
    }
}

/// Stores a value that is in effect, and has the other nodes told.
pub(crate) fn store(state: &mut ServerState, entry: (Item, Vec<u8>), before: &[u8], now: Now) {
    let settings = &mut state.group.settings;
    let stamp = settings.stamp(&entry.0, [before, &entry.1], now);
    settings.store(Record {
        is_whole: false,
        entries: Vec::from([entry, stamp]),
    });
    settings.rounds.wanted += 1;
}

/// Takes what another node has told. Returns what this one has afterwards.
pub(crate) fn compare(
    state: &mut ServerState,
    id: NodeId,
    theirs: Summary,
    record: Record,
) -> Summary {
    let settings = &mut state.group.settings;
    let has_all_of_theirs = record.is_whole;
    let items = settings.store(settings.news_in(record));
    if !items.is_empty() {
        apply::put_into_effect(state, items);
    }
    let ours = Summary::of(state);
    if ours.fingerprint == theirs.fingerprint {
        let difference = (ours != theirs).then_some("has other users: compare ACL LIST");
        note_difference(state, id, difference);
    }
    if ours.fingerprint == theirs.fingerprint || has_all_of_theirs {
        _ = state.group.settings.logins.confirm();
    }
    ours
}

/// Notes how a node differs from this one, if it does, and logs that once.
pub(crate) fn note_difference(state: &mut ServerState, id: NodeId, what: Option<&'static str>) {
    let differences = &mut state.group.settings.rounds.differences;
    let Some(what) = what else {
        differences.remove(&id);
        return;
    };
    if differences.insert(id, what) != Some(what) {
        state.log(LogLevel::Warning, format!("Node {id} {what}"));
    }
}

/// `CLUSTER USERS node-id summary [record]`, sent by nodes. The reply has this node's summary, and its settings if they differ.
pub(crate) fn users(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    // The reply has the nodes' keys.
    if session.is(alert::LIMITED) {
        return Err(CommandError::fixed(
            "NOPERM Only a user with all rights may exchange the users of the cluster",
        ));
    }
    let record = match args[4..] {
        [] => Some(Record::default()),
        [text] => Record::parse(text),
        _ => None,
    };
    let (theirs, record) = Summary::parse(args[3])
        .zip(record)
        .ok_or(CommandError::SYNTAX)?;
    // After CLUSTER RESET, the others go on calling.
    let id = NodeId::parse(args[2]).filter(|id| cluster.node_named(*id).is_some());
    let id = id.ok_or(CommandError::fixed("TRYAGAIN That node is not known here"))?;
    let ours = compare(s.state, id, theirs, record);
    permission::update_session(&s.state.acl, s.session);
    let out = &mut s.session.out;
    out.array(2);
    out.bulk(ours.text().as_bytes());
    match ours.fingerprint == theirs.fingerprint {
        true => out.bulk(&Record::default().text()),
        false => out.bulk(&s.state.group.settings.whole().text()),
    }
    Ok(())
}

/// The rules of an `ACL SETUSER`, without those that withdraw a password again. Tools send that command to each node of a
/// cluster, and all but the first have the change already. A password that the user never had is still an error.
pub(crate) fn without_repeats<'a>(
    s: &Server<'_>,
    name: &[u8],
    rules: &[&'a [u8]],
) -> Vec<&'a [u8]> {
    let hash_in = |rule: &[u8], [plain, hashed]: [u8; 2]| match rule.split_first()? {
        (first, password) if *first == plain => Some(peer_keys::of_password(password)?.0),
        (first, hash) if *first == hashed => Some(String::from_utf8_lossy(hash).to_string()),
        _ => None,
    };
    let mut held = Vec::from_iter(
        s.state
            .acl
            .named(name)
            .into_iter()
            .flat_map(User::passwords),
    );
    held.extend(rules.iter().filter_map(|rule| hash_in(rule, *b">#")));
    let is_repeat = |rule: &[u8]| {
        is_for_cluster(s.state, s.session)
            && hash_in(rule, *b"<!").is_some_and(|hash| {
                !held.contains(&hash) && s.state.group.settings.recall(name, hash.as_bytes())
            })
    };
    (rules.iter().copied().filter(|rule| !is_repeat(rule))).collect()
}
