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

/// A survey ends early once the old release alone has had the failure this often.
const SURVEY_QUOTA: u64 = 10;

/// The causes of one seed of a survey, with the old release alone and with both.
type SurveyedSeed = [Vec<Cause>; 2];

thread_local! {
    /// The seeds that surveys have run so far, by the text of their scenario. Each thread has its own, because a thread
    /// that is cancelled leaves incomplete runs.
    static SURVEYS: RefCell<BTreeMap<String, Vec<SurveyedSeed>>> = const { RefCell::new(BTreeMap::new()) };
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
        // Once the old release has broken a rule, Raft promises nothing in that run. One bug has many consequences, of
        // which most are too rare for a survey, and some need a node that lacks the bug.
        let is_tainted = accepted.iter().any(|cause| cause.property().class() == PropertyClass::Early);
        let mut found = Vec::new();
        for cause in self.unlisted_causes(verdict).filter(is_excusable) {
            // Releases that cannot understand each other panic or stall, so those need evidence even then.
            let is_violation = !matches!(cause.property(), Property::Progress | Property::Panicked);
            let is_old = self.old_alone.contains(cause)
                || is_tainted && is_violation
                || self.needs_survey(verdict, is_tainted)
                    && self.survey(runner, cause)?.is_some_and(|runs_alone| runs_alone > 0 || is_tainted);
            found.extend(is_old.then(|| cause.clone()));
        }
        Ok(found)
    }

    /// Returns false if a survey cannot help: the scenario has one seed, or the control run cannot have missed anything.
    fn needs_survey(&self, verdict: &Verdict, is_tainted: bool) -> bool {
        let has_other_seeds =
            self.batch.scenario.recorded_failure().is_none() && self.batch.plan(verdict.seed).free;
        has_other_seeds && (is_tainted || self.releases_differ || !self.old_alone.is_empty())
    }

    /// Returns in how many runs the old release alone fails like `cause`, or `None` if both together do so clearly more
    /// often. A rare stall of the old release must not hide a frequent one of the mixed cluster.
    fn survey(&self, runner: &mut dyn Runner, cause: &Cause) -> Result<Option<u64>, Unsupported> {
        // One bug violates a property in several ways, but panics with different messages are different bugs.
        let is_alike = |other: &Cause| {
            other == cause || other.property() == cause.property() && cause.property() != Property::Panicked
        };
        let (mut alone, mut together): (u64, u64) = (0, 0);
        for seed in 1..=SURVEY_SEEDS {
            let [causes_alone, causes_together] = self.surveyed_seed(runner, seed)?;
            alone += u64::from(causes_alone.iter().any(is_alike));
            together += u64::from(causes_together.iter().any(is_alike));
            // Both counts are samples, and may differ by three standard deviations.
            if together.saturating_sub(alone).pow(2) > 9 * (alone + together) {
                return Ok(None);
            }
            if alone == SURVEY_QUOTA {
                break;
            }
        }
        Ok(Some(alone))
    }

    fn surveyed_seed(&self, runner: &mut dyn Runner, seed: u64) -> Result<SurveyedSeed, Unsupported> {
        let text = self.batch.scenario.text();
        if let Some(causes) =
            SURVEYS.with_borrow(|surveys| surveys.get(text)?.get(seed as usize - 1).cloned())
        {
            return Ok(causes);
        }
        let mut run =
            |control| Ok(run_on(runner, self.batch.plan(seed), control, &self.settings)?.details.causes);
        let causes = [run(Some(Release::Old))?, run(None)?];
        SURVEYS.with_borrow_mut(|surveys| {
            let seeds = surveys.entry(text.to_owned()).or_default();
            seeds.push(causes.clone());
            assert_eq!(seeds.len() as u64, seed, "a survey takes its seeds in order");
        });
        Ok(causes)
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
