//! What a campaign does with the runs of a state machine. `whitewater_machine` runs them.
//!
//! | module | job |
//! |---|---|
//! | `cause` | the signature of a failure, for grouping and for known failures |
//! | `shrink` | reproducing a failure, and shrinking its script |
//! | `diagnose`, `explain` | the likely cause, and the text of the steps and of the difference |
//! | `capsule` | the file of a failing script |

pub(crate) mod capsule;
pub(crate) mod cause;
mod diagnose;
pub(crate) mod explain;
pub(crate) mod shrink;
