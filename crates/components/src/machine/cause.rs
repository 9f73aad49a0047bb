//! The signature of a state machine's failure. It needs no shrinking, so every failing run has one.
//!
//! Users commit causes to their project files, so changing the text of a cause is a breaking change.

use std::collections::BTreeSet;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::Property;
use whitewater_machine::internal::{
    CallKind, Difference, Failure, REFERENCE_NODE, Symptom, differences, is_bookkeeping,
};

/// The start of every cause of a state machine, which tells it from a cluster's.
pub(crate) const MACHINE_CAUSE_PREFIX: &str = "machine: ";

/// The max number of causes of one run.
const MAX_CAUSES: usize = 16;

/// The property that a failure violates.
pub(super) fn property_of(failure: &Failure) -> Property {
    match failure.symptom {
        Symptom::State { .. }
        | Symptom::Result { .. }
        | Symptom::Invariant(_)
        | Symptom::IgnoredStreamError
        | Symptom::StaleIndex { .. }
        | Symptom::AppliedIndex { .. } => Property::StateMachineSafety,

        Symptom::Retry { .. } => Property::ExactlyOnce,
        Symptom::Error(_)
        | Symptom::Hang(_)
        | Symptom::Exit(_)
        | Symptom::Protocol(_)
        | Symptom::Declines(_) => Property::Panicked,
    }
}

const BROKEN_INVARIANT: &str = "invariant is violated";

/// Reads a [`symptom_name`] from a capsule, which stores nothing else about the kind of failure.
pub(super) fn is_broken_invariant(saved_symptom: &str) -> bool {
    saved_symptom.ends_with(BROKEN_INVARIANT)
}

/// Says how a failure shows, without any data.
pub(super) fn symptom_name(failure: &Failure) -> String {
    let call = failure.call.name();
    let name = match failure.symptom {
        Symptom::State { .. } => format!("state differs after {call}"),
        Symptom::Result { .. } => "result differs".to_owned(),
        Symptom::Retry { .. } => "retry changes the state".to_owned(),
        Symptom::Invariant(_) => BROKEN_INVARIANT.to_owned(),
        Symptom::AppliedIndex { .. } => "applied index is too high".to_owned(),
        Symptom::StaleIndex { .. } => "applied index is stale".to_owned(),
        Symptom::IgnoredStreamError => "persist ignores a failed write".to_owned(),
        Symptom::Declines(_) => "snapshots fail for good".to_owned(),
        Symptom::Error(_) => format!("{call} fails"),
        Symptom::Hang(_) => format!("{call} hangs"),
        Symptom::Exit(_) => format!("program exits in {call}"),
        Symptom::Protocol(_) => format!("invalid response to {call}"),
    };
    if let Some(hazard) = failure.hazard {
        return format!("{}: {name}", hazard.name());
    }
    // A failure of the generator has nothing to do with the old build's state.
    if failure.follows_upgrade && failure.call != CallKind::Generate {
        format!("upgrade: {name}")
    } else {
        name
    }
}

/// The symptom, with the first field that differs or the first words of the error. A campaign shrinks one
/// failure for each such name, so there must be few, but one bug should not hide another.
pub(super) fn group_name(failure: &Failure, exemptions: &Exemptions) -> String {
    /// Later words of an error are often data.
    const MAX_DETAIL_WORDS: usize = 2;
    let (name, causes) = (symptom_name(failure), causes_of(failure));
    let cause = causes.iter().find(|cause| !exemptions.is_listed(cause));
    let detail =
        cause.and_then(|cause| cause.text().strip_prefix(&format!("{MACHINE_CAUSE_PREFIX}{name}: ")));
    match detail {
        Some(detail) => {
            format!("{name}: {}", Vec::from_iter(detail.split(' ').take(MAX_DETAIL_WORDS)).join(" "))
        }
        None => name,
    }
}

/// The causes of a failure. There is one for each field that differs, so that a known failure in one
/// field cannot hide a new one in another.
pub(super) fn causes_of(failure: &Failure) -> Vec<Cause> {
    let details: BTreeSet<String> = match &failure.symptom {
        Symptom::State { .. } | Symptom::Retry { .. } => {
            differences_of(failure).into_iter().map(|difference| difference.field).collect()
        }
        Symptom::Invariant(message) | Symptom::Error(message) | Symptom::Declines(message) => {
            [Cause::from_panic(message.lines().next().unwrap_or_default()).text().to_owned()].into()
        }
        Symptom::Result { .. }
        | Symptom::AppliedIndex { .. }
        | Symptom::StaleIndex { .. }
        | Symptom::Hang(_)
        | Symptom::Exit(_)
        | Symptom::IgnoredStreamError
        | Symptom::Protocol(_) => [String::new()].into(),
    };
    let (property, name) = (property_of(failure), symptom_name(failure));
    let cause = |detail: String| {
        Cause::new(property, format!("{MACHINE_CAUSE_PREFIX}{name}: {detail}").trim_end_matches([':', ' ']))
    };
    details.into_iter().take(MAX_CAUSES).map(cause).collect()
}

/// Where the two states or results of a failure differ.
pub(super) fn differences_of(failure: &Failure) -> Vec<Difference> {
    match &failure.symptom {
        // The reference differs only from the old build, whose state may have another form.
        Symptom::State { expected, found } if failure.node == REFERENCE_NODE => {
            differences(expected, found, &failure.initial_state)
                .into_iter()
                .filter(Difference::is_changed_value)
                .collect()
        }
        Symptom::State { expected, found } => differences(expected, found, &failure.initial_state),
        Symptom::Result { expected, found } => differences(expected, found, ""),
        Symptom::Retry { before, after } => {
            let mut found = differences(before, after, &failure.initial_state);
            // A retry may advance the applied index. But if nothing else changed, that was no index.
            if !found.iter().all(|difference| is_bookkeeping(difference, failure.index, true)) {
                found.retain(|difference| !is_bookkeeping(difference, failure.index, true));
            }
            found
        }
        Symptom::Invariant(_)
        | Symptom::AppliedIndex { .. }
        | Symptom::StaleIndex { .. }
        | Symptom::Error(_)
        | Symptom::Hang(_)
        | Symptom::Exit(_)
        | Symptom::IgnoredStreamError
        | Symptom::Declines(_)
        | Symptom::Protocol(_) => Vec::new(),
    }
}
