//! EVAL, EVALSHA and SCRIPT.

use alloc::rc::Rc;

use super::handle::Executor;
use super::permit::Call;
use super::state::Scripts;
use super::state::script_cache::Script;
use super::{call, debugging};
use crate::client::alert;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::{Conditions, Server};
use crate::features::monitoring::monitor;
use crate::features::scripting;
use crate::script::{self, Event, Job, Kind, Sha};

const NO_SCRIPT: CommandError =
    CommandError::fixed("NOSCRIPT No matching script. Please use EVAL.");

/// `EVAL script numkeys [key …] [arg …]`. <https://redis.io/commands/eval/>
pub(crate) fn eval(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    eval_source(s, args, false)
}

/// `EVAL_RO script numkeys [key …] [arg …]`. <https://redis.io/commands/eval_ro/>
pub(crate) fn eval_ro(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    eval_source(s, args, true)
}

/// `EVALSHA sha1 numkeys [key …] [arg …]`. <https://redis.io/commands/evalsha/>
pub(crate) fn evalsha(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    eval_sha(s, args, false)
}

/// `EVALSHA_RO sha1 numkeys [key …] [arg …]`. <https://redis.io/commands/evalsha_ro/>
pub(crate) fn evalsha_ro(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    eval_sha(s, args, true)
}

fn eval_source(s: &mut Server<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    monitor::show_script(s, args);
    if s.session.is(alert::DEBUGS) {
        return debugging::begin(s, args, read_only);
    }
    let keys = call::number_of_keys(args[2], args.len() - 3)?;
    let executor = &mut Executor::of(s.state);
    let last = executor.own().last.as_ref();
    let (sha, script) = match last.filter(|(_, script)| *script.body == *args[1]) {
        Some((sha, script)) => (*sha, Rc::clone(script)),
        None => {
            let sha = script::sha1hex(args[1]);
            let script = match executor.own().cache.get(&sha) {
                Some(script) => Rc::clone(script),
                None => compile_for_eval(executor, &sha, args[1])?,
            };
            executor.own_mut().last = Some((sha, Rc::clone(&script)));
            (sha, script)
        }
    };
    run(s, args, (&sha, &script), keys, read_only)
}

fn eval_sha(s: &mut Server<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    monitor::show_script(s, args);
    let sha = script::sha_of(args[1]).ok_or(NO_SCRIPT)?;
    if s.session.is(alert::DEBUGS) {
        return Err(CommandError::fixed(
            "ERR Please use EVAL instead of EVALSHA for debugging",
        ));
    }
    let keys = call::number_of_keys(args[2], args.len() - 3)?;
    let executor = Executor::of(s.state);
    let script = Rc::clone(executor.own().cache.get(&sha).ok_or(NO_SCRIPT)?);
    run(s, args, (&sha, &script), keys, read_only)
}

fn run(
    s: &mut Server<'_>,
    args: &[&[u8]],
    (sha, script): (&Sha, &Script),
    keys: usize,
    read_only: bool,
) -> Outcome {
    let executor = &mut Executor::of(s.state);
    executor.own_mut().cache.record_use(sha, script);
    let call = Call {
        kind: Kind::Eval,
        function: script.function,
        name: sha,
        flags: script.flags,
        read_only,
        keys,
        words: &args[3..],
        all: args,
    };
    scripting::run(executor, s.session, s.now, &call)
}

/// Compiles a script that came with EVAL. If those are many or large, the least recently used ones are removed.
fn compile_for_eval(
    executor: &mut Executor<'_>,
    sha: &Sha,
    body: &[u8],
) -> Result<Rc<Script>, CommandError> {
    let config = executor.config();
    let bytes_max = config
        .bytes_of_limit(config.maxmemory_scripts)
        .unwrap_or(u64::MAX);
    let scripts = executor.own_mut();
    let script = compile(scripts, sha, body)?;
    let gone = scripts.cache.make_evictable(sha, &script, bytes_max);
    if !gone.is_empty() {
        let vm = scripts.vm(Kind::Eval)?;
        let _ready = vm.start(Job::Forget(gone.iter().map(|it| it.function).collect()));
        executor.stats_mut().evicted_scripts += gone.len() as u64;
    }
    Ok(script)
}

/// Compiles a script and adds it to the cache.
fn compile(scripts: &mut Scripts, sha: &Sha, body: &[u8]) -> Result<Rc<Script>, CommandError> {
    let error = |text: &[u8]| CommandError::text([b"ERR ", text].concat());
    let head = script::shebang(body).map_err(|why| error(&why))?;
    let vm = scripts.vm(Kind::Eval)?;
    let event = vm.start(Job::Compile(body[head.code..].to_vec()));
    let Event::Outcome(script::Outcome::Compiled(compiled)) = event else {
        return Err(error(b"the interpreter is busy"));
    };
    let function = compiled
        .map_err(|why| error(&[b"Error compiling script (new function): ", &why[..]].concat()))?;
    let script = Rc::new(Script::new(body, head.flags, function));
    scripts.cache.insert(*sha, Rc::clone(&script));
    Ok(script)
}

/// `SCRIPT LOAD script`. <https://redis.io/commands/script-load/>
pub(crate) fn load(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let sha = script::sha1hex(args[2]);
    let executor = &mut Executor::of(s.state);
    match executor.own().cache.get(&sha) {
        Some(_) => executor.own_mut().cache.keep(&sha),
        None => drop(compile(executor.own_mut(), &sha, args[2])?),
    }
    share_with_group(executor, s.session.db, args);
    s.session.out.bulk(&sha);
    Ok(())
}

/// The leader of a group journals changes of the cache: its clients do not notice when another one leads.
fn share_with_group(executor: &mut Executor<'_>, db: usize, args: &[&[u8]]) {
    if executor.config().declares_group() && executor.is(Conditions::ACKNOWLEDGED) {
        let words = [&[&b"SCRIPT"[..]], &args[1..]].concat();
        executor.keyspace_mut().effects.also(db, &words);
    }
}

/// Adds a script to the cache as EVAL would, if it can be compiled now.
pub(crate) fn keep(executor: &mut Executor<'_>, body: &[u8]) {
    let sha = script::sha1hex(body);
    if executor.own().cache.get(&sha).is_none() && executor.suspended().script.is_none() {
        drop(compile_for_eval(executor, &sha, body));
    }
}

/// `SCRIPT EXISTS sha1 [sha1 …]`. <https://redis.io/commands/script-exists/>
pub(crate) fn exists(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.out.array(args.len() - 2);
    let executor = Executor::of(s.state);
    for name in &args[2..] {
        let known =
            script::sha_of(name).is_some_and(|sha| executor.own().cache.get(&sha).is_some());
        s.session.out.int(known.into());
    }
    Ok(())
}

/// `SCRIPT SHOW sha1`, as Valkey has it. <https://valkey.io/commands/script-show/>
pub(crate) fn show(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let executor = Executor::of(s.state);
    let script = script::sha_of(args[2]).and_then(|sha| executor.own().cache.get(&sha));
    let script = script.ok_or(CommandError::fixed("NOSCRIPT No matching script."))?;
    s.session.out.bulk(&script.body);
    Ok(())
}

/// `SCRIPT FLUSH [ASYNC | SYNC]`. <https://redis.io/commands/script-flush/>
pub(crate) fn flush(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    match args.get(2) {
        None => {}
        Some(how)
            if args.len() == 3
                && (how.eq_ignore_ascii_case(b"sync") || how.eq_ignore_ascii_case(b"async")) => {}
        _ => {
            return Err(CommandError::fixed(
                "ERR SCRIPT FLUSH only support SYNC|ASYNC option",
            ));
        }
    }
    let executor = &mut Executor::of(s.state);
    executor.own_mut().flush();
    share_with_group(executor, s.session.db, args);
    s.session.out.ok();
    Ok(())
}

/// `SCRIPT KILL`. <https://redis.io/commands/script-kill/>
pub(crate) fn kill(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    scripting::kill(&mut Executor::of(s.state), Kind::Eval)?;
    s.session.out.ok();
    Ok(())
}

/// `SCRIPT DEBUG YES | SYNC | NO`. <https://redis.io/commands/script-debug/>
pub(crate) fn debug(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.session.out.pending() > 0 {
        return Err(CommandError::fixed(
            "ERR SCRIPT DEBUG must be called outside a pipeline",
        ));
    }
    let is = |word: &str| args[2].eq_ignore_ascii_case(word.as_bytes());
    if !(is("yes") || is("sync") || is("no")) {
        return Err(CommandError::fixed("ERR Use SCRIPT DEBUG YES/SYNC/NO"));
    }
    s.session.set(alert::DEBUGS, !is("no"));
    // (As in Redis, YES after SYNC keeps the synchronous mode.)
    let sync = is("sync") || (is("yes") && s.session.is(alert::DEBUGS_SYNC));
    s.session.set(alert::DEBUGS_SYNC, sync);
    s.session.out.ok();
    Ok(())
}

/// `SCRIPT HELP`. <https://redis.io/commands/script-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "SCRIPT", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "DEBUG (YES|SYNC|NO)",
    "    Set the debug mode for subsequent scripts executed.",
    "EXISTS <sha1> [<sha1> ...]",
    "    Return information about the existence of the scripts in the script cache.",
    "FLUSH [ASYNC|SYNC]",
    "    Flush the Lua scripts cache. Very dangerous on replicas.",
    "    When called without the optional mode argument, the behavior is determined by the",
    "    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
    "    * ASYNC: Asynchronously flush the scripts cache.",
    "    * SYNC: Synchronously flush the scripts cache.",
    "KILL",
    "    Kill the currently executing Lua script.",
    "LOAD <script>",
    "    Load a script into the scripts cache without executing it.",
];
