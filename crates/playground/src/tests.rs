use crate::respond;
use serde_json::{Value, json};

const CALM: &str = r#"{ "version": 1, "name": "calm", "about": "No faults.", "nodes": 3, "run_for": "2s" }"#;

fn ask(task: &str, text: &str, changes: Value) -> Result<Value, String> {
    let mut setup = json!({ "text": text, "seed": "", "bug": "", "edits": [] });
    changes.as_object().into_iter().flatten().for_each(|(key, value)| setup[key] = value.clone());
    respond(json!({ "task": task, "setup": setup, "first": 150, "count": 3 }).to_string().as_bytes())
}

fn edit(action: &str, after: usize, node: u8) -> Value {
    json!({ "after": after, "action": action, "node": node, "peer": 1, "lasts_ms": 300 })
}

#[test]
fn each_change_gives_another_run_whose_file_repeats_it() {
    let mut digests = vec![ask("run", CALM, json!({})).unwrap()["digest"].clone()];
    for action in ["crash", "isolate", "cut", "write", "read", "transfer"] {
        let changed =
            (0..3).filter_map(|node| ask("run", CALM, json!({ "edits": [edit(action, 100, node)] })).ok());
        let run = changed.into_iter().find(|run| !digests.contains(&run["digest"])).expect(action);
        assert_eq!(
            ask("run", run["file"].as_str().unwrap(), json!({})).unwrap()["digest"],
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
    assert_eq!(ask("fuzz", small, json!({})).unwrap(), json!([]));
    assert_eq!(
        ask("fuzz", small, json!({ "bug": "forgets-vote" })).unwrap()[2],
        json!({ "seed": 152, "is_unsafe": true })
    );
    let shrunk = ask("shrink", small, json!({ "bug": "forgets-vote", "seed": "152" })).unwrap();
    assert!(shrunk["to"].as_u64() < Some(30), "{shrunk}");
    let run = ask("run", shrunk["text"].as_str().unwrap(), json!({ "bug": "votes-twice" })).unwrap();
    assert_eq!((&run["warnings"], &run["file"]), (&json!(""), &shrunk["text"]));
    assert!(run["page"].as_str().unwrap().contains("two leaders in one term"));
}

#[test]
fn bad_input_is_explained() {
    for (text, changes, expected) in [
        (CALM.replace("nodes", "nods"), json!({}), "scenario.json:1:"),
        (CALM.replace("2s", "10000s"), json!({}), "too long for the playground"),
        (CALM.replace('}', r#", "system": "noraft" }"#), json!({}), "only the built-in Raft"),
        (CALM.into(), json!({ "seed": "-1" }), "enter a whole number"),
        (CALM.into(), json!({ "bug": "unknown" }), "`unknown`"),
        (CALM.into(), json!({ "edits": [edit("crash", 100, 200)] }), "only 3 nodes"),
        (CALM.into(), json!({ "edits": [edit("cut", 100, 1)] }), "two different nodes"),
        (CALM.into(), json!({ "edits": [edit("restart", 100, 0)] }), "no effect"),
        (CALM.into(), json!({ "edits": 7 }), "not valid"),
    ] {
        let error = ask("run", &text, changes).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
