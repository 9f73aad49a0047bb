//! Finds scenarios by name, such as `small` or `campaign/small`, instead of by path.

use crate::files::error::Trouble;
use crate::files::{Found, find};
use crate::suite;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use whitewater_built_in::ALL;
use whitewater_scenario::predicate::nearest;

/// The endings of scenario files, in lower case.
pub(crate) const ENDINGS: [&str; 3] = ["json", "jsonc", "json5"];

/// The folder that is searched for names, before the built-in scenarios.
pub(crate) const HOME: &str = "scenarios";

/// The name for a folder with all built-in scenarios.
pub(crate) const BUILT_IN: &str = "built-in";

/// The name for a folder with the scenarios of `test`.
const SUITE: &str = "suite";

/// Finds the scenario for a name that is not an existing path: a file with this name and the ending of a scenario, a
/// scenario in the folder `scenarios`, or a built-in one. The folder in the name may be left out.
///
/// # Errors
///
/// Returns an error if there is none, or more than one.
pub(crate) fn named(path: &Path) -> Result<Found, Box<Trouble>> {
    let with = |ending: &str| PathBuf::from([path.as_os_str(), OsStr::new(ending)].join(OsStr::new(".")));
    if let Some(file) = ENDINGS.iter().map(|ending| with(ending)).find(|file| file.is_file()) {
        return Ok(Found::file(&file));
    }
    let is_path =
        path.is_absolute() || path.starts_with(".") || path.starts_with("..") || path.extension().is_some();
    let Some(name) = path.to_str().filter(|name| !is_path && !suite::contains(name)) else {
        return Ok(Found::file(path));
    };
    let wrong = |message: String| Err(Box::new(Trouble::of_file(path, &message)));
    let (here, built_in) = (here(), built_in());
    for place in [&here, &built_in] {
        let is_it =
            |full: &str| full == name || full.strip_suffix(name).is_some_and(|rest| rest.ends_with('/'));
        let fitting: Vec<_> = place.iter().filter(|(full, _)| is_it(full)).collect();
        match fitting[..] {
            [] => {}
            [(_, found)] => return Ok(Found { below: None, ..found.clone() }),
            [..] => {
                let names: Vec<&str> = fitting.iter().map(|(full, _)| full.as_str()).collect();
                return wrong(format!("ambiguous scenario name; use one of: {}", names.join(", ")));
            }
        }
    }
    let suite = suite_scenarios();
    let names = || here.iter().chain(&built_in).chain(&suite).map(|(full, _)| full.as_str());
    let short = || names().filter_map(|full| full.rsplit('/').next());
    if folder_named(path).is_some() {
        return wrong(format!("expected one scenario, found a folder; see `list scenarios {name}`"));
    }
    let folders = names().filter_map(|full| Some(full.rsplit_once('/')?.0));
    let near = nearest(name, names().chain(short()).chain(folders))
        .map_or(String::new(), |near| format!("did you mean `{near}`? "));
    let trouble = Trouble::of_file(path, "no such file, folder or built-in scenario");
    Err(Box::new(trouble.with_help(&format!("{near}see `list scenarios`"))))
}

/// The only scenario with this name at the paths `homes`, unless the current folder has such a file.
pub(crate) fn named_below(name: &Path, homes: &[PathBuf]) -> Option<PathBuf> {
    if name.exists() || ENDINGS.iter().any(|ending| name.with_extension(ending).is_file()) {
        return None;
    }
    let mut found = find(homes).found;
    found.retain(|found| match &found.below {
        Some(below) => Path::new(below).ends_with(name),
        None => found.path.file_stem() == Some(name.as_os_str()),
    });
    found.pop().filter(|_| found.is_empty()).map(|found| found.path)
}

/// The folder that a name such as `teaching` refers to: one below `scenarios`, or else a built-in one.
pub(crate) fn folder_named(name: &Path) -> Option<PathBuf> {
    if !matches!(name.components().next(), Some(Component::Normal(_))) {
        return None;
    }
    let (local, built_in) = (Path::new(HOME).join(name), Path::new(BUILT_IN).join(name));
    if local.is_dir() {
        return Some(local);
    }
    built_in_below(&built_in).iter().any(|found| found.path != name).then_some(built_in)
}

/// The built-in scenarios with their names.
fn built_in() -> Vec<(String, Found)> {
    let found =
        |name: &str, text| Found { path: name.into(), below: Some(name.to_owned()), built_in: Some(text) };
    ALL.iter().map(|one| (one.name.to_owned(), found(one.name, one.text))).collect()
}

/// The scenarios of `test` with their names. They have no text yet, because it depends on the system.
fn suite_scenarios() -> Vec<(String, Found)> {
    let found = |name: &String| Found { path: name.into(), below: Some(name.clone()), built_in: None };
    suite::ENTRIES.iter().map(|entry| (entry.path(), found(&entry.path()))).collect()
}

/// The built-in scenarios in `suite`, in `built-in` or in one of its folders, such as `built-in/campaign`.
pub(crate) fn built_in_below(path: &Path) -> Vec<Found> {
    if path == Path::new(SUITE) && named(path).is_err() && folder_named(path).is_none() {
        return suite_scenarios().into_iter().map(|(_, found)| found).collect();
    }
    let Ok(folder) = path.strip_prefix(BUILT_IN) else { return Vec::new() };
    built_in().into_iter().map(|(_, found)| found).filter(|found| found.path.starts_with(folder)).collect()
}

/// The scenarios in the folder `scenarios`, with their names.
fn here() -> Vec<(String, Found)> {
    if !Path::new(HOME).is_dir() {
        return Vec::new();
    }
    let found = find(&[HOME.into()]).found;
    found.into_iter().map(|found| (found.below.clone().unwrap_or_default(), found)).collect()
}
