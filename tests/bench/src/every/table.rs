//! The table of cases, which is in the files of `cases/`.
//!
//! ```text
//! = hash 10 10000
//! data: HSET h:{k} n( field:{j} value:{j} )
//! HGETALL h:{k} | linear
//! HDEL h:{k} field:{r} | after HSET h:{k} field:{r} value:{r}
//! ```
//!
//! A section begins with `=`, its name and its sizes. The smaller the size, the more keys the data has. Commands are
//! [templates](super::template). These lines say what the cases of the section run on:
//!
//! | line | meaning |
//! |---|---|
//! | `data: COMMANDS` | fills the server: for each key if it has `{k}`, and for each element if it has `{j}` |
//! | `await: COMMAND` | like `data:`, and is repeated until it gets no error |
//! | `clients: COMMANDS` | as many further connections as the size says send this, each with its own `{j}` |
//! | `options: WORDS` | for the server's command line. `{port}` is its port, and `{users}` an empty file |
//! | `servers: pair` | a second server listens on `{spare}` |
//! | `servers: sentinel` | the same, and the measured one is a sentinel |
//!
//! Each other line is a case: the commands that are timed, and clauses after ` | `. A batch repeats the commands up to
//! 1,000 times. A case that has changed the data is followed by a fresh copy.
//!
//! | clause | meaning |
//! |---|---|
//! | `first COMMANDS` | sent once on the connection, untimed |
//! | `before COMMANDS`, `after COMMANDS` | a batch of these, with the same numbers, keeps the data steady, untimed |
//! | `single` | a batch has one repetition |
//! | `zero` | a reply may be nil, empty, 0 or negative. Otherwise that shows a case that does no work |
//! | `linear`, `quadratic` | how the work grows with the size. Otherwise it is constant or logarithmic |

use super::template::Template;
use crate::Result;

const FILES: [(&str, &str); 17] = [
    ("keys", include_str!("cases/keys.txt")),
    ("strings", include_str!("cases/strings.txt")),
    ("hashes", include_str!("cases/hashes.txt")),
    ("lists", include_str!("cases/lists.txt")),
    ("sets", include_str!("cases/sets.txt")),
    ("sorted-sets", include_str!("cases/sorted-sets.txt")),
    ("streams", include_str!("cases/streams.txt")),
    ("arrays", include_str!("cases/arrays.txt")),
    ("path-hashes", include_str!("cases/path-hashes.txt")),
    ("vector-sets", include_str!("cases/vector-sets.txt")),
    ("json", include_str!("cases/json.txt")),
    ("search", include_str!("cases/search.txt")),
    ("sketches", include_str!("cases/sketches.txt")),
    ("time-series", include_str!("cases/time-series.txt")),
    ("scripts", include_str!("cases/scripts.txt")),
    ("connections", include_str!("cases/connections.txt")),
    ("server", include_str!("cases/server.txt")),
];

/// Cases that run on the same data.
#[derive(Default)]
pub(super) struct Section {
    /// The name of its file.
    pub family: &'static str,
    pub name: &'static str,
    /// Ascending. Empty if no size matters.
    pub sizes: Vec<u64>,
    pub servers: Servers,
    pub options: &'static str,
    pub data: Vec<Data>,
    pub clients: Template,
    pub cases: Vec<Case>,
}

/// A step that fills a server.
pub(super) enum Data {
    Load(Template),
    Await(Template),
}

/// Which processes a section needs of each program.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Servers {
    #[default]
    One,
    Pair,
    Sentinel,
}

/// Commands that are timed together.
#[derive(Default)]
pub(super) struct Case {
    /// The timed commands as they are written.
    pub text: &'static str,
    pub timed: Template,
    pub first: Template,
    pub before: Template,
    pub after: Template,
    pub is_single: bool,
    pub may_be_zero: bool,
    /// The work is in proportion to this power of the size.
    pub order: i32,
}

/// The lines of a file that are neither empty nor comments.
pub(super) fn lines(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines();
    lines.filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// All sections.
pub(super) fn sections() -> Result<Vec<Section>> {
    let mut sections = Vec::new();
    for (family, text) in FILES {
        for line in lines(text) {
            if line.starts_with("= ") {
                sections.push(Section {
                    family,
                    ..Section::default()
                });
            }
            let section = sections.last_mut().ok_or("a line before any section")?;
            (section.add(line)).map_err(|error| format!("{family}.txt: {error}: {line}"))?;
        }
    }
    Ok(sections)
}

impl Section {
    fn add(&mut self, line: &'static str) -> Result<()> {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("=", heading) => {
                let mut words = heading.split(' ');
                self.name = words.next().unwrap_or_default();
                self.sizes = words.map(|size| Ok(size.parse()?)).collect::<Result<_>>()?;
            }
            ("data:", commands) => self.data.push(Data::Load(Template::parse(commands)?)),
            ("await:", command) => self.data.push(Data::Await(Template::parse(command)?)),
            ("clients:", commands) => self.clients = Template::parse(commands)?,
            ("options:", words) => self.options = words,
            ("servers:", "pair") => self.servers = Servers::Pair,
            ("servers:", "sentinel") => self.servers = Servers::Sentinel,
            _ => self.cases.push(Case::parse(line)?),
        }
        Ok(())
    }
}

impl Case {
    fn parse(line: &'static str) -> Result<Case> {
        let mut clauses = line.split(" | ");
        let text = clauses.next().unwrap_or_default();
        let mut case = Case {
            text,
            timed: Template::parse(text)?,
            ..Case::default()
        };
        for clause in clauses {
            match clause.split_once(' ').unwrap_or((clause, "")) {
                ("first", commands) => case.first = Template::parse(commands)?,
                ("before", commands) => case.before = Template::parse(commands)?,
                ("after", commands) => case.after = Template::parse(commands)?,
                ("single", "") => case.is_single = true,
                ("zero", "") => case.may_be_zero = true,
                ("linear", "") => case.order = 1,
                ("quadratic", "") => case.order = 2,
                _ => return Err(format!("there is no clause {clause}").into()),
            }
        }
        Ok(case)
    }

    /// The timed commands as they are written.
    pub(super) fn commands(&self) -> impl Iterator<Item = &'static str> {
        self.text.split("; ")
    }
}
