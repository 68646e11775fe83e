//! The bodies of the fuzz targets: arbitrary bytes go through each decoder and through a whole engine, and properties
//! that must hold for all input are asserted.
//!
//! They live in this crate so that changes that break them are noticed at once. `fuzz/` calls each of them; the tests
//! below run them on random bytes and on mutated seeds with `cargo test`.

mod changes;
mod keys;
mod text;
pub(crate) mod value;

pub use changes::changes;
pub use keys::keys;
pub use text::{config, glob};
pub(crate) use text::{libraries, patterns};
pub use value::value;

use alloc::string::String;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddr};
use reprise_base::compression::{Codec, Compression, Content, Packer, Unpacker};

use crate::acl::Acl;
use crate::cluster::ledger::Ledger;
use crate::cluster::{bus, conf};
use crate::config::{Config, DataConfig};
use crate::features::forwarding::state::{frames, receipts};
use crate::features::settings::commands::apply;
use crate::features::settings::commands::cluster::Summary;
use crate::features::settings::state::record::Record;
use crate::persistence::aof_reader::{CommandReader, Next};
use crate::persistence::manifest::Manifest;
use crate::rdb::dump::{DumpError, Part, Unpacking};
use crate::rdb::{self, Decoder, Event};
use crate::registry::{MODULES, TYPES};
use crate::resp::{self, Decoded, Limits, Partial, RawReply, ReplyFramer};
use crate::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Engine, Input,
    Listener, Now, OpenMode,
};

/// The body of a fuzz target.
pub type Target = fn(&[u8]);

/// Each has a folder of the same name in `fuzz/seeds/`, by which `fuzz/run` finds it.
const TARGETS: &[(&str, Target)] = &[
    ("acl", acl),
    ("aof", aof),
    ("bus", bus),
    ("calls", calls),
    ("changes", changes),
    ("compression", compression),
    ("config", config),
    ("glob", glob),
    ("group", group),
    ("keys", keys),
    ("libraries", libraries),
    ("memcached", memcached),
    ("patterns", patterns),
    ("rdb", rdb),
    ("resp", resp),
    ("session", session),
    ("settings", settings),
    ("value", value),
];

/// The engine's own targets, and those of its modules.
fn targets() -> impl Iterator<Item = &'static (&'static str, Target)> {
    (TARGETS.iter()).chain(MODULES.iter().flat_map(|module| module.fuzz_targets))
}

/// The target with this name.
pub fn target(name: &str) -> Option<Target> {
    let found = targets().find(|(known, _)| *known == name);
    found.map(|(_, target)| *target)
}

/// A record of a group's users and directives: it is written as it was read, and any value can be put into effect.
pub fn settings(data: &[u8]) {
    _ = Summary::parse(data);
    let Some(record) = Record::parse(data).or_else(|| Record::parse_file(data)) else {
        return;
    };
    let reread = Record::parse_file(record.file_text().as_bytes());
    assert_eq!(reread.map(|it| it.entries).as_ref(), Some(&record.entries));
    assert_eq!(Record::parse(&record.text()).as_ref(), Some(&record));
    let now = Now {
        mono_us: 0,
        unix_us: 0,
    };
    let state = &mut Engine::new(Config::default(), [0; 32], now).state;
    let users = state.acl.text();
    let settings = &mut state.group.settings;
    settings.store(settings.news_in(record.clone()));
    assert_eq!(settings.news_in(record.clone()), Record::default());
    for record in [record, Record::NONE] {
        let items = state.group.settings.store(record);
        apply::put_into_effect(state, items);
    }
    assert_eq!(state.acl.text(), users);
}

/// A compressed replication stream: its content does not depend on how it is split. And any bytes come back from being packed.
pub fn compression(data: &[u8]) {
    if let (Some(whole), Some(split)) = (unpacked(data, usize::MAX), unpacked(data, 3)) {
        assert!(whole == split);
    }
    for compression in [Compression::Level(1), Compression::Codec(Codec::Lz4)] {
        let mut packer = Packer::new(compression, Content::Stream).expect("it is on");
        let packed = Vec::from_iter(data.chunks(500).flat_map(|piece| packer.pack(piece)));
        let is_tried = (1..=1 << 20).contains(&data.len());
        assert!(!is_tried || unpacked(&packed, 7).as_deref() == Some(data));
    }
}

/// `None` if the stream is plain or damaged, or has more than a megabyte.
fn unpacked(stream: &[u8], step: usize) -> Option<Vec<u8>> {
    let (mut unpacker, mut plain) = (Unpacker::of_stream(*stream.first()?)?, Vec::new());
    for piece in stream.chunks(step) {
        unpacker.feed(piece);
        while unpacker.unpack(&mut plain).ok()? {
            if plain.len() > 1 << 20 {
                return None;
            }
        }
    }
    Some(plain)
}

/// ACL rules, as lines of a file and as arguments: the rules that describe a user must create the same user again,
/// and an ACL file with them must load.
pub fn acl(data: &[u8]) {
    let mut acl = Acl::new(crate::commands::catalogue(), false);
    let before = acl.text();
    if acl.load(data, "users.acl").is_err() {
        assert_eq!(acl.text(), before);
    }
    for line in data.split(|&byte| byte == b'\n').take(64) {
        // ACL files cannot contain patterns with parentheses or quotes.
        let words: Vec<&[u8]> = (line.split(|&byte| byte == b' '))
            .filter(|word| {
                !word
                    .iter()
                    .any(|byte| b"()\"'\\\t\r\x0b\x0c".contains(byte))
            })
            .collect();
        let _ = acl.set(
            b"anybody",
            &line.split(|&byte| byte == b' ').collect::<Vec<_>>(),
        );
        let _ = acl.set(b"somebody", &words);
        let selector = [b"(", &words.join(&b' ')[..], b")"].concat();
        let _ = acl.set(b"somebody", &[&selector]);
        if let Ok(grants) = acl.edited_role(b"some", acl.role(b"some"), &words) {
            acl.put_role(b"some", Some(grants));
        }
    }
    let Some(user) = acl.find(b"somebody").and_then(|id| acl.user(id)) else {
        return;
    };
    let line = user.describe();
    let mut again = Acl::new(acl.catalogue().clone(), false);
    let mut text = [b"user somebody ", &line[..], b"\n"].concat();
    for name in user.role_names() {
        text.extend([b"role ", name, b"\n"].concat());
    }
    again
        .load(&text, "users.acl")
        .expect("what was described can be read");
    let user = again.find(b"somebody").and_then(|id| again.user(id));
    assert_eq!(user.map(|user| user.describe()), Some(line));
}

/// Requests: the result must not depend on how the bytes are split, and every argument must lie within them.
pub fn resp(data: &[u8]) {
    // Longer lines may be refused for their length before their end has arrived.
    let data = &data[..data.len().min(resp::INLINE_MAX / 2)];
    for unauthenticated in [false, true] {
        let limits = Limits {
            bulk: 512 << 20,
            unauthenticated,
        };
        let whole = requests(data, data.len().max(1), &limits);
        for step in [1, 7, 64] {
            assert_eq!(requests(data, step, &limits), whole, "in pieces of {step}");
        }
    }
}

#[derive(Debug, PartialEq)]
enum Request {
    Command(Vec<Vec<u8>>),
    Inline(Option<Vec<Vec<u8>>>),
    Broken(resp::ProtocolError),
}

fn requests(data: &[u8], step: usize, limits: &Limits) -> Vec<Request> {
    let (mut found, mut start, mut end) = (Vec::new(), 0, 0);
    let (mut partial, mut args) = (Partial::default(), Vec::new());
    while end < data.len() {
        end = (end + step).min(data.len());
        loop {
            let rest = &data[start..end];
            let taken = match resp::decode(rest, &mut partial, &mut args, limits) {
                Ok(Decoded::Incomplete) => break,
                Ok(Decoded::Command { len, .. }) => {
                    found.push(Request::Command(
                        args.iter().map(|arg| arg.of(rest).to_vec()).collect(),
                    ));
                    len
                }
                Ok(Decoded::Inline { len, line }) => {
                    found.push(Request::Inline(resp::split_words(&rest[..line])));
                    len
                }
                Ok(Decoded::Empty { len }) => len,
                Err(error) => {
                    found.push(Request::Broken(error));
                    return found;
                }
            };
            assert!(taken > 0, "nothing was taken");
            start += taken;
            partial = Partial::default();
            args.clear();
        }
    }
    found
}

/// A DUMP payload of this version with a valid checksum, so that the value itself is decoded.
fn sealed(body: &[u8], version: u8) -> Vec<u8> {
    let mut payload = [body, &[version, 0]].concat();
    payload.extend_from_slice(&rdb::checksum(&payload).to_le_bytes());
    payload
}

/// Snapshots and DUMP payloads: events and errors must not depend on how the bytes are split.
pub fn rdb(data: &[u8]) {
    let whole = events(data, data.len().max(1));
    for step in [1, 13] {
        assert_eq!(events(data, step), whole, "in pieces of {step}");
    }
    for payload in [data, &sealed(data, 11)] {
        let in_pieces = unpack(payload, usize::MAX);
        assert_eq!(unpack(payload, 13), in_pieces);
        assert!(in_pieces.is_ok() || rdb::dump::restore(payload, TYPES).is_err());
    }
    let _ = rdb::lzf::decompress(data, data.len() * 4);
}

/// Verifies and decodes a payload as RESTORE does, `step` bytes at a time.
fn unpack(payload: &[u8], step: usize) -> Result<(), DumpError> {
    let mut unpacking = Unpacking::new(payload, TYPES)?;
    while !unpacking.verify(step)? {}
    while !matches!(unpacking.next(step)?, Part::Last(_)) {}
    Ok(())
}

fn events(data: &[u8], step: usize) -> (Vec<Event>, Option<rdb::RdbErrorKind>) {
    let mut decoder = Decoder::new(Some(data.len() as u64), false, TYPES);
    let mut found = Vec::new();
    for piece in data.chunks(step) {
        decoder.feed(piece);
        loop {
            match decoder.next_event() {
                Ok(Event::NeedMore) => break,
                Ok(event) => found.push(event),
                Err(error) => return (found, Some(error.kind)),
            }
        }
    }
    let error = (!decoder.is_done()).then(|| decoder.cut_short().kind);
    (found, error)
}

/// Append-only files and their manifests: the commands must not depend on how the bytes are split, and an accepted
/// manifest must still be accepted after it was formatted.
pub(crate) fn aof(data: &[u8]) {
    let whole = commands(data, data.len().max(1));
    for step in [1, 13] {
        assert_eq!(commands(data, step), whole, "in pieces of {step}");
    }
    if let Ok(manifest) = Manifest::parse(data) {
        let text = manifest.format();
        // A name with many special characters can be read, but its quoted form may exceed the length limit of lines.
        let fits = text.lines().all(|line| line.len() < 1000);
        if fits && !manifest.is_empty() {
            let again = Manifest::parse(text.as_bytes());
            assert_eq!(again.map(|again| again.format()), Ok(text));
        }
    }
}

fn commands(data: &[u8], step: usize) -> (Vec<Vec<Vec<u8>>>, Next, u64) {
    let mut reader = CommandReader::new(0, data.len() as u64);
    let mut found = Vec::new();
    for piece in data.chunks(step) {
        reader.feed(piece);
        loop {
            match reader.next_command() {
                Next::Command(command) => found.push(command),
                Next::Note(_) => {}
                Next::NeedMore => break,
                end => return (found, end, reader.offset()),
            }
        }
    }
    assert!(reader.offset() <= data.len() as u64);
    (found, Next::NeedMore, reader.offset())
}

/// Cluster bus packets: a decoded packet must be the same after it was encoded and decoded again. nodes.conf: must
/// not panic.
pub fn bus(data: &[u8]) {
    if let Ok(packet) = bus::decode(data) {
        let bytes = bus::encode(&packet);
        assert_eq!(bus::decode(&bytes).as_ref(), Ok(&packet));
    }
    // Correct the length in the header, so that the rest is decoded.
    if data.len() >= 8 {
        let mut framed = data.to_vec();
        framed[..4].copy_from_slice(b"RCmb");
        framed[4..8].copy_from_slice(&(data.len() as u32).to_be_bytes());
        if let Ok(packet) = bus::decode(&framed) {
            assert_eq!(bus::decode(&bus::encode(&packet)).as_ref(), Ok(&packet));
        }
    }
    if let Ok(text) = core::str::from_utf8(data) {
        let _ = conf::parse(text);
    }
}

/// What the members of a group send and store: each text must be the same after it was written again.
pub(crate) fn group(data: &[u8]) {
    crate::replication::round_trips(data);
}

fn frames_round_trip<Head>(mut data: &[u8])
where
    Head: serde::Serialize + serde::de::DeserializeOwned + PartialEq + core::fmt::Debug,
{
    while let Ok(Some((head, tail))) = frames::read::<Head>(&mut data) {
        let mut written = Vec::new();
        frames::write(&mut written, &head, tail);
        assert_eq!(frames::read(&mut &written[..]), Ok(Some((head, tail))));
    }
}

/// What nodes tell each other as clients. A reply ends at the same byte however it arrives. A ledger, the frames of a tunnel and
/// receipts are the same after they were written again.
pub(crate) fn calls(data: &[u8]) {
    frames_round_trip::<frames::Up>(data);
    frames_round_trip::<frames::Down>(data);
    let mut written = Vec::new();
    receipts::read(data).for_each(|(number, reply)| receipts::write(&mut written, number, reply));
    assert!(receipts::read(&written).eq(receipts::read(data)));
    let messages = crate::features::pubsub::state::read(data).unwrap_or_default();
    assert!(
        messages
            .iter()
            .map(|it| it.channel.len() + it.text.len())
            .sum::<usize>()
            <= data.len()
    );
    let whole = ReplyFramer::default().frame(data);
    let mut framer = ReplyFramer::default();
    let mut in_pieces = (0..=data.len()).map(|end| framer.frame(&data[..end]));
    assert_eq!(
        in_pieces.find(|end| *end != Ok(None)).unwrap_or(Ok(None)),
        whole
    );
    if let Ok(Some(end)) = whole {
        let reply = RawReply(&data[..end]);
        let _ = (reply.error(), reply.integer(), reply.text());
        for element in reply.elements() {
            let end = ReplyFramer::default().frame(element.0);
            assert_eq!(end, Ok(Some(element.0.len())));
        }
    }
    let (mut ledger, mut again) = (Ledger::default(), Ledger::default());
    if ledger.load(data) {
        assert!(again.load(ledger.text().as_bytes()));
        assert_eq!(again, ledger);
    }
}

/// A whole engine with two clients that take turns sending; the input also determines the sizes of the pieces.
pub(crate) fn session(data: &[u8]) {
    converse(data, Listener::Tcp);
}

/// Like `session`, but the first client speaks memcached's protocol: the text or the binary one, by its first byte. The input
/// is also taken for a datagram, which stays complete when a request is appended.
pub fn memcached(data: &[u8]) {
    if let Some(requests) = crate::memcached::whole_conversation(data.get(1..).unwrap_or_default())
    {
        assert!(crate::memcached::whole_conversation(&requests).is_some());
    }
    converse(data, Listener::Memcached);
}

/// Runs a [`session`]; returns how many bytes the clients have received.
fn converse(data: &[u8], first: Listener) -> usize {
    let mut now = START;
    let mut world = World::new();
    let conns = [world.join(0, first), world.join(1, Listener::Tcp)];
    let mut rest = data;
    while let Some((&control, bytes)) = rest.split_first() {
        let (piece, after) = bytes.split_at((usize::from(control >> 1) * 4).min(bytes.len()));
        rest = after;
        let conn = conns[usize::from(control & 1)];
        if !world.closed.contains(&conn) {
            world.send(conn, now, piece);
        }
        now.mono_us += 700 * u64::from(control);
        now.unix_us += 700 * u64::from(control);
        world.settle(now);
        world.engine.handle(now, Input::Tick);
        world.settle(now);
        if world.over {
            break;
        }
    }
    world.engine.invariants();
    world.answered
}

/// When a [`World`] begins.
const START: Now = Now {
    mono_us: 1_000_000,
    unix_us: 1_700_000_000_000_000,
};

/// An engine on a machine with an empty disk and no network.
struct World {
    engine: Engine,
    over: bool,
    answered: usize,
    closed: Vec<ConnId>,
}

impl World {
    fn new() -> World {
        let config = Config {
            data: DataConfig {
                // No value that would be refused elsewhere for want of memory.
                proto_max_bulk_len: 1 << 20,
                ..DataConfig::default()
            },
            ..Config::default()
        };
        let mut world = World {
            engine: Engine::new(config, [7; 32], START),
            over: false,
            answered: 0,
            closed: Vec::new(),
        };
        world.settle(START);
        world
    }

    /// A client connects.
    fn join(&mut self, number: u32, listener: Listener) -> ConnId {
        let conn = ConnId::accepted(number, 1);
        let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 40_000));
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 6379));
        let accepted = Input::Accepted {
            conn,
            listener,
            peer: Address::Ip(peer),
            local: Address::Ip(local),
        };
        self.engine.handle(START, accepted);
        self.settle(START);
        conn
    }

    /// A client's bytes arrive.
    fn send(&mut self, conn: ConnId, now: Now, bytes: &[u8]) {
        let reads = [(conn, bytes)];
        let mut turn = self.engine.receive(&reads);
        while turn.step(now) {}
        drop(turn);
        self.settle(now);
    }

    fn settle(&mut self, now: Now) {
        loop {
            let mut idle = true;
            while let Some(effect) = self.engine.poll_effect() {
                idle = false;
                match effect {
                    Effect::Close { conn } => self.closed.push(conn),
                    Effect::Connect { conn, .. } => {
                        self.engine.handle(
                            now,
                            Input::Closed {
                                conn,
                                reason: String::from("Connection refused"),
                            },
                        );
                    }
                    Effect::Disk { op, request } => {
                        self.engine.handle(
                            now,
                            Input::Disk {
                                op,
                                result: answer(&request),
                            },
                        );
                    }
                    Effect::Exit { .. } => self.over = true,
                    Effect::Reconfigured { .. } => {
                        let refused = None;
                        self.engine.handle(now, Input::Reconfigured { refused });
                    }
                    Effect::Log { .. }
                    | Effect::Role(_)
                    | Effect::Delay { .. }
                    | Effect::Purge
                    | Effect::Program(_)
                    | Effect::History(_)
                    | Effect::Status(_)
                    | Effect::Crash(_) => {}
                }
            }
            while let Some(conn) = self.engine.poll_output() {
                idle = false;
                let bytes: usize = self.engine.output(conn).map(<[u8]>::len).sum();
                self.answered += bytes;
                self.engine.sent(conn, bytes);
            }
            if idle || self.over {
                return;
            }
        }
    }
}

fn answer(request: &DiskRequest) -> Result<DiskReply, DiskError> {
    match request {
        DiskRequest::Open {
            mode: OpenMode::Read,
            ..
        }
        | DiskRequest::List { .. } => Err(DiskError {
            kind: DiskErrorKind::NotFound,
            written: 0,
            message: String::from("No such file or directory"),
        }),
        DiskRequest::Open { .. } => Ok(DiskReply::Opened { len: 0 }),
        DiskRequest::Read { .. } => Ok(DiskReply::Data(Vec::new())),
        _ => Ok(DiskReply::Done),
    }
}

#[cfg(test)]
mod tests {
    extern crate std;

    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::path::{Path, PathBuf};
    use std::sync::LazyLock;

    /// The files of `fuzz/seeds/`, each with the name of its folder.
    static SEEDS: LazyLock<Vec<(String, Vec<u8>)>> = LazyLock::new(|| {
        fn listed(folder: &Path) -> Vec<PathBuf> {
            let entries = std::fs::read_dir(folder).unwrap();
            let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
            paths.sort();
            paths
        }
        let mut seeds = Vec::new();
        for folder in listed(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/seeds")) {
            let target = folder.file_name().unwrap().to_str().unwrap();
            for file in listed(&folder) {
                seeds.push((target.into(), std::fs::read(file).unwrap()));
            }
        }
        seeds
    });

    fn run(name: &str, data: &[u8]) {
        target(name).expect("a target")(data);
    }

    #[test]
    fn each_target_has_seeds() {
        for (name, _) in targets() {
            assert!(SEEDS.iter().any(|(seeded, _)| seeded == name), "{name}");
        }
    }

    #[test]
    fn a_file_that_almost_begins_like_a_compressed_one_has_one_error() {
        rdb(b"VCEDIS0011");
    }

    #[test]
    fn seeds_pass_and_are_valid() {
        for (target, data) in &*SEEDS {
            run(target, data);
        }
        fn of(name: &'static str) -> impl Iterator<Item = &'static [u8]> {
            SEEDS
                .iter()
                .filter(move |(target, _)| *target == name)
                .map(|(_, data)| &data[..])
        }
        assert!(of("aof").any(|data| commands(data, 64).0.len() > 3));
        assert!(
            of("aof").any(|data| Manifest::parse(data).is_ok_and(|manifest| !manifest.is_empty()))
        );
        assert!(of("bus").any(|data| bus::decode(data).is_ok()));
        assert!(
            of("bus")
                .any(|data| core::str::from_utf8(data).is_ok_and(|text| conf::parse(text).is_ok()))
        );
        assert!(of("rdb").all(|data| matches!(events(data, 64).0.last(), Some(Event::End { .. }))));
        let limits = Limits {
            bulk: 512 << 20,
            unauthenticated: false,
        };
        assert!(of("session").all(|data| converse(data, Listener::Tcp) > 500));
        assert!(of("memcached").all(|data| converse(data, Listener::Memcached) > 300));
        assert!(of("group").all(|data| crate::replication::round_trips(data) >= 8));
        assert!(of("calls").any(|data| Ledger::default().load(data)));
        assert!(of("calls").any(|data| ReplyFramer::default().frame(data) == Ok(Some(data.len()))));
        assert!(of("changes").all(|data| changes::read(data).is_ok_and(|all| all.len() == 3)));
        assert!(of("keys").all(|data| keys::touched(data) > 15));
        assert!(of("resp").all(|data| requests(data, 64, &limits).len() > 3));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(256))]

        #[test]
        fn any_bytes(data in vec(any::<u8>(), 0..600)) {
            for (_, target) in targets() {
                target(&data);
            }
        }

        /// A seed with some bytes changed, deleted or duplicated.
        #[test]
        fn mutated_seeds(seed in 0..SEEDS.len(), edits in vec((any::<u16>(), any::<u8>(), 0..4u8), 1..6)) {
            let (target, data) = &SEEDS[seed];
            let mut data = data.to_vec();
            for (at, byte, kind) in edits {
                if data.is_empty() {
                    break;
                }
                let at = usize::from(at) % data.len();
                let end = (at + usize::from(byte)).min(data.len());
                match kind {
                    0 => data[at] = byte,
                    1 => data[at] ^= 1 << (byte % 8),
                    2 => drop(data.drain(at..end)),
                    _ => {
                        let piece = data[at..end].to_vec();
                        data.splice(at..at, piece);
                    }
                }
            }
            run(target, &data);
        }
    }
}
