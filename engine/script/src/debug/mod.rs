//! The script debugger (SCRIPT DEBUG), compatible with `redis-cli --ldb`.
//! <https://redis.io/docs/latest/develop/interact/programmability/lua-debugging/>
//!
//! # Sessions
//!
//! After SCRIPT DEBUG YES or SYNC, an EVAL of the client is debugged. Its script runs in an interpreter of its own
//! with a line hook (`hook.rs`). Where it must stop, the hook puts its output into the [`Debugger`] and requests the
//! next debugger command from the driver, in the same way as `redis.call` requests a command. So a stopped script is
//! a suspended coroutine, and costs nothing. From then on each request of the client is a debugger command, and each
//! reply is an array of status lines. The last one ends with `<endsession>`; then the reply of EVAL follows, and the
//! connection is closed.
//!
//! Code from the `eval` command runs in its own Lua thread, since Lua calls no hook within a hook. So it can be
//! suspended and ended like any script.
//!
//! # Changes made by a debugged script
//!
//! With SYNC a session is like a script that runs for long: other clients get BUSY from its first line to its end.
//! Its changes are kept, however it ends, and are then journalled as one transaction. SCRIPT KILL ends a stopped
//! script even if it has written, like the debugger's `abort`.
//!
//! With YES, Redis runs the session in a forked process, whose changes are lost. Instead of a fork, a session here
//! has its own versions of the keys that its commands write (`engine/src/features/scripting/rollback.rs`). They replace the real
//! ones only while one of its commands runs, when nobody else can see them. Between commands the server works as if
//! there were no session: other clients are served, and may change the same keys, expire and save them. At the end
//! there is nothing to roll back. Only these differences from a fork are intended:
//!
//! - The session sees other clients' writes to keys that it has not written itself.
//! - Commands are refused that affect all keys (FLUSHALL, FLUSHDB, SWAPDB) or other servers (MIGRATE), and those for
//!   administrators; so are more than 10,000 changed keys, or more than 256 MB of them. None of this applies to SYNC.
//! - PUBLISH sends no message, and its reply counts only the subscribers of that very channel.
//!
//! Output is truncated at 16 MB, where Redis has no limit, and at most 64 MB can wait to be sent.

pub(super) mod hook;
mod show;
#[cfg(test)]
mod tests;

use alloc::format;
use alloc::vec::Vec;

use super::words::Words;
use show::human;

/// Most breakpoints of a session.
const MAX_BREAKPOINTS: usize = 64;

/// How many bytes of a value or reply are shown, unless the user changes it with `maxlen`.
const DEFAULT_LENGTH: usize = 256;

/// Most bytes of one line.
const MAX_LINE_BYTES: usize = 16 << 20;

/// Most bytes of lines that wait to be sent.
const MAX_PENDING_BYTES: usize = 64 << 20;

/// Most words of a command, and most bytes of a word.
const MAX_WORDS: usize = 1024;

/// How many lines `list` shows before and after the current one.
const CONTEXT: i64 = 5;

/// How many lines `whole` shows around line 1.
const EVERYTHING: i64 = 1_000_000;

/// Why a session ended before its script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The client sent an invalid command.
    Broken,
    /// The client disconnected: the script continues without a debugger.
    Gone,
}

/// What the hook must do for a debugger command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HookAction {
    /// End the script.
    Abort,
    /// Run the code in the scratch buffer.
    Evaluate,
    /// Continue the script.
    GoOn,
    /// Show the variable named in the scratch buffer.
    Print,
    /// Show all local variables.
    PrintAll,
    /// Execute the Redis command in the words after the first.
    Redis,
    /// Nothing, since the command is done.
    Stay,
    /// Show the call stack.
    Trace,
}

/// The part of a session that does not need Lua: where to stop, and the output.
#[derive(Debug, Default)]
pub struct Debugger {
    source: Vec<Vec<u8>>,
    breakpoints: Vec<i64>,
    /// Stop at the next line, and show all commands until then.
    step: bool,
    /// The script has called `redis.breakpoint()`.
    called: bool,
    /// The script has run for too long: stop wherever it is.
    overdue: bool,
    end: Option<End>,
    /// The next line to execute.
    line: i64,
    /// How many bytes of a value are shown; 0 for all.
    length: usize,
    /// The user was told that values are truncated.
    hinted: bool,
    lines: Vec<Vec<u8>>,
    waiting: usize,
    /// Input for some kinds of [`HookAction`].
    scratch: Vec<u8>,
}

impl Debugger {
    /// A session for a script with this source.
    pub fn new(script: &[u8]) -> Debugger {
        let is_end = |c: &u8| matches!(c, b'\r' | b'\n');
        let len = script.iter().rposition(|c| !is_end(c)).map_or(0, |i| i + 1);
        let lines = script[..len].split(|&c| c == b'\n');
        Debugger {
            // (An empty source has no lines.)
            source: lines.filter(|_| len > 0).map(<[u8]>::to_vec).collect(),
            step: true,
            length: DEFAULT_LENGTH,
            ..Debugger::default()
        }
    }

    /// Removes and returns the lines to show now.
    pub fn take_lines(&mut self) -> Vec<Vec<u8>> {
        self.waiting = 0;
        core::mem::take(&mut self.lines)
    }

    /// Whether the script's commands are shown.
    pub fn shows(&self) -> bool {
        self.step
    }

    /// Shows a line.
    pub(crate) fn say(&mut self, mut line: Vec<u8>) {
        line.truncate(MAX_LINE_BYTES);
        if self.waiting.saturating_add(line.len()) <= MAX_PENDING_BYTES {
            self.waiting += line.len() + size_of::<Vec<u8>>();
            self.lines.push(line);
        }
    }

    /// Shows a command that the script executes.
    pub fn show_command<'a>(&mut self, words: impl ExactSizeIterator<Item = &'a [u8]>) {
        const MOST: usize = 10;
        let mut line = b"<redis>".to_vec();
        let n = words.len();
        for word in words.take(MOST) {
            line.push(b' ');
            line.extend_from_slice(word);
        }
        if n > MOST {
            // (The number is one too low, as in Redis.)
            line.extend_from_slice(format!(" ... ({} more)", n - MOST - 1).as_bytes());
        }
        self.say(line);
    }

    /// Shows a reply, in RESP.
    pub fn show_reply(&mut self, reply: &[u8]) {
        let mut line = b"<reply> ".to_vec();
        human(&mut line, reply, self.room());
        self.say_value(line);
    }

    /// Shows the error of a refused command.
    pub fn show_error(&mut self, error: &[u8]) {
        self.say([b"<error> ", error].concat());
    }

    /// Stops the script, because it runs for too long.
    pub fn stop(&mut self) {
        self.overdue = !self.step;
    }

    /// The client disconnected: the script continues without a debugger.
    pub fn leave(&mut self) {
        self.end = Some(End::Gone);
    }

    /// Checks the words of the next command; returns false and ends the session if they are invalid.
    pub fn accept(&mut self, args: &[&[u8]]) -> bool {
        let fits = |word: &&[u8]| (1..=MAX_WORDS).contains(&word.len());
        let ok = args.len() <= MAX_WORDS && args.iter().all(fits);
        if !ok {
            self.end = Some(End::Broken);
        }
        ok
    }

    /// `redis.breakpoint()` was called.
    pub(super) fn call(&mut self) {
        self.called = true;
    }

    /// How many bytes of a value are needed at most.
    fn room(&self) -> usize {
        match self.length {
            0 => MAX_LINE_BYTES,
            length => length + 1,
        }
    }

    /// Shows a value, truncated to the length that the user has set.
    fn say_value(&mut self, mut line: Vec<u8>) {
        let cut = self.length > 0 && line.len() > self.length;
        if cut {
            line.truncate(self.length);
            line.extend_from_slice(b" ...");
        }
        self.say(line);
        if cut && !core::mem::replace(&mut self.hinted, true) {
            self.say(
                b"<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.".to_vec(),
            );
        }
    }

    /// Whether to stop before this line, or (`counted`) after a slice of instructions. If so, also shows the reason.
    fn arrive(&mut self, line: i64, counted: bool) -> bool {
        self.line = line;
        let point = self.called || self.breakpoints.contains(&line);
        let overdue = core::mem::take(&mut self.overdue);
        if !(self.step || point || (overdue && counted)) {
            return false;
        }
        let why = match (point, self.called) {
            (true, true) => "redis.breakpoint() called",
            (true, false) => "break point",
            (false, _) if overdue && !self.step => "timeout reached, infinite loop?",
            (false, _) => "step over",
        };
        self.step = false;
        self.called = false;
        self.say(format!("* Stopped at {line}, stop reason = {why}").into_bytes());
        self.show_line(line);
        true
    }

    fn show_line(&mut self, line: i64) {
        let current = self.line == line;
        let mark = match (current, self.breakpoints.contains(&line)) {
            (true, true) => "->#",
            (true, false) => "-> ",
            (false, true) => "  #",
            (false, false) => "   ",
        };
        let mut shown = format!("{mark}{line:<3} ").into_bytes();
        let index = usize::try_from(line).ok().and_then(|n| n.checked_sub(1));
        shown.extend_from_slice(match index.and_then(|i| self.source.get(i)) {
            Some(text) => super::c_text(text),
            None => b"<out of range source code line>",
        });
        self.say(shown);
    }

    fn list(&mut self, around: i64, context: i64) {
        let last = self.source.len() as i64;
        let from = around.saturating_sub(context).max(1);
        for line in from..=around.saturating_add(context).min(last) {
            self.show_line(line);
        }
    }

    /// Executes a debugger command, except for the part that the hook must do.
    fn command(&mut self, words: &Words) -> HookAction {
        let word = |i: usize| words.range(i..i + 1).next().unwrap_or_default();
        let n = words.len();
        let named = n > 0;
        let name = if named { super::c_text(word(0)) } else { b"" };
        let is = |long: &str| {
            named
                && (name.eq_ignore_ascii_case(long.as_bytes())
                    || name.eq_ignore_ascii_case(&long.as_bytes()[..1]))
        };
        if is("help") {
            HELP.iter()
                .for_each(|line| self.say(line.as_bytes().to_vec()));
        } else if is("step") || is("next") {
            self.step = true;
            return HookAction::GoOn;
        } else if is("continue") {
            return HookAction::GoOn;
        } else if is("trace") {
            return HookAction::Trace;
        } else if is("maxlen") {
            self.max_len((n == 2).then(|| number(word(1))));
        } else if is("break") {
            self.break_at(words.range(1..n));
        } else if is("eval") {
            self.scratch.clear();
            for (i, piece) in words.range(1..n).enumerate() {
                if i > 0 {
                    self.scratch.push(b' ');
                }
                self.scratch.extend_from_slice(piece);
            }
            return HookAction::Evaluate;
        } else if is("abort") {
            return HookAction::Abort;
        } else if n > 1 && is("redis") {
            return HookAction::Redis;
        } else if is("print") && n == 2 {
            self.scratch = super::c_text(word(1)).to_vec();
            return HookAction::Print;
        } else if is("print") {
            return HookAction::PrintAll;
        } else if is("list") {
            let around = (n > 1).then(|| number(word(1))).filter(|&line| line > 0);
            let context = if n > 2 { number(word(2)) } else { CONTEXT };
            self.list(around.unwrap_or(self.line), context);
        } else if is("whole") {
            self.list(1, EVERYTHING);
        } else {
            self.say(
                b"<error> Unknown Redis Lua debugger command or wrong number of arguments."
                    .to_vec(),
            );
        }
        HookAction::Stay
    }

    fn max_len(&mut self, length: Option<i64>) {
        const LEAST: usize = 60;
        if let Some(length) = length {
            self.hinted = true;
            self.length = match usize::try_from(length) {
                Ok(0) => 0,
                Ok(length) => length.max(LEAST),
                Err(_) => LEAST,
            };
        }
        self.say(match self.length {
            0 => b"<value> replies are unlimited.".to_vec(),
            length => format!("<value> replies are truncated at {length} bytes.").into_bytes(),
        });
    }

    fn break_at<'a>(&mut self, lines: impl ExactSizeIterator<Item = &'a [u8]>) {
        if lines.len() == 0 {
            if self.breakpoints.is_empty() {
                return self.say(b"No breakpoints set. Use 'b <line>' to add one.".to_vec());
            }
            self.say(format!("{} breakpoints set:", self.breakpoints.len()).into_bytes());
            for line in self.breakpoints.clone() {
                self.show_line(line);
            }
        }
        for word in lines {
            let Some(line) = reprise_value::number::parse_i64(word) else {
                self.say([b"Invalid argument:'", super::c_text(word), b"'"].concat());
                continue;
            };
            let known = |points: &[i64], line: i64| points.iter().position(|&p| p == line);
            match line {
                0 => {
                    self.breakpoints.clear();
                    self.say(b"All breakpoints removed.".to_vec());
                }
                ..0 => match known(&self.breakpoints, line.saturating_neg()) {
                    Some(i) => {
                        self.breakpoints.remove(i);
                        self.say(b"Breakpoint removed.".to_vec());
                    }
                    None => self.say(b"No breakpoint in the specified line.".to_vec()),
                },
                _ if self.breakpoints.len() == MAX_BREAKPOINTS => {
                    self.say(b"Too many breakpoints set.".to_vec());
                }
                _ if line > self.source.len() as i64
                    || known(&self.breakpoints, line).is_some() =>
                {
                    self.say(b"Wrong line number.".to_vec());
                }
                _ => {
                    self.breakpoints.push(line);
                    self.list(line, 1);
                }
            }
        }
    }
}

/// Parses a number as C's `atoi` does, ignoring what follows its digits.
fn number(word: &[u8]) -> i64 {
    let word = word.trim_ascii_start();
    let (sign, digits) = match word.split_first() {
        Some((b'-', rest)) => (-1, rest),
        Some((b'+', rest)) => (1, rest),
        _ => (1, word),
    };
    let digits = digits.iter().take_while(|c| c.is_ascii_digit());
    let value = digits.fold(0i64, |n, c| {
        n.saturating_mul(10).saturating_add(i64::from(c - b'0'))
    });
    sign * value.min(i64::from(i32::MAX))
}

const HELP: [&str; 30] = [
    "Redis Lua debugger help:",
    "[h]elp               Show this help.",
    "[s]tep               Run current line and stop again.",
    "[n]ext               Alias for step.",
    "[c]ontinue           Run till next breakpoint.",
    "[l]ist               List source code around current line.",
    "[l]ist [line]        List source code around [line].",
    "                     line = 0 means: current position.",
    "[l]ist [line] [ctx]  In this form [ctx] specifies how many lines",
    "                     to show before/after [line].",
    "[w]hole              List all source code. Alias for 'list 1 1000000'.",
    "[p]rint              Show all the local variables.",
    "[p]rint <var>        Show the value of the specified variable.",
    "                     Can also show global vars KEYS and ARGV.",
    "[b]reak              Show all breakpoints.",
    "[b]reak <line>       Add a breakpoint to the specified line.",
    "[b]reak -<line>      Remove breakpoint from the specified line.",
    "[b]reak 0            Remove all breakpoints.",
    "[t]race              Show a backtrace.",
    "[e]val <code>        Execute some Lua code (in a different callframe).",
    "[r]edis <cmd>        Execute a Redis command.",
    "[m]axlen [len]       Trim logged Redis replies and Lua var dumps to len.",
    "                     Specifying zero as <len> means unlimited.",
    "[a]bort              Stop the execution of the script. In sync",
    "                     mode dataset changes will be retained.",
    "",
    "Debugger functions you can call from Lua scripts:",
    "redis.debug()        Produce logs in the debugger console.",
    "redis.breakpoint()   Stop execution like if there was a breakpoint in the",
    "                     next line of code.",
];
