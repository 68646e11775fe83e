//! What happens to running operations when a user loses permissions.
//!
//! | operation | when it is checked again |
//! |---|---|
//! | a blocked command | before it is executed again: by the checks of a new command |
//! | a queued command, a watched key | by EXEC |
//! | a script | with each of its commands |
//! | key names for CLIENT TRACKING … BCAST | when they are sent |
//! | subscriptions, MONITOR, a replica's stream | at once: the connection is closed |
//!
//! Subscriptions and MONITOR are stored with the user that started them, since a connection can authenticate as
//! another user and keep them. A user that is switched off keeps its connections, as in Redis, but its blocked
//! commands fail.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::permission::{AllSessions, Permissions};
use crate::acl::{Acl, User, UserId, channel_fits};
use crate::client::{Scope, Session, alert};
use crate::data::error::CommandError;
use crate::executor::state::sessions::Sessions;
use crate::executor::table::Command;
use crate::face::ConnId;

/// The error for a blocked command whose user was switched off or deleted. Only necessary if the session is
/// [`alert::LIMITED`].
#[cold]
pub(crate) fn refuse_switched_off(
    acl: &Acl,
    session: &Session,
    command: &Command,
) -> Option<CommandError> {
    let user = acl.user(session.user);
    let refused = !user.is_some_and(|user| user.is_enabled());
    refused.then(|| {
        CommandError::showing(&[
            b"NOPERM User ",
            acl.name(session.user),
            b" has no permissions to run the '",
            command.name.as_bytes(),
            b"' command",
        ])
    })
}

/// The permissions that a user has lost.
struct LostPermissions {
    user: UserId,
    /// The channels that are still allowed, if some were revoked.
    channels: Option<Vec<Box<[u8]>>>,
    monitor: bool,
    replicate: bool,
}

impl LostPermissions {
    fn find(cx: &Permissions<'_>, user: UserId, before: &User, after: &User) -> LostPermissions {
        // (Either of PSYNC and SYNC is enough to be a replica.)
        let lost = |names: &[&[u8]]| {
            let may = |user: &User| names.iter().any(|name| may_use(cx, user, name));
            may(before) && !may(after)
        };
        LostPermissions {
            user,
            channels: before.revoked_channels(after),
            monitor: lost(&[b"monitor"]),
            replicate: lost(&[b"psync", b"sync"]),
        }
    }

    fn is_any(&self) -> bool {
        self.channels.is_some() || self.monitor || self.replicate
    }

    /// Whether a session has something that it could not start any more.
    fn affects(&self, session: &Session) -> bool {
        let has_revoked_channel = |left: &Vec<Box<[u8]>>| {
            has_subscription(session, |scope, name, asker| {
                let matches = session.user == self.user || asker == self.user;
                matches && !channel_fits(left, name, scope == Scope::Pattern)
            })
        };
        self.monitor && session.is(alert::MONITORS) && session.monitor_user == self.user
            || self.replicate && session.is(alert::REPLICA) && session.user == self.user
            || self.channels.as_ref().is_some_and(has_revoked_channel)
    }
}

/// Whether a user may use a command at all.
fn may_use(cx: &Permissions<'_>, user: &User, name: &[u8]) -> bool {
    let named = cx.index.find_original(name);
    named.is_some_and(|named| cx.verdict_for((user, 0), named, &[name]).is_ok())
}

/// Whether a session has a subscription for which `matches` is true, given its channel and the user that subscribed.
fn has_subscription(session: &Session, matches: impl Fn(Scope, &[u8], UserId) -> bool) -> bool {
    let Some(mine) = &session.subscriptions else {
        return false;
    };
    Scope::ALL.into_iter().any(|scope| {
        let mut names = mine.names(scope).iter();
        names.any(|name| {
            let asker = mine.earlier_user(scope, name).unwrap_or(session.user);
            matches(scope, name, asker)
        })
    })
}

/// After a user was changed: closes the connections that have something the user may not start any more. `current` is
/// the session whose command is running.
pub(crate) fn after_change(
    cx: &Permissions<'_>,
    sessions: &mut Sessions,
    current: Option<&mut Session>,
    user: UserId,
    before: &User,
) {
    let after = cx.acl.user(user);
    let loss = after.map(|after| LostPermissions::find(cx, user, before, after));
    if let Some(loss) = loss.filter(LostPermissions::is_any) {
        close(sessions, current, |session| loss.affects(session));
    }
}

/// After users were deleted: closes the connections that are authenticated as one of them, or have subscriptions or
/// MONITOR from one of them.
pub(crate) fn after_removal(
    cx: &mut AllSessions<'_>,
    mut current: Option<&mut Session>,
    gone: &[UserId],
) {
    if gone.is_empty() {
        return;
    }
    let gone = |user: UserId| gone.contains(&user);
    close(cx.sessions, current.as_deref_mut(), |session| {
        gone(session.user)
            || session.is(alert::MONITORS) && gone(session.monitor_user)
            || has_subscription(session, |_, _, asker| gone(asker))
    });
    // The running scripts and transactions of deleted users continue without permissions.
    cx.update_permissions(current);
}

/// Closes the clients for which `matches` is true; links between servers stay.
fn close(
    sessions: &mut Sessions,
    current: Option<&mut Session>,
    matches: impl Fn(&Session) -> bool,
) {
    let matches = |session: &Session| !session.is(alert::TRUSTED) && matches(session);
    let conns: Vec<ConnId> = (sessions.clients.iter())
        .filter(|session| matches(session))
        .map(|session| session.conn)
        .collect();
    conns
        .into_iter()
        .for_each(|conn| sessions.clients.doom(conn));
    // The current session still has to get its reply.
    if let Some(session) = current
        && matches(session)
    {
        session.set(alert::CLOSING, true);
    }
}

/// Whether a session's user still has permission for all watched keys.
pub(crate) fn may_read_watched_keys(cx: &Permissions<'_>, session: &Session) -> bool {
    let Some((number, command)) = cx.index.find_original(b"watch") else {
        return true;
    };
    session.watched.iter().all(|watched| {
        let args = [&b"watch"[..], &watched.key];
        let asked = (session.user, watched.db);
        cx.verdict(asked, (number, command), &args).is_ok()
    })
}
