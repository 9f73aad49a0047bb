//! Validates what an external program declares in its `hello` (handshake) response: the invariant
//! checks that it opts out of, and its quorum sizes.

use crate::program::errors::sanitize_line;
use crate::program::protocol::Hello;
use std::fmt::Display;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::predicate::closest_match;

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
