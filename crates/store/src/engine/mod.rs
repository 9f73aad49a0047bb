//! Runs workloads against a store, crashes it, and judges what it recovers. The engine starts no process and
//! reads no file: a [`Host`](host::Host) does that.
//!
//! | module | job |
//! |---|---|
//! | `probe` | the limits of the store |
//! | `script`, `workloads`, `content` | the steps of a workload, drawn from a seed, and their data |
//! | `history` | the requests for those steps, and the states that they lead through |
//! | `expectation` | which of those states a store may load after a crash |
//! | `host`, `session` | recording the file operations of one life of the store |
//! | `recovery`, `recoveries` | opening one crashed folder, and writing to it again |
//! | `run`, `effort` | running a seed or a saved script, and how thoroughly |
//! | `explore`, `faults`, `restarts`, `large_runs`, `mapped` | choosing the crash states, failed calls and flipped bits of a run |
//! | `cleanup` | checking that old files are deleted |
//! | `violation`, `failure`, `evidence` | the failures of a run, and what it exercised |
//! | `shrink`, `simplify`, `explain`, `abridge` | making a failure small and readable |
//! | `diagnose`, `experiments` | its likely cause, and the runs with one change that are evidence for it |
//! | `capsule`, `saved_folder` | the file of a failure |

mod abridge;
pub(crate) mod capsule;
mod cleanup;
mod content;
pub(crate) mod diagnose;
mod effort;
pub(crate) mod evidence;
mod expectation;
mod experiments;
pub(crate) mod explain;
mod explore;
pub(crate) mod failure;
mod faults;
mod history;
pub(crate) mod host;
mod large_runs;
mod mapped;
pub(crate) mod probe;
mod recoveries;
mod recovery;
mod restarts;
pub(crate) mod run;
mod saved_folder;
pub(crate) mod script;
mod session;
pub(crate) mod shrink;
mod simplify;
mod violation;
mod workloads;
