//! D7: `WAITAOF` counts only nodes on which the write would have survived a power failure.
//!
//! The write is that of a key with a unique, short name, which files of every format have as plain bytes. The checker
//! looks for them on the platters, in the files that the manifest there tells a server to load.

use std::collections::{BTreeMap, BTreeSet};

/// Follows one write to the disks.
#[derive(Debug)]
pub(crate) struct SyncedWrite {
    key: String,
    /// The nodes on which it has been durable. (A disk may be lost, or the data replaced, before the reply arrives.)
    nodes: BTreeSet<u16>,
}

impl SyncedWrite {
    /// For the write of this key.
    pub(crate) fn new(key: String) -> SyncedWrite {
        SyncedWrite {
            key,
            nodes: BTreeSet::new(),
        }
    }

    /// `files` gives what a node has after a power failure in which all unsynced data is lost.
    pub(crate) fn observe(&mut self, node: u16, files: impl FnOnce() -> BTreeMap<String, Vec<u8>>) {
        let has_key = |part: &[u8]| memchr::memmem::find(part, self.key.as_bytes()).is_some();
        if !self.nodes.contains(&node) && log_parts(&files()).any(has_key) {
            self.nodes.insert(node);
        }
    }

    /// Checks the two numbers with which a primary has answered.
    pub(crate) fn judge(&self, primary: u16, local: i64, replicas: i64) -> Option<String> {
        let has_it = i64::from(self.nodes.contains(&primary));
        (local > has_it || replicas > self.nodes.len() as i64 - has_it).then(|| {
            format!(
                "n{primary} answers WAITAOF with {local} and {replicas} replicas, but {} is durable on the nodes {:?}",
                self.key, self.nodes
            )
        })
    }
}

/// The base and the increments of the append-only file, up to a failed sync.
fn log_parts(files: &BTreeMap<String, Vec<u8>>) -> impl Iterator<Item = &[u8]> {
    let file = |ending: &str| {
        let found = files
            .iter()
            .find(|(path, _)| path.ends_with(&format!("/{ending}")));
        found.map_or(&[][..], |(_, bytes)| bytes)
    };
    let mut parts = Vec::new();
    for line in String::from_utf8_lossy(file("appendonly.aof.manifest")).lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let field = |name| {
            words
                .as_chunks::<2>()
                .0
                .iter()
                .find(|pair| pair[0] == name)
                .map(|pair| pair[1])
        };
        let (Some(name), Some(kind @ ("b" | "i"))) = (field("file"), field("type")) else {
            continue;
        };
        let (bytes, limit) = (
            file(name),
            field("bytes").and_then(|limit| limit.parse::<usize>().ok()),
        );
        parts.push(limit.and_then(|limit| bytes.get(..limit)).unwrap_or(bytes));
        if kind == "i" && limit.is_some() {
            break;
        }
    }
    parts.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(manifest: &str) -> BTreeMap<String, Vec<u8>> {
        [
            ("appendonly.aof.manifest", manifest),
            ("with", "SET key"),
            ("without", "SET other"),
        ]
        .map(|(name, text)| (format!("dir/{name}"), text.into()))
        .into()
    }

    #[test]
    fn only_what_a_server_would_load_counts() {
        for (manifest, holds) in [
            ("file with seq 1 type b\nfile without seq 1 type i", true),
            (
                "file without seq 1 type b bytes 9\nfile with seq 1 type i",
                true,
            ),
            ("file without seq 1 type i", false),
            ("file with seq 1 type h", false),
            ("file with seq 1 type i bytes 4", false),
            (
                "file without seq 1 type i bytes 4\nfile with seq 2 type i",
                false,
            ),
        ] {
            let mut write = SyncedWrite::new("key".into());
            write.observe(0, || files(manifest));
            assert_eq!(write.judge(0, 1, 0).is_none(), holds, "{manifest}");
        }
    }

    #[test]
    fn a_primary_and_its_replicas_do_not_stand_in_for_each_other() {
        let mut write = SyncedWrite::new("key".into());
        write.observe(1, || files("file with seq 1 type i"));
        assert_eq!(write.judge(0, 0, 1), None);
        assert!(write.judge(0, 0, 2).is_some());
        assert!(write.judge(0, 1, 0).is_some());
        assert!(write.judge(1, 0, 1).is_some());
    }
}
