//! Reads the text of a stall, which is all that capsules and reports store.

use whitewater_check::finding::{Finding, Stall};

pub(super) const FAILED_FILTER_CONTROL: &str = "no standing message filter";

pub(super) const FAILED_TIMING_CONTROL: &str = "bad timing does not excuse that";

/// The ways in which a cluster fails to recover, with the words by which any release has described each. The first match
/// counts. Stages and nodes are left out, because an unrelated edit can move the same stall to another one.
const SYMPTOMS: [(&str, &[&str]); 7] = [
    ("a node halts", &["halted without"]),
    ("no leader", &["there is no leader", "nobody leads"]),
    ("leaders keep changing", &["no elected leader lasts", "was elected only", "keeps winning"]),
    ("the leader has no quorum", &["is not connected to a quorum"]),
    ("a node does not catch up", &["not catch up"]),
    ("the nodes are never idle", &["never all idle", "never rest"]),
    (
        "the leader does not complete requests",
        &[
            "not complete new requests",
            "answers no new request",
            " commits ",
            " applies ",
            "its last entries",
        ],
    ),
];

/// Names the way in which a cluster has stalled. `None` if `text` does not show it.
#[must_use]
pub fn stall_symptom(text: &str) -> Option<&'static str> {
    let kind = Stall::from_stored(text);
    if kind != Stall::Recovery {
        return Some(kind.title());
    }
    let symptom = SYMPTOMS.iter().find(|(_, phrases)| phrases.iter().any(|phrase| text.contains(phrase)));
    symptom.map(|(name, _)| *name)
}

/// Returns true if `found` is the stall that an earlier run has saved. An edit of the system changes its numbers, and
/// another release may change its words.
pub(super) fn is_same_stall(saved: &Finding, found: &Finding) -> bool {
    let saved_fact = saved.facts.first().filter(|fact| !fact.text.is_empty());
    let Some((saved_fact, fact)) = saved_fact.zip(found.facts.first()) else { return true };
    let without_numbers = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    // A control run repeats its stage at the step at which the usual run begins the next one.
    let controls =
        |text: &str| [FAILED_FILTER_CONTROL, FAILED_TIMING_CONTROL].map(|words| text.contains(words));
    let is_same_stage = saved.at.step == found.at.step && controls(&saved_fact.text) == controls(&fact.text);
    is_same_stage || without_numbers(&saved_fact.text) == without_numbers(&fact.text)
}

/// The heading of a failed capacity check, if `text` describes one.
#[must_use]
pub fn capacity_heading(text: &str) -> Option<&'static str> {
    Stall::CAPACITY.iter().map(|stall| stall.title()).find(|title| text.starts_with(title))
}

/// Returns true if the reason for a partly checked recovery is only the title of a probe that was omitted or undecided.
#[must_use]
pub fn names_probe(reason: &str) -> bool {
    Stall::PROBES.iter().any(|stall| stall.title() == reason)
}
