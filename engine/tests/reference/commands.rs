//! `commands.md`, from the rows behind `COMMAND DOCS` and the ACL categories of the command table.

use crate::{contents, described, differences, escaped};
use reprise_engine::acl::Catalogue;
use reprise_engine::commands::docs::{self, Argument, ArgumentKind, Doc};
use reprise_engine::commands::{catalogue, sentinel_catalogue};

const INTRODUCTION: &str = "\
# Commands

Every command with its arguments, as `COMMAND DOCS` gives them. Words in capitals are written as they stand, in any case.
`[a]` is optional, `<a | b>` is a choice, and `a [a ...]` can be repeated.

Commands behave as in Redis 8.12 unless a difference is named. [Differences to Redis and Valkey](differences.md) has them all
on one page, also those that concern no single command.
";

/// Each group of `COMMAND DOCS` with its title, and the page that says more of it.
#[rustfmt::skip]
const GROUPS: &[(&str, &str, &str)] = &[
    ("generic", "Keys of any type", ""),
    ("string", "Strings", ""),
    ("hash", "Hashes", ""),
    ("list", "Lists", ""),
    ("set", "Sets", ""),
    ("sorted-set", "Sorted sets", ""),
    ("stream", "Streams", ""),
    ("bitmap", "Bitmaps", ""),
    ("hyperloglog", "HyperLogLogs", ""),
    ("geo", "Geospatial indexes", ""),
    ("array", "Arrays", "arrays.md"),
    ("pathhash", "Path hashes", "path-hashes.md"),
    ("vector_set", "Vector sets", ""),
    ("json", "JSON", "json.md"),
    ("search", "Search", "search.md"),
    ("module", "Sketches", "sketches.md"),
    ("timeseries", "Time series", "time-series.md"),
    ("pubsub", "Publish and subscribe", ""),
    ("transactions", "Transactions", ""),
    ("scripting", "Scripts and functions", ""),
    ("connection", "Connections", ""),
    ("server", "The server", ""),
    ("cluster", "Clusters", "cluster.md"),
    ("sentinel", "Sentinels", "sentinel.md"),
];

pub(crate) fn page() -> String {
    let all = docs::all();
    for (name, doc) in &all {
        let has_title = GROUPS.iter().any(|(group, ..)| *group == doc.group);
        assert!(has_title, "the group of {name} needs a title here");
    }
    let differences = differences::by_name("Commands", |name| all.contains_key(name));
    let catalogues = [sentinel_catalogue(), catalogue()];
    let mut page = INTRODUCTION.to_string() + &contents(GROUPS.iter().map(|group| group.1));
    for (group, title, more) in GROUPS {
        page += &format!("\n## {title}\n");
        if !more.is_empty() {
            page += &format!("\n[{title}]({more}) has the details and limits.\n");
        }
        let catalogue = &catalogues[usize::from(*group != "sentinel")];
        for (name, doc) in all.iter().filter(|(_, doc)| doc.group == *group) {
            page += &entry(name, doc, catalogue);
            if let Some(difference) = differences.get(name.as_str()) {
                page += &format!("**Difference:** {difference}\n");
            }
        }
    }
    page
}

fn entry(name: &str, doc: &Doc, catalogue: &Catalogue) -> String {
    let mut text = escaped(described(name, doc.summary));
    // (Our own commands carry our own version.)
    if doc.since.starts_with("0.") {
        text += " Only Reprise has it.";
    }
    if let Some((_, replacement)) = doc.deprecated {
        text += &format!(" Deprecated: use {}.", escaped(replacement));
    }
    let is_container = doc.syntax.is_empty() && doc.summary.starts_with("Holds the commands");
    let arguments = match is_container {
        true => "subcommand [argument ...]".to_string(),
        false => sequence(&docs::arguments(doc.syntax), " "),
    };
    let mut facts = Vec::new();
    if !is_container {
        if !doc.complexity.is_empty() {
            facts.push(format!(
                "Time: {}.",
                escaped(doc.complexity.trim_end_matches('.'))
            ));
        }
        facts.extend(categories(name, catalogue));
    }
    let syntax = format!("{name} {arguments}");
    let lines = [vec![text], facts].concat().join("\n");
    format!(
        "\n### {}\n\n`{}`\n\n{lines}\n",
        name.replace("._", ".\\_"),
        syntax.trim_end()
    )
}

/// The sentence that names a command's ACL categories, if it has any.
fn categories(name: &str, catalogue: &Catalogue) -> Option<String> {
    let name = name.to_lowercase().replace(' ', "|");
    let number = catalogue.find(name.as_bytes())?;
    let names: Vec<String> = (catalogue.categories().iter())
        .filter(|category| category.members.has(number))
        .map(|category| format!("@{}", category.name))
        .collect();
    (!names.is_empty()).then(|| format!("ACL: `{}`.", names.join(" ")))
}

fn sequence(arguments: &[Argument], separator: &str) -> String {
    let all: Vec<String> = arguments.iter().map(syntax).collect();
    all.join(separator)
}

/// An argument in the notation of Redis's manual.
fn syntax(argument: &Argument) -> String {
    let name = &argument.name;
    assert!(!name.ends_with(':'), "`{name}` must begin a group");
    let is_bare = argument.optional && argument.token.is_none() && !argument.multiple;
    let value = match argument.kind {
        ArgumentKind::PureToken => String::new(),
        ArgumentKind::Block => sequence(&argument.arguments, " "),
        ArgumentKind::OneOf if is_bare => sequence(&argument.arguments, " | "),
        ArgumentKind::OneOf => format!("<{}>", sequence(&argument.arguments, " | ")),
        _ => argument.display.as_ref().unwrap_or(&argument.name).clone(),
    };
    let mut text = match argument.token {
        None => value.clone(),
        Some("") => "\"\"".to_string(),
        Some(token) => format!("{token} {value}").trim_end().to_string(),
    };
    if argument.multiple {
        let repeats_token = argument.multiple_token || value.is_empty();
        text = format!(
            "{text} [{} ...]",
            if repeats_token { &text } else { &value }
        );
    }
    match argument.optional {
        true => format!("[{text}]"),
        false => text,
    }
}

#[test]
fn arguments_are_shown_without_names_types_and_versions() {
    for (name, expected) in [
        ("MSET", "key value [key value ...]"),
        ("BITCOUNT", "key [start [end [BYTE | BIT]]]"),
        (
            "BITFIELD_RO",
            "key [GET encoding offset [GET encoding offset ...]]",
        ),
        (
            "BLMPOP",
            "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
        ),
    ] {
        let arguments = docs::arguments(docs::all()[name].syntax);
        assert_eq!(sequence(&arguments, " "), expected);
    }
}
