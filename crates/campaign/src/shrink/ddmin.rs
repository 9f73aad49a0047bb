//! Delta debugging: removes halves of a list, then quarters, and so on down to single elements, as
//! long as the rest still reproduces the failure.
//!
//! With a minimum chunk size of 1, the result is 1-minimal: no single element can be removed. The
//! caller tests the reduced lists, possibly in parallel, and reports the first one that still
//! reproduces the failure.

use std::ops::Range;

/// A callback that takes the positions still kept and a list of ranges within that slice. Returns the
/// index of the first range that can be removed without losing the failure.
pub(crate) type FindRemovableRange<'a> = &'a mut dyn FnMut(&[usize], &[Range<usize>]) -> Option<usize>;

/// Removes as many of `element_count` elements as possible, in chunks of at least `min_chunk_size` elements.
/// Calls `find_removable` until nothing more can be removed. Returns the remaining positions.
pub fn ddmin(
    element_count: usize,
    min_chunk_size: usize,
    find_removable: FindRemovableRange<'_>,
) -> Vec<usize> {
    let mut kept_positions: Vec<usize> = (0..element_count).collect();
    let mut chunk_size = element_count;
    while chunk_size >= min_chunk_size.max(1) && !kept_positions.is_empty() {
        let removed_any = remove_chunks(&mut kept_positions, chunk_size, find_removable);
        // Repeat the smallest chunk size until nothing changes: one removal can enable another.
        if chunk_size > min_chunk_size || !removed_any {
            chunk_size /= 2;
        }
    }
    kept_positions
}

/// Tries to remove each chunk of elements once, front to back. Returns true if any chunk was removed.
fn remove_chunks(
    kept_positions: &mut Vec<usize>,
    chunk_size: usize,
    find_removable: FindRemovableRange<'_>,
) -> bool {
    let (mut scan_from, mut removed_any) = (0, false);
    while scan_from < kept_positions.len() {
        let chunk_starts = (scan_from..kept_positions.len()).step_by(chunk_size);
        let chunk_ranges: Vec<Range<usize>> =
            chunk_starts.map(|start| start..(start + chunk_size).min(kept_positions.len())).collect();
        let Some(removable_index) = find_removable(kept_positions, &chunk_ranges) else { break };
        // The chunks before the removed one were just found to be needed, so do not try them again.
        scan_from = chunk_ranges[removable_index].start;
        kept_positions.drain(chunk_ranges[removable_index].clone());
        removed_any = true;
    }
    removed_any
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// Runs [`ddmin`] with a predicate that says whether the kept positions reproduce the failure.
    fn run_ddmin(element_count: usize, reproduces_failure: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let without_range = |kept_positions: &[usize], range: &Range<usize>| {
            [&kept_positions[..range.start], &kept_positions[range.end..]].concat()
        };
        ddmin(element_count, 1, &mut |kept_positions, chunk_ranges| {
            chunk_ranges.iter().position(|range| reproduces_failure(&without_range(kept_positions, range)))
        })
    }

    /// A slow reference implementation: removes one position at a time until none can be removed.
    fn reference_shrink(element_count: usize, reproduces_failure: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let mut kept_positions: Vec<usize> = (0..element_count).collect();
        while let Some(index) = (0..kept_positions.len()).find(|&index| {
            let mut reduced_positions = kept_positions.clone();
            reduced_positions.remove(index);
            reproduces_failure(&reduced_positions)
        }) {
            kept_positions.remove(index);
        }
        kept_positions
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn delta_debugging_keeps_exactly_the_elements_needed_for_the_failure(
            element_count in 0..60_usize,
            needed_positions in proptest::collection::btree_set(0..60_usize, 0..8),
        ) {
            let needed_positions: Vec<usize> = needed_positions.into_iter().filter(|index| *index < element_count).collect();
            let reproduces_failure = |kept_positions: &[usize]| needed_positions.iter().all(|index| kept_positions.contains(index));
            prop_assert_eq!(run_ddmin(element_count, &reproduces_failure), reference_shrink(element_count, &reproduces_failure));
            prop_assert_eq!(run_ddmin(element_count, &reproduces_failure), needed_positions);
        }

        #[test]
        fn delta_debugging_leaves_no_single_removable_element(element_count in 1..24_usize, salt in 0..u64::MAX) {
            let reproduces_failure = |kept_positions: &[usize]| {
                let position_mask = kept_positions.iter().fold(0_u64, |position_mask, index| position_mask | 1 << index);
                kept_positions.len() == element_count || whitewater_scenario::draws::mix(position_mask, salt).is_multiple_of(5)
            };
            let shrunk_positions = run_ddmin(element_count, &reproduces_failure);
            prop_assert!(reproduces_failure(&shrunk_positions));
            for index in 0..shrunk_positions.len() {
                let mut reduced_positions = shrunk_positions.clone();
                reduced_positions.remove(index);
                prop_assert!(!reproduces_failure(&reduced_positions), "{shrunk_positions:?} needs no {}", shrunk_positions[index]);
            }
        }
    }
}
