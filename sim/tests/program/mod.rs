//! The program `reprise-sim`, as a user runs it.

mod closed_pipe;
mod commands;
