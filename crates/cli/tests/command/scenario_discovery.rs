//! Tests how the CLI finds and reads scenario files: by name, in empty folders, among unrelated
//! files, and in various text encodings.

use crate::common::{
    FAULT_FREE_JSON, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater,
};
use std::fs;
use std::path::Path;
use std::process::Output;

/// Runs the command with `folder` as its working directory.
fn run_in(folder: &Path, args: &[&str]) -> Output {
    cli_command(args).current_dir(folder).output().expect("the command starts")
}

/// Runs the command in `folder` and asserts its exit code. Returns stdout and stderr.
fn assert_exit(folder: &Path, args: &[&str], expected_code: i32) -> (String, String) {
    let output = run_in(folder, args);
    let (printed, messages) = (stdout(&output), stderr(&output));
    assert_eq!(output.status.code(), Some(expected_code), "{args:?}: {printed}{messages}");
    (printed, messages)
}

#[test]
fn built_in_and_new_scenarios_run_in_an_empty_folder() {
    let folder = temp_dir("empty");
    let (report, _) =
        assert_exit(&folder, &["run", "campaign/small", "--seeds", "500", "--bug", "forgets-vote"], 1);
    assert!(
        report.contains("FAIL two leaders in one term (election_safety")
            && report.contains("  breaks figure 2"),
        "{report}"
    );
    assert_exit(&folder, &["new", "a"], 0);
    assert_exit(&folder, &["fuzz", ".", "--seeds", "20"], 0);
    let (report, _) = assert_exit(&folder, &["run", "."], 0);
    assert!(report.contains("PASSED built-in Raft: 1 run passed, 0 failed"), "{report}");
}

#[test]
fn folder_scan_ignores_files_that_are_not_scenarios() {
    let files = [
        ("a.json", FAULT_FREE_JSON),
        ("package.json", r#"{ "name": "x", "version": "1.0.0", "main": "index.js" }"#),
        ("tsconfig.json", "{ \"compilerOptions\": {} } // a comment"),
        (".vscode/settings.json", "{"),
        ("node_modules/x/package.json", "{"),
        ("target/x.json", "{"),
    ];
    let folder = temp_dir_with("mixed-files", &files);
    fs::write(folder.join("b.jsonc"), FAULT_FREE_JSON.replace("calm", "b")).unwrap();
    fs::write(
        folder.join("C.JSON5"),
        "{ version: 1, name: 'c', about: 'It\\'s calm.', nodes: +3, run_for: '1s' }",
    )
    .unwrap();
    assert_exit(&folder, &["fuzz", "a.json", "--seeds", "5"], 0);
    assert_exit(&folder, &["schema", "-o", "scenario.schema.json"], 0);
    for results_file in ["results.json", "results.json"] {
        let (_, messages) = assert_exit(&folder, &["run", ".", "--format", "json", "-o", results_file], 0);
        let ignored_paths_note =
            messages.lines().find(|line| line.starts_with("note: ignored paths")).unwrap();
        for name in ["package.json", "tsconfig.json", "node_modules", "reports", "target", "schema.json"] {
            assert!(ignored_paths_note.contains(name), "{ignored_paths_note}");
        }
        let results_json = fs::read_to_string(folder.join(results_file)).unwrap();
        assert!(
            results_json.contains("\"scenarios\": 3") && results_json.contains("C.JSON5"),
            "{results_json}"
        );
    }
    let (report, _) = assert_exit(&folder, &["run", ".", "-k", "b", "-k", "C"], 0);
    assert!(report.contains("PASSED built-in Raft: 2 runs passed, 0 failed"), "{report}");
    let (_, messages) = assert_exit(&folder, &["run", ".", "--only", "nothing"], 4);
    assert!(messages.contains("with `nothing` in its name"), "{messages}");
    fs::write(folder.join("slip.json"), r#"{ "version": 1, "name": "slip", "node": 3, "run_fr": "1s" }"#)
        .unwrap();
    let (_, messages) = assert_exit(&folder, &["run", "."], 2);
    assert!(messages.contains("did you mean `run_for`?"), "{messages}");
}

#[test]
fn scenario_can_be_selected_by_name_instead_of_path() {
    let folder = temp_dir_with(
        "names",
        &[("scenarios/mine/first.json", FAULT_FREE_JSON), ("beside.json", FAULT_FREE_JSON)],
    );
    for (name, file) in [
        ("first", "scenarios/mine/first.json"),
        ("mine/first", "scenarios/mine/first.json"),
        ("beside", "beside.json"),
        ("split-brain", "partition/split-brain"),
        ("partition/split-brain", "partition/split-brain"),
    ] {
        let (document, _) = assert_exit(&folder, &["run", name, "--format", "json"], 0);
        assert!(document.contains(&format!("\"file\": \"{file}\"")), "{name}: {document}");
    }
    assert!(assert_exit(&folder, &["run", "splitbrain"], 2).1.contains("did you mean `split-brain`?"));
    assert!(assert_exit(&folder, &["list", "scenarios"], 0).0.starts_with("mine/first\n"));
    assert!(assert_exit(&folder, &["list", "scenarios", "built-in"], 0).0.contains("\ncampaign/small\n"));
    let (report, _) = assert_exit(&folder, &["run", "built-in/partition"], 0);
    assert!(report.contains("PASS partition/bridge "), "{report}");
    assert_exit(&folder, &["new", "copy", "--from", "campaign/small"], 0);
    let copied_json = fs::read_to_string(folder.join("copy.json")).unwrap();
    assert!(copied_json.contains(r#""name": "copy""#) && !copied_json.contains("$schema"), "{copied_json}");
    assert_exit(&folder, &["run", "copy"], 0);
}

#[test]
fn summary_or_schema_passed_as_a_scenario_gets_a_specific_error() {
    let folder = temp_dir_with("others", &[("a.json", FAULT_FREE_JSON)]);
    assert_exit(&folder, &["fuzz", "a.json", "--seeds", "2"], 0);
    assert_exit(&folder, &["schema", "-o", "schema.json"], 0);
    for (file, description) in
        [("reports/latest/summary.json", "a campaign summary"), ("schema.json", "a JSON Schema")]
    {
        let (_, messages) = assert_exit(&folder, &["run", file], 2);
        assert!(messages.contains(description) && messages.matches("error").count() == 1, "{messages}");
    }
}

#[test]
fn utf_8_and_utf_16_files_are_read_and_latin_1_is_rejected() {
    let folder = temp_dir("encodings");
    let non_ascii_json = FAULT_FREE_JSON.replace("Nothing", "N\u{f6}thing");
    let utf16_units = || non_ascii_json.encode_utf16();
    let files = [
        ("bom", [&[0xef, 0xbb, 0xbf], non_ascii_json.as_bytes()].concat()),
        ("little", [0xfeff].into_iter().chain(utf16_units()).flat_map(u16::to_le_bytes).collect()),
        ("big", [0xfeff].into_iter().chain(utf16_units()).flat_map(u16::to_be_bytes).collect()),
        ("windows", non_ascii_json.replace('\n', "\r\n").into_bytes()),
    ];
    for (name, bytes) in files {
        let file = folder.join(format!("{name}.json"));
        fs::write(&file, bytes).unwrap();
        let output = whitewater(&["check", path_str(&file)]);
        assert!(
            stdout(&output).contains("N\u{f6}thing happens."),
            "{name}: {}{}",
            stdout(&output),
            stderr(&output)
        );
    }
    let latin_1_bytes: Vec<u8> =
        non_ascii_json.chars().map(|c| u8::try_from(u32::from(c)).unwrap()).collect();
    fs::write(folder.join("latin.json"), latin_1_bytes).unwrap();
    let (_, messages) = assert_exit(&folder, &["check", "latin.json"], 2);
    assert!(messages.contains("Windows-1252") && messages.contains("latin.json:1:"), "{messages}");
}

#[test]
fn missing_arguments_print_an_example_command() {
    for args in [&[][..], &["run"], &["fuzz"], &["check"]] {
        let output = whitewater(args);
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains("whitewater run split-brain"), "{args:?}: {}", stderr(&output));
    }
}
