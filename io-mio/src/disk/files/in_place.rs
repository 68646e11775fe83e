//! Writes a file of configuration in place where it cannot be replaced: it is mounted alone into a container, or its
//! directory is read-only.
//!
//! The engine asks for a new file and a rename, as always. If the new file cannot be created, its text is kept in
//! memory; if it cannot be renamed, its text overwrites the old file.

use reprise_engine::{DiskReply, DiskRequest, FileId};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;

/// The files of configuration that were created and not yet renamed; at most one for each ID.
#[derive(Default)]
pub(super) struct Drafts(Vec<Draft>);

struct Draft {
    file: FileId,
    path: String,
    /// If the file could not be created: why not, and the text that it would have.
    in_memory: Option<(io::Error, Vec<u8>)>,
}

impl Drafts {
    /// Notes the attempt to create a file of configuration, and returns the result for the engine.
    pub(crate) fn begin(
        &mut self,
        file: FileId,
        path: String,
        created: io::Result<DiskReply>,
    ) -> io::Result<DiskReply> {
        self.0.retain(|draft| draft.file != file);
        let in_memory = match created {
            Ok(_) => None,
            Err(error) if is_for_good(&error) => Some((error, Vec::new())),
            Err(error) => return Err(error),
        };
        self.0.push(Draft {
            file,
            path,
            in_memory,
        });
        Ok(DiskReply::Opened { len: 0 })
    }

    /// Executes a request if it concerns a file that exists only in memory.
    pub(crate) fn execute_in_memory(&mut self, request: &DiskRequest) -> Option<io::Result<()>> {
        match request {
            DiskRequest::Write { file, data } => {
                let text = self.text_of(*file)?;
                data.iter().for_each(|piece| text.extend_from_slice(piece));
                Some(Ok(()))
            }
            DiskRequest::Sync { file } => self.text_of(*file).map(|_| Ok(())),
            DiskRequest::Rename { from, to } => {
                let is_it = |draft: &Draft| draft.path == *from && draft.in_memory.is_some();
                let at = self.0.iter().position(is_it)?;
                let (why, text) = self.0.swap_remove(at).in_memory?;
                Some(overwrite(to, &text).map_err(|error| match error.kind() {
                    io::ErrorKind::NotFound => why,
                    _ => error,
                }))
            }
            _ => None,
        }
    }

    /// Completes the attempt to rename any file, and returns the result for the engine.
    pub(crate) fn end(&mut self, from: &str, to: &str, renamed: io::Result<()>) -> io::Result<()> {
        let draft = self.0.extract_if(.., |draft| draft.path == from).next();
        match renamed {
            Err(error) if draft.is_some() && is_for_good(&error) => {
                // The new file stays until the old one is whole again.
                overwrite(to, &fs::read(from)?)?;
                let _ = fs::remove_file(from);
                Ok(())
            }
            Err(error) if error.raw_os_error() == Some(libc::EBUSY) => {
                Err(io::Error::other(format!(
                    "Device or resource busy: {to} is mounted as a single file, and data is never overwritten in place. \
                 Mount its directory instead"
                )))
            }
            renamed => renamed,
        }
    }

    fn text_of(&mut self, file: FileId) -> Option<&mut Vec<u8>> {
        let draft = self.0.iter_mut().find(|draft| draft.file == file)?;
        draft.in_memory.as_mut().map(|(_, text)| text)
    }
}

/// Whether the file is a mount point. False where the system does not tell.
pub(super) fn is_mounted_alone(path: &str) -> bool {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
        let found = statx(CWD, path, AtFlags::empty(), StatxFlags::empty());
        found.is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = path;
        false
    }
}

/// Whether an error comes from the way in which files are mounted or owned, so that no later attempt would do better.
fn is_for_good(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(libc::EBUSY | libc::EXDEV | libc::EROFS | libc::EACCES | libc::EPERM)
    )
}

/// Overwrites an existing file so that it has a whole text before and after each system call. Empty lines, which all
/// files of configuration may have, make both texts equally long.
fn overwrite(path: &str, text: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().read(true).write(true).open(path)?;
    let mut old = Vec::new();
    file.read_to_end(&mut old)?;
    let mut new = text.to_vec();
    new.resize(text.len().max(old.len()), b'\n');
    // The room comes first: a full disk must not stop the new text halfway.
    let room = vec![b'\n'; new.len() - old.len()];
    if let Err(error) = write_durably(&file, &room, old.len()) {
        let _ = file.set_len(old.len() as u64);
        return Err(error);
    }
    if let Err(error) = write_durably(&file, &new, 0) {
        let _ = write_durably(&file, &[old, room].concat(), 0);
        return Err(error);
    }
    // (If a crash undoes this, only empty lines are left.)
    file.set_len(text.len() as u64)
}

fn write_durably(file: &File, bytes: &[u8], offset: usize) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    file.write_all_at(bytes, offset as u64)?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    const FILE: FileId = FileId(1);

    fn failure<T>(code: i32) -> io::Result<T> {
        Err(io::Error::from_raw_os_error(code))
    }

    fn paths(dir: &tempfile::TempDir) -> [String; 2] {
        ["a.tmp", "a"].map(|name| dir.path().join(name).to_str().unwrap().to_string())
    }

    #[test]
    fn a_file_that_cannot_be_created_overwrites_the_old_one() {
        let (dir, mut drafts) = (tempfile::tempdir().unwrap(), Drafts::default());
        let [from, to] = paths(&dir);
        let mut save = |text: &'static str| {
            drafts.begin(FILE, from.clone(), failure(libc::EROFS))?;
            let data = vec![Bytes::from(text), Bytes::from("\n")];
            let (from, to) = (from.clone(), to.clone());
            [
                DiskRequest::Write { file: FILE, data },
                DiskRequest::Sync { file: FILE },
                DiskRequest::Rename { from, to },
            ]
            .iter()
            .try_for_each(|request| drafts.execute_in_memory(request).unwrap())
        };
        assert_eq!(save("new").unwrap_err().raw_os_error(), Some(libc::EROFS));
        fs::write(&to, "old").unwrap();
        for text in ["a longer text", "short"] {
            save(text).unwrap();
            assert_eq!(fs::read_to_string(&to).unwrap(), format!("{text}\n"));
        }
        assert!(drafts.begin(FILE, from, failure(libc::ENOSPC)).is_err());
    }

    #[test]
    fn only_a_file_of_configuration_overwrites_one_that_is_mounted() {
        let (dir, mut drafts) = (tempfile::tempdir().unwrap(), Drafts::default());
        let [from, to] = paths(&dir);
        fs::write(&from, "new").unwrap();
        fs::write(&to, "old").unwrap();
        let refused = drafts.end(&from, &to, failure(libc::EBUSY)).unwrap_err();
        assert!(refused.to_string().contains("Mount its directory"));
        assert_eq!(fs::read(&to).unwrap(), b"old");
        drafts
            .begin(FILE, from.clone(), Ok(DiskReply::Done))
            .unwrap();
        drafts.end(&from, &to, failure(libc::EBUSY)).unwrap();
        assert_eq!(fs::read(&to).unwrap(), b"new");
        assert!(!fs::exists(&from).unwrap());
    }
}
