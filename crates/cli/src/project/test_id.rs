//! Names a test of pytest or `go test`. The name depends only on where the test is, not on how its path is spelled.

use crate::project::discover::{MAX_DIR_ENTRIES_TO_SCAN, walk_files};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf, absolute};
use std::{env, fs};

/// `whitewater_testing` looks for the same entries.
pub(crate) const PYTHON_ROOT_MARKERS: [&str; 5] =
    ["whitewater.toml", "pyproject.toml", "setup.py", "setup.cfg", ".git"];

/// The parameters of a test can make its name longer than a file system allows.
const MAX_FOLDER_NAME_LEN: usize = 100;

/// `FILE.py::NAME`, `FILE_test.go` or `FILE_test.go::NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TestId {
    /// An absolute path, without links if the file exists.
    pub(crate) file: PathBuf,
    pub(crate) function: Option<String>,
}

impl TestId {
    /// Returns `None` for an ordinary command. `folder` is where the command would run.
    pub(crate) fn parse(command: &str, folder: &Path) -> Option<Self> {
        let (file, function) = split(command);
        let is_test = file.ends_with("_test.go") || file.ends_with(".py") && function.is_some();
        let path = folder.join(file);
        // A command, such as `go test a_test.go`, can also end in such a file.
        if !is_test || file.contains(' ') && !path.is_file() {
            return None;
        }
        // Go takes the only test function of a file, whether or not it is named.
        let is_only_function = |name: &&str| {
            let text = fs::read_to_string(&path).unwrap_or_default();
            file.ends_with(".go") && go_test_functions(&text).eq([*name])
        };
        let function = function.filter(|name| !is_only_function(name)).map(str::to_owned);
        Some(Self { file: path.canonicalize().or_else(|_| absolute(&path)).ok()?, function })
    }

    /// The folder in which the test's runner starts Whitewater: that of its Go module or Python project.
    pub(crate) fn root(&self) -> &Path {
        let markers: &[&str] = if self.is_go() { &["go.mod"] } else { &PYTHON_ROOT_MARKERS };
        let folder = self.file.parent().expect("the path is absolute, and has a file name");
        folder.ancestors().find(|root| markers.iter().any(|name| root.join(name).exists())).unwrap_or(folder)
    }

    pub(crate) fn is_go(&self) -> bool {
        self.file.extension().is_some_and(|extension| extension == "go")
    }

    pub(crate) fn name(&self) -> String {
        let path = self.file.strip_prefix(self.root()).expect("the root is an ancestor");
        name_of(path, self.function.as_deref())
    }

    /// Returns true if some spelling of this test's path gives `name`. Earlier releases named a test as it was typed.
    pub(crate) fn may_be_called(&self, name: &str) -> bool {
        let text = fs::read_to_string(&self.file).unwrap_or_default();
        let only_function =
            go_test_functions(&text).next().filter(|_| self.is_go() && self.function.is_none());
        self.file.ancestors().skip(1).filter_map(|folder| self.file.strip_prefix(folder).ok()).any(|path| {
            name_of(path, self.function.as_deref()) == name
                || only_function.is_some_and(|function| name_of(path, Some(function)) == name)
        })
    }
}

fn split(command: &str) -> (&str, Option<&str>) {
    command.split_once("::").map_or((command, None), |(file, function)| (file, Some(function)))
}

/// The name that earlier releases gave the test that `command` names.
pub(crate) fn name_as_typed(command: &str) -> String {
    let (file, function) = split(command);
    let current_dir = env::current_dir().unwrap_or_default();
    name_of(Path::new(file).strip_prefix(current_dir).unwrap_or(Path::new(file)), function)
}

fn name_of(path: &Path, function: Option<&str>) -> String {
    let stem = path.with_extension("");
    let parts = stem.components().filter(|part| matches!(part, Component::Normal(_)));
    let parts = parts.map(|part| part.as_os_str().to_str().unwrap_or_default());
    folder_name(&Vec::from_iter(parts.chain(function)).join("::"))
}

pub(crate) fn go_test_functions(text: &str) -> impl Iterator<Item = &str> {
    let functions = text.lines().filter_map(|line| line.strip_prefix("func ")?.split_once('('));
    functions.filter(|(name, rest)| name.starts_with("Test") && !rest.contains(".M)")).map(|(name, _)| name)
}

/// Turns a test's name into a portable one. If that loses anything, a checksum keeps two tests apart.
pub(crate) fn folder_name(test_name: &str) -> String {
    let name = test_name.replace("::", ".");
    let mut portable = replace_unportable(&name);
    portable.truncate(MAX_FOLDER_NAME_LEN);
    if portable == name && !name.is_empty() {
        return name;
    }
    format!("{portable}-{:08x}", crc32fast::hash(name.as_bytes()))
}

fn replace_unportable(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
    Vec::from_iter(words).join("-").trim_matches(['.', '-']).to_owned()
}

pub(crate) fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// The source files in and below `root` that have a test with this name. There is none after the test was renamed.
pub(crate) fn files_with_test(name: &str, root: &Path) -> Vec<PathBuf> {
    let files = walk_files(root, MAX_DIR_ENTRIES_TO_SCAN).map(|file| file.path);
    files.filter(|file| has_test(file, name)).collect()
}

fn has_test(file: &Path, name: &str) -> bool {
    let mentions = |text: &str, path: &str| {
        let Ok(source) = fs::read_to_string(file) else { return false };
        let known = BTreeSet::from_iter(words(&source).chain(words(path)));
        // Parameters and a checksum follow the first hyphen.
        words(text.split('-').next().unwrap_or(text)).all(|word| known.contains(word))
    };
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("go" | "py") => {
            let stem = file.with_extension("");
            let mut paths = stem.ancestors().skip(1).filter_map(|folder| stem.strip_prefix(folder).ok());
            paths.any(|path| {
                let parts = Vec::from_iter(path.iter().map(|part| part.to_string_lossy()));
                let rest = name.strip_prefix(&replace_unportable(&parts.join(".")));
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-']) && mentions(rest, ""))
            })
        }
        // The first word can be the name of a crate, which its source need not mention.
        Some("rs" | "java") => {
            name.split_once('.').is_some_and(|(_, rest)| mentions(rest, &file.to_string_lossy()))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_not_mistaken_for_tests() {
        let root = tempfile::tempdir().unwrap();
        for marker in ["go.mod", "pyproject.toml"] {
            fs::write(root.path().join(marker), "").unwrap();
        }
        for (command, name) in [
            ("./store/a_test.go", Some("store.a_test")),
            ("a_test.go::TestB", Some("a_test.TestB")),
            ("tests/test_a.py::A::test_b", Some("tests.test_a.A.test_b")),
            ("./check.py", None),
            ("go test a_test.go", None),
            ("python3 -m pytest -s test_a.py::test_b", None),
        ] {
            assert_eq!(TestId::parse(command, root.path()).map(|id| id.name()).as_deref(), name);
        }
    }

    #[test]
    fn every_test_gets_a_folder_of_its_own() {
        let long = "x".repeat(300);
        let names = ["a[b/c]", "a[b c]", "..", "", "../a", &long, &long[1..]].map(folder_name);
        assert_eq!(BTreeSet::from_iter(&names).len(), names.len());
        assert!(names.iter().all(|name| name.len() < 128 && !name.contains('/') && !name.starts_with('.')));
    }
}
