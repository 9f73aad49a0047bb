//! `merge`: merges the reports of a campaign's shards into one.

use crate::args::{Common, Merge};
use crate::campaign::identity::checksum;
use crate::campaign::retry::regressions::save;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{files_below, read_written};
use crate::output::campaign::{Told, env};
use crate::output::capsule_store::{Size, file_name};
use crate::output::invalidate::invalidate;
use crate::output::report_folder::{Folder, schema_from};
use crate::output::{Output, print_error, say, verdict_on};
use std::path::{Path, PathBuf};
use std::time::Instant;
use whitewater_report::caught::Fate;
use whitewater_report::merged::merged_reports;
use whitewater_report::record::Record;
use whitewater_report::restore::restore_report;
use whitewater_report::result::TestReport;
use whitewater_scenario::scenario::Scenario;

/// Runs the command `merge`.
pub(crate) fn merge(merge: &Merge, common: &Common, program: &str) -> Result<Exit, Error> {
    let began = Instant::now();
    let files: Vec<PathBuf> = merge.shards.iter().flat_map(|place| summaries(place)).collect();
    let root = &merge.folder.report_dir;
    // However this command ends, an earlier pass must not remain, unless it is one of the shards.
    let previous = root.join("latest/summary.json").canonicalize().ok();
    if previous.is_none() || files.iter().all(|input| input.canonicalize().ok() != previous) {
        invalidate(root, None, program);
    }
    let warn = |doubt| say(format_args!("warning: {doubt}"));
    let mut report = merged_reports(files.iter().map(|file| current(read(file, program)?, common)), warn)
        .map_err(Error::usage)?;
    report.suggests_known_failures = common.project.is_some();
    let shards = &report.record.shards;
    if let Some(first) = shards.missing().next() {
        let (of, all) = (shards.of, ranges(shards.missing()));
        say(format_args!("error: missing or incomplete: shard {all} (of {of})"));
        say(format_args!(
            "help: run the same campaign with `--shard {first}/{of}` and its own `--report-dir`, then merge again"
        ));
    }
    let output = Output::open(merge.results.output.as_deref(), common.color)?;
    let env = env(1, began);
    let written = Folder::open(root).and_then(|folder| {
        take_over(&mut report.record, &folder);
        for regression in report.regressions.iter_mut().flat_map(|all| &mut all.results) {
            regression.file = regression.file.take().and_then(|from| copy_aside(&from, &folder));
        }
        folder.report(&report, &env)
    });
    let error = written.err().map(|error| verdict_on(&root.display().to_string(), &error));
    let error = error.or_else(|| save(&report, common).err());
    // The results are still printed after an error.
    let exit = error.map_or_else(|| report.status().into(), print_error);
    Told { report: &report, common, format: merge.results.format, exit, env }.print(output)?;
    Ok(exit)
}

/// Rejects a shard that tested another version of the project's program. It is left over from an earlier campaign.
fn current((name, report): (String, TestReport), common: &Common) -> Result<(String, TestReport), String> {
    let now = |file: &str| {
        let file =
            common.project.as_ref()?.folder.join(Some(file).filter(|file| Path::new(file).is_relative())?);
        file.is_file().then(|| checksum(&file))?
    };
    match report.identity.as_ref().and_then(|identity| identity.changed_file(now)) {
        None => Ok((name, report)),
        Some(file) => Err(format!(
            "{name}: {file} has changed since this shard ran; run it again, or merge with --no-project"
        )),
    }
}

/// The text of a capsule with the path to this schema, seen from its new folder.
fn moved(text: String, schema: Option<String>) -> String {
    let capsule = Scenario::parse("capsule", &text).ok();
    match (capsule.as_ref().and_then(|capsule| capsule.schema()), schema) {
        (Some(old), Some(new)) => text.replacen(&format!("\"{old}\""), &format!("\"{new}\""), 1),
        (_, _) => text,
    }
}

/// Numbers in order, as the option `--array` of Slurm takes them.
fn ranges(numbers: impl Iterator<Item = u64>) -> String {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            Some(_) | None => ranges.push((number, number)),
        }
    }
    let text =
        |(first, last): (u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    ranges.into_iter().map(text).collect::<Vec<_>>().join(",")
}

/// The summary files for a path: the file itself, the one of a report or of the last report in this folder, or those of
/// all reports further down. The result has at least one path, which may not exist.
fn summaries(place: &Path) -> Vec<PathBuf> {
    const NAME: &str = "summary.json";
    let near = [place.to_owned(), place.join(NAME), place.join("latest").join(NAME)];
    if let Some(file) = near.into_iter().find(|file| file.exists() && !file.is_dir()) {
        return vec![file];
    }
    let below = files_below(place, NAME);
    if below.is_empty() { vec![place.join(NAME)] } else { below }
}

/// The record in a file, with the name of its folder.
fn read(file: &Path, program: &str) -> Result<(String, TestReport), String> {
    let name = file.parent().unwrap_or(file).display().to_string();
    let text = read_written(file);
    let text = text.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let beside = |capsule: &str| file.with_file_name("failures").join(capsule).display().to_string();
    let record =
        restore_report(&text, program, beside).map_err(|why| format!("{}: {why}", file.display()))?;
    Ok((name, record))
}

/// Copies the capsules of a record into a folder. If a capsule cannot be copied, prints a warning and removes its path
/// from the record.
fn take_over(record: &mut Record, folder: &Folder) {
    let Record { subjects, groups, earlier, .. } = record;
    for group in groups.iter_mut() {
        let subject = subjects.iter().find(|subject| subject.file == group.scenario);
        let schema = subject.and_then(|subject| {
            schema_from(&folder.failures(), subject.file.as_ref(), subject.scenario.schema()?)
        });
        group.capsule = group.capsule.take().and_then(|from| copy(&from, schema, folder));
    }
    for saved in earlier.iter_mut().filter(|one| one.fate == Fate::Fails) {
        let mut copies = groups.iter().filter_map(|group| group.capsule.clone());
        let copied = copies.find(|path| file_name(path) == saved.capsule);
        if let Some(path) = copied.or_else(|| copy(&saved.path, None, folder)) {
            saved.path = path;
        }
    }
}

/// Copies a capsule and returns its new path. `merge` runs nothing, so it must assume that a smaller capsule of the
/// same name still reproduces.
fn copy(from: &str, schema: Option<String>, folder: &Folder) -> Option<String> {
    let name = file_name(from);
    let copied = read_written(from.as_ref()).map(|text| moved(text, schema)).and_then(|text| {
        match read_written(&folder.failures().join(&name)) {
            Ok(saved) if Size::of(&saved) < Size::of(&text) => folder.keep_aside(&name, &text),
            Ok(_) | Err(_) => folder.keep(&name, &text),
        }
    });
    copied.map_err(|error| say(format_args!("warning: cannot copy {from}: {error}"))).ok()
}

/// Copies the current run of a regression test and returns its new path.
fn copy_aside(from: &str, folder: &Folder) -> Option<String> {
    let copied = read_written(from.as_ref()).and_then(|text| folder.keep_aside(&file_name(from), &text));
    copied.map_err(|error| say(format_args!("warning: cannot copy {from}: {error}"))).ok()
}

#[cfg(test)]
mod tests {
    use super::ranges;

    #[test]
    fn many_missing_shards_are_a_short_text() {
        assert_eq!(ranges([3, 7, 8, 9, 12, 13].into_iter()), "3,7-9,12-13");
        assert_eq!(ranges(1..=1_000), "1-1000");
    }
}
