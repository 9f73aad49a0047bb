//! `test --record-known-failures`: writes a suite's failure causes and their frequencies to the project file.

use crate::args::GlobalArgs;
use crate::commands::test::rare_causes::CauseSearch;
use crate::error::CliError;
use crate::files::read_committed_file;
use crate::output::progress::ProgressKind;
use crate::output::{eprint, write_error};
use crate::project::Project;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, TableLike, Value};
use whitewater_campaign::atomic_file;
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job};
use whitewater_check::exemptions::{Cause, FailureFrequency};
use whitewater_report::exemptions::describe_cause;
use whitewater_report::format::{pluralize, printable};
use whitewater_report::test_report::{Status, TestReport, is_absence_significant};

const KNOWN_FAILURE_KEY: &str = "known_failure";

/// The `reason` given to a newly recorded `[[known_failure]]` table.
const DEFAULT_REASON: &str = "not fixed yet";

/// Records the report's failure causes as known failures in the project file, and prints each
/// change.
pub(super) fn record_known_failures(
    report: &TestReport,
    project: &Project,
    jobs: Vec<Job>,
    options: FuzzOptions,
    global_args: &GlobalArgs,
    stop_flag: &AtomicBool,
) -> Result<(), CliError> {
    let file = project.file.display().to_string();
    // Do not record failure counts from an incomplete test run, because they would be too low.
    let has_component_stopped =
        report.components().iter().any(|results| results.total_runs().unfinished() > 0);
    if report.interrupted || !report.record.hung.is_empty() || has_component_stopped {
        eprint(format_args!("{file} is unchanged, because not every run finished"));
        return Ok(());
    }
    // The counts are those of the test, with which later tests are compared.
    let mut causes = report.causes.clone();
    let mut search = CauseSearch::new(report, jobs);
    if let Some(search) = &mut search {
        if !global_args.quiet {
            eprint(
                "Searching further seeds for rare causes; Ctrl-C ends the search, and records what it has found",
            );
        }
        search.run(options, stop_flag, ProgressKind::from_args(global_args));
        for cause in search.causes.known.keys() {
            causes.known.entry(cause.clone()).or_default();
        }
        causes.replaces.clone_from(&search.causes.replaces);
    }
    let lock = atomic_file::lock_for_update(&project.file).map_err(|error| write_error(&file, &error))?;
    // Read the project file again: it may have been edited while the suite ran, which can take hours.
    let text = read_committed_file(&project.file).map_err(|error| CliError::diagnostics([error]))?;
    let (text, change_messages) =
        update_known_failure_tables(&text, &owners(project, global_args), &causes, |cause, runs| {
            report.frequency_of(cause, runs)
        })
        .map_err(|error| CliError::usage(format!("cannot update {file}: {error}")))?;
    atomic_file::write(&project.file, text).map_err(|error| write_error(&file, &error))?;
    drop(lock);
    change_messages.iter().for_each(|message| eprint(printable(message)));
    let advice = if causes.known.is_empty() && causes.new.is_empty() {
        "none occurred"
    } else {
        "review the change, and give each a reason"
    };
    eprint(format_args!("Recorded the known failures in {file}; {advice}"));
    if let Some(search) = search {
        eprint(search.describe());
    }
    if report.status() != Status::Passed {
        eprint("note: the test does not pass even with these entries; the result below says why");
    }
    Ok(())
}

/// The values of the key `test` in the entries that this command counts. New entries get the first.
fn owners<'a>(project: &'a Project, global_args: &'a GlobalArgs) -> Vec<Option<&'a str>> {
    let mut owners = vec![global_args.test_name.as_deref()];
    owners.extend(project.test_names.iter().map(|name| Some(name.as_str())));
    // The entries without that key are about the code that the project names, however it is started.
    let is_named = project.identities.iter().any(|identity| identity.homes[0].own_project.is_some());
    owners.extend(is_named.then_some(None));
    owners
}

/// Adds or updates a `[[known_failure]]` table for each failure cause, and removes those of fixed bugs. Returns the new TOML text
/// and one line describing each change. Comments and other keys are preserved.
fn update_known_failure_tables(
    text: &str,
    owners: &[Option<&str>],
    cause_counts: &CauseCounts,
    frequency_of: impl Fn(&Cause, u64) -> Option<FailureFrequency>,
) -> Result<(String, Vec<String>), String> {
    let mut document: DocumentMut =
        text.parse().map_err(|error: toml_edit::TomlError| error.message().to_owned())?;
    let inline_comments = inline_list_comments(&document);
    let mut tables = take_tables(&mut document)?;
    let mut unlisted_causes: BTreeMap<&Cause, u64> = cause_counts
        .new
        .iter()
        .chain(&cause_counts.known)
        .map(|(cause, count)| (cause, count.runs))
        .collect();
    let superseded_causes: BTreeSet<&Cause> = cause_counts.replaces.values().flatten().collect();
    let (mut superseded_reasons, mut change_messages) = (BTreeMap::new(), Vec::new());
    let mut retired_causes = BTreeSet::new();
    let runs_by_cause = unlisted_causes.clone();
    let has_only_new_tables = tables.iter().all(|table| table.position().is_none());
    for table in tables.iter_mut() {
        let Some(cause) = parse_cause(table, owners) else { continue };
        unlisted_causes.remove(&cause);
        // The command may have tested only the cluster, or only a component.
        let runs = runs_by_cause.get(&cause).copied();
        let Some(frequency) = frequency_of(&cause, runs.unwrap_or(0)) else { continue };
        if superseded_causes.contains(&cause) {
            change_messages.push(format!("replaced {}", describe_cause(&cause)));
            superseded_reasons.insert(
                cause,
                table.get("reason").and_then(Item::as_str).unwrap_or(DEFAULT_REASON).to_owned(),
            );
            continue;
        }
        if let Some(runs) = runs {
            change_messages.push(format!("updated {} ({})", describe_cause(&cause), describe_runs(runs)));
            set_frequency(table, frequency);
        } else if is_retired(table, frequency.budget) {
            change_messages.push(format!("removed {} (it no longer occurs)", describe_cause(&cause)));
            retired_causes.insert(cause);
        }
    }
    tables.retain(|table| {
        parse_cause(table, owners)
            .is_none_or(|cause| !superseded_causes.contains(&cause) && !retired_causes.contains(&cause))
    });
    for (cause, runs) in unlisted_causes.into_iter().filter(|(cause, _)| !superseded_causes.contains(cause)) {
        let old_reasons = cause_counts
            .replaces
            .get(cause)
            .into_iter()
            .flatten()
            .filter_map(|old_cause| superseded_reasons.get(old_cause));
        let reason = Vec::from_iter(BTreeSet::from_iter(old_reasons.map(String::as_str))).join("; ");
        let mut table = Table::from_iter(owners[0].map(|name| ("test", name)));
        table["property"] = cause.property().name().into();
        table["cause"] = cause.text().into();
        table["reason"] = if reason.is_empty() { DEFAULT_REASON } else { &reason }.into();
        frequency_of(cause, runs).into_iter().for_each(|frequency| set_frequency(&mut table, frequency));
        tables.push(table);
        change_messages.push(format!("added {} ({})", describe_cause(cause), describe_runs(runs)));
    }
    // Comments at the end of the file belong to the table above them, so keep them above the appended
    // tables.
    if let Some(first_table) = tables.get_mut(0).filter(|_| has_only_new_tables) {
        let trailing_comments = document.trailing().as_str().unwrap_or_default();
        first_table.decor_mut().set_prefix(format!("{trailing_comments}\n{inline_comments}"));
        document.set_trailing("");
    }
    document.insert(KNOWN_FAILURE_KEY, Item::ArrayOfTables(tables));
    let new_text = document.to_string().replace("\r\n", "\n");
    let new_text = if text.contains("\r\n") { new_text.replace('\n', "\r\n") } else { new_text };
    Ok((new_text, change_messages))
}

/// Removes the known failures from the document, in whichever form they are written.
fn take_tables(document: &mut DocumentMut) -> Result<ArrayOfTables, String> {
    match document.remove(KNOWN_FAILURE_KEY).map(Item::into_array_of_tables) {
        Some(Ok(tables)) => Ok(tables),
        None => Ok(ArrayOfTables::new()),
        Some(Err(item)) if item.as_array().is_some_and(toml_edit::Array::is_empty) => {
            Ok(ArrayOfTables::new())
        }
        Some(Err(_)) => Err(format!("write each known failure as a table `[[{KNOWN_FAILURE_KEY}]]`")),
    }
}

/// Returns true if a recording with this budget, in which an entry's failure has not occurred, removes the entry. A smaller
/// recording than the last one may just have missed a rare failure.
fn is_retired(table: &Table, budget: u64) -> bool {
    let number = |key| table.get(key)?.as_integer()?.try_into().ok();
    number("runs").zip(number("budget")).is_none_or(|(runs, recorded_budget)| {
        budget >= recorded_budget
            || is_absence_significant(FailureFrequency::new(runs, recorded_budget), budget)
    })
}

/// Describes how often a cause that has occurred did so in the test itself.
fn describe_runs(runs: u64) -> String {
    if runs == 0 { "only with other seeds".to_owned() } else { pluralize(runs, "run") }
}

/// Collects the comments in and around an inline `known_failure = [...]` list, which would be lost
/// when it is converted to tables.
fn inline_list_comments(document: &DocumentMut) -> String {
    let Some((key, Item::Value(Value::Array(list)))) = document.get_key_value(KNOWN_FAILURE_KEY) else {
        return String::new();
    };
    let element_comments =
        list.iter().flat_map(|element| [element.decor().prefix(), element.decor().suffix()]);
    let comment_texts = [key.leaf_decor().prefix()]
        .into_iter()
        .chain(element_comments)
        .chain([Some(list.trailing()), list.decor().suffix()]);
    let lines = comment_texts.filter_map(|text| text?.as_str()).flat_map(str::lines).map(str::trim);
    lines.filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

/// Returns `None` for the entry of another test, whose runs this command has not counted.
fn parse_cause(table: &Table, owners: &[Option<&str>]) -> Option<Cause> {
    let table = Some(table).filter(|table| owners.contains(&table.get("test").and_then(Item::as_str)))?;
    Cause::parse(table.get("property")?.as_str()?, table.get("cause")?.as_str()?).ok()
}

fn set_frequency(table: &mut dyn TableLike, frequency: FailureFrequency) {
    let suite_version = frequency.suite_version.map(|version| ("suite", version));
    for (key, number) in
        [("runs", frequency.runs), ("budget", frequency.budget)].into_iter().chain(suite_version)
    {
        let mut value = Value::from(i64::try_from(number).unwrap_or(i64::MAX));
        match table.get_mut(key).and_then(Item::as_value_mut) {
            // Update the value in place, to preserve its trailing comment and the formatting of an unchanged
            // number.
            Some(old_value) if old_value.as_integer() == value.as_integer() => {}
            Some(old_value) => {
                value.decor_mut().clone_from(old_value.decor());
                *old_value = value;
            }
            None => _ = table.insert(key, value.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::fuzz::CauseOccurrences;

    fn cause_counts(runs_by_cause: &[(&str, u64)]) -> CauseCounts {
        let mut counts = CauseCounts::default();
        for (text, runs) in runs_by_cause {
            counts.known.insert(Cause::parse("progress", text).unwrap(), CauseOccurrences::new(*runs, None));
        }
        counts
    }

    #[test]
    fn recording_known_failures_preserves_the_rest_of_the_project_file() {
        let text = "# top\nprogram = 'x'\n\n# first\n[[known_failure]]\nproperty = 'progress'\ncause = 'a'\n\
                    reason = 'mine'\nruns = 1 # rare\nbudget = 5_000\n\n[options]\npre_vote = true\n";
        let (new_text, change_messages) = update_known_failure_tables(
            &text.replace('\n', "\r\n"),
            &[None],
            &cause_counts(&[("a", 4), ("say \"b\"", 2)]),
            |_, runs| Some(FailureFrequency::new(runs, 5_000)),
        )
        .unwrap();
        let added_table = "\n[[known_failure]]\nproperty = \"progress\"\ncause = 'say \"b\"'\nreason = \"not fixed yet\"\n\
                     runs = 2\nbudget = 5000\n\n[options]";
        assert_eq!(
            new_text,
            text.replace("runs = 1", "runs = 4").replace("\n[options]", added_table).replace('\n', "\r\n")
        );
        assert_eq!(change_messages, ["updated progress: a (4 runs)", "added progress: say \"b\" (2 runs)"]);
    }

    #[test]
    fn converting_inline_known_failure_list_to_tables_keeps_its_comments() {
        let text = "# one\nknown_failure = [\n  # two\n  { property = 'progress', cause = 'a', reason = 'r' }, # three\n]\n\
                    [options]\n# pre_vote = 1\n";
        let (new_text, _) =
            update_known_failure_tables(text, &[None], &cause_counts(&[("a", 1)]), |_, runs| {
                Some(FailureFrequency::new(runs, 7))
            })
            .unwrap();
        assert!(
            new_text.contains("[options]\n# pre_vote = 1\n\n# one\n# two\n# three\n[[known_failure]]\n"),
            "{new_text}"
        );
    }

    #[test]
    fn known_failure_that_did_not_occur_is_removed_unless_a_smaller_recording_may_have_missed_it() {
        for (counts, is_removed) in [
            ("", true),
            (", runs = 0, budget = 700", true),
            (", runs = 3, budget = 7000", false),
            (", runs = 300, budget = 7000", true),
        ] {
            let text = format!(
                "known_failure = [{{ property = 'progress', cause = 'a'{counts} }}]\nprogram = 'x'\n"
            );
            let frequency_of = |_: &Cause, runs| Some(FailureFrequency::new(runs, 700));
            let (new_text, messages) =
                update_known_failure_tables(&text, &[None], &cause_counts(&[]), frequency_of).unwrap();
            assert!(new_text.contains("program = 'x'"), "{new_text}");
            assert_eq!(!new_text.contains("cause"), is_removed, "{new_text}");
            assert_eq!(messages == ["removed progress: a (it no longer occurs)"], is_removed, "{messages:?}");
            assert_eq!(new_text.contains("runs = 3"), !is_removed, "{new_text}");
        }
    }
}
