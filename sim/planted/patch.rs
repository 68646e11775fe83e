//! Applies the patches of the planted bugs to a copy of the checkout. `sim/planted/run` builds and calls this program.
//!
//! ```text
//! patch CHECKOUT          checks that each patch finds its place
//! patch CHECKOUT COPY     also writes the patched copy
//! ```
//!
//! The file `bugs/NAME.patch` has a description, and then hunks:
//!
//! ```text
//! A node declares another one failed on its own suspicion alone.
//!
//! @@ engine/cluster/src/failure.rs
//!   voices < self.quorum()
//! + && !PLANTED
//! ```
//!
//! A line of a hunk is any piece of code: it is kept (two spaces), removed (`- `) or added (`+ `). What is kept or
//! removed must occur exactly once in the file, apart from white space and lines of comments. If the file does not have
//! it, it must occur exactly once in the file's top folder: so code can move. `PLANTED` is true while this bug is planted.
//!
//! All hunks are located before any is applied, so two of them may share what they keep.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs};

const BUGS: &str = "sim/planted/bugs";
/// Adds the switch that `PLANTED` reads.
const SWITCH: &str = "sim/planted/switch.patch";

type Result<T> = std::result::Result<T, String>;

fn main() -> ExitCode {
    let paths = Vec::from_iter(env::args_os().skip(1).map(PathBuf::from));
    let outcome = match &paths[..] {
        [root] => Checkout::open(root).and_then(|checkout| checkout.patched().map(drop)),
        [root, copy] => Checkout::open(root).and_then(|checkout| checkout.write_patched(copy)),
        _ => Err("usage: patch CHECKOUT [COPY]".into()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

struct Checkout {
    root: PathBuf,
    /// All files, by their paths from the root. Each is read when it is first searched.
    files: BTreeMap<PathBuf, OnceCell<Source>>,
}

impl Checkout {
    fn open(root: &Path) -> Result<Checkout> {
        let files = list(root)?.into_iter().map(|path| (path, OnceCell::new()));
        Ok(Checkout {
            root: root.into(),
            files: files.collect(),
        })
    }

    /// The names of the bugs, in order.
    fn bugs(&self) -> Vec<&str> {
        let patches = self.files.keys().filter(|path| path.starts_with(BUGS));
        patches
            .filter_map(|path| path.file_name()?.to_str()?.strip_suffix(".patch"))
            .collect()
    }

    fn source(&self, path: &Path) -> Result<&Source> {
        let cell = &self.files[path];
        if let Some(source) = cell.get() {
            return Ok(source);
        }
        let text = read(&self.root.join(path))?;
        Ok(cell.get_or_init(|| Source::new(text)))
    }

    /// The new text of each file that a patch changes; or all that is wrong.
    fn patched(&self) -> Result<BTreeMap<&Path, String>> {
        let bugs = self.bugs();
        let mut patches = vec![(SWITCH.to_owned(), "BUG_NAMES", format!("&{bugs:?}"))];
        patches.extend((bugs.iter().zip(1..)).map(|(bug, number)| {
            let guard = format!("BASE_CRATE::switch::is({number})");
            (format!("{BUGS}/{bug}.patch"), "PLANTED", guard)
        }));
        let (mut edits, mut errors) = (BTreeMap::<_, Vec<Edit>>::new(), Vec::new());
        for (patch, placeholder, value) in &patches {
            let located = read(&self.root.join(patch)).and_then(|text| {
                for hunk in parse(&text, placeholder, value)? {
                    let (path, at) = self.locate(&hunk)?;
                    let new = hunk.edits(self.source(path)?, at, patch);
                    edits.entry(path).or_default().extend(new);
                }
                Ok(())
            });
            errors.extend(located.err().map(|error| format!("{patch}: {error}")));
        }
        if !errors.is_empty() {
            errors.push("Adapt each of these to the code. See sim/planted/patch.rs.".into());
            return Err(errors.join("\n"));
        }
        let patched = edits.into_iter().map(|(path, edits)| {
            let text = apply(&self.source(path)?.text, edits)?;
            let base = match path.starts_with("sim") {
                true => "reprise_engine",
                false => "reprise_base",
            };
            Ok((path, text.replace("BASE_CRATE", base)))
        });
        patched.collect()
    }

    /// The file that has a hunk's snippet, and where that begins in its [`Source::code`].
    fn locate(&self, hunk: &Hunk) -> Result<(&Path, usize)> {
        let snippet = hunk.snippet();
        let mut places = self.search(&snippet, &hunk.file)?;
        if let Some(top) = hunk.file.iter().next().filter(|_| places.is_empty()) {
            places = self.search(&snippet, Path::new(top))?;
        }
        match places[..] {
            [place] => Ok(place),
            [] => Err(format!("no `{snippet}` in {}", hunk.file.display())),
            _ => {
                let paths = Vec::from_iter(places.iter().map(|place| place.0).take(5));
                Err(format!("more than one `{snippet}`: in {paths:?}"))
            }
        }
    }

    /// The places of a snippet in a Rust file, or in those of a folder.
    fn search(&self, snippet: &str, under: &Path) -> Result<Vec<(&Path, usize)>> {
        let (code, mut places) = (without_space(snippet), Vec::new());
        let from = self.files.range(under.to_owned()..).map(|(path, _)| path);
        for path in from.take_while(|path| path.starts_with(under)) {
            if path.extension().is_some_and(|extension| extension == "rs") {
                let found = self.source(path)?.code.match_indices(&code);
                places.extend(found.map(|(at, _)| (path.as_path(), at)));
            }
        }
        Ok(places)
    }

    /// Writes only the files that differ, so that Cargo builds no more than it must.
    fn write_patched(&self, copy: &Path) -> Result<()> {
        let mut patched = self.patched()?;
        fs::create_dir_all(copy).map_err(about(copy))?;
        for path in list(copy)? {
            if !self.files.contains_key(&path) {
                fs::remove_file(copy.join(&path)).map_err(about(&path))?;
            }
        }
        for path in self.files.keys() {
            let content = match patched.remove(path.as_path()) {
                Some(text) => text.into_bytes(),
                None => fs::read(self.root.join(path)).map_err(about(path))?,
            };
            let to = copy.join(path);
            if !fs::read(&to).is_ok_and(|old| old == content) {
                fs::create_dir_all(to.parent().unwrap_or(copy)).map_err(about(&to))?;
                fs::write(&to, content).map_err(about(&to))?;
            }
        }
        Ok(())
    }
}

/// A Rust file.
struct Source {
    text: String,
    /// The text without white space and lines of comments.
    code: String,
}

impl Source {
    fn new(text: String) -> Source {
        let code = words(&text).collect();
        Source { text, code }
    }

    /// Where a byte of the code is in the text.
    fn position(&self, mut at: usize) -> usize {
        for word in words(&self.text) {
            if at < word.len() {
                return word.as_ptr().addr() - self.text.as_ptr().addr() + at;
            }
            at -= word.len();
        }
        self.text.len()
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().map(str::trim_start);
    (lines.filter(|line| !line.starts_with("//"))).flat_map(str::split_ascii_whitespace)
}

fn without_space(text: &str) -> String {
    text.split_ascii_whitespace().collect()
}

struct Hunk {
    file: PathBuf,
    lines: Vec<Line>,
}

enum Line {
    Kept(String),
    Removed(String),
    Added(String),
}

/// Reads a patch, and puts `value` for the `placeholder` in what it adds.
fn parse(text: &str, placeholder: &str, value: &str) -> Result<Vec<Hunk>> {
    let (description, rest) = text.split_once("\n@@ ").unwrap_or_default();
    if description.trim().is_empty() || description.starts_with("@@") {
        return Err("a patch has a description, and then hunks".into());
    }
    let is_guarded = |line: &str| line.starts_with("+ ") && line.contains(placeholder);
    if !rest.lines().any(is_guarded) {
        return Err(format!("nothing that it adds has {placeholder}"));
    }
    let parse_line = |line: &str| match line.split_at_checked(2) {
        Some(("  ", code)) => Ok(Line::Kept(code.into())),
        Some(("- ", code)) => Ok(Line::Removed(code.into())),
        Some(("+ ", code)) => Ok(Line::Added(code.replace(placeholder, value))),
        _ => Err(format!("`{line}` is neither kept, removed nor added")),
    };
    let parse_hunk = |text: &str| {
        let mut lines = text.lines().filter(|line| !line.trim().is_empty());
        let hunk = Hunk {
            file: lines.next().unwrap_or_default().trim().into(),
            lines: lines.map(parse_line).collect::<Result<_>>()?,
        };
        match hunk.snippet().is_empty() {
            true => Err("a hunk must keep or remove something".into()),
            false => Ok(hunk),
        }
    };
    rest.split("\n@@ ").map(parse_hunk).collect()
}

impl Hunk {
    /// The code that it looks for.
    fn snippet(&self) -> String {
        let old = self.lines.iter().filter_map(|line| match line {
            Line::Kept(code) | Line::Removed(code) => Some(code.as_str()),
            Line::Added(_) => None,
        });
        Vec::from_iter(old).join(" ")
    }

    /// What it changes, if its snippet begins `at` this place of the code.
    fn edits(&self, source: &Source, mut at: usize, patch: &str) -> Vec<Edit> {
        let mut edits = Vec::new();
        let mut end = source.position(at);
        let is_kept = |line: &Line| matches!(line, Line::Kept(_));
        for lines in self.lines.chunk_by(|a, b| is_kept(a) == is_kept(b)) {
            let (start, mut text) = (end, String::from("\n"));
            for line in lines {
                match line {
                    Line::Kept(code) | Line::Removed(code) => {
                        at += without_space(code).len();
                        end = source.position(at - 1) + 1;
                    }
                    Line::Added(code) => text.extend([code, "\n"]),
                }
            }
            if !is_kept(&lines[0]) {
                let (range, patch) = (start..end, patch.into());
                edits.push(Edit { range, text, patch });
            }
        }
        edits
    }
}

/// A range of a file's text, and what takes its place.
struct Edit {
    range: Range<usize>,
    text: String,
    patch: String,
}

fn apply(text: &str, mut edits: Vec<Edit>) -> Result<String> {
    edits.sort_by_key(|edit| (edit.range.start, edit.range.end));
    let (mut new, mut done, mut last) = (String::new(), 0, "");
    for edit in &edits {
        if edit.range.start < done {
            return Err(format!("{} changes what {last} removes", edit.patch));
        }
        new.extend([&text[done..edit.range.start], &edit.text]);
        (done, last) = (edit.range.end, &edit.patch);
    }
    Ok(new + &text[done..])
}

/// The files under a folder, without what Git and builds keep there.
fn list(root: &Path) -> Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(folder) = folders.pop() {
        let full = root.join(&folder);
        for entry in fs::read_dir(&full).map_err(about(&full))? {
            let entry = entry.map_err(about(&full))?;
            let name = entry.file_name();
            if [".git", "node_modules", "target"]
                .iter()
                .any(|left| name == *left)
            {
                continue;
            }
            if entry.file_type().map_err(about(&full))?.is_dir() {
                folders.push(folder.join(name));
            } else if entry.path().is_file() {
                files.push(folder.join(name));
            }
        }
    }
    Ok(files)
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(about(path))
}

fn about(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

#[cfg(test)]
mod tests;
