//! Joins the files of `page/` and the data into one document.

use std::io::{self, Write};

use crate::{Timeline, data};

const FRAME: &str = include_str!("../page/index.html");
const STYLE: &str = include_str!("../page/style.css");

/// The scripts become one module, so each comes after those that it imports, and no two may declare the same name.
const SCRIPTS: &[&str] = &[
    include_str!("../page/dom.js"),
    include_str!("../page/time.js"),
    include_str!("../page/model.js"),
    include_str!("../page/words.js"),
    include_str!("../page/filter.js"),
    include_str!("../page/view.js"),
    include_str!("../page/layout.js"),
    include_str!("../page/pen.js"),
    include_str!("../page/draw-frame.js"),
    include_str!("../page/draw-faults.js"),
    include_str!("../page/draw-states.js"),
    include_str!("../page/draw-messages.js"),
    include_str!("../page/draw-operations.js"),
    include_str!("../page/draw-marks.js"),
    include_str!("../page/picture.js"),
    include_str!("../page/overview.js"),
    include_str!("../page/gestures.js"),
    include_str!("../page/controls.js"),
    include_str!("../page/list.js"),
    include_str!("../page/details.js"),
    include_str!("../page/main.js"),
];

pub(crate) fn write(timeline: &Timeline, out: &mut impl Write) -> io::Result<()> {
    for line in FRAME.lines() {
        match line.trim() {
            "{{style}}" => out.write_all(STYLE.as_bytes())?,
            "{{data}}" => data::write(timeline, out)?,
            "{{script}}" => write_scripts(out)?,
            _ => out.write_all(line.as_bytes())?,
        }
        out.write_all(b"\n")?;
    }
    Ok(())
}

/// Leaves out the imports, each of which is one line: a page of one file has nowhere to import from.
fn write_scripts(out: &mut impl Write) -> io::Result<()> {
    (SCRIPTS.iter().flat_map(|script| script.lines()))
        .filter(|line| !line.starts_with("import "))
        .try_for_each(|line| writeln!(out, "{line}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(title: &str) -> String {
        let mut out = Vec::new();
        write(
            &Timeline {
                title: title.into(),
                ..Timeline::default()
            },
            &mut out,
        )
        .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_page_refers_to_nothing_outside() {
        let page = page("");
        for text in [
            "{{",
            "://",
            "src=",
            "href=",
            "url(",
            "@import",
            " from \"./",
        ] {
            assert!(!page.contains(text), "the page has {text}");
        }
    }

    #[test]
    fn text_adds_no_markup() {
        let (plain, hostile) = (page(""), page("</script><img onerror=x><!--\n{{script}}\n"));
        assert_eq!(hostile.matches('<').count(), plain.matches('<').count());
        assert_eq!(hostile.lines().count(), plain.lines().count());
        assert_eq!(hostile.matches("</script").count(), 2);
        assert!(!hostile.contains("<!--"));
    }

    #[test]
    fn what_a_script_imports_is_exported_before_it() {
        let mut exported = Vec::new();
        for line in SCRIPTS.iter().flat_map(|script| script.lines()) {
            if let Some(declaration) = line.strip_prefix("export ") {
                exported.extend(declaration.split([' ', '(']).nth(1));
            } else if let Some(import) = line.strip_prefix("import { ") {
                let (names, _) = import
                    .split_once(" } from ")
                    .expect("an import is one line");
                for name in names.split(", ") {
                    assert!(
                        exported.contains(&name),
                        "{name} is imported before it is exported"
                    );
                }
            }
        }
        assert!(exported.contains(&"View"));
    }
}
