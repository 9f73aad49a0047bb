//! Finds scenario files and reads them.
//!
//! In a folder, build folders, reports and hidden files are skipped. A path that does not exist may be the name of a
//! scenario (`names`).

pub(crate) mod error;
pub(crate) mod file_kind;
pub(crate) mod names;

use crate::files::error::FileError;
use crate::files::file_kind::is_scenario;
use crate::files::names::{EXTENSIONS, built_in_below, resolve_folder, resolve_name};
use crate::suite;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::encoding::decode;
use whitewater_systems::SYSTEMS;

/// The largest scenario file that is read, in bytes.
const MAX_SCENARIO_BYTES: u64 = 1 << 20;

/// The largest file of a report that is read, in bytes.
const MAX_REPORT_BYTES: u64 = 1 << 28;

/// The suffix of JSON Schema files.
pub(crate) const SCHEMA_SUFFIX: &str = ".schema.json";

/// Folders with generated files. Hidden folders are skipped as well.
const GENERATED_DIRS: [&str; 2] = ["target", "node_modules"];

/// A scenario that was found, either directly or in a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ScenarioSource {
    /// Its path, or the name of a built-in scenario.
    pub(crate) path: PathBuf,
    /// Its path within the requested folder, without the extension. `None` if the file itself was requested.
    pub(crate) relative_name: Option<String>,
    /// The text of a built-in scenario.
    pub(crate) built_in: Option<&'static str>,
}

impl ScenarioSource {
    /// A file that was requested directly.
    pub(crate) fn file(path: &Path) -> Self {
        Self { path: path.to_owned(), relative_name: None, built_in: None }
    }

    /// Reads its text. For a scenario of the suite, this is the version for the built-in Raft.
    ///
    /// # Errors
    ///
    /// See [`read`].
    pub(crate) fn read(&self) -> Result<String, Box<FileError>> {
        if let Some(Ok(text)) = suite::adapted_text(&self.path.to_string_lossy(), &SYSTEMS[0], true)
            .filter(|_| !self.path.exists())
        {
            return Ok(text);
        }
        self.built_in.map_or_else(|| read(&self.path), |text| Ok(text.to_owned()))
    }

    /// Returns true if the file is larger than any scenario.
    pub(crate) fn is_too_large(&self) -> bool {
        fs::metadata(&self.path)
            .is_ok_and(|metadata| metadata.is_file() && metadata.len() > MAX_SCENARIO_BYTES)
    }
}

/// The result of searching paths for scenarios.
#[derive(Debug, Default)]
pub(crate) struct SearchResult {
    /// The files, in the order of the paths. The files of a folder are sorted.
    pub(crate) sources: Vec<ScenarioSource>,
    /// The skipped schema files, build folders and report folders.
    pub(crate) skipped: Vec<PathBuf>,
    /// Errors about paths that do not exist or cannot be read.
    pub(crate) errors: Vec<FileError>,
}

impl SearchResult {
    fn extend(&mut self, other: Self) {
        self.sources.extend(other.sources);
        self.skipped.extend(other.skipped);
        self.errors.extend(other.errors);
    }
}

/// Finds the scenarios at these paths. A path is a file, a folder with all scenario files below it, or the name of a
/// scenario or of a folder of scenarios. This does not check that the files can be read.
pub(crate) fn find(paths: &[PathBuf]) -> SearchResult {
    let mut search = SearchResult::default();
    for path in paths {
        if path.is_dir() {
            Walk { root: path, visited: BTreeSet::new(), search: &mut search }.visit_folder(path);
            continue;
        }
        let built_in = if path.exists() { Vec::new() } else { built_in_below(path) };
        if !built_in.is_empty() {
            search.sources.extend(built_in);
            continue;
        }
        match find_one(path) {
            Ok(source) => search.sources.push(source),
            Err(error) => match resolve_folder(path) {
                Some(folder) => search.extend(find(&[folder])),
                None => search.errors.push(*error),
            },
        }
    }
    search
}

/// Finds the scenario with this path or name. The path must not be a folder.
///
/// # Errors
///
/// Returns an error if there is none.
pub(crate) fn find_one(path: &Path) -> Result<ScenarioSource, Box<FileError>> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => resolve_name(path),
        Ok(_) | Err(_) => Ok(ScenarioSource::file(path)),
    }
}

/// A recursive directory traversal.
struct Walk<'a> {
    root: &'a Path,
    /// The canonical paths of the visited folders, because symbolic links may form a loop.
    visited: BTreeSet<PathBuf>,
    search: &'a mut SearchResult,
}

impl Walk<'_> {
    fn visit_folder(&mut self, visit_folder: &Path) {
        match list_dir(visit_folder) {
            Err(error) => self.search.errors.push(unreadable_error(visit_folder, &error)),
            Ok((canonical, entries)) => {
                if self.visited.insert(canonical) {
                    entries.iter().for_each(|entry| self.visit_entry(entry));
                }
            }
        }
    }

    /// Visits a file or a folder. A file with a scenario extension counts, even if it is a broken link.
    fn visit_entry(&mut self, path: &Path) {
        let name = path.file_name().map(OsStr::to_string_lossy).unwrap_or_default();
        if name.starts_with('.') {
            return;
        }
        if fs::metadata(path).is_ok_and(|metadata| metadata.is_dir()) {
            match GENERATED_DIRS.contains(&&*name) || is_report_dir(path) {
                true => self.search.skipped.push(path.to_owned()),
                false => self.visit_folder(path),
            }
        } else if name.to_ascii_lowercase().ends_with(SCHEMA_SUFFIX) {
            self.search.skipped.push(path.to_owned());
        } else if has_scenario_extension(path) {
            let relative = path.strip_prefix(self.root).unwrap_or(path).with_extension("");
            let parts: Vec<_> = relative.iter().map(OsStr::to_string_lossy).collect();
            self.search
                .sources
                .push(ScenarioSource { relative_name: Some(parts.join("/")), ..ScenarioSource::file(path) });
        }
    }
}

/// The files with this name in and below a folder, sorted.
pub(crate) fn files_below(folder: &Path, name: &str) -> Vec<PathBuf> {
    let (mut folders, mut visited, mut files) = (vec![folder.to_owned()], BTreeSet::new(), Vec::new());
    while let Some(folder) = folders.pop() {
        let Some((_, entries)) =
            list_dir(&folder).ok().filter(|(canonical, _)| visited.insert(canonical.clone()))
        else {
            continue;
        };
        let (subfolders, plain_files): (Vec<_>, Vec<_>) = entries.into_iter().partition(|path| path.is_dir());
        folders.extend(subfolders);
        files.extend(plain_files.into_iter().filter(|path| path.ends_with(name)));
    }
    files.sort();
    files
}

/// Returns true if a campaign keeps its files in this folder.
fn is_report_dir(folder: &Path) -> bool {
    let has = |name: &str| folder.join(name).exists();
    has("failures") && (has("latest") || has("journal")) || has("summary.json") && has("junit.xml")
}

/// Returns the canonical path of a folder and its sorted entries.
fn list_dir(folder: &Path) -> io::Result<(PathBuf, Vec<PathBuf>)> {
    let entries: Result<Vec<PathBuf>, _> =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path())).collect();
    let mut entries = entries?;
    entries.sort();
    Ok((folder.canonicalize()?, entries))
}

fn has_scenario_extension(path: &Path) -> bool {
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_ascii_lowercase());
    extension.is_some_and(|extension| EXTENSIONS.contains(&&*extension))
}

/// Reads a scenario file.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is too large or is not text. Also rejects anything but
/// a regular file, because opening a pipe may block forever, and file names with line breaks, which
/// could imitate this program's messages.
pub(crate) fn read(path: &Path) -> Result<String, Box<FileError>> {
    let io_error = |error: io::Error| Box::new(unreadable_error(path, &error));
    let fail = |message: &str| Err(Box::new(FileError::for_file(path, message)));
    if path.to_string_lossy().contains(['\n', '\r']) {
        return fail("the file name contains a line break; rename the file");
    }
    let metadata = fs::metadata(path).map_err(io_error)?;
    if !metadata.is_file() {
        return fail("not a regular file");
    }
    let mut bytes = Vec::new();
    if metadata.len() <= MAX_SCENARIO_BYTES {
        let file = File::open(path).map_err(io_error)?;
        file.take(MAX_SCENARIO_BYTES + 1).read_to_end(&mut bytes).map_err(io_error)?;
    }
    if metadata.len().max(bytes.len() as u64) > MAX_SCENARIO_BYTES {
        return fail("the file is larger than 1 MiB, the limit for a scenario or a project file");
    }
    decode(&bytes).map_err(|error| Box::new(FileError::at(path, error.place, error.message)))
}

/// Reads a client history from a file, or from standard input for `-`.
///
/// # Errors
///
/// Returns an error if it cannot be read, is too large, is not text or is not a regular file.
pub(crate) fn read_history(path: &Path) -> Result<String, Box<FileError>> {
    let io_error = |error: io::Error| Box::new(unreadable_error(path, &error));
    let mut bytes = Vec::new();
    let result = if is_stdio(path) {
        io::stdin().lock().take(MAX_REPORT_BYTES + 1).read_to_end(&mut bytes)
    } else {
        if !fs::metadata(path).map_err(io_error)?.is_file() {
            let error = FileError::for_file(path, "not a regular file");
            return Err(Box::new(error.with_help("`-` reads standard input")));
        }
        File::open(path).map_err(io_error)?.take(MAX_REPORT_BYTES + 1).read_to_end(&mut bytes)
    };
    result.map_err(io_error)?;
    if bytes.len() as u64 > MAX_REPORT_BYTES {
        let error = FileError::for_file(path, "the file is larger than 256 MiB, the limit for a history");
        return Err(Box::new(error.with_help("split the history by key; keys are checked independently")));
    }
    decode(&bytes).map_err(|error| Box::new(FileError::at(path, error.place, error.message)))
}

/// Reads a file that this program has written.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is not a regular file, is larger than anything that this program
/// writes, or is not text.
pub(crate) fn read_generated(path: &Path) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_REPORT_BYTES + 1).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > MAX_REPORT_BYTES {
        true => Err(io::Error::other("the file is larger than 256 MiB, the limit for a report")),
        false => decode(&bytes).map_err(io::Error::other),
    }
}

/// Returns true if this path stands for standard input or output.
pub(crate) fn is_stdio(file: &Path) -> bool {
    file == Path::new("-")
}

/// Returns true if `file` is one of the scenarios at these paths, even under another name.
pub(crate) fn is_input_file(file: &Path, paths: &[PathBuf]) -> bool {
    let Ok(canonical) = file.canonicalize() else { return false };
    let is_same_file =
        |source: &ScenarioSource| source.path.canonicalize().is_ok_and(|path| path == canonical);
    let is_loaded = |source: &ScenarioSource| {
        source.relative_name.is_none() || source.read().is_ok_and(|text| is_scenario(&text))
    };
    find(paths).sources.iter().any(|source| is_same_file(source) && is_loaded(source))
}

fn unreadable_error(path: &Path, error: &io::Error) -> FileError {
    FileError::for_file(path, &format!("this path cannot be read: {error}"))
}
