//! `fuzz`: runs many seeds, and writes a capsule for each group of failures.

use crate::args::{Common, Fuzz};
use crate::choices::{Journal as Wanted, Stop};
use crate::earlier;
use crate::exit::Exit;
use crate::folder::{CampaignFiles, Folder, schema_from};
use crate::hunt::{Meanwhile, hunt};
use crate::journal::{Journal, leftovers};
use crate::load::Loaded;
use crate::output::{Output, verdict_on};
use crate::pace::Pace;
use crate::replay::story_of;
use crate::resume::Notes;
use crate::rows::{Row, prepare, rows, seeds_of};
use crate::run::SEEDS;
use crate::say;
use crate::shrink::shrink_all;
use crate::told::{Live, Told};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use whitewater_campaign::capsule::{facts, written_out};
use whitewater_campaign::fuzz::{Begun, Fuzz as Hunt, How, Job, Post, Results};
use whitewater_campaign::group::Group;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_report::caught::{Earlier, Fate, Hung};
use whitewater_report::json::Env;
use whitewater_report::record::{Record, Shards};
use whitewater_report::subject::quoted;
use whitewater_report::totals::Tally;
use whitewater_report::words::counted;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::Listed;

/// The largest number of events of a run in a campaign. It is many times more than the longest scenario needs.
const BUDGET: u64 = 50_000_000;

/// Runs the command `fuzz`.
pub(crate) fn fuzz(
    fuzz: &Fuzz,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Exit {
    let began = Instant::now();
    let (asked, threads) = (fuzz.runs.asked(program), fuzz.runs.threads.count());
    let loaded = prepare(&fuzz.runs, common, program, systems).and_then(told_apart);
    let rows = loaded
        .as_ref()
        .map_err(|&exit| exit)
        .and_then(|loaded| rows(loaded, Some(seeds(fuzz)), &asked, systems));
    let rows = match rows {
        Ok(rows) => rows,
        Err(exit) => return exit,
    };
    let mut output = match Output::open(fuzz.runs.results.output.as_deref(), common.color) {
        Ok(output) => output,
        Err(exit) => return exit,
    };
    let mut place = Place::open(fuzz, program, threads);
    let how = how(fuzz, threads);
    announce(&rows, how.shard, fuzz.limit, common);
    let mut notes = Notes::new(blank(&rows, how, fuzz.limit.is_some()), place.folder.clone(), common);
    let begun = if fuzz.resume { notes.begun_before(program) } else { None };
    if let (None, Some(folder)) = (&begun, &place.folder) {
        notes.blank.earlier = earlier::run_again(folder, &rows, systems, how, stop);
        if fuzz.resume {
            notes.write(&[], &[]);
        }
    }
    place.known = still_failing(&notes.blank.earlier);
    let live = Live::begin(&rows, fuzz.runs.results.format, &mut output);
    let jobs = jobs(&rows, &fuzz.folder.report_dir);
    let (campaign, failures) = place.start(jobs.clone(), how, begun.unwrap_or_default());
    let deadline = fuzz.limit.map(|limit| Instant::now() + limit);
    let pace = Pace::new(campaign.progress(), fuzz.limit, common);
    let mut watched = Watched { failures, live, notes };
    let (mut results, hung) = hunt(campaign, stop, deadline, pace, &mut watched);
    if watched.notes.are_kept() && hung.is_empty() && !stop.load(Ordering::Relaxed) {
        watched.note(&results);
    }
    if !fuzz.no_shrink {
        place.note(shrink_all(&mut results.groups, program, systems, how.threads, stop));
    }
    tell_why(&mut results.groups, program, systems, stop);
    let mut record = watched.notes.record(&results.summaries, &results.groups);
    if record.timed {
        only_taken(&mut record, &rows, &results.taken);
    }
    place.note(results.trouble);
    record.hung = hung.iter().map(|post| write_down(&jobs[post.job], post, &mut place)).collect();
    let exit = exit(&record, stop.load(Ordering::Relaxed));
    let env = env(how.threads, began);
    let told = Told { record: &record, common, format: fuzz.runs.results.format, exit, env };
    let reported = place.report(|folder| told.report(folder));
    told.print(output).err().or(reported).unwrap_or(exit)
}

/// Explains the capsule of each group of failures.
fn tell_why(groups: &mut [Group], program: &str, systems: &[Listed], stop: &AtomicBool) {
    for group in groups.iter_mut().filter(|group| !group.is_unmet_expectation()) {
        let capsule = group.capsule.as_ref().filter(|_| !stop.load(Ordering::Relaxed));
        let told = capsule.and_then(|capsule| story_of(capsule.as_ref(), program, systems));
        let Some((verdict, story)) = told else { continue };
        // The facts in the report must be those that the explanation is about.
        let finding = verdict.found_of(group.property);
        group.facts = finding.map_or_else(Vec::new, facts);
        group.story = story;
    }
}

/// The seeds for each scenario without a fixed seed.
fn seeds(fuzz: &Fuzz) -> SeedRange {
    let count = fuzz.limit.is_none().then_some(SEEDS);
    let default = || SeedRange::new(1, count.unwrap_or(u64::MAX)).expect("there is a seed");
    seeds_of(fuzz.seeds, count).unwrap_or_else(default)
}

fn how(fuzz: &Fuzz, threads: usize) -> How {
    let stop_early = fuzz.runs.stop == Stop::Early;
    let settings = Settings { keep: Keep::Nothing, stop_early, max_events: BUDGET, ..Settings::default() };
    How { settings, threads, shard: fuzz.shard.unwrap_or(Shard::WHOLE), named: fuzz.keep_going }
}

/// The values that depend on the machine and the time.
pub(crate) fn env(threads: usize, began: Instant) -> Env {
    let elapsed_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    Env { version: env!("CARGO_PKG_VERSION"), threads, elapsed_ms }
}

/// Returns an error if two scenarios have the same name, because the names of capsules are made from it.
fn told_apart(loaded: Vec<Loaded>) -> Result<Vec<Loaded>, Exit> {
    let same = |(place, one): (usize, &Loaded)| {
        let other = loaded[..place].iter().find(|other| other.scenario.name() == one.scenario.name())?;
        Some(format!("error: {} and {} both have the name `{}`", other.file, one.file, one.scenario.name()))
    };
    match loaded.iter().enumerate().find_map(same) {
        None => Ok(loaded),
        Some(error) => {
            say(error);
            say("help: give each scenario a `name` of its own: capsules are named after it");
            Err(Exit::Usage)
        }
    }
}

/// Prints what will run.
fn announce(rows: &[Row<'_>], shard: Shard, limit: Option<Duration>, common: &Common) {
    if common.quiet {
        return;
    }
    let runnable = || rows.iter().filter(|row| row.batch.is_ok()).map(|row| row.subject.seeds);
    let Some(most) = runnable().max_by_key(|seeds| seeds.count()) else { return };
    let total: u128 = runnable().map(|seeds| shard.count(seeds)).sum();
    let whose = if shard == Shard::WHOLE { String::new() } else { format!(", shard {shard}") };
    let (runs, scenarios) = (counted(total, "run"), counted(runnable().count() as u64, "scenario"));
    match limit {
        None => say(format_args!("{most}{whose}, {runs} of {scenarios}")),
        Some(limit) => {
            let (first, seconds) = (most.first(), limit.as_secs());
            say(format_args!("seeds from {first} on{whose}, {scenarios}, for {seconds} s"));
        }
    }
}

/// The capsules of earlier campaigns that still fail.
fn still_failing(earlier: &[Earlier]) -> BTreeSet<String> {
    let failing = earlier.iter().filter(|one| one.fate == Fate::Fails);
    failing.map(|one| one.capsule.clone()).collect()
}

/// The folder of a campaign, and its first error.
struct Place {
    folder: Option<Folder>,
    journal: Option<Journal>,
    trouble: Option<Exit>,
    name: String,
    /// The file names of the capsules that still fail.
    known: BTreeSet<String>,
}

impl Place {
    /// Opens the folder and reports the runs of campaigns that died. If there is an error, the campaign still runs and
    /// prints its results.
    fn open(fuzz: &Fuzz, program: &str, threads: usize) -> Self {
        let root = &fuzz.folder.report_dir;
        let name = root.display().to_string();
        let mut place = Self { folder: None, journal: None, trouble: None, name, known: BTreeSet::new() };
        match Folder::open(root) {
            Ok(folder) => {
                for left in leftovers(&folder.journal()) {
                    say(format_args!(
                        "note: an earlier campaign ended without a result on seed {} of {}: {program} run {} --seed {}",
                        left.seed,
                        left.scenario,
                        quoted(&left.scenario),
                        left.seed
                    ));
                }
                if fuzz.journal == Wanted::On {
                    let journal = Journal::open(&folder.journal(), threads);
                    place.journal = journal.map_err(|error| place.note(Some(error.to_string()))).ok();
                }
                place.folder = Some(folder);
            }
            Err(error) => place.note(Some(error.to_string())),
        }
        place
    }

    /// Starts the campaign, or goes on with it. The receiver gets its failures.
    fn start(&mut self, jobs: Vec<Job>, how: How, begun: Begun) -> (Hunt, Receiver<Group>) {
        let (sender, failures) = channel();
        let (folder, journal) = (self.folder.clone(), self.journal.take());
        let files = CampaignFiles { folder, journal, known: self.known.clone(), failures: sender };
        (Hunt::resume(jobs, how, Arc::new(files), begun), failures)
    }

    /// Reports an error, if it is the first one.
    fn note(&mut self, trouble: Option<String>) {
        if let (None, Some(trouble)) = (self.trouble, trouble) {
            self.trouble = Some(verdict_on(&self.name, &std::io::Error::other(trouble)));
        }
    }

    /// Writes a report, unless there was an error before. Returns the exit code if there was any error.
    fn report(&mut self, write: impl FnOnce(&Folder) -> std::io::Result<()>) -> Option<Exit> {
        if let (None, Some(folder)) = (self.trouble, &self.folder) {
            let written = write(folder);
            self.note(written.err().map(|error| error.to_string()));
        }
        self.trouble
    }
}

/// What the threads of a campaign need for each row that can be run.
fn jobs(rows: &[Row<'_>], reports: &Path) -> Vec<Job> {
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
    notes: Notes<'a>,
}

impl Meanwhile for Watched<'_> {
    fn look(&mut self) {
        self.failures.try_iter().for_each(|failure| self.live.failed(&failure));
    }

    fn note(&mut self, so_far: &Results) {
        self.notes.write(&so_far.summaries, &so_far.groups);
    }
}

/// Writes a scenario file for a run with a step that does not return. It is not a capsule, because the run has no
/// finding.
fn write_down(job: &Job, post: &Post, place: &mut Place) -> Hung {
    let text = written_out(&job.batch(), post.seed, job.schema.as_deref());
    let name = format!("hung-{}-{}.json", job.scenario.name().replace('/', "-"), post.seed);
    let kept = place.folder.as_ref().map(|folder| folder.keep(&name, &text));
    let file = kept.and_then(|kept| kept.map_err(|error| place.note(Some(error.to_string()))).ok());
    Hung { scenario: job.file.clone(), seed: post.seed, file }
}

/// The campaign before its first run.
fn blank(rows: &[Row<'_>], how: How, timed: bool) -> Record {
    let summary = |row: &Row<'_>| match &row.batch {
        Ok(batch) => Summary::of_batch(batch),
        Err(why) => row.refused(why),
    };
    Record {
        subjects: rows.iter().map(|row| row.subject.clone()).collect(),
        summaries: rows.iter().map(summary).collect(),
        groups: Vec::new(),
        earlier: Vec::new(),
        hung: Vec::new(),
        shards: Shards::one(how.shard),
        named: how.named,
        timed,
    }
}

/// The seeds of a campaign with a time limit are those that were run.
fn only_taken(record: &mut Record, rows: &[Row<'_>], taken: &[Option<SeedRange>]) {
    let can_run = (0..rows.len()).filter(|&place| rows[place].batch.is_ok());
    for (place, seeds) in can_run.zip(taken) {
        if let Some(seeds) = *seeds {
            record.subjects[place].seeds = seeds;
            record.summaries[place].wanted = u128::from(record.summaries[place].totals.runs);
        }
    }
}

/// The exit code for the results of a campaign.
pub(crate) fn exit(record: &Record, interrupted: bool) -> Exit {
    let exit = Exit::of(&Tally::of(&record.summaries), interrupted);
    let milder = matches!(exit, Exit::Held | Exit::Unmet | Exit::NothingRan);
    let hung = record.hung.iter().map(|_| Exit::Violated);
    let known = hung.chain(record.still_violated().map(Exit::of_failure)).min_by_key(|exit| exit.code());
    known.filter(|_| milder).unwrap_or(exit)
}
