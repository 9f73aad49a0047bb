//! Validates explanations against the steps at which a planted bug changed the system's behaviour.
//!
//! Two things are measured. First, a line may blame a step for breaking a rule only if the bug
//! changed that step; otherwise it is a false accusation. Second, the explanation should name a
//! deciding step, one that caused the failure. To find those, the run is repeated with the bug
//! disabled for selected steps.

use crate::jobs::batch::Batch;
use crate::planted_bugs::scan::run_campaigns;
use crate::recording::record;
use crate::why::{Explanation, Line, explain};
use std::sync::atomic::AtomicBool;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_check::types::At;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{ExpectationResult, Outcome, RecoveryOutcome, Verdict};

#[doc(hidden)]
pub use crate::compat::blame_check::*;

/// The result of checking one explanation.
#[derive(Clone, Debug)]
pub struct BlameCheck {
    /// The verdict on the run.
    pub verdict: Verdict,
    /// The explanation of the run.
    pub story: Explanation,
    /// The lines that wrongly say that a step broke a rule.
    pub false_accusations: Vec<Line>,
    /// Whether the explanation blames a step that caused the failure.
    pub names_it: bool,
}

/// The result of checking many explanations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlameCheckTotals {
    /// The number of explanations checked.
    pub told: u64,
    /// How many of them blame a step that caused the failure. A correct system has no such step.
    pub named: u64,
    /// The number of lines that wrongly say that a step broke a rule.
    pub false_accusations: u64,
}

/// The search ends after this many consecutive seeds without a violation.
const MAX_SEEDS_WITHOUT_FAILURE: u64 = 100;

/// Checks the explanations of a batch's first failing runs, starting at seed 1. Setting `abort`
/// ends the search early. For a correct system, every run is explained as if it had stalled.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn check_explanations(
    batch: &Batch<'_>,
    fix_options: BugFixOptions,
    (count, threads): (u64, usize),
    abort: &AtomicBool,
) -> Result<BlameCheckTotals, Unsupported> {
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            match plan.system.bug {
                Some(_) => check_blame(runner.as_mut(), &plan, fix_options),
                None => check_correct_system(runner.as_mut(), plan).map(Some),
            }
        }
    };
    let fold =
        |(totals, last_failing, error): &mut (BlameCheckTotals, u64, Option<Unsupported>), seed, result| {
            match result {
                Ok(Some(BlameCheck { names_it: names_deciding_step, false_accusations, .. })) => {
                    totals.told += 1;
                    totals.named += u64::from(names_deciding_step);
                    totals.false_accusations += false_accusations.len() as u64;
                    *last_failing = seed;
                }
                Ok(None) => {}
                Err(unsupported) => *error = Some(unsupported),
            }
            error.is_some() || totals.told == count || seed >= *last_failing + MAX_SEEDS_WITHOUT_FAILURE
        };
    let seeds = (count > 0).then_some(1..u64::MAX).into_iter();
    let (totals, _, error) = run_campaigns(seeds, threads, abort, worker, fold).pop().unwrap_or_default();
    error.map_or(Ok(totals), Err)
}

/// Runs a correct system and explains the run as if it had stalled. Any blamed step is then a false
/// accusation.
fn check_correct_system(runner: &mut dyn Runner, plan: Plan) -> Result<BlameCheck, Unsupported> {
    let settings = Settings { history: true, ..Settings::default() };
    let (mut verdict, recording) = record(runner, plan, &settings)?;
    let facts = Vec::new();
    let stalled = Finding { property: Property::Progress, at: At::default(), facts };
    let unmet =
        ExpectationResult { what: String::new(), measured: String::new(), held: false, over_seeds: false };
    verdict.expected.push(unmet);
    (verdict.stalled, verdict.settling) = (Some(stalled), RecoveryOutcome::Stalled);
    let explanation = explain(&recording, &verdict);
    let false_accusations = explanation.lines.iter().filter(|line| line.broken).cloned().collect();
    Ok(BlameCheck { verdict, story: explanation, false_accusations, names_it: false })
}

/// The names of the system options that disable a planted bug for selected steps.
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
    // Most runs pass, and recording a run takes many times as long.
    let untraced = Settings { keep: Keep::Nothing, ..Settings::default() };
    if runner.run(plan.clone(), &untraced)?.failures().next().is_none() {
        return Ok(None);
    }
    let settings = Settings { history: true, ..Settings::default() };
    let (verdict, recording) =
        record(runner, with_bug_fixed(plan, fix_options, (u32::MAX, None)), &settings)?;
    if verdict.outcome() == Outcome::Held || verdict.failures().next().is_none() {
        return Ok(None);
    }
    let explanation = explain(&recording, &verdict);
    let mut bug_steps: Vec<(u32, At)> = recording.bug_steps().iter().map(|at| (at.step, *at)).collect();
    bug_steps.sort_by_key(|(step, _)| *step);
    let is_bug_step =
        |line: &&Line| bug_steps.iter().any(|(_, at)| (at.step, at.node) == (line.at.step, line.at.node));
    let (blamed, false_accusations): (Vec<&Line>, Vec<&Line>) =
        explanation.lines.iter().filter(|line| line.broken).partition(is_bug_step);
    let blamed: Vec<u32> = blamed.iter().map(|line| line.at.step).collect();
    let false_accusations = false_accusations.into_iter().cloned().collect();
    let names_deciding_step = verdict.failures().next().is_some_and(|finding| {
        let steps: Vec<u32> = bug_steps.iter().map(|(step, _)| *step).collect();
        let stop_on = Some(finding.property).filter(|property| property.class() == Class::Early);
        let settings = Settings { until: stop_on, ..untraced };
        let mut reproduces = |limits| {
            let run = runner.run(with_bug_fixed(plan, fix_options, limits), &settings);
            run.is_ok_and(|run| run.failures().any(|other| is_same_failure(other, finding)))
        };
        // For a stall, every step that prevents progress counts as a deciding step.
        finding.property == Property::Progress && !blamed.is_empty()
            || blames_deciding_step(&blamed, &steps, &mut reproduces)
    });
    Ok(Some(BlameCheck { verdict, story: explanation, false_accusations, names_it: names_deciding_step }))
}

/// The plan with the bug disabled after a given step, and optionally at one more step.
pub(crate) fn with_bug_fixed(
    plan: &Plan,
    fix_options: BugFixOptions,
    (after_step, at_step): (u32, Option<u32>),
) -> Plan {
    let mut plan = plan.clone();
    plan.system.options.insert(fix_options.after.to_owned(), u64::from(after_step));
    at_step.into_iter().for_each(|step| {
        plan.system.options.insert(fix_options.at.to_owned(), u64::from(step));
    });
    plan
}

/// Returns true if two violations have the same property and facts, regardless of their time.
fn is_same_failure(finding: &Finding, other: &Finding) -> bool {
    let texts = |finding: &Finding| finding.facts.iter().map(|fact| fact.text.clone()).collect::<Vec<_>>();
    finding.property == other.property && texts(finding) == texts(other)
}

/// Returns true if a blamed step caused the failure. Any one of these suffices:
/// - it is the first step at which the buggy steps so far are enough to reproduce the failure;
/// - disabling the bug for this step alone removes the failure;
/// - it becomes that first step once the bug is disabled for the original one.
fn blames_deciding_step(
    blamed: &[u32],
    bug_steps: &[u32],
    reproduces: &mut impl FnMut((u32, Option<u32>)) -> bool,
) -> bool {
    if blamed.is_empty() {
        return false;
    }
    let Some(first) = bisect_deciding_step(bug_steps, |step| reproduces((step, None))) else { return false };
    if blamed.contains(&first) || blamed.iter().any(|step| !reproduces((u32::MAX, Some(*step)))) {
        return true;
    }
    let second = bisect_deciding_step(bug_steps, |step| reproduces((step, Some(first))));
    second.is_some_and(|second| blamed.contains(&second))
}

/// Bisects for a step such that the buggy steps up to it reproduce the failure and those before it
/// do not. Returns `None` if the failure occurs without any buggy step, or not with all of them.
fn bisect_deciding_step(bug_steps: &[u32], mut reproduces: impl FnMut(u32) -> bool) -> Option<u32> {
    let (mut passing, mut failing) = (0, bug_steps.len());
    if failing == 0 || reproduces(0) || !reproduces(u32::MAX) {
        return None;
    }
    while failing - passing > 1 {
        let middle = passing.midpoint(failing);
        match reproduces(bug_steps[middle - 1]) {
            true => failing = middle,
            false => passing = middle,
        }
    }
    Some(bug_steps[failing - 1])
}
