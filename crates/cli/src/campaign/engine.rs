//! Runs a campaign for `fuzz` and `test`: progress, checkpoints, shrinking, reports and the exit code.

use crate::args::choices::Stop;
use crate::args::{Common, Fuzz};
use crate::campaign::files::CampaignFiles;
use crate::campaign::retry::attempts::own_plan;
use crate::campaign::shrink::shrink_group;
use crate::campaign::state::CampaignState;
use crate::campaign::watchdog::{Meanwhile, hunt};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::read_written;
use crate::input::batches::Row;
use crate::output::campaign::{Live, Told, env};
use crate::output::progress::Pace;
use crate::output::report_folder::schema_from;
use crate::output::{Output, print_error, say};
use crate::replay::capsule::story_of;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Instant;
use whitewater_campaign::capsule::facts;
use whitewater_campaign::fuzz::{Fuzz as Hunt, How, Job, Post, Results};
use whitewater_campaign::group::Group;
use whitewater_campaign::shard::Shard;
use whitewater_report::result::{Suite, TestReport};
use whitewater_report::totals::sum;
use whitewater_report::words::counted;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::Listed;

/// The largest number of events of a run in a campaign. It is many times more than the longest scenario needs.
const BUDGET: u64 = 50_000_000;

/// What a command does around its campaign.
pub(crate) trait Hooks {
    /// Called once the previous report is invalidated. Returns true if it found a failure.
    fn before(&mut self, _how: How) -> bool;

    /// Called with the final report, before it is written.
    fn after(&mut self, _report: &mut TestReport) -> Result<(), Error> {
        Ok(())
    }
}

/// A function is called before the campaign.
impl<F: FnMut(How)> Hooks for F {
    fn before(&mut self, how: How) -> bool {
        self(how);
        false
    }
}

/// A campaign that is ready to run.
pub(crate) struct Campaign<'a> {
    pub(crate) args: &'a Fuzz,
    /// The scenarios, each with its seeds.
    pub(crate) rows: &'a [Row<'a>],
    pub(crate) suite: Option<Suite>,
    pub(crate) common: &'a Common,
    pub(crate) program: &'a str,
    pub(crate) systems: &'a [Listed],
    pub(crate) stop: &'a AtomicBool,
}

impl Campaign<'_> {
    /// Runs the campaign and prints its report. Returns an error if it cannot start.
    pub(crate) fn run(&self, hooks: &mut dyn Hooks) -> Result<Exit, Error> {
        let Self { args, rows, common, program, stop, .. } = *self;
        let (began, threads, format) = (Instant::now(), args.runs.threads.count(), args.runs.results.format);
        let mut output = Output::open(args.runs.results.output.as_deref(), common.color)?;
        let (how, jobs) = (how(args, threads), jobs(rows, &args.folder.report_dir));
        let mut files = CampaignFiles::open(args, threads);
        let mut state = CampaignState::new(rows, &jobs, how, args.limit.is_some(), common, stop);
        state.suite.clone_from(&self.suite);
        // If this process is killed, the previous result must not pass for its own.
        files.write(|store| store.folder.report(&state.started(), &env(threads, began)));
        let skips_runs = hooks.before(how) && args.fail_fast;
        let store = files.store.as_mut().filter(|_| !skips_runs && !rows.is_empty());
        let begun = store.map_or(Ok(None), |store| state.prepare(store, args.resume, program))?;
        if let (Some(begun), false) = (&begun, common.quiet) {
            say(format_args!("resuming after {}", counted(sum(&begun.summaries).runs, "run")));
        }
        let live = Live::begin(rows.iter().map(|row| &row.subject).collect(), format, &mut output);
        let (records, failures) = files.records(rows);
        let start = if args.fail_fast { Hunt::fail_fast } else { Hunt::resume };
        let due = if skips_runs { Vec::new() } else { jobs.clone() };
        let campaign = start(due, how, records, begun.unwrap_or_default());
        state.causes = campaign.causes();
        let deadline = args.limit.map(|limit| Instant::now() + limit);
        let pace = Pace::new(campaign.progress(), args.limit, common);
        let mut watched = Watched { failures, live, state };
        let (mut results, mut hung) = hunt(campaign, stop, deadline, pace, &mut watched);
        if args.fail_fast {
            hung = first_hang(hung, &results, &jobs, how.shard).into_iter().collect();
        }
        if hung.is_empty() && !stop.load(Ordering::Relaxed) {
            watched.state.checkpoint(&results.summaries, &results.groups, true);
        }
        self.shrink_and_explain(&mut results, &mut files, threads);
        let mut report = watched.state.finish(&results);
        report.capsule_seeds = results.groups.iter().filter_map(capsule_seed).collect();
        report.failed_fast = skips_runs || (args.fail_fast && results.has_failed_run());
        report.suggests_known_failures = common.project.is_some();
        report.record.hung = hung.iter().map(|post| files.keep_hung(&jobs[post.job], post)).collect();
        // The results are still printed after an error.
        let error = hooks.after(&mut report).err().map(print_error);
        let env = env(threads, began);
        files.write(|store| store.folder.report(&report, &env));
        let exit = files.error.or(error).unwrap_or_else(|| report.status().into());
        Told { report: &report, common, format, exit, env }.print(output)?;
        Ok(exit)
    }

    /// One bug fails a suite in dozens of scenarios, so a suite shrinks only its worst failure and explains one
    /// for each property.
    fn shrink_and_explain(&self, results: &mut Results, files: &mut CampaignFiles, threads: usize) {
        let Self { program, systems, stop, .. } = *self;
        let groups = &mut results.groups;
        let examples = Suite::examples(groups);
        let worst = examples.first().copied();
        let (shrunk, explained) = match self.suite {
            Some(_) => (Vec::from_iter(worst), examples),
            None => ((0..groups.len()).collect(), (0..groups.len()).collect()),
        };
        let mut error = results.trouble.take();
        // The worst comes first, so that it is done if the user interrupts.
        let order = worst.into_iter().chain(shrunk.into_iter().filter(|place| Some(*place) != worst));
        for (turn, place) in order.enumerate().filter(|_| !self.args.no_shrink) {
            let trouble = shrink_group(&mut groups[place], turn == 0, program, systems, threads, stop).err();
            error = error.or(trouble.map(|trouble| trouble.to_string()));
        }
        files.check(error.map_or(Ok(()), |error| Err(std::io::Error::other(error))));
        files.write(|store| groups.iter_mut().try_for_each(|group| store.settle(group)));
        explained.into_iter().for_each(|place| self.explain(&mut groups[place]));
    }

    fn explain(&self, group: &mut Group) {
        let is_wanted = !group.is_unmet_expectation() && !self.stop.load(Ordering::Relaxed);
        let capsule = group.capsule.as_ref().filter(|_| is_wanted);
        let explained = capsule.and_then(|capsule| story_of(capsule.as_ref(), self.program, self.systems));
        let Some((verdict, story)) = explained else { return };
        // The facts in the report must be those that the explanation is about.
        group.facts = verdict.found_of(group.property).map_or_else(Vec::new, facts);
        group.story = story;
    }
}

/// The path of a group's explained capsule, and the seed that found its failure.
fn capsule_seed(group: &Group) -> Option<(String, u64)> {
    let path = group.capsule.clone().filter(|_| !group.story.lines.is_empty())?;
    let capsule = Scenario::parse(&path, &read_written(path.as_ref()).ok()?).ok()?;
    let seed =
        capsule.found()?.shrunk_from.as_ref().map_or_else(|| own_plan(&capsule).seed, |from| from.seed);
    Some((path, seed))
}

/// The hang at which a single thread would have stopped with `--fail-fast`. If a failure was recorded, every
/// run before it has finished, so there is none.
fn first_hang(hung: Vec<Post>, results: &Results, jobs: &[Job], shard: Shard) -> Option<Post> {
    let turn =
        |post: &Post| (jobs[post.job].seeds.up_to(post.seed).map(|seeds| shard.count(seeds)), post.job);
    hung.into_iter().min_by_key(turn).filter(|_| !results.has_failed_run())
}

fn how(fuzz: &Fuzz, threads: usize) -> How {
    let stop_early = fuzz.runs.stop == Stop::Early;
    let settings = Settings { keep: Keep::Nothing, stop_early, max_events: BUDGET, ..Settings::default() };
    How { settings, threads, shard: fuzz.shard.unwrap_or(Shard::WHOLE), named: fuzz.keep_going }
}

/// What the threads of a campaign need for each row that can be run.
pub(crate) fn jobs(rows: &[Row<'_>], reports: &Path) -> Vec<Job> {
    let failures = reports.join("failures");
    let job = |row: &Row<'_>| {
        let batch = row.batch.as_ref().ok()?;
        let subject = &row.subject;
        let schema = subject.scenario.schema();
        Some(Job {
            scenario: subject.scenario.clone(),
            file: subject.file.clone(),
            seeds: batch.seeds,
            overrides: batch.overrides.clone(),
            runner: batch.runner,
            schema: schema.and_then(|schema| schema_from(&failures, subject.file.as_ref(), schema)),
        })
    };
    rows.iter().filter_map(job).collect()
}

/// What the command does while its campaign runs.
struct Watched<'a> {
    failures: Receiver<Group>,
    live: Live<'a>,
    state: CampaignState<'a>,
}

impl Meanwhile for Watched<'_> {
    fn look(&mut self, pace: &mut Pace) {
        for failure in self.failures.try_iter() {
            self.live.failed(&failure);
            pace.failed(&failure);
        }
    }

    fn note(&mut self, so_far: &Results) {
        self.state.checkpoint(&so_far.summaries, &so_far.groups, false);
    }
}
