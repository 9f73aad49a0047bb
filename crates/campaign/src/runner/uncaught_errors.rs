//! The exceptions that the nodes survived, over many runs.

use serde::{Deserialize, Serialize};

/// The order in which runs are merged does not matter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UncaughtErrorCounts {
    /// How many exceptions there were.
    pub count: u64,
    /// How many runs had one.
    pub runs: u64,
    /// The lowest seed among them.
    pub seed: u64,
    /// The scenario of that seed.
    pub scenario: String,
    /// The first exception of that run.
    pub first: String,
}

impl UncaughtErrorCounts {
    pub(crate) fn add_to(self, total: &mut Option<Self>) {
        let Some(total) = total else {
            *total = Some(self);
            return;
        };
        total.count = total.count.saturating_add(self.count);
        total.runs = total.runs.saturating_add(self.runs);
        if (self.seed, &self.scenario, &self.first) < (total.seed, &total.scenario, &total.first) {
            *total = Self { count: total.count, runs: total.runs, ..self };
        }
    }
}
