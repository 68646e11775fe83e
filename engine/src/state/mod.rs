//! The types of the server's state, each with the methods that need nothing else. [`Parts`](crate::exec::parts::Parts) owns
//! them all. They know neither it nor the command table: what needs those is in [`crate::exec`] and above.

pub mod calls;
pub mod transfers;
