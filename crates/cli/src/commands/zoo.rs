//! `whitewater zoo` searches for every bug planted in the built-in Raft, and checks that the same
//! Raft without bugs passes the same fuzzing campaigns.
//!
//! The results show that the campaigns find the bugs they are designed for, and how small the
//! failing runs can be. The bug list defines which property violations count as detecting each
//! bug.

use crate::args::choices::OutputFormat;
use crate::args::{BugZooArgs, CAMPAIGN_SCENARIO_DIR, EXPLAINED_RUNS_PER_BUG, GlobalArgs};
use crate::atomic_file::prepare_folder;
use crate::campaign::shrink::{WORST_FAILURE_STEP_BUDGET, second_attempt_options};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::{LoadRequest, load};
use crate::input::systems::unknown_bug_help;
use crate::output::ownership::require_own;
use crate::output::progress::RunProgress;
use crate::output::{Output, print_and_silence, write_error};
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

/// Runs the `whitewater zoo` subcommand.
pub(crate) fn bug_zoo(
    args: &BugZooArgs,
    global_args: &GlobalArgs,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let search = PlantedBugSearch::prepare(args, systems)?;
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    if let Some(dir) = args.report_dir.as_deref()
        && let Err(error) = prepare_folder(dir)
            .and_then(|()| ["zoo.md", "zoo.json"].iter().try_for_each(|name| require_own(&dir.join(name))))
    {
        return Err(write_error(&dir.display().to_string(), &error));
    }
    let results = search.search_all(args.bug.as_deref(), global_args, stop_flag);
    let (command, campaign_and_seed_counts) = (rerun_command(args), (args.campaigns, args.seeds));
    let to_json = || document(&results, &command, campaign_and_seed_counts, search.options.threads);
    match args.results.format {
        OutputFormat::Human => output.write_styled(&table(&results)),
        OutputFormat::Json => output.write_text(&to_json()),
        OutputFormat::Ndjson => output.write_text(&json_lines(&results)),
    }
    let exit = match stop_flag.load(Ordering::Relaxed) {
        true => Exit::Interrupted,
        false => exit_code_for(&results),
    };
    let write_result =
        args.report_dir.as_deref().filter(|_| exit != Exit::Interrupted).map_or(Ok(()), |dir| {
            write_file(
                &dir.join("zoo.md"),
                &markdown(&results, &command, campaign_and_seed_counts),
                global_args,
            )
            .and_then(|()| write_file(&dir.join("zoo.json"), &to_json(), global_args))
        });
    // If writing the report files failed, print that error now. If writing the main output also fails,
    // the main output's error decides the exit code.
    let silenced_write_result = write_result.map_err(print_and_silence);
    output.finish().and(silenced_write_result).map(|()| exit)
}

fn write_file(file: &Path, text: &str, global_args: &GlobalArgs) -> Result<(), CliError> {
    let mut output = Output::open(Some(file), global_args.color)?;
    output.write_text(text);
    output.finish()
}

/// Returns the exit code. Success requires that the bug-free Raft passes and that every planted
/// bug is found.
fn exit_code_for(results: &[CheckedBugResult]) -> Exit {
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

/// Returns the `whitewater zoo` command line that repeats this search.
fn rerun_command(args: &BugZooArgs) -> String {
    let bug_flag = args.bug.as_ref().map_or(String::new(), |bug| format!(" --bug {bug}"));
    let report_dir_flag =
        args.report_dir.as_ref().map_or(String::new(), |dir| format!(" --report-dir {}", dir.display()));
    let scenarios_flag = match args.scenarios == Path::new(CAMPAIGN_SCENARIO_DIR) {
        true => String::new(),
        false => format!(" --scenarios {}", args.scenarios.display()),
    };
    let first_only_flag = if args.first_only { " --first-only" } else { "" };
    let no_shrink_flag = if args.no_shrink { " --no-shrink" } else { "" };
    let explanations_flag = match args.stories {
        EXPLAINED_RUNS_PER_BUG => String::new(),
        count => format!(" --stories {count}"),
    };
    format!(
        "whitewater zoo{bug_flag}{scenarios_flag} --campaigns {} --seeds {}{no_shrink_flag}{first_only_flag}{explanations_flag}{report_dir_flag}",
        args.campaigns, args.seeds
    )
}

/// Returns the path of a campaign's scenario. `small`, `snapshots`, `default` and `liveness` must
/// be in `folder`; any other scenario falls back to the built-in version.
fn campaign_path(folder: &Path, name: &str) -> PathBuf {
    let local_path = folder.join(name);
    let is_required =
        [BugCampaign::Small, BugCampaign::Snapshots, BugCampaign::Default, BugCampaign::Liveness]
            .map(BugCampaign::name)
            .contains(&name);
    match is_required || local_path.with_extension("json").exists() {
        true => local_path,
        false => Path::new(CAMPAIGN_SCENARIO_DIR).join(name),
    }
}

/// A campaign ends after this many steps, unless it is still searching for a planted bug.
const MAX_CAMPAIGN_STEPS: u64 = 1_500_000;

/// The options that switch off a planted bug for part of a run.
const BUG_DISABLING_OPTIONS: BugFixOptions = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };

/// The settings and scenarios of a search for planted bugs.
struct PlantedBugSearch {
    /// The scenarios, in the order of [`campaigns`].
    scenarios: Vec<Scenario>,
    runner_factory: RunnerFactory,
    options: DetectionOptions,
    should_shrink: bool,
    /// Whether a campaign ends at its first violation.
    stop_at_first_violation: bool,
    /// For how many failing runs of each bug to check that the explanation blames the right step.
    explanation_count: u64,
}

impl PlantedBugSearch {
    fn prepare(args: &BugZooArgs, systems: &[SystemEntry]) -> Result<Self, CliError> {
        if let Some(bug) = args.bug.as_deref().filter(|bug| find(bug).is_none()) {
            return Err(CliError::usage(format!(
                "unknown bug `{bug}`; {}",
                unknown_bug_help(bug, "whitewater")
            )));
        }
        let Some(system) = systems.iter().find(|system| system.name == SYSTEM) else {
            return Err(CliError::usage(
                "this binary does not include the built-in Raft; run `whitewater zoo`",
            ));
        };
        let paths: Vec<_> = campaigns().map(|name| campaign_path(&args.scenarios, name)).collect();
        let loaded_scenarios = load(LoadRequest { paths: &paths, ..LoadRequest::default() }, true)?;
        let options =
            DetectionOptions { campaigns: args.campaigns, seeds: args.seeds, threads: args.threads.count() };
        let scenarios = loaded_scenarios.into_iter().map(|file| file.scenario).collect();
        Ok(Self {
            scenarios,
            runner_factory: system.runner,
            options,
            should_shrink: !args.no_shrink,
            stop_at_first_violation: args.first_only,
            explanation_count: args.stories,
        })
    }

    /// Searches for the named bug. Without a name, searches for all bugs and checks the correct Raft.
    fn search_all(
        &self,
        bug_name: Option<&str>,
        global_args: &GlobalArgs,
        stop_flag: &AtomicBool,
    ) -> Vec<CheckedBugResult> {
        let bugs = BUGS.iter().filter(|bug| bug_name.is_none_or(|name| bug.name == name));
        let bug_free_campaigns = campaigns().filter(|_| bug_name.is_none());
        let search_count = (bugs.clone().count() + bug_free_campaigns.clone().count()) as u128;
        let mut progress = RunProgress::new(search_count, global_args);
        let mut results: Vec<CheckedBugResult> = Vec::new();
        let mut record_result = |result: BugResult, campaign: &str| {
            let explanation_check_totals = self.check_explanations(result.bug, campaign, stop_flag);
            let untriggered_count = self.count_untriggered_campaigns(&result, campaign, stop_flag);
            results.push(CheckedBugResult {
                hunted: result,
                stories: explanation_check_totals,
                untried: untriggered_count,
            });
            let failed_count = results.iter().filter(|result| !result.hunted.is_passed()).count() as u64;
            progress.update(results.len() as u128, search_count, failed_count);
        };
        bugs.take_while(|_| !stop_flag.load(Ordering::Relaxed)).for_each(|bug| {
            record_result(self.search_for_bug(bug, stop_flag), bug.campaign());
        });
        bug_free_campaigns
            .take_while(|_| !stop_flag.load(Ordering::Relaxed))
            .for_each(|campaign| record_result(self.check_correct_raft(campaign, stop_flag), campaign));
        results
    }

    fn search_for_bug(&self, bug: &'static Bug, stop_flag: &AtomicBool) -> BugResult {
        let overrides = Overrides { system: None, bug: Some(bug.name.to_owned()) };
        let batch = self.batch(bug.campaign(), &overrides);
        let (detections, search_ms) =
            timed(|| self.run_bug_campaign(&batch, bug.campaign(), bug.properties, stop_flag));
        let (smallest_run, shrink_ms) = timed(|| self.shrink_example_failure(&batch, &detections, stop_flag));
        BugResult {
            bug: Some(bug.name),
            about: bug.about,
            section: bug.section,
            properties: bug.properties.to_vec(),
            seen: bug.seen,
            campaign: bug.campaign(),
            bag: detections,
            smallest: smallest_run,
            hunt_ms: search_ms,
            shrink_ms,
        }
    }

    /// Runs a campaign on the correct Raft, which must not violate any property.
    fn check_correct_raft(&self, campaign: &'static str, stop_flag: &AtomicBool) -> BugResult {
        let overrides = Overrides::default();
        let batch = self.batch(campaign, &overrides);
        let (detections, search_ms) =
            timed(|| self.run_bug_campaign(&batch, campaign, &Property::ALL, stop_flag));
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

    /// For a sample of failing runs, checks that the explanation blames the step that the planted bug
    /// caused.
    fn check_explanations(
        &self,
        bug: Option<&str>,
        campaign: &str,
        stop_flag: &AtomicBool,
    ) -> Option<BlameCheckTotals> {
        let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
        let batch = self.batch(campaign, &overrides);
        check_explanations(
            &batch,
            BUG_DISABLING_OPTIONS,
            (self.explanation_count, self.options.threads),
            stop_flag,
        )
        .ok()
    }

    /// Counts the campaigns that missed a bug because it never changed the node's behaviour.
    fn count_untriggered_campaigns(
        &self,
        result: &BugResult,
        campaign: &str,
        stop_flag: &AtomicBool,
    ) -> usize {
        let overrides = Overrides { system: None, bug: result.bug.map(str::to_owned) };
        match result.bug {
            Some(_) => count_untriggered(
                &self.batch(campaign, &overrides),
                &result.bag,
                BUG_DISABLING_OPTIONS,
                &self.options,
                stop_flag,
            ),
            None => 0,
        }
    }

    /// Returns the named campaign's scenario, ready to run. Its seed is a placeholder, because the
    /// search chooses the seeds.
    fn batch<'a>(&'a self, campaign: &str, overrides: &'a Overrides) -> Batch<'a> {
        let scenario = campaigns().zip(&self.scenarios).find(|(name, _)| *name == campaign);
        let (_, scenario) = scenario.expect("every campaign was read");
        Batch { scenario, seeds: SeedRange::single(1), overrides, runner: self.runner_factory }
    }

    fn run_bug_campaign(
        &self,
        batch: &Batch<'_>,
        campaign: &str,
        properties: &[Property],
        stop_flag: &AtomicBool,
    ) -> DetectionResults {
        let (detection_goal, seeds) = if campaign == BugCampaign::Liveness.name() {
            (DetectionGoal::Delay, self.options.seeds.min(EVALUATION_SIZES[EVALUATION_SIZES.len() - 1]))
        } else {
            (DetectionGoal::Violation(properties), self.options.seeds)
        };
        let options = DetectionOptions { seeds, ..self.options };
        if self.stop_at_first_violation {
            measure_first_detection(batch, detection_goal, &options, stop_flag)
        } else {
            measure_detection_within(batch, detection_goal, &options, MAX_CAMPAIGN_STEPS, stop_flag)
        }
    }

    /// Shrinks the first run that detected the planted bug. Returns `None` if shrinking is disabled.
    fn shrink_example_failure(
        &self,
        batch: &Batch<'_>,
        detections: &DetectionResults,
        stop_flag: &AtomicBool,
    ) -> Option<SmallestRun> {
        let shrink_options =
            ShrinkOptions { budget: WORST_FAILURE_STEP_BUDGET, threads: self.options.threads };
        let shrink_with_options = |shrink_options| {
            shrink_first_failure(batch, detections, self.options.seeds, &shrink_options, stop_flag)
        };
        let first_result = self.should_shrink.then_some(shrink_options).and_then(shrink_with_options)?;
        second_attempt_options(&shrink_options, first_result.to)
            .map_or(Some(first_result), shrink_with_options)
    }
}

/// Runs some work. Returns its result and its duration in milliseconds.
fn timed<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let start_time = Instant::now();
    let result = work();
    (result, u64::try_from(start_time.elapsed().as_millis()).unwrap_or(u64::MAX))
}
