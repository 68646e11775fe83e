//! CONFIG REWRITE: reads the old file, writes the new one beside it, syncs it and renames it over the old one. One
//! rewrite at a time; the client of each is blocked.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use crate::acl::{Acl, declaration};
use crate::client::Pending;
use crate::config::{Config, ReplicaOf, file, rewrite};
use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::executor::state::sessions::Answer;
use crate::face::{
    ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, FileId, LogLevel, OpenMode,
};
use crate::saver::sync_name;
use crate::sentinel::beside_included;

/// The ID of the file that is open: the old one, then the new one.
const FILE: FileId = FileId::CONFIG;

/// The most bytes that are read of a configuration file.
const MAX_BYTES: u32 = 16 << 20;

/// The operation that the next disk reply belongs to.
#[derive(Debug)]
enum RewriteStage {
    OpenOld,
    ReadOld,
    CloseOld(Vec<u8>),
    OpenNew(Vec<u8>),
    Write,
    Sync,
    Close,
    Rename,
    SyncDir,
    /// Closing the new file after an error.
    GiveUp(String),
}

/// Who wants the file to be rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requester {
    /// CONFIG REWRITE; with `all` also directives with default values.
    Client { conn: ConnId, all: bool },
    /// Sentinel, whose state has changed.
    Sentinel,
}

/// Pending rewrites; the first one is in progress if there is a step.
#[derive(Debug, Default)]
pub(crate) struct Rewrites {
    waiting: VecDeque<Requester>,
    step: Option<RewriteStage>,
}

impl Rewrites {
    /// Whether the file is being written.
    pub(crate) fn in_progress(&self) -> bool {
        self.step.is_some()
    }
}

impl Engine {
    /// Queues a rewrite of the configuration file.
    pub(crate) fn rewrite_config(&mut self, conn: ConnId, all: bool) {
        self.queue_rewrite(Requester::Client { conn, all });
    }

    /// Writes the state of Sentinel to the configuration file.
    pub(crate) fn save_sentinel(&mut self) {
        self.queue_rewrite(Requester::Sentinel);
    }

    fn queue_rewrite(&mut self, requester: Requester) {
        self.config_driver.rewrites.waiting.push_back(requester);
        if self.config_driver.rewrites.step.is_none() {
            self.begin_config_rewrite();
        }
    }

    fn begin_config_rewrite(&mut self) {
        if self.config_driver.rewrites.waiting.is_empty() {
            return;
        }
        let path = self.state.config.config_file.clone();
        self.config_step(
            RewriteStage::OpenOld,
            DiskRequest::Open {
                file: FILE,
                path,
                mode: OpenMode::Read,
            },
        );
    }

    fn config_step(&mut self, step: RewriteStage, request: DiskRequest) {
        self.config_driver.rewrites.step = Some(step);
        self.disk(DiskOwner::ConfigFile, request);
    }

    /// Handles a disk reply: the next step of the rewrite.
    pub(crate) fn on_config_file_reply(&mut self, result: Result<DiskReply, DiskError>) {
        let Some(step) = self.config_driver.rewrites.step.take() else {
            return;
        };
        let path = self.state.config.config_file.clone();
        let new_path = format!("{path}.rewrite.tmp");
        if result.is_err()
            && matches!(
                step,
                RewriteStage::Write
                    | RewriteStage::Sync
                    | RewriteStage::Close
                    | RewriteStage::Rename
            )
        {
            let path = new_path.clone();
            self.disk(DiskOwner::Nobody, DiskRequest::Remove { path });
        }
        match (step, result) {
            (RewriteStage::OpenOld, Ok(DiskReply::Opened { len })) => {
                let len = len.min(u64::from(MAX_BYTES)) as u32;
                let read = DiskRequest::Read {
                    file: FILE,
                    offset: 0,
                    len,
                };
                self.config_step(RewriteStage::ReadOld, read);
            }
            (RewriteStage::OpenOld, Err(error)) if error.kind == DiskErrorKind::NotFound => {
                self.open_new_config(new_path, Vec::new());
            }
            (RewriteStage::ReadOld, Ok(DiskReply::Data(old))) => {
                self.config_step(
                    RewriteStage::CloseOld(old),
                    DiskRequest::Close { file: FILE },
                );
            }
            (RewriteStage::CloseOld(old), Ok(_)) => match file::check_encoding(&old) {
                Ok(()) => self.open_new_config(new_path, old),
                Err(error) => self.config_rewritten(Some(error.reason.into_owned())),
            },
            (RewriteStage::OpenNew(text), Ok(_)) => {
                let data = Vec::from([Bytes::from(text)]);
                self.config_step(RewriteStage::Write, DiskRequest::Write { file: FILE, data });
            }
            (RewriteStage::Write, Ok(_)) => {
                self.config_step(RewriteStage::Sync, DiskRequest::Sync { file: FILE })
            }
            (RewriteStage::Sync, Ok(_)) => {
                self.config_step(RewriteStage::Close, DiskRequest::Close { file: FILE })
            }
            (RewriteStage::Close, Ok(_)) => {
                let rename = DiskRequest::Rename {
                    from: new_path,
                    to: path,
                };
                self.config_step(RewriteStage::Rename, rename);
            }
            (RewriteStage::Rename, Ok(_)) => {
                self.config_driver.config_files.end_rewrite(true);
                self.config_step(RewriteStage::SyncDir, sync_name(&path));
            }
            (RewriteStage::SyncDir, Ok(_)) => self.config_rewritten(None),
            (RewriteStage::GiveUp(reason), _) => self.config_rewritten(Some(reason)),
            // Close the file first.
            (RewriteStage::ReadOld | RewriteStage::Write | RewriteStage::Sync, Err(error)) => {
                self.config_step(
                    RewriteStage::GiveUp(error.message),
                    DiskRequest::Close { file: FILE },
                );
            }
            (_, Err(error)) => self.config_rewritten(Some(error.message)),
            (_, Ok(_)) => self.config_rewritten(Some(String::from("unexpected answer"))),
        }
    }

    fn open_new_config(&mut self, path: String, old: Vec<u8>) {
        let requester = self.config_driver.rewrites.waiting.front();
        let all = matches!(requester, Some(Requester::Client { all: true, .. }));
        let sentinel = self.state.sentinel.as_mut().map(|s| s.begin_save());
        let state = &self.state;
        let mut config = Config {
            replicaof: ReplicaOf(state.replication.primary().map(|(h, p)| (h.into(), p))),
            ..state.config.clone()
        };
        // ACL SETUSER has revoked this password, and the next start must not bring it back. (With an ACL file, the
        // lack of the line could leave `default` without a password.)
        let (default, has_users) = (state.acl.default_user(), config.aclfile.is_empty());
        let is_revoked = default.is_enabled() && !default.has_password(&config.requirepass);
        if is_revoked && (has_users || !self.stored_users().require_password(&config.requirepass)) {
            config.requirepass.clear();
        }
        let stored = self.config_driver.config_files.stored();
        let mut users = has_users.then(|| user_lines(&state.acl, &config));
        config.users = declarations(&config, users.as_deref().unwrap_or_default());
        if let Some(lines) = users.as_mut().filter(|_| config.sentinel_mode) {
            omit_unchanged_users(lines, &mut config, &state.acl, stored);
        }
        let included = config.included.as_ref().map(|i| &i.config.sentinel[..]);
        let sentinel = beside_included(sentinel.unwrap_or_default(), included.unwrap_or_default());
        let users = users.as_deref();
        let text = rewrite::rewrite_with_state(&old, &config, stored, users, all, &sentinel);
        self.config_driver.config_files.begin_rewrite(config);
        let open = DiskRequest::Open {
            file: FILE,
            path,
            mode: OpenMode::Create,
        };
        self.config_step(RewriteStage::OpenNew(text), open);
    }

    /// A rewrite has ended: answers its client and begins the next.
    fn config_rewritten(&mut self, error: Option<String>) {
        let now = self.now;
        self.config_driver.config_files.end_rewrite(false);
        let conn = match self.config_driver.rewrites.waiting.pop_front() {
            None => return,
            Some(Requester::Client { conn, .. }) => conn,
            Some(Requester::Sentinel) => {
                self.begin_config_rewrite();
                self.with_sentinel(now, |sentinel| match &error {
                    None => sentinel.on_saved(now),
                    Some(message) => sentinel.on_save_failed(now, message),
                });
                return self.stop_sentinel();
            }
        };
        let state = &mut self.state;
        match &error {
            None => state.log(LogLevel::Notice, "CONFIG REWRITE executed with success."),
            Some(error) => state.log(LogLevel::Warning, format!("CONFIG REWRITE failed: {error}")),
        }
        if error.is_none() && self.has_replaced_password_in_acl_file() {
            self.revoke_in_acl_file(conn);
            return self.begin_config_rewrite();
        }
        self.warn_of_password_conflict();
        let error = error.map(|error| format!("ERR Rewriting config file: {error}"));
        (self.state).complete(
            conn,
            Pending::ConfigRewrite,
            Answer::ok_unless(error.as_ref()),
        );
        self.begin_config_rewrite();
    }
}

/// The declarations of included files.
fn included_users(config: &Config) -> &[Vec<Vec<u8>>] {
    (config.included.as_ref()).map_or(&[], |included| &included.config.users)
}

/// The `user` lines of the main file: for the users that differ from what included files and `requirepass` give.
fn user_lines(acl: &Acl, config: &Config) -> Vec<Vec<u8>> {
    let mut implied = acl.initial();
    // After an error or a conflict the user differs, and gets a line.
    let _ = implied.declare(included_users(config));
    let _ = implied.require_password(&config.requirepass);
    let (implied, mut written) = (implied.lines(), acl.clone());
    written.omit_password(&config.requirepass);
    let all = acl.lines().into_iter().zip(written.lines());
    let differing = all.filter_map(|(whole, line)| (!implied.contains(&whole)).then_some(line));
    // A deleted user cannot be taken out of its file, but it must not get its rights back.
    let names = included_users(config)
        .iter()
        .filter_map(|user| user.first());
    (differing.chain(names.filter_map(|name| acl.revoking_line(name)))).collect()
}

/// Leaves only the `lines` of users that commands have changed, and gives the others in `config` their `stored` declarations.
/// A sentinel rewrites its file at any time, which must not undo an edit that waits for a reload or a restart.
fn omit_unchanged_users(lines: &mut Vec<Vec<u8>>, config: &mut Config, acl: &Acl, stored: &Config) {
    let mut unchanged = acl.initial();
    // After an error or a conflict the user differs, and gets a line.
    let _ = unchanged.declare(&stored.users);
    let _ = unchanged.require_password(&stored.requirepass);
    let is_changed = |name: &[u8]| !acl.has_same(&unchanged, name);
    lines.retain(|line| is_changed(&declaration_in(line)[0]));
    config.users.retain(|words| is_changed(&words[0]));
    let kept = stored.users.iter().filter(|words| !is_changed(&words[0]));
    config.users.extend(kept.cloned());
}

/// The users that the files declare if the main one has these lines. A later declaration replaces an earlier one.
fn declarations(config: &Config, lines: &[Vec<u8>]) -> Vec<Vec<Vec<u8>>> {
    let included = included_users(config).iter().cloned();
    (included.chain(lines.iter().map(|line| declaration_in(line)))).collect()
}

fn declaration_in(line: &[u8]) -> Vec<Vec<u8>> {
    let words = line.split(|&byte| byte == b' ');
    declaration(&Vec::from_iter(words.filter(|word| !word.is_empty())))
}
