//! `whitewater test` as functions for `cargo test`.

use crate::exit::Exit;
use crate::project::TestedPart;
use std::ffi::OsString;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::{env, thread};
use whitewater_components::{ComponentKind, MACHINE, STORE};
use whitewater_machine::Machine;
use whitewater_machine::internal::CargoTest;
use whitewater_store::Store;
use whitewater_systems::{SYSTEMS, SystemEntry};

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
pub fn assert_suite(system: SystemEntry, args: &[&str]) {
    let test_args = [&["test", "--system", system.name], args].concat();
    assert_command(TestedPart::Cluster, "cargo run --", &test_args, &[system], system.name);
}

/// Runs `whitewater test` on a state machine, with further arguments such as `["--profile", "ci"]`. Call it
/// once, from a `#[test]` function.
///
/// Like the command, it reads `whitewater.toml`, retries the saved regressions and saves new ones. The machine
/// runs in child processes, which repeat the test function up to this call. So a hang or an abort fails
/// one run, and `machine = "cargo test -q NAME_OF_THE_TEST"` in `whitewater.toml` works too.
///
/// `cargo test NAME_OF_THE_TEST -- replay FILE` replays a failure. So do `why` and `shrink`.
///
/// # Panics
///
/// If the command does not exit with 0. The message contains the report.
#[track_caller]
pub fn assert_machine<M: Machine>(args: &[&str]) {
    match env::var_os(whitewater_machine::internal::PROGRAM_ENV_VAR) {
        Some(_) => whitewater_machine::serve::<M>(),
        None => assert_component(&MACHINE, args),
    }
}

/// Runs `whitewater test` on a log store, as [`assert_machine`] does on a state machine. It needs Linux.
///
/// # Panics
///
/// If the command does not exit with 0. The message contains the report.
#[track_caller]
pub fn assert_store<S: Store>(args: &[&str]) {
    match env::var_os(whitewater_store::internal::PROGRAM_ENV_VAR) {
        Some(_) => whitewater_store::serve::<S>(),
        None => assert_component(&STORE, args),
    }
}

/// Runs the command with the current test function as the component's program.
#[track_caller]
fn assert_component(kind: ComponentKind, args: &[&str]) {
    let CargoTest { name, args } = CargoTest::current(kind.key, args);
    let args = Vec::from_iter(args.iter().map(String::as_str));
    assert_command(TestedPart::Component(kind), &format!("cargo test {name} --"), &args, SYSTEMS, &name);
}

/// Runs a subcommand and prints its report. `program_name` starts the commands that the report suggests.
#[track_caller]
#[allow(clippy::print_stdout, reason = "the test harness captures only what the macro prints")]
fn assert_command(
    part: TestedPart,
    program_name: &str,
    args: &[&str],
    systems: &[SystemEntry],
    default_name: &str,
) {
    let temp_dir = tempfile::tempdir().expect("cannot create a temporary folder for the report");
    let report_file = temp_dir.path().join("report");
    let has_flag = |flag: &str| args.iter().any(|argument| argument.starts_with(flag));
    let mut argv: Vec<OsString> = ["whitewater"].iter().chain(args).map(OsString::from).collect();
    if args[0] == "test" && !has_flag("--report-dir") {
        let test_name = thread::current().name().unwrap_or(default_name).replace("::", "-");
        argv.extend(["--report-dir".into(), Path::new("reports").join(test_name).into()]);
    }
    // The option `--output` of `shrink` names the new capsule.
    if args[0] != "shrink" && !has_flag("-o") && !has_flag("--output") {
        argv.extend(["--output".into(), report_file.clone().into()]);
    }
    let exit = crate::with_parsed_arguments(argv, systems, |mut invocation| {
        let global_args = &mut invocation.args.common;
        (global_args.invoked_as, global_args.only_part) = (Some(program_name.to_owned()), Some(part));
        crate::execute(invocation, systems, &AtomicBool::new(false))
    });
    let report = std::fs::read_to_string(report_file).unwrap_or_default();
    assert!(exit == Exit::Held, "`whitewater {}` exited with {}\n{report}", args[0], exit.code());
    print!("{report}");
}
