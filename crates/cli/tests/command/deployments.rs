//! Tests of what the commands say about presets, regions and the faults that degrade.

use crate::common::{path_str, stdout, temp_dir, unwrapped, whitewater};

#[test]
fn overview_names_the_preset_and_draws_the_faults_that_degrade() {
    let timeline = r#"timeline=[{"at": "10s", "do": {"slow_disk": {"node": "oregon", "sync": "20ms"}}, "for": "5s"},
        {"at": "20s", "do": {"slow_link": {"node": "frankfurt", "latency": "10ms"}}, "for": "5s"},
        {"at": "30s", "do": {"flap": {"node": "n2", "peer": "n3", "every": "3s"}}, "for": "3s"}]"#;
    let text =
        stdout(&whitewater(&["run", "three-regions", "--set", timeline, "--set", "election_timeout=2s"]));
    let faults = text.lines().find(|line| line.starts_with("faults ")).expect("the faults have a lane");
    assert!(["ffff", "llll", "//"].iter().all(|mark| faults.contains(mark)), "{text}");
    let text = unwrapped(&text);
    assert!(
        text.contains("3 regions, preset etcd, election timeout 2s to 4s") && !text.contains("blocking_sync"),
        "{text}"
    );
}

#[test]
fn runs_that_end_during_an_outage_say_so() {
    for (run_for, is_cut_off) in [("run_for=20s", true), ("run_for=40s", false)] {
        let text = stdout(&whitewater(&["run", "maintenance", "--seeds", "2", "--set", run_for]));
        assert!(text.contains("preset consul, election timeout 1s to 2s"), "{text}");
        assert_eq!(text.contains("some runs end during an outage"), is_cut_off, "{text}");
        let text = stdout(&whitewater(&[
            "run",
            "maintenance",
            "--seed",
            "2",
            "--set",
            run_for,
            "--vary",
            "nodes=3,5",
        ]));
        assert_eq!(text.contains("some runs end during an outage"), is_cut_off, "{text}");
    }
}

#[test]
fn failure_under_faults_that_degrade_is_shrunk_and_reproduced() {
    let folder = temp_dir("degraded");
    let arguments =
        ["fuzz", "campaign/degraded", "--seeds", "8", "--bug", "obeys-old-leaders+trusts-the-heir"];
    let text = stdout(&whitewater(&[&arguments[..], &["--report-dir", path_str(&folder)]].concat()));
    assert!(text.contains("shrunk from"), "{text}");
    let capsule =
        text.lines().find_map(|line| line.trim().strip_prefix("whitewater replay ")).expect("a seed fails");
    assert!(stdout(&whitewater(&["replay", capsule])).contains("Reproduced"));
}

#[test]
fn suite_keeps_its_timeouts_under_a_preset() {
    let folder = temp_dir("preset-suite");
    let arguments =
        ["test", "--no-project", "--set", "preset=consul", "-k", "split-brain", "-k", "deaf-leader"];
    let output = whitewater(&[&arguments[..], &["--report-dir", path_str(&folder)]].concat());
    assert!(output.status.success(), "{}", stdout(&output));
}

const EXPERIMENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../bench/benches/deployments/experiments");

fn run_experiment(file: &str, preset: &str, options: &[&str]) -> String {
    let (path, preset) = (format!("{EXPERIMENTS}/{file}"), format!("preset={preset}"));
    unwrapped(&stdout(&whitewater(&[&["run", &path, "--set", &preset], options].concat())))
}

#[test]
fn every_format_names_what_no_experiment_covers() {
    let crash = r#"timeline[1].do={"crash": {"node": "n1"}}"#;
    for format in ["human", "json", "markdown"] {
        let text =
            run_experiment("kill.json", "etcd", &["--format", format, "--set", crash, "--set", "nodes=7"]);
        assert!(
            text.contains("not validated against real etcd") && text.contains("a cluster of 7"),
            "{text}"
        );
        assert!(!run_experiment("kill.json", "etcd", &["--format", format]).contains("not validated"));
    }
}

#[test]
fn experiment_that_the_report_lists_as_missed_is_not_validated() {
    let report = include_str!("../../../../reports/deployments.md");
    for (heading, preset) in [("etcd", "etcd"), ("Consul", "consul")] {
        let section =
            report.split("\n## ").find(|section| section.starts_with(heading)).expect("it has a table");
        // A blind row ends with the result of the current prediction, if that differs.
        let blind_rows = report
            .lines()
            .filter(|row| row.starts_with(&format!("| {heading}: ")) && !row.ends_with("met |"));
        for row in section.lines().chain(blind_rows).filter(|row| row.contains("**missed**")) {
            let (_, link) = row.split_once("/experiments/").expect("a row links to its file");
            let (file, _) = link.split_once(')').expect("the link ends");
            assert!(run_experiment(file, preset, &[]).contains("not validated"), "{row}");
        }
    }
}

#[test]
fn timeouts_that_the_product_refuses_get_a_warning_and_never_win() {
    let text =
        run_experiment("kill.json", "etcd", &["--vary", "election_timeout=300ms,1s,3s", "--seeds", "10"]);
    assert!(
        text.contains("less than five heartbeats") && text.contains("lowest with election_timeout=1s"),
        "{text}"
    );
    assert!(
        run_experiment("kill.json", "consul", &["--set", "election_timeout=1500ms"])
            .contains("raft_multiplier")
    );
}

#[test]
fn explanation_of_an_outage_names_the_backoff() {
    let bound = r#"expect=[{"measured": {"what": "longest_outage", "at_most": "1s"}}]"#;
    let (tcp, restart) = ("waiting for TCP to retransmit", "has yet to reach a restarted node");
    for (file, settings, cause) in [
        ("network-down", ["preset=etcd", "seed=1"], tcp),
        ("cut-link", ["preset=etcd", "clients[0].node=n2"], tcp),
        ("consul-rolling-restart", ["timeline[1].for=14500ms", "election_timeout=10s"], restart),
    ] {
        let path = format!("{EXPERIMENTS}/{file}.json");
        let text = unwrapped(&stdout(&whitewater(&[
            "why",
            &path,
            "--set",
            settings[0],
            "--set",
            settings[1],
            "--set",
            bound,
        ])));
        assert!(text.contains(cause), "{text}");
    }
}

#[test]
fn retries_do_not_count_as_commits() {
    // There is time for 40 requests, and those during the stall are sent many times.
    let settings = [
        "run_for=8s",
        r#"clients=[{"count": 1, "every": "200ms", "reads": 0, "timeout": "200ms", "node": "n1"}]"#,
        r#"timeline[1]={"at": "2s", "do": {"stall_disk": {"node": "all"}}, "for": "2s"}"#,
        r#"expect=[{"committed_at_least": 41}]"#,
    ];
    let text = run_experiment("kill.json", "consul", &settings.map(|setting| ["--set", setting]).concat());
    assert!(text.contains("FAILED"), "{text}");
}
