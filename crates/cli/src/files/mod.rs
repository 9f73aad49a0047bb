//! Finds scenario files and reads them.
//!
//! A search of a folder skips build folders, report folders and hidden files. A path that does not
//! exist is looked up as a scenario name (see the `names` module).

pub(crate) mod error;
pub(crate) mod file_kind;
pub(crate) mod names;
pub(crate) mod paths;

use crate::files::error::FileError;
use crate::files::file_kind::is_scenario;
use crate::files::names::{
    SCENARIO_EXTENSIONS, built_in_scenarios_in, resolve_folder, resolve_scenario_name,
};
use crate::suite;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use whitewater_scenario::is_too_large;
use whitewater_scenario::scenario::encoding::decode;

/// The largest scenario file that is read, in bytes.
const MAX_SCENARIO_BYTES: u64 = 1 << 20;

/// The max size in bytes of a report file or client history that is read.
const MAX_REPORT_BYTES: u64 = 1 << 28;

/// The suffix of JSON Schema files.
pub(crate) const SCHEMA_SUFFIX: &str = ".schema.json";

/// The folders of generated files, which the search for scenarios skips, as it does hidden folders.
const GENERATED_DIRS: [&str; 2] = ["target", "node_modules"];

/// The location of a scenario that the user named directly or that was found in a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ScenarioSource {
    /// The path of the scenario file, or the name of a built-in scenario.
    pub(crate) path: PathBuf,
    /// The scenario's path within the searched folder, without the extension. `None` if the user named
    /// the file directly.
    pub(crate) relative_name: Option<String>,
    /// The text of a built-in scenario.
    pub(crate) built_in_text: Option<&'static str>,
}

impl ScenarioSource {
    /// The source for a file that the user named directly, rather than through its folder.
    pub(crate) fn file(path: &Path) -> Self {
        Self { path: path.to_owned(), relative_name: None, built_in_text: None }
    }

    /// Reads the scenario's text. A scenario of the `test` suite is adapted to the built-in Raft.
    ///
    /// # Errors
    ///
    /// See [`read`].
    pub(crate) fn read(&self) -> Result<String, Box<FileError>> {
        if let Some(text) = suite::default_text(&self.path.to_string_lossy()).filter(|_| !self.path.exists())
        {
            return Ok(text);
        }
        self.built_in_text.map_or_else(|| read(&self.path), |text| Ok(text.to_owned()))
    }

    /// Returns true if the file exceeds the size limit for scenarios.
    pub(crate) fn is_too_large(&self) -> bool {
        fs::metadata(&self.path)
            .is_ok_and(|metadata| metadata.is_file() && metadata.len() > MAX_SCENARIO_BYTES)
    }
}

/// The result of searching paths for scenarios.
#[derive(Debug, Default)]
pub(crate) struct ScenarioSearchResult {
    /// The files, in the order of the paths. The files of a folder are sorted.
    pub(crate) sources: Vec<ScenarioSource>,
    /// The skipped schema files, build folders and report folders.
    pub(crate) skipped_paths: Vec<PathBuf>,
    /// Errors about paths that do not exist or cannot be read.
    pub(crate) errors: Vec<FileError>,
}

impl ScenarioSearchResult {
    fn extend(&mut self, other: Self) {
        self.sources.extend(other.sources);
        self.skipped_paths.extend(other.skipped_paths);
        self.errors.extend(other.errors);
    }
}

/// Finds the scenarios at these paths. A path is a file, a folder with all scenario files below it, or the name of a
/// scenario or of a folder of scenarios. This does not check that the files can be read.
pub(crate) fn find_scenarios(paths: &[PathBuf]) -> ScenarioSearchResult {
    let mut search_result = ScenarioSearchResult::default();
    for path in paths {
        if path.is_dir() {
            DirectoryWalk { root: path, visited_dirs: BTreeSet::new(), search_result: &mut search_result }
                .visit_folder(path);
            continue;
        }
        let built_in_sources = if path.exists() { Vec::new() } else { built_in_scenarios_in(path) };
        if !built_in_sources.is_empty() {
            search_result.sources.extend(built_in_sources);
            continue;
        }
        match find_single_scenario(path) {
            Ok(source) => search_result.sources.push(source),
            Err(error) => match resolve_folder(path) {
                Some(folder) => search_result.extend(find_scenarios(&[folder])),
                None => search_result.errors.push(*error),
            },
        }
    }
    search_result
}

/// Finds the scenario with this path or name. The path must not be a folder.
///
/// # Errors
///
/// Returns an error if no scenario matches, or if the name is ambiguous.
pub(crate) fn find_single_scenario(path: &Path) -> Result<ScenarioSource, Box<FileError>> {
    match fs::symlink_metadata(path) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            resolve_scenario_name(path)
        }
        Ok(_) | Err(_) => Ok(ScenarioSource::file(path)),
    }
}

/// A recursive directory traversal.
struct DirectoryWalk<'a> {
    root: &'a Path,
    /// The canonical paths of the visited folders, because symbolic links may form a loop.
    visited_dirs: BTreeSet<PathBuf>,
    search_result: &'a mut ScenarioSearchResult,
}

impl DirectoryWalk<'_> {
    fn visit_folder(&mut self, folder: &Path) {
        match list_dir(folder) {
            Err(error) => self.search_result.errors.push(unreadable_error(folder, &error)),
            Ok((canonical_path, child_paths)) => {
                if self.visited_dirs.insert(canonical_path) {
                    child_paths.iter().for_each(|child_path| self.visit_path(child_path));
                }
            }
        }
    }

    /// Descends into a folder, or collects a file that has a scenario extension, even if the file is a
    /// broken symbolic link.
    fn visit_path(&mut self, path: &Path) {
        let name = path.file_name().map(OsStr::to_string_lossy).unwrap_or_default();
        if name.starts_with('.') {
            return;
        }
        if fs::metadata(path).is_ok_and(|metadata| metadata.is_dir()) {
            match GENERATED_DIRS.contains(&&*name) || is_report_dir(path) {
                true => self.search_result.skipped_paths.push(path.to_owned()),
                false => self.visit_folder(path),
            }
        } else if name.to_ascii_lowercase().ends_with(SCHEMA_SUFFIX) {
            self.search_result.skipped_paths.push(path.to_owned());
        } else if has_scenario_extension(path) {
            let relative_path = path.strip_prefix(self.root).unwrap_or(path).with_extension("");
            let parts: Vec<_> = relative_path.iter().map(OsStr::to_string_lossy).collect();
            self.search_result
                .sources
                .push(ScenarioSource { relative_name: Some(parts.join("/")), ..ScenarioSource::file(path) });
        }
    }
}

/// The files with this name in and below a folder, sorted.
pub(crate) fn find_files_named(folder: &Path, name: &str) -> Vec<PathBuf> {
    let (mut folders, mut visited_dirs, mut files) = (vec![folder.to_owned()], BTreeSet::new(), Vec::new());
    while let Some(folder) = folders.pop() {
        let Some((_, child_paths)) =
            list_dir(&folder).ok().filter(|(canonical_path, _)| visited_dirs.insert(canonical_path.clone()))
        else {
            continue;
        };
        let (subfolders, plain_files): (Vec<_>, Vec<_>) =
            child_paths.into_iter().partition(|path| path.is_dir());
        folders.extend(subfolders);
        files.extend(plain_files.into_iter().filter(|path| path.ends_with(name)));
    }
    files.sort();
    files
}

/// Returns true if the folder looks like a report folder written by `fuzz` or `test`.
fn is_report_dir(folder: &Path) -> bool {
    let contains_file = |name: &str| folder.join(name).exists();
    contains_file("failures") && (contains_file("latest") || contains_file("journal"))
        || contains_file("summary.json") && contains_file("junit.xml")
}

/// Returns the canonical path of a folder and its sorted entries.
fn list_dir(folder: &Path) -> io::Result<(PathBuf, Vec<PathBuf>)> {
    let child_paths: Result<Vec<PathBuf>, _> =
        fs::read_dir(folder)?.map(|dir_entry| dir_entry.map(|dir_entry| dir_entry.path())).collect();
    let mut child_paths = child_paths?;
    child_paths.sort();
    Ok((folder.canonicalize()?, child_paths))
}

fn has_scenario_extension(path: &Path) -> bool {
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_ascii_lowercase());
    extension.is_some_and(|extension| SCENARIO_EXTENSIONS.contains(&&*extension))
}

/// Reads a scenario file.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is too large or is not text. Also rejects anything but
/// a regular file, because opening a pipe may block forever, and file names with line breaks, which
/// could imitate this program's messages.
pub(crate) fn read(path: &Path) -> Result<String, Box<FileError>> {
    read_unless(path, is_too_large, "the file is larger than 1 MiB, the limit for a scenario")
}

/// Like [`read`], for a file that a recording can make as large as it needs: a baseline or a project file.
pub(crate) fn read_committed_file(path: &Path) -> Result<String, Box<FileError>> {
    read_unless(path, |_| false, "the file is larger than 256 MiB")
}

fn read_unless(path: &Path, is_too_large: fn(&str) -> bool, limit: &str) -> Result<String, Box<FileError>> {
    let io_error = |error: io::Error| Box::new(unreadable_error(path, &error));
    let file_error = |message: &str| Err(Box::new(FileError::for_file(path, message)));
    if path.to_string_lossy().contains(['\n', '\r']) {
        return file_error("the file name contains a line break; rename the file");
    }
    let metadata = fs::metadata(path).map_err(io_error)?;
    if !metadata.is_file() {
        return file_error("not a regular file");
    }
    let mut bytes = Vec::new();
    if metadata.len() <= MAX_REPORT_BYTES {
        let file = File::open(path).map_err(io_error)?;
        file.take(MAX_REPORT_BYTES).read_to_end(&mut bytes).map_err(io_error)?;
    }
    if metadata.len() > MAX_REPORT_BYTES || is_too_large(&String::from_utf8_lossy(&bytes)) {
        return file_error(limit);
    }
    let text = decode(&bytes).map_err(|error| Box::new(FileError::at(path, error.place, error.message)))?;
    conflict_error(path, &text).map_or(Ok(text), |error| Err(Box::new(error)))
}

/// Finds the markers that a merge has left in a file. A parser would report them as some error of syntax.
pub(crate) fn conflict_error(path: &Path, text: &str) -> Option<FileError> {
    let is_marker = |line: &str| {
        let first_word = line.split(' ').next().unwrap_or_default();
        ["<<<<<<<", ">>>>>>>", "|||||||"].contains(&first_word)
    };
    let line = text.lines().position(is_marker)? + 1;
    let error = FileError::at(path, (line, 1), "the file has an unresolved merge conflict");
    Some(error.with_help("keep one side of each conflict, and remove the markers"))
}

/// Reads a client history from a file, or from standard input for `-`.
///
/// # Errors
///
/// Returns an error if the input cannot be read, is too large, is not text or is not a regular
/// file.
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

/// Reads a report, checkpoint or other file that Whitewater generated.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is not a regular file, exceeds the size limit for
/// reports, or is not text.
pub(crate) fn read_generated_file(path: &Path) -> io::Result<String> {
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

/// Returns true if `file` is one of the scenarios found at `paths`. Symbolic links are resolved
/// before comparing.
pub(crate) fn is_input_file(file: &Path, paths: &[PathBuf]) -> bool {
    let Ok(canonical_path) = file.canonicalize() else { return false };
    let is_same_file =
        |source: &ScenarioSource| source.path.canonicalize().is_ok_and(|path| path == canonical_path);
    let is_input = |source: &ScenarioSource| {
        source.relative_name.is_none() || source.read().is_ok_and(|text| is_scenario(&text))
    };
    find_scenarios(paths).sources.iter().any(|source| is_same_file(source) && is_input(source))
}

fn unreadable_error(path: &Path, error: &io::Error) -> FileError {
    FileError::for_file(path, &format!("this path cannot be read: {error}"))
}
