//! `page`: measures the figures of a Markdown page anew.
//!
//! ```text
//! <!-- reprise-bench ARGUMENTS; TABLE; … -->      a measurement, and which of its tables the page shows
//! …                                               replaced by those
//! <!-- end -->
//! ```
//!
//! Among the arguments, `SERVER` stands for the last server, `FIRST` for the first, and `PEERS` for all but the last. A table is
//! named by the beginning of its title. After that, `/N` keeps its first N rows, and `/ratios` only its columns of ratios.
//! `<!-- reprise-bench -->` stands for a sentence on the machine and the servers.

use crate::Result;
use crate::server::Spec;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fs, thread};

const BEGIN: &str = "<!-- reprise-bench";
const END: &str = "<!-- end -->";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The page
    page: PathBuf,
    /// Servers as [NAME=]COMMAND: the peers, and last the one that the page is about
    #[arg(required = true, num_args = 2.., value_name = "SERVER")]
    servers: Vec<Spec>,
    /// Only the measurements whose arguments have this text
    #[arg(long, value_name = "TEXT", default_value = "")]
    only: String,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let path = &options.page;
    let page = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let mut parts = Vec::from_iter(page.split(BEGIN).map(String::from));
    for at in 1..parts.len() {
        let marked = parts[at].split_once("-->");
        let (request, rest) = marked.ok_or("a comment is not closed")?;
        let (_, after) =
            (rest.split_once(END)).ok_or_else(|| format!("no {END} after{request}"))?;
        if request.contains(&options.only) {
            let figures = match request.trim() {
                "" => setting(&options.servers)?,
                request => {
                    measure(request, &options.servers).map_err(|why| format!("{request}: {why}"))?
                }
            };
            parts[at] = format!("{request}-->\n\n{figures}\n{END}{after}");
            // (A later measurement may fail.)
            fs::write(path, parts.join(BEGIN))?;
        }
    }
    Ok(())
}

fn setting(servers: &[Spec]) -> Result<String> {
    let processors = fs::read_to_string("/proc/cpuinfo")?;
    let model =
        (processors.lines()).find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let names = Vec::from_iter(servers.iter().map(|spec| spec.name.as_str()));
    Ok(format!(
        "Measured on {} cores ({}): {}.\n",
        thread::available_parallelism()?,
        model.map_or(env::consts::ARCH, |(_, name)| name),
        names.join(", "),
    ))
}

/// Runs a measurement, and returns its chosen tables.
fn measure(request: &str, servers: &[Spec]) -> Result<String> {
    let mut parts = request.split("; ");
    let words = parts
        .next()
        .and_then(shlex::split)
        .ok_or("a quote is not closed")?;
    let (last, peers) = servers.split_last().ok_or("no server")?;
    let named = |spec: &Spec| format!("{}={}", spec.name, spec.command);
    let arguments = words.iter().flat_map(|word| match word.as_str() {
        "PEERS" => peers.iter().map(named).collect(),
        "FIRST" => vec![named(&servers[0])],
        "SERVER" => vec![named(last)],
        _ => vec![
            word.replace("SERVER", &last.command)
                .replace("FIRST", &servers[0].command),
        ],
    });
    let mut program = Command::new(env::current_exe()?);
    let output = program.args(arguments).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        return Err(output.status.to_string().into());
    }
    let text = String::from_utf8(output.stdout)?;
    let tables =
        parts.map(|choice| chosen(&text, choice).ok_or_else(|| format!("no table '{choice}'")));
    Ok(tables
        .collect::<std::result::Result<Vec<_>, _>>()?
        .join("\n"))
}

/// A table of a measurement's output, without its padding; or a sentence that has no table.
fn chosen(output: &str, choice: &str) -> Option<String> {
    let mut options = choice.split('/');
    let title = options.next()?;
    let mut lines = output.lines().skip_while(|line| !line.starts_with(title));
    let sentence = lines.next()?;
    let rows = lines
        .skip(1)
        .map_while(|line| line.strip_prefix("| ").or(line.strip_prefix("|-")));
    let rows =
        rows.map(|row| Vec::from_iter(row.trim_end_matches('|').split(" | ").map(str::trim)));
    let rows = Vec::from_iter(rows);
    let [head, _rule, body @ ..] = &rows[..] else {
        return Some(format!("{sentence}\n"));
    };
    let most = options.clone().find_map(|option| option.parse().ok());
    let has_all = !options.any(|option| option == "ratios");
    let is_shown = |at: &usize| has_all || *at == 0 || head[*at].contains("ratio");
    let columns = Vec::from_iter((0..head.len()).filter(is_shown));
    let line = |cells: &Vec<&str>| {
        let shown = Vec::from_iter(columns.iter().map(|at| cells[*at]));
        format!("| {} |\n", shown.join(" | "))
    };
    let body = body.iter().take(most.unwrap_or(usize::MAX)).map(line);
    let rule = format!("|{}\n", "---|".repeat(columns.len()));
    Some([line(head), rule].into_iter().chain(body).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_chosen_by_title_and_cut() {
        let output = "\nTimes\n\n| case | a   | ratio |\n|------|-----|-------|\n| x\\|y | 1.0 | 0.5   |\n| z    | -   | 2     |\n\nMean: 1.\n";
        let of = |choice| chosen(output, choice);
        let all = "| case | a | ratio |\n|---|---|---|\n| x\\|y | 1.0 | 0.5 |\n| z | - | 2 |\n";
        assert_eq!(of("Time").as_deref(), Some(all));
        let cut = "| case | ratio |\n|---|---|\n| x\\|y | 0.5 |\n";
        assert_eq!(of("Times/1/ratios").as_deref(), Some(cut));
        assert_eq!(
            (of("Mean").as_deref(), of("Other")),
            (Some("Mean: 1.\n"), None)
        );
    }
}
