//! Measures how long `whitewater test` takes to find each planted bug.
//!
//! It times the command itself, so the campaigns, their order and their budgets are those that a user gets.

use crate::table::{Table, format_number};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;
use whitewater_systems::bugs::BUGS;

/// The first seed of each attempt. The campaigns were tuned on low seeds, which would bias the measurement.
pub(crate) const FIRST_SEEDS: [u64; 3] = [1_000_000_001, 2_000_000_001, 3_000_000_001];

const LISTED_BUG_COUNT: usize = 5;

/// For each planted bug, the seconds of each attempt. An attempt that missed the bug took forever.
pub(crate) struct DetectionTimes(Vec<(&'static str, [f64; FIRST_SEEDS.len()])>);

impl DetectionTimes {
    pub(crate) fn measure(command: &Path) -> Self {
        Self(
            BUGS.iter()
                .map(|bug| (bug.name, FIRST_SEEDS.map(|seed| seconds_to_fail(command, bug.name, seed))))
                .collect(),
        )
    }

    pub(crate) fn headline(&self) -> String {
        let medians = Vec::from_iter(self.0.iter().map(|(_, attempts)| percentile(attempts, 50)));
        let attempts = Vec::from_iter(self.0.iter().flat_map(|(_, attempts)| *attempts));
        format!(
            "On 1 thread, `whitewater test` finds a planted bug in a median of **{} s**, over [all {} \
             bugs](#time-to-find-a-planted-bug); the 90th percentile is {} s. The default profile found the bug in {} of {} attempts.",
            format_seconds(percentile(&medians, 50)),
            medians.len(),
            format_seconds(percentile(&medians, 90)),
            found_count(&attempts),
            attempts.len(),
        )
    }

    pub(crate) fn table(&self) -> Table {
        let description = format!(
            "Elapsed time of `whitewater test --bug BUG --fail-fast --no-shrink -j 1` in an empty folder, with the default profile. \
             It includes starting the command, and saving and explaining the failure. Each bug has one attempt with each \
             `--first-seed` of {FIRST_SEEDS:?}, away from the seeds used to design the campaigns. An attempt that passes counts as \
             infinitely long, so no bug is left out of the median. The table has the {LISTED_BUG_COUNT} slowest, and \
             [the zoo](zoo.md) lists every bug."
        );
        let mut table = Table::new(
            "Time to find a planted bug",
            &description,
            &["bug", "median s", "attempts that found it"],
        );
        let mut bugs = self.0.clone();
        bugs.sort_by(|(_, a), (_, b)| percentile(b, 50).total_cmp(&percentile(a, 50)));
        for (bug, attempts) in bugs.iter().take(LISTED_BUG_COUNT) {
            table.add_row([
                (*bug).to_owned(),
                format_seconds(percentile(attempts, 50)),
                found_count(attempts).to_string(),
            ]);
        }
        table
    }
}

fn seconds_to_fail(command: &Path, bug: &str, first_seed: u64) -> f64 {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("detection");
    fs::create_dir_all(&folder).expect("the target folder is writable");
    let start = Instant::now();
    let output = Command::new(command)
        .args(["test", "--no-project", "--bug", bug, "--fail-fast", "--no-shrink", "-j", "1"])
        .args(["--first-seed", &first_seed.to_string()])
        .current_dir(&folder)
        .output()
        .expect("the command starts");
    let seconds = start.elapsed().as_secs_f64();
    // The next attempt must not find a saved failure.
    fs::remove_dir_all(&folder).expect("the target folder is writable");
    match output.status.code() {
        Some(0) => f64::INFINITY,
        // A violation, or a stall or unmet expectation.
        Some(1 | 3) => seconds,
        _ => panic!("{bug}: {output:?}"),
    }
}

fn percentile(values: &[f64], percent: usize) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[sorted.len() * percent / 100]
}

fn found_count(attempts: &[f64]) -> usize {
    attempts.iter().filter(|seconds| seconds.is_finite()).count()
}

fn format_seconds(seconds: f64) -> String {
    if seconds.is_finite() { format_number(seconds) } else { "∞".to_owned() }
}
