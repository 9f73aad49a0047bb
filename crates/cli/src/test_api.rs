//! `whitewater test` as a function for `cargo test`.

use crate::exit::Exit;
use std::ffi::OsString;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_systems::SystemEntry;

/// Runs `whitewater test` on a system, with further arguments such as `["--profile", "ci"]`.
///
/// Like the command, it reads `whitewater.toml`, retries the saved regressions and saves new ones. Unless
/// `args` has `--report-dir`, reports go to `reports/NAME_OF_THE_TEST`, so that tests can run in parallel.
///
/// ```no_run
/// # let my_raft = whitewater_systems::SYSTEMS[0];
/// whitewater_cli::assert_suite(my_raft, &[]);
/// ```
///
/// # Panics
///
/// If the command does not exit with 0. The message contains the report.
#[track_caller]
#[allow(clippy::print_stdout, reason = "the test harness captures only what the macro prints")]
pub fn assert_suite(system: SystemEntry, args: &[&str]) {
    let temp_dir = tempfile::tempdir().expect("cannot create a temporary folder for the report");
    let report_file = temp_dir.path().join("report");
    let has_flag = |flag: &str| args.iter().any(|argument| argument.starts_with(flag));
    let base_args = ["cargo run --", "test", "--system", system.name];
    let mut argv: Vec<OsString> = base_args.iter().chain(args).map(OsString::from).collect();
    if !has_flag("--report-dir") {
        let test_name = std::thread::current().name().unwrap_or(system.name).replace("::", "-");
        argv.extend(["--report-dir".into(), Path::new("reports").join(test_name).into()]);
    }
    if !has_flag("-o") && !has_flag("--output") {
        argv.extend(["--output".into(), report_file.clone().into()]);
    }
    let exit = crate::command(argv, &[system], &AtomicBool::new(false));
    let report = std::fs::read_to_string(report_file).unwrap_or_default();
    assert!(exit == Exit::Held, "`whitewater test` exited with {}\n{report}", exit.code());
    print!("{report}");
}
