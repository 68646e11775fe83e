//! HISTORY and UNDO: questions about the recording, which the runtime answers while their client waits. The writes that a plan
//! consists of are in [`steps`].

mod element_steps;
pub(crate) mod steps;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use super::state::Guards;
use crate::client::{Pending, alert};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::request;
use crate::executor::server_state::Server;
use crate::executor::table::Command;
use crate::features::peers::state::caller::Caller;
use crate::history::{Question, Rights, Task};

/// The handler of the commands that only ask.
pub(crate) fn ask(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_can_wait(s)?;
    put_question(s, args, String::new(), false);
    Ok(())
}

/// `UNDO PLAN [option …]`. On a connection that has sent UNDO WATCH, the plan takes the place of that.
pub(crate) fn plan(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_can_wait(s)?;
    let has_watched = end_own_guard(s);
    let id = begin_guard(s, has_watched);
    put_question(s, args, id, true);
    Ok(())
}

/// `UNDO NEXT plan cursor [option …]`.
pub(crate) fn next(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_can_wait(s)?;
    let guards = s.state.keyspace.reader_mut::<Guards>();
    if !guards.is_some_and(|guards| guards.touch(args[2], s.session.user, s.now)) {
        return Err(CommandError::fixed(
            "ERR There is no such plan, or it has ended: make a new one",
        ));
    }
    put_question(s, args, String::from_utf8_lossy(args[2]).into(), false);
    Ok(())
}

/// `UNDO WATCH`: notes written keys for steps that come on this connection, from a plan of another server.
pub(crate) fn watch(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    end_own_guard(s);
    begin_guard(s, true);
    s.session.out.ok();
    Ok(())
}

/// `UNDO END plan`.
pub(crate) fn end(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let user = s.session.user;
    s.state.undo.end_guards(&mut s.state.keyspace, |guard| {
        guard.id.as_bytes() == args[2] && guard.user == user
    });
    s.session.out.ok();
    Ok(())
}

fn check_can_wait(s: &Server<'_>) -> Outcome {
    if s.session.is(alert::MULTI | alert::TRUSTED | alert::MUTED) || s.session.is_script() {
        return Err(CommandError::fixed(
            "ERR HISTORY and UNDO cannot wait for the recording in a transaction, or while replies are off",
        ));
    }
    match s.state.undo.is_offered {
        true => Ok(()),
        false => Err(CommandError::fixed(
            "NOHISTORY The program that runs this engine does not read recordings",
        )),
    }
}

/// Returns whether the connection had one.
fn end_own_guard(s: &mut Server<'_>) -> bool {
    let (undo, client) = (&mut s.state.undo, Some(s.session.id));
    let tasks = undo.tasks.len();
    undo.end_guards(&mut s.state.keyspace, |guard| guard.client == client);
    undo.tasks.len() > tasks
}

/// Returns its id, which no other server or run gives.
fn begin_guard(s: &mut Server<'_>, ends_with_connection: bool) -> String {
    let (undo, keyspace) = (&mut s.state.undo, &mut s.state.keyspace);
    let oldest = (keyspace.reader::<Guards>()).and_then(|guards| guards.in_the_way().cloned());
    undo.end_guards(keyspace, |guard| Some(&guard.id) == oldest.as_ref());
    if keyspace.reader::<Guards>().is_none() {
        keyspace.add_reader(Box::<Guards>::default());
    }
    undo.plans += 1;
    let run = String::from_utf8_lossy(&s.state.process.run_id[..12]);
    let id = format!("{run}-{}", undo.plans);
    let client = ends_with_connection.then_some(s.session.id);
    // What a suspended transaction or script has written so far is not in the recording yet.
    let is_within_change = keyspace.effects.is_open();
    let guards = keyspace.reader_mut::<Guards>().expect("it was added");
    let maxmemory = s.state.config.maxmemory;
    let has_headroom = maxmemory > 0 && s.state.waste.report().is_some();
    guards.limit_memory(has_headroom.then(|| s.state.waste.headroom(maxmemory)));
    let guard = guards.begin(id.clone(), s.session.user, client, s.now);
    guard.has_missed = is_within_change;
    id
}

fn put_question(s: &mut Server<'_>, args: &[&[u8]], plan: String, makes_plan: bool) {
    let found = s.state.index.find_original(args[0]);
    let (_, command) = request::resolve(args, found).expect("it is running");
    let waiting = (Caller::of(s.session), makes_plan.then(|| plan.clone()));
    let report = &s.state.logs.recording;
    let question = Question {
        client: s.session.id,
        command: command.name,
        args: args[2..].iter().map(|word| word.to_vec()).collect(),
        plan,
        db: s.session.db,
        resp3: s.session.out.resp3,
        rights: rights(s, command),
        now: s.now,
        in_cluster: s.state.cluster.is_some(),
        is_recorded: !report.file.is_empty() || report.is_starting && report.error.is_empty(),
    };
    s.state.undo.waiting.insert(s.session.id, waiting);
    s.state.undo.tasks.push_back(Task::Ask(Box::new(question)));
    s.session.begin_pending(Pending::History);
}

fn rights(s: &Server<'_>, asked: &Command) -> Rights {
    let user = s.session.is(alert::LIMITED).then(|| {
        let user = s.state.acl.user(s.session.user).cloned();
        user.unwrap_or_else(|| crate::acl::User::new(false))
    });
    let all = s.state.index.all().iter().zip(0..);
    let numbers = all.map(|(command, number)| (command.name, number));
    let is_needed = |name| name == asked.name || Rights::COMMANDS.contains(&name);
    Rights {
        user,
        asked: asked.name,
        numbers: numbers.filter(|it| is_needed(it.0)).collect(),
    }
}

/// `HISTORY HELP`.
pub(crate) fn history_help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let lines = [
        "CHANGES [<filter> ...] [BEFORE <id>] [COUNT <count>]",
        "    List recorded changes, the newest first. Filters are KEY <pattern>, NAME <key>,",
        "    DB <index>, CLIENT <who>, COMMAND <name>, SINCE <unix-us>, UNTIL <unix-us>, CHANGE <id>.",
        "INFO",
        "    Tell how far back the recording goes, and where it has gaps.",
        "KEY <key> [BEFORE <id>] [COUNT <count>] [ELEMENTS <count>]",
        "    List the changes of a key, with its value before and after each.",
    ];
    write_help(&mut s.session.out, "HISTORY", &lines);
    Ok(())
}

/// `UNDO HELP`.
pub(crate) fn undo_help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let lines = [
        "PLAN [<filter> ...] [TO (<unix-us>|<id>)] [OVERWRITE] [LABEL <label>]",
        "    Work out what undoes the changes; filters as in HISTORY CHANGES. Changes nothing.",
        "    The tool `reprise undo` makes plans and carries them out.",
        "NEXT <plan> <cursor> [COUNT <count>] [BRIEF] [KEPT]",
        "    Return the next items of a plan, with the commands that carry them out.",
        "END <plan>",
        "    Drop a plan.",
        "WATCH",
        "    Note written keys from now on, for steps of another server's plan.",
        "COUNT [<filter> ...] [TO (<unix-us>|<id>)]",
        "    Count the changes that a plan would undo.",
        "RESTORE, DELETE, FUNCTION, DEFINE",
        "    The steps of a plan, as NEXT returns them.",
    ];
    write_help(&mut s.session.out, "UNDO", &lines);
    Ok(())
}
