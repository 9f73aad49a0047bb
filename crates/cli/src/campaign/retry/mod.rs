//! Retries saved failures on the current system.
//!
//! | job | module |
//! |---|---|
//! | retry the capsules in the report folder | `saved_failures` |
//! | run and save the regression tests | `regressions` |
//! | decide whether a failure still occurs | `attempts` |
//! | vary a recorded schedule | `nearby` |
//! | run a few seeds without writing files | `rerun` |

pub(super) mod attempts;
mod nearby;
pub(crate) mod regressions;
pub(super) mod rerun;
pub(super) mod saved_failures;
