//! Compares the servers of the command line as `reprise benchmark --compare` compares two, and prints the results.

use crate::Result;
use crate::machine::Setup;
use crate::server::Spec;
use reprise_client::benchmark::comparison::{self, Figures, ratio};

/// Measures each server `--runs` times, in turn, and returns its medians. A figure that is NaN is unknown. If a server
/// fails, the error is printed and all its figures are unknown.
pub(crate) fn medians<const N: usize>(
    setup: &Setup,
    mut measure: impl FnMut(&Spec) -> Result<[f64; N]>,
) -> Result<Vec<Figures<N>>> {
    let mut has_failed = vec![false; setup.servers.len()];
    let mut found = comparison::medians(setup.runs, setup.servers.len(), |_, server| {
        let spec = &setup.servers[server];
        if !has_failed[server] {
            match measure(spec) {
                Ok(figures) => return Ok(figures.map(|one| (!one.is_nan()).then_some(one))),
                Err(error) => eprintln!("{}: {error}", spec.name),
            }
        }
        has_failed[server] = true;
        match has_failed.contains(&false) {
            true => Ok([None; N]),
            false => Err("no server could be measured"),
        }
    })?;
    for (figures, _) in found.iter_mut().zip(has_failed).filter(|(_, has)| *has) {
        *figures = [None; N];
    }
    Ok(found)
}

/// A number with three significant digits.
pub(crate) fn figure(value: Option<f64>) -> String {
    match value {
        None => "-".into(),
        Some(value) if value >= 100.0 => format!("{value:.0}"),
        Some(value) if value >= 10.0 => format!("{value:.1}"),
        Some(value) => format!("{value:.2}"),
    }
}

/// The last figure, divided by the least of the others.
pub(crate) fn ratio_to_best(figures: &[Option<f64>]) -> Option<f64> {
    let (last, others) = figures.split_last()?;
    ratio(*last, others.iter().flatten().copied().reduce(f64::min))
}

/// `None` if there are no ratios.
pub(crate) fn geometric_mean(ratios: impl Iterator<Item = f64>) -> Option<f64> {
    let logs: Vec<f64> = ratios.map(f64::ln).collect();
    ratio(Some(logs.iter().sum()), Some(logs.len() as f64)).map(f64::exp)
}

fn cells_beside_best(name: &str, figures: &[Option<f64>]) -> Vec<String> {
    let figures = figures.iter().copied().chain([ratio_to_best(figures)]);
    let cells = [name.to_owned()].into_iter().chain(figures.map(figure));
    cells.collect()
}

/// Shows a row of [`print_beside_best`] as progress.
pub(crate) fn log_row(name: &str, figures: &[Option<f64>]) {
    eprintln!("{}", cells_beside_best(name, figures).join("  "));
}

/// Prints a table with a column for each server, and one with the [`ratio_to_best`]. `what` is the title of the first.
pub(crate) fn print_beside_best(
    title: &str,
    what: &str,
    servers: &[Spec],
    rows: impl Iterator<Item = (impl AsRef<str>, Vec<Option<f64>>)>,
) {
    let mut head = vec![what];
    head.extend(servers.iter().map(|spec| spec.name.as_str()));
    head.push("ratio to the best");
    let rows = rows.map(|(name, figures)| cells_beside_best(name.as_ref(), &figures));
    let table = comparison::table(&head, &Vec::from_iter(rows), head.len());
    print!("\n{title}\n\n{table}");
}

/// A table with a column for each server, and a column with the ratio to the first for each of the others.
pub(crate) struct Table {
    head: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// An empty table. `what` is the title of the first column.
    pub(crate) fn new(what: &str, servers: &[Spec]) -> Table {
        let mut head = vec![what.to_owned()];
        head.extend(servers.iter().map(|spec| spec.name.clone()));
        head.extend((servers.iter().skip(1)).map(|spec| format!("{}, ratio", spec.name)));
        Table {
            head,
            rows: Vec::new(),
        }
    }

    /// Adds a row with the figure at this index of each server's [`medians`].
    pub(crate) fn row<const N: usize>(
        &mut self,
        name: impl Into<String>,
        found: &[Figures<N>],
        at: usize,
    ) {
        let to_first = |figures: &Figures<N>| match ratio(figures[at], found[0][at]) {
            Some(ratio) => format!("{ratio:.2}"),
            None => "-".into(),
        };
        let mut row = vec![name.into()];
        row.extend(found.iter().map(|figures| figure(figures[at])));
        row.extend(found.iter().skip(1).map(to_first));
        eprintln!("{}", row.join("  "));
        self.rows.push(row);
    }

    /// Prints it to standard output.
    pub(crate) fn print(&self, title: &str) {
        println!("\n{title}\n");
        print!(
            "{}",
            comparison::table(&self.head, &self.rows, self.head.len())
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, FromArgMatches};

    fn setup() -> Setup {
        let command = Setup::augment_args(clap::Command::new("bench"));
        Setup::from_arg_matches(&command.get_matches_from(["bench", "redis", "ours"])).unwrap()
    }

    #[test]
    fn ratios_compare_with_the_first_server() {
        let mut table = Table::new("command", &setup().servers);
        let found = [[Some(2.0), None], [Some(1.0), Some(1.0)]];
        table.row("GET", &found, 0);
        table.row("NEW", &found, 1);
        assert_eq!(table.head, ["command", "redis", "ours", "ours, ratio"]);
        assert_eq!(
            table.rows,
            [["GET", "2.00", "1.00", "0.50"], ["NEW", "-", "1.00", "-"]]
        );
    }

    #[test]
    fn the_last_server_is_compared_with_the_best_other() {
        let figures = [Some(4.0), Some(2.0), None, Some(1.0)];
        assert_eq!(ratio_to_best(&figures), Some(0.5));
        assert_eq!(ratio_to_best(&figures[2..]), None);
    }

    #[test]
    fn a_server_that_fails_has_no_figures_and_is_not_tried_again() {
        let mut tries = 0;
        let found = medians(&setup(), |spec| {
            tries += u32::from(spec.name == "redis");
            match (spec.name.as_str(), tries) {
                ("redis", 2) => Err("it broke".into()),
                _ => Ok([1.0, f64::NAN]),
            }
        });
        assert_eq!(found.unwrap(), [[None, None], [Some(1.0), None]]);
        assert_eq!(tries, 2);
        assert!(medians::<1>(&setup(), |_| Err("it broke".into())).is_err());
    }
}
