//! Finds scenarios by name, such as `small` or `campaign/small`, instead of by path.

use crate::files::error::FileError;
use crate::files::{ScenarioSource, find};
use crate::suite;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use whitewater_built_in::ALL;
use whitewater_scenario::predicate::nearest;

/// The extensions of scenario files, in lower case.
pub(crate) const EXTENSIONS: [&str; 3] = ["json", "jsonc", "json5"];

/// The folder that is searched for names, before the built-in scenarios.
pub(crate) const SCENARIO_DIR: &str = "scenarios";

/// The name for a folder with all built-in scenarios.
pub(crate) const BUILT_IN: &str = "built-in";

/// The name for a folder with the scenarios of `test`.
const SUITE: &str = "suite";

/// Resolves a name that is not an existing path to a file with a scenario extension added, a scenario
/// in the folder `scenarios`, or a built-in one. The folder part of the name is optional.
///
/// # Errors
///
/// Returns an error if there is none, or more than one.
pub(crate) fn resolve_name(path: &Path) -> Result<ScenarioSource, Box<FileError>> {
    let with_extension =
        |extension: &str| PathBuf::from([path.as_os_str(), OsStr::new(extension)].join(OsStr::new(".")));
    if let Some(file) =
        EXTENSIONS.iter().map(|extension| with_extension(extension)).find(|file| file.is_file())
    {
        return Ok(ScenarioSource::file(&file));
    }
    let is_path =
        path.is_absolute() || path.starts_with(".") || path.starts_with("..") || path.extension().is_some();
    let Some(name) = path.to_str().filter(|name| !is_path && !suite::contains(name)) else {
        return Ok(ScenarioSource::file(path));
    };
    let fail = |message: String| Err(Box::new(FileError::for_file(path, &message)));
    let (local, built_in) = (local_scenarios(), built_in_scenarios());
    for candidates in [&local, &built_in] {
        let matches_name = |full_name: &str| {
            full_name == name || full_name.strip_suffix(name).is_some_and(|rest| rest.ends_with('/'))
        };
        let matching: Vec<_> = candidates.iter().filter(|(full_name, _)| matches_name(full_name)).collect();
        match matching[..] {
            [] => {}
            [(_, source)] => return Ok(ScenarioSource { relative_name: None, ..source.clone() }),
            [..] => {
                let names: Vec<&str> = matching.iter().map(|(full_name, _)| full_name.as_str()).collect();
                return fail(format!("ambiguous scenario name; use one of: {}", names.join(", ")));
            }
        }
    }
    let suite = suite_scenarios();
    let names = || local.iter().chain(&built_in).chain(&suite).map(|(full_name, _)| full_name.as_str());
    let short_names = || names().filter_map(|full_name| full_name.rsplit('/').next());
    if resolve_folder(path).is_some() {
        return fail(format!("expected one scenario, found a folder; see `list scenarios {name}`"));
    }
    let folders = names().filter_map(|full_name| Some(full_name.rsplit_once('/')?.0));
    let suggestion = nearest(name, names().chain(short_names()).chain(folders))
        .map_or(String::new(), |suggestion| format!("did you mean `{suggestion}`? "));
    let error = FileError::for_file(path, "no such file, folder or built-in scenario");
    Err(Box::new(error.with_help(&format!("{suggestion}see `list scenarios`"))))
}

/// Finds the unique scenario with this name under `roots`, unless the current folder has such a file.
pub(crate) fn resolve_name_in(name: &Path, roots: &[PathBuf]) -> Option<PathBuf> {
    if name.exists() || EXTENSIONS.iter().any(|extension| name.with_extension(extension).is_file()) {
        return None;
    }
    let mut sources = find(roots).sources;
    sources.retain(|source| match &source.relative_name {
        Some(relative) => Path::new(relative).ends_with(name),
        None => source.path.file_stem() == Some(name.as_os_str()),
    });
    sources.pop().filter(|_| sources.is_empty()).map(|source| source.path)
}

/// The folder that a name such as `teaching` refers to: one below `scenarios`, or else a built-in one.
pub(crate) fn resolve_folder(name: &Path) -> Option<PathBuf> {
    if !matches!(name.components().next(), Some(Component::Normal(_))) {
        return None;
    }
    let (local, built_in) = (Path::new(SCENARIO_DIR).join(name), Path::new(BUILT_IN).join(name));
    if local.is_dir() {
        return Some(local);
    }
    built_in_below(&built_in).iter().any(|source| source.path != name).then_some(built_in)
}

/// The built-in scenarios with their names.
fn built_in_scenarios() -> Vec<(String, ScenarioSource)> {
    let source = |name: &str, text| ScenarioSource {
        path: name.into(),
        relative_name: Some(name.to_owned()),
        built_in: Some(text),
    };
    ALL.iter().map(|scenario| (scenario.name.to_owned(), source(scenario.name, scenario.text))).collect()
}

/// The scenarios of `test` with their names. They have no text yet, because it depends on the system.
fn suite_scenarios() -> Vec<(String, ScenarioSource)> {
    let source = |name: &String| ScenarioSource {
        path: name.into(),
        relative_name: Some(name.clone()),
        built_in: None,
    };
    suite::ENTRIES.iter().map(|entry| (entry.path(), source(&entry.path()))).collect()
}

/// The built-in scenarios in `suite`, in `built-in` or in one of its folders, such as `built-in/campaign`.
pub(crate) fn built_in_below(path: &Path) -> Vec<ScenarioSource> {
    if path == Path::new(SUITE) && resolve_name(path).is_err() && resolve_folder(path).is_none() {
        return suite_scenarios().into_iter().map(|(_, source)| source).collect();
    }
    let Ok(folder) = path.strip_prefix(BUILT_IN) else { return Vec::new() };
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
    let sources = find(&[SCENARIO_DIR.into()]).sources;
    sources.into_iter().map(|source| (source.relative_name.clone().unwrap_or_default(), source)).collect()
}
