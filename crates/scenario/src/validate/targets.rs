//! Warns about actions whose target selects no nodes, more nodes than the action uses, or more faulty
//! nodes than Raft tolerates.

use crate::file::ScenarioFile;
use crate::file::action::Action;
use crate::file::message::MessageKind;
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

impl Validator<'_> {
    /// Warns about actions that probably select the wrong nodes. Also warns if the file sets
    /// `"beyond_raft"` (allow faults that Raft does not tolerate) but has no such fault.
    pub(super) fn warn_suspicious_targets(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let has_backup = file.actions().any(|action| matches!(action, Action::Backup(_)));
        let timeline_path = root_path.field("timeline");
        for (index, timeline_entry) in file.timeline.iter().enumerate() {
            let entry_path = timeline_path.item(index);
            if let Some((stage, filter)) =
                timeline_entry.awaited_message().and_then(|trigger| trigger.filter())
            {
                self.warn_misspelled_message_kind(filter.kind, &entry_path.field("when").field(stage.name()));
            }
            timeline_entry
                .action
                .iter()
                .for_each(|action| self.warn_suspicious_target(action, has_backup, &entry_path.field("do")));
        }
        let chaos_path = root_path.field("chaos");
        for (index, chaos_spec) in file.chaos.iter().enumerate() {
            let chaos_spec_path = chaos_path.item(index);
            let choices_path = chaos_spec_path.field("pick");
            for (index, fault_choice) in chaos_spec.pick.iter().enumerate() {
                self.warn_suspicious_target(
                    &fault_choice.action,
                    has_backup,
                    &choices_path.item(index).field("do"),
                );
            }
        }
        let exceeds_fault_model = |action: &Action| {
            matches!(action, Action::Wipe(_) | Action::Restore(_)) || self.corrupts_majority_of_disks(action)
        };
        if file.beyond_raft && !file.actions().any(exceeds_fault_model) {
            let message =
                "`beyond_raft` is not needed: there is no `wipe` or `restore`, and no `damage` to a majority";
            self.report_problem(&root_path.field("beyond_raft"), message.to_owned());
        }
    }

    /// Warns if a message filter's type looks like a misspelling of a common message type. This is not an
    /// error, because each system under test may define its own message types.
    fn warn_misspelled_message_kind(&mut self, message_kind: Option<MessageKind>, path: &JsonPath<'_>) {
        // Skip capsules (saved failing runs): their message types were recorded from the system under test,
        // so they are not typos.
        if let Some((name, suggestion)) = message_kind.and_then(MessageKind::likely_typo)
            && self.scenario.found.is_none()
        {
            let message = format!(
                "`{name}` matches only messages with exactly that name; did you mean `{suggestion}`?"
            );
            self.report_problem(&path.field("kind"), message);
        }
    }

    fn warn_suspicious_target(&mut self, action: &Action, has_backup: bool, path: &JsonPath<'_>) {
        self.warn_misspelled_message_kind(
            action.message_filter().and_then(|filter| filter.kind),
            &path.field(action.name()),
        );
        let Some(target) = action.target() else { return };
        let path = path.field(action.name());
        if let Action::Transfer(transfer) = action
            && matches!(target, Target::Nodes(node_mask) if node_mask.count_ones() == 1)
            && transfer.transfer_target() == target
        {
            let message = "transferring leadership from a node to itself has no effect";
            self.report_problem(&path.field("to"), message.to_owned());
        }
        if matches!(action, Action::Restore(_)) && !has_backup {
            self.report_problem(&path, "there is nothing to restore; add a `backup` action".to_owned());
        }
        let path = path.field("node");
        if target == Target::Minority && self.max_node_count() <= 2 {
            self.report_problem(&path, "`minority` selects no nodes in a cluster of one or two".to_owned());
        } else if matches!(action, Action::Bridge(_)) && self.min_selected_nodes(target) > 1 {
            self.report_problem(&path, "`bridge` takes one node; only the first is used".to_owned());
        } else if !self.scenario.beyond_raft && self.corrupts_majority_of_disks(action) {
            let message = "corrupting a majority of the disks is outside Raft's fault model; set \
                           `\"beyond_raft\": true` if this is intended";
            self.report_problem(&path, message.to_owned());
        }
    }

    fn corrupts_majority_of_disks(&self, action: &Action) -> bool {
        let Action::Damage(args) = action else { return false };
        let target = args.node.0;
        let is_always_majority = matches!(target, Target::All | Target::Majority);
        is_always_majority || 2 * self.min_selected_nodes(target) > self.max_node_count()
    }

    pub(super) fn max_node_count(&self) -> u64 {
        self.scenario.nodes.possible_range().map_or(u64::MAX, |(_, high)| high)
    }

    /// The minimum number of nodes that a target selects.
    fn min_selected_nodes(&self, target: Target) -> u64 {
        match target {
            Target::Nodes(node_mask) => u64::from(node_mask.count_ones()),
            Target::All => self.min_node_count,
            Target::Majority => self.min_node_count / 2 + 1,
            Target::Minority => self.min_node_count.saturating_sub(1) / 2,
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
