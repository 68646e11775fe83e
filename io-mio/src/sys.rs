//! Functions of the operating system and the C library that the standard library lacks.
//!
//! rustix has safe versions of some. The others call the C library: each unsafe block passes pointers to local values
//! that outlive the call.
#![allow(unsafe_code)]

use rustix::fs::{Access, access};
use rustix::process::{Resource, Rlimit};
use std::ffi::{CStr, CString, OsStr};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// The nanoseconds of a clock that exists. Not by rustix, which in a static program finds no vDSO and makes a system call.
fn clock_ns(clock: libc::clockid_t) -> u64 {
    let mut time = MaybeUninit::<libc::timespec>::zeroed();
    // SAFETY: zero is a valid time, and the call only writes to it.
    let time = unsafe {
        libc::clock_gettime(clock, time.as_mut_ptr());
        time.assume_init()
    };
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Asks the processor for a value's cache line, to write to it. This is only a hint.
#[inline(always)]
pub(crate) fn prefetch_to_write<T>(value: &T) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: a prefetch has no effect that the program can observe. Processors without this one ignore it.
    unsafe {
        std::arch::asm!("prefetchw [{}]", in(reg) value, options(nostack, readonly, preserves_flags));
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = value;
}

/// Whether this process may execute a file.
pub(crate) fn is_executable(path: &Path) -> bool {
    access(path, Access::EXEC_OK).is_ok()
}

/// CPU time of this thread in microseconds. This is a system call: do not use it for each command.
pub(crate) fn thread_cpu_us() -> u64 {
    clock_ns(libc::CLOCK_THREAD_CPUTIME_ID) / 1000
}

/// CPU time of another thread of this process in microseconds, if the system provides it.
#[cfg(not(target_os = "linux"))]
pub(crate) fn cpu_us_of(_thread: libc::pthread_t) -> Option<u64> {
    None
}

/// CPU time of another thread of this process in microseconds, if the system provides it.
#[cfg(target_os = "linux")]
pub(crate) fn cpu_us_of(thread: libc::pthread_t) -> Option<u64> {
    let (mut id, mut time) = (0, MaybeUninit::<libc::timespec>::zeroed());
    // SAFETY: both pointers may be written to, and zero is a valid time. For a thread that has ended the call returns
    // an error.
    let time = unsafe {
        if libc::pthread_getcpuclockid(thread, &mut id) != 0
            || libc::clock_gettime(id, time.as_mut_ptr()) != 0
        {
            return None;
        }
        time.assume_init()
    };
    Some(time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1000)
}

/// A clock that advances every few milliseconds and costs almost nothing to read.
pub(crate) fn coarse_ns() -> u64 {
    #[cfg(target_os = "linux")]
    const COARSE: libc::clockid_t = libc::CLOCK_MONOTONIC_COARSE;
    #[cfg(not(target_os = "linux"))]
    const COARSE: libc::clockid_t = libc::CLOCK_MONOTONIC;
    clock_ns(COARSE)
}

/// The system's monotonic clock in microseconds, which is the same for all processes.
pub(crate) fn monotonic_us() -> u64 {
    clock_ns(libc::CLOCK_MONOTONIC) / 1000
}

/// CPU seconds of the process, in user mode and in the kernel.
pub(crate) fn process_cpu() -> (f64, f64) {
    cpu_seconds(libc::RUSAGE_SELF)
}

/// CPU seconds of this thread, in user mode and in the kernel. (Only Linux has this; elsewhere those of the process.)
pub(crate) fn thread_cpu() -> (f64, f64) {
    #[cfg(target_os = "linux")]
    return cpu_seconds(libc::RUSAGE_THREAD);
    #[cfg(not(target_os = "linux"))]
    process_cpu()
}

fn cpu_seconds(of: libc::c_int) -> (f64, f64) {
    let mut usage = MaybeUninit::<libc::rusage>::zeroed();
    // SAFETY: zero is a valid rusage, and the call only writes to it.
    let usage = unsafe {
        libc::getrusage(of, usage.as_mut_ptr());
        usage.assume_init()
    };
    let seconds = |t: libc::timeval| t.tv_sec as f64 + t.tv_usec as f64 / 1e6;
    (seconds(usage.ru_utime), seconds(usage.ru_stime))
}

/// Allows or forbids huge pages for future page faults of this process. Existing pages remain.
#[cfg(target_os = "linux")]
pub(crate) fn allow_huge_pages(allowed: bool) {
    // A kernel without huge pages returns an error.
    let _ = rustix::thread::disable_transparent_huge_pages(!allowed);
}

/// Allows or forbids huge pages for future page faults of this process.
#[cfg(not(target_os = "linux"))]
pub(crate) fn allow_huge_pages(_allowed: bool) {}

/// Converts the small pages of a range to huge pages. Their content does not change.
#[cfg(target_os = "linux")]
pub(crate) fn collapse(start: usize, len: usize) {
    let start = std::ptr::without_provenance_mut(start);
    // SAFETY: this changes how memory is mapped, not its content; the kernel checks the addresses.
    unsafe { libc::madvise(start, len, libc::MADV_COLLAPSE) };
}

/// Other systems convert no pages.
#[cfg(not(target_os = "linux"))]
pub(crate) fn collapse(_start: usize, _len: usize) {}

/// Converts the huge page to small pages of which the small page at `start` is a part. Their content does not change.
#[cfg(target_os = "linux")]
pub(crate) fn split_huge_page(start: usize) {
    let start = std::ptr::without_provenance_mut(start);
    // SAFETY: this changes how memory is mapped, not its content; the kernel checks the addresses. (It splits a huge page
    // to follow advice on a part of it.)
    unsafe { libc::madvise(start, rustix::param::page_size(), libc::MADV_COLD) };
}

/// Other systems have no huge pages to split.
#[cfg(not(target_os = "linux"))]
pub(crate) fn split_huge_page(_start: usize) {}

/// Maps the pages of a range as a write would, without changing its content. Kernels before 5.14 refuse.
#[cfg(target_os = "linux")]
pub(crate) fn populate(start: usize, len: usize) {
    let start = std::ptr::without_provenance_mut(start);
    // SAFETY: this changes how memory is mapped, not its content; the kernel checks the addresses.
    unsafe { libc::madvise(start, len, libc::MADV_POPULATE_WRITE) };
}

/// Other systems map pages when they are written.
#[cfg(not(target_os = "linux"))]
pub(crate) fn populate(_start: usize, _len: usize) {}

/// Uses the batch scheduling policy for this thread, on Linux: when it wakes, it does not interrupt other threads. (It
/// still gets an idle CPU at once.)
pub(crate) fn run_in_batches() {
    #[cfg(target_os = "linux")]
    set_policy(libc::SCHED_BATCH);
}

/// Undoes [`run_in_batches`].
pub(crate) fn run_as_usual() {
    #[cfg(target_os = "linux")]
    set_policy(libc::SCHED_OTHER);
}

/// Whether this thread has the usual scheduling policy.
#[cfg(target_os = "linux")]
pub(crate) fn runs_as_usual() -> bool {
    // SAFETY: this only asks about this thread.
    unsafe { libc::sched_getscheduler(0) == libc::SCHED_OTHER }
}

/// Whether this thread has the usual scheduling policy.
#[cfg(not(target_os = "linux"))]
pub(crate) fn runs_as_usual() -> bool {
    true
}

/// Gives this thread a scheduling policy without priorities. Errors are ignored.
#[cfg(target_os = "linux")]
fn set_policy(policy: libc::c_int) {
    let param = MaybeUninit::<libc::sched_param>::zeroed();
    // SAFETY: the parameters are valid: this thread, and zero, the only priority for such a policy.
    unsafe { libc::sched_setscheduler(0, policy, param.as_ptr()) };
}

/// Gives this thread the lowest priority, on Linux. Elsewhere the call would apply to the whole process.
pub(crate) fn yield_to_others() {
    if cfg!(target_os = "linux") {
        // Errors are ignored.
        let _ = rustix::process::setpriority_process(None, 19);
    }
}

/// The soft and hard limits for open files.
pub(crate) fn open_files_limit() -> io::Result<(u64, u64)> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` may be written to. (rustix assumes that this cannot fail, but a sandbox may refuse it.)
    match unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) } {
        0 => Ok((limit.rlim_cur, limit.rlim_max)),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Sets both the soft and the hard limit for open files.
pub(crate) fn set_open_files_limit(files: u64) -> io::Result<()> {
    let limit = Rlimit {
        current: Some(files),
        maximum: Some(files),
    };
    Ok(rustix::process::setrlimit(Resource::Nofile, limit)?)
}

/// Continues in a child process with a session of its own and without a terminal. The parent exits. Must be called
/// before any thread is started.
pub(crate) fn daemonize() -> io::Result<()> {
    // SAFETY: the process has one thread, so the child's memory is consistent.
    match unsafe { libc::fork() } {
        -1 => return Err(io::Error::last_os_error()),
        0 => {}
        _ => std::process::exit(0),
    }
    // Errors are ignored: the server works without these.
    let _ = rustix::process::setsid();
    if let Ok(null) = File::options().read(true).write(true).open("/dev/null") {
        let _ = rustix::stdio::dup2_stdin(&null);
        let _ = rustix::stdio::dup2_stdout(&null);
        let _ = rustix::stdio::dup2_stderr(&null);
    }
    Ok(())
}

/// The size of a memory page in bytes.
pub(crate) fn page_bytes() -> u64 {
    rustix::param::page_size() as u64
}

/// The machine's memory in pages; 0 if it is not known.
pub(crate) fn system_pages() -> u64 {
    // SAFETY: the call takes a number.
    u64::try_from(unsafe { libc::sysconf(libc::_SC_PHYS_PAGES) }).unwrap_or(0)
}

/// The resident memory of this process, on macOS, which has no `/proc`.
#[cfg(target_os = "macos")]
pub(crate) fn resident_bytes() -> Option<u64> {
    let mut task = MaybeUninit::<libc::proc_taskinfo>::zeroed();
    let size = size_of_val(&task) as libc::c_int;
    // SAFETY: zero is a valid value, and the call writes no more than its size.
    unsafe {
        let to = task.as_mut_ptr().cast();
        let written = libc::proc_pidinfo(libc::getpid(), libc::PROC_PIDTASKINFO, 0, to, size);
        (written == size).then(|| task.assume_init().pti_resident_size)
    }
}

/// Other systems have no such call.
#[cfg(not(target_os = "macos"))]
pub(crate) fn resident_bytes() -> Option<u64> {
    None
}

/// Opens syslog. `ident` must live as long as the process, because the C library keeps the pointer.
pub(crate) fn open_syslog(ident: &'static CStr, facility: i32) {
    let options = libc::LOG_PID | libc::LOG_NDELAY | libc::LOG_NOWAIT;
    // SAFETY: `ident` is static.
    unsafe { libc::openlog(ident.as_ptr(), options, facility) };
}

/// Writes a line to syslog.
pub(crate) fn syslog(priority: i32, text: &CStr) {
    // SAFETY: the format takes one string, and gets one.
    unsafe { libc::syslog(priority, c"%s".as_ptr(), text.as_ptr()) };
}

/// Binds this thread, and those that it starts later, to CPUs.
#[cfg(target_os = "linux")]
pub(crate) fn bind_to_cpus(cpus: &[usize]) -> io::Result<()> {
    use rustix::thread::CpuSet;
    let mut set = CpuSet::new();
    for &cpu in cpus.iter().filter(|&&cpu| cpu < CpuSet::MAX_CPU) {
        set.set(cpu);
    }
    Ok(rustix::thread::sched_setaffinity(None, &set)?)
}

/// Other systems bind no threads.
#[cfg(not(target_os = "linux"))]
pub(crate) fn bind_to_cpus(_cpus: &[usize]) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The paths that match a pattern, in order. This is the C library's glob(3), as in Redis, so that patterns match the
/// same files.
pub(crate) fn glob(pattern: &CStr) -> Vec<PathBuf> {
    let mut found = MaybeUninit::<libc::glob_t>::zeroed();
    // SAFETY: zero is a valid glob_t. After success it contains this number of strings, which are valid until globfree.
    unsafe {
        let found = found.assume_init_mut();
        let count = match libc::glob(pattern.as_ptr(), 0, None, found) {
            0 => found.gl_pathc,
            _ => 0,
        };
        let path = |n| OsStr::from_bytes(CStr::from_ptr(*found.gl_pathv.add(n)).to_bytes()).into();
        let paths = (0..count).map(path).collect();
        libc::globfree(found);
        paths
    }
}

/// The number of a group, by its name.
pub(crate) fn group_id(name: &str) -> Option<u32> {
    let name = CString::new(name).ok()?;
    let mut group = MaybeUninit::<libc::group>::zeroed();
    let mut found = std::ptr::null_mut();
    // Room for the names of a group's members.
    let mut text = vec![0; 64 << 10];
    // SAFETY: all pointers are valid for the call, with the buffer's length. `found` is set only if `group` is.
    unsafe {
        libc::getgrnam_r(
            name.as_ptr(),
            group.as_mut_ptr(),
            text.as_mut_ptr(),
            text.len(),
            &mut found,
        );
        (!found.is_null()).then(|| group.assume_init().gr_gid)
    }
}

/// Continues as a user, with only that user's own group, if this is root. No other thread may run.
pub(crate) fn become_user(name: &str) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let name = CString::new(name)?;
    // SAFETY: the name is a C string. The result is null, or valid until the next call, and there is no other thread.
    let user = unsafe { libc::getpwnam(name.as_ptr()).as_ref() };
    let user = user.ok_or_else(|| io::Error::other("there is no such user"))?;
    // SAFETY: the list of groups is empty, and the other calls take numbers.
    let is_done = unsafe {
        libc::setgroups(0, std::ptr::null()) == 0
            && libc::setgid(user.pw_gid) == 0
            && libc::setuid(user.pw_uid) == 0
    };
    is_done.then_some(()).ok_or_else(io::Error::last_os_error)
}

/// Makes SIGUSR1 a request to stop, like SIGTERM.
pub(crate) fn stop_on_sigusr1() -> io::Result<()> {
    use signal_hook::low_level::{raise, register};
    // SAFETY: the handler only calls `raise`, which is async-signal-safe.
    unsafe { register(libc::SIGUSR1, || _ = raise(libc::SIGTERM)) }.map(drop)
}
