//! The commands.
//!
//! Each is an `async` function of a [`Call`](call::Call), which only reads documents. That of a write returns its
//! [`Plan`](editor::Plan). So a write that fails has changed nothing, and any command can go in steps ([`run`]).

mod arrays;
mod call;
mod delete;
mod editor;
mod errors;
mod gaps;
mod get;
mod inspect;
mod merge;
mod reply;
mod rows;
mod run;
mod scalars;
mod set;
mod targets;

pub(crate) use rows::COMMANDS;
