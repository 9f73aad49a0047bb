//! `test --record-known-failures`: writes a suite's failure causes and their frequencies to the project file.

use crate::error::Error;
use crate::files::read;
use crate::output::{eprint, report_write_error};
use crate::project::Project;
use std::collections::{BTreeMap, BTreeSet};
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, TableLike, Value};
use whitewater_campaign::atomic_file;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_check::exemptions::Cause;
use whitewater_report::format::{pluralize, printable};
use whitewater_report::test_report::TestReport;

const TABLE_KEY: &str = "known_failure";

/// The `reason` field of a new entry.
const DEFAULT_REASON: &str = "not fixed yet";

/// Updates the project file, and prints what changed.
pub(super) fn record_known_failures(
    report: &TestReport,
    project: &Project,
    budget: u64,
) -> Result<(), Error> {
    let file = project.file.display().to_string();
    // Counts from part of a suite would be too low.
    if report.interrupted || !report.record.hung.is_empty() {
        eprint(format_args!("{file} is unchanged, because not every run finished"));
        return Ok(());
    }
    // The suite may have run for hours, during which the file may have been edited.
    let text = read(&project.file).map_err(|error| Error::diagnostics([error]))?;
    let (text, changes) = update_entries(&text, &report.causes, budget)
        .map_err(|error| Error::usage(format!("cannot update {file}: {error}")))?;
    // Replacing a symbolic link would detach it from the file that is committed.
    let target = project.file.canonicalize().unwrap_or_else(|_| project.file.clone());
    atomic_file::write(&target, text).map_err(|error| report_write_error(&file, &error))?;
    changes.iter().for_each(|change| eprint(printable(change)));
    eprint(format_args!("Recorded the known failures in {file}; review the change, and give each a reason"));
    Ok(())
}

/// The text with an entry for each cause, and one line for each change. Comments and other keys stay as they are.
fn update_entries(text: &str, counts: &CauseCounts, budget: u64) -> Result<(String, Vec<String>), String> {
    let without_bom = text.trim_start_matches('\u{feff}');
    let mut document: DocumentMut =
        without_bom.parse().map_err(|error: toml_edit::TomlError| error.message().to_owned())?;
    let inline_comments = inline_list_comments(&document);
    let mut entries = match document.remove(TABLE_KEY).map(Item::into_array_of_tables) {
        Some(Ok(entries)) => entries,
        None => ArrayOfTables::new(),
        Some(Err(item)) if item.as_array().is_some_and(toml_edit::Array::is_empty) => ArrayOfTables::new(),
        Some(Err(_)) => return Err(format!("write each known failure as a table `[[{TABLE_KEY}]]`")),
    };
    let mut missing: BTreeMap<&Cause, u64> =
        counts.new.iter().chain(&counts.known).map(|(cause, count)| (cause, count.runs)).collect();
    let superseded: BTreeSet<&Cause> = counts.replaces.values().flatten().collect();
    let (mut reasons, mut changes) = (BTreeMap::new(), Vec::new());
    let occurred = missing.clone();
    let is_appended = entries.iter().all(|entry| entry.position().is_none());
    for entry in entries.iter_mut() {
        let Some(cause) = parse_cause(entry) else { continue };
        missing.remove(&cause);
        let runs = occurred.get(&cause).copied();
        if superseded.contains(&cause) {
            changes.push(format!("replaced {cause}"));
            reasons.insert(
                cause,
                entry.get("reason").and_then(Item::as_str).unwrap_or(DEFAULT_REASON).to_owned(),
            );
            continue;
        }
        // A rare failure can be absent from one suite, so its entry stays.
        let note = if runs.is_none() { "; remove the entry if the bug is fixed" } else { "" };
        changes.push(format!("updated {cause} ({}{note})", pluralize(runs.unwrap_or(0), "run")));
        set_frequency(entry, runs.unwrap_or(0), budget);
    }
    entries.retain(|entry| parse_cause(entry).is_none_or(|cause| !superseded.contains(&cause)));
    for (cause, runs) in missing.into_iter().filter(|(cause, _)| !superseded.contains(cause)) {
        let old = counts.replaces.get(cause).into_iter().flatten().filter_map(|old| reasons.get(old));
        let reason = Vec::from_iter(BTreeSet::from_iter(old.map(String::as_str))).join("; ");
        let mut entry = Table::new();
        entry["property"] = cause.property().name().into();
        entry["cause"] = cause.text().into();
        entry["reason"] = if reason.is_empty() { DEFAULT_REASON } else { &reason }.into();
        set_frequency(&mut entry, runs, budget);
        entries.push(entry);
        changes.push(format!("added {cause} ({})", pluralize(runs, "run")));
    }
    // The comments at the end of the file belong to the table above them.
    if let Some(first) = entries.get_mut(0).filter(|_| is_appended) {
        let trailing = document.trailing().as_str().unwrap_or_default();
        first.decor_mut().set_prefix(format!("{trailing}\n{inline_comments}"));
        document.set_trailing("");
    }
    document.insert(TABLE_KEY, Item::ArrayOfTables(entries));
    let new_text = document.to_string().replace("\r\n", "\n");
    let new_text = if without_bom.contains("\r\n") { new_text.replace('\n', "\r\n") } else { new_text };
    Ok((format!("{}{new_text}", &text[..text.len() - without_bom.len()]), changes))
}

/// Collects the comments in and around an inline `known_failure = [...]` list, which would be lost
/// when it is converted to tables.
fn inline_list_comments(document: &DocumentMut) -> String {
    let Some((key, Item::Value(Value::Array(list)))) = document.get_key_value(TABLE_KEY) else {
        return String::new();
    };
    let inner = list.iter().flat_map(|entry| [entry.decor().prefix(), entry.decor().suffix()]);
    let texts = [key.leaf_decor().prefix()]
        .into_iter()
        .chain(inner)
        .chain([Some(list.trailing()), list.decor().suffix()]);
    let lines = texts.filter_map(|text| text?.as_str()).flat_map(str::lines).map(str::trim);
    lines.filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

fn parse_cause(entry: &Table) -> Option<Cause> {
    Cause::parse(entry.get("property")?.as_str()?, entry.get("cause")?.as_str()?).ok()
}

fn set_frequency(entry: &mut dyn TableLike, runs: u64, budget: u64) {
    for (key, number) in [("runs", runs), ("budget", budget)] {
        let mut value = Value::from(i64::try_from(number).unwrap_or(i64::MAX));
        match entry.get_mut(key).and_then(Item::as_value_mut) {
            // This keeps a comment on the line, and the spelling of an unchanged number.
            Some(old) if old.as_integer() == value.as_integer() => {}
            Some(old) => {
                value.decor_mut().clone_from(old.decor());
                *old = value;
            }
            None => _ = entry.insert(key, value.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::fuzz::Occurrences;

    fn counts(runs: &[(&str, u64)]) -> CauseCounts {
        let mut counts = CauseCounts::default();
        for (text, runs) in runs {
            counts.known.insert(Cause::parse("progress", text).unwrap(), Occurrences::new(*runs, None));
        }
        counts
    }

    #[test]
    fn update_preserves_comments_line_endings_and_other_tables() {
        let text = "\u{feff}# top\nprogram = 'x'\n\n# first\n[[known_failure]]\nproperty = 'progress'\ncause = 'a'\n\
                    reason = 'mine'\nruns = 1 # rare\nbudget = 5_000\n\n[options]\npre_vote = true\n";
        let (new_text, changes) =
            update_entries(&text.replace('\n', "\r\n"), &counts(&[("a", 4), ("say \"b\"", 2)]), 5_000)
                .unwrap();
        let added = "\n[[known_failure]]\nproperty = \"progress\"\ncause = 'say \"b\"'\nreason = \"not fixed yet\"\n\
                     runs = 2\nbudget = 5000\n\n[options]";
        assert_eq!(
            new_text,
            text.replace("runs = 1", "runs = 4").replace("\n[options]", added).replace('\n', "\r\n")
        );
        assert_eq!(changes, ["updated progress: a (4 runs)", "added progress: say \"b\" (2 runs)"]);
    }

    #[test]
    fn inline_list_and_trailing_comments_stay_above_the_entries() {
        let text = "# one\nknown_failure = [\n  # two\n  { property = 'progress', cause = 'a', reason = 'r' }, # three\n]\n\
                    [options]\n# pre_vote = 1\n";
        let (new_text, _) = update_entries(text, &counts(&[]), 7).unwrap();
        assert!(
            new_text.contains("[options]\n# pre_vote = 1\n\n# one\n# two\n# three\n[[known_failure]]\n"),
            "{new_text}"
        );
    }

    #[test]
    fn inline_list_is_updated_and_keeps_failures_with_no_runs() {
        let text =
            "known_failure = [{ property = 'progress', cause = 'a', reason = 'mine' }]\nprogram = 'x'\n";
        let (new_text, changes) = update_entries(text, &counts(&[]), 7).unwrap();
        let document: DocumentMut = new_text.parse().unwrap();
        assert_eq!(
            (document["program"].as_str(), document[TABLE_KEY][0]["runs"].as_integer()),
            (Some("x"), Some(0))
        );
        assert!(changes[0].ends_with("remove the entry if the bug is fixed)"), "{changes:?}");
    }
}
