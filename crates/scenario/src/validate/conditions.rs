//! Checks predicates, and the IDs of the timeline entries that they refer to.

use crate::file::action::Act;
use crate::file::condition::Condition;
use crate::file::{Entry, File};
use crate::model::plan::MEMBERS;
use crate::predicate::{self, Mistake, nearest};
use crate::syntax::lexer::{Kind, Lexer};
use crate::syntax::path::Path;
use crate::syntax::problem::Problem;
use crate::validate::Checker;
use whitewater_check::types::NodeId;

const MAX_ID_LENGTH: usize = 64;

impl Checker<'_> {
    pub(super) fn condition(&mut self, path: &Path<'_>, condition: &Condition) {
        match &condition.0 {
            Ok(parsed) => {
                self.named(path, parsed.highest_node().map_or(0, NodeId::bit));
                parsed.ids().into_iter().for_each(|id| self.reference(path, id));
            }
            Err(Mistake { at, width, message, help }) => {
                let problem = Problem::new(self.within(path, *at, *width), message.clone());
                self.problems.push(Problem { help: help.clone(), ..problem });
            }
        }
    }

    fn reference(&mut self, path: &Path<'_>, id: &str) {
        let known = self.scenario.timeline.iter().filter_map(|entry| entry.id.as_deref());
        if known.clone().any(|other| other == id) || !self.whole(&Path::Root.field("timeline")) {
            return;
        }
        let help = match nearest(id, known) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("add `\"id\": \"{id}\"` to the entry that makes the request"),
        };
        let problem = Problem::new(self.place(path), format!("no timeline entry has the ID `{id}`"));
        self.problems.push(Problem { help: Some(help), ..problem });
    }

    pub(super) fn ids(&mut self, timeline: &[Entry], path: &Path<'_>) {
        for (n, entry) in timeline.iter().enumerate() {
            let Some(id) = &entry.id else { continue };
            let (path, token) = (path.item(n), Lexer::new(id).next());
            let message = if token.kind != Kind::Word || token.text != id || id.len() > MAX_ID_LENGTH {
                format!("an ID has up to {MAX_ID_LENGTH} letters, digits and `_`, and no digit at the start")
            } else if timeline[..n].iter().any(|earlier| earlier.id == entry.id) {
                format!("an earlier entry has the ID `{id}`; choose another")
            } else if !entry.act.as_ref().is_some_and(can_complete) && self.whole(&path) {
                "only `request`, `transfer`, `replace_disk` and membership changes can complete; remove `id`"
                    .to_owned()
            } else {
                continue;
            };
            self.wrong(&path.field("id"), message);
        }
    }

    /// Warns about expectations on a configuration that cannot change.
    pub(super) fn fixed_configuration(&mut self, file: &File, path: &Path<'_>) {
        if file.system.options().any(|(name, _)| name == MEMBERS) {
            return;
        }
        for (n, expect) in file.expect.iter().enumerate() {
            if let Some((quantifier, condition)) = expect.condition()
                && condition.0.as_ref().is_ok_and(predicate::Condition::reads_configuration)
            {
                let message = "all nodes are always voters; set the system option `members` to allow changes";
                self.wrong(&path.item(n).field(quantifier.name()), message.to_owned());
            }
        }
    }
}

fn can_complete(act: &Act) -> bool {
    matches!(
        act,
        Act::Request(_)
            | Act::Transfer(_)
            | Act::ReplaceDisk(_)
            | Act::Add(_)
            | Act::Remove(_)
            | Act::Replace(_)
            | Act::Members(_)
    )
}
