//! `merge`: merges the reports of a campaign's shards into one.

use crate::args::{GlobalArgs, Merge};
use crate::campaign::identity::checksum;
use crate::campaign::retry::regressions::save_regressions;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{files_below, read_generated};
use crate::output::campaign::{CampaignOutput, run_env};
use crate::output::capsule_store::{CapsuleSize, file_name};
use crate::output::invalidate::invalidate;
use crate::output::report_folder::{ReportFolder, relative_schema_path};
use crate::output::{Output, eprint, print_error, report_write_error};
use std::path::{Path, PathBuf};
use std::time::Instant;
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::merge::merge_reports;
use whitewater_report::record::Record;
use whitewater_report::restore::restore_report;
use whitewater_report::test_report::TestReport;
use whitewater_scenario::scenario::Scenario;

/// Runs the command `merge`.
pub(crate) fn merge(merge: &Merge, common: &GlobalArgs, program: &str) -> Result<Exit, Error> {
    let started = Instant::now();
    let files: Vec<PathBuf> = merge.shards.iter().flat_map(|path| find_summaries(path)).collect();
    let root = &merge.folder.report_dir;
    // Invalidate the previous report so that a stale pass cannot survive an error, unless it is an input.
    let previous = root.join("latest/summary.json").canonicalize().ok();
    if previous.is_none() || files.iter().all(|input| input.canonicalize().ok() != previous) {
        invalidate(root, None, program);
    }
    let warn = |warning| eprint(format_args!("warning: {warning}"));
    let mut report =
        merge_reports(files.iter().map(|file| reject_stale(read_report(file, program)?, common)), warn)
            .map_err(Error::usage)?;
    report.suggests_known_failures = common.project.is_some();
    let shards = &report.record.shards;
    if let Some(first) = shards.missing().next() {
        let (total, missing) = (shards.of, format_ranges(shards.missing()));
        eprint(format_args!("error: missing or incomplete: shard {missing} (of {total})"));
        eprint(format_args!(
            "help: run the same campaign with `--shard {first}/{total}` and its own `--report-dir`, then merge again"
        ));
    }
    let output = Output::open(merge.results.output.as_deref(), common.color)?;
    let env = run_env(1, started);
    let written = ReportFolder::open(root).and_then(|folder| {
        copy_capsules(&mut report.record, &folder);
        for regression in report.regressions.iter_mut().flat_map(|regressions| &mut regressions.results) {
            regression.file = regression.file.take().and_then(|source| copy_regression_run(&source, &folder));
        }
        folder.write_report(&report, &env)
    });
    let error = written.err().map(|error| report_write_error(&root.display().to_string(), &error));
    let error = error.or_else(|| save_regressions(&report, common).err());
    // The results are still printed after an error.
    let exit = error.map_or_else(|| report.status().into(), print_error);
    CampaignOutput { report: &report, common, format: merge.results.format, exit, env }.print(output)?;
    Ok(exit)
}

/// Rejects a shard that tested another version of the project's program. It is left over from an earlier campaign.
fn reject_stale(
    (name, report): (String, TestReport),
    common: &GlobalArgs,
) -> Result<(String, TestReport), String> {
    let current_checksum = |file: &str| {
        let file =
            common.project.as_ref()?.folder.join(Some(file).filter(|file| Path::new(file).is_relative())?);
        file.is_file().then(|| checksum(&file))?
    };
    match report.identity.as_ref().and_then(|identity| identity.changed_file(current_checksum)) {
        None => Ok((name, report)),
        Some(file) => Err(format!(
            "{name}: {file} has changed since this shard ran; run it again, or merge with --no-project"
        )),
    }
}

/// Replaces the schema path in a capsule with `schema`, which is relative to the capsule's new folder.
fn replace_schema_path(text: String, schema: Option<String>) -> String {
    let capsule = Scenario::parse("capsule", &text).ok();
    match (capsule.as_ref().and_then(|capsule| capsule.schema()), schema) {
        (Some(old), Some(new)) => text.replacen(&format!("\"{old}\""), &format!("\"{new}\""), 1),
        (_, _) => text,
    }
}

/// Formats sorted numbers as ranges, in the syntax of Slurm's `--array` option.
fn format_ranges(numbers: impl Iterator<Item = u64>) -> String {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            Some(_) | None => ranges.push((number, number)),
        }
    }
    let format_range =
        |(first, last): (u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    ranges.into_iter().map(format_range).collect::<Vec<_>>().join(",")
}

/// Finds the summary files for a path: the file itself, the summary in this folder or its `latest`
/// subfolder, or else all summaries below it. Returns at least one path, which may not exist.
fn find_summaries(path: &Path) -> Vec<PathBuf> {
    const NAME: &str = "summary.json";
    let candidates = [path.to_owned(), path.join(NAME), path.join("latest").join(NAME)];
    if let Some(file) = candidates.into_iter().find(|file| file.exists() && !file.is_dir()) {
        return vec![file];
    }
    let nested = files_below(path, NAME);
    if nested.is_empty() { vec![path.join(NAME)] } else { nested }
}

/// Reads a shard's report, and returns it with the name of its folder.
fn read_report(file: &Path, program: &str) -> Result<(String, TestReport), String> {
    let name = file.parent().unwrap_or(file).display().to_string();
    let text = read_generated(file);
    let text = text.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let capsule_path = |capsule: &str| file.with_file_name("failures").join(capsule).display().to_string();
    let record = restore_report(&text, program, capsule_path)
        .map_err(|reason| format!("{}: {reason}", file.display()))?;
    Ok((name, record))
}

/// Copies the capsules of a record into a folder. If a capsule cannot be copied, prints a warning and removes its path
/// from the record.
fn copy_capsules(record: &mut Record, folder: &ReportFolder) {
    let Record { subjects, groups, earlier: retried, .. } = record;
    for group in groups.iter_mut() {
        let subject = subjects.iter().find(|subject| subject.file == group.scenario);
        let schema = subject.and_then(|subject| {
            relative_schema_path(&folder.failures(), subject.file.as_ref(), subject.scenario.schema()?)
        });
        group.capsule = group.capsule.take().and_then(|source| copy_capsule(&source, schema, folder));
    }
    for saved in retried.iter_mut().filter(|failure| failure.fate == RetryResult::Fails) {
        let mut copies = groups.iter().filter_map(|group| group.capsule.clone());
        let copied = copies.find(|path| file_name(path) == saved.capsule);
        if let Some(path) = copied.or_else(|| copy_capsule(&saved.path, None, folder)) {
            saved.path = path;
        }
    }
}

/// Copies a capsule and returns its new path. `merge` runs nothing, so it must assume that a smaller capsule of the
/// same name still reproduces.
fn copy_capsule(source: &str, schema: Option<String>, folder: &ReportFolder) -> Option<String> {
    let name = file_name(source);
    let copied =
        read_generated(source.as_ref()).map(|text| replace_schema_path(text, schema)).and_then(|text| {
            match read_generated(&folder.failures().join(&name)) {
                Ok(saved) if CapsuleSize::of(&saved) < CapsuleSize::of(&text) => {
                    folder.save_side_copy(&name, &text)
                }
                Ok(_) | Err(_) => folder.save_capsule(&name, &text),
            }
        });
    copied.map_err(|error| eprint(format_args!("warning: cannot copy {source}: {error}"))).ok()
}

/// Copies the current run of a regression test and returns its new path.
fn copy_regression_run(source: &str, folder: &ReportFolder) -> Option<String> {
    let copied =
        read_generated(source.as_ref()).and_then(|text| folder.save_side_copy(&file_name(source), &text));
    copied.map_err(|error| eprint(format_args!("warning: cannot copy {source}: {error}"))).ok()
}

#[cfg(test)]
mod tests {
    use super::format_ranges;

    #[test]
    fn consecutive_shards_are_formatted_as_ranges() {
        assert_eq!(format_ranges([3, 7, 8, 9, 12, 13].into_iter()), "3,7-9,12-13");
        assert_eq!(format_ranges(1..=1_000), "1-1000");
    }
}
