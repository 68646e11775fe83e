//! What a member of a group keeps besides the protocol's state.

pub(crate) mod announced;
