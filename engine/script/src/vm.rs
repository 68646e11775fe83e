//! The interpreter, which works like a process: it gets jobs and returns requests.
//!
//! The Lua state lives inside one coroutine with its own C stack, so it can be suspended and resumed anywhere: in a
//! `pcall`, in a metamethod, in the comparison of a sort. It is never accessed from outside; data is exchanged
//! through [`Io`].

use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult, Yielder};
use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, StdLib, Table, Value, VmState};

use super::debug::Debugger;
use super::random::Lrand48;
use super::words::Words;
use super::{MEMORY_LIMIT, SLICE, api, convert, sandbox, shim};
use reprise_base::face::LogLevel;

/// Size of the coroutine's stack in bytes: Lua nests up to 200 C calls, each with buffers of up to 8 KiB, and a
/// library 2,000 levels of tables, with some KiB each in a build without optimisation. Only what is used takes memory.
const STACK: usize = 16 << 20;

/// This much memory of the interpreter of functions is for its code and garbage, and does not count as state that they keep.
const UNCOUNTED_BYTES: usize = 4 << 20;

/// What an interpreter is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Scripts of EVAL.
    Eval,
    /// Function libraries.
    Functions,
}

/// A job for an interpreter.
#[derive(Debug)]
pub enum Job {
    /// Compile a script → [`Outcome::Compiled`].
    Compile(Vec<u8>),
    /// Run a library's code → [`Outcome::Loaded`].
    Load(Vec<u8>),
    /// Call a function with the words in [`Io::words`] → [`Outcome::Done`].
    Run {
        /// The function's number.
        function: u32,
        /// How many of the words are keys; they come first.
        keys: usize,
        /// Whether the client uses RESP3.
        resp3: bool,
    },
    /// Delete functions → [`Outcome::Ready`].
    Forget(Vec<u32>),
    /// End the interpreter.
    Exit,
}

/// A function registered by a library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    /// The function's name.
    pub name: Vec<u8>,
    /// The function's description.
    pub description: Option<Vec<u8>>,
    /// See [`super::flag`].
    pub flags: u32,
    /// The function's number in the interpreter.
    pub function: u32,
}

/// The result of a job.
#[derive(Debug)]
pub enum Outcome {
    /// Ready for a job.
    Ready,
    /// The function's number, or the compile error.
    Compiled(Result<u32, Vec<u8>>),
    /// The library's functions, or the error.
    Loaded(Result<Vec<Declared>, Vec<u8>>),
    /// The reply is in [`Io::reply`]; or the error, with its code.
    Done(Finished),
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finished {
    /// With a reply in RESP.
    Reply,
    /// With an error.
    Error {
        /// The statistics include it already.
        counted: bool,
        /// The text contains source and line; the driver must insert the script's name.
        located: bool,
    },
}

/// What an interpreter returns.
#[derive(Debug)]
pub enum Event {
    /// The job is done.
    Outcome(Outcome),
    /// Execute the command in [`Io::words`], and store its reply in [`Io::reply`].
    Command,
    /// Check whether the user may run the command in [`Io::words`]; the reply is an integer, or an error.
    MayRun,
    /// The script asks for the time: set [`Io::clock_us`].
    Clock,
    /// A slice of instructions was executed; the script can continue.
    Slice,
    /// A debugged script has stopped. Send the lines in [`Io::debugger`], and put the next debugger command into
    /// [`Io::words`].
    Stopped,
}

/// How an interpreter is resumed.
#[derive(Debug)]
pub(super) enum Resume {
    Job(Job),
    Continue,
}

/// The data exchanged with an interpreter.
#[derive(Debug)]
pub struct Io {
    /// The words of a command, or the keys and arguments of a call.
    pub words: RefCell<Words>,
    /// A reply in RESP, or an error without the leading `-`.
    pub reply: RefCell<Vec<u8>>,
    /// Errors nested in a reply that the statistics do not include yet, possibly truncated.
    pub errors: RefCell<Words>,
    /// Whether the script gets replies in RESP3.
    pub resp3: Cell<bool>,
    /// Where the script's writes are propagated to: 1 for the append-only file, 2 for the replicas, 3 for both.
    pub replicate: Cell<u8>,
    /// The reason why the script must end as soon as possible, if it must.
    pub ended: Cell<Option<&'static str>>,
    /// The time that `os.clock` returns, in monotonic microseconds.
    pub clock_us: Cell<u64>,
    /// Lines for the log.
    pub log: RefCell<Vec<(LogLevel, Vec<u8>)>>,
    /// The lowest level of lines for the log.
    pub verbosity: Cell<LogLevel>,
    /// Memory of the Lua state in bytes.
    pub memory: Cell<usize>,
    /// By how many bytes the next script, or the code of the next library, may let the Lua state grow, if that is less than `MEMORY_LIMIT`.
    pub allowed_bytes: Cell<usize>,
    /// The debugger's session, if scripts are debugged.
    pub debugger: RefCell<Option<Debugger>>,
    /// Whether a script is running, and not, for example, a library's code.
    pub(super) running: Cell<bool>,
    pub(super) random: Cell<Lrand48>,
    /// Steps of pattern matching, and of libraries' work, until the next pause.
    pub(super) search_steps: Cell<u32>,
    /// Functions that the current library has registered so far.
    pub(super) declared: RefCell<Option<Registered>>,
}

/// The functions of a library that is being loaded, in order, and their names.
#[derive(Debug, Default)]
pub(super) struct Registered {
    pub functions: Vec<(Declared, Function)>,
    pub names: BTreeSet<Vec<u8>>,
}

impl Io {
    /// The limit of the running script's memory in Lua, and that of each buffer outside.
    #[inline]
    pub(super) fn memory_limit(&self) -> usize {
        self.allowed_bytes.get().min(MEMORY_LIMIT)
    }

    /// About the memory of what functions keep in their libraries' variables. Lua counts its many small blocks without their
    /// padding, which adds up to a half.
    #[inline]
    pub fn kept_bytes(&self) -> usize {
        self.memory.get().saturating_sub(UNCOUNTED_BYTES) / 2 * 3
    }

    /// Empties [`Io::reply`], and frees what a large reply needed.
    pub fn clear_reply(&self) {
        const KEEP: usize = 64 * 1024;
        let mut reply = self.reply.borrow_mut();
        reply.clear();
        reply.shrink_to(KEEP);
    }
}

/// A Lua interpreter, which works like a process: it gets jobs and returns requests.
pub struct Vm {
    process: Coroutine<Resume, Event, (), DefaultStack>,
    /// The data exchanged with it.
    pub io: Rc<Io>,
    /// The state of `math.random` when the last job began.
    random_at_start: Lrand48,
}

impl core::fmt::Debug for Vm {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Vm")
            .field("io", &self.io)
            .finish_non_exhaustive()
    }
}

impl Vm {
    /// Creates an interpreter.
    ///
    /// # Errors
    /// Out of memory.
    pub fn new(kind: Kind) -> Result<Vm, String> {
        Vm::with(kind, None, STACK)
    }

    /// Creates an interpreter for a debugged script of EVAL.
    ///
    /// # Errors
    /// Out of memory.
    pub fn debugging(debugger: Debugger) -> Result<Vm, String> {
        // Code from the debugger's `eval` command can nest as deeply again.
        Vm::with(Kind::Eval, Some(debugger), 2 * STACK)
    }

    fn with(kind: Kind, debugger: Option<Debugger>, stack: usize) -> Result<Vm, String> {
        let stack = DefaultStack::new(stack).map_err(|e| alloc::format!("{e}"))?;
        let io = Rc::new(Io {
            words: RefCell::default(),
            reply: RefCell::default(),
            errors: RefCell::default(),
            resp3: Cell::new(false),
            replicate: Cell::new(3),
            ended: Cell::new(None),
            clock_us: Cell::new(0),
            log: RefCell::default(),
            verbosity: Cell::new(LogLevel::Notice),
            memory: Cell::new(0),
            allowed_bytes: Cell::new(MEMORY_LIMIT),
            debugger: RefCell::new(debugger),
            running: Cell::new(false),
            random: Cell::new(Lrand48::default()),
            search_steps: Cell::new(SLICE),
            declared: RefCell::default(),
        });
        let shared = Rc::clone(&io);
        let process = Coroutine::with_stack(stack, move |yielder, first| {
            run_jobs(kind, &shared, yielder, first);
        });
        Ok(Vm {
            process,
            io,
            random_at_start: Lrand48::default(),
        })
    }

    /// Starts a job. The previous one must be done.
    pub fn start(&mut self, job: Job) -> Event {
        self.random_at_start = self.io.random.get();
        self.resume(Resume::Job(job))
    }

    /// Resumes it after any event except [`Event::Outcome`].
    #[inline]
    pub fn go_on(&mut self) -> Event {
        self.resume(Resume::Continue)
    }

    /// Ends the running script without a reply, and leaves nothing of it for the next.
    pub fn give_up(&mut self) {
        self.io.ended.set(Some(KILLED));
        while !matches!(self.go_on(), Event::Outcome(_)) {}
        self.io.random.set(self.random_at_start);
        self.io.errors.borrow_mut().clear();
        self.io.clear_reply();
    }

    #[inline]
    fn resume(&mut self, resume: Resume) -> Event {
        match self.process.resume(resume) {
            CoroutineResult::Yield(event) => event,
            CoroutineResult::Return(()) => Event::Outcome(Outcome::Ready),
        }
    }
}

impl Drop for Vm {
    /// Ends the coroutine: its stack cannot be freed while it is in use.
    fn drop(&mut self) {
        self.io.ended.set(Some(KILLED));
        while !self.process.done() {
            let _ = self.process.resume(Resume::Job(Job::Exit));
        }
    }
}

/// The process, as seen from inside the coroutine.
pub(super) struct Process<'a> {
    pub io: &'a Io,
    pub yielder: &'a Yielder<Resume, Event>,
}

impl Process<'_> {
    /// Sends an event to the driver, and waits until it resumes us.
    ///
    /// # Errors
    /// The reason why the script must end.
    #[inline]
    pub(crate) fn wait(&self, event: Event) -> Result<(), &'static str> {
        let end = || self.io.ended.get().map_or(Ok(()), Err);
        end()?;
        self.yielder.suspend(event);
        end()
    }

    /// Counts [work](super::work) of `bytes` bytes, and ends each slice that it uses up.
    ///
    /// # Errors
    /// The reason why the script must end.
    #[inline]
    pub(crate) fn count_work(&self, bytes: usize) -> Result<(), &'static str> {
        let (mut steps, mut left) = (bytes / 16, self.io.search_steps.get() as usize);
        while steps >= left {
            (steps, left) = (steps - left, SLICE as usize);
            self.wait(Event::Slice)?;
        }
        self.io.search_steps.set((left - steps) as u32);
        Ok(())
    }

    /// Shows an error that the script gets, if it is being debugged line by line.
    pub(crate) fn show_error(&self, text: &[u8]) {
        let mut debugger = self.io.debugger.borrow_mut();
        if let Some(debugger) = debugger.as_mut().filter(|debugger| debugger.shows()) {
            debugger.show_error(text);
        }
    }
}

/// The error of a script that was ended by SCRIPT KILL.
pub const KILLED: &str = "Script killed by user with SCRIPT KILL...";

/// The error of a debugged script whose client has disconnected.
pub const TIMEOUT: &str = "timeout during Lua debugging with client closing connection";

/// The coroutine's main loop: executes one job after the other.
fn run_jobs(kind: Kind, io: &Rc<Io>, yielder: &Yielder<Resume, Event>, first: Resume) {
    let process = Process { io, yielder };
    let next = Cell::new(Some(first));
    let failed = match state(Rc::clone(io)) {
        Ok(lua) => lua
            .scope(|scope| {
                let functions = lua.create_table()?;
                let sandbox = api::install(kind, &lua, scope, &process, &functions)?;
                let mut interpreter = Interpreter {
                    kind,
                    lua: &lua,
                    sandbox,
                    functions,
                    numbers: 0,
                };
                // Lua has its own limit, which counts blocks without their padding. With any limit, `mlua` expects
                // allocations to fail.
                lua.set_memory_limit(2 * MEMORY_LIMIT)?;
                loop {
                    let outcome = match next.take() {
                        Some(Resume::Job(Job::Exit)) => return Ok(()),
                        Some(Resume::Job(job)) => interpreter.execute(&process, job),
                        Some(Resume::Continue) | None => Outcome::Ready,
                    };
                    io.memory.set(interpreter.memory());
                    next.set(Some(yielder.suspend(Event::Outcome(outcome))));
                }
            })
            .err(),
        Err(error) => Some(error),
    };
    let Some(failed) = failed else { return };
    // Without a Lua state every job fails with this error.
    let text = alloc::format!("{failed}").into_bytes();
    loop {
        let outcome = match next.take() {
            Some(Resume::Job(Job::Exit)) => return,
            Some(Resume::Job(Job::Compile(_))) => Outcome::Compiled(Err(text.clone())),
            Some(Resume::Job(Job::Load(_))) => Outcome::Loaded(Err(text.clone())),
            _ => Outcome::Ready,
        };
        next.set(Some(yielder.suspend(Event::Outcome(outcome))));
    }
}

/// [`Io::memory_limit`], for functions that have only the state.
pub(super) fn memory_limit(lua: &Lua) -> usize {
    (lua.app_data_ref::<Rc<Io>>()).map_or(MEMORY_LIMIT, |io| io.memory_limit())
}

/// A Lua state with the libraries that Redis has, and a hook that suspends it.
fn state(io: Rc<Io>) -> mlua::Result<Lua> {
    let libraries = StdLib::TABLE | StdLib::STRING | StdLib::MATH;
    let lua = Lua::new_with(libraries, LuaOptions::default())?;
    lua.set_app_data(Rc::clone(&io));
    if io.debugger.borrow().is_some() {
        // The debugger has a hook of its own.
        return Ok(lua);
    }
    let triggers = HookTriggers::new().every_nth_instruction(SLICE);
    lua.set_global_hook(triggers, move |lua, _| {
        let slice = lua.named_registry_value::<Function>(api::SLICE_FUNCTION);
        // If C calls are nested too deeply for this one, end the script: it might run for ever.
        let ended = slice.and_then(|slice| slice.call::<()>(()));
        ended.inspect_err(|_| {
            if io.ended.get().is_none() {
                io.ended.set(Some("C stack overflow"));
            }
        })?;
        Ok(VmState::Continue)
    })?;
    Ok(lua)
}

/// The Lua state and the compiled functions.
struct Interpreter<'a> {
    kind: Kind,
    lua: &'a Lua,
    sandbox: sandbox::Sandbox,
    /// Functions by number. They are in a table because `mlua` can hold only few handles.
    functions: Table,
    /// The last number given to a function.
    numbers: u32,
}

impl Interpreter<'_> {
    fn execute(&mut self, process: &Process<'_>, job: Job) -> Outcome {
        match job {
            Job::Compile(code) => Outcome::Compiled(
                self.compile(&code, "@user_script")
                    .and_then(|f| self.store_function(f)),
            ),
            Job::Load(code) => {
                let loaded = self.load(process.io, &code);
                self.collect_if_grown(process.io);
                Outcome::Loaded(loaded)
            }
            Job::Run {
                function,
                keys,
                resp3,
            } => Outcome::Done(self.run(process, function, keys, resp3)),
            Job::Forget(functions) => {
                for number in functions {
                    let _ = self.functions.raw_set(number, Value::Nil);
                }
                if self.kind == Kind::Functions && self.memory() > UNCOUNTED_BYTES {
                    let _ = self.lua.gc_collect();
                }
                Outcome::Ready
            }
            Job::Exit => Outcome::Ready,
        }
    }

    /// Bytes of the state, without the spare blocks that it keeps.
    fn memory(&self) -> usize {
        self.sandbox.runner.memory()
    }

    fn store_function(&mut self, function: Function) -> Result<u32, Vec<u8>> {
        self.numbers += 1;
        let kept = self.functions.raw_set(self.numbers, function);
        kept.map_err(|error| alloc::format!("{error}").into_bytes())?;
        Ok(self.numbers)
    }

    fn compile(&self, code: &[u8], name: &str) -> Result<Function, Vec<u8>> {
        // While Lua compiles it holds on to the name too late (CVE-2025-49844): so the name is kept here.
        let _kept = self.lua.create_string(name).ok();
        let chunk = self.lua.load(code).set_name(name).set_mode(ChunkMode::Text);
        chunk.into_function().map_err(|error| match error {
            mlua::Error::SyntaxError { message, .. } => message.into_bytes(),
            other => alloc::format!("{other}").into_bytes(),
        })
    }

    /// Runs a library's code; keeps its functions if that succeeds.
    fn load(&mut self, io: &Io, code: &[u8]) -> Result<Vec<Declared>, Vec<u8>> {
        // Loading leaves several times more garbage than it keeps, and is rare enough to pay for collecting it.
        const GC_STEP_KBYTES: i32 = 16;
        let _ = shim::collect(self.lua, GC_STEP_KBYTES);
        io.ended.set(None);
        let body = self
            .compile(code, "@user_function")
            .map_err(|why| [b"Error compiling function: ", &why[..]].concat())?;
        *io.declared.borrow_mut() = Some(Registered::default());
        self.sandbox.runner.limit_growth(io.memory_limit());
        let ended = self.sandbox.load(&body);
        self.sandbox.runner.limit_growth(MEMORY_LIMIT);
        let declared = io.declared.borrow_mut().take().unwrap_or_default();
        let failed = match ended {
            Ok((true, _)) => None,
            Ok((false, error)) => Some(convert::failure(&error)),
            Err(error) => Some(alloc::format!("ERR {error}").into_bytes()),
        };
        if let Some(why) = failed {
            return Err([b"Error registering functions: ", &why[..]].concat());
        }
        let number = |(mut declared, function): (Declared, Function)| {
            if function.info().num_upvalues > 0 {
                declared.flags |= super::flag::HAS_UPVALUES;
            }
            declared.function = self.store_function(function)?;
            Ok(declared)
        };
        declared.functions.into_iter().map(number).collect()
    }

    fn run(&mut self, process: &Process<'_>, function: u32, keys: usize, resp3: bool) -> Finished {
        let io = process.io;
        io.ended.set(None);
        io.resp3.set(false);
        io.replicate.set(3);
        // Each script has a whole slice. So a short one is never suspended, and the order of requests does not depend on how
        // much work earlier ones were.
        io.search_steps.set(SLICE);
        io.running.set(true);
        let finished = self.sandbox.runner.run(process, function, keys, resp3);
        io.running.set(false);
        self.collect_if_grown(io);
        finished
    }

    /// Frees the garbage of a job that has used much of its memory.
    fn collect_if_grown(&self, io: &Io) {
        let much = (io.memory.get() + io.memory_limit() / 4).min(MEMORY_LIMIT / 8);
        if self.memory() >= much {
            let _ = self.lua.gc_collect();
        }
    }
}
