//! Answers HISTORY and UNDO, on threads of their own, from the [recording](reprise_record::past) of the running server.
//!
//! The engine hands over [questions](reprise_engine::undo::Question), and gets whole replies back. Nothing here writes data: a
//! plan consists of commands, which a client fetches and sends. `docs/reference/undo.md` has the rules and the replies.
//!
//! `request` reads a question's words, and `select` finds the changes that they mean. `history` lists them, and `plan` works out
//! what takes them back.

mod count;
mod describe;
mod failure;
mod historian;
mod history;
mod memory;
mod plan;
mod receipt;
mod request;
mod select;
mod value;
mod visible;
mod workers;

pub use historian::Historian;
pub use memory::Process;
