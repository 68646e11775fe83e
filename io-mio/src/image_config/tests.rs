use super::*;
use proptest::prelude::*;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

fn ask(args: &[&str], input: &str) -> Result<String> {
    answer(args, input.as_bytes()).map(|output| String::from_utf8(output).unwrap())
}

/// A directory with these files, in which `DIR` stands for it.
fn directory(files: &[(&str, &str)]) -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_str().unwrap().to_string();
    for (name, text) in files {
        fs::write(dir.path().join(name), text.replace("DIR", &path)).unwrap();
    }
    (dir, path)
}

/// What a shell expands `word` to, after it has read the variables of `file`.
fn expanded(file: &str, word: &str) -> String {
    let script = ask(&["variables", file], "").unwrap() + "printf %s " + word;
    let output = Command::new("sh").arg("-uc").arg(script).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty());
    String::from_utf8(output.stdout).unwrap()
}

fn merged(mode: &str, [before, given, saved, found]: [&str; 4]) -> String {
    let (last, conf) = (format!("{mode}-given.last"), format!("{mode}.conf"));
    let (_dir, path) = directory(&[(&last, before), (&conf, saved)]);
    let lines = ask(&["merge", mode, &path, found], given).unwrap();
    lines.trim_end().into()
}

proptest! {
    #[test]
    fn a_quoted_word_has_no_blank_and_is_read_back(value: Vec<u8>) {
        let word = quoted(&value);
        prop_assert!(!word.contains([' ', '\n', '\r']));
        prop_assert_eq!(split_words(word.as_bytes()), Some(vec![value]));
    }
}

#[test]
fn lines_lose_comments_and_aliases() {
    let text = "\u{feff}# first\r\n\r\n SLAVEOF  'a'\t1 # why\rssl-port 2\nrequirepass #x\n\
        Sentinel KNOWN-SLAVE m h 1\nUSER Ann '>a b'\nno-such 'open";
    let expected = [
        "replicaof a 1",
        "tls-port 2",
        "requirepass #x",
        "sentinel known-replica m h 1",
        r#"user Ann ">a\x20b""#,
        "no-such 'open",
    ];
    assert_eq!(parse(text.as_bytes()), expected);
}

#[test]
fn options_become_lines() {
    for (text, expected) in [
        ("", ""),
        ("--port 1\n--save 1 2", "port 1\nsave 1 2"),
        (
            "'--maxmemory 1gb' --save --hz 1",
            "maxmemory 1gb\nsave \"\"\nhz 1",
        ),
        ("- --masterauth --dashes --sentinel", "masterauth --dashes"),
        ("--requirepass 'a b'", r#"requirepass "a\x20b""#),
        ("--requirepass it's", r#"requirepass "it's""#),
    ] {
        assert_eq!(ask(&["options", "ARGS"], text), Ok(format!("{expected}\n")));
    }
    for (text, error) in [
        ("--save '", "ARGS: a quote is not closed"),
        ("port 1", "ARGS: the first word must be an option"),
        ("-p 1", "ARGS: the first word must be an option"),
    ] {
        assert!(ask(&["options", "ARGS"], text).is_err_and(|it| it.starts_with(error)));
    }
}

#[test]
fn a_shell_gets_the_values_that_the_server_would_have() {
    let main = "dir DIR/x\ndir ..\nport 1\ninclude *.part\ninclude none*\ntypo 1\nappendonly YES";
    let part = r#"port 2
        primaryauth "it's $HOME `id` \\ \"\n""#;
    let (_dir, path) = directory(&[("main", main), ("a.part", part)]);
    let value = |word| expanded(&format!("{path}/main"), word);
    assert_eq!(value("$conf_port,$conf_appendonly"), "2,yes");
    assert_eq!(value("$conf_dbfilename"), "dump.rdb");
    assert_eq!(value("\"$conf_masterauth\""), "it's $HOME `id` \\ \"\n");
    let lines = value("\"$conf\"");
    let start = format!("dir {path}/x\ndir {path}\nport 1\nport 2\nmasterauth ");
    assert!(lines.starts_with(&start) && lines.ends_with("\ntypo 1\nappendonly YES"));
}

#[test]
fn files_that_cannot_be_read_are_errors() {
    let (_dir, path) = directory(&[("a", "include DIR/gone"), ("b", "include DIR/b")]);
    let read = |name| ask(&["variables", &format!("{path}/{name}")], "");
    let missing = format!("cannot read the configuration file {path}/gone");
    assert_eq!(read("a"), Err(missing));
    assert_eq!(read("b"), Err(format!("{path}/b includes itself")));
    assert!(ask(&["variables"], "").is_err());
}

#[test]
fn only_a_password_of_the_default_user_closes_a_server() {
    let (_dir, path) = directory(&[("app", "user app on >a"), ("off", "user default off")]);
    for (lines, expected) in [
        ("", "yes"),
        ("user app on >a", "yes"),
        ("user default on nopass", "yes"),
        ("aclfile app", "yes"),
        ("aclfile app\nrequirepass a", "no"),
        ("aclfile off", "no"),
        ("user default on >a", "no"),
    ] {
        let answer = ask(&["is-open"], &format!("dir {path}\n{lines}")).unwrap();
        assert_eq!(answer.trim_end(), expected, "{lines}");
    }
}

#[test]
fn a_password_beside_a_file_replaces_that_of_its_default_user() {
    let (_dir, path) = directory(&[("a", "user default on nopass"), ("b", "user app on")]);
    let line = |name, beside| ask(&["default-user", &format!("{path}/{name}")], beside).unwrap();
    let replaced = "user default on nopass resetpass >b\n";
    assert_eq!(line("a", "requirepass a\nrequirepass b"), replaced);
    assert_eq!(line("a", "port 1"), "\n");
    assert_eq!(line("b", "requirepass a"), "\n");
}

#[test]
fn a_server_keeps_what_it_has_saved_until_that_is_given_anew() {
    let user = "user default on #1f";
    let (changed, removed) = (format!("{user} resetpass >b"), format!("{user} nopass"));
    for (parts, expected) in [
        (["hz 1", "hz 1", "include given\nhz 2", ""], "hz 2"),
        (["hz 1", "hz 3", "hz 2\nport 1", ""], "port 1"),
        (["hz 1", "", "hz 2", ""], ""),
        (["", "hz 1", "hz 2", ""], ""),
        (["", "", "save 1 1\nsave 2 2", ""], "save 1 1\nsave 2 2"),
        (["", "slaveof a 1", "replicaof b 1", ""], ""),
        (["", "", "replicaof a 1", "replicaof b 1"], "replicaof b 1"),
        (["", "user a", "user a on\nuser b on", ""], "user b on"),
        (["", "aclfile f", user, ""], ""),
        (["requirepass a", "requirepass a", user, ""], user),
        (["requirepass a", "requirepass b", user, ""], &changed),
        (["requirepass a", "", user, ""], &removed),
    ] {
        assert_eq!(merged("server", parts), expected, "{parts:?}");
    }
}

/// The awk of `5ca9813f` wrote these lines, with its own quoting.
#[test]
fn what_an_earlier_image_has_noted_counts_as_unchanged() {
    let before = "dir /data/./\nslaveof a 1\nmasterauth \"\\x22$\\x5c\"\nmasteruser \"a!\"";
    let given = "dir /data\nreplicaof a 1\nmasterauth \"\\\"$\\\\\"\nmasteruser a!";
    let saved = "dir /other\nreplicaof b 2\nmasterauth b\nmasteruser b";
    assert_eq!(merged("server", [before, given, saved, ""]), saved);
}

#[test]
fn a_sentinel_keeps_its_primary_until_another_is_given() {
    let lines = |lines: &str| format!("sentinel {}", lines.replace(", ", "\nsentinel "));
    let before = lines("monitor m a 1 2");
    let saved = "monitor m b 1 2, config-epoch m 5, known-replica m a 1, leader-epoch m 5, myid x";
    for (given, expected) in [
        ("monitor m a 1 2", saved),
        ("monitor m a 1 3", &saved.replace("b 1 2", "b 1 3")),
        (
            "monitor m c 1 2",
            "monitor m c 1 2, leader-epoch m 5, myid x",
        ),
        ("monitor other c 1 2", "monitor other c 1 2, myid x"),
    ] {
        let parts = [&*before, &lines(given), &lines(saved), ""];
        assert_eq!(merged("sentinel", parts), lines(expected), "{given}");
    }
    let (_dir, path) = directory(&[]);
    let first = ask(&["merge", "sentinel", &path, ""], &before);
    assert_eq!(first, Ok(before + "\n"));
}
