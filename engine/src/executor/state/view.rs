//! Views: structs that borrow a few fields of the server's state, for code that needs no more.
//!
//! ```text
//! view! {
//!     /// What closing a client needs.
//!     pub(crate) struct Closing {
//!         reads { config: Config }
//!         writes { sessions: Sessions, stats: Stats }
//!     }
//! }
//!
//! impl Closing<'_> {
//!     fn close(&mut self, conn: ConnId) { … }
//! }
//!
//! Closing!(state).close(conn);
//! ```
//!
//! `Closing!(x)` borrows those fields from anything that has them by these names: the whole state, or a wider view. It is a
//! macro so that the borrow checker sees single fields, and the caller may hold others meanwhile.
//!
//! A function that needs up to three fields takes them as arguments instead. On the way of every command, a view is made only
//! inside the rare branch that needs it: passing it to a function that is not inlined stores a pointer for each field.

/// Declares a [view](self), and a macro of the same name that makes one.
macro_rules! view {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {
            $(reads { $($read:ident: $read_type:ty),* $(,)? })?
            $(writes { $($written:ident: $written_type:ty),* $(,)? })?
        }
    ) => {
        $(#[$attribute])*
        $visibility struct $name<'a> {
            $($($visibility $read: &'a $read_type,)*)?
            $($($visibility $written: &'a mut $written_type,)*)?
        }

        macro_rules! borrow_fields {
            ($owner:expr) => {
                $name {
                    $($($read: &$owner.$read,)*)?
                    $($($written: &mut $owner.$written,)*)?
                }
            };
        }
        $visibility use borrow_fields as $name;
    };
}
pub(crate) use view;
