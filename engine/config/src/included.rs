//! What included files set. CONFIG REWRITE changes only the main file: unchanged values stay in the included files;
//! changed ones must be written after the `include` line to take effect.

use crate::values::setting::{Origin, Reason};
use crate::{Dir, Directive, Included};
use alloc::vec::Vec;

impl Included {
    /// Applies a directive of an included file; `dir` is the resulting working directory.
    pub(crate) fn set(
        &mut self,
        directive: &Directive,
        words: &[&[u8]],
        dir: Dir,
    ) -> Result<(), Reason> {
        let repeated = directive.name == "save" && self.names.contains(&"save");
        let origin = if repeated {
            Origin::Add
        } else {
            Origin::Replace
        };
        if !self.names.contains(&directive.name) {
            self.names.push(directive.name);
        }
        directive.set(&mut self.config, words, origin)?;
        if directive.name == "dir" {
            self.config.dir = dir;
        }
        Ok(())
    }

    /// Applies the declaration of a user or role.
    pub(crate) fn declare_user(&mut self, words: &[Vec<u8>]) {
        let users = &mut self.config.users;
        users.retain(|known| known.first() != words.first());
        users.push(words.to_vec());
    }
}
