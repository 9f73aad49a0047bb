//! Explains which configuration a node used (§6, thesis §4.1), and where it came from.

use crate::recording::Moment;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{comma_separated, format_nodes, format_shortfall};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;

impl Explainer<'_> {
    /// Describes the nodes counted towards a quorum, such as `(votes: n1, n3)`. Also names the
    /// configuration and its source, unless all nodes are voters.
    pub(in crate::why) fn describe_tally(
        &self,
        quorum: QuorumKind,
        noun: &str,
        (node, moment): (NodeId, Moment),
        members: Membership,
        supporters: u64,
    ) -> String {
        let is_default = members == Membership::of_first(self.recording.nodes().into());
        let names = comma_separated(supporters);
        let config = || self.describe_config(node, members, moment);
        match (self.is_quorum(quorum, members, supporters), is_default) {
            (true, true) => format!("({noun}: {names})"),
            (true, false) => format!("({noun}: {names}; {})", config()),
            (false, _) if supporters == 0 => format!("with no {noun}"),
            (false, true) => {
                format!(
                    "with only {} of {} {noun} ({names})",
                    supporters.count_ones(),
                    self.recording.nodes()
                )
            }
            (false, false) => {
                format!(
                    "without a quorum ({noun}: {names}; {}; {})",
                    format_shortfall(members, supporters),
                    config()
                )
            }
        }
    }

    /// The configuration in which a node was elected, or committed, in the step that ended at this moment. A
    /// configuration that the step adopted counts only if it makes `supporters` a quorum.
    pub(in crate::why) fn deciding_config(
        &self,
        quorum: QuorumKind,
        node: NodeId,
        moment: Moment,
        supporters: u64,
    ) -> Membership {
        let members = self.counting_config(quorum, node, moment, supporters);
        self.config_before_step(node, moment)
            .filter(|_| !self.is_quorum(quorum, members, supporters))
            .unwrap_or(members)
    }

    /// Like `deciding_config`, for the commit of an index. Committing a configuration entry may activate the
    /// next configuration in the same step (§6), which does not apply to the entries up to that one.
    pub(in crate::why) fn commit_config(
        &self,
        node: NodeId,
        index: Index,
        moment: Moment,
        replica_set: u64,
    ) -> Membership {
        let before = moment.saturating_sub(1);
        let [old_commit, new_commit] =
            [before, moment].map(|moment| self.recording.state(node, moment).commit_index);
        let pending =
            self.config_entries(node, before).into_iter().find(|(entry_index, _)| *entry_index > old_commit);
        let precedes_config =
            pending.is_some_and(|(entry_index, _)| (index..=new_commit).contains(&entry_index));
        self.config_before_step(node, moment)
            .filter(|_| precedes_config)
            .unwrap_or_else(|| self.deciding_config(QuorumKind::Commit, node, moment, replica_set))
    }

    /// The node's configuration at the start of a step. `None` for a restart or an admin request, which
    /// set the configuration before any quorum is counted.
    fn config_before_step(&self, node: NodeId, moment: Moment) -> Option<Membership> {
        let before = self.recording.state(node, moment.saturating_sub(1));
        let (_, event) = self.recording.step_event(node, moment)?;
        (before.up && AdminEvent::of(event).is_none()).then_some(before.members)
    }

    /// A configuration with its source, such as `voters {n1, n2} from entry 7`.
    pub(in crate::why) fn describe_config(
        &self,
        node: NodeId,
        members: Membership,
        moment: Moment,
    ) -> String {
        let snapshot_index = self.recording.state(node, moment).covered;
        match self.config_source(node, members, moment) {
            Some(index) if index <= snapshot_index => {
                format!("{members} from its snapshot at index {snapshot_index}")
            }
            Some(index) => format!("{members} from entry {index}"),
            None if members.all_nodes() == 0 => "an empty configuration".to_owned(),
            None if self.is_initial(members) => format!("initial {members}"),
            None => members.to_string(),
        }
    }

    /// Describes the configuration in which a node is not a voter.
    pub(in crate::why) fn describe_non_voter(&self, node: NodeId, moment: Moment) -> String {
        let members = self.recording.state(node, moment).members;
        let unadopted = self.latest_config(node, Index::MAX, moment).filter(|(_, latest)| *latest != members);
        let unadopted =
            unadopted.map(|(index, latest)| format!("; it has not adopted entry {index} ({latest})"));
        let config = self.describe_config(node, members, moment);
        format!("{node} is not a voter in its own configuration: {config}{}", unadopted.unwrap_or_default())
    }

    /// The entry that a node took a configuration from. The same configuration may occur more than once.
    fn config_source(&self, node: NodeId, members: Membership, moment: Moment) -> Option<Index> {
        let configs = self.config_entries(node, moment);
        let commit_index = self.recording.state(node, moment).commit_index;
        let mut matching =
            configs.iter().rev().filter(|(_, other)| *other == members).map(|(index, _)| *index);
        matching.find(|index| *index <= commit_index || self.adopts_on_append() || !self.is_initial(members))
    }

    /// Returns true if a node began the run with this configuration.
    pub(super) fn is_initial(&self, members: Membership) -> bool {
        self.node_ids().any(|node| self.initial_config(node) == members)
    }

    pub(super) fn initial_config(&self, node: NodeId) -> Membership {
        self.recording.state(node, self.steps_of(node).next().unwrap_or(0)).members
    }

    /// The configuration entries in a node's log, including those that its snapshot covers.
    pub(in crate::why) fn config_entries(&self, node: NodeId, moment: Moment) -> Vec<(Index, Membership)> {
        let log = (1..).zip(self.recording.history(node).memory.entries_at(moment));
        log.filter_map(|(index, entry)| Some((index, Membership::from_command(entry.command?)?))).collect()
    }

    /// The last configuration entry in a node's log, up to an index.
    pub(in crate::why) fn latest_config(
        &self,
        node: NodeId,
        max_index: Index,
        moment: Moment,
    ) -> Option<(Index, Membership)> {
        self.config_entries(node, moment).into_iter().rfind(|(index, _)| *index <= max_index)
    }

    /// Explains the configuration in which a node counted a quorum in the step that ended at this moment.
    pub(in crate::why) fn explain_quorum_config(
        &mut self,
        quorum: QuorumKind,
        node: NodeId,
        moment: Moment,
        members: Membership,
        supporters: u64,
    ) {
        let before = moment.saturating_sub(1);
        self.configs_to_check.push((node, before));
        if let Some(index) = self.config_source(node, members, before) {
            self.add_config_append(node, index, before);
        }
        let state = self.recording.state(node, before);
        let configs = self.config_entries(node, before);
        let Some(&(index, latest)) = configs.last().filter(|(_, latest)| *latest != state.members) else {
            return;
        };
        let text = format!(
            "{node} is not using the latest configuration in its log, entry {index} ({latest}); \
             it has applied up to index {}",
            state.last_applied
        );
        self.add_step_line(
            Priority::SUPERSEDED_CONFIGURATION,
            node,
            moment,
            "thesis §4.1",
            (Topic::Configuration, text.clone()),
        );
        // A design that adopts configurations when it applies them may lag by one entry. A second entry
        // proves that the first is committed.
        if let [.., (previous_index, previous_config), _] = configs[..]
            && !self.is_quorum(quorum, previous_config, supporters)
            && !self.is_quorum(quorum, latest, supporters)
            && self.config_source(node, members, before).is_none_or(|source| source < previous_index)
        {
            self.add_restart(node, self.recording.trace_len(moment));
            let text = format!(
                "{text}, and neither entry {previous_index} nor entry {index} makes {} a quorum",
                format_nodes(supporters)
            );
            self.stale_config_quorum.get_or_insert((node, moment, text));
        }
    }

    /// Adds the step in which a leader appended the configuration entry that `holder` has at an index.
    pub(in crate::why) fn add_config_append(&mut self, holder: NodeId, index: Index, until: Moment) {
        let recording = self.recording;
        let Some(entry) = recording.entry(holder, index, until) else { return };
        let appended = self.node_ids().find_map(|node| {
            let mut changes =
                recording.history(node).memory.changes.iter().filter(|change| change.from <= index);
            let change =
                changes.find(|change| change.entries.get((index - change.from) as usize) == Some(&entry))?;
            let state = recording.state(node, change.moment);
            (state.role == Role::Leader && state.term == entry.term).then_some((node, change.moment))
        });
        let Some(((node, moment), members)) = appended.zip(entry.command.and_then(Membership::from_command))
        else {
            return;
        };
        let commit_index = recording.state(node, moment).commit_index;
        let pending = self.latest_config(node, index - 1, moment).filter(|(pending_index, old)| {
            let continuations = [(members.outgoing, members.voters), (0, members.outgoing)];
            *pending_index > commit_index && !continuations.contains(&(old.outgoing, old.voters))
        });
        let text = format!("{node} appends entry {index} ({members})");
        match pending.filter(|_| !recording.evidence(Property::OneChangeAtATime).is_empty()) {
            Some((pending_index, old)) => {
                let text = format!(
                    "{text} before the previous configuration, entry {pending_index} ({old}), is committed \
                     (commitIndex {commit_index})"
                );
                self.blame_step(node, moment, "thesis §4.1", (Topic::Log, text));
                self.add_config_append(node, pending_index, moment);
            }
            None => self.add_step_line(
                Priority::CONFIGURATION_ENTRY,
                node,
                moment,
                "§6",
                (Topic::Log, text + " as leader"),
            ),
        }
    }
}
