//! `--compare`: each test on two servers, A and B.

use super::comparison::{self, medians, ratio};
use super::error::Error;
use super::options::{Format, Options};
use super::output::{print, warn};
use super::server::Server;
use super::suite::{Suite, Test};
use super::{cpu, measure, report};

/// What is compared: the name in the table, the name in CSV, and the decimal places.
const FIGURES: [(&str, &str, usize); 4] = [
    ("requests/s", "rps", 2),
    ("p50 ms", "p50_latency_ms", 3),
    ("p99 ms", "p99_latency_ms", 3),
    ("CPU us/request", "cpu_us_per_request", 3),
];

/// In the order of [`FIGURES`].
type Figures = comparison::Figures<4>;

/// A test's medians on both servers.
struct Row {
    title: String,
    sides: [Figures; 2],
}

/// Runs the tests, and prints a line of CSV after each, or a table after all.
pub(crate) fn run(options: &Options, mut suite: Suite, servers: [&Server; 2]) -> Result<(), Error> {
    let csv = options.output.format() == Format::Csv;
    let mut seeds = options.seeds();
    let [a, b] = servers.map(|server| &server.target.address);
    let rounds = options.comparison.rounds;
    print(match csv {
        true => csv_header(),
        false => format!("A: {a}\nB: {b}\nRounds: {rounds}\n"),
    })?;
    loop {
        let mut rows = Vec::new();
        for test in suite.next_pass() {
            let row = compare(options, servers, &test, &mut seeds)?;
            match csv {
                true => print(row.csv())?,
                false => rows.push(row),
            }
        }
        if !csv {
            print(table(&rows))?;
        }
        if !options.forever {
            return Ok(());
        }
    }
}

fn compare(
    options: &Options,
    servers: [&Server; 2],
    test: &Test,
    seeds: &mut fastrand::Rng,
) -> Result<Row, Error> {
    let rounds = options.comparison.rounds;
    let mut round_seeds = Vec::new();
    let sides = medians(rounds, servers.len(), |round, side| {
        round_seeds.resize_with(round + 1, || seeds.u64(..));
        let named = |error| Error::Compared(servers[side].target.address.clone(), Box::new(error));
        run_round(options, servers[side], test, round_seeds[round]).map_err(named)
    })?;
    Ok(Row {
        title: String::from_utf8_lossy(&test.title).into_owned(),
        sides: [sides[0], sides[1]],
    })
}

fn run_round(options: &Options, server: &Server, test: &Test, seed: u64) -> Result<Figures, Error> {
    measure::warm_up(options, server, test, seed)?;
    let clients = measure::connect(options, server)?;
    let before = cpu::seconds(server);
    let result = measure::run(options, server, clients, test, seed)?;
    let cpu = before.and_then(|before| Some(cpu::seconds(server)? - before));
    for text in report::warnings(test, options, &result) {
        warn(format!("{}: {text}", server.target.address));
    }
    let cpu = cpu.filter(|&seconds| seconds >= 0.0 && result.answered > 0);
    Ok([
        Some(result.throughput()),
        Some(result.percentile_ms(50.0)),
        Some(result.percentile_ms(99.0)),
        cpu.map(|seconds| seconds * 1e6 / result.answered as f64),
    ])
}

impl Row {
    /// For each figure: A, B, and A divided by B.
    fn cells(&self, unknown: &str) -> [[String; 3]; 4] {
        let show = |value: Option<f64>, places: usize| {
            value.map_or(unknown.into(), |value| format!("{value:.places$}"))
        };
        std::array::from_fn(|figure| {
            let ([a, b], places) = (self.sides.map(|side| side[figure]), FIGURES[figure].2);
            [show(a, places), show(b, places), show(ratio(a, b), 3)]
        })
    }

    fn csv(&self) -> String {
        let cells = self.cells("").concat().join("\",\"");
        format!("\"{}\",\"{cells}\"\n", self.title.replace('"', "\"\""))
    }
}

fn csv_header() -> String {
    let columns =
        FIGURES.map(|(_, name, _)| format!(",\"{name}_a\",\"{name}_b\",\"{name}_ratio\""));
    format!("\"test\"{}\n", columns.concat())
}

fn table(rows: &[Row]) -> String {
    let mut lines = Vec::new();
    for row in rows {
        let mut title = row.title.clone();
        for ([a, b, ratio], (name, ..)) in row.cells("-").into_iter().zip(FIGURES) {
            lines.push(vec![std::mem::take(&mut title), name.into(), a, b, ratio]);
        }
    }
    let head = ["test", "figure", "A", "B", "A/B"];
    format!("\n{}", comparison::table(&head, &lines, 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row() -> Row {
        let a = [Some(300.0), Some(0.1), Some(1.0), Some(2.0)];
        let b = [Some(200.0), Some(0.4), Some(0.0), None];
        Row {
            title: "echo \"a\"".into(),
            sides: [a, b],
        }
    }

    #[test]
    fn what_is_unknown_has_no_ratio() {
        let line = r#""echo ""a""","300.00","200.00","1.500","0.100","0.400","0.250","1.000","0.000","","2.000","","""#;
        assert_eq!(row().csv(), format!("{line}\n"));
        assert_eq!(csv_header().split(',').count(), line.split(',').count());
        let expected = r#"
| test     | figure         |      A |      B |   A/B |
|----------|----------------|--------|--------|-------|
| echo "a" | requests/s     | 300.00 | 200.00 | 1.500 |
|          | p50 ms         |  0.100 |  0.400 | 0.250 |
|          | p99 ms         |  1.000 |  0.000 |     - |
|          | CPU us/request |  2.000 |      - |     - |
"#;
        assert_eq!(table(&[row()]), expected);
    }
}
