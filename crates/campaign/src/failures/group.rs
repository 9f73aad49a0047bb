//! Groups failures of the same kind, so that thousands of failing seeds become a short list.
//!
//! Two failures are of the same kind if the same system violates the same property in the same way: the kinds of events
//! on the causal trail are equal. Failures can be added in any order. A group keeps the number of failures and the
//! smallest of them.

use crate::causes::trail::{EXPECTATION, of_expectation, trail};
use crate::failures::capsule::facts;
use crate::failures::finding::{fact_prefix, failure, unmet_expectation};
use crate::shrink::Size;
use crate::why::Story;
use std::collections::BTreeMap;
use whitewater_check::property::Property;
use whitewater_scenario::chance::mix;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::verdict::Verdict;

/// The largest number of groups that are kept for a scenario. If there are more, the last ones in the order of their
/// keys are only counted as failures.
const MOST: usize = 64;

/// The failures of one kind in a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// The path of the scenario file, as the user gave it.
    pub scenario: String,
    /// The system under test.
    pub system: String,
    /// The planted bug, if there is one.
    pub bug: Option<String>,
    /// The violated property. If an outcome was violated, that one; otherwise the first early property.
    pub property: Property,
    /// The kinds of events on the causal trail, latest first, one word each.
    pub trail: Vec<&'static str>,
    /// The number of failing runs.
    pub runs: u64,
    /// The seed of the smallest run: the one with the fewest steps, then the lowest seed.
    pub seed: u64,
    /// The step that shows the violation in that run.
    pub step: u32,
    /// The facts of the finding, as text. Used while there is no capsule.
    pub facts: Vec<String>,
    /// Where the capsule is, if it could be written.
    pub capsule: Option<String>,
    /// The size of the run before and after shrinking, if it was shrunk.
    pub shrunk: Option<Smaller>,
    /// The explanation of the capsule, if there is one.
    pub story: Story,
}

/// The size of a run before and after it was shrunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Smaller {
    /// Before.
    pub from: Size,
    /// After.
    pub to: Size,
    /// The remaining faults, as text. None of them can be left out.
    pub needs: Vec<String>,
}

/// What identifies a group within a scenario.
type Key = (Property, Vec<&'static str>, String, Option<String>);

impl Group {
    /// The file name of the capsule: the property and a hash of eight digits. The hash covers the name of the scenario
    /// and everything that identifies the group, so the name is the same in every campaign.
    #[must_use]
    pub fn file_name(&self, scenario: &str) -> String {
        let bug = self.bug.as_deref().unwrap_or_default();
        let words = [scenario, &self.system, bug].into_iter().chain(self.trail.iter().copied());
        let hash =
            words.fold(0, |hash, word| word.bytes().fold(mix(hash, 1), |hash, byte| mix(hash, byte.into())));
        format!("{}-{:08x}.json", self.property.name().replace('_', "-"), hash as u32)
    }

    /// Makes a group of one run from its verdict. `file` is the path of the scenario, as the user gave it. Returns
    /// `None` if the run found nothing.
    #[must_use]
    pub fn of(file: &str, verdict: &Verdict) -> Option<Self> {
        let finding = failure(verdict)?;
        let trail = match unmet_expectation(verdict) {
            Some(unmet) => of_expectation(unmet.kind()),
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
            facts: facts(&finding),
            capsule: None,
            shrunk: None,
            story: Story::default(),
        })
    }

    /// Returns true if these runs failed only because of an unmet expectation.
    #[must_use]
    pub fn is_unmet_expectation(&self) -> bool {
        self.trail.first() == Some(&EXPECTATION)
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

    /// The size of the smallest run, for comparison.
    fn size(&self) -> (u32, u64) {
        (self.step, self.seed)
    }

    fn key(&self) -> Key {
        (self.property, self.trail.clone(), self.system.clone(), self.bug.clone())
    }
}

/// The groups of failures of one scenario.
#[derive(Clone, Debug, Default)]
pub struct Groups(BTreeMap<Key, Group>);

/// What happens to a failure that is added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// It is the smallest of its group so far.
    Smallest,
    /// A smaller one is known, or there are too many groups.
    Counted,
}

impl Groups {
    /// Returns what would happen to this failure.
    #[must_use]
    pub fn place(&self, other: &Group) -> Place {
        let key = other.key();
        let beyond = || self.0.len() == MOST && self.0.last_key_value().is_some_and(|(last, _)| key > *last);
        match self.0.get(&key) {
            Some(known) if known.size() <= other.size() => Place::Counted,
            None if beyond() => Place::Counted,
            Some(_) | None => Place::Smallest,
        }
    }

    /// Adds a group of failures.
    pub fn add(&mut self, mut other: Group) {
        let place = self.place(&other);
        match (self.0.get_mut(&other.key()), place) {
            (Some(known), Place::Counted) => known.runs += other.runs,
            (Some(known), Place::Smallest) => {
                other.runs += known.runs;
                *known = other;
            }
            (None, Place::Counted) => {}
            (None, Place::Smallest) => {
                self.0.insert(other.key(), other);
                if self.0.len() > MOST {
                    self.0.pop_last();
                }
            }
        }
    }

    /// All groups, by property and then by trail.
    pub fn iter(&self) -> impl Iterator<Item = &Group> {
        self.0.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(trail: usize, seed: u64, step: u32) -> Group {
        let words =
            ["interval", "append_entries", "start", "request", "durable", "message", "election_timeout"];
        Group {
            scenario: "a.json".to_owned(),
            system: "x".to_owned(),
            bug: None,
            property: Property::LogMatching,
            trail: (0..7).filter(|bit| trail >> bit & 1 == 1).map(|bit| words[bit]).collect(),
            runs: 1,
            seed,
            step,
            facts: Vec::new(),
            capsule: None,
            shrunk: None,
            story: Story::default(),
        }
    }

    #[test]
    fn the_smallest_stays_whatever_the_order() {
        let members = [(5, 30), (3, 20), (9, 20), (4, 25)];
        for turn in 0..members.len() {
            let mut groups = Groups::default();
            for (seed, step) in (0..members.len()).map(|n| members[(n + turn) % members.len()]) {
                groups.add(group(1, seed, step));
            }
            let [only] = &groups.iter().collect::<Vec<_>>()[..] else { panic!("one kind") };
            assert_eq!((only.runs, only.seed, only.step), (4, 3, 20));
            assert_eq!(groups.place(&group(1, 3, 20)), Place::Counted);
            assert_eq!(groups.place(&group(1, 2, 20)), Place::Smallest);
        }
    }

    #[test]
    fn of_too_many_kinds_the_same_ones_are_kept_in_any_order() {
        let kept = |order: &mut dyn Iterator<Item = usize>| {
            let mut groups = Groups::default();
            order.for_each(|trail| groups.add(group(trail, 1, 1)));
            groups.iter().map(|group| (group.trail.clone(), group.runs)).collect::<Vec<_>>()
        };
        let up = kept(&mut (0..128).chain(0..128));
        assert_eq!(up.len(), MOST);
        assert!(up.iter().all(|(_, runs)| *runs == 2));
        assert_eq!(kept(&mut (0..128).rev().chain((0..128).rev())), up);
    }

    #[test]
    fn the_name_of_a_capsule_comes_from_its_kind() {
        let name = group(3, 7, 9).file_name("calm");
        let digits = name.strip_prefix("log-matching-").and_then(|rest| rest.strip_suffix(".json")).unwrap();
        assert!(digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()), "{name}");
        assert_eq!(group(3, 8, 1).file_name("calm"), name, "members of one kind share it");
        let other_bug = Group { bug: Some("b".to_owned()), ..group(3, 7, 9) };
        for other in
            [group(1, 7, 9).file_name("calm"), group(3, 7, 9).file_name("swarm"), other_bug.file_name("calm")]
        {
            assert_ne!(other, name);
        }
    }
}
