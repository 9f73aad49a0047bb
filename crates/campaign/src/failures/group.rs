//! Groups failures of the same kind, so that thousands of failing seeds become a short list.
//!
//! Two failures are of the same kind if the same system violates the same property in the same way: the kinds of events
//! on the causal trail are equal. Failures can be added in any order. A group keeps the number of failures and the
//! smallest of them.

use crate::causes::trail::{EXPECTATION_LABEL, expectation_trail, trail};
use crate::failures::capsule::fact_texts;
use crate::failures::finding::{fact_prefix, primary_finding, unmet_expectation};
use crate::shrink::RunSize;
use crate::why::Explanation;
use std::collections::BTreeMap;
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::group::*;

/// The maximum number of groups kept per scenario. Beyond it, the groups with the highest keys are
/// dropped, and their runs are only counted as failures.
const MAX_GROUPS: usize = 64;

/// The failures of one kind in a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureGroup {
    /// The path of the scenario file, as the user gave it.
    pub scenario: String,
    /// The system under test.
    pub system: String,
    /// The planted bug, if there is one.
    pub bug: Option<String>,
    /// The violated safety property if there is one, otherwise the first violated protocol invariant.
    pub property: Property,
    /// The kinds of events on the causal trail, latest first, one word each.
    pub trail: Vec<&'static str>,
    /// The number of failing runs.
    pub runs: u64,
    /// The seed of the smallest run: the one with the fewest steps, then the lowest seed.
    pub seed: u64,
    /// The step at which that run's violation is detected.
    pub step: u32,
    /// The facts of the violation, as text. Shown when there is no capsule.
    pub facts: Vec<String>,
    /// The path of the capsule, if it could be written.
    pub capsule: Option<String>,
    /// The size of the run before and after shrinking, if it was shrunk.
    pub shrunk: Option<ShrinkSummary>,
    /// The explanation of the capsule, if there is one.
    pub story: Explanation,
}

/// The size of a run before and after it was shrunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShrinkSummary {
    /// The size before shrinking.
    pub from: RunSize,
    /// The size after shrinking.
    pub to: RunSize,
    /// The remaining faults, as text. Each of them is needed to reproduce the failure.
    pub needs: Vec<String>,
}

/// What identifies a group within a scenario.
type GroupKey = (Property, Vec<&'static str>, String, Option<String>);

impl FailureGroup {
    /// The file name of the capsule: the property and a hash of eight digits. The hash covers the name of the scenario
    /// and everything that identifies the group, so the name is the same in every campaign.
    #[must_use]
    pub fn file_name(&self, scenario: &str) -> String {
        let bug = self.bug.as_deref().unwrap_or_default();
        let parts = [scenario, &self.system, bug].into_iter().chain(self.trail.iter().copied());
        let hash =
            parts.fold(0, |hash, part| part.bytes().fold(mix(hash, 1), |hash, byte| mix(hash, byte.into())));
        format!("{}-{:08x}.json", self.property.name().replace('_', "-"), hash as u32)
    }

    /// Creates a single-run group from a verdict. `file` is the path of the scenario, as the user gave
    /// it. Returns `None` if the run has no failure.
    #[must_use]
    pub fn from_verdict(file: &str, verdict: &Verdict) -> Option<Self> {
        let finding = primary_finding(verdict)?;
        let trail = match unmet_expectation(verdict) {
            Some(unmet) => expectation_trail(unmet.kind()),
            None => trail(&verdict.trace, &finding),
        };
        Some(Self {
            scenario: file.to_owned(),
            system: verdict.system.clone(),
            bug: verdict.bug.clone(),
            property: finding.property,
            trail,
            runs: 1,
            seed: verdict.seed,
            step: finding.at.step,
            facts: fact_texts(&finding),
            capsule: None,
            shrunk: None,
            story: Explanation::default(),
        })
    }

    /// Returns true if these runs failed only because of an unmet expectation.
    #[must_use]
    pub fn is_unmet_expectation(&self) -> bool {
        self.trail.first() == Some(&EXPECTATION_LABEL)
    }

    /// Returns true if this group shows that the expectation with this text was not met.
    #[must_use]
    pub fn covers(&self, expectation: &str) -> bool {
        match self.is_unmet_expectation() {
            true => self.facts.iter().any(|fact| fact.starts_with(&fact_prefix(expectation))),
            false => {
                self.property == Property::Progress
                    && ExpectationKind::of(expectation) == ExpectationKind::Recovery
            }
        }
    }

    /// Orders runs by size: fewest steps first, then lowest seed.
    fn size_key(&self) -> (u32, u64) {
        (self.step, self.seed)
    }

    fn key(&self) -> GroupKey {
        (self.property, self.trail.clone(), self.system.clone(), self.bug.clone())
    }
}

/// The groups of failures of one scenario.
#[derive(Clone, Debug, Default)]
pub struct FailureGroups(BTreeMap<GroupKey, FailureGroup>);

/// Whether a new failure becomes the representative of its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// It is the smallest of its group so far.
    Smallest,
    /// The failure is only counted: a smaller one is known, or there are too many groups.
    Counted,
}

impl FailureGroups {
    /// Returns whether adding this failure would make it the representative of its group.
    #[must_use]
    pub fn placement(&self, group: &FailureGroup) -> Placement {
        let key = group.key();
        let exceeds_limit =
            || self.0.len() == MAX_GROUPS && self.0.last_key_value().is_some_and(|(last, _)| key > *last);
        match self.0.get(&key) {
            Some(existing) if existing.size_key() <= group.size_key() => Placement::Counted,
            None if exceeds_limit() => Placement::Counted,
            Some(_) | None => Placement::Smallest,
        }
    }

    /// Adds a group of failures.
    pub fn add(&mut self, mut group: FailureGroup) {
        let placement = self.placement(&group);
        match (self.0.get_mut(&group.key()), placement) {
            (Some(existing), Placement::Counted) => existing.runs += group.runs,
            (Some(existing), Placement::Smallest) => {
                group.runs += existing.runs;
                *existing = group;
            }
            (None, Placement::Counted) => {}
            (None, Placement::Smallest) => {
                self.0.insert(group.key(), group);
                if self.0.len() > MAX_GROUPS {
                    self.0.pop_last();
                }
            }
        }
    }

    /// All groups, by property and then by trail.
    pub fn iter(&self) -> impl Iterator<Item = &FailureGroup> {
        self.0.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(trail_bits: usize, seed: u64, step: u32) -> FailureGroup {
        let event_kinds =
            ["interval", "append_entries", "start", "request", "durable", "message", "election_timeout"];
        FailureGroup {
            scenario: "a.json".to_owned(),
            system: "x".to_owned(),
            bug: None,
            property: Property::LogMatching,
            trail: (0..7).filter(|bit| trail_bits >> bit & 1 == 1).map(|bit| event_kinds[bit]).collect(),
            runs: 1,
            seed,
            step,
            facts: Vec::new(),
            capsule: None,
            shrunk: None,
            story: Explanation::default(),
        }
    }

    #[test]
    fn group_keeps_smallest_failure_in_any_insertion_order() {
        let members = [(5, 30), (3, 20), (9, 20), (4, 25)];
        for rotation in 0..members.len() {
            let mut groups = FailureGroups::default();
            for (seed, step) in (0..members.len()).map(|n| members[(n + rotation) % members.len()]) {
                groups.add(group(1, seed, step));
            }
            let [only_group] = &groups.iter().collect::<Vec<_>>()[..] else { panic!("one kind") };
            assert_eq!((only_group.runs, only_group.seed, only_group.step), (4, 3, 20));
            assert_eq!(groups.placement(&group(1, 3, 20)), Placement::Counted);
            assert_eq!(groups.placement(&group(1, 2, 20)), Placement::Smallest);
        }
    }

    #[test]
    fn group_limit_keeps_same_groups_in_any_insertion_order() {
        let kept_groups = |order: &mut dyn Iterator<Item = usize>| {
            let mut groups = FailureGroups::default();
            order.for_each(|trail| groups.add(group(trail, 1, 1)));
            groups.iter().map(|group| (group.trail.clone(), group.runs)).collect::<Vec<_>>()
        };
        let ascending = kept_groups(&mut (0..128).chain(0..128));
        assert_eq!(ascending.len(), MAX_GROUPS);
        assert!(ascending.iter().all(|(_, runs)| *runs == 2));
        assert_eq!(kept_groups(&mut (0..128).rev().chain((0..128).rev())), ascending);
    }

    #[test]
    fn capsule_file_name_depends_on_group_key_not_on_seed() {
        let name = group(3, 7, 9).file_name("calm");
        let digits = name.strip_prefix("log-matching-").and_then(|rest| rest.strip_suffix(".json")).unwrap();
        assert!(digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()), "{name}");
        assert_eq!(group(3, 8, 1).file_name("calm"), name, "members of one kind share it");
        let other_bug = FailureGroup { bug: Some("b".to_owned()), ..group(3, 7, 9) };
        for other in
            [group(1, 7, 9).file_name("calm"), group(3, 7, 9).file_name("swarm"), other_bug.file_name("calm")]
        {
            assert_ne!(other, name);
        }
    }
}
