//! Loads scenarios from paths and names, and collects all errors in them.

use crate::error::CliError;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::files::file_kind::{describe_non_scenario, is_scenario};
use crate::files::names::resolve_folder;
use crate::files::{
    SCHEMA_SUFFIX, ScenarioSearchResult, ScenarioSource, find_scenarios, find_single_scenario,
};
use crate::input::overrides::ScenarioOverrides;
use crate::output::eprint;
use std::path::{Path, PathBuf};
use std::vec;
use whitewater_scenario::scenario::{Diagnostic, Scenario};

/// A scenario and its source.
#[derive(Clone, Debug)]
pub(crate) struct LoadedScenario {
    /// The name to show: the path within the requested folder, or the name in the file.
    pub(crate) name: String,
    /// The path of the file, or the name of a built-in scenario.
    pub(crate) file: String,
    /// The variant of that file, if the command runs each as a scenario of its own.
    pub(crate) variant: Option<String>,
    /// See [`Subject::is_required`](whitewater_report::subject::Subject::is_required).
    pub(crate) is_required: bool,
    /// Whether the user named this scenario, and not only its folder.
    pub(crate) is_named_explicitly: bool,
    pub(crate) scenario: Scenario,
    /// Why the system under test cannot run the scenario. `None` if it can.
    pub(crate) skip_reason: Option<String>,
    /// Names the file's options that `--system` or `--program` leaves out.
    pub(crate) options_warning: Option<Diagnostic>,
}

impl LoadedScenario {
    /// If the scenario is a capsule (saved failing run), adds the expectation that its recorded
    /// failure occurs. Other scenarios are unchanged.
    pub(crate) fn expect_recorded_failure(&mut self) {
        self.scenario = self.scenario.clone().expect_recorded_failure();
    }

    /// The warnings about the scenario.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = FileError> {
        let warnings = self.scenario.warnings().iter().chain(&self.options_warning);
        warnings.map(|warning| FileError::from_diagnostic(&self.file, warning))
    }
}

/// Specifies which scenarios to load.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LoadRequest<'a> {
    /// The files, folders and scenario names to load.
    pub(crate) paths: &'a [PathBuf],
    /// The `--only` filter. A scenario found in a folder is loaded only if its name contains one of
    /// these words, or if there are no words.
    pub(crate) name_filters: &'a [String],
    /// The overrides to apply to each scenario.
    pub(crate) overrides: Option<&'a ScenarioOverrides>,
}

/// The result of loading a file: its name, and the scenario or all its errors.
pub(crate) type LoadResult = (String, Result<LoadedScenario, Vec<FileError>>);

/// An iterator that loads scenario files one at a time.
pub(crate) struct ScenarioReader<'a> {
    sources: vec::IntoIter<ScenarioSource>,
    errors: vec::IntoIter<FileError>,
    overrides: Option<&'a ScenarioOverrides>,
    /// Files in the folders that are not scenarios.
    skipped_paths: Vec<PathBuf>,
}

impl<'a> ScenarioReader<'a> {
    /// Finds the requested scenario files. The iterator reports an unreadable folder as an error, just
    /// as it does an unreadable file.
    pub(crate) fn new(request: LoadRequest<'a>) -> Self {
        let paths: Vec<PathBuf> =
            request.paths.iter().map(|path| resolve_project_path(path, request.overrides)).collect();
        let ScenarioSearchResult { mut sources, skipped_paths, errors } = find_scenarios(&paths);
        let matches_filter = |name: &String| {
            request.name_filters.is_empty() || request.name_filters.iter().any(|word| name.contains(word))
        };
        sources.retain(|source| source.relative_name.as_ref().is_none_or(matches_filter));
        let (sources, errors) = (sources.into_iter(), errors.into_iter());
        Self { sources, errors, overrides: request.overrides, skipped_paths }
    }

    /// Prints the names of skipped files on one line. Prints nothing if all are schemas, which are often
    /// stored next to scenarios.
    pub(crate) fn print_skipped(&self) {
        const MAX_PRINTED_NAMES: usize = 8;
        let is_schema = |path: &PathBuf| path.to_string_lossy().ends_with(SCHEMA_SUFFIX);
        if self.skipped_paths.iter().all(is_schema) {
            return;
        }
        let names = self.skipped_paths.iter().take(MAX_PRINTED_NAMES).map(|path| path.display().to_string());
        let names = names.collect::<Vec<_>>().join(", ");
        let (count, ellipsis) = (
            self.skipped_paths.len(),
            if self.skipped_paths.len() > MAX_PRINTED_NAMES { ", ..." } else { "" },
        );
        eprint(format_args!("note: ignored paths that are not scenarios ({count}): {names}{ellipsis}"));
    }
}

impl Iterator for ScenarioReader<'_> {
    type Item = LoadResult;

    fn next(&mut self) -> Option<LoadResult> {
        for source in self.sources.by_ref() {
            let file = source.path.display().to_string();
            match load_source(&source, &file, self.overrides) {
                Some(result) => return Some((file, result)),
                None => self.skipped_paths.push(source.path),
            }
        }
        let error = self.errors.next()?;
        Some((error.diagnostic.file.clone(), Err(vec![error])))
    }
}

/// Loads one scenario, or returns all its errors. Returns `None` if the file was found in a folder
/// and turns out not to be a scenario.
fn load_source(
    source: &ScenarioSource,
    file: &str,
    overrides: Option<&ScenarioOverrides>,
) -> Option<Result<LoadedScenario, Vec<FileError>>> {
    let is_named_explicitly = source.relative_name.is_none();
    let suite_text =
        overrides.filter(|_| !source.path.exists()).and_then(|overrides| overrides.suite_scenario_text(file));
    let is_built_in = source.built_in_text.is_some() || suite_text.is_some();
    let unsupported_reason = suite_text.clone().and_then(Result::err);
    let text = match suite_text.and_then(Result::ok).map_or_else(|| source.read(), Ok) {
        Ok(text) => text,
        Err(error) => return (is_named_explicitly || !source.is_too_large()).then(|| Err(vec![*error])),
    };
    if !is_named_explicitly && !is_scenario(&text) {
        return None;
    }
    if let Some(description) = describe_non_scenario(&text) {
        return Some(Err(vec![FileError::for_file(&source.path, &description)]));
    }
    let loaded_scenario = from_text(file, &text, is_built_in, overrides);
    Some(loaded_scenario.map(|loaded_scenario| LoadedScenario {
        name: source.relative_name.clone().unwrap_or(loaded_scenario.name),
        is_named_explicitly,
        skip_reason: unsupported_reason.or(loaded_scenario.skip_reason),
        ..loaded_scenario
    }))
}

fn resolve_project_path(path: &Path, overrides: Option<&ScenarioOverrides>) -> PathBuf {
    overrides.map_or_else(|| path.to_owned(), |overrides| overrides.resolve_scenario_path(path))
}

/// Parses a scenario and applies the overrides.
pub(crate) fn from_text(
    file: &str,
    text: &str,
    is_built_in: bool,
    overrides: Option<&ScenarioOverrides>,
) -> Result<LoadedScenario, Vec<FileError>> {
    let parse_result = match overrides {
        Some(overrides) => overrides.parse(file, text, is_built_in),
        None => Scenario::parse(file, text).map(|scenario| (scenario, None)),
    };
    let (scenario, skip_reason) = parse_result.map_err(|errors| {
        errors.iter().map(|error| FileError::from_diagnostic(file, error)).collect::<Vec<_>>()
    })?;
    // A checkout has the built-in scenarios as files. A capsule is the record of a run.
    let is_written_by_user = !is_built_in
        && whitewater_built_in::ALL.iter().all(|built_in| built_in.text != text)
        && scenario.recorded_failure().is_none();
    Ok(LoadedScenario {
        name: scenario.name().to_owned(),
        file: file.to_owned(),
        variant: None,
        is_required: is_written_by_user,
        is_named_explicitly: true,
        options_warning: overrides
            .filter(|_| !is_built_in)
            .and_then(|overrides| overrides.warn_of_dropped_options(file, text, &scenario)),
        scenario,
        skip_reason,
    })
}

/// Loads a scenario whose text is compiled into this executable.
///
/// # Errors
///
/// Returns every error that the overrides cause in the scenario.
pub(crate) fn load_text(
    name: &str,
    text: &str,
    overrides: &ScenarioOverrides,
) -> Result<LoadedScenario, CliError> {
    from_text(name, text, true, Some(overrides)).map_err(CliError::diagnostics)
}

/// Loads all requested scenarios.
///
/// # Errors
///
/// Returns an error if any file has errors, or if there are no scenarios.
pub(crate) fn load(request: LoadRequest<'_>, quiet: bool) -> Result<Vec<LoadedScenario>, CliError> {
    let mut reader = ScenarioReader::new(request);
    let results: Vec<LoadResult> = reader.by_ref().collect();
    if !quiet {
        reader.print_skipped();
        request.paths.iter().for_each(|path| print_shadowed_folder_note(path));
    }
    if results.is_empty() {
        return Err(CliError::unprefixed(Exit::NothingRan, [no_scenarios_message(request)]));
    }
    if results.iter().any(|(_, loaded_scenario)| loaded_scenario.is_err()) {
        return Err(CliError::diagnostics(
            results.into_iter().filter_map(|(_, loaded_scenario)| loaded_scenario.err()).flatten(),
        ));
    }
    Ok(results.into_iter().filter_map(|(_, loaded_scenario)| loaded_scenario.ok()).collect())
}

/// If `path` names both a scenario and a folder, the scenario wins. Prints a note on how to select
/// the folder instead.
fn print_shadowed_folder_note(path: &Path) {
    if !path.exists()
        && resolve_folder(path).is_some()
        && let Ok(source) = find_single_scenario(path)
    {
        let (name, scenario) = (path.display(), source.path.display());
        eprint(format_args!("note: `{name}` is the scenario {scenario}; for the folder, write `{name}/`"));
    }
}

/// Loads the scenario with this path or name, and applies the overrides.
///
/// # Errors
///
/// Returns an error if the scenario cannot be found or is invalid.
pub(crate) fn load_file(
    path: &Path,
    overrides: Option<&ScenarioOverrides>,
) -> Result<LoadedScenario, CliError> {
    let result = find_single_scenario(&resolve_project_path(path, overrides))
        .map_err(|error| vec![*error])
        .and_then(|source| {
            load_source(&source, &source.path.display().to_string(), overrides)
                .expect("a file that is named is read")
        });
    result.map_err(CliError::diagnostics)
}

/// Returns the error message for a request that matched no scenario.
pub(crate) fn no_scenarios_message(LoadRequest { paths, name_filters, .. }: LoadRequest<'_>) -> String {
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    let filter_text = match name_filters {
        [] => String::new(),
        words => format!(" with `{}` in its name", words.join("` or `")),
    };
    format!("nothing ran: no scenario{filter_text} (*.json, *.jsonc, *.json5) found in {}", paths.join(", "))
}
