//! State Machine Safety (§5.4.3): replicas apply the same command at the same index, in order and without gaps. After
//! it, their state machines are equal, and their results are too.
//!
//! The checker records the first application of each index, with its result and state hash. The
//! simulator may reuse these instead of running the state machine again: equal commands then give equal
//! results and states by definition, and only the commands are checked. Otherwise, a replica whose
//! result or hash differs violates the property.

use crate::finding::Findings;
use crate::finding::statement::{Effect, Evidence, Statement};
use crate::operation::Value;
use crate::property::Property;
use crate::types::State;
use crate::types::{At, Command, Index, Nanos, NodeId};
use std::ops::RangeInclusive;

/// The first application of each index, and how far each node has applied.
#[derive(Clone, Debug, Default)]
pub(crate) struct StateMachineSafety {
    /// One row per index, starting with index 1.
    applied: Vec<Application>,
    /// How far each node has applied since its last start.
    positions: Vec<AppliedPosition>,
}

/// The application of an entry by a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Application {
    pub(crate) command: Option<Command>,
    /// The state machine's result; 0 without a command.
    pub(crate) result: Value,
    /// The hash of the state after the entry.
    pub(crate) state_hash: u64,
    pub(crate) at: At,
}

impl Application {
    fn matches(&self, other: &Self) -> bool {
        (self.command, self.result, self.state_hash) == (other.command, other.result, other.state_hash)
    }
}

/// The last index that a node has applied, and when.
#[derive(Clone, Copy, Debug, Default)]
struct AppliedPosition {
    index: Index,
    time: Nanos,
    step: u32,
}

impl AppliedPosition {
    fn new(index: Index, at: At) -> Self {
        Self { index, time: at.time, step: at.step }
    }

    fn at(self, node: NodeId) -> At {
        At { time: self.time, step: self.step, node }
    }
}

impl StateMachineSafety {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.applied.clear();
        self.positions.clear();
        self.positions.resize(voters, AppliedPosition::default());
    }

    /// Resets a crashed node's position: its state machine restarts from index 1 or from a snapshot.
    pub(crate) fn on_crash(&mut self, at: At) {
        self.positions[at.node.slot()] = AppliedPosition::new(0, at);
    }

    /// The highest index that any node has applied.
    #[inline]
    pub(crate) fn last_index(&self) -> Index {
        self.applied.len() as Index
    }

    /// The first application of an index; `None` if no node has applied it.
    #[inline]
    pub(crate) fn first(&self, index: Index) -> Option<&Application> {
        self.applied.get(row_of(index))
    }

    /// Checks an applied entry. Returns true if no node has applied this index before.
    #[inline(always)]
    pub(crate) fn on_apply(&mut self, index: Index, current: Application, findings: &mut Findings) -> bool {
        self.advance(current.at, index..=index, current.command, findings);
        match self.applied.get(row_of(index)) {
            Some(first) if first.matches(&current) => {}
            Some(first) => {
                let first = *first;
                let previous = self.first(index - 1).map_or(0, |previous| previous.state_hash);
                findings.report(Property::StateMachineSafety, current.at, move || {
                    divergence_evidence(index, previous, first, current)
                });
            }
            None if row_of(index) == self.applied.len() => {
                self.applied.push(current);
                return true;
            }
            // The node skipped an index, which was reported above.
            None => {}
        }
        false
    }

    /// Checks a node that applies indexes with the same results and states as another node did before.
    pub(crate) fn on_reapply(&mut self, at: At, indexes: RangeInclusive<Index>, findings: &mut Findings) {
        let command = self.first(*indexes.start()).and_then(|first| first.command);
        self.advance(at, indexes, command, findings);
    }

    /// Checks a restored snapshot. `claimed` is the last index that the snapshot claims to cover.
    pub(crate) fn on_restore(&mut self, at: At, claimed: Index, state: State, findings: &mut Findings) {
        // Continue from the snapshot's actual state, so that a wrong claim is not also reported as a gap.
        self.positions[at.node.slot()] = AppliedPosition::new(state.applied, at);
        self.check_snapshot(at, Statement::RestoresSnapshot { index: claimed }, (claimed, state), findings);
    }

    /// Checks the state in a snapshot that a node writes or restores. `claimed` is the last index that the
    /// snapshot claims to cover.
    pub(crate) fn check_snapshot(
        &self,
        at: At,
        action: Statement,
        (claimed, state): (Index, State),
        findings: &mut Findings,
    ) {
        findings.observe(Property::StateMachineSafety);
        let first = self.first(state.applied).copied();
        // A snapshot must hold exactly the state at its last index (§7).
        if state.applied != claimed || first.is_some_and(|first| first.state_hash != state.hash) {
            findings.report(Property::StateMachineSafety, at, || {
                vec![Evidence::new(at, action), snapshot_mismatch(at, claimed, state, first)]
            });
        }
    }

    /// Advances a node's applied position, and reports a gap or a repeat. `command` is that of the first index.
    #[inline(always)]
    fn advance(
        &mut self,
        at: At,
        indexes: RangeInclusive<Index>,
        command: Option<Command>,
        findings: &mut Findings,
    ) {
        findings.observe(Property::StateMachineSafety);
        let (first, last) = indexes.into_inner();
        let position = &mut self.positions[at.node.slot()];
        if position.index.checked_add(1) != Some(first) {
            report_gap(*position, at, first, command, findings);
        }
        *position = AppliedPosition::new(last, at);
    }
}

/// The evidence that a snapshot's state differs from the state at its last index.
fn snapshot_mismatch(at: At, claimed: Index, state: State, first: Option<Application>) -> Evidence {
    match first.filter(|_| state.applied == claimed) {
        None => Evidence::new(at, Statement::SnapshotState { applied: state.applied }),
        Some(Application { at, state_hash: was, .. }) => {
            Evidence::new(at, Statement::OtherSnapshotState { index: claimed, was, is: state.hash })
        }
    }
}

/// The table row of a log index. Index 0 has none, and maps to an out-of-range position.
fn row_of(index: Index) -> usize {
    index.checked_sub(1).and_then(|row| usize::try_from(row).ok()).unwrap_or(usize::MAX)
}

/// Reports a node that skipped an index or applied one again.
#[cold]
fn report_gap(
    before: AppliedPosition,
    at: At,
    index: Index,
    command: Option<Command>,
    findings: &mut Findings,
) {
    findings.report(Property::StateMachineSafety, at, || {
        let had_applied = Statement::HadApplied { index: before.index };
        let applied = Statement::Applied { index, command, then: Effect::Untold };
        vec![Evidence::new(before.at(at.node), had_applied), Evidence::new(at, applied)]
    });
}

/// The two different applications of an index. If the commands are equal, the states or the results
/// differ. `previous_hash` is the hash of the state before the entry.
fn divergence_evidence(
    index: Index,
    previous_hash: u64,
    first: Application,
    second: Application,
) -> Vec<Evidence> {
    let same_command = first.command == second.command;
    let same_state = first.state_hash == second.state_hash;
    let evidence = |applied: Application| {
        let effect = match (same_command, same_state) {
            // Different commands already explain the violation, so the result and state are omitted.
            (false, _) => Effect::Untold,
            (true, true) => Effect::Result(applied.result),
            (true, false) if applied.state_hash == previous_hash => Effect::SameState(previous_hash),
            (true, false) => Effect::State(applied.state_hash),
        };
        Evidence::new(applied.at, Statement::Applied { index, command: applied.command, then: effect })
    };
    vec![evidence(first), evidence(second)]
}
