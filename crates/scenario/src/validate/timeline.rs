//! Validates the scripted timeline and the random faults (`"chaos"`): their triggers, actions and
//! target nodes.

use crate::duration::DAY;
use crate::file::action::{
    Action, ClientOperation, ClientRequestArgs, LeaderTransferArgs, MembershipRequest,
};
use crate::file::distribution::DistributionSpec;
use crate::file::message::MessageFilter;
use crate::file::random_value::MaybeRandom;
use crate::file::target::{TargetSpec, highest_node_number};
use crate::file::{ChaosSpec, TimelineEntrySpec};
use crate::model::plan::{MembershipChange, Target};
use crate::syntax::path::JsonPath;
use crate::validate::{MAX_KEYS, MAX_TERM, MILLISECOND, Validator};

impl Validator<'_> {
    pub(super) fn check_timeline_entry(&mut self, timeline_entry: &TimelineEntrySpec, path: &JsonPath<'_>) {
        self.check_timeline_trigger(timeline_entry, path);
        if let Some(start_time) = &timeline_entry.at {
            self.check_duration(&path.field("at"), start_time, 0..=self.min_run_duration);
        }
        if let Some(delay) = &timeline_entry.after {
            self.check_duration(&path.field("after"), delay, 0..=self.min_run_duration);
        }
        if let Some(trigger) = timeline_entry.awaited_message() {
            self.check_message_trigger(trigger, &path.field("when"));
        }
        if let Some(condition) = timeline_entry.condition() {
            self.check_condition(&path.field("when"), condition);
        }
        self.check_timeline_entry_action(timeline_entry, path);
    }

    /// Requires a timeline entry to have exactly one trigger: `"at"` (a time), `"when"` (a condition) or `"after"`
    /// alone (a delay). A malformed field that error recovery removed still counts as present.
    fn check_timeline_trigger(&mut self, timeline_entry: &TimelineEntrySpec, path: &JsonPath<'_>) {
        let has_start_time = timeline_entry.at.is_some() || self.field_was_removed(path, "at");
        let has_condition = timeline_entry.when.is_some() || self.field_was_removed(path, "when");
        let has_delay = timeline_entry.after.is_some() || self.field_was_removed(path, "after");
        if has_start_time && timeline_entry.when.is_some() {
            self.report_problem(&path.field("when"), "use `at` or `when`, not both".to_owned());
        } else if !has_start_time && !has_condition && !has_delay {
            self.report_problem(path, "missing trigger: expected `at`, `when` or `after`".to_owned());
        } else if has_start_time && !has_condition && timeline_entry.after.is_some() {
            let message = "use `at` (since the start) or `after` (since the previous entry), not both";
            self.report_problem(&path.field("after"), message.to_owned());
        } else if !has_condition && !timeline_entry.waits {
            let message = "`waits` requires `when`; remove it";
            self.report_problem(&path.field("waits"), message.to_owned());
        }
    }

    /// Validates a timeline entry's action, trace comment (`"note"`) and duration.
    fn check_timeline_entry_action(&mut self, timeline_entry: &TimelineEntrySpec, path: &JsonPath<'_>) {
        let has_action = timeline_entry.action.is_some() || self.field_was_removed(path, "do");
        let has_note = timeline_entry.note.is_some() || self.field_was_removed(path, "note");
        if let Some(action) = &timeline_entry.action {
            self.check_action(action, &path.field("do"));
            self.check_uses(&timeline_entry.names, action, &path.field("do"));
        }
        if !has_action
            && !has_note
            && timeline_entry.named_targets.is_empty()
            && !self.field_was_removed(path, "as")
        {
            self.report_problem(path, "empty timeline entry: expected `do`, `note` or both".to_owned());
        }
        if timeline_entry.note.as_ref().is_some_and(|note| note.trim().is_empty()) {
            self.report_problem(&path.field("note"), "`note` must not be empty".to_owned());
        }
        if let Some(duration) = &timeline_entry.duration {
            self.check_duration(&path.field("for"), duration, 1..=DAY);
        }
        self.check_fault_duration(timeline_entry, has_action, path);
    }

    /// Checks that a timeline entry's action allows the entry's `"for"` (undo after a duration) or
    /// `"standing"` (never undo) field.
    fn check_fault_duration(
        &mut self,
        timeline_entry: &TimelineEntrySpec,
        has_action: bool,
        path: &JsonPath<'_>,
    ) {
        let has_duration = timeline_entry.duration.is_some();
        if has_action && timeline_entry.standing && has_duration {
            let message = "a `standing` fault never ends; remove `for` or `standing`";
            return self.report_problem(&path.field("for"), message.to_owned());
        }
        match &timeline_entry.action {
            Some(action) if timeline_entry.standing => {
                self.check_permanent_fault(action, &path.field("standing"))
            }
            Some(action) => self.check_action_duration(action, has_duration, path),
            None if has_duration && !has_action => {
                self.report_problem(path, "`for` requires an action; add `do`".to_owned());
            }
            None if timeline_entry.standing && !has_action => {
                self.report_problem(path, "`standing` requires an action; add `do`".to_owned());
            }
            None => {}
        }
    }

    fn check_permanent_fault(&mut self, action: &Action, path: &JsonPath<'_>) {
        let action_name = action.name();
        if !action.can_be_undone() {
            self.report_problem(path, format!("`{action_name}` is instantaneous; remove `standing`"));
        } else if action.requires_duration() || matches!(action, Action::SlowLink(_) | Action::SlowDisk(_)) {
            self.report_problem(path, format!("`{action_name}` must end; replace `standing` with `for`"));
        } else if action.message_filter().is_some_and(|filter| filter.client_message().is_some()) {
            self.report_problem(path, "the recovery check needs its clients; remove `standing`".to_owned());
        }
    }

    pub(super) fn check_random_faults(&mut self, chaos_spec: &ChaosSpec, path: &JsonPath<'_>) {
        self.check_fault_trigger(chaos_spec, path);
        if chaos_spec.pick.is_empty() && self.parsed_cleanly(&path.field("pick")) {
            self.report_problem(&path.field("pick"), "expected at least one kind of fault".to_owned());
        }
        for (index, fault_choice) in chaos_spec.pick.iter().enumerate() {
            let choices_path = path.field("pick");
            let path = choices_path.item(index);
            self.require_object(&path);
            self.check_integer(
                &path.field("weight"),
                &MaybeRandom::Constant(fault_choice.weight),
                0..=1_000_000,
            );
            self.check_action(&fault_choice.action, &path.field("do"));
            self.check_uses(&fault_choice.names, &fault_choice.action, &path.field("do"));
            if let Some(duration) = &fault_choice.duration {
                self.check_distribution(&path.field("for"), Some(duration));
            }
            self.check_action_duration(&fault_choice.action, fault_choice.duration.is_some(), &path);
        }
    }

    /// Requires a source of random faults to have exactly one trigger: `"every"` (an interval) or `"when"`
    /// (a condition).
    fn check_fault_trigger(&mut self, chaos_spec: &ChaosSpec, path: &JsonPath<'_>) {
        let has_interval = chaos_spec.every.is_some() || self.field_was_removed(path, "every");
        let has_condition = chaos_spec.when.is_some() || self.field_was_removed(path, "when");
        if has_interval && chaos_spec.when.is_some() {
            self.report_problem(&path.field("when"), "use `every` or `when`, not both".to_owned());
        } else if !has_interval && !has_condition {
            self.report_problem(path, "missing trigger: expected `every` or `when`".to_owned());
        } else if !has_condition && chaos_spec.after.is_some() {
            self.report_problem(&path.field("after"), "`after` requires `when`".to_owned());
        }
        self.check_distribution(&path.field("every"), chaos_spec.every.as_ref());
        self.check_distribution(&path.field("after"), chaos_spec.after.as_ref());
        if chaos_spec
            .every
            .as_ref()
            .and_then(DistributionSpec::typical_duration)
            .is_some_and(|interval| interval < MILLISECOND)
        {
            self.report_problem(
                &path.field("every"),
                "the interval between faults must be at least 1ms".to_owned(),
            );
        }
        if let Some(condition) = &chaos_spec.when {
            self.check_condition(&path.field("when"), condition);
        }
    }

    fn check_action(&mut self, action: &Action, path: &JsonPath<'_>) {
        let path = path.field(action.name());
        self.require_object(&path);
        if let Some(Target::Nodes(node_mask)) = action.target() {
            self.check_nodes_exist(&path.field(action.target_field_name()), node_mask);
        }
        action.check_arguments(self, &path);
        if let Action::Deliver(_) | Action::DeliverCopy(_) | Action::Straggle(_) = action
            && let Some(filter) = action.message_filter()
        {
            self.require_peer_messages(&filter, &path);
        }
    }

    /// Requires a client request to have both `"client"` (the client ID) and `"what"` (the operation), or
    /// neither.
    pub(crate) fn check_client_request(&mut self, request: &ClientRequestArgs, path: &JsonPath<'_>) {
        let has_client = request.client.is_some() || self.field_was_removed(path, "client");
        let has_operation = request.what.is_some() || self.field_was_removed(path, "what");
        if has_operation && !has_client {
            let message = "`what` requires `client`, the ID of the client that sends it";
            self.report_problem(&path.field("what"), message.to_owned());
        } else if has_client && !has_operation {
            let message = "`client` requires `what`, an operation such as {\"put\": 0}";
            self.report_problem(&path.field("client"), message.to_owned());
        } else if has_client && request.count.is_some() {
            let message = "`count` cannot be combined with `client`";
            self.report_problem(&path.field("count"), message.to_owned());
        }
        if let Some(client) = request.client {
            self.check_integer(&path.field("client"), &MaybeRandom::Constant(client), 1..=1_000_000);
        }
        if let Some(key) = request.what.and_then(ClientOperation::key) {
            self.check_integer(&path.field("what"), &MaybeRandom::Constant(key), 0..=MAX_KEYS - 1);
        }
    }

    /// Validates a leadership transfer. The transfer target may be a crashed node, but the node that
    /// receives the request must be running.
    pub(crate) fn check_leader_transfer(&mut self, transfer: &LeaderTransferArgs, path: &JsonPath<'_>) {
        transfer.node.into_iter().for_each(|target| self.require_live_target(target, &path.field("node")));
        if let Target::Nodes(node_mask) = transfer.transfer_target() {
            self.check_nodes_exist(&path.field("to"), node_mask);
        }
    }

    /// Validates a membership change. The nodes that join or leave may be down, but the node that
    /// receives the request may not.
    pub(crate) fn check_membership_request(&mut self, request: MembershipRequest, path: &JsonPath<'_>) {
        let MembershipRequest(membership_change, recipient) = request;
        recipient.into_iter().for_each(|target| self.require_live_target(target, &path.field("ask")));
        let (field_names, targets) = match membership_change {
            MembershipChange::Set(voters, learners) => {
                if voters & learners != 0 {
                    let node_number = (voters & learners).trailing_zeros() + 1;
                    self.report_problem(
                        &path.field("learners"),
                        format!("n{node_number} cannot be both a voter and a learner"),
                    );
                }
                (["voters", "learners"], vec![Target::Nodes(voters), Target::Nodes(learners)])
            }
            MembershipChange::Add(_)
            | MembershipChange::Learn(_)
            | MembershipChange::Remove(_)
            | MembershipChange::Replace(..) => (["node", "with"], membership_change.targets()),
        };
        for (field_name, target) in field_names.into_iter().zip(targets) {
            let Target::Nodes(node_mask) = target else { continue };
            let (needed, count) = (highest_node_number(node_mask), self.min_node_count);
            if needed > count && !matches!(membership_change, MembershipChange::Remove(_)) {
                let message = format!("there is no n{needed}: the cluster has {}", self.cluster_size_text());
                let help = format!(
                    r#"`nodes` also counts those that join later: "nodes": {needed}, "members": {count}"#
                );
                self.report_with_help(&path.field(field_name), message, help);
            } else {
                self.check_nodes_exist(&path.field(field_name), node_mask);
            }
        }
    }

    pub(crate) fn check_optional_integer(
        &mut self,
        path: &JsonPath<'_>,
        value: Option<&MaybeRandom<u64>>,
        min: u64,
        max: u64,
    ) {
        if let Some(value) = value {
            self.check_integer(path, value, min..=max);
        }
    }

    pub(crate) fn check_message_filter(&mut self, filter: &MessageFilter, path: &JsonPath<'_>) {
        for (field_name, target) in [("from", filter.from), ("to", filter.to)] {
            if let Some(TargetSpec(Target::Nodes(node_mask))) = target {
                self.check_nodes_exist(&path.field(field_name), node_mask);
            }
        }
        self.reject_self_messages(filter, path);
        self.check_client_filter(filter, path);
        self.check_optional_integer(&path.field("term"), filter.term.as_ref(), 1, MAX_TERM);
        self.check_optional_integer(&path.field("nth"), filter.nth.as_ref(), 1, 1_000_000);
        self.check_optional_integer(&path.field("from_nth"), filter.from_nth.as_ref(), 1, 1_000_000);
        if filter.nth.is_some() && filter.from_nth.is_some() {
            let message = "use `nth` (one message) or `from_nth` (that message and all later ones), not both";
            self.report_problem(&path.field("from_nth"), message.to_owned());
        }
    }

    /// Rejects a filter that only matches messages from a node to itself.
    fn reject_self_messages(&mut self, filter: &MessageFilter, path: &JsonPath<'_>) {
        let (Some(TargetSpec(from)), Some(TargetSpec(to))) = (filter.from, filter.to) else { return };
        let sender = if let Target::Nodes(node_mask) = from {
            (node_mask.count_ones() == 1).then(|| format!("n{}", highest_node_number(node_mask)))
        } else {
            (from == Target::Leader).then(|| "the leader".to_owned())
        };
        let is_unrepaired =
            self.parsed_cleanly(&path.field("from")) && self.parsed_cleanly(&path.field("to"));
        if let Some(sender) = sender.filter(|_| from == to && is_unrepaired) {
            self.report_problem(
                &path.field("to"),
                format!("this filter never matches: {sender} sends no messages to itself"),
            );
        }
    }

    /// Requires the target to be a running node other than the leader, which has no election timer.
    pub(crate) fn require_election_timer(&mut self, target: TargetSpec, path: &JsonPath<'_>) {
        if target.0 == Target::Leader {
            self.report_problem(
                path,
                "a leader has no election timer; target a follower or a candidate".to_owned(),
            );
        }
        self.require_live_target(target, path);
    }

    pub(crate) fn require_live_target(&mut self, target: TargetSpec, path: &JsonPath<'_>) {
        if target.0 == Target::Crashed {
            self.report_problem(
                path,
                "this action needs a running node, so it cannot target `crashed`".to_owned(),
            );
        }
    }

    /// Requires a duration (the `"for"` field) on actions that must end, and rejects a duration on
    /// instantaneous actions.
    fn check_action_duration(&mut self, action: &Action, has_duration: bool, path: &JsonPath<'_>) {
        let action_name = action.name();
        if has_duration && !action.can_be_undone() {
            let message = format!("`{action_name}` is instantaneous; remove `for`");
            let help = matches!(action, Action::Restart(_)).then(|| {
                "to take a node down and bring it back, write `stop` or `crash` with this `for`".to_owned()
            });
            self.report_at(self.byte_range_of(&path.field("for")), message, help);
        } else if !has_duration && action.requires_duration() && !self.field_was_removed(path, "for") {
            self.report_problem(path, format!("`{action_name}` requires a duration; add `for`"));
        }
    }
}
