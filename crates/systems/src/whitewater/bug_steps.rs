//! Finds the simulation steps in which a planted bug changes a node's behavior. Tests compare
//! these steps with the step that a failure explanation blames.
//!
//! A faulty driver reports such steps itself, in `effects`, but a replaced Raft rule cannot. So two
//! shadow copies of the node handle the same events, one with the buggy rules and one with the
//! correct rules. If their effects or state differ in a step, the bug was triggered in that step.
//! Both copies then continue from the state of the buggy copy.

use crate::whitewater::members::{
    decode_members, encode_members, snapshot_members, to_membership, to_node_set,
};
use crate::whitewater::{Driver, Server, Wire};
use std::hash::Hash;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Index};
use whitewater_raft::effects::{Effects as NodeEffects, Reason, Record, Timer as NodeTimer};
use whitewater_raft::log::Log;
use whitewater_raft::members::Members;
use whitewater_raft::message::{Body, Extension, Message};
use whitewater_raft::node::{Node, Refused};
use whitewater_raft::rules::Rules;
use whitewater_raft::types as raft;
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::Event;

/// The steps in which the planted bug is disabled.
#[derive(Clone, Copy, Debug)]
pub(super) struct BugDisabledSteps {
    /// The planted bug is disabled in every simulation step with a higher number than this.
    pub(super) after_step: u64,
    /// The planted bug is disabled in the simulation step with this number.
    pub(super) in_step: u64,
}

impl Default for BugDisabledSteps {
    fn default() -> Self {
        Self { after_step: u64::MAX, in_step: u64::MAX }
    }
}

impl BugDisabledSteps {
    pub(super) fn disables_bug_in(self, step: u32) -> bool {
        let step = u64::from(step);
        step > self.after_step || step == self.in_step
    }
}

/// The planted bug and two extra copies of the Raft node, one with the bug and one without. Both handle
/// the same events as the real node, and a difference between them shows that the bug was triggered.
#[derive(Debug)]
pub(super) struct ShadowNodes {
    disabled_steps: BugDisabledSteps,
    rules: Rules<Command>,
    driver: Driver,
    buggy_node: Node<Command>,
    correct_node: Node<Command>,
}

impl ShadowNodes {
    /// Creates both shadow copies from `correct_node`, a node that must have been started with the
    /// correct rules, because some rules apply only at startup.
    pub(super) fn new(
        disabled_steps: BugDisabledSteps,
        (rules, driver): (Rules<Command>, Driver),
        mut correct_node: Node<Command>,
    ) -> Box<Self> {
        correct_node.mark_log_seen();
        Box::new(Self { disabled_steps, rules, driver, buggy_node: correct_node.clone(), correct_node })
    }

    /// Initializes the buggy copy from `node`, whose startup may already have triggered the bug.
    pub(super) fn with_buggy_node(mut self: Box<Self>, node: &Node<Command>) -> Box<Self> {
        self.buggy_node = node.clone();
        self.buggy_node.mark_log_seen();
        self.buggy_node.set_rules(self.rules);
        self
    }
}

fn with_correct_rules(node: &Node<Command>) -> Node<Command> {
    let mut correct_node = node.clone();
    correct_node.set_rules(Rules::PAPER);
    correct_node
}

impl Server {
    /// Reports this step as affected by the planted bug if the buggy and correct nodes handle `event`
    /// differently.
    #[cold]
    pub(super) fn detect_bug_on_event(&mut self, event: &Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let members = received_snapshot(event).and_then(|snapshot| snapshot_members(&snapshot, effects));
        let hasher = EffectHasher::new(members, self.driver_state.options.chunks_per_snapshot);
        self.compare_shadow_nodes(effects, |server, node, is_buggy_node| {
            let to_durable_index = |synced_index| {
                if is_buggy_node { server.assumed_durable_index(synced_index) } else { synced_index }
            };
            server.step_shadow_node(node, event, to_durable_index, hasher)
        });
    }

    /// Marks the planted bug as triggered if the buggy and correct nodes handle a leadership transfer
    /// request differently.
    #[cold]
    pub(super) fn detect_bug_on_transfer(&mut self, to: raft::NodeId, effects: &mut Effects<'_, Self>) {
        self.compare_shadow_nodes(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.chunks_per_snapshot);
            let result = node.transfer(to, &mut hasher);
            hasher.hash_effect("result", result);
            hasher.hash
        });
    }

    /// Marks the planted bug as triggered if the buggy and correct nodes handle a membership change
    /// request differently.
    #[cold]
    pub(super) fn detect_bug_on_membership_change(
        &mut self,
        target: Membership,
        effects: &mut Effects<'_, Self>,
    ) {
        self.compare_shadow_nodes(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.chunks_per_snapshot);
            let result =
                node.change_members(to_node_set(target.voters), to_node_set(target.learners), &mut hasher);
            hasher.hash_effect("result", result.map(|index| (index, is_membership_committed(node, target))));
            hasher.hash
        });
    }

    /// Marks the planted bug as triggered if the buggy and correct nodes start a ReadIndex differently.
    #[cold]
    pub(super) fn detect_bug_on_read(&mut self, token: u64, effects: &mut Effects<'_, Self>) {
        self.compare_shadow_nodes(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.chunks_per_snapshot);
            _ = node.read(token, &mut hasher);
            hasher.hash
        });
    }

    /// Marks the planted bug as triggered if the buggy and correct nodes take a snapshot differently.
    #[cold]
    pub(super) fn detect_bug_on_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compare_shadow_nodes(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.chunks_per_snapshot);
            node.compact(&mut hasher);
            hasher.hash
        });
    }

    /// Runs `run_step` on both shadow nodes, and marks the planted bug as triggered if the results
    /// differ. `run_step` returns a hash of the node's effects, and its last argument is true for the
    /// buggy node. In the steps listed in [`BugDisabledSteps`], the real node and its driver run without the
    /// bug.
    fn compare_shadow_nodes(
        &mut self,
        effects: &mut Effects<'_, Self>,
        run_step: impl Fn(&Self, &mut Node<Command>, bool) -> u64,
    ) {
        let Some(mut shadow_nodes) = self.shadow_nodes.take() else { return };
        let is_bug_disabled = shadow_nodes.disabled_steps.disables_bug_in(effects.step());
        let (rules, driver) = if is_bug_disabled {
            (Rules::PAPER, Driver::Honest)
        } else {
            (shadow_nodes.rules, shadow_nodes.driver)
        };
        self.node.set_rules(rules);
        self.driver_state.driver = driver;
        shadow_nodes.buggy_node.set_rules(rules);
        if self.driver_state.faulty_driver_state.has_write_failed {
            effects.mark_bug_triggered();
        }
        let (buggy_node, correct_node) = (&mut shadow_nodes.buggy_node, &mut shadow_nodes.correct_node);
        buggy_node.set_clock(effects.clock());
        correct_node.set_clock(effects.clock());
        let old_match_indexes = Vec::from_iter(match_indexes(buggy_node));
        let buggy_effects_hash = run_step(self, buggy_node, true);
        let correct_effects_hash = run_step(self, correct_node, false);
        let has_state_diverged =
            role_and_persistent_state(buggy_node) != role_and_persistent_state(correct_node);
        // A matchIndex that is too high may have no effect until a later step. It counts in the step that sets it.
        let overstates_match_index = match_indexes(buggy_node).any(|(peer, index)| {
            !old_match_indexes.contains(&(peer, index))
                && correct_node.progress(peer).is_some_and(|correct| index > correct.match_index)
        });
        if buggy_effects_hash != correct_effects_hash
            || has_state_diverged
            || overstates_match_index
            || buggy_node.commit_index() != correct_node.commit_index()
        {
            effects.mark_bug_triggered();
        }
        // Reset the correct node only if its role, hard state, membership or log differs. Otherwise
        // each node keeps its own vote tally, commit index and replication progress, so that a later
        // difference caused by those also counts as triggering the bug.
        if has_state_diverged {
            shadow_nodes.correct_node = with_correct_rules(buggy_node);
        }
        self.shadow_nodes = Some(shadow_nodes);
    }

    /// Passes an event to a shadow copy of the node. Returns a hash of the effects that it produces.
    fn step_shadow_node(
        &self,
        node: &mut Node<Command>,
        event: &Event<'_, Wire>,
        to_durable_index: impl Fn(Index) -> Index,
        mut hasher: EffectHasher,
    ) -> u64 {
        match event {
            Event::Timer(Timer::Election) => node.election_timeout(&mut hasher),
            Event::Timer(Timer::Interval) => node.heartbeat_timeout(&mut hasher),
            Event::Message { from, message } => {
                node.receive(raft::NodeId(from.0), message.as_message(), &mut hasher);
            }
            Event::Request { command, read_only: true } if self.uses_read_index => {
                let result = node.read(command.word(), &mut hasher);
                hasher.hash_effect("result", result);
            }
            Event::Request { command, .. } if self.is_command_in_flight(*command) => {}
            Event::Request { command, .. } => {
                let result = node.request(*command, &mut hasher);
                hasher.hash_effect("result", result);
            }
            Event::Durable(synced_index) => node.durable(to_durable_index(*synced_index), &mut hasher),
            Event::DiskFailed => {}
        }
        hasher.hash_effect(
            "committed",
            self.pending_membership.map(|target| is_membership_committed(node, target)),
        );
        hasher.hash
    }
}

/// Returns true if the node's committed membership is `target`, in which case the driver reports
/// the membership change as complete.
fn is_membership_committed(node: &Node<Command>, target: Membership) -> bool {
    node.committed_members().map(to_membership) == Some(target)
}

/// A node's role and persistent state. The buggy and the correct copy of a node must agree on these for
/// their next steps to be comparable.
fn role_and_persistent_state(node: &Node<Command>) -> (raft::Role, raft::HardState, Members, &Log<Command>) {
    (node.role(), node.hard_state(), node.state().members, node.log())
}

/// Each peer of a leader, with its matchIndex.
fn match_indexes(node: &Node<Command>) -> impl Iterator<Item = (raft::NodeId, Index)> {
    let peers = node.state().voters.iter();
    peers.filter_map(|peer| Some((*peer, node.progress(*peer)?.match_index)))
}

/// The snapshot carried by the event's message, if any.
fn received_snapshot(event: &Event<'_, Wire>) -> Option<raft::Snapshot> {
    let Event::Message { message, .. } = event else { return None };
    match message.as_message().body {
        Body::InstallSnapshot(snapshot) | Body::Extension(Extension::Piece { snapshot, .. }) => {
            Some(snapshot)
        }
        Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::AppendEntries { .. }
        | Body::AppendEntriesReply(_)
        | Body::Extension(_) => None,
    }
}

/// Hashes a node's effects, in order, instead of executing them.
#[derive(Clone, Copy)]
pub(super) struct EffectHasher {
    hash: u64,
    /// The membership in the snapshot that the node is receiving or starting from, if any.
    snapshot_members: Option<Members>,
    /// Number of chunks per snapshot.
    chunk_count: u32,
}

impl EffectHasher {
    pub(super) fn new(snapshot_members: Option<Members>, chunk_count: u32) -> Self {
        Self { hash: 0, snapshot_members, chunk_count }
    }

    /// The name separates different effects that have equal arguments.
    fn hash_effect(&mut self, name: &str, arguments: impl Hash) {
        self.hash = fingerprint(&(self.hash, name, arguments));
    }
}

impl NodeEffects<Command> for EffectHasher {
    fn write(&mut self, record: Record<'_, Command>) {
        self.hash_effect("write", record);
    }

    fn sync(&mut self) {
        self.hash_effect("sync", ());
    }

    fn sync_async(&mut self, synced_index: Index) {
        self.hash_effect("sync_async", synced_index);
    }

    fn send(&mut self, to: raft::NodeId, message: Message<'_, Command>) {
        self.hash_effect("send", (to, message));
    }

    fn set_timer(&mut self, timer: NodeTimer, reason: Reason) {
        self.hash_effect("set_timer", (timer, reason));
    }

    fn cancel_timer(&mut self, timer: NodeTimer) {
        self.hash_effect("cancel_timer", timer);
    }

    fn apply(&mut self, first_index: Index, entries: &[raft::Entry<Command>]) {
        self.hash_effect("apply", (first_index, entries));
    }

    fn snapshot(&mut self) -> u64 {
        self.hash_effect("snapshot", ());
        0
    }

    fn restore(&mut self, snapshot: &raft::Snapshot) {
        self.hash_effect("restore", snapshot);
    }

    fn reply(&mut self, index: Index, command: &Command) {
        self.hash_effect("reply", (index, command));
    }

    fn read(&mut self, read_id: u64, outcome: Result<Index, Refused>) {
        self.hash_effect("read", (read_id, outcome));
    }

    fn pieces(&self, _: &raft::Snapshot) -> u32 {
        self.chunk_count
    }

    fn members(&self, command: &Command) -> Option<Members> {
        decode_members(*command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        encode_members(members)
    }

    fn members_of(&self, _: &raft::Snapshot) -> Option<Members> {
        self.snapshot_members
    }

    fn transferred(&mut self, to: raft::NodeId, is_transfer_done: bool) {
        self.hash_effect("transferred", (to, is_transfer_done));
    }
}
