//! Runs workloads against a store, crashes it, and judges what it recovers. The engine starts no process and
//! reads no file: a [`Host`](host::Host) does that.
//!
//! | module | job |
//! |---|---|
//! | `script` | the steps of a workload, drawn from a seed |
//! | `history` | the requests for those steps, and the states that they lead through |
//! | `expectation` | which of those states a store may load after a crash |
//! | `host`, `session` | recording the file operations of one life of the store |
//! | `recovery` | opening one crashed folder, and writing to it again |
//! | `explore`, `faults`, `restarts` | choosing the crash states, failed calls and flipped bits of a run |
//! | `violation`, `failure`, `evidence` | the failures of a run, and what it exercised |
//! | `shrink`, `diagnose`, `explain` | making a failure small and readable |
//! | `capsule`, `saved_folder` | the file of a failure |

pub(crate) mod capsule;
mod diagnose;
pub(crate) mod evidence;
mod expectation;
pub(crate) mod explain;
pub(crate) mod explore;
pub(crate) mod failure;
mod faults;
mod history;
pub(crate) mod host;
mod recovery;
mod restarts;
mod saved_folder;
pub(crate) mod script;
mod session;
pub(crate) mod shrink;
mod violation;
