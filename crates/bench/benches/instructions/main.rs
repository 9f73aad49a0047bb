//! Counts CPU instructions per simulated event with valgrind. The count is independent of machine
//! speed and load.
//!
//! Each workload runs at two lengths, and subtracting the two counts cancels the startup cost. A count
//! more than 10% above or below the checked-in baseline for the current toolchain is an error. If the
//! toolchain has no baseline, or valgrind is missing, the comparison is reported as skipped.
//!
//! `--write` updates the current toolchain's baselines. The arguments `NAME SIZE` run a single workload;
//! the benchmark uses them to run itself under valgrind.

#[path = "../speed/plans.rs"]
mod plans;

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::process::{Command, ExitCode};
use whitewater_scenario::plan::CapacityPlan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// The checked-in file of baseline instruction counts.
const BASELINES_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/instructions/figures.txt");

/// A scenario with ten seconds of a busy cluster under many kinds of fault. The file must not change,
/// so that instruction counts stay comparable.
const CAMPAIGN_SCENARIO_JSON: &str = include_str!("../ten-seconds.json");

/// The fraction by which a measured instruction count may differ from its baseline.
const BASELINE_TOLERANCE: f64 = 0.1;

/// The name, short size and long size of each workload. A size is a number of seeds for the "campaign"
/// workload, and a number of simulated seconds for the others.
const WORKLOADS: [(&str, u64, u64); 4] =
    [("quiet", 2, 6), ("capacity", 2, 6), ("faults", 2, 8), ("campaign", 2, 8)];

#[expect(clippy::print_stdout, reason = "what was counted is for people to read")]
fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).filter(|arg| arg != "--bench").collect();
    if let [workload_name, workload_size] = &args[..] {
        println!("{}", run_workload(workload_name, workload_size.parse().expect("a size is a number")));
        return ExitCode::SUCCESS;
    }
    let Some(instruction_counts) =
        WORKLOADS.iter().map(|&workload| instructions_per_event(workload)).collect::<Option<Vec<f64>>>()
    else {
        println!("skipped: instructions: valgrind is not installed");
        return ExitCode::SUCCESS;
    };
    let (toolchain, mut baselines) = (current_toolchain(), read_baselines());
    let mut any_out_of_tolerance = false;
    for ((workload_name, ..), instruction_count) in WORKLOADS.iter().zip(instruction_counts) {
        let baseline_key = ((*workload_name).to_owned(), toolchain.clone());
        let baseline = baselines.insert(baseline_key, instruction_count);
        let relative_change = baseline.map(|baseline| instruction_count / baseline - 1.0);
        if baseline.is_none() {
            println!("skipped: instruction-baseline: no baseline for {workload_name} on {toolchain}");
        }
        any_out_of_tolerance |=
            relative_change.is_some_and(|relative_change| relative_change.abs() > BASELINE_TOLERANCE);
        let change_text =
            relative_change.map_or("no baseline".into(), |change| format!("{:+.1} %", change * 100.0));
        println!(
            "{workload_name:<10} {instruction_count:>8.0} instructions per event ({change_text}, {toolchain})"
        );
    }
    if args.iter().any(|arg| arg == "--write") {
        write_baselines(&baselines);
        return ExitCode::SUCCESS;
    }
    if any_out_of_tolerance {
        println!(
            "more than {:.0}% from the baseline: fix the regression, or update it with --write",
            BASELINE_TOLERANCE * 100.0
        );
    }
    ExitCode::from(u8::from(any_out_of_tolerance))
}

/// Runs a workload and returns the number of events.
fn run_workload(workload_name: &str, workload_size: u64) -> u64 {
    let mut simulation = Simulation::<Whitewater>::new();
    let mut count_events =
        |plan| simulation.run(plan, &Settings::default()).expect("our node can do all of it").events;
    let scenario = Scenario::parse("ten-seconds.json", CAMPAIGN_SCENARIO_JSON)
        .unwrap_or_else(|errors| panic!("{}", errors[0]));
    match workload_name {
        "quiet" => count_events(Workload { seconds: workload_size, ..DEFAULT_WORKLOAD }.plan(1)),
        "capacity" => {
            let mut plan = Workload { seconds: workload_size, ..DEFAULT_WORKLOAD }.plan(1);
            let (link_rate, disk_rate) = (Some(12_500_000), Some(100_000_000));
            plan.capacity =
                Some(CapacityPlan { command_size: 1_000, link_rate, disk_rate, ..CapacityPlan::default() });
            count_events(plan)
        }
        "faults" => {
            count_events(Workload { seconds: workload_size, inject_faults: true, ..DEFAULT_WORKLOAD }.plan(1))
        }
        _ => (1..=workload_size).map(|seed| count_events(scenario.plan(seed))).sum(),
    }
}

/// Measures a workload's instructions per simulated event. Returns `None` if valgrind is not installed.
fn instructions_per_event((workload_name, short_run_size, long_run_size): (&str, u64, u64)) -> Option<f64> {
    let (short_run_counts, long_run_counts) = (
        run_under_valgrind(workload_name, short_run_size)?,
        run_under_valgrind(workload_name, long_run_size)?,
    );
    Some((long_run_counts.0 - short_run_counts.0) as f64 / (long_run_counts.1 - short_run_counts.1) as f64)
}

/// Returns the instruction count and the event count of one run of a workload.
fn run_under_valgrind(workload_name: &str, workload_size: u64) -> Option<(u64, u64)> {
    let exe = env::current_exe().expect("this program is a file");
    let valgrind_args = ["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"];
    let output = Command::new("valgrind")
        .args(valgrind_args)
        .arg(exe)
        .args([workload_name, &workload_size.to_string()])
        .output()
        .ok()?;
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{workload_name} {workload_size} failed: {stderr}");
    let instruction_count_line =
        stderr.lines().find_map(|line| line.split_once("refs:")).expect("valgrind says what it has counted");
    let digits: String = instruction_count_line.1.chars().filter(char::is_ascii_digit).collect();
    Some((digits.parse().expect("a number"), stdout.trim().parse().expect("it prints its events")))
}

/// The compiler version and host triple.
fn current_toolchain() -> String {
    let output = Command::new("rustc").arg("-vV").output().expect("cargo has just used it");
    let version_text = String::from_utf8_lossy(&output.stdout).into_owned();
    let rustc_info_field = |field_prefix| {
        version_text.lines().find_map(|line| line.strip_prefix(field_prefix)).unwrap_or_default()
    };
    format!("{}/{}", rustc_info_field("release: "), rustc_info_field("host: "))
}

/// Reads the checked-in baseline instruction counts, keyed by workload name and toolchain.
fn read_baselines() -> BTreeMap<(String, String), f64> {
    let text = fs::read_to_string(BASELINES_PATH).unwrap_or_default();
    let parse_line = |line: &str| {
        let mut fields = line.split(' ').map(str::to_owned);
        let (workload_name, instruction_count, toolchain) = (fields.next()?, fields.next()?, fields.next()?);
        Some(((workload_name, toolchain), instruction_count.parse().ok()?))
    };
    text.lines().filter_map(parse_line).collect()
}

fn write_baselines(baselines: &BTreeMap<(String, String), f64>) {
    let format_line = |((workload_name, toolchain), instruction_count): (&(String, String), &f64)| {
        format!("{workload_name} {instruction_count:.0} {toolchain}\n")
    };
    fs::write(BASELINES_PATH, baselines.iter().map(format_line).collect::<String>())
        .expect("the figures can be written");
}
