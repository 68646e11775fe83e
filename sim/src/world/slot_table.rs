//! The nodes' maps of slots and epochs, side by side.

use crate::probe::{ClusterProbe, MemberProbe};
use crate::scenario::number;
use std::collections::BTreeSet;

/// What one node believes.
pub(super) struct Column {
    pub node: u16,
    pub view: ClusterProbe,
    pub members: Vec<MemberProbe>,
}

/// A table with a column for each node, and a row for each range of slots. A cell such as `n3@7` names an owner and its
/// config epoch. Rows whose cells differ are marked.
pub(super) fn lines(columns: &[Column]) -> Vec<String> {
    if columns.is_empty() {
        return Vec::new();
    }
    let row = |title: &str, cell: &dyn Fn(&Column) -> String| {
        let cells: Vec<String> = columns.iter().map(cell).collect();
        let is_mixed = cells.iter().any(|cell| *cell != cells[0]);
        let cells: String = cells.iter().map(|cell| format!(" {cell:<11}")).collect();
        (format!("{title:<13}{cells}"), is_mixed)
    };
    let marked = |(line, is_mixed): (String, bool)| {
        (line + if is_mixed { " ≠" } else { "" })
            .trim_end()
            .to_owned()
    };
    let mut lines = vec![
        marked((
            row("as seen by", &|column| format!("n{}", column.node)).0,
            false,
        )),
        marked(row("state", &|column| {
            if column.view.state_ok { "ok" } else { "fail" }.into()
        })),
        marked(row("current epoch", &|column| {
            column.view.current_epoch.to_string()
        })),
    ];
    let ranges = columns.iter().flat_map(|column| &column.view.slots);
    let borders = ranges.flat_map(|(first, last, _)| [*first, last + 1]);
    let borders = Vec::from_iter(borders.chain([0, 16384]).collect::<BTreeSet<u16>>());
    for pair in borders.windows(2) {
        let title = format!("{}-{}", pair[0], pair[1] - 1);
        lines.push(marked(row(&title, &|column| owner(column, pair[0]))));
    }
    lines
}

fn owner(column: &Column, slot: u16) -> String {
    let range =
        (column.view.slots.iter()).find(|(first, last, _)| (*first..=*last).contains(&slot));
    let member = range.and_then(|(.., id)| column.members.iter().find(|member| member.id == *id));
    let Some(member) = member else {
        return "-".into();
    };
    let name =
        number(&member.id).map_or_else(|| format!("{:.6}", member.id), |node| format!("n{node}"));
    format!(
        "{name}@{}{}",
        member.config_epoch,
        if member.failed { " fail" } else { "" }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::name;

    fn column(node: u16, owners: &[(u16, u16, u16, u64)]) -> Column {
        let member = |&(.., owner, config_epoch): &(u16, u16, u16, u64)| MemberProbe {
            id: name(owner),
            config_epoch,
            ..MemberProbe::default()
        };
        let view = ClusterProbe {
            slots: owners
                .iter()
                .map(|&(first, last, owner, _)| (first, last, name(owner)))
                .collect(),
            current_epoch: 4,
            ..ClusterProbe::default()
        };
        Column {
            node,
            view,
            members: owners.iter().map(member).collect(),
        }
    }

    #[test]
    fn ranges_are_split_where_views_differ() {
        let columns = [
            column(0, &[(0, 99, 0, 1)]),
            column(1, &[(0, 9, 0, 1), (10, 99, 1, 4)]),
        ];
        let expected = [
            "as seen by    n0          n1",
            "state         fail        fail",
            "current epoch 4           4",
            "0-9           n0@1        n0@1",
            "10-99         n0@1        n1@4        ≠",
            "100-16383     -           -",
        ];
        assert_eq!(lines(&columns), expected);
    }
}
