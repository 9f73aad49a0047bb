//! State Machine Safety (§5.4.3): replicas apply the same command at the same index, in order and
//! without gaps. After each index, all replicas have the same state and the same result.
//!
//! The checker records the first application of each index, with its result and state hash. The
//! simulator may reuse the recorded values instead of running the state machine again: equal
//! commands then give equal results and states by definition, and only the commands are checked.
//! Otherwise, a replica whose result or hash differs violates the property.

use crate::finding::Findings;
use crate::finding::statement::{Effect, Evidence, Statement};
use crate::operation::Value;
use crate::property::Property;
use crate::types::StateMachineState;
use crate::types::{At, Command, Index, Nanos, NodeId};
use crate::window::Window;
use std::ops::RangeInclusive;

/// Checks that all nodes apply the same commands in the same order, with the same results.
#[derive(Clone, Debug, Default)]
pub(crate) struct StateMachineSafetyChecker {
    /// For each log index from 1, the command, result and state on the first node that applied it.
    first_applied_entries: Window<AppliedEntry>,
    /// How far each node has applied since its last start.
    last_applied_by_node: Vec<LastApplied>,
}

/// The outcome of applying one log entry on one node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AppliedEntry {
    pub(crate) command: Option<Command>,
    /// The state machine's result; 0 without a command.
    pub(crate) result: Value,
    /// The hash of the state after the entry.
    pub(crate) state_hash: u64,
    pub(crate) at: At,
}

impl AppliedEntry {
    fn matches(&self, other: &Self) -> bool {
        (self.command, self.result, self.state_hash) == (other.command, other.result, other.state_hash)
    }
}

/// The last index that a node has applied, and when.
#[derive(Clone, Copy, Debug, Default)]
struct LastApplied {
    index: Index,
    time: Nanos,
    step: u32,
}

impl LastApplied {
    fn new(index: Index, at: At) -> Self {
        Self { index, time: at.time, step: at.step }
    }

    fn applied_at(self, node: NodeId) -> At {
        At { time: self.time, step: self.step, node }
    }
}

impl StateMachineSafetyChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.first_applied_entries.clear();
        self.last_applied_by_node.clear();
        self.last_applied_by_node.resize(node_count, LastApplied::default());
    }

    /// Resets a crashed node's applied index, because its state machine restarts empty or from a
    /// snapshot.
    pub(crate) fn on_crash(&mut self, at: At) {
        self.last_applied_by_node[at.node.slot()] = LastApplied::new(0, at);
    }

    /// The highest index that any node has applied.
    #[inline]
    pub(crate) fn last_applied_index(&self) -> Index {
        self.first_applied_entries.end()
    }

    /// The highest index that some node had applied before `time`, or else the last forgotten one.
    pub(crate) fn last_index_applied_before(&self, time: Nanos) -> Index {
        let entries = &self.first_applied_entries;
        entries.start() + entries.retained().partition_point(|entry| entry.at.time < time) as Index
    }

    /// Forgets the entries before `index`, which some node must have applied.
    pub(crate) fn forget_before(&mut self, index: Index) {
        self.first_applied_entries.forget_before(index - 1);
    }

    /// The command, result and state on the first node that applied `index`; `None` if no node has.
    #[inline]
    pub(crate) fn first_application(&self, index: Index) -> Option<&AppliedEntry> {
        self.first_applied_entries.get(position_of_index(index))
    }

    /// Checks an applied entry. Returns true if no node has applied this index before.
    #[inline(always)]
    pub(crate) fn on_apply(
        &mut self,
        index: Index,
        applied_entry: AppliedEntry,
        violations: &mut Findings,
    ) -> bool {
        self.advance_applied_index(applied_entry.at, index..=index, applied_entry.command, violations);
        match self.first_applied_entries.get(position_of_index(index)) {
            Some(first_apply) if first_apply.matches(&applied_entry) => {}
            Some(first_apply) => {
                let first_apply = *first_apply;
                let previous_hash =
                    self.first_application(index - 1).map_or(0, |previous_apply| previous_apply.state_hash);
                violations.report(Property::StateMachineSafety, applied_entry.at, move || {
                    divergence_evidence(index, previous_hash, first_apply, applied_entry)
                });
            }
            None if position_of_index(index) == self.first_applied_entries.end() => {
                self.first_applied_entries.push(applied_entry);
                return true;
            }
            // The node skipped an index. `Self::advance_applied_index` has already reported the gap.
            None => {}
        }
        false
    }

    /// Checks a node that applies a range of entries by reusing the results and states that were
    /// recorded when they were first applied.
    pub(crate) fn on_reapply(&mut self, at: At, indexes: RangeInclusive<Index>, violations: &mut Findings) {
        let command = self.first_application(*indexes.start()).and_then(|first_apply| first_apply.command);
        self.advance_applied_index(at, indexes, command, violations);
    }

    /// Checks a restored snapshot. `snapshot_index` is the last included index in the snapshot's metadata.
    pub(crate) fn on_restore(
        &mut self,
        at: At,
        snapshot_index: Index,
        state: StateMachineState,
        violations: &mut Findings,
    ) {
        // Continue from the index of the snapshot's actual state, so that wrong snapshot metadata is not
        // also reported as a gap in the applied entries.
        self.last_applied_by_node[at.node.slot()] = LastApplied::new(state.applied, at);
        self.check_snapshot(
            at,
            Statement::RestoresSnapshot { index: snapshot_index },
            (snapshot_index, state),
            violations,
        );
    }

    /// Checks the state in a snapshot that a node writes or restores. `snapshot_index` is the last included
    /// index in the snapshot's metadata.
    pub(crate) fn check_snapshot(
        &self,
        at: At,
        snapshot_statement: Statement,
        (snapshot_index, state): (Index, StateMachineState),
        violations: &mut Findings,
    ) {
        violations.mark_checked(Property::StateMachineSafety);
        let first_apply = self.first_application(state.applied).copied();
        // A snapshot must hold exactly the state at its last index (§7).
        if state.applied != snapshot_index
            || first_apply.is_some_and(|first_apply| first_apply.state_hash != state.hash)
        {
            violations.report(Property::StateMachineSafety, at, || {
                vec![
                    Evidence::new(at, snapshot_statement),
                    snapshot_mismatch_evidence(at, snapshot_index, state, first_apply),
                ]
            });
        }
    }

    /// Advances a node's applied index, and reports a skipped or repeated index. `command` is the
    /// command at the start of `indexes`.
    #[inline(always)]
    fn advance_applied_index(
        &mut self,
        at: At,
        indexes: RangeInclusive<Index>,
        command: Option<Command>,
        violations: &mut Findings,
    ) {
        violations.mark_checked(Property::StateMachineSafety);
        let (first_index, last_index) = indexes.into_inner();
        let position = &mut self.last_applied_by_node[at.node.slot()];
        if position.index.checked_add(1) != Some(first_index) {
            report_out_of_order_apply(*position, at, first_index, command, violations);
        }
        *position = LastApplied::new(last_index, at);
    }
}

/// Describes, for the violation report, how a snapshot's state differs from the state at its last
/// index.
fn snapshot_mismatch_evidence(
    at: At,
    snapshot_index: Index,
    state: StateMachineState,
    first_apply: Option<AppliedEntry>,
) -> Evidence {
    match first_apply.filter(|_| state.applied == snapshot_index) {
        None => Evidence::new(at, Statement::SnapshotState { applied: state.applied }),
        Some(AppliedEntry { at, state_hash: expected_hash, .. }) => Evidence::new(
            at,
            Statement::OtherSnapshotState { index: snapshot_index, was: expected_hash, is: state.hash },
        ),
    }
}

/// Converts a log index to a vector position. Index 0 has no entry, and maps to an out-of-range
/// position.
fn position_of_index(index: Index) -> u64 {
    index.wrapping_sub(1)
}

/// Reports a node that skipped an index or applied one again.
#[cold]
fn report_out_of_order_apply(
    previous_applied: LastApplied,
    at: At,
    index: Index,
    command: Option<Command>,
    violations: &mut Findings,
) {
    violations.report(Property::StateMachineSafety, at, || {
        let previous_statement = Statement::HadApplied { index: previous_applied.index };
        let apply_statement = Statement::Applied { index, command, then: Effect::Untold };
        vec![
            Evidence::new(previous_applied.applied_at(at.node), previous_statement),
            Evidence::new(at, apply_statement),
        ]
    });
}

/// Describes, for the violation report, two applications of one index that differ in their command,
/// state or result. `previous_hash` is the hash of the state before the entry.
fn divergence_evidence(
    index: Index,
    previous_hash: u64,
    first: AppliedEntry,
    second: AppliedEntry,
) -> Vec<Evidence> {
    let same_command = first.command == second.command;
    let same_state = first.state_hash == second.state_hash;
    let apply_evidence = |applied_entry: AppliedEntry| {
        let effect = match (same_command, same_state) {
            // Different commands already explain the violation, so the result and state are omitted.
            (false, _) => Effect::Untold,
            (true, true) => Effect::Result(applied_entry.result),
            (true, false) if applied_entry.state_hash == previous_hash => Effect::SameState(previous_hash),
            (true, false) => Effect::State(applied_entry.state_hash),
        };
        Evidence::new(
            applied_entry.at,
            Statement::Applied { index, command: applied_entry.command, then: effect },
        )
    };
    vec![apply_evidence(first), apply_evidence(second)]
}
