//! Serialized plans parse back to the same plan, and omit default values.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// Collects all scenario files in a directory tree.
fn collect_scenario_files(folder: &Path, paths: &mut Vec<PathBuf>) {
    for dir_entry in fs::read_dir(folder).expect("the folder of scenarios is there") {
        let path = dir_entry.expect("its entries can be read").path();
        let name = path.to_string_lossy().into_owned();
        if path.is_dir() {
            collect_scenario_files(&path, paths);
        } else if name.ends_with(".json") && !name.ends_with(".schema.json") {
            paths.push(path);
        }
    }
}

fn parse_scenario(text: &str) -> Scenario {
    Scenario::parse("written.json", text).unwrap_or_else(|errors| panic!("{}\n{text}", errors[0]))
}

fn without_sampled_values(plan: Plan) -> Plan {
    Plan { drawn: Vec::new(), ..plan }
}

fn assert_round_trips(plan: Plan) {
    let text = Scenario::format_plan(&plan, None, "It shows something.");
    let reparsed_scenario = parse_scenario(&text);
    assert_eq!(
        without_sampled_values(reparsed_scenario.plan(plan.seed)),
        without_sampled_values(plan),
        "{text}"
    );
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the committed files; the world does not")]
fn plans_of_checked_in_scenarios_survive_serialization_round_trip() {
    let mut paths = Vec::new();
    collect_scenario_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios"), &mut paths);
    assert!(paths.len() > 40, "{paths:?}");
    for path in paths {
        let text = fs::read_to_string(&path).unwrap();
        let scenario = Scenario::parse(&path.to_string_lossy(), &text).unwrap();
        for seed in [1, 2, 3, u64::MAX] {
            assert_round_trips(scenario.plan(seed));
        }
    }
}

/// Covers the parts of the file format that the scenarios checked into the repository do not use.
#[test]
fn every_action_and_expectation_kind_round_trips() {
    let scenario = parse_scenario(
        r#"{ "version": 1, "name": "a", "about": "b", "nodes": 5, "run_for": "9s", "beyond_raft": true,
        "settle": false, "disk": { "crash_leaves": "nothing" },
        "system": { "x": { "some option": 7, "bug": "wrong" } }, "heartbeat": "3ms",
        "network": { "latency": { "lognormal": { "median": "1ms", "p99": "9ms" } }, "loss": 0.123456789,
          "links": [{ "from": "n1", "loss": 0 }, { "to": ["n2", "n3"], "latency": "1ns", "reorder": 1 }] },
        "clock": { "drift": 0.000001, "offset": "1m" }, "start": [{ "node": ["n1", "n5"], "term": 3 }],
        "clients": [{ "count": 1, "every": "1s", "keys": 9, "reads": 0.1, "skew": 0.3, "timeout": "7ms" }],
        "timeline": [
          { "at": "1s", "note": "Only \"words\"." }, { "at": "2s", "do": "ring", "standing": true },
          { "when": "n1.role == leader and not (term > 5 or overtaken)", "do": { "wipe": { "node": "n1" } } },
          { "when": "logs equal", "after": "1us", "do": { "request": { "node": "all", "count": 3 } } },
          { "when": "logs equal", "waits": false, "do": "heal" },
          { "at": "3s", "do": { "partition": { "groups": [["n1", "n2"], "n3"] } }, "for": "1.5ms" },
          { "at": "4s", "do": { "drop": {} } }, { "at": "4s", "do": "release" }, { "at": "4s", "do": "heal" },
          { "at": "4s", "do": { "hold": { "kind": "request_vote_reply", "from": "n1", "term": 2, "nth": 3 } } },
          { "at": "4s", "do": { "delay": { "nth": 2, "takes": "1ms" } }, "for": "2s" },
          { "at": "4s", "do": { "drop": { "kind": "TimeoutNow", "to": "n1" } } },
          { "at": "4s", "do": { "drop": { "from": "leader", "to": ["n1", "n2"], "term": 2, "nth": 3 } } },
          { "at": "4s", "do": { "delay": { "to": "follower", "from_nth": 2, "takes": "1ms" } } },
          { "at": "4s", "do": { "partition": { "groups": "halves" } } },
          { "at": "4s", "do": { "deliver": { "kind": "request_vote", "from": "n1", "nth": 2 } } },
          { "at": "4s", "do": { "duplicate": { "term": 2, "takes": "0s" } } },
          { "at": "4s", "do": { "request": { "node": "n1", "client": 2, "what": { "append": 7 } } } },
          { "at": "4s", "do": { "request": { "node": "n1", "client": 2, "what": "again" } } },
          { "at": "5s", "do": { "drift": { "node": "random", "rate": 0.333333 } } },
          { "at": "5s", "do": { "jump": { "node": "n1", "by": "10m" } } },
          { "at": "5s", "do": { "transfer": { "node": "n1", "to": "candidate" } } },
          { "at": "5s", "do": { "snapshot": { "node": "follower" } } },
          { "at": "5s", "do": { "damage": { "node": "crashed" } } },
          { "at": "5s", "do": { "bridge": { "node": "minority" } } },
          { "at": "5s", "do": { "resume": { "node": "majority" } } },
          { "at": "5s", "do": { "clog": { "node": "candidate", "one_way": "in" } } } ],
        "chaos": [{ "when": "count(leaders) > 1", "after": { "uniform": ["0s", "1ms"] }, "pick": [{ "do": "ring" }] },
            { "every": "1s", "pick": [{ "weight": 0, "do": "heal" },
          { "do": { "crash": { "node": "follower", "after_effects": 2 } }, "for": { "exponential": { "mean": "1s" } } } ] }],
        "measure": ["election_time", "throughput"],
        "expect": [{ "violates": "election_safety" }, { "leader_within": "1s" }, { "committed_at_least": 4 },
          { "never": "down" }, { "measured": { "what": "election_time", "percent": 99, "at_most": "1s" } },
          { "measured": { "what": "throughput", "at_least": 100 } } ] }"#
            .replace("\"never\": \"down\"", "\"never\": \"count(down) > 1\"")
            .as_str(),
    );
    assert_round_trips(scenario.plan(3));
}

#[test]
fn long_initial_log_is_serialized_as_an_entry_count() {
    let scenario_text = r#"{ "version": 1, "name": "a", "about": "b", "nodes": 3, "run_for": "9s",
        "disk": { "crash_leaves": "any" }, "system": { "x": { "bug": "a+b", "n2": { "bug": "c" } } },
        "start": [{ "node": ["n1", "n2"], "term": 254, "log": [1, 2], "entries": { "one_of": [0, 300] } },
            { "node": "n3", "term": 254, "log": [1, 2, 254, 254] }] }"#;
    let plans = (1..20).map(|seed| parse_scenario(scenario_text).plan(seed));
    let log_lengths: BTreeSet<usize> = plans.clone().map(|plan| plan.stored[0].log.len()).collect();
    assert_eq!(log_lengths.into_iter().collect::<Vec<_>>(), [2, 302]);
    for plan in plans {
        assert!(
            Scenario::format_plan(&plan, None, "").len() < 900,
            "{}",
            Scenario::format_plan(&plan, None, "")
        );
        assert_round_trips(plan);
    }
}

#[test]
fn serialized_plan_omits_default_values() {
    let scenario =
        parse_scenario(r#"{ "version": 1, "name": "a", "about": "b", "nodes": 3, "run_for": "9s" }"#);
    let failure = RecordedFailure {
        property: Property::ElectionSafety,
        step: 7,
        time: None,
        digest: 5,
        version: None,
        system: None,
        shrunk_from: None,
        facts: Vec::new(),
        ladder: None,
    };
    let plan = Plan { free: false, ..scenario.plan(4) };
    let text = Scenario::format_plan(&plan, Some(&failure), "Nothing happens.");
    let expected = r#"{
  "version": 1,
  "name": "a",
  "about": "Nothing happens.",
  "nodes": 3,
  "seed": 4,
  "seeds": "fixed",
  "run_for": "9s",
  "found": { "property": "election_safety", "step": 7, "digest": "0x0000000000000005" }
}
"#;
    assert_eq!(text, expected);
    assert_eq!(parse_scenario(&text).recorded_failure(), Some(&failure));
    let other_system = SystemConfig { name: "noraft".to_owned(), ..plan.system.clone() };
    let text = Scenario::format_plan(&Plan { system: other_system, ..plan }, None, "b");
    assert!(text.contains("\n  \"system\": \"noraft\"\n"), "{text}");
}
