//! The exceptions that nothing caught, and that a node survived. They fail no run, but a pass must not hide them.

/// Those of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UncaughtErrors {
    /// How many there were.
    pub count: u64,
    /// The description of the first.
    pub first: String,
}
