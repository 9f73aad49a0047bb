//! The unit of a histogram's bounds.

use schemars::JsonSchema;
use serde::Deserialize;

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", expecting = "\"s\", \"ms\", \"us\" or \"ns\"")]
pub(crate) enum Unit {
    /// Seconds.
    S,
    /// Milliseconds.
    Ms,
    /// Microseconds.
    Us,
    /// Nanoseconds.
    Ns,
}

impl Unit {
    pub(crate) fn of_metric(name: &str) -> Option<Self> {
        match name.rsplit('_').next()? {
            "seconds" => Some(Self::S),
            "milliseconds" | "ms" => Some(Self::Ms),
            "microseconds" | "us" => Some(Self::Us),
            "nanoseconds" | "ns" => Some(Self::Ns),
            _ => None,
        }
    }

    pub(crate) fn nanos(self) -> u128 {
        match self {
            Self::S => 1_000_000_000,
            Self::Ms => 1_000_000,
            Self::Us => 1_000,
            Self::Ns => 1,
        }
    }
}
