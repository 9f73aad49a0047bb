//! Groups failures of the same kind, so that thousands of failing seeds become a short list.
//!
//! Two failures are of the same kind if the same system violates the same property, and the chains of
//! events that caused the violations have the same kinds of events. Failures can be added in any order.
//! A group keeps its number of failing runs and its shortest run.

use crate::causes::trail::{UNMET_EXPECTATION_LABEL, expectation_labels, trail};
use crate::failures::capsule::violation_messages;
use crate::failures::finding::{failure_to_report, unmet_expectation};
use crate::shrink::FailingRunSize;
use crate::why::Explanation;
use std::collections::BTreeMap;
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Verdict};

/// The maximum number of failure groups kept per scenario. Beyond this limit, the groups whose keys
/// sort last are dropped, and their runs count only toward the total number of failures.
const MAX_GROUPS_PER_SCENARIO: usize = 64;

/// The failures of one kind in a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureGroup {
    /// The path of the scenario file, as the user gave it.
    pub scenario: String,
    /// The system under test.
    pub system: String,
    /// The bug that was deliberately injected into the system, if any.
    pub bug: Option<String>,
    /// The violated safety property if there is one, otherwise the first violated protocol invariant
    /// (an internal rule of Raft).
    pub property: Property,
    /// The kinds of the events in the causal chain that led to the violation, latest first.
    pub trail: Vec<&'static str>,
    /// The number of failing runs.
    pub runs: u64,
    /// The seed of the smallest run: the one with the fewest steps, then the lowest seed.
    pub seed: u64,
    /// The step at which the violation is detected in the group's shortest run.
    pub step: u32,
    /// The checker's messages that describe the violation. Reports show them if the run was not saved
    /// to a file.
    pub facts: Vec<String>,
    /// The unmet expectations among the facts.
    pub unmet: Vec<ExpectationResult>,
    /// The path of the capsule (saved failing run), if the file could be written.
    pub capsule: Option<String>,
    /// The size of the run before and after shrinking, if it was shrunk.
    pub shrunk: Option<ShrinkSummary>,
    /// The explanation of why the saved run fails. Empty if there is none.
    pub explanation: Explanation,
}

/// The size of a run before and after it was shrunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShrinkSummary {
    /// The size before shrinking.
    pub from: FailingRunSize,
    /// The size after shrinking.
    pub to: FailingRunSize,
    /// The remaining faults, as text. Each of them is needed to reproduce the failure.
    pub needs: Vec<String>,
}

/// Identifies a failure group within a scenario: the violated property, the kinds of events that led
/// to the violation, the system and the injected bug.
type GroupKey = (Property, Vec<&'static str>, String, Option<String>);

impl FailureGroup {
    /// The file name for the group's capsule (saved failing run): the violated property, or `expectation`, and a hash of
    /// eight hex digits. The hash covers the scenario name, system, bug and causal event kinds, so the
    /// name is the same in every campaign.
    #[must_use]
    pub fn file_name(&self, scenario_name: &str) -> String {
        let bug = self.bug.as_deref().unwrap_or_default();
        let hashed_strings = [scenario_name, &self.system, bug].into_iter().chain(self.trail.iter().copied());
        let hash = hashed_strings
            .fold(0, |hash, text| text.bytes().fold(mix(hash, 1), |hash, byte| mix(hash, byte.into())));
        format!("{}-{:08x}.json", self.name().replace('_', "-"), hash as u32)
    }

    /// The name of the violated property, or `expectation` if the runs only miss one of the scenario's.
    #[must_use]
    pub fn name(&self) -> &'static str {
        let is_expectation = self.unmet.first().is_some_and(|result| result.kind().is_declared());
        if is_expectation { "expectation" } else { self.property.name() }
    }

    /// Creates a single-run group from a verdict. `scenario_path` is the path of the scenario, as the user gave
    /// it. Returns `None` if the run has no failure.
    #[must_use]
    pub fn from_verdict(scenario_path: &str, verdict: &Verdict) -> Option<Self> {
        let failure = failure_to_report(verdict)?;
        let cause_labels = match unmet_expectation(verdict) {
            Some(unmet_result) => expectation_labels(unmet_result.kind()),
            None => trail(&verdict.trace, &failure),
        };
        Some(Self {
            scenario: scenario_path.to_owned(),
            system: verdict.system.clone(),
            bug: verdict.bug.clone(),
            property: failure.property,
            trail: cause_labels,
            runs: 1,
            seed: verdict.seed,
            step: failure.at.step,
            facts: violation_messages(&failure),
            unmet: verdict
                .unmet_except_stall()
                .filter(|_| unmet_expectation(verdict).is_some())
                .cloned()
                .collect(),
            capsule: None,
            shrunk: None,
            explanation: Explanation::default(),
        })
    }

    /// Returns true if the runs in this group failed only because of an unmet expectation.
    #[must_use]
    pub fn is_unmet_expectation(&self) -> bool {
        self.trail.first() == Some(&UNMET_EXPECTATION_LABEL)
    }

    /// Returns true if this group shows that the expectation was not met.
    #[must_use]
    pub fn reports_unmet_expectation(&self, key: &ExpectationKey) -> bool {
        match self.is_unmet_expectation() {
            true => self.unmet.iter().any(|result| result.what == *key),
            false => self.property == Property::Progress && key.kind() == ExpectationKind::Recovery,
        }
    }

    /// Orders runs by size: fewest steps first, then lowest seed.
    fn steps_and_seed(&self) -> (u32, u64) {
        (self.step, self.seed)
    }

    fn key(&self) -> GroupKey {
        (self.property, self.trail.clone(), self.system.clone(), self.bug.clone())
    }
}

/// The groups of failures of one scenario.
#[derive(Clone, Debug, Default)]
pub struct FailureGroups(BTreeMap<GroupKey, FailureGroup>);

/// Whether a new failing run replaces the example run that is kept for its group of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExampleDecision {
    /// The failure is the shortest run of its group so far, and becomes the group's example.
    Smallest,
    /// The failure does not become an example: its group has a shorter run, or there are too many groups.
    Counted,
}

impl FailureGroups {
    /// Returns whether this failure, if added, would become the example run of its group.
    #[must_use]
    pub fn decide_example(&self, group: &FailureGroup) -> ExampleDecision {
        let key = group.key();
        let exceeds_group_limit = || {
            self.0.len() == MAX_GROUPS_PER_SCENARIO
                && self.0.last_key_value().is_some_and(|(highest_key, _)| key > *highest_key)
        };
        match self.0.get(&key) {
            Some(existing_group) if existing_group.steps_and_seed() <= group.steps_and_seed() => {
                ExampleDecision::Counted
            }
            None if exceeds_group_limit() => ExampleDecision::Counted,
            Some(_) | None => ExampleDecision::Smallest,
        }
    }

    /// Adds a group of failures.
    pub fn add(&mut self, mut group: FailureGroup) {
        let decision = self.decide_example(&group);
        match (self.0.get_mut(&group.key()), decision) {
            (Some(existing_group), ExampleDecision::Counted) => existing_group.runs += group.runs,
            (Some(existing_group), ExampleDecision::Smallest) => {
                group.runs += existing_group.runs;
                *existing_group = group;
            }
            (None, ExampleDecision::Counted) => {}
            (None, ExampleDecision::Smallest) => {
                self.0.insert(group.key(), group);
                if self.0.len() > MAX_GROUPS_PER_SCENARIO {
                    self.0.pop_last();
                }
            }
        }
    }

    /// Iterates over all failure groups, ordered by violated property and then by causal event kinds.
    pub fn iter(&self) -> impl Iterator<Item = &FailureGroup> {
        self.0.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn single_run_group(event_kind_mask: usize, seed: u64, step: u32) -> FailureGroup {
        let event_kinds =
            ["interval", "append_entries", "start", "request", "durable", "message", "election_timeout"];
        FailureGroup {
            scenario: "a.json".to_owned(),
            system: "x".to_owned(),
            bug: None,
            property: Property::LogMatching,
            trail: (0..7).filter(|bit| event_kind_mask >> bit & 1 == 1).map(|bit| event_kinds[bit]).collect(),
            runs: 1,
            seed,
            step,
            facts: Vec::new(),
            unmet: Vec::new(),
            capsule: None,
            shrunk: None,
            explanation: Explanation::default(),
        }
    }

    #[test]
    fn failure_group_keeps_its_shortest_run_regardless_of_insertion_order() {
        let seeds_and_steps = [(5, 30), (3, 20), (9, 20), (4, 25)];
        for rotation in 0..seeds_and_steps.len() {
            let mut groups = FailureGroups::default();
            for (seed, step) in
                (0..seeds_and_steps.len()).map(|n| seeds_and_steps[(n + rotation) % seeds_and_steps.len()])
            {
                groups.add(single_run_group(1, seed, step));
            }
            let [only_group] = &groups.iter().collect::<Vec<_>>()[..] else { panic!("one kind") };
            assert_eq!((only_group.runs, only_group.seed, only_group.step), (4, 3, 20));
            assert_eq!(groups.decide_example(&single_run_group(1, 3, 20)), ExampleDecision::Counted);
            assert_eq!(groups.decide_example(&single_run_group(1, 2, 20)), ExampleDecision::Smallest);
        }
    }

    #[test]
    fn groups_kept_at_the_size_limit_do_not_depend_on_insertion_order() {
        let groups_after_adding = |insertion_order: &mut dyn Iterator<Item = usize>| {
            let mut groups = FailureGroups::default();
            insertion_order.for_each(|event_kind_mask| groups.add(single_run_group(event_kind_mask, 1, 1)));
            groups.iter().map(|group| (group.trail.clone(), group.runs)).collect::<Vec<_>>()
        };
        let groups_when_ascending = groups_after_adding(&mut (0..128).chain(0..128));
        assert_eq!(groups_when_ascending.len(), MAX_GROUPS_PER_SCENARIO);
        assert!(groups_when_ascending.iter().all(|(_, run_count)| *run_count == 2));
        assert_eq!(groups_after_adding(&mut (0..128).rev().chain((0..128).rev())), groups_when_ascending);
    }

    #[test]
    fn saved_failure_file_name_depends_on_failure_kind_not_on_seed() {
        let file_name = single_run_group(3, 7, 9).file_name("calm");
        let hash_digits = file_name
            .strip_prefix("log-matching-")
            .and_then(|after_prefix| after_prefix.strip_suffix(".json"))
            .unwrap();
        assert!(
            hash_digits.len() == 8 && hash_digits.bytes().all(|byte| byte.is_ascii_hexdigit()),
            "{file_name}"
        );
        assert_eq!(single_run_group(3, 8, 1).file_name("calm"), file_name, "members of one kind share it");
        let other_bug_group = FailureGroup { bug: Some("b".to_owned()), ..single_run_group(3, 7, 9) };
        for other_name in [
            single_run_group(1, 7, 9).file_name("calm"),
            single_run_group(3, 7, 9).file_name("swarm"),
            other_bug_group.file_name("calm"),
        ] {
            assert_ne!(other_name, file_name);
        }
    }
}
