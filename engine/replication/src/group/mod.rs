//! Groups: servers that elect their leader themselves, and lose no acknowledged write. See [`declared`].

pub(crate) mod declared;
#[cfg(feature = "verify")]
pub(crate) mod fuzz;
mod marks;
mod message;
mod retention;
mod seats;
mod stamp;
mod state_file;

pub(super) use message::{GROUP, NOT_NOW, Report};
pub(super) use stamp::{Id, Term};
pub use stamp::{mark_command, mark_text};
