//! Computes the chain of causes of a violation (its "trail"): a list of labels, latest first, for the
//! events that led to the violating step.
//!
//! Every step has one cause: the earlier step that sent the message, set the timer or requested the
//! fsync. The chain follows these causes. It ends at a routine event that occurs in any run, such as a
//! timeout, a client request or an AppendEntries, or just before a label would repeat. Failures of the
//! same kind therefore have the same chain, even if their runs differ.

use crate::causes::steps::causal_chain;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::observe::Kind;
use whitewater_check::property::Property;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::ExpectationKind;

/// The label for each kind of event that can cause a step. Failures are grouped by these labels.
const EVENT_LABELS: [(RecordKind, &str); 12] = [
    (RecordKind::Received(Kind::RequestVote), "request_vote"),
    (RecordKind::Received(Kind::RequestVoteReply), "request_vote_reply"),
    (RecordKind::Received(Kind::AppendEntries), "append_entries"),
    (RecordKind::Received(Kind::AppendEntriesReply), "append_entries_reply"),
    (RecordKind::Received(Kind::InstallSnapshot), "install_snapshot"),
    (RecordKind::Received(Kind::Other), "message"),
    (RecordKind::ElectionTimeout, "election_timeout"),
    (RecordKind::Interval, "interval"),
    (RecordKind::Requested, "request"),
    (RecordKind::Durable, "durable"),
    (RecordKind::Failed, "disk_failed"),
    (RecordKind::Started, "start"),
];

/// The labels of the events at which the search for earlier causes stops. These events occur in
/// any run, so their own causes would say little about the failure.
const ROUTINE_EVENT_LABELS: [&str; 6] =
    ["append_entries", "install_snapshot", "election_timeout", "interval", "request", "start"];

/// The first of the labels by which failures are grouped, if the failure is an unmet `expect` statement
/// of the scenario.
pub(crate) const UNMET_EXPECTATION_LABEL: &str = "expectation";

/// The kinds of scenario expectation whose failures are grouped separately, each with its own
/// capsule (saved failing run). Each label is the kind's keyword in scenario files. All other kinds
/// share one capsule.
const EXPECTATION_KIND_LABELS: [&str; 8] = [
    "violates",
    "leader_within",
    "committed_at_least",
    "finally",
    "sometimes",
    "never",
    "always",
    "eventually",
];

/// The kinds of liveness failure that are grouped separately, each with the label of its group.
const STALL_LABELS: [(Stall, &str); 9] = [
    (Stall::Joint, "joint_consensus"),
    (Stall::Change, "membership_change"),
    (Stall::Transfer, "transfer"),
    (Stall::Read, "read"),
    (Stall::CatchUp, "catch_up"),
    (Stall::Capacity, "capacity"),
    (Stall::RepeatedData, "repeated_data"),
    (Stall::EndlessSnapshots, "endless_snapshots"),
    (Stall::BlockedBySlowNode, "slow_node"),
];

/// Returns the labels by which an unmet scenario expectation is grouped: `expectation`, followed by
/// the label of `kind` if that kind has one.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other kinds share one trail")]
pub(crate) fn expectation_labels(kind: ExpectationKind) -> Vec<&'static str> {
    let [violates_label, leader_within_label, min_commits_label, ..] = EXPECTATION_KIND_LABELS;
    let kind_label = match kind {
        ExpectationKind::Violation(_) => Some(violates_label),
        ExpectationKind::LeaderWithin => Some(leader_within_label),
        ExpectationKind::CommittedAtLeast => Some(min_commits_label),
        ExpectationKind::Condition(quantifier) => {
            EXPECTATION_KIND_LABELS.into_iter().find(|label| *label == quantifier.name())
        }
        _ => None,
    };
    [UNMET_EXPECTATION_LABEL].into_iter().chain(kind_label).collect()
}

/// Returns the chain of causes of a violation: the labels of the events that led to the violating step,
/// latest first.
///
/// The result is empty for violations that are not tied to a single step, such as inconsistent client
/// responses or a cluster that does not recover. For any other liveness stall, the result is one label
/// that names the stuck operation.
#[must_use]
pub fn trail(trace: &[Record], finding: &Finding) -> Vec<&'static str> {
    if finding.property == Property::Progress {
        return STALL_LABELS
            .into_iter()
            .filter(|(stall, _)| finding.stall() == Some(*stall))
            .map(|(_, label)| label)
            .collect();
    }
    if needs_trace(finding.property) { cause_labels_of_step(trace, finding.at.step) } else { Vec::new() }
}

/// Returns true if a violation of `property` is tied to one step, whose causes are its trail.
pub(crate) fn needs_trace(property: Property) -> bool {
    use Property::{AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress, StepsDownInTime};
    !matches!(
        property,
        AcknowledgedMeansKept | FreshReads | Linearizability | LogOrder | Progress | StepsDownInTime
    )
}

fn cause_labels_of_step(trace: &[Record], step: u32) -> Vec<&'static str> {
    let mut labels = Vec::new();
    for (_, event) in causal_chain(trace, step) {
        let Some(label) = event_label(event.what).filter(|label| !labels.contains(label)) else { break };
        labels.push(label);
        if ROUTINE_EVENT_LABELS.contains(&label) {
            break;
        }
    }
    labels
}

/// Returns the known cause label that equals `text`, as a `'static` string, or `None` if there is
/// no such label.
#[must_use]
pub fn parse_label(text: &str) -> Option<&'static str> {
    EVENT_LABELS
        .into_iter()
        .map(|(_, label)| label)
        .chain([UNMET_EXPECTATION_LABEL])
        .chain(EXPECTATION_KIND_LABELS)
        .chain(STALL_LABELS.map(|(_, label)| label))
        .find(|label| *label == text)
}

/// Returns the label that names a trace record of this `kind` as a cause, or `None` if such a
/// record does not begin a step.
fn event_label(kind: RecordKind) -> Option<&'static str> {
    let kind = if let RecordKind::Received(Kind::Named(_)) = kind {
        RecordKind::Received(Kind::Other)
    } else {
        kind
    };
    EVENT_LABELS.into_iter().find(|(event, _)| *event == kind).map(|(_, label)| label)
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::{At, NodeId};

    fn trace_record(step: u32, cause_step: u32, kind: RecordKind) -> Record {
        let node = NodeId(0);
        Record { time: 0, step, cause: cause_step, term: 0, a: 0, b: 0, node, peer: node, what: kind }
    }

    #[test]
    fn cause_chain_stops_at_timeout_append_entries_or_startup() {
        let trace = [
            trace_record(1, 0, RecordKind::Started),
            trace_record(2, 0, RecordKind::Started),
            trace_record(3, 1, RecordKind::ElectionTimeout),
            trace_record(3, 0, RecordKind::Sent(Kind::RequestVote)),
            trace_record(4, 3, RecordKind::Received(Kind::RequestVote)),
            trace_record(4, 9, RecordKind::Applied),
            trace_record(6, 4, RecordKind::Received(Kind::AppendEntries)),
            trace_record(7, 6, RecordKind::Received(Kind::AppendEntriesReply)),
        ];
        assert_eq!(cause_labels_of_step(&trace, 4), ["request_vote", "election_timeout"]);
        assert_eq!(cause_labels_of_step(&trace, 7), ["append_entries_reply", "append_entries"]);
        assert_eq!(cause_labels_of_step(&trace, 2), ["start"]);
        assert_eq!(cause_labels_of_step(&trace, 5), [""; 0], "nothing is known of that step");
    }

    #[test]
    fn cause_chain_stops_before_an_event_kind_repeats() {
        let repeated_fsyncs: Vec<Record> =
            (1..100).map(|step| trace_record(step, step - 1, RecordKind::Durable)).collect();
        assert_eq!(cause_labels_of_step(&repeated_fsyncs, 99), ["durable"]);
    }

    #[test]
    fn violation_not_tied_to_one_step_lists_no_causes() {
        let trace =
            [trace_record(1, 0, RecordKind::Started), trace_record(2, 1, RecordKind::ElectionTimeout)];
        let violation_location = At { time: 0, step: 2, node: NodeId(0) };
        let labels_for_property =
            |property| trail(&trace, &Finding { property, at: violation_location, facts: Vec::new() });
        assert_eq!(labels_for_property(Property::LeaderCompleteness), ["election_timeout"]);
        use Property::{AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress};
        for property in [AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress] {
            assert_eq!(labels_for_property(property), [""; 0], "{property}");
        }
    }

    #[test]
    fn each_kind_of_liveness_failure_gets_its_own_label() {
        for (stall, label) in STALL_LABELS {
            let violation = Finding::of_stall(stall, At::default(), String::new());
            assert_eq!((trail(&[], &violation), parse_label(label)), (vec![label], Some(label)));
        }
    }

    #[test]
    fn parse_label_rejects_unknown_text() {
        assert_eq!(parse_label("interval"), Some("interval"));
        assert_eq!(parse_label("heartbeat"), None);
    }
}
