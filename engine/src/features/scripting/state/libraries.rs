//! Function libraries.
//!
//! The store keeps their code, since it is part of snapshots; this module keeps the compiled functions.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use smallvec::SmallVec;

use crate::resp::split_words;
use crate::script::{Declared, Event, Job, Outcome, Vm};

/// Most slices of instructions that loading a library may take.
const LOAD_SLICES: u32 = 500;

const BAD_NAME: &[u8] = b"Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

/// A library.
#[derive(Debug)]
pub(crate) struct Library {
    /// The library's source code.
    pub code: Vec<u8>,
    /// The library's functions by name.
    pub functions: BTreeMap<Vec<u8>, Rc<Declared>>,
}

/// All libraries and their functions.
#[derive(Debug, Default)]
pub(crate) struct Libraries {
    pub(crate) libraries: BTreeMap<Vec<u8>, Library>,
    /// All functions by name in lower case: FCALL ignores case.
    pub(crate) by_name: BTreeMap<Box<[u8]>, Rc<Declared>>,
    /// The store's version of the libraries that these were compiled from.
    pub(crate) version: u64,
}

impl Libraries {
    /// All libraries by name.
    pub(crate) fn all(&self) -> &BTreeMap<Vec<u8>, Library> {
        &self.libraries
    }

    /// The number of functions.
    pub(crate) fn functions(&self) -> usize {
        self.by_name.len()
    }

    /// Bytes of all source code.
    pub(crate) fn code_bytes(&self) -> usize {
        self.libraries
            .values()
            .map(|library| library.code.len())
            .sum()
    }

    /// The function with this name, in any case.
    pub(crate) fn function(&self, name: &[u8]) -> Option<&Rc<Declared>> {
        let mut small: SmallVec<u8, 64> = SmallVec::from(name);
        small.make_ascii_lowercase();
        self.by_name.get(&small[..])
    }

    fn link(&mut self, name: Vec<u8>, library: Library) {
        for (name, function) in &library.functions {
            let name = name.to_ascii_lowercase().into();
            self.by_name.insert(name, Rc::clone(function));
        }
        self.libraries.insert(name, library);
    }

    pub(crate) fn unlink(&mut self, name: &[u8]) -> Option<Library> {
        let library = self.libraries.remove(name)?;
        for function in library.functions.keys() {
            self.by_name.remove(&function.to_ascii_lowercase()[..]);
        }
        Some(library)
    }

    /// Loads a library; returns its name, and the library that it has replaced.
    pub(crate) fn load(
        &mut self,
        vm: &mut Vm,
        code: &[u8],
        replace: bool,
    ) -> Result<(Vec<u8>, Option<Library>), Vec<u8>> {
        let (name, start) = metadata(code)?;
        if self.libraries.contains_key(&name) && !replace {
            return Err([b"Library '", &name[..], b"' already exists"].concat());
        }
        let old = self.unlink(&name);
        match self.compile(vm, &code[start..]) {
            Ok(functions) => {
                let code = code.to_vec();
                self.link(name.clone(), Library { code, functions });
                Ok((name, old))
            }
            Err(why) => {
                if let Some(old) = old {
                    self.link(name, old);
                }
                Err(why)
            }
        }
    }

    fn compile(
        &self,
        vm: &mut Vm,
        code: &[u8],
    ) -> Result<BTreeMap<Vec<u8>, Rc<Declared>>, Vec<u8>> {
        let declared = run(vm, code)?;
        if declared.is_empty() {
            return Err(b"No functions registered".to_vec());
        }
        let taken = (declared.iter()).find(|f| self.function(&f.name).is_some());
        if let Some(taken) = taken {
            let why = [b"Function ", &taken.name[..], b" already exists"].concat();
            forget(vm, declared.iter().map(|f| f.function).collect());
            return Err(why);
        }
        let functions = declared.into_iter();
        Ok(functions.map(|f| (f.name.clone(), Rc::new(f))).collect())
    }

    /// Adds other libraries; existing ones of the same name are replaced, or are an error.
    pub(crate) fn join(
        &mut self,
        other: Libraries,
        replace: bool,
    ) -> Result<Vec<Library>, Vec<u8>> {
        let mut replaced = Vec::new();
        let mut failed = None;
        for name in other.libraries.keys() {
            if !self.libraries.contains_key(name) {
                continue;
            }
            if !replace {
                failed = Some([b"Library ", &name[..], b" already exists"].concat());
                break;
            }
            if let Some(old) = self.unlink(name) {
                replaced.push((name.clone(), old));
            }
        }
        let taken = (other.by_name.keys()).find(|name| self.by_name.contains_key(*name));
        if let Some(taken) = taken {
            failed = failed.or(Some(
                [b"Function ", &taken[..], b" already exists"].concat(),
            ));
        }
        if let Some(why) = failed {
            for (name, library) in replaced {
                self.link(name, library);
            }
            return Err(why);
        }
        for (name, library) in other.libraries {
            self.link(name, library);
        }
        Ok(replaced.into_iter().map(|(_, library)| library).collect())
    }
}

/// The library's name, from its first line.
///
/// # Errors
/// The name is missing or invalid.
pub(crate) fn name(code: &[u8]) -> Result<Vec<u8>, Vec<u8>> {
    metadata(code).map(|(name, _)| name)
}

/// The library's name, from its first line, and where the code after that line begins.
fn metadata(code: &[u8]) -> Result<(Vec<u8>, usize), Vec<u8>> {
    if !code.starts_with(b"#!") {
        return Err(b"Missing library metadata".to_vec());
    }
    let invalid = || b"Invalid library metadata".to_vec();
    let end = memchr::memchr(b'\n', code).ok_or_else(invalid)?;
    let words = split_words(&code[..end])
        .filter(|words| !words.is_empty())
        .ok_or_else(invalid)?;
    let mut name = None;
    for word in &words[1..] {
        let value = word
            .split_at_checked(5)
            .filter(|(key, _)| key.eq_ignore_ascii_case(b"name="));
        match value {
            Some(_) if name.is_some() => {
                return Err(
                    b"Invalid metadata value, name argument was given multiple times".to_vec(),
                );
            }
            Some((_, value)) => name = Some(value.to_vec()),
            None => return Err([b"Invalid metadata value given: ", &word[..]].concat()),
        }
    }
    let name = name.ok_or(&b"Library name was not given"[..])?;
    if name.is_empty() || !name.iter().all(|&c| c.is_ascii_alphanumeric() || c == b'_') {
        return Err(BAD_NAME.to_vec());
    }
    let engine = &words[0][2..];
    if !engine.eq_ignore_ascii_case(b"lua") {
        return Err([b"Engine '", engine, b"' not found"].concat());
    }
    Ok((name, end))
}

/// Runs a library's code, which registers its functions.
fn run(vm: &mut Vm, code: &[u8]) -> Result<Vec<Declared>, Vec<u8>> {
    let mut event = vm.start(Job::Load(code.to_vec()));
    let mut slices = 0;
    loop {
        match event {
            Event::Outcome(Outcome::Loaded(loaded)) => return loaded,
            Event::Outcome(_) => return Err(b"Error registering functions".to_vec()),
            Event::Slice => {
                slices += 1;
                if slices > LOAD_SLICES {
                    vm.io.ended.set(Some("FUNCTION LOAD timeout"));
                }
            }
            Event::Clock | Event::Command | Event::MayRun | Event::Stopped => {}
        }
        event = vm.go_on();
    }
}

pub(crate) fn forget(vm: &mut Vm, functions: Vec<u32>) {
    let _ = vm.start(Job::Forget(functions));
}
