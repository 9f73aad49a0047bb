//! Programs that hang, flood their output, leave processes behind or send invalid values.

use crate::common::{CALM_JSON, cli_command, stderr, stdout, temp_dir_with};
use std::fs;
use std::path::{Path, PathBuf};

/// Creates a project whose program runs the shell code `action` for each event of kind `event`.
fn project(name: &str, event: &str, action: &str) -> PathBuf {
    let script = format!(
        r#"while read -r line; do case "$line" in
        '{{"{event}"'*) {action} ;;
        '{{"hello"'*) echo '{{"name":"odd"}}' ;;
        '{{"start"'*) echo '{{"effects":["set_election_timer"]}}' ;;
        *) echo '{{}}' ;;
        esac; done"#
    );
    let files = [("calm.json", CALM_JSON), ("odd.sh", &script), ("whitewater.toml", "program = 'sh odd.sh'")];
    temp_dir_with(&format!("limits-{name}"), &files)
}

fn respond(response: &str) -> String {
    format!("printf '%s\\n' '{response}'")
}

/// Runs a command, asserts its exit code and that its output contains `expected`, and returns all
/// output.
#[track_caller]
fn assert_run(folder: &Path, command: &str, code: i32, expected: &str) -> String {
    let output = cli_command(&[]).args(command.split(' ')).current_dir(folder).output().expect("it starts");
    let text = stdout(&output) + &stderr(&output);
    assert!(output.status.code() == Some(code) && text.contains(expected), "{command}: {expected}: {text}");
    text
}

#[test]
fn broken_output_fails_the_run_with_a_short_message() {
    for (action, expected) in [
        (r"printf '{}\n.'", "unexpected output from the program: `.`"),
        ("sleep 60 & exit 7", "the program exited (exit status: 7)"),
        ("cat /dev/zero", "the response exceeds the limit of 16 MiB"),
        (r#"printf '{"panic":"%0100000d"}\n' 0"#, " more bytes)"),
        (r#"printf '{"panic":"\344"}\n'"#, "at byte 11; encode it as UTF-8"),
    ] {
        let text =
            assert_run(&project("output", "timer", action), "run calm.json --step-timeout 30s", 1, expected);
        assert!(text.len() < 20_000, "{action}: {} bytes", text.len());
    }
}

#[test]
fn the_start_timeout_covers_an_unfinished_line() {
    let folder = project("start", "hello", "while printf ' '; do sleep 0.02; done");
    assert_run(&folder, "run calm.json --start-timeout 1s", 2, "with a newline, or raise --start-timeout");
}

#[test]
fn the_step_timeout_covers_a_program_that_stops_reading() {
    let send = r#"{"effects":[{"send":{"to":%d,"kind":"Big","message":"%0200000d"}}]}\n"#;
    let action = format!(r#"n=$((n + 1)); printf '{send}' $((n % 3 + 1)) 0; [ $n != 3 ] || sleep 60"#);
    assert_run(
        &project("deaf", "start", &action),
        "run calm.json --set clients=[] --step-timeout 1s",
        1,
        "step hangs",
    );
}

#[cfg(target_os = "linux")]
#[test]
fn child_processes_end_with_the_program() {
    for (last_command, code) in [(respond(r#"{"name":"odd"}"#), 3), ("exit 1".to_owned(), 2)] {
        let folder = project(
            "children",
            "hello",
            &format!("sleep 60 >/dev/null & echo $! >>children; {last_command}"),
        );
        assert_run(&folder, "run calm.json --set clients=[]", code, "program");
        for child in fs::read_to_string(folder.join("children")).unwrap().lines() {
            let has_ended = |_| {
                std::thread::sleep(std::time::Duration::from_millis(10));
                !fs::read_to_string(format!("/proc/{child}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
            };
            assert!((0..1_000).any(has_ended), "process {child} survived");
        }
    }
}

#[test]
fn a_command_has_the_same_name_in_the_program_and_the_trace() {
    for name in ["c1#1", "c0#1"] {
        let refusal =
            respond(&format!(r#"{{"effects":[{{"refuse":{{"command":"{name}"}}}}],"panic":"end"}}"#));
        let folder = project("names", "request", &format!(r#"echo "$line" >&2; {refusal}"#));
        let trace = assert_run(&folder, "run calm.json --trace full", 1, r#""command":"c1#1""#);
        assert!(trace.contains(" c1#1") && trace.contains(": end"), "{trace}");
        assert!(!trace.contains("c0#") && !trace.contains("c2#"), "{trace}");
    }
}

#[test]
fn values_out_of_range_are_protocol_errors() {
    for (effect, expected) in [
        (r#"{"members_changed":{"voters":[65]}}"#, "invalid node 65"),
        (r#"{"write":{"term":0,"vote":4}}"#, "invalid node 4"),
        (r#"{"write":{"from":1,"entries":[{"term":1,"members":{"voters":[65]}}]}}"#, "invalid node 65"),
        (r#"{"transferred":{"to":255,"outcome":"refused"}}"#, "invalid node 255"),
        (r#"{"refuse":{"command":"c1#1","leader":65}}"#, "invalid node 65"),
        (r#"{"apply":{"from":1,"commands":["c8388609#1"]}}"#, "invalid command"),
        (r#"{"write":{"from":3,"entries":[{"term":1}]}}"#, "cannot start at index 3"),
        (r#"{"write":{"from":0}}"#, "cannot start at index 0"),
    ] {
        let folder = project("range", "timer", &respond(&format!(r#"{{"effects":[{effect}]}}"#)));
        assert_run(&folder, "run calm.json", 1, expected);
    }
}

#[test]
fn program_output_cannot_forge_result_lines_or_ci_commands() {
    let text = r"a\n::warning::b\n  ::warning::c ##[error]d\nPASSED e";
    let panic = respond(&format!(r#"{{"panic":"{text}"}}"#));
    for (event, action, command, code) in [
        ("timer", panic.clone(), "run calm.json", 1),
        ("timer", panic.clone(), "fuzz calm.json --seed 1 --no-shrink", 1),
        ("timer", panic, "check", 2),
        ("timer", format!(r#"printf '{text}' >&2; echo '{{"panic":"x"}}'"#), "run calm.json", 1),
        ("hello", format!("printf '{text}' >&2; exit 1"), "check", 2),
        ("hello", respond(&format!(r#"{{"name":"{text}"}}"#)), "check", 0),
    ] {
        let output = assert_run(&project("text", event, &action), command, code, "::warning::b");
        let is_interpreted = |line: &str| line.trim_start().starts_with("::") || line.starts_with("PASSED e");
        assert!(!output.lines().any(is_interpreted) && !output.contains("##["), "{command}: {output}");
    }
}

#[test]
fn hung_program_is_not_reported_as_nondeterministic() {
    // The process ID simulates output that depends on when the program was interrupted.
    let reported =
        r#"{"effects":[{"set_interval_timer":'$$'}],"panic":"TimeoutError: step took over 4 s\n'$$'"}"#;
    for action in [respond(reported), "echo $$ >&2; sleep 60".to_owned()] {
        assert_run(
            &project("hang", "start", &action),
            "run calm.json --twice --step-timeout 1s",
            1,
            "step hangs",
        );
    }
}

#[test]
fn timeout_flags_override_project_file_and_appear_in_replay_command() {
    let folder = project("flags", "timer", &respond(r#"{"panic":"has '$WHITEWATER_STEP_TIMEOUT_MS' ms"}"#));
    let set_config =
        |line| fs::write(folder.join("whitewater.toml"), format!("program = 'sh odd.sh'\n{line}")).unwrap();
    set_config("step_timeout = '7s'");
    assert_run(&folder, "run calm.json", 1, "has 7000 ms");
    let flags = "--start-timeout 40s --step-timeout 8.5s";
    assert_run(&folder, &format!("run calm.json {flags}"), 1, "has 8500 ms");
    let replay = format!("whitewater {flags} replay ");
    assert_run(
        &folder,
        &format!("fuzz calm.json --seed 1 --no-shrink --report-dir shard {flags}"),
        1,
        &replay,
    );
    assert_run(&folder, "merge shard", 1, &replay);
    for line in ["step_timeout = 7", "start_timeout = '0s'"] {
        set_config(line);
        assert_run(&folder, "run calm.json", 2, "expected a duration");
    }
}
