//! Warns about action targets that select no nodes, too many nodes, or more than Raft tolerates.

use crate::file::ScenarioFile;
use crate::file::action::Action;
use crate::file::message::MessageKind;
use crate::model::plan::Target;
use crate::syntax::path::Path;
use crate::validate::Checker;

impl Checker<'_> {
    /// Warns about each action's target, and about a `beyond_raft` that no action needs.
    pub(super) fn warn_targets(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let timeline_path = root.field("timeline");
        for (index, entry) in file.timeline.iter().enumerate() {
            let entry_path = timeline_path.item(index);
            entry.act.iter().for_each(|action| self.warn_target(action, &entry_path.field("do")));
        }
        let chaos_path = root.field("chaos");
        for (index, chaos) in file.chaos.iter().enumerate() {
            let stream_path = chaos_path.item(index);
            let choices_path = stream_path.field("pick");
            for (index, choice) in chaos.pick.iter().enumerate() {
                self.warn_target(&choice.act, &choices_path.item(index).field("do"));
            }
        }
        let exceeds_fault_model =
            |action: &Action| matches!(action, Action::Wipe(_)) || self.damages_a_majority(action);
        if file.beyond_raft && !file.actions().any(exceeds_fault_model) {
            let message = "`beyond_raft` is not needed: there is no `wipe`, and no `damage` to a majority";
            self.report(&root.field("beyond_raft"), message.to_owned());
        }
    }

    /// Systems name their own messages, so an unknown name is not an error.
    fn warn_misspelled_kind(&mut self, action: &Action, path: &Path<'_>) {
        let kind = if let Action::Drop(filter)
        | Action::Hold(filter)
        | Action::Deliver(filter)
        | Action::DeliverCopy(filter) = action
        {
            filter.kind
        } else if let Action::Delay(filter) | Action::Duplicate(filter) = action {
            filter.kind
        } else if let Action::Straggle(straggle) = action {
            straggle.filter().kind
        } else {
            None
        };
        // The names in a capsule were recorded from the system.
        if let Some((name, suggestion)) = kind.and_then(MessageKind::likely_typo)
            && self.scenario.found.is_none()
        {
            let message = format!(
                "`{name}` matches only messages with exactly that name; did you mean `{suggestion}`?"
            );
            self.report(&path.field(action.name()).field("kind"), message);
        }
    }

    fn warn_target(&mut self, action: &Action, path: &Path<'_>) {
        self.warn_misspelled_kind(action, path);
        let Some(target) = action.target() else { return };
        let path = path.field(action.name());
        if let Action::Transfer(transfer) = action
            && matches!(target, Target::Nodes(node) if node.count_ones() == 1)
            && transfer.transfer_target() == target
        {
            let message = "transferring leadership from a node to itself has no effect";
            self.report(&path.field("to"), message.to_owned());
        }
        let path = path.field("node");
        if target == Target::Minority && self.max_nodes() <= 2 {
            self.report(&path, "`minority` selects no nodes in a cluster of one or two".to_owned());
        } else if matches!(action, Action::Bridge(_)) && self.min_target_size(target) > 1 {
            self.report(&path, "`bridge` takes one node; only the first is used".to_owned());
        } else if !self.scenario.beyond_raft && self.damages_a_majority(action) {
            let message = "corrupting a majority of the disks is outside Raft's fault model; set \
                           `\"beyond_raft\": true` if this is intended";
            self.report(&path, message.to_owned());
        }
    }

    fn damages_a_majority(&self, action: &Action) -> bool {
        let Action::Damage(args) = action else { return false };
        let target = args.node.0;
        let always_majority = matches!(target, Target::All | Target::Majority);
        always_majority || 2 * self.min_target_size(target) > self.max_nodes()
    }

    fn max_nodes(&self) -> u64 {
        self.scenario.nodes.range().map_or(u64::MAX, |(_, high)| high)
    }

    /// The minimum number of nodes that a target selects.
    fn min_target_size(&self, target: Target) -> u64 {
        match target {
            Target::Nodes(nodes) => u64::from(nodes.count_ones()),
            Target::All => self.min_nodes,
            Target::Majority => self.min_nodes / 2 + 1,
            Target::Minority => self.min_nodes.saturating_sub(1) / 2,
            Target::Leader
            | Target::Follower
            | Target::Candidate
            | Target::Random
            | Target::Member
            | Target::Outsider
            | Target::Learner => 1,
            Target::Crashed => 0,
        }
    }
}
