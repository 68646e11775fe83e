//! Opens, serves and closes the connections to other servers.

pub(crate) mod calls;
pub(crate) mod links;
