//! Repeats a single run, for the commands that check, explain, shrink or draw it.
//!
//! | job | module |
//! |---|---|
//! | select the run from the arguments | `selection` |
//! | read and explain a capsule | `capsule` |
//! | get the `RecordedRun` for a page or an export | `recorded_run` |
//! | fetch the nodes' log lines | `node_logs` |

pub(crate) mod capsule;
pub(crate) mod node_logs;
pub(crate) mod recorded_run;
pub(crate) mod selection;
