//! Loads scenarios from paths and names, and collects all errors in them.

use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::Trouble;
use crate::files::file_kind::{is_scenario, other};
use crate::files::names::folder_named;
use crate::files::{Found, SCHEMA, Search, find, one};
use crate::input::overrides::Values;
use crate::output::say;
use std::path::{Path, PathBuf};
use std::vec;
use whitewater_scenario::scenario::Scenario;

/// A scenario and its source.
#[derive(Clone, Debug)]
pub(crate) struct Loaded {
    /// The name to show: the path within the requested folder, or the name in the file.
    pub(crate) name: String,
    /// The path of the file, or the name of a built-in scenario.
    pub(crate) file: String,
    /// Whether the user named this scenario, and not only its folder.
    pub(crate) by_name: bool,
    /// The scenario itself.
    pub(crate) scenario: Scenario,
    /// Why the system under test cannot run it.
    pub(crate) refusal: Option<String>,
}

impl Loaded {
    /// Makes a capsule expect its own finding. Other scenarios stay as they are.
    pub(crate) fn expect_what_was_found(&mut self) {
        self.scenario = self.scenario.clone().expecting_what_was_found();
    }

    /// The warnings about the scenario.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = Trouble> {
        self.scenario.warnings().iter().map(|warning| Trouble::of_text(&self.file, warning))
    }
}

/// The scenarios that a command needs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wanted<'a> {
    /// Paths and names.
    pub(crate) paths: &'a [PathBuf],
    /// A scenario from a folder must have one of these words in its name. Empty if all are wanted.
    pub(crate) only: &'a [String],
    /// The values to set in each scenario.
    pub(crate) values: Option<&'a Values>,
}

/// A file that was read: its name, and the scenario or all errors in it.
pub(crate) type Read = (String, Result<Loaded, Vec<Trouble>>);

/// Reads files one after the other, as an iterator.
pub(crate) struct Reading<'a> {
    found: vec::IntoIter<Found>,
    troubles: vec::IntoIter<Trouble>,
    values: Option<&'a Values>,
    /// Files in the folders that are not scenarios.
    passed_over: Vec<PathBuf>,
}

impl<'a> Reading<'a> {
    /// Finds the files. A folder that cannot be read gives an error, like a file.
    pub(crate) fn begin(wanted: Wanted<'a>) -> Self {
        let paths: Vec<PathBuf> = wanted.paths.iter().map(|path| locate(path, wanted.values)).collect();
        let Search { mut found, passed_over, troubles } = find(&paths);
        let fits =
            |name: &String| wanted.only.is_empty() || wanted.only.iter().any(|word| name.contains(word));
        found.retain(|found| found.below.as_ref().is_none_or(fits));
        let (found, troubles) = (found.into_iter(), troubles.into_iter());
        Self { found, troubles, values: wanted.values, passed_over }
    }

    /// Prints the names of skipped files on one line. If all of them are schemas, prints nothing, because schemas often
    /// lie beside scenarios.
    pub(crate) fn note(&self) {
        const NAMED: usize = 8;
        let is_schema = |path: &PathBuf| path.to_string_lossy().ends_with(SCHEMA);
        if self.passed_over.iter().all(is_schema) {
            return;
        }
        let names = self.passed_over.iter().take(NAMED).map(|path| path.display().to_string());
        let names = names.collect::<Vec<_>>().join(", ");
        let (count, more) =
            (self.passed_over.len(), if self.passed_over.len() > NAMED { ", ..." } else { "" });
        say(format_args!("note: ignored paths that are not scenarios ({count}): {names}{more}"));
    }
}

impl Iterator for Reading<'_> {
    type Item = Read;

    fn next(&mut self) -> Option<Read> {
        for found in self.found.by_ref() {
            let file = found.path.display().to_string();
            match read_one(&found, &file, self.values) {
                Some(read) => return Some((file, read)),
                None => self.passed_over.push(found.path),
            }
        }
        let trouble = self.troubles.next()?;
        Some((trouble.remark.file.clone(), Err(vec![trouble])))
    }
}

/// Reads a scenario, or all errors in it. Returns `None` for a file from a folder that is not a scenario.
fn read_one(found: &Found, file: &str, values: Option<&Values>) -> Option<Result<Loaded, Vec<Trouble>>> {
    let by_name = found.below.is_none();
    let fitted = values.filter(|_| !found.path.exists()).and_then(|values| values.suite_text(file));
    let is_built_in = found.built_in.is_some() || fitted.is_some();
    let unsupported = fitted.clone().and_then(Result::err);
    let text = match fitted.and_then(Result::ok).map_or_else(|| found.read(), Ok) {
        Ok(text) => text,
        Err(trouble) => return (by_name || !found.is_too_large()).then(|| Err(vec![*trouble])),
    };
    if !by_name && !is_scenario(&text) {
        return None;
    }
    if let Some(other) = other(&text) {
        return Some(Err(vec![Trouble::of_file(&found.path, &other)]));
    }
    let loaded = from_text(file, &text, is_built_in, values);
    Some(loaded.map(|loaded| Loaded {
        name: found.below.clone().unwrap_or(loaded.name),
        by_name,
        refusal: unsupported.or(loaded.refusal),
        ..loaded
    }))
}

fn locate(path: &Path, values: Option<&Values>) -> PathBuf {
    values.map_or_else(|| path.to_owned(), |values| values.locate(path))
}

/// Parses a scenario with these values.
pub(crate) fn from_text(
    file: &str,
    text: &str,
    is_built_in: bool,
    values: Option<&Values>,
) -> Result<Loaded, Vec<Trouble>> {
    let parsed = match values {
        Some(values) => values.parse(file, text, is_built_in),
        None => Scenario::parse(file, text).map(|scenario| (scenario, None)),
    };
    let (scenario, refusal) = parsed
        .map_err(|errors| errors.iter().map(|error| Trouble::of_text(file, error)).collect::<Vec<_>>())?;
    Ok(Loaded { name: scenario.name().to_owned(), file: file.to_owned(), by_name: true, scenario, refusal })
}

/// Loads a scenario that is part of this executable.
///
/// # Errors
///
/// Returns all errors in the values, if there are any.
pub(crate) fn load_text(name: &str, text: &str, values: &Values) -> Result<Loaded, Error> {
    from_text(name, text, true, Some(values)).map_err(Error::diagnostics)
}

/// Loads all requested scenarios.
///
/// # Errors
///
/// Returns an error if any file has errors, or if there are no scenarios.
pub(crate) fn load(wanted: Wanted<'_>, quiet: bool) -> Result<Vec<Loaded>, Error> {
    let mut reading = Reading::begin(wanted);
    let read: Vec<Read> = reading.by_ref().collect();
    if !quiet {
        reading.note();
        wanted.paths.iter().for_each(|path| note_shadowed_folder(path));
    }
    if read.is_empty() {
        return Err(Error::verbatim(Exit::NothingRan, [nothing_below(wanted)]));
    }
    if read.iter().any(|(_, loaded)| loaded.is_err()) {
        return Err(Error::diagnostics(read.into_iter().filter_map(|(_, loaded)| loaded.err()).flatten()));
    }
    Ok(read.into_iter().filter_map(|(_, loaded)| loaded.ok()).collect())
}

/// A scenario takes precedence over a folder with the same name. Prints how to select the folder.
fn note_shadowed_folder(path: &Path) {
    if !path.exists()
        && folder_named(path).is_some()
        && let Ok(found) = one(path)
    {
        let (name, scenario) = (path.display(), found.path.display());
        say(format_args!("note: `{name}` is the scenario {scenario}; for the folder, write `{name}/`"));
    }
}

/// Loads the scenario with this path or name, and sets the values in it.
///
/// # Errors
///
/// Returns all errors, if there are any.
pub(crate) fn load_file(path: &Path, values: Option<&Values>) -> Result<Loaded, Error> {
    let read = one(&locate(path, values)).map_err(|trouble| vec![*trouble]).and_then(|found| {
        read_one(&found, &found.path.display().to_string(), values).expect("a file that is named is read")
    });
    read.map_err(Error::diagnostics)
}

/// The message for paths without any scenario.
pub(crate) fn nothing_below(Wanted { paths, only, .. }: Wanted<'_>) -> String {
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    let named = match only {
        [] => String::new(),
        words => format!(" with `{}` in its name", words.join("` or `")),
    };
    format!("nothing ran: no scenario{named} (*.json, *.jsonc, *.json5) found in {}", paths.join(", "))
}
