//! Validates the timeline and `chaos`: triggers, actions and their targets.

use crate::duration::DAY;
use crate::file::action::{Action, ChangeRequest, ClientOperation, RequestArgs, TransferArgs};
use crate::file::distribution::DistributionSpec;
use crate::file::message::MessageFilter;
use crate::file::random_value::MaybeRandom;
use crate::file::target::{Groups, TargetSpec, highest_node};
use crate::file::{Chaos, Entry};
use crate::model::plan::{MembershipChange, Target};
use crate::syntax::path::Path;
use crate::validate::{Checker, MAX_KEYS, MAX_TERM, MILLISECOND};

impl Checker<'_> {
    pub(super) fn entry(&mut self, entry: &Entry, path: &Path<'_>) {
        self.check_trigger(entry, path);
        if let Some(at) = &entry.at {
            self.time(&path.field("at"), at, 0..=self.min_run_for);
        }
        if let Some(after) = &entry.after {
            self.time(&path.field("after"), after, 0..=self.min_run_for);
        }
        if let Some(when) = &entry.when {
            self.condition(&path.field("when"), when);
        }
        self.check_entry_body(entry, path);
    }

    /// Requires exactly one of `at` and `when`. A field removed as malformed counts as present.
    fn check_trigger(&mut self, entry: &Entry, path: &Path<'_>) {
        let has_at = entry.at.is_some() || self.field_was_removed(path, "at");
        let has_when = entry.when.is_some() || self.field_was_removed(path, "when");
        if has_at && entry.when.is_some() {
            self.report(&path.field("when"), "use `at` or `when`, not both".to_owned());
        } else if !has_at && !has_when {
            self.report(path, "missing trigger: expected `at` or `when`".to_owned());
        } else if !has_when && entry.after.is_some() {
            let message = "`after` requires `when`; add the delay to `at` instead";
            self.report(&path.field("after"), message.to_owned());
        } else if !has_when && !entry.waits {
            let message = "`waits` requires `when`; it has no effect with `at`";
            self.report(&path.field("waits"), message.to_owned());
        }
    }

    /// Validates an entry's action, note and duration.
    fn check_entry_body(&mut self, entry: &Entry, path: &Path<'_>) {
        let has_action = entry.act.is_some() || self.field_was_removed(path, "do");
        let has_note = entry.note.is_some() || self.field_was_removed(path, "note");
        if let Some(action) = &entry.act {
            self.action(action, &path.field("do"));
        }
        if !has_action && !has_note {
            self.report(path, "empty timeline entry: expected `do`, `note` or both".to_owned());
        }
        if entry.note.as_ref().is_some_and(|note| note.trim().is_empty()) {
            self.report(&path.field("note"), "`note` must not be empty".to_owned());
        }
        if let Some(duration) = &entry.lasts {
            self.time(&path.field("for"), duration, 1..=DAY);
        }
        self.check_entry_duration(entry, has_action, path);
    }

    /// Validates an entry's `for` and `standing` against its action.
    fn check_entry_duration(&mut self, entry: &Entry, has_action: bool, path: &Path<'_>) {
        let has_duration = entry.lasts.is_some();
        if has_action && entry.standing && has_duration {
            let message = "a `standing` fault never ends; remove `for` or `standing`";
            return self.report(&path.field("for"), message.to_owned());
        }
        match &entry.act {
            Some(action) if entry.standing => self.check_standing(action, &path.field("standing")),
            Some(action) => self.check_duration(action, has_duration, path),
            None if has_duration && !has_action => {
                self.report(path, "`for` requires an action; add `do`".to_owned());
            }
            None if entry.standing && !has_action => {
                self.report(path, "`standing` requires an action; add `do`".to_owned());
            }
            None => {}
        }
    }

    fn check_standing(&mut self, action: &Action, path: &Path<'_>) {
        let name = action.name();
        if !action.can_end() {
            self.report(path, format!("`{name}` is instantaneous; remove `standing`"));
        } else if action.requires_duration() {
            self.report(path, format!("`{name}` must end; replace `standing` with `for`"));
        }
    }

    pub(super) fn chaos(&mut self, chaos: &Chaos, path: &Path<'_>) {
        self.check_chaos_trigger(chaos, path);
        if chaos.pick.is_empty() && self.is_intact(&path.field("pick")) {
            self.report(&path.field("pick"), "expected at least one kind of fault".to_owned());
        }
        for (index, choice) in chaos.pick.iter().enumerate() {
            let choices_path = path.field("pick");
            let path = choices_path.item(index);
            self.check_object(&path);
            self.check_count(&path.field("weight"), &MaybeRandom::Plain(choice.weight), 0..=1_000_000);
            self.action(&choice.act, &path.field("do"));
            if let Some(duration) = &choice.lasts {
                self.distribution(&path.field("for"), Some(duration));
            }
            self.check_duration(&choice.act, choice.lasts.is_some(), &path);
        }
    }

    /// Requires exactly one of `every` and `when`.
    fn check_chaos_trigger(&mut self, chaos: &Chaos, path: &Path<'_>) {
        let has_every = chaos.every.is_some() || self.field_was_removed(path, "every");
        let has_when = chaos.when.is_some() || self.field_was_removed(path, "when");
        if has_every && chaos.when.is_some() {
            self.report(&path.field("when"), "use `every` or `when`, not both".to_owned());
        } else if !has_every && !has_when {
            self.report(path, "missing trigger: expected `every` or `when`".to_owned());
        } else if !has_when && chaos.after.is_some() {
            self.report(&path.field("after"), "`after` requires `when`".to_owned());
        }
        self.distribution(&path.field("every"), chaos.every.as_ref());
        self.distribution(&path.field("after"), chaos.after.as_ref());
        if chaos.every.as_ref().and_then(DistributionSpec::typical).is_some_and(|time| time < MILLISECOND) {
            self.report(&path.field("every"), "the interval between faults must be at least 1ms".to_owned());
        }
        if let Some(when) = &chaos.when {
            self.condition(&path.field("when"), when);
        }
    }

    fn action(&mut self, action: &Action, path: &Path<'_>) {
        let path = path.field(action.name());
        self.check_object(&path);
        if let Some(Target::Nodes(nodes)) = action.target() {
            self.check_nodes_exist(&path.field(action.target_field()), nodes);
        }
        action.check(self, &path);
    }

    /// Requires a request to have both `client` and `what`, or neither.
    pub(crate) fn check_request(&mut self, request: &RequestArgs, path: &Path<'_>) {
        let has_client = request.client.is_some() || self.field_was_removed(path, "client");
        let has_operation = request.what.is_some() || self.field_was_removed(path, "what");
        if has_operation && !has_client {
            let message = "`what` requires `client`, the ID of the client that sends it";
            self.report(&path.field("what"), message.to_owned());
        } else if has_client && !has_operation {
            let message = "`client` requires `what`, an operation such as {\"put\": 0}";
            self.report(&path.field("client"), message.to_owned());
        } else if has_client && request.count.is_some() {
            let message = "`count` cannot be combined with `client`";
            self.report(&path.field("count"), message.to_owned());
        }
        if let Some(client) = request.client {
            self.check_count(&path.field("client"), &MaybeRandom::Plain(client), 1..=1_000_000);
        }
        if let Some(key) = request.what.and_then(ClientOperation::key) {
            self.check_count(&path.field("what"), &MaybeRandom::Plain(key), 0..=MAX_KEYS - 1);
        }
    }

    /// Validates a transfer. Its target may be down, but the node that receives the request may not.
    pub(crate) fn transfer(&mut self, transfer: &TransferArgs, path: &Path<'_>) {
        transfer.node.into_iter().for_each(|target| self.require_live_target(target, &path.field("node")));
        if let Target::Nodes(nodes) = transfer.transfer_target() {
            self.check_nodes_exist(&path.field("to"), nodes);
        }
    }

    /// Validates a membership change. The nodes that join or leave may be down, but the node that
    /// receives the request may not.
    pub(crate) fn request(&mut self, request: ChangeRequest, path: &Path<'_>) {
        let ChangeRequest(change, recipient) = request;
        recipient.into_iter().for_each(|target| self.require_live_target(target, &path.field("ask")));
        let (fields, targets) = match change {
            MembershipChange::Set(voters, learners) => {
                if voters & learners != 0 {
                    let node = (voters & learners).trailing_zeros() + 1;
                    self.report(
                        &path.field("learners"),
                        format!("n{node} cannot be both a voter and a learner"),
                    );
                }
                (["voters", "learners"], vec![Target::Nodes(voters), Target::Nodes(learners)])
            }
            MembershipChange::Add(_)
            | MembershipChange::Learn(_)
            | MembershipChange::Remove(_)
            | MembershipChange::Replace(..) => (["node", "with"], change.targets()),
        };
        for (field, target) in fields.into_iter().zip(targets) {
            if let Target::Nodes(nodes) = target {
                self.check_nodes_exist(&path.field(field), nodes);
            }
        }
    }

    pub(crate) fn require_beyond_raft(&mut self, path: &Path<'_>) {
        if !self.scenario.beyond_raft && self.field_is_intact(&Path::Root, "beyond_raft") {
            let message = "`wipe` is outside Raft's fault model; set `\"beyond_raft\": true` at the top \
                           level to allow it";
            self.report(path, message.to_owned());
        }
    }

    pub(crate) fn check_optional_count(
        &mut self,
        path: &Path<'_>,
        value: Option<&MaybeRandom<u64>>,
        min: u64,
        max: u64,
    ) {
        if let Some(value) = value {
            self.check_count(path, value, min..=max);
        }
    }

    pub(crate) fn check_filter(&mut self, filter: &MessageFilter, path: &Path<'_>) {
        for (name, target) in [("from", filter.from), ("to", filter.to)] {
            if let Some(TargetSpec(Target::Nodes(nodes))) = target {
                self.check_nodes_exist(&path.field(name), nodes);
            }
        }
        self.reject_self_messages(filter, path);
        self.check_optional_count(&path.field("term"), filter.term.as_ref(), 1, MAX_TERM);
        self.check_optional_count(&path.field("nth"), filter.nth.as_ref(), 1, 1_000_000);
        self.check_optional_count(&path.field("from_nth"), filter.from_nth.as_ref(), 1, 1_000_000);
        if filter.nth.is_some() && filter.from_nth.is_some() {
            let message = "use `nth` (one message) or `from_nth` (that message and all later ones), not both";
            self.report(&path.field("from_nth"), message.to_owned());
        }
    }

    /// Rejects a filter that only matches messages from a node to itself.
    fn reject_self_messages(&mut self, filter: &MessageFilter, path: &Path<'_>) {
        let (Some(TargetSpec(from)), Some(TargetSpec(to))) = (filter.from, filter.to) else { return };
        let sender = if let Target::Nodes(node) = from {
            (node.count_ones() == 1).then(|| format!("n{}", highest_node(node)))
        } else {
            (from == Target::Leader).then(|| "the leader".to_owned())
        };
        let is_intact = self.is_intact(&path.field("from")) && self.is_intact(&path.field("to"));
        if let Some(sender) = sender.filter(|_| from == to && is_intact) {
            self.report(
                &path.field("to"),
                format!("this filter never matches: {sender} sends no messages to itself"),
            );
        }
    }

    pub(crate) fn require_election_timer(&mut self, target: TargetSpec, path: &Path<'_>) {
        if target.0 == Target::Leader {
            self.report(path, "a leader has no election timer; target a follower or a candidate".to_owned());
        }
        self.require_live_target(target, path);
    }

    pub(crate) fn require_live_target(&mut self, target: TargetSpec, path: &Path<'_>) {
        if target.0 == Target::Crashed {
            self.report(path, "this action needs a running node, so it cannot target `crashed`".to_owned());
        }
    }

    pub(crate) fn groups(&mut self, path: &Path<'_>, groups: &Groups) {
        let Groups::Named(groups) = groups else { return };
        if groups.is_empty() && self.is_intact(path) {
            self.report(path, "expected at least one group of nodes".to_owned());
        }
        let mut assigned = 0;
        for (index, group) in groups.iter().enumerate() {
            let path = path.item(index);
            self.check_nodes_exist(&path, group.0);
            if assigned & group.0 != 0 {
                let node = (assigned & group.0).trailing_zeros() + 1;
                self.report(&path, format!("the groups overlap: n{node} is in an earlier one"));
            }
            assigned |= group.0;
        }
    }

    /// Requires `for` on actions that must end, and rejects it on instantaneous ones.
    fn check_duration(&mut self, action: &Action, has_duration: bool, path: &Path<'_>) {
        let name = action.name();
        if has_duration && !action.can_end() {
            let message = format!("`{name}` is instantaneous; remove `for`");
            self.report(&path.field("for"), message);
        } else if !has_duration && action.requires_duration() && !self.field_was_removed(path, "for") {
            self.report(path, format!("`{name}` requires a duration; add `for`"));
        }
    }
}
