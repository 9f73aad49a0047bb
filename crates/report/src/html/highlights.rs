//! Selects what the page highlights for a violation: the log index and the client operations.

use crate::html::RunView;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::history::OperationRecord;
use whitewater_check::operation::{DisplayValue, Operation};
use whitewater_check::statement::Statement;
use whitewater_check::types::{Command, Index};

/// Only this many operations, the latest ones, are described. The page shows the others by name.
const MAX_DESCRIBED: usize = 3_000;

#[derive(Serialize)]
pub(super) struct Highlights {
    contested_index: Option<Index>,
    /// The names of the operations that contradict each other.
    contested_operations: BTreeSet<String>,
    /// What each operation does and returns, by name.
    operations: BTreeMap<String, String>,
}

impl Highlights {
    pub(super) fn from_run(run: &RunView<'_>) -> Self {
        let violation = run.verdict.violations().next();
        let evidence = violation.map_or(&[][..], |violation| run.film.evidence(violation.property));
        let commands: Vec<Command> =
            evidence.iter().filter_map(|evidence| referenced_command(&evidence.says)).collect();
        let facts = violation.iter().flat_map(|violation| &violation.facts).map(|fact| fact.text.as_str());
        let blamed = run.story.lines.iter().filter(|line| line.broken).map(|line| line.text.as_str());
        let described = run.verdict.history.iter().flat_map(|history| {
            let latest = history.operations().skip(history.operations().len().saturating_sub(MAX_DESCRIBED));
            latest.chain(commands.iter().filter_map(|command| history.get(*command)))
        });
        Self {
            contested_index: facts.chain(blamed).find_map(highest_index_in),
            contested_operations: commands.iter().map(ToString::to_string).collect(),
            operations: described
                .map(|recorded| (recorded.command.to_string(), describe(&recorded)))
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

/// Returns the highest log index mentioned in `text`. Explanations carry no structured index.
fn highest_index_in(text: &str) -> Option<Index> {
    let words: Vec<&str> = text.split(|c: char| !c.is_alphanumeric()).collect();
    let is_index = |pair: &&[&str]| matches!(pair[0], "entry" | "entries" | "index");
    words.windows(2).filter(is_index).filter_map(|pair| pair[1].parse().ok()).max().filter(|index| *index > 0)
}

fn describe(OperationRecord { operation, answer, .. }: &OperationRecord) -> String {
    match answer.filter(|_| !matches!(operation, Operation::Put { .. })) {
        Some(answer) => format!("{operation}, returns {}", DisplayValue(answer.result)),
        None => operation.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highest_index_is_parsed_after_entry_or_index() {
        assert_eq!(highest_index_in("n1 in term 4 read at index 3, before entry 25 (term 3)"), Some(25));
        assert_eq!(highest_index_in("n2 deletes entries 7-9"), Some(7));
        assert_eq!(highest_index_in("n3 has an entry from term 2"), None);
    }
}
