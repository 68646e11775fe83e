//! Users: from the configuration, or from the ACL file. The file is read at start-up, by ACL LOAD and after SIGHUP.
//! ACL SAVE writes a new file, syncs it and renames it over the old one. One operation at a time; the client of each
//! is blocked.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use super::commands::{all_channels, warn_of_first_arg_rules};
use super::permission::{AllSessions, Permissions};
use super::{permission, revocation};
use crate::acl::{Acl, DEFAULT, PASSWORD_CONFLICT, User, UserId};
use crate::client::{Pending, alert};
use crate::engine::Engine;
use crate::engine::admission;
use crate::engine::disk::DiskOwner;
use crate::executor::state::sessions::Answer;
use crate::face::{
    ConnId, DiskError, DiskReply, DiskRequest, Effect, FileId, LogLevel, Now, OpenMode,
};
use crate::resp::user_data;
use crate::saver::sync_name;

/// The ID of the file that is open: the old one, or the new one.
const FILE: FileId = FileId::USERS;

/// Bytes per read.
const PIECE: u32 = 1 << 20;

/// Why a reload leaves the users as they are if it would let everybody in. The file may be half written.
const WOULD_OPEN: &str = "the user 'default' would need no password. If that is meant, send ACL SETUSER default on nopass";

/// An operation on the ACL file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Job {
    /// Read it at start-up.
    Boot,
    /// ACL LOAD.
    Load(ConnId),
    /// ACL LOAD for all members of a group, or all nodes of a cluster.
    LoadForGroup(ConnId),
    /// ACL SAVE.
    Save(ConnId),
    /// The end of a CONFIG REWRITE: read the file, and save it without the passwords that `requirepass` has replaced.
    Revoke(ConnId),
    /// Apply what was edited in it, after SIGHUP.
    Reload {
        /// Whether `requirepass` was edited, too.
        is_password_edited: bool,
    },
}

/// The operation that the next disk reply belongs to.
#[derive(Debug)]
enum AclFileStage {
    OpenOld,
    /// The text that was read so far.
    Read(Vec<u8>),
    CloseOld(Vec<u8>),
    OpenNew,
    Write,
    Sync,
    Close,
    Rename,
    SyncDir,
    /// Closing the file after an error: what failed, and the message.
    GiveUp(&'static str, String),
}

/// Pending operations; the first one is in progress if there is a step.
#[derive(Debug, Default)]
pub(crate) struct AclFile {
    jobs: VecDeque<Job>,
    step: Option<AclFileStage>,
    /// The file as it was last read or saved.
    stored: Vec<u8>,
    /// The text that ACL SAVE is writing.
    saving: Vec<u8>,
}

impl Engine {
    /// Loads the users that the configuration declares, or begins to read the ACL file; until that is read no client
    /// is served. False if there is nothing to wait for.
    pub(crate) fn begin_users(&mut self) -> bool {
        let state = &mut self.state;
        let acl = &mut state.acl;
        let in_file = !state.config.aclfile.is_empty();
        if in_file && !state.config.users.is_empty() {
            state.log(
                LogLevel::Warning,
                "Configuring Redis with users defined in redis.conf and at the same setting an ACL file path is \
                 invalid. This setup is very likely to lead to configuration errors and security holes, please define \
                 either an ACL file or declare users directly in your redis.conf, but not both.",
            );
            state.pending.outbox.push_back(Effect::Exit { code: 1 });
            return true;
        }
        let declared = acl.declare(&state.config.users);
        // The loader of the configuration has refused a conflict.
        let _ = acl.require_password(&state.config.requirepass);
        let users = state.config.users.clone();
        warn_of_first_arg_rules(
            &state.acl,
            &state.config,
            &mut state.pending,
            users.iter().flatten().map(Vec::as_slice),
        );
        match declared {
            Ok(notes) => notes
                .into_iter()
                .for_each(|n| state.log(LogLevel::Notice, n)),
            Err(why) => {
                state.log(LogLevel::Warning, user_data(&why.0));
                let last = "Critical error while loading ACLs. Exiting.";
                state.log(LogLevel::Warning, last);
                state.pending.outbox.push_back(Effect::Exit { code: 1 });
                return true;
            }
        }
        if in_file {
            state.acl.lock();
            state.debug.reloading = true;
            self.queue_acl_job(Job::Boot);
        }
        in_file
    }

    /// Queues an ACL LOAD or ACL SAVE.
    pub(crate) fn acl_file(&mut self, conn: ConnId, save: bool, for_group: bool) {
        self.queue_acl_job(match (save, for_group) {
            (true, _) => Job::Save(conn),
            (false, false) => Job::Load(conn),
            (false, true) => Job::LoadForGroup(conn),
        });
    }

    /// Queues the reading of the ACL file after SIGHUP.
    pub(crate) fn reload_acl_file(&mut self, is_password_edited: bool) {
        self.queue_acl_job(Job::Reload { is_password_edited });
    }

    /// Changes the users that were edited in the files: see [`Acl::apply_edits`]. After an error all are unchanged.
    pub(crate) fn apply_user_edits(
        &mut self,
        known: &[Acl],
        fresh: &Acl,
        is_password_edited: bool,
    ) -> Result<(), Vec<u8>> {
        let state = &mut self.state;
        let mut edited = state.acl.clone();
        let edits = edited.apply_edits(known, fresh, &state.config.requirepass, is_password_edited);
        if state.acl.wants_authentication() && !edited.wants_authentication() {
            return Err(WOULD_OPEN.into());
        }
        let before = copy_users(&core::mem::replace(&mut state.acl, edited));
        for (id, before) in &before {
            revocation::after_change(&Permissions!(state), &mut state.sessions, None, *id, before);
        }
        revocation::after_removal(&mut AllSessions!(state), None, &edits.gone);
        AllSessions!(state).update_permissions(None);
        if !edits.names.is_empty() {
            let names = user_data(Vec::from_iter(edits.names).join(&b", "[..]));
            state.log(LogLevel::Notice, format!("Users reloaded: {names}"));
        }
        Ok(())
    }

    /// The users cannot be reloaded. A new `requirepass` counts all the same.
    pub(crate) fn keep_users(&mut self, is_password_edited: bool) {
        let state = &mut self.state;
        if is_password_edited {
            state.acl.set_default_password(&state.config.requirepass);
            AllSessions!(state).update_permissions(None);
        }
    }

    /// Whether the ACL file gives `default` a password that `requirepass` has replaced.
    pub(crate) fn has_replaced_password_in_acl_file(&self) -> bool {
        let (running, stored) = (self.state.acl.default_user(), self.stored_users());
        running.has_password(&self.config_driver.config_files.stored().requirepass)
            && running.passwords().count() == 1
            && (stored.default_user().passwords())
                .any(|old| running.passwords().all(|new| new != old))
    }

    /// Takes those passwords out of the ACL file, and then answers the client of a CONFIG REWRITE.
    pub(crate) fn revoke_in_acl_file(&mut self, conn: ConnId) {
        if let Some(session) = self.state.sessions.clients.get_mut(conn)
            && session.awaits(Pending::ConfigRewrite)
        {
            session.begin_pending(Pending::AclFile);
        }
        self.queue_acl_job(Job::Revoke(conn));
    }

    /// Logs if the next start would refuse the files as they are now.
    pub(crate) fn warn_of_password_conflict(&mut self) {
        let password = &self.config_driver.config_files.stored().requirepass;
        if !self.stored_users().require_password(password) {
            let text = "The server would not start with its files as they are now: 'requirepass' is not a password of \
                        the user 'default' in the ACL file. Send ACL SAVE, and then CONFIG REWRITE.";
            self.state.log(LogLevel::Warning, text);
        }
    }

    /// The users of the ACL file as it was last read or saved.
    pub(crate) fn stored_users(&self) -> Acl {
        let mut acl = self.state.acl.initial();
        // The text was loaded or written before, so it is valid.
        let _ = acl.load(&self.acl_file.stored, "");
        acl
    }

    /// What the first job writes. ACL SAVE does not copy `requirepass` if the configuration file has such a line.
    fn acl_file_text(&self) -> Vec<u8> {
        let mut stored = self.stored_users();
        if matches!(self.acl_file.jobs.front(), Some(Job::Revoke(_))) {
            // This rule always succeeds.
            let _ = stored.set(DEFAULT, &[b"resetpass".as_slice()]);
            return stored.text();
        }
        let mut acl = self.state.acl.clone();
        let in_file = &self.config_driver.config_files.stored().requirepass;
        for password in [in_file, &self.state.config.requirepass] {
            if !in_file.is_empty() && !stored.default_user().has_password(password) {
                acl.omit_password(password);
            }
        }
        acl.text()
    }

    /// Applies the text of the ACL file as the first job asks. Returns the deleted users whose clients are still connected.
    fn load_acl_text(&mut self, text: &[u8]) -> Result<Vec<UserId>, Vec<u8>> {
        let state = &mut self.state;
        let path = &state.config.aclfile;
        let conflict = || format!("{path}: {PASSWORD_CONFLICT}").into_bytes();
        state.acl.all_channels = all_channels(&state.config);
        let mut fresh = state.acl.clone();
        let gone = fresh.load(text, path)?;
        let job = self.acl_file.jobs.front().copied();
        if let Some(Job::Reload { is_password_edited }) = job {
            let stored = &self.config_driver.config_files.stored().requirepass;
            if !fresh.clone().require_password(stored) {
                return Err(conflict());
            }
            let for_group = self.begin_edit();
            self.apply_user_edits(&[self.stored_users()], &fresh, is_password_edited)?;
            self.end_edit(for_group);
            return Ok(Vec::new());
        }
        // A password that ACL SETUSER has revoked conflicts with nothing.
        let password = &state.config.requirepass;
        let is_valid = job == Some(Job::Boot) || state.acl.default_user().has_password(password);
        let is_for_group = matches!(job, Some(Job::LoadForGroup(_)));
        if is_for_group && !is_valid {
            // This member's `requirepass` is older than the group's password.
            fresh.keep_passwords(&state.acl);
        } else if !fresh.require_password(password) && is_valid {
            return Err(conflict());
        }
        let for_group = is_for_group.then(|| self.begin_load_for_group(&fresh));
        let (for_group, state) = (for_group.transpose()?, &mut self.state);
        let before = copy_users(&core::mem::replace(&mut state.acl, fresh));
        if let Some(change) = for_group {
            change.share(state, 0, self.now);
        }
        // The client that asked for it gets its answer before its connection is closed.
        let mut asking = match job {
            Some(Job::Load(conn) | Job::LoadForGroup(conn)) => state.sessions.clients.take(conn),
            _ => None,
        };
        for (id, before) in &before {
            revocation::after_change(
                &Permissions!(state),
                &mut state.sessions,
                asking.as_deref_mut(),
                *id,
                before,
            );
        }
        if let Some(asking) = asking {
            state.sessions.clients.put(asking);
        }
        Ok(gone)
    }

    fn queue_acl_job(&mut self, job: Job) {
        self.acl_file.jobs.push_back(job);
        if self.acl_file.step.is_none() {
            self.begin_acl_job();
        }
    }

    fn begin_acl_job(&mut self) {
        let path = self.state.config.aclfile.clone();
        let (step, path, mode) = match self.acl_file.jobs.front() {
            None => return,
            Some(Job::Save(_)) => (AclFileStage::OpenNew, temporary(&path), OpenMode::Create),
            Some(_) => (AclFileStage::OpenOld, path, OpenMode::Read),
        };
        let file = FILE;
        self.acl_step(step, DiskRequest::Open { file, path, mode });
    }

    fn acl_step(&mut self, step: AclFileStage, request: DiskRequest) {
        self.acl_file.step = Some(step);
        self.disk(DiskOwner::AclFile, request);
    }

    /// Handles a disk reply: the next step of the operation.
    pub(crate) fn on_acl_file_reply(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let Some(step) = self.acl_file.step.take() else {
            return;
        };
        let path = self.state.config.aclfile.clone();
        if result.is_err()
            && matches!(
                step,
                AclFileStage::Write
                    | AclFileStage::Sync
                    | AclFileStage::Close
                    | AclFileStage::Rename
            )
        {
            let path = temporary(&path);
            self.disk(DiskOwner::Nobody, DiskRequest::Remove { path });
        }
        match (step, result) {
            (AclFileStage::OpenOld, Ok(_)) => self.read_acl(Vec::new()),
            (AclFileStage::OpenOld, Err(error)) => {
                let why = format!(
                    "Error loading ACLs, opening file '{path}': {}",
                    error.message
                );
                self.acl_file_loaded(now, Err(why.into_bytes()));
            }
            (AclFileStage::Read(text), Ok(DiskReply::Data(piece))) if piece.is_empty() => {
                self.acl_step(
                    AclFileStage::CloseOld(text),
                    DiskRequest::Close { file: FILE },
                );
            }
            (AclFileStage::Read(mut text), Ok(DiskReply::Data(piece))) => {
                text.extend(piece);
                self.read_acl(text);
            }
            (AclFileStage::CloseOld(text), _)
                if matches!(self.acl_file.jobs.front(), Some(Job::Revoke(_))) =>
            {
                if text == self.acl_file.stored {
                    let (file, path, mode) = (FILE, temporary(&path), OpenMode::Create);
                    self.acl_step(
                        AclFileStage::OpenNew,
                        DiskRequest::Open { file, path, mode },
                    );
                } else {
                    let why = format!(
                        "{path} has a former password of the user 'default', and edits that are not loaded: \
                         delete the password there"
                    );
                    self.acl_file_loaded(now, Err(why.into_bytes()));
                }
            }
            (AclFileStage::CloseOld(text), _) => {
                let loaded = self.load_acl_text(&text);
                if loaded.is_ok() {
                    self.acl_file.stored = text;
                }
                self.acl_file_loaded(now, loaded);
            }
            (AclFileStage::OpenNew, Ok(_)) => {
                self.acl_file.saving = self.acl_file_text();
                let data = Vec::from([Bytes::from(self.acl_file.saving.clone())]);
                self.acl_step(AclFileStage::Write, DiskRequest::Write { file: FILE, data });
            }
            (AclFileStage::Write, Ok(_)) => {
                self.acl_step(AclFileStage::Sync, DiskRequest::Sync { file: FILE })
            }
            (AclFileStage::Sync, Ok(_)) => {
                self.acl_step(AclFileStage::Close, DiskRequest::Close { file: FILE })
            }
            (AclFileStage::Close, Ok(_)) => {
                let from = temporary(&path);
                self.acl_step(AclFileStage::Rename, DiskRequest::Rename { from, to: path });
            }
            (AclFileStage::Rename, Ok(_)) => {
                self.acl_file.stored = core::mem::take(&mut self.acl_file.saving);
                self.warn_of_password_conflict();
                self.acl_step(AclFileStage::SyncDir, sync_name(&path));
            }
            (AclFileStage::SyncDir, Ok(_)) => self.acl_file_saved(None),
            (AclFileStage::GiveUp(doing, why), _) => match self.acl_file.jobs.front() {
                Some(Job::Save(_) | Job::Revoke(_)) => self.acl_file_saved(Some((doing, why))),
                _ => {
                    let why = format!("Error loading ACLs, {doing} '{path}': {why}");
                    self.acl_file_loaded(now, Err(why.into_bytes()));
                }
            },
            (AclFileStage::OpenNew, Err(error)) => {
                self.acl_file_saved(Some(("Opening temp", error.message)))
            }
            (AclFileStage::Rename | AclFileStage::SyncDir | AclFileStage::Close, Err(error)) => {
                self.acl_file_saved(Some(("Renaming", error.message)));
            }
            // Close the file first.
            (step, result) => {
                let doing = match step {
                    AclFileStage::Read(_) => "reading file",
                    _ => "Writing",
                };
                let why = result
                    .err()
                    .map_or("unexpected answer".into(), |e| e.message);
                self.acl_step(
                    AclFileStage::GiveUp(doing, why),
                    DiskRequest::Close { file: FILE },
                );
            }
        }
    }

    fn read_acl(&mut self, text: Vec<u8>) {
        let read = DiskRequest::Read {
            file: FILE,
            offset: text.len() as u64,
            len: PIECE,
        };
        self.acl_step(AclFileStage::Read(text), read);
    }

    /// The file was read: its users have replaced the old ones, or the error left them unchanged.
    fn acl_file_loaded(&mut self, now: Now, loaded: Result<Vec<UserId>, Vec<u8>>) {
        let state = &mut self.state;
        let job = self.acl_file.jobs.pop_front();
        match (job, loaded) {
            (Some(Job::Boot), Ok(_)) => {
                self.set_up_waiting_clients();
                self.state.reloaded();
                self.begin_data(now);
            }
            (Some(Job::Boot), Err(why)) => {
                let why = user_data(why);
                let text = format!("Aborting Redis startup because of ACL errors: {why}");
                state.log(LogLevel::Warning, text);
                state.pending.outbox.push_back(Effect::Exit { code: 1 });
            }
            (Some(Job::Load(conn) | Job::LoadForGroup(conn)), Ok(gone)) => {
                // Answer the client before its connection is closed, in case its own user was removed.
                let mut asking = state.sessions.clients.take(conn);
                revocation::after_removal(&mut AllSessions!(state), asking.as_deref_mut(), &gone);
                asking
                    .into_iter()
                    .for_each(|s| state.sessions.clients.put(s));
                AllSessions!(state).update_permissions(None);
                match job {
                    Some(Job::LoadForGroup(_)) => self.await_loaded_users(conn),
                    _ => self.answer_acl_client(conn, None),
                }
            }
            (Some(Job::Load(conn) | Job::LoadForGroup(conn) | Job::Revoke(conn)), Err(why)) => {
                self.answer_acl_client(conn, Some([b"ERR ", &*why].concat()));
            }
            (Some(Job::Reload { is_password_edited }), Err(why)) => {
                let text = format!("The users stay as they are: {}", user_data(why));
                state.log(LogLevel::Warning, text);
                let for_group = self.begin_edit();
                self.keep_users(is_password_edited);
                self.end_edit(for_group);
            }
            (Some(Job::Reload { .. } | Job::Save(_) | Job::Revoke(_)) | None, _) => {}
        }
        self.begin_acl_job();
    }

    fn acl_file_saved(&mut self, error: Option<(&str, String)>) {
        let Some(Job::Save(conn) | Job::Revoke(conn)) = self.acl_file.jobs.pop_front() else {
            return;
        };
        let error = error.map(|(doing, why)| {
            let text = format!("{doing} ACL file for ACL SAVE: {why}");
            self.state.log(LogLevel::Warning, text);
            b"ERR There was an error trying to save the ACLs. Please check the server logs for more information"
                .to_vec()
        });
        self.answer_acl_client(conn, error);
        self.begin_acl_job();
    }

    /// Answers the client, if it still waits.
    fn answer_acl_client(&mut self, conn: ConnId, error: Option<Vec<u8>>) {
        let state = &mut self.state;
        let reply = error
            .as_ref()
            .map(|error| crate::resp::error_text(&[error]));
        if !state.complete(conn, Pending::AclFile, Answer::ok_unless(reply.as_ref()))
            && let Some(error) = error
        {
            let text = user_data(error);
            state.log(LogLevel::Warning, format!("The ACL file: {text}"));
        }
    }

    /// The users are known: sets up the clients that connected before, and closes those that protected mode refuses.
    fn set_up_waiting_clients(&mut self) {
        let state = &mut self.state;
        let open = state.acl.is_open();
        for conn in state.sessions.clients.conns() {
            let Some(session) = state.sessions.clients.get_mut(conn) else {
                continue;
            };
            permission::begin(&state.acl, session);
            if let Some(error) = admission::exposure(&state.config, open, &session.peer) {
                match session.is(alert::MEMCACHED) {
                    true => crate::features::memcached::refuse_connection(&mut session.out, error),
                    false => session.out.error(error),
                }
                session.set(alert::CLOSING, true);
                state.stats.rejected_connections += 1;
                state.sessions.clients.queue_output(conn);
            }
        }
    }
}

/// The users of a new engine.
pub(crate) fn new(config: &crate::config::Config, index: &crate::executor::table::Index) -> Acl {
    let catalogue = match config.sentinel_mode || config.declares_group() {
        true => index.catalogue(),
        false => crate::commands::catalogue(),
    };
    Acl::new(catalogue, all_channels(config))
}

fn copy_users(acl: &Acl) -> Vec<(UserId, User)> {
    acl.by_id().map(|(id, user)| (id, user.clone())).collect()
}

fn temporary(path: &str) -> String {
    format!("{path}.tmp")
}
