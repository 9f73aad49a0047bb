//! Validates failure explanations against the steps at which an injected bug changed the system's
//! behaviour.
//!
//! Two things are measured. First, an explanation may blame a step for breaking a Raft rule only if
//! the bug changed that step; any other blame is a false accusation. Second, the explanation should
//! blame a step that caused the failure. To find such steps, the run is repeated with the bug
//! disabled for selected steps.

use crate::jobs::batch::Batch;
use crate::planted_bugs::scan::run_campaigns_in_parallel;
use crate::recording::record;
use crate::why::{Explanation, Line, explain};
use std::sync::atomic::AtomicBool;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_check::types::At;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{ExpectationKind, ExpectationResult, Outcome, RecoveryOutcome, Verdict};

/// The result of checking whether one failure explanation blames the right steps.
#[derive(Clone, Debug)]
pub struct BlameCheck {
    /// The result of the run whose explanation was checked.
    pub verdict: Verdict,
    /// The explanation of the run.
    pub explanation: Explanation,
    /// The lines of the explanation that blame a step which the injected bug did not affect.
    pub false_accusations: Vec<Line>,
    /// Whether the explanation blames a step that caused the failure.
    pub names_it: bool,
}

/// Counts of correct and wrong blame over the failure explanations of many runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlameCheckTotals {
    /// The number of explanations checked.
    pub told: u64,
    /// The number of explanations that blame a step which caused the failure. Always 0 for a system
    /// without an injected bug.
    pub named: u64,
    /// The number of explanation lines that blame a step which the injected bug did not affect.
    pub false_accusations: u64,
}

/// The search for failing runs to explain ends after this many consecutive seeds without a failure.
const MAX_SEEDS_WITHOUT_FAILURE: u64 = 100;

/// Checks the explanations of a batch's first failing runs, starting at seed 1. Setting `abort`
/// ends the search early. If no bug is injected, every run is explained as if it had stalled, to
/// check that the explanation blames no step.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn check_explanations(
    batch: &Batch<'_>,
    fix_options: BugFixOptions,
    (max_explanations, threads): (u64, usize),
    abort: &AtomicBool,
) -> Result<BlameCheckTotals, Unsupported> {
    let make_worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            match plan.system.bug {
                Some(_) => check_blame(runner.as_mut(), &plan, fix_options),
                None => check_bug_free_run(runner.as_mut(), plan).map(Some),
            }
        }
    };
    let add_to_totals =
        |(totals, last_failing_seed, error): &mut (BlameCheckTotals, u64, Option<Unsupported>),
         seed,
         result| {
            match result {
                Ok(Some(BlameCheck {
                    names_it: blames_root_cause,
                    false_accusations: wrongly_blamed_lines,
                    ..
                })) => {
                    totals.told += 1;
                    totals.named += u64::from(blames_root_cause);
                    totals.false_accusations += wrongly_blamed_lines.len() as u64;
                    *last_failing_seed = seed;
                }
                Ok(None) => {}
                Err(unsupported) => *error = Some(unsupported),
            }
            error.is_some()
                || totals.told == max_explanations
                || seed >= *last_failing_seed + MAX_SEEDS_WITHOUT_FAILURE
        };
    let seeds = (max_explanations > 0).then_some(1..u64::MAX).into_iter();
    let (totals, _, error) = run_campaigns_in_parallel(seeds, threads, abort, make_worker, add_to_totals)
        .pop()
        .unwrap_or_default();
    error.map_or(Ok(totals), Err)
}

/// Runs a system without an injected bug and explains the run as if it had stalled. Any step that
/// the explanation blames for breaking a Raft rule is then blamed wrongly.
fn check_bug_free_run(runner: &mut dyn Runner, plan: Plan) -> Result<BlameCheck, Unsupported> {
    let settings = Settings { history: true, ..Settings::default() };
    let (mut verdict, recording) = record(runner, plan, &settings)?;
    let assumed_stall = Finding::of_stall(Stall::Recovery, At::default(), String::new());
    let unmet_expectation = ExpectationResult::new(ExpectationKind::Recovery, false, String::new());
    verdict.expected.push(unmet_expectation);
    (verdict.stalled, verdict.settling) = (Some(assumed_stall), RecoveryOutcome::Stalled);
    let explanation = explain(&recording, &verdict);
    let wrongly_blamed_lines = explanation.lines.iter().filter(|line| line.broken).cloned().collect();
    Ok(BlameCheck { verdict, explanation, false_accusations: wrongly_blamed_lines, names_it: false })
}

/// The names of the system options that disable an injected bug for selected simulation steps.
#[derive(Clone, Copy, Debug)]
pub struct BugFixOptions {
    /// The option that disables the bug for all steps after a given step.
    pub after: &'static str,
    /// The option that disables the bug for a single step.
    pub at: &'static str,
}

/// Runs a plan and checks its explanation. Returns `None` if the run has no failure.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn check_blame(
    runner: &mut dyn Runner,
    plan: &Plan,
    fix_options: BugFixOptions,
) -> Result<Option<BlameCheck>, Unsupported> {
    // Run without recording first: most runs pass, and a recorded run is many times slower.
    let untraced_settings = Settings { keep: TraceRetention::Nothing, ..Settings::default() };
    if runner.run(plan.clone(), &untraced_settings)?.failures().next().is_none() {
        return Ok(None);
    }
    let settings = Settings { history: true, ..Settings::default() };
    let (verdict, recording) =
        record(runner, with_bug_disabled(plan, fix_options, (u32::MAX, None)), &settings)?;
    if verdict.outcome() == Outcome::Held || verdict.failures().next().is_none() {
        return Ok(None);
    }
    let explanation = explain(&recording, &verdict);
    let mut bug_affected_steps: Vec<(u32, At)> =
        recording.bug_steps().iter().map(|location| (location.step, *location)).collect();
    bug_affected_steps.sort_by_key(|(step, _)| *step);
    let is_affected_by_bug = |line: &&Line| {
        bug_affected_steps
            .iter()
            .any(|(_, location)| (location.step, location.node) == (line.at.step, line.at.node))
    };
    let (rightly_blamed_lines, wrongly_blamed_lines): (Vec<&Line>, Vec<&Line>) =
        explanation.lines.iter().filter(|line| line.broken).partition(is_affected_by_bug);
    let blamed_steps: Vec<u32> = rightly_blamed_lines.iter().map(|line| line.at.step).collect();
    let wrongly_blamed_lines = wrongly_blamed_lines.into_iter().cloned().collect();
    let blames_root_cause = verdict.failures().next().is_some_and(|failure| {
        let bug_step_numbers: Vec<u32> = bug_affected_steps.iter().map(|(step, _)| *step).collect();
        let stop_on_property =
            Some(failure.property).filter(|property| property.class() == PropertyClass::Early);
        let settings = Settings { until: stop_on_property, ..untraced_settings };
        let mut reproduces_failure = |disabled_steps| {
            let rerun = runner.run(with_bug_disabled(plan, fix_options, disabled_steps), &settings);
            rerun.is_ok_and(|rerun| {
                rerun.failures().any(|rerun_failure| is_same_failure(rerun_failure, failure))
            })
        };
        // A liveness stall has no single root cause, so the explanation counts as correct if it blames
        // any step that the injected bug affected.
        failure.property == Property::Progress && !blamed_steps.is_empty()
            || blames_root_cause_step(&blamed_steps, &bug_step_numbers, &mut reproduces_failure)
    });
    Ok(Some(BlameCheck {
        verdict,
        explanation,
        false_accusations: wrongly_blamed_lines,
        names_it: blames_root_cause,
    }))
}

/// Returns the plan with the injected bug disabled for all steps after `disable_after_step`, and also at
/// `disable_at_step` if that is given.
pub(crate) fn with_bug_disabled(
    plan: &Plan,
    fix_options: BugFixOptions,
    (disable_after_step, disable_at_step): (u32, Option<u32>),
) -> Plan {
    let mut plan = plan.clone();
    plan.system.options.insert(fix_options.after.to_owned(), u64::from(disable_after_step));
    disable_at_step.into_iter().for_each(|step| {
        plan.system.options.insert(fix_options.at.to_owned(), u64::from(step));
    });
    plan
}

/// Returns true if two violations have the same property and description, regardless of their time.
fn is_same_failure(failure: &Finding, other: &Finding) -> bool {
    let evidence_texts = |failure: &Finding| {
        failure.facts.iter().map(|evidence_item| evidence_item.text.clone()).collect::<Vec<_>>()
    };
    failure.property == other.property && evidence_texts(failure) == evidence_texts(other)
}

/// Returns true if one of the blamed steps caused the failure. A blamed step counts as the cause if:
/// - it is the earliest step after which the bug can be disabled and the failure still occurs; or
/// - disabling the bug for that step alone removes the failure; or
/// - it becomes the earliest such step once the bug is also disabled for the original earliest one.
fn blames_root_cause_step(
    blamed_steps: &[u32],
    bug_affected_steps: &[u32],
    reproduces_failure: &mut impl FnMut((u32, Option<u32>)) -> bool,
) -> bool {
    if blamed_steps.is_empty() {
        return false;
    }
    let Some(root_cause_step) =
        bisect_root_cause_step(bug_affected_steps, |step| reproduces_failure((step, None)))
    else {
        return false;
    };
    if blamed_steps.contains(&root_cause_step)
        || blamed_steps.iter().any(|step| !reproduces_failure((u32::MAX, Some(*step))))
    {
        return true;
    }
    let next_root_cause_step =
        bisect_root_cause_step(bug_affected_steps, |step| reproduces_failure((step, Some(root_cause_step))));
    next_root_cause_step.is_some_and(|next_root_cause_step| blamed_steps.contains(&next_root_cause_step))
}

/// Bisects the steps that the bug affected, to find the step that makes the failure occur: the run
/// fails if the bug is enabled through that step, but not if it is disabled one affected step sooner.
/// Returns `None` if the run fails with the bug fully disabled, or passes with it fully enabled.
fn bisect_root_cause_step(
    bug_affected_steps: &[u32],
    mut reproduces_failure: impl FnMut(u32) -> bool,
) -> Option<u32> {
    let (mut max_passing_count, mut min_failing_count) = (0, bug_affected_steps.len());
    if min_failing_count == 0 || reproduces_failure(0) || !reproduces_failure(u32::MAX) {
        return None;
    }
    while min_failing_count - max_passing_count > 1 {
        let probed_step_count = max_passing_count.midpoint(min_failing_count);
        match reproduces_failure(bug_affected_steps[probed_step_count - 1]) {
            true => min_failing_count = probed_step_count,
            false => max_passing_count = probed_step_count,
        }
    }
    Some(bug_affected_steps[min_failing_count - 1])
}
