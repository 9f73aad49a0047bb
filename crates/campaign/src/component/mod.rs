//! What campaigns have in common for the *components* of a service that are tested without a cluster: its state
//! machine and its log store.
//!
//! | module | job |
//! |---|---|
//! | `kind` | the two components, and their scenarios |
//! | `results` | the results of many runs |
//! | `details` | the part of the results that only one component has |
//! | `capsule` | the file of a failing run |

pub(crate) mod capsule;
pub(crate) mod details;
pub(crate) mod kind;
pub(crate) mod results;
