//! Counts the results of each expectation under its position in the scenario.
//!
//! A run leaves out the results that it could not evaluate. So a result is found by its
//! key, never by its position in the run.

use crate::summary::{ExpectationCounts, Summary};
use whitewater_scenario::plan::Claim;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, Verdict};

impl ExpectationCounts {
    fn none(over_seeds: bool) -> Self {
        Self { over_seeds, met: 0, unmet: 0, first_met: None, first_unmet: None }
    }

    /// Adds the results of other runs for the same expectation.
    fn merge(&mut self, other: &Self) {
        let min_seed = |a: Option<u64>, b: Option<u64>| a.into_iter().chain(b).min();
        self.met += other.met;
        self.unmet += other.unmet;
        self.first_met = min_seed(self.first_met, other.first_met);
        self.first_unmet = min_seed(self.first_unmet, other.first_unmet);
    }
}

impl Summary {
    /// Gives each expectation its position, before any result is counted. With a fixed seed, the only run's own verdict
    /// decides them all.
    pub(super) fn declare<'a>(&mut self, claims: impl IntoIterator<Item = &'a Claim>, has_free_seed: bool) {
        for (position, claim) in claims.into_iter().enumerate() {
            let over_seeds = has_free_seed && claim.spans_seeds();
            self.expectations
                .insert((position, ExpectationKey::of(claim)), ExpectationCounts::none(over_seeds));
            if over_seeds && let Claim::Bound(bound) = claim {
                self.bounds.insert(position, *bound);
            }
        }
    }

    /// Moves the counts of a saved summary to the positions in the scenario. Earlier releases saved those in a run.
    pub fn declare_saved(&mut self, scenario: &Scenario, seed: u64) {
        // A scenario that was skipped lists no expectations.
        if self.refused.is_some() && self.expectations.is_empty() {
            return;
        }
        let (plan, saved) = (scenario.plan(seed), std::mem::take(&mut self.expectations));
        // `test` and the run of a capsule leave out expectations that the saved text has.
        let is_saved = |claim: &&Claim| {
            saved.is_empty() || saved.keys().any(|(_, key)| *key == ExpectationKey::of(claim))
        };
        if self.totals.runs == 0 || !saved.is_empty() {
            self.bounds.clear();
            self.declare(plan.expect.iter().filter(is_saved), plan.free);
        }
        self.add_counts(saved.iter().map(|((position, key), counts)| (*position, key, counts.clone())));
    }

    pub(super) fn count_results(&mut self, verdict: &Verdict) {
        // A stall has one result for each of its facts.
        let is_counted = |(position, result): &(usize, &ExpectationResult)| {
            result.what.kind().is_declared()
                || verdict.expected[..*position].iter().all(|earlier| earlier.what != result.what)
        };
        self.add_counts(verdict.expected.iter().enumerate().filter(is_counted).map(|(position, result)| {
            let none = ExpectationCounts::none(result.over_seeds);
            let counts = match result.held {
                true => ExpectationCounts { met: 1, first_met: Some(verdict.seed), ..none },
                false => ExpectationCounts { unmet: 1, first_unmet: Some(verdict.seed), ..none },
            };
            (position, &result.what, counts)
        }));
    }

    /// Adds the counts of one run or one summary, each with its position there and its key.
    pub(super) fn add_counts<'a>(
        &mut self,
        list: impl Iterator<Item = (usize, &'a ExpectationKey, ExpectationCounts)>,
    ) {
        let mut earlier_keys = Vec::new();
        for (position, key, counts) in list {
            // A scenario may have equal expectations, and bounds that differ only beyond the digits of their keys.
            let repeats = earlier_keys.iter().filter(|earlier| **earlier == key).count();
            earlier_keys.push(key);
            let entries = self.expectations.iter_mut().filter(|((_, other), _)| other == key);
            if let Some((_, existing)) = entries.take(repeats + 1).last() {
                existing.merge(&counts);
            } else {
                self.expectations.insert((position, key.clone()), counts);
                self.put_own_checks_last();
            }
        }
    }

    /// Gives the simulator's own checks the position after the scenario's expectations, whichever run had them first.
    fn put_own_checks_last(&mut self) {
        let declared = self.expectations.keys().filter(|(_, key)| key.kind().is_declared());
        let end = declared.map(|(position, _)| position + 1).max().unwrap_or(0);
        let place = |((position, key), counts): ((usize, ExpectationKey), ExpectationCounts)| {
            ((if key.kind().is_declared() { position } else { end }, key), counts)
        };
        self.expectations = std::mem::take(&mut self.expectations).into_iter().map(place).collect();
    }

    /// Puts the results of a run into the scenario's order.
    pub(super) fn sort_results(&self, verdict: &mut Verdict) {
        verdict.expected.sort_by_cached_key(|result| {
            let entry =
                self.expectations.keys().find(|(_, key)| *key == result.what && key.kind().is_declared());
            entry.map_or(usize::MAX, |(position, _)| *position)
        });
    }
}
