//! The switch of the planted bugs. They are patches in `sim/planted/bugs/`, so only the build of `sim/planted/run` has them.

/// The name of a planted bug, which is that of its patch.
pub type Bug = &'static str;

/// The bugs that this build has.
pub const ALL: &[Bug] = &[];

/// The bug with this name, in any case.
///
/// # Errors
/// This build does not have it.
pub fn find(name: &str) -> Result<Bug, String> {
    match ALL.iter().find(|bug| bug.eq_ignore_ascii_case(name)) {
        Some(bug) => Ok(bug),
        None if ALL.is_empty() => Err("this build has no planted bugs: use sim/planted/run".into()),
        None => Err(format!("the bugs are {}", ALL.join(", "))),
    }
}

/// Plants a bug in all engines of the process, or removes it.
pub(crate) fn plant(bug: Option<Bug>) {
    if let Some(Err(error)) = bug.map(find) {
        panic!("{error}");
    }
}
