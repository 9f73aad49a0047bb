//! Validates the declarations in a program's `hello` response that change what is checked.

use crate::program::errors::single_line;
use crate::program::protocol::Hello;
use std::fmt::Display;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::predicate::nearest;

/// The invariants that the program waives, or an error if a waiver is not allowed.
pub(super) fn waived_properties(hello: &Hello) -> Result<Vec<Property>, String> {
    let properties: Result<_, String> =
        hello.waives.keys().map(|name| parse_invariant(&single_line(name))).collect();
    properties.map_err(|reason| format!("invalid `waives` in the response to `hello`: {reason}"))
}

/// The quorum sizes that the program declares, or the reason why they are unsafe.
pub(super) fn quorum_sizes(hello: &Hello) -> Result<QuorumSizes, String> {
    let invalid = |reason: &dyn Display| format!("invalid `quorums` in the response to `hello`: {reason}");
    let mut sizes = QuorumSizes::default();
    for (position, quorum) in hello.quorums.iter().enumerate() {
        if hello.quorums[..position].iter().any(|earlier| earlier.voters == quorum.voters) {
            return Err(invalid(&format_args!(
                "there are two entries for {} voters; keep one",
                quorum.voters
            )));
        }
        sizes =
            sizes.with(quorum.voters, quorum.election, quorum.commit).map_err(|reason| invalid(&reason))?;
    }
    Ok(sizes)
}

fn parse_invariant(name: &str) -> Result<Property, String> {
    let property: Property =
        name.parse().map_err(|_| match nearest(name, Property::ALL.into_iter().map(Property::name)) {
            Some(suggestion) => format!("unknown property `{name}`; did you mean `{suggestion}`?"),
            None => format!("unknown property `{name}`; see `whitewater list properties`"),
        })?;
    match property.class() {
        Class::Early => Ok(property),
        Class::Outcome => Err(format!("a program can waive only protocol invariants; remove `{name}`")),
    }
}
