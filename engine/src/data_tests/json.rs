//! The commands on JSON documents. In a script, `> ` begins a command, `< ` its reply, and `! ` what it journals, where
//! that is not the command itself.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::testing::*;

fn engine_with_step(long_command_step: u32) -> Engine {
    engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        data: DataConfig {
            long_command_step,
            ..DataConfig::default()
        },
        ..Config::default()
    })
}

fn unescaped(text: &str) -> String {
    text.replace("\\\"", "\"").replace("\\'", "'")
}

/// Runs a script at once, and with every command in steps. Its journal must make the same data again.
fn check(protocol_version: u32, script: &str) {
    check_with(&format!("HELLO {protocol_version}"), script);
}

/// Like `check`, after a command that the replica does not get.
fn check_with(setup: &str, script: &str) {
    for step in [0, 1] {
        let (e, replica) = (&mut engine_with_step(step), &mut engine_with_step(0));
        run(e, setup);
        for case in script.split("> JSON").skip(1) {
            let mut lines = case.trim_end().lines().map(str::trim_start);
            let command = format!("JSON{}", lines.next().unwrap());
            let (reply, mut journal) = run_and_journal(e, NOW, &command);
            assert_eq!(
                Some(&format!("< {}", unescaped(&reply))[..]),
                lines.next(),
                "{command}"
            );
            journal.retain(|line| !["SELECT 0", "MULTI", "EXEC"].contains(&&line[..]));
            let journal = Vec::from_iter(journal.iter().map(|line| unescaped(line)));
            let rewritten = Vec::from_iter(lines.map(|line| line.strip_prefix("! ").unwrap()));
            match (&journal[..], &rewritten[..]) {
                ([], []) => {}
                ([_], []) => _ = run(replica, &command),
                _ => assert_eq!(journal, rewritten, "{command}"),
            }
            for line in rewritten {
                run(
                    replica,
                    &Vec::from_iter(line.split(' ').map(|word| format!("'{word}'"))).join(" "),
                );
            }
            assert_eq!(
                run(e, "DEBUG DIGEST"),
                run(replica, "DEBUG DIGEST"),
                "{command}"
            );
        }
        e.invariants();
    }
}

#[test]
fn values_are_set_and_read() {
    check(
        2,
        r#"
        > JSON.SET k $.a 1
        < -ERR new objects must be created at the root
        > JSON.SET k . '{"a":{"b":1},"c":[{"b":"x"}]}' NX
        < +OK
        > JSON.SET k $ 1 NX
        < $-1
        > JSON.SET k $..b [] XX
        < +OK
        > JSON.SET k a.new 2.0
        < +OK
        > JSON.SET k $.no.new 1
        < $-1
        > JSON.SET k $.a.new.x 1
        < $-1
        > JSON.SET k $.c[1] 1
        < -ERR array index out of range
        > JSON.SET k $.*.other 1
        < -Err wrong static path
        > JSON.SET k $.a {
        < -EOF while parsing an object at line 1 column 1
        > JSON.GET k
        < $39 {"a":{"b":[],"new":2.0},"c":[{"b":[]}]}
        > JSON.GET k $.a.new
        < $5 [2.0]
        > JSON.GET k .none
        < -ERR Path does not exist
        > JSON.GET k a.new $..b a.new
        < $30 {"a.new":[2.0],"$..b":[[],[]]}
        > JSON.GET k .c INDENT - NEWLINE / SPACE _
        < $19 [/-{/--"b":_[]/-}/]
        > JSON.GET k INDENT
        < -ERR wrong number of arguments for 'json.get' command
        > JSON.MSET k $.a.b true other $ '{"a":{"b":null}}' k $.d 0
        < +OK
        > JSON.MSET k $.d 1 other $ nul
        < -EOF while parsing a value at line 1 column 3
        > JSON.MGET k none other a.b
        < *3 $4 true $-1 $4 null
        > JSON.RESP k .
        < *7 +{ $1 a *5 +{ $1 b +true $3 new $1 2 $1 c *2 +[ *3 +{ $1 b *1 +[ $1 d :0
        > JSON.TYPE k $..*
        < *7 $6 object $5 array $7 integer $7 boolean $6 number $6 object $5 array
        > JSON.OBJKEYS k $.*
        < *3 *2 $1 b $3 new $-1 $-1
        > JSON.OBJLEN k
        < :3
        > JSON.OBJLEN k .d
        < -WRONGTYPE wrong type of path value - expected object
        > JSON.DEBUG MEMORY k $.d
        < *1 :1
    "#,
    );
}

#[test]
fn resp3_has_types_of_its_own() {
    check(
        3,
        r#"
        > JSON.SET k $ '{"n":1,"a":[true,"s",{"x":0.5}]}'
        < +OK
        > JSON.GET k FORMAT EXPAND $.a .n
        < *2 *1 *3 #t $1 s %1 $1 x ,0.5 *1 :1
        > JSON.GET k FORMAT EXPAND1 $.a[*]
        < *1 *3 #t $3 "s" $9 {"x":0.5}
        > JSON.TYPE k .n
        < *1 $7 integer
        > JSON.NUMINCRBY k .n 1
        < *1 :2
        > JSON.NUMMULTBY k $..* 0.5
        < *6 ,1 _ _ _ _ ,0.25
        > JSON.ARRPOP k FORMAT EXPAND $.a
        < *1 %1 $1 x ,0.25
        ! JSON.ARRPOP k $.a
    "#,
    );
}

#[test]
fn scalars_are_changed_in_all_matches_or_in_none() {
    check(
        2,
        r#"
        > JSON.SET k $ '{"n":62,"big":9223372036854775807,"s":"a","b":false}'
        < +OK
        > JSON.NUMINCRBY k $.n 1
        < $4 [63]
        > JSON.NUMINCRBY k n 1
        < $2 64
        > JSON.NUMINCRBY k $.* 1
        < -ERR numeric overflow
        > JSON.NUMINCRBY k '$["n","s","n"]' -2
        < $12 [62,null,60]
        > JSON.NUMPOWBY k $.n 2
        < $6 [3600]
        > JSON.NUMMULTBY k .n 0.5
        < $6 1800.0
        > JSON.NUMPOWBY k .n 400
        < -ERR result is not a number
        > JSON.NUMINCRBY k .n []
        < -bad input number
        > JSON.NUMINCRBY k .s 1
        < -ERR Path does not exist or does not contains a number
        > JSON.TOGGLE k $.*
        < *4 $-1 $-1 $-1 :1
        > JSON.TOGGLE k .b
        < $5 false
        > JSON.STRAPPEND k $.s '"\u00e9"'
        < *1 :3
        > JSON.STRAPPEND k .s 1
        < -WRONGTYPE wrong type of path value - expected string
        > JSON.STRLEN k .s
        < :3
        > JSON.CLEAR k $.*
        < :2
        > JSON.GET k .n .big
        < $17 {".n":0,".big":0}
    "#,
    );
}

#[test]
fn arrays_are_changed() {
    check(
        2,
        r#"
        > JSON.SET k $ [[1],2]
        < +OK
        > JSON.ARRAPPEND k $[*] 1.0 '"x"'
        < *2 :3 $-1
        > JSON.ARRINSERT k [0] -3 {} []
        < :5
        > JSON.ARRINSERT k $..* 1 0
        < -ERR index out of bounds
        > JSON.ARRINDEX k $[0] 1.0
        < *1 :3
        > JSON.ARRINDEX k [0] '"x"' 0 -1
        < :-1
        > JSON.ARRINDEX k [0] [] x
        < -Couldn't parse as integer
        > JSON.ARRPOP k $..* 1
        < *7 $2 [] $-1 $-1 $-1 $-1 $-1 $-1
        > JSON.ARRTRIM k $[0] 1 -2
        < *1 :2
        > JSON.ARRPOP k
        < $1 2
        > JSON.GET k
        < $9 [[1,1.0]]
        > JSON.ARRTRIM k [0] 2 9
        < :0
        > JSON.ARRLEN k $..*
        < *1 :0
        > JSON.SET k $ [0.1,0.7] FPHA FP16
        < +OK
        > JSON.NUMINCRBY k [0] 0.2
        < $14 0.300048828125
        > JSON.GET k
        < $9 [0.3,0.7]
        > JSON.CLEAR k $[0]
        < :1
        ! JSON.SET k $[0] 0
        > JSON.ARRAPPEND k . null
        < :3
        > JSON.GET k
        < $21 [0,0.7001953125,null]
    "#,
    );
}

/// Redis refuses these commands, so its replicas must get others.
#[test]
fn numbers_in_arrays_are_cleared_and_merged() {
    check(
        2,
        r#"
        > JSON.SET k $ '[[1,2,3],[4],{"a":5}]'
        < +OK
        > JSON.CLEAR k $[1:].*
        < :2
        ! JSON.SET k $[1][0] 0
        ! JSON.CLEAR k $[2]["a"]
        > JSON.MERGE k $[0][0] 1.5
        < +OK
        ! JSON.SET k $[0][0] 1.5
        > JSON.MERGE k $[0][1] '{"b":1,"c":null}'
        < +OK
        ! JSON.SET k $[0][1] null
        ! JSON.MERGE k $[0][1] {"b":1,"c":null}
        > JSON.GET k
        < $29 [[1.5,{"b":1},3],[0],{"a":0}]
        > JSON.DEBUG DEFRAG_INFO
        < -ERR JSON.DEBUG DEFRAG_INFO is not supported: see the active_defrag fields of INFO stats
        > JSON.SET k $ 1 FORMAT BSON
        < -ERR FORMAT BSON is not supported
    "#,
    );
}

#[test]
fn values_are_merged_and_deleted() {
    check(
        2,
        r#"
        > JSON.MERGE k $ '{"a":1,"b":{"x":1,"y":null},"c":[0,1,2,3],"d":4}'
        < +OK
        > JSON.MERGE k $ '{"a":null,"b":{"x":{"p":null,"q":1}},"e":{"r":null}}'
        < +OK
        > JSON.GET k
        < $55 {"d":4,"b":{"x":{"q":1},"y":null},"c":[0,1,2,3],"e":{}}
        > JSON.DEL k $.c[0,2,2]
        < :2
        > JSON.FORGET k '$..["q","x"]'
        < :1
        > JSON.DEL k .none
        < :0
        > JSON.GET k
        < $39 {"d":4,"b":{"y":null},"c":[1,3],"e":{}}
        > JSON.DEL k $.*
        < :4
        > JSON.TYPE k
        < $-1
    "#,
    );
}

#[test]
fn what_redis_lacks_is_journalled_in_its_terms() {
    check(
        2,
        r#"
        > JSON.SET k $.a.b [1,2,3] MKPATH PX 5000
        < +OK
        ! JSON.SET k $ {"a":{"b":[1,2,3]}}
        ! PEXPIREAT k 1700000005000
        > JSON.SET k a.c.d [0.5] MKPATH NX FPHA fp32 KEEPTTL
        < +OK
        ! JSON.SET k $["a"]["c"] {"d":[0.5]} FPHA FP32
        > JSON.SET k $.a.e[0].f 1 MKPATH
        < -ERR array index out of range
        > JSON.SET k $.a.b.x.y 1 MKPATH EX 1
        < $-1
        > JSON.SET k $.n 1 PERSIST
        < +OK
        ! JSON.SET k $.n 1
        ! PERSIST k
        > JSON.SET k $.n 1 EX 0
        < -ERR invalid expire time in 'json.set' command
        > JSON.SET k $.n 1 EX 1 PERSIST
        < -ERR syntax error
        > JSON.NUMINCRBY k $.a.b[?!(@==2)] 10
        < $7 [11,13]
        ! JSON.NUMINCRBY k $["a"]["b"][0] 10
        ! JSON.NUMINCRBY k $["a"]["b"][2] 10
        > JSON.DEL k $.a.b[::-2]
        < :2
        ! JSON.DEL k $["a"]["b"][2]
        ! JSON.DEL k $["a"]["b"][0]
        > JSON.MSET k $[?length(@)==2].b 5 k $.n 2
        < +OK
        ! JSON.SET k $["a"]["b"] 5
        ! JSON.SET k $["n"] 2
        > JSON.MSET k $.a.c.d[-9].x 1 k $.n 2
        < +OK
        ! JSON.SET k $["n"] 2
        > JSON.DEL k $.a.c.d
        < :1
        > JSON.CLEAR k $..*
        < :2
        ! JSON.CLEAR k $["a"]
        ! JSON.CLEAR k $["n"]
        > JSON.SET k $.n 3 PXAT 1
        < +OK
        ! JSON.SET k $.n 3
        ! DEL k
    "#,
    );
}

#[test]
fn projections_are_only_read() {
    check(
        2,
        r#"
        > JSON.SET k $ '{"a":2,"o":{"x":1,"y":[1,2]}}'
        < +OK
        > JSON.GET k '($.a + $.o.x) / 2'
        < $5 [1.5]
        > JSON.GET k $.o~ $.a
        < $28 {"$.o~":["x","y"],"$.a":[2]}
        > JSON.MGET k none sum($.o.y)
        < *2 $5 [3.0] $-1
        > JSON.RESP k -$.a
        < *1 :-2
        > JSON.SET k $.o~ 1
        < -ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP
        > JSON.TYPE k $.o.length()
        < -ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP
        > JSON.DEL k '$.o.y[?@ in [2]]'
        < :1
        ! JSON.DEL k $["o"]["y"][1]
    "#,
    );
}

#[test]
fn missing_paths_are_created_if_the_directive_says_so() {
    check_with(
        "CONFIG SET json-auto-create-deep-paths yes",
        r#"
        > JSON.SET k $.a[0].b 1
        < -ERR new objects must be created at the root
        > JSON.NUMINCRBY k $.n 1
        < -ERR could not perform this operation on a key that doesn't exist
        > JSON.MSET k $.a.x 1 k $.b.n 2 k $.a.x 3
        < +OK
        ! JSON.SET k $ {"a":{"x":1}}
        ! JSON.SET k $["b"] {"n":2}
        ! JSON.SET k $["a"]["x"] 3
        > JSON.SET k $.c.d 1 XX
        < $-1
        > JSON.SET k $.a.x.y 1
        < $-1
        > JSON.SET k $.c.d[0] 1
        < -ERR array index out of range
        > JSON.MERGE k $.c.d '{"e":null}'
        < +OK
        ! JSON.SET k $["c"] {"d":{"e":null}}
        > JSON.NUMINCRBY k $.*.n 5
        < $7 [5,7,5]
        ! JSON.SET k $["a"]["n"] 0
        ! JSON.SET k $["c"]["n"] 0
        ! JSON.NUMINCRBY k $["a"]["n"] 5
        ! JSON.NUMINCRBY k $["b"]["n"] 5
        ! JSON.NUMINCRBY k $["c"]["n"] 5
        > JSON.NUMINCRBY k $.p.q true
        < -bad input number
        > JSON.NUMMULTBY k $.p.q 2
        < $2 []
        > JSON.ARRINSERT k $.p.q 1 7
        < *0
        > JSON.ARRAPPEND k p.q 7 8
        < :2
        ! JSON.SET k $["p"] {"q":[]}
        ! JSON.ARRAPPEND k $["p"]["q"] 7 8
        > JSON.STRAPPEND k $.c..s '"t"'
        < *2 :1 :1
        ! JSON.SET k $["c"]["s"] ""
        ! JSON.SET k $["c"]["d"]["s"] ""
        ! JSON.STRAPPEND k $["c"]["s"] "t"
        ! JSON.STRAPPEND k $["c"]["d"]["s"] "t"
        > JSON.SET k '$["a","b"].x' 9
        < +OK
        ! JSON.SET k $["b"]["x"] 9
        ! JSON.SET k $["a"]["x"] 9
        > JSON.SET k '$["b","p"].x' 0 NX
        < +OK
        ! JSON.SET k $["p"]["x"] 0
        > JSON.GET k $..x
        < $7 [9,9,0]
    "#,
    );
}

#[test]
fn limits_are_refused_and_change_nothing() {
    let e = &mut engine();
    run(
        e,
        "CONFIG SET json.max-path-limit 4 json.max-document-size 40",
    );
    assert_eq!(
        run(e, "JSON.SET k $ [[[[]]]]"),
        "-recursion limit exceeded at line 1 column 4"
    );
    assert_eq!(run(e, r#"JSON.SET k $ '{"a":[[]]}'"#), "+OK");
    assert_eq!(run(e, "JSON.SET k $.a[0] [[]]"), "$-1");
    for command in [
        "ARRAPPEND k $.a[0] []",
        "MERGE k $.b [[[]]]",
        "SET k $.b.c.d [] MKPATH",
    ] {
        assert_eq!(
            run(e, &format!("JSON.{command}")),
            "-ERR recursion limit exceeded"
        );
    }
    let long = format!(r#"JSON.ARRAPPEND k $.a '"{}"'"#, "é".repeat(20));
    assert!(run(e, &long).starts_with("-LIMIT the document would take"));
    assert_eq!(unescaped(&run(e, "JSON.GET k")), r#"$10 {"a":[[]]}"#);

    run(e, "CONFIG SET json.max-document-size 0");
    run(e, &format!("JSON.SET k $ [{}0]", "0,".repeat(999)));
    let copies = format!(r#"JSON.SET k $[*] '"{}"'"#, "x".repeat(1 << 20));
    assert_eq!(run(e, &copies), "-ERR the result is too large");
    assert_eq!(run(e, "JSON.GET k [0]"), "$1 0");
}

#[test]
fn a_key_of_another_type_is_refused_also_by_a_long_command() {
    let e = &mut engine_with_step(1);
    run(e, "SET k text");
    for command in [
        "JSON.ARRINDEX k $ [1,2]",
        "JSON.ARRAPPEND k $ [1,2]",
        "JSON.MSET new $ 1 k $ 1",
    ] {
        assert_eq!(run(e, command), "-Existing key has wrong Redis type");
    }
}

#[test]
fn a_user_needs_the_right_to_each_key() {
    let e = &mut engine();
    run(e, "ACL SETUSER reader on nopass +@json ~mine");
    run(e, "AUTH reader any");
    assert_eq!(run(e, "JSON.MGET mine mine $"), "*2 $-1 $-1");
    for command in [
        "JSON.MGET mine other $",
        "JSON.DEBUG MEMORY other",
        "JSON.MSET mine $ 1 other $ 1",
    ] {
        assert!(run(e, command).starts_with("-NOPERM"), "{command}");
    }
}

#[test]
fn writes_publish_their_events() {
    let e = &mut engine();
    let listener = join(e, 1);
    run(e, "CONFIG SET notify-keyspace-events Kdg");
    send(e, listener, NOW, "SUBSCRIBE __keyspace@0__:k");
    for (command, events) in [
        (r#"SET k $ '{"n":1,"a":[]}' EX 9"#, "json.set expire"),
        ("NUMINCRBY k $.n 1", "json.numincrby"),
        ("NUMINCRBY k $.a 1", ""),
        ("MSET k $.b true k $.no.b 1", "json.mset"),
        ("ARRAPPEND k $.a 1", "json.arrappend"),
        ("FORGET k", "json.del"),
    ] {
        run(e, &format!("JSON.{command}"));
        let heard = collect(e, listener);
        let names = heard
            .split("*3")
            .filter_map(|message| message.split_whitespace().last());
        assert_eq!(Vec::from_iter(names).join(" "), events, "{command}");
    }
}

#[test]
fn a_long_command_lets_others_pass_and_shows_the_document_as_it_was() {
    let e = &mut engine_with_step(100);
    let other = join(e, 1);
    run(e, &format!("JSON.SET k $ [{}0]", "0,".repeat(9999)));
    assert_eq!(send(e, other, NOW, "JSON.GET k $[?@>0]"), "");
    assert_eq!(run(e, "JSON.SET k $[9999] 1"), "+OK");
    assert_eq!(collect(e, other), "$2 []");

    assert_eq!(send(e, other, NOW, "JSON.DEL k $[?@==0]"), "");
    assert_eq!(run(e, "JSON.ARRLEN k"), ":10000");
    assert_eq!(collect(e, other), ":9999");
    assert_eq!(run(e, "JSON.GET k"), "$3 [1]");
    e.invariants();
}

/// Recordings of inputs evict the same keys only if a value is accounted as it was then.
#[test]
fn the_accounted_size_of_a_document_is_that_of_earlier_releases() {
    let e = &mut engine();
    run(e, "JSON.SET k $ [1,2,3]");
    assert_eq!(run(e, "MEMORY USAGE k"), ":121");
}
