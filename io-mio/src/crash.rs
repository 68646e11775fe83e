//! Crash reports: after a panic or a fatal signal, a report in Redis's format is written to the log, and the process
//! ends.
//!
//! ```text
//! === REDIS BUG REPORT START: Cut & paste starting from here ===
//! what happened: the panic's message, or the signal, its code and address
//! ------ STACK TRACE ------          first addresses only, which always works; then with names
//! ------ INFO OUTPUT ------          with the clients and the last command, read from the engine as it is
//! === REDIS BUG REPORT END. …
//! ```
//!
//! The thread that crashed writes the report, on a separate stack. If it crashes again, the second signal ends the
//! process; if it hangs, an alarm does. The engine is read only if its own thread crashed, so nobody changes it
//! meanwhile.
//!
//! SIGALRM logs the stack, and the server continues. It is sent by a user, or by the timer that `watchdog-period` sets
//! for each turn of the poll loop.
#![allow(unsafe_code)]

use crate::log::Logger;
use reprise_engine::Crash;
use reprise_engine::config::Config;
use reprise_record::Recorded;
use rustix::fs::{Mode, OFlags};
use std::ffi::{CString, c_int, c_void};
use std::fmt::Write;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd};
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// Signals that end the process after a report.
const FATAL: [c_int; 5] = [
    libc::SIGSEGV,
    libc::SIGBUS,
    libc::SIGFPE,
    libc::SIGILL,
    libc::SIGABRT,
];
/// The codes of a signal from kill(2) and its like.
#[cfg(target_os = "linux")]
const SENT_BY_A_PROCESS: &[c_int] = &[libc::SI_USER, libc::SI_TKILL];
#[cfg(not(target_os = "linux"))]
const SENT_BY_A_PROCESS: &[c_int] = &[0];
/// Size of the stack for the report.
const STACK: usize = 512 * 1024;
/// Time limit for writing a report, in seconds.
const REPORT_TIMEOUT_S: u32 = 20;
/// Maximum number of stack frames in a report: an endless recursion would fill the disk.
const FRAMES: usize = 100;

static LOG: OnceLock<Arc<Logger>> = OnceLock::new();
/// The log's path as a C string; empty for standard output.
static PATH: OnceLock<CString> = OnceLock::new();
static ENGINE: AtomicPtr<Recorded> = AtomicPtr::new(ptr::null_mut());
/// The engine's thread, as a `pthread_t`.
static ENGINE_THREAD: AtomicUsize = AtomicUsize::new(0);
static REPORTING: AtomicBool = AtomicBool::new(false);
static EXIT_ON_PANIC: AtomicBool = AtomicBool::new(false);
static HIDES_USER_DATA: AtomicBool = AtomicBool::new(false);

/// Installs the panic hook, and the signal handlers if they are enabled. To be called once, on the engine's thread.
pub(crate) fn install(config: &Config, log: &Arc<Logger>) {
    let _ = LOG.set(Arc::clone(log));
    let _ = PATH.set(CString::new(config.logfile.as_str()).unwrap_or_default());
    ENGINE_THREAD.store(this_thread(), Ordering::Relaxed);
    load_tracer();
    use_own_stack();
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let thread = thread.name().unwrap_or("?");
        // A message that is no literal may quote data.
        let is_hidden = HIDES_USER_DATA.load(Ordering::Relaxed) && !panic.payload().is::<&str>();
        let panic = match panic.location() {
            Some(place) if is_hidden => format!("panicked at {place}:\n*redacted*"),
            _ => panic.to_string(),
        };
        end_in_panic(&format!(
            "Reprise {} broke in its thread '{thread}'\n{panic}",
            env!("CARGO_PKG_VERSION")
        ));
    }));
    handle(libc::SIGALRM, on_alarm, libc::SA_RESTART);
    configure(config);
}

/// Applies `crash-log-enabled`, `use-exit-on-panic` and `hide-user-data-from-log`.
pub(crate) fn configure(config: &Config) {
    EXIT_ON_PANIC.store(config.use_exit_on_panic, Ordering::Relaxed);
    HIDES_USER_DATA.store(config.hide_user_data_from_log, Ordering::Relaxed);
    for signal in FATAL {
        if config.crash_log_enabled {
            handle(
                signal,
                on_fatal_signal,
                libc::SA_RESETHAND | libc::SA_NODEFER,
            );
        } else {
            // SAFETY: SIG_DFL needs no handler.
            unsafe { libc::signal(signal, libc::SIG_DFL) };
        }
    }
}

/// Sets the engine that a report reads, and whose recording it ends. It must not move before [`clear_engine`].
pub(crate) fn set_engine(engine: &mut Recorded) {
    ENGINE.store(engine, Ordering::Relaxed);
}

/// The engine is about to be dropped.
pub(crate) fn clear_engine() {
    ENGINE.store(ptr::null_mut(), Ordering::Relaxed);
}

/// Logs `text` when the signal arrives while the flag is set.
pub(crate) fn log_on_signal(
    signal: c_int,
    flag: Arc<AtomicBool>,
    text: &'static str,
) -> io::Result<()> {
    let say = move || {
        if flag.load(Ordering::Relaxed) {
            write_raw(text.as_bytes());
            write_raw(b"\n");
        }
    };
    // SAFETY: the handler only reads a flag and makes system calls.
    unsafe { signal_hook::low_level::register(signal, say) }.map(drop)
}

/// Sends SIGALRM in `period_ms`; 0 cancels it.
pub(crate) fn set_timer(period_ms: u32) {
    let timer = libc::itimerval {
        it_interval: libc::timeval {
            tv_sec: 0,
            tv_usec: 0,
        },
        it_value: libc::timeval {
            tv_sec: libc::time_t::from(period_ms as i32 / 1000),
            tv_usec: libc::suseconds_t::from(period_ms as i32 % 1000 * 1000),
        },
    };
    // SAFETY: `timer` is a valid value.
    unsafe { libc::setitimer(libc::ITIMER_REAL, &timer, ptr::null_mut()) };
}

/// Crashes as a DEBUG command asks for.
pub(crate) fn crash_on_purpose(how: Crash) {
    match how {
        Crash::Assert => end_in_panic("=== ASSERTION FAILED ===\n==> '1 == 2' is not true"),
        Crash::Panic => end_in_panic(
            "------------------------------------------------\n\
             !!! Software Failure. Press left mouse button to continue\n\
             Guru Meditation: called by Unit Test\n\
             ------------------------------------------------",
        ),
        // SAFETY: none; the crash is intended.
        Crash::Segfault => unsafe { (16 as *mut u8).write_volatile(b'x') },
    }
}

fn end_in_panic(words: &str) {
    if !REPORTING.swap(true, Ordering::Relaxed) {
        report(words, "");
    }
    if EXIT_ON_PANIC.load(Ordering::Relaxed) {
        std::process::exit(1);
    }
    std::process::abort();
}

/// Writes the report.
fn report(words: &str, details: &str) {
    let Some(log) = LOG.get() else {
        return;
    };
    log.raw("\n\n=== REDIS BUG REPORT START: Cut & paste starting from here ===\n");
    for line in words.lines() {
        log.warning(line);
    }
    log.raw(details);
    log.raw("\n------ STACK TRACE ------\nBacktrace:\n");
    trace();
    log.raw(&format!(
        "\n{}\n------ STACK TRACE DONE ------\n",
        named_frames()
    ));
    let engine = ENGINE.load(Ordering::Relaxed);
    if !engine.is_null() && this_thread() == ENGINE_THREAD.load(Ordering::Relaxed) {
        // SAFETY: the engine has not moved, and this is its thread, so nobody changes it now. It may be in the middle
        // of a change: then the output may be wrong, or a second crash ends the process.
        // What was interrupted never goes on.
        let engine = unsafe { &mut *engine };
        if let Some(path) = engine.end_recording() {
            let path = path.display();
            log.raw(&format!(
                "\n------ RECORDING ------\nWhat led here is in {path}. To see it: reprise replay {path} --changes\n"
            ));
        }
        log.raw(&engine.crash_report());
    }
    log.raw(&format!(
        "\n------ VERSION ------\nReprise {} (Redis {} compatible), {} bits, pid {}\n\
         \n=== REDIS BUG REPORT END. Make sure to include from START to END. ===\n\n\
         \x20      Please report the crash with the log above, and say which client libraries and commands were in use.\n\n",
        env!("CARGO_PKG_VERSION"),
        reprise_engine::REDIS_VERSION,
        usize::BITS,
        std::process::id()
    ));
}

/// The functions on the stack, innermost first, with their source locations.
fn named_frames() -> String {
    let (mut text, mut frames) = (String::new(), 0);
    backtrace::trace(|frame| {
        let mut named = false;
        backtrace::resolve_frame(frame, |symbol| {
            named = true;
            let name = symbol.name().map(|name| format!("{name:#}"));
            let _ = writeln!(text, "{frames:4}: {}", name.as_deref().unwrap_or("?"));
            if let (Some(file), Some(line)) = (symbol.filename(), symbol.lineno()) {
                let _ = writeln!(text, "             at {}:{line}", file.display());
            }
        });
        if !named {
            let _ = writeln!(text, "{frames:4}: {:?}", frame.ip());
        }
        frames += 1;
        frames < FRAMES
    });
    if frames == FRAMES {
        text += "      and more\n";
    }
    text
}

/// The handler of fatal signals.
extern "C" fn on_fatal_signal(signal: c_int, info: *mut libc::siginfo_t, _: *mut c_void) {
    if !REPORTING.swap(true, Ordering::Relaxed) {
        // SAFETY: the default action ends the process, and the other call only sets a timer.
        unsafe {
            libc::signal(libc::SIGALRM, libc::SIG_DFL);
            libc::alarm(REPORT_TIMEOUT_S);
        }
        // SAFETY: the kernel passes a pointer that is valid until the handler returns.
        let (code, address, pid, uid) = unsafe {
            let info = &*info;
            (
                info.si_code,
                info.si_addr() as usize,
                info.si_pid(),
                info.si_uid(),
            )
        };
        let mut details = String::new();
        if SENT_BY_A_PROCESS.contains(&code) {
            let _ = writeln!(details, "Killed by PID: {pid}, UID: {uid}");
        } else {
            let _ = writeln!(details, "Accessing address: {address:#x}");
        }
        let words = format!(
            "Reprise {} crashed by signal: {signal}, si_code: {code}",
            env!("CARGO_PKG_VERSION")
        );
        report(&words, &details);
    }
    // SAFETY: the default action is restored, and ends the process as the signal should.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::raise(signal);
    }
}

/// The handler of SIGALRM: logs the stack of the engine's thread. It makes system calls only.
extern "C" fn on_alarm(signal: c_int, info: *mut libc::siginfo_t, _: *mut c_void) {
    if this_thread() != ENGINE_THREAD.load(Ordering::Relaxed) {
        let thread = ENGINE_THREAD.load(Ordering::Relaxed);
        // SAFETY: no pointers are passed. The engine's thread lives as long as the process.
        unsafe { libc::pthread_kill(thread as libc::pthread_t, signal) };
        return;
    }
    // SAFETY: the kernel passes a pointer that is valid until the handler returns.
    let by_timer = unsafe { (*info).si_pid() == 0 };
    write_raw(if by_timer {
        b"\n--- WATCHDOG TIMER EXPIRED ---\n"
    } else {
        b"\nReceived SIGALRM\n"
    });
    let engine = ENGINE.load(Ordering::Relaxed);
    if !engine.is_null() {
        // SAFETY: the engine has not moved, and this is its thread. Only two words are read, which are written together
        // when a command starts.
        if let Some(command) = unsafe { &*engine }.current_command() {
            write_raw(b"Last command: ");
            write_raw(command.as_bytes());
            write_raw(b"\n");
        }
    }
    write_raw(b"Backtrace:\n");
    trace();
    write_raw(b"--------\n");
}

/// The first call of backtrace(3) loads a library, which a signal handler must not do.
#[cfg(target_env = "gnu")]
fn load_tracer() {
    let mut frames = [ptr::null_mut(); 1];
    // SAFETY: there is room for one frame.
    unsafe { libc::backtrace(frames.as_mut_ptr(), 1) };
}

/// Other C libraries have no backtrace(3).
#[cfg(not(target_env = "gnu"))]
fn load_tracer() {}

/// Other C libraries have no backtrace(3).
#[cfg(not(target_env = "gnu"))]
fn trace() {}

/// Writes the addresses on the stack, with symbols as far as they can be found without allocating.
#[cfg(target_env = "gnu")]
fn trace() {
    use std::os::fd::AsRawFd;
    with_log(|log| {
        let mut frames = [ptr::null_mut(); FRAMES];
        // SAFETY: the buffer has room for `FRAMES` frames, and only those that were written are read.
        unsafe {
            let n = libc::backtrace(frames.as_mut_ptr(), FRAMES as c_int);
            libc::backtrace_symbols_fd(frames.as_ptr(), n, log.as_raw_fd());
        }
    });
}

fn write_raw(bytes: &[u8]) {
    // Errors are ignored: there is nowhere to report them.
    with_log(|log| {
        let _ = rustix::io::write(log, bytes);
    });
}

/// Opens the log for a signal handler, with system calls only.
fn with_log(write: impl FnOnce(BorrowedFd<'_>)) {
    match PATH.get().filter(|path| !path.is_empty()) {
        None => write(rustix::stdio::stdout()),
        Some(path) => {
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::APPEND | OFlags::CLOEXEC;
            if let Ok(file) = rustix::fs::open(path.as_c_str(), flags, Mode::from_raw_mode(0o644)) {
                write(file.as_fd());
            }
        }
    }
}

fn this_thread() -> usize {
    // SAFETY: this call cannot fail, and a signal handler may make it.
    unsafe { libc::pthread_self() as usize }
}

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

fn handle(signal: c_int, handler: Handler, flags: c_int) {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: zero is a valid sigaction (with an empty mask); the handler has the signature that SA_SIGINFO requires.
    unsafe {
        let action = action.assume_init_mut();
        action.sa_sigaction = handler as *const () as usize;
        action.sa_flags = flags | libc::SA_SIGINFO | libc::SA_ONSTACK;
        libc::sigaction(signal, action, ptr::null_mut());
    }
}

/// Signal handlers of this thread use a separate stack, so that a stack overflow can be reported, too.
fn use_own_stack() {
    let stack = Box::leak(vec![0u8; STACK].into_boxed_slice());
    let given = libc::stack_t {
        ss_sp: stack.as_mut_ptr().cast(),
        ss_flags: 0,
        ss_size: STACK,
    };
    // SAFETY: this memory is never freed or used otherwise.
    unsafe { libc::sigaltstack(&given, ptr::null_mut()) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deep_stacks_are_truncated() {
        #[inline(never)]
        fn deep(levels: usize) -> String {
            match levels {
                0 => named_frames(),
                _ => std::hint::black_box(deep(levels - 1)),
            }
        }
        assert!(deep(0).contains("deep_stacks_are_truncated"));
        let text = deep(10 * FRAMES);
        assert!(
            text.contains("deep") && text.ends_with("and more\n"),
            "{text}"
        );
        assert!(text.lines().count() < 4 * FRAMES);
    }
}
