//! Changes the function libraries: their code in the store, and their [compiled functions](Libraries).

use alloc::vec::Vec;

use crate::data::error::CommandError;
use crate::exec::parts::Parts;
use crate::face::LogLevel;
use crate::script::{Kind, Vm};
use crate::state::libraries::{Libraries, Library, forget};

fn forget_library(vm: &mut Vm, library: &Library) {
    forget(vm, library.functions.values().map(|f| f.function).collect());
}

fn failed(why: Vec<u8>) -> CommandError {
    CommandError::showing(&[b"ERR ", &why])
}

/// Compiles the store's libraries if they have changed: after loading files or a primary's snapshot.
pub fn refresh(parts: &mut Parts) {
    let version = parts.keyspace.store.functions_version();
    if parts.scripts.libraries.version == version {
        return;
    }
    parts.scripts.drop_vm(Kind::Functions);
    let mut libraries = Libraries {
        version,
        ..Libraries::default()
    };
    let codes: Vec<Vec<u8>> = parts
        .keyspace
        .store
        .functions()
        .map(<[u8]>::to_vec)
        .collect();
    let mut broken = Vec::new();
    if !codes.is_empty()
        && let Ok(vm) = parts.scripts.vm(Kind::Functions)
    {
        for code in &codes {
            if let Err(why) = libraries.load(vm, code, true) {
                broken.push(why);
            }
        }
    }
    parts.scripts.libraries = libraries;
    for why in broken {
        let why = crate::resp::user_error(why);
        let line = alloc::format!("A function library cannot be used: {why}");
        parts.log(LogLevel::Warning, line);
    }
}

/// Changes the libraries, with the interpreter that runs them.
fn edit<R>(
    parts: &mut Parts,
    change: impl FnOnce(&mut Libraries, &mut Vm) -> Result<R, Vec<u8>>,
) -> Result<R, CommandError> {
    refresh(parts);
    let mut libraries = core::mem::take(&mut parts.scripts.libraries);
    let outcome = match parts.scripts.vm(Kind::Functions) {
        Ok(vm) => change(&mut libraries, vm).map_err(failed),
        Err(error) => Err(error),
    };
    parts.scripts.libraries = libraries;
    outcome
}

/// FUNCTION LOAD: returns the library's name.
///
/// # Errors
/// The library cannot be loaded.
pub fn load(parts: &mut Parts, code: &[u8], replace: bool) -> Result<Vec<u8>, CommandError> {
    let (name, old) = edit(parts, |libraries, vm| {
        let (name, old) = libraries.load(vm, code, replace)?;
        old.iter().for_each(|old| forget_library(vm, old));
        Ok((name, old))
    })?;
    if let Some(old) = old {
        parts.keyspace.store.drop_function(&old.code);
    }
    parts.keyspace.store.keep_function(code.to_vec());
    parts.scripts.libraries.version = parts.keyspace.store.functions_version();
    Ok(name)
}

/// FUNCTION DELETE.
///
/// # Errors
/// There is no such library.
pub fn delete(parts: &mut Parts, name: &[u8]) -> Result<(), CommandError> {
    let library = edit(parts, |libraries, vm| {
        let library = libraries.unlink(name).ok_or(&b"Library not found"[..])?;
        forget_library(vm, &library);
        Ok(library)
    })?;
    parts.keyspace.store.drop_function(&library.code);
    parts.scripts.libraries.version = parts.keyspace.store.functions_version();
    Ok(())
}

/// FUNCTION FLUSH.
pub fn flush(parts: &mut Parts) {
    let codes: Vec<Vec<u8>> = parts
        .keyspace
        .store
        .functions()
        .map(<[u8]>::to_vec)
        .collect();
    for code in codes {
        parts.keyspace.store.drop_function(&code);
    }
    refresh(parts);
}

/// What FUNCTION RESTORE does with existing libraries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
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
pub fn restore(parts: &mut Parts, codes: &[Vec<u8>], policy: Policy) -> Result<(), CommandError> {
    edit(parts, |libraries, vm| {
        let mut fresh = Libraries::default();
        let drop_fresh = |vm: &mut Vm, fresh: &Libraries| {
            fresh
                .libraries
                .values()
                .for_each(|library| forget_library(vm, library));
        };
        for code in codes {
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
    let old: Vec<Vec<u8>> = parts
        .keyspace
        .store
        .functions()
        .map(<[u8]>::to_vec)
        .collect();
    old.iter()
        .for_each(|code| parts.keyspace.store.drop_function(code));
    let now: Vec<Vec<u8>> = (parts.scripts.libraries.libraries.values())
        .map(|library| library.code.clone())
        .collect();
    now.into_iter()
        .for_each(|code| parts.keyspace.store.keep_function(code));
    parts.scripts.libraries.version = parts.keyspace.store.functions_version();
    Ok(())
}
