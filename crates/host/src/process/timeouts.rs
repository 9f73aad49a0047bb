//! The wall-clock limits on a program.

use std::time::Duration;

/// How long a program may take to respond.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// To its first request.
    pub start: Duration,
    /// To each later request.
    pub step: Duration,
}
