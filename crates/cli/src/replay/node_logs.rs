//! Fetches the nodes' diagnostic log output (not their Raft logs) by repeating a run that is about
//! to be displayed. Ordinary runs do not record this output.

use crate::output::eprint;
use crate::program::has_written_to_stderr;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::{Keep, MAX_EVENTS_RECORDED_WHOLE, RecordedDetail, SeedRequest, SeedRun, run_seed};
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
    let rerun = |keep| {
        run_seed(batch, verdict.seed, SeedRequest::new(Settings { stop_early, ..Settings::default() }, keep))
    };
    let window = if batch.scenario.recorded_failure().is_none() { Keep::WindowOrPass } else { Keep::Window };
    // The trace is a window if the run is long, or if it did not fit into memory.
    let whole_run =
        (verdict.events < MAX_EVENTS_RECORDED_WHOLE).then(|| rerun(Keep::NodeLog)).filter(Result::is_ok);
    let rerun = whole_run.unwrap_or_else(|| rerun(window(RecordedDetail::NodeLog)));
    match rerun.map(SeedRun::into_trace_and_log) {
        Ok((rerun, node_log)) if rerun.trace == verdict.trace || node_log.lines().next().is_none() => {
            node_log
        }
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
