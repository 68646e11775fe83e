//! The configuration file and the command line.
//!
//! ```text
//! file      := line (end line)*     end is LF, CR LF or CR; the file may start with a byte-order mark
//! line      := blank | '#' comment | name value… ['#' comment]
//! name      := a directive of the table, or include, loadmodule, rename-command, role, user
//! ```
//!
//! Command-line options are treated as lines after the file: `--port 7001` is the line `port "7001"`. The caller reads
//! the files: an `include` line returns an [`AfterLine`]; the caller passes that file's lines to the same [`Loader`] between
//! [`Loader::begin_include`] and [`Loader::end_include`], then continues with the next line.

use crate::comments::{split_line, without_quoted_comment};
use crate::sentinel_lines::{SentinelLine, Source};
use crate::table::MULTI;
use crate::values::setting::{Origin, Reason};
use crate::{Config, Directive, Included, modules, sentinel_lines, suggestion};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::acl::{self, Catalogue};
use reprise_base::resp::{quote, split_words, wide_encoding};

pub use reprise_base::resp::lines;

/// Why a configuration was refused. Its `Display` has the layout that Redis prints to standard error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The line number, from 1, and its text; `None` if no single line is at fault.
    pub line: Option<(usize, String)>,
    /// The reason.
    pub reason: Reason,
}

impl FileError {
    /// The message with the name of the file, if known.
    pub fn in_file(&self, file: Option<&str>) -> String {
        let version = env!("CARGO_PKG_VERSION");
        let mut text = format!("\n*** FATAL CONFIG FILE ERROR (Reprise {version}) ***\n");
        if let Some((number, line)) = &self.line {
            text += &format!("Reading the configuration file, at line {number}");
            if let Some(file) = file {
                text += &format!(" of {file}");
            }
            text += &format!("\n>>> '{line}'\n");
        }
        text + &self.reason + "\n"
    }
}

impl core::fmt::Display for FileError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(&self.in_file(None))
    }
}

impl core::error::Error for FileError {}

impl SentinelLine {
    /// An error in this line.
    pub fn error(&self, reason: &str) -> FileError {
        FileError {
            line: Some((self.number, self.text.clone())),
            reason: String::from(reason).into(),
        }
    }
}

/// What the caller must do after a line.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum AfterLine {
    /// Continue with the next line.
    Next,
    /// Load the files that match this path or glob pattern, then continue.
    Include(String),
}

/// Builds a configuration from lines.
#[derive(Clone, Debug, Default)]
pub struct Loader {
    config: Config,
    save_seen: bool,
    /// Include depth of the current file: 0 for the main one.
    depth: usize,
    /// Whether the command line is being read.
    in_options: bool,
    /// The source that declares each user.
    users: BTreeMap<Vec<u8>, Source>,
    /// The source of each `sentinel` line read so far.
    sentinel_lines: Vec<Source>,
    /// Names of the directives set so far, one for each line.
    named: Vec<&'static str>,
    /// Where the last `requirepass` line comes from.
    password_source: Source,
    /// The command table; without it, command names in lines are not checked.
    commands: Option<Catalogue>,
    /// The first line that renames a command which only members of a group have. `group` may yet follow.
    needs_group: Option<FileError>,
}

/// Refuses text in UTF-16 or UTF-32, naming the encoding.
pub fn check_encoding(text: &[u8]) -> Result<(), FileError> {
    match wide_encoding(text) {
        None => Ok(()),
        Some(encoding) => Err(FileError {
            line: None,
            reason: format!("The file is encoded in {encoding}: save it as UTF-8").into(),
        }),
    }
}

impl Loader {
    /// Starts from the given values.
    pub fn new(config: Config) -> Loader {
        Loader {
            sentinel_lines: alloc::vec![Source::MAIN; config.sentinel.len()],
            config,
            ..Loader::default()
        }
    }

    /// Enables checks of command names (`rename-command`, `user`).
    pub fn with_commands(mut self, commands: Catalogue) -> Loader {
        self.commands = Some(commands);
        self
    }

    /// The configuration as set by the lines so far.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Names of the directives set by the lines so far, one for each line.
    pub fn named(&self) -> &[&'static str] {
        &self.named
    }

    /// The following lines belong to a file included by the last line.
    pub fn begin_include(&mut self) {
        self.depth += 1;
    }

    /// The included file has ended; the following lines belong to the file that includes it.
    pub fn end_include(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    /// The following lines are the options of the command line. They may repeat the users and `sentinel` lines that
    /// an earlier process has written to the file.
    pub fn begin_options(&mut self) {
        self.in_options = true;
    }

    /// Parses and applies one line.
    pub fn line(&mut self, number: usize, line: &[u8]) -> Result<AfterLine, FileError> {
        let line = trimmed(line);
        let error = |reason| FileError {
            line: Some((number, String::from_utf8_lossy(line).into_owned())),
            reason,
        };
        let refusal = match self.directive(number, line) {
            Ok(step) => return Ok(step),
            Err(reason) => error(reason),
        };
        let Some(hidden) = self.commands.clone().filter(Catalogue::hides_any) else {
            return Err(refusal);
        };
        self.commands.iter_mut().for_each(Catalogue::reveal);
        let outcome = self.directive(number, line).map_err(error);
        match outcome {
            Ok(_) => self.needs_group = Some(refusal),
            Err(_) => self.commands = Some(hidden),
        }
        outcome
    }

    /// The configuration, after the last line.
    pub fn finish(mut self) -> Result<Config, FileError> {
        if self.config.sentinel_mode
            && (self.config.cluster_enabled || self.config.replicaof.0.is_some())
        {
            let reason = "A sentinel can be neither a cluster node nor a replica".into();
            return Err(FileError { line: None, reason });
        }
        if self.config.cluster_enabled && self.config.replicaof.0.is_some() {
            let reason = "replicaof directive not allowed in cluster mode".into();
            return Err(FileError { line: None, reason });
        }
        self.check_password()?;
        if let Some(error) = self.needs_group.filter(|_| !self.config.declares_group()) {
            return Err(error);
        }
        let mut named = (self.named.iter()).filter_map(|name| Directive::find(name.as_bytes()));
        if let Some(reason) = named.find_map(|directive| directive.conflict(&self.config)) {
            return Err(FileError { line: None, reason });
        }
        self.config.apply_group_defaults(&self.named);
        if let Some(reason) = self.config.group_conflict() {
            let reason = reason.into();
            return Err(FileError { line: None, reason });
        }
        let lines = core::mem::take(&mut self.config.sentinel);
        self.config.sentinel = sentinel_lines::merge(lines, &self.sentinel_lines);
        self.config.clamp();
        Ok(self.config)
    }

    /// Refuses a `requirepass` that is not among the passwords of a line `user default`: either may be the outdated
    /// one. As an option it overrides the passwords of a file, like any other.
    fn check_password(&mut self) -> Result<(), FileError> {
        let config = &mut self.config;
        let line = (config.users.iter_mut()).find(|words| words[0] == acl::DEFAULT);
        let Some(words) = line.filter(|it| acl::has_other_passwords(&it[1..], &config.requirepass))
        else {
            return Ok(());
        };
        let is_in_file = (self.users.get(acl::DEFAULT)).is_some_and(|source| source.is_file);
        if self.password_source.is_file || !is_in_file {
            let reason = acl::PASSWORD_CONFLICT.into();
            return Err(FileError { line: None, reason });
        }
        words.push(b"resetpass".to_vec());
        Ok(())
    }

    fn source(&self) -> Source {
        Source {
            depth: self.depth,
            is_file: !self.in_options,
        }
    }

    fn directive(&mut self, number: usize, line: &[u8]) -> Result<AfterLine, Reason> {
        if line.first().is_none_or(|&b| b == b'#') {
            return Ok(AfterLine::Next);
        }
        let (words, _) = split_line(line).ok_or("Unbalanced quotes in configuration line")?;
        let Some((name, values)) = words.split_first() else {
            return Ok(AfterLine::Next);
        };
        match Directive::find(name).or_else(|| find_ssl_alias(name)) {
            Some(directive) => self.set(directive, values).map(|()| AfterLine::Next),
            // (`--sentinel` among the arguments is a line without values.)
            None if name.eq_ignore_ascii_case(b"sentinel") && !values.is_empty() => {
                if !self.config.sentinel_mode {
                    return Err("sentinel directive while not in sentinel mode".into());
                }
                let line = SentinelLine {
                    number,
                    text: String::from_utf8_lossy(line).into_owned(),
                    words: values.to_vec(),
                };
                if self.depth > 0 {
                    self.included().config.sentinel.push(line.clone());
                }
                self.config.sentinel.push(line);
                self.sentinel_lines.push(self.source());
                Ok(AfterLine::Next)
            }
            None => self.file_only(name, values),
        }
    }

    fn set(&mut self, directive: &Directive, values: &[Vec<u8>]) -> Result<(), Reason> {
        let mut words: Vec<&[u8]> = without_quoted_comment(values);
        let resplit;
        if directive.has(MULTI) {
            if let [one] = words[..]
                && !one.is_empty()
            {
                resplit = split_words(one).ok_or("Unbalanced quotes in configuration line")?;
                words = resplit.iter().map(Vec::as_slice).collect();
            }
        } else if words.len() != 1 {
            return Err("wrong number of arguments".into());
        }
        // `record DIR` stands for both directives.
        if directive.name == "record"
            && ![&b"yes"[..], b"no"]
                .iter()
                .any(|word| word.eq_ignore_ascii_case(words[0]))
            && let Some(dir) = Directive::find(b"record-dir")
        {
            self.set(dir, values)?;
            words = Vec::from([&b"yes"[..]]);
        }
        let mut origin = Origin::Replace;
        if directive.name == "save" {
            if self.save_seen {
                origin = Origin::Add;
            }
            self.save_seen = true;
        }
        directive.set(&mut self.config, &words, origin)?;
        self.named.push(directive.name);
        if directive.name == "requirepass" {
            self.password_source = self.source();
        }
        if self.depth > 0 {
            let dir = self.config.dir.clone();
            self.included().set(directive, &words, dir)?;
        }
        Ok(())
    }

    /// What included files have set so far.
    fn included(&mut self) -> &mut Included {
        self.config.included.get_or_insert_with(Box::default)
    }

    /// Applies a `user` or `role` line. A file may redeclare a user of a file that it includes: CONFIG REWRITE stores changed
    /// users this way. Two declarations in one file are an error.
    fn declare_user(&mut self, name: &[u8], values: &[Vec<u8>]) -> Result<(), Reason> {
        let words: Vec<Vec<u8>> =
            (core::iter::once(name.to_vec()).chain(values.iter().cloned())).collect();
        let declaration = acl::declaration(&words);
        let user = &declaration[0];
        if self
            .users
            .get(user)
            .is_some_and(|&source| source > self.source())
        {
            self.config
                .users
                .retain(|known| known.first() != Some(user));
        }
        let none = Catalogue::default();
        let commands = self.commands.as_ref().unwrap_or(&none);
        acl::check_declaration(&words, &self.config.users, commands)
            .map_err(|why| String::from_utf8_lossy(&why).into_owned())?;
        self.users.insert(user.clone(), self.source());
        self.config.users.push(declaration.clone());
        if self.in_options && self.depth == 0 {
            self.config.option_users.push(user.clone());
        }
        if self.depth > 0 {
            self.included().declare_user(&declaration);
        }
        Ok(())
    }

    /// Applies a `loadmodule` line. As in Redis, a directive wins over an argument, wherever its line is.
    fn load_module(&mut self, words: &[Vec<u8>]) -> Result<(), Reason> {
        for (name, value) in modules::directives_of(words)? {
            let directive = Directive::find(name.as_bytes()).expect("a row of the table");
            if !self.named.contains(&name) {
                directive.set(&mut self.config, &[value], Origin::Replace)?;
            }
        }
        self.config.modules.push(words.to_vec());
        Ok(())
    }

    /// Whether a command has this name after the `rename-command` lines so far.
    fn command_exists(&self, name: &[u8]) -> bool {
        let Some(commands) = &self.commands else {
            return true;
        };
        let renamed = &self.config.renamed_commands;
        let last = renamed.iter().rev().find_map(|(from, to)| {
            let is = |other: &[u8]| other.eq_ignore_ascii_case(name);
            match (is(to), is(from)) {
                (true, _) => Some(true),
                (false, true) => Some(false),
                (false, false) => None,
            }
        });
        last.unwrap_or_else(|| commands.find(name).is_some())
    }

    fn file_only(&mut self, name: &[u8], values: &[Vec<u8>]) -> Result<AfterLine, Reason> {
        match (name.to_ascii_lowercase().as_slice(), values) {
            (b"include", [path]) => {
                let path =
                    core::str::from_utf8(path).map_err(|_| "argument must be valid UTF-8")?;
                return Ok(AfterLine::Include(path.to_string()));
            }
            (b"rename-command", [from, to]) => {
                if !self.command_exists(from) {
                    return Err("No such command in rename-command".into());
                }
                if !to.is_empty() && self.commands.is_some() && self.command_exists(to) {
                    return Err("Target command name already exists".into());
                }
                (self.config.renamed_commands).push((from.clone(), to.clone()));
            }
            (b"role" | b"user", [_, ..]) => self.declare_user(name, values)?,
            (b"loadmodule", _) => self.load_module(values)?,
            (name, [value]) if is_obsolete(name, value) => {}
            (b"sentinel", _) => {}
            _ => {
                const BAD: &str = "Bad directive or wrong number of arguments";
                return Err(match suggestion::directive(name) {
                    Some(near) => format!("{BAD}: did you mean '{near}'?").into(),
                    None => BAD.into(),
                });
            }
        }
        Ok(AfterLine::Next)
    }
}

/// The words of a line without its comment, and with the usual name in place of an alias. `None` if a quote is open.
pub fn canonical_words(line: &[u8]) -> Option<Vec<Vec<u8>>> {
    let line = Some(trimmed(line)).filter(|line| !line.starts_with(b"#"));
    let (mut words, _) = split_line(line.unwrap_or_default())?;
    if let [name, values @ ..] = &mut words[..] {
        let directive = Directive::find(name).or_else(|| find_ssl_alias(name));
        *name = directive.map_or(name.to_ascii_lowercase(), |it| it.name.into());
        if let (b"sentinel", [option, ..]) = (&name[..], values) {
            *option = sentinel_lines::canonical(option);
        }
    }
    Some(words)
}

/// Finds `tls-…` for `ssl-…`: the prefix in older builds of Redis with third-party TLS support.
fn find_ssl_alias(name: &[u8]) -> Option<&'static Directive> {
    let (prefix, rest) = name.split_at_checked(4)?;
    prefix.eq_ignore_ascii_case(b"ssl-").then_some(())?;
    Directive::find(&[b"tls-", rest].concat())
}

/// Whether a line is accepted and ignored: files of older versions of Redis, of its port to Windows and of tutorials
/// have it. Values that ask for what does not exist here are refused.
fn is_obsolete(name: &[u8], value: &[u8]) -> bool {
    match name {
        b"gopher-enabled" | b"vm-enabled" => value.eq_ignore_ascii_case(b"no"),
        b"persistence-available" => value.eq_ignore_ascii_case(b"yes"),
        b"events-per-io-thread"
        | b"glueoutputbuf"
        | b"hash-max-zipmap-entries"
        | b"hash-max-zipmap-value"
        | b"heapdir"
        | b"list-max-ziplist-entries"
        | b"list-max-ziplist-value"
        | b"lua-replicate-commands"
        | b"maxheap"
        | b"tcp-nodelay"
        | b"tracking-table-max-fill"
        | b"vm-max-memory"
        | b"vm-max-threads"
        | b"vm-page-size"
        | b"vm-pages"
        | b"vm-swap-file" => true,
        _ => false,
    }
}

/// The parsed arguments of `redis-server`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLine {
    /// The configuration file.
    pub file: Option<String>,
    /// Whether a further configuration file is read from standard input.
    pub stdin: bool,
    /// Lines from options, applied after the files.
    pub options: Vec<u8>,
}

impl CommandLine {
    /// Splits the arguments (without the program's name) like Redis: a first one without a dash is the file; `-` as the
    /// first or last means standard input; `--name` starts a line, and the arguments after it are its values. A value
    /// that looks like an option must directly follow its option.
    pub fn parse(args: &[&[u8]]) -> CommandLine {
        let mut parsed = CommandLine::default();
        let mut rest = args;
        if let [first, tail @ ..] = args
            && first.first() != Some(&b'-')
        {
            parsed.file = Some(String::from_utf8_lossy(first).into_owned());
            rest = tail;
        }
        let options = &mut parsed.options;
        let mut complete = true;
        for (i, arg) in rest.iter().enumerate() {
            let last = i + 1 == rest.len();
            let first = i == 0 && parsed.file.is_none();
            if *arg == b"-" && (first || last) {
                parsed.stdin = true;
            } else if let (true, Some(name)) = (complete, arg.strip_prefix(b"--")) {
                if !options.is_empty() {
                    options.push(b'\n');
                }
                options.extend(name);
                options.push(b' ');
                complete = split_words(arg).is_none_or(|words| words.len() != 1);
                let option_follows = rest.get(i + 1).is_some_and(|next| next.starts_with(b"--"));
                if !complete && name.eq_ignore_ascii_case(b"save") && (last || option_follows) {
                    // `--save` without a value, as scripts generate it from an empty list: no save points.
                    options.extend(b"\"\"");
                    complete = true;
                } else if !complete && name.eq_ignore_ascii_case(b"sentinel") && option_follows {
                    complete = true;
                }
            } else {
                quote(options, arg);
                options.push(b' ');
                complete = true;
            }
        }
        parsed
    }
}

/// Trims blanks. Form feeds stay, since a value may end with one.
pub(crate) fn trimmed(mut line: &[u8]) -> &[u8] {
    while let [b' ' | b'\t' | b'\r' | b'\n', rest @ ..] = line {
        line = rest;
    }
    while let [rest @ .., b' ' | b'\t' | b'\r' | b'\n'] = line {
        line = rest;
    }
    line
}
