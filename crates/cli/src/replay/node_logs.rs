//! Fetches the nodes' diagnostic log output (not their Raft logs) by repeating a run that is about
//! to be displayed. Ordinary runs do not record this output.

use crate::output::eprint;
use crate::program::has_written_to_stderr;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::internal::{
    MAX_EVENTS_RECORDED_WHOLE, RecordedDetail, judge, record_around_failure,
};
use whitewater_campaign::recording::run_with_log;
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::program;

/// Repeats the run that produced `verdict`, and returns the debug output that its nodes logged.
pub(crate) fn collect_node_logs(batch: &Batch<'_>, verdict: &Verdict, stop_early: bool) -> NodeLog {
    let plan = batch.plan(verdict.seed);
    // Repeating the run of a hung program takes seconds, so skip it if the program has logged nothing.
    let may_hang = plan.system.name == program::NAME && verdict.failure_of(Property::Panicked).is_some();
    if verdict.trace.is_empty() || may_hang && !has_written_to_stderr() {
        return NodeLog::default();
    }
    let (mut runner, settings) = (batch.new_runner(), Settings { stop_early, ..Settings::default() });
    let rerun = if verdict.events < MAX_EVENTS_RECORDED_WHOLE {
        run_with_log(runner.as_mut(), plan, &settings).map(|(rerun, log)| (rerun.trace == verdict.trace, log))
    } else {
        // The trace is only a window, unless it is that of a passing seed.
        let (is_whole, judge) =
            (batch.scenario.recorded_failure().is_none(), |verdict: &mut Verdict| judge(batch, verdict));
        let rerun = record_around_failure(
            runner.as_mut(),
            plan,
            &settings,
            RecordedDetail::NodeLog,
            is_whole,
            &judge,
        );
        rerun.map(|(_, recording)| (recording.trace().records() == verdict.trace, recording.log().clone()))
    };
    match rerun {
        Ok((is_same_run, node_log)) if is_same_run || node_log.lines().next().is_none() => node_log,
        Ok(_) | Err(_) => {
            eprint(
                "warning: log lines are not shown, because two runs of this seed differ; see `run --twice`",
            );
            NodeLog::default()
        }
    }
}

/// If the external program wrote to standard error, prints a note on how to see that output.
pub(crate) fn print_hidden_stderr_note() {
    if has_written_to_stderr() {
        eprint("note: the program wrote to standard error; `--trace short` shows each line at its step");
    }
}
