//! Tests of external node programs that hang, flood their output, leave child processes behind or
//! send invalid values.

use crate::common::{FAULT_FREE_JSON, cli_command, stderr, stdout, temp_dir_with};
use std::fs;
use std::path::{Path, PathBuf};

/// Creates a project whose program runs the shell code `handler_script` for each event of kind `event_kind`.
fn create_project(name: &str, event_kind: &str, handler_script: &str) -> PathBuf {
    let script = format!(
        r#"while read -r line; do case "$line" in
        '{{"{event_kind}"'*) {handler_script} ;;
        '{{"hello"'*) echo '{{"name":"odd"}}' ;;
        '{{"start"'*) echo '{{"effects":["set_election_timer"]}}' ;;
        *) echo '{{}}' ;;
        esac; done"#
    );
    let files =
        [("calm.json", FAULT_FREE_JSON), ("odd.sh", &script), ("whitewater.toml", "program = 'sh odd.sh'")];
    temp_dir_with(&format!("limits-{name}"), &files)
}

fn shell_command_printing(response: &str) -> String {
    format!("printf '%s\\n' '{response}'")
}

/// Runs a command, asserts its exit code and that its output contains `expected`, and returns all
/// output.
#[track_caller]
fn assert_cli_output(folder: &Path, command_line: &str, expected_code: i32, expected: &str) -> String {
    let output =
        cli_command(&[]).args(command_line.split(' ')).current_dir(folder).output().expect("it starts");
    let text = stdout(&output) + &stderr(&output);
    assert!(
        output.status.code() == Some(expected_code) && text.contains(expected),
        "{command_line}: {expected}: {text}"
    );
    text
}

#[test]
fn malformed_program_output_fails_the_run_with_a_short_message() {
    for (handler_script, expected) in [
        (r"printf '{}\n.'", "unexpected output from the program: `.`"),
        ("sleep 60 & exit 7", "the program exited (exit status: 7)"),
        ("cat /dev/zero", "the response exceeds the limit of 16 MiB"),
        (r#"printf '{"panic":"%0100000d"}\n' 0"#, " more bytes)"),
        (r#"printf '{"panic":"\344"}\n'"#, "at byte 11; encode it as UTF-8"),
    ] {
        let text = assert_cli_output(
            &create_project("output", "timer", handler_script),
            "run calm.json --step-timeout 30s",
            1,
            expected,
        );
        assert!(text.len() < 20_000, "{handler_script}: {} bytes", text.len());
    }
}

#[test]
fn program_that_never_finishes_its_handshake_line_times_out() {
    let folder = create_project("start", "hello", "while printf ' '; do sleep 0.02; done");
    assert_cli_output(
        &folder,
        "run calm.json --start-timeout 1s",
        2,
        "with a newline, or raise --start-timeout",
    );
}

#[test]
fn program_that_stops_reading_its_input_times_out() {
    let send_response = r#"{"effects":[{"send":{"to":%d,"kind":"Big","message":"%0200000d"}}]}\n"#;
    let handler_script =
        format!(r#"n=$((n + 1)); printf '{send_response}' $((n % 3 + 1)) 0; [ $n != 3 ] || sleep 60"#);
    assert_cli_output(
        &create_project("deaf", "start", &handler_script),
        "run calm.json --set clients=[] --step-timeout 1s",
        1,
        "step hangs",
    );
}

#[cfg(target_os = "linux")]
#[test]
fn child_processes_end_with_the_program() {
    for (last_command, expected_code) in
        [(shell_command_printing(r#"{"name":"odd"}"#), 3), ("exit 1".to_owned(), 2)]
    {
        let folder = create_project(
            "children",
            "hello",
            &format!("sleep 60 >/dev/null & echo $! >>children; {last_command}"),
        );
        assert_cli_output(&folder, "run calm.json --set clients=[]", expected_code, "program");
        for child_pid in fs::read_to_string(folder.join("children")).unwrap().lines() {
            let has_ended = |_| {
                std::thread::sleep(std::time::Duration::from_millis(10));
                !fs::read_to_string(format!("/proc/{child_pid}/stat"))
                    .is_ok_and(|proc_stat| !proc_stat.contains(") Z "))
            };
            assert!((0..1_000).any(has_ended), "process {child_pid} survived");
        }
    }
}

#[test]
fn client_command_has_the_same_id_in_the_program_and_the_trace() {
    for command_id in ["c1#1", "c0#1"] {
        let refusing_script = shell_command_printing(&format!(
            r#"{{"effects":[{{"refuse":{{"command":"{command_id}"}}}}],"panic":"end"}}"#
        ));
        let folder = create_project("names", "request", &format!(r#"echo "$line" >&2; {refusing_script}"#));
        let trace = assert_cli_output(&folder, "run calm.json --trace full", 1, r#""command":"c1#1""#);
        assert!(trace.contains(" c1#1") && trace.contains(": end"), "{trace}");
        assert!(!trace.contains("c0#") && !trace.contains("c2#"), "{trace}");
    }
}

#[test]
fn out_of_range_node_ids_and_log_indexes_are_protocol_errors() {
    for (effect, expected) in [
        (r#"{"members_changed":{"voters":[65]}}"#, "invalid node 65"),
        (r#"{"write":{"term":0,"vote":4}}"#, "invalid node 4"),
        (r#"{"write":{"from":1,"entries":[{"term":1,"members":{"voters":[65]}}]}}"#, "invalid node 65"),
        (r#"{"transferred":{"to":255,"outcome":"refused"}}"#, "invalid node 255"),
        (r#"{"refuse":{"command":"c1#1","leader":65}}"#, "invalid node 65"),
        (r#"{"apply":{"from":1,"commands":["c8388609#1"]}}"#, "invalid command"),
        (r#"{"write":{"from":3,"entries":[{"term":1}]}}"#, "entries from index 3, which do not join"),
        (r#"{"write":{"from":0}}"#, "entries from index 0, which do not join"),
    ] {
        let folder = create_project(
            "range",
            "timer",
            &shell_command_printing(&format!(r#"{{"effects":[{effect}]}}"#)),
        );
        assert_cli_output(&folder, "run calm.json", 1, expected);
    }
}

#[test]
fn program_output_cannot_forge_result_lines_or_ci_commands() {
    let forged_text = r"a\n::warning::b\n  ::warning::c ##[error]d\nPASSED e";
    let panicking_script = shell_command_printing(&format!(r#"{{"panic":"{forged_text}"}}"#));
    for (event_kind, handler_script, command_line, expected_code) in [
        ("timer", panicking_script.clone(), "run calm.json", 1),
        ("timer", panicking_script.clone(), "fuzz calm.json --seed 1 --no-shrink", 1),
        ("timer", panicking_script, "check", 2),
        ("timer", format!(r#"printf '{forged_text}' >&2; echo '{{"panic":"x"}}'"#), "run calm.json", 1),
        ("hello", format!("printf '{forged_text}' >&2; exit 1"), "check", 2),
        ("hello", shell_command_printing(&format!(r#"{{"name":"{forged_text}"}}"#)), "check", 0),
    ] {
        let output = assert_cli_output(
            &create_project("text", event_kind, &handler_script),
            command_line,
            expected_code,
            "::warning::b",
        );
        let is_forged_line = |line: &str| line.trim_start().starts_with("::") || line.starts_with("PASSED e");
        assert!(!output.lines().any(is_forged_line) && !output.contains("##["), "{command_line}: {output}");
    }
}

#[test]
fn hung_program_is_not_reported_as_nondeterministic() {
    // The shell expands `$$` to its process ID, so the output differs between the two runs, as it would
    // for a real program that is interrupted at a different point each time.
    let timeout_response =
        r#"{"effects":[{"set_interval_timer":'$$'}],"panic":"TimeoutError: step took over 4 s\n'$$'"}"#;
    for handler_script in [shell_command_printing(timeout_response), "echo $$ >&2; sleep 60".to_owned()] {
        assert_cli_output(
            &create_project("hang", "start", &handler_script),
            "run calm.json --twice --step-timeout 1s",
            1,
            "step hangs",
        );
    }
}

#[test]
fn timeout_flags_override_the_project_file() {
    let folder = create_project(
        "flags",
        "timer",
        &shell_command_printing(r#"{"panic":"has '$WHITEWATER_STEP_TIMEOUT_MS' ms"}"#),
    );
    let write_config_line =
        |line| fs::write(folder.join("whitewater.toml"), format!("program = 'sh odd.sh'\n{line}")).unwrap();
    write_config_line("step_timeout = '7s'");
    assert_cli_output(&folder, "run calm.json", 1, "has 7000 ms");
    let flags = "--start-timeout 40s --step-timeout 8.5s";
    assert_cli_output(&folder, &format!("run calm.json {flags}"), 1, "has 8500 ms");
    let replay_prefix = format!("whitewater {flags} replay ");
    assert_cli_output(
        &folder,
        &format!("fuzz calm.json --seed 1 --no-shrink --report-dir shard {flags}"),
        1,
        &replay_prefix,
    );
    assert_cli_output(&folder, "merge shard", 1, &replay_prefix);
    for line in ["step_timeout = 7", "start_timeout = '0s'"] {
        write_config_line(line);
        assert_cli_output(&folder, "run calm.json", 2, "expected a duration");
    }
}
