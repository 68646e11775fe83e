//! The handle by which scripts use the executor.

use crate::state::scripts::Scripts;

pub(super) type Executor<'a> = crate::executor::Executor<'a, Scripts>;
