//! Writes pages to look at, which the browser's tests use too:
//!
//! ```sh
//! cargo run -p reprise-timeline --example pages -- DIRECTORY
//! ```

mod failover;
mod unusual;

use std::fs::{self, File};
use std::path::PathBuf;
use std::{env, io, process};

use reprise_timeline::Timeline;

fn main() -> io::Result<()> {
    let Some(directory) = env::args_os().nth(1).map(PathBuf::from) else {
        eprintln!("usage: pages DIRECTORY");
        process::exit(2);
    };
    fs::create_dir_all(&directory)?;
    for (name, timeline) in [
        ("failover.html", failover::timeline(3_000, 2_000)),
        ("large.html", failover::timeline(225_000, 50_000)),
        ("markup.html", unusual::markup()),
        ("recording.html", unusual::recording()),
        ("changes.html", unusual::changes()),
        ("empty.html", Timeline::default()),
    ] {
        let path = directory.join(name);
        timeline.write_html(File::create(&path)?)?;
        println!("{}", path.display());
    }
    Ok(())
}
