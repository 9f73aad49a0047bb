//! Decides whether a failing run must be recorded a second time, in more detail.
//!
//! Message contents, the nodes' diagnostic output and the values of expectation conditions are too
//! costly to record in every run, and few explanations need that data. Runs are deterministic, so
//! the second recording shows the same run.

use crate::recording::Recording;
use crate::recording::indexed_trace::is_receipt_of;
use crate::recording::recorder::OptionalDetail;
use std::collections::BTreeSet;
use whitewater_check::types::{Command, Entry, Index};
use whitewater_scenario::plan::{Claim, Plan, Quantifier};
use whitewater_scenario::predicate::Condition;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::verdict::{ExpectationKey, Verdict};

/// Returns the level of detail needed to explain this run. The result includes any log output and
/// record contents that `recorded_detail` already selects.
pub(super) fn detail_to_explain_run(
    recorded_detail: &OptionalDetail,
    plan: &Plan,
    verdict: &Verdict,
    recording: &Recording,
) -> OptionalDetail {
    let has_failure = verdict.failures().next().is_some();
    // A stall that the scenario expects is not what fails the run.
    let explains_expectations = verdict.violations().next().is_none() && verdict.unexpected_stall().is_none();
    OptionalDetail {
        include_node_log: recorded_detail.include_node_log
            || has_failure && (may_have_lost_metadata(recording) || !recording.kit_choices.is_empty()),
        include_record_contents: recorded_detail.include_record_contents
            || has_failure && (has_corrupted_entry(recording) || has_lowered_stored_term(recording)),
        tracked_conditions: if explains_expectations { unmet_conditions(plan, verdict) } else { Vec::new() },
    }
}

/// Returns the conditions of the expectations that the run failed. An unmet `sometimes` expectation
/// is left out: its condition was never true, so there is no change to record. A deadline is explained by its period.
pub(super) fn unmet_conditions(plan: &Plan, verdict: &Verdict) -> Vec<(Quantifier, Condition)> {
    let unmet_claims = plan
        .expect
        .iter()
        .filter(|claim| verdict.unmet().any(|result| result.what == ExpectationKey::of(claim)));
    let condition_of = |claim| {
        let Claim::Condition(quantifier, condition) = claim else { return None };
        (quantifier != Quantifier::Sometimes && condition.deadline().is_none())
            .then_some((quantifier, condition))
    };
    unmet_claims.cloned().filter_map(condition_of).collect()
}

/// Returns true if a node crashed, and some write in the run contained only
/// metadata (no term and no entries). The names of such metadata values appear only in the nodes'
/// diagnostic log output.
fn may_have_lost_metadata(recording: &Recording) -> bool {
    let trace_events = || recording.trace().records().iter().map(|record| record.event());
    trace_events().any(|event| matches!(event, TraceEvent::Crashed { .. }))
        && trace_events().any(|event| matches!(event, TraceEvent::Wrote { term: 0, from: None, .. }))
}

/// Returns true if the term on some disk fell. Only its contents tell a write of term 0 from a write without a term.
fn has_lowered_stored_term(recording: &Recording) -> bool {
    recording.node_ids().any(|node| {
        recording
            .history(node)
            .frames
            .windows(2)
            .any(|states| states[1].1.stored_term < states[0].1.stored_term)
    })
}

/// Returns true if a follower stored an entry from an AppendEntries that no node had ever created,
/// so the entry was corrupted during replication. Only the message contents can show whether the
/// sender or the receiver corrupted the entry.
fn has_corrupted_entry(recording: &Recording) -> bool {
    let entry_identity =
        |(index, entry): (Index, &Entry)| (index, entry.term, entry.command.map(Command::word));
    let (mut received_entries, mut created_entries) = (BTreeSet::new(), BTreeSet::new());
    for node in recording.node_ids() {
        for log_change in &recording.history(node).memory.changes {
            let event = recording.step_event(node, log_change.frame);
            let is_append_entries = event.is_some_and(|(_, event)| is_receipt_of(event, "AppendEntries"));
            // A restart or an installed snapshot creates no entries: both only restore entries that already
            // existed in some log.
            let is_restart_or_snapshot = event.is_some_and(|(_, event)| {
                is_receipt_of(event, "InstallSnapshot")
                    || event.time > 0 && matches!(event.event(), TraceEvent::Started { .. })
            });
            let entries = (log_change.from..).zip(&log_change.entries).map(entry_identity);
            if is_append_entries {
                received_entries.extend(entries);
            } else if !is_restart_or_snapshot {
                created_entries.extend(entries);
            }
        }
    }
    !received_entries.is_subset(&created_entries)
}
