//! The engine behind `fuzz` and `test`. A campaign runs many seeds of one or more scenarios.
//!
//! | job | module |
//! |---|---|
//! | run a campaign and print its report | `engine` |
//! | enforce the time limit and detect hung runs | `watchdog` |
//! | build partial and final reports | `state` |
//! | write capsules (saved failing runs), and record the running seeds | `files`, `journal` |
//! | resume a campaign, if the system under test is unchanged | `checkpoint`, `identity` |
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
