//! The engine behind `fuzz` and `test`. A campaign runs many seeds of one or more scenarios.
//!
//! | job | module |
//! |---|---|
//! | run the parts of a campaign in turn, and print its report | `engine`, `part` |
//! | the parts that have seeds | `cluster`, `component` |
//! | list what a campaign leaves out | `scope` |
//! | enforce the time limit and detect hung runs | `watchdog` |
//! | build partial and final reports | `state` |
//! | write capsules (saved failing runs), and record the running seeds | `files`, `journal` |
//! | resume a campaign, if the system under test is unchanged | `checkpoint`, `identity` |
//! | retry saved failures and regression tests | `retry` |
//! | shrink a capsule | `shrink` |

mod checkpoint;
pub(crate) mod cluster;
pub(crate) mod component;
pub(crate) mod engine;
mod files;
pub(crate) mod identity;
mod journal;
pub(crate) mod part;
pub(crate) mod retry;
pub(crate) mod scope;
pub(crate) mod shrink;
mod state;
mod watchdog;
