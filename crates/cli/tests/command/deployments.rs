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
    let arguments = ["test", "--set", "preset=consul", "-k", "split-brain", "-k", "deaf-leader"];
    let output = whitewater(&[&arguments[..], &["--report-dir", path_str(&folder)]].concat());
    assert!(output.status.success(), "{}", stdout(&output));
}
