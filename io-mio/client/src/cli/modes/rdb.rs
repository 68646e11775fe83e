//! `--rdb` and `--functions-rdb`: saves a server's snapshot. A file gets its name only when it is complete and on disk,
//! so a failed transfer leaves the previous backup as it was.

use super::snapshot::{self, Extent, Transfer};
use crate::cli::failure::{Failure, Result};
use crate::cli::interrupt::Interrupt;
use crate::cli::output::{self, warn};
use crate::connection::Connection;
use crate::target::Target;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

/// The mode of a new backup: for its owner only.
const PRIVATE: u32 = 0o600;

/// What a snapshot contains.
#[derive(PartialEq, Eq)]
pub(crate) enum Content {
    /// Keys and functions.
    Everything,
    /// Functions only.
    Functions,
}

/// Saves the snapshot under this name; `-` is stdout.
pub(crate) fn run(target: &Target, path: &Path, content: Content) -> Result {
    let mut connection = Connection::session(target)?;
    snapshot::configure(&mut connection, "capa", "eof")?;
    snapshot::configure(&mut connection, "rdb-only", "1")?;
    if content == Content::Functions
        && !snapshot::configure(&mut connection, "rdb-filter-only", "functions")?
    {
        return Err("Failed requesting functions only RDB from server, aborting".into());
    }
    save(connection, path)
}

/// Asks for the snapshot on a connection that is prepared for it.
pub(crate) fn save(connection: Connection, path: &Path) -> Result {
    let summary = if path == Path::new("-") {
        download(connection, path, |bytes| output::print(bytes))?
    } else {
        let opening = format!("Error opening '{}'", path.display());
        let failed = || Failure::io(format!("Error writing '{}'", path.display()));
        let mut destination = Destination::open(path).map_err(Failure::io(opening))?;
        let write = |bytes: &[u8]| destination.file.write_all(bytes).map_err(failed());
        let summary = download(connection, path, write)?;
        destination.complete().map_err(failed())?;
        summary
    };
    warn(summary);
    Ok(())
}

/// Returns the line that reports success.
fn download(
    mut connection: Connection,
    path: &Path,
    write: impl FnMut(&[u8]) -> Result,
) -> Result<String> {
    let interrupt = Interrupt::catch()?;
    let mut transfer = Transfer::request(&mut connection, &["SYNC"], &interrupt)?;
    let extent = (transfer.begin()?).ok_or("SYNC with master failed: it sent no snapshot")?;
    let what = match extent {
        Extent::Length(length) => format!("{length} bytes"),
        Extent::Mark(_) => "bytes of bulk transfer until EOF marker".into(),
    };
    warn(format!(
        "SYNC sent to master, writing {what} to '{}'",
        path.display()
    ));
    let length = transfer.copy(&extent, write)?;
    Ok(match extent {
        Extent::Length(_) => "Transfer finished with success.".into(),
        Extent::Mark(_) => format!("Transfer finished with success after {length} bytes"),
    })
}

/// The file that is being written.
struct Destination {
    file: File,
    path: PathBuf,
    /// The file's name until it is complete; removed on drop. `None` if it is written in place.
    temporary: Option<PathBuf>,
}

impl Destination {
    /// Devices, pipes, and files in a directory that cannot be written to are written in place.
    fn open(path: &Path) -> io::Result<Destination> {
        let existing = fs::metadata(path).ok();
        let is_replaceable = !path.starts_with("/dev") || path.starts_with("/dev/shm");
        if is_replaceable && existing.as_ref().is_none_or(fs::Metadata::is_file) {
            match Destination::beside(path, existing.as_ref()) {
                Err(error)
                    if existing.is_some() && error.kind() == io::ErrorKind::PermissionDenied => {}
                other => return other,
            }
        }
        Ok(Destination {
            file: (File::options().write(true).create(true).truncate(true))
                .mode(PRIVATE)
                .open(path)?,
            path: path.into(),
            temporary: None,
        })
    }

    /// A new file that will replace the one at `path`, or the one that `path` links to, with the same permissions.
    fn beside(path: &Path, existing: Option<&fs::Metadata>) -> io::Result<Destination> {
        let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
        let temporary = path.with_file_name(format!("temp-{:016x}.rdb.part", fastrand::u64(..)));
        let mode = existing.map_or(PRIVATE, MetadataExt::mode);
        let file = (File::options().write(true).create_new(true).mode(mode)).open(&temporary)?;
        let destination = Destination {
            file,
            path,
            temporary: Some(temporary),
        };
        if let Some(existing) = existing {
            // Only root may give a file away.
            let _ = fchown(
                &destination.file,
                Some(existing.uid()),
                Some(existing.gid()),
            );
            destination.file.set_permissions(existing.permissions())?;
        }
        Ok(destination)
    }

    fn complete(self) -> io::Result<()> {
        if self.file.metadata()?.is_file() {
            self.file.sync_all()?;
        }
        let (Some(temporary), Some(directory)) = (&self.temporary, self.path.parent()) else {
            return Ok(());
        };
        match fs::rename(temporary, &self.path) {
            // A file that is mounted into a container can be written, but not replaced.
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
                fs::copy(temporary, &self.path)?;
                File::open(&self.path)?.sync_all()
            }
            Err(error) => Err(error),
            Ok(()) => {
                // Not every file system can sync a directory, and the backup is no worse there.
                let _ = File::open(directory).and_then(|directory| directory.sync_all());
                Ok(())
            }
        }
    }
}

impl Drop for Destination {
    fn drop(&mut self) {
        if let Some(temporary) = &self.temporary {
            // After the rename there is nothing to remove.
            let _ = fs::remove_file(temporary);
        }
    }
}
