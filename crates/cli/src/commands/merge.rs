//! `merge`: merges the reports of a campaign's shards into one.

use crate::args::{GlobalArgs, MergeArgs};
use crate::campaign::identity::file_checksum;
use crate::campaign::retry::regressions::save_regressions;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::paths::file_name;
use crate::files::{find_files_named, read_generated_file};
use crate::output::campaign::{CampaignOutput, report_environment};
use crate::output::capsule_store::CapsuleSortKey;
use crate::output::invalidate::invalidate_previous_results;
use crate::output::replaced::{Predecessor, is_replaced, warn_of_replaced};
use crate::output::report_folder::{ReportFolder, relative_schema_path};
use crate::output::{Output, eprint, print_error, write_error};
use crate::replay::stored_report::capsule_seeds;
use std::path::{Path, PathBuf};
use std::time::Instant;
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::merge::merge_reports;
use whitewater_report::record::Record;
use whitewater_report::restore::restore_report;
use whitewater_report::test_report::TestReport;
use whitewater_scenario::scenario::Scenario;

/// Runs the `whitewater merge` subcommand.
pub(crate) fn merge(args: &MergeArgs, global_args: &GlobalArgs, program: &str) -> Result<Exit, CliError> {
    let start_time = Instant::now();
    let files: Vec<PathBuf> = args.shards.iter().flat_map(|path| find_summaries(path)).collect();
    let report_dir = &args.folder.report_dir;
    // Invalidate the previous report, so that a failed merge does not leave an old passing report
    // behind. Skip this if the previous report is one of the inputs.
    let previous_summary = report_dir.join("latest/summary.json").canonicalize().ok();
    if previous_summary.is_none() || files.iter().all(|input| input.canonicalize().ok() != previous_summary) {
        invalidate_previous_results(report_dir, None, program);
    }
    let print_warning = |warning| eprint(format_args!("warning: {warning}"));
    let mut report = merge_reports(
        files.iter().map(|file| reject_stale_shard(read_report(file, program)?, global_args)),
        print_warning,
    )
    .map_err(CliError::usage)?;
    report.suggests_known_failures = global_args.project.is_some();
    let shards = &report.record.shards;
    if let Some(first_missing) = shards.missing().next() {
        let (shard_count, missing_ranges) = (shards.of, format_ranges(shards.missing()));
        eprint(format_args!("error: missing or incomplete: shard {missing_ranges} (of {shard_count})"));
        eprint(format_args!(
            "help: run the same campaign with `--shard {first_missing}/{shard_count}` and its own `--report-dir`, then merge again"
        ));
    }
    let output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let env = report_environment(1, start_time);
    let write_result = ReportFolder::open(report_dir).and_then(|folder| {
        copy_capsules(&mut report.record, &folder);
        report.capsule_seeds = capsule_seeds(&report.record.groups);
        report.map_component_capsules(|source_path| copy_capsule(source_path, None, &folder));
        for regression in report.regressions.iter_mut().flat_map(|regressions| &mut regressions.results) {
            regression.file =
                regression.file.take().and_then(|source_path| copy_regression_run(&source_path, &folder));
        }
        folder.write_report(&report, &env, Predecessor::Earlier).map(warn_of_replaced)
    });
    let error = write_result.err().map(|error| write_error(&report_dir.display().to_string(), &error));
    let error = error.or_else(|| save_regressions(&report, global_args).err());
    // A write error changes the exit code, but the merged results are still printed.
    let exit = error.map_or_else(|| report.status().into(), print_error);
    CampaignOutput { report: &report, global_args, format: args.results.format, exit_code: exit, env }
        .print(output)?;
    Ok(exit)
}

/// Rejects a shard report whose checksums do not match the current files of the program under
/// test. Such a report is left over from an earlier campaign.
fn reject_stale_shard(
    (name, report): (String, TestReport),
    global_args: &GlobalArgs,
) -> Result<(String, TestReport), String> {
    let current_checksum = |file: &str| {
        let file = global_args
            .project
            .as_ref()?
            .folder
            .join(Some(file).filter(|file| Path::new(file).is_relative())?);
        file.is_file().then(|| file_checksum(&file))?
    };
    match report.identity.as_ref().and_then(|identity| identity.changed_file(current_checksum)) {
        None => Ok((name, report)),
        Some(file) => Err(format!(
            "{name}: {file} has changed since this shard ran; run it again, or merge with --no-project"
        )),
    }
}

/// Replaces the `$schema` path in the text of a saved failing run with `schema`, which is relative
/// to the file's new folder.
fn replace_schema_path(text: String, schema: Option<String>) -> String {
    let capsule = Scenario::parse("capsule", &text).ok();
    match (capsule.as_ref().and_then(|capsule| capsule.schema()), schema) {
        (Some(old_path), Some(new_path)) => {
            text.replacen(&format!("\"{old_path}\""), &format!("\"{new_path}\""), 1)
        }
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

/// Finds the shard summaries for `path`. Tries `path` itself, `path/summary.json` and
/// `path/latest/summary.json`, and then searches all subfolders. Always returns at least one path,
/// which may not exist.
fn find_summaries(path: &Path) -> Vec<PathBuf> {
    const SUMMARY_FILE_NAME: &str = "summary.json";
    let candidates =
        [path.to_owned(), path.join(SUMMARY_FILE_NAME), path.join("latest").join(SUMMARY_FILE_NAME)];
    if let Some(file) = candidates.into_iter().find(|file| file.exists() && !file.is_dir()) {
        return vec![file];
    }
    let mut nested_summaries = find_files_named(path, SUMMARY_FILE_NAME);
    nested_summaries.retain(|file| !is_replaced(file, path));
    if nested_summaries.is_empty() { vec![path.join(SUMMARY_FILE_NAME)] } else { nested_summaries }
}

/// Reads a shard's report, and returns it with the name of its folder.
fn read_report(file: &Path, program: &str) -> Result<(String, TestReport), String> {
    let name =
        file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(file).display().to_string();
    let text = read_generated_file(file);
    let text = text.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let capsule_path = |capsule: &str| file.with_file_name("failures").join(capsule).display().to_string();
    let report = restore_report(&text, program, capsule_path)
        .map_err(|reason| format!("{}: {reason}", file.display()))?;
    Ok((name, report))
}

/// Copies the capsules (saved failing runs) that the campaign record refers to into `folder`, and
/// updates their paths in the record. A capsule that cannot be copied gets a warning.
fn copy_capsules(record: &mut Record, folder: &ReportFolder) {
    let Record { subjects: scenarios, groups, earlier: retried_failures, .. } = record;
    for group in groups.iter_mut() {
        let scenario_info = scenarios.iter().find(|scenario_info| scenario_info.id() == group.scenario);
        let schema = scenario_info.and_then(|scenario_info| {
            relative_schema_path(
                &folder.failures_dir(),
                scenario_info.file.as_ref(),
                scenario_info.scenario.schema()?,
            )
        });
        group.capsule =
            group.capsule.take().and_then(|source_path| copy_capsule(&source_path, schema, folder));
    }
    for saved_failure in retried_failures.iter_mut().filter(|failure| failure.fate == RetryResult::Fails) {
        let mut copied_paths = groups.iter().filter_map(|group| group.capsule.clone());
        let copied_path = copied_paths.find(|path| file_name(path) == saved_failure.capsule);
        if let Some(path) = copied_path.or_else(|| copy_capsule(&saved_failure.path, None, folder)) {
            saved_failure.path = path;
        }
    }
}

/// Copies a capsule (saved failing run) and returns its new path. A smaller capsule of the same
/// name is never overwritten, because `merge` runs nothing and so cannot tell whether that one
/// still reproduces.
fn copy_capsule(source_path: &str, schema: Option<String>, folder: &ReportFolder) -> Option<String> {
    let name = file_name(source_path);
    let copy_result = read_generated_file(source_path.as_ref())
        .map(|text| replace_schema_path(text, schema))
        .and_then(|text| match read_generated_file(&folder.failures_dir().join(&name)) {
            Ok(existing_text)
                if CapsuleSortKey::from_capsule_text(&existing_text)
                    < CapsuleSortKey::from_capsule_text(&text) =>
            {
                folder.save_as_reproduced(&name, &text)
            }
            Ok(_) | Err(_) => folder.save_capsule(&name, &text),
        });
    copy_result.map_err(|error| eprint(format_args!("warning: cannot copy {source_path}: {error}"))).ok()
}

/// Copies the saved run of a failing regression test into `folder`, and returns the new path.
fn copy_regression_run(source_path: &str, folder: &ReportFolder) -> Option<String> {
    let copy_result = read_generated_file(source_path.as_ref())
        .and_then(|text| folder.save_as_reproduced(&file_name(source_path), &text));
    copy_result.map_err(|error| eprint(format_args!("warning: cannot copy {source_path}: {error}"))).ok()
}

#[cfg(test)]
mod tests {
    use super::format_ranges;

    #[test]
    fn consecutive_shard_numbers_are_formatted_as_ranges() {
        assert_eq!(format_ranges([3, 7, 8, 9, 12, 13].into_iter()), "3,7-9,12-13");
        assert_eq!(format_ranges(1..=1_000), "1-1000");
    }
}
