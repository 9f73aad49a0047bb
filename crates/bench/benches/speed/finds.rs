//! Measures the CPU time that a campaign needs to find a planted bug.
//!
//! A find is a run that violates a property, or that stalls although progress was possible. The correct node has no such
//! run. The cost is the CPU time of all runs up to and including the find. Running the find again to write its capsule is
//! not included.

use crate::campaign::built_in;
use crate::rows::{Moment, WATCHED, runner};
use crate::table::{Table, number};
use std::panic;
use std::time::Duration;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::bugs::BUGS;

/// The campaigns were tuned on low seeds, so the search starts above them.
const FIRST_SEED: u64 = 1_000_000_001;

/// When a campaign stops looking for a bug.
#[derive(Clone, Copy)]
struct Limit {
    /// Stop after this many finds.
    finds: u32,
    /// Stop after this much CPU time.
    spent: Duration,
    /// Stop after this much CPU time if nothing was found.
    without_a_find: Duration,
}

const EACH_BUG: Limit =
    Limit { finds: 40, spent: Duration::from_secs(4), without_a_find: Duration::from_secs(2) };
const FIGURE_8: Limit =
    Limit { finds: 100, spent: Duration::from_secs(180), without_a_find: Duration::from_secs(180) };

/// The bug of figure 8 in the Raft paper.
const BUG_OF_FIGURE_8: &str = "commits-older-term";

/// The result of a search.
#[derive(Default)]
struct Cost {
    finds: u32,
    /// CPU time of all runs, including those that passed.
    spent: Duration,
}

impl Cost {
    /// CPU seconds per find. `None` without a find.
    fn per_find(&self) -> Option<f64> {
        (self.finds > 0).then(|| self.spent.as_secs_f64() / f64::from(self.finds))
    }

    fn has_reached(&self, limit: Limit) -> bool {
        let budget = if self.finds == 0 { limit.without_a_find } else { limit.spent };
        self.finds >= limit.finds || self.spent >= budget
    }
}

/// Runs consecutive seeds with a planted bug until the limit is reached.
fn search(scenario: &Scenario, bug: &str, is_find: fn(&Verdict) -> bool, limit: Limit) -> Cost {
    let (mut runner, mut cost, mut seed) = (runner("whitewater"), Cost::default(), FIRST_SEED);
    while !cost.has_reached(limit) {
        let start = Moment::now();
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some(bug.to_owned());
        // A planted bug may make the node panic. That is a find, and the message is not needed.
        let hook = panic::take_hook();
        panic::set_hook(Box::new(|_| {}));
        let verdict = runner.run(plan, &WATCHED);
        panic::set_hook(hook);
        let verdict = verdict.expect("the built-in Raft supports every campaign");
        cost.spent += start.elapsed();
        cost.finds += u32::from(is_find(&verdict));
        seed += 1;
    }
    cost
}

/// The cost of losing a committed entry in `campaign/night`, as in figure 8 of the Raft paper.
pub(crate) struct Figure8(Cost);

impl Figure8 {
    pub(crate) fn measure() -> Self {
        let is_violated = |verdict: &Verdict| verdict.violation.is_some();
        Self(search(&built_in("campaign/night"), BUG_OF_FIGURE_8, is_violated, FIGURE_8))
    }

    pub(crate) fn table(&self) -> Table {
        let about = "CPU time until the bug `commits-older-term` loses a committed entry, as in figure 8 \
                     of the Raft paper.";
        let mut table = Table::new(
            "Time to lose a committed entry",
            about,
            &["campaign", "failures", "CPU s", "s/failure"],
        );
        let Cost { finds, spent } = self.0;
        let each = self.0.per_find().map_or_else(|| "-".to_owned(), number);
        table.add(["`campaign/night`".to_owned(), finds.to_string(), number(spent.as_secs_f64()), each]);
        table
    }
}

/// The bugs that `campaign/default` found, with the CPU seconds per find.
pub(crate) struct Finds(Vec<(&'static str, f64)>);

impl Finds {
    pub(crate) fn measure() -> Self {
        let default = built_in("campaign/default");
        let fails = |verdict: &Verdict| verdict.failures().next().is_some();
        let cost = |bug| Some((bug, search(&default, bug, fails, EACH_BUG).per_find()?));
        Self(BUGS.iter().map(|bug| bug.name).filter_map(cost).collect())
    }

    /// The bugs and their costs, cheapest first.
    pub(crate) fn costs(&self) -> Vec<(&'static str, f64)> {
        let mut costs = self.0.clone();
        costs.sort_by(|a, b| a.1.total_cmp(&b.1));
        costs
    }

    pub(crate) fn table(&self) -> Table {
        let Limit { finds, spent, without_a_find } = EACH_BUG;
        let (total, found) = (BUGS.len(), self.0.len());
        let missed = total - found;
        let about = format!(
            "CPU time per failing run of `campaign/default`, including the passing runs in between but not \
             shrinking or saving the failure. A run fails if it violates a property or stalls. Seeds start \
             at {FIRST_SEED}, away from those used to design the campaign. Each bug runs until {finds} \
             failures or {spent:?} of CPU time.\n\nThe benchmark covers the {total} planted bugs that \
             existed on the date of measurement. It found {found}; the other {missed} caused no failure \
             within {without_a_find:?} and are left out. Most of those need another campaign. [The \
             zoo](zoo.md) covers every current bug."
        );
        let mut table = Table::new("Time to find a planted bug", &about, &["bug", "ms/failure"]);
        for &(bug, seconds) in &self.0 {
            table.add([bug.to_owned(), number(seconds * 1e3)]);
        }
        table
    }
}
