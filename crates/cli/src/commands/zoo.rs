//! `zoo`: searches for every planted bug, and checks that the correct Raft passes the same campaigns.
//!
//! This shows that the campaigns find the bugs they are designed for, and how small the runs that
//! reveal them are. The bug list defines which properties count as detecting each bug.

use crate::args::choices::Format;
use crate::args::{CAMPAIGN_DIR, EXPLAINED_RUNS, GlobalArgs, Zoo};
use crate::atomic_file::prepare_folder;
use crate::campaign::shrink::{WORST_FAILURE_BUDGET, second_attempt};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{LoadRequest, load};
use crate::input::systems::bug_help;
use crate::output::progress::Progress;
use crate::output::{Output, print_early, report_write_error};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::{Batch, Overrides, RunnerFactory};
use whitewater_campaign::blame_check::{BlameCheckTotals, BugFixOptions, check_explanations};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shrink::ShrinkOptions;
use whitewater_campaign::smallest::{SmallestRun, shrink_first_failure};
use whitewater_campaign::zoo::{
    DetectionGoal, DetectionOptions, DetectionResults, EVALUATION_SIZES, count_untriggered,
    measure_detection_within, measure_first_detection,
};
use whitewater_check::property::Property;
use whitewater_report::zoo::{BugResult, CheckedBugResult, document, json_lines, markdown, table};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::{BUGS, Bug, BugCampaign, SYSTEM, campaigns, find};
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// Runs the command `zoo`.
pub(crate) fn zoo(
    zoo: &Zoo,
    common: &GlobalArgs,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let search = ZooSearch::prepare(zoo, systems)?;
    let mut output = Output::open(zoo.results.output.as_deref(), common.color)?;
    if let Some(dir) = zoo.report_dir.as_deref()
        && let Err(error) = prepare_folder(dir)
    {
        return Err(report_write_error(&dir.display().to_string(), &error));
    }
    let results = search.search_all(zoo.bug.as_deref(), common, stop);
    let (command, size) = (command_line(zoo), (zoo.campaigns, zoo.seeds));
    let json = || document(&results, &command, size, search.options.threads);
    match zoo.results.format {
        Format::Human => output.write_styled(&table(&results)),
        Format::Json => output.text(&json()),
        Format::Ndjson => output.text(&json_lines(&results)),
    }
    let exit = match stop.load(Ordering::Relaxed) {
        true => Exit::Interrupted,
        false => zoo_exit(&results),
    };
    let written = zoo.report_dir.as_deref().filter(|_| exit != Exit::Interrupted).map_or(Ok(()), |dir| {
        write_file(&dir.join("zoo.md"), &markdown(&results, &command, size), common)
            .and_then(|()| write_file(&dir.join("zoo.json"), &json(), common))
    });
    // Both errors are printed, and that of the results decides the exit code.
    let kept = written.map_err(print_early);
    output.finish().and(kept).map(|()| exit)
}

/// Writes a file of the report.
fn write_file(file: &Path, text: &str, common: &GlobalArgs) -> Result<(), Error> {
    let mut output = Output::open(Some(file), common.color)?;
    output.text(text);
    output.finish()
}

/// The exit code: the correct node must pass, and every bug must be found.
fn zoo_exit(results: &[CheckedBugResult]) -> Exit {
    let has_failure = |is_correct_raft: bool| {
        results
            .iter()
            .any(|result| result.hunted.bug.is_none() == is_correct_raft && !result.hunted.is_passed())
    };
    if has_failure(true) {
        Exit::Violated
    } else if has_failure(false) {
        Exit::Unmet
    } else {
        Exit::Held
    }
}

/// The command that repeats the search.
fn command_line(zoo: &Zoo) -> String {
    let bug = zoo.bug.as_ref().map_or(String::new(), |bug| format!(" --bug {bug}"));
    let dir = zoo.report_dir.as_ref().map_or(String::new(), |dir| format!(" --report-dir {}", dir.display()));
    let scenarios = match zoo.scenarios == Path::new(CAMPAIGN_DIR) {
        true => String::new(),
        false => format!(" --scenarios {}", zoo.scenarios.display()),
    };
    let first_only = if zoo.first_only { " --first-only" } else { "" };
    let no_shrink = if zoo.no_shrink { " --no-shrink" } else { "" };
    let explanations = match zoo.stories {
        EXPLAINED_RUNS => String::new(),
        count => format!(" --stories {count}"),
    };
    format!(
        "whitewater zoo{bug}{scenarios} --campaigns {} --seeds {}{no_shrink}{first_only}{explanations}{dir}",
        zoo.campaigns, zoo.seeds
    )
}

/// The path of a campaign in this folder. Four campaigns are required; the others default to the built-in ones.
fn campaign_path(folder: &Path, name: &str) -> PathBuf {
    let local = folder.join(name);
    let is_required =
        [BugCampaign::Small, BugCampaign::Snapshots, BugCampaign::Default, BugCampaign::Liveness]
            .map(BugCampaign::name)
            .contains(&name);
    match is_required || local.with_extension("json").exists() {
        true => local,
        false => Path::new(CAMPAIGN_DIR).join(name),
    }
}

/// A campaign ends after this many steps, unless it is still searching for a planted bug.
const MAX_STEPS: u64 = 1_500_000;

/// The options that switch off a planted bug for part of a run.
const BUG_SWITCHES: BugFixOptions = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };

/// The settings and scenarios of the search.
struct ZooSearch {
    /// The scenarios, in the order of [`campaigns`].
    scenarios: Vec<Scenario>,
    runner: RunnerFactory,
    options: DetectionOptions,
    /// Whether runs are shrunk.
    should_shrink: bool,
    /// Whether a campaign ends at its first violation.
    first_only: bool,
    /// The number of explanations to check for each bug.
    explanation_count: u64,
}

impl ZooSearch {
    fn prepare(zoo: &Zoo, systems: &[SystemEntry]) -> Result<Self, Error> {
        if let Some(bug) = zoo.bug.as_deref().filter(|bug| find(bug).is_none()) {
            return Err(Error::usage(format!("unknown bug `{bug}`; {}", bug_help(bug, "whitewater"))));
        }
        let Some(system) = systems.iter().find(|system| system.name == SYSTEM) else {
            return Err(Error::usage("this binary does not include the built-in Raft; run `whitewater zoo`"));
        };
        let paths: Vec<_> = campaigns().map(|name| campaign_path(&zoo.scenarios, name)).collect();
        let loaded = load(LoadRequest { paths: &paths, ..LoadRequest::default() }, true)?;
        let options =
            DetectionOptions { campaigns: zoo.campaigns, seeds: zoo.seeds, threads: zoo.threads.count() };
        let scenarios = loaded.into_iter().map(|loaded| loaded.scenario).collect();
        Ok(Self {
            scenarios,
            runner: system.runner,
            options,
            should_shrink: !zoo.no_shrink,
            first_only: zoo.first_only,
            explanation_count: zoo.stories,
        })
    }

    /// Searches for the named bug. Without a name, searches for all bugs and checks the correct Raft.
    fn search_all(
        &self,
        name: Option<&str>,
        common: &GlobalArgs,
        stop: &AtomicBool,
    ) -> Vec<CheckedBugResult> {
        let bugs = BUGS.iter().filter(|bug| name.is_none_or(|name| bug.name == name));
        let control_campaigns = campaigns().filter(|_| name.is_none());
        let total = (bugs.clone().count() + control_campaigns.clone().count()) as u128;
        let mut progress = Progress::new(total, common);
        let mut results: Vec<CheckedBugResult> = Vec::new();
        let mut record = |result: BugResult, campaign: &str| {
            let explanations = self.check_explanations(result.bug, campaign, stop);
            let untriggered = self.count_untriggered(&result, campaign, stop);
            results.push(CheckedBugResult { hunted: result, stories: explanations, untried: untriggered });
            let failed = results.iter().filter(|result| !result.hunted.is_passed()).count() as u64;
            progress.update(results.len() as u128, total, failed);
        };
        bugs.take_while(|_| !stop.load(Ordering::Relaxed)).for_each(|bug| {
            record(self.search_for_bug(bug, stop), bug.campaign());
        });
        control_campaigns
            .take_while(|_| !stop.load(Ordering::Relaxed))
            .for_each(|campaign| record(self.check_correct_raft(campaign, stop), campaign));
        results
    }

    fn search_for_bug(&self, search_for_bug: &'static Bug, stop: &AtomicBool) -> BugResult {
        let overrides = Overrides { system: None, bug: Some(search_for_bug.name.to_owned()) };
        let batch = self.batch(search_for_bug.campaign(), &overrides);
        let (detections, search_ms) =
            timed(|| self.detect(&batch, search_for_bug.campaign(), search_for_bug.properties, stop));
        let (smallest, shrink_ms) = timed(|| self.shrink_smallest(&batch, &detections, stop));
        BugResult {
            bug: Some(search_for_bug.name),
            about: search_for_bug.about,
            section: search_for_bug.section,
            properties: search_for_bug.properties.to_vec(),
            seen: search_for_bug.seen,
            campaign: search_for_bug.campaign(),
            bag: detections,
            smallest,
            hunt_ms: search_ms,
            shrink_ms,
        }
    }

    /// Runs a campaign on the correct Raft, which must not violate any property.
    fn check_correct_raft(&self, campaign: &'static str, stop: &AtomicBool) -> BugResult {
        let overrides = Overrides::default();
        let batch = self.batch(campaign, &overrides);
        let (detections, search_ms) = timed(|| self.detect(&batch, campaign, &Property::ALL, stop));
        BugResult {
            bug: None,
            about: "The correct Raft, which must pass.",
            section: "",
            properties: Vec::new(),
            seen: &[],
            campaign,
            bag: detections,
            smallest: None,
            hunt_ms: search_ms,
            shrink_ms: 0,
        }
    }

    /// Checks explanations of failing runs.
    fn check_explanations(
        &self,
        bug: Option<&str>,
        campaign: &str,
        stop: &AtomicBool,
    ) -> Option<BlameCheckTotals> {
        let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
        let batch = self.batch(campaign, &overrides);
        check_explanations(&batch, BUG_SWITCHES, (self.explanation_count, self.options.threads), stop).ok()
    }

    /// Counts the campaigns that missed a bug because it never changed the node's behaviour.
    fn count_untriggered(&self, result: &BugResult, campaign: &str, stop: &AtomicBool) -> usize {
        let overrides = Overrides { system: None, bug: result.bug.map(str::to_owned) };
        match result.bug {
            Some(_) => count_untriggered(
                &self.batch(campaign, &overrides),
                &result.bag,
                BUG_SWITCHES,
                &self.options,
                stop,
            ),
            None => 0,
        }
    }

    /// The scenario of a campaign with its system. The search chooses the seeds itself.
    fn batch<'a>(&'a self, campaign: &str, overrides: &'a Overrides) -> Batch<'a> {
        let scenario = campaigns().zip(&self.scenarios).find(|(name, _)| *name == campaign);
        let (_, scenario) = scenario.expect("every campaign was read");
        Batch { scenario, seeds: SeedRange::single(1), overrides, runner: self.runner }
    }

    fn detect(
        &self,
        batch: &Batch<'_>,
        campaign: &str,
        properties: &[Property],
        stop: &AtomicBool,
    ) -> DetectionResults {
        let (goal, seeds) = if campaign == BugCampaign::Liveness.name() {
            (DetectionGoal::Delay, self.options.seeds.min(EVALUATION_SIZES[EVALUATION_SIZES.len() - 1]))
        } else {
            (DetectionGoal::Violation(properties), self.options.seeds)
        };
        let options = DetectionOptions { seeds, ..self.options };
        if self.first_only {
            measure_first_detection(batch, goal, &options, stop)
        } else {
            measure_detection_within(batch, goal, &options, MAX_STEPS, stop)
        }
    }

    /// Returns the smallest run that shows a bug, or `None` if shrinking is disabled.
    fn shrink_smallest(
        &self,
        batch: &Batch<'_>,
        detections: &DetectionResults,
        stop: &AtomicBool,
    ) -> Option<SmallestRun> {
        let shrink_options = ShrinkOptions { budget: WORST_FAILURE_BUDGET, threads: self.options.threads };
        let shrink = |shrink_options| {
            shrink_first_failure(batch, detections, self.options.seeds, &shrink_options, stop)
        };
        let first = self.should_shrink.then_some(shrink_options).and_then(shrink)?;
        second_attempt(&shrink_options, first.to).map_or(Some(first), shrink)
    }
}

/// Runs some work. Returns its result and its duration in milliseconds.
fn timed<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let started = Instant::now();
    let result = work();
    (result, u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX))
}
