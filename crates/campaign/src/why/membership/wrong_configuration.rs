//! Finds the step since which a node's configuration does not follow from its log and snapshot (§6, §7).

use crate::recording::Moment;
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Explainer, Topic};
use crate::why::priority::Priority;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::RecordKind;

impl Explainer<'_> {
    /// Checks every configuration that the explanation depends on.
    pub(in crate::why) fn check_configurations(&mut self) {
        for (node, moment) in std::mem::take(&mut self.configs_to_check) {
            self.check_configuration(node, moment);
        }
        if let Some((node, moment, text)) = self.stale_config_quorum.take().filter(|_| !self.has_blame()) {
            self.blame_step(node, moment, "§6", (Topic::Configuration, text));
        }
    }

    /// Returns true if a follower in this run adopted a configuration as soon as it appended the entry. Other
    /// designs, such as etcd's, wait until they apply it.
    pub(super) fn adopts_on_append(&self) -> bool {
        let adopts = |node| {
            self.recording.history(node).memory.changes.iter().any(|change| {
                let [old, new] = self.states_around(node, change.moment);
                let is_new = old.up && old.members != new.members && new.role == Role::Follower;
                let config_index = || {
                    let mut configs = self.config_entries(node, change.moment).into_iter();
                    configs.find(|(_, members)| *members == new.members).map_or(0, |(index, _)| index)
                };
                is_new && !self.is_initial(new.members) && config_index() > new.commit_index
            })
        };
        *self.adopts_on_append_cache.get_or_init(|| self.node_ids().any(adopts))
    }

    /// Returns true if the node's configuration at the end of a step is wrong, whether the system
    /// adopts configurations on append or on apply.
    fn is_misconfigured(&self, node: NodeId, moment: Moment) -> bool {
        let state = self.recording.state(node, moment);
        if state.members.all_nodes() == 0 && state.covered > 0 {
            return state.up;
        }
        if !state.up || state.last_index > 0 && self.recording.entry(node, state.last_index, moment).is_none()
        {
            return false;
        }
        let configs = self.config_entries(node, moment);
        let Some(&(latest_index, latest)) = configs.last() else {
            return !self.is_initial(state.members)
                && state.members.all_nodes() != 0
                && self.adopts_on_append();
        };
        // A single voter can append, commit and compact a configuration in one step, so that no log shows it.
        if latest.voters.count_ones() == 1 && latest_index < state.covered && state.members.is_joint() {
            return false;
        }
        let compacted = configs.iter().rposition(|(index, _)| *index <= state.covered);
        let is_compacted = |i| configs[i..].iter().all(|(_, members)| *members != state.members);
        latest != state.members && (self.adopts_on_append() || compacted.is_some_and(is_compacted))
    }

    /// The step since which the node has had the wrong configuration that it has at this moment.
    fn misconfigured_since(&self, node: NodeId, moment: Moment) -> Option<Moment> {
        let members = self.recording.state(node, moment).members;
        let mut last_checked = None;
        let bad_steps = self.steps_of(node).rev().skip_while(|step| *step > moment).take_while(|step| {
            let state = self.recording.state(node, *step);
            last_checked.replace(state) == Some(state)
                || state.members == members && self.is_misconfigured(node, *step)
        });
        bad_steps.last()
    }

    /// Returns true if the node's configuration at this moment is wrong, and blames the step that made it so.
    pub(in crate::why) fn check_configuration(&mut self, node: NodeId, moment: Moment) -> bool {
        let Some(since) = self.misconfigured_since(node, moment) else { return false };
        let Some((pos, event)) = self.recording.step_event(node, since) else { return false };
        if self.lines_of(event.step).any(|ranked| ranked.line.broken) {
            return true;
        }
        let state = self.recording.state(node, since);
        let latest = self.latest_config(node, Index::MAX, since);
        let instead_note = latest.map_or(" instead of the initial one".to_owned(), |(index, members)| {
            self.add_config_append(node, index, since);
            format!(" instead of entry {index} ({members})")
        });
        let config = config_text(state.members);
        let text = format!("{node} uses {config}{instead_note}{}", self.describe_trigger(node, since));
        let origin = self.snapshot_origin(node, state.covered, self.recording.trace_len(since));
        match origin.filter(|_| self.is_from_snapshot(node, since)) {
            Some(origin) => {
                self.add_line(Priority::WRONG_CONFIGURATION, pos, "§7", (Topic::Configuration, text));
                let text = format!(
                    "{} takes a snapshot at index {} that yields {config}{instead_note}",
                    self.record(origin).node,
                    state.covered
                );
                self.blame_at(origin, "§7", (Topic::Snapshot, text));
            }
            None => self.blame_at(pos, "§6", (Topic::Configuration, text)),
        }
        true
    }

    /// Returns true if the node's snapshot supplied the configuration that it has after a step.
    fn is_from_snapshot(&self, node: NodeId, moment: Moment) -> bool {
        let [old, new] = self.states_around(node, moment);
        let is_restart = !old.up || old.life != new.life;
        let is_overridden =
            self.latest_config(node, Index::MAX, moment).is_some_and(|(index, _)| index > new.covered);
        if new.covered == 0 || is_overridden {
            return false;
        }
        let metadata = self.recording.snapshot_metadata(node, new.covered).unwrap_or_default();
        if let Some(stored) = Membership::from_bytes(metadata) {
            return stored == new.members;
        }
        // The format is unknown. The snapshot is the source unless ignoring it gives the same result.
        let without_snapshot = if is_restart { self.initial_config(node) } else { old.members };
        metadata.is_empty() && new.members.all_nodes() == 0
            || new.members != without_snapshot && (is_restart || old.covered != new.covered)
    }

    /// The state of a node before and after a step. Other moments pass while a step waits for its disk.
    fn states_around(&self, node: NodeId, moment: Moment) -> [NodeState; 2] {
        let before = self
            .recording
            .step_event(node, moment)
            .map_or(moment, |(pos, _)| self.recording.moment_before(pos));
        [before, moment].map(|at| self.recording.state(node, at))
    }

    /// The position at which the snapshot that a node has was taken, by this node or another.
    fn snapshot_origin(&self, node: NodeId, index: Index, until: usize) -> Option<usize> {
        let (pos, write) = self.records(0, until).rfind(|(_, record)| {
            record.node == node
                && record.what == RecordKind::WroteSnapshot
                && record.event().log_index() == index
        })?;
        match self.recording.trace().step_start(write.step)? {
            (arrival, event) if event.what == RecordKind::Received(Kind::InstallSnapshot) => {
                self.snapshot_origin(event.peer, index, arrival)
            }
            _ => Some(pos),
        }
    }
}

fn config_text(members: Membership) -> String {
    if members.all_nodes() == 0 { "an empty configuration".to_owned() } else { members.to_string() }
}
