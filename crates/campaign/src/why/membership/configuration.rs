//! Explains which cluster configuration a node used (§6, thesis §4.1), and whether that
//! configuration came from a log entry, a snapshot or the initial setup.

use crate::recording::FrameIndex;
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{After, Before};
use crate::why::facts::{State, say};
use crate::why::format::{format_node_list, format_nodes, format_quorum_shortfall};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::trace::RecordKind;

impl Explainer<'_> {
    /// Describes the nodes counted towards a quorum, such as `(votes: n1, n3)`. Unless every node is a
    /// voter, the text also names the cluster configuration and the entry or snapshot that supplied it.
    pub(in crate::why) fn describe_quorum_tally(
        &self,
        quorum_kind: QuorumKind,
        tally_label: &str,
        (node, frame): (NodeId, FrameIndex),
        members: Membership,
        counted_nodes: u64,
    ) -> String {
        let all_are_voters = members == Membership::with_first_voters(self.recording.nodes().into());
        let counted_names = format_node_list(counted_nodes);
        let config_text = || self.describe_config(node, members, frame);
        match (self.is_quorum(quorum_kind, members, counted_nodes), all_are_voters) {
            (true, true) => format!("({tally_label}: {counted_names})"),
            (true, false) => format!("({tally_label}: {counted_names}; {})", config_text()),
            (false, _) if counted_nodes == 0 => format!("with no {tally_label}"),
            (false, true) => {
                format!(
                    "with only {} of {} {tally_label} ({counted_names})",
                    counted_nodes.count_ones(),
                    self.recording.nodes()
                )
            }
            (false, false) => {
                format!(
                    "without a quorum ({tally_label}: {counted_names}; {}; {})",
                    format_quorum_shortfall(members, counted_nodes),
                    config_text()
                )
            }
        }
    }

    /// Returns the cluster configuration under which `node` won an election or committed an entry, in
    /// the step that ended at `frame`. A configuration adopted during that step is returned only if
    /// the nodes in `counted_nodes` form a quorum in it.
    pub(in crate::why) fn config_used_for_quorum(
        &self,
        quorum_kind: QuorumKind,
        node: NodeId,
        frame: FrameIndex,
        counted_nodes: u64,
    ) -> Membership {
        let members = self.config_for_counting_quorum(quorum_kind, node, frame, counted_nodes);
        self.config_before_step(node, frame)
            .filter(|_| !self.is_quorum(quorum_kind, members, counted_nodes))
            .unwrap_or(members)
    }

    /// Returns the cluster configuration under which `node` committed `index`, in the step that ended
    /// at `frame`. Committing a configuration entry can activate the next configuration within the
    /// same step (§6), but entries up to the committed configuration entry still need a quorum of the
    /// earlier configuration.
    pub(in crate::why) fn config_for_commit(
        &self,
        node: NodeId,
        index: Index,
        frame: FrameIndex,
        replica_mask: u64,
    ) -> Membership {
        let previous_frame = frame.saturating_sub(1);
        let [old_commit_index, new_commit_index] =
            [previous_frame, frame].map(|frame| self.recording.state(node, frame).commit_index);
        let pending_config = self
            .config_entries(node, previous_frame)
            .into_iter()
            .find(|(entry_index, _)| *entry_index > old_commit_index);
        let commits_config_entry =
            pending_config.is_some_and(|(entry_index, _)| (index..=new_commit_index).contains(&entry_index));
        self.config_before_step(node, frame)
            .filter(|_| commits_config_entry)
            .unwrap_or_else(|| self.config_used_for_quorum(QuorumKind::Commit, node, frame, replica_mask))
    }

    /// Returns `node`'s cluster configuration just before the step that ended at `frame`. Returns
    /// `None` if the step is a restart or an admin request, because those set the configuration before
    /// any quorum is counted.
    fn config_before_step(&self, node: NodeId, frame: FrameIndex) -> Option<Membership> {
        let state_before = self.recording.state(node, frame.saturating_sub(1));
        let (_, event) = self.recording.step_event(node, frame)?;
        (state_before.up && AdminEvent::from_record(event).is_none()).then_some(state_before.members)
    }

    /// Formats a cluster configuration together with the entry or snapshot that supplied it, such as
    /// `voters {n1, n2} from entry 7`.
    pub(in crate::why) fn describe_config(
        &self,
        node: NodeId,
        members: Membership,
        frame: FrameIndex,
    ) -> String {
        let snapshot_index = self.recording.state(node, frame).covered;
        // A snapshot holds only the last of the configurations that it covers.
        let in_snapshot = self.latest_config(node, snapshot_index, frame);
        match self.config_source_index(node, members, frame) {
            Some(index) if in_snapshot == Some((index, members)) => {
                format!("{members} from its snapshot at index {snapshot_index}")
            }
            Some(index) => format!("{members} from entry {index}"),
            None if members.all_nodes() == 0 => "an empty configuration".to_owned(),
            None if self.is_initial_config(members) => format!("initial {members}"),
            None => members.to_string(),
        }
    }

    /// Returns a sentence saying that `node` is not a voter in its own cluster configuration, and
    /// naming any newer configuration entry that the node has not adopted.
    pub(in crate::why) fn describe_non_voter(&self, node: NodeId, frame: FrameIndex) -> String {
        let members = self.recording.state(node, frame).members;
        let unadopted_config = self
            .latest_config(node, Index::MAX, frame)
            .filter(|(_, newest_config)| *newest_config != members);
        let unadopted_clause = unadopted_config
            .map(|(index, newest_config)| format!("; it has not adopted entry {index} ({newest_config})"));
        let config_text = self.describe_config(node, members, frame);
        format!(
            "{node} is not a voter in its own configuration: {config_text}{}",
            unadopted_clause.unwrap_or_default()
        )
    }

    /// Returns the index of the log entry from which `node` took the configuration `members`. If
    /// several entries hold that configuration, returns the latest one that the node can have adopted.
    fn config_source_index(&self, node: NodeId, members: Membership, frame: FrameIndex) -> Option<Index> {
        let configs = self.config_entries(node, frame);
        let commit_index = self.recording.state(node, frame).commit_index;
        let mut matching_indexes = configs
            .iter()
            .rev()
            .filter(|(_, other_config)| *other_config == members)
            .map(|(index, _)| *index);
        matching_indexes.find(|index| {
            *index <= commit_index || self.adopts_config_on_append() || !self.is_initial_config(members)
        })
    }

    /// Returns true if some node started the run with `members` as its cluster configuration.
    pub(super) fn is_initial_config(&self, members: Membership) -> bool {
        self.node_ids().any(|node| self.initial_config(node) == members)
    }

    pub(super) fn initial_config(&self, node: NodeId) -> Membership {
        self.recording.state(node, self.step_end_frames(node).next().unwrap_or(0)).members
    }

    /// The configuration entries in a node's log, including those that its snapshot covers.
    pub(in crate::why) fn config_entries(&self, node: NodeId, frame: FrameIndex) -> Vec<(Index, Membership)> {
        let log = (1..).zip(self.recording.history(node).memory.entries_at(frame));
        log.filter_map(|(index, entry)| Some((index, Membership::from_command(entry.command?)?))).collect()
    }

    /// Returns the last configuration entry at or below `max_index` in `node`'s log, with the entry's
    /// index.
    pub(in crate::why) fn latest_config(
        &self,
        node: NodeId,
        max_index: Index,
        frame: FrameIndex,
    ) -> Option<(Index, Membership)> {
        self.config_entries(node, frame).into_iter().rfind(|(index, _)| *index <= max_index)
    }

    /// Explains the cluster configuration under which `node` counted a quorum in the step that ended at
    /// `frame`: where the configuration came from, and whether the node's log held a newer one.
    pub(in crate::why) fn explain_quorum_config(
        &mut self,
        quorum_kind: QuorumKind,
        node: NodeId,
        frame: FrameIndex,
        members: Membership,
        counted_nodes: u64,
    ) {
        let previous_frame = frame.saturating_sub(1);
        self.configs_to_check.push((node, previous_frame));
        if let Some(index) = self.config_source_index(node, members, previous_frame) {
            self.add_config_append_line(node, index, previous_frame);
        }
        let state = self.recording.state(node, previous_frame);
        let configs = self.config_entries(node, previous_frame);
        let Some(&(index, newest_config)) = configs.last().filter(|(_, newest_config)| {
            *newest_config != state.members && !self.may_have_unrecorded_config(node, previous_frame)
        }) else {
            return;
        };
        let text = format!(
            "{node} is not using the latest configuration in its log, entry {index} ({newest_config}); \
             it has applied up to index {}",
            state.last_applied
        );
        self.add_step_line(
            Priority::OUTDATED_CONFIGURATION,
            node,
            frame,
            "thesis §4.1",
            (LineTopic::Configuration, text.clone()),
        );
        // An implementation that adopts a configuration on apply may legally lag one configuration entry
        // behind its log, but not two: a leader appends a configuration entry only after the previous one
        // is committed.
        if let [.., (previous_index, previous_config), _] = configs[..]
            && !self.is_quorum(quorum_kind, previous_config, counted_nodes)
            && !self.is_quorum(quorum_kind, newest_config, counted_nodes)
            && self
                .config_source_index(node, members, previous_frame)
                .is_none_or(|source_index| source_index < previous_index)
        {
            self.add_restart_line(node, self.recording.trace_len(frame));
            let text = format!(
                "{text}, and neither entry {previous_index} nor entry {index} makes {} a quorum",
                format_nodes(counted_nodes)
            );
            self.stale_config_step.get_or_insert((node, frame, text));
        }
    }

    /// Adds a line for the last step before trace position `end_pos` in which `node` truncated a configuration entry,
    /// unless it has restarted since.
    pub(in crate::why) fn show_config_rollback(&mut self, node: NodeId, end_pos: usize) {
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, end_pos).unwrap_or(0);
        let truncations = self
            .records(start_pos, end_pos)
            .filter(|(_, record)| (record.node, record.what) == (node, RecordKind::Truncated));
        let rollback = truncations.rev().find_map(|(_, truncation)| {
            let (pos, event) = self.recording.trace().step_start(truncation.step)?;
            let (before, after) =
                (self.recording.frame_before(pos), self.finished_step_end(event.step, node)?);
            let (index, members) = self.latest_config(node, Index::MAX, before)?;
            let entry = self.recording.entry(node, index, before);
            (self.recording.entry(node, index, after) != entry).then(|| {
                let text = say!(
                    "{node} deletes {}, the configuration {members},{}; it then uses {}",
                    Before(State::Entry(index, entry)),
                    self.fields.format_trigger(event),
                    After(State::Members(self.recording.state(node, after).members))
                );
                (pos, text)
            })
        });
        if let Some((pos, text)) = rollback {
            self.add_line(Priority::LAST_WRITE, pos, "§6", text);
        }
    }

    /// Adds an explanation line for the step in which a leader created the configuration entry that
    /// `log_owner` holds at `index`.
    pub(in crate::why) fn add_config_append_line(
        &mut self,
        log_owner: NodeId,
        index: Index,
        until_frame: FrameIndex,
    ) {
        let recording = self.recording;
        let Some(entry) = recording.entry(log_owner, index, until_frame) else { return };
        let leader_append = self.node_ids().find_map(|node| {
            let mut log_changes =
                recording.history(node).memory.changes.iter().filter(|log_change| log_change.from <= index);
            let log_change = log_changes.find(|log_change| {
                log_change.entries.get((index - log_change.from) as usize) == Some(&entry)
            })?;
            let state = recording.state(node, log_change.frame);
            (state.role == Role::Leader && state.term == entry.term).then_some((node, log_change.frame))
        });
        let Some(((node, frame), members)) =
            leader_append.zip(entry.command.and_then(Membership::from_command))
        else {
            return;
        };
        let commit_index = recording.state(node, frame).commit_index;
        let pending_config =
            self.latest_config(node, index - 1, frame).filter(|(pending_index, old_config)| {
                let joint_change_phases = [(members.outgoing, members.voters), (0, members.outgoing)];
                *pending_index > commit_index
                    && !joint_change_phases.contains(&(old_config.outgoing, old_config.voters))
            });
        let text = format!("{node} appends entry {index} ({members})");
        match pending_config.filter(|_| !recording.evidence(Property::OneChangeAtATime).is_empty()) {
            Some((pending_index, old_config)) => {
                let text = format!(
                    "{text} before the previous configuration, entry {pending_index} ({old_config}), is committed \
                     (commitIndex {commit_index})"
                );
                self.blame_step(node, frame, "thesis §4.1", (LineTopic::Log, text));
                self.add_config_append_line(node, pending_index, frame);
            }
            None => self.add_step_line(
                Priority::CONFIG_ENTRY_APPENDED,
                node,
                frame,
                "§6",
                (LineTopic::Log, text + " as leader"),
            ),
        }
    }
}
