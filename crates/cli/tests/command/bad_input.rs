//! Invalid input: each bad file is rejected quickly, with the location and cause of the error.

use crate::common::{
    FAULT_FREE_JSON, cpu_limited_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater,
};
use serde_json::Value;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command as Process;
use whitewater_scenario::scenario::is_terminal_control;

const BAD_FILES_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/bad");

/// The CPU time allowed for rejecting a file. Rejection normally takes milliseconds.
const CPU_LIMIT_SECONDS: u32 = 2;

/// For each bad file: its name, the line and column of its first error, and part of the message.
const BAD_FILES: &[(&str, usize, usize, &str)] = &[
    ("after-the-end", 11, 13, "9s is after the end of the run"),
    ("at-and-when", 11, 27, "not both"),
    ("bare-number", 9, 38, "expected a duration such as"),
    ("between-upside-down", 6, 12, "5 is greater than 3"),
    ("bound-of-another-unit", 15, 64, "a rate per second"),
    ("broken-predicate", 12, 32, "found the end"),
    ("deep", 8, 97, "max 32 levels"),
    ("drift-above-0-9", 7, 23, "at most 0.9"),
    ("empty", 1, 1, "the file is empty"),
    ("endless-flap", 11, 5, "`flap` requires a duration; add `for`"),
    ("every-and-think", 9, 55, "not both"),
    ("fixed-without-seed", 6, 12, "requires a `seed`"),
    ("list", 1, 1, "expected a scenario"),
    ("loss-7", 8, 67, "a probability from 0 to 1"),
    ("low-above-high", 8, 40, "exceeds the upper bound"),
    ("many", 6, 12, "expected 1 to 63"),
    ("measured-twice", 14, 29, "is listed twice"),
    ("million-nodes", 6, 12, "found 1000000"),
    ("negative-duration", 12, 42, "expected a duration"),
    ("no-bound", 15, 28, "`at_most` or `at_least`"),
    ("no-comma", 7, 3, "expected `,` or `}`"),
    ("no-nodes", 6, 12, "found 0"),
    ("no-unit", 7, 14, "expected a unit"),
    ("not-a-number", 8, 67, "expected value"),
    ("not-measured", 14, 38, "needs sizes"),
    ("only-a-comment", 1, 1, "the file is empty"),
    ("open-comment", 3, 26, "EOF"),
    ("option-out-of-range", 7, 52, "it must be 1 to 65536"),
    ("option-sometimes-out-of-range", 7, 31, "entries_per_append is 70000"),
    ("overlapping-groups", 11, 67, "the groups overlap"),
    ("rate-too-high", 11, 64, "a rate from 0.1 to 10"),
    ("standing-for", 11, 69, "a `standing` fault never ends"),
    ("too-large-a-number", 8, 67, "number out of range"),
    ("too-many-keys", 9, 54, "expected 1 to 65536"),
    ("too-many-nodes", 6, 12, "found 64"),
    ("truncated", 12, 6, "EOF"),
    ("twice", 7, 3, "duplicate field `nodes`"),
    ("unknown-act", 12, 57, "did you mean `heal`?"),
    ("unknown-bug", 7, 31, "did you mean `forgets-vote`? see `whitewater list bugs`"),
    ("unknown-field", 8, 59, "did you mean `loss`?"),
    ("unknown-marker", 14, 28, "did you mean `truncated`?"),
    ("unknown-measure", 14, 15, "did you mean `election_time`?"),
    ("unknown-node", 11, 48, "there is no n9"),
    ("unknown-option", 7, 31, "did you mean `entries_per_append`?"),
    ("unknown-property", 14, 28, "did you mean `election_safety`?"),
    ("unknown-role", 11, 48, "did you mean `leader`?"),
    ("unknown-schema", 2, 14, "scenario.schema.json"),
    ("unknown-system", 7, 13, "did you mean `whitewater`?"),
    ("unknown-version", 2, 14, "version 2"),
    ("wipe-within-raft", 1, 1, "beyond_raft"),
    ("wrong-digest", 15, 63, "expected a digest such as"),
    ("wrong-type", 6, 12, "expected a whole number"),
];

/// Runs `check` on `path`, asserts that it exits with 2, and returns its stderr.
fn stderr_of_failed_check(path: &str) -> String {
    let output =
        cpu_limited_command(CPU_LIMIT_SECONDS, &["check", path]).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(2), "{path}: {}: {}", output.status, stdout(&output));
    stderr(&output)
}

#[test]
fn each_bad_file_is_rejected_with_line_and_column() {
    for (name, line, column, expected) in BAD_FILES {
        let file = format!("{BAD_FILES_DIR}/{name}.json");
        let errors = stderr_of_failed_check(&file);
        assert!(
            errors.starts_with("error: ") && errors.contains(expected),
            "{name}: {expected} is missing in\n{errors}"
        );
        let location = errors.lines().find_map(|line| line.trim_start().strip_prefix("--> "));
        assert_eq!(location, Some(format!("{file}:{line}:{column}").as_str()), "{errors}");
    }
}

/// When a folder is run, a misspelt system name must be an error and must not silently skip the
/// scenario. Likewise, a randomized option that is invalid for some seeds must not skip those
/// seeds.
#[test]
fn invalid_system_settings_in_a_folder_are_an_error_not_a_skip() {
    for name in ["unknown-system", "unknown-option", "unknown-bug", "option-sometimes-out-of-range"] {
        let invalid_json = fs::read_to_string(format!("{BAD_FILES_DIR}/{name}.json")).unwrap();
        let folder = temp_dir_with(
            &format!("slip-{name}"),
            &[("calm.json", FAULT_FREE_JSON), ("wrong.json", &invalid_json)],
        );
        let folder = path_str(&folder);
        for subcommand in ["run", "fuzz"] {
            let output = whitewater(&[subcommand, folder, "--seeds", "1"]);
            assert_eq!(output.status.code(), Some(2), "{subcommand} {name}: {}", stdout(&output));
            assert!(stderr(&output).contains("wrong.json:7:"), "{subcommand} {name}: {}", stderr(&output));
        }
    }
}

#[test]
fn every_invalid_fixture_file_has_an_expected_error() {
    let mut names: Vec<String> = fs::read_dir(BAD_FILES_DIR)
        .unwrap()
        .map(|entry| entry.unwrap().path().file_stem().unwrap().to_str().unwrap().to_owned())
        .collect();
    names.sort();
    assert_eq!(names, BAD_FILES.iter().map(|(name, ..)| (*name).to_owned()).collect::<Vec<_>>());
}

#[test]
fn check_subcommand_prints_every_error_in_every_file() {
    let output = whitewater(&["check", BAD_FILES_DIR, "--format", "json"]);
    assert_eq!(output.status.code(), Some(2));
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    // `list.json` has no scenario fields, so it is skipped when its folder is scanned.
    assert_eq!(document["summary"]["wrong"], BAD_FILES.len() - 1);
    assert_eq!(document["exit"], 2);
    let files = document["files"].as_array().unwrap();
    let multi_error_file =
        files.iter().find(|file| file["file"].as_str().unwrap().ends_with("many.json")).unwrap();
    let error_lines: Vec<&Value> = multi_error_file["remarks"]
        .as_array()
        .unwrap()
        .iter()
        .map(|diagnostic| &diagnostic["place"][0])
        .collect();
    assert_eq!(error_lines, [6, 8, 9, 12, 14]);
    let errors = stderr(&whitewater(&["check", BAD_FILES_DIR]));
    assert!(
        BAD_FILES.iter().all(|(name, ..)| *name == "list" || errors.contains(&format!("/{name}.json:"))),
        "{errors}"
    );
}

#[test]
fn oversized_file_is_rejected_without_being_read() {
    let folder = temp_dir("gigabyte");
    let file = folder.join("a.json");
    File::create(&file).unwrap().set_len(1 << 30).unwrap();
    assert!(stderr_of_failed_check(path_str(&file)).contains("larger than 1 MiB"));
    let folder_output = whitewater(&["check", path_str(&folder)]);
    assert_eq!(
        folder_output.status.code(),
        Some(4),
        "no scenario is that large, so it is passed over in a folder"
    );
    assert!(
        stderr(&folder_output).contains("ignored paths that are not scenarios"),
        "{}",
        stderr(&folder_output)
    );
}

#[test]
fn invalid_encoding_is_reported_at_the_first_bad_byte() {
    let folder = temp_dir("bytes");
    for (name, bytes, expected) in [
        ("latin.json", &b"{\n \"n\xc3\xa4me\": \"\xe4\" }"[..], "latin.json:2:11"),
        ("binary.json", b"\x7fELF\xff\xfe\x00", "binary.json:1:5"),
        ("utf-16.json", b"\xff\xfe{\x00}\x00", "utf-16.json:1:1"),
        ("bom.json", b"\xef\xbb\xbf{}", "bom.json:1:1"),
        ("nul.json", b"{\0}", "nul.json:1:2"),
    ] {
        fs::write(folder.join(name), bytes).unwrap();
        let errors = stderr_of_failed_check(path_str(&folder.join(name)));
        assert!(errors.contains(expected), "{expected} is missing in\n{errors}");
        assert!(errors.chars().all(|c| c == '\n' || !c.is_control()), "{errors:?}");
    }
}

#[cfg(unix)]
#[test]
fn control_characters_in_file_names_are_escaped() {
    let failing_json = FAULT_FREE_JSON.replace("\"2s\"", "\"1ns\"");
    let folder = temp_dir_with(
        "steering",
        &[("a\u{1b}[2J.json", &failing_json), ("b\n::error::\u{202e}.json", &failing_json)],
    );
    let multiline_path = folder.join("b\n::error::\u{202e}.json");
    let run_checking_escapes = |args: &[&str]| {
        let output = whitewater(&[args, &[path_str(&folder)]].concat());
        let printed = stdout(&output) + &stderr(&output);
        assert!(printed.chars().all(|c| c == '\n' || !is_terminal_control(c)), "{printed:?}");
        assert!(printed.lines().all(|line| !line.starts_with("::")), "{printed}");
        printed
    };
    for args in [&["run"][..], &["run", "--set", "nodes=none"], &["check"], &["list", "scenarios"], &["fuzz"]]
    {
        assert!(run_checking_escapes(args).contains("the file name contains a line break"));
    }
    fs::remove_file(multiline_path).unwrap();
    let printed = run_checking_escapes(&["run", "-v"]);
    assert!(printed.contains(r"a\u001b[2J.json' --seed 1"), "the line to paste names the file: {printed}");
}

#[cfg(unix)]
#[test]
fn pipes_and_devices_are_not_opened() {
    let folder = temp_dir("pipes");
    let pipe = folder.join("pipe.json");
    assert!(Process::new("mkfifo").arg(&pipe).status().unwrap().success());
    for path in [path_str(&pipe), path_str(&folder), "/dev/zero"] {
        assert!(stderr_of_failed_check(path).contains("not a regular file"), "{path}");
    }
}

#[cfg(unix)]
#[test]
fn broken_symlinks_are_reported_only_if_named_like_scenarios() {
    use std::os::unix::fs::symlink;
    let folder = temp_dir_with("nowhere", &[("calm.json", FAULT_FREE_JSON)]);
    symlink("/no/such/file", folder.join("gone.json")).unwrap();
    symlink("loop.json", folder.join("loop.json")).unwrap();
    symlink("other", folder.join("other")).unwrap();
    let errors = stderr_of_failed_check(path_str(&folder));
    assert_eq!(errors.matches("error: ").count(), 2, "{errors}");
    assert!(errors.contains("gone.json") && errors.contains("loop.json"), "{errors}");
    assert!(stderr_of_failed_check(path_str(&folder.join("loop.json"))).contains("cannot be read"));
    assert!(stderr_of_failed_check("/no/such/file.json").contains("cannot be read"));
}

#[test]
fn folder_without_scenarios_exits_with_4() {
    let folder = temp_dir_with("no-scenario", &[("a.txt", "x"), ("b.schema.json", "{}"), (".c.json", "{")]);
    fs::create_dir(folder.join("empty.json")).unwrap();
    for subcommand in ["check", "run"] {
        let output = whitewater(&[subcommand, path_str(&folder)]);
        assert_eq!(output.status.code(), Some(4));
        assert!(stderr(&output).starts_with("nothing ran: "), "{}", stderr(&output));
    }
    assert_eq!(whitewater(&["list", "scenarios", path_str(&folder)]).status.code(), Some(4));
}

#[test]
fn one_bad_file_prevents_all_scenarios_from_running() {
    let valid_dir = temp_dir_with("among", &[("calm.json", FAULT_FREE_JSON)]);
    let invalid_file = Path::new(BAD_FILES_DIR).join("empty.json");
    let output = whitewater(&["run", path_str(&valid_dir), path_str(&invalid_file), "/no/such.json"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(output.stdout.is_empty());
    assert_eq!(stderr(&output).matches("error: ").count(), 2, "{}", stderr(&output));
}

#[test]
fn refused_value_of_an_option_is_located_in_the_override_that_gives_it() {
    let output = whitewater(&["run", "suite/small", "--no-project", "--set", "entries_per_append=0"]);
    assert!(stderr(&output).contains("--> --set:1:20"), "{}", stderr(&output));
}
