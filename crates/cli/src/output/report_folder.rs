//! The folder in which campaigns store their files.
//!
//! | path | content |
//! |---|---|
//! | `failures` | the capsules of all campaigns, one for each group of failures |
//! | `reproduced` | current recordings of failing regression tests and of saved failures that have changed |
//! | `latest` | the report of the last campaign, with copies of its capsules; replaced as a whole |
//! | `journal` | the seeds that are running |
//! | `checkpoint_file` | the checkpoint of the last campaign, if it ran long enough or `--resume` was given |

use crate::atomic_file::{prepare_folder, write};
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::run_json::Env;
use whitewater_report::test_report::TestReport;
use whitewater_report::{junit, markdown};

/// The files in `latest` that describe the result.
pub(super) const RESULT_FILES: [&str; 4] = ["summary.json", "env.json", "summary.md", "junit.xml"];

/// The folder in which campaigns store capsules, reports and checkpoints.
#[derive(Clone, Debug)]
pub(crate) struct ReportFolder {
    root: PathBuf,
}

impl ReportFolder {
    /// Opens the folder, and creates it if needed.
    ///
    /// # Errors
    ///
    /// Returns an error if nothing can be written there.
    pub(crate) fn open(root: &Path) -> io::Result<Self> {
        let folder = Self { root: root.to_owned() };
        prepare_folder(&folder.failures())?;
        Ok(folder)
    }

    /// The folder for capsules.
    pub(crate) fn failures(&self) -> PathBuf {
        self.root.join("failures")
    }

    /// The folder for the journal.
    pub(crate) fn journal(&self) -> PathBuf {
        self.root.join("journal")
    }

    /// The path of the checkpoint file.
    pub(crate) fn checkpoint_file(&self) -> PathBuf {
        self.root.join("progress")
    }

    /// Writes a capsule and returns its path.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn save_capsule(&self, name: &str, text: &str) -> io::Result<String> {
        store(&self.failures().join(name), text)
    }

    /// Writes a capsule that must not replace the saved one of the same name, and returns its path.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn save_side_copy(&self, name: &str, text: &str) -> io::Result<String> {
        let folder = self.root.join("reproduced");
        fs::create_dir_all(&folder)?;
        store(&folder.join(name), text)
    }

    /// Replaces the last report with a new one, and copies its capsules.
    ///
    /// # Errors
    ///
    /// Returns an error if the report cannot be written. The last report is then still there.
    pub(crate) fn write_report(&self, write_report: &TestReport, env: &Env) -> io::Result<()> {
        let texts: [String; RESULT_FILES.len()] = [
            write_report.document(write_report.status().exit_code(), None),
            env.to_json(),
            markdown::report_within(write_report, markdown::MAX_SUMMARY_BYTES),
            junit::report(write_report),
        ];
        let saved = write_report
            .record
            .earlier
            .iter()
            .filter(|entry| entry.fate == RetryResult::Fails)
            .map(|entry| &entry.path);
        let new_capsules = write_report.record.groups.iter().filter_map(|group| group.capsule.as_ref());
        let regressions = write_report.regressions.iter().flat_map(|regressions| &regressions.results);
        let saved = saved.chain(regressions.filter_map(|entry| entry.file.as_ref()));
        // Reports of older versions have no copies of saved failures.
        let capsules = saved.map(Path::new).filter(|file| file.exists()).chain(new_capsules.map(Path::new));
        fs::create_dir_all(&self.root)?;
        let staging = tempfile::TempDir::with_prefix_in(".latest.", &self.root)?;
        let (fresh, old) = (staging.path().join("new"), staging.path().join("old"));
        let latest = self.root.join("latest");
        fs::create_dir_all(fresh.join("failures"))?;
        for (name, text) in RESULT_FILES.iter().zip(texts) {
            write(&fresh.join(name), text)?;
        }
        for capsule in capsules {
            let name = capsule.file_name().unwrap_or_default();
            write(&fresh.join("failures").join(name), fs::read(capsule)?)?;
        }
        if latest.exists() {
            fs::rename(&latest, &old)?;
        }
        fs::rename(&fresh, &latest)
    }
}

/// Writes a capsule and returns its path.
fn store(file: &Path, text: &str) -> io::Result<String> {
    write(file, text)?;
    Ok(file.display().to_string())
}

/// The path from `folder` to the schema that the scenario in `file` names.
pub(crate) fn relative_schema_path(folder: &Path, file: &Path, schema: &str) -> Option<String> {
    if schema.contains("://") {
        return Some(schema.to_owned());
    }
    let schema = normalized_components(&std::path::absolute(file.parent()?.join(schema)).ok()?);
    let folder = normalized_components(&std::path::absolute(folder).ok()?);
    let shared_len = folder.iter().zip(&schema).take_while(|(a, b)| a == b).count();
    let up = folder[shared_len..].iter().map(|_| "..".to_owned());
    Some(up.chain(schema[shared_len..].iter().cloned()).collect::<Vec<_>>().join("/"))
}

/// The parts of a path, with every `..` resolved.
pub(crate) fn normalized_components(path: &Path) -> Vec<String> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = names.pop(),
            Component::CurDir | Component::RootDir => {}
            Component::Normal(_) | Component::Prefix(_) => {
                names.push(component.as_os_str().to_string_lossy().into_owned());
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_path_is_relative_to_the_capsule_folder() {
        let resolve = |folder: &str, file: &str, schema: &str| {
            relative_schema_path(Path::new(folder), Path::new(file), schema).unwrap()
        };
        assert_eq!(
            resolve("reports/failures", "scenarios/campaign/a.json", "../s.json"),
            "../../scenarios/s.json"
        );
        assert_eq!(resolve("/r/failures", "/s/a.json", "./s.json"), "../../s/s.json");
        assert_eq!(resolve("/r", "/s/a.json", "https://x.org/s.json"), "https://x.org/s.json");
    }
}
