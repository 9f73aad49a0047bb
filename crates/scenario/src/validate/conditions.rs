//! Validates predicates, and the timeline entry IDs that predicates refer to in `completed(ID)` and
//! `answered(ID)`.

use crate::duration::DisplayDuration;
use crate::family::Family;
use crate::file::action::Action;
use crate::file::condition::ConditionSpec;
use crate::file::expect::Expectation;
use crate::file::{ScenarioFile, TimelineEntrySpec};
use crate::model::plan::MEMBERS_OPTION;
use crate::predicate::{self, SyntaxError, closest_match};
use crate::syntax::lexer::{Lexer, TokenKind};
use crate::syntax::path::JsonPath;
use crate::syntax::problem::Problem;
use crate::validate::Validator;
use whitewater_check::types::NodeId;

const MAX_ENTRY_ID_LENGTH: usize = 64;

impl Validator<'_> {
    pub(super) fn check_condition(&mut self, path: &JsonPath<'_>, condition: &ConditionSpec) {
        if let Some(condition) = condition.0.as_ref().ok().filter(|condition| condition.deadline().is_some())
        {
            let help = format!(
                r#"to require that it becomes true in time, expect {{ "eventually": "{condition}" }}"#
            );
            self.report_with_help(path, "only `eventually` takes a deadline".to_owned(), help);
        }
        self.check_eventual_condition(path, condition);
    }

    pub(super) fn check_eventual_condition(&mut self, path: &JsonPath<'_>, condition: &ConditionSpec) {
        match &condition.0 {
            Ok(parsed_condition) => {
                self.check_nodes_exist(path, parsed_condition.highest_node().map_or(0, NodeId::bit));
                parsed_condition
                    .timeline_entry_ids()
                    .into_iter()
                    .for_each(|id| self.check_id_exists(path, id));
                for id in parsed_condition.without_deadline().timeline_entry_ids() {
                    if self
                        .entry_with_id(id)
                        .is_some_and(|entry| !entry.action.as_ref().is_some_and(Action::is_request))
                        && self.parsed_cleanly(&JsonPath::Root.field("timeline"))
                    {
                        let message =
                            "only `request`, `transfer`, `replace_disk` and membership changes can complete";
                        let help = format!(
                            r#"for a deadline, expect {{ "eventually": "logs equal within 2s of {id}" }}"#
                        );
                        self.report_with_help(path, message.to_owned(), help);
                    }
                }
                for name in parsed_condition.node_names() {
                    self.check_name_in_predicate(name, path);
                }
            }
            Err(SyntaxError { at: offset, width, message, help }) => {
                let problem = Problem::new(self.range_in_string(path, *offset, *width), message.clone());
                self.problems.push(Problem { help: help.clone(), ..problem });
            }
        }
    }

    fn entry_with_id(&self, id: &str) -> Option<&TimelineEntrySpec> {
        self.entries_by_id.get(id).map(|index| &self.scenario.timeline[*index])
    }

    fn check_id_exists(&mut self, path: &JsonPath<'_>, id: &str) {
        let known_ids =
            self.scenario.timeline.iter().filter_map(|timeline_entry| timeline_entry.id.as_deref());
        if self.entries_by_id.contains_key(id)
            || self.has_enough_errors()
            || !self.parsed_cleanly(&JsonPath::Root.field("timeline"))
        {
            return;
        }
        let naming_entry = self.scenario.timeline.iter().find(|entry| entry.named_targets.contains_key(id));
        let help = match closest_match(id, known_ids).or(naming_entry.and_then(|entry| entry.id.as_deref())) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => format!("add `\"id\": \"{id}\"` to the entry that you mean"),
        };
        let problem = Problem::new(self.byte_range_of(path), format!("no timeline entry has the ID `{id}`"));
        self.problems.push(Problem { help: Some(help), ..problem });
    }

    pub(super) fn check_timeline_ids(&mut self, timeline: &[TimelineEntrySpec], path: &JsonPath<'_>) {
        for (index, timeline_entry) in timeline.iter().enumerate() {
            let Some(id) = &timeline_entry.id else { continue };
            let path = path.item(index);
            let message = if let Some(problem) = identifier_problem("an ID", id) {
                problem
            } else if self.entries_by_id[id.as_str()] < index {
                format!("an earlier entry has the ID `{id}`; choose another")
            } else {
                continue;
            };
            self.report_problem(&path.field("id"), message);
        }
    }

    /// Warns about a deadline for `leader elected` after a fault that leaves the old leader in its role.
    pub(super) fn warn_if_old_leader_meets_deadline(
        &mut self,
        expectation: &Expectation,
        path: &JsonPath<'_>,
    ) {
        use Family::{Clog, Isolate, OneWay, Partition, Pause, StallDisk};
        if let Expectation::Eventually(ConditionSpec(Ok(condition))) = expectation
            && let Some((_, limit, id)) = condition.deadline()
            && *condition.without_deadline() == predicate::Condition::LeaderElected
            && let Some(action) = self.entry_with_id(id).and_then(|entry| entry.action.as_ref())
            && matches!(action.fault_kind(), Some(Clog | Isolate | OneWay | Partition | Pause | StallDisk))
        {
            let message = format!(
                "a leader can keep its role through `{}`, so `leader elected` may be true all along",
                action.name()
            );
            let help = format!(
                r#"for a new leader, add "as": {{ "old": "leader" }} to the entry, and expect `leader != old within {} of {id}`"#,
                DisplayDuration(limit)
            );
            self.report_with_help(path, message, help);
        }
    }

    /// Warns about expectations that test cluster membership when membership changes are not enabled.
    pub(super) fn warn_if_membership_disabled(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        if file.system.options().any(|(name, _)| name == MEMBERS_OPTION) {
            return;
        }
        for (index, expectation) in file.expect.iter().enumerate() {
            if let Some((quantifier, condition)) = expectation.quantifier_and_condition()
                && condition.0.as_ref().is_ok_and(predicate::Condition::depends_on_membership)
            {
                let message = "all nodes are always voters; set the system option `members` to allow changes";
                self.report_problem(&path.item(index).field(quantifier.name()), message.to_owned());
            }
        }
    }
}

/// Says why a predicate could not refer to `word`. `subject` is what the word is, such as `an ID`.
pub(super) fn identifier_problem(subject: &str, word: &str) -> Option<String> {
    let token = Lexer::new(word).next();
    (token.kind != TokenKind::Word || token.text != word || word.len() > MAX_ENTRY_ID_LENGTH).then(|| {
        format!(
            "{subject} has up to {MAX_ENTRY_ID_LENGTH} letters, digits and `_`, and no digit at the start"
        )
    })
}
