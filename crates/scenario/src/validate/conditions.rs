//! Validates predicates, and the timeline entry IDs that predicates refer to in `completed(ID)` and
//! `answered(ID)`.

use crate::file::action::Action;
use crate::file::condition::ConditionSpec;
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
        match &condition.0 {
            Ok(parsed_condition) => {
                self.check_nodes_exist(path, parsed_condition.highest_node().map_or(0, NodeId::bit));
                parsed_condition
                    .timeline_entry_ids()
                    .into_iter()
                    .for_each(|id| self.check_id_exists(path, id));
            }
            Err(SyntaxError { at: offset, width, message, help }) => {
                let problem = Problem::new(self.range_in_string(path, *offset, *width), message.clone());
                self.problems.push(Problem { help: help.clone(), ..problem });
            }
        }
    }

    fn check_id_exists(&mut self, path: &JsonPath<'_>, id: &str) {
        let known_ids =
            self.scenario.timeline.iter().filter_map(|timeline_entry| timeline_entry.id.as_deref());
        if known_ids.clone().any(|known_id| known_id == id)
            || !self.parsed_cleanly(&JsonPath::Root.field("timeline"))
        {
            return;
        }
        let help = match closest_match(id, known_ids) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => format!("add `\"id\": \"{id}\"` to the entry that makes the request"),
        };
        let problem = Problem::new(self.byte_range_of(path), format!("no timeline entry has the ID `{id}`"));
        self.problems.push(Problem { help: Some(help), ..problem });
    }

    pub(super) fn check_timeline_ids(&mut self, timeline: &[TimelineEntrySpec], path: &JsonPath<'_>) {
        for (index, timeline_entry) in timeline.iter().enumerate() {
            let Some(id) = &timeline_entry.id else { continue };
            let (path, token) = (path.item(index), Lexer::new(id).next());
            let message = if token.kind != TokenKind::Word
                || token.text != id
                || id.len() > MAX_ENTRY_ID_LENGTH
            {
                format!(
                    "an ID has up to {MAX_ENTRY_ID_LENGTH} letters, digits and `_`, and no digit at the start"
                )
            } else if timeline[..index].iter().any(|earlier_entry| earlier_entry.id == timeline_entry.id) {
                format!("an earlier entry has the ID `{id}`; choose another")
            } else if !timeline_entry.act.as_ref().is_some_and(is_completable_request)
                && self.parsed_cleanly(&path)
            {
                "only `request`, `transfer`, `replace_disk` and membership changes can complete; remove `id`"
                    .to_owned()
            } else {
                continue;
            };
            self.report_problem(&path.field("id"), message);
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

/// Returns true if the action is a request whose completion `completed(ID)` can test.
fn is_completable_request(action: &Action) -> bool {
    matches!(
        action,
        Action::Request(_)
            | Action::Transfer(_)
            | Action::ReplaceDisk(_)
            | Action::Add(_)
            | Action::Remove(_)
            | Action::Replace(_)
            | Action::Members(_)
    )
}
