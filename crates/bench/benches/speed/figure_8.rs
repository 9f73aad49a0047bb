//! Measures the CPU time that `campaign/night` needs to lose a committed entry, as in figure 8 of the Raft paper.

use crate::campaign::built_in_scenario;
use crate::detection::FIRST_SEEDS;
use crate::table::{Table, format_number};
use crate::timing::{CpuTimer, DEFAULT_SETTINGS, runner_for};
use std::time::Duration;

const MAX_FAILURES: u32 = 100;
const MAX_CPU_TIME: Duration = Duration::from_secs(180);

pub(crate) fn search_cost_table() -> Table {
    let (scenario, mut runner) = (built_in_scenario("campaign/night"), runner_for("whitewater"));
    let (timer, mut failure_count, mut seed) = (CpuTimer::start(), 0, FIRST_SEEDS[0]);
    while failure_count < MAX_FAILURES && timer.elapsed() < MAX_CPU_TIME {
        let mut plan = scenario.plan(seed);
        plan.system.bug = Some("commits-older-term".to_owned());
        let verdict = runner.run(plan, &DEFAULT_SETTINGS).expect("the built-in Raft supports every campaign");
        failure_count += u32::from(verdict.violation.is_some());
        seed += 1;
    }
    let seconds = timer.elapsed().as_secs_f64();
    let mut table = Table::new(
        "Time to lose a committed entry",
        "CPU time until the bug `commits-older-term` loses a committed entry, as in figure 8 of the Raft paper.",
        &["campaign", "failures", "CPU s", "s/failure"],
    );
    table.add_row([
        "`campaign/night`".to_owned(),
        failure_count.to_string(),
        format_number(seconds),
        format_number(seconds / f64::from(failure_count)),
    ]);
    table
}
