//! Tests that pasted Prometheus buckets become the distribution that they describe, or a clear error.

use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::scenario::Scenario;

const MS: u64 = 1_000_000;

fn parse(histogram: &str) -> Result<Scenario, String> {
    let text = format!(
        r#"{{ version: 1, name: "a", nodes: 3, run_for: "5s", disk: {{ sync: {{ histogram: {histogram} }} }} }}"#
    );
    Scenario::parse("a.json", &text).map_err(|errors| errors[0].message.clone())
}

fn latency(histogram: &str) -> Distribution {
    parse(histogram).expect("the histogram is valid").plan(1).disk.sync
}

/// The number of random values, out of 2^32, that give more than `duration`.
fn values_above(distribution: &Distribution, duration: u64) -> u64 {
    let (mut low, mut high) = (0_u64, 1 << 32);
    while low < high {
        let middle = low.midpoint(high);
        if distribution.sample(middle as u32) > duration { high = middle } else { low = middle + 1 }
    }
    (1 << 32) - low
}

#[test]
fn every_bucket_keeps_its_share_however_rare() {
    let distribution = latency(
        r#"`f_seconds_bucket{le="0.001"} 0
            f_seconds_bucket{le="0.004"} 5e+08
            f_seconds_bucket{le="1"} 9.99999995e+08
            f_seconds_bucket{le="4"} 1e+09
            f_seconds_bucket{le="8"} 1e+09
            f_seconds_bucket{le="+Inf"} 1e+09`"#,
    );
    assert_eq!((distribution.min(), distribution.max()), (MS, 4_000 * MS));
    assert!(values_above(&distribution, 4 * MS).abs_diff(1 << 31) < 10);
    assert_eq!(values_above(&distribution, 1_000 * MS), 22);
    assert_eq!(distribution.sample(1 << 30), 2_500_000);
}

#[test]
fn all_usual_ways_of_pasting_give_the_same_distribution() {
    let expected = latency(
        r#"['f_seconds_bucket{le="0.002"} 30', 'f_seconds_bucket{le="0.01"} 40', 'f_seconds_bucket{le="+Inf"} 40']"#,
    );
    for pasted in [
        "`$ curl localhost:2379/metrics\r\n# TYPE f_seconds histogram\r\nf_seconds_bucket{le=\"2e-03\"} 30\r\n\
         f_seconds_bucket{le=\"0.01\"} 40\r\nf_seconds_bucket{le=\"+Inf\"} 40\r\nf_seconds_sum 0.1\r\nf_seconds_count 40\r\n`",
        r#"`f_ms_bucket{le="+Inf", job="a,b"}   40 1700000000
            f_ms_bucket{job="a,b", le="10"}     40 1700000000
            f_ms_bucket{job="a,b", le="2"}      30 # {trace="x"} 1`"#,
        r#"`f_seconds_bucket{n="1",le="0.002"} 10
            f_seconds_bucket{n="1",le="0.01"} 20
            f_seconds_count{n="1"} 20
            f_seconds_bucket{n="2",le="0.002"} 20
            f_seconds_bucket{n="2",le="0.01"} 20
            f_seconds_count{n="2"} 20`"#,
        r#"{ unit: "us", buckets: "{le=2000} 0.75\n{le=10000} 1\n{le=+Inf} 1" }"#,
    ] {
        let distribution = latency(pasted);
        for bits in [0, 1 << 31, 7 << 29, u32::MAX] {
            assert_eq!(distribution.sample(bits), expected.sample(bits), "{pasted}");
        }
        assert!(parse(pasted).unwrap().warnings().is_empty(), "{pasted}");
    }
}

#[test]
fn samples_above_the_last_bucket_are_assumed_aloud_and_survive_being_written() {
    let buckets = r#""f_seconds_bucket{le=0.01} 999\nf_seconds_bucket{le=+Inf} 1000""#;
    let scenario = parse(buckets).unwrap();
    let warning = &scenario.warnings()[0].message;
    assert!(
        warning.starts_with(
            "1 sample in 1000 is above the last finite bucket, and is assumed to take 10ms to 20ms"
        ),
        "{warning}"
    );
    let stated = parse(&format!(r#"{{ buckets: {buckets}, max: "3s" }}"#)).unwrap();
    assert_eq!((stated.warnings().len(), stated.plan(1).disk.sync.max()), (0, 3_000 * MS));

    let written = Scenario::parse("b.json", &Scenario::format_plan(&scenario.plan(1), None, "b")).unwrap();
    assert_eq!(written.plan(1).disk, scenario.plan(1).disk);
}

#[test]
fn doubtful_buckets_are_refused() {
    for (lines, expected) in [
        (
            "f_seconds_bucket{le=1} 5|f_seconds_bucket{le=2} 3|f_seconds_bucket{le=+Inf} 8",
            "line 2 of the histogram: the count is below",
        ),
        ("f_seconds_bucket{le=1} 1|f_seconds_bucket{le=+Inf} 2|f_seconds_count 3", "`_count` differs"),
        ("f_seconds_bucket{le=1} 5", "no `+Inf` bucket"),
        ("f_seconds_bucket{le=+Inf} 5", "no bucket with a finite bound"),
        ("", "no bucket with a finite bound"),
        ("f_seconds_bucket{le=1} 0|f_seconds_bucket{le=+Inf} 0", "no samples"),
        ("f_bucket{le=1} 5|f_bucket{le=+Inf} 5", "does not end with a unit"),
        ("f_bytes_bucket{le=1} 5|f_bytes_bucket{le=+Inf} 5", "measures sizes"),
        (
            "f_seconds_bucket{le=16} 1|f_seconds_bucket{le=32} 5|f_seconds_bucket{le=+Inf} 5",
            "the median is above 10s",
        ),
        ("f_microseconds_bucket{le=0.5} 5|f_microseconds_bucket{le=+Inf} 5", "every bound is below 1us"),
        ("f_seconds_bucket{le=1} 5|f_seconds_bucket{le=1e6} 6|f_seconds_bucket{le=+Inf} 6", "above a day"),
        ("f_seconds_bucket{le=1} 5|g_seconds_bucket{le=+Inf} 5", "`f_seconds`, `g_seconds`"),
        ("f_seconds_bucket{le=1} 5|f_seconds_bucket{le=1} 6", "no `+Inf` bucket"),
        ("f_seconds_bucket{le=1} -5", "`-5` is not a count"),
        ("f_seconds_bucket{le=1} 1e99", "`1e99` is not a count"),
        ("f_seconds_bucket{le=1} 5 f_seconds_bucket{le=+Inf} 5", "line 1 of the histogram: expected a line"),
        ("f_seconds_bucket{le=1} 1 900", "expected a line"),
        ("f_seconds{quantile=0.5} 1", "a summary"),
    ] {
        let error = parse(&format!("`{}`", lines.replace('|', "\n"))).unwrap_err();
        assert!(error.contains(expected), "{lines}: {error}");
    }
}
