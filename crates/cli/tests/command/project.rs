//! The project file: how it is found and validated, and how each command applies it.

use crate::common::{cli_command, stderr, stdout, temp_dir_with};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

const SHORT_SCENARIO: &str =
    r#"{ "version": 1, "name": "brief", "about": "A short run.", "nodes": 3, "run_for": "500ms" }"#;

/// A program that logs its `start` events and panics at its first timer.
const PROGRAM: &str = r#"while read -r line; do case "$line" in
    '{"hello"'*) touch started; echo '{"name":"mine","options":["patience","entries_per_append"]}' ;;
    '{"start"'*) echo "$line" >>starts; echo '{"effects":["set_election_timer"]}' ;;
    '{"timer"'*) echo '{"panic":"no timer"}' ;;
    *) echo '{}' ;;
esac; done"#;

const PROGRAM_TOML: &str = "program = 'sh raft.sh'\n";

fn project(name: &str, toml: &str) -> PathBuf {
    let files = [
        ("whitewater.toml", toml),
        ("raft.sh", PROGRAM),
        ("scenarios/brief.json", SHORT_SCENARIO),
        (".git", ""),
        ("sub/file", ""),
    ];
    temp_dir_with(&format!("project-{name}"), &files)
}

/// Runs a command line, checks its exit code, and returns standard error followed by standard output.
#[track_caller]
fn run(folder: &Path, line: &str, exit: i32) -> String {
    let output = cli_command(&[])
        .args(shlex::split(line).expect("valid quoting"))
        .current_dir(folder)
        .output()
        .expect("the command starts");
    let text = stderr(&output) + &stdout(&output);
    assert_eq!(output.status.code(), Some(exit), "{line}\n{text}");
    text
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "`{part}` is not in:\n{text}"));
}

/// Returns the options of each node started since the last call, and clears the record.
fn take_node_options(folder: &Path) -> Vec<Value> {
    let starts = fs::read_to_string(folder.join("starts")).expect("the program recorded its starts");
    fs::remove_file(folder.join("starts")).expect("the program recorded its starts");
    starts
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("valid JSON")["start"]["options"].clone())
        .collect()
}

/// The arguments of the last command that a report suggests.
fn suggested_args(text: &str) -> &str {
    text.lines().rev().find_map(|line| line.trim().strip_prefix("whitewater ")).expect("a command is printed")
}

#[test]
fn project_file_lookup_stops_at_the_repository_root() {
    let sub = project("search", "system = 'noraft'").join("sub");
    assert_has(&run(&sub, "run brief", 0), &["Using ../whitewater.toml\n", "PASSED noraft"]);
    let line = "run ../scenarios";
    assert_has(&run(&sub, &format!("{line} --no-project"), 0), &["PASSED built-in Raft"]);
    fs::write(sub.join(".git"), "gitdir: elsewhere").unwrap();
    assert_has(&run(&sub, line, 0), &["PASSED built-in Raft"]);
    assert_has(&run(&sub, &format!("{line} --project .."), 0), &["PASSED noraft"]);
    run(&sub, &format!("{line} --project missing.toml"), 2);
}

#[test]
#[cfg(unix)]
fn project_file_owned_by_another_user_needs_the_project_flag() {
    let folder = project("owner", "build = 'touch built'");
    // Only root can change a file's owner.
    if std::os::unix::fs::chown(folder.join("whitewater.toml"), Some(54_321), None).is_ok() {
        assert_has(&run(&folder, "run brief", 2), &["belongs to another user"]);
        assert!(!folder.join("built").exists());
    }
    run(&folder, "run brief --project whitewater.toml", 0);
    assert!(folder.join("built").exists());
}

#[test]
fn project_file_errors_have_locations_in_any_encoding() {
    let toml = "progam = 'a'\n[options]\na = []\nb = { min = 2, max = 1 }\nc = -1\nbuild = 'make'\n\
                [[waiver]]\nproperty = 'persist_before_sent'\nreason = 'r'\n\
                [[waiver]]\nproperty = 'progress'\n\
                [profile.ci]\nbudget = '5m'\n";
    let folder = project("errors", toml);
    let text = run(&folder, "check", 2);
    let locations: Vec<_> =
        text.lines().filter_map(|line| line.trim().strip_prefix("--> whitewater.toml:")).collect();
    assert_eq!(locations, ["1:1", "3:5", "4:5", "5:5", "6:1", "8:12", "10:1", "13:10"], "{text}");
    assert_has(
        &text,
        &["mean `program`?", "mean `persist_before_send`?", "missing key `reason`", "move `build`"],
    );
    let windows = format!("\u{feff}{}", toml.replace('\n', "\r\n"));
    for bytes in [windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), windows.into_bytes()] {
        fs::write(folder.join("whitewater.toml"), bytes).unwrap();
        assert_eq!(run(&folder, "check", 2), text);
    }
}

#[test]
fn invalid_project_file_exits_with_2_and_a_hint() {
    for (toml, message) in [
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
        assert_has(&run(&project("refused", toml), "run brief", 2), &[message]);
    }
}

#[test]
fn options_reach_the_program_in_every_command() {
    let folder = project("options", &format!("{PROGRAM_TOML}options.patience = 7"));
    let commands = [
        ("run brief", 1),
        ("fuzz brief --seed 1 --no-shrink", 1),
        ("why brief", 1),
        ("report brief", 0),
        ("export svg brief", 0),
        ("explore --steps 1", 1),
        ("check", 2),
    ];
    for (line, exit) in commands {
        run(&folder.join("sub"), line, exit);
        assert!(take_node_options(&folder).iter().all(|options| options["patience"] == 7), "{line}");
    }
    run(&folder, "run brief --set system.program.patience=9", 1);
    assert_eq!(take_node_options(&folder)[0], json!({ "patience": 9 }));
    let scenario =
        SHORT_SCENARIO.replace("\"nodes\"", r#""system": { "program": { "patience": 3 } }, "nodes""#);
    fs::write(folder.join("own.json"), scenario).unwrap();
    run(&folder, "run own.json", 1);
    assert_eq!(take_node_options(&folder)[0], json!({ "patience": 3 }));
}

#[test]
fn option_ranges_and_campaign_options_are_randomized_per_seed() {
    let folder = project("drawn", &format!("{PROGRAM_TOML}options.patience = {{ min = 4, max = 5 }}"));
    run(&folder, "run campaign/default --seeds 12 -j1", 1);
    let drawn = take_node_options(&folder);
    for (name, value) in
        [("patience", 4), ("patience", 5), ("entries_per_append", 1), ("entries_per_append", 8)]
    {
        assert!(drawn.iter().any(|options| options[name] == value), "{name} is never {value}");
    }
    assert_has(&run(&folder, "run campaign/leases", 2), &["this scenario needs `lease_"]);
    let folder = project("disabled", "options.lease_reads = false");
    assert_has(&run(&folder, "run campaign/leases", 2), &["which whitewater.toml turns off"]);
}

#[test]
fn ordered_links_equal_the_scenario_setting_and_can_be_overridden() {
    let folder = project("ordered", "assume.ordered_links = true");
    let trace =
        |flags: &str| run(&folder, &format!("export ndjson brief -q --set network.duplicate=0.5 {flags}"), 0);
    assert_eq!(trace(""), trace("--no-project --set network.in_order=true"));
    assert_eq!(trace("--set network.in_order=false"), trace("--no-project"));
    assert_ne!(trace(""), trace("--no-project"));
}

#[test]
fn ordered_writes_is_suggested_and_stops_the_reordering_of_writes() {
    let folder = project("ordered-writes", "assume.ordered_writes = true");
    let trace = |flags: &str| run(&folder, &format!("export ndjson suite/disorder --seed 3 -q {flags}"), 0);
    assert!(trace("") == trace("--no-project --set disk.crash_leaves=some"));
    assert!(trace("") != trace("--no-project"));
    assert_has(
        &run(&folder, "test -k disorder --budget 1", 0),
        &["not tested: reordering of unsynced writes"],
    );
    let failure = |flags: &str| run(&folder, &format!("run suite/disorder --bug forgets-vote {flags}"), 1);
    assert_has(&failure("--no-project"), &["set `ordered_writes = true`"]);
    assert!(!failure("").contains("ordered_writes"));
}

#[test]
fn printed_commands_are_short_and_a_capsule_keeps_its_options() {
    let folder = project("capsule", &format!("{PROGRAM_TOML}options.patience = 7"));
    let sub = folder.join("sub");
    let text = run(&sub, "fuzz brief --seed 1 --no-shrink", 1);
    assert_has(&text, &["FAILED program `sh raft.sh`", "whitewater replay ../reports/failures/"]);
    fs::write(
        folder.join("whitewater.toml"),
        format!("{PROGRAM_TOML}options.patience = 8\nassume.ordered_links = true"),
    )
    .unwrap();
    run(&sub, suggested_args(&text), 1);
    assert!(take_node_options(&folder).iter().all(|options| options["patience"] == 7));
}

#[test]
fn merged_shards_keep_the_program_and_the_project_flag() {
    let folder = project("merge", PROGRAM_TOML);
    fs::rename(folder.join("whitewater.toml"), folder.join("my file.toml")).unwrap();
    for flags in ["one", "shards/1 --shard 1/2", "shards/2 --shard 2/2"] {
        run(
            &folder,
            &format!("fuzz brief --seeds 2 --no-shrink --project 'my file.toml' --report-dir {flags}"),
            1,
        );
    }
    let text = run(&folder, "merge shards", 1);
    assert_has(&text, &["FAILED program `sh raft.sh`", "whitewater --project 'my file.toml' replay"]);
    run(&folder, suggested_args(&text), 1);
    let summary = |root: &str| fs::read_to_string(folder.join(root).join("latest/summary.json")).unwrap();
    assert_eq!(summary("reports"), summary("one"));
}

#[test]
fn commands_that_do_not_run_the_projects_system_neither_build_nor_start_it() {
    let waiver = "[[waiver]]\nproperty = 'persist_before_send'\nreason = 'Only for my Raft.'";
    let folder = project("unused", &format!("{PROGRAM_TOML}build = 'touch built'\n{waiver}"));
    let text = run(&folder, "fuzz brief --seed 1 --no-shrink --bug forgets-vote", 1);
    assert_has(&text, &["note: not using whitewater.toml", "FAILED built-in Raft"]);
    run(&folder, suggested_args(&text), 1);
    run(&folder, "test -k small --budget 1 --no-shrink --bug forgets-vote", 1);
    assert!(folder.join("reports/regressions").exists() && !folder.join("whitewater-regressions").exists());
    run(&folder, "merge reports/latest --report-dir merged", 1);
    for line in ["run brief --system noraft", "list scenarios", "new other", "report reports"] {
        run(&folder, line, 0);
    }
    assert!(!folder.join("built").exists() && !folder.join("started").exists());
    assert_has(&run(&folder, "run brief --program 'sh ./raft.sh'", 1), &["--program 'sh ./raft.sh'"]);
    assert!(folder.join("built").exists() && folder.join("started").exists());
}

#[test]
fn failed_build_or_invalid_file_invalidates_the_passing_report() {
    for (toml, message) in
        [("build = 'echo broken && false'", "the build failed"), ("bild = 1", "unknown key")]
    {
        let folder = project("stale", "build = 'false'");
        run(&folder, "fuzz brief --seed 1 --no-build", 0);
        fs::write(folder.join("whitewater.toml"), toml).unwrap();
        assert_has(&run(&folder.join("sub"), "test", 2), &[message]);
        assert_has(&fs::read_to_string(folder.join("reports/latest/summary.md")).unwrap(), &["INTERRUPTED"]);
    }
}

#[cfg(unix)]
#[test]
fn any_failing_line_fails_the_build() {
    for lines in
        ["false", "false && true", "false; true", "true\n# a comment\n\nif true; then\nfalse\ntrue\nfi"]
    {
        let folder = project("build-lines", &format!("build = '''\n{lines}\ntouch built\n'''"));
        assert_has(&run(&folder, "run brief", 2), &["the build failed"]);
        assert!(!folder.join("built").exists(), "{lines}");
    }
}

#[cfg(unix)]
#[test]
fn the_lines_of_a_build_form_one_script() {
    let script = "cd sub\nword=a\nfalse || true\nfor n in 1 2\ndo\necho $word$n \\\n  b\ndone >out &&\n\
                  cat >>out <<END\nc\nd\nEND\necho 'e\nf' >>out # the end";
    let folder = project("build-script", &format!("build = '''\n{script}\n'''"));
    run(&folder, "run brief", 0);
    assert_eq!(fs::read_to_string(folder.join("sub/out")).unwrap(), "a1 b\na2 b\nc\nd\ne\nf\n");
}

#[test]
fn unused_project_file_in_a_subfolder_causes_a_warning() {
    let files =
        [(".git", ""), ("services/my raft/whitewater.toml", PROGRAM_TOML), ("brief.json", SHORT_SCENARIO)];
    let folder = temp_dir_with("project-below", &files);
    let file = format!("'{}'", Path::new("services").join("my raft").join("whitewater.toml").display());
    let text = run(&folder, "test -q -k reads --budget 1", 0);
    assert_has(text.lines().nth_back(1).unwrap(), &["not tested: ", &format!("--project {file}")]);
    assert_has(&fs::read_to_string(folder.join("reports/latest/junit.xml")).unwrap(), &["my raft"]);
    for line in ["test -q -k reads --budget 1", "fuzz brief.json --seed 1", "run brief.json"] {
        assert_has(&run(&folder, line, 0), &[&format!("warning: {file} is NOT USED")]);
        for flag in ["--no-project", "--system noraft"] {
            assert!(!run(&folder, &format!("{line} {flag}"), 0).contains("my raft"), "{line} {flag}");
        }
    }
    run(&folder, "test --project whitewater.toml", 2);
}

#[cfg(unix)]
#[test]
fn full_disk_removes_the_previous_passing_report() {
    let folder = project("full-disk", "");
    run(&folder, "fuzz brief --seed 1 --report-dir shard", 0);
    for line in ["fuzz brief --seed 1", "test -k reads --budget 1", "merge shard"] {
        for format in ["json", "junit"] {
            let line = format!("{line} --format {format} -o result");
            run(&folder, &line, 0);
            let output = crate::common::with_ulimit("-f 0", &Vec::from_iter(line.split(' ')))
                .current_dir(&folder)
                .output()
                .unwrap();
            assert_eq!(output.status.code(), Some(74), "{line}: {output:?}");
            let summaries =
                ["summary.json", "summary.md", "junit.xml"].map(|name| format!("reports/latest/{name}"));
            for file in summaries.iter().map(String::as_str).chain(["result"]) {
                assert!(!folder.join(file).exists(), "{line}: {file}");
            }
        }
    }
}

#[test]
fn a_skeleton_extends_an_existing_gitignore() {
    let folder = temp_dir_with("project-new", &[("mine/.gitignore", "__pycache__\r\n*.log")]);
    run(&folder, "new mine --language python", 0);
    let read = |file: &str| fs::read_to_string(folder.join("mine").join(file)).unwrap();
    assert_eq!(read(".gitignore"), "__pycache__\r\n*.log\r\n/reports\r\n");
    assert_has(&read("whitewater.toml"), &["\nprogram = \"python3 raft.py\"\n"]);
}

#[test]
fn the_examples_in_the_manual_are_valid() {
    let page = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../whitewater/docs/reference/project-file.md"
    ))
    .unwrap();
    for block in page.split("```toml\n").skip(1) {
        let folder = project("manual", block.split_once("```").unwrap().0);
        assert_has(&run(&folder, "list scenarios scenarios", 0), &["Using whitewater.toml"]);
    }
}

#[test]
fn run_command_reproduces_a_run_from_the_test_command() {
    let folder = project("same-run", "options.entries_per_append = [3, 5]\nassume.ordered_links = true");
    let digest = |line: &str| {
        run(&folder, &format!("{line} --format json -o result"), 0);
        let result: Value = serde_json::from_slice(&fs::read(folder.join("result")).unwrap()).unwrap();
        result["scenarios"][0]["digest"].clone()
    };
    let tested = digest("test -k small --budget 1 --first-seed 7");
    assert_eq!(tested, digest("run suite/small --seed 7"));
    assert_ne!(tested, digest("run suite/small --seed 7 --no-project"));
    let text = run(&folder, "run suite -k small -k leases --system noraft --no-project", 0);
    assert_has(&text, &["PASS suite/small", "SKIP suite/leases"]);
    assert_has(&run(&folder, "run suite/smal", 2), &["did you mean `suite/small`?"]);
}

#[test]
fn merge_refuses_shards_of_an_older_program() {
    let folder = project("stale", PROGRAM_TOML);
    for shard in 1..=2 {
        run(
            &folder,
            &format!("fuzz brief --seeds 2 --no-shrink --shard {shard}/2 --report-dir shards/{shard}"),
            1,
        );
    }
    run(&folder, "merge shards", 1);
    fs::write(folder.join("raft.sh"), format!("{PROGRAM} # edited")).unwrap();
    assert_has(&run(&folder.join("sub"), "merge ../shards", 2), &["raft.sh has changed"]);
    run(&folder, "merge shards --no-project", 1);
}

#[test]
fn neither_known_failures_nor_a_capsule_make_a_broken_program_pass() {
    let folder = project("all-known", &format!("{PROGRAM_TOML}regressions = 'kept'"));
    let line = "test -k brief --budget 1 --no-shrink";
    let text = run(&folder, line, 1);
    assert_has(&text, &["no regression tests in kept"]);
    let entry: Vec<&str> = text.lines().skip_while(|line| !line.contains("[[known")).take(4).collect();
    fs::write(folder.join("whitewater.toml"), PROGRAM_TOML.to_owned() + &entry.join("\n")).unwrap();
    assert_has(&run(&folder, line, 3), &["a known failure ended every run", "KNOWN: panicked"]);
    fs::rename(folder.join("kept"), folder.join("scenarios/kept")).unwrap();
    assert_has(&run(&folder, line, 2), &["is a capsule; move it"]);
}
