//! Explains configurations and membership changes (§6, thesis §4).
//!
//! | subject | file |
//! |---|---|
//! | the cluster configuration that a node used, and where it came from | `configuration` |
//! | a configuration that contradicts the node's log and snapshot | `wrong_configuration` |
//! | a membership change that does not complete | `stuck_change` |

mod configuration;
mod stuck_change;
mod wrong_configuration;
