//! Scripts that pass through a member stay there, too. A new leader gets each with the first call by its digest.

use alloc::vec::Vec;
use bytes::Bytes;

use crate::acl::Acl;
use crate::client::{Session, alert};
use crate::data::keyspace::Keyspace;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag};
use crate::features::acl::permission::Permissions;
use crate::features::forwarding::plan;
use crate::features::forwarding::state::Forwarding;
use crate::features::forwarding::state::relays::Relays;
use crate::features::scripting::state::Scripts;
use crate::script::{self, Sha};

view! {
    /// What decides how a script is sent to the leader.
    pub(super) struct ScriptForwarding {
        reads { acl: Acl, index: Index, keyspace: Keyspace, scripts: Scripts }
        writes { forwarding: Forwarding }
    }
}

/// The digests of this many scripts are remembered as sent.
const SENT_SCRIPTS_MAX: usize = 4096;

/// A command is being sent: the script that it gives to the leader, and what to send in its place.
pub(super) fn prepare<'a>(
    cx: &mut ScriptForwarding<'_>,
    session: &Session,
    command: &Command,
    words: impl FnOnce() -> Vec<&'a [u8]>,
) -> (Option<Sha>, Option<Vec<u8>>) {
    if !command.is(flag::SCRIPT) && !command.has(Properties::LOADS_SCRIPT) {
        return (None, None);
    }
    let args = &words()[..];
    if command.is(flag::SCRIPT) && command.has(Properties::SCRIPT_BY_DIGEST) {
        let sent = &cx.forwarding.relays.sent_scripts;
        let sha = script::sha_of(args[1]).filter(|sha| !sent.contains(sha));
        let instead = (sha.filter(|_| may_send_source(cx, session, command, args)))
            .and_then(|_| plan::with_script(cx.scripts, command, args));
        return (sha.filter(|_| instead.is_some()), instead);
    }
    let body = match command.is(flag::SCRIPT) {
        true if !command.has(Properties::SCRIPT_BY_NAME) => args[1],
        false if command.has(Properties::LOADS_SCRIPT) => args[2],
        _ => return (None, None),
    };
    let sha = script::sha1hex(body);
    if cx.scripts.cache.get(&sha).is_none() {
        (cx.forwarding.relays.scripts_to_keep).push(Bytes::copy_from_slice(body));
    }
    (Some(sha), None)
}

/// Whether the client could have sent the EVAL for this EVALSHA itself.
fn may_send_source(
    cx: &ScriptForwarding<'_>,
    session: &Session,
    command: &Command,
    args: &[&[u8]],
) -> bool {
    let name = plan::name_with_script(command);
    let is_allowed = |named| Permissions!(cx).check(session, named, args);
    cx.index.keeps_name(name)
        && (cx.index.find(name))
            .is_some_and(|named| !session.is(alert::LIMITED) || is_allowed(named).is_ok())
}

/// The leader has answered a command with this script.
pub(super) fn note_sent(relays: &mut Relays, sha: Sha) {
    let sent = &mut relays.sent_scripts;
    if sent.len() == SENT_SCRIPTS_MAX {
        sent.clear();
    }
    sent.insert(sha);
}
