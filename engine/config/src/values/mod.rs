//! The types of directives' values, each with its parser. None of them knows the table of directives.

pub(crate) mod checks;
pub(crate) mod choices;
pub(crate) mod data_types;
pub(crate) mod endpoint;
pub(crate) mod networks;
pub(crate) mod period;
pub(crate) mod seeds;
pub(crate) mod setting;
pub(crate) mod shutdown;
pub(crate) mod slot_stats;
pub(crate) mod special;
