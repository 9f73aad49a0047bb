//! Decides whether a failing run must be recorded again in more detail.
//!
//! Message contents, log lines and the values of conditions are too costly to record in every run, and few
//! explanations need them. Runs are deterministic, so a second recording shows the same run.

use crate::recording::Recording;
use crate::recording::indexed_trace::receives;
use crate::recording::recorder::Detail;
use std::collections::BTreeSet;
use whitewater_check::types::{Command, Entry, Index};
use whitewater_scenario::plan::{Expect, Plan, Quantifier};
use whitewater_scenario::predicate::Condition;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::verdict::Verdict;

/// What the explanation of this run needs, in addition to `recorded`.
pub(super) fn needed_detail(
    recorded: &Detail,
    plan: &Plan,
    verdict: &Verdict,
    recording: &Recording,
) -> Detail {
    let has_failure = verdict.failures().next().is_some();
    Detail {
        log: recorded.log || has_failure && may_have_lost_metadata(recording),
        contents: recorded.contents || has_failure && has_altered_entry(recording),
        conditions: if has_failure { Vec::new() } else { unmet_conditions(plan, verdict) },
    }
}

/// The expectations on conditions that the run missed. A missed `sometimes` has no history to record.
#[expect(clippy::wildcard_enum_match_arm, reason = "other expectations have no condition that was true")]
fn unmet_conditions(plan: &Plan, verdict: &Verdict) -> Vec<(Quantifier, Condition)> {
    let from_predicates = plan.expect.iter().filter_map(|expect| match expect {
        Expect::Finally(predicate) => Some((Quantifier::Finally, predicate.clone().into())),
        Expect::Never(predicate) => Some((Quantifier::Never, predicate.clone().into())),
        _ => None,
    });
    let is_unmet = |(quantifier, condition): &(Quantifier, Condition)| {
        let text = condition.to_string();
        let kind = ExpectationKind::Condition(*quantifier, &text);
        *quantifier != Quantifier::Sometimes && verdict.unmet().any(|unmet| unmet.kind() == kind)
    };
    from_predicates.chain(plan.expected_conditions().cloned()).filter(is_unmet).collect()
}

/// Returns true if a crash lost a write, and some write contained only metadata. Only the log lines
/// name those values.
fn may_have_lost_metadata(recording: &Recording) -> bool {
    let events = || recording.trace().records().iter().map(|record| record.event());
    events().any(|event| matches!(event, TraceEvent::Crashed { lost: 1.., .. }))
        && events().any(|event| matches!(event, TraceEvent::Wrote { term: 0, from: None, .. }))
}

/// Returns true if an AppendEntries delivered an entry that no node had created. Only the message
/// contents can show whether the sender or the receiver altered it.
fn has_altered_entry(recording: &Recording) -> bool {
    let key = |(index, entry): (Index, &Entry)| (index, entry.term, entry.command.map(Command::word));
    let (mut received, mut original) = (BTreeSet::new(), BTreeSet::new());
    for node in recording.node_ids() {
        for change in &recording.history(node).memory.changes {
            let event = recording.step_event(node, change.moment);
            let is_received = event.is_some_and(|(_, event)| receives(event, "AppendEntries"));
            // A restart or a snapshot only passes on entries that a log had before.
            let is_copy = event.is_some_and(|(_, event)| {
                receives(event, "InstallSnapshot")
                    || event.time > 0 && matches!(event.event(), TraceEvent::Started { .. })
            });
            let entries = (change.from..).zip(&change.entries).map(key);
            if is_received {
                received.extend(entries);
            } else if !is_copy {
                original.extend(entries);
            }
        }
    }
    !received.is_subset(&original)
}
