//! Reads the report that a campaign has left in its folder, with the paths that its capsules have now.

use crate::error::CliError;
use crate::files::read_generated_file;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use whitewater_campaign::group::FailureGroup;
use whitewater_report::html::campaign::StoredReport;
use whitewater_report::restore::restore_report;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// Reads the report in `report_dir`, which is the campaigns' folder `root` or its subfolder `latest`.
///
/// # Errors
///
/// Returns an error if the report is missing or damaged.
pub(crate) fn read_report(root: &Path, report_dir: &Path, program: &str) -> Result<StoredReport, CliError> {
    let file = report_dir.join("summary.json");
    let unreadable = |reason: String| {
        CliError::usage(format!("{}: {reason}", file.display()))
            .with_help(format!("run `{program} test` again, or name a capsule"))
    };
    let text = read_generated_file(&file).map_err(|error| unreadable(error.to_string()))?;
    let capsule_path = |name: &str| locate_capsule(root, report_dir, name).display().to_string();
    let mut report = restore_report(&text, program, capsule_path).map_err(unreadable)?;
    report.capsule_seeds = capsule_seeds(&report.record.groups);
    let document: Value = serde_json::from_str(&text).expect("the report was restored from this text");
    Ok(StoredReport { report, document })
}

/// Prefers the path that the campaign printed to the copy in its report.
fn locate_capsule(root: &Path, report_dir: &Path, name: &str) -> PathBuf {
    let copy = report_dir.join("failures").join(name);
    // Both folders can have a file of this name, from different campaigns.
    let originals = ["reproduced", "failures"].map(|folder| root.join(folder).join(name));
    let content = fs::read(&copy).ok();
    let is_original =
        |file: &PathBuf| file.is_file() && (content.is_none() || fs::read(file).ok() == content);
    originals.into_iter().find(is_original).unwrap_or(copy)
}

/// The seed that first found the failure in each explained capsule, by the capsule's path.
pub(crate) fn capsule_seeds(groups: &[FailureGroup]) -> BTreeMap<String, u64> {
    let path_and_seed = |group: &FailureGroup| {
        let path = group.capsule.clone().filter(|_| !group.explanation.lines.is_empty())?;
        let capsule = Scenario::parse(&path, &read_generated_file(path.as_ref()).ok()?).ok()?;
        let (Seeds::Fixed(seed) | Seeds::Free(Some(seed))) = capsule.seeds() else { return None };
        let original_run = capsule.recorded_failure()?.shrunk_from.as_ref();
        Some((path, original_run.map_or(seed, |run| run.seed)))
    };
    groups.iter().filter_map(path_and_seed).collect()
}
