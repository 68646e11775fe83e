//! Reads `differences.md`, so that each difference is written once and also appears beside what it concerns.

use std::collections::BTreeMap;
use std::fs;

/// What the tables under the heading `## {section}` say of each name in their first column. All names must exist.
pub(crate) fn by_name(section: &str, exists: impl Fn(&str) -> bool) -> BTreeMap<String, String> {
    let page = fs::read_to_string(crate::path("differences.md")).expect("differences.md");
    let found = parse(&page, section);
    assert!(!found.is_empty(), "differences.md has no {section}");
    for name in found.keys() {
        assert!(exists(name), "differences.md names {name} among {section}");
    }
    found
}

fn parse(page: &str, section: &str) -> BTreeMap<String, String> {
    let lines = (page.lines())
        .skip_while(|line| line.strip_prefix("## ") != Some(section))
        .skip(1)
        .take_while(|line| !line.starts_with("## "));
    let mut found = BTreeMap::<String, String>::new();
    for line in lines.filter(|line| line.starts_with("| `")) {
        let (names, text) = line.trim_matches(['|', ' ']).split_once(" | ").expect(line);
        let text = text.replace("](#", "](differences.md#").replace("\\|", "|");
        for name in names.split(", ") {
            let all = found.entry(name.trim_matches('`').into()).or_default();
            *all = format!("{all} {text}").trim_start().into();
        }
    }
    found
}

#[test]
fn rows_of_one_section_are_collected_by_name() {
    let page = "## Commands\n| command | difference |\n|---|---|\n| `A`, `B C` | One. |\n### More\n\
        | `A` | See [it](#it). |\n## Directives\n| `d` | Other. |\n";
    let expected = [("A", "One. See [it](differences.md#it)."), ("B C", "One.")];
    let expected = expected.map(|(name, text)| (name.to_string(), text.to_string()));
    assert_eq!(parse(page, "Commands"), BTreeMap::from(expected));
}
