//! Repeats a single run, for the subcommands that replay, explain, shrink or export one run.
//!
//! | job | module |
//! |---|---|
//! | select the run from the arguments | `selection` |
//! | choose among the variants of a file | `variant` |
//! | read and explain a capsule (saved failing run) | `capsule` |
//! | get the `RecordedRun` for an HTML report or an export | `recorded_run` |
//! | fetch the nodes' log output | `node_logs` |

pub(crate) mod capsule;
pub(crate) mod node_logs;
pub(crate) mod recorded_run;
pub(crate) mod selection;
pub(crate) mod stored_report;
mod variant;
