//! Chooses the variant of a file that a command for one run shows.

use crate::args::{OverrideArgs, RunSelector};
use crate::error::CliError;
use crate::input::batches::load_variant;
use crate::input::load::LoadedScenario;
use crate::input::single_run::{prepare_run, select_seed};
use crate::input::variants::{VariantChoice, axes, combinations};
use crate::output::eprint;
use whitewater_campaign::{Keep, SeedRequest, run_seed};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;
use whitewater_systems::SystemEntry;

/// Returns the first variant in which the seed has its worst outcome, so that the command ends as `run` does, and the
/// overrides that select it. The scenario itself counts as the last variant.
pub(super) fn select_variant(
    base: LoadedScenario,
    selector: &RunSelector,
    settings: Settings,
    program: &str,
    systems: &[SystemEntry],
) -> Result<(LoadedScenario, OverrideArgs), CliError> {
    if base.scenario.variants().is_empty() || base.scenario.recorded_failure().is_some() {
        return Ok((base, selector.changes.clone()));
    }
    let mut worst: Option<(Option<Outcome>, String, LoadedScenario, OverrideArgs)> = None;
    let variants = combinations(&axes(base.scenario.variants(), &[]))?;
    for choice in variants.into_iter().chain([VariantChoice::default()]) {
        let mut changes = selector.changes.clone();
        changes.settings.extend(choice.settings);
        let variant = load_variant(&base.file, &changes, program, systems)?;
        let seed = select_seed(&variant, selector.seed);
        let overrides = changes.overrides();
        let batch = prepare_run(&variant, seed, &overrides, program, systems)?;
        // If the system refuses the seed in every variant, the command reports why.
        let run = run_seed(&batch, seed, SeedRequest::new(settings, Keep::Verdict));
        let outcome = run.ok().map(|run| run.into_verdict().outcome());
        if worst.as_ref().is_none_or(|(worst_outcome, ..)| outcome > *worst_outcome) {
            worst = Some((outcome, choice.labels.concat(), variant, changes));
        }
    }
    let (outcome, name, variant, changes) = worst.expect("the file has a variant");
    let reason =
        if outcome > Some(Outcome::Held) { "in which this seed fails" } else { "as this seed fails in none" };
    let shown =
        if name.is_empty() { "the scenario itself".to_owned() } else { format!("the variant `{name}`") };
    eprint(format_args!("note: showing {shown}, {reason}; `--set variant=NAME` selects another"));
    Ok((variant, changes))
}
