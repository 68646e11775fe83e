//! Tests of scripts and functions.

pub(crate) mod debugger;
pub(crate) mod eval;
pub(crate) mod slow_scripts;
