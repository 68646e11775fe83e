//! Runs the [queries](reprise_keyspace::module::query) of modules: here, with the keys that they may show, or on all shards.
//! Commands that change definitions take the same way.

use alloc::boxed::Box;
use alloc::rc::Rc;
use reprise_keyspace::module::query::{Scope, Share};

use crate::client::alert;
use crate::cluster::{Cluster, Route, RouteRequest};
use crate::data::error::{CommandError, Outcome};
use crate::data::long::Work;
use crate::data::pace::{Pace, at_once};
use crate::executor::request::wrong_arity;
use crate::executor::server_state::Server;
use crate::executor::table::{Command, Properties};
use crate::face::Now;
use crate::features::acl::permission;
use crate::features::cluster::commands::holdings::answered_slots;
use crate::features::forwarding::define::{self, CHECK, KEEP};
use crate::features::forwarding::query::{Assignment, Coverage};
use crate::features::forwarding::{self, query};
use crate::registry;
use crate::resp::Output;
use crate::value::slot_set::SlotSet;

const CANNOT_WAIT: CommandError = CommandError::fixed(
    "Can not run multi sharded command inside a multi exec, lua, or when blocking is not allowed",
);

/// The handler of every query.
pub(crate) fn run(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (_, command) = s.state.index.find_original(args[0]).expect("it is running");
    let Some(cluster) = s.state.cluster.as_deref() else {
        return run_here(s, args, Scope::default());
    };
    let slots = answered_slots(cluster, &s.state.keyspace.store, s.now);
    if let Some((words, assignment)) = Assignment::split(args)
        && (command.arity_ok(words.len()) || is_check(command, words))
    {
        if hides_keys_from_node(s, args) {
            return Err(CommandError::fixed(
                "NOPERM A node may not read all keys of another: masteruser needs all rights",
            ));
        }
        let mut coverage = coverage(cluster, s.now, slots, &assignment);
        let (module, _) = registry::find_command(command.name).expect("it is a module's");
        if let Some(definitions) = module.across_keys.definitions {
            coverage.version = (definitions.version)(&s.state.keyspace.store, s.session.db);
        }
        reply_part(s, words, &coverage, &assignment);
        return Ok(());
    }
    if !command.arity_ok(args.len()) {
        return Err(wrong_arity(command));
    }
    let has_all_keys = !slots.is_empty()
        && query::served_slots(cluster).is_subset(&slots)
        && cluster.nodes().slots.migrating.is_empty();
    if has_all_keys {
        let share = Share::new(slots, SlotSet::new(), &[]);
        return run_here(s, args, Scope::of(Rc::new(share), false));
    }
    if s.session.is(alert::MUTED) && !command.may_write() {
        // Nobody would get the reply.
        return Ok(());
    }
    if s.session.is(alert::MULTI | alert::TRUSTED) || s.session.is_script() {
        return Err(CANNOT_WAIT);
    }
    permission::check_definitions(s, command, args)?;
    forwarding::begin(s.state, s.session, s.now, command, args)
}

/// The handler of every command that reads definitions, and needs no other node.
pub(crate) fn run_scoped(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    run_here(s, args, Scope::default())
}

/// The handler of every command that changes definitions.
pub(crate) fn define(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (_, command) = s.state.index.find_original(args[0]).expect("it is running");
    let Some(cluster) = (s.state.cluster.as_deref()).filter(|_| !s.session.is(alert::TRUSTED))
    else {
        return run_scoped(s, args);
    };
    match args {
        [words @ .., KEEP] if command.arity_ok(words.len()) => {
            if define::keeper(cluster).is_none_or(|keeper| keeper.id != cluster.nodes().me().id) {
                return Err(CommandError::fixed(
                    "TRYAGAIN Another node keeps the definitions",
                ));
            }
            run_scoped(s, words)?;
            crate::features::undo::commands::steps::note_definition(s, words);
            Ok(())
        }
        _ => run(s, args),
    }
}

/// Whether a node that asks for a client with all rights has fewer itself. That client would get only some of the keys.
fn hides_keys_from_node(s: &Server<'_>, args: &[&[u8]]) -> bool {
    let user = s.session.limited_user(&s.state.acl);
    !s.session.acts_for_client
        && user.is_some_and(|user| !user.key_rights(Some(s.session.db), args).reads_all())
}

/// Whether a node is only asked for the version of its definitions.
fn is_check(command: &Command, words: &[&[u8]]) -> bool {
    command.has(Properties::DEFINES) && words.last() == Some(&CHECK)
}

/// Calls the module's handler.
fn run_here(s: &mut Server<'_>, args: &[&[u8]], mut scope: Scope) -> Outcome {
    let (_, command) = s.state.index.find_original(args[0]).expect("it is running");
    if !command.arity_ok(args.len()) {
        return Err(wrong_arity(command));
    }
    permission::check_definitions(s, command, args)?;
    scope.user_name = s.state.acl.name(s.session.user).into();
    scope.library = s.session.lib_name[..].into();
    s.state.keyspace.scope = Some(scope);
    let (_, own) = registry::find_command(command.name).expect("it is a module's");
    let outcome = (own.handler)(&mut s.state.data(s.session, s.now, None), args);
    s.state.keyspace.scope = None;
    outcome
}

/// Answers another node. An error of the module takes the place of its part.
fn reply_part(s: &mut Server<'_>, args: &[&[u8]], coverage: &Coverage, asked: &Assignment<'_>) {
    let (_, command) = s.state.index.find_original(args[0]).expect("it is running");
    let start = s.session.out.position();
    coverage.begin_reply(&mut s.session.out);
    let share = Share::new(coverage.settled.clone(), coverage.open(), asked.counted);
    let share = Rc::new(share);
    if is_check(command, args) {
        s.session.out.ok();
    } else if let Err(error) = run_here(s, args, Scope::of(Rc::clone(&share), true)) {
        s.session.out.error(&error.0);
    }
    if matches!(s.state.keyspace.long.begun, Some(Work::Wait)) {
        return s.session.out.truncate(start);
    }
    let (begun, mut out) = (s.state.keyspace.long.begun.take(), s.session.out.blank());
    let Some(Work::Reply(views, task)) = begun else {
        s.state.keyspace.long.begun = begun;
        return at_once(end_part(&mut s.session.out, &share, Pace::endless()));
    };
    let pace = Pace::new(s.state.config.long_command_step.max(1) as usize);
    let whole = Box::pin(async move {
        match task.await {
            Ok(part) => out = part,
            Err(error) => out.error(&error.0),
        }
        end_part(&mut out, &share, pace).await;
        Ok(out)
    });
    s.state.keyspace.long.begun = Some(Work::Reply(views, whole));
}

async fn end_part(out: &mut Output, share: &Share, mut pace: Pace) {
    query::end_reply(out, &share.take_counted(&mut pace).await);
}

/// What this node answers of an assignment, if it would execute reads on the slots `own`.
fn coverage(cluster: &Cluster, now: Now, own: SlotSet, asked: &Assignment<'_>) -> Coverage {
    let nodes = cluster.nodes();
    let mut coverage = Coverage {
        epoch: nodes.me().config_epoch,
        settled: own,
        ..Coverage::default()
    };
    coverage.settled.intersect(&asked.slots);
    for (&slot, &target) in &nodes.slots.migrating {
        if coverage.settled.remove(slot) {
            coverage.migrating.push((slot, nodes.node(target).id));
        }
    }
    let is_imported = |slot: &u16| {
        let read = RouteRequest {
            slot: *slot,
            asking: true,
            ..RouteRequest::default()
        };
        asked.importable.contains(*slot)
            && !nodes.me().slots.contains(*slot)
            && cluster.route(now, &read) == Route::Local
    };
    (coverage.importing).extend(nodes.slots.importing.keys().copied().filter(is_imported));
    coverage
}
