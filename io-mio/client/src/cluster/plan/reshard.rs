//! How many slots each source of a reshard gives.

use std::cmp::Reverse;

/// For sources whose numbers of slots are `sizes`: the index of each and its part of `wanted`, in proportion, the largest
/// first. Together they give `wanted`, or all that they have.
pub(crate) fn shares(sizes: &[usize], wanted: usize) -> Vec<(usize, usize)> {
    let total: usize = sizes.iter().sum();
    let mut order: Vec<usize> = (0..sizes.len()).collect();
    order.sort_by_key(|&source| Reverse(sizes[source]));
    let mut missing = wanted.min(total);
    let mut shares = Vec::new();
    for source in order {
        let exact = wanted as f32 / total as f32 * sizes[source] as f32;
        let rounded = match shares.is_empty() {
            true => exact.ceil(),
            false => exact.floor(),
        };
        let share = (rounded as usize).min(sizes[source]).min(missing);
        missing -= share;
        shares.push((source, share));
    }
    // redis-cli stops here, and so moves fewer slots than it was asked to.
    for turn in (0..shares.len()).cycle().skip(1) {
        let (source, share) = &mut shares[turn];
        if missing == 0 {
            break;
        } else if *share < sizes[*source] {
            *share += 1;
            missing -= 1;
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_source_is_first_and_rounds_up() {
        assert_eq!(shares(&[5461, 5462], 101), [(1, 51), (0, 50)]);
        assert_eq!(shares(&[100, 300], 40), [(1, 30), (0, 10)]);
    }

    #[test]
    fn rounding_loses_no_slot() {
        assert_eq!(shares(&[5461, 5462, 5461], 5), [(1, 2), (0, 2), (2, 1)]);
        for sizes in [&[7, 0, 7, 7, 1][..], &[0, 0], &[3], &[]] {
            for wanted in 0..30 {
                let shares = shares(sizes, wanted);
                let given: usize = shares.iter().map(|(_, share)| share).sum();
                assert_eq!(given, wanted.min(sizes.iter().sum()));
                assert!(shares.iter().all(|&(node, share)| share <= sizes[node]));
            }
        }
    }
}
