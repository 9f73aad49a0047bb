//! Retries saved failures on the current version of the system under test.
//!
//! | job | module |
//! |---|---|
//! | retry the capsules (saved failing runs) in the report folder | `saved_failures` |
//! | run and save the regression tests | `regressions` |
//! | relate a capsule to the scenario that it came from | `origin` |
//! | choose the runs that retry a failure | `attempts` |
//! | make those runs, and decide what they show | `verdict` |
//! | vary the timing of a recorded schedule | `variations` |
//! | run a few seeds without writing files | `rerun` |

mod attempts;
pub(super) mod origin;
pub(crate) mod regressions;
pub(crate) mod rerun;
pub(super) mod saved_failures;
mod variations;
mod verdict;
