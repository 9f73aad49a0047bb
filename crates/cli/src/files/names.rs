//! Finds scenarios by name, such as `small` or `campaign/small`, instead of by path.

use crate::files::error::FileError;
use crate::files::{ScenarioSource, find_scenarios};
use crate::suite;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use whitewater_built_in::ALL;
use whitewater_scenario::predicate::closest_match;

/// The extensions of scenario files, in lower case.
pub(crate) const SCENARIO_EXTENSIONS: [&str; 3] = ["json", "jsonc", "json5"];

/// The local folder in which scenario names are looked up, before the built-in scenarios are
/// tried.
pub(crate) const SCENARIO_DIR: &str = "scenarios";

/// The name of the virtual folder that holds all built-in scenarios.
pub(crate) const BUILT_IN_DIR: &str = "built-in";

/// The name of the virtual folder that holds the scenarios of `whitewater test`.
const SUITE_DIR: &str = "suite";

/// Resolves a scenario name that is not an existing path. Tries the name with each scenario
/// extension, then the folder `scenarios`, then the built-in scenarios. The folder part of the
/// name is optional.
///
/// # Errors
///
/// Returns an error if no scenario matches, or if several do.
pub(crate) fn resolve_scenario_name(path: &Path) -> Result<ScenarioSource, Box<FileError>> {
    let with_extension =
        |extension: &str| PathBuf::from([path.as_os_str(), OsStr::new(extension)].join(OsStr::new(".")));
    if let Some(file) =
        SCENARIO_EXTENSIONS.iter().map(|extension| with_extension(extension)).find(|file| file.is_file())
    {
        return Ok(ScenarioSource::file(&file));
    }
    let is_path =
        path.is_absolute() || path.starts_with(".") || path.starts_with("..") || path.extension().is_some();
    let Some(name) = path.to_str().filter(|name| !is_path && !suite::has_scenario(name)) else {
        return Ok(ScenarioSource::file(path));
    };
    let file_error = |message: String| Err(Box::new(FileError::for_file(path, &message)));
    let (local_sources, built_in_sources) = (local_scenarios(), built_in_scenarios());
    for candidates in [&local_sources, &built_in_sources] {
        let matches_name = |full_name: &str| {
            full_name == name
                || full_name.strip_suffix(name).is_some_and(|folder_prefix| folder_prefix.ends_with('/'))
        };
        let matches: Vec<_> = candidates.iter().filter(|(full_name, _)| matches_name(full_name)).collect();
        match matches[..] {
            [] => {}
            [(_, source)] => return Ok(ScenarioSource { relative_name: None, ..source.clone() }),
            [..] => {
                let names: Vec<&str> = matches.iter().map(|(full_name, _)| full_name.as_str()).collect();
                return file_error(format!("ambiguous scenario name; use one of: {}", names.join(", ")));
            }
        }
    }
    let suite_sources = suite_scenarios();
    let names = || {
        local_sources
            .iter()
            .chain(&built_in_sources)
            .chain(&suite_sources)
            .map(|(full_name, _)| full_name.as_str())
    };
    let short_names = || names().filter_map(|full_name| full_name.rsplit('/').next());
    if resolve_folder(path).is_some() {
        return file_error(format!("expected one scenario, found a folder; see `list scenarios {name}`"));
    }
    let folders = names().filter_map(|full_name| Some(full_name.rsplit_once('/')?.0));
    let suggestion = closest_match(name, names().chain(short_names()).chain(folders))
        .map_or(String::new(), |suggestion| format!("did you mean `{suggestion}`? "));
    let error = FileError::for_file(path, "no such file, folder or built-in scenario");
    Err(Box::new(error.with_help(&format!("{suggestion}see `list scenarios`"))))
}

/// Finds the only scenario called `name` under `roots`. Returns `None` if the current folder has a
/// file of that name, which takes precedence.
pub(crate) fn resolve_name_in(name: &Path, roots: &[PathBuf]) -> Option<PathBuf> {
    if name.exists() || SCENARIO_EXTENSIONS.iter().any(|extension| name.with_extension(extension).is_file()) {
        return None;
    }
    let mut sources = find_scenarios(roots).sources;
    sources.retain(|source| match &source.relative_name {
        Some(relative_name) => Path::new(relative_name).ends_with(name),
        None => source.path.file_stem() == Some(name.as_os_str()),
    });
    sources.pop().filter(|_| sources.is_empty()).map(|source| source.path)
}

/// Resolves a folder name such as `teaching` to a subfolder of `scenarios`, or else to a folder of
/// built-in scenarios.
pub(crate) fn resolve_folder(name: &Path) -> Option<PathBuf> {
    if !matches!(name.components().next(), Some(Component::Normal(_))) {
        return None;
    }
    let (local_dir, built_in_dir) = (Path::new(SCENARIO_DIR).join(name), Path::new(BUILT_IN_DIR).join(name));
    if local_dir.is_dir() {
        return Some(local_dir);
    }
    built_in_scenarios_in(&built_in_dir).iter().any(|source| source.path != name).then_some(built_in_dir)
}

/// The built-in scenarios with their names.
fn built_in_scenarios() -> Vec<(String, ScenarioSource)> {
    let to_source = |name: &str, text| ScenarioSource {
        path: name.into(),
        relative_name: Some(name.to_owned()),
        built_in_text: Some(text),
    };
    ALL.iter().map(|scenario| (scenario.name.to_owned(), to_source(scenario.name, scenario.text))).collect()
}

/// The scenarios of `whitewater test`, with their names. Their text is not included, because it
/// depends on the system under test.
fn suite_scenarios() -> Vec<(String, ScenarioSource)> {
    let to_source = |name: &String| ScenarioSource {
        path: name.into(),
        relative_name: Some(name.clone()),
        built_in_text: None,
    };
    suite::SUITE_SCENARIOS
        .iter()
        .chain(suite::UPGRADE_SCENARIOS.iter().filter(|_| whitewater_systems::program::has_old_release()))
        .map(|suite_entry| (suite_entry.qualified_name(), to_source(&suite_entry.qualified_name())))
        .collect()
}

/// Lists the built-in scenarios in a virtual folder: `suite`, `built-in`, or a subfolder such as
/// `built-in/campaign`.
pub(crate) fn built_in_scenarios_in(path: &Path) -> Vec<ScenarioSource> {
    if path == Path::new(SUITE_DIR) && resolve_scenario_name(path).is_err() && resolve_folder(path).is_none()
    {
        return suite_scenarios().into_iter().map(|(_, source)| source).collect();
    }
    let Ok(folder) = path.strip_prefix(BUILT_IN_DIR) else { return Vec::new() };
    built_in_scenarios()
        .into_iter()
        .map(|(_, source)| source)
        .filter(|source| source.path.starts_with(folder))
        .collect()
}

/// The scenarios in the folder `scenarios`, with their names.
fn local_scenarios() -> Vec<(String, ScenarioSource)> {
    if !Path::new(SCENARIO_DIR).is_dir() {
        return Vec::new();
    }
    let sources = find_scenarios(&[SCENARIO_DIR.into()]).sources;
    sources.into_iter().map(|source| (source.relative_name.clone().unwrap_or_default(), source)).collect()
}
