use crate::respond;
use crate::setup::LoadedSetup;
use serde_json::{Value, json};
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::recording::indexed_trace::{IndexedTrace, is_sent};
use whitewater_sim::trace::{Record, RecordKind};

const FAULT_FREE_SCENARIO: &str =
    r#"{ "version": 1, "name": "calm", "about": "No faults.", "nodes": 3, "run_for": "2s" }"#;

fn send_request(task: &str, scenario_text: &str, overrides: Value) -> Result<Value, String> {
    let mut setup = json!({ "text": scenario_text, "seed": "", "bug": "", "edits": [] });
    overrides.as_object().into_iter().flatten().for_each(|(key, value)| setup[key] = value.clone());
    respond(json!({ "task": task, "setup": setup }).to_string().as_bytes())
}

fn edit_json(action: &str, record_index: usize, node: u8) -> Value {
    json!({ "after": record_index, "action": action, "node": node, "peer": 1, "lasts_ms": 300 })
}

#[test]
fn run_with_injected_action_is_reproduced_by_its_saved_scenario() {
    let mut digests = vec![send_request("run", FAULT_FREE_SCENARIO, json!({})).unwrap()["digest"].clone()];
    for action in ["crash", "isolate", "cut", "write", "read", "transfer", "timeout"] {
        let edited_runs = (0..3).filter_map(|node| {
            send_request("run", FAULT_FREE_SCENARIO, json!({ "edits": [edit_json(action, 100, node)] })).ok()
        });
        let run = edited_runs.into_iter().find(|run| !digests.contains(&run["digest"])).expect(action);
        assert_eq!(
            send_request("run", run["file"].as_str().unwrap(), json!({})).unwrap()["digest"],
            run["digest"],
            "{action}"
        );
        digests.push(run["digest"].clone());
    }
}

/// Returns the trace of the scenario that a run offers for download.
fn trace_of(run: &Value) -> Vec<Record> {
    let setup = LoadedSetup::new(run["file"].as_str().unwrap(), "", "").unwrap();
    Debugger::from_batch(&setup.batch(), false).unwrap().stop_table().verdict.trace.clone()
}

#[test]
fn message_edit_changes_that_message_and_nothing_before_it() {
    // The forced timeout is an action at the same time as a step, and fixed latencies make steps simultaneous.
    let scenario = FAULT_FREE_SCENARIO.replace(
        r#""2s""#,
        r#""300ms", "settle": false, "network": { "latency": "1ms" },
           "timeline": [{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }]"#,
    );
    let original = trace_of(&send_request("run", &scenario, json!({})).unwrap());
    let sends: Vec<usize> = (0..original.len()).filter(|&index| is_sent(&original[index])).take(10).collect();
    assert_eq!(sends.len(), 10);
    for sent in sends {
        for (action, expected_latencies_ms) in [("drop", &[][..]), ("delay", &[7]), ("duplicate", &[1, 7])] {
            let edits = json!([{ "action": action, "sent": sent, "takes_ms": 7 }]);
            let run = send_request("run", &scenario, json!({ "edits": edits })).unwrap();
            let trace = trace_of(&run);
            let without_actions = |records: &[Record]| -> Vec<Record> {
                records.iter().filter(|record| record.what != RecordKind::Act).copied().collect()
            };
            assert_eq!(without_actions(&trace[..=sent]), without_actions(&original[..sent]), "{edits}");
            let paths = IndexedTrace::new(trace.clone()).message_paths();
            let arrivals = paths.iter().filter(|path| path.sent == sent + 1).filter_map(|path| path.arrived);
            let latencies_ms = arrivals.map(|index| (trace[index].time - original[sent].time) / 1_000_000);
            assert_eq!(Vec::from_iter(latencies_ms), expected_latencies_ms, "{edits}");
        }
        let drop_twice = json!([{ "action": "drop", "sent": sent }, { "action": "drop", "sent": sent + 1 }]);
        let error = send_request("run", &scenario, json!({ "edits": drop_twice })).unwrap_err();
        assert!(error.contains("no effect on this message"), "{error}");
    }
}

#[test]
fn shrunk_failure_replays_with_the_same_violation() {
    let small_scenario =
        whitewater_built_in::ALL.iter().find(|scenario| scenario.name == "campaign/small").unwrap().text;
    for (bug, seed, fails) in
        [("", "324", false), ("", "325", false), ("", "326", false), ("forgets-vote", "326", true)]
    {
        assert_eq!(send_request("fuzz", small_scenario, json!({ "bug": bug, "seed": seed })).unwrap(), fails);
    }
    let shrink_response =
        send_request("shrink", small_scenario, json!({ "bug": "forgets-vote", "seed": "326" })).unwrap();
    assert!(shrink_response["to"].as_u64() < Some(30), "{shrink_response}");
    let run = send_request("run", shrink_response["text"].as_str().unwrap(), json!({ "bug": "votes-twice" }))
        .unwrap();
    assert_eq!((&run["warnings"], &run["file"]), (&json!(""), &shrink_response["text"]));
    assert!(run["page"].as_str().unwrap().contains("two leaders in one term"));
}

#[test]
fn invalid_run_request_returns_an_error_naming_the_cause() {
    for (text, overrides, expected) in [
        (FAULT_FREE_SCENARIO.replace("nodes", "nods"), json!({}), "scenario.json:1:"),
        (FAULT_FREE_SCENARIO.replace("2s", "10000s"), json!({}), "too long for the playground"),
        (FAULT_FREE_SCENARIO.replace('}', r#", "system": "noraft" }"#), json!({}), "only the built-in Raft"),
        (FAULT_FREE_SCENARIO.into(), json!({ "seed": "-1" }), "enter a whole number"),
        (FAULT_FREE_SCENARIO.into(), json!({ "bug": "unknown" }), "`unknown`"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [edit_json("crash", 100, 200)] }), "only 3 nodes"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [edit_json("cut", 100, 1)] }), "two different nodes"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [edit_json("restart", 100, 0)] }), "no effect"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [edit_json("explode", 100, 0)] }), "newer playground"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [{ "action": "delay", "sent": 9 }] }), "incomplete"),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": [{ "action": "drop", "sent": 0 }] }), "No message"),
        (
            FAULT_FREE_SCENARIO.into(),
            json!({ "edits": [{ "action": "drop", "sent": 1 << 30 }] }),
            "No message",
        ),
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": 7 }), "not valid"),
    ] {
        let error = send_request("run", &text, overrides).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
