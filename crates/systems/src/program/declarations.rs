//! Validates what an external program declares in its `hello` (handshake) response: the invariant
//! checks that it opts out of, its quorum sizes, its limitations, its membership changes and its time scale. Also checks that
//! two releases can share a cluster.

use crate::program::errors::sanitize_line;
use crate::program::link::RegisteredProgram;
use crate::program::protocol::{ChangeKind, Hello};
use crate::program::time_scale::MAX_TIME_SCALE;
use std::fmt::Display;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::predicate::closest_match;
use whitewater_sim::replica::{Limitation, UnsupportedChange};

/// The size of the cluster with which `test` asks for a system's features.
const LARGEST_MIN_NODES: u64 = 7;

/// The invariants whose checks the program opts out of, or an error if it may not opt out of one.
pub(super) fn waived_properties(hello: &Hello) -> Result<Vec<Property>, String> {
    let properties: Result<_, String> =
        hello.waives.keys().map(|name| parse_invariant(&sanitize_line(name))).collect();
    properties.map_err(|reason| format!("invalid `waives` in the response to `hello`: {reason}"))
}

/// The quorum sizes that the program declares, or the reason why they are unsafe.
pub(super) fn declared_quorum_sizes(hello: &Hello) -> Result<QuorumSizes, String> {
    let format_error =
        |reason: &dyn Display| format!("invalid `quorums` in the response to `hello`: {reason}");
    let mut quorum_sizes = QuorumSizes::default();
    for (position, quorum) in hello.quorums.iter().enumerate() {
        if hello.quorums[..position].iter().any(|earlier_quorum| earlier_quorum.voters == quorum.voters) {
            return Err(format_error(&format_args!(
                "there are two entries for {} voters; keep one",
                quorum.voters
            )));
        }
        quorum_sizes = quorum_sizes
            .with(quorum.voters, quorum.election, quorum.commit)
            .map_err(|reason| format_error(&reason))?;
    }
    Ok(quorum_sizes)
}

pub(super) fn unsupported_changes(hello: &Hello) -> Result<Vec<UnsupportedChange>, String> {
    let kinds = &hello.unsupported_changes;
    if kinds.contains(&ChangeKind::AddVoter) && kinds.contains(&ChangeKind::AddLearner) {
        return Err(
            "invalid `unsupported_changes` in the response to `hello`: without both `add_voter` and \
                    `add_learner`, no node can join; remove one"
                .to_owned(),
        );
    }
    let convert = |kind: &ChangeKind| match kind {
        ChangeKind::AddVoter => UnsupportedChange::AddVoter,
        ChangeKind::AddLearner => UnsupportedChange::AddLearner,
        ChangeKind::Demote => UnsupportedChange::Demote,
        ChangeKind::ReuseId => UnsupportedChange::ReuseId,
    };
    Ok(kinds.iter().map(convert).collect())
}

pub(super) fn limitations(hello: &Hello) -> Result<Vec<Limitation>, String> {
    let mut limitations = match hello.min_nodes {
        None | Some(1) => Vec::new(),
        Some(min @ 2..=LARGEST_MIN_NODES) => vec![Limitation::MinNodes(min as u8)],
        Some(min) => {
            return Err(format!(
                "invalid `min_nodes` in the response to `hello`: {min}; use 1 to {LARGEST_MIN_NODES}"
            ));
        }
    };
    limitations.extend(hello.no_persistence.then_some(Limitation::NoPersistence));
    limitations.extend(hello.no_preloading.then_some(Limitation::NoPreloading));
    limitations.extend((!hello.kit_limits.is_empty()).then_some(Limitation::Kit));
    Ok(limitations)
}

pub(super) fn validate_time_scale(hello: &Hello) -> Result<(), String> {
    match hello.time_scale {
        None | Some(1..=MAX_TIME_SCALE) => Ok(()),
        Some(scale) => Err(format!(
            "invalid `time_scale` in the response to `hello`: {scale}; use 1 to {MAX_TIME_SCALE}"
        )),
    }
}

/// Says why the simulator cannot run the nodes of these two releases together.
pub(super) fn validate_pair(old: &RegisteredProgram, new: &RegisteredProgram) -> Result<(), String> {
    for (name, hello) in [("old", &old.hello), ("new", &new.hello)] {
        if hello.no_persistence {
            return Err(format!(
                "the {name} release declares `no_persistence`, but an upgrade restarts nodes"
            ));
        }
        if hello.message_references && !hello.portable {
            return Err(format!(
                "the {name} release sends messages by reference, which the other cannot read. With a kit or the Go \
                 client, run `whitewater refresh` in its source; otherwise serialize them, and declare `portable`"
            ));
        }
    }
    if old.hello.index_offset != new.hello.index_offset {
        let offsets = [old, new].map(|program| program.hello.index_offset);
        return Err(format!(
            "their `index_offset` is {} and {}, so they number the same entries differently",
            offsets[0], offsets[1]
        ));
    }
    if old.quorum_sizes != new.quorum_sizes {
        return Err("they declare different `quorums`, but the checks need one set for a cluster".to_owned());
    }
    Ok(())
}

fn parse_invariant(name: &str) -> Result<Property, String> {
    let property: Property = name.parse().map_err(|_| {
        match closest_match(name, Property::ALL.into_iter().map(Property::name)) {
            Some(suggestion) => format!("unknown property `{name}`; did you mean `{suggestion}`?"),
            None => format!("unknown property `{name}`; see `whitewater list properties`"),
        }
    })?;
    match property.class() {
        PropertyClass::Early => Ok(property),
        PropertyClass::Outcome => {
            Err(format!("a program can waive only protocol invariants; remove `{name}`"))
        }
    }
}
