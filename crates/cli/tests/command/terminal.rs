//! Tests of progress output, pipes and signals: what the CLI writes to stdout and stderr, and how it
//! handles write errors.

#[cfg(unix)]
use crate::common::send_signal;
use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, cli_command, cpu_limited_command, path_str, stderr, stdout, temp_dir,
    temp_dir_with, whitewater,
};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command as Process, Stdio};
use std::thread;
use std::time::Duration;

const ALL_SEEDS_ARGS: [&str; 2] = ["--seeds", "0..0xffffffffffffffff"];

#[cfg(unix)]
#[test]
fn piped_progress_has_no_control_characters() {
    for progress_style in ["plain", "bar"] {
        let folder = temp_dir_with(&format!("progress-{progress_style}"), &[("calm.json", FAULT_FREE_JSON)]);
        let mut child = cli_command(&[
            "run",
            path_str(&folder),
            "--progress",
            progress_style,
            "-q",
            ALL_SEEDS_ARGS[0],
            ALL_SEEDS_ARGS[1],
        ])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
        let mut line = String::new();
        BufReader::new(child.stderr.take().unwrap()).read_line(&mut line).unwrap();
        send_signal(&child, "SIGINT");
        assert_eq!(child.wait().unwrap().code(), Some(130));
        assert!(line.contains(" of 18,446,744,073,709,551,616 runs, 0 failed, after 2 s\n"), "{line}");
        assert!(line.trim_end().chars().all(|c| !c.is_control()), "{line:?}");
    }
}

#[test]
fn progress_output_can_be_turned_off() {
    let folder = temp_dir_with("progress-none", &[("calm.json", FAULT_FREE_JSON)]);
    let stderr_with = |extra_args: &[&str]| {
        stderr(&whitewater(&[&["run", path_str(&folder), "--seeds", "3"], extra_args].concat()))
    };
    assert_eq!(stderr_with(&["-q"]), "");
    let banner = format!("Testing built-in Raft on {}, seeds 1..3\n", path_str(&folder.join("calm.json")));
    assert_eq!(stderr_with(&["--progress", "none"]), banner);
}

#[cfg(unix)]
#[test]
fn sigint_writes_a_valid_output_file_with_partial_results() {
    let folder = temp_dir_with("interrupted-file", &[("calm.json", FAULT_FREE_JSON)]);
    let output_path = folder.join("out.ndjson");
    let args = [
        "run",
        path_str(&folder),
        "--format",
        "ndjson",
        "-o",
        path_str(&output_path),
        ALL_SEEDS_ARGS[0],
        ALL_SEEDS_ARGS[1],
    ];
    let mut child = cli_command(&args).stderr(Stdio::piped()).spawn().unwrap();
    let mut first_line = String::new();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut first_line).unwrap();
    assert!(!output_path.exists(), "a file has its name when it is whole");
    send_signal(&child, "SIGINT");
    assert_eq!(child.wait().unwrap().code(), Some(130));
    let text = fs::read_to_string(output_path).unwrap();
    let summary: Value = serde_json::from_str(text.lines().last().unwrap()).unwrap();
    assert_eq!((&summary["exit"], &summary["summary"]["unfinished"]), (&130.into(), &1.into()));
}

#[cfg(unix)]
#[test]
fn sigterm_writes_partial_results_and_leaves_no_temp_file() {
    let folder = temp_dir_with("terminated", &[("calm.json", FAULT_FREE_JSON)]);
    let output_path = folder.join("out");
    let args = ["run", path_str(&folder), "-o", path_str(&output_path), ALL_SEEDS_ARGS[0], ALL_SEEDS_ARGS[1]];
    let mut child = cli_command(&args).stderr(Stdio::piped()).spawn().unwrap();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut String::new()).unwrap();
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1, "nothing is there before the end");
    send_signal(&child, "SIGTERM");
    assert_eq!(child.wait().unwrap().code(), Some(130));
    let report = fs::read_to_string(&output_path).unwrap();
    assert!(report.starts_with("PART calm ") && report.contains(" runs finished\nINTERRUPTED "), "{report}");
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 2);
}

/// Returns true if the child process has started simulating, judging by its CPU time: it has used
/// far more than it needs to start up.
#[cfg(unix)]
fn is_simulating(child: &Child) -> bool {
    let pid = child.id().to_string();
    if let Ok(proc_stat) = fs::read_to_string(format!("/proc/{pid}/stat")) {
        // Field 14 of the stat file is the CPU time spent in user mode, in hundredths of a second.
        return proc_stat.split(' ').nth(13).and_then(|user_cpu_ticks| user_cpu_ticks.parse().ok())
            >= Some(50_u64);
    }
    let cpu_time = stdout(&Process::new("ps").args(["-o", "time=", "-p", &pid]).output().expect("ps starts"));
    cpu_time.rsplit(':').next().and_then(|seconds| seconds.trim().parse().ok()) >= Some(0.5)
}

#[cfg(unix)]
#[test]
fn sigint_cancels_a_long_run_in_progress() {
    let folder = temp_dir_with("hours", &[("hours.json", &FAULT_FREE_JSON.replace("\"3s\"", "\"1440m\""))]);
    let (file, report_dir) = (folder.join("hours.json"), folder.join("reports"));
    let fuzz_args = [
        "fuzz",
        path_str(&file),
        "--report-dir",
        path_str(&report_dir),
        "--no-shrink",
        "--progress",
        "plain",
    ];
    let run_args = ["run", path_str(&file), "--progress", "plain"];
    for (args, expected_suffix) in [
        (&run_args[..], "did not finish\n"),
        (&fuzz_args[..], "did not finish\n"),
        (&["why", path_str(&file)], ""),
    ] {
        // If the command ignores the signal, the CPU time limit kills it, so the test cannot hang.
        let mut child =
            cpu_limited_command(5, args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        while !is_simulating(&child) {
            assert_eq!(child.try_wait().unwrap(), None, "{args:?} ended before the signal");
            thread::sleep(Duration::from_millis(20));
        }
        send_signal(&child, "SIGINT");
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(130), "{args:?}: {}", output.status);
        assert!(stdout(&output).ends_with(expected_suffix), "{}", stdout(&output));
    }
}

#[cfg(unix)]
#[test]
fn output_path_follows_symlinks_and_dash_means_stdout() {
    use std::os::unix::fs::symlink;
    let folder = temp_dir_with("links", &[("real/old", "old")]);
    symlink("real/old", folder.join("old")).unwrap();
    symlink("new-again", folder.join("new")).unwrap();
    symlink("real/new", folder.join("new-again")).unwrap();
    symlink("loop", folder.join("loop")).unwrap();
    let list_markers_to = |output_path: &str| whitewater(&["list", "markers", "-o", output_path]);
    let marker_list = stdout(&list_markers_to("-"));
    assert!(marker_list.contains("truncated"), "{marker_list}");
    for name in ["old", "new"] {
        assert_eq!(list_markers_to(path_str(&folder.join(name))).status.code(), Some(0));
        assert!(folder.join(name).is_symlink());
        assert_eq!(fs::read_to_string(folder.join("real").join(name)).unwrap(), marker_list);
    }
    assert_eq!(fs::read_dir(folder.join("real")).unwrap().count(), 2);
    assert_eq!(list_markers_to(path_str(&folder.join("loop"))).status.code(), Some(74));
}

#[cfg(unix)]
#[test]
fn output_to_a_fifo_or_device_is_written_directly() {
    use std::os::unix::fs::FileTypeExt;
    let folder = temp_dir("pipe-out");
    let pipe = folder.join("pipe");
    assert!(Process::new("mkfifo").arg(&pipe).status().unwrap().success());
    let reader = Process::new("cat").arg(&pipe).stdout(Stdio::piped()).spawn().unwrap();
    assert_eq!(whitewater(&["list", "markers", "-o", path_str(&pipe)]).status.code(), Some(0));
    assert!(String::from_utf8(reader.wait_with_output().unwrap().stdout).unwrap().contains("truncated"));
    assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    assert_eq!(whitewater(&["list", "markers", "-o", "/dev/null"]).status.code(), Some(0));
}

#[test]
fn output_never_overwrites_an_input_scenario() {
    let folder = temp_dir_with("spared", &[("a/calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("a/calm.json");
    let aliased_path = folder.join("a/../a/calm.json");
    for args in [&["run"][..], &["check"], &["list", "scenarios"]] {
        for scenario in [&file, &folder] {
            let output = whitewater(&[args, &[path_str(scenario), "-o", path_str(&aliased_path)]].concat());
            assert_eq!((output.status.code(), stdout(&output).as_str()), (Some(2), ""), "{args:?}");
            assert!(stderr(&output).contains("it is an input of this command"), "{}", stderr(&output));
        }
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), FAULT_FREE_JSON);
}

#[cfg(target_os = "linux")]
#[test]
fn full_disk_exits_with_74_for_every_command() {
    let open_dev_full = || Stdio::from(fs::File::options().write(true).open("/dev/full").unwrap());
    let folder = temp_dir_with("full-disk", &[("calm.json", FAULT_FREE_JSON)]);
    for args in [
        &["check", path_str(&folder)][..],
        &["list", "faults", "--format", "json"],
        &["schema"],
        &["completions", "bash"],
        &["run", path_str(&folder), "--format", "ndjson"],
    ] {
        let output = cli_command(args).stdout(open_dev_full()).output().unwrap();
        assert_eq!(output.status.code(), Some(74), "{args:?}");
        let errors = stderr(&output);
        assert_eq!(errors.lines().count(), 1, "{args:?}: {errors}");
        assert!(errors.starts_with("error: cannot write standard output: "), "{errors}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn unwritable_output_path_exits_with_74_and_a_one_line_error() {
    let folder = temp_dir_with("unwritable", &[("calm.json", FAULT_FREE_JSON)]);
    let file = folder.join("calm.json");
    let path_below_file = file.join("out");
    for output_path in ["/no/such/folder/out", "/proc/out", path_str(&folder), path_str(&path_below_file)] {
        for subcommand in ["run", "check"] {
            let output = whitewater(&[subcommand, path_str(&file), "-o", output_path]);
            assert_eq!(
                (output.status.code(), stdout(&output).as_str()),
                (Some(74), ""),
                "{subcommand} {output_path}"
            );
            let errors = stderr(&output);
            assert!(errors.starts_with(&format!("error: cannot write {output_path}: ")), "{errors}");
            assert_eq!(errors.lines().count(), 1, "{errors}");
        }
        assert_eq!(whitewater(&["schema", "-o", output_path]).status.code(), Some(74), "{output_path}");
    }
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1, "nothing is left behind");
}

#[test]
fn closed_stdout_pipe_exits_with_0_for_every_command() {
    for args in [&["list", "faults"][..], &["check", SCENARIOS_DIR], &["schema"], &["completions", "zsh"]] {
        let mut child = cli_command(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let mut errors = String::new();
        child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
        assert_eq!((child.wait().unwrap().code(), errors.as_str()), (Some(0), ""), "{args:?}");
    }
}

#[test]
fn output_file_has_no_colour_unless_forced() {
    let folder = temp_dir_with("colour-file", &[("calm.json", FAULT_FREE_JSON)]);
    let output_path = folder.join("out");
    let has_colour = |extra_args: &[&str]| {
        let output =
            whitewater(&[&["check", path_str(&folder), "-o", path_str(&output_path)], extra_args].concat());
        assert_eq!(output.status.code(), Some(0));
        fs::read(&output_path).unwrap().contains(&0x1b)
    };
    assert!(!has_colour(&[]));
    assert!(has_colour(&["--color", "always"]));
}

#[test]
fn existing_output_file_is_fully_replaced() {
    let folder = temp_dir("replaced");
    let output_path = folder.join("out");
    fs::write(&output_path, "old ".repeat(100_000)).unwrap();
    assert_eq!(whitewater(&["list", "markers", "-o", path_str(&output_path)]).status.code(), Some(0));
    assert!(fs::read_to_string(&output_path).unwrap().lines().all(|line| !line.contains("old old")));
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
}

/// Runs the CLI in an 80-column pseudo-terminal of type `terminal_type`, using the Unix `script` utility,
/// and returns the output. Stdin is empty, but its end-of-file reaches the CLI reliably only if
/// `terminal_type` is "dumb".
#[cfg(target_os = "linux")]
pub(crate) fn run_in_terminal(terminal_type: &str, args: &[&str]) -> String {
    let shell_line = format!(
        "stty rows 24 cols 80; timeout --foreground 60 {} {}",
        env!("CARGO_BIN_EXE_whitewater"),
        args.join(" ")
    );
    let mut script_command = Process::new("script");
    script_command
        .args(["-qec", &shell_line, "/dev/null"])
        .stdin(Stdio::null())
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITHUB_STEP_SUMMARY")
        .env("NO_COLOR", "1")
        .env("TERM", terminal_type);
    stdout(&script_command.output().expect("`script` starts")).replace('\r', "")
}

#[cfg(target_os = "linux")]
#[test]
fn long_lines_are_fitted_to_a_terminal_but_not_in_a_pipe() {
    if crate::tools::skips_without(&["script"]) {
        return;
    }
    let partition_dir = format!("{SCENARIOS_DIR}/partition");
    let figure_8 = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    // Failure explanations wrap at 80 columns even in a pipe, so those cases have no long lines.
    for (args, has_long_lines) in [
        (&["run", &partition_dir][..], false),
        (&["run", &partition_dir, "-v"], true),
        (&["run", &figure_8, "--bug", "commits-older-term"], false),
        (&["run", &figure_8, "--bug", "commits-older-term", "-v"], true),
        (&["why", &figure_8, "--bug", "commits-older-term"], false),
        (&["check", &partition_dir], true),
        (&["list", "bugs"], true),
        (&["list", "scenarios", &partition_dir], false),
        (&["list", "faults"], false),
        (&["list", "faults", "-v"], false),
    ] {
        let is_meant_for_pasting =
            |line: &str| line.starts_with("  whitewater run ") || line.starts_with("  cause = ");
        let fits_width = |line: &&str| line.chars().count() <= 80 || is_meant_for_pasting(line);
        let printed = run_in_terminal("xterm", &[args, &["2>/dev/null"]].concat());
        assert!(printed.lines().count() > 4, "{args:?}: {printed}");
        assert_eq!(printed.lines().find(|line| !fits_width(line)), None, "{args:?}");
        let piped_output = stdout(&whitewater(args));
        assert_eq!(
            piped_output.lines().any(|line| !fits_width(&line)),
            has_long_lines,
            "{args:?}: {piped_output}"
        );
    }
}

#[cfg(target_os = "linux")]
#[test]
fn progress_bar_shows_the_eta_on_a_narrow_terminal() {
    if crate::tools::skips_without(&["script"]) {
        return;
    }
    let folder = temp_dir_with("narrow-bar", &[("calm.json", FAULT_FREE_JSON)]);
    let report_dir = folder.join("reports");
    let fuzz_args =
        ["fuzz", path_str(&folder), "--for", "2s", "--no-shrink", "--report-dir", path_str(&report_dir)];
    let run_args = ["run", path_str(&folder), "--seeds", "3000"];
    for args in [&run_args[..], &fuzz_args] {
        let printed = run_in_terminal("xterm", args);
        assert!(printed.contains(" runs, eta "), "{args:?}: {printed}");
    }
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn signal_writes_a_checkpoint_from_which_the_campaign_resumes() {
    for signal in ["SIGINT", "SIGTERM"] {
        let folder = temp_dir(&format!("checkpoint-{signal}"));
        let interrupt = |extra_args: &[&str]| {
            let mut command = cli_command(&["fuzz", "campaign/small", "--seeds", "100000000", "-j", "3"]);
            command.args(extra_args).current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::piped());
            let mut child = command.spawn().unwrap();
            let mut messages = String::new();
            let mut has_signalled = false;
            for line in BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap) {
                let has_runs = line.contains(" of 100,000,000 runs") && !line.starts_with("  0 ");
                if !has_signalled && (has_runs || line.starts_with("resuming after")) {
                    send_signal(&child, signal);
                    has_signalled = true;
                }
                messages += &line;
            }
            assert_eq!(child.wait().unwrap().code(), Some(130), "{messages}");
            messages
        };
        let first = interrupt(&[]);
        let runs = first
            .split_once("saved a checkpoint after ")
            .and_then(|(_, rest)| rest.split_once(';'))
            .expect(&first)
            .0;
        let second = interrupt(&["--resume"]);
        assert!(second.contains(&format!("resuming after {runs}")), "{first}{second}");
    }
}
