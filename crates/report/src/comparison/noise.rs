//! Tells a difference from noise, by the method of batch means.
//!
//! The seeds are dealt into a fixed number of groups, and each statistic is computed for each group. The spread
//! between the groups gives the uncertainty. That works for percentiles as well as for means, in constant
//! memory. Variants have the same seeds in each group, so their differences are paired.

use std::f64::consts::FRAC_2_PI;

/// With fewer groups, their spread says too little.
pub(super) const MIN_GROUPS: usize = 5;

/// The chance that noise alone exceeds a margin, or makes any variant of a column look worse than another.
const ERROR_RATE: f64 = 0.05;

/// The number of groups into which the seeds are dealt.
pub(super) const GROUP_COUNT: usize = 20;

/// Half the width of the 95% confidence interval of the mean of `values`, if they are enough to estimate it. With only a
/// few outages, the spread of the groups is itself mostly chance.
pub(super) fn margin(values: &[f64]) -> Option<f64> {
    (values.iter().filter(|value| **value != 0.0).count() >= MIN_GROUPS).then(|| t_margin(values))
}

/// Like [`margin`], for the number of events in each of `runs` runs. An event that no run shows may still happen in 3 of
/// that many (the rule of three), so a few events are enough.
pub(super) fn margin_of_count(values: &[f64], runs: u64) -> Option<f64> {
    (values.len() >= MIN_GROUPS).then(|| t_margin(values).max(3.0 / runs as f64))
}

fn t_margin(values: &[f64]) -> f64 {
    critical_t(ERROR_RATE, values.len() - 1) * standard_error(values)
}

/// Returns true if the mean of the paired `differences` is above zero by more than noise. The best of several
/// variants was chosen after looking at all of them, so every pair gets a share of the error rate.
pub(super) fn is_above_noise(differences: &[f64], variant_count: usize) -> bool {
    let pair_count = (variant_count * variant_count.saturating_sub(1) / 2).max(1);
    differences.len() >= MIN_GROUPS
        && mean(differences)
            > critical_t(ERROR_RATE / pair_count as f64, differences.len() - 1) * standard_error(differences)
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

fn standard_error(values: &[f64]) -> f64 {
    let (mean, count) = (mean(values), values.len() as f64);
    (values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / (count - 1.0) / count).sqrt()
}

/// The value that Student's t exceeds in magnitude with this probability.
fn critical_t(probability: f64, degrees_of_freedom: usize) -> f64 {
    let (mut low, mut high) = (0.0_f64, 1_000.0);
    while high - low > 1e-6 {
        let middle = low.midpoint(high);
        if 1.0 - probability_within(middle, degrees_of_freedom) > probability {
            low = middle;
        } else {
            high = middle;
        }
    }
    high
}

/// The probability that Student's t is at most `t` in magnitude, which is a finite series in the cosine.
fn probability_within(t: f64, degrees_of_freedom: usize) -> f64 {
    let angle = (t / (degrees_of_freedom as f64).sqrt()).atan();
    let is_odd = degrees_of_freedom % 2 == 1;
    let (mut term, mut sum) = (if is_odd { angle.cos() } else { 1.0 }, 0.0);
    for power in (degrees_of_freedom % 2..degrees_of_freedom - 1).step_by(2) {
        sum += term;
        term *= angle.cos().powi(2) * (power + 1) as f64 / (power + 2) as f64;
    }
    if is_odd { FRAC_2_PI * (angle + angle.sin() * sum) } else { angle.sin() * sum }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::{Key, KeyPurpose};

    #[test]
    fn critical_values_match_the_published_table() {
        for (probability, degrees, expected) in
            [(0.05, 4, 2.776), (0.05, 9, 2.262), (0.05, 19, 2.093), (0.01, 5, 4.032)]
        {
            let value = critical_t(probability, degrees);
            assert!((value - expected).abs() < 0.001, "{probability} {degrees}: {value}");
        }
    }

    #[test]
    fn equal_variants_rarely_differ_but_a_shift_is_seen() {
        let key = Key::new(1, KeyPurpose::Scenario, 0);
        let count_above_noise = |shift: f64| {
            let differences = |trial| {
                Vec::from_iter(
                    (0..20).map(|group| (key.draw_pair(trial, group) % 2_001) as f64 - 1_000.0 + shift),
                )
            };
            (0..400).filter(|trial| is_above_noise(&differences(*trial), 2)).count()
        };
        assert!((1..=20).contains(&count_above_noise(0.0)), "{}", count_above_noise(0.0));
        assert!(count_above_noise(600.0) > 380);
    }

    #[test]
    fn margin_is_rarely_wrong_however_rare_the_outages_are() {
        let key = Key::new(2, KeyPurpose::Scenario, 0);
        for (seeds, percent) in
            [(5, 20), (10, 20), (20, 20), (20, 100), (60, 20), (100, 5), (100, 20), (400, 5)]
        {
            let (mut printed_count, mut wrong_count) = (0, 0);
            for trial in 0..1_000 {
                // An outage takes 200 to 400 ms.
                let downtime = |seed| key.draw_pair(trial, seed);
                let downtime =
                    |seed| if downtime(seed) % 100 < percent { 200 + downtime(seed) / 100 % 201 } else { 0 };
                let group_count = seeds.min(GROUP_COUNT);
                let group = |first| {
                    Vec::from_iter(
                        (first..seeds).step_by(group_count).map(|seed| downtime(seed as u64) as f64),
                    )
                };
                let values = Vec::from_iter((0..group_count).map(|first| mean(&group(first))));
                if let Some(margin) = margin(&values) {
                    printed_count += 1;
                    wrong_count += u32::from((mean(&values) - 3.0 * percent as f64).abs() > margin);
                }
            }
            assert!(wrong_count <= 70, "{wrong_count} of 1,000 with {seeds} seeds and {percent}%");
            assert!(
                printed_count > 900 || seeds as u64 * percent < 2_000,
                "{printed_count} with {seeds} seeds"
            );
        }
    }

    #[test]
    fn one_unlucky_seed_or_too_few_seeds_are_noise() {
        let mut differences = [0.0; 20];
        differences[3] = 1e9;
        assert!(!is_above_noise(&differences, 2));
        assert!(
            !is_above_noise(&[5.0; 4], 2) && is_above_noise(&[5.0; 5], 2) && !is_above_noise(&[0.0; 20], 2)
        );
    }
}
