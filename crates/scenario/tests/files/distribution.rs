//! Distributions: accuracy, monotonicity, bounds, formatting, and stability across releases.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_scenario::distribution::Distribution;

const MS: u64 = 1_000_000;
const DAY_NANOS: u64 = 86_400_000_000_000;

/// Estimates the distribution's mean by sampling it at 2^20 evenly spaced quantiles.
fn sample_mean(distribution: &Distribution) -> f64 {
    let sum: u128 = (0..1_u32 << 20).map(|n| u128::from(distribution.sample(n << 12 | 0x800))).sum();
    sum as f64 / f64::from(1 << 20)
}

fn quantile(distribution: &Distribution, probability: f64) -> f64 {
    distribution.sample((probability * 4_294_967_296.0) as u32) as f64
}

fn assert_close(actual: f64, expected: f64, tolerance: f64, label: &str) {
    assert!((actual / expected - 1.0).abs() <= tolerance, "{label}: {actual}, not {expected}");
}

#[test]
fn exponential_matches_expected_mean_and_quantiles() {
    for mean_nanos in [MS, 30 * MS, 3_600_000 * MS] {
        let distribution = Distribution::exponential(mean_nanos);
        assert_close(sample_mean(&distribution), mean_nanos as f64, 0.005, "mean");
        for probability in [0.1, 0.25, 0.5, 0.9, 0.99, 0.999, 0.9999] {
            let expected = -f64::ln(1.0 - probability) * mean_nanos as f64;
            assert_close(quantile(&distribution, probability), expected, 0.003, "quantile");
        }
        assert_close(
            distribution.max() as f64,
            17.0 * std::f64::consts::LN_2 * mean_nanos as f64,
            0.001,
            "end",
        );
    }
}

#[test]
fn lognormal_matches_expected_mean_median_and_p99() {
    for p99_to_median_ratio in [1, 2, 5, 10, 30] {
        let (median, p99) = (4 * MS, 4 * MS * p99_to_median_ratio);
        let distribution = Distribution::lognormal(median, p99);
        let sigma = (p99_to_median_ratio as f64).ln() / 2.326_347_874;
        assert_close(quantile(&distribution, 0.5), median as f64, 0.001, "median");
        assert_close(quantile(&distribution, 0.99), p99 as f64, 0.005, "p99");
        assert_close(quantile(&distribution, 0.01), median as f64 / p99_to_median_ratio as f64, 0.005, "p01");
        assert_close(sample_mean(&distribution), median as f64 * (sigma * sigma / 2.0).exp(), 0.005, "mean");
    }
    let heavy_tailed_distribution = Distribution::lognormal(4 * MS, 400 * MS);
    let sigma = 100_f64.ln() / 2.326_347_874;
    assert_close(
        sample_mean(&heavy_tailed_distribution),
        4e6 * (sigma * sigma / 2.0).exp(),
        0.02,
        "mean of a steep one",
    );
}

#[test]
fn uniform_includes_both_bounds_and_is_evenly_spread() {
    let distribution = Distribution::uniform(MS, 10 * MS);
    assert_eq!(distribution.sample(0), MS);
    assert_eq!(distribution.sample(u32::MAX), 10 * MS);
    assert_close(sample_mean(&distribution), 5.5e6, 0.001, "mean");
    assert_close(quantile(&distribution, 0.25), 3.25e6, 0.001, "quartile");
    assert_eq!(Distribution::uniform(0, u64::MAX).sample(0), 0);
    assert_eq!(Distribution::uniform(7, 7).sample(u32::MAX), 7);
}

#[test]
#[should_panic(expected = "from 2 to 1")]
fn uniform_panics_if_low_exceeds_high() {
    let _ = Distribution::uniform(2, 1);
}

#[test]
#[should_panic(expected = "median 5 and p99 4")]
fn lognormal_panics_if_median_exceeds_p99() {
    let _ = Distribution::lognormal(5, 4);
}

#[test]
fn exponential_tails_are_clamped_to_min_and_max() {
    let distribution = Distribution::exponential(1_000_000_000);
    let first_clamped_input = u32::MAX - (1 << 15) + 1;
    assert_eq!(distribution.sample(u32::MAX), distribution.max());
    assert_eq!(
        distribution.sample(first_clamped_input),
        distribution.max(),
        "one draw in 131,072 is at the end"
    );
    assert!(distribution.sample(first_clamped_input - (1 << 14)) < distribution.max());
    assert_eq!(distribution.sample(0), distribution.min());
    assert_eq!(Distribution::exponential(DAY_NANOS).max(), DAY_NANOS, "no time is longer than a day");
    assert_eq!(Distribution::exponential(0).max(), 0);
}

#[test]
fn distribution_displays_in_scenario_syntax() {
    let table = [
        (Distribution::constant(5 * MS), "\"5ms\""),
        (Distribution::uniform(500_000, 10 * MS), r#"{"uniform": ["500us", "10ms"]}"#),
        (Distribution::exponential(1_500 * MS), r#"{"exponential": {"mean": "1.5s"}}"#),
        (Distribution::lognormal(MS, 20 * MS), r#"{"lognormal": {"median": "1ms", "p99": "20ms"}}"#),
    ];
    for (distribution, text) in table {
        assert_eq!(distribution.to_string(), text);
    }
}

/// A saved seed reproduces its run only if sampling stays the same, so the expected samples must never
/// change.
#[test]
fn distribution_samples_match_golden_values() {
    let random_inputs = [0, 1 << 20, 0x1234_5678, 1 << 31, 0xdead_beef, u32::MAX];
    let exponential = Distribution::exponential(10 * MS);
    let lognormal = Distribution::lognormal(4 * MS, 40 * MS);
    assert_eq!(random_inputs.map(|random_bits| exponential.sample(random_bits)), GOLDEN_EXPONENTIAL_SAMPLES);
    assert_eq!(random_inputs.map(|random_bits| lognormal.sample(random_bits)), GOLDEN_LOGNORMAL_SAMPLES);
}

const GOLDEN_EXPONENTIAL_SAMPLES: [u64; 6] = [76, 2_441, 737_693, 6_931_471, 20_405_346, 117_835_020];
const GOLDEN_LOGNORMAL_SAMPLES: [u64; 6] = [55_330, 126_794, 935_804, 4_000_000, 12_202_614, 289_176_132];

fn any_distribution() -> impl Strategy<Value = Distribution> {
    prop_oneof![
        (0..=DAY_NANOS).prop_map(Distribution::constant),
        (0..=DAY_NANOS, 0..=DAY_NANOS).prop_map(|(a, b)| Distribution::uniform(a.min(b), a.max(b))),
        (0..=DAY_NANOS).prop_map(Distribution::exponential),
        (1..=DAY_NANOS, 1..=DAY_NANOS).prop_map(|(a, b)| Distribution::lognormal(a.min(b), a.max(b))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn sample_is_monotonic_and_within_bounds(distribution in any_distribution(), a: u32, b: u32) {
        let (lower_sample, higher_sample) = (distribution.sample(a.min(b)), distribution.sample(a.max(b)));
        prop_assert!(lower_sample <= higher_sample);
        prop_assert!(distribution.min() <= lower_sample && higher_sample <= distribution.max());
    }
}
