//! The causal trail of a finding: the kinds of the steps that led to it, from the latest to the earliest, one word for
//! each step.
//!
//! Every step has one cause: the step that sent its message, set its timer or asked for its sync. The trail follows
//! these causes and ends at an event that happens in any run, such as a timeout, a request or an AppendEntries, or
//! before a word that it already contains. So failures of the same kind have the same trail, even if their runs differ.

use crate::causes::steps::causes;
use whitewater_check::finding::Finding;
use whitewater_check::observe::Kind;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{Record, What};

/// Every event that can begin a step, and its word.
const WORDS: [(What, &str); 12] = [
    (What::Received(Kind::RequestVote), "request_vote"),
    (What::Received(Kind::RequestVoteReply), "request_vote_reply"),
    (What::Received(Kind::AppendEntries), "append_entries"),
    (What::Received(Kind::AppendEntriesReply), "append_entries_reply"),
    (What::Received(Kind::InstallSnapshot), "install_snapshot"),
    (What::Received(Kind::Other), "message"),
    (What::ElectionTimeout, "election_timeout"),
    (What::Interval, "interval"),
    (What::Requested, "request"),
    (What::Durable, "durable"),
    (What::Failed, "disk_failed"),
    (What::Started, "start"),
];

/// The events that end a trail. They occur in any run, so what came before says little about the failure.
const BEGINNINGS: [&str; 6] =
    ["append_entries", "install_snapshot", "election_timeout", "interval", "request", "start"];

/// The first word of the trail of an unmet expectation.
pub(crate) const EXPECTATION: &str = "expectation";

/// The kinds of expectation that get a capsule each, as scenario files name them. All others share one.
const EXPECTATIONS: [&str; 6] =
    ["violates", "leader_within", "committed_at_least", "finally", "sometimes", "never"];

/// The stalls that form a kind of failure each, with the only word of their trails.
const STALLS: [(Stall, &str); 5] = [
    (Stall::Joint, "joint_consensus"),
    (Stall::Change, "membership_change"),
    (Stall::Transfer, "transfer"),
    (Stall::Read, "read"),
    (Stall::CatchUp, "catch_up"),
];

/// The trail of an unmet expectation of this kind.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other kinds share one trail")]
pub(crate) fn of_expectation(kind: ExpectationKind<'_>) -> Vec<&'static str> {
    let [violates, leader_within, committed_at_least, finally, sometimes, never] = EXPECTATIONS;
    let word = match kind {
        ExpectationKind::Violation(_) => Some(violates),
        ExpectationKind::LeaderWithin(_) => Some(leader_within),
        ExpectationKind::CommittedAtLeast(_) => Some(committed_at_least),
        ExpectationKind::Condition(Quantifier::Finally, _) => Some(finally),
        ExpectationKind::Condition(Quantifier::Sometimes, _) => Some(sometimes),
        ExpectationKind::Condition(Quantifier::Never, _) => Some(never),
        _ => None,
    };
    [EXPECTATION].into_iter().chain(word).collect()
}

/// The trail of a finding, latest first. It is empty for properties that are not about a single step, such as the
/// answers that clients get or a cluster that does not recover. For another stall it names what was stuck.
#[must_use]
pub fn trail(trace: &[Record], finding: &Finding) -> Vec<&'static str> {
    use Property::{AcknowledgedMeansKept, FreshReads, Linearizability, LogOrder, Progress, StepsDownInTime};
    if finding.property == Progress {
        return STALLS
            .into_iter()
            .filter(|(stall, _)| *stall == Stall::of(finding))
            .map(|(_, word)| word)
            .collect();
    }
    let is_of_none = matches!(
        finding.property,
        AcknowledgedMeansKept | FreshReads | Linearizability | LogOrder | StepsDownInTime
    );
    if is_of_none { Vec::new() } else { trail_of_step(trace, finding.at.step) }
}

fn trail_of_step(trace: &[Record], step: u32) -> Vec<&'static str> {
    let mut words = Vec::new();
    for (_, event) in causes(trace, step) {
        let Some(word) = word(event.what).filter(|word| !words.contains(word)) else { break };
        words.push(word);
        if BEGINNINGS.contains(&word) {
            break;
        }
    }
    words
}

/// Returns this text as a word of a trail, if it is one.
#[must_use]
pub fn known(text: &str) -> Option<&'static str> {
    WORDS
        .into_iter()
        .map(|(_, word)| word)
        .chain([EXPECTATION])
        .chain(EXPECTATIONS)
        .chain(STALLS.map(|(_, word)| word))
        .find(|word| *word == text)
}

/// The word for the event that begins a step. `None` for events that do not begin a step.
fn word(what: What) -> Option<&'static str> {
    let what = if let What::Received(Kind::Named(_)) = what { What::Received(Kind::Other) } else { what };
    WORDS.into_iter().find(|(event, _)| *event == what).map(|(_, word)| word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::{At, NodeId};

    fn record(step: u32, cause: u32, what: What) -> Record {
        let node = NodeId(0);
        Record { time: 0, step, cause, term: 0, a: 0, b: 0, node, peer: node, what }
    }

    #[test]
    fn causes_are_followed_to_what_comes_in_any_case() {
        let trace = [
            record(1, 0, What::Started),
            record(2, 0, What::Started),
            record(3, 1, What::ElectionTimeout),
            record(3, 0, What::Sent(Kind::RequestVote)),
            record(4, 3, What::Received(Kind::RequestVote)),
            record(4, 9, What::Applied),
            record(6, 4, What::Received(Kind::AppendEntries)),
            record(7, 6, What::Received(Kind::AppendEntriesReply)),
        ];
        assert_eq!(trail_of_step(&trace, 4), ["request_vote", "election_timeout"]);
        assert_eq!(trail_of_step(&trace, 7), ["append_entries_reply", "append_entries"]);
        assert_eq!(trail_of_step(&trace, 2), ["start"]);
        assert_eq!(trail_of_step(&trace, 5), [""; 0], "nothing is known of that step");
    }

    #[test]
    fn a_trail_ends_where_a_word_comes_again() {
        let syncs: Vec<Record> = (1..100).map(|step| record(step, step - 1, What::Durable)).collect();
        assert_eq!(trail_of_step(&syncs, 99), ["durable"]);
    }

    #[test]
    fn what_is_looked_for_between_steps_has_no_trail() {
        let trace = [record(1, 0, What::Started), record(2, 1, What::ElectionTimeout)];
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
        for (stall, word) in STALLS {
            let facts = vec![whitewater_check::finding::Fact::new(At::default(), stall.title())];
            let finding = Finding { property: Property::Progress, at: At::default(), facts };
            assert_eq!((trail(&[], &finding), known(word)), (vec![word], Some(word)));
        }
    }

    #[test]
    fn words_are_known_again() {
        assert_eq!(known("interval"), Some("interval"));
        assert_eq!(known("heartbeat"), None);
    }
}
