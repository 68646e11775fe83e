//! A turn gives the same results however its requests arrive, and however its steps are asked for.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;

use crate::resp::write_command;
use crate::testing::*;
use crate::{Now, Precision};

/// Many differ only in their number of words, in case, or near the end of their name.
const COMMANDS: &[&str] = &[
    "ACL SETUSER default -incr resetkeys ~c*",
    "BLPOP list 0",
    "CLIENT REPLY SKIP",
    "CONFIG SET commandlog-reply-larger-than 20",
    "CONFIG SET maxmemory 0",
    "CONFIG SET maxmemory 1",
    "EXEC",
    "GET counter",
    "GET counter other",
    "get counted",
    "GETX counter",
    "HINCRBYFLOAT hash field 1.5",
    "HINCRBYFLOAX hash field 1.5",
    "INCR counter",
    "INCR list",
    "MGET a b c d e f g h i j counter",
    "MULTI",
    "OBJECT ENCODING counter",
    "RPUSH list a b c d e f g h i",
    "SELECT 1",
    "SET counted 12345678901234567890123",
    "SETEX other 100 value",
    "SETNX other 100 value",
    "ZADD zset 1 member",
    "ZREMRANGEBYRANK zset 0 0",
    "ZREMRANGEBYRANX zset 0 0",
];

/// Commands that give the commands after them more to do than to reply.
const SIDE_EFFECTS: &[&str] = &[
    "CONFIG SET client-output-buffer-limit normal|1|0|0",
    "CONFIG SET long-command-step 1",
    "CONFIG SET notify-keyspace-events EA",
    "GET brief",
    "GET wide",
    "LRANGE list 0 -1",
    "MONITOR",
    "PSETEX brief 1 value",
    "PSUBSCRIBE *",
    "SETRANGE wide 9000 x",
    "WATCH counter",
];

/// A `|` is a space within a word.
fn request(command: &str) -> Vec<u8> {
    let words: Vec<String> = command.split(' ').map(|w| w.replace('|', " ")).collect();
    let words: Vec<&[u8]> = words.iter().map(String::as_bytes).collect();
    let mut bytes = Vec::new();
    write_command(&mut bytes, &words);
    bytes
}

/// The replies to bytes that arrive in pieces of this size, and what the server has counted.
fn outcome(bytes: &[u8], piece: usize) -> Vec<String> {
    let mut e = engine();
    let client = join(&mut e, 1);
    let mut replies = Vec::new();
    for piece in bytes.chunks(piece) {
        replies.push(send_raw(&mut e, client, piece));
        while e.state.sessions.clients.resuming() {
            replies.push(send_raw(&mut e, client, b""));
        }
    }
    e.invariants();
    let counts = [
        "COMMANDLOG LEN large-reply",
        "INFO commandstats errorstats latencystats keyspace",
    ];
    let counts = counts.map(|command| run(&mut e, command));
    [replies.concat().replace(' ', "")]
        .into_iter()
        .chain(counts)
        .collect()
}

/// What three clients get, in which order, and what is logged and counted, if steps take these times one after the other.
fn timed_outcome(
    pipelines: &[Vec<u8>; 3],
    micros: &[u64],
    logs_changes: bool,
    single_steps: bool,
) -> Vec<String> {
    let mut e = engine();
    e.log_changes(logs_changes);
    run(
        &mut e,
        "CONFIG SET slowlog-log-slower-than 3000 latency-monitor-threshold 2",
    );
    let reads = [0, 1, 2].map(|n| (join(&mut e, n as u32 + 1), &pipelines[n][..]));
    let (mut now, mut micros) = (NOW, micros.iter().cycle());
    let mut clock = || -> Now {
        let took = micros.next().unwrap();
        (now.mono_us, now.unix_us) = (now.mono_us + took, now.unix_us + took);
        now
    };
    let (mut all, mut unread) = (Vec::new(), &reads[..]);
    while !unread.is_empty() || e.state.sessions.clients.resuming() {
        e.state.keyspace.effects.wanted = true;
        let from = e.state.keyspace.journal.end();
        let mut turn = e.receive(core::mem::take(&mut unread));
        match single_steps {
            true => while turn.step(clock()) {},
            false => while turn.steps(&mut |_| clock()) {},
        }
        drop(turn);
        let journal = journalled(&mut e, from);
        while e.poll_effect().is_some() {}
        let order: Vec<_> = core::iter::from_fn(|| e.poll_output()).collect();
        all.extend(reads.map(|(conn, _)| collect(&mut e, conn)));
        all.push(format!("{order:?} {journal:?}"));
    }
    let mut changes = Vec::new();
    e.drain_changes(&mut changes);
    all.push(format!("{now:?} {}", changes.escape_ascii()));
    let counts = [
        "SLOWLOG GET -1",
        "LATENCY LATEST",
        "CLIENT LIST",
        "COMMANDLOG LEN large-reply",
        "INFO commandstats latencystats waitstats persistence stats",
        "PEXPIRETIME other",
    ];
    all.extend(counts.map(|command| run_at(&mut e, now, command)));
    all
}

fn pipeline() -> impl Strategy<Value = Vec<u8>> {
    let command = prop::sample::select([COMMANDS, SIDE_EFFECTS].concat());
    let runs = prop::collection::vec((command, prop_oneof![Just(1), 2usize..6]), 1..30);
    let bytes = |(command, count): (&str, usize)| request(command).repeat(count);
    runs.prop_map(move |runs| runs.into_iter().flat_map(bytes).collect())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn a_pipeline_does_what_its_commands_do_inline(
        commands in prop::collection::vec(prop::sample::select(COMMANDS), 1..90),
        piece in prop_oneof![1usize..200, Just(9999)],
    ) {
        let commands = [&["RPUSH list a b c"], &commands[..]].concat();
        let bytes: Vec<u8> = commands.iter().flat_map(|command| request(command)).collect();
        let inline = format!("{}\r\n", commands.join("\r\n"));
        prop_assert_eq!(outcome(&bytes, piece), outcome(inline.as_bytes(), 9999));
    }

    #[test]
    fn steps_in_one_call_do_what_single_steps_do(
        pipelines in [pipeline(), pipeline(), pipeline()],
        micros in prop::collection::vec(prop::sample::select(&[0, 0, 1, 9, 1999, 2000, 3000][..]), 1..20),
        logs_changes: bool,
    ) {
        let [together, single] = [false, true].map(|one| timed_outcome(&pipelines, &micros, logs_changes, one));
        prop_assert_eq!(together, single);
    }

    #[test]
    fn damage_to_a_whole_request_is_found_as_it_is_byte_by_byte(
        at in any::<prop::sample::Index>(),
        byte in prop::sample::select(&b"*$019\r\n-x"[..]),
    ) {
        let whole = request("APPEND counter 0123456789");
        let mut damaged = whole.clone();
        *at.get_mut(&mut damaged) = byte;
        let bytes = [&whole[..], &damaged, &whole].concat();
        prop_assert_eq!(outcome(&bytes, 9999), outcome(&bytes, 1));
    }
}

#[test]
fn a_key_is_not_found_where_it_was_when_its_batch_began() {
    for (change, found) in [
        ("DEL key;SET other new", "$-1"),
        ("SELECT 1;SET other new", "$-1"),
        ("FLUSHDB;SET other 0;SET key new", "$3 new"),
    ] {
        let mut e = engine();
        run(&mut e, "SET key old");
        let bytes: Vec<u8> = change
            .split(';')
            .chain(["GET key"])
            .flat_map(request)
            .collect();
        assert!(
            send_raw(&mut e, conn(), &bytes).ends_with(found),
            "{change}"
        );
    }
}

#[test]
fn one_call_does_a_pipeline_with_rough_times_only_between_like_quick_commands() {
    use Precision::{Exact, Rough};
    let commands = "GET a;GET b;SET a 1;SET b 2;SUNION c;SUNION d;CLIENT ID";
    let bytes: Vec<u8> = commands.split(';').flat_map(request).collect();
    let (mut e, reads, mut asked) = (engine(), [(conn(), &bytes[..])], Vec::new());
    e.receive(&reads).steps(&mut |precision| {
        asked.push(precision);
        NOW
    });
    assert_eq!(asked, [Exact, Rough, Exact, Rough, Exact, Exact, Exact]);
}

#[test]
fn eight_requests_at_once_count_as_a_pipeline() {
    let mut e = engine();
    let counts = [1, 7, 8, 32, 100].map(|requests| {
        send_raw(&mut e, conn(), &request("GET key").repeat(requests));
        e.pipelines()
    });
    assert_eq!(counts, [0, 0, 1, 2, 3]);
}
