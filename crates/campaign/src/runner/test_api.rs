//! Runs a campaign as one call in a plain `#[test]`. [`Trial::assert_holds`] returns if every run passed. Otherwise it
//! panics, and the message says what failed and how to run it again.
//!
//! The call prints nothing while it runs. After a violation it leaves a capsule in the folder that the test names.
//!
//! The environment variable [`SEEDS`] makes every such test run more seeds. This gives a longer search without a change
//! to the code.

use crate::atomic_file;
use crate::failures::capsule::capsule;
use crate::failures::finding::failure;
use crate::failures::group::Group;
use crate::jobs::batch::{Batch, MakeRunner, Overrides};
use crate::jobs::seeds::SeedRange;
use crate::runner::run::{How, run};
use crate::runner::summary::{Standing, Summary};
use std::env;
use std::ffi::OsStr;
use std::fmt::Write;
use std::fs;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::thread::available_parallelism;
use whitewater_built_in::ALL as BUILT_IN;
use whitewater_scenario::scenario::encoding::decode;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// The environment variable with the minimum number of seeds that a test runs.
pub const SEEDS: &str = "WHITEWATER_SEEDS";

/// A system and the scenario that it must pass. [`Trial::new`] fills in defaults that suit most tests.
#[derive(Clone, Debug)]
pub struct Trial<'a> {
    /// The name of the system, as the command lists it.
    pub system: &'a str,
    /// Creates a runner for the system, once per thread.
    pub runner: MakeRunner,
    /// The path of the scenario file, or the name of a built-in scenario such as `campaign/small`.
    pub scenario: &'a str,
    /// The seeds, inclusive. A scenario with a fixed seed runs with that seed only.
    pub seeds: RangeInclusive<u64>,
    /// The folder for the capsule of a violation. It is created when it is needed.
    pub capsules: &'a str,
    /// The shell command that runs a binary with this system. The panic message uses it in the line that replays a
    /// failure.
    pub command: &'a str,
}

impl<'a> Trial<'a> {
    /// A test of the system `system` with the scenario file `scenario`: seeds 1 to 200, capsules in `target/failures`,
    /// and `cargo run --` as the command that replays them.
    #[must_use]
    pub const fn new(system: &'a str, runner: MakeRunner, scenario: &'a str) -> Self {
        let (capsules, command) = ("target/failures", "cargo run --");
        Self { system, runner, scenario, seeds: 1..=200, capsules, command }
    }

    /// Sets the seeds to run, inclusive.
    #[must_use]
    pub fn seeds(self, seeds: RangeInclusive<u64>) -> Self {
        Self { seeds, ..self }
    }

    /// Sets the folder for capsules.
    #[must_use]
    pub fn capsules(self, capsules: &'a str) -> Self {
        Self { capsules, ..self }
    }

    /// Sets the shell command for the line that replays a failure.
    #[must_use]
    pub fn command(self, command: &'a str) -> Self {
        Self { command, ..self }
    }

    /// Runs every seed twice, on all cores. [`SEEDS`] in the environment can ask for more seeds; they follow the given
    /// ones.
    ///
    /// # Panics
    ///
    /// Panics if [`SEEDS`] is not a number, the scenario cannot be read, the system refuses it, a run fails, or
    /// two runs of one seed differ. The last line of the message is a command that runs the failure again. It uses the
    /// capsule if one could be written.
    #[track_caller]
    pub fn assert_holds(&self) -> Summary {
        let text = text(self.scenario).unwrap_or_else(|error| panic!("{}: {error}", self.scenario));
        let scenario =
            Scenario::parse(self.scenario, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]));
        let seeds = match scenario.seeds() {
            Seeds::Fixed(seed) => SeedRange::one(seed),
            Seeds::Free(_) => {
                let seeds = SeedRange::new(*self.seeds.start(), *self.seeds.end())
                    .unwrap_or_else(|| panic!("the seed range {:?} is empty", self.seeds));
                at_least(seeds, env::var_os(SEEDS).as_deref()).unwrap_or_else(|wrong| panic!("{wrong}"))
            }
        };
        let overrides = Overrides { system: Some(self.system.to_owned()), bug: None };
        let batch = Batch { scenario: &scenario, seeds, overrides: &overrides, runner: self.runner };
        if let Some(refusal) = batch.refusal() {
            panic!("{}: {refusal}", self.scenario);
        }
        let threads = available_parallelism().map_or(1, usize::from);
        let how = How { settings: Settings::default(), twice: true, tells_why: false, threads };
        let summary = run(&[batch], &how, &AtomicBool::new(false), &mut |_| ()).swap_remove(0);
        // A passing test prints nothing, so it could not show skipped seeds.
        let passed =
            summary.judged_strictly(batch.scenario).standing() == Standing::Held && summary.refused.is_none();
        assert!(passed, "{}", self.story(&batch, &summary));
        summary
    }

    /// The text of the panic: what went wrong, then the line that runs it again.
    fn story(&self, batch: &Batch<'_>, summary: &Summary) -> String {
        let mut story = format!("{} failed {}\n", self.system, self.scenario);
        let seed = summary
            .difference
            .map(|difference| difference.seed)
            .or_else(|| summary.violation.as_ref().or(summary.missed.as_ref()).map(|verdict| verdict.seed));
        for (runs, what) in [
            (summary.differing, "are nondeterministic"),
            (summary.violated, "violate a property"),
            (summary.unmet, "miss an expectation"),
        ] {
            if runs > 0 {
                say(&mut story, format_args!("  {runs} of {} seeds {what}", summary.wanted));
            }
        }
        if let Some(step) = summary.difference.and_then(|difference| difference.step) {
            say(&mut story, format_args!("  two runs diverge at step {step}"));
        }
        if let Some(verdict) = summary.violation.as_ref().or(summary.missed.as_ref()) {
            blame(&mut story, verdict);
        }
        if let Some(why) = &summary.refused {
            say(&mut story, format_args!("  {} seeds were skipped: {why}", summary.skipped_of(batch.seeds)));
        }
        for what in summary.judged_strictly(batch.scenario).never_met() {
            say(&mut story, format_args!("  no run met `{what}`"));
        }
        let failure =
            summary.violation.as_ref().or(summary.missed.as_ref()).filter(|_| summary.difference.is_none());
        if let Some(capsule) = failure.and_then(|verdict| self.keep(batch, verdict.seed)) {
            say(&mut story, format_args!("reproduce: {} replay {}", self.command, capsule.display()));
            return story;
        }
        let again = match (seed, summary.difference) {
            (Some(seed), Some(_)) => format!("--seed {seed} --twice"),
            (Some(seed), None) => format!("--seed {seed}"),
            (None, _) => format!("--seeds {}..{}", batch.seeds.first(), batch.seeds.last()),
        };
        say(
            &mut story,
            format_args!(
                "reproduce: {} run {} --system {} {again}",
                self.command, self.scenario, self.system
            ),
        );
        story
    }
}

/// The text of the scenario in this file; if there is no such file, of the built-in scenario of this name.
fn text(scenario: &str) -> io::Result<String> {
    match fs::read(scenario) {
        Ok(bytes) => decode(&bytes).map_err(io::Error::other),
        Err(error) => {
            let built_in = BUILT_IN.iter().find(|one| one.name == scenario);
            built_in.map(|one| one.text.to_owned()).ok_or(error)
        }
    }
}

impl Trial<'_> {
    /// Runs a violation once more and writes its capsule. Returns the path, or `None` if that fails.
    fn keep(&self, batch: &Batch<'_>, seed: u64) -> Option<PathBuf> {
        let settings = Settings { keep: Keep::All, ladder: true, ..Settings::default() };
        let plan = batch.plan(seed);
        let verdict = batch.new_runner().run(plan.clone(), &settings).ok()?;
        let name = Group::of(self.scenario, &verdict)?.file_name(batch.scenario.name());
        let text = capsule(batch, &plan, &verdict, failure(&verdict)?.as_ref(), None);
        let file = Path::new(self.capsules).join(name);
        fs::create_dir_all(self.capsules).and_then(|()| atomic_file::write(&file, text)).ok()?;
        Some(file)
    }
}

/// Returns these seeds, followed by more if the environment variable [`SEEDS`] asks for a larger number.
fn at_least(seeds: SeedRange, set: Option<&OsStr>) -> Result<SeedRange, String> {
    let Some(set) = set else { return Ok(seeds) };
    let number: Option<u64> = set.to_str().and_then(|text| text.parse().ok()).filter(|number| *number > 0);
    let number = number.ok_or_else(|| {
        format!("{SEEDS} is {set:?}, but must be a positive number of seeds, such as {SEEDS}=5000")
    })?;
    let last = seeds.first().saturating_add(number - 1).max(seeds.last());
    Ok(SeedRange::new(seeds.first(), last).expect("the last seed only goes up"))
}

/// Adds what one run found to the text.
fn blame(story: &mut String, verdict: &Verdict) {
    for finding in verdict.found() {
        say(
            story,
            format_args!(
                "  {} ({}), seed {}",
                finding.property.heading(),
                finding.property.name(),
                verdict.seed
            ),
        );
        for fact in &finding.facts {
            say(story, format_args!("    step {}: {}", fact.at.step, fact.text));
        }
    }
    for unmet in verdict.unmet() {
        say(story, format_args!("  {}, seed {}", unmet.sentence(), verdict.seed));
    }
}

fn say(story: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(story, "{line}").expect("a string takes all that is written to it");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_asks_for_more_seeds_and_never_for_fewer() {
        let seeds = |text: &str| at_least(SeedRange::new(11, 20).unwrap(), Some(OsStr::new(text)));
        assert_eq!(at_least(SeedRange::one(3), None), Ok(SeedRange::one(3)));
        assert_eq!(seeds("5000"), Ok(SeedRange::new(11, 5010).unwrap()));
        assert_eq!(seeds("4"), Ok(SeedRange::new(11, 20).unwrap()));
        assert_eq!(seeds("18446744073709551615"), Ok(SeedRange::new(11, u64::MAX).unwrap()));
        for wrong in ["", "0", "-1", "many", "1..9", "1e3"] {
            let message = seeds(wrong).unwrap_err();
            assert!(message.starts_with(&format!("{SEEDS} is \"{wrong}\", but")), "{message}");
        }
    }
}
