//! The causal trail of a violation: one label per step that led to it, latest first.
//!
//! Every step has one cause: the step that sent its message, set its timer or requested its fsync.
//! The trail follows these causes. It ends at a root event that occurs in any run, such as a
//! timeout, a request or an AppendEntries, or before a label would repeat. Failures of the same
//! kind therefore have the same trail, even if their runs differ.

use crate::causes::steps::causes;
use whitewater_check::finding::Finding;
use whitewater_check::observe::Kind;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{Record, RecordKind};

#[doc(hidden)]
pub use crate::compat::trail::*;

/// Every event that can begin a step, and its label.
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

/// The events that end a trail. They occur in any run, so their causes say little about the
/// failure.
const ROOT_LABELS: [&str; 6] =
    ["append_entries", "install_snapshot", "election_timeout", "interval", "request", "start"];

/// The first label in the trail of an unmet expectation.
pub(crate) const EXPECTATION_LABEL: &str = "expectation";

/// The expectation kinds that each get their own capsule, by their names in scenario files. All
/// other kinds share one.
const EXPECTATION_KINDS: [&str; 6] =
    ["violates", "leader_within", "committed_at_least", "finally", "sometimes", "never"];

/// The stalls that each form their own failure group, with the single label of their trail.
const STALL_LABELS: [(Stall, &str); 5] = [
    (Stall::Joint, "joint_consensus"),
    (Stall::Change, "membership_change"),
    (Stall::Transfer, "transfer"),
    (Stall::Read, "read"),
    (Stall::CatchUp, "catch_up"),
];

/// The trail of an unmet expectation of this kind.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other kinds share one trail")]
pub(crate) fn expectation_trail(kind: ExpectationKind<'_>) -> Vec<&'static str> {
    let [violates, leader_within, committed_at_least, finally, sometimes, never] = EXPECTATION_KINDS;
    let kind_label = match kind {
        ExpectationKind::Violation(_) => Some(violates),
        ExpectationKind::LeaderWithin(_) => Some(leader_within),
        ExpectationKind::CommittedAtLeast(_) => Some(committed_at_least),
        ExpectationKind::Condition(Quantifier::Finally, _) => Some(finally),
        ExpectationKind::Condition(Quantifier::Sometimes, _) => Some(sometimes),
        ExpectationKind::Condition(Quantifier::Never, _) => Some(never),
        _ => None,
    };
    [EXPECTATION_LABEL].into_iter().chain(kind_label).collect()
}

/// The causal trail of a violation, latest first. Empty for properties that are not tied to a
/// single step, such as client responses or a cluster that does not recover. For other stalls, it
/// names what was stuck.
#[must_use]
pub fn trail(trace: &[Record], finding: &Finding) -> Vec<&'static str> {
    use Property::{AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress, StepsDownInTime};
    if finding.property == Progress {
        return STALL_LABELS
            .into_iter()
            .filter(|(stall, _)| *stall == Stall::of(finding))
            .map(|(_, label)| label)
            .collect();
    }
    let has_no_step = matches!(
        finding.property,
        AcknowledgedMeansKept | FreshReads | Linearizability | LogOrder | StepsDownInTime
    );
    if has_no_step { Vec::new() } else { trail_of_step(trace, finding.at.step) }
}

fn trail_of_step(trace: &[Record], step: u32) -> Vec<&'static str> {
    let mut labels = Vec::new();
    for (_, event) in causes(trace, step) {
        let Some(label) = event_label(event.what).filter(|label| !labels.contains(label)) else { break };
        labels.push(label);
        if ROOT_LABELS.contains(&label) {
            break;
        }
    }
    labels
}

/// Returns the static trail label that equals this text, if there is one.
#[must_use]
pub fn parse_label(text: &str) -> Option<&'static str> {
    EVENT_LABELS
        .into_iter()
        .map(|(_, label)| label)
        .chain([EXPECTATION_LABEL])
        .chain(EXPECTATION_KINDS)
        .chain(STALL_LABELS.map(|(_, label)| label))
        .find(|label| *label == text)
}

/// The label of an event that begins a step. `None` for other events.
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

    fn record(step: u32, cause: u32, kind: RecordKind) -> Record {
        let node = NodeId(0);
        Record { time: 0, step, cause, term: 0, a: 0, b: 0, node, peer: node, what: kind }
    }

    #[test]
    fn trail_follows_causes_back_to_a_root_event() {
        let trace = [
            record(1, 0, RecordKind::Started),
            record(2, 0, RecordKind::Started),
            record(3, 1, RecordKind::ElectionTimeout),
            record(3, 0, RecordKind::Sent(Kind::RequestVote)),
            record(4, 3, RecordKind::Received(Kind::RequestVote)),
            record(4, 9, RecordKind::Applied),
            record(6, 4, RecordKind::Received(Kind::AppendEntries)),
            record(7, 6, RecordKind::Received(Kind::AppendEntriesReply)),
        ];
        assert_eq!(trail_of_step(&trace, 4), ["request_vote", "election_timeout"]);
        assert_eq!(trail_of_step(&trace, 7), ["append_entries_reply", "append_entries"]);
        assert_eq!(trail_of_step(&trace, 2), ["start"]);
        assert_eq!(trail_of_step(&trace, 5), [""; 0], "nothing is known of that step");
    }

    #[test]
    fn trail_ends_before_a_repeated_event_kind() {
        let syncs: Vec<Record> = (1..100).map(|step| record(step, step - 1, RecordKind::Durable)).collect();
        assert_eq!(trail_of_step(&syncs, 99), ["durable"]);
    }

    #[test]
    fn properties_not_tied_to_a_step_have_an_empty_trail() {
        let trace = [record(1, 0, RecordKind::Started), record(2, 1, RecordKind::ElectionTimeout)];
        let at = At { time: 0, step: 2, node: NodeId(0) };
        let trail_of = |property| trail(&trace, &Finding { property, at, facts: Vec::new() });
        assert_eq!(trail_of(Property::LeaderCompleteness), ["election_timeout"]);
        use Property::{AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress};
        for property in [AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress] {
            assert_eq!(trail_of(property), [""; 0], "{property}");
        }
    }

    #[test]
    fn each_kind_of_stall_has_its_own_trail() {
        for (stall, label) in STALL_LABELS {
            let facts = vec![whitewater_check::finding::Fact::new(At::default(), stall.title())];
            let finding = Finding { property: Property::Progress, at: At::default(), facts };
            assert_eq!((trail(&[], &finding), parse_label(label)), (vec![label], Some(label)));
        }
    }

    #[test]
    fn parse_label_accepts_only_known_labels() {
        assert_eq!(parse_label("interval"), Some("interval"));
        assert_eq!(parse_label("heartbeat"), None);
    }
}
