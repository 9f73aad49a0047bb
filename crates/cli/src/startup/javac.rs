//! Tells whether a build that only runs `javac` would change anything. Other build tools find that out by themselves.

use crate::runner::{WORK_DIR, create_work_dir};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// Has the hashes of the inputs and the classes of the last successful build.
const STAMP_FILE: &str = "javac-build";

/// The variables that affect `javac`.
const VARIABLES: [&str; 5] = ["PATH", "JAVA_HOME", "CLASSPATH", "JDK_JAVAC_OPTIONS", "JAVA_TOOL_OPTIONS"];

#[derive(Debug)]
pub(super) struct JavacBuild<'a> {
    script: &'a str,
    folder: &'a Path,
    hashes_before: Hashes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Hashes {
    inputs: u64,
    classes: u64,
}

impl<'a> JavacBuild<'a> {
    /// `None` if the script may do more than compile the files that it names, or if one of those cannot be read.
    pub(super) fn new(script: &'a str, folder: &'a Path) -> Option<Self> {
        // Anything else is syntax of a shell, or a file with more arguments. Processors and plugins can read any file.
        let is_plain = |c: char| c.is_alphanumeric() || " ./:_-,=".contains(c);
        let runs_other_code = script.contains("-proc") || script.contains("-Xplugin");
        if !script.starts_with("javac ") || !script.chars().all(is_plain) || runs_other_code {
            return None;
        }
        Some(Self { script, folder, hashes_before: hash_files(script, folder).ok()? })
    }

    pub(super) fn is_up_to_date(&self) -> bool {
        fs::read_to_string(self.folder.join(WORK_DIR).join(STAMP_FILE))
            .is_ok_and(|stamp| stamp == self.hashes_before.to_stamp())
    }

    /// Records that the build has succeeded, unless a source has changed meanwhile.
    pub(super) fn record_success(&self) {
        if let Ok(hashes) = hash_files(self.script, self.folder)
            && hashes.inputs == self.hashes_before.inputs
            && let Ok(work_dir) = create_work_dir(self.folder)
        {
            // Without the file, the next command builds again.
            _ = fs::write(work_dir.join(STAMP_FILE), hashes.to_stamp());
        }
    }
}

impl Hashes {
    fn to_stamp(self) -> String {
        format!("{:016x} {:016x}\n", self.inputs, self.classes)
    }
}

/// Hashes Java's files in the project's folder, and in each path that the script or the class path names.
fn hash_files(script: &str, folder: &Path) -> io::Result<Hashes> {
    let mut inputs = DefaultHasher::new();
    let mut classes = DefaultHasher::new();
    (script, VARIABLES.map(env::var_os)).hash(&mut inputs);
    let class_path = env::var_os("CLASSPATH").unwrap_or_default();
    let named_paths = script.split([' ', ':', '=']).chain(["."]).map(PathBuf::from);
    // `lib/*` in a class path stands for the archives in `lib`.
    let without_wildcard = |path: PathBuf| if path.ends_with("*") { path.with_file_name("") } else { path };
    let paths = named_paths.chain(env::split_paths(&class_path).map(without_wildcard));
    let mut unread = Vec::from_iter(paths.map(|path| folder.join(".").join(path)));
    let mut seen = BTreeSet::new();
    while let Some(path) = unread.pop() {
        // Most words of the script name no file. Links can lead to one file in several ways.
        let Ok(path) = path.canonicalize() else { continue };
        if !seen.insert(path.clone()) || !path.is_dir() {
            continue;
        }
        for entry in fs::read_dir(&path)? {
            let entry = entry?;
            // No package has a name like `.git`.
            if !entry.file_name().as_encoded_bytes().starts_with(b".") {
                unread.push(entry.path());
            }
        }
    }
    for file in seen.iter().filter(|path| path.is_file()) {
        match file.extension().and_then(|extension| extension.to_str()) {
            Some("java" | "jar" | "zip" | "jmod") => (file, fs::read(file)?).hash(&mut inputs),
            Some("class") => (file, fs::read(file)?).hash(&mut classes),
            _ => {}
        }
    }
    Ok(Hashes { inputs: inputs.finish(), classes: classes.finish() })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPT: &str = "javac -sourcepath .:../shared -cp ../lib.jar -d classes Raft.java";

    #[test]
    fn build_is_repeated_after_any_change_to_its_files() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("project");
        let files = ["Raft.java", "log/Log.java", "classes/Raft.class", "../shared/Codec.java", "../lib.jar"];
        for name in files {
            fs::create_dir_all(folder.join(name).with_file_name("")).unwrap();
            fs::write(folder.join(name), "old").unwrap();
        }
        let build = |script| JavacBuild::new(script, &folder).unwrap();
        for name in files {
            for text in [Some("new"), None, Some("old")] {
                build(SCRIPT).record_success();
                fs::write(folder.join("summary.json"), name).unwrap();
                assert!(build(SCRIPT).is_up_to_date());
                match text {
                    Some(text) => fs::write(folder.join(name), text).unwrap(),
                    None => fs::remove_file(folder.join(name)).unwrap(),
                }
                assert!(!build(SCRIPT).is_up_to_date(), "{name}");
            }
        }
        let running_build = build(SCRIPT);
        fs::write(folder.join("Raft.java"), "edited during the build").unwrap();
        running_build.record_success();
        assert!(!build(SCRIPT).is_up_to_date());
        build(SCRIPT).record_success();
        assert!(!build("javac -g -d classes Raft.java").is_up_to_date());
    }

    #[test]
    fn build_that_may_do_more_always_runs() {
        let folder = tempfile::tempdir().unwrap();
        for script in [
            "make",
            "javac A.java && cp a b",
            "javac @files",
            "javac -processor P A.java",
            "javac A.java\nls",
        ] {
            assert!(JavacBuild::new(script, folder.path()).is_none(), "{script}");
        }
    }
}
