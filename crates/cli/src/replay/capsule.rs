//! Reads the failure that a capsule records, and explains it.

use crate::error::Error;
use crate::input::load::{Loaded, load_file};
use crate::input::single_run;
use crate::output::{print_error, say};
use std::path::Path;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::replay::replay as run_again;
use whitewater_campaign::shrink::needs_of_capsule;
use whitewater_campaign::why::Story;
use whitewater_report::shrunk::needs;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::ladder::{Ladder, decode};
use whitewater_scenario::scenario::Seeds;
use whitewater_scenario::scenario::found::Found;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::Listed;

/// A scenario that records a finding.
pub(crate) struct Capsule {
    pub(crate) loaded: Loaded,
    pub(crate) found: Found,
    pub(crate) ladder: Option<Ladder>,
    pub(crate) seed: u64,
}

impl Capsule {
    /// The scenario with its seed and system, ready to run.
    pub(crate) fn batch<'a>(
        &'a self,
        overrides: &'a Overrides,
        program: &str,
        systems: &[Listed],
    ) -> Result<Batch<'a>, Error> {
        single_run::batch(&self.loaded, self.seed, overrides, program, systems)
    }

    /// The same run, in the form for reports.
    pub(crate) fn subject(&self, program: &str) -> Subject {
        single_run::subject(
            &self.loaded,
            self.seed,
            Asked { program: program.to_owned(), ..Asked::default() },
        )
    }
}

/// Returns the capsule in a scenario, or an error if it is not one.
pub(crate) fn capsule_of(loaded: Loaded, quiet: bool, program: &str) -> Result<Capsule, Error> {
    let wrong = |what: &str| single_run::refuse(&loaded, what);
    let Some(found) = loaded.scenario.found().cloned() else {
        let file = &loaded.file;
        return Err(wrong(&format!(
            "not a capsule: it has no `found` section; add -i to debug it, or run it: `{program} run {file}`"
        )));
    };
    let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = loaded.scenario.seeds() else {
        return Err(wrong("invalid capsule: it has no `seed`"));
    };
    if !quiet {
        loaded.warnings().for_each(say);
    }
    let ladder = found.ladder.as_deref().and_then(decode);
    Ok(Capsule { found, ladder, seed, loaded })
}

/// Describes the faults that the violation needs.
pub(crate) fn needed_in_words(capsule: &Capsule, batch: &Batch<'_>) -> Option<Vec<String>> {
    needs_of_capsule(&capsule.found, batch).map(|places| needs(&batch.plan(capsule.seed), &places))
}

/// The verdict and the explanation for a capsule. `None` if its run differs from the recorded one.
pub(crate) fn story_of(file: &Path, program: &str, systems: &[Listed]) -> Option<(Verdict, Story)> {
    let capsule = load_file(file, None)
        .and_then(|loaded| capsule_of(loaded, true, program))
        .map_err(print_error)
        .ok()?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems).map_err(print_error).ok()?;
    let again = run_again(&batch, &capsule.found, capsule.ladder.as_ref()).ok()?;
    again.is_same().then_some((again.verdict, again.story))
}
