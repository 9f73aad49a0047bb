//! Reads the folder of regression tests.
//!
//! Each test is a scenario file `NAME.json`, usually a shrunk capsule (saved failing run). An
//! optional `NAME.original.json` holds the same run before shrinking. A component's test is its capsule.

use crate::args::GlobalArgs;
use crate::component::read_if_capsule;
use crate::files::{conflict_error, find_scenarios, read};
use crate::project::DEFAULT_REGRESSIONS_DIR;
use crate::project::TestedPart;
use crate::project::identity::{Home, Identity};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use whitewater_components::ComponentCapsule;
use whitewater_scenario::scenario::Scenario;

/// The subfolder in which each test of a test runner has a folder of its own, as does each of several project files.
pub(super) const BY_TEST_DIR: &str = "by-test";

/// A regression test as read from the regressions folder.
pub(super) struct StoredRegression {
    /// The path of the test file, relative to the regressions folder.
    pub(super) name: String,
    /// The content, or the error from reading the files.
    pub(super) content: Result<RegressionContent, String>,
}

pub(super) enum RegressionContent {
    /// A cluster's failing run and its optional unshrunk original.
    Cluster(Box<(Scenario, Option<Scenario>)>),
    Component(ComponentCapsule),
}

impl StoredRegression {
    /// `None` if the file is unreadable.
    fn part(&self) -> Option<TestedPart> {
        Some(match self.content.as_ref().ok()? {
            RegressionContent::Cluster(_) => TestedPart::Cluster,
            RegressionContent::Component(capsule) => TestedPart::Component(capsule.kind),
        })
    }
}

pub(super) fn regressions_dir(global_args: &GlobalArgs) -> &Path {
    let default_dir =
        global_args.scratch_regressions.as_deref().unwrap_or(Path::new(DEFAULT_REGRESSIONS_DIR));
    global_args.project.as_ref().map_or(default_dir, |project| &project.regressions_dir)
}

/// The folder for the new regressions of one part.
pub(super) fn saving_dir(part: TestedPart, global_args: &GlobalArgs) -> PathBuf {
    let identity = global_args.project.as_ref().and_then(|project| project.identity(part));
    let owner = identity.map_or_else(|| global_args.test_name.clone(), Identity::owner);
    let mut folder = regressions_dir(global_args).to_owned();
    folder.extend(owner.iter().flat_map(|name| [BY_TEST_DIR, name]));
    folder
}

/// Loads the regressions of the code that the command tests, from every folder that has some.
pub(super) fn load_own_regressions(global_args: &GlobalArgs) -> Vec<StoredRegression> {
    let main_dir = regressions_dir(global_args);
    let identities = global_args.project.iter().flat_map(|project| &project.identities);
    let homes = identities.flat_map(|identity| identity.homes.iter().map(move |home| (identity, home)));
    let homes = Vec::from_iter(homes);
    let other_dirs = homes.iter().flat_map(|(_, home)| &home.regressions_dirs).map(PathBuf::as_path);
    let mut tests = Vec::new();
    let mut seen_files = BTreeSet::new();
    for folder in [main_dir].into_iter().chain(other_dirs) {
        let is_here = |(_, home): &&(&Identity, &Home)| home.regressions_dirs.iter().any(|dir| dir == folder);
        let claimants = Vec::from_iter(homes.iter().filter(is_here));
        for mut test in load_regressions(folder) {
            let is_for = |part| test.part().is_none_or(|own| own == part);
            let mut claimants = claimants.iter().filter(|(identity, _)| is_for(identity.part));
            let is_own = match owning_test(&test.name) {
                Some(owner) => {
                    global_args.test_name.as_deref() == Some(owner)
                        || claimants.any(|(identity, home)| identity.runs_regressions_of(owner, home))
                }
                // One whose part is not named is reported, unless a test function covers only its own part.
                None if folder == main_dir => global_args.only_part.is_none_or(is_for),
                None => claimants.next().is_some(),
            };
            let file = folder.join(&test.name);
            if is_own && seen_files.insert(file.canonicalize().unwrap_or(file)) {
                // Two folders may have one name for different runs.
                if tests.iter().any(|other: &StoredRegression| other.name == test.name) {
                    test.name = format!("{}/{}", folder.display(), test.name);
                }
                tests.push(test);
            }
        }
    }
    tests
}

/// The name of the runner's test or of the project file that has saved the regression with this name.
pub(super) fn owning_test(name: &str) -> Option<&str> {
    Some(name.strip_prefix(BY_TEST_DIR)?.strip_prefix('/')?.split_once('/')?.0)
}

/// Returns the path of the file that holds the unshrunk original of a saved failing run.
pub(crate) fn unshrunk_run_path(capsule_path: &Path) -> PathBuf {
    capsule_path.with_extension("original.json")
}

/// Returns true if `file` is in this command's folder of regressions, or in one that has the default name.
pub(crate) fn is_regression(file: &Path, global_args: &GlobalArgs) -> bool {
    let Ok(file) = file.canonicalize() else { return false };
    regressions_dir(global_args).canonicalize().is_ok_and(|folder| file.starts_with(folder))
        || file.ancestors().any(|folder| folder.ends_with(DEFAULT_REGRESSIONS_DIR))
}

/// An error message for each regression that cannot be read.
pub(crate) fn unreadable_regressions(global_args: &GlobalArgs) -> Vec<String> {
    let reasons = load_own_regressions(global_args).into_iter().filter_map(|test| test.content.err());
    reasons.map(|reason| format!("error: {}", reason.trim_start_matches("error: "))).collect()
}

/// Loads all regression tests in `folder` and its subfolders, sorted by name. A file or folder
/// that cannot be read is returned as a test that holds the error.
fn load_regressions(folder: &Path) -> Vec<StoredRegression> {
    let relative_name = |path: &Path| {
        let relative_path = path.strip_prefix(folder).ok().filter(|_| path != folder);
        relative_path.unwrap_or(path).to_string_lossy().replace('\\', "/")
    };
    let unreadable_test =
        |path: &Path, reason: String| StoredRegression { name: relative_name(path), content: Err(reason) };
    match folder.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound && !folder.is_symlink() => return Vec::new(),
        Err(error) => return vec![unreadable_test(folder, format!("cannot read the folder: {error}"))],
        Ok(_) => {}
    }
    let search_result = find_scenarios(&[folder.to_owned()]);
    let files: BTreeSet<PathBuf> = search_result.sources.into_iter().map(|source| source.path).collect();
    let original_files: BTreeSet<PathBuf> = files.iter().map(|file| unshrunk_run_path(file)).collect();
    let parse_test = |file: &Path| {
        if let Some(text) = read_if_capsule(file) {
            if let Some(error) = conflict_error(file, &text) {
                return Err(error.to_string());
            }
            let capsule =
                ComponentCapsule::parse(&text).map_err(|reason| format!("{}: {reason}", file.display()));
            return capsule.map(RegressionContent::Component);
        }
        let original =
            files.get(&unshrunk_run_path(file)).map(|original_file| parse_scenario_file(original_file));
        Ok(RegressionContent::Cluster(Box::new((parse_scenario_file(file)?, original.transpose()?))))
    };
    let mut tests: Vec<StoredRegression> = files
        .difference(&original_files)
        .map(|file| StoredRegression { name: relative_name(file), content: parse_test(file) })
        .collect();
    tests.extend(
        search_result
            .errors
            .iter()
            .map(|error| unreadable_test(error.diagnostic.file.as_ref(), error.to_string())),
    );
    let skipped_dirs = search_result.skipped_paths.iter().filter(|path| path.is_dir());
    tests.extend(
        skipped_dirs
            .map(|path| unreadable_test(path, "report and build folders are not searched".to_owned())),
    );
    tests.sort_by(|a, b| a.name.cmp(&b.name));
    tests
}

fn parse_scenario_file(path: &Path) -> Result<Scenario, String> {
    let (file, text) = (path.display().to_string(), read(path).map_err(|error| error.to_string())?);
    Scenario::parse(&file, &text)
        .map_err(|errors| format!("{file}:{}:{}: {}", errors[0].line, errors[0].column, errors[0].message))
}
