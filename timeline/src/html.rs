//! Joins the files of `page/` and the data into one document.

use std::io::{self, Write};

use crate::{Timeline, data};

const FRAME: &str = include_str!("../page/index.html");
const STYLE: &str = include_str!("../page/style.css");

/// They become one module, so each comes after those that it imports, and no two may declare the same name.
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
