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

pub mod atomic_file;
mod causes;
pub mod debug;
pub mod explore;
mod failures;
mod jobs;
mod planted_bugs;
pub mod recording;
mod runner;
pub mod shrink;
pub mod why;

pub use crate::atomic_file as whole;
pub use crate::causes::trail;
pub use crate::failures::capsule;
pub use crate::failures::finding as failure;
pub use crate::failures::group;
pub use crate::failures::replay;
pub use crate::jobs::batch;
pub use crate::jobs::schedule as turns;
pub use crate::jobs::seeds;
pub use crate::jobs::shard;
pub use crate::jobs::support as fit;
pub use crate::planted_bugs::blame_check as truth;
pub use crate::planted_bugs::smallest;
pub use crate::planted_bugs::zoo;
pub use crate::recording as film;
pub use crate::runner::determinism as twice;
pub use crate::runner::fuzz;
pub use crate::runner::run;
pub use crate::runner::summary;
pub use crate::runner::test_api as assert;

/// The former name of [`batch`].
#[deprecated(note = "use `batch`")]
pub mod leg {
    pub use crate::jobs::batch::*;
}
