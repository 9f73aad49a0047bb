//! Delta debugging: removes halves of a list, then quarters, and so on down to single elements, as
//! long as the rest still reproduces the failure.
//!
//! With a minimum chunk size of 1, the result is 1-minimal: no single element can be removed. The
//! caller tests the candidates, possibly in parallel, and reports the first one that reproduces.

use std::ops::Range;

/// Takes the kept positions and ranges over them. Returns the index of the first removable range.
pub(super) type TryRemove<'a> = &'a mut dyn FnMut(&[usize], &[Range<usize>]) -> Option<usize>;

/// Removes as many of `length` elements as possible, in chunks of at least `min_chunk` elements.
/// Calls `try_remove` until nothing more can be removed. Returns the remaining positions.
pub(super) fn ddmin(length: usize, min_chunk: usize, try_remove: TryRemove<'_>) -> Vec<usize> {
    let mut kept: Vec<usize> = (0..length).collect();
    let mut chunk_size = length;
    while chunk_size >= min_chunk.max(1) && !kept.is_empty() {
        let removed = remove_chunks(&mut kept, chunk_size, try_remove);
        // Repeat the smallest chunk size until nothing changes: one removal can enable another.
        if chunk_size > min_chunk || !removed {
            chunk_size /= 2;
        }
    }
    kept
}

/// Tries to remove each chunk once, front to back. Returns true if any was removed.
fn remove_chunks(kept: &mut Vec<usize>, chunk_size: usize, try_remove: TryRemove<'_>) -> bool {
    let (mut begin, mut removed) = (0, false);
    while begin < kept.len() {
        let starts = (begin..kept.len()).step_by(chunk_size);
        let ranges: Vec<Range<usize>> =
            starts.map(|start| start..(start + chunk_size).min(kept.len())).collect();
        let Some(removable) = try_remove(kept, &ranges) else { break };
        // Earlier chunks were just rejected, so continue where the removed one was.
        begin = ranges[removable].start;
        kept.drain(ranges[removable].clone());
        removed = true;
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// Runs [`ddmin`] with a predicate that says whether the kept positions reproduce the failure.
    fn run_ddmin(length: usize, reproduces: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let without =
            |kept: &[usize], range: &Range<usize>| [&kept[..range.start], &kept[range.end..]].concat();
        ddmin(length, 1, &mut |kept, ranges| {
            ranges.iter().position(|range| reproduces(&without(kept, range)))
        })
    }

    /// A slow reference implementation: removes one position at a time until none can be removed.
    fn reference_shrink(length: usize, reproduces: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let mut kept: Vec<usize> = (0..length).collect();
        while let Some(index) = (0..kept.len()).find(|&index| {
            let mut fewer = kept.clone();
            fewer.remove(index);
            reproduces(&fewer)
        }) {
            kept.remove(index);
        }
        kept
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn ddmin_keeps_exactly_the_needed_elements(
            length in 0..60_usize,
            needed in proptest::collection::btree_set(0..60_usize, 0..8),
        ) {
            let needed: Vec<usize> = needed.into_iter().filter(|index| *index < length).collect();
            let reproduces = |kept: &[usize]| needed.iter().all(|index| kept.contains(index));
            prop_assert_eq!(run_ddmin(length, &reproduces), reference_shrink(length, &reproduces));
            prop_assert_eq!(run_ddmin(length, &reproduces), needed);
        }

        #[test]
        fn ddmin_result_is_1_minimal_for_any_predicate(length in 1..24_usize, salt in 0..u64::MAX) {
            let reproduces = |kept: &[usize]| {
                let set = kept.iter().fold(0_u64, |set, index| set | 1 << index);
                kept.len() == length || whitewater_scenario::draws::mix(set, salt).is_multiple_of(5)
            };
            let result = run_ddmin(length, &reproduces);
            prop_assert!(reproduces(&result));
            for index in 0..result.len() {
                let mut fewer = result.clone();
                fewer.remove(index);
                prop_assert!(!reproduces(&fewer), "{result:?} needs no {}", result[index]);
            }
        }
    }
}
