//! `test --record-known-failures`: writes the causes of a suite and their frequencies into the project file.

use crate::error::Error;
use crate::files::read;
use crate::output::{say, verdict_on};
use crate::project::Project;
use std::collections::{BTreeMap, BTreeSet};
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, TableLike, Value};
use whitewater_campaign::atomic_file;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_check::exemptions::Cause;
use whitewater_report::result::TestReport;
use whitewater_report::words::{counted, printable};

const KEY: &str = "known_failure";

/// The reason of a new entry.
const NOT_FIXED: &str = "not fixed yet";

/// Updates the project file, and says what changed.
pub(super) fn record(report: &TestReport, project: &Project, budget: u64) -> Result<(), Error> {
    let file = project.file.display().to_string();
    // Counts from part of a suite would be too low.
    if report.interrupted || !report.record.hung.is_empty() {
        say(format_args!("{file} is unchanged, because not every run finished"));
        return Ok(());
    }
    // The suite may have run for hours, during which the file may have been edited.
    let text = read(&project.file).map_err(|trouble| Error::diagnostics([trouble]))?;
    let (text, changes) = updated(&text, &report.causes, budget)
        .map_err(|why| Error::usage(format!("cannot update {file}: {why}")))?;
    // Replacing a symbolic link would detach it from the file that is committed.
    let target = project.file.canonicalize().unwrap_or_else(|_| project.file.clone());
    atomic_file::write(&target, text).map_err(|error| verdict_on(&file, &error))?;
    changes.iter().for_each(|change| say(printable(change)));
    say(format_args!("Recorded the known failures in {file}; review the change, and give each a reason"));
    Ok(())
}

/// The text with an entry for each cause, and one line for each change. Comments and other keys stay as they are.
fn updated(text: &str, counts: &CauseCounts, budget: u64) -> Result<(String, Vec<String>), String> {
    let bare = text.trim_start_matches('\u{feff}');
    let mut document: DocumentMut =
        bare.parse().map_err(|error: toml_edit::TomlError| error.message().to_owned())?;
    let inline_comments = comments_of_inline_list(&document);
    let mut entries = match document.remove(KEY).map(Item::into_array_of_tables) {
        Some(Ok(entries)) => entries,
        None => ArrayOfTables::new(),
        Some(Err(item)) if item.as_array().is_some_and(toml_edit::Array::is_empty) => ArrayOfTables::new(),
        Some(Err(_)) => return Err(format!("write each known failure as a table `[[{KEY}]]`")),
    };
    let mut missing: BTreeMap<&Cause, u64> =
        counts.new.iter().chain(&counts.known).map(|(cause, count)| (cause, count.runs)).collect();
    let superseded: BTreeSet<&Cause> = counts.replaces.values().flatten().collect();
    let (mut reasons, mut changes) = (BTreeMap::new(), Vec::new());
    let occurred = missing.clone();
    let is_appended = entries.iter().all(|entry| entry.position().is_none());
    for entry in entries.iter_mut() {
        let Some(cause) = cause_of(entry) else { continue };
        missing.remove(&cause);
        let runs = occurred.get(&cause).copied();
        if superseded.contains(&cause) {
            changes.push(format!("replaced {cause}"));
            reasons.insert(cause, entry.get("reason").and_then(Item::as_str).unwrap_or(NOT_FIXED).to_owned());
            continue;
        }
        // A rare failure can be absent from one suite, so its entry stays.
        let note = if runs.is_none() { "; remove the entry if the bug is fixed" } else { "" };
        changes.push(format!("updated {cause} ({}{note})", counted(runs.unwrap_or(0), "run")));
        set_frequency(entry, runs.unwrap_or(0), budget);
    }
    entries.retain(|entry| cause_of(entry).is_none_or(|cause| !superseded.contains(&cause)));
    for (cause, runs) in missing.into_iter().filter(|(cause, _)| !superseded.contains(cause)) {
        let old = counts.replaces.get(cause).into_iter().flatten().filter_map(|old| reasons.get(old));
        let reason = Vec::from_iter(BTreeSet::from_iter(old.map(String::as_str))).join("; ");
        let mut entry = Table::new();
        entry["property"] = cause.property().name().into();
        entry["cause"] = cause.text().into();
        entry["reason"] = if reason.is_empty() { NOT_FIXED } else { &reason }.into();
        set_frequency(&mut entry, runs, budget);
        entries.push(entry);
        changes.push(format!("added {cause} ({})", counted(runs, "run")));
    }
    // The comments at the end of the file belong to the table above them.
    if let Some(first) = entries.get_mut(0).filter(|_| is_appended) {
        let trailing = document.trailing().as_str().unwrap_or_default();
        first.decor_mut().set_prefix(format!("{trailing}\n{inline_comments}"));
        document.set_trailing("");
    }
    document.insert(KEY, Item::ArrayOfTables(entries));
    let new = document.to_string().replace("\r\n", "\n");
    let new = if bare.contains("\r\n") { new.replace('\n', "\r\n") } else { new };
    Ok((format!("{}{new}", &text[..text.len() - bare.len()]), changes))
}

/// The comments in and around a list written as `known_failure = [...]`, which has no place for them as tables.
fn comments_of_inline_list(document: &DocumentMut) -> String {
    let Some((key, Item::Value(Value::Array(list)))) = document.get_key_value(KEY) else {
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

fn cause_of(entry: &Table) -> Option<Cause> {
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
    fn comments_line_endings_and_other_tables_are_kept() {
        let text = "\u{feff}# top\nprogram = 'x'\n\n# first\n[[known_failure]]\nproperty = 'progress'\ncause = 'a'\n\
                    reason = 'mine'\nruns = 1 # rare\nbudget = 5_000\n\n[options]\npre_vote = true\n";
        let (new, changes) =
            updated(&text.replace('\n', "\r\n"), &counts(&[("a", 4), ("say \"b\"", 2)]), 5_000).unwrap();
        let added = "\n[[known_failure]]\nproperty = \"progress\"\ncause = 'say \"b\"'\nreason = \"not fixed yet\"\n\
                     runs = 2\nbudget = 5000\n\n[options]";
        assert_eq!(
            new,
            text.replace("runs = 1", "runs = 4").replace("\n[options]", added).replace('\n', "\r\n")
        );
        assert_eq!(changes, ["updated progress: a (4 runs)", "added progress: say \"b\" (2 runs)"]);
    }

    #[test]
    fn comments_of_an_inline_list_and_of_the_last_table_stay_above_the_entries() {
        let text = "# one\nknown_failure = [\n  # two\n  { property = 'progress', cause = 'a', reason = 'r' }, # three\n]\n\
                    [options]\n# pre_vote = 1\n";
        let (new, _) = updated(text, &counts(&[]), 7).unwrap();
        assert!(
            new.contains("[options]\n# pre_vote = 1\n\n# one\n# two\n# three\n[[known_failure]]\n"),
            "{new}"
        );
    }

    #[test]
    fn an_inline_list_is_updated_and_an_absent_failure_stays() {
        let text =
            "known_failure = [{ property = 'progress', cause = 'a', reason = 'mine' }]\nprogram = 'x'\n";
        let (new, changes) = updated(text, &counts(&[]), 7).unwrap();
        let document: DocumentMut = new.parse().unwrap();
        assert_eq!(
            (document["program"].as_str(), document[KEY][0]["runs"].as_integer()),
            (Some("x"), Some(0))
        );
        assert!(changes[0].ends_with("remove the entry if the bug is fixed)"), "{changes:?}");
    }
}
