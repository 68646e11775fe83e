//! ACL checks: determines which keys, channels and databases a command uses, checks the user's permissions, and logs what was
//! denied. For keys that a command finds itself, see [`KeyRights`](acl::KeyRights).

use alloc::string::String;
use alloc::vec::Vec;
use reprise_keyspace::module::definitions::Refusal;
use smallvec::SmallVec;

use super::database_use::databases;
use crate::acl::{
    self, Acl, ChannelUse, Context, Denied, Entry, KeyUse, Question, Reason, User, UserId,
};
use crate::client::{Clients, Session, alert};
use crate::config::{Config, TlsAuthClientsUser};
use crate::data::comparison::Comparison;
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::describe::ClientFacts;
use crate::executor::server_state::{Process, Server};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, Uses, access, flag, key};
use crate::face::{CertificateNames, ConnId, Now};
use crate::features::monitoring::state::logs::Logs;
use crate::features::peers::peer_keys;
use crate::features::scripting::state::Scripts;
use crate::registry;
use crate::replication::Replication;
use crate::resp::c_string;

view! {
    /// What decides whether a user may execute a command.
    pub(crate) struct Permissions {
        reads { acl: Acl, index: Index, keyspace: Keyspace }
    }
}

view! {
    /// What it takes to check a command, and to count and log its denial.
    pub(crate) struct Audit {
        reads {
            acl: Acl,
            config: Config,
            index: Index,
            keyspace: Keyspace,
            process: Process,
            replication: Replication,
        }
        writes { logs: Logs, stats: Stats }
    }
}

view! {
    /// The users, and every place that holds a session: clients, scripts and a transaction whose client has left.
    pub(crate) struct AllSessions {
        reads { acl: Acl }
        writes { scripts: Scripts, sessions: Sessions, suspended: Suspended }
    }
}

/// Describes the client that has caused a denial, if that is not the session which was checked.
pub(crate) type DescribeClient<'a> = &'a dyn Fn(&ClientFacts<'_>) -> String;

/// The keys that a command uses, and how. Empty if the arguments are contradictory: then the command will fail.
fn keys(command: &Command, args: &[&[u8]]) -> SmallVec<KeyUse, 2> {
    let mut found = SmallVec::new();
    let returned = if returns_data(command, args) {
        acl::READ
    } else {
        0
    };
    let each = |at: usize, flags: u16| {
        let flags = key_flags(command, args, flags);
        if flags & key::NOT_KEY == 0 {
            let needs = access(flags) | returned;
            found.push(KeyUse { at, needs });
        }
    };
    match command.each_key(args.len(), |i| args[i], each) {
        Ok(()) => found,
        Err(_) => SmallVec::new(),
    }
}

/// Whether a write also takes the right to read, which the flags of its key do not say.
fn returns_data(command: &Command, args: &[&[u8]]) -> bool {
    let is = |word: &[u8], name: &str| word.eq_ignore_ascii_case(name.as_bytes());
    let is_option = |word: &&&[u8]| ["nx", "xx", "gt", "lt", "ch"].iter().any(|it| is(word, it));
    let after_options = || args.iter().skip(2).find(|word| !is_option(word));
    command.has(Properties::RETURNS_DATA)
        || command.has(Properties::RETURNS_INCREMENTED)
            && after_options().is_some_and(|it| is(it, "incr"))
}

/// How a command uses a key, where its options decide that. It never needs more access than its row says.
pub(crate) fn key_flags(command: &Command, args: &[&[u8]], flags: u16) -> u16 {
    if flags & key::VARIABLE_FLAGS == 0 {
        return flags;
    }
    match command.name {
        "bitfield" if only_reads_bits(args) => key::RO | key::ACCESS,
        "set" => {
            let options = args.get(3..).unwrap_or_default();
            // (Comparisons tell something about the value: who may guess can find it out.)
            let reads = |word: &&[u8]| {
                word.eq_ignore_ascii_case(b"get") || Comparison::named(word).is_some()
            };
            if options.iter().any(reads) {
                flags & !key::VARIABLE_FLAGS
            } else {
                key::OW | key::UPDATE
            }
        }
        "delex" if args.len() < 3 => key::RM | key::DELETE,
        _ => flags & !key::VARIABLE_FLAGS,
    }
}

/// Whether a BITFIELD only reads.
fn only_reads_bits(args: &[&[u8]]) -> bool {
    let mut rest = args.get(2..).unwrap_or_default();
    while let [word, more @ ..] = rest {
        rest = match (word.to_ascii_lowercase().as_slice(), more) {
            (b"get", [_, _, more @ ..]) | (b"overflow", [_, more @ ..]) => more,
            _ => return false,
        };
    }
    true
}

/// The channels that a command publishes or subscribes to.
fn channels(command: &Command, args: &[&[u8]]) -> Vec<ChannelUse> {
    let (count, is_pattern) = match command {
        _ if command.publishes() => (1, false),
        _ if command.has(Properties::SUBSCRIBES) => (usize::MAX, false),
        _ if command.has(Properties::SUBSCRIBES_TO_PATTERNS) => (usize::MAX, true),
        _ => return Vec::new(),
    };
    let words = (1..args.len()).take(count);
    words.map(|at| ChannelUse { at, is_pattern }).collect()
}

impl Permissions<'_> {
    /// Whether a session's user may execute a command. A denial is not logged.
    ///
    /// # Errors
    /// What is denied.
    pub(crate) fn check(
        &self,
        session: &Session,
        named: (usize, &Command),
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        self.verdict((session.user, session.db), named, args)
    }

    /// Whether a user may execute a command in a database.
    ///
    /// # Errors
    /// What is denied.
    pub(crate) fn verdict(
        &self,
        (user, db): (UserId, usize),
        named: (usize, &Command),
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        let user = self.acl.user(user).ok_or(Denied::Command)?;
        self.verdict_for((user, db), named, args)
    }

    /// Like [`Permissions::verdict`], for any rules, such as those that a user had before.
    pub(super) fn verdict_for(
        &self,
        (user, db): (&User, usize),
        (number, command): (usize, &Command),
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        let databases = match user.limits_databases() {
            true => databases(command, args, db, self.keyspace.store.databases().len()),
            false => Vec::new(),
        };
        let keys = match self.index.shape(number).uses {
            _ if user.ignores_keys() => SmallVec::new(),
            Uses::AllKeys(needs) => SmallVec::from([KeyUse { at: 0, needs }]),
            _ => keys(command, args),
        };
        let question = Question {
            command: number as u16,
            for_all: command.flags & flag::NO_AUTH != 0,
            words: args,
            keys: &keys,
            channels: &channels(command, args),
            databases: &databases,
        };
        user.check(&question)
    }
}

/// Whether a root selector of the user permits a command whatever its options are, as it does for most. If not, [`Permissions::verdict`]
/// has to decide.
#[inline]
fn is_plainly_permitted(
    acl: &Acl,
    index: &Index,
    user: UserId,
    (number, command): (usize, &Command),
    args: &[&[u8]],
) -> bool {
    let Some(root) = acl.user(user).and_then(|user| user.root_for(number as u16)) else {
        return false;
    };
    let shape = index.shape(number);
    match shape.uses {
        Uses::Nothing => true,
        Uses::OneKey(needs) => {
            (args.get(usize::from(shape.key))).is_none_or(|key| root.permits_key(key, needs))
        }
        Uses::Keys => root.ignores_keys() || permits_keys(root, command, args),
        Uses::AllKeys(_) | Uses::More => false,
    }
}

#[inline(never)]
fn permits_keys(selector: &acl::Selector, command: &Command, args: &[&[u8]]) -> bool {
    let mut all = true;
    let each = |at: usize, flags: u16| all &= selector.permits_key(args[at], access(flags));
    command.each_key(args.len(), |i| args[i], each).is_ok() && all
}

impl Audit<'_> {
    /// Checks a command against the permissions of its session's user, and logs a denial in ACL LOG, as caused by
    /// the session or by whom `client` describes. Only necessary if the session is [`alert::LIMITED`].
    ///
    /// # Errors
    /// What is denied.
    #[inline(always)]
    pub(crate) fn check(
        &mut self,
        session: &Session,
        now: Now,
        named: (usize, &Command),
        args: &[&[u8]],
        context: Context,
        client: Option<DescribeClient<'_>>,
    ) -> Result<(), Denied> {
        if is_plainly_permitted(self.acl, self.index, session.user, named, args) {
            debug_assert_eq!(Permissions!(self).check(session, named, args), Ok(()));
            return Ok(());
        }
        Audit!(self).check_and_log(session, now, named, args, context, client)
    }

    #[inline(never)]
    fn check_and_log(
        &mut self,
        session: &Session,
        now: Now,
        named: (usize, &Command),
        args: &[&[u8]],
        context: Context,
        client: Option<DescribeClient<'_>>,
    ) -> Result<(), Denied> {
        let Err(denied) = Permissions!(self).check(session, named, args) else {
            return Ok(());
        };
        if session.acts_for_client && is_added_by_node(named.1, args) {
            return Ok(());
        }
        let word = |at: usize| args.get(at).copied().unwrap_or_default();
        let (reason, object) = match denied {
            Denied::Command => (Reason::Command, named.1.name.as_bytes()),
            Denied::Database(0) => (Reason::Database, named.1.name.as_bytes()),
            Denied::Database(at) => (Reason::Database, word(at)),
            Denied::Key(0) => (Reason::Key, named.1.name.as_bytes()),
            Denied::Key(at) => (Reason::Key, word(at)),
            Denied::Channel(at) => (Reason::Channel, word(at)),
        };
        let user = self.acl.name(session.user).to_vec();
        let client = match client {
            Some(describe) => describe(&ClientFacts!(self)),
            None => ClientFacts!(self).client_line(session, now),
        };
        self.log_denial(now, reason, context, object, &user, client);
        Err(denied)
    }

    /// Counts a denial and adds it to ACL LOG.
    fn log_denial(
        &mut self,
        now: Now,
        reason: Reason,
        context: Context,
        object: &[u8],
        user: &[u8],
        client: String,
    ) {
        let stats = &mut *self.stats;
        match reason {
            Reason::Command => stats.denied_commands += 1,
            Reason::Key => stats.denied_keys += 1,
            Reason::Channel => stats.denied_channels += 1,
            Reason::Database => stats.denied_databases += 1,
            Reason::Auth => stats.auth_failures += 1,
            Reason::Certificate => stats.denied_certificates += 1,
        }
        let entry = Entry {
            count: 1,
            reason,
            context,
            object: acl::Log::kept(object),
            user: acl::Log::kept(user),
            client: client.into_bytes().into(),
            id: 0,
            created_ms: now.unix_ms(),
            updated_ms: now.unix_ms(),
        };
        self.logs.acl_log.add(entry, self.config.acllog_max_len);
    }

    /// Authenticates a new client as the first enabled user that its certificate names, if `tls-auth-clients-user` is on.
    pub(crate) fn authenticate_by_certificate(
        &mut self,
        clients: &mut Clients,
        now: Now,
        conn: ConnId,
        names: &CertificateNames,
    ) {
        let names = match self.config.tls_auth_clients_user {
            TlsAuthClientsUser::CommonName => names.common_name.as_slice(),
            TlsAuthClientsUser::Uri => &names.uris,
            TlsAuthClientsUser::Off => return,
        };
        let Some(mut session) = clients.take(conn) else {
            return;
        };
        let found = names.iter().find_map(|name| self.acl.find_enabled(name));
        if let Some(user) = found {
            session.user = user;
            session.authenticated = true;
            update_session(self.acl, &mut session);
        } else if let Some(name) = names.last() {
            let client = ClientFacts!(self).client_line(&session, now);
            let (reason, context) = (Reason::Certificate, Context::TopLevel);
            self.log_denial(now, reason, context, b"", name, client);
        }
        clients.put(session);
    }
}

/// Checks a command whose work the running one does, or has another node do.
///
/// # Errors
/// The refusal for the client.
pub(crate) fn check_inner(
    s: &mut Server<'_>,
    named: (usize, &Command),
    args: &[&[u8]],
) -> Result<(), CommandError> {
    if !s.session.is(alert::LIMITED) {
        return Ok(());
    }
    let context = context_of(s.session);
    Audit!(s.state)
        .check_and_log(s.session, s.now, named, args, context, None)
        .map_err(|denied| refusal(&s.state.acl, s.session.user, denied, named.1))
}

/// Checks a module's command against the user's rights to the definitions that it uses or makes, and logs a denial. This is no
/// gate: a server that only forwards the command may not have the latest definitions.
///
/// # Errors
/// The refusal for the client.
pub(crate) fn check_definitions(
    s: &mut Server<'_>,
    command: &Command,
    args: &[&[u8]],
) -> Result<(), CommandError> {
    let Some(user) = s.session.limited_user(&s.state.acl) else {
        return Ok(());
    };
    let Some(refusal) = definitions_refusal(&s.state.keyspace, (user, s.session.db), command, args)
    else {
        return Ok(());
    };
    let user = s.state.acl.name(s.session.user).to_vec();
    let client = ClientFacts!(s.state).client_line(s.session, s.now);
    let (context, object) = (context_of(s.session), args[refusal.at]);
    Audit!(s.state).log_denial(s.now, Reason::Key, context, object, &user, client);
    Err(refusal.error)
}

/// Why a user may not use or make the definitions that a command names, such as a search index.
pub(crate) fn definitions_refusal(
    keyspace: &Keyspace,
    (user, db): (acl::LimitedUser<'_>, usize),
    command: &Command,
    args: &[&[u8]],
) -> Option<Refusal> {
    let (module, row) = registry::find_command(command.name)?;
    let names_any = row.is_query() || row.has(Properties::SCOPED) || row.has(Properties::DEFINES);
    let definitions = module.across_keys.definitions.filter(|_| names_any)?;
    let rights = user.key_rights(Some(db), args);
    (definitions.check_rights)(&keyspace.store, db, row, args, &rights).err()
}

/// Whether a node sends this command beside those that it forwards. Its client cannot have sent it, and needs no right to it.
fn is_added_by_node(command: &Command, args: &[&[u8]]) -> bool {
    matches!(command.name, "asking" | "cluster|author")
        || command.name == "cluster|peer" && args[2] == b"HOLDINGS"
}

fn context_of(session: &Session) -> Context {
    match session.is(alert::MULTI) {
        _ if session.is_script() => Context::Lua,
        true => Context::Multi,
        false => Context::TopLevel,
    }
}

/// Why a command is denied to this user, as clients and scripts are told.
pub(crate) fn explanation(acl: &Acl, user: UserId, denied: Denied, command: &Command) -> Vec<u8> {
    match denied {
        Denied::Command => [
            b"User ",
            c_string(acl.name(user)),
            b" has no permissions to run the '",
            command.name.as_bytes(),
            b"' command",
        ]
        .concat(),
        Denied::Database(_) => b"No permissions to access database".to_vec(),
        Denied::Key(0) => [
            b"No permissions to access all keys, as the '",
            command.name.as_bytes(),
            b"' command does",
        ]
        .concat(),
        Denied::Key(_) => b"No permissions to access a key".to_vec(),
        Denied::Channel(_) => b"No permissions to access a channel".to_vec(),
    }
}

/// The error for a command that is denied when it comes, be it executed or queued.
pub(crate) fn refusal(acl: &Acl, user: UserId, denied: Denied, command: &Command) -> CommandError {
    CommandError::showing(&[b"NOPERM ", &explanation(acl, user, denied, command)])
}

/// The error for a queued command that is not allowed any more when EXEC comes.
pub(crate) fn late_refusal(denied: Denied) -> CommandError {
    CommandError::text(alloc::format!(
        "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command \
         is no longer allowed for the following reason: {}",
        match denied {
            Denied::Command => "no permission to execute the command or subcommand",
            Denied::Database(_) => "no permission",
            Denied::Key(_) => "no permission to touch the specified keys",
            Denied::Channel(_) => "no permission to access one of the channels used as arguments",
        }
    ))
}

/// Counts a wrong password for the user `name`, and adds it to ACL LOG.
pub(crate) fn log_failed_login(s: &mut Server<'_>, word: &[u8], name: &[u8]) {
    let context = context_of(s.session);
    let client = ClientFacts!(s.state).client_line(s.session, s.now);
    Audit!(s.state).log_denial(s.now, Reason::Auth, context, word, name, client);
}

/// Authenticates a session; `word` is the command's name as the client wrote it.
///
/// # Errors
/// The user name or password is wrong.
pub(crate) fn authenticate(
    s: &mut Server<'_>,
    word: &[u8],
    name: &[u8],
    password: &[u8],
) -> Result<(), CommandError> {
    let (acl, needs_password) = (&s.state.acl, s.session.needs_password);
    let is_proven = |id: &UserId| {
        !needs_password || acl.user(*id).is_some_and(|user| !user.needs_no_password())
    };
    let Some(user) = acl.authenticate(name, password).filter(is_proven) else {
        log_failed_login(s, word, name);
        return Err(CommandError::fixed(
            "WRONGPASS invalid username-password pair or user is disabled.",
        ));
    };
    log_in(&s.state.acl, s.session, user);
    (s.state.group.settings.logins).note(s.session, || peer_keys::of_password(password));
    Ok(())
}

/// Gives a session the user whose password it has shown.
pub(crate) fn log_in(acl: &Acl, session: &mut Session, user: UserId) {
    if user != session.user
        && let Some(subscriptions) = &mut session.subscriptions
    {
        subscriptions.hand_over(session.user);
    }
    session.user = user;
    (session.acts_for_client, session.author) = (false, None);
    session.authenticated = true;
    update_session(acl, session);
}

/// Sets the user of a new or reset session to `default`; authenticated, if that needs no password.
pub(crate) fn begin(acl: &Acl, session: &mut Session) {
    session.user = UserId::DEFAULT;
    (session.acts_for_client, session.author) = (false, None);
    session.authenticated = !acl.wants_authentication() && !session.needs_password;
    update_session(acl, session);
}

/// Updates the session's conditions that depend on users and permissions.
pub(crate) fn update_session(acl: &Acl, session: &mut Session) {
    if !session.is(alert::TRUSTED) {
        let user = acl.user(session.user);
        let unlimited = user.is_some_and(|user| user.is_all_powerful() && user.is_enabled());
        session.set(alert::LIMITED, !unlimited);
        let unknown =
            !session.authenticated && (acl.wants_authentication() || session.needs_password);
        session.set(alert::UNAUTHENTICATED, unknown);
    }
}

impl AllSessions<'_> {
    /// Updates all sessions after users have changed. `current` is the session whose command is running.
    pub(crate) fn update_permissions(&mut self, current: Option<&mut Session>) {
        for conn in self.sessions.clients.conns() {
            if let Some(session) = self.sessions.clients.get_mut(conn) {
                update_session(self.acl, session);
            }
        }
        let suspended = self.suspended.script.as_deref_mut();
        for running in suspended.into_iter().chain(self.scripts.with_rollback()) {
            update_session(self.acl, running.session());
        }
        let transaction = self.suspended.transaction.as_deref_mut();
        if let Some(session) = transaction.and_then(|transaction| transaction.gone.as_deref_mut()) {
            update_session(self.acl, session);
        }
        if let Some(session) = current {
            update_session(self.acl, session);
        }
    }
}
