//! Decides with control runs whether the upgrade matters to a failure, or one release has it alone.
//!
//! A control run has the same seed, faults and restarts, but one release stands in for both. If only the old release
//! fails alone, the new one has fixed that bug, and the failure is accepted like a known one. Two releases that differ
//! in a single timeout take different courses, so the same seed often misses the old release's bug. A survey of
//! other seeds then decides.

use crate::jobs::batch::Batch;
use crate::seed::{PreparedSeed, SeedRequest, SeedRun};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::plan::{Plan, Release};
use whitewater_sim::releases::ControlResult;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::verdict::{Verdict, unmet_cause};

/// The number of seeds in a survey. It does not grow with the budget, so that a seed has one result in every command.
const SURVEY_SEEDS: u64 = 128;

/// The number of runs that had each cause.
type Survey = BTreeMap<Cause, u64>;

thread_local! {
    /// The surveys by the text of their scenario, and by the release that ran alone, if any. Each thread has its
    /// own, because a thread that is cancelled leaves incomplete ones.
    static SURVEYS: RefCell<BTreeMap<(String, Option<Release>), Survey>> = const { RefCell::new(BTreeMap::new()) };
}

/// Returns true if the result of a run is not final without its control runs.
pub(crate) fn needs_controls(verdict: &Verdict, exemptions: &Exemptions) -> bool {
    verdict.details.releases.is_some()
        && verdict.details.causes.iter().any(|cause| !exemptions.is_listed(cause))
}

/// Runs a seed with two releases. It is repeated until all failures that belong to the old release are accepted, because
/// those can hide others.
pub(super) fn run_with_controls(
    runner: &mut dyn Runner,
    batch: &Batch<'_>,
    seed: u64,
    SeedRequest { settings, keep, capsule, observer }: SeedRequest<'_>,
) -> Result<SeedRun, Unsupported> {
    assert!(observer.is_none(), "an observer sees only one run");
    let exemptions = batch.scenario.exemptions();
    let mut old_causes: Vec<Cause> = Vec::new();
    loop {
        let prepared_seed = PreparedSeed::new(batch, seed).accepting(old_causes.clone());
        let mut run = prepared_seed.run(runner, SeedRequest { settings, keep, capsule, observer: None })?;
        let verdict = &mut run.verdict;
        let accepted =
            Vec::from_iter(verdict.details.causes.extract_if(.., |cause| old_causes.contains(cause)));
        let mut control = None;
        if needs_controls(verdict, exemptions) {
            let controls = Controls::run(runner, batch, seed, &settings)?;
            let found = controls.old_release_causes(runner, verdict, &accepted)?;
            if !found.is_empty() {
                old_causes.extend(found);
                continue;
            }
            control = Some(controls.result(verdict));
        }
        let releases = verdict.details.releases.as_mut().expect("the plan has two releases");
        (releases.old_release_causes, releases.control) = (accepted, control);
        return Ok(run);
    }
}

/// The control runs of one seed.
struct Controls<'a> {
    batch: &'a Batch<'a>,
    settings: Settings,
    old_alone: Vec<Cause>,
    new_alone: Vec<Cause>,
    /// Whether the two runs differ. If not, only their meeting can have changed the course of the mixed run.
    releases_differ: bool,
}

impl<'a> Controls<'a> {
    fn run(
        runner: &mut dyn Runner,
        batch: &'a Batch<'a>,
        seed: u64,
        settings: &Settings,
    ) -> Result<Self, Unsupported> {
        let settings = Settings { judge: settings.judge, ..Settings::default() };
        runner.exempt(batch.scenario.exemptions());
        let old_alone = run_on(runner, batch.plan(seed), Some(Release::Old), &settings)?;
        let new_alone = run_on(runner, batch.plan(seed), Some(Release::New), &settings)?;
        Ok(Self {
            batch,
            settings,
            releases_differ: old_alone.digest != new_alone.digest,
            old_alone: old_alone.details.causes,
            new_alone: new_alone.details.causes,
        })
    }

    fn unlisted_causes<'v>(&self, verdict: &'v Verdict) -> impl Iterator<Item = &'v Cause> {
        verdict.details.causes.iter().filter(|cause| !self.batch.scenario.exemptions().is_listed(cause))
    }

    fn result(&self, verdict: &Verdict) -> ControlResult {
        let causes = Vec::from_iter(self.unlisted_causes(verdict));
        if causes.iter().any(|cause| !self.old_alone.contains(cause) && !self.new_alone.contains(cause)) {
            ControlResult::UpgradeMatters
        } else if causes.iter().any(|cause| self.new_alone.contains(cause)) {
            ControlResult::FailsAlone(Release::New)
        } else {
            ControlResult::FailsAlone(Release::Old)
        }
    }

    /// The causes of `verdict` that belong to the old release. `accepted` has those of the run that are known to.
    fn old_release_causes(
        &self,
        runner: &mut dyn Runner,
        verdict: &Verdict,
        accepted: &[Cause],
    ) -> Result<Vec<Cause>, Unsupported> {
        // What a scenario expects, it expects of the mixed cluster. And an old test that cannot run tests nothing.
        let declared = verdict.expected.iter().filter(|result| result.kind().is_declared());
        let declared =
            BTreeSet::from_iter(declared.map(|result| unmet_cause(&result.what, &verdict.scenario)));
        let is_excusable = |cause: &&Cause| {
            !declared.contains(cause) && !cause.is_adapter_error() && !self.new_alone.contains(cause)
        };
        let mut found = Vec::new();
        for cause in self.unlisted_causes(verdict).filter(is_excusable) {
            if self.old_alone.contains(cause)
                || self.is_consequence(cause, verdict, accepted)
                || self.may_miss_old_bug(verdict, accepted) && self.is_in_survey(runner, cause)?
            {
                found.push(cause.clone());
            }
        }
        Ok(found)
    }

    /// Returns true for a safety violation in a run in which only the old release has broken a rule. One bug leads to
    /// many such violations, of which most are too rare for a survey.
    fn is_consequence(&self, cause: &Cause, verdict: &Verdict, accepted: &[Cause]) -> bool {
        let is_invariant = |cause: &Cause| cause.property().class() == PropertyClass::Early;
        !is_invariant(cause)
            && !matches!(cause.property(), Property::Progress | Property::Panicked)
            && accepted.iter().any(is_invariant)
            && !self.unlisted_causes(verdict).any(is_invariant)
    }

    /// Returns false if a survey cannot help: the scenario has one seed, or nothing points to the old release.
    fn may_miss_old_bug(&self, verdict: &Verdict, accepted: &[Cause]) -> bool {
        let releases = verdict.details.releases.as_ref().expect("the plan has two releases");
        let first_failure = verdict.violations().min_by_key(|finding| finding.at.step);
        let begins_on_new_release = first_failure
            .is_some_and(|finding| releases.in_step(finding.at.node, finding.at.step).0 == Release::New);
        let has_other_seeds =
            self.batch.scenario.recorded_failure().is_none() && self.batch.plan(verdict.seed).free;
        let has_old_bug = !accepted.is_empty() || !self.old_alone.is_empty();
        has_other_seeds && (has_old_bug || self.releases_differ && !begins_on_new_release)
    }

    /// Returns true if the old release alone has this failure, and about as often as both together.
    fn is_in_survey(&self, runner: &mut dyn Runner, cause: &Cause) -> Result<bool, Unsupported> {
        let alone = self.count_in_survey(runner, Some(Release::Old), cause)?;
        if alone == 0 {
            return Ok(false);
        }
        // A rare stall of the old release must not hide a frequent one of the mixed cluster. Both counts are samples,
        // and may differ by three standard deviations.
        let together = self.count_in_survey(runner, None, cause)?;
        Ok(together.saturating_sub(alone).pow(2) <= 9 * (alone + together))
    }

    fn count_in_survey(
        &self,
        runner: &mut dyn Runner,
        control: Option<Release>,
        cause: &Cause,
    ) -> Result<u64, Unsupported> {
        let key = (self.batch.scenario.text().to_owned(), control);
        if !SURVEYS.with_borrow(|surveys| surveys.contains_key(&key)) {
            let mut survey = Survey::new();
            for seed in 1..=SURVEY_SEEDS {
                for cause in run_on(runner, self.batch.plan(seed), control, &self.settings)?.details.causes {
                    *survey.entry(cause).or_default() += 1;
                }
            }
            SURVEYS.with_borrow_mut(|surveys| surveys.insert(key.clone(), survey));
        }
        Ok(SURVEYS.with_borrow(|surveys| surveys[&key].get(cause).copied().unwrap_or(0)))
    }
}

fn run_on(
    runner: &mut dyn Runner,
    mut plan: Plan,
    control: Option<Release>,
    settings: &Settings,
) -> Result<Verdict, Unsupported> {
    plan.releases.control = control;
    runner.run(plan, settings)
}
