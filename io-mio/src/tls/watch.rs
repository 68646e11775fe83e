//! `tls-auto-reload-interval`: finds out when files with certificates or keys have changed.

use reprise_engine::config::Config;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;

/// What tells two versions of a file apart: time of change in nanoseconds, size and inode.
type Stamp = (i128, u64, u64);

/// The state of the files when they were last read.
#[derive(Default)]
pub(crate) struct FileWatch {
    due_us: u64,
    /// Empty until the first check.
    read: Vec<Stamp>,
}

impl FileWatch {
    /// The time of the next check, if there is one.
    pub(crate) fn deadline(&self, config: &Config) -> Option<u64> {
        let active = config.tls_auto_reload_interval > 0 && super::wanted(config);
        active.then_some(self.due_us)
    }

    /// The present state of the files, if a check is due and they have changed. Pass it to [`FileWatch::has_read`] after
    /// reading them; without that, the next check finds them changed again.
    pub(crate) fn changed(&mut self, config: &Config, now_us: u64) -> Option<Vec<Stamp>> {
        if self.deadline(config)? > now_us {
            return None;
        }
        self.due_us = now_us + u64::from(config.tls_auto_reload_interval) * 1_000_000;
        let found = stamps(config);
        if self.read.is_empty() {
            self.read = found;
            return None;
        }
        (found != self.read).then_some(found)
    }

    /// Files in this state have been read.
    pub(crate) fn has_read(&mut self, state: Vec<Stamp>) {
        self.read = state;
    }
}

fn stamps(config: &Config) -> Vec<Stamp> {
    let files = [
        &config.tls_cert_file,
        &config.tls_key_file,
        &config.tls_alt_cert_file,
        &config.tls_alt_key_file,
        &config.tls_client_cert_file,
        &config.tls_client_key_file,
        &config.tls_ca_cert_file,
    ];
    let mut found: Vec<Stamp> = files.map(|path| stamp(fs::metadata(path).ok())).into();
    if !config.tls_ca_cert_dir.is_empty() {
        let entries = fs::read_dir(&config.tls_ca_cert_dir).into_iter().flatten();
        let entries = entries.flatten().map(|entry| fs::metadata(entry.path()));
        let mut inside: Vec<Stamp> = entries.map(|found| stamp(found.ok())).collect();
        inside.sort_unstable();
        found.extend(inside);
    }
    found
}

fn stamp(file: Option<Metadata>) -> Stamp {
    file.map_or((0, 0, 0), |file| {
        let changed_ns = i128::from(file.ctime()) * 1_000_000_000 + i128::from(file.ctime_nsec());
        (changed_ns, file.size(), file.ino())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_files_are_found_at_the_next_check() {
        let dir = tempfile::tempdir().unwrap();
        let cert = dir.path().join("cert.pem");
        fs::write(&cert, "one").unwrap();
        let mut config = Config {
            tls_port: 1,
            tls_cert_file: cert.to_str().unwrap().into(),
            tls_ca_cert_dir: dir.path().to_str().unwrap().into(),
            ..Config::default()
        };
        let mut watch = FileWatch::default();
        assert_eq!(watch.deadline(&config), None);
        config.tls_auto_reload_interval = 2;
        assert_eq!(watch.changed(&config, 5), None);
        fs::write(&cert, "other").unwrap();
        assert_eq!(watch.changed(&config, 1_000_000), None);
        assert_eq!(watch.deadline(&config), Some(2_000_005));
        let state = watch.changed(&config, 2_000_005).unwrap();
        // Reading them has failed: they are tried again.
        assert_eq!(watch.changed(&config, 4_000_005).as_ref(), Some(&state));
        watch.has_read(state);
        assert_eq!(watch.changed(&config, 6_000_005), None);
        fs::write(dir.path().join("authority.pem"), "three").unwrap();
        assert!(watch.changed(&config, 8_000_005).is_some());
    }
}
