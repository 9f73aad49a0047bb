//! Resolves `CAPSULE|SCENARIO`, `--seed` and the overrides to a single run.

use crate::args::Which;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{Loaded, load_file};
use crate::input::overrides::Values;
use crate::input::single_run;
use crate::input::systems::told;
use crate::output::say;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_report::exemptions::notes;
use whitewater_report::page::{Page, Style};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::Listed;

/// The run of a capsule, or one seed of a scenario.
pub(crate) struct Selection {
    pub(crate) loaded: Loaded,
    pub(crate) seed: u64,
    overrides: Overrides,
}

impl Selection {
    /// Loads the file and prints its warnings.
    ///
    /// # Errors
    ///
    /// Returns an error if the file is invalid, or an option would change a capsule.
    pub(crate) fn load(which: &Which, quiet: bool, systems: &[Listed]) -> Result<Self, Error> {
        let loaded = load_file(&which.file, Some(&Values::for_changes(&which.changes, systems)?))?;
        let is_capsule = loaded.scenario.found().is_some();
        if is_capsule && which.changes() {
            let why =
                "a capsule records one run; remove --seed, --system, --bug, --set and any waiver options";
            return Err(single_run::refuse(&loaded, why));
        }
        let seed = single_run::seed(&loaded, which.seed);
        if which.seed.is_some_and(|asked| asked != seed) {
            say(format_args!("note: {} has the fixed seed {seed}, so --seed is ignored", loaded.file));
        }
        if !quiet {
            loaded.warnings().for_each(say);
        }
        let overrides = if is_capsule { Overrides::default() } else { which.changes.overrides() };
        Ok(Self { loaded, seed, overrides })
    }

    pub(crate) fn is_capsule(&self) -> bool {
        self.loaded.scenario.found().is_some()
    }

    /// The run with its system, ready to start.
    pub(crate) fn batch(&self, program: &str, systems: &[Listed]) -> Result<Batch<'_>, Error> {
        single_run::batch(&self.loaded, self.seed, &self.overrides, program, systems)
    }

    /// The error that says why the system cannot do this run.
    pub(crate) fn refuse(&self, refusal: Unsupported, batch: &Batch<'_>, program: &str) -> Error {
        single_run::refuse(&self.loaded, &told(refusal, batch, program))
    }
}

/// The exit code for the run of a scenario.
pub(crate) fn exit_of(verdict: &Verdict) -> Exit {
    match verdict.outcome() {
        Outcome::Held => Exit::Held,
        Outcome::Unmet => Exit::Unmet,
        Outcome::Violated => Exit::Violated,
    }
}

/// A `note:` line for each waiver and known failure that applies to a run.
pub(crate) fn exemption_notes(batch: &Batch<'_>) -> Page {
    let mut page = Page::new();
    for note in notes(&batch.exemptions()) {
        page.add(Style::Notice, "note: ").plain(note).end_line();
    }
    page
}
