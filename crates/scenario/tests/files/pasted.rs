//! Tests that the output of Prometheus, `grep` and fio gives the distribution that was measured, or lists the choices.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::setting::Setting;

const WAL: &str = "etcd_disk_wal_fsync_duration_seconds";
const ROUND_TRIP: &str = "etcd_network_peer_round_trip_time_seconds";
const PERCENTS: [u64; 6] = [0, 10, 50, 90, 99, 100];

/// The milliseconds at each of [`PERCENTS`].
type Times = [u64; 6];
const OTHER: Times = [1, 2, 3, 4, 5, 6];

fn parse(arguments: &[&str]) -> Result<Scenario, String> {
    let settings: Result<Vec<_>, _> = arguments.iter().map(|argument| Setting::parse(argument)).collect();
    let file = r#"{ version: 1, name: "a", nodes: 3, run_for: "5s", election_timeout: "1s-2s" }"#;
    Scenario::parse_with("a.json", file, &settings.map_err(|error| error.message)?)
        .map_err(|errors| errors[0].to_string())
}

fn buckets(times: Times) -> impl Iterator<Item = (String, u64)> {
    times.map(|time| format!("{time}e-3")).into_iter().zip(PERCENTS).chain([("+Inf".to_owned(), 100)])
}

/// Fills in `LE` and `COUNT` for each bucket.
fn lines(template: &str, times: Times) -> String {
    buckets(times)
        .map(|(bound, count)| template.replace("LE", &bound).replace("COUNT", &count.to_string()) + "\n")
        .collect()
}

fn histogram(name: &str, times: Times) -> String {
    let lines = lines(&format!(r#"{name}_bucket{{le="LE"}} COUNT"#), times);
    format!("# TYPE {name} histogram\n{lines}{name}_sum 1.5\n{name}_count 100\n")
}

fn page(times: Times) -> String {
    let rest = "go_gc_seconds{quantile=\"0.5\"} NaN\nlease_count -1\ninfo{v=\"a} #\\\"\"} 1\nskew_bucket{le=\"-1\"} 0\n";
    histogram("etcd_snap_db_fsync_duration_seconds", OTHER)
        + &histogram(WAL, times)
        + rest
        + &histogram(ROUND_TRIP, OTHER)
}

fn api(times: Times) -> Value {
    let sample = |(le, count): (String, u64)| {
        let metric = json!({ "__name__": format!("{WAL}_bucket"), "le": le, "disk": "2.5\"" });
        json!({ "metric": metric, "value": [1.7e9, count.to_string()] })
    };
    json!({ "status": "success", "data": { "resultType": "vector", "result": Vec::from_iter(buckets(times).map(sample)) } })
}

fn fio_table(kind: &str, times: Times, unit: &str, per_ms: u64) -> String {
    let [_, a, b, c, d, _] = times.map(|time| time * per_ms);
    format!(
        "  {kind} (nsec): min={}000000, max={}000.0k, avg=1.00, stdev=1.00\n  {kind} percentiles ({unit}):\n   \
         | 10.00th=[{a:5}], 50.00th=[{b:5}],\n   | 90.00th=[{c:5}], 99.00th=[{d:5}]\n",
        times[0], times[5]
    )
}

fn fio(times: Times, unit: &str, per_ms: u64) -> String {
    let (write, sync) = (fio_table("clat", OTHER, "usec", 1_000), fio_table("sync", times, unit, per_ms));
    format!(
        "fio-3.33\nwal: (groupid=0, jobs=1): err= 0\n write: IOPS=9\n{write} lat (usec) : 4=0.2%\n{sync} cpu : usr=1%\n"
    )
}

fn fio_json(times: Times) -> Value {
    let table = |times: Times| {
        let [min, a, b, c, d, max] = times.map(|time| time * 1_000_000);
        json!({ "min": min, "max": max, "percentile": { "10.0": a, "50.0": b, "90.0": c, "99.0": d } })
    };
    let job =
        json!({ "jobname": "wal", "write": { "clat_ns": table(OTHER) }, "sync": { "lat_ns": table(times) } });
    json!({ "fio version": "fio-3.33", "jobs": [job] })
}

fn all_forms(times: Times) -> Vec<String> {
    let page = page(times);
    let grep = |prefix: &str| {
        let lines = page.lines().enumerate();
        String::from_iter(lines.map(|(number, line)| prefix.replace('N', &number.to_string()) + line + "\n"))
    };
    vec![
        format!("me@n1:~$ curl -i n1:2379/metrics\nHTTP/1.1 200 OK\n{page}").replace('\n', "\r\n"),
        // Only the sum of these two nodes has the expected shape.
        page.replace("} 50", "} 30") + "==> n2 <==\n" + &page.replace("} 50", "} 70"),
        ["n1:", "out/10.0.0.2:2379.txt:N:", "n3.txt-N-", "n4: ", "N:"].map(grep).join("--\n"),
        lines(r#"f_seconds_bucket{disk="2.5\", le=\\",le="LE"} COUNT 1700000000000 # {id="x"} 1"#, times),
        lines(r#"f_seconds_bucket{disk="C:\",le="LE"} COUNT"#, times),
        lines(r#"{"wal.fsync_seconds_bucket","a.b"="c",le="LE"} COUNT"#, times),
        api(times).to_string(),
        format!("{0:#}{0}", api(times)),
        fio(times, "msec", 1),
        fio(times, "usec", 1_000),
        fio(times, "nsec", 1_000_000),
        format!("{:#}", fio_json(times)),
        format!("note: a remark\n{:#}\n$ ", fio_json(times)),
    ]
}

fn samples(scenario: &Scenario) -> Vec<u64> {
    let sync = scenario.plan(1).disk.sync;
    (0..=255).map(|step| sync.sample(step * (u32::MAX / 255))).collect()
}

fn sync(pasted: &str) -> Result<Scenario, String> {
    parse(&[&format!("disk.sync.histogram={pasted}")])
}

fn assert_survives_being_written(scenario: &Scenario) {
    let plan = scenario.plan(1);
    for text in [Scenario::format_plan(&plan, None, "b"), scenario.resolved_text(&plan, None)] {
        assert_eq!(Scenario::parse("b.json", &text).expect("it was valid").plan(1).disk, plan.disk);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 8, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn every_form_gives_the_same_distribution(times in prop::collection::btree_set(1..900_u64, 6), cut: usize) {
        let times = Vec::from_iter(times).try_into().unwrap();
        let expected = samples(&sync(&histogram(WAL, times)).unwrap());
        for form in all_forms(times) {
            let scenario = sync(&form).unwrap_or_else(|error| panic!("{form}\n{error}"));
            prop_assert_eq!(&samples(&scenario), &expected, "{}", form);
            assert_survives_being_written(&scenario);
            if let Ok(partial) = sync(&form[..cut % form.len()]) {
                prop_assert!(samples(&partial) == expected || !partial.warnings().is_empty(), "{}", form);
            }
        }
    }
}

#[test]
fn equal_percentiles_keep_their_share() {
    // fio rounds percentiles, so they can lie outside its min and max.
    let scenario = sync(&fio([3, 2, 4, 4, 9, 8], "msec", 1)).unwrap();
    assert_eq!(
        [0, 130, 225, 255].map(|step| (samples(&scenario)[step] + 5) / 1_000),
        [2_000, 4_000, 4_000, 9_000]
    );
    assert_survives_being_written(&scenario);
}

#[test]
fn a_warning_says_what_was_taken() {
    let regions = r#"regions={"a": {"nodes": ["n1", "n2"], "rtt": {"b": "1ms"}}, "b": {"nodes": "n3"}}"#;
    for (field, pasted, expected) in [
        ("disk.sync", page(OTHER), WAL),
        ("disk.sync", "up 1\n".to_owned() + &histogram("f_seconds", OTHER), "`f_seconds`"),
        ("disk.sync", histogram(WAL, OTHER).repeat(3), "3 nodes"),
        ("disk.sync", histogram("etcd_snap_fsync_duration_seconds", OTHER), WAL),
        ("disk.sync", fio(OTHER, "msec", 1), "`sync`"),
        ("disk.sync", fio(OTHER, "nsec", 100), "--ioengine=sync"),
        ("regions.a.rtt.a", page(OTHER), ROUND_TRIP),
        ("network.latency", histogram(ROUND_TRIP, OTHER), "\"rtt\""),
    ] {
        let scenario = parse(&[regions, &format!("{field}.histogram={pasted}")]).unwrap();
        assert!(scenario.warnings().iter().any(|warning| warning.message.contains(expected)), "{pasted}");
    }
}

#[test]
fn the_snippet_in_an_ambiguity_selects_a_choice() {
    let times = [2, 4, 6, 8, 10, 12];
    for pasted in [
        histogram("a_seconds", times) + &histogram("b_seconds", OTHER),
        histogram("a_seconds", times) + "consul_raft_commitTime{quantile=\"0.5\"} 1",
        fio(times, "msec", 1) + &fio(OTHER, "msec", 1),
        format!("{}\n{}", fio_json(times), fio_json(OTHER)),
        fio_table("clat", times, "msec", 1),
    ] {
        let error = sync(&pasted).unwrap_err();
        let snippet = &error[error.find("{\"buckets").unwrap()..=error.find('}').unwrap()];
        let scenario = sync(&snippet.replace("...", &json!(pasted).to_string())).unwrap();
        assert_eq!(samples(&scenario), samples(&sync(&histogram(WAL, times)).unwrap()));
        assert_eq!(scenario.warnings(), []);
    }
}

#[test]
fn doubtful_output_is_refused_with_its_reason() {
    let fio = fio(OTHER, "msec", 1);
    for (pasted, expected) in [
        (
            "up 1\nconsul_raft_commitTime{quantile=\"0.5\"} NaN".to_owned(),
            "`consul_raft_commitTime` is a summary",
        ),
        (page(OTHER).replace(&format!("{WAL}_bucket{{le=\"3e-3\"}} 50"), "..."), "expected a line"),
        (page(OTHER).replace("} 50", "} NaN"), "not a count"),
        (json!({ "buckets": page(OTHER), "metric": "wal" }).to_string(), "named `wal`"),
        (api(OTHER).to_string().replace("vector", "matrix"), "instant query"),
        (r#"{"status": "error", "error": "timed out"}"#.to_owned(), "timed out"),
        (r#"{"Gauges": [], "Samples": []}"#.to_owned(), "no buckets"),
        (fio.replace("| 90.00th=[    4], 99.00th=[    5]", ""), "cut off"),
        (fio.replace("[    4]", "[    1]"), "ascend"),
        (fio.replace("sync percentiles (msec):", ""), "heading"),
        (json!({ "buckets": fio, "unit": "s" }).to_string(), "remove `unit`"),
    ] {
        let error = sync(&pasted).unwrap_err();
        assert!(error.lines().next().unwrap().contains(expected), "{error}");
    }
    assert!(parse(&[&format!("network.latency.histogram={}", page(OTHER))]).unwrap_err().contains("\"rtt\""));
}
