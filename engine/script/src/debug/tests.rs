//! The debugger's output, tested without Lua.

use alloc::string::String;
use alloc::vec::Vec;

use super::*;

fn words(line: &str) -> Words {
    let mut words = Words::default();
    line.split(' ').for_each(|word| words.push(word.as_bytes()));
    words
}

fn output(debugger: &mut Debugger) -> Vec<String> {
    let lines = debugger.take_lines().into_iter();
    lines.map(|line| String::from_utf8(line).unwrap()).collect()
}

#[test]
fn list_shows_lines_around_any_line() {
    let mut debugger = Debugger::new(b"a\nb\nc\n\n");
    assert!(debugger.arrive(2, false));
    output(&mut debugger);
    for (command, lines) in [
        ("list", &["   1   a", "-> 2   b", "   3   c"][..]),
        ("l 3 0", &["   3   c"]),
        (
            "l 9223372036854775807 9223372036854775807",
            &["   1   a", "-> 2   b", "   3   c"],
        ),
        ("l -5 0", &["-> 2   b"]),
        ("l 1 -1", &[]),
    ] {
        assert_eq!(debugger.command(&words(command)), HookAction::Stay);
        assert_eq!(output(&mut debugger), lines, "{command}");
    }
}

#[test]
fn the_script_stops_only_at_steps_and_breakpoints() {
    let mut debugger = Debugger::new(b"a\nb\nc");
    assert!(debugger.arrive(1, false));
    assert_eq!(debugger.command(&words("b 3")), HookAction::Stay);
    assert_eq!(debugger.command(&words("c")), HookAction::GoOn);
    assert!(!debugger.arrive(2, false));
    assert!(debugger.arrive(3, false));
    assert!(!debugger.arrive(1, true));
    debugger.stop();
    assert!(debugger.arrive(1, true));
    let last = output(&mut debugger).into_iter().rev().nth(1).unwrap();
    assert_eq!(
        last,
        "* Stopped at 1, stop reason = timeout reached, infinite loop?"
    );
    debugger.call();
    assert!(debugger.arrive(2, false));
    assert!(!debugger.arrive(2, false));
}

#[test]
fn the_number_of_breakpoints_is_limited_as_in_redis() {
    let mut debugger = Debugger::new(&b"x\n".repeat(100));
    for line in 1..=64 {
        debugger.command(&words(&format!("b {line}")));
    }
    output(&mut debugger);
    debugger.command(&words("b 65"));
    assert_eq!(output(&mut debugger), ["Too many breakpoints set."]);
    debugger.command(&words("b -64 65"));
    assert_eq!(output(&mut debugger)[0], "Breakpoint removed.");
    assert!(debugger.breakpoints.contains(&65));
    debugger.command(&words("b 0 -9223372036854775808"));
    assert_eq!(
        output(&mut debugger),
        [
            "All breakpoints removed.",
            "No breakpoint in the specified line."
        ]
    );
}

#[test]
fn pending_output_is_limited() {
    let mut debugger = Debugger::new(b"");
    for _ in 0..10 {
        debugger.say(alloc::vec![b'x'; MAX_LINE_BYTES + 1]);
    }
    let lines = debugger.take_lines();
    assert!(lines.iter().map(Vec::len).sum::<usize>() <= MAX_PENDING_BYTES);
    debugger.say(b"x".to_vec());
    assert_eq!(debugger.take_lines().len(), 1);
}

#[test]
fn all_reply_types_are_shown() {
    for (reply, shown) in [
        ("*3\r\n$-1\r\n:1\r\n*-1\r\n", "[NULL,1,NULL]"),
        ("%1\r\n+a\r\n~1\r\n#t\r\n", "{\"+a\" => ~(#true)}"),
        (",1.5\r\n", "(double) 1.5"),
        ("_\r\n", "(null)"),
        ("-ERR x\r\n", "\"-ERR x\""),
        ("$3\r\na\"b\r\n", "\"a\\\"b\""),
        // Invalid replies are shown as far as they are valid.
        ("*1000000000000\r\n:1\r\n", "[1"),
        ("$10\r\nab", "\"ab\""),
        ("", ""),
    ] {
        let mut out = Vec::new();
        human(&mut out, reply.as_bytes(), 1000);
        assert_eq!(String::from_utf8(out).unwrap(), shown);
    }
}
