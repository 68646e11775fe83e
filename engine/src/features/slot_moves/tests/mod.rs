//! Tests of moving slots.

pub(crate) mod migration;
pub(crate) mod mixed_moves;
pub(crate) mod series;
