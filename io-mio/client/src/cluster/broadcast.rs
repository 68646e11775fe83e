//! `call` and `set-timeout`: the same command for every node. As with redis-cli, a node's error is only printed.

use super::arguments::Invocation;
use super::console::{self, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use crate::resp::Value;
use std::os::unix::ffi::OsStrExt;

/// `call`
pub(crate) fn call(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let cluster = Cluster::load(&invocation.endpoint(0)?, invocation.target)?;
    let command: Vec<&[u8]> = invocation.args[1..].iter().map(|a| a.as_bytes()).collect();
    console::write([b">>> Calling ", &command.join(&b' ')[..], b"\n"].concat());
    for node in &cluster.nodes {
        let is_left_out = match node.is_primary() {
            true => options.cluster_only_replicas,
            false => options.cluster_only_masters,
        };
        if is_left_out {
            continue;
        }
        // Without a time limit: the user's command may take long, as SAVE does.
        let reply = node.link.exchange(None, |connection| {
            connection.send(&command);
            connection.receive()
        });
        let text = reply.map_or(b"Failed!".to_vec(), |reply| raw(&reply));
        console::write([format!("{node}: ").as_bytes(), &text, b"\n"].concat());
    }
    match options.cluster_only_replicas {
        true => Ok(()),
        false => cluster.require_all_shards(),
    }
}

/// `set-timeout`
pub(crate) fn set_timeout(invocation: &Invocation<'_>) -> Outcome {
    let entry = invocation.endpoint(0)?;
    let Ok(timeout_ms @ 100..) = invocation.word(1).parse::<u64>() else {
        let text = "Setting a node timeout of less than 100 milliseconds is a bad idea.";
        return Err(Failure::Stderr(text.into()));
    };
    let cluster = Cluster::load(&entry, invocation.target)?;
    say!(
        Step,
        ">>> Reconfiguring node timeout in every cluster node..."
    );
    let set = format!("CONFIG SET cluster-node-timeout {timeout_ms}");
    let mut done = 0;
    for node in &cluster.nodes {
        let error = match (node.link.run(&set)).and_then(|_| node.link.run("CONFIG REWRITE")) {
            Ok(_) => {
                say!(Warning, "*** New timeout set for {node}");
                done += 1;
                continue;
            }
            Err(Failure::Refused { reply, .. }) => reply,
            Err(other) => other.to_string(),
        };
        say!(Bad, "ERR setting node-timeout for {node}: {error}");
    }
    let failed = cluster.nodes.len() - done;
    say!(Step, ">>> New node timeout set. {done} OK, {failed} ERR.");
    cluster.require_all_shards()
}

/// A reply without quotes or types, one element a line.
fn raw(reply: &Value) -> Vec<u8> {
    let joined = |items: &[Value], by: u8| items.iter().map(raw).collect::<Vec<_>>().join(&by);
    match reply {
        Value::Error(text) => [text, &b"\n"[..]].concat(),
        Value::Integer(number) => number.to_string().into(),
        Value::Boolean(truth) => format!("({truth})").into(),
        Value::Map(items) => {
            let pairs: Vec<_> = items.chunks(2).map(|pair| joined(pair, b' ')).collect();
            pairs.join(&b'\n')
        }
        Value::Array(items) | Value::Set(items) | Value::Push(items) => joined(items, b'\n'),
        other => other.bytes().unwrap_or_default().to_vec(),
    }
}
