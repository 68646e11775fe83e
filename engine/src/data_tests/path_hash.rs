//! The commands on path hashes: replies, events and steps. `reprise-pathhash` compares the value with a plain map.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use super::sketches::{expect, open_engine};
use crate::testing::*;

#[test]
fn fields_are_set_read_and_deleted() {
    let e = &mut open_engine();
    expect(
        e,
        "PHSET k /a FXX FIELDS 1 z 1 => $-1
        EXISTS k => :0
        PHSET k /a FNX FIELDS 2 z 1 y 2 => +OK
        PHSET k /a FNX FIELDS 2 x 1 y 3 => $-1
        PHSET k /a FXX FIELDS 1 y 3 => +OK
        PHMSET k /b FIELDS 1 f 4 '' FIELDS 2 f 5 f 6 => +OK
        TYPE k => +pathhash
        PHGETALL k /a => *4 $1 z $1 1 $1 y $1 3
        PHGETALL k /c => *0
        PHGET k /a y x => *2 $1 3 $-1
        PHGET none /a y => *1 $-1
        PHMGET k '' FIELDS 1 f /c FIELDS 2 f g => *3 $1 6 $-1 $-1
        PHSCAN k /a 0 MATCH y COUNT 1 => *2 $1 0 *2 $1 y $1 3
        PHPATHEXISTS k / => :0
        PHPATHEXISTS k '' => :1
        PHDEL k /a x z z => :1
        PHDEL k /a y => :1
        PHDEL k /a => :0
        PHDEL k /b => :1
        PHPATHDEL k '' => :1
        EXISTS k => :0
        PHSET k /a FIELDS 2 z 1 => -ERR syntax error
        PHSET k /a FIELDS 1 z 1 y => -ERR syntax error
        PHSET k /a FIELDS 9223372036854775807 z 1 => -ERR syntax error
        PHSET k /a FIELDS 0 z 1 => -ERR value is out of range, value must between 1 and 9223372036854775807
        PHMSET k /a FIELDS 1 z 1 /b => -ERR syntax error
        PHSCAN k /a x => -ERR invalid cursor
        PHSCAN k /a 0 COUNT 1 COUNT 1 => -ERR syntax error
        SET k text => +OK
        PHGET k /a y => -WRONGTYPE…
        PHDEL k /a => -WRONGTYPE…",
    );
}

#[test]
fn paths_are_found_by_prefixes() {
    let e = &mut open_engine();
    for path in ["''", "a", "aa", "ab", "aba", "abc", "b"] {
        run(e, &format!("PHSET k {path} FIELDS 1 f {path}"));
    }
    expect(
        e,
        "PHPREFIXES k abcd => *4 $3 abc $2 ab $1 a $0
        PHPREFIXES k abb LENGTHS => *3 :2 :1 :0
        PHPREFIXES k abc EXCLUDESELF COUNT 1 WITHVALUES => *1 *2 $2 ab *2 $1 f $2 ab
        PHPREFIXES k abc MAXPATHLEN 1 FIELDS 2 count f COUNT 1 => *1 *2 $1 a *2 $-1 $1 a
        PHPREFIXES k '' EXCLUDESELF => *0
        PHPREFIXES k a WITHVALUES FIELDS 1 f => -ERR syntax error
        PHPATHCOUNT k => :7
        PHPATHCOUNT k PREFIX ab => :3
        PHPATHSCAN k 0 COUNT 1 => *2 $2 1: *1 $0
        PHPATHSCAN k 0 PREFIX ab COUNT 2 => *2 $8 1:616261 *2 $2 ab $3 aba
        PHPATHSCAN k 1:616261 PREFIX ab COUNT 1 => *2 $1 0 *1 $3 abc
        PHPATHSCAN k 1:62 PREFIX a => -ERR cursor does not belong to the requested prefix
        PHPATHSCAN k 1:6 => -ERR invalid cursor
        PHPATHDEL k ab ALL => -ERR syntax error
        PHPATHDEL k c WITHSUBPATHS => :0
        PHPATHDEL k ab WITHSUBPATHS => :3
        PHPATHDEL k '' WITHSUBPATHS => :4
        EXISTS k => :0",
    );
}

#[test]
fn only_changes_are_published_and_journalled() {
    let e = &mut open_engine();
    let listener = join(e, 1);
    run(e, "CONFIG SET notify-keyspace-events Kpg");
    send(e, listener, NOW, "SUBSCRIBE __keyspace@0__:k");
    for (command, events) in [
        ("PHMSET k a FIELDS 1 f 1 b FIELDS 1 f 1", &["phmset"][..]),
        ("PHSET k a FNX FIELDS 1 f 2", &[]),
        ("PHDEL k a g", &[]),
        ("PHDEL k c", &[]),
        ("PHDEL k a f", &["phdel"]),
        ("PHPATHDEL k b WITHSUBPATHS", &["phpathdel", "del"]),
    ] {
        assert_eq!(
            effects_of(e, command).len(),
            events.len().min(1),
            "{command}"
        );
        let heard = collect(e, listener);
        let names = heard.split(' ').skip(6).step_by(7);
        assert!(names.eq(events.iter().copied()), "{command}: {heard}");
    }
}

#[test]
fn a_scan_meets_each_field_that_stays_once() {
    let e = &mut open_engine();
    let pairs: String = (0..300).map(|n| format!(" stays{n} v")).collect();
    run(e, &format!("PHSET k p FIELDS 300{pairs}"));
    let (mut cursor, mut seen, mut calls) = (String::from("0"), BTreeSet::new(), 0);
    while calls == 0 || cursor != "0" {
        let reply = run(e, &format!("PHSCAN k p {cursor} MATCH s*"));
        for name in reply.split(' ').filter(|word| word.starts_with("stays")) {
            assert!(seen.insert(String::from(name)));
        }
        (cursor, calls) = (reply.split(' ').nth(2).unwrap().into(), calls + 1);
        run(e, &format!("PHSET k p FIELDS 1 new{calls} v"));
        run(e, &format!("PHDEL k p new{}", calls - 2));
    }
    assert!(seen.len() == 300 && calls >= 30, "{calls}");
}

#[test]
fn long_commands_let_others_pass_and_give_what_they_give_at_once() {
    let groups: String = (0..2000)
        .map(|n| format!(" /{n} FIELDS 1 f v big FIELDS 1 f{n} v"))
        .collect();
    let [in_steps, at_once] = &mut [open_engine(), open_engine()];
    at_once.state.config.long_command_step = 0;
    let fill = format!("PHMSET k{groups}");
    assert_eq!(run(in_steps, &fill), run(at_once, &fill));
    let other = join(in_steps, 1);
    for command in [
        "PHGETALL k big",
        "PHSCAN k big 0 COUNT 5000",
        "PHPREFIXES k bigger WITHVALUES",
        "PHPATHSCAN k 0 COUNT 1500",
        "PHPATHCOUNT k PREFIX /",
        "PHPATHDEL k /1 WITHSUBPATHS",
    ] {
        assert_eq!(send(in_steps, conn(), NOW, command), "", "{command}");
        assert_eq!(send(in_steps, other, NOW, "PING"), "+PONG");
        let mut replies = (0..1000).map(|_| wait(in_steps, conn(), NOW));
        let reply = replies.find(|reply| !reply.is_empty());
        assert!(reply == Some(run(at_once, command)), "{command}");
    }
    assert_eq!(run(in_steps, "DEBUG DIGEST"), run(at_once, "DEBUG DIGEST"));
}
