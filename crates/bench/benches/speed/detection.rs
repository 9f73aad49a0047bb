//! Measures the CPU time that a campaign needs to find a planted bug.
//!
//! A run fails if it violates a property or stalls although progress was possible. The correct node
//! has no such runs. The cost is the CPU time of all runs up to and including the failing one. It
//! excludes repeating that run to write its capsule.

use crate::campaign::built_in_scenario;
use crate::table::{Table, format_number};
use crate::timing::{CHECKED, CpuTimer, runner};
use std::panic;
use std::time::Duration;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::bugs::BUGS;

/// The campaigns were tuned on low seeds, so the search starts above them.
const FIRST_SEED: u64 = 1_000_000_001;

/// When a campaign stops looking for a bug.
#[derive(Clone, Copy)]
struct SearchLimit {
    /// Stop after this many failures.
    failures: u32,
    /// Stop after this much CPU time.
    cpu_time: Duration,
    /// Stop after this much CPU time if nothing was found.
    cpu_time_without_failure: Duration,
}

const PER_BUG_LIMIT: SearchLimit = SearchLimit {
    failures: 40,
    cpu_time: Duration::from_secs(4),
    cpu_time_without_failure: Duration::from_secs(2),
};
const FIGURE_8_LIMIT: SearchLimit = SearchLimit {
    failures: 100,
    cpu_time: Duration::from_secs(180),
    cpu_time_without_failure: Duration::from_secs(180),
};

/// The bug of figure 8 in the Raft paper.
const FIGURE_8_BUG: &str = "commits-older-term";

/// The result of a search.
#[derive(Default)]
struct SearchCost {
    failures: u32,
    /// CPU time of all runs, including those that passed.
    cpu_time: Duration,
}

impl SearchCost {
    /// CPU seconds per failure; `None` if there was none.
    fn seconds_per_failure(&self) -> Option<f64> {
        (self.failures > 0).then(|| self.cpu_time.as_secs_f64() / f64::from(self.failures))
    }

    fn has_reached(&self, limit: SearchLimit) -> bool {
        let budget = if self.failures == 0 { limit.cpu_time_without_failure } else { limit.cpu_time };
        self.failures >= limit.failures || self.cpu_time >= budget
    }
}

/// Runs consecutive seeds with a planted bug until the limit is reached.
fn search(
    scenario: &Scenario,
    bug: &str,
    is_failure: fn(&Verdict) -> bool,
    limit: SearchLimit,
) -> SearchCost {
    let (mut runner, mut cost, mut seed) = (runner("whitewater"), SearchCost::default(), FIRST_SEED);
    while !cost.has_reached(limit) {
        let start = CpuTimer::now();
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        // A planted bug may make the node panic. That counts as a failure; suppress the message.
        let hook = panic::take_hook();
        panic::set_hook(Box::new(|_| {}));
        let verdict = runner.run(plan, &CHECKED);
        panic::set_hook(hook);
        let verdict = verdict.expect("the built-in Raft supports every campaign");
        cost.cpu_time += start.elapsed();
        cost.failures += u32::from(is_failure(&verdict));
        seed += 1;
    }
    cost
}

/// The cost of losing a committed entry in `campaign/night`, as in figure 8 of the Raft paper.
pub(crate) struct Figure8(SearchCost);

impl Figure8 {
    pub(crate) fn measure() -> Self {
        let is_violated = |verdict: &Verdict| verdict.violation.is_some();
        Self(search(&built_in_scenario("campaign/night"), FIGURE_8_BUG, is_violated, FIGURE_8_LIMIT))
    }

    pub(crate) fn table(&self) -> Table {
        let description = "CPU time until the bug `commits-older-term` loses a committed entry, as in figure 8 \
                     of the Raft paper.";
        let mut table = Table::new(
            "Time to lose a committed entry",
            description,
            &["campaign", "failures", "CPU s", "s/failure"],
        );
        let SearchCost { failures, cpu_time } = self.0;
        let per_failure = self.0.seconds_per_failure().map_or_else(|| "-".to_owned(), format_number);
        table.add([
            "`campaign/night`".to_owned(),
            failures.to_string(),
            format_number(cpu_time.as_secs_f64()),
            per_failure,
        ]);
        table
    }
}

/// The bugs that `campaign/default` found, each with its CPU seconds per failure.
pub(crate) struct DetectionCosts(Vec<(&'static str, f64)>);

impl DetectionCosts {
    pub(crate) fn measure() -> Self {
        let campaign = built_in_scenario("campaign/default");
        let fails = |verdict: &Verdict| verdict.failures().next().is_some();
        let cost = |bug| Some((bug, search(&campaign, bug, fails, PER_BUG_LIMIT).seconds_per_failure()?));
        Self(BUGS.iter().map(|bug| bug.name).filter_map(cost).collect())
    }

    /// The bugs and their costs, cheapest first.
    pub(crate) fn costs(&self) -> Vec<(&'static str, f64)> {
        let mut costs = self.0.clone();
        costs.sort_by(|a, b| a.1.total_cmp(&b.1));
        costs
    }

    pub(crate) fn table(&self) -> Table {
        let SearchLimit { failures, cpu_time, cpu_time_without_failure } = PER_BUG_LIMIT;
        let (total, found) = (BUGS.len(), self.0.len());
        let missed = total - found;
        let description = format!(
            "CPU time per failing run of `campaign/default`, including the passing runs in between but not \
             shrinking or saving the failure. A run fails if it violates a property or stalls. Seeds start \
             at {FIRST_SEED}, away from those used to design the campaign. Each bug runs until {failures} \
             failures or {cpu_time:?} of CPU time.\n\nThe benchmark covers the {total} planted bugs that \
             existed on the date of measurement. It found {found}; the other {missed} caused no failure \
             within {cpu_time_without_failure:?} and are left out. Most of those need another campaign. [The \
             zoo](zoo.md) covers every current bug."
        );
        let mut table = Table::new("Time to find a planted bug", &description, &["bug", "ms/failure"]);
        for &(bug, seconds) in &self.0 {
            table.add([bug.to_owned(), format_number(seconds * 1e3)]);
        }
        table
    }
}
