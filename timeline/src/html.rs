//! Joins the files of `page/` and the data into one document.

use std::io::{self, Write};

use crate::{Timeline, data};

const FRAME: &str = include_str!("../page/index.html");

pub(crate) fn write(timeline: &Timeline, out: &mut impl Write) -> io::Result<()> {
    for line in FRAME.lines() {
        match line.trim() {
            "{{data}}" => data::write(timeline, out)?,
            _ => out.write_all(line.as_bytes())?,
        }
        out.write_all(b"\n")?;
    }
    Ok(())
}
