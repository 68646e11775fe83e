//! Checks that each directive has an effect, or is listed in [`reprise_engine::config::WITHOUT_EFFECT`].

use reprise_engine::config::{Config, WITHOUT_EFFECT};
use std::fs;
use std::path::Path;

/// Collects the server's sources, except for the table of directives itself.
fn sources(dir: &Path, text: &mut String) {
    for entry in fs::read_dir(dir).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            sources(&path, text);
        } else if !dir.ends_with("config/src/table") && path.extension().is_some_and(|e| e == "rs")
        {
            text.push_str(&fs::read_to_string(&path).expect("a source"));
        }
    }
}

#[test]
fn directives_have_an_effect_or_a_reason() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut text = String::new();
    for dir in ["src", "../engine", "record/src"] {
        sources(&here.join(dir), &mut text);
    }
    let idle: Vec<&str> = Config::names()
        .filter(|name| {
            let field = format!(".{}", name.replace(['-', '.'], "_"));
            !text.match_indices(&field).any(|(at, _)| {
                let next = text[at + field.len()..].chars().next();
                !next.is_some_and(|c| c.is_alphanumeric() || c == '_')
            })
        })
        .filter(|name| WITHOUT_EFFECT.iter().all(|(known, _)| known != name))
        .collect();
    assert!(idle.is_empty(), "read by nobody: {idle:?}");
}
