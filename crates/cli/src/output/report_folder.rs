//! The folder in which campaigns store their files.
//!
//! | path | content |
//! |---|---|
//! | failures/ | the capsules (saved failing runs) of all campaigns, one for each group of failures |
//! | reproduced/ | new recordings of failing regression tests, and of saved failures that now run differently |
//! | latest/ | the report of the last campaign, with copies of its capsules; replaced as a whole |
//! | replaced/ | reports with a failure, whose place in latest/ another campaign has taken |
//! | crashed/ | the folders on which a log store failed, as their capsules contain them |
//! | journal/ | the seed that each thread is running |
//! | progress | the checkpoint of the last campaign, if it ran long enough or `--resume` was given |

use crate::atomic_file::{prepare_folder, write};
use crate::output::replaced::{Predecessor, REPLACED_DIR, name_to_keep};
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::internal::ComponentReportExt;
use whitewater_report::run_json::Env;
use whitewater_report::test_report::TestReport;
use whitewater_report::{junit, markdown};

/// The report files that a campaign writes to the subfolder `latest`.
pub(super) const RESULT_FILES: [&str; 4] = ["summary.json", "env.json", "summary.md", "junit.xml"];

/// The folder in which campaigns store saved failing runs, reports and checkpoints.
#[derive(Clone, Debug)]
pub(crate) struct ReportFolder {
    root: PathBuf,
}

impl ReportFolder {
    /// Opens the report folder, and creates it if needed.
    ///
    /// # Errors
    ///
    /// Returns an error if the folder is not writable.
    pub(crate) fn open(root: &Path) -> io::Result<Self> {
        let folder = Self { root: root.to_owned() };
        prepare_folder(&folder.failures_dir())?;
        Ok(folder)
    }

    /// Returns the subfolder for capsules (saved failing runs).
    pub(crate) fn failures_dir(&self) -> PathBuf {
        self.root.join("failures")
    }

    /// Returns the subfolder that records which seed each thread is running.
    pub(crate) fn journal_dir(&self) -> PathBuf {
        self.root.join("journal")
    }

    /// The path of the checkpoint file.
    pub(crate) fn checkpoint_file(&self) -> PathBuf {
        self.root.join("progress")
    }

    /// Writes a capsule (saved failing run) to the failures folder, and returns its path.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub(crate) fn save_capsule(&self, name: &str, text: &str) -> io::Result<String> {
        write_and_return_path(&self.failures_dir().join(name), text)
    }

    /// Writes a failing run to the subfolder `reproduced`, so that it does not overwrite the saved
    /// failure of the same name. Returns the path of the new file.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub(crate) fn save_as_reproduced(&self, name: &str, text: &str) -> io::Result<String> {
        let folder = self.root.join("reproduced");
        fs::create_dir_all(&folder)?;
        write_and_return_path(&folder.join(name), text)
    }

    /// Replaces the previous report with a new one, including copies of the failing runs that it
    /// refers to. Returns the folders in which it has kept the failed reports of other campaigns.
    ///
    /// # Errors
    ///
    /// Returns an error if the report cannot be written. The previous report is then left in place.
    pub(crate) fn write_report(
        &self,
        report: &TestReport,
        env: &Env,
        predecessor: Predecessor,
    ) -> io::Result<Vec<PathBuf>> {
        let file_contents: [String; RESULT_FILES.len()] = [
            report.document(report.status().exit_code(), None),
            env.to_json(),
            markdown::report_within(report, markdown::MAX_SUMMARY_BYTES),
            junit::report(report),
        ];
        let saved_paths = report
            .record
            .earlier
            .iter()
            .filter(|retried_failure| retried_failure.fate == RetryResult::Fails)
            .map(|retried_failure| &retried_failure.path);
        let new_capsules = report.record.groups.iter().filter_map(|group| group.capsule.as_ref());
        let component_failures = report.components().iter().flat_map(|results| &results.failures);
        let new_capsules =
            new_capsules.chain(component_failures.filter_map(|failure| failure.capsule.as_ref()));
        let regressions = report.regressions.iter().flat_map(|regressions| &regressions.results);
        let saved_paths = saved_paths.chain(regressions.filter_map(|regression| regression.file.as_ref()));
        // Skip missing files: reports written by older versions of Whitewater have no copies of saved
        // failures.
        let capsule_paths =
            saved_paths.map(Path::new).filter(|file| file.exists()).chain(new_capsules.map(Path::new));
        fs::create_dir_all(&self.root)?;
        let staging_dir = tempfile::TempDir::with_prefix_in(".latest.", &self.root)?;
        let (new_dir, old_dir) = (staging_dir.path().join("new"), staging_dir.path().join("old"));
        fs::create_dir_all(new_dir.join("failures"))?;
        for (name, text) in RESULT_FILES.iter().zip(file_contents) {
            write(&new_dir.join(name), text)?;
        }
        for capsule in capsule_paths {
            let name = capsule.file_name().unwrap_or_default();
            write(&new_dir.join("failures").join(name), fs::read(capsule)?)?;
        }
        let (latest_dir, mut kept_reports) = (self.root.join("latest"), Vec::new());
        loop {
            // The old report is read only after it was moved away, where no other campaign can replace it.
            match fs::rename(&latest_dir, &old_dir) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
            if let Some(name) = name_to_keep(&old_dir, report, predecessor) {
                let result = self.keep_report(&old_dir, &name);
                kept_reports.push(result.inspect_err(|_| _ = fs::rename(&old_dir, &latest_dir))?);
            }
            match fs::rename(&new_dir, &latest_dir) {
                // Another campaign has put its report there between the two renames.
                Err(error) if is_occupied(&error) => _ = fs::remove_dir_all(&old_dir),
                result => return result.map(|()| kept_reports),
            }
        }
    }

    fn keep_report(&self, report_dir: &Path, name: &str) -> io::Result<PathBuf> {
        let folder = self.root.join(REPLACED_DIR).join(name);
        fs::create_dir_all(self.root.join(REPLACED_DIR))?;
        match fs::rename(report_dir, &folder) {
            // The name is a checksum, so the same report is there already.
            Err(error) if is_occupied(&error) => Ok(folder),
            result => result.map(|()| folder),
        }
    }
}

fn is_occupied(rename_error: &io::Error) -> bool {
    matches!(rename_error.kind(), io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::AlreadyExists)
}

/// Returns the folder that holds a campaign's report: `folder` or its subfolder `latest`.
pub(crate) fn find_report(folder: &Path) -> Option<PathBuf> {
    [folder.to_owned(), folder.join("latest")].into_iter().find(|dir| dir.join("summary.json").is_file())
}

fn write_and_return_path(file: &Path, text: &str) -> io::Result<String> {
    write(file, text)?;
    Ok(file.display().to_string())
}

/// Converts `schema`, the `$schema` path in the scenario `file`, to a path relative to `folder`.
pub(crate) fn relative_schema_path(folder: &Path, file: &Path, schema: &str) -> Option<String> {
    if schema.contains("://") {
        return Some(schema.to_owned());
    }
    let schema = normalized_components(&std::path::absolute(file.parent()?.join(schema)).ok()?);
    let folder = normalized_components(&std::path::absolute(folder).ok()?);
    let common_prefix_len = folder.iter().zip(&schema).take_while(|(a, b)| a == b).count();
    let parent_segments = folder[common_prefix_len..].iter().map(|_| "..".to_owned());
    Some(parent_segments.chain(schema[common_prefix_len..].iter().cloned()).collect::<Vec<_>>().join("/"))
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
    fn schema_path_in_saved_failure_is_relative_to_the_failures_folder() {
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
