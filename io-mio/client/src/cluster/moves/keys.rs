//! Moves the keys of a slot with `MIGRATE`, which every server has.

use super::Progress;
use super::compare::{self, Copies};
use crate::cluster::arguments::Endpoint;
use crate::cluster::console::say;
use crate::cluster::failure::{Failure, Outcome};
use crate::cluster::link::{Link, REPLY_TIMEOUT};
use crate::cluster::members::Cluster;
use crate::cluster::node::Node;
use crate::cluster::options::Options;
use crate::cluster::wait;
use crate::target::Target;
use std::time::Duration;

type Key = Vec<u8>;

/// The parts of a `MIGRATE` that are the same for many keys.
pub(crate) struct Migrate<'a> {
    pub destination: &'a Endpoint,
    /// A target whose user and password are those for the destination.
    pub login: &'a Target,
    pub db: u32,
    pub timeout: Duration,
}

impl Migrate<'_> {
    /// Has the source send these keys. The flags are `COPY` and `REPLACE`.
    pub(crate) fn send(&self, source: &Link, flags: &[&str], keys: &[Key]) -> Outcome {
        let (port, db) = (self.destination.port.to_string(), self.db.to_string());
        let timeout_ms = self.timeout.as_millis().to_string();
        let head = [
            "MIGRATE",
            &self.destination.host,
            &port,
            "",
            &db,
            &timeout_ms,
        ];
        let mut args: Vec<&[u8]> = head.iter().chain(flags).map(|w| w.as_bytes()).collect();
        match (&self.login.user, &self.login.password) {
            (Some(user), Some(password)) => args.extend([&b"AUTH2"[..], user, password]),
            (None, Some(password)) => args.extend([&b"AUTH"[..], password]),
            (_, None) => {}
        }
        args.push(b"KEYS");
        args.extend(keys.iter().map(Vec::as_slice));
        // The server's limit is for each step, and it may try twice.
        let limit = self.timeout * 4 + REPLY_TIMEOUT;
        source.exchange(Some(limit), |connection| connection.query(&args).map(drop))
    }
}

/// The way from one primary to another.
pub(crate) struct Route<'a> {
    source: &'a Node,
    target: &'a Node,
    /// Where the source finds the target. The user's name for it may be `localhost`, or the end of a tunnel.
    destination: Endpoint,
    options: &'a Options,
    progress: Progress,
}

impl<'a> Route<'a> {
    pub(crate) fn new(
        source: &'a Node,
        target: &'a Node,
        options: &'a Options,
        progress: Progress,
    ) -> Outcome<Route<'a>> {
        let view = source.view()?;
        let known = view.other(target.id()).and_then(|e| e.endpoint.as_ref());
        Ok(Route {
            source,
            target,
            destination: known.unwrap_or(&target.link.endpoint).clone(),
            options,
            progress,
        })
    }

    /// Opens a slot of the source, moves its keys, and gives it to the target. After a failure it stays open.
    pub(crate) fn move_slot(&self, cluster: &Cluster, slot: u16) -> Outcome {
        let (source, target) = (self.source, self.target);
        self.with_progress(slot, || {
            target.set_slot(slot, "IMPORTING", source)?;
            source.set_slot(slot, "MIGRATING", target)?;
            self.drain(cluster, slot)?;
            // The target is first: if it crashed after the source had let go, nobody would claim the slot.
            target.set_slot(slot, "NODE", target)?;
            source.learn_owner(slot, target)?;
            let others = cluster.primaries().map(|(_, node)| node);
            (others.filter(|node| node.id() != source.id() && node.id() != target.id()))
                .try_for_each(|node| node.learn_owner(slot, target))
        })
    }

    /// Moves the keys of a slot that the source does not own. It must be importing it, or it would redirect MIGRATE.
    pub(crate) fn move_strays(&self, cluster: &Cluster, slot: u16) -> Outcome {
        self.with_progress(slot, || self.drain(cluster, slot))
    }

    fn with_progress(&self, slot: u16, work: impl FnOnce() -> Outcome) -> Outcome {
        self.progress.begin_slot(slot, self.source, self.target);
        let result = work();
        self.progress.end_slot(result.is_ok());
        result
    }

    fn drain(&self, cluster: &Cluster, slot: u16) -> Outcome {
        let link = &self.source.link;
        for db in self.source.databases()? {
            let attempt = || link.in_database(db, || self.drain_database(slot, db));
            match attempt() {
                // A node that has just joined, or a cluster that has just been covered, needs a moment.
                Err(failure) if failure.says("CLUSTERDOWN") && cluster.uncovered().is_empty() => {
                    wait::for_service([self.source, self.target])?;
                    attempt()?;
                }
                other => other?,
            }
        }
        Ok(())
    }

    fn drain_database(&self, slot: u16, db: u32) -> Outcome {
        let link = &self.source.link;
        let migrate = Migrate {
            destination: &self.destination,
            login: link.target(),
            db,
            timeout: self.options.migrate_timeout(),
        };
        let count = self.options.keys_at_once();
        let list = format!("CLUSTER GETKEYSINSLOT {slot} {count}");
        let mut previous = Vec::new();
        loop {
            let keys = link.as_strings(&link.run(&list)?, &list)?;
            if keys.is_empty() {
                return Ok(());
            }
            if keys == previous {
                self.wait_until_gone(&migrate, &list, &keys)?;
                continue;
            }
            match migrate.send(link, &[], &keys) {
                Err(failure) if failure.says("BUSYKEY") => self.resolve(&migrate, slot, &keys)?,
                other => other?,
            }
            self.progress.add_keys(keys.len() as u64);
            previous = keys;
        }
    }

    /// For keys that MIGRATE has not taken, such as expired ones on a node whose writes are paused.
    fn wait_until_gone(&self, migrate: &Migrate<'_>, list: &str, keys: &[Key]) -> Outcome {
        let source = self.source;
        wait::until(|| {
            migrate.send(&source.link, &[], keys)?;
            let remain = source.link.as_strings(&source.link.run(list)?, list)? == keys;
            Ok(remain.then(|| format!("{source} lists keys that MIGRATE does not move")))
        })
    }

    /// The target has some of these keys already. The others have moved.
    fn resolve(&self, migrate: &Migrate<'_>, slot: u16, keys: &[Key]) -> Outcome {
        let link = &self.source.link;
        say!(Warning, "\n*** Target key exists");
        if self.options.cluster_replace {
            say!(Warning, "*** Replacing target keys...");
            return migrate.send(link, &["REPLACE"], keys);
        }
        say!(Warning, "*** Checking key values on both nodes...");
        let (equal, different) = self.compare(migrate.db, keys)?;
        if !different.is_empty() {
            return Err(self.conflict(&different));
        }
        say!(Warning, "*** Replacing target keys...");
        // A client may have written since the comparison. So the copy that clients use is the one that stays.
        for key in equal {
            match self.source.slots.contains(&slot) {
                true => migrate.send(link, &["REPLACE"], &[key])?,
                false => compare::ask(link, &[b"DEL", &key]).map(drop)?,
            }
        }
        Ok(())
    }

    /// Of the keys that both nodes have: those with equal values, and the others.
    fn compare(&self, db: u32, keys: &[Key]) -> Outcome<(Vec<Key>, Vec<Key>)> {
        let (source, target) = (&self.source.link, &self.target.link);
        let (mut equal, mut different) = (Vec::new(), Vec::new());
        for key in keys {
            match target.in_database(db, || compare::copies(source, target, key))? {
                Copies::Equal => equal.push(key.clone()),
                Copies::Different => different.push(key.clone()),
                Copies::NotBoth => {}
            }
        }
        Ok((equal, different))
    }

    fn conflict(&self, keys: &[Key]) -> Failure {
        let line = |key: &Key| format!("    - {}\n", String::from_utf8_lossy(key));
        let (count, lines) = (keys.len(), keys.iter().map(line).collect::<String>());
        let (source, target) = (self.source, self.target);
        Failure::Stdout(format!(
            "*** Found {count} key(s) in both source node and target node having different values.\n    \
             Source node: {source}\n    Target node: {target}\n    Keys(s):\n{lines}\
             Please fix the above key(s) manually and try again or relaunch the command \n\
             with --cluster-replace option to force key overriding."
        ))
    }
}
