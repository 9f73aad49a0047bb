//! The campaign engine of `fuzz` and `test`.
//!
//! | job | module |
//! |---|---|
//! | run a campaign and print its report | `engine` |
//! | enforce its time limit and detect hung runs | `watchdog` |
//! | build its reports | `state` |
//! | write its capsules, and record the running seeds | `files`, `journal` |
//! | resume it, if the system is unchanged | `checkpoint`, `identity` |
//! | retry saved failures and regression tests | `retry` |
//! | shrink a capsule | `shrink` |

mod checkpoint;
pub(crate) mod engine;
mod files;
pub(crate) mod identity;
mod journal;
pub(crate) mod retry;
pub(crate) mod shrink;
mod state;
mod watchdog;
