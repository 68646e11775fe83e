//! Records where a panic happened instead of printing it: a panic of the engine is a result (P3), not a crash of the
//! simulator.
//!
//! A build with `panic = "abort"`, as `--release` is, cannot continue after a panic: it prints the command that replays
//! the world, and ends. Use `--profile sim` for many worlds.

use std::cell::RefCell;
use std::sync::Once;

thread_local! {
    static LAST: RefCell<String> = const { RefCell::new(String::new()) };
    static WORLD: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Sets the command that replays the world of this thread.
pub(crate) fn enter_world(replay: String) {
    WORLD.with(|world| *world.borrow_mut() = replay);
}

/// Installs the panic hook once. It is silent in threads that run [`quietly`].
pub(crate) fn install() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let others = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let place = info.location().map_or(String::new(), |at| {
                format!("at {}:{}", at.file(), at.line())
            });
            let quiet = QUIET.with(|quiet| *quiet.borrow());
            LAST.with(|last| *last.borrow_mut() = place);
            if cfg!(panic = "abort") {
                WORLD.with(|world| eprintln!("P3: an engine panicked in {}", world.borrow()));
            }
            if !quiet || cfg!(panic = "abort") {
                others(info);
            }
        }));
    });
}

thread_local! {
    static QUIET: RefCell<bool> = const { RefCell::new(false) };
}

/// Runs `work` without printing panics: the caller catches and reports them.
pub fn quietly<T>(work: impl FnOnce() -> T) -> T {
    install();
    QUIET.with(|quiet| *quiet.borrow_mut() = true);
    let result = work();
    QUIET.with(|quiet| *quiet.borrow_mut() = false);
    result
}

/// The message and the source location of a panic that this thread has just caught.
pub(crate) fn describe(panic: &(dyn std::any::Any + Send)) -> String {
    let said = panic.downcast_ref::<String>().map(String::as_str);
    let said = said.or(panic.downcast_ref::<&str>().copied());
    LAST.with(|place| format!("{} {}", said.unwrap_or("?"), place.borrow()))
}
