//! Checks that explanations are true, by comparing them with the steps at which a planted bug made a difference.
//!
//! Two things are measured. First, a line may say that a step broke a rule only if the bug changed that step; otherwise
//! it is a false accusation. Second, the explanation should name a step that decided the run. To find out, the run is
//! repeated with options that make some steps correct.

use crate::jobs::batch::Batch;
use crate::planted_bugs::scan::scan;
use crate::recording::film;
use crate::why::{Line, Story, why};
use std::sync::atomic::AtomicBool;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_check::types::At;
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Measured, Outcome, Settling, Verdict};

/// The result of checking one explanation.
#[derive(Clone, Debug)]
pub struct Weighed {
    /// The verdict on the run.
    pub verdict: Verdict,
    /// The explanation of the run.
    pub story: Story,
    /// The lines that wrongly say that a step broke a rule.
    pub false_accusations: Vec<Line>,
    /// Whether the explanation says that a rule was broken in a step that decided the run.
    pub names_it: bool,
}

/// The result of checking many explanations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stories {
    /// The number of explanations.
    pub told: u64,
    /// How many of them name a step that decided the run. A correct system has no such step.
    pub named: u64,
    /// The number of lines that wrongly say that a step broke a rule.
    pub false_accusations: u64,
}

/// The search ends after this many seeds without a violation.
const IN_VAIN: u64 = 100;

/// Checks the explanations of the first failing runs of a batch, from seed 1 on. Raising `abort` ends the search early.
/// For a correct system, every run counts and is explained as if it had stalled.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn stories(
    batch: &Batch<'_>,
    honesty: Honesty,
    (many, threads): (u64, usize),
    abort: &AtomicBool,
) -> Result<Stories, Unsupported> {
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            match plan.system.bug {
                Some(_) => weigh(runner.as_mut(), &plan, honesty),
                None => told_anyway(runner.as_mut(), plan).map(Some),
            }
        }
    };
    let fold = |(stories, last, refusal): &mut (Stories, u64, Option<Unsupported>), seed, result| {
        match result {
            Ok(Some(Weighed { names_it, false_accusations, .. })) => {
                stories.told += 1;
                stories.named += u64::from(names_it);
                stories.false_accusations += false_accusations.len() as u64;
                *last = seed;
            }
            Ok(None) => {}
            Err(why) => *refusal = Some(why),
        }
        refusal.is_some() || stories.told == many || seed >= *last + IN_VAIN
    };
    let seeds = (many > 0).then_some(1..u64::MAX).into_iter();
    let (stories, _, refusal) = scan(seeds, threads, abort, worker, fold).pop().unwrap_or_default();
    refusal.map_or(Ok(stories), Err)
}

/// Runs a correct system and explains why it has stalled, although it may not have. Every accusation is false.
fn told_anyway(runner: &mut dyn Runner, plan: Plan) -> Result<Weighed, Unsupported> {
    let settings = Settings { history: true, ..Settings::default() };
    let (mut verdict, film) = film(runner, plan, &settings)?;
    let facts = Vec::new();
    let stalled = Finding { property: Property::Progress, at: At::default(), facts };
    let held = Measured { what: String::new(), measured: String::new(), held: false, over_seeds: false };
    verdict.expected.push(held);
    (verdict.stalled, verdict.settling) = (Some(stalled), Settling::Stalled);
    let story = why(&film, &verdict);
    let false_accusations = story.lines.iter().filter(|line| line.broken).cloned().collect();
    Ok(Weighed { verdict, story, false_accusations, names_it: false })
}

/// The names of the options that make steps of a system with a planted bug correct.
#[derive(Clone, Copy, Debug)]
pub struct Honesty {
    /// The option that makes all steps after a given step correct.
    pub after: &'static str,
    /// The option that makes a given step correct.
    pub at: &'static str,
}

/// Runs a plan and checks its explanation. Returns `None` if the run found nothing.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn weigh(runner: &mut dyn Runner, plan: &Plan, honesty: Honesty) -> Result<Option<Weighed>, Unsupported> {
    // Most runs find nothing, and to film one takes many times as long.
    let quick = Settings { keep: Keep::Nothing, ..Settings::default() };
    if runner.run(plan.clone(), &quick)?.failures().next().is_none() {
        return Ok(None);
    }
    let settings = Settings { history: true, ..Settings::default() };
    let (verdict, film) = film(runner, honest(plan, honesty, (u32::MAX, None)), &settings)?;
    if verdict.outcome() == Outcome::Held || verdict.failures().next().is_none() {
        return Ok(None);
    }
    let story = why(&film, &verdict);
    let mut mistakes: Vec<(u32, At)> = film.mistakes().iter().map(|at| (at.step, *at)).collect();
    mistakes.sort_by_key(|(step, _)| *step);
    let is_mistaken =
        |line: &&Line| mistakes.iter().any(|(_, at)| (at.step, at.node) == (line.at.step, line.at.node));
    let (accused, false_accusations): (Vec<&Line>, Vec<&Line>) =
        story.lines.iter().filter(|line| line.broken).partition(is_mistaken);
    let accused: Vec<u32> = accused.iter().map(|line| line.at.step).collect();
    let false_accusations = false_accusations.into_iter().cloned().collect();
    let names_it = verdict.failures().next().is_some_and(|finding| {
        let steps: Vec<u32> = mistakes.iter().map(|(step, _)| *step).collect();
        let until = Some(finding.property).filter(|property| property.class() == Class::Early);
        let settings = Settings { until, ..quick };
        let mut again = |limits| {
            let run = runner.run(honest(plan, honesty, limits), &settings);
            run.is_ok_and(|run| run.failures().any(|other| is_same(other, finding)))
        };
        // Every step that keeps a cluster from making progress decides a stall.
        finding.property == Property::Progress && !accused.is_empty() || decides(&accused, &steps, &mut again)
    });
    Ok(Some(Weighed { verdict, story, false_accusations, names_it }))
}

/// The plan with correct steps: all steps after `after`, and the step `at` if there is one.
pub(crate) fn honest(plan: &Plan, honesty: Honesty, (after, at): (u32, Option<u32>)) -> Plan {
    let mut plan = plan.clone();
    plan.system.options.insert(honesty.after.to_owned(), u64::from(after));
    at.into_iter().for_each(|at| {
        plan.system.options.insert(honesty.at.to_owned(), u64::from(at));
    });
    plan
}

/// Returns true if two findings have the same property and the same facts, at any time.
fn is_same(finding: &Finding, other: &Finding) -> bool {
    let texts = |finding: &Finding| finding.facts.iter().map(|fact| fact.text.clone()).collect::<Vec<_>>();
    finding.property == other.property && texts(finding) == texts(other)
}

/// Returns true if one of the accused steps decided the run. That is so if the wrong steps up to it cause the failure
/// and those before it do not; if the failure disappears when only this step is correct; or if this step causes the
/// failure once the first such step is correct.
fn decides(accused: &[u32], mistakes: &[u32], violated: &mut impl FnMut((u32, Option<u32>)) -> bool) -> bool {
    if accused.is_empty() {
        return false;
    }
    let Some(first) = enough(mistakes, |step| violated((step, None))) else { return false };
    if accused.contains(&first) || accused.iter().any(|step| !violated((u32::MAX, Some(*step)))) {
        return true;
    }
    let second = enough(mistakes, |step| violated((step, Some(first))));
    second.is_some_and(|second| accused.contains(&second))
}

/// Finds a step such that the wrong steps up to it cause the failure, and those before it do not. Returns `None` if the
/// failure needs no wrong step, or all of them do not cause it.
fn enough(mistakes: &[u32], mut violated: impl FnMut(u32) -> bool) -> Option<u32> {
    let (mut harmless, mut enough) = (0, mistakes.len());
    if enough == 0 || violated(0) || !violated(u32::MAX) {
        return None;
    }
    while enough - harmless > 1 {
        let middle = harmless.midpoint(enough);
        match violated(mistakes[middle - 1]) {
            true => enough = middle,
            false => harmless = middle,
        }
    }
    Some(mistakes[enough - 1])
}
