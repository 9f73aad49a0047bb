//! Delta debugging: leaves out half of the elements of a list, then quarters, and so on down to single elements, as
//! long as the rest still works.
//!
//! If this goes down to single elements, the result is minimal: no element can be left out alone. The caller tries the
//! candidates. It may try several at once, and reports the first one that works.

use std::ops::Range;

/// Receives the kept positions and some ranges of them. Returns the first range that can be left out.
pub(super) type Try<'a> = &'a mut dyn FnMut(&[usize], &[Range<usize>]) -> Option<usize>;

/// Leaves out as many of `length` elements as possible, in chunks down to `smallest` elements. Calls `try_in_order`
/// until it finds nothing more to leave out. Returns the positions that are left.
pub(super) fn ddmin(length: usize, smallest: usize, try_in_order: Try<'_>) -> Vec<usize> {
    let mut kept: Vec<usize> = (0..length).collect();
    let mut chunk = length;
    while chunk >= smallest.max(1) && !kept.is_empty() {
        let removed = sweep(&mut kept, chunk, try_in_order);
        if chunk > smallest || !removed {
            chunk /= 2;
        }
    }
    kept
}

/// Tries each chunk once, from front to back. Returns true if at least one was left out.
fn sweep(kept: &mut Vec<usize>, chunk: usize, try_in_order: Try<'_>) -> bool {
    let (mut begin, mut removed) = (0, false);
    while begin < kept.len() {
        let starts = (begin..kept.len()).step_by(chunk);
        let ranges: Vec<Range<usize>> = starts.map(|start| start..(start + chunk).min(kept.len())).collect();
        let Some(first) = try_in_order(kept, &ranges) else { break };
        begin = ranges[first].start;
        kept.drain(ranges[first].clone());
        removed = true;
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// Runs [`ddmin`], where `will_do` returns true for a set of positions that is enough.
    fn minimised(length: usize, will_do: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let without =
            |kept: &[usize], range: &Range<usize>| [&kept[..range.start], &kept[range.end..]].concat();
        ddmin(length, 1, &mut |kept, ranges| ranges.iter().position(|range| will_do(&without(kept, range))))
    }

    /// The slow and obvious way: removes one position at a time until none can go.
    fn obviously(length: usize, will_do: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let mut kept: Vec<usize> = (0..length).collect();
        while let Some(place) = (0..kept.len()).find(|&place| {
            let mut fewer = kept.clone();
            fewer.remove(place);
            will_do(&fewer)
        }) {
            kept.remove(place);
        }
        kept
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn where_some_places_are_needed_these_are_left(
            length in 0..60_usize,
            needed in proptest::collection::btree_set(0..60_usize, 0..8),
        ) {
            let needed: Vec<usize> = needed.into_iter().filter(|place| *place < length).collect();
            let will_do = |kept: &[usize]| needed.iter().all(|place| kept.contains(place));
            prop_assert_eq!(minimised(length, &will_do), obviously(length, &will_do));
            prop_assert_eq!(minimised(length, &will_do), needed);
        }

        #[test]
        fn whatever_will_do_no_single_place_can_go(length in 1..24_usize, salt in 0..u64::MAX) {
            let will_do = |kept: &[usize]| {
                let set = kept.iter().fold(0_u64, |set, place| set | 1 << place);
                kept.len() == length || whitewater_scenario::chance::mix(set, salt).is_multiple_of(5)
            };
            let left = minimised(length, &will_do);
            prop_assert!(will_do(&left));
            for place in 0..left.len() {
                let mut fewer = left.clone();
                fewer.remove(place);
                prop_assert!(!will_do(&fewer), "{left:?} needs no {}", left[place]);
            }
        }
    }
}
