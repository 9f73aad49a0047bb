//! Retries saved failures on the current version of the system under test.
//!
//! | job | module |
//! |---|---|
//! | retry the capsules (saved failing runs) in the report folder | `saved_failures` |
//! | run and save the regression tests | `regressions` |
//! | decide whether a failure still occurs | `attempts` |
//! | vary the timing of a recorded schedule | `variations` |
//! | run a few seeds without writing files | `rerun` |

pub(super) mod attempts;
pub(crate) mod regressions;
pub(crate) mod rerun;
pub(super) mod saved_failures;
mod variations;
