//! Finds the step in which a node's cluster configuration stopped matching the node's log and
//! snapshot (§6, §7).

use crate::recording::FrameIndex;
use crate::recording::node_history::NodeState;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::priority::Priority;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::RecordKind;

impl Explainer<'_> {
    /// For every node whose cluster configuration affected the failure, checks that the configuration
    /// matches the node's log and snapshot.
    pub(in crate::why) fn check_configurations(&mut self) {
        for (node, frame) in std::mem::take(&mut self.configs_to_check) {
            self.check_configuration(node, frame);
        }
        if let Some((node, frame, text)) = self.stale_config_step.take().filter(|_| !self.has_blamed_step()) {
            self.blame_step(node, frame, "§6", (LineTopic::Configuration, text));
        }
    }

    /// Returns true if some follower in this run adopted a configuration as soon as the entry was
    /// appended, before the entry was committed. Some implementations, such as etcd, instead wait until
    /// the entry is applied.
    pub(super) fn adopts_config_on_append(&self) -> bool {
        let has_adopted_on_append = |node| {
            self.recording.history(node).memory.changes.iter().any(|log_change| {
                let [old_state, new_state] = self.states_around_step(node, log_change.frame);
                let follower_changed_config = old_state.up
                    && old_state.members != new_state.members
                    && new_state.role == Role::Follower;
                let config_index = || {
                    let mut configs = self.config_entries(node, log_change.frame).into_iter();
                    configs.find(|(_, members)| *members == new_state.members).map_or(0, |(index, _)| index)
                };
                follower_changed_config
                    && !self.is_initial_config(new_state.members)
                    && config_index() > new_state.commit_index
            })
        };
        *self.cached_adopts_on_append.get_or_init(|| self.node_ids().any(has_adopted_on_append))
    }

    /// Returns true if `node`'s snapshot may cover a later configuration entry than the recording shows. A sole voter can
    /// append, commit and compact such an entry within one step, and logs are recorded only between steps.
    pub(super) fn may_have_unrecorded_config(&self, node: NodeId, frame: FrameIndex) -> bool {
        let latest_index = self.latest_config(node, Index::MAX, frame).map_or(0, |(index, _)| index);
        let later_indexes = latest_index..self.recording.state(node, frame).covered;
        let hides_config = |[before, after]: [NodeState; 2]| {
            after.role == Role::Leader
                && (before.life, before.up) == (after.life, true)
                && before.members != after.members
                && after.covered > before.last_index
                && later_indexes.contains(&before.last_index)
        };
        self.node_ids().any(|leader| {
            let frames = self.recording.history(leader).frames.windows(2);
            let mut snapshots = frames.filter(|pair| pair[1].1.covered > pair[0].1.covered.max(latest_index));
            snapshots.any(|pair| hides_config(self.states_around_step(leader, pair[1].0)))
        })
    }

    /// Returns true if `node`'s cluster configuration at `frame` contradicts the node's log and
    /// snapshot. Allows both for implementations that adopt a configuration on append and for those
    /// that adopt it on apply.
    fn is_misconfigured(&self, node: NodeId, frame: FrameIndex) -> bool {
        let state = self.recording.state(node, frame);
        if state.members.all_nodes() == 0 && state.covered > 0 {
            return state.up;
        }
        if !state.up || state.last_index > 0 && self.recording.entry(node, state.last_index, frame).is_none()
        {
            return false;
        }
        let configs = self.config_entries(node, frame);
        let Some(&(_, newest_config)) = configs.last() else {
            return !self.is_initial_config(state.members)
                && state.members.all_nodes() != 0
                && self.adopts_config_on_append()
                && !self.may_have_unrecorded_config(node, frame);
        };
        let snapshot_config_position = configs.iter().rposition(|(index, _)| *index <= state.covered);
        let config_predates_snapshot = |i| configs[i..].iter().all(|(_, members)| *members != state.members);
        newest_config != state.members
            && (self.adopts_config_on_append()
                || snapshot_config_position.is_some_and(config_predates_snapshot))
            && !self.may_have_unrecorded_config(node, frame)
    }

    /// If `node`'s cluster configuration at `frame` is wrong, returns the end of the step in which
    /// that configuration first became wrong.
    fn misconfigured_since(&self, node: NodeId, frame: FrameIndex) -> Option<FrameIndex> {
        let members = self.recording.state(node, frame).members;
        let mut last_checked_state = None;
        let misconfigured_frames =
            self.step_end_frames(node).rev().skip_while(|step_end| *step_end > frame).take_while(
                |step_end| {
                    let state = self.recording.state(node, *step_end);
                    last_checked_state.replace(state) == Some(state)
                        || state.members == members && self.is_misconfigured(node, *step_end)
                },
            );
        misconfigured_frames.last()
    }

    /// If `node`'s cluster configuration at `frame` contradicts the node's log and snapshot, blames
    /// the step that introduced the error and returns true.
    pub(in crate::why) fn check_configuration(&mut self, node: NodeId, frame: FrameIndex) -> bool {
        let Some(wrong_since) = self.misconfigured_since(node, frame) else { return false };
        let Some((pos, event)) = self.recording.step_event(node, wrong_since) else { return false };
        if self.lines_of_step(event.step).any(|ranked_line| ranked_line.line.broken) {
            return true;
        }
        let state = self.recording.state(node, wrong_since);
        let newest_config = self.latest_config(node, Index::MAX, wrong_since);
        let expected_config_clause =
            newest_config.map_or(" instead of the initial one".to_owned(), |(index, members)| {
                self.add_config_append_line(node, index, wrong_since);
                format!(" instead of entry {index} ({members})")
            });
        let config_name = format_config(state.members);
        let text = format!(
            "{node} uses {config_name}{expected_config_clause}{}",
            self.describe_trigger(node, wrong_since)
        );
        let origin_pos = self.snapshot_origin_pos(node, state.covered, self.recording.trace_len(wrong_since));
        match origin_pos.filter(|_| self.is_config_from_snapshot(node, wrong_since)) {
            Some(origin_pos) => {
                self.add_line(Priority::WRONG_CONFIGURATION, pos, "§7", (LineTopic::Configuration, text));
                let author = self.record_at(origin_pos).node;
                let later_entry = self
                    .latest_config(author, Index::MAX, self.recording.frame_after(origin_pos))
                    .filter(|(index, members)| *index > state.covered && *members == state.members)
                    .map(|(index, _)| format!(", the configuration of its later entry {index},"))
                    .unwrap_or_default();
                let text = format!(
                    "{author} takes a snapshot at index {} that yields {config_name}{later_entry}{expected_config_clause}",
                    state.covered
                );
                self.blame_record(origin_pos, "§7", (LineTopic::Snapshot, text));
            }
            None if event.what == RecordKind::Received(Kind::InstallSnapshot)
                && newest_config.is_none_or(|(index, _)| index <= state.covered)
                && !self.shows_snapshot_config(state.covered) =>
            {
                let text =
                    format!("{text}; either this is wrong, or {} sent a wrong configuration", event.peer);
                self.add_line(Priority::UNATTRIBUTED_VIOLATION, pos, "§7", (LineTopic::Configuration, text));
            }
            None => self.blame_record(pos, "§6", (LineTopic::Configuration, text)),
        }
        true
    }

    fn shows_snapshot_config(&self, index: Index) -> bool {
        self.node_ids().any(|node| {
            self.recording.snapshot_metadata(node, index).and_then(Membership::from_bytes).is_some()
        })
    }

    /// Returns true if `node`'s cluster configuration at `frame` came from the node's snapshot rather
    /// than from a log entry.
    fn is_config_from_snapshot(&self, node: NodeId, frame: FrameIndex) -> bool {
        let [old_state, new_state] = self.states_around_step(node, frame);
        let is_restart = !old_state.up || old_state.life != new_state.life;
        let has_newer_config_entry =
            self.latest_config(node, Index::MAX, frame).is_some_and(|(index, _)| index > new_state.covered);
        if new_state.covered == 0 || has_newer_config_entry {
            return false;
        }
        let metadata = self.recording.snapshot_metadata(node, new_state.covered).unwrap_or_default();
        if let Some(snapshot_config) = Membership::from_bytes(metadata) {
            return snapshot_config == new_state.members;
        }
        // The snapshot metadata is in an unknown format. Assume that the snapshot supplied the
        // configuration, unless the node would have the same configuration without the snapshot.
        let config_without_snapshot = if is_restart { self.initial_config(node) } else { old_state.members };
        metadata.is_empty() && new_state.members.all_nodes() == 0
            || new_state.members != config_without_snapshot
                && (is_restart || old_state.covered != new_state.covered)
    }

    /// Returns `node`'s state before and after the step that ended at `frame`. The step may have begun
    /// several frames earlier, because other nodes keep running while it waits for an fsync.
    fn states_around_step(&self, node: NodeId, frame: FrameIndex) -> [NodeState; 2] {
        let frame_before_step =
            self.recording.step_event(node, frame).map_or(frame, |(pos, _)| self.recording.frame_before(pos));
        [frame_before_step, frame].map(|state_frame| self.recording.state(node, state_frame))
    }

    /// Returns the trace position at which `node`'s snapshot at `index` was originally taken. Follows
    /// InstallSnapshot messages back to the node that took the snapshot.
    fn snapshot_origin_pos(&self, node: NodeId, index: Index, end_pos: usize) -> Option<usize> {
        let (pos, write_record) = self.records(0, end_pos).rfind(|(_, record)| {
            record.node == node
                && record.what == RecordKind::WroteSnapshot
                && record.event().log_index() == index
        })?;
        match self.recording.trace().step_start(write_record.step)? {
            (arrival_pos, event) if event.what == RecordKind::Received(Kind::InstallSnapshot) => {
                self.snapshot_origin_pos(event.peer, index, arrival_pos)
            }
            _ => Some(pos),
        }
    }
}

fn format_config(members: Membership) -> String {
    if members.all_nodes() == 0 { "an empty configuration".to_owned() } else { members.to_string() }
}
