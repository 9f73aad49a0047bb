//! `zoo`: looks for every planted bug, and checks that the correct node passes the same campaigns.
//!
//! This proves that the campaigns find the bugs that they are made for, and shows how small the runs are that reveal
//! them. The list of bugs says what counts as finding each one.

use crate::args::choices::Format;
use crate::args::{CAMPAIGNS, Common, STORIES, Zoo};
use crate::atomic_file::ready;
use crate::campaign::shrink::{FOR_THE_WORST, second_attempt};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{Wanted, load};
use crate::input::systems::bug_help;
use crate::output::progress::Progress;
use crate::output::{Output, print_early, verdict_on};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::{Batch, MakeRunner, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shrink::How;
use whitewater_campaign::smallest::{Smallest, smallest};
use whitewater_campaign::truth::{Honesty, Stories, stories};
use whitewater_campaign::zoo::{Bag, Hunting, Quarry, SIZES, hunt_first, hunt_within, untried};
use whitewater_check::property::Property;
use whitewater_report::zoo::{Hunted, Looked, document, json_lines, markdown, table};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::Listed;
use whitewater_systems::bugs::{BUGS, Bug, Hunt, SYSTEM, campaigns, find};
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// Runs the command `zoo`.
pub(crate) fn zoo(zoo: &Zoo, common: &Common, systems: &[Listed], stop: &AtomicBool) -> Result<Exit, Error> {
    let ground = Ground::prepare(zoo, systems)?;
    let mut output = Output::open(zoo.results.output.as_deref(), common.color)?;
    if let Some(dir) = zoo.report_dir.as_deref()
        && let Err(error) = ready(dir)
    {
        return Err(verdict_on(&dir.display().to_string(), &error));
    }
    let hunted = ground.hunt_all(zoo.bug.as_deref(), common, stop);
    let (command, size) = (command(zoo), (zoo.campaigns, zoo.seeds));
    let json = || document(&hunted, &command, size, ground.how.threads);
    match zoo.results.format {
        Format::Human => output.page(&table(&hunted)),
        Format::Json => output.text(&json()),
        Format::Ndjson => output.text(&json_lines(&hunted)),
    }
    let exit = match stop.load(Ordering::Relaxed) {
        true => Exit::Interrupted,
        false => verdict(&hunted),
    };
    let kept = zoo.report_dir.as_deref().filter(|_| exit != Exit::Interrupted).map_or(Ok(()), |dir| {
        keep(&dir.join("zoo.md"), &markdown(&hunted, &command, size), common)
            .and_then(|()| keep(&dir.join("zoo.json"), &json(), common))
    });
    // Both errors are printed, and that of the results decides the exit code.
    let kept = kept.map_err(print_early);
    output.finish().and(kept).map(|()| exit)
}

/// Writes a file of the report.
fn keep(file: &Path, text: &str, common: &Common) -> Result<(), Error> {
    let mut output = Output::open(Some(file), common.color)?;
    output.text(text);
    output.finish()
}

/// The exit code: the correct node must pass, and every bug must be found.
fn verdict(hunted: &[Looked]) -> Exit {
    let unwell =
        |correct: bool| hunted.iter().any(|one| one.hunted.bug.is_none() == correct && !one.hunted.is_well());
    if unwell(true) {
        Exit::Violated
    } else if unwell(false) {
        Exit::Unmet
    } else {
        Exit::Held
    }
}

/// The command that repeats the search.
fn command(zoo: &Zoo) -> String {
    let bug = zoo.bug.as_ref().map_or(String::new(), |bug| format!(" --bug {bug}"));
    let dir = zoo.report_dir.as_ref().map_or(String::new(), |dir| format!(" --report-dir {}", dir.display()));
    let place = match zoo.scenarios == Path::new(CAMPAIGNS) {
        true => String::new(),
        false => format!(" --scenarios {}", zoo.scenarios.display()),
    };
    let first = if zoo.first_only { " --first-only" } else { "" };
    let as_found = if zoo.no_shrink { " --no-shrink" } else { "" };
    let stories = match zoo.stories {
        STORIES => String::new(),
        many => format!(" --stories {many}"),
    };
    format!(
        "whitewater zoo{bug}{place} --campaigns {} --seeds {}{as_found}{first}{stories}{dir}",
        zoo.campaigns, zoo.seeds
    )
}

/// The campaign in this folder. Only the oldest four must be there; for the others, the built-in ones are used.
fn campaign(folder: &Path, name: &str) -> PathBuf {
    let own = folder.join(name);
    let must_be =
        [Hunt::Small, Hunt::Snapshots, Hunt::Default, Hunt::Liveness].map(Hunt::name).contains(&name);
    match must_be || own.with_extension("json").exists() {
        true => own,
        false => Path::new(CAMPAIGNS).join(name),
    }
}

/// A campaign ends after this many steps, unless it has not found its bug yet.
const MAX_STEPS: u64 = 1_500_000;

/// The options that make a run correct although a bug is planted.
const HONESTY: Honesty = Honesty { after: HONEST_AFTER, at: HONEST_IN };

/// The settings and scenarios of the search.
struct Ground {
    /// The scenarios, in the order of [`campaigns`].
    scenarios: Vec<Scenario>,
    runner: MakeRunner,
    how: Hunting,
    /// Whether runs are shrunk.
    shrinks: bool,
    /// Whether a campaign ends at its first violation.
    first_only: bool,
    /// The number of explanations to check for each bug.
    stories: u64,
}

impl Ground {
    fn prepare(zoo: &Zoo, systems: &[Listed]) -> Result<Self, Error> {
        if let Some(bug) = zoo.bug.as_deref().filter(|bug| find(bug).is_none()) {
            return Err(Error::usage(format!("unknown bug `{bug}`; {}", bug_help(bug, "whitewater"))));
        }
        let Some(system) = systems.iter().find(|system| system.name == SYSTEM) else {
            return Err(Error::usage("this binary does not include the built-in Raft; run `whitewater zoo`"));
        };
        let paths: Vec<_> = campaigns().map(|name| campaign(&zoo.scenarios, name)).collect();
        let loaded = load(Wanted { paths: &paths, ..Wanted::default() }, true)?;
        let how = Hunting { campaigns: zoo.campaigns, seeds: zoo.seeds, threads: zoo.threads.count() };
        let scenarios = loaded.into_iter().map(|loaded| loaded.scenario).collect();
        Ok(Self {
            scenarios,
            runner: system.runner,
            how,
            shrinks: !zoo.no_shrink,
            first_only: zoo.first_only,
            stories: zoo.stories,
        })
    }

    /// Looks for the bug with this name, or for all bugs and in the correct node.
    fn hunt_all(&self, name: Option<&str>, common: &Common, stop: &AtomicBool) -> Vec<Looked> {
        let wanted = BUGS.iter().filter(|bug| name.is_none_or(|name| bug.name == name));
        let correct = campaigns().filter(|_| name.is_none());
        let total = (wanted.clone().count() + correct.clone().count()) as u128;
        let mut progress = Progress::new(total, common);
        let mut hunted: Vec<Looked> = Vec::new();
        let mut done = |one: Hunted, place: &str| {
            let stories = self.stories(one.bug, place, stop);
            let untried = self.untried(&one, place, stop);
            hunted.push(Looked { hunted: one, stories, untried });
            let unwell = hunted.iter().filter(|one| !one.hunted.is_well()).count() as u64;
            progress.update(hunted.len() as u128, total, unwell);
        };
        wanted.take_while(|_| !stop.load(Ordering::Relaxed)).for_each(|bug| {
            done(self.bug(bug, stop), bug.campaign());
        });
        correct
            .take_while(|_| !stop.load(Ordering::Relaxed))
            .for_each(|hunt| done(self.nothing(hunt, stop), hunt));
        hunted
    }

    fn bug(&self, bug: &'static Bug, stop: &AtomicBool) -> Hunted {
        let overrides = Overrides { system: None, bug: Some(bug.name.to_owned()) };
        let batch = self.batch(bug.campaign(), &overrides);
        let (bag, hunt_ms) = timed(|| self.hunt(&batch, bug.campaign(), bug.properties, stop));
        let (smallest, shrink_ms) = timed(|| self.smallest(&batch, &bag, stop));
        Hunted {
            bug: Some(bug.name),
            about: bug.about,
            section: bug.section,
            properties: bug.properties.to_vec(),
            seen: bug.seen,
            campaign: bug.campaign(),
            bag,
            smallest,
            hunt_ms,
            shrink_ms,
        }
    }

    /// Checks the correct node, in which no property may be violated.
    fn nothing(&self, place: &'static str, stop: &AtomicBool) -> Hunted {
        let overrides = Overrides::default();
        let batch = self.batch(place, &overrides);
        let (bag, hunt_ms) = timed(|| self.hunt(&batch, place, &Property::ALL, stop));
        Hunted {
            bug: None,
            about: "The correct Raft, which must pass.",
            section: "",
            properties: Vec::new(),
            seen: &[],
            campaign: place,
            bag,
            smallest: None,
            hunt_ms,
            shrink_ms: 0,
        }
    }

    /// Checks explanations of failing runs.
    fn stories(&self, bug: Option<&str>, place: &str, stop: &AtomicBool) -> Option<Stories> {
        let overrides = Overrides { system: None, bug: bug.map(str::to_owned) };
        let batch = self.batch(place, &overrides);
        stories(&batch, HONESTY, (self.stories, self.how.threads), stop).ok()
    }

    /// In how many of the campaigns that missed a bug it changed nothing.
    fn untried(&self, one: &Hunted, place: &str, stop: &AtomicBool) -> usize {
        let overrides = Overrides { system: None, bug: one.bug.map(str::to_owned) };
        match one.bug {
            Some(_) => untried(&self.batch(place, &overrides), &one.bag, HONESTY, &self.how, stop),
            None => 0,
        }
    }

    /// The scenario of a campaign with its system. The search chooses the seeds itself.
    fn batch<'a>(&'a self, place: &str, overrides: &'a Overrides) -> Batch<'a> {
        let scenario = campaigns().zip(&self.scenarios).find(|(hunt, _)| *hunt == place);
        let (_, scenario) = scenario.expect("every campaign was read");
        Batch { scenario, seeds: SeedRange::one(1), overrides, runner: self.runner }
    }

    fn hunt(&self, batch: &Batch<'_>, place: &str, properties: &[Property], stop: &AtomicBool) -> Bag {
        let (quarry, seeds) = if place == Hunt::Liveness.name() {
            (Quarry::Delay, self.how.seeds.min(SIZES[SIZES.len() - 1]))
        } else {
            (Quarry::Violation(properties), self.how.seeds)
        };
        let how = Hunting { seeds, ..self.how };
        if self.first_only {
            hunt_first(batch, quarry, &how, stop)
        } else {
            hunt_within(batch, quarry, &how, MAX_STEPS, stop)
        }
    }

    /// The smallest run that shows a bug, if it was requested.
    fn smallest(&self, batch: &Batch<'_>, bag: &Bag, stop: &AtomicBool) -> Option<Smallest> {
        let how = How { budget: FOR_THE_WORST, threads: self.how.threads };
        let shrink = |how| smallest(batch, bag, self.how.seeds, &how, stop);
        let first = self.shrinks.then_some(how).and_then(shrink)?;
        second_attempt(&how, first.to).map_or(Some(first), shrink)
    }
}

/// Runs some work. Returns its result and its duration in milliseconds.
fn timed<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let began = Instant::now();
    let done = work();
    (done, u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX))
}
