//! Scripts and functions: their commands, and how they run.
//!
//! A script that has used up a slice of instructions is suspended ("parked"), and continues with the next step of a
//! turn or the next tick. Until `busy-reply-threshold` it blocks all other clients; after that they get BUSY and may
//! kill it, as long as it has written nothing.
//!
//! `eval.rs` and `function.rs` have the commands. `call.rs` begins and ends a script, `drive.rs` runs the interpreter and
//! executes the commands that the script calls, `parked.rs` handles suspended scripts. `permit.rs` checks what a script may do;
//! `debugging.rs` and `rollback.rs` are the debugger. `driver.rs` limits the time of scripts in a group.

mod call;
pub(crate) mod debugging;
mod drive;
mod driver;
pub(crate) mod eval;
pub(crate) mod function;
mod handle;
pub(crate) mod libraries;
mod parked;
mod permit;
mod rollback;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;

use alloc::boxed::Box;

use drive::{Driven, drive};
use handle::Executor;
pub(crate) use parked::advance;
pub(crate) use parked::remember_slots;
use parked::{kill, park};
use permit::{Call, check_script};

use crate::client::{Session, alert};
use crate::data::error::CommandError;
use crate::face::Now;
use call::{end_script, remember_client, start};

/// Runs a script for a session. If it takes long, it is suspended: the session is blocked and gets its reply later.
///
/// # Errors
/// The script may not run, or has failed.
fn run(
    executor: &mut Executor<'_>,
    caller: &mut Session,
    now: Now,
    call: &Call<'_>,
) -> Result<(), CommandError> {
    let oom = check_script(executor, caller, now, call)?;
    executor.own_mut().vm(call.kind)?;
    let Some(vm) = executor.own_mut().place(call.kind).take() else {
        unreachable!("the interpreter was made above");
    };
    let opened = !executor.keyspace().effects.is_open();
    if opened {
        executor.keyspace_mut().effects.open();
        executor.suspended_mut().used_by_scripts.clear();
    }
    let (mut running, event) = start(executor, caller, now, call, vm, oom);
    running.own_transaction = opened;
    // Commands from a file or from our primary are not interrupted.
    let may_park = !caller.is(alert::TRUSTED)
        && (!caller.is(alert::MULTI) || executor.own().step_us.is_some());
    match drive(executor, &mut running, Some(caller), event, !may_park) {
        Driven::Done(finished) => end_script(executor, caller, running, finished),
        Driven::Slice | Driven::Stopped => {
            running.words = call.all.iter().map(|word| word.to_vec()).collect();
            remember_client(&mut running, executor, caller);
            park(executor, caller, Box::new(running));
            Ok(())
        }
    }
}
