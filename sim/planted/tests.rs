use super::*;
use std::collections::BTreeSet;

fn checkout() -> Checkout {
    Checkout::open(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).unwrap()
}

#[test]
fn each_patch_finds_its_place() {
    if let Err(errors) = checkout().patched() {
        panic!("\n{errors}");
    }
}

/// Tests and scenarios name a bug by a string of one word in camel case.
#[test]
fn each_bug_has_a_patch_and_a_test() {
    let checkout = checkout();
    let is_name = |word: &&str| {
        word.starts_with(|first: char| first.is_ascii_uppercase())
            && word.contains(|letter: char| letter.is_ascii_lowercase())
            && word.chars().all(|letter| letter.is_ascii_alphanumeric())
    };
    let mut named = BTreeSet::new();
    for path in checkout.files.keys() {
        let is_test = path.starts_with("sim/tests/planted");
        if is_test || path.starts_with("sim/scenarios") {
            let lines = checkout.source(path).unwrap().text.lines();
            let lines = lines.filter(|line| is_test || line.contains("planted:"));
            named.extend(lines.flat_map(|line| line.split('"').filter(is_name)));
        }
    }
    let patched = BTreeSet::from_iter(checkout.bugs());
    assert!(!patched.is_empty());
    let without_patch = Vec::from_iter(named.difference(&patched));
    assert!(without_patch.is_empty(), "no patch: {without_patch:?}");
    let without_test = Vec::from_iter(patched.difference(&named));
    assert!(without_test.is_empty(), "no test: {without_test:?}");
}

/// The code of the file in which the hunks of a patch are found, after it.
fn patch(files: &[(&str, &str)], hunks: &str) -> Result<String> {
    let file = |&(path, text): &(&str, &str)| (path.into(), Source::new(text.into()).into());
    let checkout = Checkout {
        root: PathBuf::new(),
        files: files.iter().map(file).collect(),
    };
    let (mut text, mut edits) = ("", Vec::new());
    for hunk in parse(&format!("A bug.\n{hunks}"), "PLANTED", "on")? {
        let (path, at) = checkout.locate(&hunk)?;
        let source = checkout.source(path)?;
        edits.extend(hunk.edits(source, at, "this"));
        text = &source.text;
    }
    Ok(words(&apply(text, edits)?).collect())
}

#[test]
fn white_space_and_comments_do_not_count() {
    let files = [("e/a.rs", "if a\n    // Why not b?\n    && b { ä }")];
    let hunks = "@@ e/a.rs\n+ x;\n  if a&&\n- b\n+ PLANTED\n  {ä\n+ ;";
    assert_eq!(patch(&files, hunks).unwrap(), "x;ifa&&on{ä;}");
}

#[test]
fn code_that_has_moved_is_found_if_it_is_unique() {
    let hunks = "@@ e/a.rs\n  f()\n+ || PLANTED";
    let [own, moved, again] = [("e/a.rs", "f();"), ("e/b/c.rs", "f()"), ("e/d.rs", "f()")];
    assert_eq!(patch(&[own, moved], hunks).unwrap(), "f()||on;");
    assert_eq!(patch(&[moved], hunks).unwrap(), "f()||on");
    let refusal = patch(&[moved, again], hunks).unwrap_err();
    assert!(refusal.contains("more than one `f()`"), "{refusal}");
}

#[test]
fn hunks_may_share_what_they_keep() {
    let hunks = "@@ e/a.rs\n  a\n+ && PLANTED\n@@ e/a.rs\n  a\n+ && b";
    assert_eq!(patch(&[("e/a.rs", "a;")], hunks).unwrap(), "a&&on&&b;");
}

#[test]
fn bad_patches_are_refused() {
    for (hunks, error) in [
        ("", "and then hunks"),
        ("@@ e/a.rs\n  a\n+ x", "has PLANTED"),
        ("@@ e/a.rs\n+ PLANTED", "must keep or remove"),
        ("@@ e/a.rs\na\n+ PLANTED", "neither kept"),
        ("@@ e/a.rs\n  d\n+ PLANTED", "no `d` in e/a.rs"),
        ("@@ e/a.rs\n  c\n+ PLANTED", "more than one"),
        ("@@ e/a.rs\n- a b\n@@ e/a.rs\n  a\n+ PLANTED", "removes"),
    ] {
        let refusal = patch(&[("e/a.rs", "a b c c")], hunks).unwrap_err();
        assert!(refusal.contains(error), "{hunks}: {refusal}");
    }
}
