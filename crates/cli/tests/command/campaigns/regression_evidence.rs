//! A regression passes only if its recorded run was repeated, and the check that had failed ran and passed.

use crate::component::{ComponentProject, assert_contains};
use serde_json::{Value, json};

const REGRESSION: &str = "whitewater-regressions/a.json";

fn project(name: &str) -> ComponentProject {
    let project = ComponentProject::new(&format!("evidence-{name}"));
    project.write("whitewater.toml", "system = 'whitewater'\nscenarios = ['mine.json']\n");
    project.write("mine.json", &scenario(json!({ "name": "other" })).to_string());
    std::fs::create_dir(project.path().join("whitewater-regressions")).expect("the folder is new");
    project
}

fn scenario(fields: Value) -> Value {
    let mut scenario = json!({ "version": 1, "name": "a", "nodes": 3, "run_for": "2s", "clients": [{ "count": 1, "every": "100ms" }] });
    for (name, value) in fields.as_object().expect("the fields are an object") {
        scenario[name] = value.clone();
    }
    scenario
}

fn capsule(property: &str, facts: &[&str], fields: Value) -> String {
    let mut capsule = scenario(fields);
    capsule["seed"] = json!(1);
    capsule["seeds"] = json!("fixed");
    capsule["found"] = json!({ "property": property, "step": 9, "digest": "0x1", "facts": facts });
    capsule.to_string()
}

fn test_regressions(project: &ComponentProject, exit: i32) -> String {
    project.run(&["test", "--regressions"], exit)
}

#[test]
fn saved_stall_fails_although_it_has_an_excuse_now() {
    let project = project("stall");
    let lost_quorum = json!({ "timeline": [{ "at": "1s", "do": { "crash": { "node": ["n1", "n2"] } }, "standing": true }] });
    project.write("plain.json", &scenario(lost_quorum.clone()).to_string());
    assert_contains(&project.run(&["run", "plain.json"], 0), "recovery not checked");
    project.write(REGRESSION, &capsule("progress", &[], lost_quorum.clone()));
    assert_contains(&test_regressions(&project, 3), "still reproduces");

    // This capsule has the words of the stall, and another seed changes its numbers.
    let reproduced = "reports/reproduced/regression-a.json";
    project.run(&["replay", reproduced], 3);
    project.run(&["run", reproduced], 0);
    project.write(REGRESSION, &project.read(reproduced).replace("\"seed\": 1,", "\"seed\": 2,"));
    test_regressions(&project, 3);

    project.write(
        REGRESSION,
        &capsule("progress", &["cluster did not recover: n3 did not catch up"], lost_quorum),
    );
    assert_contains(&test_regressions(&project, 3), "0 regressions passed, 0 failed, 1 inconclusive");
}

#[test]
fn saved_stall_that_stalls_in_another_way_fails_differently() {
    let project = project("other-stall");
    let no_time_to_elect = json!({ "run_for": "10ms", "settle_within": "10ms" });
    for (saved, before) in [
        (
            "cluster did not recover within 7s: there is no leader, although {n1, n2} are up and connected",
            None,
        ),
        ("not within 6.000s: nobody leads, although n1 n2 are up and hear each other", None),
        ("words that no release has used", None),
        ("cluster did not recover within 7s: no elected leader lasts", Some("leaders keep changing")),
        (
            "cluster did not recover within 7s: leader n1 is idle but n3 did not catch up",
            Some("a node does not catch up"),
        ),
        (
            "not within 6.000s: n1 leads and answers no new request",
            Some("the leader does not complete requests"),
        ),
        ("read did not complete within 7s: n1 has not answered", Some("read did not complete")),
    ] {
        project.write(REGRESSION, &capsule("progress", &[saved], no_time_to_elect.clone()));
        let expected = before.map_or("still reproduces".to_owned(), |before| {
            format!("fails differently (before: {before}; now: no leader)")
        });
        assert_contains(&test_regressions(&project, 3), &expected);
    }
}

#[test]
fn regression_whose_check_does_not_run_is_inconclusive() {
    let project = project("unchecked");
    for (options, exit, expected) in
        [(json!({}), 3, "0 failed, 1 inconclusive"), (json!({ "pre_vote": 1 }), 0, "1 regression passed")]
    {
        project.write(
            REGRESSION,
            &capsule("pre_vote_by_the_rule", &[], json!({ "system": { "whitewater": options } })),
        );
        assert_contains(&test_regressions(&project, exit), expected);
    }
}

#[test]
#[ignore = "slow"]
fn regression_of_an_edited_scenario_is_judged_by_the_current_expectations() {
    let project = project("edited");
    let crash = json!([{ "at": "1s", "do": { "crash": { "node": "leader" } } }]);
    let bound = |time: &str| json!({ "measured": { "what": "longest_outage", "at_most": time } });
    let write = |fields: Value| project.write("mine.json", &scenario(fields).to_string());
    write(json!({ "timeline": crash, "expect": [bound("100ms")] }));
    // The word is in the name of the file, but not in that of the scenario.
    project.run(&["test", "-k", "mine", "--profile", "ci", "--budget", "1"], 3);
    write(
        json!({ "timeline": crash, "expect": [{ "leader_within": "1s" }, bound("100000us")], "measure": ["terms"] }),
    );
    assert_contains(&test_regressions(&project, 3), "still reproduces");
    project.run(&["test", "--regressions", "--set", "network.loss=0.01"], 3);
    for edited in
        [json!({ "timeline": crash, "expect": [bound("5s")] }), json!({ "expect": [bound("100ms")] })]
    {
        write(edited);
        let text = project.run(&["test", "--regressions", "-v"], 0);
        assert_contains(&text, "its scenario has changed");
        assert_contains(&text, "1 regression passed, 0 failed");
    }
    for missed in [bound("90ms"), bound("110ms"), json!({ "never": "term >= 2" })] {
        write(json!({ "timeline": crash, "expect": [missed] }));
        assert_contains(&test_regressions(&project, 3), "of its edited scenario");
    }
}

#[test]
#[ignore = "slow"]
fn regression_is_judged_as_its_scenario_is() {
    let crash = json!([{ "at": "1s", "do": { "crash": { "node": "leader" } } }]);
    let median = json!({ "measured": { "what": "failover_time", "percent": 50, "at_most": "1s" } });
    let tight_median = json!({ "measured": { "what": "failover_time", "percent": 50, "at_most": "1ms" } });
    // One seed cannot miss a percentile, and a higher limit is the advice for a stall.
    for (name, before, after) in [
        (
            "percentile",
            json!({ "expect": [median, { "never": "term > 1" }] }),
            json!({ "expect": [tight_median] }),
        ),
        ("raised-limit", json!({ "settle_within": "10ms" }), json!({ "settle_within": "10s" })),
        ("removed-limit", json!({ "settle_within": "10ms" }), json!({})),
    ] {
        let project = project(name);
        for (mut fields, exit) in [(before, 3), (after, 0)] {
            fields["timeline"] = crash.clone();
            project.write("mine.json", &scenario(fields).to_string());
            if exit != 0 {
                project.run(&["test", "-k", "mine", "--budget", "30000", "--no-shrink"], 3);
            }
            test_regressions(&project, exit);
            let (_, text) = project.try_run(&["fuzz", "mine.json", "--seed", "99", "--no-shrink"]);
            assert_eq!(text.contains(" reproduced"), exit != 0, "{name}: {text}");
        }
    }
}

#[test]
fn missed_bound_that_no_known_failure_can_accept_keeps_its_regression_failing() {
    let project = project("bound");
    let fields = json!({
        "timeline": [{ "at": "1s", "do": { "crash": { "node": "leader" } } }],
        "expect": [{ "measured": { "what": "longest_outage", "at_most": "10ms" } }],
    });
    project.write("mine.json", &scenario(fields).to_string());
    project.run(&["test", "-k", "mine", "--budget", "1"], 3);
    let entry = "progress: unmet `longest outage p100 at most 10.0ms` in a";
    let text = project.run(&["test", "--regressions", "--known-failure", entry], 3);
    assert!(!text.contains("[[known_failure]]"), "{text}");
}

#[test]
fn faults_outside_the_model_leave_nearby_schedules_and_are_named_on_the_result_line() {
    let project = project("model");
    for (crash_leaves, is_named) in [("some", false), ("any", true)] {
        let fields = json!({ "run_for": "300ms", "disk": { "crash_leaves": crash_leaves } });
        project.write(REGRESSION, &capsule("log_matching", &[], fields));
        let text = project.run(&["test", "--regressions", "-v"], 0);
        assert_contains(&text, " nearby schedules)");
        let result_line = text.lines().last().unwrap();
        assert_eq!(
            result_line.contains("fewer attempts than usual (nearby schedules leave out"),
            is_named,
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn shrinking_drops_the_faults_outside_the_model_that_are_not_needed() {
    let project = project("shrunk");
    let mut failure_count = 0;
    for bug in ["install-drops-tail", "skips-replay", "cuts-tail-apart", "counts-unsynced-self"] {
        for seed in 1..=12 {
            // With so little work, the other passes leave most of the run as it is.
            let command =
                format!("shrink campaign/disorder --seed {seed} --bug {bug} --budget 10000 -o small.json");
            _ = std::fs::remove_file(project.path().join("small.json"));
            project.try_run(&Vec::from_iter(command.split(' ')));
            if !project.path().join("small.json").exists() {
                continue;
            }
            failure_count += 1;
            let small: Value = project.read("small.json").parse().unwrap();
            let mut ordered = small.clone();
            ordered["disk"]["crash_leaves"] = json!("some");
            let mut without_jumps = small.clone();
            for list in ["/timeline", "/chaos/0/pick"] {
                if let Some(actions) = without_jumps.pointer_mut(list).and_then(Value::as_array_mut) {
                    actions.retain(|action| action["do"]["jump"].is_null() || action["weight"] == 0);
                }
            }
            for (is_left, restricted) in
                [(small["disk"]["crash_leaves"] == "any", ordered), (without_jumps != small, without_jumps)]
            {
                // As a scenario, a capsule fails once its violation is gone.
                project.write("restricted.json", &restricted.to_string());
                assert!(!is_left || project.try_run(&["run", "restricted.json"]).0 != 0, "{bug}: {small}");
            }
        }
    }
    assert!(failure_count >= 10, "{failure_count}");
}

/// Commit 2fc5b1f0 saved these for generated scenarios. The file `bug` names the planted bug, if there was one.
#[test]
#[ignore = "slow"]
fn regressions_of_an_earlier_release_still_fail() {
    let reports = project("released");
    let samples =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released_regressions")).unwrap();
    let folders = Vec::from_iter(samples.map(|sample| sample.unwrap().path()));
    assert!(folders.len() >= 20, "{folders:?}");
    for folder in folders {
        let bug = std::fs::read_to_string(folder.join("bug"));
        let project_file = folder.join("project.toml");
        let mut arguments = vec![
            "test",
            "--regressions",
            "--report-dir",
            "reports",
            "--project",
            project_file.to_str().unwrap(),
        ];
        arguments.extend(bug.iter().flat_map(|bug| ["--bug", bug.trim()]));
        let (_, text) = reports.try_run(&arguments);
        assert!(text.contains(": 0 regressions passed, 1 failed"), "{}: {text}", folder.display());
    }
}
