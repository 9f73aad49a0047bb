//! The folder in which campaigns store their files.
//!
//! | path | content |
//! |---|---|
//! | failures/ | the capsules (saved failing runs) of all campaigns, one for each group of failures |
//! | reproduced/ | new recordings of failing regression tests, and of saved failures that now run differently |
//! | latest/ | the report of the last campaign, with copies of its capsules |
//! | replaced/ | reports with a failure, whose place in latest/ another campaign has taken |
//! | crashed/ | the folders on which a log store failed, as their capsules contain them |
//! | journal/ | the seed that each thread is running |
//! | progress | the checkpoint of the last campaign, if it ran long enough or `--resume` was given |
//!
//! The user may keep files of their own anywhere in it, so no folder is ever removed or renamed.

use crate::atomic_file::{lock_for_update, prepare_folder, write};
use crate::files::paths::normalized_components;
use crate::files::read_generated_file;
use crate::output::ownership::{ForeignFile, is_foreign, require_own};
use crate::output::replaced::{Predecessor, REPLACED_DIR, must_keep};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::restore::restore_report;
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

    /// Checks, before a campaign starts, that nothing of the user's has a name that it will need.
    ///
    /// # Errors
    ///
    /// Returns a [`ForeignFile`] error.
    pub(crate) fn check_names(root: &Path) -> io::Result<()> {
        let folders = ["failures", "reproduced", "journal", "latest", "latest/failures", REPLACED_DIR];
        if let Some(file) = folders.map(|name| root.join(name)).iter().find(|path| path.is_file()) {
            return Err(ForeignFile::error(file));
        }
        require_own(&root.join("progress"))?;
        RESULT_FILES.iter().try_for_each(|name| require_own(&root.join("latest").join(name)))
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
    /// Returns an error if the report cannot be written.
    pub(crate) fn write_report(
        &self,
        report: &TestReport,
        env: &Env,
        predecessor: Predecessor,
    ) -> io::Result<Vec<PathBuf>> {
        let texts: [String; RESULT_FILES.len()] = [
            report.document(report.status().exit_code(), None),
            env.to_json(),
            markdown::report_within(report, markdown::MAX_SUMMARY_BYTES),
            junit::report(report),
        ];
        let latest_dir = self.root.join("latest");
        let summary_file = latest_dir.join("summary.json");
        fs::create_dir_all(latest_dir.join("failures"))?;
        // Another campaign must neither mix its files with these, nor write a failure that this one has not seen.
        let _lock = lock_for_update(&summary_file)?;
        let capsules = read_capsules(report)?;
        let old_text = read_generated_file(&summary_file).unwrap_or_default();
        let copy_path = |name: &str| latest_dir.join("failures").join(name).display().to_string();
        let old_report = restore_report(&old_text, "whitewater", copy_path).ok();
        let old_capsules = old_report.iter().flat_map(capsule_paths).filter(|file| !is_foreign(file));
        let old_capsules = Vec::from_iter(old_capsules);
        let mut kept_reports = Vec::new();
        if let Some(old_report) = old_report.as_ref().filter(|old| must_keep(old, report, predecessor)) {
            let checksum = crc32fast::hash(old_text.as_bytes());
            let folder = self.root.join(REPLACED_DIR).join(format!("{checksum:08x}"));
            let old_results = RESULT_FILES.map(|name| fs::read(latest_dir.join(name)).unwrap_or_default());
            write_files(&folder, old_results, &read_capsules(old_report)?)?;
            kept_reports.push(folder);
        }
        write_files(&latest_dir, texts.map(String::into_bytes), &capsules)?;
        for file in old_capsules {
            if file.file_name().is_some_and(|name| !capsules.contains_key(name)) {
                // No report refers to it any more, so it does no harm if it stays.
                _ = fs::remove_file(file);
            }
        }
        Ok(kept_reports)
    }
}

/// The files of the failing runs that a report refers to. Reports of older releases have no copies of some.
fn capsule_paths(report: &TestReport) -> impl Iterator<Item = &Path> {
    let earlier = report.record.earlier.iter().filter(|failure| failure.fate == RetryResult::Fails);
    let regressions = report.regressions.iter().flat_map(|regressions| &regressions.results);
    let component_failures = report.components().iter().flat_map(|results| &results.failures);
    earlier
        .map(|failure| &failure.path)
        .chain(regressions.filter_map(|regression| regression.file.as_ref()))
        .chain(report.record.groups.iter().filter_map(|group| group.capsule.as_ref()))
        .chain(component_failures.filter_map(|failure| failure.capsule.as_ref()))
        .map(Path::new)
        .filter(|file| file.is_file())
}

fn read_capsules(report: &TestReport) -> io::Result<BTreeMap<OsString, Vec<u8>>> {
    let read = |file: &Path| Ok((file.file_name().unwrap_or_default().to_owned(), fs::read(file)?));
    capsule_paths(report).map(read).collect()
}

/// Writes the files of one report, unless one of the user's is in the way.
fn write_files(
    folder: &Path,
    results: [Vec<u8>; RESULT_FILES.len()],
    capsules: &BTreeMap<OsString, Vec<u8>>,
) -> io::Result<()> {
    // `summary.json` comes last, so that whoever reads it finds everything that it refers to.
    let results = RESULT_FILES.iter().zip(&results).rev().map(|(name, bytes)| (folder.join(name), bytes));
    let capsules = capsules.iter().map(|(name, bytes)| (folder.join("failures").join(name), bytes));
    let files = Vec::from_iter(capsules.chain(results));
    files.iter().try_for_each(|(file, _)| require_own(file))?;
    fs::create_dir_all(folder.join("failures"))?;
    files.iter().try_for_each(|(file, bytes)| write(file, bytes))
}

/// Returns the folder that holds a campaign's report: `folder` or its subfolder `latest`.
pub(crate) fn find_report(folder: &Path) -> Option<PathBuf> {
    [folder.to_owned(), folder.join("latest")].into_iter().find(|dir| dir.join("summary.json").is_file())
}

/// Writes a failing run. If the user has a file of that name, the run gets a number, so that both are kept.
pub(crate) fn write_and_return_path(file: &Path, text: &str) -> io::Result<String> {
    let numbered_files = (2_u64..).map(|number| file.with_extension(format!("{number}.json")));
    let mut files = [file.to_owned()].into_iter().chain(numbered_files);
    let file = files.find(|file| !is_foreign(file)).expect("some name is free");
    write(&file, text)?;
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
