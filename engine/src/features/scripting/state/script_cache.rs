//! The script cache for EVALSHA. Scripts from SCRIPT LOAD stay until SCRIPT FLUSH. Of those from EVAL only the most
//! recently used are kept, as in Redis 7.4: a client that generates a new script for each call must not fill the
//! memory. Source: <https://redis.io/docs/latest/develop/programmability/eval-intro/#evalsha>

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::Cell;

use crate::script::Sha;

/// Most scripts from EVAL that are kept.
const EVAL_SCRIPTS_MAX: usize = 500;

/// A cached script.
#[derive(Debug)]
pub(crate) struct Script {
    /// The script's source code.
    pub body: Box<[u8]>,
    /// See [`crate::script::flag`].
    pub flags: u32,
    /// The script's number in the interpreter.
    pub function: u32,
    /// When it was last used, as a count of uses of all scripts; `None` if it is never evicted.
    last_use: Cell<Option<u64>>,
}

impl Script {
    /// A script that is never evicted.
    pub(crate) fn new(body: &[u8], flags: u32, function: u32) -> Script {
        Script {
            body: body.into(),
            flags,
            function,
            last_use: Cell::new(None),
        }
    }
}

/// The scripts by SHA-1.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    scripts: BTreeMap<Sha, Rc<Script>>,
    /// Scripts from EVAL, by their last use.
    by_use: BTreeMap<u64, Sha>,
    uses: u64,
    /// Bytes of all source code and names.
    bytes: usize,
}

impl Cache {
    /// The script with this SHA-1.
    pub(crate) fn get(&self, sha: &Sha) -> Option<&Rc<Script>> {
        self.scripts.get(sha)
    }

    /// The number of scripts.
    pub(crate) fn len(&self) -> usize {
        self.scripts.len()
    }

    /// Bytes of all source code and names.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a script that is never evicted.
    pub(crate) fn insert(&mut self, sha: Sha, script: Rc<Script>) {
        self.bytes += script.body.len() + sha.len();
        self.scripts.insert(sha, script);
    }

    /// Makes a script that was just added evictable, since it came with EVAL. Returns the older ones that were evicted for it,
    /// because there were too many, or all took more than `bytes_max`.
    pub(crate) fn make_evictable(
        &mut self,
        sha: &Sha,
        script: &Script,
        bytes_max: u64,
    ) -> Vec<Rc<Script>> {
        let mut evicted = Vec::new();
        while (self.by_use.len() >= EVAL_SCRIPTS_MAX || self.bytes as u64 > bytes_max)
            && let Some((_, oldest)) = self.by_use.pop_first()
            && let Some(gone) = self.scripts.remove(&oldest)
        {
            self.bytes -= gone.body.len() + oldest.len();
            evicted.push(gone);
        }
        self.note_use(sha, script);
        evicted
    }

    /// Records that a script is used.
    #[inline]
    pub(crate) fn record_use(&mut self, sha: &Sha, script: &Script) {
        if script.last_use.get().is_some_and(|at| at != self.uses) {
            self.keep(sha);
            self.note_use(sha, script);
        }
    }

    fn note_use(&mut self, sha: &Sha, script: &Script) {
        self.uses += 1;
        script.last_use.set(Some(self.uses));
        self.by_use.insert(self.uses, *sha);
    }

    /// Keeps a script from being evicted from now on.
    pub(crate) fn keep(&mut self, sha: &Sha) {
        if let Some(at) = self.scripts.get(sha).and_then(|s| s.last_use.take()) {
            self.by_use.remove(&at);
        }
    }
}
