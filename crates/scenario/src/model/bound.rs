//! The bound in an expectation about a measure.

/// A bound on a measured value, in the unit of its measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bound {
    /// An inclusive upper bound.
    AtMost(u64),
    /// An inclusive lower bound.
    AtLeast(u64),
}
