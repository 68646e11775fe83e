//! The configuration, from files and from the command line.

use crate::log::{Logger, words};
use crate::sys;
use reprise_engine::config::Config;
use reprise_engine::config::file::{
    AfterLine, CommandLine, FileError, Loader, check_encoding, lines,
};
use reprise_engine::resp::word;
use reprise_engine::sentinel;
use std::ffi::{CStr, CString, OsStr};
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The port of a sentinel that does not set one.
const SENTINEL_PORT: u16 = 26379;

/// The image sets this to `no`, for servers that a shell starts in place of its entrypoint. Redis's image has that default
/// compiled in.
const PROTECTED_MODE_VARIABLE: &str = "REPRISE_DEFAULT_PROTECTED_MODE";

/// The image names a script here, which prints the password and the other limits of access that its variables set. The
/// entrypoint sets them itself, but a shell or a `command` of Kubernetes may start the server without it.
const ACCESS_SCRIPT_VARIABLE: &str = "REPRISE_ACCESS_SCRIPT";

/// Why the configuration could not be loaded. At the start, both end the process with code 1.
#[derive(Debug)]
pub(crate) enum LoadError {
    /// An error in the configuration, for standard error.
    Invalid {
        /// The file, or another source.
        file: Option<String>,
        /// The error.
        error: FileError,
    },
    /// A file that cannot be read: a line for the log.
    Unreadable(String),
}

impl LoadError {
    /// The error as one line, for the log.
    pub(crate) fn line(&self) -> String {
        match self {
            LoadError::Unreadable(text) => text.clone(),
            LoadError::Invalid { file, error } => {
                let file = file.as_deref().unwrap_or("the configuration");
                match &error.line {
                    Some((number, text)) => {
                        format!("{file}, line {number}, '{text}': {}", error.reason)
                    }
                    None => format!("{file}: {}", error.reason),
                }
            }
        }
    }
}

/// An error that belongs to no line.
fn invalid(file: Option<&str>, reason: String) -> LoadError {
    let error = FileError {
        line: None,
        reason: reason.into(),
    };
    let file = file.map(String::from);
    LoadError::Invalid { file, error }
}

/// Files that are included more deeply than this include each other endlessly.
pub(crate) const MAX_INCLUDE_DEPTH: usize = 64;

/// Name, release and machine of the operating system, as `uname -srm` shows them.
fn operating_system() -> String {
    let system = rustix::system::uname();
    let words = [system.sysname(), system.release(), system.machine()];
    words.map(CStr::to_string_lossy).join(" ")
}

/// The sources of the configuration. They can be read again at any time, so standard input is kept.
pub(crate) struct Sources {
    /// Whether the server is a sentinel.
    pub sentinel: bool,
    command_line: CommandLine,
    /// The content of standard input.
    stdin: Vec<u8>,
    /// The lines of the image's script.
    access: Vec<u8>,
    /// The working directory at the start of the process.
    dir: PathBuf,
    /// The directives that were set after the files, when the configuration was last read.
    overridden: Vec<&'static str>,
    /// Whether the files have ever set a directive.
    had_lines: bool,
    /// Whether a line or an option set `appendonly` then. If not, its value follows from `save`.
    pub names_appendonly: bool,
}

impl Sources {
    /// Records what the command line names; reads standard input if it is one of the sources.
    pub(crate) fn new(
        mut command_line: CommandLine,
        sentinel: bool,
        log: &Logger,
    ) -> Result<Sources, LoadError> {
        // As in `redis-server "$FILE"` without that variable.
        command_line.file.take_if(|file| file.is_empty());
        let mut stdin = Vec::new();
        if command_line.stdin {
            log.warning("Reading config from stdin");
            io::stdin().read_to_end(&mut stdin).map_err(|error| {
                LoadError::Unreadable(format!("Fatal error, can't read stdin: {}", words(&error)))
            })?;
        }
        let access = match std::env::var_os(ACCESS_SCRIPT_VARIABLE).filter(|it| !it.is_empty()) {
            Some(script) => {
                run_access_script(&script, sentinel, &command_line, &stdin).map_err(|error| {
                    let (script, why) = (script.display(), words(&error));
                    LoadError::Unreadable(format!("Fatal error, {script} has failed: {why}"))
                })?
            }
            None => Vec::new(),
        };
        Ok(Sources {
            access,
            sentinel,
            command_line,
            stdin,
            dir: std::env::current_dir().unwrap_or_default(),
            overridden: Vec::new(),
            had_lines: false,
            names_appendonly: false,
        })
    }

    /// Whether there is no configuration.
    pub(crate) fn is_empty(&self) -> bool {
        self.command_line == CommandLine::default()
    }

    /// Reads files, standard input, the image's variables and options, in this order. As in Redis, paths of included
    /// files are relative to the `dir` directive before them; the process does not change its directory yet.
    pub(crate) fn load(&mut self) -> Result<Config, LoadError> {
        let mut defaults = Config::default();
        defaults.dir.0 = self.dir.to_string_lossy().into_owned();
        if let Some(file) = &self.command_line.file {
            defaults.config_file = self.dir.join(file).to_string_lossy().into_owned();
        }
        defaults.executable = std::env::current_exe()
            .map(|path| path.to_string_lossy().into_owned())
            .unwrap_or_default();
        defaults.os = operating_system();
        if std::env::var_os(PROTECTED_MODE_VARIABLE).is_some_and(|value| value == "no") {
            defaults.protected_mode = false;
        }
        let commands = if self.sentinel {
            defaults.sentinel_mode = true;
            defaults.port = SENTINEL_PORT;
            // Clients and other sentinels must reach it.
            defaults.protected_mode = false;
            reprise_engine::commands::sentinel_catalogue()
        } else {
            reprise_engine::commands::catalogue()
        };
        let mut loader = Loader::new(defaults).with_commands(commands);
        if let Some(file) = &self.command_line.file {
            load_files(&mut loader, file, 0)?;
        }
        let in_files = loader.named().len();
        if in_files == 0 && self.had_lines {
            let reason = "it has lost all its directives, as if it were being written";
            return Err(invalid(self.command_line.file.as_deref(), reason.into()));
        }
        self.had_lines = in_files > 0;
        load_text(&mut loader, "standard input", &self.stdin, 0)?;
        loader.begin_options();
        load_text(&mut loader, "the environment", &self.access, 0)?;
        load_text(
            &mut loader,
            "the command line",
            &self.command_line.options,
            0,
        )?;
        self.names_appendonly = loader.named().contains(&"appendonly");
        self.overridden = loader.named()[in_files..].to_vec();
        let finished = loader.finish().and_then(|config| {
            sentinel::check(&config)?;
            check_programs(&config)?;
            Ok(config)
        });
        finished.map_err(|error| LoadError::Invalid {
            file: self.command_line.file.clone(),
            error,
        })
    }

    /// Reads everything again. Also returns the directives that only the files decide.
    pub(crate) fn reload(&mut self) -> Result<(Config, Vec<&'static str>), LoadError> {
        let config = self.load()?;
        let names = Config::names().filter(|name| !self.overridden.contains(name));
        Ok((config, names.collect()))
    }
}

/// Runs the image's script with the server's own configuration on standard input, and returns its lines.
fn run_access_script(
    script: &OsStr,
    sentinel: bool,
    line: &CommandLine,
    stdin: &[u8],
) -> io::Result<Vec<u8>> {
    let include = |file: &String| [b"include ", &*word(file.as_bytes())].concat();
    let file = line.file.as_ref().map(include).unwrap_or_default();
    let mut child = Command::new(script)
        .arg(if sentinel { "sentinel" } else { "server" })
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut pipe = child.stdin.take().expect("it is piped");
    pipe.write_all(&[&file, stdin, &line.options].join(&b'\n'))?;
    drop(pipe);
    let output = child.wait_with_output()?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(io::Error::other(output.status.to_string())),
    }
}

/// Checks that the programs in `sentinel` lines can be run. They will be run in `dir`.
fn check_programs(config: &Config) -> Result<(), FileError> {
    for line in &config.sentinel {
        let [option, _, path] = &line.words[..] else {
            continue;
        };
        if let Some(error) = sentinel::program_error(option)
            && !sys::is_executable(&Path::new(&config.dir.0).join(OsStr::from_bytes(path)))
        {
            return Err(line.error(error));
        }
    }
    Ok(())
}

/// Why a sentinel cannot run with these files: it must be able to save its state.
pub(crate) fn missing_state_file(config: &Config) -> Option<String> {
    let file = &config.config_file;
    if !config.sentinel_mode {
        return None;
    }
    if file.is_empty() {
        let text = "Sentinel needs config file on disk to save state. Exiting...";
        return Some(text.into());
    }
    let opened = fs::OpenOptions::new().append(true).open(file);
    let error = words(&opened.err()?);
    Some(format!(
        "Sentinel config file {file} is not writable: {error}. Exiting..."
    ))
}

/// Changes to the configured directory, and checks that the log can be written.
pub(crate) fn enter_directory(config: &Config) -> Result<(), LoadError> {
    let dir = &config.dir.0;
    // A process may be in a directory that it could not enter: one that is forbidden to its user, or deleted.
    if std::env::current_dir().unwrap_or_default() != Path::new(dir) {
        std::env::set_current_dir(dir)
            .map_err(|error| invalid(None, format!("Can't chdir to '{dir}': {}", words(&error))))?;
    }
    if !config.logfile.is_empty() {
        let opened = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(&config.logfile);
        opened.map_err(|error| {
            invalid(None, format!("Can't open the log file: {}", words(&error)))
        })?;
    }
    Ok(())
}

/// Loads a file, or all files that match a pattern, in order (no match is no error).
fn load_files(loader: &mut Loader, pattern: &str, depth: usize) -> Result<(), LoadError> {
    for path in included_files(&loader.config().dir.0, pattern) {
        let name = path.display().to_string();
        let text = fs::read(&path).map_err(|error| {
            LoadError::Unreadable(format!(
                "Fatal error, can't open config file '{name}': {}",
                words(&error)
            ))
        })?;
        load_text(loader, &name, &text, depth)?;
    }
    Ok(())
}

/// Loads configuration text. Errors name `file`.
fn load_text(loader: &mut Loader, file: &str, text: &[u8], depth: usize) -> Result<(), LoadError> {
    let invalid = |error| LoadError::Invalid {
        file: Some(file.into()),
        error,
    };
    check_encoding(text).map_err(invalid)?;
    for (number, line) in lines(text) {
        let at_line = |reason: String| {
            let text = String::from_utf8_lossy(line.trim_ascii()).into_owned();
            invalid(FileError {
                line: Some((number, text)),
                reason: reason.into(),
            })
        };
        let dir = loader.config().dir.clone();
        match loader.line(number, line).map_err(invalid)? {
            AfterLine::Next => {}
            AfterLine::Include(pattern) if depth < MAX_INCLUDE_DEPTH => {
                loader.begin_include();
                load_files(loader, &pattern, depth + 1)?;
                loader.end_include();
                continue;
            }
            AfterLine::Include(_) => {
                return Err(at_line("Files include each other without end".into()));
            }
        }
        if loader.config().dir != dir {
            let found = fs::metadata(&loader.config().dir.0);
            match found {
                Ok(found) if found.is_dir() => {}
                Ok(_) => return Err(at_line("Not a directory".into())),
                Err(error) => return Err(at_line(words(&error))),
            }
        }
    }
    Ok(())
}

/// The file with this name, or those that match this glob pattern, relative to `dir`, in order. A pattern ignores
/// directories, as in Redis.
pub(crate) fn included_files(dir: &str, pattern: &str) -> Vec<PathBuf> {
    if !pattern.contains(['*', '?', '[']) {
        return vec![Path::new(dir).join(pattern)];
    }
    let mut whole = String::new();
    if !pattern.starts_with('/') && !dir.is_empty() {
        for c in dir.chars() {
            if matches!(c, '*' | '?' | '[' | '\\') {
                whole.push('\\');
            }
            whole.push(c);
        }
        whole.push('/');
    }
    whole += pattern;
    let mut found = CString::new(whole).map_or_else(|_| Vec::new(), |whole| sys::glob(&whole));
    found.retain(|path| !path.is_dir());
    found
}

/// The text of `--version`. As in Redis, the version comes first, because programs look for it there.
pub(crate) fn version() -> String {
    format!(
        "Redis server v={} (compatible: Reprise {}) sha=00000000:0 malloc=mimalloc bits={} build=0\n",
        reprise_engine::REDIS_VERSION,
        env!("CARGO_PKG_VERSION"),
        usize::BITS
    )
}

/// The text of `--help`.
pub(crate) const USAGE: &str = "\
Usage: reprise-server [FILE | -] [--directive VALUE...]... [-]
       reprise-server -v or --version
       reprise-server -h or --help
       reprise-server --test-memory MEGABYTES
       reprise-server --check-system
       reprise-server FILE --sentinel

FILE is a redis.conf; - reads one from standard input. Every directive of the file
may be given as an option: options come after the file, so they win.

Examples:
       reprise-server                        the defaults, on port 6379
       reprise-server /etc/reprise/6379.conf
       reprise-server --port 7777
       reprise-server --port 7777 --replicaof 127.0.0.1 8888
       reprise-server /etc/reprise/6379.conf --loglevel verbose
       echo 'maxmemory 128mb' | reprise-server -
";

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_engine::LogLevel;

    fn quiet() -> Logger {
        Logger::new("/dev/null", LogLevel::Warning)
    }

    fn line(args: &[&str]) -> CommandLine {
        CommandLine::parse(&args.iter().map(|arg| arg.as_bytes()).collect::<Vec<_>>())
    }

    fn load(line: CommandLine) -> Result<Config, LoadError> {
        Sources::new(line, false, &quiet())?.load()
    }

    #[test]
    fn operating_system_matches_uname() {
        let shown = std::process::Command::new("uname").arg("-srm").output();
        let shown = String::from_utf8(shown.unwrap().stdout).unwrap();
        assert_eq!(operating_system(), shown.trim_end());
    }

    #[test]
    fn files_includes_and_options_are_loaded_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::write(&path, text).unwrap();
            path.to_str().unwrap().to_string()
        };
        let here = dir.path().to_str().unwrap();
        write("1.part", "timeout 1\nhz 11\n");
        write("2.part", "timeout 2\n");
        write(".3.part", "timeout 3\n");
        let main = write(
            "main.conf",
            &format!(
                "include {here}/[0-9].part\ninclude {here}/none-*.conf\nport 7001 # clients\nsave 1 1\n"
            ),
        );
        let config = load(line(&[&main, "--port", "7002", "--save", "2", "2"])).unwrap();
        assert_eq!((config.timeout, config.hz, config.port), (2, 11, 7002));
        assert_eq!(config.save.0.len(), 2);
        assert_eq!(config.config_file, main);
        assert!(config.dir.0.starts_with('/'));

        let missing = format!("{here}/missing.conf");
        match load(line(&[&missing])) {
            Err(LoadError::Unreadable(text)) => {
                assert_eq!(
                    text,
                    format!(
                        "Fatal error, can't open config file '{missing}': No such file or directory"
                    )
                );
            }
            other => panic!("{other:?}"),
        }
        match load(line(&["--dir", "/nowhere/at/all"])) {
            Err(LoadError::Invalid { error, .. }) => {
                assert_eq!(error.reason, "No such file or directory");
            }
            other => panic!("{other:?}"),
        }
        let endless = write("endless.conf", &format!("include {here}/endless.conf\n"));
        std::assert_matches!(load(line(&[&endless])), Err(LoadError::Invalid { .. }));
    }

    #[test]
    fn an_empty_name_is_no_file() {
        let config = load(line(&["", "--hz", "20"])).unwrap();
        assert_eq!((config.hz, &*config.config_file), (20, ""));
    }

    /// Patterns work as in glob(3), which Redis uses.
    #[test]
    fn include_patterns_match_like_glob() {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("[its] *");
        fs::create_dir_all(home.join("a directory")).unwrap();
        for (name, text) in [("a", "timeout 1"), ("b", "timeout 2"), (".c", "timeout 3")] {
            fs::write(home.join(name), text).unwrap();
        }
        fs::write(home.join(OsStr::from_bytes(b"\xff")), "hz 20").unwrap();
        for (pattern, timeout, hz) in [
            ("*", 2, 20),
            ("?", 2, 20),
            ("[!b]", 1, 20),
            ("[^b]", 1, 20),
            ("[[:alpha:]]", 2, 10),
            ("[[:upper:]]", 0, 10),
            (".*", 3, 10),
            ("[a", 0, 10),
        ] {
            let text = format!("dir \"{}\"\ninclude {pattern}\n", home.display());
            let main = dir.path().join("main.conf");
            fs::write(&main, text).unwrap();
            let config = load(line(&[main.to_str().unwrap()])).unwrap();
            assert_eq!((config.timeout, config.hz), (timeout, hz), "{pattern}");
        }
    }

    #[test]
    fn byte_order_marks_and_line_endings_are_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).to_str().unwrap().to_string();
        let load = |text: &[u8]| {
            fs::write(path("a.conf"), text).unwrap();
            load(line(&[&path("a.conf")]))
        };
        // The included file is found relative to `dir`, and has a byte order mark and old line endings itself.
        fs::write(path("b.part"), "\u{feff}# old\rtimeout 7\r").unwrap();
        let text = format!(
            "# first\nrequirepass secret\ndir {}\ninclude *.part\nhz 20\n",
            path("")
        );
        for text in [
            text.clone(),
            text.replace('\n', "\r\n"),
            text.replace('\n', "\r"),
            format!("\u{feff}{text}"),
        ] {
            let config = load(text.as_bytes()).unwrap();
            assert_eq!(config.requirepass, b"secret", "{text:?}");
            assert_eq!((config.timeout, config.hz), (7, 20), "{text:?}");
        }
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for text in [[b"\xFF\xFE", &wide[..]].concat(), wide] {
            let error = load(&text).unwrap_err().line();
            assert!(
                error.contains("a.conf") && error.contains("UTF-16"),
                "{error}"
            );
        }
    }

    #[test]
    fn errors_name_the_file_and_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).to_str().unwrap().to_string();
        fs::write(
            path("main.conf"),
            format!("port 1\ninclude {}\n", path("part.conf")),
        )
        .unwrap();
        fs::write(path("part.conf"), "hz 10\n\nmax-memory 1gb\n").unwrap();
        let Err(LoadError::Invalid { file, error }) = load(line(&[&path("main.conf")])) else {
            panic!("it is wrong");
        };
        let text = error.in_file(file.as_deref());
        let expected = format!("at line 3 of {}\n>>> 'max-memory 1gb'\n", path("part.conf"));
        assert!(text.contains(&expected), "{text}");
        assert!(text.ends_with("did you mean 'maxmemory'?\n"), "{text}");
    }

    #[test]
    fn programs_of_sentinels_are_relative_to_dir() {
        let check = |dir: &str| {
            let mut loader = Loader::new(Config {
                sentinel_mode: true,
                ..Config::default()
            });
            let lines = [
                &format!("dir {dir}"),
                "sentinel monitor main 127.0.0.1 1 1",
                "sentinel notification-script main bin/sh",
            ];
            for (number, line) in (1..).zip(lines) {
                let _ = loader.line(number, line.as_bytes()).unwrap();
            }
            check_programs(&loader.finish().unwrap())
        };
        assert!(check("/").is_ok());
        assert!(check("/dev").is_err());
    }
}
