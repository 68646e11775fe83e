//! The tables of `every`.

use super::shorten;
use super::table::{Case, Section};
use crate::report::{figure, geometric_mean, print_beside_best, ratio_to_best};
use crate::server::Spec;
use reprise_client::benchmark::comparison::{ratio, table};

/// So many of the worst cases are listed, and more if they are slower than a peer.
const WORST: usize = 20;

/// Caches and logarithms explain a growth of up to this many times that of the work.
const TOLERATED_GROWTH: f64 = 2.5;

/// What a case costs at one size.
pub(super) struct Row<'a> {
    pub section: &'a Section,
    pub case: &'a Case,
    pub size: u64,
    /// Microseconds on each server.
    pub costs: Vec<Option<f64>>,
}

impl Row<'_> {
    /// The data, and the commands.
    pub(super) fn name(&self) -> String {
        let (data, commands) = (self.section.name, shorten(self.case.text));
        let commands = commands.replace('|', "\\|");
        match self.section.sizes.is_empty() {
            true => format!("{data}: {commands}"),
            false => format!("{data} {}: {commands}", self.size),
        }
    }

    fn ratio(&self) -> Option<f64> {
        ratio_to_best(&self.costs)
    }
}

/// Prints all rows, the means, and the worst rows.
pub(super) fn print_costs(servers: &[Spec], rows: &[Row<'_>]) {
    let print = |title, rows: &[&Row<'_>]| {
        let rows = rows.iter().map(|row| (row.name(), row.costs.clone()));
        print_beside_best(title, "case", servers, rows);
    };
    let mut rows = Vec::from_iter(rows);
    print(
        "CPU time of the server for each case, in microseconds",
        &rows,
    );
    let mut worst: Vec<&Row<'_>> = rows.extract_if(.., |row| row.ratio().is_some()).collect();
    let families = worst.chunk_by(|a, b| a.section.family == b.section.family);
    let families = families.map(|rows| (rows[0].section.family, rows));
    let means: Vec<_> = families.chain([("all", &worst[..])]).map(means).collect();
    let by_ratio = |row: &Row<'_>| row.ratio().unwrap_or_default();
    worst.sort_by(|a, b| by_ratio(b).total_cmp(&by_ratio(a)));
    worst.truncate(worst.partition_point(|row| by_ratio(row) > 1.0).max(WORST));
    if !worst.is_empty() {
        print("The worst cases", &worst);
        let head = ["cases", "compared", "above 1", "geometric mean", "worst"];
        println!("\nRatios of the last server to the best other\n");
        print!("{}", table(&head, &means, head.len()));
    }
    // What no peer has can be judged only by its time.
    let by_time = |row: &Row<'_>| row.costs.last().copied().flatten().unwrap_or_default();
    rows.sort_by(|a, b| by_time(b).total_cmp(&by_time(a)));
    rows.truncate(WORST);
    if !rows.is_empty() {
        print("The slowest cases without a ratio", &rows);
    }
}

fn means((name, rows): (&str, &[&Row<'_>])) -> Vec<String> {
    let ratios = rows.iter().filter_map(|row| row.ratio());
    vec![
        name.to_owned(),
        rows.len().to_string(),
        ratios.clone().filter(|&one| one > 1.0).count().to_string(),
        figure(geometric_mean(ratios.clone())),
        figure(ratios.reduce(f64::max)),
    ]
}

/// Prints the cases whose time on the last server grows faster than their work, the worst first.
pub(super) fn print_growth(servers: &[Spec], rows: &[Row<'_>]) {
    let mut found = Vec::new();
    for large in rows {
        let is_tenth =
            |row: &&Row<'_>| std::ptr::eq(row.case, large.case) && row.size * 10 == large.size;
        let Some(small) = rows.iter().find(is_tenth) else {
            continue;
        };
        let pairs = large.costs.iter().zip(&small.costs);
        let factors: Vec<_> = pairs.map(|(&large, &small)| ratio(large, small)).collect();
        let work = 10f64.powi(large.case.order);
        if let Some(&Some(factor)) = factors.last()
            && factor > work * TOLERATED_GROWTH
        {
            let mut cells = vec![large.name(), work.to_string()];
            let time = large.costs.last().copied();
            cells.extend(factors.into_iter().chain(time).map(figure));
            found.push((factor / work, cells));
        }
    }
    found.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mut head = vec!["case", "work"];
    head.extend(servers.iter().map(|spec| spec.name.as_str()));
    head.push("last, microseconds");
    let rows: Vec<_> = found.into_iter().map(|(_, cells)| cells).collect();
    println!("\nCases that grow faster than their work: factors from a tenth of the size\n");
    print!("{}", table(&head, &rows, head.len()));
}
