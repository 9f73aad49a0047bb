//! Divides the arguments of `fuzz` between the cluster and the components.

use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::component::{ComponentPart, first_seeds};
use crate::component::{missing_component_error, scenario_named};
use crate::error::CliError;
use crate::files::find_scenarios;
use crate::input::load::{LoadRequest, ScenarioReader};
use crate::suite;
use std::path::{Path, PathBuf};
use std::slice;
use whitewater_campaign::seeds::SeedRange;
use whitewater_components::{ComponentKind, ComponentScenario, Target, kinds};

#[derive(Default)]
pub(super) struct Selection {
    pub(super) cluster_paths: Vec<PathBuf>,
    /// The scenarios that the user gave by name.
    named: Vec<ComponentScenario>,
    /// Those that `suite` or the key of a component includes, and `--only` keeps.
    included: Vec<ComponentScenario>,
}

impl Selection {
    pub(super) fn new(args: &FuzzArgs, global_args: &GlobalArgs, names_raft: bool) -> Result<Self, CliError> {
        let (components, words) = (global_args.named_components(), &args.runs.only);
        let (mut selection, mut whole_kinds) = (Self::default(), Vec::new());
        for path in &args.runs.scenarios {
            let scenario = scenario_named(path);
            match (scenario.map(|scenario| scenario.kind).or_else(|| kind_named(path, &components)), scenario)
            {
                (Some(kind), _) if !components.contains(&kind) => {
                    return Err(missing_component_error(path, kind));
                }
                (_, Some(scenario)) => selection.named.push(scenario),
                (Some(kind), None) => whole_kinds.push(kind),
                (None, None) if is_suite(path) && !components.is_empty() => {
                    whole_kinds.extend(&components);
                    // As in `test`, the built-in Raft is no part of a project that has only components.
                    selection.cluster_paths.extend(names_raft.then(|| path.clone()));
                }
                (None, None) => selection.cluster_paths.push(path.clone()),
            }
        }
        let is_kept = |name: &str| words.is_empty() || words.iter().any(|word| name.contains(word));
        selection.included.extend(
            ComponentScenario::all()
                .filter(|scenario| whole_kinds.contains(&scenario.kind) && is_kept(scenario.name())),
        );
        // It is no error if `--only` keeps nothing but the scenarios of components.
        if !words.is_empty()
            && !selection.kinds().is_empty()
            && !has_scenarios(&selection.cluster_paths, words)
        {
            selection.cluster_paths.clear();
        }
        Ok(selection)
    }

    pub(super) fn kinds(&self) -> Vec<ComponentKind> {
        self.named.iter().chain(&self.included).map(|scenario| scenario.kind).collect()
    }

    /// Gives `seeds` to each selected scenario of a component.
    pub(super) fn part<'a>(
        &self,
        target: &'a dyn Target,
        seeds: SeedRange,
        args: &FuzzArgs,
    ) -> Result<ComponentPart<'a>, CliError> {
        let mut part =
            ComponentPart::new(target, (seeds.first(), u64::MAX), args.shard, |scenario, max_runs| {
                // A scenario that waits for the real clock has a low limit, which naming it lifts.
                let limited_seeds = self.included.contains(&scenario).then(|| first_seeds(seeds, max_runs));
                self.named.contains(&scenario).then_some(seeds).or(limited_seeds)
            });
        part.empty_results.seeds = Some(seeds.to_argument());
        let is_unsupported = |scenario: &&ComponentScenario| {
            scenario.kind == part.kind() && part.empty_results.runs_of(**scenario).is_none()
        };
        match self.named.iter().find(is_unsupported) {
            Some(scenario) => Err(CliError::usage(format!(
                "{} does not apply to this {}",
                scenario.name(),
                scenario.kind.noun
            ))
            .with_help(scenario.info().about)),
            None => Ok(part),
        }
    }
}

/// The kind whose key is `path`, unless that means scenario files. A component's source folder often has this name.
fn kind_named(path: &PathBuf, components: &[ComponentKind]) -> Option<ComponentKind> {
    let kind = kinds().find(|kind| path == Path::new(kind.key))?;
    let paths = slice::from_ref(path);
    let has_files = !find_scenarios(paths).sources.is_empty() && has_scenarios(paths, &[]);
    (!has_files && components.contains(&kind)).then_some(kind)
}

/// Returns true if the path means the built-in suite, and not a folder of the user's.
fn is_suite(path: &PathBuf) -> bool {
    let sources = || find_scenarios(slice::from_ref(path)).sources;
    path == Path::new("suite")
        && sources().iter().all(|source| suite::has_scenario(&source.path.to_string_lossy()))
}

fn has_scenarios(paths: &[PathBuf], name_filters: &[String]) -> bool {
    ScenarioReader::new(LoadRequest { paths, name_filters, overrides: None }).next().is_some()
}
