//! Loads scenarios from paths and names, and collects all errors in them.

use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::files::file_kind::{describe_non_scenario, is_scenario};
use crate::files::names::resolve_folder;
use crate::files::{SCHEMA_SUFFIX, ScenarioSource, SearchResult, find, find_one};
use crate::input::overrides::ScenarioOverrides;
use crate::output::eprint;
use std::path::{Path, PathBuf};
use std::vec;
use whitewater_scenario::scenario::Scenario;

/// A scenario and its source.
#[derive(Clone, Debug)]
pub(crate) struct LoadedScenario {
    /// The name to show: the path within the requested folder, or the name in the file.
    pub(crate) name: String,
    /// The path of the file, or the name of a built-in scenario.
    pub(crate) file: String,
    /// Whether the user named this scenario, and not only its folder.
    pub(crate) is_explicit: bool,
    /// The scenario itself.
    pub(crate) scenario: Scenario,
    /// Why the system under test cannot run it.
    pub(crate) skip_reason: Option<String>,
}

impl LoadedScenario {
    /// Makes a capsule expect its recorded failure. Other scenarios are unchanged.
    pub(crate) fn expect_recorded_failure(&mut self) {
        self.scenario = self.scenario.clone().expect_recorded_failure();
    }

    /// The warnings about the scenario.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = FileError> {
        self.scenario.warnings().iter().map(|warning| FileError::from_diagnostic(&self.file, warning))
    }
}

/// Specifies which scenarios to load.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LoadRequest<'a> {
    /// Paths and names.
    pub(crate) paths: &'a [PathBuf],
    /// A scenario from a folder must have one of these words in its name. Empty if all are wanted.
    pub(crate) only: &'a [String],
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
    skipped: Vec<PathBuf>,
}

impl<'a> ScenarioReader<'a> {
    /// Finds the files. A folder that cannot be read gives an error, like a file.
    pub(crate) fn new(request: LoadRequest<'a>) -> Self {
        let paths: Vec<PathBuf> = request.paths.iter().map(|path| locate(path, request.overrides)).collect();
        let SearchResult { mut sources, skipped, errors } = find(&paths);
        let matches_filter =
            |name: &String| request.only.is_empty() || request.only.iter().any(|word| name.contains(word));
        sources.retain(|source| source.relative_name.as_ref().is_none_or(matches_filter));
        let (sources, errors) = (sources.into_iter(), errors.into_iter());
        Self { sources, errors, overrides: request.overrides, skipped }
    }

    /// Prints the names of skipped files on one line. Prints nothing if all are schemas, which are often
    /// stored next to scenarios.
    pub(crate) fn print_skipped(&self) {
        const MAX_NAMES: usize = 8;
        let is_schema = |path: &PathBuf| path.to_string_lossy().ends_with(SCHEMA_SUFFIX);
        if self.skipped.iter().all(is_schema) {
            return;
        }
        let names = self.skipped.iter().take(MAX_NAMES).map(|path| path.display().to_string());
        let names = names.collect::<Vec<_>>().join(", ");
        let (count, ellipsis) =
            (self.skipped.len(), if self.skipped.len() > MAX_NAMES { ", ..." } else { "" });
        eprint(format_args!("note: ignored paths that are not scenarios ({count}): {names}{ellipsis}"));
    }
}

impl Iterator for ScenarioReader<'_> {
    type Item = LoadResult;

    fn next(&mut self) -> Option<LoadResult> {
        for source in self.sources.by_ref() {
            let file = source.path.display().to_string();
            match read_one(&source, &file, self.overrides) {
                Some(result) => return Some((file, result)),
                None => self.skipped.push(source.path),
            }
        }
        let error = self.errors.next()?;
        Some((error.summary.file.clone(), Err(vec![error])))
    }
}

/// Reads a scenario, or all errors in it. Returns `None` for a file from a folder that is not a scenario.
fn read_one(
    source: &ScenarioSource,
    file: &str,
    overrides: Option<&ScenarioOverrides>,
) -> Option<Result<LoadedScenario, Vec<FileError>>> {
    let is_explicit = source.relative_name.is_none();
    let suite_text =
        overrides.filter(|_| !source.path.exists()).and_then(|overrides| overrides.suite_text(file));
    let is_built_in = source.built_in.is_some() || suite_text.is_some();
    let unsupported = suite_text.clone().and_then(Result::err);
    let text = match suite_text.and_then(Result::ok).map_or_else(|| source.read(), Ok) {
        Ok(text) => text,
        Err(error) => return (is_explicit || !source.is_too_large()).then(|| Err(vec![*error])),
    };
    if !is_explicit && !is_scenario(&text) {
        return None;
    }
    if let Some(description) = describe_non_scenario(&text) {
        return Some(Err(vec![FileError::for_file(&source.path, &description)]));
    }
    let loaded = from_text(file, &text, is_built_in, overrides);
    Some(loaded.map(|loaded| LoadedScenario {
        name: source.relative_name.clone().unwrap_or(loaded.name),
        is_explicit,
        skip_reason: unsupported.or(loaded.skip_reason),
        ..loaded
    }))
}

fn locate(path: &Path, overrides: Option<&ScenarioOverrides>) -> PathBuf {
    overrides.map_or_else(|| path.to_owned(), |overrides| overrides.locate(path))
}

/// Parses a scenario and applies the overrides.
pub(crate) fn from_text(
    file: &str,
    text: &str,
    is_built_in: bool,
    overrides: Option<&ScenarioOverrides>,
) -> Result<LoadedScenario, Vec<FileError>> {
    let parsed = match overrides {
        Some(overrides) => overrides.parse(file, text, is_built_in),
        None => Scenario::parse(file, text).map(|scenario| (scenario, None)),
    };
    let (scenario, skip_reason) = parsed.map_err(|errors| {
        errors.iter().map(|error| FileError::from_diagnostic(file, error)).collect::<Vec<_>>()
    })?;
    Ok(LoadedScenario {
        name: scenario.name().to_owned(),
        file: file.to_owned(),
        is_explicit: true,
        scenario,
        skip_reason,
    })
}

/// Loads a scenario that is part of this executable.
///
/// # Errors
///
/// Returns all errors in the values, if there are any.
pub(crate) fn load_text(
    name: &str,
    text: &str,
    overrides: &ScenarioOverrides,
) -> Result<LoadedScenario, Error> {
    from_text(name, text, true, Some(overrides)).map_err(Error::diagnostics)
}

/// Loads all requested scenarios.
///
/// # Errors
///
/// Returns an error if any file has errors, or if there are no scenarios.
pub(crate) fn load(request: LoadRequest<'_>, quiet: bool) -> Result<Vec<LoadedScenario>, Error> {
    let mut reader = ScenarioReader::new(request);
    let results: Vec<LoadResult> = reader.by_ref().collect();
    if !quiet {
        reader.print_skipped();
        request.paths.iter().for_each(|path| note_shadowed_folder(path));
    }
    if results.is_empty() {
        return Err(Error::verbatim(Exit::NothingRan, [no_scenarios_message(request)]));
    }
    if results.iter().any(|(_, loaded)| loaded.is_err()) {
        return Err(Error::diagnostics(results.into_iter().filter_map(|(_, loaded)| loaded.err()).flatten()));
    }
    Ok(results.into_iter().filter_map(|(_, loaded)| loaded.ok()).collect())
}

/// A scenario takes precedence over a folder with the same name. Prints how to select the folder.
fn note_shadowed_folder(path: &Path) {
    if !path.exists()
        && resolve_folder(path).is_some()
        && let Ok(source) = find_one(path)
    {
        let (name, scenario) = (path.display(), source.path.display());
        eprint(format_args!("note: `{name}` is the scenario {scenario}; for the folder, write `{name}/`"));
    }
}

/// Loads the scenario with this path or name, and applies the overrides.
///
/// # Errors
///
/// Returns all errors, if there are any.
pub(crate) fn load_file(path: &Path, overrides: Option<&ScenarioOverrides>) -> Result<LoadedScenario, Error> {
    let result = find_one(&locate(path, overrides)).map_err(|error| vec![*error]).and_then(|source| {
        read_one(&source, &source.path.display().to_string(), overrides)
            .expect("a file that is named is read")
    });
    result.map_err(Error::diagnostics)
}

/// The message for paths without any scenario.
pub(crate) fn no_scenarios_message(LoadRequest { paths, only, .. }: LoadRequest<'_>) -> String {
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    let filter = match only {
        [] => String::new(),
        words => format!(" with `{}` in its name", words.join("` or `")),
    };
    format!("nothing ran: no scenario{filter} (*.json, *.jsonc, *.json5) found in {}", paths.join(", "))
}
