//! Finds scenario files and reads them.
//!
//! In a folder, build folders, reports and hidden files are skipped. A path that does not exist may be the name of a
//! scenario (`names`).

pub(crate) mod error;
pub(crate) mod file_kind;
pub(crate) mod names;

use crate::files::error::Trouble;
use crate::files::file_kind::is_scenario;
use crate::files::names::{ENDINGS, built_in_below, folder_named, named};
use crate::suite;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::encoding::decode;
use whitewater_systems::SYSTEMS;

/// The largest scenario file that is read, in bytes.
const LARGEST: u64 = 1 << 20;

/// The largest file of a report that is read, in bytes.
const LARGEST_WRITTEN: u64 = 1 << 28;

/// The ending of files with a JSON Schema.
pub(crate) const SCHEMA: &str = ".schema.json";

/// Folders with generated files. Hidden folders are skipped as well.
const MADE: [&str; 2] = ["target", "node_modules"];

/// A scenario that was found, either directly or in a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    /// Its path, or the name of a built-in scenario.
    pub(crate) path: PathBuf,
    /// Its path within the requested folder, without its ending. `None` if the file itself was requested.
    pub(crate) below: Option<String>,
    /// The text of a built-in scenario.
    pub(crate) built_in: Option<&'static str>,
}

impl Found {
    /// A file that was requested directly.
    pub(crate) fn file(path: &Path) -> Self {
        Self { path: path.to_owned(), below: None, built_in: None }
    }

    /// Reads its text. For a scenario of the suite, this is the version for the built-in Raft.
    ///
    /// # Errors
    ///
    /// See [`read`].
    pub(crate) fn read(&self) -> Result<String, Box<Trouble>> {
        if let Some(Ok(text)) =
            suite::fitted(&self.path.to_string_lossy(), &SYSTEMS[0], true).filter(|_| !self.path.exists())
        {
            return Ok(text);
        }
        self.built_in.map_or_else(|| read(&self.path), |text| Ok(text.to_owned()))
    }

    /// Returns true if the file is larger than any scenario.
    pub(crate) fn is_too_large(&self) -> bool {
        fs::metadata(&self.path).is_ok_and(|metadata| metadata.is_file() && metadata.len() > LARGEST)
    }
}

/// The result of a search.
#[derive(Debug, Default)]
pub(crate) struct Search {
    /// The files, in the order of the paths. The files of a folder are sorted.
    pub(crate) found: Vec<Found>,
    /// Files and folders that were skipped because of what they are.
    pub(crate) passed_over: Vec<PathBuf>,
    /// Errors about paths that do not exist or cannot be read.
    pub(crate) troubles: Vec<Trouble>,
}

impl Search {
    fn extend(&mut self, other: Self) {
        self.found.extend(other.found);
        self.passed_over.extend(other.passed_over);
        self.troubles.extend(other.troubles);
    }
}

/// Finds the scenarios at these paths. A path is a file, a folder with all scenario files below it, or the name of a
/// scenario or of a folder of scenarios. This does not check that the files can be read.
pub(crate) fn find(paths: &[PathBuf]) -> Search {
    let mut search = Search::default();
    for path in paths {
        if path.is_dir() {
            Walk { root: path, seen: BTreeSet::new(), search: &mut search }.folder(path);
            continue;
        }
        let built_in = if path.exists() { Vec::new() } else { built_in_below(path) };
        if !built_in.is_empty() {
            search.found.extend(built_in);
            continue;
        }
        match one(path) {
            Ok(found) => search.found.push(found),
            Err(trouble) => match folder_named(path) {
                Some(folder) => search.extend(find(&[folder])),
                None => search.troubles.push(*trouble),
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
pub(crate) fn one(path: &Path) -> Result<Found, Box<Trouble>> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => named(path),
        Ok(_) | Err(_) => Ok(Found::file(path)),
    }
}

/// A walk through a folder and everything below it.
struct Walk<'a> {
    root: &'a Path,
    /// The real paths of the folders so far, because links may form a loop.
    seen: BTreeSet<PathBuf>,
    search: &'a mut Search,
}

impl Walk<'_> {
    fn folder(&mut self, folder: &Path) {
        match entries(folder) {
            Err(error) => self.search.troubles.push(unreadable(folder, &error)),
            Ok((real, entries)) => {
                if self.seen.insert(real) {
                    entries.iter().for_each(|entry| self.entry(entry));
                }
            }
        }
    }

    /// Adds a file or a folder. A file with the ending of a scenario counts as one, even if it is a broken link.
    fn entry(&mut self, path: &Path) {
        let name = path.file_name().map(OsStr::to_string_lossy).unwrap_or_default();
        if name.starts_with('.') {
            return;
        }
        if fs::metadata(path).is_ok_and(|metadata| metadata.is_dir()) {
            match MADE.contains(&&*name) || is_report(path) {
                true => self.search.passed_over.push(path.to_owned()),
                false => self.folder(path),
            }
        } else if name.to_ascii_lowercase().ends_with(SCHEMA) {
            self.search.passed_over.push(path.to_owned());
        } else if has_ending(path) {
            let below = path.strip_prefix(self.root).unwrap_or(path).with_extension("");
            let parts: Vec<_> = below.iter().map(OsStr::to_string_lossy).collect();
            self.search.found.push(Found { below: Some(parts.join("/")), ..Found::file(path) });
        }
    }
}

/// The files with this name in and below a folder, sorted.
pub(crate) fn files_below(folder: &Path, name: &str) -> Vec<PathBuf> {
    let (mut folders, mut seen, mut files) = (vec![folder.to_owned()], BTreeSet::new(), Vec::new());
    while let Some(folder) = folders.pop() {
        let Some((_, entries)) = entries(&folder).ok().filter(|(real, _)| seen.insert(real.clone())) else {
            continue;
        };
        let (below, beside): (Vec<_>, Vec<_>) = entries.into_iter().partition(|path| path.is_dir());
        folders.extend(below);
        files.extend(beside.into_iter().filter(|path| path.ends_with(name)));
    }
    files.sort();
    files
}

/// Returns true if a campaign keeps its files in this folder.
fn is_report(folder: &Path) -> bool {
    let has = |name: &str| folder.join(name).exists();
    has("failures") && (has("latest") || has("journal")) || has("summary.json") && has("junit.xml")
}

/// The real path of a folder, and its content, sorted.
fn entries(folder: &Path) -> io::Result<(PathBuf, Vec<PathBuf>)> {
    let entries: Result<Vec<PathBuf>, _> =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path())).collect();
    let mut entries = entries?;
    entries.sort();
    Ok((folder.canonicalize()?, entries))
}

/// Returns true if a file has the ending of a scenario.
fn has_ending(path: &Path) -> bool {
    let ending = path.extension().map(|ending| ending.to_string_lossy().to_ascii_lowercase());
    ending.is_some_and(|ending| ENDINGS.contains(&&*ending))
}

/// Reads a scenario file.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is too large or is not text. The same holds if it is not a regular
/// file, because opening a pipe may block forever, or if its name has several lines, because one of them could look
/// like a message of this program.
pub(crate) fn read(path: &Path) -> Result<String, Box<Trouble>> {
    let unreadable = |error: io::Error| Box::new(unreadable(path, &error));
    let wrong = |message: &str| Err(Box::new(Trouble::of_file(path, message)));
    if path.to_string_lossy().contains(['\n', '\r']) {
        return wrong("the file name contains a line break; rename the file");
    }
    let metadata = fs::metadata(path).map_err(unreadable)?;
    if !metadata.is_file() {
        return wrong("not a regular file");
    }
    let mut bytes = Vec::new();
    if metadata.len() <= LARGEST {
        let file = File::open(path).map_err(unreadable)?;
        file.take(LARGEST + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    }
    if metadata.len().max(bytes.len() as u64) > LARGEST {
        return wrong("the file is larger than 1 MiB, the limit for a scenario or a project file");
    }
    decode(&bytes).map_err(|wrong| Box::new(Trouble::at(path, wrong.place, wrong.message)))
}

/// Reads a history of clients from a file, or from standard input for `-`.
///
/// # Errors
///
/// Returns an error if it cannot be read, is too large or is not text. The same holds for a file that is not a regular
/// one.
pub(crate) fn read_history(path: &Path) -> Result<String, Box<Trouble>> {
    let unreadable = |error: io::Error| Box::new(unreadable(path, &error));
    let mut bytes = Vec::new();
    let read = if is_standard(path) {
        io::stdin().lock().take(LARGEST_WRITTEN + 1).read_to_end(&mut bytes)
    } else {
        if !fs::metadata(path).map_err(unreadable)?.is_file() {
            let trouble = Trouble::of_file(path, "not a regular file");
            return Err(Box::new(trouble.with_help("`-` reads standard input")));
        }
        File::open(path).map_err(unreadable)?.take(LARGEST_WRITTEN + 1).read_to_end(&mut bytes)
    };
    read.map_err(unreadable)?;
    if bytes.len() as u64 > LARGEST_WRITTEN {
        let trouble = Trouble::of_file(path, "the file is larger than 256 MiB, the limit for a history");
        return Err(Box::new(trouble.with_help("split the history by key; keys are checked independently")));
    }
    decode(&bytes).map_err(|wrong| Box::new(Trouble::at(path, wrong.place, wrong.message)))
}

/// Reads a file that this program has written.
///
/// # Errors
///
/// Returns an error if the file cannot be read, is not a regular file, is larger than anything that this program
/// writes, or is not text.
pub(crate) fn read_written(path: &Path) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(LARGEST_WRITTEN + 1).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > LARGEST_WRITTEN {
        true => Err(io::Error::other("the file is larger than 256 MiB, the limit for a report")),
        false => decode(&bytes).map_err(io::Error::other),
    }
}

/// Returns true if this path stands for standard input or output.
pub(crate) fn is_standard(file: &Path) -> bool {
    file == Path::new("-")
}

/// Returns true if `file` is one of the scenarios at these paths, even under another name.
pub(crate) fn is_among(file: &Path, paths: &[PathBuf]) -> bool {
    let Ok(real) = file.canonicalize() else { return false };
    let same = |found: &Found| found.path.canonicalize().is_ok_and(|path| path == real);
    let is_read = |found: &Found| found.below.is_none() || found.read().is_ok_and(|text| is_scenario(&text));
    find(paths).found.iter().any(|found| same(found) && is_read(found))
}

fn unreadable(path: &Path, error: &io::Error) -> Trouble {
    Trouble::of_file(path, &format!("this path cannot be read: {error}"))
}
