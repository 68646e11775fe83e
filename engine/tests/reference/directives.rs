//! `directives.md`, from the table of directives and the list of those without effect.

use crate::{contents, described, differences, header, row};
use reprise_engine::config::{Described, Directive, WITHOUT_EFFECT};

const INTRODUCTION: &str = "\
# Directives

Every directive with its default and its meaning. [Configuration](configuration.md) says how to set them, and has the other
lines of a configuration file: `include`, `user`, `rename-command` and `loadmodule`.

- A *size* is a number of bytes. `k`, `m` and `g` after it are powers of 1000; `kb`, `mb` and `gb` are powers of 1024.
- `CONFIG SET` changes a directive at run time, unless it is marked *needs a restart*. It changes one that is marked
  *protected* only if `enable-protected-configs` allows that. In a group it changes a *shared* one [for all members](groups.md#users-and-directives).
- A second name in the first column means the same directive.
";

const IDLE_TITLE: &str = "Without effect";

const IDLE_INTRODUCTION: &str = "\
These are accepted, kept and shown, so that the files of Redis and Valkey can be used as they are. If one differs from its
default, the log says at the start that it has no effect, and why.
";

pub(crate) fn page() -> String {
    let differences = differences::by_name("Directives", |name| {
        Directive::find(name.as_bytes()).is_some()
    });
    let working: Vec<(&Directive, Described)> = (Directive::all().iter())
        .filter(|directive| {
            WITHOUT_EFFECT
                .iter()
                .all(|(name, _)| *name != directive.name)
        })
        .map(|directive| (directive, directive.described()))
        .collect();
    let topics = || working.chunk_by(|a, b| a.1.topic == b.1.topic);
    let titles = topics().map(|topic| topic[0].1.topic).chain([IDLE_TITLE]);
    let mut page = INTRODUCTION.to_string() + &contents(titles);
    for topic in topics() {
        page += &format!("\n## {}\n", topic[0].1.topic);
        page += &header(&["directive", "default", "values", "meaning"]);
        for (directive, about) in topic {
            let mut meaning = described(directive.name, about.meaning).to_string();
            if directive.is_immutable() {
                meaning += " *Needs a restart.*";
            }
            if directive.is_shared() {
                meaning += " *Shared.*";
            }
            if about.is_protected {
                meaning += " *Protected.*";
            }
            if let Some(difference) = differences.get(directive.name) {
                meaning += &format!(" **Difference:** {difference}");
            }
            page += &row(&[
                &names(directive),
                &default(about),
                &about.accepted,
                &meaning,
            ]);
        }
    }
    page += &format!("\n## {IDLE_TITLE}\n\n{IDLE_INTRODUCTION}");
    page += &header(&["directive", "default", "why it has no effect"]);
    for (name, reason) in WITHOUT_EFFECT {
        let directive = Directive::find(name.as_bytes()).expect(name);
        page += &row(&[&names(directive), &default(&directive.described()), reason]);
    }
    page
}

fn names(directive: &Directive) -> String {
    match directive.alias {
        "" => format!("`{}`", directive.name),
        alias => format!("`{}`, `{alias}`", directive.name),
    }
}

fn default(about: &Described) -> String {
    let values = about.default.iter().map(|line| line.trim_matches('"'));
    let values: Vec<String> = values
        .filter(|value| !value.is_empty())
        .map(|value| format!("`{value}`"))
        .collect();
    match values.is_empty() {
        true => "empty".to_string(),
        false => values.join(", "),
    }
}
