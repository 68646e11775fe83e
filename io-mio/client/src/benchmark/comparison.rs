//! How servers are compared, by `--compare` and by `reprise-bench`: in rounds, by medians, in a table.

use comfy_table::{CellAlignment, Table, presets};

/// What was measured on a server; `None` for what it does not tell.
pub type Figures<const N: usize> = [Option<f64>; N];

/// Calls `measure` with the number of each round and each server, and returns each server's medians.
///
/// The servers take turns to go first, so that what else happens on the machine, and what one run leaves behind for the
/// next, falls on all of them.
pub fn medians<const N: usize, E>(
    rounds: u32,
    servers: usize,
    mut measure: impl FnMut(usize, usize) -> Result<Figures<N>, E>,
) -> Result<Vec<Figures<N>>, E> {
    let mut samples = vec![Vec::new(); servers];
    for round in 0..rounds as usize {
        for server in (0..servers).map(|turn| (round + turn) % servers) {
            samples[server].push(measure(round, server)?);
        }
    }
    let of_server = |samples: Vec<Figures<N>>| {
        std::array::from_fn(|figure| median(samples.iter().filter_map(|all| all[figure]).collect()))
    };
    Ok(samples.into_iter().map(of_server).collect())
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let upper = values.get(values.len() / 2)?;
    Some((values[(values.len() - 1) / 2] + upper) / 2.0)
}

/// One figure divided by another, if both are known and that gives a number.
pub fn ratio(figure: Option<f64>, to: Option<f64>) -> Option<f64> {
    Some(figure? / to?).filter(|ratio| ratio.is_finite())
}

/// A Markdown table. The first `left_columns` columns are aligned to the left, the others to the right.
pub fn table(head: &[impl AsRef<str>], rows: &[Vec<String>], left_columns: usize) -> String {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(head.iter().map(AsRef::as_ref));
    table.add_rows(rows);
    for column in table.column_iter_mut().skip(left_columns) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    format!("{table}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_figure_has_its_own_median() {
        let rounds = [
            [Some(9.0), Some(1.0), Some(1.0), None],
            [Some(1.0), Some(2.0), None, None],
            [Some(2.0), Some(7.0), Some(2.0), None],
        ];
        let found = medians(3, 1, |round, _| Ok::<_, ()>(rounds[round]));
        assert_eq!(found, Ok(vec![[Some(2.0), Some(2.0), Some(1.5), None]]));
    }

    #[test]
    fn servers_take_turns_to_go_first() {
        let mut order = Vec::new();
        let found = medians(2, 3, |_, server| {
            order.push(server);
            Ok::<_, ()>([Some(server as f64)])
        });
        assert_eq!(order, [0, 1, 2, 1, 2, 0]);
        assert_eq!(found, Ok(vec![[Some(0.0)], [Some(1.0)], [Some(2.0)]]));
    }
}
