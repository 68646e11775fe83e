//! The commands on sketches: replies, what is journalled, limits, and steps. `reprise-sketches` tests their accuracy.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::client::Session;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::executor::execute;
use crate::executor::request::Request;
use crate::resp::split_words;
use crate::testing::*;

pub(super) fn open_engine() -> Engine {
    engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        data: DataConfig {
            long_command_step: 1000,
            ..DataConfig::default()
        },
        ..Config::default()
    })
}

/// Each line has a command, and after `=>` its reply. One that ends with `…` is only the beginning.
pub(super) fn expect(e: &mut Engine, lines: &str) {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = line.split_once(" => ").unwrap();
        let reply = run(e, command);
        match expected.strip_suffix('…') {
            Some(beginning) => assert!(reply.starts_with(beginning), "{command}: {reply}"),
            None => assert_eq!(reply, expected, "{command}"),
        }
    }
}

#[test]
fn bloom_filters_answer() {
    let e = &mut open_engine();
    expect(
        e,
        r"SET text x => +OK
        BF.ADD b apple => :1
        BF.ADD b apple => :0
        BF.MADD b pear apple '' => *3 :1 :0 :1
        BF.MEXISTS b pear plum '' => *3 :1 :0 :1
        BF.EXISTS none apple => :0
        BF.MEXISTS text a b => *2 :0 :0
        BF.ADD text a => -WRONGTYPE…
        BF.CARD b => :3
        BF.CARD none => :0
        BF.INFO b => *10 +Capacity :100 +Size :240 +Number of filters :1 +Number of items inserted :3 +Expansion rate :2
        BF.INFO b items => *1 :3
        BF.INFO b colour => -Invalid information value
        BF.INFO b size items => -ERR wrong number of arguments for \'bf.info\' command
        BF.RESERVE b 0.1 10 => -ERR item exists
        BF.RESERVE text 0.1 10 => -WRONGTYPE…
        BF.RESERVE n nan 10 => -ERR bad error rate
        BF.RESERVE n 1 10 => -ERR error rate must be in the range…
        BF.RESERVE n 0.1 1.5 => -ERR bad capacity
        BF.RESERVE n 0.1 1073741825 => -ERR capacity must be in the range [1, 1073741824]
        BF.RESERVE n 0.1 9 EXPANSION => -ERR no expansion
        BF.RESERVE n 0.1 9 EXPANSION x => -ERR bad expansion
        BF.RESERVE n 0.1 9 EXPANSION -1 => -ERR expansion must be in the range [0, 32768]
        BF.RESERVE n 0.1 9 NONSCALING EXPANSION 1 => -Nonscaling filters cannot expand
        BF.RESERVE expansion 0.00001 2 EXPANSION 0 => +OK
        BF.MADD expansion a b a c a => *4 :1 :1 :0 -ERR non scaling filter is full
        BF.INFO expansion EXPANSION => *1 $-1
        BF.DEBUG expansion => *2 $6 size:2 $68 bytes:8 bits:64 hashes:17 hashwidth:64 capacity:2 size:2 ratio:1e-05
        BF.INSERT n NOCREATE ITEMS a => -ERR not found
        BF.INSERT n CAPACITY 0 ITEMS a => -Bad capacity
        BF.INSERT n ERROR 2 ITEMS a => -Bad error rate
        BF.INSERT n EXPANSION 40000 ITEMS a => -Bad expansion
        BF.INSERT n '' ITEMS a => -Unknown argument received
        BF.INSERT n NOCREATE ITEMS => -ERR wrong number of arguments for \'bf.insert\' command
        BF.INSERT n CAPACITY 1 ERROR 0.9 EXPANSION 3 ITEMS a items => *2 :1 :1
        BF.DEBUG n => *3 $6 size:2 $67 bytes:8 bits:64 hashes:4 hashwidth:64 capacity:1 size:1 ratio:0.125 $68 bytes:8 bits:64 hashes:5 hashwidth:64 capacity:3 size:1 ratio:0.0625
        BF.SCANDUMP n x => -Second argument must be numeric
        BF.SCANDUMP n 17 => *2 :0 $0
        BF.SCANDUMP n -1 => *2 :0 $0
        BF.LOADCHUNK none 2 a => -ERR not found
        BF.LOADCHUNK none 1 a => -ERR received bad data
        BF.LOADCHUNK n 1 ab => -ERR received bad data
        BF.LOADCHUNK n 18 a => -ERR invalid offset - no link found
        BF.LOADCHUNK n 10 ab => -ERR invalid chunk - Too big for current filter
        BF.LOADCHUNK n 17 abcdefgh => +OK
        BF.SCANDUMP n 12 => *2 :17 $5 defgh",
    );
    protocol(e, 3);
    expect(
        e,
        "BF.MADD b apple fig => *2 #f #t
        BF.EXISTS b fig => #t
        BF.INFO b FILTERS => %1 +Number of filters :1
        BF.INFO expansion expansion => %1 +Expansion rate _",
    );
}

#[test]
fn cuckoo_filters_answer() {
    let e = &mut open_engine();
    expect(
        e,
        r"SET text x => +OK
        CF.ADD c apple => :1
        CF.ADD c apple => :1
        CF.ADDNX c apple => :0
        CF.INSERTNX c ITEMS apple pear => *2 :0 :1
        CF.COUNT c apple => :2
        CF.DEL c apple => :1
        CF.DEL c plum => :0
        CF.MEXISTS c apple plum => *2 :1 :0
        CF.INFO c => *16 +Size :1080 +Number of buckets :512 +Number of filters :1 +Number of items inserted :2 +Number of items deleted :1 +Bucket size :2 +Expansion rate :1 +Max iterations :20
        CF.COMPACT c => +OK
        CF.DEBUG c => $79 bktsize:2 buckets:512 items:2 deletes:0 filters:1 max_iterations:20 expansion:1
        CF.COUNT text a => :0
        CF.DEL text a => -Not found
        CF.COMPACT none => -Cuckoo filter was not found
        CF.COMPACT c c => -ERR wrong number of arguments for \'cf.compact\' command
        CF.RESERVE c 100 => -ERR item exists
        CF.RESERVE n x => -Bad capacity
        CF.RESERVE n 100 BUCKETSIZE => -ERR wrong number of arguments for \'cf.reserve\' command
        CF.RESERVE n 100 x BUCKETSIZE => -Couldn\'t parse BUCKETSIZE
        CF.RESERVE n 100 EXPANSION -1 => -EXPANSION: value must be in the range [0, 32768]
        CF.RESERVE n 100 BUCKETSIZE 51 => -Capacity must be in the range [2 * BUCKETSIZE, 1073741824]
        CF.INSERT n CAPACITY 3 ITEMS a => -Capacity must be in the range [cf-bucket-size * 2, 1073741824]
        CF.INSERT n NOCREATE ITEMS a => -ERR not found
        CF.INSERT n FAST ITEMS a => -Unknown argument received
        CF.RESERVE n 2 BUCKETSIZE 1 EXPANSION 0 => +OK
        CF.SCANDUMP n 0 => *2 :0 $-1
        CF.LOADCHUNK n 3 ab => +OK
        CF.ADD n a => -Filter is full
        CF.INSERT n ITEMS a => *1 :-1
        CF.LOADCHUNK n 4 ab => -Couldn\'t load chunk!
        CF.LOADCHUNK n -9223372036854775808 ab => -Couldn\'t load chunk!
        CF.LOADCHUNK n 0 ab => -Invalid position
        CF.LOADCHUNK n 1 ab => -ERR item exists
        CF.LOADCHUNK none 1 ab => -Invalid header
        CF.LOADCHUNK none 1 0123456789012345678901234567890123456. => -Couldn\'t create filter!
        CF.SCANDUMP c -1 => -Invalid position
        CF.SCANDUMP c 1025 => *2 :0 $-1
        CONFIG SET cf-max-expansions 2 => +OK
        CF.INSERT small CAPACITY 4 ITEMS a b c d e => *5 :1 :1 :1 :1 :1
        CF.ADD small f => -Maximum expansions reached",
    );
    protocol(e, 3);
    expect(
        e,
        "CF.INSERT n ITEMS a => *1 #f
        CF.INSERTNX c ITEMS apple fig => *2 :0 :1
        CF.ADDNX c fig => #f
        CF.DEL c fig => #t",
    );
}

#[test]
fn count_min_sketches_answer() {
    expect(
        &mut open_engine(),
        r"SET text x => +OK
        CMS.INITBYDIM text 1 1 => -CMS: key already exists
        CMS.INITBYDIM a 9 0 => -CMS: invalid depth
        CMS.INITBYDIM a 9223372036854775807 2 => -CMS: invalid init arguments
        CMS.INITBYPROB a 0.1 0 => -CMS: invalid prob value
        CMS.INITBYPROB a 1e-300 0.1 => -CMS: invalid init arguments
        CMS.INITBYPROB a 0.1 1e-300 => -CMS: invalid init arguments
        CMS.INITBYPROB a 0.02 0.05 => +OK
        CMS.INITBYDIM b 100 5 => +OK
        CMS.INITBYDIM narrow 99 5 => +OK
        CMS.INCRBY a x 3 y 0 x 4 => *3 :3 :0 :7
        CMS.INCRBY a x 1 y -1 x -1 => *3 :8 -CMS: INCRBY underflow :7
        CMS.INCRBY a x -9223372036854775808 => -CMS: invalid increment
        CMS.INITBYDIM byte 100 5 CELL_SIZE 3 => -CMS: CELL_SIZE must be 1, 2, 4 or 8
        CMS.INITBYDIM byte 100 5 SIZE 1 => -CMS: unknown argument
        CMS.INITBYDIM byte 100 5 CELL_SIZE => -ERR wrong number…
        CMS.INITBYDIM byte 100 5 cell_size 1 => +OK
        CMS.INCRBY byte x 255 x 1 => *2 :255 -CMS: INCRBY overflow
        CMS.MERGE byte 1 a => -CMS: cell size is not equal
        CMS.INCRBY a x 1 y z => -CMS: Cannot parse number
        CMS.INCRBY a x 1 y => -ERR wrong number of arguments for \'cms.incrby\' command
        CMS.INFO a => *8 +width :100 +depth :5 +count :7 +cell_size :4
        CMS.INCRBY b y 2 => *1 :2
        EXPIRE b 100 => :1
        CMS.MERGE b 2 a b WEIGHTS 2 3 => +OK
        CMS.MERGE b 2 a b WEIGHTS -3 1 => -CMS: MERGE overflow
        CMS.QUERY b x y z => *3 :14 :6 :0
        TTL b => :100
        CMS.MERGE b x a => -CMS: invalid numkeys
        CMS.MERGE b -1 a => -CMS: Number of keys must be positive
        CMS.MERGE b 2 a => -CMS: wrong number of keys
        CMS.MERGE b 1 a WEIGHTS => -CMS: wrong number of keys/weights
        CMS.MERGE b 1 a WEIGHTS 0.5 => -CMS: invalid weight value
        CMS.MERGE b 1 narrow => -CMS: width/depth is not equal
        CMS.MERGE b 1 text => -WRONGTYPE…
        CMS.MERGE none 1 a => -CMS: key does not exist
        CMS.INCRBY a x 5000000000 => *1 -CMS: INCRBY overflow
        CMS.QUERY a x => *1 :7
        COMMAND GETKEYS CMS.MERGE b 1 a WEIGHTS 2 => *2 $1 b $1 a",
    );
}

#[test]
fn top_k_sketches_answer() {
    let e = &mut open_engine();
    expect(
        e,
        r#"TOPK.RESERVE k 4294967296 => -TopK: invalid k
        TOPK.RESERVE k 2 0 1 1 => -TopK: invalid width
        TOPK.RESERVE k 2 1 x 1 => -TopK: invalid depth
        TOPK.RESERVE k 2 1 1 0 => -TopK: invalid decay value…
        TOPK.RESERVE k 2 1000 3 0.5 => +OK
        TOPK.RESERVE k 2 => -TopK: key already exists
        TOPK.LIST k => *0
        TOPK.ADD k a a "b\x00b" c => *4 $-1 $-1 $-1 $3 b\x00b
        TOPK.INCRBY k d 5 a 0 => *2 $1 c $-1
        TOPK.LIST k withcount => *4 $1 d :5 $1 a :2
        TOPK.LIST k WITHCOUNTS => -WITHCOUNT keyword expected
        TOPK.QUERY k a c => *2 :1 :0
        TOPK.INCRBY k a 1 c -1 d 1 => *3 $-1 -TopK: increment must be an integer…
        TOPK.COUNT k a c d e => *4 :3 :1 :5 :0
        TOPK.ADD none a => -TopK: key does not exist"#,
    );
    let reply = run(e, "TOPK.INCRBY k a 100001 b 1");
    assert_eq!(reply.matches("-TopK").count(), 2);
    protocol(e, 3);
    expect(
        e,
        "TOPK.INFO k => %4 +k :2 +width :1000 +depth :3 +decay ,0.5
        TOPK.QUERY k a c => *2 #t #f",
    );
}

#[test]
fn t_digests_answer() {
    let e = &mut open_engine();
    expect(
        e,
        r"SET text x => +OK
        TDIGEST.CREATE text => -WRONGTYPE…
        TDIGEST.CREATE t COMPRESSION => -ERR wrong number of arguments for \'tdigest.create\' command
        TDIGEST.CREATE t COMPRESSION 1.5 => -ERR T-Digest: error parsing compression parameter
        TDIGEST.CREATE t SIZE 1 => -ERR T-Digest: wrong keyword
        TDIGEST.CREATE t => +OK
        TDIGEST.CREATE t => -ERR T-Digest: key already exists
        TDIGEST.MIN t => $3 nan
        TDIGEST.RANK t 1 => *1 :-2
        TDIGEST.TRIMMED_MEAN t 0 1 => $3 nan
        TDIGEST.ADD t 1 x => -ERR T-Digest: error parsing val parameter
        TDIGEST.ADD t 1 -inf => -ERR T-Digest: val parameter needs to be a finite number
        TDIGEST.ADD t 20 => +OK
        TDIGEST.QUANTILE t 0.5 => *1 $3 nan
        TDIGEST.RANK t 19 20 21 => *3 :-1 :0 :1
        TDIGEST.ADD t 40 10 20 => +OK
        TDIGEST.MAX t => $2 40
        TDIGEST.QUANTILE t 1 0 0.5 => *3 $2 40 $2 10 $2 20
        TDIGEST.QUANTILE t 1.1 => -ERR T-Digest: quantile should be in [0,1]
        TDIGEST.CDF t -inf 10 20 30 41 => *5 $1 0 $5 0.125 $3 0.5 $4 0.75 $1 1
        TDIGEST.RANK t 9 10 20 40 41 => *5 :-1 :0 :2 :3 :4
        TDIGEST.REVRANK t 9 10 20 40 41 => *5 :4 :3 :2 :0 :-1
        TDIGEST.BYRANK t 0 1 3 4 => *4 $2 10 $2 20 $2 40 $3 inf
        TDIGEST.BYREVRANK t 0 3 4 => *3 $2 40 $2 10 $4 -inf
        TDIGEST.BYRANK t -1 => -ERR T-Digest: rank needs to be non negative
        TDIGEST.TRIMMED_MEAN t 0.5 1 => $2 30
        TDIGEST.TRIMMED_MEAN t 0.5 0.5 => -ERR T-Digest: low_cut_percentile should be lower…
        TDIGEST.TRIMMED_MEAN t 0 2 => -ERR T-Digest: low_cut_percentile and high_cut_percentile should…
        TDIGEST.CREATE fine COMPRESSION 300 => +OK
        TDIGEST.MERGE all 2 t fine => +OK
        TDIGEST.MERGE all 2 all t => +OK
        TDIGEST.INFO all => *18 +Compression :300 +Capacity :1810 +Merged nodes :12 +Unmerged nodes :0 +Merged weight :12 +Unmerged weight :0 +Observations :12…
        TDIGEST.MERGE all 1 t OVERRIDE => +OK
        TDIGEST.INFO all => *18 +Compression :100 +Capacity :610 +Merged nodes :4…
        TDIGEST.MERGE all 0 t => -ERR T-Digest: numkeys needs to be a positive integer
        TDIGEST.MERGE all 2 t => -ERR wrong number of arguments for \'tdigest.merge\' command
        TDIGEST.MERGE all 1 t t => -ERR T-Digest: wrong keyword
        TDIGEST.MERGE new 1 new => -ERR T-Digest: key does not exist
        TDIGEST.MERGE text 1 t => -WRONGTYPE…
        TDIGEST.RESET all => +OK
        TDIGEST.BYRANK all 0 => *1 $3 nan",
    );
    let usage: usize = run(e, "MEMORY USAGE all")[1..].parse().unwrap();
    assert!(usage < 200, "{usage}");
    let doubled = (0..60).take_while(|_| run(e, "TDIGEST.MERGE t 1 t") == "+OK");
    assert_eq!(doubled.count(), 50);
    expect(e, "TDIGEST.ADD t 1 => -ERR T-Digest: overflow detected");
}

/// Runs commands on a primary, and what it journals on a replica; returns the last reply.
fn replicate(primary: &mut Engine, replica: &mut Engine, commands: &[&str]) -> String {
    let mut last = String::new();
    let mut session = Session::trusted(NOW);
    for command in commands {
        let effects;
        (last, effects) = run_and_journal(primary, NOW, command);
        for effect in effects {
            let quoted = match effect.split_once(" 1 ") {
                Some((start, header)) if start.contains("LOADCHUNK") => {
                    format!("{start} 1 \"{header}\"")
                }
                _ => effect,
            };
            let words = split_words(quoted.as_bytes()).unwrap();
            let args = Vec::from_iter(words.iter().map(Vec::as_slice));
            let request = Request::new(&args, replica.state.index.find(args[0]));
            execute::process(&mut replica.state, &mut session, NOW, request);
        }
        let digests = [&mut *primary, replica].map(|e| run(e, "DEBUG DIGEST"));
        assert_eq!(digests[0], digests[1], "{command}");
    }
    last
}

#[test]
fn only_the_increments_of_a_count_min_sketch_that_fit_are_journalled() {
    let [primary, replica] = &mut [open_engine(), open_engine()];
    let commands = [
        "CMS.INITBYDIM m 99 2",
        "CMS.INCRBY m a 7 a 4294967295 b -1 a -2",
        "CMS.INCRBY m a 4294967295",
    ];
    assert_eq!(
        replicate(primary, replica, &commands),
        "*1 -CMS: INCRBY overflow"
    );
    assert_eq!(run(replica, "CMS.QUERY m a"), "*1 :5");
    // The files of earlier releases, and older primaries, have increments that left their counters at the maximum.
    let args = ["CMS.INCRBY", "m", "a", "4294967295"].map(str::as_bytes);
    let request = Request::new(&args, replica.state.index.find(args[0]));
    execute::process(&mut replica.state, &mut Session::trusted(NOW), NOW, request);
    assert_eq!(run(replica, "CMS.QUERY m a"), "*1 :4294967295");
}

fn items(count: usize) -> String {
    (0..count).map(|n| format!(" {}", n * n % 1009)).collect()
}

#[test]
fn a_replica_with_other_directives_and_readers_has_the_same_sketches() {
    let (primary, replica) = (&mut open_engine(), &mut open_engine());
    expect(
        replica,
        "CONFIG SET bf-error-rate 0.2 bf-initial-size 7 bf-expansion-factor 0 cf-initial-size 64 => +OK
        CONFIG SET cf-bucket-size 8 cf-max-iterations 1 cf-expansion-factor 4 cf-max-expansions 1 => +OK
        SADD chance a b c => :3
        SPOP chance 3 => *3…",
    );
    let many = items(300);
    let writes = [
        "BF.ADD b1 a",
        &format!("BF.MADD b2{many}"),
        &format!("BF.INSERT b3 CAPACITY 9 ITEMS{many}"),
        "BF.RESERVE b4 0.1 5 NONSCALING",
        "CF.ADD c1 a",
        "CF.RESERVE c2 20",
        &format!("CF.INSERTNX c2 ITEMS{many}"),
        "CF.INSERT c3 CAPACITY 4 ITEMS a b c d e f g h i",
        "CF.DEL c2 4",
        "CF.COMPACT c2",
        "TOPK.RESERVE k 3",
        &format!("TOPK.ADD k{many}"),
        "TDIGEST.CREATE t COMPRESSION 10",
        &format!("TDIGEST.ADD t{many}"),
    ];
    replicate(primary, replica, &writes);
    expect(
        replica,
        "TDIGEST.QUANTILE t 0.5 => *1…\nDEBUG RELOAD => +OK",
    );
    replicate(primary, replica, &[writes[11], writes[13]]);
    for command in [
        "BF.ADD b1 a",
        "CF.ADDNX c1 a",
        "CF.DEL c1 b",
        "TOPK.INCRBY k a -1",
    ] {
        assert!(effects_of(primary, command).is_empty(), "{command}");
    }
    expect(
        replica,
        "REPLICAOF 127.0.0.1 1 => +OK\nCF.COMPACT c2 => -READONLY…",
    );
}

#[test]
fn compaction_is_refused_where_writes_are() {
    expect(
        &mut open_engine(),
        r#"CF.ADD c a => :1
        CONFIG SET min-replicas-to-write 1 => +OK
        CF.COMPACT c => -NOREPLICAS…
        EVAL "return redis.call('CF.COMPACT', KEYS[1])" 1 c => -NOREPLICAS…"#,
    );
}

#[test]
fn a_sketch_beyond_a_limit_is_refused() {
    expect(
        &mut open_engine(),
        "BF.RESERVE b 1e-30 1073741824 => -ERR Insufficient memory to create filter
        CMS.INITBYDIM m 4294967297 1 => -CMS: Insufficient memory to create the key
        CMS.INITBYDIM m 1 65537 => -CMS: Insufficient memory to create the key
        TOPK.RESERVE k 10000001 => -ERR Insufficient memory to create topk data structure
        TOPK.RESERVE k 1 4294967295 4294967295 1 => -ERR Insufficient memory to create topk data structure
        TDIGEST.CREATE t COMPRESSION 10000001 => -ERR T-Digest: allocation failed
        DBSIZE => :0
        BF.RESERVE b 1e-9 1073741824 => +OK
        BF.MADD b a b a => *3 :1 :1 :0",
    );
}

#[test]
fn no_sketch_is_created_or_grows_beyond_maxmemory() {
    let (primary, replica) = (&mut open_engine(), &mut open_engine());
    let reserve = "BF.RESERVE large 0.01 500000";
    expect(replica, "CONFIG SET maxmemory 100kb => +OK");
    replicate(primary, replica, &["CONFIG SET maxmemory 1mb", reserve]);
    for command in [
        "BF.RESERVE b 0.01 1000000",
        "CF.RESERVE c 2000000",
        "CMS.INITBYDIM m 200000 2",
        "TOPK.RESERVE k 100000",
    ] {
        assert!(run(primary, command).starts_with("-OOM"), "{command}");
    }
    let some = items(40);
    let command = format!("BF.INSERT b CAPACITY 20 ERROR 0.001 EXPANSION 32768 ITEMS{some}");
    let reply = replicate(primary, replica, &[&command]);
    assert_eq!(reply.matches("-ERR problem inserting").count(), 20);
    let commands = [
        "CF.RESERVE c 32 EXPANSION 32768",
        &format!("CF.INSERT c ITEMS{some}"),
    ];
    assert!(replicate(primary, replica, &commands).ends_with(":-1"));
    assert!(run(primary, "BF.ADD b another").starts_with("-OOM"));
    run(primary, "CONFIG SET maxmemory-policy allkeys-lru");
    assert!(run(primary, "BF.RESERVE larger 0.01 1000000").starts_with("-OOM"));
    assert_eq!(run(primary, "DBSIZE"), ":3");
}

#[test]
fn chunks_rebuild_a_filter() {
    let copy = "local family, at = ARGV[1], 0
        repeat
            local chunk = redis.call(family .. '.SCANDUMP', KEYS[1], at)
            at = chunk[1]
            if at > 0 then redis.call(family .. '.LOADCHUNK', KEYS[2], at, chunk[2]) end
        until at == 0";
    for (family, reserve) in [
        ("BF", "0.01 20 EXPANSION 2000"),
        ("CF", "32 EXPANSION 2048"),
    ] {
        let e = &mut open_engine();
        run(e, &format!("{family}.RESERVE old {reserve}"));
        run(e, &format!("{family}.INSERT old ITEMS{}", items(100)));
        assert_eq!(
            run(e, &format!("EVAL \"{copy}\" 2 old new {family}")),
            "$-1"
        );
        let [old, new] = ["old", "new"].map(|key| run(e, &format!("DEBUG DIGEST-VALUE {key}")));
        assert_eq!(old, new);
    }
}

#[test]
fn long_commands_let_others_pass_and_give_what_they_give_at_once() {
    let values: String = (0..3000).map(|n| format!(" {n}")).collect();
    let setup = [
        "CMS.INITBYDIM m 20000 2",
        "CMS.INCRBY m a 1 b 2 c 3 d 4 e 5 f 6",
        "CF.RESERVE c 1024",
        &format!("CF.INSERT c ITEMS{values}"),
        "EVAL \"for n = 0, 271 do redis.call('CF.DEL', 'c', n) end\" 0",
        "CF.RESERVE full 64 MAXITERATIONS 20000 EXPANSION 0",
        &format!("CF.INSERT full ITEMS{}", items(60)),
        "BF.RESERVE b 0.01 200000",
        "TOPK.RESERVE k 2000 9000 2 0.9",
        "TOPK.INCRBY k a 3 b 5",
        "TDIGEST.CREATE t COMPRESSION 100000",
        &format!("TDIGEST.ADD t{values}"),
    ];
    let [in_steps, at_once] = &mut [open_engine(), open_engine()];
    at_once.state.config.long_command_step = 0;
    for command in setup {
        assert_eq!(run(in_steps, command), run(at_once, command));
    }
    let other = join(in_steps, 1);
    for command in [
        "CMS.MERGE m 2 m m WEIGHTS 2 3",
        "CF.DEL c 272",
        "CF.COMPACT c",
        "CF.INSERT full ITEMS a b c d e f g h",
        "BF.SCANDUMP b 1",
        "TOPK.LIST k WITHCOUNT",
        "TDIGEST.MERGE u 2 t t",
        &format!("TDIGEST.ADD t{}", items(50)),
        "TDIGEST.TRIMMED_MEAN t 0.1 0.9",
    ] {
        assert_eq!(send(in_steps, conn(), NOW, command), "", "{command}");
        assert_eq!(send(in_steps, other, NOW, "PING"), "+PONG");
        let mut replies = (0..1000).map(|_| wait(in_steps, conn(), NOW));
        let reply = replies.find(|reply| !reply.is_empty());
        assert!(reply == Some(run(at_once, command)), "{command}");
        assert_eq!(run(in_steps, "DEBUG DIGEST"), run(at_once, "DEBUG DIGEST"));
    }
}

#[test]
fn a_bloom_filter_of_valkey_is_refused_with_the_cause() {
    // The type `bloomfltr` in version 1, without fields.
    let value = r"\x07\x81\x6e\x5a\x28\x99\xf9\x6d\xac\x01\x00";
    let command = format!(r#"RESTORE k 0 "{value}\x0a\x00\x00\x00\x00\x00\x00\x00\x00\x00""#);
    let reply = run(&mut open_engine(), &command);
    assert!(
        reply.starts_with("-ERR Bad data format: a Bloom filter"),
        "{reply}"
    );
    assert!(reply.contains("other hash functions"));
}
