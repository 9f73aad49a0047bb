//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
