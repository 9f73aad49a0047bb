use crate::respond;
use serde_json::{Value, json};

const FAULT_FREE_SCENARIO: &str =
    r#"{ "version": 1, "name": "calm", "about": "No faults.", "nodes": 3, "run_for": "2s" }"#;

fn send_request(task: &str, scenario_text: &str, overrides: Value) -> Result<Value, String> {
    let mut setup = json!({ "text": scenario_text, "seed": "", "bug": "", "edits": [] });
    overrides.as_object().into_iter().flatten().for_each(|(key, value)| setup[key] = value.clone());
    respond(json!({ "task": task, "setup": setup, "first": 150, "count": 3 }).to_string().as_bytes())
}

fn edit_json(action: &str, record_index: usize, node: u8) -> Value {
    json!({ "after": record_index, "action": action, "node": node, "peer": 1, "lasts_ms": 300 })
}

#[test]
fn run_with_injected_action_is_reproduced_by_its_saved_scenario() {
    let mut digests = vec![send_request("run", FAULT_FREE_SCENARIO, json!({})).unwrap()["digest"].clone()];
    for action in ["crash", "isolate", "cut", "write", "read", "transfer"] {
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

#[test]
fn shrunk_failure_replays_with_the_same_violation() {
    let small_scenario =
        whitewater_built_in::ALL.iter().find(|scenario| scenario.name == "campaign/small").unwrap().text;
    assert_eq!(send_request("fuzz", small_scenario, json!({})).unwrap(), json!([]));
    assert_eq!(
        send_request("fuzz", small_scenario, json!({ "bug": "forgets-vote" })).unwrap()[2],
        json!({ "seed": 152, "is_unsafe": true })
    );
    let shrink_response =
        send_request("shrink", small_scenario, json!({ "bug": "forgets-vote", "seed": "152" })).unwrap();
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
        (FAULT_FREE_SCENARIO.into(), json!({ "edits": 7 }), "not valid"),
    ] {
        let error = send_request("run", &text, overrides).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
