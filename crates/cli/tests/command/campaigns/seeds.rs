//! Tests of seed selection: scenarios pinned to one seed, scenarios that run with any seed, and
//! expectations that are evaluated across all seeds of a campaign.

use crate::common::{CHAOS_JSON, FAULT_FREE_JSON, path_str, stderr, stdout, temp_dir_with, whitewater};
use serde_json::Value;

#[test]
#[ignore = "slow"]
fn fixed_seed_scenario_runs_once_alongside_a_multi_seed_one() {
    let fixed_seed_json = FAULT_FREE_JSON.replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    let folder = temp_dir_with("both", &[("free.json", FAULT_FREE_JSON), ("story.json", &fixed_seed_json)]);
    let args = ["run", path_str(&folder), "--seeds", "1..20"];
    let output = whitewater(&args);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let printed = stdout(&output);
    assert!(printed.starts_with("PASS free   seeds 1..20\nPASS story  seed 8 (fixed)\n"), "{printed}");
    let document: Value =
        serde_json::from_slice(&whitewater(&[&args[..], &["--format", "json"]].concat()).stdout).unwrap();
    let values_of_field = |field: &str| {
        document["scenarios"].as_array().unwrap().iter().map(|scenario| scenario[field].clone()).collect()
    };
    let (totals, seeds): (Vec<Value>, Vec<Value>) = (values_of_field("total"), values_of_field("seeds"));
    assert_eq!((&totals[0]["runs"], &totals[1]["runs"]), (&20.into(), &1.into()));
    assert_eq!(
        (&seeds[0]["own"], &seeds[1]["own"], &seeds[1]["first"]),
        (&false.into(), &true.into(), &"8".into())
    );
}

#[test]
#[ignore = "slow"]
fn condition_expected_sometimes_passes_if_any_seed_satisfies_it() {
    let scenario_expecting = |condition: &str| {
        FAULT_FREE_JSON.replace("[{ \"leader", &format!("[{{ \"sometimes\": \"{condition}\" }}, {{ \"leader"))
    };
    let run_scenario = |test_name: &str, scenario: &str, extra_args: &[&str]| {
        let folder = temp_dir_with(test_name, &[("a.json", scenario)]);
        let output = whitewater(&[&["run", path_str(&folder), "-v"], extra_args].concat());
        (output.status.code(), stdout(&output))
    };
    let split_vote_json = scenario_expecting("term > 1")
        .replace("\"nodes\"", r#""election_timeout": ["150ms", "170ms"], "nodes""#);
    let (exit_code, printed) = run_scenario("some", &split_vote_json, &["--seeds", "1..60"]);
    assert_eq!(exit_code, Some(0), "{printed}");
    let met_line =
        printed.lines().find(|line| line.contains("sometimes term > 1: met in ")).unwrap_or_default();
    let words: Vec<&str> = met_line.split_whitespace().collect();
    let [.., met_count, "of", "60"] = words[..] else { panic!("{printed}") };
    assert!((1..60).contains(&met_count.parse::<u32>().unwrap()), "some seeds and not all: {printed}");
    let (exit_code, printed) =
        run_scenario("never", &scenario_expecting("count(leaders) > 3"), &["--seeds", "1..20"]);
    assert_eq!(exit_code, Some(3));
    assert!(printed.contains("not met, 20 runs\n  no run met `sometimes count(leaders) > 3`; this coverage goal may need more seeds\n"), "{printed}");
    assert_eq!(run_scenario("one", &scenario_expecting("count(leaders) > 3"), &["--seed", "1"]).0, Some(0));
    let fixed_seed_json = scenario_expecting("count(leaders) > 3")
        .replace("\"nodes\"", r#""seed": 8, "seeds": "fixed", "nodes""#);
    assert_eq!(run_scenario("of-a-story", &fixed_seed_json, &["--seeds", "1..20"]).0, Some(3));
}

#[test]
#[ignore = "slow"]
fn performance_bounds_are_evaluated_across_all_seeds() {
    let folder = temp_dir_with("bounds", &[("a.json", CHAOS_JSON)]);
    let run_with_bound = |upper_bound: &str, extra_args: &[&str]| {
        let bound_override = format!("expect[0].measured.at_most={upper_bound}");
        let args = ["run", path_str(&folder), "-v", "--set", &bound_override];
        let output = whitewater(&[&args[..], extra_args].concat());
        (output.status.code(), stdout(&output))
    };
    let count_metric_lines = |printed: &str| {
        let rows = printed.lines().skip_while(|line| !line.ends_with("worst seed")).skip(1);
        rows.take_while(|line| !line.contains(':')).count()
    };
    let (exit_code, printed) = run_with_bound("9s", &["--seeds", "1..20"]);
    assert_eq!((exit_code, count_metric_lines(&printed)), (Some(0), 3), "{printed}");
    assert!(
        printed.contains("\nPASSED built-in Raft: ")
            && !printed.to_lowercase().contains("liveness")
            && !printed.contains("Recovery checks:"),
        "{printed}"
    );
    let (exit_code, printed) = run_with_bound("1ms", &["--seeds", "1..20"]);
    assert_eq!(exit_code, Some(3));
    assert!(printed.contains("\n  expected election time p99 at most 1.0ms, measured "), "{printed}");
    assert!(
        printed.contains("\nFAIL expectation over all seeds not met, 20 runs\n")
            && printed.contains("--seed 15 --set"),
        "{printed}"
    );
    assert_eq!(run_with_bound("9s", &["--seed", "3"]).0, Some(0));
    let (exit_code, printed) = run_with_bound("1ms", &["--seed", "3"]);
    assert!(
        exit_code == Some(0) && printed.contains("(needs 20 runs): `election time p99 at most 1.0ms`"),
        "{printed}"
    );
    assert_eq!(run_with_bound("1ms", &["--seed", "3", "--set", "expect[0].measured.percent=100"]).0, Some(3));
    let (exit_code, printed) = run_with_bound("1ms", &["--seed", "3", "--set", "min_runs=1"]);
    assert_eq!(exit_code, Some(3), "one seed is judged by its own values: {printed}");
    assert!(printed.contains("\n  Drawn values: nodes = "), "{printed}");
}

#[test]
#[ignore = "slow"]
fn trace_shows_timeline_actions_with_their_scenario_comments() {
    let scenario = FAULT_FREE_JSON.replace(
        "\"expect\"",
        r#""timeline": [
            { "at": "1s", "note": "All is calm." },
            { "when": "leader elected", "after": "1s", "do": { "crash": { "node": "leader" } }, "note": "It falls." },
            { "at": "2500ms", "do": { "restart": { "node": "crashed" } } }], "expect""#,
    );
    let folder = temp_dir_with("told", &[("a.json", &scenario)]);
    let output = whitewater(&["run", path_str(&folder), "--trace", "short"]);
    assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
    let printed = stdout(&output);
    let is_action = |line: &&str| line.contains("  action ") || line.contains("  faults end");
    let action_lines: Vec<&str> = printed.lines().filter(is_action).collect();
    let actions: Vec<&str> = action_lines
        .iter()
        .map(|line| &line[line.find("  action ").or(line.find("  faults")).unwrap() + 2..])
        .collect();
    let (_, node) = actions[1].split_once('(').unwrap();
    let (node, _) = node.split_once(')').unwrap();
    assert!(action_lines[1].contains("[x]") && ["n1", "n2", "n3"].contains(&node), "{printed}");
    let expected = [
        "action 1   All is calm.".to_owned(),
        format!("action 2: crash the leader ({node})   It falls."),
        format!("action 3: restart the crashed nodes ({node})"),
        "faults end; recovery check begins".to_owned(),
    ];
    assert_eq!(actions, expected);
}

#[test]
#[ignore = "slow"]
fn random_seed_range_is_printed_and_reproduces_the_results() {
    let folder = temp_dir_with("random", &[("calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("calm.json");
    let report_dir = folder.join("reports");
    let fuzz_seeds = |seeds: &str| {
        let output =
            whitewater(&["fuzz", path_str(&file), "--seeds", seeds, "--report-dir", path_str(&report_dir)]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        (stdout(&output), stderr(&output))
    };
    let (results, messages) = fuzz_seeds("new");
    let seeds = messages.lines().find_map(|line| line.split_once("--seeds ")).expect("the seeds are told").1;
    assert!(results.contains(&format!("seeds {seeds}\n")) && !seeds.starts_with("1.."), "{seeds}: {results}");
    assert_eq!(fuzz_seeds(seeds).0, results);
}
