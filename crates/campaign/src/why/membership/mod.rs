//! Explains configurations and membership changes (§6, thesis §4).
//!
//! | subject | file |
//! |---|---|
//! | the configuration that a node used, and its source | `configuration` |
//! | a configuration that does not follow from the log | `wrong_configuration` |
//! | a change that does not complete | `stuck_change` |

mod configuration;
mod stuck_change;
mod wrong_configuration;
