use crate::respond;
use serde_json::{Value, json};

const NO_FAULTS: &str =
    r#"{ "version": 1, "name": "calm", "about": "No faults.", "nodes": 3, "run_for": "2s" }"#;

fn request(task: &str, text: &str, overrides: Value) -> Result<Value, String> {
    let mut setup = json!({ "text": text, "seed": "", "bug": "", "edits": [] });
    overrides.as_object().into_iter().flatten().for_each(|(key, value)| setup[key] = value.clone());
    respond(json!({ "task": task, "setup": setup, "first": 150, "count": 3 }).to_string().as_bytes())
}

fn edit(action: &str, after: usize, node: u8) -> Value {
    json!({ "after": after, "action": action, "node": node, "peer": 1, "lasts_ms": 300 })
}

#[test]
fn each_edit_changes_the_run_and_its_file_reproduces_it() {
    let mut digests = vec![request("run", NO_FAULTS, json!({})).unwrap()["digest"].clone()];
    for action in ["crash", "isolate", "cut", "write", "read", "transfer"] {
        let edited = (0..3)
            .filter_map(|node| request("run", NO_FAULTS, json!({ "edits": [edit(action, 100, node)] })).ok());
        let run = edited.into_iter().find(|run| !digests.contains(&run["digest"])).expect(action);
        assert_eq!(
            request("run", run["file"].as_str().unwrap(), json!({})).unwrap()["digest"],
            run["digest"],
            "{action}"
        );
        digests.push(run["digest"].clone());
    }
}

#[test]
fn a_failing_seed_shrinks_to_a_capsule_that_replays() {
    let small =
        whitewater_built_in::ALL.iter().find(|scenario| scenario.name == "campaign/small").unwrap().text;
    assert_eq!(request("fuzz", small, json!({})).unwrap(), json!([]));
    assert_eq!(
        request("fuzz", small, json!({ "bug": "forgets-vote" })).unwrap()[2],
        json!({ "seed": 152, "is_unsafe": true })
    );
    let shrunk = request("shrink", small, json!({ "bug": "forgets-vote", "seed": "152" })).unwrap();
    assert!(shrunk["to"].as_u64() < Some(30), "{shrunk}");
    let run = request("run", shrunk["text"].as_str().unwrap(), json!({ "bug": "votes-twice" })).unwrap();
    assert_eq!((&run["warnings"], &run["file"]), (&json!(""), &shrunk["text"]));
    assert!(run["page"].as_str().unwrap().contains("two leaders in one term"));
}

#[test]
fn invalid_input_returns_a_helpful_error() {
    for (text, overrides, expected) in [
        (NO_FAULTS.replace("nodes", "nods"), json!({}), "scenario.json:1:"),
        (NO_FAULTS.replace("2s", "10000s"), json!({}), "too long for the playground"),
        (NO_FAULTS.replace('}', r#", "system": "noraft" }"#), json!({}), "only the built-in Raft"),
        (NO_FAULTS.into(), json!({ "seed": "-1" }), "enter a whole number"),
        (NO_FAULTS.into(), json!({ "bug": "unknown" }), "`unknown`"),
        (NO_FAULTS.into(), json!({ "edits": [edit("crash", 100, 200)] }), "only 3 nodes"),
        (NO_FAULTS.into(), json!({ "edits": [edit("cut", 100, 1)] }), "two different nodes"),
        (NO_FAULTS.into(), json!({ "edits": [edit("restart", 100, 0)] }), "no effect"),
        (NO_FAULTS.into(), json!({ "edits": 7 }), "not valid"),
    ] {
        let error = request("run", &text, overrides).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
