//! Shared helpers: running the binary, sample scenarios and per-test temporary folders.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The repository's scenario folder.
pub(crate) const SCENARIOS_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios");

/// A short scenario without faults.
pub(crate) const FAULT_FREE_JSON: &str = r#"{ "version": 1, "name": "calm", "about": "Nothing happens.", "nodes": 3, "run_for": "3s",
    "clients": [{ "count": 1, "every": "100ms" }], "expect": [{ "leader_within": "2s" }] }"#;

/// A scenario with random leader crashes, partitions and message loss. Some client requests end
/// with an unknown outcome, but the scenario's election time and throughput bounds are met.
pub(crate) const CHAOS_JSON: &str = r#"{ "version": 1, "name": "stormy", "about": "Leaders fall.", "nodes": { "one_of": [3, 5] },
    "run_for": "8s", "network": { "latency": { "uniform": ["1ms", "5ms"] }, "loss": 0.05, "duplicate": 0.05 },
    "clients": [{ "count": 4, "every": "40ms", "keys": 3, "reads": 0.3 }],
    "chaos": [{ "every": { "exponential": { "mean": "800ms" } }, "swarm": false, "pick": [
        { "weight": 2, "do": { "crash": { "node": "leader" } }, "for": { "uniform": ["50ms", "1s"] } },
        { "weight": 1, "do": { "isolate": { "node": "leader" } }, "for": { "uniform": ["50ms", "1s"] } },
        { "weight": 1, "do": { "partition": { "groups": [["n1", "n2"]] } }, "for": { "uniform": ["50ms", "1s"] } }] }],
    "measure": ["election_time", "commit_latency", "throughput"],
    "expect": [{ "measured": { "what": "election_time", "percent": 99, "at_most": "9s" } },
        { "measured": { "what": "throughput", "at_least": 1 } }] }"#;

/// Creates an empty temporary folder. `name` must be unique to the test.
pub(crate) fn temp_dir(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("the folder of the tests can be written");
    folder
}

/// Creates a temporary folder that contains `files`.
pub(crate) fn temp_dir_with(name: &str, files: &[(&str, &str)]) -> PathBuf {
    let folder = temp_dir(name);
    for (file, contents) in files {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().expect("it is below the folder")).expect("it can be created");
        fs::write(path, contents).expect("it can be written");
    }
    folder
}

/// Builds a `whitewater` command without starting it. The GitHub Actions environment variables are
/// removed from the command's environment.
pub(crate) fn cli_command(args: &[&str]) -> Command {
    without_ci_env(Command::new(env!("CARGO_BIN_EXE_whitewater")), args)
}

/// Like [`cli_command`], but on Unix the process is killed after `seconds` of CPU time. Time spent
/// waiting for a core does not count.
pub(crate) fn cpu_limited_command(seconds: u32, args: &[&str]) -> Command {
    command_with_ulimit(&format!("-t {seconds}"), args)
}

/// Like [`cli_command`], but on Unix the process runs under `ulimit` with the arguments `ulimit_args`.
/// A write that exceeds a file size limit (`-f`) returns an error, as on a full disk.
pub(crate) fn command_with_ulimit(ulimit_args: &str, args: &[&str]) -> Command {
    if !cfg!(unix) {
        return cli_command(args);
    }
    // Bash counts file sizes in KiB, while the unit of `sh` depends on the platform.
    let mut shell = Command::new("bash");
    let script = format!(r#"trap '' XFSZ; ulimit {ulimit_args} && exec "$0" "$@""#);
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_whitewater")]);
    without_ci_env(shell, args)
}

fn without_ci_env(mut command: Command, args: &[&str]) -> Command {
    command.args(args);
    for env_var in ["GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "GITHUB_WORKSPACE"] {
        command.env_remove(env_var);
    }
    command
}

#[cfg(unix)]
pub(crate) fn send_signal(child: &std::process::Child, name: &str) {
    let pid = nix::unistd::Pid::from_raw(child.id().cast_signed());
    let signal: nix::sys::signal::Signal = name.parse().expect("it names a signal");
    nix::sys::signal::kill(pid, signal).expect("the child has not been waited for");
}

/// Runs the binary to completion and returns its output.
pub(crate) fn whitewater(args: &[&str]) -> Output {
    cli_command(args).output().expect("the command starts")
}

/// The captured stdout as a string.
pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("output is text")
}

/// The captured stderr as a string.
pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("messages are text")
}

/// Converts a path to a string argument.
pub(crate) fn path_str(path: &Path) -> &str {
    path.to_str().expect("the paths of tests are text")
}

/// Joins wrapped lines, and reduces each run of spaces to one.
pub(crate) fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}
