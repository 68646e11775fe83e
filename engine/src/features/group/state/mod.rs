//! What a member of a group keeps besides the protocol's state.

pub(crate) mod announced;

use alloc::collections::VecDeque;
use alloc::string::String;

use crate::face::ConnId;
use crate::features::settings::state::Settings;
use announced::Announced;

/// What the commands of a group keep.
#[derive(Default)]
pub(crate) struct GroupState {
    /// The clients of `GROUP RESTORE` with their files, until the end of the turn.
    pub restores: VecDeque<(ConnId, String)>,
    /// What this member has told Sentinel's clients.
    pub announced: Announced,
    /// The users and directives that commands have set for the group.
    pub settings: Settings,
}
