//! The results of a campaign, including the data needed to merge the results of several shards.

use crate::sections::failure_groups::{HungRun, RetriedFailure, RetryResult};
use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;

/// The results of a campaign.
#[derive(Clone, Debug)]
pub struct Record {
    /// The scenarios, each with its requested seeds and options.
    pub subjects: Vec<Subject>,
    /// The summary of each scenario.
    pub summaries: Vec<Summary>,
    /// The failures, grouped by violated property and by the events that caused the violation.
    pub groups: Vec<FailureGroup>,
    /// The results of retrying the failures that earlier campaigns saved.
    pub earlier: Vec<RetriedFailure>,
    /// The runs that hung because the system under test never returned from a step.
    pub hung: Vec<HungRun>,
    /// The shards that these results cover.
    pub shards: Shards,
    /// The maximum number of failing seeds to list per scenario. The lowest seeds are listed.
    pub named: usize,
    /// Whether the campaign ran for a time limit (`--for`) instead of a fixed number of seeds.
    pub timed: bool,
}

/// The shards of a campaign whose results are present.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shards {
    /// The total number of shards in the campaign.
    pub of: u64,
    /// The numbers of the finished shards, starting at 1.
    pub done: BTreeSet<u64>,
}

impl Shards {
    /// Creates the set that contains only `shard`.
    #[must_use]
    pub fn from_shard(shard: Shard) -> Self {
        Self { of: shard.total(), done: [shard.number()].into() }
    }

    /// Returns the only finished shard, or `None` unless exactly one shard has finished.
    pub(crate) fn single_shard(&self) -> Option<Shard> {
        Shard::new(*self.done.first().filter(|_| self.done.len() == 1)?, self.of)
    }

    /// Returns the numbers of the shards whose results are missing, in ascending order.
    pub fn missing(&self) -> impl Iterator<Item = u64> {
        (1..=self.of).filter(|shard_number| !self.done.contains(shard_number))
    }

    /// Returns true if no shard is missing.
    #[must_use]
    pub fn are_complete(&self) -> bool {
        self.missing().next().is_none()
    }
}

impl Record {
    /// Returns each scenario paired with the summary of its runs.
    #[must_use]
    pub fn results(&self) -> Vec<(&Subject, &Summary)> {
        self.subjects.iter().zip(&self.summaries).collect()
    }

    /// Returns the violated property of each failure that an earlier campaign saved and that still
    /// reproduces.
    pub fn still_violated_properties(&self) -> impl Iterator<Item = Property> {
        self.earlier
            .iter()
            .filter(|failure| failure.fate == RetryResult::Fails)
            .map(|failure| failure.property)
    }

    /// Returns the prefix, such as `whitewater`, of the reproduction commands that the report prints.
    pub(crate) fn command_prefix(&self) -> &str {
        self.subjects.first().map_or("", |subject| &subject.asked.program)
    }
}
