//! A correct Raft violates no property under faults that Raft tolerates, and every run ends.

use crate::Finding;
use crate::model::{Effect, Fault, faults_of};
use crate::run::Run;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{Action, Interference};
use whitewater_sim::trace::RecordKind;
use whitewater_sim::verdict::ExpectationKind;
use whitewater_sim::verdict::UselessLeader;

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    for result in run.verdict.unmet() {
        require!(
            result.kind() != ExpectationKind::Termination || multiplies_duplicates(run, &result.measured),
            "the run does not end",
            "{}",
            result.measured
        );
    }
    // The other systems, and the timers of the products, depart from figure 2 by design.
    if let Some((departure, at)) = run.verdict.details.departures.iter().next() {
        let restart_options = run.plan.actions().flat_map(|action| {
            let Action::RestartWith(_, options) = action else { return Vec::new() };
            options.keys().collect()
        });
        let is_textbook = run.plan.system.name != "noraft"
            && !run.plan.system.options.keys().chain(restart_options).any(|name| name.ends_with("_timer"));
        require!(!is_textbook, departure.name(), "{at:?}");
    }
    for failure in run.verdict.failures() {
        let cause = run.verdict.details.causes.iter().find(|cause| cause.property() == failure.property);
        let kind = format!("{} ({})", failure.property.name(), cause.map_or("", |cause| cause.text()));
        require!(
            is_outside_fault_model(run, failure.property)
                || failure.property == Property::Progress && is_true_stall(run, &kind)
                || is_known_bug(run, &kind),
            kind,
            "{}",
            failure.facts[0].text
        );
    }
    Ok(())
}

fn is_outside_fault_model(run: &Run, property: Property) -> bool {
    let has_action =
        |is_match: fn(&Action) -> bool| run.action_log().iter().any(|entry| is_match(&entry.action));
    let has_leases = run.plan.system.options.keys().any(|name| name.ends_with("lease_reads"));
    let has_wrong_clock = run.plan.clock.drift_ppm > 0
        || has_action(|action| matches!(action, Action::Drift(..) | Action::Jump(..)));
    // The service honours the leases of others, but the bare node does so only if it has them too.
    let has_lone_lease =
        run.plan.system.name == "whitewater" && !run.plan.system.options.contains_key("lease_reads");
    match property {
        // Without `members`, the service API has no way to take a wiped node back. And once a wipe has destroyed committed
        // entries, the nodes have two histories.
        Property::Progress
            if run.plan.system.name != "whitewater-service"
                && run.verdict.failure_of(Property::CommitDurability).is_none() =>
        {
            false
        }
        // Leases rely on clocks (thesis §6.4.1).
        Property::Linearizability | Property::FreshReads | Property::LogOrder
            if has_leases && (has_wrong_clock || has_lone_lease) =>
        {
            true
        }
        _ => has_action(Action::may_lose_state_undetected),
    }
}

/// The leader of noraft answers every reply of a lagging follower, so duplicates can grow into a real storm.
fn multiplies_duplicates(run: &Run, text: &str) -> bool {
    let duplicates = |fault: &Fault| matches!(fault.effect, Effect::Filter(_, Interference::Duplicate(_)));
    run.plan.system.name == "noraft"
        && text.starts_with("message storm")
        && (run.plan.network.all.duplicate != Chance::NEVER || faults_of(run).iter().any(duplicates))
}

/// A removed leader of noraft can keep the others from electing a new one; see reports/found/noraft.md.
fn is_known_bug(run: &Run, kind: &str) -> bool {
    run.plan.system.name == "noraft"
        && kind == "progress (no leader; no node that could win requests votes; configurations differ)"
}

/// The stalls that an option causes, and that plain Raft would not have.
fn is_true_stall(run: &Run, kind: &str) -> bool {
    let useless_leader = run.verdict.details.useless_leader;
    let has_option = |option| run.plan.system.options.keys().any(|name| name.ends_with(option));
    let has_standing_drift =
        run.plan.timeline.iter().any(|entry| entry.standing && matches!(entry.action, Action::Drift(..)));
    // A leader of an old term that no message reaches gives the same stall another name. So does a candidate that could win
    // only with the vote of a node that is cut off.
    let is_winner_idle = kind.contains("no node that could win requests votes")
        || matches!(useless_leader, Some(UselessLeader::Isolated(_)))
        || kind == "progress (no leader; votes are refused)" && is_follower_ahead_of_all_candidates(run);
    // Consul prefers its last leader, even one that gets no acknowledgements. etcd restarts its timer in each new term, so
    // a candidate with a faster clock keeps it from timing out. A small log cannot hold the writes during one transfer.
    has_option("sticky_leader")
        && matches!(useless_leader, Some(UselessLeader::KeepsWinning(_) | UselessLeader::Protected(..)))
        || has_option("tick_timer") && has_standing_drift && is_winner_idle
        || has_option("max_log_bytes") && kind.contains("log is compacted during each snapshot")
}

/// Compares the last indexes at the changes of role during the recovery check.
fn is_follower_ahead_of_all_candidates(run: &Run) -> bool {
    let records = &run.verdict.trace[run.scenario_records().len()..];
    let longest_log = |role| {
        records.iter().filter(|record| record.what == RecordKind::Became(role)).map(|record| record.a).max()
    };
    longest_log(Role::Follower) > longest_log(Role::Candidate)
}
