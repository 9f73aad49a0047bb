//! Measures the CPU time that a campaign (one scenario run on many seeds) needs to find a planted bug.
//!
//! A run fails if it violates a property, or stalls although progress was possible. Without a planted
//! bug, no run fails. The cost of finding a bug is the CPU time of all runs up to and including the
//! failing run. The cost excludes repeating that run to write its capsule (the saved failing run).

use crate::campaign::built_in_scenario;
use crate::table::{Table, format_number};
use crate::timing::{CpuTimer, DEFAULT_SETTINGS, runner_for};
use std::panic;
use std::time::Duration;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::bugs::BUGS;

/// The first seed of each bug search. The campaign scenarios were tuned on low seeds, so using those
/// seeds would bias the measurement.
const FIRST_SEED: u64 = 1_000_000_001;

/// The conditions under which the search for a planted bug stops.
#[derive(Clone, Copy)]
struct BugSearchLimit {
    /// The search stops after this many failing runs.
    max_failures: u32,
    /// The search stops after this much CPU time, if at least one run has failed.
    max_cpu_time: Duration,
    /// The search stops after this much CPU time, if no run has failed yet.
    max_time_without_failure: Duration,
}

const PER_BUG_SEARCH_LIMIT: BugSearchLimit = BugSearchLimit {
    max_failures: 40,
    max_cpu_time: Duration::from_secs(4),
    max_time_without_failure: Duration::from_secs(2),
};
const FIGURE_8_SEARCH_LIMIT: BugSearchLimit = BugSearchLimit {
    max_failures: 100,
    max_cpu_time: Duration::from_secs(180),
    max_time_without_failure: Duration::from_secs(180),
};

/// The planted bug from figure 8 of the Raft paper: the leader commits an entry from an earlier term by
/// counting replicas.
const FIGURE_8_BUG: &str = "commits-older-term";

/// The number of failing runs that a bug search found, and the CPU time that the search took.
#[derive(Default)]
struct BugSearchCost {
    failure_count: u32,
    /// CPU time of all runs, including those that passed.
    cpu_time: Duration,
}

impl BugSearchCost {
    /// The mean CPU seconds per failing run, or `None` if no run failed.
    fn seconds_per_failure(&self) -> Option<f64> {
        (self.failure_count > 0).then(|| self.cpu_time.as_secs_f64() / f64::from(self.failure_count))
    }

    fn has_reached_limit(&self, limit: BugSearchLimit) -> bool {
        let cpu_time_budget =
            if self.failure_count == 0 { limit.max_time_without_failure } else { limit.max_cpu_time };
        self.failure_count >= limit.max_failures || self.cpu_time >= cpu_time_budget
    }
}

/// Runs consecutive seeds with a planted bug until `limit` is reached. Counts the runs whose
/// verdict `is_failure` accepts, and the CPU time spent.
fn search_for_bug(
    scenario: &Scenario,
    bug: &str,
    is_failure: fn(&Verdict) -> bool,
    limit: BugSearchLimit,
) -> BugSearchCost {
    let (mut runner, mut cost, mut seed) = (runner_for("whitewater"), BugSearchCost::default(), FIRST_SEED);
    while !cost.has_reached_limit(limit) {
        let timer = CpuTimer::start();
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        // A planted bug may make the node panic, which counts as a failing run. Install an empty panic
        // hook so that the panic message is not printed.
        let original_panic_hook = panic::take_hook();
        panic::set_hook(Box::new(|_| {}));
        let verdict = runner.run(plan, &DEFAULT_SETTINGS);
        panic::set_hook(original_panic_hook);
        let verdict = verdict.expect("the built-in Raft supports every campaign");
        cost.cpu_time += timer.elapsed();
        cost.failure_count += u32::from(is_failure(&verdict));
        seed += 1;
    }
    cost
}

/// The CPU time that the `campaign/night` scenario needs to find a run that loses a committed entry, as
/// in figure 8 of the Raft paper.
pub(crate) struct Figure8SearchCost(BugSearchCost);

impl Figure8SearchCost {
    pub(crate) fn measure() -> Self {
        let has_safety_violation = |verdict: &Verdict| verdict.violation.is_some();
        Self(search_for_bug(
            &built_in_scenario("campaign/night"),
            FIGURE_8_BUG,
            has_safety_violation,
            FIGURE_8_SEARCH_LIMIT,
        ))
    }

    pub(crate) fn table(&self) -> Table {
        let description = "CPU time until the bug `commits-older-term` loses a committed entry, as in figure 8 \
                     of the Raft paper.";
        let mut table = Table::new(
            "Time to lose a committed entry",
            description,
            &["campaign", "failures", "CPU s", "s/failure"],
        );
        let BugSearchCost { failure_count, cpu_time } = self.0;
        let seconds_per_failure_text =
            self.0.seconds_per_failure().map_or_else(|| "-".to_owned(), format_number);
        table.add_row([
            "`campaign/night`".to_owned(),
            failure_count.to_string(),
            format_number(cpu_time.as_secs_f64()),
            seconds_per_failure_text,
        ]);
        table
    }
}

/// The planted bugs that the `campaign/default` scenario found, each with its CPU seconds per failing run.
pub(crate) struct DetectionCosts(Vec<(&'static str, f64)>);

impl DetectionCosts {
    pub(crate) fn measure() -> Self {
        let campaign = built_in_scenario("campaign/default");
        let has_failure = |verdict: &Verdict| verdict.failures().next().is_some();
        let measure_bug_cost = |bug| {
            Some((
                bug,
                search_for_bug(&campaign, bug, has_failure, PER_BUG_SEARCH_LIMIT).seconds_per_failure()?,
            ))
        };
        Self(BUGS.iter().map(|bug| bug.name).filter_map(measure_bug_cost).collect())
    }

    /// Each bug's name and CPU seconds per failing run, with the fastest bug to find first.
    pub(crate) fn sorted_by_cost(&self) -> Vec<(&'static str, f64)> {
        let mut costs = self.0.clone();
        costs.sort_by(|a, b| a.1.total_cmp(&b.1));
        costs
    }

    pub(crate) fn table(&self) -> Table {
        let BugSearchLimit { max_failures, max_cpu_time, max_time_without_failure } = PER_BUG_SEARCH_LIMIT;
        let (bug_count, found_count) = (BUGS.len(), self.0.len());
        let missed_count = bug_count - found_count;
        let description = format!(
            "CPU time per failing run of `campaign/default`, including the passing runs in between but not \
             shrinking or saving the failure. A run fails if it violates a property or stalls. Seeds start \
             at {FIRST_SEED}, away from those used to design the campaign. Each bug runs until {max_failures} \
             failures or {max_cpu_time:?} of CPU time.\n\nThe benchmark covers the {bug_count} planted bugs that \
             existed on the date of measurement. It found {found_count}; the other {missed_count} caused no failure \
             within {max_time_without_failure:?} and are left out. Most of those need another campaign. [The \
             zoo](zoo.md) covers every current bug."
        );
        let mut table = Table::new("Time to find a planted bug", &description, &["bug", "ms/failure"]);
        for &(bug, seconds) in &self.0 {
            table.add_row([bug.to_owned(), format_number(seconds * 1e3)]);
        }
        table
    }
}
