//! What the configuration files said when they were last read or rewritten. SIGHUP applies only what was edited since,
//! so it undoes nothing that commands have changed: log rotation sends that signal, too.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::config::{Config, Directive};
use crate::engine::Engine;
use crate::executor::state::requests::PendingConfigChange;
use crate::face::LogLevel;
use crate::features::config::commands::reload;

/// The unedited versions of the configuration.
#[derive(Debug)]
pub(crate) struct ConfigFiles {
    /// As it was last read. A directive whose edit was refused has an earlier value, so the next reload tries again.
    read: Box<Config>,
    /// As it was rewritten since.
    written: Option<Box<Config>>,
    /// As it is being rewritten. A reload may find this version or the one before it.
    writing: Option<Box<Config>>,
}

impl ConfigFiles {
    /// For a server that starts with this configuration.
    pub(crate) fn new(config: &Config) -> ConfigFiles {
        ConfigFiles {
            read: Box::new(config.clone()),
            written: None,
            writing: None,
        }
    }

    /// The latest version that is known to be in the files.
    pub(crate) fn stored(&self) -> &Config {
        self.written.as_deref().unwrap_or(&self.read)
    }

    /// The main file is about to be replaced by one with this configuration.
    pub(crate) fn begin_rewrite(&mut self, config: Config) {
        self.writing = Some(Box::new(config));
    }

    /// The main file was replaced, or stays as it was.
    pub(crate) fn end_rewrite(&mut self, is_replaced: bool) {
        let writing = self.writing.take().filter(|_| is_replaced);
        self.written = writing.or(self.written.take());
    }

    /// The runtime has refused a change, which `running` still has. If it came from an edit, the next reload tries again.
    pub(crate) fn on_refusal(&mut self, change: &PendingConfigChange, running: &Config) {
        let (None, Some(before)) = (change.conn, &change.before) else {
            return;
        };
        // A change without a difference only had certificates read again.
        let names = change.names.iter();
        let directives = names.filter_map(|name| Directive::find(name.as_bytes()));
        for directive in directives.filter(|it| !it.is_same(before, running)) {
            self.read.restore(before, &[directive.name]);
        }
    }

    fn versions(&self) -> impl Iterator<Item = &Config> {
        core::iter::once(&*self.read).chain(self.writing.as_deref())
    }
}

impl Engine {
    /// Applies what was edited in the files. `names`: the directives for which a line of the main file counts.
    pub(crate) fn reload_files(&mut self, mut fresh: Box<Config>, names: &[&'static str]) {
        let files = &mut self.config_driver.config_files;
        if let Some(written) = files.written.take() {
            // Only the differences: an unknown `dir` is empty, and cannot be set.
            let differing = Directive::all()
                .iter()
                .filter(|it| !it.is_same(&files.read, &written));
            let differing = differing
                .map(|it| it.name)
                .filter(|name| names.contains(name));
            let differing = Vec::from_iter(differing);
            files.read.restore(&written, &differing);
            // An option hides the line that was written for its user, so that line cannot have been edited.
            let is_option = |words: &Vec<Vec<u8>>| fresh.option_users.contains(&words[0]);
            files.read.users.retain(is_option);
            (files.read.users).extend(written.users.into_iter().filter(|it| !is_option(it)));
        }
        let is_edited = |it: &&Directive| files.versions().all(|known| !it.is_same(known, &fresh));
        let edited: Vec<&Directive> = Directive::all().iter().filter(is_edited).collect();
        let password = self.state.config.requirepass.clone();
        let for_group = self.begin_edit();
        let refused = reload(&mut self.state, &fresh, &edited);
        if !self.reload_users(&fresh, password != self.state.config.requirepass) {
            fresh
                .users
                .clone_from(&self.config_driver.config_files.read.users);
        }
        self.end_edit(for_group);
        fresh.restore(&self.config_driver.config_files.read, &refused);
        self.config_driver.config_files.read = fresh;
    }

    /// Applies the edits of `user` lines, or begins to read the ACL file. False if the users cannot be reloaded.
    fn reload_users(&mut self, fresh: &Config, is_password_edited: bool) -> bool {
        if fresh.aclfile != self.state.config.aclfile {
            // The users are moving into an ACL file or out of it, so their absence here does not delete them.
            self.keep_users(is_password_edited);
            return false;
        }
        if !fresh.aclfile.is_empty() {
            self.reload_acl_file(is_password_edited);
            return true;
        }
        let declared = |config: &Config| {
            let mut acl = self.state.acl.initial();
            acl.declare(&config.users).map(|_| acl)
        };
        let known = Vec::from_iter(
            self.config_driver
                .config_files
                .versions()
                .flat_map(declared),
        );
        let outcome = match declared(fresh) {
            Ok(users) => self.apply_user_edits(&known, &users, is_password_edited),
            Err(why) => Err(why.0),
        };
        if let Err(why) = &outcome {
            let why = crate::resp::user_data(why);
            let text = alloc::format!("The users stay as they are: {why}");
            self.state.log(LogLevel::Warning, text);
            self.keep_users(is_password_edited);
        }
        outcome.is_ok()
    }
}
