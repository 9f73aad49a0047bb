//! The folder in which campaigns store their files.
//!
//! | path | content |
//! |---|---|
//! | `failures` | the capsules of all campaigns, one for each group of failures |
//! | `reproduced` | current recordings of failing regression tests and of saved failures that have changed |
//! | `latest` | the report of the last campaign, with copies of its capsules; replaced as a whole |
//! | `journal` | the seeds that are running |
//! | `progress` | how far the last campaign is, if it took a while or `--resume` was given |

use crate::atomic_file::{ready, write};
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};
use whitewater_report::caught::Fate;
use whitewater_report::json::Env;
use whitewater_report::result::TestReport;
use whitewater_report::{junit, markdown};

/// The files in `latest` that describe the result.
pub(super) const SHEETS: [&str; 4] = ["summary.json", "env.json", "summary.md", "junit.xml"];

/// The folder of campaigns.
#[derive(Clone, Debug)]
pub(crate) struct Folder {
    root: PathBuf,
}

impl Folder {
    /// Opens the folder, and creates it if needed.
    ///
    /// # Errors
    ///
    /// Returns an error if nothing can be written there.
    pub(crate) fn open(root: &Path) -> io::Result<Self> {
        let folder = Self { root: root.to_owned() };
        ready(&folder.failures())?;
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

    /// The notes on how far a campaign is.
    pub(crate) fn progress(&self) -> PathBuf {
        self.root.join("progress")
    }

    /// Writes a capsule and returns its path.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn keep(&self, name: &str, text: &str) -> io::Result<String> {
        store(&self.failures().join(name), text)
    }

    /// Writes a capsule that must not replace the saved one of the same name, and returns its path.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn keep_aside(&self, name: &str, text: &str) -> io::Result<String> {
        let folder = self.root.join("reproduced");
        fs::create_dir_all(&folder)?;
        store(&folder.join(name), text)
    }

    /// Replaces the last report with a new one, and copies its capsules.
    ///
    /// # Errors
    ///
    /// Returns an error if the report cannot be written. The last report is then still there.
    pub(crate) fn report(&self, report: &TestReport, env: &Env) -> io::Result<()> {
        let texts: [String; SHEETS.len()] = [
            report.document(report.status().exit_code(), None),
            env.text(),
            markdown::report_within(report, markdown::LARGEST),
            junit::report(report),
        ];
        let saved = report.record.earlier.iter().filter(|one| one.fate == Fate::Fails).map(|one| &one.path);
        let found = report.record.groups.iter().filter_map(|group| group.capsule.as_ref());
        let regressions = report.regressions.iter().flat_map(|all| &all.results);
        let saved = saved.chain(regressions.filter_map(|one| one.file.as_ref()));
        // Reports of older versions have no copies of saved failures.
        let capsules = saved.map(Path::new).filter(|file| file.exists()).chain(found.map(Path::new));
        fs::create_dir_all(&self.root)?;
        let staging = tempfile::TempDir::with_prefix_in(".latest.", &self.root)?;
        let (fresh, old) = (staging.path().join("new"), staging.path().join("old"));
        let latest = self.root.join("latest");
        fs::create_dir_all(fresh.join("failures"))?;
        for (name, text) in SHEETS.iter().zip(texts) {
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
pub(crate) fn schema_from(folder: &Path, file: &Path, schema: &str) -> Option<String> {
    if schema.contains("://") {
        return Some(schema.to_owned());
    }
    let schema = plain(&std::path::absolute(file.parent()?.join(schema)).ok()?);
    let folder = plain(&std::path::absolute(folder).ok()?);
    let common = folder.iter().zip(&schema).take_while(|(a, b)| a == b).count();
    let up = folder[common..].iter().map(|_| "..".to_owned());
    Some(up.chain(schema[common..].iter().cloned()).collect::<Vec<_>>().join("/"))
}

/// The parts of a path, with every `..` resolved.
pub(crate) fn plain(path: &Path) -> Vec<String> {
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
    fn the_schema_is_found_from_the_place_of_a_capsule() {
        let from = |folder: &str, file: &str, schema: &str| {
            schema_from(Path::new(folder), Path::new(file), schema).unwrap()
        };
        assert_eq!(
            from("reports/failures", "scenarios/campaign/a.json", "../s.json"),
            "../../scenarios/s.json"
        );
        assert_eq!(from("/r/failures", "/s/a.json", "./s.json"), "../../s/s.json");
        assert_eq!(from("/r", "/s/a.json", "https://x.org/s.json"), "https://x.org/s.json");
    }
}
