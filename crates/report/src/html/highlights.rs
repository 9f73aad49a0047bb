//! Selects what the page highlights for a violation: the log index and the client operations.

use crate::html::RunView;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::history::OperationRecord;
use whitewater_check::operation::{DisplayValue, Operation};
use whitewater_check::statement::Statement;
use whitewater_check::types::{Command, Index};

/// The number of most recent client operations whose arguments and results the page includes. Older
/// operations appear by name only, unless they are involved in the violation.
const MAX_DESCRIBED_OPERATIONS: usize = 3_000;

#[derive(Serialize)]
pub(super) struct ViolationHighlights {
    /// The log index that the violation concerns.
    contested_index: Option<Index>,
    /// The names of the client operations that are involved in the violation.
    contested_operations: BTreeSet<String>,
    /// The arguments and result of each client operation, keyed by the operation's name.
    operations: BTreeMap<String, String>,
}

impl ViolationHighlights {
    pub(super) fn from_run(run: &RunView<'_>) -> Self {
        let violation = run.verdict.violations().next();
        let violation_events =
            violation.map_or(&[][..], |violation| run.recording.evidence(violation.property));
        let involved_commands: Vec<Command> =
            violation_events.iter().filter_map(|event| referenced_command(&event.says)).collect();
        let violation_details =
            violation.iter().flat_map(|violation| &violation.facts).map(|detail| detail.text.as_str());
        let rule_violation_lines =
            run.explanation.lines.iter().filter(|line| line.broken).map(|line| line.text.as_str());
        let described_operations = run.verdict.history.iter().flat_map(|history| {
            let latest_operations = history
                .retained_operations()
                .skip(history.retained_operations().len().saturating_sub(MAX_DESCRIBED_OPERATIONS));
            latest_operations
                .chain(involved_commands.iter().filter_map(|command| history.get_retained(*command)))
        });
        Self {
            contested_index: violation_details.chain(rule_violation_lines).find_map(highest_log_index_in),
            contested_operations: involved_commands.iter().map(ToString::to_string).collect(),
            operations: described_operations
                .map(|record| (record.command.to_string(), describe_operation(&record)))
                .collect(),
        }
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the other statements are not about a client's operation")]
fn referenced_command(statement: &Statement) -> Option<Command> {
    match *statement {
        Statement::AnsweredAsOf { command, .. }
        | Statement::Answered { command, .. }
        | Statement::Asked { command, .. }
        | Statement::AskedOnly { command, .. }
        | Statement::CommittedBefore { command, .. }
        | Statement::ReadAsOf { command, .. }
        | Statement::ReadTooOld { command, .. }
        | Statement::LogAnswers { command, .. }
        | Statement::ServedUnconfirmed { command, .. }
        | Statement::ServedWithoutLease { command, .. }
        | Statement::ServedAfterTimeoutNow { command } => Some(command),
        _ => None,
    }
}

/// Returns the highest log index mentioned in `text`. The index must be parsed from text because
/// violation details and failure explanations have no index field.
fn highest_log_index_in(text: &str) -> Option<Index> {
    let words: Vec<&str> = text.split(|c: char| !c.is_alphanumeric()).collect();
    let mentions_log_index = |word_pair: &&[&str]| matches!(word_pair[0], "entry" | "entries" | "index");
    words
        .windows(2)
        .filter(mentions_log_index)
        .filter_map(|word_pair| word_pair[1].parse().ok())
        .max()
        .filter(|index| *index > 0)
}

fn describe_operation(OperationRecord { operation, answer: response, .. }: &OperationRecord) -> String {
    match response.filter(|_| !matches!(operation, Operation::Put { .. })) {
        Some(response) => format!("{operation}, returns {}", DisplayValue(response.result)),
        None => operation.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highest_log_index_is_extracted_from_explanation_text() {
        assert_eq!(highest_log_index_in("n1 in term 4 read at index 3, before entry 25 (term 3)"), Some(25));
        assert_eq!(highest_log_index_in("n2 deletes entries 7-9"), Some(7));
        assert_eq!(highest_log_index_in("n3 has an entry from term 2"), None);
    }
}
