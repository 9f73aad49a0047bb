//! Records only the part of a long run that is around its failure.

use crate::recording::recorder::OptionalDetail;
use crate::recording::{Footprint, Recording, run_and_record, second_pass};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_check::window::ForgottenHistory;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::{Plan, Quantifier};
use whitewater_sim::TraceWindow;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::RecordKind;
use whitewater_sim::verdict::{ExpectationKind, Verdict};

/// A run with this many events or more gets a window. A whole recording of that size takes about 200 MB.
pub const MAX_EVENTS_RECORDED_WHOLE: u64 = 1_000_000;

/// The number of steps that a window has before a violation or the end of the run, and at most after the start of an outage.
const WINDOW_STEPS: u32 = 50_000;

/// The number of steps that a window has after a violation.
const STEPS_AFTER_VIOLATION: u32 = 60;

/// The number of max election timeouts that a window has before and after the period in which an expectation is missed.
const TIMEOUTS_AROUND_MISS: u64 = 10;

/// What a window leaves out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Omitted {
    /// The times that are recorded.
    pub times: Range<Nanos>,
    /// The number of faults that began at other times.
    pub faults: usize,
    /// The number of leaders that were elected at other times.
    pub elections: usize,
}

/// Records a window of the run that gave `verdict`, and adds its history to the verdict.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn record_window(
    runner: &mut dyn Runner,
    plan: &Plan,
    settings: &Settings,
    verdict: &mut Verdict,
    window: TraceWindow,
) -> Result<Recording, Unsupported> {
    // The details cost little in a window, and finding out whether they are needed would cost another run.
    let detail = OptionalDetail {
        include_node_log: true,
        include_record_contents: true,
        tracked_conditions: second_pass::unmet_conditions(plan, verdict),
    };
    let settings = Settings { history: true, ladder: false, judge: false, ..*settings };
    let mut record = |forgets| {
        runner.record_only(TraceWindow { forgets, ..window });
        run_and_record(runner, plan.clone(), &settings, u32::MAX, detail.clone(), Footprint::Window)
    };
    let (partial_verdict, mut recording) = match catch_unwind(AssertUnwindSafe(|| record(true))) {
        Ok(result) => result?,
        Err(payload) if payload.is::<ForgottenHistory>() => record(false)?,
        Err(payload) => resume_unwind(payload),
    };
    verdict.history = verdict.history.take().or(partial_verdict.history);
    let times = recording.frames().first().map_or(0, |frame| frame.time)..partial_verdict.time + 1;
    let mut periods = verdict.details.periods.clone();
    let elections =
        verdict.details.outline.iter().filter(|record| record.what == RecordKind::Became(Role::Leader));
    recording.omitted = Some(Omitted {
        faults: periods.faults.iter().filter(|fault| !times.contains(&fault.start)).count(),
        elections: elections.filter(|record| !times.contains(&record.time)).count(),
        times: times.clone(),
    });
    periods.faults.retain(|fault| fault.end >= times.start && fault.start < times.end);
    periods.outages.retain(|outage| outage.end >= times.start && outage.start < times.end);
    recording.periods = periods;
    Ok(recording)
}

/// Chooses the window for the failure that an explanation starts with.
pub(crate) fn window_around_failure(plan: &Plan, verdict: &Verdict) -> TraceWindow {
    if let Some(violation) = verdict.violations().next() {
        let at = violation.at;
        return TraceWindow {
            focus: at.time,
            steps_after_focus: STEPS_AFTER_VIOLATION,
            ..window_before(at.step)
        };
    }
    let margin = plan.timing.election_timeout_max.saturating_mul(TIMEOUTS_AROUND_MISS);
    let unmet_expectation = verdict.unmet().next().filter(|_| verdict.unexpected_stall().is_none());
    let missed_period = unmet_expectation.and_then(|result| {
        let kind = result.kind();
        if let ExpectationKind::Condition(Quantifier::Never | Quantifier::Always) = kind {
            verdict.details.first_miss.map(|time| time..time)
        } else if let ExpectationKind::LeaderWithin = kind {
            Some(0..Nanos::MAX)
        } else {
            verdict
                .details
                .periods
                .actions
                .missed_deadline(&result.what)
                .or_else(|| verdict.details.periods.longest.get(&measure_behind(kind)?).cloned())
        }
    });
    match missed_period {
        Some(period) => TraceWindow {
            first_time: period.start.saturating_sub(margin),
            focus: period.start,
            steps_after_focus: WINDOW_STEPS,
            last_time: period.end.saturating_add(margin),
            first_step: u32::MAX,
            forgets: true,
        },
        // The explanation of a stall counts events from the end of the faults on.
        None => {
            TraceWindow { first_time: plan.run_for.saturating_sub(margin), ..window_before(verdict.steps) }
        }
    }
}

/// A window that opens well before `step`, and never closes.
fn window_before(step: u32) -> TraceWindow {
    TraceWindow {
        first_step: step.saturating_sub(WINDOW_STEPS),
        first_time: Nanos::MAX,
        focus: Nanos::MAX,
        steps_after_focus: 0,
        last_time: Nanos::MAX,
        forgets: true,
    }
}

/// The measure whose longest sample shows why an expectation was missed.
pub(crate) fn measure_behind(kind: ExpectationKind) -> Option<Measure> {
    const OUTAGES: Measure = Measure::Unavailability;
    if let ExpectationKind::Percentile(measure) = kind {
        return Some(match measure {
            Measure::Throughput | Measure::Downtime => OUTAGES,
            Measure::UnansweredRequests
            | Measure::LongestOutage
            | Measure::LeaderChanges
            | Measure::Terms
            | Measure::MessagesPerRequest
            | Measure::FailedTransfers
            | Measure::ElectionTime
            | Measure::FailoverTime
            | Measure::ReplacementTime
            | Measure::CommitLatency
            | Measure::Unavailability
            | Measure::TransferTime
            | Measure::ChangeTime
            | Measure::ApplyLag
            | Measure::CatchUpTime
            | Measure::LinkBytes
            | Measure::LinkQueue => measure,
        });
    }
    matches!(kind, ExpectationKind::CommittedAtLeast).then_some(OUTAGES)
}

/// The step of the failure that a run is grouped by.
pub(crate) fn failure_step(verdict: &Verdict) -> u32 {
    verdict.failures().next().map_or(verdict.steps, |failure| failure.at.step)
}

/// The window with the trace that leads to `step`.
pub(crate) fn window_up_to(step: u32) -> TraceWindow {
    // After a violation of a protocol invariant, the run can go on for hours.
    TraceWindow { focus: 0, steps_after_focus: 2 * WINDOW_STEPS, ..window_before(step) }
}
