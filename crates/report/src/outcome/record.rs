//! The results of a campaign, with everything that is needed to merge them with others.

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
    /// The scenarios.
    pub subjects: Vec<Subject>,
    /// The summary of each scenario.
    pub summaries: Vec<Summary>,
    /// The groups of failures.
    pub groups: Vec<FailureGroup>,
    /// The results of retrying the failures that earlier campaigns saved.
    pub earlier: Vec<RetriedFailure>,
    /// The runs with a step that did not return.
    pub hung: Vec<HungRun>,
    /// The shards that these results cover.
    pub shards: Shards,
    /// The maximum number of failing seeds listed per scenario, lowest first.
    pub named: usize,
    /// Whether the campaign had a time limit and not a fixed number of seeds.
    pub timed: bool,
}

/// The shards of a campaign whose results are present.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shards {
    /// The number of shards.
    pub of: u64,
    /// The shards that are present, counted from 1.
    pub done: BTreeSet<u64>,
}

impl Shards {
    /// A single shard.
    #[must_use]
    pub fn one(shard: Shard) -> Self {
        Self { of: shard.total(), done: [shard.number()].into() }
    }

    /// The shard, if exactly one is present.
    pub(crate) fn single_shard(&self) -> Option<Shard> {
        Shard::new(*self.done.first().filter(|_| self.done.len() == 1)?, self.of)
    }

    /// The shards that are missing, in order.
    pub fn missing(&self) -> impl Iterator<Item = u64> {
        (1..=self.of).filter(|number| !self.done.contains(number))
    }

    /// Returns true if no shard is missing.
    #[must_use]
    pub fn are_complete(&self) -> bool {
        self.missing().next().is_none()
    }
}

impl Record {
    /// Each scenario with its summary.
    #[must_use]
    pub fn results(&self) -> Vec<(&Subject, &Summary)> {
        self.subjects.iter().zip(&self.summaries).collect()
    }

    /// Returns the properties of the saved failures that still reproduce.
    pub fn still_violated(&self) -> impl Iterator<Item = Property> {
        self.earlier
            .iter()
            .filter(|failure| failure.fate == RetryResult::Fails)
            .map(|failure| failure.property)
    }

    /// Returns the prefix of the commands that the report prints.
    pub(crate) fn command_prefix(&self) -> &str {
        self.subjects.first().map_or("", |subject| &subject.asked.program)
    }
}
