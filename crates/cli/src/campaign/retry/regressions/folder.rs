//! Reads the folder of regression tests.
//!
//! A test is a scenario file `NAME.json`, usually a capsule. `NAME.original.json` is its run before shrinking.

use crate::args::Common;
use crate::files::{find, read};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use whitewater_scenario::scenario::Scenario;

/// The folder if there is no project file.
pub(super) const DEFAULT: &str = "whitewater-regressions";

/// A regression test as it is stored.
pub(super) struct Stored {
    /// Its path within the folder.
    pub(super) name: String,
    /// The capsule and the original run, or why they cannot be read.
    pub(super) content: Result<(Scenario, Option<Scenario>), String>,
}

pub(super) fn location(common: &Common) -> &Path {
    let default = common.scratch_regressions.as_deref().unwrap_or(Path::new(DEFAULT));
    common.project.as_ref().map_or(default, |project| &project.regressions)
}

/// The file with the original run of a capsule.
pub(super) fn original_of(capsule: &Path) -> PathBuf {
    capsule.with_extension("original.json")
}

/// All tests in and below the folder, sorted by name. Whatever cannot be read counts as a damaged test.
pub(super) fn load(folder: &Path) -> Vec<Stored> {
    let name = |path: &Path| {
        let below = path.strip_prefix(folder).ok().filter(|_| path != folder);
        below.unwrap_or(path).to_string_lossy().replace('\\', "/")
    };
    let damaged = |path: &Path, why: String| Stored { name: name(path), content: Err(why) };
    match folder.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound && !folder.is_symlink() => return Vec::new(),
        Err(error) => return vec![damaged(folder, format!("cannot read the folder: {error}"))],
        Ok(_) => {}
    }
    let search = find(&[folder.to_owned()]);
    let files: BTreeSet<PathBuf> = search.found.into_iter().map(|found| found.path).collect();
    let originals: BTreeSet<PathBuf> = files.iter().map(|file| original_of(file)).collect();
    let content = |file: &Path| {
        Ok((parse(file)?, files.get(&original_of(file)).map(|original| parse(original)).transpose()?))
    };
    let mut tests: Vec<Stored> = files
        .difference(&originals)
        .map(|file| Stored { name: name(file), content: content(file) })
        .collect();
    tests.extend(search.troubles.iter().map(|error| damaged(error.remark.file.as_ref(), error.to_string())));
    let unsearched = search.passed_over.iter().filter(|path| path.is_dir());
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
