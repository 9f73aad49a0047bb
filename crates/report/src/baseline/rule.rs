//! Decides whether one set of values is clearly higher than another: by a factor, and beyond the noise between seeds.
//!
//! Any edit can shift every schedule, so equal seeds are not paired, as they are for the variants of a scenario. Outages
//! have long tails, and counts are mostly equal, so the test uses ranks and assumes no distribution.

/// By how much the medians must differ. One more fsync or message in a round is a matter of design, and stays below it.
pub(crate) const MIN_FACTOR: f64 = 1.5;

/// The highest chance that noise alone passes the rank test. A suite compares about a hundred statistics.
const ERROR_RATE: f64 = 1e-4;

/// With fewer values on each side, not even a complete separation passes the rank test.
pub(crate) const MIN_SEEDS: u64 = 8;

/// The middle one of sorted values, or the lower of the two, as for every p50.
pub(crate) fn median<T: Copy>(sorted: &[T]) -> T {
    sorted[(sorted.len() - 1) / 2]
}

/// Returns true if sets of these sizes pass the rank test when they are completely separated.
pub(super) fn can_tell_apart(count: usize, other_count: usize) -> bool {
    split_count(count, other_count) * ERROR_RATE >= 1.0
}

/// The number of ways to divide a pool into sets of these sizes.
fn split_count(count: usize, other_count: usize) -> f64 {
    (1..=count).map(|size| (other_count + size) as f64 / size as f64).product()
}

/// Both sets are sorted. `ceiling` gives the highest true value that a measured one can stand for.
pub(super) fn is_clearly_higher(values: &[u64], others: &[u64], ceiling: impl Fn(u64) -> u64) -> bool {
    assert!(values.is_sorted() && others.is_sorted());
    median(values) > median(others)
        && median(values) as f64 >= MIN_FACTOR * ceiling(median(others)) as f64
        && chance_of_ranking_so_high(values, others) <= ERROR_RATE
}

/// The exact p-value of the one-sided Wilcoxon rank-sum test, with ties.
fn chance_of_ranking_so_high(values: &[u64], others: &[u64]) -> f64 {
    let pool = [values, others].concat();
    // Counted from the top, and doubled so that ties can share their ranks.
    let rank = |value: &u64| -> usize {
        pool.iter().map(|other| if other > value { 2 } else { usize::from(other == value) }).sum()
    };
    let observed_sum: usize = values.iter().map(rank).sum();
    // The number of ways to choose so many of the pool that their ranks have this sum.
    let mut ways = vec![vec![0_u64; observed_sum + 1]; values.len() + 1];
    ways[0][0] = 1;
    for rank in pool.iter().map(rank) {
        for size in (1..=values.len()).rev() {
            for sum in rank..=observed_sum {
                ways[size][sum] += ways[size - 1][sum - rank];
            }
        }
    }
    ways[values.len()].iter().sum::<u64>() as f64 / split_count(values.len(), others.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::identity;
    use whitewater_scenario::draws::{Key, KeyPurpose};

    fn sample(trial: u64, count: u64, value: impl Fn(u64) -> u64) -> Vec<u64> {
        let key = Key::new(trial, KeyPurpose::Scenario, 0);
        let mut values = Vec::from_iter((0..count).map(|seed| value(key.draw(seed))));
        values.sort_unstable();
        values
    }

    #[test]
    fn rank_test_equals_trying_every_split() {
        for trial in 0..60 {
            let values = sample(2 * trial, 2 + trial % 4, |draw| draw % (2 + trial));
            let others = sample(2 * trial + 1, 6, |draw| draw % (2 + trial));
            let pool = [&values[..], &others[..]].concat();
            let wins = |mask: u32| -> i32 {
                let side = |bit| pool.iter().zip(0..).filter(move |(_, index)| mask >> index & 1 == bit);
                side(1).flat_map(|(a, _)| side(0).map(move |(b, _)| a.cmp(b) as i32)).sum()
            };
            let splits = Vec::from_iter(
                (0..1_u32 << pool.len()).filter(|mask| mask.count_ones() as usize == values.len()),
            );
            let as_high = splits.iter().filter(|mask| wins(**mask) >= wins((1 << values.len()) - 1)).count();
            let expected = as_high as f64 / splits.len() as f64;
            assert!(
                (chance_of_ranking_so_high(&values, &others) - expected).abs() < 1e-12,
                "{values:?} {others:?}"
            );
        }
    }

    #[test]
    fn min_seeds_is_the_fewest_that_can_show_a_difference() {
        let is_seen = |count| is_clearly_higher(&vec![1; count as usize], &vec![0; count as usize], identity);
        assert!(is_seen(MIN_SEEDS) && !is_seen(MIN_SEEDS - 1));
        for (count, other_count) in (1..=20).flat_map(|count| (1..=20).map(move |other| (count, other))) {
            let is_seen = is_clearly_higher(&vec![1; count], &vec![0; other_count], identity);
            assert_eq!(can_tell_apart(count, other_count), is_seen, "{count} {other_count}");
        }
    }

    #[test]
    fn difference_must_reach_the_factor_and_exceed_the_resolution() {
        for (value, other, resolution, expected) in [
            (150, 100, 0, true),
            (149, 100, 0, false),
            (0, 0, 0, false),
            (160, 0, 150, false),
            (225, 0, 150, true),
        ] {
            assert_eq!(
                is_clearly_higher(&[value; 20], &[other; 20], |value| value.max(resolution)),
                expected,
                "{value} {other}"
            );
        }
    }

    #[test]
    fn split_votes_are_noise_but_a_failover_that_is_twice_as_slow_is_not() {
        // Three in ten take a second round, so the median of a few seeds jumps by more than the factor.
        let failover = |draw: u64| 150 + draw % 100 + if draw >> 32 & 0xff < 77 { 200 } else { 0 };
        let count_higher = |trials: u64, factor: u64| {
            let is_higher = |trial: &u64| {
                let values = sample(2 * trial, 20, |draw| factor * failover(draw));
                is_clearly_higher(&values, &sample(2 * trial + 1, 20, failover), identity)
            };
            (0..trials).filter(is_higher).count()
        };
        assert_eq!(count_higher(300, 1), 0);
        assert!(count_higher(20, 3) == 20 && count_higher(20, 2) >= 10, "{}", count_higher(20, 2));
    }
}
