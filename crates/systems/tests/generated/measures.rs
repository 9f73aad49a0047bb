//! The measures equal those that the reference computes from the trace.

use crate::run::Run;
use crate::{Finding, reference};
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_scenario::measure::Histogram;
use whitewater_scenario::plan::Action;
use whitewater_sim::trace::{Record, RecordKind};

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    if !has_reference(run) {
        return Ok(());
    }
    let expected = reference::samples(&run.plan, &run.verdict, run.outage_threshold, run.backs_off);
    for (&measure, histogram) in &run.verdict.measures.histograms {
        let Some(samples) = expected.get(measure.name()) else { continue };
        let mut reference = Histogram::default();
        samples.iter().for_each(|sample| reference.add(*sample));
        let [actual, reference] =
            [histogram, &reference].map(|it| (it.count(), it.sum(), it.min(), it.max()));
        require!(actual == reference, format!("wrong {measure}"), "{actual:?}, not {reference:?}");
    }
    Ok(())
}

/// The reference knows a fixed set of several voters, one group of clients, and a start-up that no fault delays.
fn has_reference(run: &Run) -> bool {
    let Run { plan, verdict, .. } = run;
    let first_election = verdict.trace.iter().find(|record| record.what == RecordKind::Became(Role::Leader));
    let usual_start = run
        .action_log()
        .first()
        .map_or(plan.run_for, crate::model::time_of)
        .max(plan.timing.election_timeout_max);
    let choices = plan.chaos.iter().flat_map(|rule| &rule.pick).map(|choice| &choice.action);
    let mut actions = plan.timeline.iter().map(|entry| &entry.action).chain(choices);
    plan.nodes > 1
        && plan.initial_members().is_none()
        && plan.clients.len() <= 1
        && !actions.any(|action| matches!(action, Action::Request(..) | Action::Ask(..)))
        && first_election.is_some_and(|election| election.time < usual_start.min(plan.run_for))
        && (run.backs_off || !ends_request_with_hint(run))
        && verdict.violation.is_none()
        && verdict.time >= plan.run_for
}

/// The trace does not say when a client without backoff follows a hint, and so neither when it then gives up.
fn ends_request_with_hint(run: &Run) -> bool {
    let mut has_followed_hint = BTreeMap::new();
    for record in run.scenario_records() {
        let request = (record.a, record.b);
        match record.what {
            RecordKind::Refused => _ = has_followed_hint.entry(request).or_insert(false),
            RecordKind::Requested => _ = has_followed_hint.entry(request).and_modify(|it| *it = true),
            RecordKind::AskedAgain | RecordKind::Answered => _ = has_followed_hint.remove(&request),
            _ => {}
        }
    }
    let has_reached_last_attempt = |record: &Record| {
        record.what == RecordKind::Asked && record.time + 10 * run.plan.clients[0].timeout < run.plan.run_for
    };
    run.scenario_records().iter().any(|record| {
        has_followed_hint.get(&(record.a, record.b)) == Some(&true) && has_reached_last_attempt(record)
    })
}
