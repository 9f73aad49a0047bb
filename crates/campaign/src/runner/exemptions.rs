//! Passes a scenario's exemptions (waived properties and known failures) to its runners, and counts
//! the failure causes that the runners report.

use crate::jobs::batch::Batch;
use crate::runner::uncaught_errors::UncaughtErrorCounts;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use whitewater_check::departures::Departures;
use whitewater_check::exemptions::{Cause, ExemptionSource, Exemptions, Waiver};
use whitewater_check::exercised::ExercisedChecks;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_check::types::NodeId;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::UncaughtErrors;
use whitewater_sim::run::Runner;
use whitewater_sim::verdict::{Outcome, RunDetails, Verdict, is_unmet_cause};

/// The maximum number of distinct failure causes kept that match no known failure. A limit is needed
/// because a panic message, and so the cause, can differ in every run.
const MAX_NEW_FAILURE_CAUSES: usize = 256;

impl Batch<'_> {
    /// Creates a runner that applies the scenario's waivers and known failures.
    #[must_use]
    pub fn new_runner(&self) -> Box<dyn Runner> {
        let mut runner = (self.runner)();
        runner.exempt(self.scenario.exemptions());
        runner.limit_ladders();
        runner
    }

    /// The properties that the system under test declares as waived, which means not checked.
    #[must_use]
    pub fn system_waivers(&self) -> Exemptions {
        let runner = (self.runner)();
        let to_waiver = |&property: &Property| {
            Waiver::new(
                property.name(),
                runner.waiver_reason(property).unwrap_or_default(),
                ExemptionSource::System,
            )
            .ok()
        };
        Exemptions::new(runner.waives().iter().filter_map(to_waiver), [])
    }

    /// The waived properties and known failures of the scenario, combined with the system's waivers.
    #[must_use]
    pub fn exemptions(&self) -> Exemptions {
        self.scenario.exemptions().union(&self.system_waivers())
    }
}

/// The number of runs that failed with one cause, and an example of such a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CauseOccurrences {
    /// The number of runs that failed with this cause. 0 if the cause was only seen when replaying a
    /// saved failure.
    pub runs: u64,
    /// The lowest seed that failed with this cause, and the name of that seed's scenario.
    pub example: Option<(u64, String)>,
    /// For a departure from figure 2, the node and the step that show it in the example.
    pub place: Option<(NodeId, u32)>,
}

impl CauseOccurrences {
    /// Creates the count for one failure cause. `example_run` is a seed and its scenario's name.
    #[must_use]
    pub fn new(runs: u64, example_run: Option<(u64, String)>) -> Self {
        Self { runs, example: example_run, place: None }
    }

    fn merge(&mut self, other: &Self) {
        self.runs = self.runs.saturating_add(other.runs);
        // Keep the lowest seed, so that the example does not depend on the order of the merges.
        if other.example.is_some()
            && (self.example.is_none() || (&other.example, other.place) < (&self.example, self.place))
        {
            self.example.clone_from(&other.example);
            self.place = other.place;
        }
    }
}

/// The causes of the failures in many runs. The order in which runs are added does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CauseCounts {
    /// The causes that matched a known failure.
    pub known: BTreeMap<Cause, CauseOccurrences>,
    /// The failure causes that match no known failure, including causes from replayed saved failures.
    /// Only the 256 that sort first are kept.
    pub new: BTreeMap<Cause, CauseOccurrences>,
    /// The failures that the old release of an upgrade test has alone.
    pub old_release: BTreeMap<Cause, CauseOccurrences>,
    /// The number of runs that one of those has ended: a safety violation, a panic or a stall.
    pub ended_by_old_release: u64,
    /// The number of runs that had known failures, or those of the old release, and no others.
    pub known_runs: u64,
    /// The optional checks (those that not every system supports) that at least one run performed.
    /// `None` if unknown.
    pub exercised: Option<ExercisedChecks>,
    /// The runs that could not run a recovery stage or a liveness probe (a retry of an unfinished
    /// request on the recovered cluster), keyed by the reason.
    pub omitted_probes: BTreeMap<String, CauseOccurrences>,
    /// The runs in which a node departed from figure 2 without failing, keyed by the departure's name.
    pub departures: BTreeMap<String, CauseOccurrences>,
    /// The exceptions that the nodes survived.
    pub uncaught_errors: Option<UncaughtErrorCounts>,
    /// For each cause of a liveness failure, the known-failure entries that name the same failure in an
    /// earlier release's format. Filled only while the list of known failures is being recorded.
    pub replaces: BTreeMap<Cause, BTreeSet<Cause>>,
    /// The number of a cluster's runs with each known failure, by the name of their scenario.
    pub by_scenario: BTreeMap<(String, Cause), u64>,
}

impl CauseCounts {
    /// Registers a failure cause that was seen when replaying a saved failure. No run is counted.
    pub fn add_saved(&mut self, cause: Cause) {
        self.new.entry(cause).or_default();
    }

    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: &Self) {
        for (own_counts, other_counts) in [
            (&mut self.known, &other.known),
            (&mut self.new, &other.new),
            (&mut self.old_release, &other.old_release),
        ] {
            other_counts.iter().for_each(|(cause, occurrences)| {
                own_counts.entry(cause.clone()).or_default().merge(occurrences)
            });
        }
        self.known_runs = self.known_runs.saturating_add(other.known_runs);
        self.ended_by_old_release = self.ended_by_old_release.saturating_add(other.ended_by_old_release);
        self.add_exercised_checks(other.exercised);
        for (reason, occurrences) in &other.omitted_probes {
            self.omitted_probes.entry(reason.clone()).or_default().merge(occurrences);
        }
        for (name, occurrences) in &other.departures {
            self.departures.entry(name.clone()).or_default().merge(occurrences);
        }
        if let Some(errors) = other.uncaught_errors.clone() {
            errors.add_to(&mut self.uncaught_errors);
        }
        for (cause, legacy_stall_causes) in &other.replaces {
            self.replaces.entry(cause.clone()).or_default().extend(legacy_stall_causes.iter().cloned());
        }
        for (key, runs) in &other.by_scenario {
            *self.by_scenario.entry(key.clone()).or_default() += runs;
        }
        self.evict_excess_causes();
    }

    fn add_exercised_checks(&mut self, exercised_checks: Option<ExercisedChecks>) {
        exercised_checks.into_iter().for_each(|checks| self.exercised.get_or_insert_default().merge(checks));
    }

    /// Records that the run's stall causes in the current format supersede its stall causes in the legacy
    /// format. A legacy cause ends with the scenario name, and occurs only if the known-failures list has
    /// such an entry from an earlier release.
    fn map_legacy_stall_causes(&mut self, scenario: &Scenario, causes: &[Cause]) {
        // An unmet scenario expectation is also reported under the `progress` property, but is not a
        // liveness failure.
        let is_stall = |cause: &&Cause| cause.property() == Property::Progress && !is_unmet_cause(cause);
        let scenario_suffix = format!(" in {}", scenario.name());
        let (legacy_causes, current_causes): (Vec<_>, Vec<_>) =
            causes.iter().filter(is_stall).partition(|cause| cause.text().ends_with(&scenario_suffix));
        for cause in current_causes.into_iter().filter(|_| !legacy_causes.is_empty()) {
            self.replaces.entry(cause.clone()).or_default().extend(legacy_causes.iter().copied().cloned());
        }
    }

    fn evict_excess_causes(&mut self) {
        while self.new.len() > MAX_NEW_FAILURE_CAUSES {
            // When there are too many distinct failure causes, drop the one that sorts last, not the
            // oldest, so that the result does not depend on the order of the runs.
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

    /// Counts a run.
    pub(crate) fn add(&self, scenario: &Scenario, verdict: &Verdict) {
        let RunDetails { causes, departures, uncaught_errors, exercised_checks, releases, .. } =
            &verdict.details;
        let old_causes = releases.as_ref().map_or(&[][..], |releases| &releases.old_release_causes);
        let has_causes = !causes.is_empty() || !old_causes.is_empty();
        let mut counts = self.lock();
        counts.add_exercised_checks(*exercised_checks);
        if let Some(UncaughtErrors { count, first }) = uncaught_errors.clone() {
            UncaughtErrorCounts {
                count,
                runs: 1,
                seed: verdict.seed,
                scenario: scenario.name().to_owned(),
                first,
            }
            .add_to(&mut counts.uncaught_errors);
        }
        let liveness_skip_reason = verdict.omitted_probe();
        // Most runs have nothing more to record, and need not copy their scenario's name.
        if !has_causes && liveness_skip_reason.is_none() && *departures == Departures::default() {
            return;
        }
        let occurrence = CauseOccurrences::new(1, Some((verdict.seed, scenario.name().to_owned())));
        if let Some(reason) = liveness_skip_reason {
            counts.omitted_probes.entry(reason.to_owned()).or_default().merge(&occurrence);
        }
        for (departure, at) in departures.iter() {
            let occurrence = CauseOccurrences { place: Some((at.node, at.step)), ..occurrence.clone() };
            counts.departures.entry(departure.name().to_owned()).or_default().merge(&occurrence);
        }
        if scenario.exemptions().accepts_all_causes() {
            counts.map_legacy_stall_causes(scenario, causes);
        }
        for cause in causes.iter().filter(|cause| scenario.exemptions().is_known(cause)) {
            *counts.by_scenario.entry((scenario.name().to_owned(), cause.clone())).or_default() += 1;
        }
        // If a run has failure causes but still passes, all of those causes are known failures.
        counts.known_runs += u64::from(has_causes && verdict.outcome() == Outcome::Held);
        if old_causes.iter().any(|cause| cause.property().class() == PropertyClass::Outcome) {
            counts.ended_by_old_release += 1;
        }
        for cause in old_causes {
            counts.old_release.entry(cause.clone()).or_default().merge(&occurrence);
        }
        for cause in causes {
            let counts_by_cause =
                if scenario.exemptions().is_known(cause) { &mut counts.known } else { &mut counts.new };
            counts_by_cause.entry(cause.clone()).or_default().merge(&occurrence);
        }
        counts.evict_excess_causes();
    }

    fn lock(&self) -> MutexGuard<'_, CauseCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
