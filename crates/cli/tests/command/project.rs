//! Tests of the project file `whitewater.toml`: how it is found and validated, and how each
//! subcommand applies its settings.

use crate::common::{cli_command, stderr, stdout, temp_dir_with};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

const SHORT_SCENARIO: &str =
    r#"{ "version": 1, "name": "brief", "about": "A short run.", "nodes": 3, "run_for": "500ms" }"#;

/// A fake node program that appends each start event to the file "starts", and panics when its
/// first timer fires.
const NODE_SCRIPT: &str = r#"while read -r line; do case "$line" in
    '{"hello"'*) touch started; echo '{"name":"mine","options":["patience","entries_per_append"]}' ;;
    '{"start"'*) echo "$line" >>starts; echo '{"effects":["set_election_timer"]}' ;;
    '{"timer"'*) echo '{"panic":"no timer"}' ;;
    *) echo '{}' ;;
esac; done"#;

const PROGRAM_SETTING: &str = "program = 'sh raft.sh'\n";

fn create_project(name: &str, project_toml: &str) -> PathBuf {
    let files = [
        ("whitewater.toml", project_toml),
        ("raft.sh", NODE_SCRIPT),
        ("scenarios/brief.json", SHORT_SCENARIO),
        (".git", ""),
        ("sub/file", ""),
    ];
    temp_dir_with(&format!("project-{name}"), &files)
}

/// Runs a command line, checks its exit code, and returns standard error followed by standard output.
#[track_caller]
fn assert_exit(folder: &Path, command_line: &str, expected_code: i32) -> String {
    let output = cli_command(&[])
        .args(shlex::split(command_line).expect("valid quoting"))
        .current_dir(folder)
        .output()
        .expect("the command starts");
    let text = stderr(&output) + &stdout(&output);
    assert_eq!(output.status.code(), Some(expected_code), "{command_line}\n{text}");
    text
}

#[track_caller]
fn assert_contains_all(text: &str, substrings: &[&str]) {
    substrings
        .iter()
        .for_each(|substring| assert!(text.contains(substring), "`{substring}` is not in:\n{text}"));
}

/// Returns the options that the fake program received for each node started since the last call,
/// and deletes the file in which the program recorded them.
fn take_node_options(folder: &Path) -> Vec<Value> {
    let start_events = fs::read_to_string(folder.join("starts")).expect("the program recorded its starts");
    fs::remove_file(folder.join("starts")).expect("the program recorded its starts");
    start_events
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("valid JSON")["start"]["options"].clone())
        .collect()
}

/// Returns the arguments of the last `whitewater` command line that the output `text` suggests.
fn suggested_args(text: &str) -> &str {
    text.lines().rev().find_map(|line| line.trim().strip_prefix("whitewater ")).expect("a command is printed")
}

#[test]
fn project_file_lookup_stops_at_the_repository_root() {
    let subfolder = create_project("search", "system = 'noraft'").join("sub");
    assert_contains_all(
        &assert_exit(&subfolder, "run brief", 0),
        &["Using ../whitewater.toml\n", "PASSED noraft"],
    );
    let command_line = "run ../scenarios";
    assert_contains_all(
        &assert_exit(&subfolder, &format!("{command_line} --no-project"), 0),
        &["PASSED built-in Raft"],
    );
    fs::write(subfolder.join(".git"), "gitdir: elsewhere").unwrap();
    assert_contains_all(&assert_exit(&subfolder, command_line, 0), &["PASSED built-in Raft"]);
    assert_contains_all(
        &assert_exit(&subfolder, &format!("{command_line} --project .."), 0),
        &["PASSED noraft"],
    );
    assert_exit(&subfolder, &format!("{command_line} --project missing.toml"), 2);
}

#[test]
#[cfg(unix)]
fn project_file_owned_by_another_user_needs_the_project_flag() {
    let folder = create_project("owner", "build = 'touch built'");
    // Only root can change a file's owner.
    if std::os::unix::fs::chown(folder.join("whitewater.toml"), Some(54_321), None).is_ok() {
        assert_contains_all(&assert_exit(&folder, "run brief", 2), &["belongs to another user"]);
        assert!(!folder.join("built").exists());
    }
    assert_exit(&folder, "run brief --project whitewater.toml", 0);
    assert!(folder.join("built").exists());
}

#[test]
fn project_file_errors_have_locations_in_any_encoding() {
    let project_toml = "progam = 'a'\n[options]\na = []\nb = { min = 2, max = 1 }\nc = -1\nbuild = 'make'\n\
                [[waiver]]\nproperty = 'persist_before_sent'\nreason = 'r'\n\
                [[waiver]]\nproperty = 'progress'\n\
                [profile.ci]\nbudget = '5m'\n";
    let folder = create_project("errors", project_toml);
    let text = assert_exit(&folder, "check", 2);
    let locations: Vec<_> =
        text.lines().filter_map(|line| line.trim().strip_prefix("--> whitewater.toml:")).collect();
    assert_eq!(locations, ["1:1", "3:5", "4:5", "5:5", "6:1", "8:12", "10:1", "13:10"], "{text}");
    assert_contains_all(
        &text,
        &["mean `program`?", "mean `persist_before_send`?", "missing key `reason`", "move `build`"],
    );
    let bom_crlf_text = format!("\u{feff}{}", project_toml.replace('\n', "\r\n"));
    for bytes in
        [bom_crlf_text.encode_utf16().flat_map(u16::to_le_bytes).collect(), bom_crlf_text.into_bytes()]
    {
        fs::write(folder.join("whitewater.toml"), bytes).unwrap();
        assert_eq!(assert_exit(&folder, "check", 2), text);
    }
}

#[test]
fn invalid_project_file_exits_with_2_and_a_hint() {
    for (project_toml, message) in [
        ("program = “a”", "typographic quotes"),
        ("program = 'make && ./a'", "does not run in a shell"),
        ("program = './missing'", "check `program` in whitewater.toml"),
        ("program = 'a'\nsystem = 'b'", "cannot be used together"),
        ("system = 'my-own-raft'", "cargo run --"),
        ("scenarios = ['scenarios', 'gone']", "whitewater.toml:1:27"),
        ("[waiver]", "double brackets"),
        ("options.entries_per_append = [8, 0]", "whitewater.toml:1:30"),
        ("program = 'sh raft.sh'\noptions.pateince = 1", "did you mean `patience`?"),
    ] {
        assert_contains_all(
            &assert_exit(&create_project("refused", project_toml), "run brief", 2),
            &[message],
        );
    }
}

#[test]
fn project_file_options_reach_the_program_in_every_subcommand() {
    let folder = create_project("options", &format!("{PROGRAM_SETTING}options.patience = 7"));
    let commands = [
        ("run brief", 1),
        ("fuzz brief --seed 1 --no-shrink", 1),
        ("why brief", 1),
        ("report brief", 0),
        ("export svg brief", 0),
        ("explore --steps 1", 1),
        ("check", 2),
    ];
    for (command_line, expected_code) in commands {
        assert_exit(&folder.join("sub"), command_line, expected_code);
        assert!(take_node_options(&folder).iter().all(|options| options["patience"] == 7), "{command_line}");
    }
    assert_exit(&folder, "run brief --set system.program.patience=9", 1);
    assert_eq!(take_node_options(&folder)[0], json!({ "patience": 9 }));
    let scenario =
        SHORT_SCENARIO.replace("\"nodes\"", r#""system": { "program": { "patience": 3 } }, "nodes""#);
    fs::write(folder.join("own.json"), scenario).unwrap();
    assert_exit(&folder, "run own.json", 1);
    assert_eq!(take_node_options(&folder)[0], json!({ "patience": 3 }));
}

#[test]
fn option_ranges_and_campaign_options_are_randomized_per_seed() {
    let folder =
        create_project("drawn", &format!("{PROGRAM_SETTING}options.patience = {{ min = 4, max = 5 }}"));
    assert_exit(&folder, "run campaign/default --seeds 12 -j1", 1);
    let node_options = take_node_options(&folder);
    for (name, value) in
        [("patience", 4), ("patience", 5), ("entries_per_append", 1), ("entries_per_append", 8)]
    {
        assert!(node_options.iter().any(|options| options[name] == value), "{name} is never {value}");
    }
    assert_contains_all(&assert_exit(&folder, "run campaign/leases", 2), &["this scenario needs `lease_"]);
    let folder = create_project("disabled", "options.lease_reads = false");
    assert_contains_all(
        &assert_exit(&folder, "run campaign/leases", 2),
        &["which whitewater.toml turns off"],
    );
}

#[test]
fn assuming_ordered_links_is_equivalent_to_an_in_order_network() {
    let folder = create_project("ordered", "assume.ordered_links = true");
    let export_trace = |flags: &str| {
        assert_exit(&folder, &format!("export ndjson brief -q --set network.duplicate=0.5 {flags}"), 0)
    };
    assert_eq!(export_trace(""), export_trace("--no-project --set network.in_order=true"));
    assert_eq!(export_trace("--set network.in_order=false"), export_trace("--no-project"));
    assert_ne!(export_trace(""), export_trace("--no-project"));
}

#[test]
fn project_options_limit_the_restarts_of_built_in_scenarios() {
    let folder = create_project("restart-options", "options.pre_vote = 0");
    for scenario in ["process/rolling-options", "campaign/operations"] {
        let sends_pre_vote = |flags: &str| {
            let trace =
                |seed| assert_exit(&folder, &format!("export ndjson {scenario} --seed {seed} -q {flags}"), 0);
            (1..=5).any(|seed| trace(seed).contains("PreVote"))
        };
        assert_eq!([sends_pre_vote(""), sends_pre_vote("--no-project")], [false, true], "{scenario}");
    }
}

#[test]
fn test_says_why_it_skips_the_operations_campaign() {
    let output = assert_exit(&create_project("operations", ""), "test -k first-leader --budget 1 -v", 0);
    assert_contains_all(&output, &["suite/operations skipped", "`Ability::DetectsEmptyDisk`"]);
    let output = assert_exit(&create_project("operations-by-name", ""), "fuzz suite/operations", 2);
    assert_contains_all(&output, &["needs detection of an empty or outdated disk"]);
}

#[test]
fn assuming_ordered_writes_disables_reordering_of_unsynced_writes() {
    let folder = create_project("ordered-writes", "assume.ordered_writes = true");
    let export_trace =
        |flags: &str| assert_exit(&folder, &format!("export ndjson suite/disorder --seed 3 -q {flags}"), 0);
    assert!(export_trace("") == export_trace("--no-project --set disk.crash_leaves=some"));
    assert!(export_trace("") != export_trace("--no-project"));
    assert_contains_all(
        &assert_exit(&folder, "test -k disorder --budget 1 -v", 0),
        &["not tested: reordering of unsynced writes"],
    );
}

#[test]
fn ordered_writes_is_suggested_only_if_the_run_passes_with_it() {
    let folder = create_project("ordered-writes-advice", "");
    let failure_output = |bug: &str| {
        assert_exit(
            &folder,
            &format!("fuzz suite/disorder --bug {bug} --seeds 500 --fail-fast --no-shrink"),
            1,
        )
    };
    assert_contains_all(&failure_output("writes-entries-apart"), &["`ordered_writes = true`"]);
    let output = assert_exit(&folder, "run suite/disorder --bug forgets-vote", 1);
    assert!(!output.contains("ordered_writes"), "{output}");
}

/// A fake node program that writes two entries in one record, and panics if it finds only one.
const BATCH_SCRIPT: &str = r#"while read -r line; do case "$line" in
    '{"hello"'*) echo '{"name":"batch"}' ;;
    *'"log":[]'*) echo '{"effects":[{"write":{"term":1,"from":1,"entries":[{"term":1},{"term":1}]}},"sync"],'\
        '"state":{"role":"follower","term":1,"commit_index":0,"last_applied":0}}' ;;
    *'"log":[{"term":1}]'*) echo '{"panic":"half a batch"}' ;;
    *) echo '{}' ;;
esac; done"#;

const CRASH_SCENARIO: &str = r#"{ "version": 1, "name": "crash", "about": "A crash during an fsync.", "nodes": 1,
    "run_for": "50ms", "settle": false, "disk": { "sync": "10ms" },
    "timeline": [{ "at": "5ms", "do": { "crash": { "node": "n1" } }, "for": "5ms" }] }"#;

#[test]
fn denying_atomic_writes_is_equivalent_to_partial_writes() {
    let folder = create_project("partial-writes", "assume.atomic_writes = false");
    let export_trace =
        |flags: &str| assert_exit(&folder, &format!("export ndjson suite/disorder --seed 6 -q {flags}"), 0);
    let (partial_trace, atomic_trace) = (export_trace(""), export_trace("--no-project"));
    assert!(partial_trace.contains(r#""what":"partial_write""#) && !atomic_trace.contains("partial_write"));
    assert!(partial_trace == export_trace("--no-project --set disk.partial_writes=true"));
    assert!(atomic_trace == export_trace("--set disk.partial_writes=false"));
    fs::write(folder.join("whitewater.toml"), "assume.atomic_writes = true").unwrap();
    assert!(atomic_trace == export_trace(""));
}

#[test]
fn program_that_relies_on_atomic_writes_fails_only_without_that_assumption() {
    let files =
        [("whitewater.toml", PROGRAM_SETTING), ("raft.sh", BATCH_SCRIPT), ("crash.json", CRASH_SCENARIO)];
    let folder = temp_dir_with("project-atomic-writes", &files);
    assert_exit(&folder, "fuzz crash.json --seeds 20", 0);
    fs::write(folder.join("whitewater.toml"), format!("{PROGRAM_SETTING}assume.atomic_writes = false"))
        .unwrap();
    let text = assert_exit(&folder, "fuzz crash.json --seeds 20", 1);
    assert_contains_all(
        &text,
        &["half a batch", "shrunk", "n1    crashes: a partial write stops after entry 1"],
    );
    // The shrunk capsule records the setting, so it fails without the project's assumption.
    fs::write(folder.join("whitewater.toml"), PROGRAM_SETTING).unwrap();
    let trace = assert_exit(&folder, &format!("{} --trace full", suggested_args(&text)), 1);
    assert_contains_all(&trace, &["partial write: stops after entry 1, with 1 entry unwritten"]);
}

#[test]
fn shrinking_turns_off_partial_writes_that_the_failure_does_not_need() {
    let folder = create_project("unneeded-partial-writes", "assume.atomic_writes = false");
    let text = assert_exit(&folder, "fuzz suite/disorder --bug forgets-vote --seeds 200 --fail-fast", 1);
    let capsule_path = suggested_args(&text).rsplit(' ').next().unwrap();
    let capsule = fs::read_to_string(folder.join(capsule_path)).unwrap();
    assert!(capsule.contains("shrunk_from") && !capsule.contains("partial_writes"), "{capsule}");
}

#[test]
fn saved_failure_keeps_its_options_after_the_project_file_changes() {
    let folder = create_project("capsule", &format!("{PROGRAM_SETTING}options.patience = 7"));
    let subfolder = folder.join("sub");
    let text = assert_exit(&subfolder, "fuzz brief --seed 1 --no-shrink", 1);
    assert_contains_all(&text, &["FAILED program `sh raft.sh`", "whitewater replay ../reports/failures/"]);
    fs::write(
        folder.join("whitewater.toml"),
        format!("{PROGRAM_SETTING}options.patience = 8\nassume.ordered_links = true"),
    )
    .unwrap();
    assert_exit(&subfolder, suggested_args(&text), 1);
    assert!(take_node_options(&folder).iter().all(|options| options["patience"] == 7));
}

#[test]
fn replay_command_printed_by_merge_includes_the_project_file_flag() {
    let folder = create_project("merge", PROGRAM_SETTING);
    fs::rename(folder.join("whitewater.toml"), folder.join("my file.toml")).unwrap();
    for flags in ["one", "shards/1 --shard 1/2", "shards/2 --shard 2/2"] {
        assert_exit(
            &folder,
            &format!("fuzz brief --seeds 2 --no-shrink --project 'my file.toml' --report-dir {flags}"),
            1,
        );
    }
    let text = assert_exit(&folder, "merge shards", 1);
    assert_contains_all(
        &text,
        &["FAILED program `sh raft.sh`", "whitewater --project 'my file.toml' replay"],
    );
    assert_exit(&folder, suggested_args(&text), 1);
    let read_summary =
        |report_dir: &str| fs::read_to_string(folder.join(report_dir).join("latest/summary.json")).unwrap();
    assert_eq!(read_summary("reports"), read_summary("one"));
}

#[test]
fn external_program_is_built_and_started_only_when_it_is_tested() {
    let waiver = "[[waiver]]\nproperty = 'persist_before_send'\nreason = 'Only for my Raft.'";
    let folder = create_project("unused", &format!("{PROGRAM_SETTING}build = 'touch built'\n{waiver}"));
    let text = assert_exit(&folder, "fuzz brief --seed 1 --no-shrink --bug forgets-vote", 1);
    assert_contains_all(&text, &["note: not using whitewater.toml", "FAILED built-in Raft"]);
    assert_exit(&folder, suggested_args(&text), 1);
    assert_exit(&folder, "test -k small --budget 1 --no-shrink --bug forgets-vote", 1);
    assert!(folder.join("reports/regressions").exists() && !folder.join("whitewater-regressions").exists());
    assert_exit(&folder, "merge reports/latest --report-dir merged", 1);
    for command_line in ["run brief --system noraft", "list scenarios", "new other", "report reports"] {
        assert_exit(&folder, command_line, 0);
    }
    assert!(!folder.join("built").exists() && !folder.join("started").exists());
    assert_contains_all(
        &assert_exit(&folder, "run brief --program 'sh ./raft.sh'", 1),
        &["--program 'sh ./raft.sh'"],
    );
    assert!(folder.join("built").exists() && folder.join("started").exists());
}

#[test]
fn failed_build_or_invalid_project_file_marks_the_last_report_interrupted() {
    for (project_toml, message) in
        [("build = 'echo broken && false'", "the build failed"), ("bild = 1", "unknown key")]
    {
        let folder = create_project("stale-result", "system = 'whitewater'\nbuild = 'false'");
        assert_exit(&folder, "fuzz brief --seed 1 --no-build", 0);
        fs::write(folder.join("whitewater.toml"), project_toml).unwrap();
        assert_contains_all(&assert_exit(&folder.join("sub"), "test", 2), &[message]);
        assert_contains_all(
            &fs::read_to_string(folder.join("reports/latest/summary.md")).unwrap(),
            &["INTERRUPTED"],
        );
    }
}

#[cfg(unix)]
#[test]
fn build_script_fails_if_any_of_its_lines_fails() {
    for build_script in
        ["false", "false && true", "false; true", "true\n# a comment\n\nif true; then\nfalse\ntrue\nfi"]
    {
        let folder = create_project("build-lines", &format!("build = '''\n{build_script}\ntouch built\n'''"));
        assert_contains_all(&assert_exit(&folder, "run brief", 2), &["the build failed"]);
        assert!(!folder.join("built").exists(), "{build_script}");
    }
}

#[cfg(unix)]
#[test]
fn multi_line_build_setting_runs_as_one_shell_script() {
    let script = "cd sub\nword=a\nfalse || true\nfor n in 1 2\ndo\necho $word$n \\\n  b\ndone >out &&\n\
                  cat >>out <<END\nc\nd\nEND\necho 'e\nf' >>out # the end";
    let folder = create_project("build-script", &format!("build = '''\n{script}\n'''"));
    assert_exit(&folder, "run brief", 0);
    assert_eq!(fs::read_to_string(folder.join("sub/out")).unwrap(), "a1 b\na2 b\nc\nd\ne\nf\n");
}

#[test]
fn unused_project_file_in_a_subfolder_is_an_error() {
    let files =
        [(".git", ""), ("services/my raft/whitewater.toml", PROGRAM_SETTING), ("brief.json", SHORT_SCENARIO)];
    let folder = temp_dir_with("project-below", &files);
    let quoted_path =
        format!("'{}'", Path::new("services").join("my raft").join("whitewater.toml").display());
    fs::write(folder.join("services/my raft/own.json"), SHORT_SCENARIO).unwrap();
    assert_exit(&folder, "run brief.json", 0);
    for command_line in ["test -q -k reads --budget 1", "fuzz suite/small --seed 1", "run services/my\\ raft"]
    {
        assert_contains_all(&assert_exit(&folder, command_line, 2), &[&format!("--project {quoted_path}")]);
        for flag in ["--no-project", "--system noraft"] {
            assert_exit(&folder, &format!("{command_line} {flag}"), 0);
        }
    }
    assert_exit(&folder, "test --project whitewater.toml", 2);
}

#[cfg(unix)]
#[test]
fn previous_passing_report_is_removed_even_when_the_disk_is_full() {
    let folder = create_project("full-disk", "");
    assert_exit(&folder, "fuzz brief --seed 1 --report-dir shard", 0);
    for command_line in ["fuzz brief --seed 1", "test -k reads --budget 1", "merge shard"] {
        for format in ["json", "junit"] {
            let command_line = format!("{command_line} --format {format} -o result");
            assert_exit(&folder, &command_line, 0);
            let output = crate::common::command_with_ulimit("-f 0", &Vec::from_iter(command_line.split(' ')))
                .current_dir(&folder)
                .output()
                .unwrap();
            assert_eq!(output.status.code(), Some(74), "{command_line}: {output:?}");
            let summaries =
                ["summary.json", "summary.md", "junit.xml"].map(|name| format!("reports/latest/{name}"));
            for file in summaries.iter().map(String::as_str).chain(["result"]) {
                assert!(!folder.join(file).exists(), "{command_line}: {file}");
            }
        }
    }
}

#[test]
fn creating_a_project_appends_to_an_existing_gitignore() {
    let folder = temp_dir_with("project-new", &[("mine/.gitignore", "__pycache__\r\n*.log")]);
    assert_exit(&folder, "new mine --language python", 0);
    let read_file = |file: &str| fs::read_to_string(folder.join("mine").join(file)).unwrap();
    assert_eq!(read_file(".gitignore"), "__pycache__\r\n*.log\r\n/reports\r\n");
    assert_contains_all(&read_file("whitewater.toml"), &["\nprogram = \"python3 raft.py\"\n"]);
}

#[test]
fn project_file_examples_in_the_manual_are_valid() {
    let manual_page = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../whitewater/docs/reference/project-file.md"
    ))
    .unwrap();
    for toml_block in manual_page.split("```toml\n").skip(1) {
        let folder = create_project("manual", toml_block.split_once("```").unwrap().0);
        assert_contains_all(&assert_exit(&folder, "list scenarios scenarios", 0), &["Using whitewater.toml"]);
    }
}

#[test]
fn suite_scenario_has_the_same_digest_when_run_on_its_own() {
    let folder =
        create_project("same-run", "options.entries_per_append = [3, 5]\nassume.ordered_links = true");
    let digest_of = |line: &str| {
        assert_exit(&folder, &format!("{line} --format json -o result"), 0);
        let result: Value = serde_json::from_slice(&fs::read(folder.join("result")).unwrap()).unwrap();
        result["scenarios"][0]["digest"].clone()
    };
    let suite_digest = digest_of("test -k small --budget 1 --first-seed 7");
    assert_eq!(suite_digest, digest_of("run suite/small --seed 7"));
    assert_ne!(suite_digest, digest_of("run suite/small --seed 7 --no-project"));
    let text = assert_exit(&folder, "run suite -k small -k leases --system noraft --no-project", 0);
    assert_contains_all(&text, &["PASS suite/small", "SKIP suite/leases"]);
    assert_contains_all(&assert_exit(&folder, "run suite/smal", 2), &["did you mean `suite/small`?"]);
}

#[test]
fn merge_rejects_shards_if_the_program_has_since_been_edited() {
    let folder = create_project("stale", PROGRAM_SETTING);
    for shard in 1..=2 {
        assert_exit(
            &folder,
            &format!("fuzz brief --seeds 2 --no-shrink --shard {shard}/2 --report-dir shards/{shard}"),
            1,
        );
    }
    assert_exit(&folder, "merge shards", 1);
    assert_exit(&folder, "fuzz brief --seeds 1 --no-shrink --shard 1/1 --report-dir only", 1);
    assert_exit(&folder, "merge only", 1);
    fs::write(folder.join("raft.sh"), format!("{NODE_SCRIPT} # edited")).unwrap();
    assert_contains_all(&assert_exit(&folder, "merge only", 2), &["raft.sh has changed"]);
    assert_contains_all(&assert_exit(&folder.join("sub"), "merge ../shards", 2), &["raft.sh has changed"]);
    assert_exit(&folder, "merge shards --no-project", 1);
}

#[test]
fn suite_fails_if_a_known_failure_ends_every_run() {
    let folder = create_project("all-known", &format!("{PROGRAM_SETTING}regressions = 'kept'"));
    let command_line = "test -k brief --budget 1 --no-shrink";
    assert_contains_all(&assert_exit(&folder, command_line, 2), &["no such folder"]);
    fs::create_dir(folder.join("kept")).unwrap();
    let text = assert_exit(&folder, &format!("{command_line} -v"), 1);
    let known_failure_lines: Vec<&str> =
        text.lines().skip_while(|line| !line.contains("[[known")).take(4).collect();
    fs::write(folder.join("whitewater.toml"), PROGRAM_SETTING.to_owned() + &known_failure_lines.join("\n"))
        .unwrap();
    assert_contains_all(
        &assert_exit(&folder, command_line, 3),
        &["a known failure ended every run", "KNOWN: panicked"],
    );
    fs::rename(folder.join("kept"), folder.join("scenarios/kept")).unwrap();
    assert_contains_all(&assert_exit(&folder, command_line, 2), &["is a capsule; move it"]);
}
