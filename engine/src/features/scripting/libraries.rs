//! Changes the function libraries: their code in the store, and their [compiled functions](Libraries).

use alloc::vec::Vec;

use super::call::MemoryLimit;
use super::handle::Executor;
use super::state::libraries::{Libraries, Library, forget};
use crate::data::error::CommandError;
use crate::face::LogLevel;
use crate::script::{Kind, Vm};

fn forget_library(vm: &mut Vm, library: &Library) {
    forget(vm, library.functions.values().map(|f| f.function).collect());
}

fn failed(why: Vec<u8>) -> CommandError {
    CommandError::showing(&[b"ERR ", &why])
}

fn stored_code(executor: &Executor<'_>) -> Vec<Vec<u8>> {
    executor
        .keyspace()
        .store
        .functions()
        .map(<[u8]>::to_vec)
        .collect()
}

/// Notes that the compiled libraries are those of the store.
fn note_version(executor: &mut Executor<'_>) {
    executor.own_mut().libraries.version = executor.keyspace().store.functions_version();
}

/// Compiles the store's libraries if they have changed: after loading files or a primary's snapshot.
pub(crate) fn refresh(executor: &mut Executor<'_>) {
    let version = executor.keyspace().store.functions_version();
    if executor.own().libraries.version == version {
        return;
    }
    executor.own_mut().drop_vm(Kind::Functions);
    let mut libraries = Libraries {
        version,
        ..Libraries::default()
    };
    let codes = stored_code(executor);
    let mut broken = Vec::new();
    if !codes.is_empty()
        && let Ok(vm) = executor.own_mut().vm(Kind::Functions)
    {
        for code in &codes {
            if let Err(why) = libraries.load(vm, code, true) {
                broken.push(why);
            }
        }
    }
    executor.own_mut().libraries = libraries;
    for why in broken {
        let why = crate::resp::user_error(why);
        let line = alloc::format!("A function library cannot be used: {why}");
        executor.log(LogLevel::Warning, line);
    }
}

/// Changes the libraries, with the interpreter that runs them.
fn edit<R>(
    executor: &mut Executor<'_>,
    change: impl FnOnce(&mut Libraries, &mut Vm) -> Result<R, Vec<u8>>,
) -> Result<R, CommandError> {
    refresh(executor);
    let mut libraries = core::mem::take(&mut executor.own_mut().libraries);
    let outcome = match executor.own_mut().vm(Kind::Functions) {
        Ok(vm) => change(&mut libraries, vm).map_err(failed),
        Err(error) => Err(error),
    };
    executor.own_mut().libraries = libraries;
    outcome
}

/// FUNCTION LOAD: returns the library's name.
///
/// # Errors
/// The library cannot be loaded.
pub(super) fn load(
    executor: &mut Executor<'_>,
    code: &[u8],
    replace: bool,
    limit: MemoryLimit,
) -> Result<Vec<u8>, CommandError> {
    let (name, old) = edit(executor, |libraries, vm| {
        limit.apply(vm, code.len());
        let (name, old) = libraries.load(vm, code, replace)?;
        old.iter().for_each(|old| forget_library(vm, old));
        Ok((name, old))
    })?;
    if let Some(old) = old {
        executor.keyspace_mut().store.drop_function(&old.code);
    }
    executor.keyspace_mut().store.keep_function(code.to_vec());
    note_version(executor);
    Ok(name)
}

/// FUNCTION DELETE.
///
/// # Errors
/// There is no such library.
pub(super) fn delete(executor: &mut Executor<'_>, name: &[u8]) -> Result<(), CommandError> {
    let library = edit(executor, |libraries, vm| {
        let library = libraries.unlink(name).ok_or(&b"Library not found"[..])?;
        forget_library(vm, &library);
        Ok(library)
    })?;
    executor.keyspace_mut().store.drop_function(&library.code);
    note_version(executor);
    Ok(())
}

/// FUNCTION FLUSH.
pub(super) fn flush(executor: &mut Executor<'_>) {
    let codes = stored_code(executor);
    for code in codes {
        executor.keyspace_mut().store.drop_function(&code);
    }
    refresh(executor);
}

/// What FUNCTION RESTORE does with existing libraries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    /// Keep them; one of the same name is an error.
    Append,
    /// Delete them.
    Flush,
    /// Replace those of the same name, and keep the others.
    Replace,
}

/// FUNCTION RESTORE.
///
/// # Errors
/// The libraries cannot be restored; nothing has changed.
pub(super) fn restore(
    executor: &mut Executor<'_>,
    codes: &[Vec<u8>],
    policy: Policy,
    limit: MemoryLimit,
) -> Result<(), CommandError> {
    edit(executor, |libraries, vm| {
        let mut fresh = Libraries::default();
        let drop_fresh = |vm: &mut Vm, fresh: &Libraries| {
            fresh
                .libraries
                .values()
                .for_each(|library| forget_library(vm, library));
        };
        for code in codes {
            limit.apply(vm, code.len());
            if let Err(why) = fresh.load(vm, code, false) {
                drop_fresh(vm, &fresh);
                return Err(why);
            }
        }
        if policy == Policy::Flush {
            drop_fresh(vm, libraries);
            *libraries = fresh;
            return Ok(());
        }
        let numbers: Vec<u32> = (fresh.libraries.values())
            .flat_map(|library| library.functions.values().map(|f| f.function))
            .collect();
        match libraries.join(fresh, policy == Policy::Replace) {
            Ok(replaced) => replaced.iter().for_each(|old| forget_library(vm, old)),
            Err(why) => {
                forget(vm, numbers);
                return Err(why);
            }
        }
        Ok(())
    })?;
    // Update the code in the store.
    let old = stored_code(executor);
    old.iter()
        .for_each(|code| executor.keyspace_mut().store.drop_function(code));
    let now: Vec<Vec<u8>> = (executor.own().libraries.libraries.values())
        .map(|library| library.code.clone())
        .collect();
    now.into_iter()
        .for_each(|code| executor.keyspace_mut().store.keep_function(code));
    note_version(executor);
    Ok(())
}
