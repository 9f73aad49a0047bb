//! Finds the steps in which a planted bug changes a node's behavior. Explanations are tested against
//! these steps.
//!
//! A buggy driver reports such steps itself, in `effects`, but a replaced rule cannot. For rules, two
//! shadow copies of the node handle the same events, one with the planted rules and one with the
//! paper's. If their effects or state differ in a step, the bug was triggered in that step. Both
//! copies then continue from the state of the buggy one.

use crate::whitewater::members::{
    decode_members, encode_members, snapshot_members, to_membership, to_node_set,
};
use crate::whitewater::tables::RuleTables;
use crate::whitewater::{Driver, Server, Wire};
use std::fmt::{self, Write};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Index};
use whitewater_raft::effects::{Effects as NodeEffects, Reason, Record, Timer as NodeTimer};
use whitewater_raft::log::Log;
use whitewater_raft::members::Members;
use whitewater_raft::message::{Body, Extension, Message};
use whitewater_raft::node::{Node, Refused};
use whitewater_raft::types as raft;
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;

/// The steps in which the planted bug is disabled.
#[derive(Clone, Copy, Debug)]
pub(super) struct BugLimits {
    /// The bug is disabled in all steps after this one.
    pub(super) disabled_after: u64,
    /// The bug is disabled in this single step.
    pub(super) disabled_in: u64,
}

impl Default for BugLimits {
    fn default() -> Self {
        Self { disabled_after: u64::MAX, disabled_in: u64::MAX }
    }
}

impl BugLimits {
    pub(super) fn disables_bug_in(self, step: u32) -> bool {
        let step = u64::from(step);
        step > self.disabled_after || step == self.disabled_in
    }
}

/// The planted bug and two shadow copies of the node, one with the bug and one without.
#[derive(Debug)]
pub(super) struct ShadowNodes {
    limits: BugLimits,
    rules: RuleTables,
    driver: Driver,
    planted: Node<Command>,
    reference: Node<Command>,
}

impl ShadowNodes {
    /// `reference` must have been started with the correct rules, because some rules only apply at startup.
    pub(super) fn new(
        limits: BugLimits,
        (rules, driver): (RuleTables, Driver),
        mut reference: Node<Command>,
    ) -> Box<Self> {
        reference.mark_log_seen();
        Box::new(Self { limits, rules, driver, planted: reference.clone(), reference })
    }

    /// Initializes the buggy copy from `node`, whose startup may already have triggered the bug.
    pub(super) fn with_planted_node(mut self: Box<Self>, node: &Node<Command>) -> Box<Self> {
        self.planted = node.clone();
        self.planted.mark_log_seen();
        self.rules.install(&mut self.planted);
        self
    }
}

fn with_correct_rules(node: &Node<Command>) -> Node<Command> {
    let mut reference = node.clone();
    RuleTables::CORRECT.install(&mut reference);
    reference
}

impl Server {
    /// Marks the bug as triggered if it changes how the node handles this event.
    #[cold]
    pub(super) fn detect_bug_on_event(&mut self, event: &Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let members = received_snapshot(event).and_then(|snapshot| snapshot_members(&snapshot, effects));
        let hasher = EffectHasher::new(members, self.driver_state.options.snapshot_chunks);
        self.compare_shadows(effects, |server, node, is_planted| {
            let to_durable_index =
                |up_to| if is_planted { server.assumed_durable_index(up_to) } else { up_to };
            server.step_shadow(node, event, to_durable_index, hasher)
        });
    }

    /// Marks the bug as triggered if it changes how the node handles a leadership transfer request.
    #[cold]
    pub(super) fn detect_bug_on_transfer(&mut self, to: raft::NodeId, effects: &mut Effects<'_, Self>) {
        self.compare_shadows(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.snapshot_chunks);
            let result = node.transfer(to, &mut hasher);
            hasher.record(&result);
            hasher.hash
        });
    }

    /// Marks the bug as triggered if it changes how the node handles a membership change request.
    #[cold]
    pub(super) fn detect_bug_on_membership_change(
        &mut self,
        target: Membership,
        effects: &mut Effects<'_, Self>,
    ) {
        self.compare_shadows(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.snapshot_chunks);
            let result =
                node.change_members(to_node_set(target.voters), to_node_set(target.learners), &mut hasher);
            hasher.record(&result.map(|index| (index, reports_change_complete(node, target))));
            hasher.hash
        });
    }

    /// Marks the bug as triggered if it changes how the node handles a snapshot request.
    #[cold]
    pub(super) fn detect_bug_on_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compare_shadows(effects, |server, node, _| {
            let mut hasher = EffectHasher::new(None, server.driver_state.options.snapshot_chunks);
            node.compact(&mut hasher);
            hasher.hash
        });
    }

    /// Runs `handle` on both shadow nodes and compares the results. `handle` returns a hash of the node's
    /// effects; its last argument is true for the buggy copy. In the steps selected by [`BugLimits`], the
    /// bug is disabled in both the node and the driver.
    fn compare_shadows(
        &mut self,
        effects: &mut Effects<'_, Self>,
        handle: impl Fn(&Self, &mut Node<Command>, bool) -> u64,
    ) {
        let Some(mut shadows) = self.shadows.take() else { return };
        let is_disabled = shadows.limits.disables_bug_in(effects.step());
        let (rules, driver) =
            if is_disabled { (RuleTables::CORRECT, Driver::Honest) } else { (shadows.rules, shadows.driver) };
        rules.install(&mut self.node);
        self.driver_state.driver = driver;
        rules.install(&mut shadows.planted);
        if self.driver_state.bug_state.write_failed {
            effects.mark_bug_triggered();
        }
        let (planted, reference) = (&mut shadows.planted, &mut shadows.reference);
        planted.set_clock(effects.clock());
        reference.set_clock(effects.clock());
        let actual = handle(self, planted, true);
        let expected = handle(self, reference, false);
        let diverged = comparable_state(planted) != comparable_state(reference);
        if actual != expected || diverged || planted.commit_index() != reference.commit_index() {
            effects.mark_bug_triggered();
        }
        // Unless they diverge, the copies keep their own vote tallies, commit indexes and progress.
        // A later difference caused by these also counts as triggering the bug.
        if diverged {
            shadows.reference = with_correct_rules(planted);
        }
        self.shadows = Some(shadows);
    }

    /// Passes an event to a copy of the node. Returns a hash of all its effects.
    fn step_shadow(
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
            Event::Request { command, read_only: true } if self.read_index => {
                let result = node.read(command.word(), &mut hasher);
                hasher.record(&result);
            }
            Event::Request { command, .. } if self.is_pending(*command) => {}
            Event::Request { command, .. } => {
                let result = node.request(*command, &mut hasher);
                hasher.record(&result);
            }
            Event::Durable(up_to) => node.durable(to_durable_index(*up_to), &mut hasher),
            Event::DiskFailed => {}
        }
        hasher.record(&self.pending_membership.map(|target| reports_change_complete(node, target)));
        hasher.hash
    }
}

/// Returns true if the driver would report the change to `target` as complete.
fn reports_change_complete(node: &Node<Command>, target: Membership) -> bool {
    node.committed_members().map(to_membership) == Some(target)
}

/// The state that must be equal before two copies can be compared again.
fn comparable_state(node: &Node<Command>) -> (raft::Role, raft::HardState, Members, &Log<Command>) {
    (node.role(), node.hard_state(), node.state().members, node.log())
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

/// A sink that computes one hash of all effects and their order.
#[derive(Clone, Copy)]
pub(super) struct EffectHasher {
    hash: u64,
    /// The membership in the snapshot that this event carries, or that the node starts from.
    members: Option<Members>,
    /// Number of chunks per snapshot.
    chunk_count: u32,
}

impl EffectHasher {
    pub(super) fn new(members: Option<Members>, chunk_count: u32) -> Self {
        Self { hash: 0, members, chunk_count }
    }

    fn record(&mut self, effect: &dyn fmt::Debug) {
        write!(self, "{effect:?};").expect("a number takes any text");
    }
}

/// FNV-1a, 64 bits.
impl Write for EffectHasher {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.hash =
            text.bytes().fold(self.hash, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
        Ok(())
    }
}

impl NodeEffects<Command> for EffectHasher {
    fn write(&mut self, record: Record<'_, Command>) {
        self.record(&record);
    }

    fn sync(&mut self) {
        self.record(&"sync");
    }

    fn sync_async(&mut self, up_to: Index) {
        self.record(&("sync", up_to));
    }

    fn send(&mut self, to: raft::NodeId, message: Message<'_, Command>) {
        self.record(&(to, message));
    }

    fn set_timer(&mut self, timer: NodeTimer, reason: Reason) {
        self.record(&(timer, reason));
    }

    fn cancel_timer(&mut self, timer: NodeTimer) {
        self.record(&timer);
    }

    fn apply(&mut self, first: Index, entries: &[raft::Entry<Command>]) {
        self.record(&(first, entries));
    }

    fn snapshot(&mut self) -> u64 {
        self.record(&"snapshot");
        0
    }

    fn restore(&mut self, snapshot: &raft::Snapshot) {
        self.record(snapshot);
    }

    fn reply(&mut self, index: Index, command: &Command) {
        self.record(&(index, command));
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        self.record(&(token, outcome));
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
        self.members
    }

    fn transferred(&mut self, to: raft::NodeId, is_done: bool) {
        self.record(&(to, is_done));
    }
}
