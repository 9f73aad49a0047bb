//! Counts instructions per event with valgrind. The count is independent of machine speed and load.
//!
//! Each workload runs at two lengths and the counts are subtracted, which cancels startup cost. A
//! count more than 10% above or below this toolchain's committed baseline is an error. Each toolchain
//! has its own baselines. Without a baseline or without valgrind, the comparison is reported as
//! skipped.
//!
//! `--write` updates this toolchain's baselines. `NAME SIZE` runs one workload, for use by valgrind.

#[path = "../speed/plans.rs"]
mod plans;

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::process::{Command, ExitCode};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// The file of committed baselines.
const BASELINES_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/instructions/figures.txt");

/// Ten seconds of a busy cluster with many kinds of fault. It is frozen, so that counts stay comparable.
const TEN_SECONDS_SCENARIO: &str = include_str!("../ten-seconds.json");

/// The allowed relative deviation from a baseline.
const TOLERANCE: f64 = 0.1;

/// Each workload's name, short size and long size. Sizes are simulated seconds or numbers of seeds.
const WORKLOADS: [(&str, u64, u64); 3] = [("quiet", 2, 6), ("faults", 2, 8), ("campaign", 2, 8)];

#[expect(clippy::print_stdout, reason = "what was counted is for people to read")]
fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).filter(|arg| arg != "--bench").collect();
    if let [name, size] = &args[..] {
        println!("{}", run_workload(name, size.parse().expect("a size is a number")));
        return ExitCode::SUCCESS;
    }
    let Some(counts) =
        WORKLOADS.iter().map(|&workload| instructions_per_event(workload)).collect::<Option<Vec<f64>>>()
    else {
        println!("skipped: instructions: valgrind is not installed");
        return ExitCode::SUCCESS;
    };
    let (toolchain, mut baselines) = (toolchain(), read_baselines());
    let mut out_of_tolerance = false;
    for ((name, ..), count) in WORKLOADS.iter().zip(counts) {
        let key = ((*name).to_owned(), toolchain.clone());
        let baseline = baselines.insert(key, count);
        let change = baseline.map(|baseline| count / baseline - 1.0);
        if baseline.is_none() {
            println!("skipped: instruction-baseline: no baseline for {name} on {toolchain}");
        }
        out_of_tolerance |= change.is_some_and(|change| change.abs() > TOLERANCE);
        let change = change.map_or("no baseline".into(), |change| format!("{:+.1} %", change * 100.0));
        println!("{name:<10} {count:>8.0} instructions per event ({change}, {toolchain})");
    }
    if args.iter().any(|arg| arg == "--write") {
        write_baselines(&baselines);
        return ExitCode::SUCCESS;
    }
    if out_of_tolerance {
        println!(
            "more than {:.0}% from the baseline: fix the regression, or update it with --write",
            TOLERANCE * 100.0
        );
    }
    ExitCode::from(u8::from(out_of_tolerance))
}

/// Runs a workload and returns the number of events.
fn run_workload(name: &str, size: u64) -> u64 {
    let mut simulation = Simulation::<Whitewater>::new();
    let mut run =
        |plan| simulation.run(plan, &Settings::default()).expect("our node can do all of it").events;
    let scenario = Scenario::parse("ten-seconds.json", TEN_SECONDS_SCENARIO)
        .unwrap_or_else(|errors| panic!("{}", errors[0]));
    match name {
        "quiet" => run(Workload { seconds: size, ..DEFAULT_WORKLOAD }.plan(1)),
        "faults" => run(Workload { seconds: size, faults: true, ..DEFAULT_WORKLOAD }.plan(1)),
        _ => (1..=size).map(|seed| run(scenario.plan(seed))).sum(),
    }
}

/// Instructions per event; `None` if valgrind is not installed.
fn instructions_per_event((name, short, long): (&str, u64, u64)) -> Option<f64> {
    let (short, long) = (run_under_valgrind(name, short)?, run_under_valgrind(name, long)?);
    Some((long.0 - short.0) as f64 / (long.1 - short.1) as f64)
}

/// Returns the instruction count and the event count of one run of a workload.
fn run_under_valgrind(name: &str, size: u64) -> Option<(u64, u64)> {
    let exe = env::current_exe().expect("this program is a file");
    let valgrind_args = ["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"];
    let output = Command::new("valgrind")
        .args(valgrind_args)
        .arg(exe)
        .args([name, &size.to_string()])
        .output()
        .ok()?;
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{name} {size} failed: {stderr}");
    let refs_line =
        stderr.lines().find_map(|line| line.split_once("refs:")).expect("valgrind says what it has counted");
    let digits: String = refs_line.1.chars().filter(char::is_ascii_digit).collect();
    Some((digits.parse().expect("a number"), stdout.trim().parse().expect("it prints its events")))
}

/// The compiler version and host triple.
fn toolchain() -> String {
    let output = Command::new("rustc").arg("-vV").output().expect("cargo has just used it");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let value = |name| text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    format!("{}/{}", value("release: "), value("host: "))
}

/// Reads the committed baselines, keyed by workload and toolchain.
fn read_baselines() -> BTreeMap<(String, String), f64> {
    let text = fs::read_to_string(BASELINES_PATH).unwrap_or_default();
    let parse_line = |line: &str| {
        let mut fields = line.split(' ').map(str::to_owned);
        let (name, count, toolchain) = (fields.next()?, fields.next()?, fields.next()?);
        Some(((name, toolchain), count.parse().ok()?))
    };
    text.lines().filter_map(parse_line).collect()
}

fn write_baselines(baselines: &BTreeMap<(String, String), f64>) {
    let format_line =
        |((name, toolchain), count): (&(String, String), &f64)| format!("{name} {count:.0} {toolchain}\n");
    fs::write(BASELINES_PATH, baselines.iter().map(format_line).collect::<String>())
        .expect("the figures can be written");
}
