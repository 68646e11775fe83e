//! What the tool prints. Nothing that a client has sent can control the terminal.

use super::Outcome;
use super::apply::Tally;
use super::options::Selection;
use super::plan::{Plans, list as items, number, text};
use super::servers::Servers;
use crate::cli::quoting::printable;
use crate::cluster::console::{self, Tone};
use crate::resp::Value;
use crate::target::Address;
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// How many items are named without `--verbose`: for each action, and of those that are left alone.
const SHOWN: u64 = 10;
pub(crate) const KEPT_SHOWN: u64 = 100;

/// How many elements of a key are shown: those that are undone, and those that are left alone.
const ELEMENTS_SHOWN: usize = 5;

/// This many pages of a plan are searched for the items to show.
const PAGES: usize = 20;

const CHANGES_LISTED: usize = 20;

/// The most characters of a command that are shown.
const COMMAND_CHARS: usize = 80;

fn say(text: impl std::fmt::Display) {
    console::line(Tone::Plain, text);
}

/// Lines stay lines.
pub(crate) fn plain(text: &[u8]) -> String {
    Vec::from_iter(text.split(|byte| *byte == b'\n').map(printable)).join("\n")
}

fn timestamp(unix_us: u64) -> Timestamp {
    Timestamp::from_microsecond(unix_us as i64).unwrap_or_default()
}

/// In local time.
fn clock(unix_us: u64) -> String {
    let time = timestamp(unix_us).to_zoned_datetime(TimeZone::system());
    time.strftime("%Y-%m-%d %H:%M:%S %Z").to_string()
}

/// The local time, and how long ago that is.
pub(crate) fn time(unix_us: u64, now_us: u64) -> String {
    let ago = match now_us.saturating_sub(unix_us) / 1_000_000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    };
    format!("{} ({ago} ago)", clock(unix_us))
}

/// What a change has done, and who has made it.
fn change(change: &Value) -> String {
    let field = |name| printable(text(change, name));
    let command = field("command").to_uppercase().replace('|', " ");
    let first = items(change, "effects")
        .first()
        .map_or(&[][..], |it| items(it, "words"));
    let mut words = Vec::from_iter(first.iter().filter_map(Value::bytes).map(printable));
    words
        .iter_mut()
        .take(1)
        .for_each(|name| *name = name.to_uppercase());
    if words.first().is_some_and(|name| name == "RESTORE") {
        words.truncate(2);
    }
    let mut line = words.join(" ");
    if let Some((at, _)) = line.char_indices().nth(COMMAND_CHARS) {
        line.replace_range(at.., "...");
    }
    match number(change, "effect-count") {
        0 if field("scope") == "load" => line += "all data was loaded",
        0 | 1 => {}
        count => line += &format!(" and {} more", count - 1),
    }
    let scripts = items(change, "scripts")
        .iter()
        .filter_map(Value::bytes)
        .map(printable);
    if !field("undo").is_empty() {
        line += &format!(", in {}", field("undo"));
    } else if !line.starts_with(&command) {
        line += &format!(
            ", in {}",
            Vec::from_iter([command].into_iter().chain(scripts)).join(" ")
        );
    }
    let (address, user) = (field("address"), field("user"));
    match (&*field("origin"), &*field("name")) {
        ("server", _) => format!("{line}, by the server"),
        ("primary", _) => format!("{line}, under the primary {address}"),
        (_, "") => format!("{line}, by {address} (user {user})"),
        (_, name) => format!("{line}, by {name} ({address}, user {user})"),
    }
}

/// The latest changes of each primary; or of the server that was named, whose ids `--change` takes.
pub(crate) fn list(servers: &mut Servers, selection: &Selection) -> Outcome {
    let mut asked = Vec::from_iter(
        servers
            .topology
            .shards
            .iter()
            .map(|shard| shard.primary.clone()),
    );
    if let [only] = &mut asked[..] {
        *only = servers.target.address.clone();
    }
    for server in &asked {
        let words =
            selection.command(&["HISTORY", "CHANGES", "COUNT", &CHANGES_LISTED.to_string()]);
        let reply = servers.query(server, &words)?;
        let changes = items(&reply, "changes");
        let which = if changes.is_empty() {
            "No such changes"
        } else {
            "The latest changes"
        };
        console::line(Tone::Step, format!("{which} on {server}"));
        for it in changes.iter().rev() {
            say(format!(
                "  {}  {}  {}",
                printable(text(it, "id")),
                clock(number(it, "time")),
                change(it)
            ));
        }
    }
    Ok(())
}

pub(crate) fn name(item: &Value) -> String {
    let mut details = vec![printable(text(
        item,
        if text(item, "kind") == b"key" {
            "type"
        } else {
            "kind"
        },
    ))];
    details.extend((number(item, "db") != 0).then(|| format!("database {}", number(item, "db"))));
    format!("{} ({})", printable(text(item, "name")), details.join(", "))
}

pub(crate) fn item(item: &Value, action: &str, note: &[u8]) {
    let colon = if note.is_empty() { "" } else { ": " };
    say(format!(
        "  {action:<11} {}{colon}{}",
        name(item),
        printable(note)
    ));
}

/// The elements of a key that is undone by element.
fn elements(item: &Value, is_verbose: bool) {
    let (all, total) = (
        items(item, "elements"),
        number(item, "undone-elements") + number(item, "kept-elements"),
    );
    let mut shown = 0;
    for is_kept in [false, true] {
        let own = all
            .iter()
            .filter(|it| (text(it, "action") == b"keep") == is_kept);
        for it in own.take(if is_verbose {
            usize::MAX
        } else {
            ELEMENTS_SHOWN
        }) {
            say(format!("    {}", element(it, text(item, "type") == b"set")));
            shown += 1;
        }
    }
    if shown < total {
        let [undone, kept] = ["undone-elements", "kept-elements"].map(|name| number(item, name));
        say(format!(
            "    and {} more; in all, {undone} to undo and {kept} to leave alone",
            total - shown
        ));
    }
}

fn element(element: &Value, is_member: bool) -> String {
    let field = |name| element.field(name).and_then(Value::bytes).map(printable);
    let name = match field("name") {
        None => "its deadline".into(),
        Some(name) if name.is_empty() && !is_member => "its value".into(),
        Some(name) => name,
    };
    let value = |name| field(name).unwrap_or("(none)".into());
    let line = match text(element, "action") {
        b"keep" => format!("leave alone {name}"),
        b"delete" => format!("delete      {name}"),
        _ if is_member && field("name").is_some() => format!("restore     {name}"),
        _ => format!(
            "restore     {name}: {} -> {}",
            value("value"),
            value("wanted")
        ),
    };
    field("note").map_or(line.clone(), |note| format!("{line} ({note})"))
}

pub(crate) fn preview(
    servers: &mut Servers,
    plans: &Plans,
    selection: &Selection,
    is_verbose: bool,
) -> Outcome {
    heading(plans, selection, servers.topology.shards.len());
    samples(servers, plans, is_verbose)?;
    let [restore, delete, keep] = ["restore", "delete", "keep"].map(|name| plans.sum(name));
    if restore + delete + keep > 0 {
        console::line(
            Tone::Step,
            format!("To restore: {restore}. To delete: {delete}. Left alone: {keep}."),
        );
    }
    let remarks = [
        (
            "keep",
            "Later writes stay. --overwrite restores those that are left alone, too.",
        ),
        (
            "partial",
            "Only in part: {}. --overwrite restores them whole, and loses the writes of others.",
        ),
        ("expired", "Would have expired by now, and stay gone: {}."),
        ("unchanged", "As they should be already: {}."),
    ];
    for (name, remark) in remarks.into_iter().filter(|it| plans.sum(it.0) > 0) {
        say(remark.replace("{}", &plans.sum(name).to_string()));
    }
    if restore + delete == 0 && (plans.sum("changes") > 0 || selection.to_us.is_some()) {
        say("There is nothing to undo.");
    }
    if let Some(previous) = plans
        .newest()
        .map(|it| it.number("previous"))
        .filter(|it| *it > 0)
    {
        say(format!(
            "There was another such change at {}. --since takes in earlier ones.",
            time(previous, selection.now_us)
        ));
    }
    warn(plans, selection);
    Ok(())
}

fn heading(plans: &Plans, selection: &Selection, shards: usize) {
    let (changes, time) = (plans.sum("changes"), |unix_us| {
        time(unix_us, selection.now_us)
    });
    let with_changes = || plans.all.iter().filter(|it| it.number("changes") > 0);
    let place = match (shards, selection.assumes_db) {
        (1, false) => String::new(),
        (1, true) => " in database 0".into(),
        _ => format!(" on {} of {shards} shards", with_changes().count()),
    };
    let first = with_changes()
        .map(|it| it.number("first"))
        .min()
        .unwrap_or(0);
    let newest = plans.newest().filter(|_| changes > 0);
    let line = match (selection.to_us, newest) {
        (Some(to_us), _) => format!(
            "Back to {}. Changes since then{place}: {changes}.",
            time(to_us)
        ),
        (None, None) => format!(
            "No recorded change matches{}. --list shows the latest.",
            if shards == 1 { &place } else { "" }
        ),
        (None, Some(_)) if changes == 1 => format!("One change{place}, at {}.", time(first)),
        (None, Some(it)) => format!(
            "{changes} changes{place}, from {} to {}.",
            time(first),
            time(it.number("last"))
        ),
    };
    console::line(Tone::Step, line);
    if let Some(newest) = newest {
        say(format!(
            "{}{}",
            if changes > 1 { "The last: " } else { "" },
            change(newest.latest())
        ));
    }
}

fn samples(servers: &mut Servers, plans: &Plans, is_verbose: bool) -> Outcome {
    for (action, shown_as, most) in [
        ("restore", "restore", SHOWN),
        ("delete", "delete", SHOWN),
        ("keep", "leave alone", KEPT_SHOWN),
    ] {
        let (most, mut shown) = (if is_verbose { u64::MAX } else { most }, 0);
        let options: &[&str] = if action == "keep" {
            &["BRIEF", "KEPT"]
        } else {
            &["BRIEF"]
        };
        for plan in plans.all.iter().filter(|plan| plan.number(action) > 0) {
            let (enough, mut pages) = (most.min(shown + plan.number(action)), 0);
            plan.pages(servers, options, |_, items| {
                let own = items
                    .iter()
                    .filter(|it| text(it, "action") == action.as_bytes());
                for it in own.take((enough - shown) as usize) {
                    item(it, shown_as, text(it, "note"));
                    elements(it, is_verbose);
                    shown += 1;
                }
                pages += 1;
                Ok(shown < enough && (is_verbose || pages < PAGES))
            })?;
        }
        if shown < plans.sum(action) {
            say(format!(
                "  {shown_as:<11} {} more (--verbose lists them)",
                plans.sum(action) - shown
            ));
        }
    }
    Ok(())
}

fn warn(plans: &Plans, selection: &Selection) {
    let mut warnings = plans.warnings.clone();
    for plan in &plans.all {
        let server = if plans.all.len() > 1 {
            format!("{}: ", plan.planner)
        } else {
            String::new()
        };
        let own = items(&plan.reply, "warnings")
            .iter()
            .filter_map(Value::bytes);
        warnings.extend(own.map(|it| format!("{server}{}", printable(it))));
        if selection.has_client && plan.number("unattributed") > 0 {
            warnings.push(format!(
                "{server}Changes under a former primary that did not record, and whose clients are not known: {}. \
                 --command and --to find them.",
                plan.number("unattributed")
            ));
        }
    }
    warnings
        .iter()
        .for_each(|it| console::line(Tone::Warning, format!("Warning: {it}")));
}

pub(crate) fn result(
    servers: &Servers,
    plans: &Plans,
    selection: &Selection,
    tally: &Tally,
    applied: &Outcome,
) {
    let (restored, deleted, left) = (
        tally.restored,
        tally.deleted,
        plans.sum("keep") + tally.changed,
    );
    let counts = format!("Restored: {restored}. Deleted: {deleted}. Left alone: {left}.");
    let counts = match plans.sum("partial").max(tally.partly) {
        0 => counts,
        partial => format!("{counts} Only in part: {partial}."),
    };
    match applied {
        Ok(()) if plans.is_whole => console::line(Tone::Good, format!("Done. {counts}")),
        Ok(()) => console::line(
            Tone::Warning,
            format!("Done but for the shards that are left out. {counts}"),
        ),
        Err(failure) => {
            console::note(failure.text());
            console::line(Tone::Bad, format!("Stopped before the end. {counts}"));
            // Times such as `10m` will mean others, and "the last undo" will be this one.
            let times = selection
                .times
                .iter()
                .map(|(name, it)| format!(" --{name} {}", timestamp(*it)));
            let undo = plans
                .newest()
                .map(|it| it.undoes())
                .filter(|it| selection.is_last() && !it.is_empty());
            let pinned = String::from_iter(
                times.chain(undo.map(|it| format!(" --client {}", printable(it)))),
            );
            say(format!(
                "To go on, run the same command again{}{pinned}",
                if pinned.is_empty() { "." } else { ", with" }
            ));
        }
    }
    if restored + deleted > 0 {
        let server = match &servers.target.address {
            Address::Tcp(host, port) if host == "127.0.0.1" => format!("-p {port}"),
            Address::Tcp(host, port) => format!("-h {host} -p {port}"),
            Address::Unix(path) => format!("-s {}", path.display()),
        };
        say(format!(
            "To take this back: reprise undo {server} --client {}",
            plans.label
        ));
    }
}
