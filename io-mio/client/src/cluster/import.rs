//! `import`: has a single server send the keys of its database 0 to their primaries.

use super::arguments::{Endpoint, Invocation};
use super::check::{self, Detail};
use super::console::{self, say};
use super::failure::{Failure, Outcome, succeed_if};
use super::link::{Link, info_field};
use super::members::Cluster;
use super::moves::keys::Migrate;
use super::options::Options;
use crate::slot;
use crate::target::Target;
use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::os::unix::ffi::OsStringExt;

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let (entry, from) = (invocation.endpoint(0)?, source_endpoint(options)?);
    let source = Link::new(&from, &source_settings(options, invocation.target)?);
    say!(Step, ">>> Importing data from {from} to cluster {entry}");
    let cluster = Cluster::load(&entry, invocation.target)?;
    succeed_if(check::problems(&cluster, options, Detail::WithNodes)? == 0)?;
    import(&source, &cluster, options).map_err(|failure| match failure {
        Failure::Refused { reply, .. } => {
            Failure::Stdout(format!("Source {from} replied with error:\n{reply}"))
        }
        other => other,
    })
}

fn source_endpoint(options: &Options) -> Outcome<Endpoint> {
    let Some(text) = &options.cluster_from else {
        let text = "[ERR] Option '--cluster-from' is required for subcommand 'import'.";
        return Err(Failure::Stderr(text.into()));
    };
    let invalid =
        "[ERR] Invalid --cluster-from host. You need to pass a valid address (ie. 120.0.0.1:7000).";
    Endpoint::parse(text).ok_or_else(|| Failure::Stderr(invalid.into()))
}

/// The source has its own login, and never gets the cluster's in an AUTH.
fn source_settings(options: &Options, cluster: &Target) -> Outcome<Target> {
    if options.cluster_from_tls && cluster.tls.is_none() {
        let text = "[ERR] Option '--cluster-from-tls' needs '--tls'.";
        return Err(Failure::Stderr(text.into()));
    }
    let password = match options.cluster_from_askpass {
        true => Some(ask_password()?.into_bytes()),
        false => options.cluster_from_pass.clone().map(OsString::into_vec),
    };
    Ok(Target {
        user: options.cluster_from_user.clone().map(OsString::into_vec),
        password,
        tls: cluster.tls.clone().filter(|_| options.cluster_from_tls),
        ..cluster.clone()
    })
}

fn ask_password() -> Outcome<String> {
    const PROMPT: &str = "Please input import source node password: ";
    let password = match io::stdin().is_terminal() {
        true => rpassword::prompt_password(PROMPT).ok(),
        false => (io::stdin().lines().next()).and_then(Result::ok),
    };
    password.ok_or_else(|| Failure::Stderr("[ERR] No password was given for the source.".into()))
}

fn import(source: &Link, cluster: &Cluster, options: &Options) -> Outcome {
    if info_field(&source.text("INFO")?, "cluster_enabled") == Some("1") {
        let text = "[ERR] The source node should not be a cluster node.";
        return Err(Failure::Stdout(text.into()));
    }
    let count = source.count("DBSIZE")?;
    say!(Warning, "*** Importing {count} keys from DB 0");
    let owners = cluster.owners();
    let mut cursor = b"0".to_vec();
    loop {
        let keys;
        (cursor, keys) = scan(source, &cursor)?;
        for key in keys {
            // The check has found an owner for each slot.
            let owner = owners[usize::from(slot::of_key(&key))].ok_or(Failure::Reported)?;
            send(source, &cluster.nodes[owner].link, key, options)?;
        }
        if cursor == b"0" {
            return Ok(());
        }
    }
}

/// The next cursor, and some keys.
fn scan(source: &Link, cursor: &[u8]) -> Outcome<(Vec<u8>, Vec<Vec<u8>>)> {
    let reply = source.query(&[b"SCAN" as &[u8], cursor, b"COUNT", b"1000"])?;
    let Some([cursor, keys]) = reply.items() else {
        return Err(source.odd_reply("SCAN"));
    };
    let cursor = cursor.bytes().ok_or_else(|| source.odd_reply("SCAN"))?;
    Ok((cursor.to_vec(), source.as_strings(keys, "SCAN")?))
}

fn send(source: &Link, owner: &Link, key: Vec<u8>, options: &Options) -> Outcome {
    let to = format!(" to {}: ", owner.endpoint);
    console::write([b"Migrating ", &key[..], to.as_bytes()].concat());
    let migrate = Migrate {
        destination: &owner.endpoint,
        login: owner.target(),
        db: 0,
        timeout: options.migrate_timeout(),
    };
    let copy = options.cluster_copy.then_some("COPY");
    let replace = options.cluster_replace.then_some("REPLACE");
    let flags: Vec<&str> = copy.into_iter().chain(replace).collect();
    migrate.send(source, &flags, &[key])?;
    say!(Good, "OK");
    Ok(())
}
