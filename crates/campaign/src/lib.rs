//! Runs many scenarios with many seeds on all cores, and everything that works on such runs: shrinking, capsules,
//! explanations and the debugger.
//!
//! | task | module |
//! |---|---|
//! | Choose seeds | [`seeds`] |
//! | Combine a scenario, its seeds and the user's changes | [`batch`] |
//! | Find out if a system accepts a scenario | [`fit`] |
//! | Run a fixed number of seeds on many threads | [`mod@run`] |
//! | Run a campaign that can go on without an end, and write capsules | [`fuzz`], [`turns`] |
//! | Try every schedule of a small cluster | [`mod@explore`] |
//! | Divide seeds among machines | [`shard`] |
//! | Write a failing run to a file | [`capsule`], [`failure`] |
//! | Run a plan twice and compare | [`twice`] |
//! | Summarise many verdicts | [`summary`] |
//! | Replay a capsule and compare | [`replay`] |
//! | Make a failing run smaller | [`mod@shrink`] |
//! | Go through a run forward and back | [`debug`] |
//! | Record every moment of a run | [`mod@film`] |
//! | Explain a violation, and check that explanations are true | [`mod@why`], [`truth`] |
//! | Group failures of the same kind | [`group`], [`trail`] |
//! | Run a campaign in a test | [`mod@assert`] |
//! | Write files that are complete or absent | [`whole`] |
//! | Measure how many seeds it takes to find a planted bug, and how small its run can be | [`zoo`], `scan`, [`mod@smallest`] |
//!
//! A summary does not depend on the number of threads or the order in which runs end: every value in it is a sum, a
//! minimum or maximum, or belongs to a seed.
//!
//! This crate has no clock and prints nothing. It works with any system: the caller passes a function that makes
//! runners.

pub mod assert;
pub mod batch;
pub mod capsule;
pub mod debug;
pub mod explore;
pub mod failure;
pub mod film;
pub mod fit;
pub mod fuzz;
pub mod group;
pub mod replay;
pub mod run;
mod scan;
pub mod seeds;
pub mod shard;
pub mod shrink;
pub mod smallest;
mod steps;
pub mod summary;
pub mod trail;
pub mod truth;
pub mod turns;
pub mod twice;
pub mod whole;
pub mod why;
mod worker;
pub mod zoo;

/// The former name of [`batch`].
#[deprecated(note = "use `batch`")]
pub mod leg {
    pub use crate::batch::*;
}
