//! Formats results: medians, ratios, Markdown tables.

/// The median; `None` if there are no values.
pub fn median(values: &[f64]) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let half = sorted.len() / 2;
    match sorted.len() {
        0 => None,
        n if n % 2 == 0 => Some((sorted[half - 1] + sorted[half]) / 2.0),
        _ => Some(sorted[half]),
    }
}

/// A number with three significant digits.
pub fn figure(value: Option<f64>) -> String {
    match value {
        None => "-".into(),
        Some(value) if value >= 100.0 => format!("{value:.0}"),
        Some(value) if value >= 10.0 => format!("{value:.1}"),
        Some(value) => format!("{value:.2}"),
    }
}

/// A table with a column for each server, and a column with the ratio to the first for each of the others.
pub struct Comparison {
    head: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Comparison {
    /// An empty table. `what` is the title of the first column.
    pub fn new<'a>(what: &str, servers: impl Iterator<Item = &'a str> + Clone) -> Comparison {
        let mut head = vec![what.to_owned()];
        head.extend(servers.clone().map(str::to_owned));
        head.extend(servers.skip(1).map(|name| format!("{name}, ratio")));
        Comparison {
            head,
            rows: Vec::new(),
        }
    }

    /// Adds a row with a value for each server, in the order of the columns.
    pub fn row(&mut self, name: impl Into<String>, values: &[Option<f64>]) {
        let first = values
            .first()
            .copied()
            .flatten()
            .filter(|value| *value > 0.0);
        let ratio = |value: &Option<f64>| Some((*value)? / first?);
        let mut row = vec![name.into()];
        row.extend(values.iter().map(|value| figure(*value)));
        row.extend(values.iter().skip(1).map(|value| match ratio(value) {
            Some(ratio) => format!("{ratio:.2}"),
            None => "-".into(),
        }));
        eprintln!("{}", row.join("  "));
        self.rows.push(row);
    }

    /// Prints it to standard output.
    pub fn print(&self, title: &str) {
        println!("\n{title}\n");
        print!("{}", table(&self.head, &self.rows));
    }
}

/// A Markdown table with aligned columns.
pub fn table(head: &[String], rows: &[Vec<String>]) -> String {
    let lines = || std::iter::once(head).chain(rows.iter().map(Vec::as_slice));
    let width = |column: usize| {
        let cells = lines().filter_map(|line| line.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..head.len()).map(width).collect();
    let mut text = String::new();
    for (number, line) in lines().enumerate() {
        for (column, width) in widths.iter().enumerate() {
            let cell = line.get(column).map_or("", String::as_str);
            text += &format!("| {cell:width$} ");
        }
        text += "|\n";
        if number == 0 {
            let rule = |width: &usize| format!("|{}", "-".repeat(width + 2));
            text += &widths.iter().map(rule).collect::<String>();
            text += "|\n";
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_is_correct() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, 2.0, 3.0]), Some(2.5));
    }

    #[test]
    fn ratios_compare_with_the_first_server() {
        let mut table = Comparison::new("command", ["redis", "ours"].into_iter());
        table.row("GET", &[Some(2.0), Some(1.0)]);
        table.row("NEW", &[None, Some(1.0)]);
        assert_eq!(table.head, ["command", "redis", "ours", "ours, ratio"]);
        assert_eq!(
            table.rows,
            [["GET", "2.00", "1.00", "0.50"], ["NEW", "-", "1.00", "-"]]
        );
    }
}
