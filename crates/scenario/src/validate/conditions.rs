//! Checks predicates, and the IDs of the timeline entries that they refer to.

use crate::file::action::Action;
use crate::file::condition::Condition;
use crate::file::{Entry, ScenarioFile};
use crate::model::plan::MEMBERS_OPTION;
use crate::predicate::{self, SyntaxError, nearest};
use crate::syntax::lexer::{Lexer, TokenKind};
use crate::syntax::path::Path;
use crate::syntax::problem::Problem;
use crate::validate::Checker;
use whitewater_check::types::NodeId;

const MAX_ID_LENGTH: usize = 64;

impl Checker<'_> {
    pub(super) fn condition(&mut self, path: &Path<'_>, condition: &Condition) {
        match &condition.0 {
            Ok(parsed) => {
                self.check_nodes_exist(path, parsed.highest_node().map_or(0, NodeId::bit));
                parsed.ids().into_iter().for_each(|id| self.check_id_exists(path, id));
            }
            Err(SyntaxError { at: offset, width, message, help }) => {
                let problem = Problem::new(self.range_in_string(path, *offset, *width), message.clone());
                self.problems.push(Problem { help: help.clone(), ..problem });
            }
        }
    }

    fn check_id_exists(&mut self, path: &Path<'_>, id: &str) {
        let known = self.scenario.timeline.iter().filter_map(|entry| entry.id.as_deref());
        if known.clone().any(|known_id| known_id == id) || !self.is_intact(&Path::Root.field("timeline")) {
            return;
        }
        let help = match nearest(id, known) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => format!("add `\"id\": \"{id}\"` to the entry that makes the request"),
        };
        let problem = Problem::new(self.range_of(path), format!("no timeline entry has the ID `{id}`"));
        self.problems.push(Problem { help: Some(help), ..problem });
    }

    pub(super) fn check_ids(&mut self, timeline: &[Entry], path: &Path<'_>) {
        for (index, entry) in timeline.iter().enumerate() {
            let Some(id) = &entry.id else { continue };
            let (path, token) = (path.item(index), Lexer::new(id).next());
            let message = if token.kind != TokenKind::Word || token.text != id || id.len() > MAX_ID_LENGTH {
                format!("an ID has up to {MAX_ID_LENGTH} letters, digits and `_`, and no digit at the start")
            } else if timeline[..index].iter().any(|earlier| earlier.id == entry.id) {
                format!("an earlier entry has the ID `{id}`; choose another")
            } else if !entry.act.as_ref().is_some_and(can_complete) && self.is_intact(&path) {
                "only `request`, `transfer`, `replace_disk` and membership changes can complete; remove `id`"
                    .to_owned()
            } else {
                continue;
            };
            self.report(&path.field("id"), message);
        }
    }

    /// Warns about expectations on a configuration that cannot change.
    pub(super) fn warn_fixed_membership(&mut self, file: &ScenarioFile, path: &Path<'_>) {
        if file.system.options().any(|(name, _)| name == MEMBERS_OPTION) {
            return;
        }
        for (index, expect) in file.expect.iter().enumerate() {
            if let Some((quantifier, condition)) = expect.condition()
                && condition.0.as_ref().is_ok_and(predicate::Condition::reads_configuration)
            {
                let message = "all nodes are always voters; set the system option `members` to allow changes";
                self.report(&path.item(index).field(quantifier.name()), message.to_owned());
            }
        }
    }
}

fn can_complete(action: &Action) -> bool {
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
