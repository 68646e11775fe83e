//! The handle by which scripts use the executor.

use super::state::Scripts;

pub(super) type Executor<'a> = crate::executor::handle::Executor<'a, Scripts>;
