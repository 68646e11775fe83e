//! The tools on valid, damaged and truncated files. Their output is that of redis-check-rdb and redis-check-aof 7.0.15.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const VALUES: &[u8] = include_bytes!("../../../engine/base/src/rdb/testdata/values.rdb");
const VALKEY: &[u8] =
    include_bytes!("../../../engine/base/src/rdb/testdata/valkey-9.1-hash-times.rdb");

fn check_rdb(args: &[&str]) -> (bool, String) {
    let args: Vec<String> = args.iter().map(|arg| (*arg).into()).collect();
    let mut out = Vec::new();
    let code = reprise_cli::rdb::run(&args, &mut out);
    (code == ExitCode::SUCCESS, String::from_utf8(out).unwrap())
}

fn check_aof(args: &[&str], answers: &str) -> (bool, String) {
    let args: Vec<String> = args.iter().map(|arg| (*arg).into()).collect();
    let mut out = Vec::new();
    let code = reprise_cli::aof::run(&args, &mut answers.as_bytes(), &mut out);
    (code == ExitCode::SUCCESS, String::from_utf8(out).unwrap())
}

fn command(words: &[&str]) -> String {
    let mut text = format!("*{}\r\n", words.len());
    for word in words {
        text += &format!("${}\r\n{word}\r\n", word.len());
    }
    text
}

struct Dir(tempfile::TempDir);

impl Dir {
    fn new() -> Dir {
        Dir(tempfile::tempdir().unwrap())
    }

    fn file(&self, name: &str, contents: &[u8]) -> PathBuf {
        let path = self.0.path().join(name);
        fs::write(&path, contents).unwrap();
        path
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn valid_snapshot_is_accepted() {
    let dir = Dir::new();
    let (good, out) = check_rdb(&[text(&dir.file("dump.rdb", VALKEY))]);
    assert!(good, "{out}");
    for line in [
        "[offset 0] Checking RDB file ",
        "AUX FIELD valkey-ver = '9.1.2'",
        "[offset 82] Selecting DB ID 0",
        "[offset 127] Checksum OK",
        "[offset 127] \\o/ RDB looks OK! \\o/",
        "[info] 2 keys read\n[info] 0 expires\n[info] 0 already expired\n",
    ] {
        assert!(out.contains(line), "{line}\n{out}");
    }
}

#[test]
fn stats_of_a_snapshot_are_printed() {
    let dir = Dir::new();
    let (good, out) = check_rdb(&["--stats", text(&dir.file("dump.rdb", VALKEY))]);
    assert!(good, "{out}");
    let words: Vec<Vec<&str>> = out
        .lines()
        .map(|line| line.split_whitespace().collect())
        .collect();
    assert!(
        words
            .iter()
            .any(|line| line.starts_with(&["hash", "1", "2"])),
        "{out}"
    );
    assert!(
        words
            .iter()
            .any(|line| line.starts_with(&["string", "1", "1"])),
        "{out}"
    );
    assert!(
        out.contains("db0: 2 keys") && out.contains("db0 'h' (2 fields)"),
        "{out}"
    );
}

#[test]
fn any_flipped_bit_in_a_snapshot_is_found() {
    let dir = Dir::new();
    for at in (0..VALUES.len()).step_by(97) {
        let mut bytes = VALUES.to_vec();
        bytes[at] ^= 1 << (at % 8);
        let (good, out) = check_rdb(&[text(&dir.file("dump.rdb", &bytes))]);
        assert!(
            !good && out.contains("--- RDB ERROR DETECTED ---"),
            "byte {at}\n{out}"
        );
    }
}

#[test]
fn truncated_snapshot_is_reported_with_what_was_expected() {
    let dir = Dir::new();
    let path = dir.file("dump.rdb", &VALKEY[..95]);
    let (good, out) = check_rdb(&[text(&path)]);
    assert!(!good);
    assert!(
        out.contains("[additional info] While expecting: the fields of a hash"),
        "{out}"
    );
    assert!(out.contains("[additional info] Reading key 'h'"), "{out}");
}

#[test]
fn missing_files_and_invalid_arguments_are_reported() {
    let (good, out) = check_rdb(&["/nowhere/dump.rdb"]);
    assert_eq!(
        (good, out.as_str()),
        (
            false,
            "Cannot read file /nowhere/dump.rdb: No such file or directory\n"
        )
    );
    assert!(!check_rdb(&[]).0 && !check_rdb(&["--what"]).0);
    let (good, out) = check_aof(&["/nowhere/a.aof"], "");
    assert_eq!(
        (good, out.as_str()),
        (
            false,
            "Cannot open file /nowhere/a.aof: No such file or directory\n"
        )
    );
    let (good, out) = check_aof(&[], "");
    assert!(
        !good
            && out
                .starts_with("Usage: reprise-check-aof [--fix|--truncate-to-timestamp $timestamp]")
    );
}

/// A directory with a snapshot as base and two increments. Returns the path of its manifest.
fn directory(first: &str, second: &str) -> (Dir, PathBuf) {
    let dir = Dir::new();
    dir.file("a.1.base.rdb", VALKEY);
    dir.file("a.1.incr.aof", first.as_bytes());
    dir.file("a.2.incr.aof", second.as_bytes());
    let manifest = "file a.1.base.rdb seq 1 type b\nfile a.1.incr.aof seq 1 type i\nfile a.2.incr.aof seq 2 type i\n";
    let manifest = dir.file("a.manifest", manifest.as_bytes());
    (dir, manifest)
}

#[test]
fn valid_directory_is_accepted() {
    let sets = command(&["SELECT", "0"]) + &command(&["SET", "k", "v"]);
    let (_dir, manifest) = directory(&sets, "");
    let (good, out) = check_aof(&[text(&manifest)], "");
    assert!(good, "{out}");
    for line in [
        "Start checking Multi Part AOF\nStart to check BASE AOF (RDB format).\n",
        "RDB preamble is OK, proceeding with AOF tail...\n\
         AOF analyzed: filename=a.1.base.rdb, size=127, ok_up_to=127, ok_up_to_line=1, diff=0\n\
         BASE AOF a.1.base.rdb is valid\nStart to check INCR files.\n\
         AOF analyzed: filename=a.1.incr.aof, size=50, ok_up_to=50, ok_up_to_line=13, diff=0\n\
         INCR AOF a.1.incr.aof is valid\nINCR AOF a.2.incr.aof is empty\nAll AOF files and manifest are valid\n",
    ] {
        assert!(out.contains(line), "{line}\n{out}");
    }
}

#[test]
fn damaged_end_of_the_last_file_can_be_truncated() {
    let set = command(&["SET", "k", "v"]);
    let (dir, manifest) = directory(&set, &(set.clone() + &set[..10]));
    let (good, out) = check_aof(&[text(&manifest)], "");
    assert!(
        !good && out.contains("size=37, ok_up_to=27, ok_up_to_line=8, diff=10\n"),
        "{out}"
    );
    assert!(
        out.ends_with("AOF a.2.incr.aof is not valid. Use the --fix option to try fixing it.\n")
    );
    let (good, out) = check_aof(&["--fix", text(&manifest)], "n\n");
    assert!(
        !good && out.ends_with("Continue? [y/N]: Aborting...\n"),
        "{out}"
    );
    let (good, out) = check_aof(&["--fix", text(&manifest)], "y\n");
    assert!(good, "{out}");
    assert!(out.contains(
        "This will shrink the AOF a.2.incr.aof from 37 bytes, with 10 bytes, to 27 bytes\n"
    ));
    assert_eq!(
        fs::read(dir.0.path().join("a.2.incr.aof")).unwrap(),
        set.as_bytes()
    );
    assert!(check_aof(&[text(&manifest)], "").0);
}

#[test]
fn only_the_last_file_is_truncated() {
    let set = command(&["SET", "k", "v"]);
    let (_dir, manifest) = directory(&set[..20], &set);
    let (good, out) = check_aof(&["--fix", text(&manifest)], "y\n");
    assert!(
        !good && out.contains("because it is not the last file"),
        "{out}"
    );
}

#[test]
fn incomplete_transactions_are_removed_as_a_whole() {
    let set = command(&["SET", "k", "v"]);
    let open = set.clone() + &command(&["MULTI"]) + &set;
    let dir = Dir::new();
    let path = dir.file("old.aof", open.as_bytes());
    let (good, out) = check_aof(&[text(&path)], "");
    assert!(
        !good
            && out.contains("Reached EOF before reading EXEC for MULTI")
            && out.contains("ok_up_to=27,"),
        "{out}"
    );
    dir.file("old.aof", (open.clone() + &command(&["EXEC"])).as_bytes());
    assert!(check_aof(&[text(&path)], "").0);
    dir.file("old.aof", (set + &command(&["EXEC"])).as_bytes());
    assert!(check_aof(&[text(&path)], "").1.contains("Unexpected EXEC"));
}

#[test]
fn commands_after_a_timestamp_can_be_removed() {
    let set = command(&["SET", "k", "v"]);
    let log = format!("#TS:100\r\n{set}#TS:200\r\n{set}#TS:300\r\n{set}");
    let (dir, manifest) = directory(&set, &log);
    let (good, out) = check_aof(&["--truncate-to-timestamp", "200", text(&manifest)], "");
    assert!(
        good && out.contains("Successfully truncated AOF a.2.incr.aof to timestamp 200"),
        "{out}"
    );
    let kept = fs::read_to_string(dir.0.path().join("a.2.incr.aof")).unwrap();
    assert_eq!(kept, format!("#TS:100\r\n{set}#TS:200\r\n{set}"));
    let (good, out) = check_aof(&["--truncate-to-timestamp", "200", text(&manifest)], "");
    assert!(
        good && out.contains("Truncate nothing in AOF a.2.incr.aof to timestamp 200"),
        "{out}"
    );
    let (good, out) = check_aof(&["--truncate-to-timestamp", "50", text(&manifest)], "");
    assert!(
        !good && out.contains("has nothing before timestamp 50, aborting"),
        "{out}"
    );
    assert!(!check_aof(&["--truncate-to-timestamp", "soon", text(&manifest)], "").0);
}

#[test]
fn damage_is_reported_with_its_offset() {
    let set = command(&["SET", "k", "v"]);
    let mut log = (set.clone() + &set).into_bytes();
    log[31] = b'x';
    let dir = Dir::new();
    let (good, out) = check_aof(&[text(&dir.file("old.aof", &log))], "");
    assert!(
        !good && out.contains("0x              1f: Expected a word of a command: '$', its length, and the line's end, got: x3\\r\\nSET"),
        "{out}"
    );
}

#[test]
fn truncated_file_in_the_middle_is_found_by_its_length() {
    let set = command(&["SET", "a", "1"]);
    for (note, good) in [
        (format!("#PREV:1:{}\r\n", set.len()), true),
        (format!("#PREV:1:{}\r\n", set.len() + 1), false),
        ("#PREV:7:1\r\n".to_string(), true),
    ] {
        let (_dir, manifest) = directory(&set, &(note.clone() + &set));
        let (found, out) = check_aof(&[text(&manifest)], "");
        assert_eq!(found, good, "{note}: {out}");
        assert_eq!(out.contains("when the next one was begun"), !good, "{out}");
    }
}

#[test]
fn length_of_a_command_base_must_match_the_manifest() {
    let set = command(&["SET", "a", "1"]);
    let dir = Dir::new();
    dir.file("a.1.base.aof", set.as_bytes());
    for (bytes, good) in [(set.len(), true), (set.len() + 1, false)] {
        let line = format!("file a.1.base.aof seq 1 type b bytes {bytes}\n");
        let manifest = dir.file("a.manifest", line.as_bytes());
        let (found, out) = check_aof(&[text(&manifest)], "");
        assert_eq!(found, good, "{out}");
        assert_eq!(out.contains("when it was written"), !good, "{out}");
    }
}

#[test]
fn manifest_with_a_wrong_checksum_is_refused() {
    let dir = Dir::new();
    let line = "file a.1.incr.aof seq 1 type i\n#SUM:0123456789abcdef";
    let manifest = dir.file("a.manifest", line.as_bytes());
    let (good, out) = check_aof(&[text(&manifest)], "");
    assert!(!good);
    assert!(out.contains("by its checksum"), "{out}");
}

/// Very long paths, and manifests that point to other directories: the tool prints an error and changes no other file.
///
/// Seen in Redis: the checking tools broke on long paths, or 'repaired' good data.
#[test]
fn manifests_cannot_point_to_other_directories() {
    let set = command(&["SET", "k", "v"]);
    let dir = Dir::new();
    let mut deep = dir.0.path().to_path_buf();
    while deep.as_os_str().len() < 3000 {
        deep.push("d".repeat(200));
    }
    fs::create_dir_all(&deep).unwrap();
    let path = deep.join("n".repeat(240) + ".aof");
    fs::write(&path, &set).unwrap();
    let (good, out) = check_aof(&[text(&path)], "");
    assert!(good, "{out}");
    assert!(!check_rdb(&[text(&path)]).0);
    let endless = "x/".repeat(5000);
    assert!(!check_aof(&[&endless], "").0 && !check_rdb(&[&endless]).0);

    let outside = dir.file("old.aof", (set.clone() + "junk").as_bytes());
    let inside = dir.0.path().join("appendonlydir");
    fs::create_dir(&inside).unwrap();
    let manifest = inside.join("appendonly.aof.manifest");
    let long = format!("file {} seq 1 type i\n", "a".repeat(2000));
    for (lines, reason) in [
        ("file ../old.aof seq 1 type i\n", "File can't be a path"),
        (
            "file \"..\\x2fold.aof\" seq 1 type i\n",
            "File can't be a path",
        ),
        (text(&outside), "too long line"),
        (
            &format!("file {} seq 1 type i\n", text(&outside)),
            "File can't be a path",
        ),
        (
            "file a seq 99999999999999999999 type i\n",
            "Invalid AOF manifest file format",
        ),
        ("file a seq -1 type i\n", "Invalid AOF manifest file format"),
        (
            "file \"a seq 1 type i\n",
            "Invalid AOF manifest file format",
        ),
        (
            "file a seq 1 type i\nfile a seq 1 type i\n",
            "Found a non-monotonic sequence number",
        ),
        (
            "file a seq 1 type b\nfile b seq 2 type b\n",
            "Found duplicate base file information",
        ),
        ("file a seq 1 type i", "too long line"),
        (&long, "too long line"),
        ("\0\0\n", "Invalid AOF manifest file format"),
        ("file . seq 1 type i\n", "Is a directory"),
        ("file none seq 1 type i\n", "Cannot open file none"),
    ] {
        fs::write(&manifest, lines).unwrap();
        let (good, out) = check_aof(&["--fix", text(&manifest)], "y\n");
        assert!(!good && out.contains(reason), "{lines}: {out}");
    }
    assert_eq!(fs::read(&outside).unwrap(), (set + "junk").as_bytes());
}

const WRONG_SUM: &str = "#SUM:99:0123456789abcdef\r\n";

#[test]
fn a_repair_says_what_it_would_drop() {
    let (set, del) = (command(&["SET", "k", "v"]), command(&["DEL", "k"]));
    let changed = format!("{set}{set}{WRONG_SUM}{del}");
    let half_deleted = format!("{set}*1\r\n$8\r\n{del}{del}{set}");
    let garbage = format!("{set}{}{del}", "*x\r\n".repeat(50_000));
    for (log, drops) in [
        (
            &changed,
            "0 would drop 3 whole commands (2 SET, 1 DEL), from 'SET k' on.\nIf it was changed on purpose, use the --accept-edits",
        ),
        (
            &half_deleted,
            "27 would drop 2 whole commands (1 DEL, 1 SET), from 'DEL k' on, and bytes that cannot be read.\n",
        ),
        (
            &garbage,
            "27 would drop 1 whole command, 'DEL k', and bytes that cannot be read.\n",
        ),
        (
            &format!("{set}{}", &set[..9]),
            "27 would drop no whole command, and bytes",
        ),
    ] {
        let (dir, manifest) = directory("", log);
        let (good, out) = check_aof(&["--fix", text(&manifest)], "");
        let (told, asked) = (out.find(drops), out.find("Continue?"));
        assert!(!good && told.is_some() && told < asked, "{out}");
        assert_eq!(
            &fs::read_to_string(dir.0.path().join("a.2.incr.aof")).unwrap(),
            log
        );
    }
}

#[test]
fn edited_files_are_accepted_with_all_their_commands() {
    use std::os::unix::fs::PermissionsExt;
    // A value may look like a note.
    let set = command(&["SET", "k", WRONG_SUM]);
    let first = format!("#TS:1\r\n{set}{WRONG_SUM}{set}");
    let second = format!("#PREV:1:7\r\n{set}#HISTORY:abc:0:5\r\n{WRONG_SUM}");
    let (dir, manifest) = directory(&first, &second);
    let lines = fs::read_to_string(&manifest).unwrap();
    let (lines, last) = lines.split_at(lines.rfind("file").unwrap());
    fs::write(&manifest, format!("{lines}#SUM:0123456789abcdef{last}\n")).unwrap();
    let path = dir.0.path().join("a.1.incr.aof");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();

    let (good, out) = check_aof(&["--accept-edits", text(&manifest)], "");
    assert!(good && check_aof(&[text(&manifest)], "").0, "{out}");
    let read = |name: &str| fs::read_to_string(dir.0.path().join(name)).unwrap();
    assert_eq!(read("a.1.incr.aof"), format!("#TS:1\r\n{set}{set}"));
    assert_eq!(read("a.2.incr.aof"), set);
    assert!(read("a.manifest").contains(last));
    assert_eq!(fs::read(dir.0.path().join("a.1.base.rdb")).unwrap(), VALKEY);
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(fs::read_dir(dir.0.path()).unwrap().count(), 4);
}

#[test]
fn an_edit_that_cannot_be_read_is_kept_and_reported() {
    let set = command(&["SET", "k", "v"]);
    let rest = set.replace("\r\n", "\n");
    let (dir, manifest) = directory("", &format!("{set}{WRONG_SUM}{rest}"));
    let (good, out) = check_aof(&["--accept-edits", text(&manifest)], "y\n");
    assert!(!good && out.contains("lines must end in CR LF"), "{out}");
    let kept = fs::read_to_string(dir.0.path().join("a.2.incr.aof")).unwrap();
    assert_eq!(kept, set + &rest);
}

#[test]
fn a_time_behind_damage_is_not_taken_for_absent() {
    let set = command(&["SET", "k", "v"]);
    let (_dir, manifest) = directory("", &format!("#TS:1\r\n{set}{WRONG_SUM}#TS:9\r\n{set}"));
    let (good, out) = check_aof(&["--truncate-to-timestamp", "5", text(&manifest)], "");
    assert!(!good && out.contains("by their checksum"), "{out}");
}

#[test]
fn the_files_of_a_running_server_are_not_changed() {
    let (dir, manifest) = directory("", WRONG_SUM);
    let lock = fs::File::open(dir.file("a.lock", b"")).unwrap();
    lock.lock().unwrap();
    let increment = dir.0.path().join("a.2.incr.aof");
    for (option, path) in [("--fix", &manifest), ("--accept-edits", &increment)] {
        let (good, out) = check_aof(&[option, text(path)], "y\n");
        assert!(!good && out.contains("a server is using it"), "{out}");
    }
    assert_eq!(fs::read_to_string(increment).unwrap(), WRONG_SUM);
}
