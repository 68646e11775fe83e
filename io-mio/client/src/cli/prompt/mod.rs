//! Commands line by line: from a person at a terminal, or from a script on stdin.

pub(crate) mod docs;
mod editor;
pub(crate) mod help;
mod history;
mod input;
mod messages;
mod syntax;

use super::arguments::Invocation;
use super::failure::{Failure, Result};
use super::interrupt::Interrupt;
use super::session::Session;
use super::words::{self, Word};
use super::{output, quoting};
use crate::target::Address;
use crate::variables;
use docs::Docs;
use input::Input;
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};
use std::{env, fs};

/// The time of a command is shown if it is at least this.
const SLOW: Duration = Duration::from_millis(500);

/// Runs commands until the input ends. It begins even if there is no server; each command tries to connect.
pub(crate) fn run(invocation: &Invocation) -> Result {
    let mut session = Session::new(invocation);
    if let Err(failure) = session.link.open() {
        failure.report();
    }
    Prompt::new(session)?.run().map(drop)
}

/// Why a prompt has ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// `quit`, or the end of the input.
    Quit,
    /// `restart`, to debug the script again.
    Restart,
}

/// A session with a source of lines.
pub(crate) struct Prompt {
    /// Where commands go.
    pub session: Session,
    input: Input,
    docs: Rc<Docs>,
    /// Whether the server may give other documentation than it has given so far.
    docs_are_stale: bool,
    can_restart: bool,
}

impl Prompt {
    /// At a terminal, loads the history and the preferences, and catches Ctrl-C.
    pub(crate) fn new(mut session: Session) -> Result<Prompt> {
        session.make_interactive();
        let mut prompt = Prompt {
            session,
            input: Input::open()?,
            docs: Rc::default(),
            docs_are_stale: true,
            can_restart: false,
        };
        if prompt.input.is_terminal() {
            prompt.session.interrupt = Interrupt::catch()?;
            prompt.load_preferences()?;
        }
        Ok(prompt)
    }

    /// Allows `restart`.
    pub(crate) fn with_restart(mut self) -> Prompt {
        self.can_restart = true;
        self
    }

    /// Runs lines. At a terminal, it goes on after every failure except that of the terminal itself.
    pub(crate) fn run(&mut self) -> Result<End> {
        loop {
            let waited = messages::print_until_input(&mut self.session, &self.input);
            self.recover(waited.map_err(Failure::into_fatal))?;
            if self.input.is_terminal() {
                self.refresh_docs();
            }
            let line = self.input.read(&self.text())?;
            // A Ctrl-C from before the line was not meant for it.
            let _ = self.session.interrupt.check();
            let outcome = match line {
                Some(line) => self.run_line(&line),
                None if self.input.is_terminal() && self.session.link.state().is_subscribed() => {
                    self.session.start_over().map(|()| None)
                }
                None => return Ok(End::Quit),
            };
            match outcome {
                Ok(Some(end)) => return Ok(end),
                other => self.recover(other.map(drop))?,
            }
        }
    }

    fn recover(&mut self, result: Result) -> Result {
        match result {
            Ok(()) => {}
            Err(Failure::Interrupted) => {
                output::print_line("")?;
                self.input.discard_pasted_lines();
                // Only a new connection ends a blocking command or MONITOR.
                let restarted = self.session.start_over();
                restarted.unwrap_or_else(|failure| failure.report());
            }
            Err(Failure::OutputClosed) => return Err(Failure::OutputClosed),
            Err(failure) if self.input.is_terminal() || failure.is_passing() => failure.report(),
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    fn text(&self) -> String {
        let link = &self.session.link;
        if self.session.is_debugging() {
            return "lua debugger> ".into();
        }
        if !link.is_connected() {
            return "not connected> ".into();
        }
        let mut text = match link.address() {
            Address::Unix(path) => format!("redis {}", path.display()),
            address => quoting::printable(address.to_string().as_bytes()),
        };
        if link.db() != 0 {
            text += &format!("[{}]", link.db());
        }
        if link.state().in_transaction() {
            text += "(TX)";
        }
        if link.state().is_subscribed() {
            text += "(subscribed mode)";
        }
        text + "> "
    }

    fn run_line(&mut self, line: &[u8]) -> Result<Option<End>> {
        let words = self.split(line);
        self.input.remember(line, words.as_deref());
        let Some(words) = words else {
            return output::print_line("Invalid argument(s)").map(|()| None);
        };
        match (words::name(&words).as_str(), &words[..]) {
            (_, []) => {}
            ("quit" | "exit", _) => return Ok(Some(End::Quit)),
            ("restart", _) if self.can_restart => return Ok(Some(End::Restart)),
            ("restart", _) => output::print_line("Use 'restart' only in Lua debugging mode.")?,
            ("connect", [_, host, port]) => self.connect(host, port)?,
            ("clear", [_]) => output::print("\x1b[H\x1b[2J")?,
            (name, _) if name.starts_with(':') => self.set_preference(&words, "")?,
            _ => match repetition(&words) {
                (Some(times), command) => self.run_command(command, times)?,
                (None, _) => output::print_line("Invalid redis-cli repeat command option value.")?,
            },
        }
        Ok(None)
    }

    /// In the debugger, what follows `eval` is Lua and stays one word.
    fn split(&self, line: &[u8]) -> Option<Vec<Word>> {
        let code = (line.strip_prefix(b"eval ")).or_else(|| line.strip_prefix(b"e "));
        match code.filter(|_| self.session.is_debugging()) {
            Some(code) => Some(vec![b"eval".to_vec(), code.to_vec()]),
            None => quoting::split(line),
        }
    }

    fn run_command(&mut self, command: &[Word], times: i64) -> Result {
        if let Some(topic) = help::topic(command).filter(|_| !self.session.is_debugging()) {
            return self.help(topic);
        }
        if self.input.is_terminal() {
            self.notice_idle_disconnect();
        }
        let was_debugging = self.session.is_debugging();
        let start = Instant::now();
        self.session.run(command, times)?;
        let elapsed = start.elapsed();
        self.docs_are_stale |=
            self.docs.is_empty() && words::begins_with_any(command, &["auth", "hello"]);
        if elapsed >= SLOW
            && self.session.style.format.is_for_people()
            && !self.session.is_debugging()
        {
            output::print_line(format!("({:.2}s)", elapsed.as_secs_f64()))?;
        }
        if was_debugging && !self.session.link.is_connected() {
            self.session.link.open()?;
        }
        Ok(())
    }

    /// A server may close a connection while a person thinks. Unless that loses something, it need not fail a command.
    fn notice_idle_disconnect(&mut self) {
        let link = &self.session.link;
        let has_state = link.state().has_pending_work || link.state().is_subscribed();
        if link.is_connected() && !has_state && !self.session.is_debugging() {
            while let Ok(true) = self.session.print_arrived() {}
        }
    }

    fn connect(&mut self, host: &[u8], port: &[u8]) -> Result {
        let Some(port) = words::number(port) else {
            return output::print_line("Invalid server port.");
        };
        let address = Address::Tcp(String::from_utf8_lossy(host).into(), port);
        self.session.link.switch_server(address);
        self.docs_are_stale = true;
        self.session.start_over()
    }

    fn help(&mut self, topic: &[Word]) -> Result {
        if topic.is_empty() {
            return help::print_overview();
        }
        self.refresh_docs();
        match help::print(&self.docs, topic) {
            Err(Failure::Message(text)) => output::warn(text),
            other => other?,
        }
        Ok(())
    }

    /// Asks for the documentation if it is stale and the connection is free for a question of our own.
    fn refresh_docs(&mut self) {
        let link = &self.session.link;
        let is_busy = link.state().in_transaction() || link.state().is_subscribed();
        if self.docs_are_stale && link.is_connected() && !is_busy && !self.session.is_debugging() {
            self.docs = Rc::new(Docs::ask(&mut self.session.link));
            self.docs_are_stale = false;
            self.input.set_docs(Rc::clone(&self.docs));
        }
    }

    fn load_preferences(&mut self) -> Result {
        let path = dotfile("RCFILE", ".redisclirc");
        let text = path
            .and_then(|path| fs::read(path).ok())
            .unwrap_or_default();
        let lines = text.split(|&byte| byte == b'\n').filter_map(quoting::split);
        for words in lines.filter(|words| !words.is_empty()) {
            self.set_preference(&words, ".redisclirc: ")?;
        }
        Ok(())
    }

    /// `source` is put before a complaint.
    fn set_preference(&mut self, words: &[Word], source: &str) -> Result {
        let complain = |what: &str, word: &[u8]| {
            let word = quoting::printable(word);
            output::print_line(format!("{source}unknown redis-cli {what} '{word}'"))
        };
        match words {
            [set, name, ..] if words::is(set, ":set") => match name.to_ascii_lowercase().as_slice()
            {
                b"hints" => self.input.show_hints(true),
                b"nohints" => self.input.show_hints(false),
                _ => complain("preference", name)?,
            },
            [name, ..] => complain("internal command", name)?,
            [] => {}
        }
        Ok(())
    }
}

/// Splits off the number before a command: 1 if there is none, `None` if it is out of range.
fn repetition(words: &[Word]) -> (Option<i64>, &[Word]) {
    let is_integer = |word: &[u8]| match word {
        [b'+' | b'-', digits @ ..] if !digits.is_empty() => digits.iter().all(u8::is_ascii_digit),
        digits => digits.iter().all(u8::is_ascii_digit),
    };
    match words {
        [times, command @ ..] if !command.is_empty() && is_integer(times) => {
            (words::number(times).filter(|&times| times > 0), command)
        }
        _ => (Some(1), words),
    }
}

/// The file that the variable names, or else the one in the home directory. `/dev/null` means none.
fn dotfile(variable: &str, name: &str) -> Option<PathBuf> {
    let is_set = |value: &OsString| !value.is_empty();
    match variables::get(variable).filter(is_set) {
        Some(path) => (path != "/dev/null").then(|| path.into()),
        None => Some(PathBuf::from(env::var_os("HOME").filter(is_set)?).join(name)),
    }
}
