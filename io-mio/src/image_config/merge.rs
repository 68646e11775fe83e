//! What a restart keeps: a directive that is given as before keeps its saved value. One that has changed, is new or
//! is gone loses it.

use super::Result;
use super::lines::{Flat, parse, quoted, read};
use reprise_engine::resp::split_words;
use std::collections::{HashMap, HashSet};

/// The lines of the writable file `MODE.conf` for this start, from the files that `configure.sh` describes.
pub(crate) fn in_directory(
    dir: &str,
    mode: &str,
    given: &[u8],
    found: &str,
) -> Result<Vec<String>> {
    let stored = |suffix| read(format!("{dir}/{mode}{suffix}")).ok();
    let (before, mut saved) = (stored("-given.last").zip(stored(".conf"))).unwrap_or_default();
    saved.retain(|line| !line.starts_with("include "));
    let (before, given) = (Flat::new(&before)?.lines, parse(given));
    let parts = [&before[..], &given, &saved, &parse(found.as_bytes())];
    Ok(merge(parts, mode == "sentinel"))
}

/// What was `found` by asking the sentinels always wins. A server includes the `given` lines, a sentinel gets a copy.
fn merge(parts: [&[String]; 4], is_sentinel: bool) -> Vec<String> {
    let [before, given, saved, found] = parts.map(by_key);
    let changed = |key: &str| before(key) != given(key);
    let merged = |key: String| {
        let (key, words) = (&key, Vec::from_iter(key.split(' ')));
        let anew = if is_sentinel { given(key) } else { vec![] };
        let monitor = format!("sentinel monitor {}", words.get(2).unwrap_or(&""));
        let has_moved = words_of(&before(&monitor), 3, 2) != words_of(&given(&monitor), 3, 2);
        match (&words[..], &saved(key)[..]) {
            _ if !found(key).is_empty() => found(key),
            _ if changed(&monitor) && given(&monitor).is_empty() => vec![],
            ([_, "known-replica" | "config-epoch", _], _) if has_moved => anew,
            // Only the quorum has changed: the primary is still the one of the last failover.
            ([_, "monitor", _], line @ [_]) if changed(key) && !has_moved => {
                vec![words_of(line, 0, 5) + " " + &words_of(&given(key), 5, 1)]
            }
            // The server refuses `user` lines beside an ACL file.
            _ if changed(key) || (["role", "user"].contains(&words[0]) && changed("aclfile")) => {
                anew
            }
            // The saved line may have another password, which the server would refuse beside the new one.
            (["user", "default"], [line]) if changed("requirepass") && given(key).is_empty() => {
                vec![with_password(line, &password(&given("requirepass")))]
            }
            (_, saved) => saved.to_vec(),
        }
    };
    let (keys, mut seen) = (parts.into_iter().flatten().map(key), HashSet::new());
    let keys = keys.filter(|key| seen.insert(key.clone()));
    keys.flat_map(merged).collect()
}

/// A file that a server has once rewritten declares the default user, which may conflict with a password that is given
/// `beside` it. Returns that line with the password.
pub(crate) fn default_user(file: &[String], beside: &[String]) -> Vec<String> {
    let password = password(&by_key(beside)("requirepass"));
    let line = by_key(file)("user default").pop_if(|_| !password.is_empty());
    Vec::from_iter(line.map(|line| with_password(&line, &password)))
}

/// The password of the last of these `requirepass` lines.
fn password(lines: &[String]) -> Vec<u8> {
    let words = split_words(words_of(lines, 1, 1).as_bytes());
    words.unwrap_or_default().concat()
}

/// A `user` line with this password in place of its own; without any if it is empty.
fn with_password(line: &str, password: &[u8]) -> String {
    match password {
        [] => format!("{line} nopass"),
        _ => format!("{line} resetpass {}", quoted([b">", password].concat())),
    }
}

/// What a line sets.
fn key(line: impl AsRef<str>) -> String {
    match &Vec::from_iter(line.as_ref().split(' '))[..] {
        words @ ["sentinel", _, _, _, ..] => words[..3].join(" "),
        words @ ["role" | "sentinel" | "user", _, ..] => words[..2].join(" "),
        words => words[0].into(),
    }
}

/// A function that finds the lines with a key.
fn by_key(lines: &[String]) -> impl Fn(&str) -> Vec<String> + use<> {
    let mut groups: HashMap<String, Vec<String>> = HashMap::new();
    for line in lines {
        let group = groups.entry(key(line)).or_default();
        // The server refuses a second line for the same user or primary.
        if ["role ", "sentinel monitor ", "user "]
            .iter()
            .any(|it| line.starts_with(it))
        {
            group.clear();
        }
        group.push(line.clone());
    }
    move |key| groups.get(key).cloned().unwrap_or_default()
}

/// Some words of the last line.
fn words_of(lines: &[String], first: usize, count: usize) -> String {
    let words = lines.last().into_iter().flat_map(|line| line.split(' '));
    Vec::from_iter(words.skip(first).take(count)).join(" ")
}
