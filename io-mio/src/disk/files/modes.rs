//! Who may read the server's files: their owner, unless the operator has changed the mode of an earlier one.

use std::fs::{self, Metadata, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;

/// The mode of a new file.
pub(super) const FILE: u32 = 0o600;
/// The mode of a new directory.
pub(super) const DIRECTORY: u32 = 0o700;

/// The series that a part of an append-only file belongs to: its name without the number and the format.
fn series(name: &str) -> Option<(&str, &'static str)> {
    let kinds = [
        (".base.rdb", "base"),
        (".base.aof", "base"),
        (".incr.aof", "incr"),
        (".snapshot", "snapshot"),
    ];
    kinds.into_iter().find_map(|(suffix, kind)| {
        let (stem, _number) = name.strip_suffix(suffix)?.rsplit_once('.')?;
        Some((stem, kind))
    })
}

/// The latest file of the series that a new part of an append-only file continues.
pub(super) fn predecessor(path: &str) -> Option<Metadata> {
    let path = Path::new(path);
    let wanted = series(path.file_name()?.to_str()?)?;
    let siblings = fs::read_dir(path.parent()?).ok()?.flatten();
    siblings
        .filter(|file| file.file_name().to_str().and_then(series) == Some(wanted))
        .filter_map(|file| fs::metadata(file.path()).ok())
        .max_by_key(|file| (file.mtime(), file.mtime_nsec()))
}

/// Gives a file the owner and mode of `model`, as far as this process and the file system can. The group gets no rights
/// if it is another one.
pub(super) fn take_over(path: &str, model: &Metadata) {
    // (Only root may change a file's owner, but the owner may choose one of their groups.)
    let group = Some(model.gid());
    let same_group = chown(path, Some(model.uid()), group)
        .or_else(|_| chown(path, None, group))
        .is_ok();
    let mode = model.mode() & if same_group { 0o777 } else { 0o707 };
    // If this fails the file stays private. Its owner must be able to go on with it, whoever owned the model.
    let _ = fs::set_permissions(path, Permissions::from_mode(mode | FILE));
}
