//! DEBUG: inspect internals and provoke rare situations, for tests. Disabled unless `enable-debug-command` allows it.
//! <https://redis.io/commands/debug/>

mod inside;

use alloc::format;
use alloc::string::String;
use core::fmt::Write as _;

use crate::changes::Cause;
use crate::client::limits::is_local;
use crate::client::{Pending, alert};
use crate::cluster::node::NodeId;
use crate::cluster::{Cluster, Direction};
use crate::config::parse_memory;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::data::{access, object};
use crate::executor::server_state::{Conditions, Server};
use crate::executor::state::requests::{DeferredRequest, ReloadSource};
use crate::face::{Crash, Effect, LogLevel};
use crate::features::config::commands::begin_rewrite;
use crate::resp::Output;
use crate::snapshot::digest;
use crate::snapshot::digest::Digest;
use crate::store::{Deadline, EntryRef, Object, Signal, Value, ValueRef};

/// The largest QUICKLIST-PACKED-THRESHOLD.
const MAX_PACKED_THRESHOLD: u64 = (1 << 32) - (1 << 20);

/// `DEBUG subcommand [arg …]`.
pub(crate) fn debug(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let allowed = s.state.config.enable_debug_command;
    if !allowed.allows(is_local(&s.session.peer)) {
        return Err(CommandError::fixed(
            "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it \
             from a local connection, otherwise you need to set this option in the configuration file, and then \
             restart the server.",
        ));
    }
    let name = args[1].to_ascii_lowercase();
    match (name.as_slice(), &args[2..]) {
        (b"assert", []) => return crash(s, Crash::Assert),
        (b"change-repl-id", []) => {
            s.state.log(
                LogLevel::Notice,
                "Changing replication IDs after receiving change-repl-id",
            );
            s.state.replication.change_id();
        }
        (b"client-eviction", []) => return reply_client_eviction(s),
        (b"close-cluster-link-on-packet-drop", [on]) => {
            let on = integer(on)? != 0;
            cluster(s)?.set_cuts(on);
        }
        (b"clusterlink", [what, which, node]) if what.eq_ignore_ascii_case(b"kill") => {
            close_bus_links(s, which, node)?;
        }
        (b"config-rewrite-force-all", []) => return begin_rewrite(s, true),
        (b"digest", []) => {
            let digest = digest::digest(&s.state.keyspace.store);
            reply_digest(&mut s.session.out, &digest);
            return Ok(());
        }
        (b"digest-value", keys) => return digest_value(s, keys),
        (b"drop-cluster-packet-filter", [kind]) => {
            let kind = integer(kind)?;
            if let Some(cluster) = &mut s.state.cluster {
                cluster.set_deaf_to(kind);
            }
        }
        (b"error", [text]) => {
            s.session.out.error(text);
            return Ok(());
        }
        (b"help", []) => {
            write_help(&mut s.session.out, "DEBUG", HELP);
            return Ok(());
        }
        (b"htstats", [db] | [db, _]) => return inside::database(s, db),
        (b"htstats-key", [key] | [key, _]) => return inside::value(s, key),
        (b"listpack", [key]) => return inside::listpack(s, key),
        (b"loadaof", []) => return reload_dataset(s, ReloadSource::AppendOnly),
        (b"log", [text]) => {
            let text = format!("DEBUG LOG: {}", String::from_utf8_lossy(text));
            s.state.log(LogLevel::Warning, text);
        }
        (b"object", [key, ..]) if args.len() <= 4 => return describe_object(s, key),
        (b"panic", []) => return crash(s, Crash::Panic),
        (b"pause-cron", [on]) => {
            s.state.debug.pause_housekeeping = integer(on).is_ok_and(|on| on != 0)
        }
        (b"populate", [count, rest @ ..]) if rest.len() <= 2 => populate(s, count, rest)?,
        (b"set-disable-deny-scripts", [on]) => {
            s.state.scripts.unrestricted = *on != b"0";
            s.session.out.ok();
            return Ok(());
        }
        (b"protocol", [kind]) => return reply_example(&mut s.session.out, kind),
        (b"quicklist-packed-threshold", [size]) => {
            let bytes = parse_memory(size).filter(|n| *n <= MAX_PACKED_THRESHOLD);
            let bytes = bytes.ok_or(CommandError::fixed(
                "ERR argument must be a memory value bigger than 1 and smaller than 4gb",
            ))?;
            s.state.config.quicklist_packed_threshold = bytes;
        }
        (b"quicklist", [key] | [key, _]) => return inside::quicklist(s, key),
        (b"reload", options) => return reload(s, options),
        (b"replybuffer", [what, _])
            if [&b"peak-reset-time"[..], b"resizing"]
                .iter()
                .any(|w| what.eq_ignore_ascii_case(w)) => {}
        (b"segfault", []) => return crash(s, Crash::Segfault),
        (name, [_]) if IGNORED.contains(&name) => {}
        (b"replicate", words @ [_, ..]) => {
            let db = s.session.db;
            s.state.keyspace.effects.also(db, words);
        }
        (b"stringmatch-test", []) => {
            let text = "Apparently Redis did not crash: test passed";
            s.session.out.simple(text);
            return Ok(());
        }
        (b"set-skip-checksum-validation", [on]) => {
            s.state.config.skip_checksums = integer(on).is_ok_and(|on| on != 0);
        }
        (b"set-active-expire", [on]) => {
            s.state.debug.active_expire = integer(on).is_ok_and(|on| on != 0);
        }
        (b"sdslen", [key]) => return inside::lengths(s, key),
        (b"sleep", [seconds]) => sleep(s, seconds),
        _ => {
            return Err(CommandError::subcommand("DEBUG", args[1]));
        }
    }
    s.session.out.ok();
    Ok(())
}

/// Subcommands that are accepted without effect: they control internals of Redis or Valkey that do not exist here, such
/// as child processes, threads that free memory, or resizing a whole hash table.
const IGNORED: [&[u8]; 9] = [
    b"aof-flush-sleep",
    b"client-enforce-reply-list",
    b"delay-rdb-client-free-second",
    b"delay-rdb-client-free-seconds",
    b"dict-resizing",
    b"force-free-primary-async",
    b"hashtable-can-abort-shrink",
    b"pause-after-fork",
    b"sleep-after-fork-seconds",
];

fn cluster<'a>(s: &'a mut Server<'_>) -> Result<&'a mut Cluster, CommandError> {
    s.state.cluster.as_deref_mut().ok_or(CommandError::fixed(
        "ERR Debug option only available for cluster mode enabled setup!",
    ))
}

/// Closes connections of the cluster bus.
fn close_bus_links(s: &mut Server<'_>, which: &[u8], node: &[u8]) -> Result<(), CommandError> {
    let now = s.now;
    let cluster = cluster(s)?;
    let known = NodeId::parse(node).filter(|id| cluster.nodes().find(id).is_some());
    let id = known.ok_or_else(|| {
        CommandError::text(format!(
            "ERR Unknown node {}",
            String::from_utf8_lossy(node)
        ))
    })?;
    let which = match which.to_ascii_lowercase().as_slice() {
        b"all" => Direction::All,
        b"from" => Direction::From,
        b"to" => Direction::To,
        _ => {
            let which = String::from_utf8_lossy(which);
            return Err(CommandError::text(format!("ERR Unknown direction {which}")));
        }
    };
    cluster.cut(now, &id, which);
    Ok(())
}

/// Client counts and total memory by powers of two of memory use; `maxmemory-clients` evicts the largest first.
fn reply_client_eviction(s: &mut Server<'_>) -> Outcome {
    const MIN_POWER: u32 = 15;
    const MAX_POWER: u32 = 33;
    if !s.state.sessions.clients.weighs() {
        return Err(CommandError::fixed("ERR maxmemory-clients is disabled."));
    }
    let mut pools = [(0, 0); (MAX_POWER - MIN_POWER + 1) as usize];
    for session in s.state.sessions.clients.iter() {
        let bytes = session.memory();
        let pool =
            (usize::BITS - bytes.leading_zeros()).clamp(MIN_POWER, MAX_POWER + 1) - MIN_POWER;
        let (sum, clients) = &mut pools[(pool as usize).min(pools.len() - 1)];
        *sum += bytes;
        *clients += 1;
    }
    let mut text = String::new();
    for (i, (sum, clients)) in pools.iter().enumerate() {
        let power = MIN_POWER + i as u32;
        let from = if i == 0 { 0 } else { 1u64 << (power - 1) };
        let _ = match i + 1 == pools.len() {
            true => write!(text, "bucket {from:>10}+            : "),
            false => write!(text, "bucket {from:>10} - {:>10}: ", (1u64 << power) - 1),
        };
        let _ = writeln!(text, "tot-mem: {sum:>10}, clients: {clients}");
    }
    s.session.out.verbatim(text.as_bytes());
    Ok(())
}

/// Crashes the server, without a reply.
fn crash(s: &mut Server<'_>, how: Crash) -> Outcome {
    s.state.pending.outbox.push_back(Effect::Crash(how));
    Ok(())
}

fn reply_digest(out: &mut Output, digest: &Digest) {
    let hex: String = digest.iter().map(|b| format!("{b:02x}")).collect();
    out.simple(&hex);
}

fn digest_value(s: &mut Server<'_>, keys: &[&[u8]]) -> Outcome {
    let store = &s.state.keyspace.store;
    let out = &mut s.session.out;
    out.array(keys.len());
    for key in keys {
        let digest = match store.find(s.session.db, store.hasher().key(key)) {
            Some(place) => digest::of_value(store.entry(s.session.db, place)),
            None => Digest::default(),
        };
        reply_digest(out, &digest);
    }
    Ok(())
}

/// The length of a value in a snapshot, without its type and key.
fn serialized_len(entry: EntryRef<'_>, config: &crate::config::Config) -> usize {
    /// One byte of type; two of version and eight of checksum at the end.
    const OVERHEAD: usize = 1 + 2 + 8;
    crate::snapshot::dump::payload(entry, config).len() - OVERHEAD
}

fn describe_object(s: &mut Server<'_>, key: &[u8]) -> Outcome {
    let state = &*s.state;
    let place = state
        .keyspace
        .store
        .find(s.session.db, state.keyspace.store.hasher().key(key))
        .ok_or(CommandError::NO_SUCH_KEY)?;
    let entry = state.keyspace.store.entry(s.session.db, place);
    let idle_s = access::idle_s(s.now, entry.access()) & access::idle_mask(&state.keyspace.store);
    // Reports no real address: it would differ from run to run, and simulations must be reproducible.
    let list = match entry.value() {
        ValueRef::Object(Object::List(list)) => inside::of_list(list, &state.config),
        _ => String::new(),
    };
    let text = format!(
        "Value at:0x0 refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{idle_s}{list}",
        object::encoding_name(entry),
        serialized_len(entry, &state.config),
        entry.access(),
    );
    s.session.out.simple(&text);
    Ok(())
}

fn count(arg: &[u8]) -> Result<usize, CommandError> {
    integer(arg)
        .ok()
        .and_then(|n| usize::try_from(n).ok())
        .ok_or(CommandError::fixed(
            "ERR value is out of range, must be positive",
        ))
}

/// Creates keys `prefix:n` with values `value:n`, cut or zero-padded to a size; nothing is journalled.
fn populate(s: &mut Server<'_>, keys: &[u8], rest: &[&[u8]]) -> Outcome {
    let keys = count(keys)?;
    let prefix = rest.first().map_or(&b"key"[..], |prefix| prefix);
    let size = rest.get(1).map_or(Ok(0), |size| count(size))?;
    if size as u64 > s.state.config.proto_max_bulk_len {
        return Err(CommandError::TOO_LONG);
    }
    let (db, access) = (s.session.db, s.now.access_clock());
    for n in 0..keys {
        let name = [prefix, format!(":{n}").as_bytes()].concat();
        let state = &mut *s.state;
        let key = state.keyspace.store.hasher().key(&name);
        if state.keyspace.store.find(db, key).is_some() {
            continue;
        }
        let mut value = format!("value:{n}").into_bytes();
        if size > 0 {
            value.resize(size, 0);
        }
        state.keyspace.write(Signal::All, |store| {
            store.set(db, key, Value::Bytes(&value), Deadline::Clear, access)
        });
        if let Some(log) = &mut state.keyspace.effects.log {
            log.add(db, Cause::Request, &[b"SET", &name, &value], None);
        }
    }
    Ok(())
}

/// Replies an example of a RESP type.
fn reply_example(out: &mut Output, kind: &[u8]) -> Outcome {
    match kind.to_ascii_lowercase().as_slice() {
        b"string" => out.bulk(b"Hello World"),
        b"integer" => out.int(12345),
        b"double" => out.double(f64::from(3141) / 1000.0),
        b"null" => out.null(),
        b"array" => {
            out.array(3);
            (0..3).for_each(|n| out.int(n));
        }
        b"set" => {
            out.set(3);
            (0..3).for_each(|n| out.int(n));
        }
        b"map" => {
            out.map(3);
            for n in 0..3 {
                out.int(n);
                out.boolean(n == 1);
            }
        }
        b"attrib" => {
            if out.resp3 {
                out.raw(b"|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n");
            }
            out.bulk(b"Some real reply following the attribute");
        }
        b"push" if !out.resp3 => {
            return Err(CommandError::fixed(
                "ERR RESP2 is not supported by this command",
            ));
        }
        b"push" => {
            out.push(2);
            out.bulk(b"server-cpu-usage");
            out.int(42);
            out.bulk(b"Some real reply following the push reply");
        }
        b"bignum" => {
            let digits = b"1234567999999999999999999999999999999";
            if out.resp3 {
                out.raw(b"(");
                out.raw(digits);
                out.raw(b"\r\n");
            } else {
                out.bulk(digits);
            }
        }
        b"true" => out.boolean(true),
        b"false" => out.boolean(false),
        b"verbatim" => out.verbatim(b"This is a verbatim\nstring"),
        _ => {
            return Err(CommandError::fixed(
                "ERR Wrong protocol type name. Please use one of the following: \
                 string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
            ));
        }
    }
    Ok(())
}

/// Pauses the whole server (see [`crate::Turn::stall`]).
fn sleep(s: &mut Server<'_>, seconds: &[u8]) {
    let seconds = core::str::from_utf8(seconds).ok();
    let seconds = seconds.and_then(|text| text.parse::<f64>().ok());
    if let Some(seconds) = seconds.filter(|s| *s > 0.0 && s.is_finite()) {
        let stall = &mut s.state.debug.stall_us;
        *stall = stall.saturating_add((seconds * 1e6) as u64);
    }
}

/// `DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE]`.
fn reload(s: &mut Server<'_>, options: &[&[u8]]) -> Outcome {
    let (mut save, mut flush, mut merge) = (true, true, false);
    for option in options {
        match option.to_ascii_lowercase().as_slice() {
            b"merge" => merge = true,
            b"noflush" => flush = false,
            b"nosave" => save = false,
            _ => {
                return Err(CommandError::fixed(
                    "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.",
                ));
            }
        }
    }
    reload_dataset(s, ReloadSource::Snapshot { save, flush, merge })
}

/// Reloads the dataset from a file, and suspends the server until then.
fn reload_dataset(s: &mut Server<'_>, source: ReloadSource) -> Outcome {
    // A dataset that is still incomplete must not replace the file that it is loaded from.
    if s.state.is(Conditions::LOADING) {
        return Err(CommandError::fixed(
            "LOADING Redis is loading the dataset in memory",
        ));
    }
    if s.session.is(alert::MULTI) || s.session.is(alert::TRUSTED) {
        return Err(CommandError::fixed(
            "ERR DEBUG RELOAD and LOADAOF are not possible inside a transaction",
        ));
    }
    let conn = s.session.conn;
    s.state
        .pending
        .requests
        .push_back(DeferredRequest::Reload { conn, source });
    s.state.debug.reloading = true;
    s.session.begin_pending(Pending::Reload);
    Ok(())
}

const HELP: &[&str] = &[
    "ASSERT",
    "    Crash by assertion failed.",
    "CHANGE-REPL-ID",
    "    Change the replication IDs of the instance.",
    "    Dangerous: should be used only for testing the replication subsystem.",
    "CONFIG-REWRITE-FORCE-ALL",
    "    Like CONFIG REWRITE but writes all configuration options, including",
    "    keywords not listed in original configuration file or default values.",
    "DIGEST",
    "    Output a hex signature representing the current DB content.",
    "DIGEST-VALUE <key> [<key> ...]",
    "    Output a hex signature of the values of all the specified keys.",
    "ERROR <string>",
    "    Return a Redis protocol error with <string> as message. Useful for clients",
    "    unit tests to simulate Redis errors.",
    "LOG <message>",
    "    Write <message> to the server log.",
    "HTSTATS <dbid>",
    "    Return hash table statistics of the specified Redis database.",
    "HTSTATS-KEY <key>",
    "    Like HTSTATS but for the hash table stored at <key>'s value.",
    "LOADAOF",
    "    Flush the AOF buffers on disk and reload the AOF in memory.",
    "REPLICATE <string>",
    "    Replicates the provided string to replicas, allowing data divergence.",
    "OBJECT <key>",
    "    Show low level info about `key` and associated value.",
    "DROP-CLUSTER-PACKET-FILTER <packet-type>",
    "    Drop all packets that match the filtered type. Set to -1 allow all packets.",
    "PANIC",
    "    Crash the server simulating a panic.",
    "POPULATE <count> [<prefix>] [<size>]",
    "    Create <count> string keys named key:<num>. If <prefix> is specified then",
    "    it is used instead of the 'key' prefix. These are not propagated to",
    "    replicas. Cluster slots are not respected so keys not belonging to the",
    "    current node can be created in cluster mode.",
    "PROTOCOL <type>",
    "    Reply with a test value of the specified type. <type> can be: string,",
    "    integer, double, bignum, null, array, set, map, attrib, push, verbatim,",
    "    true, false.",
    "RELOAD [option ...]",
    "    Save the RDB on disk and reload it back to memory. Valid <option> values:",
    "    * MERGE: conflicting keys will be loaded from RDB.",
    "    * NOFLUSH: the existing database will not be removed before load, but",
    "      conflicting keys will generate an exception.",
    "    * NOSAVE: the database will be loaded from an existing RDB file.",
    "    Examples:",
    "    * DEBUG RELOAD: verify that the server is able to persist, flush and reload",
    "      the database.",
    "    * DEBUG RELOAD NOSAVE: replace the current database with the contents of an",
    "      existing RDB file.",
    "    * DEBUG RELOAD NOSAVE NOFLUSH MERGE: add the contents of an existing RDB",
    "      file to the database.",
    "SDSLEN <key>",
    "    Show low level SDS string info representing `key` and value.",
    "SEGFAULT",
    "    Crash the server with sigsegv.",
    "SET-ACTIVE-EXPIRE <0|1>",
    "    Setting it to 0 disables expiring keys in background when they are not",
    "    accessed (otherwise the Redis behavior). Setting it to 1 reenables back the",
    "    default.",
    "QUICKLIST-PACKED-THRESHOLD <size>",
    "    Sets the threshold for elements to be inserted as plain vs packed nodes",
    "    Default value is 1GB, allows values up to 4GB. Setting to 0 restores to default.",
    "SET-SKIP-CHECKSUM-VALIDATION <0|1>",
    "    Enables or disables checksum checks for RDB files and RESTORE's payload.",
    "SLEEP <seconds>",
    "    Stop the server for <seconds>. Decimals allowed.",
    "STRINGMATCH-TEST",
    "    Run a fuzz tester against the stringmatchlen() function.",
    "LISTPACK <key>",
    "    Show low level info about the listpack encoding of <key>.",
    "QUICKLIST <key> [<0|1>]",
    "    Show low level info about the quicklist encoding of <key>.",
    "    The optional argument (0 by default) sets the level of detail",
    "CLIENT-EVICTION",
    "    Show low level client eviction pools info (maxmemory-clients).",
    "PAUSE-CRON <0|1>",
    "    Stop periodic cron job processing.",
    "REPLYBUFFER PEAK-RESET-TIME <NEVER||RESET|time>",
    "    Sets the time (in milliseconds) to wait between client reply buffer peak resets.",
    "    In case NEVER is provided the last observed peak will never be reset",
    "    In case RESET is provided the peak reset time will be restored to the default value",
    "REPLYBUFFER RESIZING <0|1>",
    "    Enable or disable the reply buffer resize cron job",
    "CLUSTERLINK KILL <to|from|all> <node-id>",
    "    Kills the link based on the direction to/from (both) with the provided node.",
];
