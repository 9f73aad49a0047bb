//! Passes a scenario's waivers and known failures to its runners, and counts the causes that they report.

use crate::jobs::batch::Batch;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use whitewater_check::exemptions::{Cause, Exemptions, Source, Waiver};
use whitewater_check::internal::exercised::Exercised;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Runner;
use whitewater_sim::verdict::{Outcome, Verdict};

/// The maximum number of new causes kept, because a panic message can differ in every run.
const MAX_NEW_CAUSES: usize = 256;

impl Batch<'_> {
    /// Creates a runner that applies the scenario's waivers and known failures.
    #[must_use]
    pub fn new_runner(&self) -> Box<dyn Runner> {
        let mut runner = (self.runner)();
        runner.exempt(self.scenario.exemptions());
        runner
    }

    /// The waivers that the system declares.
    #[must_use]
    pub fn system_waivers(&self) -> Exemptions {
        let runner = (self.runner)();
        let waiver = |&property: &Property| {
            Waiver::new(property.name(), runner.waiver_reason(property).unwrap_or_default(), Source::System)
                .ok()
        };
        Exemptions::new(runner.waives().iter().filter_map(waiver), [])
    }

    /// The exemptions of the scenario and of the system.
    #[must_use]
    pub fn exemptions(&self) -> Exemptions {
        self.scenario.exemptions().union(&self.system_waivers())
    }
}

/// How often a cause occurred.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Occurrences {
    /// The number of runs. 0 if only a saved failure has the cause.
    pub runs: u64,
    /// The lowest seed, and the name of its scenario.
    pub example: Option<(u64, String)>,
}

impl Occurrences {
    /// Creates a count.
    #[must_use]
    pub fn new(runs: u64, example: Option<(u64, String)>) -> Self {
        Self { runs, example }
    }

    fn merge(&mut self, other: &Self) {
        self.runs = self.runs.saturating_add(other.runs);
        // Keep the lowest seed, so that the example does not depend on the order of the merges.
        self.example = self.example.take().into_iter().chain(other.example.clone()).min();
    }
}

/// The causes of the failures in many runs. The order in which runs are added does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CauseCounts {
    /// The causes that matched a known failure.
    pub known: BTreeMap<Cause, Occurrences>,
    /// The other causes, including those of saved failures. Only the 256 that sort first are kept.
    pub new: BTreeMap<Cause, Occurrences>,
    /// The number of runs that had known failures and no others.
    pub known_runs: u64,
    /// The optional checks that were exercised in any run. `None` if unknown.
    #[doc(hidden)]
    pub exercised: Option<Exercised>,
    /// The runs that omitted a liveness stage or probe, by the reason.
    #[doc(hidden)]
    pub omitted_probes: BTreeMap<String, Occurrences>,
    /// While recording known failures: maps a stall's cause to the listed symptoms that it replaces.
    #[doc(hidden)]
    pub replaces: BTreeMap<Cause, BTreeSet<Cause>>,
}

impl CauseCounts {
    /// Adds a cause that a saved failure has reproduced.
    pub fn add_saved(&mut self, cause: Cause) {
        self.new.entry(cause).or_default();
    }

    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: &Self) {
        for (target, source) in [(&mut self.known, &other.known), (&mut self.new, &other.new)] {
            source.iter().for_each(|(cause, count)| target.entry(cause.clone()).or_default().merge(count));
        }
        self.known_runs = self.known_runs.saturating_add(other.known_runs);
        self.add_exercised(other.exercised);
        for (reason, count) in &other.omitted_probes {
            self.omitted_probes.entry(reason.clone()).or_default().merge(count);
        }
        for (cause, replaced) in &other.replaces {
            self.replaces.entry(cause.clone()).or_default().extend(replaced.iter().cloned());
        }
        self.truncate();
    }

    fn add_exercised(&mut self, exercised: Option<Exercised>) {
        exercised.into_iter().for_each(|other| self.exercised.get_or_insert_default().merge(other));
    }

    /// Records which legacy stall causes the run's other stall causes replace. A stall cause names its
    /// scenario only if a known-failures entry from an earlier release lists it that way.
    fn record_replacements(&mut self, scenario: &Scenario, causes: &[Cause]) {
        // Unmet expectations are filed under `progress` too, but are not stalls.
        let is_stall =
            |cause: &&Cause| cause.property() == Property::Progress && !cause.text().starts_with("unmet `");
        let suffix = format!(" in {}", scenario.name());
        let (legacy, current): (Vec<_>, Vec<_>) =
            causes.iter().filter(is_stall).partition(|cause| cause.text().ends_with(&suffix));
        for cause in current.into_iter().filter(|_| !legacy.is_empty()) {
            self.replaces.entry(cause.clone()).or_default().extend(legacy.iter().copied().cloned());
        }
    }

    fn truncate(&mut self) {
        while self.new.len() > MAX_NEW_CAUSES {
            // Evict by sort order, not by age, so that the same causes remain in any order of runs.
            self.new.pop_last();
        }
    }
}

/// A shared handle to the [`CauseCounts`] of a running campaign.
#[derive(Clone, Debug, Default)]
pub struct CauseLog(Arc<Mutex<CauseCounts>>);

impl CauseLog {
    /// The counts so far.
    #[must_use]
    pub fn counts(&self) -> CauseCounts {
        self.lock().clone()
    }

    /// Adds the causes of a run, and the reason for a liveness probe that it omitted.
    pub(crate) fn add(&self, scenario: &Scenario, verdict: &Verdict, causes: Vec<Cause>) {
        let omitted = verdict.omitted_probe();
        // Most runs have nothing to record, and need not take the lock that all threads share.
        if causes.is_empty() && omitted.is_none() {
            return;
        }
        let occurrence = Occurrences::new(1, Some((verdict.seed, scenario.name().to_owned())));
        let mut counts = self.lock();
        if let Some(reason) = omitted {
            counts.omitted_probes.entry(reason.to_owned()).or_default().merge(&occurrence);
        }
        if scenario.exemptions().accepts_all() {
            counts.record_replacements(scenario, &causes);
        }
        // A run that has causes and still passes had only known failures.
        counts.known_runs += u64::from(!causes.is_empty() && verdict.outcome() == Outcome::Held);
        for cause in causes {
            let by_cause =
                if scenario.exemptions().is_known(&cause) { &mut counts.known } else { &mut counts.new };
            by_cause.entry(cause).or_default().merge(&occurrence);
        }
        counts.truncate();
    }

    /// Adds the optional checks that a run exercised.
    pub(crate) fn add_exercised(&self, exercised: Option<Exercised>) {
        self.lock().add_exercised(exercised);
    }

    fn lock(&self) -> MutexGuard<'_, CauseCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
