//! Validates the waivers in a program's `hello` response.

use crate::program::errors::single_line;
use crate::program::protocol::Hello;
use whitewater_check::property::{Class, Property};
use whitewater_sim::predicate::nearest;

/// The invariants that the program waives, or the reason why it may not.
pub(super) fn waived(hello: &Hello) -> Result<Vec<Property>, String> {
    let all: Result<_, String> = hello.waives.keys().map(|name| invariant(&single_line(name))).collect();
    all.map_err(|why| format!("invalid `waives` in the response to `hello`: {why}"))
}

fn invariant(name: &str) -> Result<Property, String> {
    let property: Property =
        name.parse().map_err(|_| match nearest(name, Property::ALL.into_iter().map(Property::name)) {
            Some(near) => format!("unknown property `{name}`; did you mean `{near}`?"),
            None => format!("unknown property `{name}`; see `whitewater list properties`"),
        })?;
    match property.class() {
        Class::Early => Ok(property),
        Class::Outcome => Err(format!("a program can waive only protocol invariants; remove `{name}`")),
    }
}
