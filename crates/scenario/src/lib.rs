//! The scenario language: a scenario file and a seed give the plan that a simulated world runs.
//!
//! | module | what it holds |
//! |---|---|
//! | [`scenario`] | reads a file and reports every mistake in it; writes files |
//! | [`plan`] | what a world runs: the cluster, its surroundings, acts and expectations, with nothing left open |
//! | [`single`] | options and bugs of single nodes |
//! | `act`, [`family`] | what can be done to the cluster, and the kinds of faults |
//! | [`predicate`] | conditions on the cluster, such as `count(leaders) > 1` |
//! | [`measure`] | what can be measured, and histograms of the values |
//! | [`duration`], [`distribution`], `quantiles` | times as text, and distributions of times in whole numbers |
//! | [`text`] | times, rates and sets of nodes as people read them |
//! | [`chance`] | random numbers, each with an address |
//! | [`ladder`] | the digests after the steps of a run, as a capsule keeps them |

pub mod duration;
mod file;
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
