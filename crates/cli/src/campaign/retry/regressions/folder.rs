//! Reads the folder of regression tests.
//!
//! A test is a scenario file `NAME.json`, usually a capsule. `NAME.original.json` is its run before shrinking.

use crate::args::GlobalArgs;
use crate::files::{find, read};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::Scenario;

/// The default folder when there is no project file.
pub(super) const DEFAULT_DIR: &str = "whitewater-regressions";

/// A regression test as it is stored.
pub(super) struct StoredTest {
    /// Its path within the folder.
    pub(super) name: String,
    /// The capsule and the original run, or why they cannot be read.
    pub(super) content: Result<(Scenario, Option<Scenario>), String>,
}

pub(super) fn regressions_dir(common: &GlobalArgs) -> &Path {
    let default = common.scratch_regressions.as_deref().unwrap_or(Path::new(DEFAULT_DIR));
    common.project.as_ref().map_or(default, |project| &project.regressions)
}

/// The file with the original run of a capsule.
pub(super) fn original_path(capsule: &Path) -> PathBuf {
    capsule.with_extension("original.json")
}

/// Loads all tests in and below the folder, sorted by name. Unreadable entries become damaged tests.
pub(super) fn load(folder: &Path) -> Vec<StoredTest> {
    let name = |path: &Path| {
        let relative = path.strip_prefix(folder).ok().filter(|_| path != folder);
        relative.unwrap_or(path).to_string_lossy().replace('\\', "/")
    };
    let damaged = |path: &Path, reason: String| StoredTest { name: name(path), content: Err(reason) };
    match folder.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound && !folder.is_symlink() => return Vec::new(),
        Err(error) => return vec![damaged(folder, format!("cannot read the folder: {error}"))],
        Ok(_) => {}
    }
    let search = find(&[folder.to_owned()]);
    let files: BTreeSet<PathBuf> = search.sources.into_iter().map(|entry| entry.path).collect();
    let originals: BTreeSet<PathBuf> = files.iter().map(|file| original_path(file)).collect();
    let content = |file: &Path| {
        Ok((parse(file)?, files.get(&original_path(file)).map(|original| parse(original)).transpose()?))
    };
    let mut tests: Vec<StoredTest> = files
        .difference(&originals)
        .map(|file| StoredTest { name: name(file), content: content(file) })
        .collect();
    tests.extend(search.errors.iter().map(|error| damaged(error.summary.file.as_ref(), error.to_string())));
    let unsearched = search.skipped.iter().filter(|path| path.is_dir());
    tests
        .extend(unsearched.map(|path| damaged(path, "report and build folders are not searched".to_owned())));
    tests.sort_by(|a, b| a.name.cmp(&b.name));
    tests
}

fn parse(path: &Path) -> Result<Scenario, String> {
    let (file, text) = (path.display().to_string(), read(path).map_err(|error| error.to_string())?);
    Scenario::parse(&file, &text)
        .map_err(|errors| format!("{file}:{}:{}: {}", errors[0].line, errors[0].column, errors[0].message))
}
