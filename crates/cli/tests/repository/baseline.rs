//! Gates every change on the baselines in `.ci/baseline`: no release of the node may serve worse than the last.

use crate::{REPO_ROOT, command_outside_github};
use serde_json::{Value, json};

#[test]
fn both_apis_of_the_node_serve_as_their_baselines_say() {
    for system in ["whitewater", "whitewater-service"] {
        let mut command = command_outside_github(env!("CARGO_BIN_EXE_whitewater"));
        command.args(["test", "--project", &format!(".ci/baseline/{system}.toml"), "-k", "baseline"]);
        command.args([
            "--format",
            "json",
            "--report-dir",
            concat!(env!("CARGO_TARGET_TMPDIR"), "/node-baseline"),
        ]);
        let output = command.current_dir(REPO_ROOT).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
        let result = &report["result"];
        assert!(output.status.success(), "{system}: {}\n{:#}", result["text"], result["baseline"]["worse"]);
        // A gain that is not recorded could be lost again unnoticed.
        for list in ["not_compared", "better"] {
            assert_eq!(result["baseline"][list], json!([]), "{system}: {list}; run `make baseline`");
        }
    }
}
