//! The scenario language: a scenario file and a seed give the plan that a simulated world runs.
//!
//! | module | job |
//! |---|---|
//! | [`scenario`] | the entry point: parses a file and reports every error in it |
//! | `syntax` | encodings, JSON5, positions, `--set` and diagnostics |
//! | `file` | the types of a file, its JSON Schema, and drawing a plan from it |
//! | `validate` | errors in the meaning of a file, and warnings |
//! | `write` | from a plan back to a file |
//! | `model` | the [`plan`] that a world runs, and its actions |
//! | [`predicate`] | conditions on the cluster, such as `count(leaders) > 1` |
//! | `random` | addressed random numbers, and distributions of times |
//! | [`measure`] | what can be measured, and histograms of the values |
//! | [`duration`], [`text`] | times, rates and sets of nodes as text |
//! | [`ladder`] | the digests after each step, as a capsule stores them |

pub mod duration;
mod file;
#[doc(hidden)]
pub mod internal;
pub mod ladder;
pub mod measure;
mod model;
pub mod predicate;
mod random;
pub mod scenario;
mod syntax;
pub mod text;
mod validate;
mod write;

pub use crate::model::per_node as single;
pub use crate::model::plan;
pub use crate::random::distribution;
pub use crate::random::draws as chance;

/// The kinds of faults.
pub mod family {
    pub use crate::model::action::Family;
}
